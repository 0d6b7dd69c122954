//! Decides whether new settings of a topic can delete records that the old ones keep.
//!
//! Not here: the present values, which only a host knows.

/// The settings that decide which records a topic keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    deletes: bool,
    compacts: bool,
    max_age_ms: u64,
    max_bytes: u64,
}

impl Retention {
    /// The predicted effect of a change that deletes more records.
    pub const DELETES_RECORDS: &str = "Records beyond the new limit are then deleted for good.";
    /// The predicted effect of any other change.
    pub const KEEPS_RECORDS: &str = "Records stay at least as long as before.";

    /// Reads the settings of a topic by their names; `None` if one is unknown or invalid.
    pub fn from_settings<'a>(value_of: impl Fn(&str) -> Option<&'a str>) -> Option<Retention> {
        // A negative value means no limit.
        let limit = |name| {
            Some(u64::try_from(value_of(name)?.trim().parse::<i64>().ok()?).unwrap_or(u64::MAX))
        };
        let policies: Vec<&str> = value_of("cleanup.policy")?.split(',').map(str::trim).collect();
        policies.iter().all(|policy| matches!(*policy, "delete" | "compact" | "")).then_some(
            Retention {
                deletes: policies.contains(&"delete"),
                compacts: policies.contains(&"compact"),
                max_age_ms: limit("retention.ms")?,
                max_bytes: limit("retention.bytes")?,
            },
        )
    }

    /// Whether these settings add a cleanup policy, or lower a limit that applies.
    pub fn deletes_more_than(self, before: Retention) -> bool {
        let is_lower = self.max_age_ms < before.max_age_ms || self.max_bytes < before.max_bytes;
        (self.compacts && !before.compacts) || (self.deletes && (is_lower || !before.deletes))
    }
}
