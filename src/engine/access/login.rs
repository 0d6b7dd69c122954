//! The login state of a connection: the requests that a client may send before its login, and when the login expires
//! (Kafka's `SaslServerAuthenticator`).
//!
//! | state | allowed requests | otherwise |
//! |---|---|---|
//! | new | ApiVersions once, SaslHandshake | the connection is closed |
//! | during an exchange | SaslAuthenticate | the connection is closed |
//! | logged in | all; SaslHandshake starts the next login (KIP-368) | |
//!
//! Invariants: a client that has to log in gets no other response before its login. Each refusal has one event.
//!
//! Deviation: for an invalid request during an exchange the connection is closed without a response.
//!
//! Not here: the frames without headers that follow SaslHandshake version 0. The host passes them as SaslAuthenticate.

use crate::engine::access::acl::Who;
use crate::engine::access::exchange::{self, Exchange, Kept, Next};
use crate::engine::access::failure::{LoginError, LoginFailure};
use crate::engine::access::{Arrival, Login, mapping, token};
use crate::engine::observe::EventKind;
use crate::engine::time::Instant;
use crate::protocol::codec::{Request, Response};
use crate::protocol::error::ErrorCode;
use crate::protocol::sasl::Mechanism;
use bytes::Bytes;
use core::net::IpAddr;
use kafka_protocol::messages::{SaslAuthenticateResponse, SaslHandshakeResponse};
use kafka_protocol::protocol::StrBytes;
use std::sync::Arc;

/// The principal of a client without a login (`KafkaPrincipal.ANONYMOUS`).
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// The minimum time between two logins, in milliseconds (`MIN_REAUTH_INTERVAL_ONE_SECOND_NANOS`).
const AGAIN_AFTER_MS: u64 = 1_000;
/// The longest session, a hundred years in milliseconds. A client chooses `exp`, and monotonic time ends after 584 years.
const LIFETIME_MAX_MS: u64 = 100 * 365 * 86_400_000;

/// The type of a client's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// None: it is `User:ANONYMOUS`.
    None,
    /// Its own password, certificate or identity provider's token.
    Own,
    /// A delegation token of the user (KIP-48).
    Delegated,
}

/// A client, as ACLs and quotas identify it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Client {
    /// Its principal, such as `User:app`.
    pub principal: String,
    /// Its address, as text.
    pub host: String,
    /// The type of its credentials.
    pub proof: Proof,
}

impl Client {
    /// A client of a listener without a login. If the host does not know its address, that is empty.
    pub fn anonymous(host: Option<IpAddr>) -> Client {
        let host = host.map(address).unwrap_or_default();
        Client { principal: ANONYMOUS.to_owned(), host, proof: Proof::None }
    }

    /// The client, as ACLs identify it.
    pub fn who(&self) -> Who<'_> {
        Who { principal: &self.principal, host: &self.host }
    }
}

/// An address as text. IPv4 addresses that came over IPv6 are shown as IPv4.
fn address(host: IpAddr) -> String {
    host.to_canonical().to_string()
}

/// The state of a connection.
#[derive(Debug, Clone)]
enum Stage {
    New {
        has_versions: bool,
    },
    Exchange(Mechanism, Exchange),
    /// It wants to log in again with another mechanism. Its next message gets the error.
    OtherMechanism(Mechanism),
    /// Its token is invalid, which is reported already. Its next message gets the error.
    Rejected,
    In,
    /// The connection is being closed.
    Out,
}

/// The result for a request.
#[derive(Debug)]
pub(super) enum Gate {
    /// The request is handled for this client.
    Serve(Arc<Client>),
    /// The request is part of the login, with this response.
    Answer(Response),
    /// The same, but the connection is closed after the response.
    LastAnswer(Response),
    /// The connection is closed without a response.
    Close,
}

/// The context of a login.
pub(super) struct Doorkeeper<'a> {
    /// Monotonic time.
    pub now: Instant,
    /// Wall time, in milliseconds.
    pub wall_ms: i64,
    /// The credentials.
    pub kept: Kept<'a>,
    /// `connections.max.reauth.ms`; 0: a login is valid for as long as the connection.
    pub max_reauth_ms: u64,
    /// Creates an unpredictable nonce.
    pub nonce: &'a mut dyn FnMut() -> String,
}

/// A connection to a secured listener.
#[derive(Debug, Clone)]
pub(super) struct Session {
    arrival: Arc<Arrival>,
    client: Arc<Client>,
    stage: Stage,
    /// The mechanism of its login.
    mechanism: Option<Mechanism>,
    /// When the login expires.
    ends_at: Option<Instant>,
    /// When its last repeated login started.
    again_at: Option<Instant>,
    /// A refusal that is not reported yet, with the requested mechanism.
    failure: Option<(Option<Mechanism>, LoginFailure)>,
}

impl Session {
    /// A new connection. `mapping_rules` determine the principal of its certificate.
    pub fn new(arrival: Arc<Arrival>, mapping_rules: &str) -> Session {
        let mut client = Client::anonymous(Some(arrival.host));
        let (mut stage, mut failure) = (Stage::In, None);
        match (&arrival.login, &arrival.certificate) {
            (Login::Sasl { .. }, _) => stage = Stage::New { has_versions: false },
            (Login::None, Some(subject)) => match mapping::name_of(subject, mapping_rules) {
                Some(name) => (client.principal, client.proof) = (format!("User:{name}"), Proof::Own),
                None => (stage, failure) = (Stage::Out, Some((None, LoginError::UnmappedCertificate.into()))),
            },
            (Login::None, None) => {}
        }
        Session { arrival, client: Arc::new(client), stage, mechanism: None, ends_at: None, again_at: None, failure }
    }

    /// The client's principal.
    pub fn principal(&self) -> &str {
        &self.client.principal
    }

    /// Whether the client may send every request.
    pub fn is_logged_in(&self) -> bool {
        matches!(self.stage, Stage::In)
    }

    /// The event for a refusal by the last call of [`Session::admit`].
    pub fn take_failure(&mut self) -> Option<EventKind> {
        let (mechanism, LoginFailure { error, user }) = self.failure.take()?;
        Some(EventKind::AuthenticationFailed { host: self.client.host.clone(), mechanism, user, error })
    }

    /// Notes a refusal for its event. A client that has logged in before is known by that login.
    fn fail(&mut self, mechanism: Option<Mechanism>, failure: impl Into<LoginFailure>) {
        let mut failure = failure.into();
        let previous = self.mechanism.and(self.client.principal.strip_prefix("User:"));
        failure.user = failure.user.or_else(|| previous.map(str::to_owned));
        self.failure = Some((mechanism, failure));
    }

    /// Checks a request before any other part of the broker.
    pub fn admit(&mut self, by: &mut Doorkeeper, version: i16, request: &Request) -> Gate {
        match (request, std::mem::replace(&mut self.stage, Stage::Out)) {
            (_, Stage::Out) => Gate::Close,
            (Request::SaslHandshake(handshake), stage) => self.shake(by, &handshake.mechanism, stage),
            (_, Stage::In) => self.serve(by.now),
            (Request::ApiVersions(_), Stage::New { has_versions: false }) => {
                self.stage = Stage::New { has_versions: true };
                Gate::Serve(Arc::clone(&self.client))
            }
            (Request::SaslAuthenticate(said), Stage::Exchange(mechanism, exchange)) => {
                self.hear(by, version, &said.auth_bytes, mechanism, exchange)
            }
            (Request::SaslAuthenticate(_), Stage::OtherMechanism(wanted)) => {
                self.fail(Some(wanted), LoginError::MechanismChanged);
                let was = self.mechanism.map_or("none", Mechanism::name);
                refused(format!(
                    "SASL mechanism '{wanted}' requested by client is not supported for re-authentication of mechanism '{was}'"
                ))
            }
            (Request::SaslAuthenticate(_), Stage::Rejected) => refused(token::INVALID.to_owned()),
            (_, Stage::Rejected) => Gate::Close,
            _ => {
                self.fail(None, LoginError::UnexpectedRequest);
                Gate::Close
            }
        }
    }

    fn serve(&mut self, now: Instant) -> Gate {
        if self.ends_at.is_some_and(|end| end < now) {
            self.fail(self.mechanism, LoginError::SessionExpired);
            return Gate::Close;
        }
        self.stage = Stage::In;
        Gate::Serve(Arc::clone(&self.client))
    }

    /// Handles SaslHandshake, which selects a mechanism.
    fn shake(&mut self, by: &Doorkeeper, wanted: &str, stage: Stage) -> Gate {
        let is_again = matches!(stage, Stage::In);
        let Login::Sasl { mechanisms } = &self.arrival.login else { return self.serve(by.now) };
        let answer = |error: ErrorCode, mechanisms: &[Mechanism]| {
            let names = mechanisms.iter().map(|mechanism| StrBytes::from_static_str(mechanism.name())).collect();
            let answer = SaslHandshakeResponse::default().with_error_code(error.code()).with_mechanisms(names);
            Response::SaslHandshake(answer)
        };
        match stage {
            // A login that does not expire is not repeated: the request is handled like any other.
            Stage::In if self.ends_at.is_none() => return self.serve(by.now),
            Stage::In if self.again_at.is_some_and(|last| by.now < last.plus_millis(AGAIN_AFTER_MS)) => {
                return self.serve(by.now);
            }
            Stage::In => self.again_at = Some(by.now),
            Stage::New { .. } => {}
            _ => {
                self.fail(None, LoginError::UnexpectedRequest);
                return Gate::LastAnswer(answer(ErrorCode::IllegalSaslState, &[]));
            }
        }
        let spoken: Vec<Mechanism> = mechanisms.iter().copied().filter(|one| Exchange::begin(*one).is_some()).collect();
        let found = spoken.iter().copied().find(|mechanism| mechanism.name() == wanted);
        let Some((mechanism, exchange)) = found.and_then(|found| Some((found, Exchange::begin(found)?))) else {
            self.fail(wanted.parse().ok(), LoginError::UnsupportedMechanism);
            return Gate::LastAnswer(answer(ErrorCode::UnsupportedSaslMechanism, &spoken));
        };
        self.stage = match is_again && self.mechanism != Some(mechanism) {
            true => Stage::OtherMechanism(mechanism),
            false => Stage::Exchange(mechanism, exchange),
        };
        Gate::Answer(answer(ErrorCode::None, &spoken))
    }

    /// Handles SaslAuthenticate, which continues the exchange.
    fn hear(
        &mut self,
        by: &mut Doorkeeper,
        version: i16,
        said: &[u8],
        mechanism: Mechanism,
        exchange: Exchange,
    ) -> Gate {
        let answer = |bytes: Vec<u8>| SaslAuthenticateResponse::default().with_auth_bytes(Bytes::from(bytes));
        let (user, last, until_ms, proof) = match exchange.answer(said, &by.kept, &(by.nonce)(), by.wall_ms) {
            Ok(Next::Challenge(challenge, exchange)) => {
                self.stage = Stage::Exchange(mechanism, exchange);
                return Gate::Answer(answer(challenge).into());
            }
            Ok(Next::Known { user, last, until_ms, proof }) => (user, last, until_ms, proof),
            // The client gets a challenge first (RFC 7628, 3.2.2), and may close the connection at once.
            Err(failure) if mechanism == Mechanism::OauthBearer => {
                self.fail(Some(mechanism), failure);
                self.stage = Stage::Rejected;
                return Gate::Answer(answer(token::INVALID.into()).into());
            }
            Err(failure) => {
                let message = exchange::error_message(mechanism, failure.error, self.mechanism.is_some());
                self.fail(Some(mechanism), failure);
                return refused(message);
            }
        };
        let principal = format!("User:{user}");
        if self.mechanism.is_some() && self.client.principal != principal {
            self.fail(Some(mechanism), LoginError::PrincipalChanged.of(&user));
            let name = |principal: &str| principal.replacen(':', ".", 1);
            let (was, is) = (name(&self.client.principal), name(&principal));
            return refused(format!("Cannot change principals during re-authentication from {was}: {is}"));
        }
        self.client = Arc::new(Client { principal, host: self.client.host.clone(), proof });
        self.mechanism = Some(mechanism);
        let of_proof = until_ms.map(|until_ms| u64::try_from(until_ms - by.wall_ms).unwrap_or(0));
        let of_broker = Some(by.max_reauth_ms).filter(|most_ms| *most_ms > 0);
        let lifetime_ms = of_proof.into_iter().chain(of_broker).min().map(|ms| ms.min(LIFETIME_MAX_MS));
        self.ends_at = lifetime_ms.map(|lifetime_ms| by.now.plus_millis(lifetime_ms));
        self.stage = Stage::In;
        let mut answer = answer(last);
        if version >= 1 {
            answer.session_lifetime_ms = i64::try_from(lifetime_ms.unwrap_or(0)).unwrap_or(i64::MAX);
        }
        Gate::Answer(answer.into())
    }
}

fn refused(words: String) -> Gate {
    let answer = SaslAuthenticateResponse::default().with_error_code(ErrorCode::SaslAuthenticationFailed.code());
    Gate::LastAnswer(answer.with_error_message(Some(StrBytes::from_string(words))).into())
}
