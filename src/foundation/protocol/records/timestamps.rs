//! Visits the offsets and timestamps of a batch's records, for a search by time.
//!
//! Invariant: the decompression stops soon after the last visited record: the reader fills its
//! buffer, and the codec completes its block. Snappy is decompressed at once.

use super::{BatchBodyError, Compression};
use crate::batch::Batch;
use crate::varint::{self, MAX_BYTES_32, MAX_BYTES_64};
use std::io::{self, Read};
use std::ops::ControlFlow;

/// The most bytes of a record up to its key: the attributes, and the deltas of time and offset.
const PREFIX_BYTES_MAX: usize = 1 + MAX_BYTES_64 + MAX_BYTES_32;

/// Where and when a record is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordTimestamp {
    pub offset: i64,
    /// In milliseconds, as a consumer sees it.
    pub timestamp: i64,
}

/// Visits the records of a batch in order, until `visit` breaks. Returns the value of that break.
///
/// # Errors
/// If the body cannot be read up to there.
pub fn visit_timestamps<T>(
    batch: &Batch,
    mut visit: impl FnMut(RecordTimestamp) -> ControlFlow<T>,
) -> Result<Option<T>, BatchBodyError> {
    let header = &batch.header;
    let codec = header.compression_number();
    let compression =
        Compression::from_number(codec).ok_or(BatchBodyError::UnknownCompression(codec))?;
    let mut body = compression.reader(batch.body())?;

    for _ in 0..header.record_count {
        let deltas = read_deltas(&mut body).ok_or(BatchBodyError::Malformed)?;
        let timestamp = if header.is_log_append_time() {
            header.max_timestamp
        } else {
            header.base_timestamp.wrapping_add(deltas.timestamp)
        };
        let offset = header.base_offset.wrapping_add(deltas.offset);

        if let ControlFlow::Break(value) = visit(RecordTimestamp { offset, timestamp }) {
            return Ok(Some(value));
        }
    }
    Ok(None)
}

/// Reads one record, and returns its offset and timestamp relative to those of its batch.
fn read_deltas(body: &mut impl Read) -> Option<RecordTimestamp> {
    let length = read_length(body)?;
    let mut prefix = [0; PREFIX_BYTES_MAX];
    let prefix = &mut prefix[..length.min(PREFIX_BYTES_MAX)];
    body.read_exact(prefix).ok()?;

    let (_attributes, mut fields) = prefix.split_first()?;
    let timestamp = varint::take_i64(&mut fields, MAX_BYTES_64).ok()?;
    let offset = varint::take_i64(&mut fields, MAX_BYTES_32).ok()?;

    let rest = (length - prefix.len()) as u64;
    let skipped = io::copy(&mut body.take(rest), &mut io::sink()).ok()?;
    (skipped == rest).then_some(RecordTimestamp { offset, timestamp })
}

/// Reads the length of a record byte by byte, because its own size is unknown.
fn read_length(body: &mut impl Read) -> Option<usize> {
    let mut bytes = [0; MAX_BYTES_32];
    for size in 1..=MAX_BYTES_32 {
        body.read_exact(&mut bytes[size - 1..size]).ok()?;
        if let Ok(length) = varint::take_i64(&mut &bytes[..size], MAX_BYTES_32) {
            return usize::try_from(length).ok();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchBuilder, decode};

    /// Records of many sizes, whose timestamps are not in order.
    fn batch(codec: Compression) -> Batch {
        let mut builder = BatchBuilder::new().with_base_offset(70).with_compression(codec);
        for number in 0..600 {
            let value = format!("{:x}", number * 7_919).repeat(number);
            builder.push(1_000 - (number as i64 * 37) % 900, None, Some(value.as_bytes()), &[]);
        }
        builder.build().expect("a batch")
    }

    #[test]
    fn every_codec_gives_what_the_decoder_does() {
        for &codec in Compression::ALL {
            let batch = batch(codec);
            let mut visited = Vec::new();
            let found = visit_timestamps::<()>(&batch, |record| {
                visited.push((record.offset, record.timestamp));
                ControlFlow::Continue(())
            });

            let records = decode(&batch).expect("readable");
            let decoded = Vec::from_iter(records.iter().map(|one| (one.offset, one.timestamp)));
            assert_eq!((found, visited), (Ok(None), decoded), "{codec:?}");
        }
    }

    #[test]
    fn the_records_after_a_break_are_not_decompressed() {
        for codec in [Compression::None, Compression::Gzip, Compression::Zstd] {
            let whole = batch(codec);
            let body = whole.body().slice(..whole.body().len() - 40);
            let cut = Batch::from_parts(whole.header, body);

            let first = visit_timestamps(&cut, ControlFlow::Break);
            assert_eq!(first, Ok(Some(RecordTimestamp { offset: 70, timestamp: 1_000 })));
            assert!(visit_timestamps::<()>(&cut, |_| ControlFlow::Continue(())).is_err());
        }
    }
}
