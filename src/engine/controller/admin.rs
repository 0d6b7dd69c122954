//! The requests of clients that the active controller decides, and for each API the response in
//! which every part has the same error (Kafka's `getErrorResponse`), for requests that found no
//! controller in time.

use crate::access::login::ANONYMOUS;
use crate::api::admin_handler::{ControllerAdminRequestHandler, ToErrorResponse};
use crate::controller::admin_context::ControllerAdminDecisionContext;
use crate::controller::{alter_configs, brokers, elections, features, reassign, topics};
use kafka_protocol::messages as m;
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::ForwardRequest;

/// The sender of a request, and the version.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AdminRequestOrigin<'a> {
    /// The version of request and response.
    pub version: i16,
    pub principal: &'a str,
    /// The principal's name for quotas, without `User:`; empty for a broker's request.
    pub user: &'a str,
    pub client_id: &'a str,
}

impl AdminRequestOrigin<'_> {
    /// The sender of a forwarded request.
    pub(crate) fn from_forward(forward: &ForwardRequest) -> AdminRequestOrigin<'_> {
        let principal = forward.principal.as_deref();
        AdminRequestOrigin {
            version: forward.header.version,
            principal: principal.unwrap_or(ANONYMOUS),
            user: principal.map_or("", |principal| {
                principal.split_once(':').map_or(principal, |(_, name)| name)
            }),
            client_id: forward.header.client_id.as_deref().unwrap_or_default(),
        }
    }
}

fn error_message(error: ErrorCode) -> Option<StrBytes> {
    Some(StrBytes::from_static_str(error.name()))
}

impl ControllerAdminRequestHandler for m::CreateTopicsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::CreateTopics(topics::create_topics(context, self))
    }
}

impl ToErrorResponse for m::CreateTopicsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        let topic = |topic: &m::create_topics_request::CreatableTopic| {
            m::create_topics_response::CreatableTopicResult::default()
                .with_name(topic.name.clone())
                .with_error_code(error.code())
                .with_error_message(error_message(error))
        };
        let topics = self.topics.iter().map(topic).collect();
        Response::CreateTopics(m::CreateTopicsResponse::default().with_topics(topics))
    }
}

impl ControllerAdminRequestHandler for m::DeleteTopicsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::DeleteTopics(topics::delete_topics(context, self))
    }
}

impl ToErrorResponse for m::DeleteTopicsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        let failed = m::delete_topics_response::DeletableTopicResult::default()
            .with_error_code(error.code());
        let by_name =
            self.topic_names.iter().map(|name| failed.clone().with_name(Some(name.clone())));
        let by_name_or_id = self.topics.iter().map(|topic| {
            failed.clone().with_name(topic.name.clone()).with_topic_id(topic.topic_id)
        });

        let responses = by_name.chain(by_name_or_id).collect();
        Response::DeleteTopics(m::DeleteTopicsResponse::default().with_responses(responses))
    }
}

impl ControllerAdminRequestHandler for m::CreatePartitionsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::CreatePartitions(topics::create_partitions(context, self))
    }
}

impl ToErrorResponse for m::CreatePartitionsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        let result = |topic: &m::create_partitions_request::CreatePartitionsTopic| {
            m::create_partitions_response::CreatePartitionsTopicResult::default()
                .with_name(topic.name.clone())
                .with_error_code(error.code())
                .with_error_message(error_message(error))
        };
        let results = self.topics.iter().map(result).collect();
        Response::CreatePartitions(m::CreatePartitionsResponse::default().with_results(results))
    }
}

impl ControllerAdminRequestHandler for m::AlterConfigsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::AlterConfigs(alter_configs::alter_legacy(context.draft, self))
    }
}

impl ToErrorResponse for m::AlterConfigsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        let result = |resource: &m::alter_configs_request::AlterConfigsResource| {
            m::alter_configs_response::AlterConfigsResourceResponse::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name.clone())
                .with_error_code(error.code())
                .with_error_message(error_message(error))
        };
        let responses = self.resources.iter().map(result).collect();
        Response::AlterConfigs(m::AlterConfigsResponse::default().with_responses(responses))
    }
}

impl ControllerAdminRequestHandler for m::IncrementalAlterConfigsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::IncrementalAlterConfigs(alter_configs::alter_incremental(context.draft, self))
    }
}

impl ToErrorResponse for m::IncrementalAlterConfigsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        let result = |resource: &m::incremental_alter_configs_request::AlterConfigsResource| {
            m::incremental_alter_configs_response::AlterConfigsResourceResponse::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name.clone())
                .with_error_code(error.code())
                .with_error_message(error_message(error))
        };
        let responses = self.resources.iter().map(result).collect();
        Response::IncrementalAlterConfigs(
            m::IncrementalAlterConfigsResponse::default().with_responses(responses),
        )
    }
}

impl ControllerAdminRequestHandler for m::ElectLeadersRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::ElectLeaders(elections::elect_leaders(context.draft, context.version, self))
    }
}

impl ToErrorResponse for m::ElectLeadersRequest {
    /// Version 0 has no top-level error, only one per partition
    /// (`ElectLeadersRequest.getErrorResponse`).
    fn error_response(&self, version: i16, error: ErrorCode) -> Response {
        let partition = |number: &i32| {
            m::elect_leaders_response::PartitionResult::default()
                .with_partition_id(*number)
                .with_error_code(error.code())
                .with_error_message(error_message(error))
        };
        let topic = |topic: &m::elect_leaders_request::TopicPartitions| {
            m::elect_leaders_response::ReplicaElectionResult::default()
                .with_topic(topic.topic.clone())
                .with_partition_result(topic.partitions.iter().map(partition).collect())
        };

        let response = m::ElectLeadersResponse::default()
            .with_error_code(if version >= 1 { error.code() } else { 0 })
            .with_replica_election_results(
                self.topic_partitions.iter().flatten().map(topic).collect(),
            );
        Response::ElectLeaders(response)
    }
}

/// The error response of an API with one top-level error.
macro_rules! impl_top_level_error {
    ($($request:ident => $name:ident, $response:ident;)*) => {
        $(impl ToErrorResponse for m::$request {
            fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
                let response = m::$response::default().with_error_code(error.code());
                Response::$name(response.with_error_message(error_message(error)))
            }
        })*
    };
}
impl_top_level_error! {
    AlterPartitionReassignmentsRequest => AlterPartitionReassignments, AlterPartitionReassignmentsResponse;
    ListPartitionReassignmentsRequest => ListPartitionReassignments, ListPartitionReassignmentsResponse;
    DescribeQuorumRequest => DescribeQuorum, DescribeQuorumResponse;
    UnregisterBrokerRequest => UnregisterBroker, UnregisterBrokerResponse;
    UpdateFeaturesRequest => UpdateFeatures, UpdateFeaturesResponse;
    AddRaftVoterRequest => AddRaftVoter, AddRaftVoterResponse;
    RemoveRaftVoterRequest => RemoveRaftVoter, RemoveRaftVoterResponse;
}

impl ControllerAdminRequestHandler for m::AlterPartitionReassignmentsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::AlterPartitionReassignments(reassign::alter_reassignments(
            context.draft,
            context.version,
            self,
        ))
    }
}

impl ControllerAdminRequestHandler for m::ListPartitionReassignmentsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::ListPartitionReassignments(reassign::list_reassignments(
            context.draft.image,
            self,
        ))
    }
}

impl ControllerAdminRequestHandler for m::UnregisterBrokerRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::UnregisterBroker(brokers::unregister_broker(
            context.sessions,
            context.draft,
            self,
        ))
    }
}

impl ControllerAdminRequestHandler for m::UpdateFeaturesRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        Response::UpdateFeatures(features::update_features(context.draft, context.version, self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::api::ApiKey;
    use kafkarium_protocol::codec::{
        AdminRequest, RequestHeader, decode_response, encode_response,
    };

    /// One request of each API with something to refuse, and the first version that can express it.
    fn requests() -> Vec<(ApiKey, i16, AdminRequest)> {
        let name = || m::TopicName(StrBytes::from_static_str("orders"));
        let text = || StrBytes::from_static_str("orders");
        let create = m::create_topics_request::CreatableTopic::default().with_name(name());
        let delete = m::delete_topics_request::DeleteTopicState::default()
            .with_topic_id(uuid::Uuid::from_u128(9));
        let grow = m::create_partitions_request::CreatePartitionsTopic::default().with_name(name());
        let alter =
            m::alter_configs_request::AlterConfigsResource::default().with_resource_name(text());
        let change = m::incremental_alter_configs_request::AlterConfigsResource::default()
            .with_resource_name(text());
        let elect = m::elect_leaders_request::TopicPartitions::default()
            .with_topic(name())
            .with_partitions(vec![1]);
        let all_from_first = |api: ApiKey, request: AdminRequest| (api, api.min_version(), request);
        vec![
            all_from_first(
                ApiKey::CreateTopics,
                m::CreateTopicsRequest::default().with_topics(vec![create]).into(),
            ),
            all_from_first(
                ApiKey::DeleteTopics,
                m::DeleteTopicsRequest::default().with_topic_names(vec![name()]).into(),
            ),
            (
                ApiKey::DeleteTopics,
                6,
                m::DeleteTopicsRequest::default().with_topics(vec![delete]).into(),
            ),
            all_from_first(
                ApiKey::CreatePartitions,
                m::CreatePartitionsRequest::default().with_topics(vec![grow]).into(),
            ),
            all_from_first(
                ApiKey::AlterConfigs,
                m::AlterConfigsRequest::default().with_resources(vec![alter]).into(),
            ),
            all_from_first(
                ApiKey::IncrementalAlterConfigs,
                m::IncrementalAlterConfigsRequest::default().with_resources(vec![change]).into(),
            ),
            all_from_first(
                ApiKey::ElectLeaders,
                m::ElectLeadersRequest::default().with_topic_partitions(Some(vec![elect])).into(),
            ),
            all_from_first(
                ApiKey::ElectLeaders,
                m::ElectLeadersRequest::default().with_topic_partitions(None).into(),
            ),
            all_from_first(
                ApiKey::AlterPartitionReassignments,
                m::AlterPartitionReassignmentsRequest::default().into(),
            ),
            all_from_first(
                ApiKey::ListPartitionReassignments,
                m::ListPartitionReassignmentsRequest::default().into(),
            ),
            all_from_first(ApiKey::DescribeQuorum, m::DescribeQuorumRequest::default().into()),
            all_from_first(
                ApiKey::CreateAcls,
                m::CreateAclsRequest::default().with_creations(vec![Default::default()]).into(),
            ),
            all_from_first(
                ApiKey::DeleteAcls,
                m::DeleteAclsRequest::default().with_filters(vec![Default::default()]).into(),
            ),
            all_from_first(
                ApiKey::AlterUserScramCredentials,
                m::AlterUserScramCredentialsRequest::default()
                    .with_deletions(vec![Default::default()])
                    .into(),
            ),
            all_from_first(
                ApiKey::AlterClientQuotas,
                m::AlterClientQuotasRequest::default()
                    .with_entries(vec![Default::default()])
                    .into(),
            ),
            all_from_first(
                ApiKey::CreateDelegationToken,
                m::CreateDelegationTokenRequest::default().into(),
            ),
            all_from_first(
                ApiKey::RenewDelegationToken,
                m::RenewDelegationTokenRequest::default().into(),
            ),
            all_from_first(
                ApiKey::ExpireDelegationToken,
                m::ExpireDelegationTokenRequest::default().into(),
            ),
            all_from_first(ApiKey::UnregisterBroker, m::UnregisterBrokerRequest::default().into()),
            all_from_first(ApiKey::UpdateFeatures, m::UpdateFeaturesRequest::default().into()),
            all_from_first(ApiKey::AddRaftVoter, m::AddRaftVoterRequest::default().into()),
            all_from_first(ApiKey::RemoveRaftVoter, m::RemoveRaftVoterRequest::default().into()),
        ]
    }

    #[test]
    fn every_version_can_encode_an_error_response() {
        for (api, first, request) in requests() {
            for version in first..=api.max_version() {
                let header = RequestHeader {
                    api,
                    version,
                    correlation_id: 7,
                    client_id: None,
                    client_host: None,
                };
                let response = request.error_response(version, ErrorCode::RequestTimedOut);
                let frame =
                    encode_response(&header, &response).unwrap_or_else(|error| panic!("{error}"));
                decode_response(api, version, frame.to_bytes().slice(4..)).expect("decodes");
            }
        }
    }

    #[test]
    fn elect_leaders_version_zero_has_only_partition_errors() {
        let elect = m::elect_leaders_request::TopicPartitions::default().with_partitions(vec![1]);
        let elect = m::ElectLeadersRequest::default().with_topic_partitions(Some(vec![elect]));
        for version in 0..=2 {
            let Response::ElectLeaders(response) =
                elect.error_response(version, ErrorCode::RequestTimedOut)
            else {
                panic!("another API's")
            };
            let code = ErrorCode::RequestTimedOut.code();
            assert_eq!(response.error_code, if version == 0 { 0 } else { code });
            assert_eq!(response.replica_election_results[0].partition_result[0].error_code, code);
        }
    }
}
