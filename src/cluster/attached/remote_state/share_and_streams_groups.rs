//! Share groups and Streams groups as their coordinators describe them: members, subscriptions,
//! assignments and progress.
//!
//! Invariants: the observer gets the offset that a share group has reached as a committed offset,
//! so its lag is the coordinator's, plus the records that have arrived since. A topic without any
//! such offset stays in the list, which makes the lag a lower bound.
//!
//! Not here: the states of single records and the names of tasks, which the screens show only for
//! a hosted cluster.

use super::groups::{new_committed_offset, parse_group_state};
use super::{NO_LEADER_EPOCH, PolledClusterState};
use kafka_protocol::messages::streams_group_describe_response::{Subtopology, TaskIds};
use kafka_protocol::messages::{DescribeShareGroupOffsetsResponse, ShareGroupDescribeResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::share::progress::{SharePosition, ShareProgress};
use kafkarium_engine::group::snapshot::{GroupMemberSnapshot, GroupSnapshot};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::messages::StreamsGroupDescribeResponse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An older high watermark says too little about the time of a response, in milliseconds.
const END_AGE_MAX_MS: u64 = 5_000;

/// The progress of a share group in a partition. Its lag and the high watermark come from two
/// responses. The lag counts from the high watermark before it, because the records that a later
/// one includes would pass for progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PolledShareProgress {
    position: SharePosition,
    /// The last high watermark before the response, or 0.
    earlier_end: i64,
    /// That high watermark was at most [`END_AGE_MAX_MS`] old.
    is_end_recent: bool,
    /// The highest offset that the group is known to have reached, also by earlier responses.
    least_offset: i64,
    /// No high watermark has arrived since the response.
    awaits_end: bool,
}

impl PolledShareProgress {
    fn new(
        position: SharePosition,
        earlier_end: i64,
        is_end_recent: bool,
        before: Option<&PolledShareProgress>,
    ) -> PolledShareProgress {
        let before = before.filter(|before| before.position.start_offset <= position.start_offset);
        let known = before.map_or(0, |before| before.least_offset);
        let least_offset = position.reached_offset(earlier_end).max(known);
        PolledShareProgress { position, earlier_end, is_end_recent, least_offset, awaits_end: true }
    }

    /// Applies the first high watermark after the response, and returns the offset to show.
    fn apply_end(&mut self, end: i64) -> i64 {
        self.awaits_end = false;

        // The group was reset, or the log was truncated.
        let at_most = self.position.reached_offset(end);
        if at_most < self.least_offset {
            self.least_offset = self.position.reached_offset(self.earlier_end.min(end));
        }

        // When a group comes into view, the ends are requested right after its offsets.
        if self.is_end_recent { self.least_offset } else { at_most }
    }
}

/// A member by its id, client id and host, with the topics and the partitions that it reads.
fn member_snapshot(
    [id, client, host]: [&StrBytes; 3],
    subscribes: Vec<Arc<str>>,
    owns: Vec<(String, i32)>,
) -> GroupMemberSnapshot {
    GroupMemberSnapshot {
        member: Arc::from(id.as_str()),
        instance: None,
        client_id: Arc::from(client.as_str()),
        host: Arc::from(host.as_str()),
        subscribes,
        expires_at: None,
        session_timeout_ms: 0,
        rebalance_timeout_ms: 0,
        owns,
        progress: None,
        tasks: Vec::new(),
    }
}

impl PolledClusterState {
    /// Whether a response has data about a group. A group that is gone is no error.
    fn is_group_described(&mut self, name: &str, code: i16) -> bool {
        ErrorCode::from_code(code) != ErrorCode::GroupIdNotFound
            && self.check_group_success(name, code)
    }

    /// Stores the state, the members and the assignor of each share group.
    pub(crate) fn on_describe_share_groups(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &ShareGroupDescribeResponse,
    ) {
        for group in &response.groups {
            if !self.is_group_described(&group.group_id, group.error_code) {
                continue;
            }

            let members = group.members.iter().map(|member| {
                let topics =
                    member.subscribed_topic_names.iter().map(|topic| Arc::from(topic.as_str()));
                let owns = member.assignment.topic_partitions.iter().flat_map(|topic| {
                    topic.partitions.iter().map(|number| (topic.topic_name.to_string(), *number))
                });
                member_snapshot(
                    [&member.member_id, &member.client_id, &member.client_host],
                    topics.collect(),
                    owns.collect(),
                )
            });

            let state = parse_group_state(&group.group_state);
            let members = members.collect();
            let protocol = Some(Arc::from(group.assignor_name.as_str()));
            self.update_group(now_ms, broker, &group.group_id, |known| GroupSnapshot {
                state,
                members,
                protocol,
                ..known
            });
        }
    }

    /// Stores the state and the members of each Streams group. Every member counts as subscribed to
    /// all source topics of the topology.
    pub(crate) fn on_describe_streams_groups(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &StreamsGroupDescribeResponse,
    ) {
        for group in &response.groups {
            if !self.is_group_described(&group.group_id, group.error_code) {
                continue;
            }

            let topology = group.topology.as_ref();
            let subtopologies =
                topology.and_then(|one| one.subtopologies.as_deref()).unwrap_or_default();
            let topics: Vec<Arc<str>> = subtopologies
                .iter()
                .flat_map(|one| &one.source_topics)
                .map(|topic| Arc::from(topic.as_str()))
                .collect();
            let members = group.members.iter().map(|member| {
                let names = [&member.member_id, &member.client_id, &member.client_host];
                let instance = member.instance_id.as_ref().map(|id| Arc::from(id.as_str()));
                let owns = self.task_partitions(subtopologies, &member.assignment.active_tasks);
                GroupMemberSnapshot { instance, ..member_snapshot(names, topics.clone(), owns) }
            });

            let state = parse_group_state(&group.group_state);
            let members = members.collect();
            self.update_group(now_ms, broker, &group.group_id, |known| GroupSnapshot {
                state,
                members,
                ..known
            });
        }
    }

    /// The partitions that tasks read: in each source topic of their subtopology, the one with the
    /// task's number.
    fn task_partitions(
        &self,
        subtopologies: &[Subtopology],
        tasks: &[TaskIds],
    ) -> Vec<(String, i32)> {
        let mut partitions = Vec::new();
        for TaskIds { subtopology_id, partitions: numbers, .. } in tasks {
            let Some(one) = subtopologies.iter().find(|one| one.subtopology_id == *subtopology_id)
            else {
                continue;
            };

            let repartition = one.repartition_source_topics.iter().map(|info| &info.name);
            for name in one.source_topics.iter().chain(repartition) {
                let Some(topic) = self.image.topic_by_name(name) else { continue };
                let existing =
                    numbers.iter().filter(|number| topic.partitions.contains_key(number));
                partitions.extend(existing.map(|number| (name.to_string(), *number)));
            }
        }
        partitions
    }

    /// Stores the progress of share groups.
    pub(crate) fn on_share_offsets(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &DescribeShareGroupOffsetsResponse,
    ) {
        for reported in &response.groups {
            if !self.is_group_described(&reported.group_id, reported.error_code) {
                continue;
            }
            let Some(group) = self.group_mut(broker, &reported.group_id) else { continue };
            let before = std::mem::take(&mut group.share_progress);

            let mut progress = BTreeMap::new();
            let mut offsets: BTreeMap<Arc<str>, BTreeMap<_, _>> = BTreeMap::new();
            for (at, reported) in ShareProgress::read(reported) {
                let of_topic = offsets.entry(Arc::from(at.topic.as_str())).or_default();
                let Some(position) = reported.position() else { continue };

                let id = self.partition_id(&at.topic, at.partition);
                let mark = id.and_then(|id| self.high_watermarks.get(&id));
                let end = mark.map_or(0, |mark| mark.high_watermark);
                let is_recent = mark.is_some_and(|mark| now_ms <= mark.polled_ms + END_AGE_MAX_MS);
                let new = PolledShareProgress::new(position, end, is_recent, before.get(&at));
                let offset = new_committed_offset(new.least_offset, NO_LEADER_EPOCH);
                of_topic.insert(at.partition, offset);
                progress.insert(at, new);
            }

            let Some(group) = self.group_mut(broker, &reported.group_id) else { continue };
            group.share_progress = progress;
            group.snapshot.offsets = offsets;
            group.offsets_ms = Some(now_ms);
            self.updated_brokers.insert(broker);
        }
    }

    /// Passes the high watermarks that have arrived at `now_ms` to the share groups that wait for
    /// one.
    pub(crate) fn apply_ends_to_share_groups(&mut self, now_ms: u64) {
        let new_end = |at: &TopicPartition| {
            let id = PartitionId::new(*self.image.topic_ids.get(&at.topic)?, at.partition);
            let mark = self.high_watermarks.get(&id)?;
            (mark.polled_ms == now_ms).then_some(mark.high_watermark)
        };

        for (broker, groups) in &mut self.groups {
            for group in groups.values_mut() {
                let waiting = group.share_progress.iter_mut().filter(|(_, one)| one.awaits_end);
                for (at, progress) in waiting {
                    let Some(end) = new_end(at) else { continue };
                    let reached_offset = progress.apply_end(end);

                    let offsets = group.snapshot.offsets.get_mut(at.topic.as_str());
                    if let Some(committed) = offsets.and_then(|all| all.get_mut(&at.partition)) {
                        committed.offset = reached_offset;
                        self.updated_brokers.insert(*broker);
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The offset that a group has reached after each poll: the high watermark before it or 0, the
    /// start offset, the lag, and the high watermark after it.
    fn reached_offsets(polls: &[[i64; 4]]) -> Vec<i64> {
        let mut before = None;
        let mut reached = Vec::new();
        for &[end_before, start_offset, lag, end_after] in polls {
            let position = SharePosition { start_offset, reported_lag: Some(lag) };
            let mut progress =
                PolledShareProgress::new(position, end_before, end_before > 0, before.as_ref());
            reached.push(progress.apply_end(end_after));
            before = Some(progress);
        }
        reached
    }

    #[test]
    fn a_finished_group_is_at_the_end_although_its_start_is_old() {
        assert_eq!(reached_offsets(&[[0, 10, 0, 300], [300, 10, 0, 300]]), [300, 300]);
    }

    #[test]
    fn records_that_arrive_after_the_response_are_not_finished() {
        assert_eq!(reached_offsets(&[[300, 10, 0, 340], [340, 10, 0, 340]]), [300, 340]);
        assert_eq!(reached_offsets(&[[545, 484, 25, 645], [763, 484, 243, 860]]), [520, 520]);
    }

    #[test]
    fn new_records_are_no_progress_of_a_group_that_stands() {
        let polls = [[305, 10, 5, 305], [310, 10, 13, 320], [330, 10, 37, 340]];
        assert_eq!(reached_offsets(&polls), [300, 300, 300]);
    }

    #[test]
    fn a_reset_to_the_old_start_moves_the_group_back() {
        assert_eq!(reached_offsets(&[[300, 0, 0, 300], [300, 0, 300, 300]]), [300, 0]);
        assert_eq!(reached_offsets(&[[300, 0, 50, 300], [300, 0, 300, 340]]), [250, 0]);
    }
}
