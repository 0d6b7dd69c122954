//! Turns fetched records into batches that a producer can send. Complete batches stay as they are;
//! others are decompressed, and their records get a new batch with the same codec.
//!
//! A broker refuses batches with gaps between offsets, with `LogAppendTime` or with a delete
//! horizon (`LogValidator`), and each small batch costs a request: these are repacked too. Records
//! keep their content and timestamp.
//!
//! Invariant: a batch with a wrong CRC is never sent, because it would get a correct one.

use crate::consumer::{ConsumerRecord, FetchedBatch};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::records::{self, BatchBuilder, Compression, Record};

/// Smaller batches are joined to larger ones, in bytes.
const SMALL_BYTES: usize = 8 * 1024;
/// The size of joined batches before compression, in bytes, if the topic allows it.
const JOINED_BYTES: usize = 256 * 1024;
/// The approximate maximum overhead of a batch and a record, in bytes.
const OVERHEAD_BYTES: usize = 128;

/// The filter for records.
pub(crate) type RecordPredicate<'a> = &'a dyn Fn(&ConsumerRecord) -> bool;

/// A batch to write, with the source of its records: first offset and count of each run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicCopyBatch {
    pub batch: Batch,
    /// The runs.
    pub sources: Vec<(i64, i64)>,
}

/// A batch that records are still added to.
struct CopyBatchBuilder {
    compression: Compression,
    builder: BatchBuilder,
    sources: Vec<(i64, i64)>,
}

/// Prepares the fetched records of a partition for writing.
pub(crate) struct CopyBatchPacker<'a> {
    filter: Option<RecordPredicate<'a>>,
    /// The largest batch that the topic accepts, in bytes.
    bytes_max: usize,
    /// How many more records may be added.
    remaining: u64,
    record_count: u64,
    open: Option<CopyBatchBuilder>,
    packed: Vec<TopicCopyBatch>,
}

impl<'a> CopyBatchPacker<'a> {
    /// A packer for all records, or for those that match a filter, up to `remaining`; batches have
    /// at most `bytes_max` bytes.
    pub(crate) fn new(
        filter: Option<RecordPredicate<'a>>,
        remaining: u64,
        bytes_max: usize,
    ) -> CopyBatchPacker<'a> {
        CopyBatchPacker {
            filter,
            bytes_max,
            remaining,
            record_count: 0,
            open: None,
            packed: Vec::new(),
        }
    }

    /// Adds the records of a batch before an offset. Returns the next offset.
    ///
    /// # Errors
    /// If the batch cannot be read: its position and the reason.
    pub(crate) fn add_batch(&mut self, read: &FetchedBatch, end: i64) -> Result<i64, String> {
        let header = &read.batch.header;
        let batch_error =
            |reason: String| format!("{} at {}: {reason}", read.partition, header.base_offset);
        if !read.batch.crc_is_valid() {
            return Err(batch_error("the batch's CRC is wrong".to_owned()));
        }

        let count = i64::from(header.record_count);
        if self.filter.is_none()
            && can_write_unchanged(read, end)
            && count.unsigned_abs() <= self.remaining
            && self.can_pass_through(&read.batch)
        {
            self.close_batch().map_err(|error| batch_error(error.to_string()))?;
            self.packed.push(TopicCopyBatch {
                batch: read.batch.clone(),
                sources: vec![(header.base_offset, count)],
            });
            self.remaining -= count.unsigned_abs();
            self.record_count += count.unsigned_abs();
            return Ok(header.next_offset());
        }

        let compression =
            Compression::from_number(header.compression_number()).unwrap_or(Compression::None);
        for record in
            records::decode(&read.batch).map_err(|error| batch_error(error.to_string()))?
        {
            if record.offset >= end {
                return Ok(end);
            }
            if record.offset < read.from {
                continue;
            }
            let fetched = ConsumerRecord {
                partition: read.partition.clone(),
                record,
                leader_epoch: header.leader_epoch,
            };
            if self.filter.is_none_or(|matches| matches(&fetched)) {
                self.push_record(compression, &fetched.record)
                    .map_err(|error| batch_error(error.to_string()))?;
                if self.remaining == 0 {
                    return Ok(fetched.record.offset + 1);
                }
            }
        }
        Ok(header.next_offset().min(end))
    }

    /// Whether a batch is worth a request of its own, and not too large for the topic.
    fn can_pass_through(&self, batch: &Batch) -> bool {
        (SMALL_BYTES..=self.bytes_max).contains(&batch.size())
    }

    /// Adds a record to the open batch, and remembers its source offset. A batch that is full or
    /// has another compression is closed first.
    fn push_record(
        &mut self,
        compression: Compression,
        record: &Record,
    ) -> Result<(), records::BatchBodyError> {
        let bytes = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, bytes::Bytes::len);
        let headers = record
            .headers
            .iter()
            .map(|(name, value)| name.len() + bytes(value) + 10)
            .sum::<usize>();
        let size = bytes(&record.key) + bytes(&record.value) + headers + OVERHEAD_BYTES;

        let is_full = self.open.as_ref().is_some_and(|open| {
            open.compression != compression
                || open.builder.uncompressed_size() + size > JOINED_BYTES.min(self.bytes_max)
        });
        if is_full {
            self.close_batch()?;
        }

        let open = self.open.get_or_insert_with(|| CopyBatchBuilder {
            compression,
            builder: BatchBuilder::new().with_compression(compression),
            sources: Vec::new(),
        });
        open.builder.push(
            record.timestamp,
            record.key.as_deref(),
            record.value.as_deref(),
            &record.headers,
        );

        match open.sources.last_mut() {
            Some((first, count)) if *first + *count == record.offset => *count += 1,
            _ => open.sources.push((record.offset, 1)),
        }
        self.remaining -= 1;
        self.record_count += 1;
        Ok(())
    }

    fn close_batch(&mut self) -> Result<(), records::BatchBodyError> {
        if let Some(CopyBatchBuilder { builder, sources, .. }) = self.open.take() {
            self.packed.push(TopicCopyBatch { batch: builder.build()?, sources });
        }
        Ok(())
    }

    /// The number of added records.
    pub(crate) fn record_count(&self) -> u64 {
        self.record_count
    }

    /// Whether the limit is reached.
    pub(crate) fn is_full(&self) -> bool {
        self.remaining == 0
    }

    /// The batches.
    ///
    /// # Errors
    /// If a codec refuses.
    pub(crate) fn finish(mut self) -> Result<Vec<TopicCopyBatch>, String> {
        self.close_batch().map_err(|error| error.to_string())?;
        Ok(self.packed)
    }
}

/// Whether a batch can be written unchanged: all of its records are needed, and brokers accept it
/// from a producer.
fn can_write_unchanged(read: &FetchedBatch, end: i64) -> bool {
    let header = &read.batch.header;
    header.base_offset >= read.from
        && header.next_offset() <= end
        && header.record_count == header.last_offset_delta + 1
        && !header.is_log_append_time()
        && header.delete_horizon_ms().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::TopicPartition;

    /// Records from an offset on, each with its offset as its key.
    fn read(
        base: i64,
        count: i64,
        value: usize,
        compression: Compression,
        from: i64,
    ) -> FetchedBatch {
        let mut builder = BatchBuilder::new()
            .with_base_offset(base)
            .with_producer(7, 1, 40)
            .with_compression(compression);
        for offset in base..base + count {
            builder.push(
                1_000 + offset,
                Some(offset.to_string().as_bytes()),
                Some(&vec![b'v'; value]),
                &[],
            );
        }
        let batch = builder.build().expect("a batch");
        FetchedBatch { partition: TopicPartition::new("orders", 0), batch, from }
    }

    fn offsets(packed: &[TopicCopyBatch]) -> Vec<i64> {
        let decode = |one: &TopicCopyBatch| records::decode(&one.batch).expect("records");
        let records: Vec<Record> = packed.iter().flat_map(decode).collect();
        let named = |record: &Record| {
            let offset = std::str::from_utf8(record.key.as_deref().expect("a key"))
                .expect("text")
                .parse::<i64>();
            assert_eq!(
                offset.as_ref().map(|offset| 1_000 + offset),
                Ok(record.timestamp),
                "its time stays"
            );
            offset.expect("a number")
        };
        let named: Vec<i64> = records.iter().map(named).collect();
        let sources = packed
            .iter()
            .flat_map(|one| &one.sources)
            .flat_map(|(first, count)| *first..*first + *count);
        assert_eq!(sources.collect::<Vec<_>>(), named, "where they come from");
        named
    }

    #[test]
    fn a_large_batch_is_passed_through_and_small_ones_are_joined() {
        let large = read(10, 20, 1_000, Compression::None, 0);
        let mut packer = CopyBatchPacker::new(None, u64::MAX, 1 << 20);
        assert_eq!(packer.add_batch(&read(0, 3, 10, Compression::Lz4, 0), 100), Ok(3));
        assert_eq!(packer.add_batch(&read(5, 5, 10, Compression::Lz4, 0), 100), Ok(10));
        assert_eq!(packer.add_batch(&large, 100), Ok(30));
        assert_eq!(packer.record_count(), 28);
        let packed = packer.finish().expect("packs");
        assert_eq!(packed.len(), 2);
        assert_eq!(packed[0].batch.header.compression_number(), Compression::Lz4.number());
        assert_eq!(packed[1].batch.body().as_ptr(), large.batch.body().as_ptr(), "not even copied");
        assert_eq!(offsets(&packed), [0, 1, 2].into_iter().chain(5..30).collect::<Vec<_>>());
    }

    #[test]
    fn ranges_limits_and_filters_leave_records_out() {
        let batch = read(100, 50, 1_000, Compression::None, 110);
        let is_even = |read: &ConsumerRecord| read.record.offset % 2 == 0;
        type Case<'a> = (Option<RecordPredicate<'a>>, u64, i64, i64, Vec<i64>);
        let cases: [Case<'_>; 4] = [
            (None, u64::MAX, 1_000, 150, (110..150).collect()),
            (None, u64::MAX, 120, 120, (110..120).collect()),
            (None, 3, 1_000, 113, vec![110, 111, 112]),
            (Some(&is_even), 3, 1_000, 115, vec![110, 112, 114]),
        ];
        for (filter, left, end, next, expected) in cases {
            let mut packer = CopyBatchPacker::new(filter, left, 1 << 20);
            assert_eq!(packer.add_batch(&batch, end), Ok(next));
            assert_eq!(packer.is_full(), left == 3);
            assert_eq!(offsets(&packer.finish().expect("packs")), expected);
        }
    }

    #[test]
    fn batches_that_a_broker_would_reject_are_repacked() {
        let batch = read(0, 20, 1_000, Compression::None, 0).batch;
        let keeps = |record: &Record| record.offset % 3 != 0;
        let records::BatchAfterFiltering::Partial(compacted) =
            records::filter_batch(&batch, Some(77), keeps).expect("filters")
        else {
            panic!("some stay");
        };
        let appended = batch.clone().with_log_append_time(5_000);
        for (batch, count) in [(compacted, 13), (appended, 20)] {
            let read = FetchedBatch { partition: TopicPartition::new("orders", 0), batch, from: 0 };
            let mut packer = CopyBatchPacker::new(None, u64::MAX, 4_000);
            assert_eq!(packer.add_batch(&read, 100), Ok(20));
            let packed = packer.finish().expect("packs");
            assert!(
                packed.len() > 3 && packed.iter().all(|one| one.batch.size() <= 4_000),
                "as the topic takes them"
            );
            for TopicCopyBatch { batch, .. } in &packed {
                let header = batch.header;
                assert_eq!(header.record_count, header.last_offset_delta + 1);
                assert!(!header.is_log_append_time() && header.delete_horizon_ms().is_none());
            }
            let times: Vec<i64> = packed
                .iter()
                .flat_map(|one| records::decode(&one.batch).expect("records"))
                .map(|r| r.timestamp)
                .collect();
            let original = records::decode(&read.batch).expect("records");
            assert_eq!(times, original.iter().map(|record| record.timestamp).collect::<Vec<_>>());
            assert_eq!(times.len(), count);
        }
    }

    #[test]
    fn a_corrupt_batch_is_not_copied() {
        let mut read = read(0, 20, 1_000, Compression::None, 0);
        let mut bytes = read.batch.to_bytes().to_vec();
        *bytes.last_mut().expect("a byte") ^= 1;
        read.batch = Batch::parse(&bytes.into(), 0).expect("a batch");
        let error = CopyBatchPacker::new(None, u64::MAX, 1 << 20)
            .add_batch(&read, 100)
            .expect_err("it is damaged");
        assert_eq!(error, "orders-0 at 0: the batch's CRC is wrong");
    }
}
