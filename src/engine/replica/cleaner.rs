//! Chooses the next log to compact, and its speed (Kafka's `LogCleaner` thread,
//! `LogCleanerManager.grabFilthiestCompactedLog`).
//!
//! Invariants: one log at a time, a small part in each step, with a pause after it, so that
//! requests of clients do not wait. Leaders and followers compact their own logs, so two replicas
//! can differ in the removed records, but not in those that both have. A log that cannot be read is
//! skipped until its replica is repaired.

use super::timers::{ReplicaManagerTimer, nonzero_interval_ms};
use super::{ReplicaManager, ReplicaManagerContext};
use crate::controller::configs::cleaner_backoff_ms;
use crate::io::Ctx;
use crate::log::{CleaningPass, CleaningStepResult};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeSet;
use std::ops::Range;

/// The pause after each slice, in milliseconds, so that cleaning takes a small part of a broker's
/// time.
const PAUSE_MS: u64 = 3;
/// The pause while the store is full.
const STORE_FULL_PAUSE_MS: u64 = 100;

/// The cleaner of a broker.
#[derive(Debug, Clone, Default)]
pub(super) struct LogCleaner {
    in_progress: Option<(PartitionId, CleaningPass)>,
    /// Logs that could not be read.
    pub(super) unreadable: BTreeSet<PartitionId>,
    /// The pause for `log.cleaner.backoff.ms`, while no log needs compaction.
    backoff: Option<Range<Instant>>,
}

impl ReplicaManager {
    /// Cleans a slice of the current log, or looks for a log to clean.
    pub(super) fn run_cleaner_step(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        self.cleaner.backoff = None;
        let pause_ms = match self.cleaner.in_progress.take() {
            Some(_) if !env.config.cleaner_enabled => None,
            Some((id, cleaning)) if !cx.log_reader().has_write_capacity() => {
                self.cleaner.in_progress = Some((id, cleaning));
                Some(STORE_FULL_PAUSE_MS)
            }
            Some((id, cleaning)) => self.continue_cleaning(cx, id, cleaning).then_some(PAUSE_MS),
            None if env.config.cleaner_enabled && self.begin_cleaning(cx) => Some(PAUSE_MS),
            None => None,
        };

        match pause_ms {
            Some(pause_ms) => {
                self.timers.set(cx.now.plus_millis(pause_ms), ReplicaManagerTimer::Cleaner)
            }
            None => self.back_off_cleaner(cx.now, env),
        }
    }

    /// Lets the cleaner wait until `log.cleaner.backoff.ms` after `since`.
    pub(super) fn back_off_cleaner(&mut self, since: Instant, env: &ReplicaManagerContext) {
        let backoff_ms = cleaner_backoff_ms(env.image, env.config, env.broker);
        let until = since.plus_millis(nonzero_interval_ms(backoff_ms));
        self.cleaner.backoff = Some(since..until);
        self.timers.set(until, ReplicaManagerTimer::Cleaner);
    }

    /// Applies a new `log.cleaner.backoff.ms` to the current pause too.
    pub(super) fn reconfigure_cleaner(&mut self, env: &ReplicaManagerContext) {
        if let Some(backoff) = self.cleaner.backoff.take() {
            self.timers.cancel(backoff.end, ReplicaManagerTimer::Cleaner);
            self.back_off_cleaner(backoff.start, env);
        }
    }

    /// Cleans the next slice of a pass. Returns whether to continue at once, with this log or the
    /// next.
    fn continue_cleaning(
        &mut self,
        cx: &mut Ctx,
        id: PartitionId,
        mut cleaning: CleaningPass,
    ) -> bool {
        self.mark_for_maintenance(id);

        // The pass is dropped if the log has begun to move, is gone, or is no longer compacted.
        if self.is_moving(id) {
            return true;
        }
        let Some(replica) =
            self.partitions.get_mut(&id).filter(|replica| replica.config.cleanup_compact)
        else {
            return true;
        };

        let config = std::sync::Arc::clone(&replica.config);
        match replica.log.continue_cleaning(cx, &mut cleaning, &config) {
            Ok(CleaningStepResult::InProgress) => self.cleaner.in_progress = Some((id, cleaning)),
            Ok(CleaningStepResult::Done(_)) => {}
            Ok(CleaningStepResult::Aborted) => return false,
            Err(error) => {
                ReplicaManager::on_read_error(cx, &error);
                self.cleaner.unreadable.insert(id);
            }
        }
        true
    }

    /// The damaged part of a log is gone, so it can be compacted again.
    pub(super) fn resume_cleaning(&mut self, cx: &Ctx, id: PartitionId) {
        if cx.has_mutant(Mutant::RepairedLogNotCompacted) {
            return;
        }
        if self.cleaner.unreadable.remove(&id) {
            self.mark_for_maintenance(id);
        }
    }

    /// Starts with the log that needs it most. Returns false if none does.
    fn begin_cleaning(&mut self, cx: &Ctx) -> bool {
        while let Some(id) = self.dirtiest_log(cx) {
            if self.cleaner.unreadable.contains(&id) || self.is_moving(id) {
                self.skip_cleaning(id);
            } else if let Some(replica) = self.partitions.get(&id) {
                let cleaning =
                    replica.log.begin_cleaning(cx, replica.high_watermark, &replica.config);
                self.cleaner.in_progress = Some((id, cleaning));
                return true;
            }
        }
        false
    }
}
