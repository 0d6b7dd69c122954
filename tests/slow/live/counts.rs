//! What a cluster counts and names while no console watches it.

use crate::support::live::{execute, execute_err, execute_ok, reply_data, start};
use crate::support::runner::RunToEnd;
use crate::support::{assert_contains, eventually};
use kafkarium_command::Reply;
use kafkarium_config::options::Durability;
use std::io::{Read, Write};
use std::net::TcpStream;

#[test]
fn a_subscription_outlives_its_members_until_something_is_deleted() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let run = |line: String| execute_ok(&cluster, &line);

    for (name, protocol, deletion) in [
        ("a", "classic", "group delete a"),
        ("b", "consumer", "group delete-offsets b b"),
        ("c", "classic", "topic delete c"),
    ] {
        run(format!("topic create {name} --partitions 1"));
        run(format!("produce {name} --count 5"));
        run(format!("consume {name} --group {name} --protocol {protocol} --max 5"));
        run(format!("topic alter {name} --partitions 3"));
        run(format!("wait lag {name} = 0 --within 60s"));

        run(format!("produce {name} --count 5 --partition 1"));
        let error = execute_err(&cluster, &format!("expect lag {name} = 0"));
        assert_contains(&error, "in 1 partition with records");
        assert_contains(&run(format!("group list {name} --lag")), "≥0");

        run(deletion.to_owned());
        run(format!("topic create {name} --partitions 3 --if-not-exists"));
        run(format!("produce {name} --count 5 --partition 1"));
        // This commits without a subscription, as a consumer that assigns itself a partition does.
        run(format!("group reset {name} {name}-0 --to latest --execute"));
        run(format!("wait lag {name} = 0 --within 60s"));
    }
}

#[test]
fn every_fault_of_a_long_list_is_counted_at_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    for count in 1..=40 {
        execute_ok(&cluster, &format!("fail Produce NOT_ENOUGH_REPLICAS --client app-{count}"));
        execute_ok(&cluster, &format!("expect faults = {count}"));
    }
    execute_ok(&cluster, "undo");
    execute_ok(&cluster, "expect faults = 39");
}

#[test]
fn a_group_with_several_topics_has_the_lag_of_each() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    for (topic, count) in [("a", 3), ("b", 5), ("c", 7)] {
        execute_ok(&cluster, &format!("topic create {topic} --partitions 1"));
        execute_ok(&cluster, &format!("produce {topic} --count {count}"));
        execute_ok(&cluster, &format!("group reset billing {topic} --to earliest --execute"));
    }

    let group = reply_data(&cluster, "group describe billing");
    let partitions = group["partitions"].as_array().expect("a list").iter();
    let lags = Vec::from_iter(partitions.map(|one| (one["topic"].as_str(), one["lag"].as_i64())));
    assert_eq!(lags, [(Some("a"), Some(3)), (Some("b"), Some(5)), (Some("c"), Some(7))]);
}

#[test]
fn text_names_internal_partitions_and_lessons_compare_it_without_them() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 3");
    execute_ok(&cluster, "group reset billing orders --to latest --execute");
    let check = |line, note| {
        let Reply::Done { text, compared_text, data, .. } = execute(&cluster, line) else {
            panic!("{line} has failed")
        };
        assert_contains(&text, note);
        assert!(!format!("{}{}", compared_text.expect("it differs"), *data).contains("internal"));
    };

    check("broker list", " internal)");
    execute_ok(&cluster, "stop 2");
    check("status", "53 under-replicated (50 internal");
    execute_ok(&cluster, "start 2");
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    check("elect preferred", " internal) have new leaders.");
}

#[test]
fn a_member_is_evicted_by_the_name_that_it_is_shown_with() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders");

    for (group, form) in [("a", "a …END"), ("b", "'b …END'"), ("c", "...END"), ("d", "d")] {
        execute_ok(&cluster, &format!("consume orders --group {group} --name {group}"));
        execute_ok(&cluster, &format!("wait members {group} = 1 --within 60s"));
        let described = reply_data(&cluster, &format!("group describe {group}"));
        let id = described["members"][0]["member"].as_str().expect("a member");
        let end = &id[id.len() - 4..];

        execute_err(&cluster, &format!("evict {group} other …{end}"));
        let evicted = reply_data(&cluster, &format!("evict {group} {}", form.replace("END", end)));
        assert_eq!(evicted["members"][0], id);
    }
}

#[test]
fn losses_are_known_after_more_events_than_the_history_keeps() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders");
    execute_ok(&cluster, "produce orders --count 10");

    // Commands of the host itself would feed its observer.
    while !cluster.events_after(2_000).1 {
        for line in ["topic create test --partitions 600", "topic delete test"] {
            let mut command = crate::support::client_command();
            command.args(line.split(' ')).args(["-b", &cluster.bootstrap_servers()]);
            assert!(command.run_to_end().is_success(), "{line}");
        }
    }
    execute_ok(&cluster, "wait lost = 0 --within 60s");
}

#[test]
fn a_removed_request_version_is_one_finding_and_one_event() {
    const LIST_OFFSETS_V0: &[u8] = b"\0\0\0\x10\0\x02\0\0\0\0\0\x01\0\x06burrow";

    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    for address in cluster.bootstrap_servers().split(',') {
        let mut stream = TcpStream::connect(address).expect("connects");
        stream.write_all(LIST_OFFSETS_V0).expect("written");
        assert!(!matches!(stream.read(&mut [0; 16]), Ok(1..)), "the connection is closed");
    }

    let why = eventually("the finding", || {
        Some(execute_ok(&cluster, "status --why --for 1s")).filter(|why| why.contains("3 times"))
    });
    assert_eq!(why.matches("burrow sends ListOffsets version 0.").count(), 1, "{why}");
    assert_eq!(format!("{:?}", cluster.events_after(0).0).matches("ClientRefused").count(), 1);
}

#[test]
fn records_that_compaction_removes_before_the_ledger_reads_them_are_not_lost() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let run = |line: &str| execute_ok(&cluster, line);

    run("topic create profiles --partitions 1 --set cleanup.policy=compact --set segment.ms=200");
    run("fail Fetch NOT_LEADER_OR_FOLLOWER --client kafkarium-profiles-reader --for 10m");
    run("produce profiles --rate 50/s --key user");
    eventually("a compacted log", || {
        let read = reply_data(&cluster, "consume profiles --from earliest --max 1");
        (read[0]["offset"].as_i64() > Some(0)).then_some(())
    });

    run("heal");
    run("wait readable >= 1 --within 60s");
    run("expect lost = 0");
}
