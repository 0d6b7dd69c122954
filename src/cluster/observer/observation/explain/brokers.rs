//! Explains the state of a broker or a dedicated controller, and the course of an outage that is
//! over.

use super::super::broker::{BrokerOutage, ObservedBroker};
use super::{Explainer, RECENT_MS, expected_step, observed_step};
use kafkarium_command::timeouts::{format_with_kafka_default, kafka_default_config};
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerState, CausalExplanation, CausalExplanationStep, ClusterProblemDiagnosis, DiagnosisCause,
    TimelineEventKind,
};

impl Explainer<'_> {
    /// Why a broker is in its present state and what follows from it, or its last outage if it has
    /// recovered.
    pub(super) fn explain_broker(&self, id: BrokerId) -> Option<CausalExplanation> {
        let broker = self.brokers.get(id)?;
        if self.has_recovered(broker) {
            return self.explain_past_outage(broker);
        }

        let name = broker.name();
        let (question, from) = match &broker.state {
            BrokerState::Fenced => (format!("Why is {name} fenced?"), broker.fencing),
            BrokerState::Starting => (format!("Why is {name} not up yet?"), broker.state_event),
            BrokerState::Suspended => (format!("Why is {name} silent?"), broker.state_event),
            BrokerState::Stopping => (format!("Why is {name} stopping?"), broker.state_event),
            BrokerState::Running => (format!("What is wrong with {name}?"), None),
            BrokerState::Unknown => (format!("Why is the state of {name} unknown?"), None),
            _ if broker.is_unreachable() => (format!("Why is {name} silent?"), broker.state_event),
            _ => (format!("Why is {name} down?"), broker.fencing.or(broker.state_event)),
        };
        let mut explanation = self.build_explanation(question, from, None);

        let is_down = broker.state.is_dead() || broker.state == BrokerState::Suspended;
        if is_down && let Some(event) = broker.state_event {
            self.add_outage_steps(&mut explanation, broker, event);
        }
        explanation.steps.extend(self.expected_fence_step(id));
        explanation.steps.extend(match broker.state {
            BrokerState::Starting | BrokerState::Fenced => {
                self.no_majority_step("no controller can let it serve clients")
            }
            _ if is_down => self.no_majority_step("no controller can elect new leaders"),
            _ => None,
        });

        let has_diagnosis = self.insert_diagnoses(&mut explanation, |one| one.involves_broker(id));
        if !has_diagnosis && explanation.steps.is_empty() {
            explanation.steps.extend(self.tolerated_fault_steps(id));
        }
        if !is_down {
            let acting = self.faults.active().iter().filter(|fault| fault.acts_on(id));
            let events = Vec::from_iter(acting.filter_map(|fault| self.faults.event_of(fault)));
            explanation.steps.extend(self.outage_steps(&events));
        }
        if explanation.steps.is_empty() && !explanation.truncated {
            let text = match broker.state {
                BrokerState::Running => Some("Nothing: it has been up since then."),
                BrokerState::Starting => Some("It has been starting since then."),
                BrokerState::Unknown => {
                    Some("Only the active controller reports it, and none answers.")
                }
                _ => None,
            };
            let step = |text| observed_step(broker.since_ms, TimelineEventKind::BrokerUp, text);
            explanation.steps.extend(text.map(step));
        }
        Some(explanation)
    }

    /// Whether a broker has had an outage, and nothing is wrong with it now.
    fn has_recovered(&self, broker: &ObservedBroker) -> bool {
        let suspects_it = |one: &ClusterProblemDiagnosis| {
            one.cause != DiagnosisCause::CatchingUp && one.involves_broker(broker.id)
        };
        broker.state == BrokerState::Running
            && broker.chips.is_empty()
            && broker.outage.is_some()
            && !self.diagnoser.cluster_diagnoses().iter().any(suspects_it)
    }

    /// Adds the start of a broker's present outage, and its effects. `state_event` is the last
    /// change of its process.
    fn add_outage_steps(
        &self,
        explanation: &mut CausalExplanation,
        broker: &ObservedBroker,
        state_event: CausalEventId,
    ) {
        // A controlled shutdown has its effects before the process ends.
        let shutdown = broker.outage.as_ref().and_then(|outage| outage.start_event);
        let start = match shutdown {
            Some(shutdown) if broker.state == BrokerState::Stopped => shutdown,
            _ => state_event,
        };

        // The fencing can have another cause: a later heartbeat, or an earlier fault.
        if let Ok(Some(event)) = self.events.entry_or_nearest_cause(start)
            && let step = self.event_step(event)
            && !explanation.steps.iter().any(|other| other.text == step.text)
        {
            explanation.steps.insert(0, step);
        }

        explanation.steps.extend(disk_replacement_step(broker));
        self.add_consequence_steps(explanation, start, None);
        if let Some(outage) = &broker.outage {
            self.insert_no_loss_step(explanation, outage);
        }
    }

    /// The broker that was lost last, if that is recent.
    pub(super) fn last_lost_broker(&self) -> Option<&ObservedBroker> {
        let is_recent = |outage: &BrokerOutage| {
            outage.start_event.is_some()
                && outage
                    .back_at_ms
                    .is_none_or(|back_ms| self.time.at_ms.saturating_sub(back_ms) < RECENT_MS)
        };
        let lost =
            self.brokers.iter().filter(|broker| broker.outage.as_ref().is_some_and(is_recent));
        lost.max_by_key(|broker| broker.outage.as_ref().map(|outage| outage.at_ms))
    }

    /// The course of an outage that is over, for users that ask after they have healed it.
    pub(super) fn explain_past_outage(&self, broker: &ObservedBroker) -> Option<CausalExplanation> {
        let outage = broker.outage.as_ref()?;
        let question = format!("What did the loss of {} lead to?", broker.name());
        let mut explanation = self.build_explanation(question, outage.start_event, None);
        explanation.steps.extend(disk_replacement_step(broker));
        self.add_consequence_steps(&mut explanation, outage.start_event?, outage.back_at_ms);
        self.insert_no_loss_step(&mut explanation, outage);

        let Some(back_at_ms) = outage.back_at_ms else { return Some(explanation) };
        let text = if broker.is_back {
            "It came back, and is not in sync yet."
        } else {
            "It came back, copied what it missed, and is in sync again."
        };
        // The outage of a partition can end after that.
        let index = explanation.steps.partition_point(|step| step.at_ms <= back_at_ms);
        let back = observed_step(back_at_ms, TimelineEventKind::BrokerUp, text);
        explanation.steps.insert(index, back);

        if self.partitions.broker_partition_counts(broker.id).leaders == 0
            && !broker.is_controller_only
        {
            let text = format!(
                "{} follows everywhere until its preferred partitions are given back to it: elect \
                 preferred does so now.",
                broker.id
            );
            explanation.steps.push(expected_step(
                self.time.at_ms,
                TimelineEventKind::LeaderElected,
                text,
            ));
        }
        Some(explanation)
    }

    /// Adds why no acknowledged record was lost with a broker, if none was, after the last
    /// election.
    fn insert_no_loss_step(&self, explanation: &mut CausalExplanation, outage: &BrokerOutage) {
        let is_lossless = outage.elected > 0
            && !outage.was_unclean
            && self.ledger.loss_report().is_none_or(|report| report.counts.lost == 0)
            && self.partitions.health_counts().no_leader == 0;
        if !is_lossless {
            return;
        }

        let is_election =
            |step: &CausalExplanationStep| step.kind == TimelineEventKind::LeaderElected;
        let Some(index) = explanation.steps.iter().rposition(is_election) else { return };

        let text = "Each new leader was in sync: it has every record that acks=all acknowledged, \
                    so none is lost.";
        let at_ms = explanation.steps[index].at_ms;
        let index = explanation.steps.partition_point(|step| step.at_ms <= at_ms);
        let step = observed_step(at_ms, TimelineEventKind::LeaderElected, text);
        explanation.steps.insert(index, step);
    }

    pub(super) fn expected_fence_step(&self, broker: BrokerId) -> Option<CausalExplanationStep> {
        let timeout_ms = self.setup.cluster.broker_session_timeout_ms;
        let can_predict = self.controller.can_predict_fencing(self.is_attached);
        let at_ms = self.brokers.get(broker)?.predicted_fencing_ms(timeout_ms, can_predict)?;

        let time =
            format_with_kafka_default(timeout_ms, kafka_default_config().broker_session_timeout_ms);
        let text = format!(
            "If nothing changes, the controller fences {broker} (broker.session.timeout.ms: \
             {time}) and elects new leaders."
        );
        Some(expected_step(at_ms, TimelineEventKind::Fenced, text))
    }
}

/// The step for a `wipe` during the broker's last outage.
fn disk_replacement_step(broker: &ObservedBroker) -> Option<CausalExplanationStep> {
    let at_ms = broker.outage.as_ref()?.disk_replaced_at_ms?;
    let text = format!(
        "Broker {} got an empty disk: it has to fetch every record from the leaders.",
        broker.id
    );
    Some(observed_step(at_ms, TimelineEventKind::DiskFault, text))
}
