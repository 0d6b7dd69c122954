//! Keys and mouse of the Cluster screen, and its selection.
//!
//! Invariant: the other screens act on the partition and the broker that are selected here.

use super::ClusterPane;
use super::client_commands::selected_client;
use super::client_rows;
use super::layout::{ClusterLayout, current_layout, requested_row_count, table_capacity};
use super::lists::{
    partition_at_index, row_at_index, select_client_row, select_row, selectable_client_rows,
};
use super::names;
use super::partitions::brokers_with_lag;
use super::scene;
use super::selection::highlighted_index;
use super::state::ClientRow;
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::list::input::sort_by_next_column;
use crate::model::Model;
use crate::msg::Cmd;
use crate::screen::Screen;
use crate::screens::{MouseClick, application, groups, partition, topics};
use crate::selection::SCHEMAS_TOPIC;
use crate::update::toasts::dismiss_notices;
use crate::update::{changes, press_key};
use crate::widgets::controller_row;
use kafkarium_command::DEMO_TOPICS;
use kafkarium_view::{PartitionName, PartitionRow, PartitionRowOrder};
use ratatui::layout::Position;
use std::sync::Arc;

/// The topic of the demo workload that the manual uses.
const DEMO_MAIN_TOPIC: &str = "orders";

/// How long a broker's column stays wide after its lag has ended, in milliseconds, so that a lag
/// that comes and goes does not move the columns.
const LAG_COLUMN_HOLD_MS: u64 = 10_000;

/// Opens the screen as it was; if it is open already, goes one step back.
pub(super) fn open_or_go_back(model: &mut Model) -> Vec<Cmd> {
    if !model.cluster.has_page() && model.screen == Screen::Cluster {
        return go_back(model);
    }
    model.cluster.close_page();
    model.screen = Screen::Cluster;
    Vec::new()
}

/// One step up; never quits.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }

    let cluster = &mut model.cluster;
    if cluster.pane != ClusterPane::Matrix || cluster.event.is_some() {
        cluster.focus_partitions();
    } else if !cluster.list.filter.is_empty() {
        cluster.list.clear_filter();
    } else if cluster.shows_scene {
        cluster.shows_scene = false;
    } else if model.cluster.dense {
        model.cluster.dense = false;
        model.keep_selection_in_view();
    } else {
        collapse_topics(model);
    }
    Vec::new()
}

/// Selects a partition in the list, which may be filtered.
pub(crate) fn select_partition(model: &mut Model, name: PartitionName, filter: &str) {
    model.screen = Screen::Cluster;
    model.cluster.close_page();
    model.cluster.focus_partitions();
    model.cluster.list.set_filter(filter);
    model.cluster.list.select_item(name);
}

fn is_expanded_topic(row: &PartitionRow) -> bool {
    row.summary.as_ref().is_some_and(|summary| summary.is_expanded)
}

/// The rows of the clients, unless the scene replaces them.
fn client_rows(model: &Model) -> Vec<ClientRow> {
    if model.cluster.shows_scene { Vec::new() } else { selectable_client_rows(model) }
}

/// Moves among the rows below the partitions, into them, or out of them. Returns whether the move
/// is one of these.
fn move_in_client_rows(model: &mut Model, to: SelectionMove) -> bool {
    let rows = client_rows(model);
    let position = rows.iter().position(|row| Some(row) == model.cluster.focused_client_row());
    let target = match (to, position) {
        (SelectionMove::Down, Some(position)) => rows.get(position + 1).or(rows.last()),
        (SelectionMove::Up, Some(position)) => rows[..position].last(),
        (SelectionMove::Down, None) if model.cluster.list.index + 1 >= model.view.rows.total => {
            rows.first()
        }
        _ => return false,
    };
    select_client_row(model, target.cloned());
    true
}

/// A key of movement: along the partitions and the brokers, or the events of the timeline.
pub(super) fn on_navigation_key(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    if to.is_horizontal() {
        if model.cluster.pane == ClusterPane::Timeline {
            select_adjacent_event(model, to == SelectionMove::Right);
            return Vec::new();
        }
        if selected_client(model).is_some() {
            model.cluster.focus_partitions();
        }
        return changes::select_adjacent_broker(model, to == SelectionMove::Right);
    }

    let view = Arc::clone(&model.view);
    if move_in_client_rows(model, to) || view.rows.total == 0 {
        return Vec::new();
    }

    let page = current_layout(model).map_or(10, |layout| layout.table.height.max(1).into());
    select_row(model, to.target_index(model.cluster.list.index, view.rows.total, page));
    Vec::new()
}

/// Selects the next or the previous event of the timeline.
pub(crate) fn select_adjacent_event(model: &mut Model, is_forward: bool) {
    let events = &model.view.timeline.events;
    let current = model.cluster.event.and_then(|id| events.iter().position(|event| event.id == id));
    let next = match (current, is_forward) {
        (None, true) => return,
        (None, false) => events.len().checked_sub(1),
        (Some(position), true) => Some((position + 1).min(events.len() - 1)),
        (Some(position), false) => Some(position.saturating_sub(1)),
    };
    model.cluster.event = next.map(|position| events[position].id);
}

/// Opens the details of the selected row. A collapsed topic is expanded first.
pub(super) fn open_selected(model: &mut Model) -> Vec<Cmd> {
    match model.cluster.focused_client_row().cloned() {
        Some(ClientRow::Group(name)) => {
            groups::show_group(model, name);
            return Vec::new();
        }
        Some(ClientRow::Load(name) | ClientRow::Producer(name)) => {
            return application::open(model, name);
        }
        Some(ClientRow::Consumer(_)) => {
            // The application of a built-in member has the name of its group.
            let group = selected_client(model).and_then(|client| client.group.clone());
            return group.map(|group| application::open(model, group)).unwrap_or_default();
        }
        Some(ClientRow::Error(_)) => return press_key(model, "w"),
        None if model.cluster.pane == ClusterPane::Timeline
            || model.cluster.list.selected.is_none() =>
        {
            return changes::open_actions(model);
        }
        None => {}
    }

    let view = Arc::clone(&model.view);
    let Some(row) = highlighted_index(model)
        .and_then(|index| row_at_index(&view, index))
        .filter(|row| row.name.is_all_of_topic())
    else {
        return partition::open(model);
    };

    let topic = Arc::clone(&row.name.topic);
    if !is_expanded_topic(row) {
        model.cluster.list.select_item(PartitionName::new(&topic, 0));
        model.cluster.expanded_topics.insert(topic);
        // Its partitions need the rows below it. The next view scrolls back as far as they fit.
        model.cluster.list.first = model.cluster.list.index;
        return Vec::new();
    }

    topics::show_topic(model, topic)
}

/// Gives the keys to the next or the previous pane: partitions, timeline, groups.
pub(super) fn cycle_pane(model: &mut Model, is_forward: bool) -> Vec<Cmd> {
    match (model.cluster.pane, is_forward, client_rows(model).into_iter().next()) {
        (ClusterPane::Timeline, true, first) | (ClusterPane::Matrix, false, first @ Some(_)) => {
            select_client_row(model, first)
        }
        (ClusterPane::Clients, true, _) | (ClusterPane::Timeline, false, _) => {
            model.cluster.focus_partitions()
        }
        (ClusterPane::Matrix | ClusterPane::Clients, ..) => {
            model.cluster.pane = ClusterPane::Timeline;
            if model.cluster.event.is_none() {
                select_adjacent_event(model, false);
            }
        }
    }
    Vec::new()
}

/// Changes the order of the groups or clients if they have the focus, and else of the partitions.
pub(super) fn cycle_sort(model: &mut Model) -> Vec<Cmd> {
    if !matches!(model.cluster.focused_client_row(), None | Some(ClientRow::Error(_))) {
        return sort_by_next_column(model);
    }

    let next = match model.cluster.sort {
        PartitionRowOrder::WorstFirst => PartitionRowOrder::Name,
        PartitionRowOrder::Name => PartitionRowOrder::RecordsBehind,
        PartitionRowOrder::RecordsBehind => PartitionRowOrder::Rate,
        PartitionRowOrder::Rate => PartitionRowOrder::Topic,
        PartitionRowOrder::Topic => PartitionRowOrder::WorstFirst,
    };
    sort_by(model, next);
    Vec::new()
}

/// Changes the order. The selected row stays visible at its new place. If the user has selected
/// none, a list that scrolls starts at its top.
pub(crate) fn sort_by(model: &mut Model, sort: PartitionRowOrder) {
    model.cluster.sort = sort;
    model.cluster.list.is_index_pending = true;

    let scrolls = model.view.user_totals().partitions as usize > table_capacity(model);
    if scrolls && !model.cluster.list.is_selection_requested {
        model.cluster.list.select_index(0, None);
        model.cluster.list.first = 0;
    }
}

/// Gives all rows to partitions, or takes them back.
pub(super) fn toggle_dense_layout(model: &mut Model) -> Vec<Cmd> {
    model.cluster.dense = !model.cluster.dense;
    model.keep_selection_in_view();
    Vec::new()
}

/// Starts the demo workload. In a cluster that has only other topics, the first press shows what it
/// would do.
pub(super) fn start_demo_workload(model: &mut Model) -> Vec<Cmd> {
    let is_demo_topic =
        |row: &PartitionRow| DEMO_TOPICS.iter().any(|(topic, _)| *topic == &*row.name.topic);
    if model.shows_welcome_page() || model.view.rows.rows.iter().any(is_demo_topic) {
        return vec![Cmd::Run("demo".into())];
    }
    changes::preview_or_run(model, "d", "demo".into(), true)
}

/// Shows the row of the internal topics, or hides it.
pub(super) fn toggle_internal_topics(model: &mut Model) -> Vec<Cmd> {
    let cluster = &mut model.cluster;
    cluster.shows_internal = !cluster.shows_internal;

    // A row that is selected or expanded stays.
    if !cluster.shows_internal {
        cluster.expanded_topics.retain(|topic| !kafkarium_view::is_internal(topic));
        if cluster.list.selected.as_ref().is_some_and(PartitionName::is_internal) {
            select_row(model, 0);
        }
    }
    Vec::new()
}

/// A click on a broker, or on a row of the table.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let Position { x, y } = click.at;
    let layout = ClusterLayout::new(model, &view, frame);
    let is_below_table = layout.scene.contains(click.at);
    let scene = match model.scene(&view, frame) {
        None if is_below_table => scene::below_table(model, &view, layout.scene),
        scene => scene,
    };

    if scene.is_some() || layout.brokers.union(layout.controllers).contains(click.at) {
        let broker = match scene {
            Some(scene) => scene.broker_at(click.at),
            None if y < layout.brokers.y => {
                controller_row::controller_at(layout.controllers, &view, x)
            }
            None => layout.broker_at(x),
        };

        model.cluster.broker = Some(broker?);
        model.cluster.focus_partitions();
        return Some(if click.is_double {
            press_key(model, "x")
        } else {
            changes::request_clicked_broker_forecast(model)
        });
    }

    if !layout.table.contains(click.at) {
        return None;
    }
    let mut visible = layout.visible_rows(model.cluster.list.first, view.rows.total);
    select_row(model, visible.nth((y - layout.table.y).into())?);

    if let Some(broker) = layout.broker_at(x).filter(|broker| model.cluster.broker != Some(*broker))
    {
        model.cluster.broker = Some(broker);
        return Some(changes::request_broker_forecast(model));
    }
    Some(if click.is_double { press_key(model, "↵") } else { Vec::new() })
}

/// A new view: the selection stays with its name.
pub(super) fn on_new_view(model: &mut Model) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let rows = &view.rows;
    let is_known = |id| view.nodes().any(|card| card.id == id);
    if !model.cluster.broker.is_some_and(is_known) {
        model.selection.is_displaced |= model.cluster.broker.is_some();
        model.cluster.broker = view.brokers.first().map(|card| card.id);
    }

    names::measure(model, &view);
    let lagging = &mut model.cluster.lagging_brokers;
    lagging.retain(|_, at_ms| (*at_ms..*at_ms + LAG_COLUMN_HOLD_MS).contains(&view.at_ms));
    lagging.extend(brokers_with_lag(&view).into_iter().map(|broker| (broker, view.at_ms)));

    deselect_internal_default(model);
    let mut candidates =
        (rows.first..).zip(&rows.rows).filter(|(_, row)| &*row.name.topic != SCHEMAS_TOPIC);
    let is_first_selection = model.cluster.list.selected.is_none() && model.cluster.list.index == 0;
    if is_first_selection {
        // Other screens need a partition.
        let partitions = candidates.clone().filter(|(_, row)| !row.name.is_all_of_topic());
        model.cluster.list.index =
            partitions.min_by_key(|(_, row)| row.severity).map_or(0, |(index, _)| index);
    }

    // A view that is older than the selection has the index of another row.
    let selected_index = highlighted_index(model).or(rows.selected_index);
    let is_gone = model.cluster.list.current().is_some() && selected_index.is_none();
    if is_gone && model.screen == Screen::Partition {
        // The Partition screen reports itself that the partition does not exist, and must not show
        // another one.
    } else if is_gone && let Some(topic_row) = selected_folded_topic(model) {
        // Its topic has a single row again.
        model.cluster.list.select_item(topic_row);
    } else {
        if is_gone {
            move_index_to_topic_row(model);
        }
        let item_at = |index| partition_at_index(&view, index);
        if model.cluster.list.sync_selection_index(rows.total, selected_index, item_at) {
            model.keep_selection_in_view();
        }
    }

    if model.cluster.list.current().is_some_and(|name| &*name.topic == SCHEMAS_TOPIC) {
        let other = candidates.find(|(_, row)| !row.name.is_internal());
        model.cluster.list.replace_default(other.map(|(index, row)| (index, row.name.clone())));
    }

    if is_first_selection {
        model.cluster.first_selection = model.cluster.list.selected.clone();
    }
    prefer_main_demo_topic(model);
    keep_selected_topic_open(model);
    select_first_sorted_group(model);

    if view.group_summaries.is_some()
        && let Some(layout) = current_layout(model)
    {
        // Topics were collapsed or deleted.
        model.cluster.list.first =
            model.cluster.list.first.min(rows.total.saturating_sub(layout.table.height.into()));
    }
    Vec::new()
}

/// Lets the screen choose again if it has selected the row of the internal topics by itself, and a
/// user's topic has appeared since. A selected row is never hidden, so it would stay for good.
fn deselect_internal_default(model: &mut Model) {
    let cluster = &mut model.cluster;
    let Some(selected) = cluster.list.current() else { return };
    let is_collapsed_internal = selected.is_internal()
        && selected.is_all_of_topic()
        && !cluster.expanded_topics.contains(&selected.topic);
    if !is_collapsed_internal || model.screen != Screen::Cluster || !model.overlays.is_empty() {
        return;
    }

    let mut names = model.view.rows.rows.iter().map(|row| &row.name);
    if names.any(|name| !name.is_internal() && &*name.topic != SCHEMAS_TOPIC) {
        cluster.list.replace_default(None);
    }
}

/// Moves the selection among the groups to the top of a new order, because a view has only the
/// first groups. A group that the user has clicked stays selected if it is among them.
fn select_first_sorted_group(model: &mut Model) {
    if std::mem::take(&mut model.cluster.groups.is_item_pending)
        && let Some(ClientRow::Group(name)) = &mut model.cluster.client_row
        && let Some(first) = client_rows::groups(&model.view).first()
    {
        *name = Arc::clone(&first.row.name);
    }
}

/// A partition disappears with all rows of its topic, so its neighbour is in the row that the topic
/// had.
fn move_index_to_topic_row(model: &mut Model) {
    let cluster = &mut model.cluster;
    let Some(name) = cluster.list.current() else { return };
    let is_below_topic = cluster.sort == PartitionRowOrder::Topic
        && cluster.list.filter.is_empty()
        && cluster.visited_topics.contains(&name.topic);

    if is_below_topic && let Ok(partition) = usize::try_from(name.partition) {
        cluster.list.index = cluster.list.index.saturating_sub(partition + 1);
    }
}

/// Moves the first selection from another topic of the demo to its main one, unless that is in a
/// better state. The topics appear and get their leaders one by one, so it waits until the user
/// selects something.
fn prefer_main_demo_topic(model: &mut Model) {
    let Some(first) = model.cluster.first_selection.take() else { return };
    let is_other_demo_topic =
        DEMO_TOPICS.iter().any(|(topic, _)| *topic == &*first.topic && *topic != DEMO_MAIN_TOPIC);
    let is_untouched =
        model.cluster.list.selected.as_ref() == Some(&first) && !model.cluster.is_chosen;
    if !is_other_demo_topic
        || !is_untouched
        || model.screen != Screen::Cluster
        || !model.overlays.is_empty()
    {
        return;
    }

    let row_of = |topic: &str| model.view.rows.rows.iter().find(|row| &*row.name.topic == topic);
    // It must not push the other topics off the screen.
    let main = row_of(DEMO_MAIN_TOPIC)
        .filter(|row| (row.folded.partitions as usize) < table_capacity(model));
    if main.zip(row_of(&first.topic)).is_some_and(|(main, other)| main.severity <= other.severity) {
        model.cluster.list.select_item(PartitionName::new(DEMO_MAIN_TOPIC, 0));
        model.cluster.visited_topics.clear();
    } else {
        model.cluster.first_selection = Some(first);
    }
}

/// Keeps the topic of the selected partition expanded. It stays so when the selection leaves it, so
/// that no row moves, until another selected topic needs its rows.
fn keep_selected_topic_open(model: &mut Model) {
    let is_overfull = requested_row_count(model, &model.view) > table_capacity(model);
    let cluster = &mut model.cluster;
    // A search expands every topic that it finds.
    if model.screen != Screen::Cluster || !cluster.list.filter.is_empty() {
        return;
    }

    cluster
        .visited_topics
        .retain(|topic| model.view.rows.rows.iter().any(|row| row.name.topic == *topic));

    if let Some(name) =
        cluster.list.selected.clone().filter(|name| !name.is_all_of_topic() && !name.is_internal())
    {
        if is_overfull && cluster.visited_topics.iter().any(|topic| *topic != name.topic) {
            cluster.visited_topics.clear();
            cluster.list.is_index_pending = true;
        }
        cluster.visited_topics.insert(name.topic);
    }
}

/// Collapses the topics that the user has expanded. A selection within one of them moves to its
/// row.
fn collapse_topics(model: &mut Model) {
    let cluster = &mut model.cluster;
    let selected_topic = cluster.list.selected.as_ref().map(|name| Arc::clone(&name.topic));
    if let Some(topic) =
        selected_topic.as_ref().filter(|topic| cluster.expanded_topics.contains(*topic))
    {
        cluster.list.select_item(PartitionName::all_of_topic(topic));
    }
    let expanded = std::mem::take(&mut cluster.expanded_topics);
    cluster
        .visited_topics
        .retain(|topic| Some(topic) == selected_topic.as_ref() && !expanded.contains(topic));
    cluster.list.is_index_pending = true;
}

/// The row of the topic, if the selected partition has no row of its own.
fn selected_folded_topic(model: &Model) -> Option<PartitionName> {
    let name = model
        .cluster
        .list
        .selected
        .as_ref()
        .filter(|name| name.is_internal() && !name.is_all_of_topic())?;
    let is_folded = model.cluster.list.filter.is_empty()
        && !model.cluster.expanded_topics.contains(&name.topic);
    is_folded.then(|| PartitionName::all_of_topic(&name.topic))
}
