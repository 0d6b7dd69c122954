//! The threads of a broker's store: one writes and syncs the journal in groups, one flushes to the database at the same
//! time. The broker's own thread makes small writes to an idle journal, which saves two thread switches for a single
//! record.
//!
//! Invariants: writes reach the journal in the order of their numbers. A segment is removed only when everything in it
//! is in the database. After an error no write is journaled, flushed or acknowledged.
//!
//! Not here: when a flush is due (`backlog.rs`), recovery (`recovery.rs`), reads (`disk.rs`).

use crate::backlog::{FlushThreadTask, FsyncScope, WriteAheadJournal};
use crate::faults::DiskStoreShared;
use crate::flush::{StorageFlushChanges, StoredLogMetadata};
use crate::full_segment::{JournalFlushBatch, JournalSegmentOpsSource, op_batch_size};
use crate::journal::JournalSegment;
use crate::redb::LogDatabase;
use crate::{Durability, StorageThreadEvent, StoreEventCallback, StoreOptions, WriteSeq, files, lock_unpoisoned};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::ids::LogId;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::time::Instant;

/// Groups are gathered into one write up to this size.
const GROUP_BYTES: u64 = 1024 * 1024;
/// A stop flushes waiting writes only up to this part of a usual flush, so that it takes well below a second.
const STOP_FLUSH_DIVISOR: u64 = 2;

/// The jobs of the journal's thread.
#[derive(Debug)]
pub enum JournalJob {
    /// Make writes safe, and report it.
    Group {
        /// The writes.
        ops: Vec<StorageOp>,
        /// The number to report.
        seq: u64,
        /// Whether they have to be synced.
        sync: bool,
    },
    /// The broker's thread has written to an idle journal: the time until the next flush begins.
    Wake,
    /// A flush has ended; its segments are free.
    Flushed(Vec<JournalSegment>),
    /// The full segment that begins with this write is synced.
    Synced(WriteSeq),
    /// Spare files are deleted.
    Removed,
    /// Flip a byte of the last record.
    CorruptTail,
    /// Stop: after everything is flushed, or synced in the journal, or at once.
    Stop {
        /// Whether to flush or sync first.
        orderly: bool,
    },
}

/// The journal's thread.
pub struct JournalThread {
    pub jobs: Receiver<JournalJob>,
    /// To the flush's thread.
    pub tasks: Sender<FlushThreadTask>,
    /// The journal, which the broker's thread may use too while this one has nothing to do.
    pub journal: Arc<Mutex<WriteAheadJournal>>,
    /// What both threads and the store share.
    pub shared: Arc<DiskStoreShared>,
    pub options: StoreOptions,
    /// Receives the store's events.
    pub notify: StoreEventCallback,
    /// When the flush's thread began its task, if it has one.
    pub busy_since: Option<Instant>,
}

impl JournalThread {
    /// Runs until [`JournalJob::Stop`].
    pub fn run(mut self) {
        loop {
            let job = match self.next_deadline() {
                None => self.jobs.recv().map_err(|_| RecvTimeoutError::Disconnected),
                Some(at) => self.jobs.recv_timeout(at.saturating_duration_since(Instant::now())),
            };
            let continues = match job {
                Ok(JournalJob::Group { ops, seq, sync }) => self.append_queued_ops(ops, seq, sync),
                Ok(job) => self.handle_job(job),
                Err(RecvTimeoutError::Timeout) => true,
                Err(RecvTimeoutError::Disconnected) => false,
            };
            if !continues {
                return;
            }
            self.start_due_task();
        }
    }

    /// When the next flush is due by age, unless one is in progress (its end will wake this thread).
    fn next_deadline(&self) -> Option<Instant> {
        if self.busy_since.is_some() || self.shared.has_failed() {
            return None;
        }
        self.lock_journal().next_task_at(&self.options, &self.shared, Instant::now())
    }

    fn lock_journal(&self) -> std::sync::MutexGuard<'_, WriteAheadJournal> {
        lock_unpoisoned(&self.journal)
    }

    fn fsync_policy(&self, is_requested: bool) -> FsyncScope {
        match self.options.durability {
            Durability::Sync => FsyncScope::Everything,
            _ if is_requested => FsyncScope::Votes,
            _ => FsyncScope::Nothing,
        }
    }

    /// Journals a group and everything that has queued up behind it.
    fn append_queued_ops(&mut self, mut ops: Vec<StorageOp>, mut seq: u64, sync: bool) -> bool {
        let mut sync = self.fsync_policy(sync);
        let mut groups = 1;
        let mut bytes: u64 = ops.iter().map(op_batch_size).sum();
        let mut other = None;
        while bytes < GROUP_BYTES {
            match self.jobs.try_recv() {
                Ok(JournalJob::Group { ops: more, seq: later, sync: wants_sync }) => {
                    bytes += more.iter().map(op_batch_size).sum::<u64>();
                    ops.extend(more);
                    (seq, sync, groups) = (later, sync.max(self.fsync_policy(wants_sync)), groups + 1);
                }
                Ok(job) => {
                    other = Some(job);
                    break;
                }
                Err(_) => break,
            }
        }
        if !self.shared.has_failed() && !self.shared.is_killed() {
            self.shared.sleep_injected_delay();
            let written = self.lock_journal().append(ops, sync, &self.options, &self.shared);
            match written {
                Ok(()) => {
                    self.shared.pending_groups.fetch_sub(groups, Ordering::AcqRel);
                    if sync != FsyncScope::Nothing {
                        self.shared.notify_capacity_available(&self.notify);
                    }
                    (self.notify)(StorageThreadEvent::Persisted { seq });
                }
                Err(error) => self.mark_disk_failed(&format!("journal: {error}")),
            }
        }
        other.is_none_or(|job| self.handle_job(job))
    }

    fn handle_job(&mut self, job: JournalJob) -> bool {
        match job {
            JournalJob::Group { ops, seq, sync } => return self.append_queued_ops(ops, seq, sync),
            JournalJob::Wake => {}
            JournalJob::Flushed(segments) => {
                let elapsed = self.busy_since.take().map(|since| since.elapsed());
                let mut journal = self.lock_journal();
                journal.record_flush_duration(elapsed.unwrap_or_default());
                journal.recycle_segments(segments, &self.options, &self.shared);
            }
            JournalJob::Synced(first_op) => {
                self.busy_since = None;
                self.lock_journal().mark_synced_through(first_op, &self.shared);
                self.shared.notify_capacity_available(&self.notify);
            }
            JournalJob::Removed => self.busy_since = None,
            JournalJob::CorruptTail => {
                let path = self.lock_journal().newest_record_path();
                drop(crate::faults::corrupt_segment_tail(&path));
            }
            JournalJob::Stop { orderly } => {
                if orderly {
                    self.shut_down();
                }
                return false;
            }
        }
        true
    }

    fn start_due_task(&mut self) {
        if self.busy_since.is_some() || self.shared.has_failed() || self.shared.is_killed() {
            return;
        }
        let due = self.lock_journal().take_due_task(&self.options, &self.shared, Instant::now());
        self.start_task(due);
    }

    fn start_task(&mut self, task: io::Result<Option<FlushThreadTask>>) {
        match task {
            Ok(Some(mut task)) => {
                if let FlushThreadTask::Flush(flush) = &mut task {
                    // A sync finds them there until the flush ends.
                    *lock_unpoisoned(&self.shared.flushing) = std::mem::take(&mut flush.segments);
                }
                self.busy_since = self.tasks.send(task).is_ok().then(Instant::now);
            }
            Ok(None) => {}
            Err(error) => self.mark_disk_failed(&format!("journal: {error}")),
        }
    }

    /// Flushes everything and removes the journal's files. If that takes too long for a stop, syncs the journal, which
    /// the next start replays.
    fn shut_down(&mut self) {
        loop {
            while self.busy_since.is_some() {
                match self.jobs.recv() {
                    Ok(job) => drop(self.handle_job(job)),
                    Err(_) => return,
                }
            }
            if self.shared.has_failed() {
                return;
            }
            let mut journal = self.lock_journal();
            if journal.is_empty() {
                return journal.remove_unused_files();
            }
            if journal.unflushed_bytes() > self.options.flush_bytes / STOP_FLUSH_DIVISOR {
                if let Err(error) = journal.sync(FsyncScope::Everything, &self.shared) {
                    self.mark_disk_failed(&format!("journal: {error}"));
                }
                return journal.remove_unused_files();
            }
            let next = journal.take_next_flush(&self.options, &self.shared);
            drop(journal);
            self.start_task(next.map(|next| next.map(FlushThreadTask::Flush)));
        }
    }

    fn mark_disk_failed(&self, reason: &str) {
        self.shared.mark_failed(reason, &self.notify);
    }
}

pub struct FlushThread {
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
    pub fn run(mut self) {
        while let Ok(task) = self.tasks.recv() {
            self.shared.sleep_injected_delay();
            let job = match task {
                FlushThreadTask::Flush(flush) => self.run_flush(flush),
                FlushThreadTask::Sync { first_op, file, evicts } => match file.sync(evicts) {
                    Ok(()) => JournalJob::Synced(first_op),
                    Err(error) => {
                        self.shared.mark_failed(&format!("journal: {error}"), &self.notify);
                        JournalJob::Flushed(Vec::new())
                    }
                },
                FlushThreadTask::Remove(paths) => {
                    // A file that stays does no harm: the next start removes it.
                    paths.iter().for_each(|path| drop(files::remove_file(path)));
                    JournalJob::Removed
                }
            };
            drop(self.jobs.send(job));
        }
    }

    fn run_flush(&mut self, flush: JournalFlushBatch) -> JournalJob {
        let result = self.commit_writes(flush.writes, flush.last_op);
        let segments = std::mem::take(&mut *lock_unpoisoned(&self.shared.flushing));
        match result {
            Ok(()) => {
                self.shared.on_flushed(flush.last_op, flush.bytes, &self.notify);
                JournalJob::Flushed(segments)
            }
            Err(reason) => {
                // The failed writes are still in their segments, which a power loss can still damage.
                *lock_unpoisoned(&self.shared.flushing) = segments;
                self.shared.mark_failed(&format!("database: {reason}"), &self.notify);
                JournalJob::Flushed(Vec::new())
            }
        }
    }

    fn commit_writes(&mut self, writes: Vec<JournalSegmentOpsSource>, last_op: WriteSeq) -> Result<(), String> {
        self.shared.check_write_fault().map_err(|error| error.to_string())?;
        let flushed = self.shared.flushed_op.load(Ordering::Acquire);
        let (starts, mut ops) = (self.shared.start_offsets.take_for_flush(last_op), Vec::new());
        for of_segment in writes {
            ops.append(&mut of_segment.read_unflushed_ops(flushed, &starts).map_err(|error| error.to_string())?);
        }
        let mut changes = StorageFlushChanges::from_ops(ops, last_op, &self.rows);
        starts.drop_deleted_batches(&mut changes);
        self.database.commit_flush(&changes, &mut self.rows).map_err(|error| error.to_string())
    }
}
