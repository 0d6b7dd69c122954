//! Moves, copies and deletions on a cluster that is attached to as a remote one, also from several processes.

use crate::support::attached::{attach, execute_ok, run_line, view_request};
use crate::support::child_process::{ChildProcess, run_with_input};
use crate::support::{ServerProcess, client_command, eventually, start_live_cluster};
use kafkarium_attached::{AttachedBackend, ClusterHealth};
use kafkarium_config::options::ClusterOptions;
use kafkarium_view::ConsoleBackend;
use std::process::Stdio;

#[test]
fn a_throttled_move_of_one_process_is_shown_and_cleaned_up_by_another() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --partitions 2 --replicas 2");
    execute_ok(&cluster, "produce orders --count 60 --size 100KB");
    let first = attach(&cluster, true);
    let mut backend = AttachedBackend::new(&first);
    let output = run_line(&mut backend, "topic replicate orders 3 --throttle 100KB/s").expect("it may");
    assert!(output.starts_with("2 partitions move: 2 new replicas"), "{output}");
    // The process that began the move has ended, and its throttles stay.
    drop((backend, first));
    assert!(execute_ok(&cluster, "config describe topic orders").contains("leader.replication.throttled.replicas"));
    let second = attach(&cluster, true);
    let mut backend = AttachedBackend::new(&second);
    let moving =
        eventually("the move", || Some(backend.view(&view_request())).filter(|view| view.totals.moving_bytes > 0));
    assert_eq!(moving.totals.missing_copy, 0, "a new copy is none that is missing");
    assert!(moving.totals.moving_copied < moving.totals.moving_bytes, "{:?}", moving.totals);
    assert!(run_line(&mut backend, "reassign list").expect("a question").contains("adding"));
    // The throttle made the move visible on a busy machine, and is no longer needed.
    for broker in 1..=3 {
        execute_ok(
            &cluster,
            &format!("config alter broker {broker} --set leader.replication.throttled.rate=100000000"),
        );
    }
    eventually("its end", || (backend.view(&view_request()).totals.moving == 0).then_some(()));
    assert!(execute_ok(&cluster, "topic describe orders").contains("3 replicas"));
    eventually("no throttle", || {
        let output = ["topic orders", "broker 1", "broker 2", "broker 3"]
            .map(|resource| execute_ok(&cluster, &format!("config describe {resource}")));
        output.iter().all(|output| !output.contains("throttled")).then_some(())
    });
    assert_eq!(second.status().0, ClusterHealth::Healthy);
    cluster.shut_down();
}

/// Runs kafkarium with these arguments and input. Returns its exit code and both outputs.
fn run_binary(args: &[&str], lines: &str) -> (Option<i32>, String) {
    let mut command = client_command();
    command.args(args);
    let output = run_with_input(&mut command, lines);
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn plain_mode_confirms_deleting_a_group_that_was_not_polled_yet() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 2 --replicas 3");
    server.ctl("produce orders --count 10");
    server.ctl("consume orders --group billing --max 10");
    let servers = server.bootstrap();
    let operate = ["attach", "-b", &servers, "--operate", "--plain"];
    let (code, output) = run_binary(&operate, "group delete billing\n");
    assert!(output.contains("Type billing to do it") && !output.contains("There is no group"), "{output}");
    assert_eq!(code, Some(1), "a script has to know that it was not done: {output}");
    assert!(server.ctl("group list").contains("billing"));
    let (code, output) = run_binary(&operate, "group delete billing\nno\n");
    assert!(code == Some(0) && output.contains("Left as it was."), "{output}");
    let (code, output) = run_binary(&operate, "group delete billing\nbilling\n");
    assert!(code == Some(0) && output.contains("billing is deleted"), "{output}");
    // Scripts need no confirmation for another retention.
    let (code, output) = run_binary(&operate, "config alter topic orders --set retention.ms=60000\n");
    assert!(
        code == Some(0) && output.contains("records beyond it are deleted") && output.contains("1 setting changed"),
        "{output}"
    );
}

/// Every setting of every topic and broker, as the cluster reports it.
fn all_configs(server: &ServerProcess, topics: &[&str], brokers: u16) -> Vec<String> {
    let topics = topics.iter().map(|topic| format!("config describe topic {topic} --all"));
    let brokers = (1..=brokers).map(|broker| format!("config describe broker {broker}"));
    topics.chain(brokers).chain(["config describe brokers".to_owned()]).map(|line| server.ctl(&line)).collect()
}

#[test]
fn reassignments_leave_no_throttle_config_behind() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --assignment 1:2,2:1,1:2");
    server.ctl("topic create audit --partitions 1 --replicas 1");
    server.ctl("produce orders --count 60 --size 10KB");
    let servers = server.bootstrap();
    let before = all_configs(&server, &["orders", "audit"], 3);
    for args in [
        &["drain", "1", "--leaders", "--throttle", "1MB/s"][..],
        &["drain", "3", "--throttle", "1MB/s"],
        &["drain", "1", "--throttle", "50MB/s"],
        &["spread", "--throttle", "50MB/s", "--batch", "1"],
        &["spread", "--throttle", "50MB/s"],
    ] {
        let (code, output) = run_binary(&[args, &["-b", &servers]].concat(), "");
        assert_eq!(code, Some(0), "{args:?}: {output}");
        assert_eq!(all_configs(&server, &["orders", "audit"], 3), before, "{args:?}: {output}");
    }
    // A killed process leaves its throttles: the next command reports them, and another removes them.
    server.ctl("config alter topic orders --set follower.replication.throttled.replicas=0:3");
    server.ctl("config alter broker 1 --set leader.replication.throttled.rate=1000");
    let (code, output) = run_binary(&["topics", "list", "-b", &servers], "");
    assert!(code == Some(0) && output.contains("an earlier move has left its throttles, on orders"), "{output}");
    let (code, output) = run_binary(&["drain", "3", "--leaders", "-b", &servers], "");
    assert!(code == Some(0) && output.contains("they are removed"), "{output}");
    assert_eq!(all_configs(&server, &["orders", "audit"], 3), before);
}

fn spawn_binary(args: &[&str]) -> ChildProcess {
    let mut command = client_command();
    command.args(args).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    ChildProcess::spawn(&mut command)
}

#[test]
fn copies_of_different_topics_run_concurrently_and_a_duplicate_is_rejected() {
    let prod = ServerProcess::start_on(1, &[], |_| ());
    let local = ServerProcess::start_on(1, &[], |_| ());
    let from = prod.bootstrap();
    let to = local.bootstrap();
    let topics = ["orders", "payments"];
    topics.iter().for_each(|topic| _ = prod.ctl(&format!("topic create {topic} --partitions 2 --replicas 1")));
    let args = |topic| ["copy", &from, &to, "--follow", "--topics", topic].map(str::to_owned);
    let follow = |topic| {
        let args = args(topic);
        spawn_binary(&args.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let arrived = |topic: &str, count: usize| {
        eventually("every record in the copy", || {
            let (_, output) = run_binary(&["consume", topic, "-b", &to, "--read-committed"], "");
            (output.lines().filter(|line| line.starts_with("record")).count() == count).then_some(())
        });
    };
    let write = |count: usize| {
        for topic in topics {
            let lines: String = (0..count).map(|number| format!("record {number}\n")).collect();
            assert_eq!(run_binary(&["produce", topic, "-b", &from], &lines).0, Some(0));
        }
    };
    write(50);
    let mut copies = topics.map(follow);
    topics.iter().for_each(|topic| arrived(topic, 50));
    write(50);
    topics.iter().for_each(|topic| arrived(topic, 100));
    assert!(copies.iter_mut().all(|copy| copy.exit_status().is_none()), "both go on");
    let (code, output) = run_binary(&["copy", &from, &to, "--topics", "orders"], "");
    assert!(code == Some(1) && output.contains("another process runs the same copy on orders"), "{code:?} {output}");
    // After the kill it sends no heartbeats.
    copies[0].kill().expect("it runs");
    write(50);
    let (code, output) = run_binary(&["copy", &from, &to, "--topics", "orders"], "");
    assert!(code == Some(0) && output.contains("150"), "{code:?} {output}");
    topics.iter().for_each(|topic| arrived(topic, 150));
}
