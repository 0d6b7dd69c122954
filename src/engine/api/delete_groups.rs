//! DeleteGroups (key 42, versions 0 to 2, KIP-229): deletes groups without members, with their
//! offsets. The response is sent when all deletions are committed.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::io::Ctx;
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
use kafka_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, GroupId};
use kafkarium_protocol::codec::Response;
use std::collections::BTreeSet;

impl GroupRequestHandler for DeleteGroupsRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        // A group that is named twice gets one result.
        let mut unique = BTreeSet::new();
        let names: Vec<&GroupId> =
            request.groups_names.iter().filter(|id| unique.insert(*id)).collect();
        let results =
            names.iter().map(|id| DeletableGroupResult::default().with_group_id((*id).clone()));
        let response = DeleteGroupsResponse::default().with_results(results.collect());
        if response.results.is_empty() {
            cx.respond(token, Response::DeleteGroups(response));
            return;
        }

        let number = groups.shared.register_delete_groups_request(token, response);
        for (index, id) in names.into_iter().enumerate() {
            let found = groups.with_shard(cx, context, id, |shard, cx, context, group| {
                shard.delete_group(cx, context, group, (number, index));
            });
            if let Err(error) = found {
                groups.shared.finish_group_deletions(cx, vec![(number, index, error)]);
            }
        }
    }
}
