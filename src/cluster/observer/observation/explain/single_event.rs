//! Explains one event of the list, and says since when a finding lasts.

use super::super::event_ring::{ClusterEvent, FindingSeries};
use super::super::events::findings::finding_key;
use super::{Explainer, observed_step};
use kafkarium_base::format::format_duration_compact;
use kafkarium_view::assessment::Finding;
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ExplanationSubject, TimelineEventKind as Kind,
};

impl Explainer<'_> {
    /// The causes and the effects of the event with an id; `None` if it is no longer kept.
    pub(super) fn explain_event(&self, id: u64) -> Option<CausalExplanation> {
        let entry = self.events.get(id)?;
        let step = match entry.kind {
            Kind::WritesUnavailable => self.past_outage_step(entry),
            _ => self.event_step(entry),
        };
        let question = "What led to this event, and what followed?".to_owned();
        let mut explanation = self.build_explanation(question, entry.cause, Some(step));
        self.add_consequence_steps_of_event(&mut explanation, entry);

        match (entry.finding(), entry.until_ms) {
            (_, Some(until_ms)) if !entry.is_ongoing_at(self.time.at_ms) => {
                // The end of a start would read as a crash.
                if entry.kind != Kind::BrokerStarting {
                    let duration = format_duration_compact(until_ms.saturating_sub(entry.at_ms));
                    let text = format!("That ended after {duration}.");
                    explanation.steps.push(observed_step(until_ms, Kind::ProblemEnded, text));
                }
            }
            (Some(series), _) if entry.kind == Kind::ProblemBegan => {
                let findings = self.health.findings();
                let is_same =
                    |one: &&Finding| finding_key(one).is_some_and(|key| key == series.key);
                let sentences = findings.iter().find(is_same).map(Finding::sentences);
                let present = sentences.map(|all| self.present_step(entry.kind, all.join(" ")));
                explanation.steps.extend(present);
                explanation.steps.push(self.duration_step(entry, series));
            }
            _ => {}
        }
        Some(explanation)
    }

    fn add_consequence_steps_of_event(
        &self,
        explanation: &mut CausalExplanation,
        entry: &ClusterEvent,
    ) {
        // Only what is done to a cluster has effects, and a controller is not lost by a mark.
        if entry.kind.is_intervention() && !matches!(entry.kind, Kind::Mark | Kind::Healed) {
            let is_ongoing = entry.is_ongoing_at(self.time.at_ms);
            let until_ms = if is_ongoing { None } else { entry.until_ms.or(Some(entry.at_ms)) };
            self.add_consequence_steps(explanation, entry.event, until_ms);
        }
    }

    /// Since when the worst finding about a subject lasts, unless other events tell that.
    pub(super) fn finding_duration_step(
        &self,
        about: &ExplanationSubject,
    ) -> Option<CausalExplanationStep> {
        self.events.ongoing_findings().next()?;

        let findings = self.health.findings();
        let finding = match about {
            ExplanationSubject::Headline => findings.first()?,
            _ => findings.iter().find(|finding| finding.subject() == *about)?,
        };
        let key = finding_key(finding)?;
        let (start, series) = self.events.ongoing_findings().find(|(_, one)| one.key == key)?;
        Some(self.duration_step(start, series))
    }

    fn duration_step(&self, start: &ClusterEvent, series: &FindingSeries) -> CausalExplanationStep {
        let ago = |at_ms| format_duration_compact(self.time.at_ms.saturating_sub(at_ms));
        let bound = if start.since_ms.is_some() { "at least " } else { "" };
        let mut text = format!("The problem was found {bound}{} ago, and lasts.", ago(start.at_ms));
        if series.times > 1 {
            text += &format!(" It has begun {} times in {}.", series.times, ago(series.first_ms));
        }
        self.present_step(Kind::ProblemBegan, text)
    }
}
