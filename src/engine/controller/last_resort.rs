//! Chooses the leader of a partition in which no replica is in sync or eligible.
//!
//! Not here: which replicas count as damaged (`damaged/`).

use crate::controller::record::DamagedReplica;
use kafkarium_protocol::ids::BrokerId;
use std::cmp::Reverse;

/// The leader if no replica is in sync or eligible, even if it is absent: the first of `complete`
/// that is not damaged. That is the last leader, which has at least the records of all others that
/// left the ISR, then the replica that left last. Without a complete replica, the damaged one with
/// the most records leads; one without records, only if all are damaged.
pub(super) fn leader_of_last_resort(
    mut complete: impl Iterator<Item = BrokerId>,
    replicas: &[BrokerId],
    damaged: &[DamagedReplica],
) -> Option<BrokerId> {
    let is_damaged = |replica: &BrokerId| damaged.iter().any(|damaged| damaged.broker == *replica);
    if let Some(complete) =
        complete.find(|replica| replicas.contains(replica) && !is_damaged(replica))
    {
        return Some(complete);
    }

    // Among equally long logs, the lowest broker id wins.
    let candidates = damaged.iter().filter(|damaged| replicas.contains(&damaged.broker));
    let best = candidates.max_by_key(|damaged| (damaged.end_offset, Reverse(damaged.broker)))?;
    (best.end_offset >= 0 || replicas.iter().all(is_damaged)).then_some(best.broker)
}

/// The leader if every complete replica has lost all its records: a replica that had left the ISR
/// before. The records that only those had are lost with any leader, so waiting does not help.
pub(super) fn leader_after_total_loss(
    mut complete: impl Iterator<Item = BrokerId>,
    replicas: &[BrokerId],
    damaged: &[DamagedReplica],
    may_lead: &dyn Fn(BrokerId) -> bool,
) -> Option<BrokerId> {
    let has_nothing =
        |broker: BrokerId| damaged.iter().any(|lost| lost.broker == broker && lost.end_offset < 0);
    let are_all_complete_lost =
        complete.next().is_some_and(has_nothing) && complete.all(has_nothing);
    let has_damaged_with_records = damaged.iter().any(|damaged| damaged.end_offset >= 0);
    if !are_all_complete_lost || has_damaged_with_records {
        return None;
    }

    replicas.iter().copied().find(|replica| !has_nothing(*replica) && may_lead(*replica))
}
