//! MetadataPrefix: all brokers have the same committed metadata records at the same offsets (state
//! machine safety of Raft; `MetadataLogMatching` of the KRaft models).

use crate::check::InvariantViolation;
use crate::world::{SimStepOutcome, World};
use kafkarium_protocol::ids::{BrokerId, LogId};
use std::collections::BTreeMap;

/// The committed metadata log, and up to where each broker's copy was compared with it.
#[derive(Debug, Clone, Default)]
pub(crate) struct MetadataPrefixChecker {
    committed: BTreeMap<i64, (i32, u32, BrokerId)>,
    /// The quorum's epoch in which each became known.
    committed_in: BTreeMap<i64, i32>,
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
        committed.map(|(offset, (epoch, crc, _))| (*offset, *epoch, *crc))
    }

    /// Forgets the batches that any broker has replaced with a snapshot.
    pub(super) fn forget_deleted(&mut self, world: &World) {
        let logs = world.nodes.values().filter_map(|node| node.disk.log(LogId::METADATA));
        let start = logs.map(|log| log.start_offset).max().unwrap_or(0);
        self.committed = self.committed.split_off(&start);
        self.committed_in = self.committed_in.split_off(&start);
    }

    pub(super) fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        let Some(id) = outcome.stepped else { return Ok(()) };
        let node = &world.nodes[&id];
        let Some(broker) = &node.broker else { return Ok(()) };
        let high_watermark = broker.quorum().high_watermark();
        let (incarnation, from) = self.compared.get(&id).copied().unwrap_or((0, 0));
        let from = if incarnation == node.incarnation { from } else { 0 };
        if high_watermark <= from {
            return Ok(());
        }
        let Some(log) = node.disk.log(LogId::METADATA) else { return Ok(()) };
        for batch in log.batches_from(from) {
            let header = &batch.header;
            if header.next_offset() > high_watermark {
                break;
            }
            let ours = (header.leader_epoch, header.crc, id);
            let theirs = *self.committed.entry(header.base_offset).or_insert(ours);
            self.committed_in.entry(header.base_offset).or_insert(broker.quorum().epoch());
            if (theirs.0, theirs.1) != (ours.0, ours.1) {
                let what = format!(
                    "at offset {} broker {id} has committed a record of epoch {}, broker {} one \
                     of epoch {}",
                    header.base_offset, ours.0, theirs.2, theirs.0
                );
                return Err(InvariantViolation { rule: "MetadataPrefix", what });
            }
        }
        self.compared.insert(id, (node.incarnation, high_watermark));
        Ok(())
    }
}
