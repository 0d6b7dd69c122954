//! Terms of consumer, share and Streams groups that brokers and their observers share.

use crate::time::Instant;
use serde::{Deserialize, Serialize};
use std::ops::Range;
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

/// What a partition without a committed offset means for a group that subscribes to its topic,
/// whether or not a member is assigned to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LagWithoutCommit {
    /// The partition has no records, and so no lag.
    NoRecords,
    /// A consumer has begun after its last record.
    BegunAtEnd,
    /// Records may be unread, so the lag of the other partitions is only a lower bound.
    Unknown,
}

impl LagWithoutCommit {
    /// `records` reaches from the log start offset to the high watermark, if those are known.
    /// `start_offset` finds where the group's consumer has begun.
    pub fn of(
        records: Option<Range<i64>>,
        start_offset: impl FnOnce() -> Option<i64>,
    ) -> LagWithoutCommit {
        let Some(records) = records else { return LagWithoutCommit::Unknown };
        if records.is_empty() {
            LagWithoutCommit::NoRecords
        } else if start_offset() >= Some(records.end) {
            LagWithoutCommit::BegunAtEnd
        } else {
            LagWithoutCommit::Unknown
        }
    }
}

/// This many characters at the end of a member id distinguish members with the same name.
const MEMBER_ID_END_CHARS: usize = 4;

/// What people call a member: `kafkajs …7540`. `name` is its instance id, or else its client id.
pub fn member_label(name: &str, member_id: &str) -> String {
    let first = member_id.char_indices().rev().nth(MEMBER_ID_END_CHARS - 1);
    let end = &member_id[first.map_or(0, |(at, _)| at)..];
    if name.is_empty() { format!("…{end}") } else { format!("{name} …{end}") }
}

/// The text after the ellipsis of `…7540`, also as ASCII screens and plain mode write it.
pub fn parse_member_id_end(word: &str) -> Option<&str> {
    let end = ["…", "...", "~"].into_iter().find_map(|ellipsis| word.strip_prefix(ellipsis))?;
    (!end.is_empty()).then_some(end)
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedMember {
    pub id: Arc<str>,
    /// Its instance id, or else its client id. Empty until it has joined.
    pub name: Arc<str>,
}

impl NamedMember {
    /// Whether a text is its [`member_label`], or one of the two parts of that.
    pub fn is_called(&self, text: &str) -> bool {
        let rest = text.strip_prefix(&*self.name).unwrap_or(text).trim_start();
        (!text.is_empty() && *text == *self.name)
            || parse_member_id_end(rest).is_some_and(|end| self.id.ends_with(end))
    }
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
