//! The result of the rules that the observer checks.

use kafkarium_base::time::{StaticStr, deserialize_static_str};
use serde::{Deserialize, Serialize};

/// The rules that are checked on every cluster.
pub const RULE_NAMES: [&str; 4] =
    ["ElectionSafety", "HighWatermarkMonotonic", "LeaderInIsr", "ValidIsrAndElr"];

/// The result of the rules that every Kafka cluster keeps, as far as the reports of brokers show
/// it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InvariantVerdict {
    /// The first violation that was seen.
    pub broken: Option<ObservedInvariantViolation>,
    /// Since when events are missing, so that violations may have gone unseen.
    pub unknown_since_ms: Option<u64>,
}

/// A rule that is broken, by a bug of the brokers or by more damage than Kafka survives.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedInvariantViolation {
    /// Its name in the literature.
    #[serde(deserialize_with = "deserialize_static_str")]
    pub rule: StaticStr,
    /// The violation.
    pub what: String,
    /// When it was seen.
    pub at_ms: u64,
}
