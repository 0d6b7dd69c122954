//! Work that needs responses of several share coordinators: states that a group coordinator creates or deletes, and
//! requests of clients about them.

use crate::api::share_group_offsets::{self, GroupToDescribe};
use crate::api::share_group_state;
use crate::broker::Broker;
use crate::io::{Ctx, RequestToken};
use kafka_protocol::messages::{AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponse};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::share_state::{ShareStateRequest, ShareStateResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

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
struct PendingOperation {
    kind: ShareOperationKind,
    responses: Vec<Option<RequestAndResponse>>,
    left: usize,
}

/// All operations on share states that are in progress.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingOperations {
    operations: BTreeMap<u64, PendingOperation>,
    last: u64,
}

impl Broker {
    /// Sends all requests of an operation.
    pub(crate) fn begin_share_operation(&mut self, cx: &mut Ctx, ShareOperation { kind, requests }: ShareOperation) {
        if requests.is_empty() {
            return self.end_share_operation(cx, kind, Vec::new());
        }
        let operations = &mut self.share_calls.works;
        operations.last += 1;
        let number = operations.last;
        operations
            .operations
            .insert(number, PendingOperation { kind, responses: vec![None; requests.len()], left: requests.len() });
        for (index, request) in requests.into_iter().enumerate() {
            self.request_share_state(cx, ShareStateCaller::Work(number, index), request);
        }
    }

    /// Ends an operation that has not begun, as if each request had got this error.
    pub(crate) fn fail_share_operation(&mut self, cx: &mut Ctx, operation: ShareOperation, error: ErrorCode) {
        let fail = |request: ShareStateRequest| {
            let response = ShareStateResponse::from_error(request.api_name(), error);
            (request, response)
        };
        self.end_share_operation(cx, operation.kind, operation.requests.into_iter().map(fail).collect());
    }

    /// Handles the response to one of these requests.
    pub(super) fn on_share_operation_response(
        &mut self,
        cx: &mut Ctx,
        number: u64,
        index: usize,
        request: ShareStateRequest,
        response: ShareStateResponse,
    ) {
        let Some(operation) = self.share_calls.works.operations.get_mut(&number) else { return };
        operation.responses[index] = Some((request, response));
        operation.left -= 1;
        if operation.left == 0
            && let Some(done) = self.share_calls.works.operations.remove(&number)
        {
            self.end_share_operation(cx, done.kind, done.responses.into_iter().flatten().collect());
        }
    }

    fn end_share_operation(&mut self, cx: &mut Ctx, kind: ShareOperationKind, responses: Vec<RequestAndResponse>) {
        let error = responses.iter().map(|(_, result)| result.error).find(|error| !error.is_none());
        let error = error.unwrap_or(ErrorCode::None);
        match kind {
            ShareOperationKind::Initialize { group } => {
                let initialized = initialized_partitions(&responses);
                // Another coordinator finds out by itself.
                let _ = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.on_states_initialized(cx, context, id, &initialized)
                });
            }
            ShareOperationKind::DeleteGroup { group, index } => {
                let found = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.finish_share_deletion(cx, context, id, index, error);
                });
                if let Err(error) = found {
                    self.groups.shared.finish_deletions(cx, vec![(index.0, index.1, error)]);
                }
            }
            ShareOperationKind::State { token, api } => {
                cx.respond(token, share_group_state::build_response(api, &responses))
            }
            ShareOperationKind::Describe { token, version, groups } => {
                let response = share_group_offsets::describe_response(self, version, &groups, &responses);
                cx.respond(token, response);
            }
            ShareOperationKind::Alter { token, group, response } => {
                let initialized = initialized_partitions(&responses);
                // Another coordinator finds out by itself.
                let _ = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.on_states_initialized(cx, context, id, &initialized)
                });
                cx.respond(token, share_group_offsets::alter_response(response, &responses));
            }
            ShareOperationKind::Delete { token, group, response } => {
                let is_left = |topic: &TopicId| {
                    responses
                        .iter()
                        .any(|(request, result)| request.partition.topic == *topic && !result.error.is_none())
                };
                let topics = responses.iter().map(|(request, _)| request.partition.topic);
                let ended: BTreeSet<TopicId> = topics.filter(|topic| !is_left(topic)).collect();
                // Another coordinator finds out by itself.
                let _ = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.on_states_deleted(cx, context, id, &ended)
                });
                cx.respond(token, share_group_offsets::delete_response(response, &responses));
            }
        }
    }

    /// Calls the coordinator of a group, if it is on this broker.
    fn with_group_shard<R>(
        &mut self,
        cx: &mut Ctx,
        group: &str,
        act: impl FnOnce(
            &mut crate::group::shard::GroupShard,
            &mut Ctx,
            &mut crate::coordinator::CoordinatorContext,
            &Arc<str>,
        ) -> R,
    ) -> Result<R, ErrorCode> {
        self.with_groups(cx, |groups, cx, context| groups.with_shard(cx, context, group, act))
    }
}

/// The partitions that have a state now.
fn initialized_partitions(responses: &[RequestAndResponse]) -> Vec<PartitionId> {
    responses.iter().filter(|(_, response)| response.error.is_none()).map(|(request, _)| request.partition).collect()
}
