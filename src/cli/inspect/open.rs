//! `kafkarium open FILE`: opens a recording in the console, and passes a lesson to `play` and a
//! plan or link to `replay`.
//!
//! Not here: the file format (`observation::file`) and the display (`cluster::recorded`).

use crate::cli::CliCommand;
use crate::cli::common::console::ConsoleArgs;
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::learn::open_target::OpenTarget;
use clap::Args;
use kafkarium_cluster::recorded::PlaybackBackend;
use kafkarium_command::values::parse_duration;
use kafkarium_observer::observation::file::{ClusterStateRecording, RecordingFileError};
use kafkarium_player::LessonBackend;
use kafkarium_tui::terminal::run::{self, ConsoleOptions};
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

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
        let mut verb = crate::cli::parse(&args).map_err(CliError::usage)?.verb;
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
