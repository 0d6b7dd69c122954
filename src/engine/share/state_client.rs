//! The pending requests from a broker to the coordinators of share partitions, and the operations that wait for several
//! of them. `state_operations.rs` sends the requests.

use crate::io::{RequestToken, Wake};
use crate::time::Instant;
use kafka_protocol::messages as m;
use kafka_protocol::messages::{AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponse};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::share_state::{ShareStateRequest, ShareStateResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Clone)]
pub(crate) struct PendingStateRequest {
    pub(super) caller: ShareStateCaller,
    pub(super) request: ShareStateRequest,
    pub(super) deadline: Instant,
}

/// All requests without a final response.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShareStateClient {
    pub(super) calls: BTreeMap<u64, PendingStateRequest>,
    pub(super) last: u64,
    pub(super) retries: BTreeSet<(Instant, u64)>,
    pub(super) works: PendingOperations,
}

impl ShareStateClient {
    /// When the next request is repeated.
    pub fn next_wake(&self) -> Option<Wake> {
        self.retries.first().map(|(at, _)| Wake { at: *at, reason: "a share coordinator is asked again" })
    }
}

/// The part of this broker that waits for the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShareStateCaller {
    /// The leader of the partition.
    Leader,
    /// A piece of share work, and the index in it.
    Work(u64, usize),
}

#[derive(Debug, Clone, PartialEq)]
pub enum ShareOperationKind {
    /// A group's partitions get a state.
    Initialize { group: Arc<str> },
    /// DeleteGroups: the request, and the group's index in it.
    DeleteGroup { group: Arc<str>, index: (u64, usize) },
    /// A request of the APIs between brokers.
    State { token: RequestToken, api: ApiKey },
    /// DescribeShareGroupOffsets.
    Describe { token: RequestToken, version: i16, groups: Vec<GroupToDescribe> },
    /// AlterShareGroupOffsets, with the response for success.
    Alter { token: RequestToken, group: Arc<str>, response: AlterShareGroupOffsetsResponse },
    /// DeleteShareGroupOffsets, with the response for success.
    Delete { token: RequestToken, group: Arc<str>, response: DeleteShareGroupOffsetsResponse },
}

/// An operation that needs responses of several share coordinators, with its requests.
#[derive(Debug, Clone, PartialEq)]
pub struct ShareOperation {
    pub kind: ShareOperationKind,
    pub requests: Vec<ShareStateRequest>,
}

/// A request with its response.
pub type RequestAndResponse = (ShareStateRequest, ShareStateResponse);

#[derive(Debug, Clone)]
pub(crate) struct PendingOperation {
    pub(super) kind: ShareOperationKind,
    pub(super) responses: Vec<Option<RequestAndResponse>>,
    pub(super) left: usize,
}

/// All operations on share states that are in progress.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingOperations {
    pub(super) operations: BTreeMap<u64, PendingOperation>,
    pub(super) last: u64,
}

/// A group in a DescribeShareGroupOffsets request.
#[derive(Debug, Clone, PartialEq)]
pub struct GroupToDescribe {
    pub(crate) id: m::GroupId,
    pub(crate) error: ErrorCode,
    /// Its partitions, by the names of their topics.
    pub(crate) partitions: Vec<(Arc<str>, i32, Result<PartitionId, ErrorCode>)>,
}
