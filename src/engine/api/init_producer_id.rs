//! InitProducerId (key 22, versions 0 to 5): returns an id for an idempotent producer from this
//! broker's block, or the producer id and epoch of a transactional id from its coordinator (KIP-98,
//! KIP-360).
//!
//! Deviation: keeping a prepared transaction (KIP-939) is refused with UNSUPPORTED_VERSION, as in
//! Kafka until it supports this.

use crate::api::{RequestContext, TxnCoordinatorRequestHandler};
use crate::coordinator::CoordinatorContext;
use crate::io::{Ctx, RequestToken};
use crate::txn::metadata::{
    InitProducerOutcome, InitProducerParams, NO_EPOCH, NO_PRODUCER, TransactionMetadata,
};
use crate::txn::responses::init_producer_id_response;
use crate::txn::shard::TxnCoordinatorShard;
use crate::txn::{TransactionCoordinators, TxnWriteFollowUp};
use kafka_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// Responds at once, after the commit, or when the controller has sent the next block.
impl TxnCoordinatorRequestHandler for InitProducerIdRequest {
    /// Gives a producer its id and epoch, from its coordinator if it has a transactional id.
    fn handle(
        txns: &mut TransactionCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        if (request.producer_id.0 == NO_PRODUCER) != (request.producer_epoch == NO_EPOCH) {
            // Both or neither (`KafkaApis.handleInitProducerIdRequest`).
            cx.respond(
                token,
                init_producer_id_response(header.version, Err(ErrorCode::InvalidRequest)),
            );
            return;
        }

        // A producer that is only idempotent needs no coordinator.
        let Some(id) = &request.transactional_id else {
            match context.producer_ids.next_id() {
                Some(producer_id) => send_producer_id(cx, token, producer_id),
                None => context.producer_ids.add_waiting_request(token),
            }
            return;
        };

        let max_timeout_ms = context.env.config.transaction_max_timeout_ms;
        let outcome = match u64::try_from(request.transaction_timeout_ms) {
            _ if id.is_empty() => Err(ErrorCode::InvalidRequest),
            _ if request.keep_prepared_txn => Err(ErrorCode::UnsupportedVersion),
            Ok(timeout_ms) if (1..=max_timeout_ms).contains(&timeout_ms) => {
                txns.with_shard(cx, context, id, |shard, cx, context, id| {
                    init_transactional_id(shard, cx, context, id, token, header, request)
                })
            }
            _ => Err(ErrorCode::InvalidTransactionTimeout),
        };
        if let Err(error) = outcome.flatten() {
            cx.respond(token, init_producer_id_response(header.version, Err(error)));
        }
    }
}

/// Gives a transactional id its next producer id and epoch, and responds after the write. If a
/// transaction has to be aborted first, the client gets `CONCURRENT_TRANSACTIONS` and retries.
fn init_transactional_id(
    shard: &mut TxnCoordinatorShard,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    id: &Arc<str>,
    token: RequestToken,
    header: &RequestHeader,
    request: &InitProducerIdRequest,
) -> Result<(), ErrorCode> {
    let current = (request.producer_id.0, request.producer_epoch);
    let timeout_ms = request.transaction_timeout_ms;
    let init = InitProducerParams {
        timeout_ms,
        expected: Some(current).filter(|(producer, _)| *producer != NO_PRODUCER),
    };

    // Without an available id the client retries soon, and then there is one.
    context.producer_ids.request_block();
    let state = match shard.settled_state(id)? {
        Some(state) => state.clone(),
        None => {
            let producer_id =
                context.producer_ids.next_id().ok_or(ErrorCode::CoordinatorLoadInProgress)?;
            TransactionMetadata::new(producer_id, timeout_ms, cx.wall.0)
        }
    };

    let decided = state.init_producer(init, cx.wall.0, &mut || context.producer_ids.next_id())?;
    let (next, result) = match decided {
        InitProducerOutcome::Ready(next) => {
            let identity = next.next_id_and_epoch();
            (next, Ok(identity))
        }
        InitProducerOutcome::AbortFirst(next) => (next, Err(ErrorCode::ConcurrentTransactions)),
    };

    let response = init_producer_id_response(header.version, result).into();
    shard.write_state(cx, context, id, Some(next), TxnWriteFollowUp::Respond { token, response });
    Ok(())
}

/// Sends a producer its id, with epoch 0.
pub(crate) fn send_producer_id(cx: &mut Ctx, token: RequestToken, producer_id: i64) {
    let response = InitProducerIdResponse::default()
        .with_producer_id(ProducerId(producer_id))
        .with_producer_epoch(0);
    cx.respond(token, Response::InitProducerId(response));
}
