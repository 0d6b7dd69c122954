//! The progress of a running query, and its cancellation. The reader, SQLite and the caller are
//! three threads.

use kafkarium_client::consumer::{ReadGap, ReadGaps};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The most warnings that wait for their report.
const WARNINGS_MAX: usize = 20;

/// The progress counters and the cancellation flag of a running query.
#[derive(Debug, Default)]
pub struct SqlQueryProgressHandle {
    /// Records handed to SQLite.
    records_read: AtomicU64,
    /// Offsets that are done, and all that are to be read.
    done_offsets: AtomicU64,
    total_offsets: AtomicU64,
    /// Values that were checked, and those of them that are no JSON.
    values: AtomicU64,
    not_json: AtomicU64,
    /// Those of them that begin like data with a schema.
    with_schema: AtomicU64,
    /// The query ends with the present result.
    is_cancelled: Arc<AtomicBool>,
    /// A reader has stopped for that.
    is_partial: AtomicBool,
    /// The gaps that are not reported yet.
    gaps: Mutex<ReadGaps>,
    /// The warnings that are not reported yet, each once.
    warnings: Mutex<Vec<String>>,
}

/// The progress of a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueryProgress {
    /// Records that were read.
    pub read: u64,
    /// The number of offsets that were scanned.
    pub done: u64,
    /// The number of offsets to scan, as far as it is known.
    pub total: u64,
}

impl QueryProgress {
    /// The share of the offsets that are done, 0 to 100.
    pub fn percent(self) -> u64 {
        self.done.min(self.total) * 100 / self.total.max(1)
    }
}

impl SqlQueryProgressHandle {
    /// A monitor whose query ends with a partial result once the flag is set.
    pub fn new(is_cancelled: Arc<AtomicBool>) -> SqlQueryProgressHandle {
        SqlQueryProgressHandle { is_cancelled, ..SqlQueryProgressHandle::default() }
    }

    /// The current progress.
    pub fn progress(&self) -> QueryProgress {
        let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
        QueryProgress {
            read: load(&self.records_read),
            done: load(&self.done_offsets),
            total: load(&self.total_offsets),
        }
    }

    /// How many values were checked for JSON, and how many of those are none.
    pub fn checked_and_non_json_counts(&self) -> (u64, u64) {
        (self.values.load(Ordering::Relaxed), self.not_json.load(Ordering::Relaxed))
    }

    /// Whether there were values that only a schema registry can decode.
    pub fn needs_schema_registry(&self) -> bool {
        self.with_schema.load(Ordering::Relaxed) > 0
    }

    /// Whether some records were not read, because the query was ended early.
    pub fn is_result_partial(&self) -> bool {
        self.is_partial.load(Ordering::Relaxed)
    }

    /// A sentence about the records that were deleted before they were read, since the last call.
    pub fn take_gaps(&self) -> Option<String> {
        std::mem::take(&mut *self.gaps.lock()).to_text()
    }

    /// Where the result may differ from what its user expects, since the last call.
    pub fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut *self.warnings.lock())
    }

    pub(super) fn warn(&self, warning: String) {
        let mut warnings = self.warnings.lock();
        if warnings.len() < WARNINGS_MAX && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }

    pub(super) fn add_gaps(&self, gaps: Vec<ReadGap>) {
        self.gaps.lock().extend(gaps);
    }

    pub(super) fn count_record(&self) {
        self.records_read.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn add_total_offsets(&self, offsets: u64) {
        self.total_offsets.fetch_add(offsets, Ordering::Relaxed);
    }

    pub(super) fn add_done_offsets(&self, offsets: u64) {
        self.done_offsets.fetch_add(offsets, Ordering::Relaxed);
    }

    pub(super) fn count_json_check(&self, is_json: bool) {
        self.values.fetch_add(1, Ordering::Relaxed);
        if !is_json {
            self.not_json.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn count_undecoded_value(&self) {
        self.with_schema.fetch_add(1, Ordering::Relaxed);
    }

    /// Whether a reader has to stop; if so, the result is marked as partial.
    pub(super) fn should_stop(&self) -> bool {
        let should_stop = self.is_cancelled.load(Ordering::Acquire);
        if should_stop {
            self.is_partial.store(true, Ordering::Relaxed);
        }
        should_stop
    }
}
