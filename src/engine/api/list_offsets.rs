//! ListOffsets (key 2, versions 1 to 11): offsets by timestamp, and special ones (−1 latest, −2
//! earliest, −3 with the largest timestamp, −4 earliest local, −5 latest tiered, −6 earliest
//! pending upload).
//!
//! Invariant: until its high watermark has reached its epoch, a new leader returns an error for the
//! latest offset, and for a timestamp without a committed record. So offsets do not decrease after
//! a clean election (KIP-207). There is no tiered storage: all records are local.

use crate::api::{ReplicaManagerRequest, RequestContext};
use crate::io::Ctx;
use crate::replica::partition::Replica;
use crate::replica::{
    ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, resolve_topic_id,
};
use kafka_protocol::messages::ListOffsetsResponse;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest};
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::requests::{
    DEBUGGING_REPLICA_ID, EARLIEST_LOCAL_TIMESTAMP, EARLIEST_TIMESTAMP, LATEST_TIMESTAMP,
};
use std::collections::BTreeSet;

const MAX_TIMESTAMP: i64 = -3;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// An offset with its timestamp and leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ListedOffset {
    timestamp: i64,
    offset: i64,
    leader_epoch: i32,
}

/// Responds with the requested offsets.
impl ReplicaManagerRequest for ListOffsetsRequest {
    /// Responds with the offset for the requested timestamp in each partition.
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        // A partition that is requested twice is refused both times, as in Kafka.
        let mut unique = BTreeSet::new();
        let mut duplicates = BTreeSet::new();
        for topic in &request.topics {
            for partition in &topic.partitions {
                if !unique.insert((&topic.name, partition.partition_index)) {
                    duplicates.insert((&topic.name, partition.partition_index));
                }
            }
        }

        let mut topics = Vec::with_capacity(request.topics.len());
        for topic in &request.topics {
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for requested in &topic.partitions {
                let is_duplicate = duplicates.contains(&(&topic.name, requested.partition_index));
                let outcome = if is_duplicate || !is_valid_isolation_level(request.isolation_level)
                {
                    Err(ErrorCode::InvalidRequest)
                } else {
                    resolve_topic_id(env.image, &topic.name, uuid::Uuid::nil()).and_then(|topic| {
                        let id = PartitionId::new(topic, requested.partition_index);
                        list_offset(replicas, cx, env, id, requested, request, header.version)
                    })
                };
                partitions.push(partition_response(
                    requested.partition_index,
                    outcome,
                    header.version,
                ));
            }
            topics.push(
                ListOffsetsTopicResponse::default()
                    .with_name(topic.name.clone())
                    .with_partitions(partitions),
            );
        }

        cx.respond(
            token,
            Response::ListOffsets(ListOffsetsResponse::default().with_topics(topics)),
        );
    }
}

fn partition_response(
    index: i32,
    outcome: Result<Option<ListedOffset>, ErrorCode>,
    version: i16,
) -> ListOffsetsPartitionResponse {
    let no_offset = ListedOffset { timestamp: -1, offset: -1, leader_epoch: -1 };
    let (error, found) = match outcome {
        Ok(found) => (ErrorCode::None, found.unwrap_or(no_offset)),
        Err(error) => (error, no_offset),
    };
    ListOffsetsPartitionResponse::default()
        .with_partition_index(index)
        .with_error_code(error.code())
        .with_timestamp(found.timestamp)
        .with_offset(found.offset)
        .with_leader_epoch(if version >= 4 { found.leader_epoch } else { -1 })
}

/// Whether there is such an isolation level: read uncommitted or committed
/// (`IsolationLevel.forId`).
pub(crate) fn is_valid_isolation_level(level: i8) -> bool {
    matches!(level, 0 | 1)
}

/// The first version that supports a special timestamp, if it is one.
fn min_version_for(timestamp: i64) -> Option<i16> {
    match timestamp {
        LATEST_TIMESTAMP | EARLIEST_TIMESTAMP | 0.. => Some(1),
        MAX_TIMESTAMP => Some(7),
        EARLIEST_LOCAL_TIMESTAMP => Some(8),
        LATEST_TIERED => Some(9),
        EARLIEST_PENDING_UPLOAD => Some(11),
        _ => None,
    }
}

/// Finds a partition's offset for a timestamp, or for a special value such as `LATEST_TIMESTAMP`;
/// `None` if no record matches (`Partition.fetchOffsetForTimestamp`).
fn list_offset(
    replicas: &ReplicaManager,
    cx: &mut Ctx,
    env: &ReplicaManagerContext,
    id: PartitionId,
    requested: &ListOffsetsPartition,
    request: &ListOffsetsRequest,
    version: i16,
) -> Result<Option<ListedOffset>, ErrorCode> {
    if min_version_for(requested.timestamp).is_none_or(|min_version| version < min_version) {
        return Err(ErrorCode::UnsupportedVersion);
    }

    let is_debugging = request.replica_id.0 == DEBUGGING_REPLICA_ID;
    let access =
        if is_debugging { RequiredReplicaRole::AnyReplica } else { RequiredReplicaRole::Leader };
    let replica = replicas.find_serving_replica(env, id, requested.current_leader_epoch, access)?;
    let visible_end = if is_debugging {
        replica.log.end_offset()
    } else {
        replica.readable_end(request.isolation_level == 1)
    };

    let is_behind = !is_debugging && replica.is_high_watermark_behind();
    let not_yet =
        if version >= 5 { ErrorCode::OffsetNotAvailable } else { ErrorCode::LeaderNotAvailable };

    match requested.timestamp {
        LATEST_TIMESTAMP if is_behind => Err(not_yet),
        LATEST_TIMESTAMP => Ok(Some(ListedOffset {
            timestamp: -1,
            offset: visible_end,
            leader_epoch: replica.log.last_epoch().unwrap_or(-1),
        })),
        EARLIEST_TIMESTAMP | EARLIEST_LOCAL_TIMESTAMP => {
            let offset = replica.log.start_offset();
            Ok(Some(ListedOffset {
                timestamp: -1,
                offset,
                leader_epoch: leader_epoch_at(replica, offset),
            }))
        }
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => Ok(None),
        _ => match offset_for_timestamp(cx, replica, requested.timestamp, visible_end)? {
            Some(found) => Ok(Some(found)),
            None if is_behind => Err(not_yet),
            None => Ok(None),
        },
    }
}

fn offset_for_timestamp(
    cx: &mut Ctx,
    replica: &Replica,
    timestamp: i64,
    limit: i64,
) -> Result<Option<ListedOffset>, ErrorCode> {
    let found = if timestamp == MAX_TIMESTAMP {
        replica.log.offset_of_max_timestamp(cx.log_reader(), limit)
    } else {
        replica.log.offset_for_time(cx.log_reader(), timestamp, limit)
    };
    let found = found.map_err(|error| ReplicaManager::on_read_error(cx, &error))?;
    Ok(found.map(|found| ListedOffset {
        timestamp: found.timestamp,
        offset: found.offset,
        leader_epoch: found.leader_epoch,
    }))
}

/// The epoch of the record at an offset; −1 if the log has no epochs.
fn leader_epoch_at(replica: &Replica, offset: i64) -> i32 {
    replica.log.epoch_at(offset).unwrap_or(-1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_timestamps_have_a_minimum_version() {
        assert_eq!([-1, -2, -3, -4, -5, -6].map(min_version_for), [1, 1, 7, 8, 9, 11].map(Some));
        assert_eq!((min_version_for(-7), min_version_for(0)), (None, Some(1)));
    }
}
