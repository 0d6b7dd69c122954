//! Data that a simulated disk loses although it was synced, with the loss markers that a real store
//! would write (`engine/data_loss.rs`).
//!
//! Invariants: a log ends where its first record is lost. The markers are on the disk before the
//! next start. Nothing here is random: the position in the argument selects the log and the batch.

use super::SimDisk;
use kafkarium_engine::data_loss::{LostLogRange, StoreDataLoss};
use kafkarium_engine::io::{LogReader, StorageOp, StoreLogSummary};
use kafkarium_protocol::ids::LogId;
use std::ops::Range;

/// Votes and epochs of the quorum.
pub(super) const QUORUM_STATE_KEY: &str = "quorum/state";

/// How many batches [`DiskDamageKind::Quorum`] removes at most from the end of the metadata log.
const QUORUM_BATCHES_MAX: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskDamageKind {
    /// A record of one log, and all that follow it there.
    Record,
    /// A range of writes to several logs, the metadata log and the votes: older votes count again.
    Stretch,
    /// The end of the metadata log, and the last votes: what a voter has just promised.
    Quorum,
    /// A batch, which is found when it is read: of a log that a running broker leads or follows, or
    /// of any if the broker is down.
    Batch,
    /// Everything, including the list of logs.
    Everything,
}

impl SimDisk {
    /// Damages the disk of a broker that is down; a batch also while it runs. False if there is
    /// nothing to damage.
    pub(crate) fn inject_damage(
        &mut self,
        damage: DiskDamageKind,
        position: u32,
        is_down: bool,
    ) -> bool {
        // One number selects both the log and the batch, so the batch takes a quotient of it.
        let position = usize::try_from(position).expect("32 bits fit");
        let batch_position = position / 7;

        let with_batches =
            |log: &StoreLogSummary| self.log(log.log).is_some_and(|log| !log.batches.is_empty());
        let all: Vec<LogId> = self
            .log_summaries()
            .iter()
            .filter(|log| with_batches(log))
            .map(|log| log.log)
            .collect();
        let data: Vec<LogId> = all.iter().copied().filter(|log| *log != LogId::METADATA).collect();

        let mut losses = StoreDataLoss::default();
        match damage {
            DiskDamageKind::Batch => {
                let logs = if is_down { all } else { data };
                let Some(id) = logs.get(position % logs.len().max(1)).copied() else {
                    return false;
                };
                let batches = &self.log(id).expect("just seen").batches;
                let offset = batches[batch_position % batches.len()].header.base_offset;
                return self.corrupt.insert((id, offset));
            }
            DiskDamageKind::Record => {
                let Some(id) = data.get(position % data.len().max(1)).copied() else {
                    return false;
                };
                self.sync_surviving_writes();
                self.truncate_log(id, batch_position, &mut losses);
            }
            DiskDamageKind::Stretch => {
                self.sync_surviving_writes();
                for (n, id) in all.into_iter().enumerate() {
                    // It is unknown which logs had writes there, so all are marked as possibly
                    // incomplete.
                    if (position >> (n % 16)) & 1 == 0 || id == LogId::METADATA {
                        self.truncate_log(id, batch_position + n, &mut losses);
                    } else {
                        let log = self.log(id).expect("just seen");
                        let loss = LostLogRange {
                            from: log.end_offset,
                            until: None,
                            is_certain: false,
                            reason: damage_reason(damage),
                        };
                        losses.partitions.insert(log.partition, loss);
                    }
                }
                self.revert_votes(damage, &mut losses);
            }
            DiskDamageKind::Quorum => {
                let Some(length) = self.log(LogId::METADATA).map(|log| log.batches.len()) else {
                    return false;
                };
                self.sync_surviving_writes();
                if length > 0 {
                    self.truncate_log(
                        LogId::METADATA,
                        length - 1 - position % length.min(QUORUM_BATCHES_MAX),
                        &mut losses,
                    );
                }
                self.revert_votes(damage, &mut losses);
            }
            DiskDamageKind::Everything => {
                self.wipe();
                losses.everything = Some(damage_reason(damage));
            }
        }

        losses.to_ops().iter().for_each(|op| self.apply_to_both_images(op));
        self.torn = None;
        true
    }

    /// Syncs what has survived the crash, so that another crash does not change the damage.
    fn sync_surviving_writes(&mut self) {
        while let Some((_, op)) = self.unsynced.pop_front() {
            self.synced.apply(&op);
        }
        self.last_synced = None;
    }

    fn apply_to_both_images(&mut self, op: &StorageOp) {
        self.live.apply(op);
        self.synced.apply(op);
    }

    /// The votes before the last ones count again, or none.
    fn revert_votes(&mut self, damage: DiskDamageKind, losses: &mut StoreDataLoss) {
        let votes = match self.older_votes.take() {
            Some(value) => StorageOp::PutMeta { key: QUORUM_STATE_KEY.to_owned(), value },
            None => StorageOp::DeleteMeta { key: QUORUM_STATE_KEY.to_owned() },
        };
        self.apply_to_both_images(&votes);
        losses.values = Some(damage_reason(damage));
    }

    /// Truncates a log before a batch.
    fn truncate_log(&mut self, id: LogId, position: usize, losses: &mut StoreDataLoss) {
        let log = self.log(id).expect("a log that exists");
        let partition = log.partition;
        let end = log.end_offset;
        let from =
            log.batches[position % log.batches.len()].header.base_offset.max(log.start_offset);
        self.apply_to_both_images(&StorageOp::Truncate { log: id, end_offset: from });

        let loss = LostLogRange {
            from,
            until: Some(end),
            is_certain: true,
            reason: damage_reason(DiskDamageKind::Record),
        };
        losses.partitions.insert(partition, loss);
    }

    /// Keeps the votes before the last ones: they count again if the last write is damaged.
    pub(super) fn remember_previous_votes(&mut self, op: &StorageOp) {
        if matches!(op, StorageOp::PutMeta { key, .. } if key == QUORUM_STATE_KEY) {
            self.older_votes = self.live.meta.get(QUORUM_STATE_KEY).cloned();
        }
    }

    /// The offsets that a damaged batch makes unreadable.
    pub(super) fn damaged_range(&self, log: LogId, offset: i64) -> Range<i64> {
        let data = self.log(log).expect("the log that is read");
        let index = data.batch_index(offset);
        let before = index.checked_sub(1).and_then(|index| data.batches.get(index));
        let start = before.map_or(data.start_offset, |batch| batch.header.next_offset());
        let end =
            data.batches.get(index + 1).map_or(data.end_offset, |batch| batch.header.base_offset);
        start..end
    }
}

fn damage_reason(damage: DiskDamageKind) -> String {
    match damage {
        DiskDamageKind::Record | DiskDamageKind::Batch | DiskDamageKind::Quorum => {
            "a record that does not have its checksum"
        }
        DiskDamageKind::Stretch => "a stretch of the journal that cannot be read",
        DiskDamageKind::Everything => "no table that can be read",
    }
    .to_owned()
}

#[cfg(test)]
mod tests;
