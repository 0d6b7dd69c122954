//! ShareGroupDescribe (key 77, version 1, KIP-932): the committed state, epochs and members of a
//! share group. Groups of other types are not found.

use crate::api::{GroupRequestHandler, RequestContext, visible};
use crate::controller::image::MetadataImage;
use crate::coordinator::CoordinatorContext;
use crate::group::share::assignor;
use crate::group::share::image::ShareGroupImage;
use crate::group::share::record::ShareMember;
use crate::group::{GroupCoordinators, ModernGroupKind};
use crate::io::Ctx;
use kafka_protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{ShareGroupDescribeRequest, ShareGroupDescribeResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::BTreeSet;
use std::sync::Arc;

impl GroupRequestHandler for ShareGroupDescribeRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        // Each group once: a response may be thousands of times as large as the request.
        let mut unique = BTreeSet::new();
        let described =
            request.group_ids.iter().filter(|id| unique.insert(id.as_str())).map(|id| {
                let mut described = match groups.group_for_read(context, ModernGroupKind::Share, id)
                {
                    Ok(group) => describe_group(context.env.image, &group.share),
                    Err((error, message)) => group_error_entry(error, message),
                };
                described.authorized_operations = visible::group_authorized_operations(
                    request.include_authorized_operations,
                    described.error_code,
                );
                described.with_group_id(id.clone())
            });

        let response = ShareGroupDescribeResponse::default().with_groups(described.collect());
        cx.respond(token, response);
    }
}

fn group_error_entry(error: ErrorCode, message: Option<String>) -> DescribedGroup {
    DescribedGroup::default()
        .with_error_code(error.code())
        .with_error_message(message.map(StrBytes::from_string))
}

fn describe_group(metadata: &MetadataImage, group: &ShareGroupImage) -> DescribedGroup {
    DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state_name()))
        .with_group_epoch(group.epoch())
        .with_assignment_epoch(group.target_epoch())
        .with_assignor_name(StrBytes::from_static_str(assignor::ASSIGNOR_NAME))
        .with_members(
            group
                .members()
                .map(|(id, member)| describe_member(metadata, group, id, member))
                .collect(),
        )
}

fn describe_member(
    metadata: &MetadataImage,
    group: &ShareGroupImage,
    id: &Arc<str>,
    member: &ShareMember,
) -> Member {
    let current = group.current_assignment(id);
    let topics = current.assigned.iter().filter_map(|(id, numbers)| {
        let topic = metadata.topics.get(id)?;
        Some(
            TopicPartitions::default()
                .with_topic_id(id.0)
                .with_topic_name(TopicName(to_str_bytes(&topic.name)))
                .with_partitions(numbers.iter().copied().collect()),
        )
    });

    Member::default()
        .with_member_id(to_str_bytes(id))
        .with_rack_id(member.rack.as_deref().map(to_str_bytes))
        .with_member_epoch(current.epoch)
        .with_client_id(to_str_bytes(&member.client_id))
        .with_client_host(to_str_bytes(&member.client_host))
        .with_subscribed_topic_names(
            member.topics.iter().map(|name| TopicName(to_str_bytes(name))).collect(),
        )
        .with_assignment(Assignment::default().with_topic_partitions(topics.collect()))
}
