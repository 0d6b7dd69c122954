//! Reads everything that clients find in a cluster, so that a test can compare it before and after
//! a restart.

use super::{TIMEOUT, eventually};
use rdkafka::admin::{
    AdminClient, AdminOptions, ConfigSource, OwnedResourceSpecifier, ResourceSpecifier,
};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Headers;
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Instant;

const GROUP_ID: &str = "billing";

/// A record as a client reads it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRecord {
    pub offset: i64,
    timestamp: Option<i64>,
    pub key: Option<String>,
    pub value: Option<String>,
    headers: Vec<(String, Option<String>)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionContents {
    pub start: i64,
    pub records: Vec<StoredRecord>,
    /// The offsets that readers of committed transactions see.
    #[serde(rename = "committed")]
    pub read_committed: Vec<i64>,
    /// What the group has committed.
    #[serde(rename = "read_up_to")]
    pub group_offset: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicContents {
    pub settings: BTreeMap<String, String>,
    pub partitions: BTreeMap<i32, PartitionContents>,
}

pub type ClusterContents = BTreeMap<String, TopicContents>;

pub fn client_config(servers: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", servers)
        .set("group.id", GROUP_ID)
        .set("enable.auto.commit", "false");
    config.set("enable.partition.eof", "true").set("fetch.wait.max.ms", "10");
    config
}

fn text(bytes: Option<&[u8]>) -> Option<String> {
    bytes.map(|bytes| String::from_utf8_lossy(bytes).into_owned())
}

/// Every record of a partition up to its end.
fn read_records(consumer: &BaseConsumer, topic: &str, partition: i32) -> Vec<StoredRecord> {
    let mut list = TopicPartitionList::new();
    list.add_partition_offset(topic, partition, Offset::Beginning).expect("an offset");
    consumer.assign(&list).expect("assigned");
    let mut records = Vec::new();
    let started = Instant::now();
    loop {
        match consumer.poll(TIMEOUT).expect("an answer in time") {
            Ok(message) => {
                let headers = message.headers().map(|headers| {
                    headers
                        .iter()
                        .map(|header| (header.key.to_owned(), text(header.value)))
                        .collect::<Vec<_>>()
                });
                records.push(StoredRecord {
                    offset: message.offset(),
                    timestamp: message.timestamp().to_millis(),
                    key: text(message.key()),
                    value: text(message.payload()),
                    headers: headers.unwrap_or_default(),
                });
            }
            Err(rdkafka::error::KafkaError::PartitionEOF(_)) => return records,
            Err(error) if started.elapsed() < TIMEOUT => eprintln!("{topic}-{partition}: {error}"),
            Err(error) => panic!("{topic}-{partition}: {error}"),
        }
    }
}

/// Everything that clients find in a cluster.
pub fn read_contents(servers: &str) -> ClusterContents {
    // One for all partitions: to connect takes longer than to read.
    let reader = |isolation| -> BaseConsumer {
        client_config(servers).set("isolation.level", isolation).create().expect("a consumer")
    };
    let consumer = reader("read_uncommitted");
    let of_committed = reader("read_committed");
    let metadata = consumer.fetch_metadata(None, TIMEOUT).expect("metadata");
    let topics: Vec<_> =
        metadata.topics().iter().filter(|topic| !topic.name().starts_with("__")).collect();
    let mut settings =
        topic_configs(servers, &topics.iter().map(|topic| topic.name()).collect::<Vec<_>>());
    let mut contents = ClusterContents::new();
    for topic in topics {
        let name = topic.name();
        let mut partitions = BTreeMap::new();
        for partition in topic.partitions().iter().map(rdkafka::metadata::MetadataPartition::id) {
            // Leaders may move for a moment after a start.
            let (start, _) =
                eventually("offsets", || consumer.fetch_watermarks(name, partition, TIMEOUT).ok());
            let mut list = TopicPartitionList::new();
            list.add_partition(name, partition);
            let committed = eventually("committed offsets", || {
                consumer.committed_offsets(list.clone(), TIMEOUT).ok()
            });
            let group_offset =
                committed.elements()[0].offset().to_raw().filter(|offset| *offset >= 0);
            let offsets =
                |records: Vec<StoredRecord>| records.iter().map(|record| record.offset).collect();
            partitions.insert(
                partition,
                PartitionContents {
                    start,
                    records: read_records(&consumer, name, partition),
                    read_committed: offsets(read_records(&of_committed, name, partition)),
                    group_offset,
                },
            );
        }
        contents.insert(
            name.to_owned(),
            TopicContents { settings: settings.remove(name).expect("asked for"), partitions },
        );
    }
    contents
}

pub fn admin(servers: &str) -> AdminClient<DefaultClientContext> {
    client_config(servers).create().expect("an admin client")
}

pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime")
        .block_on(future)
}

/// What was set for the topics themselves.
fn topic_configs(servers: &str, topics: &[&str]) -> BTreeMap<String, BTreeMap<String, String>> {
    if topics.is_empty() {
        return BTreeMap::new();
    }
    let resources: Vec<ResourceSpecifier> =
        topics.iter().map(|topic| ResourceSpecifier::Topic(topic)).collect();
    let admin = admin(servers);
    let described = eventually("settings", || {
        block_on(admin.describe_configs(&resources, &AdminOptions::new())).ok()
    });
    let own = described.into_iter().map(|found| {
        let found = found.expect("its settings");
        let OwnedResourceSpecifier::Topic(topic) = found.specifier else {
            panic!("{:?}", found.specifier)
        };
        let own =
            found.entries.into_iter().filter(|entry| entry.source == ConfigSource::DynamicTopic);
        (topic, own.map(|entry| (entry.name, entry.value.unwrap_or_default())).collect())
    });
    own.collect()
}
