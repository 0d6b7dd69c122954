//! Finds the causes of a cluster's problems, and of a group's lag.
//!
//! Invariants: a diagnosis uses only what is observed: states of processes, measurements, events
//! and offsets. It never reads the injected faults. If the observations fit several causes, it
//! lists every suspect and is not certain. A fault without a symptom has no diagnosis, but a
//! symptom without a known cause is still a finding.
//!
//! Not here: the ranking of problems (`view/assessment`), and the events that followed from a cause
//! (`explain`).

mod clients;
mod cluster;
mod coordinators;
mod lag;
mod measurements;
mod moves;
mod symptoms;

pub(super) use lag::describe_awaited_members;

use super::Observer;
use crate::client_errors::ClientErrorLog;
use crate::observation::ObservedClusterInfo;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::clients::ClientReader;
use crate::observation::clients::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::groups::ObservedGroups;
use crate::observation::io_anomalies::BrokerIoAnomalyDetector;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_command::Reply;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_view::ClusterTime;
use kafkarium_view::assessment::{Finding, group_findings};
use kafkarium_view::{
    ClusterProblemDiagnosis, DiagnosisCause, FaultSuspect, GroupLagDiagnosis, HealthSummary,
};
use measurements::{BrokerIoTimings, measurements_reply};
use serde::Serialize;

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

    /// The paragraphs that `--why` adds to `status`.
    pub fn describe(&self) -> String {
        if self.findings.is_empty() {
            return "No partition has a problem, and no group falls behind.".to_owned();
        }
        let groups = group_findings(&self.findings);
        Vec::from_iter(groups.iter().map(|group| group.sentences().join("\n  "))).join("\n\n")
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

    /// The report of these observations, and of the findings that follow from them.
    pub(super) fn report(
        &self,
        health: HealthSummary,
        findings: Vec<Finding>,
    ) -> ClusterDiagnosisReport {
        ClusterDiagnosisReport {
            cluster: health.diagnoses,
            groups: health.lagging,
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
    ClusterProblemDiagnosis {
        cause,
        is_certain: true,
        suspects,
        symptom,
        summary,
        details: Vec::new(),
        since_ms,
        separates_isr: false,
    }
}
