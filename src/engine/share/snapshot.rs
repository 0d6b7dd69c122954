//! The state of the records that share groups read, for people.

use kafkarium_base::groups::ShareRecordRange;
use kafkarium_protocol::ids::PartitionId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A partition with its state in a share group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharePartitionSnapshot {
    pub group: Arc<str>,
    pub partition: PartitionId,
    /// The first unfinished record.
    pub start: i64,
    /// The offset after the last record that was ever delivered.
    pub end: i64,
    /// How many records members have accepted since this broker became the leader.
    #[serde(default)]
    pub acknowledged: u64,
    /// How many records were rejected, or delivered too often, since then.
    #[serde(default)]
    pub archived: u64,
    /// The maximum number of deliveries of a record.
    #[serde(default)]
    pub delivery_limit: i16,
    /// The states of the records between, in order; only the first ranges if there are very many.
    #[serde(rename = "stretches")]
    pub ranges: Vec<ShareRecordRange>,
}

/// The progress of a share group in a partition, as its coordinator has stored it. A leader forgets
/// a partition without members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharePartitionProgressSnapshot {
    pub group: Arc<str>,
    pub partition: PartitionId,
    /// The first unfinished record.
    pub start: i64,
    /// The number of finished records from there on.
    pub finished: i64,
}
