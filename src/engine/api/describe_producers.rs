//! DescribeProducers (key 61, version 0): the idempotent producers that a replica knows (KIP-664).
//!
//! Any replica answers, not only the leader (`Partition.activeProducerState`), because
//! `kafka-transactions find-hanging --broker-id` asks a broker for all its partitions.

use crate::api::{ReplicaManagerRequest, RequestContext};
use crate::io::Ctx;
use crate::replica::{
    ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, resolve_topic_id,
};
use kafka_protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use kafka_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse, ProducerId};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::log_summary::DescribedProducerState;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::topic_names;
use std::collections::BTreeSet;

/// Responds with the producers in this broker's replicas.
impl ReplicaManagerRequest for DescribeProducersRequest {
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let mut results = Vec::with_capacity(request.topics.len());
        // Each partition once: a response may be thousands of times as large as the request.
        let mut unique = BTreeSet::new();
        for topic in &request.topics {
            let found = if topic_names::is_valid_name(&topic.name) {
                resolve_topic_id(env.image, &topic.name, uuid::Uuid::nil())
            } else {
                Err(ErrorCode::InvalidTopicException)
            };

            let mut partitions = Vec::new();
            for &index in &topic.partition_indexes {
                if !unique.insert((topic.name.as_str(), index)) {
                    continue;
                }
                let producers = found.and_then(|topic| {
                    active_producers(replicas, env, PartitionId::new(topic, index))
                });
                partitions.push(describe_partition(index, producers));
            }
            results.push(
                TopicResponse::default().with_name(topic.name.clone()).with_partitions(partitions),
            );
        }

        cx.respond(
            token,
            Response::DescribeProducers(DescribeProducersResponse::default().with_topics(results)),
        );
    }
}

fn describe_partition(
    index: i32,
    producers: Result<Vec<ProducerState>, ErrorCode>,
) -> PartitionResponse {
    let response = PartitionResponse::default().with_partition_index(index);
    match producers {
        Ok(producers) => response.with_error_message(None).with_active_producers(producers),
        Err(error) => response
            .with_error_code(error.code())
            .with_error_message(Some(StrBytes::from_static_str(error.name()))),
    }
}

fn active_producers(
    replicas: &ReplicaManager,
    env: &ReplicaManagerContext,
    id: PartitionId,
) -> Result<Vec<ProducerState>, ErrorCode> {
    let replica = replicas.find_serving_replica(env, id, -1, RequiredReplicaRole::AnyReplica)?;
    Ok(replica.log.producers().map(describe_producer).collect())
}

fn describe_producer(producer: DescribedProducerState) -> ProducerState {
    ProducerState::default()
        .with_producer_id(ProducerId(producer.producer_id))
        .with_producer_epoch(i32::from(producer.producer_epoch))
        .with_last_sequence(producer.last_sequence)
        .with_last_timestamp(producer.last_timestamp)
        .with_coordinator_epoch(producer.coordinator_epoch)
        .with_current_txn_start_offset(producer.transaction_start_offset)
}
