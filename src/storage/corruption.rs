//! Damages a stored record on purpose, in the journal or in the database: the fault `disk corrupt`.

use crate::compaction::{used_log_dirs, with_flushed_database};
use crate::flush::StoredLogMetadata;
use crate::journal::{JournalSegmentHeader, corrupt_segment_tail};
use crate::recovery::segment_paths;
use crate::redb::{DatabaseError, LogDatabase};
use crate::tail::{InMemoryLogTail, LogStoreCache};
use crate::{StoreError, StoreOptions, WriteSeq, dirs};
use kafkarium_protocol::ids::{LogId, PartitionId, TopicId};
use parking_lot::Mutex;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

/// The batches that were damaged in the database of a running broker, as long as its cache has an
/// intact copy. A read bypasses that copy, so that it finds the damage.
#[derive(Debug, Default)]
pub(crate) struct CorruptedCachedBatches {
    batches: Mutex<Vec<CorruptedCachedBatch>>,
    /// Whether there are any, so that other reads need no lock.
    has_batches: AtomicBool,
}

#[derive(Debug)]
struct CorruptedCachedBatch {
    log: LogId,
    base_offset: i64,
    /// The last write in the database then. A later write at that offset is another batch.
    flushed: WriteSeq,
}

impl CorruptedCachedBatch {
    /// Its offsets, if the cache has it.
    fn cached_offsets(&self, tail: &InMemoryLogTail) -> Option<Range<i64>> {
        let cached = tail.cached_batches_in(&(self.base_offset..self.base_offset + 1)).next()?;
        let offsets = self.base_offset..cached.batch.header.next_offset();
        (cached.last_write() <= self.flushed).then_some(offsets)
    }
}

impl CorruptedCachedBatches {
    /// Adds a batch that was damaged when the writes up to `flushed` were in the database.
    pub(crate) fn add(&self, log: LogId, base_offset: i64, flushed: WriteSeq) {
        let mut batches = self.batches.lock();
        batches.push(CorruptedCachedBatch { log, base_offset, flushed });
        self.has_batches.store(true, Ordering::Release);
    }

    /// The offsets of a log's first such batch that holds `from` or lies after it.
    pub(crate) fn first_from(
        &self,
        log: LogId,
        tail: &InMemoryLogTail,
        from: i64,
    ) -> Option<Range<i64>> {
        if !self.has_batches.load(Ordering::Acquire) {
            return None;
        }

        let batches = self.batches.lock();
        let of_log = batches.iter().filter(|batch| batch.log == log);
        let cached = of_log.filter_map(|batch| batch.cached_offsets(tail));
        cached.filter(|offsets| offsets.end > from).min_by_key(|offsets| offsets.start)
    }

    /// Forgets the batches that have left the cache.
    pub(crate) fn forget_uncached(&self, cache: &LogStoreCache) {
        if !self.has_batches.load(Ordering::Acquire) {
            return;
        }

        let mut batches = self.batches.lock();
        batches.retain(|batch| {
            cache.log(batch.log).is_some_and(|tail| batch.cached_offsets(tail).is_some())
        });
        self.has_batches.store(!batches.is_empty(), Ordering::Release);
    }
}

/// Damages what a broker wrote last and has not flushed, as a bad sector would: a byte of the
/// newest record that the journal still holds. Returns whether there was one. The broker must not
/// run.
///
/// # Errors
/// The disk's error.
pub fn corrupt_journal_tail(directory: &Path) -> io::Result<bool> {
    for folder in dirs::existing_log_dirs(directory) {
        if corrupt_newest_record(&folder)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn corrupt_newest_record(directory: &Path) -> io::Result<bool> {
    let mut heads = Vec::new();
    for path in segment_paths(directory)? {
        heads.extend(JournalSegmentHeader::read(&path).map_err(io::Error::other)?);
    }
    heads.sort_unstable_by_key(|head| head.generation);
    // The newest may hold nothing yet; together they may hold more than the memory does.
    for head in heads.iter().rev() {
        if corrupt_segment_tail(&head.path)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A flushed batch that was damaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorruptedBatch {
    /// Its topic's name.
    pub topic: String,
    pub partition: i32,
    /// Its first offset.
    pub base_offset: i64,
}

/// Flushes the journal of a broker that does not run, and damages a batch: in a partition, or in
/// the largest one; the batch with an offset, or the last one. The next read detects it by its CRC.
/// `None` if there is none.
///
/// # Errors
/// The disk's error.
pub fn corrupt_flushed_batch(
    directory: &Path,
    partition: Option<PartitionId>,
    offset: Option<i64>,
) -> Result<Option<CorruptedBatch>, StoreError> {
    for folder in used_log_dirs(directory) {
        let corrupt = |tables: &LogDatabase| corrupt_stored_batch(tables, partition, offset);
        if let Some(damaged) = with_flushed_database(&folder, &StoreOptions::default(), corrupt)? {
            return Ok(Some(damaged));
        }
    }
    Ok(None)
}

fn corrupt_stored_batch(
    tables: &LogDatabase,
    partition: Option<PartitionId>,
    offset: Option<i64>,
) -> Result<Option<CorruptedBatch>, DatabaseError> {
    let rows = tables.load_metadata()?.rows;

    let is_target = |row: &StoredLogMetadata| match partition {
        Some(partition) => row.partition == partition,
        None => row.partition.topic != TopicId::METADATA,
    };
    let target =
        rows.into_iter().filter(|(_, row)| is_target(row)).max_by_key(|(_, row)| row.end_position);
    let Some((log, row)) = target else { return Ok(None) };

    let damaged = tables.corrupt_batch(log, offset)?;
    Ok(damaged.map(|base_offset| CorruptedBatch {
        topic: row.topic,
        partition: row.partition.partition,
        base_offset,
    }))
}
