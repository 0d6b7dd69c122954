//! [`LiveCluster`]: the handle of a live cluster for the command line, the control socket, the
//! console and tests.
//!
//! Invariants: clones are cheap. The cluster stops cleanly when the last handle is dropped, or
//! earlier with [`LiveCluster::shut_down`].
//!
//! Not here: the work (`supervisor.rs`), and commands (`execute.rs`).

use crate::history::{BrokerExitReason, BrokerOrHostEvent, ClusterEvent, HostHistoryEvent};
use crate::interceptor::RequestInterceptor;
use crate::jwks;
use crate::mailbox::BrokerMailboxItem;
use crate::start_error::ClusterStartError;
use crate::status::BrokerThreadLifecycleState;
use crate::supervisor::Supervisor;
use kafkarium_cluster::execute::start_demo;
use kafkarium_command::Command;
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::ClusterOptions;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{BrokerSnapshot, BrokerSnapshotScope, EventKind};
use kafkarium_net::config::SchemaRegistryClientConfig;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_schemas::TopicSchemaFile;
use kafkarium_schemas::registry::SchemaRegistry;
use kafkarium_view::cluster_api::Caller;
use kafkarium_view::command_history::CommandHistoryEntry;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The topic of the schema registry has this many replicas, or one on each broker if there are
/// fewer.
const SCHEMAS_REPLICATION_FACTOR: usize = 3;

/// Why a cluster is not ready.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct ClusterNotReadyError {
    /// Which broker has which problem.
    pub reason: String,
    /// Every broker that has not ended serves: waiting longer changes nothing.
    pub is_final: bool,
    /// Whether any broker serves.
    pub any_serving: bool,
}

/// A handle to a running cluster whose brokers are threads of this process with real ports.
#[derive(Clone)]
pub struct LiveCluster {
    pub(super) inner: Arc<Supervisor>,
    /// The waits and reads of this handle end when it hangs up.
    pub(super) caller: Caller,
}

impl ClusterNotReadyError {
    /// Whether there is a cluster all the same: a broker has ended, and the others serve. It can be
    /// given a new disk.
    pub fn has_serving_brokers(&self) -> bool {
        self.is_final && self.any_serving
    }
}

/// A node that does not serve.
struct UnreadyBroker {
    id: BrokerId,
    phase: BrokerThreadLifecycleState,
    is_suspended: bool,
}

impl UnreadyBroker {
    fn has_ended(&self) -> bool {
        matches!(self.phase, BrokerThreadLifecycleState::Ended(_))
    }

    /// Why it does not serve.
    fn describe(&self) -> String {
        let id = self.id;
        match &self.phase {
            BrokerThreadLifecycleState::Ended(BrokerExitReason::Crashed { message }) => {
                format!("broker {id} crashed: {message}")
            }
            BrokerThreadLifecycleState::Ended(_) => format!("broker {id} is down"),
            BrokerThreadLifecycleState::Starting => format!("broker {id} still recovers its log"),
            BrokerThreadLifecycleState::Running if self.is_suspended => {
                format!("broker {id} is suspended")
            }
            BrokerThreadLifecycleState::Running => format!("broker {id} runs and is still fenced"),
        }
    }
}

/// Whether an event shows that a start makes progress.
fn is_startup_progress(kind: &EventKind) -> bool {
    matches!(
        kind,
        EventKind::Started { .. }
            | EventKind::Registered { .. }
            | EventKind::BrokerUnfenced { .. }
            | EventKind::SnapshotLoaded { .. }
            | EventKind::LeaderElected { .. }
            | EventKind::IsrChanged { .. }
            | EventKind::BecameLeader { .. }
            | EventKind::BecameFollower { .. }
    )
}

impl LiveCluster {
    /// Starts a cluster in a data folder; returns once its brokers have been started. It adds its
    /// own notices and warnings to `messages`.
    ///
    /// # Errors
    /// If a port is in use, a setting is wrong, or the folder cannot be used. Nothing runs then.
    pub fn start(
        options: ClusterOptions,
        messages: StartMessages,
        data: DataDir,
    ) -> Result<LiveCluster, ClusterStartError> {
        let inner = Supervisor::start(options, messages, data)?;
        if inner.jwt_validator.is_some() {
            jwks::start_refresh(&inner.host.jwks, &inner.config, inner.host.warning_sink())?;
        }
        let cluster = LiveCluster { inner, caller: Caller::default() };
        for text in cluster.start_warnings() {
            cluster.inner.host.emit(HostHistoryEvent::Warning { text });
        }
        Ok(cluster)
    }

    /// Where its options come from, and its listeners.
    pub fn start_notices(&self) -> Vec<String> {
        let options = &self.inner.options;
        let messages = &self.inner.start_messages;

        // The notice about controllers applies only if neither an option nor the data folder has
        // chosen other voters.
        let has_voters =
            self.inner.lock_manifest().initial_voters().keys().eq(&options.controller_ids);

        let mut notices = messages.notices.clone();
        if has_voters {
            notices.extend(messages.controllers_notice.clone());
        }
        notices.extend(options.listener_lines());
        notices
    }

    /// What differs from its options: first because of the data folder, then because of the
    /// settings.
    pub fn start_warnings(&self) -> Vec<String> {
        self.inner.start_messages.warnings.clone()
    }

    /// `HOST:PORT,…` as a client wants it.
    pub fn bootstrap_servers(&self) -> String {
        self.inner.bootstrap_servers()
    }

    /// The bootstrap servers for clients on this machine, whatever is advertised to others.
    pub fn internal_bootstrap_servers(&self) -> String {
        self.inner.internal_bootstrap_servers()
    }

    /// Sets whether the cluster still gets its first users, topics and records. Meanwhile it
    /// reports that it is not ready.
    pub fn set_initializing(&self, is_initializing: bool) {
        self.inner.is_initializing.store(is_initializing, Ordering::Release);
        if !is_initializing {
            self.admit_all();
        }
    }

    /// Serves the clients that have waited for the initialization, and all later ones.
    pub fn admit_all(&self) {
        self.inner.host.startup_gate.open();
    }

    /// Serves the clients of a process while the cluster holds those of other programs, until the
    /// next call.
    pub fn admit_process(&self, pid: u32) {
        self.inner.host.startup_gate.admit(pid);
    }

    pub(super) fn is_initializing(&self) -> bool {
        self.inner.is_initializing.load(Ordering::Acquire)
    }

    /// Its schemas: those of its topic `_schemas`, which is created if it is missing.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn open_schema_registry(&self) -> io::Result<Arc<SchemaRegistry>> {
        let replicas = self.inner.broker_ids().len().min(SCHEMAS_REPLICATION_FACTOR);
        let replicas = i16::try_from(replicas).expect("a small number");
        let config = self.inner.own_client_config(&self.inner.internal_bootstrap_servers());
        SchemaRegistry::open(config.map_err(io::Error::other)?, replicas).map(Arc::new)
    }

    /// Decodes records with the schemas of a registry from now on: its own one, at this address.
    ///
    /// # Errors
    /// If it does not answer.
    pub fn use_schema_registry(&self, registry: SchemaRegistryClientConfig) -> Result<(), String> {
        self.inner.workload.set_schema_registry(registry)
    }

    /// Decodes and encodes records with these schema files from now on.
    pub fn use_schema_files(&self, files: Vec<TopicSchemaFile>) {
        self.inner.workload.set_schema_files(files);
    }

    /// The cluster's data folder.
    pub fn data_dir(&self) -> &DataDir {
        self.inner.data_dir()
    }

    /// Waits until every broker is unfenced: a produce with acks=all would succeed.
    ///
    /// # Errors
    /// Which brokers are not ready and why, after `limit`, or as soon as all of those have ended.
    pub fn wait_ready(&self, limit: Duration) -> Result<(), ClusterNotReadyError> {
        self.inner
            .wait_until(limit, || self.unready_brokers().iter().all(UnreadyBroker::has_ended));
        let unready = self.unready_brokers();
        if unready.is_empty() {
            return Ok(());
        }

        let reasons: Vec<String> = unready.iter().map(UnreadyBroker::describe).collect();
        let is_serving = |id: &BrokerId| unready.iter().all(|broker| broker.id != *id);
        Err(ClusterNotReadyError {
            reason: reasons.join("; "),
            is_final: unready.iter().all(UnreadyBroker::has_ended),
            any_serving: self.inner.broker_ids().iter().any(is_serving),
        })
    }

    fn unready_brokers(&self) -> Vec<UnreadyBroker> {
        let slots = self.inner.lock_brokers();
        let unready = slots.iter().filter(|(_, slot)| !slot.status.is_serving());
        unready
            .map(|(id, slot)| UnreadyBroker {
                id: *id,
                phase: slot.status.phase(),
                is_suspended: slot.status.is_suspended(),
            })
            .collect()
    }

    /// Whether a start makes progress: a broker recovers its logs, or the metadata has changed
    /// since the event `last_seen`, which is updated. New controllers are no progress: elections
    /// could continue for ever.
    pub fn poll_startup_progress(&self, last_seen: &mut u64) -> bool {
        let (events, _) = self.events_after(*last_seen);
        *last_seen = events.last().map_or(*last_seen, |event| event.number);

        let is_recovering = self
            .inner
            .lock_brokers()
            .values()
            .any(|slot| slot.status.phase() == BrokerThreadLifecycleState::Starting);
        let is_progress = |event: &ClusterEvent| matches!(&event.kind, BrokerOrHostEvent::Broker(kind) if is_startup_progress(kind));
        is_recovering || events.iter().any(is_progress)
    }

    /// Events after a number (0: all that are kept), oldest first, and whether some in between are
    /// no longer kept.
    pub fn events_after(&self, number: u64) -> (Vec<ClusterEvent>, bool) {
        self.inner.host.history.events_after(number)
    }

    /// Waits for up to `limit` until something has changed since `last_seen` was returned. Returns
    /// the value for the next call.
    pub fn wait_for_change(&self, last_seen: u64, limit: Duration) -> u64 {
        self.inner.host.history.wait_for_change(last_seen, limit)
    }

    /// For each running node, the longest real time for which it has not returned to its heartbeats
    /// and timers, since its start or the last call.
    pub fn take_longest_steps(&self) -> BTreeMap<BrokerId, Duration> {
        self.inner.host.take_longest_steps()
    }

    /// Starts the demo workload of a cluster that is ready, and returns its warning. A lesson that
    /// is recorded from then on begins with it, and `undo` does not end it.
    pub fn start_demo_load(&self) -> Option<String> {
        let started = start_demo(&mut self.clone());
        if started.is_ok() {
            let started_at = Duration::from_millis(self.now_ms());
            self.inner.lock_commands().record_command(CommandHistoryEntry {
                started_at,
                ended_at: started_at,
                command: Command::Demo,
            });
        }

        // The reason of a failure is a warning too.
        let warning = started.unwrap_or_else(Some)?;
        self.inner.host.emit(HostHistoryEvent::Warning { text: warning.clone() });
        Some(warning)
    }

    /// The topics' names, from the metadata of all running brokers. Takes as long as the slowest
    /// broker's step.
    pub(crate) fn fetch_topic_names(&self) -> BTreeMap<TopicId, String> {
        let snapshots = self.fetch_partition_snapshots(Vec::new());
        let topics = snapshots.iter().flat_map(|snapshot| snapshot.image.topics.iter());
        topics.map(|(id, topic)| (*id, topic.name.clone())).collect()
    }

    /// The metadata of the node that has applied most of it; `None` if none answers.
    pub(super) fn fetch_newest_image(&self) -> Option<Arc<MetadataImage>> {
        let snapshots = self.fetch_partition_snapshots(Vec::new());
        snapshots.into_iter().map(|snapshot| snapshot.image).max_by_key(|image| image.end_offset)
    }

    /// The snapshots of all running nodes, with their metadata and only these partitions.
    pub(super) fn fetch_partition_snapshots(
        &self,
        partitions: Vec<PartitionId>,
    ) -> Vec<BrokerSnapshot> {
        let ids: Vec<BrokerId> = self.inner.lock_brokers().keys().copied().collect();
        let scope = BrokerSnapshotScope {
            partitions: Some(partitions),
            log_range: None,
            groups: Some(Vec::new()),
        };
        self.inner.fetch_snapshots(&ids.into_iter().map(|id| (id, scope.clone())).collect())
    }

    /// Sets the interceptor for the rest of the cluster's life.
    ///
    /// # Panics
    /// If there is one already.
    pub fn set_interceptor(&self, interceptor: Arc<dyn RequestInterceptor>) {
        assert!(
            self.inner.host.interceptor.set(interceptor).is_ok(),
            "a cluster has one interceptor"
        );
    }

    /// Offers the held requests to the interceptor again.
    pub fn retry_held_requests(&self) {
        for slot in self.inner.lock_brokers().values() {
            slot.mailbox.push(BrokerMailboxItem::RetryHeldRequests);
        }
    }

    /// Adds a note to the timeline and the events.
    pub fn add_note(&self, text: String) {
        self.inner.host.emit(HostHistoryEvent::Note { text });
    }

    /// Milliseconds of cluster time since the start.
    pub fn now_ms(&self) -> u64 {
        self.inner.host.clock.now().as_millis()
    }

    /// Stops every broker, flushed and marked as clean. Blocks until it is done, well below a
    /// second. Does nothing the second time.
    pub fn shut_down(&self) {
        self.inner.shut_down();
    }
}
