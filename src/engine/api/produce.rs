//! Produce (key 0, versions 3 to 13).
//!
//! Invariants: with acks=all a response without an error means that every in-sync replica has
//! persisted the records, and that there were enough of them before and after (KIP-966:
//! `min.insync.replicas`, or all replicas if there are fewer); with acks=1, that this broker has. A
//! batch that repeats one of the last five of an idempotent producer gets its first offset, and
//! waits like a new one. `replica/append.rs` decides which batches are accepted.
//!
//! Deviations from Kafka, besides those of `docs/contributing/conformance.md`: with acks=1 a
//! request waits for the local disk regardless of its timeout. A batch that follows a batch of the
//! same producer that was just refused with a retriable error gets the same error, instead of
//! OUT_OF_ORDER_SEQUENCE_NUMBER (`replica/rejected_batches.rs`).

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::io::{Ctx, Effect};
use crate::log::InvalidRecordError;
use crate::mutate::Mutate;
use crate::replica::append::{
    ACKS_LEADER, ACKS_NONE, ProduceAppendError, ProduceAppendResult, ProduceRequestFields,
};
use crate::replica::purgatory::{
    DelayedOperationResponse, ParkedRequestPartition, PurgatoryCondition, ResponseIndex,
    set_partition_error,
};
use crate::replica::verification::TxnVerificationResults;
use crate::replica::{ReplicaManager, ReplicaManagerContext, resolve_topic_id};
use crate::txn::verification::{DeferredTxnRequest, TransactionalWriteRequest};
use kafka_protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, TopicProduceResponse,
};
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};

/// The first version with topic ids.
const TOPIC_IDS_VERSION: i16 = 13;

impl BrokerWideRequestHandler for ProduceRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        broker.verify_transaction_then_handle(
            cx,
            DeferredTxnRequest { caller, request: TransactionalWriteRequest::Produce(request) },
        );
    }
}

/// Writes records after coordinators have verified their transactions.
pub(crate) fn append_verified_records(
    broker: &mut Broker,
    cx: &mut Ctx,
    caller: &RequestContext,
    request: ProduceRequest,
    verified: &TxnVerificationResults,
) {
    broker.with_replica_manager(cx, |replicas, cx, rpc, env| {
        replicas.with_step(cx, rpc, env, |replicas, cx| {
            append_records(replicas, cx, env, caller, request, verified)
        });
    });
}

/// Writes records, and responds when the requested acks are reached.
pub(crate) fn append_records(
    replicas: &mut ReplicaManager,
    cx: &mut Ctx,
    env: &ReplicaManagerContext,
    caller: &RequestContext,
    request: ProduceRequest,
    verified: &TxnVerificationResults,
) {
    let RequestContext { token, connection, ref header, .. } = *caller;
    let acks = request.acks;
    let params = ProduceRequestFields {
        acks,
        version: header.version,
        has_transactional_id: request.transactional_id.is_some(),
    };

    let mut pending = DelayedOperationResponse::Produce(ProduceResponse::default());
    let mut parked = Vec::new();
    let mut has_failed = false;
    for (topic_index, topic) in request.topic_data.into_iter().enumerate() {
        let topic_id = match resolve_topic_id(env.image, &topic.name, topic.topic_id) {
            // An id of zeros is unknown too.
            Err(_) if header.version >= TOPIC_IDS_VERSION => Err(ErrorCode::UnknownTopicId),
            resolved => resolved,
        };
        let topic_response =
            TopicProduceResponse::default().with_name(topic.name).with_topic_id(topic.topic_id);
        add_topic_response(&mut pending, topic_response);

        for (partition_index, data) in topic.partition_data.into_iter().enumerate() {
            let id = PartitionId::new(topic_id.unwrap_or(TopicId::NONE), data.index);
            let outcome = topic_id.map_err(ProduceAppendError::from_code).and_then(|_| {
                let verification = verified.get(&id).copied().transpose();
                replicas.append_from_client(
                    cx,
                    env,
                    id,
                    data.records.as_ref(),
                    params,
                    verification,
                )
            });

            let at = ResponseIndex { topic: topic_index, partition: partition_index };
            match &outcome {
                Ok(written) => parked.extend(wait_for_acks(env, at, id, acks, written)),
                Err(_) => has_failed = true,
            }
            add_partition_result(&mut pending, at, env, id, outcome);
        }
    }

    if acks == ACKS_NONE {
        cx.push_effect(Effect::NoResponse { token });
        if has_failed {
            // The only way to report an error to a client with acks=0
            // (KafkaApis.handleProduceRequest).
            cx.push_effect(Effect::CloseConnection(connection));
        }
        return;
    }

    // With acks=1 the request waits for the local disk, however long that takes.
    let timeout_ms = u64::try_from(request.timeout_ms).unwrap_or(0);
    let deadline = (acks != ACKS_LEADER).then(|| cx.now.plus_millis(timeout_ms));
    let partitions: Vec<PartitionId> = parked.iter().map(|waiting| waiting.partition).collect();
    if replicas.park_client_request(cx, token, connection, deadline, pending, parked).is_some() {
        for id in partitions {
            // The records may already be persisted, if they are duplicates.
            replicas.complete_persisted_waits(cx, env, id);
            replicas.complete_replicated_waits(cx, env, id);
        }
    }
}

fn invalid_record_to_wire(error: InvalidRecordError) -> BatchIndexAndErrorMessage {
    BatchIndexAndErrorMessage::default()
        .with_batch_index(error.batch_index)
        .with_batch_index_error_message(Some(StrBytes::from_string(error.message)))
}

/// Adds a topic without partitions to the response.
fn add_topic_response(pending: &mut DelayedOperationResponse, topic: TopicProduceResponse) {
    if let DelayedOperationResponse::Produce(response) = pending {
        response.responses.push(topic);
    }
}

/// What the response waits for after an append; `None` if it need not wait.
fn wait_for_acks(
    env: &ReplicaManagerContext,
    at: ResponseIndex,
    id: PartitionId,
    acks: i16,
    written: &ProduceAppendResult,
) -> Option<ParkedRequestPartition> {
    // A duplicate waits too: the first copy may not be replicated yet.
    let must_wait = acks != ACKS_NONE;
    let must_wait = env
        .config
        .mutate(Mutant::DuplicateAckedAtOnce, must_wait, || must_wait && !written.is_duplicate);
    if !must_wait {
        return None;
    }

    let is_leader_enough = acks == ACKS_LEADER;
    let is_leader_enough = env.config.mutate(Mutant::AckBeforeIsr, is_leader_enough, || true);
    let wait_for = if is_leader_enough {
        PurgatoryCondition::Persisted
    } else {
        PurgatoryCondition::Replicated
    };
    Some(ParkedRequestPartition {
        at,
        partition: id,
        offset: written.next_offset,
        wait_for,
        is_done: false,
    })
}

/// Adds a partition's offsets or its error to the response, as the next partition of its topic.
fn add_partition_result(
    pending: &mut DelayedOperationResponse,
    at: ResponseIndex,
    env: &ReplicaManagerContext,
    id: PartitionId,
    outcome: Result<ProduceAppendResult, ProduceAppendError>,
) {
    let error_code = outcome.as_ref().err().map(|error| error.code);
    let result = PartitionProduceResponse::default().with_index(id.partition);
    let result = match outcome {
        Ok(written) => result
            .with_base_offset(written.first_offset)
            .with_log_append_time_ms(written.log_append_time_ms)
            .with_log_start_offset(written.log_start),
        Err(error) => result
            .with_base_offset(-1)
            .with_log_append_time_ms(-1)
            .with_log_start_offset(error.log_start)
            .with_error_message(error.message.map(StrBytes::from_string))
            .with_record_errors(
                error.record_errors.into_iter().map(invalid_record_to_wire).collect(),
            ),
    };

    if let DelayedOperationResponse::Produce(response) = pending {
        response.responses[at.topic].partition_responses.push(result);
    }
    if let Some(code) = error_code {
        set_partition_error(pending, at, code, env.image, id);
    }
}
