//! The live host's part of commands (`cluster/common/execute`).
//!
//! Invariants: a command that needs time is refused while the cluster is paused. A command can be
//! undone only after it has succeeded.
//!
//! Not here: the commands and their replies (`cluster/common/execute`), and the brokers' processes
//! (`supervisor.rs`).

use crate::handle::LiveCluster;
use crate::history::BrokerExitReason;
use crate::simulator_only::simulator_only_reason;
use crate::status::BrokerThreadLifecycleState;
use crate::supervisor::is_broker_alive;
use kafkarium_admin::Transport;
use kafkarium_base::groups::NamedMember;
use kafkarium_cluster::execute::pipelines::PipelinesReport;
use kafkarium_cluster::execute::{
    AwaitedMetadata, BrokerListCommandRow, BrokerProcessRunState, BrokerStopMode,
    ClusterCommandHost, CommandError, ExecutedCommand, FaultEvent, HostClients, HostFaults,
    HostIdentity, HostKind, HostLifecycle, HostNodes, HostQueries, HostTime, LogCheckLimiter,
    ObservationTime, execute_undoable, read_status, required_report_scope,
};
use kafkarium_cluster::execute::{LAG_TREND, STALL_TREND_MS};
use kafkarium_cluster::status::ClusterStatus;
use kafkarium_command::client_faults::ClientRequestCounts;
use kafkarium_command::predicate::{ClusterFacts, Count, PredicateResult, RecordMetric};
use kafkarium_command::{
    BrokerSelector, ClusterPredicate, Command, Reply, RunCommandDuration, awaits_election,
    resolve_selector,
};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::LogReader;
use kafkarium_faults::{FaultSet, FaultTarget, UndoStack};
use kafkarium_net::scram_users::DEFAULT_ITERATIONS;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_observer::observation::ClusterDiagnosisReport;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId};
use kafkarium_view::cluster_api::{Caller, ClusterReportScope};
use kafkarium_view::command_history::CommandHistoryEntry;
use kafkarium_view::{
    NewScramCredential, PartitionDetailRequest, PartitionDetailView, TailUpdate, TopicTailRequest,
};
use kafkarium_workload::commands::WorkloadLauncher;
use serde_json::Value;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A broker that is still fenced after this long is reported.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a command waits for an election, in real time.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// How long it takes until the first rates are known, in real time.
const RATES_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How often a predicate is checked while no event arrives.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The result of one check of [`LiveCluster::poll_until`].
struct Polled<T> {
    /// Whether the polling ends.
    is_done: bool,
    /// What is returned if this check is the last one.
    value: T,
}

impl LiveCluster {
    /// Executes a command, and blocks until it is done.
    pub fn execute(&self, command: Command) -> Reply {
        let supervisor = &self.inner;
        if command.needs_running_clock() && supervisor.host.clock.is_paused() {
            return CommandError::Paused.into();
        }

        let mut host = self.clone();
        let command = match resolve_selector(command, |selector| host.resolve_brokers(selector)) {
            Ok(command) => command,
            Err(reason) => return Reply::failed(reason),
        };

        if let Command::Status(options) = command {
            let http_url = supervisor.host.lock_observer().observer.http_url().map(str::to_owned);
            return match read_status(&mut host, options) {
                Ok(status) => ClusterStatus { http_url, ..status }.into(),
                Err(error) => error.into(),
            };
        }

        let started_at = supervisor.host.clock.now();
        let ExecutedCommand { reply, opposite } = execute_undoable(&mut host, &command);
        if !reply.is_success() {
            return reply;
        }
        if !command.is_query() {
            let since_start =
                |moment: kafkarium_base::time::Instant| Duration::from_millis(moment.as_millis());
            let entry = CommandHistoryEntry {
                started_at: since_start(started_at),
                ended_at: since_start(supervisor.host.clock.now()),
                // `undo` is recorded as the command that it has executed.
                command: opposite.unwrap_or(command).redacted(),
            };
            supervisor.lock_commands().record_command(entry);
        }
        reply
    }

    /// The contents of a recording's file, up to the present state of all groups.
    pub(super) fn encode_recording(&self) -> Result<Vec<u8>, String> {
        self.inner.refresh_group_snapshots(None);
        let recording = self.inner.host.lock_observer().recording();
        recording
            .ok_or(
                "nothing is recorded: a cluster records only while it has a console, or runs with \
                 --http",
            )?
            .to_bytes()
    }

    /// The observer's events as JSON, up to now.
    pub(super) fn recent_events(&self) -> Result<Vec<Value>, String> {
        self.inner.refresh_group_snapshots(Some(Vec::new()));
        Ok(self.inner.host.lock_observer().observer.event_log_json())
    }

    /// Sets a user's SCRAM password.
    pub(super) fn set_scram_password(&self, new: &NewScramCredential) -> Reply {
        if self.inner.host.clock.is_paused() {
            return CommandError::Paused.into();
        }
        self.tcp_transport().map_or_else(Reply::failed, |mut transport| {
            transport.set_scram_password(new, DEFAULT_ITERATIONS)
        })
    }

    /// A transport that tries the controller first.
    fn tcp_transport(&self) -> Result<TcpTransport, String> {
        // While the cluster is watched, the known controller is recent.
        let watching = self.inner.observer_thread.lock().upgrade();
        if watching.is_none() {
            self.inner.refresh_scoped_snapshots(&ClusterReportScope::BROKERS);
        }

        let controller = self.inner.host.lock_observer().observer.active_controller();
        let servers = self.inner.internal_bootstrap_preferring(controller);
        TcpTransport::from_config(self.inner.own_client_config(&servers)?)
            .map_err(|error| error.to_string())
    }

    fn execute_pause(&self, is_paused: bool) -> Reply {
        let state = if is_paused { "paused" } else { "running" };
        let already = if self.inner.set_time_paused(is_paused) { "" } else { " already" };
        Reply::success(format!("The cluster is{already} {state}."))
    }

    fn execute_speed(&self, permille: u32) -> Reply {
        self.inner.set_speed(permille);
        Reply::success(format!("Time runs at {}.", f64::from(permille) / 1_000.0))
    }

    /// Evaluates a predicate on new snapshots, with the counts of the ledger and of a new pass of
    /// the audit.
    fn evaluate_cached(&self, predicate: &ClusterPredicate) -> PredicateResult {
        if let ClusterPredicate::Requests(of) = predicate {
            return of
                .evaluate(Some(self.inner.host.lock_request_counts().sum(&of.client, of.api)));
        }
        if predicate.metric_counted_in_logs().is_some_and(RecordMetric::is_loss) {
            self.inner.audit_acked_records();
        }

        self.inner.refresh_scoped_snapshots(&required_report_scope(predicate));
        predicate.explain_on(&self.inner.host.lock_observer().observer)
    }

    /// Checks the cluster until `check` is done, for `within` at most, and at least once. Returns
    /// the last value, also as soon as the caller has hung up.
    fn poll_until<T>(
        &self,
        within: Duration,
        mut check: impl FnMut(&LiveCluster) -> Polled<T>,
    ) -> T {
        let until = Instant::now() + within;
        let mut version = self.inner.host.history.change_count();
        loop {
            let Polled { is_done, value } = check(self);
            let left = until.saturating_duration_since(Instant::now());
            if is_done || left.is_zero() || self.caller.has_hung_up() {
                return value;
            }
            version = self.inner.host.history.wait_for_change(version, left.min(POLL_INTERVAL));
        }
    }
}

impl ClusterCommandHost for LiveCluster {
    fn execute_host_command(&mut self, command: &Command) -> Option<Reply> {
        if let Some(reason) = simulator_only_reason(command) {
            return Some(Reply::unavailable(reason));
        }

        Some(match command {
            Command::Pause => self.execute_pause(true),
            Command::Run { far: RunCommandDuration::Unlimited } => self.execute_pause(false),
            Command::Speed { speed } => self.execute_speed(speed.permille),
            _ => return None,
        })
    }
}

impl HostNodes for LiveCluster {
    fn resolve_brokers(&mut self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        self.poll_until(ELECTION_TIMEOUT, |cluster| {
            match selector {
                BrokerSelector::Ids(_) => {}
                // Only snapshots with all groups have the transactional ids.
                BrokerSelector::CoordinatorOf(_) => cluster.inner.refresh_group_snapshots(None),
                _ => cluster.inner.refresh_scoped_snapshots(&ClusterReportScope::BROKERS),
            }
            let observer = &cluster.inner.host.lock_observer().observer;
            let found = observer.resolve_brokers(selector);

            // The first request of a group creates the topic of its coordinator.
            let may_come = awaits_election(observer, selector)
                || (found.is_err() && matches!(selector, BrokerSelector::CoordinatorOf(_)));
            // No election ends while time is paused.
            Polled { is_done: !may_come || cluster.inner.host.clock.is_paused(), value: found }
        })
    }

    fn metadata_image(&mut self) -> Option<Arc<MetadataImage>> {
        self.inner.refresh_scoped_snapshots(&ClusterReportScope::BROKERS);
        Some(Arc::clone(self.inner.host.lock_observer().observer.metadata_image()))
    }

    fn process_state(&mut self, id: BrokerId) -> Option<BrokerProcessRunState> {
        self.inner.lock_brokers().get(&id).map(|slot| {
            match (is_broker_alive(slot), slot.status.is_suspended()) {
                (false, _) => BrokerProcessRunState::Ended,
                (true, true) => BrokerProcessRunState::Suspended,
                (true, false) => BrokerProcessRunState::Running,
            }
        })
    }

    fn directory_id(&mut self, id: BrokerId) -> Option<(DirectoryId, bool)> {
        let directory = self.inner.lock_brokers().get(&id)?.member.directory;
        let is_initial_voter = self.inner.lock_manifest().initial_voters().contains_key(&id);
        Some((directory, is_initial_voter))
    }

    fn node_ids(&mut self) -> Vec<BrokerId> {
        self.inner.lock_brokers().keys().copied().collect()
    }

    fn is_dedicated_controller(&self, id: BrokerId) -> bool {
        self.inner.lock_manifest().controllers().iter().any(|member| member.id == id)
    }

    fn quorum_request_timeout_ms(&self) -> u64 {
        self.inner.config.quorum_request_timeout_ms
    }

    fn identity(&self) -> HostIdentity {
        let cluster_id = Some(self.inner.lock_manifest().cluster_id().to_owned());
        HostIdentity { host_kind: HostKind::Live, cluster_id }
    }

    fn list_nodes(&mut self) -> Vec<BrokerListCommandRow> {
        self.inner.refresh_scoped_snapshots(&ClusterReportScope::BROKERS);
        let observer = &self.inner.host.lock_observer().observer;
        let cards = [observer.broker_cards(1), observer.controller_cards()].concat();
        cards.iter().map(Into::into).collect()
    }
}

impl HostQueries for LiveCluster {
    fn query_state<T>(
        &mut self,
        scope: &ClusterReportScope,
        check: impl FnOnce(&dyn ClusterFacts) -> T,
    ) -> T {
        self.inner.refresh_scoped_snapshots(scope);
        check(&self.inner.host.lock_observer().observer)
    }

    fn evaluate(&mut self, predicate: &ClusterPredicate) -> PredicateResult {
        if predicate.is_of_producer() {
            // A client that has just connected gets its application when its process is found.
            self.poll_until(RATES_TIMEOUT, |cluster| {
                cluster.inner.refresh_group_snapshots(None);
                Polled { is_done: !cluster.inner.awaits_client_processes(), value: () }
            });
        }

        let Some(metric) = predicate.metric_counted_in_logs() else {
            return self.evaluate_cached(predicate);
        };

        let count = self.inner.count_in_logs(metric);
        self.query_state(&ClusterReportScope::BROKERS, |cluster| {
            predicate.evaluate_with_logs(cluster, count)
        })
    }

    fn count_in_logs(&mut self, metric: RecordMetric) -> Count {
        self.inner.count_in_logs(metric)
    }

    fn diagnose(&mut self, time: ObservationTime) -> Result<ClusterDiagnosisReport, CommandError> {
        let is_watched = self.inner.observer_thread.lock().strong_count() > 0;
        let sampling_time = match time {
            ObservationTime::For(duration) => duration,
            // Without a console, nothing has sampled offsets and I/O yet.
            ObservationTime::Trends if !is_watched => LAG_TREND,
            ObservationTime::Trends | ObservationTime::Now => Duration::ZERO,
        };

        let started_at = Instant::now();
        let report = self.poll_until(sampling_time, |cluster| {
            cluster.inner.refresh_group_snapshots(None);
            let observer = &cluster.inner.host.lock_observer().observer;
            // Without lag, only the shorter trend of stalls is needed.
            let has_stall_trend = started_at.elapsed().as_millis() > STALL_TREND_MS.into();
            Polled {
                is_done: time == ObservationTime::Trends
                    && has_stall_trend
                    && !observer.any_group_has_lag()
                    && !observer.has_unconfirmed_long_transaction(),
                value: observer.diagnosis_report(),
            }
        });
        Ok(report)
    }

    fn brokers_with_full_disk(&mut self) -> Vec<BrokerId> {
        let slots = self.inner.lock_brokers();
        let stores =
            slots.iter().filter_map(|(id, slot)| Some((*id, slot.status.storage_fault_control()?)));
        stores.filter(|(_, store)| store.disk_shortage().is_some()).map(|(id, _)| id).collect()
    }

    fn pipelines_report(&mut self, name: Option<&str>) -> PipelinesReport {
        // Without a console, nothing else looks for lost records.
        if name.is_some() {
            self.inner.audit_acked_records();
            self.inner.confirm_audit();
        }

        self.poll_until(RATES_TIMEOUT, |cluster| {
            cluster.inner.refresh_group_snapshots(None);
            let has_processes = name.is_none() || !cluster.inner.awaits_client_processes();
            let observer = &cluster.inner.host.lock_observer().observer;
            Polled {
                is_done: observer.has_client_rates() && has_processes,
                value: PipelinesReport::new(observer.pipeline_graph_with(name), name, observer),
            }
        })
    }

    fn partition_detail(
        &mut self,
        request: &PartitionDetailRequest,
    ) -> Result<Option<Box<PartitionDetailView>>, CommandError> {
        Ok(self.inner.read_partition_detail(request))
    }

    fn read_store<T: Send + 'static>(
        &mut self,
        id: BrokerId,
        read: impl FnOnce(&dyn LogReader) -> T + Send + 'static,
    ) -> Option<T> {
        self.inner.read_store(id, read)
    }

    fn read_records(
        &mut self,
        request: &TopicTailRequest,
        max: usize,
    ) -> Result<TailUpdate, String> {
        if self.inner.host.clock.is_paused() {
            return Err(CommandError::Paused.to_string());
        }
        self.inner.workload.read_existing_records(request, max)
    }

    fn with_awaited_metadata<T>(
        &mut self,
        access: impl FnOnce(&mut Option<AwaitedMetadata>) -> T,
    ) -> T {
        access(&mut self.inner.lock_commands().awaited)
    }
}

impl HostLifecycle for LiveCluster {
    fn with_lifecycle_lock<T>(&mut self, change: impl FnOnce(&mut Self) -> T) -> T {
        let lock = Arc::clone(&self.inner.lock_commands().lifecycle_lock);
        let _one_at_a_time = lock.lock();
        change(self)
    }

    fn stop_broker(&mut self, id: BrokerId, mode: BrokerStopMode) {
        match mode {
            BrokerStopMode::Stop => self.inner.stop_broker(id),
            BrokerStopMode::Kill => self.inner.kill_broker(id),
            BrokerStopMode::PowerLoss { .. } => self.inner.cut_power(id),
        };
    }

    fn set_suspended(&mut self, id: BrokerId, is_suspended: bool) {
        if is_suspended {
            self.inner.suspend_broker(id)
        } else {
            self.inner.resume_broker(id)
        };
    }

    fn replace_disk(&mut self, id: BrokerId) -> Result<(), String> {
        self.inner.kill_broker(id);
        self.inner.wipe_disk(id).map_err(|error| format!("broker {id}: {error}"))
    }

    fn start_broker(&mut self, id: BrokerId) -> Result<(), String> {
        let started = self.with_lifecycle_lock(|cluster| cluster.inner.start_stopped_broker(id));
        started.map(drop).map_err(|error| error.to_string())
    }

    fn wait_serving(&mut self, id: BrokerId) -> Result<(), CommandError> {
        // `None` while the broker is still starting.
        let outcome = || {
            let slots = self.inner.lock_brokers();
            let Some(slot) = slots.get(&id) else {
                return Some(Err(CommandError::EndedAtStart(id)));
            };
            match slot.status.phase() {
                BrokerThreadLifecycleState::Ended(BrokerExitReason::Crashed { message }) => {
                    Some(Err(CommandError::CrashedAtStart { broker: id, message }))
                }
                BrokerThreadLifecycleState::Ended(_) => Some(Err(CommandError::EndedAtStart(id))),
                _ => slot.status.is_serving().then_some(Ok(())),
            }
        };

        self.inner.wait_until(START_TIMEOUT, || outcome().is_some());
        outcome().unwrap_or(Err(CommandError::StillFenced { broker: id, after: START_TIMEOUT }))
    }

    fn add_broker(&mut self) -> Result<BrokerId, String> {
        let id = self.inner.add_broker().map_err(|error| error.to_string())?;
        self.start_broker(id)?;
        Ok(id)
    }

    fn remove_broker(&mut self, id: BrokerId) -> Result<(), String> {
        self.inner.remove_broker(id).map(drop).map_err(|error| error.to_string())
    }
}

impl HostClients for LiveCluster {
    fn workload_clients(&mut self) -> Box<dyn WorkloadLauncher + '_> {
        Box::new(&self.inner.workload)
    }

    fn caller(&self) -> Caller {
        self.caller.clone()
    }

    fn new_transport(&mut self) -> Result<Box<dyn Transport + '_>, String> {
        Ok(Box::new(self.tcp_transport()?))
    }

    fn close_client_connections(&mut self, client: &str, broker: Option<BrokerId>) -> usize {
        self.inner.disconnect_clients(client, broker)
    }

    fn group_members(&mut self, coordinator: BrokerId, group: &str) -> Option<Vec<NamedMember>> {
        self.inner.group_members(coordinator, group)
    }

    fn force_rebalance(
        &mut self,
        coordinator: BrokerId,
        group: &str,
        evicted: Vec<Arc<str>>,
    ) -> Result<(), CommandError> {
        if self.inner.host.clock.is_paused() {
            return Err(CommandError::TimedOut(CommandError::Paused.to_string()));
        }
        let is_done = self.inner.force_rebalance(coordinator, group, evicted);
        if is_done { Ok(()) } else { Err(CommandError::NoResponse(coordinator)) }
    }

    fn request_counts(&mut self) -> ClientRequestCounts {
        self.inner.host.lock_request_counts().clone()
    }
}

impl HostFaults for LiveCluster {
    fn with_faults<T>(&mut self, access: impl FnOnce(&mut FaultSet) -> T) -> T {
        self.inner.host.with_faults(access)
    }

    fn apply_faults(&mut self, target: &FaultTarget) -> Result<(), CommandError> {
        self.inner.apply_faults(target)
    }

    fn report_fault_event(&mut self, event: FaultEvent) {
        self.inner.report_fault_event(event);
    }

    fn with_undo_stack<T>(&mut self, access: impl FnOnce(&mut UndoStack) -> T) -> T {
        access(&mut self.inner.lock_commands().undo)
    }

    fn corrupt_data(
        &mut self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<String, String> {
        self.inner.corrupt_disk(id, partition, offset)
    }
}

impl HostTime for LiveCluster {
    fn cluster_time(&self) -> kafkarium_base::time::Instant {
        self.inner.host.clock.now()
    }

    fn is_paused(&self) -> bool {
        self.inner.host.clock.is_paused()
    }

    fn wait_until(&mut self, predicate: &ClusterPredicate, within: Duration) -> PredicateResult {
        let mut limiter = LogCheckLimiter::default();
        let reads_logs = predicate.metric_counted_in_logs().is_some();
        let result = self.poll_until(within, |cluster| {
            let mut result = cluster.evaluate_cached(predicate);
            if reads_logs && (result.holds || predicate.ignores_cached_counts()) {
                result.holds = false;
                if limiter.try_acquire(cluster.cluster_time()) {
                    result = cluster.clone().evaluate(predicate);
                }
            }
            Polled { is_done: result.holds, value: result }
        });

        if reads_logs && !result.holds { self.evaluate(predicate) } else { result }
    }

    fn sleep_unless_healed(&mut self, time: Duration, heals: u64) -> bool {
        let is_healed = self.poll_until(time, |cluster| {
            let is_healed = cluster.inner.lock_commands().heal_count > heals;
            Polled { is_done: is_healed, value: is_healed }
        });
        !is_healed
    }

    fn heal_count(&mut self) -> u64 {
        self.inner.lock_commands().heal_count
    }

    fn interrupt_chaos(&mut self) {
        self.inner.lock_commands().heal_count += 1;
    }
}
