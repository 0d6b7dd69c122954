//! The pipelines as a list, for terminals that are too narrow for the graph: a producer, below it the topic, below that
//! its consumers.
//!
//! ```text
//! ▍ ▸ shop                   620/s              orders
//!     ≡ orders               620/s              6 partitions
//!       ƒ billing            410/s  1,980 wait  2 members
//! ```
//! Invariants: each item has one row, under the first one that it gets records from. Items without a row are counted.

use super::Node;
use super::plan::{NodePlace, Plan};
use super::view::tapped;
use super::{details, records};
use crate::common::picture::view::{ClusterView, Edge, Pipelines};
use crate::sorted::{SortedSet, Sorting};
use crate::tui::glyphs;
use crate::tui::layout::Frame;
use crate::tui::list::{Window, window};
use crate::tui::model::Model;
use crate::tui::numbers::{AWAITED, count, lag};
use crate::tui::pen::{Pen, cut_middle, piece};
use crate::tui::theme::{Ground, Role};
use ratatui::layout::Rect;

/// Cells of an indented name, of a rate, and of the number of waiting records.
const NAME: u16 = 30;
const RATE: u16 = 9;
const WAITS: u16 = 13;

/// A row of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    pub node: Node,
    /// The item from which it gets its records here.
    pub from: Option<Node>,
    /// How many items are above it on the path.
    depth: u16,
}

/// The items after or before an item on its lines, by row.
pub(super) fn neighbours(plan: &Plan, node: &Node, forward: bool) -> Vec<Node> {
    let is_it = |place: &NodePlace| place.node.as_ref() == Some(node);
    let mut open: Vec<usize> = plan.places.iter().position(is_it).into_iter().collect();
    let mut found: SortedSet<usize> = SortedSet::new();
    while let Some(at) = open.pop() {
        for piece in &plan.pieces {
            let (here, there) = if forward { (piece.from, piece.to) } else { (piece.to, piece.from) };
            if here != at {
            } else if plan.places[there].node.is_some() {
                found.insert(there);
            } else {
                open.push(there);
            }
        }
    }
    let mut places: Vec<&NodePlace> = found.iter().map(|place| &plan.places[*place]).collect();
    places.order_by_key(|place| place.row);
    places.into_iter().filter_map(|place| place.node.clone()).collect()
}

/// All items with a place, in the direction of the data.
pub(super) fn rows(plan: &Plan) -> Vec<Row> {
    let mut begins: Vec<&NodePlace> = plan.places.iter().filter(|place| place.node.is_some()).collect();
    begins.order_by_key(|place| (place.column, place.row));
    let mut rows: Vec<Row> = Vec::new();
    for node in begins.into_iter().filter_map(|place| place.node.clone()) {
        let mut open = vec![Row { node, from: None, depth: 0 }];
        while let Some(row) = open.pop() {
            if rows.iter().any(|known| known.node == row.node) {
                continue;
            }
            let next = neighbours(plan, &row.node, true).into_iter().rev();
            open.extend(next.map(|node| Row { node, from: Some(row.node.clone()), depth: row.depth + 1 }));
            rows.push(row);
        }
    }
    rows
}

/// The visible part of the list: the details of the selected item need some rows.
fn in_sight(rows: &[Row], selected: &Node, frame: Frame) -> Window {
    let room = usize::from((frame.body.height * 3 / 5).max(frame.body.height.saturating_sub(9)));
    let at = rows.iter().position(|row| row.node == *selected).unwrap_or(0);
    window(0, at, room.max(1), rows.len())
}

/// The item at a cell.
pub(super) fn node_at(plan: &Plan, selected: &Node, frame: Frame, (_, y): (u16, u16)) -> Option<Node> {
    let rows = rows(plan);
    let shown = in_sight(&rows, selected, frame);
    let at = usize::from(y.checked_sub(frame.body.y)?);
    rows.into_iter().skip(shown.first).take(shown.count).nth(at).map(|row| row.node)
}

/// The traffic from one item to the next.
fn between<'a>(pipelines: &'a Pipelines, from: &Node, to: &Node) -> Option<&'a Edge> {
    let (application, topic, reads) = match (from, to) {
        (Node::Topic(topic), Node::Application(name)) => (name, topic, true),
        (Node::Application(name), Node::Topic(topic)) => (name, topic, false),
        _ => return None,
    };
    let one = pipelines.application(application)?;
    if reads { &one.reads } else { &one.writes }.iter().find(|edge| edge.topic == *topic)
}

/// The traffic from the item above, or else the first that the row writes, and the most important fact about it.
fn facts<'a>(pipelines: &'a Pipelines, row: &Row) -> (Option<&'a Edge>, String) {
    let short = details::in_short(pipelines, &row.node);
    if let Some(from) = &row.from {
        return (between(pipelines, from, &row.node), short);
    }
    let Node::Application(name) = &row.node else { return (None, short) };
    let writes: Vec<&Edge> =
        pipelines.application(name).into_iter().flat_map(|one| &one.writes).filter(|edge| !edge.own).collect();
    let topics: Vec<&str> = writes.iter().map(|edge| &*edge.topic).collect();
    let topics = if topics.is_empty() { short } else { format!("writes {}", topics.join(", ")) };
    (writes.first().copied(), topics)
}

/// Draws the list, and the details of the selected item.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, selected: &Node, frame: Frame) {
    let theme = pen.theme;
    let Some(pipelines) = view.pipelines.as_deref() else { return };
    let rows = rows(&Plan::of(pipelines));
    let shown = in_sight(&rows, selected, frame);
    let area = Rect { x: frame.body.x + 1, width: frame.body.width.saturating_sub(2), ..frame.body };
    let mut y = area.y;
    for row in rows.iter().skip(shown.first).take(shown.count) {
        let is_selected = row.node == *selected;
        if is_selected {
            pen.ground(Rect { y, height: 1, ..area }, Ground::Sel);
            pen.text(area.x, y, 1, glyphs::SELECTED, theme.fg(Role::Focus));
        }
        let (glyph, role) = details::sign(pipelines, &row.node);
        let x = area.x + 1 + 2 * row.depth.min(6);
        pen.text(x, y, 1, glyph, theme.bold(role));
        let style = if is_selected { theme.bold(Role::Text) } else { theme.fg(Role::Text) };
        let cells = (area.x + NAME).saturating_sub(x + 2);
        pen.text(x + 2, y, cells, &cut_middle(row.node.name(), cells), style);
        let (edge, text) = facts(pipelines, row);
        let mut at = area.x + NAME;
        if let Some(edge) = edge {
            let rate = edge.records_per_s.map_or_else(|| AWAITED.to_owned(), |rate| format!("{}/s", lag(rate)));
            pen.right(at, at + RATE, y, &rate, theme.fg(Role::Sync));
            if let Some(waits) = edge.waits.filter(|waits| *waits > 0) {
                pen.text(at + RATE + 2, y, WAITS, &format!("{} wait", count(waits)), theme.fg(Role::Lag));
            }
        }
        at += RATE + WAITS;
        pen.text(at, y, area.right().saturating_sub(at), &text, theme.fg(Role::Dim));
        y += 1;
    }
    pen.more(area.x + 1, y, area.width, shown.below);
    y += u16::from(shown.below > 0);
    let below = Rect { y, height: area.bottom().saturating_sub(y), ..area };
    if below.height > 1 {
        pen.rule(below.x, below.right(), below.y, &[piece(selected.name().to_string(), theme.bold(Role::Text))], &[]);
        let inside = Rect { y: below.y + 1, height: below.height - 1, ..below };
        match tapped(model, selected) {
            Some((tapping, name)) => records::draw(pen, view, tapping, name, inside),
            None => details::draw(pen, view, pipelines, selected, inside),
        }
    }
}
