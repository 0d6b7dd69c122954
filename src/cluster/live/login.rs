//! The host's part of a login: the limits until it is complete, and the frames after SaslHandshake
//! version 0.
//!
//! Invariant: a client that does not complete its TLS handshake and its login loses its connection
//! after [`TIMEOUT`].
//!
//! Not here: credentials and mechanisms (`engine/access`).

use bytes::Bytes;
use kafka_protocol::messages::SaslAuthenticateRequest;
use kafkarium_base::secret_keys::SecureRandomKey;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{
    EncodedKafkaFrame, Request, RequestDecodeError, RequestHeader, Response, decode_request,
};
use ring::rand::{SystemRandom, generate};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The time for the TLS handshake and the login together. Kafka's clients give up after the same
/// time (`socket.connection.setup.timeout.ms`).
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
/// How often a connection checks its progress during that time.
const CHECKS: u32 = 20;

/// A new key for the nonces and the ids of delegation tokens.
pub(crate) fn random_key() -> SecureRandomKey {
    SecureRandomKey(generate(&SystemRandom::new()).expect("the system has randomness").expose())
}

/// The SASL login of a connection.
#[derive(Debug)]
pub(crate) struct BrokerConnectionSaslState {
    is_pending: AtomicBool,
    /// The client has sent SaslHandshake version 0, so its SASL messages have no Kafka header.
    is_raw: AtomicBool,
}

impl BrokerConnectionSaslState {
    /// The state of a new connection; `is_required`: its listener has SASL.
    pub(crate) fn new(is_required: bool) -> BrokerConnectionSaslState {
        BrokerConnectionSaslState {
            is_pending: AtomicBool::new(is_required),
            is_raw: AtomicBool::new(false),
        }
    }

    /// Whether the client still has to log in.
    pub(crate) fn is_pending(&self) -> bool {
        self.is_pending.load(Ordering::Acquire)
    }

    /// Marks the login as accepted by the broker. Call it before the last response is sent.
    pub(crate) fn complete(&self) {
        self.is_raw.store(false, Ordering::Release);
        self.is_pending.store(false, Ordering::Release);
    }

    /// Whether the next frame is a SASL message without a header.
    pub(crate) fn expects_raw_sasl(&self) -> bool {
        self.is_raw.load(Ordering::Acquire)
    }

    /// Decodes a frame. A raw SASL message becomes a SaslAuthenticate request.
    ///
    /// # Errors
    /// If the frame is no request that is served.
    pub(crate) fn decode_request(
        &self,
        frame: Bytes,
    ) -> Result<(RequestHeader, Request), RequestDecodeError> {
        if self.expects_raw_sasl() {
            let api = ApiKey::SaslAuthenticate;
            let header = RequestHeader {
                api,
                version: 0,
                correlation_id: 0,
                client_id: None,
                client_host: None,
            };
            return Ok((
                header,
                Request::SaslAuthenticate(
                    SaslAuthenticateRequest::default().with_auth_bytes(frame),
                ),
            ));
        }

        let (header, request) = decode_request(frame)?;
        if header.api == ApiKey::SaslHandshake && header.version == 0 && self.is_pending() {
            self.is_raw.store(true, Ordering::Release);
        }
        Ok((header, request))
    }
}

/// The response to a raw SASL message; `None` for a refusal, which the client sees only as a closed
/// connection.
pub(crate) fn encode_raw_sasl_response(response: &Response) -> Option<EncodedKafkaFrame> {
    let Response::SaslAuthenticate(response) = response else { return None };
    if response.error_code != 0 {
        return None;
    }

    let length = u32::try_from(response.auth_bytes.len()).ok()?;
    let frame = [&length.to_be_bytes()[..], &response.auth_bytes].concat();
    Some(EncodedKafkaFrame { chunks: vec![frame.into()] })
}

/// Waits until a connection has used up `timeout`, and returns the step that it has not completed.
/// It never returns once `pending_step` is `None`. Time does not count while the broker or its link
/// `is_delayed`.
pub(crate) async fn wait_login_timeout(
    timeout: Duration,
    pending_step: impl Fn() -> Option<&'static str>,
    is_delayed: impl Fn() -> bool,
) -> &'static str {
    let mut checks = 0;
    while let Some(step) = pending_step() {
        if checks == CHECKS {
            return step;
        }
        tokio::time::sleep(timeout / CHECKS).await;
        if !is_delayed() {
            checks += 1;
        }
    }
    std::future::pending().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[tokio::test]
    async fn the_timeout_does_not_count_delays_of_the_broker() {
        let checks = Cell::new(0);
        let is_delayed = || checks.replace(checks.get() + 1) < 5;
        assert_eq!(wait_login_timeout(Duration::ZERO, || Some("login"), is_delayed).await, "login");
        assert_eq!(checks.get(), CHECKS + 5);
    }
}
