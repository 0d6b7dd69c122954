//! The part of a broker's store in memory: each log's name, start and end, all small named values,
//! and the newest batches of each log as shared bytes.
//!
//! A log has three parts: flushed batches are in the database, batches that left the memory before
//! their flush are in the journal, and the rest is here.
//!
//! Invariants: a write can be read at once. The batches in memory are consecutive and reach the end
//! of the log. Everything before [`InMemoryLogTail::cold_end`] is in the database (or nowhere, in
//! memory mode), except compacted ranges that are not flushed yet, which hide it (`overlay.rs`). A
//! batch leaves the memory only after it is in the journal, so a reader always finds its newest
//! version.
//!
//! Not here: files, threads, and whether a write is safe.

use crate::overlay::UnflushedCompactedRanges;
use crate::{WriteSeq, batch_size};
use bytes::Bytes;
use kafkarium_engine::io::{StorageOp, StoreLogSummary};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{LogId, PartitionId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{Bound, ControlFlow, Range};
use std::sync::Arc;

/// How many batches can be only in the journal, at 40 bytes of memory each. A load of very small
/// batches is flushed earlier.
const EVICTED_MAX: usize = 300_000;
/// A batch leaves memory after so many later ones. If those are deleted soon, the limit of bytes is
/// never reached.
const EVICTION_ORDER_MAX: usize = 250_000;

/// The start and end offset of a log, and the rules by which operations move them. Memory and
/// database use the same rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogOffsetBounds {
    /// The first offset.
    pub start: i64,
    /// The offset after the last record.
    pub end: i64,
}

/// What a truncation removes from a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LogTruncationExtent {
    /// The log already ends there or before.
    Nothing,
    /// Batches at and above the offset are removed.
    To(i64),
    /// All batches are removed: the log restarts at the offset.
    All(i64),
}

impl LogOffsetBounds {
    /// Appends a batch.
    ///
    /// # Panics
    /// If the batch begins below the log's end: the engine has assigned wrong offsets.
    pub(crate) fn append(&mut self, header: &BatchHeader) {
        assert!(
            header.base_offset >= self.end,
            "batch at {} below the log end {}",
            header.base_offset,
            self.end
        );
        self.end = header.next_offset();
    }

    /// Moves the end back.
    pub(crate) fn truncate(&mut self, end_offset: i64) -> LogTruncationExtent {
        if end_offset >= self.end {
            return LogTruncationExtent::Nothing;
        }
        self.end = end_offset;
        if end_offset <= self.start {
            self.start = end_offset;
            return LogTruncationExtent::All(end_offset);
        }
        LogTruncationExtent::To(end_offset)
    }

    /// Moves the start forward. Returns whether it moved.
    pub(crate) fn advance_start_offset(&mut self, start_offset: i64) -> bool {
        let start = start_offset.min(self.end);
        let moves = start > self.start;
        self.start = self.start.max(start);
        moves
    }

    /// Restarts at an offset.
    pub(crate) fn reset(&mut self, offset: i64) {
        *self = LogOffsetBounds { start: offset, end: offset };
    }
}

/// A batch in memory and the number of the write that brought it.
#[derive(Debug, Clone)]
pub(crate) struct CachedLogBatch {
    pub batch: Batch,
    /// Its write.
    pub op: WriteSeq,
    /// The last compaction that changed it or removed what was before it; 0 if there was none.
    pub rewritten: WriteSeq,
    /// Compaction has created it: the journal has no write of its own for it.
    is_compacted: bool,
}

impl CachedLogBatch {
    /// The write that gave it its present content.
    pub(crate) fn last_write(&self) -> WriteSeq {
        if self.is_compacted { self.rewritten } else { self.op }
    }
}

/// A batch that only the journal holds: written, gone from memory, and not flushed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct JournalOnlyBatch {
    /// Its first offset.
    pub base_offset: i64,
    /// The offset after its last record.
    pub next_offset: i64,
    /// Its size in bytes.
    pub size: u32,
    /// Its write.
    pub op: WriteSeq,
    /// Once this write is flushed, the batch can be read from the database.
    until: WriteSeq,
}

/// One log in memory.
#[derive(Debug, Clone)]
pub(crate) struct InMemoryLogTail {
    /// The partition it belongs to.
    pub partition: PartitionId,
    /// The topic's name when it was made.
    pub topic: Arc<str>,
    /// Its first and last offsets.
    pub bounds: LogOffsetBounds,
    /// The database holds the batches that end at or below this offset; whatever it has beyond is
    /// out of date.
    pub cold_end: i64,
    /// The batches that only the journal holds, in order.
    evicted: VecDeque<JournalOnlyBatch>,
    /// Nothing below this offset is in memory.
    pub hot_start: i64,
    /// The batches in memory, in order.
    pub hot: VecDeque<CachedLogBatch>,
    /// Compacted batches that are neither in memory nor flushed.
    pub overlay: UnflushedCompactedRanges,
}

impl InMemoryLogTail {
    /// A log of which nothing is in memory.
    pub(crate) fn new_uncached(
        partition: PartitionId,
        topic: &str,
        bounds: LogOffsetBounds,
    ) -> InMemoryLogTail {
        InMemoryLogTail {
            partition,
            topic: Arc::from(topic),
            bounds,
            cold_end: bounds.end,
            evicted: VecDeque::new(),
            hot_start: bounds.end,
            hot: VecDeque::new(),
            overlay: UnflushedCompactedRanges::default(),
        }
    }

    /// The index of the first hot batch that holds `from` or lies after it.
    fn first_cached_index(&self, from: i64) -> usize {
        self.hot.partition_point(|hot| hot.batch.header.last_offset() < from)
    }

    /// The hot batches from the one that holds `from` (or the first after it) on.
    pub(crate) fn cached_batches_from(&self, from: i64) -> impl Iterator<Item = &Batch> {
        self.hot.range(self.first_cached_index(from)..).map(|hot| &hot.batch)
    }

    /// The hot batches that begin within an offset range.
    pub(crate) fn cached_batches_in(
        &self,
        range: &Range<i64>,
    ) -> impl Iterator<Item = &CachedLogBatch> {
        self.hot.range(self.cached_indexes(range))
    }

    fn cached_indexes(&self, range: &Range<i64>) -> Range<usize> {
        let index_of =
            |offset| self.hot.partition_point(|hot| hot.batch.header.base_offset < offset);
        index_of(range.start)..index_of(range.end)
    }

    /// Replaces the hot batches within a range.
    fn replace_cached(&mut self, range: &Range<i64>, batches: Vec<CachedLogBatch>) {
        let indexes = self.cached_indexes(range);
        let after = self.hot.split_off(indexes.end);
        self.hot.truncate(indexes.start);
        self.hot.extend(batches);
        self.hot.extend(after);
    }

    /// Whether there may be a batch at or after `from` that is not in memory.
    pub(crate) fn has_uncached_from(&self, from: i64) -> bool {
        from < self.hot_start && self.bounds.start < self.hot_start
    }

    /// The batches that only the journal holds and that end within an offset range.
    pub(crate) fn evicted_batches_in(
        &self,
        range: &Range<i64>,
    ) -> impl Iterator<Item = &JournalOnlyBatch> {
        let from = self.evicted.partition_point(|spilled| spilled.next_offset <= range.start);
        let to = self.evicted.partition_point(|spilled| spilled.next_offset <= range.end);
        self.evicted.range(from.min(to)..to)
    }

    /// The end offset of what was written up to and with write number `op`.
    pub(crate) fn end_offset_at_op(&self, op: WriteSeq) -> i64 {
        let hot = self.hot.partition_point(|hot| hot.op <= op);
        let spilled = self.evicted.partition_point(|spilled| spilled.op <= op);
        if hot == self.hot.len() && spilled == self.evicted.len() {
            return self.bounds.end;
        }
        let end = match (hot, spilled) {
            (0, 0) => self.cold_end,
            (0, spilled) => self.evicted[spilled - 1].next_offset,
            (hot, _) => self.hot[hot - 1].batch.header.next_offset(),
        };
        end.clamp(self.bounds.start, self.bounds.end)
    }

    /// The first hot batch leaves the memory.
    fn evict_first(&mut self, flushed: WriteSeq) {
        let Some(CachedLogBatch { batch, op, rewritten, .. }) = self.hot.pop_front() else {
            return;
        };
        self.hot_start = batch.header.next_offset();
        let until = op.max(rewritten);
        if until <= flushed && self.evicted.is_empty() {
            self.cold_end = self.hot_start;
            return;
        }
        self.evicted.push_back(JournalOnlyBatch {
            base_offset: batch.header.base_offset,
            next_offset: self.hot_start,
            size: u32::try_from(batch.size()).expect("a batch below 4 GiB"),
            op,
            until,
        });
    }

    /// Forgets batches that are in the database now.
    fn drop_flushed(&mut self, flushed: WriteSeq) {
        while let Some(first) = self.evicted.pop_front_if(|first| first.until <= flushed) {
            self.cold_end = first.next_offset;
        }
    }

    fn size_bytes(&self) -> u64 {
        self.hot.iter().map(|hot| batch_size(&hot.batch)).sum::<u64>() + self.overlay.size_bytes()
    }
}

/// The part of a broker's store that is in memory: all logs with their newest batches, and all
/// named values.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogStoreCache {
    logs: BTreeMap<LogId, InMemoryLogTail>,
    meta: BTreeMap<String, Bytes>,
    /// Hot batches in the order of their writes, for eviction; entries of batches that were removed
    /// otherwise are skipped. `None`: never evicts.
    eviction_order: Option<VecDeque<(WriteSeq, LogId)>>,
    /// Logs that have something in their overlay, or in the journal alone.
    unflushed: BTreeSet<LogId>,
    /// The last flush that they know of.
    flushed: WriteSeq,
    hot_bytes: u64,
    /// Batches that only the journal holds.
    evicted_count: usize,
}

impl LogStoreCache {
    pub(crate) fn new_evicting(
        logs: BTreeMap<LogId, InMemoryLogTail>,
        meta: BTreeMap<String, Bytes>,
    ) -> LogStoreCache {
        LogStoreCache {
            logs,
            meta,
            eviction_order: Some(VecDeque::new()),
            ..LogStoreCache::default()
        }
    }

    /// Bytes of batches in memory.
    pub(crate) fn cached_bytes(&self) -> u64 {
        self.hot_bytes
    }

    /// Whether a flush has to come before more batches can leave the memory.
    pub(crate) fn needs_flush(&self) -> bool {
        self.evicted_count >= EVICTED_MAX
    }

    /// A log, if it exists.
    pub(crate) fn log(&self, log: LogId) -> Option<&InMemoryLogTail> {
        self.logs.get(&log)
    }

    /// All logs, in order of id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (LogId, &InMemoryLogTail)> {
        self.logs.iter().map(|(id, log)| (*id, log))
    }

    /// What is known of every log.
    pub(crate) fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.iter().map(|(id, log)| summarize_log(id, log, log.bounds.end)).collect()
    }

    /// What would be known of every log if nothing after write number `op` had happened
    /// (truncations stay).
    pub(crate) fn log_summaries_at_op(&self, op: WriteSeq) -> Vec<StoreLogSummary> {
        self.iter().map(|(id, log)| summarize_log(id, log, log.end_offset_at_op(op))).collect()
    }

    pub(crate) fn meta(&self, key: &str) -> Option<Bytes> {
        self.meta.get(key).cloned()
    }

    /// The names that begin with a prefix.
    pub(crate) fn meta_keys_with_prefix(&self, prefix: &str) -> Vec<String> {
        let from: (Bound<&str>, Bound<&str>) = (Bound::Included(prefix), Bound::Unbounded);
        self.meta
            .range::<str, _>(from)
            .map(|(key, _)| key)
            .take_while(|key| key.starts_with(prefix))
            .cloned()
            .collect()
    }

    /// Applies a write. Operations on logs that do not exist are without effect: their log was
    /// deleted before.
    ///
    /// # Panics
    /// If a log is made twice, or a batch begins below its log's end.
    pub(crate) fn apply(&mut self, op: &StorageOp, number: WriteSeq) {
        match op {
            StorageOp::CreateLog { log, partition, topic } => {
                let made = InMemoryLogTail::new_uncached(
                    *partition,
                    topic,
                    LogOffsetBounds { start: 0, end: 0 },
                );
                assert!(self.logs.insert(*log, made).is_none(), "log {} made twice", log.0);
            }
            StorageOp::DeleteLog { log } => self.delete_log(*log),
            StorageOp::Append { log, batch } => self.append(*log, batch, number),
            StorageOp::Truncate { log, end_offset } => self.truncate(*log, *end_offset),
            StorageOp::Trim { log, start_offset } => self.advance_start_offset(*log, *start_offset),
            StorageOp::Rewrite { log, first_offset, end_offset, batches } => {
                self.replace_batches(*log, &(*first_offset..*end_offset), batches, number);
            }
            StorageOp::Reset { log, offset } => {
                if let Some(found) = self.logs.get_mut(log) {
                    found.bounds.reset(*offset);
                    self.evicted_count -= found.evicted.len();
                    self.hot_bytes -= clear_log(found);
                }
            }
            StorageOp::PutMeta { key, value } => {
                self.meta.insert(key.clone(), value.clone());
            }
            StorageOp::DeleteMeta { key } => {
                self.meta.remove(key);
            }
        }
    }

    fn delete_log(&mut self, log: LogId) {
        if let Some(removed) = self.logs.remove(&log) {
            self.hot_bytes -= removed.size_bytes();
            self.evicted_count -= removed.evicted.len();
            for key in self.meta_keys_with_prefix(&meta_key_prefix(log)) {
                self.meta.remove(&key);
            }
        }
    }

    fn append(&mut self, log: LogId, batch: &Batch, number: WriteSeq) {
        let Some(found) = self.logs.get_mut(&log) else { return };
        found.bounds.append(&batch.header);
        found.hot.push_back(CachedLogBatch {
            batch: batch.clone(),
            op: number,
            rewritten: 0,
            is_compacted: false,
        });
        self.hot_bytes += batch_size(batch);
        if let Some(order) = &mut self.eviction_order {
            order.push_back((number, log));
        }
    }

    fn truncate(&mut self, log: LogId, end_offset: i64) {
        let Some(found) = self.logs.get_mut(&log) else { return };
        match found.bounds.truncate(end_offset) {
            LogTruncationExtent::Nothing => {}
            LogTruncationExtent::All(_) => {
                self.evicted_count -= found.evicted.len();
                self.hot_bytes -= clear_log(found);
            }
            LogTruncationExtent::To(end) => {
                let retained =
                    found.hot.partition_point(|hot| hot.batch.header.last_offset() < end);
                self.hot_bytes -=
                    found.hot.drain(retained..).map(|hot| batch_size(&hot.batch)).sum::<u64>();
                let retained = found.evicted.partition_point(|spilled| spilled.next_offset <= end);
                self.evicted_count -= found.evicted.drain(retained..).count();
                found.cold_end = found.cold_end.min(end);
                found.hot_start = found.hot_start.min(end);
                self.hot_bytes -= found.overlay.truncate(end);
            }
        }
    }

    fn advance_start_offset(&mut self, log: LogId, start_offset: i64) {
        let Some(found) = self.logs.get_mut(&log) else { return };
        if found.bounds.advance_start_offset(start_offset) {
            let start = found.bounds.start;
            let removed = found.first_cached_index(start);
            self.hot_bytes -=
                found.hot.drain(..removed).map(|hot| batch_size(&hot.batch)).sum::<u64>();
            let removed = found.evicted.partition_point(|spilled| spilled.next_offset <= start);
            self.evicted_count -= found.evicted.drain(..removed).count();
        }
    }

    /// Replaces the batches in a range of offsets: in the cache as far as they are hot, and in the
    /// overlay before that.
    fn replace_batches(
        &mut self,
        log: LogId,
        range: &Range<i64>,
        batches: &[Batch],
        number: WriteSeq,
    ) {
        let Some(tail) = self.logs.get_mut(&log) else { return };
        let bytes_before = tail.size_bytes();

        // Replacements of hot batches get the number of the last one, so that the numbers keep
        // rising.
        let op = tail.cached_batches_in(range).last().map(|hot| hot.op);
        let is_cold = |batch: &&Batch| op.is_none() || batch.header.base_offset < tail.hot_start;
        let cold = batches.iter().take_while(is_cold).cloned().collect::<Vec<_>>();
        if let Some(op) = op {
            let hot = batches[cold.len()..].iter();
            let hot = hot
                .map(|batch| CachedLogBatch {
                    batch: batch.clone(),
                    op,
                    rewritten: number,
                    is_compacted: true,
                })
                .collect();
            tail.replace_cached(range, hot);
        }

        let next = tail.cached_indexes(range).end;
        if let Some(next) = tail.hot.get_mut(next) {
            next.rewritten = number;
        }

        if range.start < tail.hot_start {
            tail.overlay.replace_range(range.start..range.end.min(tail.hot_start), cold, number);
            self.unflushed.insert(log);
        }
        self.hot_bytes = self.hot_bytes + tail.size_bytes() - bytes_before;
    }

    /// Undoes a rewriting of hot batches.
    pub(crate) fn undo_batch_replacement(
        &mut self,
        log: LogId,
        range: Range<i64>,
        batches: Vec<CachedLogBatch>,
    ) {
        let Some(found) = self.logs.get_mut(&log) else { return };
        let before = found.size_bytes();
        found.replace_cached(&range, batches);
        self.hot_bytes = self.hot_bytes + found.size_bytes() - before;
    }

    /// Forgets what was needed only until a flush.
    fn drop_flushed(&mut self, flushed: WriteSeq) {
        if flushed == self.flushed {
            return;
        }
        self.flushed = flushed;
        let LogStoreCache { unflushed, logs, hot_bytes, evicted_count, .. } = self;
        unflushed.retain(|log| {
            let Some(found) = logs.get_mut(log) else { return false };
            *hot_bytes -= found.overlay.drop_flushed(flushed);
            *evicted_count -= found.evicted.len();
            found.drop_flushed(flushed);
            *evicted_count += found.evicted.len();
            !found.overlay.is_empty() || !found.evicted.is_empty()
        });
    }

    /// Removes batches from memory that are in the journal (write number at most `journaled`), the
    /// oldest first, until at most `keep_bytes` are left. Writes up to `flushed` are in the
    /// database.
    pub(crate) fn evict(&mut self, keep_bytes: u64, flushed: WriteSeq, journaled: WriteSeq) {
        self.drop_flushed(flushed);
        let Some(order) = &mut self.eviction_order else { return };
        while (self.hot_bytes > keep_bytes || order.len() > EVICTION_ORDER_MAX)
            && let Some(&(op, log)) = order.front().filter(|(op, _)| *op <= journaled)
        {
            if let Some(found) = self.logs.get_mut(&log) {
                while let Some(first) = found.hot.front().filter(|hot| hot.op <= op) {
                    // A compacted batch is nowhere else until its flush, and cannot follow batches
                    // that are only in the journal.
                    let must_stay = first.is_compacted
                        && (first.rewritten > flushed || !found.evicted.is_empty());
                    if must_stay || (self.evicted_count >= EVICTED_MAX && first.op > flushed) {
                        return;
                    }

                    self.hot_bytes -= batch_size(&first.batch);
                    let before = found.evicted.len();
                    found.evict_first(flushed);
                    if found.evicted.len() > before {
                        self.evicted_count += 1;
                        self.unflushed.insert(log);
                    }
                }
            }
            order.pop_front();
        }
    }

    /// Removes a log with its batches. [`LogStoreCache::put_log`] can restore it.
    pub(crate) fn take_log(&mut self, log: LogId) -> Option<InMemoryLogTail> {
        let taken = self.logs.remove(&log)?;
        self.hot_bytes -= taken.size_bytes();
        Some(taken)
    }

    /// Adds a log, or replaces the one with its id.
    pub(crate) fn put_log(&mut self, log: LogId, state: InMemoryLogTail) {
        self.take_log(log);
        self.hot_bytes += state.size_bytes();
        self.logs.insert(log, state);
    }

    /// Sets or removes a named value.
    pub(crate) fn set_meta(&mut self, key: String, value: Option<Bytes>) {
        match value {
            Some(value) => self.meta.insert(key, value),
            None => self.meta.remove(&key),
        };
    }
}

/// Adds batches while their total size stays within `max_bytes`, and the first one in any case.
/// Returns whether all were added.
pub(crate) fn collect_within_max_bytes<'a>(
    batches: impl Iterator<Item = &'a Batch>,
    max_bytes: usize,
    into: &mut Vec<Batch>,
) -> bool {
    let mut taken: usize = into.iter().map(Batch::size).sum();
    for batch in batches {
        taken = taken.saturating_add(batch.size());
        if taken > max_bytes && !into.is_empty() {
            return false;
        }
        into.push(batch.clone());
    }
    true
}

/// Visits headers until the visitor breaks.
pub(crate) fn visit_headers<'a>(
    batches: impl Iterator<Item = &'a Batch>,
    visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
) -> ControlFlow<()> {
    for batch in batches {
        visit(&batch.header)?;
    }
    ControlFlow::Continue(())
}

/// The prefix of a log's own named values.
pub(crate) fn meta_key_prefix(log: LogId) -> String {
    format!("log/{}/", log.0)
}

/// The log that a named value belongs to, if any.
pub(crate) fn log_for_meta_key(key: &str) -> Option<LogId> {
    key.strip_prefix("log/")?.split_once('/')?.0.parse().ok().map(LogId)
}

fn clear_log(log: &mut InMemoryLogTail) -> u64 {
    let bytes = log.size_bytes();
    log.hot.clear();
    log.evicted.clear();
    log.overlay = UnflushedCompactedRanges::default();
    log.cold_end = log.bounds.end;
    log.hot_start = log.bounds.end;
    bytes
}

fn summarize_log(id: LogId, log: &InMemoryLogTail, end_offset: i64) -> StoreLogSummary {
    StoreLogSummary {
        log: id,
        partition: log.partition,
        topic: log.topic.to_string(),
        start_offset: log.bounds.start,
        end_offset: end_offset.max(log.bounds.start),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::TopicId;
    use kafkarium_protocol::records::BatchBuilder;

    #[test]
    fn batches_of_deleted_logs_do_not_accumulate_in_the_eviction_order() {
        let mut cache = LogStoreCache::new_evicting(BTreeMap::new(), BTreeMap::new());
        let batch = BatchBuilder::new().with_keyless_record(0, b"v").build().expect("a batch");
        let partition = PartitionId::new(TopicId::METADATA, 0);
        for number in 1..=EVICTION_ORDER_MAX as u64 + 100 {
            let log = LogId(number);
            cache.apply(
                &StorageOp::CreateLog { log, partition, topic: "orders".to_owned() },
                3 * number,
            );
            cache.apply(&StorageOp::Append { log, batch: batch.clone() }, 3 * number + 1);
            cache.apply(&StorageOp::DeleteLog { log }, 3 * number + 2);
        }
        cache.evict(u64::MAX, 0, WriteSeq::MAX);
        assert_eq!(cache.eviction_order.map(|order| order.len()), Some(EVICTION_ORDER_MAX));
    }
}
