//! `save NAME` writes the latest commands as the lesson `NAME.md`.
//!
//! Invariant: an existing file is overwritten only on request.
//!
//! Not here: the text of the lesson (`saved_lesson`).

use crate::saved_lesson::{LessonReplayFn, lesson_text_and_message};
use kafkarium_view::ConsoleBackend;
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write};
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
    let exists_error = || format!("{shown} exists: save {name} --force overwrites it");
    if !overwrite && file.exists() {
        return Err(exists_error());
    }
    let (text, message) = lesson_text_and_message(backend, replay, name, &shown.to_string())?;
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).create_new(!overwrite);
    let written = options.open(&file).and_then(|mut file| file.write_all(text.as_bytes()));
    match written {
        Ok(()) => Ok(message),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Err(exists_error()),
        Err(error) => Err(format!("Cannot write {shown}: {error}")),
    }
}
