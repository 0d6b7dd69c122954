//! Converts cluster time to the time of day.
//!
//! The two differ more and more: cluster time stops during a pause and while the machine sleeps,
//! and can be slowed down. So each change of their relation is kept, and an earlier moment keeps
//! its time of day.

use super::{ClusterTime, ViewTimeMode};
use serde::{Deserialize, Serialize};

/// A smaller difference is the time between reading the two clocks, in milliseconds.
const TOLERANCE_MS: u64 = 100;
/// How many changes are kept. Times before the oldest one are converted with it.
const ANCHORS_MAX: usize = 256;

/// A moment from which both clocks run evenly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct WallClockAnchor {
    at_ms: u64,
    wall_ms: i64,
    speed_permille: u32,
}

impl WallClockAnchor {
    fn to_wall_ms(self, at_ms: u64) -> i64 {
        let signed = |at_ms: u64| i64::try_from(at_ms).unwrap_or(i64::MAX);
        let elapsed = (signed(at_ms) - signed(self.at_ms)).saturating_mul(1_000)
            / i64::from(self.speed_permille.max(1));
        self.wall_ms.saturating_add(elapsed)
    }
}

/// How cluster time has related to the wall clock. Empty where both always run together, as in a
/// simulated cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct WallClockHistory {
    /// Oldest first.
    anchors: Vec<WallClockAnchor>,
}

impl WallClockHistory {
    /// Whether the present differs from what the history predicts. Paused time does not count: its
    /// moment has a time of day already.
    pub fn has_changed(&self, now: ClusterTime) -> bool {
        let ViewTimeMode::Live { speed_permille } = now.clock else { return false };
        self.anchors.last().is_none_or(|last| {
            let tolerance_ms = TOLERANCE_MS + 1_000 / u64::from(speed_permille.max(1));
            last.speed_permille != speed_permille
                || last.to_wall_ms(now.at_ms).abs_diff(now.wall_ms) > tolerance_ms
        })
    }

    /// Converts later times by the present. `previous_ms` is the last cluster time that was
    /// converted in the old way.
    pub fn record_change(&mut self, now: ClusterTime, previous_ms: u64) {
        let ViewTimeMode::Live { speed_permille } = now.clock else { return };
        let present = WallClockAnchor { at_ms: now.at_ms, wall_ms: now.wall_ms, speed_permille };
        let at_ms = now.at_ms.max(previous_ms + 1);

        if self.anchors.len() == ANCHORS_MAX {
            self.anchors.remove(0);
        }
        self.anchors.push(WallClockAnchor {
            at_ms,
            wall_ms: present.to_wall_ms(at_ms),
            speed_permille,
        });
    }

    /// Converts cluster time to milliseconds since 1970 UTC. `now` has both, for an empty history.
    pub fn to_wall_ms(&self, now: (u64, i64), at_ms: u64) -> i64 {
        let index = self.anchors.partition_point(|anchor| anchor.at_ms <= at_ms).saturating_sub(1);
        let even = WallClockAnchor { at_ms: now.0, wall_ms: now.1, speed_permille: 1_000 };
        self.anchors.get(index).unwrap_or(&even).to_wall_ms(at_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_keeps_its_time_of_day_after_a_sleep_a_pause_and_slow_time() {
        let live = |speed_permille| ViewTimeMode::Live { speed_permille };
        let moments = [
            (0, 50_000, live(1_000)),
            (1_000, 51_000, live(1_000)),
            (1_150, 171_150, live(1_000)),
            (2_000, 172_000, ViewTimeMode::Paused { stale_ms: None }),
            (2_000, 200_000, live(1_000)),
            (3_000, 201_000, live(100)),
            (3_500, 206_000, live(100)),
        ];
        let mut history = WallClockHistory::default();
        let mut previous_ms = 0;
        for (at_ms, wall_ms, clock) in moments {
            let now = ClusterTime { at_ms, wall_ms, clock };
            if history.has_changed(now) {
                history.record_change(now, previous_ms);
            }
            previous_ms = at_ms;
        }
        let converted = [0, 1_000, 1_150, 2_000, 2_500, 3_100]
            .map(|at_ms| history.to_wall_ms((3_500, 206_000), at_ms));
        assert_eq!(converted, [50_000, 51_000, 171_150, 172_000, 200_500, 202_000]);
        assert_eq!(history.anchors.len(), 4);
    }
}
