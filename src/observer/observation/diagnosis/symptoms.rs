//! The symptoms of brokers, disks and links: what users notice of their faults.
//!
//! Invariant: without an anomaly, the cost does not depend on the number of partitions.

use super::super::Observer;
use super::super::partition::ObservedPartition;
use super::io_anomalies::{DiskOrNetworkAnomalyKind, MonitoredDiskOrLink};
use crate::client_counters::TopicTrafficDirection;
use kafkarium_command::values::format_counted_noun;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, PartitionSeverity};
use std::ops::Range;

/// How many partitions with a problem are searched for a symptom.
const PARTITIONS_MAX: usize = 200;
/// After this long without a request for records, a broker's clients are checked, in milliseconds. Idle consumers fetch twice a second.
const CLIENT_SILENCE_MS: Range<u64> = 1_500..6_000;
/// Producers and consumers have stopped together if their last requests are this close, in milliseconds.
const TOGETHER_MS: u64 = 1_000;
/// After this long without a request, in milliseconds, it is no longer known whether clients try to reach a broker.
const CLIENT_SILENCE_MAX_MS: u64 = 300_000;

impl Observer {
    /// Notes the present symptom of each anomaly.
    pub(in crate::observation) fn update_io_symptoms(&mut self) {
        self.detect_client_link_anomalies();
        let now_ms = self.time.at_ms;
        let devices: Vec<MonitoredDiskOrLink> = self.io.anomalies.keys().copied().collect();
        for device in devices {
            let symptom = match device {
                MonitoredDiskOrLink::Disk(broker) => self.worst_symptom_of_brokers(&[broker]),
                MonitoredDiskOrLink::Link(from, to) => self.worst_symptom_of_brokers(&[from, to]),
                MonitoredDiskOrLink::ClientLink(broker) => {
                    let led = self.partitions.broker_partition_counts(broker).leaders as usize;
                    Some(format!("Clients cannot use the {} that it leads.", format_counted_noun(led, "partition")))
                }
            };
            if let (Some(symptom), Some(anomaly)) = (symptom, self.io.anomalies.get_mut(&device)) {
                anomaly.symptom = Some((now_ms, symptom));
            }
        }
    }

    /// The worst problem that one of these brokers has a part in, in a sentence.
    pub(super) fn worst_symptom_of_brokers(&self, brokers: &[BrokerId]) -> Option<String> {
        let is_hosted = |partition: &&ObservedPartition| partition.state.replicas.iter().any(|id| brokers.contains(id));
        if let Some(partition) = self.unhealthy_partitions().find(is_hosted) {
            return Some(self.partition_symptom(partition));
        }
        let is_fenced = |id: &&BrokerId| self.brokers.get(id).is_some_and(|broker| broker.state == BrokerState::Fenced);
        if let Some(fenced) = brokers.iter().find(is_fenced) {
            return Some(format!("Broker {fenced} is fenced."));
        }
        self.no_controller_since_ms.map(|_| "There is no controller.".to_owned())
    }

    /// The worst partitions, the worst first.
    pub(super) fn unhealthy_partitions(&self) -> impl Iterator<Item = &ObservedPartition> {
        self.partitions.unhealthy().take(PARTITIONS_MAX).filter_map(|id| self.partitions.get(id))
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

    /// Finds brokers that clients cannot reach. Silence alone does not show that: the producers have to stop at the same moment
    /// as a consumer that still reads from other brokers. The finding lasts until a request arrives.
    fn detect_client_link_anomalies(&mut self) {
        let now_ms = self.time.at_ms;
        let activity: Vec<(BrokerId, u64, u64)> = self.io.producer_activity_by_broker().collect();
        for (broker, request_ms, written_ms) in activity {
            let (device, silent_ms) = (MonitoredDiskOrLink::ClientLink(broker), now_ms.saturating_sub(request_ms));
            if !(CLIENT_SILENCE_MS.start..CLIENT_SILENCE_MAX_MS).contains(&silent_ms) {
                self.io.set_anomaly(device, None);
            } else if CLIENT_SILENCE_MS.contains(&silent_ms)
                && request_ms < written_ms + TOGETHER_MS
                && !self.io.anomalies.contains_key(&device)
                && self.has_active_reader(broker, request_ms + TOGETHER_MS)
            {
                self.io.set_anomaly(device, Some((DiskOrNetworkAnomalyKind::Silent, request_ms)));
            }
        }
    }

    /// Whether a member has to fetch a partition from a broker, and has received records from others since a time.
    fn has_active_reader(&self, broker: BrokerId, since_ms: u64) -> bool {
        self.groups.members().any(|member| {
            let clients = || self.flows.by_id_and_host(&member.client_id, &member.host);
            let owned = member.owns.iter().filter_map(|(topic, number)| self.partitions.by_name(topic, *number));
            let mut led = owned.filter(|partition| partition.state.leader == Some(broker));
            let reads_from_leader = |partition: &ObservedPartition| {
                clients().all(|client| client.follower_for(partition.id, partition.state.leader_epoch).is_none())
            };
            let streams = clients().flat_map(|client| &client.streams);
            let mut reads = streams.filter(|((_, direction), _)| *direction == TopicTrafficDirection::Reads);
            led.any(reads_from_leader) && reads.any(|(_, traffic)| traffic.last_transfer_ms() >= Some(since_ms))
        })
    }
}
