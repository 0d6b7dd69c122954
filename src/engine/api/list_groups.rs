//! ListGroups (key 16, versions 0 to 5): the groups that this broker coordinates. Clients ask every
//! broker.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::classic::ClassicGroup;
use crate::group::shard::GroupShard;
use crate::io::Ctx;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::{GroupId, ListGroupsRequest, ListGroupsResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::groups::{SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;

/// The type of groups of the classic protocol.
const CLASSIC: &str = "classic";
/// The group type of the consumer protocol (KIP-848), and the protocol type of consumers.
const CONSUMER: &str = "consumer";

impl GroupRequestHandler for ListGroupsRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        _context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        let mut response = ListGroupsResponse::default();
        if !groups.shards().all(GroupShard::is_active) {
            response.error_code = ErrorCode::CoordinatorLoadInProgress.code();
            return cx.respond(token, Response::ListGroups(response));
        }
        let allows = |filter: &[StrBytes], value: &str| {
            filter.is_empty() || filter.iter().any(|entry| entry.eq_ignore_ascii_case(value))
        };
        let matches_filters = |group: &&ClassicGroup| {
            allows(&request.states_filter, group.state().name())
                && allows(&request.types_filter, CLASSIC)
        };
        let listed = |group: &ClassicGroup| {
            let kind = group.protocol_type().map(|kind| to_str_bytes(kind)).unwrap_or_default();
            let mut listed = ListedGroup::default()
                .with_group_id(GroupId(to_str_bytes(group.id())))
                .with_protocol_type(kind);
            if header.version >= 4 {
                listed.group_state = StrBytes::from_static_str(group.state().name());
            }
            if header.version >= 5 {
                listed.group_type = StrBytes::from_static_str(CLASSIC);
            }
            listed
        };
        response.groups = groups
            .shards()
            .flat_map(GroupShard::classic_groups)
            .filter(matches_filters)
            .map(listed)
            .collect();
        let consumers =
            groups.shards().flat_map(GroupShard::committed_consumer_groups).filter(|(_, group)| {
                allows(&request.states_filter, group.state().name())
                    && allows(&request.types_filter, CONSUMER)
            });
        let newer = |id: &str, kind: &'static str, state: &'static str| {
            let mut listed = ListedGroup::default()
                .with_group_id(GroupId(to_str_bytes(id)))
                .with_protocol_type(StrBytes::from_static_str(kind));
            if header.version >= 4 {
                listed.group_state = StrBytes::from_static_str(state);
            }
            if header.version >= 5 {
                listed.group_type = StrBytes::from_static_str(kind);
            }
            listed
        };
        response
            .groups
            .extend(consumers.map(|(id, group)| newer(id, CONSUMER, group.state().name())));
        let shares =
            groups.shards().flat_map(GroupShard::committed_share_groups).filter(|(_, group)| {
                allows(&request.states_filter, group.state_name())
                    && allows(&request.types_filter, SHARE_GROUP_TYPE)
            });
        response
            .groups
            .extend(shares.map(|(id, group)| newer(id, SHARE_GROUP_TYPE, group.state_name())));
        let streams =
            groups.shards().flat_map(GroupShard::committed_streams_groups).filter(|(_, group)| {
                allows(&request.states_filter, group.state().name())
                    && allows(&request.types_filter, STREAMS_GROUP_TYPE)
            });
        response
            .groups
            .extend(streams.map(|(id, group)| newer(id, STREAMS_GROUP_TYPE, group.state().name())));
        cx.respond(token, Response::ListGroups(response));
    }
}
