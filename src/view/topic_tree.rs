//! Partitions grouped under their topics: the row of a topic, and which topics list their partitions.

use super::{BrokerId, ClusterView, PartitionHealthCounts, PartitionSeverity};
use std::collections::BTreeMap;

/// The row of a topic above its partitions. All internal topics share one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicRowSummary {
    /// The rows of its partitions follow.
    pub is_expanded: bool,
    /// The in-sync replicas and all replicas of the partition that lacks the most.
    pub in_sync: (usize, usize),
    pub brokers: BTreeMap<BrokerId, BrokerReplicaCounts>,
}

/// The replicas of some partitions on one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BrokerReplicaCounts {
    pub replicas: u32,
    pub leaders: u32,
    pub out_of_sync: u32,
    /// The largest lag of a replica that is out of sync or stalls its partition, in records.
    pub lag_max: u64,
}

/// The share of Kafka's internal topics in the counts of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InternalTopicCounts {
    pub totals: PartitionHealthCounts,
    pub brokers: BTreeMap<BrokerId, BrokerReplicaCounts>,
}

/// Chooses the topics whose partitions fit into `spare_rows`, the most severe first. Each topic is given by its severity and its
/// number of partitions. Returns their indexes.
pub fn topics_to_expand(topics: &[(PartitionSeverity, usize)], mut spare_rows: usize) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..topics.len()).collect();
    indexes.sort_by_key(|index| topics[*index].0);
    indexes.retain(|index| spare_rows.checked_sub(topics[*index].1).map(|rest| spare_rows = rest).is_some());
    indexes
}

impl PartitionHealthCounts {
    /// The counts of the users' topics. A problem that only internal topics have keeps its count.
    #[must_use]
    pub fn without_internal(self, internal: &PartitionHealthCounts) -> PartitionHealthCounts {
        let problems = |all: u32, internal: u32| if all > internal { all - internal } else { all };
        PartitionHealthCounts {
            partitions: self.partitions - internal.partitions,
            all_in_sync: self.all_in_sync - internal.all_in_sync,
            records_in_per_s: self.records_in_per_s - internal.records_in_per_s,
            no_leader: problems(self.no_leader, internal.no_leader),
            stalled: problems(self.stalled, internal.stalled),
            missing_copy: problems(self.missing_copy, internal.missing_copy),
            ..self
        }
    }
}

impl ClusterView {
    /// The counts for sentences: see [`PartitionHealthCounts::without_internal`].
    pub fn user_totals(&self) -> PartitionHealthCounts {
        self.totals.without_internal(&self.internal.totals)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use PartitionSeverity::{Healthy, MissingCopy};

    #[test]
    fn healthy_topics_are_collapsed_first() {
        let topics = [(Healthy, 4), (MissingCopy, 6), (Healthy, 1)];
        assert_eq!(topics_to_expand(&topics, 11), [1, 0, 2]);
        assert_eq!(topics_to_expand(&topics, 7), [1, 2]);
        assert_eq!(topics_to_expand(&topics, 5), [0, 2]);
    }
}
