//! [`AttachedCluster`]: the handle, and the state that it shares with `poll_loop`.

use super::observer_state::AttachedObserverState;
use super::permission::ChangePermission;
use super::poller::ClusterPoller;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_schemas::TopicSchemaFile;
use kafkarium_tasks::WorkloadTasks;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// How long a caller waits for the first view if no broker answers.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The longest wait for the first view while connections make progress.
const SLOW_NETWORK_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a caller waits for the first token of a login. Its source fails before that.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(35);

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
    pub(super) observed: Mutex<AttachedObserverState>,
    /// Wakes callers that wait for new data, which arrives several times a second.
    pub(super) updated: Condvar,
    pub(super) started_at: Instant,
    pub(super) runtime: Option<Runtime>,
}

impl AttachedClusterInner {
    pub(super) fn lock_state(&self) -> MutexGuard<'_, AttachedObserverState> {
        self.observed.lock()
    }

    /// Waits until a condition on the view holds, for `limit` at most. Returns whether it does.
    pub(super) fn wait_until(
        &self,
        limit: Duration,
        mut condition: impl FnMut(&mut AttachedObserverState) -> bool,
    ) -> bool {
        let mut observed = self.lock_state();
        let is_pending = |observed: &mut AttachedObserverState| !condition(observed);
        !self.updated.wait_while_for(&mut observed, is_pending, limit).timed_out()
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
        observed.poll_status.attached.is_loading = true;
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
            observed.poll_status.is_complete
                || has_stalled(observed.poll_status.connection_progress_ms)
                || (observed.poll_status.is_unreachable
                    && started_at.elapsed() >= UNREACHABLE_TIMEOUT)
        };

        // The time that the first token takes does not count.
        self.inner
            .wait_until(limit, |observed| is_known(observed) || observed.poll_status.awaits_token);
        let remaining = limit.saturating_sub(started_at.elapsed());
        self.inner.wait_until(TOKEN_TIMEOUT, |observed| !observed.poll_status.awaits_token);
        self.inner.wait_until(remaining, is_known);

        self.inner.lock_state().poll_status.last_response_ms.is_some()
    }

    /// A client for any request.
    pub(super) fn open_transport(&self) -> io::Result<TcpTransport> {
        let options = &self.inner.options;
        let config = self.inner.workload.connection_config(&options.config.client_id);
        Ok(TcpTransport::from_config(config)?
            .with_changes_allowed(options.permission.covers_foreign_resources()))
    }
}
