//! Commands from a pipe: when the first one runs, and when the simulated clock starts.

use crate::support::child_process::ChildProcess;
use crate::support::cli::{home, run_with_stdin};
use crate::support::runner::RunToEnd;
use crate::support::{assert_contains, eventually, kafkarium_command};
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::Stdio;

const SIMULATED: [&str; 4] = ["up", "--sim", "--seed", "3"];

/// Starts a simulated cluster whose input stays open, and waits for its summary.
fn start_simulated(home: &Path, flags: &[&str]) -> ChildProcess {
    let output = File::create(home.join("output")).expect("a file");
    let mut command = kafkarium_command(home);
    command.args(SIMULATED).args(flags).stdin(Stdio::piped()).stdout(output);

    let process = ChildProcess::spawn(&mut command);
    await_output(home, "Type a command");
    process
}

fn await_output(home: &Path, text: &str) -> String {
    eventually(text, || {
        fs::read_to_string(home.join("output")).ok().filter(|all| all.contains(text))
    })
}

#[test]
fn the_same_lines_give_the_same_run_whenever_they_arrive() {
    let home = home();
    let script = "status\nkill 1\nwait acked >= 100\nstatus\nrun 1s\ntopic describe orders\n";
    let mut delayed = start_simulated(home.path(), &[]);

    // The first process gets its lines after the whole run of the second.
    let ended = run_with_stdin(home.path(), &SIMULATED, script);
    let early = ended.printed();
    assert_eq!(ended.code, Some(0), "{early}");
    delayed.stdin.take().expect("a pipe").write_all(script.as_bytes()).expect("it reads");
    let late = await_output(home.path(), "Left.");

    let results =
        early.lines().filter(|line| line.starts_with("orders-") || line.contains(", step "));
    assert_eq!(results.clone().count(), 7, "{early}");
    results.for_each(|line| assert_contains(&late, line));
}

#[test]
fn the_clock_starts_after_a_line_the_end_of_the_input_or_a_request() {
    for trigger in ["line", "end", "request"] {
        let home = home();
        let flags = ["--empty", "--socket", "socket"];
        let mut process = start_simulated(home.path(), &flags);

        match trigger {
            "line" => {
                writeln!(process.stdin.as_ref().expect("a pipe"), "groups").expect("it reads")
            }
            "end" => drop(process.stdin.take()),
            _ => drop(run_with_stdin(home.path(), &["ctl", "--socket", "socket", "status"], "")),
        }
        await_output(home.path(), "Broker 3 is up");
    }
}

#[test]
fn the_first_line_finds_the_topics_and_the_group_of_the_demo() {
    let args = ["--port", "0", "--ephemeral", "--timing", "tolerant"];
    let script = "expect members orders-app >= 1\nkill leader of orders-0\n";
    let ended = run_with_stdin(home().path(), &args, script);
    let output = ended.printed();
    assert_eq!(ended.code, Some(0), "{output}");
    assert!(!output.contains("There is no partition"), "{output}");
}

#[test]
fn a_piped_simulation_prints_every_change() {
    const ROUNDS: usize = 12;
    let script = "kill 3\nwait alive = 2\nstart 3\n".repeat(ROUNDS);
    let output = kafkarium_command(home().path())
        .args(SIMULATED)
        .arg("--empty")
        .run_with_input(script)
        .stdout;
    assert_eq!(output.matches("Kill -9 broker 3.").count(), ROUNDS, "{output}");
}
