//! The keys of the Access screen.

use super::lists::LISTS;
use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, label_if, pause_hint_binding,
};
use crate::keymap::{REVERSE, SORT};
use crate::list::input::filter_focused;
use crate::model::Model;

/// The key bindings of the screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "ACL, user, quota"),
    key_binding("Tab", "next list", |model| update::cycle_focus(model, true)).with_hint(
        2,
        "Tab",
        |_| "list",
    ),
    key_binding("⇧Tab", "", |model| update::cycle_focus(model, false)),
    key_binding("e", "check a user's right", update::open_explain_acl_form)
        .with_requirement(KeyBindingRequirement::Cluster)
        .with_commands(&["acl explain"])
        .live_only()
        .with_hint(3, "e", |_| "explain")
        .in_menu(),
    key_binding("n", "add an ACL, user, quota", update::open_add_form)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["acl add", "quota set"])
        .live_only()
        .with_hint(4, "n", |_| "add")
        .in_menu(),
    key_binding("D", "remove it", update::remove_selected)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["acl remove", "user remove", "quota remove"])
        .live_only()
        .with_hint(5, "D", |model| label_if(has_row(model), "remove"))
        .in_menu_if(has_row),
    key_binding("/", "filter", |model| filter_focused(model, &LISTS[0])).with_hint(
        6,
        "/",
        |_| "filter",
    ),
    SORT.with_hint(7, "s", |model| label_if(has_row(model), "sort")),
    REVERSE,
    key_binding("r", "refresh", update::refresh)
        .with_requirement(KeyBindingRequirement::Cluster)
        .overriding_global(),
    pause_hint_binding(8),
    key_binding("Esc", "", update::go_back),
];

fn has_row(model: &Model) -> bool {
    update::selected_row(model).is_some()
}
