//! Reads a log's stream of bytes: from the index to a value, from there batch by batch.

use super::{DatabaseError, DbReadSnapshot, Result, VALUE_SIZE};
use crate::read_limit::ReadLimit;
use bytes::{BufMut, Bytes, BytesMut};
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::ids::LogId;
use redb::ReadableTable;
use std::ops::{ControlFlow, Range};

/// A read allocates at most so much ahead; more only as it is filled.
const MAX_READ_BYTES: usize = 8 * 1024 * 1024;

/// [`DbReadSnapshot::scan_headers`] for the stream alone.
pub(super) fn scan_stream(
    tables: &DbReadSnapshot,
    log: LogId,
    within: Range<i64>,
    visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
) -> Result<ControlFlow<()>> {
    if within.is_empty() {
        return Ok(ControlFlow::Continue(()));
    }
    let Some(position) = search_start_position(&tables.index, log, within.start)? else {
        return Ok(ControlFlow::Continue(()));
    };

    let end = tables.stream_end_position(log)?;
    let mut broke = ControlFlow::Continue(());
    visit_headers(&tables.data, log, position, end, |header, _| {
        if header.last_offset() < within.start {
            return ControlFlow::Continue(());
        }
        if header.last_offset() >= within.end {
            return ControlFlow::Break(());
        }
        broke = visit(header);
        broke
    })?;
    Ok(broke)
}

/// Appends the batches of a log's stream `within` a range of offsets to `into`, whose batches count
/// towards the limit. Returns false if that limit has ended the read. [`DbReadSnapshot::read`]
/// also reads rewritten batches.
pub(super) fn read_stream(
    tables: &DbReadSnapshot,
    log: LogId,
    within: Range<i64>,
    limit: ReadLimit,
    into: &mut Vec<Batch>,
) -> Result<bool> {
    let max_bytes = limit.max_bytes;
    if within.is_empty() {
        return Ok(true);
    }
    let Some(position) = search_start_position(&tables.index, log, within.start)? else {
        return Ok(true);
    };
    let key = chunk_start_position(&tables.data, log, position)?
        .ok_or_else(|| missing_byte_error(log, position))?;

    let available =
        usize::try_from(tables.stream_end_position(log)? - position).unwrap_or(usize::MAX);
    let mut buffer =
        BytesMut::with_capacity(available.min(max_bytes.min(MAX_READ_BYTES) + 2 * VALUE_SIZE));
    let mut skip = usize::try_from(position - key).expect("an offset within a value");
    let taken = into.iter().map(Batch::size).sum();
    let is_first = into.is_empty();
    let mut scanner = StoredBatchRangeScanner {
        from: within.start,
        cold_end: within.end,
        max_bytes,
        is_first,
        is_full: false,
        at: 0,
        taken,
        bounds: Vec::new(),
    };
    for entry in tables.data.range((log.0, key)..=(log.0, u64::MAX))? {
        let (_, value) = entry?;
        let value = value.value();
        buffer.put_slice(value.get(skip..).ok_or_else(|| missing_byte_error(log, position))?);
        skip = 0;
        if scanner.scan_buffer(&buffer)?.is_break() {
            break;
        }
        if !scanner.is_first && limit.is_past_deadline() {
            scanner.is_full = true;
            break;
        }
    }

    let bytes = buffer.freeze();
    for at in scanner.bounds {
        into.push(parse_checked_batch(log, &bytes, at)?);
    }
    Ok(!scanner.is_full)
}

/// The batch at a place, with its CRC checked.
pub(super) fn parse_checked_batch(log: LogId, bytes: &Bytes, at: usize) -> Result<Batch> {
    let batch = Batch::parse(bytes, at).map_err(|error| batch_error(log, &error))?;
    if batch.crc_is_valid() { Ok(batch) } else { Err(crc_error(log, batch.header.base_offset)) }
}

/// Finds where the requested batches begin and end in a growing buffer.
struct StoredBatchRangeScanner {
    from: i64,
    cold_end: i64,
    max_bytes: usize,
    /// The next batch is taken whatever its size.
    is_first: bool,
    /// The limit has ended the read.
    is_full: bool,
    /// Where the next batch begins; may lie beyond the buffer.
    at: usize,
    taken: usize,
    bounds: Vec<usize>,
}

impl StoredBatchRangeScanner {
    fn scan_buffer(&mut self, buffer: &[u8]) -> Result<ControlFlow<()>> {
        while let Some(header) =
            buffer.get(self.at..).and_then(|rest| rest.first_chunk::<HEADER_SIZE>())
        {
            let header = parse_checked_header(header)?;
            let size = header.batch_size();
            if header.last_offset() >= self.cold_end {
                return Ok(ControlFlow::Break(()));
            }

            if header.last_offset() >= self.from {
                if self.taken + size > self.max_bytes && !self.is_first {
                    self.is_full = true;
                    return Ok(ControlFlow::Break(()));
                }
                if self.at + size > buffer.len() {
                    return Ok(ControlFlow::Continue(()));
                }
                self.bounds.push(self.at);
                self.is_first = false;
                self.taken += size;
            }
            self.at += size;
        }
        Ok(ControlFlow::Continue(()))
    }
}

/// The position of the batch where a search for `offset` has to start.
pub(super) fn search_start_position(
    index: &impl ReadableTable<(u64, i64), u64>,
    log: LogId,
    offset: i64,
) -> Result<Option<u64>> {
    if let Some(entry) = index.range((log.0, i64::MIN)..=(log.0, offset))?.next_back() {
        return Ok(Some(entry?.1.value()));
    }
    let first = index.range((log.0, offset)..=(log.0, i64::MAX))?.next();
    Ok(first.transpose()?.map(|(_, position)| position.value()))
}

/// The value that holds a position, with its own position.
pub(super) fn chunk_containing(
    data: &impl ReadableTable<(u64, u64), &'static [u8]>,
    log: LogId,
    position: u64,
) -> Result<Option<(u64, Bytes)>> {
    let found = data.range((log.0, 0)..=(log.0, position))?.next_back().transpose()?;
    Ok(found.map(|(key, value)| (key.value().1, Bytes::copy_from_slice(value.value()))))
}

/// The position of the value that holds a position.
pub(super) fn chunk_start_position(
    data: &impl ReadableTable<(u64, u64), &'static [u8]>,
    log: LogId,
    position: u64,
) -> Result<Option<u64>> {
    let found = data.range((log.0, 0)..=(log.0, position))?.next_back().transpose()?;
    Ok(found.map(|(key, _)| key.value().1))
}

/// Visits the headers of a log from a position on, jumping over the bodies.
pub(super) fn visit_headers(
    data: &impl ReadableTable<(u64, u64), &'static [u8]>,
    log: LogId,
    mut position: u64,
    end_position: u64,
    mut visit: impl FnMut(&BatchHeader, u64) -> ControlFlow<()>,
) -> Result<()> {
    let mut chunk_start = 0;
    let mut chunk = Bytes::new();
    while position < end_position {
        // A header can begin in one value and end in the next.
        let mut header = [0; HEADER_SIZE];
        let mut filled = 0;
        while filled < HEADER_SIZE {
            let at = position + filled as u64;
            if !(chunk_start..chunk_start + chunk.len() as u64).contains(&at) {
                (chunk_start, chunk) =
                    chunk_containing(data, log, at)?.ok_or_else(|| missing_byte_error(log, at))?;
                if filled == 0 && at >= chunk_start + chunk.len() as u64 {
                    // There may be a gap where a batch should begin: the stream continues after it.
                    let next =
                        data.range((log.0, at)..(log.0, end_position))?.next().transpose()?;
                    let Some((key, bytes)) = next else { return Ok(()) };
                    position = key.value().1;
                    chunk_start = position;
                    chunk = Bytes::copy_from_slice(bytes.value());
                }
            }

            let at = position + filled as u64;
            let from = usize::try_from(at - chunk_start).expect("an offset within a value");
            let piece = chunk
                .get(from..)
                .filter(|piece| !piece.is_empty())
                .ok_or_else(|| missing_byte_error(log, at))?;
            let copied = piece.len().min(HEADER_SIZE - filled);
            header[filled..filled + copied].copy_from_slice(&piece[..copied]);
            filled += copied;
        }

        let header = parse_checked_header(&header)?;
        if visit(&header, position).is_break() {
            return Ok(());
        }
        position += header.batch_size() as u64;
    }
    Ok(())
}

pub(super) fn parse_checked_header(header: &[u8; HEADER_SIZE]) -> Result<BatchHeader> {
    let header = BatchHeader::parse(header);
    if header.magic == 2
        && header.batch_size() >= HEADER_SIZE
        && header.last_offset_delta >= 0
        && header.base_offset >= 0
    {
        Ok(header)
    } else {
        Err(DatabaseError::Damaged("no record batch where one should begin".to_owned()))
    }
}

fn crc_error(log: LogId, base_offset: i64) -> DatabaseError {
    DatabaseError::Damaged(format!(
        "the batch at offset {base_offset} of log {} does not fit its CRC",
        log.0
    ))
}

pub(super) fn missing_byte_error(log: LogId, position: u64) -> DatabaseError {
    DatabaseError::Damaged(format!("byte {position} of log {} is missing", log.0))
}

fn batch_error(log: LogId, error: &kafkarium_protocol::batch::BatchError) -> DatabaseError {
    DatabaseError::Damaged(format!("log {}: {error}", log.0))
}
