//! The records that a producer takes, and its reports about them.

use crate::metadata::TopicPartition;
use bytes::Bytes;
use kafkarium_protocol::error::ErrorCode;

/// The overhead of a record in a batch, in bytes: its lengths, timestamp and offset.
const RECORD_OVERHEAD_BYTES: usize = 8;

/// A record to be sent.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProducerRecord {
    pub topic: String,
    /// The partition; `None`: by key, or in turn.
    pub partition: Option<i32>,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<(String, Option<Bytes>)>,
    /// Its time, in milliseconds.
    pub timestamp_ms: i64,
}

impl ProducerRecord {
    /// The approximate size in a batch, in bytes.
    pub fn estimated_size(&self) -> usize {
        length(&self.key) + length(&self.value) + overhead(&self.headers)
    }
}

/// A [`ProducerRecord`] without its topic, so that many records need no copy of the name each.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OutgoingRecord {
    /// The partition; `None`: by key, or in turn.
    pub partition: Option<i32>,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<(String, Option<Bytes>)>,
    /// Its time, in milliseconds.
    pub timestamp_ms: i64,
}

impl OutgoingRecord {
    /// The bytes of its key and value.
    pub fn payload_bytes(&self) -> usize {
        length(&self.key) + length(&self.value)
    }

    /// The approximate size in a batch, in bytes.
    pub fn estimated_size(&self) -> usize {
        self.payload_bytes() + overhead(&self.headers)
    }

    /// The same record for a topic.
    pub fn with_topic(self, topic: &str) -> ProducerRecord {
        let OutgoingRecord { partition, key, value, headers, timestamp_ms } = self;
        ProducerRecord { topic: topic.to_owned(), partition, key, value, headers, timestamp_ms }
    }
}

fn length(bytes: &Option<Bytes>) -> usize {
    bytes.as_ref().map_or(0, Bytes::len)
}

/// What a record with these headers needs in a batch besides its key and value, in bytes.
fn overhead(headers: &[(String, Option<Bytes>)]) -> usize {
    let headers: usize = headers.iter().map(|(name, value)| name.len() + length(value) + 4).sum();
    headers + RECORD_OVERHEAD_BYTES
}

/// How a record ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryReport {
    /// The record: the number that [`super::Producer::send`] gave it.
    pub record: u64,
    /// Its partition; `None` if it never got one.
    pub partition: Option<TopicPartition>,
    /// The CRC of its batch; `None` if it was never in one.
    pub crc: Option<u32>,
    /// Its offset (−1 with acks=0), or why it may not be written.
    pub outcome: Result<i64, DeliveryError>,
    /// Whether it may be in the log despite an error: an attempt got no response, or an error that
    /// can follow the append.
    pub may_be_written: bool,
}

/// How the records of one batch ended, or a record that was never in one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BatchDeliveryReport {
    /// The numbers of the records, in the order of their offsets. There is at least one.
    pub records: Vec<u64>,
    /// The bytes of the keys and values in the batch; 0 without a batch.
    pub payload_bytes: usize,
    /// See [`DeliveryReport::partition`].
    pub partition: Option<TopicPartition>,
    /// See [`DeliveryReport::crc`].
    pub crc: Option<u32>,
    /// The offset of the first record (−1 with acks=0), or why they may not be written.
    pub outcome: Result<i64, DeliveryError>,
    /// See [`DeliveryReport::may_be_written`].
    pub may_be_written: bool,
}

impl BatchDeliveryReport {
    /// The report for records that were never sent.
    pub(super) fn unsent(
        records: Vec<u64>,
        partition: Option<&TopicPartition>,
        error: DeliveryError,
    ) -> BatchDeliveryReport {
        BatchDeliveryReport {
            records,
            payload_bytes: 0,
            partition: partition.cloned(),
            crc: None,
            outcome: Err(error),
            may_be_written: false,
        }
    }

    /// A report for each of its records.
    pub fn per_record(&self) -> impl Iterator<Item = DeliveryReport> {
        (0_i64..).zip(&self.records).map(|(index, &record)| DeliveryReport {
            record,
            partition: self.partition.clone(),
            crc: self.crc,
            outcome: self.outcome.clone().map(|base| if base < 0 { base } else { base + index }),
            may_be_written: self.may_be_written,
        })
    }
}

/// Why a record may not be written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeliveryError {
    /// There was no acknowledgement in time; with the last error of the partition's leader, if
    /// there was one.
    TimedOut(Option<ErrorCode>),
    /// The topic has no such partition: its name, the partition, and how many there are.
    NoSuchPartition(String, i32, i32),
    /// The record could not be encoded in a batch, with the reason.
    Encoding(String),
    /// The leader rejected it with an error that is not retriable, or no retry is left.
    Rejected(ErrorCode),
}

impl DeliveryError {
    /// The last error code of a broker, if there was one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            DeliveryError::TimedOut(code) => *code,
            DeliveryError::Rejected(code) => Some(*code),
            DeliveryError::NoSuchPartition(..) | DeliveryError::Encoding(_) => None,
        }
    }
}

impl std::fmt::Display for DeliveryError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            DeliveryError::TimedOut(None) => f.write_str("not acknowledged in time"),
            DeliveryError::TimedOut(Some(error)) => write!(f, "not acknowledged in time: {error}"),
            DeliveryError::NoSuchPartition(topic, partition, count) => {
                write!(f, "{topic} has {count} partitions: there is no {partition}")
            }
            DeliveryError::Encoding(reason) => f.write_str(reason),
            DeliveryError::Rejected(error) => error.fmt(f),
        }
    }
}
