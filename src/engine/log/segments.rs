//! The segments of a log, with the boundaries of Kafka's files: the unit of retention. The store
//! has no segment files, so only boundaries, sizes and times are modelled (`LogSegment`).
//!
//! Invariants: there is always at least one segment, and the last one is active. Base offsets rise
//! strictly. The sizes add up.

use crate::log::transactions::{put_count, read_count};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafkarium_base::config::TopicConfig;
use kafkarium_protocol::batch::BatchHeader;
use std::collections::BTreeMap;

const ENCODED_SEGMENT_BYTES: usize = 40;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LogSegment {
    pub(super) base_offset: i64,
    /// The size of its batches.
    pub(super) size_bytes: u64,
    /// Its largest timestamp, in milliseconds; −1 if none.
    pub(super) max_timestamp: i64,
    /// The timestamp of its first batch, in milliseconds; −1 if none.
    first_timestamp: i64,
    /// The wall time of its last append by this broker, in milliseconds; 0 if unknown. Kafka uses
    /// the modification time of the file.
    written_ms: i64,
    /// The wall time of its first append, in milliseconds; 0 if unknown. It is not stored, so after
    /// a restart the last append takes its place. Kafka uses the time of the restart.
    first_written_ms: i64,
}

impl LogSegment {
    fn new(base_offset: i64) -> LogSegment {
        LogSegment {
            base_offset,
            size_bytes: 0,
            max_timestamp: -1,
            first_timestamp: -1,
            written_ms: 0,
            first_written_ms: 0,
        }
    }

    /// The time of its first record, in milliseconds, if known; `max.compaction.lag.ms` counts from
    /// it.
    pub(super) fn first_record_time_ms(&self) -> Option<i64> {
        [self.first_timestamp, self.written_ms].into_iter().find(|timestamp| *timestamp > 0)
    }

    /// The time from which `retention.ms` counts; `None` if unknown.
    pub(super) fn retention_timestamp(&self) -> Option<i64> {
        if self.max_timestamp >= 0 {
            return Some(self.max_timestamp);
        }
        (self.written_ms > 0).then_some(self.written_ms)
    }
}

/// The segments of a log, oldest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LogSegments {
    list: Vec<LogSegment>,
    size_bytes: u64,
    segment_bytes: u64,
    segment_ms: u64,
}

impl LogSegments {
    /// One empty segment.
    pub(super) fn new(base_offset: i64) -> LogSegments {
        let defaults = TopicConfig::default();
        LogSegments {
            list: vec![LogSegment::new(base_offset)],
            size_bytes: 0,
            segment_bytes: defaults.segment_bytes,
            segment_ms: defaults.segment_ms,
        }
    }

    /// Takes the limits for new segments from a topic's settings.
    pub(super) fn configure(&mut self, config: &TopicConfig) {
        self.segment_bytes = config.segment_bytes;
        self.segment_ms = if config.cleanup_compact {
            // Only closed segments are compacted (`LogConfig.maxSegmentMs`).
            config.segment_ms.min(config.max_compaction_lag_ms)
        } else {
            config.segment_ms
        };
    }

    /// The end offset of a segment: the next one's base offset. The active one has no end.
    pub(super) fn end_offset_of(&self, segment: &LogSegment) -> i64 {
        let after = self.list.partition_point(|other| other.base_offset <= segment.base_offset);
        self.list.get(after).map_or(i64::MAX, |next| next.base_offset)
    }

    /// The base offset of the segment with an offset.
    pub(super) fn base_offset_containing(&self, offset: i64) -> i64 {
        let after = self.list.partition_point(|segment| segment.base_offset <= offset);
        self.list[after.saturating_sub(1)].base_offset
    }

    /// Updates the segments after compaction up to an offset, with the remaining bytes of each.
    /// Merges small ones, up to `segment.bytes` (`Cleaner.groupSegmentsBySize`).
    pub(super) fn apply_compaction(&mut self, remaining_bytes: &BTreeMap<i64, u64>, end: i64) {
        let active = self.list.last().expect("a log has a segment").base_offset;
        let mut list: Vec<LogSegment> = Vec::with_capacity(self.list.len());
        let ends: Vec<i64> = self.list.iter().map(|segment| self.end_offset_of(segment)).collect();

        for (mut segment, segment_end) in self.list.drain(..).zip(ends) {
            let is_compacted = segment_end <= end && segment.base_offset < active;
            if is_compacted {
                segment.size_bytes =
                    remaining_bytes.get(&segment.base_offset).copied().unwrap_or(0);
            }

            // Relative offsets in a segment have 32 bits.
            let previous = list.last_mut().filter(|previous| {
                is_compacted
                    && previous.size_bytes + segment.size_bytes <= self.segment_bytes
                    && segment_end - previous.base_offset <= i64::from(i32::MAX)
            });
            match previous {
                Some(previous) => {
                    previous.size_bytes += segment.size_bytes;
                    previous.max_timestamp = previous.max_timestamp.max(segment.max_timestamp);
                    previous.written_ms = previous.written_ms.max(segment.written_ms);
                }
                None => list.push(segment),
            }
        }

        self.list = list;
        self.size_bytes = self.list.iter().map(|segment| segment.size_bytes).sum();
    }

    pub(super) fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    pub(super) fn as_slice(&self) -> &[LogSegment] {
        &self.list
    }

    fn active_mut(&mut self) -> &mut LogSegment {
        self.list.last_mut().expect("a log has a segment")
    }

    /// Whether a batch needs a new segment (`LogSegment.shouldRoll`): because of its size, of the
    /// time that its timestamps span, or because relative offsets in a segment have 32 bits. If the
    /// first batch has no timestamp, the wall time since its append counts. `wall_ms` is 0 for a
    /// recovered batch.
    pub(super) fn needs_roll(&self, header: &BatchHeader, wall_ms: i64) -> bool {
        let active = self.list.last().expect("a log has a segment");
        if active.size_bytes == 0 {
            return false;
        }

        let is_full = active.size_bytes + batch_size(header) > self.segment_bytes;
        let span_ms = match active.first_timestamp {
            first if first >= 0 => header.max_timestamp.saturating_sub(first),
            _ if active.first_written_ms > 0 => wall_ms.saturating_sub(active.first_written_ms),
            _ => 0,
        };
        let is_old = u64::try_from(span_ms).is_ok_and(|span_ms| span_ms > self.segment_ms);
        let exceeds_relative_offsets =
            header.last_offset() - active.base_offset > i64::from(i32::MAX);
        is_full || is_old || exceeds_relative_offsets
    }

    /// Whether every next batch needs a new segment, whatever its size and timestamp.
    pub(super) fn is_roll_due(&self, wall_ms: i64) -> bool {
        let active = self.list.last().expect("a log has a segment");
        let age_ms = u64::try_from(wall_ms.saturating_sub(active.first_written_ms)).unwrap_or(0);
        let is_old =
            active.first_timestamp < 0 && active.first_written_ms > 0 && age_ms > self.segment_ms;
        active.size_bytes > 0 && (active.size_bytes >= self.segment_bytes || is_old)
    }

    /// Starts a new segment, unless the active one already starts at this offset or later.
    pub(super) fn roll(&mut self, base_offset: i64) {
        let active = self.active_mut();
        if active.base_offset < base_offset {
            self.list.push(LogSegment::new(base_offset));
        }
    }

    /// Adds a batch to the active segment. `wall_ms` is 0 for a recovered batch, which may be much
    /// younger than the segment's last known append.
    pub(super) fn append(&mut self, header: &BatchHeader, wall_ms: i64) {
        let size = batch_size(header);
        self.size_bytes += size;
        let active = self.active_mut();
        if active.size_bytes == 0 {
            active.first_timestamp = header.max_timestamp;
        }
        active.size_bytes += size;
        active.max_timestamp = active.max_timestamp.max(header.max_timestamp);

        active.written_ms = if wall_ms == 0 { 0 } else { active.written_ms.max(wall_ms) };
        if active.first_written_ms == 0 {
            active.first_written_ms = wall_ms;
        }
    }

    /// Takes `wall_ms` as the last append of each segment whose age is known neither from its
    /// records nor from a checkpoint. Returns whether there was one.
    pub(super) fn date_recovered(&mut self, wall_ms: i64) -> bool {
        let mut is_changed = false;
        for segment in &mut self.list {
            if segment.size_bytes > 0 && segment.first_timestamp < 0 && segment.written_ms == 0 {
                segment.written_ms = wall_ms;
                if segment.first_written_ms == 0 {
                    segment.first_written_ms = wall_ms;
                }
                is_changed = true;
            }
        }
        is_changed
    }

    /// Truncates the segments to an end offset, with the number of removed bytes. The largest
    /// timestamp stays as an upper bound, so retention may wait longer, but never less.
    pub(super) fn truncate(&mut self, end_offset: i64, removed_bytes: u64) {
        let mut bytes_to_remove = removed_bytes;
        while self.list.len() > 1 && self.active_mut().base_offset >= end_offset {
            let removed = self.list.pop().expect("more than one");
            bytes_to_remove = bytes_to_remove.saturating_sub(removed.size_bytes);
        }

        let active = self.active_mut();
        active.size_bytes = active.size_bytes.saturating_sub(bytes_to_remove);
        if active.size_bytes == 0 {
            *active = LogSegment::new(active.base_offset.min(end_offset));
        }
        self.size_bytes = self.list.iter().map(|segment| segment.size_bytes).sum();
    }

    /// Removes the segments below a new log start offset. The segment that contains it keeps its
    /// size, as Kafka's file would.
    pub(super) fn truncate_from_start(&mut self, start_offset: i64) {
        let after = self.list.partition_point(|segment| segment.base_offset <= start_offset);
        let removed = self.list.drain(..after.saturating_sub(1));
        self.size_bytes -= removed.map(|segment| segment.size_bytes).sum::<u64>();
    }

    /// Replaces all segments with an empty one.
    pub(super) fn reset(&mut self, base_offset: i64) {
        self.list = vec![LogSegment::new(base_offset)];
        self.size_bytes = 0;
    }

    /// Appends the stored form, for a checkpoint.
    pub(super) fn encode(&self, to: &mut BytesMut) {
        put_count(to, self.list.len());
        for segment in &self.list {
            to.put_i64(segment.base_offset);
            to.put_u64(segment.size_bytes);
            to.put_i64(segment.max_timestamp);
            to.put_i64(segment.first_timestamp);
            to.put_i64(segment.written_ms);
        }
    }

    /// Reads [`LogSegments::encode`]; the bounds come from the topic's configuration.
    pub(super) fn decode(from: &mut Bytes, config: &TopicConfig) -> Option<LogSegments> {
        let count = read_count(from, ENCODED_SEGMENT_BYTES)?;
        let mut list: Vec<LogSegment> = Vec::with_capacity(count);
        for _ in 0..count {
            let mut segment = LogSegment::new(from.get_i64());
            segment.size_bytes = from.get_u64();
            segment.max_timestamp = from.get_i64();
            segment.first_timestamp = from.get_i64();
            segment.written_ms = from.get_i64();
            segment.first_written_ms = segment.written_ms;
            list.push(segment);
        }

        let rises = list.is_sorted_by(|a, b| a.base_offset < b.base_offset);
        let size_bytes =
            list.iter().try_fold(0_u64, |sum, segment| sum.checked_add(segment.size_bytes))?;
        let segment_bytes = config.segment_bytes;
        let segment_ms = config.segment_ms;
        (rises && !list.is_empty()).then_some(LogSegments {
            list,
            size_bytes,
            segment_bytes,
            segment_ms,
        })
    }
}

fn batch_size(header: &BatchHeader) -> u64 {
    u64::try_from(header.batch_size()).expect("a batch's size fits 64 bits")
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::records::BatchBuilder;

    fn header(base_offset: i64, timestamp: i64) -> BatchHeader {
        BatchBuilder::new()
            .with_base_offset(base_offset)
            .with_keyless_record(timestamp, b"v")
            .build()
            .expect("a batch")
            .header
    }

    fn segments_with(config: &TopicConfig, timestamps: &[i64]) -> LogSegments {
        let mut segments = LogSegments::new(0);
        segments.configure(config);
        for (offset, &timestamp) in (0..).zip(timestamps) {
            let header = header(offset, timestamp);
            if segments.needs_roll(&header, 50) {
                segments.roll(offset);
            }
            segments.append(&header, 50);
        }
        segments
    }

    fn base_offsets(segments: &LogSegments) -> Vec<i64> {
        segments.as_slice().iter().map(|segment| segment.base_offset).collect()
    }

    #[test]
    fn a_segment_rolls_by_size_and_by_the_time_it_spans() {
        let size = batch_size(&header(0, 1));
        let by_size = TopicConfig { segment_bytes: 2 * size, ..TopicConfig::default() };
        assert_eq!(base_offsets(&segments_with(&by_size, &[1; 5])), [0, 2, 4]);
        let by_time = TopicConfig { segment_ms: 10, ..TopicConfig::default() };
        assert_eq!(base_offsets(&segments_with(&by_time, &[100, 110, 111, 90, 122])), [0, 2, 4]);
        let mut segments = segments_with(&TopicConfig::default(), &[1]);
        assert!(segments.needs_roll(&header(i64::from(i32::MAX) + 1, 1), 50));
        segments.reset(9);
        assert!(!segments.needs_roll(&header(9, 1), 50), "an empty segment never rolls");
    }

    #[test]
    fn a_segment_without_timestamps_rolls_by_the_time_since_its_first_append() {
        let config = TopicConfig { segment_ms: 10, ..TopicConfig::default() };
        let mut segments = segments_with(&config, &[-1]);
        segments.append(&header(1, -1), 59);

        let rolls = |wall_ms| segments.needs_roll(&header(2, -1), wall_ms);
        assert_eq!([rolls(60), rolls(61), rolls(0)], [false, true, false]);
    }

    #[test]
    fn recovered_records_without_timestamps_age_from_the_recovery() {
        let mut segments = segments_with(&TopicConfig::default(), &[-1]);
        assert!(!segments.date_recovered(900), "a checkpoint has the time of the last append");

        segments.append(&header(1, -1), 0);
        assert!(segments.date_recovered(900));
        assert_eq!(segments.as_slice()[0].retention_timestamp(), Some(900));
    }

    #[test]
    fn truncation_keeps_the_sizes_correct() {
        let size = batch_size(&header(0, 1));
        let config = TopicConfig { segment_bytes: 2 * size, ..TopicConfig::default() };
        let mut segments = segments_with(&config, &[1; 6]);
        segments.truncate(3, 3 * size);
        assert_eq!((base_offsets(&segments), segments.size_bytes()), (vec![0, 2], 3 * size));
        segments.truncate_from_start(1);
        assert_eq!((base_offsets(&segments), segments.size_bytes()), (vec![0, 2], 3 * size));
        segments.truncate_from_start(2);
        assert_eq!((base_offsets(&segments), segments.size_bytes()), (vec![2], size));
        segments.truncate(2, size);
        assert_eq!((base_offsets(&segments), segments.size_bytes()), (vec![2], 0));
    }

    #[test]
    fn retention_counts_from_timestamps_else_from_the_time_of_writing() {
        let config = TopicConfig::default();
        assert_eq!(segments_with(&config, &[7, 3]).as_slice()[0].retention_timestamp(), Some(7));
        assert_eq!(segments_with(&config, &[-1]).as_slice()[0].retention_timestamp(), Some(50));
        assert_eq!(LogSegment::new(0).retention_timestamp(), None);
        let segments = segments_with(&config, &[7, 3]);
        let mut bytes = BytesMut::new();
        segments.encode(&mut bytes);
        let bytes = bytes.freeze();
        assert_eq!(LogSegments::decode(&mut bytes.clone(), &config), Some(segments));
        assert_eq!(LogSegments::decode(&mut bytes.slice(..30), &config), None);
    }
}
