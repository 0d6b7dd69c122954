//! Keys of an application's page, its request, and the actions on an application.

use super::ApplicationPage;
use super::lines::page_lines;
use crate::list::{ListCursor, ListSpec};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::overlays::menu::{Actions, MenuItem};
use crate::screens::{cluster, groups};
use crate::selection::SelectedItem;
use crate::update::toasts::dismiss_notices;
use crate::widgets::timeline::TimeAxis;
use kafkarium_command::client_faults::ClientFaultCommand;
use kafkarium_command::{Command, ShowPipelineRecordsArgs};
use kafkarium_view::accounts::ApplicationRequest;
use kafkarium_view::{ClusterView, ExplanationSubject, ViewRequest};
use std::sync::Arc;

/// The most client ids that a menu has actions for.
const MENU_CLIENTS_MAX: usize = 4;

pub(super) static LINES: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.application_page_slot()?.as_mut()?.lines),
    select: |model, index| {
        if let Some(Some(page)) = model.application_page_slot() {
            page.lines.index = index;
        }
        Vec::new()
    },
};

/// Opens the page of an application in place of the Cluster screen or of Pipelines.
pub(crate) fn open(model: &mut Model, name: Arc<str>) -> Vec<Cmd> {
    if let Some(slot) = model.application_page_slot() {
        *slot = Some(ApplicationPage { name, lines: ListCursor::default() });
    }
    Vec::new()
}

/// Removes the messages, or else closes the page.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if !dismiss_notices(model)
        && let Some(slot) = model.application_page_slot()
    {
        *slot = None;
    }
    Vec::new()
}

pub(super) fn add_to_request(model: &Model, request: &mut ViewRequest) {
    let Some(page) = model.application_page() else { return };
    let columns = TimeAxis::new(model.area, &model.view).width().into();
    request.application = Some(ApplicationRequest { name: Arc::clone(&page.name), columns });

    // An attached host polls the members and offsets of groups while the graph is in view.
    if model.view.host.attached.is_some() {
        request.pipelines = Some(0);
    }
}

/// The group of the selected line, or else the application's first.
pub(super) fn selected_group(model: &Model) -> Option<Arc<str>> {
    let page = model.application_page()?;
    let data = page.data(&model.view)?;
    let lines = page_lines(data, model.area.width);

    let of_line = lines.get(page.lines.index).and_then(|line| line.group.as_ref());
    of_line.or(data.application.groups.first()).cloned()
}

pub(super) fn open_group(model: &mut Model) -> Vec<Cmd> {
    if let Some(group) = selected_group(model) {
        groups::show_group(model, group);
    }
    Vec::new()
}

pub(super) fn explain(model: &mut Model) -> Vec<Cmd> {
    if let Some(page) = model.application_page() {
        let about = ExplanationSubject::Application(Arc::clone(&page.name));
        model.overlays.push(Dialog::Explain(about, 0));
    }
    Vec::new()
}

/// Commands act on the application, whichever line is selected.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    let name = model.application_page().map(|page| Arc::clone(&page.name));
    Vec::from_iter(name.map(|name| SelectedItem::Named("application", name)))
}

/// The commands on the load with the application's name, or else on its producers.
pub(super) fn actions(model: &Model) -> Actions {
    let Some(page) = model.application_page() else { return Actions::default() };
    let mut own = model.view.own_clients.iter();
    if let Some(load) = own.find(|client| client.group.is_none() && client.name == page.name) {
        return cluster::own_client_actions(load);
    }

    let producer = page.data(&model.view).and_then(|data| data.accounts.producer.as_ref());
    client_actions(&model.view, &page.name, producer.iter().flat_map(|one| &one.client_ids))
}

/// The commands on an application that this program has not started, and on its clients.
pub(crate) fn client_actions<'a>(
    view: &ClusterView,
    application: &str,
    client_ids: impl IntoIterator<Item = &'a Arc<str>>,
) -> Actions {
    let item = |key, text: String, note: &str, command: Command| MenuItem {
        key,
        text,
        note: note.to_owned(),
        cmd: Cmd::Run(command.to_string()),
    };

    let name = Some(application.to_owned());
    let describe = Command::Pipelines { name, tapping: ShowPipelineRecordsArgs::default() };
    let mut items = vec![item(Some('i'), "describe".to_owned(), "its account as text", describe)];

    let has_faults = view.host.can.faults && view.host.attached.is_none();
    let client_ids = client_ids.into_iter().filter(|id| has_faults && !id.is_empty());
    for (index, id) in client_ids.take(MENU_CLIENTS_MAX).enumerate() {
        let requests = ClientFaultCommand::Requests { client: id.to_string() };
        let disconnect = ClientFaultCommand::Disconnect { client: id.to_string(), broker: None };
        items.push(item(
            (index == 0).then_some('r'),
            format!("requests of {id}"),
            "counted by API",
            Command::ClientFault(requests),
        ));
        items.push(item(
            (index == 0).then_some('D'),
            format!("disconnect {id}"),
            "all clients with this id connect again",
            Command::ClientFault(disconnect),
        ));
    }
    Actions { title: format!("Application {application}"), items }
}
