//! The keys of the Topics screen.

use super::update;
use crate::keymap::{HostCapability, KeyBinding, NEW_TOPIC, PRODUCE, help_only, key, pause_hint_at};
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("j k ↓ ↑", "topic, setting").hint(1, "j k", |model| hint_by_pane(model, "topic", "setting")),
    key("Tab", "topics, settings", update::toggle_pane)
        .hint(8, "Tab", |model| hint_by_pane(model, "settings", "topics")),
    key("↵", "open its partitions", update::open_selected)
        .hint(6, "↵", |model| hint_by_pane(model, "partitions", "")),
    key("b", "browse its records", update::browse_records).requires(HostCapability::Cluster).present_only().hint(
        3,
        "b",
        |model| hint_by_pane(model, "browse", ""),
    ),
    key("S", "query it with SQL", update::open_sql_editor).requires(HostCapability::Sql).present_only().hint(
        4,
        "S",
        |model| hint_by_pane(model, "SQL", ""),
    ),
    key("c", "", update::browse_records).requires(HostCapability::Cluster).present_only(),
    key("e", "edit the topic or setting", update::edit_topic)
        .requires(HostCapability::Change)
        .with_commands(&["topic alter"])
        .present_only()
        .hint(2, "e", |model| hint_by_pane(model, "edit", "edit it")),
    NEW_TOPIC.hint(4, "n", |model| hint_by_pane(model, "new", "")),
    PRODUCE.hint(5, "p", |model| hint_by_pane(model, "produce", "")),
    key("D", "delete it", update::delete_topic).requires(HostCapability::Change).present_only().hint(
        10,
        "D",
        |model| hint_by_pane(model, "delete", ""),
    ),
    key("s", "sort: worst, size, name", update::cycle_sort).hint(9, "s", |model| hint_by_pane(model, "sort", "")),
    key("i", "show internal topics", update::toggle_internal),
    key("/", "filter", update::open_filter).hint(9, "/", |model| hint_by_pane(model, "filter", "")),
    key("x", "", update::open_actions)
        .requires(HostCapability::Cluster)
        .present_only()
        .hint(7, "x", |model| hint_by_pane(model, "", "actions")),
    key("⇧Tab", "", update::toggle_pane),
    pause_hint_at(11),
    key("Esc", "", update::go_back).hint(12, "Esc", |model| hint_by_pane(model, "", "topics")),
];

/// The word of a key in the list, and in the settings.
fn hint_by_pane(model: &Model, topics: &'static str, settings: &'static str) -> &'static str {
    if model.topics.is_settings_focused { settings } else { topics }
}
