//! Logs a client in at a broker: Kafka's requests around a SASL exchange (`SaslHandshake`,
//! `SaslAuthenticate`: KIP-43, KIP-152), as a state machine. The caller sends the frames on the
//! connection, and no other request until the login has ended.
//!
//! If a session can expire (KIP-368), the client logs in again on the same connection before it
//! does.
//!
//! Not here: the mechanisms (`sasl`), and when a login is due.

use super::sasl::{SaslClient, SaslCredentials, SaslError, SaslMechanism};
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::{RequestHeader, SaslAuthenticateRequest, SaslHandshakeRequest};
use kafka_protocol::protocol::{Encodable, StrBytes};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Response, decode_response};
use kafkarium_protocol::error::ErrorCode;
use std::fmt;

/// The version of `SaslHandshake` after which `SaslAuthenticate` follows.
const HANDSHAKE_VERSION: i16 = 1;
/// The latest supported version of `SaslAuthenticate`: the first with the lifetime of a session.
const AUTHENTICATE_VERSION: i16 = 1;
/// The headers of both requests have no tagged fields in these versions.
const REQUEST_HEADER: i16 = 1;

/// Why a login failed, without secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoginError {
    /// The listener does not have the mechanism; those that it has.
    UnsupportedMechanism(SaslMechanism, Vec<String>),
    /// The broker rejects the credentials, with its message.
    Denied(String),
    /// The authentication failed.
    Sasl(SaslError),
    /// An invalid response, or one with another error.
    InvalidResponse(String),
}

impl fmt::Display for LoginError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LoginError::UnsupportedMechanism(requested, offered) if offered.is_empty() => {
                write!(f, "it does not offer {requested}")
            }
            LoginError::UnsupportedMechanism(requested, offered) => {
                write!(f, "it does not offer {requested}, but {}", offered.join(", "))
            }
            LoginError::Denied(reason) => write!(f, "login refused: {reason}"),
            LoginError::Sasl(error) => error.fmt(f),
            LoginError::InvalidResponse(reason) => f.write_str(reason),
        }
    }
}

impl From<SaslError> for LoginError {
    fn from(error: SaslError) -> LoginError {
        LoginError::Sasl(error)
    }
}

/// The validity of a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SaslSessionLifetime {
    /// How long it is valid, in milliseconds; `None`: as long as the connection.
    pub lifetime_ms: Option<u64>,
}

/// A client's SASL login on one connection: creates the requests, and handles the responses.
pub struct SaslClientExchange {
    mechanism: SaslMechanism,
    exchange: SaslClient,
    client_id: String,
    version: i16,
    /// The next message; `None` before the mechanism is selected.
    next_message: Option<Vec<u8>>,
}

impl fmt::Debug for SaslClientExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The next message can contain the password.
        f.debug_struct("Login").field("mechanism", &self.mechanism).finish_non_exhaustive()
    }
}

impl SaslClientExchange {
    /// Starts a login. `newest_version` is the broker's latest version of `SaslAuthenticate`;
    /// `nonce` is as for [`SaslClient::new`].
    ///
    /// # Errors
    /// If the mechanism needs another type of credentials.
    pub fn new(
        mechanism: SaslMechanism,
        credentials: &SaslCredentials,
        nonce: &str,
        client_id: &str,
        newest_version: i16,
    ) -> Result<SaslClientExchange, LoginError> {
        let exchange = SaslClient::new(mechanism, credentials, nonce)?;
        let version = newest_version.clamp(0, AUTHENTICATE_VERSION);
        Ok(SaslClientExchange {
            mechanism,
            exchange,
            client_id: client_id.to_owned(),
            version,
            next_message: None,
        })
    }

    /// The next request, with its length and correlation id.
    pub fn next_request(&self, correlation_id: i32) -> Bytes {
        let (api, version) = match self.next_message {
            None => (ApiKey::SaslHandshake, HANDSHAKE_VERSION),
            Some(_) => (ApiKey::SaslAuthenticate, self.version),
        };
        let header = RequestHeader::default()
            .with_request_api_key(api.key())
            .with_request_api_version(version)
            .with_correlation_id(correlation_id)
            .with_client_id(Some(StrBytes::from_string(self.client_id.clone())));

        let mut body = BytesMut::new();
        let encoded =
            header.encode(&mut body, REQUEST_HEADER).and_then(|()| match &self.next_message {
                None => {
                    let mechanism = StrBytes::from_static_str(self.mechanism.name());
                    SaslHandshakeRequest::default()
                        .with_mechanism(mechanism)
                        .encode(&mut body, version)
                }
                Some(auth_bytes) => {
                    let auth_bytes = Bytes::copy_from_slice(auth_bytes);
                    SaslAuthenticateRequest::default()
                        .with_auth_bytes(auth_bytes)
                        .encode(&mut body, version)
                }
            });
        encoded.expect("texts of less than 32 KiB in versions that are known");

        let mut frame = BytesMut::with_capacity(body.len() + 4);
        frame.put_u32(u32::try_from(body.len()).expect("a small request"));
        frame.extend_from_slice(&body);
        frame.freeze()
    }

    /// Handles a response, without its length. `None`: another request follows.
    ///
    /// # Errors
    /// Why the login failed.
    pub fn on_response(&mut self, frame: Bytes) -> Result<Option<SaslSessionLifetime>, LoginError> {
        let broken = || {
            LoginError::InvalidResponse("the broker's answer to a login cannot be read".to_owned())
        };

        if self.next_message.is_none() {
            let decoded = decode_response(ApiKey::SaslHandshake, HANDSHAKE_VERSION, frame);
            let Ok((_, Response::SaslHandshake(response))) = decoded else { return Err(broken()) };
            return match ErrorCode::from_code(response.error_code) {
                ErrorCode::None => {
                    self.next_message = Some(self.exchange.first_message().to_vec());
                    Ok(None)
                }
                ErrorCode::UnsupportedSaslMechanism => {
                    let offered = response.mechanisms.iter().map(ToString::to_string).collect();
                    Err(LoginError::UnsupportedMechanism(self.mechanism, offered))
                }
                error => Err(LoginError::InvalidResponse(error.to_string())),
            };
        }

        let decoded = decode_response(ApiKey::SaslAuthenticate, self.version, frame);
        let Ok((_, Response::SaslAuthenticate(response))) = decoded else { return Err(broken()) };
        let error = ErrorCode::from_code(response.error_code);
        if !error.is_none() {
            let message = response
                .error_message
                .map(|message| message.to_string())
                .filter(|message| !message.is_empty());
            let message = message.unwrap_or_else(|| error.to_string());
            let reason =
                self.exchange.rejection_reason().map(|reason| format!("{message} ({reason})"));
            return Err(LoginError::Denied(reason.unwrap_or(message)));
        }

        self.next_message = self.exchange.evaluate_challenge(&response.auth_bytes)?;
        let lifetime_ms =
            u64::try_from(response.session_lifetime_ms).ok().filter(|lifetime_ms| *lifetime_ms > 0);
        Ok(self.next_message.is_none().then_some(SaslSessionLifetime { lifetime_ms }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::{
        ResponseHeader, SaslAuthenticateResponse, SaslHandshakeResponse,
    };
    use std::assert_matches;

    const RESPONSE_HEADER: i16 = 0;

    fn login(mechanism: SaslMechanism) -> SaslClientExchange {
        let credentials = SaslCredentials::Password {
            user: "ada".to_owned(),
            password: "hunter2".into(),
            is_delegation_token: false,
        };
        SaslClientExchange::new(mechanism, &credentials, "nonce", "test", 2).expect("fits")
    }

    /// A response in the format of a broker.
    fn response(body: &impl Encodable, version: i16) -> Bytes {
        let mut frame = BytesMut::new();
        ResponseHeader::default().encode(&mut frame, RESPONSE_HEADER).expect("encodes");
        body.encode(&mut frame, version).expect("encodes");
        frame.freeze()
    }

    #[test]
    fn a_handshake_that_claims_too_many_mechanisms_is_refused() {
        // A correlation id, no error, and the largest count.
        let frame = Bytes::from_static(&[0, 0, 0, 0, 0, 0, 0x7F, 0xFF, 0xFF, 0xFF]);
        let result = login(SaslMechanism::Plain).on_response(frame);
        assert_matches!(result, Err(LoginError::InvalidResponse(_)));
    }

    #[test]
    fn the_handshake_comes_before_the_exchange() {
        let mut login = login(SaslMechanism::Plain);
        let request = login.next_request(7);
        assert_eq!(
            &request[4..12],
            [0, 17, 0, 1, 0, 0, 0, 7],
            "SaslHandshake, version 1, number 7"
        );
        assert!(request.ends_with(b"\0\x05PLAIN"));
        assert_eq!(login.on_response(response(&SaslHandshakeResponse::default(), 1)), Ok(None));
        assert!(login.next_request(8).ends_with(b"\0ada\0hunter2"));
        let accepted = SaslAuthenticateResponse::default().with_session_lifetime_ms(60_000);
        assert_eq!(
            login.on_response(response(&accepted, 1)),
            Ok(Some(SaslSessionLifetime { lifetime_ms: Some(60_000) }))
        );
    }

    #[test]
    fn login_errors_have_the_brokers_message_and_no_secret() {
        let mut first = login(SaslMechanism::ScramSha256);
        let offered = SaslHandshakeResponse::default()
            .with_error_code(33)
            .with_mechanisms(vec!["PLAIN".into()]);
        let refused = first.on_response(response(&offered, 1)).expect_err("not offered");
        assert_eq!(refused.to_string(), "it does not offer SCRAM-SHA-256, but PLAIN");
        let mut second = login(SaslMechanism::Plain);
        second.on_response(response(&SaslHandshakeResponse::default(), 1)).expect("agreed");
        let message = Some(StrBytes::from_static_str("Authentication failed"));
        let denied =
            SaslAuthenticateResponse::default().with_error_code(58).with_error_message(message);
        let refused = second.on_response(response(&denied, 1)).expect_err("denied");
        assert_eq!(refused.to_string(), "login refused: Authentication failed");
        assert_eq!(format!("{second:?}"), "Login { mechanism: Plain, .. }");
        assert_matches!(
            login(SaslMechanism::Plain).on_response(Bytes::new()),
            Err(LoginError::InvalidResponse(_))
        );
    }
}
