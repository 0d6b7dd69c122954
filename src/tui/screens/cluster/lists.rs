//! Connects the lists of the Cluster screen to the model: how a row of each is selected.

use super::layout::current_layout;
use super::state::ClientRow;
use super::{ClusterPane, own_clients};
use crate::list::ListSpec;
use crate::model::Model;
use kafkarium_view::{ClusterView, PartitionName, PartitionRow};
use std::sync::Arc;

pub(super) static PARTITIONS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.cluster.list),
    select: |model, index| {
        select_row(model, index);
        Vec::new()
    },
};

pub(super) static OWN_CLIENTS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.cluster.own_clients),
    select: |model, index| {
        select_client_row(model, own_clients::rows(model, &model.view).into_iter().nth(index));
        Vec::new()
    },
};

pub(super) static GROUPS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.cluster.groups),
    select: |model, index| {
        let group = model.view.group_summaries.as_ref().and_then(|groups| groups.rows.get(index));
        select_client_row(model, group.map(|group| ClientRow::Group(Arc::clone(&group.row.name))));
        Vec::new()
    },
};

pub(super) static ERRORS: ListSpec = ListSpec {
    cursor: |_| None,
    select: |model, index| {
        let error = model.view.health.client_errors.get(index);
        select_client_row(model, error.map(|error| ClientRow::Error(error.key.clone())));
        Vec::new()
    },
};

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

/// Selects a group or an error. Without one, the partitions get the keys.
pub(super) fn select_client_row(model: &mut Model, row: Option<ClientRow>) {
    model.cluster.focus_partitions();
    if row.is_some() {
        let clients = own_clients::rows(model, &model.view);
        model.cluster.own_clients.freeze_order(clients);
        model.cluster.pane = ClusterPane::Clients;
        model.cluster.client_row = row;
        model.selection.is_displaced = false;
    }
}
