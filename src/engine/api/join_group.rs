//! JoinGroup (key 11, versions 0 to 9). The response is sent when the new generation starts.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::member::{JoinGroupParams, WaitingGroupRequest};
use crate::group::responses::{client_host, join_error_response};
use crate::io::Ctx;
use bytes::Bytes;
use kafka_protocol::messages::JoinGroupRequest;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// Passes a client's JoinGroup to its group.
impl GroupRequestHandler for JoinGroupRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let origin = WaitingGroupRequest { token, version: header.version };
        let member = request.member_id.as_str();
        let outcome = validate_request(context, header, request).and_then(|()| {
            let join = parse_join(cx, origin, header, request);
            groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                shard.join(cx, context, group, join)
            })
        });
        if let Err(error) = outcome {
            cx.respond(token, join_error_response(origin, member, error));
        }
    }
}

/// The maximum length of a name. A new member's id adds a dash and a UUID, and has to fit into the
/// group's records.
const MAX_ID_PREFIX_BYTES: usize = i16::MAX as usize - 37;

/// The first part of a new member's id.
fn member_id_prefix<'a>(header: &'a RequestHeader, request: &'a JoinGroupRequest) -> &'a str {
    request.group_instance_id.as_deref().or(header.client_id.as_deref()).unwrap_or_default()
}

fn validate_request(
    context: &CoordinatorContext,
    header: &RequestHeader,
    request: &JoinGroupRequest,
) -> Result<(), ErrorCode> {
    if request.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    if member_id_prefix(header, request).len() > MAX_ID_PREFIX_BYTES {
        return Err(ErrorCode::InvalidRequest);
    }
    let config = context.env.config;
    let allowed = config.group_min_session_timeout_ms..=config.group_max_session_timeout_ms;
    match u64::try_from(request.session_timeout_ms) {
        Ok(session_ms) if allowed.contains(&session_ms) => Ok(()),
        _ => Err(ErrorCode::InvalidSessionTimeout),
    }
}

fn parse_join(
    cx: &mut Ctx,
    origin: WaitingGroupRequest,
    header: &RequestHeader,
    request: &JoinGroupRequest,
) -> JoinGroupParams {
    let session_timeout_ms = u64::try_from(request.session_timeout_ms).unwrap_or(0);
    let client_id = header.client_id.as_deref().unwrap_or_default();
    let instance: Option<Arc<str>> = request.group_instance_id.as_deref().map(Arc::from);

    JoinGroupParams {
        request: origin,
        member: Arc::from(request.member_id.as_str()),
        new_member: Arc::from(format!("{}-{}", member_id_prefix(header, request), cx.rng.uuid())),
        client_id: Arc::from(client_id),
        client_host: client_host(header),
        session_timeout_ms,
        // Before version 1, the session timeout is the rebalance timeout too.
        rebalance_timeout_ms: match header.version {
            0 => session_timeout_ms,
            _ => u64::try_from(request.rebalance_timeout_ms).unwrap_or(session_timeout_ms),
        },
        protocol_type: Arc::from(request.protocol_type.as_str()),
        // Copied, because a reference would keep the request's frame for the life of the member.
        protocols: request
            .protocols
            .iter()
            .map(|protocol| {
                (Arc::from(protocol.name.as_str()), Bytes::copy_from_slice(&protocol.metadata))
            })
            .collect(),
        reason: request.reason.as_deref().map(Arc::from),
        instance,
    }
}
