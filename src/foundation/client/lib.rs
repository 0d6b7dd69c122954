//! Clients as pure state machines, without sockets and clocks: producer, consumer, group member,
//! admin calls, and copies between clusters (`copying/`). A driver passes responses and the time to
//! a client, and sends the requests that it returns. The same clients run over TCP
//! (`net/driver.rs`) and in the simulator.
//!
//! A client writes each request in its newest form. Both drivers convert it to a version that the
//! broker supports (`versions.rs`).
#![forbid(unsafe_code)]
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod address_rotation;
pub mod admin;
pub mod consumer;
pub mod copying;
pub mod dead_letter;
mod error;
pub mod group;
pub mod login;
pub mod member;
pub mod metadata;
pub mod producer;
mod retries;
pub mod sasl;
pub mod secret;
pub mod share;
mod throttle;
pub mod transaction;
pub mod versions;

pub use error::{ClientRequestError, ClientRequestErrorKind, ConsumerError, ConsumerErrorKind};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
pub use retries::{ReadApi, retries_read};
use std::collections::BTreeMap;

/// The receiver of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DestinationBroker {
    /// Any broker that responds.
    Any,
    /// This one.
    Broker(BrokerId),
    /// This broker on a separate connection, for requests that it may hold: responses on one
    /// connection keep their order. A JoinGroup waits until all members have joined, and a
    /// forwarded request until the controller answers.
    Coordinator(BrokerId),
}

/// A request that a state machine sends.
#[derive(Debug, Clone, PartialEq)]
pub struct OutgoingClientRequest {
    /// Its id, which the state machine never repeats.
    pub id: u64,
    /// The receiver.
    pub to: DestinationBroker,
    pub request: Request,
    /// How long to wait for the response, in milliseconds.
    pub timeout_ms: u64,
    /// Whether there is a response at all (not for Produce with acks=0). If not, the TCP driver
    /// returns an empty one once the request is written to the socket.
    pub expects_response: bool,
}

/// How a request ended.
#[derive(Debug, Clone, PartialEq)]
pub enum ClientRequestResult {
    /// With a response.
    Response(Box<Response>),
    /// Without a response (refused, reset or timed out), with the reason.
    Failed(ClientRequestError),
}

impl ClientRequestResult {
    /// The response, unless the request has failed.
    pub fn response(&self) -> Option<&Response> {
        match self {
            ClientRequestResult::Response(response) => Some(response),
            ClientRequestResult::Failed(_) => None,
        }
    }
}

/// The output of [`Client::poll`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClientStateMachineOutput {
    /// Requests to send.
    pub requests: Vec<OutgoingClientRequest>,
    /// When its next timer expires, in milliseconds of the driver's clock.
    pub wake_at_ms: Option<u64>,
    /// Brokers with new addresses, for [`DestinationBroker::Broker`].
    pub addresses: Vec<(BrokerId, String, u16)>,
    /// What it waits for, if no error of a request shows that. The driver reports a long wait.
    pub wait_reason: Option<String>,
}

impl ClientStateMachineOutput {
    /// Adds a timer. The earliest one counts.
    pub fn wake_at(&mut self, at_ms: u64) {
        self.wake_at_ms = Some(self.wake_at_ms.map_or(at_ms, |earlier| earlier.min(at_ms)));
    }

    /// Adds the output of another state machine, whose requests have other ids.
    pub fn merge(&mut self, other: ClientStateMachineOutput) {
        self.requests.extend(other.requests);
        self.addresses.extend(other.addresses);
        self.wait_reason = self.wait_reason.take().or(other.wait_reason);
        if let Some(at_ms) = other.wake_at_ms {
            self.wake_at(at_ms);
        }
    }
}

/// The requests of a state machine that wait for their results, each with its purpose.
#[derive(Debug, Clone)]
struct InFlightRequests<P> {
    pending: BTreeMap<u64, P>,
    last_id: u64,
}

impl<P> InFlightRequests<P> {
    /// No requests. The ids follow `last_id`.
    fn starting_after_id(last_id: u64) -> InFlightRequests<P> {
        InFlightRequests { pending: BTreeMap::new(), last_id }
    }

    /// Adds a request to the output. A request without a purpose gets no response.
    fn send(
        &mut self,
        output: &mut ClientStateMachineOutput,
        to: DestinationBroker,
        request: Request,
        timeout_ms: u64,
        purpose: Option<P>,
    ) {
        self.last_id += 1;
        let id = self.last_id;
        let expects_response = purpose.is_some();
        self.pending.extend(purpose.map(|purpose| (id, purpose)));
        output.requests.push(OutgoingClientRequest {
            id,
            to,
            request,
            timeout_ms,
            expects_response,
        });
    }

    fn any(&self, matches: impl Fn(&P) -> bool) -> bool {
        self.pending.values().any(matches)
    }
}

/// A client that is driven from outside.
pub trait Client {
    /// Advances the client. The driver calls it at the start, at the returned wake time, and after
    /// any input.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput;
    /// Handles the result of the request with this id.
    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult);
    /// The connection to a broker has closed, or could not be opened. Requests without a response
    /// have no other sign of that.
    fn on_disconnect(&mut self, _broker: BrokerId) {}
    /// A connection to a broker has opened. `versions` has the oldest and the newest version of
    /// each API key that the broker supports.
    fn on_api_versions(
        &mut self,
        _broker: BrokerId,
        _versions: &std::collections::BTreeMap<i16, (i16, i16)>,
    ) {
    }
}
