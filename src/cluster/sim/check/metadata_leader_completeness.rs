//! MetadataLeaderCompleteness: a new leader of the metadata quorum has every record that was
//! committed in earlier epochs (Raft, figure 3: Leader Completeness; `LeaderHasAllAckedValues` of
//! the KRaft models). A suspended candidate can learn late that it was elected, when later leaders
//! have more records.

use crate::check::InvariantViolation;
use crate::check::metadata_prefix::MetadataPrefixChecker;
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::{EventKind, QuorumRole};
use kafkarium_protocol::ids::LogId;

pub(super) fn check(
    committed: &MetadataPrefixChecker,
    world: &World,
    outcome: &SimStepOutcome,
) -> Result<(), InvariantViolation> {
    let Some(id) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        let EventKind::QuorumRole { to: QuorumRole::Leader, epoch, .. } = event.kind else {
            continue;
        };

        let log = world.nodes[&id].disk.log(LogId::METADATA);
        let start = log.map_or(0, |log| log.start_offset);
        for (offset, batch_epoch, crc) in committed.committed_since(start, epoch) {
            let found = log.and_then(|log| log.batches.get(log.batch_index(offset)));
            let is_there = found.is_some_and(|batch| {
                (batch.header.base_offset, batch.header.leader_epoch, batch.header.crc)
                    == (offset, batch_epoch, crc)
            });
            if !is_there {
                let what = format!(
                    "broker {id} leads the quorum in epoch {epoch} without the committed record \
                     at {offset} of epoch {batch_epoch}"
                );
                return Err(InvariantViolation::new("MetadataLeaderCompleteness", what));
            }
        }
    }
    Ok(())
}
