//! The keys of a topic's records.

use super::update;
use crate::key_binding::{KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, pause_hint_binding};
use crate::keymap::{CONSUME, NEW_TOPIC, PRODUCE};

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "record").with_hint(1, "j k", |_| "record"),
    key_binding("/", "filter", update::prompt_filter_condition).with_hint(2, "/", |_| "where"),
    key_binding("o", "go to an offset", update::prompt_start_offset).with_hint(3, "o", |_| "offset"),
    key_binding("t", "go to a time", update::prompt_start_time).with_hint(4, "t", |_| "time"),
    key_binding("S", "query the topic with SQL", update::open_sql_editor)
        .with_requirement(KeyBindingRequirement::Sql)
        .live_only(),
    key_binding("f", "follow the newest", update::follow_newest).with_hint(5, "f", |_| "follow"),
    key_binding("v", "as JSON, text, hex, numbers", update::cycle_format).with_hint(8, "v", |_| "view as"),
    PRODUCE.with_hint(6, "p", |_| "produce"),
    key_binding("r", "edit and send a copy", update::open_resend_form)
        .with_requirement(KeyBindingRequirement::Change)
        .overriding_global()
        .live_only()
        .with_hint(7, "r", |_| "send again"),
    key_binding("b", "resend a dead letter", update::open_dead_letter_form)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only(),
    key_binding("y", "copy it", update::copy_value).overriding_global().with_hint(9, "y", |_| "copy"),
    key_binding("Tab", "next pane", update::switch_focus).with_hint(10, "Tab", |_| "pane"),
    key_binding("⇧Tab ↵", "", update::switch_focus),
    key_binding("End", "the newest", update::go_to_newest).overriding_global(),
    CONSUME,
    NEW_TOPIC,
    key_binding("Esc", "", update::go_back).with_hint(11, "Esc", |_| "topics"),
    pause_hint_binding(12),
];
