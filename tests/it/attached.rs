//! Our own brokers, attached to as a remote cluster: the picture agrees with that of their host,
//! except for what clients cannot see.

use crate::support::attached::{attach, execute_ok, run_line, view_request};
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, client_command, eventually, start_live_cluster};
use kafkarium_attached::{AttachedBackend, ClusterHealth};
use kafkarium_command::parse_line;
use kafkarium_config::options::ClusterOptions;
use kafkarium_live::LiveBackend;
use kafkarium_view::{
    BrokerState, ClusterView, ConsoleBackend, GroupPartitionView, PartitionDetailRequest,
    PartitionName, PartitionRowOrder, ReplicaSyncStatus, TimelineEventKind, TopicConfigSourceView,
    ViewRequest,
};
use std::assert_matches;

/// The facts that both can know, a line each.
fn summarize(view: &ClusterView) -> Vec<String> {
    let mut lines = vec![format!(
        "{:?}",
        (view.totals.partitions, view.totals.no_leader, view.totals.missing_copy)
    )];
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
            row.name,
            row.severity,
            row.leader,
            row.leader_epoch,
            row.min_isr,
            row.log_start,
            row.high_watermark
        ));
        let copy = |copy: &kafkarium_view::ReplicaView| {
            // No client can ask a dead broker for its log end offset: the known one is older.
            let known =
                (copy.role != ReplicaSyncStatus::Dead).then_some((copy.log_end, copy.behind));
            format!("  {} {:?} end and behind {known:?}", copy.broker, copy.role)
        };
        lines.extend(row.replicas.iter().map(copy));
    }
    for row in view.groups.iter().flat_map(|groups| &groups.rows) {
        lines.push(format!(
            "group {} {:?} {:?} members, {:?} behind",
            row.name, row.state, row.members, row.lag
        ));
    }
    for group in view.groups.iter().flat_map(|groups| &groups.detail) {
        lines.push(format!(
            "  {} {:?} on {}, {:?}",
            group.name, group.state, group.coordinator, group.assignor
        ));
        lines.extend(
            group
                .members
                .iter()
                .map(|member| format!("  {} reads {:?}", member.client, member.owns)),
        );
        let partition = |one: &GroupPartitionView| {
            format!(
                "  {} at {:?} of {:?}, read by {:?}",
                one.name, one.committed, one.end, one.owner
            )
        };
        lines.extend(group.partitions.iter().map(partition));
    }
    for row in view.topics.iter().flat_map(|topics| &topics.rows) {
        lines.push(format!(
            "topic {} {} × {} min {} {} {:?} B, {} of its own",
            row.name,
            row.partitions,
            row.replicas,
            row.min_isr,
            row.cleanup,
            row.bytes,
            row.changed
        ));
    }
    let detail = view.topics.iter().flat_map(|topics| &topics.detail);
    for setting in detail
        .flat_map(|detail| &detail.settings)
        .filter(|setting| setting.set_by == TopicConfigSourceView::Topic)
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
    // The default order depends on the lag of dead replicas, which only the host knows exactly.
    let request = ViewRequest { sort: PartitionRowOrder::Name, ..view_request() };

    let mut last = DiffOnPanic::default();
    eventually("both show the same", || {
        last = DiffOnPanic(summarize(&live.view(&request)), summarize(&attached.view(&request)));
        (last.0 == last.1).then(|| last.0.clone())
    })
}

#[test]
fn the_attached_view_equals_the_host_view_also_while_a_broker_is_killed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(
        &cluster,
        "topic create orders --partitions 3 --replicas 3 --config retention.ms=3600000",
    );
    execute_ok(
        &cluster,
        "topic create audit --partitions 2 --replicas 2 --config min.insync.replicas=1",
    );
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
    assert_eq!(watched.status().health(), ClusterHealth::Healthy);
    // A partition without producers differs from a leader that has not answered.
    for (topic, has_producers) in [("audit", false), ("orders", true)] {
        let partition = PartitionName { topic: topic.into(), partition: 0 };
        let request = ViewRequest {
            partition_detail: Some(PartitionDetailRequest { partition, from: 0, to: 100 }),
            ..view_request()
        };
        let producer_count = |view: &ClusterView| {
            view.partition_detail.as_ref().and_then(|xray| xray.producer_count)
        };
        let known = eventually("its producers", || producer_count(&attached.view(&request)));
        assert_eq!(known > 0, has_producers, "{topic}");
        assert_eq!(
            eventually("its producers", || producer_count(&live.view(&request))),
            known,
            "{topic}"
        );
    }

    // Broker 2 gets these records, but usually dies before the next poll of its log end offsets.
    execute_ok(&cluster, "produce orders --partition 2 --count 5");
    execute_ok(&cluster, "kill 2");
    execute_ok(&cluster, "wait leaderless = 0 --within 60s");
    let broken = wait_until_equal(&mut live, &mut attached);
    assert_ne!(healthy, broken);
    let view = attached.view(&view_request());
    assert_matches!(view.brokers[1].state, BrokerState::Silent { .. });
    let kinds: Vec<TimelineEventKind> =
        view.timeline.events.iter().map(|event| event.kind).collect();
    assert!(
        kinds.contains(&TimelineEventKind::BrokerDied)
            && kinds.contains(&TimelineEventKind::LeaderElected),
        "{kinds:?}"
    );
    assert_eq!(watched.status().health(), ClusterHealth::Degraded);
    execute_ok(&cluster, "start 2");
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    wait_until_equal(&mut live, &mut attached);
    cluster.shut_down();
}

#[test]
fn an_attached_cluster_is_changed_only_with_operate() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    let watched = attach(&cluster, false);
    let operated = attach(&cluster, true);
    let mut watched = AttachedBackend::new(&watched);
    let mut operated = AttachedBackend::new(&operated);
    let refused = run_line(&mut watched, "topic delete orders").expect_err("it is read-only");
    assert!(refused.contains("--operate"), "{refused}");
    assert!(run_line(&mut watched, "topic list").expect("a question").contains("orders"));
    run_line(&mut operated, "topic create invoices --partitions 2 --replicas 3").expect("it may");
    run_line(&mut operated, "topic delete orders").expect("it may");
    for backend in [&mut watched, &mut operated] {
        let refused = run_line(backend, "kill 1").expect_err("nobody outside can");
        assert!(refused.contains("machines"), "{refused}");
        eventually("the new topics", || {
            let names: Vec<String> =
                backend.topics("", 10).into_iter().map(|topic| topic.name.to_string()).collect();
            (names.contains(&"invoices".to_owned()) && !names.contains(&"orders".to_owned()))
                .then_some(())
        });
    }
    cluster.shut_down();
}

/// Runs `kafkarium status` with JSON as its output.
fn run_status(servers: &str) -> Ended {
    client_command().args(["status", "--output", "json", "-b", servers]).run_to_end()
}

#[test]
fn status_reports_health_in_its_exit_code() {
    let mut server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 3 --replicas 3");
    let servers = server.bootstrap();
    let Ended { code, stdout: output, .. } = run_status(&servers);
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains(r#""health":"healthy""#), "{output}");
    server.ctl("kill 2");
    let Ended { code, stdout: output, .. } = run_status(&servers);
    assert_eq!(code, Some(1), "{output}");
    assert!(output.contains(r#""2":"Silent""#), "{output}");
    server.kill_process();
    assert_eq!(run_status(&servers).code, Some(68));
}

#[test]
fn a_longer_retention_is_harmless_and_a_paused_consumer_is_listed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --config retention.ms=3600000");
    let attached = attach(&cluster, true);
    let mut backend = AttachedBackend::new(&attached);
    let is_harmless = |backend: &mut AttachedBackend, change: &str| {
        let effect = backend
            .predict_effect(&format!("config alter topic orders {change}"))
            .expect("an effect");
        effect.severity == kafkarium_view::CommandEffectSeverity::Harmless
    };
    assert!(
        !is_harmless(&mut backend, "--set retention.ms=7200000"),
        "the present value is not known"
    );
    eventually("the topic's settings", || {
        backend.view(&view_request());
        is_harmless(&mut backend, "--set retention.ms=7200000").then_some(())
    });
    for change in ["--set retention.ms=1000", "--set retention.bytes=1000", "--delete retention.ms"]
    {
        assert!(!is_harmless(&mut backend, change), "{change}");
    }
    for (line, faults) in [
        ("consume orders --group shop --name ann", 0),
        ("consume pause ann", 1),
        ("consume resume ann", 0),
        ("consume slow ann 1/s", 1),
        ("consume stop", 0),
    ] {
        assert!(
            attached.execute_command(parse_line(line).expect("a command")).is_success(),
            "{line}"
        );
        assert_eq!(backend.view(&view_request()).faults.len(), faults, "{line}");
    }
}

#[test]
fn the_records_that_an_attached_console_deletes_are_events() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    for topic in ["orders", "invoices"] {
        execute_ok(&cluster, &format!("topic create {topic} --partitions 2"));
        execute_ok(&cluster, &format!("produce {topic} --partition 1 --count 10"));
    }

    let attached = attach(&cluster, true);
    let mut backend = AttachedBackend::new(&attached);
    eventually("the topics", || attached.has_topic("invoices").then_some(()));
    run_line(&mut backend, "topic delete-records orders-1 --before 4").expect("it may");
    run_line(&mut backend, "topic empty invoices").expect("it may");

    // The view ends at the time of the last poll.
    let mut texts = eventually("both events", || {
        let events = &backend.view(&view_request()).timeline.events;
        let deletions = events.iter().filter(|one| one.kind == TimelineEventKind::RecordsDeleted);
        let texts = Vec::from_iter(deletions.map(|event| event.text.to_string()));
        (texts.len() >= 2).then_some(texts)
    });
    texts.sort();
    let expected = [
        "invoices-1: the records before offset 10 were deleted",
        "orders-1: the records before offset 4 were deleted",
    ];
    assert_eq!(texts, expected);
    cluster.shut_down();
}
