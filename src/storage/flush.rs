//! The changes that a flush makes in the database: all writes since the last one, combined. A batch
//! that was appended and truncated in between is never written, and only the last version of a
//! named value is.
//!
//! Invariants: the result equals that of applying the writes one by one
//! (`tests/slow/storage/mod.rs` compares both). The bounds follow the same rules as in the tail
//! ([`LogOffsetBounds`]).
//!
//! Not here: the database (`redb/mod.rs`) and the thread (`flush_thread.rs`).

use crate::tail::{LogOffsetBounds, LogTruncationExtent, meta_key_prefix};
use crate::{WriteSeq, batch_size};
use bytes::{Buf, BufMut, Bytes};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::{LogId, PartitionId, TopicId};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;

/// The size of a full value in the database: with redb's 24 bytes beside it exactly one page of
/// 64 KiB. One byte more would take 128 KiB.
pub(crate) const VALUE_SIZE: usize = 65_512;
/// What a flush adds to the tables' own pages for each log, roughly.
const LOG_PAGE_BYTES: u64 = 4096;

/// What the database knows of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredLogMetadata {
    pub partition: PartitionId,
    /// The topic's name.
    pub topic: String,
    /// The log's offsets.
    pub bounds: LogOffsetBounds,
    /// Where the stream ends.
    pub end_position: u64,
}

impl StoredLogMetadata {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut to = Vec::with_capacity(64 + self.topic.len());
        to.put_slice(self.partition.topic.0.as_bytes());
        to.put_i32_le(self.partition.partition);
        to.put_i64_le(self.bounds.start);
        to.put_i64_le(self.bounds.end);
        to.put_u64_le(self.end_position);
        to.put_slice(self.topic.as_bytes());
        to
    }

    pub(crate) fn decode(mut from: &[u8]) -> Option<StoredLogMetadata> {
        let topic = TopicId(uuid::Uuid::from_slice(from.get(..16)?).ok()?);
        from.advance(16);
        let partition = PartitionId::new(topic, from.try_get_i32_le().ok()?);
        let bounds = LogOffsetBounds {
            start: from.try_get_i64_le().ok()?,
            end: from.try_get_i64_le().ok()?,
        };
        let end_position = from.try_get_u64_le().ok()?;
        Some(StoredLogMetadata {
            partition,
            topic: String::from_utf8(from.to_vec()).ok()?,
            bounds,
            end_position,
        })
    }
}

/// Everything a flush changes.
#[derive(Debug, Default)]
pub(crate) struct StorageFlushChanges {
    /// Deleted logs.
    pub deleted: Vec<LogId>,
    /// Named values that are deleted with them, by prefix, before `meta` is applied.
    pub deleted_prefixes: Vec<String>,
    /// Logs that are new or changed.
    pub logs: BTreeMap<LogId, UnflushedLogChanges>,
    /// Named values that were set, or removed.
    pub meta: BTreeMap<String, Option<Bytes>>,
    /// The number of the last write in here.
    pub last_op: WriteSeq,
}

/// What happens to a log, in the order of the fields.
#[derive(Debug)]
pub(crate) struct UnflushedLogChanges {
    /// It is new.
    pub created: Option<(PartitionId, String)>,
    /// All its batches in the database are deleted.
    pub cleared: bool,
    /// Batches in the database with an offset at or above this are deleted.
    pub truncate_to: Option<i64>,
    /// Ranges of batches in the database that are replaced, in this order.
    pub rewrites: Vec<CompactedRange>,
    /// Batches that are appended.
    pub appends: Vec<Batch>,
    /// Its start has moved: batches before it can be deleted.
    pub trimmed: bool,
    /// Its offsets afterwards.
    pub bounds: LogOffsetBounds,
}

/// A range of the database that compaction has rewritten.
#[derive(Debug)]
pub(crate) struct CompactedRange {
    /// The offsets.
    pub range: Range<i64>,
    /// The new batches.
    pub batches: Vec<Batch>,
}

impl StorageFlushChanges {
    /// Combines writes up to number `last_op` for a database that has `rows`.
    pub(crate) fn from_ops(
        ops: Vec<StorageOp>,
        last_op: WriteSeq,
        rows: &BTreeMap<LogId, StoredLogMetadata>,
    ) -> StorageFlushChanges {
        let mut changes = StorageFlushChanges { last_op, ..StorageFlushChanges::default() };
        for op in ops {
            changes.add(op, rows);
        }
        changes
    }

    /// Merges an operation into the changes of this flush. `rows` has the logs as they are stored.
    fn add(&mut self, op: StorageOp, rows: &BTreeMap<LogId, StoredLogMetadata>) {
        match op {
            StorageOp::CreateLog { log, partition, topic } => {
                self.logs.insert(
                    log,
                    UnflushedLogChanges::new(
                        Some((partition, topic)),
                        LogOffsetBounds { start: 0, end: 0 },
                    ),
                );
            }
            StorageOp::DeleteLog { log } => {
                self.logs.remove(&log);
                let prefix = meta_key_prefix(log);
                self.meta.retain(|key, _| !key.starts_with(&prefix));
                self.deleted.push(log);
                self.deleted_prefixes.push(prefix);
            }
            StorageOp::Append { log, batch } => {
                if let Some(change) = self.get_or_insert_change(log, rows) {
                    change.bounds.append(&batch.header);
                    change.appends.push(batch);
                }
            }
            StorageOp::Truncate { log, end_offset } => {
                if let Some(change) = self.get_or_insert_change(log, rows) {
                    change.truncate(end_offset);
                }
            }
            StorageOp::Trim { log, start_offset } => {
                if let Some(change) = self.get_or_insert_change(log, rows) {
                    change.trimmed |= change.bounds.advance_start_offset(start_offset);
                }
            }
            StorageOp::Rewrite { log, first_offset, end_offset, batches } => {
                if let Some(change) = self.get_or_insert_change(log, rows) {
                    change.replace_batches(first_offset..end_offset, batches);
                }
            }
            StorageOp::Reset { log, offset } => {
                if let Some(change) = self.get_or_insert_change(log, rows) {
                    change.bounds.reset(offset);
                    change.mark_log_cleared();
                }
            }
            StorageOp::PutMeta { key, value } => {
                self.meta.insert(key, Some(value));
            }
            StorageOp::DeleteMeta { key } => {
                self.meta.insert(key, None);
            }
        }
    }

    /// The most bytes that the database's file grows by, roughly.
    pub(crate) fn needed_disk_bytes(&self) -> u64 {
        let values: u64 = self.meta.values().flatten().map(|value| value.len() as u64).sum();
        self.logs.values().map(needed_bytes_for_log).sum::<u64>() + values * 2
    }

    /// The changes of a log, which begin empty. `None` if there is no such log.
    pub(crate) fn get_or_insert_change(
        &mut self,
        log: LogId,
        rows: &BTreeMap<LogId, StoredLogMetadata>,
    ) -> Option<&mut UnflushedLogChanges> {
        match self.logs.entry(log) {
            Entry::Occupied(entry) => Some(entry.into_mut()),
            Entry::Vacant(_) if self.deleted.contains(&log) => None,
            Entry::Vacant(entry) => {
                Some(entry.insert(UnflushedLogChanges::new(None, rows.get(&log)?.bounds)))
            }
        }
    }
}

fn needed_bytes_for_log(change: &UnflushedLogChanges) -> u64 {
    let appended: u64 = change.appends.iter().map(batch_size).sum();
    let rewritten: u64 =
        change.rewrites.iter().flat_map(|rewrite| &rewrite.batches).map(batch_size).sum();
    // A page has up to twice the size of its value, unless that is a full one of the
    // stream.
    appended + appended.min(VALUE_SIZE as u64) + rewritten * 2 + LOG_PAGE_BYTES
}

impl UnflushedLogChanges {
    /// No changes yet, for a log with these bounds.
    pub(crate) fn new(
        created: Option<(PartitionId, String)>,
        bounds: LogOffsetBounds,
    ) -> UnflushedLogChanges {
        let rewrites = Vec::new();
        let appends = Vec::new();
        UnflushedLogChanges {
            created,
            cleared: false,
            truncate_to: None,
            rewrites,
            appends,
            trimmed: false,
            bounds,
        }
    }

    /// Replaces batches here if they were appended since the last flush, and others in the
    /// database.
    fn replace_batches(&mut self, range: Range<i64>, mut batches: Vec<Batch>) {
        let boundary = self.appends.first().map_or(i64::MAX, |first| first.header.base_offset);
        let index_of = |list: &[Batch], offset| {
            list.partition_point(|batch| batch.header.base_offset < offset)
        };
        let appended = batches.split_off(index_of(&batches, boundary));
        let indexes = index_of(&self.appends, range.start)..index_of(&self.appends, range.end);
        self.appends.splice(indexes, appended);
        if range.start < boundary {
            self.rewrites
                .push(CompactedRange { range: range.start..range.end.min(boundary), batches });
        }
    }

    /// Applies a newer log start offset: batches before it need not be written.
    pub(crate) fn advance_start_offset(&mut self, start_offset: i64) {
        self.trimmed |= self.bounds.advance_start_offset(start_offset);
        let trimmed_count =
            self.appends.partition_point(|batch| batch.header.last_offset() < self.bounds.start);
        self.appends.drain(..trimmed_count);
    }

    fn truncate(&mut self, end_offset: i64) {
        match self.bounds.truncate(end_offset) {
            LogTruncationExtent::Nothing => {}
            LogTruncationExtent::All(_) => self.mark_log_cleared(),
            LogTruncationExtent::To(end) => {
                let retained =
                    self.appends.partition_point(|batch| batch.header.last_offset() < end);
                self.appends.truncate(retained);
                if self.appends.is_empty() {
                    for rewrite in &mut self.rewrites {
                        rewrite.batches.retain(|batch| batch.header.last_offset() < end);
                    }
                    self.truncate_to = Some(self.truncate_to.map_or(end, |cut| cut.min(end)));
                }
            }
        }
    }

    fn mark_log_cleared(&mut self) {
        self.cleared = true;
        self.truncate_to = None;
        self.rewrites.clear();
        self.appends.clear();
        self.trimmed = false;
    }
}
