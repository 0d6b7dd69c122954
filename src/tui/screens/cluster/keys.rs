//! The keys of the Cluster screen.

use super::client_commands::selected_client;
use super::lists::PARTITIONS;
use super::{ClusterPane, headline, own_clients, scene, selection, update};
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};
use crate::keymap::{
    CONSUME, CUT, DELETE_TOPIC, EMPTY_TOPIC, KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART,
    REVERSE, SUSPEND,
};
use crate::list::input::start_filter;
use crate::model::Model;
use crate::update::changes::{self, is_selected_broker_dead, start_hint};

/// The demo workload.
pub(super) const DEMO: KeyBinding =
    key_binding("d", "start the demo workload", update::start_demo_workload)
        .with_requirement(KeyBindingRequirement::Demo)
        .live_only();

/// The key bindings of the screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "row (g G: ends)"),
    help_only_binding("h l ← →", "broker").with_hint(0, "h l", |model| match model.cluster.pane {
        ClusterPane::Timeline => "event",
        _ => label_if(model.view.nodes().nth(1).is_some(), "broker"),
    }),
    key_binding("↵", "open the row", update::open_selected)
        .with_hint(6, "↵", |model| label_if(has_rows(model), "details"))
        .in_menu_if(has_rows),
    KILL.with_hint(1, "K", |model| {
        label_if(is_on_client(model) || !is_selected_broker_dead(model), "kill")
    }),
    key_binding("Q", "stop the selected client", own_clients::stop_selected)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only()
        .with_hint(0, "Q", |model| label_if(is_on_client(model), "stop")),
    key_binding("e", "change the load's rate", own_clients::open_rate_form)
        .with_requirement(KeyBindingRequirement::Change)
        .live_only()
        .with_hint(1, "e", |model| label_if(is_on_load(model), "rate"))
        .in_menu_if(is_on_load),
    hint_only_binding("S", 1, |model| label_if(is_on_client(model), changes::suspend_hint(model)))
        .with_requirement(KeyBindingRequirement::Faults),
    key_binding("b", "the page of the broker", crate::screens::broker::open)
        .with_hint(7, "b", |_| "broker page")
        .in_menu_if(|model| !has_client_menu(model)),
    RESTART.with_hint(2, "R", start_hint),
    hint_only_binding("R", 7, |model| label_if(!is_selected_broker_dead(model), "restart"))
        .with_requirement(KeyBindingRequirement::Faults),
    SUSPEND
        .with_hint(10, "S", |model| label_if(!is_on_client(model), changes::suspend_hint(model))),
    POWER_LOSS,
    CUT.with_hint(11, "X", |_| "cut").in_menu_if(|model| !has_client_menu(model)),
    PRODUCE.with_hint(3, "p", |model| label_if(has_rows(model), "produce")),
    CONSUME.with_hint(4, "c", |model| label_if(has_rows(model), "consume")),
    NEW_TOPIC
        .with_hint(5, "n", |model| label_if(model.scene_options().is_none(), "new topic"))
        .in_menu(),
    key_binding("v", "scene, or table", scene::toggle_scene)
        .with_hint(5, "v", |model| {
            label_if(has_rows(model), if model.cluster.shows_scene { "table" } else { "scene" })
        })
        .in_menu_if(has_rows),
    key_binding("L", "next layer of the scene", scene::add_layer)
        .with_hint(5, "L", |model| label_if(model.cluster.shows_scene, "layer")),
    KeyBinding {
        help: "delete the topic or group",
        action: Some(selection::delete_selected),
        ..DELETE_TOPIC
    },
    EMPTY_TOPIC.in_menu_if(|model| super::selected_partition(model).is_some()),
    key_binding("M", "elect preferred leaders", changes::elect_preferred_leaders)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["elect preferred"])
        .live_only()
        .with_hint(2, "M", |model| {
            label_if(
                headline::rejoined_broker_without_leadership(&model.view).is_some(),
                "elect preferred",
            )
        })
        .in_menu_if(|model| has_rows(model) && !has_client_menu(model)),
    DEMO.in_menu_if(|model| model.view.own_clients.iter().all(|client| &*client.name != "demo")),
    key_binding("i", "show internal topics", update::toggle_internal_topics),
    key_binding("s", "sort", update::cycle_sort).with_commands(&["sort"]).with_hint(
        12,
        "s",
        |model| label_if(has_table(model), "sort"),
    ),
    KeyBinding { help: "reverse groups or clients", ..REVERSE },
    key_binding("z", "show all, or fewer", update::toggle_dense_layout),
    hint_only_binding("x", 6, |_| "actions").with_requirement(KeyBindingRequirement::Cluster),
    pause_hint_binding(8),
    key_binding("/", "", |model| start_filter(model, &PARTITIONS))
        .with_hint(9, "/", |model| label_if(has_table(model), "filter")),
    key_binding("Tab", "", |model| update::cycle_pane(model, true)),
    key_binding("⇧Tab", "", |model| update::cycle_pane(model, false)),
    key_binding("Esc", "", update::go_back)
        .with_hint(0, "Esc", |model| label_if(!model.cluster.list.filter.is_empty(), "show all")),
];

fn is_on_client(model: &Model) -> bool {
    selected_client(model).is_some()
}

/// Whether `x` is about a producer or a member, and so offers nothing for the broker.
fn has_client_menu(model: &Model) -> bool {
    is_on_client(model) || model.cluster.focused_client_row().is_some_and(|row| row.is_producer())
}

fn is_on_load(model: &Model) -> bool {
    selected_client(model).is_some_and(|client| client.group.is_none())
}

fn has_rows(model: &Model) -> bool {
    model.view.rows.total > 0
}

fn has_table(model: &Model) -> bool {
    has_rows(model) && !model.cluster.shows_scene
}
