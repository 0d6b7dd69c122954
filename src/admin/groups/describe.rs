//! `group describe`: the state, members, committed offsets and lag of a group, with either
//! protocol.
//!
//! Invariant: names of members are shortened as far as they stay unique; JSON has the whole ids.
//!
//! Not here: the assignments of groups that are no consumer groups.

use super::super::{AdminError, Transport, check_error, send_request, topics};
use super::description::{
    GroupDescription, MemberDescription, format_heading, group_json, member_display_names,
};
use super::{
    OffsetsByPartition, PLACEHOLDER, fetch_committed, find_coordinator, share_groups, to_group_id,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ListGroupsRequest,
    consumer_group_describe_response as newer, describe_groups_response as classic,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::format::format_table;
use kafkarium_base::groups::{NON_CONSUMER_GROUP_TYPES, SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE, lag};
use kafkarium_client::DestinationBroker;
use kafkarium_command::Reply;
use kafkarium_protocol::consumer_protocol::decode_assignment;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::messages::{StreamsGroupDescribeRequest, streams};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The protocol type whose assignments can be read.
const CONSUMER: &str = "consumer";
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
        .ok_or_else(|| AdminError::new("the group is not described"))?;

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
    let Ok(response) = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        ConsumerGroupDescribe,
        request
    ) else {
        return Ok(None);
    };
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
    let Ok(response) = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        StreamsGroupDescribe,
        request
    ) else {
        return Ok(None);
    };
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

fn from_classic_member(
    member: classic::DescribedGroupMember,
    is_consumers: bool,
) -> MemberDescription {
    MemberDescription {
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

fn from_consumer_member(member: newer::Member) -> MemberDescription {
    let mut assigned = Vec::new();
    for topic in &member.assignment.topic_partitions {
        assigned.extend(
            topic.partitions.iter().map(|number| (topic.topic_name.0.to_string(), *number)),
        );
    }
    MemberDescription {
        assigned,
        id: member.member_id.to_string(),
        instance_id: member.instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        epoch: Some(member.member_epoch),
        tasks: Vec::new(),
    }
}

pub(super) fn describe(name: &str, transport: &mut dyn Transport) -> Result<Reply, AdminError> {
    let coordinator = find_coordinator(name, transport)?;
    let group = describe_group(name, coordinator, transport)?;
    if group.protocol_type == SHARE_GROUP_TYPE && group.epochs.is_some() {
        return share_groups::describe(name, &group, coordinator, transport);
    }

    if NON_CONSUMER_GROUP_TYPES.contains(&group.protocol_type.as_str()) && group.epochs.is_none() {
        let kind = &group.protocol_type;
        let state = &group.state;
        let text = format!(
            "{name}: {state} · a {kind} group, without further details · coordinator \
             {coordinator}"
        );
        let data = json!({ "group": name, "state": state, "protocol_type": kind, "coordinator": coordinator });
        return Ok(Reply::success_with_data(text, data));
    }

    let offsets = fetch_committed(name, coordinator, transport)?;
    let names = member_display_names(&group.members);
    let mut owners: BTreeMap<(String, i32), &MemberDescription> = BTreeMap::new();
    for member in &group.members {
        owners.extend(member.assigned.iter().map(|partition| (partition.clone(), member)));
    }

    let mut ends = OffsetsByPartition::new();
    let topics: BTreeSet<&String> =
        offsets.keys().chain(owners.keys()).map(|(topic, _)| topic).collect();
    for topic in topics {
        // The end of a deleted topic is unknown: the rest is still useful.
        let Ok(found) = topics::fetch_current_topic(topic, transport) else { continue };
        ends.extend(
            topics::list_offsets(&found, topics::LATEST, transport)
                .into_iter()
                .map(|(part, end)| ((topic.clone(), part), end)),
        );
    }

    let partitions: BTreeSet<&(String, i32)> = offsets.keys().chain(owners.keys()).collect();
    let mut rows = Vec::new();
    let mut data = Vec::new();
    for partition in partitions {
        let offset = offsets.get(partition).copied();
        let end = ends.get(partition).copied();
        let owner = owners.get(partition);
        let lag = offset.zip(end).and_then(|(offset, end)| i64::try_from(lag(offset, end)).ok());
        let render = |number: Option<i64>| {
            number.map_or_else(|| PLACEHOLDER.to_owned(), |number| number.to_string())
        };
        let member = owner.map_or(PLACEHOLDER, |owner| names[owner.id.as_str()].as_str());
        rows.push(vec![
            format!("{}-{}", partition.0, partition.1),
            render(offset),
            render(end),
            render(lag),
            member.to_owned(),
        ]);
        data.push(json!({
            "topic": partition.0, "partition": partition.1, "committed": offset, "end": end, "lag": lag,
            "member": owner.map(|owner| owner.id.as_str()),
        }));
    }

    let table = match rows.is_empty() {
        true => "nothing committed".to_owned(),
        false => format_table(&["PARTITION", "COMMITTED", "END", "LAG", "MEMBER"], &rows),
    };
    let lines = [
        Some(format_heading(name, &group, coordinator)),
        Some(table),
        format_idle_members(&group, &names),
        format_tasks(&group, &names),
    ];
    let text = lines.into_iter().flatten().collect::<Vec<_>>().join("\n");
    Ok(Reply::success_with_data(text, group_json(name, &group, coordinator, data)))
}

/// The tasks of each member of a group of Kafka Streams.
fn format_tasks(group: &GroupDescription, names: &BTreeMap<&str, String>) -> Option<String> {
    let busy = group.members.iter().filter(|member| !member.tasks.is_empty());
    let lines: Vec<String> = busy
        .map(|member| {
            format!("tasks of {}: {}", names[member.id.as_str()], member.tasks.join(", "))
        })
        .collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// The members that no line about a partition names.
fn format_idle_members(group: &GroupDescription, names: &BTreeMap<&str, String>) -> Option<String> {
    let idle = group.members.iter().filter(|member| member.assigned.is_empty());
    let idle: Vec<&str> = idle.map(|member| names[member.id.as_str()].as_str()).collect();
    // The assignments of other types of members, such as Connect's tasks, are not shown.
    let what = if group.protocol_type == CONSUMER { "without a partition" } else { "members" };
    (!idle.is_empty()).then(|| format!("{what}: {}", idle.join(", ")))
}
