//! Removes an unreadable range from a log, as if compaction had removed its records: consumers skip
//! it.
//!
//! Invariants: the log end offset stays, so no offset is used twice. The rest of the log is
//! readable.
//!
//! Not here: whether this is allowed (only if there is no other replica, or if the log is fetched
//! again anyway).

use crate::io::{Ctx, StorageOp, StoreLogSummary};
use crate::log::epochs::LeaderEpochCache;
use crate::log::partition_log::{BatchFingerprint, PartitionLog, epochs_key};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::LogId;
use kafkarium_protocol::records::BatchBuilder;
use std::ops::{ControlFlow, Range};

/// Removes a damaged range from a log that is not recovered yet.
pub(crate) fn remove_damaged_range(cx: &mut Ctx<'_>, info: &StoreLogSummary, range: &Range<i64>) {
    let stored_epochs = cx.log_reader().meta_value(&epochs_key(info.log));
    let epochs = stored_epochs.and_then(LeaderEpochCache::decode).unwrap_or_default();
    let epoch = epochs.epoch_at(info.end_offset - 1).unwrap_or(0);

    for op in removal_ops(cx, info.log, info.start_offset, info.end_offset, epoch, range) {
        cx.write(op);
    }
}

impl PartitionLog {
    /// Removes a damaged range from the log.
    pub(crate) fn remove_damaged_range(&mut self, cx: &mut Ctx<'_>, range: &Range<i64>) {
        let epoch = self.epoch_at(self.end_offset - 1).unwrap_or(0);
        self.mark_changed_from(range.start);

        for op in removal_ops(cx, self.id, self.start_offset, self.end_offset, epoch, range) {
            if let StorageOp::Append { batch, .. } = &op {
                self.last_batch = Some(BatchFingerprint::from_header(&batch.header));
            }
            self.write_storage_op(cx, op);
        }
        self.track_pending_write(cx);
    }
}

/// The writes that remove a damaged range from a log with the offsets from `start` to `end`.
/// `epoch` is that of its last record.
fn removal_ops(
    cx: &Ctx<'_>,
    log: LogId,
    start: i64,
    end: i64,
    epoch: i32,
    range: &Range<i64>,
) -> Vec<StorageOp> {
    let mut is_at_end = true;
    let scanned = cx.log_reader().scan_headers(log, range.end, &mut |_| {
        is_at_end = false;
        ControlFlow::Break(())
    });

    let first_offset = range.start.max(start);
    if !is_at_end || scanned.is_err() {
        return vec![StorageOp::Rewrite {
            log,
            first_offset,
            end_offset: range.end,
            batches: Vec::new(),
        }];
    }

    // The last batch of a log is never removed: an empty one keeps the log end offset.
    let last = empty_batch(end - 1, epoch, cx.wall.0);
    vec![
        StorageOp::Truncate { log, end_offset: first_offset },
        StorageOp::Append { log, batch: last },
    ]
}

/// A batch without records that occupies one offset.
fn empty_batch(offset: i64, leader_epoch: i32, timestamp: i64) -> Batch {
    let builder = BatchBuilder::new()
        .with_base_offset(offset)
        .with_leader_epoch(leader_epoch)
        .with_keyless_record(timestamp, b"");
    builder.build().expect("an uncompressed batch of one record").without_records()
}

#[cfg(test)]
mod tests;
