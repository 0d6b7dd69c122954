//! Where the records of a [`ConsumeJob`](super::ConsumeJob) go.

use super::JobOutcome;
use crate::to_display_record;
use bytes::Bytes;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_command::DisplayRecord;
use kafkarium_command::limits::REPLY_BYTES;
use kafkarium_command::record_filter::RecordFilter;
use std::ops::ControlFlow;

/// Takes the records of a job that reads. It ends the job by breaking with an outcome. A member of
/// a group then does not commit the records since the last flush.
pub trait RecordSink {
    /// Takes a record that the job has selected.
    fn write(&mut self, record: &ConsumerRecord) -> ControlFlow<JobOutcome>;

    /// How many records it takes now without blocking. A member asks before it takes any, so that
    /// its heartbeats go on behind a slow pipe.
    fn capacity(&mut self) -> ControlFlow<JobOutcome, usize> {
        ControlFlow::Continue(usize::MAX)
    }

    /// Delivers the records that it has buffered, and returns whether all are delivered. A member
    /// commits them only then. Without a group, it has to deliver all.
    fn flush(&mut self) -> ControlFlow<JobOutcome, bool> {
        ControlFlow::Continue(true)
    }

    /// The text of a record, to which the job applies this filter.
    ///
    /// # Errors
    /// If a schema is not available. The job then fails at this record.
    fn decode(
        &self,
        record: &ConsumerRecord,
        _filter: &RecordFilter,
    ) -> Result<DisplayRecord, String> {
        Ok(to_display_record(record))
    }

    /// Waits for the schemas that [`RecordSink::write`] needs for a record. A member of a group
    /// asks first, because it would not read the record again.
    ///
    /// # Errors
    /// If one is not available. The job then fails at this record.
    fn require_schemas(&self, _record: &ConsumerRecord) -> Result<(), String> {
        Ok(())
    }

    /// Whether it holds more than its limit.
    fn is_full(&self) -> bool {
        false
    }

    /// Drops the records that it keeps of some partitions, and returns their number.
    fn discard(&mut self, _is_discarded: &dyn Fn(i32) -> bool) -> u64 {
        0
    }
}

/// How much a [`RecordCollector`] holds.
#[derive(Debug, Clone, Copy)]
pub struct CollectorLimit {
    pub records: usize,
    /// The bytes of keys, values and headers, with `overhead_bytes` for each record.
    pub bytes: u64,
    pub overhead_bytes: u64,
}

impl CollectorLimit {
    /// The limit of the reply to a command.
    pub const REPLY: CollectorLimit =
        CollectorLimit { records: usize::MAX, bytes: REPLY_BYTES.max, overhead_bytes: 256 };
}

/// A sink that keeps the records in memory.
#[derive(Debug, Clone)]
pub struct RecordCollector {
    pub records: Vec<DisplayRecord>,
    bytes: u64,
    limit: CollectorLimit,
}

impl RecordCollector {
    /// An empty collector.
    pub fn new(limit: CollectorLimit) -> RecordCollector {
        RecordCollector { records: Vec::new(), bytes: 0, limit }
    }

    /// Keeps the text of a record.
    pub fn push(&mut self, read: &ConsumerRecord, text: DisplayRecord) {
        let fields = &read.record;
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let headers: usize =
            fields.headers.iter().map(|(name, value)| name.len() + length(value)).sum();
        let bytes = length(&fields.key) + length(&fields.value) + headers;

        self.bytes += bytes as u64 + self.limit.overhead_bytes;
        self.records.push(text);
    }
}

impl RecordSink for RecordCollector {
    fn write(&mut self, record: &ConsumerRecord) -> ControlFlow<JobOutcome> {
        self.push(record, to_display_record(record));
        ControlFlow::Continue(())
    }

    fn is_full(&self) -> bool {
        self.bytes > self.limit.bytes || self.records.len() > self.limit.records
    }

    /// Their bytes still count against the limit.
    fn discard(&mut self, is_discarded: &dyn Fn(i32) -> bool) -> u64 {
        self.records.extract_if(.., |record| is_discarded(record.partition)).count() as u64
    }
}
