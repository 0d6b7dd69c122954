//! SyncGroup (key 14, versions 0 to 5): the group's leader sends the assignments, and every member
//! gets its own when they are committed.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::consumer::handlers::sync_error_response;
use crate::group::member::WaitingGroupRequest;
use crate::group::responses::sync_response;
use crate::group::session::SyncGroupParams;
use crate::io::Ctx;
use bytes::Bytes;
use kafka_protocol::messages::SyncGroupRequest;
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// The first version in which a member has to send the group's protocol (KIP-559).
const PROTOCOLS_FROM: i16 = 5;

/// Passes a member's SyncGroup to its group.
impl GroupRequestHandler for SyncGroupRequest {
    /// Passes a member's request for its assignment to its classic group or consumer group.
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let reject = |cx: &mut Ctx, error| {
            cx.respond(token, sync_response(header.version, error, None, None, Bytes::new()))
        };
        if request.group_id.is_empty() {
            reject(cx, ErrorCode::InvalidGroupId);
            return;
        }
        if header.version >= PROTOCOLS_FROM
            && (request.protocol_type.is_none() || request.protocol_name.is_none())
        {
            reject(cx, ErrorCode::InconsistentGroupProtocol);
            return;
        }

        let sync = SyncGroupParams {
            request: WaitingGroupRequest { token, version: header.version },
            member: Arc::from(request.member_id.as_str()),
            instance: request.group_instance_id.as_deref().map(Arc::from),
            generation: request.generation_id,
            protocol_type: request.protocol_type.as_deref().map(Arc::from),
            protocol: request.protocol_name.as_deref().map(Arc::from),
            assignment: request
                .assignments
                .iter()
                .map(|given| {
                    (Arc::from(given.member_id.as_str()), Bytes::copy_from_slice(&given.assignment))
                })
                .collect(),
        };

        let found =
            groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                if shard.consumer_group(group).is_some() {
                    if let Err(error) = shard.on_classic_sync(cx, context, group, &sync) {
                        cx.respond(token, sync_error_response(&sync, error));
                    }
                    return Some(());
                }
                shard.with_classic_group(cx, context, group, |group, at, out| {
                    group.sync(at, sync, out)
                })
            });

        match found {
            Ok(Some(())) => {}
            Ok(None) => reject(cx, ErrorCode::UnknownMemberId),
            Err(error) => reject(cx, error),
        }
    }
}
