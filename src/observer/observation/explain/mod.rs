//! Explains the state of a partition, a broker or the headline by its chain of causes.
//!
//! Invariants: every past step is an event, linked by the ids of causes, or a diagnosis. An expected step is marked as
//! such, and names the setting that determines it. If the first cause is no longer stored, the explanation has a note.
//!
//! Not here: the events.

mod diagnosis;
mod faults;
mod groups;
mod pipelines;
mod quorum;

use super::Observer;
use super::broker::{BrokerOutage, ObservedBroker};
use super::event_ring::{ClusterEvent, EventDetail};
use super::partition::{BrokerAvailability, ObservedPartition, liveness_of};
use crate::client_errors::ClientErrorLog;
use crate::observation::ObservedClusterInfo;
use crate::observation::active_faults::ObservedFaults;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::QuorumReader;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::clients::ClientReader;
use crate::observation::coordinators::CoordinatorSnapshots;
use crate::observation::diagnosis::BrokerIoAnomalyDetector;
use crate::observation::diagnosis::Diagnoser;
use crate::observation::event_ring::EventRing;
use crate::observation::groups::ObservedGroups;
use crate::observation::health::HealthReader;
use crate::observation::ledger::ObservedLedger;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use crate::observation::rule_checks::RuleChecks;
use crate::observation::timeline::ObservedTimeline;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_base::format::format_thousands;
use kafkarium_command::timeouts::{format_with_kafka_default, kafka_default_config};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{CausalEventId, FencingReason};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::ClusterTime;
use kafkarium_view::assessment::{Finding, Problem, Remedy};
use kafkarium_view::{
    BrokerState, CausalExplanation, CausalExplanationStep, DiagnosisCause, ExplanationSubject, PartitionName,
    PartitionSeverity, TimelineEventKind,
};

/// How long a loss that is over is still explained while there is no other problem, in milliseconds.
const RECENT_MS: u64 = 120_000;
/// The maximum length of a chain.
const STEPS_MAX: usize = 12;

/// Builds explanations from events, diagnoses and settings.
pub(crate) struct Explainer<'a> {
    setup: &'a ObservedClusterInfo,
    is_attached: bool,
    time: ClusterTime,
    timeline: &'a ObservedTimeline,
    events: &'a EventRing,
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
    faults: &'a ObservedFaults,
    ledger: &'a ObservedLedger,
    rules: &'a RuleChecks,
    quorum: QuorumReader<'a>,
    clients: ClientReader<'a>,
    diagnoser: Diagnoser<'a>,
    health: HealthReader<'a>,
}

impl<'a> Explainer<'a> {
    pub(crate) fn new(observer: &'a Observer) -> Explainer<'a> {
        Explainer {
            setup: observer.host.setup(),
            is_attached: observer.host.is_attached(),
            time: observer.timeline.time(),
            timeline: &observer.timeline,
            events: observer.timeline.events(),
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
            faults: &observer.faults,
            ledger: &observer.ledger,
            rules: &observer.rules,
            quorum: QuorumReader::new(observer),
            clients: ClientReader::new(observer),
            diagnoser: Diagnoser::new(observer),
            health: HealthReader::new(observer),
        }
    }

    /// The causes of something; `None` if there is nothing to explain.
    pub(super) fn explain(&self, about: &ExplanationSubject) -> Option<CausalExplanation> {
        let mut explanation = self.explain_subject(about)?;
        explanation.steps.extend(self.remedy_steps(about));
        explanation.steps.extend(self.kafka_difference_step(about));
        explanation.steps.extend(self.dedicated_controllers_step());
        explanation.about = about.clone();
        Some(explanation)
    }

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
            ExplanationSubject::Diagnosis(cause) => {
                self.explain_client_diagnosis(self.diagnoser.all_diagnoses().iter().find(|one| one.cause == *cause)?)
            }
            ExplanationSubject::ClientError(key) => {
                let error = self.client_errors.series.iter().find(|error| error.key == *key)?;
                self.explain_client_diagnosis(&self.diagnoser.diagnose_client_error(error))
            }
            ExplanationSubject::Clock => self.explain_paused_clock(),
            ExplanationSubject::Transaction(id) => self.explain_transaction(id)?,
        })
    }

    /// What the findings about a subject add to its events: the missing leaders and what ends them.
    fn remedy_steps(&self, about: &ExplanationSubject) -> Vec<CausalExplanationStep> {
        let is_relevant = |finding: &Finding| match (&finding.problem, about) {
            (Problem::NoLeader { partition, .. }, ExplanationSubject::Broker(id)) => {
                finding.remedy != Remedy::Wait
                    && partition
                        .candidates
                        .eligible
                        .iter()
                        .chain(&partition.candidates.ineligible)
                        .any(|replica| replica == id)
            }
            (Problem::NoLeader { .. }, _) => finding.remedy != Remedy::Wait && finding.subject() == *about,
            (Problem::StaleLeader(_), ExplanationSubject::Headline) => true,
            (Problem::StaleLeader(_) | Problem::NoController { election: None, .. }, _) => finding.subject() == *about,
            _ => false,
        };
        self.health
            .findings()
            .into_iter()
            .filter(is_relevant)
            .take(2)
            .map(|finding| self.finding_step(&finding, TimelineEventKind::LeaderLost))
            .collect()
    }

    fn finding_step(&self, finding: &Finding, kind: TimelineEventKind) -> CausalExplanationStep {
        CausalExplanationStep { at_ms: self.time.at_ms, kind, text: finding.sentences().join(" "), expected: false }
    }

    /// What Kafka would have done lately in the subject's place.
    fn kafka_difference_step(&self, about: &ExplanationSubject) -> Option<CausalExplanationStep> {
        let recent =
            self.events.of_kind_since(TimelineEventKind::KafkaDiffers, self.time.at_ms.saturating_sub(RECENT_MS));
        let is_about_replicas = matches!(
            about,
            ExplanationSubject::Headline | ExplanationSubject::Partition(_) | ExplanationSubject::Broker(_)
        );
        recent.max_by_key(|entry| entry.id).filter(|_| is_about_replicas).map(|entry| self.event_step(entry))
    }

    /// The steps that lead to an event, the first cause first, and whether the first ones are no longer kept.
    fn cause_chain(&self, from: Option<CausalEventId>) -> (Vec<CausalExplanationStep>, bool) {
        let mut steps = Vec::new();
        let mut next = from;
        let mut last_id = u64::MAX;
        while let Some(event) = next {
            match self.events.entry_or_nearest_cause(event) {
                Err(()) => return (order_cause_first(steps), true),
                Ok(None) => break,
                Ok(Some(entry)) => {
                    // A cause is older than its effect: otherwise the chain would be a loop.
                    if entry.id >= last_id || steps.len() == STEPS_MAX {
                        return (order_cause_first(steps), is_chain_truncated(entry.id >= last_id));
                    }
                    last_id = entry.id;
                    steps.push(self.event_step(entry));
                    next = entry.cause;
                }
            }
        }
        (order_cause_first(steps), false)
    }

    pub(super) fn event_step(&self, entry: &ClusterEvent) -> CausalExplanationStep {
        let text = match (entry.kind, entry.broker) {
            (TimelineEventKind::Fenced, Some(broker)) => self.describe_fencing(entry, broker),
            (_, Some(broker)) if entry.detail == Some(EventDetail::Killed) => {
                format!("{:#} was killed (kill −9).", self.brokers.name_of(broker))
            }
            (_, Some(broker)) if entry.detail == Some(EventDetail::PowerLost) => {
                format!("{:#} lost power, and with it the writes that were not synced.", self.brokers.name_of(broker))
            }
            _ => {
                let text = entry.text();
                let mut letters = text.chars();
                // Names of topics and groups keep their case.
                let is_named = matches!(
                    entry.kind,
                    TimelineEventKind::GroupRebalances | TimelineEventKind::GroupStable | TimelineEventKind::Throttled
                );
                let first = letters.next().filter(|_| entry.partition.is_none() && !is_named);
                match first {
                    Some(first) => format!("{}{}.", first.to_uppercase(), letters.as_str()),
                    None => format!("{text}."),
                }
            }
        };
        let text = match self.timeline.format_event_time_range(entry, self.setup.utc_offset_s) {
            between if between.is_empty() => text,
            between => format!("{}{between}.", text.trim_end_matches('.')),
        };
        CausalExplanationStep { at_ms: entry.at_ms, kind: entry.kind, text, expected: false }
    }

    fn describe_fencing(&self, entry: &ClusterEvent, broker: BrokerId) -> String {
        let outage = self.brokers.get(broker).and_then(|broker| broker.outage.as_ref());
        let is_stopped = outage.is_some_and(|outage| {
            outage.at_ms <= entry.at_ms && matches!(outage.state, BrokerState::Stopping | BrokerState::Stopped)
        });
        let reason = match entry.detail {
            Some(EventDetail::Fenced(reason)) => reason,
            // A recording of an earlier version has no reason.
            _ if is_stopped => FencingReason::ControlledShutdown,
            _ => FencingReason::SessionExpired,
        };
        match reason {
            FencingReason::SessionExpired => {
                let time = format_with_kafka_default(
                    self.setup.cluster.broker_session_timeout_ms,
                    kafka_default_config().broker_session_timeout_ms,
                );
                format!("The controller received no heartbeat from broker {broker} in time ({time}), and fenced it.")
            }
            FencingReason::ControlledShutdown => {
                format!(
                    "Broker {broker} asked for a controlled shutdown. The controller fenced it once it led no partition."
                )
            }
            FencingReason::Restarted => {
                format!("A new process of broker {broker} asked to register, so the controller fenced the old one.")
            }
            FencingReason::Requested => format!("Broker {broker} asked the controller to fence it."),
            FencingReason::Unregistered => format!("The controller unregistered broker {broker}, which fences it."),
        }
    }

    pub(super) fn build_explanation(
        &self,
        question: String,
        from: Option<CausalEventId>,
        expected: Option<CausalExplanationStep>,
    ) -> CausalExplanation {
        let (mut steps, truncated) = self.cause_chain(from);
        steps.extend(expected);
        CausalExplanation { about: ExplanationSubject::Headline, question, steps, truncated }
    }

    fn explain_partition(&self, partition: &ObservedPartition) -> CausalExplanation {
        let mut explanation = self.explain_partition_events(partition);
        if partition.counted.severity != PartitionSeverity::Healthy {
            let replicas = &partition.state.replicas;
            self.prepend_diagnoses(&mut explanation, |one| replicas.iter().any(|broker| one.involves_broker(*broker)));
        }
        explanation
    }

    fn explain_partition_events(&self, partition: &ObservedPartition) -> CausalExplanation {
        let name = &partition.name;
        let severity = partition.counted.severity;
        match severity {
            PartitionSeverity::NoLeader => {
                let question = format!("Why does {name} have no leader?");
                match partition.state.leader {
                    // The controller does not know yet that the leader is down.
                    Some(leader) => {
                        let entry = self.brokers.get(leader).and_then(|broker| broker.state_event);
                        self.build_explanation(
                            question,
                            entry,
                            self.expected_fence_step(leader).or_else(|| self.no_majority_step()),
                        )
                    }
                    None => {
                        let election = partition.election.map(|(mark, _)| mark.event);
                        let next = self.no_majority_step().or_else(|| self.expected_broker_return_step(partition));
                        self.build_explanation(question, election, next)
                    }
                }
            }
            PartitionSeverity::Stalled => {
                let at = partition.high_watermark.map_or_else(|| "–".to_owned(), format_thousands);
                let question = format!("Why does {name}'s high watermark stand at {at}?");
                let stall = self
                    .events
                    .ongoing_for_partition(TimelineEventKind::HighWatermarkStalled, partition.id)
                    .map(|entry| entry.event);
                self.build_explanation(question, stall, self.expected_isr_shrink_step(partition))
            }
            PartitionSeverity::MissingCopy => {
                let missing = partition.blocking_broker(severity, self.liveness);
                let question = match missing {
                    Some(broker) => format!("Why is {broker} not in sync in {name}?"),
                    None => format!("Why is {name} under-replicated?"),
                };
                let entry = missing.and_then(|broker| self.brokers.get(broker)).and_then(|broker| broker.state_event);
                let expected = missing.and_then(|broker| self.expected_isr_rejoin_step(partition, broker));
                let mut explanation =
                    self.build_explanation(question, partition.isr_change.map(|mark| mark.event).or(entry), expected);
                self.prepend_silence_cause_step(&mut explanation, missing);
                explanation
            }
            PartitionSeverity::Healthy => {
                let leader = partition.counted.leader.map_or_else(|| "–".to_owned(), |leader| leader.to_string());
                let question = format!("Why does {leader} lead {name}?");
                let election = partition.election.map(|(mark, _)| mark.event);
                let mut explanation = self.build_explanation(question, election, None);
                if explanation.steps.is_empty() && !explanation.truncated {
                    explanation.steps.push(CausalExplanationStep {
                        at_ms: partition.leader_since_ms,
                        kind: TimelineEventKind::LeaderElected,
                        text: "It has led since the partition was first seen.".to_owned(),
                        expected: false,
                    });
                }
                explanation
            }
        }
    }

    fn explain_broker(&self, id: BrokerId) -> Option<CausalExplanation> {
        let broker = self.brokers.get(id)?;
        let is_suspect = self
            .diagnoser
            .cluster_diagnoses()
            .iter()
            .any(|one| one.cause != DiagnosisCause::CatchingUp && one.involves_broker(id));
        let name = broker.name();
        let (question, from) = match &broker.state {
            BrokerState::Fenced => (format!("Why is {name} fenced?"), broker.fencing),
            BrokerState::Starting => (format!("Why is {name} not up yet?"), broker.state_event),
            BrokerState::Suspended => (format!("Why is {name} silent?"), broker.state_event),
            BrokerState::Running if !is_suspect && broker.chips.is_empty() && broker.outage.is_some() => {
                return self.explain_past_outage(broker);
            }
            BrokerState::Running | BrokerState::Stopping => (format!("What is wrong with {name}?"), None),
            _ => (format!("Why is {name} down?"), broker.fencing.or(broker.state_event)),
        };
        let mut explanation = self.build_explanation(question, from, None);
        if let Some(entry) =
            broker.state_event.filter(|_| broker.state.is_dead() || broker.state == BrokerState::Suspended)
        {
            // A controlled shutdown has its effects before the process ends.
            let start = broker.outage.as_ref().and_then(|outage| outage.start_event);
            let start = start.filter(|_| broker.state == BrokerState::Stopped).unwrap_or(entry);
            // The fencing can have another cause: a later heartbeat, or an earlier fault.
            if let Ok(Some(event)) = self.events.entry_or_nearest_cause(start)
                && let step = self.event_step(event)
                && !explanation.steps.iter().any(|other| other.text == step.text)
            {
                explanation.steps.insert(0, step);
            }
            explanation.steps.extend(disk_replacement_step(broker));
            self.add_consequence_steps(&mut explanation, start);
            if let Some(outage) = &broker.outage {
                self.insert_no_loss_step(&mut explanation, outage);
            }
        }
        explanation.steps.extend(self.expected_fence_step(id));
        explanation.steps.extend(self.no_majority_step().filter(|_| broker.state.is_dead()));
        if !self.prepend_diagnoses(&mut explanation, |one| one.involves_broker(id)) && explanation.steps.is_empty() {
            explanation.steps.extend(self.tolerated_fault_steps(id));
        }
        if explanation.steps.is_empty() && !explanation.truncated {
            explanation.steps.push(CausalExplanationStep {
                at_ms: broker.since_ms,
                kind: TimelineEventKind::BrokerUp,
                text: "Nothing: it has been up since then, and no fault acts on it.".to_owned(),
                expected: false,
            });
        }
        Some(explanation)
    }

    /// The history of the most important finding that has one; without any, the active faults or the last outage.
    fn explain_worst_problem(&self) -> Option<CausalExplanation> {
        let findings = self.health.findings();
        let explained = findings.iter().find_map(|finding| self.explain_finding(finding));
        explained
            .or_else(|| self.explain_diagnoses())
            .or_else(|| self.explain_faults())
            .or_else(|| self.explain_denials())
            .or_else(|| self.explain_past_outage(self.last_lost_broker()?))
    }

    fn explain_finding(&self, finding: &Finding) -> Option<CausalExplanation> {
        let election_of =
            |name: &PartitionName| Some(self.partitions.by_name(&name.topic, name.partition)?.election?.0.event);
        let loss_step = || self.finding_step(finding, TimelineEventKind::RecordsLost);
        match (&finding.problem, finding.subject()) {
            (Problem::RuleBroken(broken), _) => Some(self.build_explanation(
                format!("Why is {} broken?", broken.rule),
                Some(self.rules.violation_event()?),
                None,
            )),
            (Problem::RecordsLost(lost), _) => {
                let question = format!("Why are {} acknowledged records lost?", lost.count);
                let rule =
                    CausalExplanationStep { text: format!("The rule that allows it: {}.", lost.rule), ..loss_step() };
                Some(self.build_explanation(question, election_of(&lost.name), Some(rule)))
            }
            (Problem::UncleanElection(election), _) => Some(self.build_explanation(
                format!("Why does {} lead {}?", election.leader, election.name),
                election_of(&election.name),
                Some(loss_step()),
            )),
            (Problem::DiskLoss(_), _) => self.explain_disk_loss(),
            (Problem::CatchingUp(one), _) => {
                Some(self.explain_partition(self.partitions.find_to_catch_up(one.broker, self.io, self.is_attached)?))
            }
            // The history of a disk or link is that of its worst effect.
            (Problem::Diagnosed(diagnosis), ExplanationSubject::Headline)
                if diagnosis.cause != DiagnosisCause::Paused =>
            {
                let is_affected =
                    |one: &&ObservedPartition| one.state.replicas.iter().any(|id| diagnosis.involves_broker(*id));
                self.partitions
                    .worst_first()
                    .find(is_affected)
                    .map(|one| self.explain_partition(one))
                    .or_else(|| self.explain_diagnoses())
            }
            (_, ExplanationSubject::Headline) => None,
            (_, subject) => self.explain_subject(&subject),
        }
    }

    /// Clients that were refused lately, with the ACL that would allow their requests.
    fn explain_denials(&self) -> Option<CausalExplanation> {
        let since_ms = self.time.at_ms.saturating_sub(RECENT_MS);
        let mut explanation = self.build_explanation("Why are clients refused?".to_owned(), None, None);
        let denials = self
            .events
            .of_kind_since(TimelineEventKind::Access, since_ms)
            .filter(|entry| entry.detail == Some(EventDetail::AuthorizationFailed));
        let step = |entry: &ClusterEvent| CausalExplanationStep {
            at_ms: entry.at_ms,
            kind: entry.kind,
            text: format!("{}.", entry.text()),
            expected: false,
        };
        explanation.steps.extend(denials.map(step).take(STEPS_MAX));
        (!explanation.steps.is_empty()).then_some(explanation)
    }

    /// The broker that was lost last, if that is recent.
    fn last_lost_broker(&self) -> Option<&ObservedBroker> {
        let now_ms = self.time.at_ms;
        let is_recent = |broker: &&ObservedBroker| {
            broker.outage.as_ref().is_some_and(|loss| {
                loss.start_event.is_some() && loss.back_at_ms.is_none_or(|back| now_ms.saturating_sub(back) < RECENT_MS)
            })
        };
        self.brokers.iter().filter(is_recent).max_by_key(|broker| broker.outage.as_ref().map(|loss| loss.at_ms))
    }

    /// The course of a loss that is over, for users that ask after they have healed it.
    fn explain_past_outage(&self, broker: &ObservedBroker) -> Option<CausalExplanation> {
        let loss = broker.outage.as_ref()?;
        let question = format!("What did the loss of {} lead to?", broker.name());
        let mut explanation = self.build_explanation(question, loss.start_event, None);
        explanation.steps.extend(disk_replacement_step(broker));
        self.add_consequence_steps(&mut explanation, loss.start_event?);
        self.insert_no_loss_step(&mut explanation, loss);
        if let Some(at_ms) = loss.back_at_ms {
            let text = if broker.is_back {
                "It came back, and is not in sync yet."
            } else {
                "It came back, copied what it missed, and is in sync again."
            }
            .to_owned();
            explanation.steps.push(CausalExplanationStep {
                at_ms,
                kind: TimelineEventKind::BrokerUp,
                text,
                expected: false,
            });
            if self.partitions.broker_partition_counts(broker.id).leaders == 0 && !broker.is_controller_only {
                let id = broker.id;
                let text = format!(
                    "{id} follows everywhere until its preferred partitions are given back to it: elect preferred does so now."
                );
                let at_ms = self.time.at_ms;
                let kind = TimelineEventKind::LeaderElected;
                explanation.steps.push(CausalExplanationStep { at_ms, kind, text, expected: true });
            }
        }
        Some(explanation)
    }

    /// Adds why no acknowledged record was lost with a broker, if none was, after the last election.
    fn insert_no_loss_step(&self, explanation: &mut CausalExplanation, loss: &BrokerOutage) {
        let is_lossless = loss.elected > 0
            && !loss.was_unclean
            && self.ledger.loss_report().is_none_or(|report| report.counts.lost == 0)
            && self.partitions.health_counts().no_leader == 0;
        let text = "Each new leader was in sync: it has every record that acks=all acknowledged, so none is lost.";
        let at_ms = loss.last_election_ms;
        let kind = TimelineEventKind::LeaderElected;
        if is_lossless {
            let after = explanation.steps.partition_point(|step| step.at_ms <= at_ms);
            explanation
                .steps
                .insert(after, CausalExplanationStep { at_ms, kind, text: text.to_owned(), expected: false });
        }
    }

    /// Adds the effects of an event after its causes: the fencing, new leaders and smaller ISRs.
    fn add_consequence_steps(&self, explanation: &mut CausalExplanation, event: CausalEventId) {
        use TimelineEventKind::{
            ControllerElected, ControllerLost, Fenced, HighWatermarkStalled, IsrShrunk, LeaderElected, LeaderLost,
        };
        let is_included = |kind| {
            matches!(
                kind,
                ControllerElected
                    | ControllerLost
                    | Fenced
                    | HighWatermarkStalled
                    | IsrShrunk
                    | LeaderElected
                    | LeaderLost
            )
        };
        // A high watermark that moves again has only waited for a moment.
        let now_ms = self.time.at_ms;
        let is_over = |entry: &ClusterEvent| entry.kind == HighWatermarkStalled && !entry.is_ongoing_at(now_ms);
        let following = self.events.consequences_of(event, now_ms);
        for entry in following.into_iter().filter(|entry| is_included(entry.kind) && !is_over(entry)) {
            let step = self.event_step(entry);
            if explanation.steps.len() < STEPS_MAX && !explanation.steps.contains(&step) {
                explanation.steps.push(step);
            }
        }
        // At the same time, new leaders come before smaller ISRs.
        explanation.steps.sort_by_key(|step| (step.at_ms, step.kind == IsrShrunk));
    }

    /// Adds the cause of a broker's silence as the first step: the leader that shrinks the ISR does not know it.
    fn prepend_silence_cause_step(&self, explanation: &mut CausalExplanation, missing: Option<BrokerId>) {
        let Some(entry) = missing.and_then(|broker| self.events.ongoing_outage_of(broker)) else { return };
        let step = self.event_step(entry);
        let is_before = explanation.steps.first().is_none_or(|first| step.at_ms <= first.at_ms);
        if is_before && !explanation.truncated && !explanation.steps.contains(&step) {
            explanation.steps.insert(0, step);
        }
    }

    /// What a replica that is out of sync waits for.
    fn expected_isr_rejoin_step(
        &self,
        partition: &ObservedPartition,
        missing: BrokerId,
    ) -> Option<CausalExplanationStep> {
        let text = match liveness_of(self.liveness, missing) {
            BrokerAvailability::Up { .. } if self.is_link_silent(partition.counted.leader, missing) => format!(
                "{missing} joins the ISR when the link to its leader is healed and it has fetched what it missed."
            ),
            BrokerAvailability::Up { .. } if self.is_link_silent(self.controller.active(), missing) => {
                format!("{missing} is fenced until its link to the controller is healed: then it joins the ISR.")
            }
            BrokerAvailability::Up { .. } => {
                let (behind, _) = partition.replica_lag_and_divergence(missing);
                let records = if behind == 1 { "1 record".to_owned() } else { format!("{behind} records") };
                format!("{missing} fetches what it lacks, {records} now, and joins the ISR when it has caught up.")
            }
            BrokerAvailability::Starting => {
                format!("{missing} starts: it fetches what it lacks, then it joins the ISR.")
            }
            BrokerAvailability::Suspended => {
                format!("{missing} joins the ISR when it is resumed and has fetched what it missed.")
            }
            BrokerAvailability::Dead => {
                format!("{missing} joins the ISR when it is started and has fetched what it missed.")
            }
        };
        Some(CausalExplanationStep {
            at_ms: self.time.at_ms,
            kind: TimelineEventKind::IsrExpanded,
            text,
            expected: true,
        })
    }

    fn is_link_silent(&self, from: Option<BrokerId>, broker: BrokerId) -> bool {
        from.is_some_and(|from| self.io.is_link_silent(from, broker))
    }

    fn expected_fence_step(&self, broker: BrokerId) -> Option<CausalExplanationStep> {
        let timeout_ms = self.setup.cluster.broker_session_timeout_ms;
        let at_ms = self
            .brokers
            .get(broker)?
            .predicted_fencing_ms(timeout_ms, self.controller.can_predict_fencing(self.is_attached))?;
        let time = format_with_kafka_default(timeout_ms, kafka_default_config().broker_session_timeout_ms);
        let text = format!(
            "If nothing changes, the controller fences {broker} (broker.session.timeout.ms: {time}) and elects new leaders."
        );
        Some(CausalExplanationStep { at_ms, kind: TimelineEventKind::Fenced, text, expected: true })
    }

    /// Why no new leaders can be elected, if that is so.
    fn no_majority_step(&self) -> Option<CausalExplanationStep> {
        let election = self.quorum.quorum_outage().filter(|election| election.reachable < election.needed)?;
        let down = election.voters - election.up;
        let voters = election.voters;
        let text = match (election.up < election.needed, down) {
            (true, 1) => format!("1 of {voters} voters is down: no controller can elect another."),
            (true, _) => format!("{down} of {voters} voters are down: no controller can elect another."),
            (false, _) => {
                "No majority of the voters can talk to each other: no controller can elect another.".to_owned()
            }
        };
        Some(CausalExplanationStep {
            at_ms: self.time.at_ms,
            kind: TimelineEventKind::ControllerLost,
            text,
            expected: false,
        })
    }

    fn expected_isr_shrink_step(&self, partition: &ObservedPartition) -> Option<CausalExplanationStep> {
        let slowest = partition.blocking_broker(PartitionSeverity::Stalled, self.liveness)?;
        if partition.state.leader == Some(slowest) {
            // A leader stays in the ISR, however slow it is.
            return None;
        }
        if !partition.state.isr.contains(&slowest) {
            let text = format!(
                "It moves when {slowest} is back in sync: {} of min.insync.replicas = {} are.",
                partition.state.isr.len(),
                partition.min_isr
            );
            return Some(CausalExplanationStep {
                at_ms: self.time.at_ms,
                kind: TimelineEventKind::IsrExpanded,
                text,
                expected: true,
            });
        }
        if self.controller.active().is_none() {
            let text = format!(
                "Without a controller, {slowest} stays in the ISR: the high watermark moves when {slowest} fetches."
            );
            return Some(CausalExplanationStep {
                at_ms: self.time.at_ms,
                kind: TimelineEventKind::IsrShrunk,
                text,
                expected: true,
            });
        }
        let lag_ms = self.setup.cluster.replica_lag_time_max_ms;
        let left = partition.state.isr.len().saturating_sub(1);
        let end = if left < partition.min_isr as usize {
            format!(
                ". Then {left} of min.insync.replicas = {} are in sync: the high watermark does not advance, and writes with acks=all fail.",
                partition.min_isr
            )
        } else {
            " and the high watermark advances.".to_owned()
        };
        let time = format_with_kafka_default(lag_ms, kafka_default_config().replica_lag_time_max_ms);
        let text = format!("If nothing changes, {slowest} leaves the ISR (replica.lag.time.max.ms: {time}){end}");
        let at_ms = partition.stalled_since_ms? + lag_ms;
        Some(CausalExplanationStep { at_ms, kind: TimelineEventKind::IsrShrunk, text, expected: true })
    }

    fn expected_broker_return_step(&self, partition: &ObservedPartition) -> Option<CausalExplanationStep> {
        let last = partition.last_complete_replica()?;
        let is_down = !matches!(liveness_of(self.liveness, last), BrokerAvailability::Up { .. });
        let text = format!("Only {last} can have every acknowledged record. It leads when it is back.");
        is_down.then_some(CausalExplanationStep {
            at_ms: self.time.at_ms,
            kind: TimelineEventKind::LeaderElected,
            text,
            expected: true,
        })
    }
}

/// The step for a `wipe` during the broker's last outage.
fn disk_replacement_step(broker: &ObservedBroker) -> Option<CausalExplanationStep> {
    let at_ms = broker.outage.as_ref()?.disk_replaced_at_ms?;
    let text = format!("Broker {} got an empty disk: it has to fetch every record from the leaders.", broker.id);
    Some(CausalExplanationStep { at_ms, kind: TimelineEventKind::DiskFault, text, expected: false })
}

/// The first cause first. A step that is detected late and dated back (a stalled high watermark) never comes before its cause.
fn order_cause_first(mut steps: Vec<CausalExplanationStep>) -> Vec<CausalExplanationStep> {
    steps.reverse();
    let mut at_ms = 0;
    for step in &mut steps {
        at_ms = step.at_ms.max(at_ms);
        step.at_ms = at_ms;
    }
    steps
}

/// A chain that is too long is cut; one with a loop simply ends.
fn is_chain_truncated(is_cycle: bool) -> bool {
    !is_cycle
}
