//! The checks of a leader before the first records (or offsets) of a transaction: whether the
//! coordinator has added the partition to it, or, for clients with version 2, a request to add it
//! (KIP-890; Kafka's `AddPartitionsToTxnManager`). Meanwhile the request waits here, and so do
//! later Produce and TxnOffsetCommit requests of the same connection. `api/verification.rs` sends
//! the checks.
//!
//! Invariants: an append after the response uses the guard that was created before the (last)
//! request, so a marker in between is noticed. The Produce and TxnOffsetCommit requests of a
//! connection are executed in their order.

use crate::api::request_context::RequestContext;
use crate::replica::verification::TxnVerificationRequest;
use kafka_protocol::messages::{ProduceRequest, TxnOffsetCommitRequest};
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::ids::ConnectionId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A client's request that may have to wait.
#[derive(Debug, Clone)]
pub(crate) struct DeferredTxnRequest {
    pub caller: RequestContext,
    pub request: TransactionalWriteRequest,
}

/// A request that can be part of a transaction.
#[derive(Debug, Clone)]
pub(crate) enum TransactionalWriteRequest {
    /// Records.
    Produce(ProduceRequest),
    /// A group's offsets.
    TxnOffsetCommit(TxnOffsetCommitRequest),
}

#[derive(Debug, Clone)]
pub(crate) struct PendingTxnVerification {
    pub(crate) deferred: DeferredTxnRequest,
    pub(crate) verification: TxnVerificationRequest,
    pub(crate) retry_until: Instant,
}

/// All requests that wait for a coordinator to verify their transaction.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingTxnVerifications {
    pub(crate) pending: BTreeMap<u64, PendingTxnVerification>,
    pub(crate) last: u64,
    /// Verifications that will be retried.
    pub(crate) retries: BTreeSet<(Instant, u64)>,
    /// Connections with a waiting request, and their later requests.
    pub(crate) queued: BTreeMap<ConnectionId, VecDeque<DeferredTxnRequest>>,
}

impl PendingTxnVerifications {
    /// How many wait.
    pub(crate) fn len(&self) -> usize {
        self.pending.len() + self.queued.values().map(VecDeque::len).sum::<usize>()
    }

    /// When the next verification is retried.
    pub(crate) fn next_wake(&self) -> Option<Wake> {
        self.retries.first().map(|(at, _)| Wake { at: *at, reason: "a coordinator is asked again" })
    }

    /// Drops the requests of a closed connection.
    pub(crate) fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.queued.remove(&connection);
        self.pending.retain(|_, pending| pending.deferred.caller.connection != connection);
        self.retries.retain(|(_, number)| self.pending.contains_key(number));
    }
}
