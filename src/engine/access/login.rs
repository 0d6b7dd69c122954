//! The login state of a connection: the requests that a client may send before its login, and when
//! the login expires (Kafka's `SaslServerAuthenticator`).
//!
//! | state | allowed requests | otherwise |
//! |---|---|---|
//! | new | ApiVersions once, SaslHandshake | the connection is closed |
//! | during an exchange | SaslAuthenticate | the connection is closed |
//! | logged in | all; SaslHandshake starts the next login (KIP-368) | |
//!
//! Invariants: a client that has to log in gets no other response before its login. Each login that
//! is refused here has one event. A login that the client abandons, or that exceeds the host's time
//! limit, has none.
//!
//! Deviation: for an invalid request during an exchange the connection is closed without a
//! response.
//!
//! Not here: the frames without headers that follow SaslHandshake version 0. The host passes them
//! as SaslAuthenticate.

use crate::access::failure::{LoginError, RejectedClientLogin};
use crate::access::sasl_exchange::{
    self, SaslServerState, SaslStepResult, SaslVerificationSources,
};
use crate::access::{ListenerAuth, LoginCredentialKind, SecuredConnectionInfo, oauthbearer};
use crate::observe::EventKind;
use bytes::Bytes;
use core::net::IpAddr;
use kafka_protocol::messages::{SaslAuthenticateResponse, SaslHandshakeResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::AclPrincipalAndHost;
use kafkarium_base::principal_mapping;
use kafkarium_base::time::Instant;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::sasl::SaslMechanism;
use std::sync::Arc;

/// The principal of a client without a login (`KafkaPrincipal.ANONYMOUS`).
pub(crate) const ANONYMOUS: &str = "User:ANONYMOUS";

/// The minimum time between two logins, in milliseconds (`MIN_REAUTH_INTERVAL_ONE_SECOND_NANOS`).
const MIN_REAUTH_INTERVAL_MS: u64 = 1_000;
/// The longest session, a hundred years in milliseconds. A client chooses `exp`, and monotonic time
/// ends after 584 years.
const LIFETIME_MAX_MS: u64 = 100 * 365 * 86_400_000;

/// A client, as ACLs and quotas identify it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientPrincipalAndHost {
    /// Its principal, such as `User:app`.
    pub principal: String,
    /// Its address, as text.
    pub host: String,
    /// The type of its credentials.
    pub credential_kind: LoginCredentialKind,
}

impl ClientPrincipalAndHost {
    /// A client of a listener without a login. If the host does not know its address, that is
    /// empty.
    pub fn anonymous(host: Option<IpAddr>) -> ClientPrincipalAndHost {
        let host = host.map(format_address).unwrap_or_default();
        ClientPrincipalAndHost {
            principal: ANONYMOUS.to_owned(),
            host,
            credential_kind: LoginCredentialKind::None,
        }
    }

    /// The client, as ACLs identify it.
    pub(crate) fn as_acl_client(&self) -> AclPrincipalAndHost<'_> {
        AclPrincipalAndHost { principal: &self.principal, host: &self.host }
    }
}

/// An address as text. IPv4 addresses that came over IPv6 are shown as IPv4.
fn format_address(host: IpAddr) -> String {
    host.to_canonical().to_string()
}

/// The state of a connection.
#[derive(Debug, Clone)]
enum ConnectionAuthenticationState {
    New {
        has_versions: bool,
    },
    Exchange(SaslMechanism, SaslServerState),
    /// It wants to log in again with another mechanism. Its next message gets the error.
    MechanismMismatch(SaslMechanism),
    /// Its token is invalid, which is reported already. Its next message gets the error.
    Rejected,
    Authenticated,
    /// The connection is being closed.
    Closing,
}

/// The result for a request.
#[derive(Debug)]
pub(super) enum SaslRequestDecision {
    /// The request is handled for this client.
    Serve(Arc<ClientPrincipalAndHost>),
    /// The request is part of the login, with this response.
    Respond(Response),
    /// The same, but the connection is closed after the response.
    RespondAndClose(Response),
    /// The connection is closed without a response.
    Close,
}

/// The context of a login.
pub(super) struct AuthContext<'a> {
    /// Monotonic time.
    pub now: Instant,
    /// Wall time, in milliseconds.
    pub wall_ms: i64,
    pub credentials: SaslVerificationSources<'a>,
    /// `connections.max.reauth.ms`; 0: a login is valid for as long as the connection.
    pub max_reauth_ms: u64,
    /// Creates an unpredictable nonce.
    pub nonce: &'a mut dyn FnMut() -> String,
}

/// A connection to a secured listener.
#[derive(Debug, Clone)]
pub(super) struct AuthSession {
    info: Arc<SecuredConnectionInfo>,
    client: Arc<ClientPrincipalAndHost>,
    state: ConnectionAuthenticationState,
    /// The mechanism of its login.
    mechanism: Option<SaslMechanism>,
    /// When the login expires.
    expires_at: Option<Instant>,
    /// When its last repeated login started.
    last_reauth_at: Option<Instant>,
    /// A failure that is not reported yet, with the requested mechanism.
    failure: Option<(Option<SaslMechanism>, RejectedClientLogin)>,
}

impl AuthSession {
    /// A new connection. `mapping_rules` determine the principal of its certificate.
    pub(crate) fn new(info: Arc<SecuredConnectionInfo>, mapping_rules: &str) -> AuthSession {
        let mut client = ClientPrincipalAndHost::anonymous(Some(info.host));
        let mut state = ConnectionAuthenticationState::Authenticated;
        let mut failure = None;
        match (&info.auth, &info.certificate) {
            (ListenerAuth::Sasl { .. }, _) => {
                state = ConnectionAuthenticationState::New { has_versions: false }
            }
            (ListenerAuth::None, Some(subject)) => {
                match principal_mapping::map_to_user_name(subject, mapping_rules) {
                    Some(name) => {
                        client.principal = format!("User:{name}");
                        client.credential_kind = LoginCredentialKind::Own;
                    }
                    None => {
                        state = ConnectionAuthenticationState::Closing;
                        failure = Some((None, LoginError::UnmappedCertificate.into()));
                    }
                }
            }
            (ListenerAuth::None, None) => {}
        }

        AuthSession {
            info,
            client: Arc::new(client),
            state,
            mechanism: None,
            expires_at: None,
            last_reauth_at: None,
            failure,
        }
    }

    /// The client's principal.
    pub(crate) fn principal(&self) -> &str {
        &self.client.principal
    }

    /// Whether the client may send every request.
    pub(crate) fn is_logged_in(&self) -> bool {
        matches!(self.state, ConnectionAuthenticationState::Authenticated)
    }

    /// The event for a failure in the last call of [`AuthSession::check_request`].
    pub(crate) fn take_failure_event(&mut self) -> Option<EventKind> {
        let (mechanism, RejectedClientLogin { error, user }) = self.failure.take()?;
        Some(EventKind::AuthenticationFailed {
            host: self.client.host.clone(),
            mechanism,
            user,
            error,
        })
    }

    /// Records a failure for its event. A client that has logged in before is known by that login.
    fn record_failure(
        &mut self,
        mechanism: Option<SaslMechanism>,
        failure: impl Into<RejectedClientLogin>,
    ) {
        let mut failure = failure.into();
        let previous = self.mechanism.and(self.client.principal.strip_prefix("User:"));
        failure.user = failure.user.or_else(|| previous.map(str::to_owned));
        self.failure = Some((mechanism, failure));
    }

    /// Checks a request before any other part of the broker.
    pub(crate) fn check_request(
        &mut self,
        context: &mut AuthContext,
        version: i16,
        request: &Request,
    ) -> SaslRequestDecision {
        // The connection closes unless the handling of the request sets another state.
        let state = std::mem::replace(&mut self.state, ConnectionAuthenticationState::Closing);

        match (request, state) {
            (_, ConnectionAuthenticationState::Closing) => SaslRequestDecision::Close,
            (Request::SaslHandshake(handshake), state) => {
                self.on_handshake(context, &handshake.mechanism, state)
            }
            (_, ConnectionAuthenticationState::Authenticated) => {
                self.serve_unless_expired(context.now)
            }
            (
                Request::ApiVersions(_),
                ConnectionAuthenticationState::New { has_versions: false },
            ) => {
                self.state = ConnectionAuthenticationState::New { has_versions: true };
                SaslRequestDecision::Serve(Arc::clone(&self.client))
            }
            (
                Request::SaslAuthenticate(message),
                ConnectionAuthenticationState::Exchange(mechanism, exchange),
            ) => self.on_authenticate(context, version, &message.auth_bytes, mechanism, exchange),
            (
                Request::SaslAuthenticate(_),
                ConnectionAuthenticationState::MechanismMismatch(requested),
            ) => {
                self.record_failure(Some(requested), LoginError::MechanismChanged);
                let previous = self.mechanism.map_or("none", SaslMechanism::name);
                reject_login(format!(
                    "SASL mechanism '{requested}' requested by client is not supported for \
                     re-authentication of mechanism '{previous}'"
                ))
            }
            (Request::SaslAuthenticate(_), ConnectionAuthenticationState::Rejected) => {
                reject_login(oauthbearer::INVALID_TOKEN_RESPONSE.to_owned())
            }
            (_, ConnectionAuthenticationState::Rejected) => SaslRequestDecision::Close,
            _ => {
                self.record_failure(None, LoginError::UnexpectedRequest);
                SaslRequestDecision::Close
            }
        }
    }

    fn serve_unless_expired(&mut self, now: Instant) -> SaslRequestDecision {
        if self.expires_at.is_some_and(|end| end < now) {
            self.record_failure(self.mechanism, LoginError::SessionExpired);
            return SaslRequestDecision::Close;
        }

        self.state = ConnectionAuthenticationState::Authenticated;
        SaslRequestDecision::Serve(Arc::clone(&self.client))
    }

    /// Handles SaslHandshake, which selects a mechanism.
    fn on_handshake(
        &mut self,
        context: &AuthContext,
        requested: &str,
        state: ConnectionAuthenticationState,
    ) -> SaslRequestDecision {
        let is_reauth = matches!(state, ConnectionAuthenticationState::Authenticated);
        let ListenerAuth::Sasl { mechanisms } = &self.info.auth else {
            return self.serve_unless_expired(context.now);
        };
        let response = |error: ErrorCode, mechanisms: &[SaslMechanism]| {
            let names = mechanisms
                .iter()
                .map(|mechanism| StrBytes::from_static_str(mechanism.name()))
                .collect();
            let response = SaslHandshakeResponse::default()
                .with_error_code(error.code())
                .with_mechanisms(names);
            Response::SaslHandshake(response)
        };

        match state {
            // A login that does not expire is not repeated: the request is handled like any other.
            ConnectionAuthenticationState::Authenticated if self.expires_at.is_none() => {
                return self.serve_unless_expired(context.now);
            }
            ConnectionAuthenticationState::Authenticated
                if self
                    .last_reauth_at
                    .is_some_and(|last| context.now < last.plus_millis(MIN_REAUTH_INTERVAL_MS)) =>
            {
                return self.serve_unless_expired(context.now);
            }
            ConnectionAuthenticationState::Authenticated => self.last_reauth_at = Some(context.now),
            ConnectionAuthenticationState::New { .. } => {}
            _ => {
                self.record_failure(None, LoginError::UnexpectedRequest);
                return SaslRequestDecision::RespondAndClose(response(
                    ErrorCode::IllegalSaslState,
                    &[],
                ));
            }
        }

        let supported: Vec<SaslMechanism> =
            mechanisms.iter().copied().filter(|one| SaslServerState::new(*one).is_some()).collect();
        let found = supported.iter().copied().find(|mechanism| mechanism.name() == requested);
        let Some((mechanism, exchange)) =
            found.and_then(|found| Some((found, SaslServerState::new(found)?)))
        else {
            self.record_failure(requested.parse().ok(), LoginError::UnsupportedMechanism);
            return SaslRequestDecision::RespondAndClose(response(
                ErrorCode::UnsupportedSaslMechanism,
                &supported,
            ));
        };

        self.state = if is_reauth && self.mechanism != Some(mechanism) {
            ConnectionAuthenticationState::MechanismMismatch(mechanism)
        } else {
            ConnectionAuthenticationState::Exchange(mechanism, exchange)
        };
        SaslRequestDecision::Respond(response(ErrorCode::None, &supported))
    }

    /// Handles SaslAuthenticate, which continues the exchange.
    fn on_authenticate(
        &mut self,
        context: &mut AuthContext,
        version: i16,
        auth_bytes: &[u8],
        mechanism: SaslMechanism,
        exchange: SaslServerState,
    ) -> SaslRequestDecision {
        let response = |bytes: Vec<u8>| {
            SaslAuthenticateResponse::default().with_auth_bytes(Bytes::from(bytes))
        };
        let is_reauth = self.mechanism.is_some();

        let nonce = (context.nonce)();
        let step =
            exchange.handle_message(auth_bytes, &context.credentials, &nonce, context.wall_ms);
        let (user, final_message, until_ms, credential_kind) = match step {
            Ok(SaslStepResult::Challenge(challenge, exchange)) => {
                self.state = ConnectionAuthenticationState::Exchange(mechanism, exchange);
                return SaslRequestDecision::Respond(response(challenge).into());
            }
            Ok(SaslStepResult::Authenticated {
                user,
                final_message,
                until_ms,
                credential_kind,
            }) => (user, final_message, until_ms, credential_kind),
            // The client gets a challenge first (RFC 7628, 3.2.2), and may close the connection at
            // once.
            Err(failure) if mechanism == SaslMechanism::OauthBearer => {
                self.record_failure(Some(mechanism), failure);
                self.state = ConnectionAuthenticationState::Rejected;
                return SaslRequestDecision::Respond(
                    response(oauthbearer::INVALID_TOKEN_RESPONSE.into()).into(),
                );
            }
            Err(failure) => {
                let message =
                    sasl_exchange::login_failure_message(mechanism, failure.error, is_reauth);
                self.record_failure(Some(mechanism), failure);
                return reject_login(message);
            }
        };

        let principal = format!("User:{user}");
        if is_reauth && self.client.principal != principal {
            self.record_failure(
                Some(mechanism),
                LoginError::PrincipalChanged.into_user_failure(&user),
            );
            let name = |principal: &str| principal.replacen(':', ".", 1);
            let before = name(&self.client.principal);
            let after = name(&principal);
            return reject_login(format!(
                "Cannot change principals during re-authentication from {before}: {after}"
            ));
        }

        self.client = Arc::new(ClientPrincipalAndHost {
            principal,
            host: self.client.host.clone(),
            credential_kind,
        });
        self.mechanism = Some(mechanism);
        let lifetime_ms = session_lifetime_ms(context, until_ms);
        self.expires_at = lifetime_ms.map(|lifetime_ms| context.now.plus_millis(lifetime_ms));
        self.state = ConnectionAuthenticationState::Authenticated;

        let mut response = response(final_message);
        if version >= 1 {
            response.session_lifetime_ms =
                i64::try_from(lifetime_ms.unwrap_or(0)).unwrap_or(i64::MAX);
        }
        SaslRequestDecision::Respond(response.into())
    }
}

/// How long a login is valid: until its credential expires at the wall time `until_ms`, and at most
/// for `connections.max.reauth.ms`. `None` if neither limits it.
fn session_lifetime_ms(context: &AuthContext, until_ms: Option<i64>) -> Option<u64> {
    let credential_ms =
        until_ms.map(|until_ms| u64::try_from(until_ms - context.wall_ms).unwrap_or(0));
    let max_reauth_ms = (context.max_reauth_ms > 0).then_some(context.max_reauth_ms);
    let shortest_ms = credential_ms.into_iter().chain(max_reauth_ms).min()?;
    Some(shortest_ms.min(LIFETIME_MAX_MS))
}

fn reject_login(reason: String) -> SaslRequestDecision {
    let response = SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::SaslAuthenticationFailed.code());
    SaslRequestDecision::RespondAndClose(
        response.with_error_message(Some(StrBytes::from_string(reason))).into(),
    )
}
