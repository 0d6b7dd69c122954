//! The keys of the Quorum screen.

use super::update;
use crate::keymap::{
    CONSUME, CUT, HostCapability, KILL, KeyBinding, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND, help_only,
    hint_only, key, pause_hint_at,
};
use crate::model::Model;
use crate::screens::back_to_cluster;
use crate::update::open_help;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("h l ← →", "voter").hint(1, "h l", |_| "voter"),
    key("↵ x", "all actions", update::open_actions).requires(HostCapability::Cluster).present_only().hint(
        6,
        "↵",
        |model| if model.view.host.can.faults { "actions" } else { "" },
    ),
    key("v", "votes, newest records", update::toggle_votes).hint(3, "v", toggle_votes_hint),
    KILL.hint(4, "K", |_| "kill −9"),
    CUT.hint(5, "X", |_| "cut link"),
    RESTART,
    SUSPEND,
    POWER_LOSS,
    help_only(".", "next step").requires(HostCapability::Step).hint(2, ".", |_| "next step"),
    PRODUCE,
    CONSUME,
    NEW_TOPIC,
    key("/", "search the help", open_help).overrides_global(),
    pause_hint_at(7),
    hint_only("[ ]", 8, |_| "±1 s").requires(HostCapability::Rewind),
    key("Esc", "", back_to_cluster).hint(9, "Esc", |_| "cluster"),
];

fn toggle_votes_hint(model: &Model) -> &'static str {
    if model.quorum.shows_votes { "records" } else { "votes" }
}
