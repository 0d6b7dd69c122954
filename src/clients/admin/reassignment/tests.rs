//! Moves on a fake cluster: when each starts, what ends it, and what is removed after it.

use super::*;
use kafka_protocol::messages as m;
use kafka_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafka_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use kafka_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use kafka_protocol::messages::metadata_response::{MetadataResponseBroker, MetadataResponseTopic};
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_client::{ClientRequestError, DestinationBroker};
use kafkarium_command::parse_line;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use std::assert_matches;
use std::collections::BTreeMap;
use std::time::Duration;

/// The size of every replica, in bytes.
const SIZE: u64 = 4_000_000;

/// Brokers from 1 on, and the partitions of `orders`: the replicas of each, and their targets.
struct FakeCluster {
    brokers: i32,
    partitions: Vec<(Vec<i32>, Option<Vec<i32>>)>,
    /// The settings, by the kind and the name of the resource and by their own name.
    settings: BTreeMap<(i8, String, String), String>,
    may_change: bool,
    /// Partitions that it refuses to move.
    rejected_partitions: Vec<i32>,
    /// For each broker that has a cordon, whether each of its log directories is cordoned.
    cordons: BTreeMap<i32, Vec<bool>>,
    may_describe_log_dirs: bool,
    /// The bytes by which the log of each leader grows during a wait.
    written: u64,
    /// The most moves at once so far.
    max_concurrent: usize,
    waits: u32,
    /// The number of requests for elections.
    elections: usize,
}

impl FakeCluster {
    fn new(brokers: i32, partitions: usize) -> FakeCluster {
        let partitions = vec![(vec![1, 2], None); partitions];
        FakeCluster {
            brokers,
            partitions,
            settings: BTreeMap::new(),
            may_change: true,
            rejected_partitions: Vec::new(),
            cordons: BTreeMap::new(),
            may_describe_log_dirs: true,
            written: 0,
            max_concurrent: 0,
            waits: 0,
            elections: 0,
        }
    }

    fn moving(&self) -> Vec<usize> {
        (0..self.partitions.len()).filter(|index| self.partitions[*index].1.is_some()).collect()
    }

    /// Completes the first move.
    fn complete_first_move(&mut self) {
        let first = self.moving()[0];
        let (now, to) = &mut self.partitions[first];
        *now = to.take().expect("it moves");
    }

    fn metadata(&self) -> Response {
        let ids = |ids: &[i32]| ids.iter().map(|id| m::BrokerId(*id)).collect::<Vec<_>>();
        let partitions = self.partitions.iter().zip(0..).map(|((now, to), index)| {
            let adding = to.iter().flatten().filter(|id| !now.contains(id));
            let all: Vec<i32> = now.iter().chain(adding).copied().collect();
            MetadataResponsePartition::default()
                .with_partition_index(index)
                .with_leader_id(m::BrokerId(now[0]))
                .with_replica_nodes(ids(&all))
                .with_isr_nodes(ids(now))
        });
        let topic = MetadataResponseTopic::default().with_name(Some(to_topic_name("orders")));
        let brokers = (1..=self.brokers)
            .map(|id| MetadataResponseBroker::default().with_node_id(m::BrokerId(id)));
        let response = m::MetadataResponse::default().with_brokers(brokers.collect());
        Response::Metadata(response.with_topics(vec![topic.with_partitions(partitions.collect())]))
    }

    fn list_reassignments(&self) -> Response {
        let ids = |ids: Vec<i32>| ids.into_iter().map(m::BrokerId).collect::<Vec<_>>();
        let part = |index: usize| {
            let (now, to) = &self.partitions[index];
            let to = to.clone().expect("it moves");
            let adding = to.iter().copied().filter(|id| !now.contains(id)).collect();
            let removing = now.iter().copied().filter(|id| !to.contains(id)).collect();
            OngoingPartitionReassignment::default()
                .with_partition_index(i32::try_from(index).expect("few"))
                .with_replicas(ids(to))
                .with_adding_replicas(ids(adding))
                .with_removing_replicas(ids(removing))
        };
        let parts: Vec<_> = self.moving().into_iter().map(part).collect();
        let topic = OngoingTopicReassignment::default()
            .with_name(to_topic_name("orders"))
            .with_partitions(parts.clone());
        let topics = if parts.is_empty() { Vec::new() } else { vec![topic] };
        Response::ListPartitionReassignments(
            m::ListPartitionReassignmentsResponse::default().with_topics(topics),
        )
    }

    fn reassign(&mut self, request: &m::AlterPartitionReassignmentsRequest) -> Response {
        let requested = request.topics.iter().flat_map(|topic| &topic.partitions);
        let is_cordoned =
            |id: &m::BrokerId| self.cordons.get(&id.0).is_some_and(|dirs| !dirs.contains(&false));
        let on_cordoned =
            requested.clone().filter(|part| part.replicas.iter().flatten().any(is_cordoned));
        let mut rejected = self.rejected_partitions.clone();
        rejected.extend(on_cordoned.map(|part| part.partition_index));

        for part in requested.filter(|part| !rejected.contains(&part.partition_index)) {
            let position =
                &mut self.partitions[usize::try_from(part.partition_index).expect("positive")];
            position.1 = part.replicas.as_ref().map(|to| to.iter().map(|id| id.0).collect());
            // Without new replicas it is done at once.
            position
                .1
                .take_if(|to| to.iter().all(|id| position.0.contains(id)))
                .into_iter()
                .for_each(|to| position.0 = to);
        }
        self.max_concurrent = self.max_concurrent.max(self.moving().len());
        let refused = |index: &i32| {
            let part = ReassignablePartitionResponse::default().with_partition_index(*index);
            part.with_error_code(ErrorCode::InvalidReplicaAssignment.code())
        };
        let topic = ReassignableTopicResponse::default().with_name(to_topic_name("orders"));
        let topic = topic.with_partitions(rejected.iter().map(refused).collect());
        let response =
            m::AlterPartitionReassignmentsResponse::default().with_responses(vec![topic]);
        Response::AlterPartitionReassignments(response)
    }

    fn alter_configs(&mut self, request: &m::IncrementalAlterConfigsRequest) -> Response {
        for resource in &request.resources {
            for config in &resource.configs {
                let key = (
                    resource.resource_type,
                    resource.resource_name.to_string(),
                    config.name.to_string(),
                );
                match &config.value {
                    Some(value) if config.config_operation == 0 => {
                        self.settings.insert(key, value.to_string())
                    }
                    _ => self.settings.remove(&key),
                };
            }
        }
        Response::IncrementalAlterConfigs(m::IncrementalAlterConfigsResponse::default())
    }

    fn describe_configs(&self, request: &m::DescribeConfigsRequest) -> Response {
        let result = |requested: &m::describe_configs_request::DescribeConfigsResource| {
            let kind = requested.resource_type;
            let name = requested.resource_name.to_string();
            let own = self.settings.iter().filter(|((of, on, _), _)| *of == kind && *on == name);
            let configs = own.map(|((.., key), value)| {
                DescribeConfigsResourceResult::default()
                    .with_name(StrBytes::from_string(key.clone()))
                    .with_value(Some(StrBytes::from_string(value.clone())))
                    .with_config_source(if kind == 2 { 1 } else { 2 })
            });
            let result = DescribeConfigsResult::default().with_resource_type(kind);
            result
                .with_resource_name(requested.resource_name.clone())
                .with_configs(configs.collect())
        };
        let results = request.resources.iter().map(result).collect();
        Response::DescribeConfigs(m::DescribeConfigsResponse::default().with_results(results))
    }

    /// A new replica has a quarter of its data at the first check, and half at the next.
    fn describe_log_dirs(&self, broker: i32) -> Response {
        if !self.may_describe_log_dirs {
            let code = ErrorCode::ClusterAuthorizationFailed.code();
            let response = m::DescribeLogDirsResponse::default().with_error_code(code);
            return Response::DescribeLogDirs(response);
        }

        let parts = self.partitions.iter().zip(0..).filter_map(|((now, to), index)| {
            let is_new = to.as_ref().is_some_and(|to| to.contains(&broker));
            let size = match now.contains(&broker) {
                true => SIZE + self.written * u64::from(self.waits),
                false if is_new => SIZE / 4 * u64::from(self.waits + 1),
                false => return None,
            };
            let size = i64::try_from(size).expect("small");
            Some(
                DescribeLogDirsPartition::default()
                    .with_partition_index(index)
                    .with_partition_size(size),
            )
        });
        let topic = DescribeLogDirsTopic::default()
            .with_name(to_topic_name("orders"))
            .with_partitions(parts.collect());
        let dirs = self.cordons.get(&broker).map_or(&[false][..], Vec::as_slice).iter();
        let mut results = Vec::from_iter(
            dirs.map(|flag| DescribeLogDirsResult::default().with_is_cordoned(*flag)),
        );
        results[0].topics = vec![topic];
        Response::DescribeLogDirs(m::DescribeLogDirsResponse::default().with_results(results))
    }

    fn start_command(&mut self, line: &str) -> (String, Option<ReassignmentStateMachine>) {
        let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        match start_command(&command, self).expect("it moves") {
            (Reply::Done { text, .. }, rest) => (text, rest),
            (Reply::Failed { reason, .. }, _) => panic!("{line}: {reason}"),
        }
    }

    /// The settings of throttles.
    fn throttles(&self) -> Vec<String> {
        let entries = self.settings.iter().filter(|((.., key), _)| key.contains("throttled"));
        entries.map(|((_, name, key), value)| format!("{name} {key}={value}")).collect()
    }
}

impl Transport for FakeCluster {
    fn send(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        Ok(match &request {
            Request::Metadata(_) => self.metadata(),
            Request::ListPartitionReassignments(_) => self.list_reassignments(),
            Request::AlterPartitionReassignments(request) => self.reassign(request),
            Request::IncrementalAlterConfigs(request) => self.alter_configs(request),
            Request::DescribeConfigs(request) => self.describe_configs(request),
            Request::ElectLeaders(_) => {
                self.elections += 1;
                Response::ElectLeaders(m::ElectLeadersResponse::default())
            }
            Request::DescribeLogDirs(_) => match to {
                DestinationBroker::Broker(broker) => self.describe_log_dirs(broker.0),
                _ => {
                    return Err(ClientRequestError::connection_failed(
                        "only a single broker reports sizes",
                    ));
                }
            },
            other => return Err(ClientRequestError::connection_failed(format!("{other:?}"))),
        })
    }

    fn wait_before_retry(&mut self, _: Duration) -> bool {
        self.waits += 1;
        self.waits < 3
    }

    fn allows_cleanup(&self) -> bool {
        self.may_change
    }
}

#[test]
fn moves_run_in_batches_and_throttles_are_removed_after_the_last() {
    let mut fake = FakeCluster::new(4, 6);
    let (text, rest) = fake.start_command("topic replicate orders 3 --batch 2 --throttle 1MB/s");
    assert!(text.starts_with("6 partitions move: 6 new replicas, 24.0 MB to copy."), "{text}");
    let throttles = fake.throttles();
    assert!(
        throttles.contains(&"3 leader.replication.throttled.rate=1000000".to_owned()),
        "{throttles:?}"
    );
    let of_topic =
        throttles.iter().find(|line| line.starts_with("orders leader")).expect("the topic's");
    assert!(of_topic.ends_with("=0:1,0:2,1:1,1:2"), "only the batch: {of_topic}");
    let mut reassigner = rest.expect("four wait");
    for done in 1..=6 {
        fake.complete_first_move();
        reassigner = reassigner.poll(&mut fake);
        assert_eq!(reassigner.progress().done, done);
    }
    reassigner = reassigner.poll(&mut fake);
    assert_eq!((reassigner.outcome, fake.max_concurrent), (Some(ReassignmentOutcome::Done), 2));
    assert_eq!(fake.throttles(), [""; 0]);
    assert_eq!(
        fake.start_command("topic replicate orders 3").0,
        "orders has 3 replicas of each partition already."
    );
}

#[test]
fn a_cancelled_move_is_not_started_again() {
    let mut fake = FakeCluster::new(4, 6);
    let mut reassigner = fake
        .start_command("topic replicate orders 3 --batch 2 --throttle 1MB/s")
        .1
        .expect("four wait");
    // A cancelled one: the others continue.
    let first = fake.moving()[0];
    fake.start_command(&format!("reassign cancel orders-{first}"));
    for _ in 0..3 {
        reassigner = reassigner.poll(&mut fake);
    }
    assert_eq!((fake.moving().len(), reassigner.progress().total), (2, 5));
    let (text, rest) = fake.start_command("reassign cancel");
    assert!(text.contains("called off"), "{text}");
    for _ in 0..3 {
        reassigner = reassigner.poll(&mut fake);
    }
    assert_eq!(
        (reassigner.outcome, fake.moving().len()),
        (Some(ReassignmentOutcome::Cancelled), 0)
    );
    assert!(fake.partitions.iter().all(|(now, _)| *now == [1, 2]), "everything is where it was");
    let mut cleanup = rest.expect("throttles are looked for");
    while cleanup.outcome.is_none() {
        cleanup = cleanup.poll(&mut fake);
    }
    assert_eq!(fake.throttles(), [""; 0]);
    assert_eq!(fake.start_command("reassign cancel").0, "no reassignment in progress");
}

#[test]
fn listing_names_stale_throttles_and_the_command_that_removes_them() {
    let list =
        |fake: &mut FakeCluster| match super::list_ongoing_reassignments(fake).map(Reply::from) {
            Ok(Reply::Done { text, .. }) => text,
            _ => panic!("failed"),
        };
    let mut fake = FakeCluster::new(3, 2);
    drop(fake.start_command("topic replicate orders 3 --throttle 2MB/s"));
    assert!(list(&mut fake).contains(
        "orders-0 · replicas 1,2,3 · adding 3 · removing none · 2.0 MB of 4.0 MB copied"
    ));
    (0..2).for_each(|_| fake.complete_first_move());
    let before = fake.throttles();
    assert_eq!(
        list(&mut fake),
        "no reassignment in progress; throttles are still set on brokers 1,2,3, topic orders: \
         `reassign cancel` removes them"
    );
    assert_eq!(fake.throttles(), before);

    fake.may_change = false;
    assert!(fake.start_command("reassign cancel").1.is_none());
    fake.may_change = true;
    let mut cleanup = fake.start_command("reassign cancel").1.expect("it removes them");
    (0..5).for_each(|_| cleanup = cleanup.poll(&mut fake));
    assert_eq!(
        (list(&mut fake).as_str(), fake.throttles().len()),
        ("no reassignment in progress", 0)
    );
    // These are permanent.
    let permanent = |kind, name: &str, key: &str, value: &str| {
        ((kind, name.to_owned(), key.to_owned()), value.to_owned())
    };
    fake.settings.extend([
        permanent(4, "1", "leader.replication.throttled.rate", "5"),
        permanent(2, "orders", "leader.replication.throttled.replicas", "*"),
    ]);
    let stays = "the throttle rate of 5 B/s stays on broker 1, because all replicas of orders";
    assert!(list(&mut fake).starts_with(&format!("no reassignment in progress\n{stays}")));
    let cleanup = fake.start_command("reassign cancel").1.expect("it looks").poll(&mut fake);
    assert!(cleanup.throttle_notice().is_some_and(|notice| notice.starts_with(stays)));
    assert_eq!(fake.throttles().len(), 2);
}

#[test]
fn a_move_names_earlier_throttles_and_keeps_them() {
    let mut fake = FakeCluster::new(4, 2);
    drop(fake.start_command("topic replicate orders 3 --throttle 2MB/s"));
    (0..2).for_each(|_| fake.complete_first_move());
    assert!(fake.moving().is_empty() && !fake.throttles().is_empty(), "nobody saw the end");
    fake.waits = 0;
    let before = fake.throttles();
    let (text, _) = fake.start_command("drain 1");
    assert!(text.contains("Earlier throttles are still set on brokers"), "{text}");
    assert_eq!((fake.moving().len(), fake.throttles()), (2, before));
}

fn expect_failure(
    fake: &mut FakeCluster,
    line: &str,
) -> (String, Option<ReassignmentStateMachine>) {
    match start_command(&parse_line(line).expect("a command"), fake).expect("it moves") {
        (Reply::Failed { reason, .. }, rest) => (reason, rest),
        (reply, _) => panic!("{line}: {reply:?}"),
    }
}

#[test]
fn a_rejected_move_leaves_no_throttle_and_other_moves_are_reported() {
    let mut fake = FakeCluster::new(4, 3);
    fake.rejected_partitions = vec![0, 1, 2];
    let (reason, rest) = expect_failure(&mut fake, "topic replicate orders 3 --throttle 1MB/s");
    assert!(reason.contains("orders-0: INVALID_REPLICA_ASSIGNMENT") && rest.is_none(), "{reason}");
    assert_eq!(fake.throttles(), [""; 0]);
    fake.rejected_partitions = vec![1];
    let (reason, rest) = expect_failure(&mut fake, "topic replicate orders 3 --throttle 1MB/s");
    assert!(
        reason.contains("3 partitions move") && reason.contains("Refused: orders-1: "),
        "{reason}"
    );
    let mut reassigner = rest.expect("two move");
    assert_eq!(fake.moving(), [0, 2]);
    (0..2).for_each(|_| fake.complete_first_move());
    (0..2).for_each(|_| reassigner = reassigner.poll(&mut fake));
    assert_matches!(
        &reassigner.outcome,
        Some(ReassignmentOutcome::Failed(reason)) if reason.contains("orders-1")
    );
    assert_eq!((reassigner.progress().done, fake.throttles().len()), (2, 0));
}

#[test]
fn a_permanent_throttle_applies_to_moves_and_stays() {
    let mut fake = FakeCluster::new(3, 1);
    let permanent = |kind, name: &str, key: &str, value: &str| {
        ((kind, name.to_owned(), key.to_owned()), value.to_owned())
    };
    fake.settings.extend([
        permanent(4, "1", "leader.replication.throttled.rate", "5"),
        permanent(2, "orders", "leader.replication.throttled.replicas", "*"),
    ]);
    let before = fake.throttles();
    let (text, rest) = fake.start_command("topic replicate orders 3 --throttle 2MB/s --batch 1");
    assert!(
        text.ends_with("The brokers' throttle for orders also applies to this move."),
        "{text}"
    );
    assert_eq!(fake.throttles(), before);
    fake.complete_first_move();
    let mut reassigner = rest.expect("it moves");
    (0..3).for_each(|_| reassigner = reassigner.poll(&mut fake));
    assert_eq!((reassigner.outcome, fake.throttles()), (Some(ReassignmentOutcome::Done), before));
    // Without rates it has no effect, and those of a move belong to the move.
    fake.settings.retain(|(kind, ..), _| *kind == 2);
    let before = fake.throttles();
    let mut reassigner =
        fake.start_command("topic replicate orders 2 --throttle 2MB/s").1.expect("it moves");
    (0..3).for_each(|_| reassigner = reassigner.poll(&mut fake));
    assert_eq!((reassigner.outcome, fake.throttles()), (Some(ReassignmentOutcome::Done), before));
}

#[test]
fn a_broker_that_is_down_at_the_end_is_named_for_it_keeps_its_throttle() {
    let mut fake = FakeCluster::new(4, 1);
    let mut reassigner =
        fake.start_command("topic replicate orders 3 --throttle 2MB/s").1.expect("it moves");
    fake.complete_first_move();
    fake.brokers = 3;
    (0..3).for_each(|_| reassigner = reassigner.poll(&mut fake));
    assert_eq!(reassigner.outcome, Some(ReassignmentOutcome::Done));
    let notice = reassigner.throttle_notice().expect("a notice");
    assert!(notice.starts_with("broker 4 is down and keeps its throttle"), "{notice}");
}

#[test]
fn a_plan_reports_what_blocks_it() {
    let mut fake = FakeCluster::new(2, 1);
    fake.partitions[0].0 = vec![1, 3];
    let text = |fake: &mut FakeCluster, line: &str| fake.start_command(line).0;
    assert!(
        text(&mut fake, "reassign start orders-0 --to 2,3 --dry-run").contains("1 new replica")
    );
    fake.partitions.push((vec![1, 2], None));
    let output = text(&mut fake, "reassign start orders-1 --to 1,3 --dry-run");
    assert!(output.contains("Broker 3 does not run: 1 replica waits for it."), "{output}");
    let (output, rest) = fake.start_command("reassign start orders-1 --to 1,3 --batch 1");
    assert!(output.ends_with("1 replica waits for it.") && rest.is_some(), "{output}");
    let listed = match super::list_ongoing_reassignments(&mut fake).map(Reply::from) {
        Ok(Reply::Done { text, .. }) => text,
        _ => panic!("failed"),
    };
    assert!(listed.contains("waits for broker 3, which does not run"), "{listed}");
    for (line, reason) in [
        ("reassign start orders-0 --to 1,9 --dry-run", "there is no broker 9"),
        (
            "reassign start orders-0 --to 1,1 --dry-run",
            "broker 1 is named twice, but can have only one replica of a partition",
        ),
    ] {
        assert_eq!(expect_failure(&mut fake, line).0, reason);
    }
}

#[test]
fn a_throttled_move_restores_the_throttles_of_the_operator() {
    let mut fake = FakeCluster::new(3, 2);
    for (kind, name, key, value) in [
        (4, "1", "leader.replication.throttled.rate", "5"),
        (2, "orders", "follower.replication.throttled.replicas", "0:2"),
    ] {
        fake.settings.insert((kind, name.to_owned(), key.to_owned()), value.to_owned());
    }
    let before = fake.throttles();

    let (_, rest) = fake.start_command("topic replicate orders 3 --throttle 2MB/s --batch 1");
    let mut reassigner = rest.expect("it moves");
    for _ in 0..2 {
        assert_ne!(fake.throttles(), before);
        fake.complete_first_move();
        reassigner = reassigner.poll(&mut fake);
    }
    assert_eq!((reassigner.outcome, fake.throttles()), (Some(ReassignmentOutcome::Done), before));
}

#[test]
fn a_plan_moves_nothing_and_a_drain_moves_leaders_before_replica_batches() {
    let mut fake = FakeCluster::new(4, 4);
    let (text, rest) = fake.start_command("drain 1 --dry-run --throttle 1MB/s");
    assert!(
        text.contains("4 new replicas, 16.0 MB to copy")
            && text.contains("orders-3 · replicas 1,2 → 2,"),
        "{text}"
    );
    assert!(rest.is_none() && fake.moving().is_empty() && fake.throttles().is_empty());
    let (_, rest) = fake.start_command("drain 1 --batch 1");
    assert_eq!((fake.moving().len(), rest.expect("three wait").progress().total), (1, 4));
    assert!(fake.partitions.iter().all(|(now, _)| now[0] == 2), "{:?}", fake.partitions);
}

/// The value of a list of throttled replicas of `orders`.
fn throttled_replicas<'a>(fake: &'a FakeCluster, role: &str) -> Option<&'a str> {
    let key = (2, "orders".to_owned(), format!("{role}.replication.throttled.replicas"));
    fake.settings.get(&key).map(String::as_str)
}

#[test]
fn a_repeated_command_waits_for_its_moves_and_sets_the_new_rate() {
    for line in ["drain 2", "topic replicate orders 3", "reassign start orders-0 --to 1,3"] {
        let mut fake = FakeCluster::new(3, 1);
        drop(fake.start_command(&format!("{line} --throttle 20KB/s")));
        let before = fake.partitions.clone();

        let (text, rest) = fake.start_command(&format!("{line} --throttle 1MB/s"));
        assert!(text.contains("1.0 MB/s replaces the 20.0 kB/s"), "{text}");
        assert!(fake.throttles().contains(&"3 follower.replication.throttled.rate=1000000".into()));
        assert_eq!(throttled_replicas(&fake, "follower"), Some("0:3"));
        let reassigner = rest.expect("it waits").poll(&mut fake);
        assert_eq!((&reassigner.outcome, &fake.partitions), (&None, &before));

        fake.complete_first_move();
        assert_eq!(reassigner.poll(&mut fake).outcome, Some(ReassignmentOutcome::Done));
        assert_eq!(fake.throttles(), [""; 0]);
    }
}

#[test]
fn a_drain_fails_for_a_partition_that_moves_elsewhere_also_in_a_later_batch() {
    let mut fake = FakeCluster::new(4, 3);
    fake.start_command("reassign start orders-0 --to 4,2");
    let (reason, rest) = expect_failure(&mut fake, "drain 2 --batch 1");
    assert!(reason.contains("orders-0 is left alone, because it already moves"), "{reason}");

    fake.start_command("reassign start orders-2 --to 4,2");
    fake.partitions[1] = (fake.partitions[1].1.clone().expect("it moves"), None);
    let reassigner = rest.expect("the others move").poll(&mut fake).poll(&mut fake);
    let refused = "Refused: orders-2 has begun to move elsewhere.".to_owned();
    assert_eq!(reassigner.outcome, Some(ReassignmentOutcome::Failed(refused)));
    assert!([0, 2].iter().all(|index| fake.partitions[*index].1 == Some(vec![4, 2])));
}

#[test]
fn a_drain_fails_only_for_a_leader_that_no_move_takes_away() {
    let mut fake = FakeCluster::new(2, 1);
    fake.partitions[0].0 = vec![1];
    let (reason, _) = expect_failure(&mut fake, "drain 1 --leaders");
    assert!(reason.contains("No other replica of orders-0 was elected"), "{reason}");

    let (text, rest) = fake.start_command("drain 1");
    assert!(text.starts_with("Broker 1 still leads 1 partition.") && rest.is_some(), "{text}");
}

#[test]
fn a_move_beside_another_keeps_its_entries_and_ends_by_itself() {
    let mut fake = FakeCluster::new(4, 2);
    drop(fake.start_command("reassign start orders-1 --to 3,2 --throttle 20KB/s"));
    let (_, rest) = fake.start_command("reassign start orders-0 --to 4,2 --throttle 20KB/s");
    assert_eq!(throttled_replicas(&fake, "leader"), Some("0:1,0:2,1:1,1:2"));
    assert_eq!(throttled_replicas(&fake, "follower"), Some("0:4,1:3"));

    fake.complete_first_move();
    let reassigner = rest.expect("it moves").poll(&mut fake);
    assert_eq!((&reassigner.outcome, fake.elections), (&Some(ReassignmentOutcome::Done), 1));
    let notice = reassigner.throttle_notice().expect("throttles stay");
    assert!(notice.contains("still set on brokers 1,2,3,4, topic orders"), "{notice}");
    assert!(!reassigner.is_done());

    fake.complete_first_move();
    assert!(reassigner.poll(&mut fake).is_done());
    assert_eq!((fake.throttles().len(), fake.elections), (0, 1));
}

#[test]
fn cancelling_a_partition_removes_its_entries_and_the_rates_with_the_last() {
    let mut fake = FakeCluster::new(3, 2);
    drop(fake.start_command("topic replicate orders 3 --throttle 20KB/s"));
    let cancel = |fake: &mut FakeCluster, partition: &str| {
        let mut cleanup = fake.start_command(&format!("reassign cancel {partition}")).1;
        while let Some(unfinished) = cleanup.take_if(|cleanup| !cleanup.is_done()) {
            cleanup = Some(unfinished.poll(fake));
        }
    };

    cancel(&mut fake, "orders-0");
    assert_eq!(throttled_replicas(&fake, "leader"), Some("1:1,1:2"));
    assert_eq!((throttled_replicas(&fake, "follower"), fake.throttles().len()), (Some("1:3"), 8));
    cancel(&mut fake, "orders-1");
    assert_eq!(fake.throttles(), [""; 0]);
}

/// Four brokers, of which one has a cordon.
fn cluster_with_cordon(broker: i32, dirs: &[bool]) -> FakeCluster {
    FakeCluster { cordons: [(broker, dirs.to_vec())].into(), ..FakeCluster::new(4, 2) }
}

#[test]
fn a_drain_avoids_a_broker_only_if_it_reports_all_directories_as_cordoned() {
    let plans_for_broker_3 =
        |mut fake: FakeCluster| fake.start_command("drain 2 --dry-run").0.contains("→ 1,3");
    assert!(!plans_for_broker_3(cluster_with_cordon(3, &[true, true])));
    assert!(plans_for_broker_3(cluster_with_cordon(3, &[true, false])));

    let denied = FakeCluster { may_describe_log_dirs: false, ..cluster_with_cordon(3, &[true]) };
    assert!(plans_for_broker_3(denied));

    let mut fake = cluster_with_cordon(3, &[true]);
    let (text, _) = fake.start_command("drain 2");
    assert!(text.ends_with("Broker 3 is cordoned, and gets no new replica."), "{text}");
    assert!(fake.partitions.iter().all(|(_, to)| *to == Some(vec![1, 4])));
}

#[test]
fn a_cordoned_broker_is_drained_in_batches_although_a_new_order_is_refused() {
    let mut fake = cluster_with_cordon(1, &[true]);
    drop(fake.start_command("drain 1 --batch 1"));
    assert_eq!(fake.moving(), [0]);
}

#[test]
fn a_refused_order_of_replicas_is_explained_by_the_cordon() {
    let refusal = |mut fake: FakeCluster| {
        let command = parse_line("drain 1 --leaders").expect("a command");
        match start_command(&command, &mut fake) {
            Some((Reply::Failed { reason, .. }, _)) => reason,
            _ => panic!("it has not failed"),
        }
    };
    let explanation = "broker 2 is cordoned, and Kafka refuses even a new order of replicas";
    let reason = refusal(cluster_with_cordon(2, &[true]));
    assert!(reason.contains(explanation), "{reason}");

    // Only one of the two partitions is refused.
    let mut fake = cluster_with_cordon(2, &[true]);
    fake.partitions[1].0 = vec![1, 3];
    let reason = refusal(fake);
    assert!(reason.contains(explanation) && !reason.contains("has to be in sync"), "{reason}");

    let other = FakeCluster { rejected_partitions: vec![0, 1], ..cluster_with_cordon(4, &[true]) };
    assert!(!refusal(other).contains("cordoned"));
}

#[test]
fn the_time_left_follows_from_how_fast_the_gap_shrinks() {
    // The new replica grows by 1 MB in the second that is measured, and then has 2 MB.
    let summary = |written, options: &str| {
        let mut fake = FakeCluster { written, ..FakeCluster::new(3, 1) };
        drop(fake.start_command(&format!("topic replicate orders 3 {options}")));
        match super::list_ongoing_reassignments(&mut fake).map(Reply::from) {
            Ok(Reply::Done { text, .. }) => {
                text.rsplit_once("to copy · ").expect("an estimate").1.to_owned()
            }
            _ => panic!("failed"),
        }
    };

    assert_eq!(summary(0, ""), "1.0 MB/s · about 2 s left");
    assert_eq!(summary(500_000, "--throttle 1MB/s"), "1.0 MB/s · about 5 s left");
    assert_eq!(
        summary(1_500_000, ""),
        "the gap on broker 3 has not shrunk: 1.5 MB/s are written, and 1.0 MB/s are copied"
    );
    assert_eq!(
        summary(50_000, "--throttle 10kB/s"),
        "broker 3 cannot catch up: its throttle is 10.0 kB/s, and 50.0 kB/s are written",
        "a burst exceeds the throttle"
    );
}
