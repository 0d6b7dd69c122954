//! The members and the lag of every group, for `group list --lag`.
//!
//! Invariants: groups share their requests, so the cost grows only slowly with their number. A
//! value that cannot be found is unknown, and never 0.

use super::super::{Transport, fetch_metadata, topics};
use super::description::{GroupDescription, MemberDescription};
use super::listed_group::{GroupActivity, ListedGroup, TotalLag};
use super::{OffsetsByPartition, describe, fetch_committed, share_groups, to_group_id};
use crate::leader_offsets::LeaderOffsetQueries;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, OffsetFetchRequest,
};
use kafkarium_base::groups::{LagWithoutCommit, NON_CONSUMER_GROUP_TYPES, SHARE_GROUP_TYPE, lag};
use kafkarium_client::{ClientRequestError, DestinationBroker};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{EARLIEST_TIMESTAMP, LATEST_TIMESTAMP, OffsetQuery};
use std::collections::{BTreeMap, BTreeSet};

/// The most groups in one request.
const GROUPS_PER_REQUEST: usize = 200;
/// The type of the groups of KIP-848.
const CONSUMER_GROUP_TYPE: &str = "consumer";

/// What was found of the groups, by their names.
#[derive(Default)]
pub(super) struct Measurements {
    pub(super) descriptions: BTreeMap<String, GroupDescription>,
    pub(super) offsets: BTreeMap<String, OffsetsByPartition>,
    lags: BTreeMap<String, TotalLag>,
}

/// Whether a group is neither a share group nor a Streams group.
fn is_consumer_group(group: &ListedGroup) -> bool {
    !NON_CONSUMER_GROUP_TYPES.contains(&group.group_type.to_lowercase().as_str())
}

/// The descriptions and the committed offsets of the consumer groups among `groups`, as far as
/// their coordinators return them at the first attempt.
pub(super) fn fetch_consumer_groups(
    groups: &[ListedGroup],
    transport: &mut dyn Transport,
) -> Measurements {
    // Groups with the same coordinator and protocol share their requests.
    let mut batches: BTreeMap<(BrokerId, bool), Vec<&str>> = BTreeMap::new();
    for group in groups.iter().filter(|group| is_consumer_group(group)) {
        let is_consumer_protocol = group.group_type.eq_ignore_ascii_case(CONSUMER_GROUP_TYPE);
        batches.entry((group.coordinator, is_consumer_protocol)).or_default().push(&group.name);
    }

    let mut requests = Vec::new();
    let mut chunks = Vec::new();
    for (&(coordinator, is_consumer_protocol), names) in &batches {
        for names in names.chunks(GROUPS_PER_REQUEST) {
            requests.push((coordinator, members_request(names, is_consumer_protocol)));
            requests.push((coordinator, offsets_request(names)));
            chunks.push(names);
        }
    }

    let mut found = Measurements::default();
    let mut results = transport.send_all(requests, |_| false).into_iter();
    for names in chunks {
        if let Some((_, Ok(response))) = results.next() {
            found.descriptions.extend(read_descriptions(response));
        }
        if let Some((coordinator, result)) = results.next() {
            found.offsets.extend(read_offsets(result, names, coordinator, transport));
        }
    }
    found
}

/// Sets the activity of each group.
pub(super) fn measure(groups: &mut [ListedGroup], transport: &mut dyn Transport) {
    let mut found = Measurements::default();
    for group in groups.iter().filter(|group| !is_consumer_group(group)) {
        found.describe_alone(group, transport);
    }
    let consumer_groups = fetch_consumer_groups(groups, transport);
    found.descriptions.extend(consumer_groups.descriptions);
    found.offsets.extend(consumer_groups.offsets);

    let all_topics = fetch_all_topics(transport);
    let uncommitted = found.partitions_without_commit(groups, &all_topics);
    let committed = found.offsets.values().flat_map(BTreeMap::keys);
    let read = committed.chain(uncommitted.values().flatten()).collect();
    let ends = fetch_log_offsets(&read, &all_topics, LATEST_TIMESTAMP, transport);

    let unread = may_have_records(uncommitted.values().flatten(), &ends, &all_topics, transport);

    for (name, offsets) in &found.offsets {
        let lags =
            offsets.iter().map(|(partition, offset)| Some(lag(*offset, *ends.get(partition)?)));
        let mut total = TotalLag::of(lags);

        let lacks_commit =
            uncommitted.get(name).into_iter().flatten().any(|at| unread.contains(at));
        total.is_incomplete |= lacks_commit && total.records.is_some();
        found.lags.insert(name.clone(), total);
    }

    for group in groups {
        group.activity = Some(GroupActivity {
            members: found.descriptions.get(&group.name).map(|found| found.members.len()),
            lag: found.lags.get(&group.name).copied().unwrap_or(TotalLag::UNKNOWN),
        });
    }
}

impl Measurements {
    /// For each group, the partitions of its members' topics in which it has no offset.
    fn partitions_without_commit(
        &self,
        groups: &[ListedGroup],
        all_topics: &[MetadataResponseTopic],
    ) -> BTreeMap<String, Vec<(String, i32)>> {
        let partition_counts: BTreeMap<String, usize> = all_topics
            .iter()
            .map(|topic| (topics::topic_name_of(topic), topic.partitions.len()))
            .collect();

        let mut found: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for ListedGroup { name: group, protocol_type, .. } in groups {
            let Some(offsets) = self.offsets.get(group) else { continue };
            let members = self.descriptions.get(group).into_iter().flat_map(|found| &found.members);
            let mut subscribed = BTreeSet::from_iter(members.flat_map(MemberDescription::topics));

            // Only members give a group its protocol type. Once they have left, their offsets are
            // all that a client can find of their subscription.
            if subscribed.is_empty() && !protocol_type.is_empty() {
                subscribed.extend(offsets.keys().map(|(topic, _)| topic));
            }

            for topic in subscribed {
                let count = partition_counts.get(topic).copied().unwrap_or(0);
                let all = (0..).take(count).map(|number| (topic.clone(), number));
                let without_commit = all.filter(|at| !offsets.contains_key(at));
                found.entry(group.clone()).or_default().extend(without_commit);
            }
        }
        found
    }

    /// Share groups and Streams groups are few, and have requests of their own.
    fn describe_alone(&mut self, group: &ListedGroup, transport: &mut dyn Transport) {
        let ListedGroup { name, coordinator, .. } = group;
        let description = match describe::describe_group(name, *coordinator, transport) {
            Ok(description) if description.epochs.is_some() => description,
            // The cluster only lists this kind of group.
            _ => return,
        };
        let is_share_group = description.protocol_type == SHARE_GROUP_TYPE;
        self.descriptions.insert(name.clone(), description);

        if !is_share_group {
            let result =
                transport.send(DestinationBroker::Broker(*coordinator), offsets_request(&[name]));
            self.offsets.extend(read_offsets(result, &[name], *coordinator, transport));
        } else if let Ok(offsets) = share_groups::fetch_share_offsets(name, *coordinator, transport)
        {
            self.lags.insert(name.clone(), share_group_lag(&offsets, transport));
        }
    }
}

/// The lag of a share group. It is incomplete if a partition with records has no start offset.
fn share_group_lag(
    offsets: &share_groups::ShareOffsets,
    transport: &mut dyn Transport,
) -> TotalLag {
    let all_topics = fetch_all_topics(transport);
    let listed = offsets.partitions.keys();
    let ends =
        fetch_log_offsets(&listed.clone().collect(), &all_topics, LATEST_TIMESTAMP, transport);

    let (started, others): (Vec<_>, Vec<_>) = listed.partition(|at| offsets.position(at).is_some());
    let unknown = may_have_records(others.into_iter(), &ends, &all_topics, transport);
    let lags = started.into_iter().chain(unknown).map(|at| offsets.lag(at, &ends)?.try_into().ok());
    TotalLag::of(Vec::from_iter(lags).into_iter())
}

/// Those of some partitions that are not known to be empty. `ends` has their high watermarks.
fn may_have_records<'a>(
    partitions: impl Iterator<Item = &'a (String, i32)> + Clone,
    ends: &OffsetsByPartition,
    all_topics: &[MetadataResponseTopic],
    transport: &mut dyn Transport,
) -> BTreeSet<&'a (String, i32)> {
    let written = partitions.clone().filter(|at| ends.get(*at) > Some(&0)).collect();
    let starts = fetch_log_offsets(&written, all_topics, EARLIEST_TIMESTAMP, transport);

    let may_be_unread = |at: &&(String, i32)| {
        let records = ends.get(*at).map(|end| starts.get(*at).copied().unwrap_or(0)..*end);
        // A client cannot find out where a consumer has begun.
        LagWithoutCommit::of(records, || None) == LagWithoutCommit::Unknown
    };
    partitions.filter(may_be_unread).collect()
}

/// The request for the members of some groups of one coordinator.
fn members_request(names: &[&str], is_consumer_protocol: bool) -> Request {
    let ids = names.iter().map(|name| to_group_id(name)).collect();
    if is_consumer_protocol {
        Request::ConsumerGroupDescribe(ConsumerGroupDescribeRequest::default().with_group_ids(ids))
    } else {
        Request::DescribeGroups(DescribeGroupsRequest::default().with_groups(ids))
    }
}

/// The groups in its response, each after its name. A group with an error is left out.
fn read_descriptions(response: Response) -> Vec<(String, GroupDescription)> {
    let mut found = Vec::new();
    if let Response::ConsumerGroupDescribe(response) = response {
        for group in response.groups.into_iter().filter(|group| group.error_code == 0) {
            found.push((group.group_id.to_string(), describe::from_consumer_group(group)));
        }
        return found;
    }

    let Response::DescribeGroups(response) = response else { return found };
    for group in response.groups.into_iter().filter(|group| group.error_code == 0) {
        found.push((group.group_id.to_string(), describe::from_classic_group(group)));
    }
    found
}

fn offsets_request(names: &[&str]) -> Request {
    let request = OffsetFetchRequest::default().with_groups(
        names
            .iter()
            .map(|name| {
                OffsetFetchRequestGroup::default()
                    .with_group_id(to_group_id(name))
                    .with_member_epoch(-1)
                    .with_topics(None)
            })
            .collect(),
    );

    Request::OffsetFetch(request)
}

/// The committed offsets of those groups for which the coordinator returns them.
fn read_offsets(
    result: Result<Response, ClientRequestError>,
    names: &[&str],
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> BTreeMap<String, OffsetsByPartition> {
    let groups = match result {
        Ok(Response::OffsetFetch(response)) if response.groups.len() == names.len() => {
            response.groups
        }
        Err(error) if error.kind.is_temporary() => return BTreeMap::new(),
        // Before Kafka 3.0 a request has a single group.
        _ => {
            let alone = |name: &&str| {
                Some(((*name).to_owned(), fetch_committed(name, coordinator, transport).ok()?))
            };
            return names.iter().filter_map(alone).collect();
        }
    };

    let mut found = BTreeMap::new();
    for (name, group) in names.iter().zip(groups).filter(|(_, group)| group.error_code == 0) {
        // The response of an old broker does not name its only group.
        let name = if names.len() == 1 { (*name).to_owned() } else { group.group_id.to_string() };
        let offsets: &mut OffsetsByPartition = found.entry(name).or_default();
        for topic in &group.topics {
            let committed = topic.partitions.iter().filter(|part| part.committed_offset >= 0);
            offsets.extend(committed.map(|part| {
                ((topic.name.to_string(), part.partition_index), part.committed_offset)
            }));
        }
    }
    found
}

/// The metadata of all topics; none if the request fails.
fn fetch_all_topics(transport: &mut dyn Transport) -> Vec<MetadataResponseTopic> {
    fetch_metadata(None, transport).map(|metadata| metadata.topics).unwrap_or_default()
}

/// The offsets at a timestamp of those partitions whose leader answers, with one request to each
/// leader.
fn fetch_log_offsets(
    wanted: &BTreeSet<&(String, i32)>,
    all_topics: &[MetadataResponseTopic],
    timestamp: i64,
    transport: &mut dyn Transport,
) -> OffsetsByPartition {
    let mut queries = LeaderOffsetQueries::default();
    for topic in all_topics {
        for partition in topic.partitions.iter().filter(|partition| partition.leader_id.0 >= 0) {
            let key = (topics::topic_name_of(topic), partition.partition_index);
            if let Some((name, number)) = wanted.get(&key) {
                queries.add(partition.leader_id.into(), OffsetQuery::new(name, *number, timestamp));
            }
        }
    }

    let mut offsets = OffsetsByPartition::new();
    for (partition, result) in queries.send(transport) {
        if let Ok(offset) = result {
            offsets.insert((partition.topic, partition.partition), offset);
        }
    }
    offsets
}
