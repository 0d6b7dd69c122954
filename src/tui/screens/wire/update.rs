//! Keys and mouse of the Wire screen.
//!
//! Invariants: the selection is the id of a message; without one the newest message is shown. A
//! change is a line of the command language, shown before it runs.

use super::detail::select_field;
use super::state::selected_message;
use super::view::{WireScreenClickTarget, hit_test, visible_row_count};
use crate::layout::ScreenLayout;
use crate::list::input::move_in_focused;
use crate::list::{ListCursor, ListSpec, SelectionMove};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::overlays::menu::{Actions, MenuItem};
use crate::screen::Screen;
use crate::screens::MouseClick;
use crate::selection::SelectedItem;
use crate::update::time;
use crate::update::toasts::dismiss_notices;
use kafkarium_command::Command;
use kafkarium_view::{CapturedMessageEndpoint, NetworkMessageRow, NetworkMessagesView};
use std::sync::Arc;

/// How much later a delayed message arrives.
const DELAY: &str = "120ms";

/// The diagram selects its messages itself.
pub(super) static MESSAGES: ListSpec =
    ListSpec { cursor: |model| Some(&mut model.wire.list), select: |_, _| Vec::new() };

/// A key of movement, in the messages or the fields of one.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    if model.wire.is_detail_focused {
        return move_in_focused(model, to);
    }
    let view = Arc::clone(&model.view);
    if let Some(wire) = &view.wire
        && !to.is_horizontal()
    {
        move_selection(model, wire, to);
    }
    Vec::new()
}

fn move_selection(model: &mut Model, wire: &NetworkMessagesView, to: SelectionMove) {
    let Some(last) = wire.messages.len().checked_sub(1) else { return };
    let selected = selected_message(model, wire).map(|message| message.id);
    let now = selected
        .and_then(|id| wire.messages.iter().position(|message| message.id == id))
        .unwrap_or(last);
    let next =
        to.target_index(now, wire.messages.len(), model.layout().map_or(10, visible_row_count));
    // After the newest message, and with `G`, the screen follows new ones.
    let follows = to == SelectionMove::Last || (next == last && now == last);
    select_message(model, (!follows).then(|| wire.messages[next].id));
}

/// Selects a message, or follows the newest.
fn select_message(model: &mut Model, message: Option<u64>) {
    model.wire.list.selected = message;
    model.wire.fields = ListCursor::default();
}

/// Between the messages and the fields of one.
pub(super) fn switch_focus(model: &mut Model) -> Vec<Cmd> {
    model.wire.is_detail_focused = !model.wire.is_detail_focused;
    Vec::new()
}

/// Shows heartbeats and empty fetches, or hides them.
pub(super) fn toggle_heartbeats(model: &mut Model) -> Vec<Cmd> {
    model.wire.shows_routine = !model.wire.shows_routine;
    Vec::new()
}

/// Runs until the next visible message has arrived; in a recording as on other screens.
pub(super) fn step_to_next_message(model: &mut Model) -> Vec<Cmd> {
    if !model.view.host.can.step {
        return time::step_forward(model);
    }
    select_message(model, None);
    let routine = if model.wire.shows_routine { " routine" } else { "" };
    let filter = format!("{}{routine}", model.wire.list.filter);
    let message = Some(filter.trim().to_owned());
    vec![Cmd::Submit(Command::Step { count: 1, back: false, message }.to_string())]
}

/// Delivers the message now.
pub(super) fn deliver_selected_message(model: &mut Model) -> Vec<Cmd> {
    run_on_selected_message(model, |_, message| format!("message deliver {}", message.id))
}

/// Drops the message.
pub(super) fn drop_message(model: &mut Model) -> Vec<Cmd> {
    run_on_selected_message(model, |_, message| format!("message drop {}", message.id))
}

/// Delays the message.
pub(super) fn delay_message(model: &mut Model) -> Vec<Cmd> {
    run_on_selected_message(model, |_, message| format!("message delay {} {DELAY}", message.id))
}

/// Pauses time at each message of this API, or stops that.
pub(super) fn toggle_api_breakpoint(model: &mut Model) -> Vec<Cmd> {
    run_on_selected_message(model, |wire, message| match wire.breaks.contains(&message.api) {
        true => format!("break {} --off", message.api),
        false => format!("break {}", message.api),
    })
}

/// Runs a command on the shown message.
fn run_on_selected_message(
    model: &Model,
    line: impl Fn(&NetworkMessagesView, &NetworkMessageRow) -> String,
) -> Vec<Cmd> {
    let wire = model.view.wire.as_ref();
    let line = wire.and_then(|wire| Some(line(wire, selected_message(model, wire)?)));
    line.map(Cmd::Submit).into_iter().collect()
}

/// A click selects; a double click opens.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    match hit_test(model, &view, frame, click.at) {
        WireScreenClickTarget::Message(id) => {
            if model.wire.list.selected != Some(id) {
                select_message(model, Some(id));
            }
            model.wire.is_detail_focused = click.is_double;
        }
        WireScreenClickTarget::Field(index) => select_field(model, index),
        WireScreenClickTarget::Detail => model.wire.is_detail_focused = true,
        WireScreenClickTarget::Nothing => return None,
    }
    Some(Vec::new())
}

/// One step up: from the fields to the list, to the newest message, to all messages, to the
/// cluster.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    let wire = &mut model.wire;
    if wire.is_detail_focused {
        wire.is_detail_focused = false;
    } else if wire.list.selected.is_some() {
        wire.list.selected = None;
    } else if wire.list.filter.is_empty() {
        model.screen = Screen::Cluster;
    } else {
        wire.list.filter.clear();
    }
    Vec::new()
}

/// The commands on similar messages, and on their link.
pub(super) fn actions(model: &Model) -> Option<Actions> {
    if !model.view.host.can.faults {
        return None;
    }

    let message = selected_message(model, model.view.wire.as_ref()?)?;
    let link = format!("{} to {}", endpoint_name(&message.from), endpoint_name(&message.to));
    let items = vec![
        MenuItem::command(
            'd',
            format!("drop the next {}", format_message_kind(message)),
            "one message, never seen again",
            format_drop_command(message),
        ),
        MenuItem::command('o', "hold the link", "kept until released", format!("link hold {link}")),
        MenuItem::command(
            'r',
            "release the link",
            "delivers what is held",
            format!("link release {link}"),
        ),
        MenuItem::command(
            't',
            "delay the link",
            "120 ms later, up to 40 more",
            format!("link delay {link} 120ms --jitter 40ms"),
        ),
        MenuItem::command('c', "cut the link", "the way back works", format!("link cut {link}")),
        MenuItem::command(
            'e',
            "heal the link",
            "removes all of its faults",
            format!("link heal {link}"),
        ),
    ];
    Some(Actions { title: format!("{} to {}", message.api, endpoint_name(&message.to)), items })
}

fn format_message_kind(message: &NetworkMessageRow) -> String {
    format!("{} {}", message.api, if message.is_response { "answer" } else { "request" })
}

/// The command that drops the next similar message.
fn format_drop_command(message: &NetworkMessageRow) -> String {
    let kind = if message.is_response { "response" } else { "request" };
    // A broker drops messages that it sends, and those from its clients.
    let broker = match (&message.from, &message.to) {
        (CapturedMessageEndpoint::Broker(id), _)
        | (CapturedMessageEndpoint::Client(_), CapturedMessageEndpoint::Broker(id)) => {
            format!(" --broker {id}")
        }
        (CapturedMessageEndpoint::Client(_), CapturedMessageEndpoint::Client(_)) => String::new(),
    };
    format!("drop next {kind} of {}{broker}", message.api)
}

/// The name of an end in the command language.
fn endpoint_name(end: &CapturedMessageEndpoint) -> String {
    match end {
        CapturedMessageEndpoint::Client(_) => "clients".to_owned(),
        CapturedMessageEndpoint::Broker(id) => id.to_string(),
    }
}

/// Stops following new messages while a menu offers to change the highlighted one.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    if matches!(model.overlays.last(), Some(Dialog::Menu(_)))
        && model.view.host.can.step
        && let Some(wire) = &model.view.wire
        && let Some(message) = selected_message(model, wire)
    {
        model.wire.list.selected = Some(message.id);
        return vec![SelectedItem::Named("message", message.id.to_string().into())];
    }
    Vec::new()
}
