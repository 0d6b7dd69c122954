//! CommitInOwnEpoch: a leader of the metadata quorum commits by counting replicas only up to a
//! record of its own epoch; older records are committed with it (Raft §5.4.2 and its figure 8).
//! Without this rule a record can be lost only with a third leader that never had it, so this
//! checks the rule itself.

use crate::check::InvariantViolation;
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::LogId;

pub(super) fn check(world: &World, outcome: &SimStepOutcome) -> Result<(), InvariantViolation> {
    let Some(id) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        let EventKind::MetadataCommitted { offset, .. } = event.kind else { continue };
        let node = &world.nodes[&id];
        let (Some(broker), Some(log)) = (&node.broker, node.disk.log(LogId::METADATA)) else {
            continue;
        };
        let Some(last) = log.batches.get(log.batch_index(offset - 1)) else { continue };

        let epoch = last.header.leader_epoch;
        let own_epoch = broker.quorum().epoch();
        if epoch != own_epoch && broker.quorum().is_leader() {
            let what = format!(
                "broker {id}, leader in epoch {own_epoch}, commits up to {offset} by a record of \
                 epoch {epoch}"
            );
            return Err(InvariantViolation::new("CommitInOwnEpoch", what));
        }
    }
    Ok(())
}
