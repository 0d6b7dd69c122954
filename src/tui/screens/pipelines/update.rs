//! Keys and mouse of the Pipelines screen.
//!
//! Invariant: the selection is a name, because the layout can change with every view.

use super::layout::{PipelineGraphLayout, PipelineGraphPosition};
use super::list::PipelineTreeRow;
use super::state::PipelineRowKey;
use super::{
    PipelineSamplePaneState, PipelineSampleRequest, PipelinesScreen, SelectablePipelineNode, list,
    view,
};
use crate::headline::sentence::HeadlineSeverity;
use crate::layout::ScreenLayout;
use crate::list::input::move_in_focused;
use crate::list::{ListState, SelectionMove};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::screen::Screen;
use crate::screens::{MouseClick, application, dismiss_or_show_cluster, records, topics};
use crate::search::matches_search;
use crate::selection::SelectedItem;
use crate::update::toasts::{dismiss_notices, show_toast};
use kafkarium_command::{Command, Reply};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Opens the screen, without the page of an application.
pub(super) fn open_graph(model: &mut Model) -> Vec<Cmd> {
    model.pipelines.application_page = None;
    model.screen = Screen::Pipelines;
    Vec::new()
}

/// Whether a sorted list is shown in place of the tree.
pub(super) fn shows_sorted_list(model: &Model) -> bool {
    model.pipelines.list.order.is_some() && view::uses_list_layout(model)
}

/// Goes one step back: from a sorted list to the tree, and from there to the Cluster screen.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if !shows_sorted_list(model) {
        return dismiss_or_show_cluster(model);
    }
    if !dismiss_notices(model) {
        model.pipelines.list = ListState::default();
    }
    Vec::new()
}

/// A key of movement: along the lines, and up and down in a column.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let shown = Arc::clone(&model.view);
    let Some(pipelines) = shown.pipelines.as_deref() else { return Vec::new() };
    let Some(selected) = model.pipelines.selected_node(pipelines) else { return Vec::new() };

    let is_list = view::uses_list_layout(model);
    if is_list && !to.is_horizontal() {
        return move_in_focused(model, to);
    }

    let arranged = model.pipelines.layout.arrange(pipelines);
    if is_list {
        if let Some(row) = row_after_move(&model.pipelines, &arranged.rows, &selected, to) {
            model.pipelines.choose_row(Some(&row));
        }
    } else if let Some(next) = node_after_move(&arranged.plan, &selected, to) {
        model.pipelines.chosen = Some(next);
    }
    Vec::new()
}

/// The row of the item before or after the selected one in the flow of data.
fn row_after_move(
    screen: &PipelinesScreen,
    rows: &[PipelineTreeRow],
    selected: &SelectablePipelineNode,
    to: SelectionMove,
) -> Option<PipelineRowKey> {
    let rows = Vec::from_iter(rows.iter().map(|row| row.key.clone()));
    if to == SelectionMove::Left {
        let from = rows[screen.row_index(&rows, selected)?].from.clone()?;
        return rows.into_iter().find(|row| row.node == from);
    }
    rows.into_iter().find(|row| row.from.as_ref() == Some(selected))
}

/// The target of a move in the graph: the nearest connected node, or another of the same column.
fn node_after_move(
    plan: &PipelineGraphLayout,
    selected: &SelectablePipelineNode,
    to: SelectionMove,
) -> Option<SelectablePipelineNode> {
    let here = plan.slot_of(selected)?;
    let nodes = || plan.slots.iter().filter(|slot| slot.node.is_some());
    let found = match to {
        SelectionMove::Left | SelectionMove::Right => {
            let connected = list::neighbours(plan, selected, to == SelectionMove::Right);
            connected.into_iter().min_by_key(|slot| slot.row.abs_diff(here.row))
        }
        _ => {
            let mut column: Vec<&PipelineGraphPosition> =
                nodes().filter(|slot| slot.column == here.column).collect();
            column.sort_by_key(|slot| slot.row);
            let at = column.iter().position(|slot| slot.row == here.row)?;
            column.get(to.target_index(at, column.len(), 5)).copied()
        }
    };
    found?.node.clone()
}

fn selected_node(model: &Model) -> Option<SelectablePipelineNode> {
    model.pipelines.selected_node(model.view.pipelines.as_deref()?)
}

/// What `↵` opens, in a word.
pub(super) fn enter_key_hint(model: &Model) -> &'static str {
    match selected_node(model) {
        Some(SelectablePipelineNode::Topic(_)) => "topic",
        Some(SelectablePipelineNode::Application(_)) => "details",
        None => "",
    }
}

/// What `b` does, in a word.
pub(super) fn browse_key_hint(model: &Model) -> &'static str {
    if matches!(selected_node(model), Some(SelectablePipelineNode::Topic(_))) {
        "records"
    } else {
        ""
    }
}

/// Opens a topic on the Topics screen, or the page of an application.
pub(super) fn open_selected(model: &mut Model) -> Vec<Cmd> {
    // The keys of a search can be faster than the next view.
    select_first_match(model);

    match selected_node(model) {
        Some(SelectablePipelineNode::Topic(name)) => topics::show_topic(model, name),
        Some(SelectablePipelineNode::Application(name)) => application::open(model, name),
        None => Vec::new(),
    }
}

/// Follows the search, and says if the graph lacks the topic that another screen has selected.
pub(super) fn on_view(model: &mut Model) -> Vec<Cmd> {
    select_first_match(model);

    let is_loading = model.view.host.attached.as_ref().is_some_and(|attached| attached.is_loading);
    if model.view.pipelines.is_some()
        && !is_loading
        && std::mem::take(&mut model.pipelines.is_choice_unchecked)
        && let Some(chosen) = model
            .pipelines
            .chosen
            .clone()
            .filter(|chosen| selected_node(model).as_ref() != Some(chosen))
    {
        let text = format!("No client of {} was seen in the last minute.", chosen.name());
        model.pipelines.chosen = None;
        show_toast(model, HeadlineSeverity::Notice, text, String::new());
    }
    Vec::new()
}

/// Reads the records of the selected topic.
pub(super) fn browse_topic(model: &mut Model) -> Vec<Cmd> {
    let Some(SelectablePipelineNode::Topic(name)) = selected_node(model) else { return Vec::new() };
    records::open_topic_records(model, &name)
}

/// What `t` does, in a word.
pub(super) fn sampling_hint(model: &Model) -> &'static str {
    match selected_node(model) {
        Some(SelectablePipelineNode::Application(_)) if model.pipelines.sampling.is_some() => {
            "rates"
        }
        Some(SelectablePipelineNode::Application(_)) => "records",
        _ => "",
    }
}

/// Shows records before and after the selected application, or its traffic again.
pub(super) fn toggle_record_sampling(model: &mut Model) -> Vec<Cmd> {
    // The bottleneck may be another application when the records arrive.
    model.pipelines.chosen = selected_node(model);
    model.pipelines.sampling = match model.pipelines.sampling {
        None => Some(PipelineSamplePaneState::default()),
        Some(_) => None,
    };
    request_sample(model)
}

/// The interval between requests for newer records, in milliseconds; it is shorter in a simulated
/// cluster, where they cost nothing.
const POLL_INTERVAL_MS: u64 = 2_000;
const SIM_POLL_INTERVAL_MS: u64 = 400;
/// The timeout of a request, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 30_000;
/// The number of requested records: more than any terminal has rows.
const RECORDS: usize = 60;

/// Requests the records of the selected application, if they are shown and there may be newer ones.
pub(crate) fn request_sample(model: &mut Model) -> Vec<Cmd> {
    if model.screen != Screen::Pipelines
        || model.pipelines.application_page.is_some()
        || model.past.is_some()
        || model.pipelines.sampling.is_none()
    {
        return Vec::new();
    }
    let Some(SelectablePipelineNode::Application(name)) = selected_node(model) else {
        return Vec::new();
    };

    let now_ms = model.now_ms;
    let cluster_ms = model.view.at_ms;
    let interval_ms =
        if model.view.host.world.is_some() { SIM_POLL_INTERVAL_MS } else { POLL_INTERVAL_MS };
    let Some(sampling) = &mut model.pipelines.sampling else { return Vec::new() };
    let is_due = sampling.request.as_ref().is_none_or(|request| {
        let since_ms = now_ms.saturating_sub(request.at_ms);
        let may_be_newer = since_ms >= interval_ms && request.cluster_ms != cluster_ms;
        if request.has_response {
            request.name != name || may_be_newer
        } else {
            since_ms >= REQUEST_TIMEOUT_MS
        }
    });
    if !is_due {
        return Vec::new();
    }

    let options = kafkarium_command::ShowPipelineRecordsArgs {
        records: true,
        max: RECORDS,
        ..kafkarium_command::ShowPipelineRecordsArgs::default()
    };
    let line = Command::Pipelines { name: Some(name.to_string()), tapping: options }.to_string();
    sampling.request =
        Some(PipelineSampleRequest { name, at_ms: now_ms, cluster_ms, has_response: false });
    vec![Cmd::Query(line)]
}

/// Handles the response to [`Cmd::Query`].
pub(crate) fn on_sample_reply(model: &mut Model, reply: Reply) -> Vec<Cmd> {
    if let Some(sampling) = &mut model.pipelines.sampling {
        sampling.on_response(reply);
    }
    // The user may have selected another application meanwhile.
    request_sample(model)
}

/// Selects the first match of a search that has changed. The search ends with its input.
fn select_first_match(model: &mut Model) {
    if model.pipelines.list.filter != model.pipelines.searched {
        let first = matching_nodes(model).into_iter().next();
        model.pipelines.chosen = first.or(model.pipelines.chosen.take());
    }
    if model.filter_input.is_none() {
        model.pipelines.list.filter.clear();
    }
    model.pipelines.searched.clone_from(&model.pipelines.list.filter);
}

/// The items whose name contains the typed text; none without a text.
pub(super) fn matching_nodes(model: &Model) -> Vec<SelectablePipelineNode> {
    let filter = &model.pipelines.list.filter;
    let Some(pipelines) = model.view.pipelines.as_deref() else { return Vec::new() };
    if filter.is_empty() {
        return Vec::new();
    }

    let mut seen = BTreeSet::new();
    let nodes = list::listed_rows(&model.pipelines, pipelines).into_iter().map(|row| row.node);
    nodes
        .filter(|node| matches_search(filter, &[node.name()]) && seen.insert(node.clone()))
        .collect()
}

/// A click selects; a double click opens.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let shown = Arc::clone(&model.view);
    let pipelines = shown.pipelines.as_deref()?;

    let arranged = model.pipelines.layout.arrange(pipelines);
    let plan = &arranged.plan;
    let selected = model.pipelines.selected_node(pipelines);
    let found = view::graph_grid(plan, frame, selected.as_ref())?.node_at(plan, click.at);
    model.pipelines.chosen = Some(found?);
    Some(if click.is_double { open_selected(model) } else { Vec::new() })
}

/// Replaces a chosen item that has left the graph by its neighbour in the list. Without a choice
/// the selection follows the bottleneck, until a menu is opened for it.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    let view = Arc::clone(&model.view);
    let Some(pipelines) = view.pipelines.as_deref() else { return Vec::new() };
    let screen = &mut model.pipelines;
    if screen.chosen.is_none() && matches!(model.overlays.last(), Some(Dialog::Menu(_))) {
        screen.chosen = screen.selected_node(pipelines);
    }

    // The user has sorted the list before selecting a row.
    if std::mem::take(&mut screen.list.is_item_pending) {
        let rows = list::listed_rows(screen, pipelines);
        screen.choose_row(rows.first());
    }

    if let Some(chosen) = &screen.chosen
        && !screen.is_choice_unchecked
    {
        let rows = list::listed_rows(screen, pipelines);
        if let Some(index) = screen.row_index(&rows, chosen) {
            screen.list.index = index;
        } else if screen.selected_node(pipelines) != screen.chosen {
            screen.choose_row(rows.get(screen.list.index).or(rows.last()));
        }
    }

    Vec::from_iter(selected_node(model).map(|node| match node {
        SelectablePipelineNode::Application(name) => SelectedItem::Named("application", name),
        SelectablePipelineNode::Topic(name) => SelectedItem::Named("topic", name),
    }))
}
