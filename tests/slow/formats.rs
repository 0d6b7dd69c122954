//! The data of earlier versions opens completely: `tests/formats` has a folder of each format, with
//! a list of its contents.
//!
//! `docs/contributing/extending.md` has the command that adds a format.

use crate::crash_points::{record_crash_points, sample_crash_points};
use crate::live::crash_points::{reports_damage, start};
use crate::support::contents::{ClusterContents, admin, block_on, client_config, read_contents};
use crate::support::formats::{after_compaction, assert_opens_intact, formats_folder, unpack};
use crate::support::{ServerProcess, TIMEOUT, on_all_cores};
use kafkarium_config::options::ClusterOptions;
use rdkafka::admin::{AdminOptions, NewTopic, TopicReplication};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};
use std::fs::File;
use std::path::{Path, PathBuf};

fn archives() -> Vec<PathBuf> {
    let archives = std::fs::read_dir(formats_folder())
        .expect("there")
        .map(|entry| entry.expect("readable").path());
    let archives: Vec<PathBuf> =
        archives.filter(|path| path.extension().is_some_and(|ending| ending == "zst")).collect();
    assert!(archives.len() >= 2, "{archives:?}");
    archives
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
        let folder = home.path().join("data").canonicalize().expect("a path");
        let options = ClusterOptions::default();
        let points = sample_crash_points(
            record_crash_points(&folder, |_| {
                start(&folder, &options, "the conversion").shut_down()
            }),
            2,
        );
        on_all_cores(&points[1..], |point| {
            let folder = point.restore();
            let what = format!("{archive:?}, {}", point.name);
            let cluster = start(folder.path(), &options, &what);
            assert_eq!(
                after_compaction(read_contents(&cluster.bootstrap_servers())),
                expected,
                "{what}"
            );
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
            &[
                ("cleanup.policy", "compact"),
                ("segment.bytes", "4096"),
                ("min.cleanable.dirty.ratio", "0.01"),
            ],
        ),
        topic("transfers", &[("retention.ms", "-1"), ("min.insync.replicas", "1")]),
    ];
    for made in
        block_on(admin(servers).create_topics(&topics, &AdminOptions::new())).expect("an answer")
    {
        made.expect("made");
    }
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let producer: BaseProducer =
            client_config(servers).set("compression.codec", codec).create().expect("a producer");
        for n in 0..40 {
            let key = format!("{codec}-{n}");
            let value = format!("order {n} of {codec}").repeat(n % 5);
            let headers = OwnedHeaders::new().insert(Header { key: "codec", value: Some(codec) });
            let record = BaseRecord::to("orders").key(&key).payload(&value).headers(headers);
            producer.send(record.timestamp(1_600_000_000_000 + n as i64)).expect("room");
        }
        for n in 0..200 {
            let key = format!("item {}", n % 7);
            let value = format!("{codec} {n}");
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
        let producer: BaseProducer =
            client_config(servers).set("transactional.id", &id).create().expect("a producer");
        producer.init_transactions(TIMEOUT).expect("a producer id");
        producer.begin_transaction().expect("begun");
        for partition in 0..2 {
            let record =
                BaseRecord::<str, str>::to("transfers").partition(partition).payload(ending);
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

    let file = zstd::Encoder::new(File::create(path).expect("made"), 19)
        .expect("an encoder")
        .auto_finish();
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
