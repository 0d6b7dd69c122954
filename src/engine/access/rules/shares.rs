//! Rules of requests about share groups and their records (KIP-932).

use super::{AuthorizableRequest, Authorizer, AuthzResult, take_denied_items};
use crate::api::share_group_state::{ShareStateApiRequest, error_response};
use crate::api::visible::{GROUP_OPERATIONS, OPERATIONS_OMITTED};
use kafka_protocol::messages as m;
use kafka_protocol::messages::{GroupId, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::Operation::{ClusterAction, Delete, Describe, Read};
use kafkarium_base::acl::ResourceType;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::share_state::NO_START_OFFSET;

const GROUP_AUTH_FAILED: i16 = ErrorCode::GroupAuthorizationFailed as i16;
const TOPIC_AUTH_FAILED: i16 = ErrorCode::TopicAuthorizationFailed as i16;

impl AuthorizableRequest for m::ShareGroupHeartbeatRequest {
    type Response = m::ShareGroupHeartbeatResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let error_response =
            |error| m::ShareGroupHeartbeatResponse::default().with_error_code(error);
        if !rights.allows_group(Read, &self.group_id) {
            return AuthzResult::Denied(error_response(GROUP_AUTH_FAILED).into());
        }

        let mut topics = self.subscribed_topic_names.iter().flatten();
        let is_allowed = topics.all(|topic| rights.allows_topic(Describe, topic));
        AuthzResult::allow_if(is_allowed, || error_response(TOPIC_AUTH_FAILED))
    }
}

impl AuthorizableRequest for m::ShareGroupDescribeRequest {
    type Response = m::ShareGroupDescribeResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied =
            take_denied_items(&mut self.group_ids, |id| !rights.allows_group(Describe, id));
        let group = |id: GroupId| {
            m::share_group_describe_response::DescribedGroup::default()
                .with_group_id(id)
                .with_error_code(GROUP_AUTH_FAILED)
        };
        AuthzResult::allow_partially(denied, |denied| {
            m::ShareGroupDescribeResponse::default()
                .with_groups(denied.into_iter().map(group).collect())
        })
    }

    /// A group is hidden if the client may not describe one of its topics
    /// (`handleShareGroupDescribe`).
    fn filter_response(
        response: &mut m::ShareGroupDescribeResponse,
        rights: &Authorizer,
        _version: i16,
    ) {
        for group in &mut response.groups {
            if group.authorized_operations != OPERATIONS_OMITTED {
                group.authorized_operations = rights.authorized_operations(
                    GROUP_OPERATIONS,
                    ResourceType::Group,
                    &group.group_id,
                );
            }

            let mut topics = group.members.iter().flat_map(|member| {
                let assigned =
                    member.assignment.topic_partitions.iter().map(|topic| &topic.topic_name);
                member.subscribed_topic_names.iter().chain(assigned)
            });
            if topics.any(|topic| !rights.allows_topic(Describe, topic)) {
                let message = "The group has described topic(s) that the client is not authorized \
                               to describe.";
                *group = m::share_group_describe_response::DescribedGroup::default()
                    .with_group_id(group.group_id.clone())
                    .with_error_code(TOPIC_AUTH_FAILED)
                    .with_error_message(Some(StrBytes::from_static_str(message)));
            }
        }
    }

    fn merge_denial_errors(
        response: &mut m::ShareGroupDescribeResponse,
        denied: m::ShareGroupDescribeResponse,
    ) {
        response.groups.extend(denied.groups);
    }
}

/// Requests of a share session. It names its partitions only once, so the leader checks each when
/// it is used.
macro_rules! impl_session_rules {
    ($($request:ident => $response:ident;)*) => {
        $(impl AuthorizableRequest for m::$request {
            type Response = m::$response;

            fn authorize(&mut self, authorizer: &Authorizer, _version: i16) -> AuthzResult {
                let allows = self.group_id.as_ref().is_none_or(|group| authorizer.allows_group(Read, group));
                AuthzResult::allow_if(allows, || m::$response::default().with_error_code(GROUP_AUTH_FAILED))
            }
        })*
    };
}
impl_session_rules! {
    ShareFetchRequest => ShareFetchResponse;
    ShareAcknowledgeRequest => ShareAcknowledgeResponse;
}

/// Requests of brokers.
macro_rules! impl_inter_broker_rules {
    ($($request:ident => $response:ident;)*) => {
        $(impl AuthorizableRequest for m::$request {
            type Response = m::$response;

            fn authorize(&mut self, authorizer: &Authorizer, _version: i16) -> AuthzResult {
                let allows = authorizer.allows_cluster(ClusterAction);
                AuthzResult::allow_if(allows, || error_response(Self::API, self.partition_requests(), ErrorCode::ClusterAuthorizationFailed))
            }
        })*
    };
}
impl_inter_broker_rules! {
    InitializeShareGroupStateRequest => InitializeShareGroupStateResponse;
    ReadShareGroupStateRequest => ReadShareGroupStateResponse;
    WriteShareGroupStateRequest => WriteShareGroupStateResponse;
    DeleteShareGroupStateRequest => DeleteShareGroupStateResponse;
    ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse;
}

impl AuthorizableRequest for m::DescribeShareGroupOffsetsRequest {
    type Response = m::DescribeShareGroupOffsetsResponse;

    /// Needs Describe on each group and on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        use m::describe_share_group_offsets_response as response;
        let partition = |index: &i32| {
            response::DescribeShareGroupOffsetsResponsePartition::default()
                .with_partition_index(*index)
                .with_start_offset(NO_START_OFFSET)
                .with_error_code(TOPIC_AUTH_FAILED)
        };

        let mut results = Vec::new();
        self.groups.retain_mut(|group| {
            let result = response::DescribeShareGroupOffsetsResponseGroup::default()
                .with_group_id(group.group_id.clone());
            if !rights.allows_group(Describe, &group.group_id) {
                results.push(result.with_error_code(GROUP_AUTH_FAILED));
                return false;
            }

            let Some(topics) = &mut group.topics else { return true };
            let denied = take_denied_items(topics, |topic| {
                !rights.allows_topic(Describe, &topic.topic_name)
            });
            if !denied.is_empty() {
                let topics = denied.into_iter().map(|topic| {
                    response::DescribeShareGroupOffsetsResponseTopic::default()
                        .with_partitions(topic.partitions.iter().map(partition).collect())
                        .with_topic_name(topic.topic_name)
                });
                results.push(result.with_topics(topics.collect()));
            }
            true
        });

        AuthzResult::allow_partially(results, |results| {
            m::DescribeShareGroupOffsetsResponse::default().with_groups(results)
        })
    }

    /// For a request for all topics: returns only those that the client may describe.
    fn filter_response(
        response: &mut m::DescribeShareGroupOffsetsResponse,
        rights: &Authorizer,
        _version: i16,
    ) {
        for group in &mut response.groups {
            group.topics.retain(|topic| rights.allows_topic(Describe, &topic.topic_name));
        }
    }

    fn merge_denial_errors(
        response: &mut m::DescribeShareGroupOffsetsResponse,
        denied: m::DescribeShareGroupOffsetsResponse,
    ) {
        for group in denied.groups {
            match response.groups.iter_mut().find(|existing| existing.group_id == group.group_id) {
                // A group with an error has no topics.
                Some(existing) if existing.error_code == 0 => existing.topics.extend(group.topics),
                Some(_) => {}
                None => response.groups.push(group),
            }
        }
    }
}

impl AuthorizableRequest for m::AlterShareGroupOffsetsRequest {
    type Response = m::AlterShareGroupOffsetsResponse;

    /// Needs Read on the group and on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        use m::alter_share_group_offsets_response as wire_response;
        if !rights.allows_group(Read, &self.group_id) {
            let denied =
                m::AlterShareGroupOffsetsResponse::default().with_error_code(GROUP_AUTH_FAILED);
            return AuthzResult::Denied(denied.into());
        }

        let denied = take_denied_items(&mut self.topics, |topic| {
            !rights.allows_topic(Read, &topic.topic_name)
        });
        AuthzResult::allow_partially(denied, |denied| {
            let partition = |index| {
                wire_response::AlterShareGroupOffsetsResponsePartition::default()
                    .with_partition_index(index)
                    .with_error_code(TOPIC_AUTH_FAILED)
            };
            let topics = denied.into_iter().map(|topic| {
                let partitions =
                    topic.partitions.iter().map(|requested| partition(requested.partition_index));
                wire_response::AlterShareGroupOffsetsResponseTopic::default()
                    .with_topic_name(topic.topic_name)
                    .with_partitions(partitions.collect())
            });
            m::AlterShareGroupOffsetsResponse::default().with_responses(topics.collect())
        })
    }

    fn merge_denial_errors(
        response: &mut m::AlterShareGroupOffsetsResponse,
        denied: m::AlterShareGroupOffsetsResponse,
    ) {
        response.responses.extend(denied.responses);
    }
}

impl AuthorizableRequest for m::DeleteShareGroupOffsetsRequest {
    type Response = m::DeleteShareGroupOffsetsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        use m::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as Topic;
        if !rights.allows_group(Delete, &self.group_id) {
            let denied =
                m::DeleteShareGroupOffsetsResponse::default().with_error_code(GROUP_AUTH_FAILED);
            return AuthzResult::Denied(denied.into());
        }

        let denied = take_denied_items(&mut self.topics, |topic| {
            !rights.allows_topic(Read, &topic.topic_name)
        });
        AuthzResult::allow_partially(denied, |denied| {
            let topic = |name: TopicName| {
                Topic::default().with_topic_name(name).with_error_code(TOPIC_AUTH_FAILED)
            };
            let topics = denied.into_iter().map(|requested| topic(requested.topic_name)).collect();
            m::DeleteShareGroupOffsetsResponse::default().with_responses(topics)
        })
    }

    fn merge_denial_errors(
        response: &mut m::DeleteShareGroupOffsetsResponse,
        denied: m::DeleteShareGroupOffsetsResponse,
    ) {
        response.responses.extend(denied.responses);
    }
}
