//! The messages between brokers about the state of share partitions (KIP-932):
//! InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and
//! ReadShareGroupStateSummary, for one partition at a time.

use crate::error::ErrorCode;
use crate::ids::PartitionId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The group has no start offset yet.
pub const NO_START_OFFSET: i64 = -1;

/// The stored state of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DeliveryState {
    /// It can be delivered to a member.
    Available,
    /// A member has accepted it.
    Acknowledged,
    /// It was rejected, or delivered too often.
    Archived,
}

impl DeliveryState {
    /// Kafka's number for it.
    pub fn code(self) -> i8 {
        match self {
            DeliveryState::Available => 0,
            DeliveryState::Acknowledged => 2,
            DeliveryState::Archived => 4,
        }
    }

    /// The state with a number. Unknown ones, from later releases, count as available: the record
    /// is redelivered.
    pub fn from_code(number: i8) -> DeliveryState {
        match number {
            2 => DeliveryState::Acknowledged,
            4 => DeliveryState::Archived,
            _ => DeliveryState::Available,
        }
    }
}

/// Adjacent records with the same state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareStateBatch {
    /// The first offset.
    pub first: i64,
    pub last: i64,
    /// Their state.
    pub state: DeliveryState,
    /// The delivery count.
    pub count: i16,
}

/// A request to the coordinator of a share partition's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShareStateOperation {
    /// Initializes the state, or resets it with a higher epoch.
    Initialize {
        state_epoch: i32,
        /// The group's start offset; [`NO_START_OFFSET`] leaves it to the leader.
        start_offset: i64,
    },
    /// The partition's leader reads the state. From then on requests of older leaders are refused.
    Read {
        /// The leader's epoch.
        leader_epoch: i32,
    },
    /// The partition's leader stores the states of records.
    Write {
        /// The number of the write: one that arrives after a later one is ignored. `None` without
        /// numbers.
        number: Option<i32>,
        /// The epoch of the state that the leader has read.
        state_epoch: i32,
        /// The leader's epoch.
        leader_epoch: i32,
        /// The first unfinished record; [`NO_START_OFFSET`] for no change.
        start_offset: i64,
        /// How many records from there on are finished; −1 if that is unknown.
        complete_count: i32,
        /// The states of records from there on.
        batches: Vec<ShareStateBatch>,
    },
    /// Deletes the state.
    Delete,
    /// Reads the start offset without the records' states.
    Summary,
    /// Reads the high watermark, for the group's lag. The partition's leader answers it, and not a
    /// coordinator.
    HighWatermark,
}

/// A request about one share partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStateRequest {
    pub group: Arc<str>,
    pub partition: PartitionId,
    pub op: ShareStateOperation,
}

impl ShareStateRequest {
    /// The name of Kafka's API.
    pub fn api_name(&self) -> &'static str {
        match self.op {
            ShareStateOperation::Initialize { .. } => "InitializeShareGroupState",
            ShareStateOperation::Read { .. } => "ReadShareGroupState",
            ShareStateOperation::Write { .. } => "WriteShareGroupState",
            ShareStateOperation::Delete => "DeleteShareGroupState",
            ShareStateOperation::Summary => "ReadShareGroupStateSummary",
            ShareStateOperation::HighWatermark => "ListOffsets",
        }
    }
}

/// The response to a [`ShareStateRequest`]. After an error only the error code is set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStateResponse {
    /// The name of Kafka's API.
    pub api_name: &'static str,
    /// `None`, or why it failed.
    pub error: ErrorCode,
    pub state_epoch: i32,
    /// The number of the last write.
    pub number: i32,
    /// The epoch of the last leader that sent a request.
    pub leader_epoch: i32,
    /// The first unfinished record.
    pub start_offset: i64,
    /// How many records from there on are finished; −1 if that is unknown.
    pub complete_count: i32,
    /// The states of records from there on; only in the response to a read.
    pub batches: Vec<ShareStateBatch>,
    /// Only in the response to [`ShareStateOperation::HighWatermark`].
    pub high_watermark: Option<i64>,
}

impl ShareStateResponse {
    /// A response with nothing but an error code.
    pub fn from_error(api_name: &'static str, error: ErrorCode) -> ShareStateResponse {
        ShareStateResponse {
            api_name,
            error,
            state_epoch: 0,
            number: 0,
            leader_epoch: 0,
            start_offset: NO_START_OFFSET,
            complete_count: -1,
            batches: Vec::new(),
            high_watermark: None,
        }
    }
}
