//! LeaderInIsr (`picture/rules/leader_in_isr.rs`): checked for every partition after each decision of the controller.

use crate::cluster::hosts::sim::check::Violation;
use crate::cluster::hosts::sim::check::committed_metadata::CommittedMetadata;
use crate::common::picture::rules::leader_in_isr::check;
use crate::engine::controller::image::MetadataImage;

pub(super) fn check_partitions(metadata: &CommittedMetadata, before: &MetadataImage) -> Result<(), Violation> {
    let mut partitions = metadata.image().partitions();
    partitions.try_for_each(|(id, topic, state)| check(&topic.name, id, before.partition(id), state))
}
