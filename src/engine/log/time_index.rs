//! A sparse index of timestamps, with a bounded size for logs of any length.
//!
//! Invariants: the entries divide the log into stretches, and no batch of a stretch has a timestamp
//! above its `max_timestamp`. So a search skips the stretches below its target, also if timestamps
//! are not in order. That value is only an upper bound: its record may have been deleted, and
//! checkpoints of version 1 have the greatest timestamp of all stretches so far. Entries have a
//! minimum distance in bytes; when there are too many, pairs are merged and the distance doubles.

use crate::log::transactions::{put_count, read_count};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafkarium_protocol::batch::BatchHeader;
use std::ops::Range;

const FIRST_STRIDE_BYTES: u64 = 64 * 1024;
const ENTRIES_MAX: usize = 256;
const ENTRY_SIZE: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TimeIndexEntry {
    max_timestamp: i64,
    last_offset: i64,
}

/// The batches whose base offsets are in a range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TimeIndexStretch {
    pub(super) offsets: Range<i64>,
    /// No batch has a greater timestamp, in milliseconds; −1 if none has one.
    pub(super) max_timestamp: i64,
}

/// The time index of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TimeIndex {
    entries: Vec<TimeIndexEntry>,
    /// The largest timestamp after the last entry; −1 if none.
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
            max_timestamp: std::mem::replace(&mut self.max_timestamp, -1),
            last_offset: header.last_offset(),
        });

        if self.entries.len() >= ENTRIES_MAX {
            self.entries = self.entries.chunks(2).map(merge_entries).collect();
            self.stride_bytes = self.stride_bytes.saturating_mul(2);
        }
    }

    /// The stretches of a log that overlap a range of offsets, in order, and cut to that range.
    pub(super) fn stretches(&self, within: Range<i64>) -> impl Iterator<Item = TimeIndexStretch> {
        let closed = self.entries.iter().map(|entry| (entry.last_offset + 1, entry.max_timestamp));
        let open = (within.end, self.max_timestamp);

        let mut start = within.start;
        closed.chain([open]).filter_map(move |(end, max_timestamp)| {
            let offsets = start..end.min(within.end);
            start = start.max(end);
            (!offsets.is_empty()).then_some(TimeIndexStretch { offsets, max_timestamp })
        })
    }

    /// Truncates the index to a log end offset. The batches from the returned offset on (from the
    /// log start offset, if `None`) have to be added again.
    pub(super) fn truncate(&mut self, end_offset: i64) -> Option<i64> {
        self.entries.truncate(self.entries.partition_point(|entry| entry.last_offset < end_offset));
        self.bytes_since_entry = 0;
        self.max_timestamp = -1;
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

        let rises = entries.is_sorted_by(|a, b| a.last_offset < b.last_offset);
        rises.then_some(TimeIndex { entries, max_timestamp, bytes_since_entry, stride_bytes })
    }
}

/// One entry for the stretches of adjacent ones.
fn merge_entries(entries: &[TimeIndexEntry]) -> TimeIndexEntry {
    TimeIndexEntry {
        max_timestamp: entries.iter().map(|entry| entry.max_timestamp).max().unwrap_or(-1),
        last_offset: entries[entries.len() - 1].last_offset,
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

    fn stretches(index: &TimeIndex, within: Range<i64>) -> Vec<(Range<i64>, i64)> {
        index.stretches(within).map(|stretch| (stretch.offsets, stretch.max_timestamp)).collect()
    }

    #[test]
    fn each_stretch_has_its_own_greatest_timestamp() {
        let index = index_with([10, 50, 20, 30, 60]);
        assert_eq!(stretches(&index, 1..4), [(1..2, 50), (2..3, 20), (3..4, 30)]);
        assert_eq!(stretches(&index, 4..7), [(4..5, 60), (5..7, -1)]);
        assert_eq!(stretches(&index, 0..0), []);
    }

    #[test]
    fn the_index_stays_bounded_and_correct() {
        let timestamp_at = |offset: i64| offset * 7_919 % 5_000;
        let index = index_with((0..5_000).map(timestamp_at));
        assert!(index.entries.len() < ENTRIES_MAX && index.entries.len() > ENTRIES_MAX / 4);

        let mut end = 0;
        for (offsets, max_timestamp) in stretches(&index, 0..5_000) {
            assert!(offsets.start == end && offsets.end - end <= 64, "{offsets:?}");
            end = offsets.end;
            assert_eq!(offsets.map(timestamp_at).max(), Some(max_timestamp));
        }
        assert_eq!(end, 5_000);
    }

    #[test]
    fn a_truncated_end_forgets_its_largest_timestamp() {
        let mut index = index_with([30, 20, 10, 90]);
        assert_eq!(index.truncate(3), Some(3));
        index.truncate_from_start(1);
        assert_eq!(stretches(&index, 1..4), [(1..2, 20), (2..3, 10), (3..4, -1)]);

        let mut bytes = BytesMut::new();
        index.encode(&mut bytes);
        let bytes = bytes.freeze();
        assert_eq!(TimeIndex::decode(&mut bytes.clone()), Some(index.clone()));
        assert_eq!(TimeIndex::decode(&mut bytes.slice(..30)), None);
        assert_eq!(index.truncate(0), None);
    }
}
