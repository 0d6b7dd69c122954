//! Derives from the poller whether a broker answers, and what the cluster says of it.
//!
//! Not here: what follows from both (`observation/brokers/polled.rs`).

use super::poller::ClusterPoller;
use kafkarium_client::ClientRequestErrorKind;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::QuorumNodeStatus;
use kafkarium_observer::observation::{BrokerContact, BrokerListing};
use kafkarium_protocol::ids::BrokerId;

/// A controller with Kafka's defaults has fenced a broker that is down within this time, in
/// milliseconds.
const FENCING_MS: u64 = 15_000;

/// Whether a broker has replicas, and none of them is in sync with a leader.
pub(super) fn has_left_all_isrs(image: &MetadataImage, id: BrokerId) -> bool {
    // A partition without a leader can keep its last replica in the ISR.
    let states = || image.partitions().map(|(.., state)| state);
    states().all(|state| state.leader.is_none() || !state.isr.contains(&id))
        && states().any(|state| state.replicas.contains(&id))
}

impl ClusterPoller {
    /// For how long a broker has refused connections, in milliseconds, while no controller is
    /// confirmed that would fence it. `None`: it does not refuse them, or there is one.
    fn unchecked_refusal_ms(&self, id: BrokerId) -> Option<u64> {
        let since_ms = self.unresponsive.get(&id)?.refused_since_ms?;
        (!self.remote.has_confirmed_controller()).then(|| self.now_ms.saturating_sub(since_ms))
    }

    pub(super) fn contact_with(&self, id: BrokerId) -> BrokerContact {
        match self.unresponsive.get(&id).map(|failure| failure.error.kind) {
            Some(ClientRequestErrorKind::ConnectionRefused) => BrokerContact::Refuses,
            Some(_) => BrokerContact::Silent,
            None if self.responding.contains_key(&id) => BrokerContact::Answers,
            None => BrokerContact::NotYet,
        }
    }

    /// Whether a broker keeps the metadata current, or a bootstrap server has just returned it.
    pub(super) fn has_current_metadata(&self) -> bool {
        self.remote.nodes.keys().any(|id| {
            !self.unresponsive.contains_key(id) && !self.remote.returning_brokers.contains(id)
        })
    }

    /// Whether every broker is unresponsive, and the network may be the cause.
    pub(super) fn has_lost_contact(&self) -> bool {
        self.remote.nodes.keys().all(|id| self.unresponsive.contains_key(id))
            && self.unresponsive.keys().any(|id| self.contact_with(*id) == BrokerContact::Silent)
    }

    /// Whether a broker has just closed its port after it has left all its ISRs, as in a controlled
    /// shutdown. If it was the active controller, it stays listed until its successor fences it.
    fn has_shut_down(&self, id: BrokerId) -> bool {
        let refused_since_ms = self.unresponsive.get(&id).and_then(|one| one.refused_since_ms);
        let is_recent =
            refused_since_ms.is_some_and(|since_ms| self.now_ms < since_ms + FENCING_MS);
        is_recent && self.failure_check(id).is_none() && has_left_all_isrs(&self.remote.image, id)
    }

    /// `is_confirmed`: the metadata is current, and the controller is not known to be missing.
    pub(super) fn listing_of(&self, id: BrokerId, is_confirmed: bool) -> BrokerListing {
        let remote = &self.remote;
        // Redpanda keeps listing a dead broker, and only moves its leaders.
        let is_replaced = || {
            remote.is_redpanda
                && self.unresponsive.contains_key(&id)
                && remote.image.partitions().all(|(.., state)| state.leader != Some(id))
        };

        if !remote.is_listed(id) || (is_confirmed && is_replaced()) || self.has_shut_down(id) {
            BrokerListing::Omitted
        } else if is_confirmed && self.unchecked_refusal_ms(id) < Some(FENCING_MS) {
            BrokerListing::Listed
        } else {
            BrokerListing::Unconfirmed
        }
    }

    /// The place of a broker in the quorum, if the controller has seen it since it fell silent.
    pub(super) fn reported_quorum_status(&self, id: BrokerId) -> Option<QuorumNodeStatus> {
        let remote = &self.remote;
        if remote.lacks_controller() || remote.is_quorum_outdated || !remote.is_listed(id) {
            return None;
        }

        // With ZooKeeper, the metadata can name a controller that has long been down.
        if self.unchecked_refusal_ms(id).is_some() {
            return None;
        }

        if let Some(quorum) = &remote.quorum {
            let is_from_before = self.unresponsive.get(&id).is_some_and(|failure| {
                failure.last_response_ms.is_some() && quorum.confirmed_ms < Some(failure.since_ms)
            });
            if is_from_before || quorum.members.get(&id)?.is_absent {
                return None;
            }
        }
        Some(remote.quorum_node_status(id)).filter(|status| status.epoch >= 0)
    }
}
