//! Checks whether a consumer's position is still valid after a partition has a new leader or leader
//! epoch (KIP-320; `SubscriptionState.maybeValidatePosition` and `maybeCompleteValidation`).
//!
//! After an unclean election the log can lack records that the consumer has read. Then the consumer
//! continues at the offset where the logs diverge. If no broker knows this offset, the consumer
//! resets its position as `auto.offset.reset` says; with `none` it returns an error and keeps its
//! position.
//!
//! Invariant: a consumer fetches from a leader only after the leader has returned the end offset of
//! the last record's epoch, unless that epoch or the leader's is unknown, or the cluster does not
//! support the request.

use super::{
    Consumer, ConsumerPartitionFetchState, ConsumerRequestKind, OffsetResetStrategy,
    RETRY_BACKOFF_MS,
};
use crate::metadata::{TopicPartition, to_topic_name};

use crate::{ClientStateMachineOutput, ConsumerError, DestinationBroker, ReadApi, retries_read};
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, EpochEnd};
use std::collections::BTreeMap;

/// The leader of a partition, and its epoch.
pub(super) type LeaderAndEpoch = (BrokerId, i32);

/// A position that is being validated by a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PositionValidation {
    leadership: LeaderAndEpoch,
    next: i64,
    leader_epoch: i32,
    /// A leader with an older epoch is ignored.
    current_epoch: i32,
    assignment: u64,
}

impl PositionValidation {
    /// Whether the position and its assignment are unchanged.
    fn is_position_unchanged(&self, position: &ConsumerPartitionFetchState) -> bool {
        position.assignment == self.assignment
            && position.next == Some(self.next)
            && position.leader_epoch == self.leader_epoch
    }
}

impl Consumer {
    /// Whether the known leader of a partition has the position in its log.
    pub(super) fn is_position_valid(
        &self,
        partition: &TopicPartition,
        position: &ConsumerPartitionFetchState,
    ) -> bool {
        position.validated_with.is_some()
            && position.validated_with == self.leader_and_epoch(partition)
    }

    fn leader_and_epoch(&self, partition: &TopicPartition) -> Option<LeaderAndEpoch> {
        Some((self.metadata.leader(partition)?, self.metadata.leader_epoch(partition)))
    }

    /// Asks new leaders whether their logs contain the positions.
    pub(super) fn validate_positions(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
    ) {
        let mut by_leader: BTreeMap<BrokerId, BTreeMap<TopicPartition, PositionValidation>> =
            BTreeMap::new();
        let needs_validation =
            |(partition, position): &(&TopicPartition, &ConsumerPartitionFetchState)| {
                !self.is_position_valid(partition, position)
            };
        let due: Vec<TopicPartition> =
            self.positions.iter().filter(needs_validation).map(|(one, _)| one.clone()).collect();

        for partition in due {
            let Some(leadership) = self.leader_and_epoch(&partition) else { continue };
            let position = self.positions.get_mut(&partition).expect("just listed");
            // The new leader names the nearest replica.
            position.preferred_replica = None;
            let Some(next) = position.next else { continue };
            if position.leader_epoch < 0 || leadership.1 < 0 {
                // Nothing to compare.
                position.validated_with = Some(leadership);
                continue;
            }
            if position.is_in_flight {
                continue;
            }
            if now_ms < position.not_before_ms {
                output.wake_at(position.not_before_ms);
                continue;
            }

            position.is_in_flight = true;
            let pending = PositionValidation {
                leadership,
                next,
                leader_epoch: position.leader_epoch,
                current_epoch: leadership.1.max(position.newest_epoch),
                assignment: position.assignment,
            };
            by_leader.entry(leadership.0).or_default().insert(partition, pending);
        }

        for (leader, pending) in by_leader {
            let request = Request::OffsetForLeaderEpoch(build_request(&pending));
            self.send_request(
                output,
                DestinationBroker::Broker(leader),
                request,
                ConsumerRequestKind::Validation(pending),
            );
        }
    }

    /// Completes the validation of each `pending` position with the end of its epoch at the leader,
    /// unless the position has changed since. `response` is `None` if the request has failed.
    pub(super) fn on_epoch_end_offsets(
        &mut self,
        now_ms: u64,
        pending: &BTreeMap<TopicPartition, PositionValidation>,
        response: Option<&Response>,
    ) {
        let mut results: BTreeMap<TopicPartition, Result<EpochEnd, ErrorCode>> = BTreeMap::new();
        if let Some(Response::OffsetForLeaderEpoch(response)) = response {
            for topic in &response.topics {
                for part in &topic.partitions {
                    let end = EpochEnd { epoch: part.leader_epoch, end_offset: part.end_offset };
                    let error = ErrorCode::from_code(part.error_code);
                    let result = if error.is_none() { Ok(end) } else { Err(error) };
                    results.insert(TopicPartition::new(&topic.topic.0, part.partition), result);
                }
            }
        }

        for (partition, pending) in pending {
            let Some(position) = self.positions.get_mut(partition) else { continue };
            if position.assignment != pending.assignment {
                continue;
            }
            position.is_in_flight = false;
            if !pending.is_position_unchanged(position) {
                continue;
            }
            match results.get(partition) {
                Some(Ok(end)) => self.complete_validation(now_ms, partition, pending, *end),
                // A cluster without this request is trusted, as by Kafka's own client.
                Some(Err(ErrorCode::UnsupportedVersion)) => {
                    position.validated_with = Some(pending.leadership)
                }
                Some(Err(error)) => self.on_validation_error(now_ms, partition, *error),
                None => self.on_validation_error(now_ms, partition, ErrorCode::NotLeaderOrFollower),
            }
        }
    }

    fn complete_validation(
        &mut self,
        now_ms: u64,
        partition: &TopicPartition,
        pending: &PositionValidation,
        end: EpochEnd,
    ) {
        let position = self.positions.get_mut(partition).expect("just found");
        let is_known = end.epoch >= 0 && end.end_offset >= 0;
        if is_known && end.end_offset >= pending.next {
            position.validated_with = Some(pending.leadership);
            return;
        }

        // What the former leader reported does not apply to this one.
        position.high_watermark = -1;
        match self.options.reset {
            OffsetResetStrategy::Fail => {
                let until =
                    if is_known { format!(" from {} on", end.end_offset) } else { String::new() };
                self.errors.push(ConsumerError::other(format!(
                    "{partition}: the log was truncated{until}, and the next offset to read was {}",
                    pending.next
                )));
                position.not_before_ms = now_ms + RETRY_BACKOFF_MS;
            }
            _ if is_known => {
                position.next = Some(end.end_offset);
                position.leader_epoch = end.epoch;
                position.validated_with = Some(pending.leadership);
            }
            reset => position.reset_position(reset),
        }
    }

    /// The broker is not the leader, or does not know yet that it is.
    fn on_validation_error(&mut self, now_ms: u64, partition: &TopicPartition, error: ErrorCode) {
        self.needs_metadata = true;
        self.detect_stale_metadata(partition, error);
        if !retries_read(ReadApi::OffsetForLeaderEpoch, error) {
            self.errors.push(ConsumerError::from_code(partition, error));
        }
        let position = self.positions.get_mut(partition).expect("just found");
        position.not_before_ms = now_ms + RETRY_BACKOFF_MS;
    }
}

fn build_request(
    pending: &BTreeMap<TopicPartition, PositionValidation>,
) -> OffsetForLeaderEpochRequest {
    let mut topics: BTreeMap<&str, Vec<OffsetForLeaderPartition>> = BTreeMap::new();
    for (partition, pending) in pending {
        let part = OffsetForLeaderPartition::default()
            .with_partition(partition.partition)
            .with_current_leader_epoch(pending.current_epoch)
            .with_leader_epoch(pending.leader_epoch);
        topics.entry(&partition.topic).or_default().push(part);
    }
    let topic = |(name, parts): (&str, Vec<OffsetForLeaderPartition>)| {
        OffsetForLeaderTopic::default().with_topic(to_topic_name(name)).with_partitions(parts)
    };
    OffsetForLeaderEpochRequest::default()
        .with_replica_id(WireBrokerId(-1))
        .with_topics(topics.into_iter().map(topic).collect())
}

/// The response for a cluster that does not support the request.
pub fn build_unsupported_response(request: &OffsetForLeaderEpochRequest) -> Response {
    let topics = request
        .topics
        .iter()
        .map(|topic| {
            let code = ErrorCode::UnsupportedVersion.code();
            let partitions = topic.partitions.iter().map(|part| {
                EpochEndOffset::default().with_partition(part.partition).with_error_code(code)
            });
            OffsetForLeaderTopicResult::default()
                .with_topic(topic.topic.clone())
                .with_partitions(partitions.collect())
        })
        .collect();
    Response::OffsetForLeaderEpoch(OffsetForLeaderEpochResponse::default().with_topics(topics))
}
