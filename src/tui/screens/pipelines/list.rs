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

/// The places of the items after or before an item on its lines, by row.
pub(super) fn neighbours<'a>(
    plan: &'a PipelineGraphLayout,
    node: &SelectablePipelineNode,
    forward: bool,
) -> Vec<&'a PipelineGraphPosition> {
    let Some(slot) = plan.slots.iter().position(|slot| slot.node.as_ref() == Some(node)) else {
        return Vec::new();
    };
    let found = neighbours_of_slot(plan, &plan.connected_slots(forward), slot);
    found.into_iter().map(|slot| &plan.slots[slot]).collect()
}

/// The same by the indexes of places, in the direction of `connected`.
fn neighbours_of_slot(
    plan: &PipelineGraphLayout,
    connected: &[Vec<usize>],
    slot: usize,
) -> Vec<usize> {
    let mut open = connected[slot].clone();
    let mut found = Vec::new();

    // A place without a node is a part of a longer line, which is followed to its end.
    while let Some(at) = open.pop() {
        if plan.slots[at].node.is_some() {
            found.push(at);
        } else {
            open.extend(&connected[at]);
        }
    }

    found.sort_unstable_by_key(|slot| (plan.slots[*slot].row, *slot));
    found.dedup();
    found
}

/// All items with a place, in the direction of the data.
pub(super) fn build_rows(plan: &PipelineGraphLayout) -> Vec<PipelineTreeRow> {
    let mut begins = Vec::from_iter(0..plan.slots.len());
    begins.sort_by_key(|slot| (plan.slots[*slot].column, plan.slots[*slot].row));

    // The search is depth-first, and continues from an item only where it is first reached.
    let connected = plan.connected_slots(true);
    let mut rows = Vec::new();
    let mut is_reached = vec![false; plan.slots.len()];
    let mut open = Vec::from_iter(begins.into_iter().rev().map(|slot| (slot, None, 0)));
    while let Some((slot, from, depth)) = open.pop() {
        let Some(node) = &plan.slots[slot].node else { continue };
        let is_first = !std::mem::replace(&mut is_reached[slot], true);
        if is_first {
            let next = neighbours_of_slot(plan, &connected, slot).into_iter().rev();
            open.extend(next.map(|next| (next, Some(node), depth + 1)));
        }
        if is_first || matches!(from, Some(SelectablePipelineNode::Topic(_))) {
            let key = PipelineRowKey { node: node.clone(), from: from.cloned() };
            rows.push(PipelineTreeRow { key, depth });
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
    let edges = if reads { &application.reads } else { &application.writes };
    edges.get(edges.binary_search_by(|edge| edge.topic.cmp(topic)).ok()?)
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
    tree: &[PipelineTreeRow],
) -> List<'a, PipelineTreeRow> {
    let mut rows = tree.to_vec();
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
    let arranged = screen.layout.arrange(pipelines);
    node_list(screen, pipelines, &arranged.rows).keys(|row| row.key.clone())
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
    let arranged = model.pipelines.layout.arrange(pipelines);
    let list = node_list(&model.pipelines, pipelines, &arranged.rows);
    let rows = list.keys(|row| row.key.clone());
    let index = model.pipelines.row_index(&rows, selected).unwrap_or(0);

    let omitted = if arranged.plan.omitted > 0 {
        format!("{} quieter ones are left out", arranged.plan.omitted)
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

    let title = Panel::new(&**selected.name());
    match (sampled_application(model, selected), selected) {
        (Some((sampling, name)), _) => {
            let inside = title.draw(pen, below);
            records::draw_sampled_records(pen, view, sampling, name, inside);
        }
        (None, SelectablePipelineNode::Topic(name)) => {
            let inside = title.draw(pen, below);
            details::draw_topic_details(pen, view, pipelines, name, inside);
        }
        (None, SelectablePipelineNode::Application(_)) => {
            details::draw_traffic(pen, pipelines, selected, &model.pipelines.traffic, below);
        }
    }
}
