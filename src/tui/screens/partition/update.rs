//! Keys and mouse of the Partition screen: the partition, the replica, and the range of offsets.
//!
//! Invariants: the selected partition and broker are those of the Cluster screen. The start and the
//! scale of the axis are computed from the newest view, once for each.

use super::layout::{current_layout, selected_replica_index};
use super::state::PartitionScreen;
use super::tables::PANES;
use super::view::{self, PartitionClickTarget};
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::model::Model;
use crate::msg::Cmd;
use crate::screen::Screen;
use crate::screens::{MouseClick, MouseWheel};
use crate::selection::{SelectedItem, broker_item};
use crate::update::actions::open_palette;
use crate::update::changes;
use crate::update::toasts::dismiss_notices;
use crate::widgets::offset_axis;
use kafkarium_command::{Command, ConsoleCommand, PartitionArg};
use kafkarium_view::{BrokerId, PartitionDetailRequest, PartitionDetailView, PartitionName};
use std::sync::Arc;

/// The cells of a single record: its border and the last digits of its offset.
const SINGLE_CELLS: u16 = 4;

/// The details of the selected partition, if the view has them.
pub(crate) fn selected_detail(model: &Model) -> Option<&PartitionDetailView> {
    let detail = model.view.partition_detail.as_deref()?;
    (model.cluster.list.current() == Some(&detail.name)).then_some(detail)
}

/// The broker of the highlighted replica.
pub(crate) fn selected_replica(model: &Model) -> Option<BrokerId> {
    let detail = selected_detail(model)?;
    Some(detail.replicas[selected_replica_index(model, detail)?].broker)
}

/// A key of movement: to the next partition, another replica, or along the offsets.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    match to {
        SelectionMove::Left | SelectionMove::Right => {
            select_adjacent_partition(model, to == SelectionMove::Right)
        }
        SelectionMove::Up | SelectionMove::Down => return move_replica_selection(model, to),
        SelectionMove::PageUp | SelectionMove::PageDown => {
            scroll_offset_axis(model, to == SelectionMove::PageDown, 2)
        }
        SelectionMove::First => {
            let replicas = model.view.partition_detail.iter().flat_map(|detail| &detail.replicas);
            let log_start = replicas.map(|replica| replica.log_start).min().unwrap_or(0);
            go_to_offset(model, log_start);
        }
        SelectionMove::Last => follow_log_end(model),
    }
    Vec::new()
}

/// Opens the prompt for the first offset.
pub(super) fn prompt_offset(model: &mut Model) -> Vec<Cmd> {
    match &model.cluster.list.selected {
        Some(name) => open_palette(model, &format!("xray {name} --offset ")),
        None => Vec::new(),
    }
}

/// Opens the filter of the list, to find another partition.
pub(super) fn open_partition_filter(model: &mut Model) -> Vec<Cmd> {
    model.screen = Screen::Cluster;
    model.cluster.close_page();
    vec![Cmd::Press("/")]
}

/// Shows another table first, `by` further.
pub(super) fn cycle_tables(model: &mut Model, by: u8) -> Vec<Cmd> {
    model.partition.pane = (model.partition.pane + by) % PANES;
    Vec::new()
}

/// One step up: ends a replayed truncation, then opens the partitions.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if !dismiss_notices(model) && model.partition.replay_since_ms.take().is_none() {
        model.screen = Screen::Cluster;
        model.cluster.list.is_index_pending = true;
        model.keep_selection_in_view();
    }
    Vec::new()
}

/// Opens the screen for the selected partition.
pub(crate) fn open(model: &mut Model) -> Vec<Cmd> {
    if let Some(name) = &mut model.cluster.list.selected {
        name.partition = name.partition.max(0);
        // When the user goes back, the list has a row for it.
        model.cluster.expanded_topics.extend(name.is_internal().then(|| Arc::clone(&name.topic)));
    }
    model.screen = Screen::Partition;
    model.partition.replica_index = 0;
    model.cluster.focus_partitions();
    model.filter_input = None;
    model.pending_confirm = None;
    follow_log_end(model);
    Vec::new()
}

/// Opens a partition, at an offset.
pub(crate) fn open_at_offset(model: &mut Model, name: Option<PartitionName>, offset: Option<i64>) {
    if let Some(name) = name {
        model.cluster.list.filter.clear();
        select_partition(model, name);
    }
    open(model);
    if let Some(offset) = offset {
        go_to_offset(model, offset);
    }
}

/// Asks the cluster for the records in the replicas of the selected partition.
pub(crate) fn print_records(model: &mut Model, offset: Option<i64>) -> Vec<Cmd> {
    // The row of a topic stands for its first partition.
    let partition = model.cluster.list.selected.as_ref().map(|name| PartitionArg {
        topic: name.topic.to_string(),
        partition: name.partition.max(0),
    });
    let command = Command::Console(ConsoleCommand::Xray { partition, offset, records: true });
    vec![Cmd::Submit(command.to_string())]
}

fn select_partition(model: &mut Model, name: PartitionName) {
    model.cluster.focus_partitions();
    model.cluster.list.select_item(name);
    model.partition.replay_since_ms = None;
    follow_log_end(model);
}

fn select_adjacent_partition(model: &mut Model, is_next: bool) {
    let beside = model
        .view
        .partition_detail
        .as_ref()
        .and_then(|detail| if is_next { detail.next.clone() } else { detail.previous.clone() });
    if let Some(name) = beside {
        select_partition(model, name);
    }
}

fn move_replica_selection(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let Some(detail) =
        view.partition_detail.as_deref().filter(|detail| !detail.replicas.is_empty())
    else {
        return Vec::new();
    };
    let next = selected_replica_index(model, detail)
        .map_or(0, |index| to.target_index(index, detail.replicas.len(), 1));
    model.cluster.broker = Some(detail.replicas[next].broker);
    changes::request_broker_forecast(model)
}

fn follow_log_end(model: &mut Model) {
    model.partition.pinned = None;
    update_axis(model);
}

fn go_to_offset(model: &mut Model, offset: i64) {
    model.partition.pinned = Some(offset.max(0));
    update_axis(model);
}

/// Moves the axis by its length divided by `divisor`.
fn scroll_offset_axis(model: &mut Model, is_forward: bool, divisor: u64) {
    let cells_per_record = if model.partition.shows_single_records { SINGLE_CELLS } else { 1 };
    let length = model
        .partition
        .per_cell
        .max(1)
        .saturating_mul(u64::from((model.partition.cells / cells_per_record).max(4)));
    let by = i64::try_from(length / divisor).unwrap_or(i64::MAX / 4).max(1);

    let from = model.partition.from;
    let to = if is_forward { from.saturating_add(by) } else { from.saturating_sub(by).max(0) };

    let end = model.view.partition_detail.as_deref().map_or(0, offset_axis::max_log_end);
    let axis_end = to.saturating_add(i64::try_from(length).unwrap_or(i64::MAX / 4));
    if is_forward && axis_end > end { follow_log_end(model) } else { go_to_offset(model, to) }
}

/// Zooms: single records first, then more and more offsets per cell, then the automatic scale.
pub(super) fn cycle_zoom(model: &mut Model) -> Vec<Cmd> {
    let cells = u64::from(model.partition.cells.max(4));
    let log_end = model.view.partition_detail.as_deref().map_or(0, offset_axis::max_log_end);
    let per_cell_max = (u64::try_from(log_end).unwrap_or(0) / cells).max(1) * 4;

    let zoom = model.partition.zoom;
    let was_single = std::mem::replace(&mut model.partition.shows_single_records, zoom.is_none());
    model.partition.zoom = match zoom {
        None => Some(1),
        Some(_) if was_single => Some(1),
        Some(step) => offset_axis::zoom_out(step, per_cell_max),
    };
    update_axis(model);
    Vec::new()
}

fn step_zoom(model: &mut Model, is_closer: bool) {
    let per_cell = model.partition.per_cell.max(1);
    let was_single =
        std::mem::replace(&mut model.partition.shows_single_records, is_closer && per_cell == 1);
    model.partition.zoom = match is_closer {
        true => Some(offset_axis::zoom_in(per_cell)),
        false if was_single => Some(1),
        false => offset_axis::zoom_out(per_cell, u64::MAX).or(Some(per_cell)),
    };
    update_axis(model);
}

/// Replays the last truncation, from its first step.
pub(super) fn replay_truncation(model: &mut Model) -> Vec<Cmd> {
    let has_one =
        model.view.partition_detail.as_ref().is_some_and(|detail| detail.truncation.is_some());
    model.partition.replay_since_ms = has_one.then_some(model.now_ms);
    Vec::new()
}

/// A new view: the axis follows.
pub(crate) fn on_view(model: &mut Model) -> Vec<Cmd> {
    if model.displayed_screen() == Screen::Partition {
        update_axis(model);
    }
    Vec::new()
}

/// Computes the start of the axis and the offsets per cell.
pub(crate) fn update_axis(model: &mut Model) {
    let view = Arc::clone(&model.view);
    let (Some(detail), Some(frame)) = (view.partition_detail.as_deref(), model.displayed_layout())
    else {
        return;
    };
    if model.cluster.list.selected.as_ref() != Some(&detail.name) {
        return;
    }

    let cells = current_layout(model, detail, frame).cells;
    model.partition.cells = cells;
    model.partition.per_cell = match model.partition.zoom {
        Some(zoom) => zoom,
        // A lesson writes only a few records in each step, so the log needs no room to grow.
        None if frame.is_lesson_view && offset_axis::is_short_log(detail, cells) => 1,
        None => offset_axis::auto_offsets_per_cell(detail, cells, model.partition.per_cell),
    };

    let is_automatic = model.partition.zoom.is_none() && model.partition.pinned.is_none();
    model.partition.cells_per_offset = match model.partition.shows_single_records {
        true => SINGLE_CELLS,
        false if is_automatic => {
            offset_axis::auto_cells_per_offset(detail, cells, model.partition.per_cell)
        }
        false => 1,
    };

    let in_view = if model.partition.shows_single_records { cells / SINGLE_CELLS } else { cells };
    model.partition.from = match model.partition.pinned {
        Some(from) => from,
        None => offset_axis::start_offset_when_following(detail, in_view, model.partition.per_cell),
    };
}

/// The wheel scrolls the offsets; with Ctrl it changes the scale.
pub(super) fn on_wheel(model: &mut Model, _: ScreenLayout, wheel: MouseWheel) -> Vec<Cmd> {
    if wheel.with_control {
        step_zoom(model, wheel.is_up)
    } else {
        scroll_offset_axis(model, !wheel.is_up, 8)
    }
    Vec::new()
}

/// Handles a click.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let detail = view.partition_detail.as_deref()?;
    match view::hit_test(model, detail, frame, click.at) {
        PartitionClickTarget::Replica(broker) => {
            model.cluster.broker = Some(broker);
            Some(if click.is_double {
                vec![Cmd::Press("x")]
            } else {
                changes::request_broker_forecast(model)
            })
        }
        PartitionClickTarget::Truncation => Some(replay_truncation(model)),
        PartitionClickTarget::Tables => Some(cycle_tables(model, 1)),
        PartitionClickTarget::Nothing => None,
    }
}

/// The visible range of offsets.
pub(super) fn detail_request(model: &Model) -> Option<PartitionDetailRequest> {
    let partition = model.cluster.list.selected.clone().filter(|name| !name.is_all_of_topic())?;
    let PartitionScreen { from, per_cell, cells, .. } = model.partition;
    let length = i64::try_from(per_cell.saturating_mul(u64::from(cells))).unwrap_or(i64::MAX);
    Some(PartitionDetailRequest { partition, from, to: from.saturating_add(length) })
}

/// Keeps the selection on a replica: if the selected broker has none, on the one in its row.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    let Some(detail) = selected_detail(model) else { return Vec::new() };
    let topic = SelectedItem::Named("topic", Arc::clone(&detail.name.topic));
    let last = detail.replicas.len().saturating_sub(1);
    let index =
        selected_replica_index(model, detail).unwrap_or(model.partition.replica_index.min(last));

    if let Some(replica) = detail.replicas.get(index) {
        model.cluster.broker = Some(replica.broker);
        model.partition.replica_index = index;
    }
    [topic].into_iter().chain(broker_item(model)).collect()
}
