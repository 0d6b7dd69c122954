//! The keys of the Cluster screen.

use super::update;
use crate::keymap::{
    CONSUME, CUT, DELETE_TOPIC, HostCapability, KILL, KeyBinding, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND,
    help_only, key, pause_hint_at,
};
use crate::update::changes;

/// The demo workload.
pub(super) const DEMO: KeyBinding =
    key("d", "start the demo workload", update::start_demo).requires(HostCapability::Demo).present_only();

/// The key bindings of the screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("j k ↓ ↑", "partition (g G: ends)"),
    help_only("h l ← →", "broker"),
    key("↵", "open the partition", update::open_partition),
    KILL.hint(1, "K", |_| "kill −9"),
    RESTART.hint(2, "R", |_| "restart"),
    SUSPEND.hint(3, "S", |_| "suspend"),
    POWER_LOSS,
    CUT.hint(9, "X", |_| "cut"),
    PRODUCE.hint(4, "p", |_| "produce"),
    CONSUME.hint(5, "c", |_| "consume"),
    NEW_TOPIC.hint(6, "n", |_| "new topic"),
    DELETE_TOPIC,
    DEMO,
    key("s", "sort", update::cycle_sort).with_commands(&["sort"]).hint(10, "s", |_| "sort"),
    key("z", "show all, or fewer", update::toggle_dense),
    pause_hint_at(7),
    key("/", "", update::open_filter).hint(8, "/", |_| "filter"),
    key("Tab", "", update::toggle_pane),
    key("⇧Tab", "", update::toggle_pane),
    key("Esc", "", update::go_back),
    key("x", "", changes::open_actions).requires(HostCapability::Cluster).present_only(),
];
