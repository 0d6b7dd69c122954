//! Faults that a host injects into the handling of clients' requests: chosen errors, rebalances and evictions.
//!
//! Invariant: an injected error leaves the state that it stands for in Kafka.
//!
//! | error | state |
//! |---|---|
//! | `REQUEST_TIMED_OUT`, `NOT_ENOUGH_REPLICAS_AFTER_APPEND`, `DUPLICATE_SEQUENCE_NUMBER` | records and offsets are written |
//! | `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH` | the member is removed |
//! | `REBALANCE_IN_PROGRESS`, `ILLEGAL_GENERATION` | the group rebalances |
//! | `PRODUCER_FENCED`, `INVALID_PRODUCER_EPOCH` from a transaction coordinator | the open transaction is aborted |
//! | any other | the request has no effect |
//!
//! Not here: which request gets an error (`command/client_faults.rs`).

use crate::api::{RequestContext, ToErrorResponse};
use crate::broker::Broker;
use crate::controller::image::MetadataImage;
use crate::io::{Ctx, Effect, RequestToken};
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::{ApiKey, for_each_admin_api};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::{ClientFetchResponse, FetchReplyPartition, FetchReplyTopic};
use kafkarium_protocol::ids::{ConnectionId, TopicId};
use kafkarium_protocol::messages as wire;
use kafkarium_protocol::topic_ids::placeholder_to_id;
use std::collections::BTreeMap;
use std::sync::Arc;
use uuid::Uuid;

/// The APIs whose errors belong to topics.
pub const TOPIC_APIS: [ApiKey; 7] = [
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::OffsetCommit,
    ApiKey::AddPartitionsToTxn,
    ApiKey::TxnOffsetCommit,
];

/// The other APIs of producers and consumers that can fail.
const OTHER_APIS: [ApiKey; 14] = [
    ApiKey::OffsetFetch,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::SyncGroup,
    ApiKey::InitProducerId,
    ApiKey::AddOffsetsToTxn,
    ApiKey::EndTxn,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::StreamsGroupHeartbeat,
];

/// The first versions with several groups or keys in a request, and with a nullable protocol.
const OFFSET_FETCH_GROUPS_FROM: i16 = 8;
const FIND_COORDINATOR_KEYS_FROM: i16 = 4;
const JOIN_GROUP_NULL_PROTOCOL_FROM: i16 = 7;

macro_rules! define_admin_errors {
    ($($name:ident, $by:ident, $request:ident;)*) => {
        const ADMIN_APIS: &[ApiKey] = &[$(ApiKey::$name,)*];

        fn admin_error_response(request: &Request, version: i16, error: ErrorCode) -> Option<Response> {
            match request {
                $(Request::$name(request) => Some(request.error_response(version, error)),)*
                _ => None,
            }
        }
    };
}
for_each_admin_api!(define_admin_errors);

/// The APIs that can get an injected error: those of producers and consumers, and those of the controller.
pub fn injectable_apis() -> impl Iterator<Item = ApiKey> {
    TOPIC_APIS.into_iter().chain(OTHER_APIS).chain(ADMIN_APIS.iter().copied())
}

/// An error for one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InjectedError {
    pub error: ErrorCode,
    /// Only this topic of the request fails; `None`: all.
    pub topic: Option<String>,
}

/// The name of a topic that a request gives by name, by id, or by an id in place of the name.
pub fn resolve_topic_name<'a>(image: &'a MetadataImage, name: &'a str, id: Uuid) -> &'a str {
    let id = if id.is_nil() { placeholder_to_id(name) } else { Some(TopicId(id)) };
    id.and_then(|id| image.topics.get(&id)).map_or(name, |topic| topic.name.as_str())
}

impl InjectedError {
    /// Whether a request has a part that gets the error. A Fetch in a session names only the partitions that have changed.
    pub fn applies_to(&self, request: &Request, image: &MetadataImage) -> bool {
        let matches = |name: &str, id| self.matches_topic(image, name, id);
        let named = |name: &str| matches(name, Uuid::nil());
        match request {
            Request::Produce(request) => request.topic_data.iter().any(|topic| matches(&topic.name, topic.topic_id)),
            Request::Fetch(request) => request.topics.iter().any(|topic| matches(&topic.topic, topic.topic_id)),
            Request::ListOffsets(request) => request.topics.iter().any(|topic| named(&topic.name)),
            Request::Metadata(request) => !self.failed_metadata_topics(request, image).is_empty(),
            Request::OffsetCommit(request) => request.topics.iter().any(|topic| named(&topic.name)),
            Request::TxnOffsetCommit(request) => request.topics.iter().any(|topic| named(&topic.name)),
            Request::AddPartitionsToTxn(request) => request.v3_and_below_topics.iter().any(|topic| named(&topic.name)),
            _ => true,
        }
    }

    fn matches_topic(&self, image: &MetadataImage, name: &str, id: Uuid) -> bool {
        self.topic.as_deref().is_none_or(|topic| topic == resolve_topic_name(image, name, id))
    }

    /// Whether Kafka returns this error after it has written the request's records or offsets.
    fn follows_write(&self) -> bool {
        use ErrorCode::{DuplicateSequenceNumber, NotEnoughReplicasAfterAppend, RequestTimedOut};
        matches!(self.error, RequestTimedOut | NotEnoughReplicasAfterAppend | DuplicateSequenceNumber)
    }

    /// The failed topics of a request. Those that must not be written are removed from it.
    fn take_topics<T: Clone>(&self, topics: &mut Vec<T>, matches: impl Fn(&T) -> bool) -> Vec<T> {
        if self.follows_write() {
            topics.iter().filter(|topic| matches(topic)).cloned().collect()
        } else {
            topics.extract_if(.., |topic| matches(topic)).collect()
        }
    }

    fn failed_metadata_topics(&self, request: &wire::MetadataRequest, image: &MetadataImage) -> Vec<String> {
        let mut names: Vec<String> = match &request.topics {
            None => image.topic_ids.keys().cloned().collect(),
            Some(topics) => (topics.iter())
                .map(|topic| resolve_topic_name(image, topic.name.as_ref().map_or("", |name| name), topic.topic_id))
                .map(str::to_owned)
                .collect(),
        };
        names.retain(|name| self.matches_topic(image, name, Uuid::nil()));
        names
    }

    /// The errors of the failed topics, if the broker handles the rest of the request.
    fn fail_topics(&self, request: &mut Request, image: &MetadataImage) -> Option<Response> {
        let code = self.error.code();
        let named = |name: &str| self.matches_topic(image, name, Uuid::nil());
        // Each topic gets its name, and each partition its index and the error.
        macro_rules! fail_topics {
            ($request:ident, $response:ident, $topic:ident, $partition:ident) => {{
                let topics =
                    self.take_topics(&mut $request.topics, |topic| named(&topic.name)).into_iter().map(|topic| {
                        let failed = |index| $partition::default().with_partition_index(index).with_error_code(code);
                        let partitions = topic.partitions.iter().map(|partition| failed(partition.partition_index));
                        $topic::default().with_name(topic.name.clone()).with_partitions(partitions.collect())
                    });
                wire::$response::default().with_topics(topics.collect()).into()
            }};
        }
        Some(match request {
            Request::Produce(request) => self.fail_produce(request, image).into(),
            Request::Fetch(request) => self.fail_fetch(request, image)?.into(),
            Request::ListOffsets(request) => {
                fail_topics!(request, ListOffsetsResponse, ListOffsetsTopicResponse, ListOffsetsPartitionResponse)
            }
            Request::OffsetCommit(request) => {
                fail_topics!(request, OffsetCommitResponse, OffsetCommitResponseTopic, OffsetCommitResponsePartition)
            }
            Request::TxnOffsetCommit(request) => fail_topics!(
                request,
                TxnOffsetCommitResponse,
                TxnOffsetCommitResponseTopic,
                TxnOffsetCommitResponsePartition
            ),
            Request::Metadata(request) => {
                let topics = self.failed_metadata_topics(request, image).into_iter().map(|name| {
                    let name = kafka_protocol::messages::TopicName(StrBytes::from_string(name));
                    MetadataResponseTopic::default().with_name(Some(name)).with_error_code(code)
                });
                wire::MetadataResponse::default().with_topics(topics.collect()).into()
            }
            _ => return None,
        })
    }

    fn fail_produce(&self, request: &mut wire::ProduceRequest, image: &MetadataImage) -> wire::ProduceResponse {
        let failed = PartitionProduceResponse::default().with_error_code(self.error.code()).with_base_offset(-1);
        let topics = self.take_topics(&mut request.topic_data, |it| self.matches_topic(image, &it.name, it.topic_id));
        let topics = topics.into_iter().map(|topic| {
            let partitions = topic.partition_data.iter().map(|data| failed.clone().with_index(data.index)).collect();
            let response = TopicProduceResponse::default().with_partition_responses(partitions);
            response.with_name(topic.name).with_topic_id(topic.topic_id)
        });
        wire::ProduceResponse::default().with_responses(topics.collect())
    }

    /// The request stays whole, so that its session advances. `None`: the error is about the session.
    fn fail_fetch(&self, request: &wire::FetchRequest, image: &MetadataImage) -> Option<ClientFetchResponse> {
        use ErrorCode::{FetchSessionIdNotFound, FetchSessionTopicIdError, InvalidFetchSessionEpoch};
        if matches!(self.error, FetchSessionIdNotFound | FetchSessionTopicIdError | InvalidFetchSessionEpoch) {
            return None;
        }
        let topics = request.topics.iter().filter(|topic| self.matches_topic(image, &topic.topic, topic.topic_id));
        let topics = topics.map(|topic| FetchReplyTopic {
            name: topic.topic.to_string(),
            id: TopicId(topic.topic_id),
            partitions: (topic.partitions.iter())
                .map(|partition| FetchReplyPartition::from_error(partition.partition, self.error))
                .collect(),
        });
        Some(ClientFetchResponse { topics: topics.collect(), ..ClientFetchResponse::from_error(ErrorCode::None) })
    }

    /// The response to a request that fails as a whole; `None` if its API is not among the [`injectable_apis`].
    fn fail_request(&self, request: &Request, version: i16) -> Option<Response> {
        let error_code = self.error.code();
        macro_rules! failed {
            ($response:ident) => {
                wire::$response::default().with_error_code(error_code)
            };
        }
        Some(match request {
            Request::Fetch(_) => ClientFetchResponse::from_error(self.error).into(),
            Request::OffsetFetch(_) if version < OFFSET_FETCH_GROUPS_FROM => failed!(OffsetFetchResponse).into(),
            Request::OffsetFetch(request) => {
                let failed = OffsetFetchResponseGroup::default().with_error_code(error_code);
                let groups = request.groups.iter().map(|group| failed.clone().with_group_id(group.group_id.clone()));
                wire::OffsetFetchResponse::default().with_groups(groups.collect()).into()
            }
            Request::FindCoordinator(_) if version < FIND_COORDINATOR_KEYS_FROM => {
                failed!(FindCoordinatorResponse).with_node_id((-1).into()).with_port(-1).into()
            }
            Request::FindCoordinator(request) => {
                let failed = Coordinator::default().with_error_code(error_code).with_node_id((-1).into()).with_port(-1);
                let keys = request.coordinator_keys.iter().map(|key| failed.clone().with_key(key.clone()));
                wire::FindCoordinatorResponse::default().with_coordinators(keys.collect()).into()
            }
            Request::JoinGroup(request) => failed!(JoinGroupResponse)
                .with_protocol_name((version < JOIN_GROUP_NULL_PROTOCOL_FROM).then(StrBytes::default))
                .with_member_id(request.member_id.clone())
                .into(),
            Request::AddPartitionsToTxn(request) => {
                let failed = AddPartitionsToTxnPartitionResult::default().with_partition_error_code(error_code);
                let topics = request.v3_and_below_topics.iter().map(|topic| {
                    let partitions = topic.partitions.iter().map(|index| failed.clone().with_partition_index(*index));
                    let result = AddPartitionsToTxnTopicResult::default().with_name(topic.name.clone());
                    result.with_results_by_partition(partitions.collect())
                });
                wire::AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(topics.collect()).into()
            }
            Request::Heartbeat(_) => failed!(HeartbeatResponse).into(),
            Request::LeaveGroup(_) => failed!(LeaveGroupResponse).into(),
            Request::SyncGroup(_) => failed!(SyncGroupResponse).into(),
            Request::InitProducerId(_) => failed!(InitProducerIdResponse).with_producer_epoch(-1).into(),
            Request::AddOffsetsToTxn(_) => failed!(AddOffsetsToTxnResponse).into(),
            Request::EndTxn(_) => failed!(EndTxnResponse).into(),
            Request::ConsumerGroupHeartbeat(_) => failed!(ConsumerGroupHeartbeatResponse).into(),
            Request::ShareGroupHeartbeat(_) => failed!(ShareGroupHeartbeatResponse).into(),
            Request::ShareFetch(_) => failed!(ShareFetchResponse).into(),
            Request::ShareAcknowledge(_) => failed!(ShareAcknowledgeResponse).into(),
            Request::StreamsGroupHeartbeat(_) => {
                wire::StreamsGroupHeartbeatResponse { error_code, ..Default::default() }.into()
            }
            other => admin_error_response(other, version, self.error)?,
        })
    }
}

/// The group and the member of a request that a member sends to its coordinator.
pub fn group_and_member(request: &Request) -> Option<(&str, &str)> {
    Some(match request {
        Request::JoinGroup(request) => (&request.group_id, &request.member_id),
        Request::SyncGroup(request) => (&request.group_id, &request.member_id),
        Request::Heartbeat(request) => (&request.group_id, &request.member_id),
        Request::OffsetCommit(request) => (&request.group_id, &request.member_id),
        Request::TxnOffsetCommit(request) => (&request.group_id, &request.member_id),
        Request::ConsumerGroupHeartbeat(request) => (&request.group_id, &request.member_id),
        Request::ShareGroupHeartbeat(request) => (&request.group_id, &request.member_id),
        Request::StreamsGroupHeartbeat(request) => (&request.group_id, &request.member_id),
        _ => return None,
    })
}

/// The transactional id of a request that changes a transaction at its coordinator.
pub fn coordinated_transaction(request: &Request) -> Option<&str> {
    Some(match request {
        Request::AddPartitionsToTxn(request) => &request.v3_and_below_transactional_id,
        Request::AddOffsetsToTxn(request) => &request.transactional_id,
        Request::EndTxn(request) => &request.transactional_id,
        _ => return None,
    })
}

/// Replaces the topics that have failed.
fn replace_topics<T>(topics: &mut Vec<T>, failed: Vec<T>, is_same: impl Fn(&T, &T) -> bool) {
    topics.retain(|topic| !failed.iter().any(|other| is_same(topic, other)));
    topics.extend(failed);
}

fn merge_errors(response: &mut Response, failed: Response) {
    match (response, failed) {
        (Response::Produce(response), Response::Produce(failed)) => {
            replace_topics(&mut response.responses, failed.responses, |one, other| {
                if other.topic_id.is_nil() { one.name == other.name } else { one.topic_id == other.topic_id }
            });
        }
        (Response::Fetch(response), Response::Fetch(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| {
                if other.id.is_none() { one.name == other.name } else { one.id == other.id }
            });
        }
        (Response::ListOffsets(response), Response::ListOffsets(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| one.name == other.name);
        }
        (Response::Metadata(response), Response::Metadata(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| one.name == other.name);
        }
        (Response::OffsetCommit(response), Response::OffsetCommit(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| one.name == other.name);
        }
        (Response::TxnOffsetCommit(response), Response::TxnOffsetCommit(failed)) => {
            replace_topics(&mut response.topics, failed.topics, |one, other| one.name == other.name);
        }
        _ => {}
    }
}

/// The errors of topics whose requests the broker still handles.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingTopicErrors(BTreeMap<RequestToken, (ConnectionId, Response)>);

impl PendingTopicErrors {
    /// Adds the errors to the responses of a step. With acks=0, the client only notices that its connection is closed.
    pub fn apply(&mut self, cx: &mut Ctx) {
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
                Effect::NoResponse { token } => closing.extend(self.0.remove(token).map(|(connection, _)| connection)),
                _ => {}
            }
        }
        cx.effects_mut().extend(closing.into_iter().map(Effect::CloseConnection));
    }

    pub fn on_connection_closed(&mut self, closed: ConnectionId) {
        self.0.retain(|_, (connection, _)| *connection != closed);
    }
}

impl Broker {
    /// Handles a request that gets an error. Returns what remains to be handled.
    pub(crate) fn inject_error(
        &mut self,
        cx: &mut Ctx,
        caller: &RequestContext,
        mut request: Request,
        injected: &InjectedError,
    ) -> Option<Request> {
        self.change_state_for_error(cx, &request, injected.error);
        if let Some(failed) = injected.fail_topics(&mut request, &self.image) {
            self.topic_errors.0.insert(caller.token, (caller.connection, failed));
        } else if let Some(response) = injected.fail_request(&request, caller.header.version) {
            cx.respond(caller.token, response);
            return None;
        }
        Some(request)
    }

    fn change_state_for_error(&mut self, cx: &mut Ctx, request: &Request, error: ErrorCode) {
        match (error, group_and_member(request), coordinated_transaction(request)) {
            (ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch, Some((group, member)), _) => {
                self.force_rebalance(cx, group, &[Arc::from(member)]);
            }
            (ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration, Some((group, _)), _) => {
                self.force_rebalance(cx, group, &[]);
            }
            (ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch, _, Some(id)) => {
                // Another broker may be the coordinator by now.
                let _ = self.with_txn_coordinators(cx, |txns, cx, context| {
                    txns.with_shard(cx, context, id, |shard, cx, context, id| shard.abort_if_ongoing(cx, context, id))
                });
            }
            _ => {}
        }
    }

    /// Removes members from a group that this broker coordinates, and starts a rebalance.
    pub(crate) fn force_rebalance(&mut self, cx: &mut Ctx, group: &str, evicted: &[Arc<str>]) {
        // Another broker may be the coordinator by now.
        let _ = self.with_group_coordinators(cx, |groups, cx, context| {
            groups.with_shard(cx, context, group, |shard, cx, context, id| {
                shard.force_rebalance(cx, context, id, evicted);
            })
        });
    }

    /// The ids of a group's members; `None` unless this broker is its coordinator and has loaded it.
    pub fn group_member_ids(&self, group: &str) -> Option<Vec<Arc<str>>> {
        let partition = crate::group::partition_of(&self.image, group)?;
        let shard = self.groups.shards().find(|shard| shard.id() == partition && shard.is_active())?;
        Some(shard.member_ids(group))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::codec::{RequestHeader, encode_response};

    macro_rules! define_default_requests {
        ($($name:ident = $key:literal, $min:literal, $max:literal, $by:ident, $request:ident, $response:ident;)*) => {
            fn default_request(api: ApiKey) -> Request {
                match api { $(ApiKey::$name => Request::$name(wire::$request::default()),)* }
            }
        };
    }
    kafkarium_protocol::for_each_api!(define_default_requests);

    #[test]
    fn each_injectable_api_has_an_error_response_in_every_version() {
        let injected = InjectedError { error: ErrorCode::NotCoordinator, topic: None };
        for api in ApiKey::ALL.iter().copied() {
            for version in api.min_version()..=api.max_version() {
                let mut request = default_request(api);
                let failed = injected.fail_topics(&mut request, &MetadataImage::default());
                let response = failed.or_else(|| injected.fail_request(&request, version));
                assert_eq!(response.is_some(), injectable_apis().any(|other| other == api), "{api:?}");
                let header = RequestHeader { api, version, correlation_id: 0, client_id: None, client_host: None };
                if let Some(response) = response {
                    encode_response(&header, &response).unwrap_or_else(|error| panic!("{api:?} {version}: {error}"));
                }
            }
        }
    }
}
