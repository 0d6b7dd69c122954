//! The condition of a partition: its leader, and missing replicas. Both hosts, attached clusters,
//! metrics, `status`, `expect`, `why` and every screen use these functions.
//!
//! Invariant: the condition depends only on the controller's decision and on which brokers answer.
//!
//! Not here: which brokers answer (the observer knows), the lag of groups
//! ([`lag`](kafkarium_base::groups::lag)), and applications (`observer/pipelines`).

use crate::controller::record::PartitionState;
use kafkarium_protocol::ids::BrokerId;

impl PartitionState {
    /// The leader, if it responds. A dead or suspended leader does not count, although the
    /// controller may not have noticed it yet. A partition without a leader is offline.
    pub fn reachable_leader(&self, is_reachable: impl Fn(BrokerId) -> bool) -> Option<BrokerId> {
        self.leader.filter(|leader| is_reachable(*leader))
    }

    /// The intended number of replicas, without those that a reassignment adds
    /// (`AssignmentState.replicationFactor`).
    pub fn replication_factor(&self) -> usize {
        self.replicas.iter().filter(|replica| !self.adding.contains(replica)).count()
    }

    /// Whether it has fewer in-sync replicas than intended (`Partition.isUnderReplicated`). This
    /// includes partitions without a leader, as in `kafka-topics --under-replicated-partitions`.
    pub fn is_under_replicated(&self) -> bool {
        self.isr.len() < self.replication_factor()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().copied().map(BrokerId).collect()
    }

    #[test]
    fn adding_replicas_do_not_make_a_partition_under_replicated() {
        let healthy = PartitionState::new(ids(&[1, 2, 3]), ids(&[1, 2, 3]));
        assert!(!healthy.is_under_replicated());
        assert!(PartitionState { isr: ids(&[1, 2]), ..healthy.clone() }.is_under_replicated());
        let moving = PartitionState {
            replicas: ids(&[1, 2, 3, 4]),
            adding: ids(&[4]),
            removing: ids(&[3]),
            ..healthy
        };
        assert_eq!((moving.replication_factor(), moving.is_under_replicated()), (3, false));
        assert!(PartitionState { isr: ids(&[1, 2]), ..moving }.is_under_replicated());
    }

    #[test]
    fn an_unreachable_leader_does_not_count() {
        let state = PartitionState::new(ids(&[1, 2]), ids(&[1, 2]));
        assert_eq!(state.reachable_leader(|_| true), Some(BrokerId(1)));
        assert_eq!(state.reachable_leader(|broker| broker == BrokerId(2)), None);
        assert_eq!(PartitionState { leader: None, ..state }.reachable_leader(|_| true), None);
    }
}
