//! Producer ids for idempotent producers: a broker has a block of them from the controller, and
//! requests the next block when it is used up (Kafka's `RPCProducerIdManager`). Meanwhile requests
//! wait, unless no controller answers.

use crate::io::{Ctx, RequestToken};
use kafka_protocol::messages::InitProducerIdResponse;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::AllocateProducerIdsResponse;
use std::collections::VecDeque;

/// A broker's current block of producer ids, and the requests that wait for the next block.
#[derive(Debug, Clone, Default)]
pub(crate) struct ProducerIdManager {
    next: i64,
    end: i64,
    in_flight: bool,
    not_before: Instant,
    waiting: VecDeque<RequestToken>,
    /// A coordinator, which does not wait here, found the block empty and will retry.
    is_block_requested: bool,
}

impl ProducerIdManager {
    /// The next id, if the block has one.
    pub(crate) fn next_id(&mut self) -> Option<i64> {
        (self.next < self.end).then(|| {
            self.next += 1;
            self.next - 1
        })
    }

    /// Requests a new block if this one is empty.
    pub(crate) fn request_block(&mut self) {
        self.is_block_requested |= self.next >= self.end;
    }

    /// Adds a request that waits for the next block.
    pub(crate) fn add_waiting_request(&mut self, token: RequestToken) {
        self.waiting.push_back(token);
    }

    /// Answers the waiting requests with the retriable error that Kafka returns without a block.
    pub(crate) fn fail_waiting_requests(&mut self, cx: &mut Ctx) {
        for token in self.waiting.drain(..) {
            self.is_block_requested = true;
            let response = InitProducerIdResponse::default()
                .with_error_code(ErrorCode::CoordinatorLoadInProgress.code());
            cx.respond(token, response.with_producer_epoch(-1));
        }
    }

    /// Whether to send a request to the controller now; then it counts as sent.
    pub(crate) fn poll_block_request(&mut self, now: Instant) -> bool {
        let should_send = self.needs_block() && !self.in_flight && now >= self.not_before;
        self.in_flight |= should_send;
        should_send
    }

    /// The time of the next attempt after a failure.
    pub(crate) fn next_attempt_at(&self) -> Option<Instant> {
        (self.needs_block() && !self.in_flight).then_some(self.not_before)
    }

    fn needs_block(&self) -> bool {
        self.is_block_requested || !self.waiting.is_empty()
    }

    /// Handles the controller's response. Returns the waiting requests that get an id.
    pub(crate) fn on_response(
        &mut self,
        now: Instant,
        backoff_ms: u64,
        response: Option<&AllocateProducerIdsResponse>,
    ) -> Vec<(RequestToken, i64)> {
        self.in_flight = false;
        match response {
            Some(block) if block.error == ErrorCode::None => {
                self.is_block_requested = false;
                self.next = block.first;
                self.end = block.first + i64::from(block.length);
            }
            _ => self.not_before = now.plus_millis(backoff_ms),
        }
        let mut served = Vec::new();
        while self.next < self.end {
            let Some(token) = self.waiting.pop_front() else { break };
            served.push((token, self.next));
            self.next += 1;
        }
        served
    }
}
