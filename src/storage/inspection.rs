//! Reads the store of a broker that is down.
//!
//! Opening a store recovers it, which changes its files and removes the mark of a clean shutdown.
//! So this opens a copy.

use crate::{BrokerStore, StoreError, StoreOptions, files, noop_listener};
use kafkarium_engine::io::LogReader;
use std::io;
use std::path::Path;

/// The most bytes that are copied.
const COPY_BYTES_MAX: u64 = 1 << 30;

/// Passes the logs in a directory to `inspect`, as the broker's next start would find them.
///
/// # Errors
/// If the files are larger than 1 GiB, or cannot be copied or opened.
pub fn inspect_closed_store(
    directory: &Path,
    log_dirs: u8,
    inspect: impl FnOnce(&dyn LogReader),
) -> Result<(), StoreError> {
    let failed = |error| StoreError::Io { path: directory.to_owned(), error };
    let copy = tempfile::tempdir().map_err(failed)?;
    let mut bytes_left = COPY_BYTES_MAX;
    copy_folder(directory, copy.path(), &mut bytes_left).map_err(failed)?;

    let options = StoreOptions { log_dirs, ..StoreOptions::default() };
    inspect(&BrokerStore::open(copy.path(), options, noop_listener())?);
    Ok(())
}

fn copy_folder(from: &Path, to: &Path, bytes_left: &mut u64) -> io::Result<()> {
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        let target = to.join(entry.file_name());
        if metadata.is_dir() {
            files::create_folder(&target)?;
            copy_folder(&entry.path(), &target, bytes_left)?;
        } else {
            *bytes_left =
                bytes_left.checked_sub(metadata.len()).ok_or(io::ErrorKind::FileTooLarge)?;
            files::copy_file(&entry.path(), &target)?;
        }
    }
    Ok(())
}
