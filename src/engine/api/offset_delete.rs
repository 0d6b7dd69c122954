//! OffsetDelete (key 47, version 0, KIP-496): deletes the committed offsets of topics that no
//! member of the group subscribes to.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::offsets::{offset_tombstone, validate_offset_delete};
use crate::group::shard::GroupShard;
use crate::group::{GroupCoordinators, GroupOperationResult, GroupWriteFollowUp};
use crate::io::Ctx;
use kafka_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use kafka_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// Deletes offsets, and responds when that is committed.
impl GroupRequestHandler for OffsetDeleteRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let decided = if request.group_id.is_empty() {
            Err(ErrorCode::InvalidGroupId)
        } else {
            let decided =
                groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                    let (mut outcome, response) = delete_offsets(shard, context, group, request)?;
                    outcome
                        .follow_ups
                        .push(GroupWriteFollowUp::Respond { token, response: response.into() });
                    shard.apply_operation_result(cx, context, outcome);
                    Ok(())
                });
            decided.flatten()
        };
        if let Err(error) = decided {
            cx.respond(token, OffsetDeleteResponse::default().with_error_code(error.code()));
        }
    }
}

/// The tombstones for the requested offsets, and the response. The offsets of a topic that the
/// group subscribes to stay. An error applies to the whole request.
fn delete_offsets(
    shard: &GroupShard,
    context: &CoordinatorContext,
    group: &Arc<str>,
    request: &OffsetDeleteRequest,
) -> Result<(GroupOperationResult, OffsetDeleteResponse), ErrorCode> {
    let streams = shard.streams_group(group);
    if shard.classic_group(group).is_none()
        && shard.consumer_group(group).is_none()
        && streams.is_none()
    {
        return Err(ErrorCode::GroupIdNotFound);
    }

    let image = shard.appended_image().group(group);
    let mut outcome = GroupOperationResult::default();
    let mut response = OffsetDeleteResponse::default();
    for topic in &request.topics {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        let checked = match (shard.classic_group(group), shard.consumer_group(group)) {
            (Some(classic), _) => validate_offset_delete(classic, &name),
            (None, Some(consumers)) if consumers.is_subscribed_to(&name) => {
                Err(ErrorCode::GroupSubscribedToTopic)
            }
            (None, Some(_)) => Ok(()),
            (None, None) if streams.is_some_and(|streams| streams.is_subscribed_to(&name)) => {
                Err(ErrorCode::GroupSubscribedToTopic)
            }
            (None, None) => Ok(()),
        };
        // A group that is not empty refuses the whole request, and any other error only this topic.
        let refused = match checked {
            Err(ErrorCode::NonEmptyGroup) => return Err(ErrorCode::NonEmptyGroup),
            checked => checked.err(),
        };

        let metadata = context.env.image.topic_by_name(&name);
        let mut result = OffsetDeleteResponseTopic::default().with_name(topic.name.clone());
        for partition in &topic.partitions {
            let number = partition.partition_index;
            let refused = match metadata {
                Some(topic) if topic.partitions.contains_key(&number) => refused,
                _ => Some(ErrorCode::UnknownTopicOrPartition),
            };
            let exists = || {
                image.is_some_and(|image| image.offset(&name, number).is_some())
                    || shard.appended_image().is_offset_unstable(group, &name, number)
            };
            if refused.is_none() && exists() {
                outcome.records.push(offset_tombstone(group, &name, number));
            }
            result.partitions.push(
                OffsetDeleteResponsePartition::default()
                    .with_partition_index(number)
                    .with_error_code(refused.unwrap_or(ErrorCode::None).code()),
            );
        }
        response.topics.push(result);
    }
    Ok((outcome, response))
}
