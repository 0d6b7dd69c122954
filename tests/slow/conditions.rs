//! The conditions with which a script asserts that a service survives a fault. Each holds where it
//! should and fails where it should, on simulated and on live brokers. Both sources of facts give
//! the same answers.

use crate::support::live::execute;
use crate::support::{start_live_cluster, sweep_size};
use kafkarium_base::prng::Prng;
use kafkarium_command::manual::CONDITIONS;
use kafkarium_command::predicate::ClusterFacts;
use kafkarium_command::{BrokerSelector, ClusterPredicate, Reply, parse_line, resolve_brokers};
use kafkarium_config::options::ClusterOptions;
use kafkarium_player::{LessonHost, initial_timeline, parse_lesson};
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_view::{ViewRequest, ViewTimeMode};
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
         expect lost in audit = 0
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
         stop 2
         wait outage two > 800ms
         start 2
         wait under-replicated = 0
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
            _ => true,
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
