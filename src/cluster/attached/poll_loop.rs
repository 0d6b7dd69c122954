//! Starts and runs the task that observes a cluster while an [`AttachedCluster`] exists.

use super::handle::{AttachOptions, AttachedCluster, AttachedClusterInner};
use super::observer_state::AttachedObserverState;
use super::permission::ChangePermission;
use super::poller::ClusterPoller;
use super::replacement::{ReplacementDetector, follow_replacement};
use kafkarium_net::TcpClientDriver;
use kafkarium_net::address::{BrokerAddress, format_host_port};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_tasks::WorkloadTasks;
use kafkarium_view::AttachedClusterStatus;
use parking_lot::{Condvar, Mutex};
use std::io;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The observer receives new data at least this often.
const UPDATE_INTERVAL: Duration = Duration::from_millis(100);
/// Kafka's default of `group.min.session.timeout.ms`.
const MIN_SESSION_MS: u64 = 6_000;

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
                observed.poll_status.awaits_token = driver.awaits_token();

                // Until a broker answers, the first responses belong to the setup too.
                let is_first_contact = driver.client.responding.is_empty();
                let setup_bytes =
                    if is_first_contact { driver.received_bytes() } else { driver.setup_bytes() };
                if setup_bytes != last_setup_bytes || observed.poll_status.awaits_token {
                    last_setup_bytes = setup_bytes;
                    observed.poll_status.connection_progress_ms = inner.now_ms();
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
