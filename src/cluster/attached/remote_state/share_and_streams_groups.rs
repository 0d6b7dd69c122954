//! Share groups and Streams groups as their coordinators describe them: members, subscriptions,
//! assignments and start offsets.
//!
//! Invariant: the observer treats the start offset of a share partition as a committed offset.
//!
//! Not here: the states of single records and the names of tasks, which the screens show only for
//! a hosted cluster.

use super::PolledClusterState;
use super::groups::{new_committed_offset, parse_group_state};
use kafka_protocol::messages::streams_group_describe_response::{Subtopology, TaskIds};
use kafka_protocol::messages::{DescribeShareGroupOffsetsResponse, ShareGroupDescribeResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_engine::group::snapshot::{GroupMemberSnapshot, GroupSnapshot};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::messages::StreamsGroupDescribeResponse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Whether the error of a partition hides a start offset that the console could otherwise show. The
/// group coordinator passes on any error of its own requests, also `NETWORK_EXCEPTION`.
fn is_start_offset_unavailable(error: ErrorCode) -> bool {
    !matches!(
        error,
        ErrorCode::None
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::TopicAuthorizationFailed
    )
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

    /// Stores the start offsets of share groups. Records beyond them that are already acknowledged
    /// count as lag.
    pub(crate) fn on_share_start_offsets(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &DescribeShareGroupOffsetsResponse,
    ) {
        for reported in &response.groups {
            if !self.is_group_described(&reported.group_id, reported.error_code) {
                continue;
            }

            // Without a response from the share coordinator of each partition, the others would
            // pass for the whole group.
            let mut errors = reported
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .map(|one| ErrorCode::from_code(one.error_code));
            if errors.any(is_start_offset_unavailable) {
                continue;
            }

            let topics = reported.topics.iter().map(|topic| {
                let known = topic
                    .partitions
                    .iter()
                    .filter(|one| one.error_code == 0 && one.start_offset >= 0);
                let offsets = known.map(|one| {
                    (one.partition_index, new_committed_offset(one.start_offset, one.leader_epoch))
                });
                (Arc::from(topic.topic_name.as_str()), offsets.collect::<BTreeMap<_, _>>())
            });

            if let Some(group) = self.group_mut(broker, reported.group_id.as_str()) {
                group.snapshot.offsets =
                    topics.filter(|(_, offsets)| !offsets.is_empty()).collect();
                group.offsets_ms = Some(now_ms);
                self.updated_brokers.insert(broker);
            }
        }
    }
}
