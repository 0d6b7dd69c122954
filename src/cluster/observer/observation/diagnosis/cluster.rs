//! Diagnoses brokers, disks and links: from the states of processes and from measurements, or else
//! from offsets and ISRs alone.

use super::super::broker::ObservedBroker;
use super::super::partition::{BrokerAvailability, ObservedPartition, liveness_of};
use super::Diagnoser;
use super::certain_diagnosis;
use crate::observation::io_anomalies::{
    DiskOrNetworkAnomaly, DiskOrNetworkAnomalyKind, MonitoredDiskOrLink,
};
use kafkarium_base::format::format_duration;
use kafkarium_command::values::join_ids;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerState, ClusterProblemDiagnosis, DiagnosisCause, FaultSuspect, PartitionSeverity,
};
use std::collections::{BTreeMap, BTreeSet};

/// How long a diagnosis outlasts its symptom, in milliseconds: with a slow disk or link, stalls
/// come and go.
const SYMPTOM_RETENTION_MS: u64 = 3_000;

impl Diagnoser<'_> {
    /// The causes of the cluster's problems, the most severe first.
    pub(in crate::observation) fn cluster_diagnoses(&self) -> Vec<ClusterProblemDiagnosis> {
        let mut found: Vec<ClusterProblemDiagnosis> =
            self.brokers.iter().filter_map(|one| self.diagnose_broker_process(one)).collect();
        found.extend(self.diagnose_full_disks());
        found.extend(self.brokers.iter().filter_map(diagnose_failed_log_dirs));
        found.extend(self.diagnose_io_anomalies());
        found.extend(self.diagnose_damaged_disk());
        found.extend(self.brokers.iter().filter_map(|one| self.diagnose_catch_up(one)));
        found.extend(self.diagnose_unexplained_partition(&found));

        found.sort_by_key(|diagnosis| diagnosis.cause);
        found
    }

    fn diagnose_damaged_disk(&self) -> Option<ClusterProblemDiagnosis> {
        let loss = self.brokers.disk_losses().view(self.partitions, self.time.at_ms)?;
        let broker = loss.broker;

        let symptom = format!("{} lacks records on broker {broker}.", loss.name);
        let summary = format!("Broker {broker}'s disk has lost records.");
        let suspects = vec![FaultSuspect::Disk { broker }];
        Some(certain_diagnosis(
            DiagnosisCause::DiskDamaged,
            suspects,
            symptom,
            summary,
            self.time.at_ms,
        ))
    }

    /// The diagnosis for a node that is down or suspended; `None` for any other.
    fn diagnose_broker_process(&self, known: &ObservedBroker) -> Option<ClusterProblemDiagnosis> {
        if !known.state.is_dead() && known.state != BrokerState::Suspended {
            return None;
        }

        let broker = known.id;
        let since_ms = known.since_ms;
        let name = known.name();
        let effect = if known.is_controller_only { "does not vote" } else { "serves no client" };
        let symptom = self
            .worst_symptom_of_brokers(&[broker])
            .unwrap_or_else(|| format!("{name:#} {effect}."));

        // The error may be that of an earlier process.
        if let (Some(error), BrokerState::Crashed { .. }) = (&known.disk_error, &known.state) {
            let summary = format!("{name:#} has ended: its disk failed.");
            let suspects = vec![FaultSuspect::Disk { broker }];
            let diagnosis =
                certain_diagnosis(DiagnosisCause::DiskFailed, suspects, symptom, summary, since_ms);
            return Some(ClusterProblemDiagnosis {
                details: vec![format!("The error: {error}.")],
                ..diagnosis
            });
        }

        let summary = match &known.state {
            BrokerState::Silent { reason } => {
                format!("{name:#} {}.", BrokerState::describe_silence(reason))
            }
            BrokerState::Suspended => format!("{name:#} is suspended."),
            state => format!("{name:#} is down: {}.", state.description()),
        };
        let suspect = if known.is_controller_only {
            FaultSuspect::Controller { broker }
        } else {
            FaultSuspect::Broker { broker }
        };

        let mut diagnosis = certain_diagnosis(
            DiagnosisCause::BrokerDown,
            vec![suspect],
            symptom,
            summary,
            since_ms,
        );
        // Any other state is known from the node command.
        if self.is_attached && matches!(known.state, BrokerState::Silent { .. }) {
            self.add_link_suspects(&mut diagnosis, known);
        }
        Some(diagnosis)
    }

    /// Adds the links whose failure an attached console cannot tell from that of the node.
    fn add_link_suspects(&self, diagnosis: &mut ClusterProblemDiagnosis, known: &ObservedBroker) {
        let broker = known.id;
        let reaches_cluster = self
            .brokers
            .iter()
            .any(|other| !other.is_controller_only && other.state.is_responsive());
        let is_fenced = self.image.brokers.get(&broker).is_none_or(|registered| registered.fenced);

        if known.is_controller_only {
            // Only the active controller reports it.
            let active = self.controller.active().filter(|id| *id != broker);
            diagnosis.suspects.extend(active.map(|id| FaultSuspect::link(broker, id)));
        } else if !reaches_cluster {
            // The metadata is old.
            diagnosis.suspects.push(FaultSuspect::ClientLink { broker });
        } else if self.controller.missing_since_ms().is_some() {
            // A refused connection shows that the link works.
            if !self.brokers.refusing().contains(&broker) {
                diagnosis.suspects.push(FaultSuspect::ClientLink { broker });
            }
            if !is_fenced {
                diagnosis.details.push(
                    "The metadata still lists it, because no controller can fence it.".to_owned(),
                );
            }
        } else if is_fenced {
            // The controller does not hear from it either, so the diagnosis stays certain.
            return;
        } else if !known.is_only_listed() && self.brokers.refusing().contains(&broker) {
            let detail = "The metadata still lists it, and no controller is known to work.";
            diagnosis.details.push(detail.to_owned());
        } else {
            diagnosis.suspects.push(FaultSuspect::ClientLink { broker });

            if let Some(silent) = known.to_silent_broker(self.partitions) {
                diagnosis.cause = DiagnosisCause::BrokerUnreachable;
                diagnosis.symptom = silent.sentence();

                // By now the controller would have fenced a broker that is down.
                let session_ms = self.setup.cluster.broker_session_timeout_ms;
                let detail = if self.time.at_ms > known.since_ms + session_ms {
                    "The cluster counts it as alive, so other machines may reach it."
                } else {
                    "If it is down, the controller fences it when its session ends."
                };
                diagnosis.details.push(detail.to_owned());
            }
        }

        diagnosis.is_certain = false;
    }

    fn diagnose_full_disks(&self) -> Option<ClusterProblemDiagnosis> {
        let brokers = self.brokers.with_full_disk();
        let summary = match brokers[..] {
            [] => return None,
            [broker] => format!("Broker {broker}'s disk is full."),
            _ => format!("The disk of brokers {} is full.", join_ids(&brokers)),
        };

        let suspects = brokers.into_iter().map(|broker| FaultSuspect::Disk { broker }).collect();
        let symptom = "Producers get KAFKA_STORAGE_ERROR.".to_owned();
        let diagnosis = certain_diagnosis(
            DiagnosisCause::DiskFull,
            suspects,
            symptom,
            summary,
            self.time.at_ms,
        );
        let remedy =
            "Delete a topic, shorten its retention, or delete other files on the disk.".to_owned();
        Some(ClusterProblemDiagnosis { details: vec![remedy], ..diagnosis })
    }

    fn diagnose_catch_up(&self, known: &ObservedBroker) -> Option<ClusterProblemDiagnosis> {
        let broker = known.id;
        if !known.is_back {
            return None;
        }
        let symptom = self.partition_symptom(self.partitions.find_to_catch_up(
            broker,
            self.io,
            self.is_attached,
        )?);

        let is_fetching = !self.is_attached && self.partitions.is_fetching_out_of_sync(broker);
        let fetches = if is_fetching { "fetches" } else { "has to fetch" };
        let summary = format!("Broker {broker} is back, and {fetches} what it missed.");
        let suspects = vec![FaultSuspect::Broker { broker }];
        Some(certain_diagnosis(
            DiagnosisCause::CatchingUp,
            suspects,
            symptom,
            summary,
            known.since_ms,
        ))
    }

    /// The anomalies with a recent symptom. All links with the same kind of anomaly are one
    /// diagnosis.
    pub(super) fn diagnose_io_anomalies(&self) -> Vec<ClusterProblemDiagnosis> {
        let mut found = Vec::new();
        let mut links: BTreeMap<DiagnosisCause, Vec<FaultyLink<'_>>> = BTreeMap::new();

        for (device, anomaly) in self.io.anomalies() {
            let is_recent =
                |(at_ms, _): &&(u64, String)| self.time.at_ms < at_ms + SYMPTOM_RETENTION_MS;
            let Some((_, symptom)) = anomaly.symptom.as_ref().filter(is_recent) else { continue };
            let mut add = |cause, suspect, summary| {
                found.push(certain_diagnosis(
                    cause,
                    vec![suspect],
                    symptom.clone(),
                    summary,
                    anomaly.since_ms,
                ));
            };

            match (*device, anomaly.kind) {
                (MonitoredDiskOrLink::Disk(broker), DiskOrNetworkAnomalyKind::Slow(took_ms)) => {
                    let summary = format!(
                        "{:#}'s disk takes {} for a write.",
                        self.brokers.name_of(broker),
                        format_duration(took_ms)
                    );
                    add(DiagnosisCause::SlowDisk, FaultSuspect::Disk { broker }, summary);
                }
                (MonitoredDiskOrLink::Disk(_), _) => {}
                (MonitoredDiskOrLink::ClientLink(broker), _) => {
                    let summary = format!("Clients do not reach broker {broker}.");
                    add(
                        DiagnosisCause::ClientLinkDown,
                        FaultSuspect::ClientLink { broker },
                        summary,
                    );
                }
                (MonitoredDiskOrLink::Link(from, to), kind) => {
                    let cause = match kind {
                        DiskOrNetworkAnomalyKind::Silent => DiagnosisCause::LinkDown,
                        DiskOrNetworkAnomalyKind::Loss(_) => DiagnosisCause::LinkLosesMessages,
                        DiskOrNetworkAnomalyKind::Slow(_) => DiagnosisCause::SlowLink,
                    };
                    links.entry(cause).or_default().push(FaultyLink { from, to, anomaly });
                }
            }
        }

        let splits_isr = |link: &FaultyLink<'_>| {
            self.partitions.iter().any(|partition| partition.is_user_isr_split(link.from, link.to))
        };
        for (cause, links) in links {
            let separates_isr = cause == DiagnosisCause::LinkDown && links.iter().any(splits_isr);
            found.push(ClusterProblemDiagnosis { separates_isr, ..diagnose_links(cause, &links) });
        }
        found
    }

    /// The worst partition that no diagnosis explains, with everything that its offsets and its ISR
    /// leave possible.
    fn diagnose_unexplained_partition(
        &self,
        found: &[ClusterProblemDiagnosis],
    ) -> Option<ClusterProblemDiagnosis> {
        // The ISRs that an attached console gets may be old.
        if self.is_attached && self.controller.missing_since_ms().is_some() {
            return None;
        }

        let is_explained = |partition: &ObservedPartition| {
            let blocking = partition.blocking_broker(partition.counted.severity, self.liveness);
            let is_down = |id: &BrokerId| {
                !matches!(liveness_of(self.liveness, *id), BrokerAvailability::Up { .. })
            };
            partition.state.leader.iter().chain(&blocking).any(is_down)
                || found.iter().any(|one| blocking.is_none_or(|broker| one.involves_broker(broker)))
        };
        let partition = self.partitions.worst_first().find(|partition| !is_explained(partition))?;

        let state = &partition.state;
        let symptom = self.partition_symptom(partition);
        let out_of_sync = partition.out_of_sync();
        let behind = match partition.counted.severity {
            PartitionSeverity::Stalled if out_of_sync.is_empty() => partition.isr_members_behind(),
            PartitionSeverity::Stalled => [out_of_sync, partition.isr_members_behind()].concat(),
            _ => out_of_sync,
        };

        // If every replica has the records, one of them cannot persist them or report that. If no
        // follower has them, the leader may be the one that is cut off.
        let is_undecided = behind.is_empty() || behind.len() + 1 >= state.replicas.len();
        let brokers = if is_undecided { &state.replicas } else { &behind };

        let mut suspects: BTreeSet<FaultSuspect> =
            brokers.iter().map(|broker| FaultSuspect::Broker { broker: *broker }).collect();
        for broker in brokers {
            // A replica needs its leader, and the controller to stay unfenced.
            let peers = self
                .leaders_of_lagging_replicas(*broker)
                .into_iter()
                .chain(state.leader)
                .chain(self.controller.active());
            suspects.extend(
                peers.filter(|peer| peer != broker).map(|peer| FaultSuspect::link(*broker, peer)),
            );
        }

        let summary = if self.is_attached {
            "Kafka does not report disks and links to clients."
        } else if self.io.has_machine_delay_near(partition.severity_since_ms) {
            suspects.retain(|suspect| matches!(suspect, FaultSuspect::Broker { .. }));
            "This machine is busy, and has delayed the brokers."
        } else {
            "No disk or link is measurably slow."
        };
        let cause = DiagnosisCause::Unknown;
        let since_ms = partition.severity_since_ms;
        let diagnosis = certain_diagnosis(
            cause,
            suspects.into_iter().collect(),
            symptom,
            summary.to_owned(),
            since_ms,
        );
        Some(ClusterProblemDiagnosis { is_certain: false, ..diagnosis })
    }

    /// The leaders of the partitions in which a broker's replica is out of sync.
    fn leaders_of_lagging_replicas(&self, broker: BrokerId) -> BTreeSet<BrokerId> {
        let states = self.partitions.worst_first().map(|partition| &partition.state);
        let missing =
            states.filter(|state| state.replicas.contains(&broker) && !state.isr.contains(&broker));
        missing.filter_map(|state| state.leader).collect()
    }
}

/// A broker with several log directories keeps running when some of them fail (KIP-112).
fn diagnose_failed_log_dirs(known: &ObservedBroker) -> Option<ClusterProblemDiagnosis> {
    let broker = known.id;
    let symptom = match &known.failed_log_dirs[..] {
        _ if !known.state.is_responsive() => return None,
        [] => return None,
        [path] => format!("Broker {broker}'s log directory {path} has failed."),
        paths => format!("Broker {broker}'s log directories {} have failed.", paths.join(", ")),
    };

    let summary = "The broker keeps running, and its replicas on that disk are offline.".to_owned();
    let suspects = vec![FaultSuspect::Disk { broker }];
    let diagnosis = certain_diagnosis(
        DiagnosisCause::DiskFailed,
        suspects,
        symptom,
        summary,
        known.snapshot_at_ms,
    );
    Some(ClusterProblemDiagnosis {
        details: vec!["Repair or replace the disk, and restart the broker.".to_owned()],
        ..diagnosis
    })
}

/// One direction of a link with an anomaly.
struct FaultyLink<'a> {
    from: BrokerId,
    to: BrokerId,
    anomaly: &'a DiskOrNetworkAnomaly,
}

/// `delivers nothing`.
fn describe_link_anomaly(kind: DiskOrNetworkAnomalyKind) -> String {
    match kind {
        DiskOrNetworkAnomalyKind::Silent => "delivers nothing".to_owned(),
        DiskOrNetworkAnomalyKind::Loss(_) => "loses messages".to_owned(),
        DiskOrNetworkAnomalyKind::Slow(took_ms) => {
            format!("takes {} for a message", format_duration(took_ms))
        }
    }
}

/// `takes up to 900 ms for a message`, if slow links differ by more than a fifth.
fn describe_slowest(links: &[FaultyLink<'_>]) -> Option<String> {
    let transits_ms = links.iter().filter_map(|link| match link.anomaly.kind {
        DiskOrNetworkAnomalyKind::Slow(took_ms) => Some(took_ms),
        _ => None,
    });
    let slowest_ms = transits_ms.clone().max()?;
    (transits_ms.min()? < slowest_ms * 4 / 5)
        .then(|| format!("takes up to {} for a message", format_duration(slowest_ms)))
}

/// The directions of links that share one end, as the subject of a sentence: `Link 1 → 2,3`.
fn describe_links_of(end: BrokerId, links: &[FaultyLink<'_>]) -> String {
    let receivers = BTreeSet::from_iter(links.iter().map(|one| one.to).filter(|id| *id != end));
    let senders = BTreeSet::from_iter(links.iter().map(|one| one.from).filter(|id| *id != end));
    let join = |ids: BTreeSet<BrokerId>| (!ids.is_empty()).then(|| join_ids(&Vec::from_iter(ids)));

    let directions = [
        join(&receivers & &senders).map(|both| format!("{end} ⇄ {both}")),
        join(&receivers - &senders).map(|to| format!("{end} → {to}")),
        join(&senders - &receivers).map(|from| format!("{from} → {end}")),
    ];
    match Vec::from_iter(directions.into_iter().flatten()).as_slice() {
        [only] => format!("Link {only}"),
        several => format!("Each of the links {}", several.join(" and ")),
    }
}

/// One diagnosis for directions of links with the same kind of anomaly. There is at least one.
fn diagnose_links(cause: DiagnosisCause, links: &[FaultyLink<'_>]) -> ClusterProblemDiagnosis {
    let pairs: BTreeSet<[BrokerId; 2]> =
        links.iter().map(|link| [link.from.min(link.to), link.from.max(link.to)]).collect();
    let FaultyLink { from, to, anomaly: first } = links[0];
    let shared_end = [from, to].into_iter().find(|end| pairs.iter().all(|pair| pair.contains(end)));

    let subject = match shared_end {
        _ if links.len() == 1 => format!("Link {from} → {to}"),
        _ if pairs.len() == 1 => format!("Link {} ⇄ {}", from.min(to), from.max(to)),
        Some(end) => describe_links_of(end, links),
        None => format!("Each of {} links", pairs.len()),
    };
    let summary = format!(
        "{subject} {}.",
        describe_slowest(links).unwrap_or_else(|| describe_link_anomaly(first.kind))
    );

    let detail = |FaultyLink { from, to, anomaly }: &FaultyLink<'_>| match anomaly.kind {
        DiskOrNetworkAnomalyKind::Loss(count) => {
            Some(format!("{count} messages from {from} have not reached {to}."))
        }
        // Without a shared end, the summary does not name the links.
        kind => shared_end
            .is_none()
            .then(|| format!("Link {from} → {to} {}.", describe_link_anomaly(kind))),
    };
    let details = links.iter().filter_map(detail).collect();

    let symptom = first.symptom.as_ref().map(|(_, symptom)| symptom.clone()).unwrap_or_default();
    let suspects = pairs.iter().map(|brokers| FaultSuspect::Link { brokers: *brokers }).collect();
    let since_ms = links.iter().map(|link| link.anomaly.since_ms).min().unwrap_or(first.since_ms);
    ClusterProblemDiagnosis {
        details,
        ..certain_diagnosis(cause, suspects, symptom, summary, since_ms)
    }
}
