//! Connects the lists of the Cluster screen to the model: how a row of each is selected.

use super::layout::{ClusterLayout, current_layout};
use super::state::ClientRow;
use super::{ClusterPane, client_rows};
use crate::list::ListSpec;
use crate::model::Model;
use kafkarium_view::{ClusterView, PartitionName, PartitionRow};

pub(super) static PARTITIONS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.cluster.list),
    select: |model, index| {
        select_row(model, index);
        Vec::new()
    },
};

pub(super) static CLIENTS: ListSpec = ListSpec {
    // Producers and groups each have an order of their own.
    cursor: |model| match model.cluster.focused_client_row() {
        Some(row) if row.is_producer() => Some(&mut model.cluster.producers),
        _ => Some(&mut model.cluster.groups),
    },
    select: |model, index| {
        select_client_row(model, selectable_client_rows(model).into_iter().nth(index));
        Vec::new()
    },
};

/// The rows of clients that keys move through; none if their list has no room.
pub(super) fn selectable_client_rows(model: &Model) -> Vec<ClientRow> {
    let Some(frame) = model.displayed_layout() else { return Vec::new() };
    if ClusterLayout::new(model, &model.view, frame).clients.is_empty() {
        return Vec::new();
    }
    client_rows::items(model, &model.view, frame).iter().map(|item| item.row()).collect()
}

impl Model {
    /// Moves the window of partitions so that the selection is visible.
    pub(crate) fn keep_selection_in_view(&mut self) {
        let Some(layout) = current_layout(self) else { return };
        self.cluster.list.first =
            self.cluster.list.window_start(layout.table.height.max(1).into(), self.view.rows.total);
    }
}

/// Selects the topic or partition at an index.
pub(super) fn select_row(model: &mut Model, index: usize) {
    model.cluster.focus_partitions();
    model.cluster.is_chosen = true;
    model.cluster.list.is_selection_requested = true;
    model.cluster.list.select_index(index, partition_at_index(&model.view, index));
    model.keep_selection_in_view();
}

/// The row at an index, if the view has it.
pub(super) fn row_at_index(view: &ClusterView, index: usize) -> Option<&PartitionRow> {
    view.rows.rows.get(index.checked_sub(view.rows.first)?)
}

pub(super) fn partition_at_index(view: &ClusterView, index: usize) -> Option<PartitionName> {
    row_at_index(view, index).map(|row| row.name.clone())
}

/// Selects a row of the clients. Without one, the partitions get the keys.
pub(super) fn select_client_row(model: &mut Model, row: Option<ClientRow>) {
    model.cluster.focus_partitions();
    if row.is_some() {
        let rows = selectable_client_rows(model);
        model.cluster.producers.freeze_order(rows);
        model.cluster.pane = ClusterPane::Clients;
        model.cluster.client_row = row;
        model.selection.is_displaced = false;
    }
}
