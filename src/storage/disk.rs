//! The store with files, as the broker's thread uses it. It writes to memory and passes every write
//! on to the storage threads. It reads from memory, and older data from the database.
//!
//! Invariants: no write blocks, except small ones that an idle journal takes at once (into the page
//! cache, without a sync). A batch is found exactly once, in memory or in the database.
//!
//! Not here: the threads (`storage_thread.rs`, `flush_thread.rs`).

use crate::backlog::{FsyncScope, WriteAheadJournal};
use crate::disk_space::DiskSpaceMonitor;
use crate::faults::DiskStoreShared;
use crate::flush_thread::FlushThread;
use crate::full_segment::op_batch_size;
use crate::memory::unknown_log_error;
use crate::overlay::LogReadSource;
use crate::read_limit::ReadLimit;
use crate::recovery::{self, RecoveredStore};
use crate::redb::{DatabaseError, LogDatabase};
use crate::storage_thread::{JournalJob, JournalThread, JournalThreadProgress, SharedJournal};
use crate::tail::{
    InMemoryLogTail, JournalOnlyBatch, LogStoreCache, collect_within_max_bytes, visit_headers,
};
use crate::{
    CrashKind, DiskFaultControl, Durability, StoreError, StoreEventCallback, StoreOptions,
    WriteSeq, batch_size, panic_message,
};
use bytes::Bytes;
use kafkarium_engine::io::{LogReadError, LogReader, LogStore, StorageOp, StoreLogSummary};
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::ids::LogId;
use std::io;
use std::ops::{ControlFlow, Range};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Groups up to this size may be journaled on the broker's thread.
const INLINE_BYTES: u64 = 32 * 1024;
/// Groups are journaled on the broker's thread only while at most this many bytes wait for a flush.
/// With more, the disk is busy and a write may have to wait for it.
const INLINE_BACKLOG_BYTES: u64 = 2 * 1024 * 1024;
/// The most capacity that is reserved for followers while clients wait, in bytes.
const FOLLOWER_RESERVE_BYTES: u64 = 288 * 1024 * 1024;

/// A broker's store with files.
pub(crate) struct DiskStore {
    directory: PathBuf,
    options: StoreOptions,
    cache: LogStoreCache,
    /// When old batches last left the cache, and the last write at that time.
    last_expiry: (Instant, WriteSeq),
    last_op: WriteSeq,
    /// Bytes of batches written since the store was opened.
    written_bytes: u64,
    /// Writes since the last persist.
    unpersisted: Vec<StorageOp>,
    was_clean: bool,
    database: Arc<LogDatabase>,
    shared: Arc<DiskStoreShared>,
    journal: Arc<SharedJournal>,
    jobs: Sender<JournalJob>,
    threads: Vec<JoinHandle<()>>,
    notify: StoreEventCallback,
}

impl DiskStore {
    /// Opens or creates the store in a directory and starts its threads.
    ///
    /// # Errors
    /// If it cannot be read, or is in use.
    pub(crate) fn open(
        directory: &Path,
        options: StoreOptions,
        notify: StoreEventCallback,
    ) -> Result<DiskStore, StoreError> {
        let recovered = recovery::recover(directory, &options)?;
        let RecoveredStore {
            tables: database,
            rows,
            flushed_op,
            cache,
            waiting,
            last_op_by_log,
            locations,
            ..
        } = recovered;
        let RecoveredStore { last_op, current, generation, was_clean, .. } = recovered;

        let shared =
            Arc::new(DiskStoreShared::new(locations, DiskSpaceMonitor::new(directory, &options)));
        shared.flushed_op.store(flushed_op, Ordering::Release);
        // Recovery has synced what may have been acknowledged.
        shared.synced_op.store(last_op, Ordering::Release);
        shared.journaled_op.store(last_op, Ordering::Release);

        let database = Arc::new(database);
        let written_bytes = waiting.iter().map(|waiting| waiting.bytes).sum();
        shared.journaled_bytes.store(written_bytes, Ordering::Release);
        let journal = WriteAheadJournal::new(
            directory.to_owned(),
            current,
            generation,
            waiting,
            last_op,
            last_op_by_log,
        );
        let journal = Arc::new(SharedJournal::new(journal));

        let (jobs, jobs_receiver) = channel();
        let (tasks, tasks_receiver) = channel();
        let storage = JournalThread {
            jobs: jobs_receiver,
            tasks,
            journal: Arc::clone(&journal),
            shared: Arc::clone(&shared),
            options: options.clone(),
            notify: Arc::clone(&notify),
            database: Arc::clone(&database),
            progress: JournalThreadProgress::new(),
        };
        let flusher = FlushThread {
            tasks: tasks_receiver,
            jobs: jobs.clone(),
            database: Arc::clone(&database),
            rows,
            shared: Arc::clone(&shared),
            notify: Arc::clone(&notify),
        };
        let start = |name, body| {
            spawn_store_thread(name, body, &shared, &notify, &jobs)
                .map_err(|error| StoreError::Io { path: directory.to_owned(), error })
        };

        let threads = vec![
            start("journal", Box::new(move || storage.run()))?,
            start("flush", Box::new(move || flusher.run()))?,
        ];
        Ok(DiskStore {
            directory: directory.to_owned(),
            options,
            cache,
            last_expiry: (Instant::now(), last_op),
            last_op,
            written_bytes,
            unpersisted: Vec::new(),
            was_clean,
            database,
            shared,
            journal,
            jobs,
            threads,
            notify,
        })
    }

    /// Gives the journal everything written since the last call. True if it is safe already;
    /// otherwise `StorageThreadEvent::Persisted { seq }` follows.
    pub(crate) fn persist(&mut self, seq: u64, sync: bool) -> bool {
        let ops = std::mem::take(&mut self.unpersisted);
        let flushed = self.shared.flushed_op.load(Ordering::Acquire);
        self.cache.evict(
            self.options.hot_bytes,
            flushed,
            self.shared.journaled_op.load(Ordering::Acquire),
        );
        self.evict_old_batches(flushed);
        self.shared.corrupted.forget_uncached(&self.cache);
        if self.cache.needs_flush() {
            self.shared.flush_requested.store(true, Ordering::Release);
        }

        let ops = match self.try_persist_inline(ops, sync) {
            Ok(is_safe) => return is_safe,
            Err(ops) => ops,
        };
        self.shared.pending_groups.fetch_add(1, Ordering::AcqRel);
        // The thread ends only with this store.
        drop(self.jobs.send(JournalJob::Group { ops, seq, sync }));
        false
    }

    /// Removes the flushed batches that are older than [`StoreOptions::hot_time`] from the cache,
    /// once in that time.
    fn evict_old_batches(&mut self, flushed: WriteSeq) {
        let (expired_at, old_op) = self.last_expiry;
        if expired_at.elapsed() >= self.options.hot_time {
            self.cache.evict(0, flushed, old_op.min(flushed));
            self.last_expiry = (Instant::now(), self.last_op);
        }
    }

    /// Writes to the journal on this thread if that cannot take long, and returns whether the
    /// writes are safe. Otherwise the error has the writes, for the journal's thread.
    fn try_persist_inline(&self, ops: Vec<StorageOp>, sync: bool) -> Result<bool, Vec<StorageOp>> {
        let must_wait =
            sync || self.options.durability == Durability::Sync || self.shared.has_injected_delay();
        if must_wait
            || self.shared.has_failed()
            || self.shared.pending_groups.load(Ordering::Acquire) > 0
            || ops.iter().map(op_batch_size).sum::<u64>() > INLINE_BYTES
        {
            return Err(ops);
        }

        let Some(mut journal) = self.journal.try_lock() else { return Err(ops) };
        if journal.unflushed_bytes() > INLINE_BACKLOG_BYTES {
            return Err(ops);
        }

        let was_empty_or_synced = journal.is_empty_or_synced();
        let written = journal.append(ops, FsyncScope::Nothing, &self.options, &self.shared);
        let is_flush_due = journal.unflushed_bytes() >= self.options.backlog_bytes;
        drop(journal);
        match written {
            Ok(()) => {
                // In both cases a flush may be due earlier than the journal's thread has
                // planned.
                if was_empty_or_synced || is_flush_due {
                    drop(self.jobs.send(JournalJob::Wake));
                }
                Ok(true)
            }
            Err(error) => {
                self.shared.mark_failed(&format!("journal: {error}"), &self.notify);
                Ok(false)
            }
        }
    }

    /// Syncs everything written so far on this thread. Only before the first
    /// [`DiskStore::persist`].
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn sync_at_start(&mut self) -> Result<(), StoreError> {
        let ops = std::mem::take(&mut self.unpersisted);
        let written =
            self.journal.lock().append(ops, FsyncScope::Votes, &self.options, &self.shared);
        drop(self.jobs.send(JournalJob::Wake));
        written.map_err(|error| StoreError::Io { path: self.directory.clone(), error })
    }

    /// A new log directory has lost nothing: it counts as cleanly closed.
    pub(crate) fn assume_clean_shutdown(&mut self) {
        self.was_clean = true;
    }

    /// Closes the store: everything is flushed to the database, or synced in the journal if it is
    /// much, and the store is marked as clean.
    ///
    /// # Errors
    /// If the disk has failed; the store is as after a crash then.
    pub(crate) fn close(mut self) -> Result<(), StoreError> {
        self.shared.begin_close();
        drop(self.jobs.send(JournalJob::Stop { orderly: true }));
        self.join_threads();
        if let Some(reason) = self.shared.failure_reason() {
            return Err(StoreError::Failed { reason });
        }
        recovery::write_clean_marker(&self.directory, self.last_op)
            .map_err(|error| StoreError::Io { path: self.directory.clone(), error })
    }

    /// Ends at once and leaves the files as the end of the process, or a power loss, would have
    /// left them. Returns the remaining logs.
    ///
    /// # Errors
    /// If the files cannot be truncated.
    pub(crate) fn crash(mut self, kind: CrashKind) -> Result<Vec<StoreLogSummary>, StoreError> {
        self.shared.simulate_kill();
        drop(self.jobs.send(JournalJob::Stop { orderly: false }));
        self.join_threads();

        let left = match kind {
            CrashKind::Kill => self.shared.journaled_op.load(Ordering::Acquire),
            CrashKind::PowerLoss => {
                let failed = |error| StoreError::Io { path: self.directory.clone(), error };
                let mut flushing = self.shared.flushing.lock();
                let mut journal = self.journal.lock();
                let synced = self.shared.synced_op.load(Ordering::Acquire);
                // Writes before synced votes count as written by the operating system in time.
                let segments = flushing.iter_mut().chain(journal.segments_mut());
                let unsynced: Vec<_> =
                    segments.filter(|segment| segment.next_op_number() > synced + 1).collect();
                // The newest first, so that a kill meanwhile leaves no gap.
                for segment in unsynced.into_iter().rev() {
                    segment.simulate_power_loss().map_err(failed)?;
                }
                synced
            }
        };
        Ok(self.cache.log_summaries_at_op(left))
    }

    fn join_threads(&mut self) {
        for thread in self.threads.drain(..) {
            // A panic was already reported; the store is as after a crash.
            drop(thread.join());
        }
    }

    /// The end offset that survives a power loss.
    pub(crate) fn synced_end_offset(&self, log: LogId) -> Option<i64> {
        Some(self.cache.log(log)?.end_offset_at_op(self.shared.synced_op.load(Ordering::Acquire)))
    }

    /// Faults and metrics, for other threads than the broker's.
    pub(crate) fn fault_control(&self) -> DiskFaultControl {
        DiskFaultControl {
            shared: Arc::clone(&self.shared),
            tables: Arc::clone(&self.database),
            jobs: self.jobs.clone(),
        }
    }

    /// Whether clients may write: they wait earlier than followers, whose records some leader has
    /// already accepted. They do not wait for a full disk, because they get an error.
    pub(crate) fn has_client_write_capacity(&self) -> bool {
        let capacity = self.unflushed_limit_bytes();
        self.shared.disk_space.is_full()
            || (self.has_capacity_under(capacity - (capacity / 8 * 3).min(FOLLOWER_RESERVE_BYTES))
                && self.are_syncs_keeping_up()
                && self.has_disk_space())
    }

    fn has_disk_space(&self) -> bool {
        let queued = || {
            self.written_bytes.saturating_sub(self.shared.journaled_bytes.load(Ordering::SeqCst))
        };
        self.shared.disk_space.fits_batches(queued)
    }

    fn are_syncs_keeping_up(&self) -> bool {
        let keep_up =
            || self.shared.unsynced_bytes.load(Ordering::SeqCst) < self.options.unsynced_bytes;
        if keep_up() {
            return true;
        }
        self.shared.awaits_capacity.store(true, Ordering::SeqCst);
        // A sync may have ended before that.
        keep_up()
    }

    fn unflushed_limit_bytes(&self) -> u64 {
        self.options.max_unflushed_bytes.min(self.shared.capacity_bytes.load(Ordering::Acquire))
    }

    fn has_capacity_under(&self, limit: u64) -> bool {
        if self.unflushed_bytes() < limit {
            return true;
        }
        let was_waiting = self.shared.awaits_capacity.swap(true, Ordering::SeqCst);
        if !self.shared.flush_requested.swap(true, Ordering::AcqRel) || !was_waiting {
            drop(self.jobs.send(JournalJob::Wake));
        }
        // A flush may have ended before `awaits_capacity` was set.
        self.unflushed_bytes() < limit
    }

    fn unflushed_bytes(&self) -> u64 {
        self.written_bytes.saturating_sub(self.shared.flushed_bytes.load(Ordering::Acquire))
    }

    /// Adds the batches of a log that end within an offset range and are not in memory, as
    /// [`LogDatabase::read`] does.
    fn read_uncached(
        &self,
        log: LogId,
        cached: &InMemoryLogTail,
        range: &Range<i64>,
        limit: ReadLimit,
        into: &mut Vec<Batch>,
    ) -> Result<bool, DatabaseError> {
        let flushed = range.start..range.end.min(cached.cold_end);
        if !flushed.is_empty() && !self.database.read(log, flushed, limit, into)? {
            return Ok(false);
        }

        let mut taken: usize = into.iter().map(Batch::size).sum();
        for spilled in cached.evicted_batches_in(range) {
            let size = usize::try_from(spilled.size).expect("a size in memory");
            taken = taken.saturating_add(size);
            if (taken > limit.max_bytes && !into.is_empty()) || limit.is_out_of_time(into) {
                return Ok(false);
            }
            match self
                .shared
                .locations
                .read_payload(spilled.op, size)
                .map_err(io_to_database_error)?
            {
                Some(bytes) => into.push(parse_evicted_batch(spilled, &bytes)?),
                // It was flushed meanwhile.
                None => drop(self.database.read(
                    log,
                    evicted_batch_offsets(spilled),
                    ReadLimit::NONE,
                    into,
                )?),
            }
        }
        Ok(true)
    }

    /// Visits the headers of the batches of a log that end within an offset range and are not in
    /// memory.
    fn scan_uncached_headers(
        &self,
        log: LogId,
        cached: &InMemoryLogTail,
        range: &Range<i64>,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, DatabaseError> {
        let flushed = range.start..range.end.min(cached.cold_end);
        if !flushed.is_empty() && self.database.scan_headers(log, flushed, visit)?.is_break() {
            return Ok(ControlFlow::Break(()));
        }

        for spilled in cached.evicted_batches_in(range) {
            let broke = match self
                .shared
                .locations
                .read_payload(spilled.op, HEADER_SIZE)
                .map_err(io_to_database_error)?
            {
                Some(bytes) => {
                    let header =
                        BatchHeader::parse(bytes.first_chunk().expect("as long as a header"));
                    if header.base_offset != spilled.base_offset
                        || header.next_offset() != spilled.next_offset
                    {
                        return Err(DatabaseError::Hole(evicted_batch_offsets(spilled)));
                    }
                    visit(&header)
                }
                None => self.database.scan_headers(log, evicted_batch_offsets(spilled), visit)?,
            };
            if broke.is_break() {
                return Ok(broke);
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

/// Starts a thread of the store. If it panics, the store counts as failed.
fn spawn_store_thread(
    name: &'static str,
    body: Box<dyn FnOnce() + Send>,
    shared: &Arc<DiskStoreShared>,
    notify: &StoreEventCallback,
    jobs: &Sender<JournalJob>,
) -> std::io::Result<JoinHandle<()>> {
    let shared = Arc::clone(shared);
    let notify = Arc::clone(notify);
    let jobs = jobs.clone();
    std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(body)) {
            shared.mark_failed(&format!("{name}: {}", panic_message(panic.as_ref())), &notify);
            // This ends the wait for a flush.
            drop(jobs.send(JournalJob::Flushed(Vec::new())));
        }
    })
}

impl Drop for DiskStore {
    /// As the end of the process: what is journaled stays, nothing more is written.
    fn drop(&mut self) {
        if !self.threads.is_empty() {
            self.shared.simulate_kill();
            drop(self.jobs.send(JournalJob::Stop { orderly: false }));
            self.join_threads();
        }
    }
}

impl DiskStore {
    fn read_batches(
        &self,
        log: LogId,
        from: i64,
        limit: ReadLimit,
    ) -> Result<Vec<Batch>, LogReadError> {
        let found = self.cache.log(log).ok_or_else(|| unknown_log_error(log))?;
        let max_bytes = limit.max_bytes;
        let from = from.max(found.bounds.start);
        let mut batches = Vec::new();

        if found.has_uncached_from(from) {
            self.shared
                .check_read_fault()
                .map_err(|error| LogReadError::disk_failure(log, error.to_string()))?;
            for piece in found.overlay.read_sources_within(from..found.hot_start) {
                let complete = match piece {
                    LogReadSource::Cold(range) => {
                        self.read_uncached(log, found, &range, limit, &mut batches)
                    }
                    LogReadSource::Overlay(run) => {
                        Ok(collect_within_max_bytes(run.iter(), max_bytes, &mut batches))
                    }
                };
                if !complete.map_err(|error| to_log_read_error(log, &error))? {
                    return Ok(batches);
                }
            }
        }

        let cached = found.cached_batches_from(from);
        let Some(corrupted) = self.shared.corrupted.first_from(log, found, from) else {
            collect_within_max_bytes(cached, max_bytes, &mut batches);
            return Ok(batches);
        };

        // A read ends before a damaged batch, and the next one finds it in the database.
        let intact = cached.take_while(|batch| batch.header.base_offset < corrupted.start);
        collect_within_max_bytes(intact, max_bytes, &mut batches);
        if batches.is_empty() {
            let read = self.database.read(log, corrupted, limit, &mut batches);
            read.map_err(|error| to_log_read_error(log, &error))?;
        }
        Ok(batches)
    }
}

impl LogReader for DiskStore {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.cache.log_summaries()
    }

    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, LogReadError> {
        let mut unlimited = Duration::MAX;
        self.read_timed(log, from, max_bytes, &mut unlimited)
    }

    fn read_timed(
        &self,
        log: LogId,
        from: i64,
        max_bytes: usize,
        time_left: &mut Duration,
    ) -> Result<Vec<Batch>, LogReadError> {
        // Batches in memory take no time that counts, so their reads need no clock.
        let is_cold = self.cache.log(log).is_some_and(|found| found.has_uncached_from(from));
        let started_at = is_cold.then(Instant::now);
        let deadline = started_at.and_then(|at| at.checked_add(*time_left));

        let batches = self.read_batches(log, from, ReadLimit { max_bytes, deadline })?;
        if let Some(started_at) = started_at {
            *time_left = time_left.saturating_sub(started_at.elapsed());
        }

        let counter =
            if is_cold { &self.options.cold_read_bytes } else { &self.shared.hot_read_bytes };
        counter.fetch_add(batches.iter().map(batch_size).sum(), Ordering::Relaxed);
        Ok(batches)
    }

    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError> {
        let found = self.cache.log(log).ok_or_else(|| unknown_log_error(log))?;
        let from = from.max(found.bounds.start);

        if found.has_uncached_from(from) {
            self.shared
                .check_read_fault()
                .map_err(|error| LogReadError::disk_failure(log, error.to_string()))?;
            for piece in found.overlay.read_sources_within(from..found.hot_start) {
                let broke = match piece {
                    LogReadSource::Cold(range) => {
                        self.scan_uncached_headers(log, found, &range, visit)
                    }
                    LogReadSource::Overlay(run) => Ok(visit_headers(run.iter(), visit)),
                };
                if broke.map_err(|error| to_log_read_error(log, &error))?.is_break() {
                    return Ok(());
                }
            }
        }

        let _ = visit_headers(found.cached_batches_from(from), visit);
        Ok(())
    }

    fn meta_value(&self, key: &str) -> Option<Bytes> {
        self.cache.meta(key)
    }

    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        self.cache.meta_keys_with_prefix(prefix)
    }

    fn has_write_capacity(&self) -> bool {
        self.has_capacity_under(self.unflushed_limit_bytes()) && self.has_disk_space()
    }

    fn is_disk_full(&self, _: LogId) -> bool {
        self.shared.disk_space.is_full()
    }

    fn was_closed_cleanly(&self) -> bool {
        self.was_clean
    }
}

impl DiskStore {
    /// Whether a write that is not applied yet deletes at least half of a log's offsets.
    fn deletes_most_of_a_log(&self, op: &StorageOp) -> bool {
        match op {
            StorageOp::DeleteLog { .. } => true,
            StorageOp::Trim { log, start_offset } => self.cache.log(*log).is_some_and(|cached| {
                *start_offset >= cached.bounds.start.midpoint(cached.bounds.end)
            }),
            _ => false,
        }
    }
}

impl LogStore for DiskStore {
    fn write(&mut self, op: StorageOp) {
        self.last_op += 1;
        self.written_bytes += op_batch_size(&op);
        if self.deletes_most_of_a_log(&op) {
            self.shared.start_offsets.record_large_deletion(self.last_op);
        }

        self.cache.apply(&op, self.last_op);
        if let Some(log) = op.log_id() {
            self.shared.start_offsets.record_write(&op, self.last_op, self.cache.log(log));
        }
        self.unpersisted.push(op);
    }
}

fn evicted_batch_offsets(spilled: &JournalOnlyBatch) -> Range<i64> {
    spilled.base_offset..spilled.next_offset
}

/// The batch at a place in the journal, if it is the expected one.
fn parse_evicted_batch(spilled: &JournalOnlyBatch, bytes: &Bytes) -> Result<Batch, DatabaseError> {
    let batch = Batch::parse(bytes, 0).ok().filter(|batch| {
        batch.header.base_offset == spilled.base_offset
            && batch.size() == bytes.len()
            && batch.crc_is_valid()
    });
    batch.ok_or_else(|| DatabaseError::Hole(evicted_batch_offsets(spilled)))
}

fn io_to_database_error(error: io::Error) -> DatabaseError {
    DatabaseError::Redb(redb::Error::Io(error))
}

fn to_log_read_error(log: LogId, error: &DatabaseError) -> LogReadError {
    let damaged = match error {
        DatabaseError::Hole(offsets) => Some(offsets.clone()),
        DatabaseError::Redb(_) | DatabaseError::Damaged(_) => None,
    };
    LogReadError { log, reason: error.to_string(), damaged }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StorageThreadEvent;
    use kafkarium_protocol::ids::{PartitionId, TopicId};
    use kafkarium_protocol::records::BatchBuilder;
    use parking_lot::Mutex;
    use std::assert_matches;
    use std::sync::mpsc::channel;

    fn open(directory: &Path) -> (DiskStore, std::sync::mpsc::Receiver<StorageThreadEvent>) {
        let (sender, events) = channel();
        let options = StoreOptions {
            hot_bytes: 0,
            flush_bytes: 1,
            backlog_bytes: u64::MAX,
            flush_interval: Duration::from_hours(1),
            ..StoreOptions::default()
        };
        let sender = Mutex::new(sender);
        let notify = Arc::new(move |note| drop(sender.lock().send(note)));
        (DiskStore::open(directory, options, notify).expect("opens"), events)
    }

    #[test]
    fn cold_reads_count_as_load() {
        let directory = tempfile::tempdir().expect("a folder");
        let (mut store, events) = open(directory.path());
        let log = LogId(0);
        let partition = PartitionId::new(TopicId::METADATA, 0);
        store.write(StorageOp::CreateLog { log, partition, topic: "orders".to_owned() });
        for seq in 1..=3 {
            let mut batch =
                BatchBuilder::new().with_keyless_record(1, &[7; 1_000]).build().expect("a batch");
            batch.header.base_offset = i64::try_from(seq).expect("small") - 1;
            store.write(StorageOp::Append { log, batch });
            if !store.persist(seq, false) {
                events.recv_timeout(Duration::from_secs(30)).expect("persisted");
            }
        }
        let read = store.read(log, 0, 1).expect("readable");
        assert_eq!(read.len(), 1);
        assert_eq!(store.options.cold_read_bytes.load(Ordering::Relaxed), batch_size(&read[0]));
    }

    #[test]
    fn a_cold_read_without_time_left_returns_its_first_batch() {
        let directory = tempfile::tempdir().expect("a folder");
        let (mut store, _events) = open(directory.path());
        let log = LogId(0);
        let partition = PartitionId::new(TopicId::METADATA, 0);
        store.write(StorageOp::CreateLog { log, partition, topic: "orders".to_owned() });
        for offset in 0..8 {
            let builder = BatchBuilder::new().with_base_offset(offset);
            let batch = builder.with_keyless_record(1, &[7; 100_000]).build().expect("a batch");
            store.write(StorageOp::Append { log, batch });
        }
        store.persist(1, false);
        store.close().expect("closes");

        let (store, _events) = open(directory.path());
        let read = |mut time_left| {
            let batches = store.read_timed(log, 2, usize::MAX, &mut time_left).expect("readable");
            (batches[0].header.base_offset, batches.len(), time_left)
        };
        assert_eq!(read(Duration::ZERO), (2, 1, Duration::ZERO));

        let hour = Duration::from_hours(1);
        assert_matches!(read(hour), (2, 6, time_left) if time_left < hour);
    }

    #[test]
    fn old_batches_leave_the_memory_once_they_are_flushed_and_stay_readable() {
        let directory = tempfile::tempdir().expect("a folder");
        let (mut store, _events) = open(directory.path());
        store.options.hot_bytes = u64::MAX;
        store.options.hot_time = Duration::ZERO;
        let log = LogId(0);
        let partition = PartitionId::new(TopicId::METADATA, 0);
        store.write(StorageOp::CreateLog { log, partition, topic: "orders".to_owned() });
        let batch = BatchBuilder::new().with_keyless_record(1, b"v").build().expect("a batch");
        store.write(StorageOp::Append { log, batch: batch.clone() });

        store.evict_old_batches(0);
        store.evict_old_batches(0);
        assert_eq!(store.cache.cached_bytes(), batch_size(&batch), "it is not flushed");

        store.shared.flush_requested.store(true, Ordering::Release);
        store.persist(1, false);
        drop(store.jobs.send(JournalJob::Wake));
        let deadline = Instant::now() + Duration::from_secs(60);
        while store.shared.flushed_op.load(Ordering::Acquire) < store.last_op {
            assert!(Instant::now() < deadline, "no flush");
            std::thread::yield_now();
        }
        store.persist(2, false);
        assert_eq!(store.cache.cached_bytes(), 0);
        assert_eq!(store.read(log, 0, usize::MAX).expect("readable"), [batch]);
    }

    #[test]
    fn an_empty_persist_leaves_nothing_to_flush() {
        let directory = tempfile::tempdir().expect("a folder");
        let (mut store, events) = open(directory.path());
        for (seq, sync) in [(1, false), (2, true)] {
            if !store.persist(seq, sync) {
                assert_eq!(
                    events.recv_timeout(Duration::from_secs(30)),
                    Ok(StorageThreadEvent::Persisted { seq })
                );
            }
            assert!(
                store.journal.lock().is_empty(),
                "a segment without writes would hide those of the next"
            );
        }
    }
}
