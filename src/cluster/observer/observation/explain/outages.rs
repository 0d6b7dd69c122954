//! Adds to an explanation for how long a fault has stopped the writes with `acks=all`, and why.

use super::super::event_ring::ClusterEvent;
use super::super::outages::{OutageReason, REPORTED_FROM_MS, WriteOutage, describe_partitions};
use super::super::partition::ObservedPartition;
use super::{Explainer, RECENT_MS};
use kafkarium_base::format::{capitalize, format_duration_compact};
use kafkarium_engine::observe::CausalEventId;
use kafkarium_view::{CausalExplanation, CausalExplanationStep, TimelineEventKind};
use std::collections::BTreeMap;

/// The most outages that are over in one explanation.
const OUTAGES_MAX: usize = 3;

impl Explainer<'_> {
    /// The last outages that one of these faults has begun or prolonged, and those that last.
    pub(super) fn outage_steps(&self, faults: &[CausalEventId]) -> Vec<CausalExplanationStep> {
        let is_effect = |causes: &[CausalEventId]| causes.iter().any(|one| faults.contains(one));

        let ended = self.events.outages().into_iter().filter(|entry| is_effect(&entry.faults));
        let mut steps =
            Vec::from_iter(ended.take(OUTAGES_MAX).map(|one| self.past_outage_step(one)));
        steps.reverse();

        let ongoing = self.outages.ongoing().values().filter(|one| is_effect(&one.faults));
        steps.extend(self.ongoing_outage_step(&Vec::from_iter(ongoing)));
        steps
    }

    /// Inserts the outage that a partition has, or has had since the first step.
    pub(super) fn insert_partition_outage(
        &self,
        explanation: &mut CausalExplanation,
        partition: &ObservedPartition,
    ) {
        let Some(since_ms) = explanation.steps.first().map(|step| step.at_ms) else { return };
        let is_meant = |one: &&ClusterEvent| {
            one.at_ms >= since_ms && one.partition.as_ref() == Some(&partition.name)
        };

        let step = match self.outages.ongoing().get(&partition.id) {
            Some(outage) => self.ongoing_outage_step(&[outage]),
            None => {
                let outages = self.events.outages();
                let mut singles = outages.iter().flat_map(|entry| entry.singles().iter().rev());
                singles.find(is_meant).map(|one| self.event_step(one))
            }
        };
        if let Some(step) = step {
            let is_earlier =
                |other: &CausalExplanationStep| !other.expected && other.at_ms <= step.at_ms;
            let index = explanation.steps.iter().rposition(is_earlier).map_or(0, |last| last + 1);
            explanation.steps.insert(index, step);
        }
    }

    /// The newest cut that has lately caused an outage.
    pub(super) fn last_cut_with_outage(&self) -> Option<&ClusterEvent> {
        let outages = self.events.outages().into_iter();
        let recent = outages.take_while(|entry| self.time.at_ms < entry.at_ms + RECENT_MS);
        let causes =
            recent.filter_map(|one| self.events.entry_or_nearest_cause(one.cause?).ok()?);
        causes.filter(|cause| cause.kind == TimelineEventKind::LinkCut).max_by_key(|cut| cut.id)
    }

    /// The effects of a cut, for users that ask after they have healed it.
    pub(super) fn explain_past_cut(&self, cut: &ClusterEvent) -> CausalExplanation {
        let question = "What did the cut lead to?".to_owned();
        let mut explanation = self.build_explanation(question, Some(cut.event), None);
        self.add_consequence_steps(&mut explanation, cut.event, cut.until_ms);
        explanation
    }

    pub(super) fn past_outage_step(&self, entry: &ClusterEvent) -> CausalExplanationStep {
        let mut step = self.event_step(entry);
        if let Some(line) = self.outages.past().iter().find(|line| line.entry == entry.id) {
            step.text += &describe_reasons(line.partitions.values().copied(), Tense::Past);
        }
        step
    }

    fn ongoing_outage_step(&self, outages: &[&WriteOutage]) -> Option<CausalExplanationStep> {
        let longest = outages.iter().min_by_key(|outage| outage.since_ms)?;
        let duration_ms = self.time.at_ms.saturating_sub(longest.since_ms);
        if duration_ms < REPORTED_FROM_MS {
            return None;
        }

        let duration = format_duration_compact(duration_ms);
        let text = match outages.len() {
            1 => format!("{} has accepted no writes with acks=all for {duration}.", longest.name),
            count => {
                let subject = describe_partitions(count, outages.iter().map(|one| &one.name));
                format!("{subject} have accepted no writes with acks=all for up to {duration}.")
            }
        };
        let reasons = describe_reasons(outages.iter().map(|outage| outage.reason), Tense::Present);
        Some(self.present_step(TimelineEventKind::WritesUnavailable, text + &reasons))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tense {
    Past,
    Present,
}

/// A sentence after a space, from the reason of each partition: ` 5 had no leader, and 9 waited for
/// broker 2, which was still in their ISR.` Empty if no reason is known.
fn describe_reasons(
    reasons: impl ExactSizeIterator<Item = Option<OutageReason>>,
    tense: Tense,
) -> String {
    let total = reasons.len();
    let mut counts: BTreeMap<OutageReason, usize> = BTreeMap::new();
    reasons.flatten().for_each(|reason| *counts.entry(reason).or_default() += 1);

    let clause = |(reason, count): (OutageReason, usize)| {
        let subject = match count {
            1 if total == 1 => "it".to_owned(),
            _ if count == total => "they".to_owned(),
            _ => count.to_string(),
        };
        let (have, wait, is) = match (tense, count) {
            (Tense::Past, _) => ("had", "waited", "was"),
            (Tense::Present, 1) => ("has", "waits", "is"),
            (Tense::Present, _) => ("have", "wait", "is"),
        };
        let their = if count == 1 { "its" } else { "their" };

        match reason {
            OutageReason::NoLeader => format!("{subject} {have} no leader"),
            OutageReason::BelowMinIsr => {
                format!("{subject} {have} fewer in-sync replicas than min.insync.replicas")
            }
            OutageReason::AwaitsFollower(broker) => {
                format!("{subject} {wait} for broker {broker}, which {is} still in {their} ISR")
            }
        }
    };

    match Vec::from_iter(counts.into_iter().map(clause)).as_slice() {
        [] => String::new(),
        [only] => format!(" {}.", capitalize(only)),
        [others @ .., last] => format!(" {}, and {last}.", others.join(", ")),
    }
}
