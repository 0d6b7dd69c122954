//! Everything that touches a data folder, in random order, with the real program. After each step a
//! client reads exactly what a model holds.
//!
//! `FOLDER_SEEDS` runs of `FOLDER_STEPS` steps each, from `FOLDER_SEED` on.

use super::compaction::compact_without_checksums;
use super::run;
use crate::support::child_process::ChildProcess;
use crate::support::contents::{client_config, read_contents};
use crate::support::metadata::wait_for_topic_deletion;
use crate::support::projects::{run_project, write_project};
use crate::support::runner::RunToEnd;
use crate::support::{
    ServerProcess, SimulatedDisk, TIMEOUT, env_number, eventually, free_ports, kafkarium_command,
    open_data_dir, start_live_cluster, sweep_size, tolerant_flags,
};
use kafkarium_base::prng::Prng;
use kafkarium_command::{DEMO_TOPICS, parse_line};
use kafkarium_config::options::ClusterOptions;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::Duration;

/// Two of them have the names of the demo's topics.
const TOPICS: [&str; 3] = ["orders", "payments", "invoices"];
const PARTITIONS: i32 = 2;
/// The topic that the lines of `--init` write to.
const INIT_TOPIC: &str = "init";
const HOUR_MS: i64 = 3_600_000;
/// The age of the first records, in hours. After each expiry new records are an hour younger.
const FIRST_AGE_HOURS: i64 = 1_000;
/// Without this option of a cluster's first start, all records are too old.
const LONG_RETENTION: &str = "--set=log.retention.hours=2000";
const MIB: u64 = 1024 * 1024;

/// What a client finds in a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct PartitionModel {
    start: i64,
    values: Vec<String>,
    group_offset: Option<i64>,
}

impl PartitionModel {
    fn end(&self) -> i64 {
        self.start + i64::try_from(self.values.len()).expect("few")
    }

    fn delete_before(&mut self, offset: i64) {
        self.values.drain(..usize::try_from(offset - self.start).expect("in the log"));
        self.start = offset;
    }
}

type ClusterModel = BTreeMap<String, Vec<PartitionModel>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Produce,
    CommitOffset,
    DeleteTopic,
    DeleteRecords,
    ExpireRecords,
    /// The command that ends a broker, which then starts again.
    EndBroker(&'static str),
    AddOrRemoveBroker,
    /// The program ends, something happens to its folder, and it starts with other options.
    Restart(OfflineStep),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OfflineStep {
    Nothing,
    Compact,
    KilledCompact,
    /// `data compact` of an earlier version.
    CompactWithoutChecksums,
    AddLogDir,
    AddInitLine,
    /// A cluster in memory runs in the folder.
    RunInMemory,
    /// A compose project runs without `--data`, while the folder is the default one.
    RunOtherProject,
    /// The same with the folder in `KAFKARIUM_DATA`, after which it tries to reset its data.
    RunOtherProjectByVariable,
    RunDemo,
    /// The next start has none of the earlier settings.
    OmitSettings,
    /// A compacted topic has filled the disk, and its compaction frees it.
    CompactOnFullDisk,
    Reset,
}

const STEPS: [Step; 23] = [
    Step::Produce,
    Step::CommitOffset,
    Step::DeleteTopic,
    Step::DeleteRecords,
    Step::ExpireRecords,
    Step::EndBroker("kill"),
    Step::EndBroker("stop"),
    Step::EndBroker("powerloss"),
    Step::EndBroker("wipe"),
    Step::AddOrRemoveBroker,
    Step::Restart(OfflineStep::Nothing),
    Step::Restart(OfflineStep::Compact),
    Step::Restart(OfflineStep::KilledCompact),
    Step::Restart(OfflineStep::CompactWithoutChecksums),
    Step::Restart(OfflineStep::AddLogDir),
    Step::Restart(OfflineStep::AddInitLine),
    Step::Restart(OfflineStep::RunInMemory),
    Step::Restart(OfflineStep::RunOtherProject),
    Step::Restart(OfflineStep::RunOtherProjectByVariable),
    Step::Restart(OfflineStep::RunDemo),
    Step::Restart(OfflineStep::OmitSettings),
    Step::Restart(OfflineStep::CompactOnFullDisk),
    Step::Restart(OfflineStep::Reset),
];

/// The program, and what its folder has to hold.
struct FolderRun {
    server: ServerProcess,
    rng: Prng,
    model: ClusterModel,
    brokers: u16,
    log_dirs: u8,
    secure_port: u16,
    init_lines: Vec<String>,
    record_age_hours: i64,
    record_count: u64,
}

impl FolderRun {
    fn start(seed: u64) -> FolderRun {
        FolderRun {
            server: ServerProcess::start_on(3, &[LONG_RETENTION], |home| {
                std::fs::create_dir_all(home.join(".local/share")).expect("created");
                std::os::unix::fs::symlink(home.join("data"), home.join(".local/share/kafkarium"))
                    .expect("linked");
            }),
            rng: Prng::new(seed),
            model: ClusterModel::new(),
            brokers: 3,
            log_dirs: 1,
            secure_port: free_ports(4),
            init_lines: Vec::new(),
            record_age_hours: FIRST_AGE_HOURS,
            record_count: 0,
        }
    }

    fn apply(&mut self, step: Step) {
        // Each step finds new records, which may still be in a journal.
        let topic = *self.rng.choose(&TOPICS).expect("a topic");
        self.produce(topic);
        match step {
            Step::Produce => {}
            Step::CommitOffset => self.commit_offset(topic),
            Step::DeleteTopic => {
                self.server.ctl(&format!("topic delete {topic}"));
                self.model.remove(topic);
                // The client may list the topics at any broker, including an added one.
                for port in (1..=self.brokers).map(|broker| self.server.port(broker)) {
                    wait_for_topic_deletion(&format!("127.0.0.1:{port}"), topic);
                }
            }
            Step::DeleteRecords => {
                let partition = &mut self.model.get_mut(topic).expect("written to")[0];
                let before = partition.start.midpoint(partition.end());
                self.server.ctl(&format!("topic delete-records {topic}-0 --before {before}"));
                partition.delete_before(before);
            }
            Step::ExpireRecords => self.expire_records(topic),
            Step::EndBroker(command) => {
                let broker = self.rng.next_between(1, self.brokers.into());
                // Too few voters may be intact for a wipe.
                if self.server.try_ctl(&format!("{command} {broker}")).is_ok() {
                    self.server.ctl(&format!("start {broker}"));
                }
            }
            Step::AddOrRemoveBroker => self.add_or_remove_broker(topic),
            Step::Restart(offline) => self.restart(offline),
        }
        self.server.ctl("wait under-replicated = 0 --within 60s");
    }

    fn produce(&mut self, topic: &str) {
        let create = format!("topic create {topic} --partitions {PARTITIONS}");
        if !self.model.contains_key(topic)
            && let Err(reason) = self.server.try_ctl(&create)
        {
            // On a busy machine the first response comes too late, and the request is sent again.
            assert!(reason.contains("TOPIC_ALREADY_EXISTS"), "{reason}");
        }
        let partitions = self
            .model
            .entry(topic.to_owned())
            .or_insert_with(|| vec![PartitionModel::default(); 2]);
        let producer: BaseProducer = client_config(&self.server.bootstrap())
            .set("enable.idempotence", "true")
            .create()
            .expect("a producer");
        let timestamp = kafkarium_net::wall_ms() - self.record_age_hours * HOUR_MS;
        // Some topics are large enough that their space is returned after a deletion.
        let repeats = if self.rng.chance(1, 4) { 1_000 } else { 1 };
        for (index, partition) in (0..PARTITIONS).zip(partitions) {
            for _ in 0..self.rng.next_between(1, 100) {
                self.record_count += 1;
                let value = format!("record {} ", self.record_count).repeat(repeats);
                let record = BaseRecord::<str, str>::to(topic)
                    .partition(index)
                    .timestamp(timestamp)
                    .payload(&value);
                producer.send(record).expect("queued");
                partition.values.push(value);
            }
        }
        producer.flush(TIMEOUT).expect("acknowledged");
    }

    fn commit_offset(&mut self, topic: &str) {
        let partition = &mut self.model.get_mut(topic).expect("written to")[0];
        let consumer: BaseConsumer =
            client_config(&self.server.bootstrap()).create().expect("a consumer");
        let mut offsets = TopicPartitionList::new();
        offsets.add_partition_offset(topic, 0, Offset::Offset(partition.end())).expect("an offset");
        eventually("a commit", || consumer.commit(&offsets, CommitMode::Sync).ok());
        partition.group_offset = Some(partition.end());
    }

    fn expire_records(&mut self, topic: &str) {
        let retention_ms = self.record_age_hours * HOUR_MS - HOUR_MS / 2;
        self.record_age_hours -= 1;
        self.server.ctl(&format!("config alter topic {topic} --set retention.ms={retention_ms}"));
        let consumer: BaseConsumer =
            client_config(&self.server.bootstrap()).create().expect("a consumer");
        for (index, partition) in (0..).zip(self.model.get_mut(topic).expect("written to")) {
            let end = partition.end();
            eventually("retention", || {
                consumer.fetch_watermarks(topic, index, TIMEOUT).ok().filter(|one| one.0 == end)
            });
            partition.delete_before(end);
        }
        // With these records every follower gets the leader's log start offset.
        self.produce(topic);
    }

    fn add_or_remove_broker(&mut self, topic: &str) {
        if self.brokers == 3 {
            self.server.ctl("broker add");
            self.server.ctl(&format!("reassign start {topic}-0 --to 4,1,2"));
            self.server.ctl(&format!("wait isr {topic}-0 = 1,2,4 --within 60s"));
            self.brokers = 4;
        } else {
            self.server.ctl("drain 4");
            eventually("the removal", || self.server.try_ctl("broker remove 4").ok());
            self.brokers = 3;
        }
    }

    fn restart(&mut self, offline: OfflineStep) {
        if offline == OfflineStep::RunDemo {
            self.produce(TOPICS[0]);
        } else if offline == OfflineStep::CompactOnFullDisk {
            self.server.ctl("topic create state --set cleanup.policy=compact --set segment.bytes=500000 --set min.compaction.lag.ms=3600000");
            self.server.ctl("produce state --key one --size 100KiB --count 60");
        }
        if self.rng.chance(1, 2) {
            self.server.kill_process()
        } else {
            self.server.stop_process()
        }
        self.change_folder(offline);
        let options = ["--durability=sync", "--racks=a,b,c", LONG_RETENTION, "--brokers=3"];
        let mut flags: Vec<String> =
            options.into_iter().filter(|_| self.rng.chance(1, 3)).map(Into::into).collect();
        flags.extend(self.rng.chance(1, 3).then(|| format!("--secure={}", self.secure_port)));
        flags.extend(
            (offline == OfflineStep::AddLogDir).then(|| format!("--log-dirs={}", self.log_dirs)),
        );
        if offline == OfflineStep::AddInitLine || self.rng.chance(1, 2) {
            std::fs::write(self.server.folder().join("init"), self.init_lines.concat())
                .expect("written");
            flags.push("--init=init".to_owned());
        }
        match offline {
            OfflineStep::Reset => flags.push(LONG_RETENTION.to_owned()),
            OfflineStep::OmitSettings => {
                flags = vec!["--set=log.retention.check.interval.ms=50".to_owned()]
            }
            _ => {}
        }
        println!("  starts with {flags:?}");
        self.server.start_process_with(self.brokers, flags);
    }

    fn change_folder(&mut self, offline: OfflineStep) {
        match offline {
            OfflineStep::Nothing => drop(run(&self.server, &["data", "path", "--data=data"])),
            OfflineStep::Compact => drop(run(&self.server, &["data", "compact", "--data=data"])),
            OfflineStep::KilledCompact => {
                let mut command = kafkarium_command(self.server.folder());
                command
                    .args(["data", "compact", "--data=data"])
                    .stdout(Stdio::null())
                    .stderr(Stdio::null());
                let mut child = ChildProcess::spawn(&mut command);
                // Any instant will do.
                std::thread::park_timeout(Duration::from_millis(self.rng.next_below(200)));
                child.stop(Signal::KILL);
            }
            OfflineStep::CompactWithoutChecksums => {
                let databases =
                    self.server.files().into_iter().filter(|path| path.ends_with("store.redb"));
                databases.for_each(|path| compact_without_checksums(&path));
            }
            OfflineStep::AddLogDir => self.log_dirs = (self.log_dirs + 1).min(3),
            OfflineStep::AddInitLine => {
                let value = format!("line-{}", self.init_lines.len());
                self.init_lines.push(format!("produce {INIT_TOPIC} --value {value}\n"));
                self.model
                    .entry(INIT_TOPIC.to_owned())
                    .or_insert_with(|| vec![PartitionModel::default()])[0]
                    .values
                    .push(value);
            }
            OfflineStep::RunInMemory => {
                self.server
                    .start_process_with(self.brokers, vec!["--durability=memory".to_owned()]);
                run(
                    &self.server,
                    &["produce", TOPICS[0], "-b", &self.server.bootstrap(), "--value", "in memory"],
                );
                self.server.stop_process();
            }
            OfflineStep::RunOtherProject => {
                write_project(self.server.folder(), "other", "KAFKA_LOG_RETENTION_HOURS: 1");
                run_project(self.server.folder(), "other", "produce orders --value other");
            }
            OfflineStep::RunOtherProjectByVariable => self.run_project_by_variable(),
            OfflineStep::RunDemo => self.run_demo(),
            OfflineStep::OmitSettings => {}
            OfflineStep::CompactOnFullDisk => self.compact_on_full_disk(),
            OfflineStep::Reset => {
                run(&self.server, &["data", "reset", "--yes", "--data=data"]);
                self.brokers = 3;
                self.log_dirs = 1;
                self.model.clear();
                self.init_lines.clear();
            }
        }
    }

    fn run_project_by_variable(&self) {
        let home = self.server.folder();
        let short_retention =
            "KAFKA_LOG_RETENTION_HOURS: 1\n      KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS: 50";
        write_project(home, "guest", short_retention);
        let command = || {
            let mut command = kafkarium_command(home);
            command.env("KAFKARIUM_DATA", "data");
            command
        };

        let lines = "wait under-replicated = 0 --within 60s\nconfig describe broker 1 --all\n";
        let output = command()
            .args(["up", "--plain", "--compose=guest"])
            .args(tolerant_flags())
            .run_with_input(lines);
        let is_withheld = output.stdout.contains("log.retention.hours = 168");
        assert!(output.is_success() && is_withheld, "{output:?}");

        let output =
            command().args(["data", "reset", "--yes", "--compose=guest"]).run_with_input("");
        assert_eq!(output.code, Some(2), "{output:?}");
    }

    /// Opens the console as the README does, and deletes the topics that the demo has created.
    fn run_demo(&self) {
        let created = DEMO_TOPICS.iter().filter(|(name, _)| !self.model.contains_key(*name));
        let deletions: String =
            created.map(|(name, _)| format!("topic delete {name}\nyes\n")).collect();
        let mut command = kafkarium_command(self.server.folder());
        command
            .args(["up", "--plain", "--port", &self.server.port(1).to_string()])
            .args(tolerant_flags());
        let output = command
            .run_with_input(format!("wait acked > 50 --within 60s\nproduce stop\n{deletions}"));
        assert!(output.is_success(), "{output:?}");
    }

    /// The brokers run in this process, because a real small disk needs privileges.
    fn compact_on_full_disk(&self) {
        // No other space can return afterwards.
        run(&self.server, &["data", "compact", "--data=data"]);
        let folder = self.server.folder().join("data").canonicalize().expect("a path");
        // The reserve is a quarter of it.
        let disk = SimulatedDisk::new(&folder, 96 * MIB);
        disk.leave_free(22 * MIB);
        let brokers = u8::try_from(self.brokers).expect("few");
        let cluster =
            start_live_cluster(&folder, ClusterOptions { brokers, ..ClusterOptions::default() });
        for line in [
            "topic alter state --set min.compaction.lag.ms=0",
            "produce state --key two",
            "topic delete state",
        ] {
            let reply = cluster.execute(parse_line(line).expect("a command"));
            assert!(reply.is_success(), "{line}: {reply:?}");
        }
        cluster.shut_down();
        drop(cluster);
        drop(open_data_dir(&folder).expect("it is released"));
    }

    fn read_cluster(&self) -> ClusterModel {
        let topics = read_contents(&self.server.bootstrap()).into_iter().map(|(name, topic)| {
            let partitions = topic.partitions.into_values().map(|partition| PartitionModel {
                start: partition.start,
                values: partition
                    .records
                    .into_iter()
                    .map(|record| record.value.unwrap_or_default())
                    .collect(),
                group_offset: partition.group_offset,
            });
            (name, partitions.collect())
        });
        topics.collect()
    }
}

/// Offsets instead of values, for messages.
fn summary(model: &ClusterModel) -> String {
    let offsets = |one: &PartitionModel| (one.start..one.end(), one.group_offset);
    let topics = model
        .iter()
        .map(|(name, partitions)| (name, partitions.iter().map(offsets).collect::<Vec<_>>()));
    format!("{:?}", topics.collect::<Vec<_>>())
}

/// Runs every kind of step equally often, in a random order.
fn check_seed(seed: u64, step_count: usize) {
    let mut run = FolderRun::start(seed);
    let mut steps: Vec<Step> = STEPS.into_iter().cycle().take(step_count).collect();
    run.rng.shuffle(&mut steps);
    for (number, step) in steps.into_iter().enumerate() {
        println!("seed {seed}, step {number}: {step:?}");
        run.apply(step);
        let found = run.read_cluster();
        assert!(
            found == run.model,
            "seed {seed}, {step:?}:\n{}\nand not\n{}",
            summary(&found),
            summary(&run.model)
        );
        assert!(!run.server.stderr().contains("is damaged"), "seed {seed}, {step:?}");
    }
}

#[test]
fn clients_read_what_the_model_holds_after_every_step() {
    let first = env_number("FOLDER_SEED", 1);
    let count = env_number("FOLDER_SEEDS", sweep_size(1, 2));
    let step_count = usize::try_from(env_number("FOLDER_STEPS", STEPS.len() as u64)).expect("few");
    // Two at a time: a run mostly waits.
    std::thread::scope(|scope| {
        for lane in 0..2 {
            scope.spawn(move || {
                (first + lane..first + count)
                    .step_by(2)
                    .for_each(|seed| check_seed(seed, step_count))
            });
        }
    });
}
