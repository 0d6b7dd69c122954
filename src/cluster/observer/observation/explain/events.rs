//! Turns events into steps, and follows the links from an event to its causes and to its effects.

use super::super::event_ring::{ClusterEvent, EventDetail};
use super::{Explainer, RECENT_MS, STEPS_MAX, explanation_of, observed_step};
use kafkarium_base::format::capitalize;
use kafkarium_command::timeouts::{format_with_kafka_default, kafka_default_config};
use kafkarium_engine::observe::{CausalEventId, FencingReason};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, CausalExplanation, CausalExplanationStep, TimelineEventKind};

impl Explainer<'_> {
    /// The steps that lead to the event `from`, the first cause first, and then the `last` step.
    pub(super) fn build_explanation(
        &self,
        question: String,
        from: Option<CausalEventId>,
        last: Option<CausalExplanationStep>,
    ) -> CausalExplanation {
        let mut explanation = explanation_of(question, Vec::new());
        let mut next = from;
        let mut effect_id = u64::MAX;

        while let Some(event) = next {
            let Ok(entry) = self.events.entry_or_nearest_cause(event) else {
                explanation.truncated = true;
                break;
            };
            // A cause is older than its effect: otherwise the chain would be a loop.
            let Some(entry) = entry.filter(|entry| entry.id < effect_id) else { break };
            if explanation.steps.len() == STEPS_MAX {
                explanation.truncated = true;
                break;
            }

            explanation.steps.push(self.event_step(entry));
            effect_id = entry.id;
            next = entry.cause;
        }

        order_cause_first(&mut explanation.steps);
        explanation.steps.extend(last);
        explanation
    }

    pub(super) fn event_step(&self, entry: &ClusterEvent) -> CausalExplanationStep {
        let sentence = self.describe_event(entry);
        // An attached console knows only between which two responses something happened.
        let text = match self.timeline.format_event_time_range(entry, self.time_zone) {
            between if between.is_empty() => sentence,
            between => format!("{}{between}.", sentence.trim_end_matches('.')),
        };
        observed_step(entry.at_ms, entry.kind, text)
    }

    fn describe_event(&self, entry: &ClusterEvent) -> String {
        // Names of topics, groups and clients keep their case.
        let starts_with_name = entry.partition.is_some()
            || matches!(
                entry.kind,
                TimelineEventKind::GroupRebalances
                    | TimelineEventKind::GroupStable
                    | TimelineEventKind::Throttled
                    | TimelineEventKind::RecordsDeleted
                    | TimelineEventKind::ProblemBegan
            );

        match (entry.kind, entry.broker) {
            (TimelineEventKind::Fenced, Some(broker)) => self.describe_fencing(entry, broker),
            (_, Some(broker)) if entry.detail == Some(EventDetail::Killed) => {
                format!("{:#} was killed (kill −9).", self.brokers.name_of(broker))
            }
            (_, Some(broker)) if entry.detail == Some(EventDetail::PowerLost) => {
                format!(
                    "{:#} lost power, and with it the writes that were not synced.",
                    self.brokers.name_of(broker)
                )
            }
            _ if starts_with_name => format!("{}.", entry.text()),
            _ => format!("{}.", capitalize(&entry.text())),
        }
    }

    /// Why the controller has fenced a broker, as text for an explanation.
    fn describe_fencing(&self, entry: &ClusterEvent, broker: BrokerId) -> String {
        let outage = self.brokers.get(broker).and_then(|broker| broker.outage.as_ref());
        let is_stopped = outage.is_some_and(|outage| {
            outage.at_ms <= entry.at_ms
                && matches!(outage.state, BrokerState::Stopping | BrokerState::Stopped)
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
                format!(
                    "The controller received no heartbeat from broker {broker} in time ({time}), \
                     and fenced it."
                )
            }
            FencingReason::ControlledShutdown => {
                format!(
                    "Broker {broker} asked for a controlled shutdown. The controller fenced it \
                     once it led no partition."
                )
            }
            FencingReason::Restarted => {
                format!(
                    "A new process of broker {broker} asked to register, so the controller fenced \
                     the old one."
                )
            }
            FencingReason::Requested => {
                format!("Broker {broker} asked the controller to fence it.")
            }
            FencingReason::Unregistered => {
                format!("The controller unregistered broker {broker}, which fences it.")
            }
        }
    }

    /// Adds the effects of a fault after its causes: the fencing, new leaders, smaller ISRs, the
    /// outages of partitions, and a controller that was lost before the fault ended at `until_ms`.
    pub(super) fn add_consequence_steps(
        &self,
        explanation: &mut CausalExplanation,
        event: CausalEventId,
        until_ms: Option<u64>,
    ) {
        use TimelineEventKind as Kind;
        let now_ms = self.time.at_ms;
        let is_included = |entry: &&ClusterEvent| match entry.kind {
            // A high watermark that moves again has only waited for a moment.
            Kind::HighWatermarkStalled => entry.is_ongoing_at(now_ms),
            Kind::ControllerElected | Kind::ControllerLost | Kind::Fenced => true,
            Kind::IsrShrunk | Kind::LeaderElected | Kind::LeaderLost => true,
            _ => false,
        };

        for entry in self.events.consequences_of(event, now_ms).into_iter().filter(is_included) {
            let step = self.event_step(entry);
            if explanation.steps.len() < STEPS_MAX && !explanation.steps.contains(&step) {
                explanation.steps.push(step);
            }
        }

        // A quorum loses its leader some time after its majority, so no event links the two.
        let fault = self.events.entry_or_nearest_cause(event).ok().flatten();
        let since_ms = fault.map_or(now_ms, |fault| fault.at_ms);
        let mut lost_controllers = self.events.of_kind_since(Kind::ControllerLost, since_ms);
        if let Some(entry) = lost_controllers.next()
            && entry.at_ms <= until_ms.unwrap_or(now_ms)
            && let step = self.event_step(entry)
            && !explanation.steps.contains(&step)
        {
            explanation.steps.push(step);
        }
        explanation.steps.extend(self.outage_steps(&[event]));

        // At the same time, new leaders come before smaller ISRs.
        explanation.steps.sort_by_key(|step| {
            (step.at_ms, step.kind == Kind::WritesUnavailable, step.kind == Kind::IsrShrunk)
        });
    }

    /// Clients that were refused lately, with the ACL that would allow their requests.
    pub(super) fn explain_denials(&self) -> Option<CausalExplanation> {
        let since_ms = self.time.at_ms.saturating_sub(RECENT_MS);
        let recent = self.events.of_kind_since(TimelineEventKind::Access, since_ms);
        let denials = recent.filter(|entry| entry.detail == Some(EventDetail::AuthorizationFailed));

        let step = |entry: &ClusterEvent| {
            observed_step(entry.at_ms, entry.kind, format!("{}.", entry.text()))
        };
        let steps: Vec<CausalExplanationStep> = denials.map(step).take(STEPS_MAX).collect();
        (!steps.is_empty()).then(|| explanation_of("Why are clients refused?", steps))
    }
}

/// Reverses a chain from effect to cause. A step that is detected late and dated back (a stalled
/// high watermark) never comes before its cause.
fn order_cause_first(steps: &mut [CausalExplanationStep]) {
    steps.reverse();

    let mut cause_ms = 0;
    for step in steps {
        step.at_ms = step.at_ms.max(cause_ms);
        cause_ms = step.at_ms;
    }
}
