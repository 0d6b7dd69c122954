//! What keeps a partition from acknowledging a write with `acks=all`. It follows from what the
//! partition adds to the totals, and from the links that are cut.
//!
//! A link that holds or loses every message counts as cut.
//!
//! Not here: the times of outages (`outages`). Slowness is no obstacle.

use super::partition::{
    BrokerAvailability, LivenessByBroker, ObservedPartition, PartitionTotalsContribution,
    liveness_of,
};
use kafkarium_faults::CLIENTS;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::PartitionSeverity;

/// Why a partition would acknowledge no write with `acks=all`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteObstacle {
    /// The process of its leader or of another member of its ISR has ended, or is suspended.
    BrokerDown,
    /// Such a broker starts, as all do with their cluster.
    BrokerStarting,
    /// The metadata names no leader, or an ISR below `min.insync.replicas`.
    Metadata,
    /// A record waits, and the link between these two nodes is cut.
    Cut(BrokerId, BrokerId),
    /// The link between this leader and the clients is cut.
    Unreachable(BrokerId),
    /// The new leader has not learned of its election.
    Handover,
}

impl PartitionTotalsContribution {
    /// Whether the partition has a running leader and enough replicas in sync, all of which run.
    pub(crate) fn has_working_isr(&self) -> bool {
        self.leader.is_some() && self.below_min_isr.is_none() && self.down_in_isr == 0
    }
}

impl ObservedPartition {
    /// Its worst obstacle. `is_cut` is true of two nodes with a cut in either direction.
    /// `had_cut`: a record has waited behind a cut in the present outage, so a cut in the ISR
    /// counts at once.
    pub(crate) fn write_obstacle(
        &self,
        liveness: &LivenessByBroker,
        controller: Option<BrokerId>,
        is_cut: impl Fn(BrokerId, BrokerId) -> bool,
        had_cut: bool,
    ) -> Option<WriteObstacle> {
        let isr = &self.state.isr;
        let (Some(leader), true) = (self.counted.leader, self.counted.has_working_isr()) else {
            let has_member = |is_meant: fn(BrokerAvailability) -> bool| {
                isr.iter().any(|id| is_meant(liveness_of(liveness, *id)))
            };
            return Some(if has_member(is_down) {
                WriteObstacle::BrokerDown
            } else if has_member(|state| state == BrokerAvailability::Starting) {
                WriteObstacle::BrokerStarting
            } else {
                WriteObstacle::Metadata
            });
        };

        if is_cut(leader, CLIENTS) {
            return Some(WriteObstacle::Unreachable(leader));
        }

        let is_stalled = self.counted.severity == PartitionSeverity::Stalled;
        if (is_stalled || had_cut)
            && let Some(follower) = isr.iter().find(|id| is_cut(leader, **id))
        {
            return Some(WriteObstacle::Cut(leader, *follower));
        }

        // Without the controller, a leader keeps waiting for a replica that has left the ISR, and
        // a follower keeps fetching from the former leader.
        let misses_decision = |id: &&BrokerId| {
            let report = self.replica_report(**id);
            **id == leader || report.is_some_and(|one| one.leader_epoch < self.state.leader_epoch)
        };
        if is_stalled
            && let Some(controller) = controller
            && let Some(id) = isr.iter().filter(misses_decision).find(|id| is_cut(controller, **id))
        {
            return Some(WriteObstacle::Cut(controller, *id));
        }

        (!self.has_begun_epoch(leader)).then_some(WriteObstacle::Handover)
    }
}

/// Whether the process of a broker has ended, or is suspended.
pub(crate) fn is_down(state: BrokerAvailability) -> bool {
    matches!(state, BrokerAvailability::Dead | BrokerAvailability::Suspended)
}
