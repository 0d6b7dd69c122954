//! The start offsets of share groups (KIP-932): DescribeShareGroupOffsets (key 90, versions 0 and
//! 1), AlterShareGroupOffsets (91), which creates the group if it does not exist, and
//! DeleteShareGroupOffsets (92). The last two require a group without members. The group
//! coordinator responds when the coordinators of the partitions' states have responded.
//!
//! Deviation from Kafka: the lag is returned only for partitions with a replica on this broker.

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::io::Ctx;
use crate::share::state_client::{
    DescribeShareOffsetsGroup, ShareStateExchange, ShareStateOperationPurpose,
    ShareStateRequestBatch,
};
use kafka_protocol::messages as m;
use kafka_protocol::messages::{
    alter_share_group_offsets_response as altered, delete_share_group_offsets_response as deleted,
    describe_share_group_offsets_response as described,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::share_state::{
    NO_START_OFFSET, ShareStateOperation, ShareStateRequest, ShareStateResponse,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The first version with the lag.
const LAG_FROM: i16 = 1;

/// Kafka's tool prints it in place of the error's own description.
fn error_message(error: ErrorCode) -> Option<StrBytes> {
    let message = match error {
        ErrorCode::None => return None,
        ErrorCode::NonEmptyGroup => "The group is not empty.",
        ErrorCode::GroupIdNotFound => "The share group does not exist.",
        ErrorCode::UnknownTopicOrPartition => "The topic or partition does not exist.",
        other => other.name(),
    };
    Some(StrBytes::from_static_str(message))
}

/// Offsets of a group without a name can be described, but not changed
/// (`GroupCoordinatorService.isGroupIdNotEmpty`).
fn check_group_id(id: &str) -> Result<(), ErrorCode> {
    if id.is_empty() { Err(ErrorCode::InvalidGroupId) } else { Ok(()) }
}

impl BrokerWideRequestHandler for m::DescribeShareGroupOffsetsRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let groups = broker.with_group_coordinators(cx, |groups, _, context| {
            request
                .groups
                .iter()
                .map(|requested| resolve_group_partitions(groups, context, requested))
                .collect::<Vec<DescribeShareOffsetsGroup>>()
        });

        let mut requests = Vec::new();
        for group in &groups {
            let id: Arc<str> = Arc::from(group.id.as_str());
            let partitions =
                group.partitions.iter().filter_map(|(.., partition_id)| partition_id.ok());
            for partition in partitions {
                let request = |op| ShareStateRequest { group: Arc::clone(&id), partition, op };
                requests.push(request(ShareStateOperation::Summary));
                if caller.header.version >= LAG_FROM {
                    requests.push(request(ShareStateOperation::HighWatermark));
                }
            }
        }

        let kind = ShareStateOperationPurpose::Describe { token: caller.token, groups };
        broker.begin_share_operation(cx, ShareStateRequestBatch { kind, requests });
    }
}

/// The partitions whose offsets are described for a group: the requested ones, or else all that
/// have a state.
fn resolve_group_partitions(
    groups: &mut GroupCoordinators,
    context: &CoordinatorContext,
    requested: &m::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup,
) -> DescribeShareOffsetsGroup {
    let refused = |error| DescribeShareOffsetsGroup {
        id: requested.group_id.clone(),
        error,
        partitions: Vec::new(),
    };
    let shard = match groups.shard_for_read(context, &requested.group_id) {
        Ok(shard) => shard,
        Err(error) => return refused(error),
    };

    // An unknown group has no offsets, which is not an error, as in OffsetFetch.
    let image = shard.committed_image().group(&requested.group_id).map(|group| &group.share);
    let Some(image) = image.filter(|share| share.exists()) else { return refused(ErrorCode::None) };

    let metadata = context.env.image;
    let name_of =
        |id: &TopicId| metadata.topics.get(id).map(|topic| Arc::from(topic.name.as_str()));
    let partitions = match &requested.topics {
        None => image
            .partitions_with_state()
            .into_iter()
            .filter_map(|id| Some((name_of(&id.topic)?, id.partition, Ok(id))))
            .collect(),
        Some(topics) => {
            let mut partitions = Vec::new();
            for topic in topics {
                let name: Arc<str> = Arc::from(topic.topic_name.as_str());
                let found = metadata.topic_by_name(&name);
                for number in &topic.partitions {
                    let partition_id = match found {
                        Some(found) if found.partitions.contains_key(number) => {
                            Ok(PartitionId::new(found.id, *number))
                        }
                        Some(_) => Err(ErrorCode::UnknownTopicOrPartition),
                        // A topic that does not exist has no offsets, which is not an error.
                        None => Err(ErrorCode::None),
                    };
                    partitions.push((Arc::clone(&name), *number, partition_id));
                }
            }
            partitions
        }
    };
    DescribeShareOffsetsGroup { partitions, ..refused(ErrorCode::None) }
}

/// The response to DescribeShareGroupOffsets.
pub(crate) fn build_describe_response(
    groups: &[DescribeShareOffsetsGroup],
    results: &[ShareStateExchange],
) -> m::DescribeShareGroupOffsetsResponse {
    let high_watermarks: BTreeMap<PartitionId, i64> = results
        .iter()
        .filter_map(|(request, response)| Some((request.partition, response.high_watermark?)))
        .collect();
    let summaries =
        results.iter().filter(|(request, _)| request.op == ShareStateOperation::Summary);

    let states = summaries
        .map(|(requested, state)| ((Arc::clone(&requested.group), requested.partition), state));
    let states: BTreeMap<(Arc<str>, PartitionId), &ShareStateResponse> = states.collect();
    let groups =
        groups.iter().map(|group| describe_group_offsets(group, &states, &high_watermarks));
    m::DescribeShareGroupOffsetsResponse::default().with_groups(groups.collect())
}

/// The start offsets and lags of one group, by topic.
fn describe_group_offsets(
    group: &DescribeShareOffsetsGroup,
    states: &BTreeMap<(Arc<str>, PartitionId), &ShareStateResponse>,
    high_watermarks: &BTreeMap<PartitionId, i64>,
) -> described::DescribeShareGroupOffsetsResponseGroup {
    let id: Arc<str> = Arc::from(group.id.as_str());
    let mut topics: Vec<described::DescribeShareGroupOffsetsResponseTopic> = Vec::new();
    for (name, number, partition_id) in &group.partitions {
        if topics.last().is_none_or(|last| last.topic_name.as_str() != &**name) {
            let topic = described::DescribeShareGroupOffsetsResponseTopic::default()
                .with_topic_name(m::TopicName(to_str_bytes(name)))
                .with_topic_id(
                    partition_id.map_or(uuid::Uuid::nil(), |partition_id| partition_id.topic.0),
                );
            topics.push(topic);
        }

        let state =
            partition_id.ok().and_then(|partition_id| states.get(&(Arc::clone(&id), partition_id)));
        let error = partition_id
            .err()
            .or_else(|| state.map(|state| state.error))
            .unwrap_or(ErrorCode::None);

        let mut partition = described::DescribeShareGroupOffsetsResponsePartition::default()
            .with_partition_index(*number)
            .with_start_offset(state.map_or(NO_START_OFFSET, |state| state.start_offset))
            .with_leader_epoch(state.map_or(0, |state| state.leader_epoch))
            .with_error_code(error.code())
            .with_error_message(error_message(error));
        let lag = partition_id.ok().zip(state).and_then(|(partition_id, state)| {
            share_lag(*high_watermarks.get(&partition_id)?, state)
        });
        partition.lag = lag.unwrap_or(-1);
        topics.last_mut().expect("just made").partitions.push(partition);
    }

    described::DescribeShareGroupOffsetsResponseGroup::default()
        .with_group_id(group.id.clone())
        .with_topics(topics)
        .with_error_code(group.error.code())
        .with_error_message(error_message(group.error))
}

/// The unfinished records below the high watermark `end`, if the group has a start offset.
fn share_lag(end: i64, state: &ShareStateResponse) -> Option<i64> {
    let is_known = state.start_offset != NO_START_OFFSET && state.complete_count >= 0;
    is_known.then(|| (end - state.start_offset - i64::from(state.complete_count)).max(0))
}

impl BrokerWideRequestHandler for m::AlterShareGroupOffsetsRequest {
    /// Sets a share group's start offsets in the valid partitions, and responds when the share
    /// coordinators have answered.
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let mut response = m::AlterShareGroupOffsetsResponse::default();
        let mut offsets = Vec::new();
        for requested in &request.topics {
            let found = broker.image.topic_by_name(&requested.topic_name);
            let mut topic = altered::AlterShareGroupOffsetsResponseTopic::default()
                .with_topic_name(requested.topic_name.clone())
                .with_topic_id(found.map_or(uuid::Uuid::nil(), |found| found.id.0));
            for partition in &requested.partitions {
                let existing =
                    found.filter(|found| found.partitions.contains_key(&partition.partition_index));
                let error = match existing {
                    None => ErrorCode::UnknownTopicOrPartition,
                    Some(_) if partition.start_offset < 0 => ErrorCode::InvalidRequest,
                    Some(found) => {
                        let id = PartitionId::new(found.id, partition.partition_index);
                        offsets.push((id, partition.start_offset));
                        ErrorCode::None
                    }
                };
                topic.partitions.push(
                    altered::AlterShareGroupOffsetsResponsePartition::default()
                        .with_partition_index(partition.partition_index)
                        .with_error_code(error.code())
                        .with_error_message(error_message(error)),
                );
            }
            response.responses.push(topic);
        }

        let started = broker.with_group_coordinators(cx, |groups, cx, context| {
            check_group_id(&request.group_id)?;
            let started =
                groups.with_shard(cx, context, &request.group_id, |shard, cx, context, id| {
                    shard.check_share_offsets_alterable(id)?;
                    let kind = ShareStateOperationPurpose::Alter {
                        token: caller.token,
                        group: Arc::clone(id),
                        response,
                    };
                    shard.set_share_offsets(cx, context, id, &offsets, kind);
                    Ok(())
                });
            started.flatten()
        });

        if let Err(error) = started {
            let refused =
                m::AlterShareGroupOffsetsResponse::default().with_error_code(error.code());
            cx.respond(caller.token, refused.with_error_message(error_message(error)));
        }
    }
}

/// The response to AlterShareGroupOffsets, with the coordinators' results.
pub(crate) fn finish_alter_response(
    mut response: m::AlterShareGroupOffsetsResponse,
    results: &[ShareStateExchange],
) -> m::AlterShareGroupOffsetsResponse {
    for (requested, result) in results.iter().filter(|(_, result)| !result.error.is_none()) {
        let topics = response
            .responses
            .iter_mut()
            .filter(|topic| topic.topic_id == requested.partition.topic.0);
        for partition in topics.flat_map(|topic| &mut topic.partitions) {
            if partition.partition_index == requested.partition.partition {
                partition.error_code = result.error.code();
                partition.error_message = error_message(result.error);
            }
        }
    }
    response
}

impl BrokerWideRequestHandler for m::DeleteShareGroupOffsetsRequest {
    /// Deletes an empty share group's state in the requested topics, and responds when the share
    /// coordinators have answered.
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let mut response = m::DeleteShareGroupOffsetsResponse::default();
        let mut topic_ids = BTreeSet::new();
        for requested in &request.topics {
            let found = broker.image.topic_by_name(&requested.topic_name).map(|found| found.id);
            topic_ids.extend(found);
            let error =
                if found.is_some() { ErrorCode::None } else { ErrorCode::UnknownTopicOrPartition };
            response.responses.push(
                deleted::DeleteShareGroupOffsetsResponseTopic::default()
                    .with_topic_name(requested.topic_name.clone())
                    .with_topic_id(found.map_or(uuid::Uuid::nil(), |found| found.0))
                    .with_error_code(error.code())
                    .with_error_message(error_message(error)),
            );
        }

        let started = broker.with_group_coordinators(cx, |groups, cx, context| {
            check_group_id(&request.group_id)?;
            let started =
                groups.with_shard(cx, context, &request.group_id, |shard, cx, context, id| {
                    shard.check_share_group_empty(id)?;
                    let kind = ShareStateOperationPurpose::Delete {
                        token: caller.token,
                        group: Arc::clone(id),
                        response,
                    };
                    shard.delete_share_states(
                        cx,
                        context,
                        id,
                        |topic| topic_ids.contains(&topic),
                        kind,
                    );
                    Ok(())
                });
            started.flatten()
        });

        if let Err(error) = started {
            let refused =
                m::DeleteShareGroupOffsetsResponse::default().with_error_code(error.code());
            cx.respond(caller.token, refused.with_error_message(error_message(error)));
        }
    }
}

/// The response to DeleteShareGroupOffsets, with the coordinators' results.
pub(crate) fn finish_delete_response(
    mut response: m::DeleteShareGroupOffsetsResponse,
    results: &[ShareStateExchange],
) -> m::DeleteShareGroupOffsetsResponse {
    for (requested, result) in results.iter().filter(|(_, result)| !result.error.is_none()) {
        for topic in response
            .responses
            .iter_mut()
            .filter(|topic| topic.topic_id == requested.partition.topic.0)
        {
            topic.error_code = result.error.code();
            topic.error_message = error_message(result.error);
        }
    }
    response
}
