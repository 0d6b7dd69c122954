//! The data folder of the real program: after each command that touches it, clients read what they wrote.

pub mod compaction;
mod demo;
mod model;
mod projects;

use crate::support::{ServerProcess, eventually, kafkarium_command};

/// Runs a command of the program in the server's folder. Returns its standard output.
///
/// # Panics
/// If it fails.
fn run(server: &ServerProcess, args: &[&str]) -> String {
    let output = kafkarium_command(server.folder()).args(args).output().expect("it starts");
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("UTF-8")
}

#[test]
fn serve_reports_a_broker_that_crashes() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    std::fs::remove_dir_all(server.folder().join("data/broker-1")).expect("removed");
    // The next segment of the journal finds no folder.
    drop(server.try_ctl("topic create orders"));
    drop(server.try_ctl("produce orders --rate 100/s"));
    eventually("the notice", || server.stderr().contains("kafkarium: broker 1 crashed: ").then_some(()));
}
