//! Finds where the last records of partitions begin, for `copy --since -10` and
//! `group reset --to -10`.

use crate::{AdminError, RETRY_BACKOFF, Transport, check_read_error, send_request};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{BrokerId as WireBrokerId, FetchRequest};
use kafkarium_client::consumer::empty_fetches::{
    EmptyFetches, REMOTE_MAX_WAIT_MS, unparsable_batch_error,
};
use kafkarium_client::consumer::last_records::{LastRecordsSearch, LastRecordsSearchStep};
use kafkarium_client::metadata::{TopicPartition, to_topic_name};
use kafkarium_client::{DestinationBroker, ReadApi};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{EARLIEST_LOCAL_TIMESTAMP, OffsetQuery, list_offsets_request};
use std::ops::Range;
use std::time::Duration;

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
    let mut empty_fetches = EmptyFetches::default();
    let to = DestinationBroker::Broker(leader);

    loop {
        let offset = match search.next_step() {
            LastRecordsSearchStep::Found(offset) => return Ok(offset),
            LastRecordsSearchStep::Fetch(offset) => offset,
        };

        let max_wait_ms = if empty_fetches.is_remote(offset) { REMOTE_MAX_WAIT_MS } else { 0 };
        let request = build_fetch(partition, offset, max_wait_ms);
        let response = send_request!(transport, to, Fetch, request)?;
        check_read_error(partition, ReadApi::Fetch, response.error.code())?;
        let throttle = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
        let Some(part) = response.topics.first().and_then(|topic| topic.partitions.first()) else {
            wait(format!("the leader of {partition} returns no records"), throttle, transport)?;
            continue;
        };

        check_read_error(partition, ReadApi::Fetch, part.error.code())?;
        if let Some(error) = unparsable_batch_error(partition, offset, part) {
            return Err(AdminError::new(error.message));
        }
        search.on_fetched(part, true);
        if !part.records.is_empty() {
            continue;
        }
        if !throttle.is_zero() {
            wait(format!("a quota delays the records of {partition}"), throttle, transport)?;
            continue;
        }

        // The timeout of the command limits the wait, so the rule needs no clock here.
        empty_fetches.on_empty(0, offset..part.last_stable_offset, true);
        if empty_fetches.needs_local_start() {
            let local_start = fetch_local_start(partition, to, transport)?;
            if let Some(gap) = empty_fetches.on_local_start(local_start) {
                search.advance_to(gap.end);
            }
        } else if let Some(reason) = empty_fetches.wait_reason(partition) {
            wait(reason, RETRY_BACKOFF, transport)?;
        }
    }
}

/// Pauses before the next fetch, or fails with the reason if the command has no time left.
fn wait(reason: String, pause: Duration, transport: &mut dyn Transport) -> Result<(), AdminError> {
    let error = AdminError::new_retriable(reason);
    transport.on_retry(&error);
    if transport.wait_before_retry(pause.max(RETRY_BACKOFF)) { Ok(()) } else { Err(error) }
}

fn build_fetch(partition: &TopicPartition, offset: i64, max_wait_ms: u32) -> FetchRequest {
    let part = FetchPartition::default()
        .with_partition(partition.partition)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(FETCH_BYTES);
    let topic = FetchTopic::default().with_topic(to_topic_name(&partition.topic));

    FetchRequest::default()
        .with_replica_id(WireBrokerId(-1))
        .with_max_wait_ms(max_wait_ms.cast_signed())
        .with_min_bytes(1)
        .with_max_bytes(FETCH_BYTES)
        .with_isolation_level(1)
        .with_session_epoch(-1)
        .with_topics(vec![topic.with_partitions(vec![part])])
}

/// The first offset of a partition that is on its leader's disk.
fn fetch_local_start(
    partition: &TopicPartition,
    leader: DestinationBroker,
    transport: &mut dyn Transport,
) -> Result<i64, AdminError> {
    let query = OffsetQuery::new(&partition.topic, partition.partition, EARLIEST_LOCAL_TIMESTAMP);
    let request = list_offsets_request([query]);
    let response = send_request!(transport, leader, ListOffsets, request)?;

    let Some(part) = response.topics.first().and_then(|topic| topic.partitions.first()) else {
        return Err(AdminError::new(format!("the leader of {partition} returns no offset")));
    };
    check_read_error(partition, ReadApi::ListOffsets, part.error_code)?;
    Ok(part.offset)
}
