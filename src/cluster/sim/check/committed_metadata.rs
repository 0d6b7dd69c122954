//! The committed decisions of the controller, from the broker that has applied most of the
//! metadata, for the rules about ISR, ELR and leaders. (A controller that is cut off can still act
//! as one for a while.)

use crate::world::{SimStepOutcome, World};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::sync::Arc;

/// The newest metadata that any broker has applied.
#[derive(Debug, Clone, Default)]
pub(crate) struct NewestAppliedMetadata {
    image: Arc<MetadataImage>,
}

impl NewestAppliedMetadata {
    /// Adopts the metadata of the broker that took a step, if it is newer. Returns the metadata
    /// before.
    pub(super) fn update(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Option<Arc<MetadataImage>> {
        let running =
            || world.nodes[&outcome.stepped?].broker.as_ref().map(|broker| broker.metadata_image());
        let image = outcome.last_metadata.as_ref().or_else(running)?;
        if image.end_offset <= self.image.end_offset {
            return None;
        }
        Some(std::mem::replace(&mut self.image, Arc::clone(image)))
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
