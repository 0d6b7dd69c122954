//! The positions in the journal of writes that wait for their flush, to read data that is no longer
//! in memory.
//!
//! Invariants: a position is known from the write to the journal until its flush has ended. Data is
//! not returned if its position was removed during the read.

use super::JournalSegmentFile;
use crate::WriteSeq;
use bytes::Bytes;
use parking_lot::RwLock;
use rustix::buffer::spare_capacity;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::sync::Arc;

/// The file positions of unflushed writes, by the number of each segment's first write.
#[derive(Debug, Default)]
pub(crate) struct JournalIndex {
    segments: RwLock<BTreeMap<WriteSeq, JournalSegmentPayloadPositions>>,
}

#[derive(Debug)]
struct JournalSegmentPayloadPositions {
    file: Arc<JournalSegmentFile>,
    /// Where the payload of each write begins, in bytes from the file's beginning.
    payload_positions: Vec<u64>,
}

impl JournalIndex {
    /// Adds the next writes of a segment.
    pub(crate) fn add_payload_positions(
        &self,
        first_op: WriteSeq,
        file: &Arc<JournalSegmentFile>,
        payload_positions: &[u64],
    ) {
        let mut segments = self.segments.write();
        let segment = segments.entry(first_op).or_insert_with(|| JournalSegmentPayloadPositions {
            file: Arc::clone(file),
            payload_positions: Vec::new(),
        });
        segment.payload_positions.extend_from_slice(payload_positions);
    }

    /// Removes a segment whose writes are all in the database, before its file is reused.
    pub(crate) fn remove_segment(&self, first_op: WriteSeq) {
        self.segments.write().remove(&first_op);
    }

    /// The first bytes of a write's payload; `None` if it is in the database by now.
    ///
    /// # Errors
    /// The disk's error.
    pub(crate) fn read_payload(&self, op: WriteSeq, length: usize) -> io::Result<Option<Bytes>> {
        let Some((file, at)) = self.locate_payload(op) else { return Ok(None) };
        let read = file.get_or_open().and_then(|file| read_exact_at(file.as_file(), at, length));
        // Its file may have been reused meanwhile.
        if self.locate_payload(op).is_none() {
            return Ok(None);
        }
        read.map(|bytes| Some(bytes.into()))
    }

    fn locate_payload(&self, op: WriteSeq) -> Option<(Arc<JournalSegmentFile>, u64)> {
        let segments = self.segments.read();
        let (first_op, segment) = segments.range(..=op).next_back()?;
        let at = segment.payload_positions.get(usize::try_from(op - first_op).ok()?)?;
        Some((Arc::clone(&segment.file), *at))
    }
}

/// Reads so many bytes of a file, without clearing the memory for them first.
pub(super) fn read_exact_at(file: &File, mut at: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length);
    while bytes.len() < length {
        match rustix::io::pread(file, spare_capacity(&mut bytes), at) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(read) => at += read as u64,
            Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    // More memory may have been reserved than was requested, and was filled.
    bytes.truncate(length);
    Ok(bytes)
}
