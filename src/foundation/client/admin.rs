//! One admin request and its response, repeated while the error is retriable.

use crate::{
    Client, ClientRequestError, ClientRequestResult, ClientStateMachineOutput, DestinationBroker,
    OutgoingClientRequest,
};
use kafkarium_protocol::codec::{Request, Response};

/// Wait before a repetition, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 100;
/// How long to wait for a response, in milliseconds.
const TIMEOUT_MS: u64 = 10_000;

/// One admin request, which is retried until it gets a response or its deadline passes.
#[derive(Debug, Clone)]
pub struct RetryingAdminRequest {
    request: Request,
    to: DestinationBroker,
    deadline_ms: u64,
    not_before_ms: u64,
    call: u64,
    is_in_flight: bool,
    /// How it ended, once it has.
    pub outcome: Option<Result<Response, ClientRequestError>>,
}

impl RetryingAdminRequest {
    /// A request that is repeated until a moment.
    pub fn new(to: DestinationBroker, request: Request, deadline_ms: u64) -> RetryingAdminRequest {
        RetryingAdminRequest {
            request,
            to,
            deadline_ms,
            not_before_ms: 0,
            call: 0,
            is_in_flight: false,
            outcome: None,
        }
    }
}

impl Client for RetryingAdminRequest {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput::default();
        if self.outcome.is_some() || self.is_in_flight {
            return output;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return output;
        }

        self.call += 1;
        self.is_in_flight = true;
        output.requests.push(OutgoingClientRequest {
            id: self.call,
            to: self.to,
            request: self.request.clone(),
            timeout_ms: TIMEOUT_MS,
            expects_response: true,
        });
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if call != self.call {
            return;
        }
        self.is_in_flight = false;
        match result {
            ClientRequestResult::Response(response) => self.outcome = Some(Ok(*response)),
            ClientRequestResult::Failed(reason) if now_ms >= self.deadline_ms => {
                self.outcome = Some(Err(reason))
            }
            ClientRequestResult::Failed(_) => self.not_before_ms = now_ms + RETRY_BACKOFF_MS,
        }
    }
}
