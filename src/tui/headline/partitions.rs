//! Headlines about partitions: without a leader, stalled, under-replicated, or being reassigned.

use super::sentence::{
    HeadlineSpan, StatusHeadline, fit_sentences, key_hint_span, new_headline, plain_span,
    strong_span, waiting_span,
};
use super::{ShownFinding, diagnosis, nodes, symptom_span};
use crate::numbers::{format_bytes, format_duration, pluralize};
use kafkarium_view::assessment::{Problem, nodes_down_with};
use kafkarium_view::{ClusterProblemDiagnosis, ClusterView, PartitionCount, UnhealthyPartition};

pub(super) fn leaderless_headline(shown: ShownFinding<'_>) -> StatusHeadline {
    let root = shown.root_cause();
    let down = root.filter(|root| matches!(root.finding.problem, Problem::NodeDown { .. }));

    let headline = down.and_then(only_failover_headline).unwrap_or_else(|| {
        let reason = shown.finding.reasons().into_iter().next().map(plain_span);
        let remedies = shown.group.remedy_sentences().into_iter().map(plain_span);
        let further: Vec<HeadlineSpan> = match shown.root_cause_span() {
            Some(cause) => [cause].into_iter().chain(remedies).chain(reason).collect(),
            None => reason.into_iter().chain(remedies).collect(),
        };
        new_headline("NO LEADER", fit_sentences(symptom_span(shown.finding), &further, None))
    });
    headline.with_explanation_subject(down.unwrap_or(shown).finding.subject())
}

/// The failover of a broker, if no other one is down.
fn only_failover_headline(down: ShownFinding<'_>) -> Option<StatusHeadline> {
    let Problem::NodeDown { outage: Some(outage), .. } = &down.finding.problem else { return None };
    (nodes_down_with(down.finding, down.all).len() == 1)
        .then(|| nodes::failover_headline(down, outage))?
}

pub(super) fn stalled_headline(
    shown: ShownFinding<'_>,
    worst: &UnhealthyPartition,
    count: PartitionCount,
) -> StatusHeadline {
    if let Some(root) = shown.root_cause() {
        match &root.finding.problem {
            Problem::NodeDown { .. } => {
                return nodes::node_down_headline(root)
                    .with_explanation_subject(root.finding.subject());
            }
            Problem::Diagnosed(cause) => return diagnosis::diagnosis_headline(root, cause),
            _ => {}
        }
    }

    let waited = format_duration(shown.view.at_ms.saturating_sub(worst.since_ms));
    let blocker = worst
        .waits_for
        .map_or_else(|| "a replica in the ISR".to_owned(), |broker| format!("broker {broker}"));
    let subject = if count.total() > 1 {
        format!("The high watermark of {}", worst.name)
    } else {
        "Its high watermark".to_owned()
    };
    let wait = plain_span(format!("{subject} has waited {waited} for {blocker}."));
    symptom_headline("STALLED", shown, vec![wait])
}

pub(super) fn under_replicated_headline(shown: ShownFinding<'_>) -> StatusHeadline {
    symptom_headline("UNDER-REPLICATED", shown, Vec::from_iter(shown.root_cause_span()))
}

/// A symptom and its suspects if its cause is not known, or else the `further` sentences.
fn symptom_headline(
    chip: &str,
    shown: ShownFinding<'_>,
    further: Vec<HeadlineSpan>,
) -> StatusHeadline {
    let symptom = waiting_span(shown.finding.short_symptom());
    let Some(suspects) =
        shown.finding.diagnosis.as_ref().and_then(ClusterProblemDiagnosis::suspects_sentence)
    else {
        return new_headline(chip, fit_sentences(symptom, &further, None));
    };

    let medium =
        vec![symptom.clone(), plain_span(" The cause is not known: w lists the suspects.")];
    let long = vec![symptom.clone(), plain_span(format!(" {suspects}"))];
    new_headline(chip, [vec![symptom], medium, long])
}

/// The reassignments, and their progress.
pub(super) fn reassignment_headline(view: &ClusterView) -> StatusHeadline {
    let totals = view.user_totals();

    let reassignments = pluralize(u64::from(totals.moving), "reassignment");
    let copied = totals.moving_copied;
    let total = totals.moving_bytes;
    let subject = || strong_span(format!("{reassignments} in progress"));
    if total == 0 {
        let sentence = vec![subject(), plain_span(".")];
        return new_headline("REASSIGNING", [sentence.clone(), sentence.clone(), sentence]);
    }
    let percent = copied.saturating_mul(100) / total;
    let progress = format!("{} of {}", format_bytes(copied), format_bytes(total));
    new_headline(
        "REASSIGNING",
        [
            vec![subject(), plain_span(format!(": {percent} % copied."))],
            vec![subject(), plain_span(format!(": {percent} % copied, {progress}."))],
            vec![
                subject(),
                plain_span(format!(": {percent} % copied, {progress}. ")),
                key_hint_span(":reassign cancel cancels them."),
            ],
        ],
    )
}
