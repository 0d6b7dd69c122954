//! Moves, copies, deletions and logins on a cluster that is attached to as a remote one, also from
//! several processes.

use crate::support::attached::{attach, attach_to, execute_ok, run_line, view_request};
use crate::support::child_process::ChildProcess;
use crate::support::runner::RunToEnd;
use crate::support::{
    ServerProcess, client_command, eventually, free_ports, kafkarium_command, start_live_cluster,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use kafkarium_attached::{AttachedBackend, ChangePermission, ClusterHealth};
use kafkarium_config::options::ClusterOptions;
use kafkarium_tui::headline::cluster_headline;
use kafkarium_view::{ConsoleBackend, ViewRequest};
use serde_json::json;
use std::fs;
use std::process::Stdio;
use std::time::{SystemTime, UNIX_EPOCH};

#[test]
fn a_throttled_move_of_one_process_is_shown_and_cleaned_up_by_another() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --partitions 2 --replicas 2");
    execute_ok(&cluster, "produce orders --count 60 --size 100KB");
    let first = attach(&cluster, true);
    let mut backend = AttachedBackend::new(&first);
    let output =
        run_line(&mut backend, "topic replicate orders 3 --throttle 100KB/s").expect("it may");
    assert!(output.starts_with("2 partitions move: 2 new replicas"), "{output}");
    // The process that began the move has ended, and its throttles stay.
    drop((backend, first));
    assert!(
        execute_ok(&cluster, "config describe topic orders")
            .contains("leader.replication.throttled.replicas")
    );
    let second = attach(&cluster, true);
    let mut backend = AttachedBackend::new(&second);
    let moving = eventually("the move", || {
        Some(backend.view(&view_request())).filter(|view| view.totals.moving_bytes > 0)
    });
    assert_eq!(moving.totals.missing_copy, 0, "a new copy is none that is missing");
    assert!(moving.totals.moving_copied < moving.totals.moving_bytes, "{:?}", moving.totals);
    assert!(run_line(&mut backend, "reassign list").expect("a question").contains("adding"));
    // The throttle made the move visible on a busy machine, and is no longer needed.
    for broker in 1..=3 {
        execute_ok(
            &cluster,
            &format!(
                "config alter broker {broker} --set leader.replication.throttled.rate=100000000"
            ),
        );
    }
    eventually("its end", || (backend.view(&view_request()).totals.moving == 0).then_some(()));
    assert!(execute_ok(&cluster, "topic describe orders").contains("3 replicas"));
    let listed = run_line(&mut backend, "reassign list").expect("a question");
    assert!(listed.contains("throttles are still set"), "{listed}");

    run_line(&mut backend, "reassign cancel").expect("it may");
    eventually("no throttle", || {
        let output = ["topic orders", "broker 1", "broker 2", "broker 3"]
            .map(|resource| execute_ok(&cluster, &format!("config describe {resource}")));
        output.iter().all(|output| !output.contains("throttled")).then_some(())
    });
    assert_eq!(second.status().health(), ClusterHealth::Healthy);
    cluster.shut_down();
}

#[test]
fn plain_mode_confirms_deleting_a_group_that_was_not_polled_yet() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 2 --replicas 3");
    server.ctl("produce orders --count 10");
    server.ctl("consume orders --group billing --max 10");
    let servers = server.bootstrap();
    let operate = ["attach", "-b", &servers, "--operate", "--plain"];
    let ended = client_command().args(operate).run_with_input("group delete billing\n");
    let output = ended.printed();
    assert!(
        output.contains("Type billing to do it") && !output.contains("There is no group"),
        "{output}"
    );
    assert_eq!(ended.code, Some(1), "a script has to know that it was not done: {output}");
    assert!(server.ctl("group list").contains("billing"));
    let ended = client_command().args(operate).run_with_input("group delete billing\nno\n");
    let output = ended.printed();
    assert!(ended.code == Some(0) && output.contains("Left as it was."), "{output}");
    let ended = client_command().args(operate).run_with_input("group delete billing\nbilling\n");
    let output = ended.printed();
    assert!(ended.code == Some(0) && output.contains("billing is deleted"), "{output}");
    // Scripts need no confirmation for another retention.
    let ended = client_command()
        .args(operate)
        .run_with_input("config alter topic orders --set retention.ms=60000\n");
    let output = ended.printed();
    assert!(
        ended.code == Some(0)
            && output.contains("records beyond it are deleted")
            && output.contains("1 setting changed"),
        "{output}"
    );
}

#[test]
fn a_new_client_waits_for_the_quorum_before_it_evaluates_a_condition() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 3 --replicas 3");
    server.ctl("wait under-replicated = 0");
    server.ctl("kill 2 3");
    // The metadata stays as it was. Only the timeout of DescribeQuorum shows that it is outdated.
    server.ctl("wait controller = none");
    let servers = server.bootstrap();

    let outdated = "at least 0: no controller can remove a dead broker from the ISRs";
    std::thread::scope(|scope| {
        for (line, observed) in [
            ("expect under-replicated = 0", outdated),
            ("wait under-replicated = 0 --within 1s", outdated),
            ("expect leaderless = 0", "leaderless is 2"),
            ("wait leaderless = 0 --within 1s", "leaderless is 2"),
        ] {
            let mut command = client_command();
            command.args(line.split(' ')).args(["-b", &servers]);
            scope.spawn(move || {
                let ended = command.run_with_input("");
                let output = ended.printed();
                assert!(ended.code != Some(0) && output.contains(observed), "{line}: {output}");
            });
        }
    });
}

/// Every setting of every topic and broker, as the cluster reports it.
fn all_configs(server: &ServerProcess, topics: &[&str], brokers: u16) -> Vec<String> {
    let topics = topics.iter().map(|topic| format!("config describe topic {topic} --all"));
    let brokers = (1..=brokers).map(|broker| format!("config describe broker {broker}"));
    topics
        .chain(brokers)
        .chain(["config describe brokers".to_owned()])
        .map(|line| server.ctl(&line))
        .collect()
}

#[test]
fn reassignments_leave_no_throttle_config_behind() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --assignment 1:2,2:1,1:2");
    server.ctl("topic create audit --assignment 2");
    server.ctl("produce orders --count 60 --size 10KB");
    let servers = server.bootstrap();
    let before = all_configs(&server, &["orders", "audit"], 3);
    // Each broker describes its own settings, and applies a change after the controller's response.
    let wait_for_configs = |expected: &[String], what: &str| {
        eventually(what, || {
            (all_configs(&server, &["orders", "audit"], 3) == expected).then_some(())
        });
    };
    for args in [
        &["drain", "1", "--leaders", "--throttle", "1MB/s"][..],
        &["drain", "3", "--throttle", "1MB/s"],
        &["drain", "1", "--throttle", "50MB/s"],
        &["spread", "--throttle", "50MB/s", "--batch", "1"],
        &["spread", "--throttle", "50MB/s"],
    ] {
        let ended = client_command().args([args, &["-b", &servers]].concat()).run_with_input("");
        let output = ended.printed();
        assert_eq!(ended.code, Some(0), "{args:?}: {output}");
        wait_for_configs(&before, &format!("no throttle after {args:?}: {output}"));
    }

    // Throttles of an unknown origin are named, and stay until the user removes them.
    server.ctl("config alter topic orders --set follower.replication.throttled.replicas=0:3");
    server.ctl("config alter broker 1 --set leader.replication.throttled.rate=1000");
    eventually("the throttle of broker 1", || {
        server.ctl("config describe broker 1").contains("throttled.rate = 1000 ").then_some(())
    });
    let throttled = all_configs(&server, &["orders", "audit"], 3);
    for args in [
        &["topics", "empty", "audit"][..],
        &["reassign", "list"],
        &["drain", "3", "--throttle", "50MB/s"],
    ] {
        let ended = client_command().args([args, &["-b", &servers]].concat()).run_with_input("");
        let output = ended.printed();
        assert!(
            ended.code == Some(0) && output.contains("topic orders: `reassign cancel`"),
            "{output}"
        );
        wait_for_configs(&throttled, &format!("the earlier throttles after {args:?}"));
    }

    let ended = client_command().args(["reassign", "cancel", "-b", &servers]).run_with_input("");
    let output = ended.printed();
    assert!(ended.code == Some(0) && output.contains("they are removed"), "{output}");
    wait_for_configs(&before, "no throttle after `reassign cancel`");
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
    topics.iter().for_each(|topic| {
        _ = prod.ctl(&format!("topic create {topic} --partitions 2 --replicas 1"))
    });
    let args = |topic| ["copy", &from, &to, "--follow", "--topics", topic].map(str::to_owned);
    let follow = |topic| {
        let args = args(topic);
        spawn_binary(&args.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let arrived = |topic: &str, count: usize| {
        eventually("every record in the copy", || {
            let output = client_command()
                .args(["consume", topic, "-b", &to, "--read-committed"])
                .run_with_input("")
                .printed();
            (output.lines().filter(|line| line.starts_with("record")).count() == count)
                .then_some(())
        });
    };
    let write = |count: usize| {
        for topic in topics {
            let lines: String = (0..count).map(|number| format!("record {number}\n")).collect();
            assert_eq!(
                client_command().args(["produce", topic, "-b", &from]).run_with_input(lines).code,
                Some(0)
            );
        }
    };
    write(50);
    let mut copies = topics.map(follow);
    topics.iter().for_each(|topic| arrived(topic, 50));
    write(50);
    topics.iter().for_each(|topic| arrived(topic, 100));
    assert!(copies.iter_mut().all(|copy| copy.exit_status().is_none()), "both go on");
    let ended =
        client_command().args(["copy", &from, &to, "--topics", "orders"]).run_with_input("");
    let output = ended.printed();
    assert!(
        ended.code == Some(1) && output.contains("another process runs the same copy on orders"),
        "{ended:?}"
    );
    // After the kill it sends no heartbeats.
    copies[0].kill().expect("it runs");
    write(50);
    let ended =
        client_command().args(["copy", &from, &to, "--topics", "orders"]).run_with_input("");
    let output = ended.printed();
    assert!(
        ended.code == Some(0) && output.split_whitespace().any(|cell| cell == "50"),
        "{ended:?}"
    );
    topics.iter().for_each(|topic| arrived(topic, 150));
}

#[test]
fn the_headline_is_the_same_on_a_screen_without_groups() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create t --partitions 1");
    server.ctl("produce t --rate 50/s");
    server.ctl("consume t --group app --name worker --rate 3/s");
    let mut backend =
        AttachedBackend::new(&attach_to(&server.bootstrap(), ChangePermission::ReadOnly));

    eventually("the growing lag", || {
        let headline = cluster_headline(&backend.view(&ViewRequest::default()));
        headline.to_text().contains("app").then_some(())
    });
}

/// An unsigned token that expires in eight seconds.
fn short_lived_token(subject: &str) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_secs();
    let claims = json!({"sub": subject, "iat": now - 1, "exp": now + 8});
    let [header, claims] =
        [json!({"alg": "none"}), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    format!("{header}.{claims}.")
}

#[test]
fn a_slow_token_command_that_returns_new_principals_kills_no_broker() {
    let plain = free_ports(3);
    let sasl = free_ports(3);
    let listeners =
        format!("listeners=PLAINTEXT://127.0.0.1:{plain},SASL_PLAINTEXT://127.0.0.1:{sasl}");
    let settings =
        [&listeners, "sasl.enabled.mechanisms=OAUTHBEARER", "connections.max.reauth.ms=3600000"];
    let server =
        ServerProcess::start_at(plain, &settings.map(|setting| ["--set", setting]).concat());

    let path = |name: &str| server.folder().join(name);
    let read = |name: &str| fs::read_to_string(path(name)).unwrap_or_default();
    let config = format!(
        "bootstrap.servers=127.0.0.1:{sasl}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n\
         sasl.oauthbearer.token.command=sleep 3; cat token; echo >>calls\n"
    );
    fs::write(path("client.properties"), config).expect("written");

    // Each call of the command gets a fresh token with another principal.
    let wait_for = |what: &str, condition: &dyn Fn() -> bool| {
        eventually(what, || {
            fs::write(path("next"), short_lived_token(&format!("app-{}", read("calls").len())))
                .expect("written");
            fs::rename(path("next"), path("token")).expect("renamed");
            condition().then_some(())
        });
    };
    let mut command = kafkarium_command(server.folder());
    command.args(["attach", "--command-config", "client.properties", "--output", "json"]);
    let _console = ChildProcess::spawn(
        command.stdin(Stdio::null()).stdout(fs::File::create(path("events")).expect("a file")),
    );

    wait_for("three renewals", &|| read("calls").len() >= 4);
    assert!(!read("events").contains("broker_died"), "{}", read("events"));
    server.ctl("kill 2");
    wait_for("a real death", &|| read("events").contains("broker_died"));
}
