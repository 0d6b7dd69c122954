//! Rules of requests about topics and their records.

use super::{AuthorizableRequest, Authorizer, AuthzResult, take_denied_items};
use crate::api::visible::{CLUSTER_OPERATIONS, OPERATIONS_OMITTED, TOPIC_OPERATIONS};
use bytes::Bytes;
use kafka_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use kafka_protocol::messages::describe_producers_response::{PartitionResponse, TopicResponse};
use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic;
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::produce_request::TopicProduceData;
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{
    DeleteRecordsRequest, DeleteRecordsResponse, DescribeProducersRequest,
    DescribeProducersResponse, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    FetchRequest, ListOffsetsRequest, ListOffsetsResponse, MetadataRequest, MetadataResponse,
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, ProduceRequest, ProduceResponse,
    TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::Operation::{ClusterAction, Create, Delete, Describe, Read, Write};
use kafkarium_base::acl::{CLUSTER_NAME, ResourceType};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::ClientFetchResponse;

const TOPIC_AUTH_FAILED: i16 = ErrorCode::TopicAuthorizationFailed as i16;
/// The first version of Metadata in which a client can forbid the creation of topics.
const OPTIONAL_CREATION_FROM: i16 = 4;
/// The first version of Metadata in whose response the name of a topic can be null.
const NULL_NAME_FROM: i16 = 12;

impl AuthorizableRequest for ProduceRequest {
    type Response = ProduceResponse;

    /// Needs Write on each topic, and on the transactional id if a batch is transactional.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let mut records = self
            .topic_data
            .iter()
            .flat_map(|topic| &topic.partition_data)
            .filter_map(|data| data.records.as_ref());
        if records.any(has_transactional_records) {
            let id = self.transactional_id.as_ref();
            if !id.is_some_and(|id| rights.allows_transactional_id(Write, id)) {
                let error = ErrorCode::TransactionalIdAuthorizationFailed;
                return AuthzResult::Denied(
                    produce_error_response(std::mem::take(&mut self.topic_data), |_| error).into(),
                );
            }
        }

        // The request may wait behind a transaction's verification, and an unknown id may be known
        // by then.
        let denied = take_denied_items(&mut self.topic_data, |topic| {
            rights
                .topic_name(&topic.name, topic.topic_id)
                .is_none_or(|name| !rights.allows_topic(Write, name))
        });
        let error = |topic: &TopicProduceData| match rights.topic_name(&topic.name, topic.topic_id)
        {
            Some(_) => ErrorCode::TopicAuthorizationFailed,
            None => ErrorCode::UnknownTopicId,
        };
        AuthzResult::allow_partially(denied, |denied| produce_error_response(denied, error))
    }

    fn merge_denial_errors(response: &mut ProduceResponse, denied: ProduceResponse) {
        response.responses.extend(denied.responses);
    }
}

/// Whether records belong to a transaction. An invalid batch is refused later for every client.
fn has_transactional_records(records: &Bytes) -> bool {
    Batch::parse_single(records).is_ok_and(|batch| batch.header.is_transactional())
}

fn produce_error_response(
    topics: Vec<TopicProduceData>,
    error: impl Fn(&TopicProduceData) -> ErrorCode,
) -> ProduceResponse {
    let topic = |topic: TopicProduceData| {
        let error = error(&topic);
        let partition = |index| {
            PartitionProduceResponse::default()
                .with_index(index)
                .with_error_code(error.code())
                .with_base_offset(-1)
                .with_log_append_time_ms(-1)
                .with_log_start_offset(-1)
        };
        let partitions = topic.partition_data.iter().map(|data| partition(data.index)).collect();
        TopicProduceResponse::default()
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
            .with_partition_responses(partitions)
    };
    ProduceResponse::default().with_responses(topics.into_iter().map(topic).collect())
}

impl AuthorizableRequest for FetchRequest {
    type Response = ClientFetchResponse;

    /// A session sends its partitions only once, so each partition is checked when it is read.
    fn authorize(&mut self, _rights: &Authorizer, _version: i16) -> AuthzResult {
        AuthzResult::Allowed
    }
}

impl AuthorizableRequest for ListOffsetsRequest {
    type Response = ListOffsetsResponse;

    /// Needs Describe on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied = take_denied_items(&mut self.topics, |topic| {
            !rights.allows_topic(Describe, &topic.name)
        });

        AuthzResult::allow_partially(denied, |denied| {
            let partition = |index| {
                ListOffsetsPartitionResponse::default()
                    .with_partition_index(index)
                    .with_error_code(TOPIC_AUTH_FAILED)
            };
            let topics = denied.into_iter().map(|topic| {
                let partitions = topic
                    .partitions
                    .iter()
                    .map(|requested| partition(requested.partition_index))
                    .collect();
                ListOffsetsTopicResponse::default()
                    .with_name(topic.name)
                    .with_partitions(partitions)
            });
            ListOffsetsResponse::default().with_topics(topics.collect())
        })
    }

    fn merge_denial_errors(response: &mut ListOffsetsResponse, denied: ListOffsetsResponse) {
        response.topics.extend(denied.topics);
    }
}

impl AuthorizableRequest for MetadataRequest {
    type Response = MetadataResponse;

    /// Needs Describe on each requested topic, and Create if the request would create it.
    fn authorize(&mut self, rights: &Authorizer, version: i16) -> AuthzResult {
        let Some(topics) = self.topics.as_mut().filter(|topics| !topics.is_empty()) else {
            return AuthzResult::Allowed;
        };

        let creates = rights.config.auto_create_topics_enable
            && (version < OPTIONAL_CREATION_FROM || self.allow_auto_topic_creation);
        let may_create_any = rights.allows_cluster(Create);
        let denied = take_denied_items(topics, |topic| {
            let given = topic.name.as_ref().map_or("", |name| name.0.as_str());
            let Some(name) = rights.topic_name(given, topic.topic_id) else { return false };
            let may_create = || {
                let exists = rights.image.topic_ids.contains_key(name);
                exists || !creates || may_create_any || rights.allows_topic(Create, name)
            };
            !rights.allows_topic(Describe, name) || !may_create()
        });

        if topics.is_empty() && version == 0 {
            // In version 0 an empty list means all.
            return AuthzResult::Denied(metadata_error_response(denied, version).into());
        }
        AuthzResult::allow_partially(denied, |denied| metadata_error_response(denied, version))
    }

    /// A topic that the client may not describe looks as if it did not exist.
    fn filter_response(response: &mut MetadataResponse, rights: &Authorizer, _version: i16) {
        response.topics.retain_mut(|topic| {
            let name = topic.name.as_ref().map_or("", |name| name.0.as_str());
            if topic.topic_authorized_operations != OPERATIONS_OMITTED {
                topic.topic_authorized_operations =
                    rights.authorized_operations(TOPIC_OPERATIONS, ResourceType::Topic, name);
            }
            // Errors stay: the request no longer contains topics that the client may not describe.
            topic.error_code != 0 || rights.allows_topic(Describe, name)
        });
        filter_cluster_operations(&mut response.cluster_authorized_operations, rights);
    }

    fn merge_denial_errors(response: &mut MetadataResponse, denied: MetadataResponse) {
        response.topics.extend(denied.topics);
    }
}

/// The cluster's authorized operations: none for a client that may not describe it.
pub(super) fn filter_cluster_operations(operations: &mut i32, rights: &Authorizer) {
    if *operations != OPERATIONS_OMITTED {
        *operations = if rights.allows_cluster(Describe) {
            rights.authorized_operations(CLUSTER_OPERATIONS, ResourceType::Cluster, CLUSTER_NAME)
        } else {
            0
        };
    }
}

/// In the response, topics that were requested by name have no id, and those by id no name.
fn metadata_error_response(topics: Vec<MetadataRequestTopic>, version: i16) -> MetadataResponse {
    let topic = |topic: MetadataRequestTopic| {
        let name = match topic.name {
            Some(name) if topic.topic_id.is_nil() => Some(name),
            _ if version < NULL_NAME_FROM => Some(TopicName::default()),
            _ => None,
        };
        MetadataResponseTopic::default()
            .with_error_code(TOPIC_AUTH_FAILED)
            .with_name(name)
            .with_topic_id(topic.topic_id)
            .with_topic_authorized_operations(OPERATIONS_OMITTED)
    };
    MetadataResponse::default().with_topics(topics.into_iter().map(topic).collect())
}

impl AuthorizableRequest for DescribeTopicPartitionsRequest {
    type Response = DescribeTopicPartitionsResponse;

    /// Needs Describe on each topic. If none is left, the handler must not run, because it would
    /// take the empty list for all topics.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        if self.topics.is_empty() {
            // All topics means all visible ones, so that pages are full and their cursors reveal no
            // others.
            let visible =
                rights.image.topic_ids.keys().filter(|name| rights.allows_topic(Describe, name));
            let requested = |name: &String| {
                TopicRequest::default().with_name(TopicName(StrBytes::from_string(name.clone())))
            };
            self.topics = visible.map(requested).collect();
            return AuthzResult::allow_if(
                !self.topics.is_empty(),
                DescribeTopicPartitionsResponse::default,
            );
        }

        let denied = take_denied_items(&mut self.topics, |topic| {
            !rights.allows_topic(Describe, &topic.name)
        });
        let topic = |topic: TopicRequest| {
            DescribeTopicPartitionsResponseTopic::default()
                .with_error_code(TOPIC_AUTH_FAILED)
                .with_name(Some(topic.name))
        };
        let response = |denied: Vec<TopicRequest>| {
            DescribeTopicPartitionsResponse::default()
                .with_topics(denied.into_iter().map(topic).collect())
        };

        if self.topics.is_empty() {
            return AuthzResult::Denied(response(denied).into());
        }
        AuthzResult::allow_partially(denied, response)
    }

    fn filter_response(
        response: &mut DescribeTopicPartitionsResponse,
        rights: &Authorizer,
        _version: i16,
    ) {
        for topic in response
            .topics
            .iter_mut()
            .filter(|topic| topic.topic_authorized_operations != OPERATIONS_OMITTED)
        {
            let name = topic.name.as_ref().map_or("", |name| name.0.as_str());
            topic.topic_authorized_operations =
                rights.authorized_operations(TOPIC_OPERATIONS, ResourceType::Topic, name);
        }
    }

    fn merge_denial_errors(
        response: &mut DescribeTopicPartitionsResponse,
        denied: DescribeTopicPartitionsResponse,
    ) {
        response.topics.extend(denied.topics);
    }
}

impl AuthorizableRequest for DeleteRecordsRequest {
    type Response = DeleteRecordsResponse;

    /// Needs Delete on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied =
            take_denied_items(&mut self.topics, |topic| !rights.allows_topic(Delete, &topic.name));

        AuthzResult::allow_partially(denied, |denied| {
            let partition = |index| {
                DeleteRecordsPartitionResult::default()
                    .with_partition_index(index)
                    .with_low_watermark(-1)
                    .with_error_code(TOPIC_AUTH_FAILED)
            };
            let topics = denied.into_iter().map(|topic| {
                let partitions = topic
                    .partitions
                    .iter()
                    .map(|requested| partition(requested.partition_index))
                    .collect();
                DeleteRecordsTopicResult::default()
                    .with_name(topic.name)
                    .with_partitions(partitions)
            });
            DeleteRecordsResponse::default().with_topics(topics.collect())
        })
    }

    fn merge_denial_errors(response: &mut DeleteRecordsResponse, denied: DeleteRecordsResponse) {
        response.topics.extend(denied.topics);
    }
}

impl AuthorizableRequest for OffsetForLeaderEpochRequest {
    type Response = OffsetForLeaderEpochResponse;

    /// Needs ClusterAction on the cluster, or Describe on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        if rights.allows_cluster(ClusterAction) {
            return AuthzResult::Allowed;
        }

        let denied = take_denied_items(&mut self.topics, |topic| {
            !rights.allows_topic(Describe, &topic.topic)
        });
        AuthzResult::allow_partially(denied, |denied| {
            let partition = |index| {
                EpochEndOffset::default().with_partition(index).with_error_code(TOPIC_AUTH_FAILED)
            };
            let topics = denied.into_iter().map(|topic| {
                let partitions = topic
                    .partitions
                    .iter()
                    .map(|requested| partition(requested.partition))
                    .collect();
                OffsetForLeaderTopicResult::default()
                    .with_topic(topic.topic)
                    .with_partitions(partitions)
            });
            OffsetForLeaderEpochResponse::default().with_topics(topics.collect())
        })
    }

    fn merge_denial_errors(
        response: &mut OffsetForLeaderEpochResponse,
        denied: OffsetForLeaderEpochResponse,
    ) {
        response.topics.extend(denied.topics);
    }
}

impl AuthorizableRequest for DescribeProducersRequest {
    type Response = DescribeProducersResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied =
            take_denied_items(&mut self.topics, |topic| !rights.allows_topic(Read, &topic.name));

        AuthzResult::allow_partially(denied, |denied| {
            let partition = |index: &i32| {
                PartitionResponse::default()
                    .with_partition_index(*index)
                    .with_error_code(TOPIC_AUTH_FAILED)
                    .with_error_message(None)
            };
            let topics = denied.into_iter().map(|topic| {
                let partitions = topic.partition_indexes.iter().map(partition).collect();
                TopicResponse::default().with_name(topic.name).with_partitions(partitions)
            });
            DescribeProducersResponse::default().with_topics(topics.collect())
        })
    }

    fn merge_denial_errors(
        response: &mut DescribeProducersResponse,
        denied: DescribeProducersResponse,
    ) {
        response.topics.extend(denied.topics);
    }
}
