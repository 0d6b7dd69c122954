//! The file of a segment, which stays open during writes and for some time after. A long load fills
//! more segments than a process can have open files.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use crate::files::DataFile;
use crate::lock_unpoisoned;

/// The file of a journal segment, which can be closed and is then opened for each use.
#[derive(Debug)]
pub(crate) struct JournalSegmentFile {
    path: PathBuf,
    open: Mutex<Option<Arc<DataFile>>>,
}

impl JournalSegmentFile {
    /// A file that is open.
    pub(crate) fn new(path: PathBuf, file: DataFile) -> JournalSegmentFile {
        JournalSegmentFile { path, open: Mutex::new(Some(Arc::new(file))) }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The file; opened for the caller alone if it was closed.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn get_or_open(&self) -> io::Result<Arc<DataFile>> {
        if let Some(file) = &*lock_unpoisoned(&self.open) {
            return Ok(Arc::clone(file));
        }
        Ok(Arc::new(DataFile::open(&self.path)?))
    }

    /// Syncs it, and removes it from the page cache if `evicts`.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn sync(&self, evicts: bool) -> io::Result<()> {
        let file = self.get_or_open()?;
        file.as_file().sync_data()?;
        if evicts {
            evict_page_cache(file.as_file());
        }
        Ok(())
    }

    /// Closes it after its last use.
    pub(crate) fn close(&self) {
        *lock_unpoisoned(&self.open) = None;
    }
}

#[cfg(target_os = "linux")]
fn evict_page_cache(file: &File) {
    // Only advice: pages that stay do no harm.
    let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
}

/// macOS has no such call.
#[cfg(not(target_os = "linux"))]
fn evict_page_cache(_: &File) {}
