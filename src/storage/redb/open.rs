//! Opens a database in any state: complete, with stale checksums, without its header, or damaged.
//!
//! Checksums are stale after a program without them has changed the file, as
//! `kafkarium data compact` did up to ed85fe1. redb has checksums of its own, which take a scan of
//! the whole file to verify: they decide then.
//!
//! Invariants: a file is examined read-only first. It is changed only if it is usable, so a file
//! that is set aside is as it was found. A file that was set aside earlier is never replaced.
//!
//! Not here: copying what is readable of a damaged database (`redb/salvage.rs`).

use super::{
    DatabaseError, LogDatabase, LogDatabaseMetadata, Result, catch_redb_panic, io_error,
    lost_header,
};
use crate::checksummed_file::{BlockChecksums, ChecksumState, checksums_path, write_checksums};
use crate::files::{self, DataFile};
use crate::read_only_file::ReadOnlyFile;
use kafkarium_engine::data_loss::StoreDataLoss;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The extension of a database without readable data.
const DAMAGED_EXTENSION: &str = "redb.damaged";

/// A usable database.
#[derive(Debug)]
pub(crate) struct OpenedDatabase {
    pub tables: LogDatabase,
    /// What is in it besides batches.
    pub contents: LogDatabaseMetadata,
    /// Lost values, and lost logs whose names are unknown.
    pub lost: StoreDataLoss,
}

/// How a file is read while it is examined.
#[derive(Clone, Copy)]
enum ReadMode<'a> {
    /// With its checksums, and the first block that is stored with them.
    Checked,
    /// Without checksums, and with these bytes in the place of its first ones.
    Unchecked { header: &'a [u8] },
}

const AS_STORED: ReadMode = ReadMode::Unchecked { header: &[] };

/// Opens a database. Repairs it first if the names of its logs are damaged.
///
/// # Errors
/// If the file cannot be opened or written, or is in use.
pub(crate) fn open_or_repair(path: &Path, cache_bytes: usize) -> Result<OpenedDatabase> {
    let file = DatabaseFile { path, cache_bytes };
    LogDatabase::new(path, cache_bytes).finish_interrupted_move()?;
    let repaired = if path.exists() { file.repair_if_damaged() } else { Ok(None) };
    let mut everything = match repaired {
        Ok(Some(repaired)) => return Ok(repaired),
        Ok(None) => None,
        Err(DatabaseError::Damaged(reason)) => {
            file.set_aside().map_err(io_error)?;
            Some(format!("the database could not be opened: {reason}"))
        }
        Err(error) => return Err(error),
    };

    let tables = LogDatabase::open(path, cache_bytes)?;
    let contents = tables.load_metadata()?;
    // A kill has interrupted the start that found the damage, before its flush stored the marker.
    if contents.flushed == 0 && path.with_extension(DAMAGED_EXTENSION).exists() {
        everything.get_or_insert_with(|| "the database could not be opened".to_owned());
    }
    Ok(OpenedDatabase {
        tables,
        contents,
        lost: StoreDataLoss { everything, ..StoreDataLoss::default() },
    })
}

/// The file of a database that is not open yet.
struct DatabaseFile<'a> {
    path: &'a Path,
    cache_bytes: usize,
}

impl DatabaseFile<'_> {
    /// Returns a new database with the readable data, or `None` if the file itself is usable.
    ///
    /// # Errors
    /// [`DatabaseError::Damaged`] if nothing is readable.
    fn repair_if_damaged(&self) -> Result<Option<OpenedDatabase>> {
        if self.path.metadata().map_err(io_error)?.len() == 0 {
            return Err(DatabaseError::Damaged("the file is empty".to_owned()));
        }

        let state = ChecksumState::of(self.path).map_err(io_error)?;
        if self.needs_new_checksums(state)? {
            if let Some(header) = self.find_intact_header()? {
                self.adopt(&header).map_err(io_error)?;
                return Ok(None);
            }
            if state == ChecksumState::Stale {
                let reason = "the database fails its own checksums";
                return self
                    .open_read_only(AS_STORED)?
                    .salvage(reason, Some(reason.to_owned()))
                    .map(Some);
            }
        }

        let tables = self.open_read_only(ReadMode::Checked)?;
        match tables.load_metadata() {
            Ok(_) => Ok(None),
            Err(DatabaseError::Damaged(reason)) => tables.salvage(&reason, None).map(Some),
            Err(error) => Err(error),
        }
    }

    /// Whether the checksums describe another file than this one. If only its first block is
    /// damaged, they are right.
    fn needs_new_checksums(&self, state: ChecksumState) -> Result<bool> {
        Ok(match state {
            ChecksumState::Current => false,
            ChecksumState::Missing => true,
            ChecksumState::Stale if self.last_write_if_intact(ReadMode::Checked)?.is_some() => {
                false
            }
            ChecksumState::Stale if self.last_write_if_intact(AS_STORED)?.is_some() => true,
            ChecksumState::Stale => {
                let contents = self
                    .open_read_only(ReadMode::Checked)
                    .and_then(|tables| tables.load_metadata());
                unless_damaged(contents)?.is_none()
            }
        })
    }

    /// The newest header below which every page is intact. It is empty if that is the file's own.
    fn find_intact_header(&self) -> Result<Option<Vec<u8>>> {
        if self.last_write_if_intact(AS_STORED)?.is_some() {
            return Ok(Some(Vec::new()));
        }
        let mut intact = Vec::new();
        for header in lost_header::candidate_headers(self.path).map_err(io_error)? {
            let last_write = self.last_write_if_intact(ReadMode::Unchecked { header: &header })?;
            intact.extend(last_write.map(|last_write| (last_write, header)));
        }
        // If it is not the last commit, recovery finds the gap to the journal or to the mark of the
        // clean stop.
        Ok(intact.into_iter().max().map(|(_, header)| header))
    }

    /// The number of the last write in the database, if every page matches redb's checksums.
    fn last_write_if_intact(&self, mode: ReadMode) -> Result<Option<u64>> {
        let verified = self.open_read_only(mode).and_then(|tables| {
            let mut exclusive = tables.lock_exclusive();
            let database = exclusive.as_mut().and_then(Arc::get_mut).expect("it was opened here");
            let is_intact = catch_redb_panic(|| Ok(database.check_integrity()?))?;
            drop(exclusive);
            Ok(is_intact.then_some(tables.load_metadata()?.flushed))
        });
        Ok(unless_damaged(verified)?.flatten())
    }

    fn open_read_only(&self, mode: ReadMode) -> Result<LogDatabase> {
        let file = match mode {
            ReadMode::Checked => BlockChecksums::read(self.path)
                .and_then(|(sums, header)| ReadOnlyFile::open(self.path, sums, &header)),
            ReadMode::Unchecked { header } => {
                ReadOnlyFile::open(self.path, BlockChecksums::default(), header)
            }
        };

        let tables = LogDatabase::new(self.path, self.cache_bytes);
        let database =
            tables.open_backend(file.map_err(io_error)?).map_err(|error| match (mode, error) {
                // A damaged byte can name an older file format.
                (
                    ReadMode::Unchecked { .. },
                    DatabaseError::Redb(error @ redb::Error::UpgradeRequired(_)),
                ) => DatabaseError::Damaged(error.to_string()),
                (_, error) => error,
            })?;
        *tables.lock_exclusive() = Some(Arc::new(database));
        Ok(tables)
    }

    /// Gives a verified file its header and new checksums. After a kill the next start verifies it
    /// again.
    fn adopt(&self, header: &[u8]) -> io::Result<()> {
        files::remove_file(&checksums_path(self.path))?;
        let file = DataFile::open(self.path)?;
        file.write_all_at(header, 0)?;
        file.as_file().sync_data()?;
        write_checksums(self.path)
    }

    /// Keeps the file and its checksums for a manual recovery, under names that no start opens.
    fn set_aside(&self) -> io::Result<()> {
        let numbered =
            (2..).map(|number| self.path.with_extension(format!("{DAMAGED_EXTENSION}-{number}")));
        let mut names =
            std::iter::once(self.path.with_extension(DAMAGED_EXTENSION)).chain(numbered);
        let name: PathBuf = names.find(|name| !name.exists()).expect("the numbers do not end");
        files::rename(self.path, &name)?;
        let sums = checksums_path(self.path);
        if sums.exists() {
            files::rename(&sums, &files::with_suffix(&name, ".sums"))
        } else {
            Ok(())
        }
    }
}

/// `None` for damage. Other errors stay errors.
fn unless_damaged<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(DatabaseError::Damaged(_)) => Ok(None),
        result => result.map(Some),
    }
}
