//! Finds where the last records of partitions begin, for `copy --since -10` and
//! `group reset --to -10`.

use crate::{AdminError, Transport};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{BrokerId as WireBrokerId, FetchRequest};
use kafkarium_client::DestinationBroker;
use kafkarium_client::consumer::last_records::{LastRecordsSearch, LastRecordsSearchStep};
use kafkarium_client::metadata::{TopicPartition, to_topic_name};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use std::ops::Range;

/// The size limit of a response, in bytes.
const FETCH_BYTES: i32 = 1 << 20;

/// The offset of the first of the last `count` committed records in a range of a log.
///
/// # Errors
/// If the leader does not return the records.
pub(crate) fn find_start_offset(
    (partition, leader): (&TopicPartition, BrokerId),
    log: Range<i64>,
    count: u32,
    transport: &mut dyn Transport,
) -> Result<i64, AdminError> {
    let mut search = LastRecordsSearch::new(log, count);
    loop {
        let offset = match search.next_step() {
            LastRecordsSearchStep::Found(offset) => return Ok(offset),
            LastRecordsSearchStep::Fetch(offset) => offset,
        };

        let part =
            FetchPartition::default().with_partition(partition.partition).with_fetch_offset(offset);
        let topic = FetchTopic::default().with_topic(to_topic_name(&partition.topic));
        let request = FetchRequest::default()
            .with_replica_id(WireBrokerId(-1))
            .with_max_bytes(FETCH_BYTES)
            .with_isolation_level(1)
            .with_session_epoch(-1)
            .with_topics(vec![
                topic.with_partitions(vec![part.with_partition_max_bytes(FETCH_BYTES)]),
            ]);
        let response = transport
            .send(DestinationBroker::Broker(leader), Request::Fetch(request))
            .map_err(AdminError::no_response)?;

        let part = match &response {
            Response::Fetch(reply) if reply.throttle_time_ms == 0 => {
                reply.topics.first().and_then(|one| one.partitions.first())
            }
            _ => None,
        };
        let part = part.ok_or_else(|| {
            AdminError::new_retriable(format!("the leader of {partition} returns no records"))
        })?;
        if !part.error.is_none() {
            return Err(AdminError::from_code_and_reason(
                part.error,
                format!("{partition}: {}", part.error),
            ));
        }
        search.on_fetched(part, true);
    }
}
