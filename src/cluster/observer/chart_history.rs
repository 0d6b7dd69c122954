//! The history of the producers' rates and the groups' lags, for the charts on the timeline's axis.
//!
//! Invariants: a time without a measurement has no value. A value that does not change needs no
//! further memory, and all charts together have at most [`SPANS_MAX`] values.
//!
//! Times are milliseconds of the cluster's clock.

use kafkarium_view::{ChartSubject, Rate};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The interval between samples. It is shorter than the fastest failover.
const SAMPLE_MS: u64 = 500;
/// A sample says nothing about the time since the one before, if that is older than this.
const GAP_MAX_MS: u64 = 3_000;
/// How long values are kept, unless there are too many.
const RETENTION_MS: u64 = 900_000;
/// The most values of all charts, which take 2.4 MB.
const SPANS_MAX: usize = 100_000;

/// A producer is steady if it has written this many records in each of [`STEADY_SAMPLES`] samples.
const STEADY_RECORDS: u64 = 8;
const STEADY_SAMPLES: u32 = 3;
/// How long it then counts as steady. After that time, its mean shows a stall too.
const STEADY_HOLD_MS: u64 = 3_000;

/// A value, and the time in which it held: after `from_ms`, up to `until_ms`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Span {
    from_ms: u64,
    until_ms: u64,
    value: u64,
}

/// What a producer has written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ProducerReading {
    /// All its records so far.
    pub records: u64,
    /// Their mean rate over the last seconds.
    pub mean: Rate,
}

/// Chooses the rate that a chart shows. A mean over seconds hides a failover, so a steady producer
/// gets the rate of each sample. A slow or batching one keeps its mean, or each pause would be
/// a dip.
#[derive(Debug, Clone, Default)]
struct RateSampler {
    records: u64,
    busy_samples: u32,
    steady_until_ms: u64,
}

impl RateSampler {
    fn sample(&mut self, reading: ProducerReading, at_ms: u64, elapsed_ms: u64) -> Rate {
        let before = std::mem::replace(&mut self.records, reading.records);
        // The count falls when a topic is deleted, or when a client with the same id expires.
        let Some(written) = reading.records.checked_sub(before) else { return reading.mean };

        self.busy_samples =
            if written >= STEADY_RECORDS { self.busy_samples.saturating_add(1) } else { 0 };
        if self.busy_samples >= STEADY_SAMPLES {
            self.steady_until_ms = at_ms + STEADY_HOLD_MS;
        }
        if at_ms < self.steady_until_ms { Rate::mean(written, elapsed_ms) } else { reading.mean }
    }
}

/// The values of all charts.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ChartHistory {
    /// The values of each chart, the oldest first.
    spans: BTreeMap<ChartSubject, VecDeque<Span>>,
    /// The time of the last sample.
    sampled_ms: u64,
    /// One for each producer of the last sample, by client id.
    #[serde(skip)]
    samplers: BTreeMap<Arc<str>, RateSampler>,
}

impl ChartHistory {
    pub(crate) fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    pub(crate) fn is_sample_due(&self, at_ms: u64) -> bool {
        at_ms >= self.sampled_ms + SAMPLE_MS
    }

    /// Adds a sample that is due, of the producers by client id and the lags by group.
    pub(crate) fn sample(
        &mut self,
        at_ms: u64,
        producers: Vec<(Arc<str>, ProducerReading)>,
        lags: Vec<(Arc<str>, u64)>,
    ) {
        let elapsed_ms = at_ms - self.sampled_ms;
        let follows_gap = elapsed_ms > GAP_MAX_MS;
        let from_ms = if follows_gap { at_ms - SAMPLE_MS } else { self.sampled_ms };
        let span = |value| Span { from_ms, until_ms: at_ms, value };
        self.sampled_ms = at_ms;

        let mut samplers = std::mem::take(&mut self.samplers);
        for (client_id, reading) in producers {
            // A rate needs two readings.
            let sampler = match samplers.remove(&client_id) {
                Some(mut sampler) if !follows_gap => {
                    let rate = sampler.sample(reading, at_ms, elapsed_ms);
                    self.push(ChartSubject::Rate(Arc::clone(&client_id)), span(rate.thousandths()));
                    sampler
                }
                _ => RateSampler { records: reading.records, ..RateSampler::default() },
            };
            self.samplers.insert(client_id, sampler);
        }
        for (group, lag) in lags {
            self.push(ChartSubject::Lag(group), span(lag));
        }

        let mut retention_ms = RETENTION_MS;
        while self.drop_until(at_ms.saturating_sub(retention_ms)) > SPANS_MAX {
            retention_ms = retention_ms * 3 / 4;
        }
    }

    fn push(&mut self, subject: ChartSubject, span: Span) {
        let spans = self.spans.entry(subject).or_default();
        match spans.back_mut() {
            Some(last) if last.value == span.value && last.until_ms == span.from_ms => {
                last.until_ms = span.until_ms;
            }
            _ => spans.push_back(span),
        }
    }

    /// Drops the values that had ended by a time. Returns how many are left.
    fn drop_until(&mut self, until_ms: u64) -> usize {
        self.spans.retain(|_, spans| {
            spans.drain(..spans.partition_point(|span| span.until_ms <= until_ms));
            spans.shrink_to(4 * spans.len());
            !spans.is_empty()
        });
        self.spans.values().map(VecDeque::len).sum()
    }

    /// The `window_ms` up to `end_ms` in columns, the oldest first. Each has the worst value of its
    /// time: the lowest rate, or the highest lag.
    pub(crate) fn chart(
        &self,
        subject: &ChartSubject,
        end_ms: u64,
        window_ms: u64,
        columns: usize,
    ) -> Vec<Option<u64>> {
        let Some(spans) = self.spans.get(subject) else { return vec![None; columns] };
        let boundary_ms = |back: u64| end_ms.saturating_sub(back * window_ms / columns as u64);

        let mut chart = Vec::with_capacity(columns);
        for back in (0..columns as u64).rev() {
            let until_ms = boundary_ms(back);
            let mut from_ms = boundary_ms(back + 1);
            // The last sample holds until the next one, so that the newest columns do not flicker.
            if from_ms.saturating_sub(self.sampled_ms) < 2 * SAMPLE_MS {
                from_ms = from_ms.min(self.sampled_ms.saturating_sub(1));
            }

            let later = spans.range(spans.partition_point(|span| span.until_ms <= from_ms)..);
            let values = later.take_while(|span| span.from_ms < until_ms).map(|span| span.value);
            chart.push(match subject {
                ChartSubject::Rate(_) => values.min(),
                ChartSubject::Lag(_) => values.max(),
            });
        }
        chart
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last four seconds of a producer with a mean of 100/s, from its records in each sample.
    fn rates(written: [u64; 12]) -> Vec<u64> {
        let mut history = ChartHistory::default();
        let mut reading = ProducerReading { records: 0, mean: Rate::per_second(100) };
        for (count, number) in written.into_iter().zip(1..) {
            reading.records += count;
            history.sample(number * SAMPLE_MS, vec![("shop".into(), reading)], Vec::new());
        }

        let chart = history.chart(&ChartSubject::Rate("shop".into()), 6_000, 4_000, 4);
        chart.into_iter().flatten().map(|thousandths| thousandths / 1_000).collect()
    }

    #[test]
    fn a_short_stall_is_a_dip_and_the_pause_between_two_batches_is_not() {
        assert_eq!(rates([50, 50, 50, 50, 50, 50, 10, 90, 50, 50, 50, 50]), [100, 20, 100, 100]);
        assert_eq!(rates([0, 100, 0, 100, 0, 100, 0, 100, 0, 100, 0, 100]), [100; 4]);
    }

    #[test]
    fn a_column_has_its_highest_lag_and_is_blank_without_a_sample() {
        let mut history = ChartHistory::default();
        for (at_ms, lag) in [(500, 7), (1_000, 90), (2_000, 3), (8_000, 3)] {
            history.sample(at_ms, Vec::new(), vec![("billing".into(), lag)]);
        }

        let chart = history.chart(&ChartSubject::Lag("billing".into()), 8_000, 10_000, 5);
        assert_eq!(chart, [None, Some(90), None, None, Some(3)]);
    }

    #[test]
    fn the_oldest_values_leave_at_the_limit_and_ended_charts_expire() {
        let mut history = ChartHistory::default();
        let groups = Vec::from_iter((0..100).map(|number| Arc::from(format!("group-{number}"))));
        for number in 1..=1_010 {
            let lags = groups.iter().map(|group| (Arc::clone(group), number)).collect();
            history.sample(number * SAMPLE_MS, Vec::new(), lags);
        }
        assert!((SPANS_MAX / 2..=SPANS_MAX).contains(&history.drop_until(0)));

        history.sample(history.sampled_ms + RETENTION_MS, Vec::new(), Vec::new());
        assert!(history.is_empty());
    }
}
