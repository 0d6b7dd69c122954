//! LeaderInIsr (`observer/rules/leader_in_isr.rs`): checked for every partition that a decision
//! of the controller has changed.

use crate::check::InvariantViolation;
use crate::check::committed_metadata::{MetadataChange, NewestAppliedMetadata};
use kafkarium_observer::rules::leader_in_isr::check;

pub(super) fn check_partitions(
    metadata: &NewestAppliedMetadata,
    change: &MetadataChange,
) -> Result<(), InvariantViolation> {
    let mut partitions = metadata.changed_partitions(change);
    partitions.try_for_each(|(id, topic, state)| {
        check(&topic.name, id, change.before.partition(id), state)
    })
}
