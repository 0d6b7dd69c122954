//! The responses with injected errors. An error is at the level where clients read it: request,
//! group, member or partition. That depends on the error and on the version.

use super::{InjectedError, admin_error_response};
use crate::api::request_context::RequestContext;
use crate::controller::image::MetadataImage;
use crate::io::{Ctx, Effect, RequestToken};
use crate::txn::responses::{
    add_offsets_response, end_txn_response, init_producer_id_response, txn_error_for_version,
};
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::leave_group_response::MemberResponse;
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::ClientFetchResponse;
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_protocol::messages as wire;
use std::collections::BTreeMap;
use uuid::Uuid;

/// The first versions with several groups or keys in a request, and with a nullable protocol.
const OFFSET_FETCH_GROUPS_FROM: i16 = 8;
const FIND_COORDINATOR_KEYS_FROM: i16 = 4;
const JOIN_GROUP_NULL_PROTOCOL_FROM: i16 = 7;
/// The first versions with an error for the request.
const FETCH_ERROR_FROM: i16 = 7;
const OFFSET_FETCH_ERROR_FROM: i16 = 2;
/// The first version of JoinGroup in which a new member gets its id with `MEMBER_ID_REQUIRED`
/// (KIP-394).
const MEMBER_ID_REQUIRED_FROM: i16 = 4;

impl InjectedError {
    fn is_about_topic(&self) -> bool {
        use ErrorCode::{TopicAuthorizationFailed, UnknownTopicId, UnknownTopicOrPartition};
        matches!(self.error, TopicAuthorizationFailed | UnknownTopicId | UnknownTopicOrPartition)
    }

    fn is_about_fetch_session(&self) -> bool {
        use ErrorCode::{
            FetchSessionIdNotFound, FetchSessionTopicIdError, InvalidFetchSessionEpoch,
        };
        matches!(
            self.error,
            FetchSessionIdNotFound | FetchSessionTopicIdError | InvalidFetchSessionEpoch
        )
    }

    /// Whether a ShareFetch or ShareAcknowledge fails as a whole, before its session advances.
    pub(super) fn fails_share_request(&self) -> bool {
        matches!(
            self.error,
            ErrorCode::ShareSessionNotFound
                | ErrorCode::InvalidShareSessionEpoch
                | ErrorCode::ShareSessionLimitReached
                | ErrorCode::GroupAuthorizationFailed
                | ErrorCode::UnknownMemberId
                | ErrorCode::InvalidRequest
                | ErrorCode::UnsupportedVersion
        )
    }

    fn fails_offset_fetch_partitions(&self, version: i16) -> bool {
        version < OFFSET_FETCH_ERROR_FROM
            || self.is_about_topic()
            || self.error == ErrorCode::UnstableOffsetCommit
    }

    /// Whether the API's handler has to run for the error to be returned.
    fn is_left_to_handler(&self, request: &Request, version: i16) -> bool {
        match request {
            Request::Fetch(_) => version < FETCH_ERROR_FROM || !self.is_about_fetch_session(),
            Request::ShareFetch(_) | Request::ShareAcknowledge(_) => !self.fails_share_request(),
            Request::OffsetFetch(_) => self.fails_offset_fetch_partitions(version),
            Request::JoinGroup(request) => {
                let is_new = request.member_id.is_empty() && request.group_instance_id.is_none();
                self.error == ErrorCode::MemberIdRequired
                    && is_new
                    && version >= MEMBER_ID_REQUIRED_FROM
            }
            _ => false,
        }
    }

    /// Whether Kafka returns this error after it has written the request's records or offsets.
    fn follows_write(&self) -> bool {
        use ErrorCode::{DuplicateSequenceNumber, NotEnoughReplicasAfterAppend, RequestTimedOut};
        matches!(
            self.error,
            RequestTimedOut | NotEnoughReplicasAfterAppend | DuplicateSequenceNumber
        )
    }

    /// The failed topics of a request. Those that must not be written are removed from it.
    fn take_topics<T: Clone>(&self, topics: &mut Vec<T>, matches: impl Fn(&T) -> bool) -> Vec<T> {
        if self.follows_write() {
            topics.iter().filter(|topic| matches(topic)).cloned().collect()
        } else {
            topics.extract_if(.., |topic| matches(topic)).collect()
        }
    }

    /// Takes the topics that get the error out of `request`, and returns the response for them. The
    /// broker handles the rest of the request. `None` if the API does not fail by topic.
    pub(super) fn fail_topics(
        &self,
        request: &mut Request,
        image: &MetadataImage,
    ) -> Option<Response> {
        let code = self.error.code();
        let named = |name: &str| self.matches_topic(image, name, Uuid::nil());

        // Each topic gets its name, and each partition its index and the error.
        macro_rules! fail_topics {
            ($request:ident, $response:ident, $topic:ident, $partition:ident) => {{
                let topics = self
                    .take_topics(&mut $request.topics, |topic| named(&topic.name))
                    .into_iter()
                    .map(|topic| {
                        let failed = |index| {
                            $partition::default().with_partition_index(index).with_error_code(code)
                        };
                        let partitions = topic
                            .partitions
                            .iter()
                            .map(|partition| failed(partition.partition_index));
                        $topic::default()
                            .with_name(topic.name.clone())
                            .with_partitions(partitions.collect())
                    });
                wire::$response::default().with_topics(topics.collect()).into()
            }};
        }

        Some(match request {
            Request::Produce(request) => self.fail_produce(request, image).into(),
            Request::ListOffsets(request) => {
                fail_topics!(
                    request,
                    ListOffsetsResponse,
                    ListOffsetsTopicResponse,
                    ListOffsetsPartitionResponse
                )
            }
            Request::OffsetCommit(request) => self.fail_offset_commit(request, image).into(),
            Request::TxnOffsetCommit(request) => fail_topics!(
                request,
                TxnOffsetCommitResponse,
                TxnOffsetCommitResponseTopic,
                TxnOffsetCommitResponsePartition
            ),
            _ => return None,
        })
    }

    fn fail_offset_commit(
        &self,
        request: &mut wire::OffsetCommitRequest,
        image: &MetadataImage,
    ) -> wire::OffsetCommitResponse {
        let failed = OffsetCommitResponsePartition::default().with_error_code(self.error.code());
        let topics = self.take_topics(&mut request.topics, |topic| {
            self.matches_topic(image, &topic.name, topic.topic_id)
        });

        let topics = topics.into_iter().map(|topic| {
            let partitions = topic
                .partitions
                .iter()
                .map(|partition| failed.clone().with_partition_index(partition.partition_index))
                .collect();
            let response = OffsetCommitResponseTopic::default().with_partitions(partitions);
            response.with_name(topic.name).with_topic_id(topic.topic_id)
        });
        wire::OffsetCommitResponse::default().with_topics(topics.collect())
    }

    fn fail_produce(
        &self,
        request: &mut wire::ProduceRequest,
        image: &MetadataImage,
    ) -> wire::ProduceResponse {
        let failed = PartitionProduceResponse::default()
            .with_error_code(self.error.code())
            .with_base_offset(-1);
        let topics = self.take_topics(&mut request.topic_data, |topic| {
            self.matches_topic(image, &topic.name, topic.topic_id)
        });

        let topics = topics.into_iter().map(|topic| {
            let partitions = topic
                .partition_data
                .iter()
                .map(|data| failed.clone().with_index(data.index))
                .collect();
            let response = TopicProduceResponse::default().with_partition_responses(partitions);
            response.with_name(topic.name).with_topic_id(topic.topic_id)
        });
        wire::ProduceResponse::default().with_responses(topics.collect())
    }

    /// No partition is added. If the error is about a topic, the other topics get
    /// `OPERATION_NOT_ATTEMPTED`.
    fn fail_add_partitions(
        &self,
        request: &wire::AddPartitionsToTxnRequest,
        version: i16,
        image: &MetadataImage,
    ) -> wire::AddPartitionsToTxnResponse {
        let fail_topic = |topic: &AddPartitionsToTxnTopic| {
            let is_spared =
                self.is_about_topic() && !self.matches_topic(image, &topic.name, Uuid::nil());
            let error = if is_spared {
                ErrorCode::OperationNotAttempted
            } else {
                txn_error_for_version(self.error, version)
            };

            let failed = AddPartitionsToTxnPartitionResult::default()
                .with_partition_error_code(error.code());
            let partitions =
                topic.partitions.iter().map(|index| failed.clone().with_partition_index(*index));
            let result = AddPartitionsToTxnTopicResult::default().with_name(topic.name.clone());
            result.with_results_by_partition(partitions.collect())
        };

        let transactions = request.transactions.iter().map(|transaction| {
            AddPartitionsToTxnResult::default()
                .with_transactional_id(transaction.transactional_id.clone())
                .with_topic_results(transaction.topics.iter().map(fail_topic).collect())
        });
        wire::AddPartitionsToTxnResponse::default()
            .with_results_by_transaction(transactions.collect())
            .with_results_by_topic_v3_and_below(
                request.v3_and_below_topics.iter().map(fail_topic).collect(),
            )
    }

    /// The response to a request that fails as a whole; `None` if its handler has to run.
    pub(super) fn fail_request(
        &self,
        request: &Request,
        version: i16,
        image: &MetadataImage,
    ) -> Option<Response> {
        if self.is_left_to_handler(request, version) {
            return None;
        }

        let error_code = self.error.code();
        macro_rules! failed {
            ($response:ident) => {
                wire::$response::default().with_error_code(error_code)
            };
        }

        Some(match request {
            Request::Fetch(_) => ClientFetchResponse::from_error(self.error).into(),
            Request::OffsetFetch(_) if version < OFFSET_FETCH_GROUPS_FROM => {
                failed!(OffsetFetchResponse).into()
            }
            Request::OffsetFetch(request) => {
                let failed = OffsetFetchResponseGroup::default().with_error_code(error_code);
                let groups = request
                    .groups
                    .iter()
                    .map(|group| failed.clone().with_group_id(group.group_id.clone()));
                wire::OffsetFetchResponse::default().with_groups(groups.collect()).into()
            }
            Request::FindCoordinator(_) if version < FIND_COORDINATOR_KEYS_FROM => {
                failed!(FindCoordinatorResponse).with_node_id((-1).into()).with_port(-1).into()
            }
            Request::FindCoordinator(request) => {
                let failed = Coordinator::default()
                    .with_error_code(error_code)
                    .with_node_id((-1).into())
                    .with_port(-1);
                let keys =
                    request.coordinator_keys.iter().map(|key| failed.clone().with_key(key.clone()));
                wire::FindCoordinatorResponse::default().with_coordinators(keys.collect()).into()
            }
            Request::JoinGroup(request) => failed!(JoinGroupResponse)
                .with_protocol_name(
                    (version < JOIN_GROUP_NULL_PROTOCOL_FROM).then(StrBytes::default),
                )
                .with_member_id(request.member_id.clone())
                .into(),
            Request::AddPartitionsToTxn(request) => {
                self.fail_add_partitions(request, version, image).into()
            }
            Request::Heartbeat(_) => failed!(HeartbeatResponse).into(),
            Request::LeaveGroup(request)
                if self.removes_member() && !request.members.is_empty() =>
            {
                let members = request.members.iter().map(|member| {
                    MemberResponse::default()
                        .with_member_id(member.member_id.clone())
                        .with_group_instance_id(member.group_instance_id.clone())
                        .with_error_code(error_code)
                });
                wire::LeaveGroupResponse::default().with_members(members.collect()).into()
            }
            Request::LeaveGroup(_) => failed!(LeaveGroupResponse).into(),
            Request::SyncGroup(_) => failed!(SyncGroupResponse).into(),
            Request::InitProducerId(_) => {
                init_producer_id_response(version, Err(self.error)).into()
            }
            Request::AddOffsetsToTxn(_) => add_offsets_response(version, self.error).into(),
            Request::EndTxn(_) => end_txn_response(version, Err(self.error)).into(),
            Request::ConsumerGroupHeartbeat(_) => failed!(ConsumerGroupHeartbeatResponse).into(),
            Request::ShareGroupHeartbeat(_) => failed!(ShareGroupHeartbeatResponse).into(),
            Request::ShareFetch(_) => failed!(ShareFetchResponse).into(),
            Request::ShareAcknowledge(_) => failed!(ShareAcknowledgeResponse).into(),
            Request::StreamsGroupHeartbeat(_) => {
                failed!(StreamsGroupHeartbeatResponse).with_status(None).into()
            }
            other => admin_error_response(other, version, self.error)?,
        })
    }
}

/// Whether a request has to be handled after its failed topics were removed. An empty commit would
/// still renew a member's session or start a transaction.
pub(super) fn needs_handler(request: &Request) -> bool {
    match request {
        Request::Produce(request) => request.acks == 0 || !request.topic_data.is_empty(),
        Request::OffsetCommit(request) => !request.topics.is_empty(),
        Request::TxnOffsetCommit(request) => !request.topics.is_empty(),
        _ => true,
    }
}

/// A batch that was refused keeps its error: an error that follows the write would report it as
/// written.
fn merge_produce_errors(response: &mut wire::ProduceResponse, failed: wire::ProduceResponse) {
    for topic in failed.responses {
        let is_same = |other: &&mut TopicProduceResponse| {
            other.name == topic.name && other.topic_id == topic.topic_id
        };
        let Some(handled) = response.responses.iter_mut().find(is_same) else {
            response.responses.push(topic);
            continue;
        };

        for (partition, failed) in
            handled.partition_responses.iter_mut().zip(topic.partition_responses)
        {
            if partition.error_code == 0 {
                *partition = failed;
            }
        }
    }
}

/// Replaces each offset with an error. Only the response has the partitions of a request for all
/// offsets.
fn fail_fetched_offsets(response: &mut wire::OffsetFetchResponse, error_code: i16) {
    macro_rules! fail_partitions {
        ($topics:expr) => {
            for partition in $topics.flat_map(|topic| &mut topic.partitions) {
                partition.committed_offset = -1;
                partition.committed_leader_epoch = -1;
                partition.metadata = Some(StrBytes::default());
                partition.error_code = error_code;
            }
        };
    }
    fail_partitions!(response.topics.iter_mut());
    fail_partitions!(response.groups.iter_mut().flat_map(|group| &mut group.topics));
}

/// Replaces the topics that have failed.
fn replace_topics<T>(topics: &mut Vec<T>, failed: Vec<T>, is_same: impl Fn(&T, &T) -> bool) {
    topics.retain(|topic| !failed.iter().any(|other| is_same(topic, other)));
    topics.extend(failed);
}

/// Puts the injected errors of `failed` into the response of the request's handler.
fn merge_errors(response: &mut Response, failed: Response) {
    match (response, failed) {
        (Response::Produce(response), Response::Produce(failed)) => {
            merge_produce_errors(response, failed)
        }
        (Response::OffsetFetch(response), Response::OffsetFetch(failed)) => {
            fail_fetched_offsets(response, failed.error_code)
        }
        (Response::ListOffsets(response), Response::ListOffsets(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| {
                one.name == other.name
            });
        }
        (Response::OffsetCommit(response), Response::OffsetCommit(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| {
                one.name == other.name && one.topic_id == other.topic_id
            });
        }
        (Response::TxnOffsetCommit(response), Response::TxnOffsetCommit(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| {
                one.name == other.name
            });
        }
        _ => {}
    }
}

/// The errors of topics whose requests the broker still handles.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingTopicErrors(BTreeMap<RequestToken, (ConnectionId, Response)>);

impl PendingTopicErrors {
    pub(super) fn add(&mut self, caller: &RequestContext, failed: Response) {
        self.0.insert(caller.token, (caller.connection, failed));
    }

    /// Adds the error of an OffsetFetch, if it belongs to the partitions.
    pub(super) fn add_for_offset_fetch(
        &mut self,
        caller: &RequestContext,
        injected: &InjectedError,
    ) {
        if injected.fails_offset_fetch_partitions(caller.header.version) {
            self.add(
                caller,
                wire::OffsetFetchResponse::default().with_error_code(injected.error.code()).into(),
            );
        }
    }

    /// Adds the errors to the responses of a step. With acks=0, the client only notices that its
    /// connection is closed.
    pub(crate) fn apply(&mut self, cx: &mut Ctx) {
        if self.0.is_empty() {
            return;
        }

        let mut closing = Vec::new();
        for effect in cx.effects_mut() {
            match effect {
                Effect::Respond { token, response } => {
                    if let Some((_, failed)) = self.0.remove(token) {
                        merge_errors(response, failed);
                    }
                }
                Effect::NoResponse { token } => {
                    if let Some((connection, _)) = self.0.remove(token) {
                        closing.push(connection);
                    }
                }
                _ => {}
            }
        }

        cx.effects_mut().extend(closing.into_iter().map(Effect::CloseConnection));
    }

    pub(crate) fn on_connection_closed(&mut self, closed: ConnectionId) {
        self.0.retain(|_, (connection, _)| *connection != closed);
    }
}
