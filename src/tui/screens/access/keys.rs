//! The keys of the Access screen.

use super::AccessPane::{Acls, Quotas, Users};
use super::update;
use crate::key_binding::{KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, pause_hint_binding};

/// The key bindings of the screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "ACL, user, quota").with_hint(1, "j k", |model| match model.access.pane {
        Acls => "ACL",
        Users => "user",
        Quotas => "quota",
    }),
    key_binding("Tab", "next list", |model| update::cycle_focus(model, true)).with_hint(2, "Tab", |_| "list"),
    key_binding("⇧Tab", "", |model| update::cycle_focus(model, false)),
    key_binding("e", "check a user's right", update::open_explain_acl_form)
        .with_requirement(KeyBindingRequirement::Cluster)
        .with_commands(&["acl explain"])
        .live_only()
        .with_hint(3, "e", |_| "explain"),
    key_binding("n", "add an ACL, user, quota", update::open_add_form)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["acl add", "quota set"])
        .live_only()
        .with_hint(4, "n", |_| "add"),
    key_binding("D", "remove it", update::remove_selected)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["acl remove", "user remove", "quota remove"])
        .live_only()
        .with_hint(5, "D", |_| "remove"),
    key_binding("/", "filter all lists", update::start_filter_input).with_hint(6, "/", |_| "filter"),
    key_binding("r", "refresh", update::refresh).with_requirement(KeyBindingRequirement::Cluster).overriding_global(),
    pause_hint_binding(8),
    key_binding("Esc", "", update::go_back)
        .with_hint(9, "Esc", |model| if model.access.filter.filter.is_empty() { "" } else { "all" }),
];
