//! Counts the requests of a broker's clients by API, and measures the response times. A request
//! costs two additions and two reads of the clock.
//!
//! Invariants: the memory depends on the number of requested APIs. Quantiles cover the last five to
//! ten minutes, so a slow start does not count for long.
//!
//! Not here: the metrics (`http/metrics`).

use kafkarium_protocol::api::ApiKey;
use kafkarium_view::cluster_api::ResponseLatency;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// One for each key up to the last.
const API_KEYS: usize = ApiKey::ALL[ApiKey::ALL.len() - 1] as usize + 1;
/// Each power of two of microseconds has this many parts: a quantile is at most an eighth too long.
const SUB_BUCKETS: usize = 8;
/// Up to 2^32 microseconds, more than an hour; what takes longer counts as that.
const BUCKETS: usize = 32 * SUB_BUCKETS;
/// The length of a window, in seconds.
const WINDOW_S: u64 = 300;

/// The response times of an API, in this window and the one before.
#[derive(Debug)]
struct LatencyHistogram {
    count: AtomicU64,
    /// The counts of the even window and of the odd one.
    windows: [[AtomicU32; BUCKETS]; 2],
    /// The number of the newest window that something was counted in.
    newest: AtomicU64,
}

impl LatencyHistogram {
    fn new(window: u64) -> Box<LatencyHistogram> {
        let buckets = || [const { AtomicU32::new(0) }; BUCKETS];
        Box::new(LatencyHistogram {
            count: AtomicU64::new(0),
            windows: [buckets(), buckets()],
            newest: AtomicU64::new(window),
        })
    }

    /// Empties windows before the previous one. Times that are counted at this very moment may be
    /// lost.
    fn rotate(&self, window: u64) {
        let newest = self.newest.fetch_max(window, Ordering::Relaxed);
        for started in (newest + 1..=window).rev().take(2) {
            self.windows[(started % 2) as usize]
                .iter()
                .for_each(|bucket| bucket.store(0, Ordering::Relaxed));
        }
    }

    fn record(&self, latency: Duration, window: u64) {
        if self.newest.load(Ordering::Relaxed) < window {
            self.rotate(window);
        }
        self.count.fetch_add(1, Ordering::Relaxed);
        self.windows[(window % 2) as usize][bucket_index(latency)].fetch_add(1, Ordering::Relaxed);
    }

    /// The quantiles in milliseconds, over the window with this number and the one before.
    fn quantiles(&self, window: u64) -> ResponseLatency {
        self.rotate(window);
        let [even, odd] = &self.windows;
        let load = |bucket: &AtomicU32| u64::from(bucket.load(Ordering::Relaxed));
        let counts: Vec<u64> =
            even.iter().zip(odd).map(|(even, odd)| load(even) + load(odd)).collect();

        let quantiles = QUANTILES
            .into_iter()
            .filter_map(|(name, permille)| Some((name, quantile_ms(&counts, permille)?)));
        ResponseLatency {
            count: self.count.load(Ordering::Relaxed),
            quantiles: quantiles.collect(),
        }
    }
}

/// The quantiles of the JMX exporter, in thousandths.
const QUANTILES: [(&str, u64); 6] =
    [("0.50", 500), ("0.75", 750), ("0.95", 950), ("0.98", 980), ("0.99", 990), ("0.999", 999)];

/// The upper bound of the bucket that has a quantile, in milliseconds; `None` if nothing is
/// counted.
fn quantile_ms(counts: &[u64], permille: u64) -> Option<f64> {
    let total: u64 = counts.iter().sum();
    let rank = (total * permille).div_ceil(1_000).max(1);

    let mut cumulative = 0;
    for (bucket, count) in counts.iter().enumerate() {
        cumulative += count;
        if cumulative >= rank {
            return Some(bucket_upper_bound(bucket).as_secs_f64() * 1_000.0);
        }
    }
    None
}

/// The bucket of a time: its power of two of microseconds, and which part of the range up to the
/// next power it is in.
fn bucket_index(latency: Duration) -> usize {
    let us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX).clamp(1, u64::from(u32::MAX));
    let power = us.ilog2() as usize;
    let part = ((us - (1 << power)) * SUB_BUCKETS as u64) >> power;
    (power * SUB_BUCKETS + part as usize).min(BUCKETS - 1)
}

/// The longest time that a bucket counts.
fn bucket_upper_bound(bucket: usize) -> Duration {
    let power = bucket / SUB_BUCKETS;
    let part = bucket % SUB_BUCKETS;
    let power_ns = 1_000 << power;
    Duration::from_nanos((power_ns * (SUB_BUCKETS + part + 1) / SUB_BUCKETS) as u64)
}

/// The request counts and response times of a broker, by API.
#[derive(Debug)]
pub(crate) struct RequestMetrics {
    counts: [AtomicU64; API_KEYS],
    latencies: [OnceLock<Box<LatencyHistogram>>; API_KEYS],
    started_at: Instant,
}

impl Default for RequestMetrics {
    fn default() -> RequestMetrics {
        let latencies = [const { OnceLock::new() }; API_KEYS];
        RequestMetrics {
            counts: [const { AtomicU64::new(0) }; API_KEYS],
            latencies,
            started_at: Instant::now(),
        }
    }
}

impl RequestMetrics {
    /// Counts a request.
    pub(crate) fn record_request(&self, api: ApiKey) {
        self.counts[api as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts the response time of a request.
    pub(crate) fn record_response(&self, api: ApiKey, received_at: Instant) {
        let now = Instant::now();
        let window = (now - self.started_at).as_secs() / WINDOW_S;
        self.latencies[api as usize]
            .get_or_init(|| LatencyHistogram::new(window))
            .record(now - received_at, window);
    }

    /// The number of requests of each API, if any.
    pub(crate) fn counts_by_api(&self) -> BTreeMap<&'static str, u64> {
        let counted = ApiKey::ALL
            .iter()
            .map(|api| (api.name(), self.counts[*api as usize].load(Ordering::Relaxed)));
        counted.filter(|(_, count)| *count > 0).collect()
    }

    /// The response times of each API.
    pub(crate) fn latency_by_api(&self) -> BTreeMap<&'static str, ResponseLatency> {
        let window = self.started_at.elapsed().as_secs() / WINDOW_S;
        let latency = |api: &ApiKey| {
            Some((api.name(), self.latencies[*api as usize].get()?.quantiles(window)))
        };
        ApiKey::ALL.iter().filter_map(latency).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_api_has_its_own_counter() {
        let requests = RequestMetrics::default();
        ApiKey::ALL.iter().for_each(|api| requests.record_request(*api));
        requests.record_request(ApiKey::Produce);
        requests.record_response(ApiKey::Fetch, Instant::now());
        let reported = requests.counts_by_api();
        assert_eq!(
            (reported.len(), reported["Produce"], reported["Fetch"]),
            (ApiKey::ALL.len(), 2, 1)
        );
        assert_eq!(
            requests
                .latency_by_api()
                .into_iter()
                .map(|(api, latency)| (api, latency.count))
                .collect::<Vec<_>>(),
            [("Fetch", 1)]
        );
    }

    #[test]
    fn a_bucket_overstates_a_latency_by_an_eighth_at_most() {
        for us in [1, 2, 3, 7, 8, 9, 100, 999, 1_000, 65_537, 3_000_000, 4_000_000_000] {
            let latency = Duration::from_micros(us);
            let reported = bucket_upper_bound(bucket_index(Duration::from_micros(us)));
            assert!(
                reported > latency && reported <= latency + latency / 8 + Duration::from_micros(1),
                "{latency:?} as {reported:?}"
            );
        }
        assert_eq!((bucket_index(Duration::ZERO), bucket_index(Duration::MAX)), (0, BUCKETS - 1));
    }

    #[test]
    fn quantiles_are_of_the_last_two_windows_and_the_count_of_all() {
        let times = LatencyHistogram::new(0);
        (0..90).for_each(|_| times.record(Duration::from_micros(1_000), 0));
        (0..10).for_each(|_| times.record(Duration::from_millis(500), 1));
        let quantile = |latency: &ResponseLatency, name: &str| latency.quantiles.get(name).copied();
        let latency = times.quantiles(1);
        assert!(
            quantile(&latency, "0.50").is_some_and(|ms| (1.0..1.2).contains(&ms)),
            "{latency:?}"
        );
        assert!(
            quantile(&latency, "0.95").is_some_and(|ms| (500.0..563.0).contains(&ms)),
            "{latency:?}"
        );
        let later = times.quantiles(2);
        assert!(quantile(&later, "0.50").is_some_and(|ms| ms >= 500.0), "{later:?}");
        let much_later = times.quantiles(9);
        assert_eq!(
            (much_later.count, much_later.quantiles.len()),
            (100, 0),
            "nothing was asked lately"
        );
    }
}
