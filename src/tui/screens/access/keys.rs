//! The keys of the Access screen.

use super::AccessPane::{Acls, Quotas, Users};
use super::update;
use crate::keymap::{HostCapability, KeyBinding, help_only, key, pause_hint_at};

/// The key bindings of the screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("j k ↓ ↑", "ACL, user, quota").hint(1, "j k", |model| match model.access.pane {
        Acls => "ACL",
        Users => "user",
        Quotas => "quota",
    }),
    key("Tab", "next list", |model| update::cycle_pane(model, true)).hint(2, "Tab", |_| "list"),
    key("⇧Tab", "", |model| update::cycle_pane(model, false)),
    key("e", "check a user's right", update::open_explain_form)
        .requires(HostCapability::Cluster)
        .with_commands(&["acl explain"])
        .present_only()
        .hint(3, "e", |_| "explain"),
    key("n", "add an ACL, user, quota", update::open_add_form)
        .requires(HostCapability::Change)
        .with_commands(&["acl add", "quota set"])
        .present_only()
        .hint(4, "n", |_| "add"),
    key("D", "remove it", update::remove_selected)
        .requires(HostCapability::Change)
        .with_commands(&["acl remove", "user remove", "quota remove"])
        .present_only()
        .hint(5, "D", |_| "remove"),
    key("/", "filter all lists", update::open_filter).hint(6, "/", |_| "filter"),
    key("r", "refresh", update::refresh).requires(HostCapability::Cluster).overrides_global(),
    pause_hint_at(8),
    key("Esc", "", update::go_back).hint(
        9,
        "Esc",
        |model| if model.access.filter.filter.is_empty() { "" } else { "all" },
    ),
];
