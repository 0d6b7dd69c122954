//! The rates of counters, and the ring buffers of samples for sparklines.
//!
//! Invariants: a counter that falls (after a restart or a truncation) starts a new measurement
//! instead of a huge rate. Ring buffers have a fixed length. A pause adds no sample.
//!
//! Not here: what is measured. Times are milliseconds of the cluster's clock.

use kafkarium_view::{Rate, TimeColumns};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Of the increases of a counter in one slot of this length, only the last is kept.
pub(crate) const SLOT_MS: u64 = 500;
/// The shortest window of a mean.
const WINDOW_MIN_MS: u64 = 2_000;
/// The same in polls. The time of a polled increase is only known to one poll.
const WINDOW_MIN_POLLS: u64 = 6;
/// A window grows until the counter has risen by this much in it, or up to [`WINDOW_SLOW_MS`].
const WINDOW_COUNT: u64 = 12;
const WINDOW_SLOW_MS: u64 = 20_000;
/// Increases that are further apart are separate bursts.
const GAP_MAX_MS: u64 = 12_000;
/// A single burst counts as the traffic of this time.
const BURST_MS: u64 = 1_000;
/// How many new samples a time series collects before it changes the part that its copies share.
const UNSHARED_SAMPLES_MAX: usize = 8;

/// The value of a counter at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Reading {
    at_ms: u64,
    value: u64,
}

/// The rate of a counter: its mean from one increase to a later one. So a steady rate reads the
/// same between its increases, however rare they are. It is zero once the next one is overdue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RateMeter {
    #[serde(skip)]
    last: Option<Reading>,
    /// The reading before the first increase, until the increases alone are enough for a mean.
    #[serde(skip)]
    before_burst: Option<Reading>,
    /// The increases in the window, the oldest first.
    #[serde(skip)]
    increases: Vec<Reading>,
    #[serde(rename = "per_second")]
    rate: Rate,
}

impl RateMeter {
    /// Takes a reading of the counter.
    pub(crate) fn record(&mut self, at_ms: u64, value: u64) {
        self.record_polled(at_ms, value, 0);
    }

    /// Takes a reading of a counter that only changes when it is polled, every `period_ms`.
    pub(crate) fn record_polled(&mut self, at_ms: u64, value: u64, period_ms: u64) {
        let reading = Reading { at_ms, value };
        let Some(last) = self.last.filter(|last| last.value <= value && last.at_ms <= at_ms) else {
            *self = RateMeter { last: Some(reading), ..RateMeter::default() };
            return;
        };
        self.last = Some(reading);

        let gap_max_ms = GAP_MAX_MS + 2 * period_ms;
        if self.increases.last().is_some_and(|newest| at_ms - newest.at_ms > gap_max_ms) {
            self.increases = Vec::new();
        }

        if value > last.value {
            if self.increases.is_empty() {
                self.before_burst = Some(last);
            } else if self.rate.is_zero() {
                // The earlier traffic has ended, and one late record must not revive its rate.
                self.increases.drain(..self.increases.len() - 1);
            }
            self.increases.pop_if(|newest| newest.at_ms / SLOT_MS == at_ms / SLOT_MS);
            self.increases.push(reading);
            self.shorten_window(reading, period_ms);
        }
        self.rate = self.mean(at_ms, period_ms);
    }

    /// Drops the readings that the mean up to `newest` does not need.
    fn shorten_window(&mut self, newest: Reading, period_ms: u64) {
        let is_long_enough = |start: &Reading| {
            let window_ms = newest.at_ms - start.at_ms;
            window_ms >= WINDOW_MIN_MS.max(WINDOW_MIN_POLLS * period_ms)
                && (newest.value - start.value >= WINDOW_COUNT || window_ms >= WINDOW_SLOW_MS)
        };
        let start = self.increases.iter().rposition(is_long_enough).unwrap_or(0);
        self.increases.drain(..start);

        if newest.at_ms - self.increases[0].at_ms >= SLOT_MS.max(period_ms * 3 / 4) {
            self.before_burst = None;
        }
    }

    fn mean(&self, at_ms: u64, period_ms: u64) -> Rate {
        let (Some(oldest), Some(newest)) = (self.increases.first(), self.increases.last()) else {
            return Rate::ZERO;
        };

        // An increase can be half a gap late, and is only seen at the next poll.
        let gaps_ms = self.increases.array_windows().map(|[old, new]| new.at_ms - old.at_ms);
        let usual_gap_ms = gaps_ms.max().unwrap_or(0).max(period_ms);
        if at_ms - newest.at_ms > BURST_MS.max(usual_gap_ms * 3 / 2 + SLOT_MS.max(period_ms)) {
            return Rate::ZERO;
        }

        match self.before_burst {
            Some(before) => {
                let window_ms = (newest.at_ms - before.at_ms).max(BURST_MS).max(period_ms);
                Rate::mean(newest.value - before.value, window_ms)
            }
            None => Rate::mean(newest.value - oldest.value, newest.at_ms - oldest.at_ms),
        }
    }

    pub(crate) fn rate(&self) -> Rate {
        self.rate
    }

    /// The first slot whose increase counts for the rate; `None` without recent increases.
    pub(crate) fn first_counted_slot(&self) -> Option<u64> {
        Some(self.increases.first()?.at_ms / SLOT_MS + u64::from(self.before_burst.is_none()))
    }

    /// Whether another reading of the same value would not change the rate.
    pub(crate) fn is_redundant_sample(&self, value: u64) -> bool {
        self.rate.is_zero() && self.last.is_some_and(|last| last.value == value)
    }

    /// The size of its window in a copy.
    pub(crate) fn memory_bytes(&self) -> usize {
        size_of_val(self.increases.as_slice())
    }
}

/// Samples at even distances, the newest last.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(bound(deserialize = "T: Default + Deserialize<'de> + Send + Sync + 'static"))]
pub(crate) struct TimeSeriesRing<T> {
    every_ms: u64,
    length: usize,
    /// The slot of the last sample: its time divided by `every_ms`.
    last: Option<u64>,
    /// The older samples, which copies share. The first ones may be beyond `length`.
    #[serde(with = "crate::once")]
    ring: Arc<VecDeque<T>>,
    /// The samples after those.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    recent: Vec<T>,
    /// The last one, which changes until its slot ends.
    newest: Option<T>,
}

impl<T: Copy + Default> TimeSeriesRing<T> {
    /// A ring of `length` samples, one each `every_ms`.
    pub(crate) fn new(every_ms: u64, length: usize) -> TimeSeriesRing<T> {
        let ring = Arc::default();
        TimeSeriesRing { every_ms, length, last: None, ring, recent: Vec::new(), newest: None }
    }

    /// Takes a sample. Within one slot the last one counts; slots that were missed repeat it.
    pub(crate) fn push(&mut self, at_ms: u64, sample: T) {
        let slot = at_ms / self.every_ms;
        let missed = self.last.map_or(1, |last| slot.saturating_sub(last));
        if missed > 0 {
            self.last = Some(slot);
            let repeated = (missed - 1).min(self.length as u64);
            self.recent.extend(self.newest.into_iter().chain((0..repeated).map(|_| sample)));
        }
        self.newest = Some(sample);

        if self.recent.len() >= UNSHARED_SAMPLES_MAX {
            let expired = self.stored_count() - self.len();
            let ring = Arc::make_mut(&mut self.ring);
            ring.drain(..expired.min(ring.len()));
            ring.extend(std::mem::take(&mut self.recent));
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.stored_count().min(self.length)
    }

    fn stored_count(&self) -> usize {
        self.ring.len() + self.recent.len() + usize::from(self.newest.is_some())
    }

    fn range(&self, from: usize, to: usize) -> impl Iterator<Item = T> {
        let expired = self.stored_count() - self.len();
        let stored = self.ring.iter().chain(&self.recent).chain(&self.newest);
        stored.skip(expired + from).take(to.saturating_sub(from)).copied()
    }

    /// The newest `count` samples, oldest first; fewer at the start.
    pub(crate) fn newest_samples(&self, count: usize) -> Vec<T> {
        self.range(self.len().saturating_sub(count), self.len()).collect()
    }

    /// The size of its samples in memory, if none is shared.
    pub(crate) fn memory_bytes(&self) -> usize {
        (self.ring.capacity() + self.recent.len()) * size_of::<T>()
    }

    /// The same without those that it shares with another.
    pub(crate) fn unshared_bytes(&self, other: &TimeSeriesRing<T>) -> usize {
        if Arc::ptr_eq(&self.ring, &other.ring) {
            size_of_val(self.recent.as_slice())
        } else {
            self.memory_bytes()
        }
    }

    /// Whether every sample has this value.
    pub(crate) fn all_equal(&self, sample: T) -> bool
    where
        T: PartialEq,
    {
        self.range(0, self.len()).all(|one| one == sample)
    }

    /// Whether another sample in this slot, of the same value, would change nothing.
    pub(crate) fn is_redundant_sample(&self, at_ms: u64, sample: T) -> bool
    where
        T: PartialEq,
    {
        self.newest == Some(sample) && self.last.is_some_and(|last| at_ms / self.every_ms <= last)
    }

    /// A value for each column, folded from the samples of its time. Columns without any have the
    /// default value.
    pub(crate) fn downsample(&self, columns: TimeColumns, fold: impl Fn(&[T]) -> T) -> Vec<T> {
        let end_ms = columns.times().last().map_or(0, |time| time.end);
        let last_slot = self.last.unwrap_or(0);
        let first_slot = (last_slot + 1).saturating_sub(self.len() as u64);
        let index_of = |slot: u64| usize::try_from(slot.saturating_sub(first_slot)).unwrap_or(0);

        let column = |time: Range<u64>| {
            let from = (time.start / self.every_ms).min(last_slot);
            // The last column has the sample of the present, even if its slot has only begun.
            let until_ms = if time.end == end_ms { end_ms + 1 } else { time.end };
            let to = until_ms.div_ceil(self.every_ms).min(last_slot + 1);
            let samples: Vec<T> = self.range(index_of(from), index_of(to)).collect();
            if samples.is_empty() { T::default() } else { fold(&samples) }
        };
        columns.times().map(column).collect()
    }

    /// The `window_ms` up to the newest sample as `columns` values, oldest first, each folded from
    /// its samples. Columns before the first sample have the default value.
    pub(crate) fn downsample_latest(
        &self,
        window_ms: u64,
        columns: usize,
        fold: impl Fn(&[T]) -> T,
    ) -> Vec<T> {
        let slots = window_ms.div_ceil(self.every_ms).max(1);
        let have = self.len() as u64;

        let mut samples = Vec::new();
        let column = |index: u64| {
            // Counted back from the newest sample, so that the last column ends there.
            let back = |index: u64| slots - slots * index / columns as u64;
            let from = back(index);
            let to = back(index + 1).min(back(index).saturating_sub(1));

            let index_of = |back: u64| usize::try_from(have.saturating_sub(back)).unwrap_or(0);
            samples.clear();
            samples.extend(self.range(index_of(from), index_of(to)));
            if from > have && samples.is_empty() { T::default() } else { fold(&samples) }
        };
        (0..columns as u64).map(column).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_the_mean_of_the_last_seconds_and_falls_to_zero() {
        let mut rate = RateMeter::default();
        for tick in 0..40_u64 {
            rate.record(tick * 100, 5_000 + tick * 20);
        }
        assert_eq!(rate.rate().rounded(), 200);
        let still = 5_000 + 39 * 20;
        for tick in 40..60_u64 {
            rate.record(tick * 100, still);
        }
        assert_eq!(rate.rate().rounded(), 0);
        assert!(rate.is_redundant_sample(still) && !rate.is_redundant_sample(still + 1));

        rate.record(7_900, still + 1);
        assert_eq!(rate.rate(), Rate::mean(1, 4_000));
    }

    #[test]
    fn a_polled_rate_stays_between_polls() {
        let mut meter = RateMeter::default();
        for second in 0..20 {
            meter.record_polled(second * 1_000, second / 4 * 400, 4_000);
            assert_eq!(meter.rate().rounded(), if second < 4 { 0 } else { 100 }, "{second}");
        }
        (20..40).for_each(|second| meter.record_polled(second * 1_000, 1_600, 4_000));
        assert_eq!(meter.rate().rounded(), 0);
    }

    #[test]
    fn a_counter_that_falls_restarts_the_measurement() {
        let mut rate = RateMeter::default();
        (0..20_u64).for_each(|tick| rate.record(tick * 100, 1_000_000 + tick));
        rate.record(2_000, 3);
        assert_eq!(rate.rate().rounded(), 0);
        (21..40_u64).for_each(|tick| rate.record(tick * 100, 3 + (tick - 20) * 10));
        assert_eq!(rate.rate().rounded(), 100);
    }

    #[test]
    fn the_newest_samples_come_last_and_missed_slots_repeat() {
        let mut samples = TimeSeriesRing::new(100, 5);
        samples.push(0, 1_u32);
        samples.push(50, 2);
        samples.push(300, 3);
        assert_eq!(samples.newest_samples(10), [2, 3, 3, 3]);
        samples.push(10_000, 4);
        assert_eq!(samples.newest_samples(10), [4; 5]);
        assert_eq!(samples.newest_samples(2), [4, 4]);
    }

    #[test]
    fn most_copies_share_their_older_samples_and_each_keeps_its_own() {
        let mut samples = TimeSeriesRing::new(100, 20);
        let mut copies = Vec::new();
        for slot in 0..80_u64 {
            samples.push(slot * 100, slot);
            copies.push(samples.clone());
        }

        for (slot, copy) in (0_u64..).zip(&copies) {
            assert_eq!(copy.newest_samples(99), Vec::from_iter(slot.saturating_sub(19)..=slot));
            assert!(copy.stored_count() < 20 + UNSHARED_SAMPLES_MAX);
        }
        let changes =
            copies.array_windows().filter(|[old, new]| !Arc::ptr_eq(&old.ring, &new.ring));
        assert_eq!(changes.count(), 9);
    }

    #[test]
    fn columns_end_now_whether_they_are_wider_or_narrower_than_a_sample() {
        let mut samples = TimeSeriesRing::new(250, 100);
        (0..40_u32).for_each(|slot| samples.push(u64::from(slot) * 250, slot));
        let most = |samples: &[u32]| samples.iter().copied().max().unwrap_or(0);
        assert_eq!(samples.downsample_latest(2_000, 4, most), [33, 35, 37, 39]);
        assert_eq!(samples.downsample_latest(1_000, 8, most), [36, 36, 37, 37, 38, 38, 39, 39]);
        let long = samples.downsample_latest(20_000, 8, most);
        assert_eq!(long, [0, 0, 0, 0, 9, 19, 29, 39]);
        assert_eq!(
            samples.downsample(TimeColumns::new(7_400, 2_000, 4), most),
            [23, 25, 27, 29],
            "the columns of the timeline, as they were then"
        );
        assert_eq!(samples.downsample(TimeColumns::new(7_500, 1_000, 2), most), [27, 30]);
    }
}
