//! The HTTP API's access to an attached cluster, for example for Prometheus.
//!
//! Not here: the data (`cluster_api`), and the requests (`poller`).

use super::handle::AttachedCluster;
use kafkarium_cluster::status::ClusterHealth;
use kafkarium_command::{Command, Reply};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::assessment::check_readiness;
use kafkarium_view::cluster_api::{ClusterApi, ClusterReport, ClusterReportScope, EventPage};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

impl AttachedCluster {
    /// Access for other programs. From now on everything that can be counted is requested, in view
    /// or not.
    pub fn enable_api(&self) -> Arc<dyn ClusterApi> {
        self.inner.lock_state().polls_everything = true;
        self.poll_continuously();
        Arc::new(self.clone())
    }
}

impl ClusterApi for AttachedCluster {
    fn execute(&self, command: Command) -> Reply {
        let reply = self.execute_command(command);
        self.request_refresh();
        reply
    }

    fn has_private_access(&self) -> bool {
        let config = &self.inner.options.config;
        config.account.is_some() || config.has_client_certificate || self.node_command().is_some()
    }

    fn recording_file_bytes(&self) -> Result<Vec<u8>, String> {
        let recording = self.inner.lock_state().build_recording();
        recording.to_bytes()
    }

    fn recent_events(&self) -> Result<Vec<Value>, String> {
        Ok(self.inner.lock_state().observer.event_log_json())
    }

    /// The observer's report, with the addresses of the brokers.
    fn report(&self, scope: &ClusterReportScope) -> ClusterReport {
        let observed = self.inner.lock_state();
        let observer = observed.observer.clone_for_recording();
        let addresses = observed.poll_status.addresses.clone();
        drop(observed);

        let mut report = observer.cluster_report(scope);
        for broker in &mut report.brokers {
            broker.address = addresses.get(&BrokerId(broker.id)).cloned();
        }
        report
    }

    fn events_after(&self, after: u64, timeout: Duration) -> EventPage {
        let mut page = EventPage { last_id: after, ..EventPage::default() };
        self.inner.wait_until(timeout, |observed| {
            page = observed.observer.events_after(after);
            page.has_gap || !page.events.is_empty()
        });
        page
    }

    fn set_http_url(&self, url: &str) {
        self.inner.lock_state().observer.set_http_url(url);
    }

    fn check_ready(&self) -> Result<(), String> {
        match self.status().health() {
            ClusterHealth::Unreachable => {
                Err(format!("{}: no broker answers", self.inner.options.name))
            }
            _ => check_readiness(&self.inner.lock_state().observer.findings()),
        }
    }
}
