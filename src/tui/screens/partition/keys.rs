//! The keys of the Partition screen.

use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};
use crate::keymap::{
    CONSUME, CUT, DELETE_TOPIC, KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, REVERSE, SORT,
    SUSPEND,
};
use crate::layout::WidthBreakpoint;
use crate::model::Model;
use crate::update::changes::{self, is_selected_broker_dead, start_hint};

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("h l ← →", "partition").with_hint(1, "h l", |model| {
        let detail = model.view.partition_detail.as_ref();
        label_if(
            detail.is_some_and(|detail| detail.previous.is_some() || detail.next.is_some()),
            "partition",
        )
    }),
    help_only_binding("j k ↓ ↑", "replica")
        .with_hint(2, "j k", |model| label_if(has_partition(model), "replica")),
    help_only_binding("PgUp PgDn", "earlier, later offsets")
        .with_hint(7, "PgUp PgDn", |model| label_if(has_partition(model), "scroll")),
    help_only_binding("g G", "first, last offset"),
    key_binding("o", "go to an offset", update::prompt_offset)
        .with_hint(5, "o", |model| label_if(has_partition(model), "go to offset"))
        .in_menu_if(has_partition),
    key_binding("z", "zoom", update::cycle_zoom)
        .with_hint(6, "z", |model| label_if(has_partition(model), "zoom")),
    key_binding("t", "replay the truncation", update::replay_truncation)
        .with_hint(3, "t", replay_hint)
        .in_menu_if(|model| !replay_hint(model).is_empty()),
    key_binding("/", "search for a partition", update::open_partition_filter).overriding_global(),
    key_binding("Tab", "next table", |model| update::cycle_tables(model, 1)).with_hint(
        8,
        "Tab",
        tables_hint,
    ),
    KeyBinding { help: "sort the producers", ..SORT },
    REVERSE,
    key_binding("⇧Tab", "", |model| update::cycle_tables(model, 2)),
    KILL.with_hint(4, "K", |model| label_if(!is_selected_broker_dead(model), "kill")),
    RESTART.with_hint(4, "R", start_hint),
    SUSPEND,
    POWER_LOSS,
    CUT,
    key_binding("↵", "all actions", changes::open_actions)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only(),
    hint_only_binding("x", 8, |_| "actions").with_requirement(KeyBindingRequirement::Cluster),
    PRODUCE,
    CONSUME,
    NEW_TOPIC,
    DELETE_TOPIC,
    pause_hint_binding(9),
    key_binding("Esc", "", update::go_back).with_hint(10, "Esc", |_| "back"),
];

fn has_partition(model: &Model) -> bool {
    model.view.partition_detail.is_some()
}

fn replay_hint(model: &Model) -> &'static str {
    let has_frames =
        model.view.partition_detail.as_ref().is_some_and(|detail| detail.truncation.is_some());
    if has_frames { "truncation frames" } else { "" }
}

/// If not all tables are visible.
fn tables_hint(model: &Model) -> &'static str {
    label_if(
        has_partition(model)
            && model.layout().is_some_and(|frame| frame.width < WidthBreakpoint::Full),
        "tables",
    )
}
