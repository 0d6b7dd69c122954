//! The keys of the Quorum screen.

use super::update;
use crate::keymap::{
    CONSUME, CUT, KILL, KeyBinding, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, Requirement, SUSPEND, help_only,
    hint_only, key, pause_hint_at,
};
use crate::model::Model;
use crate::screens::back_to_cluster;
use crate::update::open_help;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("h l ← →", "voter").hint(1, "h l", |_| "voter"),
    key("↵ x", "all actions", update::open_actions)
        .needs(Requirement::Cluster)
        .present_only()
        .hint(6, "↵", |model| if model.view.host.can.faults { "actions" } else { "" }),
    key("v", "votes, newest records", update::toggle_votes).hint(3, "v", toggle_votes_hint),
    KILL.hint(4, "K", |_| "kill −9"),
    CUT.hint(5, "X", |_| "cut link"),
    RESTART,
    SUSPEND,
    POWER_LOSS,
    help_only(".", "next step").needs(Requirement::Step).hint(2, ".", |_| "next step"),
    PRODUCE,
    CONSUME,
    NEW_TOPIC,
    key("/", "search the help", open_help).overriding(),
    pause_hint_at(7),
    hint_only("[ ]", 8, |_| "±1 s").needs(Requirement::Rewind),
    key("Esc", "", back_to_cluster).hint(9, "Esc", |_| "cluster"),
];

fn toggle_votes_hint(model: &Model) -> &'static str {
    if model.quorum.shows_votes { "records" } else { "votes" }
}
