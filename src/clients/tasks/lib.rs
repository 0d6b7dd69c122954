//! [`WorkloadTasks`]: the handle of the clients that run on sockets. Each is a state machine,
//! driven by a task of a small runtime that the host provides. `jobs.rs` runs the jobs that write
//! and read records, for the shell too. `transfer/` has the commands `copy` and `resend`.
//!
//! Invariant: each task ends when it is stopped or the handle is dropped.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod clients;
pub mod console;
mod consumer;
pub mod encodings;
pub mod filtering;
pub mod jobs;
mod ledger_consumer;
mod load;
mod reassigner;
mod record_access;
pub mod retention_guard;
mod save_records;
mod tail;
pub mod transfer;

pub use save_records::record_to_json;

use consumer::BackgroundConsumerTask;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::{ProduceFormInput, ProduceRecordsCommandArgs, Reply};
use kafkarium_net::address::BrokerAddress;
use kafkarium_net::cluster_identity::ClusterIdentity;
use kafkarium_net::config::{ConnectionConfig, SchemaRegistryClientConfig};
use kafkarium_net::wall_ms;
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::{TopicSchemaFile, TopicSchemas};
use kafkarium_view::ledger::LedgerReport;
use kafkarium_view::{CONSOLE_CLIENT_ID, TailId, TailUpdate, TopicTailRequest};
use kafkarium_workload::job::{CollectorLimit, ConsumeJobOptions};
use kafkarium_workload::ledger::{Ledger, WorkloadId};
use kafkarium_workload::{ClockSpeed, DEMO, LoadRecordSource, demo};
use load::LoadProducerTask;
use parking_lot::Mutex;
use reassigner::ReassignerTask;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use tail::TailReader;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

/// How long the stop of a cluster waits for the demo's members to leave their group.
const LEAVE_TIMEOUT: Duration = Duration::from_millis(300);
/// How often it checks them meanwhile.
const LEAVE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The access to a cluster without TLS. Before its addresses are known, no broker answers.
fn plaintext_config(servers: &str) -> ConnectionConfig {
    let placeholder = || vec![BrokerAddress { host: servers.to_owned(), port: 0 }];
    ConnectionConfig::from_addresses(
        BrokerAddress::parse_list(servers).unwrap_or_else(|_| placeholder()),
        jobs::CLIENT_ID,
    )
}

/// What all tasks share.
#[derive(Debug)]
struct WorkloadShared {
    /// How the cluster is reached.
    connection_config: Mutex<ConnectionConfig>,
    /// The schemas of its records.
    schemas: Mutex<TopicSchemas>,
    ledger: Mutex<Ledger>,
    speed: Mutex<ClockSpeed>,
    /// Cluster time, for the ledger.
    clock_ms: Mutex<u64>,
    /// The session timeout of members of groups, in milliseconds.
    session_timeout_ms: u32,
    /// The topics to which the demo workload writes nothing, because they are too large. `None`
    /// from its start until the host has measured them, which it waits for.
    full_demo_topics: Mutex<Option<BTreeSet<String>>>,
    /// Background consumers, by their names: the demo's, and those that commands started.
    consumers: Mutex<BTreeMap<String, BackgroundConsumerTask>>,
}

impl WorkloadShared {
    /// How a client of this name reaches the cluster.
    fn connection_config(&self, client_id: &str) -> ConnectionConfig {
        ConnectionConfig {
            client_id: client_id.to_owned(),
            ..self.connection_config.lock().clone()
        }
    }

    fn schemas(&self) -> Option<Arc<TopicSchemas>> {
        let schemas = self.schemas.lock();
        (!schemas.is_empty()).then(|| Arc::new(schemas.clone()))
    }
}

/// The handle of the background producers, consumers and tails that the program runs on a cluster.
#[derive(Debug)]
pub struct WorkloadTasks {
    runtime: Handle,
    shared: Arc<WorkloadShared>,
    loads: Mutex<BTreeMap<String, LoadProducerTask>>,
    tails: Mutex<BTreeMap<TailId, TailReader>>,
    /// Moves of partitions that continue after their command.
    reassigners: Mutex<Vec<ReassignerTask>>,
    /// The producers and consumers that a command waits for.
    one_shots: Mutex<Vec<AbortHandle>>,
    last_id: Mutex<u64>,
    /// Distinguishes loads from those of earlier runs, whose records may still exist.
    run_id: u64,
}

impl WorkloadTasks {
    /// Clients that run on a runtime and begin with these servers (`HOST:PORT,…`) of a cluster that
    /// uses plain text, such as our own. Otherwise as [`WorkloadTasks::with_config`].
    pub fn new(
        runtime: Handle,
        bootstrap_servers: &str,
        min_session_timeout_ms: u64,
    ) -> WorkloadTasks {
        WorkloadTasks::with_config(
            runtime,
            plaintext_config(bootstrap_servers),
            min_session_timeout_ms,
        )
    }

    /// How a client of this name reaches the cluster.
    pub fn connection_config(&self, client_id: &str) -> ConnectionConfig {
        self.shared.connection_config(client_id)
    }

    /// The schemas of its records, if they are known.
    pub fn schemas(&self) -> Option<Arc<TopicSchemas>> {
        self.shared.schemas()
    }

    /// Clients on a runtime, for a cluster with this access. The demo's members get a session
    /// timeout of at least `min_session_timeout_ms`. Nothing runs yet.
    pub fn with_config(
        runtime: Handle,
        config: ConnectionConfig,
        min_session_timeout_ms: u64,
    ) -> WorkloadTasks {
        let min_timeout_ms = u32::try_from(min_session_timeout_ms).unwrap_or(u32::MAX);
        WorkloadTasks {
            runtime,
            shared: Arc::new(WorkloadShared {
                // The settings for schemas were checked when the cluster was opened.
                schemas: Mutex::new(TopicSchemas {
                    registry: SchemaCache::for_cluster(&config).ok().flatten(),
                    files: Vec::new(),
                }),
                connection_config: Mutex::new(config),
                ledger: Mutex::default(),
                speed: Mutex::default(),
                clock_ms: Mutex::default(),
                session_timeout_ms: min_timeout_ms.max(demo::SESSION_TIMEOUT_MS),
                full_demo_topics: Mutex::default(),
                consumers: Mutex::default(),
            }),
            loads: Mutex::default(),
            tails: Mutex::default(),
            reassigners: Mutex::default(),
            one_shots: Mutex::default(),
            last_id: Mutex::default(),
            run_id: wall_ms().unsigned_abs() << 12,
        }
    }

    /// Tasks that start from now on use these servers, unless they [log
    /// in](WorkloadTasks::set_connection_config).
    pub fn set_bootstrap_servers(&self, servers: &str, identity: ClusterIdentity) {
        let mut config = self.shared.connection_config.lock();
        if config.tls.is_none() {
            *config = ConnectionConfig { identity, ..plaintext_config(servers) };
        }
    }

    /// Tasks that start from now on use this access.
    pub fn set_connection_config(&self, config: ConnectionConfig) {
        *self.shared.connection_config.lock() = config;
    }

    /// Readers that start from now on decode records with the schemas of a registry.
    ///
    /// # Errors
    /// If it does not answer.
    pub fn set_schema_registry(&self, registry: SchemaRegistryClientConfig) -> Result<(), String> {
        self.shared.schemas.lock().registry = Some(SchemaCache::new(Arc::new(registry))?);
        Ok(())
    }

    /// Readers and single writes that start from now on decode and encode records with these files.
    pub fn set_schema_files(&self, files: Vec<TopicSchemaFile>) {
        self.shared.schemas.lock().files = files;
    }

    /// Sets the speed of cluster time: thousandths of real time; 0 while it is paused. Loads follow
    /// it.
    pub fn set_clock_speed(&self, permille: u32) {
        *self.shared.speed.lock() = ClockSpeed { permille };
    }

    /// Sets cluster time, in milliseconds, for the times in the ledger.
    pub fn set_cluster_time(&self, at_ms: u64) {
        *self.shared.clock_ms.lock() = at_ms;
    }

    fn allocate_id(&self) -> u64 {
        let mut last = self.last_id.lock();
        *last += 1;
        *last
    }

    /// Starts a load. False if one of this name runs.
    fn spawn_load(&self, name: &str, source: LoadRecordSource) -> bool {
        let mut loads = self.loads.lock();
        if loads.get(name).is_some_and(LoadProducerTask::is_running) {
            return false;
        }
        drop_ended_if_full(&mut loads, LoadProducerTask::is_running);
        if matches!(source, LoadRecordSource::Demo(_)) {
            *self.shared.full_demo_topics.lock() = None;
        }
        let id = WorkloadId(self.run_id + self.allocate_id());
        loads.insert(
            name.to_owned(),
            LoadProducerTask::spawn(&self.runtime, Arc::clone(&self.shared), id, source, name),
        );
        true
    }

    /// Ends the load with a name, or all, the demo included. Returns the names of those that ran.
    /// Records in flight are still tracked for a moment.
    pub(crate) fn stop_load(&self, name: Option<&str>) -> Vec<String> {
        let loads = self.loads.lock();
        let selected = loads
            .iter()
            .filter(|(known, load)| load.is_running() && name.is_none_or(|name| name == *known));
        let names: Vec<String> = selected.map(|(known, _)| known.clone()).collect();
        names.iter().for_each(|name| loads[name].stop());
        if names.iter().any(|name| name == DEMO) {
            let readers = self.shared.consumers.lock();
            (1..=demo::CONSUMER_COUNT)
                .filter_map(|number| readers.get(&demo::consumer_name(number)))
                .for_each(BackgroundConsumerTask::leave);
        }
        names
    }

    /// Whether the demo workload writes records.
    pub fn is_demo_running(&self) -> bool {
        self.loads.lock().get(DEMO).is_some_and(LoadProducerTask::is_running)
    }

    /// The topics that are too large for further records of the demo workload; `None` until they
    /// are set after its start.
    pub fn full_demo_topics(&self) -> Option<BTreeSet<String>> {
        self.shared.full_demo_topics.lock().clone()
    }

    /// Sets the [full topics](WorkloadTasks::full_demo_topics).
    pub fn set_full_demo_topics(&self, topics: BTreeSet<String>) {
        *self.shared.full_demo_topics.lock() = Some(topics);
    }

    /// Stops the demo, and waits a moment for its members to leave their group. Otherwise the first
    /// rebalance after the next start would wait for them.
    pub fn stop_demo_and_wait(&self) {
        if self.stop_load(Some(DEMO)).is_empty() {
            return;
        }
        self.wait_while_any_consumer(BackgroundConsumerTask::is_leaving, LEAVE_TIMEOUT);
    }

    fn wait_while_any_consumer(
        &self,
        condition: fn(&BackgroundConsumerTask) -> bool,
        timeout: Duration,
    ) {
        let holds = || self.shared.consumers.lock().values().any(condition);
        let started = Instant::now();
        while holds() && started.elapsed() < timeout {
            std::thread::sleep(LEAVE_POLL_INTERVAL);
        }
    }

    /// A topic is deleted, or about to be: loads that write to it alone end, and its records are no
    /// longer followed.
    pub fn on_topic_deleted(&self, topic: &str) {
        self.loads
            .lock()
            .values()
            .filter(|load| load.is_running() && load.writes_only_to(topic))
            .for_each(LoadProducerTask::abort);
        self.shared.ledger.lock().on_topic_deleted(topic);
    }

    /// The next notice about a reassignment that has failed, or has removed leftover throttles.
    pub fn take_reassignment_notice(&self) -> Option<String> {
        self.reassigners.lock().iter_mut().find_map(ReassignerTask::take_notice)
    }

    /// Runs a job, and blocks until it has ended. `None` if it was aborted.
    fn run_job<T: Send + 'static>(
        &self,
        job: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (done, result) = mpsc::channel();
        let task = self.runtime.spawn(async move { drop(done.send(job.await)) });

        let mut one_shots = self.one_shots.lock();
        one_shots.retain(|task| !task.is_finished());
        one_shots.push(task.abort_handle());
        drop(one_shots);

        result.recv().ok()
    }

    /// Reads records into memory, and blocks until the job has ended.
    ///
    /// # Errors
    /// If it was aborted.
    fn collect_records(
        &self,
        options: ConsumeJobOptions,
        limit: CollectorLimit,
    ) -> Result<jobs::CollectedRecords, String> {
        let config = self.connection_config(jobs::CLIENT_ID);
        let read = self.run_job(jobs::collect_records(config, options, limit, self.schemas()));
        read.flatten().ok_or_else(|| "the reader ended without a result".to_owned())
    }

    /// Ends the producers and consumers that commands wait for. Those commands fail.
    pub fn abort_one_shots(&self) {
        self.one_shots.lock().drain(..).for_each(|task| task.abort());
    }

    /// Ends everything at once.
    pub fn shut_down(&self) {
        self.loads.lock().clear();
        self.shared.consumers.lock().clear();
        self.tails.lock().clear();
        self.reassigners.lock().clear();
    }

    /// Ends all background clients, and forgets their records and the registry's schemas, because
    /// `config` leads to another cluster.
    pub fn switch_cluster(&self, config: ConnectionConfig) {
        self.shared.schemas.lock().registry = SchemaCache::for_cluster(&config).ok().flatten();
        self.set_connection_config(config);
        self.shut_down();
        *self.shared.ledger.lock() = Ledger::default();
    }

    /// The newest generations of the groups of background consumers.
    pub fn group_generations(&self) -> BTreeMap<String, i32> {
        let mut newest = BTreeMap::new();
        for (group, generation) in self
            .shared
            .consumers
            .lock()
            .values()
            .filter_map(BackgroundConsumerTask::group_and_generation)
        {
            let known = newest.entry(group.to_owned()).or_insert(generation);
            *known = generation.max(*known);
        }
        newest
    }

    /// Reads or changes the ledger. Loads wait meanwhile.
    pub fn with_ledger<T>(&self, access: impl FnOnce(&mut Ledger) -> T) -> T {
        access(&mut self.shared.ledger.lock())
    }

    /// The ledger's report; `None` if there was no load. A record that is missing at an offset for
    /// which `may_be_compacted` is true does not count as lost.
    pub fn ledger_report(
        &self,
        may_be_compacted: impl FnMut(&TopicPartition, i64) -> bool,
    ) -> Option<LedgerReport> {
        let mut ledger = self.shared.ledger.lock();
        ledger.forget_compacted_records(may_be_compacted);
        (!ledger.is_empty()).then(|| ledger.report())
    }

    /// Sends records by hand. `done` gets the reply. Does not block.
    pub(crate) fn produce_from_form(
        &self,
        draft: &ProduceFormInput,
        done: impl FnOnce(Reply) + Send + 'static,
    ) -> WorkloadTaskAbortHandle {
        // The form has encoded them.
        let written = jobs::produce_generated(
            self.shared.connection_config(jobs::CLIENT_ID),
            ProduceRecordsCommandArgs::from_form(draft),
            None,
            false,
        );

        let task = self.runtime.spawn(async move { done(written.await) });
        WorkloadTaskAbortHandle(task.abort_handle())
    }

    /// Starts reading a topic as a consumer without a group would.
    pub fn open_tail(&self, request: &TopicTailRequest) -> TailId {
        let id = TailId(self.allocate_id());
        let tail = TailReader::open(
            &self.runtime,
            self.shared.connection_config(CONSOLE_CLIENT_ID),
            self.shared.schemas(),
            request,
        );
        self.tails.lock().insert(id, tail);
        id
    }

    /// Records that arrived since the last call, at most `limit`.
    pub fn poll_tail(&self, tail: TailId, limit: usize) -> TailUpdate {
        self.tails.lock().get(&tail).map(|tail| tail.poll(limit)).unwrap_or_default()
    }

    /// Ends a tail. Unknown ids are ignored.
    pub fn close_tail(&self, tail: TailId) {
        self.tails.lock().remove(&tail);
    }
}

/// A task that can be cancelled.
#[derive(Debug)]
pub struct WorkloadTaskAbortHandle(AbortHandle);

impl WorkloadTaskAbortHandle {
    /// Ends it, without its result.
    pub fn cancel(&self) {
        self.0.abort();
    }
}

/// Drops the tasks that have ended, once there are many. Until then their status can be queried.
fn drop_ended_if_full<T>(tasks: &mut BTreeMap<String, T>, is_running: impl Fn(&T) -> bool) {
    const TASKS_MAX: usize = 1_000;
    if tasks.len() >= TASKS_MAX {
        tasks.retain(|_, task| is_running(task));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ended_tasks_do_not_accumulate_and_running_ones_stay() {
        let mut tasks = BTreeMap::from([("demo".to_owned(), true)]);
        for number in 0..3_000 {
            drop_ended_if_full(&mut tasks, |is_running| *is_running);
            tasks.insert(format!("load-{number}"), false);
            assert!(tasks.len() <= 1_000 && tasks.contains_key("demo"));
        }
    }
}
