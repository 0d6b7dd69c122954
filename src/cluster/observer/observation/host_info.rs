//! What the host reports about itself and its cluster, apart from the state of the brokers.

use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{AttachedClusterStatus, ClusterHostView, HostCapabilities};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The fixed data of an observer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ObservedClusterInfo {
    /// `local`, or the name of the attached cluster.
    pub name: String,
    /// `HOST:PORT,…` for clients.
    pub bootstrap_servers: String,
    /// What the host can do.
    pub can: HostCapabilities,
    /// What is lost when the user quits, as a sentence.
    pub quit_loses: Option<String>,
    /// The configuration that all brokers share.
    pub cluster: ClusterConfig,
    /// The brokers and their ports for clients.
    pub brokers: Vec<(BrokerId, u16)>,
}

/// The name, configuration and addresses of the cluster, and the kind of its host.
#[derive(Debug, Clone)]
pub(crate) struct HostInfo {
    /// Shared by all recorded states.
    setup: Arc<ObservedClusterInfo>,
    is_attached: bool,
    notice: Option<String>,
    http_url: Option<String>,
    /// The folder with the settings for secured clients.
    settings_dir: Option<PathBuf>,
}

impl HostInfo {
    pub(crate) fn new(setup: Arc<ObservedClusterInfo>, is_attached: bool) -> HostInfo {
        HostInfo { setup, is_attached, notice: None, http_url: None, settings_dir: None }
    }

    /// From the fields of a recording.
    pub(crate) fn restore(
        setup: Arc<ObservedClusterInfo>,
        is_attached: bool,
        notice: Option<String>,
        http_url: Option<String>,
    ) -> HostInfo {
        HostInfo { notice, http_url, ..HostInfo::new(setup, is_attached) }
    }

    pub(crate) fn setup(&self) -> &Arc<ObservedClusterInfo> {
        &self.setup
    }

    /// Whether the cluster is only observed through client requests: bytes and exact times are
    /// unknown, and no rules are checked.
    pub(crate) fn is_attached(&self) -> bool {
        self.is_attached
    }

    pub(crate) fn notice(&self) -> Option<&str> {
        self.notice.as_deref()
    }

    pub(crate) fn http_url(&self) -> Option<&str> {
        self.http_url.as_deref()
    }

    pub(crate) fn set_bootstrap_servers(&mut self, servers: String) {
        Arc::make_mut(&mut self.setup).bootstrap_servers = servers;
    }

    pub(crate) fn set_notice(&mut self, notice: Option<String>) {
        self.notice = notice;
    }

    pub(crate) fn set_http_url(&mut self, url: &str) {
        self.http_url = Some(url.to_owned());
    }

    pub(crate) fn set_settings_dir(&mut self, folder: &Path) {
        self.settings_dir = Some(folder.to_owned());
    }

    /// Replaces what only applied to the host that made a recording.
    pub(crate) fn adapt_for_replay(&mut self, name: &str, can: HostCapabilities) {
        let setup = Arc::make_mut(&mut self.setup);
        setup.name = name.to_owned();
        setup.can = can;
        setup.quit_loses = None;
        self.notice = None;
        self.http_url = None;
    }

    pub(crate) fn view(&self) -> ClusterHostView {
        ClusterHostView {
            name: self.setup.name.clone(),
            bootstrap_servers: self.setup.bootstrap_servers.clone(),
            http: self.http_url.clone(),
            settings: self.settings_dir.clone(),
            can: self.setup.can,
            notice: self.notice.clone(),
            quit_loses: self.setup.quit_loses.clone(),
            world: None,
            speed_permille: None,
            // The host of an attached cluster adds the details.
            attached: self.is_attached.then(AttachedClusterStatus::default),
        }
    }
}
