//! OffsetCommit (key 8, versions 2 to 10): commits the offsets of a group. The response is sent
//! when every in-sync replica has them. From version 10 on topics are identified by id.

use crate::api::visible::resolve_offsets_topic;
use crate::api::{GroupRequestHandler, RequestContext};
use crate::controller::image::{MetadataImage, TopicImage};
use crate::coordinator::CoordinatorContext;
use crate::group::offsets::CommittingMember;
use crate::group::record::{CommittedOffset, GroupRecord};
use crate::group::shard::{GroupShard, validate_commit};
use crate::group::state::ClassicGroupState;
use crate::group::{GroupCoordinators, GroupOperationResult, GroupWriteFollowUp};
use crate::io::{Ctx, RequestToken};
use crate::mutate::Mutate;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;
use std::sync::Arc;

impl GroupRequestHandler for OffsetCommitRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let committer = CommittingMember {
            member: Arc::from(request.member_id.as_str()),
            instance: request.group_instance_id.as_deref().map(Arc::from),
            generation: request.generation_id_or_member_epoch,
            version: header.version,
        };

        let result =
            groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                commit_offsets(shard, cx, context, group, token, &committer, request)
            });
        if let Err(error) = result.flatten() {
            cx.respond(
                token,
                Response::OffsetCommit(error_response(
                    context.env.image,
                    header.version,
                    request,
                    error,
                )),
            );
        }
    }
}

/// Checks the member, writes the offsets of the valid partitions, and responds after the write. An
/// error applies to the whole request, and the caller responds with it.
fn commit_offsets(
    shard: &mut GroupShard,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    group: &Arc<str>,
    token: RequestToken,
    committer: &CommittingMember,
    request: &OffsetCommitRequest,
) -> Result<(), ErrorCode> {
    let image = context.env.image;
    let version = committer.version;
    let requested = request
        .topics
        .iter()
        .map(|topic| (topic, resolve_offsets_topic(image, version, &topic.name, topic.topic_id)));
    let requested: Vec<(&OffsetCommitRequestTopic, Result<&TopicImage, ErrorCode>)> =
        requested.collect();

    let topics =
        requested.iter().filter_map(|(topic, found)| Some((found.ok()?, &topic.partitions)));
    let partitions = topics.flat_map(|(topic, partitions)| {
        partitions.iter().map(move |one| (topic, one.partition_index))
    });
    let checked = validate_commit(shard, group, committer, false, partitions);
    let checked = cx.mutate(Mutant::OldGenerationCommits, checked, || Ok(()));
    checked?;

    // A commit restarts the member's session.
    shard.with_classic_group(cx, context, group, |group, at, _| {
        if matches!(
            group.state(),
            ClassicGroupState::Stable | ClassicGroupState::PreparingRebalance
        ) {
            group.renew_session(&committer.member, at.now);
        }
    });

    let mut records = Vec::new();
    let mut response = OffsetCommitResponse::default();
    for (topic, found) in requested {
        let mut result = OffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id);
        let name: Arc<str> = Arc::from(found.map_or("", |found| found.name.as_str()));
        let id = found.map_or(TopicId::NONE, |found| found.id);
        for partition in &topic.partitions {
            let checked = match found {
                Ok(found) if found.partitions.contains_key(&partition.partition_index) => {
                    check_metadata_size(partition, context.env.config.offset_metadata_max_bytes)
                }
                Ok(_) => Err(ErrorCode::UnknownTopicOrPartition),
                Err(unknown) => Err(unknown),
            };

            if checked.is_ok() {
                records.push(GroupRecord::Offset {
                    group: Arc::clone(group),
                    topic: Arc::clone(&name),
                    partition: partition.partition_index,
                    value: Some(to_committed_offset(
                        id,
                        partition,
                        cx.wall.0,
                        request.retention_time_ms,
                    )),
                });
            }
            result.partitions.push(
                OffsetCommitResponsePartition::default()
                    .with_partition_index(partition.partition_index)
                    .with_error_code(checked.err().unwrap_or(ErrorCode::None).code()),
            );
        }
        response.topics.push(result);
    }

    let follow_ups = vec![GroupWriteFollowUp::Respond { token, response: response.into() }];
    shard.apply_operation_result(
        cx,
        context,
        GroupOperationResult { records, follow_ups, ..GroupOperationResult::default() },
    );
    Ok(())
}

fn check_metadata_size(
    partition: &OffsetCommitRequestPartition,
    max_bytes: usize,
) -> Result<(), ErrorCode> {
    let size = partition.committed_metadata.as_ref().map_or(0, |metadata| metadata.len());
    if size > max_bytes { Err(ErrorCode::OffsetMetadataTooLarge) } else { Ok(()) }
}

fn to_committed_offset(
    topic_id: TopicId,
    partition: &OffsetCommitRequestPartition,
    wall_ms: i64,
    retention_ms: i64,
) -> CommittedOffset {
    CommittedOffset {
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: Arc::from(partition.committed_metadata.as_deref().unwrap_or_default()),
        committed_at_ms: wall_ms,
        expires_at_ms: (retention_ms >= 0).then(|| wall_ms.saturating_add(retention_ms)),
        topic_id,
    }
}

/// Each partition has the error, but those that do not exist have their own: no other coordinator
/// or generation would help.
fn error_response(
    image: &MetadataImage,
    version: i16,
    request: &OffsetCommitRequest,
    error: ErrorCode,
) -> OffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| {
        let found = resolve_offsets_topic(image, version, &topic.name, topic.topic_id);
        let partitions = topic.partitions.iter().map(|partition| {
            let index = partition.partition_index;
            let error = match found {
                Ok(found) if found.partitions.contains_key(&index) => error,
                Ok(_) => ErrorCode::UnknownTopicOrPartition,
                Err(unknown) => unknown,
            };
            OffsetCommitResponsePartition::default()
                .with_partition_index(index)
                .with_error_code(error.code())
        });

        OffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    OffsetCommitResponse::default().with_topics(topics.collect())
}
