//! The data of earlier versions opens completely: `tests/formats` has a folder of each format, with a list of its contents.
//!
//! `docs/extending.md` has the command that adds a format.

use crate::crash_points::{record_crash_points, sample_crash_points};
use crate::live::crash_points::{reports_damage, start};
use crate::support::{ServerProcess, TIMEOUT, eventually, on_all_cores};
use kafkarium_config::options::ClusterOptions;
use rdkafka::admin::{
    AdminClient, AdminOptions, ConfigSource, NewTopic, OwnedResourceSpecifier, ResourceSpecifier, TopicReplication,
};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::{Header, Headers, OwnedHeaders};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Instant;

const GROUP_ID: &str = "billing";

/// A record as a client reads it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRecord {
    pub offset: i64,
    timestamp: Option<i64>,
    key: Option<String>,
    pub value: Option<String>,
    headers: Vec<(String, Option<String>)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionContents {
    pub start: i64,
    pub records: Vec<StoredRecord>,
    /// The offsets that readers of committed transactions see.
    #[serde(rename = "committed")]
    read_committed: Vec<i64>,
    /// What the group has committed.
    #[serde(rename = "read_up_to")]
    pub group_offset: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicContents {
    settings: BTreeMap<String, String>,
    pub partitions: BTreeMap<i32, PartitionContents>,
}

pub type ClusterContents = BTreeMap<String, TopicContents>;

pub fn client_config(servers: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", servers).set("group.id", GROUP_ID).set("enable.auto.commit", "false");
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
    let (mut records, started) = (Vec::new(), Instant::now());
    loop {
        match consumer.poll(TIMEOUT).expect("an answer in time") {
            Ok(message) => {
                let headers = message.headers().map(|headers| {
                    headers.iter().map(|header| (header.key.to_owned(), text(header.value))).collect::<Vec<_>>()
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
    let (consumer, of_committed) = (reader("read_uncommitted"), reader("read_committed"));
    let metadata = consumer.fetch_metadata(None, TIMEOUT).expect("metadata");
    let topics: Vec<_> = metadata.topics().iter().filter(|topic| !topic.name().starts_with("__")).collect();
    let mut settings = topic_configs(servers, &topics.iter().map(|topic| topic.name()).collect::<Vec<_>>());
    let mut contents = ClusterContents::new();
    for topic in topics {
        let name = topic.name();
        let mut partitions = BTreeMap::new();
        for partition in topic.partitions().iter().map(rdkafka::metadata::MetadataPartition::id) {
            // Leaders may move for a moment after a start.
            let (start, _) = eventually("offsets", || consumer.fetch_watermarks(name, partition, TIMEOUT).ok());
            let mut list = TopicPartitionList::new();
            list.add_partition(name, partition);
            let committed = eventually("committed offsets", || consumer.committed_offsets(list.clone(), TIMEOUT).ok());
            let group_offset = committed.elements()[0].offset().to_raw().filter(|offset| *offset >= 0);
            let offsets = |records: Vec<StoredRecord>| records.iter().map(|record| record.offset).collect();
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
        contents
            .insert(name.to_owned(), TopicContents { settings: settings.remove(name).expect("asked for"), partitions });
    }
    contents
}

fn admin(servers: &str) -> AdminClient<DefaultClientContext> {
    client_config(servers).create().expect("an admin client")
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime").block_on(future)
}

/// What was set for the topics themselves.
fn topic_configs(servers: &str, topics: &[&str]) -> BTreeMap<String, BTreeMap<String, String>> {
    if topics.is_empty() {
        return BTreeMap::new();
    }
    let resources: Vec<ResourceSpecifier> = topics.iter().map(|topic| ResourceSpecifier::Topic(topic)).collect();
    let admin = admin(servers);
    let described = eventually("settings", || block_on(admin.describe_configs(&resources, &AdminOptions::new())).ok());
    let own = described.into_iter().map(|found| {
        let found = found.expect("its settings");
        let OwnedResourceSpecifier::Topic(topic) = found.specifier else { panic!("{:?}", found.specifier) };
        let own = found.entries.into_iter().filter(|entry| entry.source == ConfigSource::DynamicTopic);
        (topic, own.map(|entry| (entry.name, entry.value.unwrap_or_default())).collect())
    });
    own.collect()
}

/// What compaction may not take, whenever it looks: the newest record of each key.
fn after_compaction(mut contents: ClusterContents) -> ClusterContents {
    let compacted = contents
        .values_mut()
        .filter(|topic| topic.settings.get("cleanup.policy").is_some_and(|policy| policy == "compact"));
    for partition in compacted.flat_map(|topic| topic.partitions.values_mut()) {
        let newest: BTreeMap<_, _> =
            partition.records.iter().map(|record| (record.key.clone(), record.offset)).collect();
        partition.records.retain(|record| newest[&record.key] == record.offset);
        partition.read_committed.retain(|offset| newest.values().any(|newest| newest == offset));
    }
    contents
}

/// The folder of a stored format, unpacked.
fn unpack(archive: &Path, into: &Path) -> ClusterContents {
    let file = zstd::Decoder::new(File::open(archive).expect("there")).expect("compressed");
    tar::Archive::new(file).unpack(into).expect("unpacked");
    serde_json::from_slice(&std::fs::read(into.join("contents.json")).expect("there")).expect("contents")
}

fn formats_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats")
}

fn archives() -> Vec<PathBuf> {
    let archives = std::fs::read_dir(formats_folder()).expect("there").map(|entry| entry.expect("readable").path());
    let archives: Vec<PathBuf> =
        archives.filter(|path| path.extension().is_some_and(|ending| ending == "zst")).collect();
    assert!(archives.len() >= 2, "{archives:?}");
    archives
}

/// Starts a cluster on the folder in an archive, and compares what clients read with the archive's list.
fn assert_opens_intact(archive: &Path) {
    let mut expected = ClusterContents::new();
    let mut server = ServerProcess::start_on(3, &[], |home| expected = unpack(archive, home));
    let expected = after_compaction(expected);
    assert_eq!(after_compaction(read_contents(&server.bootstrap())), expected, "{archive:?}");

    // And once more as this version has stored it.
    server.stop_process();
    server.start_process();
    assert_eq!(after_compaction(read_contents(&server.bootstrap())), expected, "{archive:?}, stored anew");
}

#[test]
fn the_oldest_format_opens_intact() {
    assert_opens_intact(&formats_folder().join("0adaa24-stopped.tar.zst"));
}

#[test]
fn data_of_every_format_opens_intact() {
    for archive in archives() {
        assert_opens_intact(&archive);
    }
}

#[test]
fn a_kill_during_a_conversion_loses_nothing() {
    for archive in archives() {
        let home = tempfile::tempdir().expect("a folder");
        let expected = after_compaction(unpack(&archive, home.path()));
        let (folder, options) = (home.path().join("data").canonicalize().expect("a path"), ClusterOptions::default());
        let points = sample_crash_points(
            record_crash_points(&folder, |_| start(&folder, &options, "the conversion").shut_down()),
            2,
        );
        on_all_cores(&points[1..], |point| {
            let (folder, what) = (point.restore(), format!("{archive:?}, {}", point.name));
            let cluster = start(folder.path(), &options, &what);
            assert_eq!(after_compaction(read_contents(&cluster.bootstrap_servers())), expected, "{what}");
            cluster.shut_down();
            assert!(!reports_damage(&cluster), "{what}");
        });
        println!("{archive:?} opens from {} crash points", points.len() - 1);
    }
}

/// Writes a little of everything.
fn populate(servers: &str) {
    let topic = |name, settings: &[(&'static str, &'static str)]| {
        let new = NewTopic::new(name, 2, TopicReplication::Fixed(3));
        settings.iter().fold(new, |new, (key, value)| new.set(key, value))
    };
    let topics = [
        topic("orders", &[("retention.ms", "-1")]),
        topic(
            "prices",
            &[("cleanup.policy", "compact"), ("segment.bytes", "4096"), ("min.cleanable.dirty.ratio", "0.01")],
        ),
        topic("transfers", &[("retention.ms", "-1"), ("min.insync.replicas", "1")]),
    ];
    for made in block_on(admin(servers).create_topics(&topics, &AdminOptions::new())).expect("an answer") {
        made.expect("made");
    }
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let producer: BaseProducer =
            client_config(servers).set("compression.codec", codec).create().expect("a producer");
        for n in 0..40 {
            let (key, value) = (format!("{codec}-{n}"), format!("order {n} of {codec}").repeat(n % 5));
            let headers = OwnedHeaders::new().insert(Header { key: "codec", value: Some(codec) });
            let record = BaseRecord::to("orders").key(&key).payload(&value).headers(headers);
            producer.send(record.timestamp(1_600_000_000_000 + n as i64)).expect("room");
        }
        for n in 0..200 {
            let (key, value) = (format!("item {}", n % 7), format!("{codec} {n}"));
            producer.send(BaseRecord::to("prices").key(&key).payload(&value)).expect("room");
            // Batches of a few: a segment is to be full soon.
            if n % 20 == 0 {
                producer.flush(TIMEOUT).expect("acknowledged");
            }
        }
        producer.flush(TIMEOUT).expect("acknowledged");
    }
    for (n, ending) in ["commit", "abort", "stay open"].into_iter().enumerate() {
        let id = format!("transfer {n}");
        let producer: BaseProducer = client_config(servers).set("transactional.id", &id).create().expect("a producer");
        producer.init_transactions(TIMEOUT).expect("a producer id");
        producer.begin_transaction().expect("begun");
        for partition in 0..2 {
            let record = BaseRecord::<str, str>::to("transfers").partition(partition).payload(ending);
            producer.send(record).expect("room");
        }
        producer.flush(TIMEOUT).expect("acknowledged");
        match ending {
            "commit" => producer.commit_transaction(TIMEOUT).expect("committed"),
            "abort" => producer.abort_transaction(TIMEOUT).expect("aborted"),
            _ => {}
        }
    }
    let consumer: BaseConsumer = client_config(servers).create().expect("a consumer");
    let mut read = TopicPartitionList::new();
    read.add_partition_offset("orders", 0, Offset::Offset(11)).expect("an offset");
    consumer.commit(&read, rdkafka::consumer::CommitMode::Sync).expect("committed");
}

/// Packs the data folder of a server that has ended, with the contents that it should have.
fn pack(server: &ServerProcess, expected: &ClusterContents, path: &Path) {
    let list = server.folder().join("contents.json");
    std::fs::write(&list, serde_json::to_vec(expected).expect("JSON")).expect("written");

    let file = zstd::Encoder::new(File::create(path).expect("made"), 19).expect("an encoder").auto_finish();
    let mut archive = tar::Builder::new(file);
    archive.sparse(false);
    archive.append_dir_all("data", server.folder().join("data")).expect("packed");
    archive.append_path_with_name(list, "contents.json").expect("packed");
    archive.into_inner().expect("whole");
}

/// With `KAFKARIUM_WRITE_FORMAT=NAME`, the archives are kept in `tests/formats`.
#[test]
fn archives_of_the_present_format_open_intact() {
    let temporary = tempfile::tempdir().expect("a folder");
    let (folder, name) = match std::env::var("KAFKARIUM_WRITE_FORMAT") {
        Ok(name) => (formats_folder(), name),
        Err(_) => (temporary.path().to_owned(), "present".to_owned()),
    };

    let mut server = ServerProcess::start(&[]);
    populate(&server.bootstrap());
    for ending in ["stopped", "killed"] {
        let expected = read_contents(&server.bootstrap());
        if ending == "stopped" {
            server.stop_process()
        } else {
            server.kill_process()
        }

        let archive = folder.join(format!("{name}-{ending}.tar.zst"));
        pack(&server, &expected, &archive);
        assert_opens_intact(&archive);
        server.start_process();
    }
}
