//! The committed decisions of the controller, from the broker that has applied most of the
//! metadata, for the rules about ISR, ELR and leaders. (A controller that is cut off can still act
//! as one for a while.)

use crate::world::{SimStepOutcome, World};
use kafkarium_engine::controller::image::{MetadataDelta, MetadataImage, TopicImage};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::sync::Arc;

/// What a step has changed in the newest metadata.
pub(super) struct MetadataChange {
    pub before: Arc<MetadataImage>,
    pub delta: MetadataDelta,
}

/// The newest metadata that any broker has applied.
#[derive(Debug, Clone, Default)]
pub(crate) struct NewestAppliedMetadata {
    image: Arc<MetadataImage>,
}

impl NewestAppliedMetadata {
    /// Adopts the metadata of the broker that took a step, if it is newer. Returns what has
    /// changed.
    pub(super) fn update(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Option<MetadataChange> {
        let running =
            || world.nodes[&outcome.stepped?].broker.as_ref().map(|broker| broker.metadata_image());
        let image = outcome.last_metadata.as_ref().or_else(running)?;
        if image.end_offset <= self.image.end_offset {
            return None;
        }
        let delta = MetadataImage::diff(&self.image, image);
        Some(MetadataChange {
            before: std::mem::replace(&mut self.image, Arc::clone(image)),
            delta,
        })
    }

    /// The partitions that are new or have another state after a change.
    pub(super) fn changed_partitions<'a>(
        &'a self,
        change: &'a MetadataChange,
    ) -> impl Iterator<Item = (PartitionId, &'a TopicImage, &'a PartitionState)> {
        change.delta.partitions.iter().filter_map(|id| {
            let topic = self.image.topics.get(&id.topic)?;
            Some((*id, &**topic, topic.partition(id.partition)?))
        })
    }

    pub(crate) fn image(&self) -> &MetadataImage {
        &self.image
    }

    pub(crate) fn partition(&self, id: PartitionId) -> Option<&PartitionState> {
        self.image.partition(id)
    }

    /// Whether a broker is in the ISR or the ELR of a partition: it may be made the leader.
    pub(crate) fn is_in_isr_or_elr(&self, id: PartitionId, broker: BrokerId) -> bool {
        self.partition(id)
            .is_some_and(|state| state.isr.contains(&broker) || state.elr.contains(&broker))
    }
}
