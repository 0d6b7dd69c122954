//! The responses to requests that may have to wait, for each version, and their errors.

use crate::coordinator::FallibleResponse;
use crate::group::member::WaitingGroupRequest;
use bytes::Bytes;
use kafka_protocol::messages::join_group_response::JoinGroupResponseMember;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatResponse, HeartbeatResponse, JoinGroupResponse, LeaveGroupResponse,
    OffsetCommitResponse, OffsetDeleteResponse, ShareGroupHeartbeatResponse, SyncGroupResponse,
    TxnOffsetCommitResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::{StreamsGroupHeartbeatResponse, to_str_bytes};
use std::sync::Arc;

/// The first version of JoinGroup whose protocol may be null.
const NULL_PROTOCOL_FROM: i16 = 7;

/// The host of a client's connection, as group responses contain it: in Java's form of an address.
/// Empty if the broker does not know it.
pub(crate) fn client_host(header: &RequestHeader) -> Arc<str> {
    header.client_host.map_or_else(|| Arc::from(""), |host| Arc::from(format!("/{host}")))
}

/// A generation, as a JoinGroup response describes it to a member.
#[derive(Debug, Clone, Default)]
pub(crate) struct JoinGroupResult<'a> {
    /// Its number.
    pub generation: i32,
    /// The group's protocol type, such as `consumer`.
    pub protocol_type: Option<&'a str>,
    /// The protocol that was chosen.
    pub protocol: Option<&'a str>,
    /// The member that computes the assignment.
    pub leader: &'a str,
    /// The member that gets the response.
    pub member: &'a str,
    /// The members, for the leader only.
    pub members: Vec<JoinGroupResponseMember>,
    /// The leader must not compute a new assignment (KIP-814).
    pub skip_assignment: bool,
}

/// The response to a JoinGroup that succeeds.
pub(crate) fn join_response(
    request: WaitingGroupRequest,
    result: JoinGroupResult,
) -> JoinGroupResponse {
    let mut response = JoinGroupResponse::default()
        .with_generation_id(result.generation)
        .with_protocol_name(result.protocol.map(to_str_bytes))
        .with_leader(to_str_bytes(result.leader))
        .with_member_id(to_str_bytes(result.member))
        .with_members(result.members);

    if request.version < NULL_PROTOCOL_FROM {
        response.protocol_name.get_or_insert_default();
    } else {
        response.protocol_type = result.protocol_type.map(to_str_bytes);
    }
    if request.version >= 9 {
        response.skip_assignment = result.skip_assignment;
    }
    response
}

/// The response to a JoinGroup that fails.
pub(crate) fn join_error_response(
    request: WaitingGroupRequest,
    member: &str,
    error: ErrorCode,
) -> Response {
    let mut response = JoinGroupResponse::default()
        .with_error_code(error.code())
        .with_member_id(to_str_bytes(member));
    response.protocol_name = (request.version < NULL_PROTOCOL_FROM).then(StrBytes::default);
    Response::JoinGroup(response)
}

/// The response to a SyncGroup.
pub(crate) fn sync_response(
    version: i16,
    error: ErrorCode,
    protocol_type: Option<&str>,
    protocol: Option<&str>,
    assignment: Bytes,
) -> SyncGroupResponse {
    let mut response =
        SyncGroupResponse::default().with_error_code(error.code()).with_assignment(assignment);
    if version >= 5 && error.is_none() {
        response.protocol_type = protocol_type.map(to_str_bytes);
        response.protocol_name = protocol.map(to_str_bytes);
    }
    response
}

impl FallibleResponse for OffsetCommitResponse {
    fn set_error(&mut self, error: ErrorCode) {
        let partitions = self.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for partition in partitions.filter(|partition| partition.error_code == 0) {
            partition.error_code = error.code();
        }
    }
}

impl FallibleResponse for TxnOffsetCommitResponse {
    fn set_error(&mut self, error: ErrorCode) {
        let partitions = self.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for partition in partitions.filter(|partition| partition.error_code == 0) {
            partition.error_code = error.code();
        }
    }
}

impl FallibleResponse for JoinGroupResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
        self.member_id = StrBytes::default();
        self.members.clear();
    }
}

impl FallibleResponse for LeaveGroupResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
    }
}

impl FallibleResponse for HeartbeatResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
    }
}

impl FallibleResponse for SyncGroupResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
        self.assignment = Bytes::new();
    }
}

impl FallibleResponse for ConsumerGroupHeartbeatResponse {
    fn set_error(&mut self, error: ErrorCode) {
        *self = ConsumerGroupHeartbeatResponse::default().with_error_code(error.code());
    }
}

impl FallibleResponse for ShareGroupHeartbeatResponse {
    fn set_error(&mut self, error: ErrorCode) {
        *self = ShareGroupHeartbeatResponse::default().with_error_code(error.code());
    }
}

impl FallibleResponse for StreamsGroupHeartbeatResponse {
    fn set_error(&mut self, error: ErrorCode) {
        *self = Self::default().with_error_code(error.code()).with_status(None);
    }
}

impl FallibleResponse for OffsetDeleteResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
        self.topics.clear();
    }
}
