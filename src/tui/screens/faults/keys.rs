//! The keys of the Faults screen.

use super::FaultsPane::{self, Active, Broker, Links};
use super::update;
use crate::key_binding::KeyBindingRequirement::Faults;
use crate::key_binding::{KeyBinding, help_only_binding, hint_only_binding, key_binding};
use crate::keymap::{KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND};
use crate::model::Model;
use crate::update::actions::open_help;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("h j k l", "link; broker; fault")
        .with_hint(1, "hjkl", |model| hint_if_pane_focused(model, Links, "link")),
    hint_only_binding("h l", 1, |model| hint_if_pane_focused(model, Broker, "other broker")),
    hint_only_binding("j k", 1, |model| hint_if_pane_focused(model, Active, "fault")),
    key_binding("Tab", "links, broker, faults", |model| update::cycle_pane(model, true)).with_hint(
        10,
        "Tab",
        |_| "next pane",
    ),
    key_binding("⇧Tab", "", |model| update::cycle_pane(model, false)),
    key_binding("↵", "edit a link; undo a fault", update::open_selected).with_requirement(Faults).with_hint(
        2,
        "↵",
        |model| match model.faults.pane {
            Links => "edit",
            Broker => "",
            Active => "undo it",
        },
    ),
    key_binding("e", "", update::edit_link_traffic).with_requirement(Faults).live_only(),
    key_binding("c", "cut one way", update::cut_one_way).with_requirement(Faults).live_only().with_hint(
        3,
        "c",
        |model| hint_if_pane_focused(model, Links, "cut one way"),
    ),
    key_binding("X", "cut both ways", update::cut_both_ways).with_requirement(Faults).live_only().with_hint(
        4,
        "X",
        |model| hint_if_pane_focused(model, Links, "cut both"),
    ),
    key_binding("t", "delay", update::edit_link_delay)
        .with_requirement(Faults)
        .with_hint(5, "t", |model| hint_if_pane_focused(model, Links, "delay")),
    key_binding("o", "lose messages", update::edit_link_loss)
        .with_requirement(Faults)
        .with_hint(6, "o", |model| hint_if_pane_focused(model, Links, "loss")),
    KILL.with_hint(7, "K", |model| hint_if_pane_focused(model, Broker, "kill −9")),
    POWER_LOSS,
    SUSPEND,
    RESTART,
    key_binding("W", "slow its disk", update::open_slow_disk_form)
        .with_requirement(Faults)
        .with_commands(&["disk slow"])
        .live_only()
        .with_hint(8, "W", |model| hint_if_pane_focused(model, Broker, "slow disk")),
    key_binding("F", "fill its disk, heal it", update::toggle_disk_full)
        .with_requirement(Faults)
        .with_commands(&["disk full"])
        .live_only(),
    key_binding("C", "corrupt its disk", update::open_corrupt_log_form)
        .with_requirement(Faults)
        .with_commands(&["disk corrupt"])
        .live_only(),
    key_binding("T", "skew its clock", update::open_clock_skew_form)
        .with_requirement(Faults)
        .with_commands(&["clock skew"])
        .live_only(),
    key_binding("x", "", update::open_actions).with_requirement(Faults).live_only(),
    PRODUCE,
    NEW_TOPIC,
    key_binding("/", "search the help", open_help).overriding_global(),
    hint_only_binding("u", 9, |_| "undo last").with_requirement(Faults),
    hint_only_binding("H", 9, |_| "heal all").with_requirement(Faults),
    key_binding("Esc", "", update::go_back).with_hint(11, "Esc", |_| "cluster"),
];

/// Returns the hint if `pane` has the focus, else an empty text.
fn hint_if_pane_focused(model: &Model, pane: FaultsPane, word: &'static str) -> &'static str {
    if model.faults.pane == pane { word } else { "" }
}
