//! The thread of a broker's store that writes to the database, while the journal's thread accepts
//! further writes.
//!
//! Invariants: a flush begins only if the disk has space for it. Until then its writes stay in the
//! journal.
//!
//! Not here: when a task is due (`backlog.rs`, `storage_thread.rs`).

use crate::backlog::{FlushThreadTask, SegmentSync};
use crate::disk_space::try_lock_large_write;
use crate::faults::DiskStoreShared;
use crate::flush::{StorageFlushChanges, StoredLogMetadata};
use crate::full_segment::JournalFlushBatch;
use crate::redb::{DatabaseError, LogDatabase};
use crate::start_offsets::SyncedLogStarts;
use crate::storage_thread::JournalJob;
use crate::{StoreEventCallback, files, reclaim};
use kafkarium_protocol::ids::LogId;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, Sender};
use std::time::Duration;

/// How often a flush that waits for space checks the disk.
const SPACE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why writes are not in the database.
#[derive(Debug, thiserror::Error)]
enum FlushError {
    #[error("{0}")]
    Journal(#[from] io::Error),
    #[error("{0}")]
    Database(#[from] DatabaseError),
    #[error("the store was closed before its disk had space")]
    Abandoned,
}

pub(crate) struct FlushThread {
    pub tasks: Receiver<FlushThreadTask>,
    /// Back to the journal's thread.
    pub jobs: Sender<JournalJob>,
    pub database: Arc<LogDatabase>,
    /// What the database holds.
    pub rows: BTreeMap<LogId, StoredLogMetadata>,
    pub shared: Arc<DiskStoreShared>,
    /// Receives the store's events.
    pub notify: StoreEventCallback,
}

impl FlushThread {
    /// Runs until the journal's thread has ended.
    pub(crate) fn run(mut self) {
        while let Ok(task) = self.tasks.recv() {
            self.shared.sleep_injected_delay();
            let job = match task {
                FlushThreadTask::Flush(flush) => self.run_flush(flush),
                FlushThreadTask::Sync(syncs) => self.run_syncs(syncs),
                FlushThreadTask::Remove(paths) => {
                    // A file that stays does no harm: the next start removes it.
                    paths.iter().for_each(|path| drop(files::remove_file(path)));
                    self.shared.disk_space.measure();
                    JournalJob::TaskEnded
                }
                FlushThreadTask::Reclaim => {
                    self.shared.is_flush_blocked.store(true, Ordering::Release);
                    match reclaim::reclaim_space(&self.database, &self.shared) {
                        Ok(()) => JournalJob::TaskEnded,
                        Err(error) => self.fail(&format!("database: {error}")),
                    }
                }
            };

            self.shared.is_flush_blocked.store(false, Ordering::Release);
            drop(self.jobs.send(job));
        }
    }

    fn fail(&self, reason: &str) -> JournalJob {
        self.shared.mark_failed(reason, &self.notify);
        JournalJob::Flushed(Vec::new())
    }

    /// Syncs segments, and reports each at once, because clients may wait for it.
    fn run_syncs(&self, syncs: Vec<SegmentSync>) -> JournalJob {
        for SegmentSync { first_op, end, file, evicts } in syncs {
            if self.shared.is_killed() {
                break;
            }
            if let Err(error) = file.sync(evicts) {
                return self.fail(&format!("journal: {error}"));
            }
            drop(self.jobs.send(JournalJob::Synced(first_op, end)));
        }
        JournalJob::TaskEnded
    }

    /// Writes segments to the database. If that fails they stay in `flushing`, where a sync and a
    /// power loss find them.
    fn run_flush(&mut self, flush: JournalFlushBatch) -> JournalJob {
        let last_op = flush.last_op;
        let bytes = flush.bytes;
        match self.commit_writes(flush) {
            Ok(()) => {
                let segments = std::mem::take(&mut *self.shared.flushing.lock());
                self.shared.on_flushed(last_op, bytes, &self.notify);
                JournalJob::Flushed(segments)
            }
            Err(FlushError::Abandoned) => JournalJob::FlushAbandoned,
            Err(error) => self.fail(&format!("database: {error}")),
        }
    }

    fn commit_writes(&mut self, flush: JournalFlushBatch) -> Result<(), FlushError> {
        self.shared.check_write_fault()?;
        let flushed = self.shared.flushed_op.load(Ordering::Acquire);
        let mut starts = self.shared.start_offsets.take_for_flush(flush.last_op);

        let mut ops = Vec::new();
        for of_segment in flush.writes {
            ops.append(&mut of_segment.read_unflushed_ops(flushed, &starts)?);
        }
        let mut changes = StorageFlushChanges::from_ops(ops, flush.last_op, &self.rows);

        loop {
            starts.drop_deleted_batches(&mut changes, &self.rows);
            if self.commit_if_it_fits(&changes)? {
                return Ok(());
            }
            if self.shared.is_stopping() {
                return Err(FlushError::Abandoned);
            }

            // The disk has no space for this flush, so it frees what it can and tries again.
            self.shared.is_flush_blocked.store(true, Ordering::Release);
            self.free_deleted_batches(&starts)?;
            std::thread::sleep(SPACE_POLL_INTERVAL);
            self.shared.start_offsets.mark_synced(self.shared.synced_op.load(Ordering::Acquire));
            starts = self.shared.start_offsets.take_for_flush(flush.last_op);
        }
    }

    /// Returns whether the changes are in the database.
    fn commit_if_it_fits(&mut self, changes: &StorageFlushChanges) -> Result<bool, DatabaseError> {
        let space = &self.shared.disk_space;
        let needed_bytes = changes.needed_disk_bytes();
        // On a nearly full disk one store flushes at a time, so that what it has measured is still
        // free.
        let large_write = space.is_scarce_after(needed_bytes).then(try_lock_large_write);
        if let Some(lock) = &large_write {
            space.measure();
            if lock.is_none() || !space.fits_flush(needed_bytes) {
                return Ok(false);
            }
        }
        self.database.commit_flush(changes, &mut self.rows)?;
        space.measure();
        Ok(true)
    }

    /// Returns the space of deleted batches without a flush, which may be waiting for just that
    /// space.
    fn free_deleted_batches(&mut self, starts: &SyncedLogStarts) -> Result<(), DatabaseError> {
        let last_op = self.shared.flushed_op.load(Ordering::Acquire);
        let mut deletions = StorageFlushChanges { last_op, ..StorageFlushChanges::default() };
        starts.drop_deleted_batches(&mut deletions, &self.rows);
        if !deletions.logs.is_empty() && self.shared.disk_space.fits_flush(0) {
            self.database.commit_flush(&deletions, &mut self.rows)?;
        }
        if self.shared.disk_space.is_full() && reclaim::is_worthwhile(&self.database, &self.shared)
        {
            reclaim::reclaim_space(&self.database, &self.shared)?;
        }
        Ok(())
    }
}
