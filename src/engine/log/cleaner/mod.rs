//! Compaction of one log: the last record of each key stays (Kafka's `LogCleaner`, `Cleaner`,
//! `LogCleanerManager`; tombstones and markers by KIP-534).
//!
//! A pass has two phases. First it records the last offset of each key in the dirty part. Then it
//! goes through the log from its start, and rewrites batches that lose records. It works in slices
//! of bounded size, each complete and in order. A pass that ends early, for example in a crash,
//! leaves a correct log that is only less compact.
//!
//! Invariants: offsets do not change. Nothing at or above the last stable offset or in the active
//! segment is changed. A producer's last batch stays, empty if necessary, and so does the last
//! batch below the bound, so compaction leaves no gap at the end of a log. The keys themselves are
//! stored, not their hashes, so no collision can lose a record.
//!
//! Not here: which log is compacted next (`replica/cleaner.rs`), and the bytes of a batch
//! (`protocol/records/filter.rs`).

use crate::io::{Ctx, LogReadError, StorageOp};
use crate::log::partition_log::PartitionLog;
use crate::log::producer_state::EndTxnMarker;
use crate::log::transactions::AbortedTransaction;
use crate::mutate::Mutate;
use crate::observe::{CleanerStats, EventKind};
use bytes::{Buf, Bytes};
use kafkarium_base::config::TopicConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::WallTime;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::LogId;
use kafkarium_protocol::records::{self, BatchAfterFiltering};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How much of a log one step reads, in bytes: about a millisecond's work.
const SLICE_BYTES: usize = 128 * 1024;
/// The memory for the keys of a pass, in bytes (`log.cleaner.dedupe.buffer.size` is 128 MiB in
/// Kafka). With more keys, a pass ends earlier in the log, and the next one continues.
const DEDUPE_BUFFER_BYTES: usize = 32 * 1024 * 1024;
/// The overhead of a key, in bytes.
const KEY_OVERHEAD: usize = 48;
const MILLION: u64 = 1_000_000;

/// The priority of a log for compaction (`CleaningPriority`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CleaningPriority {
    /// `max.compaction.lag.ms` has passed.
    pub is_due: bool,
    /// The dirty part of the log, in millionths.
    pub ratio_millionths: u64,
}

/// The progress of a pass after a slice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CleaningStepResult {
    /// The pass is not complete.
    InProgress,
    Done(CleanerStats),
    /// There was nothing to do, or the log was truncated meanwhile, so that the offset map is
    /// invalid.
    Aborted,
}

/// One compaction pass over a log.
#[derive(Debug, Clone)]
pub struct CleaningPass {
    /// The log: a partition that is removed and added again gets another one.
    log: LogId,
    /// The log's number of truncations when the pass started.
    truncations: u64,
    /// Where the dirty part began when the pass started.
    first_dirty: i64,
    /// The end offset of the pass.
    end: i64,
    /// The high watermark when the pass started: records from there on can still be truncated.
    high_watermark: i64,
    /// The offset at which the next slice starts.
    position: i64,
    /// Whether the pass is in its second phase.
    is_rewriting: bool,
    /// The last offset of each key in the dirty part.
    offset_map: BTreeMap<Box<[u8]>, i64>,
    offset_map_bytes: usize,
    aborted: Vec<AbortedTransaction>,
    /// Producers with batches of a transaction whose marker was not reached yet.
    in_transaction: BTreeSet<i64>,
    /// The offsets of markers without any records of their transaction. This pass drops their
    /// aborted transactions, and a later one removes the markers: a consumer that still gets the
    /// aborted transaction needs the marker to stop skipping.
    empty_markers: BTreeSet<i64>,
    /// The remaining size of each segment in bytes, by its base offset.
    segments: BTreeMap<i64, u64>,
    stats: CleanerStats,
    /// The planted bug, if there is one.
    mutant: Option<Mutant>,
    /// For a planted bug: the last marker of each producer.
    last_markers: Option<BTreeMap<i64, i64>>,
}

/// What the pass does with a batch.
enum BatchRetention {
    Retain,
    Replace(Batch),
    Delete,
}

/// The part of a slice from its first changed batch to its last.
struct ChangedBatches {
    /// Indexes in the original batches.
    original: Range<usize>,
    /// Indexes in the remaining batches.
    remaining: Range<usize>,
}

impl PartitionLog {
    /// The end offset of the last pass: below it each key occurs once, except for newer records
    /// above.
    pub(crate) fn first_dirty_offset(&self) -> i64 {
        self.clean_end.max(self.start_offset)
    }

    /// The limit for a pass (`LogCleanerManager.cleanableOffsets`): the last stable offset, the
    /// active segment, or the first segment that is younger than `min.compaction.lag.ms`.
    fn cleanable_end(&self, wall: WallTime, stable_end: i64, config: &TopicConfig) -> i64 {
        let segments = self.segments.as_slice();
        let (active, closed) = segments.split_last().expect("a log has a segment");
        let lag_ms = i64::try_from(config.min_compaction_lag_ms).unwrap_or(i64::MAX);

        let is_young = |timestamp: i64| timestamp > wall.0.saturating_sub(lag_ms);
        let first_young = closed.iter().find(|segment| {
            let is_dirty = || self.segments.end_offset_of(segment) > self.clean_end;
            lag_ms > 0 && is_dirty() && segment.retention_timestamp().is_some_and(is_young)
        });

        let end = first_young.map_or(active.base_offset, |segment| segment.base_offset);
        end.min(stable_end)
    }

    /// The priority of the log for compaction; `None` if there is nothing to do, or too little.
    pub(crate) fn cleaning_priority(
        &self,
        wall: WallTime,
        high_watermark: i64,
        config: &TopicConfig,
    ) -> Option<CleaningPriority> {
        let end = self.cleanable_end(wall, self.last_stable_offset(high_watermark), config);
        let first_dirty = self.first_dirty_offset();
        if !config.cleanup_compact || end <= first_dirty {
            return None;
        }

        let mut clean_bytes = 0;
        let mut dirty_bytes = 0;
        let mut oldest_dirty_ms = None;
        for segment in self.segments.as_slice().iter().filter(|segment| segment.base_offset < end) {
            if self.segments.end_offset_of(segment) <= first_dirty {
                clean_bytes += segment.size_bytes;
            } else {
                dirty_bytes += segment.size_bytes;
                oldest_dirty_ms = oldest_dirty_ms.or(segment.first_record_time_ms());
            }
        }
        if dirty_bytes == 0 {
            return None;
        }

        let lag_ms = i64::try_from(config.max_compaction_lag_ms).unwrap_or(i64::MAX);
        let is_due = oldest_dirty_ms
            .is_some_and(|oldest_dirty_ms| wall.0.saturating_sub(oldest_dirty_ms) > lag_ms);
        let ratio =
            u128::from(dirty_bytes) * u128::from(MILLION) / u128::from(clean_bytes + dirty_bytes);
        let ratio_millionths = u64::try_from(ratio).expect("at most a million");

        let is_enough = is_due || ratio_millionths > config.min_cleanable_dirty_millionths;
        is_enough.then_some(CleaningPriority { is_due, ratio_millionths })
    }

    /// When the result of [`PartitionLog::cleaning_priority`] may change without a write, in
    /// milliseconds of wall time.
    pub(crate) fn next_cleaning_check_ms(
        &self,
        wall: WallTime,
        config: &TopicConfig,
    ) -> Option<i64> {
        let (_, closed) = self.segments.as_slice().split_last().expect("a log has a segment");
        let min_lag_ms = config.min_compaction_lag_ms;
        let max_lag_ms = config.max_compaction_lag_ms;
        let after =
            |at: i64, lag_ms: u64| at.saturating_add(i64::try_from(lag_ms).unwrap_or(i64::MAX));

        let dirty = closed
            .iter()
            .filter(|segment| self.segments.end_offset_of(segment) > self.first_dirty_offset());
        let deadlines = dirty.flat_map(|segment| {
            let old_enough = match segment.retention_timestamp() {
                Some(at) if min_lag_ms > 0 => Some(after(at, min_lag_ms)),
                _ => None,
            };
            let overdue =
                segment.first_record_time_ms().map(|at| after(at, max_lag_ms).saturating_add(1));
            old_enough.into_iter().chain(overdue)
        });
        deadlines.filter(|at| *at > wall.0 && *at < i64::MAX).min()
    }

    /// Starts a pass over the part of the log that can be compacted now.
    pub fn begin_cleaning(
        &self,
        cx: &Ctx<'_>,
        high_watermark: i64,
        config: &TopicConfig,
    ) -> CleaningPass {
        let stable_end = self.last_stable_offset(high_watermark);
        let stable_end =
            cx.mutate(Mutant::CompactionBeyondHighWatermark, stable_end, || self.end_offset);
        let end = self.cleanable_end(cx.wall, stable_end, config);

        CleaningPass {
            mutant: cx.mutant,
            last_markers: cx.has_mutant(Mutant::MarkersCompacted).then(BTreeMap::new),
            log: self.id,
            truncations: self.truncations,
            first_dirty: self.first_dirty_offset(),
            end,
            high_watermark,
            position: self.first_dirty_offset(),
            is_rewriting: false,
            offset_map: BTreeMap::new(),
            offset_map_bytes: 0,
            aborted: self.aborted_transactions(self.start_offset, end),
            in_transaction: BTreeSet::new(),
            empty_markers: BTreeSet::new(),
            segments: BTreeMap::new(),
            stats: CleanerStats::default(),
        }
    }

    /// Processes one slice of a pass.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn continue_cleaning(
        &mut self,
        cx: &mut Ctx<'_>,
        cleaning: &mut CleaningPass,
        config: &TopicConfig,
    ) -> Result<CleaningStepResult, LogReadError> {
        if (cleaning.log, cleaning.truncations) != (self.id, self.truncations) {
            // The log was replaced or truncated, so the offset map may name records that are gone.
            return Ok(CleaningStepResult::Aborted);
        }

        cleaning.position = cleaning.position.max(self.start_offset);
        let mut batches = if cleaning.position < cleaning.end {
            cx.log_reader().read(self.id, cleaning.position, SLICE_BYTES)?
        } else {
            Vec::new()
        };
        batches
            .truncate(batches.partition_point(|batch| batch.header.next_offset() <= cleaning.end));
        if let Some(last) = batches.last() {
            cleaning.position = last.header.next_offset();
        }

        if !cleaning.is_rewriting {
            let is_map_complete = batches.is_empty()
                || !batches.iter().all(|batch| cleaning.add_to_offset_map(batch));
            if is_map_complete {
                cleaning.begin_rewriting(self.start_offset);
                if cleaning.end <= cleaning.first_dirty {
                    return Ok(CleaningStepResult::Aborted);
                }
                // The state of producers must not depend on batches that change now.
                self.write_checkpoint(cx);
            }
            return Ok(CleaningStepResult::InProgress);
        }

        if batches.is_empty() {
            return Ok(CleaningStepResult::Done(self.end_cleaning(cx, cleaning)));
        }
        self.rewrite_batches(cx, cleaning, config, &batches);
        Ok(CleaningStepResult::InProgress)
    }

    /// Compacts a slice of the log. Only the part from its first changed batch to its last is
    /// written again.
    fn rewrite_batches(
        &mut self,
        cx: &mut Ctx<'_>,
        cleaning: &mut CleaningPass,
        config: &TopicConfig,
        batches: &[Batch],
    ) {
        let mut remaining: Vec<Batch> = Vec::with_capacity(batches.len());
        let mut changed: Option<ChangedBatches> = None;
        for (index, batch) in batches.iter().enumerate() {
            let remaining_index = remaining.len();
            match self.decide_batch_retention(cx, cleaning, config, batch) {
                BatchRetention::Retain => remaining.push(batch.clone()),
                BatchRetention::Replace(other) => remaining.push(other),
                BatchRetention::Delete if EndTxnMarker::is_marker_batch(&batch.header) => {
                    cleaning.empty_markers.insert(batch.header.last_offset());
                }
                BatchRetention::Delete => {}
            }
            let kept = remaining.get(remaining_index);

            if kept.is_none_or(|kept| kept.header != batch.header) {
                let changed = changed.get_or_insert(ChangedBatches {
                    original: index..index,
                    remaining: remaining_index..remaining_index,
                });
                changed.original.end = index + 1;
                changed.remaining.end = remaining.len();
            }

            let segment = self.segments.base_offset_containing(batch.header.base_offset);
            cleaning.count_batch(segment, batch, kept);
        }

        let Some(changed) = changed else { return };
        let op = StorageOp::Rewrite {
            log: self.id,
            first_offset: batches[changed.original.start].header.base_offset,
            end_offset: batches[changed.original.end - 1].header.next_offset(),
            batches: remaining[changed.remaining].to_vec(),
        };
        self.write_storage_op(cx, op);
    }

    /// Decides what happens to a batch. One that cannot be read stays unchanged.
    fn decide_batch_retention(
        &mut self,
        cx: &Ctx<'_>,
        cleaning: &mut CleaningPass,
        config: &TopicConfig,
        batch: &Batch,
    ) -> BatchRetention {
        // Tombstones and markers get a delete horizon from one pass, and are removed by a pass
        // after that time (KIP-534).
        let header = &batch.header;
        let horizon = header.delete_horizon_ms();
        let is_past_horizon = horizon.is_some_and(|horizon| horizon <= cx.wall.0);
        let retention_ms = i64::try_from(config.delete_retention_ms).unwrap_or(i64::MAX);
        let new_horizon = cx.wall.0.saturating_add(retention_ms);

        let is_marker = EndTxnMarker::is_marker_batch(header);
        let can_discard = cleaning.track_transaction_and_check_discard(header);
        if is_marker && cleaning.is_superseded_marker(header) {
            return BatchRetention::Delete;
        }
        let is_empty_marker = is_marker && can_discard;
        if is_empty_marker {
            cleaning.empty_markers.insert(header.last_offset());
        }

        // While consumers still get an aborted transaction, they need its marker to stop skipping.
        let is_listed_as_aborted =
            || cleaning.aborted.iter().any(|aborted| aborted.last_offset == header.last_offset());
        let filtered = if is_empty_marker && is_past_horizon && !is_listed_as_aborted() {
            Ok(BatchAfterFiltering::Empty)
        } else if is_empty_marker && horizon.is_none() && header.record_count > 0 {
            records::filter_batch(batch, Some(new_horizon), |_| true)
        } else if header.is_control() && header.record_count > 0 {
            Ok(BatchAfterFiltering::Unchanged)
        } else if header.is_control() || can_discard {
            Ok(BatchAfterFiltering::Empty)
        } else {
            cleaning.filter_records(batch, is_past_horizon, new_horizon)
        };

        match filtered {
            Ok(BatchAfterFiltering::Partial(other)) => BatchRetention::Replace(other),
            Ok(BatchAfterFiltering::Empty) => self.decide_empty_batch_retention(cleaning, batch),
            Ok(BatchAfterFiltering::Unchanged) | Err(_) => BatchRetention::Retain,
        }
    }

    /// A batch without records stays if it has its producer's last sequence number, or its epoch in
    /// a last marker, or if the log would end in a gap without it.
    fn decide_empty_batch_retention(
        &self,
        cleaning: &CleaningPass,
        batch: &Batch,
    ) -> BatchRetention {
        let header = &batch.header;
        let is_last_of_producer =
            self.producers.is_last_batch_of_producer(header, cleaning.high_watermark);
        let must_keep_header = is_last_of_producer || header.next_offset() == cleaning.end;
        if !must_keep_header {
            BatchRetention::Delete
        } else if header.record_count == 0 {
            BatchRetention::Retain
        } else {
            BatchRetention::Replace(batch.without_records())
        }
    }

    /// Completes a pass: updates segments and aborted transactions, and stores how far the log is
    /// compacted.
    fn end_cleaning(&mut self, cx: &mut Ctx<'_>, cleaning: &CleaningPass) -> CleanerStats {
        self.segments.apply_compaction(&cleaning.segments, cleaning.end);
        self.producers.transactions.remove_aborted(&cleaning.empty_markers);

        self.clean_end = cleaning.end.max(self.start_offset);
        self.write_cleaner_checkpoint(cx);
        self.write_checkpoint(cx);

        let stats = cleaning.stats;
        if stats.bytes_after != stats.bytes_before {
            cx.emit(EventKind::LogCleaned { partition: self.partition, end: cleaning.end, stats });
        }
        stats
    }

    /// The name of the stored value that [`PartitionLog::recover_cleaner_checkpoint`] reads.
    pub(super) fn cleaner_checkpoint_key(&self) -> String {
        format!("log/{}/clean", self.id.0)
    }

    /// Stores the end offset of the last pass.
    pub(super) fn write_cleaner_checkpoint(&self, cx: &mut Ctx<'_>) {
        let value = Bytes::copy_from_slice(&self.clean_end.to_be_bytes());
        self.write_storage_op(cx, StorageOp::PutMeta { key: self.cleaner_checkpoint_key(), value });
    }

    /// Restores the end offset of the last pass after a restart.
    pub(super) fn recover_cleaner_checkpoint(&mut self, value: Option<Bytes>) {
        let stored = value.and_then(|mut value| value.try_get_i64().ok()).unwrap_or(0);
        self.clean_end = stored.clamp(self.start_offset, self.end_offset);
    }

    /// The log was truncated: ends a current pass, and lowers the end offset of the last one.
    pub(super) fn truncate_cleaner_state(&mut self, cx: &mut Ctx<'_>) {
        self.truncations += 1;
        self.mark_changed_from(self.end_offset);
        if self.clean_end > self.end_offset {
            self.clean_end = self.end_offset;
            self.write_cleaner_checkpoint(cx);
        }
    }
}

impl CleaningPass {
    /// Adds the keys of a batch to the offset map. False if the map is full: then the pass ends
    /// after this batch.
    fn add_to_offset_map(&mut self, batch: &Batch) -> bool {
        let header = &batch.header;
        if let Some(last) = &mut self.last_markers
            && EndTxnMarker::is_marker_batch(header)
        {
            last.insert(header.producer_id, header.base_offset);
        }

        if !header.is_control() && !self.is_aborted_batch(header) {
            for record in records::iter_records(batch).into_iter().flatten().map_while(Result::ok) {
                let Some(key) = record.key else { continue };
                if record.offset < self.first_dirty {
                    continue;
                }

                let key = self.offset_map_key(&key);
                match self.offset_map.get_mut(key) {
                    Some(last) => *last = record.offset,
                    None => {
                        self.offset_map_bytes += key.len() + KEY_OVERHEAD;
                        self.offset_map.insert(Box::from(key), record.offset);
                    }
                }
            }
        }

        if self.offset_map_bytes < DEDUPE_BUFFER_BYTES {
            return true;
        }
        self.position = header.next_offset();
        false
    }

    /// The offset map is complete: continues at the log start offset.
    fn begin_rewriting(&mut self, start_offset: i64) {
        self.end = self.position;
        self.position = start_offset;
        self.is_rewriting = true;
    }

    /// Counts a batch of a segment, and what is left of it, for the statistics and the sizes of the
    /// segments.
    fn count_batch(&mut self, segment: i64, batch: &Batch, kept: Option<&Batch>) {
        let record_count = |batch: &Batch| u64::try_from(batch.header.record_count).unwrap_or(0);
        let kept_bytes = kept.map_or(0, |kept| to_u64(kept.size()));
        *self.segments.entry(segment).or_default() += kept_bytes;

        self.stats.records_before += record_count(batch);
        self.stats.records_after += kept.map_or(0, record_count);
        self.stats.bytes_before += to_u64(batch.size());
        self.stats.bytes_after += kept_bytes;
    }

    /// Removes the records of a batch that later ones replace. A batch that keeps a tombstone and
    /// has no delete horizon gets `new_horizon_ms`.
    fn filter_records(
        &self,
        batch: &Batch,
        drops_tombstones: bool,
        new_horizon_ms: i64,
    ) -> Result<BatchAfterFiltering, records::BatchBodyError> {
        let mut keeps_tombstone = false;
        let filtered = records::filter_batch(batch, None, |record| {
            let stays = self.should_retain_record(record, drops_tombstones);
            keeps_tombstone |= stays && record.value.is_none();
            stays
        })?;
        if !keeps_tombstone || batch.header.delete_horizon_ms().is_some() {
            return Ok(filtered);
        }

        // Only now is it known that the batch needs a horizon, so it is filtered a second time.
        records::filter_batch(batch, Some(new_horizon_ms), |record| {
            self.should_retain_record(record, drops_tombstones)
        })
    }

    /// The part of a key that the offset map uses: all of it, without the planted bug.
    fn offset_map_key<'a>(&self, key: &'a [u8]) -> &'a [u8] {
        self.mutant
            .mutate(Mutant::CompactionKeysCollide, key, || &key[key.len().saturating_sub(1)..])
    }

    /// Whether a record stays (`Cleaner.shouldRetainRecord`).
    fn should_retain_record(&self, record: &records::Record, drops_tombstones: bool) -> bool {
        let Some(key) = &record.key else { return false };
        let is_latest =
            self.offset_map.get(self.offset_map_key(key)).is_none_or(|last| record.offset >= *last);
        is_latest && (record.value.is_some() || !drops_tombstones)
    }

    /// Whether a batch has records of an aborted transaction, or the marker of a transaction
    /// without remaining records (`CleanedTransactionMetadata`). It has to see each batch once, in
    /// order, to know which transactions have records.
    fn track_transaction_and_check_discard(&mut self, header: &BatchHeader) -> bool {
        if EndTxnMarker::is_marker_batch(header) {
            return !self.in_transaction.remove(&header.producer_id);
        }
        if header.is_transactional() {
            self.in_transaction.insert(header.producer_id);
        }
        self.is_aborted_batch(header)
    }

    /// For a planted bug: whether the producer has a later marker.
    fn is_superseded_marker(&self, header: &BatchHeader) -> bool {
        let last = self.last_markers.as_ref().and_then(|last| last.get(&header.producer_id));
        last.is_some_and(|last| header.base_offset < *last)
    }

    /// Whether a batch has records of an aborted transaction.
    fn is_aborted_batch(&self, header: &BatchHeader) -> bool {
        // The transactions are ordered by their markers, and those that ended before the batch
        // cannot contain it.
        let first =
            self.aborted.partition_point(|aborted| aborted.last_offset < header.base_offset);
        let contains_batch = |aborted: &AbortedTransaction| {
            aborted.producer_id == header.producer_id && aborted.first_offset <= header.base_offset
        };
        header.is_transactional()
            && !header.is_control()
            && self.aborted[first..].iter().any(contains_batch)
    }
}

fn to_u64(bytes: usize) -> u64 {
    u64::try_from(bytes).expect("a size fits 64 bits")
}

#[cfg(test)]
mod tests;
