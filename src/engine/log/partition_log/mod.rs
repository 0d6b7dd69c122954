//! One replica's log: its offsets, its data in the store, and the part that is safe.
//!
//! Invariants: `start_offset <= persisted_end <= end_offset`. Every write to a partition's current
//! log goes through this type once the log is recovered, so the offsets and epochs here match the
//! store. Segments and producers still count the batches of a damaged range that was removed
//! (`damaged/mod.rs`). The order of writes makes every prefix recoverable: an epoch is written
//! before its first batch, and checkpoints above a truncation are removed before the truncation.
//!
//! Not here: appending (`append/mod.rs`), reading (`read/mod.rs`), compaction (`cleaner/mod.rs`),
//! recovery and checkpoints (`recovery/mod.rs`), retention (`retention/mod.rs`).

use crate::io::{Ctx, LogReadError, StorageOp};
use crate::log::epochs::LeaderEpochCache;
use crate::log::producer_state::ProducerStateManager;
use crate::log::segments::LogSegments;
use crate::log::time_index::TimeIndex;
use crate::log::transactions::AbortedTransaction;
use crate::mutate::Mutate;
use crate::observe::{EventKind, TruncationReason};
use kafkarium_base::config::TopicConfig;
use kafkarium_base::log_summary::{DescribedProducerState, ProducerStateDetail};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::WallTime;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::{EpochEnd, LogId, PartitionId};
use std::collections::VecDeque;
use std::ops::ControlFlow;

/// Identifies the last batch before a checkpoint, so that a checkpoint from before a truncation is
/// not trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BatchFingerprint {
    pub(super) base_offset: i64,
    pub(super) leader_epoch: i32,
    pub(super) crc: u32,
}

impl BatchFingerprint {
    pub(super) fn from_header(header: &BatchHeader) -> BatchFingerprint {
        BatchFingerprint {
            base_offset: header.base_offset,
            leader_epoch: header.leader_epoch,
            crc: header.crc,
        }
    }
}

/// A step that appended to the log.
#[derive(Debug, Clone, Copy)]
pub(super) struct PendingWrite {
    /// The step's persist sequence number.
    seq: u64,
    /// The log end offset that it persists.
    end_offset: i64,
}

/// The log of one replica: offsets, epochs, producers, segments and time index. The bytes are in
/// the store.
#[derive(Debug, Clone)]
pub struct PartitionLog {
    pub(super) id: LogId,
    pub(super) partition: PartitionId,
    pub(super) start_offset: i64,
    pub(super) end_offset: i64,
    pub(super) persisted_end: i64,
    /// The end offset when the log was read from the disk; 0 for a new log.
    pub(super) recovered_end: i64,
    /// The offset from which on that recovery read the batches, because no checkpoint had them.
    pub(super) replayed_from: i64,
    /// No batch from this offset on belongs to a transaction.
    pub(super) transactional_end: i64,
    /// Writes that are not persisted yet, oldest first.
    pub(super) pending_writes: VecDeque<PendingWrite>,
    /// Every write is synced, whatever the durability mode: only in the metadata log.
    pub(super) syncs_writes: bool,
    /// The topic's `flush.messages`.
    pub(super) flush_messages: u64,
    /// The offsets that were appended since that count was last reached.
    pub(super) unflushed_messages: u64,
    pub(super) epochs: LeaderEpochCache,
    /// The stored epochs are outdated, because recovery has truncated or completed them.
    pub(super) has_dirty_epochs: bool,
    pub(super) producers: ProducerStateManager,
    pub(super) segments: LogSegments,
    pub(super) time_index: TimeIndex,
    /// The offsets of the stored checkpoints, ascending.
    pub(super) checkpoints: Vec<i64>,
    /// The replica's high watermark at its last write; −1 before that, and in the metadata log.
    pub(super) high_watermark: i64,
    pub(super) bytes_since_checkpoint: u64,
    pub(super) last_batch: Option<BatchFingerprint>,
    /// The log is compacted below this offset.
    pub(super) clean_end: i64,
    /// The number of truncations of the log.
    pub(super) truncations: u64,
    /// The lowest offset from which on records were removed or replaced since
    /// [`PartitionLog::take_first_changed_offset`].
    pub(super) first_changed_offset: Option<i64>,
}

impl PartitionLog {
    /// A log without records that starts at an offset. Nothing is written.
    pub(super) fn empty(id: LogId, partition: PartitionId, offset: i64) -> PartitionLog {
        PartitionLog {
            id,
            partition,
            start_offset: offset,
            end_offset: offset,
            persisted_end: offset,
            recovered_end: 0,
            replayed_from: 0,
            transactional_end: 0,
            pending_writes: VecDeque::new(),
            syncs_writes: id == LogId::METADATA,
            flush_messages: u64::MAX,
            unflushed_messages: 0,
            epochs: LeaderEpochCache::default(),
            has_dirty_epochs: false,
            producers: ProducerStateManager::default(),
            segments: LogSegments::new(offset),
            time_index: TimeIndex::default(),
            checkpoints: Vec::new(),
            high_watermark: -1,
            bytes_since_checkpoint: 0,
            last_batch: None,
            clean_end: offset,
            truncations: 0,
            first_changed_offset: None,
        }
    }

    /// Creates an empty log in the store, with Kafka's defaults for segments until
    /// [`PartitionLog::configure`].
    pub fn create(
        cx: &mut Ctx<'_>,
        id: LogId,
        partition: PartitionId,
        topic: &str,
    ) -> PartitionLog {
        let log = PartitionLog::empty(id, partition, 0);
        log.write_storage_op(
            cx,
            StorageOp::CreateLog { log: id, partition, topic: topic.to_owned() },
        );
        log
    }

    /// Applies the topic's `segment.bytes`, `segment.ms` and `flush.messages`. A leader's append
    /// also does it.
    pub(crate) fn configure(&mut self, config: &TopicConfig) {
        self.segments.configure(config);
        self.flush_messages = config.flush_messages;
    }

    /// Its id in the store.
    pub fn id(&self) -> LogId {
        self.id
    }

    pub fn partition(&self) -> PartitionId {
        self.partition
    }

    /// The log start offset.
    pub fn start_offset(&self) -> i64 {
        self.start_offset
    }

    /// The log end offset: the offset of the next record.
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// The offset up to which records are as durable as the durability mode promises. `Persisted`
    /// raises it, truncation lowers it.
    pub fn persisted_end(&self) -> i64 {
        self.persisted_end
    }

    /// The size of its segments, in bytes, with deleted records in the first one.
    pub fn size_bytes(&self) -> u64 {
        self.segments.size_bytes()
    }

    /// The latest leader epoch, with or without records; `None` if there is none. A follower sends
    /// it as `last_fetched_epoch`.
    pub fn last_epoch(&self) -> Option<i32> {
        self.epochs.latest_epoch()
    }

    /// The leader epoch of an offset; for the log end offset the latest one.
    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        self.epochs.epoch_at(offset)
    }

    /// The largest epoch that is not above the requested one, with its end offset (KIP-279,
    /// `LeaderEpochFileCache.endOffsetFor`); −1 for both if the requested epoch is newer than all
    /// known ones.
    pub(crate) fn end_offset_for_epoch(&self, epoch: i32) -> EpochEnd {
        self.epochs.end_offset_for(epoch, self.end_offset)
    }

    /// Whether a follower's log diverges from this one (KIP-595; `Partition.readRecords`). Then it
    /// gets this result without records, and has to truncate. An `end_offset` of −1 means that its
    /// epoch is unknown here, for which Kafka returns `OFFSET_OUT_OF_RANGE`. Without an epoch (−1)
    /// there is no check.
    pub fn diverging_epoch(&self, last_fetched_epoch: i32, fetch_offset: i64) -> Option<EpochEnd> {
        if last_fetched_epoch < 0 {
            return None;
        }
        let end = self.end_offset_for_epoch(last_fetched_epoch);
        (end.epoch < last_fetched_epoch || end.end_offset < fetch_offset).then_some(end)
    }

    /// Starts a leader epoch. It is stored even if no record follows (KAFKA-7415).
    ///
    /// # Panics
    /// If the log has a later epoch.
    pub(crate) fn begin_epoch(&mut self, cx: &mut Ctx<'_>, epoch: i32) {
        if cx.has_mutant(Mutant::NoEpochAtLeaderStart) {
            return;
        }

        assert!(
            self.last_epoch().is_none_or(|last| last <= epoch),
            "epoch {epoch} after {:?}",
            self.last_epoch()
        );
        let is_new = self.epochs.assign(epoch, self.end_offset);
        self.write_epochs(cx, is_new);
    }

    /// Truncates the log to an offset, or to the base of the batch that contains it: Kafka leaves a
    /// gap there, and the records before the offset would be lost. Removes epochs from there on,
    /// even if the log end stays (KAFKA-10706), and rebuilds the producers. Below the log start
    /// offset all records go. Returns whether the log changed.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn truncate(
        &mut self,
        cx: &mut Ctx<'_>,
        end_offset: i64,
        reason: TruncationReason,
    ) -> Result<bool, LogReadError> {
        if end_offset >= self.end_offset {
            // No record is removed, but epochs without records may be.
            let end_offset = cx.mutate(Mutant::EpochCacheNotTruncated, end_offset, || i64::MAX);
            let epochs_changed = self.epochs.truncate_from_end(end_offset);
            self.write_epochs(cx, epochs_changed);
            return Ok(false);
        }
        if end_offset < self.start_offset {
            self.reset_to_offset(cx, end_offset.max(0), reason);
            return Ok(true);
        }

        let plan = self.plan_truncation(cx, end_offset)?;
        let from = self.end_offset;
        let end_offset = plan.end_offset;

        // The checkpoints go first, so that a crash leaves none that describes removed records.
        let retained = self.checkpoints.partition_point(|&offset| offset <= end_offset);
        // An older checkpoint may have producers that have expired since.
        let changes_producers = plan.had_producers || retained < self.checkpoints.len();
        let changes_producers = cx.mutate(Mutant::ProducersNotRebuilt, changes_producers, || false);
        for offset in self.checkpoints.split_off(retained) {
            self.delete_checkpoint(cx, offset);
        }
        self.write_storage_op(cx, StorageOp::Truncate { log: self.id, end_offset });

        self.end_offset = end_offset;
        self.persisted_end = self.persisted_end.min(end_offset);
        self.recovered_end = self.recovered_end.min(end_offset);
        self.transactional_end = self.transactional_end.min(end_offset);
        for write in &mut self.pending_writes {
            write.end_offset = write.end_offset.min(end_offset);
        }

        let epochs_changed = self.epochs.truncate_from_end(end_offset);
        self.write_epochs(cx, epochs_changed);
        self.truncate_cleaner_state(cx);
        self.segments.truncate(end_offset, plan.bytes);
        self.bytes_since_checkpoint = self.bytes_since_checkpoint.saturating_sub(plan.bytes);
        self.rebuild_time_index(cx)?;
        if changes_producers {
            self.rebuild_producers(cx.log_reader())?;
        }

        cx.emit(EventKind::Truncated { partition: self.partition, from, to: end_offset, reason });
        Ok(true)
    }

    /// Finds what a truncation to an offset removes, from the headers of the batches.
    fn plan_truncation(
        &self,
        cx: &Ctx<'_>,
        end_offset: i64,
    ) -> Result<TruncationPlan, LogReadError> {
        let mut plan = TruncationPlan { end_offset, bytes: 0, had_producers: false };
        cx.log_reader().scan_headers(self.id, end_offset, &mut |header| {
            plan.end_offset = plan.end_offset.min(header.base_offset);
            plan.bytes += u64::try_from(header.batch_size()).expect("a batch's size fits 64 bits");
            plan.had_producers |= header.has_producer_id();
            ControlFlow::Continue(())
        })?;
        plan.end_offset = plan.end_offset.max(self.start_offset);
        Ok(plan)
    }

    /// After a truncation: indexes the batches after the last remaining entry again, and finds the
    /// last batch.
    fn rebuild_time_index(&mut self, cx: &Ctx<'_>) -> Result<(), LogReadError> {
        let from = self.time_index.truncate(self.end_offset).unwrap_or(self.start_offset);
        let index = &mut self.time_index;
        let mut last_batch = None;
        cx.log_reader().scan_headers(self.id, from, &mut |header| {
            index.append(header);
            last_batch = Some(*header);
            ControlFlow::Continue(())
        })?;

        // The last entry of the index is at the log end, so the scan has seen no batch.
        if last_batch.is_none() {
            last_batch = self.batch_header_at(cx.log_reader(), self.end_offset - 1)?;
        }
        self.last_batch = last_batch.as_ref().map(BatchFingerprint::from_header);
        Ok(())
    }

    /// Deletes all records and restarts at an offset: for a replica that is too far behind, or
    /// after a snapshot.
    pub(crate) fn reset_to_offset(
        &mut self,
        cx: &mut Ctx<'_>,
        offset: i64,
        reason: TruncationReason,
    ) {
        let from = self.end_offset;
        let held_records = self.start_offset < self.end_offset;
        self.clear(cx, offset);
        if held_records {
            cx.emit(EventKind::Truncated { partition: self.partition, from, to: offset, reason });
        }
    }

    /// Deletes all records, epochs and producers, and restarts at an offset. Emits no event.
    pub(super) fn clear(&mut self, cx: &mut Ctx<'_>, offset: i64) {
        for old in std::mem::take(&mut self.checkpoints) {
            self.delete_checkpoint(cx, old);
        }
        self.write_storage_op(cx, StorageOp::Reset { log: self.id, offset });
        let epochs_changed = self.epochs.clear();
        self.write_epochs(cx, epochs_changed);

        self.start_offset = offset;
        self.end_offset = offset;
        self.truncate_cleaner_state(cx);
        // No part of a copy of this log is valid any more.
        self.first_changed_offset = Some(i64::MIN);
        // There are no records below the new start, so the offset counts as persisted.
        self.persisted_end = offset;
        self.pending_writes.clear();

        self.producers = ProducerStateManager::default();
        self.transactional_end = 0;
        self.segments.reset(offset);
        self.time_index = TimeIndex::default();
        self.bytes_since_checkpoint = 0;
        self.last_batch = None;
    }

    /// Records were removed or replaced from an offset on.
    pub(super) fn mark_changed_from(&mut self, offset: i64) {
        self.first_changed_offset =
            Some(self.first_changed_offset.map_or(offset, |first| first.min(offset)));
    }

    /// The lowest offset from which on records were removed or replaced since the last call: a copy
    /// of the log is valid up to there.
    pub(crate) fn take_first_changed_offset(&mut self) -> Option<i64> {
        self.first_changed_offset.take()
    }

    /// The same log with another id, under which the store has all of its batches, and perhaps
    /// earlier ones from `stored_start` on.
    #[must_use]
    pub(crate) fn move_to_log_id(
        &self,
        cx: &mut Ctx<'_>,
        id: LogId,
        stored_start: i64,
    ) -> PartitionLog {
        let mut log = PartitionLog { id, checkpoints: Vec::new(), ..self.clone() };
        if stored_start < self.start_offset {
            log.write_storage_op(cx, StorageOp::Trim { log: id, start_offset: self.start_offset });
        }
        log.write_epochs(cx, true);
        log.write_cleaner_checkpoint(cx);

        for &offset in &self.checkpoints {
            if let Some(value) = cx.log_reader().meta_value(&self.checkpoint_key(offset)) {
                log.write_storage_op(
                    cx,
                    StorageOp::PutMeta { key: log.checkpoint_key(offset), value },
                );
                log.checkpoints.push(offset);
            }
        }

        log.checkpoint_if_changed(cx);
        log
    }

    /// Deletes the log and its metadata from the store.
    pub fn delete(self, cx: &mut Ctx<'_>) {
        self.write_storage_op(cx, StorageOp::DeleteLog { log: self.id });
    }

    /// Handles `Persisted { seq }`: earlier writes are persisted. Returns whether
    /// [`PartitionLog::persisted_end`] changed.
    pub(crate) fn on_persisted(&mut self, seq: u64) -> bool {
        let before = self.persisted_end;
        while let Some(write) = self.pending_writes.pop_front_if(|write| write.seq <= seq) {
            self.persisted_end = self.persisted_end.max(write.end_offset);
        }
        self.persisted_end != before
    }

    /// Whether some writes are not persisted yet.
    #[cfg(test)]
    pub(crate) fn has_pending_writes(&self) -> bool {
        !self.pending_writes.is_empty()
    }

    /// The end for consumers with read_committed: the first record of a transaction that is open or
    /// whose marker is not below the high watermark, else the high watermark
    /// (`UnifiedLog.lastStableOffset`).
    pub fn last_stable_offset(&self, high_watermark: i64) -> i64 {
        match self.producers.transactions.first_unstable_offset(high_watermark) {
            Some(first) => first.max(self.start_offset).min(high_watermark),
            None => high_watermark,
        }
    }

    /// The producer whose open transaction begins at the last stable offset.
    pub(crate) fn blocking_producer_id(&self, high_watermark: i64) -> Option<i64> {
        self.producers.transactions.open_producer_at(self.last_stable_offset(high_watermark))
    }

    /// An offset from which on the log has neither markers nor records of transactions.
    pub(crate) fn transactional_end(&self) -> i64 {
        self.transactional_end
    }

    /// The aborted transactions with records from `from` to before `upper`, for the response to a
    /// Fetch with read_committed.
    pub(crate) fn aborted_transactions(&self, from: i64, upper: i64) -> Vec<AbortedTransaction> {
        self.producers.transactions.aborted_between(from, upper)
    }

    /// Whether a producer has an open transaction in this log, in an epoch.
    pub fn has_open_transaction(&self, producer_id: i64, epoch: i16) -> bool {
        self.producers.has_open_transaction(producer_id, epoch)
    }

    /// Whether a producer is remembered.
    pub(crate) fn has_producer(&self, producer_id: i64) -> bool {
        self.producers.last_offset_of(producer_id).is_some()
    }

    /// Whether the log already has a client's batch.
    pub(crate) fn is_duplicate_batch(&self, header: &BatchHeader) -> bool {
        self.producers.find_duplicate(header).is_some()
    }

    /// The remembered producers, by id (DescribeProducers).
    pub fn producers(&self) -> impl Iterator<Item = DescribedProducerState> + '_ {
        self.producers.describe_producers()
    }

    /// The remembered producers with their last offsets, by id.
    pub(crate) fn producer_details(&self) -> impl Iterator<Item = ProducerStateDetail> + '_ {
        self.producers.producer_details()
    }

    /// Removes all producers, for the mutant that does not rebuild them.
    pub(crate) fn clear_producers(&mut self) {
        self.producers = ProducerStateManager::default();
    }

    /// The leader epochs with their start offsets, oldest first.
    pub fn epochs(&self) -> impl Iterator<Item = (i32, i64)> + '_ {
        self.epochs.entries().iter().map(|entry| (entry.epoch, entry.start_offset))
    }

    /// Whether any producer is remembered.
    pub fn has_producers(&self) -> bool {
        self.producers.has_producers()
    }

    /// Drops transactions that are decided below a high watermark.
    pub(crate) fn remove_replicated_transactions(&mut self, high_watermark: i64) {
        self.producers.transactions.remove_replicated(high_watermark);
    }

    /// Removes producers that have been idle for this long (`producer.id.expiration.ms`) and have
    /// no open transaction. A checkpoint keeps them from returning with the next recovery.
    pub(crate) fn expire_producers(&mut self, cx: &mut Ctx<'_>, expiration_ms: u64) {
        let has_expired = self.producers.expire(cx.wall, expiration_ms, self.end_offset);
        let has_expired = cx.mutate(Mutant::ExpiredProducersRecovered, has_expired, || false);
        if has_expired {
            self.write_checkpoint(cx);
        }
    }

    /// The id of the first producer that [`PartitionLog::expire_producers`] would remove.
    pub(crate) fn first_expired_producer(&self, wall: WallTime, expiration_ms: u64) -> Option<i64> {
        self.producers.first_expired(wall, expiration_ms)
    }

    /// The base offset of the active segment, if the next append has to close that segment.
    pub(crate) fn segment_due_to_roll(&self, wall: WallTime) -> Option<i64> {
        let base_offset = self.segments.base_offset_containing(self.end_offset);
        self.segments.is_roll_due(wall.0).then_some(base_offset)
    }

    /// Writes to the store, and syncs the write if this log needs that.
    pub(super) fn write_storage_op(&self, cx: &mut Ctx<'_>, op: StorageOp) {
        if self.syncs_writes { cx.write_synced(op) } else { cx.write(op) }
    }

    /// The log end offset becomes persisted with this step.
    pub(super) fn track_pending_write(&mut self, cx: &Ctx<'_>) {
        let seq = cx.persist_seq();
        match self.pending_writes.back_mut() {
            Some(last) if last.seq == seq => last.end_offset = self.end_offset,
            _ => self.pending_writes.push_back(PendingWrite { seq, end_offset: self.end_offset }),
        }
        if cx.has_mutant(Mutant::SyncedTooEarly) {
            self.persisted_end = self.end_offset;
        }
    }

    /// Writes the epochs if they have changed, or if the stored ones are outdated.
    pub(super) fn write_epochs(&mut self, cx: &mut Ctx<'_>, have_changed: bool) {
        if !std::mem::take(&mut self.has_dirty_epochs) && !have_changed {
            return;
        }
        let key = epochs_key(self.id);
        let value = self.epochs.encode();
        self.write_storage_op(cx, StorageOp::PutMeta { key, value });
    }
}

/// The name of the stored value with a log's leader epochs.
pub(super) fn epochs_key(log: LogId) -> String {
    format!("log/{}/epochs", log.0)
}

/// The data that a truncation removes.
struct TruncationPlan {
    /// The new log end offset, which is not within a batch.
    end_offset: i64,
    bytes: u64,
    had_producers: bool,
}

#[cfg(test)]
mod tests;
