//! The records in a batch: encodes and decodes them for the metadata log, our own clients and
//! tests. For produce requests a broker only checks them in place (`scan`), and for fetch requests
//! not even that.
//!
//! The encoder of the crate `kafka-protocol` is not used: it starts a new batch whenever offset and
//! sequence number diverge.

use crate::batch::{Batch, BatchHeader};
use crate::varint::{self, put_i64 as put_varint};
use bytes::{Buf, BufMut, Bytes, BytesMut};

mod filter;
mod scan;
mod timestamps;

pub use crate::compression::{BatchBodyError, Compression};
pub use filter::{BatchAfterFiltering, filter_batch};
pub use scan::{ValidatedRecordSummary, renumber_offsets, scan_records};
pub use timestamps::{RecordTimestamp, visit_timestamps};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Record {
    pub offset: i64,
    /// Its timestamp, in milliseconds.
    pub timestamp: i64,
    pub key: Option<Bytes>,
    /// Its value; `None` is a tombstone.
    pub value: Option<Bytes>,
    /// Its headers, in order.
    pub headers: Vec<(String, Option<Bytes>)>,
}

/// Builds a batch from records.
#[derive(Debug, Clone)]
pub struct BatchBuilder {
    header: BatchHeader,
    compression: Compression,
    records: BytesMut,
    /// The record that is being encoded, whose length has to precede it. It is reused.
    record: BytesMut,
}

impl Default for BatchBuilder {
    fn default() -> BatchBuilder {
        BatchBuilder::new()
    }
}

impl BatchBuilder {
    /// An empty batch at offset 0, without a producer.
    pub fn new() -> BatchBuilder {
        let header = BatchHeader {
            base_offset: 0,
            length: 0,
            leader_epoch: -1,
            magic: 2,
            crc: 0,
            attributes: 0,
            last_offset_delta: -1,
            base_timestamp: -1,
            max_timestamp: -1,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            record_count: 0,
        };

        BatchBuilder {
            header,
            compression: Compression::None,
            records: BytesMut::new(),
            record: BytesMut::new(),
        }
    }

    /// The offset of the first record.
    pub fn with_base_offset(mut self, offset: i64) -> BatchBuilder {
        self.header.base_offset = offset;
        self
    }

    pub fn with_leader_epoch(mut self, epoch: i32) -> BatchBuilder {
        self.header.leader_epoch = epoch;
        self
    }

    /// An idempotent producer, and the sequence number of the first record.
    pub fn with_producer(mut self, id: i64, epoch: i16, base_sequence: i32) -> BatchBuilder {
        self.header.producer_id = id;
        self.header.producer_epoch = epoch;
        self.header.base_sequence = base_sequence;
        self
    }

    /// The codec.
    pub fn with_compression(mut self, compression: Compression) -> BatchBuilder {
        self.compression = compression;
        self.header.attributes = (self.header.attributes & !0x07) | compression.number();
        self
    }

    /// Marks it as part of a transaction.
    pub fn mark_transactional(mut self) -> BatchBuilder {
        self.header.attributes |= 0x10;
        self
    }

    /// Marks it as a batch of control records.
    pub fn mark_control(mut self) -> BatchBuilder {
        self.header.attributes |= 0x20;
        self
    }

    /// Adds a record with the next offset.
    pub fn push(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[(String, Option<Bytes>)],
    ) {
        if self.header.record_count == 0 {
            self.header.base_timestamp = timestamp;
        }
        self.header.max_timestamp = self.header.max_timestamp.max(timestamp);
        self.header.record_count += 1;
        self.header.last_offset_delta += 1;

        let record = &mut self.record;
        record.clear();

        // A record's attributes are unused.
        record.put_u8(0);
        put_varint(record, timestamp.wrapping_sub(self.header.base_timestamp));
        put_varint(record, i64::from(self.header.last_offset_delta));
        put_nullable_bytes(record, key);
        put_nullable_bytes(record, value);
        put_length(record, headers.len());
        for (name, value) in headers {
            put_length(record, name.len());
            record.put_slice(name.as_bytes());
            put_nullable_bytes(record, value.as_deref());
        }

        put_length(&mut self.records, record.len());
        self.records.put_slice(record);
    }

    /// Adds a record without a key.
    pub fn with_keyless_record(mut self, timestamp: i64, value: &[u8]) -> BatchBuilder {
        self.push(timestamp, None, Some(value), &[]);
        self
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        usize::try_from(self.header.record_count).expect("a count")
    }

    pub fn is_empty(&self) -> bool {
        self.header.record_count == 0
    }

    /// The size of the records so far, before compression, in bytes.
    pub fn uncompressed_size(&self) -> usize {
        self.records.len()
    }

    /// Builds the batch.
    ///
    /// # Errors
    /// If the codec fails.
    ///
    /// # Panics
    /// If there is no record.
    pub fn build(self) -> Result<Batch, BatchBodyError> {
        assert!(!self.is_empty(), "a batch holds at least one record");
        Ok(Batch::from_parts(self.header, self.compression.compress(self.records.freeze())?))
    }
}

/// The records of a batch, with absolute offsets and times.
///
/// # Errors
/// If the body does not match the header.
pub fn decode(batch: &Batch) -> Result<Vec<Record>, BatchBodyError> {
    iter_records(batch)?.collect()
}

/// Iterates over the records of a batch, without decoding all at once.
///
/// # Errors
/// If the body cannot be decompressed.
pub fn iter_records(batch: &Batch) -> Result<RecordIter, BatchBodyError> {
    let codec = batch.header.compression_number();
    let compression =
        Compression::from_number(codec).ok_or(BatchBodyError::UnknownCompression(codec))?;
    Ok(RecordIter {
        header: batch.header,
        remaining: batch.header.record_count.max(0),
        bytes: compression.decompress(batch.body())?,
    })
}

/// The iterator of [`iter_records`]. It ends after the first error.
#[derive(Debug, Clone)]
pub struct RecordIter {
    header: BatchHeader,
    remaining: i32,
    bytes: Bytes,
}

impl Iterator for RecordIter {
    type Item = Result<Record, BatchBodyError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.remaining == 0 {
            return None;
        }

        self.remaining -= 1;
        let record = take_nullable_bytes(&mut self.bytes)
            .and_then(|bytes| bytes.ok_or(BatchBodyError::Malformed))
            .and_then(|bytes| decode_record(&self.header, bytes));
        if record.is_err() {
            self.remaining = 0;
        }
        Some(record)
    }
}

/// Decodes a record without its length. Its offset and timestamp are relative to `header`.
fn decode_record(header: &BatchHeader, mut bytes: Bytes) -> Result<Record, BatchBodyError> {
    let _attributes = bytes.try_get_u8().map_err(|_| BatchBodyError::Malformed)?;
    let timestamp_delta = take_varint(&mut bytes)?;
    let offset_delta = take_varint(&mut bytes)?;
    let key = take_nullable_bytes(&mut bytes)?;
    let value = take_nullable_bytes(&mut bytes)?;

    let count = take_length(&mut bytes)?.ok_or(BatchBodyError::Malformed)?;
    // Limits the preallocation, because the count may be wrong.
    let mut headers = Vec::with_capacity(count.min(8));
    for _ in 0..count {
        let name = take_nullable_bytes(&mut bytes)?.ok_or(BatchBodyError::Malformed)?;
        let value = take_nullable_bytes(&mut bytes)?;
        headers.push((String::from_utf8_lossy(&name).into_owned(), value));
    }

    let timestamp = match header.is_log_append_time() {
        true => header.max_timestamp,
        false => header.base_timestamp.wrapping_add(timestamp_delta),
    };
    Ok(Record {
        offset: header.base_offset.wrapping_add(offset_delta),
        timestamp,
        key,
        value,
        headers,
    })
}

fn put_length(to: &mut BytesMut, length: usize) {
    put_varint(to, i64::try_from(length).expect("a length fits 63 bits"));
}

fn put_nullable_bytes(to: &mut BytesMut, bytes: Option<&[u8]>) {
    match bytes {
        Some(bytes) => {
            put_length(to, bytes.len());
            to.put_slice(bytes);
        }
        None => put_varint(to, -1),
    }
}

fn take_varint(from: &mut Bytes) -> Result<i64, BatchBodyError> {
    varint::take_from_bytes(from, |rest| varint::take_i64(rest, varint::MAX_BYTES_64))
        .map_err(|_| BatchBodyError::Malformed)
}

/// A length; `None` for −1.
fn take_length(from: &mut Bytes) -> Result<Option<usize>, BatchBodyError> {
    match take_varint(from)? {
        -1 => Ok(None),
        length => usize::try_from(length).map(Some).map_err(|_| BatchBodyError::Malformed),
    }
}

fn take_nullable_bytes(from: &mut Bytes) -> Result<Option<Bytes>, BatchBodyError> {
    let Some(length) = take_length(from)? else { return Ok(None) };
    if from.len() < length {
        return Err(BatchBodyError::Malformed);
    }
    Ok(Some(from.split_to(length)))
}

/// Another decoder, as a reference for ours.
#[cfg(test)]
pub(super) mod testing {
    use super::*;
    use kafka_protocol::records::{Compression as Codec, Record, RecordBatchDecoder};

    /// Decodes a batch with the crate, but with our codecs, which are tested against other clients.
    pub(crate) fn decode_with_library(batch: &Batch) -> Result<Vec<Record>, String> {
        let unpack = |compressed: &mut Bytes, codec: Codec| {
            let codec = Compression::from_number(codec as i16).expect("both have the same numbers");
            Ok(codec.decompress(compressed)?)
        };
        let read =
            RecordBatchDecoder::decode_with_custom_compression(&mut batch.to_bytes(), Some(unpack));
        read.map(|read| read.records).map_err(|error| format!("{error:#}"))
    }
}

#[cfg(test)]
mod tests {
    use super::testing::decode_with_library;
    use super::*;

    fn build_batch(compression: Compression) -> Batch {
        let mut builder = BatchBuilder::new()
            .with_base_offset(10)
            .with_leader_epoch(3)
            .with_producer(5, 0, 2)
            .with_compression(compression);
        builder.push(
            1_000,
            Some(b"k"),
            Some(b"v"),
            &[("h".to_owned(), Some(Bytes::from_static(b"x")))],
        );
        builder.push(999, None, None, &[("n".to_owned(), None)]);
        builder.push(1_500, Some(b""), Some(&[7; 300]), &[]);
        builder.build().expect("a batch")
    }

    #[test]
    fn every_codec_round_trips_and_the_crate_reads_the_same() {
        for compression in [
            Compression::None,
            Compression::Gzip,
            Compression::Snappy,
            Compression::Lz4,
            Compression::Zstd,
        ] {
            let batch = build_batch(compression);
            assert!(batch.crc_is_valid());
            let ours = decode(&batch).expect("records");
            assert_eq!(ours.iter().map(|record| record.offset).collect::<Vec<_>>(), [10, 11, 12]);
            assert_eq!(
                ours.iter().map(|record| record.timestamp).collect::<Vec<_>>(),
                [1_000, 999, 1_500]
            );
            let theirs = decode_with_library(&batch).expect("the crate reads it");
            assert_eq!(theirs.len(), 3);
            for (ours, theirs) in ours.iter().zip(&theirs) {
                assert_eq!((ours.offset, ours.timestamp), (theirs.offset, theirs.timestamp));
                assert_eq!((&ours.key, &ours.value), (&theirs.key, &theirs.value));
                assert_eq!(ours.headers.len(), theirs.headers.len());
            }
            assert_eq!(batch.header.last_sequence(), 4);
        }
    }

    #[test]
    fn malformed_bodies_are_rejected() {
        let batch = build_batch(Compression::None);
        for cut in 0..batch.body().len() {
            let body = batch.body().slice(..cut);
            assert!(decode(&Batch::from_parts(batch.header, body)).is_err(), "cut at {cut}");
        }
        let mut header = batch.header;
        header.record_count = i32::MAX;
        assert_eq!(
            decode(&Batch::from_parts(header, batch.body().clone())),
            Err(BatchBodyError::Malformed)
        );
        header.attributes = 6;
        assert_eq!(
            decode(&Batch::from_parts(header, batch.body().clone())),
            Err(BatchBodyError::UnknownCompression(6))
        );
    }
}
