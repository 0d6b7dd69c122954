//! Summaries of the batches and producers of a log, as brokers report them and the console shows
//! them.

use kafkarium_protocol::batch::BatchHeader;
use serde::{Deserialize, Serialize};

/// The header fields of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchSummary {
    /// The first offset.
    pub base_offset: i64,
    pub last_offset: i64,
    /// The epoch of the leader that appended it.
    pub leader_epoch: i32,
    pub records: i32,
    pub size_bytes: u64,
    /// The idempotent producer, or −1.
    pub producer_id: i64,
    /// Its first sequence number, or −1.
    pub base_sequence: i32,
    /// Whether it is part of a transaction.
    pub is_transactional: bool,
    /// Whether it is a control batch, such as a transaction marker.
    pub is_control: bool,
}

impl BatchSummary {
    /// The fields of a batch's header.
    pub fn from_header(header: &BatchHeader) -> BatchSummary {
        BatchSummary {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            leader_epoch: header.leader_epoch,
            records: header.record_count,
            size_bytes: header.batch_size() as u64,
            producer_id: header.producer_id,
            base_sequence: header.base_sequence,
            is_transactional: header.is_transactional(),
            is_control: header.is_control(),
        }
    }
}

/// A producer in the state of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerStateDetail {
    /// Its state.
    pub summary: DescribedProducerState,
    /// The offset of its last record.
    pub last_offset: Option<i64>,
}

/// A producer in the response to DescribeProducers (KIP-664).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribedProducerState {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// The sequence number of its last record, or −1.
    pub last_sequence: i32,
    /// The timestamp of its last batch, in milliseconds.
    pub last_timestamp: i64,
    /// The epoch of the coordinator that wrote its last marker, or −1.
    pub coordinator_epoch: i32,
    /// The first offset of its open transaction, or −1.
    pub transaction_start_offset: i64,
}

impl DescribedProducerState {
    /// The first offset of its open transaction, if it has one.
    pub fn transaction_start_offset(&self) -> Option<i64> {
        (self.transaction_start_offset >= 0).then_some(self.transaction_start_offset)
    }
}
