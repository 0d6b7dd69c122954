//! The live host with a real client: what is acknowledged is there, whatever happens to one broker.

mod clients;
mod console;
pub mod crash_points;
mod full_disk;
mod large;

use crate::support::{TIMEOUT, eventually, spawn_live_cluster, start_live_cluster, tolerant_settings};
use kafkarium_command::values::ByteSize;
use kafkarium_command::{ConsoleCommandOutcome, Reply, parse_line};
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_engine::observe::EventKind;
use kafkarium_live::{BrokerExitReason, BrokerOrHostEvent, HostHistoryEvent, LiveBackend, LiveCluster};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerState, CapturedMessageEndpoint, ConsoleBackend, NetworkMessageRow, NetworkMessageState,
    NetworkMessagesRequest, ViewRequest,
};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer, ProducerContext, ThreadedProducer};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

fn start(folder: &Path, durability: Durability) -> LiveCluster {
    start_live_cluster(folder, ClusterOptions { durability, ..ClusterOptions::default() })
}

fn execute(cluster: &LiveCluster, line: &str) -> Reply {
    cluster.execute(parse_line(line).expect("a command"))
}

fn execute_ok(cluster: &LiveCluster, line: &str) -> String {
    match execute(cluster, line) {
        Reply::Done { text, .. } => text,
        Reply::Failed { reason, .. } => panic!("`{line}`: {reason}\n{:#?}", cluster.events_after(0).0),
    }
}

fn execute_err(cluster: &LiveCluster, line: &str) -> String {
    match execute(cluster, line) {
        Reply::Failed { reason, .. } => reason,
        Reply::Done { text, .. } => panic!("`{line}` was done: {text}"),
    }
}

#[test]
fn brokers_with_several_log_directories_keep_them() {
    let folder = tempfile::tempdir().expect("a folder");
    let open = |log_dirs| spawn_live_cluster(folder.path(), ClusterOptions { log_dirs, ..ClusterOptions::default() });
    let cluster = open(Some(3)).expect("starts");
    assert_eq!(cluster.wait_ready(TIMEOUT), Ok(()));
    execute_ok(&cluster, "topic create orders --partitions 6");
    produce(&cluster, "orders", 300);
    let before = consume(&cluster, "orders", 6, 300);
    execute_ok(&cluster, "kill 1");
    execute_ok(&cluster, "start 1");
    cluster.shut_down();
    drop(cluster);
    let stores = (2..=3).map(|dir| folder.path().join(format!("broker-1/log-dir-{dir}/store.redb")));
    assert!(stores.into_iter().all(|store| store.exists()));
    let fewer = open(Some(2)).map(|_| ()).expect_err("two would hide the third");
    assert!(fewer.to_string().contains("3 log directories"), "{fewer}");
    let cluster = open(None).expect("starts with all");
    assert_eq!(cluster.wait_ready(TIMEOUT), Ok(()));
    let sorted = |mut read: Vec<(i32, i64, u64)>| {
        read.sort_unstable();
        read
    };
    assert_eq!(sorted(consume(&cluster, "orders", 6, 300)), sorted(before));
}

/// Where every acknowledged record went: number by partition and offset.
#[derive(Default, Clone)]
struct AckLog(Arc<Mutex<Vec<(i32, i64, u64)>>>, Arc<AtomicU64>);

impl rdkafka::ClientContext for AckLog {}

impl ProducerContext for AckLog {
    type DeliveryOpaque = Box<u64>;

    fn delivery(&self, result: &DeliveryResult<'_>, number: Box<u64>) {
        match result {
            Ok(message) => self.0.lock().expect("whole").push((message.partition(), message.offset(), *number)),
            Err(_) => _ = self.1.fetch_add(1, Ordering::Relaxed),
        }
    }
}

fn producer(cluster: &LiveCluster, acked: &AckLog) -> ThreadedProducer<AckLog> {
    ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap_servers())
        .set("acks", "all")
        .set("enable.idempotence", "true")
        .set("linger.ms", "2")
        .set("message.timeout.ms", "60000")
        .set("reconnect.backoff.ms", "20")
        .set("reconnect.backoff.max.ms", "200")
        .create_with_context(acked.clone())
        .expect("a producer")
}

fn produce(cluster: &LiveCluster, topic: &str, count: u64) {
    let acked = AckLog::default();
    let producer = producer(cluster, &acked);
    for n in 0..count {
        let (key, value) = (n.to_string(), n.to_string());
        let record = BaseRecord::with_opaque_to(topic, Box::new(n)).key(&key).payload(&value);
        producer.send(record).map_err(|(error, _)| error).expect("queued");
    }
    producer.flush(TIMEOUT).expect("all acknowledged");
    assert_eq!(acked.0.lock().expect("whole").len() as u64, count);
}

/// Everything in so many partitions: partition, offset, number.
fn consume(cluster: &LiveCluster, topic: &str, partitions: i32, at_least: usize) -> Vec<(i32, i64, u64)> {
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap_servers())
        .set("group.id", "unused")
        .set("enable.auto.commit", "false")
        .set("enable.partition.eof", "true")
        .create()
        .expect("a consumer");
    let mut assignment = rdkafka::TopicPartitionList::new();
    for partition in 0..partitions {
        assignment.add_partition_offset(topic, partition, rdkafka::Offset::Beginning).expect("an offset");
    }
    consumer.assign(&assignment).expect("assigned");
    let until = Instant::now() + TIMEOUT;
    let (mut read, mut ends) = (Vec::new(), std::collections::BTreeSet::new());
    while (read.len() < at_least || ends.len() < usize::try_from(partitions).expect("few")) && Instant::now() < until {
        match consumer.poll(Duration::from_millis(200)) {
            Some(Ok(message)) => {
                let value = std::str::from_utf8(message.payload().expect("a value")).expect("text");
                read.push((message.partition(), message.offset(), value.parse().expect("a number")));
            }
            Some(Err(rdkafka::error::KafkaError::PartitionEOF(partition))) => _ = ends.insert(partition),
            _ => {}
        }
    }
    read
}

#[test]
fn a_real_client_produces_and_consumes_and_the_data_outlive_a_stop() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    produce(&cluster, "orders", 1_000);
    let before = consume(&cluster, "orders", 1, 1_000);
    assert_eq!(before.iter().map(|read| read.2).collect::<Vec<_>>(), (0..1_000).collect::<Vec<_>>());
    cluster.shut_down();
    assert_no_controlled_shutdown(&cluster);
    drop(cluster);

    let cluster = start(folder.path(), Durability::Process);
    assert_eq!(consume(&cluster, "orders", 1, 1_000), before);
    assert_eq!(count_clean_starts(&cluster), 3, "every store was closed cleanly");
}

/// While time is paused no timeout of a broker expires, so a stop that waited for one would never end.
#[test]
fn a_cluster_stops_without_waiting_for_a_timeout() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    execute_ok(&cluster, "produce orders --count 10");
    execute_ok(&cluster, "pause");

    let stop = std::thread::spawn(move || {
        cluster.shut_down();
        assert_no_controlled_shutdown(&cluster);
    });
    eventually("the end of the stop", || stop.is_finished().then_some(()));
    stop.join().expect("no panic");

    assert_eq!(count_clean_starts(&start(folder.path(), Durability::Process)), 3);
}

/// The last brokers have no controller, so their controlled shutdown would last until the host's timeout.
fn assert_no_controlled_shutdown(cluster: &LiveCluster) {
    let events = cluster.events_after(0).0;
    let stopping = events
        .iter()
        .find(|event| matches!(event.kind, BrokerOrHostEvent::Host(HostHistoryEvent::BrokerStopping { .. })));
    assert!(stopping.is_none(), "{stopping:?}");
}

fn count_clean_starts(cluster: &LiveCluster) -> usize {
    let events = cluster.events_after(0).0;
    let clean = events
        .iter()
        .filter(|event| matches!(event.kind, BrokerOrHostEvent::Broker(EventKind::Started { was_clean: true })));
    clean.count()
}

/// One thing after another happens to one broker at a time, under load.
fn run_faults_under_load(durability: Durability, steps: &[&str]) {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), durability);
    execute_ok(&cluster, "topic create ordeal --partitions 3 --replicas 3");
    let acked = AckLog::default();
    let mut sent = 0;
    let producer = producer(&cluster, &acked);
    std::thread::scope(|scope| {
        let faults = scope.spawn(|| {
            for step in steps {
                let before = acked.0.lock().expect("whole").len();
                // Something has to be at stake.
                let has_progress = || acked.0.lock().expect("whole").len() >= before + 100;
                eventually(&format!("acknowledgements before {step}"), || has_progress().then_some(()));
                for line in step.split("; ") {
                    execute_ok(&cluster, line);
                }
                execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
            }
        });
        // The load also ends if a step fails.
        while !faults.is_finished() {
            let n = sent;
            sent += 1;
            let value = n.to_string();
            let record: BaseRecord<'_, str, str, Box<u64>> =
                BaseRecord::with_opaque_to("ordeal", Box::new(n)).payload(value.as_str()).partition((n % 3) as i32);
            producer.send(record).map_err(|(error, _)| error).expect("queued");
            std::thread::park_timeout(Duration::from_micros(500));
        }
    });
    producer.flush(TIMEOUT).expect("all ended");
    assert_eq!(acked.1.load(Ordering::Relaxed), 0, "nothing was given up");
    let mut expected = acked.0.lock().expect("whole").clone();
    assert_eq!(expected.len() as u64, sent);
    let mut read = consume(&cluster, "ordeal", 3, expected.len());
    for partition in 0..3 {
        let numbers: Vec<u64> = read.iter().filter(|read| read.0 == partition).map(|read| read.2).collect();
        assert!(numbers.is_sorted_by(|a, b| a < b), "order and no duplicates in partition {partition}");
    }
    read.sort_unstable();
    expected.sort_unstable();
    let lost: Vec<_> =
        expected.iter().filter(|record| read.binary_search_by_key(&record.2, |r| r.2).is_err()).collect();
    let found: std::collections::BTreeSet<u64> = read.iter().map(|read| read.2).collect();
    assert!(expected.iter().all(|record| found.contains(&record.2)), "lost: {:?}", lost.len());
    assert_eq!(read.len(), expected.len(), "nothing came twice");
}

#[test]
fn a_real_client_writes_through_a_failover_and_reads_every_record_once() {
    run_faults_under_load(
        Durability::Process,
        &["kill leader of ordeal-0; wait under-replicated > 0 --within 60s; start killed"],
    );
}

#[test]
fn nothing_acknowledged_is_lost_when_brokers_die_and_come_back() {
    run_faults_under_load(
        Durability::Process,
        &[
            "kill leader of ordeal-0; start killed",
            "kill controller; start killed",
            "stop 1; start 1",
            "suspend 2; wait under-replicated > 0 --within 60s; resume 2",
            "powerloss 3; wait under-replicated > 0 --within 60s; start 3",
            "link cut 1 2,3; wait under-replicated > 0 --within 60s; heal",
            "kill 2; start 2",
            "restart controller",
        ],
    );
}

#[test]
fn nothing_acknowledged_is_lost_in_memory_and_with_every_write_synced() {
    run_faults_under_load(Durability::Memory, &["kill leader of ordeal-1; start killed", "powerloss 2; start 2"]);
    run_faults_under_load(Durability::Sync, &["kill leader of ordeal-1; start killed", "powerloss 2; start 2"]);
}

/// A batch on a broker's disk goes bad: its reader is refused by the CRC, another replica leads, and the damaged one fetches its log again.
#[test]
fn a_corrupt_batch_is_detected_on_read_and_repaired_from_a_replica() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create bad --partitions 1 --replicas 3");
    for number in 0..5 {
        execute_ok(&cluster, &format!("produce bad --value {number}"));
    }
    // An orderly stop flushes: what a broker reads then comes from its database.
    for id in 1..=3 {
        execute_ok(&cluster, &format!("restart {id}"));
        execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    }
    let leads = |id: &i32| execute(&cluster, &format!("expect leader bad-0 = {id}")).is_success();
    let leader = (1..=3).find(leads).expect("a leader");
    execute_ok(&cluster, &format!("disk corrupt {leader} --partition bad-0 --offset 3"));
    let read = consume(&cluster, "bad", 1, 5);
    assert_eq!(read.iter().map(|read| read.2).collect::<Vec<_>>(), [0, 1, 2, 3, 4], "another replica has it whole");
    let count_events = |is_it: fn(&EventKind) -> bool| {
        let events = cluster.events_after(0).0.into_iter();
        events
            .filter(|event| {
                matches!(&event.kind, BrokerOrHostEvent::Broker(kind) if is_it(kind)) && event.id.broker.0 == leader
            })
            .count()
    };
    assert_eq!(count_events(|kind| matches!(kind, EventKind::LogDamaged { from: 3, until: Some(4), .. })), 1);
    eventually("the repair", || (count_events(|kind| matches!(kind, EventKind::LogRepaired { .. })) > 0).then_some(()));
    execute_ok(&cluster, "expect alive = 3");
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    // What is damaged while its broker is down is found as well.
    execute_ok(&cluster, &format!("stop {leader}"));
    let output = execute_ok(&cluster, &format!("disk corrupt {leader} --partition bad-0 --offset 2"));
    assert!(output.contains("the batch of bad-0 at offset 2 is damaged"), "{output}");
    execute_ok(&cluster, &format!("start {leader}"));
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    let replicas: Vec<String> = (0..3).map(|n| ((leader - 1 + n) % 3 + 1).to_string()).collect();
    execute_ok(&cluster, &format!("reassign start bad-0 --to {}", replicas.join(",")));
    execute_ok(&cluster, "elect preferred bad-0");
    execute_ok(&cluster, &format!("wait leader bad-0 = {leader} --within 60s"));
    assert_eq!(consume(&cluster, "bad", 1, 5).len(), 5);
    assert_eq!(count_events(|kind| matches!(kind, EventKind::LogDamaged { from: 2, until: Some(3), .. })), 1);
    let reason = execute_err(&cluster, &format!("disk corrupt {leader} --partition bad-0 --offset 99"));
    assert!(reason.contains("no such batch"), "{reason}");
    let reason = execute_err(&cluster, "disk corrupt 1 --partition bad-9");
    assert_eq!(reason, "there is no partition bad-9");
}

#[test]
fn reading_missing_partitions_or_offsets_ends_with_a_result() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 2 --replicas 3");
    execute_ok(&cluster, "produce orders --count 10");
    let reason = execute_err(&cluster, "consume orders --partition 7");
    assert!(reason.contains("orders has 2 partitions: there is no 7"), "{reason}");
    assert_eq!(execute_ok(&cluster, "consume orders --from 1000").lines().filter(|line| line.contains('@')).count(), 0);
    execute_ok(&cluster, "topic delete-records orders-0 --before 2");
    let read = execute_ok(&cluster, "consume orders --partition 0 --from 1 --max 1");
    assert!(read.starts_with("orders-0@2 "), "what is older than the first record begins with it: {read}");
}

/// Nobody has asked for the port that it had.
#[test]
fn a_cluster_that_takes_free_ports_takes_others_when_its_own_are_taken() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = || start_live_cluster(folder.path(), ClusterOptions { first_port: 0, ..ClusterOptions::default() });
    let cluster = start();
    let before = cluster.bootstrap_servers();
    cluster.shut_down();
    drop(cluster);
    let taken = before.split(',').nth(1).expect("the second's");
    // A child process of another test has a copy of each socket until it executes its program.
    let _holder = eventually("the port is free", || std::net::TcpListener::bind(taken).ok());
    let after = start().bootstrap_servers();
    let same = before.split(',').zip(after.split(',')).map(|(before, after)| before == after);
    assert_eq!(same.collect::<Vec<_>>(), [true, false, true]);
}

/// Whoever deletes a topic wants its records gone: they are no loss, and the load that wrote them does not bring it back.
#[test]
fn a_deleted_topic_takes_its_load_with_it_and_loses_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create short --partitions 2 --replicas 3");
    execute_ok(&cluster, "produce short --rate 200/s");
    let backend = &mut LiveBackend::open(&cluster).expect("a port");
    let acked =
        |backend: &mut LiveBackend| backend.view(&ViewRequest::default()).ledger.map_or(0, |ledger| ledger.acked);
    eventually("acknowledgements", || (acked(backend) >= 100).then_some(()));
    execute_ok(&cluster, "topic delete short");
    // Whatever was under way has ended when another load has been read.
    execute_ok(&cluster, "topic create other --partitions 1 --replicas 3");
    let before = acked(backend);
    execute_ok(&cluster, "produce other --rate 200/s");
    eventually("acknowledgements of the other load", || (acked(backend) >= before + 200).then_some(()));
    assert_eq!(execute_ok(&cluster, "expect lost = 0"), "lost is 0.");
    assert!(!execute_ok(&cluster, "topic list").contains("short"));
}

#[test]
fn commands_report_their_effect_or_their_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    assert_eq!(execute_ok(&cluster, "kill 2"), "Broker 2 is dead.");
    assert_eq!(execute_err(&cluster, "kill 2"), "broker 2 does not run");
    assert_eq!(execute_err(&cluster, "kill 7"), "there is no broker 7");
    assert!(execute_ok(&cluster, "undo").contains("Broker 2 is up."));
    assert_eq!(execute_ok(&cluster, "wait alive = 3 --within 60s"), "alive is 3.");
    assert_eq!(execute_err(&cluster, "undo"), "there is nothing to undo");
    execute_ok(&cluster, "link cut 1 2");
    execute_ok(&cluster, "kill 3");
    execute_ok(&cluster, "start killed");
    assert!(execute_ok(&cluster, "undo").starts_with("`link heal 1 2`"), "the other was taken back by hand");
    execute_ok(&cluster, "link cut 1 2");
    execute_ok(&cluster, "disk slow 3 5ms");
    execute_ok(&cluster, "clock skew 1 +5s");
    assert_eq!(execute_ok(&cluster, "expect faults = 3"), "faults is 3.");
    execute_ok(&cluster, "undo");
    assert_eq!(execute_ok(&cluster, "expect faults = 2"), "faults is 2.");
    execute_ok(&cluster, "heal");
    assert_eq!(execute_ok(&cluster, "expect faults = 0"), "faults is 0.");
    // If broker 1 or 2 is the controller, the cut may have fenced the other.
    execute_ok(&cluster, "wait alive = 3 --within 60s");
    execute_ok(&cluster, "pause");
    assert!(execute_err(&cluster, "topic create late").contains("paused"));
    execute_ok(&cluster, "run");
    execute_ok(&cluster, "topic create mine --partitions 2");
    let output = execute_ok(&cluster, "produce mine --value hello --partition 1");
    assert_eq!(output, "Sent 1 record to mine-1 at offset 0");
    assert!(execute_ok(&cluster, "consume mine").contains("mine-1@0 hello"));
    assert_eq!(execute_ok(&cluster, "broker add"), "Broker 4 is up.");
    assert!(execute_err(&cluster, "broker remove 1").contains("votes"));
    assert_eq!(execute_ok(&cluster, "broker remove 4"), "Broker 4 is no longer part of the cluster.");
    assert_eq!(cluster.bootstrap_servers().split(',').count(), 3);
}

/// An isolated broker answers clients with old metadata; the host reports the present state.
#[test]
fn describe_ignores_the_stale_metadata_of_an_isolated_broker() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    execute_ok(&cluster, "link cut 1 2,3");
    execute_ok(&cluster, "wait isr orders-0 = 2,3 --within 60s");
    let output = execute_ok(&cluster, "topic describe orders");
    assert!(output.contains("isr 2,3") || output.contains("isr 3,2"), "{output}");
    assert!(execute_ok(&cluster, "quorum describe").contains("leader"));
}

/// Without a controller, `controller` means the next one.
#[test]
fn the_next_controller_is_waited_for() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    for _ in 0..2 {
        let first = execute_ok(&cluster, "kill controller");
        let second = execute_ok(&cluster, "suspend controller");
        assert_ne!(first[..8], second[..8], "another one: {first} {second}");
        execute_ok(&cluster, "heal");
        execute_ok(&cluster, "kill leader of orders-0");
        execute_ok(&cluster, "restart leader of orders-0");
        execute_ok(&cluster, "heal");
        execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    }
    assert_eq!(execute_err(&cluster, "kill leader of orders-7"), "there is no partition orders-7");
}

#[test]
fn a_full_disk_takes_its_broker_down_and_no_other() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 3 --replicas 3");
    execute_ok(&cluster, "disk full 2");
    produce(&cluster, "orders", 50);
    execute_ok(&cluster, "wait alive = 2 --within 60s");
    let crashed = cluster.events_after(0).0.into_iter().any(|event| {
        matches!(
            event.kind,
            BrokerOrHostEvent::Host(HostHistoryEvent::BrokerEnded {
                broker: BrokerId(2),
                reason: BrokerExitReason::Crashed { .. }
            })
        )
    });
    assert!(crashed, "and it says so");
    execute_ok(&cluster, "heal");
    execute_ok(&cluster, "wait alive = 3 --within 60s");
    assert_eq!(consume(&cluster, "orders", 3, 50).len(), 50);
}

#[test]
fn a_failing_disk_takes_its_broker_down_until_it_is_healed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 3 --replicas 3");
    produce(&cluster, "orders", 20);
    execute_ok(&cluster, "disk fail 3");
    execute_ok(&cluster, "wait alive = 2 --within 60s");
    produce(&cluster, "orders", 30);
    execute_ok(&cluster, "undo");
    execute_ok(&cluster, "start 3");
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    assert_eq!(consume(&cluster, "orders", 3, 50).len(), 50);
}

#[test]
fn a_memory_limit_lets_the_oldest_records_go_and_the_newest_in() {
    let folder = tempfile::tempdir().expect("a folder");
    let memory_limit = Some(ByteSize(6 << 20));
    let options = ClusterOptions { durability: Durability::Memory, memory_limit, ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    // Four times what each broker may hold.
    execute_ok(&cluster, "produce orders --count 800 --size 10KiB");
    let first = execute_ok(&cluster, "consume orders --max 1");
    assert!(!first.starts_with("orders-0@0 "), "the oldest are gone: {}", &first[..20]);
    assert!(execute_ok(&cluster, "consume orders --from -1 --partition 0").starts_with("orders-0@799 "));
}

#[test]
fn members_that_stay_are_stopped_killed_paused_and_slowed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 4 --replicas 3");
    execute_ok(&cluster, "produce orders --rate 100/s");
    execute_ok(&cluster, "consume orders --group app --name one --session-timeout 2s");
    execute_ok(&cluster, "consume orders --group app --name two --session-timeout 2s");
    execute_ok(&cluster, "wait members app = 2 --within 60s");
    execute_ok(&cluster, "wait state app = stable --within 60s");
    execute_ok(&cluster, "wait committed app orders-0 > 0 --within 60s");
    execute_ok(&cluster, "consume slow one 1/s");
    execute_ok(&cluster, "wait lag app > 200 --within 60s");
    execute_ok(&cluster, "consume resume one");
    execute_ok(&cluster, "wait lag app < 200 --within 60s");
    execute_ok(&cluster, "consume pause two");
    execute_ok(&cluster, "wait members app = 1 --within 60s");
    execute_ok(&cluster, "consume resume two");
    execute_ok(&cluster, "wait members app = 2 --within 60s");
    execute_ok(&cluster, "consume kill two");
    execute_ok(&cluster, "wait members app = 1 --within 60s");
    assert_eq!(execute_ok(&cluster, "consume stop"), "stopped one");
    execute_ok(&cluster, "wait state app = empty --within 60s");
}

#[test]
fn slow_disks_on_all_brokers_do_not_shrink_the_isr() {
    let folder = tempfile::tempdir().expect("a folder");
    // Whether a slow disk counts as a slow follower is the question, and not how busy this machine is.
    let options = ClusterOptions { settings: tolerant_settings(3), ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);
    execute_ok(&cluster, "topic create orders --partitions 3 --replicas 3");
    execute_ok(&cluster, "disk slow 1,2,3 100ms");
    execute_ok(&cluster, "produce orders --count 120 --size 900KiB");
    execute_ok(&cluster, "heal");
    assert_eq!(execute_ok(&cluster, "wait under-replicated = 0 --within 60s"), "under-replicated is 0.");
    let shrunk = |kind: &BrokerOrHostEvent| {
        matches!(kind, BrokerOrHostEvent::Broker(EventKind::IsrChanged { shrunk: true, .. }))
    };
    assert!(!cluster.events_after(0).0.iter().any(|event| shrunk(&event.kind)), "no follower fell behind");
}

#[test]
fn a_replaced_disk_fills_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    produce(&cluster, "orders", 500);
    execute_ok(&cluster, "wipe 3");
    execute_ok(&cluster, "start 3");
    execute_ok(&cluster, "wait isr orders-0 = 1,2,3 --within 60s");
    assert_eq!(consume(&cluster, "orders", 1, 500).len(), 500);
    let reason = execute_err(&cluster, "wipe 1,2");
    assert!(reason.contains("left on 1 of 3 voters, and 2 must have it"), "{reason}");
    execute_ok(&cluster, "expect alive = 3");
    // Each in its turn, once the quorum has taken the last one in.
    for id in [1, 2, 3] {
        eventually("the one before it votes", || execute(&cluster, &format!("wipe {id}")).is_success().then_some(()));
        execute_ok(&cluster, &format!("start {id}"));
        execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    }
    assert_eq!(consume(&cluster, "orders", 1, 500).len(), 500);
}

/// Asks for the versions of the APIs, under a number.
fn send_api_versions(stream: &mut TcpStream, number: u8) {
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, number, 0xFF, 0xFF]).expect("written");
}

/// The number of the next answer, if there is one within `limit`.
fn read_correlation_id(stream: &mut TcpStream, limit: Duration) -> Option<u8> {
    stream.set_read_timeout(Some(limit)).expect("set");
    let mut head = [0; 4];
    match stream.read_exact(&mut head) {
        Err(error) if matches!(error.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut) => None,
        outcome => {
            outcome.expect("neither closed nor reset");
            let mut rest = vec![0; u32::from_be_bytes(head) as usize];
            stream.read_exact(&mut rest).expect("the whole of it");
            Some(rest[3])
        }
    }
}

/// A cut link is silent, keeps its connections, and continues when it is healed; a slow one keeps the order.
#[test]
fn a_link_to_clients_has_its_faults() {
    const SILENCE: Duration = Duration::from_millis(300);
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let servers = cluster.bootstrap_servers();
    let mut connections: Vec<TcpStream> =
        servers.split(',').map(|address| TcpStream::connect(address).expect("connects")).collect();
    let [first, second, ..] = &mut connections[..] else { panic!("three brokers") };
    send_api_versions(first, 1);
    assert_eq!(read_correlation_id(first, TIMEOUT), Some(1));
    for (number, line) in [(2, "link cut 1 clients"), (3, "link cut 1>clients"), (4, "link hold clients to 1")] {
        execute_ok(&cluster, line);
        send_api_versions(first, number);
        assert_eq!(read_correlation_id(first, SILENCE), None, "{line}");
        send_api_versions(second, number);
        assert_eq!(read_correlation_id(second, TIMEOUT), Some(number), "the others are served");
        assert!(execute(&cluster, "expect faults = 1").is_success(), "{line}");
        execute_ok(&cluster, if number == 4 { "link release clients to 1" } else { "undo" });
        assert_eq!(read_correlation_id(first, TIMEOUT), Some(number), "{line}");
    }
    execute_ok(&cluster, "link delay 1 clients 120ms --jitter 30ms");
    let started = Instant::now();
    (5..9).for_each(|number| send_api_versions(first, number));
    assert_eq!((5..9).map(|_| read_correlation_id(first, TIMEOUT)).collect::<Vec<_>>(), [5, 6, 7, 8].map(Some));
    let late = started.elapsed();
    assert!(late >= Duration::from_millis(240), "there and back: {late:?}");
    execute_ok(&cluster, "link heal 1 clients");
    execute_ok(&cluster, "link throttle clients to 1 100B/s");
    let started = Instant::now();
    (9..12).for_each(|number| send_api_versions(first, number));
    // What was under way stays so, and what comes after it stays behind it.
    assert_eq!(read_correlation_id(first, TIMEOUT), Some(9));
    execute_ok(&cluster, "heal");
    send_api_versions(first, 12);
    assert_eq!((10..13).map(|_| read_correlation_id(first, TIMEOUT)).collect::<Vec<_>>(), [10, 11, 12].map(Some));
    assert!(started.elapsed() >= Duration::from_millis(250), "thrice ten bytes at 100 a second");
    assert_eq!(execute_ok(&cluster, "expect faults = 0"), "faults is 0.");
}

/// If a client does not read responses, its requests wait, instead of filling the memory.
#[test]
fn a_client_that_does_not_read_is_not_read_from() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let address = cluster.bootstrap_servers().split(',').next().expect("one").to_owned();
    let mut stream = TcpStream::connect(&address).expect("connects");
    stream.set_write_timeout(Some(Duration::from_secs(1))).expect("set");
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    let requests = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xFF, 0xFF].repeat(1_000);
    let mut written = 0;
    while let Ok(count) = stream.write(&requests[written % requests.len()..]) {
        written += count;
        assert!(written < 40_000_000, "more and more is read");
    }
    let mut responses = vec![0; 1024 * 1024];
    stream.set_write_timeout(Some(Duration::from_millis(10))).expect("set");
    while stream.write(&requests[written % requests.len()..]).is_err() {
        stream.read_exact(&mut responses).expect("what was asked is answered, and it goes on");
    }
}

#[test]
fn a_broker_may_be_restarted_by_two_at_once_and_two_be_added() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let steps = || ["restart 1", "restart 1", "restart 1", "broker add"].map(|line| drop(execute(&cluster, line)));
    std::thread::scope(|scope| (0..2).for_each(|_| drop(scope.spawn(steps))));
    execute_ok(&cluster, "wait alive = 5 --within 60s");
    assert!(execute_err(&cluster, "disk full 1").contains("no disk"), "nothing would come of it");
}

#[test]
fn a_cluster_that_was_stopped_comes_back_with_its_leaders_where_they_belong() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --assignment 1:2:3,2:3:1,3:1:2");
    cluster.shut_down();
    drop(cluster);
    let cluster = start(folder.path(), Durability::Process);
    cluster.spawn_preferred_leader_restore();
    for (partition, leader) in [1, 2, 3].into_iter().enumerate() {
        execute_ok(&cluster, &format!("wait leader orders-{partition} = {leader} --within 60s"));
    }
}

/// Who leads after a broker was away is for the user to see, even right after the start.
#[test]
fn a_broker_killed_right_after_the_start_does_not_get_its_leaders_back() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    // The restore waits while a replica is out of sync. Broker 4 is no voter, so the quorum survives the second kill.
    execute_ok(&cluster, "broker add");
    execute_ok(&cluster, "topic create orders --assignment 1:2:4");
    execute_ok(&cluster, "kill 4");
    execute_ok(&cluster, "wait isr orders-0 = 1,2 --within 60s");
    let restore = cluster.spawn_preferred_leader_restore().expect("a thread");
    execute_ok(&cluster, "kill 1");
    execute_ok(&cluster, "wait leader orders-0 = 2 --within 60s");
    execute_ok(&cluster, "start 1");
    execute_ok(&cluster, "start 4");
    execute_ok(&cluster, "wait isr orders-0 = 1,2,4 --within 60s");

    // A restore that had not given up would now elect broker 1, and end after that.
    restore.join().expect("no panic");
    execute_ok(&cluster, "expect leader orders-0 = 2");
}

/// A start that ran into its timeout would report a broker that is still fenced, and not the crash.
#[test]
fn a_broker_that_cannot_open_its_store_is_reported_at_once() {
    let folder = tempfile::tempdir().expect("a folder");
    start(folder.path(), Durability::Process).shut_down();
    let database = folder.path().join("broker-2/store.redb");
    std::fs::remove_file(&database).and_then(|()| std::fs::create_dir(&database)).expect("a folder in its place");
    let cluster = spawn_live_cluster(folder.path(), ClusterOptions::default()).expect("starts");
    let error = cluster.wait_ready(TIMEOUT).expect_err("broker 2 has no store");
    assert!(error.is_final && error.reason.contains("broker 2 crashed: "), "{error}");
    let ended = |kind: &BrokerOrHostEvent| {
        matches!(kind, BrokerOrHostEvent::Host(HostHistoryEvent::BrokerEnded { broker: BrokerId(2), .. }))
    };
    assert!(cluster.events_after(0).0.iter().any(|event| ended(&event.kind)));
    // A manual start reports the same, until the broker has a new disk.
    let reason = execute_err(&cluster, "start 2");
    assert!(reason.starts_with("broker 2 crashed: "), "{reason}");
    execute_ok(&cluster, "wipe 2");
    execute_ok(&cluster, "start 2");
}

/// ApiVersions version 0, answered.
fn assert_api_versions(stream: &mut TcpStream) {
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 9, 0xFF, 0xFF]).expect("written");
    let mut head = [0; 4];
    stream.read_exact(&mut head).expect("an answer");
    let mut rest = vec![0; u32::from_be_bytes(head) as usize];
    stream.read_exact(&mut rest).expect("all of it");
    assert_eq!(rest[..6], [0, 0, 0, 9, 0, 0]);
}

#[test]
fn a_large_frame_that_never_arrives_blocks_no_other_client() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let address = cluster.bootstrap_servers().split(',').next().expect("one").to_owned();
    let connect = || TcpStream::connect(&address).expect("connects");
    let mut known = connect();
    assert_api_versions(&mut known);
    let claims: Vec<TcpStream> = (0..3)
        .map(|_| {
            let mut stream = connect();
            // Behind a request that is answered, so that it has been read when the answer is there.
            assert_api_versions(&mut stream);
            stream.write_all(&(64_u32 << 20).to_be_bytes()).expect("written");
            stream
        })
        .collect();
    for _ in 0..50 {
        assert_api_versions(&mut known);
        assert_api_versions(&mut connect());
    }
    drop(claims);
}

#[test]
fn hostile_frames_cost_their_own_connection() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let address = cluster.bootstrap_servers().split(',').next().expect("one").to_owned();
    let hostile: [&[u8]; 4] = [
        &[0xFF, 0xFF, 0xFF, 0xFF],
        &[0x7F, 0xFF, 0xFF, 0xFF],
        // Metadata version 0 with more topics than there are bytes.
        &[0, 0, 0, 14, 0, 3, 0, 0, 0, 0, 0, 1, 0xFF, 0xFF, 0x7F, 0xFF, 0xFF, 0xFF],
        b"GET / HTTP/1.1\r\n\r\n",
    ];
    for bytes in hostile {
        let mut stream = TcpStream::connect(&address).expect("connects");
        stream.set_read_timeout(Some(TIMEOUT)).expect("set");
        stream.write_all(bytes).expect("written");
        // Closed, with or without a reset.
        assert!(!matches!(stream.read(&mut [0; 16]), Ok(1..)), "{bytes:?}");
    }
    // ApiVersions with an unknown version gets a response.
    let mut stream = TcpStream::connect(&address).expect("connects");
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 99, 0, 0, 0, 9, 0xFF, 0xFF]).expect("written");
    let mut head = [0; 10];
    stream.read_exact(&mut head).expect("an answer");
    assert_eq!(head[4..], [0, 0, 0, 9, 0, 35], "UNSUPPORTED_VERSION");
    let events = cluster.events_after(0).0;
    let refused = events
        .iter()
        .filter(|event| matches!(event.kind, BrokerOrHostEvent::Host(HostHistoryEvent::ClientRefused { .. })));
    assert_eq!(refused.count(), hostile.len());
    produce(&cluster, "orders", 10);
}
