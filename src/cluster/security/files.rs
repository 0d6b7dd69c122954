//! Writes files with keys and passwords, with their paths in errors.
//!
//! Invariants: only its owner can read a file. It appears under its name with all its content, so a process that is
//! killed leaves the old or the new one.

use crate::cluster::store::{files, kept};
use std::io;
use std::path::Path;

/// Creates a folder, if it is missing.
///
/// # Errors
/// The error of the disk.
pub fn folder(path: &Path) -> io::Result<()> {
    files::create_folder(path).map_err(|error| about(path, &error))
}

/// Writes a file, and replaces an old one.
///
/// # Errors
/// The error of the disk; the old file remains.
pub fn write(path: &Path, contents: &[u8]) -> io::Result<()> {
    kept::replace_unsynced(path, contents).map_err(|error| about(path, &error))
}

/// An error with the file that it is about.
pub fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
