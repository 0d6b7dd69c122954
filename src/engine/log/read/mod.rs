//! Reads from a log: batches for Fetch, offsets for ListOffsets.
//!
//! Invariants: batches are returned complete and as stored. Only a search by timestamp decodes
//! them, one at a time, and only up to the record that it finds. The search for the largest
//! timestamp also decodes a partly deleted first batch.

use crate::io::{LogReadError, LogReader};
use crate::log::partition_log::PartitionLog;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::records::{self, RecordTimestamp};
use std::cmp::Reverse;
use std::ops::{ControlFlow, Range};
use std::time::Duration;

/// The result of a search by timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampAndOffset {
    pub offset: i64,
    /// Its timestamp, in milliseconds.
    pub timestamp: i64,
    /// The leader epoch of its batch.
    pub leader_epoch: i32,
}

impl PartitionLog {
    /// Reads batches, beginning with the one that contains `from`. They end at or below
    /// `limit_offset`, and have at most `max_bytes` in total; the first one is returned whatever
    /// its size. The caller has checked that `from` is in the log.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn read(
        &self,
        read: &dyn LogReader,
        from: i64,
        max_bytes: usize,
        limit_offset: i64,
    ) -> Result<Vec<Batch>, LogReadError> {
        let mut unlimited = Duration::MAX;
        self.read_timed(read, from, max_bytes, limit_offset, &mut unlimited)
    }

    /// [`PartitionLog::read`] for a fetch, which may end early as [`LogReader::read_timed`] does.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub(crate) fn read_timed(
        &self,
        read: &dyn LogReader,
        from: i64,
        max_bytes: usize,
        limit_offset: i64,
        time_left: &mut Duration,
    ) -> Result<Vec<Batch>, LogReadError> {
        if from >= limit_offset || from >= self.end_offset {
            return Ok(Vec::new());
        }

        let mut batches = read.read_timed(self.id, from, max_bytes, time_left)?;
        while batches.last().is_some_and(|batch| batch.header.next_offset() > limit_offset) {
            batches.pop();
        }
        Ok(batches)
    }

    /// The header of the batch with an offset, or of the next one.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub(crate) fn batch_header_at(
        &self,
        read: &dyn LogReader,
        offset: i64,
    ) -> Result<Option<BatchHeader>, LogReadError> {
        self.find_batch_header(read, offset..i64::MAX, |_| true)
    }

    /// The first record below `limit_offset` whose timestamp is at least `timestamp_ms`.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub(crate) fn offset_for_time(
        &self,
        read: &dyn LogReader,
        timestamp_ms: i64,
        limit_offset: i64,
    ) -> Result<Option<TimestampAndOffset>, LogReadError> {
        let is_wanted = |header: &BatchHeader| header.max_timestamp >= timestamp_ms;
        let stretches = self.time_index.stretches(self.start_offset..limit_offset);

        for stretch in stretches.filter(|stretch| stretch.max_timestamp >= timestamp_ms) {
            let mut offsets = stretch.offsets;
            while let Some(header) = self.find_batch_header(read, offsets.clone(), is_wanted)? {
                let found = self.visit_timestamps(read, &header, |record| {
                    if record.timestamp >= timestamp_ms {
                        return ControlFlow::Break(record);
                    }
                    ControlFlow::Continue(())
                })?;
                if let Some(RecordTimestamp { offset, timestamp }) = found {
                    let leader_epoch = header.leader_epoch;
                    let found = TimestampAndOffset { offset, timestamp, leader_epoch };
                    return Ok((offset < limit_offset).then_some(found));
                }

                // The matching records of this batch were deleted.
                offsets.start = header.next_offset();
            }
        }
        Ok(None)
    }

    /// The first of the records below `limit_offset` that have the largest timestamp (ListOffsets
    /// −3, KIP-734); `None` if no record has a timestamp.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub(crate) fn offset_of_max_timestamp(
        &self,
        read: &dyn LogReader,
        limit_offset: i64,
    ) -> Result<Option<TimestampAndOffset>, LogReadError> {
        // The index has only upper bounds. Usually the first stretch in this order reaches its own.
        let mut stretches: Vec<_> =
            self.time_index.stretches(self.start_offset..limit_offset).collect();
        stretches.sort_by_key(|stretch| Reverse(stretch.max_timestamp));

        let mut largest = -1;
        for stretch in stretches {
            if stretch.max_timestamp <= largest {
                break;
            }
            largest = largest.max(self.max_timestamp_in(read, stretch.offsets)?);
        }

        if largest < 0 {
            return Ok(None);
        }
        self.offset_for_time(read, largest, limit_offset)
    }

    /// The largest timestamp of the records in a range of offsets; −1 if none has one.
    fn max_timestamp_in(
        &self,
        read: &dyn LogReader,
        offsets: Range<i64>,
    ) -> Result<i64, LogReadError> {
        let mut largest = -1;
        let mut partly_deleted = None;
        read.scan_headers(self.id, offsets.start, &mut |header| {
            if header.base_offset >= offsets.end {
                return ControlFlow::Break(());
            }
            if header.base_offset < self.start_offset {
                partly_deleted = Some(*header);
            } else if header.record_count > 0 {
                largest = largest.max(header.max_timestamp);
            }
            ControlFlow::Continue(())
        })?;

        // Its header may have the timestamp of a record below the log start offset.
        if let Some(header) = partly_deleted {
            self.visit_timestamps::<()>(read, &header, |record| {
                largest = largest.max(record.timestamp);
                ControlFlow::Continue(())
            })?;
        }
        Ok(largest)
    }

    /// The first header that matches, among the batches with offsets in a range.
    fn find_batch_header(
        &self,
        read: &dyn LogReader,
        offsets: Range<i64>,
        predicate: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<BatchHeader>, LogReadError> {
        let mut found = None;
        read.scan_headers(self.id, offsets.start, &mut |header| {
            if header.base_offset >= offsets.end {
                return ControlFlow::Break(());
            }
            if predicate(header) {
                found = Some(*header);
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    /// Visits the records of a batch that are in the log, until `visit` breaks with a value. An
    /// unreadable body counts as one record.
    fn visit_timestamps<T>(
        &self,
        read: &dyn LogReader,
        header: &BatchHeader,
        mut visit: impl FnMut(RecordTimestamp) -> ControlFlow<T>,
    ) -> Result<Option<T>, LogReadError> {
        // A read returns its first batch whatever the limit.
        if let Some(batch) = read.read(self.id, header.base_offset, 1)?.first() {
            let visited = records::visit_timestamps(batch, |record| {
                if record.offset < self.start_offset {
                    return ControlFlow::Continue(());
                }
                visit(record)
            });
            if let Ok(value) = visited {
                return Ok(value);
            }
        }

        let offset = header.base_offset.max(self.start_offset);
        Ok(visit(RecordTimestamp { offset, timestamp: header.max_timestamp }).break_value())
    }
}

#[cfg(test)]
mod tests;
