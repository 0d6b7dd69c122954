//! Explains the active faults, one sentence each, and why time is paused.
//!
//! Invariant: a fault has the same text as in the list of faults, followed by its effect.

use super::super::Observer;
use crate::view::{
    ActiveFault, CausalExplanation, CausalExplanationStep, FaultGlyphKind, TimelineEventKind, ViewTimeMode,
};
use kafkarium_protocol::ids::BrokerId;

/// How many faults are explained one by one.
const FAULTS_MAX: usize = 6;

/// The effect of a fault.
fn describe_fault_effect(fault: &ActiveFault) -> &'static str {
    let is_disk = fault.text.starts_with("disk");
    match fault.kind {
        FaultGlyphKind::Down => "its partitions are led by others, and under-replicated.",
        FaultGlyphKind::Suspended => "it does not answer, and its sockets stay open.",
        FaultGlyphKind::Cut => "messages over it are lost, and neither side gets an error.",
        FaultGlyphKind::Slow if is_disk => "acks=all waits for it, as long as it is in sync.",
        FaultGlyphKind::Slow => "each answer over it takes longer.",
        FaultGlyphKind::Loss => "what does not arrive is sent again after a time-out.",
        FaultGlyphKind::Disk if fault.text.ends_with("full") => "a write fails, and a broker that cannot write ends.",
        FaultGlyphKind::Disk => "a broker that cannot read or write its log ends.",
        FaultGlyphKind::Access if fault.text.starts_with("certificate") => {
            "new TLS connections to the broker fail; open ones continue."
        }
        FaultGlyphKind::Access => "new logins of the user fail; open connections continue.",
        FaultGlyphKind::Clock => {
            "it stamps records and judges their age by that; sessions and elections do not go by it."
        }
    }
}

fn event_kind(fault: &ActiveFault) -> TimelineEventKind {
    match fault.kind {
        FaultGlyphKind::Down => TimelineEventKind::BrokerDied,
        FaultGlyphKind::Suspended => TimelineEventKind::Suspended,
        FaultGlyphKind::Cut => TimelineEventKind::LinkCut,
        FaultGlyphKind::Slow if fault.text.starts_with("disk") => TimelineEventKind::DiskSlow,
        FaultGlyphKind::Slow => TimelineEventKind::LinkSlow,
        FaultGlyphKind::Loss => TimelineEventKind::LinkLossy,
        FaultGlyphKind::Disk => TimelineEventKind::DiskFault,
        FaultGlyphKind::Clock => TimelineEventKind::Clock,
        FaultGlyphKind::Access => TimelineEventKind::Access,
    }
}

fn fault_step(fault: &ActiveFault) -> CausalExplanationStep {
    let mut text = format!("{}: {}", fault.text, describe_fault_effect(fault));
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    CausalExplanationStep { at_ms: fault.since_ms, kind: event_kind(fault), text, expected: false }
}

impl Observer {
    /// The active faults, the oldest first; `None` if there are none.
    pub(crate) fn explain_faults(&self) -> Option<CausalExplanation> {
        let question = match self.faults.len() {
            0 => return None,
            1 => "What does the active fault do?".to_owned(),
            count => format!("What do the {count} active faults do?"),
        };
        let mut explanation = self.build_explanation(question, None, None);
        explanation.steps.extend(self.faults.iter().take(FAULTS_MAX).rev().map(|fault| fault_step(&fault.active)));
        let more = self.faults.len().saturating_sub(FAULTS_MAX);
        if more > 0 {
            let text = format!("{more} more: the Faults screen (7) lists all.");
            explanation
                .steps
                .insert(0, CausalExplanationStep { at_ms: 0, kind: TimelineEventKind::Mark, text, expected: false });
        }
        Some(explanation)
    }

    /// The active faults of a broker that has no symptom.
    pub(super) fn tolerated_fault_steps(&self, broker: BrokerId) -> impl Iterator<Item = CausalExplanationStep> {
        let acting = self.faults.iter().filter(move |fault| fault.chips.iter().any(|(id, _)| *id == broker));
        acting.rev().map(|fault| fault_step(&fault.active))
    }

    /// Why time is paused.
    pub(crate) fn explain_paused_clock(&self) -> CausalExplanation {
        let is_live = matches!(self.time.clock, ViewTimeMode::Live { .. });
        let text = if is_live {
            "It does not: time runs."
        } else {
            "It was paused: no timer expires, and messages arrive one by one as they are delivered."
        };
        let mut explanation = self.build_explanation("Why is time paused?".to_owned(), None, None);
        explanation.steps.push(CausalExplanationStep {
            at_ms: self.time.at_ms,
            kind: TimelineEventKind::Clock,
            text: text.to_owned(),
            expected: false,
        });
        explanation
    }
}
