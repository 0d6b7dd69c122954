//! Decides whose metadata describes the cluster, and whether any broker reaches the controller.
//!
//! A broker that is cut off from the controller keeps answering with the metadata that it had. So
//! every broker is asked, and the highest leader epoch decides. An ISR can change within an epoch,
//! so of the brokers with the highest epochs, one that reaches the controller counts first, and
//! then the one that most brokers list as alive.
//!
//! Invariant: the choice depends on the responses, and not on the order of the bootstrap servers.

use super::super::remote_state::{METADATA_DELAY_MS, MetadataComparison};
use kafkarium_protocol::ids::BrokerId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// At most this many brokers are asked for the quorum, while none is known to reach the controller.
const QUORUM_BROKERS_MAX: usize = 9;
/// There is no controller only after at least this many requests have failed.
const QUORUM_FAILURES_MIN: u32 = 2;

/// The last metadata of one broker.
#[derive(Debug)]
struct BrokerMetadata {
    /// The brokers that it lists as alive.
    listed: BTreeSet<BrokerId>,
    /// Another broker has returned a higher leader epoch.
    is_behind: bool,
    /// Since when each of its responses has named it as the leader of a partition that has a later
    /// leader.
    claims_since_ms: Option<u64>,
    /// It has been fenced since its last response, which may name it as a leader that is now
    /// replaced.
    needs_comparison: bool,
    /// That has lasted for longer than new metadata takes to arrive.
    is_zombie: bool,
}

/// What the brokers have returned about each other and about the controller.
#[derive(Debug, Default)]
pub(super) struct MetadataSources {
    metadata: BTreeMap<BrokerId, BrokerMetadata>,
    source: Option<BrokerId>,
    /// The broker that passes requests on to the controller; `None` until one has done so, and
    /// after it has failed.
    controller_path: Option<BrokerId>,
    /// When the controller has last answered.
    controller_response_ms: Option<u64>,
    /// The brokers that have not reached the controller since then, and the number of their
    /// failures.
    without_controller: BTreeSet<BrokerId>,
    failure_count: u32,
}

impl MetadataSources {
    /// The broker whose metadata counts.
    pub(super) fn source(&self) -> Option<BrokerId> {
        self.source
    }

    /// The broker that is known to reach the controller.
    pub(super) fn controller_path(&self) -> Option<BrokerId> {
        self.controller_path
    }

    pub(super) fn has_metadata_of(&self, broker: BrokerId) -> bool {
        self.metadata.contains_key(&broker)
    }

    /// The brokers whose last metadata has lower leader epochs than that of another.
    pub(super) fn brokers_behind(&self) -> BTreeSet<BrokerId> {
        self.metadata.iter().filter(|(_, known)| known.is_behind).map(|(id, _)| *id).collect()
    }

    /// Whether a broker still names itself as a leader, long after its successor's election.
    pub(super) fn is_zombie(&self, broker: BrokerId) -> bool {
        self.metadata.get(&broker).is_some_and(|known| known.is_zombie)
    }

    /// Whether a broker may name itself as a replaced leader, but may also be only a moment late.
    pub(super) fn has_unconfirmed_claim(&self, broker: BrokerId) -> bool {
        self.metadata.get(&broker).is_some_and(|known| {
            (known.needs_comparison || known.claims_since_ms.is_some()) && !known.is_zombie
        })
    }

    /// Notes how a broker's metadata compares with the known one.
    pub(super) fn on_metadata(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        comparison: &MetadataComparison,
    ) {
        if comparison.is_ahead {
            for (id, other) in &mut self.metadata {
                other.is_behind = true;
                other.needs_comparison |= !comparison.listed.contains(id);
            }
        }

        let earlier_claim_ms = self.metadata.get(&broker).and_then(|known| known.claims_since_ms);
        let claims_since_ms =
            (!comparison.stale_leaderships.is_empty()).then(|| earlier_claim_ms.unwrap_or(now_ms));
        let metadata = BrokerMetadata {
            listed: comparison.listed.clone(),
            is_behind: comparison.is_behind && !comparison.is_ahead,
            claims_since_ms,
            needs_comparison: false,
            is_zombie: claims_since_ms
                .is_some_and(|since_ms| now_ms >= since_ms + METADATA_DELAY_MS),
        };
        self.metadata.insert(broker, metadata);
    }

    /// Forgets a broker that has failed to answer: it can return with any metadata.
    pub(super) fn forget(&mut self, broker: BrokerId) {
        self.metadata.remove(&broker);
        self.controller_path.take_if(|path| *path == broker);
    }

    /// Chooses the source among the brokers that answer. Returns whether it has changed.
    pub(super) fn choose_source(&mut self) -> bool {
        let rank = |(id, known): (&BrokerId, &BrokerMetadata)| {
            let listed_by =
                self.metadata.values().filter(|other| other.listed.contains(id)).count();

            // Brokers learn of a change one after the other, so a needless change of the source
            // could take one back.
            let is_source = self.source == Some(*id);
            (
                !known.is_behind,
                self.controller_path == Some(*id),
                listed_by,
                is_source,
                Reverse(*id),
            )
        };

        let best = self.metadata.iter().map(rank).max().map(|(.., Reverse(id))| id);
        std::mem::replace(&mut self.source, best) != best
    }

    /// The brokers to ask for the quorum: the one that reaches the controller, or else brokers from
    /// all parts of `responding`.
    pub(super) fn quorum_brokers(&self, responding: &[BrokerId]) -> Vec<BrokerId> {
        match self.controller_path {
            Some(broker) => vec![broker],
            None => responding
                .iter()
                .copied()
                .step_by(responding.len().div_ceil(QUORUM_BROKERS_MAX).max(1))
                .collect(),
        }
    }

    /// A broker has returned a response of the controller.
    pub(super) fn on_controller_response(&mut self, now_ms: u64, broker: BrokerId) {
        self.controller_path.get_or_insert(broker);
        self.controller_response_ms = Some(now_ms);
        self.without_controller.clear();
        self.failure_count = 0;
    }

    /// A broker has not reached the controller with a request from `sent_ms`. Returns whether none
    /// of those that are asked does.
    pub(super) fn on_controller_failure(
        &mut self,
        sent_ms: u64,
        broker: BrokerId,
        responding: &[BrokerId],
    ) -> bool {
        // Several brokers were asked at once, and another one has succeeded.
        if self.controller_path.is_some_and(|path| path != broker)
            && Some(sent_ms) <= self.controller_response_ms
        {
            return false;
        }

        self.controller_path.take_if(|path| *path == broker);
        self.without_controller.insert(broker);
        self.failure_count = self.failure_count.saturating_add(1);

        let have_all_failed =
            self.quorum_brokers(responding).iter().all(|id| self.without_controller.contains(id));
        have_all_failed && self.failure_count >= QUORUM_FAILURES_MIN
    }
}
