//! Detects whether an argument names a recording, a lesson, a fault plan or a link. `open` chooses
//! its command by that, and the other commands name the right one in their errors.

use super::world::read_fault_plan;
use crate::cli::common::input::read_text_file;
use kafkarium_command::quote_word;
use kafkarium_observer::observation::file::{ClusterStateRecording, RecordingFileError};
use kafkarium_text::FileSizeLimit;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// The mark of a recording and the number of its format.
const RECORDING_HEADER_BYTES: u64 = 8;

/// What `open` can show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OpenTarget {
    Recording,
    Lesson,
    Plan,
    Link,
}

impl OpenTarget {
    /// The content of a file decides, not its name.
    pub(crate) fn detect(path: &Path) -> Option<OpenTarget> {
        if !path.exists() {
            let text = path.to_str()?;
            let is_link = text.contains('=') && !text.ends_with(".krec");
            return kafkarium_lessons::parse_builtin(text)
                .map(|_| OpenTarget::Lesson)
                .or(is_link.then_some(OpenTarget::Link));
        }

        // A pipe can be read only once.
        let start = path.is_file().then(|| File::open(path))?.ok()?.take(RECORDING_HEADER_BYTES);
        if !matches!(
            ClusterStateRecording::from_reader(start),
            Err(RecordingFileError::NotARecording)
        ) {
            return Some(OpenTarget::Recording);
        }

        let text = read_text_file(path, FileSizeLimit::COMMANDS).ok()?.text;
        if text.starts_with("---") || text.contains("```kafkarium") {
            return Some(OpenTarget::Lesson);
        }
        let has_seed = text.lines().any(|line| line.starts_with("seed "));
        (has_seed || (!text.trim().is_empty() && read_fault_plan(path).is_ok()))
            .then_some(OpenTarget::Plan)
    }

    /// The error of another command that was given this target.
    pub(crate) fn hint(self, argument: &str) -> String {
        let kind = match self {
            OpenTarget::Recording => "recording",
            OpenTarget::Lesson => "lesson",
            OpenTarget::Plan => "fault plan",
            OpenTarget::Link => "link",
        };
        format!("this is a {kind}: `kafkarium open {}` opens it", quote_word(argument))
    }
}
