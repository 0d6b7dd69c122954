//! `save NAME` writes the latest commands as the lesson `NAME.md`: at once as a draft, and again
//! with their output when a second run has found that.
//!
//! Invariants: an existing file is overwritten only on request, and a draft only if it is
//! unchanged. Only the caller's thread writes, so quitting leaves the whole draft.
//!
//! Not here: the text of the lesson (`saved_lesson`).

use crate::saved_lesson::{LessonDraft, LessonReplayFn};
use kafkarium_text::{FileSizeLimit, read_utf8_file, replace_file};
use kafkarium_view::ConsoleBackend;
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

/// The most second runs at a time. Further lessons stay drafts.
const REPLAYS_MAX: usize = 4;

/// A draft that is in its file.
struct WrittenDraft {
    path: PathBuf,
    draft: LessonDraft,
}

impl WrittenDraft {
    fn write(
        backend: &impl ConsoleBackend,
        directory: &Path,
        name: &str,
        overwrite: bool,
    ) -> Result<WrittenDraft, String> {
        let path = directory.join(format!("{name}.md"));
        let draft = LessonDraft::new(backend, name, &path.display().to_string())?;
        if !overwrite && path.symlink_metadata().is_ok() {
            return Err(format!("{} exists: save {name} --force overwrites it", path.display()));
        }

        write_file(&path, &draft.text)?;
        Ok(WrittenDraft { path, draft })
    }

    /// Replaces the draft with the final text, and returns its message.
    fn finish(&self, (text, message): (String, String)) -> Result<String, String> {
        if text == self.draft.text {
            return Ok(message);
        }

        let present = read_utf8_file(&self.path, FileSizeLimit::COMMANDS);
        if !present.is_ok_and(|present| present == self.draft.text) {
            let shown = self.path.display();
            return Err(format!("{shown} has changed since `save`, so its output is not added."));
        }
        write_file(&self.path, &text).map(|()| message)
    }
}

fn write_file(path: &Path, text: &str) -> Result<(), String> {
    replace_file(path, text)
        .map(drop)
        .map_err(|error| format!("Cannot write {}: {error}", path.display()))
}

/// Writes the latest commands with their output to `NAME.md` in a directory, and returns a message.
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
    let written = WrittenDraft::write(backend, directory, name, overwrite)?;
    written.finish(written.draft.complete(replay))
}

/// The saves of a console, which does not wait for their output.
pub struct BackgroundSaves {
    replay: LessonReplayFn,
    running: Vec<RunningSave>,
}

struct RunningSave {
    /// `None` after a later save to the same file.
    written: Option<WrittenDraft>,
    /// Returns the final text and its message.
    thread: JoinHandle<(String, String)>,
}

impl BackgroundSaves {
    pub fn new(replay: LessonReplayFn) -> BackgroundSaves {
        BackgroundSaves { replay, running: Vec::new() }
    }

    /// Writes the draft of [`save_lesson`], and returns a message. A thread finds the output.
    ///
    /// # Errors
    /// As for [`save_lesson`].
    pub fn begin(
        &mut self,
        backend: &impl ConsoleBackend,
        directory: &Path,
        name: &str,
        overwrite: bool,
    ) -> Result<String, String> {
        let written = WrittenDraft::write(backend, directory, name, overwrite)?;
        for save in &mut self.running {
            save.written.take_if(|earlier| earlier.path == written.path);
        }
        if !written.draft.needs_replay || self.running.len() == REPLAYS_MAX {
            return Ok(written.draft.message());
        }

        let draft = written.draft.clone();
        let replay = self.replay;
        let builder = std::thread::Builder::new().name("save".to_owned());
        let Ok(thread) = builder.spawn(move || draft.complete(replay)) else {
            return Ok(written.draft.message());
        };

        let message = format!("Wrote {}; the output follows.", written.path.display());
        self.running.push(RunningSave { written: Some(written), thread });
        Ok(message)
    }

    /// Adds the output to a draft whose second run has ended, and returns the message or the
    /// error; `None` if there is no such draft.
    pub fn poll(&mut self) -> Option<Result<String, String>> {
        let index = self.running.iter().position(|save| save.thread.is_finished())?;
        let RunningSave { written, thread } = self.running.remove(index);
        let written = written?;

        Some(match thread.join() {
            Ok(completed) => written.finish(completed),
            Err(_) => Ok(written.draft.message()),
        })
    }
}
