//! What the command line answers to common mistakes, and to lines that can be read in two ways.
//!
//! A script has one command on each line. `>` marks a preparation, whose output is left out, and
//! standard input follows `<<<`. The snapshots are the transcripts.

use super::records::Shell;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, assert_contains, eventually};
use std::path::Path;

/// The starts of the lines that are the same in many errors, or that only a busy machine prints.
const OMITTED_LINES: [&str; 5] =
    ["Usage:", "For more information", "Cluster: ", "Not acknowledged for", "Waiting: "];

fn transcript(script: &str) -> String {
    let shell = Shell(ServerProcess::start_on(1, &["--durability=memory"], |_| {}));
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/slow/cli").join(script);

    let mut text = String::new();
    for line in std::fs::read_to_string(script).expect("a script").lines() {
        let (command, input) = line.split_once(" <<< ").unwrap_or((line, ""));
        let command = command.replace("HOST:PORT", &shell.0.bootstrap());
        let input = input.replace(r"\n", "\n");

        if line.starts_with('#') {
            text += &format!("{line}\n\n");
        } else if let Some(preparation) = command.strip_prefix("> ") {
            shell.run(preparation, &input);
        } else {
            let ended = shell.command(&command).run_with_input(input);
            let code = ended.code.expect("an exit code");
            text += &format!("$ {line}   [{code}]\n{}{}\n", ended.stdout, stable_messages(&ended));
        }
    }
    text.replace(&*shell.0.folder().to_string_lossy(), "HOME")
}

/// Standard error without durations, and with a mark before each line.
fn stable_messages(ended: &Ended) -> String {
    let mut text = String::new();
    for line in ended.stderr.lines() {
        if line.is_empty() || OMITTED_LINES.iter().any(|start| line.starts_with(start)) {
            continue;
        }
        let timed = line.strip_suffix(" s").and_then(|line| line.rsplit_once(" in "));
        text += &format!("! {}\n", timed.map_or(line, |(start, _)| start));
    }
    text
}

#[test]
fn common_mistakes() {
    insta::assert_snapshot!(transcript("mistakes.txt"));
}

#[test]
fn lines_with_two_readings() {
    insta::assert_snapshot!(transcript("readings.txt"));
}

#[test]
fn a_new_name_that_is_nearly_an_old_one_gets_a_warning() {
    let shell = Shell::new();
    shell.0.ctl("group reset billing-1 t --to 0 --execute");
    let messages = |group| shell.run(&format!("group reset {group} t --to 0"), "").stderr;

    eventually("the warning", || {
        messages("biling-1").contains("did you mean billing-1?").then_some(())
    });
    assert!(!messages("billing-2").contains("did you mean"));
    assert!(!messages("billing-1").contains("warning"));
}

#[test]
fn a_dump_of_decoded_records_names_the_option_that_makes_it_exact() {
    let shell = Shell::new();
    std::fs::write(shell.0.folder().join("id.avsc"), r#""long""#).expect("a file");
    shell.run("produce t --schema-file id.avsc", "700\n");
    assert_contains(
        &shell.run("consume t --json --schema-file id.avsc", "").stderr,
        "--schema-registry none",
    );

    let exact = shell.run("consume t --json --schema-registry none", "");
    assert!(!exact.stderr.contains("warning"), "{exact:?}");
    shell.run("produce t --format json", &exact.stdout);
    assert_eq!(shell.run("consume t --schema-file id.avsc", "").stdout, "700\n700\n");
}

#[test]
fn a_new_copy_keeps_what_its_original_keeps_by_the_settings_of_its_brokers() {
    let start = |flags: &[&str]| crate::support::ServerProcess::start_on(1, flags, |_| ());
    let shell = Shell(start(&["--set=log.retention.hours=-1"]));
    let target = start(&[
        "--set=log.cleanup.policy=compact,delete",
        "--set=log.message.timestamp.type=LogAppendTime",
    ]);
    shell.0.ctl("topic create archive --partitions 1");
    shell.run("produce archive --format json", r#"{"value":"old","timestamp":1700000000000}"#);

    let copied = shell.run(&format!("copy {} {}", shell.0.bootstrap(), target.bootstrap()), "");
    assert!(!copied.stderr.contains("warning"), "{copied:?}");
    let settings = target.ctl("config describe topic archive");
    for own in ["retention.ms = -1", "cleanup.policy = delete", "timestamp.type = CreateTime"] {
        assert_contains(&settings, &format!("{own} (topic)"));
    }
    assert!(!settings.contains("retention.bytes"), "{settings}");
}
