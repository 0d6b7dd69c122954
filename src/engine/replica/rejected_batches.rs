//! Remembers batches of idempotent producers that a leader has refused with a retriable error, so
//! that the batches behind them get the same error.
//!
//! Invariants: a batch is refused only because of an earlier one with the same producer id and
//! epoch, and only for [`REMEMBERED_MS`] after that one was last refused. The retry of the earlier
//! batch is never refused for this reason.
//!
//! A producer has up to five requests in flight. If the first is refused because there is no leader
//! or too few replicas are in sync, and the second arrives after that has ended, the second would
//! be out of order. A client takes this for lost records: it starts a new epoch, and sends records
//! again that an earlier leader may already have. With the same retriable error it simply sends
//! both again, in order. Kafka returns OUT_OF_ORDER_SEQUENCE_NUMBER for the second one, or, for an
//! unknown producer, accepts it before the first.

use kafkarium_base::time::Instant;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeMap;

/// How long a refused batch is remembered, in milliseconds: longer than a producer's requests in
/// flight are apart, shorter than a client waits after it has given up a batch.
const REMEMBERED_MS: u64 = 1_000;
/// How many batches are remembered.
const REMEMBERED_MAX: usize = 10_000;

#[derive(Debug, Clone, Copy)]
struct RejectedBatch {
    epoch: i16,
    sequence: i32,
    code: ErrorCode,
    until: Instant,
}

/// The batches that a leader has recently rejected with a retriable error, by partition and
/// producer id.
#[derive(Debug, Clone, Default)]
pub(crate) struct RetriableBatchRejections {
    batches: BTreeMap<(PartitionId, i64), RejectedBatch>,
}

/// Whether a sequence number comes after another; they wrap around at 2^31.
fn is_later_sequence(sequence: i32, other: i32) -> bool {
    let distance = sequence.wrapping_sub(other) & i32::MAX;
    distance != 0 && distance < 1 << 30
}

impl RetriableBatchRejections {
    /// The error of an earlier refused batch that has to come before this one.
    pub(crate) fn earlier_error(
        &self,
        now: Instant,
        id: PartitionId,
        header: &BatchHeader,
    ) -> Option<ErrorCode> {
        let entry = self.batches.get(&(id, header.producer_id))?;
        let follows = entry.epoch == header.producer_epoch
            && is_later_sequence(header.base_sequence, entry.sequence);
        (follows && now < entry.until).then_some(entry.code)
    }

    /// Remembers a batch that was refused with a retriable error, unless an earlier one of its
    /// producer is remembered.
    pub(crate) fn record(
        &mut self,
        now: Instant,
        id: PartitionId,
        header: &BatchHeader,
        code: ErrorCode,
    ) {
        if !header.has_producer_id() || self.earlier_error(now, id, header).is_some() {
            return;
        }

        // At the limit, expired entries make space. If none has expired, the batch is not
        // remembered.
        if self.batches.len() >= REMEMBERED_MAX {
            self.batches.retain(|_, entry| now < entry.until);
        }
        if self.batches.len() < REMEMBERED_MAX {
            let until = now.plus_millis(REMEMBERED_MS);
            let entry = RejectedBatch {
                epoch: header.producer_epoch,
                sequence: header.base_sequence,
                code,
                until,
            };
            self.batches.insert((id, header.producer_id), entry);
        }
    }

    /// A producer's batch was accepted.
    pub(crate) fn on_accepted(&mut self, id: PartitionId, header: &BatchHeader) {
        if !self.batches.is_empty() {
            self.batches.remove(&(id, header.producer_id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::TopicId;
    use kafkarium_protocol::records::BatchBuilder;

    fn header(epoch: i16, sequence: i32) -> BatchHeader {
        BatchBuilder::new()
            .with_producer(7, epoch, sequence)
            .with_keyless_record(100, b"v")
            .build()
            .expect("a batch")
            .header
    }

    #[test]
    fn batches_after_a_rejected_one_are_rejected_until_it_is_accepted_or_expires() {
        let mut rejected = RetriableBatchRejections::default();
        let start = Instant::ZERO;
        let id = PartitionId::new(TopicId::NONE, 0);
        let reason = |rejected: &RetriableBatchRejections, at: u64, header: &BatchHeader| {
            rejected.earlier_error(start.plus_millis(at), id, header)
        };
        rejected.record(start, id, &header(0, 10), ErrorCode::NotEnoughReplicas);
        assert_eq!(reason(&rejected, 1, &header(0, 12)), Some(ErrorCode::NotEnoughReplicas));
        assert_eq!(reason(&rejected, 1, &header(0, 10)), None, "its own retry");
        assert_eq!(reason(&rejected, 1, &header(0, 8)), None, "what comes before it");
        assert_eq!(reason(&rejected, 1, &header(1, 12)), None, "another epoch");
        // The later one's own refusals do not make the note last.
        rejected.record(start.plus_millis(900), id, &header(0, 12), ErrorCode::NotLeaderOrFollower);
        assert_eq!(reason(&rejected, 999, &header(0, 12)), Some(ErrorCode::NotEnoughReplicas));
        assert_eq!(reason(&rejected, 1_000, &header(0, 12)), None);
        rejected.record(start, id, &header(0, i32::MAX), ErrorCode::NotEnoughReplicas);
        assert_eq!(
            reason(&rejected, 1, &header(0, 0)),
            Some(ErrorCode::NotEnoughReplicas),
            "numbers wrap around"
        );
        rejected.on_accepted(id, &header(0, i32::MAX));
        assert_eq!(reason(&rejected, 1, &header(0, 0)), None);
    }

    #[test]
    fn batches_without_sequence_numbers_are_not_recorded() {
        let mut rejected = RetriableBatchRejections::default();
        let id = PartitionId::new(TopicId::NONE, 0);
        let plain =
            BatchBuilder::new().with_keyless_record(100, b"v").build().expect("a batch").header;
        rejected.record(Instant::ZERO, id, &plain, ErrorCode::NotEnoughReplicas);
        assert!(rejected.batches.is_empty());
    }
}
