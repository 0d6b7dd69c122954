//! Keeps a key that is held down from answering its own question. A terminal reports the repeats of
//! such a key as presses, so only their timing tells them from a second press.
//!
//! Invariant: a second press that confirms takes effect after [`CONFIRM_DELAY`], and only on the
//! question that it was meant for. If the key arrives again meanwhile, it is ignored until it
//! pauses. Mouse events neither confirm nor release it.
//!
//! Not here: `K`, which has its own rule (`update/kill_preview.rs`).

use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::key_names::key_name;
use crate::model::Model;
use crate::msg::{Cmd, Msg};
use crate::overlays::Dialog;
use std::time::Duration;

/// How long a second press waits. Keyboards repeat a key 10 to 30 times a second.
const CONFIRM_DELAY: Duration = Duration::from_millis(150);
/// The pause after which a held key counts as released. It allows for a late repeat.
const RELEASE_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
enum KeyState {
    #[default]
    Pressed,
    /// It would confirm this command, and has not been passed on yet.
    Delayed(Box<Cmd>),
    Held,
}

/// Stands between the input and `update`. Times are durations since the console started.
#[derive(Debug, Default)]
pub(crate) struct HeldKeyFilter {
    last_key: Option<KeyEvent>,
    /// When the last key arrived.
    arrived_at: Duration,
    state: KeyState,
}

impl HeldKeyFilter {
    /// Returns the messages to handle now: a delayed key that this input follows, and the input
    /// itself unless it is delayed or ignored.
    pub(crate) fn on_input(&mut self, model: &Model, msg: Msg, now: Duration) -> Vec<Msg> {
        let key = match msg {
            Msg::Key(key) => key,
            // A wheel keeps turning while a key is held, so the mouse says nothing about the key.
            Msg::Mouse(_) => return vec![msg],
            _ => return self.take_delayed(model).into_iter().chain([msg]).collect(),
        };
        self.arrived_at = now;

        if self.last_key != Some(key) {
            // The question is still on the screen, and `Esc` is always its safe answer.
            let is_escape =
                key.code == KeyCode::Esc || key.modifiers.contains(KeyModifiers::AFTER_ESCAPE);
            let delayed = if is_escape { None } else { self.take_delayed(model) };

            self.last_key =
                Some(KeyEvent::new(key.code, key.modifiers - KeyModifiers::AFTER_ESCAPE));
            self.state = KeyState::Pressed;
            return delayed.into_iter().chain([msg]).collect();
        }

        // The time is not checked here, because a busy console reads keys long after their arrival.
        self.state = match (&self.state, command_confirmed_by(model, &key)) {
            (KeyState::Pressed, None) => return vec![msg],
            (KeyState::Pressed, Some(cmd)) => KeyState::Delayed(Box::new(cmd)),
            (KeyState::Delayed(_) | KeyState::Held, _) => KeyState::Held,
        };
        Vec::new()
    }

    /// When the wait for another press of the last key ends; `None` if there is no such wait.
    pub(crate) fn deadline(&self) -> Option<Duration> {
        match self.state {
            KeyState::Pressed => None,
            KeyState::Delayed(_) => Some(self.arrived_at + CONFIRM_DELAY),
            KeyState::Held => Some(self.arrived_at + RELEASE_PAUSE),
        }
    }

    /// To be called when no input is waiting. Returns a delayed key whose time has come.
    pub(crate) fn poll(&mut self, model: &Model, now: Duration) -> Option<Msg> {
        if now < self.deadline()? {
            return None;
        }

        let delayed = self.take_delayed(model);
        self.state = KeyState::Pressed;
        delayed
    }

    /// Ends the delay of a key. Returns the key, unless its question has ended meanwhile.
    fn take_delayed(&mut self, model: &Model) -> Option<Msg> {
        let KeyState::Delayed(cmd) = &self.state else { return None };
        let key = self.last_key?;
        let is_still_asked = command_confirmed_by(model, &key).as_ref() == Some(&**cmd);

        self.state = KeyState::Pressed;
        is_still_asked.then_some(Msg::Key(key))
    }
}

/// The command that a key would confirm now: in a confirmation, in a menu, or above the key bar.
fn command_confirmed_by(model: &Model, key: &KeyEvent) -> Option<Cmd> {
    match model.overlays.last() {
        Some(Dialog::Confirm(question)) => {
            question.is_confirmed_by(key).then(|| question.cmd.clone())
        }
        Some(Dialog::Menu(menu)) => menu.command_confirmed_by(key).cloned(),
        Some(_) => None,
        None if model.is_typing() => None,
        None => {
            let pending = model.pending_confirm.as_ref()?;
            let confirms = pending.key != "K" && key_name(key)? == pending.key;
            confirms.then(|| Cmd::Submit(pending.forecast.line.clone()))
        }
    }
}
