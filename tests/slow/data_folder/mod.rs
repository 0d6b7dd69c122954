//! The data folder of the real program: after each command that touches it, clients read what they
//! wrote.

pub mod compaction;
mod demo;
mod logins;
mod model;
mod projects;
mod retention;
mod settings;

use crate::support::runner::RunToEnd;
use crate::support::{ServerProcess, kafkarium_command};

/// Runs a command of the program in the server's folder. Returns its standard output.
///
/// # Panics
/// If it fails.
#[track_caller]
fn run(server: &ServerProcess, args: &[&str]) -> String {
    kafkarium_command(server.folder()).args(args).run_to_end().assert_success().stdout
}
