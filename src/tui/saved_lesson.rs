//! The text that `save NAME` writes: the latest commands as a lesson.
//!
//! Invariant: the output of commands in a simulated cluster comes from a second run with the same
//! seed.
//!
//! Not here: the content of the lesson (`kafkarium_lessons`), playing it ([`LessonReplayFn`]), and
//! the file.

use kafkarium_command::quote_word;
use kafkarium_view::ConsoleBackend;
use std::time::Duration;

/// Plays a lesson in the simulator. Gets the name of its file and its text, and returns the text
/// with the cluster's output, or the reason of a failure.
pub type LessonReplayFn = fn(&str, &str) -> Result<String, String>;

/// A lesson that takes longer, in cluster time, is not played for its output, because a pipe and
/// the page wait for that.
const REPLAY_MAX: Duration = Duration::from_mins(5);

/// The latest commands as a lesson, without their output.
#[derive(Debug, Clone)]
pub struct LessonDraft {
    /// The name of its file, as the user sees it.
    file_name: String,
    pub text: String,
    is_simulated: bool,
    /// Whether [`LessonDraft::complete`] plays it.
    pub(crate) needs_replay: bool,
}

impl LessonDraft {
    /// The lesson with this name, for the file `file_name`.
    ///
    /// # Errors
    /// A sentence: there was no command, or the cluster does not show them.
    pub fn new(
        backend: &impl ConsoleBackend,
        name: &str,
        file_name: &str,
    ) -> Result<LessonDraft, String> {
        let history = backend.command_history()?;
        let is_simulated = history.seed.is_some();
        Ok(LessonDraft {
            file_name: file_name.to_owned(),
            text: kafkarium_lessons::lesson_from_history(&history, name)?,
            is_simulated,
            needs_replay: is_simulated
                && kafkarium_lessons::lesson_duration(&history) <= REPLAY_MAX,
        })
    }

    /// The message for the user after the draft is written, if no output follows.
    pub(crate) fn message(&self) -> String {
        let shown = &self.file_name;
        let file = quote_word(shown);
        if self.is_simulated {
            format!("Wrote {shown}; kafkarium play {file} --update adds the output.")
        } else {
            format!("Wrote {shown}; kafkarium play {file} --live plays it.")
        }
    }

    /// The final text, and the message for the user after it is written. This takes as long as the
    /// commands did.
    pub fn complete(&self, replay: LessonReplayFn) -> (String, String) {
        if !self.needs_replay {
            return (self.text.clone(), self.message());
        }

        let shown = &self.file_name;
        match replay(shown, &self.text) {
            Ok(text) => {
                let file = quote_word(shown);
                (text, format!("Wrote {shown}; kafkarium play {file} --check passes."))
            }
            // It is saved anyway, and the user can correct it.
            Err(reason) => {
                let reason = reason.lines().collect::<Vec<_>>().join(" ");
                (self.text.clone(), format!("Wrote {shown}, but it plays differently: {reason}"))
            }
        }
    }
}
