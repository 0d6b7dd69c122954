//! The pipelines as a list, for terminals that are too narrow for the graph: a producer, below it the topic, below that
//! its consumers.
//!
//! ```text
//! ▍ ▸ shop                   620/s              orders
//!     ≡ orders               620/s              6 partitions
//!       ƒ billing            410/s  1,980 wait  2 members
//! ```
//! Invariants: each item has one row, under the first one that it gets records from. Items without a row are counted.

use super::layout::{PipelineGraphLayout, PipelineGraphPosition};
use super::records::sampled_application;
use super::{SelectablePipelineNode, details, records};
use crate::layout::ScreenLayout;
use crate::list::{VisibleListRange, visible_range};
use crate::model::Model;
use crate::numbers::{LOADING, format_count, format_lag};
use crate::pen::{Pen, truncate_middle};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_view::{ClusterView, PipelineEdge, PipelineGraph};
use ratatui::layout::Rect;
use std::collections::BTreeSet;

/// Cells of an indented name, of a rate, and of the number of waiting records.
const NAME_CELLS: u16 = 30;
const RATE_CELLS: u16 = 9;
const LAG_CELLS: u16 = 13;

/// A row of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PipelineTreeRow {
    pub node: SelectablePipelineNode,
    /// The item from which it gets its records here.
    pub from: Option<SelectablePipelineNode>,
    /// How many items are above it on the path.
    depth: u16,
}

/// The items after or before an item on its lines, by row.
pub(super) fn neighbours(
    plan: &PipelineGraphLayout,
    node: &SelectablePipelineNode,
    forward: bool,
) -> Vec<SelectablePipelineNode> {
    let is_it = |slot: &PipelineGraphPosition| slot.node.as_ref() == Some(node);
    let mut open: Vec<usize> = plan.slots.iter().position(is_it).into_iter().collect();
    let mut found: BTreeSet<usize> = BTreeSet::new();
    while let Some(at) = open.pop() {
        for piece in &plan.segments {
            let (here, there) = if forward { (piece.from, piece.to) } else { (piece.to, piece.from) };
            if here != at {
            } else if plan.slots[there].node.is_some() {
                found.insert(there);
            } else {
                open.push(there);
            }
        }
    }
    let mut slots: Vec<&PipelineGraphPosition> = found.iter().map(|slot| &plan.slots[*slot]).collect();
    slots.sort_by_key(|slot| slot.row);
    slots.into_iter().filter_map(|slot| slot.node.clone()).collect()
}

/// All items with a place, in the direction of the data.
pub(super) fn build_rows(plan: &PipelineGraphLayout) -> Vec<PipelineTreeRow> {
    let mut begins: Vec<&PipelineGraphPosition> = plan.slots.iter().filter(|slot| slot.node.is_some()).collect();
    begins.sort_by_key(|slot| (slot.column, slot.row));
    let mut rows: Vec<PipelineTreeRow> = Vec::new();
    for node in begins.into_iter().filter_map(|slot| slot.node.clone()) {
        let mut open = vec![PipelineTreeRow { node, from: None, depth: 0 }];
        while let Some(row) = open.pop() {
            if rows.iter().any(|known| known.node == row.node) {
                continue;
            }
            let next = neighbours(plan, &row.node, true).into_iter().rev();
            open.extend(next.map(|node| PipelineTreeRow { node, from: Some(row.node.clone()), depth: row.depth + 1 }));
            rows.push(row);
        }
    }
    rows
}

/// The visible part of the list: the details of the selected item need some rows.
fn visible_rows(rows: &[PipelineTreeRow], selected: &SelectablePipelineNode, frame: ScreenLayout) -> VisibleListRange {
    let capacity = usize::from((frame.body.height * 3 / 5).max(frame.body.height.saturating_sub(9)));
    let at = rows.iter().position(|row| row.node == *selected).unwrap_or(0);
    visible_range(0, at, capacity.max(1), rows.len())
}

/// The item at a cell.
pub(super) fn node_at(
    plan: &PipelineGraphLayout,
    selected: &SelectablePipelineNode,
    frame: ScreenLayout,
    (_, y): (u16, u16),
) -> Option<SelectablePipelineNode> {
    let rows = build_rows(plan);
    let shown = visible_rows(&rows, selected, frame);
    let at = usize::from(y.checked_sub(frame.body.y)?);
    rows.into_iter().skip(shown.first).take(shown.count).nth(at).map(|row| row.node)
}

/// The traffic from one item to the next.
fn edge_between<'a>(
    pipelines: &'a PipelineGraph,
    from: &SelectablePipelineNode,
    to: &SelectablePipelineNode,
) -> Option<&'a PipelineEdge> {
    let (application, topic, reads) = match (from, to) {
        (SelectablePipelineNode::Topic(topic), SelectablePipelineNode::Application(name)) => (name, topic, true),
        (SelectablePipelineNode::Application(name), SelectablePipelineNode::Topic(topic)) => (name, topic, false),
        _ => return None,
    };
    let one = pipelines.application(application)?;
    if reads { &one.reads } else { &one.writes }.iter().find(|edge| edge.topic == *topic)
}

/// The traffic from the item above, or else the first that the row writes, and the most important fact about it.
fn row_summary<'a>(pipelines: &'a PipelineGraph, row: &PipelineTreeRow) -> (Option<&'a PipelineEdge>, String) {
    let short = details::node_summary(pipelines, &row.node);
    if let Some(from) = &row.from {
        return (edge_between(pipelines, from, &row.node), short);
    }
    let SelectablePipelineNode::Application(name) = &row.node else { return (None, short) };
    let writes: Vec<&PipelineEdge> =
        pipelines.application(name).into_iter().flat_map(|one| &one.writes).filter(|edge| !edge.own).collect();
    let topics: Vec<&str> = writes.iter().map(|edge| &*edge.topic).collect();
    let topics = if topics.is_empty() { short } else { format!("writes {}", topics.join(", ")) };
    (writes.first().copied(), topics)
}

/// Draws the list, and the details of the selected item.
pub(super) fn draw_list_and_details(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    selected: &SelectablePipelineNode,
    frame: ScreenLayout,
) {
    let theme = pen.theme;
    let Some(pipelines) = view.pipelines.as_deref() else { return };
    let rows = build_rows(&PipelineGraphLayout::new(pipelines));
    let shown = visible_rows(&rows, selected, frame);
    let area = Rect { x: frame.body.x + 1, width: frame.body.width.saturating_sub(2), ..frame.body };
    let mut y = area.y;
    for row in rows.iter().skip(shown.first).take(shown.count) {
        let is_selected = row.node == *selected;
        if is_selected {
            pen.draw_selection(area, area.x, y, ThemeBackgroundRole::Selection);
        }
        let (glyph, role) = details::node_glyph(pipelines, &row.node);
        let x = area.x + 1 + 2 * row.depth.min(6);
        pen.draw_text(x, y, 1, glyph, theme.bold(role));
        let style = if is_selected { theme.bold(ColorRole::Text) } else { theme.fg(ColorRole::Text) };
        let cells = (area.x + NAME_CELLS).saturating_sub(x + 2);
        pen.draw_text(x + 2, y, cells, &truncate_middle(row.node.name(), cells), style);
        let (edge, text) = row_summary(pipelines, row);
        let mut at = area.x + NAME_CELLS;
        if let Some(edge) = edge {
            let rate = edge.records_per_s.map_or_else(|| LOADING.to_owned(), |rate| format!("{}/s", format_lag(rate)));
            pen.draw_text_right(at, at + RATE_CELLS, y, &rate, theme.fg(ColorRole::Sync));
            if let Some(waits) = edge.waits.filter(|waits| *waits > 0) {
                pen.draw_text(
                    at + RATE_CELLS + 2,
                    y,
                    LAG_CELLS,
                    &format!("{} wait", format_count(waits)),
                    theme.fg(ColorRole::Lag),
                );
            }
        }
        at += RATE_CELLS + LAG_CELLS;
        pen.draw_text(at, y, area.right().saturating_sub(at), &text, theme.fg(ColorRole::Dim));
        y += 1;
    }
    pen.draw_hidden_row_count(area.x + 1, y, area.width, shown.below);
    y += u16::from(shown.below > 0);
    let below = Rect { y, height: area.bottom().saturating_sub(y), ..area };
    if below.height > 1 {
        pen.draw_heading(below, below.y, selected.name().to_string(), &[]);
        let inside = Rect { y: below.y + 1, height: below.height - 1, ..below };
        match sampled_application(model, selected) {
            Some((tapping, name)) => records::draw_sampled_records(pen, view, tapping, name, inside),
            None => details::draw_node_details(pen, view, pipelines, selected, inside),
        }
    }
}
