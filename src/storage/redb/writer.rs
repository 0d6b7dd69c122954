//! Writes the changes of a flush to one log in the database.

use super::stream::{
    chunk_containing, chunk_start_position, missing_byte_error, search_start_position,
    visit_headers,
};
use super::{DatabaseError, Result, VALUE_SIZE};
use crate::flush::{StoredLogMetadata, UnflushedLogChanges};
use crate::tail::LogOffsetBounds;
use kafkarium_protocol::batch::{Batch, HEADER_SIZE};
use kafkarium_protocol::ids::LogId;
use redb::{ReadableTable, Table};
use std::ops::ControlFlow;

/// The tables of a flush.
pub(super) struct DbFlushWriter<'t> {
    pub(super) data: Table<'t, (u64, u64), &'static [u8]>,
    pub(super) index: Table<'t, (u64, i64), u64>,
    pub(super) rewritten: Table<'t, (u64, i64), &'static [u8]>,
    pub(super) logs: Table<'t, u64, &'static [u8]>,
    /// Bytes of batches that it has deleted, for any reason.
    pub(super) deleted_bytes: u64,
    /// Bytes of batches that it has written again after their deletion.
    pub(super) rewritten_bytes: u64,
}

impl DbFlushWriter<'_> {
    pub(super) fn apply(
        &mut self,
        log: LogId,
        change: &UnflushedLogChanges,
        row: Option<StoredLogMetadata>,
    ) -> Result<StoredLogMetadata> {
        let mut row = match (row, &change.created) {
            (Some(row), _) => row,
            (None, Some((partition, topic))) => StoredLogMetadata {
                partition: *partition,
                topic: topic.clone(),
                bounds: LogOffsetBounds { start: 0, end: 0 },
                end_position: 0,
            },
            (None, None) => {
                return Err(DatabaseError::Damaged(format!("log {} was never made", log.0)));
            }
        };

        if change.cleared {
            self.clear_log(log)?;
        } else if let Some(end_offset) = change.truncate_to {
            self.truncate(log, end_offset, &mut row)?;
        }
        for rewrite in &change.rewrites {
            self.replace_batches(log, rewrite, row.end_position)?;
        }
        self.append(log, &change.appends, &mut row)?;
        if change.trimmed {
            self.delete_before_start(log, change.bounds)?;
        }

        row.bounds = change.bounds;
        Ok(row)
    }

    pub(super) fn clear_log(&mut self, log: LogId) -> Result<()> {
        self.data.retain_in((log.0, 0)..=(log.0, u64::MAX), |_, value| {
            count_and_delete(&mut self.deleted_bytes, value)
        })?;
        self.index.retain_in((log.0, i64::MIN)..=(log.0, i64::MAX), |_, _| false)?;
        self.rewritten.retain_in((log.0, i64::MIN)..=(log.0, i64::MAX), |_, value| {
            count_and_delete(&mut self.deleted_bytes, value)
        })?;
        Ok(())
    }

    /// Removes the batches that hold an offset at or above `end_offset`.
    fn truncate(&mut self, log: LogId, end_offset: i64, row: &mut StoredLogMetadata) -> Result<()> {
        self.truncate_runs(log, end_offset)?;
        let Some(from) = search_start_position(&self.index, log, end_offset)? else {
            return Ok(());
        };

        let mut first_removed = None;
        visit_headers(&self.data, log, from, row.end_position, |header, position| {
            if header.last_offset() < end_offset {
                return ControlFlow::Continue(());
            }
            first_removed = Some((header.base_offset, position));
            ControlFlow::Break(())
        })?;
        let Some((base_offset, position)) = first_removed else { return Ok(()) };

        // The value that holds the new end is cut, and later ones are removed.
        let retained = match chunk_containing(&self.data, log, position)? {
            Some((key, value)) if key < position => {
                let retained = usize::try_from(position - key).expect("an offset within a value");
                Some((
                    key,
                    value
                        .get(..retained)
                        .ok_or_else(|| missing_byte_error(log, position))?
                        .to_vec(),
                ))
            }
            _ => None,
        };

        self.data.retain_in((log.0, position)..=(log.0, u64::MAX), |_, value| {
            count_and_delete(&mut self.deleted_bytes, value)
        })?;
        if let Some((key, retained)) = retained {
            self.data.insert((log.0, key), retained.as_slice())?;
        }
        self.index.retain_in((log.0, base_offset)..=(log.0, i64::MAX), |_, _| false)?;
        row.end_position = position;
        Ok(())
    }

    /// Writes batches as values that are full but for the last.
    fn append(&mut self, log: LogId, batches: &[Batch], row: &mut StoredLogMetadata) -> Result<()> {
        let mut left: usize = batches.iter().map(Batch::size).sum();
        let mut position = row.end_position;
        let mut indexed_before = position;
        for batch in batches {
            assert_eq!(
                HEADER_SIZE + batch.body().len(),
                batch.size(),
                "a batch that was read without its body"
            );
            // The first batch that begins in each value, and the very first.
            if position >= indexed_before {
                self.index.insert((log.0, batch.header.base_offset), position)?;
                let value = (position - row.end_position) / VALUE_SIZE as u64;
                indexed_before = row.end_position + (value + 1) * VALUE_SIZE as u64;
            }
            position += batch.size() as u64;
        }

        let mut pieces = BatchBytesReader { batches, batch: 0, at: 0 };
        let mut gathered = Vec::with_capacity(left.min(VALUE_SIZE));
        while left > 0 {
            let size = left.min(VALUE_SIZE);
            self.data.insert((log.0, row.end_position), pieces.next_bytes(size, &mut gathered))?;
            row.end_position += size as u64;
            left -= size;
        }
        Ok(())
    }

    /// Removes the values wholly before the first batch that is still needed.
    fn delete_before_start(&mut self, log: LogId, bounds: LogOffsetBounds) -> Result<()> {
        if bounds.start == bounds.end {
            return self.clear_log(log);
        }
        self.trim_runs(log, bounds.start)?;

        let floor_entry =
            self.index.range((log.0, i64::MIN)..=(log.0, bounds.start))?.next_back().transpose()?;
        let Some((offset, position)) =
            floor_entry.map(|(key, position)| (key.value().1, position.value()))
        else {
            return Ok(());
        };

        if let Some(key) = chunk_start_position(&self.data, log, position)? {
            self.data.retain_in((log.0, 0)..(log.0, key), |_, value| {
                count_and_delete(&mut self.deleted_bytes, value)
            })?;
        }
        self.index.retain_in((log.0, i64::MIN)..(log.0, offset), |_, _| false)?;
        Ok(())
    }
}

/// The predicate of `retain_in` that retains nothing.
pub(super) fn count_and_delete(deleted_bytes: &mut u64, value: &[u8]) -> bool {
    *deleted_bytes += value.len() as u64;
    false
}

/// The bytes of batches, head and body in turn.
struct BatchBytesReader<'a> {
    batches: &'a [Batch],
    batch: usize,
    at: usize,
}

impl<'a> BatchBytesReader<'a> {
    /// The next `size` bytes: as they lie in a batch, if it has them all in one piece, or gathered.
    fn next_bytes<'g>(&mut self, size: usize, gathered: &'g mut Vec<u8>) -> &'g [u8]
    where
        'a: 'g,
    {
        let first = self.next_slice(size);
        if first.len() == size {
            return first;
        }
        gathered.clear();
        gathered.extend_from_slice(first);
        while gathered.len() < size {
            let piece = self.next_slice(size - gathered.len());
            gathered.extend_from_slice(piece);
        }
        gathered
    }

    /// The next bytes that lie together, at most `size`.
    fn next_slice(&mut self, size: usize) -> &'a [u8] {
        let batch = &self.batches[self.batch];
        let rest = match self.at.checked_sub(HEADER_SIZE) {
            None => &batch.header_bytes()[self.at..],
            Some(at) => &batch.body()[at..],
        };
        let piece = &rest[..rest.len().min(size)];
        self.at += piece.len();
        if self.at == batch.size() {
            self.batch += 1;
            self.at = 0;
        }
        piece
    }
}
