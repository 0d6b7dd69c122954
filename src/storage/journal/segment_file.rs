//! The file of a segment, which stays open during writes and for some time after. A long load fills
//! more segments than a process can have open files.

use parking_lot::Mutex;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::files::{self, DataFile};

/// The file of a journal segment, which can be closed and is then opened for each use.
#[derive(Debug)]
pub(crate) struct JournalSegmentFile {
    path: PathBuf,
    open: Mutex<Option<Arc<DataFile>>>,
    /// Whether its folder was synced since it got its name.
    is_name_synced: AtomicBool,
}

impl JournalSegmentFile {
    /// A file that is open.
    pub(crate) fn new(path: PathBuf, file: DataFile) -> JournalSegmentFile {
        let open = Mutex::new(Some(Arc::new(file)));
        JournalSegmentFile { path, open, is_name_synced: AtomicBool::new(false) }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The file; opened for the caller alone if it was closed.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn get_or_open(&self) -> io::Result<Arc<DataFile>> {
        if let Some(file) = &*self.open.lock() {
            return Ok(Arc::clone(file));
        }
        Ok(Arc::new(DataFile::open(&self.path)?))
    }

    /// Syncs it, and removes it from the page cache if `evicts`. The first sync includes its
    /// folder, because a power loss could otherwise leave the records without a file name.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn sync(&self, evicts: bool) -> io::Result<()> {
        let file = self.get_or_open()?;
        file.as_file().sync_data()?;
        if !self.is_name_synced.load(Ordering::Acquire) {
            self.path.parent().map_or(Ok(()), files::sync_folder)?;
            self.is_name_synced.store(true, Ordering::Release);
        }

        if evicts {
            evict_page_cache(file.as_file());
        }
        Ok(())
    }

    /// Closes it after its last use.
    pub(crate) fn close(&self) {
        *self.open.lock() = None;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_successful_sync_needs_the_folder() {
        let home = tempfile::tempdir().expect("a folder");
        let folder = home.path().join("broker-1");
        let elsewhere = home.path().join("elsewhere");
        files::create_folder(&folder).expect("created");
        let path = folder.join("journal");
        let file = JournalSegmentFile::new(path.clone(), DataFile::create(&path).expect("created"));

        // The open file follows a move of its folder, but the folder is opened by its path.
        files::rename(&folder, &elsewhere).expect("moved");
        assert_eq!(file.sync(false).map_err(|error| error.kind()), Err(io::ErrorKind::NotFound));

        files::rename(&elsewhere, &folder).expect("moved back");
        file.sync(false).expect("synced with its folder");
        files::rename(&folder, &elsewhere).expect("moved again");
        file.sync(false).expect("synced without its folder");
    }
}
