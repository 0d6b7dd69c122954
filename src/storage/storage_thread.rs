//! The thread of a broker's store that writes and syncs the journal in groups, and gives the
//! flush's thread its tasks. The broker's own thread makes small writes to an idle journal, which
//! saves two thread switches for a single record.
//!
//! Invariants: writes reach the journal in the order of their numbers. A segment is removed only
//! when everything in it is in the database. After an error no write to the journal and no flush
//! begins, but one that has begun can end.
//!
//! Not here: when a flush is due (`backlog.rs`), recovery (`recovery/mod.rs`), reads (`disk.rs`).

use crate::backlog::{FlushThreadTask, FsyncScope, WriteAheadJournal};
use crate::faults::DiskStoreShared;
use crate::full_segment::op_batch_size;
use crate::journal::{JournalSegment, SyncedJournalPosition};
use crate::redb::LogDatabase;
use crate::{Durability, StorageThreadEvent, StoreEventCallback, StoreOptions, WriteSeq, reclaim};
use kafkarium_engine::io::StorageOp;
use std::io;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The journal, which the broker's thread and the storage thread share.
///
/// Its lock is the standard library's, which notes a panic. The store counts as failed only after
/// the panic has released the lock, and until then the broker must not take a write for safe.
pub(crate) struct SharedJournal(Mutex<WriteAheadJournal>);

impl SharedJournal {
    pub(crate) fn new(journal: WriteAheadJournal) -> SharedJournal {
        SharedJournal(Mutex::new(journal))
    }

    /// Waits for the journal, also after a panic.
    pub(crate) fn lock(&self) -> MutexGuard<'_, WriteAheadJournal> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The journal, unless another thread has it, or has panicked while it had it.
    pub(crate) fn try_lock(&self) -> Option<MutexGuard<'_, WriteAheadJournal>> {
        self.0.try_lock().ok()
    }
}

/// Groups are gathered into one write up to this size.
const GROUP_BYTES: u64 = 1024 * 1024;
/// A stop flushes waiting writes only up to this part of a usual flush, so that it takes well below
/// a second.
const STOP_FLUSH_DIVISOR: u64 = 2;

/// How often the free space of the disk is measured without writes.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The jobs of the journal's thread.
#[derive(Debug)]
pub(crate) enum JournalJob {
    /// Make writes safe, and report it.
    Group {
        /// The writes.
        ops: Vec<StorageOp>,
        /// The number to report.
        seq: u64,
        /// Whether they have to be synced.
        sync: bool,
    },
    /// The broker's thread has written to an idle journal: the time until the next sync begins.
    Wake,
    /// A flush has ended; its segments are free.
    Flushed(Vec<JournalSegment>),
    /// The segment that begins with this write is synced up to this position.
    Synced(WriteSeq, SyncedJournalPosition),
    /// A flush has found no space on the disk until the store is closed; its segments stay.
    FlushAbandoned,
    /// A task other than a flush has ended.
    TaskEnded,
    /// Flip a byte of the last record.
    CorruptTail,
    /// Stop: after everything is flushed, or synced in the journal, or at once.
    Stop {
        /// Whether to flush or sync first.
        orderly: bool,
    },
}

/// The journal's thread.
pub(crate) struct JournalThread {
    pub jobs: Receiver<JournalJob>,
    /// To the flush's thread.
    pub tasks: Sender<FlushThreadTask>,
    /// The journal, which the broker's thread may use too while this one has nothing to do.
    pub journal: Arc<SharedJournal>,
    /// What both threads and the store share.
    pub shared: Arc<DiskStoreShared>,
    pub options: StoreOptions,
    /// Receives the store's events.
    pub notify: StoreEventCallback,
    pub database: Arc<LogDatabase>,
    pub progress: JournalThreadProgress,
}

/// What the journal's thread has begun, and what it does later.
#[derive(Debug)]
pub(crate) struct JournalThreadProgress {
    /// When the flush's thread began its task, if it has one.
    busy_since: Option<Instant>,
    is_flush_abandoned: bool,
    check_disk_at: Instant,
    /// Whether the last event reported a full disk.
    is_reported_full: bool,
    /// Since when the database has space to return.
    unused_since: Option<Instant>,
}

impl JournalThreadProgress {
    pub(crate) fn new() -> JournalThreadProgress {
        JournalThreadProgress {
            busy_since: None,
            is_flush_abandoned: false,
            check_disk_at: Instant::now(),
            is_reported_full: false,
            unused_since: None,
        }
    }
}

impl JournalThread {
    /// Runs until [`JournalJob::Stop`].
    pub(crate) fn run(mut self) {
        loop {
            let job = self
                .jobs
                .recv_timeout(self.next_deadline().saturating_duration_since(Instant::now()));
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
            self.check_disk();
        }
    }

    /// When the next task is due. The end of one that is in progress wakes this thread.
    fn next_deadline(&self) -> Instant {
        let task = self
            .can_start_task()
            .then(|| self.journal.lock().next_task_at(&self.options, &self.shared, Instant::now()));
        task.flatten().map_or(self.progress.check_disk_at, |at| at.min(self.progress.check_disk_at))
    }

    /// Reports changes of the disk's space, and does the regular work on it.
    fn check_disk(&mut self) {
        let now = Instant::now();
        if now >= self.progress.check_disk_at {
            self.progress.check_disk_at = now + DISK_CHECK_INTERVAL;
            self.shared.disk_space.measure();
            self.options
                .data_folder
                .iter()
                .for_each(|folder| self.shared.disk_space.keep_reserve_file(folder));
            if self.shared.is_flush_blocked.load(Ordering::Acquire) {
                self.sync_everything();
            }
            self.start_due_reclaim(now);
        }

        let is_full = self.shared.disk_space.is_full();
        let has_changed =
            std::mem::replace(&mut self.progress.is_reported_full, is_full) != is_full;
        if has_changed {
            (self.notify)(StorageThreadEvent::DiskSpaceChanged);
        }
        // Clients that wait get their error as soon as the disk is full.
        if self.shared.disk_space.take_awaited() || has_changed {
            (self.notify)(StorageThreadEvent::HasCapacity);
        }
    }

    fn start_due_reclaim(&mut self, now: Instant) {
        if !reclaim::is_worthwhile(&self.database, &self.shared) {
            self.progress.unused_since = None;
            return;
        }
        // Further deletions may follow, or a load that needs the space.
        let delay = if self.shared.disk_space.is_full() {
            Duration::ZERO
        } else {
            self.options.busy_interval / 2
        };
        if now >= *self.progress.unused_since.get_or_insert(now) + delay && self.can_start_task() {
            self.start_task(Ok(Some(FlushThreadTask::Reclaim)));
        }
    }

    fn sync_everything(&self) {
        if self.shared.has_failed() || self.shared.is_killed() {
            return;
        }
        let synced = self.journal.lock().sync(FsyncScope::Everything, &self.shared);
        match synced {
            Ok(()) => self.shared.notify_capacity_available(&self.notify),
            Err(error) => self.mark_disk_failed(&format!("journal: {error}")),
        }
    }

    fn fsync_policy(&self, is_requested: bool) -> FsyncScope {
        match self.options.durability {
            Durability::Sync => FsyncScope::Everything,
            _ if is_requested => FsyncScope::Votes,
            _ => FsyncScope::Nothing,
        }
    }

    /// Journals a group of writes together with the groups queued behind it, and reports them as
    /// persisted. A job of another kind ends the gathering and runs afterwards. Returns false if
    /// the thread has to end.
    fn append_queued_ops(&mut self, mut ops: Vec<StorageOp>, mut seq: u64, sync: bool) -> bool {
        let mut sync = self.fsync_policy(sync);
        let mut groups = 1;
        let mut bytes: u64 = ops.iter().map(op_batch_size).sum();
        let mut next_job = None;
        while bytes < GROUP_BYTES {
            match self.jobs.try_recv() {
                Ok(JournalJob::Group { ops: more, seq: later, sync: wants_sync }) => {
                    bytes += more.iter().map(op_batch_size).sum::<u64>();
                    ops.extend(more);
                    seq = later;
                    sync = sync.max(self.fsync_policy(wants_sync));
                    groups += 1;
                }
                Ok(job) => {
                    next_job = Some(job);
                    break;
                }
                Err(_) => break,
            }
        }

        if !self.shared.has_failed() && !self.shared.is_killed() {
            self.shared.sleep_injected_delay();
            let started = Instant::now();
            let written = self.journal.lock().append(ops, sync, &self.options, &self.shared);
            match written {
                Ok(()) => {
                    self.shared.pending_groups.fetch_sub(groups, Ordering::AcqRel);
                    if sync != FsyncScope::Nothing {
                        let elapsed_ms =
                            started.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
                        self.shared.last_sync_ms.store(elapsed_ms, Ordering::Relaxed);
                        self.shared.notify_capacity_available(&self.notify);
                    }
                    (self.notify)(StorageThreadEvent::Persisted { seq });
                }
                Err(error) => self.mark_disk_failed(&format!("journal: {error}")),
            }
        }

        next_job.is_none_or(|job| self.handle_job(job))
    }

    /// Runs a job of the storage thread. Returns false if the thread has to end.
    fn handle_job(&mut self, job: JournalJob) -> bool {
        match job {
            JournalJob::Group { ops, seq, sync } => return self.append_queued_ops(ops, seq, sync),
            JournalJob::Wake => {}
            JournalJob::Flushed(segments) => {
                let elapsed = self.progress.busy_since.take().map(|since| since.elapsed());
                let mut journal = self.journal.lock();
                journal.record_flush_duration(elapsed.unwrap_or_default());
                journal.recycle_segments(segments, &self.options, &self.shared);
            }
            JournalJob::Synced(first_op, end) => {
                self.journal.lock().mark_synced_through(first_op, end, &self.shared);
                self.shared.notify_capacity_available(&self.notify);
            }
            JournalJob::FlushAbandoned => {
                self.progress.busy_since = None;
                self.progress.is_flush_abandoned = true;
            }
            JournalJob::TaskEnded => self.progress.busy_since = None,
            JournalJob::CorruptTail => {
                let path = self.journal.lock().newest_record_path();
                drop(crate::journal::corrupt_segment_tail(&path));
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

    fn can_start_task(&self) -> bool {
        self.progress.busy_since.is_none()
            && !self.shared.has_failed()
            && !self.shared.is_stopping()
    }

    fn start_due_task(&mut self) {
        if !self.can_start_task() {
            return;
        }
        let due = self.journal.lock().take_due_task(&self.options, &self.shared, Instant::now());
        self.start_task(due);
    }

    fn start_task(&mut self, task: io::Result<Option<FlushThreadTask>>) {
        match task {
            Ok(Some(mut task)) => {
                if let FlushThreadTask::Flush(flush) = &mut task {
                    // A sync finds them there until the flush ends.
                    *self.shared.flushing.lock() = std::mem::take(&mut flush.segments);
                }
                self.progress.busy_since = self.tasks.send(task).is_ok().then(Instant::now);
            }
            Ok(None) => {}
            Err(error) => self.mark_disk_failed(&format!("journal: {error}")),
        }
    }

    /// Flushes everything and removes the journal's files. If that takes too long for a stop, syncs
    /// the journal, which the next start replays.
    fn shut_down(&mut self) {
        loop {
            while self.progress.busy_since.is_some() {
                match self.jobs.recv() {
                    Ok(job) => drop(self.handle_job(job)),
                    Err(_) => return,
                }
            }
            if self.shared.has_failed() {
                return;
            }

            let mut journal = self.journal.lock();
            if self.progress.is_flush_abandoned
                || journal.unflushed_bytes() > self.options.flush_bytes / STOP_FLUSH_DIVISOR
            {
                if let Err(error) = journal.sync(FsyncScope::Everything, &self.shared) {
                    self.mark_disk_failed(&format!("journal: {error}"));
                }
                journal.remove_unused_files();
                return;
            }
            if journal.is_empty() {
                journal.remove_unused_files();
                return;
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
