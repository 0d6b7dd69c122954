//! The retry rule of all admin commands, as in Kafka's admin client: after a refused or lost
//! connection, a timeout, or a moved leader or coordinator, an attempt starts again with new
//! metadata, until the deadline of the command.
//!
//! Invariants: an attempt is safe to repeat, or is run by [`retry_change`] and reads the result
//! back. If a change may have happened, the final error states that its outcome is unknown.
//!
//! If the active controller of Apache Kafka is frozen, a broker that has forwarded a change to it
//! waits for longer than the command (about 45 s on Kafka 4.4), so that outcome is unknown too.
//!
//! Not here: the deadline, and the failures that no retry may follow. A [`Transport`] has both.

use crate::{AdminError, RETRY_BACKOFF, Transport};
use kafkarium_client::DestinationBroker;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use std::time::Duration;

/// The pause after a request without a response: Kafka's `retry.backoff.ms`.
const RECONNECT_BACKOFF: Duration = Duration::from_millis(100);

/// Repeats an attempt until it succeeds, fails for good or the time is over.
pub(crate) fn with_retries<T>(
    transport: &mut dyn Transport,
    mut attempt: impl FnMut(&mut dyn Transport) -> Result<T, AdminError>,
) -> Result<T, AdminError> {
    retry_change(transport, |transport, _| attempt(transport))
}

/// The same, with the message for the user as its error.
pub(crate) fn retry_or_explain<T>(
    transport: &mut dyn Transport,
    attempt: impl Fn(&mut dyn Transport) -> Result<T, AdminError>,
) -> Result<T, String> {
    with_retries(transport, attempt).map_err(|failure| failure.into_message(transport))
}

/// Like [`with_retries`], and passes to each attempt whether an earlier one may have made the
/// change.
pub(crate) fn retry_change<T>(
    transport: &mut dyn Transport,
    mut attempt: impl FnMut(&mut dyn Transport, bool) -> Result<T, AdminError>,
) -> Result<T, AdminError> {
    let started_ms = transport.wall_ms();
    let mut may_have_changed = false;
    let mut first_failure = None;

    loop {
        let mut error = match attempt(transport, may_have_changed) {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        may_have_changed |= error.may_have_changed;
        first_failure = first_failure.or(error.first_failure.take());

        if !wait_for_retry(&error, started_ms, transport) {
            return Err(AdminError { may_have_changed, first_failure, ..error });
        }
    }
}

/// Pauses before the next attempt. False if none may follow this error.
fn wait_for_retry(
    error: &AdminError,
    started_ms: Option<i64>,
    transport: &mut dyn Transport,
) -> bool {
    // A broker that reports a timeout may still wait for ZooKeeper. Background clients handle that
    // error themselves.
    let repeats_timeout = error.code == Some(ErrorCode::RequestTimedOut)
        && !transport.is_background()
        && !transport.may_use_zookeeper();
    if !error.is_retriable && !repeats_timeout {
        return false;
    }

    let pause = if error.no_response.is_some() { RECONNECT_BACKOFF } else { RETRY_BACKOFF };
    if transport.wait_before_retry(pause) {
        transport.on_retry(error);
        return true;
    }

    let elapsed_ms =
        transport.wall_ms().zip(started_ms).map_or(0, |(now, then)| now.abs_diff(then));
    transport.wait_past_timeout(error, Duration::from_millis(elapsed_ms))
}

/// Sends a request that only reads. If any broker can answer it, it is repeated here. Otherwise the
/// caller has to find the right broker again.
///
/// # Errors
/// If there is no response.
pub fn send_read(
    transport: &mut dyn Transport,
    to: DestinationBroker,
    request: Request,
) -> Result<Response, AdminError> {
    repeat_at_any_broker(transport, to, |transport| {
        transport.send(to, request.clone()).map_err(AdminError::no_response)
    })
}

/// The same for a change that has no further effect the second time. Also returns whether an
/// attempt without a response may have made it.
///
/// # Errors
/// If there is no response.
pub fn send_idempotent_change(
    transport: &mut dyn Transport,
    request: &Request,
) -> Result<(Response, bool), AdminError> {
    retry_change(transport, |transport, may_have_changed| {
        let response = transport.send(DestinationBroker::Any, request.clone());
        Ok((response.map_err(AdminError::unanswered_change)?, may_have_changed))
    })
}

/// Repeats a single request if any broker can answer it, so that the earlier steps of its command
/// are not repeated.
pub(crate) fn repeat_at_any_broker<T>(
    transport: &mut dyn Transport,
    to: DestinationBroker,
    mut send: impl FnMut(&mut dyn Transport) -> Result<T, AdminError>,
) -> Result<T, AdminError> {
    if to == DestinationBroker::Any { with_retries(transport, send) } else { send(transport) }
}
