//! The keys of the Topics screen.

use super::update;
use crate::key_binding::{KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, pause_hint_binding};
use crate::keymap::{NEW_TOPIC, PRODUCE};
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "topic, setting").with_hint(1, "j k", |model| hint_by_pane(model, "topic", "setting")),
    key_binding("Tab", "topics, settings", update::switch_focus)
        .with_hint(8, "Tab", |model| hint_by_pane(model, "settings", "topics")),
    key_binding("↵", "open its partitions", update::open_selected)
        .with_hint(6, "↵", |model| hint_by_pane(model, "partitions", "")),
    key_binding("b", "browse its records", update::browse_records)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(3, "b", |model| hint_by_pane(model, "browse", "")),
    key_binding("f", "its producers and consumers", update::open_pipeline)
        .with_hint(4, "f", |model| hint_by_pane(model, "flow", "")),
    key_binding("S", "query it with SQL", update::open_sql_editor)
        .with_requirement(KeyBindingRequirement::Sql)
        .live_only()
        .with_hint(4, "S", |model| hint_by_pane(model, "SQL", "")),
    key_binding("c", "", update::browse_records).with_requirement(KeyBindingRequirement::Cluster).live_only(),
    key_binding("e", "edit the topic or setting", update::open_alter_topic_form)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["topic alter"])
        .live_only()
        .with_hint(2, "e", |model| hint_by_pane(model, "edit", "edit it")),
    NEW_TOPIC.with_hint(4, "n", |model| hint_by_pane(model, "new", "")),
    PRODUCE.with_hint(5, "p", |model| hint_by_pane(model, "produce", "")),
    key_binding("D", "delete it", update::delete_topic)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .with_hint(10, "D", |model| hint_by_pane(model, "delete", "")),
    key_binding("s", "sort: worst, size, name", update::cycle_sort)
        .with_hint(9, "s", |model| hint_by_pane(model, "sort", "")),
    key_binding("i", "show internal topics", update::toggle_internal_topics),
    key_binding("/", "filter", update::open_filter).with_hint(9, "/", |model| hint_by_pane(model, "filter", "")),
    key_binding("x", "", update::open_actions).with_requirement(KeyBindingRequirement::Cluster).live_only().with_hint(
        7,
        "x",
        |model| hint_by_pane(model, "", "actions"),
    ),
    key_binding("⇧Tab", "", update::switch_focus),
    pause_hint_binding(11),
    key_binding("Esc", "", update::go_back).with_hint(12, "Esc", |model| hint_by_pane(model, "", "topics")),
];

/// The word of a key in the list, and in the settings.
fn hint_by_pane(model: &Model, topics: &'static str, settings: &'static str) -> &'static str {
    if model.topics.is_settings_focused { settings } else { topics }
}
