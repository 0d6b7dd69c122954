//! `group delete`, and the requests that the other commands about groups share.
//!
//! Not here: membership in a group.

pub(crate) mod command;
mod delete_offsets;
pub(crate) mod describe;
mod description;
mod lags;
pub(crate) mod list;
mod listed_group;
pub mod offsets;
mod reset;
mod share_groups;
pub mod topic_lock;

pub use description::{GroupReport, PartitionProgress};
pub use listed_group::ListedGroup;

use super::{
    AdminError, Transport, check_change_error, check_error, from_wire_broker_id, send_change,
    send_request, str_bytes,
};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{
    DeleteGroupsRequest, GroupId, OffsetCommitRequest, OffsetFetchRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::groups::lag;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{GROUP_KEY, find_coordinator_request};
use std::collections::BTreeMap;
use topic_lock::MemberIdAndGeneration;

/// Shown for an unknown value.
const PLACEHOLDER: &str = "–";

/// Offsets by topic and partition.
type OffsetsByPartition = BTreeMap<(String, i32), i64>;

/// The committed offsets of a group, or the start offsets of a share group.
struct GroupOffsets {
    by_partition: OffsetsByPartition,
    /// All that the coordinator of a share group has returned.
    share: Option<share_groups::ShareOffsets>,
}

impl GroupOffsets {
    fn committed(by_partition: OffsetsByPartition) -> GroupOffsets {
        GroupOffsets { by_partition, share: None }
    }

    fn fetch(
        group: &str,
        is_share: bool,
        coordinator: BrokerId,
        transport: &mut dyn Transport,
    ) -> Result<GroupOffsets, AdminError> {
        if !is_share {
            return fetch_committed(group, coordinator, transport).map(GroupOffsets::committed);
        }
        let share = share_groups::fetch_share_offsets(group, coordinator, transport)?;
        Ok(GroupOffsets { by_partition: share.starts(), share: Some(share) })
    }

    /// The partitions for which the coordinator has returned an error in place of an offset.
    fn failures(&self) -> impl Iterator<Item = (&(String, i32), ErrorCode)> {
        self.share.iter().flat_map(share_groups::ShareOffsets::failures)
    }

    /// The partitions in which the group has an offset, or may have one.
    fn partitions(&self) -> impl Iterator<Item = &(String, i32)> {
        self.by_partition.keys().chain(self.failures().map(|(at, _)| at))
    }

    fn lag(&self, at: &(String, i32), ends: &OffsetsByPartition) -> Option<i64> {
        match &self.share {
            Some(share) => share.lag(at, ends),
            None => i64::try_from(lag(*self.by_partition.get(at)?, *ends.get(at)?)).ok(),
        }
    }
}

pub(crate) fn find_coordinator(
    group: &str,
    transport: &mut dyn Transport,
) -> Result<BrokerId, AdminError> {
    let request = find_coordinator_request(GROUP_KEY, group);
    let response = send_request!(transport, DestinationBroker::Any, FindCoordinator, request)?;
    let found = response
        .coordinators
        .into_iter()
        .next()
        .ok_or_else(|| AdminError::new("the broker has named no coordinator"))?;
    check_error(group, found.error_code, None)?;
    Ok(from_wire_broker_id(found.node_id))
}

/// The response to an API that older clusters lack; `None` for such a cluster.
fn if_supported<T>(result: Result<T, AdminError>) -> Result<Option<T>, AdminError> {
    match result {
        Err(error) if error.is_retriable => Err(error),
        result => Ok(result.ok()),
    }
}

fn to_group_id(group: &str) -> GroupId {
    GroupId(str_bytes(group))
}

pub(crate) fn fetch_committed(
    group: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<OffsetsByPartition, AdminError> {
    let request_group = OffsetFetchRequestGroup::default()
        .with_group_id(to_group_id(group))
        .with_member_epoch(-1)
        .with_topics(None);
    let request = OffsetFetchRequest::default().with_groups(vec![request_group]);
    let response =
        send_request!(transport, DestinationBroker::Broker(coordinator), OffsetFetch, request)?;

    let mut offsets = OffsetsByPartition::new();
    for found in response.groups {
        check_error(group, found.error_code, None)?;
        for topic in found.topics {
            let name = topic.name.0.to_string();
            let partitions =
                topic.partitions.iter().filter(|partition| partition.committed_offset >= 0);
            offsets.extend(partitions.map(|partition| {
                ((name.clone(), partition.partition_index), partition.committed_offset)
            }));
        }
    }
    Ok(offsets)
}

/// The partitions in which a coordinator has refused to change an offset. It has changed the
/// others.
#[derive(Default)]
struct RefusedOffsets(BTreeMap<(String, i32), AdminError>);

impl RefusedOffsets {
    /// Records the error code of a partition. An error names the topic if it is about that, and
    /// else the group.
    fn check(
        &mut self,
        group: &str,
        (topic, part): (&str, i32),
        code: i16,
        why: Option<&StrBytes>,
    ) {
        let subject = match ErrorCode::from_code(code) {
            ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicOrPartition => topic,
            _ => group,
        };
        if let Err(error) = check_change_error(subject, code, why) {
            self.0.insert((topic.to_owned(), part), error);
        }
    }

    /// Fails with the error of the first partition, if there is one.
    fn require_none(&self) -> Result<(), AdminError> {
        self.0.values().next().cloned().map_or(Ok(()), Err)
    }
}

fn commit_offsets(
    name: &str,
    offsets: &OffsetsByPartition,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<RefusedOffsets, AdminError> {
    let without_metadata =
        offsets.iter().map(|((topic, part), offset)| (topic.as_str(), *part, *offset, ""));
    commit_with_metadata(name, without_metadata, None, coordinator, transport)
}

/// Commits offsets, each with its partition and metadata: as a member of the group, or without one
/// if the group has no members.
fn commit_with_metadata<'a>(
    name: &str,
    offsets: impl Iterator<Item = (&'a str, i32, i64, &'a str)>,
    membership: Option<&MemberIdAndGeneration>,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<RefusedOffsets, AdminError> {
    let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
    for (topic, part, offset, metadata) in offsets {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(part)
            .with_committed_offset(offset)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(str_bytes(metadata)));
        topics.entry(topic).or_default().push(partition);
    }

    let request = OffsetCommitRequest::default()
        .with_group_id(to_group_id(name))
        .with_generation_id_or_member_epoch(
            membership.map_or(-1, |membership| membership.generation),
        )
        .with_member_id(str_bytes(membership.map_or("", |membership| &membership.member_id)))
        .with_topics(
            topics
                .into_iter()
                .map(|(name, partitions)| {
                    OffsetCommitRequestTopic::default()
                        .with_name(to_topic_name(name))
                        .with_partitions(partitions)
                })
                .collect(),
        );
    let response =
        send_change!(transport, DestinationBroker::Broker(coordinator), OffsetCommit, request)?;

    let mut refused = RefusedOffsets::default();
    for topic in &response.topics {
        for part in &topic.partitions {
            // The member joins the next generation meanwhile.
            if let error @ (ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration) =
                ErrorCode::from_code(part.error_code)
                && membership.is_some()
            {
                return Err(AdminError::new_retriable(format!("{name}: {error}")));
            }
            refused.check(name, (&topic.name, part.partition_index), part.error_code, None);
        }
    }
    Ok(refused)
}

/// Fails unless a group exists.
pub(crate) fn require_group(name: &str, transport: &mut dyn Transport) -> Result<(), AdminError> {
    let coordinator = find_coordinator(name, transport)?;
    describe::describe_group(name, coordinator, transport).map(drop)
}

pub(crate) fn delete(name: &str, transport: &mut dyn Transport) -> Result<(), AdminError> {
    let coordinator = find_coordinator(name, transport)?;
    let request = DeleteGroupsRequest::default().with_groups_names(vec![to_group_id(name)]);
    let response =
        send_change!(transport, DestinationBroker::Broker(coordinator), DeleteGroups, request)?;
    let error = response.results.first().map_or(0, |result| result.error_code);

    match ErrorCode::from_code(error) {
        ErrorCode::GroupIdNotFound => Err(AdminError::from_code_and_reason(
            ErrorCode::GroupIdNotFound,
            format!("there is no group {name}"),
        )),
        ErrorCode::NonEmptyGroup => Err(AdminError::from_code_and_reason(
            ErrorCode::NonEmptyGroup,
            format!("{name} has members: stop its consumers first"),
        )),
        _ => check_change_error(name, error, None),
    }
}
