//! Begins and ends the outage of a partition whenever the partition changes, and finds the faults
//! behind it.
//!
//! Invariant: an attached cluster has no outages, because its polls do not show their times.

use super::super::Observer;
use super::super::outages::{EarlierReasons, OutageReason, WriteOutage};
use super::super::partition::{ObservedPartition, liveness_of};
use super::super::partitions::write_obstacle::{WriteObstacle, is_down};
use kafkarium_engine::observe::{CausalEventId, ReplicaRole, ReplicaStateReport};
use kafkarium_faults::CLIENTS;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{BrokerState, PartitionSeverity};
use std::collections::BTreeSet;

/// A fault behind an outage.
#[derive(Debug, Clone, Copy)]
struct FaultStart {
    at_ms: u64,
    event: CausalEventId,
}

impl Observer {
    /// Whether a partition has an outage, whose end only further snapshots show.
    pub fn has_open_outage(&self) -> bool {
        self.outages.is_any_open()
    }

    /// Follows a change of the faults, before which clients could not reach the brokers `before`.
    /// No report of a broker shows that.
    pub(super) fn track_client_links(&mut self, before: &BTreeSet<BrokerId>) {
        let changed = before ^ &self.faults.brokers_without_clients();
        if changed.is_empty() {
            return;
        }

        let is_affected = |partition: &&ObservedPartition| {
            partition.state.leader.is_some_and(|leader| changed.contains(&leader))
        };
        let affected = self.partitions.iter().filter(is_affected);
        let affected = affected.map(|one| (one.id, one.counted.has_working_isr()));
        for (id, has_working_isr) in Vec::from_iter(affected) {
            self.track_outage(id, self.timeline.now_ms(), has_working_isr);
        }
    }

    /// Follows a change of a partition that has happened at `at_ms`. `had_working_isr` is its state
    /// before.
    pub(super) fn track_outage(&mut self, id: PartitionId, at_ms: u64, had_working_isr: bool) {
        let Some(partition) = self.partitions.get(id) else { return };
        if self.host.is_attached() || partition.name.is_internal() {
            return;
        }

        // A commit ends the wait behind a cut, even if the next record waits behind another one.
        let cut_at = self.outages.ongoing().get(&id).and_then(|outage| outage.cut_at);
        if cut_at.is_some_and(|(epoch, offset)| {
            epoch == partition.state.leader_epoch && offset < partition.high_watermark
        }) {
            let committed_ms = partition.stalled_since_ms.map_or(at_ms, |ms| ms.min(at_ms));
            self.outages.end(id, committed_ms, self.timeline.events_mut());
        }

        let known = self.outages.ongoing().get(&id);
        let obstacle = partition.write_obstacle(
            self.brokers.liveness(),
            self.controller.active(),
            |one, other| self.faults.cut_between(one, other).is_some(),
            known.is_some_and(|outage| outage.cut_at.is_some()),
        );
        let Some(obstacle) = obstacle else {
            if !known.is_some_and(|outage| awaits_reconnect(partition, outage)) {
                self.outages.end(id, at_ms, self.timeline.events_mut());
            }
            return;
        };

        let faults = self.faults_behind(partition, obstacle);
        let newest_fault = faults.iter().max_by_key(|fault| (fault.at_ms, fault.event));
        let mut outage = match known {
            Some(known) => known.clone(),
            None => {
                let since_ms = match (obstacle, newest_fault) {
                    (WriteObstacle::BrokerDown, _) if self.has_handed_over(partition) => return,
                    (WriteObstacle::BrokerDown | WriteObstacle::Metadata, Some(_)) => at_ms,
                    (WriteObstacle::Metadata, None) if had_working_isr => at_ms,
                    (WriteObstacle::Cut(..), _) => {
                        let cut_ms = newest_fault.map_or(0, |fault| fault.at_ms);
                        // The time in which the leader was suspended is an outage of its own.
                        let leader = partition.state.leader.and_then(|id| self.brokers.get(id));
                        let running_ms = leader.map_or(0, |leader| leader.since_ms);
                        partition.stalled_since_ms.unwrap_or(at_ms).max(cut_ms).max(running_ms)
                    }
                    (WriteObstacle::Unreachable(leader), _) => {
                        let cut = self.faults.cut_between(leader, CLIENTS);
                        cut.map_or(at_ms, |fault| fault.since_ms).max(partition.leader_since_ms)
                    }
                    // A cluster starts, a topic is created, or a leader hands over.
                    _ => return,
                };
                WriteOutage {
                    name: partition.name.clone(),
                    since_ms,
                    cause: newest_fault.map(|fault| fault.event),
                    faults: Vec::new(),
                    reason: None,
                    earlier_reasons: EarlierReasons::default(),
                    cut_at: None,
                    is_by_metadata: true,
                }
            }
        };

        outage.add_faults(&Vec::from_iter(faults.iter().map(|fault| fault.event)));
        if let Some(reason) = self.outage_reason(partition, obstacle) {
            outage.set_reason(reason, at_ms);
        }
        if matches!(obstacle, WriteObstacle::Cut(..))
            && partition.counted.severity == PartitionSeverity::Stalled
        {
            outage.cut_at = Some((partition.state.leader_epoch, partition.high_watermark));
        }
        outage.is_by_metadata &=
            matches!(obstacle, WriteObstacle::Metadata | WriteObstacle::Handover);
        self.outages.set(id, outage);
    }

    /// The reason behind an obstacle; `None` if it only delays the end of an outage, or has no
    /// simple one.
    fn outage_reason(
        &self,
        partition: &ObservedPartition,
        obstacle: WriteObstacle,
    ) -> Option<OutageReason> {
        let is_down = |id: &BrokerId| is_down(liveness_of(self.brokers.liveness(), *id));
        let leader = partition.state.leader;

        match obstacle {
            WriteObstacle::Handover
            | WriteObstacle::BrokerStarting
            | WriteObstacle::Unreachable(_) => None,
            _ if leader.as_ref().is_none_or(is_down) => Some(OutageReason::NoLeader),
            _ if partition.is_below_min_isr() => Some(OutageReason::BelowMinIsr),
            WriteObstacle::Cut(one, other) => {
                (Some(one) == leader).then_some(OutageReason::AwaitsFollower(other))
            }
            WriteObstacle::BrokerDown | WriteObstacle::Metadata => {
                partition.state.isr.iter().copied().find(is_down).map(OutageReason::AwaitsFollower)
            }
        }
    }

    /// Ends an outage whose former leader still commits records, because it and its followers
    /// have not heard from the controller. Called before the report is applied.
    pub(super) fn end_outage_on_commit(&mut self, broker: BrokerId, replica: &ReplicaStateReport) {
        let id = replica.partition;
        let Some(outage) = self.outages.ongoing().get(&id) else { return };
        let Some(partition) = self.partitions.get(id) else { return };

        let has_committed = partition.replica_report(broker).is_some_and(|before| {
            before.role == ReplicaRole::Leader && before.high_watermark < replica.high_watermark
        });
        let is_former_leader =
            replica.role == ReplicaRole::Leader && partition.state.leader != Some(broker);
        if has_committed && is_former_leader {
            // If only the metadata has shown the outage, there was none.
            let at_ms =
                if outage.is_by_metadata { outage.since_ms } else { self.timeline.now_ms() };
            self.outages.end(id, at_ms, self.timeline.events_mut());
        }
    }

    /// Whether only outdated metadata lists brokers that are down in the ISR. A controlled shutdown
    /// ends after its broker has left, which the events show before the next snapshot does.
    fn has_handed_over(&self, partition: &ObservedPartition) -> bool {
        let isr = &partition.last_event_isr;
        let is_harmless = |id: &BrokerId| {
            let outage = self.brokers.get(*id).and_then(|broker| broker.outage.as_ref());
            let has_stopped = outage.is_some_and(|outage| outage.state == BrokerState::Stopped);
            !is_down(liveness_of(self.brokers.liveness(), *id))
                || (has_stopped && !isr.contains(id))
        };
        isr.len() >= (partition.min_isr as usize).max(1)
            && partition.state.isr.iter().all(is_harmless)
    }

    /// The injected faults and the crashes that cause an obstacle.
    fn faults_behind(
        &self,
        partition: &ObservedPartition,
        obstacle: WriteObstacle,
    ) -> Vec<FaultStart> {
        let state = &partition.state;
        let cut = |one, other| {
            let fault = self.faults.cut_between(one, other)?;
            Some(FaultStart { at_ms: fault.since_ms, event: self.faults.event_of(fault)? })
        };
        match obstacle {
            WriteObstacle::Cut(one, other) => return Vec::from_iter(cut(one, other)),
            WriteObstacle::Unreachable(leader) => return Vec::from_iter(cut(leader, CLIENTS)),
            _ => {}
        }

        // Replicas outside the ISR matter only if the partition cannot do without them.
        let needs_all = state.leader.is_none() || partition.is_below_min_isr();
        let needed = if needs_all { &state.replicas } else { &state.isr };
        let mut faults = Vec::new();
        for broker in needed.iter().filter_map(|id| self.brokers.get(*id)) {
            if let Some(outage) = broker.outage.as_ref().filter(|one| one.back_at_ms.is_none()) {
                let at_ms = outage.at_ms;
                faults.extend(outage.start_event.map(|event| FaultStart { at_ms, event }));

                // The end of a controlled shutdown, or the kill of a suspended broker.
                if is_down(liveness_of(self.brokers.liveness(), broker.id)) {
                    faults.extend(broker.state_event.map(|event| FaultStart { at_ms: 0, event }));
                }
            } else if needs_all && !state.isr.contains(&broker.id) {
                let peers = partition.last_leader.into_iter().chain(self.controller.active());
                faults.extend(peers.filter_map(|peer| cut(peer, broker.id)));
            }
        }
        faults
    }
}

/// Whether a cut is healed, and the record that has waited behind it still does.
fn awaits_reconnect(partition: &ObservedPartition, outage: &WriteOutage) -> bool {
    outage.cut_at.is_some()
        && partition.stalled_since_ms.is_some_and(|since_ms| since_ms <= outage.since_ms)
        && partition.isr_change.is_none_or(|change| change.at_ms < outage.since_ms)
}
