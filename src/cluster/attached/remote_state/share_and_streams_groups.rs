//! Share groups and Streams groups as their coordinators describe them: members, subscriptions and
//! start offsets.
//!
//! Invariant: the observer treats the start offset of a share partition as a committed offset.
//!
//! Not here: the states of single records and the tasks of members, which the screens show only for
//! a hosted cluster.

use super::PolledClusterState;
use super::groups::{new_committed_offset, parse_group_state};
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

/// A member by its id, client id and host, with the topics that it reads.
fn member_snapshot(
    [id, client, host]: [&StrBytes; 3],
    subscribes: Vec<Arc<str>>,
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
        owns: Vec::new(),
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
                member_snapshot(
                    [&member.member_id, &member.client_id, &member.client_host],
                    topics.collect(),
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

            let subtopologies =
                group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
            let topics: Vec<Arc<str>> = subtopologies
                .flat_map(|one| &one.source_topics)
                .map(|topic| Arc::from(topic.as_str()))
                .collect();
            let members = group.members.iter().map(|member| {
                let names = [&member.member_id, &member.client_id, &member.client_host];
                let instance = member.instance_id.as_ref().map(|id| Arc::from(id.as_str()));
                GroupMemberSnapshot { instance, ..member_snapshot(names, topics.clone()) }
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
