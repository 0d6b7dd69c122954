//! The committed offsets of a group in all of its topics: reads them, and commits others.
//!
//! Not here: the source of the new offsets (a file, a copy of the cluster).

pub use super::reset::reset_to_offsets;

use super::super::{AdminError, Transport, check_error, send_request, with_retries};
use super::topic_lock::MemberIdAndGeneration;
use super::{
    OffsetsByPartition, commit_with_metadata, fetch_committed, find_coordinator, to_group_id,
};
use kafka_protocol::messages::OffsetFetchRequest;
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::{TopicPartition, to_topic_name};
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;

fn key_by_topic_partition(offsets: OffsetsByPartition) -> BTreeMap<TopicPartition, i64> {
    offsets
        .into_iter()
        .map(|((topic, part), offset)| (TopicPartition::new(&topic, part), offset))
        .collect()
}

/// The names of all groups, in their order.
///
/// # Errors
/// Why they are unknown.
pub fn list_groups(transport: &mut dyn Transport) -> Result<Vec<String>, String> {
    Ok(crate::queries::groups(transport)?.into_iter().map(|group| group.name).collect())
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

/// The committed offsets of these partitions and their metadata; `None` while an open transaction
/// may change them.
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

/// The committed offsets of a group in some partitions, each with its metadata. Returns `None`
/// while an open transaction may still change one of them.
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

    let request_group = OffsetFetchRequestGroup::default()
        .with_group_id(to_group_id(group))
        .with_member_epoch(-1)
        .with_topics(Some(
            topics
                .into_iter()
                .map(|(name, partitions)| {
                    OffsetFetchRequestTopics::default()
                        .with_name(to_topic_name(name))
                        .with_partition_indexes(partitions)
                })
                .collect(),
        ));
    let request =
        OffsetFetchRequest::default().with_groups(vec![request_group]).with_require_stable(true);
    let response =
        send_request!(transport, DestinationBroker::Broker(coordinator), OffsetFetch, request)?;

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
                    let metadata =
                        part.metadata.map(|metadata| metadata.to_string()).unwrap_or_default();
                    let at = TopicPartition::new(&topic.name.0, part.partition_index);
                    offsets.insert(at, (part.committed_offset, metadata));
                }
            }
        }
    }
    Ok(Some(offsets))
}

/// Commits offsets and their metadata as a member of a group. A rebalance changes the generation,
/// so each attempt calls `membership`.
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
        let offsets = offsets.iter().map(|(at, (offset, metadata))| {
            (at.topic.as_str(), at.partition, *offset, metadata.as_str())
        });
        commit_with_metadata(group, offsets, Some(&membership()), coordinator, transport)?
            .require_none()
    });
    result.map_err(|error| error.into_message(transport))
}
