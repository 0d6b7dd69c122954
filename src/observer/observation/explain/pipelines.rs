//! Explains why an application falls behind its input.
//!
//! Invariants: as in `explain`. The application's own work is invisible here, so it is named as the cause only if nothing
//! else explains the lag.

use super::Explainer;
use kafkarium_base::format::{format_duration, format_thousands};
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, GroupState, PipelineApplication, PipelineBottleneck, TimelineEventKind,
};

/// A consumer that takes longer between two polls is busy with its records, in milliseconds.
pub(super) const PAUSE_MS: u64 = 1_000;

fn format_number(value: u64) -> String {
    format_thousands(i64::try_from(value).unwrap_or(i64::MAX))
}

impl Explainer<'_> {
    pub(crate) fn explain_application(&self, name: &str) -> Option<CausalExplanation> {
        let pipelines = self.clients.pipeline_graph(0);
        let one = pipelines.application(name)?;
        let slow = pipelines.bottleneck.as_ref().filter(|slow| slow.application == one.name);
        let question = match slow {
            Some(slow) => format!("Why do records wait in {} for {name}?", slow.topic),
            None if one.throttle_ms > 0 => format!("Why do brokers make {name} wait?"),
            None => format!("Does {name} keep up?"),
        };
        let mut explanation = self.build_explanation(question, None, None);
        explanation.steps.extend(one.groups.iter().flat_map(|group| self.lag_steps(group)));
        if !explanation.steps.is_empty() {
            explanation.question = format!("Why does {name} lag?");
            return Some(explanation);
        }
        let now_ms = self.time.at_ms;
        let mut add_step =
            |kind, text| explanation.steps.push(CausalExplanationStep { at_ms: now_ms, kind, text, expected: false });
        let is_explained = [
            self.add_quota_steps(one, &mut add_step),
            self.add_rebalance_steps(one, &mut add_step),
            self.add_member_shortage_step(one, slow, &mut add_step),
            add_slow_poll_step(one, &mut add_step),
        ];
        if let Some(PipelineBottleneck { takes_per_s, offered_per_s, waits, .. }) = slow {
            if !is_explained.contains(&true) {
                let text = "Its consumers poll regularly: processing is slower than records arrive.";
                add_step(TimelineEventKind::GroupStable, text.to_owned());
            }
            let takes = format_number(*takes_per_s);
            let offered = format_number(*offered_per_s);
            let waits = format_number(*waits);
            let text = format!("It takes {takes} records/s of {offered}, and {waits} wait.");
            add_step(TimelineEventKind::HighWatermarkStalled, text);
        } else if one.throttle_ms == 0 {
            let waits = one.reads.iter().filter_map(|edge| edge.waits).sum::<u64>();
            add_step(
                TimelineEventKind::GroupStable,
                format!("It keeps up: {} records wait for it.", format_number(waits)),
            );
        }
        self.prepend_diagnoses(&mut explanation, |_| !one.writes.is_empty());
        Some(explanation)
    }

    /// Adds the quota that it has used up.
    fn add_quota_steps(&self, one: &PipelineApplication, add_step: &mut impl FnMut(TimelineEventKind, String)) -> bool {
        if one.throttle_ms == 0 {
            return false;
        }
        if let Some(event) = self.events.newest_mentioning(TimelineEventKind::Throttled, &one.name) {
            add_step(event.kind, format!("{}.", event.text()));
        }
        let wait = format_duration(one.throttle_ms);
        add_step(
            TimelineEventKind::Throttled,
            format!("Brokers read nothing from it for up to {wait} after a request."),
        );
        true
    }

    /// Adds its groups that read nothing now because they rebalance.
    fn add_rebalance_steps(
        &self,
        one: &PipelineApplication,
        add_step: &mut impl FnMut(TimelineEventKind, String),
    ) -> bool {
        let mut is_explained = false;
        for group in &one.groups {
            let Some(status) = self.groups.group_status(group, &self.clients.group_lookups()) else { continue };
            let since = format_duration(self.time.at_ms.saturating_sub(status.since_ms));
            let text = match status.state {
                GroupState::Stable | GroupState::Empty => continue,
                GroupState::NoCoordinator => format!("Its group {group} has no coordinator."),
                _ => format!("Its group {group} has rebalanced for {since}: w on the Groups screen (4) says why."),
            };
            add_step(TimelineEventKind::GroupRebalances, text);
            is_explained = true;
        }
        is_explained
    }

    /// Adds that it has fewer members than partitions.
    fn add_member_shortage_step(
        &self,
        one: &PipelineApplication,
        slow: Option<&PipelineBottleneck>,
        add_step: &mut impl FnMut(TimelineEventKind, String),
    ) -> bool {
        let Some(slow) = slow else { return false };
        let partitions = self.image.topic_by_name(&slow.topic).map_or(0, |topic| topic.partitions.len());
        if one.members == 0 || one.members >= partitions {
            return false;
        }
        let subject =
            if one.members == 1 { "One member reads".to_owned() } else { format!("{} members read", one.members) };
        let text = format!("{subject} {partitions} partitions: as many as {partitions} could share the work.");
        add_step(TimelineEventKind::Mark, text);
        false
    }
}

fn add_slow_poll_step(one: &PipelineApplication, add_step: &mut impl FnMut(TimelineEventKind, String)) -> bool {
    let is_long = one.pause_ms >= PAUSE_MS;
    if is_long {
        let text =
            format!("A consumer took {} to process a fetch before its next poll.", format_duration(one.pause_ms));
        add_step(TimelineEventKind::Suspended, text);
    }
    is_long
}
