//! `wait`, and how it confirms a count of records.
//!
//! A `wait` polls the cached counts of the ledger, which can be behind the logs. So it reads the
//! logs before it ends, and at its timeout.

use super::{HostQueries, HostTime, describe};
use kafkarium_base::time::Instant;
use kafkarium_command::predicate::PredicateResult;
use kafkarium_command::{ClusterPredicate, Reply};
use serde_json::json;
use std::time::Duration;

/// The pause before the logs are read again after they have contradicted the cached count, in
/// milliseconds.
const REREAD_INTERVAL_MS: u64 = 250;

/// Limits how often one `wait` reads the logs.
#[derive(Debug, Clone, Copy, Default)]
pub struct LogCheckLimiter {
    next_at: Option<Instant>,
}

impl LogCheckLimiter {
    /// Whether the logs may be read at `now`. The first time they may.
    pub fn try_acquire(&mut self, now: Instant) -> bool {
        let is_due = Some(now) >= self.next_at;
        if is_due {
            self.next_at = Some(now.plus_millis(REREAD_INTERVAL_MS));
        }
        is_due
    }
}

pub(super) fn execute_wait(
    host: &mut (impl HostQueries + HostTime),
    predicate: &ClusterPredicate,
    within: Duration,
) -> Reply {
    if let Some(reason) = predicate.never_holds_reason(|selector| host.resolve_brokers(selector)) {
        return Reply::failed(reason);
    }

    let PredicateResult { holds, observed } = host.wait_until(predicate, within);
    if holds {
        describe::note_awaited(host, predicate);
        return Reply::success_with_data(format!("{observed}."), json!({ "seen": observed }));
    }
    Reply::timed_out(format!("{predicate} is still false: {observed}"))
}
