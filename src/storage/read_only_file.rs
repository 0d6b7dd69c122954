//! A backend for redb that leaves the file unchanged: redb writes whenever it opens, repairs or
//! closes a database, and these writes stay in memory.
//!
//! redb's own `ReadOnlyDatabase` takes no backend, so it cannot verify our checksums, and it
//! refuses a database that was not closed.

use crate::checksummed_file::{BLOCK_BYTES, BlockChecksums};
use crate::files::DataFile;
use parking_lot::Mutex;
use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};
use std::io;
use std::ops::Bound;
use std::path::Path;

/// A database's file, with redb's changes in memory above it.
#[derive(Debug)]
pub(crate) struct ReadOnlyFile {
    file: FileBackend,
    sums: BlockChecksums,
    changes: Mutex<UnwrittenChanges>,
}

#[derive(Debug)]
struct UnwrittenChanges {
    length: u64,
    /// The bytes of the file that no truncation has removed.
    file_length: u64,
    /// Each write with its position, in order. Opening and closing take a few.
    writes: Vec<(u64, Vec<u8>)>,
}

impl ReadOnlyFile {
    /// Opens a file whose blocks have to match `sums`. `header` replaces its first bytes.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn open(
        path: &Path,
        sums: BlockChecksums,
        header: &[u8],
    ) -> io::Result<ReadOnlyFile> {
        let file = DataFile::open(path)?.as_file().try_clone()?;
        let length = file.metadata()?.len();
        let changes =
            UnwrittenChanges { length, file_length: length, writes: vec![(0, header.to_vec())] };
        Ok(ReadOnlyFile { file: FileBackend::new(file), sums, changes: Mutex::new(changes) })
    }
}

/// The bytes from one position to another, or 0 if the second is not behind the first.
fn distance(from: u64, to: u64) -> usize {
    usize::try_from(to.saturating_sub(from)).unwrap_or(usize::MAX)
}

impl StorageBackend for ReadOnlyFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.changes.lock().length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let changes = self.changes.lock();
        if out.len() > distance(offset, changes.length) {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }

        let (stored, extended) =
            out.split_at_mut(out.len().min(distance(offset, changes.file_length)));
        self.file.read(offset, stored)?;
        extended.fill(0);
        if offset.is_multiple_of(BLOCK_BYTES as u64) && !self.sums.matches(offset, stored) {
            stored.fill(0);
        }

        for (position, bytes) in &changes.writes {
            let to = out.get_mut(distance(offset, *position)..).unwrap_or_default();
            let from = bytes.get(distance(*position, offset)..).unwrap_or_default();
            let length = to.len().min(from.len());
            to[..length].copy_from_slice(&from[..length]);
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let mut changes = self.changes.lock();
        changes.length = length;
        changes.file_length = changes.file_length.min(length);
        changes
            .writes
            .iter_mut()
            .for_each(|(position, bytes)| bytes.truncate(distance(*position, length)));
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.changes.lock().writes.push((offset, data.to_vec()));
        Ok(())
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    // A database that is in use changes while it is read, and would seem damaged.
    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }
}
