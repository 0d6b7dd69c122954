//! StreamsGroupDescribe (key 89, version 0, KIP-1071): the committed state, epochs, topology and
//! members of a Streams group, with their tasks.

use crate::api::{GroupRequestHandler, RequestContext, visible};
use crate::coordinator::CoordinatorContext;
use crate::group::streams::image::StreamsGroupImage;
use crate::group::streams::record::{StreamsMember, SubtopologyTasks, TasksByRole};
use crate::group::streams::topics::{ConfiguredTopology, resolve_topology};
use crate::group::{GroupCoordinators, ModernGroupKind};
use crate::io::Ctx;
use kafka_protocol::messages::streams_group_describe_response::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TopicInfo,
    Topology,
};
use kafka_protocol::messages::streams_group_heartbeat_request as requested;
use kafka_protocol::messages::{StreamsGroupDescribeRequest, StreamsGroupDescribeResponse};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::BTreeSet;
use std::sync::Arc;

impl GroupRequestHandler for StreamsGroupDescribeRequest {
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
                let described = match groups.group_for_read(context, ModernGroupKind::Streams, id) {
                    Ok(group) => describe_group(context, &group.streams),
                    Err((error, message)) => group_error_entry(error, message),
                };
                let authorized_operations = visible::group_authorized_operations(
                    request.include_authorized_operations,
                    described.error_code,
                );
                described
                    .with_group_id(id.clone())
                    .with_authorized_operations(authorized_operations)
            });

        let groups = described.collect();
        cx.respond(token, StreamsGroupDescribeResponse::default().with_groups(groups));
    }
}

fn group_error_entry(error: ErrorCode, message: Option<String>) -> DescribedGroup {
    DescribedGroup::default()
        .with_error_code(error.code())
        .with_error_message(message.as_deref().map(to_str_bytes))
}

fn describe_group(context: &CoordinatorContext, group: &StreamsGroupImage) -> DescribedGroup {
    DescribedGroup::default()
        .with_group_state(to_str_bytes(group.state().name()))
        .with_group_epoch(group.epoch())
        .with_assignment_epoch(group.target_epoch())
        .with_topology(describe_topology(context, group))
        .with_members(
            group.members().map(|(id, member)| describe_member(group, id, member)).collect(),
        )
}

/// The topology. Its internal topics have their actual numbers of partitions once it is ready.
fn describe_topology(context: &CoordinatorContext, group: &StreamsGroupImage) -> Option<Topology> {
    let topology = group.topology()?;
    let configured =
        resolve_topology(topology, context.env.image).ok().filter(ConfiguredTopology::is_ready);
    let counts = configured.map(|configured| configured.partitions).unwrap_or_default();
    let sized = |infos: &[requested::TopicInfo]| {
        infos.iter().map(|info| describe_topic(info, counts.get(info.name.as_str()))).collect()
    };

    let subtopologies = topology.subtopologies.iter().map(|one| {
        Subtopology::default()
            .with_subtopology_id(one.subtopology_id.clone())
            .with_source_topics(one.source_topics.clone())
            .with_repartition_sink_topics(one.repartition_sink_topics.clone())
            .with_state_changelog_topics(sized(&one.state_changelog_topics))
            .with_repartition_source_topics(sized(&one.repartition_source_topics))
    });
    Some(
        Topology::default()
            .with_epoch(topology.epoch)
            .with_subtopologies(Some(subtopologies.collect())),
    )
}

/// An internal topic, with its actual number of `partitions` if that is known.
fn describe_topic(info: &requested::TopicInfo, partitions: Option<&i32>) -> TopicInfo {
    let configs = info.topic_configs.iter().map(|config| {
        KeyValue::default().with_key(config.key.clone()).with_value(config.value.clone())
    });
    TopicInfo::default()
        .with_name(info.name.clone())
        .with_partitions(partitions.copied().unwrap_or(info.partitions))
        .with_replication_factor(info.replication_factor)
        .with_topic_configs(configs.collect())
}

fn describe_member(group: &StreamsGroupImage, id: &Arc<str>, member: &StreamsMember) -> Member {
    let current = group.current_assignment(id);
    Member::default()
        .with_member_id(to_str_bytes(id))
        .with_member_epoch(current.epoch)
        .with_instance_id(member.instance.as_deref().map(to_str_bytes))
        .with_rack_id(member.rack.as_deref().map(to_str_bytes))
        .with_client_id(to_str_bytes(&member.client_id))
        .with_client_host(to_str_bytes(&member.client_host))
        .with_topology_epoch(member.topology_epoch)
        .with_process_id(to_str_bytes(&member.process))
        .with_user_endpoint(
            member.endpoint.as_ref().map(|(host, port)| {
                Endpoint::default().with_host(to_str_bytes(host)).with_port(*port)
            }),
        )
        .with_client_tags(
            member
                .tags
                .iter()
                .map(|(key, value)| {
                    KeyValue::default().with_key(to_str_bytes(key)).with_value(to_str_bytes(value))
                })
                .collect(),
        )
        .with_assignment(to_assignment(&current.assigned))
        .with_target_assignment(to_assignment(&group.target_assignment(id)))
}

fn to_assignment(tasks: &TasksByRole) -> Assignment {
    let tasks_to_wire = |tasks: &SubtopologyTasks| {
        let ids = tasks.iter().map(|(id, numbers)| {
            TaskIds::default()
                .with_subtopology_id(to_str_bytes(id))
                .with_partitions(numbers.iter().copied().collect())
        });
        ids.collect()
    };

    Assignment::default()
        .with_active_tasks(tasks_to_wire(&tasks.active))
        .with_standby_tasks(tasks_to_wire(&tasks.standby))
        .with_warmup_tasks(tasks_to_wire(&tasks.warmup))
}
