//! Runs the program in a home folder of its own.

use super::kafkarium_command;
use super::runner::{Ended, RunToEnd, input_file};
use std::path::Path;
use std::process::Command;

/// The program without the user's environment.
pub fn kafkarium(home: &Path) -> Command {
    let mut command = kafkarium_command(home);
    command.env("XDG_RUNTIME_DIR", home.join("run"));
    command
}

/// Runs [`kafkarium`] without input. No signal may end it.
#[track_caller]
pub fn run(home: &Path, args: &[&str]) -> Ended {
    kafkarium(home).args(args).run_to_end().assert_exited()
}

pub fn home() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

/// Runs the program with this input, which it reads from the file `input` in `home`.
pub fn run_with_stdin(home: &Path, args: &[&str], input: &str) -> Ended {
    kafkarium_command(home).args(args).stdin(input_file(home, input)).run_to_end()
}
