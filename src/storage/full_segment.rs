//! Full segments of the journal on their way to the database, and how a flush reads them back.
//!
//! Invariant: only batches that [`SyncedStarts::apply_to`] removes from the flush are read without their bodies.
//!
//! Not here: when they are flushed (`backlog.rs`).

use crate::journal::{Segment, SegmentReplay};
use crate::start_offsets::{SegmentSummary, StartOffsets, SyncedStarts};
use crate::{OpNumber, batch_bytes};
use kafkarium_engine::io::StorageOp;
use std::io;
use std::path::PathBuf;
use std::time::Instant;

/// Reading the head of one write costs as much as so many bytes of a whole file.
const HEAD_BYTES: u64 = 256;
/// A segment is read write by write if that costs at most one in so many of its bytes.
const SPARSE_DIVISOR: u64 = 4;

/// Where the writes of a segment are.
#[derive(Debug)]
pub enum SegmentWrites {
    InMemory(Vec<StorageOp>),
    InFile(PathBuf),
    /// In a file with many deleted batches, whose bodies are not read.
    Sparse(PathBuf),
}

impl SegmentWrites {
    /// Those after `flushed`, in order. Batches that `starts` does not keep may have no bodies.
    ///
    /// # Errors
    /// If the file cannot be read, or is damaged.
    pub fn read(self, flushed: OpNumber, starts: &SyncedStarts) -> io::Result<Vec<StorageOp>> {
        let (sparse, path) = match self {
            SegmentWrites::InMemory(ops) => return Ok(ops),
            SegmentWrites::InFile(path) => (None, path),
            SegmentWrites::Sparse(path) => {
                (SegmentReplay::read_heads(&path, &|log, header| starts.keeps(log, header))?, path)
            }
        };
        let replay = match sparse {
            Some(replay) => Some(replay),
            None => {
                SegmentReplay::read_back(&path).map_err(io::Error::other)?.filter(|replay| replay.damage.is_empty())
            }
        };
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, format!("{} is damaged", path.display()));
        let records = replay.ok_or_else(damaged)?.records.into_iter();
        Ok(records.filter(|record| record.number > flushed).map(|record| record.op).collect())
    }
}

/// A full segment that waits for its flush.
#[derive(Debug)]
pub struct FullSegment {
    pub segment: Segment,
    pub writes: SegmentWrites,
    summary: SegmentSummary,
    /// The number of its last write.
    pub last_op: OpNumber,
    /// Bytes of batches.
    pub bytes: u64,
    /// When its first write was made, or read back after a restart.
    pub since: Instant,
}

impl FullSegment {
    /// A segment with these writes, which its flush reads back from its file.
    pub fn new(segment: Segment, ops: &[StorageOp], last_op: OpNumber, since: Instant) -> FullSegment {
        let writes = SegmentWrites::InFile(segment.path().to_owned());
        FullSegment {
            segment,
            writes,
            summary: SegmentSummary::from_ops(ops),
            last_op,
            bytes: ops.iter().map(op_bytes).sum(),
            since,
        }
    }

    /// What its flush costs, in bytes, if most of its batches are deleted.
    pub fn sparse_bytes(&mut self, starts: &StartOffsets) -> Option<u64> {
        let deleted = starts.deleted_bytes(&mut self.summary);
        let writes = self.segment.next_op() - self.segment.first_op();
        let cost = self.bytes - deleted + writes * HEAD_BYTES;
        (cost <= self.bytes / SPARSE_DIVISOR).then_some(cost)
    }
}

/// Segments that one transaction of the database takes.
#[derive(Debug, Default)]
pub struct PendingFlush {
    /// Oldest first.
    pub segments: Vec<Segment>,
    /// The writes of each.
    pub writes: Vec<SegmentWrites>,
    /// The number of the last write.
    pub last_op: OpNumber,
    /// Bytes of batches, with the deleted ones.
    pub bytes: u64,
}

impl PendingFlush {
    /// Adds the next segment. `is_sparse`: see [`FullSegment::sparse_bytes`].
    pub fn add(&mut self, next: FullSegment, is_sparse: bool) {
        self.writes.push(match next.writes {
            SegmentWrites::InFile(path) if is_sparse => SegmentWrites::Sparse(path),
            writes => writes,
        });
        self.segments.push(next.segment);
        self.last_op = next.last_op;
        self.bytes += next.bytes;
    }
}

/// Bytes of batches in a write: what the limits of a store count.
pub fn op_bytes(op: &StorageOp) -> u64 {
    match op {
        StorageOp::Append { batch, .. } => batch_bytes(batch),
        StorageOp::Rewrite { batches, .. } => batches.iter().map(batch_bytes).sum(),
        _ => 0,
    }
}
