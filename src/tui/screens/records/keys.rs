//! The keys of a topic's records.

use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if, pause_hint_binding,
};
use crate::keymap::{CONSUME, NEW_TOPIC, PRODUCE};
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "record"),
    key_binding("/", "filter", update::prompt_filter_condition).with_hint(2, "/", |_| "filter").in_menu(),
    key_binding("o", "go to an offset", update::prompt_start_offset).with_hint(3, "o", |_| "offset").in_menu(),
    key_binding("t", "go to a time", update::prompt_start_time).with_hint(4, "t", |_| "time").in_menu(),
    key_binding("S", "query the topic with SQL", update::open_sql_editor)
        .with_requirement(KeyBindingRequirement::Sql)
        .live_only()
        .in_menu(),
    key_binding("f", "follow the newest", update::follow_newest).with_hint(7, "f", |_| "follow").in_menu(),
    key_binding("v", "as JSON, text, hex, numbers", update::cycle_format).with_hint(9, "v", |_| "view as").in_menu(),
    PRODUCE.with_hint(5, "p", |_| "produce"),
    key_binding("r", "edit and send a copy", update::open_resend_form)
        .with_requirement(KeyBindingRequirement::Change)
        .overriding_global()
        .live_only()
        .with_hint(8, "r", |model| label_if(has_record(model), "send again"))
        .in_menu_if(has_record),
    key_binding("b", "resend a dead letter", update::open_dead_letter_form)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .in_menu_if(has_record),
    key_binding("y", "copy it", update::copy_value)
        .overriding_global()
        .with_hint(10, "y", |model| label_if(has_record(model), "copy"))
        .in_menu_if(has_record),
    key_binding("Tab", "next pane", update::switch_focus)
        .with_hint(11, "Tab", |model| label_if(has_record(model), "pane")),
    key_binding("⇧Tab ↵", "", update::switch_focus),
    key_binding("End", "the newest", update::go_to_newest).overriding_global(),
    CONSUME,
    NEW_TOPIC,
    key_binding("Esc", "", update::go_back).with_hint(1, "Esc", |_| "back"),
    hint_only_binding("x", 6, |_| "actions").with_requirement(KeyBindingRequirement::Cluster),
    pause_hint_binding(12),
];

fn has_record(model: &Model) -> bool {
    model.records.as_ref().is_some_and(|screen| !screen.is_empty())
}
