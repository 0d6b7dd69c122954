//! The free space of a store's disk, and the reserve that keeps a full disk from ending the broker.
//!
//! | free space | what stops |
//! |---|---|
//! | below the reserve | Produce requests, until an eighth more is free |
//! | below three eighths of it | followers, compaction, and moves between log directories |
//! | too little for a flush | that flush; its writes stay in the journal |
//!
//! Metadata, commits of groups and deletions always continue. Other programs can fill a disk to the
//! last byte, so on a small one a file holds half a reserve more. It is deleted when space runs out
//! (`files.rs`).
//!
//! Not here: the injected fault `disk full` (`faults.rs`), and returning space (`reclaim.rs`).

use crate::{StoreOptions, files};
use parking_lot::{Mutex, MutexGuard};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The reserve for each broker on a disk, in bytes: a segment of the journal, and its copy in the
/// database.
const RESERVE_BYTES_PER_BROKER: u64 = 12 * 1024 * 1024;
/// A reserve takes at most the size of a disk divided by this.
const RESERVE_DISK_DIVISOR: u64 = 4;
/// Space is scarce if fewer than this many reserves are free.
const SCARCE_RESERVES: u64 = 3;
/// A disk with more free bytes gets no reserve file.
const RESERVE_FILE_BELOW_BYTES: u64 = 4 * 1024 * 1024 * 1024;
/// The free space is measured again after this many written bytes.
const MEASURE_EVERY_BYTES: u64 = 256 * 1024;

/// Held by the one store of this process that may use the last free space, or copy its database.
static LARGE_WRITE: Mutex<()> = Mutex::new(());

/// The right to a large write, if no other store has it.
pub(crate) fn try_lock_large_write() -> Option<MutexGuard<'static, ()>> {
    LARGE_WRITE.try_lock()
}

/// A disk that is too full for new records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskShortage {
    pub free_bytes: u64,
    /// How many bytes have to be free until records are accepted again.
    pub needed_bytes: u64,
}

/// The last measured free space of the disk that holds a log directory.
#[derive(Debug, Default)]
pub(crate) struct DiskSpaceMonitor {
    directory: PathBuf,
    /// How many brokers write to the disk.
    brokers: u64,
    reserve_bytes: u64,
    free_bytes: AtomicU64,
    is_full: AtomicBool,
    /// Bytes of batches since the last measurement.
    written_bytes: AtomicU64,
    /// Whether the broker waits for space.
    is_awaited: AtomicBool,
}

impl DiskSpaceMonitor {
    pub(crate) fn new(directory: &Path, options: &StoreOptions) -> DiskSpaceMonitor {
        let brokers = u64::from(options.brokers_on_disk.max(1));
        let most = files::disk_space(directory).total_bytes / RESERVE_DISK_DIVISOR;
        let reserve_bytes = (RESERVE_BYTES_PER_BROKER * brokers.max(2)).min(most);
        let monitor = DiskSpaceMonitor {
            directory: directory.to_owned(),
            brokers,
            reserve_bytes,
            ..DiskSpaceMonitor::default()
        };
        monitor.measure();
        monitor
    }

    /// Measures the free space, and returns it.
    pub(crate) fn measure(&self) -> u64 {
        self.written_bytes.store(0, Ordering::Relaxed);
        let mut free_bytes = files::disk_space(&self.directory).free_bytes;
        if free_bytes < self.reserve_bytes {
            files::release_reserve_file(&self.directory);
            free_bytes = files::disk_space(&self.directory).free_bytes;
        }
        self.free_bytes.store(free_bytes, Ordering::SeqCst);
        let needed_bytes = if self.is_full() { self.resume_bytes() } else { self.reserve_bytes };
        self.is_full.store(free_bytes < needed_bytes, Ordering::SeqCst);
        free_bytes
    }

    /// Counts the bytes of a write, and measures again after many.
    pub(crate) fn record_write(&self, bytes: u64) {
        if self.written_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= MEASURE_EVERY_BYTES {
            self.measure();
        }
    }

    /// The free bytes from which a full disk accepts records again. They are more than the reserve,
    /// so that the state does not change with every flush.
    fn resume_bytes(&self) -> u64 {
        self.reserve_bytes / 8 * 9
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.free_bytes.load(Ordering::SeqCst)
    }

    /// The free bytes that records can use.
    pub(crate) fn usable_bytes(&self) -> u64 {
        if self.is_full() { 0 } else { self.free_bytes().saturating_sub(self.reserve_bytes).max(1) }
    }

    /// Whether Produce requests are refused.
    pub(crate) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::SeqCst)
    }

    /// How much is missing, if the disk is full.
    pub(crate) fn shortage(&self) -> Option<DiskShortage> {
        self.is_full().then(|| DiskShortage {
            free_bytes: self.free_bytes(),
            needed_bytes: self.resume_bytes(),
        })
    }

    /// Whether the disk is nearly full after so many more bytes.
    pub(crate) fn is_scarce_after(&self, bytes: u64) -> bool {
        self.free_bytes().saturating_sub(bytes) < self.reserve_bytes * SCARCE_RESERVES
    }

    /// Whether a flush of so many bytes leaves space for metadata.
    pub(crate) fn fits_flush(&self, bytes: u64) -> bool {
        self.free_bytes().saturating_sub(bytes) > self.reserve_bytes / 16
    }

    /// Whether batches may be added, while `queued_bytes` wait for the journal. Every other broker
    /// may write those too. If not, [`DiskSpaceMonitor::take_awaited`] becomes true.
    pub(crate) fn fits_batches(&self, queued_bytes: impl Fn() -> u64) -> bool {
        let fits = || {
            self.free_bytes().saturating_sub(queued_bytes() * self.brokers)
                >= self.reserve_bytes / 8 * 3
        };
        if fits() {
            return true;
        }
        self.is_awaited.store(true, Ordering::SeqCst);
        // The journal may have caught up before that.
        fits()
    }

    /// Whether the broker has waited for space since the last call.
    pub(crate) fn take_awaited(&self) -> bool {
        self.is_awaited.swap(false, Ordering::SeqCst)
    }

    /// Creates the reserve file of a data folder, if the disk is small and still accepts records
    /// with it.
    pub(crate) fn keep_reserve_file(&self, data_folder: &Path) {
        let file_bytes = self.reserve_bytes / 2;
        let needed_bytes = self.resume_bytes() + file_bytes;
        if (needed_bytes..RESERVE_FILE_BELOW_BYTES).contains(&self.free_bytes()) {
            // Not every file system can allocate space in advance. The thresholds hold without the
            // file.
            let _ = files::create_reserve_file(data_folder, file_bytes);
        }
    }
}
