//! The legend of the Cluster screen.
//!
//! Invariant: it explains the symbols that are on the screen and no others, because it reads them
//! from the drawn cells. Where rows are scarce, the symbols of problems come first.

use super::layout::ClusterLayout;
use super::partitions::{PartitionTable, blocking_indicator};
use crate::glyphs;
use crate::pen::{Pen, width};
use crate::scene::Scene;
use crate::theme::ColorRole;
use crate::widgets::mark::{self, StatusIndicator};
use kafkarium_view::{ClusterView, ReplicaSyncStatus};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;

/// The columns between two entries.
const GAP: u16 = 3;

/// A symbol, and everything that it means on this screen.
struct LegendEntry {
    glyph: &'static str,
    role: ColorRole,
    meanings: Vec<String>,
}

#[derive(Default)]
struct Legend {
    entries: Vec<LegendEntry>,
}

impl Legend {
    fn add(&mut self, glyph: &'static str, role: ColorRole, meaning: &str) {
        match self.entries.iter_mut().find(|entry| entry.glyph == glyph) {
            Some(entry) if entry.meanings.iter().any(|known| known == meaning) => {}
            Some(entry) => entry.meanings.push(meaning.to_owned()),
            None => {
                self.entries.push(LegendEntry { glyph, role, meanings: vec![meaning.to_owned()] })
            }
        }
    }

    fn add_indicator(&mut self, indicator: StatusIndicator) {
        self.add(indicator.glyph, indicator.role, indicator.label);
    }

    /// Adds the states of the visible brokers, controllers, partitions and replicas.
    fn add_states(
        &mut self,
        view: &ClusterView,
        layout: &ClusterLayout,
        table: &PartitionTable<'_>,
    ) {
        for card in
            layout.columns.iter().map(|column| &view.brokers[column.index]).chain(&view.controllers)
        {
            self.add_indicator(mark::broker_indicator(card));
            for badge in &card.faults {
                self.add_indicator(mark::fault_indicator(badge.kind));
            }
            if let Some(role) = mark::quorum_role_indicator(card.quorum) {
                self.add_indicator(role);
            }
        }

        let is_visible = |broker| layout.columns.iter().any(|column| column.broker == broker);
        for row in table.rows() {
            let is_expanded = row.summary.as_ref().is_some_and(|summary| summary.is_expanded);
            if let Some(problem) = blocking_indicator(row)
                && (!is_expanded || row.refusal.is_some())
            {
                self.add_indicator(problem);
            }
            for replica in row.replicas.iter().filter(|replica| is_visible(replica.broker)) {
                self.add_indicator(mark::replica_indicator(replica.role));
            }
            if is_expanded {
                continue;
            }

            for counts in row.summary.iter().flat_map(|summary| summary.brokers.values()) {
                let status = match (counts.out_of_sync, counts.leaders) {
                    (0, 0) => ReplicaSyncStatus::InSync,
                    (0, _) => ReplicaSyncStatus::Leader,
                    _ => ReplicaSyncStatus::OutOfSync,
                };
                self.add_indicator(mark::replica_indicator(status));
            }
        }
    }
}

/// The different symbols in an area. Of ASCII, only the mark of an unknown state is one.
fn glyphs_in(buffer: &Buffer, area: Rect) -> Vec<&str> {
    let mut glyphs = Vec::new();
    for row in area.intersection(buffer.area).rows() {
        let cells = &buffer.content[buffer.index_of(row.x, row.y)..][..row.width.into()];
        let mut previous = "";
        for cell in cells {
            let symbol = cell.symbol();
            let is_glyph = matches!(symbol.as_bytes(), [b'?'] | [_, _, ..]);
            if is_glyph && symbol != previous {
                previous = symbol;
                if !glyphs.contains(&symbol) {
                    glyphs.push(symbol);
                }
            }
        }
    }
    glyphs
}

/// Draws the legend, after the parts that it explains.
pub(super) fn draw(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    layout: &ClusterLayout,
    table: &PartitionTable<'_>,
    scene: Option<&Scene>,
) {
    let area = layout.legend;
    if area.is_empty() {
        return;
    }

    let in_table = glyphs_in(pen.buffer, layout.table);
    let above_table = Rect { height: layout.table.y - layout.controllers.y, ..layout.controllers };
    let in_brokers = glyphs_in(pen.buffer, above_table);

    let mut legend = Legend::default();
    // The sparklines of the brokers have the symbol of the bars too.
    if in_table.contains(&glyphs::LAG) {
        legend.add(glyphs::LAG, ColorRole::Lag, "replica lag, on a logarithmic scale");
    }
    if in_table.contains(&glyphs::IN_ISR) {
        legend.add(glyphs::IN_ISR, ColorRole::Dead, "still in the ISR");
    }
    legend.add_states(view, layout, table);
    legend.add(glyphs::COLLAPSED, ColorRole::Dim, "collapsed");
    legend.add(glyphs::EXPANDED, ColorRole::Dim, "expanded");
    legend
        .entries
        .retain(|entry| in_table.contains(&entry.glyph) || in_brokers.contains(&entry.glyph));
    legend.entries.sort_by_key(|entry| !matches!(entry.role, ColorRole::Dead | ColorRole::Lag));

    for entry in scene.iter().flat_map(|scene| scene.log_legend()) {
        entry
            .symbol
            .into_iter()
            .for_each(|symbol| legend.add(symbol.glyph(), symbol.role(), &entry.text));
    }

    // The triangles of topics are the first to give way.
    let mut rows = break_into_rows(&legend.entries, area.width);
    if rows.len() > area.height.into() {
        legend
            .entries
            .retain(|entry| ![glyphs::COLLAPSED, glyphs::EXPANDED].contains(&entry.glyph));
        rows = break_into_rows(&legend.entries, area.width);
    }

    let top = area.bottom().saturating_sub(rows.len() as u16).max(area.y);
    for (entries, y) in rows.into_iter().zip(top..area.bottom()) {
        let mut x = area.x + 1;
        for entry in entries {
            pen.draw_text(x, y, 1, entry.glyph, pen.theme.fg(entry.role));
            let cells = area.right().saturating_sub(x + 2);
            x = pen.draw_text(
                x + 2,
                y,
                cells,
                &entry.meanings.join(", "),
                pen.theme.fg(ColorRole::Dim),
            ) + GAP;
        }
    }
}

/// Puts each entry into the first row of this width that has room for it.
fn break_into_rows(entries: &[LegendEntry], row_width: u16) -> Vec<Vec<&LegendEntry>> {
    let cells = |entry: &LegendEntry| 2 + width(&entry.meanings.join(", "));
    let used = |row: &[&LegendEntry]| 1 + row.iter().map(|entry| cells(entry) + GAP).sum::<u16>();
    let mut rows: Vec<Vec<&LegendEntry>> = Vec::new();
    for entry in entries {
        match rows.iter_mut().find(|row| used(row) + cells(entry) <= row_width) {
            Some(row) => row.push(entry),
            None => rows.push(vec![entry]),
        }
    }
    rows
}
