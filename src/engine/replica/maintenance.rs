//! Regular work on logs: retention, checkpoints, expired producers, and the choice of logs for
//! compaction.
//!
//! Invariants: a change of a log, its high watermark or its settings marks it, and a round handles
//! only marked logs and those whose time has come, so idle partitions without producers cost
//! nothing. A step applies retention to a limited number of logs, and the same holds for regular
//! checkpoints. The expiry of producers visits all logs with producers in one step, and the memory
//! limit visits all logs.

use super::partition::{LogCleanupDeadlines, Replica, RetentionDeadline};
use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::controller::configs::producer_id_expiration_ms;
use crate::io::{Ctx, LogReadError};
use crate::log::CleaningPriority;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// How often changed logs write their checkpoints, in milliseconds: recovery after a crash reads
/// what was written since.
pub(super) const LOG_CHECKPOINT_INTERVAL_MS: u64 = 30_000;
/// A store above its limit deletes more than the excess: its deletable bytes, divided by this.
const EXTRA_DELETION_DIVISOR: u64 = 16;

/// The logs that are due for retention, compaction, a checkpoint or the expiry of producers, now or
/// later.
#[derive(Debug, Clone, Default)]
pub(super) struct LogMaintenanceSchedule {
    /// Logs that were touched since the last check, each once.
    touched: Vec<PartitionId>,
    /// By the time at which old records expire: of topics with a retention of their own, and of the
    /// others.
    own_retention: BTreeSet<(i64, PartitionId)>,
    retention: BTreeSet<(i64, PartitionId)>,
    /// Logs that are worth cleaning, the one that needs it most last.
    cleaning: BTreeSet<(CleaningPriority, PartitionId)>,
    /// By the wall time at which a log may become worth cleaning without a write.
    cleaning_checks: BTreeSet<(i64, PartitionId)>,
    /// Logs with producers.
    with_producers: BTreeSet<PartitionId>,
    /// Logs of which the store does not have everything that recovery needs.
    needs_checkpoint: BTreeSet<PartitionId>,
}

impl LogMaintenanceSchedule {
    /// The logs by the time at which records expire: of topics with a retention of their own, or of
    /// the others.
    fn retention_queue(&mut self, is_own: bool) -> &mut BTreeSet<(i64, PartitionId)> {
        if is_own { &mut self.own_retention } else { &mut self.retention }
    }

    /// Marks a log whose content or settings have changed.
    pub(crate) fn mark_log_changed(&mut self, id: PartitionId, replica: &mut Replica) {
        replica.log.set_high_watermark(replica.high_watermark);
        if !replica.deadlines.is_touched {
            replica.deadlines.is_touched = true;
            self.touched.push(id);
        }
    }

    /// Removes a log from the queues in which these deadlines have put it.
    fn unschedule(&mut self, id: PartitionId, deadlines: &LogCleanupDeadlines) {
        if let Some(RetentionDeadline { is_own, due_ms }) = deadlines.retention {
            self.retention_queue(is_own).remove(&(due_ms, id));
        }
        if let Some(priority) = deadlines.cleaning {
            self.cleaning.remove(&(priority, id));
        }
        if let Some(at) = deadlines.cleaning_check_ms {
            self.cleaning_checks.remove(&(at, id));
        }
    }

    /// Puts a log into the queue for each of its deadlines.
    fn schedule(&mut self, id: PartitionId, deadlines: &LogCleanupDeadlines) {
        if let Some(RetentionDeadline { is_own, due_ms }) = deadlines.retention {
            self.retention_queue(is_own).insert((due_ms, id));
        }
        self.cleaning.extend(deadlines.cleaning.map(|priority| (priority, id)));
        self.cleaning_checks.extend(deadlines.cleaning_check_ms.map(|at| (at, id)));
    }

    /// A replica was removed.
    pub(crate) fn remove(&mut self, id: PartitionId, replica: &Replica) {
        self.unschedule(id, &replica.deadlines);
        self.with_producers.remove(&id);
        self.needs_checkpoint.remove(&id);
    }
}

/// Adds a partition to a set, or removes it.
fn set_membership(members: &mut BTreeSet<PartitionId>, id: PartitionId, is_member: bool) {
    if is_member {
        members.insert(id);
    } else {
        members.remove(&id);
    }
}

impl Replica {
    /// When the log is next due for retention and for compaction, in its present state.
    fn maintenance_deadlines(&self, wall: WallTime) -> LogCleanupDeadlines {
        let is_own = self.config.has_own_retention;
        let is_compacted = self.config.cleanup_compact && self.leader_epoch >= 0;
        let log = is_compacted.then_some(&self.log);
        LogCleanupDeadlines {
            is_touched: false,
            retention: self
                .log
                .retention_due_ms(&self.config)
                .map(|due_ms| RetentionDeadline { is_own, due_ms }),
            cleaning: log
                .and_then(|log| log.cleaning_priority(wall, self.high_watermark, &self.config)),
            cleaning_check_ms: log.and_then(|log| log.next_cleaning_check_ms(wall, &self.config)),
        }
    }

    /// The offset after the oldest batches that together have at least `bytes`, but not beyond the
    /// high watermark.
    fn offset_after_oldest_bytes(&self, cx: &Ctx, bytes: u128) -> Result<i64, LogReadError> {
        let mut skipped = 0_u128;
        let mut offset = self.log.start_offset();
        cx.log_reader().scan_headers(self.log.id(), offset, &mut |header| {
            if skipped >= bytes || header.next_offset() > self.high_watermark {
                return ControlFlow::Break(());
            }
            skipped += header.batch_size() as u128;
            offset = header.next_offset();
            ControlFlow::Continue(())
        })?;
        Ok(offset)
    }
}

impl ReplicaManager {
    /// Marks a log whose content or settings have changed.
    pub(crate) fn mark_for_maintenance(&mut self, id: PartitionId) {
        if let Some(replica) = self.partitions.get_mut(&id) {
            self.maintenance.mark_log_changed(id, replica);
        }
    }

    /// Finds the next work of the touched logs.
    fn reschedule_log_maintenance(&mut self, cx: &Ctx) {
        for id in std::mem::take(&mut self.maintenance.touched) {
            let Some(replica) = self.partitions.get_mut(&id) else { continue };
            replica.log.remove_replicated_transactions(replica.high_watermark);

            self.maintenance.unschedule(id, &replica.deadlines);
            replica.deadlines = replica.maintenance_deadlines(cx.wall);
            self.maintenance.schedule(id, &replica.deadlines);

            let has_producer_state = replica.log.has_producers() || !replica.guards.is_empty();
            set_membership(&mut self.maintenance.with_producers, id, has_producer_state);
            set_membership(
                &mut self.maintenance.needs_checkpoint,
                id,
                replica.log.needs_checkpoint(),
            );
        }
    }

    /// After a round: the next one, at once if there was more than a portion to do.
    fn schedule_maintenance_round(
        &mut self,
        now: Instant,
        interval_ms: u64,
        timer: ReplicaManagerTimer,
        is_done: bool,
    ) {
        self.timers
            .set(if is_done { now.plus_millis(interval_ms) } else { now.just_after() }, timer);
    }

    /// Deletes old records (`LogManager.cleanupLogs`) on leaders and followers, each by itself. One
    /// round is for topics with a retention of their own, another for the rest.
    pub(super) fn run_retention(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        is_own: bool,
    ) {
        let (interval_ms, timer) = if is_own {
            (env.config.own_retention_check_interval_ms, ReplicaManagerTimer::OwnRetention)
        } else {
            (env.config.retention_check_interval_ms, ReplicaManagerTimer::Retention)
        };

        self.reschedule_log_maintenance(cx);
        let wall_ms = cx.wall.0;
        let due =
            self.maintenance.retention_queue(is_own).iter().take_while(|(at, _)| *at <= wall_ms);
        let mut due: Vec<PartitionId> =
            due.map(|(_, id)| *id).take(env.config.partitions_per_step).collect();
        due.sort_unstable();

        let mut moved = Vec::new();
        for id in &due {
            let Some(replica) = self.partitions.get_mut(id) else { continue };
            if replica.log.apply_retention(cx, replica.high_watermark, &replica.config).is_some() {
                moved.push(*id);
            } else if let Some(deadline) = replica.deadlines.retention.take() {
                // Other replicas lack the old records: the next high watermark marks it again.
                self.maintenance.retention_queue(is_own).remove(&(deadline.due_ms, *id));
            }
        }

        let is_done = due.len() < env.config.partitions_per_step;
        self.schedule_maintenance_round(cx.now, interval_ms, timer, is_done);

        for id in moved {
            self.on_log_start_moved(cx, id);
            self.complete_deletion_waits(cx, env, id);
        }
    }

    /// A store with a limit (`--memory-limit`) is too full: deletes the oldest records below the
    /// high watermark, from each log by its size, and a sixteenth of all more than necessary, so
    /// that this is rare.
    pub(super) fn enforce_memory_limit(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        let excess = cx.log_reader().bytes_over_limit();
        // Until the metadata is current, compacted topics are not known.
        if excess == 0 || !self.is_metadata_current {
            return;
        }
        // What compaction keeps is state, not history: no limit deletes it.
        let is_deletable = |replica: &Replica| replica.config.cleanup_delete;

        let sizes = self.partitions.iter().filter(|(_, replica)| is_deletable(replica));
        let total: u64 = sizes.map(|(_, replica)| replica.log.size_bytes()).sum();
        if total == 0 {
            return;
        }

        let bytes_to_delete = u128::from(excess + total / EXTRA_DELETION_DIVISOR);
        let mut moved = Vec::new();
        for (id, replica) in self.partitions.iter_mut().filter(|(_, replica)| is_deletable(replica))
        {
            let share = bytes_to_delete * u128::from(replica.log.size_bytes()) / u128::from(total);
            // The next fetch reports what cannot be read.
            let Ok(start_offset) = replica.offset_after_oldest_bytes(cx, share) else { continue };
            if replica.log.advance_start_offset(cx, start_offset) {
                moved.push(*id);
            }
        }

        for id in moved {
            self.on_log_start_moved(cx, id);
            self.complete_deletion_waits(cx, env, id);
        }
    }

    /// Completes the recovery of all logs, before any of them has a role. It waits for the
    /// metadata, which may have a longer `producer.id.expiration.ms` than the static configuration.
    pub(super) fn complete_log_recovery(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        let expiration_ms = producer_id_expiration_ms(env.image, env.config, env.broker);
        for (_, replica) in self.partitions.iter_mut() {
            replica.log.complete_recovery(cx, expiration_ms);
        }
    }

    /// Removes producers that were inactive for `producer.id.expiration.ms`.
    pub(super) fn expire_producers(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        let interval_ms = env.config.producer_id_expiration_check_interval_ms;
        self.timers.set(cx.now.plus_millis(interval_ms), ReplicaManagerTimer::Producers);
        self.reschedule_log_maintenance(cx);

        let expiration_ms = producer_id_expiration_ms(env.image, env.config, env.broker);
        for id in self.maintenance.with_producers.clone() {
            let Some(replica) = self.partitions.get_mut(&id) else { continue };
            replica.log.expire_producers(cx, expiration_ms);
            replica.guards.remove_idle();
            self.mark_for_maintenance(id);
        }
    }

    /// Up to `max_logs` changed logs write their checkpoints. The others follow in the next steps.
    pub(super) fn write_log_checkpoints(&mut self, cx: &mut Ctx, max_logs: usize) {
        self.reschedule_log_maintenance(cx);
        let portion: Vec<PartitionId> =
            self.maintenance.needs_checkpoint.iter().copied().take(max_logs).collect();
        for id in portion {
            self.maintenance.needs_checkpoint.remove(&id);
            if let Some(replica) = self.partitions.get_mut(&id) {
                replica.log.checkpoint_if_changed(cx);
            }
        }

        let is_done = self.maintenance.needs_checkpoint.is_empty();
        self.schedule_maintenance_round(
            cx.now,
            LOG_CHECKPOINT_INTERVAL_MS,
            ReplicaManagerTimer::LogCheckpoints,
            is_done,
        );
    }

    /// The log that needs compaction most, if one does.
    pub(super) fn dirtiest_log(&mut self, cx: &Ctx) -> Option<PartitionId> {
        // Time alone may have changed the priority of these logs.
        while let Some(&(at, id)) = self.maintenance.cleaning_checks.first()
            && at <= cx.wall.0
        {
            self.maintenance.cleaning_checks.pop_first();
            if let Some(replica) = self.partitions.get_mut(&id) {
                replica.deadlines.cleaning_check_ms = None;
            }
            self.mark_for_maintenance(id);
        }

        self.reschedule_log_maintenance(cx);
        self.maintenance.cleaning.last().map(|(_, id)| *id)
    }

    /// A log is skipped until it is touched again.
    pub(super) fn skip_cleaning(&mut self, id: PartitionId) {
        if let Some(priority) =
            self.partitions.get_mut(&id).and_then(|replica| replica.deadlines.cleaning.take())
        {
            self.maintenance.cleaning.remove(&(priority, id));
        }
    }
}
