//! ListGroups (key 16, versions 0 to 5): the groups that this broker coordinates. Clients ask every
//! broker.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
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
    /// Lists this broker's groups that match the filters. It fails while any coordinator loads,
    /// because the list would be incomplete.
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
            cx.respond(token, Response::ListGroups(response));
            return;
        }
        let classic = groups.shards().flat_map(GroupShard::visible_classic_groups).map(|group| {
            let protocol_type = group.protocol_type().map_or("", |kind| &**kind);
            GroupListing {
                id: group.id(),
                protocol_type,
                kind: CLASSIC,
                state: group.state().name(),
            }
        });
        let consumers = groups
            .shards()
            .flat_map(GroupShard::committed_consumer_groups)
            .map(|(id, group)| GroupListing::modern(id, CONSUMER, group.state().name()));
        let shares = groups
            .shards()
            .flat_map(GroupShard::committed_share_groups)
            .map(|(id, group)| GroupListing::modern(id, SHARE_GROUP_TYPE, group.state_name()));
        let streams = groups
            .shards()
            .flat_map(GroupShard::committed_streams_groups)
            .map(|(id, group)| GroupListing::modern(id, STREAMS_GROUP_TYPE, group.state().name()));

        response.groups = classic
            .chain(consumers)
            .chain(shares)
            .chain(streams)
            .filter(|group| allows(&request.states_filter, group.state))
            .filter(|group| allows(&request.types_filter, group.kind))
            .map(|group| group.to_wire(header.version))
            .collect();
        cx.respond(token, Response::ListGroups(response));
    }
}

/// What the response has about a group of any type.
struct GroupListing<'a> {
    id: &'a str,
    protocol_type: &'a str,
    kind: &'static str,
    state: &'static str,
}

impl<'a> GroupListing<'a> {
    /// A group that is not a classic one. Its protocol type is the name of its type.
    fn modern(id: &'a str, kind: &'static str, state: &'static str) -> GroupListing<'a> {
        GroupListing { id, protocol_type: kind, kind, state }
    }

    fn to_wire(&self, version: i16) -> ListedGroup {
        let mut listed = ListedGroup::default()
            .with_group_id(GroupId(to_str_bytes(self.id)))
            .with_protocol_type(to_str_bytes(self.protocol_type));
        if version >= 4 {
            listed.group_state = StrBytes::from_static_str(self.state);
        }
        if version >= 5 {
            listed.group_type = StrBytes::from_static_str(self.kind);
        }
        listed
    }
}

/// Whether a filter of the request lets a value pass. An empty filter allows all.
fn allows(filter: &[StrBytes], value: &str) -> bool {
    filter.is_empty() || filter.iter().any(|entry| entry.eq_ignore_ascii_case(value))
}
