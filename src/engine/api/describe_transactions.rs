//! DescribeTransactions (key 65, version 0): the committed state of transactional ids (KIP-664).

use crate::api::{RequestContext, TxnCoordinatorRequestHandler};
use crate::coordinator::CoordinatorContext;
use crate::io::Ctx;
use crate::txn::TransactionCoordinators;
use crate::txn::metadata::TransactionMetadata;
use kafka_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use kafka_protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ProducerId, TopicName,
    TransactionalId,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;

/// Responds with the state of each transactional id.
impl TxnCoordinatorRequestHandler for DescribeTransactionsRequest {
    fn handle(
        txns: &mut TransactionCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let states =
            request.transactional_ids.iter().map(|id| match find_transaction(txns, context, id) {
                Ok(state) => describe_transaction(id, &state),
                Err(error) => TransactionState::default()
                    .with_transactional_id(id.clone())
                    .with_error_code(error.code()),
            });
        let response =
            DescribeTransactionsResponse::default().with_transaction_states(states.collect());
        cx.respond(token, Response::DescribeTransactions(response));
    }
}

fn find_transaction(
    txns: &mut TransactionCoordinators,
    context: &CoordinatorContext,
    id: &str,
) -> Result<TransactionMetadata, ErrorCode> {
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    txns.shard_for_key(context, id)?
        .committed_state(id)
        .cloned()
        .ok_or(ErrorCode::TransactionalIdNotFound)
}

fn describe_transaction(id: &TransactionalId, state: &TransactionMetadata) -> TransactionState {
    let mut topics: Vec<TopicData> = Vec::new();
    for (topic, number) in &state.partitions {
        match topics.iter_mut().find(|found| found.topic.as_str() == &**topic) {
            Some(found) => found.partitions.push(*number),
            None => topics.push(
                TopicData::default()
                    .with_topic(TopicName(StrBytes::from_string(topic.to_string())))
                    .with_partitions(vec![*number]),
            ),
        }
    }

    TransactionState::default()
        .with_transactional_id(id.clone())
        .with_transaction_state(StrBytes::from_static_str(state.status.name()))
        .with_transaction_timeout_ms(state.timeout_ms)
        .with_transaction_start_time_ms(state.started_at_ms)
        .with_producer_id(ProducerId(state.producer_id))
        .with_producer_epoch(state.producer_epoch)
        .with_topics(topics)
}
