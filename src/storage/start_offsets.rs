//! The start offsets of logs, and deleted logs, so that deleted records in the journal are neither
//! read back nor written to the database.
//!
//! Invariants: a new start counts only after a sync that follows its write. A sync for votes can
//! leave out the segment of that write, and the flush then stores the start with the deletion of
//! the batches. So after a crash or a power loss no record is missing without a reason. A start
//! counts until the log is truncated or starts again. The start of a deleted log is beyond every
//! offset.

use crate::flush::{StorageFlushChanges, StoredLogMetadata};
use crate::tail::InMemoryLogTail;
use crate::{WriteSeq, batch_size};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::LogId;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};

/// Log start offsets that the database does not have yet. The broker's thread records them for the
/// store's threads.
#[derive(Debug, Default)]
pub(crate) struct UnflushedLogStartOffsets(Mutex<LogStartFsyncState>);

#[derive(Debug, Default)]
struct LogStartFsyncState {
    /// Starts that do not count yet, in the order of their writes.
    unsynced: Vec<(WriteSeq, LogId, i64)>,
    synced_starts: SyncedLogStarts,
    /// Grows whenever more starts count.
    version: u64,
    /// The last unflushed write that has deleted most of a log.
    large_deletion: Option<WriteSeq>,
}

/// The starts that count, each with the write that moved it.
#[derive(Debug, Default, Clone)]
pub(crate) struct SyncedLogStarts(HashMap<LogId, (WriteSeq, i64)>);

impl UnflushedLogStartOffsets {
    /// Notes a write; `cached` is its log after it.
    pub(crate) fn record_write(
        &self,
        op: &StorageOp,
        number: WriteSeq,
        cached: Option<&InMemoryLogTail>,
    ) {
        match op {
            StorageOp::Trim { log, .. } => {
                self.0
                    .lock()
                    .unsynced
                    .extend(cached.map(|cached| (number, *log, cached.bounds.start)));
            }
            StorageOp::DeleteLog { log } => self.0.lock().unsynced.push((number, *log, i64::MAX)),
            StorageOp::Truncate { log, .. }
            | StorageOp::Reset { log, .. }
            | StorageOp::CreateLog { log, .. } => {
                let mut state = self.0.lock();
                state.unsynced.retain(|(_, moved, _)| moved != log);
                state.synced_starts.0.remove(log);
            }
            _ => {}
        }
    }

    /// Counts the starts whose writes are synced. Returns the first write of another one.
    pub(crate) fn mark_synced(&self, synced: WriteSeq) -> Option<WriteSeq> {
        let LogStartFsyncState { unsynced, synced_starts, version, .. } = &mut *self.0.lock();
        let count = unsynced.partition_point(|(number, ..)| *number <= synced);
        if count > 0 {
            synced_starts
                .0
                .extend(unsynced.drain(..count).map(|(number, log, start)| (log, (number, start))));
            *version += 1;
        }
        unsynced.first().map(|(number, ..)| *number)
    }

    /// Whether records were deleted that the database may still have.
    pub(crate) fn has_deletions(&self) -> bool {
        let state = self.0.lock();
        !state.unsynced.is_empty() || !state.synced_starts.0.is_empty()
    }

    /// Notes a write that deletes most of a log.
    pub(crate) fn record_large_deletion(&self, number: WriteSeq) {
        self.0.lock().large_deletion = Some(number);
    }

    /// Whether such a write waits for its flush.
    pub(crate) fn has_large_deletion(&self) -> bool {
        self.0.lock().large_deletion.is_some()
    }

    /// The starts for a flush that ends with a write. Those up to that write are forgotten: the
    /// database gets them.
    pub(crate) fn take_for_flush(&self, last_op: WriteSeq) -> SyncedLogStarts {
        let LogStartFsyncState { synced_starts, large_deletion, .. } = &mut *self.0.lock();
        large_deletion.take_if(|number| *number <= last_op);

        let taken = synced_starts.clone();
        synced_starts.0.retain(|_, (moved, _)| *moved > last_op);
        taken
    }

    /// Bytes of a segment's batches that are deleted, as an estimate: a log counts if all its
    /// batches there are.
    pub(crate) fn deleted_bytes(&self, appended: &mut JournalBytesByLog) -> u64 {
        let state = self.0.lock();
        if appended.version != state.version {
            let deleted = appended
                .logs
                .iter()
                .filter(|(log, end, _)| state.synced_starts.start_offset(*log) >= *end);
            appended.deleted_bytes = deleted.map(|(.., bytes)| bytes).sum();
            appended.version = state.version;
        }
        appended.deleted_bytes
    }
}

impl SyncedLogStarts {
    fn start_offset(&self, log: LogId) -> i64 {
        self.0.get(&log).map_or(i64::MIN, |(_, start)| *start)
    }

    /// Whether [`SyncedLogStarts::drop_deleted_batches`] may leave a batch in a flush.
    pub(crate) fn retains_batch(&self, log: LogId, header: &BatchHeader) -> bool {
        header.last_offset() >= self.start_offset(log)
    }

    /// Removes the batches before the starts from a flush, and makes it delete those of a database
    /// with `rows`. So their space is free before the flushes in between need it.
    pub(crate) fn drop_deleted_batches(
        &self,
        changes: &mut StorageFlushChanges,
        rows: &BTreeMap<LogId, StoredLogMetadata>,
    ) {
        for (log, (_, start)) in &self.0 {
            let has_deleted =
                |row: &StoredLogMetadata| row.bounds.start < row.bounds.end.min(*start);
            if (changes.logs.contains_key(log) || rows.get(log).is_some_and(has_deleted))
                && let Some(change) = changes.get_or_insert_change(*log, rows)
            {
                change.advance_start_offset(*start);
            }
        }
    }
}

/// The batches that a segment has, by log.
#[derive(Debug, Default)]
pub(crate) struct JournalBytesByLog {
    /// Each log with the highest end offset of its batches, and their bytes.
    logs: Vec<(LogId, i64, u64)>,
    /// The last result of [`UnflushedLogStartOffsets::deleted_bytes`], and the version of the
    /// starts then.
    deleted_bytes: u64,
    version: u64,
}

impl JournalBytesByLog {
    /// Sums up a segment's writes. Nothing counts as deleted beside compacted batches: such a
    /// segment is read whole.
    pub(crate) fn from_ops(ops: &[StorageOp]) -> JournalBytesByLog {
        let mut logs: HashMap<LogId, (i64, u64)> = HashMap::new();
        for op in ops {
            match op {
                StorageOp::Append { log, batch } => {
                    let (end, bytes) = logs.entry(*log).or_default();
                    *end = batch.header.next_offset().max(*end);
                    *bytes += batch_size(batch);
                }
                StorageOp::Rewrite { .. } => return JournalBytesByLog::default(),
                _ => {}
            }
        }
        JournalBytesByLog {
            logs: logs.into_iter().map(|(log, (end, bytes))| (log, end, bytes)).collect(),
            ..JournalBytesByLog::default()
        }
    }
}
