//! Runs the examples of the admin commands, `produce` and `consume` under a fault: each broker is
//! killed or suspended just before and during the command, or one response is dropped.
//!
//! The reference is the same command after the failover. Where that succeeds, the command has to
//! succeed with the same effect, or report an unknown outcome and have that effect or none.

use super::tests::run_script_in;
use crate::run::SimRun;
use crate::run::timeline::SimTimeline;
use crate::world::{NodeCounts, ScheduledSimEvent, SimFaultInjector, SimStepOutcome, World};
use kafkarium_admin::UNKNOWN_OUTCOME;
use kafkarium_base::config::Timing;
use kafkarium_command::racks::Racks;
use kafkarium_command::{Command, CommandRoute, Reply, command_docs, parse_line};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// With a fourth broker, three replicas fit while one is down.
const NODES: NodeCounts = NodeCounts { brokers: 4, dedicated_controllers: 0 };
/// Without `FULL_SWEEPS`, one of this many cases runs.
const SAMPLE_STEP: usize = 41;
/// A failover ends within this time, in milliseconds.
const FAILOVER_MS: u64 = 1_500;

const SETUP: &str = "topic create orders --assignment 1:2:3,2:3:4,3:4:1
    topic create payments --assignment 4:1:2
    produce orders --count 30 --key k%n
    produce payments --value half --open-transaction payments --transaction-timeout 15m
    group reset billing orders --to 2 --execute
    quota set producer_byte_rate=5000000 --user app
    acl add guest All topic orders --deny
    pass 2s";

/// The APIs whose responses are dropped, by the start of a command. Each also loses Metadata.
const DROPPED_APIS: &[(&str, &str)] = &[
    ("topic create", "CreateTopics"),
    ("topic alter", "CreatePartitions DescribeConfigs IncrementalAlterConfigs"),
    ("topic delete ", "DeleteTopics"),
    ("topic delete-records", "DeleteRecords"),
    ("topic empty", "DeleteRecords"),
    ("topic describe", "ListOffsets DescribeConfigs"),
    ("topic replicate", MOVE_APIS),
    ("reassign", MOVE_APIS),
    ("drain", MOVE_APIS),
    ("spread", MOVE_APIS),
    ("elect", "ElectLeaders"),
    ("config", "DescribeConfigs IncrementalAlterConfigs"),
    ("broker", "DescribeLogDirs DescribeConfigs"),
    ("quorum", "DescribeQuorum"),
    ("group list", "ListGroups"),
    ("group describe", "FindCoordinator DescribeGroups OffsetFetch ListOffsets"),
    ("group reset", "FindCoordinator DescribeGroups OffsetFetch ListOffsets OffsetCommit"),
    ("group delete", "FindCoordinator DeleteGroups OffsetDelete"),
    ("transaction", "ListTransactions DescribeTransactions InitProducerId WriteTxnMarkers"),
    ("acl", "DescribeAcls CreateAcls DeleteAcls"),
    ("quota", "DescribeClientQuotas AlterClientQuotas"),
    ("produce", "InitProducerId Produce"),
    ("consume", "ListOffsets Fetch OffsetFetch OffsetCommit"),
];
const MOVE_APIS: &str =
    "ListPartitionReassignments AlterPartitionReassignments IncrementalAlterConfigs ElectLeaders";

/// What commands change, by the command and the field that show it.
type ClusterState = BTreeMap<String, Value>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outage {
    Kill(BrokerId),
    Suspend(BrokerId),
}

impl SimFaultInjector for Outage {
    fn inject(&self, world: &mut World) -> SimStepOutcome {
        match *self {
            Outage::Kill(broker) => world.kill_broker(broker),
            Outage::Suspend(broker) => world.suspend_broker(broker),
        }
        SimStepOutcome::default()
    }
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    /// It begins after so many quarters of the time that the command takes without it.
    Outage(Outage, u32),
    DroppedResponse(&'static str),
}

fn command_of(line: &str) -> Command {
    parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"))
}

fn new_cluster() -> SimTimeline {
    let run =
        SimRun::interactive_with_config(1, NODES, Timing::Lab, &Racks::default(), |cluster| {
            cluster.offsets_topic_num_partitions = 3;
            cluster.transaction_topic_num_partitions = 3;
            cluster.has_authorizer = true;
            cluster.access.super_users.insert("User:ANONYMOUS".to_owned());
        });
    let mut timeline = SimTimeline::with_observer(run);
    run_script_in(&mut timeline, SETUP);
    timeline
}

/// The examples of the grammar, with the names and offsets of [`SETUP`].
fn examples() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for doc in command_docs() {
        for line in doc.description.split("\n\n").skip(1).chain([doc.example.as_str()]) {
            let Ok(command) = parse_line(line) else { continue };
            let is_job = matches!(doc.name.as_str(), "produce" | "consume")
                && !["rate", "--name", "--follow", "--pause"]
                    .iter()
                    .any(|word| line.contains(word));
            if is_job || command.route() == CommandRoute::Requests {
                let line = line
                    .replace("create orders", "create parcels")
                    .replace("--before 1000", "--before 3")
                    .replace("orders-0 --start-offset 120", "payments-0 --start-offset 0")
                    .replace("4,5,6", "4,3,2");
                lines.insert(line);
            }
        }
    }
    lines
}

fn faults_of(line: &str) -> Vec<Fault> {
    let mut faults = vec![Fault::DroppedResponse("Metadata")];
    for (_, apis) in DROPPED_APIS.iter().filter(|(start, _)| line.starts_with(start)) {
        faults.extend(apis.split(' ').map(Fault::DroppedResponse));
    }
    for broker in (1..=4).map(BrokerId) {
        for outage in [Outage::Kill(broker), Outage::Suspend(broker)] {
            faults.extend((0..4).map(|quarters| Fault::Outage(outage, quarters)));
        }
    }
    faults
}

/// Reads the effects back, without what depends on the brokers that were running, such as leaders.
fn read_state(cluster: &mut SimTimeline) -> ClusterState {
    run_script_in(cluster, "pass 200ms");
    let mut read = |line: &str| match cluster.execute(command_of(line)) {
        Reply::Done { data, .. } => data.into_value(),
        Reply::Failed { .. } => Value::Null,
    };

    let mut state = ClusterState::new();
    for line in ["quota list", "acl list", "config describe brokers"] {
        state.insert(line.to_owned(), read(line));
    }
    let is_open = read("transaction describe payments")["state"] == "Ongoing";
    state.insert("the transaction is open".to_owned(), json!(is_open));

    let settings = read("config describe topic orders");
    let retention =
        settings.as_array().into_iter().flatten().find(|one| one["name"] == "retention.ms");
    state.insert("retention.ms".to_owned(), json!(retention));

    // Chance decides the partitions of some records, so only their sums are compared.
    let sum = |described: &Value, field: &str| -> i64 {
        let partitions = described["partitions"].as_array().into_iter().flatten();
        partitions.filter_map(|partition| partition[field].as_i64()).sum()
    };
    state.insert("committed".to_owned(), json!(sum(&read("group describe billing"), "committed")));

    for topic in ["orders", "payments", "parcels"] {
        let described = read(&format!("topic describe {topic}"));
        state.insert(format!("end of {topic}"), json!(sum(&described, "high_watermark")));
        for partition in described["partitions"].as_array().into_iter().flatten() {
            let name = format!("{topic}-{}", partition["partition"]);
            state.insert(format!("start of {name}"), partition["log_start_offset"].clone());
            state.insert(format!("replicas of {name}"), partition["replicas"].clone());
        }
    }
    state
}

fn after_failover(start: &SimTimeline, outage: Option<Outage>) -> SimTimeline {
    let mut cluster = start.clone_without_history();
    if let Some(outage) = outage {
        outage.inject(&mut cluster.run_mut().world);
        cluster.run_to_time(start.now().plus_millis(FAILOVER_MS));
    }
    cluster
}

/// The reply and the effect of a command on a cluster at rest; `None` if it fails there.
fn run_reference(settled: &SimTimeline, line: &str) -> Option<(Reply, ClusterState)> {
    let mut cluster = settled.clone_without_history();
    match cluster.execute(command_of(line)) {
        Reply::Failed { .. } => None,
        reply if command_of(line).is_read_only() => Some((reply, ClusterState::new())),
        reply => Some((reply, read_state(&mut cluster))),
    }
}

fn run_with_fault(start: &SimTimeline, line: &str, fault: Fault) -> (Reply, ClusterState) {
    let mut cluster = start.clone_without_history();
    let mut at = start.now();
    match fault {
        Fault::DroppedResponse(api) => {
            run_script_in(&mut cluster, &format!("drop next response of {api}"))
        }
        Fault::Outage(outage, 0) => _ = outage.inject(&mut cluster.run_mut().world),
        Fault::Outage(outage, quarters) => {
            let mut healthy = start.clone_without_history();
            healthy.execute(command_of(line));
            at = at + healthy.now().duration_since(start.now()) * quarters / 4;
            cluster.run_mut().world.schedule(at, ScheduledSimEvent::Fault(Arc::new(outage)));
        }
    }

    let reply = cluster.execute(command_of(line));
    if command_of(line).is_read_only() {
        return (reply, ClusterState::new());
    }

    if matches!(fault, Fault::DroppedResponse(_)) {
        // The command may not have used the API.
        cluster.execute(command_of("heal"));
    } else {
        cluster.run_to_time(at.plus_millis(FAILOVER_MS).max(cluster.now()));
    }
    (reply, read_state(&mut cluster))
}

/// Why a result is wrong, if it is.
fn find_mistake(
    line: &str,
    (reply, state): &(Reply, ClusterState),
    (expected_reply, expected): &(Reply, ClusterState),
    before: &ClusterState,
) -> Option<String> {
    match (reply, expected_reply) {
        (Reply::Failed { reason, .. }, _)
            if !reason.contains(UNKNOWN_OUTCOME) || command_of(line).is_read_only() =>
        {
            return Some(reason.clone());
        }
        (Reply::Done { data, .. }, Reply::Done { data: expected, .. }) => {
            if let (Some(rows), Some(all)) = (data.as_array(), expected.as_array())
                && rows.len() != all.len()
            {
                return Some(format!("{} rows, not {}", rows.len(), all.len()));
            }
        }
        _ => {}
    }

    // Other commands place replicas on the brokers that are running.
    let names_replicas = line.starts_with("reassign start") || line.contains("--assignment");
    for key in state.keys().chain(expected.keys()) {
        let found = state.get(key);
        let is_right =
            found == expected.get(key) || (!reply.is_success() && found == before.get(key));
        if !is_right && (names_replicas || !key.starts_with("replicas")) {
            return Some(format!("{key} is {found:?}, not {:?}", expected.get(key)));
        }
    }
    None
}

#[test]
#[ignore = "slow"]
fn commands_succeed_during_a_failover_and_take_effect_at_most_once() {
    let start = new_cluster();
    let before = read_state(&mut start.clone_without_history());
    let lines = examples();
    let cases =
        lines.iter().flat_map(|line| faults_of(line).into_iter().map(move |fault| (line, fault)));
    let step = if std::env::var_os("FULL_SWEEPS").is_some() { 1 } else { SAMPLE_STEP };

    let mut settled_clusters = BTreeMap::new();
    let mut references = BTreeMap::new();
    let mut mistakes = Vec::new();
    let mut compared = 0;
    let mut failed = 0;
    for (line, fault) in cases.step_by(step) {
        let outage = if let Fault::Outage(outage, _) = fault { Some(outage) } else { None };
        let settled =
            settled_clusters.entry(outage).or_insert_with(|| after_failover(&start, outage));
        let reference =
            references.entry((line, outage)).or_insert_with(|| run_reference(settled, line));
        let Some(reference) = reference else { continue };

        let result = run_with_fault(&start, line, fault);
        let mistake = find_mistake(line, &result, reference, &before);
        mistakes.extend(mistake.map(|mistake| format!("{line}, {fault:?}: {mistake}")));
        compared += 1;
        failed += usize::from(!result.0.is_success());
    }

    println!("{compared} cases of {} commands, {failed} without a success", lines.len());
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    assert!(compared * step > 1_500 && failed * 20 < compared, "{failed} of {compared}");
}

#[test]
#[ignore = "slow"]
fn a_change_without_a_response_is_read_back_and_not_made_twice() {
    let start = new_cluster();
    for script in [
        "drop next response of OffsetCommit
         group reset billing orders-0 --to +1 --execute
         group reset billing orders-0 --to +1 => \"before\": Number(3)",
        "drop next response of CreateTopics
         topic create parcels --partitions 2 => parcels is created",
        "drop next response of CreateTopics
         ! topic create orders => TOPIC_ALREADY_EXISTS",
        "drop next response of CreatePartitions
         topic alter orders --partitions 4",
        "drop next response of DeleteTopics
         topic delete orders",
        "drop next response of DeleteTopics
         ! topic delete parcels => there is no topic parcels",
        "drop next response of DeleteRecords
         topic empty orders",
        // The retry keeps the records that were written meanwhile.
        "produce orders --rate 10/s
         drop next response of DeleteRecords
         topic empty orders
         expect log-start orders-0 = 9
         expect log-end orders-0 > 20",
        "drop next response of InitProducerId
         transaction abort payments",
    ] {
        run_script_in(&mut start.clone_without_history(), script);
    }
}

#[test]
#[ignore = "slow"]
fn a_list_names_a_silent_broker_and_has_the_groups_of_the_others() {
    let mut cluster = new_cluster();
    let coordinator = cluster
        .resolve_brokers(&"coordinator of billing".parse().expect("a selector"))
        .expect("a coordinator")[0];
    let silent = coordinator.0 % 4 + 1;
    run_script_in(
        &mut cluster,
        &format!("drop next response of ListGroups --broker {silent} --count 9"),
    );

    let reply = cluster.execute(command_of("group list --names"));
    let Reply::Failed { reason, partial: Some(partial), .. } = reply else { panic!("{reply:?}") };
    assert!(reason.starts_with(&format!("the groups of broker {silent} are missing")), "{reason}");
    assert_eq!(partial.text, "billing");
}

#[test]
#[ignore = "slow"]
fn consume_leaves_a_suspended_leader_or_coordinator_in_time() {
    let start = new_cluster();
    for (line, broker) in
        [("consume orders --from 2h --until 1h", 2), ("consume orders --group billing --max 10", 1)]
    {
        for quarters in 0..3 {
            let fault = Fault::Outage(Outage::Suspend(BrokerId(broker)), quarters);
            let (reply, _) = run_with_fault(&start, line, fault);
            assert!(reply.is_success(), "{line}, {fault:?}: {reply:?}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_drain_chooses_again_if_a_planned_leader_has_failed() {
    let start = new_cluster();
    for broker in [1, 3, 4].map(BrokerId) {
        for quarters in 0..2 {
            let fault = Fault::Outage(Outage::Suspend(broker), quarters);
            let (reply, _) = run_with_fault(&start, "drain 2 --leaders", fault);
            let Reply::Done { text, .. } = reply else { panic!("{fault:?}: {reply:?}") };
            assert!(text.starts_with("Broker 2 leads no partition."), "{fault:?}: {text}");
        }
    }
}
