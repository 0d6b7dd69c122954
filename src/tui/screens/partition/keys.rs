//! The keys of the Partition screen.

use super::update;
use crate::key_binding::{KeyBinding, KeyBindingRequirement, help_only_binding, key_binding, pause_hint_binding};
use crate::keymap::{CONSUME, CUT, DELETE_TOPIC, KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND};
use crate::layout::WidthBreakpoint;
use crate::model::Model;
use crate::update::changes;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("h l ← →", "partition").with_hint(1, "h l", |_| "partition"),
    help_only_binding("j k ↓ ↑", "replica").with_hint(2, "j k", |_| "replica"),
    help_only_binding("PgUp PgDn", "earlier, later offsets").with_hint(5, "PgUp PgDn", |_| "scroll"),
    help_only_binding("g G", "first, last offset"),
    key_binding("o", "go to an offset", update::prompt_offset).with_hint(4, "o", |_| "go to offset"),
    key_binding("z", "zoom", update::cycle_zoom).with_hint(6, "z", |_| "zoom"),
    key_binding("t", "replay the truncation", update::replay_truncation).with_hint(3, "t", replay_hint),
    key_binding("/", "search for a partition", update::open_partition_filter).overriding_global(),
    key_binding("Tab", "next table", |model| update::cycle_tables(model, 1)).with_hint(8, "Tab", tables_hint),
    key_binding("⇧Tab", "", |model| update::cycle_tables(model, 2)),
    KILL.with_hint(7, "K", |_| "kill −9"),
    RESTART,
    SUSPEND,
    POWER_LOSS,
    CUT,
    key_binding("↵ x", "all actions", changes::open_actions)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only(),
    PRODUCE,
    CONSUME,
    NEW_TOPIC,
    DELETE_TOPIC,
    pause_hint_binding(9),
    key_binding("Esc", "", update::go_back).with_hint(10, "Esc", |_| "back"),
];

fn replay_hint(model: &Model) -> &'static str {
    let has_frames = model.view.partition_detail.as_ref().is_some_and(|detail| detail.truncation.is_some());
    if has_frames { "truncation frames" } else { "" }
}

/// If not all tables are visible.
fn tables_hint(model: &Model) -> &'static str {
    if model.layout().is_some_and(|frame| frame.width < WidthBreakpoint::Full) { "tables" } else { "" }
}
