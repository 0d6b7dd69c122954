//! MetadataPrefix: all brokers have the same committed metadata records at the same offsets (state
//! machine safety of Raft; `MetadataLogMatching` of the KRaft models).

use crate::check::InvariantViolation;
use crate::world::{SimStepOutcome, World};
use kafkarium_protocol::ids::{BrokerId, LogId};
use std::collections::BTreeMap;

/// A committed batch of the metadata log.
#[derive(Debug, Clone, Copy)]
struct CommittedMetadataBatch {
    epoch: i32,
    crc: u32,
    /// The broker on which it was seen first.
    broker: BrokerId,
}

/// The committed metadata log, and up to where each broker's copy was compared with it.
#[derive(Debug, Clone, Default)]
pub(crate) struct MetadataPrefixChecker {
    /// By base offset.
    committed: BTreeMap<i64, CommittedMetadataBatch>,
    /// The quorum's epoch in which each became known.
    committed_in: BTreeMap<i64, i32>,
    /// The incarnation of each broker, and its high watermark at the last comparison.
    compared: BTreeMap<BrokerId, (u32, i64)>,
}

impl MetadataPrefixChecker {
    /// Batches committed from an offset on in earlier epochs: base offset, epoch and checksum of
    /// each.
    pub(super) fn committed_since(
        &self,
        offset: i64,
        before_epoch: i32,
    ) -> impl Iterator<Item = (i64, i32, u32)> + '_ {
        let is_required = move |offset: &i64| {
            self.committed_in.get(offset).is_some_and(|epoch| *epoch < before_epoch)
        };
        let committed =
            self.committed.range(offset..).filter(move |(offset, _)| is_required(offset));
        committed.map(|(offset, batch)| (*offset, batch.epoch, batch.crc))
    }

    /// Forgets the batches that any broker has replaced with a snapshot.
    pub(super) fn forget_deleted(&mut self, world: &World) {
        let logs = world.nodes.values().filter_map(|node| node.disk.log(LogId::METADATA));
        let start = logs.map(|log| log.start_offset).max().unwrap_or(0);
        self.committed = self.committed.split_off(&start);
        self.committed_in = self.committed_in.split_off(&start);
    }

    /// Compares the batches that a broker has committed since its last step with those of the
    /// others. After a restart, its whole log is compared.
    pub(super) fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        let Some(id) = outcome.stepped else { return Ok(()) };
        let node = &world.nodes[&id];
        let Some(broker) = &node.broker else { return Ok(()) };

        let high_watermark = broker.quorum().high_watermark();
        let from = match self.compared.get(&id) {
            Some(&(incarnation, compared_end)) if incarnation == node.incarnation => compared_end,
            _ => 0,
        };
        if high_watermark <= from {
            return Ok(());
        }

        let Some(log) = node.disk.log(LogId::METADATA) else { return Ok(()) };
        for batch in log.batches_from(from) {
            let header = &batch.header;
            if header.next_offset() > high_watermark {
                break;
            }

            let ours =
                CommittedMetadataBatch { epoch: header.leader_epoch, crc: header.crc, broker: id };
            let theirs = *self.committed.entry(header.base_offset).or_insert(ours);
            self.committed_in.entry(header.base_offset).or_insert(broker.quorum().epoch());
            if theirs.epoch != ours.epoch || theirs.crc != ours.crc {
                let what = format!(
                    "at offset {} broker {id} has committed a record of epoch {}, broker {} one \
                     of epoch {}",
                    header.base_offset, ours.epoch, theirs.broker, theirs.epoch
                );
                return Err(InvariantViolation::new("MetadataPrefix", what));
            }
        }

        self.compared.insert(id, (node.incarnation, high_watermark));
        Ok(())
    }
}
