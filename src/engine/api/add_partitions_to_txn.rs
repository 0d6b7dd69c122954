//! AddPartitionsToTxn (key 24, versions 0 to 5): adds partitions to a transaction, before their
//! first record. Up to version 3 a client names the partitions of one transaction. From version 4
//! on a broker names those of several, or asks whether they were added (KIP-890).

use crate::api::{RequestContext, TxnCoordinatorRequestHandler};
use crate::broker::Broker;
use crate::controller::image::MetadataImage;
use crate::coordinator::CoordinatorContext;
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::txn::metadata::{EPOCH_BUMP_VERSION, TopicPartition};
use crate::txn::responses::txn_error_for_version;
use crate::txn::{
    AddPartitionsRequestOrigin, AddPartitionsResult, TransactionCoordinators, TxnWriteFollowUp,
};
use indexmap::IndexMap;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, TopicName, TransactionalId,
    add_partitions_to_txn_response as wire,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, ProducerIdAndEpoch};
use kafkarium_protocol::peer::AddPartitionsToTxnRequest as WireRequest;
use kafkarium_protocol::topic_names::is_internal;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The first version that only brokers send.
const BROKERS_FROM: i16 = 4;

/// Adds partitions for a client, or for a broker that uses the public API.
impl TxnCoordinatorRequestHandler for AddPartitionsToTxnRequest {
    fn handle(
        txns: &mut TransactionCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let requested: Vec<WireRequest> = if header.version < BROKERS_FROM {
            vec![WireRequest {
                transactional_id: Arc::from(request.v3_and_below_transactional_id.as_str()),
                producer_id: request.v3_and_below_producer_id.0,
                producer_epoch: request.v3_and_below_producer_epoch,
                verify_only: false,
                partitions: flatten_partitions(&request.v3_and_below_topics),
            }]
        } else {
            request.transactions.iter().map(parse_transaction).collect()
        };

        let client_version = if header.version < BROKERS_FROM { 0 } else { EPOCH_BUMP_VERSION };
        add_or_verify_partitions(
            txns,
            cx,
            context,
            AddPartitionsRequestOrigin::Client(token, header.version),
            client_version,
            &requested,
        );
    }
}

fn parse_transaction(transaction: &AddPartitionsToTxnTransaction) -> WireRequest {
    WireRequest {
        transactional_id: Arc::from(transaction.transactional_id.as_str()),
        producer_id: transaction.producer_id.0,
        producer_epoch: transaction.producer_epoch,
        verify_only: transaction.verify_only,
        partitions: flatten_partitions(&transaction.topics),
    }
}

fn flatten_partitions(topics: &[AddPartitionsToTxnTopic]) -> Vec<TopicPartition> {
    let of = |topic: &AddPartitionsToTxnTopic| {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        topic.partitions.iter().map(|number| (Arc::clone(&name), *number)).collect::<Vec<_>>()
    };
    topics.iter().flat_map(of).collect()
}

impl Broker {
    /// Adds partitions for a leader, or verifies them.
    pub(crate) fn add_partitions_to_txn(
        &mut self,
        cx: &mut Ctx,
        origin: AddPartitionsRequestOrigin,
        requested: WireRequest,
    ) {
        self.with_txn_coordinators(cx, |txns, cx, context| {
            add_or_verify_partitions(txns, cx, context, origin, EPOCH_BUMP_VERSION, &[requested])
        });
    }
}

fn add_or_verify_partitions(
    txns: &mut TransactionCoordinators,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    origin: AddPartitionsRequestOrigin,
    client_version: i16,
    requested: &[WireRequest],
) {
    let empty_result = |requested: &WireRequest| AddPartitionsResult {
        id: Arc::clone(&requested.transactional_id),
        results: requested.partitions.iter().map(|name| (name.clone(), ErrorCode::None)).collect(),
    };
    let mut results: Vec<AddPartitionsResult> = requested.iter().map(empty_result).collect();

    let mut is_refused = vec![false; requested.len()];
    let is_client =
        matches!(origin, AddPartitionsRequestOrigin::Client(_, version) if version < BROKERS_FROM);
    for (index, requested) in requested.iter().enumerate() {
        if !requested.verify_only {
            is_refused[index] =
                reject_invalid_partitions(context.env.image, is_client, &mut results[index]);
        }
    }

    let request = txns.shared.begin_add_partitions(origin, results);
    for (index, requested) in requested.iter().enumerate() {
        if is_refused[index] {
            txns.shared
                .set_add_partitions_results(request, index, |_| ErrorCode::OperationNotAttempted);
        } else if requested.verify_only {
            verify_partitions(txns, context, request, index, requested);
        } else if let Err(error) =
            add_to_transaction(txns, cx, context, (request, index), client_version, requested)
        {
            txns.shared.set_add_partitions_results(request, index, |_| error);
        }
    }
}

/// Sets an error for each partition that is missing, or that belongs to an internal topic if a
/// client asks. Returns whether there is one, in which case no partition of the transaction is
/// added.
fn reject_invalid_partitions(
    image: &MetadataImage,

    is_client: bool,
    added: &mut AddPartitionsResult,
) -> bool {
    let mut has_invalid = false;
    for ((topic, number), result) in &mut added.results {
        let id = image.topic_ids.get(&**topic).map(|id| PartitionId::new(*id, *number));
        if is_client && is_internal(topic) {
            *result = ErrorCode::TopicAuthorizationFailed;
            has_invalid = true;
        } else if id.and_then(|id| image.partition(id)).is_none() {
            *result = ErrorCode::UnknownTopicOrPartition;
            has_invalid = true;
        }
    }
    has_invalid
}

fn verify_partitions(
    txns: &mut TransactionCoordinators,
    context: &CoordinatorContext,
    request: u64,
    index: usize,
    requested: &WireRequest,
) {
    let mut results = BTreeMap::new();
    for partition in &requested.partitions {
        let verified = verify_partition(txns, context, requested, partition);
        results.insert(partition, verified.err().unwrap_or(ErrorCode::None));
    }
    txns.shared.set_add_partitions_results(request, index, |partition| results[partition]);
}

/// Checks that a partition belongs to the producer's open transaction.
fn verify_partition(
    txns: &mut TransactionCoordinators,
    context: &CoordinatorContext,
    requested: &WireRequest,
    partition: &TopicPartition,
) -> Result<(), ErrorCode> {
    if requested.transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }

    let shard = txns.shard_for_key(context, &requested.transactional_id)?;
    let state = shard.state_for_verification(&requested.transactional_id)?;
    state.verify_partition(
        ProducerIdAndEpoch { id: requested.producer_id, epoch: requested.producer_epoch },
        partition,
    )
}

/// Adds partitions to the transaction at `index` of a request. Its result is set at once if nothing
/// changes, and otherwise after the new state is written.
fn add_to_transaction(
    txns: &mut TransactionCoordinators,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    (request, index): (u64, usize),
    client_version: i16,
    requested: &WireRequest,
) -> Result<(), ErrorCode> {
    if requested.transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }

    let producer =
        ProducerIdAndEpoch { id: requested.producer_id, epoch: requested.producer_epoch };
    let partitions: BTreeSet<TopicPartition> = requested.partitions.iter().cloned().collect();
    let is_added =
        txns.with_shard(cx, context, &requested.transactional_id, |shard, cx, context, id| {
            let state = shard.require_settled_state(id)?;
            let producer = cx.mutate(Mutant::FencedEpochAccepted, producer, || {
                let is_same_id = producer.id == state.producer_id;
                let epoch = if is_same_id { state.producer_epoch } else { producer.epoch };
                ProducerIdAndEpoch { epoch, ..producer }
            });

            match state.add_partitions(producer, &partitions, client_version, cx.wall.0)? {
                None => Ok(true),
                Some(next) => {
                    shard.write_state(
                        cx,
                        context,
                        id,
                        Some(next),
                        TxnWriteFollowUp::CompleteAdd { request, index },
                    );
                    Ok(false)
                }
            }
        })?;

    if is_added? {
        txns.shared.set_add_partitions_results(request, index, |_| ErrorCode::None);
    }
    Ok(())
}

/// The response in the form of the protocol.
pub(crate) fn build_response(version: i16, results: Vec<AddPartitionsResult>) -> Response {
    let response = if version < BROKERS_FROM {
        let topics =
            results.first().map_or_else(Vec::new, |added| results_by_topic(version, added));
        AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(topics)
    } else {
        let transactions = results.iter().map(|added| {
            wire::AddPartitionsToTxnResult::default()
                .with_transactional_id(TransactionalId(StrBytes::from_string(added.id.to_string())))
                .with_topic_results(results_by_topic(version, added))
        });
        AddPartitionsToTxnResponse::default().with_results_by_transaction(transactions.collect())
    };
    Response::AddPartitionsToTxn(response)
}

fn results_by_topic(
    version: i16,
    added: &AddPartitionsResult,
) -> Vec<wire::AddPartitionsToTxnTopicResult> {
    let mut topics: IndexMap<&str, Vec<wire::AddPartitionsToTxnPartitionResult>> = IndexMap::new();
    for ((topic, number), error) in &added.results {
        let result = wire::AddPartitionsToTxnPartitionResult::default()
            .with_partition_index(*number)
            .with_partition_error_code(txn_error_for_version(*error, version).code());
        topics.entry(topic).or_default().push(result);
    }
    topics
        .into_iter()
        .map(|(topic, results)| {
            wire::AddPartitionsToTxnTopicResult::default()
                .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
                .with_results_by_partition(results)
        })
        .collect()
}
