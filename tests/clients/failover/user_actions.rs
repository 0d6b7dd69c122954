//! Compares what a user can do during a failure, in both layouts of nodes.
//!
//! Each series has a new cluster, so that its first round of actions creates the cluster's first
//! group and transaction.

use crate::clusters::{
    ApacheKafka, BROKERS, CONTROLLER, FailoverCluster, Layout, SimulatedCluster,
};
use crate::first_difference;
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_sim::user_actions::{User, UserAction, UserResources, UserTransport};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The steps of each series. After a step with `!`, the user tries every action.
const SERIES: [(&str, &str); 4] = [
    ("kill", "kill 3!, start 3, stop 2!, suspend 3!"),
    ("stop", "stop 3!, start 3, suspend 2!, isolate 3!"),
    ("suspend", "suspend 3!, resume 3, isolate 2!, kill 3!"),
    ("isolate", "isolate 3!, rejoin 3, kill 2!, stop 3!"),
];
/// Further series for a dedicated controller: it works without two brokers, and they work without
/// it.
const DEDICATED_SERIES: [(&str, &str); 2] = [
    ("two-brokers", "stop 3, kill 2!, start 2!, start 3, stop 1!"),
    ("controller", "kill 101!, start 101, stop 1!, suspend 101!"),
];
/// How many polls a cluster may take to notice a step.
const POLLS_MAX: usize = 200;

/// A cluster during a series.
struct Series<'a> {
    cluster: &'a mut dyn FailoverCluster,
    layout: Layout,
    /// The nodes that are down, suspended or isolated.
    unavailable: BTreeSet<i32>,
}

impl Series<'_> {
    fn available_brokers(&self) -> Vec<i32> {
        BROKERS.into_iter().filter(|id| !self.unavailable.contains(id)).collect()
    }

    fn has_controller(&self) -> bool {
        match self.layout {
            Layout::Dedicated => !self.unavailable.contains(&CONTROLLER),
            Layout::Combined => self.unavailable.len() < 2,
        }
    }

    /// Runs the steps. Returns a line for each, and an indented line for each action after it.
    fn run(&mut self, steps: &str) -> String {
        self.wait_until_stable();

        // Each round gets a topic from before the first fault.
        let mut rounds = Vec::new();
        for round in 0..steps.matches('!').count() {
            let existing = UserResources::with_prefix(&format!("before{round}"));
            self.user(&existing)
                .run(UserAction::CreateTopic)
                .expect("a healthy cluster creates a topic");
            rounds.push(UserResources {
                topic: existing.topic,
                ..UserResources::with_prefix(&format!("round{round}"))
            });
        }
        self.wait_until_stable();

        let mut rounds = rounds.into_iter();
        let mut last_transactional_id = None;
        let mut lines = Vec::new();
        for step in steps.split(", ") {
            let command = step.trim_end_matches('!');
            self.run_step(command);
            lines.push(command.to_owned());
            if step.ends_with('!') {
                let mut resources = rounds.next().expect("a round for each mark");
                if let Some(known) =
                    last_transactional_id.filter(|_| self.unavailable.contains(&CONTROLLER))
                {
                    // A new id needs a producer id, and it is chance whether its coordinator still
                    // has a block of them.
                    resources.transactional_id = known;
                }
                lines.extend(self.try_actions(&resources));
                last_transactional_id = Some(resources.transactional_id);
            }
        }
        lines.join("\n") + "\n"
    }

    fn run_step(&mut self, command: &str) {
        let (verb, id) = command.split_once(' ').expect("a verb and a node");
        let id = id.parse().expect("a node");
        self.cluster.control_node(verb, id);
        if matches!(verb, "start" | "resume" | "rejoin") {
            self.unavailable.remove(&id);
        } else {
            self.unavailable.insert(id);
        }

        if self.has_controller() {
            self.wait_until_stable();
        } else {
            self.cluster.wait_for_session_timeout();
        }
    }

    fn try_actions(&mut self, resources: &UserResources) -> Vec<String> {
        let has_controller = self.has_controller();
        let lines = UserAction::ALL.iter().map(|&action| match self.user(resources).run(action) {
            Ok(()) => format!(" {action}: ok"),
            Err(error) if has_controller => format!(" {action}: {error}"),
            // The error depends on where the last controller has placed the leaders.
            Err(_) => format!(" {action}: fails"),
        });
        lines.collect()
    }

    fn user<'a>(&'a mut self, resources: &'a UserResources) -> User<'a> {
        // Kafka may wait 30 s for a node that does not answer. Where actions fail anyway, fewer
        // attempts save time.
        let attempts = if self.has_controller() && self.unavailable.len() < 2 { 80 } else { 8 };
        User {
            bootstrap: BrokerId(self.available_brokers()[0]),
            transport: self,
            resources,
            attempts,
        }
    }

    /// Waits until each available broker lists exactly these brokers, as brokers and in every ISR.
    fn wait_until_stable(&mut self) {
        let available = self.available_brokers();
        let is_in_sync = |partition: &MetadataResponsePartition| {
            partition
                .replica_nodes
                .iter()
                .all(|id| available.contains(&id.0) == partition.isr_nodes.contains(id))
        };
        let is_stable = |response: Option<Response>| {
            let Some(Response::Metadata(metadata)) = response else { return false };
            let mut partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
            metadata.brokers.len() == available.len() && partitions.all(is_in_sync)
        };

        let request = Request::Metadata(MetadataRequest::default().with_topics(None));
        for _ in 0..POLLS_MAX {
            self.cluster.wait_for_next_poll();
            if available.iter().all(|id| is_stable(self.send(BrokerId(*id), request.clone()))) {
                return;
            }
        }
        panic!("the brokers {available:?} do not become stable");
    }
}

impl UserTransport for Series<'_> {
    fn send(&mut self, broker: BrokerId, request: Request) -> Option<Response> {
        let timeout = Duration::from_secs(if self.has_controller() { 45 } else { 3 });
        self.cluster.send_within(broker.0, request, timeout)
    }

    fn wait_before_retry(&mut self) {
        self.cluster.wait_for_next_poll();
    }
}

fn answers_path(layout: Layout, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(format!("tests/clients/failover/answers/{}-{name}.txt", layout.name()))
}

fn run_series(cluster: &mut dyn FailoverCluster, layout: Layout, steps: &str) -> String {
    Series { cluster, layout, unavailable: BTreeSet::new() }.run(steps)
}

/// Compares the simulator with the answers of Kafka. With `RECORD_USER_ACTIONS`, it first records
/// those that are missing.
fn compare_with_kafka(layout: Layout, series: &[(&str, &str)]) {
    let mut differences = Vec::new();
    for (seed, (name, steps)) in (1..).zip(series) {
        let path = answers_path(layout, name);
        if std::env::var_os("RECORD_USER_ACTIONS").is_some() && !path.exists() {
            let answers = run_series(&mut ApacheKafka::start_in_namespaces(layout), layout, steps);
            fs::write(&path, answers).expect("the answers are written");
        }

        let kafka = fs::read_to_string(path).expect("the series is recorded");
        let ours = run_series(&mut SimulatedCluster::new(seed, layout), layout, steps);
        differences.extend(
            first_difference(&kafka, &ours)
                .map(|difference| format!("series {name}: {difference}")),
        );
    }
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}

#[test]
fn user_actions_have_the_answers_of_kafka_with_a_dedicated_controller() {
    compare_with_kafka(Layout::Dedicated, &[SERIES.as_slice(), &DEDICATED_SERIES].concat());
}

#[test]
fn user_actions_have_the_answers_of_kafka_with_combined_nodes() {
    compare_with_kafka(Layout::Combined, &SERIES);
}
