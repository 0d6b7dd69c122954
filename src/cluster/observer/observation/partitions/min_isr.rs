//! Counts the partitions that have a leader, and fewer in-sync replicas than `min.insync.replicas`.

use super::ObservedPartitions;
use super::partition::ObservedPartition;
use kafkarium_view::{PartitionCount, PartitionName, PartitionSeverity, UnreadableRecords};
use serde::{Deserialize, Serialize};

/// The exact sums over those partitions.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct BelowMinIsrCounts {
    user: Sums,
    internal: Sums,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct Sums {
    partitions: u32,
    /// Those of them with records that wait above the high watermark, and the number of these
    /// records.
    stalled: u32,
    records: u64,
}

impl BelowMinIsrCounts {
    pub(super) fn add_or_remove(&mut self, partition: &ObservedPartition, add: bool) {
        let Some(records) = partition.counted.below_min_isr else { return };
        let sums = if partition.name.is_internal() { &mut self.internal } else { &mut self.user };
        let is_stalled = partition.counted.severity == PartitionSeverity::Stalled;
        let records = if is_stalled { records } else { 0 };

        if add {
            sums.partitions += 1;
            sums.stalled += u32::from(is_stalled);
            sums.records += records;
        } else {
            sums.partitions -= 1;
            sums.stalled -= u32::from(is_stalled);
            sums.records -= records;
        }
    }
}

impl ObservedPartitions {
    /// How many partitions refuse writes with `acks=all`.
    pub(crate) fn below_min_isr_count(&self) -> PartitionCount {
        let counts = &self.tally.below_min_isr;
        PartitionCount { user: counts.user.partitions, internal: counts.internal.partitions }
    }

    /// One of these partitions, of a user's topic if there is any.
    pub(crate) fn find_below_min_isr(&self) -> Option<&ObservedPartition> {
        self.find_counted(self.below_min_isr_count())
    }

    /// The records in them that consumers cannot read.
    pub(crate) fn unreadable_records(&self) -> Option<UnreadableRecords> {
        let BelowMinIsrCounts { user, internal } = self.tally.below_min_isr;
        let count = PartitionCount { user: user.stalled, internal: internal.stalled };
        let records = if count.user > 0 { user.records } else { internal.records };

        let partition = self.find_counted(count)?.name.clone();
        Some(UnreadableRecords { partition, count, records })
    }

    /// The worst of the `count` partitions, of a user's topic if there is any.
    fn find_counted(&self, count: PartitionCount) -> Option<&ObservedPartition> {
        if count.is_zero() {
            return None;
        }

        // Partitions without a leader come first in that order, and are not counted.
        let from = (PartitionSeverity::Stalled, false, PartitionName::new("", i32::MIN));
        let wants_internal = count.user == 0;
        let names = self
            .tally
            .attention
            .range(from..)
            .filter(|(_, is_internal, _)| *is_internal == wants_internal);
        let unhealthy = names.filter_map(|(.., name)| self.by_name(&name.topic, name.partition));

        // Before Kafka 3.7, a partition can refuse writes although all its replicas are in sync.
        let others = self.iter().filter(|partition| partition.name.is_internal() == wants_internal);
        unhealthy.chain(others).find(|partition| partition.counted.below_min_isr.is_some())
    }
}
