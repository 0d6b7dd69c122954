//! Topics in the console, and the planned replicas of a new topic.
//!
//! Invariants: the rows are those in view, the settings those of one topic, and a placement has
//! only the visible partitions. Counts are exact.
//!
//! Not here: the display, and the valid values of settings (`base::config_table`).

use super::{BrokerId, Measured, PartitionRow, PartitionSeverity, Rate};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The data about topics that the console requests.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicsViewRequest {
    /// Index of the first requested row.
    pub first_row: usize,
    /// How many rows are in view.
    pub row_count: usize,
    /// The topic to show in detail; the first one if it does not exist.
    pub selected: Option<Arc<str>>,
    /// Include internal topics.
    pub internal: bool,
    /// Only topics whose name contains this, ignoring case; a leading `!` inverts. Empty: all.
    pub filter: String,
    pub sort: TopicSort,
    /// The last topic of that order comes first.
    pub is_reversed: bool,
    /// How many samples a history of rates has.
    pub spark_samples: usize,
}

/// An order of topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TopicSort {
    /// Topics that need attention first, internal topics last, then by name.
    #[default]
    WorstFirst,
    Name,
    /// The largest first.
    Size,
    /// The one with the most partitions first.
    Partitions,
    /// The one with the most records a second first.
    Rate,
    /// The one with the most records first.
    Records,
    /// The one in which a group has the largest lag first.
    Lag,
    /// The highest replication factor first.
    Replicas,
    /// The highest `min.insync.replicas` first.
    MinIsr,
}

/// The topics at one moment.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicListView {
    /// The window of rows, in the requested order.
    pub rows: Vec<TopicRow>,
    /// Index of the first of them.
    pub first_row: usize,
    /// How many topics match the filter.
    pub total: usize,
    /// How many topics users have, their partitions, and the bytes of one replica of each.
    pub own: AllTopicsTotals,
    /// The same for internal topics.
    pub internal: AllTopicsTotals,
    /// Index of the topic in detail.
    pub selected_index: usize,
    pub detail: Option<Box<TopicDetail>>,
}

/// Sums over topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AllTopicsTotals {
    pub topics: u32,
    pub partitions: u32,
    /// Bytes in their leaders' logs; `None` if some are not known.
    pub bytes: Option<u64>,
}

/// A topic in a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicRow {
    pub name: Arc<str>,
    /// Kafka's own (`__consumer_offsets`).
    pub internal: bool,
    /// The worst of its partitions.
    pub severity: PartitionSeverity,
    pub partitions: u32,
    /// Replicas of each partition (replication factor).
    pub replicas: u32,
    /// `min.insync.replicas`.
    pub min_isr: u32,
    pub no_leader: u32,
    /// Partitions whose high watermark does not move although records wait above it.
    pub stalled: u32,
    /// Partitions with fewer in-sync replicas than replicas.
    pub under_replicated: u32,
    /// Partitions that move to other brokers.
    pub moving: u32,
    /// Records a second appended by the leaders.
    pub records_per_s: Rate,
    /// Past values of `records_per_s`, one a second, oldest first.
    pub rate_history: Vec<u64>,
    /// Bytes in the leaders' logs, if they are known.
    pub bytes: Option<u64>,
    /// The offsets between the starts of its logs and their high watermarks, if all are known.
    /// Markers and compacted records count.
    pub records: Option<u64>,
    /// The lag of the group that is furthest behind; unknown if no group is known to read it.
    pub lag: Measured,
    /// `cleanup.policy`.
    pub cleanup: String,
    /// How many settings are set on the topic itself.
    pub changed: u32,
    /// Whether the cluster returns its settings: if not, `min_isr`, `cleanup` and `changed` mean
    /// nothing.
    pub has_settings: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicDetail {
    pub row: TopicRow,
    /// Its settings: first those set on the topic, then others that are not defaults, then the
    /// rest, each by name.
    pub settings: Vec<TopicConfigRow>,
}

impl TopicDetail {
    /// The value of a setting; `None` for null and for unknown names.
    pub fn setting_value(&self, name: &str) -> Option<&str> {
        self.settings.iter().find(|setting| setting.name == name)?.value.as_deref()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicConfigRow {
    /// Its name in Kafka.
    pub name: &'static str,
    /// Its value; `None` for null.
    pub value: Option<String>,
    /// Where the value was set.
    pub set_by: TopicConfigSourceView,
    /// Kafka's default.
    pub default: Option<&'static str>,
    pub doc: &'static str,
}

/// Where a value was set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TopicConfigSourceView {
    Topic,
    /// On the brokers, while they run.
    Brokers,
    /// On the brokers, at their start.
    Start,
    /// Nowhere: Kafka's default.
    Default,
}

/// A partition with the committed offsets of the groups that read it.
#[derive(Debug, Clone, PartialEq)]
pub struct PartitionCommittedOffsetsView {
    /// The partition with its replicas.
    pub row: PartitionRow,
    /// Groups with a committed offset in it, by name, each with that offset: it has read all
    /// records below.
    pub groups: Vec<(Arc<str>, i64)>,
    /// The offsets that have belonged to acknowledged records which are lost.
    pub lost_offsets: Vec<std::ops::RangeInclusive<i64>>,
}

/// Requests the planned replicas of partitions that do not exist yet.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlacementPreviewRequest {
    /// How many partitions are in view.
    pub partitions: u32,
    /// Replicas of each.
    pub replicas: u32,
}

/// An example of a placement: the controller chooses the first broker at random.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlacementPreview {
    pub request: PlacementPreviewRequest,
    /// The replicas of each partition, the preferred leader first. Empty where `problem` is not.
    pub rows: Vec<Vec<BrokerId>>,
    /// Kafka's error message if it is impossible.
    pub problem: String,
}
