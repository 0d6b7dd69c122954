//! Keys of the list of events, and its request.

use super::EventListPage;
use crate::headline::sentence::HeadlineSeverity;
use crate::list::{ListSpec, ListState};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::screen::Screen;
use crate::update::time::show_event;
use crate::update::toasts::{dismiss_notices, show_toast};
use kafkarium_view::{
    ClusterView, EventList, EventListRequest, ExplanationSubject, TimelineEvent, ViewRequest,
};
use std::sync::Arc;

pub(super) static EVENTS: ListSpec = ListSpec {
    cursor: |model| Some(&mut *model.cluster.event_list.as_mut()?.list),
    select: |model, index| {
        let event = model.view.event_list.as_deref().and_then(|events| event_at(events, index));
        let id = event.map(|event| event.id);
        if let Some(page) = &mut model.cluster.event_list {
            page.list.select_index(index, id);
        }
        Vec::new()
    },
};

/// The event at an index of the whole list, if the window has it.
fn event_at(events: &EventList, index: usize) -> Option<&TimelineEvent> {
    events.rows.get(index.checked_sub(events.first_row)?)
}

/// Opens the list, with the event selected that the timeline has selected.
pub(crate) fn open(model: &mut Model, filter: &str) -> Vec<Cmd> {
    let opened_from = model.event_list_page().map_or(model.screen, |page| page.opened_from);
    let mut list = ListState::default();
    list.set_filter(filter);
    if let Some(id) = model.cluster.event {
        list.select_item(id);
    }

    model.screen = Screen::Cluster;
    model.cluster.focus_partitions();
    model.cluster.event_list = Some(EventListPage { list, opened_from });
    Vec::new()
}

/// Removes the messages, else the filter, and else closes the list.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    if let Some(page) = model.cluster.event_list.take_if(|page| !page.list.clear_filter()) {
        model.screen = page.opened_from;
    }
    Vec::new()
}

pub(super) fn add_to_request(model: &Model, request: &mut ViewRequest) {
    let Some(EventListPage { list, .. }) = model.event_list_page() else { return };
    let row_count = model.window_rows();
    let total = model.view.event_list.as_ref().map_or(usize::MAX, |events| events.total);

    request.event_list = Some(EventListRequest {
        filter: list.filter.clone(),
        first_row: list.window_start(row_count, total),
        row_count,
        selected: list.current().copied(),
        conceals_causes: model.view.lesson.as_ref().is_some_and(|one| one.conceals_cause()),
    });
}

/// Follows a new view. Another screen closes the list.
pub(crate) fn sync_with_view(model: &mut Model) {
    if model.screen != Screen::Cluster {
        model.cluster.event_list = None;
    }
    let view = Arc::clone(&model.view);
    let (Some(page), Some(events)) = (&mut model.cluster.event_list, &view.event_list) else {
        return;
    };

    if !page.list.is_selection_requested {
        page.list.replace_default(event_at(events, 0).map(|newest| (0, newest.id)));
        return;
    }
    let ids = Vec::from_iter(events.rows.iter().map(|event| &event.id));
    let selected = events.selected.as_ref().map(|(index, event)| (*index, &event.id));
    page.list.sync_window(events.total, (events.first_row, &ids), selected);
}

/// The selected event, if the view has it.
pub(super) fn selected_event(model: &Model) -> Option<&TimelineEvent> {
    let id = *model.event_list_page()?.list.current()?;
    let events = model.view.event_list.as_deref()?;
    let outside_of_window = events.selected.iter().map(|(_, event)| event);
    events.rows.iter().chain(outside_of_window).find(|event| event.id == id)
}

/// Whether the moment of an event is recorded, or the cluster can be rewound to it.
pub(super) fn can_go_to(view: &ClusterView, event: &TimelineEvent) -> bool {
    if view.host.can.recall {
        view.recorded.is_some_and(|recorded| recorded.first_ms <= event.at_ms)
    } else {
        view.host.can.rewind
    }
}

/// Closes the list, and shows the cluster at the moment of the selected event.
pub(super) fn go_to_selected(model: &mut Model) -> Vec<Cmd> {
    let Some(event) = selected_event(model).cloned() else { return Vec::new() };
    if !can_go_to(&model.view, &event) {
        let title = "That moment is not recorded.".to_owned();
        show_toast(model, HeadlineSeverity::Notice, title, "w explains the event.".to_owned());
        return Vec::new();
    }

    // A lesson has no picture of another moment.
    let opened_from = model.cluster.event_list.take().map(|page| page.opened_from);
    model.screen = opened_from.filter(|screen| *screen != Screen::Learn).unwrap_or_default();
    show_event(model, &event)
}

pub(super) fn explain(model: &mut Model) -> Vec<Cmd> {
    if let Some(event) = selected_event(model) {
        model.overlays.push(Dialog::Explain(ExplanationSubject::Event(event.id), 0));
    }
    Vec::new()
}
