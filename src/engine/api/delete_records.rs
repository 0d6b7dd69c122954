//! DeleteRecords (key 21, versions 0 to 2): raises the log start offset of a partition.
//!
//! Invariant: no record at or above the high watermark is deleted. The request succeeds when the
//! log start offset of every in-sync replica has reached the requested one (KIP-107). As in Kafka,
//! that offset may not be persisted yet. Internal topics keep their records.

use crate::api::{ReplicaManagerRequest, RequestContext};
use crate::io::Ctx;
use crate::replica::purgatory::{
    DelayedOperationResponse, ParkedRequestPartition, PurgatoryCondition, ResponseIndex,
};
use crate::replica::{
    ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, resolve_topic_id,
};
use kafka_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::topic_names;

/// The value that means the high watermark (`DeleteRecordsRequest.HIGH_WATERMARK`).
const HIGH_WATERMARK: i64 = -1;

/// Raises log start offsets, and responds when the followers have done so too.
impl ReplicaManagerRequest for DeleteRecordsRequest {
    /// Advances the log start offset of each partition, and responds when the followers have done
    /// so too, or at the request's timeout.
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        &RequestContext { token, connection, .. }: &RequestContext,
        request: &Self,
    ) {
        let mut response = DeleteRecordsResponse::default();
        let mut parked = Vec::new();
        for (topic_at, topic) in request.topics.iter().enumerate() {
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for (partition_at, requested) in topic.partitions.iter().enumerate() {
                let found = if topic_names::is_internal(&topic.name) {
                    // Coordinators would lose the state of groups and transactions.
                    Err(ErrorCode::InvalidTopicException)
                } else {
                    resolve_topic_id(env.image, &topic.name, uuid::Uuid::nil())
                };
                let outcome = found.and_then(|topic| {
                    let id = PartitionId::new(topic, requested.partition_index);
                    advance_log_start_offset(replicas, cx, env, id, requested.offset)
                        .map(|offset| (id, offset))
                });

                let mut result = DeleteRecordsPartitionResult::default()
                    .with_partition_index(requested.partition_index)
                    .with_low_watermark(-1);
                match outcome {
                    Ok((partition, offset)) => parked.push(ParkedRequestPartition {
                        at: ResponseIndex { topic: topic_at, partition: partition_at },
                        partition,
                        offset,
                        wait_for: PurgatoryCondition::Deleted,
                        is_done: false,
                    }),
                    Err(error) => result.error_code = error.code(),
                }
                partitions.push(result);
            }
            response.topics.push(
                DeleteRecordsTopicResult::default()
                    .with_name(topic.name.clone())
                    .with_partitions(partitions),
            );
        }

        let deadline = cx.now.plus_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
        let waits: Vec<PartitionId> = parked.iter().map(|entry| entry.partition).collect();

        // The response is due at once if the followers are already past the offsets.
        if replicas
            .park_client_request(
                cx,
                token,
                connection,
                Some(deadline),
                DelayedOperationResponse::DeleteRecords(response),
                parked,
            )
            .is_some()
        {
            for id in waits {
                replicas.complete_deletion_waits(cx, env, id);
            }
        }
    }
}

/// Raises the leader's log start offset (`Partition.deleteRecordsOnLeader`), and returns it for the
/// followers.
fn advance_log_start_offset(
    replicas: &mut ReplicaManager,
    cx: &mut Ctx,
    env: &ReplicaManagerContext,
    id: PartitionId,
    requested: i64,
) -> Result<i64, ErrorCode> {
    let replica = replicas.find_serving_replica(env, id, -1, RequiredReplicaRole::Leader)?;
    if !replica.config.cleanup_delete {
        return Err(ErrorCode::PolicyViolation);
    }
    let high_watermark = replica.high_watermark;
    let offset = if requested == HIGH_WATERMARK { high_watermark } else { requested };
    if !(0..=high_watermark).contains(&offset) {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    replicas.advance_log_start(cx, id, offset);
    Ok(offset)
}
