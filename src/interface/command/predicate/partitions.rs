//! Counts the partitions that have a problem, for conditions and for `status`.
//!
//! An ISR can list a broker that is down: until the controller fences it, and for as long as there
//! is no controller. [`down_brokers`] decides from when on such a member no longer counts.

use super::{ClusterFacts, Count, NodeActivity, NodeFacts, PartitionFacts};
use kafkarium_protocol::ids::BrokerId;

/// See [`DownRule::AfterTwoSessions`].
const OUTDATED_ISR_SESSION_TIMEOUTS: u64 = 2;

/// From when on a member of an ISR counts as down in a cluster that this program hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DownRule {
    /// As soon as it does not answer. `status` shows what a user has just done.
    AtOnce,
    /// After two session timeouts. Conditions and metrics follow the metadata, so that a `wait`
    /// ends when the controller has acted. That takes one session timeout, if there is one.
    AfterTwoSessions,
}

/// The brokers that count as down although ISRs may list them.
pub fn down_brokers(cluster: &dyn ClusterFacts, rule: DownRule) -> Vec<BrokerId> {
    let limit_ms = OUTDATED_ISR_SESSION_TIMEOUTS * cluster.session_timeout_ms();
    let is_down = |node: &NodeFacts| match rule {
        // A controller would fence a broker that is down. If it does not, only this client may be
        // cut off from that broker.
        _ if cluster.is_attached() => {
            node.activity == NodeActivity::Ended
                && !node.is_only_listed
                && cluster.controller().is_none()
        }
        DownRule::AtOnce => node.activity != NodeActivity::Responsive,
        DownRule::AfterTwoSessions => {
            matches!(node.activity, NodeActivity::Suspended | NodeActivity::Ended)
                && node.down_for_ms >= limit_ms
        }
    };
    cluster.node_facts().into_iter().filter(is_down).map(|node| node.id).collect()
}

/// The brokers that conditions and metrics do not count as in sync. In an attached cluster there is
/// none, because a broker that does not answer this client may still replicate.
pub fn certainly_down_brokers(cluster: &dyn ClusterFacts) -> Vec<BrokerId> {
    if cluster.is_attached() {
        return Vec::new();
    }
    down_brokers(cluster, DownRule::AfterTwoSessions)
}

/// What can be wrong with a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartitionProblem {
    /// It has no leader that serves clients.
    Leaderless,
    /// Its ISR is smaller than its replication factor.
    UnderReplicated,
    /// Its ISR is smaller than `min.insync.replicas`.
    UnderMinIsr,
}

impl PartitionProblem {
    /// Whether a partition has it, if the members of its ISR that are `down` do not count.
    pub fn affects(self, partition: &PartitionFacts, down: &[BrokerId]) -> bool {
        let in_sync = partition.isr.iter().filter(|id| !down.contains(id)).count();
        match self {
            PartitionProblem::Leaderless => partition.leader.is_none(),
            PartitionProblem::UnderReplicated => {
                partition.is_under_replicated || in_sync < partition.isr.len()
            }
            PartitionProblem::UnderMinIsr => in_sync < partition.min_isr.unwrap_or(1),
        }
    }

    /// How many partitions have it, for a condition.
    pub fn count(self, cluster: &dyn ClusterFacts) -> Count {
        let scan = |down: &[BrokerId]| {
            cluster.all_partitions().filter(|one| self.affects(one, down)).count() as u64
        };
        let in_metadata = || cluster.tally(self).unwrap_or_else(|| scan(&[]));

        let down = down_brokers(cluster, DownRule::AfterTwoSessions);
        let count = if down.is_empty() || self == PartitionProblem::Leaderless {
            Count::Exact(in_metadata())
        } else if cluster.is_attached() {
            let certain = in_metadata();
            let reason = "no controller can remove a dead broker from the ISRs";
            Count::Exact(certain).at_least_if((scan(&down) > certain).then_some(reason))
        } else {
            Count::Exact(scan(&down))
        };

        let lacks_setting = self == PartitionProblem::UnderMinIsr
            && cluster.all_partitions().any(|one| one.is_under_replicated && one.min_isr.is_none());
        count.at_least_if(lacks_setting.then_some("min.insync.replicas of a topic is not known"))
    }

    /// The topic and the number of each partition that [`PartitionProblem::count`] is certain of.
    pub(super) fn counted_partitions(self, cluster: &dyn ClusterFacts) -> Vec<(&str, i32)> {
        let down = certainly_down_brokers(cluster);
        let counted = cluster.all_partitions().filter(|one| self.affects(one, &down));
        counted.map(|one| (one.topic, one.number)).collect()
    }
}
