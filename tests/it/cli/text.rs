//! Text of clients stays text: on a terminal, and in CSV for a spreadsheet.

use crate::support::child_process::{ChildProcess, join_in_time};
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, kafkarium_command};
use std::io::Read;
use std::process::Command;

/// Sets the title of a terminal, starts a sequence with C1, and reverses the direction of text.
const HOSTILE: &str = "\x1b]0;title\x07\u{9b}\u{202e}";
const ESCAPED: &str = r"\u001b]0;title\u0007\u009b\u202e";

fn command(server: &ServerProcess, words: &[&str]) -> Command {
    let mut command = kafkarium_command(server.folder());
    command.args(words).args(["-b", &server.bootstrap()]).env("TERM", "xterm");
    command
}

/// Runs a command that has to succeed, with pipes as its outputs.
#[track_caller]
fn piped(server: &ServerProcess, words: &[&str]) -> Ended {
    command(server, words).run_to_end().assert_success()
}

/// Both streams, as a terminal gets them.
fn on_terminal(server: &ServerProcess, words: &[&str]) -> String {
    let (mut pty, inside) = pty_process::blocking::open().expect("a pseudo-terminal");
    let stream =
        || std::os::fd::AsFd::as_fd(&inside).try_clone_to_owned().expect("a second descriptor");
    let mut child = ChildProcess::spawn(command(server, words).stdout(stream()).stderr(stream()));
    drop(inside);
    let reader = std::thread::spawn(move || {
        let mut output = Vec::new();
        // Linux reports the end of a terminal as an error.
        let _ = pty.read_to_end(&mut output);
        output
    });
    child.wait_exit();
    String::from_utf8(join_in_time(reader)).expect("UTF-8")
}

#[test]
fn control_characters_are_escaped_on_a_terminal_only() {
    let server = ServerProcess::start_on(1, &["--ephemeral"], |_| ());
    piped(&server, &["topics", "create", "t", "--partitions=1"]);
    piped(&server, &["produce", "t", "--value", HOSTILE]);
    assert_eq!(
        piped(&server, &["consume", "t", "--group", HOSTILE]).stdout,
        format!("{HOSTILE}\n")
    );
    let query = format!("select * from \"{HOSTILE}\"");
    for words in [
        &["consume", "t"][..],
        &["consume", "t", "--output=json"],
        &["group", "list"],
        &["sql", "--output=csv", "select value from t"],
        &["sql", &query],
    ] {
        let output = on_terminal(&server, words);
        assert!(output.contains(ESCAPED) && !output.contains("\x1b]"), "{words:?}: {output:?}");
    }
    let usage = on_terminal(&server, &["consume", "t", "--max", HOSTILE]);
    assert!(
        usage.contains("--max") && !usage.contains(['\x1b', '\u{9b}', '\u{202e}']),
        "{usage:?}"
    );
}

#[test]
fn csv_has_no_formulas_unless_exact_cells_are_requested() {
    let server = ServerProcess::start_on(1, &["--ephemeral"], |_| ());
    let query = "select '=1+1' \"@a\", '-A1' b, '+49 30 123' c, -1e-7 d";
    let Ended { stdout: csv, stderr: report, .. } = piped(&server, &["sql", "--output=csv", query]);
    assert_eq!(csv, "'@a,b,c,d\n'=1+1,'-A1,+49 30 123,-1e-7\n");
    assert!(report.starts_with("3 cells") && report.contains("--exact-cells"), "{report}");
    let Ended { stdout: csv, stderr: report, .. } =
        piped(&server, &["sql", "--output=csv", "--exact-cells", query]);
    assert_eq!((csv.as_str(), report.as_str()), ("@a,b,c,d\n=1+1,-A1,+49 30 123,-1e-7\n", ""));
}
