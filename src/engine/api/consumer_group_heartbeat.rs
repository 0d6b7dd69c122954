//! ConsumerGroupHeartbeat (key 68, versions 0 and 1, KIP-848): a member of a consumer group joins,
//! sends heartbeats, gets its assignment, and leaves. From version 1 on clients choose their member
//! ids, and can subscribe with a regular expression.

use crate::api::{GroupRequestHandler, RequestContext};
use crate::controller::features::GROUP_VERSION;
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::group::consumer::handlers::heartbeat_error_response;
use crate::group::consumer::heartbeat::LEAVE_EPOCH;
use crate::group::consumer::image::STATIC_LEAVE_EPOCH;
use crate::group::consumer::record::PartitionSet;
use crate::group::consumer::update::{ConsumerHeartbeat, GroupCoordinatorError};
use crate::group::responses::client_host;
use crate::io::Ctx;
use kafka_protocol::messages::ConsumerGroupHeartbeatRequest;
use kafkarium_base::config::ServerSideAssignor;
use kafkarium_base::pattern;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ConnectionId, TopicId};
use std::sync::Arc;

/// The first version in which the client generates its member id.
const CLIENT_MEMBER_ID_FROM: i16 = 1;

/// Passes a member's heartbeat to its group.
impl GroupRequestHandler for ConsumerGroupHeartbeatRequest {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        &RequestContext { token, connection, ref header, ref client, .. }: &RequestContext,
        request: &Self,
    ) {
        let api_error = if context.env.image.feature_level(GROUP_VERSION) < 1 {
            Some(GroupCoordinatorError::new(ErrorCode::UnsupportedVersion, ""))
        } else {
            validate_request(context, header.version, request).err()
        };
        if let Some(api_error) = api_error {
            cx.respond(token, heartbeat_error_response(&api_error));
            return;
        }

        let heartbeat = ConsumerHeartbeat {
            client: client.clone(),
            ..parse_heartbeat(cx, connection, header, request)
        };
        let found =
            groups.with_shard(cx, context, &request.group_id, |shard, cx, context, group| {
                shard.handle_consumer_heartbeat(cx, context, group, &heartbeat, token);
            });
        if let Err(error) = found {
            cx.respond(token, heartbeat_error_response(&GroupCoordinatorError::new(error, "")));
        }
    }
}

/// Checks that do not depend on the group.
fn validate_request(
    context: &CoordinatorContext,
    version: i16,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<(), GroupCoordinatorError> {
    let invalid =
        |message: &str| Err(GroupCoordinatorError::new(ErrorCode::InvalidRequest, message));
    let is_blank = |text: &Option<kafka_protocol::protocol::StrBytes>| {
        text.as_ref().is_some_and(|text| text.trim().is_empty())
    };

    if request.group_id.trim().is_empty() {
        return invalid("GroupId can't be empty.");
    }
    if is_blank(&request.instance_id) {
        return invalid("InstanceId can't be empty.");
    }
    if is_blank(&request.rack_id) {
        return invalid("RackId can't be empty.");
    }
    if (version >= CLIENT_MEMBER_ID_FROM || request.member_epoch != 0)
        && request.member_id.trim().is_empty()
    {
        return invalid("MemberId can't be empty.");
    }

    match request.member_epoch {
        0 if request.rebalance_timeout_ms < 0 => {
            return invalid("RebalanceTimeoutMs must be provided in first request.");
        }
        0 if request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()) => {
            return invalid("TopicPartitions must be empty when (re-)joining.");
        }
        0 if request.subscribed_topic_names.is_none()
            && request.subscribed_topic_regex.is_none() =>
        {
            return invalid(
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when \
                 (re-)joining.",
            );
        }
        STATIC_LEAVE_EPOCH if request.instance_id.is_none() => {
            return invalid("InstanceId can't be null.");
        }
        epoch if epoch < 0 && ![LEAVE_EPOCH, STATIC_LEAVE_EPOCH].contains(&epoch) => {
            return invalid("MemberEpoch is invalid.");
        }
        _ => {}
    }

    validate_assignor_and_regex(context, request)
}

fn validate_assignor_and_regex(
    context: &CoordinatorContext,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<(), GroupCoordinatorError> {
    let supported = &context.env.config.group_consumer_assignors;
    if let Some(requested) = &request.server_assignor
        && ServerSideAssignor::from_name(requested)
            .is_none_or(|requested| !supported.contains(&requested))
    {
        let names: Vec<&str> = supported.iter().map(|assignor| assignor.name()).collect();
        let message = format!(
            "ServerAssignor {requested} is not supported. Supported assignors: {}.",
            names.join(", ")
        );
        return Err(GroupCoordinatorError::new(ErrorCode::UnsupportedAssignor, message));
    }

    if let Some(expression) = &request.subscribed_topic_regex {
        pattern::compile_full_match(expression).map_err(|reason| {
            let message = format!(
                "SubscribedTopicRegex `{expression}` is not a valid regular expression: {reason}"
            );
            GroupCoordinatorError::new(ErrorCode::InvalidRegularExpression, message)
        })?;
    }
    Ok(())
}

/// Converts a request to the coordinator's types. A member without an id gets a random one.
fn parse_heartbeat(
    cx: &mut Ctx,
    connection: ConnectionId,
    header: &RequestHeader,
    request: &ConsumerGroupHeartbeatRequest,
) -> ConsumerHeartbeat {
    let arc = |text: &Option<kafka_protocol::protocol::StrBytes>| text.as_deref().map(Arc::from);
    let owned = request.topic_partitions.as_ref().map(|owned| {
        owned
            .iter()
            .filter(|topic| !topic.partitions.is_empty())
            .map(|topic| (TopicId(topic.topic_id), topic.partitions.iter().copied().collect()))
            .collect::<PartitionSet>()
    });

    ConsumerHeartbeat {
        connection,
        member: match request.member_id.as_str() {
            "" => Arc::from(cx.rng.uuid().to_string()),
            id => Arc::from(id),
        },
        epoch: request.member_epoch,
        instance: arc(&request.instance_id),
        rack: arc(&request.rack_id),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms)
            .filter(|timeout_ms| *timeout_ms >= 0),
        topics: request
            .subscribed_topic_names
            .as_ref()
            .map(|names| names.iter().map(|name| Arc::from(name.as_str())).collect()),
        regex: arc(&request.subscribed_topic_regex),
        assignor: arc(&request.server_assignor),
        owned,
        client_id: Arc::from(header.client_id.as_deref().unwrap_or_default()),
        client_host: client_host(header),
        client: None,
    }
}
