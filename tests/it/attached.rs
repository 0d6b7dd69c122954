//! Our own brokers, attached to as a remote cluster: the picture agrees with that of their host, except for what clients cannot see.

use crate::child_process::{ChildProcess, run_with_input};
use crate::support::{ServerProcess, client_command, eventually, start_live_cluster};
use kafkarium_attached::{AttachOptions, AttachedBackend, AttachedCluster, ClusterHealth};
use kafkarium_command::{ConsoleCommandOutcome, Reply, parse_line};
use kafkarium_config::options::ClusterOptions;
use kafkarium_live::{LiveBackend, LiveCluster};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_view::{
    BrokerState, ClusterView, ConsoleBackend, GroupPartitionView, GroupsViewParameters, PartitionDetailRequest,
    PartitionName, ReplicaSyncStatus, TimelineEventKind, TopicConfigSourceView, TopicsViewRequest, ViewRequest,
};
use std::process::Stdio;

fn execute_ok(cluster: &LiveCluster, line: &str) -> String {
    match cluster.execute(parse_line(line).expect("a command")) {
        Reply::Done { text, .. } => text,
        Reply::Failed { reason, .. } => panic!("`{line}`: {reason}"),
    }
}

fn attach(cluster: &LiveCluster, may_change: bool) -> AttachedCluster {
    let config = ConnectionConfig::plaintext(&cluster.bootstrap_servers(), "test").expect("addresses");
    // More than a real budget, so that the test does not wait.
    let options = AttachOptions { config, name: "lab".to_owned(), requests_per_s: 1_000, may_change };
    AttachedCluster::start_observing(options).expect("threads")
}

fn view_request() -> ViewRequest {
    let row_count = 50;
    ViewRequest {
        row_count,
        groups: Some(GroupsViewParameters {
            row_count,
            selected: Some("shop".into()),
            ..GroupsViewParameters::default()
        }),
        topics: Some(TopicsViewRequest { row_count, ..TopicsViewRequest::default() }),
        quorum: true,
        ..ViewRequest::default()
    }
}

/// The facts that both can know, a line each.
fn summarize(view: &ClusterView) -> Vec<String> {
    let mut lines = vec![format!("{:?}", (view.totals.partitions, view.totals.no_leader, view.totals.missing_copy))];
    lines.extend(view.brokers.iter().map(|card| {
        format!(
            "broker {} port {} up {} {:?} leads {} of {}",
            card.id,
            card.port,
            card.state.is_responsive(),
            card.quorum,
            card.leaders,
            card.replicas
        )
    }));
    for row in &view.rows.rows {
        let mut isr = row.isr.clone();
        isr.sort_unstable();
        lines.push(format!(
            "{} {:?} led by {:?} epoch {} isr {isr:?} min {} from {} hw {:?}",
            row.name, row.severity, row.leader, row.leader_epoch, row.min_isr, row.log_start, row.high_watermark
        ));
        let copy = |copy: &kafkarium_view::ReplicaView| {
            // No client can ask a dead broker for its log end offset: the known one is older.
            let known = (copy.role != ReplicaSyncStatus::Dead).then_some((copy.log_end, copy.behind));
            format!("  {} {:?} end and behind {known:?}", copy.broker, copy.role)
        };
        lines.extend(row.replicas.iter().map(copy));
    }
    for row in view.groups.iter().flat_map(|groups| &groups.rows) {
        lines.push(format!("group {} {:?} {:?} members, {:?} behind", row.name, row.state, row.members, row.lag));
    }
    for group in view.groups.iter().flat_map(|groups| &groups.detail) {
        lines.push(format!("  {} {:?} on {}, {:?}", group.name, group.state, group.coordinator, group.assignor));
        lines.extend(group.members.iter().map(|member| format!("  {} reads {:?}", member.client, member.owns)));
        let partition = |one: &GroupPartitionView| {
            format!("  {} at {:?} of {:?}, read by {:?}", one.name, one.committed, one.end, one.owner)
        };
        lines.extend(group.partitions.iter().map(partition));
    }
    for row in view.topics.iter().flat_map(|topics| &topics.rows) {
        lines.push(format!(
            "topic {} {} × {} min {} {} {:?} B, {} of its own",
            row.name, row.partitions, row.replicas, row.min_isr, row.cleanup, row.bytes, row.changed
        ));
    }
    let detail = view.topics.iter().flat_map(|topics| &topics.detail);
    for setting in
        detail.flat_map(|detail| &detail.settings).filter(|setting| setting.set_by == TopicConfigSourceView::Topic)
    {
        lines.push(format!("  {} = {:?}", setting.name, setting.value));
    }
    lines.extend(view.quorum.iter().map(|quorum| format!("quorum epoch {}", quorum.epoch)));
    for replica in view.quorum.iter().flat_map(|quorum| &quorum.replicas) {
        lines.push(format!("quorum {} votes {}", replica.broker, replica.is_voter));
    }
    lines
}

/// The last facts of both: a timeout prints their difference.
#[derive(Default)]
struct DiffOnPanic(Vec<String>, Vec<String>);

impl Drop for DiffOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{} lines against {}", self.0.len(), self.1.len());
            let differ = self.0.iter().zip(&self.1).filter(|(one, other)| one != other);
            differ.for_each(|(one, other)| eprintln!("inside  {one}\noutside {other}"));
        }
    }
}

/// Waits until both show the same.
fn wait_until_equal(live: &mut LiveBackend, attached: &mut AttachedBackend) -> Vec<String> {
    let mut last = DiffOnPanic::default();
    eventually("both tell the same", || {
        last = DiffOnPanic(summarize(&live.view(&view_request())), summarize(&attached.view(&view_request())));
        (last.0 == last.1).then(|| last.0.clone())
    })
}

#[test]
fn the_attached_view_equals_the_host_view_also_while_a_broker_is_killed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --partitions 3 --replicas 3 --config retention.ms=3600000");
    execute_ok(&cluster, "topic create audit --partitions 2 --replicas 2 --config min.insync.replicas=1");
    execute_ok(&cluster, "produce orders --count 300");
    execute_ok(&cluster, "consume orders --group billing --max 120");
    execute_ok(&cluster, "consume orders --group shop --name ann");
    execute_ok(&cluster, "consume orders --group shop --name ben");
    execute_ok(&cluster, "wait members shop = 2 --within 60s");
    execute_ok(&cluster, "wait state shop = stable --within 60s");
    let mut live = LiveBackend::open(&cluster).expect("a thread");
    let watched = attach(&cluster, false);
    let mut attached = AttachedBackend::new(&watched);
    let healthy = wait_until_equal(&mut live, &mut attached);
    assert!(healthy.iter().any(|line| line.starts_with("group billing")), "{healthy:#?}");
    assert!(healthy.iter().any(|line| line.contains("shop Stable")), "{healthy:#?}");
    assert_eq!(watched.status().0, ClusterHealth::Healthy);
    // A partition without producers differs from a leader that has not answered.
    for (topic, has_producers) in [("audit", false), ("orders", true)] {
        let partition = PartitionName { topic: topic.into(), partition: 0 };
        let request = ViewRequest {
            partition_detail: Some(PartitionDetailRequest { partition, from: 0, to: 100 }),
            ..view_request()
        };
        let producer_count = |view: &ClusterView| view.partition_detail.as_ref().and_then(|xray| xray.producer_count);
        let known = eventually("its producers", || producer_count(&attached.view(&request)));
        assert_eq!(known > 0, has_producers, "{topic}");
        assert_eq!(eventually("its producers", || producer_count(&live.view(&request))), known, "{topic}");
    }
    execute_ok(&cluster, "kill 2");
    execute_ok(&cluster, "wait leaderless = 0 --within 60s");
    let broken = wait_until_equal(&mut live, &mut attached);
    assert_ne!(healthy, broken);
    let view = attached.view(&view_request());
    assert!(matches!(view.brokers[1].state, BrokerState::Silent { .. }), "{:?}", view.brokers[1].state);
    let kinds: Vec<TimelineEventKind> = view.timeline.events.iter().map(|event| event.kind).collect();
    assert!(
        kinds.contains(&TimelineEventKind::BrokerDied) && kinds.contains(&TimelineEventKind::LeaderElected),
        "{kinds:?}"
    );
    assert_eq!(watched.status().0, ClusterHealth::Degraded);
    execute_ok(&cluster, "start 2");
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    wait_until_equal(&mut live, &mut attached);
    cluster.shut_down();
}

/// Runs a line, and waits for its reply.
fn run_line(backend: &mut AttachedBackend, line: &str) -> Result<String, String> {
    let id = backend.submit_command(line);
    let reply = eventually(line, || backend.take_replies().into_iter().find(|reply| reply.id == id));
    match reply.outcome {
        ConsoleCommandOutcome::Done { summary, output } => Ok(format!("{summary}{}", output.join("\n"))),
        ConsoleCommandOutcome::Failed { reason, .. } => Err(reason),
    }
}

#[test]
fn an_attached_cluster_is_changed_only_with_operate() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    let (watched, operated) = (attach(&cluster, false), attach(&cluster, true));
    let (mut watched, mut operated) = (AttachedBackend::new(&watched), AttachedBackend::new(&operated));
    let refused = run_line(&mut watched, "topic delete orders").expect_err("it is read-only");
    assert!(refused.contains("--operate"), "{refused}");
    assert!(run_line(&mut watched, "topic list").expect("a question").contains("orders"));
    run_line(&mut operated, "topic create invoices --partitions 2 --replicas 3").expect("it may");
    run_line(&mut operated, "topic delete orders").expect("it may");
    for backend in [&mut watched, &mut operated] {
        let refused = run_line(backend, "kill 1").expect_err("nobody outside can");
        assert!(refused.contains("machines"), "{refused}");
        eventually("the new topics", || {
            let names: Vec<String> = backend.topics("", 10).into_iter().map(|topic| topic.name.to_string()).collect();
            (names.contains(&"invoices".to_owned()) && !names.contains(&"orders".to_owned())).then_some(())
        });
    }
    cluster.shut_down();
}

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

/// The exit code and output of `kafkarium status`.
fn run_status(servers: &str) -> (Option<i32>, String) {
    let mut command = client_command();
    let output = command.args(["status", "--output", "json", "-b", servers]).output().expect("it starts");
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn status_reports_health_in_its_exit_code() {
    let mut server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 3 --replicas 3");
    let servers = server.bootstrap();
    let (code, output) = run_status(&servers);
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains(r#""health":"healthy""#), "{output}");
    server.ctl("kill 2");
    let (code, output) = run_status(&servers);
    assert_eq!(code, Some(1), "{output}");
    assert!(output.contains(r#""2":"Silent""#), "{output}");
    server.kill_process();
    assert_eq!(run_status(&servers).0, Some(68));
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
    let (prod, local) = (ServerProcess::start_on(1, &[], |_| ()), ServerProcess::start_on(1, &[], |_| ()));
    let (from, to) = (prod.bootstrap(), local.bootstrap());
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

#[test]
fn a_longer_retention_is_harmless_and_a_paused_consumer_is_listed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --config retention.ms=3600000");
    let attached = attach(&cluster, true);
    let mut backend = AttachedBackend::new(&attached);
    let is_harmless = |backend: &mut AttachedBackend, change: &str| {
        let effect = backend.predict_effect(&format!("config alter topic orders {change}")).expect("an effect");
        effect.severity == kafkarium_view::CommandEffectSeverity::Harmless
    };
    assert!(!is_harmless(&mut backend, "--set retention.ms=7200000"), "the present value is not known");
    eventually("the topic's settings", || {
        backend.view(&view_request());
        is_harmless(&mut backend, "--set retention.ms=7200000").then_some(())
    });
    for change in ["--set retention.ms=1000", "--set retention.bytes=1000", "--delete retention.ms"] {
        assert!(!is_harmless(&mut backend, change), "{change}");
    }
    for (line, faults) in [
        ("consume orders --group shop --name ann", 0),
        ("consume pause ann", 1),
        ("consume resume ann", 0),
        ("consume slow ann 1/s", 1),
        ("consume stop", 0),
    ] {
        assert!(attached.execute_command(parse_line(line).expect("a command")).is_success(), "{line}");
        assert_eq!(backend.view(&view_request()).faults.len(), faults, "{line}");
    }
}
