//! The pending requests from a broker to the coordinators of share partitions, and the operations
//! that wait for several of them. `state_operations.rs` sends the requests.

use crate::io::RequestToken;
use kafka_protocol::messages as m;
use kafka_protocol::messages::{AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponse};
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::share_state::{ShareStateRequest, ShareStateResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Clone)]
pub(crate) struct PendingShareStateRequest {
    pub(super) caller: ShareStateCaller,
    pub(super) request: ShareStateRequest,
    pub(super) deadline: Instant,
}

/// All requests without a final response.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShareStateClient {
    pub(super) pending: BTreeMap<u64, PendingShareStateRequest>,
    pub(super) last: u64,
    pub(super) retries: BTreeSet<(Instant, u64)>,
    pub(super) operations: PendingShareStateOperations,
}

impl ShareStateClient {
    /// When the next request is repeated.
    pub(crate) fn next_wake(&self) -> Option<Wake> {
        self.retries
            .first()
            .map(|(at, _)| Wake { at: *at, reason: "a share coordinator is asked again" })
    }
}

/// The part of this broker that waits for the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShareStateCaller {
    /// The leader of the partition.
    Leader,
    /// An operation on share states, and the request's index in it.
    Work(u64, usize),
}

#[derive(Debug, Clone, PartialEq)]
pub enum ShareStateOperationPurpose {
    /// A group's partitions get a state.
    Initialize { group: Arc<str> },
    /// DeleteGroups: the request, and the group's index in it.
    DeleteGroup { group: Arc<str>, index: (u64, usize) },
    /// A request of the APIs between brokers.
    State { token: RequestToken, api: ApiKey },
    /// DescribeShareGroupOffsets.
    Describe { token: RequestToken, groups: Vec<DescribeShareOffsetsGroup> },
    /// AlterShareGroupOffsets, with the response for success.
    Alter { token: RequestToken, group: Arc<str>, response: AlterShareGroupOffsetsResponse },
    /// DeleteShareGroupOffsets, with the response for success.
    Delete { token: RequestToken, group: Arc<str>, response: DeleteShareGroupOffsetsResponse },
}

/// An operation that needs responses of several share coordinators, with its requests.
#[derive(Debug, Clone, PartialEq)]
pub struct ShareStateRequestBatch {
    pub kind: ShareStateOperationPurpose,
    pub requests: Vec<ShareStateRequest>,
}

/// A request with its response.
pub(crate) type ShareStateExchange = (ShareStateRequest, ShareStateResponse);

#[derive(Debug, Clone)]
pub(crate) struct PendingShareStateOperation {
    pub(super) kind: ShareStateOperationPurpose,
    pub(super) responses: Vec<Option<ShareStateExchange>>,
    pub(super) left: usize,
}

/// All operations on share states that are in progress.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingShareStateOperations {
    pub(super) operations: BTreeMap<u64, PendingShareStateOperation>,
    pub(super) last: u64,
}

/// A group in a DescribeShareGroupOffsets request.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeShareOffsetsGroup {
    pub(crate) id: m::GroupId,
    pub(crate) error: ErrorCode,
    /// Its partitions, by the names of their topics.
    pub(crate) partitions: Vec<(Arc<str>, i32, Result<PartitionId, ErrorCode>)>,
}
