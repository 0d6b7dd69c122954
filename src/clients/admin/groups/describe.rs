//! `group describe`: the state, members, committed offsets and lag of a group, with either
//! protocol.
//!
//! Invariant: names of members are shortened as far as they stay unique; JSON has the whole ids.
//!
//! Not here: the assignments of groups that are no consumer groups.

use super::super::{AdminError, Transport, check_error, send_request, topics};
use super::description::{
    CONSUMER, GroupDescription, GroupReport, MemberDescription, PartitionProgress,
};
use super::{
    OffsetsByPartition, fetch_committed, find_coordinator, if_supported, share_groups, to_group_id,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ListGroupsRequest,
    consumer_group_describe_response as newer, describe_groups_response as classic,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::groups::{
    LagWithoutCommit, NON_CONSUMER_GROUP_TYPES, SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE, lag,
};
use kafkarium_client::DestinationBroker;
use kafkarium_protocol::consumer_protocol::{decode_assignment, decode_subscription};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::messages::{StreamsGroupDescribeRequest, streams};
use kafkarium_protocol::requests::{EARLIEST_TIMESTAMP, LATEST_TIMESTAMP};
use std::collections::{BTreeMap, BTreeSet};

/// How older brokers report a group that does not exist.
const DEAD: &str = "Dead";

/// Describes a group, with the newer protocol if it is not a classic group.
pub(super) fn describe_group(
    group: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<GroupDescription, AdminError> {
    let request = DescribeGroupsRequest::default().with_groups(vec![to_group_id(group)]);
    let response =
        send_request!(transport, DestinationBroker::Broker(coordinator), DescribeGroups, request)?;
    let found = response
        .groups
        .into_iter()
        .next()
        .ok_or_else(|| AdminError::new("the coordinator has not described the group"))?;

    match ErrorCode::from_code(found.error_code) {
        ErrorCode::None if found.group_state.as_str() != DEAD => Ok(from_classic_group(found)),
        ErrorCode::None | ErrorCode::GroupIdNotFound => {
            let mut found = describe_consumer_group(group, coordinator, transport)?;
            if found.is_none() {
                found = describe_streams_group(group, coordinator, transport)?;
            }
            if found.is_none() {
                found = describe_from_listing(group, coordinator, transport)?;
            }
            found.ok_or_else(|| {
                AdminError::from_code_and_reason(
                    ErrorCode::GroupIdNotFound,
                    format!("there is no group {group}"),
                )
            })
        }
        _ => Err(check_error(group, found.error_code, found.error_message.as_ref())
            .expect_err("it is an error")),
    }
}

fn describe_consumer_group(
    group: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<Option<GroupDescription>, AdminError> {
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![to_group_id(group)]);
    // A cluster without this API has no such groups.
    let result = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        ConsumerGroupDescribe,
        request
    );
    let Some(response) = if_supported(result)? else { return Ok(None) };
    let Some(found) = response.groups.into_iter().next() else { return Ok(None) };

    match ErrorCode::from_code(found.error_code) {
        // A cluster lists the API even while its protocol is turned off, as that of consumer groups
        // is in Kafka 3.9.
        ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion => Ok(None),
        _ => check_error(group, found.error_code, found.error_message.as_ref())
            .map(|()| Some(from_consumer_group(found))),
    }
}

/// A group of Kafka Streams (KIP-1071).
fn describe_streams_group(
    group: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<Option<GroupDescription>, AdminError> {
    let request = StreamsGroupDescribeRequest {
        group_ids: vec![StrBytes::from_string(group.to_owned())],
        include_authorized_operations: false,
    };
    // A cluster without this API has no such groups.
    let result = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        StreamsGroupDescribe,
        request
    );
    let Some(response) = if_supported(result)? else { return Ok(None) };
    let Some(found) = response.groups.into_iter().next() else { return Ok(None) };

    match ErrorCode::from_code(found.error_code) {
        ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion => Ok(None),
        _ => check_error(group, found.error_code, found.error_message.as_ref())
            .map(|()| Some(from_streams_group(found))),
    }
}

/// The partitions of its members follow from their active tasks.
fn from_streams_group(found: streams::DescribedGroup) -> GroupDescription {
    let subtopologies =
        found.topology.and_then(|topology| topology.subtopologies).unwrap_or_default();
    let members =
        found.members.into_iter().map(|member| from_streams_member(member, &subtopologies));

    GroupDescription {
        state: found.group_state.to_string(),
        protocol_type: STREAMS_GROUP_TYPE.to_owned(),
        protocol: STREAMS_GROUP_TYPE.to_owned(),
        epochs: Some((found.group_epoch, found.assignment_epoch)),
        members: members.collect(),
    }
}

/// Describes a member of a streams group: its tasks, and the partitions that the active ones read.
fn from_streams_member(
    member: streams::DescribedMember,
    subtopologies: &[streams::DescribedSubtopology],
) -> MemberDescription {
    let streams::Assignment { active_tasks, standby_tasks, warmup_tasks } = &member.assignment;

    // A task reads the partition with its number in each source topic of its subtopology.
    let mut assigned = Vec::new();
    for ids in active_tasks {
        for one in subtopologies.iter().filter(|one| one.subtopology_id == ids.subtopology_id) {
            let repartition = one.repartition_source_topics.iter().map(|info| &info.name);
            for topic in one.source_topics.iter().chain(repartition) {
                assigned.extend(ids.partitions.iter().map(|number| (topic.to_string(), *number)));
            }
        }
    }

    let mut tasks = Vec::new();
    for (of_role, role) in
        [(active_tasks, ""), (standby_tasks, " standby"), (warmup_tasks, " warm-up")]
    {
        for ids in of_role {
            let id = &ids.subtopology_id;
            tasks.extend(ids.partitions.iter().map(|number| format!("{id}_{number}{role}")));
        }
    }

    MemberDescription {
        assigned,
        tasks,
        subscribed: Vec::new(),
        id: member.member_id.to_string(),
        instance_id: member.instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        epoch: Some(member.member_epoch),
    }
}

/// A share group, or a Streams group that cannot be described: the coordinator lists them among
/// all.
fn describe_from_listing(
    group: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<Option<GroupDescription>, AdminError> {
    let response = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        ListGroups,
        ListGroupsRequest::default()
    )?;
    let found = response.groups.into_iter().find(|found| found.group_id.as_str() == group);
    if found.as_ref().is_some_and(|found| found.group_type.as_str() == SHARE_GROUP_TYPE)
        && let Some(description) =
            share_groups::describe_share_group(group, coordinator, transport)?
    {
        return Ok(Some(description));
    }

    Ok(found.filter(|found| NON_CONSUMER_GROUP_TYPES.contains(&found.group_type.as_str())).map(
        |found| GroupDescription {
            state: found.group_state.to_string(),
            protocol_type: found.group_type.to_string(),
            protocol: String::new(),
            epochs: None,
            members: Vec::new(),
        },
    ))
}

fn from_classic_group(found: classic::DescribedGroup) -> GroupDescription {
    let is_consumers = found.protocol_type.as_str() == CONSUMER;
    GroupDescription {
        state: found.group_state.to_string(),
        protocol_type: found.protocol_type.to_string(),
        protocol: found.protocol_data.to_string(),
        epochs: None,
        members: found
            .members
            .into_iter()
            .map(|member| from_classic_member(member, is_consumers))
            .collect(),
    }
}

pub(super) fn from_classic_member(
    member: classic::DescribedGroupMember,
    is_consumers: bool,
) -> MemberDescription {
    let subscription =
        if is_consumers { decode_subscription(member.member_metadata) } else { None };
    MemberDescription {
        subscribed: subscription.map(|subscription| subscription.topics).unwrap_or_default(),
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        epoch: None,
        tasks: Vec::new(),
        assigned: if is_consumers {
            decode_assignment(member.member_assignment).unwrap_or_default()
        } else {
            Vec::new()
        },
    }
}

fn from_consumer_group(found: newer::DescribedGroup) -> GroupDescription {
    GroupDescription {
        state: found.group_state.to_string(),
        protocol_type: CONSUMER.to_owned(),
        protocol: found.assignor_name.to_string(),
        epochs: Some((found.group_epoch, found.assignment_epoch)),
        members: found.members.into_iter().map(from_consumer_member).collect(),
    }
}

pub(super) fn from_consumer_member(member: newer::Member) -> MemberDescription {
    let mut assigned = Vec::new();
    for topic in &member.assignment.topic_partitions {
        assigned.extend(
            topic.partitions.iter().map(|number| (topic.topic_name.0.to_string(), *number)),
        );
    }
    MemberDescription {
        assigned,
        subscribed: member.subscribed_topic_names.iter().map(|name| name.to_string()).collect(),
        id: member.member_id.to_string(),
        instance_id: member.instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        epoch: Some(member.member_epoch),
        tasks: Vec::new(),
    }
}

pub(crate) fn describe(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<GroupReport, AdminError> {
    let coordinator = find_coordinator(name, transport)?;
    let group = describe_group(name, coordinator, transport)?;

    let partitions = if group.lacks_details() {
        Vec::new()
    } else if group.protocol_type == SHARE_GROUP_TYPE {
        let offsets = share_groups::fetch_share_offsets(name, coordinator, transport)?;
        fetch_progress(&group, &offsets.starts, |at, ends| offsets.lag(at, ends), transport)
    } else {
        let offsets = fetch_committed(name, coordinator, transport)?;
        let lag_of = |at: &(String, i32), ends: &OffsetsByPartition| {
            i64::try_from(lag(*offsets.get(at)?, *ends.get(at)?)).ok()
        };
        fetch_progress(&group, &offsets, lag_of, transport)
    };
    Ok(GroupReport { name: name.to_owned(), coordinator, group, partitions })
}

/// The partitions that have an offset, a member, or records that no member reads. `lag_of` gets a
/// partition and the ends of all.
fn fetch_progress(
    group: &GroupDescription,
    offsets: &OffsetsByPartition,
    lag_of: impl Fn(&(String, i32), &OffsetsByPartition) -> Option<i64>,
    transport: &mut dyn Transport,
) -> Vec<PartitionProgress> {
    let mut readers: BTreeMap<(String, i32), Vec<String>> =
        offsets.keys().map(|at| (at.clone(), Vec::new())).collect();
    for member in &group.members {
        for at in &member.assigned {
            readers.entry(at.clone()).or_default().push(member.id.clone());
        }
    }

    let subscribed = BTreeSet::from_iter(group.members.iter().flat_map(MemberDescription::topics));
    let committed = BTreeSet::from_iter(offsets.keys().map(|(topic, _)| topic));
    let mut ends = OffsetsByPartition::new();
    for &topic in subscribed.union(&committed) {
        // The end of a deleted topic is unknown: the rest is still useful.
        let Ok(found) = topics::fetch_current_topic(topic, transport) else { continue };
        let latest = topics::list_offsets(&found, LATEST_TIMESTAMP, transport).offsets;
        ends.extend(latest.into_iter().map(|(part, end)| ((topic.clone(), part), end)));
        if !subscribed.contains(topic) || group.protocol_type == SHARE_GROUP_TYPE {
            continue;
        }

        let all = found.partitions.iter().map(|part| (topic.clone(), part.partition_index));
        let unassigned: Vec<_> =
            all.filter(|at| !readers.contains_key(at) && ends.get(at) != Some(&0)).collect();
        if unassigned.is_empty() {
            continue;
        }

        let starts = topics::list_offsets(&found, EARLIEST_TIMESTAMP, transport).offsets;
        for at in unassigned {
            let records = starts.get(&at.1).zip(ends.get(&at)).map(|(start, end)| *start..*end);
            if LagWithoutCommit::of(records, || None) == LagWithoutCommit::Unknown {
                readers.insert(at, Vec::new());
            }
        }
    }

    let partitions = readers.into_iter().map(|(at, member_ids)| PartitionProgress {
        topic: at.0.clone(),
        partition: at.1,
        offset: offsets.get(&at).copied(),
        end: ends.get(&at).copied(),
        lag: lag_of(&at, &ends),
        member_ids,
    });
    partitions.collect()
}
