//! ListTransactions (key 66, versions 0 to 2): the transactional ids that a broker coordinates,
//! filtered by state, producer, duration (KIP-994) and a regular expression for their names
//! (KIP-1152).

use crate::api::{RequestContext, TxnCoordinatorRequestHandler};
use crate::coordinator::CoordinatorContext;
use crate::io::Ctx;
use crate::txn::TransactionCoordinators;
use crate::txn::metadata::{TransactionMetadata, TransactionStatus};
use crate::txn::shard::TxnCoordinatorShard;
use kafka_protocol::messages::list_transactions_response::TransactionState;
use kafka_protocol::messages::{
    ListTransactionsRequest, ListTransactionsResponse, ProducerId, TransactionalId,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::pattern;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;

/// Responds with all transactions that match the filters.
impl TxnCoordinatorRequestHandler for ListTransactionsRequest {
    fn handle(
        txns: &mut TransactionCoordinators,
        cx: &mut Ctx,
        _context: &mut CoordinatorContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let response = match list_transactions(txns, cx.wall.0, request) {
            Ok(response) => response,
            Err(error) => ListTransactionsResponse::default().with_error_code(error.code()),
        };
        cx.respond(token, Response::ListTransactions(response));
    }
}

/// The transactional ids of this broker that match all filters of the request. It fails while any
/// coordinator loads, because the list would be incomplete.
fn list_transactions(
    txns: &TransactionCoordinators,
    now_ms: i64,
    request: &ListTransactionsRequest,
) -> Result<ListTransactionsResponse, ErrorCode> {
    if !txns.shards().all(TxnCoordinatorShard::is_active) {
        return Err(ErrorCode::CoordinatorLoadInProgress);
    }

    let pattern = request.transactional_id_pattern.as_ref().filter(|pattern| !pattern.is_empty());
    let pattern = pattern.map(|pattern| pattern::compile_full_match(pattern)).transpose();
    let pattern = pattern.map_err(|_| ErrorCode::InvalidRegularExpression)?;

    let parse_status = |name: &StrBytes| TransactionStatus::from_name(name);
    let unknown =
        request.state_filters.iter().filter(|name| parse_status(name).is_none()).cloned().collect();
    let states: Vec<TransactionStatus> =
        request.state_filters.iter().filter_map(parse_status).collect();
    let matches_filters = |id: &str, state: &TransactionMetadata| {
        (request.state_filters.is_empty() || states.contains(&state.status))
            && matches_producer_and_duration(request, state, now_ms)
            && pattern.as_ref().is_none_or(|pattern| pattern.is_match(id))
    };

    let found = txns
        .shards()
        .flat_map(TxnCoordinatorShard::committed_states)
        .filter(|(id, state)| matches_filters(id, state));
    let listed = found.map(|(id, state)| {
        TransactionState::default()
            .with_transactional_id(TransactionalId(StrBytes::from_string(id.to_string())))
            .with_producer_id(ProducerId(state.producer_id))
            .with_transaction_state(StrBytes::from_static_str(state.status.name()))
    });
    Ok(ListTransactionsResponse::default()
        .with_unknown_state_filters(unknown)
        .with_transaction_states(listed.collect()))
}

fn matches_producer_and_duration(
    request: &ListTransactionsRequest,
    state: &TransactionMetadata,
    now_ms: i64,
) -> bool {
    let producers = &request.producer_id_filters;
    if !producers.is_empty() && !producers.contains(&ProducerId(state.producer_id)) {
        return false;
    }

    // The duration counts from the start, even if the transaction has ended: the state has its own
    // filter (`TransactionStateManager.listTransactionStates`).
    request.duration_filter < 0
        || now_ms.saturating_sub(state.started_at_ms) > request.duration_filter
}
