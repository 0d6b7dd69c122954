//! Authentication and authorization of clients.
//!
//! The host announces a connection to a secured listener with [`Input::ConnectionOpened`](crate::engine::io::Input::ConnectionOpened). Every other
//! connection is from the plain listener: its principal is `User:ANONYMOUS`, and it needs no login.
//!
//! | file | contents |
//! |---|---|
//! | `login.rs`, `exchange.rs`, `token.rs`, `signed.rs` | logins with SASL |
//! | `failure.rs`, `random.rs` | why a login fails; nonces and ids that no client may predict |
//! | `mapping.rs` | the principal of a certificate |
//! | `refusals.rs` | which client lacks which right, as events |
//! | `acl.rs` | the decision of ACLs, as a pure function that works for any cluster |
//! | `rules/` | the operations that each request needs |
//! | `image.rs`, `scram.rs`, `delegation.rs` | ACLs, SCRAM credentials and delegation tokens in the metadata |
//!
//! Without an authorizer and a secured listener, a broker checks nothing.
//!
//! Messages between brokers are not checked. The broker that gets a client's request checks it before it forwards it to the controller.
//!
//! Not here: TLS, sockets and files. The host ends TLS and reads the certificate's name.

pub mod acl;
pub mod delegation;
mod exchange;
pub mod failure;
pub(in crate::engine) mod filter;
pub mod image;
pub(in crate::engine) mod login;
pub mod mapping;
pub mod random;
pub(in crate::engine) mod refusals;
pub(in crate::engine) mod rules;
pub mod scram;
pub mod signed;
mod token;

use crate::engine::access::acl::{Operation, ResourceType};
use crate::engine::access::exchange::Kept;
use crate::engine::access::login::{Client, Doorkeeper, Gate, Session};
use crate::engine::access::refusals::{Refusal, Refusals};
use crate::engine::access::rules::{Admission, Rights};
use crate::engine::api::Caller;
use crate::engine::config::ClusterConfig;
use crate::engine::controller::image::MetadataImage;
use crate::engine::io::{Ctx, Effect, RequestToken};
use crate::protocol::codec::{Request, Response};
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::ConnectionId;
pub use crate::protocol::sasl::Mechanism;
use crate::sorted::LargeMap;
use core::net::IpAddr;
use std::cell::RefCell;
use std::sync::Arc;

/// The origin of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Arrival {
    /// The name of the listener in `listeners`, such as `EXTERNAL`.
    pub listener: String,
    /// The client's address.
    pub host: IpAddr,
    /// The login that the listener requires.
    pub login: Login,
    /// The distinguished name of the client's certificate, if TLS has verified one.
    pub certificate: Option<String>,
}

/// The login of a listener's clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Login {
    /// None: a client is its certificate's subject, or `User:ANONYMOUS`.
    None,
    /// With SASL (`SASL_PLAINTEXT`, `SASL_SSL`).
    Sasl {
        /// The mechanisms that the listener allows (`sasl.enabled.mechanisms`).
        mechanisms: Vec<Mechanism>,
    },
}

/// The clients of a broker, and the requests whose responses have to be checked.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct Access {
    /// Connections to secured listeners.
    sessions: LargeMap<ConnectionId, Session>,
    /// Admitted requests whose responses are checked before they are sent.
    awaited: LargeMap<RequestToken, Awaited>,
    refusals: Refusals,
}

#[derive(Debug, Clone)]
struct Awaited {
    connection: ConnectionId,
    client: Arc<Client>,
    /// The version of request and response.
    version: i16,
    /// The errors of the request's removed parts.
    refused: Option<Response>,
}

impl Access {
    /// Adds a connection to a secured listener.
    pub fn opened(&mut self, connection: ConnectionId, arrival: Arc<Arrival>, config: &ClusterConfig) {
        self.sessions.insert(connection, Session::new(arrival, &config.ssl_principal_mapping_rules));
    }

    /// The principal of a connection's client; `None` on the plain listener.
    pub fn principal(&self, connection: ConnectionId) -> Option<&str> {
        self.sessions.get(&connection).map(Session::principal)
    }

    /// Whether a connection to a secured listener has completed its login.
    pub fn is_logged_in(&self, connection: ConnectionId) -> bool {
        self.sessions.get(&connection).is_some_and(Session::is_logged_in)
    }

    /// Removes a closed connection.
    pub fn closed(&mut self, connection: ConnectionId) {
        self.sessions.remove(&connection);
        self.awaited.retain(|_, awaited| awaited.connection != connection);
    }

    /// Checks a request before it is handled, and returns it if it is allowed. `None`: it was answered, or its connection will be closed.
    pub fn admit(
        &mut self,
        cx: &mut Ctx,
        image: &MetadataImage,
        config: &ClusterConfig,
        mut caller: Caller,
        mut request: Request,
    ) -> Option<(Caller, Request)> {
        let (token, connection, version) = (caller.token, caller.connection, caller.header.version);
        let client = match self.sessions.get_mut(&connection) {
            // On the plain listener without restrictions nothing is looked up or allocated.
            None if !config.has_authorizer || config.access.super_users.contains(login::ANONYMOUS) => {
                return Some((caller, request));
            }
            None => Arc::new(Client::anonymous(caller.header.client_host)),
            Some(session) => {
                let (now, wall_ms) = (cx.now, cx.wall.0);
                let tokens = config.clients.tokens.key.as_ref().map(|key| (&image.access.tokens, key));
                let kept = Kept { users: &image.access.users, tokens, signed: config.clients.signed_tokens.as_deref() };
                let max_reauth_ms = config.access.connections_max_reauth_ms;
                let nonce = &mut || config.clients.random_key.nonce(cx.rng);
                let gate =
                    session.admit(&mut Doorkeeper { now, wall_ms, kept, max_reauth_ms, nonce }, version, &request);
                session.take_failure().into_iter().for_each(|event| cx.emit(event));
                match gate {
                    Gate::Serve(client) => client,
                    Gate::Answer(answer) => {
                        cx.respond(token, answer);
                        return None;
                    }
                    Gate::LastAnswer(answer) => {
                        cx.respond(token, answer);
                        cx.push(Effect::CloseConnection(connection));
                        return None;
                    }
                    Gate::Close => {
                        cx.push(Effect::CloseConnection(connection));
                        return None;
                    }
                }
            }
        };
        caller.login = Some(Arc::clone(&client));
        if !config.has_authorizer || config.access.super_users.contains(&client.principal) {
            return Some((caller, request));
        }
        let lacking = RefCell::new(None);
        let rights = Rights { image, config, client: &client, lacking: Some(&lacking) };
        let admission = rules::admit(&mut request, &rights, version);
        if let Some(refusal) = lacking.take().filter(|_| !matches!(admission, Admission::Whole)) {
            self.refusals.note(cx.now, &client, refusal).into_iter().for_each(|event| cx.emit(event));
        }
        let refused = match admission {
            Admission::Whole => None,
            Admission::Partly(refused) => Some(refused),
            Admission::Refused(answer) => {
                refuse(cx, &caller, &request, answer);
                return None;
            }
        };
        self.awaited.insert(token, Awaited { connection, client: Arc::clone(&client), version, refused });
        caller.client = Some(client);
        Some((caller, request))
    }

    /// Checks the responses of a step before they are sent.
    pub fn review(&mut self, cx: &mut Ctx, image: &MetadataImage, config: &ClusterConfig) {
        let (mut closing, mut reports) = (Vec::new(), Vec::new());
        for effect in cx.effects().iter_mut() {
            match effect {
                Effect::Respond { token, response } => {
                    if let Some(Awaited { client, version, refused, .. }) = self.awaited.remove(token) {
                        let rights = Rights { image, config, client: &client, lacking: None };
                        rules::review(response, refused, &rights, version);
                        reports.extend(unreadable(response, &rights).map(|refusal| (client, refusal)));
                    }
                }
                Effect::NoResponse { token } => {
                    let awaited = self.awaited.remove(token);
                    closing.extend(awaited.filter(|awaited| awaited.refused.is_some()).map(|one| one.connection));
                }
                _ => {}
            }
        }
        cx.effects().extend(closing.into_iter().map(Effect::CloseConnection));
        for (client, refusal) in reports {
            self.refusals.note(cx.now, &client, refusal).into_iter().for_each(|event| cx.emit(event));
        }
    }
}

/// A topic that a fetch may not read. Only the response shows it, as requests omit a session's partitions.
fn unreadable(response: &Response, rights: &Rights) -> Option<Refusal> {
    let error = ErrorCode::TopicAuthorizationFailed;
    let (name, id) = match response {
        Response::Fetch(reply) => {
            let topic = reply.topics.iter().find(|topic| topic.partitions.iter().any(|one| one.error == error))?;
            (topic.name.as_str(), topic.id.0)
        }
        Response::ShareFetch(reply) => {
            let mut topics = reply.responses.iter();
            ("", topics.find(|topic| topic.partitions.iter().any(|one| one.error_code == error.code()))?.topic_id)
        }
        Response::ShareAcknowledge(reply) => {
            let mut topics = reply.responses.iter();
            ("", topics.find(|topic| topic.partitions.iter().any(|one| one.error_code == error.code()))?.topic_id)
        }
        _ => return None,
    };
    let name = rights.topic_name(name, id)?.to_owned();
    Some(Refusal { operation: Operation::Read, resource: ResourceType::Topic, name, is_denied: false })
}

/// Refuses a request. With acks=0, the client only notices that its connection is closed (`KafkaApis.handleProduceRequest`).
fn refuse(cx: &mut Ctx, &Caller { token, connection, .. }: &Caller, request: &Request, answer: Response) {
    if matches!(request, Request::Produce(request) if request.acks == 0) {
        cx.push(Effect::NoResponse { token });
        cx.push(Effect::CloseConnection(connection));
    } else {
        cx.respond(token, answer);
    }
}

#[cfg(test)]
mod tests;
