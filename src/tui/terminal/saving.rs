//! `save NAME` writes the latest commands as the lesson `NAME.md`.
//!
//! Invariants: an existing file is overwritten only on request. The output of commands in a simulated cluster comes
//! from a second run with the same seed.
//!
//! Not here: the content of the lesson (`kafkarium_lessons`), and playing it ([`LessonReplayFn`]).

use kafkarium_observer::view::ConsoleBackend;
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write};
use std::path::Path;
use std::time::Duration;

/// Plays a lesson in the simulator. Gets the name of its file and its text, and returns the text with the cluster's
/// output, or the reason of a failure.
pub type LessonReplayFn = fn(&str, &str) -> Result<String, String>;

/// A lesson that takes longer, in cluster time, is not played before it is saved, because that would block the
/// console.
const REPLAY_MAX: Duration = Duration::from_secs(300);

/// Writes the latest commands to `NAME.md` in a directory, and returns a message.
///
/// # Errors
/// A sentence: there was no command, the file exists, or it cannot be written.
pub fn save_lesson(
    backend: &impl ConsoleBackend,
    replay: LessonReplayFn,
    directory: &Path,
    name: &str,
    overwrite: bool,
) -> Result<String, String> {
    let file = directory.join(format!("{name}.md"));
    let shown = file.display();
    let exists_error = || format!("{shown} exists: save {name} --force overwrites it");
    if !overwrite && file.exists() {
        return Err(exists_error());
    }
    let history = backend.command_history()?;
    let draft = kafkarium_lessons::lesson_from_history(&history, name)?;
    let (text, message) = match history.seed {
        None => (draft, format!("Wrote {shown}; kafkarium play {shown} --live plays it.")),
        Some(_) if kafkarium_lessons::lesson_duration(&history) > REPLAY_MAX => {
            (draft, format!("Wrote {shown}; kafkarium play {shown} --update puts the answers in."))
        }
        Some(_) => match replay(&shown.to_string(), &draft) {
            Ok(text) => (text, format!("Wrote {shown}; kafkarium play {shown} --check passes.")),
            // It is saved anyway, and the user can correct it.
            Err(reason) => {
                let reason = reason.lines().collect::<Vec<_>>().join(" ");
                (draft, format!("Wrote {shown}, but it plays differently: {reason}"))
            }
        },
    };
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).create_new(!overwrite);
    let written = options.open(&file).and_then(|mut file| file.write_all(text.as_bytes()));
    match written {
        Ok(()) => Ok(message),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Err(exists_error()),
        Err(error) => Err(format!("Cannot write {shown}: {error}")),
    }
}
