//! Writes files with keys and passwords, with their paths in errors.
//!
//! Invariants: only its owner can read a file. It appears under its name with all its content, so a
//! process that is killed leaves the old or the new one.

use kafkarium_storage::{durable_file, files};
use std::io;
use std::path::Path;

/// Creates a folder, if it is missing.
///
/// # Errors
/// The error of the disk.
pub(crate) fn create_private_dir(path: &Path) -> io::Result<()> {
    files::create_folder(path).map_err(|error| error_with_path(path, &error))
}

/// Writes a file, and replaces an old one.
///
/// # Errors
/// The error of the disk; the old file remains.
pub(crate) fn write_private(path: &Path, contents: &[u8]) -> io::Result<()> {
    durable_file::replace_unsynced(path, contents).map_err(|error| error_with_path(path, &error))
}

/// An error with the file that it is about.
pub(crate) fn error_with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
