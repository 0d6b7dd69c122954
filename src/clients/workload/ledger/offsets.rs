//! The offsets that our own producers have written and that each group has processed. The checks of
//! an incident find deleted and skipped records in them.
//!
//! Invariant: it has at most `SETS_MAX` sets of each kind, with about `RANGES_MAX` ranges each.
//! Beyond that it misses harm, and invents none.
//!
//! Not here: records that a failover loses (the ledger).

use super::range_set::RangeSet;
use kafkarium_client::metadata::TopicPartition;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const SETS_MAX: usize = 1_000;
const RANGES_MAX: usize = 1_000;

/// What a group has read of a partition.
#[derive(Debug, Clone, Default)]
struct GroupReads {
    /// By background consumers.
    processed: RangeSet,
    /// By commands that print records.
    printed: RangeSet,
}

/// Acknowledged and processed offsets.
#[derive(Debug, Clone, Default)]
pub struct WorkloadOffsets {
    acked: BTreeMap<TopicPartition, RangeSet>,
    reads: BTreeMap<(String, TopicPartition), GroupReads>,
    /// Acknowledged records of topics that were deleted.
    pub deleted_with_topics: u64,
}

impl WorkloadOffsets {
    pub(super) fn on_acked(&mut self, partition: &TopicPartition, offset: i64) {
        if let (Some(acked), Ok(offset)) =
            (bounded_entry(&mut self.acked, partition.clone()), u64::try_from(offset))
            && acked.range_count() < RANGES_MAX
        {
            acked.insert(offset);
        }
    }

    /// A member of a group has read a record: a background consumer, or a command that only prints
    /// it.
    pub fn on_read(
        &mut self,
        group: &str,
        partition: &TopicPartition,
        offset: i64,
        is_printed: bool,
    ) {
        let reads = bounded_entry(&mut self.reads, (group.to_owned(), partition.clone()));
        let (Some(reads), Ok(offset)) = (reads, u64::try_from(offset)) else { return };
        let offsets = if is_printed { &mut reads.printed } else { &mut reads.processed };
        if offsets.range_count() < RANGES_MAX {
            offsets.insert(offset);
        }
    }

    pub(super) fn on_topic_deleted(&mut self, topic: &str) {
        let of_topic = self.acked.iter().filter(|(partition, _)| partition.topic == topic);
        self.deleted_with_topics +=
            of_topic.map(|(_, acked)| acked.numbers().count() as u64).sum::<u64>();

        self.acked.retain(|partition, _| partition.topic != topic);
        self.reads.retain(|(_, partition), _| partition.topic != topic);
    }

    /// The partitions with acknowledged records.
    pub fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.acked.keys()
    }

    /// The groups that have read records.
    pub fn groups(&self) -> BTreeSet<&str> {
        self.reads.keys().map(|(group, _)| group.as_str()).collect()
    }

    fn acked_in(
        &self,
        partition: &TopicPartition,
        offsets: Range<i64>,
    ) -> impl Iterator<Item = u64> {
        let all = self.acked.get(partition).into_iter().flat_map(RangeSet::numbers);
        all.filter(move |offset| {
            i64::try_from(*offset).is_ok_and(|offset| offsets.contains(&offset))
        })
    }

    /// How many acknowledged records have these offsets.
    pub fn count_acked(&self, partition: &TopicPartition, offsets: Range<i64>) -> u64 {
        self.acked_in(partition, offsets).count() as u64
    }

    /// How many of them a group has not processed. With `counts_printed`, a record that a command
    /// has printed is processed.
    pub fn count_unread(
        &self,
        group: &str,
        partition: &TopicPartition,
        offsets: Range<i64>,
        counts_printed: bool,
    ) -> u64 {
        let reads = self.reads.get(&(group.to_owned(), partition.clone()));

        // At a limit, reads are no longer recorded, so a missing one proves nothing.
        let is_incomplete = match reads {
            Some(reads) => {
                reads.processed.range_count().max(reads.printed.range_count()) >= RANGES_MAX
            }
            None => self.reads.len() >= SETS_MAX,
        };
        if is_incomplete {
            return 0;
        }

        let is_read = |offset: u64| {
            reads.is_some_and(|reads| {
                reads.processed.contains(offset)
                    || (counts_printed && reads.printed.contains(offset))
            })
        };
        self.acked_in(partition, offsets).filter(|offset| !is_read(*offset)).count() as u64
    }
}

/// The value of a key; `None` for a new key of a full map.
fn bounded_entry<K: Ord, V: Default>(map: &mut BTreeMap<K, V>, key: K) -> Option<&mut V> {
    if map.len() < SETS_MAX { Some(map.entry(key).or_default()) } else { map.get_mut(&key) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_acknowledged_records_count_as_unread_or_deleted() {
        let mut offsets = WorkloadOffsets::default();
        let partition = TopicPartition::new("orders", 0);
        // Offset 3 is the marker of a transaction.
        [0, 1, 2, 4, 5, 6].into_iter().for_each(|offset| offsets.on_acked(&partition, offset));
        [(0, false), (1, true), (5, false)].into_iter().for_each(|(offset, is_printed)| {
            offsets.on_read("billing", &partition, offset, is_printed)
        });
        let unread =
            |counts_printed| offsets.count_unread("billing", &partition, 0..6, counts_printed);
        assert_eq!((unread(false), unread(true), offsets.count_acked(&partition, 2..5)), (3, 2, 2));
        offsets.on_topic_deleted("orders");
        assert_eq!((offsets.deleted_with_topics, offsets.partitions().count()), (6, 0));
    }

    #[test]
    fn a_full_audit_stops_growing_and_reports_no_unread_record() {
        let mut offsets = WorkloadOffsets::default();
        let partition = TopicPartition::new("orders", 0);
        for number in 0..5_000 {
            offsets.on_acked(&partition, 2 * number);
            offsets.on_read("billing", &partition, 2 * number + 1, false);
            offsets.on_read(&format!("group-{number}"), &partition, 0, false);
        }
        assert_eq!(
            (offsets.acked[&partition].range_count(), offsets.reads.len()),
            (RANGES_MAX, SETS_MAX)
        );
        assert_eq!(
            ["billing", "group-4999"].map(|group| offsets.count_unread(
                group,
                &partition,
                0..9,
                false
            )),
            [0, 0]
        );
    }
}
