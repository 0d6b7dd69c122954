//! Measures usage: as a rate over windows (Kafka's `SampledRate` and `SampledStat`), or with a
//! token bucket (`TokenBucket`). Amounts are in billionths, like limits.
//!
//! Invariant: the memory depends only on the number of windows.

use crate::quota::limit::{ONE, QuotaLimit};
use kafkarium_base::config::QuotaWindows;
use std::collections::VecDeque;

/// The maximum usage at once without throttling, as an integer (`getMaxValueInQuotaWindow`).
pub(crate) fn max_unthrottled_usage(windows: QuotaWindows, limit: QuotaLimit) -> u64 {
    let seconds = windows.count.saturating_sub(1).max(1).saturating_mul(windows.seconds);
    u64::try_from(limit.billionths().saturating_mul(seconds.into()) / ONE).unwrap_or(u64::MAX)
}

#[derive(Debug, Clone)]
struct QuotaRateSample {
    start_ms: u64,
    last_ms: u64,
    amount: u128,
}

/// A rate of usage, measured in samples of one window each (Kafka's `SampledRate`).
#[derive(Debug, Clone, Default)]
pub struct SampledRate {
    samples: VecDeque<QuotaRateSample>,
}

impl SampledRate {
    /// Adds usage.
    pub fn record(&mut self, windows: QuotaWindows, now_ms: u64, amount: u128) {
        let is_complete = |sample: &QuotaRateSample| {
            now_ms.saturating_sub(sample.start_ms) >= windows.window_size_ms()
        };
        if self.samples.back().is_none_or(is_complete) {
            self.samples.push_back(QuotaRateSample {
                start_ms: now_ms,
                last_ms: now_ms,
                amount: 0,
            });
            // One sample more than windows, because the oldest can overlap with them.
            if self.samples.len() as u64 > windows.count.saturating_add(1) {
                self.samples.pop_front();
            }
        }

        let sample = self.samples.back_mut().expect("just made");
        sample.last_ms = now_ms;
        sample.amount = sample.amount.saturating_add(amount);
    }

    /// Removes usage from the last sample.
    pub(crate) fn unrecord(&mut self, amount: u128) {
        if let Some(sample) = self.samples.back_mut() {
            sample.amount = sample.amount.saturating_sub(amount);
        }
    }

    /// Drops old samples, and returns whether any are left.
    pub(crate) fn retain_recent_usage(&mut self, windows: QuotaWindows, now_ms: u64) -> bool {
        self.samples
            .retain(|sample| now_ms.saturating_sub(sample.last_ms) < windows.total_span_ms());
        self.samples.iter().any(|sample| sample.amount > 0)
    }

    fn total(&self) -> u128 {
        self.samples.iter().map(|sample| sample.amount).fold(0, u128::saturating_add)
    }

    /// The time for the rate, in milliseconds: at least all windows except the current one.
    fn elapsed_ms(&self, windows: QuotaWindows, now_ms: u64) -> u64 {
        let elapsed_ms =
            self.samples.front().map_or(0, |oldest| now_ms.saturating_sub(oldest.start_ms));
        let full = elapsed_ms / windows.window_size_ms().max(1);
        let missing = windows.count.saturating_sub(1).saturating_sub(full);
        elapsed_ms.saturating_add(missing.saturating_mul(windows.window_size_ms())).max(1)
    }

    pub fn per_second(&mut self, windows: QuotaWindows, now_ms: u64) -> u128 {
        self.retain_recent_usage(windows, now_ms);
        self.total().saturating_mul(1_000) / u128::from(self.elapsed_ms(windows, now_ms))
    }

    /// How long to wait until the rate is within a limit, in milliseconds
    /// (`QuotaUtils.throttleTime`).
    pub fn throttle_time_ms(
        &mut self,
        windows: QuotaWindows,
        now_ms: u64,
        limit: QuotaLimit,
    ) -> u64 {
        self.retain_recent_usage(windows, now_ms);
        let allowed_for_ms = div_rounded(self.total().saturating_mul(1_000), limit.billionths());
        allowed_for_ms.saturating_sub(self.elapsed_ms(windows, now_ms))
    }
}

fn div_rounded(amount: u128, by: u128) -> u64 {
    u64::try_from(amount.saturating_add(by / 2) / by).unwrap_or(u64::MAX)
}

/// A token bucket. Its balance can be negative, and then no tokens are available.
#[derive(Debug, Clone, Default)]
pub struct TokenBucket {
    tokens: i128,
    /// When it was last filled. `None`: it was never used, and is full.
    filled_ms: Option<u64>,
}

impl TokenBucket {
    fn refill(&mut self, windows: QuotaWindows, now_ms: u64, limit: QuotaLimit) {
        let signed = |amount: u128| i128::try_from(amount).unwrap_or(i128::MAX);
        let full =
            signed(limit.billionths().saturating_mul(u128::from(windows.total_span_ms())) / 1_000);

        self.tokens = match self.filled_ms {
            None => full,
            Some(filled_ms) => {
                let elapsed_ms = u128::from(now_ms.saturating_sub(filled_ms));
                let added = limit.billionths().saturating_mul(elapsed_ms) / 1_000;
                self.tokens.saturating_add(signed(added)).min(full)
            }
        };
        self.filled_ms = Some(now_ms);
    }

    /// The time until the balance is not negative, in milliseconds
    /// (`ControllerMutationQuotaManager.throttleTimeMs`).
    pub fn throttle_time_ms(
        &mut self,
        windows: QuotaWindows,
        now_ms: u64,
        limit: QuotaLimit,
    ) -> u64 {
        self.refill(windows, now_ms, limit);
        if self.tokens >= 0 {
            0
        } else {
            div_rounded(self.tokens.unsigned_abs().saturating_mul(1_000), limit.billionths())
        }
    }

    /// Takes tokens, even if there are not enough.
    pub fn take(&mut self, amount: u128) {
        self.tokens = self.tokens.saturating_sub(i128::try_from(amount).unwrap_or(i128::MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOWS: QuotaWindows = QuotaWindows { count: 11, seconds: 1 };

    fn bytes(number: u64) -> u128 {
        QuotaLimit::from_integer(number).billionths()
    }

    #[test]
    fn a_rate_counts_as_if_all_windows_had_passed() {
        let mut rate = SampledRate::default();
        let limit = QuotaLimit::from_integer(1_000);
        rate.record(WINDOWS, 5_000, bytes(10_000));
        assert_eq!(rate.throttle_time_ms(WINDOWS, 5_000, limit), 0);
        assert_eq!(rate.per_second(WINDOWS, 5_000), bytes(1_000));
        rate.record(WINDOWS, 5_000, bytes(2_500));
        // The usage equals the limit for 12.5 s, in 10 s.
        assert_eq!(rate.throttle_time_ms(WINDOWS, 5_000, limit), 2_500);
        rate.unrecord(bytes(2_500));
        assert_eq!(rate.throttle_time_ms(WINDOWS, 5_000, limit), 0);
    }

    #[test]
    fn expired_samples_do_not_count() {
        let mut rate = SampledRate::default();
        let limit = QuotaLimit::from_integer(10);
        for second in 0..100 {
            rate.record(WINDOWS, second * 1_000, bytes(20));
        }
        assert!(rate.samples.len() <= 12);
        assert_eq!(rate.per_second(WINDOWS, 99_000), bytes(20) * 11 / 10);
        assert!(rate.throttle_time_ms(WINDOWS, 99_000, limit) > 10_000);
        assert!(
            rate.retain_recent_usage(WINDOWS, 109_999)
                && !rate.retain_recent_usage(WINDOWS, 110_000)
        );
        assert_eq!(rate.throttle_time_ms(WINDOWS, 110_000, limit), 0);
    }

    #[test]
    fn a_bucket_throttles_with_a_negative_balance_and_refills() {
        let mut bucket = TokenBucket::default();
        let limit = QuotaLimit::from_integer(5);
        assert_eq!(bucket.throttle_time_ms(WINDOWS, 7_000, limit), 0);
        // It has 55 tokens.
        bucket.take(bytes(60));
        assert_eq!(bucket.throttle_time_ms(WINDOWS, 7_000, limit), 1_000);
        assert_eq!(bucket.throttle_time_ms(WINDOWS, 7_600, limit), 400);
        assert_eq!(bucket.throttle_time_ms(WINDOWS, 8_000, limit), 0);
        bucket.take(bytes(1));
        assert_eq!(bucket.throttle_time_ms(WINDOWS, 1_000_000, limit), 0);
        bucket.take(bytes(56));
        assert_eq!(
            bucket.throttle_time_ms(WINDOWS, 1_000_000, limit),
            200,
            "it is never more than full"
        );
    }

    #[test]
    fn no_amount_is_too_large() {
        let mut rate = SampledRate::default();
        let mut bucket = TokenBucket::default();
        let limit = QuotaLimit::from_integer(u64::MAX);
        let windows = QuotaWindows { count: u64::MAX, seconds: u64::MAX };
        rate.record(windows, u64::MAX, u128::MAX);
        rate.record(windows, u64::MAX, u128::MAX);
        rate.throttle_time_ms(windows, 0, limit);
        rate.per_second(windows, u64::MAX);
        bucket.take(u128::MAX);
        bucket.throttle_time_ms(windows, u64::MAX, limit);
        max_unthrottled_usage(windows, limit);
    }
}
