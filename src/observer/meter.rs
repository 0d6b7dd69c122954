//! Rates as averages over about a second, and the ring buffers of samples for sparklines.
//!
//! Invariants: a counter that falls (after a restart or a truncation) starts a new measurement
//! instead of a huge rate. Ring buffers have a fixed length. A pause adds no sample.
//!
//! Not here: what is measured. Times are milliseconds of the cluster's clock.

use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// After this long an anchor moves on: a rate is the mean over half a second to a second and a
/// half.
const ANCHOR_MS: u64 = 500;

/// The rate of a counter.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RateMeter {
    /// The reading at the start of the present mean: its time and the counter's value. Recordings
    /// store the pair.
    from: Option<(u64, u64)>,
    /// The reading at the start of the next mean.
    next: (u64, u64),
    per_second: u64,
}

impl RateMeter {
    /// Takes a reading of the counter.
    pub(crate) fn record(&mut self, at_ms: u64, value: u64) {
        // A counter or a time that has fallen starts a new measurement.
        let Some((from_ms, from)) =
            self.from.filter(|(from_ms, from)| *from <= value && *from_ms <= at_ms)
        else {
            *self = RateMeter { from: Some((at_ms, value)), next: (at_ms, value), per_second: 0 };
            return;
        };

        let passed_ms = at_ms - from_ms;
        if passed_ms > 0 {
            let scaled = u128::from(value - from) * 1_000 / u128::from(passed_ms);
            // A burst in the first milliseconds of a measurement is no rate yet.
            let has_run = passed_ms >= ANCHOR_MS / 2;
            self.per_second =
                if has_run { u64::try_from(scaled).unwrap_or(u64::MAX) } else { self.per_second };
        }

        if at_ms - self.next.0 >= ANCHOR_MS {
            self.from = Some(self.next);
            self.next = (at_ms, value);
        }
    }

    /// Takes a reading of a counter that is polled every `period_ms`. Until the next poll, the same
    /// value is no new reading.
    pub(crate) fn record_polled(&mut self, at_ms: u64, value: u64, period_ms: u64) {
        let (last_ms, last_value) = self.next;
        // Half a period more allows for a poll that is late.
        let is_between_polls = (last_ms..last_ms + period_ms * 3 / 2).contains(&at_ms);
        if !(self.from.is_some() && value == last_value && is_between_polls) {
            self.record(at_ms, value);
        }
    }

    /// The mean rate per second.
    pub(crate) fn per_second(&self) -> u64 {
        self.per_second
    }

    /// Whether another reading of the same value would change nothing.
    pub(crate) fn is_redundant_sample(&self, value: u64) -> bool {
        self.per_second == 0
            && self.from.is_some_and(|(_, from)| from == value)
            && self.next.1 == value
    }
}

/// Samples at even distances, the newest last.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(bound(deserialize = "T: Deserialize<'de> + Send + Sync + 'static"))]
pub(crate) struct TimeSeriesRing<T> {
    every_ms: u64,
    length: usize,
    /// The slot of the last sample: its time divided by `every_ms`.
    last: Option<u64>,
    /// All but the newest, which changes until its slot ends. Copies share them.
    #[serde(with = "crate::once")]
    ring: Arc<VecDeque<T>>,
    newest: Option<T>,
}

impl<T: Copy + Default> TimeSeriesRing<T> {
    /// A ring of `length` samples, one each `every_ms`.
    pub(crate) fn new(every_ms: u64, length: usize) -> TimeSeriesRing<T> {
        TimeSeriesRing { every_ms, length, last: None, ring: Arc::default(), newest: None }
    }

    /// Takes a sample. Within one slot the last one counts; slots that were missed repeat it.
    pub(crate) fn push(&mut self, at_ms: u64, sample: T) {
        let slot = at_ms / self.every_ms;
        let missed = self.last.map_or(1, |last| slot.saturating_sub(last));
        if missed > 0 {
            self.last = Some(slot);
            let ring = Arc::make_mut(&mut self.ring);
            let repeated = (missed - 1).min(self.length as u64);
            for done in self.newest.into_iter().chain((0..repeated).map(|_| sample)) {
                ring.push_back(done);
            }
            while ring.len() >= self.length {
                ring.pop_front();
            }
        }
        self.newest = Some(sample);
    }

    pub(crate) fn len(&self) -> usize {
        self.ring.len() + usize::from(self.newest.is_some())
    }

    fn range(&self, from: usize, to: usize) -> impl Iterator<Item = T> {
        let older = self.ring.range(from.min(self.ring.len())..to.min(self.ring.len()));
        older
            .copied()
            .chain(self.newest.filter(|_| from <= self.ring.len() && self.ring.len() < to))
    }

    /// The newest `count` samples, oldest first; fewer at the start.
    pub(crate) fn newest_samples(&self, count: usize) -> Vec<T> {
        self.range(self.len().saturating_sub(count), self.len()).collect()
    }

    /// The size of its ring in memory, if it is not shared.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.ring.capacity() * size_of::<T>()
    }

    /// The same, or 0 if it is shared with another.
    pub(crate) fn unshared_bytes(&self, other: &TimeSeriesRing<T>) -> usize {
        if Arc::ptr_eq(&self.ring, &other.ring) { 0 } else { self.memory_bytes() }
    }

    /// Whether every sample has this value.
    pub(crate) fn all_equal(&self, sample: T) -> bool
    where
        T: PartialEq,
    {
        self.newest.iter().chain(self.ring.iter()).all(|one| *one == sample)
    }

    /// Whether another sample in this slot, of the same value, would change nothing.
    pub(crate) fn is_redundant_sample(&self, at_ms: u64, sample: T) -> bool
    where
        T: PartialEq,
    {
        self.newest == Some(sample) && self.last.is_some_and(|last| at_ms / self.every_ms <= last)
    }

    /// The `window_ms` before a time as `columns` values, oldest first, each folded from its
    /// samples. Columns before the first sample have the default value.
    pub(crate) fn downsample_until(
        &self,
        at_ms: u64,
        window_ms: u64,
        columns: usize,
        fold: impl Fn(&[T]) -> T,
    ) -> Vec<T> {
        let slots = window_ms.div_ceil(self.every_ms).max(1);

        // Samples after `at_ms` are left out.
        let later = self.last.map_or(0, |last| last.saturating_sub(at_ms / self.every_ms));
        let have = (self.len() as u64).saturating_sub(later);

        let column = |index: u64| {
            // Counted back from the sample of that time, so that the last column ends there.
            let back = |index: u64| slots - slots * index / columns as u64;
            let from = back(index);
            let to = back(index + 1).min(back(index).saturating_sub(1));

            let index_of = |back: u64| usize::try_from(have.saturating_sub(back)).unwrap_or(0);
            let samples: Vec<T> = self.range(index_of(from), index_of(to)).collect();
            if from > have && samples.is_empty() { T::default() } else { fold(&samples) }
        };
        (0..columns as u64).map(column).collect()
    }

    /// The same up to the newest sample.
    pub(crate) fn downsample_latest(
        &self,
        window_ms: u64,
        columns: usize,
        fold: impl Fn(&[T]) -> T,
    ) -> Vec<T> {
        self.downsample_until(u64::MAX, window_ms, columns, fold)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_the_mean_of_the_last_second_and_falls_to_zero() {
        let mut rate = RateMeter::default();
        for tick in 0..40_u64 {
            rate.record(tick * 100, 5_000 + tick * 20);
        }
        assert_eq!(rate.per_second(), 200);
        let still = 5_000 + 39 * 20;
        for tick in 40..60_u64 {
            rate.record(tick * 100, still);
        }
        assert_eq!(rate.per_second(), 0);
        assert!(rate.is_redundant_sample(still) && !rate.is_redundant_sample(still + 1));
    }

    #[test]
    fn a_polled_rate_stays_between_polls() {
        let mut meter = RateMeter::default();
        for second in 0..20 {
            meter.record_polled(second * 1_000, second / 4 * 400, 4_000);
            assert_eq!(meter.per_second(), if second < 4 { 0 } else { 100 }, "{second}");
        }
        (20..40).for_each(|second| meter.record_polled(second * 1_000, 1_600, 4_000));
        assert_eq!(meter.per_second(), 0);
    }

    #[test]
    fn a_counter_that_falls_restarts_the_measurement() {
        let mut rate = RateMeter::default();
        (0..20_u64).for_each(|tick| rate.record(tick * 100, 1_000_000 + tick));
        rate.record(2_000, 3);
        assert_eq!(rate.per_second(), 0);
        (21..40_u64).for_each(|tick| rate.record(tick * 100, 3 + (tick - 20) * 10));
        assert_eq!(rate.per_second(), 100);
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
    fn columns_end_now_whether_they_are_wider_or_narrower_than_a_sample() {
        let mut samples = TimeSeriesRing::new(250, 100);
        (0..40_u32).for_each(|slot| samples.push(u64::from(slot) * 250, slot));
        let most = |samples: &[u32]| samples.iter().copied().max().unwrap_or(0);
        assert_eq!(samples.downsample_latest(2_000, 4, most), [33, 35, 37, 39]);
        assert_eq!(samples.downsample_latest(1_000, 8, most), [36, 36, 37, 37, 38, 38, 39, 39]);
        let long = samples.downsample_latest(20_000, 8, most);
        assert_eq!(long, [0, 0, 0, 0, 9, 19, 29, 39]);
        assert_eq!(
            samples.downsample_until(7_400, 2_000, 4, most),
            [23, 25, 27, 29],
            "as it was then"
        );
    }
}
