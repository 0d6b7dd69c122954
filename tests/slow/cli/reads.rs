//! Reads behind a full pipe, while their topic grows, loses records, or is created again.

use super::records::Shell;
use crate::support::child_process::ChildProcess;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{assert_contains, eventually};
use rustix::process::Signal;

/// Starts a command, and returns once it has written to its pipe, which is not read yet.
fn start_reading(shell: &Shell, line: &str) -> ChildProcess {
    let reader = ChildProcess::spawn(&mut shell.command(line));
    let pipe = reader.stdout.as_ref().expect("a pipe");
    eventually("the first output", || {
        rustix::io::ioctl_fionread(pipe).ok().filter(|bytes| *bytes > 0)
    });
    reader
}

#[test]
fn a_read_prints_the_rest_up_to_its_first_end_and_names_the_gap() {
    let shell = Shell::new();
    shell.run("produce t --count 4000 --size 10000", "");
    let readers = [
        ("consume t", 1),
        ("consume t --group g", 0),
        ("consume t --follow --until 4000", 0),
        ("sql --output json 'select value from t'", 1),
    ]
    .map(|(line, code)| (start_reading(&shell, line), line, code));

    shell.run("produce t --value late", "");
    shell.0.ctl("topic delete-records t-0 --before 3990");
    for (reader, line, code) in readers {
        let ended = Ended::from(reader.wait_output());
        assert_eq!(ended.code, Some(code), "{line}: {}", ended.stderr);
        assert_eq!(ended.stderr.matches("to 3989 of t-0 were deleted").count(), 1, "{line}");
        assert_contains(ended.stdout.lines().last().expect("records"), "record 3999 ");
    }
}

#[test]
fn a_topic_that_is_created_again_is_followed_from_its_beginning() {
    let shell = Shell::new();
    shell.run("produce t", "a\n");
    let reader = start_reading(&shell, "consume t --follow --max 4");

    // The new topic has the reader's offset and leader epoch before it fetches again.
    reader.signal(Signal::STOP);
    shell.0.ctl("topic delete t");
    shell.0.ctl("topic create t --partitions 1");
    shell.run("produce t", "c\nd\ne\n");
    reader.signal(Signal::CONT);

    let ended = Ended::from(reader.wait_output());
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "a\nc\nd\ne\n"));
    assert_contains(&ended.stderr, "the topic t was deleted and created again");
}

#[test]
fn a_member_behind_a_full_pipe_commits_exactly_what_it_has_printed() {
    let shell = Shell::new();
    shell.run("produce t --file numbers", "");
    let mut member = start_reading(&shell, "consume t --group g");
    eventually("a commit while the pipe is full", || {
        let offsets = shell.command("group export g").run_to_end().stdout;
        let committed: u64 = offsets.trim().strip_prefix("t,0,")?.parse().ok()?;
        (committed > 0).then_some(())
    });

    member.stop(Signal::INT);
    let first = Ended::from(member.wait_output()).stdout;
    let rest = shell.run("consume t --group g", "").stdout;
    let all = std::fs::read_to_string(shell.0.folder().join("numbers")).expect("the input");
    assert!(!rest.is_empty() && first + &rest == all);
}

#[test]
fn a_read_that_follows_ends_at_a_transaction_marker() {
    let shell = Shell::new();
    shell.run("sql \"insert into t (value) values ('a')\"", "");
    assert_eq!(shell.run("consume t --follow --until 2", "").stdout, "a\n");
}

#[test]
fn a_member_of_a_share_group_leaves_the_records_after_its_first_end_to_the_next() {
    let shell = Shell::new();
    shell.0.ctl("topic create jobs --partitions 2");
    shell.0.ctl("config alter group crew --set share.auto.offset.reset=earliest");
    shell.run("produce jobs --count 600 --size 10000", "");
    let line = "consume jobs --group crew --protocol share";
    let member = start_reading(&shell, line);

    // The other partition ends with empty responses.
    shell.run("produce jobs --partition 0 --value late", "");
    let ended = Ended::from(member.wait_output());
    assert_eq!((ended.code, ended.stdout.lines().count()), (Some(0), 600), "{}", ended.stderr);
    assert_eq!(shell.run(line, "").stdout, "late\n");
}
