//! The first row of a lesson's scene: the topic, what it has lost, and `min.insync.replicas`.

use super::legend::describe_ledger;
use super::{Scene, SceneInput, skip_columns};
use crate::glyphs;
use crate::numbers::{format_count, pluralize};
use crate::pen::{truncate_partition_name, width};
use crate::theme::ColorRole;
use kafkarium_view::{ClusterView, LostRecords, SceneLayer};
use ratatui::layout::Rect;

/// The losses that the picture of a lesson may report. It reports none while that could answer a
/// question: at the question itself, and before it while an old leader still has the records.
pub(crate) fn shown_losses(view: &ClusterView) -> Option<&LostRecords> {
    let lesson = view.lesson.as_ref()?;
    let mut replicas = view.partition_detail.iter().flat_map(|partition| &partition.replicas);
    let is_fate_open = replicas.any(|replica| replica.diverges_at.is_some())
        && lesson.has_unanswered_question()
        && !lesson.is_away;

    if is_fate_open || lesson.awaits_prediction() || lesson.conceals_cause() {
        return None;
    }
    view.health.lost.as_ref()
}

/// The losses of the topic, or else the counts of the ledger if all of them are about it.
fn describe_records(input: &SceneInput<'_>) -> Option<(String, ColorRole)> {
    let view = input.view;
    let topic = &input.options.partition.topic;
    if view.health.lost.is_some() {
        let lost = shown_losses(view)?.in_topic(topic)?;
        let records = lost.format(|count| pluralize(count, "acknowledged record"));
        return Some((format!("{} {records} lost", glyphs::DEAD), ColorRole::Dead));
    }

    if input.script?.has_other_loads() {
        return None;
    }

    // Their fate is open during a failover, and may be the answer to a question. The ledger does
    // not count what retention has deleted.
    let ledger = view.ledger.filter(|ledger| ledger.acked > 0)?;
    let mut replicas = input.partitions().flat_map(|(_, partition)| &partition.replicas);
    let has_deleted = replicas.any(|replica| replica.log_start > 0);
    if ledger.unavailable > 0 || has_deleted || view.awaits_prediction() {
        return Some((format!("{} acknowledged", format_count(ledger.acked)), ColorRole::Dim));
    }
    describe_ledger(view, topic)
}

/// The sentence for a topic that the lesson shows and does not create.
pub(super) fn describe_missing_topic(input: &SceneInput<'_>) -> Option<String> {
    let is_missing = input.script?.is_topic_missing;
    is_missing.then(|| format!("There is no topic {}.", input.options.partition.topic))
}

/// Adds the first row of a lesson's scene: the name of the topic or partition, the state of its
/// records, and `min.insync.replicas`.
pub(super) fn add_heading(scene: &mut Scene, input: &SceneInput<'_>) {
    let row = input.geometry.heading;
    if let Some(text) = describe_missing_topic(input) {
        scene.add_text(row, &text, ColorRole::Text, true);
        return;
    }

    let Some((_, partition)) = input.partitions().next() else { return };
    if row.is_empty() {
        return;
    }

    // The rows of several partitions have their names.
    let name = match input.geometry.partitions.len() {
        1 => partition.name.to_string(),
        _ => partition.name.topic.to_string(),
    };
    let name = truncate_partition_name(&name, row.width / 3);
    let mut free = skip_columns(scene.add_text(row, &name, ColorRole::Text, true), 2);
    if let Some((text, role)) = describe_records(input) {
        // The counts are those of the whole topic.
        let has_others = input.view.scene.as_ref().is_some_and(|topic| topic.partition_count > 1);
        let text = if has_others && input.geometry.partitions.len() == 1 {
            let topic = truncate_partition_name(&partition.name.topic, row.width / 6);
            format!("topic {topic}: {text}")
        } else {
            text
        };
        free = skip_columns(scene.add_text(free, &text, role, role == ColorRole::Dead), 2);
    }

    // The minimum ends above the marks of the ISR.
    if input.has_layer(SceneLayer::Isr) && partition.min_isr > 0 {
        let forms = ["min.insync.replicas=", "min ISR "]
            .map(|label| format!("{label}{}", partition.min_isr));
        let Some(text) = forms.iter().find(|text| width(text) <= free.width) else { return };
        let end = input.geometry.brokers.first().map_or(row.right(), |(_, area)| area.right() - 1);
        let x = end.saturating_sub(width(text)).max(free.x);
        let is_met = partition.isr.len() >= partition.min_isr as usize;
        let role = if is_met { ColorRole::Dim } else { ColorRole::Dead };
        scene.add_text(Rect { x, width: width(text), ..row }, text, role, false);
    }
}
