//! Keys and mouse of the Cluster screen, and its selection.
//!
//! Invariant: the other screens act on the partition and the broker that are selected here.

use super::ClusterPane;
use super::view::{ClusterClickTarget, hit_test};
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::model::Model;
use crate::msg::Cmd;
use crate::screen::Screen;
use crate::screens::{MouseClick, partition};
use crate::update::actions::dismiss_notices;
use crate::update::{changes, press_key};
use kafkarium_observer::view::{ClusterView, PartitionName, PartitionRowOrder};
use std::sync::Arc;

/// Opens the screen as it was; if it is open already, goes one step back.
pub(super) fn open_or_go_back(model: &mut Model) -> Vec<Cmd> {
    if model.screen == Screen::Cluster {
        return go_back(model);
    }
    model.screen = Screen::Cluster;
    Vec::new()
}

/// One step up; never quits.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    let cluster = &mut model.cluster;
    if cluster.pane == ClusterPane::Timeline || cluster.event.is_some() {
        cluster.focus_partitions();
    } else if !cluster.list.filter.is_empty() {
        cluster.list.filter.clear();
        cluster.list.is_index_pending = true;
    } else if model.cluster.dense {
        model.cluster.dense = false;
        model.keep_selection_in_view();
    } else {
        model.cluster.expanded_topics.clear();
    }
    Vec::new()
}

/// Selects a partition in the list, which may be filtered.
pub(crate) fn select_partition(model: &mut Model, name: PartitionName, filter: &str) {
    model.screen = Screen::Cluster;
    model.cluster.list.set_filter(filter);
    model.cluster.list.select_item(name);
}

/// The name of the row at an index, if the view has it.
fn partition_at_index(view: &ClusterView, index: usize) -> Option<PartitionName> {
    let position = index.checked_sub(view.rows.first)?;
    view.rows.rows.get(position).map(|row| row.name.clone())
}

/// A key of movement: along the partitions and the brokers, or the events of the timeline.
pub(super) fn on_navigation_key(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    if matches!(to, SelectionMove::Left | SelectionMove::Right) {
        if model.cluster.pane == ClusterPane::Timeline {
            select_adjacent_event(model, to == SelectionMove::Right);
            return Vec::new();
        }
        return changes::select_adjacent_broker(model, to == SelectionMove::Right);
    }
    let view = Arc::clone(&model.view);
    if view.rows.total == 0 {
        return Vec::new();
    }
    let page = model.layout().map_or(10, |frame| usize::from(frame.body.height / 2).max(1));
    model.cluster.focus_partitions();
    model.cluster.is_chosen = true;
    model.cluster.list.move_selection(to, view.rows.total, page, |index| partition_at_index(&view, index));
    model.keep_selection_in_view();
    Vec::new()
}

/// Selects the next or the previous event of the timeline.
pub(crate) fn select_adjacent_event(model: &mut Model, is_forward: bool) {
    let events = &model.view.timeline.events;
    let now = model.cluster.event.and_then(|id| events.iter().position(|event| event.id == id));
    let next = match (now, is_forward) {
        (None, true) => return,
        (None, false) => events.len().checked_sub(1),
        (Some(position), true) => Some((position + 1).min(events.len() - 1)),
        (Some(position), false) => Some(position.saturating_sub(1)),
    };
    model.cluster.event = next.map(|position| events[position].id);
}

/// Opens the selected partition. A topic with a single row is expanded first.
pub(super) fn open_partition(model: &mut Model) -> Vec<Cmd> {
    let selected = &mut model.cluster.list.selected;
    if model.cluster.pane == ClusterPane::Timeline || selected.is_none() {
        return changes::open_actions(model);
    }
    if let Some(topic_row) = selected.take_if(|name| name.is_all_of_topic()) {
        // Its partitions replace it, and the first of them is selected.
        model.cluster.expanded_topics.insert(topic_row.topic);
        return Vec::new();
    }
    partition::open(model)
}

/// Moves between the partitions and the timeline.
pub(super) fn toggle_focus(model: &mut Model) -> Vec<Cmd> {
    if model.cluster.pane == ClusterPane::Timeline {
        model.cluster.focus_partitions();
        return Vec::new();
    }
    model.cluster.pane = ClusterPane::Timeline;
    if model.cluster.event.is_none() {
        select_adjacent_event(model, false);
    }
    Vec::new()
}

pub(super) fn start_filter_input(model: &mut Model) -> Vec<Cmd> {
    model.cluster.list.start_filter_input();
    Vec::new()
}

/// Changes the order.
pub(super) fn cycle_sort(model: &mut Model) -> Vec<Cmd> {
    let next = match model.cluster.sort {
        PartitionRowOrder::WorstFirst => PartitionRowOrder::Name,
        PartitionRowOrder::Name => PartitionRowOrder::RecordsBehind,
        PartitionRowOrder::RecordsBehind => PartitionRowOrder::Rate,
        PartitionRowOrder::Rate => PartitionRowOrder::WorstFirst,
    };
    sort_by(model, next);
    Vec::new()
}

/// Changes the order. The selected row stays visible at its new place.
pub(crate) fn sort_by(model: &mut Model, sort: PartitionRowOrder) {
    model.cluster.sort = sort;
    model.cluster.list.is_index_pending = true;
}

/// Gives all rows to partitions, or takes them back.
pub(super) fn toggle_dense_layout(model: &mut Model) -> Vec<Cmd> {
    model.cluster.dense = !model.cluster.dense;
    model.keep_selection_in_view();
    Vec::new()
}

/// Starts the demo workload in an empty cluster.
pub(super) fn start_demo_workload(model: &mut Model) -> Vec<Cmd> {
    if model.shows_welcome_page() { vec![Cmd::Run("demo".into())] } else { Vec::new() }
}

/// A click on a partition, a broker, or the line that counts the others.
pub(super) fn on_click(model: &mut Model, frame: ScreenLayout, click: MouseClick) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let (x, y) = click.at;
    Some(match hit_test(model, &view, frame, x, y) {
        ClusterClickTarget::Row(name, broker) => {
            model.cluster.focus_partitions();
            let position = view.rows.rows.iter().position(|row| row.name == name);
            let index = position.map_or(model.cluster.list.index, |position| view.rows.first + position);
            model.cluster.list.select_index(index, Some(name));
            model.cluster.is_chosen = true;
            if click.is_double {
                return Some(press_key(model, "↵"));
            }
            match broker {
                Some(broker) if model.cluster.broker != Some(broker) => {
                    model.cluster.broker = Some(broker);
                    changes::request_broker_forecast(model)
                }
                _ => Vec::new(),
            }
        }
        ClusterClickTarget::Card(broker) => {
            model.cluster.focus_partitions();
            model.cluster.broker = Some(broker);
            if click.is_double { press_key(model, "x") } else { changes::request_broker_forecast(model) }
        }
        ClusterClickTarget::More => toggle_dense_layout(model),
        ClusterClickTarget::Nothing => return None,
    })
}

/// A new view: the selection stays with its name, and the window moves only on request.
pub(super) fn on_new_view(model: &mut Model) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let rows = &view.rows;
    let is_known = |id| view.brokers.iter().any(|card| card.id == id);
    if !model.cluster.broker.is_some_and(is_known) {
        model.cluster.broker = view.brokers.first().map(|card| card.id);
    }
    let list = &mut model.cluster.list;
    let is_gone = !list.is_item_pending && list.selected.is_some() && rows.selected_index.is_none();
    if is_gone && model.screen == Screen::Partition {
        // The Partition screen reports itself that the partition does not exist, and must not show another one.
    } else if let Some(topic_row) = selected_folded_topic(model).filter(|_| is_gone) {
        // Its topic has a single row again.
        model.cluster.list.select_item(topic_row);
    } else if model
        .cluster
        .list
        .sync_selection_index(rows.total, rows.selected_index, |index| partition_at_index(&view, index))
    {
        model.keep_selection_in_view();
    }
    if model.cluster.list.first >= rows.total {
        model.keep_selection_in_view();
    }
    Vec::new()
}

/// The row of the topic, if the selected partition has no row of its own.
fn selected_folded_topic(model: &Model) -> Option<PartitionName> {
    let name = model.cluster.list.selected.as_ref().filter(|name| name.is_internal() && !name.is_all_of_topic())?;
    let is_folded = model.cluster.list.filter.is_empty() && !model.cluster.expanded_topics.contains(&name.topic);
    is_folded.then(|| PartitionName::all_of_topic(&name.topic))
}
