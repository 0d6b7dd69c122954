//! The journal: every write of a broker is appended to a file before it counts as persisted, so it
//! survives the end of the process and, after a sync, a power failure.
//!
//! A segment file has a 32-byte header (mark, generation, number of its first write, salt, CRC-32C)
//! and records: `length u32 | crc u32 | write u64 | previous u64 | log u64 | kind u8 | payload`,
//! little endian. `length` counts from `write` on. `write` is the number of the record, and
//! `previous` that of the last write to the same log, so recovery knows to which log missing
//! records belonged. The CRC starts with the generation and the salt, which are also in the file's
//! name. So old data in a reused file never counts, and neither does a journal record that a client
//! has put into its own record. The CRC covers everything except the body of a record batch, which
//! has its own CRC-32C in the batch's header: replay checks both, and every byte is hashed once.
//!
//! After the last record there is an end mark: `0 u32 | crc u32 | next write u64`. A group of
//! records is written from its 17th byte on first; then its first 16 bytes replace the end mark. So
//! a killed process leaves the whole group or nothing of it, or an end mark that is replaced up to
//! the end of a page. Anything else at the end is damage.
//!
//! A new file has no salt in its name until it has its header. So an empty file is damage only if
//! its name has one.
//!
//! Invariants: there is always an end mark, unless the disk has lost it, so a file whose records
//! were cut short is detected. A file grows in steps of [`GROWTH_BYTES`].
//!
//! Not here: reading (`journal/replay.rs`), when to sync and when to start a new segment
//! (`storage_thread.rs`), the meaning of the operations (`tail.rs`).

mod corruption;
mod heads;
mod locations;
mod op;
mod replay;
mod segment_file;

pub(crate) use corruption::corrupt_segment_tail;
pub(crate) use locations::JournalIndex;
pub(crate) use replay::{
    JournalReadError, JournalRecord, JournalSegmentGap, JournalSegmentHeader, ParsedJournalSegment,
};
pub(crate) use segment_file::JournalSegmentFile;

use crate::WriteSeq;
use crate::files::{self, DataFile};
use bytes::{BufMut, Bytes, BytesMut};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::ids::LogId;
use std::collections::HashMap;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, IoSlice, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// What a segment begins with; the last two bytes are the format. A later format has to keep the
/// header's checksum in its place, or this version takes its mark for damage.
const MAGIC: &[u8; 8] = b"kkjrnl02";
/// The mark of a file without valid records.
const RETIRED_MAGIC: &[u8; 8] = b"kkspare2";
const SEGMENT_HEADER: usize = 32;
/// `length` and `crc`.
const PREFIX_BYTES: usize = 8;
/// `write`, `previous`, `log` and `kind`.
const FIXED_BYTES: usize = 25;
/// An end mark's size: a record has at least as many bytes.
const END_MARK: usize = 16;
/// A file's length is a multiple of this, in bytes.
pub(crate) const GROWTH_BYTES: u64 = 1024 * 1024;
/// The operating system copies this much at once: no signal interrupts it.
const PAGE: u64 = 4096;
/// A batch up to this size is copied next to its record's header: cheaper than two more pieces for
/// the system call.
const COPY_LIMIT: usize = 2048;
/// What Linux takes in one vectored write.
const CHUNKS_MAX: usize = 1024;
/// A new file is filled with zeros this far, so that the first synced writes need not allocate.
const PREALLOCATED: usize = 128 * 1024;

/// Makes a segment's checksums unique.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct JournalChecksumSeed {
    generation: u64,
    salt: u32,
}

impl JournalChecksumSeed {
    fn crc(self, length: u32, covered: &[u8]) -> u32 {
        let crc = crc32c::crc32c(&self.generation.to_le_bytes());
        let crc = crc32c::crc32c_append(crc, &self.salt.to_le_bytes());
        let crc = crc32c::crc32c_append(crc, &length.to_le_bytes());
        crc32c::crc32c_append(crc, covered)
    }

    fn encode_end_mark(self, next_op: WriteSeq) -> [u8; END_MARK] {
        let mut mark = [0; END_MARK];
        mark[4..8].copy_from_slice(&self.crc(0, &next_op.to_le_bytes()).to_le_bytes());
        mark[8..].copy_from_slice(&next_op.to_le_bytes());
        mark
    }
}

/// A file being written to.
#[derive(Debug)]
pub(crate) struct JournalSegment {
    file: Arc<JournalSegmentFile>,
    seed: JournalChecksumSeed,
    first_op: WriteSeq,
    /// The number of the next write.
    next_op: WriteSeq,
    /// Where the next record goes, and the end mark is.
    position: u64,
    /// The file's length.
    length: u64,
    /// The end of the synced records.
    synced: SyncedJournalPosition,
    /// Whether other records are votes, metadata or deletions of logs.
    has_votes: bool,
}

/// The end of the records in a segment that a sync covers.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SyncedJournalPosition {
    position: u64,
    /// The number of the first write after them.
    pub next_op: WriteSeq,
}

/// Buffers for encoding, kept between writes, and each log's last write.
#[derive(Debug, Default)]
pub(crate) struct JournalEncoder {
    arena: BytesMut,
    chunks: Vec<JournalWriteChunk>,
    last_ops: HashMap<LogId, WriteSeq>,
    /// Where the payload of each write of the last group begins in its file.
    payload_positions: Vec<u64>,
    /// The last group has votes, metadata or the deletion of a log.
    has_votes: bool,
}

#[derive(Debug)]
enum JournalWriteChunk {
    Arena(Range<usize>),
    Shared(Bytes),
}

impl JournalEncoder {
    /// An encoder that knows the last write of each log that is not flushed.
    pub(crate) fn new(last_ops: HashMap<LogId, WriteSeq>) -> JournalEncoder {
        JournalEncoder { last_ops, ..JournalEncoder::default() }
    }

    /// Where the payload of each write of the last group begins, in bytes from its file's
    /// beginning.
    pub(crate) fn payload_positions(&self) -> &[u64] {
        &self.payload_positions
    }

    /// Encodes writes, the first of which has the number `first_op` and goes to `position`, and an
    /// end mark. Returns the number of bytes.
    fn encode(
        &mut self,
        seed: JournalChecksumSeed,
        first_op: WriteSeq,
        position: u64,
        ops: &[StorageOp],
    ) -> u64 {
        self.arena.clear();
        self.chunks.clear();
        self.payload_positions.clear();
        self.has_votes = false;

        let mut bytes = END_MARK;
        for (number, op) in (first_op..).zip(ops) {
            let from = self.arena.len();
            let log = op::owning_log(op);
            self.payload_positions
                .push(position + (bytes - END_MARK + PREFIX_BYTES + FIXED_BYTES) as u64);
            // A flush drops the batches of a deleted log after any sync, so that has to cover the
            // deletion (`start_offsets.rs`).
            self.has_votes |= log == LogId::METADATA || matches!(op, StorageOp::DeleteLog { .. });

            self.arena.put_bytes(0, PREFIX_BYTES);
            self.arena.put_u64_le(number);
            self.arena.put_u64_le(self.last_ops.insert(log, number).unwrap_or(0));
            self.arena.put_u64_le(log.0);
            self.arena.put_u8(op::kind_code(op));
            let body = op::put_payload(&mut self.arena, op);
            if matches!(op, StorageOp::DeleteLog { .. }) {
                self.last_ops.remove(&log);
            }

            let length = self.arena.len() - from - PREFIX_BYTES + body.map_or(0, Bytes::len);
            bytes += PREFIX_BYTES + length;
            let length = u32::try_from(length).expect("an operation below 4 GiB");
            let crc = seed.crc(length, &self.arena[from + PREFIX_BYTES..]);
            self.arena[from..from + 4].copy_from_slice(&length.to_le_bytes());
            self.arena[from + 4..from + PREFIX_BYTES].copy_from_slice(&crc.to_le_bytes());

            match body {
                Some(body) if body.len() > COPY_LIMIT => {
                    self.push_arena_chunk(from);
                    self.chunks.push(JournalWriteChunk::Shared(body.clone()));
                }
                Some(body) => {
                    self.arena.put_slice(body);
                    self.push_arena_chunk(from);
                }
                None => self.push_arena_chunk(from),
            }
        }

        let from = self.arena.len();
        self.arena.put_slice(&seed.encode_end_mark(first_op + ops.len() as u64));
        self.push_arena_chunk(from);
        bytes as u64
    }

    fn push_arena_chunk(&mut self, from: usize) {
        let to = self.arena.len();
        match self.chunks.last_mut() {
            Some(JournalWriteChunk::Arena(range)) if range.end == from => range.end = to,
            _ => self.chunks.push(JournalWriteChunk::Arena(from..to)),
        }
    }

    /// Writes what was encoded, `bytes` long, at a position: all of it or, if the process ends
    /// meanwhile, nothing that counts.
    fn write_to(&mut self, file: &DataFile, position: u64, bytes: u64) -> io::Result<()> {
        // The first piece is a record's beginning or an end mark: longer than what is held back.
        let Some(JournalWriteChunk::Arena(first)) = self.chunks.first_mut() else { return Ok(()) };
        let is_at_once = position / PAGE == (position + bytes - 1) / PAGE;
        let held_back = if is_at_once { 0 } else { END_MARK };
        let start = first.start;
        let rest = first.start + held_back;
        first.start = rest;
        file.run_observed_change(|file| self.write_chunks(file, position + held_back as u64))?;
        if !is_at_once {
            file.write_all_at(&self.arena[start..rest], position)?;
        }
        // Batches must not be held by buffers that wait for the next write.
        self.chunks.clear();
        if self.arena.capacity() > 1024 * 1024 {
            self.arena = BytesMut::new();
        }
        Ok(())
    }

    fn write_chunks(&self, mut file: &File, position: u64) -> io::Result<()> {
        file.seek(SeekFrom::Start(position))?;
        for group in self.chunks.chunks(CHUNKS_MAX) {
            let mut slices: Vec<IoSlice> = group
                .iter()
                .map(|chunk| match chunk {
                    JournalWriteChunk::Arena(range) => IoSlice::new(&self.arena[range.clone()]),
                    JournalWriteChunk::Shared(bytes) => IoSlice::new(bytes),
                })
                .collect();

            let mut rest = slices.as_mut_slice();
            // Skips empty pieces.
            IoSlice::advance_slices(&mut rest, 0);
            while !rest.is_empty() {
                match file.write_vectored(rest) {
                    Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                    Ok(n) => IoSlice::advance_slices(&mut rest, n),
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }
}

impl JournalSegment {
    /// Begins a segment, in a new file or in that of an old one (`reuse`), which is renamed.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn create(
        directory: &Path,
        generation: u64,
        first_op: WriteSeq,
        reuse: Option<&Path>,
    ) -> io::Result<JournalSegment> {
        let salt = RandomState::new().hash_one(generation).to_le_bytes();
        let seed = JournalChecksumSeed {
            generation,
            salt: u32::from_le_bytes([salt[0], salt[1], salt[2], salt[3]]),
        };
        let path = directory.join(segment_file_name(seed));

        let (file, former_path) = match reuse {
            Some(old) => (DataFile::open(old)?, old.to_owned()),
            None => {
                let new = directory.join(format!("journal-{generation:010}-new"));
                let file = DataFile::create(&new)?;
                file.write_all_at(&vec![0; PREALLOCATED], 0)?;
                (file, new)
            }
        };
        let length = file.as_file().metadata()?.len().next_multiple_of(GROWTH_BYTES);
        file.set_len(length)?;

        let mut header = Vec::with_capacity(SEGMENT_HEADER + END_MARK);
        header.put_slice(MAGIC);
        header.put_u64_le(generation);
        header.put_u64_le(first_op);
        header.put_u32_le(seed.salt);
        header.put_u32_le(crc32c::crc32c(&header));
        header.put_slice(&seed.encode_end_mark(first_op));
        file.write_all_at(&header, 0)?;

        // A power loss may undo this until the first sync. The header has all that a start needs.
        files::rename(&former_path, &path)?;
        let position = SEGMENT_HEADER as u64;
        let synced = SyncedJournalPosition { position: 0, next_op: first_op };
        let file = Arc::new(JournalSegmentFile::new(path, file));
        Ok(JournalSegment {
            file,
            seed,
            first_op,
            next_op: first_op,
            position,
            length,
            synced,
            has_votes: false,
        })
    }

    /// A segment from before a restart that is needed until its flush, and gets no more writes.
    /// Syncs the votes and metadata in it, or everything if `all`: it may have been acknowledged as
    /// safe from a power loss.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn from_replay(
        replay: &ParsedJournalSegment,
        all: bool,
    ) -> io::Result<JournalSegment> {
        let file = DataFile::open(&replay.path)?;
        let has_votes = replay.records.iter().any(|record| record.log == LogId::METADATA);
        let position = replay.end as u64;
        let next_op = replay.next_op_number();

        let is_synced = all || has_votes;
        if is_synced {
            file.as_file().sync_data()?;
        }
        Ok(JournalSegment {
            length: file.as_file().metadata()?.len(),
            file: Arc::new(JournalSegmentFile::new(replay.path.clone(), file)),
            seed: replay.seed,
            first_op: replay.first_op,
            next_op,
            position,
            synced: SyncedJournalPosition {
                position: if is_synced { position } else { SEGMENT_HEADER as u64 },
                next_op,
            },
            has_votes: false,
        })
    }

    /// Appends writes.
    ///
    /// # Errors
    /// The disk's error; the segment must not be written to after that.
    pub(crate) fn append(
        &mut self,
        ops: &[StorageOp],
        encoder: &mut JournalEncoder,
    ) -> io::Result<()> {
        let bytes = encoder.encode(self.seed, self.next_op, self.position, ops);
        let file = self.file.get_or_open()?;
        let end = self.position + bytes;
        if end > self.length {
            self.length = end.next_multiple_of(GROWTH_BYTES);
            file.set_len(self.length)?;
        }
        encoder.write_to(&file, self.position, bytes)?;
        self.has_votes |= encoder.has_votes;
        self.position = end - END_MARK as u64;
        self.next_op += ops.len() as u64;
        Ok(())
    }

    /// Syncs everything appended, unless it is synced already.
    ///
    /// # Errors
    /// The disk's error; it is unknown then what is on it.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        if self.synced.position < self.position {
            self.file.sync(false)?;
            self.mark_synced(self.end_position());
        }
        Ok(())
    }

    /// What a sync covers if it begins now.
    pub(crate) fn end_position(&self) -> SyncedJournalPosition {
        SyncedJournalPosition { position: self.position, next_op: self.next_op }
    }

    /// Records the end of a sync. If another thread has made it, there may have been further writes
    /// and syncs meanwhile.
    pub(crate) fn mark_synced(&mut self, end: SyncedJournalPosition) {
        if end.position > self.synced.position {
            self.synced = end;
        }
        self.has_votes &= !self.is_synced();
    }

    /// Syncs appended votes and metadata, with the records around them.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn sync_votes_and_metadata(&mut self) -> io::Result<()> {
        if self.has_votes { self.sync() } else { Ok(()) }
    }

    /// Whether everything appended is synced.
    pub(crate) fn is_synced(&self) -> bool {
        self.synced.position >= self.position
    }

    /// Simulates a power loss: removes everything that was not synced.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn simulate_power_loss(&mut self) -> io::Result<()> {
        if self.synced.position == 0 {
            // Not even the header was synced.
            return files::remove_file(self.path());
        }
        let file = self.file.get_or_open()?;
        // The end mark comes first, because the process can be killed meanwhile.
        file.write_all_at(&self.seed.encode_end_mark(self.synced.next_op), self.synced.position)?;
        let end = self.synced.position + END_MARK as u64;
        file.set_len(end)?;
        file.set_len(end.next_multiple_of(GROWTH_BYTES))
    }

    /// Its file's path.
    pub(crate) fn path(&self) -> &Path {
        self.file.path()
    }

    /// The length of its file, in bytes.
    pub(crate) fn file_length(&self) -> u64 {
        self.length
    }

    /// Its file, to read in.
    pub(crate) fn file(&self) -> &Arc<JournalSegmentFile> {
        &self.file
    }

    /// The number of its first write.
    pub(crate) fn first_op_number(&self) -> WriteSeq {
        self.first_op
    }

    /// The number that its next write would have.
    pub(crate) fn next_op_number(&self) -> WriteSeq {
        self.next_op
    }

    /// Marks the file as free for reuse.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn mark_reusable(self) -> io::Result<PathBuf> {
        // Not zeros: a segment whose beginning the disk has lost must not be mistaken for a retired
        // one.
        self.file.get_or_open()?.write_all_at(RETIRED_MAGIC, 0)?;
        Ok(self.path().to_owned())
    }
}

fn segment_file_name(seed: JournalChecksumSeed) -> String {
    format!("journal-{:010}-{:08x}", seed.generation, seed.salt)
}

#[cfg(test)]
mod tests;
