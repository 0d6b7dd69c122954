//! Record batches (magic 2) as they are stored and sent: a header of 61 bytes, which brokers read
//! and change, and a body that the produce and fetch path never reads.
//!
//! A [`Batch`] is two shared pieces, header and body. Base offset and leader epoch are not covered
//! by the CRC, so a leader writes a new header and keeps the body by reference. `records.rs`
//! decodes records.
//!
//! `kafka-protocol` is not used for batches: it decodes and copies every record, and this module
//! checks them in place.

use crate::error::ErrorCode;
use bytes::{BufMut, Bytes, BytesMut};
use core::fmt;

/// The size of the header, in bytes.
pub const HEADER_SIZE: usize = 61;
/// The size of base offset and length: `length` does not include them.
const LENGTH_OVERHEAD: usize = 12;
/// The position of the format version (magic), the same in all formats.
const MAGIC_OFFSET: usize = 16;
/// The smallest valid `length`: the fields of the oldest format before its key
/// (`LegacyRecord.RECORD_OVERHEAD_V0`).
const LENGTH_MIN: i32 = 14;
/// The position from which the CRC covers the batch.
const CRC_DATA_OFFSET: usize = 21;
const TIMESTAMP_TYPE_BIT: i16 = 0x08;
const TRANSACTIONAL_BIT: i16 = 0x10;
const CONTROL_BIT: i16 = 0x20;
const DELETE_HORIZON_BIT: i16 = 0x40;

/// Why bytes are not a valid record batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// Fewer bytes than a header, or than the header's length.
    #[error("the batch is cut short")]
    Truncated,
    /// A length that no batch can have.
    #[error("the batch has an impossible length")]
    BadLength,
    /// Magic 0 or 1, which Kafka 4 no longer accepts, or an unknown one.
    #[error("message format {0} is not supported")]
    UnsupportedMagic(i8),
    /// A count or delta below zero.
    #[error("the batch has an impossible record count")]
    BadCount,
    /// The bytes do not match their CRC.
    #[error("the batch's CRC is wrong")]
    BadCrc,
    /// More than one batch where only one is allowed.
    #[error("a partition takes exactly one record batch a request")]
    MultipleBatches,
}

impl BatchError {
    /// The error code for the client (`ByteBufferLogInputStream`,
    /// `ProduceRequest.validateRecords`).
    pub fn code(self) -> ErrorCode {
        match self {
            // Kafka ignores a truncated batch, and a request without a batch is invalid.
            BatchError::Truncated | BatchError::BadCount | BatchError::MultipleBatches => {
                ErrorCode::InvalidRecord
            }
            BatchError::UnsupportedMagic(0 | 1) => ErrorCode::InvalidRecord,
            BatchError::BadLength | BatchError::BadCrc | BatchError::UnsupportedMagic(_) => {
                ErrorCode::CorruptMessage
            }
        }
    }
}

/// The header's fields, decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader {
    /// The offset of the first record.
    pub base_offset: i64,
    /// The size of the batch after this field, in bytes.
    pub length: i32,
    /// The epoch of the leader that appended it.
    pub leader_epoch: i32,
    /// The format: always 2.
    pub magic: i8,
    /// CRC-32C of everything after it.
    pub crc: u32,
    /// Compression (bits 0 to 2), timestamp type (3), transactional (4), control (5), delete
    /// horizon (6).
    pub attributes: i16,
    /// The last record's offset, relative to the base offset.
    pub last_offset_delta: i32,
    /// The first record's timestamp, in milliseconds. With the delete horizon's bit it is that
    /// horizon, and the base of the records' timestamps (KIP-534).
    pub base_timestamp: i64,
    /// The largest timestamp, in milliseconds.
    pub max_timestamp: i64,
    /// The idempotent producer, or −1.
    pub producer_id: i64,
    /// Its epoch, or −1.
    pub producer_epoch: i16,
    /// The sequence number of the first record, or −1.
    pub base_sequence: i32,
    pub record_count: i32,
}

impl BatchHeader {
    /// Reads the header's fields without checks.
    pub fn parse(head: &[u8; HEADER_SIZE]) -> BatchHeader {
        fn at<const N: usize>(head: &[u8; HEADER_SIZE], from: usize) -> [u8; N] {
            head[from..from + N].try_into().expect("a field within the header")
        }

        BatchHeader {
            base_offset: i64::from_be_bytes(at(head, 0)),
            length: i32::from_be_bytes(at(head, 8)),
            leader_epoch: i32::from_be_bytes(at(head, 12)),
            magic: i8::from_be_bytes(at(head, 16)),
            crc: u32::from_be_bytes(at(head, 17)),
            attributes: i16::from_be_bytes(at(head, 21)),
            last_offset_delta: i32::from_be_bytes(at(head, 23)),
            base_timestamp: i64::from_be_bytes(at(head, 27)),
            max_timestamp: i64::from_be_bytes(at(head, 35)),
            producer_id: i64::from_be_bytes(at(head, 43)),
            producer_epoch: i16::from_be_bytes(at(head, 51)),
            base_sequence: i32::from_be_bytes(at(head, 53)),
            record_count: i32::from_be_bytes(at(head, 57)),
        }
    }

    fn encode(&self) -> Bytes {
        let mut head = BytesMut::with_capacity(HEADER_SIZE);
        head.put_i64(self.base_offset);
        head.put_i32(self.length);
        head.put_i32(self.leader_epoch);
        head.put_i8(self.magic);
        head.put_u32(self.crc);
        head.put_i16(self.attributes);
        head.put_i32(self.last_offset_delta);
        head.put_i64(self.base_timestamp);
        head.put_i64(self.max_timestamp);
        head.put_i64(self.producer_id);
        head.put_i16(self.producer_epoch);
        head.put_i32(self.base_sequence);
        head.put_i32(self.record_count);
        head.freeze()
    }

    fn validate(&self) -> Result<(), BatchError> {
        if self.magic != 2 {
            return Err(BatchError::UnsupportedMagic(self.magic));
        }
        if self.batch_size() < HEADER_SIZE {
            return Err(BatchError::BadLength);
        }
        if self.last_offset_delta < 0 || self.record_count < 0 {
            return Err(BatchError::BadCount);
        }
        // No offset can follow such a large base offset.
        if self.base_offset < 0
            || self.base_offset.checked_add(i64::from(self.last_offset_delta) + 1).is_none()
        {
            return Err(BatchError::BadCount);
        }
        Ok(())
    }

    /// The size of the complete batch, in bytes.
    pub fn batch_size(&self) -> usize {
        usize::try_from(self.length).unwrap_or(0).saturating_add(LENGTH_OVERHEAD)
    }

    /// The offset of the last record.
    pub fn last_offset(&self) -> i64 {
        self.base_offset + i64::from(self.last_offset_delta)
    }

    /// The offset after the last record.
    pub fn next_offset(&self) -> i64 {
        self.last_offset() + 1
    }

    /// The compression codec's number: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd; others do not
    /// exist.
    pub fn compression_number(&self) -> i16 {
        self.attributes & 0x07
    }

    /// Whether the batch is stamped with the leader's time of append.
    pub fn is_log_append_time(&self) -> bool {
        self.attributes & TIMESTAMP_TYPE_BIT != 0
    }

    /// Whether it belongs to a transaction.
    pub fn is_transactional(&self) -> bool {
        self.attributes & TRANSACTIONAL_BIT != 0
    }

    /// Whether it holds control records (transaction markers, leader changes).
    pub fn is_control(&self) -> bool {
        self.attributes & CONTROL_BIT != 0
    }

    /// When compaction may remove its tombstones, in milliseconds, if that is set (KIP-534).
    pub fn delete_horizon_ms(&self) -> Option<i64> {
        (self.attributes & DELETE_HORIZON_BIT != 0).then_some(self.base_timestamp)
    }

    /// The header with its base timestamp marked as delete horizon.
    pub(crate) fn with_delete_horizon(mut self) -> BatchHeader {
        self.attributes |= DELETE_HORIZON_BIT;
        self
    }

    /// Whether its producer is idempotent.
    pub fn has_producer_id(&self) -> bool {
        self.producer_id >= 0
    }

    /// The sequence number of the last record, which wraps from the largest number to zero; −1
    /// without a producer.
    pub fn last_sequence(&self) -> i32 {
        if self.base_sequence < 0 {
            return -1;
        }
        let last = i64::from(self.base_sequence) + i64::from(self.last_offset_delta);
        i32::try_from(last % (i64::from(i32::MAX) + 1)).expect("a remainder of 2^31")
    }

    /// The base sequence of the producer's next batch for the same partition.
    pub fn next_sequence(&self) -> i32 {
        self.last_sequence().checked_add(1).unwrap_or(0)
    }
}

/// A batch: the decoded header, and the bytes of header and body. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// The header, decoded.
    pub header: BatchHeader,
    header_bytes: Bytes,
    body: Bytes,
    crc: CachedCrc,
}

/// The CRC of a batch's bytes, if it was computed. Clones share the bytes, so the replicas in a
/// process compute it once.
#[derive(Clone, Copy)]
struct CachedCrc(Option<u32>);

/// Not part of equality or debug output, because it follows from the bytes.
impl fmt::Debug for CachedCrc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Computed")
    }
}

impl PartialEq for CachedCrc {
    fn eq(&self, _: &CachedCrc) -> bool {
        true
    }
}

impl Eq for CachedCrc {}

impl Batch {
    /// Reads the batch at a position.
    ///
    /// # Errors
    /// If there is no valid one: truncated, another format, an impossible length.
    pub fn parse(bytes: &Bytes, at: usize) -> Result<Batch, BatchError> {
        let rest = bytes.get(at..).ok_or(BatchError::Truncated)?;
        if rest.len() < HEADER_SIZE {
            // Older formats have the magic at the same position: an unsupported magic is reported
            // before a truncation.
            if let Some(&magic) = rest.get(MAGIC_OFFSET)
                && magic != 2
            {
                return Err(BatchError::UnsupportedMagic(i8::from_be_bytes([magic])));
            }
            return Err(BatchError::Truncated);
        }

        let header_bytes: &[u8; HEADER_SIZE] =
            rest[..HEADER_SIZE].try_into().expect("as long as a header");
        let header = BatchHeader::parse(header_bytes);
        header.validate()?;
        let size = header.batch_size();
        if rest.len() < size {
            return Err(BatchError::Truncated);
        }

        let header_bytes = bytes.slice(at..at + HEADER_SIZE);
        let body = bytes.slice(at + HEADER_SIZE..at + size);
        Ok(Batch { header, header_bytes, body, crc: CachedCrc(None) })
    }

    /// A batch with only the header, whose body is stored elsewhere: its size is right, its body
    /// empty. Not for clients.
    ///
    /// # Errors
    /// If the header is invalid.
    pub fn from_header_only(head: &[u8; HEADER_SIZE]) -> Result<Batch, BatchError> {
        let header = BatchHeader::parse(head);
        header.validate()?;
        Ok(Batch {
            header,
            header_bytes: Bytes::copy_from_slice(head),
            body: Bytes::new(),
            crc: CachedCrc(None),
        })
    }

    /// Reads the only batch that a client may send for a partition. Ignores a truncated one after
    /// it, as Kafka does (`UnifiedLog.trimInvalidBytes`).
    ///
    /// # Errors
    /// If there is no valid batch, or another one after it.
    pub fn parse_single(bytes: &Bytes) -> Result<Batch, BatchError> {
        let size = next_batch_size(bytes)?.ok_or(BatchError::Truncated)?;
        let batch = Batch::parse(bytes, 0).map_err(|error| match error {
            // If the count was damaged in transit, the client may retry.
            BatchError::BadCount if !has_valid_crc(&bytes[..size]) => BatchError::BadCrc,
            error => error,
        })?;

        match next_batch_size(&bytes[batch.size()..])? {
            None => Ok(batch),
            Some(_) => Err(BatchError::MultipleBatches),
        }
    }

    /// Reads all batches in a sequence.
    ///
    /// # Errors
    /// If one is invalid, or bytes are left over.
    pub fn parse_all(bytes: &Bytes) -> Result<Vec<Batch>, BatchError> {
        let mut batches = Vec::new();
        let mut at = 0;
        while at < bytes.len() {
            let batch = Batch::parse(bytes, at)?;
            at += batch.size();
            batches.push(batch);
        }
        Ok(batches)
    }

    /// Builds a batch from a header's fields and a body, and computes length and CRC.
    ///
    /// # Panics
    /// If the body is larger than 2 GiB.
    pub fn from_parts(mut header: BatchHeader, body: Bytes) -> Batch {
        header.magic = 2;
        header.length =
            i32::try_from(HEADER_SIZE - LENGTH_OVERHEAD + body.len()).expect("a batch below 2 GiB");

        let mut batch = Batch { header, header_bytes: header.encode(), body, crc: CachedCrc(None) };
        batch.header.crc = batch.compute_crc();
        batch.crc = CachedCrc(Some(batch.header.crc));
        batch.header_bytes = batch.header.encode();
        batch
    }

    /// Whether the bytes match the producer's CRC.
    pub fn crc_is_valid(&self) -> bool {
        self.crc.0.unwrap_or_else(|| self.compute_crc()) == self.header.crc
    }

    /// As [`crc_is_valid`](Batch::crc_is_valid), but later clones need no computation.
    pub fn check_and_cache_crc(&mut self) -> bool {
        self.crc.0.get_or_insert_with(|| batch_crc(&self.header_bytes, &self.body));
        self.crc_is_valid()
    }

    fn compute_crc(&self) -> u32 {
        batch_crc(&self.header_bytes, &self.body)
    }

    /// The batch with another offset and leader epoch: a new header, the same body and CRC.
    pub fn with_offset_and_epoch(mut self, base_offset: i64, leader_epoch: i32) -> Batch {
        self.header.base_offset = base_offset;
        self.header.leader_epoch = leader_epoch;
        self.header_bytes = self.header.encode();
        self
    }

    /// The batch with the leader's append time (`message.timestamp.type=LogAppendTime`): the CRC
    /// changes.
    pub fn with_log_append_time(mut self, milliseconds: i64) -> Batch {
        self.header.attributes |= TIMESTAMP_TYPE_BIT;
        self.header.max_timestamp = milliseconds;
        Batch::from_parts(self.header, self.body)
    }

    /// The batch with its records' own timestamps and their maximum, in milliseconds, because the
    /// producer's value may be wrong. The CRC changes if it was.
    pub fn with_create_time(mut self, max_timestamp: i64) -> Batch {
        if !self.header.is_log_append_time() && self.header.max_timestamp == max_timestamp {
            return self;
        }
        self.header.attributes &= !TIMESTAMP_TYPE_BIT;
        self.header.max_timestamp = max_timestamp;
        Batch::from_parts(self.header, self.body)
    }

    /// The batch as part of a producer's transaction: the CRC changes, the body does not.
    pub fn with_transactional_producer(
        &self,
        producer_id: i64,
        producer_epoch: i16,
        base_sequence: i32,
    ) -> Batch {
        let mut header = self.header;
        header.base_offset = 0;
        header.leader_epoch = -1;
        header.attributes |= TRANSACTIONAL_BIT;
        header.producer_id = producer_id;
        header.producer_epoch = producer_epoch;
        header.base_sequence = base_sequence;
        Batch::from_parts(header, self.body.clone())
    }

    /// The batch without its records (`DefaultRecordBatch.writeEmptyHeader`). Offsets, producer and
    /// sequence numbers stay.
    pub fn without_records(&self) -> Batch {
        let mut header = self.header;
        header.attributes &= TIMESTAMP_TYPE_BIT | TRANSACTIONAL_BIT | CONTROL_BIT;
        header.base_timestamp = header.max_timestamp;
        header.record_count = 0;
        Batch::from_parts(header, Bytes::new())
    }

    /// Its size, in bytes.
    pub fn size(&self) -> usize {
        self.header.batch_size()
    }

    /// The header's bytes.
    pub fn header_bytes(&self) -> &Bytes {
        &self.header_bytes
    }

    /// The bytes after the header: the records, compressed or not.
    pub fn body(&self) -> &Bytes {
        &self.body
    }

    /// All bytes in one copy.
    pub fn to_bytes(&self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(self.size());
        self.write_to(&mut bytes);
        bytes.freeze()
    }

    /// Appends all bytes.
    pub fn write_to(&self, to: &mut impl BufMut) {
        to.put_slice(&self.header_bytes);
        to.put_slice(&self.body);
    }
}

fn batch_crc(head: &[u8], body: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&head[CRC_DATA_OFFSET..]), body)
}

/// Whether the CRC of a complete batch is valid, whatever its other fields contain.
fn has_valid_crc(batch: &[u8]) -> bool {
    let crc = u32::from_be_bytes(
        batch[CRC_DATA_OFFSET - 4..CRC_DATA_OFFSET].try_into().expect("four bytes"),
    );
    crc == crc32c::crc32c(&batch[CRC_DATA_OFFSET..])
}

/// The size of the batch or old message at the start, in bytes; `None` if it is incomplete.
fn next_batch_size(rest: &[u8]) -> Result<Option<usize>, BatchError> {
    let Some(length) = rest.get(LENGTH_OVERHEAD - 4..LENGTH_OVERHEAD) else { return Ok(None) };
    let length = i32::from_be_bytes(length.try_into().expect("four bytes"));
    if length < LENGTH_MIN {
        return Err(BatchError::BadLength);
    }

    let Some(&magic) = rest.get(MAGIC_OFFSET) else { return Ok(None) };
    if magic > 2 {
        return Err(BatchError::UnsupportedMagic(i8::from_be_bytes([magic])));
    }

    let size = usize::try_from(length).expect("checked") + LENGTH_OVERHEAD;
    Ok((size <= rest.len()).then_some(size))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> BatchHeader {
        BatchHeader {
            base_offset: 0,
            length: 0,
            leader_epoch: -1,
            magic: 2,
            crc: 0,
            attributes: 0x12,
            last_offset_delta: 2,
            base_timestamp: 1_000,
            max_timestamp: 1_002,
            producer_id: 7,
            producer_epoch: 1,
            base_sequence: i32::MAX - 1,
            record_count: 3,
        }
    }

    #[test]
    fn a_batch_round_trips_and_a_new_offset_keeps_its_crc_and_body() {
        let batch = Batch::from_parts(header(), Bytes::from_static(b"records"));
        assert!(batch.crc_is_valid());
        let stamped = batch.clone().with_offset_and_epoch(40, 3);
        assert!(stamped.crc_is_valid());
        assert_eq!(stamped.body().as_ptr(), batch.body().as_ptr());
        let read = Batch::parse(&stamped.to_bytes(), 0).expect("a batch");
        assert_eq!(
            (read.header.base_offset, read.header.leader_epoch, read.header.next_offset()),
            (40, 3, 43)
        );
        assert_eq!(read.header, stamped.header);
        assert_eq!(
            (
                read.header.compression_number(),
                read.header.is_transactional(),
                read.header.is_control()
            ),
            (2, true, false)
        );
        assert_eq!(read.header.last_sequence(), 0, "sequence numbers wrap to zero");
        assert_eq!(read.header.next_sequence(), 1, "the next batch continues after the wrap");
    }

    #[test]
    fn log_append_time_changes_the_crc_and_stays_valid() {
        let batch = Batch::from_parts(header(), Bytes::from_static(b"records"));
        let restamped = batch.clone().with_log_append_time(99);
        assert!(restamped.crc_is_valid() && restamped.header.is_log_append_time());
        assert_ne!(restamped.header.crc, batch.header.crc);
    }

    #[test]
    fn malformed_batches_are_rejected_with_kafkas_error_code() {
        let good = Batch::from_parts(header(), Bytes::from_static(b"records")).to_bytes();
        let edit = |at: usize, with: &[u8]| {
            let mut bytes = good.to_vec();
            bytes[at..at + with.len()].copy_from_slice(with);
            Batch::parse(&Bytes::from(bytes), 0)
        };
        assert_eq!(Batch::parse(&good.slice(..60), 0), Err(BatchError::Truncated));
        assert_eq!(Batch::parse(&good.slice(..good.len() - 1), 0), Err(BatchError::Truncated));
        assert_eq!(edit(16, &[1]), Err(BatchError::UnsupportedMagic(1)));
        assert_eq!(edit(8, &(-5_i32).to_be_bytes()), Err(BatchError::BadLength));
        assert_eq!(edit(8, &i32::MAX.to_be_bytes()), Err(BatchError::Truncated));
        assert_eq!(edit(23, &(-1_i32).to_be_bytes()), Err(BatchError::BadCount));
        assert_eq!(edit(0, &i64::MAX.to_be_bytes()), Err(BatchError::BadCount));
        assert!(!edit(61, b"R").expect("well formed").crc_is_valid());
    }

    #[test]
    fn a_single_batch_is_required_and_a_truncated_tail_is_ignored() {
        let batch = Batch::from_parts(header(), Bytes::from_static(b"records"));
        let good = batch.to_bytes();
        let followed = |by: &[u8]| Batch::parse_single(&[&good, by].concat().into());
        assert_eq!(followed(b""), Ok(batch.clone()));
        for length in [1, 11, 40, good.len() - 1] {
            assert_eq!(followed(&good[..length]), Ok(batch.clone()), "{length} bytes behind it");
        }
        assert_eq!(followed(&good), Err(BatchError::MultipleBatches));
        assert_eq!(followed(&[0; 12]), Err(BatchError::BadLength));
        let edit = |count: i32, is_sealed: bool| {
            let mut bytes =
                Batch::from_parts(BatchHeader { record_count: count, ..header() }, Bytes::new())
                    .to_bytes()
                    .to_vec();
            bytes[CRC_DATA_OFFSET - 1] ^= u8::from(!is_sealed);
            Batch::parse_single(&bytes.into()).expect_err("an impossible count").code()
        };
        assert_eq!(
            (edit(-1, true), edit(-1, false)),
            (ErrorCode::InvalidRecord, ErrorCode::CorruptMessage)
        );
        for length in [0, 1, 60, good.len() - 1] {
            assert_eq!(
                Batch::parse_single(&good.slice(..length)),
                Err(BatchError::Truncated),
                "{length} bytes"
            );
        }
    }

    #[test]
    fn the_max_timestamp_is_corrected_and_the_crc_recomputed() {
        let batch = Batch::from_parts(header(), Bytes::from_static(b"records"));
        let same = batch.clone().with_create_time(batch.header.max_timestamp);
        assert_eq!(
            (same.header_bytes().as_ptr(), &same),
            (batch.header_bytes().as_ptr(), &batch),
            "nothing is copied"
        );
        for changed in [
            batch.clone().with_create_time(-1),
            batch.clone().with_log_append_time(9).with_create_time(-1),
        ] {
            assert!(changed.crc_is_valid() && !changed.header.is_log_append_time());
            assert_eq!(
                (changed.header.max_timestamp, changed.body().as_ptr()),
                (-1, batch.body().as_ptr())
            );
        }
    }
}
