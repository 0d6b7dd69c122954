//! Names of partitions: `orders-0`.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Whether a topic is Kafka's own, or its metadata log. A user's topic can begin with two
/// underscores too.
pub fn is_internal(topic: &str) -> bool {
    kafkarium_protocol::topic_names::is_internal(topic) || topic == "__cluster_metadata"
}

/// The name of a partition, `orders-0`, or of a topic whose partitions share one row.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PartitionName {
    /// The topic's name.
    pub topic: Arc<str>,
    /// The partition's number, from 0; negative: all partitions of the topic.
    pub partition: i32,
}

impl PartitionName {
    /// The partition `partition` of `topic`.
    pub fn new(topic: &str, partition: i32) -> PartitionName {
        PartitionName { topic: Arc::from(topic), partition }
    }

    /// All partitions of a topic: this name sorts before theirs.
    pub fn all_of_topic(topic: &Arc<str>) -> PartitionName {
        PartitionName { topic: Arc::clone(topic), partition: -1 }
    }

    /// Whether it means all partitions of the topic.
    pub fn is_all_of_topic(&self) -> bool {
        self.partition < 0
    }

    /// Whether the topic is internal.
    pub fn is_internal(&self) -> bool {
        is_internal(&self.topic)
    }
}

impl fmt::Display for PartitionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_all_of_topic() {
            f.write_str(&self.topic)
        } else {
            write!(f, "{}-{}", self.topic, self.partition)
        }
    }
}
