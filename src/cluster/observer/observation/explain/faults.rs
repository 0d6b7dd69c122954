//! Explains the active faults, one sentence each, and why time is paused.
//!
//! Invariant: a fault has the same text as in the list of faults, followed by its effect.

use super::super::active_faults::fault_event_kind;
use super::{Explainer, explanation_of, observed_step};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    ActiveFault, CausalExplanation, CausalExplanationStep, FaultKind, TimelineEventKind,
    ViewTimeMode,
};

/// How many faults are explained one by one.
const FAULTS_MAX: usize = 6;

fn event_kind(fault: &ActiveFault) -> TimelineEventKind {
    match fault.kind.category() {
        Some(category) => fault_event_kind(category),
        None if fault.kind == FaultKind::Suspended => TimelineEventKind::Suspended,
        None => TimelineEventKind::BrokerDied,
    }
}

fn fault_step(fault: &ActiveFault) -> CausalExplanationStep {
    let mut text = format!("{}: {}", fault.text, fault.effect());
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    observed_step(fault.since_ms, event_kind(fault), text)
}

impl Explainer<'_> {
    /// The active faults, the oldest first; `None` if there are none.
    pub(crate) fn explain_faults(&self) -> Option<CausalExplanation> {
        let newest_first = self.faults.active();
        let question = match newest_first.len() {
            0 => return None,
            1 => "What does the active fault do?".to_owned(),
            count => format!("What do the {count} active faults do?"),
        };

        let mut steps = Vec::new();
        if let Some(newest_left_out) = newest_first.get(FAULTS_MAX) {
            let text = format!(
                "{} more: the Faults screen (7) lists all.",
                newest_first.len() - FAULTS_MAX
            );
            steps.push(observed_step(newest_left_out.since_ms, TimelineEventKind::Mark, text));
        }
        steps.extend(newest_first.iter().take(FAULTS_MAX).rev().map(fault_step));

        let events = newest_first.iter().filter_map(|fault| self.faults.event_of(fault));
        steps.extend(self.outage_steps(&Vec::from_iter(events)));
        Some(explanation_of(question, steps))
    }

    /// The active faults of a broker that has no symptom.
    pub(super) fn tolerated_fault_steps(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = CausalExplanationStep> {
        let acting = self.faults.active().iter().filter(move |fault| fault.acts_on(broker));
        acting.rev().map(fault_step)
    }

    /// Why time is paused.
    pub(crate) fn explain_paused_clock(&self) -> CausalExplanation {
        let is_live = matches!(self.time.clock, ViewTimeMode::Live { .. });
        let text = if is_live {
            "It does not: time runs."
        } else {
            "It was paused: no timer expires, and messages arrive one by one as they are delivered."
        };
        explanation_of(
            "Why is time paused?",
            vec![self.present_step(TimelineEventKind::Clock, text)],
        )
    }
}
