//! The keys of a screen, and the keys with the same meaning on every screen.
//!
//! A row has the names of its keys (`j k ↓ ↑`), and binds these keys, so hints, `?` and the manual always match. An
//! action is a function of its screen. Shared keys without an action (`↵`, `Tab`) are handled by the screen.
//!
//! Invariants: a screen binds a key once, and a shared key only if its row says so ([`Binding::instead`]). Most
//! lower-case keys only read, and most upper-case keys change something.
//!
//! Not here: keys in text fields and dialogs (the last row of a dialog lists them).

use super::list::Move;
use super::model::Model;
use super::msg::Cmd;
use super::screens::{Parts, Screen};
use super::update::{self, changes, time};
use crate::common::picture::view::HostFacts;
use crate::sorted::Sorting;
use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

/// What a key does.
pub type Does = fn(&mut Model) -> Vec<Cmd>;

/// The section of the help that lists a binding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    /// The same everywhere.
    Everywhere,
    /// The clock.
    Time,
    /// One screen's own.
    Screen,
    /// Not listed: another name of a key, or a key that another row describes.
    Unlisted,
}

/// What a binding needs of the host to be offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    Nothing,
    /// A cluster, not only a recording.
    Cluster,
    /// A cluster that may be changed.
    Change,
    /// `Capabilities::pause`.
    Pause,
    /// `Capabilities::slow`.
    Slow,
    /// `Capabilities::step`.
    Step,
    /// `Capabilities::rewind`.
    Rewind,
    /// `Capabilities::rewind` or `Capabilities::recall`.
    Past,
    /// `Capabilities::step`, or a recording with single frames.
    Pictures,
    /// `Capabilities::faults`.
    Faults,
    /// `Capabilities::demo`.
    Demo,
    /// `Capabilities::refresh`.
    Refresh,
    /// `Capabilities::sql`.
    Sql,
}

impl Need {
    /// Whether the host can do it.
    pub fn met(self, host: &HostFacts) -> bool {
        let can = host.can;
        match self {
            Need::Nothing => true,
            Need::Cluster => !host.is_recording(),
            Need::Change => host.may_change(),
            Need::Pause => can.pause,
            Need::Slow => can.slow,
            Need::Step => can.step,
            Need::Rewind => can.rewind,
            Need::Past => can.rewind || can.recall,
            Need::Pictures => can.step || can.recall,
            Need::Faults => can.faults,
            Need::Demo => can.demo,
            Need::Refresh => can.refresh,
            Need::Sql => can.sql,
        }
    }
}

/// The entry of a binding in the hint row.
#[derive(Debug, Clone, Copy)]
pub struct Hint {
    /// Its place in the row.
    pub place: u8,
    /// The keys as the row shows them.
    pub shown: &'static str,
    /// A word or two; empty while the key has no effect.
    pub word: fn(&Model) -> &'static str,
}

/// One row of a table.
#[derive(Debug, Clone, Copy)]
pub struct Binding {
    /// The keys, as they are written and bound.
    pub shown: &'static str,
    /// A line for the help; empty: it is not listed.
    pub help: &'static str,
    /// The action. `None`: the row only describes keys of another row.
    pub does: Option<Does>,
    /// Its section of the help.
    pub group: Group,
    pub need: Need,
    /// Its entry in the hint row.
    pub hint: Option<Hint>,
    /// The commands of the language that it runs.
    pub commands: &'static [&'static str],
    /// It changes or queries the present cluster, so it is refused in the past.
    pub is_for_present: bool,
    /// On this screen it replaces a key that all other screens share.
    pub is_instead: bool,
    /// It works even if the terminal is too small to show anything.
    pub is_unseen: bool,
    /// The screen itself handles these keys while the user types or answers.
    pub is_typed: bool,
}

pub const fn key(shown: &'static str, help: &'static str, does: Does) -> Binding {
    Binding { does: Some(does), ..told(shown, help) }
}

/// Describes keys that another row binds.
pub const fn told(shown: &'static str, help: &'static str) -> Binding {
    Binding {
        shown,
        help,
        does: None,
        group: Group::Screen,
        need: Need::Nothing,
        hint: None,
        commands: &[],
        is_for_present: false,
        is_instead: false,
        is_unseen: false,
        is_typed: false,
    }
}

/// A shared key in the hint row of a screen that has no help text for it.
pub const fn hinted(shown: &'static str, place: u8, word: fn(&Model) -> &'static str) -> Binding {
    told(shown, "").hint(place, shown, word)
}

impl Binding {
    /// With what it needs of the host.
    pub const fn needs(self, need: Need) -> Binding {
        Binding { need, ..self }
    }

    /// With its place in the hint row.
    pub const fn hint(self, place: u8, shown: &'static str, word: fn(&Model) -> &'static str) -> Binding {
        Binding { hint: Some(Hint { place, shown, word }), ..self }
    }

    /// With the commands that it stands for.
    pub const fn runs(self, commands: &'static [&'static str]) -> Binding {
        Binding { commands, ..self }
    }

    /// Refused in the past.
    pub const fn in_present(self) -> Binding {
        Binding { is_for_present: true, ..self }
    }

    /// Replaces a shared key.
    pub const fn instead(self) -> Binding {
        Binding { is_instead: true, ..self }
    }

    /// A variant of the same key that does less; another row describes it.
    pub const fn unlisted(self, does: Does) -> Binding {
        Binding { group: Group::Unlisted, does: Some(does), commands: &[], ..self }
    }

    /// Handled by the screen itself.
    pub const fn typed(self) -> Binding {
        Binding { is_typed: true, ..self }
    }

    const fn unseen(self) -> Binding {
        Binding { is_unseen: true, ..self }
    }

    const fn of(self, group: Group) -> Binding {
        Binding { group, ..self }
    }

    /// Whether the row has a key of this name.
    pub fn has(&self, name: &str) -> bool {
        self.shown.split(' ').any(|shown| shown == name)
    }
}

/// A screen's table.
#[derive(Debug, Clone, Copy)]
pub struct Keys(pub &'static [Binding]);

impl Keys {
    /// The rows of the help: what each needs, its keys, and its text.
    pub fn iter(self) -> impl Iterator<Item = (&'static Need, &'static str, &'static str)> {
        let is_listed = |row: &&Binding| row.group != Group::Unlisted && !row.help.is_empty();
        self.0.iter().filter(is_listed).map(|row| (&row.need, row.shown, row.help))
    }

    /// The present hint row: keys and their words, in order.
    pub fn hints(self, model: &Model) -> Vec<(&'static str, &'static str)> {
        let host = &model.view.host;
        let mut hints: Vec<Hint> = self.0.iter().filter(|row| row.need.met(host)).filter_map(|row| row.hint).collect();
        hints.order_by_key(|hint| hint.place);
        let said = hints.into_iter().map(|hint| (hint.shown, (hint.word)(model)));
        said.filter(|(_, word)| !word.is_empty()).collect()
    }
}

const fn everywhere(shown: &'static str, help: &'static str, does: Does) -> Binding {
    key(shown, help, does).of(Group::Everywhere)
}

const fn clock(shown: &'static str, help: &'static str, need: Need, does: Does) -> Binding {
    key(shown, help, does).needs(need).of(Group::Time)
}

/// The shared keys, without those that open a screen.
const SHARED: &[Binding] = &[
    told("Tab", "next pane").of(Group::Everywhere),
    told("⇧Tab", "previous pane").of(Group::Everywhere),
    told("↵", "open").of(Group::Everywhere),
    told("Esc", "back").of(Group::Everywhere),
    everywhere(":", "every command", |model| update::open_palette(model, "")),
    told("/", "filter this list").of(Group::Everywhere).runs(&["filter"]),
    everywhere("? F1", "this help", update::help).runs(&["help"]),
    everywhere("w", "explain the headline or row", update::why),
    told("x", "all actions").of(Group::Everywhere),
    everywhere("r", "refresh", |_| vec![Cmd::Refresh]).needs(Need::Refresh),
    everywhere("y", "copy the bootstrap servers", update::copy_servers).runs(&["copy"]),
    everywhere("Ctrl-S", "save a screenshot (SVG)", update::take_picture).runs(&["screenshot"]),
    everywhere("P", "presenter mode", update::present),
    everywhere("q", "quit", update::quit).runs(&["quit"]).unseen(),
    everywhere("Ctrl-C", "quit (twice: at once)", update::quit).unseen(),
    everywhere("Ctrl-Z", "suspend the console (fg)", |_| vec![Cmd::ToShell]),
    everywhere("H", "remove every fault", changes::heal).needs(Need::Faults).runs(&["heal"]).in_present(),
    everywhere("u", "undo the last fault", changes::undo).needs(Need::Faults).runs(&["undo"]).in_present(),
    key("Ctrl-L", "draw everything again", |_| vec![Cmd::Redraw]).of(Group::Unlisted),
    key("Ctrl-P", "every command", |model| update::open_palette(model, "")).of(Group::Unlisted),
    clock("Space", "pause, run", Need::Pause, time::pause_or_run).runs(&["pause", "run"]).unseen(),
    clock(".", "a step forward", Need::Pictures, time::step).runs(&["step"]),
    clock(",", "a step back", Need::Pictures, time::step_back),
    clock("[", "a second back", Need::Past, time::second_back).runs(&["rewind"]),
    clock("]", "a second forward", Need::Past, time::second_on),
    clock("B", "start a new history here", Need::Rewind, time::branch).runs(&["branch"]),
    clock("{", "previous event", Need::Nothing, |model| time::event(model, false)),
    clock("}", "next event", Need::Nothing, |model| time::event(model, true)),
    clock("-", "slower", Need::Slow, |model| time::speed(model, false)).in_present(),
    clock("=", "faster", Need::Slow, |model| time::speed(model, true)).in_present(),
    clock("+", "faster", Need::Slow, |model| time::speed(model, true)).in_present().of(Group::Unlisted),
    clock("End", "return to the present", Need::Nothing, time::live),
    clock("'", "go to the message or mark", Need::Nothing, update::go_there),
    clock("m", "mark this time", Need::Past, time::mark),
    clock("Z", "length of the timeline", Need::Nothing, time::change_window),
];

/// All keys that every screen shares; those that open a screen come first.
pub const KEYMAP: &[Binding] = &{
    let mut all = [SHARED[0]; Screen::ALL.len() + SHARED.len()];
    let mut at = 0;
    while at < all.len() {
        all[at] = match at.checked_sub(Screen::ALL.len()) {
            Some(shared) => SHARED[shared],
            None => Screen::ALL[at].parts().tab.of(Group::Everywhere),
        };
        at += 1;
    }
    all
};

/// Keys that move the selection, on every screen.
const MOVES: [(&str, Move); 8] = [
    ("k ↑", Move::Up),
    ("j ↓", Move::Down),
    ("h ←", Move::Left),
    ("l →", Move::Right),
    ("PgUp Ctrl-U", Move::PageUp),
    ("PgDn Ctrl-D", Move::PageDown),
    ("g Home", Move::First),
    ("G", Move::Last),
];

/// Kills the selected broker.
pub const KILL: Binding = key("K", "kill −9", changes::kill).needs(Need::Faults).runs(&["kill"]).in_present();
/// Restarts it, or starts it.
pub const RESTART: Binding =
    key("R", "restart, or start", changes::restart).needs(Need::Faults).runs(&["restart", "start"]).in_present();
/// Suspends or resumes it.
pub const SUSPEND: Binding =
    key("S", "suspend, resume", changes::suspend).needs(Need::Faults).runs(&["suspend", "resume"]).in_present();
/// Cuts its power.
pub const POWER_LOSS: Binding =
    key("O", "power loss", changes::power_loss).needs(Need::Faults).runs(&["powerloss"]).in_present();
/// Asks which of its links to cut.
pub const CUT: Binding =
    key("X", "cut a link, both ways", changes::open_cut).needs(Need::Faults).runs(&["link cut"]).in_present();
/// Opens the form of a record.
pub const PRODUCE: Binding = key("p", "produce", update::produce).needs(Need::Change).runs(&["produce"]).in_present();
/// Opens the form of a consumer.
pub const CONSUME: Binding = key("c", "consume", update::consume).needs(Need::Cluster).runs(&["consume"]).in_present();
/// Opens the form of a topic.
pub const NEW_TOPIC: Binding =
    key("n", "new topic", update::new_topic).needs(Need::Change).runs(&["topic create"]).in_present();
/// Deletes the topic of the selected partition.
pub const DELETE_TOPIC: Binding =
    key("D", "delete the topic", changes::delete).needs(Need::Change).runs(&["topic delete"]).in_present();

/// The name of a key press in the tables; `None`: no table has it.
pub fn name(event: &KeyEvent) -> Option<String> {
    let has = |modifier| event.modifiers.contains(modifier);
    if has(KeyModifiers::ALT) {
        return None;
    }
    let is_control = has(KeyModifiers::CONTROL);
    let name = match event.code {
        KeyCode::Char(' ') => "Space".to_owned(),
        // Terminals with the enhanced protocol report Shift and the lower-case letter.
        KeyCode::Char(letter) if letter.is_ascii_lowercase() && (is_control || has(KeyModifiers::SHIFT)) => {
            letter.to_ascii_uppercase().to_string()
        }
        KeyCode::Char(letter) if letter.is_ascii() => letter.to_string(),
        KeyCode::F(number) => format!("F{number}"),
        KeyCode::BackTab => "⇧Tab".to_owned(),
        KeyCode::Tab if has(KeyModifiers::SHIFT) => "⇧Tab".to_owned(),
        code => {
            let names = [
                (KeyCode::Tab, "Tab"),
                (KeyCode::Enter, "↵"),
                (KeyCode::Esc, "Esc"),
                (KeyCode::Up, "↑"),
                (KeyCode::Down, "↓"),
                (KeyCode::Left, "←"),
                (KeyCode::Right, "→"),
                (KeyCode::Home, "Home"),
                (KeyCode::End, "End"),
                (KeyCode::PageUp, "PgUp"),
                (KeyCode::PageDown, "PgDn"),
            ];
            names.into_iter().find(|(known, _)| *known == code)?.1.to_owned()
        }
    };
    Some(if is_control { format!("Ctrl-{name}") } else { name })
}

/// The row that binds a key on a screen: its own before the shared ones.
pub fn find(parts: &Parts, name: &str) -> Option<&'static Binding> {
    parts.keys.0.iter().chain(KEYMAP).find(|row| row.does.is_some() && row.has(name))
}

/// How a key moves the selection.
pub fn movement(name: &str) -> Option<Move> {
    MOVES.into_iter().find(|(shown, _)| shown.split(' ').any(|key| key == name)).map(|(_, to)| to)
}

/// The name of a key on a screen, and its help text.
pub fn meaning(parts: &Parts, name: &str) -> Option<(&'static str, &'static str)> {
    let row = parts.keys.0.iter().chain(KEYMAP).find(|row| !row.help.is_empty() && row.has(name))?;
    Some((row.shown.split(' ').find(|shown| *shown == name)?, row.help))
}

/// The key for a command. The palette shows it, so that users learn the shortcut.
pub fn key_for_command(name: &str) -> Option<&'static str> {
    let own = Screen::ALL.iter().flat_map(|screen| screen.parts().keys.0);
    KEYMAP.iter().chain(own).find(|row| row.commands.contains(&name)).map(|row| row.shown)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::picture::view::{Attached, Capabilities};
    use crate::sorted::SortedSet;
    use crate::tui::screens::messages;

    fn tables() -> impl Iterator<Item = &'static Parts> {
        Screen::ALL.into_iter().map(Screen::parts).chain([&messages::PARTS])
    }

    fn words(shown: &str) -> impl Iterator<Item = &str> {
        shown.split([' ', '–']).filter(|word| !["…", ""].contains(word))
    }

    #[test]
    fn no_screen_binds_a_key_twice() {
        for parts in tables() {
            let mut bound: SortedSet<&str> = MOVES.iter().flat_map(|(shown, _)| words(shown)).collect();
            let own = parts.keys.0.iter().filter(|row| row.does.is_some());
            let is_replaced = |word: &str| own.clone().any(|row| row.is_instead && row.has(word));
            let shared = KEYMAP.iter().filter(|row| row.does.is_some()).flat_map(|row| words(row.shown));
            let shared = shared.filter(|word| !is_replaced(word));
            for word in own.clone().flat_map(|row| words(row.shown)).chain(shared) {
                assert!(bound.insert(word), "{}: {word} is bound twice", parts.name);
            }
            for row in own.filter(|row| row.is_instead) {
                assert!(
                    KEYMAP.iter().any(|shared| shared.has(row.shown)),
                    "{}: {} replaces nothing",
                    parts.name,
                    row.shown
                );
            }
        }
    }

    /// A row or hint for a key without an effect would mislead.
    #[test]
    fn what_is_told_of_a_key_is_bound() {
        for parts in tables() {
            let hints = parts.keys.0.iter().filter_map(|row| Some((row, row.hint?.shown)));
            let told = parts.keys.0.iter().map(|row| (row, row.shown)).chain(hints);
            for (row, shown) in told.filter(|(row, _)| !row.is_typed) {
                let is_bound = |word: &str| movement(word).is_some() || find(parts, word).is_some();
                for word in words(shown) {
                    // A narrow row writes `hjkl` for four of them.
                    let is_bound = is_bound(word) || word.chars().all(|letter| is_bound(&letter.to_string()));
                    assert!(is_bound, "{}: {word} of “{}” does nothing", parts.name, row.help);
                }
            }
        }
    }

    #[test]
    fn a_recording_offers_no_key_that_asks_a_cluster_and_one_to_look_at_none_that_changes_it() {
        let recording =
            HostFacts { can: Capabilities { recall: true, ..Capabilities::default() }, ..HostFacts::default() };
        let rows = tables().flat_map(|parts| parts.keys.0).chain(KEYMAP).filter(|row| row.is_for_present);
        let offered: Vec<_> = rows.filter(|row| row.need.met(&recording)).map(|row| (row.shown, row.help)).collect();
        assert_eq!(offered, []);
        let can = Capabilities { pause: true, recall: true, ..Capabilities::default() };
        let read_only = HostFacts { can, attached: Some(Attached::default()), ..HostFacts::default() };
        assert_eq!(
            [PRODUCE, NEW_TOPIC, DELETE_TOPIC, CONSUME].map(|row| row.need.met(&read_only)),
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
        let pressed = codes.flat_map(|code| modifiers.map(|held| name(&KeyEvent::new(code, held))));
        let pressed: SortedSet<String> = pressed.flatten().collect();
        let own = tables().flat_map(|parts| parts.keys.0).chain(KEYMAP).map(|row| row.shown);
        for word in own.chain(MOVES.map(|(shown, _)| shown)).flat_map(words) {
            assert!(pressed.contains(word), "no key is called {word}");
        }
    }

    #[test]
    fn shift_is_understood_in_both_protocols() {
        let name = |code, modifiers| name(&KeyEvent::new(code, modifiers));
        assert_eq!(name(KeyCode::Char('K'), KeyModifiers::SHIFT).as_deref(), Some("K"));
        assert_eq!(name(KeyCode::Char('k'), KeyModifiers::SHIFT).as_deref(), Some("K"));
        assert_eq!(name(KeyCode::Char('k'), KeyModifiers::NONE).as_deref(), Some("k"));
        assert_eq!(name(KeyCode::Char('k'), KeyModifiers::ALT), None);
        assert_eq!(name(KeyCode::Tab, KeyModifiers::SHIFT), name(KeyCode::BackTab, KeyModifiers::SHIFT));
        assert_eq!(name(KeyCode::Char('s'), KeyModifiers::CONTROL).as_deref(), Some("Ctrl-S"));
    }

    #[test]
    fn a_command_has_the_key_that_runs_it() {
        let keys = ["kill", "start", "disk slow", "topic alter", "learn", "help"].map(key_for_command);
        assert_eq!(keys, ["K", "R", "W", "e", "9", "? F1"].map(Some));
        assert_eq!(key_for_command("no such command"), None);
    }
}
