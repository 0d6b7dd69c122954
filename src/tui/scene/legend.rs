//! The legend below a scene, and the colour of each symbol.
//!
//! Invariant: an entry does not come and go with single messages. Where rows are scarce, the last entries are left out.

use super::{Scene, SceneInput, SceneShape, SceneSymbol, skip_columns};
use crate::glyphs;
use crate::numbers::{format_count, pluralize};
use crate::pen::{truncate_partition_name, width};
use crate::theme::ColorRole;
use kafkarium_view::{ClusterView, LedgerView, RecordTrafficKind, SceneLayer};
use ratatui::layout::Rect;

impl SceneSymbol {
    /// Its colour, unless its broker is dead.
    pub(super) fn role(self) -> ColorRole {
        match self {
            SceneSymbol::Committed | SceneSymbol::Message(RecordTrafficKind::Acknowledgement) => ColorRole::Sync,
            SceneSymbol::Uncommitted => ColorRole::Lag,
            SceneSymbol::Diverged | SceneSymbol::Cross => ColorRole::Dead,
            SceneSymbol::Leader => ColorRole::Lead,
            SceneSymbol::HighWatermark => ColorRole::Text,
            SceneSymbol::Message(RecordTrafficKind::Records) => ColorRole::Client,
            SceneSymbol::Missing | SceneSymbol::Message(RecordTrafficKind::Fetch) => ColorRole::Dim,
            SceneSymbol::ArrowLeft | SceneSymbol::ArrowRight => ColorRole::Faint,
        }
    }
}

/// The entries, the most important first.
fn entries(scene: &Scene, input: &SceneInput<'_>, records_per_cell: i64) -> Vec<(Option<SceneSymbol>, String)> {
    use SceneSymbol::{Committed, Cross, Diverged, HighWatermark, Leader, Message, Missing, Uncommitted};
    let view = input.view;
    let geometry = &input.geometry;
    let selected = &input.options.partition;
    let is_in_log = |wanted: SceneSymbol| {
        let is_it =
            |shape: &SceneShape| matches!(shape, SceneShape::Symbol { symbol, log: Some(_), .. } if *symbol == wanted);
        scene.shapes.iter().any(is_it)
    };
    let records =
        if records_per_cell > 1 { pluralize(records_per_cell.unsigned_abs(), "record") } else { "record".into() };
    let place = match geometry.partitions {
        [_] => format!(" in {}", truncate_partition_name(&selected.to_string(), 24)),
        _ => String::new(),
    };
    let explains = !input.view.awaits_prediction();
    let has_eligible = input.partitions().any(|(_, partition)| !partition.elr.is_empty());
    let hidden = view.brokers.len() - geometry.brokers.len();
    let hidden_text = format!("{} not shown", pluralize(hidden as u64, "broker"));
    let parts = format!("the topic has {} partitions", input.topic.partition_count);
    let controller = format!("{} controller: picks leaders", glyphs::CONTROLLER);
    let has_messages = view.wire.is_some();
    let all: [(bool, Option<SceneSymbol>, &str); 17] = [
        (true, Some(Committed), &format!("{records}{place}")),
        (is_in_log(Diverged), Some(Diverged), "will be deleted"),
        (is_in_log(Cross), Some(Cross), "deleted"),
        (input.has_layer(SceneLayer::Offsets), None, "0 1 2 offsets: the numbers of records"),
        (
            input.has_layer(SceneLayer::Isr),
            None,
            if explains { "ISR: in sync, the leader waits for it" } else { "ISR: in sync" },
        ),
        (input.has_layer(SceneLayer::Isr) && has_eligible, None, "ELR: eligible to lead"),
        (
            input.has_layer(SceneLayer::HighWatermark),
            Some(HighWatermark),
            if explains { "high watermark: consumers read up to it" } else { "high watermark" },
        ),
        (input.has_layer(SceneLayer::Epoch), None, "epoch: rises with each new leader"),
        (true, Some(Uncommitted), "waits for followers"),
        (true, Some(Leader), "leader: takes writes"),
        (is_in_log(Missing), Some(Missing), "missing"),
        (hidden > 0, None, &hidden_text),
        (true, None, &controller),
        (has_messages, Some(Message(RecordTrafficKind::Records)), "in transit"),
        (has_messages, Some(Message(RecordTrafficKind::Fetch)), "follower fetches"),
        (has_messages, Some(Message(RecordTrafficKind::Acknowledgement)), "acknowledged"),
        (input.topic.partition_count > 1, None, &parts),
    ];
    all.into_iter().filter(|(is_shown, ..)| *is_shown).map(|(_, symbol, text)| (symbol, text.to_owned())).collect()
}

/// How many records were acknowledged, and what has become of them; `None` before the first.
fn describe_ledger(view: &ClusterView) -> Option<(String, ColorRole)> {
    let Some(ledger) = view.ledger.filter(|ledger| ledger.acked > 0) else {
        let lost = view.health.lost.as_ref()?;
        return Some((format!("{} lost", pluralize(lost.count, "acknowledged record")), ColorRole::Dead));
    };
    let lost = view.health.lost.iter().fold(ledger.lost, |most, lost| most.max(lost.count));
    let (fate, role) = match ledger {
        _ if lost > 0 => (format!("{} lost", format_count(lost)), ColorRole::Dead),
        LedgerView { unknown_since_ms: Some(_), .. } => ("losses unknown".to_owned(), ColorRole::Lag),
        LedgerView { unavailable: count @ 1.., .. } => (format!("{} unavailable", format_count(count)), ColorRole::Lag),
        LedgerView { duplicated: count @ 1.., .. } => (format!("{} duplicated", format_count(count)), ColorRole::Dead),
        _ => ("none lost".to_owned(), ColorRole::Sync),
    };
    Some((format!("{} acknowledged, {fate}", format_count(ledger.acked)), role))
}

/// Puts each entry into the first row that has room for it.
pub(super) fn add_legend(scene: &mut Scene, input: &SceneInput<'_>, records_per_cell: i64) {
    let mut rows: Vec<Rect> = input.geometry.legend.rows().collect();
    if let Some(((text, role), row)) = describe_ledger(input.view).zip(rows.first_mut()) {
        *row = skip_columns(scene.add_text(*row, &text, role, true), 2);
    }
    for (symbol, text) in entries(scene, input, records_per_cell) {
        let indent = 2 * u16::from(symbol.is_some());
        let Some(row) = rows.iter_mut().find(|row| row.width >= indent + width(&text)) else { continue };
        if let Some(symbol) = symbol {
            scene.add_symbol(row.as_position(), symbol, symbol.role());
        }
        *row = skip_columns(scene.add_text(skip_columns(*row, indent), &text, ColorRole::Dim, false), 2);
    }
}
