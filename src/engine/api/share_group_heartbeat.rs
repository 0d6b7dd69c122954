//! ShareGroupHeartbeat (key 76, version 1, KIP-932): a member of a share group joins, sends
//! heartbeats, gets its partitions, and leaves. Clients choose their member ids.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::controller::features::SHARE_VERSION;
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::consumer::heartbeat::LEAVE_EPOCH;
use crate::group::consumer::update::GroupCoordinatorError;
use crate::group::responses::client_host;
use crate::group::share::handlers::heartbeat_error_response;
use crate::group::share::update::ShareHeartbeat;
use crate::io::Ctx;
use kafka_protocol::messages::ShareGroupHeartbeatRequest;
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// Passes a member's heartbeat to its group.
impl GroupRequestHandler for ShareGroupHeartbeatRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let api_error = match context.env.image.feature_level(SHARE_VERSION) {
            ..1 => Some(GroupCoordinatorError::new(ErrorCode::UnsupportedVersion, "")),
            _ => validate_request(request).err(),
        };
        if let Some(api_error) = api_error {
            cx.respond(token, heartbeat_error_response(&api_error));
            return;
        }

        let topics = request.subscribed_topic_names.as_ref();
        let heartbeat = ShareHeartbeat {
            member: Arc::from(request.member_id.as_str()),
            epoch: request.member_epoch,
            rack: request.rack_id.as_deref().map(Arc::from),
            topics: topics.map(|names| names.iter().map(|name| Arc::from(name.as_str())).collect()),
            client_id: Arc::from(header.client_id.as_deref().unwrap_or_default()),
            client_host: client_host(header),
        };

        let found =
            groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                shard.handle_share_heartbeat(cx, context, group, &heartbeat, token);
            });
        if let Err(error) = found {
            cx.respond(token, heartbeat_error_response(&GroupCoordinatorError::new(error, "")));
        }
    }
}

/// Checks that do not depend on the group
/// (`GroupCoordinatorService.throwIfShareGroupHeartbeatRequestIsInvalid`).
fn validate_request(request: &ShareGroupHeartbeatRequest) -> Result<(), GroupCoordinatorError> {
    let invalid =
        |message: &str| Err(GroupCoordinatorError::new(ErrorCode::InvalidRequest, message));
    if request.group_id.trim().is_empty() {
        return invalid("GroupId can't be empty.");
    }
    if request.member_id.trim().is_empty() {
        return invalid("MemberId can't be empty.");
    }
    if request.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) {
        return invalid("RackId can't be empty.");
    }

    match request.member_epoch {
        0 if request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty) => {
            invalid("SubscribedTopicNames must be set in first request.")
        }
        epoch if epoch < LEAVE_EPOCH => invalid("MemberEpoch is invalid."),
        _ => Ok(()),
    }
}
