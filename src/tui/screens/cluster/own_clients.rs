//! The actions on the loads and consumers that the console has started.

use super::client_commands::{ClientAction, client_command_line, selected_client};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::forms::load_rate::load_rate_form;
use crate::overlays::menu::{Actions, MenuItem};
use crate::update::actions::open_form;
use crate::update::changes;
use crate::update::toasts::show_refusal;
use kafkarium_view::OwnClient;

pub(super) fn stop_selected(model: &mut Model) -> Vec<Cmd> {
    let Some(client) = selected_client(model) else { return Vec::new() };
    changes::run_unless_displaced(model, "Q", client_command_line(client, ClientAction::Stop))
}

pub(super) fn open_rate_form(model: &mut Model) -> Vec<Cmd> {
    match selected_client(model).and_then(load_rate_form) {
        Some(form) => open_form(model, form),
        None => show_refusal(model, "Select a load to change its rate."),
    }
}

/// The commands on a client.
pub(crate) fn actions(client: &OwnClient) -> Actions {
    if client.group.is_some() {
        return changes::consumer_actions(&client.name);
    }

    let item = |key, text, note, action| {
        MenuItem::command(key, text, note, client_command_line(client, action))
    };
    let items = vec![
        item('Q', "stop", "it waits for the records in flight", ClientAction::Stop),
        match client.is_paused {
            true => item('S', "resume", "it writes again", ClientAction::Resume),
            false => item('S', "suspend", "it sends no new records", ClientAction::Suspend),
        },
        item('K', "kill", "records in flight get no acknowledgement", ClientAction::Kill),
    ];
    Actions { title: format!("Load {}", client.name), items }
}
