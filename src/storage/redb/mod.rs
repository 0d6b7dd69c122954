//! The database: one redb file per broker. Each flush is one transaction.
//!
//! A log is a stream of bytes: its batches one after another, split every 65,512 bytes (a redb page
//! of 64 KiB without its own 24 bytes) into values of one table for all logs. The last value of a
//! flush may be shorter, and is never extended later. A second table has the positions at which
//! some batches start in the stream: at least the first batch that starts in each value. Extents,
//! names, named values and the number of the last write are in the same transaction, so the file is
//! consistent whenever it is opened.
//!
//! Batches that compaction has rewritten are in a third table, by their first offset, because they
//! may be longer than before and the stream has no space for them. They leave a gap in the stream;
//! the first batch after a gap starts a value and is in the index (`redb/compacted.rs`). A log is
//! both tables, merged by offset.
//!
//! Invariants: the first batch of a log is in the index, so a search never starts in the middle of
//! a batch. A truncation moves the end of the stream back, and removes the values after it in the
//! same transaction, so no stale bytes remain at a reused position.
//!
//! Not here: writes between flushes, and any cache of batches (`tail.rs`).

mod compacted;
mod holes;
mod lost_header;
mod open;
mod salvage;
mod snapshot;
mod stream;
mod vacuum;
mod writer;

use crate::flush::{StorageFlushChanges, StoredLogMetadata, VALUE_SIZE};
use crate::read_limit::ReadLimit;
pub(crate) use open::{OpenedDatabase, open_or_repair};
use redb::{
    Database, ReadOnlyTable, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition,
    TableError,
};

use crate::checksummed_file::{ChecksummedFile, checksums_path};
use crate::{WriteSeq, batch_size, files, panic_message};
use bytes::Bytes;
use holes::DamagedOffsetRanges;
use kafkarium_base::panics::{catch_expected, silence_expected};
use kafkarium_engine::data_loss::StoreDataLoss;
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::ids::LogId;
use parking_lot::{Mutex, RwLock, RwLockWriteGuard};
use std::collections::BTreeMap;
use std::io;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use stream::{chunk_containing, missing_byte_error, search_start_position, visit_headers};
use vacuum::DatabaseSpaceUsage;
use writer::DbFlushWriter;

const DATA: TableDefinition<(u64, u64), &[u8]> = TableDefinition::new("data");
const INDEX: TableDefinition<(u64, i64), u64> = TableDefinition::new("index");
/// Runs of batches that were rewritten, each at most [`VALUE_SIZE`] unless it is a single batch.
const REWRITTEN: TableDefinition<(u64, i64), &[u8]> = TableDefinition::new("rewritten");
const LOGS: TableDefinition<u64, &[u8]> = TableDefinition::new("logs");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");
const STORE: TableDefinition<&str, u64> = TableDefinition::new("store");

/// The layout's version, under [`FORMAT_KEY`].
const FORMAT: u64 = 1;
const FORMAT_KEY: &str = "format";
const FLUSHED_KEY: &str = "flushed";
/// See [`DatabaseSpaceUsage::unused_bytes`]. Earlier versions ignore it.
const UNUSED_KEY: &str = "unused";
/// Exists while [`DatabaseSpaceUsage::has_deleted_log`] is true. Earlier versions ignore it.
const DELETED_LOG_KEY: &str = "deleted log";

/// The batch tables, opened for reading as the last flush left them.
struct DbReadSnapshot {
    data: ReadOnlyTable<(u64, u64), &'static [u8]>,
    index: ReadOnlyTable<(u64, i64), u64>,
    logs: ReadOnlyTable<u64, &'static [u8]>,
    rewritten: Option<compacted::CompactedRunTable>,
}

type Result<T> = std::result::Result<T, DatabaseError>;

/// The extension of a database until it is complete.
const TEMP_EXTENSION: &str = "redb.making";

/// What went wrong in the database.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// redb or the disk. After it the database takes no more writes until it is opened again.
    #[error("{0}")]
    Redb(redb::Error),
    /// The file does not hold what we wrote.
    #[error("damaged: {0}")]
    Damaged(String),
    /// Some of a log's offsets cannot be read; the others can.
    #[error("the offsets {} to {} are damaged on the disk", _0.start, _0.end - 1)]
    Hole(
        /// The offsets, from the end of one batch to the beginning of another.
        Range<i64>,
    ),
}

impl From<redb::Error> for DatabaseError {
    fn from(error: redb::Error) -> DatabaseError {
        match error {
            redb::Error::Corrupted(found) => DatabaseError::Damaged(found),
            // A thread has panicked because of invalid data.
            redb::Error::LockPoisoned(_) => DatabaseError::Damaged(error.to_string()),
            redb::Error::Io(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof
                ) =>
            {
                DatabaseError::Damaged(error.to_string())
            }
            error => DatabaseError::Redb(error),
        }
    }
}

macro_rules! from_redb {
    ($($error:ty),*) => { $(
        impl From<$error> for DatabaseError {
            fn from(error: $error) -> DatabaseError {
                redb::Error::from(error).into()
            }
        }
    )* };
}
from_redb!(
    redb::DatabaseError,
    redb::TransactionError,
    redb::TableError,
    redb::StorageError,
    redb::CommitError,
    redb::SetDurabilityError,
    redb::CompactionError
);

/// Everything but the batches.
#[derive(Debug, Default)]
pub(crate) struct LogDatabaseMetadata {
    pub rows: BTreeMap<LogId, StoredLogMetadata>,
    /// The named values.
    pub meta: BTreeMap<String, Bytes>,
    /// The number of the last write that is in here.
    pub flushed: WriteSeq,
}

/// A broker's database. Created at its first flush: a broker that has written nothing has no file.
#[derive(Debug)]
pub(crate) struct LogDatabase {
    path: PathBuf,
    cache_bytes: usize,
    database: RwLock<Option<Arc<Database>>>,
    snapshot: snapshot::DbSnapshotCache,
    /// Offsets that are known to be unreadable.
    holes: Mutex<DamagedOffsetRanges>,
    /// The number of the last write in it.
    flushed: AtomicU64,
    space_usage: Mutex<DatabaseSpaceUsage>,
}

impl LogDatabase {
    /// Opens the database if there is one, damaged or not: reads detect the damage.
    ///
    /// # Errors
    /// If the file cannot be opened, is in use, or is no database.
    pub(crate) fn open(path: &Path, cache_bytes: usize) -> Result<LogDatabase> {
        let tables = LogDatabase::new(path, cache_bytes);
        tables.finish_interrupted_move()?;
        match std::fs::metadata(path) {
            Ok(found) if found.len() == 0 => {
                return Err(DatabaseError::Damaged("the file is empty".to_owned()));
            }
            Ok(_) => drop(tables.open_or_create()?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(io_error(error)),
        }
        Ok(tables)
    }

    fn new(path: &Path, cache_bytes: usize) -> LogDatabase {
        LogDatabase {
            path: path.to_owned(),
            cache_bytes,
            database: RwLock::default(),
            snapshot: snapshot::DbSnapshotCache::default(),
            holes: Mutex::default(),
            flushed: AtomicU64::new(0),
            space_usage: Mutex::default(),
        }
    }

    fn database(&self) -> Option<Arc<Database>> {
        self.database.read().clone()
    }

    fn open_or_create(&self) -> Result<Arc<Database>> {
        if let Some(database) = self.database() {
            return Ok(database);
        }
        let database = Arc::new(if self.path.exists() {
            self.open_at(&self.path)?
        } else {
            self.create_new()?
        });
        *self.database.write() = Some(Arc::clone(&database));
        Ok(database)
    }

    fn open_at(&self, path: &Path) -> Result<Database> {
        self.open_backend(ChecksummedFile::open(path).map_err(io_error)?)
    }

    fn open_backend(&self, file: impl StorageBackend) -> Result<Database> {
        silence_expected();
        catch_redb_panic(|| {
            let mut builder = Database::builder();
            builder.set_cache_size(self.cache_bytes);
            Ok(builder.create_with_backend(file)?)
        })
    }

    /// Creates the database under another name: if the process ends during the creation, redb never
    /// recognises the file as its own.
    fn create_new(&self) -> Result<Database> {
        let temp_path = self.path.with_extension(TEMP_EXTENSION);
        files::remove_file(&temp_path).map_err(io_error)?;
        let database = self.open_at(&temp_path)?;
        self.move_into_place(&temp_path)?;
        Ok(database)
    }

    /// Gives a complete database its name. Its checksums follow last: beside another database they
    /// would make that one seem damaged.
    fn move_into_place(&self, temp_path: &Path) -> Result<()> {
        files::remove_file(&checksums_path(&self.path))
            .and_then(|()| {
                if temp_path.exists() { files::rename(temp_path, &self.path) } else { Ok(()) }
            })
            .and_then(|()| files::rename(&checksums_path(temp_path), &checksums_path(&self.path)))
            .and_then(|()| self.path.parent().map_or(Ok(()), files::sync_folder))
            .map_err(io_error)
    }

    /// Completes a [`LogDatabase::move_into_place`] that a kill has interrupted, or removes an
    /// incomplete copy.
    fn finish_interrupted_move(&self) -> Result<()> {
        let temp_path = self.path.with_extension(TEMP_EXTENSION);
        // An open database has checksums, so only that move leaves these files.
        if self.path.exists()
            && !checksums_path(&self.path).exists()
            && checksums_path(&temp_path).exists()
        {
            return self.move_into_place(&temp_path);
        }
        files::remove_file(&temp_path)
            .and_then(|()| files::remove_file(&checksums_path(&temp_path)))
            .map_err(io_error)
    }

    /// Reads everything but the batches.
    ///
    /// # Errors
    /// The disk's error, or another format.
    pub(crate) fn load_metadata(&self) -> Result<LogDatabaseMetadata> {
        catch_redb_panic(|| self.load_metadata_unguarded())
    }

    /// Checks the format, and reads the rows of the logs, the named values and the damaged ranges.
    fn load_metadata_unguarded(&self) -> Result<LogDatabaseMetadata> {
        let mut contents = LogDatabaseMetadata::default();
        let Some(database) = self.database() else { return Ok(contents) };
        let read = database.begin_read()?;
        let store = match read.open_table(STORE) {
            Ok(store) => store,
            // Created, but never flushed to.
            Err(TableError::TableDoesNotExist(_)) => return Ok(contents),
            Err(error) => return Err(error.into()),
        };

        match store.get(FORMAT_KEY)?.map(|format| format.value()) {
            Some(FORMAT) => {}
            other => {
                return Err(DatabaseError::Damaged(format!(
                    "format {other:?} where {FORMAT} is expected"
                )));
            }
        }

        contents.flushed = store.get(FLUSHED_KEY)?.map_or(0, |flushed| flushed.value());
        let unused_bytes = store.get(UNUSED_KEY)?.map_or(0, |unused| unused.value());
        self.set_space_usage(unused_bytes, store.get(DELETED_LOG_KEY)?.is_some());
        for entry in read.open_table(LOGS)?.iter()? {
            let (id, row) = entry?;
            let id = id.value();
            let row = StoredLogMetadata::decode(row.value())
                .ok_or_else(|| DatabaseError::Damaged(format!("row of log {id}")))?;
            contents.rows.insert(LogId(id), row);
        }
        for entry in read.open_table(META)?.iter()? {
            let (key, value) = entry?;
            contents.meta.insert(key.value().to_owned(), Bytes::copy_from_slice(value.value()));
        }

        *self.holes.lock() = DamagedOffsetRanges::load(&read)?;
        self.flushed.store(contents.flushed, Ordering::Release);
        Ok(contents)
    }

    /// Adds the batches from the one with the first of these offsets (or the first after it) to the
    /// last one that ends within them: the first in any case, more while their total size stays
    /// within the limit. Returns whether there are no more.
    ///
    /// # Errors
    /// The disk's error, or [`DatabaseError::Hole`] where the first of them cannot be read.
    pub(crate) fn read(
        &self,
        log: LogId,
        within: Range<i64>,
        limit: ReadLimit,
        into: &mut Vec<Batch>,
    ) -> Result<bool> {
        let (intact, is_all) = self.range_before_damage(log, within)?;
        let before = into.len();
        match catch_redb_panic(|| self.read_intact(log, intact.clone(), limit, into)) {
            Ok(is_complete) => Ok(is_complete && is_all),
            Err(DatabaseError::Damaged(_)) => {
                into.truncate(before);
                Ok(self.read_damaged_log(log, intact, limit.max_bytes, into)? && is_all)
            }
            Err(error) => Err(error),
        }
    }

    /// The part of these offsets that lies before the first known hole, and whether that is all of
    /// them.
    fn range_before_damage(&self, log: LogId, within: Range<i64>) -> Result<(Range<i64>, bool)> {
        match self.holes.lock().first_within(log, &within) {
            Some(hole) if hole.start <= within.start => Err(DatabaseError::Hole(hole)),
            Some(hole) => Ok((within.start..hole.start, false)),
            None => Ok((within, true)),
        }
    }

    fn read_intact(
        &self,
        log: LogId,
        within: Range<i64>,
        limit: ReadLimit,
        into: &mut Vec<Batch>,
    ) -> Result<bool> {
        let Some(database) = self.database() else { return Ok(true) };
        self.snapshot.get_or_open(&database)?.read(log, within, limit, into)
    }

    /// Flips the last byte of the batch that holds an offset, or of the last one, as a bad sector
    /// would. Returns the offset it begins at; `None` if there is no such batch here.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn corrupt_batch(&self, log: LogId, offset: Option<i64>) -> Result<Option<i64>> {
        let Some(database) = self.database() else { return Ok(None) };
        self.snapshot.clear();
        let mut write = database.begin_write()?;
        write.set_quick_repair(true);
        let mut found = None;
        {
            if let Some(offset) = offset {
                found = compacted::corrupt_batch_in_run(
                    &mut write.open_table(REWRITTEN)?,
                    log,
                    offset,
                )?;
            }

            let mut data = write.open_table(DATA)?;
            let end = write
                .open_table(LOGS)?
                .get(log.0)?
                .and_then(|row| StoredLogMetadata::decode(row.value()));
            let end = end.map_or(0, |row| row.end_position);
            let from =
                search_start_position(&write.open_table(INDEX)?, log, offset.unwrap_or(i64::MAX))?;
            let from = if found.is_some() { None } else { from };
            visit_headers(&data, log, from.unwrap_or(end), end, |header, position| {
                if offset.is_none_or(|offset| {
                    header.base_offset <= offset && offset <= header.last_offset()
                }) {
                    found = Some((header.base_offset, position + header.batch_size() as u64 - 1));
                }
                ControlFlow::Continue(())
            })?;

            // A rewritten batch is damaged already, and has `u64::MAX` as its position.
            if let Some((_, at)) = found.filter(|(_, at)| *at < u64::MAX) {
                let (key, value) =
                    chunk_containing(&data, log, at)?.ok_or_else(|| missing_byte_error(log, at))?;
                let mut value = value.to_vec();
                let byte = usize::try_from(at - key).ok().and_then(|index| value.get_mut(index));
                let byte = byte.ok_or_else(|| missing_byte_error(log, at))?;
                // A second damage must not undo the first.
                *byte = byte.wrapping_add(1);
                data.insert((log.0, key), value.as_slice())?;
            }
        }

        write.commit()?;
        self.snapshot.clear();
        Ok(found.map(|(base_offset, _)| base_offset))
    }

    /// Visits the headers of the batches that end within these offsets, from the one that holds the
    /// first of them on.
    ///
    /// # Errors
    /// The disk's error, or [`DatabaseError::Hole`] at the first offset that cannot be read.
    pub(crate) fn scan_headers(
        &self,
        log: LogId,
        within: Range<i64>,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>> {
        let (intact, is_all) = self.range_before_damage(log, within.clone())?;
        let mut next = intact.start;
        let mut is_visiting = false;
        let scanned = catch_redb_panic(|| {
            self.scan_intact_headers(log, intact.clone(), &mut |header| {
                next = header.next_offset();
                is_visiting = true;
                let flow = visit(header);
                is_visiting = false;
                flow
            })
        });

        match scanned {
            Ok(ControlFlow::Continue(())) if !is_all => {
                self.scan_headers(log, intact.end..within.end, visit)
            }
            Err(DatabaseError::Damaged(reason)) => {
                assert!(!is_visiting, "{reason}");
                self.scan_damaged_log(log, next..within.end, visit)
            }
            scanned => scanned,
        }
    }

    fn scan_intact_headers(
        &self,
        log: LogId,
        within: Range<i64>,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>> {
        let Some(database) = self.database() else { return Ok(ControlFlow::Continue(())) };
        self.snapshot.get_or_open(&database)?.scan_headers(log, within, visit)
    }

    /// Applies a flush in one synced transaction, and updates `rows`, the database's logs. If the
    /// file is damaged where it has to be changed, a new one with everything that can be read
    /// replaces it first.
    ///
    /// # Errors
    /// The disk's error; the database refuses further writes then.
    pub(crate) fn commit_flush(
        &self,
        changes: &StorageFlushChanges,
        rows: &mut BTreeMap<LogId, StoredLogMetadata>,
    ) -> Result<()> {
        let touched = changes.deleted.iter().chain(changes.logs.keys());
        let before: Vec<_> = touched.map(|log| (*log, rows.get(log).cloned())).collect();

        match catch_redb_panic(|| self.commit_without_repair(changes, rows)) {
            Err(DatabaseError::Damaged(reason)) => {
                for (log, row) in before {
                    match row {
                        Some(row) => rows.insert(log, row),
                        None => rows.remove(&log),
                    };
                }
                // The caller knows the logs, even if the table of their names is damaged.
                self.rebuild(rows, &reason, StoreDataLoss::default())?;
                catch_redb_panic(|| self.commit_without_repair(changes, rows))
            }
            committed => committed,
        }
    }

    /// Writes the changes of a flush in one transaction, and updates `rows` to match.
    fn commit_without_repair(
        &self,
        changes: &StorageFlushChanges,
        rows: &mut BTreeMap<LogId, StoredLogMetadata>,
    ) -> Result<()> {
        let database = self.open_or_create()?;
        let mut holes = self.holes.lock().clone();
        let had_holes = !holes.is_empty();

        self.snapshot.clear();
        let mut write = database.begin_write()?;
        // After a crash the database then opens in milliseconds, without a full scan.
        write.set_quick_repair(true);
        let mut usage = self.space_usage();
        {
            let mut writer = DbFlushWriter {
                data: write.open_table(DATA)?,
                index: write.open_table(INDEX)?,
                rewritten: write.open_table(REWRITTEN)?,
                logs: write.open_table(LOGS)?,
                deleted_bytes: 0,
                rewritten_bytes: 0,
            };
            let mut meta = write.open_table(META)?;

            for log in &changes.deleted {
                holes.remove_log(*log);
                writer.clear_log(*log)?;
                writer.logs.remove(log.0)?;
                rows.remove(log);
            }
            for (log, change) in &changes.logs {
                holes.remove_overwritten(*log, change);
                let row = writer.apply(*log, change, rows.remove(log))?;
                writer.logs.insert(log.0, row.encode().as_slice())?;
                rows.insert(*log, row);
            }

            for prefix in &changes.deleted_prefixes {
                let end = format!("{prefix}\u{10FFFF}");
                meta.retain_in(prefix.as_str()..end.as_str(), |_, _| false)?;
            }
            for (key, value) in &changes.meta {
                match value {
                    Some(value) => drop(meta.insert(key.as_str(), value.as_ref())?),
                    None => drop(meta.remove(key.as_str())?),
                }
            }
            if had_holes {
                holes.save(&mut write.open_table(holes::TABLE)?)?;
            }

            let mut store = write.open_table(STORE)?;
            store.insert(FORMAT_KEY, FORMAT)?;
            store.insert(FLUSHED_KEY, changes.last_op)?;
            // Pages that this transaction frees are reused only by later ones.
            let appended =
                changes.logs.values().flat_map(|change| &change.appends).map(batch_size).sum();
            let freed = writer.deleted_bytes.saturating_sub(writer.rewritten_bytes);
            usage.unused_bytes = usage.unused_bytes.saturating_sub(appended) + freed;
            store.insert(UNUSED_KEY, usage.unused_bytes)?;

            usage.has_deleted_log |= !changes.deleted.is_empty();
            if usage.has_deleted_log && usage.unused_bytes > 0 {
                store.insert(DELETED_LOG_KEY, 1)?;
            } else {
                store.remove(DELETED_LOG_KEY)?;
            }
        }

        write.commit()?;
        // A reader may have opened one meanwhile.
        self.snapshot.clear();
        if had_holes {
            *self.holes.lock() = holes;
        }
        self.flushed.store(changes.last_op, Ordering::Release);
        self.set_space_usage(usage.unused_bytes, usage.has_deleted_log);
        Ok(())
    }

    /// The first damaged range of each log that has one.
    pub(crate) fn first_damaged_ranges(&self) -> Vec<(LogId, Range<i64>)> {
        self.holes.lock().first_of_each_log().collect()
    }

    /// Waits until no other thread uses the database, and keeps them out.
    fn lock_exclusive(&self) -> RwLockWriteGuard<'_, Option<Arc<Database>>> {
        loop {
            let database = self.database.write();
            if database.as_ref().is_none_or(|database| Arc::strong_count(database) == 1) {
                self.snapshot.clear();
                return database;
            }
            // A reader may need the lock again before it ends.
            drop(database);
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

impl Drop for LogDatabase {
    fn drop(&mut self) {
        self.snapshot.clear();
        close(self.database.get_mut().take());
    }
}

/// Closes a database, if no reader uses it any more. Ignores a panic, which damage can cause.
fn close(database: Option<Arc<Database>>) {
    let _ = catch_redb_panic(|| {
        drop(database);
        Ok(())
    });
}

/// Calls `act`, and returns a panic as damage: redb can panic over invalid data in the file.
fn catch_redb_panic<T>(act: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_expected(act)
        .unwrap_or_else(|panic| Err(DatabaseError::Damaged(panic_message(panic.as_ref()))))
}

fn io_error(error: io::Error) -> DatabaseError {
    redb::Error::Io(error).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_engine::io::StorageOp;
    use kafkarium_protocol::ids::{PartitionId, TopicId};
    use kafkarium_protocol::records::BatchBuilder;
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn whether_unused_space_is_of_a_deleted_log_is_known_after_a_restart() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = || {
            let tables = LogDatabase::open(&folder.path().join("store.redb"), 1024 * 1024);
            let tables = tables.expect("opened");
            let contents = tables.load_metadata().expect("read");
            (tables, contents)
        };
        let flush = |ops: Vec<StorageOp>| {
            let (tables, LogDatabaseMetadata { mut rows, flushed, .. }) = open();
            let changes = StorageFlushChanges::from_ops(ops, flushed + 1, &rows);
            tables.commit_flush(&changes, &mut rows).expect("flushed");
        };
        let usage = || {
            let usage = open().0.space_usage();
            (usage.unused_bytes > 0, usage.has_deleted_log)
        };

        let logs = [LogId(1), LogId(2), LogId(3)];
        for (number, log) in (0..).zip(logs) {
            let partition = PartitionId::new(TopicId(uuid::Uuid::from_u128(7)), number);
            let batch = BatchBuilder::new().with_keyless_record(1, &vec![7; 200_000]).build();
            flush(vec![
                StorageOp::CreateLog { log, partition, topic: "orders".to_owned() },
                StorageOp::Append { log, batch: batch.expect("a batch") },
            ]);
        }

        flush(vec![StorageOp::Trim { log: logs[0], start_offset: 1 }]);
        assert_eq!(usage(), (true, false));
        flush(vec![StorageOp::DeleteLog { log: logs[1] }]);
        flush(Vec::new());
        assert_eq!(usage(), (true, true));

        open().0.vacuum(&|| false).expect("copied");
        flush(vec![StorageOp::Trim { log: logs[2], start_offset: 1 }]);
        assert_eq!(usage(), (true, false));
    }

    /// After a kill during its creation the database can still be opened.
    #[test]
    fn a_database_is_created_atomically() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("store.redb");
        let is_over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_over.load(Ordering::Acquire) {
                    let Ok(bytes) = std::fs::read(&path) else { continue };
                    assert!(bytes.starts_with(b"redb"), "unfinished, {} bytes long", bytes.len());
                }
            });
            for _ in 0..10 {
                // What a killed process has left.
                std::fs::write(path.with_extension(TEMP_EXTENSION), [0; 100]).expect("written");
                let tables = LogDatabase::open(&path, 1024 * 1024).expect("there is none yet");
                tables.open_or_create().expect("made");
                drop(tables);
                let again = LogDatabase::open(&path, 1024 * 1024).expect("opened");
                assert_eq!(again.load_metadata().expect("empty").flushed, 0);
                drop(again);
                std::fs::remove_file(&path).expect("removed");
            }
            is_over.store(true, Ordering::Release);
        });
    }
}
