//! The symptoms of brokers, disks and links: what users notice of their faults.
//!
//! Invariant: without an anomaly, the cost does not depend on the number of partitions.

use super::super::partition::ObservedPartition;
use super::Diagnoser;
use crate::observation::io_anomalies::MonitoredDiskOrLink;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, PartitionCount, PartitionHealthCounts, PartitionSeverity};

impl Diagnoser<'_> {
    /// The present symptom of each anomaly that has one.
    pub(in crate::observation) fn io_symptoms(&self) -> Vec<(MonitoredDiskOrLink, String)> {
        let symptom_of = |device| match device {
            MonitoredDiskOrLink::Disk(broker) => self.worst_symptom_of_brokers(&[broker]),
            MonitoredDiskOrLink::Link(from, to) => self
                .worst_symptom_of_brokers(&[from, to])
                .or_else(|| self.silence_symptom(from, to)),
            MonitoredDiskOrLink::ClientLink(broker) => Some(self.client_link_symptom(broker)),
        };
        self.io
            .anomalies()
            .keys()
            .filter_map(|device| Some((*device, symptom_of(*device)?)))
            .collect()
    }

    /// The symptom of a link that has delivered nothing for longer than the timeout of its traffic.
    /// It needs no other problem, so it also lasts while nothing is written.
    ///
    /// The timeout is `replica.lag.time.max.ms` for the fetches of followers, also idle ones, and
    /// `replica.socket.timeout.ms` for other requests, such as those for transaction markers.
    fn silence_symptom(&self, from: BrokerId, to: BrokerId) -> Option<String> {
        let silent_ms = self.io.silent_ms((from, to), self.time.at_ms)?;
        let cluster = &self.setup.cluster;

        let replicated =
            || self.partitions.iter().filter_map(|one| Some((one, one.follower_across(from, to)?)));
        let of_user = replicated().find(|(partition, _)| partition.is_user_isr_split(from, to));
        if silent_ms >= cluster.replica_lag_time_max_ms
            && let Some((partition, follower)) = of_user.or_else(|| replicated().next())
        {
            let name = &partition.name;
            return Some(match of_user {
                Some(_) => {
                    format!("A write with acks=all to {name} would wait for broker {follower}.")
                }
                None => format!("Broker {follower} cannot fetch {name} from its leader."),
            });
        }

        let [sender, receiver] = [from, to].map(|id| self.brokers.name_of(id));
        (silent_ms >= cluster.peer_request_timeout_ms)
            .then(|| format!("Requests between {sender} and {receiver} time out."))
    }

    fn client_link_symptom(&self, broker: BrokerId) -> String {
        let all = self.partitions.broker_partition_counts(broker).leaders;
        let internal = self
            .partitions
            .internal_counts()
            .brokers
            .get(&broker)
            .map_or(0, |counts| counts.leaders);
        let led = PartitionCount { user: all.saturating_sub(internal), internal }.shortened();

        if led.is_zero() {
            format!("Requests to broker {broker} get no response.")
        } else {
            format!("Clients cannot use the {led} that broker {broker} leads.")
        }
    }

    /// The worst problem that one of these brokers has a part in, in a sentence.
    pub(super) fn worst_symptom_of_brokers(&self, brokers: &[BrokerId]) -> Option<String> {
        let is_affected = |partition: &&ObservedPartition| {
            // A replica that cannot lead has no part in a missing leader.
            let state = &partition.state;
            let waits_for_eligible =
                partition.counted.leader.is_none() && state.isr.len() + state.elr.len() > 0;
            state.replicas.iter().any(|id| {
                brokers.contains(id) && (!waits_for_eligible || partition.is_eligible(*id))
            })
        };
        if let Some(partition) = self.partitions.worst_first().find(is_affected) {
            return Some(self.partition_symptom(partition));
        }

        let is_fenced = |id: &&BrokerId| {
            self.brokers.get(**id).is_some_and(|broker| broker.state == BrokerState::Fenced)
        };
        if let Some(fenced) = brokers.iter().find(is_fenced) {
            return Some(format!("Broker {fenced} is fenced."));
        }

        self.controller.missing_since_ms()?;
        let has_voter = self.brokers.voters(self.image).iter().any(|id| brokers.contains(id));
        has_voter.then(|| "There is no controller.".to_owned())
    }

    /// The problem of a partition. If others have it too, the sentence has their number instead of
    /// its name.
    pub(super) fn partition_symptom(&self, partition: &ObservedPartition) -> String {
        if partition.counted.below_min_isr.is_some() {
            return self.refused_writes_symptom(partition);
        }

        let count_of = |count: fn(&PartitionHealthCounts) -> u32| {
            let internal = count(&self.partitions.internal_counts().totals);
            PartitionCount {
                user: count(&self.partitions.health_counts()).saturating_sub(internal),
                internal,
            }
        };
        match partition.counted.severity {
            PartitionSeverity::NoLeader => {
                format!(
                    "{} no leader.",
                    subject(partition, count_of(|counts| counts.no_leader), "has", "have")
                )
            }
            PartitionSeverity::Stalled => {
                let refusing = self
                    .partitions
                    .unreadable_records()
                    .map(|unreadable| unreadable.count)
                    .unwrap_or_default();
                let waiting = count_of(|counts| counts.stalled).without(refusing);
                format!("{}: acks=all waits.", subject(partition, waiting, "stalls", "stall"))
            }
            PartitionSeverity::MissingCopy | PartitionSeverity::Healthy => {
                format!(
                    "{} under-replicated.",
                    subject(partition, count_of(|counts| counts.missing_copy), "is", "are")
                )
            }
        }
    }

    /// The symptom of a partition below `min.insync.replicas`.
    pub(super) fn refused_writes_symptom(&self, partition: &ObservedPartition) -> String {
        let count = self.partitions.below_min_isr_count();
        format!("{} writes with acks=all.", subject(partition, count, "refuses", "refuse"))
    }
}

/// The name of a partition if it is the only one of its kind, or else the number of partitions,
/// with the verb that agrees.
fn subject(
    partition: &ObservedPartition,
    count: PartitionCount,
    singular: &str,
    plural: &str,
) -> String {
    let count = count.shortened();
    let is_only_one = count.total() <= 1 && partition.name.is_internal() == (count.user == 0);
    if is_only_one || count.is_zero() {
        format!("{} {singular}", partition.name)
    } else {
        count.with_verb(singular, plural)
    }
}
