//! What a disk does to files, and what is left of them: every record that was acknowledged can be
//! read, or is named as lost.

use crate::crash_points::{is_exhaustive, record_crash_points, sample_crash_points};
use crate::support::contents::{ClusterContents, client_config, read_contents};
use crate::support::{ServerProcess, TIMEOUT, env_number, eventually, on_all_cores, sweep_size};
use bytes::Bytes;
use kafkarium_base::prng::Prng;
use kafkarium_engine::data_loss::{LostLogRange, StoreDataLoss};
use kafkarium_engine::io::{LogReader, LogStore, StorageOp};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::{LogId, PartitionId, TopicId};
use kafkarium_protocol::records::BatchBuilder;
use kafkarium_storage::{BrokerStore, CrashKind, StoreOptions, noop_listener};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// What disks damage at once, in bytes.
const SECTOR_SIZES: [usize; 3] = [512, 4096, 65_536];

/// A folder's files.
#[derive(Clone)]
pub struct FolderImage(BTreeMap<PathBuf, Vec<u8>>);

impl FolderImage {
    /// Reads a folder with all below it.
    pub fn read(folder: &Path) -> FolderImage {
        let mut files = FolderImage(BTreeMap::new());
        files.read_subfolder(folder, Path::new(""));
        files
    }

    fn read_subfolder(&mut self, folder: &Path, below: &Path) {
        for entry in std::fs::read_dir(folder.join(below)).expect("a folder") {
            let entry = entry.expect("readable");
            let path = below.join(entry.file_name());
            let kind = entry.file_type().expect("known");
            if kind.is_dir() {
                self.read_subfolder(folder, &path);
            } else if kind.is_file() {
                self.0.insert(path, std::fs::read(entry.path()).expect("readable"));
            }
        }
    }

    /// Writes them into a folder.
    pub fn write(&self, folder: &Path) {
        for (path, bytes) in &self.0 {
            let path = folder.join(path);
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            std::fs::write(path, bytes).expect("written");
        }
    }

    /// Damages one file as a disk does; says which, where and how. Only files that `may_be_hit`,
    /// and only where there is something.
    pub fn damage(&mut self, rng: &mut Prng, may_be_hit: impl Fn(&Path) -> bool) -> String {
        let hittable = |(path, bytes): &(&PathBuf, &mut Vec<u8>)| {
            may_be_hit(path) && bytes.iter().any(|byte| *byte != 0)
        };
        let mut files: Vec<(&PathBuf, &mut Vec<u8>)> = self.0.iter_mut().filter(hittable).collect();
        let n = usize::try_from(rng.next_below(files.len() as u64)).expect("small");
        let (path, bytes) = &mut files[n];
        // Behind what was ever written nothing can be lost.
        let used = bytes.iter().rposition(|byte| *byte != 0).expect("something") + 1;
        let mut random_below =
            |end: usize| usize::try_from(rng.next_below(end as u64)).expect("small");
        let at = random_below(used);
        let sector = SECTOR_SIZES[random_below(SECTOR_SIZES.len())];
        let block = at / sector * sector..((at / sector + 1) * sector).min(bytes.len());
        let mut description = format!("{}, byte {at} of {used}: ", path.display());
        match random_below(5) {
            0 => {
                bytes[at] ^= 1 << random_below(8);
                description.push_str("a bit flipped");
            }
            1 => {
                bytes.truncate(at);
                description.push_str("cut");
            }
            2 => {
                bytes[block.clone()].fill(0);
                _ = write!(description, "{block:?} zeroed");
            }
            kind => {
                let other = random_below(used) / sector * sector;
                let size = block.len().min(bytes.len() - other);
                let from = other..other + size;
                let to = block.start..block.start + size;
                let before = bytes[to.clone()].to_vec();
                bytes.copy_within(from.clone(), to.start);
                if kind == 3 && from.start != to.start {
                    bytes[from.clone()].copy_from_slice(&before);
                }
                _ = write!(
                    description,
                    "{from:?} {} {to:?}",
                    if kind == 3 { "swapped with" } else { "repeated at" }
                );
            }
        }
        description
    }
}

/// What was written to a store, and is safe.
#[derive(Default, Clone)]
struct ExpectedData {
    logs: BTreeMap<LogId, (PartitionId, Vec<Batch>)>,
    values: BTreeMap<String, Bytes>,
}

fn random_batch(offset: i64, rng: &mut Prng) -> Batch {
    let length = usize::try_from(rng.next_between(1, 2_000)).expect("small");
    let value: Vec<u8> = (0..length).map(|_| rng.next_below(256) as u8).collect();
    BatchBuilder::new()
        .with_base_offset(offset)
        .with_keyless_record(5, &value)
        .build()
        .expect("a batch")
}

/// A store with logs in its database and its journal, as one that was closed or killed leaves it.
fn populated_store(rng: &mut Prng, is_closed: bool) -> (FolderImage, ExpectedData) {
    let folder = tempfile::tempdir().expect("a folder");
    // The first half is flushed, the second waits in the journal.
    let options = StoreOptions {
        flush_bytes: 300_000,
        backlog_bytes: 300_000,
        flush_interval: Duration::from_mins(10),
        ..StoreOptions::default()
    };
    let mut store = BrokerStore::open(folder.path(), options, noop_listener()).expect("opened");
    let mut all = ExpectedData::default();
    let mut seq = 0;
    for log in (0..5).map(LogId) {
        let topic = if log == LogId::METADATA {
            TopicId::METADATA
        } else {
            TopicId(uuid::Uuid::from_u128(u128::from(log.0) + 9))
        };
        let partition = PartitionId::new(topic, 0);
        store.write(StorageOp::CreateLog { log, partition, topic: format!("topic {}", log.0) });
        all.logs.insert(log, (partition, Vec::new()));
    }
    for n in 0..600 {
        let log = LogId(rng.next_below(5));
        let batches = &mut all.logs.get_mut(&log).expect("made").1;
        let next = random_batch(batches.last().map_or(0, |last| last.header.next_offset()), rng);
        batches.push(next.clone());
        store.write(StorageOp::Append { log, batch: next });
        if n % 7 == 0 {
            let key = format!("value/{}", rng.next_below(9));
            let value = Bytes::from(n.to_string());
            all.values.insert(key.clone(), value.clone());
            store.write(StorageOp::PutMeta { key, value });
        }
        if n % 3 == 0 {
            seq += 1;
            store.persist(seq, false);
        }
        if n == 300 {
            eventually("a flush", || (store.fault_control().flush_count() > 0).then_some(()));
        }
    }
    store.persist(seq + 1, true);
    if is_closed {
        store.close().expect("closed");
    } else {
        eventually("everything is journaled", || {
            let ends = all.logs.iter().map(|(log, (_, batches))| {
                (*log, batches.last().map(|last| last.header.next_offset()))
            });
            ends.into_iter().all(|(log, end)| store.synced_end_offset(log) == end).then_some(())
        });
        store.crash(CrashKind::Kill).expect("left");
    }
    (FolderImage::read(folder.path()), all)
}

/// What of a log can be read, and which offsets cannot.
fn read_with_holes(store: &BrokerStore, log: LogId, end: i64) -> (Vec<Batch>, Vec<Range<i64>>) {
    let mut batches = Vec::<Batch>::new();
    let mut holes = Vec::new();
    let mut from = 0;
    while from < end {
        match store.read(log, from, 100_000) {
            Ok(read) if read.is_empty() => break,
            Ok(read) => {
                from = read.last().expect("some").header.next_offset();
                batches.extend(read);
            }
            Err(error) => {
                let hole = error.damaged.clone().unwrap_or_else(|| panic!("{error}"));
                assert!(hole.contains(&from), "{hole:?} is not where it was read: {from}");
                from = hole.end;
                holes.push(hole);
            }
        }
    }
    (batches, holes)
}

fn assert_losses_reported(store: &BrokerStore, expected: &ExpectedData, what: &str) -> u64 {
    let losses = StoreDataLoss::read(store);
    let logs = store.log_summaries();
    let mut missing = 0;
    for (log, (partition, batches)) in &expected.logs {
        let found = logs.iter().find(|info| info.log == *log);
        let Some(info) = found else {
            assert!(losses.everything.is_some(), "{what}: {log:?} is gone without a word");
            missing += 1;
            continue;
        };
        let (read, holes) = read_with_holes(store, *log, info.end_offset);
        let read: BTreeMap<i64, Batch> =
            read.into_iter().map(|batch| (batch.header.base_offset, batch)).collect();
        let is_reported = |offset: i64| {
            let is_in = |loss: &LostLogRange| {
                offset >= loss.from && loss.until.is_none_or(|until| offset < until)
            };
            holes.iter().any(|hole| hole.contains(&offset))
                || losses.partitions.get(partition).is_some_and(is_in)
        };
        for batch in batches {
            match read.get(&batch.header.base_offset) {
                Some(found) => assert_eq!(found, batch, "{what}: {log:?}"),
                None => {
                    let offset = batch.header.base_offset;
                    assert!(
                        is_reported(offset),
                        "{what}: offset {offset} of {log:?} is gone without a word; {losses:?}, {holes:?}"
                    );
                    missing += 1;
                }
            }
        }
        let known = |offset: &i64| batches.iter().any(|batch| batch.header.base_offset == *offset);
        assert!(read.keys().all(known), "{what}: {log:?} has what nobody wrote");
    }
    for (key, value) in &expected.values {
        let is_there = store.meta_value(key).as_ref() == Some(value);
        assert!(
            is_there || losses.values.is_some(),
            "{what}: {key} is {:?} and not {value:?}",
            store.meta_value(key)
        );
    }
    missing
}

/// One store, one damage at a time: `DAMAGES` many, from `DAMAGE_SEED` on.
#[test]
fn every_loss_from_disk_damage_is_reported() {
    let first = env_number("DAMAGE_SEED", 1);
    let count = env_number("DAMAGES", sweep_size(45, 90));
    let mut templates = Vec::new();
    for (seed, is_closed) in [(1, true), (2, false), (3, false)] {
        templates.push((is_closed, populated_store(&mut Prng::new(seed), is_closed)));
    }
    let mut cost = 0;
    // 5028 damages two writes of one log, the second of which is its last.
    for seed in (first..first + count).chain([5028]) {
        let mut rng = Prng::new(seed);
        let (is_closed, (files, expected)) =
            &templates[usize::try_from(seed).expect("small") % templates.len()];
        let mut files = files.clone();
        let damage = files.damage(&mut rng, |_| true);
        let what =
            format!("seed {seed}, {}: {damage}", if *is_closed { "closed" } else { "killed" });
        let folder = tempfile::tempdir().expect("a folder");
        files.write(folder.path());
        let open = || BrokerStore::open(folder.path(), StoreOptions::default(), noop_listener());
        let store = open().unwrap_or_else(|error| panic!("{what}: {error}"));
        let missing = assert_losses_reported(&store, expected, &what);
        // What was found once is known from then on, however that life ends.
        if rng.chance(1, 2) {
            drop(store.close())
        } else {
            drop(store)
        }
        let store = open().unwrap_or_else(|error| panic!("{what}, opened again: {error}"));
        assert_eq!(
            assert_losses_reported(&store, expected, &format!("{what}, opened again")),
            missing,
            "{what}"
        );
        cost += missing;
    }
    println!("{count} damages cost {cost} batches");
}

/// A kill during the start that finds damage must not remove the signs of it before the loss is
/// noted.
#[test]
fn a_kill_during_a_repair_hides_no_loss() {
    let templates = [true, false].map(|is_closed| populated_store(&mut Prng::new(1), is_closed));
    let mut cases = Vec::new();
    for seed in 0..if is_exhaustive() { 60 } else { 2 } {
        let (files, expected) = &templates[usize::from(seed % 2 == 1)];
        let mut files = files.clone();
        let damage = if seed < 2 {
            files.0.insert("store.redb".into(), b"no database".to_vec());
            "no database".to_owned()
        } else {
            files.damage(&mut Prng::new(seed), |_| true)
        };
        let folder = tempfile::tempdir().expect("a folder");
        files.write(folder.path());
        let open = |folder: &Path| {
            BrokerStore::open(folder, StoreOptions::default(), noop_listener()).expect("opens")
        };
        let points = sample_crash_points(
            record_crash_points(folder.path(), |_| drop(open(folder.path()).close())),
            40,
        );
        on_all_cores(&points, |point| {
            let folder = point.restore();
            assert_losses_reported(
                &open(folder.path()),
                expected,
                &format!("seed {seed}, {damage}, {}", point.name),
            );
        });
        cases.push(points.len());
    }
    println!("{} repairs have {} crash points", cases.len(), cases.iter().sum::<usize>());
}

/// A cluster's folder, and the records that its clients know to be there.
struct ClusterImage {
    brokers: u16,
    files: FolderImage,
    contents: ClusterContents,
}

impl ClusterImage {
    /// One of so many brokers, stopped in order or killed.
    fn create(brokers: u16, is_stopped: bool) -> ClusterImage {
        let mut server = ServerProcess::start_on(brokers, &[], |_| ());
        server.ctl(&format!(
            "topic create orders --partitions 3 --replicas {brokers} --config retention.ms=-1"
        ));
        let producer: BaseProducer =
            client_config(&server.bootstrap()).set("linger.ms", "1").create().expect("a producer");
        for n in 0..3_000 {
            let value = format!("order {n} ").repeat(n % 9 + 1);
            let record =
                BaseRecord::<str, str>::to("orders").partition((n % 3) as i32).payload(&value);
            producer.send(record).expect("room");
            if n % 50 == 0 {
                producer.flush(TIMEOUT).expect("acknowledged");
            }
        }
        producer.flush(TIMEOUT).expect("acknowledged");
        let contents = read_contents(&server.bootstrap());
        if is_stopped {
            server.stop_process()
        } else {
            server.kill_process()
        }
        ClusterImage { brokers, files: FolderImage::read(&server.folder().join("data")), contents }
    }
}

/// The offsets of a partition that the cluster reports as lost, or possibly lost.
fn reported_losses(events: &str, partition: &str) -> Vec<Range<i64>> {
    let mut ranges = Vec::new();
    for event in
        events.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok())
    {
        let is_about = |name: &str| event["event"] == name;
        if is_about("store_damaged") && event["everything"] == true {
            ranges.push(0..i64::MAX);
        }
        if (is_about("log_damaged") || is_about("leads_with_loss"))
            && event["partition"] == partition
        {
            ranges.push(
                event["from"].as_i64().unwrap_or(0)..event["until"].as_i64().unwrap_or(i64::MAX),
            );
        }
    }
    ranges
}

/// The most damaged clusters at a time: they wait for their clients more than for the processor.
const MAX_PARALLEL: usize = 4;

/// Clusters with one damage each: `CLUSTER_DAMAGES` many, from `DAMAGE_SEED` on. With three
/// replicas no acknowledged record is missing; with one, only reported ones.
#[test]
fn a_cluster_survives_a_damaged_disk() {
    let first = env_number("DAMAGE_SEED", 1);
    let count = env_number("CLUSTER_DAMAGES", sweep_size(3, 8));
    let folders = std::thread::scope(|scope| {
        let made = [(3, false), (1, false), (3, true), (1, true)].map(|(brokers, is_stopped)| {
            scope.spawn(move || ClusterImage::create(brokers, is_stopped))
        });
        made.map(|folder| folder.join().expect("a cluster's folder"))
    });
    let next = AtomicU64::new(first);
    std::thread::scope(|scope| {
        for _ in 0..MAX_PARALLEL {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + count {
                        return;
                    }
                    assert_survives_damage(
                        &folders[usize::try_from(seed).expect("small") % folders.len()],
                        seed,
                    );
                }
            });
        }
    });
}

/// Damages a cluster's files as the seed says, starts it, and looks for every record.
fn assert_survives_damage(folder: &ClusterImage, seed: u64) {
    let mut files = folder.files.clone();
    let is_data = |path: &Path| !matches!(path.to_str(), Some("lock" | "control.sock"));
    let damage = files.damage(&mut Prng::new(seed), is_data);
    let what = format!("seed {seed}, {} brokers: {damage}", folder.brokers);
    println!("{what}");
    let server =
        ServerProcess::start_on(folder.brokers, &[], |home| files.write(&home.join("data")));
    let now = read_contents(&server.bootstrap());
    for (partition, expected) in &folder.contents["orders"].partitions {
        let left = now.get("orders").and_then(|topic| topic.partitions.get(partition));
        let left = left.map_or(&[][..], |partition| &partition.records);
        let missing = Vec::from_iter(expected.records.iter().filter(|record| {
            let found = left.binary_search_by_key(&record.offset, |record| record.offset);
            !found.is_ok_and(|at| left[at] == **record)
        }));
        let Some(first) = missing.first() else { continue };
        let loss = format!("{what}: orders-{partition} lacks {} from {first:?}", missing.len());
        assert_eq!(folder.brokers, 1, "{loss}");

        // A read can be the first to find the damage, and another thread prints its event later.
        eventually(&format!("a report of the loss; {loss}"), || {
            let reported = reported_losses(&server.events(), &format!("orders-{partition}"));
            let is_reported = |offset| reported.iter().any(|offsets| offsets.contains(&offset));
            missing.iter().all(|record| is_reported(record.offset)).then_some(())
        });
    }
}
