//! A broker's store: logs of record batches and small named values, with the guarantees of the
//! durability mode.
//!
//! The path of a write: memory (`tail.rs`, readable at once) → journal (`journal/mod.rs`, survives
//! the end of the process and, after a sync, a power failure) → flush to the database (`flush.rs`,
//! `redb/mod.rs`), when `backlog.rs` finds it due. A broker's thread has a [`BrokerStore`]; its
//! background threads are in `storage_thread.rs` and `flush_thread.rs`, and `memory.rs` is the
//! store without files. The recovery at a start and the reserve of a full disk are here too.
//!
//! Invariants: persisted data survives every end of the process, and synced data every power
//! failure. After a restart each log is a prefix of what was written to it, unless the disk has
//! damaged it. While the broker runs, its thread waits for no sync, and only for small writes to
//! the page cache (`disk.rs`). No other crate opens a store's files, and every change of a data
//! folder goes through `files.rs`.
//!
//! Not here: what is written and why (the engine), and the active faults
//! (`live/fault_injection.rs`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod backlog;
mod checksummed_file;
mod compaction;
mod corruption;
mod dirs;
mod disk;
mod disk_space;
pub mod durable_file;
mod faults;
pub mod files;
mod flush;
mod flush_thread;
mod full_segment;
mod inspection;
mod journal;
mod load_meter;
mod memory;
mod overlay;
mod read_limit;
mod read_only_file;
mod reclaim;
mod recovery;
mod redb;
mod start_offsets;
mod storage_thread;
mod tail;

pub use compaction::{compact_log_dir, used_log_dirs};
pub use corruption::{CorruptedBatch, corrupt_flushed_batch, corrupt_journal_tail};
pub use disk_space::DiskShortage;
pub use inspection::inspect_closed_store;
pub use memory::MemoryStore;
pub use redb::DatabaseError;

use bytes::Bytes;
use dirs::MultiDirStore;
use disk::DiskStore;
use kafkarium_engine::io::{LogReadError, LogReader, LogStore, StorageOp, StoreLogSummary};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::LogId;
use std::any::Any;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

/// The number of a write in a broker's store, from 1: what journal, flush and memory agree on.
type WriteSeq = u64;

/// A batch's size as counted everywhere in the store.
fn batch_size(batch: &Batch) -> u64 {
    u64::try_from(batch.size()).expect("a size fits 64 bits")
}

/// When a record counts as written, on every in-sync replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Durability {
    /// Handed to the operating system: survives kill -9 of the process.
    #[default]
    Process,
    /// Synced to the disk, in groups: survives a loss of power too.
    Sync,
    /// In memory only: no files, gone with the process.
    Memory,
}

impl Durability {
    /// Its name on the command line.
    pub fn word(self) -> &'static str {
        match self {
            Durability::Process => "process",
            Durability::Sync => "sync",
            Durability::Memory => "memory",
        }
    }
}

#[derive(Debug, Clone)]
pub struct StoreOptions {
    /// How many log directories the broker has.
    pub log_dirs: u8,
    /// How many brokers write to the same disk. It determines the reserve (`disk_space.rs`).
    pub brokers_on_disk: u8,
    /// The folder of the whole cluster, which has the reserve file.
    pub data_folder: Option<PathBuf>,
    /// Bytes that all brokers on the machine have read from their files. They count as load for
    /// each, because a flush of any takes time from that reader.
    pub cold_read_bytes: Arc<AtomicU64>,
    /// When a write counts as persisted.
    pub durability: Durability,
    /// Bytes of batches that may wait for their flush before the store is at its capacity.
    pub max_unflushed_bytes: u64,
    /// Bytes of batches kept in memory for readers.
    pub hot_bytes: u64,
    /// A flushed batch leaves the memory after this time, or at most twice as long, also while
    /// there is room for it. Readers that keep up have had it by then.
    pub hot_time: Duration,
    /// redb's own cache, in bytes. Every flush fills it, and it never shrinks. A flush of more than
    /// half of this writes its pages twice, which takes a fifth more of redb's processor time.
    pub cache_bytes: usize,
    /// Bytes of batches in a segment of the journal, and so in a flush.
    pub flush_bytes: u64,
    /// Bytes of batches that make a flush due, except under peak load: what a start after `kill -9`
    /// may have to read.
    pub backlog_bytes: u64,
    /// Bytes of batches that may wait for a sync before clients wait. With more, the operating
    /// system would start to write them all at once, and a vote would wait behind them until the
    /// quorum elects another leader.
    pub unsynced_bytes: u64,
    /// Bytes of waiting batches beyond which segments leave the page cache after their sync.
    /// Filling memory that was just freed takes a quarter of the time on a virtual machine, and
    /// other programs keep their cached files.
    pub cached_bytes: u64,
    /// Bytes of flushed segments whose files are kept for reuse during a load, and for
    /// `busy_interval` after it.
    pub spare_bytes: u64,
    /// Bytes that a broker writes and reads in a quarter of a second when its clients leave no time
    /// for flushes.
    pub peak_load_bytes: u64,
    /// The time within which a broker that is not busy flushes or syncs a write.
    pub flush_interval: Duration,
    /// The time within which a busy broker flushes or syncs a write.
    pub busy_interval: Duration,
}

impl Default for StoreOptions {
    fn default() -> StoreOptions {
        const MIB: u64 = 1024 * 1024;
        StoreOptions {
            log_dirs: 1,
            brokers_on_disk: 1,
            data_folder: None,
            cold_read_bytes: Arc::default(),
            durability: Durability::Process,
            max_unflushed_bytes: 32 * 1024 * MIB,
            hot_bytes: 16 * MIB,
            hot_time: Duration::from_secs(30),
            cache_bytes: 2 * 1024 * 1024,
            flush_bytes: 6 * MIB,
            backlog_bytes: 448 * MIB,
            unsynced_bytes: 512 * MIB,
            cached_bytes: 1024 * MIB,
            spare_bytes: 512 * MIB,
            peak_load_bytes: 16 * MIB,
            flush_interval: Duration::from_secs(1),
            busy_interval: Duration::from_secs(10),
        }
    }
}

/// What a store's threads report to the broker's host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StorageThreadEvent {
    /// Everything up to the persist with this number is as safe as promised.
    Persisted {
        /// The number.
        seq: u64,
    },
    /// The store accepts writes again.
    HasCapacity,
    /// The disk has become too full for new records, or has space again: see
    /// [`StoreFaultControl::disk_shortage`].
    DiskSpaceChanged,
    /// The disk has failed: nothing more will be persisted until the store is opened again.
    Failed {
        /// The disk's error.
        reason: String,
    },
}

/// Receives a store's events. Called from its threads; must not block.
pub type StoreEventCallback = Arc<dyn Fn(StorageThreadEvent) + Send + Sync>;

/// Why a store cannot be opened or closed.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields are named for what they hold")]
pub enum StoreError {
    /// A file cannot be used.
    #[error("{}: {error}", path.display())]
    Io { path: PathBuf, error: io::Error },
    /// The database cannot be used.
    #[error("{}: {error}", path.display())]
    Database { path: PathBuf, error: DatabaseError },
    /// Another program has written it, newer than this one.
    #[error(
        "{} has format {format}, which this kafkarium does not know: a newer one has written it. Start that one, or name \
         another folder",
        path.display()
    )]
    NewerFormat { path: PathBuf, format: String },
    /// The disk had failed.
    #[error("the disk has failed: {reason}")]
    Failed { reason: String },
}

/// How a store may end without being closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CrashKind {
    /// The process ends, but not the machine.
    Kill,
    /// The machine stops: unsynced writes are lost.
    PowerLoss,
}

/// A broker's store, as its thread holds it. Dropping it is [`CrashKind::Kill`].
pub struct BrokerStore {
    inner: StoreBackend,
    control: StoreFaultControl,
}

enum StoreBackend {
    Disk(Box<DiskStore>),
    /// Several log directories.
    Dirs(MultiDirStore),
    Memory(Box<MemoryStorageBackend>),
}

struct MemoryStorageBackend {
    store: MemoryStore,
    notify: StoreEventCallback,
    sync_interval: Duration,
    unsynced_since: Option<Instant>,
    /// Whether the broker waits for capacity.
    awaits_capacity: AtomicBool,
}

impl BrokerStore {
    /// Opens or creates the store in a directory.
    ///
    /// # Errors
    /// If it cannot be read, or is in use.
    pub fn open(
        directory: &Path,
        options: StoreOptions,
        notify: StoreEventCallback,
    ) -> Result<BrokerStore, StoreError> {
        if options.log_dirs > 1 {
            let dirs = MultiDirStore::open(directory, &options, &notify)?;
            let control = StoreFaultControl::from_disks(dirs.stores());
            return Ok(BrokerStore { inner: StoreBackend::Dirs(dirs), control });
        }
        let disk = DiskStore::open(directory, options, notify)?;
        let control = StoreFaultControl::from_disks([&disk]);
        Ok(BrokerStore { inner: StoreBackend::Disk(Box::new(disk)), control })
    }

    /// A store without files, with the state that the host has kept.
    pub fn in_memory(
        store: MemoryStore,
        options: &StoreOptions,
        notify: StoreEventCallback,
    ) -> BrokerStore {
        let control = StoreFaultControl {
            memory_bytes: Arc::new(AtomicU64::new(store.size_bytes())),
            disks: Vec::new(),
        };
        let memory = MemoryStorageBackend {
            store,
            notify,
            sync_interval: options.flush_interval,
            unsynced_since: None,
            awaits_capacity: AtomicBool::new(false),
        };
        BrokerStore { inner: StoreBackend::Memory(Box::new(memory)), control }
    }

    /// Makes everything written since the last call safe. True if it is already; otherwise
    /// [`StorageThreadEvent::Persisted`] with `seq` follows.
    pub fn persist(&mut self, seq: u64, sync: bool) -> bool {
        match &mut self.inner {
            StoreBackend::Disk(disk) => disk.persist(seq, sync),
            StoreBackend::Dirs(dirs) => dirs.persist(seq, sync),
            StoreBackend::Memory(memory) => {
                memory.persist(sync);
                self.control.memory_bytes.store(memory.store.size_bytes(), Ordering::Relaxed);
                true
            }
        }
    }

    /// Closes the store. Returns it if it is in memory.
    ///
    /// # Errors
    /// If the disk has failed.
    pub fn close(self) -> Result<Option<MemoryStore>, StoreError> {
        match self.inner {
            StoreBackend::Disk(disk) => disk.close().map(|()| None),
            StoreBackend::Dirs(dirs) => dirs.close().map(|()| None),
            StoreBackend::Memory(mut memory) => {
                memory.store.mark_synced();
                memory.store.set_closed_cleanly(true);
                Ok(Some(memory.store))
            }
        }
    }

    /// Ends at once. Returns the remaining logs, and a store in memory.
    ///
    /// # Errors
    /// If the files cannot be brought into the state that the crash would have left.
    pub fn crash(
        self,
        kind: CrashKind,
    ) -> Result<(Vec<StoreLogSummary>, Option<MemoryStore>), StoreError> {
        match self.inner {
            StoreBackend::Disk(disk) => Ok((disk.crash(kind)?, None)),
            StoreBackend::Dirs(dirs) => Ok((dirs.crash(kind)?, None)),
            StoreBackend::Memory(mut memory) => {
                if kind == CrashKind::PowerLoss {
                    memory.mark_synced_if_due();
                    memory.store.simulate_power_loss();
                }
                memory.store.set_closed_cleanly(false);
                Ok((memory.store.log_summaries(), Some(memory.store)))
            }
        }
    }

    /// The end offset of a log that survives a power loss.
    pub fn synced_end_offset(&self, log: LogId) -> Option<i64> {
        match &self.inner {
            StoreBackend::Disk(disk) => disk.synced_end_offset(log),
            StoreBackend::Dirs(dirs) => {
                dirs.stores().get(log.dir().index())?.synced_end_offset(log)
            }
            StoreBackend::Memory(memory) => memory.store.synced_end_offset(log),
        }
    }

    /// Whether clients may write; if not, [`StorageThreadEvent::HasCapacity`] follows. They wait
    /// earlier than followers ([`LogReader::has_write_capacity`]), so that a slow disk delays
    /// producers before followers leave the ISR.
    pub fn has_client_write_capacity(&self) -> bool {
        match &self.inner {
            StoreBackend::Disk(disk) => disk.has_client_write_capacity(),
            StoreBackend::Dirs(dirs) => {
                dirs.stores().iter().all(DiskStore::has_client_write_capacity)
            }
            StoreBackend::Memory(_) => self.has_write_capacity(),
        }
    }

    /// Faults and metrics, for other threads than the broker's.
    pub fn fault_control(&self) -> StoreFaultControl {
        self.control.clone()
    }

    fn log_reader(&self) -> &dyn LogReader {
        match &self.inner {
            StoreBackend::Disk(disk) => disk.as_ref(),
            StoreBackend::Dirs(dirs) => dirs,
            StoreBackend::Memory(memory) => &memory.store,
        }
    }
}

impl MemoryStorageBackend {
    fn persist(&mut self, sync: bool) {
        self.mark_synced_if_due();
        if sync {
            self.store.mark_synced();
            self.unsynced_since = None;
        } else {
            self.unsynced_since.get_or_insert_with(Instant::now);
        }
        if self.store.has_write_capacity() && self.awaits_capacity.swap(false, Ordering::Relaxed) {
            (self.notify)(StorageThreadEvent::HasCapacity);
        }
    }

    /// Writes older than a second count as synced, as the operating system would have done it.
    fn mark_synced_if_due(&mut self) {
        if self.unsynced_since.is_some_and(|since| since.elapsed() >= self.sync_interval) {
            self.store.mark_synced();
            self.unsynced_since = None;
        }
    }
}

impl LogReader for BrokerStore {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.log_reader().log_summaries()
    }

    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, LogReadError> {
        self.log_reader().read(log, from, max_bytes)
    }

    fn read_timed(
        &self,
        log: LogId,
        from: i64,
        max_bytes: usize,
        time_left: &mut Duration,
    ) -> Result<Vec<Batch>, LogReadError> {
        self.log_reader().read_timed(log, from, max_bytes, time_left)
    }

    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError> {
        self.log_reader().scan_headers(log, from, visit)
    }

    fn meta_value(&self, key: &str) -> Option<Bytes> {
        self.log_reader().meta_value(key)
    }

    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        self.log_reader().meta_keys(prefix)
    }

    fn has_write_capacity(&self) -> bool {
        let has_capacity = self.log_reader().has_write_capacity();
        if let StoreBackend::Memory(memory) = &self.inner
            && !has_capacity
        {
            memory.awaits_capacity.store(true, Ordering::Relaxed);
        }
        has_capacity
    }

    fn is_disk_full(&self, log: LogId) -> bool {
        self.log_reader().is_disk_full(log)
    }

    fn was_closed_cleanly(&self) -> bool {
        self.log_reader().was_closed_cleanly()
    }

    fn bytes_over_limit(&self) -> u64 {
        self.log_reader().bytes_over_limit()
    }
}

impl LogStore for BrokerStore {
    fn write(&mut self, op: StorageOp) {
        match &mut self.inner {
            StoreBackend::Disk(disk) => disk.write(op),
            StoreBackend::Dirs(dirs) => dirs.write(op),
            StoreBackend::Memory(memory) => memory.store.write(op),
        }
    }
}

/// A handle to a store for other threads than the broker's: it injects faults and reads metrics.
#[derive(Clone)]
pub struct StoreFaultControl {
    memory_bytes: Arc<AtomicU64>,
    /// One for each log directory; none in memory.
    disks: Vec<DiskFaultControl>,
}

#[derive(Clone)]
struct DiskFaultControl {
    shared: Arc<faults::DiskStoreShared>,
    tables: Arc<redb::LogDatabase>,
    jobs: Sender<storage_thread::JournalJob>,
}

impl StoreFaultControl {
    fn from_disks<'a>(stores: impl IntoIterator<Item = &'a DiskStore>) -> StoreFaultControl {
        let disks = stores.into_iter().map(DiskStore::fault_control).collect();
        StoreFaultControl { memory_bytes: Arc::default(), disks }
    }

    /// Every write to the disk takes so much longer from now on; zero ends it. Without files
    /// nothing happens.
    pub fn set_disk_delay(&self, delay: Duration) {
        self.disks.iter().for_each(|disk| disk.shared.set_disk_delay(delay));
    }

    /// Makes the disk refuse writes from now on, or accept them again (after a restart of the
    /// broker).
    pub fn set_disk_full(&self, is_full: bool) {
        self.disks.iter().for_each(|disk| disk.shared.set_disk_full(is_full));
    }

    /// Makes every read and write fail from now on, or heals the disk (after a restart of the
    /// broker).
    pub fn set_disk_failing(&self, is_failing: bool) {
        self.disks.iter().for_each(|disk| disk.shared.set_disk_failing(is_failing));
    }

    /// Moves the journal of a log's directory into the database now, and waits for up to `limit`.
    pub fn flush_journal(&self, log: LogId, limit: Duration) {
        const POLL_INTERVAL: Duration = Duration::from_millis(10);
        let Some(DiskFaultControl { shared, jobs, .. }) = self.disks.get(log.dir().index()) else {
            return;
        };

        let last_op = shared.journaled_op.load(Ordering::Acquire);
        let started = Instant::now();
        while shared.flushed_op.load(Ordering::Acquire) < last_op
            && !shared.has_failed()
            && !shared.is_stopping()
            && started.elapsed() < limit
        {
            // Each flush clears the request, and may take only a part of the journal.
            shared.flush_requested.store(true, Ordering::Release);
            drop(jobs.send(storage_thread::JournalJob::Wake));
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Damages a batch that is in the database: the one that holds an offset, or the log's last
    /// one. Found by its next reader. Returns the offset it begins at; `None` if it is not there
    /// (it may not have been flushed yet).
    ///
    /// # Errors
    /// The disk's error.
    pub fn corrupt_flushed_batch(
        &self,
        log: LogId,
        offset: Option<i64>,
    ) -> std::io::Result<Option<i64>> {
        let Some(disk) = self.disks.get(log.dir().index()) else { return Ok(None) };
        let flushed = disk.shared.flushed_op.load(Ordering::Acquire);
        let damaged = disk.tables.corrupt_batch(log, offset).map_err(std::io::Error::other)?;

        if let Some(base_offset) = damaged {
            disk.shared.corrupted.add(log, base_offset, flushed);
        }
        Ok(damaged)
    }

    /// Damages the newest record in the journal of a log's directory: found at the next start, if
    /// it is not flushed before.
    pub fn corrupt_journal_tail(&self, log: LogId) {
        if let Some(disk) = self.disks.get(log.dir().index()) {
            drop(disk.jobs.send(storage_thread::JournalJob::CorruptTail));
        }
    }

    /// Bytes of the store: of its database and what only the journal has, or in memory.
    pub fn store_size_bytes(&self) -> u64 {
        if self.disks.is_empty() {
            self.memory_bytes.load(Ordering::Relaxed)
        } else {
            self.disks
                .iter()
                .map(|disk| {
                    let flushed = disk.shared.flushed_bytes.load(Ordering::Acquire);
                    let journaled = disk.shared.journaled_bytes.load(Ordering::Acquire);
                    disk.tables.space_usage().file_bytes + journaled.saturating_sub(flushed)
                })
                .sum()
        }
    }

    /// How much space is missing, if the disk of a log directory is too full for new records.
    pub fn disk_shortage(&self) -> Option<DiskShortage> {
        self.disks.iter().find_map(|disk| disk.shared.disk_space.shortage())
    }

    /// The free bytes of each log directory's disk that records can use. They are 0 only while it
    /// is too full.
    pub fn usable_bytes(&self) -> impl Iterator<Item = u64> {
        self.disks.iter().map(|disk| disk.shared.disk_space.usable_bytes())
    }

    /// How long the last sync of the slowest journal took, without an injected delay. It is 0
    /// without files.
    pub fn last_sync_ms(&self) -> u64 {
        self.disks
            .iter()
            .map(|disk| disk.shared.last_sync_ms.load(Ordering::Relaxed))
            .max()
            .unwrap_or(0)
    }

    /// Flushes done since the store was opened.
    pub fn flush_count(&self) -> u64 {
        self.disks.iter().map(|disk| disk.shared.flushes.load(Ordering::Relaxed)).sum()
    }

    /// Why the disk has failed, if it has.
    pub fn failure_reason(&self) -> Option<String> {
        self.disks.iter().find_map(|disk| disk.shared.failure_reason())
    }
}

/// A listener that discards all events, for tools that only read.
pub fn noop_listener() -> StoreEventCallback {
    Arc::new(|_| ())
}

/// The message of a panic.
pub fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    text.unwrap_or_else(|| "a panic without a message".to_owned())
}
