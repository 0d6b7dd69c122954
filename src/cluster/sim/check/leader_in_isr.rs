//! LeaderInIsr (`observer/rules/leader_in_isr.rs`): checked for every partition after each decision
//! of the controller.

use crate::check::InvariantViolation;
use crate::check::committed_metadata::NewestAppliedMetadata;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_observer::rules::leader_in_isr::check;

pub(super) fn check_partitions(
    metadata: &NewestAppliedMetadata,
    before: &MetadataImage,
) -> Result<(), InvariantViolation> {
    let mut partitions = metadata.image().partitions();
    partitions
        .try_for_each(|(id, topic, state)| check(&topic.name, id, before.partition(id), state))
}
