//! Terms of consumer, share and Streams groups that brokers and their observers share.

use crate::time::Instant;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The group type of share groups.
pub const SHARE_GROUP_TYPE: &str = "share";
/// The group type of Streams groups.
pub const STREAMS_GROUP_TYPE: &str = "streams";
/// The types of groups, as in ListGroups, that are not consumer groups.
pub const NON_CONSUMER_GROUP_TYPES: [&str; 2] = [SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE];

/// A group's lag in a partition, in records: from its committed offset to the high watermark. 0 if
/// the log was truncated below the committed offset.
pub fn lag(committed: i64, high_watermark: i64) -> u64 {
    u64::try_from(high_watermark.saturating_sub(committed)).unwrap_or(0)
}

/// The state of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ShareRecordState {
    /// It can be delivered to a member.
    Available,
    /// A member has acquired it.
    Acquired,
    /// A member has accepted it.
    Acknowledged,
    /// It was rejected, or delivered too often.
    Archived,
}

/// Adjacent records with the same state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareRecordRange {
    /// The first offset.
    pub first: i64,
    pub last: i64,
    /// Their state.
    pub state: ShareRecordState,
    /// How often they were delivered.
    pub deliveries: i16,
    /// The member that has acquired them.
    pub member: Option<Arc<str>>,
    /// When its lock expires.
    pub until: Option<Instant>,
}
