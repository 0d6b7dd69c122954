//! Checks the records of a batch in place: as strict as any decoder, without decoding or copying
//! keys, values and headers. And it renumbers readable records with wrong offsets.
//!
//! Invariant: [`decode`](super::decode) and every client can read what passes, except the names of
//! headers: each length is within its record, the records fill the body, no timestamp overflows,
//! and each offset delta has 32 bits. Names of headers need not be UTF-8, as in Kafka.
//!
//! The order of fields is that of `DefaultRecord`; lengths, counts and offsets have 32 bits there,
//! times 64.

use super::{
    BatchBodyError, Compression, iter_records, put_length, put_varint, take_nullable_bytes,
    take_varint,
};
use crate::batch::{Batch, BatchHeader};
use crate::varint;
use bytes::{Buf, BufMut, BytesMut};
use std::ops::ControlFlow;

/// The fields of a record that a check returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidatedRecordSummary {
    /// Its own timestamp, in milliseconds, whatever the batch's timestamp type is.
    pub timestamp: i64,
    /// Its offset, relative to the batch's.
    pub offset_delta: i32,
    /// Whether it has a key.
    pub has_key: bool,
}

/// Checks the records of a batch in order; `visit` can stop that.
///
/// # Errors
/// If the body cannot be decompressed, or does not have exactly the header's number of readable
/// records.
pub fn scan_records(
    batch: &Batch,
    visit: impl FnMut(ValidatedRecordSummary) -> ControlFlow<()>,
) -> Result<(), BatchBodyError> {
    let codec = batch.header.compression_number();
    let compression =
        Compression::from_number(codec).ok_or(BatchBodyError::UnknownCompression(codec))?;
    compression.with_decompressed(batch.body(), |plain| scan_body(&batch.header, plain, visit))?
}

/// The batch with its records numbered from 0 without gaps, as a log needs them. It is compressed
/// again with the codec's default level.
///
/// # Errors
/// If the body does not match the header, or the codec fails.
pub fn renumber_offsets(batch: &Batch) -> Result<Batch, BatchBodyError> {
    let mut records = iter_records(batch)?.bytes;
    let mut body = BytesMut::with_capacity(records.len());
    for offset_delta in 0..batch.header.record_count {
        let mut rest = take_nullable_bytes(&mut records)?.ok_or(BatchBodyError::Malformed)?;
        let attributes = rest.try_get_u8().map_err(|_| BatchBodyError::Malformed)?;
        let timestamp_delta = take_varint(&mut rest)?;
        let _old_offset_delta = take_varint(&mut rest)?;

        let mut start = BytesMut::with_capacity(16);
        start.put_u8(attributes);
        put_varint(&mut start, timestamp_delta);
        put_varint(&mut start, i64::from(offset_delta));

        put_length(&mut body, start.len() + rest.len());
        body.put_slice(&start);
        body.put_slice(&rest);
    }

    let codec = Compression::from_number(batch.header.compression_number())
        .expect("the batch was unpacked with it");
    Ok(Batch::from_parts(batch.header, codec.compress(body.freeze())?))
}

fn scan_body(
    header: &BatchHeader,
    plain: &[u8],
    mut visit: impl FnMut(ValidatedRecordSummary) -> ControlFlow<()>,
) -> Result<(), BatchBodyError> {
    let mut rest = RecordWireFormatReader(plain);
    for _ in 0..header.record_count {
        let length = rest.read_length()?.ok_or(BatchBodyError::Malformed)?;
        let summary =
            scan_record(header.base_timestamp, RecordWireFormatReader(rest.read_bytes(length)?))?;
        if visit(summary).is_break() {
            return Ok(());
        }
    }

    if rest.0.is_empty() { Ok(()) } else { Err(BatchBodyError::TrailingBytes(rest.0.len())) }
}

// `scan_body` is compiled in the crate that calls it, which could not inline this and the methods
// of `RecordWireFormatReader` otherwise.
#[inline]
fn scan_record(
    base_timestamp: i64,
    mut rest: RecordWireFormatReader<'_>,
) -> Result<ValidatedRecordSummary, BatchBodyError> {
    let _attributes = rest.read_bytes(1)?;
    let timestamp = base_timestamp
        .checked_add(rest.read_varint(varint::MAX_BYTES_64)?)
        .ok_or(BatchBodyError::Malformed)?;
    let offset_delta = rest.read_varint_i32()?;
    let has_key = rest.skip_nullable_bytes()?;
    let _has_value = rest.skip_nullable_bytes()?;

    let header_count = rest.read_length()?.ok_or(BatchBodyError::Malformed)?;
    for _ in 0..header_count {
        let has_name = rest.skip_nullable_bytes()?;
        if !has_name {
            return Err(BatchBodyError::Malformed);
        }
        rest.skip_nullable_bytes()?;
    }

    if rest.0.is_empty() {
        Ok(ValidatedRecordSummary { timestamp, offset_delta, has_key })
    } else {
        Err(BatchBodyError::Malformed)
    }
}

/// Reads the fields of a record from a slice.
struct RecordWireFormatReader<'a>(&'a [u8]);

impl<'a> RecordWireFormatReader<'a> {
    #[inline]
    fn read_bytes(&mut self, length: usize) -> Result<&'a [u8], BatchBodyError> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(BatchBodyError::Malformed)?;
        self.0 = rest;
        Ok(taken)
    }

    /// A zigzag-encoded number with a maximum number of bytes.
    #[inline]
    fn read_varint(&mut self, bytes_max: usize) -> Result<i64, BatchBodyError> {
        varint::take_i64(&mut self.0, bytes_max).map_err(|_| BatchBodyError::Malformed)
    }

    #[inline]
    fn read_varint_i32(&mut self) -> Result<i32, BatchBodyError> {
        i32::try_from(self.read_varint(varint::MAX_BYTES_32)?)
            .map_err(|_| BatchBodyError::Malformed)
    }

    /// A length; `None` for −1.
    #[inline]
    fn read_length(&mut self) -> Result<Option<usize>, BatchBodyError> {
        match self.read_varint_i32()? {
            -1 => Ok(None),
            length => usize::try_from(length).map(Some).map_err(|_| BatchBodyError::Malformed),
        }
    }

    /// Skips nullable bytes, and returns whether they are not null.
    #[inline]
    fn skip_nullable_bytes(&mut self) -> Result<bool, BatchBodyError> {
        let Some(length) = self.read_length()? else { return Ok(false) };
        self.read_bytes(length).map(|_| true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchBuilder, decode};
    use bytes::Bytes;
    use std::assert_matches;

    fn summaries(batch: &Batch) -> Result<Vec<ValidatedRecordSummary>, BatchBodyError> {
        let mut all = Vec::new();
        scan_records(batch, |summary| {
            all.push(summary);
            ControlFlow::Continue(())
        })?;
        Ok(all)
    }

    fn batch(codec: Compression) -> Batch {
        let mut builder = BatchBuilder::new().with_compression(codec);
        builder.push(
            1_000,
            Some(b"k"),
            Some(&[7; 300]),
            &[("h".to_owned(), Some(Bytes::from_static(b"x")))],
        );
        builder.push(-1, None, None, &[("n".to_owned(), None)]);
        builder.push(1 << 40, Some(b""), Some(b"v"), &[]);
        builder.build().expect("a batch")
    }

    /// A batch of one uncompressed record, from the length on.
    fn raw_batch(record: &[u8], base_timestamp: i64) -> Batch {
        let header = BatchHeader {
            base_timestamp,
            ..BatchBuilder::new().with_keyless_record(0, b"").build().expect("a batch").header
        };
        Batch::from_parts(header, Bytes::copy_from_slice(record))
    }

    #[test]
    fn the_scan_agrees_with_the_decoder() {
        for &codec in Compression::ALL {
            let scanned = summaries(&batch(codec)).expect("readable");
            let read = decode(&batch(codec)).expect("readable");
            let read: Vec<ValidatedRecordSummary> = (0..)
                .zip(&read)
                .map(|(offset_delta, record)| ValidatedRecordSummary {
                    timestamp: record.timestamp,
                    offset_delta,
                    has_key: record.key.is_some(),
                })
                .collect();
            assert_eq!(scanned, read, "{codec:?}");
        }
    }

    #[test]
    fn malformed_records_are_rejected() {
        let good = batch(Compression::None);
        for cut in 0..good.body().len() {
            assert_eq!(
                summaries(&Batch::from_parts(good.header, good.body().slice(..cut))),
                Err(BatchBodyError::Malformed)
            );
        }
        let short = BatchHeader { record_count: 2, ..good.header };
        assert_matches!(
            summaries(&Batch::from_parts(short, good.body().clone())),
            Err(BatchBodyError::TrailingBytes(_))
        );
        // Length, attributes, time, offset, key, value, headers.
        assert_eq!(summaries(&raw_batch(&[12, 0, 0, 0, 1, 1, 0], 5)).expect("readable").len(), 1);
        let odd: &[(&str, &[u8])] = &[
            ("a byte more than its fields", &[14, 0, 0, 0, 1, 1, 0, 9]),
            ("a key of length −2", &[12, 0, 0, 0, 3, 1, 0]),
            ("a header without a name", &[16, 0, 0, 0, 1, 1, 2, 1, 1]),
            ("headers that are not there", &[12, 0, 0, 0, 1, 1, 2]),
            ("an offset of more than 32 bits", &[20, 0, 0, 0xFE, 0xFF, 0xFF, 0xFF, 0x1F, 1, 1, 0]),
            ("an offset in six bytes", &[22, 0, 0, 0x80, 0x80, 0x80, 0x80, 0x80, 0, 1, 1, 0]),
        ];
        for (what, record) in odd {
            assert_eq!(summaries(&raw_batch(record, 5)), Err(BatchBodyError::Malformed), "{what}");
        }
        assert_eq!(
            summaries(&raw_batch(&[12, 0, 2, 0, 1, 1, 0], i64::MAX)),
            Err(BatchBodyError::Malformed),
            "past the end of time"
        );
    }

    #[test]
    fn renumbered_records_keep_all_but_their_offsets() {
        for &codec in Compression::ALL {
            let good = batch(codec);
            // A client that gives every record the offset 7 sends this.
            let plain = body_with_offset_delta(&batch(Compression::None), 7);
            let odd = Batch::from_parts(good.header, codec.compress(plain).expect("packs"));
            assert!(
                summaries(&odd).expect("readable").iter().all(|record| record.offset_delta == 7)
            );
            let renumbered = renumber_offsets(&odd).expect("readable");
            assert!(renumbered.crc_is_valid());
            assert_eq!(decode(&renumbered), decode(&good), "{codec:?}");
        }
    }

    /// The body of an uncompressed batch whose deltas fit one byte, with another delta in each
    /// record.
    fn body_with_offset_delta(batch: &Batch, delta: i64) -> Bytes {
        let mut records = batch.body().clone();
        let mut body = BytesMut::new();
        while let Ok(Some(mut record)) = take_nullable_bytes(&mut records) {
            let length = record.len();
            let mut changed = BytesMut::new();
            changed.put_u8(record.get_u8());
            put_varint(&mut changed, take_varint(&mut record).expect("a time"));
            take_varint(&mut record).expect("an offset");
            put_varint(&mut changed, delta);
            changed.put_slice(&record);
            assert_eq!(changed.len(), length);
            put_length(&mut body, length);
            body.put_slice(&changed);
        }
        body.freeze()
    }
}
