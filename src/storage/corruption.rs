//! Damages a stored record on purpose, in the journal or in the database: the fault `disk corrupt`.

use crate::compaction::{used_log_dirs, with_flushed_database};
use crate::flush::StoredLogMetadata;
use crate::journal::{JournalSegmentHeader, corrupt_segment_tail};
use crate::recovery::segment_paths;
use crate::redb::{DatabaseError, LogDatabase};
use crate::{StoreError, StoreOptions, dirs};
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::io;
use std::path::Path;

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
