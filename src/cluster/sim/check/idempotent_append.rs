//! IdempotentAppend: for each producer id, epoch and sequence number at most one batch of an
//! idempotent producer is committed (KIP-98), also if leaders or coordinators change.
//!
//! Deleted records are an exception: a new replica that starts at the leader's log start offset
//! does not know earlier producers, as in Kafka.

use crate::check::history::SimNewlyCommittedBatches;
use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::world::World;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeMap;

/// Checks that each sequence number of an idempotent producer is committed once and in order.
#[derive(Debug, Clone, Default)]
pub(crate) struct IdempotenceChecker {
    /// The last batch of each producer and epoch in each partition.
    last: BTreeMap<(PartitionId, i64, i16), BatchHeader>,
}

impl IdempotenceChecker {
    /// Forgets the producers whose last batch the history has forgotten.
    pub(super) fn forget_deleted(&mut self, history: &CommittedBatchHistory) {
        self.last.retain(|(partition, _, _), last| {
            history
                .batches(*partition)
                .get(0)
                .is_some_and(|first| first.header.base_offset <= last.base_offset)
        });
    }

    /// Checks that each new batch continues the sequence numbers of its producer's previous one.
    pub(super) fn check(
        &mut self,
        history: &CommittedBatchHistory,
        world: &World,
        new_commits: &[SimNewlyCommittedBatches],
    ) -> Result<(), InvariantViolation> {
        // A coordinator that lost records can assign a producer epoch again.
        let new_commits = if history.was_reset() { &[] } else { new_commits };
        for SimNewlyCommittedBatches { partition, leader, from } in new_commits {
            let start = world.nodes[leader]
                .disk
                .partition_log(*partition)
                .map_or(0, |log| log.start_offset);

            for batch in history.batches(*partition).iter_from(*from) {
                let header = &batch.header;
                // A coordinator writes a transaction's offsets without sequence numbers.
                if !header.has_producer_id() || header.is_control() || header.base_sequence < 0 {
                    continue;
                }

                // A producer's sequence numbers rise, so comparing with its previous batch is
                // enough.
                let key = (*partition, header.producer_id, header.producer_epoch);
                let before = self.last.insert(key, *header);
                // If a command loses committed records, their offsets are used again.
                let is_comparable = |before: &BatchHeader| {
                    before.base_offset < header.base_offset && before.next_offset() > start
                };
                let Some(before) = before.filter(is_comparable) else { continue };

                let expected = before.last_sequence().wrapping_add(1).max(0);
                if header.base_sequence != expected {
                    let what = format!(
                        "{partition}: producer {} committed sequence {} at {} after {} at {}",
                        header.producer_id,
                        header.base_sequence,
                        header.base_offset,
                        before.last_sequence(),
                        before.base_offset
                    );
                    return Err(InvariantViolation::new("IdempotentAppend", what));
                }
            }
        }
        Ok(())
    }
}
