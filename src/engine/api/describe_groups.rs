//! DescribeGroups (key 15, versions 0 to 6): the state and members of a group. Subscriptions are
//! returned only for a stable group. A member keeps its assignment during a rebalance
//! (`ClassicGroupMember.describeNoMetadata`).

use crate::api::{GroupRequestHandler, RequestContext, visible};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::classic::ClassicGroup;
use crate::group::member::ClassicGroupMember;
use crate::group::state::ClassicGroupState;
use crate::io::Ctx;
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use kafka_protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The state of a group that does not exist.
const DEAD: &str = "Dead";
/// From here on such a group is an error (KIP-1043).
const NOT_FOUND_FROM: i16 = 6;

impl GroupRequestHandler for DescribeGroupsRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        // Each group once: a response may be thousands of times as large as the request.
        let mut unique = BTreeSet::new();
        let described = request.groups.iter().filter(|id| unique.insert(id.as_str())).map(|id| {
            let mut described = match groups.shard_for_key(context, id) {
                Err(error) => group_error_entry(error),
                Ok(shard) => match shard.visible_classic_group(id) {
                    Some(group) => describe_group(group, header.version),
                    None if shard.has_non_classic_group(id) => {
                        dead_group_entry(id, "is not a classic group", header.version)
                    }
                    None => dead_group_entry(id, "not found", header.version),
                },
            };
            described.authorized_operations = visible::group_authorized_operations(
                request.include_authorized_operations,
                described.error_code,
            );
            described.with_group_id(id.clone())
        });

        let response = DescribeGroupsResponse::default().with_groups(described.collect());
        cx.respond(token, Response::DescribeGroups(response));
    }
}

fn group_error_entry(error: ErrorCode) -> DescribedGroup {
    DescribedGroup::default().with_error_code(error.code())
}

fn dead_group_entry(id: &GroupId, reason: &str, version: i16) -> DescribedGroup {
    let dead = DescribedGroup::default().with_group_state(StrBytes::from_static_str(DEAD));
    if version < NOT_FOUND_FROM {
        return dead;
    }
    let message = format!("Group {} {reason}.", id.as_str());
    dead.with_error_code(ErrorCode::GroupIdNotFound.code())
        .with_error_message(Some(StrBytes::from_string(message)))
}

fn describe_group(group: &ClassicGroup, version: i16) -> DescribedGroup {
    let text_or_empty = |value: Option<&std::sync::Arc<str>>| {
        value.map(|value| to_str_bytes(value)).unwrap_or_default()
    };
    let is_stable = group.state() == ClassicGroupState::Stable;
    let protocol = if is_stable { group.protocol() } else { None };
    let members = group.members().map(|member| describe_member(member, protocol, version));

    DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state().name()))
        .with_protocol_type(text_or_empty(group.protocol_type()))
        .with_protocol_data(text_or_empty(protocol))
        .with_members(members.collect())
}

/// Describes a member, with its subscription if the group has settled on a `protocol`.
fn describe_member(
    member: &ClassicGroupMember,
    protocol: Option<&Arc<str>>,
    version: i16,
) -> DescribedGroupMember {
    let mut described = DescribedGroupMember::default()
        .with_member_id(to_str_bytes(&member.id))
        .with_client_id(to_str_bytes(&member.client_id))
        .with_client_host(to_str_bytes(&member.client_host))
        .with_member_assignment(member.assignment.clone());
    if version >= 4 {
        described.group_instance_id = member.instance.as_deref().map(to_str_bytes);
    }
    if let Some(protocol) = protocol {
        described.member_metadata = member.protocol_metadata(protocol);
    }
    described
}
