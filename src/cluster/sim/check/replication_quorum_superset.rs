//! ReplicationQuorumSuperset: before a leader advances the high watermark it waits for its maximal
//! ISR, which includes every replica that the controller counts as in sync
//! (`ReplicationQuorumSuperset` of the KIP-966 model). Checked when a partition's high watermark or
//! its metadata has changed.

use super::list_or_none;
use crate::check::InvariantViolation;
use crate::check::committed_metadata::{MetadataChange, NewestAppliedMetadata};
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

const RULE: &str = "ReplicationQuorumSuperset";
/// A change of the metadata also checks so many other partitions, which are all in a seed's run.
/// That finds a wrong maximal ISR before a high watermark depends on it.
const UNCHANGED_PARTITIONS_MAX: usize = 500;

pub(super) fn check(
    metadata: &NewestAppliedMetadata,
    world: &World,
    outcome: &SimStepOutcome,
    change: Option<&MetadataChange>,
) -> Result<(), InvariantViolation> {
    if let Some(change) = change {
        let first = metadata.image().partitions().take(UNCHANGED_PARTITIONS_MAX);
        for (id, _, state) in first.chain(metadata.changed_partitions(change)) {
            if let Some(leader) = state.leader {
                check_leader(world, leader, id, state)?;
            }
        }
    }

    let Some(leader) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        if let EventKind::HighWatermark { partition, .. } = event.kind
            && let Some(state) = metadata.partition(partition)
        {
            check_leader(world, leader, partition, state)?;
        }
    }
    Ok(())
}

fn check_leader(
    world: &World,
    leader: BrokerId,
    id: PartitionId,
    state: &PartitionState,
) -> Result<(), InvariantViolation> {
    let Some(broker) = &world.nodes[&leader].broker else { return Ok(()) };
    let Some(maximal_isr) = broker.replica_manager().maximal_isr(id, state.leader_epoch) else {
        return Ok(());
    };
    let Some(member) = state.isr.iter().find(|member| !maximal_isr.contains(member)) else {
        return Ok(());
    };

    let what = format!(
        "{id}: the controller counts {} as in sync, but leader {leader} waits for {} and not for \
         {member}",
        list_or_none(&state.isr),
        list_or_none(&maximal_isr)
    );
    Err(InvariantViolation::new(RULE, what))
}
