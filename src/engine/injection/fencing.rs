//! Fences a transactional producer at its coordinator before it gets an injected error that reports
//! this. In Kafka a successor or a timeout has done so before.
//!
//! Invariants: only the producer id and epoch of the failed request are fenced, never a successor.
//! The response waits until the coordinator has committed the new epoch, or until the attempts end.

use crate::api::request_context::RequestContext;
use crate::broker::Broker;
use crate::io::{Ctx, RequestToken};
use crate::rpc::RpcPurpose;
use crate::txn::{TRANSACTIONS_TOPIC, coordinator_of};
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_protocol::peer::{FenceProducerRequest, PeerRequest};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The pause between two requests to the coordinator, in milliseconds.
const RETRY_MS: u64 = 20;
/// How long requests are repeated, in milliseconds: longer than a failover, shorter than
/// `request.timeout.ms`.
const RETRY_MAX_MS: u64 = 15_000;

/// The producers of a request that have lost their transaction according to an error.
pub(super) fn producers_to_fence(request: &Request, error: ErrorCode) -> Vec<FenceProducerRequest> {
    use ErrorCode::{InvalidProducerEpoch, ProducerFenced};
    if !matches!(error, ProducerFenced | InvalidProducerEpoch) {
        return Vec::new();
    }

    let fence = |id: &str, producer_id, producer_epoch| FenceProducerRequest {
        transactional_id: Arc::from(id),
        producer_id,
        producer_epoch,
        has_successor: error == ProducerFenced,
    };

    let producer = match request {
        Request::Produce(request) => request.transactional_id.as_ref().and_then(|id| {
            let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
            let mut batches =
                partitions.filter_map(|data| Batch::parse_single(data.records.as_ref()?).ok());
            let header = batches.find(|batch| batch.header.is_transactional())?.header;
            Some(fence(id, header.producer_id, header.producer_epoch))
        }),
        Request::AddPartitionsToTxn(request) if !request.transactions.is_empty() => {
            let transactions = request.transactions.iter();
            return transactions
                .map(|txn| fence(&txn.transactional_id, txn.producer_id.0, txn.producer_epoch))
                .collect();
        }
        Request::AddPartitionsToTxn(request) => Some(fence(
            &request.v3_and_below_transactional_id,
            request.v3_and_below_producer_id.0,
            request.v3_and_below_producer_epoch,
        )),
        Request::InitProducerId(request) => request
            .transactional_id
            .as_ref()
            .map(|id| fence(id, request.producer_id.0, request.producer_epoch)),
        Request::AddOffsetsToTxn(request) => {
            Some(fence(&request.transactional_id, request.producer_id.0, request.producer_epoch))
        }
        Request::TxnOffsetCommit(request) => {
            Some(fence(&request.transactional_id, request.producer_id.0, request.producer_epoch))
        }
        Request::EndTxn(request) => {
            Some(fence(&request.transactional_id, request.producer_id.0, request.producer_epoch))
        }
        _ => None,
    };

    // A producer that has no id yet cannot be fenced.
    producer.into_iter().filter(|producer| producer.producer_id >= 0).collect()
}

#[derive(Debug, Clone)]
struct PendingFence {
    /// The producers that are not fenced yet. The last one is in progress.
    producers: Vec<FenceProducerRequest>,
    /// `None` after the connection has closed.
    response: Option<(ConnectionId, Response)>,
    /// `None` while a request to the coordinator is in flight.
    retry_at: Option<Instant>,
    retry_until: Instant,
}

/// The failed requests that wait for a transaction coordinator.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingFences(BTreeMap<RequestToken, PendingFence>);

impl PendingFences {
    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn next_wake(&self) -> Option<Wake> {
        let at = self.0.values().filter_map(|fence| fence.retry_at).min()?;
        Some(Wake { at, reason: "a producer is fenced" })
    }

    pub(crate) fn on_connection_closed(&mut self, closed: ConnectionId) {
        for fence in self.0.values_mut() {
            fence.response.take_if(|(connection, _)| *connection == closed);
        }
    }
}

impl Broker {
    /// Responds when the producers are fenced; at once if there are none.
    pub(super) fn fence_then_respond(
        &mut self,
        cx: &mut Ctx,
        caller: &RequestContext,
        producers: Vec<FenceProducerRequest>,
        response: Response,
    ) {
        let response = Some((caller.connection, response));
        let retry_until = cx.now.plus_millis(RETRY_MAX_MS);
        self.fences.0.insert(
            caller.token,
            PendingFence { producers, response, retry_at: None, retry_until },
        );
        self.continue_fence(cx, caller.token);
    }

    /// Asks the coordinator to fence the next producer of a request. Sends the request's response
    /// if no producer is left, or the attempts have ended.
    fn continue_fence(&mut self, cx: &mut Ctx, token: RequestToken) {
        let Some(fence) = self.fences.0.get_mut(&token) else { return };
        fence.retry_at = None;

        // Without the topic, no transactional id exists.
        let may_succeed =
            cx.now < fence.retry_until && self.image.topic_ids.contains_key(TRANSACTIONS_TOPIC);
        let next = if may_succeed { fence.producers.last().cloned() } else { None };
        let Some(request) = next else {
            if let Some((_, response)) =
                self.fences.0.remove(&token).and_then(|fence| fence.response)
            {
                cx.respond(token, response);
            }
            return;
        };

        match coordinator_of(&self.image, &request.transactional_id) {
            Some(coordinator) if coordinator != self.config.broker => {
                let timeout_ms = self.config.cluster.peer_request_timeout_ms.min(RETRY_MAX_MS / 3);
                let request = PeerRequest::FenceProducer(request);
                self.rpc.send_request(
                    cx,
                    coordinator,
                    RpcPurpose::FenceProducer(token),
                    request,
                    timeout_ms,
                );
            }
            _ => {
                let is_fenced = self.fence_producer(cx, &request) == ErrorCode::None;
                self.on_fence_result(cx, token, is_fenced);
            }
        }
    }

    /// Fences a producer that this broker coordinates. Returns an error until that is committed.
    pub(crate) fn fence_producer(
        &mut self,
        cx: &mut Ctx,
        request: &FenceProducerRequest,
    ) -> ErrorCode {
        let result = self.with_txn_coordinators(cx, |txns, cx, context| {
            txns.with_shard(cx, context, &request.transactional_id, |shard, cx, context, _| {
                shard.fence_producer(cx, context, request)
            })
        });
        result.flatten().err().unwrap_or(ErrorCode::None)
    }

    pub(crate) fn on_fence_result(&mut self, cx: &Ctx, token: RequestToken, is_fenced: bool) {
        let Some(fence) = self.fences.0.get_mut(&token) else { return };
        if is_fenced {
            fence.producers.pop();
            fence.retry_at = Some(cx.now.just_after());
        } else {
            fence.retry_at = Some(cx.now.plus_millis(RETRY_MS));
        }
    }

    pub(crate) fn continue_due_fences(&mut self, cx: &mut Ctx) {
        let due =
            self.fences.0.iter().filter(|(_, fence)| fence.retry_at.is_some_and(|at| at <= cx.now));
        for token in due.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.continue_fence(cx, token);
        }
    }
}
