//! The cost of idle partitions on three live brokers: acknowledgements, processor time at rest,
//! memory, start and failover, at 10, 1,000, 10,000 and 30,000 partitions with three replicas and a
//! record each. The last column is the time that the simulator needs for a script with a failover.
//! `cargo bench --bench partitions`, or with numbers of partitions:
//! `cargo bench --bench partitions -- 10 1000`.
//!
//! `KAFKARIUM` may name another program than the one that is built, `TMPDIR` the disk. Processor
//! and memory are read from `/proc`.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "only the core has neither clock nor threads"
)]

#[path = "../tests/support/child_process.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod child_process;

use bytes::Bytes;
use child_process::ChildProcess;
use kafka_protocol::messages as m;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{self, Request, RequestHeader, Response};
use kafkarium_protocol::records::BatchBuilder;
use parking_lot::Mutex;
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const SIZES: [usize; 4] = [10, 1_000, 10_000, 30_000];
/// Partitions of one topic at most.
const TOPIC_PARTITIONS: usize = 1_000;
const FIRST_PORT: u16 = 31_860;
/// The topic for acknowledgements; three partitions, so that each broker leads one.
const PROBE_TOPIC: &str = "probe";
const SAMPLES: usize = 2_000;
/// How long processor time is measured at rest.
const IDLE_TIME: Duration = Duration::from_secs(10);
/// Pause before a record without an acknowledgement is sent again.
const RETRY_BACKOFF: Duration = Duration::from_millis(5);
const TIMEOUT: Duration = Duration::from_mins(10);

fn main() {
    let sizes: Vec<usize> = std::env::args().filter_map(|argument| argument.parse().ok()).collect();
    println!(
        "| partitions | acknowledged, median | processor at rest | memory | start | start after kill -9 | leader killed | controllers | simulated failover |"
    );
    println!("|---:|---:|---:|---:|---:|---:|---:|---:|---:|");
    for partitions in if sizes.is_empty() { SIZES.to_vec() } else { sizes } {
        println!("{}", Measurement::measure(partitions));
    }
}

/// What was measured at one number of partitions.
struct Measurement {
    partitions: usize,
    acknowledged: Duration,
    /// In hundredths of one core.
    rest_percent: f64,
    memory_mib: u64,
    clean_start: Duration,
    start_after_kill: Duration,
    failover: Duration,
    /// Elections of controllers, without the one at each of the three starts.
    more_controllers: usize,
    simulated_failover: Duration,
}

impl Measurement {
    fn measure(partitions: usize) -> Measurement {
        let home = tempfile::tempdir().expect("a folder");
        let mut cluster = Cluster::new(home.path());
        cluster.start(true);
        cluster.ctl(&format!("topic create {PROBE_TOPIC} --partitions 3"));
        let topics: Vec<String> =
            (0..partitions.div_ceil(TOPIC_PARTITIONS)).map(|n| format!("load-{n}")).collect();
        for (number, topic) in topics.iter().enumerate() {
            let left = partitions - number * TOPIC_PARTITIONS;
            cluster
                .ctl(&format!("topic create {topic} --partitions {}", left.min(TOPIC_PARTITIONS)));
        }
        let all: Vec<&str> = topics.iter().map(String::as_str).chain([PROBE_TOPIC]).collect();
        wait_until("every partition has a record", || fill(&all).is_ok());
        wait_until("every partition is in sync", || is_fully_replicated(&all));
        let acknowledged = median_acknowledgement();
        let before = cluster.cpu_time();
        thread::sleep(IDLE_TIME);
        let rest_percent =
            (cluster.cpu_time() - before).as_secs_f64() / IDLE_TIME.as_secs_f64() * 100.0;
        let memory_mib = cluster.memory_mib();
        cluster.stop(Signal::TERM);
        let clean_start = cluster.start(false);
        wait_until("every partition is in sync", || is_fully_replicated(&all));
        cluster.stop(Signal::KILL);
        let start_after_kill = cluster.start(false);
        wait_until("every partition is in sync", || is_fully_replicated(&all));
        let failover = cluster.measure_failover();
        let more_controllers = cluster.controllers.lock().len() - 3;
        cluster.stop(Signal::KILL);
        Measurement {
            partitions,
            acknowledged,
            rest_percent,
            memory_mib,
            clean_start,
            start_after_kill,
            failover,
            more_controllers,
            simulated_failover: cluster.measure_simulated_failover(partitions),
        }
    }
}

impl std::fmt::Display for Measurement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let seconds = |time: Duration| format!("{:.2} s", time.as_secs_f64());
        write!(
            f,
            "| {} | {:.2} ms | {:.1} % | {} MiB | {} | {} | {} | {} | {} |",
            self.partitions,
            self.acknowledged.as_secs_f64() * 1_000.0,
            self.rest_percent,
            self.memory_mib,
            seconds(self.clean_start),
            seconds(self.start_after_kill),
            seconds(self.failover),
            match self.more_controllers {
                0 => "one throughout".to_owned(),
                more => format!("{more} more"),
            },
            seconds(self.simulated_failover)
        )
    }
}

/// The program, in a folder of its own.
struct Cluster<'a> {
    home: &'a Path,
    process: Option<ChildProcess>,
    /// The brokers that became controller, in order.
    controllers: Arc<Mutex<Vec<i64>>>,
}

impl<'a> Cluster<'a> {
    fn new(home: &'a Path) -> Cluster<'a> {
        Cluster { home, process: None, controllers: Arc::default() }
    }

    fn program(&self) -> Command {
        let built = || env!("CARGO_BIN_EXE_kafkarium").into();
        let mut command = Command::new(std::env::var_os("KAFKARIUM").unwrap_or_else(built));
        command.env_clear().env("HOME", self.home).env("XDG_RUNTIME_DIR", self.home);
        command.current_dir(self.home).stdin(Stdio::null());
        command
    }

    /// Starts it. Returns the time until every broker is ready and, unless it is a new cluster,
    /// accepts a record.
    fn start(&mut self, is_new: bool) -> Duration {
        let ready = self.home.join("ready");
        // It may have been killed and left it.
        let _ = std::fs::remove_file(&ready);
        let started = Instant::now();
        let mut command = self.program();
        command.args([
            "serve",
            "--brokers=3",
            "--data=data",
            "--socket=control",
            "--ready-file=ready",
        ]);
        let mut process =
            ChildProcess::spawn(command.arg(format!("--port={FIRST_PORT}")).stdout(Stdio::piped()));
        let events = BufReader::new(process.stdout.take().expect("a pipe"));
        let controllers = Arc::clone(&self.controllers);
        thread::spawn(move || {
            for line in events
                .lines()
                .map_while(io::Result::ok)
                .filter(|line| line.contains("\"quorum_role\""))
            {
                let event: serde_json::Value =
                    serde_json::from_str(&line).expect("a JSON object a line");
                if event["to"] == "leader" {
                    controllers.lock().push(event["broker"].as_i64().expect("a broker"));
                }
            }
        });
        self.process = Some(process);
        wait_until("it is ready", || ready.exists());
        if !is_new {
            wait_until("a record is acknowledged", || produce_probe(0).is_ok());
        }
        started.elapsed()
    }

    fn stop(&mut self, signal: Signal) {
        self.process.take().expect("it runs").stop(signal);
    }

    fn ctl(&self, line: &str) {
        let output = self
            .program()
            .args(["ctl", "--socket=control"])
            .args(line.split(' '))
            .output()
            .expect("it starts");
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }

    fn read_proc(&self, file: &str) -> String {
        let id = self.process.as_ref().expect("it runs").id();
        std::fs::read_to_string(format!("/proc/{id}/{file}")).expect("Linux")
    }

    /// The time that the process has spent on a core.
    fn cpu_time(&self) -> Duration {
        let stat = self.read_proc("stat");
        let fields: Vec<&str> =
            stat.rsplit(") ").next().expect("a name in brackets").split(' ').collect();
        let ticks: u64 =
            [11, 12].iter().map(|at| fields[*at].parse::<u64>().expect("a number")).sum();
        // Linux counts in hundredths of a second.
        Duration::from_millis(ticks * 10)
    }

    fn memory_mib(&self) -> u64 {
        let status = self.read_proc("status");
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).expect("its memory");
        line.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") / 1_024
    }

    /// Kills a leader that is not the controller. Returns the time until its partition accepts a
    /// record again.
    fn measure_failover(&self) -> Duration {
        let controller = *self.controllers.lock().last().expect("there is one");
        // After a start one broker leads everything for a moment.
        let led_by_another = || {
            let found = metadata(&[PROBE_TOPIC]).ok()?;
            let mut led = found.topics.iter().flat_map(|topic| &topic.partitions);
            let found =
                led.find(|one| one.leader_id.0 >= 0 && i64::from(one.leader_id.0) != controller)?;
            Some((found.partition_index, found.leader_id.0))
        };
        wait_until("not only the controller leads", || led_by_another().is_some());
        let (partition, leader) = led_by_another().expect("just seen");
        let started = Instant::now();
        self.ctl(&format!("kill {leader}"));
        wait_until("a record is acknowledged", || produce_probe(partition).is_ok());
        started.elapsed()
    }

    /// The time to play a script in the simulator, which creates the partitions, kills a broker and
    /// waits until it is in sync again.
    fn measure_simulated_failover(&self, partitions: usize) -> Duration {
        let mut lines = vec!["```kafkarium".to_owned()];
        for first in (0..partitions).step_by(TOPIC_PARTITIONS) {
            let count = (partitions - first).min(TOPIC_PARTITIONS);
            lines.push(format!("topic create load-{first} --partitions {count} --replicas 3"));
        }
        let failover = [
            "run 1s",
            "kill 2",
            "wait under-replicated > 0 --within 20s",
            "wait leaderless = 0 --within 20s",
            "run 1s",
            "start 2",
            "wait under-replicated = 0 --within 60s",
            "```",
        ];
        lines.extend(failover.map(str::to_owned));
        std::fs::write(self.home.join("failover.md"), lines.join("\n")).expect("written");

        let started = Instant::now();
        let output =
            self.program().args(["play", "--check", "failover.md"]).output().expect("it starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        started.elapsed()
    }
}

fn wait_until(what: &str, holds: impl Fn() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < TIMEOUT, "not in time: {what}");
        thread::sleep(RETRY_BACKOFF);
    }
}

fn median_acknowledgement() -> Duration {
    let mut connection = Connection::to_leader(0).expect("it leads");
    let mut took: Vec<Duration> = (0..SAMPLES)
        .map(|_| {
            let started = Instant::now();
            connection.produce(PROBE_TOPIC, &[0]).expect("acknowledged");
            started.elapsed()
        })
        .collect();
    took.sort_unstable();
    took[SAMPLES / 2]
}

/// One record into a partition of the probe, on all replicas.
fn produce_probe(partition: i32) -> io::Result<()> {
    Connection::to_leader(partition)?.produce(PROBE_TOPIC, &[partition])
}

/// One record into each partition.
fn fill(topics: &[&str]) -> io::Result<()> {
    let mut led: BTreeMap<i32, BTreeMap<&str, Vec<i32>>> = BTreeMap::new();
    let found = metadata(topics)?;
    for (name, topic) in topics.iter().zip(&found.topics) {
        for partition in &topic.partitions {
            led.entry(partition.leader_id.0)
                .or_default()
                .entry(name)
                .or_default()
                .push(partition.partition_index);
        }
    }
    for (leader, topics) in led {
        let mut connection = Connection::to_broker(leader)?;
        for (topic, partitions) in topics {
            connection.produce(topic, &partitions)?;
        }
    }
    Ok(())
}

fn metadata(topics: &[&str]) -> io::Result<m::MetadataResponse> {
    let ports = FIRST_PORT..FIRST_PORT + 3;
    let mut any = ports
        .into_iter()
        .find_map(|port| Connection::new(port).ok())
        .ok_or(io::ErrorKind::NotConnected)?;
    any.metadata(topics)
}

fn is_fully_replicated(topics: &[&str]) -> bool {
    metadata(topics).is_ok_and(|found| {
        let partitions = || found.topics.iter().flat_map(|topic| &topic.partitions);
        partitions().count() > 0
            && partitions().all(|one| one.leader_id.0 >= 0 && one.isr_nodes.len() == 3)
    })
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn kafka_error(code: i16) -> io::Error {
    io::Error::other(format!("error {code}"))
}

struct Connection(TcpStream);

impl Connection {
    fn new(port: u16) -> io::Result<Connection> {
        let stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        Ok(Connection(stream))
    }

    fn to_broker(id: i32) -> io::Result<Connection> {
        let nth = u16::try_from(id - 1).map_err(|_| kafka_error(-1))?;
        Connection::new(FIRST_PORT + nth)
    }

    fn to_leader(partition: i32) -> io::Result<Connection> {
        let found = metadata(&[PROBE_TOPIC])?;
        let partitions = found.topics.iter().flat_map(|topic| &topic.partitions);
        let leader = partitions
            .filter(|found| found.partition_index == partition)
            .map(|found| found.leader_id.0)
            .next();
        Connection::to_broker(leader.ok_or(io::ErrorKind::NotFound)?)
    }

    fn send(&mut self, version: i16, request: Request) -> io::Result<Response> {
        let header = RequestHeader {
            api: request.api(),
            version,
            correlation_id: 1,
            client_id: None,
            client_host: None,
        };
        let frame = codec::encode_request(&header, &request).expect("encodes").to_bytes();
        self.0.write_all(&frame)?;
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut payload = vec![0; usize::try_from(u32::from_be_bytes(length)).expect("short")];
        self.0.read_exact(&mut payload)?;
        Ok(codec::decode_response(header.api, version, Bytes::from(payload)).expect("readable").1)
    }

    fn metadata(&mut self, topics: &[&str]) -> io::Result<m::MetadataResponse> {
        let named = |topic: &&str| {
            MetadataRequestTopic::default().with_name(Some(m::TopicName(text(topic))))
        };
        let request =
            m::MetadataRequest::default().with_topics(Some(topics.iter().map(named).collect()));
        match self.send(9, Request::Metadata(request))? {
            Response::Metadata(found) => Ok(found),
            other => panic!("metadata, and not {other:?}"),
        }
    }

    /// A record into each of these partitions of a topic, on all replicas.
    fn produce(&mut self, topic: &str, partitions: &[i32]) -> io::Result<()> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis();
        let batch = BatchBuilder::new()
            .with_keyless_record(i64::try_from(now).expect("a time"), &[7; 100])
            .build()
            .expect("a batch");
        let records = batch.to_bytes();
        let data = partitions.iter();
        let data = data.map(|index| {
            PartitionProduceData::default().with_index(*index).with_records(Some(records.clone()))
        });
        let data = TopicProduceData::default()
            .with_name(m::TopicName(text(topic)))
            .with_partition_data(data.collect());
        let request = m::ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![data]);
        let Response::Produce(response) = self.send(9, Request::Produce(request))? else {
            panic!("another answer")
        };
        let codes = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses)
            .map(|one| one.error_code);
        codes.filter(|code| *code != 0).map(kafka_error).map(Err).next().unwrap_or(Ok(()))
    }
}
