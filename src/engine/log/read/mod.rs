//! Reads from a log: batches for Fetch, offsets for ListOffsets.
//!
//! Invariants: batches are returned complete and as stored. Only ListOffsets by timestamp decodes
//! them, one at a time.

use crate::io::{LogReadError, LogReader};
use crate::log::partition_log::PartitionLog;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::records;
use std::ops::ControlFlow;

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
        if from >= limit_offset || from >= self.end_offset {
            return Ok(Vec::new());
        }

        let mut batches = read.read(self.id, from, max_bytes)?;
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
        self.find_batch_header(read, offset, |_| true)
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
        if timestamp_ms > self.time_index.max_timestamp() {
            return Ok(None);
        }

        let mut from = self
            .time_index
            .search_start_offset(timestamp_ms)
            .unwrap_or(self.start_offset)
            .max(self.start_offset);
        loop {
            let found = self.find_batch_header(read, from, |header| {
                // The search also stops at the limit.
                header.base_offset >= limit_offset || header.max_timestamp >= timestamp_ms
            })?;
            let Some(header) = found.filter(|header| header.base_offset < limit_offset) else {
                return Ok(None);
            };

            let record = self
                .find_record_by_timestamp(read, &header, |timestamp| timestamp >= timestamp_ms)?;
            if let Some(record) = record {
                return Ok(Some(record).filter(|record| record.offset < limit_offset));
            }
            // All matching records are before the log start offset.
            from = header.next_offset();
        }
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
        // The index has the largest timestamp up to its last entry below the limit, and the headers
        // have the rest.
        let indexed = self.time_index.max_timestamp_below(limit_offset);
        let (mut largest, unindexed_from) = indexed.unwrap_or((-1, self.start_offset));
        let from = unindexed_from.max(self.start_offset);
        read.scan_headers(self.id, from, &mut |header| {
            if header.base_offset >= limit_offset {
                return ControlFlow::Break(());
            }
            largest = largest.max(header.max_timestamp);
            ControlFlow::Continue(())
        })?;
        if largest < 0 {
            return Ok(None);
        }

        if let Some(found) = self.offset_for_time(read, largest, limit_offset)? {
            return Ok(Some(found));
        }

        // The record with the largest indexed timestamp was deleted, so the remaining log has to be
        // searched.
        let mut best: Option<BatchHeader> = None;
        read.scan_headers(self.id, self.start_offset, &mut |header| {
            if header.base_offset >= limit_offset {
                return ControlFlow::Break(());
            }
            if header.max_timestamp >= 0
                && best.is_none_or(|best| header.max_timestamp > best.max_timestamp)
            {
                best = Some(*header);
            }
            ControlFlow::Continue(())
        })?;
        let Some(best) = best else { return Ok(None) };
        self.offset_for_time(read, best.max_timestamp, limit_offset)
    }

    /// The first header that matches, from the batch with an offset on.
    fn find_batch_header(
        &self,
        read: &dyn LogReader,
        from: i64,
        predicate: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<BatchHeader>, LogReadError> {
        let mut found = None;
        read.scan_headers(self.id, from, &mut |header| {
            if predicate(header) {
                found = Some(*header);
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    /// The first record in a batch that is in the log and has a wanted timestamp. An unreadable
    /// body counts as one record.
    fn find_record_by_timestamp(
        &self,
        read: &dyn LogReader,
        header: &BatchHeader,
        predicate: impl Fn(i64) -> bool,
    ) -> Result<Option<TimestampAndOffset>, LogReadError> {
        let leader_epoch = header.leader_epoch;
        // A read returns its first batch whatever the limit.
        let batch = read.read(self.id, header.base_offset, 1)?.into_iter().next();
        let Some(Ok(records)) = batch.map(|batch| records::decode(&batch)) else {
            let offset = header.base_offset.max(self.start_offset);
            return Ok(Some(TimestampAndOffset {
                offset,
                timestamp: header.max_timestamp,
                leader_epoch,
            }));
        };

        let record = records
            .into_iter()
            .find(|record| record.offset >= self.start_offset && predicate(record.timestamp));
        Ok(record.map(|record| TimestampAndOffset {
            offset: record.offset,
            timestamp: record.timestamp,
            leader_epoch,
        }))
    }
}

#[cfg(test)]
mod tests;
