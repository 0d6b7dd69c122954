//! Commands, a real client and faults under load, for a cluster in this process.

use super::{TIMEOUT, eventually, start_live_cluster};
use kafkarium_command::{Reply, parse_line};
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_live::LiveCluster;
use parking_lot::Mutex;
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer, ProducerContext, ThreadedProducer};
use serde_json::Value;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

pub fn start(folder: &Path, durability: Durability) -> LiveCluster {
    start_live_cluster(folder, ClusterOptions { durability, ..ClusterOptions::default() })
}

pub fn execute(cluster: &LiveCluster, line: &str) -> Reply {
    cluster.execute(parse_line(line).expect("a command"))
}

pub fn execute_ok(cluster: &LiveCluster, line: &str) -> String {
    match execute(cluster, line) {
        Reply::Done { text, .. } => text,
        Reply::Failed { reason, .. } => {
            panic!("`{line}`: {reason}\n{:#?}", cluster.events_after(0).0)
        }
    }
}

pub fn execute_err(cluster: &LiveCluster, line: &str) -> String {
    match execute(cluster, line) {
        Reply::Failed { reason, .. } => reason,
        Reply::Done { text, .. } => panic!("`{line}` was done: {text}"),
    }
}

/// What became of the records of a producer.
#[derive(Default, Clone)]
pub struct AckLog {
    /// The partition, offset and number of each acknowledged record.
    pub records: Arc<Mutex<Vec<(i32, i64, u64)>>>,
    pub failed_count: Arc<AtomicU64>,
}

impl rdkafka::ClientContext for AckLog {}

impl ProducerContext for AckLog {
    type DeliveryOpaque = Box<u64>;

    fn delivery(&self, result: &DeliveryResult<'_>, number: Box<u64>) {
        match result {
            Ok(message) => {
                self.records.lock().push((message.partition(), message.offset(), *number))
            }
            Err(_) => _ = self.failed_count.fetch_add(1, Ordering::Relaxed),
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

pub fn produce(cluster: &LiveCluster, topic: &str, count: u64) {
    let acked = AckLog::default();
    let producer = producer(cluster, &acked);
    for n in 0..count {
        let key = n.to_string();
        let value = n.to_string();
        let record = BaseRecord::with_opaque_to(topic, Box::new(n)).key(&key).payload(&value);
        producer.send(record).map_err(|(error, _)| error).expect("queued");
    }
    producer.flush(TIMEOUT).expect("all acknowledged");
    assert_eq!(acked.records.lock().len() as u64, count);
}

/// Everything in so many partitions: partition, offset, number.
pub fn consume(
    cluster: &LiveCluster,
    topic: &str,
    partitions: i32,
    at_least: usize,
) -> Vec<(i32, i64, u64)> {
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap_servers())
        .set("group.id", "unused")
        .set("enable.auto.commit", "false")
        .set("enable.partition.eof", "true")
        .create()
        .expect("a consumer");
    let mut assignment = rdkafka::TopicPartitionList::new();
    for partition in 0..partitions {
        assignment
            .add_partition_offset(topic, partition, rdkafka::Offset::Beginning)
            .expect("an offset");
    }
    consumer.assign(&assignment).expect("assigned");
    let until = Instant::now() + TIMEOUT;
    let mut read = Vec::new();
    let mut ends = std::collections::BTreeSet::new();
    while (read.len() < at_least || ends.len() < usize::try_from(partitions).expect("few"))
        && Instant::now() < until
    {
        match consumer.poll(Duration::from_millis(200)) {
            Some(Ok(message)) => {
                let value = std::str::from_utf8(message.payload().expect("a value")).expect("text");
                read.push((
                    message.partition(),
                    message.offset(),
                    value.parse().expect("a number"),
                ));
            }
            Some(Err(rdkafka::error::KafkaError::PartitionEOF(partition))) => {
                _ = ends.insert(partition)
            }
            _ => {}
        }
    }
    read
}

/// One thing after another happens to one broker at a time, under load.
pub fn run_faults_under_load(durability: Durability, steps: &[&str]) {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), durability);
    execute_ok(&cluster, "topic create ordeal --partitions 3 --replicas 3");
    let acked = AckLog::default();
    let mut sent = 0;
    let producer = producer(&cluster, &acked);
    std::thread::scope(|scope| {
        let faults = scope.spawn(|| {
            for step in steps {
                let before = acked.records.lock().len();
                // Something has to be at stake.
                let has_progress = || acked.records.lock().len() >= before + 100;
                eventually(&format!("acknowledgements before {step}"), || {
                    has_progress().then_some(())
                });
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
                BaseRecord::with_opaque_to("ordeal", Box::new(n))
                    .payload(value.as_str())
                    .partition((n % 3) as i32);
            producer.send(record).map_err(|(error, _)| error).expect("queued");
            std::thread::park_timeout(Duration::from_micros(500));
        }
    });
    producer.flush(TIMEOUT).expect("all ended");
    assert_eq!(acked.failed_count.load(Ordering::Relaxed), 0, "nothing was given up");
    let mut expected = acked.records.lock().clone();
    assert_eq!(expected.len() as u64, sent);
    let mut read = consume(&cluster, "ordeal", 3, expected.len());
    for partition in 0..3 {
        let numbers: Vec<u64> =
            read.iter().filter(|read| read.0 == partition).map(|read| read.2).collect();
        assert!(
            numbers.is_sorted_by(|a, b| a < b),
            "order and no duplicates in partition {partition}"
        );
    }
    read.sort_unstable();
    expected.sort_unstable();
    let lost: Vec<_> = expected
        .iter()
        .filter(|record| read.binary_search_by_key(&record.2, |r| r.2).is_err())
        .collect();
    let found: std::collections::BTreeSet<u64> = read.iter().map(|read| read.2).collect();
    assert!(expected.iter().all(|record| found.contains(&record.2)), "lost: {:?}", lost.len());
    assert_eq!(read.len(), expected.len(), "nothing came twice");
}

pub fn reply_data(cluster: &LiveCluster, line: &str) -> Value {
    match execute(cluster, line) {
        Reply::Done { data, .. } => data.into_value(),
        Reply::Failed { reason, .. } => panic!("`{line}`: {reason}"),
    }
}
