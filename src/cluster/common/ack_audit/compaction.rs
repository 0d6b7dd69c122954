//! Which gaps in a log compaction can explain.

use kafkarium_base::config::ClusterConfig;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::configs::topic_config;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

/// The most damaged ranges that are kept, over all partitions.
const DAMAGED_RANGES_MAX: usize = 1_000;

/// Why logs lack offsets, as far as brokers have reported it. Copies share this.
#[derive(Debug, Clone, Default)]
pub struct KnownGaps {
    /// The offsets that leaders have lost by damage, the oldest report first.
    damaged: Arc<VecDeque<(PartitionId, Range<i64>)>>,
    /// The offset below which any replica has compacted a partition. Followers fetch its gaps, and
    /// they stay when `cleanup.policy` changes.
    cleaned_ends: Arc<BTreeMap<PartitionId, i64>>,
}

impl KnownGaps {
    pub(super) fn add_damage(&mut self, id: PartitionId, offsets: Range<i64>) {
        let ranges = Arc::make_mut(&mut self.damaged);
        if ranges.len() == DAMAGED_RANGES_MAX {
            ranges.pop_front();
        }
        ranges.push_back((id, offsets));
    }

    pub(super) fn is_damaged(&self, id: PartitionId, offset: i64) -> bool {
        self.damaged.iter().any(|(damaged, offsets)| *damaged == id && offsets.contains(&offset))
    }

    pub(super) fn add_compaction(&mut self, id: PartitionId, end: i64) {
        if end > self.cleaned_end(id) {
            Arc::make_mut(&mut self.cleaned_ends).insert(id, end);
        }
    }

    pub(super) fn cleaned_end(&self, id: PartitionId) -> i64 {
        self.cleaned_ends.get(&id).copied().unwrap_or(0)
    }

    /// Forgets the compactions of deleted partitions.
    pub(super) fn retain_partitions(&mut self, exists: impl Fn(&PartitionId) -> bool) {
        if !self.cleaned_ends.keys().all(&exists) {
            Arc::make_mut(&mut self.cleaned_ends).retain(|id, _| exists(id));
        }
    }

    /// Tests whether compaction can explain that a record is missing: its topic is compacted or its
    /// offset has been, and it was not damaged.
    pub fn compaction_test<'a>(
        &'a self,
        image: &'a MetadataImage,
        config: &'a ClusterConfig,
    ) -> impl FnMut(&TopicPartition, i64) -> bool + 'a {
        let mut compacted = CompactedTopics::new(image, config);
        move |partition, offset| {
            let Some(topic) = image.topic_ids.get(&partition.topic) else { return false };
            let id = PartitionId::new(*topic, partition.partition);
            (compacted.contains(*topic) || offset < self.cleaned_end(id))
                && !self.is_damaged(id, offset)
        }
    }
}

/// Finds out which topics are compacted. It resolves the settings of each topic once.
pub(super) struct CompactedTopics<'a> {
    image: &'a MetadataImage,
    config: &'a ClusterConfig,
    known: BTreeMap<TopicId, bool>,
}

impl<'a> CompactedTopics<'a> {
    pub(super) fn new(image: &'a MetadataImage, config: &'a ClusterConfig) -> CompactedTopics<'a> {
        CompactedTopics { image, config, known: BTreeMap::new() }
    }

    pub(super) fn of_broker(broker: &'a Broker) -> CompactedTopics<'a> {
        CompactedTopics::new(broker.metadata_image(), &broker.config().cluster)
    }

    pub(super) fn contains(&mut self, id: TopicId) -> bool {
        *self.known.entry(id).or_insert_with(|| {
            let topic = self.image.topics.get(&id);
            topic.is_some_and(|topic| {
                topic_config(self.image, self.config, &topic.name).cleanup_compact
            })
        })
    }

    /// See [`compacted_end`].
    pub(super) fn compacted_end(&mut self, broker: &Broker, id: PartitionId) -> Option<i64> {
        if self.contains(id.topic) {
            Some(broker.replica_manager().partition_log(id)?.end_offset())
        } else {
            Some(broker.leader_log_cleanup_progress(id)?.clean_end)
        }
    }
}

/// The offset below which compaction may have removed batches from a leader's log. As a follower it
/// may have fetched a log that was compacted further than it has cleaned its own.
pub fn compacted_end(broker: &Broker, id: PartitionId) -> Option<i64> {
    CompactedTopics::of_broker(broker).compacted_end(broker, id)
}
