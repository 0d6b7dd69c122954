//! Each interface reports the same facts: the same situations on a live cluster, in a simulated
//! one, and on the live one seen by a remote client. The facts are leaders, in-sync replicas,
//! under-replicated and leaderless partitions, and the lag and coordinator of a group. The
//! interfaces are `expect`, `status`, the console's rows and its answers to "why?", HTTP and the
//! metrics. A situation has the same effects on both clusters.

use crate::support::{TIMEOUT, env_number, eventually, start_live_cluster, sweep_size};
use kafkarium_attached::{AttachOptions, AttachedBackend, AttachedCluster};
use kafkarium_command::{Reply, parse_line};
use kafkarium_config::options::ClusterOptions;
use kafkarium_http::HttpServer;
use kafkarium_live::LiveBackend;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_sim::backend::SimConsoleBackend;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_view::cluster_api::ClusterApi;
use kafkarium_view::{
    ConsoleBackend, ExplanationSubject, GroupState, GroupsViewParameters, PartitionName,
    ViewRequest,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Instant;

/// `orders-0` is on brokers 1, 2 and 3, `solo-0` on 3 alone.
const SETUP: [&str; 5] = [
    "topic create orders --assignment 1:2:3",
    "topic create solo --assignment 3",
    "produce orders --value x --count 9",
    "consume orders --group billing --max 5",
    "wait under-replicated = 0 --within 60s",
];

/// What ends every situation.
const RECOVERY: [&str; 4] = [
    "heal",
    "wait alive = 4 --within 60s",
    "wait leaderless = 0 --within 60s",
    "wait under-replicated = 0 --within 60s",
];

/// The count of `status` and `expect`, and of a hosted cluster's HTTP and metrics. Unlike that of
/// the metadata, it has the partitions whose ISR still lists a broker that is down.
const UNDER_REPLICATED_OR_DOWN: &str = "under-replicated or down";

/// A situation: what brings it about, and what is so then.
type Scenario = (&'static str, &'static [&'static str], &'static [&'static str]);

const SCENARIOS: &[Scenario] = &[
    (
        "everybody is there",
        &[],
        &["leader orders-0 != none", "isr orders-0 = 1,2,3", "under-replicated = 0"],
    ),
    ("a follower was killed", &["kill 2"], &["leader orders-0 != none", "isr orders-0 = 1,3"]),
    (
        "a leader was killed",
        &["kill 1"],
        &["leader orders-0 != 1", "leader orders-0 != none", "isr orders-0 = 2,3"],
    ),
    ("the only replica was killed", &["kill 3"], &["leader solo-0 = none", "isr orders-0 = 1,2"]),
    ("a broker was stopped in order", &["stop 2"], &["isr orders-0 = 1,3", "alive = 3"]),
    ("a broker lost its power", &["powerloss 2"], &["isr orders-0 = 1,3", "alive = 3"]),
    ("a broker has an empty disk", &["wipe 2"], &["isr orders-0 = 1,3", "alive = 3"]),
    (
        "a leader is suspended that nobody can replace",
        &["suspend 3"],
        &["leader solo-0 = none", "alive = 3"],
    ),
    (
        "a leader is suspended and replaced",
        &["suspend 1"],
        &["isr orders-0 = 2,3", "leader orders-0 != none"],
    ),
    ("two brokers are suspended", &["suspend 2,3"], &["leader solo-0 = none", "alive = 2"]),
    ("most voters are gone", &["kill 1,2"], &["controller = none", "alive = 2"]),
    (
        "nobody is alive",
        &["kill 1,2,3,4"],
        &["leader orders-0 = none", "leader solo-0 = none", "alive = 0"],
    ),
    ("everybody is suspended", &["suspend 1,2,3,4"], &["leader orders-0 = none", "alive = 0"]),
    ("a broker is back", &["kill 2", "start 2"], &["isr orders-0 = 1,2,3", "alive = 4"]),
    (
        "a broker was restarted in order",
        &["restart 1"],
        &["isr orders-0 = 1,2,3", "leader orders-0 != none"],
    ),
    ("a follower is cut off", &["link cut 2 1,3,4"], &["isr orders-0 = 1,3", "alive = 3"]),
    // If one end is the controller, it fences the other: so neither has the only replica of a
    // partition.
    ("a link is cut", &["link cut 2 4"], &["leaderless = 0"]),
    ("a link is late", &["link delay 1 2 20ms"], &["isr orders-0 = 1,2,3"]),
    ("a link is lossy", &["link lose 2 3 1%"], &["isr orders-0 = 1,2,3"]),
    ("a disk is slow", &["disk slow 2 5ms"], &["isr orders-0 = 1,2,3"]),
    (
        "a disk has failed",
        &["disk fail 2", "produce orders --value x"],
        &["isr orders-0 = 1,3", "alive = 3"],
    ),
    ("a clock is wrong", &["clock skew 2 +1s"], &["isr orders-0 = 1,2,3"]),
    ("a group has more to read", &["produce orders --value x --count 4"], &["lag billing > 4"]),
    ("a group has lost its coordinator", &["kill coordinator of billing"], &["alive = 3"]),
    (
        "a partition moves to who is away",
        &["kill 4", "reassign start solo-0 --to 4"],
        &["replicas solo-0 = 4,3", "leader solo-0 = 3"],
    ),
    (
        "a partition moves and lacks a replica",
        &["kill 2,4", "reassign start orders-0 --to 1,2,4"],
        &["replicas orders-0 = 1,2,4,3", "isr orders-0 = 1,3"],
    ),
    (
        "a move was called off",
        &["kill 3", "reassign start solo-0 --to 3", "reassign cancel solo-0"],
        &["replicas solo-0 = 4", "leader solo-0 = 4"],
    ),
    (
        "a partition has moved",
        &["reassign start solo-0 --to 3"],
        &["replicas solo-0 = 3", "leader solo-0 = 3"],
    ),
    (
        "a topic has more partitions",
        &["topic alter solo --partitions 3"],
        &["leader solo-2 != none"],
    ),
    ("a topic is gone", &["topic delete solo"], &["alive = 4", "leaderless = 0"]),
];

fn execute(api: &dyn ClusterApi, line: &str) -> Reply {
    api.execute(parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}")))
}

/// The value that `expect` reports.
fn observed_value(api: &dyn ClusterApi, what: &str, other: &str) -> String {
    let text = match execute(api, &format!("expect {what} = {other}")) {
        Reply::Done { text, .. } => text,
        Reply::Failed { reason, .. } => reason,
    };
    let (_, values) = text.rsplit_once(" is ").unwrap_or_else(|| panic!("{what}: {text}"));
    // A count is followed by the names of its partitions.
    let values = values.split_once(" (").map_or(values, |(count, _)| count);
    let mut values: Vec<&str> = values.trim_end_matches('.').split(',').collect();
    values.sort_unstable();
    values.join(",")
}

/// A cluster and all its interfaces.
struct ClusterUnderTest {
    name: &'static str,
    /// Its cluster: each one may elect another of two replicas.
    cluster: &'static str,
    api: Arc<dyn ClusterApi>,
    backend: Box<dyn ConsoleBackend + Send>,
    http: HttpServer,
}

impl ClusterUnderTest {
    fn new(
        name: &'static str,
        cluster: &'static str,
        api: Arc<dyn ClusterApi>,
        backend: Box<dyn ConsoleBackend + Send>,
    ) -> ClusterUnderTest {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let http =
            HttpServer::start(vec![listener], None, None, Arc::clone(&api)).expect("a thread");
        ClusterUnderTest { name, cluster, api, backend, http }
    }

    /// The facts that each interface reports.
    fn collect_reports(&mut self) -> BTreeMap<&'static str, BTreeMap<String, String>> {
        BTreeMap::from([
            ("expect", self.by_expect()),
            ("status", self.by_status()),
            ("console", self.by_console()),
            ("why", self.by_explanation()),
            ("http", self.by_http()),
            ("metrics", self.by_metrics()),
        ])
    }

    fn partition_names(&self) -> Vec<String> {
        let partitions = get_json(&self.http.url(), "/partitions");
        let own = partitions
            .as_array()
            .into_iter()
            .flatten()
            .filter(|one| one["topic"] == "orders" || one["topic"] == "solo");
        own.map(|one| format!("{}-{}", text(&one["topic"]), one["partition"])).collect()
    }

    fn by_expect(&self) -> BTreeMap<String, String> {
        let of_partitions = self
            .partition_names()
            .into_iter()
            .flat_map(|name| [format!("leader {name}"), format!("isr {name}")]);
        let counts = ["leaderless", "under-replicated", "alive"].map(str::to_owned);
        let queries: Vec<String> = of_partitions
            .chain(counts)
            .chain(["lag billing", "members billing"].map(str::to_owned))
            .collect();
        // In parallel: a remote client waits for the cluster's response to each.
        let api = &*self.api;
        let mut reported: BTreeMap<String, String> = std::thread::scope(|scope| {
            let queries = queries.iter().map(|what| {
                let is_list = what.starts_with("leader ") || what.starts_with("isr ");
                let other = if is_list { "none" } else { "0" };
                (what, scope.spawn(move || observed_value(api, what, other)))
            });
            let queries: Vec<_> = queries.collect();
            queries
                .into_iter()
                .map(|(what, reported)| (what.clone(), reported.join().expect("it is told")))
                .collect()
        });
        // A group that has no coordinator is not known, and neither is a lag while a partition has
        // no leader.
        let members = reported.remove("members billing").expect("it was asked");
        reported.insert("coordinator".to_owned(), presence(members != "not known"));
        let lag = reported.remove("lag billing").expect("it was asked");
        reported.extend((lag != "not known").then(|| ("lag".to_owned(), lag)));

        // While ISRs are outdated, a remote client has the metadata's count as a lower bound.
        let count = reported.remove("under-replicated").expect("it was asked");
        match count.strip_prefix("at least ").and_then(|rest| rest.split_once(':')) {
            Some((bound, _)) => reported.insert("under-replicated".to_owned(), bound.to_owned()),
            None => reported.insert(UNDER_REPLICATED_OR_DOWN.to_owned(), count),
        };
        reported
    }

    fn by_status(&self) -> BTreeMap<String, String> {
        let Reply::Done { data, .. } = execute(&*self.api, "status") else {
            panic!("{}: no status", self.name)
        };
        let running = data["brokers"]
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(_, state)| *state == "Running");
        let mut reported = BTreeMap::from([("alive".to_owned(), running.count().to_string())]);
        // If no broker answers, it does not report partitions.
        if let Some(partitions) = data["partitions"].as_object() {
            reported.insert("leaderless".to_owned(), partitions["leaderless"].to_string());

            // Without a controller, `status` also counts the dead replicas that the ISRs still
            // list. The count of the metadata is then in a second field.
            let counted = &partitions["under_replicated"];
            let in_metadata = partitions.get("under_replicated_in_metadata").unwrap_or(counted);
            assert!(counted.as_u64() >= in_metadata.as_u64(), "{partitions:?}");
            reported.insert("under-replicated".to_owned(), in_metadata.to_string());
            reported.insert(UNDER_REPLICATED_OR_DOWN.to_owned(), counted.to_string());
        }
        reported
    }

    fn by_console(&mut self) -> BTreeMap<String, String> {
        let groups =
            Some(GroupsViewParameters { row_count: 50, ..GroupsViewParameters::default() });
        let view =
            self.backend.view(&ViewRequest { row_count: 500, groups, ..ViewRequest::default() });
        let mut reported =
            BTreeMap::from([("leaderless".to_owned(), view.totals.no_leader.to_string())]);
        let under_replicated = view.rows.rows.iter().filter(|row| row.is_under_replicated).count();
        reported.insert("under-replicated".to_owned(), under_replicated.to_string());
        for row in view.rows.rows.iter().filter(|row| !row.name.is_internal()) {
            reported.insert(
                format!("leader {}", row.name),
                format_ids(row.leader.iter().map(|id| id.0)),
            );
            reported.insert(format!("isr {}", row.name), format_ids(row.isr.iter().map(|id| id.0)));
        }
        let billing =
            view.groups.iter().flat_map(|groups| &groups.rows).find(|row| &*row.name == "billing");
        reported.extend(billing.map(|row| {
            ("coordinator".to_owned(), presence(row.state != GroupState::NoCoordinator))
        }));
        reported.extend(
            billing
                .and_then(|row| row.lag.current())
                .map(|lag| ("lag".to_owned(), lag.to_string())),
        );
        reported
    }

    /// What the questions say that "why?" answers.
    fn by_explanation(&mut self) -> BTreeMap<String, String> {
        let mut question = |about| {
            let view =
                self.backend.view(&ViewRequest { explain: Some(about), ..ViewRequest::default() });
            view.explanation.as_ref().map(|why| why.question.clone()).unwrap_or_default()
        };
        let mut reported = BTreeMap::new();
        for (topic, number) in [("orders", 0), ("solo", 0)] {
            let name = PartitionName::new(topic, number);
            let title = question(ExplanationSubject::Partition(name.clone()));
            let leader = title
                .strip_prefix("Why does ")
                .and_then(|rest| rest.strip_suffix(&format!(" lead {name}?")));
            let has_none = title == format!("Why does {name} have no leader?");
            let leader = leader.or(has_none.then_some("none"));
            reported.extend(leader.map(|leader| (format!("leader {name}"), leader.to_owned())));
        }
        let title = question(ExplanationSubject::Group(Arc::from("billing")));
        // The question about a lag takes precedence, with or without a coordinator.
        let shows_state = !title.is_empty() && !title.ends_with(" lag?");
        reported.extend(
            shows_state
                .then(|| ("coordinator".to_owned(), presence(!title.contains("no coordinator")))),
        );
        reported
    }

    /// Which count HTTP and the metrics have. For a remote client it is that of the metadata.
    fn served_under_replicated(&self) -> String {
        if self.name == "attached" { "under-replicated" } else { UNDER_REPLICATED_OR_DOWN }
            .to_owned()
    }

    fn by_http(&self) -> BTreeMap<String, String> {
        let url = self.http.url();
        let mut reported = BTreeMap::new();
        let partitions = get_json(&url, "/partitions");
        let partitions = partitions.as_array().expect("a list");
        let count = |condition: &dyn Fn(&Value) -> bool| {
            partitions.iter().filter(|one| condition(one)).count().to_string()
        };
        reported.insert("leaderless".to_owned(), count(&|one| one["leader"].is_null()));
        reported.insert(
            self.served_under_replicated(),
            count(&|one| one["under_replicated"] == json!(true)),
        );
        for one in partitions.iter().filter(|one| !text(&one["topic"]).starts_with("__")) {
            let name = format!("{}-{}", text(&one["topic"]), one["partition"]);
            let numbers = |value: &Value| {
                format_ids(value.as_array().into_iter().flatten().filter_map(Value::as_i64))
            };
            reported.insert(format!("leader {name}"), format_ids(one["leader"].as_i64()));
            reported.insert(format!("isr {name}"), numbers(&one["isr"]));
        }
        let groups = get_json(&url, "/groups");
        let billing =
            groups.as_array().into_iter().flatten().find(|group| group["name"] == "billing");
        reported.extend(
            billing.map(|group| {
                ("coordinator".to_owned(), presence(group["state"] != "NoCoordinator"))
            }),
        );
        reported.extend(
            billing
                .and_then(|group| group["lag"].as_i64())
                .map(|lag| ("lag".to_owned(), lag.to_string())),
        );
        reported
    }

    /// A metric without a known value is missing.
    fn by_metrics(&self) -> BTreeMap<String, String> {
        let page = http_get(&self.http.url(), "/metrics");
        let samples = |name: &'static str| {
            let lines = page.lines().filter_map(move |line| {
                line.strip_prefix(name)?.strip_prefix('{')?.split_once("} ")
            });
            lines.map(|(labels, value)| (labels.to_owned(), value.to_owned())).collect::<Vec<_>>()
        };
        let mut reported = BTreeMap::new();
        let short = samples("kafka_topic_partition_under_replicated_partition");
        reported.insert(
            self.served_under_replicated(),
            short.iter().filter(|(_, value)| value == "1").count().to_string(),
        );
        let offline = samples("kafka_controller_kafkacontroller_offlinepartitionscount");
        reported.extend(offline.into_iter().map(|(_, value)| ("leaderless".to_owned(), value)));
        for (labels, leader) in samples("kafka_topic_partition_leader") {
            let label = |name: &str| {
                labels
                    .split(',')
                    .find_map(|one| one.strip_prefix(name))
                    .map(|one| one.trim_matches('"'))
            };
            let topic = label("topic=").expect("a topic");
            let partition = label("partition=").expect("a partition");
            if !topic.starts_with("__") {
                reported.insert(format!("leader {topic}-{partition}"), leader);
            }
        }
        reported
    }
}

/// Whether there is one.
fn presence(is_there: bool) -> String {
    if is_there { "some" } else { "none" }.to_owned()
}

/// What programs get.
fn http_get(url: &str, path: &str) -> String {
    let address = url.strip_prefix("http://").expect("an address");
    let mut stream = TcpStream::connect(address).expect("connected");
    write!(stream, "GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n")
        .expect("asked");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("answered");
    let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
    assert!(head.starts_with("HTTP/1.1 200"), "{path}: {head}");
    body.to_owned()
}

fn get_json(url: &str, path: &str) -> Value {
    serde_json::from_str(&http_get(url, path)).expect("JSON")
}

fn text(value: &Value) -> &str {
    value.as_str().expect("text")
}

fn format_ids<T: Debug + Ord>(ids: impl IntoIterator<Item = T>) -> String {
    let mut ids: Vec<T> = ids.into_iter().collect();
    ids.sort_unstable();
    let ids: Vec<String> = ids.iter().map(|id| format!("{id:?}")).collect();
    if ids.is_empty() { "none".to_owned() } else { ids.join(",") }
}

/// The differences between interfaces, a line each.
fn differences(targets: &mut [ClusterUnderTest]) -> Vec<String> {
    let mut values: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
    let reported: Vec<_> = std::thread::scope(|scope| {
        let reported: Vec<_> = targets
            .iter_mut()
            .map(|target| {
                scope.spawn(move || (target.name, target.cluster, target.collect_reports()))
            })
            .collect();
        reported.into_iter().map(|reported| reported.join().expect("it is told")).collect()
    });
    for (name, cluster, reported) in reported {
        for (source, reported) in reported {
            for (what, value) in reported {
                values
                    .entry(format!("{what} of {cluster}"))
                    .or_default()
                    .push((format!("{name} by {source}"), value));
            }
        }
    }
    let differ = values
        .into_iter()
        .filter(|(_, reported)| reported.iter().any(|(_, value)| *value != reported[0].1));
    differ.map(|(what, reported)| format!("{what}: {reported:?}")).collect()
}

fn wait_for_agreement(targets: &mut [ClusterUnderTest], scenario: &str) {
    let started = Instant::now();
    eventually(scenario, || {
        let found = differences(targets);
        assert!(found.is_empty() || started.elapsed() < TIMEOUT, "{scenario}: {found:#?}");
        found.is_empty().then_some(())
    });
}

#[test]
fn all_interfaces_report_the_same_state() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start_live_cluster(
        folder.path(),
        ClusterOptions { brokers: 4, ..ClusterOptions::default() },
    );
    let config =
        ConnectionConfig::plaintext(&cluster.bootstrap_servers(), "test").expect("addresses");
    let options = AttachOptions {
        config,
        name: "lab".to_owned(),
        requests_per_s: 1_000,
        permission: kafkarium_attached::ChangePermission::ReadOnly,
    };
    let outside = AttachedCluster::start_observing(options).expect("threads");
    let world = SimConsoleBackend::open(InteractiveSim::new(SimRun::interactive(1, 4), 1))
        .expect("a thread");
    let mut targets = [
        ClusterUnderTest::new(
            "live",
            "live",
            cluster.api_with_recording(),
            Box::new(LiveBackend::open(&cluster).expect("a thread")),
        ),
        ClusterUnderTest::new("simulated", "simulated", world.api(), Box::new(world)),
        ClusterUnderTest::new(
            "attached",
            "live",
            outside.enable_api(),
            Box::new(AttachedBackend::new(&outside)),
        ),
    ];
    let both = |targets: &[ClusterUnderTest], line: &str| {
        std::thread::scope(|scope| {
            for (name, api) in targets[..2].iter().map(|target| (target.name, &target.api)) {
                scope.spawn(move || {
                    if let Reply::Failed { reason, .. } = execute(&**api, line) {
                        // A broker forwards a request again if the controller changes before its
                        // response.
                        assert!(
                            reason.contains("Topic already has 3 partition(s)"),
                            "{name}: `{line}`: {reason}"
                        );
                    }
                });
            }
        });
    };
    SETUP.iter().for_each(|line| both(&targets, line));
    // All of them take minutes: `scripts/long` has them, `.ci/full` every third.
    let every = usize::try_from(env_number("FACTS_EVERY", sweep_size(9, 3))).expect("small");
    for (name, commands, expectations) in SCENARIOS.iter().skip(every / 2).step_by(every) {
        println!("{name}");
        commands.iter().for_each(|line| both(&targets, line));
        expectations.iter().for_each(|claim| both(&targets, &format!("wait {claim} --within 60s")));
        wait_for_agreement(&mut targets, name);
        RECOVERY.iter().for_each(|line| both(&targets, line));
        // The remote client has to see that, too: while no broker answers, it has older data.
        wait_for_agreement(&mut targets, &format!("after {name}"));
    }
    cluster.shut_down();
}
