//! The keys of the Topics screen.

use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};
use crate::keymap::{EMPTY_TOPIC, NEW_TOPIC, PRODUCE, REVERSE, SORT};
use crate::list::input::filter_focused;
use crate::model::Model;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "topic, setting"),
    key_binding("↵", "open its partitions", update::open_selected)
        .with_hint(1, "↵", |model| label_if(is_on_topic(model), "partitions"))
        .in_menu_if(is_on_topic),
    key_binding("b", "browse its records", update::browse_records)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(2, "b", |model| label_if(is_on_topic(model), "records"))
        .in_menu(),
    key_binding("c", "", update::browse_records)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only(),
    PRODUCE.with_hint(3, "p", |model| label_if(is_on_topic(model), "produce")),
    key_binding("e", "edit the topic or setting", update::open_alter_topic_form)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["topic alter"])
        .live_only()
        .with_hint(4, "e", |model| label_if(has_topic(model), "edit"))
        .in_menu(),
    key_binding("/", "filter", |model| filter_focused(model, &update::TOPICS)).with_hint(
        5,
        "/",
        |_| "filter",
    ),
    NEW_TOPIC.with_hint(6, "n", |model| label_if(!model.topics.is_settings_focused, "new")),
    hint_only_binding("x", 7, |model| label_if(has_topic(model), "actions"))
        .with_requirement(KeyBindingRequirement::Cluster),
    key_binding("Tab", "topics, settings", update::switch_focus).with_hint(8, "Tab", |model| {
        label_if(
            has_topic(model),
            if model.topics.is_settings_focused { "topics" } else { "settings" },
        )
    }),
    key_binding("⇧Tab", "", update::switch_focus),
    SORT.with_hint(9, "s", |model| label_if(has_topic(model), "sort")),
    REVERSE,
    key_binding("f", "its producers and consumers", update::open_pipeline)
        .with_hint(10, "f", |model| label_if(is_on_topic(model), "flow"))
        .in_menu(),
    key_binding("S", "query it with SQL", update::open_sql_editor)
        .with_requirement(KeyBindingRequirement::Sql)
        .live_only()
        .with_hint(11, "S", |model| label_if(is_on_topic(model), "SQL"))
        .in_menu(),
    key_binding("D", "delete it", update::delete_topic)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .with_hint(12, "D", |model| label_if(is_on_topic(model), "delete")),
    KeyBinding { action: Some(update::empty_topic), ..EMPTY_TOPIC }
        .with_hint(12, "E", |model| label_if(is_on_topic(model), "empty"))
        .in_menu(),
    key_binding("i", "show internal topics", update::toggle_internal_topics),
    pause_hint_binding(13),
    key_binding("Esc", "", update::go_back)
        .with_hint(1, "Esc", |model| label_if(model.topics.is_settings_focused, "back")),
];

fn has_topic(model: &Model) -> bool {
    update::selected_topic(model).is_some()
}

fn is_on_topic(model: &Model) -> bool {
    has_topic(model) && !model.topics.is_settings_focused
}
