//! ConsumerGroupDescribe (key 69, versions 0 and 1, KIP-848): the committed state, epochs and
//! members of a consumer group. Classic groups are not found.

use crate::api::{GroupRequestHandler, RequestContext, visible};
use crate::controller::image::MetadataImage;
use crate::coordinator::CoordinatorContext;
use crate::group::consumer::image::ConsumerGroupImage;
use crate::group::consumer::record::{ConsumerGroupMember, PartitionSet};
use crate::group::consumer::update::select_assignor;
use crate::group::{GroupCoordinators, ModernGroupKind};
use crate::io::Ctx;
use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The first version with a member's protocol.
const MEMBER_TYPE_FROM: i16 = 1;

impl GroupRequestHandler for ConsumerGroupDescribeRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, ref header, .. }: &RequestContext,
        request: &Self,
    ) {
        // Returns each group once, because a response may be thousands of times as large as the
        // request.
        let mut unique = BTreeSet::new();
        let described =
            request.group_ids.iter().filter(|id| unique.insert(id.as_str())).map(|id| {
                let mut described =
                    match groups.group_for_read(context, ModernGroupKind::Consumer, id) {
                        Ok(group) => describe_group(context, &group.consumer, header.version),
                        Err((error, message)) => group_error_entry(error, message),
                    };
                described.authorized_operations = visible::group_authorized_operations(
                    request.include_authorized_operations,
                    described.error_code,
                );
                described.with_group_id(id.clone())
            });

        let response = ConsumerGroupDescribeResponse::default().with_groups(described.collect());
        cx.respond(token, Response::ConsumerGroupDescribe(response));
    }
}

fn group_error_entry(error: ErrorCode, message: Option<String>) -> DescribedGroup {
    DescribedGroup::default()
        .with_error_code(error.code())
        .with_error_message(message.map(StrBytes::from_string))
}

fn describe_group(
    context: &CoordinatorContext,
    group: &ConsumerGroupImage,
    version: i16,
) -> DescribedGroup {
    let members = group
        .members()
        .map(|(id, member)| describe_member(context.env.image, group, id, member, version));
    DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state().name()))
        .with_group_epoch(group.epoch())
        .with_assignment_epoch(group.target_epoch())
        .with_assignor_name(StrBytes::from_static_str(
            select_assignor(group, context.env.config).name(),
        ))
        .with_members(members.collect())
}

fn describe_member(
    metadata: &MetadataImage,
    group: &ConsumerGroupImage,
    id: &Arc<str>,
    member: &ConsumerGroupMember,
    version: i16,
) -> Member {
    let nullable = |value: &Option<Arc<str>>| value.as_deref().map(to_str_bytes);
    let described = Member::default()
        .with_member_id(to_str_bytes(id))
        .with_instance_id(nullable(&member.instance))
        .with_rack_id(nullable(&member.rack))
        .with_member_epoch(group.member_epoch(id))
        .with_client_id(to_str_bytes(&member.client_id))
        .with_client_host(to_str_bytes(&member.client_host))
        .with_subscribed_topic_names(
            member.topics.iter().map(|name| TopicName(to_str_bytes(name))).collect(),
        )
        // Empty and not null if there is none, as in Kafka.
        .with_subscribed_topic_regex(Some(nullable(&member.regex).unwrap_or_default()))
        .with_assignment(describe_assignment(metadata, &group.current_assignment(id).assigned))
        .with_target_assignment(describe_assignment(metadata, &group.target_assignment(id)));

    if version < MEMBER_TYPE_FROM {
        return described;
    }
    described.with_member_type(i8::from(member.classic.is_none()))
}

/// Partitions of topics that still exist.
fn describe_assignment(metadata: &MetadataImage, partitions: &PartitionSet) -> Assignment {
    let topics = partitions.iter().filter_map(|(id, numbers)| {
        let topic = metadata.topics.get(id)?;
        Some(
            TopicPartitions::default()
                .with_topic_id(id.0)
                .with_topic_name(TopicName(to_str_bytes(&topic.name)))
                .with_partitions(numbers.iter().copied().collect()),
        )
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
