//! The conditions with which a script asserts that a service survives a fault. Each holds where it
//! should and fails where it should, on simulated and on live brokers. Both sources of facts give
//! the same answers.

use crate::support::attached::attach_to;
use crate::support::live::{execute, execute_ok};
use crate::support::{TIMEOUT, start_live_cluster, sweep_size};
use kafkarium_attached::ChangePermission;
use kafkarium_base::prng::Prng;
use kafkarium_command::manual::CONDITIONS;
use kafkarium_command::predicate::ClusterFacts;
use kafkarium_command::{BrokerSelector, ClusterPredicate, Reply, parse_line, resolve_brokers};
use kafkarium_config::options::ClusterOptions;
use kafkarium_player::{LessonHost, SimLesson, initial_timeline, parse_lesson};
use kafkarium_sim::interactive::SimLessonDriver;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_view::lesson_model::LessonFocus;
use kafkarium_view::{LessonReaderAction, ViewRequest, ViewTimeMode};
use rdkafka::ClientConfig;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use std::sync::Arc;
use std::time::Duration;

/// A simulated cluster with an observer, as a lesson with these fields has it.
fn simulated(header: &str) -> SimTimeline {
    let source = format!("---\n{header}\n---\n```kafkarium\nstatus\n```");
    initial_timeline(&parse_lesson("a.md", &source).expect("a lesson"))
}

/// Runs the lines of a story. A line after `! ` has to fail, and every other one has to succeed.
/// The reply has to contain what follows `=>`.
fn run_story(story: &str, mut execute: impl FnMut(&str) -> Reply) {
    for line in story.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (command, expected) = line.split_once(" => ").unwrap_or((line, ""));
        let refused = command.strip_prefix("! ");
        let is_open_wait = command.starts_with("wait") && !command.contains("--within");
        let limit = if is_open_wait { " --within 60s" } else { "" };

        let reply = execute(&format!("{}{limit}", refused.unwrap_or(command)));
        assert_eq!(reply.is_success(), refused.is_none(), "{line}: {reply:?}");
        assert!(format!("{reply:?}").contains(expected), "{line}: {reply:?}");
    }
}

fn execute_simulated(timeline: &mut SimTimeline, line: &str) -> Reply {
    timeline.execute(parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}")))
}

/// Runs a story on simulated brokers, and then on live ones. A dedicated controller keeps the
/// quorum out of it.
fn run_on_both_hosts(story: &str) {
    for seed in 1..=sweep_size(2, 20) {
        let mut timeline = simulated(&format!("seed: {seed}\ndedicated-controllers: 1"));
        run_story(story, |line| execute_simulated(&mut timeline, line));
    }

    let folder = tempfile::tempdir().expect("a folder");
    let options = ClusterOptions { dedicated_controllers: Some(1), ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);
    run_story(story, |line| execute(&cluster, line));
    cluster.shut_down();
}

#[test]
fn partitions_are_counted_below_min_isr_and_offline() {
    run_on_both_hosts(
        "topic create strict --assignment 1:2 --set min.insync.replicas=2
         topic create lax --assignment 1:2 --set min.insync.replicas=1
         topic create alone --assignment 3
         wait under-replicated = 0
         expect under-min-isr = 0
         stop 2
         wait under-replicated = 2
         ! expect under-min-isr = 0 => under-min-isr is 1 (strict-0)
         expect offline = 0
         start 2
         wait under-min-isr = 0
         kill 3
         wait offline = 1
         ! expect offline = 0 => offline is 1 (alone-0)",
    );
}

#[test]
fn losses_are_counted_by_topic() {
    run_on_both_hosts(
        "! expect lost in pay = 0 => there is no topic yet
         topic create pay --assignment 2
         topic create audit --assignment 1:3
         ! expect lost in pay = 0 => none of its records is acknowledged yet
         produce pay --count 20
         produce audit --count 5
         expect lost in pay = 0
         wipe 2
         expect lost in pay = 20
         wait lost in audit = 0
         ! wait lost in pay = 0 --within 200ms => lost in pay is 20
         ! wait lost in pays != 1 --within 200ms => there is no such topic, only audit, pay",
    );
}

#[test]
fn a_restart_with_downtime_is_an_outage_only_for_too_few_replicas() {
    run_on_both_hosts(
        "topic create three --assignment 1:2:3 --set min.insync.replicas=2
         topic create two --assignment 1:2 --set min.insync.replicas=2
         topic create apart --assignment 1:3 --set min.insync.replicas=2
         wait under-replicated = 0
         expect outage two = 0s
         restart 2 --down-for 1s
         expect outage two > 800ms
         ! expect outage two < 800ms => outage two is
         expect outage apart = 0s
         ! expect outage tow < 1s => only apart, three, two
         topic delete two
         topic create two --assignment 1:3
         wait isr two-0 = 1,3
         expect outage two = 0s
         kill 3
         wait outage apart > 300ms",
    );
}

#[test]
fn a_link_that_passes_no_message_is_an_outage_until_it_heals() {
    let faults = ["cut 2 3", "hold 2 3", "lose 2 3 100%", "cut 2 clients", "lose 2 clients 100%"];
    for fault in faults {
        run_on_both_hosts(&format!(
            "topic create pay --assignment 2:3 --set min.insync.replicas=2
             topic create apart --assignment 1
             produce pay --rate 50/s --name shop
             wait acked by shop > 5
             link {fault}
             wait outage pay > 500ms
             wait latency shop > 500ms
             heal
             expect outage apart = 0s"
        ));
    }

    let mut timeline = simulated("seed: 1");
    let story = "topic create pay --assignment 2:3
        wait isr pay-0 = 2,3
        link lose 2 clients 10%
        ! wait outage pay > 0s --within 1s
        link hold 2 clients
        wait outage pay >= 1s
        heal
        ! wait outage pay > 1200ms --within 3s";
    run_story(story, |line| execute_simulated(&mut timeline, line));
}

#[test]
fn records_are_counted_by_producer() {
    run_on_both_hosts(
        "! expect acked by shop > 0 => there is no producer yet
         topic create pay --assignment 2
         topic create audit --assignment 1:3
         produce pay --rate 100/s --count 20 --name shop
         produce audit --rate 100/s --count 10 --name clerk
         produce audit --rate 100/s --count 10 --acks 0 --name blind
         wait acked by shop = 20
         wait acked by clerk = 10
         wait high-watermark audit-0 = 20
         ! expect acked by clerk > 10 => acked by clerk is 10
         ! expect acked by blind >= 0 => acks=0
         ! expect lost by blind = 0 => acks=0
         ! expect latency blind < 1h => acks=0
         expect lost by shop = 0
         expect latency shop < 1h
         wipe 2
         expect lost by shop = 20
         wait lost by clerk = 0
         ! wait lost by shop = 0 --within 200ms => lost by shop is 20
         ! wait failed shp = 0 --within 200ms => only blind, clerk, shop",
    );
}

#[test]
fn a_record_that_waits_counts_for_the_latency_and_fails_when_its_load_stops() {
    run_on_both_hosts(
        "topic create pay --assignment 2
         produce pay --rate 20/s --name shop
         wait acked by shop > 2
         expect failed shop = 0
         kill 2
         wait latency shop > 1s
         ! expect latency shop < 1s => latency shop is
         produce stop shop
         wait failed shop > 0
         ! expect failed shop = 0 => failed shop is",
    );
}

#[test]
fn the_latency_of_another_client_is_a_lower_bound() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(folder.path(), ClusterOptions::default());
    execute_ok(&cluster, "topic create pay --assignment 2");

    let producer: BaseProducer = ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap_servers())
        .set("client.id", "checkout")
        .create()
        .expect("a producer");
    for _ in 0..5 {
        producer.send(BaseRecord::<str, str>::to("pay").payload("tea")).expect("room in the queue");
    }
    producer.flush(TIMEOUT).expect("the records are acknowledged");

    let story = "expect acked by checkout = 5
        expect lost by checkout = 0
        ! expect latency checkout < 1h => `outage TOPIC`
        ! expect failed checkout = 0 => not known
        wipe 2
        expect lost by checkout = 5";
    run_story(story, |line| execute(&cluster, line));
    cluster.shut_down();
}

#[test]
fn an_attached_cluster_knows_its_loads_and_settings_but_no_outages() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ClusterOptions { dedicated_controllers: Some(1), ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);
    let story = "topic create strict --assignment 1:2 --set min.insync.replicas=2
        topic create lax --assignment 1:2 --set min.insync.replicas=1
        wait under-replicated = 0
        stop 2
        wait under-replicated = 2";
    run_story(story, |line| execute(&cluster, line));

    let attached = attach_to(&cluster.bootstrap_servers(), ChangePermission::Operator);
    let story = "wait under-min-isr = 1
        ! expect under-min-isr = 0 => under-min-isr is 1
        expect offline = 0
        ! expect outage strict < 1h => not known
        produce lax --rate 100/s --count 20 --name shop
        wait acked by shop = 20
        wait lost by shop = 0
        wait lost in lax = 0
        ! expect lost in strict = 0 => not known
        expect failed shop = 0
        expect latency shop < 1h";
    run_story(story, |line| attached.execute_command(parse_line(line).expect("a command")));
    cluster.shut_down();
}

#[test]
fn losses_are_a_lower_bound_if_records_of_an_earlier_start_are_gone() {
    let folder = tempfile::tempdir().expect("a folder");
    let stories = [
        "topic create accounts --assignment 2
         topic create events --assignment 1:3
         produce accounts --count 50
         produce events --count 50",
        "wait high-watermark accounts-0 = 50
         produce events --count 1
         restart 1 2 3
         expect lost = 0
         wipe 2
         ! expect lost = 0 => lost is at least 0: records from before this start
         start 2
         wait log-end accounts-0 on 2 = 0
         ! expect lost = 0 => lost is at least 0
         ! expect lost in accounts = 0 => at least 0
         expect lost in events = 0
         expect lost-acks-all = 0
         topic delete accounts
         wait lost = 0",
    ];

    for story in stories {
        let options =
            ClusterOptions { dedicated_controllers: Some(1), ..ClusterOptions::default() };
        let cluster = start_live_cluster(folder.path(), options);
        run_story(story, |line| execute(&cluster, line));
        cluster.shut_down();
    }
}

#[test]
fn compaction_explains_gaps_also_after_its_policy_has_ended() {
    // Broker 3 fetches a log that is compacted already, and so never cleans its own.
    let story = "topic create prices --assignment 2:3 --set cleanup.policy=compact \
            --set segment.ms=200 --set min.cleanable.dirty.ratio=0.01 --set min.insync.replicas=1
        wait isr prices-0 = 2,3
        produce prices --key coffee --value 3
        stop 3
        produce prices --rate 20/s --count 40 --key tea --name shop
        wait acked by shop = 40
        ! wait log-end prices-0 > 41 --within 20s
        topic alter prices --set cleanup.policy=delete
        start 3
        wait isr prices-0 = 2,3
        kill 2
        expect lost = 0
        wait leader prices-0 = 3
        produce prices --key milk --value 1
        expect lost = 0
        kill 3
        expect lost by shop = 0
        wipe 2 3
        expect lost = 42";
    let mut timeline = simulated("dedicated-controllers: 1");
    run_story(story, |line| execute_simulated(&mut timeline, line));
}

#[test]
fn without_a_focus_the_picture_follows_the_topic_that_was_named_last() {
    let topics_shown = |focus: &str| {
        let lines = [
            "topic create orders\ntopic create audit\nproduce orders --count 1",
            "kill follower of audit-0",
            "! produce orders --partition 9 --count 1\nheal",
            "expect lost in orders = 0",
        ];
        let pages = lines.map(|lines| format!("Text.\n\n```kafkarium\n{focus}{lines}\n```\n"));
        let lesson = Arc::new(parse_lesson("a.md", &pages.concat()).expect("a lesson"));
        let mut timeline = initial_timeline(&lesson);
        let mut reader = SimLesson::open(lesson, &mut timeline);

        lines.map(|_| {
            reader.handle_action(&LessonReaderAction::Next, &mut timeline);
            while !reader.should_pause() {
                reader.advance_to(timeline.now().plus_millis(1_000), &mut timeline);
            }
            match reader.view(timeline.now()).focus {
                LessonFocus::Scene(topic, _) => topic.to_string(),
                other => panic!("{other:?}"),
            }
        })
    };

    assert_eq!(topics_shown(""), ["orders", "audit", "audit", "orders"]);
    assert_eq!(topics_shown("focus scene orders\n"), ["orders"; 4]);
}

/// An example of each kind of selector.
const SELECTORS: [&str; 15] = [
    "2",
    "9",
    "leader of orders-0",
    "leader of missing-0",
    "follower of orders-0",
    "followers of orders-1",
    "replica 2 of orders-0",
    "controller",
    "controllers",
    "coordinator of billing",
    "rack a",
    "outside rack a",
    "nodes",
    "killed",
    "suspended",
];

/// Creates what the examples of conditions name. The loads end by themselves.
const EXAMPLE_SETUP: &str = "topic create orders --assignment 1:2:3,2:3:4,4:1:2
    topic create jobs --assignment 3:4:1
    consume orders --group billing --name ann
    consume jobs --group queue --protocol share --name ben
    produce orders --rate 50/s --count 60 --name shop
    produce jobs --rate 50/s --count 12 --acks 1 --name planner
    wait acked = 72";

/// After this long without a command, every election is over and every consumer has committed.
const QUIET_AFTER: Duration = Duration::from_secs(6);

/// What the world and its observer answer differently.
fn differences(timeline: &mut SimTimeline) -> Vec<String> {
    timeline.refresh_observer(ViewTimeMode::default(), &ViewRequest::default());
    let (world, observer) = (timeline.world(), timeline.observer());
    let mut found = Vec::new();

    for (example, _) in CONDITIONS {
        let condition: ClusterPredicate = example.parse().expect("a condition");
        let results = [condition.explain_on(world), condition.explain_on(observer)];
        let is_comparable = match condition {
            // The host counts the requests, and no observer does.
            ClusterPredicate::Requests(_) => false,
            // Only the observer remembers the members of a group that has no coordinator.
            ClusterPredicate::Applications { .. } => world.group_metrics("billing").is_some(),
            // Hosts read their logs for these, and not the cached counts.
            _ => !condition.ignores_cached_counts(),
        };
        if is_comparable && results[0] != results[1] {
            found.push(format!("{example}: {results:?}"));
        }
    }
    for example in SELECTORS {
        let selector: BrokerSelector = example.parse().expect("a selector");
        let results = [resolve_brokers(world, &selector), resolve_brokers(observer, &selector)];
        if results[0] != results[1] {
            found.push(format!("{example}: {results:?}"));
        }
    }
    found
}

#[test]
fn a_simulated_cluster_and_its_observer_agree_at_quiet_moments() {
    let mut found = Vec::new();
    for seed in 1..=sweep_size(4, 50) {
        let mut random = Prng::new(seed);
        let mut timeline = simulated(&format!("seed: {seed}\nneeds: 4 brokers\nracks: a,b"));
        run_story(EXAMPLE_SETUP, |line| execute_simulated(&mut timeline, line));

        let mut story = Vec::new();
        for _ in 0..3 {
            let broker = 1 + random.next_below(4);
            let line = match random.next_below(7) {
                0 | 1 => format!("kill {broker}"),
                2 => format!("stop {broker}"),
                3 => format!("suspend {broker}"),
                4 => format!("wipe {broker}"),
                5 => "broker add".to_owned(),
                _ => "heal".to_owned(),
            };

            // A command may be refused, as when its broker is down already.
            execute_simulated(&mut timeline, &line);
            story.push(line);
            timeline.advance_time(QUIET_AFTER);

            let differences = differences(&mut timeline).into_iter();
            found.extend(differences.map(|what| format!("seed {seed}, {story:?}: {what}")));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}
