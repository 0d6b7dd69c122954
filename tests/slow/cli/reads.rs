//! Reads behind a full pipe, while their topic grows, loses records, or is created again.

use super::records::Shell;
use crate::support::child_process::ChildProcess;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, assert_contains, eventually};
use rustix::process::Signal;
use std::fs::{self, File};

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

const SHARE_READ: &str = "consume jobs --group crew --protocol share";

/// A cluster with 200 records of 1,000 bytes in `jobs`, which the share group `crew` reads from the
/// start.
fn shell_with_jobs(group_settings: &str) -> Shell {
    let shell = Shell(ServerProcess::start(&[
        "--durability=memory",
        "--set=group.share.min.record.lock.duration.ms=1000",
        "--set=group.share.max.heartbeat.interval.ms=15000",
    ]));
    shell.0.ctl("topic create jobs --partitions 1");
    shell.0.ctl(&format!(
        "config alter group crew --set share.auto.offset.reset=earliest {group_settings}"
    ));
    shell.run("produce jobs --count 200 --size 1000", "");
    shell
}

#[test]
fn the_first_read_of_a_share_group_waits_for_the_heartbeat_with_its_partitions() {
    let shell = shell_with_jobs("--set share.heartbeat.interval.ms=7000");
    assert_eq!(shell.run(SHARE_READ, "").stdout.lines().count(), 200);
}

#[test]
fn an_error_of_a_share_fetch_is_retried_or_reported() {
    let shell = shell_with_jobs("");
    shell.0.ctl("fail ShareFetch KAFKA_STORAGE_ERROR --count 8");
    assert_eq!(shell.run(SHARE_READ, "").stdout.lines().count(), 200);

    shell.0.ctl("fail ShareFetch TOPIC_AUTHORIZATION_FAILED --count 8");
    let ended = shell.command(SHARE_READ).run_to_end();
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert_contains(&ended.stderr, "TOPIC_AUTHORIZATION_FAILED");
}

#[test]
fn a_member_of_a_share_group_renews_its_locks_behind_a_full_pipe() {
    let shell = shell_with_jobs("--set share.record.lock.duration.ms=4000");
    let member = start_reading(&shell, SHARE_READ);
    // Only renewals follow the few acknowledgements that fill the pipe, and these outlast a lock.
    shell.0.ctl("wait requests kafkarium ShareAcknowledge >= 8 --within 60s");

    let ended = Ended::from(member.wait_output());
    assert_eq!((ended.code, ended.stdout.lines().count()), (Some(0), 200), "{}", ended.stderr);
    assert!(!ended.stderr.contains("repeated"), "{}", ended.stderr);
}

#[test]
fn a_member_of_a_share_group_warns_of_repeats_if_it_may_not_renew_its_locks() {
    let shell = shell_with_jobs(
        "--set share.record.lock.duration.ms=1000 --set share.renew.acknowledge.enable=false",
    );
    let errors = shell.0.folder().join("errors");
    let file = File::create(&errors).expect("a file");
    let _member = ChildProcess::spawn(shell.command(SHARE_READ).stderr(file));

    eventually("the warning", || {
        fs::read_to_string(&errors).ok().filter(|text| text.contains("records may be repeated"))
    });
}

#[test]
fn a_name_means_the_topic_and_a_path_the_file_of_that_name() {
    let shell = Shell::new();
    fs::write(shell.0.folder().join("t"), "key,value\na,1\nb,2\n").expect("a file");
    let sql = |statements: &str| shell.run(&format!("sql -o csv \"{statements}\""), "");

    let both = sql("select count(*) from t; insert into t (key, value) values ('x', 'y')");
    assert_eq!(both.stdout.lines().last(), Some("0"));
    sql("insert into t (key, value) select key, value from './t'");
    assert_eq!(shell.run("consume t", "").stdout, "y\n1\n2\n");

    for (table, count) in [("'./t'", "2"), ("t", "3"), ("topic.t", "3")] {
        let ended = sql(&format!("select count(*) from {table}"));
        assert_eq!(ended.stdout.lines().last(), Some(count));
        assert!(!ended.stderr.contains("a file and a topic"), "{}", ended.stderr);
    }

    let refused = shell.command("sql 'insert into numbers values (1)'").run_with_input("");
    assert_eq!(refused.code, Some(1), "{refused:?}");
    assert_contains(&refused.stderr, "are not saved");
}

#[test]
fn a_share_group_is_not_at_its_end_while_the_leader_cannot_read_its_state() {
    let shell = Shell(ServerProcess::start(&[
        "--dedicated-controllers=1",
        "--set=share.coordinator.state.topic.num.partitions=1",
    ]));
    shell.0.ctl("topic create jobs --assignment 1:2:3");
    shell.0.ctl("config alter group crew --set share.auto.offset.reset=earliest");
    shell.run("produce jobs --count 50", "");
    shell.run(&format!("{SHARE_READ} --max 1"), "");

    // The next leader of `jobs` needs the coordinator of the state, which it does not reach.
    shell.0.ctl("reassign start __share_group_state-0 --to 3,1,2");
    shell.0.ctl("reassign start jobs-0 --to 2,1,3");
    eventually("new leaders", || {
        drop(shell.0.try_ctl("elect preferred"));
        shell.0.try_ctl("expect leader __share_group_state-0 = 3").ok()?;
        shell.0.try_ctl("expect leader jobs-0 = 2").ok()
    });
    shell.0.ctl("link cut 2 3");

    let fetches = |shell: &Shell, count: u32| {
        shell.0.try_ctl(&format!("expect requests kafkarium ShareFetch >= {count}")).is_ok()
    };
    let before = (1..).find(|count| !fetches(&shell, *count)).expect("a count");
    let member = ChildProcess::spawn(&mut shell.command(SHARE_READ));
    shell.0.ctl(&format!("wait requests kafkarium ShareFetch >= {} --within 60s", before + 6));
    shell.0.ctl("heal");

    let ended = Ended::from(member.wait_output());
    assert_eq!((ended.code, ended.stdout.lines().count()), (Some(0), 49), "{}", ended.stderr);
}

#[test]
fn a_stopped_member_of_a_share_group_takes_no_later_records() {
    let shell = shell_with_jobs("");
    shell.0.ctl(&format!("{SHARE_READ} --name worker"));
    shell.0.ctl("wait acknowledged crew = 200 --within 60s");

    shell.0.ctl("consume stop worker");
    shell.0.ctl("produce jobs --count 3");
    shell.0.ctl("wait members crew = 0 --within 60s");
    assert_eq!(shell.run(SHARE_READ, "").stdout.lines().count(), 3);
}

#[test]
fn a_read_warns_of_aborted_records_and_not_of_their_marker() {
    let shell = Shell::new();
    let warns = || shell.run("consume t", "").stderr.contains("aborted or open transactions");
    shell.0.ctl("produce t --value refund --open-transaction payer");
    assert!(warns(), "the transaction is open");

    shell.0.ctl("transaction abort payer");
    shell.0.ctl("wait high-watermark t-0 = 2 --within 60s");
    shell.run("produce t --value payment", "");
    assert!(warns(), "the transaction is aborted");

    shell.0.ctl("topic delete-records t-0 --before 1");
    assert!(!warns(), "only its marker is left");
}

#[test]
fn share_reads_with_a_limit_use_up_no_delivery_of_other_records() {
    let shell = Shell(ServerProcess::start(&["--durability=memory"]));
    shell.0.ctl("topic create jobs --assignment 1:2:3,2:3:1,3:1:2");
    shell.0.ctl("config alter group crew --set share.auto.offset.reset=earliest");
    for partition in 0..3 {
        shell.0.ctl(&format!("produce jobs --partition {partition} --count 4"));
    }

    for max in [1, 1, 1, 1, 1, 1, 5] {
        let ended = shell.run(&format!("{SHARE_READ} --max {max}"), "");
        assert_eq!(ended.stdout.lines().count(), max, "{ended:?}");
    }
    let rest = shell.run(&format!("{SHARE_READ} --max 9"), "");
    assert_eq!((rest.stdout.lines().count(), rest.stderr.contains("lag")), (1, false), "{rest:?}");
}

#[test]
fn a_share_read_names_the_lag_that_another_member_holds() {
    let shell = shell_with_jobs("");
    // Its records wait for the full pipe.
    let _holder = start_reading(&shell, SHARE_READ);
    shell.0.ctl("wait acknowledged crew >= 50 --within 60s");

    assert_contains(&shell.run(SHARE_READ, "").stderr, "crew still has a lag of");
}

#[test]
fn a_share_read_with_read_committed_ends_at_the_last_stable_offset() {
    let shell = shell_with_jobs("--set share.isolation.level=read_committed");
    shell.0.ctl("produce jobs --value refund --open-transaction payer --transaction-timeout 10m");
    shell.0.ctl("produce jobs --value late");
    let reader = start_reading(&shell, SHARE_READ);
    shell.0.ctl("transaction abort payer");

    let ended = Ended::from(reader.wait_output());
    assert_eq!((ended.stdout.lines().count(), ended.stderr.contains("lag")), (200, false));
    assert_eq!(shell.run(SHARE_READ, "").stdout, "late\n");
}
