//! [`AttachedCluster`]: the handle, and the task that observes the cluster while a handle exists.

use super::observer_state::AttachedObserverState;
use super::permission::ChangePermission;
use super::poller::ClusterPoller;
use super::replacement::{ReplacementDetector, follow_replacement};
use kafkarium_net::TcpClientDriver;
use kafkarium_net::address::{BrokerAddress, format_host_port};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_schemas::TopicSchemaFile;
use kafkarium_tasks::WorkloadTasks;
use kafkarium_view::AttachedClusterStatus;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// The observer receives new data at least this often.
const UPDATE_INTERVAL: Duration = Duration::from_millis(100);
/// How long a caller waits for the first view if no broker answers.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The longest wait for the first view while connections make progress.
const SLOW_NETWORK_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a caller waits for the first token of a login. Its source fails before that.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(35);
/// Kafka's default of `group.min.session.timeout.ms`.
const MIN_SESSION_MS: u64 = 6_000;

/// How to observe a cluster.
#[derive(Debug, Clone)]
pub struct AttachOptions {
    /// How it is reached, and whether its entry in `clusters.toml` forbids every change.
    pub config: ConnectionConfig,
    /// What the cluster is called here; empty: the first of its addresses.
    pub name: String,
    /// At most this many requests per second are sent to observe it.
    pub requests_per_s: u32,
    /// What commands may change, unless its entry forbids that.
    pub permission: ChangePermission,
}

impl AttachOptions {
    pub(super) fn new_poller(&self) -> ClusterPoller {
        ClusterPoller::new(self.requests_per_s)
            .with_bootstrap_servers(self.config.addresses.clone())
    }
}

pub(super) struct AttachedClusterInner {
    pub(super) options: AttachOptions,
    /// The entry in `clusters.toml` forbids every change.
    pub(super) is_read_only: bool,
    pub(super) workload: WorkloadTasks,
    observed: Mutex<AttachedObserverState>,
    /// Wakes callers that wait for new data, which arrives every [`UPDATE_INTERVAL`].
    updated: Condvar,
    started_at: Instant,
    runtime: Option<Runtime>,
}

impl AttachedClusterInner {
    pub(super) fn lock_state(&self) -> MutexGuard<'_, AttachedObserverState> {
        self.observed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until a condition on the view holds, for `limit` at most. Returns whether it does.
    pub(super) fn wait_until(
        &self,
        limit: Duration,
        mut condition: impl FnMut(&mut AttachedObserverState) -> bool,
    ) -> bool {
        let waited = self
            .updated
            .wait_timeout_while(self.lock_state(), limit, |observed| !condition(observed));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    pub(super) fn now_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

impl Drop for AttachedClusterInner {
    fn drop(&mut self) {
        self.workload.shut_down();
        // The last handle may go in a task of the runtime itself.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// A handle to an existing Kafka cluster that is observed and operated through client requests.
#[derive(Clone)]
pub struct AttachedCluster {
    pub(super) inner: Arc<AttachedClusterInner>,
}

impl AttachedCluster {
    /// Starts to observe a cluster, without waiting for a broker.
    ///
    /// # Errors
    /// If the operating system gives no threads.
    pub fn start_observing(options: AttachOptions) -> io::Result<AttachedCluster> {
        let first =
            options.config.addresses.first().map(BrokerAddress::to_string).unwrap_or_default();
        let name = if options.name.is_empty() { first } else { options.name.clone() };
        let is_read_only = options.config.is_read_only;
        let permission = if is_read_only { ChangePermission::ReadOnly } else { options.permission };
        let may_change = permission != ChangePermission::ReadOnly;
        let config = ConnectionConfig { is_read_only: !may_change, ..options.config };
        let options = AttachOptions { config, name, permission, ..options };

        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
        let handle = runtime.handle().clone();
        let driver = {
            let _context = runtime.enter();
            TcpClientDriver::from_config(options.new_poller(), options.config.clone())
        };

        let status = AttachedClusterStatus {
            may_change,
            is_limited_to_lesson: permission == ChangePermission::Lesson,
            is_locked: is_read_only,
            is_insecure: options.config.skips_certificate_check(),
            needs_config: options.config.tls.is_some() || options.config.account.is_some(),
            ..AttachedClusterStatus::default()
        };
        let observed =
            AttachedObserverState::new(&options.name, options.config.bootstrap_servers(), status);

        let inner = Arc::new(AttachedClusterInner {
            workload: WorkloadTasks::with_config(
                handle.clone(),
                options.config.clone(),
                MIN_SESSION_MS,
            ),
            options,
            is_read_only,
            observed: Mutex::new(observed),
            updated: Condvar::new(),
            started_at: Instant::now(),
            runtime: Some(runtime),
        });
        handle.spawn(poll_loop(Arc::downgrade(&inner), driver));
        Ok(AttachedCluster { inner })
    }

    /// Decodes and encodes records with these schema files from now on.
    pub fn use_schema_files(&self, files: Vec<TopicSchemaFile>) {
        self.inner.workload.set_schema_files(files);
    }

    /// Also requests what a broker reads from ZooKeeper. It is for a program that keeps running:
    /// while ZooKeeper is down, each run blocks one more thread of a broker.
    pub fn poll_continuously(&self) {
        self.inner.lock_state().scope.is_continuous = true;
    }

    /// Requests everything in view at once.
    pub fn request_refresh(&self) {
        let mut observed = self.inner.lock_state();
        observed.needs_refresh = true;
        observed.coverage.attached.is_loading = true;
    }

    /// What the cluster is called here.
    pub fn name(&self) -> &str {
        &self.inner.options.name
    }

    /// Waits until every broker in the metadata has answered once or counts as silent. It gives up
    /// when no connection has made progress for `patience`, and on a slow network after 30 s.
    /// Returns false if no broker has answered.
    pub fn wait_for_brokers(&self, patience: Duration) -> bool {
        self.wait_for_first_responses(patience, SLOW_NETWORK_TIMEOUT.max(patience))
    }

    /// The same for `limit` at most, even while connections make progress.
    pub fn wait_for_brokers_within(&self, limit: Duration) -> bool {
        self.wait_for_first_responses(limit, limit)
    }

    fn wait_for_first_responses(&self, patience: Duration, limit: Duration) -> bool {
        let started_at = Instant::now();
        let has_stalled = |progress_ms: u64| {
            let quiet = Duration::from_millis(self.inner.now_ms().saturating_sub(progress_ms));
            quiet.min(started_at.elapsed()) >= patience
        };
        let is_known = |observed: &mut AttachedObserverState| {
            observed.coverage.is_complete
                || has_stalled(observed.coverage.connection_progress_ms)
                || (observed.coverage.is_unreachable && started_at.elapsed() >= UNREACHABLE_TIMEOUT)
        };

        // The time that the first token takes does not count.
        self.inner
            .wait_until(limit, |observed| is_known(observed) || observed.coverage.awaits_token);
        let remaining = limit.saturating_sub(started_at.elapsed());
        self.inner.wait_until(TOKEN_TIMEOUT, |observed| !observed.coverage.awaits_token);
        self.inner.wait_until(remaining, is_known);

        self.inner.lock_state().coverage.last_response_ms.is_some()
    }

    /// A client for any request.
    pub(super) fn open_transport(&self) -> io::Result<TcpTransport> {
        let options = &self.inner.options;
        let config = self.inner.workload.connection_config(&options.config.client_id);
        Ok(TcpTransport::from_config(config)?
            .with_changes_allowed(options.permission.covers_foreign_resources()))
    }
}

/// Observes the cluster until its last handle is dropped.
async fn poll_loop(inner: Weak<AttachedClusterInner>, mut driver: TcpClientDriver<ClusterPoller>) {
    let mut updated_at = None::<Instant>;
    let mut last_setup_bytes = 0;
    let mut detector = ReplacementDetector::default();
    loop {
        let replacement = detector.poll(&driver).await;

        // The handle is released before the wait, so that this task does not keep it alive.
        {
            let Some(inner) = inner.upgrade() else { break };
            if let Some(config) = replacement {
                follow_replacement(&inner, &mut driver, config);
            }
            if std::mem::take(&mut inner.lock_state().needs_refresh) {
                driver.client.mark_all_polls_due();
                // Callers that wait learn at once that responses are awaited.
                updated_at = None;
            }

            if updated_at.is_none_or(|at| at.elapsed() >= UPDATE_INTERVAL) {
                updated_at = Some(Instant::now());
                inner.workload.set_cluster_time(inner.now_ms());
                inner.workload.set_connection_config(with_responding_brokers(
                    driver.config(),
                    &driver.client,
                ));

                let mut observed = inner.lock_state();
                observed.coverage.awaits_token = driver.awaits_token();

                // Until a broker answers, the first responses belong to the setup too.
                let is_first_contact = driver.client.responding.is_empty();
                let setup_bytes =
                    if is_first_contact { driver.received_bytes() } else { driver.setup_bytes() };
                if setup_bytes != last_setup_bytes || observed.coverage.awaits_token {
                    last_setup_bytes = setup_bytes;
                    observed.coverage.connection_progress_ms = inner.now_ms();
                }

                observed.update(&mut driver.client, &inner.workload, inner.now_ms());
                let scope = observed.compute_poll_scope(inner.now_ms());
                drop(observed);

                inner.updated.notify_all();
                driver.client.set_scope(scope);
            }
        }
        driver.step(UPDATE_INTERVAL).await;
    }
    driver.flush_and_close().await;
}

/// The configuration for new clients. While a broker is silent, which may be the bootstrap server,
/// it also has a few that respond.
fn with_responding_brokers(config: &ConnectionConfig, poller: &ClusterPoller) -> ConnectionConfig {
    const ADDED_MAX: usize = 3;
    let mut config = config.clone();
    if !poller.unresponsive.is_empty() {
        let nodes =
            poller.responding.keys().filter_map(|id| poller.remote.nodes.get(id)).take(ADDED_MAX);
        config.addresses.extend(nodes.filter_map(|node| {
            format_host_port(&node.host, node.port).parse::<BrokerAddress>().ok()
        }));
    }
    config
}
