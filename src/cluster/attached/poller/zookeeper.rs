//! The polls that a broker answers from ZooKeeper: the settings of topics, and the quotas.
//!
//! Invariants: a command that ends soon sends none of them, because each of its runs could leave
//! one more thread of the broker blocked. A missing response says nothing about the broker.
//!
//! Not here: the limit of one such request for each broker (`net`).

use super::ClusterPoller;
use kafkarium_client::DestinationBroker;
use kafkarium_view::{AttachedClusterDataKind, UnavailableClusterData};

/// The timeout of those polls, in milliseconds. The next one may go to another broker.
pub(super) const TIMEOUT_MS: u64 = 60_000;
/// The view reports the wait after this long, in milliseconds.
const WAIT_NOTICE_MS: u64 = 3_000;

impl ClusterPoller {
    /// Whether those polls are left out.
    pub(super) fn skips_zookeeper(&self) -> bool {
        self.remote.is_zookeeper && !self.scope.is_continuous && self.scope.topics.is_empty()
    }

    /// Whether one of them has been unanswered for long.
    pub(super) fn awaits_zookeeper(&self) -> bool {
        self.zookeeper_wait_since_ms
            .is_some_and(|since_ms| self.now_ms >= since_ms + WAIT_NOTICE_MS)
    }

    /// The receiver of such a poll; `None`: it is not sent now.
    pub(super) fn zookeeper_poll_target(&self) -> Option<DestinationBroker> {
        // Before a broker has answered, it is unknown whether the cluster uses ZooKeeper.
        let DestinationBroker::Broker(broker) = self.any_broker() else { return None };

        if !self.remote.is_zookeeper {
            Some(DestinationBroker::Broker(broker))
        } else if self.skips_zookeeper() {
            None
        } else {
            Some(DestinationBroker::Coordinator(broker))
        }
    }

    /// The data that the view lacks. That a cluster with ZooKeeper has no quorum is no lack.
    pub(crate) fn missing_data(&self) -> Vec<UnavailableClusterData> {
        let mut missing = self.remote.unavailable.clone();
        if self.remote.is_zookeeper {
            missing.remove(&AttachedClusterDataKind::Quorum);
        }

        let reason = if self.skips_zookeeper() {
            "which need ZooKeeper, so min.insync.replicas and quotas are not checked"
        } else if self.awaits_zookeeper() {
            "waiting for the broker: ZooKeeper may be down"
        } else {
            return missing.into_values().collect();
        };

        let kind = AttachedClusterDataKind::Settings;
        let reason = reason.to_owned();
        missing.insert(kind, UnavailableClusterData { kind, reason, remedy: String::new() });
        missing.into_values().collect()
    }
}
