//! The committed offsets of a group in all of its topics: reads them, and commits others.
//!
//! Not here: the source of the new offsets (a file, a copy of the cluster).

use super::super::{AdminError, Transport, check_error, format_counted_noun, send_request, topics, with_retries};
use super::topic_lock::MemberIdAndGeneration;
use super::{
    OffsetsByPartition, alter_group_offsets, commit_with_metadata, fetch_committed, fetch_group_offsets,
    find_coordinator, offset_reset_reply, require_no_members, resolve_reset_offsets, to_group_id,
};
use kafka_protocol::messages::OffsetFetchRequest;
use kafka_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::{TopicPartition, to_topic_name};
use kafkarium_command::Reply;
use kafkarium_command::values::ConsumeStartPosition;
use kafkarium_protocol::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

fn key_by_topic_partition(offsets: OffsetsByPartition) -> BTreeMap<TopicPartition, i64> {
    offsets.into_iter().map(|((topic, part), offset)| (TopicPartition::new(&topic, part), offset)).collect()
}

/// The names of all groups, in their order.
///
/// # Errors
/// Why they are unknown.
pub fn list_groups(transport: &mut dyn Transport) -> Result<Vec<String>, String> {
    match with_retries(transport, super::list) {
        Ok(Reply::Done { data, .. }) => {
            let rows = data.as_array().cloned().unwrap_or_default();
            Ok(rows.iter().filter_map(|row| row["group"].as_str().map(str::to_owned)).collect())
        }
        Ok(Reply::Failed { reason, .. }) => Err(reason),
        Err(error) => Err(error.into_message(transport)),
    }
}

/// The committed offsets of a group; none if it does not exist.
///
/// # Errors
/// Why they are unknown.
pub fn fetch_committed_offsets(
    group: &str,
    transport: &mut dyn Transport,
) -> Result<BTreeMap<TopicPartition, i64>, String> {
    let found = with_retries(transport, |transport| {
        let coordinator = find_coordinator(group, transport)?;
        fetch_committed(group, coordinator, transport)
    });
    found.map(key_by_topic_partition).map_err(|error| error.into_message(transport))
}

/// An offset of each partition, with its metadata.
pub type OffsetsAndMetadata = BTreeMap<TopicPartition, (i64, String)>;

/// The committed offsets of these partitions and their metadata; `None` while an open transaction may change them.
///
/// # Errors
/// Why they are unknown.
pub fn fetch_stable_offsets(
    group: &str,
    partitions: &[TopicPartition],
    transport: &mut dyn Transport,
) -> Result<Option<OffsetsAndMetadata>, String> {
    with_retries(transport, |transport| try_fetch_stable_offsets(group, partitions, transport))
        .map_err(|error| error.into_message(transport))
}

fn try_fetch_stable_offsets(
    group: &str,
    partitions: &[TopicPartition],
    transport: &mut dyn Transport,
) -> Result<Option<OffsetsAndMetadata>, AdminError> {
    let coordinator = find_coordinator(group, transport)?;
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for at in partitions {
        topics.entry(&at.topic).or_default().push(at.partition);
    }
    let topic = |(name, partitions): (&str, Vec<i32>)| {
        OffsetFetchRequestTopics::default().with_name(to_topic_name(name)).with_partition_indexes(partitions)
    };
    let request_group = OffsetFetchRequestGroup::default()
        .with_group_id(to_group_id(group))
        .with_member_epoch(-1)
        .with_topics(Some(topics.into_iter().map(topic).collect()));
    let request = OffsetFetchRequest::default().with_groups(vec![request_group]).with_require_stable(true);
    let response = send_request!(transport, DestinationBroker::Broker(coordinator), OffsetFetch, request)?;
    let mut offsets = BTreeMap::new();
    for found in response.groups {
        check_error(group, found.error_code, None)?;
        for topic in found.topics {
            for part in topic.partitions {
                match ErrorCode::from_code(part.error_code) {
                    ErrorCode::UnstableOffsetCommit => return Ok(None),
                    // It does not exist yet.
                    ErrorCode::UnknownTopicOrPartition => continue,
                    _ => check_error(group, part.error_code, None)?,
                }
                if part.committed_offset >= 0 {
                    let metadata = part.metadata.map(|metadata| metadata.to_string()).unwrap_or_default();
                    let at = TopicPartition::new(&topic.name.0, part.partition_index);
                    offsets.insert(at, (part.committed_offset, metadata));
                }
            }
        }
    }
    Ok(Some(offsets))
}

/// Commits offsets and their metadata as a member of a group. A rebalance changes the generation, so each attempt calls
/// `membership`.
///
/// # Errors
/// Why they were not committed.
pub fn commit_as_member(
    group: &str,
    offsets: &OffsetsAndMetadata,
    membership: impl Fn() -> MemberIdAndGeneration,
    transport: &mut dyn Transport,
) -> Result<(), String> {
    let result = with_retries(transport, |transport| {
        let coordinator = find_coordinator(group, transport)?;
        let offsets = offsets
            .iter()
            .map(|(at, (offset, metadata))| (at.topic.as_str(), at.partition, *offset, metadata.as_str()));
        commit_with_metadata(group, offsets, Some(&membership()), coordinator, transport)
    });
    result.map_err(|error| error.into_message(transport))
}

/// Shows the new offsets of a group without members in every topic with committed offsets, and commits them if `execute` is set.
pub fn reset_all_topics(group: &str, to: ConsumeStartPosition, execute: bool, transport: &mut dyn Transport) -> Reply {
    with_retries(transport, |transport| try_reset_all_topics(group, to, execute, transport))
        .unwrap_or_else(|error| error.into_reply(transport))
}

fn try_reset_all_topics(
    group: &str,
    to: ConsumeStartPosition,
    execute: bool,
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let coordinator = find_coordinator(group, transport)?;
    let is_share = require_no_members(group, coordinator, transport)?;
    let before = fetch_group_offsets(group, is_share, coordinator, transport)?;
    let names: BTreeSet<&str> = before.keys().map(|(topic, _)| topic.as_str()).collect();
    if names.is_empty() {
        return Err(AdminError::new(format!("{group} has committed no offsets: name a topic")));
    }
    let mut after = OffsetsByPartition::new();
    for name in names {
        let topic = topics::fetch_topic_metadata(name, transport)?;
        let offsets = resolve_reset_offsets(&topic, to, transport)?;
        if offsets.len() < topic.partitions.len() {
            return Err(AdminError::new_retriable(format!("not every partition of {name} has a leader")));
        }
        after.extend(offsets.into_iter().map(|(part, offset)| ((name.to_owned(), part), offset)));
    }
    if execute {
        alter_group_offsets(group, is_share, &after, coordinator, transport)?;
    }
    Ok(offset_reset_reply(group, &before, &after, execute))
}

/// Shows the new offsets of a group without members, and commits them if `execute` is set. An offset outside a partition's log is replaced by the
/// nearer end.
pub fn reset_to_offsets(
    group: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
    execute: bool,
    transport: &mut dyn Transport,
) -> Reply {
    with_retries(transport, |transport| try_reset_to_offsets(group, offsets, execute, transport))
        .unwrap_or_else(|error| error.into_reply(transport))
}

fn try_reset_to_offsets(
    group: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
    execute: bool,
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let coordinator = find_coordinator(group, transport)?;
    let is_share = require_no_members(group, coordinator, transport)?;
    let before = fetch_group_offsets(group, is_share, coordinator, transport)?;
    let names: BTreeSet<&str> = offsets.keys().map(|at| at.topic.as_str()).collect();
    let mut after = OffsetsByPartition::new();
    for name in names {
        let topic = topics::fetch_topic_metadata(name, transport)?;
        let (starts, ends) = topics::fetch_offset_ranges(&topic, transport);
        for (at, offset) in offsets.iter().filter(|(at, _)| at.topic == name) {
            if !topic.partitions.iter().any(|part| part.partition_index == at.partition) {
                let has = format_counted_noun(topic.partitions.len(), "partition");
                return Err(AdminError::new(format!("{name} has {has}: there is no {}", at.partition)));
            }
            let (Some(start), Some(end)) = (starts.get(&at.partition), ends.get(&at.partition)) else {
                return Err(AdminError::new_retriable(format!("{at} has no leader that answers")));
            };
            after.insert((name.to_owned(), at.partition), *offset.clamp(start, end));
        }
    }
    if execute {
        alter_group_offsets(group, is_share, &after, coordinator, transport)?;
    }
    Ok(offset_reset_reply(group, &before, &after, execute))
}
