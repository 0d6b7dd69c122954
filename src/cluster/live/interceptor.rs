//! Lets a program in this process see each request of a client, and decide what happens to it.
//! `kafkarium check` and an incident for a class use it.
//!
//! Invariants: the calls come from a broker's thread, before the broker acts. The requests of a
//! connection keep their order, also when one is held.

use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::injection::InjectedError;
use kafkarium_engine::io::RequestToken;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};

/// A client's request that has reached a broker.
pub struct InterceptedRequest<'a> {
    /// Cluster time, in milliseconds.
    pub at_ms: u64,
    pub broker: BrokerId,
    pub connection: ConnectionId,
    pub token: RequestToken,
    pub header: &'a RequestHeader,
    pub request: &'a Request,
    /// The broker's metadata.
    pub image: &'a MetadataImage,
}

/// What a broker does with a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestAction {
    Execute,
    /// It waits, and is offered again after [`LiveCluster::retry_held_requests`].
    ///
    /// [`LiveCluster::retry_held_requests`]: crate::LiveCluster::retry_held_requests
    Hold,
    Fail(InjectedError),
    /// It has no effect, and its connection is closed.
    Discard,
}

/// Sees the traffic of all clients. A call blocks its broker, so it has to be short.
pub trait RequestInterceptor: Send + Sync {
    fn on_request(&self, request: &InterceptedRequest) -> RequestAction;
    /// The response to a request that is not meant for the broker, which then does not see it.
    fn own_response(&self, _request: &Request) -> Option<Response> {
        None
    }
    /// Returns whether the client gets the response; otherwise its connection is closed. `None`:
    /// the request has no response.
    fn on_response(&self, _at_ms: u64, _token: RequestToken, _response: Option<&Response>) -> bool {
        true
    }
    /// A connection has closed. Its last requests may still follow.
    fn on_connection_closed(&self, _at_ms: u64, _connection: ConnectionId) {}
}
