//! The simulated disk of a broker: an image in memory that has every write at once, and a second
//! one with what a power failure would leave.
//!
//! A write has three stages: visible (in the first image), persisted (survives a kill) and synced
//! (survives a power failure). A crash rebuilds the first image from the second one and a prefix of
//! the later writes. The prefix contains at least everything that was persisted (after a kill) or
//! synced (after a power failure). The write after the prefix may be incomplete: recovery finds an
//! invalid record, and ends the log before it. With several log directories each has a prefix of
//! its own.
//!
//! Not here: the reaction of a broker to a failing disk (`world`), and the time when a disk fails
//! (`faults/disks`).

mod damage;
mod deleted_bytes;

use crate::world::chunked_list::ChunkedList;
use bytes::Bytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::prng::Prng;
use kafkarium_engine::io::{
    DIR_META_PREFIX, LogReadError, LogReader, LogStore, StorageOp, StoreLogSummary,
};
use kafkarium_engine::replica::moves::{current_logs, future_marker_key, parse_future_marker_key};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{LogDirNumber, LogId, PartitionId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;

pub(crate) use damage::DiskDamageKind;

/// One log of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimDiskPartitionLog {
    pub partition: PartitionId,
    /// The topic's name.
    pub topic: String,
    /// The first offset.
    pub start_offset: i64,
    /// The offset after the last record.
    pub end_offset: i64,
    /// The batches, in order.
    pub batches: ChunkedList<Batch>,
}

impl SimDiskPartitionLog {
    fn to_summary(&self, log: LogId) -> StoreLogSummary {
        StoreLogSummary {
            log,
            partition: self.partition,
            topic: self.topic.clone(),
            start_offset: self.start_offset,
            end_offset: self.end_offset,
        }
    }

    /// The index of the batch that holds an offset, or of the first after it.
    pub(crate) fn batch_index(&self, offset: i64) -> usize {
        self.batches.partition_point(|batch| batch.header.last_offset() < offset)
    }

    /// The batch that holds an offset and all after it.
    pub fn batches_from(&self, offset: i64) -> impl DoubleEndedIterator<Item = &Batch> {
        self.batches.iter_from(self.batch_index(offset))
    }
}

/// Logs and named values at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SimDiskImage {
    logs: BTreeMap<LogId, Arc<SimDiskPartitionLog>>,
    /// The log of each partition.
    partitions: BTreeMap<PartitionId, LogId>,
    meta: BTreeMap<String, Bytes>,
}

impl SimDiskImage {
    fn log_mut(&mut self, log: LogId) -> &mut SimDiskPartitionLog {
        Arc::make_mut(self.logs.get_mut(&log).expect("an operation names a log that exists"))
    }

    /// Takes a log from another image, or removes it if there is none.
    fn copy_log_from(&mut self, log: LogId, from: &SimDiskImage) {
        match from.logs.get(&log) {
            Some(found) => self.insert_log(log, Arc::clone(found)),
            None => self.remove_log(log),
        }
    }

    fn insert_log(&mut self, id: LogId, log: Arc<SimDiskPartitionLog>) {
        if !self.is_future_log(id) {
            self.partitions.insert(log.partition, id);
        }
        self.logs.insert(id, log);
    }

    /// Whether a log is about to replace another, in another directory.
    fn is_future_log(&self, id: LogId) -> bool {
        let has_marks = self
            .meta
            .range(DIR_META_PREFIX.to_owned()..)
            .next()
            .is_some_and(|(key, _)| key.starts_with(DIR_META_PREFIX));
        has_marks && self.meta.contains_key(&future_marker_key(id))
    }

    fn remove_log(&mut self, id: LogId) {
        if let Some(log) = self.logs.remove(&id)
            && self.partitions.get(&log.partition) == Some(&id)
        {
            self.partitions.remove(&log.partition);
        }
    }

    /// Applies a write. It panics on one that no correct broker makes.
    fn apply(&mut self, op: &StorageOp) {
        match op {
            StorageOp::CreateLog { log, partition, topic } => {
                let partition = *partition;
                let topic = topic.clone();
                let empty = SimDiskPartitionLog {
                    partition,
                    topic,
                    start_offset: 0,
                    end_offset: 0,
                    batches: ChunkedList::default(),
                };
                assert!(!self.logs.contains_key(log), "a log id is used once");
                self.insert_log(*log, Arc::new(empty));
            }
            StorageOp::DeleteLog { log } => {
                self.remove_log(*log);
                let prefix = format!("log/{}/", log.0);
                self.meta.retain(|key, _| !key.starts_with(&prefix));
            }
            StorageOp::Append { log, batch } => {
                let log = self.log_mut(*log);
                assert!(batch.header.base_offset >= log.end_offset, "offsets never go back");
                log.end_offset = batch.header.next_offset();
                log.batches.push(batch.clone());
            }
            StorageOp::Truncate { log, end_offset } => {
                let log = self.log_mut(*log);
                let keep = log.batch_index(*end_offset);
                log.batches.truncate(keep);
                log.end_offset = *end_offset;
                log.start_offset = log.start_offset.min(*end_offset);
            }
            StorageOp::Trim { log, start_offset } => {
                let log = self.log_mut(*log);
                log.start_offset = log.start_offset.max(*start_offset);
                log.end_offset = log.end_offset.max(*start_offset);
                let removed = log.batch_index(*start_offset);
                log.batches.remove_prefix(removed);
            }
            StorageOp::Rewrite { log, first_offset, end_offset, batches } => {
                let log = self.log_mut(*log);
                let range = log.batch_index(*first_offset)..log.batch_index(*end_offset);
                log.batches.splice(range, batches.iter().cloned());
            }
            StorageOp::Reset { log, offset } => {
                let log = self.log_mut(*log);
                log.batches.clear();
                log.start_offset = *offset;
                log.end_offset = *offset;
            }
            StorageOp::PutMeta { key, value } => {
                self.meta.insert(key.clone(), value.clone());
            }
            StorageOp::DeleteMeta { key } => {
                self.meta.remove(key);
                // The log becomes the current one, unless the mark is removed after it.
                if let Some(id) = parse_future_marker_key(key)
                    && let Some(log) = self.logs.get(&id)
                {
                    self.partitions.insert(log.partition, id);
                }
            }
        }
    }
}

/// How many steps can wait for the disk before the store asks the broker to hold back writes.
const UNPERSISTED_STEPS_MAX: u64 = 20;

/// Why a simulated disk fails operations, until it is healed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFailureMode {
    /// No space left: every write is refused.
    Full,
    /// Every read and write is refused.
    Failing,
}

impl fmt::Display for DiskFailureMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DiskFailureMode::Full => "no space left on the disk",
            DiskFailureMode::Failing => "the disk fails",
        })
    }
}

/// What a crash left behind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DiskCrashOutcome {
    /// How many writes are lost.
    pub lost: usize,
}

/// A data batch at the end of the synced image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LastSyncedBatch {
    log: LogId,
    base_offset: i64,
}

/// The simulated disk of a broker, which keeps visible, persisted and synced writes apart.
#[derive(Debug, Clone, Default)]
pub struct SimDisk {
    /// Whether the write after those that survive a crash is incomplete.
    pub has_torn_writes: bool,
    /// How many log directories there are.
    dirs: u8,
    fault: Option<DiskFailureMode>,
    /// Damaged batches, by log and first offset.
    corrupt: BTreeSet<(LogId, i64)>,
    live: SimDiskImage,
    synced: SimDiskImage,
    /// Writes that are not synced yet, each with its step.
    unsynced: VecDeque<(u64, StorageOp)>,
    /// Every step up to here is persisted.
    persisted: u64,
    /// The step that is being written.
    current_step: u64,
    was_clean: bool,
    /// Partitions that were compacted.
    compacted: BTreeSet<PartitionId>,
    /// The incomplete write that a crash left.
    torn: Option<StorageOp>,
    /// The last write that was synced, if it was a batch of data.
    last_synced: Option<LastSyncedBatch>,
    /// The votes of the quorum before the last that were written.
    older_votes: Option<Bytes>,
    /// The memory of all batches that were deleted.
    deleted_bytes: u64,
    /// A planted bug.
    pub mutant: Option<Mutant>,
}

impl SimDisk {
    /// An empty disk.
    pub fn new() -> SimDisk {
        SimDisk { current_step: 1, has_torn_writes: true, dirs: 1, ..SimDisk::default() }
    }

    /// Divides the empty disk into log directories.
    pub(crate) fn set_dir_count(&mut self, dirs: u8) {
        self.dirs = dirs;
    }

    /// The step `seq` has ended: later writes belong to the next one.
    pub(crate) fn end_step(&mut self, seq: u64) {
        assert_eq!(seq, self.current_step, "steps are persisted one after another");
        self.current_step = seq + 1;
    }

    /// Everything up to a step is in the operating system's cache: it survives a kill.
    pub(crate) fn persist_up_to(&mut self, seq: u64) {
        self.persisted = self.persisted.max(seq);
    }

    /// Everything up to a step is synced: it survives a power loss.
    pub(crate) fn sync_up_to(&mut self, seq: u64) {
        self.persist_up_to(seq);
        while let Some((_, op)) = self.unsynced.pop_front_if(|(step, _)| *step <= seq) {
            self.synced.apply(&op);
            self.last_synced = match op {
                StorageOp::Append { log, batch } if log != LogId::METADATA => {
                    Some(LastSyncedBatch { log, base_offset: batch.header.base_offset })
                }
                _ => None,
            };
        }
    }

    /// Syncs the log directories that a step wrote to.
    fn sync_written_dirs(&mut self, seq: u64) {
        let of_step = self.unsynced.iter().filter(|(step, _)| *step == seq);
        let written: BTreeSet<Option<LogDirNumber>> = of_step.map(|(_, op)| op.dir()).collect();
        // Notes about losses are in every directory.
        if self.dirs == 1 || self.unsynced.iter().any(|(_, op)| op.dir().is_none()) {
            self.sync_up_to(seq);
            return;
        }

        // The writes to other directories are set aside, and stay unsynced.
        self.persist_up_to(seq);
        let (due, left) = std::mem::take(&mut self.unsynced)
            .into_iter()
            .partition(|(step, op)| *step <= seq && written.contains(&op.dir()));
        self.unsynced = due;
        self.sync_up_to(seq);
        self.unsynced = left;
    }

    /// The disk has finished a step.
    ///
    /// # Errors
    /// Why it refuses the writes of the step.
    pub(crate) fn complete_step_writes(
        &mut self,
        seq: u64,
        is_synced: bool,
    ) -> Result<(), DiskFailureMode> {
        if self.fault.is_some() && self.has_mutant(Mutant::WriteErrorIgnored) {
            self.drop_step_batches(seq);
            return Ok(());
        }
        if let Some(fault) = self.fault {
            return Err(fault);
        }

        if is_synced && self.has_mutant(Mutant::SyncNotAwaited) {
            self.sync_up_to(seq.saturating_sub(1));
            self.persist_up_to(seq);
            return Ok(());
        }
        if is_synced {
            self.sync_written_dirs(seq);
        } else {
            self.persist_up_to(seq);
        }
        Ok(())
    }

    /// For the mutant that ignores write errors: removes the batches of a step.
    fn drop_step_batches(&mut self, seq: u64) {
        let persisted = self.persisted;
        let is_refused = |step: u64, op: &StorageOp| {
            step > persisted
                && step <= seq
                && matches!(op, StorageOp::Append { log, .. } if *log != LogId::METADATA)
        };
        self.unsynced.retain(|(step, op)| !is_refused(*step, op));
        self.persist_up_to(seq);
    }

    fn has_mutant(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// Syncs what is persisted: what a store does each second.
    pub(crate) fn sync_persisted(&mut self) {
        if self.fault.is_none() {
            self.sync_up_to(self.persisted);
        }
    }

    /// Whether a power loss can remove data records, or restore removed ones.
    pub(crate) fn has_unsynced_data(&self) -> bool {
        let is_of_data = |op: &StorageOp| {
            op.log_id().is_some_and(|log| log != LogId::METADATA)
                && !matches!(op, StorageOp::CreateLog { .. })
        };
        self.unsynced.iter().any(|(_, op)| is_of_data(op))
    }

    /// The process ends: persisted writes stay, and a random prefix of the others.
    pub(crate) fn on_process_killed(&mut self, rng: &mut Prng) -> DiskCrashOutcome {
        let persisted =
            self.unsynced.iter().take_while(|(step, _)| *step <= self.persisted).count();
        self.crash(persisted, rng)
    }

    /// The machine loses power: synced writes stay, and a random prefix of the others.
    pub(crate) fn on_power_loss(&mut self, rng: &mut Prng) -> DiskCrashOutcome {
        self.crash(0, rng)
    }

    /// The power fails before any unsynced write has reached the disk.
    pub(crate) fn lose_unsynced_writes(&mut self) -> DiskCrashOutcome {
        let removed = std::mem::take(&mut self.unsynced);
        self.recover_without(removed, 0)
    }

    fn crash(&mut self, surviving_min: usize, rng: &mut Prng) -> DiskCrashOutcome {
        let at_risk =
            u64::try_from(self.unsynced.len() - surviving_min).expect("a length fits 64 bits");
        let extra = usize::try_from(rng.next_between(0, at_risk)).expect("at most a length");
        let removed = match self.dirs {
            1 => self.unsynced.split_off(surviving_min + extra),
            _ => self.take_lost_writes(surviving_min, extra, rng),
        };
        self.recover_without(removed, surviving_min)
    }

    /// Rebuilds the state after a crash that has removed some writes.
    fn recover_without(
        &mut self,
        mut removed: VecDeque<(u64, StorageOp)>,
        surviving_min: usize,
    ) -> DiskCrashOutcome {
        let lost = removed.len();
        let mut changed: BTreeSet<LogId> =
            removed.iter().filter_map(|(_, op)| op.log_id()).collect();
        self.torn = match removed.pop_front() {
            Some((_, op)) if self.has_torn_writes => Some(op),
            _ => None,
        };

        if self.has_mutant(Mutant::ReplayPastTornRecord) {
            self.drop_torn_batch(surviving_min);
        }
        if self.mutant.is_some() {
            // A planted bug may have removed writes.
            changed.extend(self.live.logs.keys());
        }

        self.rebuild_live_image(&changed);
        if self.dirs > 1 {
            let current = current_logs(self);
            self.live.partitions =
                current.into_iter().map(|info| (info.partition, info.log)).collect();
        }

        // The broker counts its steps from 1 again. What survived the crash counts as persisted.
        for (step, _) in &mut self.unsynced {
            *step = 0;
        }
        self.current_step = 1;
        self.persisted = 0;
        self.was_clean = false;
        DiskCrashOutcome { lost }
    }

    /// Removes the writes that a crash loses: in the first directory all after
    /// `surviving_min + extra`, in each other one all after a random one.
    fn take_lost_writes(
        &mut self,
        surviving_min: usize,
        extra: usize,
        rng: &mut Prng,
    ) -> VecDeque<(u64, StorageOp)> {
        let at_risk = (self.unsynced.len() - surviving_min) as u64;
        let mut ends = vec![surviving_min + extra];
        for _ in 1..self.dirs {
            let extra = usize::try_from(rng.next_between(0, at_risk)).expect("at most a length");
            ends.push(surviving_min + extra);
        }

        let end_of = |op: &StorageOp| match op.dir() {
            Some(dir) => ends.get(dir.index()).copied(),
            // A note is there while any directory has it.
            None if matches!(op, StorageOp::PutMeta { .. }) => ends.iter().copied().max(),
            None => ends.iter().copied().min(),
        };

        let all = std::mem::take(&mut self.unsynced).into_iter().enumerate();
        let (surviving, removed): (Vec<_>, Vec<_>) =
            all.partition(|(at, (_, op))| end_of(op).is_some_and(|end| *at < end));
        self.unsynced = surviving.into_iter().map(|(_, write)| write).collect();
        removed.into_iter().map(|(_, write)| write).collect()
    }

    /// Rebuilds the live image: the named values, and the logs that have lost writes. The other
    /// logs stay, so that long ones are not copied.
    fn rebuild_live_image(&mut self, changed: &BTreeSet<LogId>) {
        self.live.meta.clone_from(&self.synced.meta);
        for log in changed {
            self.live.copy_log_from(*log, &self.synced);
        }
        for (_, op) in &self.unsynced {
            // The deletion of a log also deletes named values.
            let is_due = op.log_id().is_none_or(|log| changed.contains(&log));
            if is_due || matches!(op, StorageOp::DeleteLog { .. }) {
                self.live.apply(op);
            }
        }
    }

    /// Recovers as a start does: truncates the log before an incomplete write. Returns whether
    /// there was one.
    pub(crate) fn recover_torn_write(&mut self) -> bool {
        let Some(torn) = self.torn.take() else { return false };
        if let StorageOp::Append { log, batch } = torn
            && self.has_mutant(Mutant::TornTailKept)
            && log != LogId::METADATA
        {
            let op = StorageOp::Append { log, batch: batch.without_records() };
            self.live.apply(&op);
            self.unsynced.push_back((0, op));
        }
        true
    }

    /// Damages the last write that survived a crash: a start truncates the log before it. Returns
    /// whether it was synced; `None` if it is no data batch: only those are on other replicas too.
    pub(crate) fn damage_tail(&mut self) -> Option<bool> {
        let was_synced = self.unsynced.is_empty();
        let last = match self.unsynced.back() {
            Some((_, StorageOp::Append { log, batch })) if *log != LogId::METADATA => {
                LastSyncedBatch { log: *log, base_offset: batch.header.base_offset }
            }
            Some(_) => return None,
            None => self.last_synced.take()?,
        };

        let op = StorageOp::Truncate { log: last.log, end_offset: last.base_offset };
        if self.unsynced.pop_back().is_none() {
            self.synced.apply(&op);
        }
        self.live.apply(&op);
        self.torn = None;
        Some(was_synced)
    }

    /// Partitions that were compacted.
    pub(crate) fn compacted_partitions(&self) -> impl Iterator<Item = PartitionId> {
        self.compacted.iter().copied()
    }

    /// Whether a partition was compacted.
    pub(crate) fn was_compacted(&self, partition: PartitionId) -> bool {
        self.compacted.contains(&partition)
    }

    /// Why the disk refuses, if it does.
    pub fn fault(&self) -> Option<DiskFailureMode> {
        self.fault
    }

    /// Lets the disk refuse from now on, or heals it.
    pub(crate) fn set_fault(&mut self, fault: Option<DiskFailureMode>) {
        self.fault = fault;
    }

    /// Removes the first batch that was not safe, but not what follows it.
    fn drop_torn_batch(&mut self, from: usize) {
        let is_batch = |(_, op): &(u64, StorageOp)| match op {
            StorageOp::Append { log, .. } => *log != LogId::METADATA,
            _ => false,
        };
        if let Some(at) = self.unsynced.iter().skip(from).position(is_batch) {
            self.unsynced.remove(from + at);
        }
    }

    /// Up to which step everything survives a kill.
    pub(crate) fn last_persisted_step(&self) -> u64 {
        self.persisted
    }

    /// The last step that has ended.
    pub(crate) fn last_ended_step(&self) -> u64 {
        self.current_step - 1
    }

    /// A clean stop: everything is synced, and the disk is marked as clean.
    pub fn close(&mut self) {
        self.sync_up_to(u64::MAX);
        self.current_step = 1;
        self.persisted = 0;
        self.was_clean = true;
    }

    /// Replaces the disk with an empty one.
    pub fn wipe(&mut self) {
        let SimDisk { mutant, has_torn_writes, dirs, .. } = *self;
        let deleted_bytes = self.deleted_bytes + self.stored_bytes();
        *self = SimDisk { mutant, has_torn_writes, dirs, deleted_bytes, ..SimDisk::new() };
    }

    /// Flips a byte of the batch of a partition that holds an offset, or of its last one. False if
    /// there is none.
    pub(crate) fn corrupt_batch(&mut self, partition: PartitionId, offset: Option<i64>) -> bool {
        let Some(id) = self.live.partitions.get(&partition) else { return false };
        let log = &self.live.logs[id];
        let index =
            offset.map_or(log.batches.len().saturating_sub(1), |offset| log.batch_index(offset));
        let Some(batch) = log.batches.get(index) else { return false };
        self.corrupt.insert((*id, batch.header.base_offset))
    }

    /// The partition and the first offset of each damaged batch.
    pub(crate) fn corrupted_batches(&self) -> impl Iterator<Item = (PartitionId, i64)> {
        self.corrupt.iter().filter_map(|(log, offset)| Some((self.log(*log)?.partition, *offset)))
    }

    fn check_readable(&self, log: LogId) -> Result<(), LogReadError> {
        match self.fault {
            Some(fault @ DiskFailureMode::Failing) => {
                Err(LogReadError::disk_failure(log, fault.to_string()))
            }
            Some(DiskFailureMode::Full) | None => Ok(()),
        }
    }

    fn check_batch_intact(&self, log: LogId, batch: &Batch) -> Result<(), LogReadError> {
        let offset = batch.header.base_offset;
        if self.corrupt.contains(&(log, offset)) {
            let reason = format!("the batch at {offset} does not have its checksum");
            let damaged = Some(self.damaged_range(log, offset));
            return Err(LogReadError { log, reason, damaged });
        }
        Ok(())
    }

    /// The broker has read the clean mark: from now on a crash is unclean.
    pub(crate) fn mark_opened(&mut self) {
        self.was_clean = false;
    }

    /// The log of a partition, if this disk has one.
    pub(crate) fn partition_log(&self, partition: PartitionId) -> Option<&SimDiskPartitionLog> {
        self.log(*self.live.partitions.get(&partition)?)
    }

    pub fn log(&self, log: LogId) -> Option<&SimDiskPartitionLog> {
        self.live.logs.get(&log).map(Arc::as_ref)
    }

    /// What [`LogReader::log_summaries`] has about one log.
    pub(crate) fn log_summary(&self, log: LogId) -> Option<StoreLogSummary> {
        Some(self.log(log)?.to_summary(log))
    }
}

impl LogReader for SimDisk {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.live.logs.iter().map(|(id, log)| log.to_summary(*id)).collect()
    }

    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, LogReadError> {
        self.check_readable(log)?;
        let Some(data) = self.log(log) else {
            return Err(LogReadError::disk_failure(log, "no such log".to_owned()));
        };

        let mut found: Vec<Batch> = Vec::new();
        let mut size = 0;
        for batch in data.batches_from(from) {
            size += batch.size();
            if !found.is_empty() && size > max_bytes {
                break;
            }
            match self.check_batch_intact(log, batch) {
                Ok(()) => found.push(batch.clone()),
                Err(_) if !found.is_empty() => break,
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError> {
        self.check_readable(log)?;
        let Some(data) = self.log(log) else {
            return Err(LogReadError::disk_failure(log, "no such log".to_owned()));
        };
        for batch in data.batches_from(from) {
            // Some damaged headers cannot be read either.
            if batch.header.crc.is_multiple_of(2) {
                self.check_batch_intact(log, batch)?;
            }
            if visit(&batch.header).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn meta_value(&self, key: &str) -> Option<Bytes> {
        self.live.meta.get(key).cloned()
    }

    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        let from = self.live.meta.range(prefix.to_owned()..);
        from.map(|(key, _)| key).take_while(|key| key.starts_with(prefix)).cloned().collect()
    }

    fn has_write_capacity(&self) -> bool {
        self.current_step - 1 <= self.persisted + UNPERSISTED_STEPS_MAX
    }

    fn was_closed_cleanly(&self) -> bool {
        self.was_clean
    }
}

impl LogStore for SimDisk {
    fn write(&mut self, op: StorageOp) {
        // A damaged batch is gone once it is overwritten or removed.
        match &op {
            StorageOp::Append { log, batch } => {
                self.corrupt.remove(&(*log, batch.header.base_offset));
            }
            StorageOp::Rewrite { log, first_offset, end_offset, .. } => {
                let rewritten = *first_offset..*end_offset;
                self.corrupt.retain(|(of, offset)| of != log || !rewritten.contains(offset));
                self.compacted.extend(self.live.logs.get(log).map(|log| log.partition));
            }
            StorageOp::Truncate { log, end_offset } => {
                self.corrupt.retain(|(of, offset)| of != log || offset < end_offset);
            }
            StorageOp::Reset { log, .. } => self.corrupt.retain(|(of, _)| of != log),
            _ => {}
        }

        self.remember_previous_votes(&op);
        self.deleted_bytes += self.bytes_deleted_by(&op);
        self.live.apply(&op);
        self.unsynced.push_back((self.current_step, op));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::TopicId;
    use kafkarium_protocol::records::BatchBuilder;

    const LOG: LogId = LogId(9);

    fn put(disk: &mut SimDisk, key: &str, seq: u64) {
        disk.write(StorageOp::PutMeta { key: key.to_owned(), value: Bytes::from_static(b"1") });
        disk.end_step(seq);
    }

    #[test]
    fn a_kill_keeps_what_was_persisted_and_power_loss_what_was_synced() {
        let mut survived = [0, 0];
        for seed in 0..50 {
            let mut disk = SimDisk::new();
            put(&mut disk, "synced", 1);
            disk.sync_up_to(1);
            put(&mut disk, "persisted", 2);
            disk.persist_up_to(2);
            put(&mut disk, "visible", 3);
            let mut killed = disk.clone();
            killed.on_process_killed(&mut Prng::new(seed));
            assert!(
                killed.meta_value("synced").is_some() && killed.meta_value("persisted").is_some()
            );
            survived[0] += usize::from(killed.meta_value("visible").is_some());
            disk.on_power_loss(&mut Prng::new(seed));
            assert!(disk.meta_value("synced").is_some());
            assert!(
                disk.meta_value("persisted").is_some() || disk.meta_value("visible").is_none(),
                "a prefix survives"
            );
            survived[1] += usize::from(disk.meta_value("persisted").is_some());
        }
        assert!(
            survived.iter().all(|count| (1..50).contains(count)),
            "sometimes more survives: {survived:?}"
        );
    }

    fn batch(offset: i64) -> Batch {
        let mut builder = BatchBuilder::new();
        builder.push(0, Some(b"key"), Some(b"value"), &[]);
        builder.build().expect("a batch").with_offset_and_epoch(offset, 0)
    }

    /// A disk with a log of one synced batch and so many that are not.
    fn with_batches(unsynced: i64) -> SimDisk {
        let mut disk = SimDisk::new();
        let partition = PartitionId::new(TopicId(uuid::Uuid::from_u128(7)), 0);
        disk.write(StorageOp::CreateLog { log: LOG, partition, topic: "orders".to_owned() });
        disk.write(StorageOp::Append { log: LOG, batch: batch(0) });
        disk.end_step(1);
        disk.sync_up_to(1);
        for offset in 1..=unsynced {
            disk.write(StorageOp::Append { log: LOG, batch: batch(offset) });
        }
        disk
    }

    #[test]
    fn after_a_crash_the_image_is_the_synced_one_plus_the_surviving_writes() {
        let mut outcomes = BTreeSet::new();
        for seed in 0..200 {
            let mut rng = Prng::new(seed);
            let mut disk = with_batches(0);
            let other = LogId(10);
            let partition = PartitionId::new(TopicId(uuid::Uuid::from_u128(8)), 0);
            disk.write(StorageOp::CreateLog {
                log: other,
                partition,
                topic: "payments".to_owned(),
            });
            for offset in 0..6 {
                let log = if rng.chance(1, 2) { LOG } else { other };
                let at = disk.log(log).map_or(0, |log| log.end_offset);
                match rng.next_between(0, 5) {
                    0 => disk.write(StorageOp::Truncate { log, end_offset: (at - 1).max(0) }),
                    1 => disk.write(StorageOp::PutMeta {
                        key: format!("log/{}/epochs", log.0),
                        value: Bytes::new(),
                    }),
                    2 if offset == 5 => disk.write(StorageOp::DeleteLog { log }),
                    _ => disk.write(StorageOp::Append { log, batch: batch(at) }),
                }
            }
            disk.end_step(2);
            if rng.chance(1, 2) {
                disk.persist_up_to(2);
                disk.on_process_killed(&mut rng);
            } else {
                disk.on_power_loss(&mut rng);
            }
            let mut expected = disk.synced.clone();
            disk.unsynced.iter().for_each(|(_, op)| expected.apply(op));
            assert_eq!(disk.live, expected, "seed {seed}");
            outcomes.insert(disk.unsynced.len());
        }
        assert!(outcomes.len() > 4, "more or less survives: {outcomes:?}");
    }

    fn end_offset(disk: &SimDisk) -> i64 {
        disk.log(LOG).expect("the log").end_offset
    }

    #[test]
    fn a_start_ends_before_a_torn_batch_and_a_planted_bug_counts_it() {
        let mut torn = 0;
        for seed in 0..20 {
            let mut disk = with_batches(3);
            let lost = disk.on_power_loss(&mut Prng::new(seed)).lost;
            let mut other = disk.clone();
            other.mutant = Some(Mutant::TornTailKept);
            let before = end_offset(&disk);
            assert_eq!(disk.recover_torn_write(), lost > 0, "what is cut within a write is torn");
            assert_eq!((end_offset(&disk), disk.recover_torn_write()), (before, false), "once");
            other.recover_torn_write();
            torn += usize::from(lost > 0);
            assert_eq!(end_offset(&other), before + i64::from(lost > 0));
        }
        assert!(torn > 0);
    }

    #[test]
    fn a_damaged_tail_costs_the_last_batch_and_nothing_that_only_this_disk_has() {
        let mut disk = with_batches(0);
        disk.on_power_loss(&mut Prng::new(1));
        assert_eq!((disk.damage_tail(), end_offset(&disk)), (Some(true), 0));
        assert_eq!(disk.damage_tail(), None, "what comes before is no batch");
        disk.on_process_killed(&mut Prng::new(1));
        assert_eq!(end_offset(&disk), 0, "the synced twin has lost it too");
        let mut disk = with_batches(0);
        put(&mut disk, "vote", 2);
        disk.sync_up_to(2);
        assert_eq!(disk.damage_tail(), None);
    }

    #[test]
    fn a_disk_that_refuses_persists_nothing_until_it_is_healed() {
        let mut disk = with_batches(1);
        disk.end_step(2);
        disk.set_fault(Some(DiskFailureMode::Full));
        assert_eq!(disk.complete_step_writes(2, true), Err(DiskFailureMode::Full));
        disk.sync_persisted();
        assert!(disk.read(LOG, 0, 1).is_ok(), "what is there can be read");
        disk.set_fault(Some(DiskFailureMode::Failing));
        assert!(disk.read(LOG, 0, 1).is_err());
        assert_eq!(disk.last_persisted_step(), 1);
        disk.set_fault(None);
        assert_eq!((disk.complete_step_writes(2, true), disk.last_persisted_step()), (Ok(()), 2));
    }
}
