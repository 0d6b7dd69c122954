//! Finds lost records from the end of a leader's log. The ledger's reader notices a loss only when
//! other records take the offsets, and after the end of a load none may come.
//!
//! Invariant: only records that were acknowledged before the end was requested count as lost.

use super::{Ledger, LedgerTag};
use kafkarium_client::metadata::TopicPartition;

/// The last records that the log of a partition had to have at some moment.
#[derive(Debug, Clone)]
pub struct ExpectedLogTail {
    partition: TopicPartition,
    /// Acknowledged and not read yet, by offset.
    unread: Vec<(i64, LedgerTag)>,
    last_read: Option<(i64, Option<LedgerTag>)>,
}

impl ExpectedLogTail {
    /// The offset after its last record.
    pub fn end_offset(&self) -> i64 {
        let last_unread = self.unread.last().map(|(offset, _)| *offset);
        last_unread.max(self.last_read.map(|(offset, _)| offset)).map_or(0, |last| last + 1)
    }
}

impl Ledger {
    /// The partitions that it tracks.
    pub fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.partitions.keys()
    }

    /// The offset of the first record of a partition that is acknowledged and not read yet.
    pub fn first_unread_offset(&self, partition: &TopicPartition) -> Option<i64> {
        self.partitions.get(partition)?.unread.keys().next().copied()
    }

    /// What the log of a partition has to end with now.
    pub fn expected_tail(&self, partition: &TopicPartition) -> ExpectedLogTail {
        let tracked = self.partitions.get(partition);
        let unread = tracked.iter().flat_map(|tracked| &tracked.unread);
        ExpectedLogTail {
            partition: partition.clone(),
            unread: unread.map(|(offset, tag)| (*offset, *tag)).collect(),
            last_read: tracked.and_then(|tracked| tracked.window.back().copied()),
        }
    }

    /// Counts the records of `tail` from `log_end` on as lost. The leader has returned that end to
    /// a request that was sent after `tail` was taken.
    pub fn on_leader_log_end(&mut self, tail: &ExpectedLogTail, log_end: i64) {
        let Some(tracked) = self.partitions.get_mut(&tail.partition) else { return };

        // A newer record may have the offset by now.
        let mut lost = tail.unread.clone();
        lost.retain(|(offset, tag)| *offset >= log_end && tracked.unread.get(offset) == Some(tag));
        for (offset, _) in &lost {
            tracked.unread.remove(offset);
        }

        // A reader that has moved on has noticed the truncation itself.
        if tracked.window.back() == tail.last_read.as_ref() {
            let index = tracked.window.partition_point(|(offset, _)| *offset < log_end);
            let dropped = tracked.window.drain(index..).collect();
            self.retract_truncated_reads(&tail.partition, dropped);
        }
        for (offset, tag) in lost {
            self.mark_lost(tag, tail.partition.clone(), offset);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::WorkloadId;
    use kafkarium_command::Acks;

    #[test]
    fn records_beyond_the_end_are_lost_unless_they_were_acknowledged_later() {
        let partition = TopicPartition::new("orders", 0);
        let tag = |offset: i64| LedgerTag { load: WorkloadId(1), number: offset as u64 + 1 };
        let mut ledger = Ledger::default();
        ledger.start_workload(WorkloadId(1), Acks::Leader);
        ledger.on_read_start(&partition, 0);
        (0..6).for_each(|offset| ledger.on_acked(tag(offset), &partition, offset));
        (0..4).for_each(|offset| ledger.on_read(&partition, offset, Some(tag(offset))));

        let tail = ledger.expected_tail(&partition);
        ledger.on_acked(tag(6), &partition, 6);
        ledger.on_leader_log_end(&tail, tail.end_offset());
        assert_eq!(ledger.counts().lost, 0);

        ledger.on_leader_log_end(&tail, 3);
        assert_eq!((ledger.counts().lost, ledger.counts().readable), (3, 3));
        assert_eq!(ledger.first_unread_offset(&partition), Some(6));
    }
}
