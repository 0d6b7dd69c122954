//! The keys of the list of events.

use super::update;
use crate::key_binding::{
    KeyBinding, help_only_binding, key_binding, label_if, pause_hint_binding,
};
use crate::list::input::start_filter;

pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "event"),
    key_binding("↵", "go to its moment", update::go_to_selected).with_hint(2, "↵", |model| {
        let event = update::selected_event(model);
        label_if(event.is_some_and(|event| update::can_go_to(&model.view, event)), "go there")
    }),
    key_binding("w", "explain the event", update::explain).overriding_global().with_hint(
        3,
        "w",
        |model| label_if(update::selected_event(model).is_some(), "why"),
    ),
    key_binding("/", "filter", |model| start_filter(model, &update::EVENTS)).with_hint(
        4,
        "/",
        |_| "filter",
    ),
    pause_hint_binding(5),
    key_binding("Esc", "", update::go_back).with_hint(1, "Esc", |_| "back"),
];
