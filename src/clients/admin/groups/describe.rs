//! `group describe`: the state, members, committed offsets and lag of a group, with either
//! protocol.
//!
//! Invariant: names of members are shortened as far as they stay unique; JSON has the whole ids.
//!
//! Not here: the assignments of groups that are no consumer groups.

use super::super::{AdminError, Transport, check_error, send_request, topics, with_retries};
use super::description::{
    CONSUMER, GroupDescription, GroupReport, MemberDescription, PartitionProgress,
};
use super::{
    GroupOffsets, ListedGroup, OffsetsByPartition, find_coordinator, if_supported, lags,
    share_groups, to_group_id,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ListGroupsRequest,
    consumer_group_describe_response as newer, describe_groups_response as classic,
};
use kafka_protocol::messages::{
    StreamsGroupDescribeRequest, streams_group_describe_response as streams,
};
use kafkarium_base::groups::{
    LagWithoutCommit, NON_CONSUMER_GROUP_TYPES, SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE,
};
use kafkarium_client::DestinationBroker;
use kafkarium_client::share::progress::ShareProgress;
use kafkarium_protocol::consumer_protocol::{decode_assignment, decode_subscription};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{EARLIEST_TIMESTAMP, LATEST_TIMESTAMP};
use std::collections::{BTreeMap, BTreeSet};

/// How older brokers report a group that does not exist.
const DEAD: &str = "Dead";
/// The most topics whose logs are looked up together.
const TOPICS_PER_REQUEST: usize = 1_000;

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
    let request = StreamsGroupDescribeRequest::default().with_group_ids(vec![to_group_id(group)]);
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
    member: streams::Member,
    subtopologies: &[streams::Subtopology],
) -> MemberDescription {
    let streams::Assignment { active_tasks, standby_tasks, warmup_tasks, .. } = &member.assignment;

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

pub(super) fn from_classic_group(found: classic::DescribedGroup) -> GroupDescription {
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

pub(super) fn from_consumer_group(found: newer::DescribedGroup) -> GroupDescription {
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
    let group = CoordinatedGroup::fetch(name, transport)?;
    Ok(add_progress(vec![group], transport).remove(0))
}

/// Describes groups, which share most of their requests. Each is retried on its own.
pub(crate) fn describe_many(
    listed: &[ListedGroup],
    transport: &mut dyn Transport,
) -> Result<Vec<GroupReport>, AdminError> {
    let mut found = lags::fetch_consumer_groups(listed, transport);

    let mut groups = Vec::new();
    for ListedGroup { name, coordinator, .. } in listed {
        let description = found.descriptions.remove(name).filter(|group| group.state != DEAD);
        groups.push(match description.zip(found.offsets.remove(name)) {
            Some((description, offsets)) => CoordinatedGroup {
                name: name.clone(),
                coordinator: *coordinator,
                description,
                offsets: GroupOffsets::committed(offsets),
            },
            None => with_retries(transport, |transport| CoordinatedGroup::fetch(name, transport))?,
        });
    }
    Ok(add_progress(groups, transport))
}

/// What a coordinator reports about a group.
struct CoordinatedGroup {
    name: String,
    coordinator: BrokerId,
    description: GroupDescription,
    offsets: GroupOffsets,
}

/// The ids of the members that read each partition.
type PartitionReaders = BTreeMap<(String, i32), Vec<String>>;

impl CoordinatedGroup {
    fn fetch(name: &str, transport: &mut dyn Transport) -> Result<CoordinatedGroup, AdminError> {
        let coordinator = find_coordinator(name, transport)?;
        let description = describe_group(name, coordinator, transport)?;

        let offsets = if description.lacks_details() {
            GroupOffsets::committed(OffsetsByPartition::new())
        } else {
            let is_share = description.protocol_type == SHARE_GROUP_TYPE;
            GroupOffsets::fetch(name, is_share, coordinator, transport)?
        };
        Ok(CoordinatedGroup { name: name.to_owned(), coordinator, description, offsets })
    }

    /// The partitions that have an offset or a member.
    fn readers(&self) -> PartitionReaders {
        let mut readers: PartitionReaders =
            self.offsets.partitions().map(|at| (at.clone(), Vec::new())).collect();
        for member in &self.description.members {
            for at in &member.assigned {
                readers.entry(at.clone()).or_default().push(member.id.clone());
            }
        }
        readers
    }

    fn into_report(self, readers: PartitionReaders, ends: &OffsetsByPartition) -> GroupReport {
        let CoordinatedGroup { name, coordinator, description, offsets } = self;
        let partitions = readers.into_iter().map(|(at, member_ids)| PartitionProgress {
            offset: offsets.by_partition.get(&at).copied(),
            end: ends.get(&at).copied(),
            lag: offsets.lag(&at, ends),
            member_ids,
            topic: at.0,
            partition: at.1,
        });
        let partitions = partitions.collect();
        let failures = offsets.failures().map(|(at, error)| (at.clone(), error)).collect();
        GroupReport { name, coordinator, group: description, partitions, failures }
    }
}

/// Reports each group with the partitions that have an offset, a member, or records that no member
/// reads.
fn add_progress(groups: Vec<CoordinatedGroup>, transport: &mut dyn Transport) -> Vec<GroupReport> {
    let mut readers = Vec::from_iter(groups.iter().map(CoordinatedGroup::readers));

    // Each topic has the indexes of the groups whose members should read all of its partitions.
    let mut subscribers: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
    for (index, group) in groups.iter().enumerate() {
        for (topic, _) in group.offsets.partitions() {
            subscribers.entry(topic.clone()).or_default();
        }
        for ((topic, _), progress) in group.offsets.share.iter().flat_map(|all| &all.partitions) {
            if *progress == ShareProgress::NotStarted {
                subscribers.entry(topic.clone()).or_default().insert(index);
            }
        }
        for topic in group.description.members.iter().flat_map(MemberDescription::topics) {
            let of_topic = subscribers.entry(topic.clone()).or_default();
            if group.description.protocol_type != SHARE_GROUP_TYPE {
                of_topic.insert(index);
            }
        }
    }

    let mut ends = OffsetsByPartition::new();
    for names in Vec::from_iter(subscribers.keys().cloned()).chunks(TOPICS_PER_REQUEST) {
        // The end of a deleted topic is unknown: the rest is still useful.
        let Ok(mut found) = topics::fetch_current_topics(names, transport) else { continue };
        if found.is_empty() {
            continue;
        }
        ends.extend(fetch_log_offsets(&found, LATEST_TIMESTAMP, transport));

        let mut unassigned = Vec::new();
        found.retain(|topic| {
            let name = topics::topic_name_of(topic);
            let count_before = unassigned.len();
            for &index in subscribers.get(&name).into_iter().flatten() {
                let all = topic.partitions.iter().map(|part| (name.clone(), part.partition_index));
                let unread =
                    all.filter(|at| !readers[index].contains_key(at) && ends.get(at) != Some(&0));
                unassigned.extend(unread.map(|at| (index, at)));
            }
            unassigned.len() > count_before
        });
        if found.is_empty() {
            continue;
        }

        let starts = fetch_log_offsets(&found, EARLIEST_TIMESTAMP, transport);
        for (index, at) in unassigned {
            let records = starts.get(&at).zip(ends.get(&at)).map(|(start, end)| *start..*end);
            if LagWithoutCommit::of(records, || None) == LagWithoutCommit::Unknown {
                readers[index].insert(at, Vec::new());
            }
        }
    }

    let reports = groups.into_iter().zip(readers);
    reports.map(|(group, readers)| group.into_report(readers, &ends)).collect()
}

/// The offset at `timestamp` of each partition of these topics whose leader answers.
fn fetch_log_offsets(
    found: &[MetadataResponseTopic],
    timestamp: i64,
    transport: &mut dyn Transport,
) -> OffsetsByPartition {
    let listed = topics::list_offsets_of_topics(found, timestamp, transport);

    let mut offsets = OffsetsByPartition::new();
    for (name, listed) in found.iter().map(topics::topic_name_of).zip(listed) {
        offsets.extend(listed.offsets.into_iter().map(|(part, at)| ((name.clone(), part), at)));
    }
    offsets
}
