//! Authentication and authorization of clients.
//!
//! The host announces a connection to a secured listener with
//! [`Input::ConnectionOpened`](crate::io::Input::ConnectionOpened). Every other connection is from
//! the plain listener: its principal is `User:ANONYMOUS`, and it needs no login.
//!
//! | file | contents |
//! |---|---|
//! | `login.rs`, `sasl_exchange.rs`, `oauthbearer.rs`, `jwt.rs` | logins with SASL |
//! | `failure.rs` | why a login fails |
//! | `denials.rs` | which client lacks which right, as events |
//! | `rules/` | the operations that each request needs |
//! | `image.rs`, `scram.rs`, `delegation.rs` | ACLs, SCRAM credentials and delegation tokens in the metadata |
//!
//! Without an authorizer and a secured listener, a broker checks nothing.
//!
//! Messages between brokers are not checked. The broker that gets a client's request checks it
//! before it forwards it to the controller.
//!
//! Not here: the decision of ACLs and the principal of a certificate (`base`), and TLS, sockets and
//! files. The host ends TLS and reads the certificate's name.

pub mod delegation;
pub(crate) mod denials;
pub mod failure;
pub(crate) mod filter;
pub(crate) mod image;
pub mod jwt;
pub(crate) mod login;
mod oauthbearer;
pub(crate) mod rules;
mod sasl_exchange;
pub mod scram;

use crate::access::denials::{AclDenial, DenialEventLimiter};
use crate::access::login::{AuthContext, AuthSession, ClientPrincipalAndHost, SaslRequestDecision};
use crate::access::rules::{Authorizer, AuthzResult};
use crate::access::sasl_exchange::SaslVerificationSources;
use crate::api::request_context::RequestContext;
use crate::controller::image::MetadataImage;
use crate::io::{Ctx, Effect, RequestToken};
pub use crate::io::{ListenerAuth, SecuredConnectionInfo};
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::ConnectionId;
pub use kafkarium_protocol::sasl::SaslMechanism;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The type of a client's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginCredentialKind {
    /// None: it is `User:ANONYMOUS`.
    None,
    /// Its own password, certificate or identity provider's token.
    Own,
    /// A delegation token of the user (KIP-48).
    Delegated,
}

/// The authentication and authorization state of a broker: the sessions of its connections, and the
/// requests whose responses have to be filtered.
#[derive(Debug, Clone, Default)]
pub(crate) struct BrokerAccessControl {
    /// Connections to secured listeners.
    sessions: BTreeMap<ConnectionId, AuthSession>,
    /// Admitted requests whose responses are checked before they are sent.
    response_filters: BTreeMap<RequestToken, ResponseAuthzContext>,
    denials: DenialEventLimiter,
}

/// What is needed to filter the response of an authorized request, and to add the errors of its
/// denied parts.
#[derive(Debug, Clone)]
struct ResponseAuthzContext {
    connection: ConnectionId,
    client: Arc<ClientPrincipalAndHost>,
    /// The version of request and response.
    version: i16,
    /// The errors of the request's removed parts.
    denied_parts: Option<Response>,
}

impl BrokerAccessControl {
    /// Adds a connection to a secured listener.
    pub(crate) fn on_connection_opened(
        &mut self,
        connection: ConnectionId,
        info: Arc<SecuredConnectionInfo>,
        config: &ClusterConfig,
    ) {
        self.sessions
            .insert(connection, AuthSession::new(info, &config.ssl_principal_mapping_rules));
    }

    /// The principal of a connection's client; `None` on the plain listener.
    pub(crate) fn principal(&self, connection: ConnectionId) -> Option<&str> {
        self.sessions.get(&connection).map(AuthSession::principal)
    }

    /// Whether a connection to a secured listener has completed its login.
    pub(crate) fn is_logged_in(&self, connection: ConnectionId) -> bool {
        self.sessions.get(&connection).is_some_and(AuthSession::is_logged_in)
    }

    /// Removes a closed connection.
    pub(crate) fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.sessions.remove(&connection);
        self.response_filters.retain(|_, pending| pending.connection != connection);
    }

    /// Checks a request before it is handled, and returns it if it is allowed. `None`: it was
    /// answered, or its connection will be closed.
    pub(crate) fn authorize_request(
        &mut self,
        cx: &mut Ctx,
        image: &MetadataImage,
        config: &ClusterConfig,
        jwt_validator: Option<&jwt::JwtValidator>,
        mut caller: RequestContext,
        mut request: Request,
    ) -> Option<(RequestContext, Request)> {
        let token = caller.token;
        let connection = caller.connection;
        let version = caller.header.version;

        let client = match self.sessions.get_mut(&connection) {
            // On the plain listener without restrictions nothing is looked up or allocated.
            None if !config.has_authorizer
                || config.access.super_users.contains(login::ANONYMOUS) =>
            {
                return Some((caller, request));
            }
            None => Arc::new(ClientPrincipalAndHost::anonymous(caller.header.client_host)),
            Some(session) => {
                check_login(cx, image, config, jwt_validator, session, &caller, &request)?
            }
        };
        caller.login = Some(Arc::clone(&client));
        if !config.has_authorizer || config.access.super_users.contains(&client.principal) {
            return Some((caller, request));
        }

        let last_denial = RefCell::new(None);
        let rights = Authorizer { image, config, client: &client, last_denial: Some(&last_denial) };
        let admission = rules::authorize(&mut request, &rights, version);
        // A request can be allowed although a check has failed, because another right is enough.
        if let Some(denial) = last_denial.take()
            && !matches!(admission, AuthzResult::Allowed)
            && let Some(event) = self.denials.event_unless_recent(cx.now, &client, denial)
        {
            cx.emit(event);
        }

        let denied_parts = match admission {
            AuthzResult::Allowed => None,
            AuthzResult::Partial(denied_parts) => Some(denied_parts),
            AuthzResult::Denied(response) => {
                reject_request(cx, &caller, &request, response);
                return None;
            }
        };
        self.response_filters.insert(
            token,
            ResponseAuthzContext { connection, client: Arc::clone(&client), version, denied_parts },
        );
        caller.client = Some(client);
        Some((caller, request))
    }

    /// Removes from the responses of a step what their clients must not see, and adds the errors of
    /// the denied parts of their requests.
    pub(crate) fn filter_responses(
        &mut self,
        cx: &mut Ctx,
        image: &MetadataImage,
        config: &ClusterConfig,
    ) {
        let mut closing = Vec::new();
        let mut reports = Vec::new();
        for effect in cx.effects_mut().iter_mut() {
            match effect {
                Effect::Respond { token, response } => {
                    if let Some(ResponseAuthzContext { client, version, denied_parts, .. }) =
                        self.response_filters.remove(token)
                    {
                        let rights =
                            Authorizer { image, config, client: &client, last_denial: None };
                        rules::filter_response(response, denied_parts, &rights, version);
                        if let Some(denial) = find_fetch_denial(response, &rights) {
                            reports.push((client, denial));
                        }
                    }
                }
                Effect::NoResponse { token } => {
                    // With acks=0, the client only notices that its connection is closed.
                    if let Some(pending) = self.response_filters.remove(token)
                        && pending.denied_parts.is_some()
                    {
                        closing.push(pending.connection);
                    }
                }
                _ => {}
            }
        }

        cx.effects_mut().extend(closing.into_iter().map(Effect::CloseConnection));
        for (client, denial) in reports {
            if let Some(event) = self.denials.event_unless_recent(cx.now, &client, denial) {
                cx.emit(event);
            }
        }
    }
}

/// Checks a request against the login state of its connection, and returns the client to handle it
/// for. `None`: it was answered as a part of the login, or the connection will be closed.
fn check_login(
    cx: &mut Ctx,
    image: &MetadataImage,
    config: &ClusterConfig,
    jwt_validator: Option<&jwt::JwtValidator>,
    session: &mut AuthSession,
    caller: &RequestContext,
    request: &Request,
) -> Option<Arc<ClientPrincipalAndHost>> {
    let tokens = config.clients.tokens.key.as_ref().map(|key| (&image.access.tokens, key));
    let mut context = AuthContext {
        now: cx.now,
        wall_ms: cx.wall.0,
        credentials: SaslVerificationSources { users: &image.access.users, tokens, jwt_validator },
        max_reauth_ms: config.access.connections_max_reauth_ms,
        nonce: &mut || config.clients.random_key.generate_nonce(cx.rng),
    };

    let decision = session.check_request(&mut context, caller.header.version, request);
    if let Some(event) = session.take_failure_event() {
        cx.emit(event);
    }

    match decision {
        SaslRequestDecision::Serve(client) => return Some(client),
        SaslRequestDecision::Respond(response) => cx.respond(caller.token, response),
        SaslRequestDecision::RespondAndClose(response) => {
            cx.respond(caller.token, response);
            cx.push_effect(Effect::CloseConnection(caller.connection));
        }
        SaslRequestDecision::Close => cx.push_effect(Effect::CloseConnection(caller.connection)),
    }
    None
}

/// A topic that a fetch may not read. Only the response shows it, as requests omit a session's
/// partitions.
fn find_fetch_denial(response: &Response, rights: &Authorizer) -> Option<AclDenial> {
    let error = ErrorCode::TopicAuthorizationFailed;
    let (name, id) =
        match response {
            Response::Fetch(reply) => {
                let topic = reply
                    .topics
                    .iter()
                    .find(|topic| topic.partitions.iter().any(|one| one.error == error))?;
                (topic.name.as_str(), topic.id.0)
            }
            Response::ShareFetch(reply) => {
                let topic = reply.responses.iter().find(|topic| {
                    topic.partitions.iter().any(|one| one.error_code == error.code())
                })?;
                ("", topic.topic_id)
            }
            Response::ShareAcknowledge(reply) => {
                let topic = reply.responses.iter().find(|topic| {
                    topic.partitions.iter().any(|one| one.error_code == error.code())
                })?;
                ("", topic.topic_id)
            }
            _ => return None,
        };

    let name = rights.topic_name(name, id)?.to_owned();
    let has_deny_acl = rights.has_deny_acl(Operation::Read, ResourceType::Topic, &name);
    Some(AclDenial {
        operation: Operation::Read,
        resource: ResourceType::Topic,
        name,
        has_deny_acl,
    })
}

/// Refuses a request. With acks=0, the client only notices that its connection is closed
/// (`KafkaApis.handleProduceRequest`).
fn reject_request(
    cx: &mut Ctx,
    &RequestContext { token, connection, .. }: &RequestContext,
    request: &Request,
    response: Response,
) {
    if matches!(request, Request::Produce(request) if request.acks == 0) {
        cx.push_effect(Effect::NoResponse { token });
        cx.push_effect(Effect::CloseConnection(connection));
    } else {
        cx.respond(token, response);
    }
}

#[cfg(test)]
pub(crate) mod tests;
