//! Rules of requests about groups and their offsets.

use super::{AuthorizableRequest, Authorizer, AuthzResult, take_denied_items};
use crate::api::visible::{GROUP_OPERATIONS, OPERATIONS_OMITTED};
use crate::group::streams::handlers::heartbeat_error_response as streams_error_response;
use crate::group::streams::topics::{check_topic_names, topic_names};
use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::streams_group_describe_response::DescribedGroup as DescribedStreamsGroup;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, DeleteGroupsResponse,
    DescribeGroupsRequest, DescribeGroupsResponse, GroupId, HeartbeatRequest, HeartbeatResponse,
    JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse, ListGroupsRequest,
    ListGroupsResponse, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest,
    OffsetDeleteResponse, OffsetFetchRequest, OffsetFetchResponse, StreamsGroupDescribeRequest,
    StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
    SyncGroupRequest, SyncGroupResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::Operation::{Delete, Describe, Read};
use kafkarium_base::acl::ResourceType;
use kafkarium_protocol::error::ErrorCode;

const GROUP_AUTH_FAILED: i16 = ErrorCode::GroupAuthorizationFailed as i16;
const TOPIC_AUTH_FAILED: i16 = ErrorCode::TopicAuthorizationFailed as i16;
/// The first version of JoinGroup with a nullable protocol.
const NULL_PROTOCOL_FROM: i16 = 7;
/// The first version of OffsetFetch with several groups.
const OFFSET_FETCH_GROUPS_FROM: i16 = 8;
/// The first version of OffsetFetch with an error for the request.
const OFFSET_FETCH_ERROR_FROM: i16 = 2;

/// Requests of members, which need Read on the group.
macro_rules! impl_member_rules {
    ($($request:ident => $response:ident;)*) => {
        $(impl AuthorizableRequest for $request {
            type Response = $response;

            fn authorize(&mut self, authorizer: &Authorizer, _version: i16) -> AuthzResult {
                let allows = authorizer.allows_group(Read, &self.group_id);
                AuthzResult::allow_if(allows, || $response::default().with_error_code(GROUP_AUTH_FAILED))
            }
        })*
    };
}
impl_member_rules! {
    HeartbeatRequest => HeartbeatResponse;
    LeaveGroupRequest => LeaveGroupResponse;
    SyncGroupRequest => SyncGroupResponse;
}

impl AuthorizableRequest for JoinGroupRequest {
    type Response = JoinGroupResponse;

    fn authorize(&mut self, rights: &Authorizer, version: i16) -> AuthzResult {
        AuthzResult::allow_if(rights.allows_group(Read, &self.group_id), || {
            let protocol = (version < NULL_PROTOCOL_FROM).then(StrBytes::default);
            JoinGroupResponse::default()
                .with_error_code(GROUP_AUTH_FAILED)
                .with_protocol_name(protocol)
        })
    }
}

impl AuthorizableRequest for ConsumerGroupHeartbeatRequest {
    type Response = ConsumerGroupHeartbeatResponse;

    /// Also checks the topics that the member subscribes to by name.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let error_response =
            |error| ConsumerGroupHeartbeatResponse::default().with_error_code(error);
        if !rights.allows_group(Read, &self.group_id) {
            return AuthzResult::Denied(error_response(GROUP_AUTH_FAILED).into());
        }

        let mut topics = self.subscribed_topic_names.iter().flatten();
        let is_allowed = topics.all(|topic| rights.allows_topic(Describe, topic));
        AuthzResult::allow_if(is_allowed, || error_response(TOPIC_AUTH_FAILED))
    }
}

impl AuthorizableRequest for StreamsGroupHeartbeatRequest {
    type Response = StreamsGroupHeartbeatResponse;

    /// Also checks the topics of the request's topology. The coordinator checks those of the
    /// group's topology.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let error_response = |error_code| {
            StreamsGroupHeartbeatResponse::default().with_error_code(error_code).with_status(None)
        };
        if !rights.allows_group(Read, &self.group_id) {
            return AuthzResult::Denied(error_response(GROUP_AUTH_FAILED).into());
        }

        let Some(topology) = &self.topology else { return AuthzResult::Allowed };
        // Before the rights, as in Kafka: no right makes such a topology valid.
        if let Err(invalid) = check_topic_names(topology) {
            return AuthzResult::Denied(streams_error_response(&invalid).into());
        }

        let mut topics = topic_names(topology);
        let is_allowed = topics.all(|topic| rights.allows_topic(Describe, topic));
        AuthzResult::allow_if(is_allowed, || error_response(TOPIC_AUTH_FAILED))
    }
}

impl AuthorizableRequest for StreamsGroupDescribeRequest {
    type Response = StreamsGroupDescribeResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied =
            take_denied_items(&mut self.group_ids, |id| !rights.allows_group(Describe, id));
        AuthzResult::allow_partially(denied, |denied| {
            let group = |group_id| {
                DescribedStreamsGroup::default()
                    .with_group_id(group_id)
                    .with_error_code(GROUP_AUTH_FAILED)
            };
            StreamsGroupDescribeResponse::default()
                .with_groups(denied.into_iter().map(group).collect())
        })
    }

    /// A group is hidden if the client may not describe one of its topics
    /// (`handleStreamsGroupDescribe`).
    fn filter_response(
        response: &mut StreamsGroupDescribeResponse,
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

            let subtopologies =
                group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
            let mut topics = subtopologies.flat_map(|one| {
                let internal =
                    one.repartition_source_topics.iter().chain(&one.state_changelog_topics);
                one.source_topics
                    .iter()
                    .chain(&one.repartition_sink_topics)
                    .chain(internal.map(|info| &info.name))
            });

            if topics.any(|topic| !rights.allows_topic(Describe, topic)) {
                let message = "The described group uses topics that the client is not authorized \
                               to describe.";
                *group = DescribedStreamsGroup::default()
                    .with_group_id(group.group_id.clone())
                    .with_error_code(TOPIC_AUTH_FAILED)
                    .with_error_message(Some(StrBytes::from_static_str(message)));
            }
        }
    }

    fn merge_denial_errors(
        response: &mut StreamsGroupDescribeResponse,
        denied: StreamsGroupDescribeResponse,
    ) {
        response.groups.extend(denied.groups);
    }
}

impl AuthorizableRequest for DescribeGroupsRequest {
    type Response = DescribeGroupsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied = take_denied_items(&mut self.groups, |id| !rights.allows_group(Describe, id));
        let group = |id: GroupId| {
            DescribedGroup::default().with_group_id(id).with_error_code(GROUP_AUTH_FAILED)
        };
        AuthzResult::allow_partially(denied, |denied| {
            DescribeGroupsResponse::default().with_groups(denied.into_iter().map(group).collect())
        })
    }

    fn filter_response(response: &mut DescribeGroupsResponse, rights: &Authorizer, _version: i16) {
        for group in response
            .groups
            .iter_mut()
            .filter(|group| group.authorized_operations != OPERATIONS_OMITTED)
        {
            group.authorized_operations = rights.authorized_operations(
                GROUP_OPERATIONS,
                ResourceType::Group,
                &group.group_id,
            );
        }
    }

    fn merge_denial_errors(response: &mut DescribeGroupsResponse, denied: DescribeGroupsResponse) {
        response.groups.extend(denied.groups);
    }
}

impl AuthorizableRequest for ConsumerGroupDescribeRequest {
    type Response = ConsumerGroupDescribeResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied =
            take_denied_items(&mut self.group_ids, |id| !rights.allows_group(Describe, id));
        let group = |id: GroupId| {
            DescribedConsumerGroup::default().with_group_id(id).with_error_code(GROUP_AUTH_FAILED)
        };
        AuthzResult::allow_partially(denied, |denied| {
            ConsumerGroupDescribeResponse::default()
                .with_groups(denied.into_iter().map(group).collect())
        })
    }

    /// A group is hidden if the client may not describe one of its topics
    /// (`handleConsumerGroupDescribe`).
    fn filter_response(
        response: &mut ConsumerGroupDescribeResponse,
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
                let assigned = member
                    .assignment
                    .topic_partitions
                    .iter()
                    .chain(&member.target_assignment.topic_partitions);
                member.subscribed_topic_names.iter().chain(assigned.map(|topic| &topic.topic_name))
            });

            if topics.any(|topic| !rights.allows_topic(Describe, topic)) {
                let message = "The group has described topic(s) that the client is not authorized \
                               to describe.";
                *group = DescribedConsumerGroup::default()
                    .with_group_id(group.group_id.clone())
                    .with_error_code(TOPIC_AUTH_FAILED)
                    .with_error_message(Some(StrBytes::from_static_str(message)));
            }
        }
    }

    fn merge_denial_errors(
        response: &mut ConsumerGroupDescribeResponse,
        denied: ConsumerGroupDescribeResponse,
    ) {
        response.groups.extend(denied.groups);
    }
}

impl AuthorizableRequest for ListGroupsRequest {
    type Response = ListGroupsResponse;

    fn authorize(&mut self, _rights: &Authorizer, _version: i16) -> AuthzResult {
        AuthzResult::Allowed
    }

    fn filter_response(response: &mut ListGroupsResponse, rights: &Authorizer, _version: i16) {
        if !rights.allows_cluster(Describe) {
            response.groups.retain(|group| rights.allows_group(Describe, &group.group_id));
        }
    }
}

impl AuthorizableRequest for DeleteGroupsRequest {
    type Response = DeleteGroupsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied =
            take_denied_items(&mut self.groups_names, |id| !rights.allows_group(Delete, id));
        let group = |id: GroupId| {
            DeletableGroupResult::default().with_group_id(id).with_error_code(GROUP_AUTH_FAILED)
        };
        AuthzResult::allow_partially(denied, |denied| {
            DeleteGroupsResponse::default().with_results(denied.into_iter().map(group).collect())
        })
    }

    fn merge_denial_errors(response: &mut DeleteGroupsResponse, denied: DeleteGroupsResponse) {
        response.results.extend(denied.results);
    }
}

impl AuthorizableRequest for OffsetCommitRequest {
    type Response = OffsetCommitResponse;

    /// Needs Read on the group and on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let response = |topics: Vec<OffsetCommitRequestTopic>, error| {
            let partition = |index| {
                OffsetCommitResponsePartition::default()
                    .with_partition_index(index)
                    .with_error_code(error)
            };
            let topics = topics.into_iter().map(|topic| {
                let partitions = topic
                    .partitions
                    .iter()
                    .map(|requested| partition(requested.partition_index))
                    .collect();
                OffsetCommitResponseTopic::default()
                    .with_name(topic.name)
                    .with_topic_id(topic.topic_id)
                    .with_partitions(partitions)
            });
            OffsetCommitResponse::default().with_topics(topics.collect())
        };

        if !rights.allows_group(Read, &self.group_id) {
            return AuthzResult::Denied(
                response(std::mem::take(&mut self.topics), GROUP_AUTH_FAILED).into(),
            );
        }

        let denied = take_denied_items(&mut self.topics, |topic| {
            rights
                .topic_name(&topic.name, topic.topic_id)
                .is_some_and(|name| !rights.allows_topic(Read, name))
        });
        if self.topics.is_empty() {
            // Nothing is left for the coordinator (`handleOffsetCommitRequest`).
            return AuthzResult::Denied(response(denied, TOPIC_AUTH_FAILED).into());
        }
        AuthzResult::allow_partially(denied, |denied| response(denied, TOPIC_AUTH_FAILED))
    }

    fn merge_denial_errors(response: &mut OffsetCommitResponse, denied: OffsetCommitResponse) {
        response.topics.extend(denied.topics);
    }
}

impl AuthorizableRequest for OffsetFetchRequest {
    type Response = OffsetFetchResponse;

    /// Needs Describe on each group and on each topic.
    fn authorize(&mut self, rights: &Authorizer, version: i16) -> AuthzResult {
        if version < OFFSET_FETCH_GROUPS_FROM {
            return authorize_legacy_offset_fetch(self, rights, version);
        }

        let mut results = Vec::new();
        self.groups.retain_mut(|group| {
            let response =
                OffsetFetchResponseGroup::default().with_group_id(group.group_id.clone());
            if !rights.allows_group(Describe, &group.group_id) {
                results.push(response.with_error_code(GROUP_AUTH_FAILED));
                return false;
            }

            let denied = remove_denied_topics(rights, group);
            if !denied.is_empty() {
                results.push(response.with_topics(denied));
            }
            true
        });

        AuthzResult::allow_partially(results, |results| {
            OffsetFetchResponse::default().with_groups(results)
        })
    }

    /// For a request for all topics: returns only those that the client may describe.
    fn filter_response(response: &mut OffsetFetchResponse, rights: &Authorizer, _version: i16) {
        response.topics.retain(|topic| rights.allows_topic(Describe, &topic.name));
        for group in &mut response.groups {
            // An unknown id gets an error, which reveals nothing.
            group.topics.retain(|topic| {
                let name = rights.topic_name(&topic.name, topic.topic_id);
                name.is_none_or(|name| rights.allows_topic(Describe, name))
            });
        }
    }

    fn merge_denial_errors(response: &mut OffsetFetchResponse, denied: OffsetFetchResponse) {
        response.topics.extend(denied.topics);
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

/// Removes the topics that the client may not describe, and returns their errors.
fn remove_denied_topics(
    rights: &Authorizer,
    group: &mut OffsetFetchRequestGroup,
) -> Vec<OffsetFetchResponseTopics> {
    let Some(topics) = &mut group.topics else { return Vec::new() };
    let denied = take_denied_items(topics, |topic| {
        rights
            .topic_name(&topic.name, topic.topic_id)
            .is_some_and(|name| !rights.allows_topic(Describe, name))
    });

    let partition = |index: &i32| {
        OffsetFetchResponsePartitions::default()
            .with_partition_index(*index)
            .with_committed_offset(-1)
            .with_error_code(TOPIC_AUTH_FAILED)
    };
    let topic = |topic: OffsetFetchRequestTopics| {
        let partitions = topic.partition_indexes.iter().map(partition).collect();
        OffsetFetchResponseTopics::default()
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions)
    };
    denied.into_iter().map(topic).collect()
}

/// Versions before 8 request one group. Before version 2 only partitions have errors.
fn authorize_legacy_offset_fetch(
    request: &mut OffsetFetchRequest,
    rights: &Authorizer,
    version: i16,
) -> AuthzResult {
    let topic = |name: TopicName, numbers: &[i32], error| {
        let partition = |index: &i32| {
            OffsetFetchResponsePartition::default()
                .with_partition_index(*index)
                .with_committed_offset(-1)
                .with_error_code(error)
        };
        OffsetFetchResponseTopic::default()
            .with_name(name)
            .with_partitions(numbers.iter().map(partition).collect())
    };

    if !rights.allows_group(Describe, &request.group_id) {
        let response = OffsetFetchResponse::default();
        let response = if version < OFFSET_FETCH_ERROR_FROM {
            let topics = request.topics.take().unwrap_or_default().into_iter();
            let topics = topics.map(|requested| {
                topic(requested.name, &requested.partition_indexes, GROUP_AUTH_FAILED)
            });
            response.with_topics(topics.collect())
        } else {
            response.with_error_code(GROUP_AUTH_FAILED)
        };
        return AuthzResult::Denied(response.into());
    }

    let Some(topics) = &mut request.topics else { return AuthzResult::Allowed };
    let denied = take_denied_items(topics, |topic| !rights.allows_topic(Describe, &topic.name));
    AuthzResult::allow_partially(denied, |denied| {
        let topics = denied.into_iter().map(|requested| {
            topic(requested.name, &requested.partition_indexes, TOPIC_AUTH_FAILED)
        });
        OffsetFetchResponse::default().with_topics(topics.collect())
    })
}

impl AuthorizableRequest for OffsetDeleteRequest {
    type Response = OffsetDeleteResponse;

    /// Needs Delete on the group, and Read on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        if !rights.allows_group(Delete, &self.group_id) {
            return AuthzResult::Denied(
                OffsetDeleteResponse::default().with_error_code(GROUP_AUTH_FAILED).into(),
            );
        }

        let denied =
            take_denied_items(&mut self.topics, |topic| !rights.allows_topic(Read, &topic.name));
        AuthzResult::allow_partially(denied, |denied| {
            let partition = |index| {
                OffsetDeleteResponsePartition::default()
                    .with_partition_index(index)
                    .with_error_code(TOPIC_AUTH_FAILED)
            };
            let topics = denied.into_iter().map(|topic| {
                let partitions = topic
                    .partitions
                    .iter()
                    .map(|requested| partition(requested.partition_index))
                    .collect();
                OffsetDeleteResponseTopic::default()
                    .with_name(topic.name)
                    .with_partitions(partitions)
            });
            OffsetDeleteResponse::default().with_topics(topics.collect())
        })
    }

    fn merge_denial_errors(response: &mut OffsetDeleteResponse, denied: OffsetDeleteResponse) {
        if response.error_code == 0 {
            response.topics.extend(denied.topics);
        }
    }
}
