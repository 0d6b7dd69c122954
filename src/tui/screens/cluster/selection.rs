//! What is highlighted on the Cluster screen, and the actions that follow from it.
//!
//! Invariant: while a row below the table has the focus, no key acts on the table's selection,
//! which is not highlighted then.

use super::client_commands::selected_client;
use super::client_rows::{self, groups as listed_groups};
use super::layout::current_layout;
use super::lists::selectable_client_rows;
use super::own_clients;
use super::state::ClientRow;
use crate::list::scroll_offset_for;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::menu::Actions;
use crate::screen::Screen;
use crate::screens::{application, groups, partition};
use crate::selection::{SelectedItem, broker_item};
use crate::update::changes;
use crate::update::toasts::show_refusal;
use kafkarium_view::{
    ExplanationSubject, PartitionName, PartitionRow, ProducerSummary, TopicRowSummary,
};
use std::mem::discriminant;
use std::sync::Arc;

/// The index of the row of the selected partition, or else of its topic, if the view has one.
pub(super) fn highlighted_index(model: &Model) -> Option<usize> {
    let name = model.cluster.list.current()?;
    let window = &model.view.rows;
    // All internal topics share one row.
    let is_its_topic = |row: &PartitionRow| {
        let is_same =
            row.name.topic == name.topic || (row.name.is_internal() && name.is_internal());
        let stands_for_it =
            |summary: &TopicRowSummary| !summary.is_expanded || name.is_all_of_topic();
        is_same && row.summary.as_ref().is_some_and(stands_for_it)
    };

    let own = window.rows.iter().position(|row| row.name == *name);
    Some(window.first + own.or_else(|| window.rows.iter().position(is_its_topic))?)
}

/// The partition or topic that keys act on: the selected one, if the screen shows it as that.
pub(crate) fn selected_partition(model: &Model) -> Option<&PartitionName> {
    let name = model.cluster.list.current()?;
    let is_shown = match model.screen {
        Screen::Cluster if model.cluster.shows_scene => !name.is_internal(),
        Screen::Cluster => {
            model.cluster.focused_client_row().is_none() && highlighted_index(model).is_some()
        }
        Screen::Partition => partition::selected_detail(model).is_some(),
        _ => true,
    };
    is_shown.then_some(name)
}

/// The first topic of the highlighted client or group.
pub(crate) fn topic_of_client_row(model: &Model) -> Option<Arc<str>> {
    let group = match model.cluster.focused_client_row()? {
        ClientRow::Load(_) => {
            return selected_client(model)?.topics.first().map(|topic| topic.as_str().into());
        }
        ClientRow::Producer(name) => return find_producer(model, name)?.topics.first().cloned(),
        ClientRow::Consumer(_) => selected_client(model)?.group.as_ref()?,
        ClientRow::Group(name) => name,
        ClientRow::Error(_) => return None,
    };
    listed_groups(&model.view).iter().find(|one| one.row.name == *group)?.topics.first().cloned()
}

fn find_producer<'a>(model: &'a Model, name: &str) -> Option<&'a ProducerSummary> {
    model.view.client_activity.producers.iter().find(|producer| *producer.application == *name)
}

/// What `w` explains for the highlighted client or group: the errors, if it has had one lately.
pub(crate) fn client_subject(model: &Model) -> Option<ExplanationSubject> {
    let row = model.cluster.focused_client_row()?;
    let items = client_rows::items(model, &model.view, model.displayed_layout()?);
    let item = items.iter().find(|item| item.row() == *row);

    Some(match (item.and_then(|item| item.errors(&model.view).next()), row) {
        (Some(error), _) => ExplanationSubject::ClientError(error.key.clone()),
        (None, ClientRow::Group(name)) => ExplanationSubject::Group(Arc::clone(name)),
        (None, ClientRow::Load(name) | ClientRow::Producer(name)) => {
            ExplanationSubject::Application(Arc::clone(name))
        }
        (None, ClientRow::Consumer(_)) => {
            ExplanationSubject::Group(selected_client(model)?.group.clone()?)
        }
        (None, ClientRow::Error(_)) => ExplanationSubject::Headline,
    })
}

/// The commands on the highlighted client or group, or else on the broker and the partition.
pub(super) fn actions(model: &Model) -> Actions {
    match (selected_client(model), model.cluster.focused_client_row()) {
        (Some(client), _) => own_clients::actions(client),
        (None, Some(ClientRow::Group(name))) => groups::group_actions(name),
        (None, Some(ClientRow::Producer(name))) => {
            let client_ids = find_producer(model, name).into_iter().flat_map(|one| &one.client_ids);
            application::client_actions(&model.view, name, client_ids)
        }
        (None, _) => changes::broker_and_partition_actions(model),
    }
}

/// Deletes the highlighted topic or group, after a confirmation.
pub(super) fn delete_selected(model: &mut Model) -> Vec<Cmd> {
    match model.cluster.focused_client_row() {
        None => changes::delete_topic(model),
        Some(ClientRow::Group(name)) => vec![Cmd::Run(groups::delete_command(name))],
        Some(_) => show_refusal(model, "Select a topic or a group to delete it."),
    }
}

/// Keeps the selection on a visible row, whatever has changed the rows or the room for them.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    if let Some(layout) = current_layout(model) {
        resolve_client_row(model);

        let index = highlighted_index(model).unwrap_or(model.cluster.list.index);
        let list = &mut model.cluster.list;
        list.first = scroll_offset_for(list.first, index, layout.table.height.max(1).into());
    }

    let named = |kind, name: &Arc<str>| SelectedItem::Named(kind, Arc::clone(name));
    let row = match model.cluster.focused_client_row() {
        // The client takes the keys of the broker.
        Some(ClientRow::Load(name) | ClientRow::Consumer(name)) => {
            return vec![named("client", name)];
        }
        Some(ClientRow::Group(name)) => Some(named("group", name)),
        Some(ClientRow::Producer(name)) => Some(named("producer", name)),
        Some(ClientRow::Error(_)) => None,
        None => model.cluster.list.current().map(|name| named("topic", &name.topic)),
    };
    row.into_iter().chain(broker_item(model)).collect()
}

/// Replaces a client, group or error that has disappeared by its neighbour. If the list is empty or
/// has no room, the table gets the focus.
fn resolve_client_row(model: &mut Model) {
    let Some(selected) = model.cluster.focused_client_row() else { return };
    // The view of another screen has only the built-in clients.
    let is_built_in = matches!(selected, ClientRow::Load(_) | ClientRow::Consumer(_));
    if model.view.group_summaries.is_none() && !is_built_in {
        return;
    }

    let rows = selectable_client_rows(model);
    let neighbour = model.cluster.client_index.min(rows.len().saturating_sub(1));
    let index = rows.iter().position(|row| row == selected).unwrap_or(neighbour);

    // On a row of another kind, the same key has another target: `K` on a group kills the broker.
    model.selection.is_displaced |=
        rows.get(index).map(discriminant) != Some(discriminant(selected));
    model.cluster.client_index = index;
    model.cluster.client_row = rows.into_iter().nth(index);

    if model.cluster.client_row.is_none() {
        model.cluster.focus_partitions();
    }
}
