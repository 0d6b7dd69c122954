//! The requests between members of the metadata quorum.

use kafkarium_protocol::peer::{
    BeginQuorumEpochRequest, EndQuorumEpochRequest, FetchSnapshotRequest, QuorumFetchRequest,
    VoteRequest,
};

/// A request between brokers that the quorum handles.
#[derive(Debug, Clone, PartialEq)]
pub enum QuorumRequest {
    /// Requests a vote or a pre-vote.
    Vote(VoteRequest),
    /// An epoch has begun.
    BeginEpoch(BeginQuorumEpochRequest),
    /// A leader ends its epoch.
    EndEpoch(EndQuorumEpochRequest),
    /// Fetches records of the metadata log.
    Fetch(QuorumFetchRequest),
    /// Fetches a part of a snapshot.
    FetchSnapshot(FetchSnapshotRequest),
}

/// A member's epoch and log position.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct VoterEpochAndLogEnd {
    pub(super) epoch: i32,
    /// The epoch of the last record in its log, and the log end offset. The log with the larger
    /// position has all committed records of the other.
    pub(super) position: (i32, i64),
}

impl QuorumRequest {
    /// The sender's epoch and position, if the request has them.
    pub(super) fn sender_position(&self) -> Option<VoterEpochAndLogEnd> {
        match self {
            QuorumRequest::Vote(request) => {
                let position = (request.last_epoch, request.last_epoch_end_offset);
                Some(VoterEpochAndLogEnd { epoch: request.epoch, position })
            }
            QuorumRequest::Fetch(request) => {
                let position = (request.last_fetched_epoch, request.fetch_offset);
                Some(VoterEpochAndLogEnd { epoch: request.epoch, position })
            }
            QuorumRequest::BeginEpoch(_)
            | QuorumRequest::EndEpoch(_)
            | QuorumRequest::FetchSnapshot(_) => None,
        }
    }
}
