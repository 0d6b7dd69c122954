//! LeaderInIsr: the leader of a partition is in its ISR (`LeaderInIsr` of the Kafka replication
//! model), and neither its leader epoch nor its partition epoch ever decreases.

use super::{InvariantViolation, list_or_none};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::PartitionId;

pub const RULE: &str = "LeaderInIsr";

/// Checks the new state of a partition against the previous one.
///
/// # Errors
/// The first violation.
pub fn check(
    topic: &str,
    id: PartitionId,
    before: Option<&PartitionState>,
    state: &PartitionState,
) -> Result<(), InvariantViolation> {
    let wrong = |what: String| {
        let violation = InvariantViolation::new(RULE, what);
        Err(violation.with_prefix(&format!("{topic}-{}: ", id.partition)))
    };
    if let Some(leader) = state.leader.filter(|leader| !state.isr.contains(leader)) {
        let isr = list_or_none(&state.isr);
        return wrong(format!("broker {leader} leads and is not in the ISR ({isr})"));
    }
    let now = (state.leader_epoch, state.partition_epoch);
    match before.map(|old| (old.leader_epoch, old.partition_epoch)) {
        Some(old) if now.0 < old.0 || now.1 < old.1 => wrong(format!(
            "the leader epoch and the partition epoch went from {} and {} back to {} and {}",
            old.0, old.1, now.0, now.1
        )),
        _ => Ok(()),
    }
}
