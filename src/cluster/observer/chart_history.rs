//! The history of the producers' rates and waits and of the groups' lags, for the charts on the
//! timeline's axis and for the effects of a fault.
//!
//! Invariants: a time without a measurement has no value. A value that does not change needs no
//! further memory, and all charts together have at most [`SPANS_MAX`] values.
//!
//! Not here: which rate a sample gets (`rate_sampler`).
//!
//! Times are milliseconds of the cluster's clock.

use crate::rate_sampler::RateSampler;
use kafkarium_view::{ChartSubject, LatencyHistogram, PARTLY_SILENT, TimeColumns};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The interval between samples. It is shorter than the fastest failover.
pub(crate) const SAMPLE_MS: u64 = 500;
/// A sample says nothing about the time since the one before, if that is older than this.
const GAP_MAX_MS: u64 = 3_000;
/// How long values are kept, unless there are too many.
pub(crate) const RETENTION_MS: u64 = 900_000;
/// The most values of all charts, which take 2.4 MB.
const SPANS_MAX: usize = 100_000;

/// A value, and the time in which it held: after `from_ms`, up to `until_ms`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Span {
    pub from_ms: u64,
    pub until_ms: u64,
    pub value: u64,
}

/// A count of the records that a producer has written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ProducerReading {
    pub records: u64,
    /// When the count was still zero; 0 if that is not known.
    pub since_ms: u64,
}

/// How the records of a producer have fared so far.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WaitReading<'a> {
    pub latency: &'a LatencyHistogram,
    /// The records that it has given up, as far as that is known.
    pub failed: u64,
}

/// The counts of a [`WaitReading`] at the last sample.
#[derive(Debug, Clone, Copy, Default)]
struct WaitCounts {
    records: u64,
    slow: u64,
    failed: u64,
}

/// The values of all charts.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ChartHistory {
    /// The values of each chart, the oldest first.
    spans: BTreeMap<ChartSubject, VecDeque<Span>>,
    /// The time of the last sample.
    sampled_ms: u64,
    /// The count and the sampler of each producer of the last sample, by the name of its charts.
    #[serde(skip)]
    samplers: BTreeMap<Arc<str>, (u64, RateSampler)>,
    #[serde(skip)]
    wait_counts: BTreeMap<Arc<str>, WaitCounts>,
}

impl ChartHistory {
    pub(crate) fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    pub(crate) fn is_sample_due(&self, at_ms: u64) -> bool {
        at_ms >= self.sampled_ms + SAMPLE_MS
    }

    /// Adds the waits that have ended since the last sample, by the name of their charts. Called
    /// before [`ChartHistory::sample`].
    pub(crate) fn sample_waits(&mut self, at_ms: u64, waits: Vec<(Arc<str>, WaitReading<'_>)>) {
        let from_ms = self.sampled_ms;
        let span = |value| Span { from_ms, until_ms: at_ms, value };

        let earlier = std::mem::take(&mut self.wait_counts);
        for (name, WaitReading { latency, failed }) in waits {
            let before = earlier.get(&name).copied().unwrap_or_default();
            let now =
                WaitCounts { records: latency.records(), slow: latency.slow_records(), failed };
            self.wait_counts.insert(Arc::clone(&name), now);
            // After a gap, it is not known when they have ended.
            if at_ms - from_ms > GAP_MAX_MS {
                continue;
            }

            if let Some(longest_ms) = latency.longest_ms_after(before.records) {
                self.push(ChartSubject::Latency(Arc::clone(&name)), span(longest_ms));
            }
            if now.slow > before.slow {
                self.push(
                    ChartSubject::SlowRecords(Arc::clone(&name)),
                    span(now.slow - before.slow),
                );
            }
            if now.failed > before.failed {
                self.push(ChartSubject::FailedRecords(name), span(now.failed - before.failed));
            }
        }
    }

    /// Adds a sample that is due, of the producers by the name of their charts and the lags by
    /// group.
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
            // A short job may have written all of its records before its first sample.
            let is_new = reading.since_ms > from_ms;
            let (before, mut sampler) = match samplers.remove(&client_id) {
                Some((before, sampler)) if !follows_gap => (Some(before), sampler),
                _ => (is_new.then_some(0), RateSampler::default()),
            };

            // The count falls when a load is replaced by one with the same name.
            if let Some(written) = before.and_then(|before| reading.records.checked_sub(before)) {
                let rate = sampler.sample(at_ms, at_ms - from_ms, written);
                self.push(ChartSubject::Rate(Arc::clone(&client_id)), span(rate.thousandths()));
            }
            self.samplers.insert(client_id, (reading.records, sampler));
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
        // Two equal counts are not the same as one.
        let is_count =
            matches!(subject, ChartSubject::SlowRecords(_) | ChartSubject::FailedRecords(_));
        let spans = self.spans.entry(subject).or_default();
        match spans.back_mut() {
            Some(last)
                if !is_count && last.value == span.value && last.until_ms == span.from_ms =>
            {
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

    /// The values whose time overlaps that after `from_ms` and up to `until_ms`, the oldest first.
    pub(crate) fn values(
        &self,
        subject: &ChartSubject,
        from_ms: u64,
        until_ms: u64,
    ) -> impl Iterator<Item = Span> + use<'_> {
        let spans = self.spans.get(subject).into_iter().flat_map(move |spans| {
            spans.range(spans.partition_point(|span| span.until_ms <= from_ms)..)
        });
        spans.take_while(move |span| span.from_ms < until_ms).copied()
    }

    /// The charts of several subjects as one. `combine` gets two known values of a column.
    pub(crate) fn combined_chart(
        &self,
        subjects: impl IntoIterator<Item = ChartSubject>,
        columns: TimeColumns,
        combine: fn(u64, u64) -> u64,
    ) -> Vec<Option<u64>> {
        let mut combined = Vec::from_iter(columns.times().map(|_| None));
        for subject in subjects.into_iter().filter(|subject| self.spans.contains_key(subject)) {
            for (total, value) in combined.iter_mut().zip(self.chart(&subject, columns)) {
                *total = total.iter().copied().chain(value).reduce(combine);
            }
        }
        combined
    }

    /// The worst value in the time of each column: the lowest rate, or else the highest value.
    /// Writes that are shorter than a column make it [`PARTLY_SILENT`].
    pub(crate) fn chart(&self, subject: &ChartSubject, columns: TimeColumns) -> Vec<Option<u64>> {
        let no_spans = VecDeque::new();
        let spans = self.spans.get(subject).unwrap_or(&no_spans);
        let start_ms = columns.time_of(0).start.min(self.sampled_ms.saturating_sub(1));
        let mut first = spans.partition_point(|span| span.until_ms <= start_ms);

        let mut chart = Vec::new();
        for time in columns.times() {
            // The last sample holds until the next one, so that the newest columns do not flicker.
            let mut from_ms = time.start;
            if from_ms.saturating_sub(self.sampled_ms) < 2 * SAMPLE_MS {
                from_ms = from_ms.min(self.sampled_ms.saturating_sub(1));
            }
            while spans.get(first).is_some_and(|span| span.until_ms <= from_ms) {
                first += 1;
            }

            let mut lowest = u64::MAX;
            let mut highest = None;
            for span in spans.range(first..).take_while(|span| span.from_ms < time.end) {
                lowest = lowest.min(span.value);
                highest = highest.max(Some(span.value));
            }
            chart.push(match (subject, highest) {
                (ChartSubject::Rate(_), Some(1..)) => Some(lowest.max(PARTLY_SILENT)),
                _ => highest,
            });
        }
        chart
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shop() -> ChartSubject {
        ChartSubject::Rate("shop".into())
    }

    /// The history of a producer that is new in the first sample, from its records in each one.
    fn history_of(written: impl IntoIterator<Item = u64>) -> ChartHistory {
        let mut history = ChartHistory::default();
        let mut reading = ProducerReading { records: 0, since_ms: 1 };
        for (count, number) in written.into_iter().zip(1..) {
            reading.records += count;
            history.sample(number * SAMPLE_MS, vec![("shop".into(), reading)], Vec::new());
        }
        history
    }

    #[test]
    fn a_column_has_its_lowest_rate_and_is_zero_only_without_any_write() {
        let history = history_of([900, 0, 0, 0, 50, 50, 10, 90, 50, 50]);
        let chart = history.chart(&shop(), TimeColumns::new(5_000, 5_000, 5));
        assert_eq!(chart, [PARTLY_SILENT, 0, 100_000, 20_000, 100_000].map(Some));
    }

    #[test]
    fn a_finished_column_keeps_its_value_at_every_width() {
        let history = history_of((0..120).map(|number| 50 + number % 7 * 40));
        for count in [29, 47, 77, 157] {
            let mut values = BTreeMap::new();
            for end_ms in (20_000..60_000).step_by(100) {
                let columns = TimeColumns::new(end_ms, 10_000, count);
                let chart = history.chart(&shop(), columns);
                for (time, value) in columns.times().zip(chart).take(count - 1) {
                    assert_eq!(*values.entry(time.start).or_insert(value), value, "{time:?}");
                }
            }
            assert!(values.len() <= 5 * count + 1, "the columns are fixed");
        }
    }

    #[test]
    fn a_column_has_its_highest_lag_and_is_blank_without_a_sample() {
        let mut history = ChartHistory::default();
        for (at_ms, lag) in [(500, 7), (1_000, 90), (2_000, 3), (8_000, 3)] {
            history.sample(at_ms, Vec::new(), vec![("billing".into(), lag)]);
        }

        let columns = TimeColumns::new(8_000, 10_000, 5);
        let chart = history.chart(&ChartSubject::Lag("billing".into()), columns);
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
