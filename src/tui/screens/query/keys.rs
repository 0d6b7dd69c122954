//! The keys of the SQL editor.

use super::update;
use crate::key_binding::{
    KeyBinding, help_only_binding, key_binding, label_if, pause_hint_binding,
};
use crate::keymap::REVERSE;
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "row"),
    help_only_binding("h l ← →", "column"),
    REVERSE,
    key_binding("e ↵", "edit the query", update::focus_editor)
        .with_hint(1, "e", |_| "edit")
        .in_menu(),
    key_binding("/", "edit the query", update::focus_editor).overriding_global(),
    key_binding("v", "table, chart", update::toggle_chart).with_hint(2, "v", chart_hint).in_menu(),
    key_binding("s", "save the query", update::prompt_query_name)
        .with_hint(4, "s", |_| "save")
        .in_menu(),
    key_binding("o", "open a saved query", update::request_saved_queries)
        .with_hint(5, "o", |_| "open")
        .in_menu(),
    key_binding("y", "copy the result, for a spreadsheet", update::copy_result)
        .overriding_global()
        .with_hint(6, "y", |model| {
            label_if(model.query.as_ref().is_some_and(|query| query.result().is_some()), "copy")
        })
        .in_menu(),
    pause_hint_binding(7),
    key_binding("Esc", "", update::go_back).with_hint(8, "Esc", |_| "topics"),
];

fn chart_hint(model: &Model) -> &'static str {
    if model.query.as_ref().is_some_and(|query| query.is_chart) { "table" } else { "chart" }
}
