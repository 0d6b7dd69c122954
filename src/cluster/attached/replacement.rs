//! Follows the bootstrap servers to another cluster, as after a tunnel was pointed elsewhere.
//!
//! Invariants: the user's consent, loads and consumers end with the first cluster, so every later
//! one is only observed. Nothing that is known of one cluster is shown for the next.
//!
//! Not here: keeping requests out of the new cluster until it is noticed (`kafkarium_net`).

use super::handle::{AttachedCluster, AttachedClusterInner};
use super::permission::ChangePermission;
use super::poller::ClusterPoller;
use kafkarium_client::DestinationBroker;
use kafkarium_client::admin::RetryingAdminRequest;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_observer::observation::HostEventDescription;
use kafkarium_view::{ClusterReplacement, TimelineEventKind};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// The pause after a search that has found no other cluster.
const SEARCH_BACKOFF: Duration = Duration::from_secs(2);

/// Finds out whether the bootstrap servers lead to another cluster. One foreign broker does not
/// show that: an advertised address may be wrong, or the port of a dead broker may be taken.
#[derive(Default)]
pub(super) struct ReplacementDetector {
    search: Option<JoinHandle<Option<ConnectionConfig>>>,
}

impl ReplacementDetector {
    /// The configuration for the new cluster, once one is found. It does not wait for a broker.
    pub(super) async fn poll(
        &mut self,
        driver: &TcpClientDriver<ClusterPoller>,
    ) -> Option<ConnectionConfig> {
        if let Some(search) = self.search.take_if(|search| search.is_finished()) {
            return search.await.ok().flatten();
        }

        let is_suspected =
            driver.other_cluster_error().is_some() && driver.client.responding.is_empty();
        if is_suspected && self.search.is_none() {
            self.search = Some(tokio::spawn(find_replacement(driver.config().clone())));
        }
        None
    }
}

/// Asks the bootstrap servers for their cluster id, as a new client would.
async fn find_replacement(old: ConnectionConfig) -> Option<ConnectionConfig> {
    let new = old.for_replacement();
    let metadata = ClientMetadataCache::build_request(Some(&[]), false);
    let request = RetryingAdminRequest::new(DestinationBroker::Any, metadata, 0);
    let mut driver = TcpClientDriver::from_config(request, new.clone());
    while driver.client.outcome.is_none() {
        driver.step(SEARCH_BACKOFF).await;
    }

    if new.identity.id().is_some() && new.identity.id() != old.identity.id() {
        return Some(new);
    }
    tokio::time::sleep(SEARCH_BACKOFF).await;
    None
}

/// Ends everything that belongs to the observed cluster, and observes that of `config`.
pub(super) fn follow_replacement(
    inner: &Arc<AttachedClusterInner>,
    driver: &mut TcpClientDriver<ClusterPoller>,
    config: ConnectionConfig,
) {
    let cluster = AttachedCluster { inner: Arc::clone(inner) };
    let faults = cluster.active_faults();
    let replacement = ClusterReplacement {
        summary: format!(
            "{} now leads to another cluster ({}, before {})",
            cluster.name(),
            config.identity.id().unwrap_or_default(),
            driver.config().identity.id().unwrap_or_default()
        ),
        consequences: describe_consequences(inner, &faults),
    };
    let text = format!("{}. {}", replacement.summary, replacement.consequences);

    inner.workload.switch_cluster(config.clone());
    driver.restart(inner.options.new_poller(), config);

    let mut observed = inner.lock_state();
    observed.forget_cluster(cluster.name(), replacement);
    observed.change_log.abandoned_faults.extend(faults);
    // This sets the clock of the new observer.
    observed.update(&mut driver.client, &inner.workload, inner.now_ms());
    observed.observer.record_host_event(HostEventDescription {
        kind: TimelineEventKind::Mark,
        text,
        broker: None,
        cause: None,
        is_ongoing: false,
    });
}

fn describe_consequences(inner: &AttachedClusterInner, faults: &[String]) -> String {
    let mut text = "The console shows the new one".to_owned();
    if inner.options.permission != ChangePermission::ReadOnly {
        text += " read-only";
    }

    let clients = inner.workload.own_clients();
    if !clients.is_empty() {
        let names = Vec::from_iter(clients.iter().map(|client| &*client.name));
        text += &format!(". These clients have failed: {}", names.join(", "));
    }
    if !faults.is_empty() {
        text += &format!(". These faults stay in the old one: {}", faults.join(", "));
    }
    text
}

impl AttachedCluster {
    /// The last time that another cluster has taken the place of the observed one.
    pub(super) fn replacement(&self) -> Option<ClusterReplacement> {
        self.inner.lock_state().poll_status.attached.replacement.clone()
    }

    /// Why nothing may be changed any more, if the first cluster was replaced.
    pub(super) fn replacement_refusal(&self) -> Option<String> {
        let summary = self.replacement()?.summary;
        Some(format!("{summary}: start kafkarium again to change that one"))
    }

    /// The faults of the node command that were active when the first cluster was replaced.
    pub fn abandoned_faults(&self) -> Vec<String> {
        self.inner.lock_state().change_log.abandoned_faults.clone()
    }
}
