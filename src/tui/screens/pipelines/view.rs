//! Draws the Pipelines screen: the graph, and the traffic of the selected item.
//!
//! ```text
//! ╭ ▸ source ──────╮      ╭ ≡ topic ───────╮      ╭ ƒ application ─╮
//! │ shop           │620/s ┃ orders         ┃410/s │ billing        │
//! │ shop.py        │─────►┃ ● 6 parts      ┃─────►│ 2 members      │
//! ╰────────────────╯      ╰────────────────╯      ╰────────────────╯
//! ```
//! Invariant: no text of a box is shortened.
//!
//! Not here: the positions of boxes (`layout`) and the lines (`canvas`).

use super::canvas::{self, PipelineNodeGrid};
use super::layout::PipelineGraphLayout;
use super::records::sampled_application;
use super::{SelectablePipelineNode, details, list, records};
use crate::glyphs;
use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use crate::numbers::pluralize;
use crate::pen::{Pen, longest_fitting, styled, width};
use crate::theme::ColorRole;
use crate::widgets::panel::{Panel, inside};
use crate::widgets::{mark, sparkline};
use kafkarium_view::AttachedClusterDataKind;
use kafkarium_view::{ClusterView, PipelineGraph, short_client_id};
use ratatui::layout::Rect;

/// The positions of the boxes; `None` if the terminal is small or a name would not fit whole, so
/// that the screen is a list.
pub(super) fn graph_grid(
    plan: &PipelineGraphLayout,
    frame: ScreenLayout,
    selected: Option<&SelectablePipelineNode>,
) -> Option<PipelineNodeGrid> {
    if frame.width == WidthBreakpoint::Narrow || frame.height == HeightBreakpoint::Short {
        return None;
    }
    PipelineNodeGrid::new(plan, inside(panel_areas(frame).0), selected)
}

/// Whether the screen shows a list in place of the graph.
pub(super) fn uses_list_layout(model: &Model) -> bool {
    let (Some(frame), Some(pipelines)) = (model.layout(), model.view.pipelines.as_deref()) else {
        return false;
    };
    graph_grid(&model.pipelines.layout.arrange(pipelines).plan, frame, None).is_none()
}

/// The graph's panel, and the two below it.
fn panel_areas(frame: ScreenLayout) -> (Rect, Rect, Rect) {
    let body = frame.body;
    let below = if frame.height == HeightBreakpoint::Tall { 9 } else { 7 };
    let graph = Rect { height: body.height.saturating_sub(below), ..body };
    let left = Rect {
        y: graph.bottom(),
        height: below.min(body.height),
        width: body.width * 9 / 20,
        ..body
    };
    let right =
        Rect { x: left.right() + 1, width: body.width.saturating_sub(left.width + 1), ..left };
    (graph, left, right)
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(pipelines) = view.pipelines.as_deref() else { return };
    let Some(selected) = model.pipelines.selected_node(pipelines) else {
        draw_empty_state(pen, view, frame.body);
        return;
    };

    let arranged = model.pipelines.layout.arrange(pipelines);
    let plan = &arranged.plan;
    let Some(grid) = graph_grid(plan, frame, Some(&selected)) else {
        list::draw_list_and_details(pen, model, view, &selected, frame);
        return;
    };

    let (panel, left, right) = panel_areas(frame);
    Panel::new("Producers and consumers")
        .with_note(hidden_nodes_summary(plan, &grid))
        .focused(true)
        .draw(pen, panel);
    canvas::draw_edges(pen, pipelines, plan, &grid);

    for slot in &plan.slots {
        if let (Some(node), Some(cells)) = (&slot.node, grid.box_area(slot)) {
            draw_node(pen, pipelines, plan, node, cells, *node == selected);
        }
    }

    // An application has a page for its details.
    let rest = match &selected {
        SelectablePipelineNode::Topic(name) => {
            let inside = Panel::new(&**name).with_note("topic").draw(pen, left);
            details::draw_topic_details(pen, view, pipelines, name, inside);
            right
        }
        SelectablePipelineNode::Application(_) => left.union(right),
    };
    match sampled_application(model, &selected) {
        Some((sampling, name)) => {
            let inside = Panel::new(format!("Records of {name}"))
                .with_note(records::format_topics(sampling, name))
                .draw(pen, rest);
            records::draw_sampled_records(pen, view, sampling, name, inside);
        }
        None => details::draw_traffic(pen, pipelines, &selected, &model.pipelines.traffic, rest),
    }
}

/// The items that are not visible.
fn hidden_nodes_summary(plan: &PipelineGraphLayout, grid: &PipelineNodeGrid) -> String {
    let mut notes = Vec::new();
    let boxes = plan.slots.iter().filter(|slot| slot.node.is_some());
    let hidden = Vec::from_iter(boxes.filter_map(|slot| grid.direction_of_hidden(slot)));
    for arrow in ["←", "↑", "↓", "→"] {
        let count = hidden.iter().filter(|direction| **direction == arrow).count();
        if count > 0 {
            notes.push(format!("{arrow} {count} more"));
        }
    }
    if plan.omitted > 0 {
        notes.push(format!("{} quieter ones are left out", plan.omitted));
    }
    notes.join("   ")
}

/// Draws the box of an application or a topic.
fn draw_node(
    pen: &mut Pen<'_>,
    pipelines: &PipelineGraph,
    plan: &PipelineGraphLayout,
    node: &SelectablePipelineNode,
    cells: Rect,
    is_selected: bool,
) {
    let theme = pen.theme;
    let (glyph, role) = details::node_glyph(pipelines, node);
    let is_slow = pipelines
        .bottleneck
        .as_ref()
        .is_some_and(|slow| *node == SelectablePipelineNode::Application(slow.application.clone()));

    let border = theme.fg(if is_selected { ColorRole::Focus } else { ColorRole::Line });
    let title = [
        styled(format!("{glyph} "), theme.fg(role)),
        styled(details::node_kind(pipelines, node), theme.fg(ColorRole::Dim)),
    ];
    let inside = pen.draw_border(cells, border, false, &title, &[]);

    let topic = match node {
        SelectablePipelineNode::Topic(name) => {
            pipelines.topics.iter().find(|topic| topic.name == *name)
        }
        SelectablePipelineNode::Application(_) => None,
    };
    let health = topic
        .map(|topic| mark::partition_health_indicator(topic.severity))
        .map(|mark| (mark.glyph, mark.role));
    if !is_selected && let Some((_, role)) = health {
        // Heavy sides distinguish a topic from an application.
        for y in inside.y..inside.bottom() {
            pen.draw_text(cells.x, y, 1, "┃", theme.fg(role.dimmed()));
            pen.draw_text(cells.right() - 1, y, 1, "┃", theme.fg(role.dimmed()));
        }
    }

    let inside = Rect { x: inside.x + 1, width: inside.width.saturating_sub(2), ..inside };
    pen.draw_text(inside.x, inside.y, inside.width, node.name(), theme.bold(ColorRole::Text));

    let text = details::node_summary(pipelines, node);
    let (mark, style) = match health {
        Some((glyph, role)) => (Some((glyph, role)), theme.fg(ColorRole::Text)),
        None if is_slow => (Some((glyphs::ATTENTION, ColorRole::Lag)), theme.bold(ColorRole::Lag)),
        None => (None, theme.fg(ColorRole::Dim)),
    };
    let mut x = inside.x;
    if let Some((glyph, role)) = mark {
        x = pen.draw_text(x, inside.y + 1, 1, glyph, theme.fg(role)) + 1;
    }
    let available = inside.right().saturating_sub(x);

    // A narrow box leaves out the numbers, so that the state stays whole.
    let states = match topic {
        Some(topic) => details::topic_states(topic.severity),
        None if pipelines.application(node.name()).is_some_and(|it| it.throttle_ms > 0) => {
            &["throttled"]
        }
        None if is_slow => &["too slow"],
        None => &[],
    };
    let partitions = topic.map(|topic| pluralize(topic.partitions as u64, "part"));
    let mut texts =
        std::iter::once(text.as_str()).chain(states.iter().copied()).chain(partitions.as_deref());
    let text = texts.find(|text| width(text) <= available).unwrap_or_default();
    pen.draw_text(x, inside.y + 1, available, text, style);

    // A third row names an edge that has no line because it leads back, or else has the history.
    if inside.height < 3 {
        return;
    }
    let application = match node {
        SelectablePipelineNode::Application(name) => {
            pipelines.application(name).map(|application| &application.history)
        }
        SelectablePipelineNode::Topic(_) => None,
    };
    let history = topic.map(|topic| &topic.history).or(application);
    let returns =
        plan.back_edges.iter().find(|line| is_application_node(pipelines, line.application, node));
    if let Some(line) = returns {
        let application = &pipelines.applications[line.application];
        let edge = if line.reads {
            application.reads.get(line.edge)
        } else {
            application.writes.get(line.edge)
        };
        let verb = if line.reads { "reads" } else { "writes" };
        let topic = edge.map_or("", |edge| &edge.topic);
        let texts = [format!("{verb} {topic}"), topic.to_owned(), "in a cycle".to_owned()];
        let text = longest_fitting(&texts.each_ref().map(String::as_str), inside.width - 2);
        let text = format!("{} {text}", glyphs::SINK);
        pen.draw_text(inside.x, inside.y + 2, inside.width, &text, theme.fg(ColorRole::Dim));
    } else if let Some(history) = history {
        let style = theme.fg(if is_slow { ColorRole::Lag } else { ColorRole::SyncLow });
        sparkline::draw(pen, inside.x, inside.y + 2, inside.width, history, style);
    }
}

fn is_application_node(
    pipelines: &PipelineGraph,
    application: usize,
    node: &SelectablePipelineNode,
) -> bool {
    pipelines
        .applications
        .get(application)
        .is_some_and(|one| *node == SelectablePipelineNode::Application(one.name.clone()))
}

/// Draws the reason why the graph is empty.
fn draw_empty_state(pen: &mut Pen<'_>, view: &ClusterView, body: Rect) {
    let theme = pen.theme;
    let mut missing = view.host.attached.iter().flat_map(|attached| &attached.missing);
    let is_refused = missing.any(|missing| missing.kind == AttachedClusterDataKind::Groups);
    let attempt = describe_attempt(view);
    let lines = match (&view.host.attached, &attempt) {
        (Some(attached), _) if attached.is_loading => ["Requesting the groups…", ""],
        (Some(_), _) if is_refused => ["The cluster does not show its groups to this user.", ""],
        (Some(_), _) => {
            ["No group reads anything here now.", "Kafka reports no producers to other clients."]
        }
        (None, Some(attempt)) => ["No write or read has succeeded in the last minute.", attempt],
        (None, None) => [
            "No client has written or read in the last minute.",
            if view.host.can.demo { ":demo starts a load and a group that reads it." } else { "" },
        ],
    };

    for (line, y) in lines.into_iter().zip(body.y + body.height / 3..) {
        pen.draw_styled_centered(body, y, &[styled(line, theme.fg(ColorRole::Dim))]);
    }
}

/// A sentence on a client that tries without success: its error, or else a load that waits.
fn describe_attempt(view: &ClusterView) -> Option<String> {
    if let Some(error) = view.health.client_errors.iter().find(|error| !error.has_recovered) {
        let client = short_client_id(&error.key.client);
        return Some(format!(
            "Client {client} got {} on {}.",
            error.key.kind.name(),
            error.location()
        ));
    }

    let load =
        view.own_clients.iter().find(|client| client.group.is_none() && !client.is_paused)?;
    Some(format!("The load {} tries to write to {}.", load.name, load.topics.join(", ")))
}
