//! The keys of the Quorum screen.

use super::update;
use crate::key_binding::{
    KeyBinding, KeyBindingRequirement, help_only_binding, hint_only_binding, key_binding, label_if,
    pause_hint_binding,
};
use crate::keymap::{CONSUME, CUT, KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND};
use crate::model::Model;
use crate::screens::dismiss_or_show_cluster;
use crate::update::actions::open_help;
use crate::update::changes::{is_selected_broker_dead, open_actions, start_hint};

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] =
    &[
        help_only_binding("h l ← →", "voter").with_hint(1, "h l", |_| "voter"),
        key_binding("↵", "all actions", open_actions)
            .with_requirement(KeyBindingRequirement::Cluster)
            .live_only()
            .with_hint(6, "↵", |_| "actions"),
        key_binding("v", "votes, newest records", update::toggle_vote_history).with_hint(
            3,
            "v",
            toggle_votes_hint,
        ),
        KILL.with_hint(4, "K", |model| label_if(!is_selected_broker_dead(model), "kill")),
        CUT.with_hint(5, "X", |_| "cut link"),
        RESTART.with_hint(4, "R", start_hint),
        SUSPEND,
        POWER_LOSS,
        help_only_binding(".", "next step")
            .with_requirement(KeyBindingRequirement::Step)
            .with_hint(2, ".", |_| "next step"),
        PRODUCE.in_menu_if(|_| false),
        CONSUME.in_menu_if(|_| false),
        NEW_TOPIC,
        key_binding("/", "search the help", open_help).overriding_global(),
        pause_hint_binding(7),
        hint_only_binding("[ ]", 8, |_| "±1 s").with_requirement(KeyBindingRequirement::Rewind),
        key_binding("Esc", "", dismiss_or_show_cluster).with_hint(9, "Esc", |_| "back"),
    ];

fn toggle_votes_hint(model: &Model) -> &'static str {
    if model.quorum.shows_votes { "records" } else { "votes" }
}
