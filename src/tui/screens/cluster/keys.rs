//! The keys of the Cluster screen.

use super::{scene, update};
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, pause_hint_binding,
};
use crate::keymap::{CONSUME, CUT, DELETE_TOPIC, KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND};
use crate::model::Model;
use crate::update::changes;

fn is_broker_dead(model: &Model) -> bool {
    changes::selected_broker(model).is_some_and(|card| card.state.is_dead())
}

/// The demo workload.
pub(super) const DEMO: KeyBinding = key_binding("d", "start the demo workload", update::start_demo_workload)
    .with_requirement(KeyBindingRequirement::Demo)
    .live_only();

/// The key bindings of the screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "row (g G: ends)"),
    help_only_binding("h l ← →", "broker").with_hint(0, "h l", |_| "broker"),
    key_binding("↵", "open the row", update::open_selected).with_hint(6, "↵", |_| "details"),
    KILL.with_hint(1, "K", |_| "kill"),
    RESTART.with_hint(2, "R", |model| if is_broker_dead(model) { "start" } else { "" }),
    hint_only_binding("R", 6, |model| if is_broker_dead(model) { "" } else { "restart" })
        .with_requirement(KeyBindingRequirement::Faults),
    SUSPEND.with_hint(9, "S", |_| "suspend"),
    POWER_LOSS,
    CUT.with_hint(10, "X", |_| "cut"),
    PRODUCE.with_hint(3, "p", |_| "produce"),
    CONSUME.with_hint(4, "c", |_| "consume"),
    NEW_TOPIC.with_hint(5, "n", |model| if model.scene_options().is_some() { "" } else { "new topic" }),
    key_binding("v", "scene, or table", scene::toggle_scene)
        .with_hint(5, "v", |model| if model.cluster.shows_scene { "table" } else { "scene" }),
    key_binding("L", "next layer of the scene", scene::add_layer)
        .with_hint(5, "L", |model| if model.cluster.shows_scene { "layer" } else { "" }),
    DELETE_TOPIC,
    DEMO,
    key_binding("s", "sort", update::cycle_sort).with_commands(&["sort"]).with_hint(11, "s", |_| "sort"),
    key_binding("z", "show all, or fewer", update::toggle_dense_layout),
    pause_hint_binding(7),
    key_binding("/", "", update::start_filter_input).with_hint(8, "/", |_| "filter"),
    key_binding("Tab", "", |model| update::cycle_pane(model, true)),
    key_binding("⇧Tab", "", |model| update::cycle_pane(model, false)),
    key_binding("Esc", "", update::go_back),
    key_binding("x", "", changes::open_actions).with_requirement(KeyBindingRequirement::Cluster).live_only(),
];
