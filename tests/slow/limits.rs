//! Each argument of [`LIMITS`] gets its largest value, under a cap on memory, and the cluster keeps
//! answering. A unit test of the command language checks that the table has every quantity of the
//! grammar.

use crate::support::child_process::ChildProcess;
use crate::support::runner::RunToEnd;
use crate::support::{eventually, isolated_command, program_path, sample};
use kafkarium_command::limits::{LIMITS, SIMULATED_TIME, STEPS};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

/// For each command with a quantity, a line that has or can take all of them. `{}` is a positional
/// value.
const LINES: [(&str, &str); 25] = [
    ("chaos --for", "chaos --seed 1"),
    ("clock skew", "clock skew 2 +{}"),
    ("consume --max", "consume orders"),
    ("consume --within", "consume orders"),
    ("consume slow", "consume slow reader {}"),
    ("consume", "consume orders --group billing --name reader"),
    ("disk slow", "disk slow 2 {}"),
    ("drain", "drain 3 --dry-run"),
    ("drop next", "drop next response of Produce"),
    ("fail", "fail Produce NOT_ENOUGH_REPLICAS"),
    ("link delay --jitter", "link delay 1 2 1ms"),
    ("link delay", "link delay 1 2 {}"),
    ("link throttle", "link throttle 1 2 {}"),
    ("message delay", "message delay 1 {}"),
    ("pipelines", "pipelines billing --records"),
    ("produce --transaction-timeout", "produce orders --open-transaction shop"),
    ("produce", "produce orders"),
    ("reassign start", "reassign start orders-0 --to 3,2,1"),
    ("reassign topic", "reassign topic orders --to 1,2,3"),
    ("restart", "restart 2"),
    ("spread", "spread"),
    ("status", "status --why"),
    ("topic replicate --", "topic replicate orders 3"),
    ("topic replicate", "topic replicate orders {}"),
    ("wait", "wait alive = 3"),
];
const TOPIC: &str = "topic create orders --partitions 1 --replicas 3";

/// The program with at most 6 GB of address space and five minutes of processor time.
fn capped(home: &Path) -> Command {
    let mut command = isolated_command(Path::new("/bin/sh"), home);
    command.args(["-c", r#"ulimit -v 6000000; ulimit -t 300; exec "$0" "$@""#]).arg(program_path());
    command.current_dir(home).stdin(Stdio::null());
    command
}

/// A line for each argument with its largest value, except those whose whole work is to let
/// simulated time pass.
fn lines_with_largest_values() -> Vec<String> {
    let mut lines = Vec::new();
    for limit in LIMITS.into_iter().filter(|limit| ![SIMULATED_TIME, STEPS].contains(limit)) {
        for argument in limit.arguments.iter().filter(|argument| !argument.starts_with("rewind")) {
            let (command, last) = argument.rsplit_once(' ').expect("a command and an argument");
            let known = LINES.iter().find(|(start, _)| argument.starts_with(start));
            let line =
                known.map_or_else(|| format!("{command} orders"), |(_, line)| (*line).to_owned());

            let value = limit.max_argument();
            lines.push(if last.starts_with("--") {
                format!("{line} {last} {value}")
            } else {
                line.replace("{}", &value)
            });
        }
    }
    lines
}

#[test]
fn a_live_cluster_answers_after_each_largest_value() {
    let home = tempfile::tempdir().expect("a folder");
    let serve = "serve --brokers 3 --port 0 --data data --socket control --ready-file ready --timing tolerant";
    let _server = ChildProcess::from(
        capped(home.path())
            .args(serve.split(' '))
            .stdout(Stdio::null())
            .spawn()
            .expect("it starts"),
    );
    eventually("the cluster is ready", || home.path().join("ready").exists().then_some(()));
    let ctl = |line: &str| {
        capped(home.path()).args(["ctl", "--socket", "control"]).args(line.split(' ')).run_to_end()
    };
    for line in [
        TOPIC,
        "disk slow 1,2,3 365days",
        "! produce orders --within 200ms",
        "heal",
        "produce orders --within 60s",
    ] {
        assert_eq!(
            ctl(line.trim_start_matches("! ")).is_success(),
            !line.starts_with('!'),
            "{line}"
        );
    }

    // These take real time: a message in flight keeps its delay after `heal`.
    let is_instant = |line: &&String| {
        !["chaos", "restart", "status", "link delay"].iter().any(|verb| line.starts_with(verb))
    };
    for line in lines_with_largest_values().iter().filter(is_instant) {
        kafkarium_command::parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        ctl(line);
        for line_after in ["produce stop", "heal", "topic describe orders"] {
            let output = ctl(line_after);
            assert!(output.is_success(), "{line_after} after {line}: {}", output.stderr);
        }
    }
}

#[test]
fn a_lesson_ends_with_a_result_or_a_refusal_for_each_largest_value() {
    let home = tempfile::tempdir().expect("a folder");
    let play = |lines: &str| {
        fs::write(home.path().join("talk.md"), format!("```kafkarium\n{TOPIC}\n{lines}\n```\n"))
            .expect("written");
        let output = capped(home.path()).args(["play", "--check", "talk.md"]).run_to_end();
        let text = output.printed();
        assert!(
            output.code.is_some_and(|code| code <= 2) && !text.contains("panick"),
            "{lines}: {text}"
        );
        text
    };

    for line in sample(lines_with_largest_values(), 4) {
        play(&format!("{line}\nrun 50ms"));
    }
    for line in [
        "run 1000h",
        "wait alive = 9 --within 1000h",
        "chaos --for 1000h",
        "produce orders --count 100000 --size 900KiB",
    ] {
        assert!(play(line).contains("is at most"), "{line}");
    }
    let full = play("produce orders --rate 1000/s --size 900KiB\nrun 1m\nproduce orders");
    assert!(full.contains("the data in a simulated cluster is at most"), "{full}");
}
