//! Applies the rule of [`empty_fetches`](super::empty_fetches) to a consumer: counts the empty
//! responses, asks for the start of the local logs, and skips the gaps.

use super::empty_fetches::EmptyFetches;
use super::{Consumer, ConsumerRequestKind, RETRY_BACKOFF_MS};
use crate::metadata::TopicPartition;
use crate::{ClientRequestResult, ClientStateMachineOutput, DestinationBroker};
use kafka_protocol::messages::BrokerId as WireBrokerId;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::fetch::FetchReplyPartition;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{
    CONSUMER_REPLICA_ID, DEBUGGING_REPLICA_ID, EARLIEST_LOCAL_TIMESTAMP, OffsetQuery,
    list_offsets_request,
};
use std::collections::BTreeMap;

impl Consumer {
    /// Notes whether a broker has returned records for the position.
    pub(super) fn count_empty_fetch(
        &mut self,
        now_ms: u64,
        from: BrokerId,
        partition: &TopicPartition,
        part: &FetchReplyPartition,
        is_conclusive: bool,
    ) {
        let Some(position) = self.positions.get_mut(partition) else { return };
        let Some(next) = position.next else { return };
        if position.fetched_from.replace(from) != Some(from) {
            position.empty_fetches = EmptyFetches::default();
        }

        let is_redirected = part.preferred_read_replica.is_some();
        if !part.records.is_empty() || !part.error.is_none() || is_redirected {
            position.empty_fetches.clear();
            return;
        }

        let end =
            if self.options.read_committed { part.last_stable_offset } else { part.high_watermark };
        position.empty_fetches.on_empty(now_ms, next..end, is_conclusive);
        if is_conclusive && position.empty_fetches.is_remote(next) {
            // The broker need not have held the request.
            position.not_before_ms = now_ms + RETRY_BACKOFF_MS;
        }

        if !self.options.follows
            && let Some(error) = position.empty_fetches.timeout_error(partition)
        {
            position.empty_fetches.clear();
            self.errors.push(error);
        }
    }

    /// Asks the brokers that return no records where their local logs begin. That request takes the
    /// place of their next fetch.
    pub(super) fn request_local_starts(&mut self, output: &mut ClientStateMachineOutput) {
        let mut by_broker: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
        for (partition, position) in &self.positions {
            if position.empty_fetches.needs_local_start()
                && let Some(broker) = position.fetched_from
                && !self.fetching_from.contains(&broker)
            {
                by_broker.entry(broker).or_default().push(partition.clone());
            }
        }

        for (broker, partitions) in by_broker {
            let request = self.build_local_start_request(broker, &partitions);
            let pending = ConsumerRequestKind::LocalStarts(broker, partitions);
            self.fetching_from.insert(broker);
            self.send_request(output, DestinationBroker::Broker(broker), request, pending);
        }
    }

    fn build_local_start_request(&self, broker: BrokerId, sorted: &[TopicPartition]) -> Request {
        let queries = sorted.iter().map(|partition| OffsetQuery {
            topic: &partition.topic,
            partition: partition.partition,
            timestamp: EARLIEST_LOCAL_TIMESTAMP,
            leader_epoch: self.metadata.leader_epoch(partition),
        });

        let is_follower = sorted.iter().any(|partition| self.is_from_follower(partition, broker));
        let replica_id = if is_follower { DEBUGGING_REPLICA_ID } else { CONSUMER_REPLICA_ID };
        Request::ListOffsets(
            list_offsets_request(queries).with_replica_id(WireBrokerId(replica_id)),
        )
    }

    /// Handles the first local offsets of partitions whose fetches stay empty. A position at the
    /// start of a gap moves to its end.
    pub(super) fn on_local_starts(
        &mut self,
        requested: Vec<TopicPartition>,
        result: &ClientRequestResult,
    ) {
        let mut starts = BTreeMap::new();
        if let ClientRequestResult::Response(response) = result
            && let Response::ListOffsets(response) = &**response
        {
            for topic in &response.topics {
                for part in topic.partitions.iter().filter(|part| part.error_code == 0) {
                    let partition = TopicPartition::new(&topic.name.0, part.partition_index);
                    starts.insert(partition, part.offset);
                }
            }
        }

        for partition in requested {
            let Some(position) = self.positions.get_mut(&partition) else { continue };
            let Some(&local_start) = starts.get(&partition) else {
                // The next fetch gets the same error, and handles it.
                position.empty_fetches.clear();
                continue;
            };
            let Some(gap) = position.empty_fetches.on_local_start(local_start) else { continue };
            if position.next != Some(gap.start) {
                continue;
            }

            if let Some(mut search) = self.searches.remove(&partition) {
                search.advance_to(gap.end);
                self.continue_last_records_search(partition, search);
            } else {
                // The gap can span elections, so the last record's epoch cannot validate its end.
                position.next = Some(gap.end);
                position.leader_epoch = -1;
            }
        }
    }
}
