//! LeaderCandidateCompleteness: every replica that can become the leader, so every member of the
//! ISR or the ELR, has all committed records (`LeaderCandidateCompleteness` of the KIP-966 model).
//! StrongIsr checks the ISR when a record is committed; this rule checks the ELR, new members of
//! the ISR, and both after a truncation. A broker that has lost unsynced data is exempt until it is
//! back, because it then registers as unclean.

use crate::check::InvariantViolation;
use crate::check::committed_metadata::{MetadataChange, NewestAppliedMetadata};
use crate::check::history::{CommittedBatchHistory, SimNewlyCommittedBatches};
use crate::check::strong_isr::StrongIsrChecker;
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::{EventKind, TruncationReason};

const RULE: &str = "LeaderCandidateCompleteness";

/// Checks the ELR after a commit, the new members of an ISR, and a replica that has truncated its
/// log.
pub(super) fn check(
    metadata: &NewestAppliedMetadata,
    history: &CommittedBatchHistory,
    strong_isr: &StrongIsrChecker,
    world: &World,
    outcome: &SimStepOutcome,
    new_commits: &[SimNewlyCommittedBatches],
    change: Option<&MetadataChange>,
) -> Result<(), InvariantViolation> {
    for SimNewlyCommittedBatches { partition, leader, .. } in new_commits {
        let Some(state) = metadata.partition(*partition) else { continue };
        let end = history.end_offset(*partition);
        for member in &state.elr {
            if strong_isr.lost_power_since_join(world, *partition, *member) {
                continue;
            }

            let own_end =
                world.nodes[member].disk.partition_log(*partition).map_or(0, |log| log.end_offset);
            if own_end < end {
                let what = format!(
                    "{partition}: broker {leader} has committed up to {end}; broker {member} in \
                     the ELR has up to {own_end}"
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }
    }

    if let Some(change) = change {
        check_new_isr_members(metadata, change, history, strong_isr, world)?;
    }

    let Some(id) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        let EventKind::Truncated { partition, from, to, reason } = event.kind else { continue };
        let end = history.end_offset(partition);
        if to < end.min(from) && metadata.is_in_isr_or_elr(partition, id) {
            let cause = match reason {
                TruncationReason::DivergingEpoch => "a diverging epoch",
                TruncationReason::OutOfRange => "an offset out of range",
                TruncationReason::Snapshot => "a snapshot",
                TruncationReason::Damaged => "damage",
            };
            let what = format!(
                "{partition}: broker {id} may be made the leader and cut its log from {from} to \
                 {to} because of {cause}, although {end} is committed"
            );
            return Err(InvariantViolation::new(RULE, what));
        }
    }
    Ok(())
}

/// Checks that each replica which has just joined an ISR has all committed records.
fn check_new_isr_members(
    metadata: &NewestAppliedMetadata,
    change: &MetadataChange,
    history: &CommittedBatchHistory,
    strong_isr: &StrongIsrChecker,
    world: &World,
) -> Result<(), InvariantViolation> {
    for (id, _, state) in metadata.changed_partitions(change) {
        let old = change.before.partition(id).map_or(&[][..], |old| &old.isr);
        let end = history.end_offset(id);
        let joined = state.isr.iter().filter(|member| {
            !old.contains(member) && !strong_isr.lost_power_since_join(world, id, **member)
        });

        for member in joined {
            let own_end =
                world.nodes[member].disk.partition_log(id).map_or(0, |log| log.end_offset);
            if own_end < end {
                let what = format!(
                    "{id}: broker {member} joins the ISR with records up to {own_end}; {end} is \
                     committed"
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }
    }
    Ok(())
}
