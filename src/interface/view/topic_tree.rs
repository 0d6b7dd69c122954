//! Partitions grouped under their topics: the row of a topic, and which topics list their
//! partitions.

use super::{BrokerId, ClusterView, PartitionHealthCounts, PartitionSeverity};
use crate::{InSyncCount, LastCaughtUp, PartitionName, WriteRefusal};
use kafkarium_base::format::format_counted_noun;
use std::collections::BTreeMap;
use std::fmt;

/// The row of a topic above its partitions. All internal topics share one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicRowSummary {
    /// The rows of its partitions follow.
    pub is_expanded: bool,
    /// The in-sync replicas of the partition that lacks the most.
    pub in_sync: InSyncCount,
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
    /// The earliest time of a replica that has one.
    pub last_caught_up: Option<LastCaughtUp>,
    /// Why the broker refuses writes to one of the partitions that it leads.
    pub refusal: Option<WriteRefusal>,
}

/// The share of Kafka's internal topics in the counts of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InternalTopicCounts {
    pub totals: PartitionHealthCounts,
    pub brokers: BTreeMap<BrokerId, BrokerReplicaCounts>,
}

/// Chooses the topics whose partitions fit into `spare_rows`, the most severe first. Each topic is
/// given by its severity and its number of partitions. Returns their indexes.
pub fn topics_to_expand(
    topics: &[(PartitionSeverity, usize)],
    mut spare_rows: usize,
) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..topics.len()).collect();
    indexes.sort_by_key(|index| topics[*index].0);

    let mut expanded = Vec::new();
    for index in indexes {
        let (_, partition_count) = topics[index];
        if partition_count <= spare_rows {
            spare_rows -= partition_count;
            expanded.push(index);
        }
    }
    expanded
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

/// A number of partitions, those of internal topics apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PartitionCount {
    pub user: u32,
    pub internal: u32,
}

impl PartitionCount {
    pub fn of<'a>(names: impl IntoIterator<Item = &'a PartitionName>) -> PartitionCount {
        let mut count = PartitionCount::default();
        for name in names {
            if name.is_internal() {
                count.internal += 1;
            } else {
                count.user += 1;
            }
        }
        count
    }

    pub fn is_zero(self) -> bool {
        self == PartitionCount::default()
    }

    /// The number of all partitions.
    pub fn total(self) -> u32 {
        self.user + self.internal
    }

    /// The count without that of some of its partitions.
    #[must_use]
    pub fn without(self, part: PartitionCount) -> PartitionCount {
        PartitionCount {
            user: self.user.saturating_sub(part.user),
            internal: self.internal.saturating_sub(part.internal),
        }
    }

    /// Without the internal partitions, unless there are no others.
    #[must_use]
    pub fn shortened(self) -> PartitionCount {
        if self.user > 0 { PartitionCount { internal: 0, ..self } } else { self }
    }

    /// `1 partition has`, or `6 partitions (+17 internal) have`.
    pub fn with_verb(self, singular: &str, plural: &str) -> String {
        let subject = self.shortened();
        format!("{self} {}", if subject.user + subject.internal == 1 { singular } else { plural })
    }
}

impl fmt::Display for PartitionCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let user = format_counted_noun(self.user as usize, "partition");
        match (self.user, self.internal) {
            (_, 0) => f.write_str(&user),
            (0, internal) => {
                f.write_str(&format_counted_noun(internal as usize, "internal partition"))
            }
            (_, internal) => write!(f, "{user} (+{internal} internal)"),
        }
    }
}

impl ClusterView {
    /// The number of partitions whose worst problem has this severity.
    pub fn partition_count(&self, severity: PartitionSeverity) -> PartitionCount {
        let [all, internal] = [self.totals, self.internal.totals].map(|counts| match severity {
            PartitionSeverity::NoLeader => counts.no_leader,
            PartitionSeverity::Stalled => counts.stalled,
            PartitionSeverity::MissingCopy => counts.missing_copy,
            PartitionSeverity::Healthy => counts.all_in_sync,
        });
        PartitionCount { user: all.saturating_sub(internal), internal }
    }

    /// The number of under-replicated partitions, whatever other problem they have.
    pub fn under_replicated_count(&self) -> PartitionCount {
        let [all, internal] = [self.totals, self.internal.totals]
            .map(|counts| counts.missing_copy + counts.under_replicated_and_worse);
        PartitionCount { user: all.saturating_sub(internal), internal }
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
