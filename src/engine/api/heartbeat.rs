//! Heartbeat (key 12, versions 0 to 4): the response tells a member whether it has to join again.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::io::Ctx;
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
        let error = match handle_heartbeat(groups, cx, context, request) {
            // The member's session restarts when the coordinator has loaded. Some clients would take the error for the
            // session's end (`GroupCoordinatorService.heartbeat`).
            Ok(()) | Err(ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
            Err(error) => error,
        };
        cx.respond(token, Response::Heartbeat(HeartbeatResponse::default().with_error_code(error.code())));
    }
}

fn handle_heartbeat(
    groups: &mut GroupCoordinators,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    request: &HeartbeatRequest,
) -> Result<(), ErrorCode> {
    if request.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let member: Arc<str> = Arc::from(request.member_id.as_str());
    let instance = request.group_instance_id.as_deref();
    let found = groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
        if shard.consumer_group(group).is_some() {
            return Some(shard.on_classic_heartbeat(cx, group, &member, instance, request.generation_id));
        }
        shard.with_classic_group(cx, context, group, |group, at, _| {
            group.heartbeat(at, &member, instance, request.generation_id)
        })
    })?;
    found.unwrap_or(Err(ErrorCode::UnknownMemberId))
}
