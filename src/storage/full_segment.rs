//! Full segments of the journal on their way to the database, and how a flush reads them back.
//!
//! Invariant: only batches that [`SyncedLogStarts::drop_deleted_batches`] removes from the flush
//! are read without their bodies.
//!
//! Not here: when they are flushed (`backlog.rs`).

use crate::journal::{JournalSegment, ParsedJournalSegment};
use crate::start_offsets::{JournalBytesByLog, SyncedLogStarts, UnflushedLogStartOffsets};
use crate::{WriteSeq, batch_size};
use kafkarium_engine::io::StorageOp;
use std::io;
use std::path::PathBuf;
use std::time::Instant;

/// Reading the head of one write costs as much as reading this many bytes of a whole file.
const HEAD_BYTES: u64 = 256;
/// A segment is read write by write if that costs at most its size divided by this.
const SPARSE_DIVISOR: u64 = 4;

/// Where the writes of a segment are.
#[derive(Debug)]
pub(crate) enum JournalSegmentOpsSource {
    InMemory(Vec<StorageOp>),
    InFile(PathBuf),
    /// In a file with many deleted batches, whose bodies are not read.
    Sparse(PathBuf),
}

impl JournalSegmentOpsSource {
    /// Those after `flushed`, in order. Batches that `starts` does not keep may have no bodies.
    ///
    /// # Errors
    /// If the file cannot be read, or is damaged.
    pub(crate) fn read_unflushed_ops(
        self,
        flushed: WriteSeq,
        starts: &SyncedLogStarts,
    ) -> io::Result<Vec<StorageOp>> {
        let (sparse, path) = match self {
            JournalSegmentOpsSource::InMemory(ops) => return Ok(ops),
            JournalSegmentOpsSource::InFile(path) => (None, path),
            JournalSegmentOpsSource::Sparse(path) => (
                ParsedJournalSegment::read_with_selected_bodies(&path, &|log, header| {
                    starts.retains_batch(log, header)
                })?,
                path,
            ),
        };

        let replay = match sparse {
            Some(replay) => Some(replay),
            None => ParsedJournalSegment::read_unchecked(&path)
                .map_err(io::Error::other)?
                .filter(|replay| replay.damage.is_empty()),
        };

        let damaged =
            || io::Error::new(io::ErrorKind::InvalidData, format!("{} is damaged", path.display()));
        let records = replay.ok_or_else(damaged)?.records.into_iter();
        Ok(records.filter(|record| record.number > flushed).map(|record| record.op).collect())
    }
}

/// A full segment that waits for its flush.
#[derive(Debug)]
pub(crate) struct SealedJournalSegment {
    pub segment: JournalSegment,
    pub writes: JournalSegmentOpsSource,
    summary: JournalBytesByLog,
    /// The number of its last write.
    pub last_op: WriteSeq,
    /// Bytes of batches.
    pub bytes: u64,
    /// When its first write was made, or read back after a restart.
    pub first_write_at: Instant,
}

impl SealedJournalSegment {
    /// A segment with these writes, which its flush reads back from its file.
    pub(crate) fn new(
        segment: JournalSegment,
        ops: &[StorageOp],
        last_op: WriteSeq,
        first_write_at: Instant,
    ) -> SealedJournalSegment {
        let writes = JournalSegmentOpsSource::InFile(segment.path().to_owned());
        SealedJournalSegment {
            segment,
            writes,
            summary: JournalBytesByLog::from_ops(ops),
            last_op,
            bytes: ops.iter().map(op_batch_size).sum(),
            first_write_at,
        }
    }

    /// What its flush costs, in bytes, if most of its batches are deleted.
    pub(crate) fn sparse_flush_cost(&mut self, starts: &UnflushedLogStartOffsets) -> Option<u64> {
        let deleted = starts.deleted_bytes(&mut self.summary);
        let writes = self.segment.next_op_number() - self.segment.first_op_number();
        let cost = self.bytes - deleted + writes * HEAD_BYTES;
        (cost <= self.bytes / SPARSE_DIVISOR).then_some(cost)
    }
}

/// Segments that one transaction of the database takes.
#[derive(Debug, Default)]
pub(crate) struct JournalFlushBatch {
    /// Oldest first.
    pub segments: Vec<JournalSegment>,
    /// The writes of each.
    pub writes: Vec<JournalSegmentOpsSource>,
    /// The number of the last write.
    pub last_op: WriteSeq,
    /// Bytes of batches, with the deleted ones.
    pub bytes: u64,
}

impl JournalFlushBatch {
    /// Adds the next segment. `is_sparse`: see [`SealedJournalSegment::sparse_flush_cost`].
    pub(crate) fn add_segment(&mut self, next: SealedJournalSegment, is_sparse: bool) {
        self.writes.push(match next.writes {
            JournalSegmentOpsSource::InFile(path) if is_sparse => {
                JournalSegmentOpsSource::Sparse(path)
            }
            writes => writes,
        });
        self.segments.push(next.segment);
        self.last_op = next.last_op;
        self.bytes += next.bytes;
    }
}

/// Bytes of batches in a write: what the limits of a store count.
pub(crate) fn op_batch_size(op: &StorageOp) -> u64 {
    match op {
        StorageOp::Append { batch, .. } => batch_size(batch),
        StorageOp::Rewrite { batches, .. } => batches.iter().map(batch_size).sum(),
        _ => 0,
    }
}
