//! Reports to the ledger which records a consumer has read, and when a broker has reset its
//! position.
//!
//! Invariant: a jump of the position is reported with its cause: a truncated log, or deleted
//! records.
//!
//! Not here: the ledger's conclusions, and the consumer.

use super::Ledger;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_client::metadata::TopicPartition;
use std::collections::BTreeMap;

/// The position of a consumer in a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct LedgerConsumerPosition {
    next: i64,
    /// The broker reported that the position is out of range, and the consumer is looking for a new
    /// one.
    is_out_of_range: bool,
    /// The position went back: the records between the new and the old one may be read again, or be
    /// gone.
    is_rewound: bool,
}

/// Tracks the position of a consumer in each partition, and reports its reads and resets to the
/// ledger.
#[derive(Debug, Clone, Default)]
pub struct LedgerConsumerPositionTracker {
    positions: BTreeMap<TopicPartition, LedgerConsumerPosition>,
}

impl LedgerConsumerPositionTracker {
    /// Records that were read, in order within each partition.
    pub fn on_records(&mut self, ledger: &mut Ledger, records: &[ConsumerRecord]) {
        for read in records {
            ledger.on_record_read(&read.partition, read.leader_epoch, &read.record);
        }
    }

    /// Updates a consumer's position after a poll, and reports to the ledger what a jump of it
    /// means: forward, that records were deleted, and back, that the log was truncated. `next` is
    /// `None` while the consumer has no position.
    pub fn update_position(
        &mut self,
        ledger: &mut Ledger,
        partition: &TopicPartition,
        next: Option<i64>,
        high_watermark: i64,
    ) {
        let Some(position) = self.positions.get_mut(partition) else {
            if let Some(next) = next {
                ledger.on_read_start(partition, next);
                self.positions.insert(
                    partition.clone(),
                    LedgerConsumerPosition { next, ..LedgerConsumerPosition::default() },
                );
            }
            return;
        };

        let Some(next) = next else {
            position.is_out_of_range = true;
            return;
        };
        if position.is_out_of_range {
            position.is_out_of_range = false;
            if next > position.next {
                ledger.on_log_start_advanced(partition, next);
            }
        }

        position.is_rewound |= next < position.next;
        position.next = next;
        if position.is_rewound && (0..=next).contains(&high_watermark) {
            // All remaining records were read again: those that were read before beyond the high
            // watermark are gone.
            position.is_rewound = false;
            ledger.on_truncated(partition, high_watermark);
        }
    }

    /// Whether it has a position in this many partitions.
    pub fn has_at_least_positions(&self, partitions: usize) -> bool {
        partitions > 0 && self.positions.len() >= partitions
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::{LedgerTag, TAG_HEADER, WorkloadId};
    use bytes::Bytes;
    use kafkarium_command::Acks;
    use kafkarium_protocol::records::Record;

    const LOAD: WorkloadId = WorkloadId(1);

    fn partition() -> TopicPartition {
        TopicPartition::new("orders", 0)
    }

    fn record(offset: i64, number: u64) -> ConsumerRecord {
        let tag = LedgerTag { load: LOAD, number }.to_string();
        let headers =
            vec![("source".to_owned(), None), (TAG_HEADER.to_owned(), Some(Bytes::from(tag)))];
        let record = Record { offset, timestamp: 0, key: None, value: None, headers };
        ConsumerRecord { partition: partition(), record, leader_epoch: 0 }
    }

    /// A ledger and a consumer at 0, with records 1 to 6 acknowledged at offsets 0 to 5 and the
    /// first four read.
    fn partly_read() -> (Ledger, LedgerConsumerPositionTracker) {
        let mut ledger = Ledger::default();
        let mut tracker = LedgerConsumerPositionTracker::default();
        ledger.start_workload(LOAD, Acks::Leader);
        tracker.update_position(&mut ledger, &partition(), None, -1);
        assert!(!tracker.has_at_least_positions(1));
        tracker.update_position(&mut ledger, &partition(), Some(0), 0);
        assert!(tracker.has_at_least_positions(1));
        for number in 1..=6_u64 {
            ledger.on_acked(
                LedgerTag { load: LOAD, number },
                &partition(),
                i64::try_from(number).expect("small") - 1,
            );
        }
        let records: Vec<_> = (0..4)
            .map(|offset| record(offset, u64::try_from(offset).expect("positive") + 1))
            .collect();
        tracker.on_records(&mut ledger, &records);
        tracker.update_position(&mut ledger, &partition(), Some(4), 4);
        assert_eq!(ledger.report().counts.readable, 4);
        (ledger, tracker)
    }

    #[test]
    fn a_truncation_is_detected_when_the_remaining_log_was_read_again() {
        let (mut ledger, mut tracker) = partly_read();
        tracker.update_position(&mut ledger, &partition(), None, 4);
        tracker.update_position(&mut ledger, &partition(), Some(0), 4);
        assert_eq!(ledger.report().counts.lost, 0, "it may all come again");
        tracker.on_records(&mut ledger, &[record(0, 1), record(1, 2)]);
        tracker.update_position(&mut ledger, &partition(), Some(2), 2);
        let counts = ledger.report().counts;
        assert_eq!((counts.lost, counts.readable, counts.duplicated), (4, 2, 0));
    }

    #[test]
    fn records_that_retention_removed_before_they_were_read_are_not_lost() {
        let (mut ledger, mut tracker) = partly_read();
        tracker.update_position(&mut ledger, &partition(), None, 4);
        tracker.update_position(&mut ledger, &partition(), Some(6), 6);
        tracker.on_records(&mut ledger, &[record(6, 7)]);
        assert_eq!((ledger.report().counts.lost, ledger.report().counts.readable), (0, 4));
    }
}
