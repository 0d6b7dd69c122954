//! The keys of the Faults screen.

use super::FaultsPane::{self, Active, Broker, Links};
use super::update;
use crate::key_binding::KeyBindingRequirement::Faults;
use crate::key_binding::{KeyBinding, help_only_binding, hint_only_binding, key_binding, label_if};
use crate::keymap::{KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND};
use crate::model::Model;
use crate::update::actions::open_help;
use crate::update::changes::{is_selected_broker_dead, start_hint};

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] =
    &[
        help_only_binding("h j k l", "link; broker; fault")
            .with_hint(1, "h j k l", |model| label_if(is_focused(model, Links), "link")),
        hint_only_binding("h l", 1, |model| label_if(is_focused(model, Broker), "other broker")),
        key_binding("Tab", "links, broker, faults", |model| update::cycle_pane(model, true))
            .with_hint(10, "Tab", |_| "next pane"),
        key_binding("⇧Tab", "", |model| update::cycle_pane(model, false)),
        key_binding("↵", "edit a link; undo a fault", update::open_selected)
            .with_requirement(Faults)
            .with_hint(2, "↵", |model| match model.faults.pane {
                Links => label_if(is_on_link(model), "edit"),
                Broker => "actions",
                Active => label_if(has_faults(model), "undo it"),
            })
            .in_menu_if(is_on_link),
        key_binding("e", "", update::edit_link_traffic).with_requirement(Faults).live_only(),
        key_binding("c", "cut one way", update::cut_one_way)
            .with_requirement(Faults)
            .live_only()
            .with_hint(3, "c", |model| label_if(is_on_link(model), "cut one way")),
        key_binding("X", "cut both ways", update::cut_both_ways)
            .with_requirement(Faults)
            .live_only()
            .with_hint(4, "X", |model| label_if(is_on_link(model), "cut both")),
        key_binding("t", "delay", update::edit_link_delay).with_requirement(Faults).with_hint(
            5,
            "t",
            |model| label_if(is_on_link(model), "delay"),
        ),
        key_binding("o", "lose messages", update::edit_link_loss)
            .with_requirement(Faults)
            .with_hint(6, "o", |model| label_if(is_on_link(model), "loss")),
        KILL.with_hint(7, "K", |model| {
            label_if(is_focused(model, Broker) && !is_selected_broker_dead(model), "kill −9")
        }),
        POWER_LOSS,
        SUSPEND,
        RESTART.with_hint(7, "R", |model| label_if(is_focused(model, Broker), start_hint(model))),
        key_binding("W", "slow its disk", update::open_slow_disk_form)
            .with_requirement(Faults)
            .with_commands(&["disk slow"])
            .live_only()
            .with_hint(8, "W", |model| label_if(is_focused(model, Broker), "slow disk")),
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
        hint_only_binding("x", 8, |model| label_if(is_on_link(model), "actions"))
            .with_requirement(Faults),
        PRODUCE.in_menu_if(|_| false),
        NEW_TOPIC,
        key_binding("/", "search the help", open_help).overriding_global(),
        hint_only_binding("u", 9, |model| label_if(has_faults(model), "undo last"))
            .with_requirement(Faults),
        hint_only_binding("H", 9, |model| label_if(has_faults(model), "heal all"))
            .with_requirement(Faults),
        key_binding("Esc", "", update::go_back).with_hint(11, "Esc", |_| "back"),
    ];

fn is_focused(model: &Model, pane: FaultsPane) -> bool {
    model.faults.pane == pane
}

fn is_on_link(model: &Model) -> bool {
    is_focused(model, Links) && update::selected_link(model).is_some()
}

fn has_faults(model: &Model) -> bool {
    !model.view.faults.is_empty()
}
