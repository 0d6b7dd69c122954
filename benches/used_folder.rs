//! Each broker's longest step on a folder with a day of the demo's commits and 1 GB of records:
//! during a start, a kill, a return, a read from the beginning and a search by time. A step lasts
//! until the broker returns to its heartbeats, in real time. The aim is 50 ms, and 150 ms in the
//! debug build. `cargo bench --bench used_folder`, also with `--profile dev`.
//!
//! `USED_FOLDER` names a folder that is filled if it does not exist, and kept. Each run adds
//! 200 MB to it.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "only the core has neither clock nor threads"
)]

use kafkarium_command::{Reply, parse_line};
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, DataDirLocation};
use kafkarium_engine::observe::{EventKind, QuorumRole};
use kafkarium_live::{BrokerOrHostEvent, LiveCluster};
use kafkarium_workload::demo::{CONSUMER_COUNT, GROUP};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::{ClientConfig, Offset, TopicPartitionList};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

const FIRST_PORT: u16 = 31_880;
const TIMEOUT: Duration = Duration::from_mins(5);
/// The demo's two consumers each commit their seven partitions once a second.
const COMMITS: i64 = 200_000;
const COMMITTERS: i64 = 8;
const TOPIC: &str = "history";
const PARTITIONS: i32 = 12;
const RECORD_BYTES: usize = 10_000;
const OLD_RECORDS: usize = 100_000;
/// Only records of the present run are in the audit that follows a kill.
const AUDITED_RECORDS: usize = 20_000;

fn main() {
    let temporary = tempfile::tempdir().expect("a folder");
    let named = std::env::var_os("USED_FOLDER").map(PathBuf::from);
    let folder = named.unwrap_or_else(|| temporary.path().join("cluster"));
    if !folder.exists() {
        let started = Instant::now();
        fill(&folder);
        println!("the folder was filled in {:.0?}", started.elapsed());
    }

    println!("{:<16}{:>8}   longest step of each broker, in ms", "", "time");
    let started = Instant::now();
    let cluster = start(&folder);
    let mut phases = Phases { cluster: &cluster, last_event: 0, started };
    start_demo(&cluster);
    phases.end("start");

    write_records(&cluster, AUDITED_RECORDS);
    phases.end("write");

    for broker in 1..=3 {
        execute(&cluster, &format!("kill {broker}"));
        wait_for(&cluster, "alive = 2");
        wait_for(&cluster, "leaderless = 0");
        wait_for(&cluster, "lost = 0");
        wait_for_commit(&cluster);
        phases.end(&format!("kill {broker}"));

        execute(&cluster, &format!("start {broker}"));
        wait_for(&cluster, "alive = 3");
        wait_for(&cluster, "under-replicated = 0");
        phases.end(&format!("return of {broker}"));
    }

    read_from_beginning(&cluster);
    phases.end("read");
    search_by_time(&cluster);
    phases.end("search by time");
    cluster.shut_down();
}

/// Prints a line for each phase.
struct Phases<'a> {
    cluster: &'a LiveCluster,
    /// The number of the last event of the previous phase.
    last_event: u64,
    started: Instant,
}

impl Phases<'_> {
    fn end(&mut self, name: &str) {
        let steps = self.cluster.take_longest_steps();
        let steps = steps.iter().map(|(id, step)| format!("{id}: {:<5}", step.as_millis()));

        let mut elections = 0;
        let mut fenced = 0;
        for event in self.cluster.events_after(self.last_event).0 {
            self.last_event = event.number;
            match event.kind {
                BrokerOrHostEvent::Broker(EventKind::QuorumRole {
                    to: QuorumRole::Leader, ..
                }) => {
                    elections += 1;
                }
                BrokerOrHostEvent::Broker(EventKind::BrokerFenced { .. }) => fenced += 1,
                _ => {}
            }
        }

        let time = std::mem::replace(&mut self.started, Instant::now()).elapsed();
        let steps: String = steps.collect();
        println!(
            "{name:<16}{:>6.1} s   {steps:<26}new controllers: {elections}, fenced: {fenced}",
            time.as_secs_f64()
        );
    }
}

fn start(folder: &Path) -> LiveCluster {
    let data_location = DataDirLocation::Folder(folder.to_owned());
    // The threads of the cluster that has filled it release the folder a moment after its end.
    let started = Instant::now();
    let data = loop {
        match DataDir::open(&data_location) {
            Ok(data) => break data,
            Err(error) => assert!(started.elapsed() < Duration::from_secs(10), "{error}"),
        }
        thread::sleep(Duration::from_millis(10));
    };

    let options = ClusterOptions { first_port: FIRST_PORT, data_location, ..Default::default() };
    let cluster = LiveCluster::start(options, StartMessages::default(), data).expect("it starts");
    assert_eq!(cluster.wait_ready(TIMEOUT), Ok(()));
    cluster
}

fn start_demo(cluster: &LiveCluster) {
    assert_eq!(cluster.start_demo_load(), None);
    wait_for(cluster, &format!("members {GROUP} = {CONSUMER_COUNT}"));
    wait_for(cluster, &format!("state {GROUP} = stable"));
}

fn fill(folder: &Path) {
    let cluster = start(folder);
    start_demo(&cluster);
    execute(&cluster, "produce stop demo");
    wait_for(&cluster, &format!("members {GROUP} = 0"));

    thread::scope(|scope| {
        for _ in 0..COMMITTERS {
            scope.spawn(|| commit_offsets(&cluster, COMMITS / COMMITTERS));
        }
    });
    execute(&cluster, &format!("topic create {TOPIC} --partitions {PARTITIONS}"));
    write_records(&cluster, OLD_RECORDS);
    cluster.shut_down();
}

/// Commits seven partitions for the demo's group, many times without waiting.
fn commit_offsets(cluster: &LiveCluster, count: i64) {
    let consumer = consumer(cluster);
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_range("orders", 0, 5);
    offsets.add_partition("clicks", 0);
    offsets.set_all_offsets(Offset::Offset(0)).expect("an offset");

    for left in (0..count).rev() {
        let mode = if left % 100 == 0 { CommitMode::Sync } else { CommitMode::Async };
        consumer.commit(&offsets, mode).expect("committed");
    }
}

fn write_records(cluster: &LiveCluster, count: usize) {
    execute(cluster, &format!("produce {TOPIC} --count {count} --size {RECORD_BYTES}"));
}

/// Waits until the coordinator of the demo's group has loaded its commits and accepts new ones.
fn wait_for_commit(cluster: &LiveCluster) {
    let watermarks = consumer(cluster).fetch_watermarks("orders", 0, TIMEOUT);
    let (_, end) = watermarks.expect("a leader");
    wait_for(cluster, &format!("committed {GROUP} orders-0 > {end}"));
}

fn read_from_beginning(cluster: &LiveCluster) {
    let consumer = consumer(cluster);
    consumer.assign(&all_partitions_at(Offset::Beginning)).expect("assigned");
    for _ in 0..OLD_RECORDS {
        consumer.poll(TIMEOUT).expect("in time").expect("a record");
    }
}

/// Searches for times that are spread over the topic's records.
fn search_by_time(cluster: &LiveCluster) {
    let consumer = consumer(cluster);
    consumer.assign(&all_partitions_at(Offset::Beginning)).expect("assigned");
    let oldest = consumer.poll(TIMEOUT).expect("in time").expect("a record");
    let oldest_ms = rdkafka::Message::timestamp(&oldest).to_millis().expect("a timestamp");
    consumer.unassign().expect("unassigned");

    for power in 0..20 {
        let time = Offset::Offset(oldest_ms + (1 << power));
        consumer.offsets_for_times(all_partitions_at(time), TIMEOUT).expect("offsets");
    }
}

fn all_partitions_at(offset: Offset) -> TopicPartitionList {
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_range(TOPIC, 0, PARTITIONS - 1);
    partitions.set_all_offsets(offset).expect("an offset");
    partitions
}

/// A client that commits for the demo's group, but does not join it.
fn consumer(cluster: &LiveCluster) -> BaseConsumer {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", cluster.bootstrap_servers());
    config.set("group.id", GROUP).set("enable.auto.commit", "false");
    config.create().expect("a consumer")
}

fn wait_for(cluster: &LiveCluster, condition: &str) {
    execute(cluster, &format!("wait {condition} --within {}s", TIMEOUT.as_secs()));
}

fn execute(cluster: &LiveCluster, line: &str) {
    if let Reply::Failed { reason, .. } = cluster.execute(parse_line(line).expect("a command")) {
        panic!("`{line}`: {reason}");
    }
}
