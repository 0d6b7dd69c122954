//! Asks the coordinator about the transaction of a Produce or TxnOffsetCommit request, and then
//! executes the request. `txn/verification.rs` has the waiting requests and the invariants.

use crate::api::{produce, txn_offset_commit};
use crate::broker::Broker;
use crate::io::Ctx;
use crate::replica::resolve_topic_id;
use crate::replica::verification::{TxnVerificationRequest, TxnVerificationResults};
use crate::rpc::RpcPurpose;
use crate::txn::verification::{
    DeferredTxnRequest, PendingTxnVerification, TransactionalWriteRequest,
};
use crate::txn::{AddPartitionsRequestOrigin, coordinator_of};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::peer::{AddPartitionsToTxnRequest, PeerRequest};
use std::sync::Arc;

/// The pause before a retry while the previous transaction is ending, and its maximum, in
/// milliseconds (`add.partitions.to.txn.retry.backoff.ms` and its maximum).
const RETRY_MS: u64 = 20;

const RETRY_MAX_MS: u64 = 100;

impl Broker {
    /// Handles a request after a coordinator has verified its transaction, and after the earlier
    /// requests of the same connection.
    pub(crate) fn verify_transaction_then_handle(
        &mut self,
        cx: &mut Ctx,
        deferred: DeferredTxnRequest,
    ) {
        // The requests of a connection keep their order.
        if let Some(queued) = self.verifications.queued.get_mut(&deferred.caller.connection) {
            queued.push_back(deferred);
            return;
        }

        let version = deferred.caller.header.version;
        let verification = match &deferred.request {
            TransactionalWriteRequest::Produce(request) => self
                .with_replica_manager(cx, |replicas, _, _, env| {
                    replicas.begin_produce_verification(env, version, request)
                }),
            TransactionalWriteRequest::TxnOffsetCommit(request) => {
                txn_offset_commit::build_verification_request(self, cx, version, request)
            }
        };
        match verification {
            Some(verification) => self.start_verification(cx, deferred, verification),
            None => self.handle_verified_request(cx, deferred, &TxnVerificationResults::default()),
        }
    }

    fn handle_verified_request(
        &mut self,
        cx: &mut Ctx,
        DeferredTxnRequest { caller, request }: DeferredTxnRequest,
        verified: &TxnVerificationResults,
    ) {
        match request {
            TransactionalWriteRequest::Produce(request) => {
                produce::append_verified_records(self, cx, &caller, request, verified)
            }
            TransactionalWriteRequest::TxnOffsetCommit(request) => {
                txn_offset_commit::commit_verified_offsets(self, cx, &caller, &request, verified);
            }
        }
    }

    /// Sends a verification request. The client's request is handled after the response.
    fn start_verification(
        &mut self,
        cx: &mut Ctx,
        deferred: DeferredTxnRequest,
        verification: TxnVerificationRequest,
    ) {
        let connection = deferred.caller.connection;
        self.verifications.last += 1;
        let number = self.verifications.last;
        self.verifications.queued.entry(connection).or_default();
        let retry_until = cx.now.plus_millis(RETRY_MAX_MS);
        self.verifications
            .pending
            .insert(number, PendingTxnVerification { deferred, verification, retry_until });
        self.send_verification(cx, number);
    }

    /// Asks the transaction's coordinator, on this broker or another, to verify or add the
    /// partitions of a pending verification.
    fn send_verification(&mut self, cx: &mut Ctx, number: u64) {
        let Some(pending) = self.verifications.pending.get(&number) else { return };
        let verification = &pending.verification;
        let request = AddPartitionsToTxnRequest {
            transactional_id: Arc::clone(&verification.id),
            producer_id: verification.producer.id,
            producer_epoch: verification.producer.epoch,
            verify_only: !verification.adds_partitions,
            partitions: verification.partitions.iter().map(|(name, _, _)| name.clone()).collect(),
        };

        match coordinator_of(&self.image, &verification.id) {
            None => {
                let results = vec![ErrorCode::CoordinatorNotAvailable; request.partitions.len()];
                self.on_verification_result(cx, number, Some(results));
            }
            Some(coordinator) if coordinator == self.config.broker => {
                self.add_partitions_to_txn(cx, AddPartitionsRequestOrigin::Local(number), request);
            }
            Some(coordinator) => {
                let timeout_ms = self.config.cluster.peer_request_timeout_ms;
                let request = PeerRequest::AddPartitionsToTxn(request);
                self.rpc.send_request(
                    cx,
                    coordinator,
                    RpcPurpose::Verification(number),
                    request,
                    timeout_ms,
                );
            }
        }
    }

    /// Retries verifications that are due.
    pub(crate) fn retry_verifications(&mut self, cx: &mut Ctx) {
        while let Some(&(at, number)) = self.verifications.retries.first() {
            if at > cx.now {
                break;
            }
            self.verifications.retries.pop_first();
            if let Some(pending) = self.verifications.pending.get_mut(&number) {
                self.replicas.renew_verification_guards(&mut pending.verification);
            }
            self.send_verification(cx, number);
        }
    }

    /// Handles the coordinator's response, with a result for each partition; `None` if there was
    /// none.
    pub(crate) fn on_verification_result(
        &mut self,
        cx: &mut Ctx,
        number: u64,
        results: Option<Vec<ErrorCode>>,
    ) {
        let Some(pending) = self.verifications.pending.get(&number) else { return };
        // The previous transaction is still ending, which takes only a moment.
        let is_busy = results
            .as_ref()
            .is_some_and(|results| results.contains(&ErrorCode::ConcurrentTransactions));
        if is_busy && pending.verification.adds_partitions && cx.now < pending.retry_until {
            self.verifications.retries.insert((cx.now.plus_millis(RETRY_MS), number));
            return;
        }

        let PendingTxnVerification { deferred, verification, .. } =
            self.verifications.pending.remove(&number).expect("just seen");
        let results = results
            .unwrap_or_else(|| vec![ErrorCode::NetworkException; verification.partitions.len()]);
        let refused = verification.refused.into_iter().map(|(name, id, error)| {
            // The topic may exist by now, and was requested by name.
            let topic = resolve_topic_id(&self.image, &name, id.topic.0).unwrap_or(id.topic);
            (PartitionId::new(topic, id.partition), Err(error))
        });
        let mut verified: TxnVerificationResults = refused.collect();
        for ((_, id, guard), result) in verification.partitions.into_iter().zip(results) {
            verified.insert(id, if result.is_none() { Ok(guard) } else { Err(result) });
        }

        let connection = deferred.caller.connection;
        self.handle_verified_request(cx, deferred, &verified);
        // Handles the connection's later requests, up to the next one that has to wait.
        let queued = self.verifications.queued.remove(&connection).unwrap_or_default();
        let mut queued = queued.into_iter();
        while let Some(next) = queued.next() {
            self.verify_transaction_then_handle(cx, next);
            if let Some(waiting) = self.verifications.queued.get_mut(&connection) {
                waiting.extend(queued);
                break;
            }
        }
    }
}
