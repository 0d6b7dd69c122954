//! The keys of a broker's page.

use super::lists::SETTINGS;
use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
};
use crate::keymap::{KILL, RESTART, REVERSE, SORT, SUSPEND};
use crate::list::input::filter_focused;
use crate::model::Model;
use crate::update::changes::{self, is_selected_broker_dead, start_hint};

pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "topic, setting"),
    help_only_binding("h l ← →", "broker")
        .with_hint(2, "h l", |model| label_if(model.view.nodes().nth(1).is_some(), "broker")),
    key_binding("Tab", "partitions, settings", update::switch_focus)
        .with_hint(3, "Tab", |model| label_if(has_lists(model), "pane")),
    key_binding("⇧Tab", "", update::switch_focus),
    key_binding("/", "filter", |model| filter_focused(model, &SETTINGS)).with_hint(
        4,
        "/",
        |model| label_if(has_lists(model), "filter"),
    ),
    SORT,
    REVERSE,
    KILL.with_hint(5, "K", |model| label_if(!is_selected_broker_dead(model), "kill")),
    RESTART.with_hint(5, "R", start_hint),
    SUSPEND.with_hint(7, "S", changes::suspend_hint),
    hint_only_binding("x", 6, |_| "actions").with_requirement(KeyBindingRequirement::Change),
    key_binding("Esc", "", update::go_back).with_hint(1, "Esc", |_| "back"),
];

fn has_lists(model: &Model) -> bool {
    model.cluster.broker_page.as_ref().is_some_and(|page| matches!(page.description, Some(Ok(_))))
}
