//! Heartbeat (key 12, versions 0 to 4): the response tells a member whether it has to join again.
//!
//! It waits until the coordinator's earlier records are committed, because Kafka runs it as a write
//! (`CoordinatorRuntime`). So a coordinator that is cut off from its followers returns
//! COORDINATOR_NOT_AVAILABLE, and its members look for another one.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::outcome::{GroupOperationResult, GroupWriteFollowUp};
use crate::io::{Ctx, RequestToken};
use kafka_protocol::messages::{HeartbeatRequest, HeartbeatResponse};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

impl GroupRequestHandler for HeartbeatRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let error = match handle_heartbeat(groups, cx, context, token, request) {
            Ok(()) => return,
            // The member's session restarts when the coordinator has loaded. Some clients would
            // take the error for the session's end (`GroupCoordinatorService.heartbeat`).
            Err(ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
            Err(error) => error,
        };
        cx.respond(
            token,
            Response::Heartbeat(HeartbeatResponse::default().with_error_code(error.code())),
        );
    }
}

/// Renews the member's session and responds, or returns the error for the response.
fn handle_heartbeat(
    groups: &mut GroupCoordinators,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    token: RequestToken,
    request: &HeartbeatRequest,
) -> Result<(), ErrorCode> {
    if request.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let member: Arc<str> = Arc::from(request.member_id.as_str());
    let instance = request.group_instance_id.as_deref();

    groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
        let result = if shard.consumer_group(group).is_some() {
            Some(shard.on_classic_heartbeat(cx, group, &member, instance, request.generation_id))
        } else {
            shard.with_classic_group(cx, context, group, |group, at, _| {
                group.heartbeat(at, &member, instance, request.generation_id)
            })
        };
        let status = match result.ok_or(ErrorCode::UnknownMemberId)? {
            Ok(()) => ErrorCode::None,
            Err(ErrorCode::RebalanceInProgress) => ErrorCode::RebalanceInProgress,
            Err(error) => return Err(error),
        };

        let response = HeartbeatResponse::default().with_error_code(status.code()).into();
        let follow_ups = vec![GroupWriteFollowUp::Respond { token, response }];
        let outcome = GroupOperationResult {
            follow_ups,
            waits_for_earlier: true,
            ..GroupOperationResult::default()
        };
        shard.apply_operation_result(cx, context, outcome);
        Ok(())
    })?
}
