//! Writes that their topic would undo, copies that write nothing, and the input of `produce`.

use super::{Shell, assert_refused};
use crate::support::assert_contains;
use crate::support::child_process::ChildProcess;
use crate::support::eventually;
use crate::support::runner::{Ended, RunToEnd};
use std::io::{Seek, SeekFrom};
use std::process::Stdio;

/// A new row, and then an old one, so that the first record does not show the problem.
const ROWS: &str = "value,timestamp\nnew,\nold,2024-03-01T10:00:00Z\n";
const TOO_OLD: [&str; 3] = ["from 2024-03-01T10:00:00", "--set retention.ms=-1", "--yes"];

/// A cluster whose topic `archive` has those rows, and keeps them.
fn with_archive() -> Shell {
    let shell = Shell::start(&["--set=log.retention.check.interval.ms=3600000"]);
    shell.0.ctl("topic create archive --partitions 1 --set retention.ms=-1");
    shell.write("rows.csv", ROWS);
    shell.output("produce archive --format csv --file rows.csv");
    shell
}

/// The lines that write those rows to a topic.
fn writes_to(topic: &str) -> [String; 3] {
    [
        format!("produce {topic} --format csv --key k --file rows.csv"),
        format!(
            "sql \"insert into {topic} (key, value, timestamp) select 'k', value, timestamp from archive\""
        ),
        format!("copy SELF SELF --topics archive --rename archive={topic} --append"),
    ]
}

#[test]
fn a_record_older_than_the_retention_needs_yes_or_a_longer_retention() {
    let shell = with_archive();
    for index in 0..3 {
        let [forced, lengthened] = ["forced", "lengthened"].map(|name| format!("{name}{index}"));
        shell.create_topics(&[&forced, &lengthened]);

        let line = &writes_to(&lengthened)[index];
        let refusal = shell.refusal(line, &TOO_OLD);
        assert_eq!(shell.count(&lengthened), 0, "{line}");
        shell.follow_advice(&refusal);
        shell.output(line);
        shell.output(&format!("{} --yes", writes_to(&forced)[index]));
        assert_eq!([shell.values(&forced), shell.values(&lengthened)], [["new", "old"]; 2]);
    }
}

#[test]
fn an_old_record_later_in_a_stream_ends_the_command_with_the_number_of_written_ones() {
    let shell = with_archive();
    shell.create_topics(&["piped", "inserted", "followed"]);
    let refusal = assert_refused(shell.pipe(ROWS, "produce piped --format csv"), &TOO_OLD);
    assert_contains(&refusal, "1 of the first 1 records written");
    assert_eq!(shell.values("piped"), ["new"]);

    // Each blob fills a transaction.
    let rows =
        "select randomblob(400000), null from json_each('[1,2,3]') union all select 'old', 5";
    let insert = format!("sql \"insert into inserted (value, timestamp) {rows}\"");
    shell.refusal(&insert, &["--yes", "2 records were written"]);
    assert_eq!(shell.count("inserted"), 2);

    shell.refusal("sql --follow 'insert into followed select * from archive'", &TOO_OLD);
    assert_eq!(shell.count("followed"), 0);
}

#[test]
fn an_old_record_is_written_where_the_retention_does_not_decide() {
    let shell = with_archive();
    shell.0.ctl("topic create compacted --partitions 1 --set cleanup.policy=compact");
    shell.0.ctl("topic create stamped --partitions 1 --set message.timestamp.type=LogAppendTime");
    for line in writes_to("compacted").iter().take(2).chain(&writes_to("stamped")) {
        shell.output(line);
    }

    shell.create_topics(&["week", "same", "selected"]);
    shell.output("produce week --format csv --file rows.csv --yes");
    shell.output("copy SELF SELF --topics week --rename week=same");
    shell.output("sql 'insert into same select * from week'");
    assert_eq!(shell.count("same"), 4);
    shell.output("copy SELF SELF --topics archive --rename archive=selected --where 'value = new'");
    shell.output("sql 'insert into selected (value) select value from archive'");
    assert_eq!(shell.values("selected"), ["new", "new", "old"]);

    // The timestamp is from the file, although the statement reads a topic too.
    shell.write("times.csv", "at\n5\n");
    let rows = "select at from 'times.csv' where at not in (select timestamp from week)";
    shell.refusal(&format!("sql \"insert into same (timestamp) {rows}\""), &["--yes"]);
}

#[test]
fn the_check_of_a_file_on_standard_input_begins_where_the_shell_has_left_it() {
    let shell = Shell::start(&[]);
    shell.write("lines", "title\n{\"value\":\"a\"}\n{\"value\":\"b\"}\n{\n");
    let mut file = std::fs::File::open(shell.0.folder().join("lines")).expect("a file");
    file.seek(SeekFrom::Start(6)).expect("its second line");

    shell.create_topics(&["t"]);
    let mut command = shell.command("produce t --format json");
    let ended = ChildProcess::spawn(command.stdin(file).stderr(Stdio::piped())).wait_output();
    assert_refused(Ended::from(ended), &["line 3: the JSON is invalid"]);
    assert_eq!(shell.values("t"), ["a", "b"]);
}

#[test]
fn a_copy_counts_its_own_run_and_fails_on_a_target_that_was_emptied() {
    let shell = Shell::start(&[]);
    shell.0.ctl("topic create orders --partitions 2");
    shell.create_topics(&["other"]);
    let copy = "copy SELF SELF --topics orders --rename orders=local -o json";
    let other = "copy SELF SELF --topics other --rename other=kept -o json";
    let copied = |line| {
        serde_json::from_str::<serde_json::Value>(&shell.output(line)).expect("JSON")["records"]
            .clone()
    };

    shell.output("produce other --count 1");
    shell.output("produce orders --count 8 --key k%n");
    assert_eq!([copied(other), copied(copy), copied(copy)], [1, 8, 0]);
    shell.output("produce orders --count 2");
    assert_eq!(copied(copy), 2);

    shell.output("topics empty local");
    let refusal = shell.refusal(copy, &["local: the target has none of the records"]);
    shell.follow_advice(&refusal);
    assert_eq!([copied(copy), copied(other)], [10, 0]);
    assert_eq!(shell.count("local"), 10);

    shell.output("topics empty local");
    shell.output("produce orders --value late");
    let mut follow = shell.command(&format!("{copy} --follow"));
    let mut follower = ChildProcess::spawn(follow.stdout(Stdio::null()).stderr(Stdio::null()));
    eventually("the new record", || {
        (shell.output("consume local --read-committed") == "late\n").then_some(())
    });
    follower.stop(rustix::process::Signal::INT);

    // Records that the source has deleted too cannot be copied again.
    shell.output("topics empty local");
    shell.output("topics empty orders");
    assert_eq!(copied(copy), 0);
}

#[test]
fn produce_reads_its_pipe_or_fails_with_the_options_of_a_host() {
    let shell = Shell::start(&[]);
    shell.create_topics(&["t"]);
    assert_refused(shell.pipe("tea\n", "produce t --escapes"), &["--file -"]);
    for options in ["--name feed", "--escapes --file -", "--open-transaction shop"] {
        shell.pipe("tea\n", &format!("produce t {options}")).assert_success();
    }
    assert_eq!(shell.values("t"), ["tea"; 3]);
}

#[test]
fn produce_stop_stops_the_loads_and_creates_no_topic() {
    let shell = Shell::start(&[]);
    shell.0.ctl("produce t --rate 1/s --name shop");
    shell.refusal("produce stop --name shop", &["-t stop"]);
    let stopped = shell.command("produce stop").env("KAFKARIUM_SOCKET", "control").run_to_end();
    assert_contains(&stopped.assert_success().stdout, "stopped shop");
    assert!(!shell.output("topics list").contains("stop"));

    shell.pipe("apple\n", "produce -t stop").assert_success();
    assert_eq!(shell.values("stop"), ["apple"]);
}
