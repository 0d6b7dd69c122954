//! OffsetForLeaderEpoch (key 23, versions 2 to 4): the end offset of a leader epoch (KIP-101,
//! KIP-279, KIP-320), for consumers that check whether their records were truncated. Followers get
//! it with their fetches (KIP-595).

use crate::api::{ReplicaManagerRequest, RequestContext};
use crate::io::Ctx;
use crate::replica::{
    ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, resolve_topic_id,
};
use kafka_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{EpochEnd, PartitionId};

/// Responds with the largest epoch that is not above the requested one, and its end offset.
impl ReplicaManagerRequest for OffsetForLeaderEpochRequest {
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let mut topics = Vec::with_capacity(request.topics.len());
        for topic in &request.topics {
            let found = resolve_topic_id(env.image, &topic.topic, uuid::Uuid::nil());
            let partitions = topic
                .partitions
                .iter()
                .map(|requested| {
                    let end = found.and_then(|topic| {
                        let id = PartitionId::new(topic, requested.partition);
                        end_offset_for_epoch(replicas, env, id, requested)
                    });
                    partition_result(requested.partition, end)
                })
                .collect();
            topics.push(
                OffsetForLeaderTopicResult::default()
                    .with_topic(topic.topic.clone())
                    .with_partitions(partitions),
            );
        }

        cx.respond(
            token,
            Response::OffsetForLeaderEpoch(
                OffsetForLeaderEpochResponse::default().with_topics(topics),
            ),
        );
    }
}

fn partition_result(partition: i32, end: Result<EpochEnd, ErrorCode>) -> EpochEndOffset {
    let (error, end) = match end {
        Ok(end) => (ErrorCode::None, end),
        Err(error) => (error, EpochEnd { epoch: -1, end_offset: -1 }),
    };
    EpochEndOffset::default()
        .with_error_code(error.code())
        .with_partition(partition)
        .with_leader_epoch(end.epoch)
        .with_end_offset(end.end_offset)
}

fn end_offset_for_epoch(
    replicas: &ReplicaManager,
    env: &ReplicaManagerContext,
    id: PartitionId,
    requested: &OffsetForLeaderPartition,
) -> Result<EpochEnd, ErrorCode> {
    let replica = replicas.find_serving_replica(
        env,
        id,
        requested.current_leader_epoch,
        RequiredReplicaRole::Leader,
    )?;
    Ok(replica.log.end_offset_for_epoch(requested.leader_epoch))
}
