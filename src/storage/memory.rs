//! The store without files, for `--durability memory` and for the simulator: everything stays in the tail.
//!
//! The host owns it, so it survives a broker's `kill`. For `powerloss` it can return to its last sync: it keeps the
//! inverse of every write since then, which is cheaper than a copy.
//!
//! Invariants: [`MemoryStore::lose_power`] restores exactly the state of the last [`MemoryStore::mark_synced`]. A store
//! that is never synced keeps one inverse for each write.
//!
//! Not here: the calls of `mark_synced`, and the deletion of old records at the memory limit, which retention does.

use crate::OpNumber;
use crate::tail::{CachedLog, HotBatch, StoreCache, collect_within, meta_prefix, visit_headers};
use bytes::Bytes;
use kafkarium_engine::io::{LogInfo, LogRead, LogStore, ReadError, StorageOp};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::LogId;
use std::ops::{ControlFlow, Range};

/// A store in memory. A clone shares the batches and nothing else.
#[derive(Debug, Clone, Default)]
pub struct MemoryStore {
    tail: StoreCache,
    written: OpNumber,
    synced: OpNumber,
    undo: Vec<Undo>,
    limit_bytes: Option<u64>,
    was_clean: bool,
}

/// The inverse of a write.
#[derive(Debug, Clone)]
enum Undo {
    /// The log ended here before.
    End(LogId, i64),
    /// The log was this, or did not exist.
    Log(LogId, Option<Box<CachedLog>>),
    /// The batches that others have replaced.
    Rewrite(LogId, Range<i64>, Vec<HotBatch>),
    /// The value was this, or did not exist.
    Meta(String, Option<Bytes>),
}

impl MemoryStore {
    /// An empty store. Beyond `limit_bytes` of batches it has no room, and [`LogRead::excess_bytes`] returns how much
    /// to delete.
    pub fn new(limit_bytes: Option<u64>) -> MemoryStore {
        MemoryStore { limit_bytes, ..MemoryStore::default() }
    }

    /// Everything written so far survives a power loss from now on.
    pub fn mark_synced(&mut self) {
        self.undo.clear();
        self.synced = self.written;
    }

    /// Whether something was written since the last sync.
    pub fn is_synced(&self) -> bool {
        self.undo.is_empty()
    }

    /// Goes back to the last sync.
    pub fn lose_power(&mut self) {
        while let Some(undo) = self.undo.pop() {
            match undo {
                // The tail truncates the log, whose start was not above this end.
                Undo::End(log, end_offset) => self.tail.apply(&StorageOp::Truncate { log, end_offset }, 0),
                Undo::Rewrite(log, range, batches) => self.tail.restore_hot(log, range, batches),
                Undo::Log(log, Some(state)) => self.tail.put_log(log, *state),
                Undo::Log(log, None) => drop(self.tail.take_log(log)),
                Undo::Meta(key, value) => self.tail.set_meta(key, value),
            }
        }
        self.written = self.synced;
        self.was_clean = false;
    }

    /// Sets how the store was last closed, for [`LogRead::was_clean`].
    pub fn set_clean(&mut self, was_clean: bool) {
        self.was_clean = was_clean;
    }

    /// How many bytes of batches it may hold.
    pub fn limit_bytes(&self) -> Option<u64> {
        self.limit_bytes
    }

    /// Bytes of all batches.
    pub fn bytes(&self) -> u64 {
        self.tail.hot_bytes()
    }

    /// The end offset that survives a power loss.
    pub fn synced_up_to(&self, log: LogId) -> Option<i64> {
        Some(self.tail.log(log)?.end_at(self.synced))
    }

    /// Every log as it would be after a power loss.
    pub fn synced_infos(&self) -> Vec<LogInfo> {
        self.tail.infos_at(self.synced)
    }

    fn inverse(&self, op: &StorageOp) -> Undo {
        let restore_log = |log: &LogId| Undo::Log(*log, self.tail.log(*log).cloned().map(Box::new));
        match op {
            StorageOp::Append { log, .. } => match self.tail.log(*log) {
                Some(found) => Undo::End(*log, found.extent.end),
                None => Undo::Log(*log, None),
            },
            StorageOp::Rewrite { log, first_offset, end_offset, .. } => {
                let range = *first_offset..*end_offset;
                let batches = self.tail.log(*log).map(|found| found.hot_in(&range).cloned().collect());
                Undo::Rewrite(*log, range, batches.unwrap_or_default())
            }
            StorageOp::CreateLog { log, .. }
            | StorageOp::DeleteLog { log }
            | StorageOp::Truncate { log, .. }
            | StorageOp::Trim { log, .. }
            | StorageOp::Reset { log, .. } => restore_log(log),
            StorageOp::PutMeta { key, .. } | StorageOp::DeleteMeta { key } => {
                Undo::Meta(key.clone(), self.tail.meta(key))
            }
        }
    }
}

impl LogRead for MemoryStore {
    fn logs(&self) -> Vec<LogInfo> {
        self.tail.infos()
    }

    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, ReadError> {
        let found = self.tail.log(log).ok_or_else(|| no_such_log(log))?;
        let mut batches = Vec::new();
        collect_within(found.hot_from(from.max(found.extent.start)), max_bytes, &mut batches);
        Ok(batches)
    }

    fn scan(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let found = self.tail.log(log).ok_or_else(|| no_such_log(log))?;
        let _ = visit_headers(found.hot_from(from.max(found.extent.start)), visit);
        Ok(())
    }

    fn meta(&self, key: &str) -> Option<Bytes> {
        self.tail.meta(key)
    }

    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        self.tail.meta_keys(prefix)
    }

    fn has_capacity(&self) -> bool {
        // An eighth beyond the limit, so that retention can work without stopping the producers.
        self.limit_bytes.is_none_or(|limit| self.excess_bytes() <= limit / 8)
    }

    fn was_clean(&self) -> bool {
        self.was_clean
    }

    fn excess_bytes(&self) -> u64 {
        self.limit_bytes.map_or(0, |limit| self.bytes().saturating_sub(limit))
    }
}

impl LogStore for MemoryStore {
    fn write(&mut self, op: StorageOp) {
        if let StorageOp::DeleteLog { log } = &op {
            // This deletes its named values too.
            for key in self.tail.meta_keys(&meta_prefix(*log)) {
                let value = self.tail.meta(&key);
                self.undo.push(Undo::Meta(key, value));
            }
        }
        self.undo.push(self.inverse(&op));
        self.written += 1;
        self.tail.apply(&op, self.written);
    }
}

/// The error for a log that does not exist.
pub(super) fn no_such_log(log: LogId) -> ReadError {
    ReadError::disk_failure(log, "there is no such log".to_owned())
}
