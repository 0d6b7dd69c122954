//! TxnOffsetCommit (key 28, versions 0 to 5): offsets of a group that become valid when the
//! transaction commits. From version 5 on this request also adds the group's partition to the
//! transaction (KIP-890).

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::coordinator::CoordinatorContext;
use crate::group::offsets::CommittingMember;
use crate::group::record::{CommittedOffset, GroupRecord};
use crate::group::shard::{GroupShard, validate_commit};
use crate::group::{self, GroupOperationResult, GroupWriteFollowUp};
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::replica::verification::{
    TxnVerificationRequest, TxnVerificationResults, VerificationGuard, is_enabled,
};
use crate::txn::verification::{DeferredTxnRequest, TransactionalWriteRequest};
use kafka_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestPartition;
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_protocol::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ProducerIdAndEpoch, TopicId};
use std::sync::Arc;

/// The first version that adds the group's partition to the transaction.
const ADDS_PARTITION_FROM: i16 = 5;
/// Before this version, producers may fail on COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296).
const LOAD_IN_PROGRESS_FROM: i16 = 2;

/// The error in a form that the oldest producers support.
fn to_legacy_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::CoordinatorLoadInProgress => ErrorCode::CoordinatorNotAvailable,
        error => error,
    }
}

impl BrokerWideRequestHandler for TxnOffsetCommitRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        broker.verify_transaction_then_handle(
            cx,
            DeferredTxnRequest {
                caller,
                request: TransactionalWriteRequest::TxnOffsetCommit(request),
            },
        );
    }
}

/// The request that the transaction's coordinator has to answer first, if any.
pub(crate) fn build_verification_request(
    broker: &mut Broker,
    cx: &mut Ctx,
    version: i16,
    request: &TxnOffsetCommitRequest,
) -> Option<TxnVerificationRequest> {
    let producer = ProducerIdAndEpoch { id: request.producer_id.0, epoch: request.producer_epoch };
    let adds = version >= ADDS_PARTITION_FROM;
    let id = group::partition_of(&broker.image, &request.group_id)?;
    broker.with_replica_manager(cx, |replicas, _, _, env| {
        replicas.begin_offsets_verification(env, id, &request.transactional_id, producer, adds)
    })
}

/// Commits after the response of the transaction's coordinator.
pub(crate) fn commit_verified_offsets(
    broker: &mut Broker,
    cx: &mut Ctx,
    caller: &RequestContext,
    request: &TxnOffsetCommitRequest,
    verified: &TxnVerificationResults,
) {
    let result = broker.with_group_coordinators(cx, |groups, cx, context| {
        if request.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        groups
            .with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                let guard = verified.get(&shard.id()).copied().transpose();
                let guard =
                    guard.map_err(|error| map_verification_error(error, caller.header.version))?;
                commit_offsets(shard, cx, context, group, caller, request, guard)
            })
            .flatten()
    });

    if let Err(error) = result {
        let error = if caller.header.version < LOAD_IN_PROGRESS_FROM {
            to_legacy_error(error)
        } else {
            error
        };
        cx.respond(caller.token, Response::TxnOffsetCommit(error_response(request, error)));
    }
}

/// The error if the transaction's coordinator did not verify the transaction. The client must not
/// take it for an error of the group coordinator
/// (`GroupCoordinatorService.commitTransactionalOffsets`).
fn map_verification_error(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < 4 => ErrorCode::InvalidTxnState,
        ErrorCode::ConcurrentTransactions if version >= ADDS_PARTITION_FROM => error,
        ErrorCode::ConcurrentTransactions
        | ErrorCode::NetworkException
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::CoordinatorLoadInProgress,
        error => error,
    }
}

/// Checks the member and the verification, writes the offsets as a part of the producer's
/// transaction, and responds after the write. An error applies to the whole request.
fn commit_offsets(
    shard: &mut GroupShard,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    group: &Arc<str>,
    caller: &RequestContext,
    request: &TxnOffsetCommitRequest,
    guard: Option<VerificationGuard>,
) -> Result<(), ErrorCode> {
    let producer = ProducerIdAndEpoch { id: request.producer_id.0, epoch: request.producer_epoch };
    let committer = CommittingMember {
        member: Arc::from(request.member_id.as_str()),
        instance: request.group_instance_id.as_deref().map(Arc::from),
        generation: request.generation_id_or_member_epoch,
        version: caller.header.version,
    };

    let image = context.env.image;
    let topics = request
        .topics
        .iter()
        .filter_map(|topic| Some((image.topic_by_name(&topic.name)?, &topic.partitions)));
    let partitions = topics.flat_map(|(topic, partitions)| {
        partitions.iter().map(move |one| (&**topic, one.partition_index))
    });
    let checked = validate_commit(shard, group, &committer, true, partitions);
    let checked = cx.mutate(Mutant::OldGenerationCommitsInTransaction, checked, || Ok(()));
    checked?;

    if is_enabled(context.env) {
        context.replicas.check_offsets_verified(shard.id(), producer, guard)?;
    }

    let mut records = Vec::new();
    let mut response = TxnOffsetCommitResponse::default();
    for topic in &request.topics {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        let found = context.env.image.topic_by_name(&topic.name);
        let mut result = TxnOffsetCommitResponseTopic::default().with_name(topic.name.clone());
        for partition in &topic.partitions {
            let is_known = found
                .is_some_and(|found| found.partitions.contains_key(&partition.partition_index));
            let error = validate_partition(
                partition,
                is_known,
                context.env.config.offset_metadata_max_bytes,
            );
            if error.is_none() {
                records.push(GroupRecord::Offset {
                    group: Arc::clone(group),
                    topic: Arc::clone(&name),
                    partition: partition.partition_index,
                    value: Some(to_committed_offset(
                        found.map_or(TopicId::NONE, |found| found.id),
                        partition,
                        cx.wall.0,
                    )),
                });
            }
            result.partitions.push(
                TxnOffsetCommitResponsePartition::default()
                    .with_partition_index(partition.partition_index)
                    .with_error_code(error.code()),
            );
        }
        response.topics.push(result);
    }

    let follow_ups =
        vec![GroupWriteFollowUp::Respond { token: caller.token, response: response.into() }];
    shard.apply_operation_result(
        cx,
        context,
        GroupOperationResult {
            records,
            producer: Some(producer),
            follow_ups,
            ..GroupOperationResult::default()
        },
    );
    Ok(())
}

fn validate_partition(
    partition: &TxnOffsetCommitRequestPartition,
    is_known: bool,
    max_bytes: usize,
) -> ErrorCode {
    let size = partition.committed_metadata.as_ref().map_or(0, |metadata| metadata.len());
    if !is_known {
        ErrorCode::UnknownTopicOrPartition
    } else if size > max_bytes {
        ErrorCode::OffsetMetadataTooLarge
    } else {
        ErrorCode::None
    }
}

fn to_committed_offset(
    topic_id: TopicId,
    partition: &TxnOffsetCommitRequestPartition,
    wall_ms: i64,
) -> CommittedOffset {
    CommittedOffset {
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: Arc::from(partition.committed_metadata.as_deref().unwrap_or_default()),
        committed_at_ms: wall_ms,
        expires_at_ms: None,
        topic_id,
    }
}

fn error_response(request: &TxnOffsetCommitRequest, error: ErrorCode) -> TxnOffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| {
        TxnOffsetCommitResponseTopic::default().with_name(topic.name.clone()).with_partitions(
            topic
                .partitions
                .iter()
                .map(|partition| {
                    TxnOffsetCommitResponsePartition::default()
                        .with_partition_index(partition.partition_index)
                        .with_error_code(error.code())
                })
                .collect(),
        )
    });
    TxnOffsetCommitResponse::default().with_topics(topics.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_producers_do_not_get_coordinator_load_in_progress() {
        assert_eq!(
            to_legacy_error(ErrorCode::CoordinatorLoadInProgress),
            ErrorCode::CoordinatorNotAvailable
        );
        assert_eq!(to_legacy_error(ErrorCode::NotCoordinator), ErrorCode::NotCoordinator);
    }
}
