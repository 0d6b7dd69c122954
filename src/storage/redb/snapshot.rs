//! The tables of batches as the last flush left them, opened once for all readers until the next
//! flush, because opening them takes longer than finding a batch.
//!
//! Invariants: a read after a flush sees its data. A flush drops the cached snapshot before it
//! writes, because its pages could not be reused, and again after its commit, because a reader may
//! have opened one meanwhile.

use super::compacted::{self, StoredCompactedBatchCursor};
use super::stream::{read_stream, scan_stream};
use super::{DATA, DbReadSnapshot, INDEX, LOGS, Result};
use crate::flush::StoredLogMetadata;
use crate::read_limit::ReadLimit;
use crate::tail::{collect_within_max_bytes, visit_headers};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::LogId;
use parking_lot::Mutex;
use redb::{Database, ReadableDatabase, ReadableTable};
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

impl DbReadSnapshot {
    fn open(database: &Database) -> Result<DbReadSnapshot> {
        let read = database.begin_read()?;
        Ok(DbReadSnapshot {
            data: read.open_table(DATA)?,
            index: read.open_table(INDEX)?,
            logs: read.open_table(LOGS)?,
            rewritten: compacted::open_run_table(&read)?,
        })
    }

    /// Where a log's stream ends.
    pub(super) fn stream_end_position(&self, log: LogId) -> Result<u64> {
        let row = self.logs.get(log.0)?.and_then(|row| StoredLogMetadata::decode(row.value()));
        Ok(row.map_or(0, |row| row.end_position))
    }

    /// [`LogDatabase::read`](super::LogDatabase::read) where nothing is damaged.
    pub(super) fn read(
        &self,
        log: LogId,
        within: Range<i64>,
        limit: ReadLimit,
        into: &mut Vec<Batch>,
    ) -> Result<bool> {
        let mut from = within.start;
        if let Some(rewritten) = &self.rewritten {
            let mut runs = StoredCompactedBatchCursor::starting_at(rewritten, log, within.clone())?;
            while let Some(run) = runs.next_run()? {
                let complete = read_stream(self, log, from..run.first, limit, into)?
                    && collect_within_max_bytes(run.batches.iter(), limit.max_bytes, into);
                if !complete || limit.is_out_of_time(into) {
                    return Ok(false);
                }
                from = run.next;
            }
        }

        read_stream(self, log, from..within.end, limit, into)
    }

    /// [`LogDatabase::scan_headers`](super::LogDatabase::scan_headers) where nothing is damaged.
    pub(super) fn scan_headers(
        &self,
        log: LogId,
        within: Range<i64>,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>> {
        let mut from = within.start;
        if let Some(rewritten) = &self.rewritten {
            let mut runs = StoredCompactedBatchCursor::starting_at(rewritten, log, within.clone())?;
            while let Some(run) = runs.next_run()? {
                if scan_stream(self, log, from..run.first, visit)?.is_break()
                    || visit_headers(run.batches.iter(), visit).is_break()
                {
                    return Ok(ControlFlow::Break(()));
                }
                from = run.next;
            }
        }

        scan_stream(self, log, from..within.end, visit)
    }
}

/// The last snapshot that a reader has opened.
#[derive(Default)]
pub(super) struct DbSnapshotCache(Mutex<Option<Arc<DbReadSnapshot>>>);

impl std::fmt::Debug for DbSnapshotCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Last").finish_non_exhaustive()
    }
}

impl DbSnapshotCache {
    /// The tables as they are now.
    pub(super) fn get_or_open(&self, database: &Database) -> Result<Arc<DbReadSnapshot>> {
        // Under the lock: a snapshot from before a flush would else be kept after `forget`.
        let mut last = self.0.lock();
        match &*last {
            Some(snapshot) => Ok(Arc::clone(snapshot)),
            None => Ok(Arc::clone(last.insert(Arc::new(DbReadSnapshot::open(database)?)))),
        }
    }

    /// Drops the snapshot.
    pub(super) fn clear(&self) {
        // Closed without the lock.
        let last = self.0.lock().take();
        drop(last);
    }
}
