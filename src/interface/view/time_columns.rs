//! The times of the columns of the timeline, which its ticks and all charts on its axis share.
//!
//! Invariant: a column is a fixed interval of the cluster's time. So a finished column keeps its
//! content, and a chart moves by whole columns.

use std::ops::Range;

/// The columns up to a time, the oldest first. The last one contains that time, and is not
/// finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeColumns {
    end_ms: u64,
    window_ms: u64,
    count: u64,
}

impl TimeColumns {
    /// Divides the `window_ms` up to `end_ms` into `count` columns.
    pub fn new(end_ms: u64, window_ms: u64, count: usize) -> TimeColumns {
        TimeColumns { end_ms, window_ms: window_ms.max(1), count: count as u64 }
    }

    /// The number of the interval that contains a time, counted from the cluster's start.
    fn interval_of(self, at_ms: u64) -> u64 {
        at_ms.saturating_mul(self.count).div_ceil(self.window_ms)
    }

    fn end_of_interval(self, interval: u64) -> u64 {
        interval.saturating_mul(self.window_ms) / self.count.max(1)
    }

    /// The index of the column of a time; `None` if that is too old. A later time has the last one.
    pub fn index_of(self, at_ms: u64) -> Option<usize> {
        let back = self.interval_of(self.end_ms).saturating_sub(self.interval_of(at_ms));
        usize::try_from(self.count.checked_sub(back + 1)?).ok()
    }

    /// The time of a column so far, in milliseconds: after `start`, and up to `end` inclusive. It
    /// is empty before the cluster's start.
    pub fn time_of(self, index: usize) -> Range<u64> {
        let back = self.count.saturating_sub(index as u64 + 1);
        let interval = self.interval_of(self.end_ms).saturating_sub(back);
        let start_ms = self.end_of_interval(interval.saturating_sub(1));
        start_ms..self.end_of_interval(interval).min(self.end_ms)
    }

    /// The times of all columns.
    pub fn times(self) -> impl Iterator<Item = Range<u64>> {
        (0..self.count as usize).map(move |index| self.time_of(index))
    }

    /// The number of columns that cover a duration.
    pub fn count_for(self, duration_ms: u64) -> usize {
        usize::try_from(self.interval_of(duration_ms)).unwrap_or(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_keeps_its_interval_while_the_columns_move() {
        for count in [7, 29, 157] {
            let interval_at = |end_ms| {
                let columns = TimeColumns::new(end_ms, 60_000, count);
                columns.time_of(columns.index_of(31_234).expect("it is in the window"))
            };
            let first = interval_at(40_000);
            assert!(first.start < 31_234 && 31_234 <= first.end, "{first:?}");
            assert!((40_000..80_000).step_by(137).all(|end_ms| interval_at(end_ms) == first));
            assert_eq!(TimeColumns::new(100_000, 60_000, count).index_of(31_234), None);
        }
    }
}
