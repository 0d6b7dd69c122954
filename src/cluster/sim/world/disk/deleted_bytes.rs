//! Estimates the memory of the batches that a simulated disk has deleted, which older checkpoints
//! still have.
//!
//! Invariant: the estimate depends only on the writes, not on the machine.
//!
//! Not here: which checkpoints expire (`run/timeline/checkpoints.rs`).

use super::SimDisk;
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::PartitionId;

/// What a batch takes besides its bytes: an entry in each of the two images.
const BATCH_OVERHEAD_BYTES: u64 = 272;

impl SimDisk {
    /// The memory of all batches that retention, compaction or a deletion has removed.
    pub(crate) fn deleted_bytes(&self) -> u64 {
        self.deleted_bytes
    }

    /// The memory of the batches in all logs.
    pub(crate) fn stored_bytes(&self) -> u64 {
        memory_bytes(self.live.logs.values().flat_map(|log| log.batches.iter()))
    }

    /// The same for each partition.
    pub(crate) fn stored_bytes_by_partition(&self) -> impl Iterator<Item = (PartitionId, u64)> {
        let logs = self
            .live
            .partitions
            .iter()
            .filter_map(|(partition, log)| Some((*partition, self.live.logs.get(log)?)));
        logs.map(|(partition, log)| (partition, memory_bytes(log.batches.iter())))
    }

    /// The memory of the batches that a write is about to remove or replace.
    pub(super) fn bytes_deleted_by(&self, op: &StorageOp) -> u64 {
        let (log, from, to) = match *op {
            StorageOp::Trim { log, start_offset } => (log, 0, start_offset),
            StorageOp::Truncate { log, end_offset } => (log, end_offset, i64::MAX),
            StorageOp::Rewrite { log, first_offset, end_offset, .. } => {
                (log, first_offset, end_offset)
            }
            StorageOp::Reset { log, .. } | StorageOp::DeleteLog { log } => (log, 0, i64::MAX),
            StorageOp::CreateLog { .. }
            | StorageOp::Append { .. }
            | StorageOp::PutMeta { .. }
            | StorageOp::DeleteMeta { .. } => return 0,
        };
        self.log(log).map_or(0, |log| {
            memory_bytes(log.batches.range(log.batch_index(from)..log.batch_index(to)))
        })
    }
}

fn memory_bytes<'a>(batches: impl Iterator<Item = &'a Batch>) -> u64 {
    batches.map(|batch| batch.size() as u64 + BATCH_OVERHEAD_BYTES).sum()
}
