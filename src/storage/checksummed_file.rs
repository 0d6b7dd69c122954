//! The file below the database, with a checksum for each of its blocks, because redb does not check
//! the pages that it reads. A block with a wrong checksum is returned as zeros, which redb reports
//! as an invalid page (`StorageError::Corrupted`); all others stay readable.
//!
//! The checksums are in a file beside the database (`store.sums`): two copies of the database's
//! first block, which is written in place, then pages of 1,023 checksums, each with its own
//! checksum. A database without this file (of format 1), or with a stale one, gets a new one after
//! redb has verified it (`redb/open.rs`).
//!
//! Invariants: a checksum is written before the database's first block refers to its block, so
//! checksums match after any end of the process. A damaged page of checksums loses the protection,
//! and no data.

use crate::files::{self, DataFile};
use parking_lot::Mutex;
use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::ops::Bound;
use std::path::{Path, PathBuf};

/// What a checksum covers, in bytes: redb's smallest page.
pub(crate) const BLOCK_BYTES: usize = 4096;
/// Checksums in a page; the last four bytes are the page's own.
const SUMS_PER_PAGE: usize = BLOCK_BYTES / 4 - 1;
const MAGIC: &[u8; 8] = b"kksums01";
/// Mark, number, length and checksum come before a copy of the first block.
const COPY_HEAD: usize = 24;
const COPY_MAX: usize = BLOCK_BYTES - COPY_HEAD;
/// The copies of the first block come before the checksums.
const COPIES: usize = 2;

/// A storage backend for redb that verifies a checksum for each block.
#[derive(Debug)]
pub(crate) struct ChecksummedFile {
    file: FileBackend,
    path: PathBuf,
    sums_file: DataFile,
    sums: Mutex<BlockChecksums>,
}

/// The checksums of a database's blocks.
#[derive(Debug, Default)]
pub(crate) struct BlockChecksums {
    /// One per block; 0 if it is not known.
    by_block: Vec<u32>,
    /// Pages of checksums that their file does not have yet.
    dirty_pages: BTreeSet<usize>,
    /// They were written and not synced.
    is_unsynced: bool,
    /// The database's first block, and the number of its last copy.
    first_block: Vec<u8>,
    copy_number: u64,
}

impl ChecksummedFile {
    /// Opens or creates a database's file and its checksums. Restores the first block from its copy
    /// if it is neither of the last two written.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn open(path: &Path) -> io::Result<ChecksummedFile> {
        let file = DataFile::open_or_create(path)?;
        let sums_file = DataFile::open_or_create(&checksums_path(path))?;
        let length = file.as_file().metadata()?.len();
        let is_new = length == 0;
        if is_new {
            sums_file.set_len(0)?;
        }
        let (mut sums, header) = BlockChecksums::read(path)?;
        if !header.is_empty() {
            file.write_all_at(&header, 0)?;
        }
        sums.by_block.resize(block_index(length), 0);
        let file = FileBackend::new(file.as_file().try_clone()?);
        Ok(ChecksummedFile { file, path: path.to_owned(), sums_file, sums: Mutex::new(sums) })
    }
}

/// The path of a database's checksums.
pub(crate) fn checksums_path(database: &Path) -> PathBuf {
    database.with_extension("sums")
}

/// Whether a database's checksums belong to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChecksumState {
    /// Its first block is one of the last two that were written with checksums.
    Current,
    /// Its first block is another: it is damaged, or a program without checksums has changed the
    /// file.
    Stale,
    /// There is no valid copy of its first block.
    Missing,
}

impl ChecksumState {
    /// # Errors
    /// The disk's error.
    pub(crate) fn of(database: &Path) -> io::Result<ChecksumState> {
        let bytes = read_start(&checksums_path(database), (COPIES * BLOCK_BYTES) as u64)?;
        let copies = first_block_copies(&bytes);
        let found = read_start(database, BLOCK_BYTES as u64)?;
        // The process may have ended between writing the copy and the block.
        Ok(if copies.iter().any(|(_, known)| found.starts_with(known)) {
            ChecksumState::Current
        } else if copies.is_empty() {
            ChecksumState::Missing
        } else {
            ChecksumState::Stale
        })
    }
}

/// Computes the checksums of a database as it is now, and stores them completely or not at all.
///
/// # Errors
/// The disk's error.
pub(crate) fn write_checksums(database: &Path) -> io::Result<()> {
    let mut file = File::open(database)?;
    let mut sums = BlockChecksums::default();
    let mut offset = 0;
    let mut chunk = Vec::new();
    while (&mut file).take(256 * BLOCK_BYTES as u64).read_to_end(&mut chunk)? > 0 {
        sums.update_for_write(offset, &chunk);
        offset += chunk.len() as u64;
        chunk.clear();
    }

    // The first block changes in place, and has its copies instead.
    sums.by_block[0] = 0;

    let path = checksums_path(database);
    let next_path = files::with_suffix(&checksums_path(database), ".next");
    let next = DataFile::create(&next_path)?;
    sums.write_dirty_pages(&next)?;
    sums.write_first_block_copy(0, &read_start(database, COPY_MAX as u64)?, &next)?;
    next.as_file().sync_data()?;
    files::rename(&next_path, &path)
}

impl BlockChecksums {
    /// Reads the checksums of a database. Also returns the bytes that restore its first block: none
    /// unless that is [`ChecksumState::Stale`].
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn read(database: &Path) -> io::Result<(BlockChecksums, Vec<u8>)> {
        let bytes = read_start(&checksums_path(database), u64::MAX)?;
        let mut sums = BlockChecksums::default();
        if let Some((number, newest)) = first_block_copies(&bytes).into_iter().max() {
            sums.copy_number = number;
            sums.first_block = newest.to_vec();
        }
        for page in bytes.as_chunks::<BLOCK_BYTES>().0.iter().skip(COPIES) {
            let (values, own) = page.split_at(SUMS_PER_PAGE * 4);
            let is_intact = crc32c::crc32c(values).to_le_bytes() == own;
            let value = |bytes: &[u8; 4]| if is_intact { u32::from_le_bytes(*bytes) } else { 0 };
            sums.by_block.extend(values.as_chunks().0.iter().map(value));
        }
        let is_stale = ChecksumState::of(database)? == ChecksumState::Stale;
        let header = if is_stale { sums.first_block.clone() } else { Vec::new() };
        Ok((sums, header))
    }

    /// Whether the whole blocks that begin at an offset match their checksums, as far as those are
    /// known.
    pub(crate) fn matches(&self, offset: u64, blocks: &[u8]) -> bool {
        let known = self.by_block.get(block_index(offset)..).unwrap_or_default();
        let (blocks, _) = blocks.as_chunks::<BLOCK_BYTES>();
        blocks
            .iter()
            .zip(known)
            .all(|(block, known)| *known == 0 || block_checksum(block) == *known)
    }

    fn update_for_write(&mut self, offset: u64, data: &[u8]) {
        let first = block_index(offset);
        if self.by_block.len() < first + data.len().div_ceil(BLOCK_BYTES) {
            self.by_block.resize(first + data.len().div_ceil(BLOCK_BYTES), 0);
        }
        let is_aligned = offset.is_multiple_of(BLOCK_BYTES as u64);
        for (n, block) in data.chunks(BLOCK_BYTES).enumerate() {
            // Only the first block is ever written in part.
            self.by_block[first + n] =
                if is_aligned && block.len() == BLOCK_BYTES { block_checksum(block) } else { 0 };
            self.dirty_pages.insert((first + n) / SUMS_PER_PAGE);
        }
    }

    /// Writes the checksums that their file does not have.
    fn write_dirty_pages(&mut self, to: &DataFile) -> io::Result<()> {
        for page in std::mem::take(&mut self.dirty_pages) {
            let values = &self.by_block[(page * SUMS_PER_PAGE).min(self.by_block.len())..];
            let mut bytes = Vec::with_capacity(BLOCK_BYTES);
            bytes.extend(
                values
                    .iter()
                    .take(SUMS_PER_PAGE)
                    .flat_map(|block_checksum| block_checksum.to_le_bytes()),
            );
            bytes.resize(SUMS_PER_PAGE * 4, 0);
            bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
            to.write_all_at(&bytes, ((page + COPIES) * BLOCK_BYTES) as u64)?;
            self.is_unsynced = true;
        }
        Ok(())
    }

    /// Writes a copy of the first block, in the place of the older one.
    fn write_first_block_copy(
        &mut self,
        offset: usize,
        data: &[u8],
        to: &DataFile,
    ) -> io::Result<()> {
        let end = offset + data.len();
        if end > COPY_MAX {
            return Ok(());
        }

        if self.first_block.len() < end {
            self.first_block.resize(end, 0);
        }
        self.first_block[offset..end].copy_from_slice(data);
        self.copy_number += 1;

        let mut bytes = Vec::with_capacity(BLOCK_BYTES);
        bytes.extend(MAGIC);
        bytes.extend(self.copy_number.to_le_bytes());
        bytes.extend(
            u32::try_from(self.first_block.len()).expect("a part of a block").to_le_bytes(),
        );
        bytes
            .extend(crc32c::crc32c_append(crc32c::crc32c(&bytes), &self.first_block).to_le_bytes());
        bytes.extend(&self.first_block);

        let slot = usize::try_from(self.copy_number % COPIES as u64).expect("one of two");
        self.is_unsynced = true;
        to.write_all_at(&bytes, (slot * BLOCK_BYTES) as u64)
    }
}

/// The valid copies of the first block in a file of checksums, each with its number.
fn first_block_copies(sums_file: &[u8]) -> Vec<(u64, &[u8])> {
    sums_file.chunks(BLOCK_BYTES).take(COPIES).filter_map(parse_first_block_copy).collect()
}

/// Number and content of a copy of the first block, if it is valid.
fn parse_first_block_copy(page: &[u8]) -> Option<(u64, &[u8])> {
    let (head, rest) = page.split_at_checked(COPY_HEAD)?;
    let field =
        |from: usize| u32::from_le_bytes(head[from..from + 4].try_into().expect("four bytes"));
    let block = rest.get(..usize::try_from(field(16)).ok()?)?;
    let is_intact = head.starts_with(MAGIC)
        && crc32c::crc32c_append(crc32c::crc32c(&head[..20]), block) == field(20);
    is_intact.then(|| (u64::from_le_bytes(head[8..16].try_into().expect("eight bytes")), block))
}

/// The first bytes of a file; none if it does not exist.
fn read_start(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| file.take(max_bytes).read_to_end(&mut bytes)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(bytes),
    }
}

fn block_index(offset: u64) -> usize {
    usize::try_from(offset).unwrap_or(usize::MAX) / BLOCK_BYTES
}

/// A block's checksum, which is never 0.
fn block_checksum(block: &[u8]) -> u32 {
    crc32c::crc32c(block).max(1)
}

impl StorageBackend for ChecksummedFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)?;
        if offset.is_multiple_of(BLOCK_BYTES as u64) && !self.sums.lock().matches(offset, out) {
            out.fill(0);
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut sums = self.sums.lock();
        let before = sums.by_block.len();
        let blocks = block_index(len);
        sums.by_block.resize(blocks, 0);
        if blocks < before {
            // Later blocks there are new.
            sums.dirty_pages.insert(blocks / SUMS_PER_PAGE);
            self.sums_file
                .set_len(((blocks.div_ceil(SUMS_PER_PAGE) + COPIES) * BLOCK_BYTES) as u64)?;
        }
        drop(sums);
        Ok(files::run_observed_change(&self.path, || Ok(self.file.set_len(len)?))?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut sums = self.sums.lock();
        sums.write_dirty_pages(&self.sums_file)?;
        if std::mem::take(&mut sums.is_unsynced) {
            self.sums_file.as_file().sync_data()?;
        }
        drop(sums);
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut sums = self.sums.lock();
        if offset < BLOCK_BYTES as u64 && data.len() < BLOCK_BYTES {
            // This write makes earlier ones reachable.
            sums.write_dirty_pages(&self.sums_file)?;
            sums.write_first_block_copy(offset_to_usize(offset), data, &self.sums_file)?;
        } else {
            sums.update_for_write(offset, data);
        }
        drop(sums);
        Ok(files::run_observed_change(&self.path, || Ok(self.file.write(offset, data)?))?)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.sums.lock().write_dirty_pages(&self.sums_file)?;
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}

fn offset_to_usize(offset: u64) -> usize {
    usize::try_from(offset).expect("within the first block")
}
