//! Changes a partition, and keeps the events of its stalls and elections in step with it.

use super::super::Observer;
use super::super::event_ring::NewClusterEvent;
use super::super::partition::{ObservedPartition, Takeover};
use super::super::partitions::PartitionSeverityChange;
use kafkarium_engine::log::StoredLog;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{BrokerState, PartitionSeverity, TimelineEventKind};
use std::collections::BTreeSet;

/// How far an event can be ahead of the metadata, in milliseconds. A decision that is not committed
/// by then came from a controller that had already been replaced.
pub(in crate::observation) const UNCOMMITTED_MAX_MS: u64 = 1_000;

impl Observer {
    /// Applies the logs of a dead or suspended broker, as read from its store.
    pub fn apply_stored_logs(&mut self, broker: BrokerId, logs: &[StoredLog]) {
        for log in logs {
            // This is called repeatedly while it is down. Known values change nothing, so that
            // recorded states continue to share the partition.
            let Some(partition) = self.partitions.get(log.partition) else { continue };
            let is_new = match partition.replica_report(broker) {
                Some(report) => !report.has_log(log),
                None => partition.state.replicas.contains(&broker),
            };
            if is_new {
                self.update_partition(log.partition, |one| one.set_stored_log(broker, log));
            }
        }

        // A new log is gone after a power loss.
        let stored: BTreeSet<PartitionId> = logs.iter().map(|log| log.partition).collect();
        let has_records = |partition: &&ObservedPartition| {
            partition.replica_report(broker).is_some_and(|report| report.log_end > 0)
        };
        let reported = self.partitions.iter().filter(has_records).map(|partition| partition.id);
        for id in reported.filter(|id| !stored.contains(id)).collect::<Vec<_>>() {
            self.update_partition(id, |partition| partition.clear_replica(broker));
        }
    }

    /// Notes a high watermark of the leader of an epoch, which may have died before a snapshot
    /// could report it.
    pub fn record_commit(&mut self, id: PartitionId, leader_epoch: i32, offset: i64) {
        self.partitions.record_commit(id, leader_epoch, offset);
    }

    /// Empties the logs of a broker whose disk was replaced.
    pub(crate) fn clear_replicas(&mut self, broker: BrokerId) {
        for id in self.partition_ids() {
            self.update_partition(id, |partition| partition.clear_replica(broker));
        }
    }

    /// Forgets the roles of the replicas of a broker that starts again.
    pub(super) fn reset_replica_roles(&mut self, broker: BrokerId) {
        let hosted =
            self.partitions.iter().filter(|partition| partition.replica_report(broker).is_some());
        for id in hosted.map(|partition| partition.id).collect::<Vec<_>>() {
            self.update_partition(id, |partition| partition.reset_role(broker));
        }
    }

    /// Changes a partition, and updates what depends on it.
    pub(in crate::observation) fn update_partition<T>(
        &mut self,
        id: PartitionId,
        change: impl FnOnce(&mut ObservedPartition) -> Option<T>,
    ) -> Option<T> {
        self.update_partition_at(id, self.timeline.now_ms(), change)
    }

    /// The same for a change that has happened at `at_ms`, before the observer learns of it.
    pub(in crate::observation) fn update_partition_at<T>(
        &mut self,
        id: PartitionId,
        at_ms: u64,
        change: impl FnOnce(&mut ObservedPartition) -> Option<T>,
    ) -> Option<T> {
        let change = |partition: &mut ObservedPartition| {
            Some((partition.counted.has_working_isr(), change(partition)?))
        };
        let ((had_working_isr, changed), transition) =
            self.partitions.update(id, self.timeline.now_ms(), self.brokers.liveness(), change)?;

        if transition.from != transition.to {
            self.on_severity_change(id, transition);
        }
        self.track_outage(id, at_ms, had_working_isr);
        Some(changed)
    }

    /// Ends or begins the event of a stalled high watermark.
    fn on_severity_change(&mut self, id: PartitionId, transition: PartitionSeverityChange) {
        self.changes.record_state_change();
        let now_ms = self.timeline.now_ms();
        let events = self.timeline.events_mut();
        if transition.from == PartitionSeverity::Stalled {
            events.end_for_partition(TimelineEventKind::HighWatermarkStalled, id, now_ms);
        }
        if transition.to != PartitionSeverity::Stalled {
            return;
        }
        let Some(partition) = self.partitions.get(id) else { return };

        let waits_for = partition.blocking_broker(transition.to, self.brokers.liveness());
        let text = match waits_for {
            Some(broker) if partition.state.leader == Some(broker) => {
                format!(
                    "{}'s high watermark waits for the disk of its leader {broker}",
                    partition.name
                )
            }
            Some(broker) => {
                format!("{}'s high watermark waits for broker {broker}", partition.name)
            }
            None => format!("{}'s high watermark does not advance", partition.name),
        };

        // The cause is the outage of that broker, or else the last change of the ISR.
        let outage =
            waits_for.and_then(|broker| events.ongoing_outage_of(broker)).map(|entry| entry.event);
        let stall = NewClusterEvent {
            event: events.allocate_host_event_id(),
            cause: outage.or(partition.isr_change.map(|change| change.event)),
            at_ms: partition.severity_since_ms,
            kind: TimelineEventKind::HighWatermarkStalled,
            text,
            broker: waits_for,
            partition: Some((id, partition.name.clone())),
            is_ongoing: true,
        };
        events.add_or_merge(stall);
    }

    /// Notes that another broker has taken over a partition, if one has. A partition of a user's
    /// topic counts for the outage of the broker that has led it.
    pub(in crate::observation) fn record_leader_change(
        &mut self,
        id: PartitionId,
        deposed: Option<BrokerId>,
        at_ms: u64,
    ) {
        let Some(broker) = deposed else { return };

        let leader = self.partitions.get(id).and_then(|partition| partition.state.leader);
        let mut involved = [broker].into_iter().chain(leader).filter_map(|id| self.brokers.get(id));
        let has_outage = self.host.is_attached() || involved.any(|node| node.outage.is_some());
        let takeover = match self.brokers.get(broker).map(|node| &node.state) {
            Some(BrokerState::Starting) if !has_outage => Takeover::BeforeStart,
            Some(BrokerState::Running) if !has_outage => Takeover::WithoutOutage,
            _ => Takeover::AfterOutage,
        };
        let is_internal = self.update_partition(id, |partition| {
            partition.record_takeover(at_ms, takeover);
            Some(partition.name.is_internal())
        });

        if is_internal == Some(false) {
            self.brokers.record_leader_change(broker, self.timeline.events().since_ms, at_ms);
        }
    }

    /// Takes back elections that were reported and never committed.
    pub(super) fn revert_uncommitted_elections(&mut self) {
        let now_ms = self.timeline.now_ms();
        for (id, since_ms) in self.elections.uncommitted().clone() {
            let is_overdue = now_ms >= since_ms + UNCOMMITTED_MAX_MS;
            let committed = self.metadata.image().partition(id);
            let reported_epoch =
                self.partitions.get(id).map(|partition| partition.state.leader_epoch);

            match (committed.cloned(), reported_epoch) {
                // Nodes that have ended since their last report may know a new topic.
                (None, _) if self.controller.active().is_none() || !is_overdue => continue,
                (Some(committed), Some(reported_epoch))
                    if reported_epoch > committed.leader_epoch =>
                {
                    if !is_overdue {
                        continue;
                    }
                    if committed.leader.is_some() {
                        self.timeline.events_mut().end_for_partition(
                            TimelineEventKind::LeaderLost,
                            id,
                            now_ms,
                        );
                    }
                    self.update_partition(id, |partition| {
                        partition.revert_to_committed(committed);
                        Some(())
                    });
                    self.changes.record_state_change();
                }
                _ => {}
            }
            self.elections.forget_uncommitted(id);
        }
    }

    /// Updates the partitions with a replica on a broker whose availability has changed.
    pub(in crate::observation) fn apply_liveness_to_partitions(&mut self) {
        let changed = self.brokers.update_liveness();
        if changed.is_empty() {
            return;
        }

        let is_affected = |partition: &&ObservedPartition| {
            partition.state.replicas.iter().any(|broker| changed.contains(broker))
        };
        let affected: Vec<PartitionId> =
            self.partitions.iter().filter(is_affected).map(|partition| partition.id).collect();
        let liveness = self.brokers.liveness().clone();
        for id in affected {
            self.update_partition(id, |partition| {
                partition.expire_silent_leader(&liveness);

                // A stall can have ended before the leader's outage. If not, it is reported again.
                if partition.counted.leader.is_none() {
                    partition.stalled_since_ms = None;
                }
                Some(())
            });
        }
    }
}
