//! Rules of requests that change or describe topics and configurations.

use super::{Admission, Guarded, Rights, take_out};
use crate::engine::access::acl::Operation::{self, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs};
use crate::protocol::error::ErrorCode;
use kafka_protocol::messages as m;
use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{alter_configs_response, describe_configs_response, incremental_alter_configs_response};
use kafka_protocol::protocol::StrBytes;

const TOPIC_REFUSED: i16 = ErrorCode::TopicAuthorizationFailed as i16;

/// Types of `ConfigResource`; all others concern brokers.
const TOPIC: i8 = 2;
const GROUP: i8 = 32;

impl Guarded for m::CreateTopicsRequest {
    type Answer = m::CreateTopicsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        if rights.may_cluster(Create) {
            return Admission::Whole;
        }
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Create, &topic.name));
        Admission::but_for(refused, |refused| {
            let topics = refused.into_iter().map(|topic| {
                CreatableTopicResult::default()
                    .with_name(topic.name)
                    .with_error_code(TOPIC_REFUSED)
                    .with_error_message(Some(StrBytes::from_static_str("Authorization failed.")))
            });
            m::CreateTopicsResponse::default().with_topics(topics.collect())
        })
    }

    /// A client that may create a topic may lack the right to see its configuration.
    fn review(answer: &mut m::CreateTopicsResponse, rights: &Rights, _version: i16) {
        for topic in answer.topics.iter_mut().filter(|topic| topic.error_code == 0) {
            if !rights.may_topic(DescribeConfigs, &topic.name) {
                let told = CreatableTopicResult::default().with_name(topic.name.clone()).with_topic_id(topic.topic_id);
                *topic = told.with_topic_config_error_code(TOPIC_REFUSED).with_error_message(None);
            }
        }
    }

    fn join(answer: &mut m::CreateTopicsResponse, refused: m::CreateTopicsResponse) {
        answer.topics.extend(refused.topics);
    }
}

impl Guarded for m::DeleteTopicsRequest {
    type Answer = m::DeleteTopicsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        if rights.may_cluster(Delete) {
            return Admission::Whole;
        }
        // The controller may know a topic that this broker does not know, so only a topic with the right is forwarded.
        let refusal = |name: &str| match rights.may_topic(Describe, name) {
            true if rights.may_topic(Delete, name) => None,
            true if !rights.image.topic_ids.contains_key(name) => Some(ErrorCode::UnknownTopicOrPartition),
            _ => Some(ErrorCode::TopicAuthorizationFailed),
        };
        let result = |error: ErrorCode| DeletableTopicResult::default().with_error_code(error.code());
        let mut answers = Vec::new();
        self.topic_names.retain(|name| {
            let Some(error) = refusal(name) else { return true };
            answers.push(result(error).with_name(Some(name.clone())));
            false
        });
        self.topics.retain(|topic| {
            let given = topic.name.as_ref().map_or("", |name| name.0.as_str());
            let answer = match rights.topic_name(given, topic.topic_id) {
                None => result(ErrorCode::UnknownTopicId).with_name(None),
                Some(name) => {
                    let Some(error) = refusal(name) else { return true };
                    let is_told = topic.topic_id.is_nil() || rights.may_topic(Describe, name);
                    let name = m::TopicName(StrBytes::from_string(name.to_owned()));
                    result(error).with_name(is_told.then_some(name))
                }
            };
            answers.push(answer.with_topic_id(topic.topic_id));
            false
        });
        Admission::but_for(answers, |answers| m::DeleteTopicsResponse::default().with_responses(answers))
    }

    fn join(answer: &mut m::DeleteTopicsResponse, refused: m::DeleteTopicsResponse) {
        answer.responses.extend(refused.responses);
    }
}

impl Guarded for m::CreatePartitionsRequest {
    type Answer = m::CreatePartitionsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Alter, &topic.name));
        Admission::but_for(refused, |refused| {
            let topics = refused.into_iter().map(|topic| {
                CreatePartitionsTopicResult::default().with_name(topic.name).with_error_code(TOPIC_REFUSED)
            });
            m::CreatePartitionsResponse::default().with_results(topics.collect())
        })
    }

    fn join(answer: &mut m::CreatePartitionsResponse, refused: m::CreatePartitionsResponse) {
        answer.results.extend(refused.results);
    }
}

/// The error if a client lacks a right on a resource with a configuration; `None` if it has it.
fn refusal(rights: &Rights, operation: Operation, kind: i8, name: &str) -> Option<ErrorCode> {
    let (may, error) = match kind {
        TOPIC => (rights.may_topic(operation, name), ErrorCode::TopicAuthorizationFailed),
        GROUP => (rights.may_group(operation, name), ErrorCode::GroupAuthorizationFailed),
        _ => (rights.may_cluster(operation), ErrorCode::ClusterAuthorizationFailed),
    };
    (!may).then_some(error)
}

/// Requests about the configurations of resources, with a result for each.
macro_rules! of_configs {
    ($($request:ident => $response:ident, $operation:ident, $field:ident: $result:path;)*) => {
        $(impl Guarded for m::$request {
            type Answer = m::$response;

            fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
                let mut answers = Vec::new();
                self.resources.retain(|resource| {
                    let (kind, name) = (resource.resource_type, &resource.resource_name);
                    let Some(error) = refusal(rights, $operation, kind, name) else { return true };
                    let answer = <$result>::default().with_resource_type(kind).with_resource_name(name.clone());
                    answers.push(answer.with_error_code(error.code()).with_error_message(None));
                    false
                });
                Admission::but_for(answers, |answers| {
                    let mut response = m::$response::default();
                    response.$field = answers;
                    response
                })
            }

            fn join(answer: &mut m::$response, refused: m::$response) {
                answer.$field.extend(refused.$field);
            }
        })*
    };
}
of_configs! {
    AlterConfigsRequest => AlterConfigsResponse, AlterConfigs,
        responses: alter_configs_response::AlterConfigsResourceResponse;
    DescribeConfigsRequest => DescribeConfigsResponse, DescribeConfigs,
        results: describe_configs_response::DescribeConfigsResult;
    IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse, AlterConfigs,
        responses: incremental_alter_configs_response::AlterConfigsResourceResponse;
}
