//! The keys of the Faults screen.

use super::FaultsPane::{self, Active, Broker, Links};
use super::update;
use crate::keymap::HostCapability::Faults;
use crate::keymap::{KILL, KeyBinding, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND, help_only, hint_only, key};
use crate::model::Model;
use crate::update::open_help;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("h j k l", "link; broker; fault").hint(1, "hjkl", |model| hint_in_pane(model, Links, "link")),
    hint_only("h l", 1, |model| hint_in_pane(model, Broker, "other broker")),
    hint_only("j k", 1, |model| hint_in_pane(model, Active, "fault")),
    key("Tab", "links, broker, faults", |model| update::cycle_pane(model, true)).hint(10, "Tab", |_| "next pane"),
    key("⇧Tab", "", |model| update::cycle_pane(model, false)),
    key("↵", "edit a link; undo a fault", update::open_selected).requires(Faults).hint(2, "↵", |model| {
        match model.faults.pane {
            Links => "edit",
            Broker => "",
            Active => "undo it",
        }
    }),
    key("e", "", update::edit_traffic).requires(Faults).present_only(),
    key("c", "cut one way", update::cut_one_way)
        .requires(Faults)
        .present_only()
        .hint(3, "c", |model| hint_in_pane(model, Links, "cut one way")),
    key("X", "cut both ways", update::cut_both_ways)
        .requires(Faults)
        .present_only()
        .hint(4, "X", |model| hint_in_pane(model, Links, "cut both")),
    key("t", "delay", update::edit_delay).requires(Faults).hint(5, "t", |model| hint_in_pane(model, Links, "delay")),
    key("o", "lose messages", update::edit_loss)
        .requires(Faults)
        .hint(6, "o", |model| hint_in_pane(model, Links, "loss")),
    KILL.hint(7, "K", |model| hint_in_pane(model, Broker, "kill −9")),
    POWER_LOSS,
    SUSPEND,
    RESTART,
    key("W", "slow its disk", update::open_slow_disk_form)
        .requires(Faults)
        .with_commands(&["disk slow"])
        .present_only()
        .hint(8, "W", |model| hint_in_pane(model, Broker, "slow disk")),
    key("F", "fill its disk, heal it", update::toggle_disk_full)
        .requires(Faults)
        .with_commands(&["disk full"])
        .present_only(),
    key("C", "corrupt its disk", update::open_corrupt_form)
        .requires(Faults)
        .with_commands(&["disk corrupt"])
        .present_only(),
    key("T", "skew its clock", update::open_skew_form).requires(Faults).with_commands(&["clock skew"]).present_only(),
    key("x", "", update::open_actions).requires(Faults).present_only(),
    PRODUCE,
    NEW_TOPIC,
    key("/", "search the help", open_help).overrides_global(),
    hint_only("u", 9, |_| "undo last").requires(Faults),
    hint_only("H", 9, |_| "heal all").requires(Faults),
    key("Esc", "", update::go_back).hint(11, "Esc", |_| "cluster"),
];

/// Returns the hint if `pane` has the focus, else an empty text.
fn hint_in_pane(model: &Model, pane: FaultsPane, word: &'static str) -> &'static str {
    if model.faults.pane == pane { word } else { "" }
}
