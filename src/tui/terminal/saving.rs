//! `save NAME` writes the latest commands as the lesson `NAME.md`.
//!
//! Invariant: an existing file is overwritten only on request.
//!
//! Not here: the text of the lesson (`saved_lesson`).

use crate::saved_lesson::{LessonReplayFn, lesson_text_and_message};
use kafkarium_view::ConsoleBackend;
use std::path::Path;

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
    let (text, message) = lesson_text_and_message(backend, replay, name, &shown.to_string())?;
    // After the replay, which may take seconds.
    if !overwrite && file.symlink_metadata().is_ok() {
        return Err(format!("{shown} exists: save {name} --force overwrites it"));
    }
    kafkarium_text::replace_file(&file, text)
        .map_err(|error| format!("Cannot write {shown}: {error}"))?;
    Ok(message)
}
