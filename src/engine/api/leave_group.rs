//! LeaveGroup (key 13, versions 0 to 5): removes one member, or from version 3 on several, also by
//! `group.instance.id`.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::{GroupCoordinators, GroupWriteFollowUp};
use crate::io::Ctx;
use crate::io::RequestToken;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::leave_group_response::MemberResponse;
use kafka_protocol::messages::{LeaveGroupRequest, LeaveGroupResponse};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

const BATCHED_MEMBERS_FROM: i16 = 3;

/// Removes members, and responds when the change is committed, if there is one.
impl GroupRequestHandler for LeaveGroupRequest {
    /// Removes the named members from their group, and responds with a result for each.
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let is_batched = header.version >= BATCHED_MEMBERS_FROM;
        let members = if is_batched {
            request.members.clone()
        } else {
            vec![MemberIdentity::default().with_member_id(request.member_id.clone())]
        };

        if request.group_id.is_empty() {
            reject(cx, token, ErrorCode::InvalidGroupId);
            return;
        }
        let found =
            groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                // A classic member of a consumer group leaves by the rules of that group.
                if shard.consumer_group(group).is_some() {
                    let named: Vec<(Arc<str>, Option<Arc<str>>)> =
                        members.iter().map(member_identity).collect();
                    shard.on_classic_leave(cx, context, group, &named, |errors| {
                        (token, build_response(is_batched, &members, errors))
                    });
                    return Some(());
                }

                shard.with_classic_group(cx, context, group, |group, at, out| {
                    let mut response = LeaveGroupResponse::default();
                    let mut departed = Vec::new();
                    for member in &members {
                        let left = group.leave(
                            &member.member_id,
                            member.group_instance_id.as_deref(),
                            out,
                        );
                        let error = left.err().unwrap_or(ErrorCode::None);
                        if error.is_none() {
                            departed.push(format_leaving_member(member));
                        }
                        if is_batched {
                            response.members.push(
                                MemberResponse::default()
                                    .with_member_id(member.member_id.clone())
                                    .with_group_instance_id(member.group_instance_id.clone())
                                    .with_error_code(error.code()),
                            );
                        } else {
                            response.error_code = error.code();
                        }
                    }

                    if !departed.is_empty() {
                        group.on_members_left(at, format!("{} left", departed.join(", ")), out);
                    }
                    out.follow_ups
                        .push(GroupWriteFollowUp::Respond { token, response: response.into() });
                })
            });

        match found {
            Ok(Some(())) => {}
            // An unknown group has no members: each gets UNKNOWN_MEMBER_ID.
            Ok(None) => {
                let errors = vec![ErrorCode::UnknownMemberId; members.len()];
                cx.respond(
                    token,
                    Response::LeaveGroup(build_response(is_batched, &members, &errors)),
                );
            }
            Err(error) => reject(cx, token, error),
        }
    }
}

fn reject(cx: &mut Ctx, token: RequestToken, error: ErrorCode) {
    cx.respond(
        token,
        Response::LeaveGroup(LeaveGroupResponse::default().with_error_code(error.code())),
    );
}

fn member_identity(member: &MemberIdentity) -> (Arc<str>, Option<Arc<str>>) {
    (Arc::from(member.member_id.as_str()), member.group_instance_id.as_deref().map(Arc::from))
}

/// The response with an error for each member.
fn build_response(
    is_batched: bool,
    members: &[MemberIdentity],
    errors: &[ErrorCode],
) -> LeaveGroupResponse {
    if !is_batched {
        return LeaveGroupResponse::default()
            .with_error_code(errors.first().map_or(0, |error| error.code()));
    }
    let members = members.iter().zip(errors).map(|(member, error)| {
        MemberResponse::default()
            .with_member_id(member.member_id.clone())
            .with_group_instance_id(member.group_instance_id.clone())
            .with_error_code(error.code())
    });
    LeaveGroupResponse::default().with_members(members.collect())
}

/// The member that leaves, with its reason if it has one.
fn format_leaving_member(member: &MemberIdentity) -> String {
    let name = match &member.group_instance_id {
        Some(instance) if member.member_id.is_empty() => instance.as_str(),
        _ => member.member_id.as_str(),
    };
    match &member.reason {
        Some(reason) if !reason.is_empty() => format!("{name} ({reason})"),
        _ => name.to_owned(),
    }
}
