//! The lag of a consumer group in seconds: the time since the partition's end was at the group's
//! committed offset.
//!
//! At each scrape the end offsets of all partitions are stored. Between two of these points the log
//! is assumed to have grown evenly.
//!
//! Invariants: each partition has at most [`SAMPLES_MAX`] points over some hours, with larger
//! distances for older ones. For records from before the first point the result is a lower bound.
//!
//! Not here: the lag in records, which needs no history.

use kafkarium_view::cluster_api::ClusterReport;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most points of a partition.
const SAMPLES_MAX: usize = 48;

/// A time in milliseconds, and a high watermark.
type WatermarkSample = (u64, i64);

/// Samples of each partition's high watermark over time, to compute lag in seconds.
#[derive(Debug, Default)]
pub(super) struct WatermarkHistory {
    samples: BTreeMap<(Arc<str>, i32), Vec<WatermarkSample>>,
}

impl WatermarkHistory {
    /// Stores the high watermark of each partition.
    pub(super) fn record(&mut self, report: &ClusterReport) {
        let mut before = std::mem::take(&mut self.samples);
        for partition in &report.partitions {
            let key = (Arc::clone(&partition.topic), partition.partition);
            let mut samples = before.remove(&key).unwrap_or_default();
            if let Some(end) = partition.high_watermark {
                add_watermark_sample(&mut samples, (report.at_ms, end));
            }
            self.samples.insert(key, samples);
        }
    }

    /// The lag in seconds of the committed offset `next`; `None` if it is not known yet.
    pub(super) fn lag_seconds(&self, topic: &Arc<str>, partition: i32, next: i64) -> Option<f64> {
        let samples = self.samples.get(&(Arc::clone(topic), partition))?;
        let (now_ms, end) = *samples.last()?;
        if next >= end {
            return Some(0.0);
        }

        // The end has passed `next` between two samples, or before the first.
        let after = samples.partition_point(|(_, end)| *end <= next);
        let (after_ms, after_end) = samples[after];
        let then_ms = match samples[..after].last() {
            Some(&(before_ms, before_end)) => {
                let share = (next - before_end) as f64 / (after_end - before_end) as f64;
                before_ms as f64 + share * (after_ms - before_ms) as f64
            }
            None if samples.len() == 1 => return None,
            None => after_ms as f64,
        };
        Some((now_ms as f64 - then_ms).max(0.0) / 1_000.0)
    }
}

/// Appends the newest sample, and thins out the older ones to stay within [`SAMPLES_MAX`].
fn add_watermark_sample(samples: &mut Vec<WatermarkSample>, sample: WatermarkSample) {
    let (now_ms, new_end) = sample;

    // The log was truncated, or a simulated cluster went back in time.
    samples.retain(|(at_ms, end)| *at_ms < now_ms && *end <= new_end);

    // Without new records two points are enough: when this end was first seen, and now.
    if let [.., (_, before), (last_ms, last)] = &mut samples[..]
        && *before == new_end
        && *last == new_end
    {
        *last_ms = now_ms;
        return;
    }

    samples.push(sample);
    if samples.len() > SAMPLES_MAX {
        // The least important point: the one with the closest neighbours for its age.
        let gap = |at: usize| {
            let (before_ms, _) = samples[at - 1];
            let (after_ms, _) = samples[at + 1];
            (after_ms - before_ms) as f64 / (now_ms - before_ms + 1) as f64
        };
        let min_gap = (1..samples.len() - 1).min_by(|one, other| gap(*one).total_cmp(&gap(*other)));
        if let Some(at) = min_gap {
            samples.remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_view::cluster_api::PartitionReport;

    fn report(at_ms: u64, end: i64) -> ClusterReport {
        let partition = PartitionReport {
            topic: Arc::from("orders"),
            partition: 0,
            state: "healthy",
            leader: None,
            leader_epoch: 0,
            isr: Vec::new(),
            under_replicated: false,
            min_isr: None,
            log_start: None,
            high_watermark: Some(end),
            replicas: Vec::new(),
        };
        ClusterReport { at_ms, partitions: vec![partition], ..ClusterReport::default() }
    }

    fn behind(history: &WatermarkHistory, next: i64) -> Option<f64> {
        history.lag_seconds(&Arc::from("orders"), 0, next)
    }

    #[test]
    fn lag_in_seconds_is_when_the_end_was_there() {
        let mut history = WatermarkHistory::default();
        history.record(&report(0, 100));
        assert_eq!(
            (behind(&history, 100), behind(&history, 40)),
            (Some(0.0), None),
            "not known yet"
        );
        history.record(&report(10_000, 200));
        history.record(&report(20_000, 600));
        assert_eq!(
            (behind(&history, 600), behind(&history, 200), behind(&history, 150)),
            (Some(0.0), Some(10.0), Some(15.0))
        );
        assert_eq!(behind(&history, 40), Some(20.0), "at least");
        history.record(&report(30_000, 600));
        history.record(&report(50_000, 600));
        history.record(&report(60_000, 700));
        assert_eq!(behind(&history, 600), Some(10.0), "what came after a rest waits since then");
        history.record(&report(70_000, 50));
        assert_eq!(
            (behind(&history, 50), behind(&history, 40)),
            (Some(0.0), None),
            "the log was reset"
        );
    }

    #[test]
    fn samples_are_few_and_reach_back_for_hours() {
        let mut history = WatermarkHistory::default();
        for scrape in 0..4_000_u64 {
            history.record(&report(scrape * 15_000, i64::try_from(scrape).expect("small") * 150));
        }
        let samples = history.samples.values().next().expect("one partition");
        assert_eq!((samples.len(), samples[0].0), (SAMPLES_MAX, 0));
        let end = 3_999 * 150;
        for seconds in [20, 300, 3_600, 36_000] {
            let lag = behind(&history, end - seconds * 10).expect("known");
            assert!((lag - seconds as f64).abs() < 0.01 * seconds as f64, "{seconds} s: {lag}");
        }
        history.record(&ClusterReport::default());
        assert!(history.samples.is_empty(), "what is gone is forgotten");
    }
}
