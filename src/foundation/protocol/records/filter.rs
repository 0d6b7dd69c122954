//! Removes records from a batch, for compaction (Kafka's `MemoryRecords.filterTo`, KIP-534).
//!
//! Invariants: base offset, last offset delta, leader epoch, producer and sequence numbers stay, so
//! offsets and the state of producers do not change. A remaining record keeps its bytes, except its
//! timestamp delta. Unlike in Kafka, a batch is compressed again with the codec's default level.

use super::{
    BatchBodyError, Record, decode_record, iter_records, put_length, put_varint,
    take_nullable_bytes, take_varint,
};
use crate::batch::Batch;
use bytes::{Buf, BufMut, BytesMut};

use super::Compression;

/// The result of filtering the records of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BatchAfterFiltering {
    /// All records remain: the batch is unchanged.
    Unchanged,
    /// Some records remain.
    Partial(Batch),
    /// No record remains.
    Empty,
}

/// Keeps the wanted records. A `delete_horizon_ms` is when compaction may remove the tombstones. It
/// replaces the base timestamp (KIP-534).
///
/// # Errors
/// If the body does not match the header.
pub fn filter_batch(
    batch: &Batch,
    delete_horizon_ms: Option<i64>,
    mut should_retain: impl FnMut(&Record) -> bool,
) -> Result<BatchAfterFiltering, BatchBodyError> {
    let mut header = batch.header;
    let base_timestamp = delete_horizon_ms.unwrap_or(header.base_timestamp);
    let mut records = iter_records(batch)?;

    let mut body = BytesMut::with_capacity(records.bytes.len());
    let mut count = 0;
    let mut max_timestamp = -1;
    for _ in 0..header.record_count.max(0) {
        let mut bytes =
            take_nullable_bytes(&mut records.bytes)?.ok_or(BatchBodyError::Malformed)?;
        let record = decode_record(&batch.header, bytes.clone())?;
        if !should_retain(&record) {
            continue;
        }
        count += 1;
        max_timestamp = max_timestamp.max(record.timestamp);

        // Only the timestamp is encoded again, because it is relative to the base timestamp.
        let attributes = bytes.try_get_u8().map_err(|_| BatchBodyError::Malformed)?;
        let delta = take_varint(&mut bytes)?;
        let timestamp = header.base_timestamp.wrapping_add(delta);
        let mut start = BytesMut::with_capacity(12);
        start.put_u8(attributes);
        put_varint(&mut start, timestamp.wrapping_sub(base_timestamp));
        put_length(&mut body, start.len() + bytes.len());
        body.put_slice(&start);
        body.put_slice(&bytes);
    }

    if count == 0 {
        return Ok(BatchAfterFiltering::Empty);
    }
    if count == header.record_count && delete_horizon_ms.is_none() {
        return Ok(BatchAfterFiltering::Unchanged);
    }

    if delete_horizon_ms.is_some() {
        header = header.with_delete_horizon();
    }
    header.base_timestamp = base_timestamp;
    header.record_count = count;
    if !header.is_log_append_time() {
        header.max_timestamp = max_timestamp;
    }

    let codec = Compression::from_number(header.compression_number())
        .expect("the batch was unpacked with it");
    Ok(BatchAfterFiltering::Partial(Batch::from_parts(header, codec.compress(body.freeze())?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::testing::decode_with_library;
    use crate::records::{BatchBuilder, decode};

    fn batch(codec: Compression) -> Batch {
        let mut builder = BatchBuilder::new()
            .with_base_offset(10)
            .with_leader_epoch(3)
            .with_producer(5, 1, 7)
            .with_compression(codec);
        for (timestamp, key) in [(1_000, b"a"), (1_500, b"b"), (900, b"c")] {
            builder.push(timestamp, Some(key), Some(b"v"), &[("h".to_owned(), None)]);
        }
        builder.build().expect("a batch")
    }

    #[test]
    fn retained_records_keep_offset_and_timestamp_in_every_codec() {
        for &codec in Compression::ALL {
            let batch = batch(codec);
            let original = decode(&batch).expect("records");
            assert_eq!(filter_batch(&batch, None, |_| true), Ok(BatchAfterFiltering::Unchanged));
            assert_eq!(filter_batch(&batch, None, |_| false), Ok(BatchAfterFiltering::Empty));
            for horizon in [None, Some(90_000_000), Some(0)] {
                let filtered =
                    filter_batch(&batch, horizon, |record| record.offset != 11).expect("readable");
                let BatchAfterFiltering::Partial(left) = filtered else { panic!("{filtered:?}") };
                assert!(left.crc_is_valid());
                assert_eq!(
                    decode(&left).expect("records"),
                    [original[0].clone(), original[2].clone()]
                );
                assert_eq!(
                    (left.header.base_offset, left.header.last_offset(), left.header.base_sequence),
                    (10, 12, 7)
                );
                assert_eq!(
                    (left.header.max_timestamp, left.header.delete_horizon_ms()),
                    (1_000, horizon)
                );
                let theirs = decode_with_library(&left).expect("the crate reads it");
                let theirs = theirs
                    .iter()
                    .map(|record| (record.offset, record.timestamp))
                    .collect::<Vec<_>>();
                assert_eq!(theirs, [(10, 1_000), (12, 900)]);
            }
            let empty = batch.without_records();
            assert!(empty.crc_is_valid() && empty.header.record_count == 0);
            assert_eq!((empty.header.last_offset(), empty.header.last_sequence()), (12, 9));
            assert_eq!(decode(&empty), Ok(Vec::new()));
        }
    }
}
