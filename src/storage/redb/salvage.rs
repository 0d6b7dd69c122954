//! Copies everything readable from a damaged database into a new one.
//!
//! A log is read in parts, each from one known start of a batch to the next. A part that cannot be
//! read as a whole is read batch by batch, and the rest of it is a gap. Damage above the logs (the
//! table of names, a root) loses everything below it.
//!
//! Invariants: the old file stays until the new one is complete. A batch with a correct checksum is
//! lost only if a page with its bytes or on the way to it is damaged, or the header of an earlier
//! batch in its part. A kill during a repair hides no loss: the new file has the loss markers, or
//! the old one is still there.

use super::{
    DatabaseError, INDEX, LOGS, LogDatabase, LogDatabaseMetadata, META, OpenedDatabase, REWRITTEN,
    Result, catch_redb_panic, io_error,
};
use crate::checksummed_file::checksums_path;
use crate::files::DataFile;
use crate::flush::{StorageFlushChanges, StoredLogMetadata, UnflushedLogChanges};
use crate::read_limit::ReadLimit;
use crate::tail::{LogOffsetBounds, collect_within_max_bytes, meta_key_prefix, visit_headers};
use crate::{WriteSeq, batch_size, files};
use bytes::Bytes;
use kafkarium_engine::data_loss::StoreDataLoss;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::LogId;
use redb::{ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition, TableError};
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The number of bytes of batches that one transaction copies.
const CHUNK_BYTES: u64 = 8 * 1024 * 1024;

/// A part of a damaged log: readable batches, or a range of unreadable offsets.
enum SalvagedLogRange {
    Intact(Vec<Batch>),
    Hole(Range<i64>),
}

impl LogDatabase {
    /// [`LogDatabase::read`] for a damaged log.
    pub(super) fn read_damaged_log(
        &self,
        log: LogId,
        within: Range<i64>,
        max_bytes: usize,
        into: &mut Vec<Batch>,
    ) -> Result<bool> {
        let before = into.len();
        let mut is_complete = true;
        let hole = self.visit_until_damage(log, within.clone(), &mut |batches| {
            let wanted = batches.iter().filter(|batch| batch.header.last_offset() >= within.start);
            is_complete = collect_within_max_bytes(wanted, max_bytes, into);
            is_complete
        })?;
        match hole {
            Some(hole) if into.len() == before => Err(DatabaseError::Hole(hole)),
            hole => Ok(is_complete && hole.is_none()),
        }
    }

    /// [`LogDatabase::scan_headers`] for a damaged log.
    pub(super) fn scan_damaged_log(
        &self,
        log: LogId,
        within: Range<i64>,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>> {
        let mut outcome = ControlFlow::Continue(());
        let hole = self.visit_until_damage(log, within.clone(), &mut |batches| {
            let wanted = batches.iter().filter(|batch| batch.header.last_offset() >= within.start);
            outcome = visit_headers(wanted, visit);
            outcome.is_continue()
        })?;
        hole.map_or(Ok(outcome), |hole| Err(DatabaseError::Hole(hole)))
    }

    /// Visits a log's batches until `visit` returns false, or up to the first hole, which is
    /// recorded.
    fn visit_until_damage(
        &self,
        log: LogId,
        within: Range<i64>,
        visit: &mut dyn FnMut(&[Batch]) -> bool,
    ) -> Result<Option<Range<i64>>> {
        let mut found: Option<Range<i64>> = None;
        self.visit_salvaged_ranges(log, within, &mut |part| {
            Ok(match (part, &mut found) {
                (SalvagedLogRange::Intact(batches), None) => visit(&batches),
                (SalvagedLogRange::Intact(_), Some(_)) => false,
                (SalvagedLogRange::Hole(hole), None) => {
                    found = Some(hole);
                    true
                }
                (SalvagedLogRange::Hole(hole), Some(found)) => {
                    found.end = hole.end;
                    true
                }
            })
        })?;

        if let Some(hole) = &found {
            self.holes.lock().add(log, hole.clone());
        }
        Ok(found)
    }

    /// Visits a log part by part, in order, until `visit` returns false.
    fn visit_salvaged_ranges(
        &self,
        log: LogId,
        within: Range<i64>,
        visit: &mut dyn FnMut(SalvagedLogRange) -> Result<bool>,
    ) -> Result<()> {
        let mut at = within.start;
        while at < within.end {
            let next = self.next_batch_start(log, at, within.end)?;
            let mut batches = Vec::new();
            let hole = match catch_redb_panic(|| {
                self.read_intact(log, at..next, ReadLimit::NONE, &mut batches)
            }) {
                Ok(_) => next..next,
                Err(DatabaseError::Damaged(_)) => {
                    let from = self.read_until_damage(log, at..next, &mut batches)?;
                    from..self.damaged_batch_end(log, from..next)
                }
                Err(error) => return Err(error),
            };

            at = hole.end;
            if !batches.is_empty() && !visit(SalvagedLogRange::Intact(batches))? {
                return Ok(());
            }
            if !hole.is_empty() && !visit(SalvagedLogRange::Hole(hole))? {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Where a damaged batch ends: by its header, if that can be read, or else with the range.
    fn damaged_batch_end(&self, log: LogId, within: Range<i64>) -> i64 {
        let mut end = within.end;
        let scanned = catch_redb_panic(|| {
            self.scan_intact_headers(log, within.clone(), &mut |header| {
                end = header.next_offset();
                ControlFlow::Break(())
            })
        });
        if scanned.is_ok() && within.contains(&end) {
            end.max(within.start + 1)
        } else {
            within.end
        }
    }

    /// Reads batch by batch until one cannot be read. Returns where that one would begin.
    fn read_until_damage(
        &self,
        log: LogId,
        within: Range<i64>,
        batches: &mut Vec<Batch>,
    ) -> Result<i64> {
        batches.clear();
        let mut at = within.start;
        loop {
            let mut one = Vec::new();
            match catch_redb_panic(|| {
                self.read_intact(log, at..within.end, ReadLimit::ONE_BATCH, &mut one)
            }) {
                Ok(_) if one.is_empty() => return Ok(within.end),
                Ok(_) => at = one[0].header.next_offset(),
                Err(DatabaseError::Damaged(_)) => return Ok(at),
                Err(error) => return Err(error),
            }
            batches.append(&mut one);
        }
    }

    /// The next offset at which a batch is known to begin, or `end`.
    fn next_batch_start(&self, log: LogId, after: i64, end: i64) -> Result<i64> {
        let Some(database) = self.database() else { return Ok(end) };
        let read = database.begin_read()?;
        let of_stream = first_readable_offset(&read, INDEX, log, after + 1..end)?;
        let of_runs = first_readable_offset(&read, REWRITTEN, log, after + 1..end)?;
        Ok(of_stream.into_iter().chain(of_runs).min().unwrap_or(end))
    }

    /// Copies what can be read of a damaged database to a new one. `logs_lost` is the reason why
    /// any log may lack something unnoticed.
    pub(super) fn salvage(self, reason: &str, logs_lost: Option<String>) -> Result<OpenedDatabase> {
        let (mut contents, mut lost) = self.salvage_metadata(reason)?;
        lost.values = lost.values.or_else(|| logs_lost.clone());
        lost.everything = lost.everything.or(logs_lost);
        if contents.rows.is_empty() && contents.meta.is_empty() {
            return Err(DatabaseError::Damaged(reason.to_owned()));
        }
        self.flushed.store(contents.flushed, Ordering::Release);
        // Without this file the next start would take an incomplete copy for a complete one
        // (`finish_interrupted_move`).
        DataFile::open_or_create(&checksums_path(&self.path)).map_err(io_error)?;
        self.rebuild(&mut contents.rows, reason, lost.clone())?;
        let repaired = self.load_metadata()?;
        if repaired.meta.len() < contents.meta.len() {
            lost.values.get_or_insert_with(|| reason.to_owned());
        }
        Ok(OpenedDatabase { tables: self, contents: repaired, lost })
    }

    /// Everything but the batches, as far as it can be read, and what is missing.
    fn salvage_metadata(&self, reason: &str) -> Result<(LogDatabaseMetadata, StoreDataLoss)> {
        let mut contents = LogDatabaseMetadata::default();
        let mut lost = StoreDataLoss::default();
        let Some(database) = self.database() else { return Ok((contents, lost)) };

        let read = catch_redb_panic(|| Ok(database.begin_read()?))?;
        let flushed = catch_redb_panic(|| {
            Ok(read.open_table(super::STORE)?.get(super::FLUSHED_KEY)?.map(|number| number.value()))
        });
        match flushed {
            Ok(flushed) => contents.flushed = flushed.unwrap_or(0),
            Err(_) => lost.everything = Some(reason.to_owned()),
        }

        if !salvage_log_infos(&read, &mut contents.rows) {
            lost.everything = Some(reason.to_owned());
        }
        let logs: Vec<LogId> = contents.rows.keys().copied().collect();
        if !salvage_meta_values(&read, &logs, &mut contents.meta) {
            lost.values = Some(reason.to_owned());
        }
        Ok((contents, lost))
    }

    /// Replaces this database with a new one that has everything readable of the logs in `rows`,
    /// and updates `rows`. It gets the markers of `lost`, which says whether logs may be missing in
    /// `rows`.
    pub(super) fn rebuild(
        &self,
        rows: &mut BTreeMap<LogId, StoredLogMetadata>,
        reason: &str,
        mut lost: StoreDataLoss,
    ) -> Result<()> {
        let temp_path = self.path.with_extension(super::TEMP_EXTENSION);
        files::remove_file(&temp_path).map_err(io_error)?;
        let new = LogDatabase::new(&temp_path, self.cache_bytes);
        let database = Arc::new(new.open_at(&temp_path)?);
        *new.database.write() = Some(database);

        let (contents, unreadable) = self.salvage_metadata(reason)?;
        lost.values = lost.values.or(unreadable.values);
        let last_op = self.flushed.load(Ordering::Acquire);
        let mut new_rows = BTreeMap::new();
        let mut meta: BTreeMap<String, Option<Bytes>> =
            contents.meta.into_iter().map(|(key, value)| (key, Some(value))).collect();
        for op in lost.to_ops() {
            if let kafkarium_engine::io::StorageOp::PutMeta { key, value } = op {
                meta.insert(key, Some(value));
            }
        }
        new.commit_without_repair(
            &StorageFlushChanges { meta, last_op, ..StorageFlushChanges::default() },
            &mut new_rows,
        )?;

        for (log, row) in rows.iter() {
            self.copy_log(*log, row, &new, &mut new_rows, last_op)?;
        }

        let holes = new.holes.lock().clone();
        let database = new.database();
        self.move_into_place(&temp_path)?;
        let old = std::mem::replace(&mut *self.database.write(), database);
        self.snapshot.clear();
        super::close(old);
        *self.holes.lock() = holes;
        self.forget_unused_space();
        *rows = new_rows;
        Ok(())
    }

    /// Copies the readable batches of a log to the `new` database in chunks, and records the other
    /// ranges there as damaged.
    fn copy_log(
        &self,
        log: LogId,
        row: &StoredLogMetadata,
        new: &LogDatabase,
        new_rows: &mut BTreeMap<LogId, StoredLogMetadata>,
        last_op: WriteSeq,
    ) -> Result<()> {
        let bounds = LogOffsetBounds { start: row.bounds.start, end: row.bounds.start };
        let mut waiting =
            UnflushedLogChanges::new(Some((row.partition, row.topic.clone())), bounds);
        let mut bytes = 0;
        let mut write = |change: UnflushedLogChanges| {
            let changes = StorageFlushChanges {
                logs: BTreeMap::from([(log, change)]),
                last_op,
                ..StorageFlushChanges::default()
            };
            new.commit_without_repair(&changes, new_rows)
        };

        self.visit_salvaged_ranges(log, row.bounds.start..row.bounds.end, &mut |part| {
            match part {
                SalvagedLogRange::Hole(hole) => new.holes.lock().add(log, hole),
                SalvagedLogRange::Intact(batches) => {
                    bytes += batches.iter().map(batch_size).sum::<u64>();
                    waiting.bounds.end =
                        batches.last().map_or(waiting.bounds.end, |last| last.header.next_offset());
                    waiting.appends.extend(batches);
                }
            }
            if bytes >= CHUNK_BYTES {
                bytes = 0;
                let next = UnflushedLogChanges::new(None, waiting.bounds);
                write(std::mem::replace(&mut waiting, next))?;
            }
            Ok(true)
        })?;
        waiting.bounds.end = row.bounds.end;
        write(waiting)
    }
}

/// The first offset of a log in a table of offsets; skips what cannot be read.
fn first_readable_offset<V: redb::Value + 'static>(
    read: &ReadTransaction,
    table: TableDefinition<(u64, i64), V>,
    log: LogId,
    within: Range<i64>,
) -> Result<Option<i64>> {
    let mut step = 1;
    let mut from = within.start;
    while from < within.end {
        let found = catch_redb_panic(|| match read.open_table(table) {
            Ok(table) => {
                let first = table.range((log.0, from)..(log.0, within.end))?.next().transpose()?;
                Ok(first.map(|(key, _)| key.value().1))
            }
            Err(TableError::TableDoesNotExist(_)) => Ok(None),
            Err(error) => Err(error.into()),
        });

        match found {
            Ok(found) => return Ok(found),
            Err(DatabaseError::Damaged(_)) => {
                from = from.saturating_add(step);
                step = step.saturating_mul(2);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// Copies the rows of all readable logs. Returns whether none is missing.
fn salvage_log_infos(
    read: &ReadTransaction,
    into: &mut BTreeMap<LogId, StoredLogMetadata>,
) -> bool {
    let mut is_all = true;
    let mut from = 0;
    loop {
        match first_log_from(read, from) {
            Ok(None) => return is_all,
            Ok(Some((id, row))) => {
                is_all &= row.is_some();
                into.extend(row.map(|row| (LogId(id), row)));
                from = id + 1;
            }
            Err(_) => {
                is_all = false;
                let Some(next) = next_readable_log_id(read, from) else { return false };
                from = next;
            }
        }
    }
}

/// The first id after `bad` from which the table of logs can be read again. The start of the next
/// page is unknown, so this searches in growing steps, and then between the last two.
fn next_readable_log_id(read: &ReadTransaction, mut bad: u64) -> Option<u64> {
    let mut step = 1_u64;
    let mut good = loop {
        let next = bad.checked_add(step)?;
        if first_log_from(read, next).is_ok() {
            break next;
        }
        bad = next;
        step = step.saturating_mul(2);
    };

    while good - bad > 1 {
        let middle = bad.midpoint(good);
        if first_log_from(read, middle).is_ok() { good = middle } else { bad = middle }
    }
    Some(good)
}

/// The first log whose id is at least `from`, with its row if that is valid.
fn first_log_from(
    read: &ReadTransaction,
    from: u64,
) -> Result<Option<(u64, Option<StoredLogMetadata>)>> {
    catch_redb_panic(|| {
        let logs = read.open_table(LOGS)?;
        let found = logs.range(from..)?.next().transpose()?;
        Ok(found.map(|(id, row)| (id.value(), StoredLogMetadata::decode(row.value()))))
    })
}

/// Copies all readable named values: by the logs they belong to, and by first letter. Returns
/// whether none is missing.
fn salvage_meta_values(
    read: &ReadTransaction,
    logs: &[LogId],
    into: &mut BTreeMap<String, Bytes>,
) -> bool {
    let mut take = |from: &str, to: &str| copy_meta_range(read, from..to, into).is_ok();

    if take("", "\u{10FFFF}") {
        return true;
    }

    // A damaged page ends a scan, so smaller ranges lose fewer values.
    for letter in 'a'..='z' {
        take(&letter.to_string(), &char::from(letter as u8 + 1).to_string());
    }
    for prefix in logs.iter().map(|log| meta_key_prefix(*log)) {
        take(&prefix, &format!("{prefix}\u{10FFFF}"));
    }
    false
}

fn copy_meta_range(
    read: &ReadTransaction,
    keys: Range<&str>,
    into: &mut BTreeMap<String, Bytes>,
) -> Result<()> {
    catch_redb_panic(|| {
        for entry in read.open_table(META)?.range(keys)? {
            let (key, value) = entry?;
            into.insert(key.value().to_owned(), Bytes::copy_from_slice(value.value()));
        }
        Ok(())
    })
}
