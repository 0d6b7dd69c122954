//! The legend below a scene, and the colour of each symbol.
//!
//! Invariants: it explains only symbols that the scene has; dots count as long as records flow. No
//! entry moves when a record is committed. Where rows are scarce, the last entries are left out.

use super::{Scene, SceneInput, SceneShape, SceneSymbol, skip_columns};
use crate::glyphs;
use crate::numbers::{format_count, pluralize};
use crate::pen::{truncate_partition_name, width};
use crate::theme::ColorRole;
use kafkarium_view::Measured;
use kafkarium_view::PartitionWriteState;
use kafkarium_view::{
    ClusterView, LedgerView, Rate, RecordTrafficKind, SceneLayer, SceneTopicView, ViewTimeMode,
};
use ratatui::layout::Rect;

const UNCOMMITTED: &str = "waits for followers";
const NOT_DRAWN: &str = "records not drawn";

impl SceneSymbol {
    /// Its colour, unless its broker is dead.
    pub(crate) fn role(self) -> ColorRole {
        match self {
            SceneSymbol::Committed | SceneSymbol::Message(RecordTrafficKind::Acknowledgement) => {
                ColorRole::Sync
            }
            SceneSymbol::Uncommitted => ColorRole::Lag,
            SceneSymbol::Diverged | SceneSymbol::Cross => ColorRole::Dead,
            SceneSymbol::Leader => ColorRole::Lead,
            SceneSymbol::HighWatermark => ColorRole::Text,
            SceneSymbol::Message(RecordTrafficKind::Records) => ColorRole::Client,
            SceneSymbol::Missing
            | SceneSymbol::Gap
            | SceneSymbol::Message(RecordTrafficKind::Fetch) => ColorRole::Dim,
            SceneSymbol::ArrowLeft | SceneSymbol::ArrowRight => ColorRole::Faint,
        }
    }
}

/// A text of the legend, after its symbol if it has one.
pub(crate) struct LegendEntry {
    pub symbol: Option<SceneSymbol>,
    pub text: String,
    /// The colour of the text.
    role: ColorRole,
}

impl LegendEntry {
    fn of_symbol(symbol: SceneSymbol, text: &str) -> LegendEntry {
        LegendEntry { symbol: Some(symbol), ..LegendEntry::of_text(text) }
    }

    fn of_text(text: &str) -> LegendEntry {
        LegendEntry { symbol: None, text: text.to_owned(), role: ColorRole::Dim }
    }

    fn width(&self) -> u16 {
        2 * u16::from(self.symbol.is_some()) + width(&self.text)
    }
}

impl Scene {
    /// Whether a symbol is in a log, if `is_in_log`, or else elsewhere.
    fn has_symbol(&self, wanted: SceneSymbol, is_in_log: bool) -> bool {
        self.shapes.iter().any(|shape| match shape {
            SceneShape::Symbol { symbol, log, .. } => {
                *symbol == wanted && log.is_some() == is_in_log
            }
            _ => false,
        })
    }

    fn has_text(&self, part: &str) -> bool {
        self.shapes
            .iter()
            .any(|shape| matches!(shape, SceneShape::Text { text, .. } if text.contains(part)))
    }

    /// `record`, or `up to 10 records`.
    fn describe_cell(&self) -> String {
        match self.records_per_cell.unsigned_abs() {
            1 => "record".to_owned(),
            most => format!("up to {}", pluralize(most, "record")),
        }
    }

    /// The entries for the kinds of cells that the logs have. Uncommitted records come last,
    /// because they come and go.
    pub(crate) fn log_legend(&self) -> Vec<LegendEntry> {
        let cell = self.describe_cell();
        let all = [
            (SceneSymbol::Committed, cell.as_str()),
            (SceneSymbol::Diverged, "will be deleted"),
            (SceneSymbol::Cross, "deleted"),
            (SceneSymbol::Gap, NOT_DRAWN),
            (SceneSymbol::Missing, "missing"),
            (SceneSymbol::Uncommitted, UNCOMMITTED),
        ];
        let present = all.into_iter().filter(|(symbol, _)| self.has_symbol(*symbol, true));
        present.map(|(symbol, text)| LegendEntry::of_symbol(symbol, text)).collect()
    }

    /// `1 of 6 partitions shown`; `None` if all have a row.
    pub(crate) fn describe_left_out_partitions(&self, topic: &SceneTopicView) -> Option<String> {
        let all = pluralize(topic.partition_count as u64, "partition");
        (self.partitions_shown < topic.partition_count)
            .then(|| format!("{} of {all} shown", self.partitions_shown))
    }
}

/// The entries, the most important first. That of uncommitted records is always among them, so that
/// its place stays free.
fn entries(scene: &Scene, input: &SceneInput<'_>) -> Vec<LegendEntry> {
    let view = input.view;
    let mut entries = Vec::new();

    // What the scene leaves out.
    entries.extend(
        scene.describe_left_out_partitions(input.topic).map(|text| LegendEntry::of_text(&text)),
    );
    if let hidden @ 1.. = view.brokers.len() - input.geometry.brokers.len() {
        entries.push(LegendEntry::of_text(&format!(
            "{} not shown",
            pluralize(hidden as u64, "broker")
        )));
    }
    if input.script.is_some() {
        entries.extend(lesson_entries(scene, input));
        entries.extend(message_entries(scene, input));
        return entries;
    }
    entries.extend(
        describe_ledger(view, &input.options.partition.topic).map(|(text, role)| LegendEntry {
            symbol: None,
            text,
            role,
        }),
    );

    // The cells of the logs. A single partition has no name in its rows.
    let (missing, cells): (Vec<_>, Vec<_>) = scene
        .log_legend()
        .into_iter()
        .partition(|entry| entry.symbol == Some(SceneSymbol::Missing));
    let name = input.options.partition.to_string();
    let name = truncate_partition_name(&name, 24);
    let is_single = input.geometry.partitions.len() == 1;
    let has_committed = scene.has_symbol(SceneSymbol::Committed, true);
    for mut entry in cells {
        match entry.symbol {
            Some(SceneSymbol::Committed) if is_single => entry.text += &format!(" in {name}"),
            // Until the first record is committed, no other entry names the partition.
            Some(SceneSymbol::Uncommitted) if is_single && !has_committed => {
                entry = LegendEntry::of_text(&name)
            }
            Some(SceneSymbol::Uncommitted) => continue,
            _ => {}
        }
        entries.push(entry);
    }
    entries.extend(layer_entries(scene, input));
    entries.push(LegendEntry::of_symbol(SceneSymbol::Uncommitted, UNCOMMITTED));

    // Roles and links.
    if scene.has_symbol(SceneSymbol::Leader, true) {
        let takes_writes = input
            .partitions()
            .all(|(_, partition)| partition.writes == PartitionWriteState::Accepted);
        entries.push(LegendEntry::of_symbol(
            SceneSymbol::Leader,
            if takes_writes { "leader: takes writes" } else { "leader" },
        ));
    }
    entries.extend(missing);
    if scene.has_symbol(SceneSymbol::Cross, false) {
        entries.push(LegendEntry::of_symbol(SceneSymbol::Cross, "link cut"));
    }
    if scene.has_text(glyphs::CONTROLLER) {
        entries.push(LegendEntry::of_text(&format!(
            "{} controller: picks leaders",
            glyphs::CONTROLLER
        )));
    }
    entries.extend(message_entries(scene, input));
    entries
}

/// The entries of a lesson's logs. Its text explains the terms, and no entry predicts anything.
fn lesson_entries(scene: &Scene, input: &SceneInput<'_>) -> Vec<LegendEntry> {
    let committed = match scene.records_per_cell {
        1 => "committed".to_owned(),
        most => format!("committed, up to {} each", format_count(most.unsigned_abs())),
    };
    let of_logs = [
        (SceneSymbol::Committed, committed.as_str()),
        (SceneSymbol::Uncommitted, "not committed"),
        (SceneSymbol::Diverged, "not on the leader"),
        (SceneSymbol::Cross, "truncated"),
        (SceneSymbol::Gap, NOT_DRAWN),
        (SceneSymbol::Missing, "missing"),
    ];

    // While time runs, uncommitted records come and go, so their entry keeps its place.
    let is_running = input.script.is_some_and(|script| !script.is_narrated);
    let mut entries = Vec::new();
    for (symbol, text) in of_logs {
        if scene.has_symbol(symbol, true) || (is_running && symbol == SceneSymbol::Uncommitted) {
            entries.push(LegendEntry::of_symbol(symbol, text));
        }
    }

    if scene.has_symbol(SceneSymbol::HighWatermark, false) {
        entries.push(LegendEntry::of_symbol(SceneSymbol::HighWatermark, "high watermark"));
    }
    entries.extend(epoch_entry(scene, input));
    if scene.has_text("ELR") {
        entries.push(LegendEntry::of_text("ELR: eligible to lead"));
    }
    // A single leader has the word beside its name.
    if scene.has_symbol(SceneSymbol::Leader, true) && !scene.has_text("leader") {
        entries.push(LegendEntry::of_symbol(SceneSymbol::Leader, "leader"));
    }
    entries
}

/// Explains the digits beside the records.
fn epoch_entry(scene: &Scene, input: &SceneInput<'_>) -> Option<LegendEntry> {
    if !input.has_layer(SceneLayer::Epoch) {
        return None;
    }
    let digits: Vec<&str> =
        glyphs::EPOCH_DIGITS.into_iter().filter(|digit| scene.has_text(digit)).collect();
    (!digits.is_empty())
        .then(|| LegendEntry::of_text(&format!("{} a record's epoch", digits.join(" "))))
}

/// The entries of the dots on the links.
fn message_entries(scene: &Scene, input: &SceneInput<'_>) -> Vec<LegendEntry> {
    let view = input.view;
    let mut entries = Vec::new();

    // A single dot is visible for a moment only, and its entry would flicker.
    let has_writes =
        input.partitions().any(|(_, partition)| partition.records_per_s > Some(Rate::ZERO));
    let is_flowing =
        has_writes && view.wire.is_some() && matches!(view.clock, ViewTimeMode::Live { .. });
    let has_responses = is_flowing && !input.script.is_some_and(|script| script.is_narrated);
    let has_followers = input.partitions().any(|(_, partition)| partition.isr.len() > 1);
    for (kind, text, is_expected) in [
        (RecordTrafficKind::Records, "in transit", is_flowing),
        (RecordTrafficKind::Acknowledgement, "acknowledged", has_responses),
        (RecordTrafficKind::Fetch, "follower fetches", has_responses && has_followers),
    ] {
        if is_expected || scene.has_symbol(SceneSymbol::Message(kind), false) {
            entries.push(LegendEntry::of_symbol(SceneSymbol::Message(kind), text));
        }
    }
    entries
}

/// The terms of the layers.
fn layer_entries(scene: &Scene, input: &SceneInput<'_>) -> Vec<LegendEntry> {
    let mut entries = Vec::new();
    if input.has_layer(SceneLayer::Offsets) {
        entries.push(LegendEntry::of_text("0 1 2 offsets: the numbers of records"));
    }
    if input.has_layer(SceneLayer::Isr) {
        entries.push(LegendEntry::of_text("ISR: in sync, the leader waits for it"));
        if input.partitions().any(|(_, partition)| !partition.elr.is_empty()) {
            entries.push(LegendEntry::of_text("ELR: eligible to lead"));
        }
    }
    if scene.has_symbol(SceneSymbol::HighWatermark, false) {
        let text = "high watermark: consumers read up to it";
        entries.push(LegendEntry::of_symbol(SceneSymbol::HighWatermark, text));
    }
    if input.has_layer(SceneLayer::Epoch) {
        entries.push(LegendEntry::of_text("epoch: rises with each new leader"));
    }
    entries.extend(epoch_entry(scene, input));
    entries
}

/// How many records were acknowledged, and what has become of them; `None` before the first. A
/// loss of other topics than `topic` has their names.
pub(super) fn describe_ledger(view: &ClusterView, topic: &str) -> Option<(String, ColorRole)> {
    let lost = view.health.lost.as_ref().map(|lost| match lost.in_topic(topic) {
        Some(count) => (count, "lost".to_owned()),
        None => (lost.count, format!("lost in {}", lost.describe_topics())),
    });
    let Some(ledger) = view.ledger.filter(|ledger| ledger.acked > 0) else {
        let (count, fate) = lost?;
        return Some((
            format!("{} {fate}", count.format(|count| pluralize(count, "acknowledged record"))),
            ColorRole::Dead,
        ));
    };

    let (lost, fate) = lost.unwrap_or_else(|| (Measured::Current(ledger.lost), "lost".to_owned()));
    let (fate, role) = match ledger {
        _ if lost.value() > Some(0) => {
            (format!("{} {fate}", lost.format(format_count)), ColorRole::Dead)
        }
        LedgerView { unknown_since_ms: Some(_), .. } => {
            ("losses unknown".to_owned(), ColorRole::Lag)
        }
        LedgerView { unavailable: count @ 1.., .. } => {
            (format!("{} unavailable", format_count(count)), ColorRole::Lag)
        }
        LedgerView { duplicated, reordered: count @ 1.., .. } => {
            let before = if duplicated > 0 {
                format!("{} duplicated, ", format_count(duplicated))
            } else {
                String::new()
            };
            (format!("{before}{} reordered", format_count(count)), ColorRole::Dead)
        }
        LedgerView { duplicated: count @ 1.., .. } => {
            (format!("{} duplicated", format_count(count)), ColorRole::Dead)
        }
        _ => ("none lost".to_owned(), ColorRole::Sync),
    };
    Some((format!("{} acknowledged, {fate}", format_count(ledger.acked)), role))
}

/// Puts each entry into the first row that has room for it.
pub(super) fn add_legend(scene: &mut Scene, input: &SceneInput<'_>) {
    const GAP: u16 = 2;
    let mut rows: Vec<(Rect, Vec<LegendEntry>)> =
        input.geometry.legend.rows().map(|row| (row, Vec::new())).collect();
    for entry in entries(scene, input) {
        let used =
            |placed: &[LegendEntry]| placed.iter().map(|entry| entry.width() + GAP).sum::<u16>();
        if let Some((_, placed)) =
            rows.iter_mut().find(|(row, placed)| used(placed) + entry.width() <= row.width)
        {
            placed.push(entry);
        }
    }

    let has_uncommitted = scene.has_symbol(SceneSymbol::Uncommitted, true);
    let is_uncommitted = |entry: &LegendEntry| entry.symbol == Some(SceneSymbol::Uncommitted);
    for (mut row, mut placed) in rows {
        // At the end of its row it moves no other entry when it comes and goes.
        if !input.script.is_some_and(|script| script.is_narrated) {
            placed.sort_by_key(is_uncommitted);
        }
        for entry in placed.iter().filter(|entry| has_uncommitted || !is_uncommitted(entry)) {
            if let Some(symbol) = entry.symbol {
                scene.add_symbol(row.as_position(), symbol, symbol.role());
                row = skip_columns(row, 2);
            }
            row = skip_columns(
                scene.add_text(row, &entry.text, entry.role, entry.role != ColorRole::Dim),
                GAP,
            );
        }
    }
}
