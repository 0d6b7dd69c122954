//! Maps the offsets of a partition to the offsets of its copy.
//!
//! Both logs have gaps: compaction, aborted records, transaction markers and records that were not
//! copied take offsets too. So the map stores runs of records whose offsets increase together on
//! both sides.
//!
//! Invariants: an offset is never mapped beyond the first copied record at or after it, so a group
//! that continues there misses no record. The mapping is exact unless runs had to be dropped; a run
//! with a pinned offset is dropped only if no other run in the older half can be.

use std::fmt::{self, Write as _};
use std::str::FromStr;

/// Records whose offsets increase together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct CopiedOffsetRange {
    /// The first offset in the original.
    source: i64,
    /// The offset of the same record in the copy.
    target: i64,
    /// How many there are.
    length: i64,
    /// The source offset at which the previous run ended, even if that run was dropped. Nothing was
    /// copied from there up to this run.
    gap_start: i64,
}

impl CopiedOffsetRange {
    fn source_end(&self) -> i64 {
        self.source + self.length
    }

    fn target_end(&self) -> i64 {
        self.target + self.length
    }
}

/// The offset in the copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TranslatedOffset {
    /// The offset in the copy.
    pub offset: i64,
    /// Whether it is the right one, and not one before it.
    pub is_exact: bool,
}

/// Maps the offsets of a source partition to those of its copy, as runs of consecutive offsets.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CopyOffsetMap {
    runs: Vec<CopiedOffsetRange>,
}

impl CopyOffsetMap {
    /// Adds records that were copied from offset `source` on to `target` on. Calls are in the order
    /// of offsets.
    pub fn add_range(&mut self, source: i64, target: i64, length: i64) {
        match self.runs.last_mut() {
            Some(last) if last.source_end() == source && last.target_end() == target => {
                last.length += length
            }
            last => {
                let gap_start = last.map_or(0, |run| run.source_end());
                self.runs.push(CopiedOffsetRange { source, target, length, gap_start });
            }
        }
    }

    /// The offset in the copy of the first copied record at or after an offset, or else the end.
    /// `None` if nothing was copied.
    pub fn translate(&self, source: i64) -> Option<TranslatedOffset> {
        let after = self.runs.partition_point(|run| run.source <= source);
        let before = after.checked_sub(1).map(|at| self.runs[at]);
        if let Some(run) = before.filter(|run| source < run.source_end()) {
            return Some(TranslatedOffset {
                offset: run.target + source - run.source,
                is_exact: true,
            });
        }
        match (before, self.runs.get(after)) {
            (Some(before), Some(next)) if source < next.gap_start => {
                Some(TranslatedOffset { offset: before.target_end(), is_exact: false })
            }
            (_, Some(next)) => Some(TranslatedOffset { offset: next.target, is_exact: true }),
            (before, None) => {
                before.map(|run| TranslatedOffset { offset: run.target_end(), is_exact: true })
            }
        }
    }

    /// The end offset of the copied records in the copy.
    pub(crate) fn target_end(&self) -> Option<i64> {
        self.runs.last().map(CopiedOffsetRange::target_end)
    }

    /// Removes runs until at most `max_runs` are left: old ones before new ones, and every second
    /// one before complete ranges. Those that `pinned` (ascending) need go last. The first and the
    /// last run stay.
    pub(crate) fn shrink_to(&mut self, pinned: &[i64], max_runs: usize) {
        let max_runs = max_runs.max(2);
        let mut keeps_pinned = true;
        while self.runs.len() > max_runs {
            let before = self.runs.len();
            self.thin_old_ranges(if keeps_pinned { pinned } else { &[] }, before - max_runs);
            keeps_pinned &= self.runs.len() < before;
        }
    }

    /// Removes every second run of the older half that no mark needs, up to the excess.
    fn thin_old_ranges(&mut self, pinned: &[i64], mut excess: usize) {
        let half = (self.runs.len() / 2).max(2);
        let last = self.runs.len() - 1;
        let mut at = 0;
        let mut was_retained = false;
        self.runs.retain(|run| {
            let mark = pinned.get(pinned.partition_point(|mark| *mark < run.gap_start));
            let is_needed = mark.is_some_and(|mark| *mark < run.source_end());
            let is_dropped = excess > 0 && was_retained && at < half.min(last) && !is_needed;
            at += 1;
            was_retained = !is_dropped;
            excess -= usize::from(is_dropped);
            !is_dropped
        });
    }

    /// How many runs there are.
    pub fn len(&self) -> usize {
        self.runs.len()
    }

    /// Whether nothing was copied.
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }
}

/// Each run as hexadecimal distances from the end of the previous one: source, target and length; a
/// fourth number is the new start if runs between them were dropped.
impl fmt::Display for CopyOffsetMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut source = 0;
        let mut target = 0;
        for (at, run) in self.runs.iter().enumerate() {
            if at > 0 {
                f.write_char(' ')?;
            }
            write!(f, "{:x},{:x},{:x}", run.source - source, run.target - target, run.length)?;
            if run.gap_start > source {
                write!(f, ",{:x}", run.gap_start - source)?;
            }
            source = run.source_end();
            target = run.target_end();
        }
        Ok(())
    }
}

impl FromStr for CopyOffsetMap {
    type Err = ();

    fn from_str(text: &str) -> Result<CopyOffsetMap, ()> {
        let number =
            |text: &str| i64::from_str_radix(text, 16).ok().filter(|number| *number >= 0).ok_or(());
        let mut source = 0_i64;
        let mut target = 0_i64;
        let mut runs = Vec::new();
        for run_text in text.split_whitespace() {
            let mut numbers = run_text.split(',').map(number).collect::<Result<Vec<i64>, ()>>()?;
            let gap_start = if numbers.len() == 4 { numbers.pop() } else { None };
            let &[source_gap, target_gap, length] = numbers.as_slice() else { return Err(()) };
            let end = |from: i64, gap: i64| from.checked_add(gap)?.checked_add(length);
            let (source_end, target_end) =
                end(source, source_gap).zip(end(target, target_gap)).ok_or(())?;

            let gap_start = source + gap_start.unwrap_or(0).min(source_gap);
            runs.push(CopiedOffsetRange {
                source: source + source_gap,
                target: target + target_gap,
                length,
                gap_start,
            });
            source = source_end;
            target = target_end;
        }
        Ok(CopyOffsetMap { runs })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn exact_offset(offset: i64) -> Option<TranslatedOffset> {
        Some(TranslatedOffset { offset, is_exact: true })
    }

    #[test]
    fn an_offset_maps_to_the_next_copied_record() {
        let mut map = CopyOffsetMap::default();
        assert_eq!(map.translate(5), None);
        // 100 to 109 became 0 to 9; 10 is a marker; 110 to 119 were omitted; 120 to 124 became 11
        // to 15.
        map.add_range(100, 0, 4);
        map.add_range(104, 4, 6);
        map.add_range(120, 11, 5);
        assert_eq!(map.len(), 2, "consecutive offsets are one run");
        for (source, target) in
            [(0, 0), (100, 0), (107, 7), (109, 9), (110, 11), (119, 11), (120, 11), (124, 15)]
        {
            assert_eq!(map.translate(source), exact_offset(target), "{source}");
        }
        assert_eq!(map.translate(125), exact_offset(16));
        assert_eq!(map.translate(9_999), exact_offset(16), "nothing beyond was copied");
    }

    proptest! {
        /// Compares the map with a plain list of pairs.
        #[test]
        fn a_translated_offset_never_skips_a_record(
            steps in proptest::collection::vec((0..3_i64, 0..2_i64, 1..4_i64), 1..80),
            pinned in proptest::collection::btree_set(0..300_i64, 0..6),
            max_runs in 2..40_usize,
        ) {
            let mut map = CopyOffsetMap::default();
            let mut pairs = Vec::new();
            let mut source = 3;
            let mut target = 0;
            for (source_gap, target_gap, length) in steps {
                source += source_gap;
                target += target_gap;
                map.add_range(source, target, length);
                pairs.extend((0..length).map(|step| (source + step, target + step)));
                source += length;
                target += length;
            }
            let pinned: Vec<i64> = pinned.into_iter().collect();
            let exact = |offset: i64| pairs.iter().find(|(source, _)| *source >= offset).map_or(target, |(_, at)| *at);
            for offset in 0..source + 3 {
                prop_assert_eq!(map.translate(offset), exact_offset(exact(offset)));
            }
            map.shrink_to(&pinned, max_runs);
            prop_assert!(map.len() <= max_runs);
            for offset in 0..source + 3 {
                let found = map.translate(offset).expect("something was copied");
                prop_assert!(found.offset <= exact(offset), "{} is too late for {}", found.offset, offset);
                prop_assert!(!found.is_exact || found.offset == exact(offset));
                // Each needs one run.
                if pinned.contains(&offset) && 2 * pinned.len() + 4 < max_runs {
                    prop_assert!(found.is_exact, "{offset} was asked for");
                }
            }
            prop_assert_eq!(map.to_string().parse::<CopyOffsetMap>(), Ok(map));
        }
    }

    #[test]
    fn an_invalid_list_of_runs_is_rejected() {
        for text in ["1", "1,2", "x,1,1", "-1,1,1", "7fffffffffffffff,0,1", "1,1,1,1,1"] {
            assert_eq!(text.parse::<CopyOffsetMap>(), Err(()), "{text}");
        }
    }
}
