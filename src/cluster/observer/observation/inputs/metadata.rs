//! Applies new metadata to the observer's partitions.

use super::super::Observer;
use super::super::partition::ObservedPartition;
use super::partitions::UNCOMMITTED_MAX_MS;
use crate::rules;
use kafkarium_engine::controller::configs;
use kafkarium_engine::controller::image::{MetadataImage, TopicImage};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_view::{PartitionName, TimelineEventKind};
use std::sync::Arc;

/// The size of the ISR that a write with `acks=all` needs, if `min.insync.replicas` has this value.
fn effective_min_isr(state: &PartitionState, configured: i32, is_unlimited: bool) -> u32 {
    let required = if is_unlimited {
        u32::try_from(configured).ok()
    } else {
        u32::try_from(state.effective_min_isr(configured)).ok()
    };
    required.unwrap_or(1)
}

impl Observer {
    /// Adopts the metadata that a broker had when its process ended, if no snapshot has brought it.
    /// After a failure of all brokers, none will.
    pub fn apply_last_metadata(&mut self, image: &Arc<MetadataImage>) {
        if self.metadata.is_older_than(image) {
            self.set_metadata_image(Arc::clone(image));
        }
    }

    /// Replaces the metadata, and updates what depends on it.
    pub(in crate::observation) fn replace_image(&mut self, newest: &Arc<MetadataImage>) {
        let before = self.metadata.image();
        let delta = MetadataImage::diff(before, newest);
        if !self.host.is_attached() {
            let result =
                rules::check_metadata_change(&self.host.setup().cluster, before, newest, &delta);
            self.rules.record_result(result, &mut self.timeline);
        }
        self.record_metadata_changes(newest, &delta);
        self.metadata.set_image(Arc::clone(newest));

        for (id, topic) in &delta.removed_topics {
            self.remove_topic(*id, topic, newest);
        }
        // Not only the removed topics: one that was created and deleted between two snapshots is in
        // no image.
        self.rules.forget_deleted_topics(newest);
        self.clients.traffic_mut().forget_deleted_topics(newest);

        // Consecutive partitions of a topic share one look-up of its setting.
        let mut last_min_isr: Option<(&str, i32)> = None;
        for id in &delta.partitions {
            let Some(topic) = newest.topics.get(&id.topic) else { continue };
            let Some(state) = topic.partition(id.partition) else {
                self.partitions.remove_partition(*id);
                self.outages.end(*id, self.timeline.now_ms(), self.timeline.events_mut());
                continue;
            };
            let configured = match last_min_isr {
                Some((name, configured)) if name == topic.name => configured,
                _ => configs::min_insync_replicas(newest, &self.host.setup().cluster, &topic.name),
            };
            last_min_isr = Some((&topic.name, configured));
            let min_isr =
                effective_min_isr(state, configured, self.partitions.has_unlimited_min_isr);
            self.apply_partition_state(*id, &topic.name, state.clone(), min_isr);
        }

        if !delta.configs.is_empty() {
            self.refresh_min_isr(newest);
        }
        self.changes.record_state_change();
    }

    /// Removes the partitions of a deleted topic, and ends their problems.
    fn remove_topic(&mut self, id: TopicId, topic: &TopicImage, newest: &MetadataImage) {
        let now_ms = self.timeline.now_ms();
        self.partitions.remove_topic(id);

        for number in topic.partitions.keys() {
            let partition = PartitionId::new(id, *number);
            for kind in [TimelineEventKind::LeaderLost, TimelineEventKind::HighWatermarkStalled] {
                self.timeline.events_mut().end_for_partition(kind, partition, now_ms);
            }
            self.outages.end(partition, now_ms, self.timeline.events_mut());
            for broker in newest.brokers.keys() {
                self.brokers.disk_losses_mut().clear(*broker, partition);
            }
        }

        self.outages.longest.forget(id);
        self.metadata.record_deleted_topic(topic.name.clone());
    }

    fn apply_partition_state(
        &mut self,
        id: PartitionId,
        topic: &str,
        state: PartitionState,
        min_isr: u32,
    ) {
        let at_ms = self.timeline.now_ms();
        let Some(known) = self.partitions.get(id) else {
            let name = PartitionName::new(topic, id.partition);
            self.partitions.add(ObservedPartition::new(id, name, state, min_isr, at_ms));
            // It is added as healthy. The update finds its real severity.
            self.update_partition(id, |_| Some(()));
            return;
        };

        // A new ISR dates from the controller's decision, unless that had to wait for a majority.
        let changed_ms = match known.isr_change {
            Some(change)
                if known.state.isr != state.isr && at_ms < change.at_ms + UNCOMMITTED_MAX_MS =>
            {
                change.at_ms
            }
            _ => at_ms,
        };

        let liveness = self.brokers.liveness().clone();
        let deposed = self.update_partition_at(id, changed_ms, |partition| {
            partition.min_isr = min_isr;
            Some(partition.apply_state(at_ms, state, &liveness))
        });
        self.record_leader_change(id, deposed.flatten(), at_ms);
    }

    /// Updates all partitions after a change of settings, because a default of the cluster applies
    /// to every topic.
    pub(in crate::observation) fn refresh_min_isr(&mut self, image: &MetadataImage) {
        for topic in image.topics.values() {
            let configured =
                configs::min_insync_replicas(image, &self.host.setup().cluster, &topic.name);
            for (number, state) in &topic.partitions {
                let min_isr =
                    effective_min_isr(state, configured, self.partitions.has_unlimited_min_isr);
                self.update_partition(PartitionId::new(topic.id, *number), |partition| {
                    let has_changed = partition.min_isr != min_isr;
                    partition.min_isr = min_isr;
                    has_changed.then_some(())
                });
            }
        }
    }
}
