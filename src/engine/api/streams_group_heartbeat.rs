//! StreamsGroupHeartbeat (key 88, version 0, KIP-1071): a member of a Kafka Streams application
//! joins, sends heartbeats, gets its tasks, and leaves. Missing internal topics of the application
//! are created, with the rights of the member. Task offsets are ignored: only an assignor with
//! warm-up tasks needs them.

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::controller::features::STREAMS_VERSION;
use crate::group::consumer::image::STATIC_LEAVE_EPOCH;
use crate::group::consumer::update::GroupCoordinatorError;
use crate::group::responses::client_host;
use crate::group::streams::handlers::heartbeat_error_response;
use crate::group::streams::record::{SubtopologyTasks, TasksByRole, read_topology, write_topology};
use crate::group::streams::topics::check_topic_names;
use crate::group::streams::update::StreamsHeartbeat;
use crate::io::Ctx;
use bytes::BytesMut;
use kafka_protocol::messages::StreamsGroupHeartbeatRequest;
use kafka_protocol::messages::streams_group_heartbeat_request::{TaskIds, Topology};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// Passes a member's heartbeat to its group.
impl BrokerWideRequestHandler for StreamsGroupHeartbeatRequest {
    /// Validates a heartbeat, passes it to its group, and creates the topology's missing internal
    /// topics.
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let api_error = match broker.metadata_context().image.feature_level(STREAMS_VERSION) {
            ..1 => Some(GroupCoordinatorError::new(ErrorCode::UnsupportedVersion, "")),
            _ => request
                .topology
                .as_ref()
                .map_or(Ok(()), check_topic_names)
                .and_then(|()| validate_request(&request))
                .err(),
        };
        if let Some(api_error) = api_error {
            cx.respond(caller.token, heartbeat_error_response(&api_error));
            return;
        }

        let heartbeat = StreamsHeartbeat {
            client: caller.client.clone(),
            creation_errors: broker.auto_create_errors(cx.now),
            ..parse_heartbeat(&caller.header, &request)
        };
        let found = broker.with_group_coordinators(cx, |groups, cx, context| {
            groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                shard.handle_streams_heartbeat(cx, context, group, &heartbeat, caller.token)
            })
        });
        match found {
            Ok(missing) => broker.create_streams_topics(cx, &caller.header, missing),
            Err(error) => cx.respond(
                caller.token,
                heartbeat_error_response(&GroupCoordinatorError::new(error, "")),
            ),
        }
    }
}

/// Checks that do not depend on the group
/// (`GroupCoordinatorService.throwIfStreamsGroupHeartbeatRequestIsInvalid`).
fn validate_request(request: &StreamsGroupHeartbeatRequest) -> Result<(), GroupCoordinatorError> {
    let invalid =
        |message: &str| Err(GroupCoordinatorError::new(ErrorCode::InvalidRequest, message));
    let is_blank =
        |text: &Option<StrBytes>| text.as_ref().is_some_and(|text| text.trim().is_empty());

    let subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let has_warmup_tasks = request.warmup_tasks.as_ref().is_some_and(|tasks| !tasks.is_empty());
    if has_warmup_tasks {
        return invalid("WarmupTasks are not supported yet.");
    }
    if subtopologies.clone().any(|one| !one.source_topic_regex.is_empty()) {
        return invalid("Regular expressions for source topics are not supported yet.");
    }

    if request.member_id.trim().is_empty() {
        return invalid("MemberId can't be empty.");
    }
    if request.group_id.trim().is_empty() {
        return invalid("GroupId can't be empty.");
    }
    if is_blank(&request.instance_id) {
        return invalid("InstanceId can't be empty.");
    }
    if is_blank(&request.rack_id) {
        return invalid("RackId can't be empty.");
    }

    let tasks = [
        (&request.active_tasks, "ActiveTasks"),
        (&request.standby_tasks, "StandbyTasks"),
        (&request.warmup_tasks, "WarmupTasks"),
    ];
    match request.member_epoch {
        0 => {
            if request.rebalance_timeout_ms < 0 {
                return invalid("RebalanceTimeoutMs must be provided in first request.");
            }
            if let Some((_, name)) =
                tasks.iter().find(|(tasks, _)| tasks.as_ref().is_none_or(|all| !all.is_empty()))
            {
                return invalid(&format!("{name} must be empty when (re-)joining."));
            }
            if request.topology.is_none() {
                return invalid("Topology must be non-null when (re-)joining.");
            }
            if let Some(info) = subtopologies
                .flat_map(|one| &one.state_changelog_topics)
                .find(|info| info.partitions != 0)
            {
                let message = format!(
                    "Changelog topic {} must have an undefined partition count, but it is set to \
                     {}.",
                    info.name.as_str(),
                    info.partitions
                );
                return Err(GroupCoordinatorError::new(ErrorCode::StreamsInvalidTopology, message));
            }
        }
        STATIC_LEAVE_EPOCH if request.instance_id.is_none() => {
            return invalid("InstanceId can't be null.");
        }
        epoch if epoch < STATIC_LEAVE_EPOCH => {
            return invalid(&format!(
                "MemberEpoch is {epoch}, but must be greater than or equal to -2."
            ));
        }
        _ if request.topology.is_some() => {
            return invalid("Topology can only be provided when (re-)joining.");
        }
        _ => {}
    }

    let present = tasks.iter().filter(|(tasks, _)| tasks.is_some()).count();
    if present != 0 && present != tasks.len() {
        return invalid("If one task-type is non-null, all must be non-null.");
    }
    Ok(())
}

/// Converts a request to the coordinator's types.
fn parse_heartbeat(
    header: &RequestHeader,
    request: &StreamsGroupHeartbeatRequest,
) -> StreamsHeartbeat {
    let arc = |text: &StrBytes| Arc::from(text.as_str());
    let owned = || TasksByRole {
        active: parse_tasks(&request.active_tasks),
        standby: parse_tasks(&request.standby_tasks),
        warmup: parse_tasks(&request.warmup_tasks),
    };

    StreamsHeartbeat {
        member: arc(&request.member_id),
        epoch: request.member_epoch,
        instance: request.instance_id.as_ref().map(arc),
        rack: request.rack_id.as_ref().map(arc),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms)
            .filter(|timeout_ms| *timeout_ms >= 0),
        topology: request.topology.as_ref().map(normalized_topology),
        owned: request.active_tasks.is_some().then(owned),
        process: request.process_id.as_ref().map(arc),
        endpoint: request
            .user_endpoint
            .as_ref()
            .map(|endpoint| (arc(&endpoint.host), endpoint.port)),
        tags: request
            .client_tags
            .as_ref()
            .map(|tags| tags.iter().map(|tag| (arc(&tag.key), arc(&tag.value))).collect()),
        shuts_down: request.shutdown_application,
        endpoint_epoch: request.endpoint_information_epoch,
        client_id: Arc::from(header.client_id.as_deref().unwrap_or_default()),
        client_host: client_host(header),
        ..StreamsHeartbeat::default()
    }
}

fn parse_tasks(ids: &Option<Vec<TaskIds>>) -> SubtopologyTasks {
    let filled = ids.iter().flatten().filter(|ids| !ids.partitions.is_empty());
    filled
        .map(|ids| {
            (Arc::from(ids.subtopology_id.as_str()), ids.partitions.iter().copied().collect())
        })
        .collect()
}

/// A topology as it is stored, with sorted subtopologies. It does not keep the request's bytes in
/// memory.
fn normalized_topology(topology: &Topology) -> Topology {
    let mut topology = topology.clone();
    topology.subtopologies.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));

    let mut bytes = BytesMut::new();
    write_topology(&mut bytes, &topology);
    read_topology(&bytes).expect("it was just written")
}
