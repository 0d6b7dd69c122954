//! The viewed time, and the cluster that it belongs to.

use super::ClusterView;
use serde::{Deserialize, Serialize};

/// Which time a view shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewTimeMode {
    /// The present. `speed_permille` is 1000 at normal speed, 100 when ten times slower.
    Live {
        /// Cluster seconds per 1000 real seconds.
        speed_permille: u32,
    },
    /// The cluster is paused (local hosts), or only the display (attached clusters).
    Paused {
        /// The age of the displayed data; `None` if the cluster itself is paused.
        stale_ms: Option<u64>,
    },
    /// The past.
    Rewound {
        /// The distance to the present.
        behind_ms: u64,
    },
}

impl Default for ViewTimeMode {
    fn default() -> ViewTimeMode {
        ViewTimeMode::Live { speed_permille: 1000 }
    }
}

/// The time of a cluster: cluster time, wall time and the mode of its clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ClusterTime {
    /// Cluster time, milliseconds since the cluster's start.
    pub at_ms: u64,
    /// The same time in milliseconds since 1970 UTC.
    pub wall_ms: i64,
    pub clock: ViewTimeMode,
}

/// Which simulated cluster is shown, and at which step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SimulationInfo {
    /// The seed of everything random.
    pub seed: u64,
    /// The branch of the history: 1 at first, one more for each command that was run in the past.
    pub branch: u32,
    /// How many events the simulation has processed.
    pub steps: u64,
    /// It was rewound, and the later events are still kept: a command discards them.
    pub is_past: bool,
    /// The first of those later events: its id, and its time in milliseconds.
    pub next_event: Option<(u64, u64)>,
    /// Its lesson refuses the reader's changes now.
    pub is_locked_by_lesson: bool,
}

impl ClusterView {
    /// Converts cluster time to milliseconds since 1970 UTC.
    pub fn to_wall_ms(&self, at_ms: u64) -> i64 {
        self.wall_clock.to_wall_ms((self.at_ms, self.wall_ms), at_ms)
    }

    /// Whether it shows the past: of a recording, or of a simulated cluster that was rewound,
    /// paused or not.
    pub fn is_past(&self) -> bool {
        matches!(self.clock, ViewTimeMode::Rewound { .. })
            || self.host.world.is_some_and(|world| world.is_past)
    }
}

/// Two times in seconds since 1970 as text: `between 12:04:31 and :34`,
/// `between 12:04:59 and 12:05:02`, `at 12:04:31`.
pub fn format_time_range(from: i64, until: i64) -> String {
    let [hour, minute, second] = hour_minute_second(from);
    if from == until {
        return format!("at {hour:02}:{minute:02}:{second:02}");
    }

    let [to_hour, to_minute, to_second] = hour_minute_second(until);
    let until = match (hour, minute) == (to_hour, to_minute) {
        true => format!(":{to_second:02}"),
        false => format!("{to_hour:02}:{to_minute:02}:{to_second:02}"),
    };
    format!("between {hour:02}:{minute:02}:{second:02} and {until}")
}

/// Hour, minute and second of a time.
fn hour_minute_second(seconds: i64) -> [i64; 3] {
    let of_day = seconds.rem_euclid(86_400);
    [of_day / 3_600, of_day / 60 % 60, of_day % 60]
}
