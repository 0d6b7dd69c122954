//! OffsetFetch (key 9, versions 1 to 10): the committed offsets of one group, or from version 8 on
//! of several; for some partitions or for all.
//!
//! A group or partition without a committed offset has offset −1 and no error. With
//! `require_stable` the response is UNSTABLE_OFFSET_COMMIT while a transaction with an offset is
//! open (KIP-447). A member of a consumer group can send its epoch (version 9, KIP-848), and gets
//! an error if it is outdated. From version 10 on topics are identified by id; offsets of deleted
//! topics cannot be returned then.

use crate::api::visible::TOPIC_IDS_FROM;
use crate::api::{GroupRequestHandler, RequestContext};
use crate::controller::image::MetadataImage;
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::image::CoordinatorGroupImage;
use crate::group::offsets::{has_mismatched_topic_id, validate_fetch};
use crate::group::record::CommittedOffset;
use crate::io::Ctx;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{OffsetFetchRequest, OffsetFetchResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::BTreeSet;
use uuid::Uuid;

const BATCHED_GROUPS_FROM: i16 = 8;
/// The first version with an error for the group. Before, only partitions had errors.
const GROUP_ERROR_FROM: i16 = 2;
/// No committed offset (`OffsetFetchResponse.INVALID_OFFSET`).
const INVALID_OFFSET: i64 = -1;

/// The requested partitions by topic; `None` for all.
type OffsetFetchTopics = Option<Vec<(TopicName, Vec<i32>)>>;

impl GroupRequestHandler for OffsetFetchRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let response = if header.version >= BATCHED_GROUPS_FROM {
            // Returns each group once, because a response may be thousands of times as large as the
            // request.
            let mut unique = BTreeSet::new();
            let results = request
                .groups
                .iter()
                .filter(|group| unique.insert(group.group_id.as_str()))
                .map(|group| {
                    group_response(groups, context, header.version, group, request.require_stable)
                });
            OffsetFetchResponse::default().with_groups(results.collect())
        } else {
            single_group_response(groups, context, header.version, request)
        };
        cx.respond(token, Response::OffsetFetch(response));
    }
}

/// The offsets of one group in a request that can name several.
fn group_response(
    groups: &mut GroupCoordinators,
    context: &CoordinatorContext,
    version: i16,
    group: &OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let image = context.env.image;
    let has_ids = version >= TOPIC_IDS_FROM;
    let (requested, unknown) = match &group.topics {
        None => (None, Vec::new()),
        Some(topics) if has_ids => {
            let ids = topics.iter().map(|topic| (&topic.topic_id, &topic.partition_indexes));
            let (known, unknown) = resolve_topic_ids(image, dedup_partitions(ids));
            (Some(known), unknown)
        }
        Some(topics) => {
            let names = topics.iter().map(|topic| (&topic.name, &topic.partition_indexes));
            (Some(dedup_partitions(names)), Vec::new())
        }
    };

    let reader = (group.member_id.as_deref(), group.member_epoch);
    let found =
        fetch_group_offsets(groups, context, &group.group_id, requested, require_stable, reader);

    let result = OffsetFetchResponseGroup::default().with_group_id(group.group_id.clone());
    match found {
        Ok(topics) if has_ids => {
            let topics = topics.into_iter().filter_map(|topic| add_topic_id(image, topic));
            result.with_topics(topics.chain(unknown).collect())
        }
        Ok(topics) => result.with_topics(topics),
        Err(error) => result.with_error_code(error.code()),
    }
}

/// The topics, by name or by id, with their partitions, without repeated ones.
fn dedup_partitions<'a, T: Ord + Clone + 'a>(
    topics: impl Iterator<Item = (&'a T, &'a Vec<i32>)>,
) -> Vec<(T, Vec<i32>)> {
    let mut unique = BTreeSet::new();
    let mut new = |topic: &'a T, number: &i32| unique.insert((topic, *number));
    topics
        .map(|(topic, numbers)| {
            (topic.clone(), numbers.iter().copied().filter(|number| new(topic, number)).collect())
        })
        .collect()
}

/// Splits requested topics into the known ones, by name, and the errors of unknown ids.
fn resolve_topic_ids(
    image: &MetadataImage,
    requested: Vec<(Uuid, Vec<i32>)>,
) -> (Vec<(TopicName, Vec<i32>)>, Vec<OffsetFetchResponseTopics>) {
    let mut known = Vec::new();
    let mut unknown = Vec::new();
    for (id, numbers) in requested {
        if let Some(topic) = image.topics.get(&TopicId(id)) {
            known.push((TopicName(to_str_bytes(&topic.name)), numbers));
            continue;
        }

        let partitions = numbers.into_iter().map(|number| {
            partition_response(number, None).with_error_code(ErrorCode::UnknownTopicId.code())
        });
        let topic = OffsetFetchResponseTopics::default().with_topic_id(id);
        unknown.push(topic.with_partitions(partitions.collect()));
    }
    (known, unknown)
}

/// A topic with its id, if it still exists.
fn add_topic_id(
    image: &MetadataImage,
    topic: OffsetFetchResponseTopics,
) -> Option<OffsetFetchResponseTopics> {
    let id = *image.topic_ids.get(topic.name.as_str())?;
    Some(topic.with_topic_id(id.0))
}

fn single_group_response(
    groups: &mut GroupCoordinators,
    context: &CoordinatorContext,
    version: i16,
    request: &OffsetFetchRequest,
) -> OffsetFetchResponse {
    let topics = request.topics.as_ref();
    let requested: OffsetFetchTopics = topics.map(|topics| {
        dedup_partitions(topics.iter().map(|topic| (&topic.name, &topic.partition_indexes)))
    });

    let (topics, error) = match fetch_group_offsets(
        groups,
        context,
        &request.group_id,
        requested.clone(),
        request.require_stable,
        (None, -1),
    ) {
        Ok(topics) => (topics, ErrorCode::None),
        Err(error) if version >= GROUP_ERROR_FROM => (Vec::new(), error),
        Err(error) => (topic_error_entries(context.env.image, requested, error), error),
    };

    let response = OffsetFetchResponse::default()
        .with_topics(topics.into_iter().map(|topic| to_legacy_topic(topic, version)).collect());
    if version >= GROUP_ERROR_FROM { response.with_error_code(error.code()) } else { response }
}

fn fetch_group_offsets(
    groups: &mut GroupCoordinators,
    context: &CoordinatorContext,
    group: &str,
    requested: OffsetFetchTopics,
    require_stable: bool,
    (member, epoch): (Option<&str>, i32),
) -> Result<Vec<OffsetFetchResponseTopics>, ErrorCode> {
    let shard = groups.shard_for_read(context, group)?;
    let image = shard.committed_image().group(group);
    if let Some(image) = image {
        validate_fetch(image, member, epoch)?;
    }

    let mut topics = committed_offsets(context.env.image, image, requested);
    if require_stable {
        for topic in &mut topics {
            // An offset is unstable until it and then the transaction's marker are committed.
            let is_unstable = |number| {
                [shard.appended_image(), shard.committed_image()]
                    .iter()
                    .any(|image| image.is_offset_unstable(group, topic.name.as_str(), number))
            };
            for partition in topic
                .partitions
                .iter_mut()
                .filter(|partition| is_unstable(partition.partition_index))
            {
                *partition = OffsetFetchResponsePartitions::default()
                    .with_partition_index(partition.partition_index)
                    .with_committed_offset(INVALID_OFFSET)
                    .with_metadata(Some(StrBytes::default()))
                    .with_error_code(ErrorCode::UnstableOffsetCommit.code());
            }
        }
    }
    Ok(topics)
}

/// The committed offsets, without those of deleted topics whose names other topics have now.
fn committed_offsets(
    metadata: &MetadataImage,
    image: Option<&CoordinatorGroupImage>,
    requested: OffsetFetchTopics,
) -> Vec<OffsetFetchResponseTopics> {
    // A request without a list of topics asks for all offsets of the group.
    let Some(requested) = requested else {
        let all = image.into_iter().flat_map(|image| &image.offsets).map(|(topic, partitions)| {
            let current = partitions
                .iter()
                .filter(|(_, offset)| !has_mismatched_topic_id(metadata, topic, offset));
            let partitions =
                current.map(|(number, offset)| partition_response(*number, Some(offset)));
            OffsetFetchResponseTopics::default()
                .with_name(TopicName(to_str_bytes(topic)))
                .with_partitions(partitions.collect())
        });
        return all.collect();
    };

    let mut topics = Vec::with_capacity(requested.len());
    for (name, numbers) in requested {
        let partitions = numbers.into_iter().map(|number| {
            let offset = image
                .and_then(|image| image.offset(name.as_str(), number))
                .filter(|offset| !has_mismatched_topic_id(metadata, name.as_str(), offset));
            partition_response(number, offset)
        });
        let topic = OffsetFetchResponseTopics::default().with_partitions(partitions.collect());
        topics.push(topic.with_name(name));
    }
    topics
}

fn topic_error_entries(
    metadata: &MetadataImage,
    requested: OffsetFetchTopics,
    error: ErrorCode,
) -> Vec<OffsetFetchResponseTopics> {
    let mut topics = committed_offsets(metadata, None, Some(requested.unwrap_or_default()));
    for partition in topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        partition.error_code = error.code();
    }
    topics
}

fn partition_response(
    number: i32,
    offset: Option<&CommittedOffset>,
) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions::default()
        .with_partition_index(number)
        .with_committed_offset(offset.map_or(INVALID_OFFSET, |offset| offset.offset))
        .with_committed_leader_epoch(offset.map_or(-1, |offset| offset.leader_epoch))
        .with_metadata(Some(
            offset.map_or_else(StrBytes::default, |offset| to_str_bytes(&offset.metadata)),
        ))
}

/// The topic in the format of versions before 8.
fn to_legacy_topic(topic: OffsetFetchResponseTopics, version: i16) -> OffsetFetchResponseTopic {
    OffsetFetchResponseTopic::default().with_name(topic.name).with_partitions(
        topic
            .partitions
            .into_iter()
            .map(|partition| to_legacy_partition(partition, version))
            .collect(),
    )
}

fn to_legacy_partition(
    partition: OffsetFetchResponsePartitions,
    version: i16,
) -> OffsetFetchResponsePartition {
    let legacy = OffsetFetchResponsePartition::default()
        .with_partition_index(partition.partition_index)
        .with_committed_offset(partition.committed_offset)
        .with_metadata(partition.metadata)
        .with_error_code(partition.error_code);
    if version >= 5 {
        legacy.with_committed_leader_epoch(partition.committed_leader_epoch)
    } else {
        legacy
    }
}
