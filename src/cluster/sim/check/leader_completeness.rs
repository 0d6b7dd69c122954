//! LeaderCompleteness: a new leader has every record that was committed in earlier epochs
//! (`LeaderCompleteness` of the KIP-966 model). A broker that learns late about an epoch that has
//! ended need not have later records. Unclean elections break the rule by design, so runs that
//! allow them do not check it.

use crate::check::history::SimCommittedBatch;
use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;

/// Checks the log of each partition whose leader the broker of this step has just become.
pub(super) fn check(
    history: &CommittedBatchHistory,
    world: &World,
    outcome: &SimStepOutcome,
) -> Result<(), InvariantViolation> {
    let Some(leader) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        let EventKind::BecameLeader { partition, leader_epoch, .. } = event.kind else { continue };
        let committed = history.batches(partition);
        let Some(log) = world.nodes[&leader].disk.partition_log(partition) else {
            if committed.is_empty() {
                continue;
            }
            let what = format!("broker {leader} leads {partition} and has no log of it");
            return Err(InvariantViolation::new("LeaderCompleteness", what));
        };

        let is_required = |batch: &&SimCommittedBatch| {
            batch.committed_in < leader_epoch && batch.header.base_offset >= log.start_offset
        };
        for batch in committed.iter().filter(is_required) {
            if !history.is_in_log(partition, Some(log), batch) {
                let what = format!(
                    "broker {leader} leads {partition} in epoch {leader_epoch} without the \
                     committed record at {} of epoch {}",
                    batch.header.base_offset, batch.header.leader_epoch
                );
                return Err(InvariantViolation::new("LeaderCompleteness", what));
            }
        }
    }
    Ok(())
}
