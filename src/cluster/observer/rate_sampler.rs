//! Turns the records that a producer has written in each sample into the rate on its chart.
//!
//! A sample alone would draw a slow or batching producer as a comb, and a mean over seconds would
//! hide a failover. So a mean applies only as long as the producer keeps its pattern.
//!
//! Invariant: a silence has the rate zero, unless it is the producer's usual pause and lasts at
//! most [`PAUSE_MAX_MS`].
//!
//! Times are milliseconds of the cluster's clock.

use kafkarium_view::Rate;
use std::collections::VecDeque;

/// The longest pause that can count as usual, and the longest time that a batch can take.
const PAUSE_MAX_MS: u64 = 3_000;
/// The samples measure a pause to within this time.
const PAUSE_ERROR_MS: u64 = 1_000;
/// The longest time of a mean.
const MEAN_MS: u64 = 10_000;

/// A sample belongs to a steady rate if it deviates by at most this many records, or this share.
const STEADY_DEVIATION_RECORDS: u64 = 4;
const STEADY_DEVIATION_PERCENT: u64 = 10;
/// So many similar batches show that a producer's pauses are usual.
const PATTERN_BATCHES_MIN: usize = 2;
/// Batches are similar unless one is this many times as large as the other.
const BATCH_SIZE_FACTOR: u64 = 4;

/// The records that a producer has written in some time.
#[derive(Debug, Clone, Copy, Default)]
struct Writes {
    duration_ms: u64,
    records: u64,
}

impl Writes {
    fn sum(all: impl Iterator<Item = Writes>) -> Writes {
        all.fold(Writes::default(), |sum, one| Writes {
            duration_ms: sum.duration_ms + one.duration_ms,
            records: sum.records + one.records,
        })
    }

    fn rate(self) -> Rate {
        Rate::mean(self.records, self.duration_ms)
    }
}

/// Consecutive samples with records, and the empty ones after them.
#[derive(Debug, Clone, Copy, Default)]
struct Batch {
    /// The duration includes the pause.
    writes: Writes,
    pause_ms: u64,
    /// It follows a long silence, so it may have the records of that time too.
    follows_stall: bool,
}

impl Batch {
    /// Whether it is short enough for a pattern, with some of its pause unknown.
    fn is_short(self) -> bool {
        self.writes.duration_ms - self.pause_ms <= PAUSE_MAX_MS && !self.has_stalled()
    }

    fn has_stalled(self) -> bool {
        self.pause_ms >= PAUSE_MAX_MS + PAUSE_ERROR_MS / 2
    }
}

/// The recent samples of one producer.
#[derive(Debug, Clone, Default)]
pub(crate) struct RateSampler {
    /// The samples since its rate last changed, the oldest first.
    steady: VecDeque<Writes>,
    /// The batch of the last sample.
    batch: Batch,
    /// The similar batches before it, each with the time of its end, the oldest first.
    earlier_batches: VecDeque<(u64, Batch)>,
}

impl RateSampler {
    /// Adds the `records` of the `elapsed_ms` up to `at_ms`, and returns the rate of that time.
    pub(crate) fn sample(&mut self, at_ms: u64, elapsed_ms: u64, records: u64) -> Rate {
        if records > 0 && self.batch.pause_ms > 0 {
            self.finish_batch(at_ms);
        }
        self.forget_old_batches(at_ms);

        let sample = Writes { duration_ms: elapsed_ms, records };
        self.batch.writes = Writes::sum([self.batch.writes, sample].into_iter());
        if records == 0 {
            self.batch.pause_ms += elapsed_ms;
        }

        let steady_rate = self.steady_rate(sample);
        self.batching_rate(elapsed_ms).unwrap_or(steady_rate)
    }

    fn finish_batch(&mut self, at_ms: u64) {
        let next = Batch { follows_stall: self.batch.has_stalled(), ..Batch::default() };
        let batch = std::mem::replace(&mut self.batch, next);
        if batch.writes.records == 0 || batch.follows_stall || !batch.is_short() {
            return;
        }

        if let Some(usual) = self.usual_batch_records()
            && (is_far_larger(usual, batch.writes.records)
                || is_far_larger(batch.writes.records, usual))
        {
            self.earlier_batches.clear();
        }
        self.earlier_batches.push_back((at_ms, batch));
    }

    /// The last batches stay twice as long as the others, so that a pattern outlasts a stall.
    fn forget_old_batches(&mut self, at_ms: u64) {
        while let Some((end_ms, _)) = self.earlier_batches.front() {
            let is_needed = self.earlier_batches.len() <= PATTERN_BATCHES_MIN;
            if at_ms < end_ms + if is_needed { 2 * MEAN_MS } else { MEAN_MS } {
                break;
            }
            self.earlier_batches.pop_front();
        }
    }

    fn batches(&self) -> impl Iterator<Item = Batch> {
        self.earlier_batches.iter().map(|(_, batch)| *batch)
    }

    fn usual_batch_records(&self) -> Option<u64> {
        let records: u64 = self.batches().map(|batch| batch.writes.records).sum();
        records.checked_div(self.earlier_batches.len() as u64)
    }

    /// The mean of the earlier batches with their pauses, if the present one is like them. It is
    /// the same during a batch and during its pause.
    fn batching_rate(&self, elapsed_ms: u64) -> Option<Rate> {
        let count = self.earlier_batches.len();
        if count < PATTERN_BATCHES_MIN {
            return None;
        }

        // On average, a silence is one sample longer than its empty samples.
        let pauses = || self.batches().map(|batch| batch.pause_ms);
        let usual_silence_ms = pauses().sum::<u64>() / count as u64 + elapsed_ms;
        let pause_max_ms = (pauses().max()? + elapsed_ms).min(PAUSE_MAX_MS);

        let is_usual = usual_silence_ms <= PAUSE_MAX_MS + elapsed_ms / 2
            && self.batch.pause_ms <= pause_max_ms
            && self.batch.is_short()
            && !is_far_larger(self.batch.writes.records, self.usual_batch_records()?);
        is_usual.then(|| Writes::sum(self.batches().map(|batch| batch.writes)).rate())
    }

    /// Adds a sample, and returns the mean of the last ones that agree with it.
    fn steady_rate(&mut self, sample: Writes) -> Rate {
        let before = Writes::sum(self.steady.iter().copied());
        if before.duration_ms >= MEAN_MS {
            self.steady.pop_front();
        }

        if sample.records == 0 {
            // The next record of a slow producer may not be due yet.
            let interval_ms = before.rate().duration_ms(1).unwrap_or(0);
            if self.batch.pause_ms > (interval_ms * 3 / 2).min(PAUSE_MAX_MS) {
                self.steady.clear();
                return Rate::ZERO;
            }
            self.steady.push_back(sample);
            return before.rate();
        }

        let expected = before.records * sample.duration_ms / before.duration_ms.max(1);
        let tolerance = STEADY_DEVIATION_RECORDS.max(expected * STEADY_DEVIATION_PERCENT / 100);

        // The first sample after a silence has too few records, or also those that have waited.
        let follows_first = self.steady.len() == 1
            && self.batch.writes.duration_ms == before.duration_ms + sample.duration_ms;
        if follows_first || sample.records.abs_diff(expected) > tolerance {
            self.steady.clear();
        }
        self.steady.push_back(sample);
        Writes::sum(self.steady.iter().copied()).rate()
    }
}

fn is_far_larger(records: u64, other: u64) -> bool {
    records > other * BATCH_SIZE_FACTOR + STEADY_DEVIATION_RECORDS
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    /// The samples of a simulated cluster, and those of a live one, which are less regular.
    const INTERVALS_MS: [&[u64]; 2] = [&[500], &[720, 520, 680, 720, 560]];

    /// The time and the rate of each sample in a minute, from the records up to each time.
    fn rates(intervals_ms: &[u64], total: impl Fn(u64) -> u64) -> Vec<(Range<u64>, f64)> {
        let mut sampler = RateSampler::default();
        let mut rates = Vec::new();
        let mut from_ms = 0;
        for elapsed_ms in intervals_ms.iter().cycle() {
            let at_ms = from_ms + elapsed_ms;
            if at_ms > 60_000 {
                break;
            }
            let rate = sampler.sample(at_ms, *elapsed_ms, total(at_ms) - total(from_ms));
            rates.push((from_ms..at_ms, rate.thousandths() as f64 / 1_000.0));
            from_ms = at_ms;
        }
        rates
    }

    /// Asserts the rate of each sample within a time, and that there is one.
    #[track_caller]
    fn assert_rates(rates: &[(Range<u64>, f64)], time: Range<u64>, expected: f64, share: f64) {
        let within = rates.iter().filter(|(own, _)| time.start <= own.start && own.end <= time.end);
        let within = Vec::from_iter(within.map(|(_, rate)| *rate));
        let is_near = |rate: &f64| (rate - expected).abs() <= expected * share;
        assert!(!within.is_empty() && within.iter().all(is_near), "{time:?}: {within:?}");
    }

    #[test]
    fn a_regular_producer_has_its_mean_whatever_the_size_of_its_batches() {
        for intervals_ms in INTERVALS_MS {
            for (period_ms, records, share) in [
                (5, 1, 0.02),
                (200, 1, 0.05),
                (625, 1, 0.12),
                (1_000, 1, 0.12),
                (1_000, 300, 0.12),
                (2_000, 200, 0.12),
                (3_000, 1, 0.12),
            ] {
                let rates = rates(intervals_ms, |at_ms| at_ms / period_ms * records);
                let mean = (records * 1_000) as f64 / period_ms as f64;
                assert_rates(&rates, 15_000..60_000, mean, share);
            }
        }
    }

    #[test]
    fn a_burst_has_its_own_rate_and_so_has_the_time_between_two() {
        for intervals_ms in INTERVALS_MS {
            for per_s_between in [0, 1, 4] {
                let rates = rates(intervals_ms, |at_ms| {
                    let in_bursts = at_ms / 10_000 * 2_000 + (at_ms % 10_000).min(2_000);
                    in_bursts + at_ms * per_s_between / 1_000
                });
                for start_ms in (10_000..60_000).step_by(10_000) {
                    assert_rates(&rates, start_ms..start_ms + 2_000, 1_000.0, 0.1);
                    let between = start_ms + 2_000..start_ms + 10_000;
                    assert_rates(&rates, between, per_s_between as f64, 1.0);
                }
            }
        }
    }

    #[test]
    fn a_pause_of_more_than_three_seconds_is_a_silence_even_if_it_is_usual() {
        for intervals_ms in INTERVALS_MS {
            let rates = rates(intervals_ms, |at_ms| at_ms / 4_000 * 200);
            for start_ms in (4_000..56_000).step_by(4_000) {
                assert_rates(&rates, start_ms..start_ms + 3_999, 0.0, 0.0);
            }
        }
    }

    #[test]
    fn each_stall_of_a_steady_producer_is_a_dip() {
        let stalls = [20_000..21_500, 23_000..24_500, 30_000..31_500];
        for intervals_ms in INTERVALS_MS {
            let rates = rates(intervals_ms, |at_ms| {
                let stall = stalls.iter().find(|stall| stall.contains(&at_ms));
                stall.map_or(at_ms, |stall| stall.start) / 5
            });
            for stall in &stalls {
                assert_rates(&rates, stall.start..stall.end - 1, 0.0, 0.0);
            }
            assert_rates(&rates, 32_500..60_000, 200.0, 0.02);
        }
    }

    #[test]
    fn the_records_that_have_waited_do_not_raise_the_mean_of_a_slow_producer() {
        let rates = rates(&[500], |at_ms| match at_ms {
            20_000..21_500 => 100,
            _ => at_ms / 200,
        });
        assert_rates(&rates, 22_000..60_000, 5.0, 0.2);
    }

    #[test]
    fn a_batching_producer_that_stops_is_silent_after_its_usual_pause() {
        for intervals_ms in INTERVALS_MS {
            let rates = rates(intervals_ms, |at_ms| at_ms.min(30_000) / 2_000 * 200);
            assert_rates(&rates, 33_000..60_000, 0.0, 0.0);
        }
    }
}
