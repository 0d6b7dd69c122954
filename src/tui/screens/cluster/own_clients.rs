//! The rows of the loads and consumers that the console has started, and their actions.
//!
//! ```text
//!  BUILT-IN CLIENT  ACTIVITY                           RATE
//!  demo             produces to 3 topics              200/s
//!  orders-app-1     consumes in group orders-app  suspended
//! ```

use super::client_commands::{
    ClientAction, client_command_line, is_client_suspended, selected_client,
};
use super::state::ClientRow;
use crate::list::{Cell, Column, List};
use crate::model::Model;
use crate::msg::Cmd;
use crate::numbers::format_count;
use crate::overlays::forms::load_rate::load_rate_form;
use crate::overlays::menu::{Actions, MenuItem};
use crate::theme::ColorRole;
use crate::update::actions::open_form;
use crate::update::changes;
use crate::update::toasts::show_refusal;
use kafkarium_view::{ClusterView, OwnClient};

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
pub(super) fn actions(client: &OwnClient) -> Actions {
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

/// The clients in the order that the user has chosen.
pub(super) fn list<'a>(model: &'a Model, view: &'a ClusterView) -> List<'a, &'a OwnClient> {
    List::new(columns(view), &view.own_clients)
        .sorted_unless_frozen(&model.cluster.own_clients, |client| ClientRow::of_own_client(client))
}

/// Their rows, in the same order.
pub(super) fn rows(model: &Model, view: &ClusterView) -> Vec<ClientRow> {
    list(model, view).keys(|client| ClientRow::of_own_client(client))
}

fn columns<'a>(view: &'a ClusterView) -> Vec<Column<'a, &'a OwnClient>> {
    vec![
        Column::name("BUILT-IN CLIENT", |client: &&'a OwnClient| {
            Cell::new(&*client.name, ColorRole::Client)
        })
        .preferring(30)
        .sortable(),
        Column::text("ACTIVITY", 20, |client: &&OwnClient| {
            let text = match (&client.group, &client.topics[..]) {
                (Some(group), _) => format!("consumes in group {group}"),
                (None, [topic]) => format!("produces to {topic}"),
                (None, topics) => format!("produces to {} topics", topics.len()),
            };
            Cell::new(text, ColorRole::Dim)
        })
        .preferring(40),
        Column::number("RATE", |client: &&OwnClient| match client.group {
            _ if is_client_suspended(view, client) => Cell::new("suspended", ColorRole::Lag),
            Some(_) => Cell::new("", ColorRole::Text),
            None => {
                Cell::new(format!("{}/s", client.acked_per_s.format(format_count)), ColorRole::Text)
                    .sorted_as(Some(client.acked_per_s.thousandths().into()))
            }
        })
        .at_least(9)
        .sortable(),
    ]
}
