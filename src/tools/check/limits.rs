//! The limits that the scenarios keep to, and by which the diagnosis judges their coverage.

/// Longer than the clients' default interval of automatic commits, 5 s, and than their heartbeat
/// interval.
pub(crate) const COMMIT_INTERVAL_MS: u64 = 6_500;
/// The most output topics that get a fault of their own.
pub(crate) const TARGET_TOPICS_MAX: usize = 8;
