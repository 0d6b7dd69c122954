//! Times in the engine: values that the host passes in, printable and serialisable. No clock is
//! read here.

use serde::{Deserialize, Deserializer, Serialize};
use std::fmt;
use std::ops::{Add, Sub};
use std::time::Duration;

/// A time on a broker's monotonic clock, in nanoseconds since its host's start. The host may slow
/// or pause the clock, but it never runs backwards.
///
/// Arithmetic saturates at [`Instant::NEVER`], because the largest value of an interval is Kafka's
/// way to turn a check off.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Instant(pub u64);

impl Instant {
    /// The time of the host's start.
    pub const ZERO: Instant = Instant(0);

    /// The latest time, 584 years after the start. No clock reaches it.
    pub const NEVER: Instant = Instant(u64::MAX);

    /// The time this many milliseconds after the start.
    pub const fn from_millis(milliseconds: u64) -> Instant {
        Instant(milliseconds.saturating_mul(1_000_000))
    }

    /// Milliseconds since the start, rounded down.
    pub fn as_millis(self) -> u64 {
        self.0 / 1_000_000
    }

    /// The time since `earlier`; zero if that is not earlier.
    pub fn duration_since(self, earlier: Instant) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// The earliest time after the current step.
    pub fn just_after(self) -> Instant {
        Instant(self.0.saturating_add(1_000))
    }

    /// This time plus milliseconds.
    pub fn plus_millis(self, milliseconds: u64) -> Instant {
        Instant(self.0.saturating_add(Instant::from_millis(milliseconds).0))
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;
    fn add(self, rhs: Duration) -> Instant {
        let nanoseconds = u64::try_from(rhs.as_nanos()).unwrap_or(u64::MAX);
        Instant(self.0.saturating_add(nanoseconds))
    }
}

impl Sub<Instant> for Instant {
    type Output = Duration;
    fn sub(self, rhs: Instant) -> Duration {
        self.duration_since(rhs)
    }
}

impl fmt::Debug for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}", self.0 / 1_000_000_000, self.0 % 1_000_000_000 / 1_000)
    }
}

impl fmt::Display for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}", self.0 / 1_000_000_000, self.0 % 1_000_000_000 / 1_000)
    }
}

/// Wall time in milliseconds since the Unix epoch, for record timestamps. It may be skewed, and may
/// jump.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct WallTime(pub i64);

/// A static text. (An alias, because serde treats a `&str` as borrowed from its input.)
pub type StaticStr = &'static str;

/// Reads such a text from a file. It stays allocated until the program ends: only for bounded files
/// that are read once.
///
/// # Errors
/// If the text cannot be read.
pub fn deserialize_static_str<'de, D: Deserializer<'de>>(from: D) -> Result<StaticStr, D::Error> {
    String::deserialize(from).map(|text| &*text.leak())
}

/// A broker's next timer, with a reason for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Wake {
    pub at: Instant,
    /// The reason, such as "election timeout".
    #[serde(deserialize_with = "deserialize_static_str")]
    #[serde(rename = "why")]
    pub reason: StaticStr,
}

impl Wake {
    /// The earlier of two timers.
    pub fn earlier(a: Option<Wake>, b: Option<Wake>) -> Option<Wake> {
        match (a, b) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_beyond_the_range_of_the_clock_is_never() {
        let now = Instant::from_millis(5);
        let longest_interval_ms = i64::MAX.cast_unsigned();

        assert_eq!(now.plus_millis(7), Instant::from_millis(12));
        assert_eq!(now.plus_millis(longest_interval_ms), Instant::NEVER);
        assert_eq!(now + Duration::MAX, Instant::NEVER);
        assert_eq!(Instant::from_millis(longest_interval_ms), Instant::NEVER);
        assert_eq!(Instant::NEVER.just_after(), Instant::NEVER);
    }
}
