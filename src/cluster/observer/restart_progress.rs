//! Whether a restarted broker is still on its way back into its ISRs, for the rolling restart of
//! every host.
//!
//! Invariant: a lag that only varies around one value is no progress, so a restart cannot wait for
//! ever.

/// The lag is measured in at most this many partitions, which bounds the cost of a measurement.
pub const MEASURED_PARTITIONS_MAX: usize = 1_000;
/// A lag rises and falls with every fetch, so it is judged in windows, of which the timeout has
/// this many.
const WINDOWS_PER_TIMEOUT: u64 = 10;

/// Decides whether a broker still makes progress: it has joined another ISR, or its lag falls.
#[derive(Debug)]
pub struct RestartProgress {
    stall_timeout_ms: u64,
    last_progress_ms: u64,
    fewest_partitions: usize,
    window_start_ms: u64,
    /// The lowest and the highest lag in the present window.
    window: Option<(u64, u64)>,
    /// The same among the lowest lags of the earlier windows, since the lag has last clearly
    /// fallen.
    floors: Option<(u64, u64)>,
}

/// The lowest and the highest value, with one more value.
fn widen(range: Option<(u64, u64)>, value: u64) -> (u64, u64) {
    range.map_or((value, value), |(lowest, highest)| (lowest.min(value), highest.max(value)))
}

impl RestartProgress {
    /// Begins to watch a broker, which may go for `stall_timeout_ms` without progress.
    pub fn new(now_ms: u64, stall_timeout_ms: u64) -> RestartProgress {
        RestartProgress {
            stall_timeout_ms,
            last_progress_ms: now_ms,
            fewest_partitions: usize::MAX,
            window_start_ms: now_ms,
            window: None,
            floors: None,
        }
    }

    /// Takes a measurement: the number of ISRs that lack the broker, and its lag in them, in
    /// offsets, if that is known.
    pub fn observe(&mut self, now_ms: u64, partitions: usize, lag: Option<u64>) {
        if now_ms >= self.window_start_ms + self.stall_timeout_ms / WINDOWS_PER_TIMEOUT {
            self.window_start_ms = now_ms;
            self.close_window();
        }

        let has_lower_lag = lag.zip(self.floors).is_some_and(|(lag, (lowest, _))| lag < lowest);
        if has_lower_lag || partitions < self.fewest_partitions {
            self.last_progress_ms = now_ms;
        }
        self.fewest_partitions = self.fewest_partitions.min(partitions);
        if let Some(lag) = lag {
            self.window = Some(widen(self.window, lag));
        }
    }

    fn close_window(&mut self) {
        let Some((lowest, highest)) = self.window.take() else { return };

        // A lag may rise before it falls. Once a whole window is below an earlier one, the low
        // values of the beginning no longer count.
        self.floors.take_if(|(_, highest_floor)| highest < *highest_floor);
        self.floors = Some(widen(self.floors, lowest));
    }

    /// Whether the timeout has passed since the last progress.
    pub fn is_stalled(&self, now_ms: u64) -> bool {
        now_ms >= self.last_progress_ms + self.stall_timeout_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::prng::Prng;

    /// The minute in which a restart with a timeout of ten minutes gives up, if it measures these
    /// partitions and this lag every second for an hour.
    fn minute_of_failure(mut measure: impl FnMut(u64) -> (usize, Option<u64>)) -> Option<u64> {
        let mut progress = RestartProgress::new(0, 600_000);
        let is_stalled = |second: &u64| {
            let (partitions, lag) = measure(*second);
            progress.observe(second * 1_000, partitions, lag);
            progress.is_stalled(second * 1_000)
        };
        (0..3_600).find(is_stalled).map(|second| second / 60)
    }

    fn lagging(lag: u64) -> (usize, Option<u64>) {
        (3, Some(lag))
    }

    #[test]
    fn a_restart_waits_for_as_long_as_the_broker_catches_up() {
        assert_eq!(minute_of_failure(|second| lagging(10_000 - second)), None);
        // The first measurement has the log end of the leader from before the restart.
        assert_eq!(
            minute_of_failure(|second| lagging(if second == 0 { 0 } else { 10_000 - second })),
            None
        );
        let rises_first = |second: u64| (30 * second).min(10_000 - second) + 10 * (second % 10);
        assert_eq!(minute_of_failure(|second| lagging(rises_first(second))), None);
        assert_eq!(minute_of_failure(|second| (99 - second as usize / 500, None)), None);
    }

    #[test]
    fn a_restart_fails_after_its_timeout_without_progress() {
        assert_eq!(minute_of_failure(|_| (3, None)), Some(10));
        assert_eq!(minute_of_failure(|_| lagging(500)), Some(10));
        assert_eq!(minute_of_failure(|second| lagging(second + 100 * (second % 10))), Some(10));
        assert_eq!(minute_of_failure(|second| lagging(10_000 - second.min(290))), Some(14));

        let mut rng = Prng::new(1);
        assert!(minute_of_failure(|_| lagging(500 + rng.next_u64() % 1_000)).is_some());
    }
}
