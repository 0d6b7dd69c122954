//! The keys of the Wire screen.

use super::state::selected_message;
use super::update;
use crate::keymap::{CONSUME, HostCapability, KeyBinding, NEW_TOPIC, PRODUCE, help_only, key, pause_hint_at};
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("j k ↓ ↑", "message").hint(
        1,
        "j k",
        |model| if model.wire.is_detail_focused { "field" } else { "message" },
    ),
    key("↵", "decode it", update::toggle_pane)
        .hint(8, "↵", |model| if model.wire.is_detail_focused { "messages" } else { "decode" }),
    key(".", "run until one arrives", update::step_to_next_message)
        .requires(HostCapability::Frames)
        .overrides_global()
        .hint(2, ".", |model| if model.view.host.can.step { "next" } else { "" }),
    key(">", "deliver it now", update::deliver_message)
        .requires(HostCapability::Step)
        .hint(3, ">", |model| hint_if_in_flight(model, "deliver")),
    key("d", "drop it", update::drop_message)
        .requires(HostCapability::Step)
        .hint(4, "d", |model| hint_if_in_flight(model, "drop")),
    key("t", "delay it", update::delay_message)
        .requires(HostCapability::Step)
        .hint(5, "t", |model| hint_if_in_flight(model, "delay")),
    key("b", "break at its API", update::break_on_api).requires(HostCapability::Step).hint(6, "b", |model| {
        if model.view.wire.as_ref().is_some_and(|wire| selected_message(model, wire).is_some()) {
            "break on API"
        } else {
            ""
        }
    }),
    key("/", "filter: API, broker, client", update::open_filter).hint(7, "/", |_| "filter"),
    key("z", "show heartbeats", update::toggle_heartbeats)
        .hint(9, "z", |model| if model.wire.shows_routine { "hide routine" } else { "show all" }),
    key("x", "all actions", update::open_actions).requires(HostCapability::Cluster).present_only().hint(
        11,
        "x",
        |model| if model.view.host.can.faults { "more" } else { "" },
    ),
    PRODUCE,
    CONSUME,
    NEW_TOPIC,
    key("Tab", "", update::toggle_pane),
    key("⇧Tab", "", update::toggle_pane),
    pause_hint_at(10),
    key("Esc", "", update::go_back).hint(12, "Esc", |_| "back"),
];

/// A word, if the shown message is in flight: only then a key can change it.
fn hint_if_in_flight(model: &Model, word: &'static str) -> &'static str {
    let message = model.view.wire.as_ref().and_then(|wire| selected_message(model, wire));
    if message.is_some_and(|message| message.state.is_in_flight()) { word } else { "" }
}
