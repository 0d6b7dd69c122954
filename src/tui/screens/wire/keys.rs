//! The keys of the Wire screen.

use super::state::selected_message;
use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};
use crate::keymap::{CONSUME, NEW_TOPIC, PRODUCE};
use crate::list::input::start_filter;
use crate::model::Model;
use kafkarium_view::NetworkMessageRow;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "message"),
    key_binding("↵", "decode it", update::switch_focus)
        .with_hint(1, "↵", |model| match model.wire.is_detail_focused {
            true => "messages",
            false => label_if(shown_message(model).is_some(), "decode"),
        })
        .in_menu(),
    key_binding(".", "run until one arrives", update::step_to_next_message)
        .with_requirement(KeyBindingRequirement::Frames)
        .overriding_global()
        .with_hint(2, ".", |model| if model.view.host.can.step { "next" } else { "" }),
    key_binding(">", "deliver it now", update::deliver_selected_message)
        .with_requirement(KeyBindingRequirement::Step)
        .with_hint(3, ">", |model| label_if(is_in_flight(model), "deliver"))
        .in_menu_if(is_in_flight),
    key_binding("d", "drop it", update::drop_message)
        .with_requirement(KeyBindingRequirement::Step)
        .with_hint(4, "d", |model| label_if(is_in_flight(model), "drop"))
        .in_menu_if(is_in_flight),
    key_binding("t", "delay it", update::delay_message)
        .with_requirement(KeyBindingRequirement::Step)
        .with_hint(5, "t", |model| label_if(is_in_flight(model), "delay"))
        .in_menu_if(is_in_flight),
    key_binding("b", "break at its API", update::toggle_api_breakpoint)
        .with_requirement(KeyBindingRequirement::Step)
        .with_hint(6, "b", |model| label_if(shown_message(model).is_some(), "break on API"))
        .in_menu_if(|model| shown_message(model).is_some()),
    key_binding("/", "filter: API, broker, client", |model| start_filter(model, &update::MESSAGES))
        .with_hint(7, "/", |_| "filter"),
    key_binding("z", "show heartbeats", update::toggle_heartbeats).with_hint(9, "z", |model| {
        if model.wire.shows_routine { "hide routine" } else { "show all" }
    }),
    hint_only_binding("x", 11, |_| "actions").with_requirement(KeyBindingRequirement::Cluster),
    PRODUCE.in_menu_if(|_| false),
    CONSUME.in_menu_if(|_| false),
    NEW_TOPIC,
    key_binding("Tab", "", update::switch_focus),
    key_binding("⇧Tab", "", update::switch_focus),
    pause_hint_binding(10),
    key_binding("Esc", "", update::go_back).with_hint(12, "Esc", |_| "back"),
];

fn shown_message(model: &Model) -> Option<&NetworkMessageRow> {
    selected_message(model, model.view.wire.as_ref()?)
}

/// Only a message in flight can be changed.
fn is_in_flight(model: &Model) -> bool {
    shown_message(model).is_some_and(|message| message.state.is_in_flight())
}
