//! EndTxn (key 26, versions 0 to 5): commits or aborts a transaction. The response is sent when the
//! decision is committed; the markers follow. From version 5 on the producer continues with a new
//! epoch (KIP-890).

use crate::api::{RequestContext, TxnCoordinatorRequestHandler};
use crate::coordinator::CoordinatorContext;
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::txn::metadata::{EPOCH_BUMP_VERSION, EndTxnOutcome, EndTxnParams};
use crate::txn::responses::end_txn_response;
use crate::txn::{TransactionCoordinators, TxnWriteFollowUp};
use kafka_protocol::messages::EndTxnRequest;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;

/// The first version whose clients use transaction version 2.
const TRANSACTION_V2_FROM: i16 = 5;

impl TxnCoordinatorRequestHandler for EndTxnRequest {
    /// Begins to commit or abort a transaction, and responds after that decision is written. A
    /// repeated request for a transaction that has ended is answered at once.
    fn handle(
        txns: &mut TransactionCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let version = header.version;
        let end = EndTxnParams {
            producer_id: request.producer_id.0,
            producer_epoch: request.producer_epoch,
            commits: request.committed,
            client_version: if version >= TRANSACTION_V2_FROM { EPOCH_BUMP_VERSION } else { 0 },
        };

        let outcome = if request.transactional_id.is_empty() {
            Err(ErrorCode::InvalidRequest)
        } else {
            txns.with_shard(cx, context, &request.transactional_id, |shard, cx, context, id| {
                let state = shard.require_settled_state(id)?;
                let end = cx.mutate(Mutant::DelayedEndEndsNext, end, || EndTxnParams {
                    producer_epoch: state.producer_epoch,
                    ..end
                });

                let decided = state.end_txn(end, cx.wall.0, &mut || context.producer_ids.next_id());
                if decided == Err(ErrorCode::CoordinatorLoadInProgress) {
                    context.producer_ids.request_block();
                }

                match decided? {
                    EndTxnOutcome::AlreadyEnded => Ok(Some(state.next_id_and_epoch())),
                    EndTxnOutcome::Prepare(next) => {
                        let response =
                            end_txn_response(version, Ok(next.next_id_and_epoch())).into();
                        shard.write_state(
                            cx,
                            context,
                            id,
                            Some(next),
                            TxnWriteFollowUp::Respond { token, response },
                        );
                        Ok(None)
                    }
                }
            })
        };

        match outcome.flatten() {
            Ok(None) => {}
            Ok(Some(producer)) => cx.respond(token, end_txn_response(version, Ok(producer))),
            Err(error) => cx.respond(token, end_txn_response(version, Err(error))),
        }
    }
}
