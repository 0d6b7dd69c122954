//! Returns the space of deleted records from a database to the file system, while its broker runs.
//!
//! redb reuses free pages, but its file shrinks only by a compaction, during which nothing can be
//! read. So the database is copied to a new file instead, and compacted in place only if the disk
//! has no room for the copy.
//!
//! Invariants: a copy costs at most [`DELETED_LOG_DIVISOR`] times the space that it frees, unless
//! the disk is nearly full. A stop does not wait for a copy.
//!
//! Not here: the journal's spare files (`backlog.rs`), and the copy itself (`redb/vacuum.rs`).

use crate::disk_space::try_lock_large_write;
use crate::faults::DiskStoreShared;
use crate::redb::{DatabaseError, LogDatabase};

/// Less is not worth a transaction: an empty database takes about as much.
const UNUSED_MIN_BYTES: u64 = 1024 * 1024;
/// The space of deleted logs is returned if it is at least the size of the file divided by this.
const DELETED_LOG_DIVISOR: u64 = 16;
/// The same for retention, whose space the next records of the same logs are likely to reuse.
const RETENTION_DIVISOR: u64 = 2;

/// Whether a database has enough unused space for [`reclaim_space`].
pub(crate) fn is_worthwhile(database: &LogDatabase, shared: &DiskStoreShared) -> bool {
    let usage = database.space_usage();
    let divisor = if usage.has_deleted_log { DELETED_LOG_DIVISOR } else { RETENTION_DIVISOR };
    usage.unused_bytes >= UNUSED_MIN_BYTES
        && (usage.unused_bytes >= usage.file_bytes / divisor || shared.disk_space.is_full())
}

/// Returns the unused space, unless another store of this process does so now. No flush may run
/// meanwhile.
///
/// # Errors
/// The disk's error; the database refuses further writes then.
pub(crate) fn reclaim_space(
    database: &LogDatabase,
    shared: &DiskStoreShared,
) -> Result<(), DatabaseError> {
    let Some(_large_write) = try_lock_large_write() else { return Ok(()) };
    let space = &shared.disk_space;
    let usage = database.space_usage();
    space.measure();

    let reclaimed = if space.is_scarce_after(usage.file_bytes.saturating_sub(usage.unused_bytes)) {
        database.compact()
    } else {
        database.vacuum(&|| {
            space.measure();
            shared.is_stopping() || space.is_full()
        })
    };

    space.measure();
    match reclaimed {
        // A reader of the damaged page reports it, and the flush that has to change it repairs the
        // file.
        Err(DatabaseError::Damaged(_)) => {
            database.forget_unused_space();
            Ok(())
        }
        reclaimed => reclaimed,
    }
}
