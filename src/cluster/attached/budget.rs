//! The limit for requests to an attached cluster: a number per second, and some more at the start,
//! so that the first view is complete soon.
//!
//! Invariant: in any period there are at most as many requests as the budget allows, plus those of
//! [`BURST_S`] seconds.

/// The requests of this many seconds may be sent at once.
const BURST_S: u64 = 3;

/// A token bucket that limits the requests per second to an attached cluster.
#[derive(Debug, Clone)]
pub(super) struct AttachedClusterRateLimiter {
    per_second: u64,
    /// What is left, in thousandths of a request.
    millitokens: u64,
    refilled_ms: u64,
}

impl AttachedClusterRateLimiter {
    /// A budget of requests per second, at least one.
    pub(super) fn new(per_second: u32) -> AttachedClusterRateLimiter {
        let per_second = u64::from(per_second.max(1));
        AttachedClusterRateLimiter {
            per_second,
            millitokens: per_second * 1_000 * BURST_S,
            refilled_ms: 0,
        }
    }

    /// How many milliseconds of the budget requests take.
    pub(super) fn cost_ms(&self, requests: usize) -> u64 {
        (requests as u64 * 1_000).div_ceil(self.per_second)
    }

    /// Takes one request from the budget, if one is left.
    pub(super) fn try_acquire(&mut self, now_ms: u64) -> bool {
        let earned = now_ms.saturating_sub(self.refilled_ms).saturating_mul(self.per_second);
        self.millitokens =
            self.millitokens.saturating_add(earned).min(self.per_second * 1_000 * BURST_S);
        self.refilled_ms = self.refilled_ms.max(now_ms);

        let has_one = self.millitokens >= 1_000;
        if has_one {
            self.millitokens -= 1_000;
        }
        has_one
    }

    /// When the next request is allowed.
    pub(super) fn next_available_ms(&self) -> u64 {
        self.refilled_ms + 1_000_u64.saturating_sub(self.millitokens).div_ceil(self.per_second)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_limited_and_allows_a_burst() {
        let mut budget = AttachedClusterRateLimiter::new(20);
        let taken = |budget: &mut AttachedClusterRateLimiter, from_ms: u64, until_ms: u64| {
            (from_ms..until_ms)
                .flat_map(|at_ms| [at_ms; 5])
                .filter(|at_ms| budget.try_acquire(*at_ms))
                .count()
        };
        assert_eq!(taken(&mut budget, 0, 1), 5, "as many as are asked for");
        assert_eq!(taken(&mut budget, 1, 10_001), 60 - 5 + 200);
        assert_eq!(taken(&mut budget, 10_001, 20_001), 200);
        assert!(!budget.try_acquire(20_001));
        let next_ms = budget.next_available_ms();
        assert!(budget.try_acquire(next_ms) && next_ms <= 20_051, "{next_ms}");
    }
}
