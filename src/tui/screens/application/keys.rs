//! The keys of an application's page.

use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};

pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "line"),
    key_binding("↵", "open its group", update::open_group)
        .with_hint(2, "↵", |model| label_if(update::selected_group(model).is_some(), "group"))
        .in_menu_if(|model| update::selected_group(model).is_some()),
    key_binding("w", "explain the application", update::explain).overriding_global(),
    hint_only_binding("x", 4, |_| "actions").with_requirement(KeyBindingRequirement::Cluster),
    pause_hint_binding(5),
    key_binding("Esc", "", update::go_back).with_hint(1, "Esc", |_| "back"),
];
