//! The data of the scene, the picture of a topic with its clients: a few partitions, the messages
//! that move records, and the layers.
//!
//! Not here: the layout and the painters (`tui/scene`).

use super::{BrokerId, ClusterView, PartitionDetailView, PipelineGraph};
use kafkarium_protocol::ids::TopicId;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The most partitions in a scene.
pub const SCENE_PARTITIONS_MAX: i32 = 12;
/// The most records of a log whose values a scene shows.
pub const SCENE_VALUES_MAX: i64 = 64;
/// The most records that only some replicas have for whose values older records leave the scene.
pub const SCENE_DIFFERING_VALUES_MAX: i64 = 8;

/// The requested partition and its neighbours.
#[derive(Debug, Clone, PartialEq)]
pub struct SceneTopicView {
    pub id: TopicId,
    /// How many partitions the topic has.
    pub partition_count: usize,
    /// By number. Each has the time at which its leader took over from another
    /// broker, if that was observed.
    pub partitions: Vec<(PartitionDetailView, Option<u64>)>,
    /// The replicas that still act as leaders although they were replaced, by partition and broker.
    pub old_leaders: Vec<(i32, BrokerId)>,
    /// The values of records by partition, broker and offset. Only a simulated cluster has them,
    /// for short texts in a short log or where the logs differ.
    pub values: BTreeMap<(i32, BrokerId, i64), String>,
}

impl SceneTopicView {
    /// A topic that does not exist yet. No other one lacks partitions.
    pub fn missing() -> SceneTopicView {
        SceneTopicView {
            id: TopicId::NONE,
            partition_count: 0,
            partitions: Vec::new(),
            old_leaders: Vec::new(),
            values: BTreeMap::new(),
        }
    }
}

impl ClusterView {
    /// The pipelines, unless they only name the clients of the scene below the groups of the
    /// Cluster screen. That scene depends on the free rows of a terminal, and the findings and the
    /// headline must not.
    pub fn pipelines_for_findings(&self) -> Option<&PipelineGraph> {
        if self.scene.is_some() && self.group_summaries.is_some() {
            return None;
        }
        self.pipelines.as_deref()
    }
}

/// A cell of the scene that stands for records. The simulator compares it with the logs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SceneLogCell {
    pub broker: BrokerId,
    pub partition: i32,
    pub offsets: Range<i64>,
    pub state: SceneRecordState,
}

/// What the symbol of a cell says about the last of its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SceneRecordState {
    /// The replica has it, and some leader has committed it.
    Committed,
    /// The replica has it.
    Uncommitted,
    /// The replica has it, and the leader does not.
    Diverged,
    /// The leader has it, and the replica does not.
    Missing,
    /// The replica has just dropped it.
    Truncated,
}

/// A term that the scene shows only on request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum SceneLayer {
    Offsets,
    Isr,
    HighWatermark,
    Epoch,
}

impl SceneLayer {
    /// In the order in which a beginner learns them.
    pub const ALL: &[SceneLayer] = <SceneLayer as strum::VariantArray>::VARIANTS;

    /// Its word after `focus scene TOPIC`.
    pub fn name(self) -> &'static str {
        match self {
            SceneLayer::Offsets => "offsets",
            SceneLayer::Isr => "isr",
            SceneLayer::HighWatermark => "high-watermark",
            SceneLayer::Epoch => "epoch",
        }
    }
}

/// The part that a message has in the path of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordTrafficKind {
    /// The request of a follower.
    Fetch,
    /// A Produce request, or the response to a fetch that has records.
    Records,
    /// A Produce response without an error.
    Acknowledgement,
}

/// A message that carries, requests or acknowledges records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordTraffic {
    pub kind: RecordTrafficKind,
    /// The name or the id of each topic, and the partition. Empty if they are not known: a fetch
    /// session omits them, and the contents of a large message are not kept.
    pub partitions: Arc<[(Box<str>, TopicId, i32)]>,
}
