//! The symptoms of brokers, disks and links: what users notice of their faults.
//!
//! Invariant: without an anomaly, the cost does not depend on the number of partitions.

use super::super::partition::ObservedPartition;
use super::Diagnoser;
use super::io_anomalies::MonitoredDiskOrLink;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, PartitionSeverity};

impl Diagnoser<'_> {
    /// The present symptom of each anomaly that has one.
    pub(in crate::observation) fn io_symptoms(&self) -> Vec<(MonitoredDiskOrLink, String)> {
        let symptom_of = |device| match device {
            MonitoredDiskOrLink::Disk(broker) => self.worst_symptom_of_brokers(&[broker]),
            MonitoredDiskOrLink::Link(from, to) => self.worst_symptom_of_brokers(&[from, to]),
            MonitoredDiskOrLink::ClientLink(_) => Some("Clients cannot use the partitions that it leads.".to_owned()),
        };
        self.io.anomalies().keys().filter_map(|device| Some((*device, symptom_of(*device)?))).collect()
    }

    /// The worst problem that one of these brokers has a part in, in a sentence.
    pub(super) fn worst_symptom_of_brokers(&self, brokers: &[BrokerId]) -> Option<String> {
        let is_hosted = |partition: &&ObservedPartition| {
            // A replica that cannot lead has no part in a missing leader.
            let waits_for_eligible =
                partition.counted.leader.is_none() && partition.state.isr.len() + partition.state.elr.len() > 0;
            partition
                .state
                .replicas
                .iter()
                .any(|id| brokers.contains(id) && (!waits_for_eligible || partition.is_eligible(*id)))
        };
        if let Some(partition) = self.partitions.worst_first().find(is_hosted) {
            return Some(self.partition_symptom(partition));
        }
        let is_fenced =
            |id: &&BrokerId| self.brokers.get(**id).is_some_and(|broker| broker.state == BrokerState::Fenced);
        if let Some(fenced) = brokers.iter().find(is_fenced) {
            return Some(format!("Broker {fenced} is fenced."));
        }
        self.controller
            .missing_since_ms()
            .filter(|_| self.brokers.voters(self.image).iter().any(|id| brokers.contains(id)))
            .map(|_| "There is no controller.".to_owned())
    }

    /// The problem of a partition, with the number of others that have it.
    pub(super) fn partition_symptom(&self, partition: &ObservedPartition) -> String {
        let totals = self.partitions.health_counts().without_internal(&self.partitions.internal_counts().totals);
        let (count, one, many) = match partition.counted.severity {
            PartitionSeverity::NoLeader => (totals.no_leader, "has no leader", "have no leader"),
            PartitionSeverity::Stalled => (totals.stalled, "stalls: acks=all waits", "stall: acks=all waits"),
            _ => (totals.missing_copy, "is under-replicated", "are under-replicated"),
        };
        match count {
            0 | 1 => format!("{} {one}.", partition.name),
            _ => format!("{} and {} more {many}.", partition.name, count - 1),
        }
    }
}
