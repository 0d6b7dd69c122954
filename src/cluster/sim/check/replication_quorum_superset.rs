//! ReplicationQuorumSuperset: before a leader advances the high watermark it waits for its maximal
//! ISR, which includes every replica that the controller counts as in sync
//! (`ReplicationQuorumSuperset` of the KIP-966 model). Checked when a high watermark or the
//! metadata has changed.

use super::list_or_none;
use crate::check::InvariantViolation;
use crate::check::committed_metadata::NewestAppliedMetadata;
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::{BrokerSnapshotScope, EventKind, ReplicaRole};
use kafkarium_protocol::ids::{BrokerId, PartitionId};

const RULE: &str = "ReplicationQuorumSuperset";

pub(super) fn check(
    metadata: &NewestAppliedMetadata,
    world: &World,
    outcome: &SimStepOutcome,
    metadata_changed: bool,
) -> Result<(), InvariantViolation> {
    if metadata_changed {
        for (id, _, state) in metadata.image().partitions() {
            if let Some(leader) = state.leader {
                check_leader(metadata, world, leader, id)?;
            }
        }
    }

    let Some(leader) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        if let EventKind::HighWatermark { partition, .. } = event.kind {
            check_leader(metadata, world, leader, partition)?;
        }
    }
    Ok(())
}

fn check_leader(
    metadata: &NewestAppliedMetadata,
    world: &World,
    leader: BrokerId,
    id: PartitionId,
) -> Result<(), InvariantViolation> {
    let node = &world.nodes[&leader];
    let Some(state) = metadata.partition(id) else { return Ok(()) };
    let Some(broker) = &node.broker else { return Ok(()) };

    let scope =
        BrokerSnapshotScope { partitions: Some(vec![id]), ..BrokerSnapshotScope::default() };
    for replica in broker.replica_manager().snapshot(&scope) {
        let is_this_term =
            replica.role == ReplicaRole::Leader && replica.leader_epoch == state.leader_epoch;
        let left_out = state.isr.iter().find(|member| !replica.maximal_isr.contains(member));
        if is_this_term && let Some(member) = left_out {
            let legacy = format!(
                "{id}: the controller counts {:?} as in sync, leader {leader} waits for {:?} and \
                 not for {member}",
                state.isr, replica.maximal_isr
            );
            let what = format!(
                "{id}: the controller counts {} as in sync, but leader {leader} waits for {} and \
                 not for {member}",
                list_or_none(&state.isr),
                list_or_none(&replica.maximal_isr)
            );
            return Err(InvariantViolation::new(RULE, what).with_legacy_what(legacy));
        }
    }
    Ok(())
}
