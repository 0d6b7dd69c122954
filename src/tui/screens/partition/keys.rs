//! The keys of the Partition screen.

use super::update;
use crate::keymap::{
    CONSUME, CUT, DELETE_TOPIC, HostCapability, KILL, KeyBinding, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND,
    help_only, key, pause_hint_at,
};
use crate::layout::WidthBreakpoint;
use crate::model::Model;
use crate::update::changes;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("h l ← →", "partition").hint(1, "h l", |_| "partition"),
    help_only("j k ↓ ↑", "replica").hint(2, "j k", |_| "replica"),
    help_only("PgUp PgDn", "earlier, later offsets").hint(5, "PgUp PgDn", |_| "scroll"),
    help_only("g G", "first, last offset"),
    key("o", "go to an offset", update::prompt_offset).hint(4, "o", |_| "go to offset"),
    key("z", "zoom", update::cycle_zoom).hint(6, "z", |_| "zoom"),
    key("t", "replay the truncation", update::replay_truncation).hint(3, "t", replay_hint),
    key("/", "search for a partition", update::search_partition).overrides_global(),
    key("Tab", "next table", |model| update::cycle_tables(model, 1)).hint(8, "Tab", tables_hint),
    key("⇧Tab", "", |model| update::cycle_tables(model, 2)),
    KILL.hint(7, "K", |_| "kill −9"),
    RESTART,
    SUSPEND,
    POWER_LOSS,
    CUT,
    key("↵ x", "all actions", changes::open_actions).requires(HostCapability::Cluster).present_only(),
    PRODUCE,
    CONSUME,
    NEW_TOPIC,
    DELETE_TOPIC,
    pause_hint_at(9),
    key("Esc", "", update::go_back).hint(10, "Esc", |_| "back"),
];

fn replay_hint(model: &Model) -> &'static str {
    let has_frames = model.view.partition_detail.as_ref().is_some_and(|detail| detail.truncation.is_some());
    if has_frames { "truncation frames" } else { "" }
}

/// If not all tables are visible.
fn tables_hint(model: &Model) -> &'static str {
    if model.layout().is_some_and(|frame| frame.width < WidthBreakpoint::Full) { "tables" } else { "" }
}
