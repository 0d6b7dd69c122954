//! `kafkarium open FILE`: opens a recording in the console, and passes a lesson to `play` and a
//! plan or link to `replay`.
//!
//! Not here: the file format (`observation::file`) and the display (`cluster::recorded`).

use super::CliCommand;
use super::console::ConsoleArgs;
use super::exit::{CliError, CliResult, ExitStatus};
use super::input::read_text_file;
use super::signals::register_shutdown_flag;
use super::world::read_fault_plan;
use clap::Args;
use kafkarium_cluster::recorded::PlaybackBackend;
use kafkarium_command::quote_word;
use kafkarium_command::values::parse_duration;
use kafkarium_observer::observation::file::{ClusterStateRecording, RecordingFileError};
use kafkarium_player::LessonBackend;
use kafkarium_text::FileSizeLimit;
use kafkarium_tui::terminal::run::{self, ConsoleOptions};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The mark of a recording and the number of its format.
const RECORDING_HEADER_BYTES: u64 = 8;

/// Arguments of `open`.
#[derive(Debug, Clone, Args)]
pub(crate) struct OpenArgs {
    /// A recording from `keep` or a failed test, a lesson by file or name, a fault plan, or a link
    /// in quotes
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Begin a recording at this time after the cluster's start [default: the end]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    at: Option<Duration>,
    #[command(flatten)]
    console: ConsoleArgs,
}

/// What `open` can show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OpenTarget {
    Recording,
    Lesson,
    Plan,
    Link,
}

impl OpenTarget {
    /// The content of a file decides, not its name.
    pub(super) fn detect(path: &Path) -> Option<OpenTarget> {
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
    pub(super) fn hint(self, argument: &str) -> String {
        let kind = match self {
            OpenTarget::Recording => "recording",
            OpenTarget::Lesson => "lesson",
            OpenTarget::Plan => "fault plan",
            OpenTarget::Link => "link",
        };
        format!("this is a {kind}: `kafkarium open {}` opens it", quote_word(argument))
    }
}

fn read_recording(path: &Path) -> Result<ClusterStateRecording, CliError> {
    let to_error = |error: RecordingFileError| {
        let exit = match &error {
            RecordingFileError::Io(error) if error.kind() == io::ErrorKind::NotFound => {
                ExitStatus::NoInput
            }
            RecordingFileError::Io(_) => ExitStatus::Io,
            _ => ExitStatus::Failed,
        };
        CliError::at_path(exit, path, error)
    };
    File::open(path)
        .map_err(RecordingFileError::Io)
        .and_then(ClusterStateRecording::from_reader)
        .map_err(to_error)
}

impl OpenArgs {
    /// Shows it until the user quits.
    pub(crate) fn run(&self) -> CliResult {
        let command = match OpenTarget::detect(&self.file) {
            Some(OpenTarget::Recording) | None => return self.open_recording(),
            Some(OpenTarget::Lesson) => ["kafkarium", "play", "--"],
            Some(OpenTarget::Plan) => ["kafkarium", "replay", "--plan"],
            Some(OpenTarget::Link) => ["kafkarium", "replay", "--"],
        };
        if self.at.is_some() {
            return Err(CliError::usage("--at is only for a recording"));
        }
        // With a folder, `play` does not take a file for the built-in lesson of that name.
        let target =
            if self.file.exists() { Path::new(".").join(&self.file) } else { self.file.clone() };
        let args: Vec<OsString> =
            command.into_iter().map(OsString::from).chain([target.into()]).collect();
        let mut verb = super::parse(&args).map_err(CliError::usage)?.verb;
        match &mut verb {
            CliCommand::Play(play) => play.console = self.console.clone(),
            CliCommand::Replay(replay) => replay.console = self.console.clone(),
            _ => unreachable!("the line starts with play or replay"),
        }
        verb.run()
    }

    fn open_recording(&self) -> CliResult {
        let recording = read_recording(&self.file)?;
        let name = self.file.file_name().unwrap_or_default().to_string_lossy();
        let mut backend = PlaybackBackend::open(recording, &name);
        if self.console.is_line_mode() {
            if self.at.is_some() {
                return Err(CliError::usage("--at needs the console, and so a terminal"));
            }
            return self.console.run_line_mode(&mut backend, &register_shutdown_flag()?, true);
        }
        let starts_at_ms = self.at.map(|at| u64::try_from(at.as_millis()).unwrap_or(u64::MAX));
        let options = ConsoleOptions { starts_at_ms, ..self.console.options() };
        run::run_console(LessonBackend::new(backend), options).map(|_| ()).map_err(CliError::from)
    }
}
