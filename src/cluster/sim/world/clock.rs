//! A broker's clock in a simulated cluster. It can be faster or slower than the simulation's clock, and never goes
//! back.
//!
//! Invariants: without drift both are the same. A timer never expires early.

use kafkarium_engine::time::{Instant, WallTime};

/// Wall time at the start of every simulation, in milliseconds: some day in 2026.
const WALL_START_MS: i64 = 1_790_000_000_000;
const MILLION: i128 = 1_000_000;

/// A simulated broker's monotonic clock, which may run faster or slower than the simulation's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DriftingClock {
    /// It runs faster by so many parts in a million.
    drift_ppm: i64,
    /// Since when, by the simulation's clock and by its own.
    since: (Instant, Instant),
}

impl DriftingClock {
    /// From now on it runs faster by so many parts in a million; slower if negative.
    pub(crate) fn set_drift(&mut self, now: Instant, drift_ppm: i64) {
        self.since = (now, self.local_time(now));
        self.drift_ppm = drift_ppm;
    }

    /// Its time at a moment of the simulation.
    pub(crate) fn local_time(&self, now: Instant) -> Instant {
        let passed = i128::from(now.0) - i128::from(self.since.0.0);
        let local_elapsed = passed + passed * i128::from(self.drift_ppm) / MILLION;
        saturating_instant(i128::from(self.since.1.0) + local_elapsed)
    }

    /// The first moment of the simulation at which it shows at least this.
    pub(crate) fn to_sim_time(self, local: Instant) -> Instant {
        let local_elapsed = i128::from(local.0) - i128::from(self.since.1.0);
        let pace = MILLION + i128::from(self.drift_ppm);
        let passed = (local_elapsed * MILLION).div_euclid(pace);
        // Rounding is off by two at most.
        let mut at = saturating_instant(i128::from(self.since.0.0) + passed - 2);
        while self.local_time(at) < local {
            at = Instant(at.0 + 1);
        }
        at
    }
}

fn saturating_instant(nanos: i128) -> Instant {
    Instant(u64::try_from(nanos.max(0)).unwrap_or(u64::MAX))
}

/// Wall time at a moment of the virtual clock.
pub fn wall_time(now: Instant) -> WallTime {
    WallTime(WALL_START_MS + i64::try_from(now.as_millis()).expect("a run shorter than a million years"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_without_drift_is_the_worlds() {
        let clock = DriftingClock::default();
        for nanos in [0, 1, 999_999_937] {
            assert_eq!(
                (clock.local_time(Instant(nanos)), clock.to_sim_time(Instant(nanos))),
                (Instant(nanos), Instant(nanos))
            );
        }
    }

    #[test]
    fn it_never_goes_back_and_wakes_are_never_too_early() {
        let mut clock = DriftingClock::default();
        let mut before = Instant::ZERO;
        for (second, drift) in (1..).zip([30_000, -30_000, 0, 17, -999]) {
            let now = Instant(second * 1_000_000_007);
            clock.set_drift(now, drift);
            assert!(clock.local_time(now) >= before);
            for local in (0..5_000).map(|step| Instant(clock.local_time(now).0 + step * 7_919)) {
                let at = clock.to_sim_time(local);
                assert!(clock.local_time(at) >= local && (at == now || clock.local_time(Instant(at.0 - 1)) < local));
            }
            before = clock.local_time(Instant(now.0 + 1_000_000_006));
        }
    }
}
