//! Reads a segment of the journal, damaged or not, in the present format and in format 1
//! (`kkjrnl01`).
//!
//! Invariants: a record counts only if its checksum is correct, and so is that of its batch, except
//! in [`ParsedJournalSegment::read_unchecked`]. After a damaged record the next valid one is found.
//! Missing writes are reported, with their numbers if they are known. No input causes a panic, and
//! the time is bounded by its length.
//!
//! In the first format records have no numbers, and there is no end mark: a damaged record is
//! recognised only if another one follows it.

use super::op::{self, APPEND, LAST_KIND};
use super::{
    END_MARK, FIXED_BYTES, JournalChecksumSeed, MAGIC, PAGE, PREFIX_BYTES, RETIRED_MAGIC,
    SEGMENT_HEADER,
};
use crate::WriteSeq;
use bytes::{Buf, Bytes};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::batch::HEADER_SIZE;
use kafkarium_protocol::ids::LogId;
use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};

const V1_MAGIC: &[u8; 8] = b"kkjrnl01";
/// What every format's mark begins with; two digits follow.
const MAGIC_PREFIX: &[u8; 6] = b"kkjrnl";
/// `log` and `kind`, in the first format.
const V1_FIXED_BYTES: usize = 9;
/// The most zeros that a record can begin with: its length or its number is not 0.
const ZEROS_MAX: usize = 15;
/// No store has written so many operations: larger numbers are damage.
const LARGEST_OP: WriteSeq = 1 << 56;

/// Why a segment cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JournalReadError {
    /// The disk's error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// Another program has written it, newer than this one.
    #[error(
        "it is a journal of format {0}, which this kafkarium does not know: a newer one has \
         written it"
    )]
    UnknownFormat(String),
}

/// A valid write.
#[derive(Debug, Clone)]
pub(crate) struct JournalRecord {
    pub number: WriteSeq,
    /// The number of the last write to the same log, 0 if that was flushed long ago; `None` in the
    /// first format.
    pub previous: Option<WriteSeq>,
    pub log: LogId,
    /// What was written.
    pub op: StorageOp,
    /// Where its payload begins, in bytes from the file's beginning.
    pub payload_position: u64,
}

/// A position in a segment where writes are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JournalSegmentGap {
    /// Where in the file.
    pub at: usize,
    /// The numbers of the writes; ends with [`WriteSeq::MAX`] if it is unknown how many there were.
    pub missing: Range<WriteSeq>,
    /// The log whose write it was, if it is a single one with a valid head.
    pub log: Option<LogId>,
}

/// The contents of a segment's file: its valid writes, and the gaps between them.
#[derive(Debug)]
pub(crate) struct ParsedJournalSegment {
    pub path: PathBuf,
    /// The number of its first write.
    pub first_op: WriteSeq,
    /// Its valid writes, in order.
    pub records: Vec<JournalRecord>,
    /// What is missing, in order.
    pub damage: Vec<JournalSegmentGap>,
    /// Where the records end.
    pub end: usize,
    pub(super) seed: JournalChecksumSeed,
}

/// The generation and the first write of a segment, from its header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JournalSegmentHeader {
    pub path: PathBuf,
    /// Its place among the segments.
    pub generation: u64,
    /// The number of its first write; 0 if unknown.
    pub first_op: WriteSeq,
}

impl JournalSegmentHeader {
    /// Reads the beginning of a segment's file, and the rest only if that is damaged. `None` if the
    /// file is empty or retired.
    ///
    /// # Errors
    /// The disk's error, or that a newer program has written it.
    pub(crate) fn read(path: &Path) -> Result<Option<JournalSegmentHeader>, JournalReadError> {
        let mut head = Vec::with_capacity(SEGMENT_HEADER);
        File::open(path)?.take(SEGMENT_HEADER as u64).read_to_end(&mut head)?;
        let known = parse_header(&head).map(|(_, seed, first_op)| (seed.generation, first_op));
        let known = match known {
            Some(known) => Some(known),
            None => ParsedJournalSegment::read(path)?
                .map(|replay| (replay.generation(), replay.first_op)),
        };
        Ok(known.map(|(generation, first_op)| JournalSegmentHeader {
            path: path.to_owned(),
            generation,
            first_op,
        }))
    }
}

/// A record or an end mark at a position of a segment.
enum JournalFrame {
    Record(JournalRecord, usize),
    /// A batch with a valid head and a damaged body.
    BadBody {
        number: WriteSeq,
        log: LogId,
        next: usize,
    },
    End(WriteSeq),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JournalFormat {
    V1,
    Current,
}

struct JournalSegmentParser<'a> {
    bytes: &'a Bytes,
    format: JournalFormat,
    seed: JournalChecksumSeed,
    /// The number of the next write; `None` while not even the first is known.
    expected: Option<WriteSeq>,
    /// Whether the checksums of batches are checked.
    checks_batches: bool,
}

impl ParsedJournalSegment {
    /// Reads a segment's file; `None` if it was never used, or is retired.
    ///
    /// # Errors
    /// The disk's error, or that a newer program has written it.
    pub(crate) fn read(path: &Path) -> Result<Option<ParsedJournalSegment>, JournalReadError> {
        ParsedJournalSegment::parse(path, &Bytes::from(std::fs::read(path)?))
    }

    /// Reads back a segment that this process has written. Batches are not checked here: each
    /// reader of a batch checks it.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn read_unchecked(
        path: &Path,
    ) -> Result<Option<ParsedJournalSegment>, JournalReadError> {
        ParsedJournalSegment::parse_with(path, &Bytes::from(std::fs::read(path)?), false)
    }

    /// Parses a segment.
    ///
    /// # Errors
    /// If a newer program has written it.
    pub(crate) fn parse(
        path: &Path,
        bytes: &Bytes,
    ) -> Result<Option<ParsedJournalSegment>, JournalReadError> {
        ParsedJournalSegment::parse_with(path, bytes, true)
    }

    fn parse_with(
        path: &Path,
        bytes: &Bytes,
        checks_batches: bool,
    ) -> Result<Option<ParsedJournalSegment>, JournalReadError> {
        let (generation, salt) = parse_file_name(path);
        let head = bytes.get(..SEGMENT_HEADER).unwrap_or_default();
        if head.starts_with(RETIRED_MAGIC)
            || (!bytes.is_empty() && bytes.iter().all(|byte| *byte == 0))
        {
            return Ok(None);
        }

        let format = if salt.is_some() { JournalFormat::Current } else { JournalFormat::V1 };
        let from_name =
            JournalChecksumSeed { generation: generation.unwrap_or(0), salt: salt.unwrap_or(0) };
        let (format, seed, first_op) = match parse_header(head) {
            Some((format, seed, first_op)) => (format, seed, Some(first_op.min(LARGEST_OP))),
            // The name has no salt: the file is new and has no header yet, or the first format has
            // retired it by zeros.
            None if format == JournalFormat::V1 && head.iter().all(|byte| *byte == 0) => {
                return Ok(None);
            }
            None => match detect_unknown_version(head) {
                Some(unknown) => return Err(JournalReadError::UnknownFormat(unknown)),
                None => (format, from_name, None),
            },
        };

        Ok(Some(
            JournalSegmentParser { bytes, format, seed, expected: first_op, checks_batches }
                .parse_frames(path, first_op),
        ))
    }

    /// Whether nothing was ever written to it.
    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty() && self.damage.is_empty()
    }

    /// The number after its last write, even if that is missing; [`WriteSeq::MAX`] if it is unknown
    /// how many are.
    pub(crate) fn next_op_number(&self) -> WriteSeq {
        let last = self.records.last().map_or(self.first_op, |record| record.number + 1);
        last.max(self.damage.last().map_or(0, |damage| damage.missing.end))
    }

    /// Its place among the segments.
    pub(crate) fn generation(&self) -> u64 {
        self.seed.generation
    }
}

impl JournalSegmentParser<'_> {
    /// Reads a segment up to its end mark. After damaged bytes it continues at the next valid
    /// frame, and records the operations that are missing.
    fn parse_frames(mut self, path: &Path, first_op: Option<WriteSeq>) -> ParsedJournalSegment {
        let mut at = SEGMENT_HEADER.min(self.bytes.len());
        let mut records = Vec::new();
        let mut damage = Vec::new();
        loop {
            let mut frame = self.frame_at(at).or_else(|| self.parse_torn_end_mark(at));
            if frame.is_none()
                && let Some((valid_at, valid)) = self.next_valid_frame(at)
            {
                damage.extend(self.skip_to_op(at, JournalSegmentParser::op_number(&valid)));
                at = valid_at;
                frame = Some(valid);
            }

            match frame {
                Some(JournalFrame::Record(record, next)) => {
                    damage.extend(self.skip_to_op(at, record.number));
                    self.expected = Some(record.number + 1);
                    records.push(record);
                    at = next;
                }
                Some(JournalFrame::BadBody { number, log, next }) => {
                    damage.extend(self.skip_to_op(at, number));
                    damage.push(JournalSegmentGap {
                        at,
                        missing: number..number + 1,
                        log: Some(log),
                    });
                    self.expected = Some(number + 1);
                    at = next;
                }
                Some(JournalFrame::End(next_op)) => {
                    damage.extend(self.skip_to_op(at, next_op));
                    break;
                }
                None => {
                    if self.format == JournalFormat::Current {
                        let from = self.expected.unwrap_or(0);
                        damage.push(JournalSegmentGap {
                            at,
                            missing: from..WriteSeq::MAX,
                            log: None,
                        });
                    }
                    break;
                }
            }
        }

        let first = records.first().map(|record: &JournalRecord| record.number);
        let first_op = first_op.or(first).unwrap_or(0);
        ParsedJournalSegment {
            path: path.to_owned(),
            first_op,
            records,
            damage,
            end: at,
            seed: self.seed,
        }
    }

    /// An end mark that lies in two pages, of which a kill has left the first replaced by the
    /// length and the checksum of a record. That record was never acknowledged.
    fn parse_torn_end_mark(&self, at: usize) -> Option<JournalFrame> {
        let replaced = usize::try_from(PAGE - at as u64 % PAGE)
            .ok()
            .filter(|replaced| *replaced < PREFIX_BYTES)?;
        if self.format != JournalFormat::Current {
            return None;
        }
        let number = self.expected?;
        let found = self.bytes.get(at..at + END_MARK)?;

        let mut torn = self.seed.encode_end_mark(number);
        torn[..replaced.min(4)].copy_from_slice(&found[..replaced.min(4)]);
        if replaced > 4 {
            let length = (&found[..4]).get_u32_le();
            let (payload, _) = self.payload(at, length, FIXED_BYTES)?;
            let crc = self
                .seed
                .crc(length, crc_covered_bytes(payload[FIXED_BYTES - 1], payload, FIXED_BYTES)?);
            torn[4..replaced].copy_from_slice(&crc.to_le_bytes()[..replaced - 4]);
        }
        (found == torn).then_some(JournalFrame::End(number))
    }

    /// The gap between the expected write and this one, if there is one.
    fn skip_to_op(&mut self, at: usize, number: WriteSeq) -> Option<JournalSegmentGap> {
        let expected = self.expected.replace(number)?;
        (expected < number).then_some(JournalSegmentGap {
            at,
            missing: expected..number,
            log: None,
        })
    }

    fn op_number(frame: &JournalFrame) -> WriteSeq {
        match frame {
            JournalFrame::Record(JournalRecord { number, .. }, _)
            | JournalFrame::BadBody { number, .. }
            | JournalFrame::End(number) => *number,
        }
    }

    /// The next valid record or end mark after a damaged place.
    fn next_valid_frame(&self, at: usize) -> Option<(usize, JournalFrame)> {
        let length = self.bytes.get(at..at + 4).map(|mut length| length.get_u32_le() as usize);
        let expected = length
            .and_then(|length| at.checked_add(PREFIX_BYTES)?.checked_add(length))
            .filter(|next| *next > at);
        // The length may be right although the record is not: then the next one begins where
        // expected.
        let probable = expected.and_then(|next| Some((next, self.frame_at(next)?)));
        let (at, frame) = probable.or_else(|| {
            self.candidate_frame_positions(at + 1).find_map(|at| Some((at, self.frame_at(at)?)))
        })?;

        Some(match frame {
            // Without numbers it is unknown how many are missing: at least one.
            JournalFrame::Record(record, next) if self.format == JournalFormat::V1 => (
                at,
                JournalFrame::Record(JournalRecord { number: record.number + 1, ..record }, next),
            ),
            frame => (at, frame),
        })
    }

    /// Where records can begin from a place on: not in zeros, which are at the end of a file and
    /// where the disk has lost data.
    fn candidate_frame_positions(&self, from: usize) -> impl Iterator<Item = usize> {
        let mut at = from;
        let mut next_nonzero = from;
        std::iter::from_fn(move || {
            if next_nonzero <= at {
                next_nonzero = at + self.bytes.get(at..)?.iter().position(|byte| *byte != 0)?;
            }
            at = at.max(next_nonzero.saturating_sub(ZEROS_MAX)) + 1;
            Some(at - 1)
        })
    }

    fn frame_at(&self, at: usize) -> Option<JournalFrame> {
        match self.format {
            JournalFormat::V1 => self.parse_v1_frame(at),
            JournalFormat::Current => self.parse_v2_frame(at),
        }
    }

    /// The frame at a position; `None` if it is incomplete, its number is implausible, or its
    /// checksum is wrong.
    fn parse_v2_frame(&self, at: usize) -> Option<JournalFrame> {
        let head = self.bytes.get(at..at.checked_add(END_MARK)?)?;
        let number = (&head[8..]).get_u64_le();
        if !(self.expected.unwrap_or(1)..LARGEST_OP).contains(&number) {
            return None;
        }

        let mut prefix = head;
        let length = prefix.get_u32_le();
        let crc = prefix.get_u32_le();
        if length == 0 {
            return (self.seed.crc(0, &head[8..]) == crc).then_some(JournalFrame::End(number));
        }

        let (payload, next) = self.payload(at, length, FIXED_BYTES)?;
        let mut fixed = &payload[8..];
        let previous = fixed.get_u64_le();
        let log = LogId(fixed.get_u64_le());
        let kind = fixed.get_u8();
        if !self.is_crc_valid(length, crc, kind, payload, FIXED_BYTES) {
            return None;
        }

        let body = self.bytes.slice(next - payload.len() + FIXED_BYTES..next);
        Some(match op::parse_op(log, kind, body, self.checks_batches) {
            Some(op) => {
                let payload_position = (next - payload.len() + FIXED_BYTES) as u64;
                JournalFrame::Record(
                    JournalRecord { number, previous: Some(previous), log, op, payload_position },
                    next,
                )
            }
            None => JournalFrame::BadBody { number, log, next },
        })
    }

    fn parse_v1_frame(&self, at: usize) -> Option<JournalFrame> {
        let mut prefix = self.bytes.get(at..at.checked_add(PREFIX_BYTES)?)?;
        let length = prefix.get_u32_le();
        let crc = prefix.get_u32_le();

        let (payload, next) = self.payload(at, length, V1_FIXED_BYTES)?;
        let log = LogId((&payload[..8]).get_u64_le());
        let kind = payload[8];
        if !self.is_crc_valid(length, crc, kind, payload, V1_FIXED_BYTES) {
            return None;
        }

        let body = self.bytes.slice(next - payload.len() + V1_FIXED_BYTES..next);
        let op = op::parse_op(log, kind, body, self.checks_batches)?;
        let log = op::owning_log(&op);
        let number = self.expected.unwrap_or(1);
        let payload_position = (next - payload.len() + V1_FIXED_BYTES) as u64;
        Some(JournalFrame::Record(
            JournalRecord { number, previous: None, log, op, payload_position },
            next,
        ))
    }

    /// What a record's length counts, and where the next record begins.
    fn payload(&self, at: usize, length: u32, fixed: usize) -> Option<(&[u8], usize)> {
        let from = at + PREFIX_BYTES;
        let next = from.checked_add(usize::try_from(length).ok()?)?;
        let payload = self.bytes.get(from..next).filter(|payload| payload.len() >= fixed)?;
        Some((payload, next))
    }

    fn is_crc_valid(&self, length: u32, crc: u32, kind: u8, payload: &[u8], fixed: usize) -> bool {
        let Some(crc_covered) = crc_covered_bytes(kind, payload, fixed) else { return false };
        crc == match self.format {
            JournalFormat::Current => self.seed.crc(length, crc_covered),
            JournalFormat::V1 => v1_crc(self.seed.generation, length, crc_covered),
        }
    }
}

/// The part of a record that its checksum covers; `None` if its kind is unknown.
fn crc_covered_bytes(kind: u8, payload: &[u8], fixed: usize) -> Option<&[u8]> {
    if !(1..=LAST_KIND).contains(&kind) {
        return None;
    }
    if kind == APPEND { payload.get(..fixed + HEADER_SIZE) } else { Some(payload) }
}

fn v1_crc(generation: u64, length: u32, crc_covered: &[u8]) -> u32 {
    let crc = crc32c::crc32c(&generation.to_le_bytes());
    let crc = crc32c::crc32c_append(crc, &length.to_le_bytes());
    crc32c::crc32c_append(crc, crc_covered)
}

/// Format, seed and first write by a segment's header. The checksum identifies a damaged mark: it
/// fits only the right one.
pub(super) fn parse_header(head: &[u8]) -> Option<(JournalFormat, JournalChecksumSeed, WriteSeq)> {
    let fields = head.get(MAGIC.len()..SEGMENT_HEADER)?;
    let with_mark =
        |mark: &[u8; 8], to: usize| crc32c::crc32c_append(crc32c::crc32c(mark), &fields[..to]);
    let mut rest = fields;
    let generation = rest.get_u64_le();
    let first_op = rest.get_u64_le();
    let salt = rest.get_u32_le();
    let crc = rest.get_u32_le();
    if with_mark(MAGIC, 20) == crc {
        return Some((JournalFormat::Current, JournalChecksumSeed { generation, salt }, first_op));
    }
    // In the first format the checksum has eight bytes, and no salt comes before it.
    (with_mark(V1_MAGIC, 16) == salt && crc == 0).then_some((
        JournalFormat::V1,
        JournalChecksumSeed { generation, salt: 0 },
        first_op,
    ))
}

/// The format of an intact header, if it is none of ours. Damage can leave other digits too, but
/// not their checksum.
fn detect_unknown_version(head: &[u8]) -> Option<String> {
    let (covered, crc) = head.split_last_chunk()?;
    let digits = covered.get(..MAGIC.len())?.strip_prefix(MAGIC_PREFIX)?;
    (crc32c::crc32c(covered) == u32::from_le_bytes(*crc))
        .then(|| String::from_utf8_lossy(digits).into_owned())
}

/// Generation and salt, as a segment's name has them; the first format has no salt.
fn parse_file_name(path: &Path) -> (Option<u64>, Option<u32>) {
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut parts = name.split('-').skip(1);
    let generation = parts.next().and_then(|generation| generation.parse().ok());
    (generation, parts.next().and_then(|salt| u32::from_str_radix(salt, 16).ok()))
}
