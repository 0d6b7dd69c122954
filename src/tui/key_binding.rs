//! A row of a key table: its keys, action, help and hint.
//!
//! A row has the names of its keys (`j k ↓ ↑`), and binds these keys, so hints, `?` and the manual
//! always match.
//!
//! Not here: the tables (`keymap`, and each screen's `keys`).

use super::key_names::key_for_name;
use super::model::Model;
use super::msg::Cmd;
use kafkarium_view::{ClusterHostView, ClusterView, ViewTimeMode};

/// What a key does.
pub type KeyAction = fn(&mut Model) -> Vec<Cmd>;

/// The section of the help that lists a binding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HelpSection {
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
pub enum KeyBindingRequirement {
    Nothing,
    /// A cluster, not only a recording.
    Cluster,
    /// A cluster that may be changed.
    Change,
    /// A simulated cluster.
    Simulation,
    /// `HostCapabilities::pause`.
    Pause,
    /// `HostCapabilities::slow`.
    Slow,
    /// `HostCapabilities::step`.
    Step,
    /// `HostCapabilities::rewind`.
    Rewind,
    /// `HostCapabilities::rewind` or `HostCapabilities::recall`.
    Past,
    /// `HostCapabilities::step`, or a recording with single frames.
    Frames,
    /// `HostCapabilities::faults`.
    Faults,
    /// `HostCapabilities::demo`.
    Demo,
    /// `HostCapabilities::refresh`.
    Refresh,
    /// `HostCapabilities::sql`.
    Sql,
}

impl KeyBindingRequirement {
    /// Whether the host can do it.
    pub(crate) fn is_available(self, host: &ClusterHostView) -> bool {
        let can = host.can;
        match self {
            KeyBindingRequirement::Nothing => true,
            KeyBindingRequirement::Cluster => !host.is_replay(),
            KeyBindingRequirement::Change => host.may_change_cluster(),
            KeyBindingRequirement::Simulation => host.world.is_some(),
            KeyBindingRequirement::Pause => can.pause,
            KeyBindingRequirement::Slow => can.slow,
            KeyBindingRequirement::Step => can.step,
            KeyBindingRequirement::Rewind => can.rewind,
            KeyBindingRequirement::Past => can.rewind || can.recall,
            KeyBindingRequirement::Frames => can.step || can.recall,
            KeyBindingRequirement::Faults => can.faults,
            KeyBindingRequirement::Demo => can.demo,
            KeyBindingRequirement::Refresh => can.refresh,
            KeyBindingRequirement::Sql => can.sql,
        }
    }
}

/// The entry of a binding in the hint row.
#[derive(Debug, Clone, Copy)]
pub struct KeyHint {
    /// Its place in the row.
    pub position: u8,
    /// The keys as the row shows them.
    pub keys: &'static str,
    /// A word or two; empty while the key has no effect.
    pub label: fn(&Model) -> &'static str,
}

/// A key binding: one row of a key table.
#[derive(Debug, Clone, Copy)]
pub struct KeyBinding {
    /// The keys, as they are written and bound.
    pub keys: &'static str,
    /// A line for the help; empty: it is not listed.
    pub help: &'static str,
    /// The action. `None`: the row only describes keys of another row.
    pub action: Option<KeyAction>,
    /// Its section of the help.
    pub group: HelpSection,
    pub requirement: KeyBindingRequirement,
    /// Its entry in the hint row.
    pub hint: Option<KeyHint>,
    /// When `x` lists it among the actions on the selection.
    pub is_in_menu: fn(&Model) -> bool,
    /// The commands of the language that it runs.
    pub commands: &'static [&'static str],
    /// It changes or queries the present cluster, so it is refused in the past.
    pub is_present_only: bool,
    /// On this screen it replaces a key that all other screens share.
    pub is_override: bool,
    /// It works even if the terminal is too small to show anything.
    pub ignores_min_size: bool,
    /// The screen itself handles these keys while the user types or answers.
    pub is_screen_handled: bool,
}

pub const fn key_binding(keys: &'static str, help: &'static str, action: KeyAction) -> KeyBinding {
    KeyBinding { action: Some(action), ..help_only_binding(keys, help) }
}

/// Describes keys that another row binds.
pub(crate) const fn help_only_binding(keys: &'static str, help: &'static str) -> KeyBinding {
    KeyBinding {
        keys,
        help,
        action: None,
        group: HelpSection::Screen,
        requirement: KeyBindingRequirement::Nothing,
        hint: None,
        is_in_menu: |_| false,
        commands: &[],
        is_present_only: false,
        is_override: false,
        ignores_min_size: false,
        is_screen_handled: false,
    }
}

/// A shared key in the hint row of a screen that has no help text for it.
pub(crate) const fn hint_only_binding(
    keys: &'static str,
    position: u8,
    label: fn(&Model) -> &'static str,
) -> KeyBinding {
    help_only_binding(keys, "").with_hint(position, keys, label)
}

/// A label that is shown only while its key works.
pub(crate) fn label_if(works: bool, label: &'static str) -> &'static str {
    if works { label } else { "" }
}

/// Space in the hint row, with its effect on the clock.
pub(crate) const fn pause_hint_binding(position: u8) -> KeyBinding {
    hint_only_binding("Space", position, |model| pause_key_hint(&model.view))
        .with_requirement(KeyBindingRequirement::Pause)
}

impl KeyBinding {
    /// With what it needs of the host.
    pub(crate) const fn with_requirement(self, requirement: KeyBindingRequirement) -> KeyBinding {
        KeyBinding { requirement, ..self }
    }

    /// With its place in the hint row.
    pub(crate) const fn with_hint(
        self,
        position: u8,
        keys: &'static str,
        label: fn(&Model) -> &'static str,
    ) -> KeyBinding {
        KeyBinding { hint: Some(KeyHint { position, keys, label }), ..self }
    }

    /// Lists it among the actions of `x`.
    pub(crate) const fn in_menu(self) -> KeyBinding {
        self.in_menu_if(|_| true)
    }

    pub(crate) const fn in_menu_if(self, is_in_menu: fn(&Model) -> bool) -> KeyBinding {
        KeyBinding { is_in_menu, ..self }
    }

    /// With the commands that it stands for.
    pub(crate) const fn with_commands(self, commands: &'static [&'static str]) -> KeyBinding {
        KeyBinding { commands, ..self }
    }

    /// Marks the binding as rejected while the past is shown.
    pub(crate) const fn live_only(self) -> KeyBinding {
        KeyBinding { is_present_only: true, ..self }
    }

    /// Replaces a shared key.
    pub(crate) const fn overriding_global(self) -> KeyBinding {
        KeyBinding { is_override: true, ..self }
    }

    /// A variant of the same key that does less; another row describes it.
    pub(crate) const fn with_unlisted_action(self, action: KeyAction) -> KeyBinding {
        KeyBinding { group: HelpSection::Unlisted, action: Some(action), commands: &[], ..self }
    }

    /// Handled by the screen itself.
    pub(crate) const fn handled_by_screen(self) -> KeyBinding {
        KeyBinding { is_screen_handled: true, ..self }
    }

    pub(crate) const fn ignoring_min_size(self) -> KeyBinding {
        KeyBinding { ignores_min_size: true, ..self }
    }

    pub(crate) const fn in_help_section(self, group: HelpSection) -> KeyBinding {
        KeyBinding { group, ..self }
    }

    /// Whether the row has a key of this name.
    pub(crate) fn has_key(&self, name: &str) -> bool {
        self.keys.split(' ').any(|keys| keys == name)
    }
}

/// The key bindings of one screen.
#[derive(Debug, Clone, Copy)]
pub struct ScreenKeymap(pub &'static [KeyBinding]);

impl ScreenKeymap {
    /// The rows of the help: what each needs, its keys, and its text.
    pub fn help_rows(
        self,
    ) -> impl Iterator<Item = (&'static KeyBindingRequirement, &'static str, &'static str)> {
        let is_listed =
            |row: &&KeyBinding| row.group != HelpSection::Unlisted && !row.help.is_empty();
        self.0.iter().filter(is_listed).map(|row| (&row.requirement, row.keys, row.help))
    }

    /// The present hint row: keys and their words, in order. A page has buttons for the single
    /// keys.
    pub fn hints(self, model: &Model) -> Vec<(&'static str, &'static str)> {
        self.all_hints(model)
            .filter(|(keys, _)| !model.is_in_page || key_for_name(keys).is_none())
            .collect()
    }

    /// The hints that name a single key.
    pub fn button_hints(self, model: &Model) -> Vec<(&'static str, &'static str)> {
        self.all_hints(model).filter(|(keys, _)| key_for_name(keys).is_some()).collect()
    }

    fn all_hints(self, model: &Model) -> impl Iterator<Item = (&'static str, &'static str)> {
        let host = &model.view.host;
        let mut hints: Vec<KeyHint> = self
            .0
            .iter()
            .filter(|row| row.requirement.is_available(host))
            .filter_map(|row| row.hint)
            .collect();
        hints.sort_by_key(|hint| hint.position);
        let labels = hints.into_iter().map(|hint| (hint.keys, (hint.label)(model)));
        labels.filter(|(_, label)| !label.is_empty())
    }
}

/// The effect of Space on the clock, in a word.
pub fn pause_key_hint(view: &ClusterView) -> &'static str {
    if matches!(view.clock, ViewTimeMode::Live { .. }) { "pause" } else { "run" }
}
