//! Conditions of partitions and nodes by which several parts of a console are judged.

use super::truth::{PartitionTruth, Truth};
use kafkarium_protocol::ids::BrokerId;

pub(super) fn is_leaderless(partition: PartitionTruth<'_>) -> bool {
    partition.observable_leader().is_none()
}

pub(super) fn has_uncommitted(partition: PartitionTruth<'_>) -> bool {
    partition.pending_high_watermark().is_some()
}

/// Whether writes wait in the leader's log. A client may also have asked a leader that does not
/// know of its successor.
pub(super) fn may_stall(partition: PartitionTruth<'_>) -> bool {
    let PartitionTruth { truth, id, leader, .. } = partition;
    let is_stopped_with_writes = || {
        if let Some(leader) = leader
            && !truth.runs(leader)
            && let Some(log) = partition.replica(leader)
            && let Some(committed) = truth.high_watermark(id)
        {
            log.peak_end > *committed.start()
        } else {
            false
        }
    };
    let has_acting_leader_with_writes =
        || truth.acting_leaders(id).any(|leader| leader.log_end > leader.high_watermark);

    has_uncommitted(partition)
        || is_stopped_with_writes()
        || (!truth.is_hosted && has_acting_leader_with_writes())
}

pub(super) fn has_unreadable(partition: PartitionTruth<'_>) -> bool {
    has_uncommitted(partition) && partition.is_below_min_isr()
}

/// Whether a broker acts as the leader although the metadata has another.
pub(super) fn is_stale_leader(partition: PartitionTruth<'_>, broker: BrokerId) -> bool {
    partition.acts_as_leader(broker) && partition.leader != Some(broker)
}

/// Whether a node is down, starts, stops or is fenced.
pub(super) fn is_out_of_service(truth: &Truth, id: BrokerId) -> bool {
    let serves = truth.node_is(id, |node| node.serves && !node.is_stopping)
        && !truth.fencing(id).any(|fenced| fenced);
    !truth.runs(id) || (!serves && truth.node_is(id, |node| !node.is_dedicated_controller))
}

/// Whether a request for the state of the quorum can fail. The console sends it to any broker that
/// answers.
pub(super) fn may_get_no_answer_from_controller(truth: &Truth) -> bool {
    let is_cut_off = |controller| {
        truth.brokers().any(|id| truth.is_observable(id) && truth.is_link_faulty(id, controller))
    };
    !truth.reaches_controller() || truth.controller.is_some_and(is_cut_off)
}

/// Whether an attached console hears nothing of a node.
pub(super) fn is_silent(truth: &Truth, id: BrokerId) -> bool {
    if truth.node_is(id, |node| node.is_dedicated_controller) {
        // Only the active controller reports it.
        let is_cut_off =
            truth.controller.is_some_and(|controller| truth.is_link_faulty(controller, id));
        return !truth.runs(id) || is_cut_off || may_get_no_answer_from_controller(truth);
    }
    // The metadata has no address of a fenced broker.
    !truth.is_observable(id) || truth.fencing(id).any(|fenced| fenced)
}
