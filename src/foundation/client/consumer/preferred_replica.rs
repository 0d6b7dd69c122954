//! The replica from which a consumer with a rack fetches: the one that the leader names, until a
//! fetch fails, a new leader is elected, or `metadata.max.age.ms` has passed (KIP-392; Kafka's
//! `SubscriptionState.updatePreferredReadReplica` and `FetchCollector`).
//!
//! Invariants: the consumer fetches from a follower only if the leader has named it. If a follower
//! lacks an offset, the consumer asks the leader before it resets its position. The high watermark
//! of a follower can be older than the leader's, so it never lowers the known one.

use super::{Consumer, ConsumerPartitionFetchState};
use crate::metadata::TopicPartition;
use kafkarium_protocol::ids::BrokerId;

/// The replica that the leader named.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PreferredReadReplica {
    pub broker: BrokerId,
    /// When the consumer returns to the leader, in milliseconds.
    until_ms: u64,
}

impl Consumer {
    /// The replica to fetch a partition from: one in the same rack, or the leader.
    pub(super) fn select_read_replica(
        &self,
        now_ms: u64,
        partition: &TopicPartition,
        position: &ConsumerPartitionFetchState,
    ) -> Option<BrokerId> {
        let leader = self.metadata.leader(partition)?;
        match position.preferred_replica {
            Some(preferred)
                if now_ms < preferred.until_ms && self.brokers.contains(&preferred.broker) =>
            {
                Some(preferred.broker)
            }
            _ => Some(leader),
        }
    }

    /// Whether a response is from a follower.
    pub(super) fn is_from_follower(&self, partition: &TopicPartition, broker: BrokerId) -> bool {
        // A custom `replica.selector.class` can name a replica for a consumer without a rack.
        let preferred = self.positions.get(partition).and_then(|state| state.preferred_replica);
        let may_be_follower = self.options.rack.is_some() || preferred.is_some();
        may_be_follower && self.metadata.leader(partition) != Some(broker)
    }

    /// Records the preferred replica in the leader's response, or that there is none.
    pub(super) fn set_preferred_replica(
        &mut self,
        now_ms: u64,
        partition: &TopicPartition,
        broker: Option<BrokerId>,
    ) {
        let until_ms = now_ms.saturating_add(self.options.metadata_max_age_ms);
        if let Some(position) = self.positions.get_mut(partition) {
            position.preferred_replica =
                broker.map(|broker| PreferredReadReplica { broker, until_ms });
        }
    }

    /// Returns to the leaders for all partitions that are fetched from a broker that does not
    /// respond.
    pub(super) fn clear_preferred_replica(&mut self, broker: BrokerId) {
        for position in self.positions.values_mut() {
            position.preferred_replica =
                position.preferred_replica.filter(|preferred| preferred.broker != broker);
        }
    }
}
