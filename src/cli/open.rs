//! `kafkarium open FILE`: opens a recording in the console.
//!
//! Not here: the file format (`observation::file`) and the display (`hosts::recorded`).

use super::console::ConsoleArgs;
use super::exit::{CliError, CliResult, ExitStatus};
use super::signals::register_shutdown_flag;
use clap::Args;
use kafkarium_cluster::player::LessonBackend;
use kafkarium_cluster::recorded::PlaybackBackend;
use kafkarium_command::values::parse_duration;
use kafkarium_observer::observation::file::{ClusterStateRecording, RecordingFileError};
use kafkarium_tui::terminal::run::{self, ConsoleOptions};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Open a recording in the console: `ctl keep` writes one, and so do the test kits when a test fails
#[derive(Debug, Clone, Args)]
pub struct OpenRecordingArgs {
    /// The recording, as `keep` or a failed test has written it
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Begin at this time after the cluster's start [default: the end]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    at: Option<Duration>,
    #[command(flatten)]
    console: ConsoleArgs,
}

fn read_recording(path: &Path) -> Result<ClusterStateRecording, CliError> {
    let to_error = |error: RecordingFileError| {
        let exit = match &error {
            RecordingFileError::Io(error) if error.kind() == io::ErrorKind::NotFound => ExitStatus::NoInput,
            RecordingFileError::Io(_) => ExitStatus::Io,
            _ => ExitStatus::Failed,
        };
        CliError::at_path(exit, path, error)
    };
    File::open(path).map_err(RecordingFileError::Io).and_then(ClusterStateRecording::from_reader).map_err(to_error)
}

impl OpenRecordingArgs {
    /// Shows it until the user quits.
    pub fn run(&self) -> CliResult {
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
