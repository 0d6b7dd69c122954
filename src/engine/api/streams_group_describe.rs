//! StreamsGroupDescribe (key 89, version 0, KIP-1071): the committed state, epochs, topology and
//! members of a Streams group, with their tasks.

use crate::api::{GroupRequestHandler, RequestContext, visible};
use crate::coordinator::CoordinatorContext;
use crate::group::streams::handlers::tasks_to_wire;
use crate::group::streams::image::StreamsGroupImage;
use crate::group::streams::record::{StreamsMember, TasksByRole};
use crate::group::streams::topics::{ConfiguredTopology, resolve_topology};
use crate::group::{GroupCoordinators, ModernGroupKind};
use crate::io::Ctx;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::streams::{
    Assignment, DescribedGroup, DescribedMember, DescribedSubtopology, DescribedTopology, Endpoint,
    KeyValue, TopicInfo,
};
use kafkarium_protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, to_str_bytes,
};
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
                DescribedGroup { group_id: id.clone(), authorized_operations, ..described }
            });

        let groups = described.collect();
        cx.respond(token, StreamsGroupDescribeResponse { throttle_time_ms: 0, groups });
    }
}

fn group_error_entry(error: ErrorCode, message: Option<String>) -> DescribedGroup {
    DescribedGroup {
        error_code: error.code(),
        error_message: message.as_deref().map(to_str_bytes),
        ..DescribedGroup::default()
    }
}

fn describe_group(context: &CoordinatorContext, group: &StreamsGroupImage) -> DescribedGroup {
    DescribedGroup {
        group_state: to_str_bytes(group.state().name()),
        group_epoch: group.epoch(),
        assignment_epoch: group.target_epoch(),
        topology: describe_topology(context, group),
        members: group.members().map(|(id, member)| describe_member(group, id, member)).collect(),
        ..DescribedGroup::default()
    }
}

/// The topology. Its internal topics have their actual numbers of partitions once it is ready.
fn describe_topology(
    context: &CoordinatorContext,
    group: &StreamsGroupImage,
) -> Option<DescribedTopology> {
    let topology = group.topology()?;
    let configured =
        resolve_topology(topology, context.env.image).ok().filter(ConfiguredTopology::is_ready);
    let counts = configured.map(|configured| configured.partitions).unwrap_or_default();
    let sized = |infos: &[TopicInfo]| {
        infos
            .iter()
            .map(|info| TopicInfo {
                partitions: counts.get(info.name.as_str()).copied().unwrap_or(info.partitions),
                ..info.clone()
            })
            .collect()
    };

    let subtopologies = topology.subtopologies.iter().map(|one| DescribedSubtopology {
        subtopology_id: one.subtopology_id.clone(),
        source_topics: one.source_topics.clone(),
        repartition_sink_topics: one.repartition_sink_topics.clone(),
        state_changelog_topics: sized(&one.state_changelog_topics),
        repartition_source_topics: sized(&one.repartition_source_topics),
    });
    Some(DescribedTopology { epoch: topology.epoch, subtopologies: Some(subtopologies.collect()) })
}

fn describe_member(
    group: &StreamsGroupImage,
    id: &Arc<str>,
    member: &StreamsMember,
) -> DescribedMember {
    let current = group.current_assignment(id);
    DescribedMember {
        member_id: to_str_bytes(id),
        member_epoch: current.epoch,
        instance_id: member.instance.as_deref().map(to_str_bytes),
        rack_id: member.rack.as_deref().map(to_str_bytes),
        client_id: to_str_bytes(&member.client_id),
        client_host: to_str_bytes(&member.client_host),
        topology_epoch: member.topology_epoch,
        process_id: to_str_bytes(&member.process),
        user_endpoint: member
            .endpoint
            .as_ref()
            .map(|(host, port)| Endpoint { host: to_str_bytes(host), port: *port }),
        client_tags: member
            .tags
            .iter()
            .map(|(key, value)| KeyValue { key: to_str_bytes(key), value: to_str_bytes(value) })
            .collect(),
        task_offsets: Vec::new(),
        task_end_offsets: Vec::new(),
        assignment: to_assignment(&current.assigned),
        target_assignment: to_assignment(&group.target_assignment(id)),
        is_classic: false,
    }
}

fn to_assignment(tasks: &TasksByRole) -> Assignment {
    Assignment {
        active_tasks: tasks_to_wire(&tasks.active),
        standby_tasks: tasks_to_wire(&tasks.standby),
        warmup_tasks: tasks_to_wire(&tasks.warmup),
    }
}
