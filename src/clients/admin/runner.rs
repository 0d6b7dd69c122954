//! Runs a command of [`super::run`] as a state machine, like those of `client/`. The console waits
//! for responses; a simulated client is driven step by step.
//!
//! At each step the command runs again from the start, with the responses so far: the first request
//! without a response is sent next. After a connection error all requests are repeated, as Kafka's
//! admin client finds the leader again.

use super::{AdminError, AdminOutcome, TopicLookup, Transport, run_with_outcome};
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult,
    ClientStateMachineOutput, DestinationBroker, OutgoingClientRequest,
};
use kafkarium_command::{Command, Reply};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use std::time::Duration;

/// The timeout of a request, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 2_000;
/// The shortest pause, in milliseconds: after each, the command runs again from the start.
const PAUSE_MS_MIN: u64 = 100;

/// A past event of the command.
#[derive(Debug, Clone)]
enum CompletedAdminCommandStep {
    Response(Box<Response>),
    Waited,
}

/// What the command needs next.
#[derive(Debug, Clone)]
enum NextAdminCommandStep {
    Send(DestinationBroker, Box<Request>),
    Pause(Duration),
}

/// Replays the past events, and stops after the last one.
struct AdminReplayTransport<'a> {
    steps: std::slice::Iter<'a, CompletedAdminCommandStep>,
    next_action: Option<NextAdminCommandStep>,
    has_time: bool,
}

impl Transport for AdminReplayTransport<'_> {
    fn send(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        match self.steps.next() {
            Some(CompletedAdminCommandStep::Response(response)) => return Ok((**response).clone()),
            Some(CompletedAdminCommandStep::Waited) => {
                panic!("the same responses lead to the same requests")
            }
            None => {
                _ = self
                    .next_action
                    .get_or_insert(NextAdminCommandStep::Send(to, Box::new(request)))
            }
        }
        Err(ClientRequestError::no_such_broker("the request is not sent yet"))
    }

    fn wait_before_retry(&mut self, pause: Duration) -> bool {
        let has_waited = self.steps.next().is_some();
        if !has_waited && self.has_time {
            self.next_action.get_or_insert(NextAdminCommandStep::Pause(pause));
        }
        has_waited
    }

    fn look_up_topic(&mut self, name: &str) -> TopicLookup {
        TopicLookup::request(name, self)
    }

    fn is_background(&self) -> bool {
        true
    }
}

/// Work that only sends requests and can be repeated: the same responses lead to the same requests.
pub trait ReplayableAdminOperation {
    /// Its result.
    type Outcome;
    fn execute(&self, transport: &mut dyn Transport) -> Self::Outcome;
    /// The result if no broker answered in time.
    fn failure_outcome(&self, error: AdminError) -> Self::Outcome;
}

impl ReplayableAdminOperation for Command {
    type Outcome = AdminOutcome;

    fn execute(&self, transport: &mut dyn Transport) -> AdminOutcome {
        run_with_outcome(self, transport)
            .unwrap_or_else(|| Reply::unavailable(format!("`{self}` is not for a cluster")).into())
    }

    fn failure_outcome(&self, error: AdminError) -> AdminOutcome {
        Reply::failed(error.reason).into()
    }
}

/// Runs an admin operation as a non-blocking client, by replaying it with the responses received so
/// far.
#[derive(Debug, Clone)]
pub struct NonBlockingAdminClient<D: ReplayableAdminOperation = Command> {
    operation: D,
    steps: Vec<CompletedAdminCommandStep>,
    deadline_ms: u64,
    not_before_ms: u64,
    request_id: u64,
    is_in_flight: bool,
    addresses: Vec<(BrokerId, String, u16)>,
    /// The result, once it is known.
    pub reply: Option<D::Outcome>,
}

impl<D: ReplayableAdminOperation> NonBlockingAdminClient<D> {
    /// A runner that retries until a deadline. `first_request_id` numbers its first request.
    pub fn new(operation: D, first_request_id: u64, deadline_ms: u64) -> NonBlockingAdminClient<D> {
        let steps = Vec::new();
        let addresses = Vec::new();
        let request_id = first_request_id;
        NonBlockingAdminClient {
            operation,
            steps,
            deadline_ms,
            not_before_ms: 0,
            request_id,
            is_in_flight: false,
            addresses,
            reply: None,
        }
    }

    /// The number for the first request of the next runner.
    pub fn next_request_id(&self) -> u64 {
        self.request_id + 1
    }

    pub fn operation(&self) -> &D {
        &self.operation
    }
}

impl<D: ReplayableAdminOperation> Client for NonBlockingAdminClient<D> {
    /// Runs the operation again from its start, with the results of the steps so far. It either
    /// ends with a reply, or names the next request or pause.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };
        if self.reply.is_some() || self.is_in_flight {
            return output;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return output;
        }

        let has_time = now_ms < self.deadline_ms;
        let mut replay =
            AdminReplayTransport { steps: self.steps.iter(), next_action: None, has_time };
        let reply = self.operation.execute(&mut replay);
        match replay.next_action {
            None => self.reply = Some(reply),
            Some(NextAdminCommandStep::Send(to, request)) => {
                self.request_id += 1;
                self.is_in_flight = true;
                let id = self.request_id;
                let timeout_ms = REQUEST_TIMEOUT_MS;
                output.requests.push(OutgoingClientRequest {
                    id,
                    to,
                    request: *request,
                    timeout_ms,
                    expects_response: true,
                });
            }
            Some(NextAdminCommandStep::Pause(pause)) => {
                let pause_ms =
                    u64::try_from(pause.as_millis()).unwrap_or(PAUSE_MS_MIN).max(PAUSE_MS_MIN);
                self.steps.push(CompletedAdminCommandStep::Waited);
                self.not_before_ms = now_ms + pause_ms;
                output.wake_at(self.not_before_ms);
            }
        }
        output
    }

    fn on_result(&mut self, now_ms: u64, request_id: u64, result: ClientRequestResult) {
        if request_id != self.request_id || !std::mem::take(&mut self.is_in_flight) {
            return;
        }
        match result {
            ClientRequestResult::Response(response) => {
                self.addresses = ClientMetadataCache::default().update(&response);
                self.steps.push(CompletedAdminCommandStep::Response(response));
            }
            ClientRequestResult::Failed(reason)
                if now_ms >= self.deadline_ms
                    || reason.may_wait_for_zookeeper
                    || reason.kind == ClientRequestErrorKind::OtherCluster =>
            {
                self.reply = Some(self.operation.failure_outcome(AdminError::no_response(reason)))
            }
            ClientRequestResult::Failed(_) => {
                self.steps.clear();
                self.not_before_ms = now_ms + PAUSE_MS_MIN;
            }
        }
    }
}
