//! Explains the state of a partition, a broker or the headline by its chain of causes.
//!
//! Invariants: every past step is an event, linked by the ids of causes, or a diagnosis. An
//! expected step is marked as such, and names the setting that determines it. If the first cause is
//! no longer stored, the explanation has a note.
//!
//! Not here: the events themselves, and the list of all problems that `w` shows above an
//! explanation (`view/assessment`).

mod brokers;
mod client_effects;
mod diagnosis;
mod events;
mod faults;
mod groups;
mod losses;
mod outages;
mod partitions;
mod pipelines;
mod quorum;
mod racks;
mod single_event;

use super::Observer;
use super::partition::ObservedPartition;
use crate::client_errors::ClientErrorLog;
use crate::observation::ObservedClusterInfo;
use crate::observation::active_faults::ObservedFaults;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::QuorumReader;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::clients::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::clients::{ApplicationReader, ClientReader};
use crate::observation::coverage::Coverage;
use crate::observation::diagnosis::Diagnoser;
use crate::observation::event_ring::EventRing;
use crate::observation::groups::ObservedGroups;
use crate::observation::health::HealthReader;
use crate::observation::io_anomalies::BrokerIoAnomalyDetector;
use crate::observation::ledger::ObservedLedger;
use crate::observation::losses::ObservedLosses;
use crate::observation::outages::ObservedOutages;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use crate::observation::rule_checks::RuleChecks;
use crate::observation::timeline::ObservedTimeline;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_view::ClusterTime;
use kafkarium_view::assessment::{
    Finding, FindingGroup, Problem, Remedy, without_internal_partitions,
};
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ClusterProblemDiagnosis, DiagnosisCause,
    ExplanationSubject, PartitionSeverity, TimelineEventKind,
};

/// How long a loss that is over is still explained while there is no other problem, in
/// milliseconds.
const RECENT_MS: u64 = 120_000;
/// The maximum length of a chain.
const STEPS_MAX: usize = 12;

/// A step that has happened.
fn observed_step(
    at_ms: u64,
    kind: TimelineEventKind,
    text: impl Into<String>,
) -> CausalExplanationStep {
    CausalExplanationStep { at_ms, kind, text: text.into(), expected: false }
}

/// A step that will happen if nothing changes. If its time is not known, `at_ms` is the present.
fn expected_step(
    at_ms: u64,
    kind: TimelineEventKind,
    text: impl Into<String>,
) -> CausalExplanationStep {
    CausalExplanationStep { at_ms, kind, text: text.into(), expected: true }
}

/// An explanation that has no chain of events.
fn explanation_of(
    question: impl Into<String>,
    steps: Vec<CausalExplanationStep>,
) -> CausalExplanation {
    CausalExplanation {
        about: ExplanationSubject::Headline,
        question: question.into(),
        steps,
        truncated: false,
    }
}

/// Builds explanations from events, diagnoses and settings.
pub(crate) struct Explainer<'a> {
    setup: &'a ObservedClusterInfo,
    is_attached: bool,
    time: ClusterTime,
    time_zone: &'a kafkarium_view::LocalTimeZone,
    timeline: &'a ObservedTimeline,
    events: &'a EventRing,
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    io: &'a BrokerIoAnomalyDetector,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    coverage: &'a Coverage,
    coordinated: &'a CoordinatorSnapshots,
    groups: &'a ObservedGroups,
    traffic: &'a ObservedClientTraffic,
    client_errors: &'a ClientErrorLog,
    faults: &'a ObservedFaults,
    ledger: &'a ObservedLedger,
    losses: &'a ObservedLosses,
    outages: &'a ObservedOutages,
    rules: &'a RuleChecks,
    quorum: QuorumReader<'a>,
    clients: ClientReader<'a>,
    applications: ApplicationReader<'a>,
    diagnoser: Diagnoser<'a>,
    health: HealthReader<'a>,
}

impl<'a> Explainer<'a> {
    pub(crate) fn new(observer: &'a Observer) -> Explainer<'a> {
        Explainer {
            setup: observer.host.setup(),
            is_attached: observer.host.is_attached(),
            time: observer.timeline.time(),
            time_zone: &observer.planner.last_request().time_zone,
            timeline: &observer.timeline,
            events: observer.timeline.events(),
            brokers: &observer.brokers,
            liveness: observer.brokers.liveness(),
            io: observer.brokers.io(),
            controller: &observer.controller,
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            coverage: &observer.coverage,
            coordinated: observer.coordinators.snapshots(),
            groups: observer.coordinators.groups(),
            traffic: observer.clients.traffic(),
            client_errors: observer.clients.errors(),
            faults: &observer.faults,
            ledger: &observer.ledger,
            losses: &observer.losses,
            outages: &observer.outages,
            rules: &observer.rules,
            quorum: QuorumReader::new(observer),
            clients: ClientReader::new(observer),
            applications: ApplicationReader::new(observer),
            diagnoser: Diagnoser::new(observer),
            health: HealthReader::new(observer),
        }
    }

    /// The causes of something; `None` if there is nothing to explain.
    pub(super) fn explain(&self, about: &ExplanationSubject) -> Option<CausalExplanation> {
        let mut explanation = self.explain_subject(about)?;
        explanation.steps.extend(self.rack_steps(about));
        // A loss adds the earlier faults of the followers, which would widen the clients' span.
        let client_effects = self.client_effect_steps(about, &explanation);
        self.add_losses_of_faults(about, &mut explanation);
        explanation.steps.extend(self.finding_steps(about));
        explanation.steps.extend(self.finding_duration_step(about));
        explanation.steps.extend(self.kafka_difference_step(about));
        explanation.steps.extend(self.dedicated_controllers_step());
        explanation.steps.extend(client_effects);
        explanation.about = about.clone();
        Some(explanation)
    }

    /// The explanation of a subject; `None` if it does not exist, or there is nothing to explain.
    fn explain_subject(&self, about: &ExplanationSubject) -> Option<CausalExplanation> {
        Some(match about {
            ExplanationSubject::Headline => self.explain_worst_problem()?,
            ExplanationSubject::Partition(name) => {
                let partition = self.partitions.by_name(&name.topic, name.partition)?;
                let mut explanation = self.explain_partition(partition);
                if let Some(diagnosis) = self.diagnoser.diagnose_min_isr(partition) {
                    self.append_diagnosis(&mut explanation, &diagnosis);
                }
                explanation.steps.extend(self.explain_follower_reads(partition));
                explanation
            }
            ExplanationSubject::Broker(broker) => self.explain_broker(*broker)?,
            ExplanationSubject::Group(name) => self.explain_group(name)?,
            ExplanationSubject::Application(name) => self.explain_application(name)?,
            ExplanationSubject::Quorum => self.explain_quorum(),
            ExplanationSubject::Diagnosis(cause) => self.explain_client_diagnosis(
                self.diagnoser.all_diagnoses().iter().find(|one| one.cause == *cause)?,
            ),
            ExplanationSubject::ClientError(key) => self.explain_client_errors(key)?,
            ExplanationSubject::Event(id) => self.explain_event(*id)?,
            ExplanationSubject::Clock => self.explain_paused_clock(),
            ExplanationSubject::Transaction(id) => self.explain_transaction(id)?,
        })
    }

    /// A step that describes the present.
    fn present_step(
        &self,
        kind: TimelineEventKind,
        text: impl Into<String>,
    ) -> CausalExplanationStep {
        observed_step(self.time.at_ms, kind, text)
    }

    /// What the findings about a subject add to its events, a step for each kind of finding.
    fn finding_steps(&self, about: &ExplanationSubject) -> Vec<CausalExplanationStep> {
        /// More sets of partitions without a leader would make the step too long to read.
        const FINDINGS_MAX: usize = 2;

        let mut findings = self.health.findings();
        findings.retain(|finding| adds_to_events(finding, about));
        let findings = without_internal_partitions(findings);

        let step = |same_kind: &[Finding]| {
            let kind = match same_kind[0].problem {
                Problem::NoController { .. }
                | Problem::ControllerCannotCommit(_)
                | Problem::NoSpareVoter(_) => TimelineEventKind::ControllerLost,
                Problem::UnreadableRecords(_) => TimelineEventKind::HighWatermarkStalled,
                Problem::CommitBeyondLogEnd(_) => TimelineEventKind::Truncated,
                _ => TimelineEventKind::LeaderLost,
            };
            let group = FindingGroup { findings: same_kind.iter().take(FINDINGS_MAX).collect() };
            self.present_step(kind, group.sentences().join(" "))
        };
        findings.chunk_by(|one, next| one.kind() == next.kind()).map(step).collect()
    }

    /// What Kafka would have done lately in the subject's place.
    fn kafka_difference_step(&self, about: &ExplanationSubject) -> Option<CausalExplanationStep> {
        if !matches!(
            about,
            ExplanationSubject::Headline
                | ExplanationSubject::Partition(_)
                | ExplanationSubject::Broker(_)
        ) {
            return None;
        }

        let since_ms = self.time.at_ms.saturating_sub(RECENT_MS);
        let newest = self
            .events
            .of_kind_since(TimelineEventKind::KafkaDiffers, since_ms)
            .max_by_key(|entry| entry.id)?;
        Some(self.event_step(newest))
    }

    /// The history of the worst finding that has one; without any, the active faults or the last
    /// outage.
    fn explain_worst_problem(&self) -> Option<CausalExplanation> {
        self.explain_present_problem()
            .or_else(|| self.explain_faults())
            .or_else(|| self.explain_denials())
            .or_else(|| self.explain_last_fault())
    }

    /// The effects of the last loss of a broker, or of a later cut that has stopped writes.
    fn explain_last_fault(&self) -> Option<CausalExplanation> {
        let broker = self.last_lost_broker();
        let lost_ms = broker.and_then(|broker| Some(broker.outage.as_ref()?.at_ms));
        match self.last_cut_with_outage() {
            Some(cut) if Some(cut.at_ms) > lost_ms => Some(self.explain_past_cut(cut)),
            _ => self.explain_past_outage(broker?),
        }
    }

    /// The history of the worst finding that has one. A pause is left out, because users pause to
    /// look at something else.
    fn explain_present_problem(&self) -> Option<CausalExplanation> {
        let pause = ExplanationSubject::Diagnosis(DiagnosisCause::Paused);
        let findings = self.health.findings();
        let mut others = findings.iter().filter(|finding| finding.subject() != pause);
        others
            .find_map(|finding| self.explain_finding(finding))
            .or_else(|| self.explain_diagnoses())
    }

    /// The explanation of a finding's problem, or else that of its subject.
    fn explain_finding(&self, finding: &Finding) -> Option<CausalExplanation> {
        let finding_step = |kind| self.present_step(kind, finding.sentences().join(" "));

        match (&finding.problem, finding.subject()) {
            (Problem::RuleBroken(broken), _) => {
                let question = format!("Why is {} broken?", broken.rule);
                Some(self.build_explanation(question, Some(self.rules.violation_event()?), None))
            }
            (Problem::RecordsLost(lost), _) => Some(self.explain_loss(lost)),
            (Problem::UncleanElection(election), _) => {
                let question = format!("Why does {} lead {}?", election.leader, election.name);
                let loss = finding_step(TimelineEventKind::RecordsLost);
                Some(self.build_explanation(
                    question,
                    self.last_unclean_election(&election.name),
                    Some(loss),
                ))
            }
            (Problem::DiskLoss(_), _) => self.explain_disk_loss(),
            (Problem::CatchingUp(one), _) => Some(self.explain_partition(
                self.partitions.find_to_catch_up(one.broker, self.io, self.is_attached)?,
            )),
            (Problem::Throttled(throttled), _) => {
                let event =
                    self.events.newest_mentioning(TimelineEventKind::Throttled, &throttled.client);
                let steps = event
                    .map(|event| self.event_step(event))
                    .into_iter()
                    .chain([finding_step(TimelineEventKind::Throttled)]);
                Some(explanation_of(
                    format!("Why do brokers make {} wait?", throttled.client),
                    steps.collect(),
                ))
            }
            (Problem::OpenTransaction(_), ExplanationSubject::Headline) => Some(explanation_of(
                "Why do consumers with read_committed wait?",
                vec![finding_step(TimelineEventKind::Mark)],
            )),
            (Problem::Diagnosed(diagnosis), ExplanationSubject::Headline) => {
                self.explain_device_fault(diagnosis)
            }
            (_, ExplanationSubject::Headline) => None,
            (_, subject) => self.explain_subject(&subject),
        }
    }

    /// The history of a disk or link is that of its worst effect.
    fn explain_device_fault(
        &self,
        diagnosis: &ClusterProblemDiagnosis,
    ) -> Option<CausalExplanation> {
        if diagnosis.cause == DiagnosisCause::ClientLinkDown {
            let mut explanation =
                explanation_of("What do clients get?", vec![self.symptom_step(diagnosis)]);
            self.insert_diagnoses(&mut explanation, |one| {
                one.cause == DiagnosisCause::ClientLinkDown
            });
            return Some(explanation);
        }

        // A replica can be out of sync because of another fault.
        let is_affected = |partition: &&ObservedPartition| match partition.counted.severity {
            PartitionSeverity::MissingCopy => partition
                .blocking_broker(PartitionSeverity::MissingCopy, self.liveness)
                .is_some_and(|id| diagnosis.involves_broker(id)),
            _ => partition.state.replicas.iter().any(|id| diagnosis.involves_broker(*id)),
        };
        match self.partitions.worst_first().find(is_affected) {
            Some(partition) => Some(self.explain_partition(partition)),
            None => self.explain_diagnoses(),
        }
    }
}

/// Whether a finding says something about a subject that its events do not: how many partitions are
/// affected, or what ends the problem.
fn adds_to_events(finding: &Finding, about: &ExplanationSubject) -> bool {
    match (&finding.problem, about) {
        (Problem::NoLeader { .. }, _) if finding.remedy == Remedy::Wait => false,
        (Problem::NoLeader { partition, .. }, ExplanationSubject::Broker(id)) => {
            partition.candidates.eligible.contains(id)
                || partition.candidates.ineligible.contains(id)
        }
        (Problem::StaleLeader(_), ExplanationSubject::Headline) => true,
        (
            Problem::NoLeader { .. }
            | Problem::StaleLeader(_)
            | Problem::NoController { election: None, .. }
            | Problem::ControllerCannotCommit(_)
            | Problem::NoSpareVoter(_)
            | Problem::NoCoordinator(_)
            | Problem::CommitBeyondLogEnd(_)
            | Problem::UnreadableRecords(_),
            _,
        ) => finding.subject() == *about,
        _ => false,
    }
}
