//! Shrinks the file of a database, and counts the space that this would free.
//!
//! Invariants: the content stays the same, also after a kill or a full disk at any point. No flush
//! runs meanwhile.
//!
//! Not here: when it is done (`reclaim.rs`).

use super::{
    DATA, DELETED_LOG_KEY, DatabaseError, INDEX, LOGS, LogDatabase, META, REWRITTEN, Result, STORE,
    TEMP_EXTENSION, UNUSED_KEY, catch_redb_panic, holes,
};
use crate::files;
use redb::{
    CompactionMode, Database, Key, ReadTransaction, ReadableDatabase, ReadableTable,
    TableDefinition, TableError, Value,
};
use std::sync::Arc;

/// The number of bytes that one transaction copies.
const CHUNK_BYTES: usize = 16 * 1024 * 1024;
/// What an entry takes beside its value, roughly.
const ENTRY_BYTES: usize = 32;

/// The space of a database's file after its last flush.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DatabaseSpaceUsage {
    /// What it takes on the disk.
    pub file_bytes: u64,
    /// Bytes of deleted batches whose place no later one has taken. An estimate: redb counts free
    /// pages only by a scan.
    pub unused_bytes: u64,
    /// Whether some of them may be of a deleted log.
    pub has_deleted_log: bool,
}

impl LogDatabase {
    pub(crate) fn space_usage(&self) -> DatabaseSpaceUsage {
        *self.space_usage.lock()
    }

    /// Measures the file after a change.
    pub(super) fn set_space_usage(&self, unused_bytes: u64, has_deleted_log: bool) {
        let file_bytes = self.path.metadata().map_or(0, |file| files::allocated_bytes(&file));
        *self.space_usage.lock() = DatabaseSpaceUsage {
            file_bytes,
            unused_bytes,
            has_deleted_log: has_deleted_log && unused_bytes > 0,
        };
    }

    /// Stops counting the space that is unused now.
    pub(crate) fn forget_unused_space(&self) {
        self.set_space_usage(0, false);
    }

    /// Moves pages to the beginning of the file, and truncates it. Readers wait meanwhile.
    ///
    /// # Errors
    /// The disk's error, or a damaged page.
    pub(crate) fn compact(&self) -> Result<()> {
        let mut exclusive = self.lock_exclusive();
        let Some(database) = exclusive.as_mut().and_then(Arc::get_mut) else { return Ok(()) };
        catch_redb_panic(|| {
            database.compact(CompactionMode::Balanced)?;
            commit_as_compact(database)
        })?;
        self.forget_unused_space();
        Ok(())
    }

    /// Copies the content to a new file, which replaces the old one. Readers continue meanwhile.
    /// Leaves everything as it is if the copy finds the disk full, or `is_cancelled` becomes true.
    ///
    /// # Errors
    /// The disk's error, or a damaged page.
    pub(crate) fn vacuum(&self, is_cancelled: &dyn Fn() -> bool) -> Result<()> {
        let temp_path = self.path.with_extension(TEMP_EXTENSION);
        let copied = self.open_at(&temp_path).and_then(|copy| {
            let Some(source) = self.database() else { return Ok(None) };
            Ok(catch_redb_panic(|| copy_tables(&source, &copy, is_cancelled))?.then_some(copy))
        });
        let copy = match copied {
            Ok(Some(copy)) => copy,
            Ok(None) => return self.finish_interrupted_move(),
            Err(error) if error.is_disk_full() => return self.finish_interrupted_move(),
            Err(error) => return self.finish_interrupted_move().and(Err(error)),
        };
        self.move_into_place(&temp_path)?;
        let old = self.lock_exclusive().replace(Arc::new(copy));
        super::close(old);
        self.forget_unused_space();
        Ok(())
    }
}

impl DatabaseError {
    fn is_disk_full(&self) -> bool {
        matches!(self, DatabaseError::Redb(redb::Error::Io(error)) if files::is_disk_full(error))
    }
}

/// Stores that no space is unused, in a commit from which the database opens without a scan.
fn commit_as_compact(database: &Database) -> Result<()> {
    let mut write = database.begin_write()?;
    write.set_quick_repair(true);
    match database.begin_read()?.open_table(STORE) {
        // It was never flushed to, and this table would claim otherwise.
        Err(TableError::TableDoesNotExist(_)) => {}
        _ => {
            let mut store = write.open_table(STORE)?;
            store.remove(UNUSED_KEY)?;
            store.remove(DELETED_LOG_KEY)?;
        }
    }
    Ok(write.commit()?)
}

/// Returns whether the copy is complete.
fn copy_tables(
    source: &Database,
    copy: &Database,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<bool> {
    let read = source.begin_read()?;
    let is_complete = copy_table(&read, DATA, copy, is_cancelled)?
        && copy_table(&read, INDEX, copy, is_cancelled)?
        && copy_table(&read, REWRITTEN, copy, is_cancelled)?
        && copy_table(&read, holes::TABLE, copy, is_cancelled)?
        && copy_table(&read, LOGS, copy, is_cancelled)?
        && copy_table(&read, META, copy, is_cancelled)?
        && copy_table(&read, STORE, copy, is_cancelled)?;
    if is_complete {
        commit_as_compact(copy)?;
    }
    Ok(is_complete)
}

fn copy_table<K: Key + 'static, V: Value + 'static>(
    read: &ReadTransaction,
    definition: TableDefinition<K, V>,
    copy: &Database,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<bool> {
    let source = match read.open_table(definition) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(true),
        source => source?,
    };

    let mut entries = source.iter()?.peekable();
    while !is_cancelled() {
        let write = copy.begin_write()?;
        let mut table = write.open_table(definition)?;
        let mut bytes = 0;
        while bytes < CHUNK_BYTES
            && let Some((key, value)) = entries.next().transpose()?
        {
            bytes += ENTRY_BYTES + V::as_bytes(&value.value()).as_ref().len();
            table.insert(key.value(), value.value())?;
        }

        drop(table);
        write.commit()?;
        if entries.peek().is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}
