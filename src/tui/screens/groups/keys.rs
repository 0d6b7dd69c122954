//! The keys of the Groups screen.

use super::GroupsPane::{List, Members, Partitions, Transactions};
use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};
use crate::keymap::{CONSUME, NEW_TOPIC, REVERSE, SORT};
use crate::list::input::filter_focused;
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "group, member, partition"),
    key_binding("↵", "open the member, partition", update::open_selected)
        .with_hint(1, "↵", enter_hint),
    key_binding("Tab", "next pane", |model| update::cycle_pane(model, true)).with_hint(
        2,
        "Tab",
        |model| label_if(update::panes(model).len() > 1, "pane"),
    ),
    key_binding("⇧Tab", "", |model| update::cycle_pane(model, false)),
    key_binding("b", "the record at its offset", update::open_committed_record)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(3, "b", |model| label_if(has_partition(model), "next record"))
        .in_menu_if(has_partition),
    key_binding("R", "reset offsets", update::open_reset_offsets_form)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .with_hint(4, "R", |model| label_if(is_on_group_or_partition(model), "reset offsets"))
        .in_menu_if(is_on_group_or_partition),
    key_binding("p", "pause, resume a consumer", update::toggle_consumer_pause)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(4, "p", pause_hint),
    key_binding("/", "filter", |model| filter_focused(model, &update::GROUPS)).with_hint(
        5,
        "/",
        |model| label_if(update::has_groups(model) && !model.groups.is_member_open, "filter"),
    ),
    hint_only_binding("x", 6, |model| label_if(update::has_actions(model), "actions"))
        .with_requirement(KeyBindingRequirement::Cluster),
    key_binding("D", "delete the group", update::delete_group)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .with_hint(7, "D", |model| label_if(is_on_group(model), "delete")),
    key_binding("t", "open its topics", update::open_group_topics)
        .with_hint(8, "t", |model| label_if(is_on_group(model), "topics"))
        .in_menu_if(is_on_group_or_partition),
    SORT.with_hint(9, "s", |model| label_if(is_on_group_or_partition(model), "sort")),
    REVERSE,
    CONSUME.with_hint(10, "c", |_| "consume").in_menu_if(is_on_group_or_partition),
    NEW_TOPIC,
    pause_hint_binding(11),
    key_binding("Esc", "", update::go_back)
        .with_hint(3, "Esc", |model| label_if(model.groups.pane != List, "back")),
];

fn is_on_group(model: &Model) -> bool {
    model.groups.pane == List && update::selected_name(model).is_some()
}

fn is_on_group_or_partition(model: &Model) -> bool {
    is_on_group(model) || model.groups.pane == Partitions
}

fn has_partition(model: &Model) -> bool {
    // A right click opens the menu before the view has the partitions of its group.
    let is_loading = update::selected_group(model).is_none();
    is_on_group_or_partition(model) && (is_loading || update::selected_topic(model).is_some())
}

fn enter_hint(model: &Model) -> &'static str {
    match model.groups.pane {
        List if update::selected_member(model).is_some() => "member",
        List => label_if(is_on_group(model), "describe"),
        Members if model.groups.is_member_open => "close",
        Members => "details",
        Partitions => "replicas",
        Transactions => "describe",
    }
}

fn pause_hint(model: &Model) -> &'static str {
    match update::pause_target(model) {
        Some((_, true)) => "resume",
        Some((_, false)) => "pause",
        None => "",
    }
}
