//! Moves replicas between the log directories of their broker (KIP-113; Kafka's
//! `ReplicaAlterLogDirsThread`): a future log in the other directory gets the batches of the
//! current one, and takes its place when it has all of them.
//!
//! Invariants:
//! - A future log has a mark in its directory, a named value that is written before the log. Of
//!   several logs of a partition without a mark, the latest is the current one.
//! - The future log has the same batches as the current one, up to its end. What is truncated in
//!   one is truncated in the other before more is copied. Meanwhile the log is not compacted
//!   (`LogManager.abortAndPauseCleaning`).
//! - The last batches are copied in the step in which the future log takes its place, with the
//!   state of the old log. The old log is deleted when that step is synced, because a power loss
//!   can cost only one of the directories its last writes.
//! - A step copies a small part, with a pause after it, so that requests of clients do not wait.
//!
//! After a restart the logs are compared first, because a crash can cost the current one records
//! that the future one has.

use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::controller::configs::broker_config_value;
use crate::io::{Ctx, LogReadError, LogReader, StorageOp, StoreLogSummary};
use crate::log::PartitionLog;
use crate::log::future_marker::future_log_ids;
pub use crate::log::future_marker::{current_logs, future_marker_key, parse_future_marker_key};
use crate::mutate::Mutate;
use crate::observe::EventKind;
use bytes::Bytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::{LogDirNumber, LogId, PartitionId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{Bound, ControlFlow};

/// The most that a step copies, in bytes.
const SLICE_BYTES: u32 = 128 * 1024;
/// How much more a step compares than it copies.
const COMPARED_FACTOR: u64 = 16;
/// The setting that limits the copies of a broker, in bytes per second. `kafka-reassign-partitions`
/// sets it.
const RATE_CONFIG: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
/// How often a changed limit is noticed, in milliseconds.
const RATE_CHECK_MS: u64 = 1_000;
/// The pause after each step, in milliseconds.
const PAUSE_MS: u64 = 3;
/// The pause if nothing can be copied: the store is full, or the log is damaged.
const BLOCKED_PAUSE_MS: u64 = 100;

/// The offsets that a future log has.
#[derive(Debug, Clone, Copy)]
struct CopiedOffsets {
    start: i64,
    /// The offset after the last record.
    end: i64,
}

/// A future log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FutureLog {
    pub log: LogId,
    /// Its offsets; `None` before the first step, and when the copy has to start again.
    range: Option<CopiedOffsets>,
    pub size_bytes: u64,
    /// After a restart: the offset up to which it was compared with the current log.
    compared: Option<i64>,
}

impl FutureLog {
    fn new(log: LogId) -> FutureLog {
        FutureLog { log, range: None, size_bytes: 0, compared: None }
    }

    /// One that the store has after a restart.
    fn from_stored(info: &StoreLogSummary) -> FutureLog {
        let start = info.start_offset;
        let end = info.end_offset;
        FutureLog {
            range: Some(CopiedOffsets { start, end }),
            compared: Some(start),
            ..FutureLog::new(info.log)
        }
    }

    /// Removes what the current log has lost from `changed_from` on. The copy starts again if that
    /// is before its start, or if the current log now starts after its end.
    fn truncate(
        &mut self,
        cx: &mut Ctx,
        log: &PartitionLog,
        changed_from: Option<i64>,
    ) -> Result<(), LogReadError> {
        let is_usable = |range: &CopiedOffsets| {
            changed_from.is_none_or(|changed_from| changed_from >= range.start)
                && log.start_offset() <= range.end
        };
        self.range = self.range.filter(is_usable);

        let (Some(range), Some(changed_from)) = (&mut self.range, changed_from) else {
            return Ok(());
        };
        if changed_from >= range.end {
            return Ok(());
        }

        let mut removed_bytes = 0;
        cx.log_reader().scan_headers(self.log, changed_from, &mut |header| {
            removed_bytes += batch_size(header);
            ControlFlow::Continue(())
        })?;
        cx.write(StorageOp::Truncate { log: self.log, end_offset: changed_from });
        self.size_bytes = self.size_bytes.saturating_sub(removed_bytes);
        range.end = changed_from;
        Ok(())
    }

    /// Compares the next batches with those of the current log, by their headers and up to a size.
    /// The first difference ends the future log. Returns whether there is more to compare.
    fn verify_next_batches(
        &mut self,
        cx: &mut Ctx,
        log: &PartitionLog,
        max_bytes: u64,
    ) -> Result<bool, LogReadError> {
        let (Some(CopiedOffsets { start, end }), Some(from)) = (self.range, self.compared) else {
            return Ok(false);
        };
        let from = from.max(log.start_offset()).min(end);

        let current = read_headers(cx.log_reader(), log.id(), from, max_bytes)?;
        let copied = read_headers(cx.log_reader(), self.log, from, max_bytes)?;
        let equal_count =
            current.iter().zip(&copied).take_while(|(current, copied)| current == copied).count();
        let equal = &copied[..equal_count];
        let bytes: u64 = equal.iter().map(batch_size).sum();
        self.size_bytes += bytes;

        match equal.last().map(BatchHeader::next_offset) {
            // The limit has ended the comparison.
            Some(next) if bytes >= max_bytes && next < end => {
                self.compared = Some(next);
                return Ok(true);
            }
            // A difference has ended it.
            Some(next) if next < end => {
                cx.write(StorageOp::Truncate { log: self.log, end_offset: next });
                self.range = Some(CopiedOffsets { start, end: next });
            }
            Some(_) => {}
            // The first batch differs, so the copy starts again.
            None if from < end => self.range = None,
            None => {}
        }
        self.compared = None;
        Ok(false)
    }

    /// The offset up to which it has the current log.
    pub(crate) fn end_offset(&self) -> i64 {
        self.range.map_or(0, |range| range.end)
    }
}

/// The headers of a log's batches from an offset on, until they have at least `max_bytes`.
fn read_headers(
    read: &dyn LogReader,
    log: LogId,
    from: i64,
    max_bytes: u64,
) -> Result<Vec<BatchHeader>, LogReadError> {
    let mut headers = Vec::new();
    let mut bytes = 0;
    read.scan_headers(log, from, &mut |header| {
        headers.push(*header);
        bytes += batch_size(header);
        if bytes < max_bytes { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(headers)
}

fn batch_size(header: &BatchHeader) -> u64 {
    u64::try_from(header.batch_size()).expect("a batch's size fits 64 bits")
}

/// The result of a step.
enum LogDirCopyOutcome {
    /// There is nothing to copy, although the logs do not end at the same offset: the current one
    /// ends in a gap.
    Nothing,
    /// Batches were copied or compared, and more follow.
    Some,
    /// The future log has all batches.
    Everything,
}

/// A log whose place a future log has taken.
#[derive(Debug, Clone, Copy)]
struct ReplacedLog {
    /// The persist sequence number of the step that replaced it.
    seq: u64,
    partition: PartitionId,
    log: LogId,
}

/// The moves of a broker's replicas.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogDirMoves {
    futures: BTreeMap<PartitionId, FutureLog>,
    /// The partition that was copied last, for round robin.
    last: Option<PartitionId>,
    /// Logs to delete when a step is persisted.
    replaced: VecDeque<ReplacedLog>,
    /// The directories of replicas that this broker does not have yet
    /// (`LogManager.preferredLogDirs`).
    pub(super) preferred: BTreeMap<PartitionId, LogDirNumber>,
    is_scheduled: bool,
    /// When the last step copied something.
    copied_at: Instant,
    /// How much that step copied.
    copied_bytes: u64,
}

impl LogDirMoves {
    /// The future log of a partition, if it moves.
    pub(crate) fn future_log(&self, id: PartitionId) -> Option<&FutureLog> {
        self.futures.get(&id)
    }
}

impl ReplicaManager {
    /// After a restart: continues moves, and deletes the logs that others have replaced.
    pub(super) fn recover_moves(&mut self, cx: &mut Ctx, current: &[StoreLogSummary]) {
        let future_ids = future_log_ids(cx.log_reader());
        let logs = cx.log_reader().log_summaries();
        if future_ids.is_empty() && logs.len() == current.len() {
            return;
        }

        let current: BTreeMap<PartitionId, LogId> =
            current.iter().map(|info| (info.partition, info.log)).collect();
        let existing: BTreeSet<LogId> = logs.iter().map(|info| info.log).collect();
        for log in future_ids {
            self.dirs.reserve_id(log);
            if !existing.contains(&log) {
                // The crash came between the mark and the creation of the log.
                cx.write(StorageOp::DeleteMeta { key: future_marker_key(log) });
            }
        }

        for info in logs {
            let StoreLogSummary { log, partition, .. } = info;
            let latest = current.get(&partition).copied();
            if latest == Some(log) {
                continue;
            }

            let is_future = cx.log_reader().meta_value(&future_marker_key(log)).is_some();
            match latest {
                // The current log may have been replaced just before the crash, and not be synced.
                Some(latest) if !is_future => {
                    self.defer_replaced_log_deletion(cx, partition, log, latest)
                }
                Some(latest)
                    if latest.number() < log.number()
                        && !self.moves.futures.contains_key(&partition) =>
                {
                    self.moves.futures.insert(partition, FutureLog::from_stored(&info));
                }
                _ => self.delete_future_log(cx, log),
            }
        }
    }

    /// Starts, changes or cancels the move of a replica (`ReplicaManager.alterReplicaLogDirs`).
    pub(crate) fn move_to_dir(&mut self, cx: &mut Ctx, id: PartitionId, dir: LogDirNumber) {
        if self.moves.futures.get(&id).is_some_and(|future| future.log.dir() != dir) {
            self.cancel_move(cx, id);
        }

        let Some(replica) = self.partitions.get(&id) else { return };
        if replica.log.id().dir() == dir || self.moves.futures.contains_key(&id) {
            return;
        }

        let log = self.dirs.allocate_log_id(dir);
        cx.write(StorageOp::PutMeta { key: future_marker_key(log), value: Bytes::new() });
        cx.write(StorageOp::CreateLog { log, partition: id, topic: replica.topic.to_string() });
        self.moves.futures.insert(id, FutureLog::new(log));
        self.schedule_moves(cx, PAUSE_MS);
    }

    /// Chooses the directory of a replica that this broker does not have yet.
    pub(crate) fn set_preferred_dir(&mut self, id: PartitionId, dir: LogDirNumber) {
        self.moves.preferred.insert(id, dir);
    }

    /// The directory for a new log.
    pub(super) fn choose_log_dir(
        &mut self,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) -> LogDirNumber {
        self.moves
            .preferred
            .remove(&id)
            .unwrap_or_else(|| self.dirs.dir_with_fewest_logs(env.config.log_dirs))
    }

    /// The replica is removed, with all of its logs but the current one.
    pub(super) fn remove_non_current_logs(&mut self, cx: &mut Ctx, id: PartitionId) {
        self.cancel_move(cx, id);
        let (removed, left) = std::mem::take(&mut self.moves.replaced)
            .into_iter()
            .partition(|old| old.partition == id);
        self.moves.replaced = left;
        self.delete_replaced_logs(cx, removed);
    }

    /// Whether the replica's log has to stay as it is, for a copy.
    pub(super) fn is_moving(&self, id: PartitionId) -> bool {
        self.moves.futures.contains_key(&id)
    }

    /// Everything up to a step is persisted: deletes the logs that were replaced by then.
    pub(super) fn on_moves_persisted(&mut self, cx: &mut Ctx, seq: u64) {
        if self.moves.replaced.front().is_some_and(|old| old.seq <= seq) {
            let due_count = self.moves.replaced.partition_point(|old| old.seq <= seq);
            let due = self.moves.replaced.drain(..due_count).collect();
            self.delete_replaced_logs(cx, due);
        }
    }

    /// Copies a part of the next log.
    pub(super) fn run_log_move_step(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        self.moves.is_scheduled = false;
        if let Some(pause_ms) = self.log_move_delay_ms(cx, env) {
            self.schedule_moves(cx, pause_ms);
            return;
        }

        // The moves take turns.
        let after = self.moves.last.map_or(Bound::Unbounded, Bound::Excluded);
        let next = self
            .moves
            .futures
            .range((after, Bound::Unbounded))
            .next()
            .or(self.moves.futures.first_key_value());
        let Some((id, mut future)) = next.map(|(id, future)| (*id, *future)) else { return };
        self.moves.last = Some(id);

        let mut pause_ms = BLOCKED_PAUSE_MS;
        let size_before = future.size_bytes;
        if cx.log_reader().has_write_capacity() && !self.damages.is_damaged(id) {
            let copied = self.copy_next_batches(cx, env, id, &mut future);
            let copied = copied.map(|outcome| {
                cx.mutate(Mutant::MovedTooEarly, outcome, || LogDirCopyOutcome::Everything)
            });

            match copied {
                Ok(LogDirCopyOutcome::Everything) => self.promote_future_log(cx, id, future),
                Ok(LogDirCopyOutcome::Nothing) => {}
                Ok(LogDirCopyOutcome::Some) => pause_ms = PAUSE_MS,
                Err(error) => {
                    ReplicaManager::on_read_error(cx, &error);
                    // A truncation may be missing in it.
                    future = FutureLog::new(future.log);
                }
            }

            self.moves.copied_at = cx.now;
            self.moves.copied_bytes = future.size_bytes.saturating_sub(size_before);
            // A promoted log has no entry any more.
            self.moves.futures.entry(id).and_modify(|known| *known = future);
        }

        self.schedule_moves(cx, pause_ms);
    }

    /// How long the rate limit delays the next step; `None` if it does not. A long delay is split,
    /// so that a new limit is noticed.
    fn log_move_delay_ms(&self, cx: &Ctx, env: &ReplicaManagerContext) -> Option<u64> {
        let rate: u64 = broker_config_value(env.image, env.config, env.broker, RATE_CONFIG)?
            .trim()
            .parse()
            .ok()?;
        let copy_duration_ms = self.moves.copied_bytes.saturating_mul(1_000) / rate.max(1);
        let due = self.moves.copied_at.plus_millis(copy_duration_ms);
        (due > cx.now).then(|| RATE_CHECK_MS.min(due.as_millis() - cx.now.as_millis()).max(1))
    }

    /// Copies what the future log lacks, up to a limit.
    fn copy_next_batches(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        future: &mut FutureLog,
    ) -> Result<LogDirCopyOutcome, LogReadError> {
        let Some(replica) = self.partitions.get_mut(&id) else {
            return Ok(LogDirCopyOutcome::Nothing);
        };
        let changed_from = replica.log.take_first_changed_offset();
        let log = &replica.log;
        future.truncate(cx, log, changed_from)?;

        let max_bytes = SLICE_BYTES.min(env.config.replica_fetch_max_bytes);
        if future.verify_next_batches(cx, log, u64::from(max_bytes) * COMPARED_FACTOR)? {
            return Ok(LogDirCopyOutcome::Some);
        }

        let max_bytes = usize::try_from(max_bytes).expect("a small number");
        let from = future.range.map_or(log.start_offset(), |range| range.end);
        let batches = log.read(cx.log_reader(), from, max_bytes, log.end_offset())?;
        let range = match &mut future.range {
            Some(range) => range,
            none => {
                // The log may start within a batch.
                let offset =
                    batches.first().map_or(from, |first| first.header.base_offset.min(from));
                cx.write(StorageOp::Reset { log: future.log, offset });
                future.size_bytes = 0;
                none.insert(CopiedOffsets { start: offset, end: offset })
            }
        };

        let has_copied = !batches.is_empty();
        for batch in batches {
            range.end = batch.header.next_offset();
            future.size_bytes += batch_size(&batch.header);
            cx.write(StorageOp::Append { log: future.log, batch });
        }

        if range.end == log.end_offset() {
            return Ok(LogDirCopyOutcome::Everything);
        }
        Ok(if has_copied { LogDirCopyOutcome::Some } else { LogDirCopyOutcome::Nothing })
    }

    /// The future log becomes the current one (`Partition.maybeReplaceCurrentWithFutureReplica`).
    fn promote_future_log(&mut self, cx: &mut Ctx, id: PartitionId, future: FutureLog) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let old = replica.log.id();
        let stored_start = future.range.map_or(0, |range| range.start);
        replica.log = replica.log.move_to_log_id(cx, future.log, stored_start);
        // Before the mark goes: a start with the new log also finds its high watermark.
        self.checkpoint.set_and_write(cx, future.log, replica.high_watermark);

        self.moves.futures.remove(&id);
        self.defer_replaced_log_deletion(cx, id, old, future.log);
        self.track_unpersisted_write(cx, id);
        cx.emit(EventKind::LogDirChanged {
            partition: id,
            from: old.dir().0,
            to: future.log.dir().0,
        });
    }

    /// One log has replaced another, which is deleted when that is synced.
    fn defer_replaced_log_deletion(
        &mut self,
        cx: &mut Ctx,
        id: PartitionId,
        old: LogId,
        new: LogId,
    ) {
        cx.write_synced(StorageOp::DeleteMeta { key: future_marker_key(new) });
        self.moves.replaced.push_back(ReplacedLog {
            seq: cx.persist_seq(),
            partition: id,
            log: old,
        });
    }

    /// Deletes replaced logs, with their high watermarks.
    fn delete_replaced_logs(&mut self, cx: &mut Ctx, replaced: VecDeque<ReplacedLog>) {
        for ReplacedLog { log, .. } in replaced {
            self.checkpoint.remove(log);
            self.prepare_log_deletion(cx, log);
            cx.write(StorageOp::DeleteLog { log });
        }
    }

    /// Ends the move of a replica, if there is one, and deletes its future log.
    fn cancel_move(&mut self, cx: &mut Ctx, id: PartitionId) {
        if let Some(future) = self.moves.futures.remove(&id) {
            self.delete_future_log(cx, future.log);
            // It can be compacted again.
            self.mark_for_maintenance(id);
        }
    }

    /// Deletes a future log before its mark: without the mark, a start would take it for the
    /// current log.
    fn delete_future_log(&mut self, cx: &mut Ctx, log: LogId) {
        self.prepare_log_deletion(cx, log);
        cx.write(StorageOp::DeleteLog { log });
        cx.write(StorageOp::DeleteMeta { key: future_marker_key(log) });
    }

    /// The metadata is current after a start: continues the moves.
    pub(super) fn resume_moves(&mut self, cx: &Ctx) {
        self.schedule_moves(cx, PAUSE_MS);
    }

    /// Sets the timer for the next step, unless nothing moves or it is set already.
    fn schedule_moves(&mut self, cx: &Ctx, pause_ms: u64) {
        if !self.moves.futures.is_empty() && !self.moves.is_scheduled {
            self.moves.is_scheduled = true;
            self.timers.set(cx.now.plus_millis(pause_ms), ReplicaManagerTimer::Moves);
        }
    }
}
