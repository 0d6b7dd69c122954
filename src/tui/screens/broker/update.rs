//! Keys of a broker's page, and its requests.
//!
//! Invariant: the page never shows the description of another broker, or of one that no longer
//! answers.

use super::lists::{lead_list, setting_list};
use super::state::{BrokerDescription, BrokerPage};
use crate::list::SelectionMove;
use crate::list::input::move_in_focused;
use crate::model::Model;
use crate::msg::Cmd;
use crate::screen::Screen;
use crate::selection::{SelectedItem, broker_item};
use crate::update::changes;
use crate::update::toasts::dismiss_notices;
use kafkarium_command::{BrokerCommand, Command, Reply};
use kafkarium_view::{BrokerId, BrokerState};

/// The interval between descriptions, in milliseconds. A change of the leaders shortens it.
const REFRESH_INTERVAL_MS: u64 = 30_000;
const AFTER_CHANGE_MS: u64 = 1_000;

/// Opens the page of the selected broker.
pub(crate) fn open(model: &mut Model) -> Vec<Cmd> {
    model.cluster.focus_partitions();
    model.cluster.broker_page = Some(BrokerPage::default());
    Vec::new()
}

/// Removes the messages, then a filter, and then closes the page.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    model
        .cluster
        .broker_page
        .take_if(|page| !page.leads.clear_filter() && !page.settings.clear_filter());
    Vec::new()
}

pub(super) fn switch_focus(model: &mut Model) -> Vec<Cmd> {
    if let Some(page) = &mut model.cluster.broker_page {
        page.is_settings_focused = !page.is_settings_focused;
    }
    Vec::new()
}

pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    if to.is_horizontal() {
        changes::select_adjacent_broker(model, to == SelectionMove::Right)
    } else {
        move_in_focused(model, to)
    }
}

fn describe_line(id: BrokerId) -> String {
    Command::Broker(BrokerCommand::Describe { id }).to_string()
}

/// Requests the description of the selected broker, if the page lacks a recent one.
pub(crate) fn request_if_due(model: &mut Model) -> Option<Cmd> {
    if model.screen != Screen::Cluster {
        return None;
    }
    let page = model.cluster.broker_page.as_mut()?;

    let card = model.view.brokers.iter().find(|card| Some(card.id) == model.cluster.broker);
    let is_present = model.past.is_none() && !model.view.host.is_replay();
    let Some(card) = card.filter(|card| card.state == BrokerState::Running && is_present) else {
        page.requested = None;
        page.description = None;
        return None;
    };

    match page.requested {
        Some((id, leaders, at_ms)) if id == card.id => {
            let is_settled = leaders == card.leaders && !matches!(page.description, Some(Err(_)));
            let interval_ms = if is_settled { REFRESH_INTERVAL_MS } else { AFTER_CHANGE_MS };
            if model.now_ms < at_ms + interval_ms {
                return None;
            }
        }
        _ => page.description = None,
    }

    page.requested = Some((card.id, card.leaders, model.now_ms));
    Some(Cmd::Query(describe_line(card.id)))
}

pub(crate) fn on_description(model: &mut Model, line: &str, reply: Reply) -> Vec<Cmd> {
    let is_requested =
        |page: &&mut BrokerPage| page.requested.is_some_and(|(id, ..)| describe_line(id) == line);
    let Some(page) = model.cluster.broker_page.as_mut().filter(is_requested) else {
        return Vec::new();
    };

    let mut description = match reply {
        Reply::Done { data, .. } => serde_json::from_value::<BrokerDescription>(data.into_value())
            .map_err(|error| error.to_string()),
        Reply::Failed { reason, .. } => Err(reason),
    };
    if let Ok(description) = &mut description {
        description.leads.sort_by_key(|led| kafkarium_view::is_internal(&led.topic));
        description.settings.sort_by_key(|setting| setting.source == "default");
    }
    page.description = Some(description);
    Vec::new()
}

/// Keeps the selection on the highlighted topic or setting. Commands act on the broker.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    match &mut model.cluster.broker_page {
        Some(page) if page.is_settings_focused => {
            let highlighted = setting_list(page).highlighted(|setting| setting.name.clone());
            page.settings.keep(highlighted);
        }
        Some(page) => {
            let highlighted = lead_list(page).highlighted(|led| led.topic.clone());
            page.leads.keep(highlighted);
        }
        None => {}
    }
    broker_item(model)
}
