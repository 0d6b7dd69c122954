//! Rules of requests that change or describe topics and configurations.

use super::{AuthorizableRequest, Authorizer, AuthzResult, take_denied_items};
use kafka_protocol::messages as m;
use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{
    alter_configs_response, describe_configs_response, incremental_alter_configs_response,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::Operation::{
    self, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::requests::{GROUP_RESOURCE, TOPIC_RESOURCE};

const TOPIC_AUTH_FAILED: i16 = ErrorCode::TopicAuthorizationFailed as i16;

impl AuthorizableRequest for m::CreateTopicsRequest {
    type Response = m::CreateTopicsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        if rights.allows_cluster(Create) {
            return AuthzResult::Allowed;
        }

        let refused =
            take_denied_items(&mut self.topics, |topic| !rights.allows_topic(Create, &topic.name));
        AuthzResult::allow_partially(refused, |refused| {
            let topics = refused.into_iter().map(|topic| {
                CreatableTopicResult::default()
                    .with_name(topic.name)
                    .with_error_code(TOPIC_AUTH_FAILED)
                    .with_error_message(Some(StrBytes::from_static_str("Authorization failed.")))
            });
            m::CreateTopicsResponse::default().with_topics(topics.collect())
        })
    }

    /// A client that may create a topic may lack the right to see its configuration.
    fn filter_response(response: &mut m::CreateTopicsResponse, rights: &Authorizer, _version: i16) {
        for topic in response.topics.iter_mut().filter(|topic| topic.error_code == 0) {
            if !rights.allows_topic(DescribeConfigs, &topic.name) {
                let redacted = CreatableTopicResult::default()
                    .with_name(topic.name.clone())
                    .with_topic_id(topic.topic_id);
                *topic = redacted
                    .with_topic_config_error_code(TOPIC_AUTH_FAILED)
                    .with_error_message(None);
            }
        }
    }

    fn merge_denial_errors(
        response: &mut m::CreateTopicsResponse,
        refused: m::CreateTopicsResponse,
    ) {
        response.topics.extend(refused.topics);
    }
}

impl AuthorizableRequest for m::DeleteTopicsRequest {
    type Response = m::DeleteTopicsResponse;

    /// Needs Delete on the cluster, or Describe and Delete on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        if rights.allows_cluster(Delete) {
            return AuthzResult::Allowed;
        }

        // The controller may know a topic that this broker does not know, so only a topic with the
        // right is forwarded.
        let authorization_error = |name: &str| {
            if !rights.allows_topic(Describe, name) {
                return Some(ErrorCode::TopicAuthorizationFailed);
            }
            if rights.allows_topic(Delete, name) {
                None
            } else if rights.image.topic_ids.contains_key(name) {
                Some(ErrorCode::TopicAuthorizationFailed)
            } else {
                Some(ErrorCode::UnknownTopicOrPartition)
            }
        };
        let result =
            |error: ErrorCode| DeletableTopicResult::default().with_error_code(error.code());

        let mut results = Vec::new();
        self.topic_names.retain(|name| {
            let Some(error) = authorization_error(name) else { return true };
            results.push(result(error).with_name(Some(name.clone())));
            false
        });

        // Newer versions can give a topic by id. The response must not reveal a hidden name then.
        self.topics.retain(|topic| {
            let given = topic.name.as_ref().map_or("", |name| name.0.as_str());
            let entry = match rights.topic_name(given, topic.topic_id) {
                None => result(ErrorCode::UnknownTopicId).with_name(None),
                Some(name) => {
                    let Some(error) = authorization_error(name) else { return true };
                    let is_visible = topic.topic_id.is_nil() || rights.allows_topic(Describe, name);
                    let name = m::TopicName(StrBytes::from_string(name.to_owned()));
                    result(error).with_name(is_visible.then_some(name))
                }
            };
            results.push(entry.with_topic_id(topic.topic_id));
            false
        });

        AuthzResult::allow_partially(results, |results| {
            m::DeleteTopicsResponse::default().with_responses(results)
        })
    }

    fn merge_denial_errors(
        response: &mut m::DeleteTopicsResponse,
        refused: m::DeleteTopicsResponse,
    ) {
        response.responses.extend(refused.responses);
    }
}

impl AuthorizableRequest for m::CreatePartitionsRequest {
    type Response = m::CreatePartitionsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let refused =
            take_denied_items(&mut self.topics, |topic| !rights.allows_topic(Alter, &topic.name));
        AuthzResult::allow_partially(refused, |refused| {
            let topics = refused.into_iter().map(|topic| {
                CreatePartitionsTopicResult::default()
                    .with_name(topic.name)
                    .with_error_code(TOPIC_AUTH_FAILED)
            });
            m::CreatePartitionsResponse::default().with_results(topics.collect())
        })
    }

    fn merge_denial_errors(
        response: &mut m::CreatePartitionsResponse,
        refused: m::CreatePartitionsResponse,
    ) {
        response.results.extend(refused.results);
    }
}

/// The error if a client lacks a right on a resource with a configuration; `None` if it has it.
fn config_authorization_error(
    rights: &Authorizer,
    operation: Operation,
    kind: i8,
    name: &str,
) -> Option<ErrorCode> {
    let (is_allowed, error) = match kind {
        TOPIC_RESOURCE => {
            (rights.allows_topic(operation, name), ErrorCode::TopicAuthorizationFailed)
        }
        GROUP_RESOURCE => {
            (rights.allows_group(operation, name), ErrorCode::GroupAuthorizationFailed)
        }
        // All other resource types concern brokers.
        _ => (rights.allows_cluster(operation), ErrorCode::ClusterAuthorizationFailed),
    };
    (!is_allowed).then_some(error)
}

/// Requests about the configurations of resources, with a result for each.
macro_rules! impl_config_rules {
    ($($request:ident => $response:ident, $operation:ident, $field:ident: $result:path;)*) => {
        $(impl AuthorizableRequest for m::$request {
            type Response = m::$response;

            fn authorize(&mut self, authorizer: &Authorizer, _version: i16) -> AuthzResult {
                let mut responses = Vec::new();
                self.resources.retain(|resource| {
                    let kind = resource.resource_type;
                    let name = &resource.resource_name;
                    let Some(error) = config_authorization_error(authorizer, $operation, kind, name) else { return true };
                    let answer = <$result>::default().with_resource_type(kind).with_resource_name(name.clone());
                    responses.push(answer.with_error_code(error.code()).with_error_message(None));
                    false
                });

                AuthzResult::allow_partially(responses, |responses| {
                    let mut response = m::$response::default();
                    response.$field = responses;
                    response
                })
            }

            fn merge_denial_errors(answer: &mut m::$response, refused: m::$response) {
                answer.$field.extend(refused.$field);
            }
        })*
    };
}
impl_config_rules! {
    AlterConfigsRequest => AlterConfigsResponse, AlterConfigs,
        responses: alter_configs_response::AlterConfigsResourceResponse;
    DescribeConfigsRequest => DescribeConfigsResponse, DescribeConfigs,
        results: describe_configs_response::DescribeConfigsResult;
    IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse, AlterConfigs,
        responses: incremental_alter_configs_response::AlterConfigsResourceResponse;
}
