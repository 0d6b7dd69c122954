//! An attached cluster under faults: what `status` says, and the node command that injects them.

use crate::support::cli::run_with_stdin;
use crate::support::metadata::wait_for_leaders;
use crate::support::runner::Ended;
use crate::support::{ServerProcess, assert_contains, eventually, program_path};
use std::fs;

/// The exit code and the output of `status`, with each broker first in `-b`.
fn status_in_each_order(server: &ServerProcess) -> Vec<Ended> {
    let status = |first: u16| {
        let servers =
            [0, 1, 2].map(|index| format!("127.0.0.1:{}", server.port((first + index) % 3 + 1)));
        run_with_stdin(server.folder(), &["status", "-b", &servers.join(",")], "")
    };
    (0..3).map(status).collect()
}

/// A node command that notes its arguments in the file `verbs`, and kills and starts the server's
/// brokers.
fn node_command(server: &ServerProcess, placeholders: &str) -> String {
    let socket = server.folder().join("control");
    let script = format!(
        "echo \"$*\" >>verbs\nexec '{}' ctl --socket '{}' $1 $2\n",
        program_path().display(),
        socket.display()
    );
    fs::write(server.folder().join("node.sh"), script).expect("written");
    format!("sh node.sh {placeholders}")
}

#[test]
fn no_command_believes_a_zombie_whichever_broker_comes_first() {
    let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
    server.ctl("topic create t --assignment 1:2:3");
    server.ctl("wait isr t-0 = 1,2,3 --within 60s");
    server.ctl("link cut 1 2,3,101");
    server.ctl("wait isr t-0 = 2,3 --within 60s");
    let others = [2, 3].map(|broker| format!("127.0.0.1:{}", server.port(broker))).join(",");
    wait_for_leaders(&others, "t", |leaders| leaders == [Some(2)]);

    for ended in status_in_each_order(&server) {
        let text = ended.printed();
        assert_eq!(ended.code, Some(1), "{text}");
        for part in ["broker 1: fenced, but it answers", " 1 under-replicated", "zombie: Broker 1"]
        {
            assert_contains(&text, part);
        }
    }

    // Only the successor has this record.
    let zombie_first = server.bootstrap();
    let successor = format!("127.0.0.1:{}", server.port(2));
    assert_eq!(
        run_with_stdin(server.folder(), &["produce", "t", "-b", &successor], "acknowledged\n").code,
        Some(0)
    );
    let run = |words: &[&str]| {
        run_with_stdin(server.folder(), &[words, &["-b", &zombie_first]].concat(), "").printed()
    };

    assert_contains(&run(&["consume", "t"]), "acknowledged");
    assert_contains(&server.ctl("consume t"), "acknowledged");
    for text in [run(&["topics", "describe", "t-0"]), server.ctl("topic describe t-0")] {
        assert_contains(&text, "leader 2");
    }
}

#[test]
fn status_sees_a_leader_that_cannot_commit_before_its_isr_shrinks() {
    let server = ServerProcess::start(&[
        "--dedicated-controllers",
        "1",
        "--timing",
        "kafka",
        "--set",
        "replica.lag.time.max.ms=600000",
    ]);
    server.ctl("topic create t --assignment 1:2:3");
    server.ctl("produce t --rate 100/s");
    server.ctl("wait high-watermark t-0 > 0 --within 60s");
    eventually("a busy cluster is healthy", || {
        status_in_each_order(&server).iter().all(Ended::is_success).then_some(())
    });

    server.ctl("link cut 1 2,3");
    server.ctl("produce t --acks 1");
    for ended in status_in_each_order(&server) {
        let text = ended.printed();
        assert_eq!(ended.code, Some(1), "{text}");
        assert_contains(&text, "Writes with acks=all wait");
    }
}

#[test]
fn a_node_command_runs_after_the_clusters_name_and_only_with_its_verbs() {
    let server = ServerProcess::start(&[]);
    let address = format!("127.0.0.1:{}", server.port(1));
    let command = node_command(&server, "{verb} {id}");
    let attach = |options: &[&str], lines: &str| {
        let words =
            [&["attach", "--plain", "-b", &address, "--node-command", &command], options].concat();
        run_with_stdin(server.folder(), &words, &format!("wait alive = 3 --within 60s\n{lines}"))
    };
    let verbs = || fs::read_to_string(server.folder().join("verbs")).unwrap_or_default();

    for (options, lines) in [
        (&[][..], "kill 3\n"),
        (&["--operate"], "kill 3\nanother name\n"),
        (&["--operate"], "link cut 1 2\n"),
    ] {
        let ended = attach(options, lines);
        let text = ended.printed();
        assert!(ended.code != Some(0) && verbs().is_empty(), "{lines}: {text}");
    }

    let ended =
        attach(&["--operate"], &format!("kill 3\n{address}\nwait alive = 2 --within 60s\n"));
    let text = ended.printed();
    assert_eq!((ended.code, verbs().as_str()), (Some(0), "kill 3\n"), "{text}");
    assert_contains(&text, "These faults are still active");
    server.ctl("expect alive = 2");
}

#[test]
fn a_node_command_keeps_a_broker_down_for_the_time_of_a_restart() {
    let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
    server.ctl("topic create t --assignment 1:2 --set min.insync.replicas=2");
    server.ctl("wait isr t-0 = 1,2 --within 60s");

    let address = format!("127.0.0.1:{}", server.port(1));
    let command = node_command(&server, "{verb} {id}");
    let words = ["attach", "--plain", "--operate", "-b", &address, "--node-command", &command];
    let lines = format!("wait alive = 3 --within 60s\nrestart 2 --down-for 3s\n{address}\n");
    let ended = run_with_stdin(server.folder(), &words, &lines);
    assert_eq!(ended.code, Some(0), "{}", ended.printed());
    server.ctl("expect outage t > 2500ms");
}

#[test]
fn a_restart_waits_for_its_broker_although_another_replica_is_missing() {
    let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
    let address = format!("127.0.0.1:{}", server.port(1));
    server.ctl("topic create t --assignment 1:2:3");
    server.ctl("wait isr t-0 = 1,2,3 --within 60s");
    server.ctl("kill 3");
    server.ctl("wait isr t-0 = 1,2 --within 60s");

    let command = node_command(&server, "{verb} {id}");
    let words = ["attach", "--plain", "--operate", "-b", &address, "--node-command", &command];
    let lines =
        format!("wait alive = 2 --within 60s\nrestart 2\n{address}\nexpect isr t-0 = 1,2\n");
    let ended = run_with_stdin(server.folder(), &words, &lines);
    let text = ended.printed();
    assert!(ended.code == Some(0) && !text.contains("warning"), "{text}");
}

#[test]
fn a_node_command_that_fails_is_reported_and_the_console_continues() {
    let server = ServerProcess::start(&[]);
    let address = format!("127.0.0.1:{}", server.port(1));
    let words = [
        "attach",
        "--plain",
        "--operate",
        "-b",
        &address,
        "--node-command",
        "echo no route to {verb} {id} >&2; exit 7",
    ];
    let lines =
        format!("wait alive = 3 --within 60s\nkill 2\n{address}\nexpect controller != none\n");

    let ended = run_with_stdin(server.folder(), &words, &lines);
    let text = ended.printed();
    assert_eq!(ended.code, Some(1), "{text}");
    assert_contains(&text, "no route to kill 2");
    assert_contains(&text, "controller is ");
}

#[test]
fn a_lesson_plays_on_an_attached_cluster_and_leaves_it_as_it_was() {
    let server = ServerProcess::start(&[]);
    let address = format!("127.0.0.1:{}", server.port(1));
    let script = "```kafkarium\ntopic create t --assignment 3:2:1\nwait leader t-0 = 3\nkill leader of t-0\nwait leader t-0 = 2\n```\n";
    fs::write(server.folder().join("demo.md"), script).expect("written");
    let command = node_command(&server, "{verb} {id}");

    let words = ["play", "demo.md", "--attached", "-b", &address, "--node-command", &command];
    let ended = run_with_stdin(server.folder(), &words, &format!("{address}\n"));
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
    assert_eq!(
        fs::read_to_string(server.folder().join("verbs")).expect("it has run"),
        "kill 3\nstart 3\n"
    );
    server.ctl("wait alive = 3 --within 60s");
    assert!(server.try_ctl("topic describe t").is_err());
}
