//! The store without files, for `--durability memory` and for the simulator: everything stays in
//! the tail.
//!
//! The host owns it, so it survives a broker's `kill`. For `powerloss` it can return to its last
//! sync: it keeps the inverse of every write since then, which is cheaper than a copy.
//!
//! Invariants: [`MemoryStore::simulate_power_loss`] restores exactly the state of the last
//! [`MemoryStore::mark_synced`]. A store that is never synced keeps one inverse for each write.
//!
//! Not here: the calls of `mark_synced`, and the deletion of old records at the memory limit, which
//! retention does.

use crate::WriteSeq;
use crate::tail::{
    CachedLogBatch, InMemoryLogTail, LogStoreCache, collect_within_max_bytes, meta_key_prefix,
    visit_headers,
};
use bytes::Bytes;
use kafkarium_engine::io::{LogReadError, LogReader, LogStore, StorageOp, StoreLogSummary};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::LogId;
use std::ops::{ControlFlow, Range};

/// A store in memory. A clone shares the batches and nothing else.
#[derive(Debug, Clone, Default)]
pub struct MemoryStore {
    cache: LogStoreCache,
    last_op: WriteSeq,
    synced_op: WriteSeq,
    undo: Vec<StorageUndoOp>,
    limit_bytes: Option<u64>,
    was_clean: bool,
}

/// The inverse of a write.
#[derive(Debug, Clone)]
enum StorageUndoOp {
    /// The log ended here before.
    End(LogId, i64),
    /// The log was this, or did not exist.
    Log(LogId, Option<Box<InMemoryLogTail>>),
    /// The batches that others have replaced.
    Rewrite(LogId, Range<i64>, Vec<CachedLogBatch>),
    /// The value was this, or did not exist.
    Meta(String, Option<Bytes>),
}

impl MemoryStore {
    /// An empty store. Beyond `limit_bytes` of batches it has no capacity, and
    /// [`LogReader::bytes_over_limit`] returns how much to delete.
    pub fn new(limit_bytes: Option<u64>) -> MemoryStore {
        MemoryStore { limit_bytes, ..MemoryStore::default() }
    }

    /// Everything written so far survives a power loss from now on.
    pub(crate) fn mark_synced(&mut self) {
        self.undo.clear();
        self.synced_op = self.last_op;
    }

    /// Goes back to the last sync.
    pub(crate) fn simulate_power_loss(&mut self) {
        while let Some(undo) = self.undo.pop() {
            match undo {
                // The tail truncates the log, whose start was not above this end.
                StorageUndoOp::End(log, end_offset) => {
                    self.cache.apply(&StorageOp::Truncate { log, end_offset }, 0)
                }
                StorageUndoOp::Rewrite(log, range, batches) => {
                    self.cache.undo_batch_replacement(log, range, batches)
                }
                StorageUndoOp::Log(log, Some(state)) => self.cache.put_log(log, *state),
                StorageUndoOp::Log(log, None) => drop(self.cache.take_log(log)),
                StorageUndoOp::Meta(key, value) => self.cache.set_meta(key, value),
            }
        }
        self.last_op = self.synced_op;
        self.was_clean = false;
    }

    /// Sets how the store was last closed, for [`LogReader::was_closed_cleanly`].
    pub(crate) fn set_closed_cleanly(&mut self, was_clean: bool) {
        self.was_clean = was_clean;
    }

    /// How many bytes of batches it may hold.
    pub fn max_bytes(&self) -> Option<u64> {
        self.limit_bytes
    }

    /// Bytes of all batches.
    pub fn size_bytes(&self) -> u64 {
        self.cache.cached_bytes()
    }

    /// The end offset that survives a power loss.
    pub fn synced_end_offset(&self, log: LogId) -> Option<i64> {
        Some(self.cache.log(log)?.end_offset_at_op(self.synced_op))
    }

    fn undo_op_for(&self, op: &StorageOp) -> StorageUndoOp {
        let restore_log =
            |log: &LogId| StorageUndoOp::Log(*log, self.cache.log(*log).cloned().map(Box::new));

        match op {
            StorageOp::Append { log, .. } => match self.cache.log(*log) {
                Some(found) => StorageUndoOp::End(*log, found.bounds.end),
                None => StorageUndoOp::Log(*log, None),
            },
            StorageOp::Rewrite { log, first_offset, end_offset, .. } => {
                let range = *first_offset..*end_offset;
                let batches = self
                    .cache
                    .log(*log)
                    .map(|found| found.cached_batches_in(&range).cloned().collect());
                StorageUndoOp::Rewrite(*log, range, batches.unwrap_or_default())
            }
            StorageOp::CreateLog { log, .. }
            | StorageOp::DeleteLog { log }
            | StorageOp::Truncate { log, .. }
            | StorageOp::Trim { log, .. }
            | StorageOp::Reset { log, .. } => restore_log(log),
            StorageOp::PutMeta { key, .. } | StorageOp::DeleteMeta { key } => {
                StorageUndoOp::Meta(key.clone(), self.cache.meta(key))
            }
        }
    }
}

impl LogReader for MemoryStore {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.cache.log_summaries()
    }

    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, LogReadError> {
        let found = self.cache.log(log).ok_or_else(|| unknown_log_error(log))?;
        let mut batches = Vec::new();
        collect_within_max_bytes(
            found.cached_batches_from(from.max(found.bounds.start)),
            max_bytes,
            &mut batches,
        );
        Ok(batches)
    }

    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError> {
        let found = self.cache.log(log).ok_or_else(|| unknown_log_error(log))?;
        let _ = visit_headers(found.cached_batches_from(from.max(found.bounds.start)), visit);
        Ok(())
    }

    fn meta_value(&self, key: &str) -> Option<Bytes> {
        self.cache.meta(key)
    }

    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        self.cache.meta_keys_with_prefix(prefix)
    }

    fn has_write_capacity(&self) -> bool {
        // An eighth beyond the limit, so that retention can work without stopping the producers.
        self.limit_bytes.is_none_or(|limit| self.bytes_over_limit() <= limit / 8)
    }

    fn was_closed_cleanly(&self) -> bool {
        self.was_clean
    }

    fn bytes_over_limit(&self) -> u64 {
        self.limit_bytes.map_or(0, |limit| self.size_bytes().saturating_sub(limit))
    }
}

impl LogStore for MemoryStore {
    fn write(&mut self, op: StorageOp) {
        if let StorageOp::DeleteLog { log } = &op {
            // This deletes its named values too.
            for key in self.cache.meta_keys_with_prefix(&meta_key_prefix(*log)) {
                let value = self.cache.meta(&key);
                self.undo.push(StorageUndoOp::Meta(key, value));
            }
        }
        self.undo.push(self.undo_op_for(&op));
        self.last_op += 1;
        self.cache.apply(&op, self.last_op);
    }
}

/// The error for a log that does not exist.
pub(super) fn unknown_log_error(log: LogId) -> LogReadError {
    LogReadError::disk_failure(log, "there is no such log".to_owned())
}
