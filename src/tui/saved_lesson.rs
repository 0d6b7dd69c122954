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

/// A lesson that takes longer, in cluster time, is not played before it is saved, because that
/// would block the console.
const REPLAY_MAX: Duration = Duration::from_secs(300);

/// The text of the lesson, and the message for the user after it is written to the file `shown`.
///
/// # Errors
/// A sentence: there was no command, or the cluster does not show them.
pub fn lesson_text_and_message(
    backend: &impl ConsoleBackend,
    replay: LessonReplayFn,
    name: &str,
    shown: &str,
) -> Result<(String, String), String> {
    let history = backend.command_history()?;
    let draft = kafkarium_lessons::lesson_from_history(&history, name)?;
    let file = quote_word(shown);
    Ok(match history.seed {
        None => (draft, format!("Wrote {shown}; kafkarium play {file} --live plays it.")),
        Some(_) if kafkarium_lessons::lesson_duration(&history) > REPLAY_MAX => {
            (draft, format!("Wrote {shown}; kafkarium play {file} --update adds the output."))
        }
        Some(_) => match replay(shown, &draft) {
            Ok(text) => (text, format!("Wrote {shown}; kafkarium play {file} --check passes.")),
            // It is saved anyway, and the user can correct it.
            Err(reason) => {
                let reason = reason.lines().collect::<Vec<_>>().join(" ");
                (draft, format!("Wrote {shown}, but it plays differently: {reason}"))
            }
        },
    })
}
