//! Compacted batches in the database: runs in a table of their own, and the gaps that they leave in
//! the stream.
//!
//! Invariants: an offset is either in a run or in the stream. Runs do not overlap. Before a gap the
//! stream ends with a batch, and after it it begins with one, which is in the index.

use super::stream::{
    chunk_containing, missing_byte_error, parse_checked_batch, parse_checked_header,
    search_start_position, visit_headers,
};
use super::writer::{DbFlushWriter, count_and_delete};
use super::{DatabaseError, HEADER_SIZE, REWRITTEN, Result, VALUE_SIZE};
use crate::flush::CompactedRange;
use bytes::{Bytes, BytesMut};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::LogId;
use redb::{ReadOnlyTable, ReadTransaction, ReadableTable, Table, TableError};
use std::ops::{ControlFlow, Range};

pub(super) type CompactedRunTable = ReadOnlyTable<(u64, i64), &'static [u8]>;

/// The table of rewritten runs; `None` in a database without compacted logs.
pub(super) fn open_run_table(read: &ReadTransaction) -> Result<Option<CompactedRunTable>> {
    match read.open_table(REWRITTEN) {
        Ok(table) => Ok(Some(table)),
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// A run within the wanted offsets.
pub(super) struct StoredCompactedBatches {
    /// The offset of its first batch.
    pub(super) first: i64,
    /// The offset after its last batch.
    pub(super) next: i64,
    /// Its batches that end within the wanted offsets.
    pub(super) batches: Vec<Batch>,
}

/// The runs of a log within some offsets, one after another.
pub(super) struct StoredCompactedBatchCursor<'t, T> {
    table: &'t T,
    log: LogId,
    within: Range<i64>,
    next_key: Option<i64>,
}

impl<'t, T: ReadableTable<(u64, i64), &'static [u8]>> StoredCompactedBatchCursor<'t, T> {
    /// From the run that may hold the first offset on.
    pub(super) fn starting_at(
        table: &'t T,
        log: LogId,
        within: Range<i64>,
    ) -> Result<StoredCompactedBatchCursor<'t, T>> {
        let before =
            table.range((log.0, i64::MIN)..=(log.0, within.start))?.next_back().transpose()?;
        let next_key = match before {
            Some((key, _)) => Some(key.value().1),
            None => Some(within.start),
        };
        Ok(StoredCompactedBatchCursor { table, log, within, next_key })
    }

    /// The next run within the wanted offsets.
    pub(super) fn next_run(&mut self) -> Result<Option<StoredCompactedBatches>> {
        while let Some(key) = self.next_key.filter(|key| *key < self.within.end) {
            let found = self
                .table
                .range((self.log.0, key)..(self.log.0, self.within.end))?
                .next()
                .transpose()?;
            let Some((key, value)) = found else { break };

            let first = key.value().1;
            let all = parse_run(self.log, value.value())?;
            let next = all.last().map_or(first + 1, |batch| batch.header.next_offset());
            self.next_key = Some(next);
            let batches = all
                .into_iter()
                .filter(|batch| {
                    batch.header.last_offset() >= self.within.start
                        && batch.header.last_offset() < self.within.end
                })
                .collect::<Vec<_>>();
            if next > self.within.start {
                return Ok(Some(StoredCompactedBatches { first, next, batches }));
            }
        }
        self.next_key = None;
        Ok(None)
    }
}

fn parse_run(log: LogId, value: &[u8]) -> Result<Vec<Batch>> {
    let bytes = Bytes::copy_from_slice(value);
    let mut batches = Vec::new();
    let mut at = 0;
    while at < bytes.len() {
        let batch = parse_checked_batch(log, &bytes, at)?;
        at += batch.size();
        batches.push(batch);
    }
    Ok(batches)
}

/// Damages the batch of a run that holds an offset. Returns its offset, and a position that no
/// stream has.
pub(super) fn corrupt_batch_in_run(
    table: &mut Table<'_, (u64, i64), &'static [u8]>,
    log: LogId,
    offset: i64,
) -> Result<Option<(i64, u64)>> {
    let run = table.range((log.0, i64::MIN)..=(log.0, offset))?.next_back().transpose()?;
    let Some((key, mut value)) = run.map(|(key, value)| (key.value().1, value.value().to_vec()))
    else {
        return Ok(None);
    };

    let mut at = 0;
    while let Some(head) = value.get(at..).and_then(|rest| rest.first_chunk::<HEADER_SIZE>()) {
        let header = parse_checked_header(head)?;
        at += header.batch_size();
        if header.base_offset <= offset && offset <= header.last_offset() {
            let byte = value
                .get_mut(at - 1)
                .ok_or_else(|| DatabaseError::Damaged("a run is cut short".to_owned()))?;
            *byte = byte.wrapping_add(1);
            table.insert((log.0, key), value.as_slice())?;
            return Ok(Some((header.base_offset, u64::MAX)));
        }
    }
    Ok(None)
}

impl DbFlushWriter<'_> {
    /// Removes a range from the stream and from the runs, and adds its remaining batches as runs.
    pub(super) fn replace_batches(
        &mut self,
        log: LogId,
        rewrite: &CompactedRange,
        end_position: u64,
    ) -> Result<()> {
        self.remove_from_stream(log, &rewrite.range, end_position)?;
        self.remove_from_runs(log, &rewrite.range)?;
        self.put_run(log, &rewrite.batches)
    }

    /// Removes the batches of the stream that begin within a range.
    fn remove_from_stream(
        &mut self,
        log: LogId,
        range: &Range<i64>,
        end_position: u64,
    ) -> Result<()> {
        let Some(from) = search_start_position(&self.index, log, range.start)? else {
            return Ok(());
        };
        let mut begin = None;
        let mut next_batch = None;
        visit_headers(&self.data, log, from, end_position, |header, position| {
            if header.base_offset >= range.end {
                next_batch = Some((header.base_offset, position));
                return ControlFlow::Break(());
            }
            if header.base_offset >= range.start && begin.is_none() {
                begin = Some(position);
            }
            ControlFlow::Continue(())
        })?;
        let Some(begin) = begin else { return Ok(()) };

        // The values at both ends also hold other batches, whose bytes are written again.
        let to_index = |at: u64| usize::try_from(at).expect("an offset within a value");
        let first_chunk = chunk_containing(&self.data, log, begin)?.filter(|(key, _)| *key < begin);
        let kept_suffix = match next_batch {
            Some((_, position)) => {
                let (key, value) = chunk_containing(&self.data, log, position)?
                    .ok_or_else(|| missing_byte_error(log, position))?;
                Some((position, value.slice(to_index(position - key)..)))
            }
            None => None,
        };
        let end = next_batch.map_or(end_position, |(_, position)| position);

        self.data.retain_in((log.0, begin)..(log.0, end), |_, value| {
            count_and_delete(&mut self.deleted_bytes, value)
        })?;
        if let Some((key, value)) = first_chunk {
            let retained =
                value.get(..to_index(begin - key)).ok_or_else(|| missing_byte_error(log, begin))?;
            self.data.insert((log.0, key), retained)?;
            self.deleted_bytes += (value.len() - retained.len()) as u64;
        }
        if let Some((position, value)) = kept_suffix
            && self.data.insert((log.0, position), value.as_ref())?.is_none()
        {
            self.rewritten_bytes += value.len() as u64;
        }

        self.index.retain_in((log.0, range.start)..(log.0, range.end), |_, _| false)?;
        if let Some((base_offset, position)) = next_batch {
            self.index.insert((log.0, base_offset), position)?;
        }
        Ok(())
    }

    /// Removes the batches of runs that begin within a range; other batches of these runs stay.
    fn remove_from_runs(&mut self, log: LogId, range: &Range<i64>) -> Result<()> {
        let before = self
            .rewritten
            .range((log.0, i64::MIN)..(log.0, range.start))?
            .next_back()
            .transpose()?;
        let first = before.map_or(range.start, |(key, _)| key.value().1);
        let mut touched = Vec::new();
        for entry in self.rewritten.range((log.0, first)..(log.0, range.end))? {
            let (key, value) = entry?;
            touched.push((key.value().1, parse_run(log, value.value())?));
        }

        for (key, batches) in touched {
            if !batches.iter().any(|batch| range.contains(&batch.header.base_offset)) {
                continue;
            }
            self.remove_run(log, key)?;
            let index_of =
                |offset| batches.partition_point(|batch| batch.header.base_offset < offset);
            self.put_run(log, &batches[..index_of(range.start)])?;
            self.put_run(log, &batches[index_of(range.end)..])?;
        }
        Ok(())
    }

    fn remove_run(&mut self, log: LogId, first_offset: i64) -> Result<()> {
        let removed = self.rewritten.remove((log.0, first_offset))?;
        self.deleted_bytes += removed.map_or(0, |run| run.value().len() as u64);
        Ok(())
    }

    fn put_run(&mut self, log: LogId, batches: &[Batch]) -> Result<()> {
        let mut rest = batches;
        while let Some(first) = rest.first() {
            let mut value = BytesMut::new();
            let mut count = 0;
            for batch in rest {
                if count > 0 && value.len() + batch.size() > VALUE_SIZE {
                    break;
                }
                batch.write_to(&mut value);
                count += 1;
            }
            self.rewritten.insert((log.0, first.header.base_offset), value.as_ref())?;
            self.rewritten_bytes += value.len() as u64;
            rest = &rest[count..];
        }
        Ok(())
    }

    /// The last run that begins before an offset.
    fn last_run_before(&self, log: LogId, before: i64) -> Result<Option<(i64, Vec<Batch>)>> {
        match self.rewritten.range((log.0, i64::MIN)..(log.0, before))?.next_back().transpose()? {
            Some((key, value)) => Ok(Some((key.value().1, parse_run(log, value.value())?))),
            None => Ok(None),
        }
    }

    /// Removes the batches of runs that hold an offset at or above an end.
    pub(super) fn truncate_runs(&mut self, log: LogId, end_offset: i64) -> Result<()> {
        let last = self.last_run_before(log, end_offset)?;
        self.rewritten.retain_in((log.0, end_offset)..=(log.0, i64::MAX), |_, value| {
            count_and_delete(&mut self.deleted_bytes, value)
        })?;
        let Some((key, batches)) = last else { return Ok(()) };
        let retained = batches.partition_point(|batch| batch.header.last_offset() < end_offset);
        if retained < batches.len() {
            self.remove_run(log, key)?;
            self.put_run(log, &batches[..retained])?;
        }
        Ok(())
    }

    /// Removes the runs that end before the log's start.
    pub(super) fn trim_runs(&mut self, log: LogId, start_offset: i64) -> Result<()> {
        let Some((key, batches)) = self.last_run_before(log, start_offset + 1)? else {
            return Ok(());
        };
        let is_needed =
            batches.last().is_some_and(|batch| batch.header.last_offset() >= start_offset);
        let end = if is_needed { key } else { key + 1 };
        self.rewritten.retain_in((log.0, i64::MIN)..(log.0, end), |_, value| {
            count_and_delete(&mut self.deleted_bytes, value)
        })?;
        Ok(())
    }
}
