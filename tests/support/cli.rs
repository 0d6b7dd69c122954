//! Runs the program to its end, and returns its exit code and output.

use super::child_process::OutputInTime;
use super::kafkarium_command;
use kafkarium::cli::exit::ExitStatus;
use std::path::Path;
use std::process::{Command, Output};

/// The program without the user's environment.
pub fn kafkarium(home: &Path) -> Command {
    let mut command = kafkarium_command(home);
    command.env("XDG_RUNTIME_DIR", home.join("run"));
    command
}

pub fn run(home: &Path, args: &[&str]) -> (ExitStatus, String, String) {
    let Output { status, stdout, stderr } =
        kafkarium(home).args(args).output_in_time().expect("it starts");
    let code = status.code().unwrap_or_else(|| panic!("{args:?} was ended by a signal"));
    let exit = ExitStatus::from_code(u8::try_from(code).expect("an exit code has 8 bits"));
    let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
    (exit, text(stdout), text(stderr))
}

pub fn home() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

/// Runs the program with this input. Returns its exit code, and its output and errors.
pub fn run_with_stdin(home: &Path, args: &[&str], input: &str) -> (Option<i32>, String) {
    let file = home.join("input");
    std::fs::write(&file, input).expect("a file");
    let stdin = std::fs::File::open(file).expect("the file");
    let output = kafkarium_command(home).args(args).stdin(stdin).output_in_time().expect("it runs");
    (
        output.status.code(),
        String::from_utf8([output.stdout, output.stderr].concat()).expect("text"),
    )
}
