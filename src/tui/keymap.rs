//! The keys with the same meaning on every screen, and the lookup of a key on a screen.
//!
//! Shared keys without an action (`↵`, `Tab`) are handled by the screen.
//!
//! Invariants: a screen binds a key once, and a shared key only if its row says so
//! (`KeyBinding::overriding_global`). Most lower-case keys only read, and most upper-case keys
//! change something.
//!
//! Not here: keys in text fields and dialogs (`text_input`, `overlays`).

use super::key_binding::{
    HelpSection, KeyAction, KeyBinding, KeyBindingRequirement, help_only_binding, key_binding,
};
use super::list::{SelectionMove, input};
use super::msg::{ClockKey, Cmd};
use super::screen::Screen;
use super::screens::{ScreenSpec, events};
use super::update::{actions, changes, time};

pub use super::key_names::key_for_name;

const fn global_binding(keys: &'static str, help: &'static str, action: KeyAction) -> KeyBinding {
    key_binding(keys, help, action).in_help_section(HelpSection::Everywhere)
}

const fn clock_binding(
    keys: &'static str,
    help: &'static str,
    need: KeyBindingRequirement,
    action: KeyAction,
) -> KeyBinding {
    key_binding(keys, help, action).with_requirement(need).in_help_section(HelpSection::Time)
}

/// The shared keys, without those that open a screen.
const SHARED: &[KeyBinding] = &[
    help_only_binding("Tab", "next pane").in_help_section(HelpSection::Everywhere),
    help_only_binding("⇧Tab", "previous pane").in_help_section(HelpSection::Everywhere),
    help_only_binding("↵", "open").in_help_section(HelpSection::Everywhere),
    help_only_binding("Esc", "back").in_help_section(HelpSection::Everywhere),
    global_binding(":", "every command", |model| actions::open_palette(model, "")),
    help_only_binding("/", "filter this list")
        .in_help_section(HelpSection::Everywhere)
        .with_commands(&["filter"]),
    global_binding("? F1", "this help", actions::open_help).with_commands(&["help"]),
    global_binding("w", "explain the headline or row", actions::open_explanation),
    global_binding("x", "all actions", changes::open_actions)
        .with_requirement(KeyBindingRequirement::Cluster)
        .live_only(),
    global_binding("r", "refresh", |_| vec![Cmd::Refresh])
        .with_requirement(KeyBindingRequirement::Refresh),
    global_binding("y", "copy the bootstrap servers", actions::copy_bootstrap_servers)
        .with_commands(&["copy"]),
    global_binding("Ctrl-S", "save a screenshot (SVG)", actions::take_screenshot)
        .with_commands(&["screenshot"]),
    global_binding("P", "presenter mode", actions::toggle_presenter),
    global_binding("q", "quit", actions::quit).with_commands(&["quit"]).ignoring_min_size(),
    global_binding("Ctrl-C", "quit (twice: at once)", actions::quit).ignoring_min_size(),
    global_binding("Ctrl-Z", "suspend the console (fg)", |_| vec![Cmd::Suspend]),
    global_binding("H", "remove every fault", changes::heal_all)
        .with_requirement(KeyBindingRequirement::Faults)
        .with_commands(&["heal"])
        .live_only(),
    global_binding("u", "undo the last fault", changes::undo_last_fault)
        .with_requirement(KeyBindingRequirement::Faults)
        .with_commands(&["undo"])
        .live_only(),
    key_binding("Ctrl-L", "draw everything again", |_| vec![Cmd::Redraw])
        .in_help_section(HelpSection::Unlisted),
    key_binding("Ctrl-P", "every command", |model| actions::open_palette(model, ""))
        .in_help_section(HelpSection::Unlisted),
    clock_binding("Space", "pause, run", KeyBindingRequirement::Pause, |model| {
        time::on_clock_key(model, ClockKey::TogglePause)
    })
    .with_commands(&["pause", "run"])
    .ignoring_min_size(),
    clock_binding(".", "a step forward", KeyBindingRequirement::Frames, time::step_forward)
        .with_commands(&["step"]),
    clock_binding(",", "a step back", KeyBindingRequirement::Frames, time::step_back),
    clock_binding("[", "a second back", KeyBindingRequirement::Past, time::seek_second_back)
        .with_commands(&["rewind"]),
    clock_binding("]", "a second forward", KeyBindingRequirement::Past, time::seek_second_forward),
    clock_binding(
        "B",
        "start a new history here",
        KeyBindingRequirement::Rewind,
        time::start_new_branch,
    )
    .with_commands(&["branch"]),
    clock_binding("{", "previous event", KeyBindingRequirement::Nothing, |model| {
        time::on_clock_key(model, ClockKey::AdjacentEvent { is_forward: false })
    }),
    clock_binding("}", "next event", KeyBindingRequirement::Nothing, |model| {
        time::on_clock_key(model, ClockKey::AdjacentEvent { is_forward: true })
    }),
    clock_binding("-", "slower", KeyBindingRequirement::Slow, |model| {
        time::on_clock_key(model, ClockKey::Speed { is_faster: false })
    }),
    clock_binding("=", "faster", KeyBindingRequirement::Slow, |model| {
        time::on_clock_key(model, ClockKey::Speed { is_faster: true })
    }),
    clock_binding("+", "faster", KeyBindingRequirement::Slow, |model| {
        time::on_clock_key(model, ClockKey::Speed { is_faster: true })
    })
    .in_help_section(HelpSection::Unlisted),
    clock_binding(
        "End",
        "return to the present",
        KeyBindingRequirement::Nothing,
        time::go_to_present_or_list_end,
    ),
    clock_binding(
        "'",
        "go to the message or mark",
        KeyBindingRequirement::Nothing,
        time::go_to_toast_or_bookmark,
    ),
    clock_binding(events::OPEN_KEY, "list all events", KeyBindingRequirement::Nothing, |model| {
        events::open(model, "")
    })
    .with_commands(&["events"]),
    clock_binding("m", "mark this time", KeyBindingRequirement::Past, time::add_bookmark),
    clock_binding(
        "Z",
        "length of the timeline",
        KeyBindingRequirement::Nothing,
        time::cycle_timeline_span,
    ),
];

/// All keys that every screen shares; those that open a screen come first.
pub const KEYMAP: &[KeyBinding] = &{
    let mut all = [SHARED[0]; Screen::ALL.len() + SHARED.len()];
    let mut at = 0;
    while at < all.len() {
        all[at] = match at.checked_sub(Screen::ALL.len()) {
            Some(shared) => SHARED[shared],
            None => Screen::ALL[at].spec().tab.in_help_section(HelpSection::Everywhere),
        };
        at += 1;
    }
    all
};

/// Keys that move the selection, on every screen.
const MOVES: [(&str, SelectionMove); 8] = [
    ("k ↑", SelectionMove::Up),
    ("j ↓", SelectionMove::Down),
    ("h ←", SelectionMove::Left),
    ("l →", SelectionMove::Right),
    ("PgUp Ctrl-U", SelectionMove::PageUp),
    ("PgDn Ctrl-D", SelectionMove::PageDown),
    ("g Home", SelectionMove::First),
    ("G", SelectionMove::Last),
];

/// Sorts the list that has the focus.
pub(crate) const SORT: KeyBinding =
    key_binding("s", "sort by the next column", input::sort_by_next_column);
/// Reverses its order.
pub(crate) const REVERSE: KeyBinding = key_binding("I", "reverse the order", input::reverse_order);
/// Kills the selected broker.
pub const KILL: KeyBinding = key_binding("K", "kill −9", changes::kill_selected_broker)
    .with_requirement(KeyBindingRequirement::Faults)
    .with_commands(&["kill"])
    .live_only();
/// Restarts it, or starts it.
pub(crate) const RESTART: KeyBinding =
    key_binding("R", "restart, or start", changes::restart_broker)
        .with_requirement(KeyBindingRequirement::Faults)
        .with_commands(&["restart", "start"])
        .live_only();
/// Suspends or resumes it.
pub(crate) const SUSPEND: KeyBinding = key_binding("S", "suspend, resume", changes::toggle_suspend)
    .with_requirement(KeyBindingRequirement::Faults)
    .with_commands(&["suspend", "resume"])
    .live_only();
/// Cuts its power.
pub(crate) const POWER_LOSS: KeyBinding = key_binding("O", "power loss", changes::cut_broker_power)
    .with_requirement(KeyBindingRequirement::Faults)
    .with_commands(&["powerloss"])
    .live_only();
/// Opens the menu of its links to cut.
pub(crate) const CUT: KeyBinding =
    key_binding("X", "cut a link, both ways", changes::open_cut_link_menu)
        .with_requirement(KeyBindingRequirement::Faults)
        .with_commands(&["link cut"])
        .live_only()
        .in_menu();
/// Opens the form of a record.
pub(crate) const PRODUCE: KeyBinding = key_binding("p", "produce", actions::open_produce_form)
    .with_requirement(KeyBindingRequirement::Change)
    .with_commands(&["produce"])
    .live_only()
    .in_menu();
/// Opens the form of a consumer.
pub(crate) const CONSUME: KeyBinding = key_binding("c", "consume", actions::open_consume_form)
    .with_requirement(KeyBindingRequirement::Cluster)
    .with_commands(&["consume"])
    .live_only()
    .in_menu();
/// Opens the form of a topic.
pub(crate) const NEW_TOPIC: KeyBinding =
    key_binding("n", "new topic", actions::open_new_topic_form)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["topic create"])
        .live_only();
/// Deletes all records in the topic of the selected partition.
pub(crate) const EMPTY_TOPIC: KeyBinding =
    key_binding("E", "empty the topic", changes::empty_topic)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["topic empty"])
        .live_only();
/// Deletes the topic of the selected partition.
pub(crate) const DELETE_TOPIC: KeyBinding =
    key_binding("D", "delete the topic", changes::delete_topic)
        .with_requirement(KeyBindingRequirement::Change)
        .with_commands(&["topic delete"])
        .live_only();

/// The row that binds a key on a screen: its own before the shared ones.
pub(crate) fn find_binding(spec: &ScreenSpec, name: &str) -> Option<&'static KeyBinding> {
    spec.keys.0.iter().chain(KEYMAP).find(|row| row.action.is_some() && row.has_key(name))
}

/// How a key moves the selection.
pub(crate) fn list_move_for_key(name: &str) -> Option<SelectionMove> {
    MOVES.into_iter().find(|(keys, _)| keys.split(' ').any(|key| key == name)).map(|(_, to)| to)
}

/// The name of a key on a screen, and its help text.
pub(crate) fn key_help(spec: &ScreenSpec, name: &str) -> Option<(&'static str, &'static str)> {
    let row =
        spec.keys.0.iter().chain(KEYMAP).find(|row| !row.help.is_empty() && row.has_key(name))?;
    Some((row.keys.split(' ').find(|keys| *keys == name)?, row.help))
}

/// The key for a command. The palette shows it, so that users learn the shortcut.
pub fn key_for_command(name: &str) -> Option<&'static str> {
    let own = Screen::ALL.iter().flat_map(|screen| screen.spec().keys.0);
    KEYMAP.iter().chain(own).find(|row| row.commands.contains(&name)).map(|row| row.keys)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::{KeyCode, KeyEvent, KeyModifiers};
    use crate::key_names::key_name;
    use crate::screens::records;
    use kafkarium_view::{AttachedClusterStatus, ClusterHostView, HostCapabilities};
    use std::collections::BTreeSet;

    fn tables() -> impl Iterator<Item = &'static ScreenSpec> {
        Screen::ALL.iter().copied().map(Screen::spec).chain([
            &records::SPEC,
            &records::RECORD_SPEC,
            &crate::screens::broker::SPEC,
            &crate::screens::application::SPEC,
            &events::SPEC,
        ])
    }

    fn key_names(keys: &str) -> impl Iterator<Item = &str> {
        keys.split([' ', '–']).filter(|word| !["…", ""].contains(word))
    }

    #[test]
    fn no_screen_binds_a_key_twice() {
        for spec in tables() {
            let mut bound: BTreeSet<&str> =
                MOVES.iter().flat_map(|(keys, _)| key_names(keys)).collect();
            let own = spec.keys.0.iter().filter(|row| row.action.is_some());
            let is_replaced =
                |word: &str| own.clone().any(|row| row.is_override && row.has_key(word));
            let shared = KEYMAP
                .iter()
                .filter(|row| row.action.is_some())
                .flat_map(|row| key_names(row.keys));
            let shared = shared.filter(|word| !is_replaced(word));
            for word in own.clone().flat_map(|row| key_names(row.keys)).chain(shared) {
                assert!(bound.insert(word), "{}: {word} is bound twice", spec.name);
            }
            for row in own.filter(|row| row.is_override) {
                assert!(
                    KEYMAP.iter().any(|shared| shared.has_key(row.keys)),
                    "{}: {} replaces nothing",
                    spec.name,
                    row.keys
                );
            }
        }
    }

    /// A row or hint for a key without an effect would mislead.
    #[test]
    fn every_key_in_help_and_hints_is_bound() {
        for spec in tables() {
            let hints = spec.keys.0.iter().filter_map(|row| Some((row, row.hint?.keys)));
            let described = spec.keys.0.iter().map(|row| (row, row.keys)).chain(hints);
            for (row, keys) in described.filter(|(row, _)| !row.is_screen_handled) {
                let is_bound = |word: &str| {
                    list_move_for_key(word).is_some() || find_binding(spec, word).is_some()
                };
                for word in key_names(keys) {
                    assert!(is_bound(word), "{}: {word} of “{}” does nothing", spec.name, row.help);
                }
            }
        }
    }

    #[test]
    fn a_recording_offers_no_cluster_key_and_a_read_only_cluster_no_key_that_changes_it() {
        let recording = ClusterHostView {
            can: HostCapabilities { recall: true, ..HostCapabilities::default() },
            ..ClusterHostView::default()
        };
        let rows =
            tables().flat_map(|spec| spec.keys.0).chain(KEYMAP).filter(|row| row.is_present_only);
        let offered: Vec<_> = rows
            .filter(|row| row.requirement.is_available(&recording))
            .map(|row| (row.keys, row.help))
            .collect();
        assert_eq!(offered, []);
        let can = HostCapabilities { pause: true, recall: true, ..HostCapabilities::default() };
        let read_only = ClusterHostView {
            can,
            attached: Some(AttachedClusterStatus::default()),
            ..ClusterHostView::default()
        };
        assert_eq!(
            [PRODUCE, NEW_TOPIC, DELETE_TOPIC, CONSUME]
                .map(|row| row.requirement.is_available(&read_only)),
            [false, false, false, true]
        );
    }

    #[test]
    fn every_key_of_a_table_can_be_pressed() {
        let codes = (' '..='~').map(KeyCode::Char).chain((1..=12).map(KeyCode::F)).chain([
            KeyCode::Tab,
            KeyCode::BackTab,
            KeyCode::Enter,
            KeyCode::Esc,
            KeyCode::Up,
            KeyCode::Down,
            KeyCode::Left,
            KeyCode::Right,
            KeyCode::Home,
            KeyCode::End,
            KeyCode::PageUp,
            KeyCode::PageDown,
        ]);
        let modifiers = [KeyModifiers::NONE, KeyModifiers::CONTROL];
        let pressed =
            codes.flat_map(|code| modifiers.map(|held| key_name(&KeyEvent::new(code, held))));
        let pressed: BTreeSet<String> = pressed.flatten().collect();
        let own = tables().flat_map(|spec| spec.keys.0).chain(KEYMAP).map(|row| row.keys);
        for word in own.chain(MOVES.map(|(keys, _)| keys)).flat_map(key_names) {
            assert!(pressed.contains(word), "no key is called {word}");
        }
    }

    #[test]
    fn shift_is_understood_in_both_protocols() {
        let key_name = |code, modifiers| key_name(&KeyEvent::new(code, modifiers));
        assert_eq!(key_name(KeyCode::Char('K'), KeyModifiers::SHIFT).as_deref(), Some("K"));
        assert_eq!(key_name(KeyCode::Char('k'), KeyModifiers::SHIFT).as_deref(), Some("K"));
        assert_eq!(key_name(KeyCode::Char('k'), KeyModifiers::NONE).as_deref(), Some("k"));
        assert_eq!(key_name(KeyCode::Char('k'), KeyModifiers::ALT), None);
        assert_eq!(
            key_name(KeyCode::Tab, KeyModifiers::SHIFT),
            key_name(KeyCode::BackTab, KeyModifiers::SHIFT)
        );
        assert_eq!(key_name(KeyCode::Char('s'), KeyModifiers::CONTROL).as_deref(), Some("Ctrl-S"));
    }

    #[test]
    fn a_command_has_the_key_that_runs_it() {
        let keys =
            ["kill", "start", "disk slow", "topic alter", "learn", "help"].map(key_for_command);
        assert_eq!(keys, ["K", "R", "W", "e", "9", "? F1"].map(Some));
        assert_eq!(key_for_command("no such command"), None);
    }
}
