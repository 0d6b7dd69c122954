//! How long the records of a producer have waited for their acknowledgement.
//!
//! Invariant: its size depends on the range of the latencies, and not on the number of records. A
//! histogram crate would keep neither the times of the peaks, nor be small enough for a copy in
//! each recorded state.

use serde::{Deserialize, Serialize};

/// A record is slow if it waits longer than this, in milliseconds.
pub const SLOW_RECORD_MS: u64 = 1_000;

/// Peaks within this time are one, in milliseconds.
const PEAK_SPACING_MS: i64 = 100;
/// With that spacing, this many peaks reach further back than any reader asks.
const PEAKS_MAX: usize = 32;

/// A latency that no later one has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LatencyPeak {
    pub latency_ms: u64,
    /// When the wait ended, in milliseconds since 1970 UTC.
    pub wall_ms: i64,
    /// How many records were counted up to then.
    records: u64,
}

/// The distribution of the latencies of records.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LatencyHistogram {
    records: u64,
    /// Those above [`SLOW_RECORD_MS`].
    slow_records: u64,
    /// The records of each latency, in ascending order. A latency is rounded down to two digits.
    buckets: Vec<(u64, u64)>,
    /// In descending order, which is also the order of their times.
    peaks: Vec<LatencyPeak>,
}

impl LatencyHistogram {
    /// Counts records whose wait has ended at `wall_ms`.
    pub fn add(&mut self, latency_ms: u64, records: u64, wall_ms: i64) {
        let step = 10_u64.pow(latency_ms.checked_ilog10().unwrap_or(0).saturating_sub(1));
        self.add_to_bucket(latency_ms / step * step, records);

        self.records += records;
        if latency_ms > SLOW_RECORD_MS {
            self.slow_records += records;
        }
        self.add_peak(latency_ms, wall_ms);
    }

    /// Counts the records of another histogram after its own.
    pub fn merge(&mut self, other: &LatencyHistogram) {
        for (latency_ms, records) in &other.buckets {
            self.add_to_bucket(*latency_ms, *records);
        }

        let earlier_records = self.records;
        for peak in &other.peaks {
            self.records = earlier_records + peak.records;
            self.add_peak(peak.latency_ms, peak.wall_ms);
        }
        self.records = earlier_records + other.records;
        self.slow_records += other.slow_records;
    }

    fn add_to_bucket(&mut self, latency_ms: u64, records: u64) {
        match self.buckets.binary_search_by_key(&latency_ms, |(known_ms, _)| *known_ms) {
            Ok(index) => self.buckets[index].1 += records,
            Err(index) => self.buckets.insert(index, (latency_ms, records)),
        }
    }

    fn add_peak(&mut self, latency_ms: u64, wall_ms: i64) {
        let higher = self.peaks.partition_point(|peak| peak.latency_ms > latency_ms);
        self.peaks.truncate(higher);

        if let Some(last) = self.peaks.last_mut()
            && (last.wall_ms..last.wall_ms.saturating_add(PEAK_SPACING_MS)).contains(&wall_ms)
        {
            last.records = self.records;
            return;
        }

        // The first one is the longest of all.
        if self.peaks.len() == PEAKS_MAX {
            self.peaks.remove(1);
        }
        self.peaks.push(LatencyPeak { latency_ms, wall_ms, records: self.records });
    }

    pub fn records(&self) -> u64 {
        self.records
    }

    /// The records that have waited longer than [`SLOW_RECORD_MS`].
    pub fn slow_records(&self) -> u64 {
        self.slow_records
    }

    /// The median in milliseconds, rounded down to two digits; `None` without records.
    pub fn median_ms(&self) -> Option<u64> {
        let mut counted = 0;
        for (latency_ms, records) in &self.buckets {
            counted += records;
            if 2 * counted >= self.records {
                return Some(*latency_ms);
            }
        }
        None
    }

    pub fn longest(&self) -> Option<LatencyPeak> {
        self.peaks.first().copied()
    }

    /// The longest latency since [`LatencyHistogram::records`] was `records`, in milliseconds;
    /// `None` if no record has followed.
    pub fn longest_ms_after(&self, records: u64) -> Option<u64> {
        Some(self.peaks.iter().find(|peak| peak.records > records)?.latency_ms)
    }

    /// Its approximate size on the heap.
    pub fn heap_bytes(&self) -> usize {
        size_of_val(&*self.buckets) + size_of_val(&*self.peaks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_counts_records_and_is_rounded_down() {
        let mut latency = LatencyHistogram::default();
        assert_eq!((latency.median_ms(), latency.longest()), (None, None));

        for (latency_ms, records) in [(0, 1), (3, 1), (1_000, 5), (1_299, 100), (3_200, 2)] {
            latency.add(latency_ms, records, 0);
        }
        assert_eq!((latency.median_ms(), latency.slow_records()), (Some(1_200), 102));
    }

    #[test]
    fn a_later_peak_is_found_below_an_earlier_one() {
        let mut latency = LatencyHistogram::default();
        latency.add(5_000, 1, 10_000);
        latency.add(2, 1, 11_000);
        let sampled = latency.records();
        assert_eq!(latency.longest_ms_after(sampled), None);

        // After an outage, the records that have waited are acknowledged in a burst.
        let mut burst = LatencyHistogram::default();
        for number in 0..300 {
            burst.add(3_000 - 10 * number, 1, 20_000 + number.cast_signed());
        }
        latency.merge(&burst);

        assert_eq!(latency.longest_ms_after(sampled), Some(3_000));
        let longest = latency.longest().expect("it has records");
        assert_eq!((longest.latency_ms, longest.wall_ms), (5_000, 10_000));
        assert_eq!(latency.records(), 302);
    }

    #[test]
    fn its_size_is_bounded() {
        let mut latency = LatencyHistogram::default();
        for number in 0..100_000_u64 {
            latency.add(100_000 - number, 1, 1_000 * number.cast_signed());
        }
        assert!(latency.peaks.len() == PEAKS_MAX && latency.buckets.len() < 400);
        assert_eq!(latency.longest().map(|peak| peak.latency_ms), Some(100_000));
    }
}
