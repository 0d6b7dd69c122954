//! The keys of the Wire screen.

use super::state::selected_message;
use super::update;
use crate::key_binding::{KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, pause_hint_binding};
use crate::keymap::{CONSUME, NEW_TOPIC, PRODUCE};
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "message")
        .with_hint(1, "j k", |model| if model.wire.is_detail_focused { "field" } else { "message" }),
    key_binding("↵", "decode it", update::switch_focus)
        .with_hint(8, "↵", |model| if model.wire.is_detail_focused { "messages" } else { "decode" }),
    key_binding(".", "run until one arrives", update::step_to_next_message)
        .with_requirement(KeyBindingRequirement::Frames)
        .overriding_global()
        .with_hint(2, ".", |model| if model.view.host.can.step { "next" } else { "" }),
    key_binding(">", "deliver it now", update::deliver_selected_message)
        .with_requirement(KeyBindingRequirement::Step)
        .with_hint(3, ">", |model| hint_if_in_flight(model, "deliver")),
    key_binding("d", "drop it", update::drop_message).with_requirement(KeyBindingRequirement::Step).with_hint(
        4,
        "d",
        |model| hint_if_in_flight(model, "drop"),
    ),
    key_binding("t", "delay it", update::delay_message).with_requirement(KeyBindingRequirement::Step).with_hint(
        5,
        "t",
        |model| hint_if_in_flight(model, "delay"),
    ),
    key_binding("b", "break at its API", update::toggle_api_breakpoint)
        .with_requirement(KeyBindingRequirement::Step)
        .with_hint(6, "b", |model| {
            if model.view.wire.as_ref().is_some_and(|wire| selected_message(model, wire).is_some()) {
                "break on API"
            } else {
                ""
            }
        }),
    key_binding("/", "filter: API, broker, client", update::open_filter).with_hint(7, "/", |_| "filter"),
    key_binding("z", "show heartbeats", update::toggle_heartbeats)
        .with_hint(9, "z", |model| if model.wire.shows_routine { "hide routine" } else { "show all" }),
    key_binding("x", "all actions", update::open_actions)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(11, "x", |model| if model.view.host.can.faults { "more" } else { "" }),
    PRODUCE,
    CONSUME,
    NEW_TOPIC,
    key_binding("Tab", "", update::switch_focus),
    key_binding("⇧Tab", "", update::switch_focus),
    pause_hint_binding(10),
    key_binding("Esc", "", update::go_back).with_hint(12, "Esc", |_| "back"),
];

/// A word, if the shown message is in flight: only then a key can change it.
fn hint_if_in_flight(model: &Model, word: &'static str) -> &'static str {
    let message = model.view.wire.as_ref().and_then(|wire| selected_message(model, wire));
    if message.is_some_and(|message| message.state.is_in_flight()) { word } else { "" }
}
