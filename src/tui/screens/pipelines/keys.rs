//! The keys of the Pipelines screen.

use super::list::NODES;
use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, pause_hint_binding,
};
use crate::keymap::{REVERSE, SORT};
use crate::list::input::start_filter;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] =
    &[
        help_only_binding("h j k l", "select"),
        key_binding("↵", "open the application or topic", update::open_selected)
            .with_hint(2, "↵", update::enter_key_hint)
            .in_menu_if(|model| !update::enter_key_hint(model).is_empty()),
        key_binding("b", "browse the topic's records", update::browse_topic)
            .with_requirement(KeyBindingRequirement::Cluster)
            .live_only()
            .with_hint(3, "b", update::browse_key_hint)
            .in_menu_if(|model| !update::browse_key_hint(model).is_empty()),
        key_binding("t", "input and output records", update::toggle_record_sampling)
            .with_requirement(KeyBindingRequirement::Cluster)
            .live_only()
            .with_hint(4, "t", update::sampling_hint)
            .in_menu_if(|model| !update::sampling_hint(model).is_empty()),
        key_binding("/", "search", |model| start_filter(model, &NODES))
            .overriding_global()
            .with_hint(5, "/", |_| "find"),
        SORT.with_hint(8, "s", |_| "sort"),
        REVERSE,
        pause_hint_binding(6),
        key_binding("Esc", "", update::go_back).with_hint(7, "Esc", |model| {
            if update::shows_sorted_list(model) { "tree" } else { "back" }
        }),
    ];
