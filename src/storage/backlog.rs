//! The journal's files, and the writes in them that are not in the database yet.
//!
//! Writes are collected in segments of the size of one flush. Clients come first: a load is
//! acknowledged at the speed of the journal, and flushes get the time that it leaves
//! (`load_meter.rs`). Under peak load full segments wait until its end, or until the journal is
//! full. Meanwhile they are synced one at a time, and clients wait if that falls behind.
//!
//! Under a light load the current segment is synced each second, and flushed only after half a
//! minute: a commit of the database writes hundreds of kilobytes, however few records it has.
//!
//! Segments whose batches are mostly deleted are flushed at once, because that costs little and
//! frees their files: overwriting a file takes less than half the time of filling a new one. In a
//! long load synced segments leave the page cache, whose memory the next ones reuse.
//!
//! Invariants: the flush's thread flushes and syncs segments in the order of their writes. A sync
//! that is due waits for one flush at most, however many segments wait for theirs. A sync for votes
//! and metadata covers all of them, in any segment, and waits only for the records around them.
//!
//! Not here: the threads (`storage_thread.rs`), and reading segments back (`full_segment.rs`).

use crate::faults::DiskStoreShared;
use crate::files::DataFile;
use crate::full_segment::{
    JournalFlushBatch, JournalSegmentOpsSource, SealedJournalSegment, op_batch_size,
};
use crate::journal::{
    GROWTH_BYTES, JournalEncoder, JournalSegment, JournalSegmentFile, SyncedJournalPosition,
};
use crate::load_meter::{ClientLoadLevel, LOAD_WINDOW, StorageLoadMeter};
use crate::{StoreOptions, WriteSeq, files};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::ids::LogId;
use std::collections::{HashMap, VecDeque};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Small spare files that a broker keeps for reuse without a load.
const SPARE_SEGMENTS: usize = 3;
/// Writes that are synced in the journal wait this many times longer for their flush, because their
/// durability does not depend on it.
const SYNCED_FLUSH_FACTOR: u32 = 30;
/// A load is light while less than a segment divided by this waits for a flush. With the default
/// size, the broker's thread then still writes to the journal itself, and a stop flushes it all.
const LIGHT_LOAD_DIVISOR: u64 = 6;
/// Spare files can use the free bytes of the disk, which all brokers share, divided by this.
const SPARE_DISK_DIVISOR: u64 = 16;
/// The number of waiting segments that stay open for readers. A reader opens others itself.
const OPEN_SEGMENTS: usize = 48;
/// The most segments in one flush.
const FLUSH_SEGMENTS: usize = 32;

/// What has to be synced before a write counts as safe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FsyncScope {
    /// Nothing: the operating system has it.
    Nothing,
    /// All votes and metadata up to here.
    Votes,
    /// Everything up to here.
    Everything,
}

/// A task that follows writes to the journal.
#[derive(Debug)]
pub(crate) enum FlushThreadTask {
    /// Write to the database.
    Flush(JournalFlushBatch),
    /// Sync segments, in this order.
    Sync(Vec<SegmentSync>),
    /// Delete spare files.
    Remove(Vec<PathBuf>),
    /// Return the database's unused space to the file system.
    Reclaim,
}

/// The sync of one segment.
#[derive(Debug)]
pub(crate) struct SegmentSync {
    /// The number of its first write.
    pub first_op: WriteSeq,
    /// The end of its writes so far.
    pub end: SyncedJournalPosition,
    pub file: Arc<JournalSegmentFile>,
    /// Whether it leaves the page cache afterwards.
    pub evicts: bool,
}

impl SegmentSync {
    fn new(segment: &JournalSegment, evicts: bool) -> SegmentSync {
        SegmentSync {
            first_op: segment.first_op_number(),
            end: segment.end_position(),
            file: Arc::clone(segment.file()),
            evicts,
        }
    }
}

/// The kind of the task that is due next.
enum FlushThreadTaskKind {
    Flush,
    Sync,
    Remove,
    /// No task, but the load has to be checked again.
    Nothing,
}

/// A broker's write-ahead journal: the current segment, the full segments that wait for a flush,
/// and spare files.
#[derive(Debug)]
pub(crate) struct WriteAheadJournal {
    directory: PathBuf,
    current: JournalSegment,
    /// The writes in the current segment.
    ops: Vec<StorageOp>,
    bytes: u64,
    first_write_at: Option<Instant>,
    /// When the current segment got the oldest write for which no sync has begun.
    first_unsynced_at: Option<Instant>,
    /// Full segments, oldest first.
    full_segments: VecDeque<SealedJournalSegment>,
    full_bytes: u64,
    /// Whether all waiting segments are being flushed, one after another.
    is_draining: bool,
    /// When the last flush ended, and how long it took.
    last_flush: (Instant, Duration),
    /// Whether a sync has begun since the last flush.
    has_synced_since_flush: bool,
    load_meter: StorageLoadMeter,
    /// How many of the full segments, from the oldest on, are known to be synced.
    synced_count: usize,
    /// The last write before the store was opened.
    opened_op: WriteSeq,
    /// Unused files, for reuse.
    spare_files: Vec<PathBuf>,
    /// How many of them the disk has room for.
    spare_max: usize,
    /// Whether one of them is larger than a new file.
    has_large_spare: bool,
    /// When the last large segment ended: large spare files, and more than [`SPARE_SEGMENTS`], are
    /// kept for a while after that.
    filled_at: Instant,
    encoder: JournalEncoder,
    generation: u64,
    /// The number of the last write in the journal.
    last_op: WriteSeq,
}

impl WriteAheadJournal {
    /// A journal that continues in a new segment after those in `full_segments`. `last_op_by_log`
    /// has their last write to each log.
    pub(crate) fn new(
        directory: PathBuf,
        current: JournalSegment,
        generation: u64,
        full_segments: VecDeque<SealedJournalSegment>,
        last_op: WriteSeq,
        last_op_by_log: HashMap<LogId, WriteSeq>,
    ) -> WriteAheadJournal {
        let now = Instant::now();
        WriteAheadJournal {
            directory,
            current,
            ops: Vec::new(),
            bytes: 0,
            first_write_at: None,
            first_unsynced_at: None,
            full_bytes: full_segments.iter().map(|waiting| waiting.bytes).sum(),
            synced_count: full_segments
                .iter()
                .take_while(|waiting| waiting.segment.is_synced())
                .count(),
            full_segments,
            is_draining: false,
            last_flush: (now, Duration::ZERO),
            has_synced_since_flush: false,
            load_meter: StorageLoadMeter::new(now),
            opened_op: last_op,
            spare_files: Vec::new(),
            spare_max: SPARE_SEGMENTS,
            has_large_spare: false,
            filled_at: now,
            encoder: JournalEncoder::new(last_op_by_log),
            generation,
            last_op,
        }
    }

    /// Appends writes and remembers them for the flush.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn append(
        &mut self,
        ops: Vec<StorageOp>,
        sync: FsyncScope,
        options: &StoreOptions,
        shared: &DiskStoreShared,
    ) -> io::Result<()> {
        shared.check_write_fault()?;
        if ops.is_empty() {
            // A segment without writes would have the same first number as the next, and its
            // removal would hide that one.
            return self.sync(sync, shared);
        }

        if self.bytes >= options.flush_bytes {
            if self.full_bytes >= options.backlog_bytes {
                // No more than is still free: flushes need disk space before they free any.
                let min_capacity = options.backlog_bytes.saturating_mul(2);
                let capacity = shared.disk_space.free_bytes() / u64::from(options.log_dirs);
                shared.capacity_bytes.store(capacity.max(min_capacity), Ordering::Release);
            }
            self.rotate(options, shared)?;
        }

        self.current.append(&ops, &mut self.encoder)?;
        shared.locations.add_payload_positions(
            self.current.first_op_number(),
            self.current.file(),
            self.encoder.payload_positions(),
        );
        self.last_op += ops.len() as u64;

        let bytes = ops.iter().map(op_batch_size).sum::<u64>();
        let now = Instant::now();
        self.load_meter.record_bytes(now, bytes);
        self.bytes += bytes;
        self.ops.extend(ops);
        // Before the bytes stop counting as queued.
        shared.disk_space.record_write(bytes);
        shared.journaled_bytes.fetch_add(bytes, Ordering::SeqCst);
        shared.journaled_op.store(self.last_op, Ordering::Release);

        self.first_unsynced_at.get_or_insert(now);
        self.sync(sync, shared)?;
        self.first_write_at.get_or_insert(now);
        Ok(())
    }

    /// Whether no unsynced write waits for a flush: the next one makes a task due earlier.
    pub(crate) fn is_empty_or_synced(&self) -> bool {
        self.is_empty() || self.is_synced()
    }

    /// Whether nothing waits for a flush.
    pub(crate) fn is_empty(&self) -> bool {
        self.first_write_at.is_none() && self.full_segments.is_empty()
    }

    fn is_synced(&self) -> bool {
        self.current.is_synced() && self.first_unsynced_segment().is_none()
    }

    /// Bytes of batches that wait for a flush.
    pub(crate) fn unflushed_bytes(&self) -> u64 {
        self.bytes + self.full_bytes
    }

    /// Syncs the required writes.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn sync(&mut self, what: FsyncScope, shared: &DiskStoreShared) -> io::Result<()> {
        let sync = match what {
            FsyncScope::Nothing => return Ok(()),
            FsyncScope::Votes => JournalSegment::sync_votes_and_metadata,
            FsyncScope::Everything => JournalSegment::sync,
        };
        // The write that requires the sync is here.
        self.current.sync()?;
        self.first_unsynced_at = None;
        for segment in shared.flushing.lock().iter_mut() {
            sync(segment)?;
        }
        for segment in self.segments_mut() {
            sync(segment)?;
        }
        shared.synced_op.fetch_max(self.last_op, Ordering::AcqRel);
        self.advance_synced_segments(shared);
        Ok(())
    }

    /// When the next task is due, as far as is known now: a busy broker is checked again soon.
    pub(crate) fn next_task_at(
        &mut self,
        options: &StoreOptions,
        shared: &DiskStoreShared,
        now: Instant,
    ) -> Option<Instant> {
        self.earliest_task(options, shared, now).map(|(at, _)| at)
    }

    fn earliest_task(
        &mut self,
        options: &StoreOptions,
        shared: &DiskStoreShared,
        now: Instant,
    ) -> Option<(Instant, FlushThreadTaskKind)> {
        let removal = self
            .next_removal(options, shared, now)
            .map(|(at, _)| (at, FlushThreadTaskKind::Remove));
        let writes = self.next_flush_or_sync(options, shared, now);
        // A few records that stay must not keep many deleted ones on the disk. Their flushes leave
        // half the time to syncs.
        let (ended, elapsed) = self.last_flush;
        let freeing = self
            .is_segment_mostly_deleted(self.full_segments.len() / 2, shared)
            .then_some((ended + elapsed, FlushThreadTaskKind::Flush));
        // Of two tasks that are due, the first one is returned.
        let (at, kind) =
            [removal, freeing, writes].into_iter().flatten().min_by_key(|(at, _)| now.max(*at))?;

        if matches!(kind, FlushThreadTaskKind::Flush)
            && let Some(sync_at) = self.sync_before_flush(at, options, now)
        {
            return Some((sync_at, FlushThreadTaskKind::Sync));
        }
        Some((at, kind))
    }

    /// When a sync is due, if that is before the flush that is due at `flush_at`.
    fn sync_before_flush(
        &self,
        flush_at: Instant,
        options: &StoreOptions,
        now: Instant,
    ) -> Option<Instant> {
        // They take turns: on a slow disk a sync is due again as soon as one has ended.
        if flush_at <= now && self.has_synced_since_flush {
            return None;
        }

        // The flush takes the oldest segment, which needs no sync if that is on time.
        let oldest = self.full_segments.front().map(|waiting| waiting.first_write_at);
        let is_on_time = flush_at <= oldest.or(self.first_write_at)? + options.flush_interval;
        let is_oldest_covered = is_on_time && self.synced_count == 0;
        let since = self.unsynced_write_times().nth(usize::from(is_oldest_covered))?;

        let sync_at = since + self.sync_delay(options);
        (sync_at <= flush_at.max(now)).then_some(sync_at)
    }

    /// How long a write waits for its sync under the present load. The rest of the interval within
    /// which it has to be safe is for the sync itself.
    fn sync_delay(&self, options: &StoreOptions) -> Duration {
        match self.load_meter.level(options.peak_load_bytes) {
            ClientLoadLevel::Idle => options.flush_interval * 9 / 10,
            // A flush usually comes first, and makes the sync unnecessary.
            ClientLoadLevel::Busy(_) => options.busy_interval * 3 / 4,
            ClientLoadLevel::Peak => options.busy_interval / 2,
        }
    }

    /// When the oldest unsynced write is due for its sync.
    fn next_sync_at(&self, options: &StoreOptions) -> Option<Instant> {
        Some(self.unsynced_write_times().next()? + self.sync_delay(options))
    }

    /// When spare files are removed next, and how many stay.
    fn next_removal(
        &self,
        options: &StoreOptions,
        shared: &DiskStoreShared,
        now: Instant,
    ) -> Option<(Instant, usize)> {
        let after_load = self.filled_at + options.busy_interval;
        match self.spare_files.len() {
            0 => None,
            _ if self.has_large_spare && shared.disk_space.is_scarce_after(0) => Some((now, 0)),
            spare if spare > self.spare_max => Some((now, self.spare_max)),
            _ if self.has_large_spare => Some((after_load, 0)),
            spare => (spare > SPARE_SEGMENTS).then_some((after_load, SPARE_SEGMENTS)),
        }
    }

    /// When the next flush or sync is due under the present load, or when to look at the load
    /// again. `None` if all writes are flushed.
    fn next_flush_or_sync(
        &mut self,
        options: &StoreOptions,
        shared: &DiskStoreShared,
        now: Instant,
    ) -> Option<(Instant, FlushThreadTaskKind)> {
        let oldest = self.full_segments.front().map(|waiting| waiting.first_write_at);
        let since = oldest.or(self.first_write_at)?;

        self.load_meter.record_bytes(now, shared.hot_read_bytes.swap(0, Ordering::Relaxed));
        self.load_meter.record_cold_reads(now, options.cold_read_bytes.load(Ordering::Relaxed));
        let load = self.load_meter.level(options.peak_load_bytes);
        shared.start_offsets.mark_synced(shared.synced_op.load(Ordering::Acquire));
        let flush_requested = shared.flush_requested.load(Ordering::Acquire);

        // Half the interval, so that the task ends within it.
        let half_interval = options.busy_interval / 2;
        let is_old = load != ClientLoadLevel::Idle && now >= since + half_interval;
        self.is_draining |=
            flush_requested || is_old || self.unflushed_bytes() >= options.backlog_bytes;
        if flush_requested || self.is_segment_mostly_deleted(0, shared) {
            return Some((now, FlushThreadTaskKind::Flush));
        }
        // The sync begins shortly before the limit at which clients have to wait.
        if shared.unsynced_bytes.load(Ordering::SeqCst) > options.unsynced_bytes / 8 * 7 {
            return Some((now, FlushThreadTaskKind::Sync));
        }

        let (ended, elapsed) = self.last_flush;
        let pause_ends_at =
            load.pause_after_flush(elapsed).and_then(|pause| ended.checked_add(pause));
        let flush = match pause_ends_at {
            Some(at) if self.is_draining => Some((at, FlushThreadTaskKind::Flush)),
            _ => None,
        };
        if load == ClientLoadLevel::Idle {
            return flush.or_else(|| Some(self.next_idle_task(since, options, shared)));
        }

        let tasks = self
            .next_sync_at(options)
            .map(|at| (at, FlushThreadTaskKind::Sync))
            .into_iter()
            .chain(flush)
            .chain([(now + LOAD_WINDOW, FlushThreadTaskKind::Nothing)]);
        tasks.min_by_key(|(at, _)| now.max(*at))
    }

    /// The next flush or sync of a broker that is not busy, and whose oldest unflushed write is
    /// from `since`.
    fn next_idle_task(
        &self,
        since: Instant,
        options: &StoreOptions,
        shared: &DiskStoreShared,
    ) -> (Instant, FlushThreadTaskKind) {
        // On a full disk, clients wait for the space that compaction frees.
        let can_wait = self.unflushed_bytes() < options.flush_bytes / LIGHT_LOAD_DIVISOR
            && !shared.disk_space.is_full();

        // The space of deleted records is free only after their flush. The small steps of a steady
        // retention can wait, because the file would not shrink for them.
        let frees_space = shared.start_offsets.has_large_deletion()
            || (shared.start_offsets.has_deletions() && shared.disk_space.is_scarce_after(0));
        if frees_space || !(can_wait || self.is_synced()) {
            return (since + options.flush_interval, FlushThreadTaskKind::Flush);
        }

        let flush_at = since + options.flush_interval * SYNCED_FLUSH_FACTOR;
        match self.next_sync_at(options) {
            Some(sync_at) if sync_at < flush_at => (sync_at, FlushThreadTaskKind::Sync),
            _ => (flush_at, FlushThreadTaskKind::Flush),
        }
    }

    /// Whether most batches of a waiting segment are deleted. The oldest segment is at 0.
    fn is_segment_mostly_deleted(&mut self, at: usize, shared: &DiskStoreShared) -> bool {
        self.full_segments
            .get_mut(at)
            .is_some_and(|waiting| waiting.sparse_flush_cost(&shared.start_offsets).is_some())
    }

    /// The next task, if one is due.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn take_due_task(
        &mut self,
        options: &StoreOptions,
        shared: &DiskStoreShared,
        now: Instant,
    ) -> io::Result<Option<FlushThreadTask>> {
        let Some((due_at, kind)) = self.earliest_task(options, shared, now) else {
            return Ok(None);
        };
        if due_at > now {
            return Ok(None);
        }

        match kind {
            FlushThreadTaskKind::Flush => {
                Ok(self.take_next_flush(options, shared)?.map(FlushThreadTask::Flush))
            }
            FlushThreadTaskKind::Sync => Ok(self.take_due_syncs(options, now)),
            FlushThreadTaskKind::Remove => {
                let Some((_, kept)) = self.next_removal(options, shared, now) else {
                    return Ok(None);
                };
                self.has_large_spare &= kept > 0;
                Ok(Some(FlushThreadTask::Remove(self.spare_files.split_off(kept))))
            }
            FlushThreadTaskKind::Nothing => Ok(None),
        }
    }

    /// The task that syncs the oldest unsynced segment, and the later ones that are due too.
    fn take_due_syncs(&mut self, options: &StoreOptions, now: Instant) -> Option<FlushThreadTask> {
        let delay = self.sync_delay(options);
        let due = self.unsynced_write_times().take_while(|since| *since + delay <= now);
        let count = due.count().max(1);

        let evicts = self.full_bytes > options.cached_bytes;
        let full = self.full_segments.range(self.synced_count..).take(count);
        let mut syncs: Vec<_> = full.map(|full| SegmentSync::new(&full.segment, evicts)).collect();
        if syncs.len() < count && self.first_unsynced_at.take().is_some() {
            syncs.push(SegmentSync::new(&self.current, false));
        }

        self.has_synced_since_flush = true;
        // Otherwise a backlog would now count as a light load, and wait for half a minute.
        self.is_draining |= !self.full_segments.is_empty();
        (!syncs.is_empty()).then_some(FlushThreadTask::Sync(syncs))
    }

    /// The time of the oldest unsynced write of each segment that waits for a sync, in order. For a
    /// full segment, it is that of its first write.
    fn unsynced_write_times(&self) -> impl Iterator<Item = Instant> {
        let full = self.full_segments.range(self.synced_count..);
        full.map(|waiting| waiting.first_write_at).chain(self.first_unsynced_at)
    }

    /// The oldest full segment that is not known to be synced.
    fn first_unsynced_segment(&self) -> Option<&SealedJournalSegment> {
        self.full_segments.get(self.synced_count)
    }

    /// Counts further synced segments, from the oldest on.
    fn advance_synced_segments(&mut self, shared: &DiskStoreShared) {
        while let Some(next) = self.first_unsynced_segment().filter(|next| next.segment.is_synced())
        {
            self.deduct_unsynced_bytes(next, shared);
            self.synced_count += 1;
        }
    }

    /// Takes a segment out of [`DiskStoreShared::unsynced_bytes`]. Those from before a restart are
    /// not in it: most are on the disk.
    fn deduct_unsynced_bytes(&self, waiting: &SealedJournalSegment, shared: &DiskStoreShared) {
        if waiting.last_op > self.opened_op {
            shared.unsynced_bytes.fetch_sub(waiting.bytes, Ordering::SeqCst);
        }
    }

    /// The segment that begins with a write is synced up to `end`, and so is everything before it.
    pub(crate) fn mark_synced_through(
        &mut self,
        first_op: WriteSeq,
        end: SyncedJournalPosition,
        shared: &DiskStoreShared,
    ) {
        let found = self
            .full_segments
            .binary_search_by_key(&first_op, |waiting| waiting.segment.first_op_number());
        match found {
            Ok(at) => self.full_segments[at].segment.mark_synced(end),
            Err(_) if self.current.first_op_number() == first_op => self.current.mark_synced(end),
            Err(_) => return,
        }
        shared.synced_op.fetch_max(end.next_op - 1, Ordering::AcqRel);
        self.advance_synced_segments(shared);
    }

    /// Records how long a flush took, for the pause after it.
    pub(crate) fn record_flush_duration(&mut self, elapsed: Duration) {
        self.last_flush = (Instant::now(), elapsed);
    }

    /// Takes the oldest waiting segment, and further ones while all cost no more than a full one.
    /// Begins a new one if only the current one has writes.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn take_next_flush(
        &mut self,
        options: &StoreOptions,
        shared: &DiskStoreShared,
    ) -> io::Result<Option<JournalFlushBatch>> {
        let mark_start_offsets_synced =
            || shared.start_offsets.mark_synced(shared.synced_op.load(Ordering::Acquire));
        if mark_start_offsets_synced().is_some_and(|op| op <= self.last_op)
            && self.full_bytes > options.flush_bytes * 2
        {
            // One sync costs less than flushing the deleted batches.
            self.sync(FsyncScope::Votes, shared)?;
            mark_start_offsets_synced();
        }

        if self.full_segments.is_empty() && self.first_write_at.is_some() {
            self.rotate(options, shared)?;
        }

        self.has_synced_since_flush = false;
        let mut flush = JournalFlushBatch::default();
        let mut cost = 0;
        while flush.segments.len() < FLUSH_SEGMENTS
            && let Some(mut next) = self.full_segments.pop_front()
        {
            let sparse_cost = next.sparse_flush_cost(&shared.start_offsets);
            cost += sparse_cost.unwrap_or(next.bytes);
            if cost > options.flush_bytes && !flush.segments.is_empty() {
                self.full_segments.push_front(next);
                break;
            }

            match self.synced_count.checked_sub(1) {
                Some(synced) => self.synced_count = synced,
                None => self.deduct_unsynced_bytes(&next, shared),
            }
            flush.add_segment(next, sparse_cost.is_some());
        }

        self.advance_synced_segments(shared);
        self.full_bytes -= flush.bytes;
        self.is_draining &= !self.full_segments.is_empty();
        Ok((!flush.segments.is_empty()).then_some(flush))
    }

    /// Seals the current segment, which then waits for its flush, and begins a new one, in a spare
    /// file if there is one.
    fn rotate(&mut self, options: &StoreOptions, shared: &DiskStoreShared) -> io::Result<()> {
        self.generation += 1;
        let reuse = self.spare_files.pop();
        if self.bytes >= options.flush_bytes.min(GROWTH_BYTES) {
            self.filled_at = Instant::now();
        } else if self.has_large_spare
            && let Some(path) = &reuse
        {
            // The load is over, and an idle broker would keep this file for ever.
            DataFile::open(path)?.set_len(GROWTH_BYTES)?;
        }
        let next = JournalSegment::create(
            &self.directory,
            self.generation,
            self.last_op + 1,
            reuse.as_deref(),
        )?;

        self.first_unsynced_at = None;
        let ops = std::mem::take(&mut self.ops);
        let since = self.first_write_at.take().unwrap_or_else(Instant::now);
        let mut sealed = SealedJournalSegment::new(
            std::mem::replace(&mut self.current, next),
            &ops,
            self.last_op,
            since,
        );
        // The next to be flushed is kept in memory; others would wait there for too long.
        if self.full_segments.is_empty() {
            sealed.writes = JournalSegmentOpsSource::InMemory(ops);
        }

        self.full_bytes += std::mem::take(&mut self.bytes);
        shared.unsynced_bytes.fetch_add(sealed.bytes, Ordering::SeqCst);
        self.full_segments.push_back(sealed);
        self.advance_synced_segments(shared);
        close_excess_segment_file(&self.full_segments);
        Ok(())
    }

    /// Frees segments whose writes are all in the database.
    pub(crate) fn recycle_segments(
        &mut self,
        segments: Vec<JournalSegment>,
        options: &StoreOptions,
        shared: &DiskStoreShared,
    ) {
        for segment in segments {
            shared.locations.remove_segment(segment.first_op_number());
            let path = segment.path().to_owned();
            self.has_large_spare |= segment.file_length() > GROWTH_BYTES;
            match segment.mark_reusable() {
                Ok(path) => self.spare_files.push(path),
                // A file that cannot be retired or removed does no harm: its writes are flushed,
                // replay skips them.
                Err(_) => drop(files::remove_file(&path)),
            }
        }

        if self.spare_files.len() > SPARE_SEGMENTS {
            let capacity =
                shared.disk_space.measure() / SPARE_DISK_DIVISOR / u64::from(options.log_dirs);
            let count = usize::try_from(capacity.min(options.spare_bytes) / options.flush_bytes)
                .unwrap_or(usize::MAX);
            self.spare_max = count.max(SPARE_SEGMENTS);
        }
    }

    /// The segments, oldest first.
    pub(crate) fn segments_mut(&mut self) -> impl Iterator<Item = &mut JournalSegment> {
        self.full_segments
            .iter_mut()
            .map(|waiting| &mut waiting.segment)
            .chain(std::iter::once(&mut self.current))
    }

    /// Removes the files that have no waiting writes, at a stop.
    pub(crate) fn remove_unused_files(&mut self) {
        let current = self.is_empty().then(|| self.current.path().to_owned());
        for path in self.spare_files.drain(..).chain(current) {
            drop(files::remove_file(&path));
        }
    }

    /// The file with the newest record.
    pub(crate) fn newest_record_path(&self) -> PathBuf {
        self.current.path().to_owned()
    }
}

/// Closes the oldest file if more than `OPEN_SEGMENTS` waiting segments are open.
pub(crate) fn close_excess_segment_file(full: &VecDeque<SealedJournalSegment>) {
    if let Some(at) = full.len().checked_sub(OPEN_SEGMENTS + 1) {
        full[at].segment.file().close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::records::BatchBuilder;
    use std::assert_matches;
    use std::path::Path;

    fn new_journal(directory: &Path) -> WriteAheadJournal {
        let first = JournalSegment::create(directory, 1, 1, None).expect("a segment");
        WriteAheadJournal::new(directory.to_owned(), first, 1, VecDeque::new(), 0, HashMap::new())
    }

    /// Appends a batch of about this size, without a sync.
    fn append(
        journal: &mut WriteAheadJournal,
        bytes: usize,
        options: &StoreOptions,
        shared: &DiskStoreShared,
    ) {
        let batch = BatchBuilder::new().with_keyless_record(1, &vec![7; bytes]).build();
        let ops = vec![StorageOp::Append { log: LogId(0), batch: batch.expect("a batch") }];
        journal.append(ops, FsyncScope::Nothing, options, shared).expect("written");
    }

    /// The task that is due so many seconds from now, with the default options.
    fn task_after(
        journal: &mut WriteAheadJournal,
        seconds: u64,
        shared: &DiskStoreShared,
    ) -> Option<FlushThreadTask> {
        let at = Instant::now() + Duration::from_secs(seconds);
        journal.take_due_task(&StoreOptions::default(), shared, at).expect("no error")
    }

    /// Reports syncs as done.
    fn complete(journal: &mut WriteAheadJournal, syncs: &[SegmentSync], shared: &DiskStoreShared) {
        for sync in syncs {
            journal.mark_synced_through(sync.first_op, sync.end, shared);
        }
    }

    #[test]
    fn syncs_and_the_flushes_of_a_backlog_take_turns() {
        // The backlog is flushed because it is not synced, is large, or fills the journal.
        for (backlog_bytes, is_journal_full) in [(u64::MAX, false), (1, false), (u64::MAX, true)] {
            let directory = tempfile::tempdir().expect("a folder");
            let mut journal = new_journal(directory.path());
            let options =
                StoreOptions { flush_bytes: 1_000, backlog_bytes, ..StoreOptions::default() };
            let shared = DiskStoreShared::default();
            shared.flush_requested.store(is_journal_full, Ordering::Release);
            for _ in 0..10 {
                append(&mut journal, 1_000, &options, &shared);
            }

            // The disk is so slow that a sync is due after each task.
            let next_task = |journal: &mut WriteAheadJournal| {
                append(journal, 10, &options, &shared);
                let at = Instant::now() + Duration::from_secs(2);
                journal.take_due_task(&options, &shared, at).expect("no error")
            };
            for _ in 0..3 {
                let task = next_task(&mut journal);
                let Some(FlushThreadTask::Sync(syncs)) = task else { panic!("{task:?}") };
                complete(&mut journal, &syncs, &shared);
                assert_eq!(shared.synced_op.load(Ordering::Acquire), journal.last_op);

                let task = next_task(&mut journal);
                assert_matches!(task, Some(FlushThreadTask::Flush(_)));
            }
        }
    }

    #[test]
    fn a_backlog_does_not_wait_for_its_flush_because_it_was_synced() {
        let directory = tempfile::tempdir().expect("a folder");
        let mut journal = new_journal(directory.path());
        let small_segments = StoreOptions { flush_bytes: 1, ..StoreOptions::default() };
        let shared = DiskStoreShared::default();
        for _ in 0..3 {
            append(&mut journal, 600_000, &small_segments, &shared);
        }

        let task = task_after(&mut journal, 2, &shared);
        let Some(FlushThreadTask::Sync(syncs)) = task else { panic!("{task:?}") };
        complete(&mut journal, &syncs, &shared);
        assert_matches!(task_after(&mut journal, 2, &shared), Some(FlushThreadTask::Flush(_)));
    }

    #[test]
    fn a_light_load_is_synced_within_a_second_and_flushed_after_half_a_minute() {
        let directory = tempfile::tempdir().expect("a folder");
        let mut journal = new_journal(directory.path());
        let options = StoreOptions::default();
        let shared = DiskStoreShared::default();

        append(&mut journal, 100, &options, &shared);
        for write in 1..=3 {
            let task = task_after(&mut journal, 1, &shared);
            let Some(FlushThreadTask::Sync(syncs)) = task else { panic!("{task:?}") };
            // A write during a sync needs the next one.
            if write < 3 {
                append(&mut journal, 100, &options, &shared);
            }
            complete(&mut journal, &syncs, &shared);
            assert_eq!(shared.synced_op.load(Ordering::Acquire), write);
        }

        assert!(task_after(&mut journal, 2, &shared).is_none());
        assert_matches!(task_after(&mut journal, 30, &shared), Some(FlushThreadTask::Flush(_)));
    }

    #[test]
    fn a_large_deletion_is_flushed_within_a_second_and_later_writes_wait_again() {
        let directory = tempfile::tempdir().expect("a folder");
        let mut journal = new_journal(directory.path());
        let options = StoreOptions::default();
        let shared = DiskStoreShared::default();

        append(&mut journal, 100, &options, &shared);
        shared.start_offsets.record_large_deletion(1);
        assert_matches!(task_after(&mut journal, 1, &shared), Some(FlushThreadTask::Flush(_)));

        shared.start_offsets.take_for_flush(1);
        append(&mut journal, 100, &options, &shared);
        assert_matches!(task_after(&mut journal, 1, &shared), Some(FlushThreadTask::Sync(_)));
    }

    #[test]
    fn a_larger_load_is_flushed_within_a_second() {
        let directory = tempfile::tempdir().expect("a folder");
        let mut journal = new_journal(directory.path());
        let shared = DiskStoreShared::default();
        append(&mut journal, 1_100_000, &StoreOptions::default(), &shared);
        assert_matches!(task_after(&mut journal, 1, &shared), Some(FlushThreadTask::Flush(_)));
    }

    #[test]
    fn synced_segments_leave_the_page_cache_only_in_a_long_load() {
        let directory = tempfile::tempdir().expect("a folder");
        let mut journal = new_journal(directory.path());
        let limits = StoreOptions {
            flush_bytes: 1,
            unsynced_bytes: 0,
            cached_bytes: 25_000,
            ..StoreOptions::default()
        };
        let shared = DiskStoreShared::default();
        let mut evicted = Vec::new();
        for _ in 0..5 {
            append(&mut journal, 10_000, &limits, &shared);
            let task = journal.take_due_task(&limits, &shared, Instant::now()).expect("no error");
            if let Some(FlushThreadTask::Sync(syncs)) = task {
                complete(&mut journal, &syncs, &shared);
                evicted.extend(syncs.iter().map(|sync| sync.evicts));
            }
        }
        assert_eq!(evicted, [false, false, true, true]);
    }
}
