//! Measures how long a read has made no progress. `consume`, `sql`, `resend` and saving
//! records all give up by this rule.
//!
//! Invariant: only the time in which the job waits for a cluster that sends nothing counts. A
//! quota, a slow network and a blocked sink are no stalls.

use crate::COMMAND_TIMEOUT;
use crate::job_outcome::JobFailure;
use kafkarium_client::{
    Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError, ConsumerErrorKind,
    OutgoingClientRequest,
};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::response_errors::for_each_failed_topic;
use std::collections::BTreeMap;
use std::time::Duration;

/// A longer pause between two checks means that the job itself has not run, in milliseconds.
const CHECK_GAP_MAX_MS: u64 = 1_000;

/// The time since the last progress of a read.
#[derive(Debug, Clone, Default)]
pub(super) struct StallTimer {
    stalled_ms: u64,
    checked_at_ms: Option<u64>,
    throttled_until_ms: u64,
    /// When each request in flight times out, by its id.
    deadlines_ms: BTreeMap<u64, u64>,
    /// The last error of a leader since the last progress.
    refusal: Option<ConsumerError>,
}

impl StallTimer {
    pub(super) fn on_request(&mut self, now_ms: u64, request: &OutgoingClientRequest) {
        self.deadlines_ms.insert(request.id, now_ms + request.timeout_ms);
    }

    pub(super) fn on_result(&mut self, now_ms: u64, call: u64, result: &ClientRequestResult) {
        self.deadlines_ms.remove(&call);
        let Some(response) = result.response() else {
            self.refusal = None;
            return;
        };

        let (error, throttle_ms) = match response {
            Response::Fetch(fetch) => (fetch.error, fetch.throttle_time_ms),
            Response::ShareFetch(fetch) => {
                (ErrorCode::from_code(fetch.error_code), fetch.throttle_time_ms)
            }
            Response::ListOffsets(_) => (ErrorCode::None, 0),
            _ => return,
        };
        let until_ms = now_ms + u64::try_from(throttle_ms).unwrap_or(0);
        self.throttled_until_ms = self.throttled_until_ms.max(until_ms);

        if !error.is_none() {
            self.refusal = to_refusal(response.api().name().to_owned(), error);
        }
        for_each_failed_topic(response, |topic, _, partition, code| {
            let resource = match (topic, partition) {
                (_, None) => topic.to_owned(),
                // The response has only the id of the topic.
                ("", Some(number)) => format!("partition {number}"),
                (_, Some(number)) => format!("{topic}-{number}"),
            };
            self.refusal = to_refusal(resource, ErrorCode::from_code(code));
        });
    }

    /// Why the read is stalled.
    pub(super) fn cause(&self) -> JobFailure {
        self.refusal.clone().map_or(JobFailure::NoLeader, JobFailure::Consumer)
    }

    /// Returns how long the read has been stalled.
    pub(super) fn check(&mut self, now_ms: u64, has_progress: bool) -> Duration {
        let elapsed_ms = now_ms - self.checked_at_ms.replace(now_ms).unwrap_or(now_ms);
        // A driver extends the timeout of a request while its response is arriving.
        let is_receiving = self.deadlines_ms.values().any(|deadline_ms| now_ms > *deadline_ms);

        if has_progress {
            self.stalled_ms = 0;
            self.refusal = None;
        } else if !is_receiving && now_ms >= self.throttled_until_ms {
            self.stalled_ms += elapsed_ms.min(CHECK_GAP_MAX_MS);
        }
        Duration::from_millis(self.stalled_ms)
    }
}

/// The error of a partition or a request, unless it only means that the broker is not its leader.
fn to_refusal(resource: String, code: ErrorCode) -> Option<ConsumerError> {
    if matches!(
        code,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
    ) {
        return None;
    }

    let message = format!("{resource}: {code}");
    Some(ConsumerError { kind: ConsumerErrorKind::Broker(code), resource: Some(resource), message })
}

/// A client that reads, with the time since its last progress.
#[derive(Debug, Clone)]
pub struct StallTimedReader<C> {
    pub reader: C,
    timer: StallTimer,
}

impl<C> StallTimedReader<C> {
    pub fn new(reader: C) -> StallTimedReader<C> {
        StallTimedReader { reader, timer: StallTimer::default() }
    }

    /// Notes whether the read has advanced since the last call.
    ///
    /// # Errors
    /// The cause, if it has been stalled for [`COMMAND_TIMEOUT`].
    pub fn check(&mut self, now_ms: u64, has_progress: bool) -> Result<(), JobFailure> {
        if self.timer.check(now_ms, has_progress) > COMMAND_TIMEOUT {
            return Err(self.timer.cause());
        }
        Ok(())
    }
}

impl<C: Client> Client for StallTimedReader<C> {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let output = self.reader.poll(now_ms);
        output.requests.iter().for_each(|request| self.timer.on_request(now_ms, request));
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.timer.on_result(now_ms, call, &result);
        self.reader.on_result(now_ms, call, result);
    }
}
