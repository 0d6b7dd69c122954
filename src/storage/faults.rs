//! The injected faults of a broker's disk, and the state that its threads share: the progress of
//! writes, and whether the disk has failed.
//!
//! Invariants: `journaled_op >= synced_op`, `journaled_op >= flushed_op`. A failed store stays
//! failed until it is opened again.
//!
//! Not here: the broker's reaction to a failed store, and damage to records (`corruption.rs`).

use crate::corruption::CorruptedCachedBatches;
use crate::disk_space::DiskSpaceMonitor;
use crate::journal::{JournalIndex, JournalSegment};
use crate::start_offsets::UnflushedLogStartOffsets;
use crate::{StorageThreadEvent, StoreEventCallback, WriteSeq};
use parking_lot::Mutex;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// What a store's threads and its owner share.
#[derive(Debug, Default)]
pub(crate) struct DiskStoreShared {
    /// The last write that is in the journal.
    pub journaled_op: AtomicU64,
    /// The last write that survives a power loss.
    pub synced_op: AtomicU64,
    /// The last write that is in the database.
    pub flushed_op: AtomicU64,
    /// Bytes of batches that were journaled since the store was opened, with those that recovery
    /// found unflushed.
    pub journaled_bytes: AtomicU64,
    /// Bytes of batches flushed since the store was opened.
    pub flushed_bytes: AtomicU64,
    /// Flushes done since the store was opened.
    pub flushes: AtomicU64,
    /// How long the journal's last write with a sync took, without an injected delay.
    pub last_sync_ms: AtomicU64,
    /// Groups given to the journal's thread and not yet completed.
    pub pending_groups: AtomicU64,
    /// Whether the broker waits for capacity.
    pub awaits_capacity: AtomicBool,
    /// Waiting writes have to be flushed, even if the broker is busy.
    pub flush_requested: AtomicBool,
    /// Bytes of batches that may wait on the disk, as far as that is known.
    pub capacity_bytes: AtomicU64,
    /// Bytes of batches in full segments that are not synced, of those written since the store was
    /// opened.
    pub unsynced_bytes: AtomicU64,
    /// Bytes of batches that were read from memory since the last check.
    pub hot_read_bytes: AtomicU64,
    /// Where the journal has the waiting writes.
    pub locations: JournalIndex,
    /// New log start offsets.
    pub start_offsets: UnflushedLogStartOffsets,
    /// The free space of the disk.
    pub disk_space: DiskSpaceMonitor,
    /// The flush's thread waits for space or returns some, so the journal's thread syncs meanwhile.
    pub is_flush_blocked: AtomicBool,
    /// Segments that are being flushed.
    pub flushing: Mutex<Vec<JournalSegment>>,
    /// The batches in memory that `disk corrupt` has damaged in the database.
    pub corrupted: CorruptedCachedBatches,
    killed: AtomicBool,
    closing: AtomicBool,
    failed: Mutex<Option<String>>,
    has_failed: AtomicBool,
    delay_ms: AtomicU64,
    is_full: AtomicBool,
    is_failing: AtomicBool,
}

impl DiskStoreShared {
    /// The state over a journal that already has writes.
    pub(crate) fn new(locations: JournalIndex, disk_space: DiskSpaceMonitor) -> DiskStoreShared {
        DiskStoreShared {
            locations,
            disk_space,
            capacity_bytes: AtomicU64::new(u64::MAX),
            ..DiskStoreShared::default()
        }
    }

    /// Whether the disk has failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Acquire)
    }

    /// Why the disk has failed, if it has.
    pub(crate) fn failure_reason(&self) -> Option<String> {
        self.failed.lock().clone()
    }

    /// Records that the disk has failed, and reports it once.
    pub(crate) fn mark_failed(&self, reason: &str, notify: &StoreEventCallback) {
        if self.is_killed() || self.has_failed.swap(true, Ordering::AcqRel) {
            return;
        }
        *self.failed.lock() = Some(reason.to_owned());
        notify(StorageThreadEvent::Failed { reason: reason.to_owned() });
    }

    /// Simulates the end of the process: nothing more is written.
    pub(crate) fn simulate_kill(&self) {
        self.killed.store(true, Ordering::Release);
    }

    /// Whether the process "has ended".
    pub(crate) fn is_killed(&self) -> bool {
        self.killed.load(Ordering::Acquire)
    }

    /// Announces a clean stop.
    pub(crate) fn begin_close(&self) {
        self.closing.store(true, Ordering::Release);
    }

    /// Whether long tasks have to end.
    pub(crate) fn is_stopping(&self) -> bool {
        self.closing.load(Ordering::Acquire) || self.is_killed()
    }

    /// Sleeps as long as the disk is slow; not on the broker's thread. The end of the fault or of
    /// the store ends the sleep, however long the delay is.
    pub(crate) fn sleep_injected_delay(&self) {
        const POLL_MS: u64 = 50;
        let mut slept_ms = 0;
        loop {
            let step_ms =
                self.delay_ms.load(Ordering::Relaxed).saturating_sub(slept_ms).min(POLL_MS);
            if step_ms == 0 || (slept_ms > 0 && self.is_stopping()) {
                return;
            }
            std::thread::sleep(Duration::from_millis(step_ms));
            slept_ms += step_ms;
        }
    }

    /// Whether writes have to wait (a fault).
    pub(crate) fn has_injected_delay(&self) -> bool {
        self.delay_ms.load(Ordering::Relaxed) > 0
    }

    /// # Errors
    /// If the disk is full or fails (faults).
    pub(crate) fn check_write_fault(&self) -> io::Result<()> {
        self.check_read_fault()?;
        if self.is_full.load(Ordering::Relaxed) {
            Err(io::ErrorKind::StorageFull.into())
        } else {
            Ok(())
        }
    }

    /// # Errors
    /// If the disk fails (a fault).
    pub(crate) fn check_read_fault(&self) -> io::Result<()> {
        if self.is_failing.load(Ordering::Relaxed) {
            Err(io::Error::other("the disk fails"))
        } else {
            Ok(())
        }
    }

    /// A flush is done.
    pub(crate) fn on_flushed(&self, last_op: WriteSeq, bytes: u64, notify: &StoreEventCallback) {
        self.flushed_op.store(last_op, Ordering::Release);
        self.synced_op.fetch_max(last_op, Ordering::AcqRel);
        self.flushed_bytes.fetch_add(bytes, Ordering::AcqRel);
        self.flushes.fetch_add(1, Ordering::Relaxed);
        self.flush_requested.store(false, Ordering::Release);
        self.notify_capacity_available(notify);
    }

    /// Notifies a broker that waits for capacity.
    pub(crate) fn notify_capacity_available(&self, notify: &StoreEventCallback) {
        if self.awaits_capacity.swap(false, Ordering::SeqCst) {
            notify(StorageThreadEvent::HasCapacity);
        }
    }

    /// Delays every write from now on; zero ends it.
    pub(crate) fn set_disk_delay(&self, delay: Duration) {
        self.delay_ms
            .store(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Makes the disk refuse writes, or accept them again.
    pub(crate) fn set_disk_full(&self, is_full: bool) {
        self.is_full.store(is_full, Ordering::Relaxed);
    }

    /// Makes every read and write fail, or heals the disk.
    pub(crate) fn set_disk_failing(&self, is_failing: bool) {
        self.is_failing.store(is_failing, Ordering::Relaxed);
    }
}
