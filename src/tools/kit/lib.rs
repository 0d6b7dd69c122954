//! A cluster of real brokers in a Rust test, with faults.
//!
//! [`Cluster::start`] starts three brokers, and [`Cluster::builder`] any other cluster. The code
//! under test connects to [`Cluster::bootstrap`] with its usual Kafka client.
//!
//! | to | call |
//! |---|---|
//! | create a topic | [`Cluster::topic`], [`Cluster::topic_with`] |
//! | write records, read them, or wait for some | [`Cluster::produce`], [`Cluster::consume`], [`Cluster::wait_for_records`] |
//! | inject a fault until its [`Fault`] is dropped | [`Cluster::killed`], [`Cluster::suspended`], [`Cluster::cut`], [`Cluster::delayed`] |
//! | lose one message, or restart brokers | [`Cluster::drop_next`], [`Cluster::restart`] |
//! | inject random faults | [`Cluster::chaos`] |
//! | wait for a state, or find lost records | [`Cluster::wait`], [`Cluster::ledger`], [`Cluster::losses`] |
//! | run any command of `kafkarium ctl` | [`Cluster::run`] |
//! | find out why a test has failed | [`Cluster::facts`], [`Cluster::keep`] |
//!
//! Every method returns when its effect is complete. In async code it blocks the thread of its
//! caller, so a test whose spawned tasks have to continue meanwhile needs
//! `#[tokio::test(flavor = "multi_thread")]`.
//!
//! Clusters in one process or in several do not affect each other, so tests can run in parallel.
//! Nothing remains of a cluster when its [`Cluster`] is dropped or its process is killed.
//!
//! The kits for other languages have the same methods.
#![forbid(unsafe_code)]
#![warn(missing_docs)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod records;

use kafkarium_cluster::control_socket::ControlSocketServer;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{Reply, parse_line, quote_word};
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, DataDirLocation, ExtraListenerOptions};
use kafkarium_config::runtime_files::recordings_folder;
use kafkarium_config::server_config;
use kafkarium_http::HttpServer;
use kafkarium_live::{BoundPort, LiveCluster};
use kafkarium_net::config::SchemaRegistryClientConfig;
use kafkarium_text::escape;
use kafkarium_view::cluster_api::{
    ClusterApi, ClusterReportScope, ReportItemSelection, TopicLedger,
};
use parking_lot::Mutex;
use serde_json::Value;
use std::fmt::{self, Display};
use std::fs::{self, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

#[doc(inline)]
pub use kafkarium_base::config::Timing;
#[doc(inline)]
pub use kafkarium_config::options::Durability;
#[doc(inline)]
pub use kafkarium_view::cluster_api::LostOffsetRange;
#[doc(inline)]
pub use kafkarium_view::record_access::RecordPosition;
pub use records::{NewRecord, Record};

/// How long brokers may take to start; on an idle machine it is a tenth of a second.
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// How long the ledger waits for partitions without a leader.
const LEDGER_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How many faults, and how many other events, the report of a failed test shows.
const EVENTS_SHOWN: usize = 40;
/// Random seeds have at most six digits, so that they are easy to type.
const RANDOM_SEED_MAX: u64 = 1_000_000;
/// Longer than any test takes.
const CHAOS_MAX: &str = "1h";
/// So many letters of a recording's name are the test's: a file's name has 255 bytes at most.
const NAME_MAX: usize = 50;

/// The error of a method of [`Cluster`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The cluster did not start.
    #[error("the cluster did not start: {0}")]
    Start(Box<dyn std::error::Error + Send + Sync>),
    /// A command is invalid, or the cluster rejected it.
    #[error("`{line}`: {reason}")]
    Refused {
        /// The command.
        line: String,
        /// The cluster's reason.
        reason: String,
    },
    /// A condition did not become true within its timeout.
    #[error("`{line}`: {reason}")]
    TimedOut {
        /// The command.
        line: String,
        /// The state at the timeout.
        reason: String,
    },
    /// There is no topic of this name.
    #[error("there is no topic {0}")]
    NoTopic(String),
    /// A partition has no leader, so it is unknown whether its records are lost.
    #[error("{unchecked} of {acked} records of {topic} cannot be looked for")]
    Unchecked {
        /// The topic whose records cannot be checked.
        topic: String,
        /// Records that were acknowledged.
        acked: u64,
        /// Of those, records that could not be checked.
        unchecked: u64,
    },
    /// A recording could not be written.
    #[error("{}: {reason}", path.display())]
    Keep {
        /// The file, or the folder that it was to be in.
        path: PathBuf,
        /// The disk's error.
        reason: io::Error,
    },
}

/// The result of a command.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    /// The output, as `kafkarium ctl` prints it.
    pub text: String,
    /// The same as JSON; `null` if the command has no data.
    pub data: Value,
}

/// How many records were acknowledged to producers, and how many of them are lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Ledger {
    /// The number of acknowledged records.
    pub acked: u64,
    /// How many of them can no longer be read.
    pub lost: u64,
}

/// The options of a cluster, from [`Cluster::builder`]. The default is three brokers with short
/// timeouts that keep records in memory.
///
/// ```no_run
/// # use kafkarium_kit::Cluster;
/// let kafka = Cluster::builder().brokers(5).setting("min.insync.replicas", 3).start()?;
/// # Ok::<(), kafkarium_kit::Error>(())
/// ```
#[derive(Debug, Clone)]
#[must_use = "`start` starts it"]
pub struct Builder {
    options: ClusterOptions,
    has_schema_registry: bool,
}

/// A running cluster in this process, which stops when it is dropped.
///
/// If the test panics or a method has returned an error, dropping prints [the last
/// events](Cluster::facts) to standard error. After a panic it also [saves a
/// recording](Cluster::keep) under the test's name.
///
/// # Panics
/// Methods do their work on a thread of their own. They panic if the operating system refuses that
/// thread, and pass on its panics.
pub struct Cluster {
    bootstrap: String,
    schema_registry_url: Option<String>,
    /// The id of the last event of its start.
    start_event: u64,
    has_error: AtomicBool,
    /// The seeds of its random faults.
    seeds: Mutex<Vec<u64>>,
    /// `None` while it is dropped.
    running: Option<RunningCluster>,
}

/// The parts of a running cluster, in the order in which they are dropped.
struct RunningCluster {
    /// Serves `kafkarium ctl` and `kafkarium attach`, for tests that are stopped in a debugger.
    control: Option<ControlSocketServer>,
    schema_registry: Option<HttpServer>,
    api: Arc<dyn ClusterApi>,
    live: LiveCluster,
}

/// A fault that lasts until this is dropped. Dropping ignores errors; [`Fault::end`] returns them.
#[must_use = "the fault ends when this is dropped"]
#[derive(Debug)]
pub struct Fault<'a> {
    cluster: &'a Cluster,
    /// The command that ends it; `None` once it has.
    end: Option<String>,
}

/// Random faults that last until this is dropped. Dropping ignores a failed recovery;
/// [`Chaos::end`] returns it.
#[must_use = "the faults end when this is dropped"]
#[derive(Debug)]
pub struct Chaos<'a> {
    cluster: &'a Cluster,
    line: String,
    /// The thread that injects and heals the faults; `None` once all are healed.
    chaos_thread: Option<JoinHandle<Reply>>,
}

impl Builder {
    /// Sets the number of brokers, 1 to 9. The default is 3.
    pub fn brokers(mut self, count: u8) -> Builder {
        self.options.brokers = count;
        self
    }

    /// Adds up to 9 nodes that are only controllers, with ids from 101 on. The quorum then survives
    /// the loss of any brokers.
    pub fn dedicated_controllers(mut self, count: u8) -> Builder {
        self.options.dedicated_controllers = Some(count);
        self
    }

    /// Sets the timeouts. With the default, [`Timing::Lab`], a failover takes less than a second;
    /// [`Timing::Kafka`] has Kafka's own.
    pub fn timing(mut self, timing: Timing) -> Builder {
        self.options.timing = timing;
        self
    }

    /// Sets when a record counts as written. The default is [`Durability::Memory`]; faults of disks
    /// need [`Durability::Process`].
    pub fn durability(mut self, durability: Durability) -> Builder {
        self.options.durability = durability;
        self
    }

    /// Sets a configuration of all brokers, with Kafka's name and unit:
    /// `.setting("log.retention.ms", 60_000)`. [`Builder::start`] checks it.
    pub fn setting(mut self, key: impl Into<String>, value: impl Display) -> Builder {
        self.options.settings.push(KeyValueArg { key: key.into(), value: value.to_string() });
        self
    }

    /// Gives each broker a second listener with TLS, logins and ACLs. [`Cluster::secured`] returns
    /// what clients need for it.
    pub fn secure(mut self) -> Builder {
        self.options.is_secure = true;
        self.options.listeners = vec![ExtraListenerOptions::sasl_ssl(None, 0)];
        self
    }

    /// Starts a schema registry too, on a free port. [`Cluster::schema_registry`] returns its URL.
    pub fn schema_registry(mut self) -> Builder {
        self.has_schema_registry = true;
        self
    }

    /// Starts the cluster on free ports, and waits until it accepts records.
    ///
    /// # Errors
    /// [`Error::Start`] if an option is invalid, the operating system refuses a port or a folder,
    /// or the brokers are not ready within 60 seconds.
    pub fn start(self) -> Result<Cluster, Error> {
        on_own_thread(|| self.start_blocking()).map_err(Error::Start)
    }

    /// Starts the brokers, waits until they are ready, and then starts the servers beside them.
    fn start_blocking(self) -> Result<Cluster, Box<dyn std::error::Error + Send + Sync>> {
        let mut messages = StartMessages::default();
        let options = server_config::apply_own_settings(self.options, &mut messages)?;
        options.validate()?;

        let mut data = DataDir::open(&options.data_location)?;
        let socket = data.default_socket_path();
        data.record_lock_owner(Some(socket.clone()))?;

        let live = LiveCluster::start(options, messages, data)?;
        live.wait_ready(START_TIMEOUT)?;
        live.wait_for_leaders();
        live.create_users()?;

        let schema_registry =
            self.has_schema_registry.then(|| start_schema_registry(&live)).transpose()?;
        let schema_registry_url = schema_registry.as_ref().map(HttpServer::url);
        // Only commands from a shell need the socket, so a test runs without it.
        let control = ControlSocketServer::bind(&socket, live.control_socket_api()).ok();

        let start_event = live.events_after(0).0.last().map_or(0, |event| event.number);
        let bootstrap = live.bootstrap_servers();
        let api = live.api_with_recording();
        let running = Some(RunningCluster { control, schema_registry, api, live });
        Ok(Cluster {
            bootstrap,
            schema_registry_url,
            start_event,
            has_error: AtomicBool::new(false),
            seeds: Mutex::default(),
            running,
        })
    }
}

impl Cluster {
    /// Starts three brokers on free ports, and waits until they accept records.
    ///
    /// # Errors
    /// [`Error::Start`] if the operating system refuses a port or a folder, or the brokers are not
    /// ready within 60 seconds.
    pub fn start() -> Result<Cluster, Error> {
        Cluster::builder().start()
    }

    /// Returns the default options, to change them before the start.
    pub fn builder() -> Builder {
        let data_location = DataDirLocation::Ephemeral;
        let durability = Durability::Memory;
        Builder {
            options: ClusterOptions {
                first_port: 0,
                data_location,
                durability,
                ..ClusterOptions::default()
            },
            has_schema_registry: false,
        }
    }

    /// The value of `bootstrap.servers` for clients: `HOST:PORT` of each broker, separated by
    /// commas.
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// The bootstrap servers with TLS, and the folder with client configurations for the users
    /// `admin`, `app` and `reader`. `None` without [`Builder::secure`].
    pub fn secured(&self) -> Option<(String, PathBuf)> {
        self.running_cluster().live.secure_bootstrap_and_config_dir()
    }

    /// The value of `schema.registry.url` for serializers. `None` without
    /// [`Builder::schema_registry`].
    pub fn schema_registry(&self) -> Option<&str> {
        self.schema_registry_url.as_deref()
    }

    /// Creates a topic. Each partition has a replica on every broker, up to three.
    ///
    /// # Errors
    /// [`Error::Refused`] if the topic exists, its name is invalid, or `partitions` is 0.
    pub fn topic(&self, name: &str, partitions: u32) -> Result<(), Error> {
        self.topic_with(name, partitions, &[])
    }

    /// Creates a topic with settings: `&[("cleanup.policy", "compact")]`.
    ///
    /// # Errors
    /// [`Error::Refused`] as for [`Cluster::topic`], and if a setting is invalid.
    pub fn topic_with(
        &self,
        name: &str,
        partitions: u32,
        settings: &[(&str, &str)],
    ) -> Result<(), Error> {
        let option = |(key, value): &(&str, &str)| {
            format!(" --config {}", quote_word(&format!("{key}={value}")))
        };
        let options: String = settings.iter().map(option).collect();
        self.run(&format!("topic create {name} --partitions {partitions}{options}")).map(drop)
    }

    /// Kills brokers, like `kill -9`, and starts them again when the fault ends.
    ///
    /// `brokers_spec` is an id (`2`), several (`"1 3"`), or a role: `"leader of orders-0"`,
    /// `"controller"`, `"coordinator of billing"`.
    ///
    /// # Errors
    /// [`Error::Refused`] if there is no such broker.
    pub fn killed(&self, brokers_spec: impl Display) -> Result<Fault<'_>, Error> {
        let brokers = self.run_broker_command(&format!("kill {brokers_spec}"))?;
        Ok(self.new_fault_guard(format!("start {brokers}")))
    }

    /// Suspends brokers, like `SIGSTOP`, until the fault ends: their connections stay open, and
    /// they do not respond. `brokers_spec` is as in [`Cluster::killed`].
    ///
    /// # Errors
    /// [`Error::Refused`] if there is no such broker.
    pub fn suspended(&self, brokers_spec: impl Display) -> Result<Fault<'_>, Error> {
        let brokers = self.run_broker_command(&format!("suspend {brokers_spec}"))?;
        Ok(self.new_fault_guard(format!("resume {brokers}")))
    }

    /// Drops everything that is sent over a link, until the fault ends. The end removes every fault
    /// of that link.
    ///
    /// `link` names both sides: `"1 2"`, `"1 2,3"`, `"1 clients"`, or `"1 to 2"` for one direction.
    ///
    /// # Errors
    /// [`Error::Refused`] if there is no such link.
    pub fn cut(&self, link: &str) -> Result<Fault<'_>, Error> {
        self.run(&format!("link cut {link}"))?;
        Ok(self.new_fault_guard(format!("link heal {link}")))
    }

    /// Delays everything that is sent over a link, in whole milliseconds, until the fault ends.
    /// `link` and the end are as in [`Cluster::cut`].
    ///
    /// # Errors
    /// [`Error::Refused`] if there is no such link.
    pub fn delayed(&self, link: &str, by: Duration) -> Result<Fault<'_>, Error> {
        self.run(&format!("link delay {link} {}ms", by.as_millis()))?;
        Ok(self.new_fault_guard(format!("link heal {link}")))
    }

    /// Drops the next message of a kind: `"response of Produce"`, `"request of OffsetCommit"`. A
    /// request whose response is dropped has been executed.
    ///
    /// # Errors
    /// [`Error::Refused`] if `message` has another form or names no API.
    pub fn drop_next(&self, message: &str) -> Result<(), Error> {
        self.run(&format!("drop next {message}")).map(drop)
    }

    /// Restarts brokers one after the other, each with a controlled shutdown. `brokers_spec` is as
    /// in [`Cluster::killed`].
    ///
    /// # Errors
    /// [`Error::Refused`] if there is no such broker, or one does not start again.
    pub fn restart(&self, brokers_spec: impl Display) -> Result<(), Error> {
        self.run(&format!("restart {brokers_spec}")).map(drop)
    }

    /// Removes every fault, and starts every broker that is down.
    ///
    /// # Errors
    /// [`Error::Refused`] if a broker does not start again.
    pub fn heal(&self) -> Result<(), Error> {
        self.run("heal").map(drop)
    }

    /// Injects random faults, one at a time, until the result is dropped or an hour has passed.
    /// Then it heals them all.
    ///
    /// A seed injects the same faults in the same order: `chaos(4711)`. `chaos(None)` chooses one,
    /// which the report of a failed test shows.
    pub fn chaos(&self, seed: impl Into<Option<u64>>) -> Chaos<'_> {
        let seed = seed
            .into()
            .unwrap_or_else(|| RandomState::new().hash_one(self.start_event) % RANDOM_SEED_MAX);
        self.seeds.lock().push(seed);

        let line = format!("chaos --seed {seed} --for {CHAOS_MAX}");
        let live = self.running_cluster().live.clone();
        let command = parse_line(&line).expect("a line of ours");
        Chaos {
            cluster: self,
            line,
            chaos_thread: Some(thread::spawn(move || live.execute(command))),
        }
    }

    /// Waits until a condition is true: `"isr orders-0 = 1,2,3"`, `"lag billing = 0"`.
    /// `kafkarium ctl wait --help` lists the conditions.
    ///
    /// # Errors
    /// [`Error::TimedOut`] with the present state if it is still false after `within`, and
    /// [`Error::Refused`] if it is invalid.
    pub fn wait(&self, condition: &str, within: Duration) -> Result<(), Error> {
        self.run(&format!("wait {condition} --within {}ms", within.as_millis())).map(drop)
    }

    /// Counts the acknowledged records of a topic, and those of them that are lost. While a
    /// partition has no leader it waits, for up to 10 seconds.
    ///
    /// # Errors
    /// [`Error::NoTopic`], or [`Error::Unchecked`] if a partition still has no leader.
    pub fn ledger(&self, topic: &str) -> Result<Ledger, Error> {
        self.topic_ledger(topic).map(|TopicLedger { acked, lost, .. }| Ledger { acked, lost })
    }

    /// The offsets of the records that [`Cluster::ledger`] counts as lost: the first 100 ranges,
    /// ordered by partition and offset.
    ///
    /// # Errors
    /// As for [`Cluster::ledger`].
    pub fn losses(&self, topic: &str) -> Result<Vec<LostOffsetRange>, Error> {
        self.topic_ledger(topic).map(|ledger| ledger.losses)
    }

    /// Runs a line of the command language: `"link lose 1 2 20%"`. `kafkarium ctl --help` lists the
    /// commands.
    ///
    /// # Errors
    /// [`Error::Refused`] if the line is invalid or the command fails, and [`Error::TimedOut`] if
    /// it waits in vain.
    pub fn run(&self, line: &str) -> Result<Answer, Error> {
        let reply = match parse_line(line) {
            Ok(command) => on_own_thread(|| self.running_cluster().live.execute(command)),
            Err(error) => Reply::failed(error.to_string()),
        };
        self.flag_if_error(reply_to_result(line, reply))
    }

    /// The seeds of [`Cluster::chaos`], the last 40 faults since the cluster was ready, and the
    /// last 40 events about the test's topics and clients, as lines of text with their time in
    /// seconds.
    pub fn facts(&self) -> Vec<String> {
        let facts = on_own_thread(|| {
            self.running_cluster().api.events_after(self.start_event, Duration::ZERO)
        })
        .events;
        let seeds = self.seeds.lock().clone();

        let events =
            facts.iter().map(|event| &event.json).filter(|event| !is_about_internal_topic(event));
        let (faults, others): (Vec<_>, Vec<_>) = events.partition(|event| event["event"] == "host");

        let mut lines: Vec<_> =
            seeds.iter().map(|seed| format!("chaos with seed {seed}")).collect();
        for events in [faults, others] {
            let newest = &events[events.len().saturating_sub(EVENTS_SHOWN)..];
            lines.extend(newest.iter().map(|event| format_event(event)));
        }
        lines
    }

    /// Saves a recording of the cluster for `kafkarium open`, and returns its path.
    ///
    /// The file's name starts with `name`. Its folder is that of the variable
    /// `KAFKARIUM_RECORDINGS`, or else `kafkarium` in the temporary folder. If another user has
    /// that one, it is a new folder beside it.
    ///
    /// # Errors
    /// [`Error::Keep`] if the folder or the file cannot be written.
    pub fn keep(&self, name: &str) -> Result<PathBuf, Error> {
        let folder = recordings_folder();
        let failed = |path: &Path, reason| Error::Keep { path: path.to_owned(), reason };
        let recording = on_own_thread(|| self.running_cluster().api.recording_file_bytes())
            .map_err(|message| failed(&folder, io::Error::other(message)))?;

        fs::create_dir_all(&folder).map_err(|error| failed(&folder, error))?;
        let path = folder.join(unique_recording_name(name));
        let file = OpenOptions::new().write(true).create_new(true).open(&path);
        file.and_then(|mut file| file.write_all(&recording))
            .map_err(|error| failed(&path, error))?;
        Ok(path)
    }

    fn running_cluster(&self) -> &RunningCluster {
        self.running.as_ref().expect("it runs until it is dropped")
    }

    /// Runs a command, and returns the ids of the brokers that it affected.
    fn run_broker_command(&self, line: &str) -> Result<String, Error> {
        let output = self.run(line)?;
        let brokers =
            output.data["brokers"].as_array().expect("a command about brokers names them");
        Ok(brokers.iter().map(Value::to_string).collect::<Vec<_>>().join(" "))
    }

    fn new_fault_guard(&self, end: String) -> Fault<'_> {
        Fault { cluster: self, end: Some(end) }
    }

    fn topic_ledger(&self, topic: &str) -> Result<TopicLedger, Error> {
        self.flag_if_error(on_own_thread(|| {
            self.count_acked_records(topic, Instant::now() + LEDGER_TIMEOUT)
        }))
    }

    /// Returns the ledger of a topic as soon as all its records are checked, or fails at `until`.
    fn count_acked_records(&self, topic: &str, until: Instant) -> Result<TopicLedger, Error> {
        let RunningCluster { live, api, .. } = self.running_cluster();
        let scope = ClusterReportScope {
            partitions: ReportItemSelection::One(topic.to_owned()),
            groups: ReportItemSelection::None,
        };
        if api.report(&scope).partitions.is_empty() {
            return Err(Error::NoTopic(topic.to_owned()));
        }

        let mut version = 0;
        loop {
            let counts =
                api.topic_ledgers().unwrap_or_default().into_iter().find(|one| one.topic == topic);
            // No producer has written to it yet.
            let Some(counts) = counts else { return Ok(TopicLedger::default()) };
            if counts.unchecked == 0 {
                return Ok(counts);
            }

            if Instant::now() >= until {
                return Err(Error::Unchecked {
                    topic: counts.topic,
                    acked: counts.acked,
                    unchecked: counts.unchecked,
                });
            }
            version = live.wait_for_change(version, POLL_INTERVAL);
        }
    }

    /// Records an error: a test that ends with `?` fails without a panic.
    fn flag_if_error<T>(&self, result: Result<T, Error>) -> Result<T, Error> {
        self.has_error.fetch_or(result.is_err(), Ordering::Relaxed);
        result
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("bootstrap", &self.bootstrap).finish_non_exhaustive()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if thread::panicking() || self.has_error.load(Ordering::Relaxed) {
            // The test's runner keeps this for the report of a test that has failed.
            eprintln!(
                "What the cluster saw:\n{}",
                escape::escape_controls(self.facts().join("\n").as_bytes())
            );
        }

        if thread::panicking() {
            let test = thread::current().name().unwrap_or("cluster").to_owned();
            match self.keep(&test) {
                Ok(path) => {
                    eprintln!("Look at it: kafkarium open {}", quote_word(&path.to_string_lossy()))
                }
                Err(error) => eprintln!("No recording: {error}"),
            }
        }

        let running = self.running.take();
        on_own_thread(|| {
            if let Some(RunningCluster { control, schema_registry, api, live }) = running {
                drop((control, schema_registry));
                live.shut_down();
                drop((api, live));
            }
        });
    }
}

impl Fault<'_> {
    /// Ends the fault now.
    ///
    /// # Errors
    /// [`Error::Refused`], for example if a broker does not start again.
    pub fn end(mut self) -> Result<(), Error> {
        self.end.take().map_or(Ok(()), |line| self.cluster.run(&line).map(drop))
    }
}

impl Drop for Fault<'_> {
    fn drop(&mut self) {
        if let Some(line) = self.end.take() {
            // The cluster reports the error when it is dropped.
            let _ = self.cluster.run(&line);
        }
    }
}

impl Chaos<'_> {
    /// Ends the faults now, and waits until everything is healed.
    ///
    /// # Errors
    /// [`Error::TimedOut`] with the seed if the cluster did not recover from a fault.
    pub fn end(mut self) -> Result<(), Error> {
        on_own_thread(|| self.heal_and_join())
    }

    fn heal_and_join(&mut self) -> Result<(), Error> {
        let chaos_thread = self.chaos_thread.take().expect("it ends once");
        while !chaos_thread.is_finished() {
            // The faults may begin only after a `heal`, so it is repeated until the thread ends.
            let _ =
                self.cluster.running_cluster().live.execute(parse_line("heal").expect("a command"));
            thread::sleep(POLL_INTERVAL);
        }

        let reply = chaos_thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        self.cluster.flag_if_error(reply_to_result(&self.line, reply)).map(drop)
    }
}

impl Drop for Chaos<'_> {
    fn drop(&mut self) {
        if self.chaos_thread.is_some() {
            // The cluster reports a failed recovery when it is dropped.
            let _ = on_own_thread(|| self.heal_and_join());
        }
    }
}

/// Serves a schema registry on a free port, and has the cluster decode records with it.
fn start_schema_registry(live: &LiveCluster) -> io::Result<HttpServer> {
    let listeners = BoundPort::listen((Ipv4Addr::LOCALHOST, 0).into(), true)?.into_listeners();
    let server = HttpServer::start_registry(listeners, None, None, live.open_schema_registry()?)?;
    let config = SchemaRegistryClientConfig::from_url(&server.url());
    config.and_then(|config| live.use_schema_registry(config)).map_err(io::Error::other)?;
    Ok(server)
}

fn reply_to_result(line: &str, reply: Reply) -> Result<Answer, Error> {
    match reply {
        Reply::Done { text, data, warnings, .. } => {
            for warning in warnings {
                eprintln!("kafkarium: warning: {warning}");
            }
            Ok(Answer { text, data: data.into_value() })
        }
        Reply::Failed { reason, exit_code: Reply::TIMED_OUT, .. } => {
            Err(Error::TimedOut { line: line.to_owned(), reason })
        }
        Reply::Failed { reason, .. } => Err(Error::Refused { line: line.to_owned(), reason }),
    }
}

/// A name that no other recording has, with nothing in it that a folder or a shell takes for
/// something else.
fn unique_recording_name(test_name: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let is_plain =
        |character: char| character.is_alphanumeric() || ['_', '.', '-'].contains(&character);
    let plain: String = test_name
        .chars()
        .map(|character| if is_plain(character) { character } else { '-' })
        .take(NAME_MAX)
        .collect();

    let moment = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    format!(
        "{plain}-{moment}-{}-{}.krec",
        std::process::id(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    )
}

/// Does something on a thread of its own. A test's thread may belong to a tokio runtime, where
/// another one can neither be waited for nor dropped.
fn on_own_thread<T: Send>(action: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| scope.spawn(action).join()).unwrap_or_else(|panic| resume_unwind(panic))
}

fn is_about_internal_topic(event: &Value) -> bool {
    let of_partition =
        event["partition"].as_str().and_then(|name| name.rsplit_once('-')).map(|(topic, _)| topic);
    of_partition.into_iter().chain(event["topic"].as_str()).any(kafkarium_view::is_internal)
}

/// Formats an event: `   1.204 s  isr_changed  broker=1 isr=[1,2] partition=orders-0`.
fn format_event(event: &Value) -> String {
    let plain = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let is_shown =
        |name: &str| !["at_ms", "event", "fact", "id", "cause", "sentence"].contains(&name);
    let fields = event
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(name, value)| is_shown(name) && !value.is_null());
    let fields: Vec<String> =
        fields.map(|(name, value)| format!("{name}={}", plain(value))).collect();

    let name = event.get("fact").unwrap_or(&event["event"]);
    format!(
        "{:8.3} s  {}  {}",
        event["at_ms"].as_f64().unwrap_or(0.0) / 1000.0,
        plain(name),
        fields.join(" ")
    )
}
