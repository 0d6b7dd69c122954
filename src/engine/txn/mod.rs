//! Transaction coordination (KIP-98, KIP-360, KIP-890): a broker coordinates the transactional ids
//! whose partition of `__transaction_state` it leads. There is one [`TxnCoordinatorShard`] per
//! partition, hosted by `engine/coordinator/`. Related: markers that are written for coordinators
//! (`markers.rs`), and requests from leaders whether a partition is in a transaction
//! (`verification.rs`).
//!
//! As for groups, a decision creates records, which go through the replicated log and are executed
//! when they are committed. `metadata.rs` has the rules.
//!
//! Not here: transactions in the log of a partition (`log/transactions.rs`), offsets in
//! transactions (`group/`), and external two-phase commit (KIP-939).

pub(crate) mod markers;
pub mod metadata;
mod outgoing;
pub mod record;
pub(crate) mod requests;
pub(crate) mod responses;
pub(crate) mod shard;
pub mod snapshot;
pub(crate) mod verification;

#[cfg(test)]
pub(crate) mod tests;

use crate::controller::image::MetadataImage;
pub use crate::coordinator::topics::TRANSACTIONS_TOPIC;
use crate::coordinator::{CoordinatorContext, CoordinatorShards, DeferredResponse};
use crate::io::{Ctx, RequestToken};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
pub(crate) use requests::{
    AddPartitionsRequestOrigin, AddPartitionsResult, OutgoingTxnCoordinatorMessage,
};
use shard::TxnCoordinatorShard;

/// All coordinators of transactions on a broker.
pub type TransactionCoordinators = CoordinatorShards<TxnCoordinatorShard>;

/// What happens when a state is committed, or its write fails.
#[derive(Debug, Clone)]
pub enum TxnWriteFollowUp {
    /// Sends a response: this one, or one with the error of the write.
    Respond {
        token: RequestToken,
        /// The response if the write succeeds.
        response: DeferredResponse,
    },
    /// A part of an AddPartitionsToTxn request is done.
    CompleteAdd {
        request: u64,
        /// The index of its transaction.
        index: usize,
    },
    /// No request waits.
    Nothing,
}

/// The coordinator of a transactional id, if there is one.
pub fn coordinator_of(image: &MetadataImage, id: &str) -> Option<BrokerId> {
    TransactionCoordinators::coordinator_of(image, id)
}

impl TransactionCoordinators {
    /// Handles the response to a request for markers; `None` if there was none.
    pub(crate) fn on_marker_results(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        number: u64,
        results: Option<&[Vec<ErrorCode>]>,
    ) {
        let Some(sent) = self.shared.take_sent_markers(number) else { return };
        self.with_partition_shard(cx, context, sent.shard, |shard, cx, _| {
            for (at, (id, marker)) in sent.markers.iter().enumerate() {
                let results =
                    results.and_then(|results| results.get(at)).map_or(&[][..], Vec::as_slice);
                shard.on_marker_results(cx, id, marker, results);
            }
        });
    }
}
