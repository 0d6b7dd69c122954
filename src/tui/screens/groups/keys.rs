//! The keys of the Groups screen.

use super::GroupsPane::{self, List, Members, Partitions};
use super::update;
use crate::key_binding::{KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, pause_hint_binding};
use crate::keymap::{CONSUME, NEW_TOPIC};
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "group, member, partition").with_hint(1, "j k", |model| match model.groups.pane {
        List => "group",
        Members => "member",
        Partitions => "partition",
    }),
    key_binding("Tab", "next pane", |model| update::cycle_pane(model, true)).with_hint(2, "Tab", |_| "pane"),
    key_binding("⇧Tab", "", |model| update::cycle_pane(model, false)),
    key_binding("↵", "open the member, partition", update::open_selected).with_hint(3, "↵", |model| {
        match model.groups.pane {
            List if update::selected_member(model).is_none() => "",
            List => "member",
            Members if model.groups.is_member_open => "close",
            Members => "detail",
            Partitions => "x-ray",
        }
    }),
    key_binding("p", "pause, resume a consumer", update::toggle_consumer_pause)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(6, "p", pause_hint),
    key_binding("R", "reset offsets", update::open_reset_offsets_form)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .with_hint(4, "R", |model| hint_unless_focused(model, Members, "reset offsets")),
    key_binding("D", "delete the group", update::prompt_delete_group)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .with_hint(5, "D", |model| hint_if_focused(model, List, "delete")),
    key_binding("t", "open its topics", update::open_group_topics)
        .with_hint(6, "t", |model| hint_if_focused(model, List, "topics")),
    key_binding("s", "sort by lag", update::toggle_sort).with_hint(8, "s", |model| {
        hint_if_focused(model, List, if model.groups.by_lag { "by name" } else { "by lag" })
    }),
    key_binding("/", "filter", update::open_filter).with_hint(7, "/", |model| hint_if_focused(model, List, "filter")),
    key_binding("x", "all actions", update::open_actions)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(9, "x", |model| hint_if_focused(model, Members, "actions")),
    CONSUME,
    NEW_TOPIC,
    pause_hint_binding(10),
    key_binding("Esc", "", update::go_back).with_hint(11, "Esc", |model| match model.groups.pane {
        List => "",
        Members => "back",
        Partitions => "groups",
    }),
];

/// Returns the hint if `pane` has the focus, else an empty text.
fn hint_if_focused(model: &Model, pane: GroupsPane, word: &'static str) -> &'static str {
    if model.groups.pane == pane { word } else { "" }
}

/// Returns the hint if another pane than `pane` has the focus, else an empty text.
fn hint_unless_focused(model: &Model, pane: GroupsPane, word: &'static str) -> &'static str {
    if model.groups.pane == pane { "" } else { word }
}

fn pause_hint(model: &Model) -> &'static str {
    match update::pause_target(model) {
        Some((_, true)) => "resume",
        Some((_, false)) => "pause",
        None => "",
    }
}
