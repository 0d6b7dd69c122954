//! Reads a segment without the bodies of its batches: enough to find everything, in a hundredth of the time.
//!
//! Invariants: if anything is unexpected, the whole segment is read instead ([`Replay::read`]), which finds the reason.

use super::op::{self, APPEND};
use super::places::read_exactly;
use super::replay::{Format, parse_head};
use super::{END_MARK, FIXED, PREFIX, Replay, Replayed, SEGMENT_HEADER};
use crate::engine::io::StorageOp;
use crate::protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use crate::protocol::ids::LogId;
use bytes::{Buf, Bytes};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// How much of each record is read at once: all but a batch's body.
const HEAD: usize = PREFIX + FIXED + HEADER_SIZE;

impl Replay {
    /// Reads a segment, with the bodies of those batches only that `needs_body` selects; these are not checked. `None` if
    /// all of it has to be read: something is missing or damaged, or compaction has rewritten batches there.
    ///
    /// # Errors
    /// The disk's error.
    pub fn read_heads(path: &Path, needs_body: &dyn Fn(LogId, &BatchHeader) -> bool) -> io::Result<Option<Replay>> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        let mut head = [0; SEGMENT_HEADER];
        if length < SEGMENT_HEADER as u64 {
            return Ok(None);
        }
        file.read_exact_at(&mut head, 0)?;
        let Some((Format::Current, seed, first_op)) = parse_head(&head) else { return Ok(None) };
        let (mut at, mut records) = (SEGMENT_HEADER as u64, Vec::new());
        let mut buffer = [0; HEAD];
        for number in first_op.. {
            let there = usize::try_from(length - at).map_or(HEAD, |left| left.min(HEAD));
            if there < END_MARK {
                return Ok(None);
            }
            let start = &mut buffer[..there];
            file.read_exact_at(start, at)?;
            let mut fields = &start[..];
            let (size, crc) = (fields.get_u32_le(), fields.get_u32_le());
            if fields.get_u64_le() != number {
                return Ok(None);
            }
            if size == 0 {
                if seed.crc(0, &start[PREFIX..END_MARK]) != crc {
                    return Ok(None);
                }
                break;
            }
            let next = at + PREFIX as u64 + u64::from(size);
            if next > length || size < FIXED as u32 || there < PREFIX + FIXED {
                return Ok(None);
            }
            let (previous, log, kind) = (fields.get_u64_le(), LogId(fields.get_u64_le()), fields.get_u8());
            let payload = at + (PREFIX + FIXED) as u64;
            let op = if kind == APPEND {
                if there < HEAD || seed.crc(size, &start[PREFIX..]) != crc {
                    return Ok(None);
                }
                let head = start[PREFIX + FIXED..].first_chunk().expect("as long as a header");
                let batch = Batch::without_body(head).ok().filter(|batch| batch.size() + FIXED == size as usize);
                match batch {
                    Some(batch) if needs_body(log, &batch.header) => {
                        op::parse(log, kind, read_exactly(&file, payload, batch.size())?.into(), false)
                    }
                    batch => batch.map(|batch| StorageOp::Append { log, batch }),
                }
            } else {
                let covered = Bytes::from(read_exactly(&file, at + PREFIX as u64, size as usize)?);
                let is_whole = seed.crc(size, &covered) == crc;
                let op = is_whole.then(|| op::parse(log, kind, covered.slice(FIXED..), true)).flatten();
                op.filter(|op| !matches!(op, StorageOp::Rewrite { .. }))
            };
            let Some(op) = op else { return Ok(None) };
            records.push(Replayed { number, previous: Some(previous), log, op, payload });
            at = next;
        }
        let end = usize::try_from(at).map_err(io::Error::other)?;
        Ok(Some(Replay { path: path.to_owned(), first_op, records, damage: Vec::new(), end, seed }))
    }
}
