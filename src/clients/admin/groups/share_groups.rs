//! Share groups (KIP-932): their members, and the start offset of each partition. All records below
//! it are acknowledged or archived.
//!
//! Invariant: the start offset changes only while the group has no members, as the cluster
//! requires.

use super::super::{
    AdminError, Transport, check_change_error, check_error, send_change, send_request,
};
use super::description::{GroupDescription, MemberDescription};
use super::{OffsetsByPartition, RefusedOffsets, if_supported, to_group_id};
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::{
    AlterShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest, ShareGroupDescribeRequest,
    alter_share_group_offsets_request as alter, share_group_describe_response,
};
use kafkarium_base::groups::SHARE_GROUP_TYPE;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_client::share::progress::{SharePosition, ShareProgress};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// A share group; `None` if the cluster cannot describe it.
pub(super) fn describe_share_group(
    group: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<Option<GroupDescription>, AdminError> {
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![to_group_id(group)]);
    let result = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        ShareGroupDescribe,
        request
    );
    let Some(response) = if_supported(result)? else { return Ok(None) };
    let Some(found) = response.groups.into_iter().next() else { return Ok(None) };
    check_error(group, found.error_code, found.error_message.as_ref())?;

    Ok(Some(GroupDescription {
        state: found.group_state.to_string(),
        protocol_type: SHARE_GROUP_TYPE.to_owned(),
        protocol: found.assignor_name.to_string(),
        epochs: Some((found.group_epoch, found.assignment_epoch)),
        members: found.members.into_iter().map(from_share_member).collect(),
    }))
}

fn from_share_member(member: share_group_describe_response::Member) -> MemberDescription {
    let mut assigned = Vec::new();
    for topic in &member.assignment.topic_partitions {
        assigned.extend(
            topic.partitions.iter().map(|number| (topic.topic_name.0.to_string(), *number)),
        );
    }
    MemberDescription {
        tasks: Vec::new(),
        subscribed: Vec::new(),
        assigned,
        id: member.member_id.to_string(),
        instance_id: None,
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        epoch: Some(member.member_epoch),
    }
}

/// The progress of a share group in each partition that its coordinator lists.
pub(super) struct ShareOffsets {
    pub(super) partitions: BTreeMap<(String, i32), ShareProgress>,
}

impl ShareOffsets {
    pub(super) fn position(&self, partition: &(String, i32)) -> Option<SharePosition> {
        self.partitions.get(partition)?.position()
    }

    /// The start offset of each partition that has one.
    pub(super) fn starts(&self) -> OffsetsByPartition {
        let start_of = |at: &(String, i32)| Some((at.clone(), self.position(at)?.start_offset));
        self.partitions.keys().filter_map(start_of).collect()
    }

    /// The lag of a partition, if it is known.
    pub(super) fn lag(&self, partition: &(String, i32), ends: &OffsetsByPartition) -> Option<i64> {
        self.position(partition)?.lag(ends.get(partition).copied())
    }

    /// The partitions for which the coordinator has returned an error.
    pub(super) fn failures(&self) -> impl Iterator<Item = (&(String, i32), ErrorCode)> {
        self.partitions.iter().filter_map(|(at, progress)| match progress {
            ShareProgress::Failed(error) => Some((at, *error)),
            ShareProgress::Known(_) | ShareProgress::NotStarted => None,
        })
    }
}

pub(super) fn fetch_share_offsets(
    group: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<ShareOffsets, AdminError> {
    let request_group = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(to_group_id(group))
        .with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![request_group]);
    let response = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        DescribeShareGroupOffsets,
        request
    )?;

    let mut partitions = BTreeMap::new();
    for found in response.groups {
        check_error(group, found.error_code, found.error_message.as_ref())?;
        let progress = ShareProgress::read(&found).into_iter();
        partitions.extend(progress.map(|(at, progress)| ((at.topic, at.partition), progress)));
    }
    Ok(ShareOffsets { partitions })
}

/// Changes start offsets.
pub(super) fn alter_start_offsets(
    group: &str,
    offsets: &OffsetsByPartition,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<RefusedOffsets, AdminError> {
    let mut topics: BTreeMap<&str, Vec<alter::AlterShareGroupOffsetsRequestPartition>> =
        BTreeMap::new();
    for ((topic, partition), offset) in offsets {
        let partition = alter::AlterShareGroupOffsetsRequestPartition::default()
            .with_partition_index(*partition)
            .with_start_offset(*offset);
        topics.entry(topic.as_str()).or_default().push(partition);
    }

    let request =
        AlterShareGroupOffsetsRequest::default().with_group_id(to_group_id(group)).with_topics(
            topics
                .into_iter()
                .map(|(name, partitions)| {
                    alter::AlterShareGroupOffsetsRequestTopic::default()
                        .with_topic_name(to_topic_name(name))
                        .with_partitions(partitions)
                })
                .collect(),
        );
    let response = send_change!(
        transport,
        DestinationBroker::Broker(coordinator),
        AlterShareGroupOffsets,
        request
    )?;

    check_change_error(group, response.error_code, response.error_message.as_ref())?;

    let mut refused = RefusedOffsets::default();
    for topic in &response.responses {
        for part in &topic.partitions {
            let partition = (topic.topic_name.as_str(), part.partition_index);
            refused.check(group, partition, part.error_code, part.error_message.as_ref());
        }
    }
    Ok(refused)
}
