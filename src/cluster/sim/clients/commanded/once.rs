//! Writes records once.
//!
//! Invariant: it ends with a result: all records, or the reason why not.

use crate::clients::ClientContext;
use kafkarium_base::time::Instant;
use kafkarium_workload::OneShotProducer;

/// How long the rest of a large batch waits, in milliseconds.
const POLL_INTERVAL_MS: u64 = 100;

/// Writes some records.
#[derive(Debug, Clone)]
pub struct SimOneShotProducer {
    pub(super) client: OneShotProducer,
    begins_at: Option<Instant>,
    /// Whether all was written, once that is known.
    pub outcome: Option<Result<(), String>>,
}

impl SimOneShotProducer {
    /// A writer that has written nothing yet.
    pub fn new(client: OneShotProducer) -> SimOneShotProducer {
        SimOneShotProducer { client, begins_at: None, outcome: None }
    }

    /// What was written.
    pub fn client(&self) -> &OneShotProducer {
        &self.client
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        self.begins_at
    }

    pub(super) fn feed_client(&mut self, cx: &ClientContext) {
        self.begins_at = None;
        self.client.queue_records(cx.now.as_millis(), cx.wall.0);
    }

    pub(super) fn collect_results(&mut self, now: Instant) {
        let outcome = self.client.collect_deliveries();
        if let Err(error) = outcome {
            self.outcome.get_or_insert(Err(error.to_string()));
        } else if self.client.summary().is_some() {
            self.outcome.get_or_insert(Ok(()));
        } else {
            // The rest of a large batch follows.
            self.begins_at = Some(now.plus_millis(POLL_INTERVAL_MS));
        }
    }
}
