//! The keys of the SQL editor.

use super::update;
use crate::keymap::{KeyBinding, help_only, key, pause_hint_at};
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("j k ↓ ↑", "row").hint(3, "j k", |_| "row"),
    help_only("h l ← →", "column"),
    key("e ↵", "edit the query", update::focus_editor).hint(1, "e", |_| "edit"),
    key("/", "edit the query", update::focus_editor).overrides_global(),
    key("v", "table, chart", update::toggle_chart).hint(2, "v", chart_hint),
    key("s", "save the query", update::prompt_save).hint(4, "s", |_| "save"),
    key("o", "open a saved query", update::request_saved_queries).hint(5, "o", |_| "open"),
    key("y", "copy the result, for a spreadsheet", update::copy_result).overrides_global().hint(6, "y", |_| "copy"),
    pause_hint_at(7),
    key("Esc", "", update::go_back).hint(8, "Esc", |_| "topics"),
];

fn chart_hint(model: &Model) -> &'static str {
    if model.query.as_ref().is_some_and(|query| query.is_chart) { "table" } else { "chart" }
}
