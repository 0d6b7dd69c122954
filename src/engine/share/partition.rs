//! One share partition in the leader of its partition (Kafka's `SharePartition`). Its stored state
//! is read first, and written after every change.
//!
//! Invariants: one write is in flight at a time, and each contains the whole state. So
//! acknowledgements that arrive meanwhile are part of the next one, and repeated or failed writes
//! do no harm. No record is delivered before the start offset of the group is stored.

use crate::share::in_flight::ShareInFlightRecords;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::share_state::{NO_START_OFFSET, ShareStateOperation, ShareStateResponse};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The origin of an acknowledgement: a request, and an index in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShareAckOrigin {
    pub request: u64,
    /// The index of the partition in the request.
    pub index: usize,
}

/// The phase of a share partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SharePartitionPhase {
    /// Its stored state is being read.
    Loading,
    /// The group's start offset is being stored.
    Initializing,
    /// Records are delivered.
    Active,
    /// It cannot be served here. Fetches get the error, and the next one tries again.
    Failed(ErrorCode),
}

/// One share partition in its leader: the states of its records, and the writes that store them.
#[derive(Debug, Clone)]
pub(crate) struct SharePartition {
    /// The leader epoch of this broker.
    pub leader_epoch: i32,
    /// The epoch of the state that was read.
    pub state_epoch: i32,
    /// The number of the last write by an earlier leader.
    last_write_number: i32,
    pub phase: SharePartitionPhase,
    /// The states of its records.
    pub in_flight: ShareInFlightRecords,
    /// The number of the next write.
    pub next_write: u64,
    /// The write in progress.
    pub writing: Option<u64>,
    /// The start offset in the last write.
    written_start_offset: i64,
    /// Its state has changes that are not stored.
    pub is_dirty: bool,
    /// Acknowledgements, each with the write that stores it.
    pub acks: Vec<(u64, ShareAckOrigin)>,
    /// Fetches that wait for records.
    pub waiting: BTreeSet<u64>,
    /// The members that read it.
    pub members: BTreeSet<Arc<str>>,
}

impl SharePartition {
    /// A share partition whose stored state is unknown.
    pub(crate) fn new(leader_epoch: i32) -> SharePartition {
        SharePartition {
            leader_epoch,
            state_epoch: 0,
            last_write_number: 0,
            phase: SharePartitionPhase::Loading,
            in_flight: ShareInFlightRecords::new(0),
            next_write: 1,
            writing: None,
            written_start_offset: NO_START_OFFSET,
            is_dirty: false,
            acks: Vec::new(),
            waiting: BTreeSet::new(),
            members: BTreeSet::new(),
        }
    }

    /// The next write, if there are changes and no write is in progress.
    pub(crate) fn begin_next_write(&mut self) -> Option<ShareStateOperation> {
        if !self.is_dirty
            || self.writing.is_some()
            || !matches!(
                self.phase,
                SharePartitionPhase::Initializing | SharePartitionPhase::Active
            )
        {
            return None;
        }

        self.is_dirty = false;
        // The numbers wrap around.
        let own = u32::try_from(self.next_write & u64::from(u32::MAX)).expect("32 bits");
        let number = Some(self.last_write_number.wrapping_add(own.cast_signed()));
        self.writing = Some(self.next_write);
        self.next_write += 1;

        let (start_offset, complete_count, batches) = self.in_flight.to_stored();
        self.written_start_offset = start_offset;
        let state_epoch = self.state_epoch;
        let leader_epoch = self.leader_epoch;
        Some(ShareStateOperation::Write {
            number,
            state_epoch,
            leader_epoch,
            start_offset,
            complete_count,
            batches,
        })
    }

    /// Applies the result of a write to the records. The start offset may then pass offsets that
    /// were archived during the write, such as a transaction marker. That needs another write,
    /// because the coordinator reports the lag of the group.
    pub(crate) fn on_write_done(&mut self, write: u64, is_written: bool) {
        self.in_flight.on_write_done(write, is_written);
        self.is_dirty |= self.in_flight.start_offset() > self.written_start_offset;
    }

    /// Removes and returns the acknowledgements that a write contained.
    pub(crate) fn take_written_acks(&mut self, write: u64) -> Vec<ShareAckOrigin> {
        self.acks.extract_if(.., |(needed, _)| *needed <= write).map(|(_, origin)| origin).collect()
    }

    /// Whether no member reads it and nothing is pending: then its stored state is complete.
    pub(crate) fn is_idle(&self) -> bool {
        self.members.is_empty()
            && self.writing.is_none()
            && !self.is_dirty
            && !self.in_flight.has_locks()
    }

    /// Takes over the stored state. Without a start offset in it, the group's start has to be
    /// stored first.
    pub(crate) fn initialize(
        &mut self,
        stored: &ShareStateResponse,
        in_flight: ShareInFlightRecords,
    ) {
        self.state_epoch = stored.state_epoch;
        self.last_write_number = stored.number;
        self.in_flight = in_flight;
        self.phase = SharePartitionPhase::Active;
        if stored.start_offset == NO_START_OFFSET {
            self.phase = SharePartitionPhase::Initializing;
            self.is_dirty = true;
        }
    }
}

/// The error for clients when the coordinator returns an error
/// (`SharePartition.fetchPersisterError`).
pub(crate) fn to_client_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => {
            ErrorCode::NotLeaderOrFollower
        }
        // The group does not exist, or no longer.
        ErrorCode::GroupIdNotFound | ErrorCode::InvalidRequest => {
            ErrorCode::UnknownTopicOrPartition
        }
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::NetworkException => ErrorCode::CoordinatorNotAvailable,
        error => error,
    }
}
