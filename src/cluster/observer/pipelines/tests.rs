//! Tests of the graph that follows from the traffic of clients.

use super::client_traffic::{LocalProcess, ObservedClientTraffic};
use super::{GroupTopicLag, PipelineConsumerGroup, PipelineGraphInput, build_pipelines};
use crate::client_counters::{
    ConnectionIdentity, ConnectionTopicTraffic, ConnectionTrafficReport, TopicTrafficDirection,
};
use kafkarium_base::time::Instant;
use kafkarium_command::predicate::PipelinePredicateDirection;
use kafkarium_engine::controller::image::{MetadataImage, TopicImage};
use kafkarium_protocol::ids::{ConnectionId, TopicId};
use kafkarium_view::{
    ApplicationFramework, ClusterTime, PipelineApplication, PipelineEdge, PipelineGraph,
};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use uuid::Uuid;

const TOPICS: [&str; 9] = [
    "orders",
    "big-orders",
    "returns",
    "app-store-changelog",
    "__consumer_offsets",
    "connect-configs",
    "connect-offsets",
    "connect-statuses",
    "__mine",
];
/// The start of the brokers' clock, in milliseconds since 1970 UTC.
const START_MS: i64 = 1_000_000;

fn id_of(topic: &str) -> TopicId {
    let at = TOPICS.iter().position(|known| *known == topic).expect("a known topic");
    TopicId(Uuid::from_u128(at as u128 + 10))
}

fn image() -> MetadataImage {
    let mut image = MetadataImage::default();
    for name in TOPICS {
        let id = id_of(name);
        image.topic_ids.insert(name.to_owned(), id);
        image.topics.insert(
            id,
            Arc::new(TopicImage { name: name.to_owned(), id, partitions: BTreeMap::new() }),
        );
    }
    image
}

/// A client with the rates of its writes and reads, in records a second.
#[derive(Default)]
struct FakeClient {
    id: &'static str,
    transactional_id: &'static str,
    group: &'static str,
    pid: Option<u32>,
    writes: &'static [(&'static str, u64)],
    reads: &'static [(&'static str, u64)],
}

/// The graph after two seconds of traffic.
fn graph_of(clients: &[FakeClient], groups: &[PipelineConsumerGroup]) -> PipelineGraph {
    let mut flows = ObservedClientTraffic::default();
    let mut moment = ClusterTime::default();
    let process = |connection: ConnectionId| {
        let pid = clients[usize::try_from(connection.0).expect("small")].pid?;
        Some(LocalProcess { pid, name: Arc::from(format!("app-{pid}.py")) })
    };
    for tick in 0..=20_u64 {
        let at = Instant::from_millis(tick * 100);
        let account = |(number, client): (usize, &FakeClient)| {
            let flow = |(topic, rate): &(&str, u64), direction, timestamp_ms| {
                let flow = ConnectionTopicTraffic {
                    records: rate / 10,
                    bytes: rate * 10,
                    at: Some(at),
                    timestamp_ms,
                };
                ((id_of(topic), direction), flow)
            };
            // Records are read half a second after they are written.
            let wall_ms = START_MS + i64::try_from(tick * 100).expect("small");
            let reads = client
                .reads
                .iter()
                .map(|read| flow(read, TopicTrafficDirection::Reads, wall_ms - 500));
            let writes = client
                .writes
                .iter()
                .map(|written| flow(written, TopicTrafficDirection::Writes, wall_ms));
            let caller = ConnectionIdentity {
                client_id: Arc::from(client.id),
                software: Arc::from("librdkafka 2"),
                host: Some(Ipv4Addr::LOCALHOST.into()),
                group: Arc::from(client.group),
                transactional_id: Arc::from(client.transactional_id),
                is_read_committed: None,
            };
            ConnectionTrafficReport {
                connection: ConnectionId(number as u64),
                identity: Arc::new(caller),
                flows: reads.chain(writes).collect(),
                pause_ms: 0,
                throttle_ms: 0,
                measured: None,
                first_fetches: Vec::new(),
                read_replicas: Vec::new(),
                writes: None,
                awaits_process: false,
            }
        };
        let accounts: Vec<ConnectionTrafficReport> =
            clients.iter().enumerate().map(account).collect();
        moment = ClusterTime {
            at_ms: at.as_millis(),
            wall_ms: START_MS + i64::try_from(at.as_millis()).expect("small"),
            ..moment
        };
        flows.apply_counts(&accounts, process, &moment, false);
    }
    build_pipelines(&PipelineGraphInput {
        moment,
        flows: &flows,
        image: &image(),
        groups,
        topic: &|_| None,
        samples: 4,
    })
}

#[test]
fn a_client_keeps_its_rate_and_count_when_its_process_is_found() {
    let stream_key = (id_of("orders"), TopicTrafficDirection::Writes);
    let flow = ConnectionTopicTraffic { records: 2, bytes: 20, at: None, timestamp_ms: START_MS };
    let report = ConnectionTrafficReport {
        connection: ConnectionId(1),
        identity: Arc::default(),
        flows: [(stream_key, flow)].into(),
        pause_ms: 0,
        throttle_ms: 0,
        measured: None,
        first_fetches: Vec::new(),
        read_replicas: Vec::new(),
        writes: None,
        awaits_process: false,
    };
    let mut traffic = ObservedClientTraffic::default();
    let mut process = None;

    for tick in 1..=100 {
        let moment = ClusterTime { at_ms: tick * 100, ..ClusterTime::default() };
        if tick == 80 {
            process = Some(LocalProcess { pid: 7, name: Arc::from("shop.py") });
            for _ in 1..tick {
                traffic.assign_process(report.clone(), process.clone(), moment.at_ms);
            }
        }
        traffic.apply_counts(std::slice::from_ref(&report), |_| process.clone(), &moment, false);

        let [(key, client)] = Vec::from_iter(traffic.clients())[..] else { panic!("two clients") };
        let stream = &client.streams[&stream_key];
        assert_eq!((&key.process, stream.record_count()), (&process, 2 * tick));
        assert!(tick < 60 || stream.records_per_s().rounded().abs_diff(20) <= 1, "{stream:?}");
    }
}

fn group(name: &str, clients: &[&str], topics: &[(&str, u64)]) -> PipelineConsumerGroup {
    let member = |client: &&str| (Arc::from(*client), Arc::from("/127.0.0.1"));
    let waiting = |(topic, records): &(&str, u64)| {
        (
            Arc::from(*topic),
            GroupTopicLag {
                records: kafkarium_view::Measured::Current(*records),
                ..GroupTopicLag::default()
            },
        )
    };
    PipelineConsumerGroup {
        name: Arc::from(name),
        members: clients.iter().map(member).collect(),
        topics: topics.iter().map(|(topic, _)| Arc::from(*topic)).collect(),
        waiting: topics.iter().map(waiting).collect(),
        is_requested: false,
    }
}

/// `billing: orders 300 > big-orders 100`.
fn describe(pipelines: &PipelineGraph) -> Vec<String> {
    let edges = |edges: &[PipelineEdge]| -> String {
        let parts = edges
            .iter()
            .map(|edge| format!("{} {}", edge.topic, edge.records_per_s.unwrap_or_default()));
        parts.collect::<Vec<_>>().join(", ")
    };
    let one = |one: &PipelineApplication| {
        format!("{}: {} > {}", one.name, edges(&one.reads), edges(&one.writes))
    };
    pipelines.applications.iter().map(one).collect()
}

#[test]
fn writers_topics_and_groups_are_put_together() {
    let shop = FakeClient { id: "shop", writes: &[("orders", 600)], ..FakeClient::default() };
    let reader = FakeClient { id: "billing-1", reads: &[("orders", 600)], ..FakeClient::default() };
    let found = graph_of(&[shop, reader], &[group("billing", &["billing-1"], &[("orders", 7)])]);
    assert_eq!(describe(&found), ["billing: orders 600 > ", "shop:  > orders 600"]);
    assert_eq!(
        (
            found.applications_accessing(PipelinePredicateDirection::Read, "orders"),
            found.applications_accessing(PipelinePredicateDirection::Write, "orders")
        ),
        (vec!["billing".to_owned()], vec!["shop".to_owned()])
    );
    let billing = found.application("billing").expect("it is there");
    assert_eq!(
        (billing.reads[0].waits.current(), billing.reads[0].age_ms, billing.members),
        (Some(7), Some(500), 1)
    );
    assert_eq!((billing.guessed.as_deref(), found.bottleneck.as_ref()), (None, None));
    assert_eq!(
        found
            .topics
            .iter()
            .map(|topic| (&*topic.name, topic.records_per_s.rounded()))
            .collect::<Vec<_>>(),
        [("orders", 600)]
    );
}

#[test]
fn a_transactional_producer_belongs_to_the_group_whose_offsets_it_commits() {
    let clients = [
        FakeClient { id: "rdkafka", reads: &[("orders", 600)], ..FakeClient::default() },
        FakeClient {
            id: "rdkafka",
            transactional_id: "enrich-1",
            writes: &[("big-orders", 200)],
            ..FakeClient::default()
        },
        // Another connection of the same producer, to the coordinator.
        FakeClient {
            id: "rdkafka",
            transactional_id: "enrich-1",
            group: "enrich",
            ..FakeClient::default()
        },
    ];
    let found = graph_of(&clients, &[group("enrich", &["rdkafka"], &[("orders", 0)])]);
    assert_eq!(describe(&found), ["enrich: orders 600 > big-orders 200"]);
    let enrich = found.application("enrich").expect("it is there");
    assert_eq!((enrich.writes[0].age_ms, enrich.guessed.as_deref()), (Some(500), None));
}

#[test]
fn programs_that_share_a_name_are_distinguished_by_their_traffic() {
    let reader = |pid| FakeClient {
        id: "kafkarium",
        pid,
        reads: &[("orders", 600)],
        ..FakeClient::default()
    };
    let writer = |pid| FakeClient {
        id: "kafkarium",
        pid,
        writes: &[("orders", 600)],
        ..FakeClient::default()
    };
    let billing = || [group("billing", &["kafkarium"], &[("orders", 0)])];
    for pids in [[Some(7), Some(8)], [None, Some(8)], [None, None]] {
        let found = graph_of(&[reader(pids[0]), writer(pids[1])], &billing());
        assert_eq!(
            describe_shared(&found),
            ["billing: orders 600 > ", "kafkarium:  > orders 600"],
            "{pids:?}"
        );
    }
    let clients = [
        FakeClient { id: "app", pid: Some(7), reads: &[("orders", 600)], ..FakeClient::default() },
        FakeClient { id: "app", pid: Some(8), writes: &[("orders", 600)], ..FakeClient::default() },
    ];
    let groups = [group("billing", &["app"], &[("orders", 0)])];
    assert_eq!(
        describe_shared(&graph_of(&clients, &groups)),
        ["app:  > orders 600", "billing: orders 600 > "]
    );
    let both = FakeClient {
        id: "app",
        reads: &[("orders", 600)],
        writes: &[("returns", 10)],
        ..FakeClient::default()
    };
    assert_eq!(
        describe_shared(&graph_of(&[both], &groups)),
        ["billing: orders 600 > returns 10"],
        "it reads and writes"
    );
}

#[test]
fn one_process_is_one_application_and_that_is_a_guess() {
    let clients = [
        FakeClient {
            id: "rdkafka",
            pid: Some(7),
            reads: &[("orders", 600)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "rdkafka",
            pid: Some(7),
            writes: &[("returns", 100)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "rdkafka",
            pid: Some(8),
            writes: &[("orders", 600)],
            ..FakeClient::default()
        },
    ];
    let found = graph_of(&clients, &[group("mail", &["rdkafka"], &[("orders", 0)])]);
    assert_eq!(describe(&found), ["app-8.py:  > orders 600", "mail: orders 600 > returns 100"]);
    let reason =
        found.application("mail").and_then(|one| one.guessed.clone()).expect("it is a guess");
    assert!(reason.contains("one process"), "{reason}");
}

#[test]
fn groups_whose_clients_have_one_name_share_what_it_reads() {
    let clients = [
        FakeClient { id: "rdkafka", reads: &[("orders", 600)], ..FakeClient::default() },
        FakeClient { id: "rdkafka", reads: &[("orders", 600)], ..FakeClient::default() },
    ];
    let groups =
        [group("a", &["rdkafka"], &[("orders", 0)]), group("b", &["rdkafka"], &[("orders", 0)])];
    assert_eq!(describe(&graph_of(&clients, &groups)), ["a: orders 600 > ", "b: orders 600 > "]);
}

#[test]
fn internal_topics_of_streams_belong_to_its_application() {
    const CONSUMER: &str = "app-4c1b2a3d-0e5f-4a6b-8c7d-9e0f1a2b3c4d-StreamThread-1-consumer";
    const PRODUCER: &str = "app-4c1b2a3d-0e5f-4a6b-8c7d-9e0f1a2b3c4d-StreamThread-1-producer";
    const RESTORER: &str =
        "app-4c1b2a3d-0e5f-4a6b-8c7d-9e0f1a2b3c4d-StreamThread-1-restore-consumer";
    let clients = [
        FakeClient { id: CONSUMER, reads: &[("orders", 600)], ..FakeClient::default() },
        FakeClient {
            id: PRODUCER,
            writes: &[("big-orders", 200), ("app-store-changelog", 600)],
            ..FakeClient::default()
        },
        FakeClient { id: RESTORER, reads: &[("app-store-changelog", 0)], ..FakeClient::default() },
    ];
    let found = graph_of(&clients, &[group("app", &[CONSUMER], &[("orders", 0)])]);
    let app = found.application("app").expect("it is there");
    assert_eq!((found.applications.len(), app.kind), (1, ApplicationFramework::Streams));
    let own = |edges: &[PipelineEdge]| {
        edges.iter().filter(|edge| edge.own).map(|edge| edge.topic.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(
        (own(&app.reads), own(&app.writes)),
        (vec!["app-store-changelog".to_owned()], vec!["app-store-changelog".to_owned()])
    );
}

/// The applications that share topics with others, in the format of [`describe`].
fn describe_shared(pipelines: &PipelineGraph) -> Vec<String> {
    let mut shared = pipelines.clone();
    for one in &mut shared.applications {
        one.reads.retain(|edge| !edge.own);
        one.writes.retain(|edge| !edge.own);
    }
    shared.applications.retain(|one| !one.reads.is_empty() || !one.writes.is_empty());
    describe(&shared)
}

#[test]
fn streams_with_client_ids_of_its_own_is_one_application() {
    let clients = [
        FakeClient {
            id: "app-1-StreamThread-1-consumer",
            reads: &[("orders", 600)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "app-1-StreamThread-1-producer",
            writes: &[("big-orders", 200), ("app-store-changelog", 600)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "app-1-StateUpdater-1-restore-consumer",
            reads: &[("app-store-changelog", 0)],
            ..FakeClient::default()
        },
    ];
    let groups = [group("app", &["app-1-StreamThread-1-consumer"], &[("orders", 0)])];
    assert_eq!(describe_shared(&graph_of(&clients, &groups)), ["app: orders 600 > big-orders 200"]);
    assert_eq!(
        describe_shared(&graph_of(&clients[..2], &groups)),
        ["app: orders 600 > big-orders 200"],
        "its state is not read"
    );
}

#[test]
fn a_producer_beside_streams_is_another() {
    let clients = [
        FakeClient {
            id: "app-1-StreamThread-1-consumer",
            pid: Some(7),
            reads: &[("orders", 600)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "shop",
            pid: Some(7),
            writes: &[("orders", 600)],
            ..FakeClient::default()
        },
    ];
    let groups = [group("app", &["app-1-StreamThread-1-consumer"], &[("orders", 0)])];
    assert_eq!(
        describe_shared(&graph_of(&clients, &groups)),
        ["app: orders 600 > ", "shop:  > orders 600"]
    );
}

#[test]
fn internal_topics_of_connect_are_no_edges() {
    let clients = [
        FakeClient {
            id: "connect-configs",
            reads: &[("connect-configs", 0)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "connect-configs-leader",
            writes: &[("connect-configs", 10)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "connect-offsets",
            reads: &[("connect-offsets", 0)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "connect-statuses",
            reads: &[("connect-statuses", 0)],
            writes: &[("connect-statuses", 10)],
            ..FakeClient::default()
        },
        FakeClient {
            id: "connector-producer-pg-0",
            transactional_id: "connect-cluster-pg-0",
            writes: &[("orders", 600), ("connect-offsets", 10)],
            ..FakeClient::default()
        },
    ];
    let found = graph_of(&clients, &[]);
    assert_eq!(describe_shared(&found), ["pg:  > orders 600"]);
    assert_eq!(
        found.application("connect").map(|one| one.kind),
        Some(ApplicationFramework::Connect)
    );
    // The client id alone does not make it a worker.
    assert_eq!(
        describe_shared(&graph_of(&clients[..1], &[])),
        ["connect-configs: connect-configs 0 > "]
    );
}

#[test]
fn flink_is_one_application_wherever_it_runs_and_what_waits_for_it_is_known() {
    let clients = |pid| {
        [
            FakeClient {
                id: "sums-0",
                group: "sums",
                pid,
                reads: &[("orders", 300)],
                ..FakeClient::default()
            },
            FakeClient {
                id: "sums-1",
                group: "sums",
                pid,
                reads: &[("orders", 300)],
                ..FakeClient::default()
            },
            FakeClient {
                id: "producer-totals-0-12",
                transactional_id: "totals-0-12",
                pid,
                writes: &[("returns", 10)],
                ..FakeClient::default()
            },
            FakeClient {
                id: "producer-totals-1-13",
                transactional_id: "totals-1-13",
                pid,
                writes: &[("returns", 10)],
                ..FakeClient::default()
            },
        ]
    };
    let committed =
        PipelineConsumerGroup { topics: BTreeSet::new(), ..group("sums", &[], &[("orders", 70)]) };
    let here = graph_of(&clients(Some(7)), std::slice::from_ref(&committed));
    assert_eq!(describe_shared(&here), ["sums: orders 600 > returns 20"]);
    let sums = here.application("sums").expect("it is there");
    assert_eq!((sums.kind, sums.reads[0].waits.current()), (ApplicationFramework::Flink, Some(70)));
    let elsewhere = graph_of(&clients(None), std::slice::from_ref(&committed));
    assert_eq!(describe_shared(&elsewhere), ["sums: orders 600 > ", "totals:  > returns 20"]);
}

#[test]
fn unnamed_clients_are_not_distinguished_by_numbers() {
    let clients = [
        FakeClient { id: "producer-1", writes: &[("orders", 100)], ..FakeClient::default() },
        FakeClient { id: "producer-2", writes: &[("orders", 100)], ..FakeClient::default() },
        FakeClient {
            id: "rdkafka",
            transactional_id: "shop-7",
            writes: &[("returns", 100)],
            ..FakeClient::default()
        },
    ];
    assert_eq!(
        describe_shared(&graph_of(&clients, &[])),
        ["producer:  > orders 200", "shop:  > returns 100"]
    );
}

#[test]
fn the_application_whose_lag_grows_is_the_bottleneck() {
    let clients = [
        FakeClient { id: "shop", writes: &[("orders", 600)], ..FakeClient::default() },
        FakeClient { id: "slow", reads: &[("orders", 400)], ..FakeClient::default() },
        FakeClient { id: "quick", reads: &[("orders", 600)], ..FakeClient::default() },
    ];
    let mut groups = [
        group("slow", &["slow"], &[("orders", 12_000)]),
        group("quick", &["quick"], &[("orders", 3_000)]),
    ];
    assert_eq!(graph_of(&clients, &groups).bottleneck, None, "rates alone can mislead");

    let [taken, written] = [400, 600].map(kafkarium_view::Rate::per_second);
    let waiting = groups[0].waiting.get_mut("orders").expect("it has a lag");
    waiting.growth = Some(crate::observation::groups::LagRates { taken, written });
    let slow = graph_of(&clients, &groups).bottleneck.expect("one is slow");
    assert_eq!(
        (&*slow.application, &*slow.topic, slow.waits, slow.behind_ms),
        ("slow", "orders", 12_000, 20_000)
    );
    assert_eq!((slow.takes_per_s, slow.offered_per_s), (taken, written));
}

#[test]
fn observers_and_inactive_groups_are_not_shown() {
    let clients = [
        FakeClient { id: "kafkarium", reads: &[("orders", 600)], ..FakeClient::default() },
        FakeClient {
            id: "kafkarium-demo-reader",
            reads: &[("orders", 600)],
            ..FakeClient::default()
        },
        FakeClient { id: "kafkarium-demo", writes: &[("orders", 600)], ..FakeClient::default() },
        FakeClient { id: "x", writes: &[("__consumer_offsets", 600)], ..FakeClient::default() },
    ];
    let inactive = group("gone", &[], &[("orders", 5)]);
    assert_eq!(describe(&graph_of(&clients, &[inactive])), ["demo:  > orders 600"]);
}

#[test]
fn a_program_that_writes_and_reads_one_topic_is_shown() {
    let traffic = &[("__mine", 10)];
    let script = FakeClient {
        id: "rdkafka",
        pid: Some(7),
        reads: traffic,
        writes: traffic,
        ..FakeClient::default()
    };
    let found = graph_of(&[script], &[group("my-app", &["rdkafka"], &[("__mine", 0)])]);
    assert_eq!(describe_shared(&found), ["my-app: __mine 10 > __mine 10"]);
}

#[test]
fn each_topic_is_listed_once_with_the_sum_of_its_writers() {
    let client = |id, pid, writes| FakeClient { id, pid, writes, ..FakeClient::default() };
    let found = graph_of(
        &[
            client("shop", Some(1), &[("orders", 100), ("returns", 20)]),
            client("shop", Some(2), &[("orders", 200), ("big-orders", 50)]),
            client("till", None, &[("orders", 400)]),
            FakeClient { id: "audit", reads: &[("returns", 20)], ..FakeClient::default() },
        ],
        &[],
    );
    assert_eq!(
        describe(&found),
        [
            "audit: returns 20 > ",
            "shop:  > big-orders 50, orders 300, returns 20",
            "till:  > orders 400"
        ]
    );

    let topics = found.topics.iter().map(|topic| format!("{} {}", topic.name, topic.records_per_s));
    assert_eq!(Vec::from_iter(topics), ["big-orders 50", "orders 700", "returns 20"]);
}

#[test]
fn a_topic_belongs_to_an_application_until_another_one_uses_it() {
    let worker = || FakeClient {
        id: "worker",
        reads: &[("orders", 100), ("returns", 10)],
        writes: &[("big-orders", 10), ("returns", 10)],
        ..FakeClient::default()
    };
    let own_topics = |other: FakeClient| {
        let found = graph_of(&[worker(), other], &[]);
        let edges = found.applications.iter().flat_map(|one| one.reads.iter().chain(&one.writes));
        Vec::from_iter(edges.filter(|edge| edge.own).map(|edge| edge.topic.to_string()))
    };
    let other = |reads, writes| FakeClient { id: "shop", reads, writes, ..FakeClient::default() };

    assert_eq!(own_topics(other(&[], &[("orders", 100)])), ["returns", "returns"]);
    assert!(own_topics(other(&[], &[("returns", 10)])).is_empty());
    assert!(own_topics(other(&[("returns", 10)], &[])).is_empty());
}
