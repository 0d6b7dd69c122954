//! What a handler knows about a client's request, apart from its content.

use crate::access::login::ClientPrincipalAndHost;
use crate::injection::error::InjectedError;
use crate::io::RequestToken;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::ids::ConnectionId;
use std::sync::Arc;

/// The origin and the version of a request.
#[derive(Debug, Clone)]
pub(crate) struct RequestContext {
    /// Identifies the request.
    pub token: RequestToken,
    pub connection: ConnectionId,
    pub header: RequestHeader,
    /// The client, if its access is limited.
    pub client: Option<Arc<ClientPrincipalAndHost>>,
    /// The client, if it uses a secured listener, whatever its rights are.
    pub login: Option<Arc<ClientPrincipalAndHost>>,
    /// The error that the host injects into the request.
    pub injected: Option<Box<InjectedError>>,
}
