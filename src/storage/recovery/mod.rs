//! Opens a broker's store in any state: first the database, then the writes in the journal that are
//! not in the database.
//!
//! Invariants: recovered data equals what was written, in order, except for what the disk has lost;
//! a loss in the journal leaves a prefix of each log (`recovery/repair.rs`), and one in the
//! database can leave holes. A journal of an unknown format ends the opening, and stays unchanged.
//! A database of another format counts as damaged. After damage everything is moved to the database
//! at once, so that the next opening does not find the same damage again. The store counts as
//! cleanly closed only if the mark has the number of the very last write. Without damage only one
//! segment of the journal at a time is in memory, and of all but its newest part only the headers
//! of batches are read, unless that older part has compacted batches, or the machine was rebooted
//! without a clean stop. A file that shows a loss is removed only after the loss marker is in the
//! database.
//!
//! Not here: the state that the broker rebuilds from its logs (`Broker::recover_from_store`), and
//! its reaction to losses.

mod boot;
mod repair;

use crate::backlog::close_excess_segment_file;
use crate::flush::{StorageFlushChanges, StoredLogMetadata};
use crate::full_segment::SealedJournalSegment;
use crate::journal::{
    JournalIndex, JournalReadError, JournalSegment, JournalSegmentHeader, ParsedJournalSegment,
};
use crate::redb::{self, LogDatabase, LogDatabaseMetadata, OpenedDatabase};
use crate::start_offsets::SyncedLogStarts;
use crate::tail::{InMemoryLogTail, LogStoreCache};
use crate::{Durability, StoreError, StoreOptions, WriteSeq, durable_file, files};
use bytes::Bytes;
use kafkarium_engine::data_loss::StoreDataLoss;
use kafkarium_protocol::ids::LogId;
use repair::JournalReplayer;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// The database's file.
pub(super) const DATABASE_FILE: &str = "store.redb";
const CLEAN_MARK_FILE: &str = "clean";
/// Segments with missing writes are kept under a name that begins with this, for manual recovery.
const DAMAGED_PREFIX: &str = "damaged-";

/// The journal's files.
pub(super) fn segment_paths(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("journal-") {
            paths.push(entry.path());
        }
    }
    paths.sort_unstable();
    Ok(paths)
}

/// A recovered store.
#[derive(Debug)]
pub(crate) struct RecoveredStore {
    pub tables: LogDatabase,
    /// What the database holds.
    pub rows: BTreeMap<LogId, StoredLogMetadata>,
    /// The last write in the database.
    pub flushed_op: WriteSeq,
    /// Memory, with everything recovered in it.
    pub cache: LogStoreCache,
    /// The segments whose writes are not in the database, oldest first.
    pub waiting: VecDeque<SealedJournalSegment>,
    /// Where each of these writes lies.
    pub locations: JournalIndex,
    /// The last of them to each log.
    pub last_op_by_log: HashMap<LogId, WriteSeq>,
    /// The last write of all.
    pub last_op: WriteSeq,
    /// The segment for new writes.
    pub current: JournalSegment,
    pub generation: u64,
    /// Whether the store was closed cleanly.
    pub was_clean: bool,
}

fn io_error_at(path: &Path) -> impl FnOnce(io::Error) -> StoreError {
    let path = path.to_owned();
    move |error: io::Error| StoreError::Io { path, error }
}

/// Opens or creates a store's directory: opens or repairs the database, replays the journal over
/// it, and begins a new segment.
pub(crate) fn recover(
    directory: &Path,
    options: &StoreOptions,
) -> Result<RecoveredStore, StoreError> {
    files::create_folder(directory).map_err(io_error_at(directory))?;
    files::restrict_to_owner(directory);
    let (heads, mut obsolete) = find_segments(directory)?;
    let database = directory.join(DATABASE_FILE);
    if !heads.is_empty() {
        // On a full disk the new segment needs their space.
        obsolete
            .drain(..)
            .try_for_each(|path| files::remove_file(&path).map_err(io_error_at(&path)))?;
    }

    let in_database = |error| StoreError::Database { path: database.clone(), error };
    let OpenedDatabase { tables, contents, lost } =
        redb::open_or_repair(&database, options.cache_bytes).map_err(in_database)?;
    let clean_mark = read_clean_marker(directory).map_err(io_error_at(directory))?;

    let generation = heads.last().map_or(0, |head| head.generation) + 1;
    // A clean stop has synced everything, so a reboot after it loses nothing.
    let older_count = if clean_mark.is_some() || boot::is_same_boot(directory) {
        count_older_segments(&heads, options.backlog_bytes).map_err(io_error_at(directory))?
    } else {
        0
    };

    let LogDatabaseMetadata { mut rows, meta, flushed: mut flushed_op } = contents;
    let begin = |meta| begin_replay(&tables, &rows, meta, flushed_op, &lost);
    // If the older segments cannot be replayed from their headers, the replay starts again with
    // this copy.
    let meta_copy = if older_count > 0 { meta.clone() } else { BTreeMap::new() };
    let replayed =
        RecoveredJournalSegments::from_headers(options, begin(meta), &heads[..older_count])?;
    let (mut repair, mut journal) = replayed
        .unwrap_or_else(|| (begin(meta_copy), RecoveredJournalSegments::new(options, flushed_op)));
    journal.add_remaining_segments(&mut repair, &heads)?;
    obsolete.append(&mut journal.obsolete);

    let is_damaged = repair.finish(clean_mark.map(|mark| mark.last_op));
    let RecoveredJournalSegments { mut waiting, locations, damaged, after_damage, .. } = journal;
    // After damage everything moves to the database, so that the next start does not find it again.
    let is_rewritten = is_damaged || !repair.unflushed.is_empty();
    if is_rewritten {
        for sealed in waiting.drain(..) {
            obsolete.push(flush_segment(directory, sealed, &tables, &mut rows, &mut flushed_op)?);
        }
        let ops = std::mem::take(&mut repair.unflushed);
        tables
            .commit_flush(&StorageFlushChanges::from_ops(ops, repair.last_op, &rows), &mut rows)
            .map_err(in_database)?;
        flushed_op = repair.last_op;
        obsolete.extend(after_damage);
        rename_damaged_segments(directory, damaged)?;
    }

    let JournalReplayer { cache, last_op, last_op_by_log, .. } = repair;
    let current = JournalSegment::create(directory, generation, last_op + 1, None)
        .map_err(io_error_at(directory))?;
    // After the new segment: a log directory without files counts as lost.
    finish_recovery(directory, obsolete)?;
    Ok(RecoveredStore {
        tables,
        rows,
        flushed_op,
        cache,
        waiting,
        locations: if is_rewritten { JournalIndex::default() } else { locations },
        last_op_by_log,
        last_op,
        current,
        generation,
        was_clean: !is_damaged && clean_mark.is_some_and(|mark| mark.last_op == last_op),
    })
}

/// A replayer that starts with what the database holds, and with the losses that are known.
fn begin_replay(
    tables: &LogDatabase,
    rows: &BTreeMap<LogId, StoredLogMetadata>,
    meta: BTreeMap<String, Bytes>,
    flushed_op: WriteSeq,
    lost: &StoreDataLoss,
) -> JournalReplayer {
    let logs = rows.iter().map(|(id, row)| {
        (*id, InMemoryLogTail::new_uncached(row.partition, &row.topic, row.bounds))
    });
    let cache = LogStoreCache::new_evicting(logs.collect(), meta);
    let mut replayer = JournalReplayer::new(cache, flushed_op, lost.clone());
    replayer.record_damaged_ranges(&tables.first_damaged_ranges());
    replayer
}

/// Writes a recovered segment to the database, whose last write is `flushed_op`. Returns the file,
/// which is obsolete then.
pub(crate) fn flush_segment(
    directory: &Path,
    SealedJournalSegment { segment, writes, last_op, .. }: SealedJournalSegment,
    tables: &LogDatabase,
    rows: &mut BTreeMap<LogId, StoredLogMetadata>,
    flushed_op: &mut WriteSeq,
) -> Result<PathBuf, StoreError> {
    let ops = writes
        .read_unflushed_ops(*flushed_op, &SyncedLogStarts::default())
        .map_err(io_error_at(directory))?;
    tables
        .commit_flush(&StorageFlushChanges::from_ops(ops, last_op, rows), rows)
        .map_err(|error| StoreError::Database { path: directory.join(DATABASE_FILE), error })?;
    *flushed_op = last_op;
    Ok(segment.path().to_owned())
}

/// Removes the files that recovery has replaced, and syncs the folder.
fn finish_recovery(directory: &Path, obsolete: Vec<PathBuf>) -> Result<(), StoreError> {
    for path in obsolete.into_iter().chain([directory.join(CLEAN_MARK_FILE)]) {
        files::remove_file(&path).map_err(io_error_at(&path))?;
    }
    boot::record_boot(directory);
    files::sync_folder(directory).map_err(io_error_at(directory))
}

/// Keeps damaged segments for inspection, under names that no recovery reads.
fn rename_damaged_segments(directory: &Path, damaged: Vec<PathBuf>) -> Result<(), StoreError> {
    for path in damaged {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        files::rename(&path, &directory.join(format!("{DAMAGED_PREFIX}{name}")))
            .map_err(io_error_at(&path))?;
    }
    Ok(())
}

/// The journal's segments at recovery, sorted into unflushed, damaged and obsolete ones.
struct RecoveredJournalSegments<'a> {
    options: &'a StoreOptions,
    /// The last write in the database.
    flushed: WriteSeq,
    /// Complete segments without missing writes before them.
    waiting: VecDeque<SealedJournalSegment>,
    locations: JournalIndex,
    /// The files in which something is missing.
    damaged: Vec<PathBuf>,
    /// The others after the first damage.
    after_damage: Vec<PathBuf>,
    /// The files in which nothing is needed.
    obsolete: Vec<PathBuf>,
}

impl RecoveredJournalSegments<'_> {
    fn new(options: &StoreOptions, flushed: WriteSeq) -> RecoveredJournalSegments<'_> {
        let damaged = Vec::new();
        let after_damage = Vec::new();
        let obsolete = Vec::new();
        let waiting = VecDeque::new();
        let locations = JournalIndex::default();
        RecoveredJournalSegments {
            options,
            flushed,
            waiting,
            locations,
            damaged,
            after_damage,
            obsolete,
        }
    }

    /// Adds the oldest segments without the bodies of their batches. `None` if the bodies are
    /// needed too.
    fn from_headers<'a>(
        options: &'a StoreOptions,
        mut repair: JournalReplayer,
        heads: &[JournalSegmentHeader],
    ) -> Result<Option<(JournalReplayer, RecoveredJournalSegments<'a>)>, StoreError> {
        let mut journal = RecoveredJournalSegments::new(options, repair.last_op);
        for head in heads {
            let replay = ParsedJournalSegment::read_with_selected_bodies(&head.path, &|_, _| false)
                .map_err(io_error_at(&head.path))?;
            let Some(replay) = replay else { return Ok(None) };
            let next = replay.next_op_number();
            journal.add_segment(&mut repair, replay, Some(next))?;
            // Batches without bodies must not stay in memory for readers.
            repair.cache.evict(0, journal.flushed, repair.last_op);
            if !repair.is_intact() || repair.cache.cached_bytes() > 0 {
                return Ok(None);
            }
        }
        Ok(Some((repair, journal)))
    }

    /// Adds all segments that were not added yet.
    fn add_remaining_segments(
        &mut self,
        repair: &mut JournalReplayer,
        heads: &[JournalSegmentHeader],
    ) -> Result<(), StoreError> {
        let taken = self.waiting.len() + self.obsolete.len();
        for (n, head) in heads.iter().enumerate().skip(taken) {
            // A segment ends where the next one begins, whatever is left of it.
            let next = heads.get(n + 1).map(|next| next.first_op).filter(|first_op| *first_op > 0);
            match read_segment(&head.path)? {
                Some(replay) => self.add_segment(repair, replay, next)?,
                None => self.obsolete.push(head.path.clone()),
            }
        }
        Ok(())
    }

    /// Replays a segment, and files it as obsolete, damaged, waiting for its flush, or following
    /// damage. It ends before the write `next`, if that is known.
    fn add_segment(
        &mut self,
        repair: &mut JournalReplayer,
        replay: ParsedJournalSegment,
        next: Option<WriteSeq>,
    ) -> Result<(), StoreError> {
        let path = replay.path.clone();
        if replay.is_empty() || next.unwrap_or_else(|| replay.next_op_number()) <= self.flushed + 1
        {
            self.obsolete.push(path);
            return Ok(());
        }

        let segment =
            JournalSegment::from_replay(&replay, self.options.durability == Durability::Sync)
                .map_err(io_error_at(&path))?;
        let payloads: Vec<u64> =
            replay.records.iter().map(|record| record.payload_position).collect();

        let is_intact = repair.add_segment(replay, next.unwrap_or(WriteSeq::MAX));
        if !is_intact {
            self.damaged.push(path);
        } else if repair.is_intact() {
            self.locations.add_payload_positions(
                segment.first_op_number(),
                segment.file(),
                &payloads,
            );
            let ops = std::mem::take(&mut repair.unflushed);
            self.waiting.push_back(SealedJournalSegment::new(
                segment,
                &ops,
                repair.last_op,
                Instant::now(),
            ));
            close_excess_segment_file(&self.waiting);
            repair.cache.evict(self.options.hot_bytes, self.flushed, repair.last_op);
        } else {
            self.after_damage.push(path);
        }
        Ok(())
    }
}

/// The number of segments before the newest ones that together have this many bytes.
fn count_older_segments(heads: &[JournalSegmentHeader], newest_bytes: u64) -> io::Result<usize> {
    let mut bytes = 0;
    for (n, head) in heads.iter().enumerate().rev() {
        if bytes >= newest_bytes {
            return Ok(n + 1);
        }
        bytes += std::fs::metadata(&head.path)?.len();
    }
    Ok(0)
}

/// Reads a segment; `None` if it holds nothing.
fn read_segment(path: &Path) -> Result<Option<ParsedJournalSegment>, StoreError> {
    ParsedJournalSegment::read(path).map_err(|error| to_store_error(path, error))
}

fn to_store_error(path: &Path, error: JournalReadError) -> StoreError {
    match error {
        JournalReadError::Io(error) => io_error_at(path)(error),
        JournalReadError::UnknownFormat(format) => {
            StoreError::NewerFormat { path: path.to_owned(), format }
        }
    }
}

/// The journal's files: those that hold something, in order, and the paths of the others.
fn find_segments(
    directory: &Path,
) -> Result<(Vec<JournalSegmentHeader>, Vec<PathBuf>), StoreError> {
    let mut heads = Vec::new();
    let mut obsolete = Vec::new();
    for path in segment_paths(directory).map_err(io_error_at(directory))? {
        match JournalSegmentHeader::read(&path).map_err(|error| to_store_error(&path, error))? {
            Some(head) => heads.push(head),
            None => obsolete.push(path),
        }
    }
    heads.sort_unstable_by_key(|head| head.generation);
    Ok((heads, obsolete))
}

/// The mark of a clean stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct CleanShutdownMarker {
    last_op: WriteSeq,
}

/// Marks the store as cleanly closed after a write.
pub(crate) fn write_clean_marker(directory: &Path, last_op: WriteSeq) -> io::Result<()> {
    let number = last_op.to_string();
    let text = format!("{number} {:08x}\n", crc32c::crc32c(number.as_bytes()));
    durable_file::write_atomic(&directory.join(CLEAN_MARK_FILE), text.as_bytes())
}

/// Reads the mark. A damaged mark does not count; that of format 1 has no checksum.
fn read_clean_marker(directory: &Path) -> io::Result<Option<CleanShutdownMarker>> {
    match std::fs::read(directory.join(CLEAN_MARK_FILE)) {
        Ok(bytes) => {
            let text = String::from_utf8_lossy(&bytes).into_owned();
            let mut fields = text.split_whitespace();
            let number = fields.next().unwrap_or_default();
            let is_intact = fields
                .next()
                .is_none_or(|sum| sum == format!("{:08x}", crc32c::crc32c(number.as_bytes())));
            if !is_intact {
                return Ok(None);
            }
            Ok(number.parse().ok().map(|last_op| CleanShutdownMarker { last_op }))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
