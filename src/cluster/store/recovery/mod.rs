//! Opens a broker's store in any state: first the database, then the writes in the journal that are not in the database.
//!
//! Invariants: recovered data equals what was written, in order, except for what the disk has lost; in that case each log is a prefix of what it was
//! (`recovery/mending.rs`). A file of an unknown format ends the opening, and stays unchanged. After damage everything is moved to the database at
//! once, so that the next opening does not find the same damage again. The store counts as cleanly closed only if the mark has the number of the very
//! last write. Without damage only one segment of the journal at a time is in memory, and of all but its newest part only the headers of batches are
//! read, unless the machine was rebooted without a clean stop. A file that shows a loss is removed only after the note is in the database.
//!
//! Not here: the state that the broker rebuilds from its logs (`Broker::recover`), and its reaction to losses.

mod boot;
mod mending;

use crate::cluster::store::backlog::close_older;
use crate::cluster::store::faults::segment_paths;
use crate::cluster::store::files;
use crate::cluster::store::flush::Changes;
use crate::cluster::store::journal::{Places, Replay, ReplayError, Segment, SegmentHead};
use crate::cluster::store::redb::{self, Contents, DatabaseError, LogRow, Opened, Tables};
use crate::cluster::store::tail::{OpNumber, Tail, TailLog};
use crate::cluster::store::trimmed::Counted;
use crate::cluster::store::waiting::Waiting;
use crate::cluster::store::{Durability, StoreError, StoreOptions, kept};
use crate::protocol::ids::LogId;
use crate::sorted::LargeMap;
use mending::Mending;
use std::collections::{HashMap, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// The database's file.
pub(super) const DATABASE: &str = "store.redb";
const CLEAN: &str = "clean";
/// Segments with missing writes are kept under a name that begins with this, for manual recovery.
const DAMAGED: &str = "damaged-";

/// A recovered store.
#[derive(Debug)]
pub struct Recovered {
    pub tables: Tables,
    /// What the database holds.
    pub rows: LargeMap<LogId, LogRow>,
    /// The last write in the database.
    pub flushed_op: OpNumber,
    /// Memory, with everything recovered in it.
    pub tail: Tail,
    /// The segments whose writes are not in the database, oldest first.
    pub waiting: VecDeque<Waiting>,
    /// Where each of these writes lies.
    pub places: Places,
    /// The last of them to each log.
    pub last_of_logs: HashMap<LogId, OpNumber>,
    /// The last write of all.
    pub last_op: OpNumber,
    /// The segment for new writes.
    pub current: Segment,
    pub generation: u64,
    /// Whether the store was closed cleanly.
    pub was_clean: bool,
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> StoreError {
    let path = path.to_owned();
    move |error: io::Error| StoreError::Io { path, error }
}

/// Opens a directory, or creates it.
pub fn recover(directory: &Path, options: &StoreOptions) -> Result<Recovered, StoreError> {
    files::create_folder(directory).map_err(at(directory))?;
    files::restrict_to_owner(directory);
    let (heads, mut useless) = find_segments(directory)?;
    let database = directory.join(DATABASE);
    let in_database = |error| StoreError::Database { path: database.clone(), error };
    let Opened { tables, contents, lost } = redb::open(&database, options.cache_bytes).map_err(in_database)?;
    let clean_mark = read_clean_mark(directory).map_err(at(directory))?;

    let generation = heads.last().map_or(0, |head| head.generation) + 1;
    // A clean stop has synced everything, so a reboot after it loses nothing.
    let older = match clean_mark.is_some() || boot::is_same_run(directory) {
        true => count_older(&heads, options.backlog_bytes).map_err(at(directory))?,
        false => 0,
    };
    let Contents { mut rows, meta, flushed: mut flushed_op } = contents;
    let begin = |meta| {
        let logs = rows.iter().map(|(id, row)| (*id, TailLog::cold(row.partition, &row.topic, row.extent)));
        let mut mending = Mending::new(Tail::over_database(logs.collect(), meta), flushed_op, lost.clone());
        mending.note_holes(&tables.damaged());
        mending
    };
    let spare = if older > 0 { meta.clone() } else { LargeMap::new() };
    let (mut mending, mut journal) = match Replaying::by_heads(options, begin(meta), &heads[..older])? {
        Some(replayed) => replayed,
        None => (begin(spare), Replaying::new(options, flushed_op)),
    };
    journal.take_all(&mut mending, &heads)?;
    useless.append(&mut journal.useless);
    let is_damaged = mending.finish(clean_mark.map(|mark| mark.last_op));
    let Replaying { mut waiting, places, damaged, doubtful, .. } = journal;
    let is_rewritten = is_damaged || !mending.unflushed.is_empty();
    if is_rewritten {
        for Waiting { segment, writes, last_op, .. } in waiting.drain(..) {
            let ops = writes.read(flushed_op, &Counted::default()).map_err(at(directory))?;
            tables.commit(&Changes::fold(ops, last_op, &rows), &mut rows).map_err(in_database)?;
            flushed_op = last_op;
            useless.push(segment.path().to_owned());
        }
        let ops = std::mem::take(&mut mending.unflushed);
        let changes = Changes::fold(ops, mending.last_op, &rows);
        tables.commit(&changes, &mut rows).map_err(in_database)?;
        flushed_op = mending.last_op;
        useless.extend(doubtful);
        for path in damaged {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            files::rename(&path, &directory.join(format!("{DAMAGED}{name}"))).map_err(at(&path))?;
        }
    }
    let Mending { tail, last_op, last_of_logs, .. } = mending;
    let current = Segment::begin(directory, generation, last_op + 1, None).map_err(at(directory))?;
    // After the new segment: a log directory without files counts as lost.
    for path in useless.into_iter().chain([directory.join(CLEAN)]) {
        files::remove_file(&path).map_err(at(&path))?;
    }
    boot::note_run(directory);
    files::sync_folder(directory).map_err(at(directory))?;
    Ok(Recovered {
        tables,
        rows,
        flushed_op,
        tail,
        waiting,
        places: if is_rewritten { Places::default() } else { places },
        last_of_logs,
        last_op,
        current,
        generation,
        was_clean: !is_damaged && clean_mark.is_some_and(|mark| mark.last_op == last_op),
    })
}

/// The journal's segments, sorted by what becomes of them.
struct Replaying<'a> {
    options: &'a StoreOptions,
    /// The last write in the database.
    flushed: OpNumber,
    /// Complete segments without missing writes before them.
    waiting: VecDeque<Waiting>,
    places: Places,
    /// The files in which something is missing.
    damaged: Vec<PathBuf>,
    /// The others after the first damage.
    doubtful: Vec<PathBuf>,
    /// The files in which nothing is needed.
    useless: Vec<PathBuf>,
}

impl Replaying<'_> {
    fn new(options: &StoreOptions, flushed: OpNumber) -> Replaying<'_> {
        let (damaged, doubtful, useless) = (Vec::new(), Vec::new(), Vec::new());
        let (waiting, places) = (VecDeque::new(), Places::default());
        Replaying { options, flushed, waiting, places, damaged, doubtful, useless }
    }

    /// Adds the oldest segments without the bodies of their batches. `None` if the bodies are needed too.
    fn by_heads<'a>(
        options: &'a StoreOptions,
        mut mending: Mending,
        heads: &[SegmentHead],
    ) -> Result<Option<(Mending, Replaying<'a>)>, StoreError> {
        let mut journal = Replaying::new(options, mending.last_op);
        for head in heads {
            let replay = Replay::read_heads(&head.path, &|_, _| false).map_err(at(&head.path))?;
            let Some(replay) = replay else { return Ok(None) };
            let next = replay.next_op();
            journal.take(&mut mending, replay, Some(next))?;
            // Batches without bodies must not stay in memory for readers.
            mending.tail.evict(0, journal.flushed, mending.last_op);
            if !mending.is_sound() || mending.tail.hot_bytes() > 0 {
                return Ok(None);
            }
        }
        Ok(Some((mending, journal)))
    }

    /// Adds all segments that were not added yet.
    fn take_all(&mut self, mending: &mut Mending, heads: &[SegmentHead]) -> Result<(), StoreError> {
        let taken = self.waiting.len() + self.useless.len();
        for (n, head) in heads.iter().enumerate().skip(taken) {
            // A segment ends where the next one begins, whatever is left of it.
            let next = heads.get(n + 1).map(|next| next.first_op).filter(|first_op| *first_op > 0);
            match read(&head.path)? {
                Some(replay) => self.take(mending, replay, next)?,
                None => self.useless.push(head.path.clone()),
            }
        }
        Ok(())
    }

    /// Adds a segment that ends before the write `next`, if that is known.
    fn take(&mut self, mending: &mut Mending, replay: Replay, next: Option<OpNumber>) -> Result<(), StoreError> {
        let path = replay.path.clone();
        if replay.is_empty() || next.unwrap_or_else(|| replay.next_op()) <= self.flushed + 1 {
            self.useless.push(path);
            return Ok(());
        }
        let segment = Segment::adopt(&replay, self.options.durability == Durability::Sync).map_err(at(&path))?;
        let payloads: Vec<u64> = replay.records.iter().map(|record| record.payload).collect();
        let is_whole = mending.take(replay, next.unwrap_or(OpNumber::MAX));
        if !is_whole {
            self.damaged.push(path);
        } else if mending.is_sound() {
            self.places.add(segment.first_op(), segment.file(), &payloads);
            let ops = std::mem::take(&mut mending.unflushed);
            self.waiting.push_back(Waiting::new(segment, &ops, mending.last_op, Instant::now()));
            close_older(&self.waiting);
            mending.tail.evict(self.options.hot_bytes, self.flushed, mending.last_op);
        } else {
            self.doubtful.push(path);
        }
        Ok(())
    }
}

/// How many segments are older than the newest ones that have so many bytes together.
fn count_older(heads: &[SegmentHead], newest_bytes: u64) -> io::Result<usize> {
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
fn read(path: &Path) -> Result<Option<Replay>, StoreError> {
    Replay::read(path).map_err(|error| refused(path, error))
}

fn refused(path: &Path, error: ReplayError) -> StoreError {
    match error {
        ReplayError::Io(error) => at(path)(error),
        ReplayError::Unknown(format) => StoreError::Newer { path: path.to_owned(), format },
    }
}

/// The journal's files: those that hold something, in order, and the paths of the others.
fn find_segments(directory: &Path) -> Result<(Vec<SegmentHead>, Vec<PathBuf>), StoreError> {
    let (mut heads, mut useless) = (Vec::new(), Vec::new());
    for path in segment_paths(directory).map_err(at(directory))? {
        match SegmentHead::read(&path).map_err(|error| refused(&path, error))? {
            Some(head) => heads.push(head),
            None => useless.push(path),
        }
    }
    heads.sort_unstable_by_key(|head| head.generation);
    Ok((heads, useless))
}

/// The mark of a clean stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct CleanMark {
    last_op: OpNumber,
}

/// Marks the store as cleanly closed after a write.
pub fn set_clean_mark(directory: &Path, last_op: OpNumber) -> io::Result<()> {
    let number = last_op.to_string();
    let text = format!("{number} {:08x}\n", crc32c::crc32c(number.as_bytes()));
    kept::replace(&directory.join(CLEAN), text.as_bytes())
}

/// Reads the mark. A damaged mark does not count; that of 0adaa24 has no checksum.
fn read_clean_mark(directory: &Path) -> io::Result<Option<CleanMark>> {
    match std::fs::read(directory.join(CLEAN)) {
        Ok(bytes) => {
            let text = String::from_utf8_lossy(&bytes).into_owned();
            let mut words = text.split_whitespace();
            let number = words.next().unwrap_or_default();
            let is_whole = words.next().is_none_or(|sum| sum == format!("{:08x}", crc32c::crc32c(number.as_bytes())));
            Ok(number.parse().ok().filter(|_| is_whole).map(|last_op| CleanMark { last_op }))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Frees the unused space of a stopped broker's database. Returns how many bytes that is.
///
/// # Errors
/// If the database is in use or the disk fails.
pub fn compact(directory: &Path, options: &StoreOptions) -> Result<u64, StoreError> {
    let path = directory.join(DATABASE);
    let failed = |error: DatabaseError| StoreError::Database { path: path.clone(), error };
    let mut tables = Tables::open(&path, options.cache_bytes).map_err(failed)?;
    let before = tables.file_bytes();
    tables.compact().map_err(failed)?;
    Ok(before.saturating_sub(tables.file_bytes()))
}
