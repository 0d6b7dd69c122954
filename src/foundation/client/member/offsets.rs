//! The offsets of a group member: start positions and committed offsets.
//!
//! Invariants: only one commit is in flight, so an older one can arrive after a newer one only if
//! its request has failed. A commit has the member's generation, so the coordinator refuses it from
//! a member that was removed.
//!
//! Not here: the metadata of commits.

use super::coordinator::CoordinatorResponseStatus;
use super::{
    GroupMember, GroupMemberClientEvent, GroupMemberRequestKind, OffsetAndEpoch, RETRY_BACKOFF_MS,
};
use crate::metadata::{TopicPartition, to_topic_name};
use crate::{ClientStateMachineOutput, ConsumerError, DestinationBroker};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kafka_protocol::messages::{OffsetCommitRequest, OffsetFetchRequest, OffsetFetchResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::{BTreeMap, BTreeSet};

impl GroupMember {
    /// Requests the committed offsets of new partitions.
    pub(super) fn request_committed_offsets(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
    ) {
        let Some(coordinator) = self.coordinator else { return };
        if self.awaiting_offsets.is_empty() || !self.is_in_generation() {
            return;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return;
        }
        if self
            .has_in_flight(|pending| matches!(pending, GroupMemberRequestKind::OffsetFetch { .. }))
        {
            return;
        }

        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for partition in &self.awaiting_offsets {
            topics.entry(&partition.topic).or_default().push(partition.partition);
        }

        let (member_id, epoch) = if self.uses_consumer_protocol() {
            (Some(to_str_bytes(&self.member_id)), self.generation)
        } else {
            (None, -1)
        };
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(self.wire_group_id())
            .with_member_id(member_id)
            .with_member_epoch(epoch)
            .with_topics(Some(
                topics
                    .into_iter()
                    .map(|(name, partitions)| {
                        OffsetFetchRequestTopics::default()
                            .with_name(to_topic_name(name))
                            .with_partition_indexes(partitions)
                    })
                    .collect(),
            ));
        let request =
            OffsetFetchRequest::default().with_groups(vec![group]).with_require_stable(true);

        let pending = GroupMemberRequestKind::OffsetFetch {
            generation: self.generation,
            partitions: self.awaiting_offsets.clone(),
        };
        self.send_request(
            output,
            DestinationBroker::Coordinator(coordinator),
            Request::OffsetFetch(request),
            pending,
        );
    }

    /// Reports the start positions of newly assigned partitions, from their committed offsets. A
    /// response for an earlier generation is ignored.
    pub(super) fn on_offset_fetch_response(
        &mut self,
        now_ms: u64,
        generation: i32,
        requested: &BTreeSet<TopicPartition>,
        response: Option<Response>,
    ) {
        let Some(Response::OffsetFetch(OffsetFetchResponse { groups, .. })) = response else {
            return;
        };
        let Some(group) = groups.into_iter().next() else { return };
        if generation != self.generation {
            return;
        }
        let status = CoordinatorResponseStatus::from_code(group.error_code);
        if !self.handle_response_status(now_ms, status) {
            return;
        }

        let mut positions = BTreeMap::new();
        for topic in &group.topics {
            for part in &topic.partitions {
                let partition = TopicPartition::new(&topic.name.0, part.partition_index);
                if !requested.contains(&partition) || !self.awaiting_offsets.contains(&partition) {
                    continue;
                }

                match CoordinatorResponseStatus::from_code(part.error_code) {
                    CoordinatorResponseStatus::Success => {
                        let position = OffsetAndEpoch {
                            offset: part.committed_offset,
                            leader_epoch: part.committed_leader_epoch,
                        };
                        let known = (position.offset >= 0).then_some(position);
                        self.awaiting_offsets.remove(&partition);
                        if let Some(position) = known {
                            self.committed.insert(partition.clone(), position);
                        }
                        self.fetched_offsets.insert(partition.clone(), part.committed_offset);

                        // Records processed during the request may be committed already, and are
                        // not read again.
                        let own = self
                            .processed
                            .get(&partition)
                            .filter(|own| own.offset > position.offset);
                        let start = own.copied().or(known);
                        positions.insert(partition, start);
                    }
                    CoordinatorResponseStatus::Fatal(error) => {
                        self.fail(ConsumerError::from_code(&partition, error));
                        return;
                    }
                    _ => self.not_before_ms = now_ms + RETRY_BACKOFF_MS,
                }
            }
        }

        if !positions.is_empty() {
            self.events.push(GroupMemberClientEvent::Assigned(positions));
        }
    }

    /// Whether something was processed that is not committed.
    pub(super) fn has_uncommitted(&self) -> bool {
        let is_new = |(partition, position): (&TopicPartition, &OffsetAndEpoch)| {
            self.committed.get(partition).is_none_or(|known| known.offset != position.offset)
        };
        self.processed.iter().any(is_new)
    }

    /// When the next automatic commit is due.
    pub(super) fn next_commit_ms(&self, now_ms: u64) -> u64 {
        self.options
            .auto_commit_interval_ms
            .map_or(u64::MAX, |interval_ms| now_ms.saturating_add(interval_ms))
    }

    pub(super) fn commit_when_due(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        if !self.is_in_generation() {
            return;
        }
        if self.is_commit_requested && self.has_committed_all() {
            self.is_commit_requested = false;
        }
        let is_due = self.is_commit_requested || now_ms >= self.commit_at_ms;
        if is_due {
            self.commit_processed(now_ms, output);
        } else if self.commit_at_ms != u64::MAX {
            output.wake_at(self.commit_at_ms);
        }
    }

    /// Commits processed offsets that are not committed yet.
    pub(super) fn commit_processed(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let Some(coordinator) = self.coordinator else { return };
        if !self.is_in_generation() {
            return;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return;
        }
        if self.has_in_flight(|pending| matches!(pending, GroupMemberRequestKind::Commit { .. })) {
            return;
        }

        self.commit_at_ms = self.next_commit_ms(now_ms);
        let is_new = |(partition, position): &(&TopicPartition, &OffsetAndEpoch)| {
            self.committed.get(*partition).is_none_or(|known| known.offset != position.offset)
        };
        let positions: BTreeMap<TopicPartition, OffsetAndEpoch> = self
            .processed
            .iter()
            .filter(is_new)
            .map(|(partition, position)| (partition.clone(), *position))
            .collect();
        if positions.is_empty() {
            if self.commit_at_ms != u64::MAX {
                output.wake_at(self.commit_at_ms);
            }
            return;
        }

        let request = self.build_commit_request(&positions);
        let pending = GroupMemberRequestKind::Commit { generation: self.generation, positions };
        self.send_request(output, DestinationBroker::Coordinator(coordinator), request, pending);
    }

    fn build_commit_request(
        &self,
        positions: &BTreeMap<TopicPartition, OffsetAndEpoch>,
    ) -> Request {
        let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
        for (partition, position) in positions {
            let part = OffsetCommitRequestPartition::default()
                .with_partition_index(partition.partition)
                .with_committed_offset(position.offset)
                .with_committed_leader_epoch(position.leader_epoch)
                .with_committed_metadata(Some(StrBytes::from_static_str("")));
            topics.entry(&partition.topic).or_default().push(part);
        }

        Request::OffsetCommit(
            OffsetCommitRequest::default()
                .with_group_id(self.wire_group_id())
                .with_generation_id_or_member_epoch(self.generation)
                .with_member_id(to_str_bytes(&self.member_id))
                .with_group_instance_id(self.wire_instance_id())
                .with_topics(
                    topics
                        .into_iter()
                        .map(|(name, partitions)| {
                            OffsetCommitRequestTopic::default()
                                .with_name(to_topic_name(name))
                                .with_partitions(partitions)
                        })
                        .collect(),
                ),
        )
    }

    /// Records which of the sent `positions` are committed, and handles an error that concerns the
    /// member. A response for an earlier generation is ignored.
    pub(super) fn on_commit_response(
        &mut self,
        now_ms: u64,
        generation: i32,
        positions: BTreeMap<TopicPartition, OffsetAndEpoch>,
        response: Option<Response>,
    ) {
        if generation != self.generation {
            return;
        }
        let Some(Response::OffsetCommit(response)) = response else { return };

        let mut member_status = CoordinatorResponseStatus::Success;
        for topic in &response.topics {
            for part in &topic.partitions {
                let partition = TopicPartition::new(&topic.name.0, part.partition_index);
                let error = ErrorCode::from_code(part.error_code);
                match CoordinatorResponseStatus::from_code(part.error_code) {
                    CoordinatorResponseStatus::Fatal(ErrorCode::FencedInstanceId) => {
                        member_status = CoordinatorResponseStatus::from_code(part.error_code)
                    }
                    // An error of the partition, not of the member: the topic was deleted, for
                    // example.
                    CoordinatorResponseStatus::Fatal(_) => {
                        self.events.push(GroupMemberClientEvent::Warning(format!(
                            "{partition} is not committed: {error}"
                        )));
                        self.processed.remove(&partition);
                    }
                    CoordinatorResponseStatus::Success => {
                        if let Some(position) = positions.get(&partition) {
                            self.committed.insert(partition, *position);
                        }
                    }
                    outcome => member_status = outcome,
                }
            }
        }

        let is_refused = member_status == CoordinatorResponseStatus::Rejoin;
        self.handle_response_status(now_ms, member_status);
        if is_refused && self.is_revoking() && !self.uses_consumer_protocol() {
            // The other members have already rejoined: records since the last commit are read
            // again.
            self.finish_revocation();
        }
    }
}
