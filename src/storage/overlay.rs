//! Compacted batches that are not in the database yet. They hide the database's own batches in
//! their range.
//!
//! Invariants: ranges do not overlap; a later one replaces what it covers. A range is removed only
//! after its flush, so no read returns the log before its compaction.
//!
//! Not here: batches in memory (`tail.rs` replaces them in place).

use crate::{WriteSeq, batch_size};
use kafkarium_protocol::batch::Batch;
use std::collections::BTreeMap;
use std::ops::Range;

/// The compacted ranges of one log that are not flushed yet, by first offset.
#[derive(Debug, Clone, Default)]
pub(crate) struct UnflushedCompactedRanges {
    runs: BTreeMap<i64, UnflushedCompactedRange>,
}

#[derive(Debug, Clone)]
struct UnflushedCompactedRange {
    end: i64,
    op: WriteSeq,
    batches: Vec<Batch>,
}

/// Where to read a part of a log.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum LogReadSource<'a> {
    /// In the database, within these offsets.
    Cold(Range<i64>),
    /// In the overlay.
    Overlay(&'a [Batch]),
}

impl UnflushedCompactedRanges {
    /// Whether there are no ranges.
    pub(crate) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Bytes of batches.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.runs.values().flat_map(|run| &run.batches).map(batch_size).sum()
    }

    /// Replaces a range.
    pub(crate) fn replace_range(&mut self, range: Range<i64>, batches: Vec<Batch>, op: WriteSeq) {
        let touched = self
            .runs
            .range(..range.end)
            .filter(|(_, run)| run.end > range.start)
            .map(|(first, _)| *first);

        for first in touched.collect::<Vec<_>>() {
            // The parts of an older range that lie outside the new one stay.
            let mut run = self.runs.remove(&first).expect("just found");
            let before =
                run.batches.partition_point(|batch| batch.header.base_offset < range.start);
            let after = run.batches.partition_point(|batch| batch.header.base_offset < range.end);
            if run.end > range.end {
                let batches = run.batches.split_off(after);
                self.runs.insert(
                    range.end,
                    UnflushedCompactedRange { end: run.end, op: run.op, batches },
                );
            }
            if first < range.start {
                run.batches.truncate(before);
                run.end = range.start;
                self.runs.insert(first, run);
            }
        }

        self.runs.insert(range.start, UnflushedCompactedRange { end: range.end, op, batches });
    }

    /// Truncates the log. Returns how many bytes that removed.
    pub(crate) fn truncate(&mut self, end_offset: i64) -> u64 {
        let before = self.size_bytes();
        self.runs.split_off(&end_offset);
        if let Some(mut last) = self.runs.last_entry() {
            let run = last.get_mut();
            run.end = run.end.min(end_offset);
            run.batches.retain(|batch| batch.header.last_offset() < end_offset);
        }
        before - self.size_bytes()
    }

    /// Removes ranges that are in the database now. Returns how many bytes that removed.
    pub(crate) fn drop_flushed(&mut self, flushed: WriteSeq) -> u64 {
        let mut removed = 0;
        self.runs.retain(|_, run| {
            if run.op <= flushed {
                removed += run.batches.iter().map(batch_size).sum::<u64>();
            }
            run.op > flushed
        });
        removed
    }

    /// The parts that make up the log within some offsets, in order.
    pub(crate) fn read_sources_within(&self, within: Range<i64>) -> Vec<LogReadSource<'_>> {
        let mut pieces = Vec::new();
        let mut at = within.start;
        for (&first, run) in self.runs.range(..within.end).filter(|(_, run)| run.end > within.start)
        {
            if at < first {
                pieces.push(LogReadSource::Cold(at..first));
            }
            let from =
                run.batches.partition_point(|batch| batch.header.last_offset() < within.start);
            let to = run.batches.partition_point(|batch| batch.header.last_offset() < within.end);
            pieces.push(LogReadSource::Overlay(&run.batches[from.min(to)..to]));
            at = run.end;
        }
        if at < within.end {
            pieces.push(LogReadSource::Cold(at..within.end));
        }
        pieces
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::records::BatchBuilder;

    fn batch(offset: i64) -> Batch {
        BatchBuilder::new()
            .with_base_offset(offset)
            .with_keyless_record(1, b"v")
            .build()
            .expect("a batch")
    }

    fn describe(overlay: &UnflushedCompactedRanges, within: Range<i64>) -> Vec<String> {
        let format = |piece: &LogReadSource<'_>| match piece {
            LogReadSource::Cold(range) => format!("{}..{}", range.start, range.end),
            LogReadSource::Overlay(run) => {
                format!(
                    "{:?}",
                    run.iter().map(|batch| batch.header.base_offset).collect::<Vec<_>>()
                )
            }
        };
        overlay.read_sources_within(within).iter().map(format).collect()
    }

    #[test]
    fn a_later_range_replaces_what_it_covers() {
        let mut overlay = UnflushedCompactedRanges::default();
        overlay.replace_range(10..20, vec![batch(10), batch(14), batch(18)], 1);
        assert_eq!(describe(&overlay, 0..30), ["0..10", "[10, 14, 18]", "20..30"]);
        overlay.replace_range(12..16, vec![], 2);
        assert_eq!(describe(&overlay, 0..30), ["0..10", "[10]", "[]", "[18]", "20..30"]);
        assert_eq!(describe(&overlay, 11..19), ["[]", "[]", "[18]"]);
        overlay.replace_range(5..40, vec![batch(30)], 3);
        assert_eq!(describe(&overlay, 5..40), ["[30]"]);
        let bytes = overlay.size_bytes();
        assert_eq!((overlay.drop_flushed(2), overlay.drop_flushed(3)), (0, bytes));
        assert!(overlay.is_empty());
    }

    #[test]
    fn truncation_removes_later_batches() {
        let mut overlay = UnflushedCompactedRanges::default();
        overlay.replace_range(0..10, vec![batch(0), batch(8)], 1);
        overlay.replace_range(20..30, vec![batch(20)], 2);
        assert_eq!(overlay.truncate(5), 2 * batch_size(&batch(0)));
        assert_eq!(describe(&overlay, 0..5), ["[0]"]);
    }
}
