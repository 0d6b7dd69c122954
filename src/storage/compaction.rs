//! Compacts the store of a broker that does not run: `kafkarium data compact`.
//!
//! Invariants: the next start finds the same logs, values and loss markers as without a compaction,
//! and the same kind of shutdown. That holds after a kill or a full disk at any point, except that
//! the shutdown may then count as unclean.
//!
//! Not here: the compaction of a topic's records (`engine/log`).

use crate::recovery::{self, DATABASE_FILE, RecoveredStore};
use crate::redb::{DatabaseError, LogDatabase};
use crate::{StoreError, StoreOptions, dirs, files};
use std::path::{Path, PathBuf};

/// The log directories of a broker that have files. An empty one stays empty, because a start
/// recognises a missing disk by that.
pub fn used_log_dirs(broker_directory: &Path) -> Vec<PathBuf> {
    dirs::existing_log_dirs(broker_directory).filter(|folder| !dirs::is_empty_dir(folder)).collect()
}

/// Moves the journal of a log directory into its database, and returns the unused space of both to
/// the file system.
///
/// # Errors
/// If the store is in use, the disk fails or is full, or a page of the database is damaged.
pub fn compact_log_dir(directory: &Path, options: &StoreOptions) -> Result<(), StoreError> {
    with_flushed_database(directory, options, LogDatabase::compact)
}

/// Moves the journal of a log directory into its database, and then changes the database.
///
/// # Errors
/// As [`compact_log_dir`].
pub(crate) fn with_flushed_database<T>(
    directory: &Path,
    options: &StoreOptions,
    change: impl FnOnce(&LogDatabase) -> Result<T, DatabaseError>,
) -> Result<T, StoreError> {
    let RecoveredStore {
        tables,
        mut rows,
        mut flushed_op,
        waiting,
        last_op,
        current,
        was_clean,
        ..
    } = recovery::recover(directory, options)?;

    let in_directory = |error| StoreError::Io { path: directory.to_owned(), error };
    for sealed in waiting {
        // Each file is removed before the next flush, so a nearly full disk is enough.
        let flushed =
            recovery::flush_segment(directory, sealed, &tables, &mut rows, &mut flushed_op)?;
        files::remove_file(&flushed).map_err(in_directory)?;
    }

    let changed = change(&tables)
        .map_err(|error| StoreError::Database { path: directory.join(DATABASE_FILE), error })?;
    drop(tables);

    if was_clean {
        files::remove_file(current.path()).map_err(in_directory)?;
        recovery::write_clean_marker(directory, last_op).map_err(in_directory)?;
    }
    Ok(changed)
}
