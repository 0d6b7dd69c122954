//! Draws the table of the Cluster screen: a row for each topic and partition, with a cell for each
//! replica.
//!
//! ```text
//!  ▾ orders      2/3 │                  │                  │                  │
//! ▍   orders-0   2/3 │ ● in sync        │ ✕ ▆▆          38 │ ◆ leader, new    │
//!  ▸ clicks      2/3 │ leads 2          │ ✕ ▆▆▆▆▆      105 │ leads 2          │
//! ```
//! Invariants: a longer bar is more lag, and all bars have one scale. The cost depends on the
//! visible rows only.
//!
//! A cell with room also has the time since its replica was last caught up. A replica at the
//! leader's log end has none, and a collapsed topic shows the longest.

use super::layout::{BrokerColumn, ClusterLayout, NAME_INDENT, OFFSETS_CELLS};
use super::lists::PARTITIONS;
use super::selection::highlighted_index;
use super::{ClusterPane, names};
use crate::glyphs;
use crate::layout::WidthBreakpoint;
use crate::list::{DrawnList, FittedNames};
use crate::model::Model;
use crate::numbers::{
    UNKNOWN, format_count, format_duration, format_lag, format_lag_time, format_offset,
};
use crate::pen::{Pen, styled, truncate_middle, width};
use crate::screen::Screen;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::lag_bar;
use crate::widgets::mark::{self, StatusIndicator};
use kafkarium_view::{
    BrokerCard, BrokerId, BrokerReplicaCounts, ClusterView, DiagnosisCause, FaultSuspect,
    LastCaughtUp, PartitionRow, PartitionRowOrder, PartitionSeverity, Rate, ReplicaSyncStatus,
    ReplicaView, WriteRefusal,
};
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use std::collections::BTreeSet;

/// How long a new leader's glyph flashes, in milliseconds.
const FLASH_MS: u64 = 450;
/// How long it is on or off meanwhile.
const FLASH_PHASE_MS: u64 = 150;
/// How long a leader counts as new, in milliseconds.
const NEW_LEADER_MS: u64 = 30_000;
/// The least width of a cell with a lag in time, such as `≥12s`, and with blanks in it: `≥ 12 s`.
const TIME_FROM_CELLS: u16 = 14;
const SPACED_TIME_FROM_CELLS: u16 = 22;

/// The lag in a cell.
#[derive(Debug, Clone, Copy)]
struct CellLag {
    records: u64,
    last_caught_up: Option<LastCaughtUp>,
    /// It is the largest of several replicas.
    is_maximum: bool,
}

/// The mark and the words of a partition that refuses writes.
fn refusal_indicator(refusal: WriteRefusal) -> StatusIndicator {
    let label = match refusal {
        WriteRefusal::NotEnoughReplicas => "refuses acks=all",
        WriteRefusal::DiskFull => "refuses writes",
    };
    StatusIndicator { role: ColorRole::Dead, glyph: glyphs::REFUSES, label }
}

/// The problem that the name of a row is marked with: one that keeps clients from writing.
pub(super) fn blocking_indicator(row: &PartitionRow) -> Option<StatusIndicator> {
    match (row.severity, row.refusal) {
        (PartitionSeverity::NoLeader, _) | (PartitionSeverity::Stalled, None) => {
            Some(mark::partition_health_indicator(row.severity))
        }
        (_, refusal) => refusal.map(refusal_indicator),
    }
}

/// The visible rows.
pub(super) struct PartitionTable<'a> {
    model: &'a Model,
    view: &'a ClusterView,
    layout: &'a ClusterLayout,
    /// Each with its index.
    rows: Vec<(usize, &'a PartitionRow)>,
}

/// The lag of a replica, without the records that are written between the reports of two brokers.
fn significant_lag(view: &ClusterView, row: &PartitionRow, replica: &ReplicaView) -> u64 {
    let skew_ms = if view.host.attached.is_some() { 2_000 } else { 150 };
    let usual_lag = row.records_per_s.map_or(0, Rate::rounded).saturating_mul(skew_ms) / 1_000 + 2;
    let is_following = replica.role == ReplicaSyncStatus::InSync
        && row.severity != PartitionSeverity::Stalled
        && replica.last_caught_up.is_none();
    if is_following && replica.behind <= usual_lag { 0 } else { replica.behind }
}

/// The brokers that have a lag in some row of the view.
pub(super) fn brokers_with_lag(view: &ClusterView) -> BTreeSet<BrokerId> {
    let mut brokers = BTreeSet::new();
    for row in &view.rows.rows {
        let of_topic = row.summary.iter().flat_map(|summary| &summary.brokers);
        brokers
            .extend(of_topic.filter(|(_, counts)| counts.lag_max > 0).map(|(broker, _)| *broker));

        let lagging = row.replicas.iter().filter(|replica| significant_lag(view, row, replica) > 0);
        brokers.extend(lagging.map(|replica| replica.broker));
    }
    brokers
}

impl<'a> PartitionTable<'a> {
    pub(super) fn new(
        model: &'a Model,
        view: &'a ClusterView,
        layout: &'a ClusterLayout,
    ) -> PartitionTable<'a> {
        let visible = layout.visible_rows(model.cluster.list.first, view.rows.total);
        let rows = (view.rows.first..)
            .zip(&view.rows.rows)
            .filter(|(index, _)| visible.contains(index))
            .collect();
        PartitionTable { model, view, layout, rows }
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &'a PartitionRow> {
        self.rows.iter().map(|(_, row)| *row)
    }

    /// The largest lag in a broker's column.
    pub(super) fn largest_lag(&self, column: &BrokerColumn) -> u64 {
        self.rows
            .iter()
            .filter_map(|(_, row)| self.lag_on_broker(row, column.broker))
            .max()
            .unwrap_or(0)
    }

    /// The lag of a partition's replica, or the largest of a topic's; `None` if the broker has
    /// none.
    fn lag_on_broker(&self, row: &PartitionRow, broker: BrokerId) -> Option<u64> {
        if let Some(summary) = &row.summary {
            return Some(summary.brokers.get(&broker)?.lag_max);
        }
        let replica = row.replicas.iter().find(|replica| replica.broker == broker)?;
        Some(significant_lag(self.view, row, replica))
    }

    /// Draws the headings, the visible rows or the reason why there are none, and the footer.
    pub(super) fn draw(&self, pen: &mut Pen<'_>) {
        let theme = pen.theme;
        let area = self.layout.table;
        let list = &self.model.cluster.list;

        let rows = Vec::from_iter(self.rows());
        let fitted = names::fit(self.model, self.view, &rows, self.layout.widths.name);
        self.draw_headings(pen, &fitted);

        if self.view.rows.total == 0 {
            let has_responsive = self.view.brokers.iter().any(|card| card.state.is_responsive());
            let text = match (list.filter.as_str(), has_responsive) {
                ("", true) => "No partitions.".into(),
                ("", false) => {
                    "No broker answers. The partitions appear as soon as one does.".into()
                }
                (filter, _) => format!("No partition matches {filter}.  Esc clears the filter"),
            };
            pen.draw_text(
                area.x + 3,
                area.y,
                area.width.saturating_sub(3),
                &text,
                theme.fg(ColorRole::Text),
            );
        }

        let visible = self.layout.visible_rows(list.first, self.view.rows.total);
        let highlighted = highlighted_index(self.model);
        let mut whole_name = None;
        for ((index, row), name) in self.rows.iter().zip(&fitted.texts) {
            self.draw_row(
                pen,
                row,
                name,
                Some(*index) == highlighted,
                area.y + (index - visible.start) as u16,
            );
            if Some(*index) == highlighted {
                whole_name = Some(names::whole_name(row)).filter(|whole| whole != name);
            }
        }

        DrawnList::draw_scrollbar_for(
            pen,
            &PARTITIONS,
            area,
            &visible,
            (list.index, self.view.rows.total),
        );
        self.draw_footer(pen, whole_name.as_deref(), self.view.rows.total - visible.len());
    }

    /// The topic in the diagnosis of refused writes, if no visible row refuses any.
    fn hidden_refusing_topic(&self) -> Option<&'a str> {
        if self.rows().any(|row| row.refusal.is_some()) {
            return None;
        }

        let mut diagnoses = self.view.health.diagnoses.iter();
        let diagnosis = diagnoses.find(|one| one.cause == DiagnosisCause::NotEnoughReplicas)?;
        match diagnosis.suspects.first()? {
            FaultSuspect::Partition { partition } => Some(&partition.topic),
            _ => None,
        }
    }

    /// A topic out of view that refuses writes or else the whole name of the selected row, the
    /// number of the rows that are left out, and a key that helps with them.
    fn draw_footer(&self, pen: &mut Pen<'_>, whole_name: Option<&str>, hidden_rows: usize) {
        let row = self.layout.footer;
        if row.is_empty() {
            return;
        }

        let mut x = row.x + 1;
        let end = row.right() - 1;
        if let Some(topic) = self.hidden_refusing_topic() {
            let StatusIndicator { role, glyph, label } =
                refusal_indicator(WriteRefusal::NotEnoughReplicas);
            let text = format!("{glyph} {topic} {label}");
            x = pen.draw_text(x, row.y, end - x, &text, pen.theme.bold(role));
        } else if let Some(name) = whole_name {
            x = pen.draw_text(
                x,
                row.y,
                end - x,
                &truncate_middle(name, end - x),
                pen.theme.bold(ColorRole::Text),
            );
        }
        let count = format!("  … {} more", format_count(hidden_rows as u64));
        if hidden_rows == 0 || x + width(&count) > end {
            return;
        }

        x = pen.draw_text(x, row.y, end - x, &count, pen.theme.fg(ColorRole::Faint)) + 3;
        let has_problems = self.view.totals.all_in_sync < self.view.totals.partitions;
        let key = match self.model.cluster.sort {
            _ if self.model.screen != Screen::Cluster => return,
            PartitionRowOrder::Topic if has_problems => ("s", "worst first"),
            _ if self.model.cluster.dense => return,
            _ => ("z", "more rows"),
        };
        pen.draw_keys(x, row.y, end.saturating_sub(x), &[key]);
    }

    /// Where the columns `IN SYNC` and `IN /s` end.
    fn number_ends(&self) -> (u16, u16) {
        let end = self.layout.table.x + self.layout.widths.before_brokers() - 1;
        (end - self.layout.widths.rate, end)
    }

    fn draw_headings(&self, pen: &mut Pen<'_>, names: &FittedNames<'_>) {
        let layout = self.layout;
        let style = pen.theme.fg(ColorRole::Faint);
        let x = layout.table.x + 1;
        let y = layout.headings;
        let (in_sync_end, rate_end) = self.number_ends();
        let title = match self.model.cluster.sort {
            PartitionRowOrder::Topic => "TOPIC",
            PartitionRowOrder::WorstFirst => "WORST ↓",
            PartitionRowOrder::Name => "BY NAME ↓",
            PartitionRowOrder::RecordsBehind => "BY LAG ↓",
            PartitionRowOrder::Rate => "BY RATE ↓",
        };

        pen.draw_text(x, y, layout.widths.name, &names.heading(title, layout.widths.name), style);
        pen.draw_text_right(x, in_sync_end, y, "IN SYNC", style);
        pen.draw_text_right(in_sync_end, rate_end, y, "IN /s", style);
        pen.draw_text(
            layout.brokers_end() + 1,
            y,
            layout.widths.offsets,
            " EPOCH  HIGH WATERMARK",
            style,
        );
    }

    /// The lines between the brokers' columns in a row.
    pub(super) fn draw_separators(&self, pen: &mut Pen<'_>, y: u16) {
        for x in
            self.layout.columns.iter().map(|column| column.x).chain([self.layout.brokers_end()])
        {
            pen.draw_text(x, y, 1, "│", pen.theme.fg(ColorRole::Line));
        }
    }

    /// Draws the row of a partition or topic: its name, its numbers, and a cell for each broker.
    fn draw_row(
        &self,
        pen: &mut Pen<'_>,
        row: &PartitionRow,
        name: &str,
        is_selected: bool,
        y: u16,
    ) {
        let theme = pen.theme;
        let layout = self.layout;
        let area = self.layout.table;
        if is_selected && !matches!(self.model.cluster.pane, ClusterPane::Clients) {
            pen.draw_selection(area, area.x, y, ThemeBackgroundRole::Selection);
        }

        if row.summary.is_none() && row.name.is_all_of_topic() {
            let text = format!(
                "{} {}  {}",
                glyphs::COLLAPSED,
                row.name,
                mark::format_collapsed_topic(row.folded)
            );
            pen.draw_text(
                area.x + 1,
                y,
                area.width.saturating_sub(1),
                &text,
                theme.fg(ColorRole::Dim),
            );
            return;
        }

        self.draw_name(pen, row, name, is_selected, y);
        self.draw_numbers(pen, row, y);
        self.draw_separators(pen, y);

        for column in &layout.columns {
            let collapsed = row.summary.as_ref().filter(|summary| !summary.is_expanded);
            if let Some(counts) = collapsed.and_then(|summary| summary.brokers.get(&column.broker))
            {
                self.draw_replica_counts(
                    pen,
                    layout.cell(column, y),
                    &self.view.brokers[column.index],
                    *counts,
                );
            } else if let Some(replica) =
                row.replicas.iter().find(|replica| replica.broker == column.broker)
            {
                self.draw_replica(pen, layout.cell(column, y), row, replica);
            }
        }
    }

    fn draw_name(
        &self,
        pen: &mut Pen<'_>,
        row: &PartitionRow,
        name: &str,
        is_selected: bool,
        y: u16,
    ) {
        let theme = pen.theme;
        let x = self.layout.table.x;
        let cells = self.layout.widths.name;
        let problem = blocking_indicator(row);
        let mark = problem.map_or("", |problem| problem.glyph);
        let style = match (problem, &row.summary) {
            (Some(problem), _) => theme.bold(problem.role),
            _ if is_selected => theme.bold(ColorRole::Text),
            (_, Some(_)) if !row.name.is_internal() => theme.bold(ColorRole::Text),
            _ => theme.fg(ColorRole::Dim),
        };

        let Some(summary) = &row.summary else {
            pen.draw_text(x + 2, y, 1, mark, style);
            pen.draw_text(x + NAME_INDENT, y, cells, name, style);
            return;
        };

        let glyph = if summary.is_expanded { glyphs::EXPANDED } else { glyphs::COLLAPSED };
        pen.draw_text(x + 1, y, 1, glyph, theme.fg(ColorRole::Dim));
        let end = pen.draw_text(x + NAME_INDENT - 1, y, cells, name, style);
        // A refusal follows from a setting of the topic, so the topic has the mark too.
        if !summary.is_expanded || row.refusal.is_some() {
            pen.draw_text(end + 1, y, 1, mark, style);
        }
    }

    fn draw_numbers(&self, pen: &mut Pen<'_>, row: &PartitionRow, y: u16) {
        let dim = pen.theme.fg(ColorRole::Dim);
        let (in_sync_end, rate_end) = self.number_ends();
        let in_sync = row.in_sync();
        let is_short = row.is_under_replicated || in_sync.is_metadata_outdated();
        let style = if is_short { pen.theme.bold(ColorRole::Lag) } else { dim };
        let text = format!("{}/{}", in_sync.running, in_sync.replicas);
        pen.draw_text_right(self.layout.table.x, in_sync_end, y, &text, style);

        if self.layout.widths.rate > 0 && row.records_per_s != Some(Rate::ZERO) {
            let rate = row
                .records_per_s
                .map_or_else(|| UNKNOWN.to_owned(), |rate| rate.format(format_count));
            pen.draw_text_right(in_sync_end, rate_end, y, &rate, dim);
        }

        if self.layout.widths.offsets > 0 && row.summary.is_none() {
            let x = self.layout.brokers_end();
            pen.draw_text_right(x, x + 7, y, &row.leader_epoch.to_string(), dim);
            let offset = row.high_watermark.map_or_else(|| UNKNOWN.to_owned(), format_offset);
            pen.draw_text_right(x + 8, x + OFFSETS_CELLS, y, &offset, dim);
        }
    }

    /// Draws the state of a replica, or its lag if it has a significant one.
    fn draw_replica(
        &self,
        pen: &mut Pen<'_>,
        cell: Rect,
        row: &PartitionRow,
        replica: &ReplicaView,
    ) {
        let state = mark::replica_indicator(replica.role);
        match (replica.role, significant_lag(self.view, row, replica)) {
            (ReplicaSyncStatus::Leader, _) => self.draw_leader(pen, cell, row, state),
            (ReplicaSyncStatus::InSync, 0) => {
                draw_state(pen, cell, state.glyph, state.role.dimmed(), &[state.label])
            }
            (ReplicaSyncStatus::LastComplete, _) => {
                draw_state(pen, cell, state.glyph, state.role, &[state.label, "eligible", "last"])
            }
            (ReplicaSyncStatus::StaleLeader, _) => {
                draw_state(pen, cell, state.glyph, state.role, &[state.label, "zombie"])
            }
            (ReplicaSyncStatus::Dead, 0) if replica.in_isr => {
                draw_state(
                    pen,
                    cell,
                    state.glyph,
                    state.role,
                    &["dead, metadata says in sync", "dead, in ISR", "in ISR", "ISR"],
                );
            }
            (ReplicaSyncStatus::Dead, 0) if row.leader.is_none() => {
                draw_state(pen, cell, state.glyph, state.role, &["dead, no leader", state.label]);
            }
            (_, 0) => draw_state(pen, cell, state.glyph, state.role, &[state.label]),
            (_, records) => {
                let last_caught_up = replica.last_caught_up;
                self.draw_lag(
                    pen,
                    cell,
                    state,
                    CellLag { records, last_caught_up, is_maximum: false },
                );
                if is_down_in_isr(replica) {
                    draw_isr_mark(pen, cell);
                }
            }
        }
    }

    /// Draws the cell of a leader, which shows a refusal, a stall or a recent election. A new
    /// leader flashes.
    fn draw_leader(
        &self,
        pen: &mut Pen<'_>,
        cell: Rect,
        row: &PartitionRow,
        state: StatusIndicator,
    ) {
        let now_ms = self.view.at_ms;
        let elected_ms = row
            .leader_changed_ms
            .map(|at_ms| now_ms.saturating_sub(at_ms))
            .filter(|ms| *ms < NEW_LEADER_MS);

        match (row.refusal, row.stalled_since_ms, elected_ms) {
            (Some(refusal), ..) => draw_refusing_leader(pen, cell, refusal),
            (None, Some(since_ms), _) => {
                let long =
                    format!("leader, stalled {}", format_duration(now_ms.saturating_sub(since_ms)));
                draw_state(
                    pen,
                    cell,
                    state.glyph,
                    ColorRole::Lag,
                    &[&long, "leader, stalls", "stalls"],
                );
            }
            (None, None, Some(_)) => {
                draw_state(pen, cell, state.glyph, state.role, &["leader, new", state.label])
            }
            (None, None, None) => {
                draw_state(pen, cell, state.glyph, state.role.dimmed(), &[state.label])
            }
        }

        if !pen.theme.reduced_motion
            && elected_ms.is_some_and(|ms| ms < FLASH_MS && (ms / FLASH_PHASE_MS).is_multiple_of(2))
        {
            pen.draw_text(
                cell.x,
                cell.y,
                1,
                state.glyph,
                pen.theme.bold(state.role).add_modifier(Modifier::REVERSED),
            );
        }
    }

    /// A broker's replicas of a collapsed topic.
    fn draw_replica_counts(
        &self,
        pen: &mut Pen<'_>,
        cell: Rect,
        card: &BrokerCard,
        counts: BrokerReplicaCounts,
    ) {
        if let (Some(refusal), 0) = (counts.refusal, counts.lag_max) {
            draw_refusing_leader(pen, cell, refusal);
            return;
        }

        let state = match counts.out_of_sync {
            _ if !card.state.is_responsive() => mark::broker_indicator(card),
            0 => mark::replica_indicator(ReplicaSyncStatus::InSync),
            _ => mark::replica_indicator(ReplicaSyncStatus::OutOfSync),
        };

        match (counts.lag_max, state.role, counts.leaders) {
            (records @ 1.., ..) => {
                let last_caught_up = counts.last_caught_up;
                self.draw_lag(
                    pen,
                    cell,
                    state,
                    CellLag { records, last_caught_up, is_maximum: true },
                );
                if !card.state.is_responsive() && counts.out_of_sync < counts.replicas {
                    draw_isr_mark(pen, cell);
                }
            }
            (0, ColorRole::Sync, 0) => {
                draw_state(pen, cell, state.glyph, state.role.dimmed(), &[state.label])
            }
            (0, ColorRole::Sync, leaders) => {
                let count = format_count(leaders.into());
                draw_state(
                    pen,
                    cell,
                    glyphs::LEADER,
                    ColorRole::LeadLow,
                    &[&format!("leads {count}"), &count],
                );
            }
            (0, role, _) => draw_state(pen, cell, state.glyph, role, &[state.label]),
        }
    }

    /// Draws a lag in time at the end of a cell, and returns the rest. All cells of a width keep
    /// that room, so that their bars have one scale. A narrow terminal needs it for the bars.
    fn draw_lag_time(&self, pen: &mut Pen<'_>, cell: Rect, time: Option<LastCaughtUp>) -> Rect {
        if cell.width < TIME_FROM_CELLS || self.layout.width_class == WidthBreakpoint::Narrow {
            return cell;
        }

        let has_blanks = cell.width >= SPACED_TIME_FROM_CELLS;
        let rest = Rect { width: cell.width - if has_blanks { 7 } else { 5 }, ..cell };
        if let Some(text) = time.and_then(|time| format_lag_time(time.lag_ms(self.view.at_ms))) {
            let text = if has_blanks { text } else { text.replace(' ', "") };
            let style = pen.theme.fg(ColorRole::Lag);
            pen.draw_text_right(rest.right(), cell.right(), cell.y, &text, style);
        }
        rest
    }

    /// `✕ ▆▆▆   38  12 s`.
    fn draw_lag(&self, pen: &mut Pen<'_>, cell: Rect, state: StatusIndicator, lag: CellLag) {
        let CellLag { records: lag, last_caught_up, is_maximum } = lag;
        let cell = self.draw_lag_time(pen, cell, last_caught_up);

        let theme = pen.theme;
        let is_wide = cell.width >= 24;
        let full_bar = if cell.width < 9 {
            0
        } else {
            cell.width.saturating_sub(if is_wide { 14 } else { 8 }).max(2)
        };
        let cells = lag_bar::length(lag, full_bar);
        let x = pen.draw_text(cell.x, cell.y, 1, state.glyph, theme.fg(state.role)) + 1;
        pen.draw_repeated_glyph(x, cell.y, cells, glyphs::LAG, theme.fg(ColorRole::Lag));

        let number = if cell.width < 11 { format_lag(lag) } else { format_count(lag) };
        // In the narrowest column, the longest numbers need the blank after the symbol.
        let number_x = pen.draw_styled_right(
            cell.x + 1,
            cell.right(),
            cell.y,
            &[styled(number, theme.bold(ColorRole::Lag))],
        );
        if is_maximum && is_wide {
            pen.draw_text_right(x + full_bar, number_x, cell.y, "up to ", theme.fg(ColorRole::Dim));
        }
    }
}

/// `◆ refuses acks=all`.
fn draw_refusing_leader(pen: &mut Pen<'_>, cell: Rect, refusal: WriteRefusal) {
    let StatusIndicator { role, label, .. } = refusal_indicator(refusal);
    let labels = [&format!("leader, {label}"), label, "refuses"];
    draw_state(pen, cell, glyphs::LEADER, role, &labels);
}

/// Whether the metadata lists a replica in the ISR although its broker does not serve it.
fn is_down_in_isr(replica: &ReplicaView) -> bool {
    use ReplicaSyncStatus::{Dead, Starting, Suspended};
    replica.in_isr && matches!(replica.role, Dead | Starting | Suspended)
}

/// `✕∈▆▆▆   38`: between the symbol and the bar of a replica that is down, marks that its leader
/// still waits for it. In the narrowest column, a long number leaves no room for that.
fn draw_isr_mark(pen: &mut Pen<'_>, cell: Rect) {
    let x = cell.x + 1;
    if pen.buffer.cell((x, cell.y)).is_some_and(|drawn| drawn.symbol() == " ") {
        pen.draw_text(x, cell.y, 1, glyphs::IN_ISR, pen.theme.bold(ColorRole::Dead));
    }
}

/// A glyph, and the first label that fits.
fn draw_state(pen: &mut Pen<'_>, cell: Rect, glyph: &str, role: ColorRole, labels: &[&str]) {
    let theme = pen.theme;
    let cells = cell.width.saturating_sub(2);
    pen.draw_text(cell.x, cell.y, 1, glyph, theme.fg(role));
    // The dimmed colours are too faint for text.
    let text_role = match role {
        ColorRole::SyncLow => ColorRole::Dim,
        ColorRole::LeadLow => ColorRole::Text,
        role => role,
    };
    if let Some(label) = labels.iter().find(|label| width(label) <= cells) {
        pen.draw_text(cell.x + 2, cell.y, cells, label, theme.fg(text_role));
    }
}
