//! The state of a log after a restart, from its last checkpoint and the headers of later batches.
//!
//! Invariants: recovery reads only the batches after the last valid checkpoint, and there is a
//! checkpoint every 16 MiB and for each new segment. Without a valid checkpoint or without stored
//! epochs, it reads all headers. A checkpoint is valid only if its offset is not beyond the log
//! end, and the batch after which it was written is unchanged or starts below the log start offset.
//! Epochs are truncated to the end of the recovered log.
//!
//! Not here: how a store finds its own end after a crash.

use crate::io::{Ctx, LogReadError, LogReader, StorageOp, StoreLogSummary};
use crate::log::epochs::LeaderEpochCache;
use crate::log::partition_log::{BatchFingerprint, PartitionLog, epochs_key};
use crate::log::producer_state::{EndTxnMarker, PartlyAppliedTxnMarker, ProducerStateManager};
use crate::log::segments::LogSegments;
use crate::log::time_index::TimeIndex;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafkarium_base::config::TopicConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::batch::BatchHeader;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// Version 1 has the same fields, but each timestamp of its index also covers all earlier batches.
/// A program that expects this would miss records with ours, so ours has another number.
const VERSION: u8 = 2;
/// The number of bytes after which a checkpoint is written.
const CHECKPOINT_BYTES: u64 = 16 * 1024 * 1024;
/// This many of the newest checkpoints are kept, for truncations to before the last one. So is the
/// newest one up to the high watermark, since only an unclean election truncates below that.
const CHECKPOINTS_TO_RETAIN: usize = 3;

/// The state of a log up to an offset, without its leader epochs, which are stored separately.
#[derive(Debug, Clone, PartialEq, Eq)]
struct LogRecoveryCheckpoint {
    offset: i64,
    last_batch: Option<BatchFingerprint>,
    segments: LogSegments,
    time_index: TimeIndex,
    producers: ProducerStateManager,
}

impl LogRecoveryCheckpoint {
    /// Reads [`PartitionLog::encode_checkpoint`]; `None` if the bytes are invalid or of an
    /// unknown version.
    fn decode(offset: i64, mut from: Bytes, config: &TopicConfig) -> Option<LogRecoveryCheckpoint> {
        if !(1..=VERSION).contains(&from.try_get_u8().ok()?) {
            return None;
        }

        let base_offset = from.try_get_i64().ok()?;
        let leader_epoch = from.try_get_i32().ok()?;
        let crc = from.try_get_u32().ok()?;
        let last_batch =
            (base_offset >= 0).then_some(BatchFingerprint { base_offset, leader_epoch, crc });

        let segments = LogSegments::decode(&mut from, config)?;
        let time_index = TimeIndex::decode(&mut from)?;
        let producers = ProducerStateManager::decode(&mut from)?;
        from.is_empty().then_some(LogRecoveryCheckpoint {
            offset,
            last_batch,
            segments,
            time_index,
            producers,
        })
    }
}

impl PartitionLog {
    /// Recovers a log from the store. All of its records count as persisted.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn recover(
        info: &StoreLogSummary,
        read: &dyn LogReader,
        config: &TopicConfig,
    ) -> Result<PartitionLog, LogReadError> {
        let mut log = PartitionLog::empty(info.log, info.partition, info.start_offset);
        log.configure(config);
        log.end_offset = info.end_offset;
        log.checkpoints = log.list_checkpoint_offsets(read);

        let stored_epochs = read.meta_value(&epochs_key(log.id)).and_then(LeaderEpochCache::decode);
        // Without stored epochs a checkpoint does not help: only the headers have them.
        let checkpoint =
            if stored_epochs.is_some() { log.read_last_checkpoint(read, config)? } else { None };
        log.epochs = stored_epochs.clone().unwrap_or_default();
        // An epoch that starts at the log end has no records. But if retention has deleted all
        // records, it is the epoch of the last one.
        let all_trimmed = info.start_offset == info.end_offset && info.start_offset > 0;
        log.epochs.truncate_from_end(info.end_offset + i64::from(all_trimmed));

        let mut from = info.start_offset;
        if let Some(checkpoint) = checkpoint {
            from = checkpoint.offset.max(from);
            log.segments = checkpoint.segments;
            log.time_index = checkpoint.time_index;
            log.producers = checkpoint.producers;
            log.last_batch = checkpoint.last_batch;
            if log.producers.remembers_transactions() {
                // The checkpoint does not have the offset of the last marker.
                log.transactional_end = from;
            }
        }

        let unresolved = log.replay_headers_from(read, from)?;
        log.read_and_apply_markers(read, unresolved)?;
        log.end_offset = info.end_offset;
        log.persisted_end = info.end_offset;
        log.recovered_end = info.end_offset;
        log.replayed_from = from;
        log.recover_cleaner_checkpoint(read.meta_value(&log.cleaner_checkpoint_key()));
        log.has_dirty_epochs = stored_epochs.unwrap_or_default() != log.epochs;

        // The stored state can be older than the log start offset.
        log.epochs.truncate_from_start(info.start_offset);
        log.segments.truncate_from_start(info.start_offset);
        log.time_index.truncate_from_start(info.start_offset);
        log.producers.transactions.truncate_from_start(info.start_offset);
        Ok(log)
    }

    /// Does what depends on the time after [`PartitionLog::recover`], and stores the result.
    ///
    /// Segments without timestamps get an age. Producers expire as in Kafka's
    /// `ProducerStateManager.loadFromSnapshot`: not those that wrote after the checkpoint, which
    /// may be about to repeat a batch with old timestamps.
    pub(crate) fn complete_recovery(&mut self, cx: &mut Ctx<'_>, producer_expiration_ms: u64) {
        let has_dated = self.date_recovered_segments(cx);
        let has_expired = self.expire_recovered_producers(cx, producer_expiration_ms);

        if has_dated || has_expired {
            self.write_checkpoint(cx);
        }
    }

    /// Returns whether a segment had no age.
    fn date_recovered_segments(&mut self, cx: &Ctx<'_>) -> bool {
        if cx.has_mutant(Mutant::RecoveredSegmentHasNoAge) {
            return false;
        }
        self.segments.date_recovered(cx.wall.0)
    }

    /// Returns whether a producer has expired.
    fn expire_recovered_producers(&mut self, cx: &Ctx<'_>, expiration_ms: u64) -> bool {
        if cx.has_mutant(Mutant::ExpiredProducersRecovered) {
            return false;
        }
        self.producers.expire(cx.wall, expiration_ms, self.replayed_from)
    }

    /// Applies the headers of all batches from an offset on, as their appends did. Returns the
    /// markers, whose content still has to be read.
    fn replay_headers_from(
        &mut self,
        read: &dyn LogReader,
        from: i64,
    ) -> Result<Vec<PartlyAppliedTxnMarker>, LogReadError> {
        let mut unresolved = Vec::new();
        let id = self.id;
        let start_offset = self.start_offset;
        let mut end = from;

        read.scan_headers(id, from, &mut |header| {
            // The first batch may start before the log start offset. But one that starts before a
            // checkpoint is already in the checkpoint.
            if header.base_offset >= from || from == start_offset {
                // A stored epoch stays valid: it may start before its first batch, if compaction
                // removed others.
                let at = header.base_offset.max(start_offset);
                if self.epochs.epoch_at(at) != Some(header.leader_epoch) {
                    self.epochs.assign(header.leader_epoch, at);
                }
                if self.segments.needs_roll(header, 0) {
                    self.segments.roll(end);
                }
                unresolved.extend(self.apply_batch_header(header, 0));
            }
            end = header.next_offset();
            ControlFlow::Continue(())
        })?;
        Ok(unresolved)
    }

    /// Rebuilds the state of producers from the store.
    pub(super) fn rebuild_producers(&mut self, read: &dyn LogReader) -> Result<(), LogReadError> {
        let checkpoint = self.read_last_checkpoint(read, &TopicConfig::default())?;
        let from = checkpoint
            .as_ref()
            .map_or(self.start_offset, |checkpoint| checkpoint.offset.max(self.start_offset));
        self.producers = checkpoint.map(|checkpoint| checkpoint.producers).unwrap_or_default();

        let producers = &mut self.producers;
        let start_offset = self.start_offset;
        let mut unresolved = Vec::new();
        read.scan_headers(self.id, from, &mut |header: &BatchHeader| {
            // A batch that starts before a checkpoint is already in it.
            if header.base_offset >= from || from == start_offset {
                unresolved.extend(producers.apply_header(header));
            }
            ControlFlow::Continue(())
        })?;

        self.read_and_apply_markers(read, unresolved)?;
        self.producers.transactions.truncate_from_start(self.start_offset);
        self.drop_aborted_without_marker(read, from)
    }

    /// Drops aborted transactions whose markers compaction has removed since the checkpoint:
    /// consumers would skip records until a missing marker.
    fn drop_aborted_without_marker(
        &mut self,
        read: &dyn LogReader,
        checkpoint_offset: i64,
    ) -> Result<(), LogReadError> {
        // A pass removes such a marker only after an earlier one has passed it, so a log that was
        // never cleaned needs no read. Today's `cleanup.policy` would not show that.
        let end = checkpoint_offset.min(self.clean_end);

        let mut removed = BTreeSet::new();
        for aborted in self.producers.transactions.aborted_between(self.start_offset, end) {
            let marker_offset = aborted.last_offset;
            if marker_offset >= end {
                continue;
            }

            let mut exists = false;
            read.scan_headers(self.id, marker_offset, &mut |header| {
                exists = header.last_offset() == marker_offset && header.record_count > 0;
                ControlFlow::Break(())
            })?;
            if !exists {
                removed.insert(marker_offset);
            }
        }

        self.producers.transactions.remove_aborted(&removed);
        Ok(())
    }

    /// Reads the markers whose headers were applied, to learn which of their transactions were
    /// aborted.
    fn read_and_apply_markers(
        &mut self,
        read: &dyn LogReader,
        unresolved: Vec<PartlyAppliedTxnMarker>,
    ) -> Result<(), LogReadError> {
        for partly_applied in unresolved {
            let batch = read.read(self.id, partly_applied.offset, 1)?.into_iter().next();
            if let Some(marker) = batch.as_ref().and_then(EndTxnMarker::from_batch) {
                self.producers.apply_marker_content(partly_applied, marker);
            }
        }
        Ok(())
    }

    /// Writes a checkpoint at the log end if there are changes, so that recovery does not read the
    /// log before it. Appends and retention call it themselves, and a controlled shutdown should
    /// too.
    pub(crate) fn checkpoint_if_changed(&mut self, cx: &mut Ctx<'_>) {
        if self.needs_checkpoint() {
            self.write_checkpoint(cx);
        }
    }

    /// Whether recovery would have to read records after the last checkpoint.
    pub(crate) fn needs_checkpoint(&self) -> bool {
        let is_covered = self.checkpoints.last() == Some(&self.end_offset)
            || self.start_offset == self.end_offset;
        self.bytes_since_checkpoint > 0 || !is_covered
    }

    /// Writes a checkpoint at the log end, and deletes those that are not needed any more.
    pub(super) fn write_checkpoint(&mut self, cx: &mut Ctx<'_>) {
        self.bytes_since_checkpoint = 0;
        // Recovery from this checkpoint does not read the headers that would correct the epochs.
        self.write_epochs(cx, false);

        // Checkpoints beyond the log end describe records that are gone. One at the end is
        // overwritten.
        let stale = self
            .checkpoints
            .split_off(self.checkpoints.partition_point(|&offset| offset < self.end_offset));
        for offset in stale.into_iter().filter(|&offset| offset != self.end_offset) {
            self.delete_checkpoint(cx, offset);
        }

        let key = self.checkpoint_key(self.end_offset);
        self.write_storage_op(cx, StorageOp::PutMeta { key, value: self.encode_checkpoint() });
        self.checkpoints.push(self.end_offset);

        let old_count = self.checkpoints.len().saturating_sub(CHECKPOINTS_TO_RETAIN);
        let committed = self.checkpoints.iter().copied().rfind(|&at| at <= self.high_watermark);
        let unneeded: Vec<i64> =
            self.checkpoints.extract_if(..old_count, |at| Some(*at) != committed).collect();
        for offset in unneeded {
            self.delete_checkpoint(cx, offset);
        }
    }

    /// Sets the replica's high watermark, which decides which old checkpoint is kept.
    pub(crate) fn set_high_watermark(&mut self, high_watermark: i64) {
        self.high_watermark = high_watermark;
    }

    /// Writes a checkpoint if enough was appended since the last one.
    pub(super) fn checkpoint_if_due(&mut self, cx: &mut Ctx<'_>) {
        if self.bytes_since_checkpoint >= CHECKPOINT_BYTES {
            self.write_checkpoint(cx);
        }
    }

    pub(super) fn delete_checkpoint(&self, cx: &mut Ctx<'_>, offset: i64) {
        self.write_storage_op(cx, StorageOp::DeleteMeta { key: self.checkpoint_key(offset) });
    }

    /// The stored form of the log's present state.
    fn encode_checkpoint(&self) -> Bytes {
        let fingerprint = self.last_batch.unwrap_or(BatchFingerprint {
            base_offset: -1,
            leader_epoch: -1,
            crc: 0,
        });
        let mut to = BytesMut::new();
        to.put_u8(VERSION);
        to.put_i64(fingerprint.base_offset);
        to.put_i32(fingerprint.leader_epoch);
        to.put_u32(fingerprint.crc);
        self.segments.encode(&mut to);
        self.time_index.encode(&mut to);
        self.producers.encode(&mut to);
        to.freeze()
    }

    fn checkpoint_key_prefix(&self) -> String {
        format!("log/{}/checkpoint/", self.id.0)
    }

    pub(super) fn checkpoint_key(&self, offset: i64) -> String {
        // Twenty digits, so that names sort by offset.
        format!("{}{offset:020}", self.checkpoint_key_prefix())
    }

    /// The offsets of the stored checkpoints, ascending.
    fn list_checkpoint_offsets(&self, read: &dyn LogReader) -> Vec<i64> {
        let prefix = self.checkpoint_key_prefix();
        let offset_of = |key: &String| key.strip_prefix(&prefix)?.parse().ok();
        read.meta_keys(&prefix).iter().filter_map(offset_of).collect()
    }

    /// The last checkpoint that matches the log.
    fn read_last_checkpoint(
        &self,
        read: &dyn LogReader,
        config: &TopicConfig,
    ) -> Result<Option<LogRecoveryCheckpoint>, LogReadError> {
        for &offset in self.checkpoints.iter().rev().filter(|&&offset| offset <= self.end_offset) {
            let value = read.meta_value(&self.checkpoint_key(offset));
            let Some(checkpoint) =
                value.and_then(|value| LogRecoveryCheckpoint::decode(offset, value, config))
            else {
                continue;
            };
            if self.is_valid_checkpoint(read, &checkpoint)? {
                // The marker of a transaction that is open in it may be among the deleted records.
                // Then nothing would ever end that transaction.
                let may_miss_marker =
                    offset < self.start_offset && checkpoint.producers.transactions.has_open();
                return Ok((!may_miss_marker).then_some(checkpoint));
            }
        }
        Ok(None)
    }

    /// Whether the log still has the batch after which a checkpoint was written, as far as that can
    /// be known.
    fn is_valid_checkpoint(
        &self,
        read: &dyn LogReader,
        checkpoint: &LogRecoveryCheckpoint,
    ) -> Result<bool, LogReadError> {
        // The batch before the checkpoint may be deleted by retention.
        let Some(fingerprint) =
            checkpoint.last_batch.filter(|last| last.base_offset >= self.start_offset)
        else {
            return Ok(true);
        };

        let header = self.batch_header_at(read, fingerprint.base_offset)?;
        Ok(header.is_some_and(|header| BatchFingerprint::from_header(&header) == fingerprint))
    }
}

#[cfg(test)]
mod tests;
