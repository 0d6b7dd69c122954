//! The pipelines as a list, for terminals that are too narrow for the graph: a producer, below it
//! the topic, below that its consumers.
//!
//! ```text
//! ▍ ▸ shop                   620/s              orders
//!     ≡ orders               620/s              6 partitions
//!       ƒ billing            410/s  1,980 wait  2 members
//! ```
//! Invariants: a topic has one row, under its first producer. An application has a row under each
//! topic that leads to it, and its outputs follow the first of them. Sorted rows have the same
//! values, and no indentation.

use super::layout::{PipelineGraphLayout, PipelineGraphPosition};
use super::records::sampled_application;
use super::state::PipelineRowKey;
use super::{PipelinesScreen, SelectablePipelineNode, details, records};
use crate::layout::ScreenLayout;
use crate::list::{Cell, Column, List, ListFocus, ListSpec};
use crate::model::Model;
use crate::numbers::{LOADING, format_count, format_lag};
use crate::pen::Pen;
use crate::theme::ColorRole;
use crate::widgets::panel::{Panel, stack};
use kafkarium_view::{ClusterView, Measured, PipelineEdge, PipelineGraph, Rate};
use std::collections::BTreeSet;

/// The rows that the details keep below a long list.
const DETAIL_ROWS: u16 = 6;
/// Deeper items are not indented further.
const DEPTH_MAX: u16 = 6;

pub(super) static NODES: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.pipelines.list),
    select: |model, index| {
        let Some(pipelines) = model.view.pipelines.as_deref() else { return Vec::new() };
        let rows = listed_rows(&model.pipelines, pipelines);
        model.pipelines.choose_row(rows.get(index));
        model.pipelines.list.freeze_order(rows);
        Vec::new()
    },
};

/// A row of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PipelineTreeRow {
    pub key: PipelineRowKey,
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

    // A place without a node is a part of a longer line, which is followed to its end.
    while let Some(at) = open.pop() {
        for piece in &plan.segments {
            let (here, there) =
                if forward { (piece.from, piece.to) } else { (piece.to, piece.from) };
            if here != at {
                continue;
            }
            if plan.slots[there].node.is_some() {
                found.insert(there);
            } else {
                open.push(there);
            }
        }
    }

    let mut slots: Vec<&PipelineGraphPosition> =
        found.iter().map(|slot| &plan.slots[*slot]).collect();
    slots.sort_by_key(|slot| slot.row);
    slots.into_iter().filter_map(|slot| slot.node.clone()).collect()
}

/// All items with a place, in the direction of the data.
pub(super) fn build_rows(plan: &PipelineGraphLayout) -> Vec<PipelineTreeRow> {
    let mut begins: Vec<&PipelineGraphPosition> =
        plan.slots.iter().filter(|slot| slot.node.is_some()).collect();
    begins.sort_by_key(|slot| (slot.column, slot.row));

    // The search is depth-first, and continues from an item only where it is first reached.
    let mut rows: Vec<PipelineTreeRow> = Vec::new();
    let mut reached = BTreeSet::new();
    for node in begins.into_iter().filter_map(|slot| slot.node.clone()) {
        let mut open = vec![PipelineTreeRow { key: PipelineRowKey { node, from: None }, depth: 0 }];
        while let Some(row) = open.pop() {
            if reached.insert(row.key.node.clone()) {
                for node in neighbours(plan, &row.key.node, true).into_iter().rev() {
                    let key = PipelineRowKey { node, from: Some(row.key.node.clone()) };
                    open.push(PipelineTreeRow { key, depth: row.depth + 1 });
                }
                rows.push(row);
            } else if matches!(row.key.from, Some(SelectablePipelineNode::Topic(_))) {
                rows.push(row);
            }
        }
    }
    rows
}

/// The traffic from one item to the next.
fn edge_between<'a>(
    pipelines: &'a PipelineGraph,
    from: &SelectablePipelineNode,
    to: &SelectablePipelineNode,
) -> Option<&'a PipelineEdge> {
    let (application, topic, reads) = match (from, to) {
        (SelectablePipelineNode::Topic(topic), SelectablePipelineNode::Application(name)) => {
            (name, topic, true)
        }
        (SelectablePipelineNode::Application(name), SelectablePipelineNode::Topic(topic)) => {
            (name, topic, false)
        }
        _ => return None,
    };
    let application = pipelines.application(application)?;
    if reads { &application.reads } else { &application.writes }
        .iter()
        .find(|edge| edge.topic == *topic)
}

/// The traffic from the item above, or else all that the row writes, and the most important fact
/// about it.
fn row_summary<'a>(
    pipelines: &'a PipelineGraph,
    row: &PipelineTreeRow,
) -> (Vec<&'a PipelineEdge>, String) {
    let short = details::node_summary(pipelines, &row.key.node);
    if let Some(from) = &row.key.from {
        // In a sorted list, no topic stands above the rows of its consumers.
        let note = match from {
            SelectablePipelineNode::Topic(topic) if row.depth == 0 => format!("reads {topic}"),
            _ => short,
        };
        return (Vec::from_iter(edge_between(pipelines, from, &row.key.node)), note);
    }

    let SelectablePipelineNode::Application(name) = &row.key.node else {
        return (Vec::new(), short);
    };
    let writes: Vec<&PipelineEdge> = pipelines
        .application(name)
        .into_iter()
        .flat_map(|application| &application.writes)
        .filter(|edge| !edge.own)
        .collect();
    let topics: Vec<&str> = writes.iter().map(|edge| &*edge.topic).collect();
    let topics = if topics.is_empty() { short } else { format!("writes {}", topics.join(", ")) };
    (writes, topics)
}

/// The columns of the list. The numbers are those of the edges that [`row_summary`] chooses.
fn columns(pipelines: &PipelineGraph) -> Vec<Column<'_, PipelineTreeRow>> {
    vec![
        Column::name("NAME", |row: &PipelineTreeRow| {
            let (glyph, role) = details::node_glyph(pipelines, &row.key.node);
            let indented = format!("{}{glyph}", " ".repeat(row.depth.min(DEPTH_MAX).into()));
            Cell::new(row.key.node.name().to_string(), ColorRole::Text).with_glyph(indented, role)
        })
        .preferring(50)
        .sortable(),
        Column::number("RECORDS/S", |row: &PipelineTreeRow| {
            let edges = row_summary(pipelines, row).0;
            if edges.is_empty() {
                return Cell::new(String::new(), ColorRole::Sync).sorted_as(None);
            }

            let rate: Option<Rate> = edges.iter().map(|edge| edge.records_per_s).sum();
            let text = rate.map_or_else(|| LOADING.to_owned(), |rate| rate.format(format_lag));
            Cell::new(text, ColorRole::Sync).sorted_as(rate.map(|rate| rate.thousandths().into()))
        })
        .sortable(),
        Column::number("LAG", |row: &PipelineTreeRow| {
            let lag = row_summary(pipelines, row)
                .0
                .first()
                .map(|edge| edge.waits)
                .filter(|lag| lag.lower_bound() > Some(0));
            Cell::new(lag.map(|lag| lag.format(format_count)).unwrap_or_default(), ColorRole::Lag)
                .sorted_as(lag.and_then(Measured::lower_bound).map(i128::from))
        })
        .at_least(6)
        .sortable(),
        Column::text("", 12, |row: &PipelineTreeRow| {
            Cell::new(row_summary(pipelines, row).1, ColorRole::Dim)
        })
        .priority(1),
    ]
}

/// The items as a tree, or in the order that the user has chosen.
fn node_list<'a>(
    screen: &'a PipelinesScreen,
    pipelines: &'a PipelineGraph,
    plan: &PipelineGraphLayout,
) -> List<'a, PipelineTreeRow> {
    let mut rows = build_rows(plan);
    if screen.list.order.is_some() {
        for row in &mut rows {
            row.depth = 0;
        }
    }
    List::new(columns(pipelines), rows).sorted_unless_frozen(&screen.list, |row| row.key.clone())
}

/// The rows in their present order.
pub(super) fn listed_rows(
    screen: &PipelinesScreen,
    pipelines: &PipelineGraph,
) -> Vec<PipelineRowKey> {
    node_list(screen, pipelines, &PipelineGraphLayout::new(pipelines)).keys(|row| row.key.clone())
}

/// Draws the list, and the details of the selected item.
pub(super) fn draw_list_and_details(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    selected: &SelectablePipelineNode,
    frame: ScreenLayout,
) {
    let Some(pipelines) = view.pipelines.as_deref() else { return };
    let plan = PipelineGraphLayout::new(pipelines);
    let list = node_list(&model.pipelines, pipelines, &plan);
    let rows = list.keys(|row| row.key.clone());
    let index = model.pipelines.row_index(&rows, selected).unwrap_or(0);

    let omitted = if plan.omitted > 0 {
        format!("{} quieter ones are left out", plan.omitted)
    } else {
        String::new()
    };
    let list = list
        .with_cursor(&model.pipelines.list, index)
        .interactive(&NODES, ListFocus::Focused)
        .titled(Panel::new("Producers and consumers").with_note(omitted))
        .name_shown_elsewhere(true);

    let detail_rows = DETAIL_ROWS.min(frame.body.height / 3);
    let [above, below] =
        stack(frame.body, [(1, detail_rows), (0, list.full_height()), (1, u16::MAX)]);
    list.draw(pen, above);

    let inside = Panel::new(&**selected.name()).draw(pen, below);
    match sampled_application(model, selected) {
        Some((sampling, name)) => records::draw_sampled_records(pen, view, sampling, name, inside),
        None => details::draw_node_details(pen, view, pipelines, selected, inside),
    }
}
