//! The metadata that the views show, and the broker that it comes from.
//!
//! Not here: what a change of it means for the partitions (`inputs/metadata`).

use super::brokers::ObservedBrokers;
use kafkarium_command::TopicCommand;
use kafkarium_command::values::{KeyValueArg, ReplicaAssignmentArg};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_engine::observe::BrokerSnapshot;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{TopicSummary, is_internal};
use std::sync::Arc;

/// A broker that is not the controller stops being the source after this time without a snapshot,
/// in milliseconds.
const SOURCE_TIMEOUT_MS: u64 = 1_000;

/// The newest metadata that was adopted.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedMetadata {
    image: Arc<MetadataImage>,
    source: Option<BrokerId>,
    /// The topics that were deleted since the host last asked.
    deleted_topics: Vec<String>,
}

impl ObservedMetadata {
    /// From the fields of a recording.
    pub(crate) fn restore(image: Arc<MetadataImage>, source: Option<BrokerId>) -> ObservedMetadata {
        ObservedMetadata { image, source, deleted_topics: Vec::new() }
    }

    /// A copy without the deleted topics, which only the host needs.
    pub(crate) fn clone_for_recording(&self) -> ObservedMetadata {
        ObservedMetadata::restore(Arc::clone(&self.image), self.source)
    }

    pub(crate) fn image(&self) -> &Arc<MetadataImage> {
        &self.image
    }

    /// The broker whose snapshot had the image; `None` before the first one, and in an attached
    /// cluster.
    pub(crate) fn source(&self) -> Option<BrokerId> {
        self.source
    }

    pub(crate) fn is_older_than(&self, image: &MetadataImage) -> bool {
        (self.image.epoch, self.image.end_offset) < (image.epoch, image.end_offset)
    }

    /// Whether to adopt the metadata of a snapshot: that of the active controller or, while there
    /// is none, the newest of any broker.
    pub(crate) fn should_adopt(
        &self,
        snapshot: &BrokerSnapshot,
        brokers: &ObservedBrokers,
        controller: Option<BrokerId>,
        now_ms: u64,
    ) -> bool {
        if !self.is_older_than(&snapshot.image) {
            return false;
        }

        // Images of one broker share what has not changed, which makes the comparison cheap. So the
        // source changes only for a reason.
        let Some(source) = self.source.filter(|source| brokers.is_up(*source)) else { return true };
        let is_source_late = brokers.get(source).is_none_or(|broker| {
            broker.snapshot_at_ms + SOURCE_TIMEOUT_MS < now_ms && controller != Some(source)
        });
        source == snapshot.broker
            || controller.is_none_or(|controller| controller == snapshot.broker)
            || is_source_late
    }

    pub(crate) fn set_source(&mut self, broker: BrokerId) {
        self.source = Some(broker);
    }

    pub(crate) fn set_image(&mut self, image: Arc<MetadataImage>) {
        self.image = image;
    }

    pub(crate) fn record_deleted_topic(&mut self, name: String) {
        self.deleted_topics.push(name);
    }

    /// The topics that were deleted since the last call.
    pub(crate) fn take_deleted_topics(&mut self) -> Vec<String> {
        std::mem::take(&mut self.deleted_topics)
    }

    /// The commands that create the users' topics as they are, by name.
    pub(crate) fn topic_create_commands(&self) -> Vec<TopicCommand> {
        let own = self.image.topic_ids.keys().filter(|name| !is_internal(name));
        let commands = own.filter_map(|name| {
            let states = &self.image.topic_by_name(name)?.partitions;
            // A reassignment that is not complete does not count.
            let assignment = states.values().map(|state| {
                state.replicas.iter().copied().filter(|id| !state.adding.contains(id)).collect()
            });
            let config =
                self.image.configs.get(&ConfigResource::Topic(name.clone())).into_iter().flatten();

            Some(TopicCommand::Create {
                name: name.clone(),
                partitions: None,
                replicas: None,
                assignment: Some(ReplicaAssignmentArg(assignment.collect())),
                if_not_exists: false,
                config: config
                    .map(|(key, value)| KeyValueArg { key: key.clone(), value: value.clone() })
                    .collect(),
            })
        });
        commands.collect()
    }

    /// At most `limit` topics whose name contains `containing`, by name, internal ones last.
    pub(crate) fn topic_summaries(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        let found = |name: &&String| name.contains(containing);
        let own = self.image.topic_ids.keys().filter(|name| !is_internal(name));
        let internal = self.image.topic_ids.keys().filter(|name| is_internal(name));

        let summary = |name: &String| {
            let partitions = self.image.topic_by_name(name).map(|topic| &topic.partitions);
            let replicas = partitions
                .and_then(|partitions| partitions.values().map(|state| state.replicas.len()).max());
            TopicSummary {
                name: Arc::from(name.as_str()),
                partitions: u32::try_from(partitions.map_or(0, |partitions| partitions.len()))
                    .unwrap_or(u32::MAX),
                replicas: u32::try_from(replicas.unwrap_or(0)).unwrap_or(u32::MAX),
                internal: is_internal(name),
            }
        };
        own.chain(internal).filter(found).take(limit).map(summary).collect()
    }
}
