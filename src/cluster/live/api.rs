//! The HTTP API's access to a live cluster.
//!
//! Invariants: a response shows the cluster after the request arrived. A report is its only request
//! to the brokers, unless the caller writes or reads records.
//!
//! Not here: the data (`cluster_api`), and the format of events (`events.rs`).

use crate::backend::ObserverThread;
use crate::events::JsonEventEncoder;
use crate::handle::LiveCluster;
use kafkarium_command::predicate::{LossScope, RecordMetric};
use kafkarium_command::{Command, ConsumeCommand, DisplayRecord, Reply};
use kafkarium_net::address::format_host_port;
use kafkarium_view::assessment::check_readiness;
use kafkarium_view::cluster_api::{
    Caller, ClusterApi, ClusterEventJson, ClusterReport, ClusterReportScope, EventPage,
    ReportItemSelection, TopicLedger,
};
use kafkarium_view::record_access::{
    RecordAccessError, RecordPosition, RecordQuery, RecordToProduce,
};
use kafkarium_workload::inventory::ClusterInventory;
use parking_lot::Mutex;
use serde_json::Value;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The most connections that other programs may have open.
const CONNECTIONS_MAX: usize = 4_096;

/// The `ClusterApi` of a live cluster, which the HTTP server uses.
struct LiveClusterApi {
    cluster: LiveCluster,
    /// Connections that are reserved for other programs.
    max_connections: usize,
    encoder: Mutex<JsonEventEncoder>,
    /// Keeps the recording running; `None` if the operating system has no thread for it.
    _observer: Option<Arc<ObserverThread>>,
}

impl LiveCluster {
    /// The state that a repair may harm. The first call begins to note the offsets.
    pub fn inventory(&self) -> ClusterInventory {
        let supervisor = &self.inner;
        let lost =
            supervisor.count_in_logs(RecordMetric::Lost(LossScope::All)).least().unwrap_or(0);

        // Offsets come first: a record is processed before its offset is committed.
        supervisor.refresh_scoped_snapshots(&ClusterReportScope::default());
        let observer = supervisor.host.lock_observer().observer.clone_for_recording();
        let faults =
            supervisor.host.list_faults().into_iter().flat_map(|fault| fault.ids).collect();
        ClusterInventory::collect(&observer, supervisor.workload.inventory(), faults, lost)
    }

    /// Access for the control socket. Unlike [`LiveCluster::api_with_recording`], it starts no
    /// recording.
    pub fn control_socket_api(&self) -> Arc<dyn ClusterApi> {
        Arc::new(LiveClusterApi {
            cluster: self.clone(),
            max_connections: 0,
            encoder: Mutex::default(),
            _observer: None,
        })
    }

    /// Access for other programs.
    pub fn api_with_recording(&self) -> Arc<dyn ClusterApi> {
        let max_connections = self.inner.host.connection_limit.reserve_for_api(CONNECTIONS_MAX);
        let _observer = self.ensure_observer_thread().ok();
        Arc::new(LiveClusterApi {
            cluster: self.clone(),
            max_connections,
            encoder: Mutex::default(),
            _observer,
        })
    }
}

impl LiveClusterApi {
    fn has_topic(&self, topic: &str) -> bool {
        let partitions = ReportItemSelection::One(topic.to_owned());
        !self
            .report(&ClusterReportScope { partitions, groups: ReportItemSelection::None })
            .partitions
            .is_empty()
    }

    /// Explains a timeout by the missing topic, if it is missing: clients wait for such a topic
    /// instead of failing.
    fn name_missing_topic(&self, topic: &str, error: RecordAccessError) -> RecordAccessError {
        match error {
            RecordAccessError::TimedOut(_) if !self.has_topic(topic) => {
                RecordAccessError::TimedOut(format!("there is still no topic {topic}"))
            }
            other => other,
        }
    }
}

impl ClusterApi for LiveClusterApi {
    fn execute(&self, command: Command) -> Reply {
        self.cluster.execute(command)
    }

    fn execute_for(&self, command: Command, caller: &Caller) -> Reply {
        let mut cluster = self.cluster.clone();
        if matches!(command, Command::Wait { .. } | Command::Consume(ConsumeCommand::Records(_))) {
            cluster.caller = caller.clone();
        }
        cluster.execute(command)
    }

    fn recording_file_bytes(&self) -> Result<Vec<u8>, String> {
        self.cluster.encode_recording()
    }

    fn recent_events(&self) -> Result<Vec<Value>, String> {
        self.cluster.recent_events()
    }

    fn report(&self, scope: &ClusterReportScope) -> ClusterReport {
        let supervisor = &self.cluster.inner;
        supervisor.refresh_scoped_snapshots(scope);
        let mut report = if scope.has_bounded_cost() {
            supervisor.host.lock_observer().observer.cluster_report(scope)
        } else {
            // A long report is built from a copy, so that no other thread waits for the observer's
            // lock.
            let copy = supervisor.host.lock_observer().observer.clone_for_recording();
            copy.cluster_report(scope)
        };

        // The observer knows neither the advertised addresses nor the metrics of the sockets.
        let slots = supervisor.lock_brokers();
        for broker in &mut report.brokers {
            let Some((_, slot)) = slots.iter().find(|(id, _)| id.0 == broker.id) else { continue };
            broker.address =
                supervisor.client_address(slot).map(|(host, port)| format_host_port(&host, port));
            if let (Some(counts), Some(service)) = (&mut broker.counts, &slot.service) {
                counts.requests = service.request_metrics.counts_by_api();
                counts.took = service.request_metrics.latency_by_api();
            }
        }
        report
    }

    fn topic_ledgers(&self) -> Option<Vec<TopicLedger>> {
        // The test kits wait for a leader as long as records are unchecked, so no disk is read.
        let supervisor = &self.cluster.inner;
        let (pass, image) = supervisor.audit_acked_records();
        Some(supervisor.host.ack_audit.lock().report(&pass, &image))
    }

    fn produce_records(
        &self,
        topic: &str,
        records: Vec<RecordToProduce>,
    ) -> Result<Vec<RecordPosition>, RecordAccessError> {
        self.cluster
            .inner
            .workload
            .produce_records(topic, records)
            .map_err(|error| self.name_missing_topic(topic, error))
    }

    fn consume_records(&self, query: RecordQuery) -> Result<Vec<DisplayRecord>, RecordAccessError> {
        let topic = query.topic.clone();
        if query.count == 0 && !self.has_topic(&topic) {
            return Err(RecordAccessError::Refused(format!("there is no topic {topic}")));
        }
        self.cluster
            .inner
            .workload
            .consume_records(query)
            .map_err(|error| self.name_missing_topic(&topic, error))
    }

    fn events_after(&self, after: u64, timeout: Duration) -> EventPage {
        let history = &self.cluster.inner.host.history;
        let until = Instant::now() + timeout;
        let mut version = history.change_count();
        let (events, has_gap) = loop {
            let (events, has_gap) = history.events_after(after);
            let left = until.saturating_duration_since(Instant::now());
            if has_gap || !events.is_empty() || left.is_zero() {
                break (events, has_gap);
            }
            version = history.wait_for_change(version, left);
        };

        let mut page = EventPage { events: Vec::new(), has_gap, last_id: after };
        let mut encoder = self.encoder.lock();
        encoder.encode_each(&self.cluster, &events, |event, json| {
            page.last_id = event.number;
            page.events
                .extend(json.map(|json| ClusterEventJson { at_ms: event.at.as_millis(), json }));
            true
        });
        page
    }

    fn check_ready(&self) -> Result<(), String> {
        let supervisor = &self.cluster.inner;
        supervisor.refresh_scoped_snapshots(&ClusterReportScope::BROKERS);
        check_readiness(&supervisor.host.lock_observer().observer.findings())?;

        if self.cluster.is_initializing() {
            return Err("the preferred leaders, the users and the commands of --init are not \
                        complete"
                .to_owned());
        }
        Ok(())
    }

    fn set_http_url(&self, url: &str) {
        self.cluster.inner.host.lock_observer().observer.set_http_url(url);
    }

    fn max_connections(&self) -> usize {
        self.max_connections
    }
}
