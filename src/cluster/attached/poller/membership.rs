//! Forgets brokers that were removed from the cluster.
//!
//! Invariant: a broker that has replicas, is a voter, or is still registered stays known, however
//! long it is down.

use super::ClusterPoller;
use super::poll_kind::PollKind;
use kafka_protocol::messages::DescribeClusterResponse;
use kafkarium_protocol::ids::BrokerId;

/// A cluster that does not list its fenced brokers (KIP-1073) has removed one after this long
/// without replicas or responses, in milliseconds.
const REMOVAL_DELAY_MS: u64 = 30_000;

impl ClusterPoller {
    /// The brokers that do not answer, and that neither the metadata nor the quorum names.
    pub(super) fn removal_candidates(&self) -> Vec<BrokerId> {
        let is_voter = |id: BrokerId| {
            self.remote.quorum.iter().flat_map(|quorum| quorum.voters()).any(|voter| *voter == id)
        };
        let has_replicas = |id: BrokerId| {
            self.remote.image.partitions().any(|(.., state)| state.replicas.contains(&id))
        };

        let silent = self.unresponsive.keys().copied();
        silent
            .filter(|id| !self.remote.is_listed(*id) && !is_voter(*id) && !has_replicas(*id))
            .collect()
    }

    /// Forgets the candidates that are not registered any more.
    pub(super) fn forget_unregistered_brokers(
        &mut self,
        now_ms: u64,
        response: &DescribeClusterResponse,
    ) {
        if response.error_code != 0 {
            self.forget_long_absent_brokers(now_ms);
            return;
        }

        for id in self.removal_candidates() {
            if response.brokers.iter().all(|broker| broker.broker_id.0 != id.0) {
                self.forget_broker(id);
            }
        }
    }

    /// Forgets old candidates if the cluster cannot say which brokers are registered.
    pub(super) fn forget_brokers_without_registry(&mut self, now_ms: u64) {
        if self.unsupported.contains(PollKind::FencedBrokers.name()) {
            self.forget_long_absent_brokers(now_ms);
        }
    }

    fn forget_long_absent_brokers(&mut self, now_ms: u64) {
        for id in self.removal_candidates() {
            if now_ms >= self.unresponsive[&id].since_ms + REMOVAL_DELAY_MS {
                self.forget_broker(id);
            }
        }
    }

    fn forget_broker(&mut self, id: BrokerId) {
        self.unresponsive.remove(&id);
        self.ended_brokers.remove(&id);
        self.group_cursors.remove(&id);
        self.in_flight.retain(|_, poll| poll.broker() != Some(id));
        self.remote.forget_broker(id);
    }
}
