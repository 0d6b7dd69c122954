//! Counts the records that our own consumers of a group have processed more than once.
//!
//! Invariants: a record is identified by its partition, leader epoch and offset, so an offset that
//! a new leader has reused is another record. The memory is bounded: the oldest offsets are
//! forgotten first, and a group that finds no room has no count.

use super::range_set::RangeSet;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_view::ledger::ReprocessedByGroup;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most groups that are tracked.
const GROUPS_MAX: usize = 1_000;
/// The most leader epochs of a partition whose records are remembered.
const EPOCHS_MAX: usize = 16;
/// The most ranges of offsets in one epoch. Transaction markers and compaction leave gaps.
const RANGES_MAX: usize = 256;

/// The processed offsets of a partition, by leader epoch.
type OffsetsByEpoch = BTreeMap<i32, RangeSet>;

/// The records that each group has processed.
#[derive(Debug, Clone, Default)]
pub struct ProcessedRecords {
    offsets: BTreeMap<String, BTreeMap<TopicPartition, OffsetsByEpoch>>,
    reprocessed: ReprocessedByGroup,
}

impl ProcessedRecords {
    /// A member of a group has processed records of a partition, each given as leader epoch and
    /// offset.
    pub fn on_processed(
        &mut self,
        group: &str,
        partition: &TopicPartition,
        records: impl IntoIterator<Item = (i32, i64)>,
    ) {
        if !self.offsets.contains_key(group) && self.offsets.len() < GROUPS_MAX {
            self.offsets.insert(group.to_owned(), BTreeMap::new());
            Arc::make_mut(&mut self.reprocessed).insert(group.to_owned(), 0);
        }
        let Some(partitions) = self.offsets.get_mut(group) else { return };
        let epochs = partitions.entry(partition.clone()).or_default();

        let mut repeats = 0;
        for (leader_epoch, offset) in records {
            let offsets = epochs.entry(leader_epoch).or_default();
            repeats += u64::from(!offsets.insert(offset.cast_unsigned()));
            offsets.keep_last_ranges(RANGES_MAX);
        }
        while epochs.len() > EPOCHS_MAX {
            epochs.pop_first();
        }

        if repeats > 0 {
            *Arc::make_mut(&mut self.reprocessed).entry(group.to_owned()).or_default() += repeats;
        }
    }

    /// Forgets a topic's offsets, which a new topic of that name uses again.
    pub(super) fn on_topic_deleted(&mut self, topic: &str) {
        for partitions in self.offsets.values_mut() {
            partitions.retain(|partition, _| partition.topic != topic);
        }
    }

    /// The count of each group in which one of our consumers has processed a record.
    pub fn reprocessed(&self) -> &ReprocessedByGroup {
        &self.reprocessed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_record_in_the_same_group_is_reprocessed() {
        let partition = TopicPartition::new("orders", 0);
        let in_epoch =
            |epoch: i32, offsets: std::ops::Range<i64>| offsets.map(move |offset| (epoch, offset));
        let mut processed = ProcessedRecords::default();

        processed.on_processed("billing", &partition, in_epoch(0, 0..10));
        processed.on_processed("audit", &partition, in_epoch(0, 0..10));
        processed.on_processed("billing", &partition, in_epoch(0, 7..12));
        processed.on_processed("billing", &partition, in_epoch(1, 5..8));
        processed.on_topic_deleted("orders");
        processed.on_processed("billing", &partition, in_epoch(0, 0..10));

        assert_eq!(
            **processed.reprocessed(),
            BTreeMap::from([("audit".to_owned(), 0), ("billing".to_owned(), 3)])
        );
    }
}
