//! Requests from a broker to the coordinators of share partitions, on other brokers and on itself
//! (Kafka's `PersisterStateManager`), and the responses to requests of other brokers.
//!
//! Invariant: a request gets one response. While a partition of `__share_group_state` has no
//! coordinator, or one that is loading, the request is repeated for some time.
//!
//! Also work that needs responses of several share coordinators: states that a group coordinator
//! creates or deletes, and requests of clients about them.

use crate::api::{share_group_offsets, share_group_state};
use crate::broker::Broker;
use crate::coordinator::CoordinatorContext;
use crate::io::Ctx;
use crate::replica::RequiredReplicaRole;
use crate::rpc::{RpcPurpose, RpcTracker};
use crate::share::leader::SharePartitionManager;
use crate::share::shard::{OutgoingShareResponse, ShareStateRequestOrigin};
use crate::share::state_client::{
    PendingShareStateOperation, PendingShareStateRequest, ShareStateCaller, ShareStateExchange,
    ShareStateOperationPurpose, ShareStateRequestBatch,
};
use crate::share::{SHARE_TOPIC, ShareCoordinators, SharePartitionKey, is_retriable};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::peer::{PeerRequest, PeerResponse};
use kafkarium_protocol::share_state::{ShareStateOperation, ShareStateRequest, ShareStateResponse};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The pause before a failed request is repeated, in milliseconds.
const RETRY_MS: u64 = 50;
/// How long a request is repeated, in milliseconds.
const RETRY_TIMEOUT_MS: u64 = 10_000;

impl Broker {
    /// Sends all requests of an operation.
    pub(crate) fn begin_share_operation(
        &mut self,
        cx: &mut Ctx,
        ShareStateRequestBatch { kind, requests }: ShareStateRequestBatch,
    ) {
        if requests.is_empty() {
            self.end_share_operation(cx, kind, Vec::new());
            return;
        }

        let operations = &mut self.share_state_client.operations;
        operations.last += 1;
        let number = operations.last;
        operations.operations.insert(
            number,
            PendingShareStateOperation {
                kind,
                responses: vec![None; requests.len()],
                left: requests.len(),
            },
        );

        for (index, request) in requests.into_iter().enumerate() {
            self.submit_share_state_request(cx, ShareStateCaller::Work(number, index), request);
        }
    }

    /// Ends an operation that has not begun, as if each request had got this error.
    pub(crate) fn fail_share_operation(
        &mut self,
        cx: &mut Ctx,
        operation: ShareStateRequestBatch,
        error: ErrorCode,
    ) {
        let fail = |request: ShareStateRequest| {
            let response = ShareStateResponse::from_error(request.api_name(), error);
            (request, response)
        };
        self.end_share_operation(
            cx,
            operation.kind,
            operation.requests.into_iter().map(fail).collect(),
        );
    }

    /// Handles the response to one of these requests.
    fn on_share_operation_response(
        &mut self,
        cx: &mut Ctx,
        number: u64,
        index: usize,
        request: ShareStateRequest,
        response: ShareStateResponse,
    ) {
        let Some(operation) = self.share_state_client.operations.operations.get_mut(&number) else {
            return;
        };
        operation.responses[index] = Some((request, response));
        operation.left -= 1;
        if operation.left == 0
            && let Some(done) = self.share_state_client.operations.operations.remove(&number)
        {
            self.end_share_operation(cx, done.kind, done.responses.into_iter().flatten().collect());
        }
    }

    /// Completes an operation whose requests all have a result: updates the share group, responds
    /// to the client, or both.
    fn end_share_operation(
        &mut self,
        cx: &mut Ctx,
        kind: ShareStateOperationPurpose,
        responses: Vec<ShareStateExchange>,
    ) {
        let error = responses.iter().map(|(_, result)| result.error).find(|error| !error.is_none());
        let error = error.unwrap_or(ErrorCode::None);

        match kind {
            ShareStateOperationPurpose::Initialize { group } => {
                let initialized = initialized_partitions(&responses);
                // If this broker is no longer the group's coordinator, the next one requests the
                // states again.
                let _ = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.on_share_states_initialized(cx, context, id, &initialized)
                });
            }
            ShareStateOperationPurpose::DeleteGroup { group, index } => {
                let found = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.finish_share_group_deletion(cx, context, id, index, error);
                });
                if let Err(error) = found {
                    self.groups.shared.finish_group_deletions(cx, vec![(index.0, index.1, error)]);
                }
            }
            ShareStateOperationPurpose::State { token, api } => {
                cx.respond(token, share_group_state::build_response(api, &responses))
            }
            ShareStateOperationPurpose::Describe { token, groups } => {
                let response = share_group_offsets::build_describe_response(&groups, &responses);
                cx.respond(token, response);
            }
            ShareStateOperationPurpose::Alter { token, group, response } => {
                let initialized = initialized_partitions(&responses);
                // A broker that is no longer the group's coordinator has nothing to update.
                let _ = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.on_share_states_initialized(cx, context, id, &initialized)
                });
                cx.respond(token, share_group_offsets::finish_alter_response(response, &responses));
            }
            ShareStateOperationPurpose::Delete { token, group, response } => {
                let has_failed = |topic: &TopicId| {
                    responses.iter().any(|(request, result)| {
                        request.partition.topic == *topic && !result.error.is_none()
                    })
                };
                let topics = responses.iter().map(|(request, _)| request.partition.topic);
                let deleted_topics: BTreeSet<TopicId> =
                    topics.filter(|topic| !has_failed(topic)).collect();
                // A broker that is no longer the group's coordinator has nothing to update.
                let _ = self.with_group_shard(cx, &group, |shard, cx, context, id| {
                    shard.on_share_states_deleted(cx, context, id, &deleted_topics)
                });
                cx.respond(
                    token,
                    share_group_offsets::finish_delete_response(response, &responses),
                );
            }
        }
    }

    /// Calls the coordinator of a group, if it is on this broker.
    fn with_group_shard<R>(
        &mut self,
        cx: &mut Ctx,
        group: &str,
        action: impl FnOnce(
            &mut crate::group::shard::GroupShard,
            &mut Ctx,
            &mut crate::coordinator::CoordinatorContext,
            &Arc<str>,
        ) -> R,
    ) -> Result<R, ErrorCode> {
        self.with_group_coordinators(cx, |groups, cx, context| {
            groups.with_shard(cx, context, group, action)
        })
    }

    /// Calls the leader of share partitions.
    pub(crate) fn with_share_partition_manager<R>(
        &mut self,
        cx: &mut Ctx,
        action: impl FnOnce(&mut SharePartitionManager, &mut Ctx, &mut CoordinatorContext) -> R,
    ) -> R {
        let mut shares = std::mem::take(&mut self.shares);
        let result =
            self.with_coordinator_context(cx, |cx, context| action(&mut shares, cx, context));
        self.shares = shares;
        result
    }

    /// Calls the coordinators of share partitions.
    pub(crate) fn with_share_coordinators<R>(
        &mut self,
        cx: &mut Ctx,
        action: impl FnOnce(&mut ShareCoordinators, &mut Ctx, &mut CoordinatorContext) -> R,
    ) -> R {
        let mut states = std::mem::take(&mut self.share_coordinators);
        let result =
            self.with_coordinator_context(cx, |cx, context| action(&mut states, cx, context));
        self.share_coordinators = states;
        result
    }

    /// Another broker sends a request to a coordinator on this one.
    pub(crate) fn on_share_state_request(
        &mut self,
        cx: &mut Ctx,
        requester: ShareStateRequestOrigin,
        request: &ShareStateRequest,
    ) {
        if request.op != ShareStateOperation::HighWatermark {
            self.with_share_coordinators(cx, |states, cx, context| {
                states.operation(cx, context, requester, request)
            });
            return;
        }

        let found = self.with_coordinator_context(cx, |_, context| {
            let role = RequiredReplicaRole::Leader;
            context
                .replicas
                .find_serving_replica(context.env, request.partition, -1, role)
                .map(|replica| replica.high_watermark)
        });
        let empty = ShareStateResponse::from_error(
            request.api_name(),
            found.err().unwrap_or(ErrorCode::None),
        );
        let response = ShareStateResponse { high_watermark: found.ok(), ..empty };
        self.share_coordinators.shared.ready.push(OutgoingShareResponse { requester, response });
    }

    /// Sends a request to the coordinator of a share partition.
    fn submit_share_state_request(
        &mut self,
        cx: &mut Ctx,
        caller: ShareStateCaller,
        request: ShareStateRequest,
    ) {
        self.share_state_client.last += 1;
        let number = self.share_state_client.last;
        let deadline = cx.now.plus_millis(RETRY_TIMEOUT_MS);
        self.share_state_client
            .pending
            .insert(number, PendingShareStateRequest { caller, request, deadline });
        self.send_pending_state_request(cx, number);
    }

    /// Sends a request to its share coordinator, or to the partition's leader for a high watermark.
    /// Without a coordinator, it asks for the internal topic, and the attempt fails.
    fn send_pending_state_request(&mut self, cx: &mut Ctx, number: u64) {
        let Some(call) = self.share_state_client.pending.get(&number) else { return };
        let request = call.request.clone();
        let key = SharePartitionKey::new(&request.group, request.partition);
        let target = match request.op {
            // Without a leader this broker answers, with an error.
            ShareStateOperation::HighWatermark => self
                .image
                .partition(request.partition)
                .and_then(|state| state.leader)
                .or(Some(self.config.broker)),
            _ => ShareCoordinators::coordinator_of(&self.image, &key.coordinator_key()),
        };

        match target {
            None => {
                let header = RequestHeader {
                    api: ApiKey::FindCoordinator,
                    version: 0,
                    correlation_id: 0,
                    client_id: None,
                    client_host: None,
                };
                self.create_internal_topic(cx, &header, SHARE_TOPIC);
                self.on_share_state_response(cx, number, None);
            }
            Some(broker) if broker == self.config.broker => {
                self.on_share_state_request(cx, ShareStateRequestOrigin::Local(number), &request);
            }
            Some(broker) => {
                let timeout_ms = self.config.cluster.peer_request_timeout_ms;
                self.rpc.send_request(
                    cx,
                    broker,
                    RpcPurpose::ShareState(number),
                    PeerRequest::ShareState(request),
                    timeout_ms,
                );
            }
        }
    }

    /// Handles another broker's response; `None` if there was none.
    pub(crate) fn on_share_state_peer_response(
        &mut self,
        cx: &mut Ctx,
        number: u64,
        response: Option<PeerResponse>,
    ) {
        let response = match response {
            Some(PeerResponse::ShareState(response)) => Some(response),
            _ => None,
        };
        self.on_share_state_response(cx, number, response);
    }

    fn on_share_state_response(
        &mut self,
        cx: &mut Ctx,
        number: u64,
        response: Option<ShareStateResponse>,
    ) {
        let Some(call) = self.share_state_client.pending.get(&number) else { return };
        let error =
            response.as_ref().map_or(ErrorCode::NetworkException, |response| response.error);
        // A partition without a leader has an unknown lag, and does not delay the offsets of the
        // others.
        let may_retry = call.request.op != ShareStateOperation::HighWatermark;
        if may_retry && is_retriable(error) && cx.now < call.deadline {
            self.share_state_client.retries.insert((cx.now.plus_millis(RETRY_MS), number));
            return;
        }

        let PendingShareStateRequest { caller, request, .. } =
            self.share_state_client.pending.remove(&number).expect("just seen");
        let response =
            response.unwrap_or_else(|| ShareStateResponse::from_error(request.api_name(), error));
        match caller {
            ShareStateCaller::Leader => self
                .with_share_partition_manager(cx, |shares, cx, context| {
                    shares.on_state_response(cx, context, &request, &response)
                }),
            ShareStateCaller::Work(work, index) => {
                self.on_share_operation_response(cx, work, index, request, response)
            }
        }
    }

    /// Ends each step of a broker: notifies the leaders of share partitions of changes, and sends
    /// requests and responses. False if there was nothing to do.
    pub(crate) fn finish_share_step(&mut self, cx: &mut Ctx) -> bool {
        let changed = self.replicas.take_changed_share_partitions();
        if !changed.is_empty() {
            self.with_share_partition_manager(cx, |shares, cx, context| {
                shares.on_replicas_changed(cx, context, &changed)
            });
        }

        let responses = std::mem::take(&mut self.share_coordinators.shared.ready);
        let requests = self.shares.take_state_requests();
        let operations = std::mem::take(&mut self.groups.shared.share_operations);
        let has_work = !(changed.is_empty()
            && responses.is_empty()
            && requests.is_empty()
            && operations.is_empty());

        for OutgoingShareResponse { requester, response } in responses {
            match requester {
                ShareStateRequestOrigin::Peer(broker, id) => {
                    RpcTracker::send_response(cx, broker, id, PeerResponse::ShareState(response))
                }
                ShareStateRequestOrigin::Local(number) => {
                    self.on_share_state_response(cx, number, Some(response))
                }
            }
        }
        for request in requests {
            self.submit_share_state_request(cx, ShareStateCaller::Leader, request);
        }
        for (operation, result) in operations {
            match result {
                Ok(()) => self.begin_share_operation(cx, operation),
                Err(error) => self.fail_share_operation(cx, operation, error),
            }
        }
        has_work
    }

    /// Handles expired timers.
    pub(crate) fn run_share_timers(&mut self, cx: &mut Ctx) {
        if self.shares.next_wake().is_some_and(|wake| wake.at <= cx.now) {
            self.with_share_partition_manager(cx, |shares, cx, context| {
                shares.on_wake(cx, context)
            });
        }
        while let Some(&(at, number)) = self.share_state_client.retries.first() {
            if at > cx.now {
                break;
            }
            self.share_state_client.retries.pop_first();
            self.send_pending_state_request(cx, number);
        }
    }
}

/// The partitions that have a state now.
fn initialized_partitions(responses: &[ShareStateExchange]) -> Vec<PartitionId> {
    responses
        .iter()
        .filter(|(_, response)| response.error.is_none())
        .map(|(request, _)| request.partition)
        .collect()
}
