//! Raises the log start offset: by retention (whole segments, Kafka's
//! `UnifiedLog.deleteOldSegments`), by DeleteRecords, or because the leader's start offset has
//! risen.
//!
//! Invariants: retention never exceeds the high watermark. The start offset never decreases here. A
//! truncation below it lowers it (`partition_log/mod.rs`).

use crate::io::{Ctx, StorageOp};
use crate::log::partition_log::PartitionLog;
use crate::observe::EventKind;
use kafkarium_base::config::TopicConfig;

impl PartitionLog {
    /// Raises the log start offset (DeleteRecords, or the leader's log start offset), at most to
    /// the log end offset. Returns whether it changed.
    pub fn advance_start_offset(&mut self, cx: &mut Ctx<'_>, start_offset: i64) -> bool {
        let start_offset = start_offset.min(self.end_offset);
        if start_offset <= self.start_offset {
            return false;
        }
        self.set_start_offset(cx, start_offset);
        cx.emit(EventKind::LogStartMoved { partition: self.partition, to: start_offset });
        true
    }

    /// Deletes the records below an offset within the log, with what is known of them. Emits no
    /// event.
    pub(super) fn set_start_offset(&mut self, cx: &mut Ctx<'_>, start_offset: i64) {
        assert!(
            (self.start_offset..=self.end_offset).contains(&start_offset),
            "a log start within the log"
        );
        if !self.producers.is_empty() {
            // Producers are remembered longer than their batches: their state must not depend on
            // deleted ones.
            self.checkpoint_if_changed(cx);
        }

        self.write_storage_op(cx, StorageOp::Trim { log: self.id, start_offset });
        self.start_offset = start_offset;
        self.persisted_end = self.persisted_end.max(start_offset);

        let epochs_changed = self.epochs.truncate_from_start(start_offset);
        self.write_epochs(cx, epochs_changed);
        self.segments.truncate_from_start(start_offset);
        self.time_index.truncate_from_start(start_offset);
        self.producers.transactions.truncate_from_start(start_offset);
    }

    /// Applies `retention.ms` and `retention.bytes` (if `cleanup.policy` contains `delete`).
    /// Deletes complete segments below the high watermark, oldest first. The active one is deleted
    /// only if it is due too, and then a new one starts. Returns the new log start offset if it
    /// changed.
    pub(crate) fn apply_retention(
        &mut self,
        cx: &mut Ctx<'_>,
        high_watermark: i64,
        config: &TopicConfig,
    ) -> Option<i64> {
        self.producers.transactions.remove_replicated(high_watermark);
        self.configure(config);
        if !config.cleanup_delete {
            return None;
        }

        let deletable = self.deletable_segment_count(cx.wall.0, high_watermark, config);
        if deletable == 0 {
            return None;
        }

        // A log always has an active segment.
        if deletable == self.segments.as_slice().len() {
            self.segments.roll(self.end_offset);
            self.write_checkpoint(cx);
        }
        let start_offset = self.segments.as_slice()[deletable].base_offset;
        self.advance_start_offset(cx, start_offset).then_some(start_offset)
    }

    /// When [`PartitionLog::apply_retention`] next has segments to delete, in milliseconds of wall
    /// time, if nothing changes before. The high watermark may still prevent it. `None`: never.
    pub(crate) fn retention_due_ms(&self, config: &TopicConfig) -> Option<i64> {
        if !config.cleanup_delete || self.start_offset == self.end_offset {
            return None;
        }

        // Segments are deleted in order, so the first one decides.
        let first = self.segments.as_slice().first().expect("a log has a segment");
        let excess =
            config.retention_bytes.map_or(0, |limit| self.size_bytes().saturating_sub(limit));
        if excess > 0 && excess >= first.size_bytes {
            // It is due by its size, at any time.
            return Some(i64::MIN);
        }

        let retention_ms = i64::try_from(config.retention_ms?).unwrap_or(i64::MAX);
        Some(first.retention_timestamp()?.saturating_add(retention_ms).saturating_add(1))
    }

    /// Whether Kafka's check would delete a segment now. It knows the age of every segment from its
    /// file, so one without an age counts too.
    pub(crate) fn has_deletable_segment(
        &self,
        wall_ms: i64,
        high_watermark: i64,
        config: &TopicConfig,
    ) -> bool {
        let first = self.segments.as_slice().first().expect("a log has a segment");
        let lacks_age = config.retention_ms.is_some()
            && first.size_bytes > 0
            && first.retention_timestamp().is_none();

        config.cleanup_delete
            && self.start_offset < self.end_offset
            && (lacks_age || self.deletable_segment_count(wall_ms, high_watermark, config) > 0)
    }

    /// The number of segments to delete, from the first on.
    fn deletable_segment_count(
        &self,
        wall_ms: i64,
        high_watermark: i64,
        config: &TopicConfig,
    ) -> usize {
        let segments = self.segments.as_slice();
        let retention_ms =
            config.retention_ms.map(|limit| i64::try_from(limit).unwrap_or(i64::MAX));
        // The bytes to delete by size. Segments that are deleted by time count too, because Kafka
        // deletes by time first.
        let mut excess =
            config.retention_bytes.map_or(0, |limit| self.size_bytes().saturating_sub(limit));

        for (index, segment) in segments.iter().enumerate() {
            let end_offset =
                segments.get(index + 1).map_or(self.end_offset, |next| next.base_offset);
            let too_old = retention_ms
                .zip(segment.retention_timestamp())
                .is_some_and(|(limit, timestamp)| wall_ms.saturating_sub(timestamp) > limit);
            let too_large = excess >= segment.size_bytes && excess > 0;
            // Compaction can leave an empty segment, which is deleted like any other.
            let is_unwritten = segment.size_bytes == 0 && index + 1 == segments.len();

            if is_unwritten || end_offset > high_watermark || !(too_old || too_large) {
                return index;
            }
            excess = excess.saturating_sub(segment.size_bytes);
        }
        segments.len()
    }
}

#[cfg(test)]
mod tests;
