//! A sparse index of timestamps, with a bounded size for logs of any length.
//!
//! Invariants: an entry means that all batches up to `last_offset` have timestamps of at most
//! `max_timestamp`. So a search can start after the last entry below its target, also if timestamps
//! are not in order. Entries have a minimum distance in bytes; when there are too many, every
//! second one is removed and the distance doubles.

use crate::log::transactions::{put_count, read_count};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafkarium_protocol::batch::BatchHeader;

const FIRST_STRIDE_BYTES: u64 = 64 * 1024;
const ENTRIES_MAX: usize = 256;
const ENTRY_SIZE: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TimeIndexEntry {
    max_timestamp: i64,
    last_offset: i64,
}

/// The time index of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TimeIndex {
    entries: Vec<TimeIndexEntry>,
    /// The largest timestamp so far; −1 if none.
    max_timestamp: i64,
    bytes_since_entry: u64,
    /// The least distance between two entries.
    stride_bytes: u64,
}

impl Default for TimeIndex {
    fn default() -> TimeIndex {
        TimeIndex {
            entries: Vec::new(),
            max_timestamp: -1,
            bytes_since_entry: 0,
            stride_bytes: FIRST_STRIDE_BYTES,
        }
    }
}

impl TimeIndex {
    /// The largest timestamp in the log, or in a deleted part of it; −1 if none.
    pub(super) fn max_timestamp(&self) -> i64 {
        self.max_timestamp
    }

    /// Adds a batch that was appended to the log.
    pub(super) fn append(&mut self, header: &BatchHeader) {
        self.max_timestamp = self.max_timestamp.max(header.max_timestamp);
        self.bytes_since_entry +=
            u64::try_from(header.batch_size()).expect("a batch's size fits 64 bits");
        if self.bytes_since_entry < self.stride_bytes {
            return;
        }

        self.bytes_since_entry = 0;
        self.entries.push(TimeIndexEntry {
            max_timestamp: self.max_timestamp,
            last_offset: header.last_offset(),
        });

        if self.entries.len() >= ENTRIES_MAX {
            // The later entry of each pair stays, because it is valid for both.
            let mut position = 0;
            self.entries.retain(|_| {
                position += 1;
                position % 2 == 0
            });
            self.stride_bytes = self.stride_bytes.saturating_mul(2);
        }
    }

    /// The offset at which a search for a timestamp of at least `target` can start; `None` for the
    /// log start offset.
    pub(super) fn search_start_offset(&self, target: i64) -> Option<i64> {
        let after = self.entries.partition_point(|entry| entry.max_timestamp < target);
        after.checked_sub(1).map(|position| self.entries[position].last_offset + 1)
    }

    /// The largest known timestamp below an offset, and the offset from which on it is unknown.
    pub(super) fn max_timestamp_below(&self, offset: i64) -> Option<(i64, i64)> {
        let after = self.entries.partition_point(|entry| entry.last_offset < offset);
        let entry = &self.entries[after.checked_sub(1)?];
        Some((entry.max_timestamp, entry.last_offset + 1))
    }

    /// Truncates the index to a log end offset. The batches from the returned offset on (from the
    /// log start offset, if `None`) have to be added again.
    pub(super) fn truncate(&mut self, end_offset: i64) -> Option<i64> {
        self.entries.truncate(self.entries.partition_point(|entry| entry.last_offset < end_offset));
        self.bytes_since_entry = 0;
        self.max_timestamp = self.entries.last().map_or(-1, |entry| entry.max_timestamp);
        self.entries.last().map(|entry| entry.last_offset + 1)
    }

    /// Removes the entries below a new log start offset.
    pub(super) fn truncate_from_start(&mut self, start_offset: i64) {
        let removed = self.entries.partition_point(|entry| entry.last_offset < start_offset);
        self.entries.drain(..removed);
    }

    /// Appends the stored form, for a checkpoint.
    pub(super) fn encode(&self, to: &mut BytesMut) {
        to.put_i64(self.max_timestamp);
        to.put_u64(self.bytes_since_entry);
        to.put_u64(self.stride_bytes);
        put_count(to, self.entries.len());
        for entry in &self.entries {
            to.put_i64(entry.max_timestamp);
            to.put_i64(entry.last_offset);
        }
    }

    /// Reads [`TimeIndex::encode`]; `None` if the bytes are invalid.
    pub(super) fn decode(from: &mut Bytes) -> Option<TimeIndex> {
        let max_timestamp = from.try_get_i64().ok()?;
        let bytes_since_entry = from.try_get_u64().ok()?;
        let stride_bytes = from.try_get_u64().ok()?.max(FIRST_STRIDE_BYTES);
        let count = read_count(from, ENTRY_SIZE)?;
        let entries: Vec<TimeIndexEntry> = (0..count)
            .map(|_| TimeIndexEntry { max_timestamp: from.get_i64(), last_offset: from.get_i64() })
            .collect();

        let rises = entries.is_sorted_by(|a, b| {
            a.max_timestamp <= b.max_timestamp && a.last_offset < b.last_offset
        });
        rises.then_some(TimeIndex { entries, max_timestamp, bytes_since_entry, stride_bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::records::BatchBuilder;

    /// A batch of one stride.
    fn header(offset: i64, timestamp: i64) -> BatchHeader {
        let header = BatchBuilder::new()
            .with_base_offset(offset)
            .with_keyless_record(timestamp, b"v")
            .build()
            .expect("a batch")
            .header;
        BatchHeader { length: 64 * 1024, ..header }
    }

    fn index_with(timestamps: impl IntoIterator<Item = i64>) -> TimeIndex {
        let mut index = TimeIndex::default();
        for (offset, timestamp) in (0..).zip(timestamps) {
            index.append(&header(offset, timestamp));
        }
        index
    }

    #[test]
    fn a_search_starts_after_all_earlier_timestamps_whatever_their_order() {
        let index = index_with([10, 50, 20, 30, 60]);
        assert_eq!(index.search_start_offset(10), None);
        assert_eq!(index.search_start_offset(11), Some(1));
        assert_eq!(index.search_start_offset(50), Some(1));
        assert_eq!(index.search_start_offset(51), Some(4));
        assert_eq!(index.search_start_offset(61), Some(5));
        assert_eq!(
            (index.max_timestamp_below(4), index.max_timestamp_below(0)),
            (Some((50, 4)), None)
        );
    }

    #[test]
    fn the_index_stays_bounded_and_correct() {
        let index = index_with(0..5_000);
        assert!(index.entries.len() < ENTRIES_MAX && index.entries.len() > ENTRIES_MAX / 4);
        for target in [1, 700, 2_500, 4_999] {
            let from = index.search_start_offset(target).unwrap_or(0);
            assert!(from <= target && target - from <= 64, "{from} for {target}");
        }
    }

    #[test]
    fn a_truncated_end_forgets_its_largest_timestamp() {
        let mut index = index_with([10, 20, 90]);
        assert_eq!((index.max_timestamp(), index.truncate(2)), (90, Some(2)));
        assert_eq!((index.max_timestamp(), index.search_start_offset(20)), (20, Some(1)));
        index.truncate_from_start(1);
        assert_eq!(index.search_start_offset(15), None);
        let mut bytes = BytesMut::new();
        index.encode(&mut bytes);
        let bytes = bytes.freeze();
        assert_eq!(TimeIndex::decode(&mut bytes.clone()), Some(index.clone()));
        assert_eq!(TimeIndex::decode(&mut bytes.slice(..30)), None);
        assert_eq!((index.truncate(0), index.max_timestamp()), (None, -1));
    }
}
