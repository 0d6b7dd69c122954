//! The data folder of the real program: after each command that touches it, clients read what they
//! wrote.

pub mod compaction;
mod demo;
mod model;
mod projects;

use crate::support::{ServerProcess, kafkarium_command};

/// Runs a command of the program in the server's folder. Returns its standard output.
///
/// # Panics
/// If it fails.
fn run(server: &ServerProcess, args: &[&str]) -> String {
    let output = kafkarium_command(server.folder()).args(args).output().expect("it starts");
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("UTF-8")
}
