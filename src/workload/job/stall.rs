//! Measures how long a read has made no progress.
//!
//! Invariant: only the time in which the job waits for a cluster that sends nothing counts. A
//! quota, a slow network and a blocked sink are no stalls.

use kafkarium_client::{ClientRequestResult, OutgoingClientRequest};
use kafkarium_protocol::codec::Response;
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
}

impl StallTimer {
    pub(super) fn on_request(&mut self, now_ms: u64, request: &OutgoingClientRequest) {
        self.deadlines_ms.insert(request.id, now_ms + request.timeout_ms);
    }

    pub(super) fn on_result(&mut self, now_ms: u64, call: u64, result: &ClientRequestResult) {
        self.deadlines_ms.remove(&call);
        if let ClientRequestResult::Response(response) = result
            && let Response::Fetch(fetch) = &**response
        {
            let until_ms = now_ms + u64::try_from(fetch.throttle_time_ms).unwrap_or(0);
            self.throttled_until_ms = self.throttled_until_ms.max(until_ms);
        }
    }

    /// Returns how long the read has been stalled.
    pub(super) fn check(&mut self, now_ms: u64, has_progress: bool) -> Duration {
        let elapsed_ms = now_ms - self.checked_at_ms.replace(now_ms).unwrap_or(now_ms);
        // A driver extends the timeout of a request while its response is arriving.
        let is_receiving = self.deadlines_ms.values().any(|deadline_ms| now_ms > *deadline_ms);

        if has_progress {
            self.stalled_ms = 0;
        } else if !is_receiving && now_ms >= self.throttled_until_ms {
            self.stalled_ms += elapsed_ms.min(CHECK_GAP_MAX_MS);
        }
        Duration::from_millis(self.stalled_ms)
    }
}
