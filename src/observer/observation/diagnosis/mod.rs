//! Finds the causes of a cluster's problems, and of a group's lag.
//!
//! Invariants: a diagnosis uses only what is observed: states of processes, measurements, events and offsets. It never reads
//! the injected faults. If the observations fit several causes, it lists every suspect and is not certain. A fault without a
//! symptom has no diagnosis.
//!
//! Not here: the ranking of problems (`view/assessment`), and the events that followed from a cause (`explain`).

mod clients;
mod cluster;
mod io_anomalies;
mod lag;
mod measurements;
mod symptoms;

pub(super) use io_anomalies::BrokerIoAnomalyDetector;

use super::Observer;
use crate::client_errors::ClientErrorLog;
use crate::observation::ObservedClusterInfo;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::clients::ClientReader;
use crate::observation::coordinators::CoordinatorSnapshots;
use crate::observation::groups::ObservedGroups;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_command::Reply;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_view::ClusterTime;
use kafkarium_view::assessment::{Finding, Problem};
use kafkarium_view::{ClusterProblemDiagnosis, DiagnosisCause, FaultSuspect, GroupLagDiagnosis};
use measurements::{BrokerIoTimings, measurements_reply};
use serde::Serialize;

/// The most groups in a [`ClusterDiagnosisReport`].
const GROUPS_MAX: usize = 20;

/// Everything that `status --why` reports.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct ClusterDiagnosisReport {
    /// The problems of brokers, disks and links, the most severe first, then those of clients.
    pub cluster: Vec<ClusterProblemDiagnosis>,
    /// The groups that fall behind: those with members first, then by lag.
    pub groups: Vec<GroupLagDiagnosis>,
    /// The assessment, the most important finding first.
    pub findings: Vec<Finding>,
    #[serde(skip)]
    measurements: Vec<BrokerIoTimings>,
}

impl ClusterDiagnosisReport {
    /// The reply of `broker metrics`.
    pub fn metrics_reply(&self) -> Reply {
        measurements_reply(&self.measurements)
    }

    /// Appends the diagnoses to the reply of `status`.
    pub fn append_to(&self, status: Reply) -> Reply {
        let Reply::Done { mut text, mut data } = status else { return status };
        if self.findings.is_empty() {
            text.push_str("\n\nNo partition has a problem, and no group falls behind.");
        }
        // The diagnosis of a broker, disk or link has such an effect as its symptom.
        let is_repeated = |finding: &&Finding| {
            matches!(finding.problem, Problem::Stalled { .. } | Problem::UnderReplicated { .. })
                && finding.diagnosis.is_none()
                && !self.cluster.is_empty()
        };
        let mut paragraphs: Vec<Vec<String>> = Vec::new();
        for mut sentences in self.findings.iter().filter(|finding| !is_repeated(finding)).map(Finding::sentences) {
            // Findings with the same symptom share a paragraph.
            match paragraphs.iter_mut().find(|earlier| earlier.first() == sentences.first()) {
                Some(earlier) => {
                    sentences.retain(|sentence| !earlier.contains(sentence));
                    earlier.extend(sentences);
                }
                None => paragraphs.push(sentences),
            }
        }
        text.extend(paragraphs.iter().map(|sentences| format!("\n\n{}", sentences.join("\n  "))));
        data["why"] = serde_json::json!(self);
        Reply::Done { text, data }
    }
}

/// Finds causes in what is observed. It has no reference to the injected faults.
pub(crate) struct Diagnoser<'a> {
    setup: &'a ObservedClusterInfo,
    is_attached: bool,
    time: ClusterTime,
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    io: &'a BrokerIoAnomalyDetector,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    coordinated: &'a CoordinatorSnapshots,
    groups: &'a ObservedGroups,
    traffic: &'a ObservedClientTraffic,
    client_errors: &'a ClientErrorLog,
    is_without_quotas: bool,
    clients: ClientReader<'a>,
}

impl<'a> Diagnoser<'a> {
    pub(crate) fn new(observer: &'a Observer) -> Diagnoser<'a> {
        Diagnoser {
            setup: observer.host.setup(),
            is_attached: observer.host.is_attached(),
            time: observer.timeline.time(),
            brokers: &observer.brokers,
            liveness: observer.brokers.liveness(),
            io: observer.brokers.io(),
            controller: &observer.controller,
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            coordinated: observer.coordinators.snapshots(),
            groups: observer.coordinators.groups(),
            traffic: observer.clients.traffic(),
            client_errors: observer.clients.errors(),
            is_without_quotas: observer.clients.is_without_quotas(),
            clients: ClientReader::new(observer),
        }
    }

    /// The causes of all present problems. `findings` are those of a view.
    pub(super) fn report(&self, mut findings: Vec<Finding>) -> ClusterDiagnosisReport {
        let lagging =
            self.groups.lagging_group_names(GROUPS_MAX, self.partitions.health_counts().no_leader > 0, self.time.at_ms);
        let groups: Vec<_> = lagging.iter().filter_map(|name| self.diagnose_lag(name)).collect();
        // A view has only the worst group.

        findings.retain(|finding| match &finding.problem {
            Problem::GroupLag(_) => false,
            Problem::GroupStuck(stuck) => groups.iter().all(|one| one.group != stuck.name),
            _ => true,
        });
        let unknown = self
            .groups
            .without_commit_interval(self.time.at_ms)
            .take(GROUPS_MAX)
            .map(|(group, records)| Problem::CommitIntervalUnknown { group, records });
        findings.extend(groups.iter().cloned().map(Problem::GroupLag).chain(unknown).map(Finding::from));
        ClusterDiagnosisReport {
            cluster: self.all_diagnoses(),
            groups,
            findings,
            measurements: self.broker_measurements(),
        }
    }
}

/// A certain diagnosis without details.
fn certain_diagnosis(
    cause: DiagnosisCause,
    suspects: Vec<FaultSuspect>,
    symptom: String,
    summary: String,
    since_ms: u64,
) -> ClusterProblemDiagnosis {
    ClusterProblemDiagnosis { cause, is_certain: true, suspects, symptom, summary, details: Vec::new(), since_ms }
}
