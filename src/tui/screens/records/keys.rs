//! The keys of a topic's records.

use super::update;
use crate::keymap::{CONSUME, HostCapability, KeyBinding, NEW_TOPIC, PRODUCE, help_only, key, pause_hint_at};

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("j k ↓ ↑", "record").hint(1, "j k", |_| "record"),
    key("/", "filter", update::prompt_condition).hint(2, "/", |_| "where"),
    key("o", "go to an offset", update::prompt_offset).hint(3, "o", |_| "offset"),
    key("t", "go to a time", update::prompt_time).hint(4, "t", |_| "time"),
    key("S", "query the topic with SQL", update::open_sql_editor).requires(HostCapability::Sql).present_only(),
    key("f", "follow the newest", update::follow_newest).hint(5, "f", |_| "follow"),
    key("v", "show as text, JSON, bytes", update::toggle_raw).hint(8, "v", |_| "view as"),
    PRODUCE.hint(6, "p", |_| "produce"),
    key("r", "edit and send a copy", update::open_resend_form)
        .requires(HostCapability::Change)
        .overrides_global()
        .present_only()
        .hint(7, "r", |_| "send again"),
    key("b", "resend a dead letter", update::resend_dead_letter).requires(HostCapability::Change).present_only(),
    key("y", "copy it", update::copy_value).overrides_global().hint(9, "y", |_| "copy"),
    key("Tab", "next pane", update::toggle_pane).hint(10, "Tab", |_| "pane"),
    key("⇧Tab ↵", "", update::toggle_pane),
    key("End", "the newest", update::go_to_newest).overrides_global(),
    CONSUME,
    NEW_TOPIC,
    key("Esc", "", update::go_back).hint(11, "Esc", |_| "topics"),
    pause_hint_at(12),
];
