//! AlterReplicaLogDirs (key 34, versions 1 and 2): moves replicas between the log directories of a
//! broker (KIP-113, `ReplicaManager.alterReplicaLogDirs`).
//!
//! The response does not wait for the move; DescribeLogDirs shows its progress. A directory for a
//! replica that the broker does not have yet is remembered, with the error `REPLICA_NOT_AVAILABLE`.

use crate::api::describe_log_dirs::find_log_dir;
use crate::api::{ReplicaManagerRequest, RequestContext};
use crate::io::Ctx;
use crate::replica::{
    ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, resolve_topic_id,
};
use kafka_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use kafka_protocol::messages::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, TopicName,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;

impl ReplicaManagerRequest for AlterReplicaLogDirsRequest {
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let response = build_response(request, |path, topic, partition| {
            move_replica_to_dir(replicas, cx, env, path, topic, partition)
                .err()
                .unwrap_or(ErrorCode::None)
        });
        cx.respond(token, response);
    }
}

fn move_replica_to_dir(
    replicas: &mut ReplicaManager,
    cx: &mut Ctx,
    env: &ReplicaManagerContext,
    path: &str,
    topic: &TopicName,
    partition: i32,
) -> Result<(), ErrorCode> {
    let dir = find_log_dir(env, path).ok_or(ErrorCode::LogDirNotFound)?;
    let id = PartitionId::new(resolve_topic_id(env.image, topic, uuid::Uuid::nil())?, partition);

    match replicas.find_serving_replica(env, id, -1, RequiredReplicaRole::AnyReplica) {
        Ok(_) => replicas.move_to_dir(cx, id, dir),
        // Kafka uses this code only here.
        Err(ErrorCode::NotLeaderOrFollower) => {
            replicas.set_preferred_dir(id, dir);
            return Err(ErrorCode::ReplicaNotAvailable);
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// The response with a result for each partition of the request.
pub(crate) fn build_response(
    request: &AlterReplicaLogDirsRequest,
    mut result_for: impl FnMut(&str, &TopicName, i32) -> ErrorCode,
) -> AlterReplicaLogDirsResponse {
    let mut results = Vec::new();
    for dir in &request.dirs {
        for topic in &dir.topics {
            let mut partitions = Vec::new();
            for &number in &topic.partitions {
                let error = result_for(&dir.path, &topic.name, number);
                partitions.push(
                    AlterReplicaLogDirPartitionResult::default()
                        .with_partition_index(number)
                        .with_error_code(error.code()),
                );
            }

            let result =
                AlterReplicaLogDirTopicResult::default().with_topic_name(topic.name.clone());
            results.push(result.with_partitions(partitions));
        }
    }
    AlterReplicaLogDirsResponse::default().with_results(results)
}
