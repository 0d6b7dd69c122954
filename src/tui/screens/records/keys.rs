//! The keys of a topic's records.

use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};
use crate::keymap::{CONSUME, KILL, NEW_TOPIC, PRODUCE, RESTART};
use crate::model::Model;
use crate::update::changes::{is_selected_broker_dead, start_hint};
use kafkarium_command::RecordTransaction;

const FORMAT: KeyBinding =
    key_binding("v", "as JSON, text, hex, numbers", update::cycle_format).in_menu();
const RESEND: KeyBinding = key_binding("r", "edit and send a copy", update::open_resend_form)
    .with_requirement(KeyBindingRequirement::Change)
    .overriding_global()
    .live_only()
    .in_menu_if(has_record);
const RESEND_DEAD_LETTER: KeyBinding =
    key_binding("b", "resend a dead letter", update::open_dead_letter_form)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .in_menu_if(has_record);
const COPY: KeyBinding = key_binding("y", "copy its value", update::copy_value)
    .overriding_global()
    .in_menu_if(has_record);

/// The key bindings of the list.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "record (g G: ends)"),
    key_binding("↵", "the whole record", update::toggle_whole_record)
        .with_hint(2, "↵", |model| label_if(has_record(model), "open"))
        .in_menu_if(has_record),
    key_binding("/", "filter", update::prompt_filter_condition)
        .with_hint(3, "/", |_| "filter")
        .in_menu(),
    key_binding("o", "go to an offset", update::prompt_start_offset)
        .with_hint(7, "o", |_| "offset")
        .in_menu(),
    key_binding("t", "go to a time", update::prompt_start_time)
        .with_hint(4, "t", |_| "time")
        .in_menu(),
    key_binding("f", "follow the newest", update::follow_newest)
        .with_hint(10, "f", |_| "follow")
        .in_menu(),
    key_binding("a", "hide or show aborted records", update::toggle_aborted)
        .live_only()
        .with_requirement(KeyBindingRequirement::Cluster)
        .with_hint(4, "a", aborted_hint)
        .in_menu(),
    key_binding("s", "save them to a file", update::open_save_form)
        .with_requirement(KeyBindingRequirement::Sql)
        .live_only()
        .with_hint(12, "s", |_| "save")
        .in_menu(),
    key_binding("S", "query the topic with SQL", update::open_sql_editor)
        .with_requirement(KeyBindingRequirement::Sql)
        .live_only()
        .in_menu(),
    FORMAT.with_hint(13, "v", |_| "view as"),
    help_only_binding("h l ← →", "broker")
        .with_requirement(KeyBindingRequirement::Faults)
        .with_hint(8, "h l", |model| label_if(model.view.nodes().nth(1).is_some(), "broker")),
    KILL.with_hint(5, "K", |model| label_if(!is_selected_broker_dead(model), "kill")),
    RESTART.with_hint(5, "R", start_hint),
    PRODUCE.with_hint(9, "p", |_| "produce"),
    RESEND.with_hint(11, "r", |model| label_if(has_record(model), "send again")),
    RESEND_DEAD_LETTER,
    COPY.with_hint(14, "y", |model| label_if(has_record(model), "copy")),
    key_binding("Tab", "next pane", update::switch_focus)
        .with_hint(15, "Tab", |model| label_if(has_record(model), "pane")),
    key_binding("⇧Tab", "", update::switch_focus),
    key_binding("End", "the newest", update::go_to_newest).overriding_global(),
    CONSUME,
    NEW_TOPIC,
    key_binding("Esc", "", update::go_back).with_hint(1, "Esc", |_| "back"),
    hint_only_binding("x", 6, |_| "actions").with_requirement(KeyBindingRequirement::Cluster),
    pause_hint_binding(16),
];

/// The key bindings of a record on the whole screen.
pub(super) const RECORD_KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "scroll"),
    help_only_binding("h l ← →", "previous, next record").with_hint(4, "h l", |_| "record"),
    key_binding("/", "search in it", update::prompt_record_search)
        .with_hint(2, "/", |_| "search")
        .in_menu(),
    key_binding("n", "next match", update::show_next_match).with_hint(3, "n", |model| {
        label_if(model.records.as_ref().is_some_and(|screen| screen.detail.has_matches()), "next")
    }),
    FORMAT.with_hint(5, "v", |_| "view as"),
    COPY.with_hint(6, "y", |_| "copy"),
    RESEND.with_hint(8, "r", |_| "send again"),
    RESEND_DEAD_LETTER,
    key_binding("↵", "", update::toggle_whole_record),
    key_binding("Esc", "", update::go_back).with_hint(1, "Esc", |_| "back"),
    hint_only_binding("x", 7, |_| "actions").with_requirement(KeyBindingRequirement::Cluster),
];

fn has_record(model: &Model) -> bool {
    model.records.as_ref().is_some_and(|screen| !screen.is_empty())
}

fn aborted_hint(model: &Model) -> &'static str {
    let Some(screen) = &model.records else { return "" };
    if screen.query.request.hides_aborted {
        return "show aborted";
    }

    let mut records = screen.iter_in_list_order();
    label_if(
        records.any(|(_, record)| record.transaction == RecordTransaction::Aborted),
        "hide aborted",
    )
}
