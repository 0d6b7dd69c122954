//! Rules of requests about topics and their records.

use super::{Admission, Guarded, Rights, take_out};
use crate::engine::access::acl::Operation::{ClusterAction, Create, Delete, Describe, Read, Write};
use crate::engine::access::acl::{CLUSTER, ResourceType};
use crate::engine::api::visible::{CLUSTER_OPERATIONS, OPERATIONS_NOT_ASKED, TOPIC_OPERATIONS};
use crate::protocol::batch::Batch;
use crate::protocol::error::ErrorCode;
use crate::protocol::fetch::FetchReply;
use bytes::Bytes;
use kafka_protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use kafka_protocol::messages::describe_producers_response::{PartitionResponse, TopicResponse};
use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic;
use kafka_protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use kafka_protocol::messages::produce_request::TopicProduceData;
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{
    DeleteRecordsRequest, DeleteRecordsResponse, DescribeProducersRequest, DescribeProducersResponse,
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, FetchRequest, ListOffsetsRequest,
    ListOffsetsResponse, MetadataRequest, MetadataResponse, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    ProduceRequest, ProduceResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;

const REFUSED: i16 = ErrorCode::TopicAuthorizationFailed as i16;

impl Guarded for ProduceRequest {
    type Answer = ProduceResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let mut records =
            self.topic_data.iter().flat_map(|topic| &topic.partition_data).filter_map(|data| data.records.as_ref());
        if records.any(is_transactional) {
            let id = self.transactional_id.as_ref();
            if !id.is_some_and(|id| rights.may_transaction(Write, id)) {
                let error = ErrorCode::TransactionalIdAuthorizationFailed;
                return Admission::Refused(produced(std::mem::take(&mut self.topic_data), |_| error).into());
            }
        }
        // The request may wait behind a transaction's verification, and an unknown id may be known by then.
        let refused = take_out(&mut self.topic_data, |topic| {
            rights.topic_name(&topic.name, topic.topic_id).is_none_or(|name| !rights.may_topic(Write, name))
        });
        let error = |topic: &TopicProduceData| match rights.topic_name(&topic.name, topic.topic_id) {
            Some(_) => ErrorCode::TopicAuthorizationFailed,
            None => ErrorCode::UnknownTopicId,
        };
        Admission::but_for(refused, |refused| produced(refused, error))
    }

    fn join(answer: &mut ProduceResponse, refused: ProduceResponse) {
        answer.responses.extend(refused.responses);
    }
}

/// Whether records belong to a transaction. An invalid batch is refused later for every client.
fn is_transactional(records: &Bytes) -> bool {
    Batch::parse_alone(records).is_ok_and(|batch| batch.header.is_transactional())
}

fn produced(topics: Vec<TopicProduceData>, error: impl Fn(&TopicProduceData) -> ErrorCode) -> ProduceResponse {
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

impl Guarded for FetchRequest {
    type Answer = FetchReply;

    /// A session sends its partitions only once, so each partition is checked when it is read.
    fn admit(&mut self, _rights: &Rights, _version: i16) -> Admission {
        Admission::Whole
    }
}

impl Guarded for ListOffsetsRequest {
    type Answer = ListOffsetsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Describe, &topic.name));
        Admission::but_for(refused, |refused| {
            let partition =
                |index| ListOffsetsPartitionResponse::default().with_partition_index(index).with_error_code(REFUSED);
            let topics = refused.into_iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|asked| partition(asked.partition_index)).collect();
                ListOffsetsTopicResponse::default().with_name(topic.name).with_partitions(partitions)
            });
            ListOffsetsResponse::default().with_topics(topics.collect())
        })
    }

    fn join(answer: &mut ListOffsetsResponse, refused: ListOffsetsResponse) {
        answer.topics.extend(refused.topics);
    }
}

impl Guarded for MetadataRequest {
    type Answer = MetadataResponse;

    fn admit(&mut self, rights: &Rights, version: i16) -> Admission {
        let Some(topics) = self.topics.as_mut().filter(|topics| !topics.is_empty()) else { return Admission::Whole };
        let creates = rights.config.auto_create_topics_enable && (version < 4 || self.allow_auto_topic_creation);
        let may_create_any = rights.may_cluster(Create);
        let refused = take_out(topics, |topic| {
            let given = topic.name.as_ref().map_or("", |name| name.0.as_str());
            let Some(name) = rights.topic_name(given, topic.topic_id) else { return false };
            let may_create = || {
                let is_there = rights.image.topic_ids.contains_key(name);
                is_there || !creates || may_create_any || rights.may_topic(Create, name)
            };
            !rights.may_topic(Describe, name) || !may_create()
        });
        if topics.is_empty() && version == 0 {
            // In version 0 an empty list means all.
            return Admission::Refused(hidden(refused, version).into());
        }
        Admission::but_for(refused, |refused| hidden(refused, version))
    }

    /// A topic that the client may not describe looks as if it did not exist.
    fn review(answer: &mut MetadataResponse, rights: &Rights, _version: i16) {
        answer.topics.retain_mut(|topic| {
            let name = topic.name.as_ref().map_or("", |name| name.0.as_str());
            if topic.topic_authorized_operations != OPERATIONS_NOT_ASKED {
                topic.topic_authorized_operations = rights.operations(TOPIC_OPERATIONS, ResourceType::Topic, name);
            }
            // Errors stay: the request no longer contains topics that the client may not describe.
            topic.error_code != 0 || rights.may_topic(Describe, name)
        });
        review_cluster(&mut answer.cluster_authorized_operations, rights);
    }

    fn join(answer: &mut MetadataResponse, refused: MetadataResponse) {
        answer.topics.extend(refused.topics);
    }
}

/// The cluster's authorized operations: none for a client that may not describe it.
pub(super) fn review_cluster(operations: &mut i32, rights: &Rights) {
    if *operations != OPERATIONS_NOT_ASKED {
        let may = rights.may_cluster(Describe);
        *operations = if may { rights.operations(CLUSTER_OPERATIONS, ResourceType::Cluster, CLUSTER) } else { 0 };
    }
}

/// In the response, topics that were requested by name have no id, and those by id no name.
fn hidden(topics: Vec<MetadataRequestTopic>, version: i16) -> MetadataResponse {
    let topic = |topic: MetadataRequestTopic| {
        // A null name is valid from version 12 on.
        let name = topic.name.filter(|_| topic.topic_id.is_nil()).or_else(|| (version < 12).then(TopicName::default));
        MetadataResponseTopic::default()
            .with_error_code(REFUSED)
            .with_name(name)
            .with_topic_id(topic.topic_id)
            .with_topic_authorized_operations(OPERATIONS_NOT_ASKED)
    };
    MetadataResponse::default().with_topics(topics.into_iter().map(topic).collect())
}

impl Guarded for DescribeTopicPartitionsRequest {
    type Answer = DescribeTopicPartitionsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        if self.topics.is_empty() {
            // All topics means all visible ones, so that pages are full and their cursors reveal no others.
            let visible = rights.image.topic_ids.keys().filter(|name| rights.may_topic(Describe, name));
            let asked =
                |name: &String| TopicRequest::default().with_name(TopicName(StrBytes::from_string(name.clone())));
            self.topics = visible.map(asked).collect();
            return match self.topics.is_empty() {
                true => Admission::Refused(DescribeTopicPartitionsResponse::default().into()),
                false => Admission::Whole,
            };
        }
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Describe, &topic.name));
        let topic = |topic: TopicRequest| {
            DescribeTopicPartitionsResponseTopic::default().with_error_code(REFUSED).with_name(Some(topic.name))
        };
        let answer = |refused: Vec<TopicRequest>| {
            DescribeTopicPartitionsResponse::default().with_topics(refused.into_iter().map(topic).collect())
        };
        match self.topics.is_empty() {
            true => Admission::Refused(answer(refused).into()),
            false => Admission::but_for(refused, answer),
        }
    }

    fn review(answer: &mut DescribeTopicPartitionsResponse, rights: &Rights, _version: i16) {
        for topic in answer.topics.iter_mut().filter(|topic| topic.topic_authorized_operations != OPERATIONS_NOT_ASKED)
        {
            let name = topic.name.as_ref().map_or("", |name| name.0.as_str());
            topic.topic_authorized_operations = rights.operations(TOPIC_OPERATIONS, ResourceType::Topic, name);
        }
    }

    fn join(answer: &mut DescribeTopicPartitionsResponse, refused: DescribeTopicPartitionsResponse) {
        answer.topics.extend(refused.topics);
    }
}

impl Guarded for DeleteRecordsRequest {
    type Answer = DeleteRecordsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Delete, &topic.name));
        Admission::but_for(refused, |refused| {
            let partition = |index| {
                DeleteRecordsPartitionResult::default()
                    .with_partition_index(index)
                    .with_low_watermark(-1)
                    .with_error_code(REFUSED)
            };
            let topics = refused.into_iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|asked| partition(asked.partition_index)).collect();
                DeleteRecordsTopicResult::default().with_name(topic.name).with_partitions(partitions)
            });
            DeleteRecordsResponse::default().with_topics(topics.collect())
        })
    }

    fn join(answer: &mut DeleteRecordsResponse, refused: DeleteRecordsResponse) {
        answer.topics.extend(refused.topics);
    }
}

impl Guarded for OffsetForLeaderEpochRequest {
    type Answer = OffsetForLeaderEpochResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        if rights.may_cluster(ClusterAction) {
            return Admission::Whole;
        }
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Describe, &topic.topic));
        Admission::but_for(refused, |refused| {
            let partition = |index| EpochEndOffset::default().with_partition(index).with_error_code(REFUSED);
            let topics = refused.into_iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|asked| partition(asked.partition)).collect();
                OffsetForLeaderTopicResult::default().with_topic(topic.topic).with_partitions(partitions)
            });
            OffsetForLeaderEpochResponse::default().with_topics(topics.collect())
        })
    }

    fn join(answer: &mut OffsetForLeaderEpochResponse, refused: OffsetForLeaderEpochResponse) {
        answer.topics.extend(refused.topics);
    }
}

impl Guarded for DescribeProducersRequest {
    type Answer = DescribeProducersResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Read, &topic.name));
        Admission::but_for(refused, |refused| {
            let partition = |index: &i32| {
                PartitionResponse::default()
                    .with_partition_index(*index)
                    .with_error_code(REFUSED)
                    .with_error_message(None)
            };
            let topics = refused.into_iter().map(|topic| {
                let partitions = topic.partition_indexes.iter().map(partition).collect();
                TopicResponse::default().with_name(topic.name).with_partitions(partitions)
            });
            DescribeProducersResponse::default().with_topics(topics.collect())
        })
    }

    fn join(answer: &mut DescribeProducersResponse, refused: DescribeProducersResponse) {
        answer.topics.extend(refused.topics);
    }
}
