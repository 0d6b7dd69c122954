//! Reads a segment without the bodies of its batches: enough to find everything, in a hundredth of
//! the time.
//!
//! Invariants: if anything is unexpected, the caller reads the whole segment instead. At a
//! recovery, [`ParsedJournalSegment::read`] then finds the reason.

use super::locations::read_exact_at;
use super::op::{self, APPEND};
use super::replay::{JournalFormat, parse_header};
use super::{
    END_MARK, FIXED_BYTES, JournalRecord, PREFIX_BYTES, ParsedJournalSegment, SEGMENT_HEADER,
};
use bytes::{Buf, Bytes};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::ids::LogId;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// How much of each record is read at once: all but a batch's body.
const RECORD_HEAD_BYTES: usize = PREFIX_BYTES + FIXED_BYTES + HEADER_SIZE;

impl ParsedJournalSegment {
    /// Reads a segment, with the bodies of those batches only that `needs_body` selects; these are
    /// not checked. `None` if all of it has to be read: something is missing or damaged, or
    /// compaction has rewritten batches there.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn read_with_selected_bodies(
        path: &Path,
        needs_body: &dyn Fn(LogId, &BatchHeader) -> bool,
    ) -> io::Result<Option<ParsedJournalSegment>> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        let mut head = [0; SEGMENT_HEADER];
        if length < SEGMENT_HEADER as u64 {
            return Ok(None);
        }
        file.read_exact_at(&mut head, 0)?;
        let Some((JournalFormat::Current, seed, first_op)) = parse_header(&head) else {
            return Ok(None);
        };

        let mut at = SEGMENT_HEADER as u64;
        let mut records = Vec::new();
        let mut buffer = [0; RECORD_HEAD_BYTES];
        for number in first_op.. {
            let available = usize::try_from(length - at)
                .map_or(RECORD_HEAD_BYTES, |left| left.min(RECORD_HEAD_BYTES));
            if available < END_MARK {
                return Ok(None);
            }
            let start = &mut buffer[..available];
            file.read_exact_at(start, at)?;

            let mut fields = &start[..];
            let size = fields.get_u32_le();
            let crc = fields.get_u32_le();
            if fields.get_u64_le() != number {
                return Ok(None);
            }
            // A record without a length is the end mark.
            if size == 0 {
                if seed.crc(0, &start[PREFIX_BYTES..END_MARK]) != crc {
                    return Ok(None);
                }
                break;
            }

            let next = at + PREFIX_BYTES as u64 + u64::from(size);
            if next > length || size < FIXED_BYTES as u32 || available < PREFIX_BYTES + FIXED_BYTES
            {
                return Ok(None);
            }

            let previous = fields.get_u64_le();
            let log = LogId(fields.get_u64_le());
            let kind = fields.get_u8();
            let payload_position = at + (PREFIX_BYTES + FIXED_BYTES) as u64;
            let op = if kind == APPEND {
                if available < RECORD_HEAD_BYTES || seed.crc(size, &start[PREFIX_BYTES..]) != crc {
                    return Ok(None);
                }
                let head =
                    start[PREFIX_BYTES + FIXED_BYTES..].first_chunk().expect("as long as a header");
                let batch = Batch::from_header_only(head)
                    .ok()
                    .filter(|batch| batch.size() + FIXED_BYTES == size as usize);
                match batch {
                    Some(batch) if needs_body(log, &batch.header) => op::parse_op(
                        log,
                        kind,
                        read_exact_at(&file, payload_position, batch.size())?.into(),
                        false,
                    ),
                    batch => batch.map(|batch| StorageOp::Append { log, batch }),
                }
            } else {
                let covered =
                    Bytes::from(read_exact_at(&file, at + PREFIX_BYTES as u64, size as usize)?);
                let is_intact = seed.crc(size, &covered) == crc;
                let op = if is_intact {
                    op::parse_op(log, kind, covered.slice(FIXED_BYTES..), true)
                } else {
                    None
                };
                op.filter(|op| !matches!(op, StorageOp::Rewrite { .. }))
            };

            let Some(op) = op else { return Ok(None) };
            records.push(JournalRecord {
                number,
                previous: Some(previous),
                log,
                op,
                payload_position,
            });
            at = next;
        }

        let end = usize::try_from(at).map_err(io::Error::other)?;
        Ok(Some(ParsedJournalSegment {
            path: path.to_owned(),
            first_op,
            records,
            damage: Vec::new(),
            end,
            seed,
        }))
    }
}
