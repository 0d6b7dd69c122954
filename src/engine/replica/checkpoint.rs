//! Writes checkpoints of high watermarks from time to time (Kafka's
//! `replication-offset-checkpoint`), so that a broker that restarts need not begin at its log start
//! offsets. Several logs share one named value, and only changed ones are written.
//!
//! Invariant: a lower high watermark is written in the same step, and in the log's directory.
//! Recovery lowers a stored one that is beyond the log end. So a crash never brings back the higher
//! one.

use super::ReplicaManager;
use super::timers::{ReplicaManagerTimer, ReplicaTimerQueue};
use crate::io::{Ctx, DIR_META_PREFIX, LogReader, StorageOp, dir_meta_key};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::{LogId, PartitionId};
use std::collections::{BTreeMap, BTreeSet};

/// The prefix of the values in the store; the number of the group follows.
const KEY_PREFIX: &str = "replica/high-watermarks/";
/// The single value of earlier versions.
const LEGACY_KEY: &str = "replica/high-watermarks";
/// How many logs, by their ids, share a value.
const LOGS_PER_GROUP: u64 = 64;
/// The size of a stored entry: a log's id and its high watermark.
const ENTRY_BYTES: usize = 16;
/// The shortest interval, in milliseconds, unless one was lowered.
const INTERVAL_MS: u64 = 1_000;

/// The stored high watermarks of a broker's logs, and the changes that are not written yet.
#[derive(Debug, Clone, Default)]
pub(crate) struct HighWatermarkCheckpoint {
    /// When the next regular write is due.
    due: Option<Instant>,
    /// A high watermark was lowered, so this step writes.
    is_urgent: bool,
    /// The high watermarks as written, or as the next write has them.
    written: BTreeMap<LogId, i64>,
    /// Partitions whose high watermark has changed.
    changed: BTreeSet<PartitionId>,
    /// Groups with other changes.
    groups: BTreeSet<u64>,
}

impl HighWatermarkCheckpoint {
    /// Reads a store's checkpoint.
    pub(crate) fn recover(read: &dyn LogReader) -> HighWatermarkCheckpoint {
        let mut checkpoint = HighWatermarkCheckpoint::default();
        if let Some(former) = read.meta_value(LEGACY_KEY) {
            checkpoint.written.extend(decode_entries(former));
            // All of them are written again, in groups.
            checkpoint.groups =
                checkpoint.written.keys().map(|log| log.0 / LOGS_PER_GROUP).collect();
        }

        // The first directory has its values under the plain prefix, and each other one under a
        // prefix of its own.
        let in_other_dirs =
            read.meta_keys(DIR_META_PREFIX).into_iter().filter(|key| key.contains(KEY_PREFIX));
        for key in read.meta_keys(KEY_PREFIX).into_iter().chain(in_other_dirs) {
            checkpoint.written.extend(read.meta_value(&key).into_iter().flat_map(decode_entries));
        }
        checkpoint
    }

    /// The high watermark of a log, if it was written.
    pub(crate) fn get(&self, log: LogId) -> Option<i64> {
        self.written.get(&log).copied()
    }

    /// All that are written.
    #[cfg(test)]
    pub(crate) fn high_watermarks(&self) -> Vec<i64> {
        self.written.values().copied().collect()
    }

    /// A high watermark has moved.
    pub(crate) fn mark_changed(
        &mut self,
        now: Instant,
        timers: &mut ReplicaTimerQueue,
        id: PartitionId,
    ) {
        self.changed.insert(id);
        if self.due.is_none() {
            let at = now.plus_millis(INTERVAL_MS);
            self.due = Some(at);
            timers.set(at, ReplicaManagerTimer::Checkpoint);
        }
    }

    /// A high watermark was lowered.
    pub(crate) fn mark_lowered(&mut self, id: PartitionId) {
        self.changed.insert(id);
        self.is_urgent = true;
    }

    /// A log was deleted.
    pub(crate) fn remove(&mut self, log: LogId) {
        if self.written.remove(&log).is_some() {
            self.groups.insert(log.0 / LOGS_PER_GROUP);
        }
    }

    /// Changes the high watermark that the next write has for a log.
    fn set(&mut self, log: LogId, high_watermark: i64) {
        if self.written.insert(log, high_watermark) != Some(high_watermark) {
            self.groups.insert(log.0 / LOGS_PER_GROUP);
        }
    }

    /// Writes the high watermark of a log at once.
    pub(crate) fn set_and_write(&mut self, cx: &mut Ctx, log: LogId, high_watermark: i64) {
        self.set(log, high_watermark);
        self.write_changed(cx);
    }

    /// Writes the groups that have changed, each in the directory of its logs, and deletes those
    /// that are empty.
    fn write_changed(&mut self, cx: &mut Ctx) {
        for group in std::mem::take(&mut self.groups) {
            let logs = LogId(group * LOGS_PER_GROUP)..LogId((group + 1) * LOGS_PER_GROUP);
            let key = dir_meta_key(logs.start.dir(), &format!("{KEY_PREFIX}{group}"));

            let mut value = BytesMut::new();
            for (log, high_watermark) in self.written.range(logs) {
                value.put_u64(log.0);
                value.put_i64(*high_watermark);
            }

            cx.write(if value.is_empty() {
                StorageOp::DeleteMeta { key }
            } else {
                StorageOp::PutMeta { key, value: value.freeze() }
            });
        }
    }
}

/// Reads the logs and high watermarks of a stored value.
fn decode_entries(mut value: Bytes) -> impl Iterator<Item = (LogId, i64)> {
    std::iter::from_fn(move || {
        if value.remaining() < ENTRY_BYTES {
            return None;
        }
        let log = LogId(value.get_u64());
        Some((log, value.get_i64()))
    })
}

impl ReplicaManager {
    /// Converts the checkpoint of an earlier version.
    pub(super) fn migrate_legacy_checkpoint(&mut self, cx: &mut Ctx) {
        if cx.log_reader().meta_value(LEGACY_KEY).is_some() {
            self.checkpoint.write_changed(cx);
            cx.write(StorageOp::DeleteMeta { key: LEGACY_KEY.to_owned() });
        }
    }

    /// A high watermark has changed: it is written later, and what depends on it is checked again.
    pub(super) fn on_high_watermark_moved(&mut self, now: Instant, id: PartitionId) {
        self.checkpoint.mark_changed(now, &mut self.timers, id);
        self.mark_for_maintenance(id);
    }

    /// Writes what has changed.
    pub(super) fn checkpoint_high_watermarks(&mut self, cx: &mut Ctx) {
        if let Some(at) = self.checkpoint.due.take() {
            self.timers.cancel(at, ReplicaManagerTimer::Checkpoint);
        }
        self.checkpoint.is_urgent = false;

        for id in std::mem::take(&mut self.checkpoint.changed) {
            if let Some(replica) = self.partitions.get(&id) {
                self.checkpoint.set(replica.log.id(), replica.high_watermark);
            }
        }
        self.checkpoint.write_changed(cx);
    }

    /// At the end of a step: writes what must not wait.
    pub(super) fn write_checkpoint_if_urgent(&mut self, cx: &mut Ctx) {
        if self.checkpoint.is_urgent {
            self.checkpoint_high_watermarks(cx);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::LogStore;
    use crate::testing::{MemoryStore, StepHarness};

    fn put_checkpoint_op(key: &str, entries: &[(u64, i64)]) -> StorageOp {
        let mut value = BytesMut::new();
        for (log, high_watermark) in entries {
            value.put_u64(*log);
            value.put_i64(*high_watermark);
        }
        StorageOp::PutMeta { key: key.to_owned(), value: value.freeze() }
    }

    #[test]
    fn a_legacy_checkpoint_is_read_and_split_into_groups() {
        let mut harness = StepHarness::new(1);
        harness.store = MemoryStore::new();
        harness.store.write(put_checkpoint_op(LEGACY_KEY, &[(3, 7), (200, 9)]));
        let mut replicas = ReplicaManager {
            checkpoint: HighWatermarkCheckpoint::recover(&harness.store),
            ..ReplicaManager::default()
        };
        assert_eq!(
            [3, 200, 4].map(|log| replicas.checkpoint.get(LogId(log))),
            [Some(7), Some(9), None]
        );
        harness.step(|cx| replicas.migrate_legacy_checkpoint(cx));
        assert_eq!(harness.store.meta_value(LEGACY_KEY), None);
        assert_eq!(harness.store.meta_keys(KEY_PREFIX).len(), 2);
        assert_eq!(
            HighWatermarkCheckpoint::recover(&harness.store).written,
            replicas.checkpoint.written
        );
    }

    #[test]
    fn only_groups_in_which_something_has_changed_are_written() {
        let mut harness = StepHarness::new(1);
        let mut checkpoint = HighWatermarkCheckpoint::default();
        (0..1_000).for_each(|log| checkpoint.set(LogId(log), 1));
        harness.step(|cx| checkpoint.write_changed(cx));
        let before = harness.store.ops().len();
        checkpoint.set(LogId(70), 2);
        checkpoint.set(LogId(71), 1);
        checkpoint.remove(LogId(70));
        harness.step(|cx| checkpoint.write_changed(cx));
        assert_eq!(harness.store.ops().len(), before + 1);
        (0..1_000).for_each(|log| checkpoint.remove(LogId(log)));
        harness.step(|cx| checkpoint.write_changed(cx));
        assert!(
            harness.store.meta_keys(KEY_PREFIX).is_empty(),
            "nothing is left of logs that are gone"
        );
    }
}
