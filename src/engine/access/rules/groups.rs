//! Rules of requests about groups and their offsets.

use super::{Admission, Guarded, Rights, take_out};
use crate::engine::access::acl::Operation::{Delete, Describe, Read};
use crate::engine::access::acl::ResourceType;
use crate::engine::api::visible::{GROUP_OPERATIONS, OPERATIONS_NOT_ASKED};
use crate::engine::group::streams::topics::{check_topic_names, topic_names};
use crate::engine::group::streams::turn::refused as streams_refusal;
use crate::protocol::error::ErrorCode;
use crate::protocol::messages::streams::DescribedGroup as DescribedStreamsGroup;
use crate::protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
};
use crate::protocol::topic_ids::{IDS_FROM, id_of};
use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use kafka_protocol::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use kafka_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, DeleteGroupsResponse, DescribeGroupsRequest,
    DescribeGroupsResponse, GroupId, HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse,
    LeaveGroupRequest, LeaveGroupResponse, ListGroupsRequest, ListGroupsResponse, OffsetCommitRequest,
    OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse, OffsetFetchRequest, OffsetFetchResponse,
    SyncGroupRequest, SyncGroupResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;

const GROUP_REFUSED: i16 = ErrorCode::GroupAuthorizationFailed as i16;
const TOPIC_REFUSED: i16 = ErrorCode::TopicAuthorizationFailed as i16;
/// The first version of JoinGroup with a nullable protocol.
const NULL_PROTOCOL_FROM: i16 = 7;

/// Requests of members, which need Read on the group.
macro_rules! of_members {
    ($($request:ident => $response:ident;)*) => {
        $(impl Guarded for $request {
            type Answer = $response;

            fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
                let may = rights.may_group(Read, &self.group_id);
                Admission::only_if(may, || $response::default().with_error_code(GROUP_REFUSED))
            }
        })*
    };
}
of_members! {
    HeartbeatRequest => HeartbeatResponse;
    LeaveGroupRequest => LeaveGroupResponse;
    SyncGroupRequest => SyncGroupResponse;
}

impl Guarded for JoinGroupRequest {
    type Answer = JoinGroupResponse;

    fn admit(&mut self, rights: &Rights, version: i16) -> Admission {
        Admission::only_if(rights.may_group(Read, &self.group_id), || {
            let protocol = (version < NULL_PROTOCOL_FROM).then(StrBytes::default);
            JoinGroupResponse::default().with_error_code(GROUP_REFUSED).with_protocol_name(protocol)
        })
    }
}

impl Guarded for ConsumerGroupHeartbeatRequest {
    type Answer = ConsumerGroupHeartbeatResponse;

    /// Also checks the topics that the member subscribes to by name.
    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refusal = |error| move || ConsumerGroupHeartbeatResponse::default().with_error_code(error);
        if !rights.may_group(Read, &self.group_id) {
            return Admission::only_if(false, refusal(GROUP_REFUSED));
        }
        let mut topics = self.subscribed_topic_names.iter().flatten();
        Admission::only_if(topics.all(|topic| rights.may_topic(Describe, topic)), refusal(TOPIC_REFUSED))
    }
}

impl Guarded for StreamsGroupHeartbeatRequest {
    type Answer = StreamsGroupHeartbeatResponse;

    /// Also checks the topics of the request's topology. The coordinator checks those of the group's topology.
    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refusal = |error_code| move || StreamsGroupHeartbeatResponse { error_code, ..Default::default() };
        if !rights.may_group(Read, &self.group_id) {
            return Admission::only_if(false, refusal(GROUP_REFUSED));
        }
        let Some(topology) = &self.topology else { return Admission::Whole };
        // Before the rights, as in Kafka: no right makes such a topology valid.
        if let Err(invalid) = check_topic_names(topology) {
            return Admission::Refused(streams_refusal(&invalid).into());
        }
        let mut topics = topic_names(topology);
        Admission::only_if(topics.all(|topic| rights.may_topic(Describe, topic)), refusal(TOPIC_REFUSED))
    }
}

impl Guarded for StreamsGroupDescribeRequest {
    type Answer = StreamsGroupDescribeResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.group_ids, |id| !rights.may_group(Describe, id));
        Admission::but_for(refused, |refused| {
            let group = |group_id| DescribedStreamsGroup {
                group_id,
                error_code: GROUP_REFUSED,
                authorized_operations: OPERATIONS_NOT_ASKED,
                ..Default::default()
            };
            StreamsGroupDescribeResponse { groups: refused.into_iter().map(group).collect(), ..Default::default() }
        })
    }

    /// A group is hidden if the client may not describe one of its topics (`handleStreamsGroupDescribe`).
    fn review(answer: &mut StreamsGroupDescribeResponse, rights: &Rights, _version: i16) {
        for group in &mut answer.groups {
            if group.authorized_operations != OPERATIONS_NOT_ASKED {
                group.authorized_operations = rights.operations(GROUP_OPERATIONS, ResourceType::Group, &group.group_id);
            }
            let subtopologies = group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
            let mut topics = subtopologies.flat_map(|one| {
                let internal = one.repartition_source_topics.iter().chain(&one.state_changelog_topics);
                one.source_topics.iter().chain(&one.repartition_sink_topics).chain(internal.map(|info| &info.name))
            });
            if topics.any(|topic| !rights.may_topic(Describe, topic)) {
                let message = "The described group uses topics that the client is not authorized to describe.";
                *group = DescribedStreamsGroup {
                    group_id: group.group_id.clone(),
                    error_code: TOPIC_REFUSED,
                    error_message: Some(StrBytes::from_static_str(message)),
                    authorized_operations: OPERATIONS_NOT_ASKED,
                    ..Default::default()
                };
            }
        }
    }

    fn join(answer: &mut StreamsGroupDescribeResponse, refused: StreamsGroupDescribeResponse) {
        answer.groups.extend(refused.groups);
    }
}

impl Guarded for DescribeGroupsRequest {
    type Answer = DescribeGroupsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.groups, |id| !rights.may_group(Describe, id));
        let group = |id: GroupId| DescribedGroup::default().with_group_id(id).with_error_code(GROUP_REFUSED);
        Admission::but_for(refused, |refused| {
            DescribeGroupsResponse::default().with_groups(refused.into_iter().map(group).collect())
        })
    }

    fn review(answer: &mut DescribeGroupsResponse, rights: &Rights, _version: i16) {
        for group in answer.groups.iter_mut().filter(|group| group.authorized_operations != OPERATIONS_NOT_ASKED) {
            group.authorized_operations = rights.operations(GROUP_OPERATIONS, ResourceType::Group, &group.group_id);
        }
    }

    fn join(answer: &mut DescribeGroupsResponse, refused: DescribeGroupsResponse) {
        answer.groups.extend(refused.groups);
    }
}

impl Guarded for ConsumerGroupDescribeRequest {
    type Answer = ConsumerGroupDescribeResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.group_ids, |id| !rights.may_group(Describe, id));
        let group = |id: GroupId| DescribedConsumerGroup::default().with_group_id(id).with_error_code(GROUP_REFUSED);
        Admission::but_for(refused, |refused| {
            ConsumerGroupDescribeResponse::default().with_groups(refused.into_iter().map(group).collect())
        })
    }

    /// A group is hidden if the client may not describe one of its topics (`handleConsumerGroupDescribe`).
    fn review(answer: &mut ConsumerGroupDescribeResponse, rights: &Rights, _version: i16) {
        for group in &mut answer.groups {
            if group.authorized_operations != OPERATIONS_NOT_ASKED {
                group.authorized_operations = rights.operations(GROUP_OPERATIONS, ResourceType::Group, &group.group_id);
            }
            let mut topics = group.members.iter().flat_map(|member| {
                let assigned =
                    member.assignment.topic_partitions.iter().chain(&member.target_assignment.topic_partitions);
                member.subscribed_topic_names.iter().chain(assigned.map(|topic| &topic.topic_name))
            });
            if topics.any(|topic| !rights.may_topic(Describe, topic)) {
                let message = "The group has described topic(s) that the client is not authorized to describe.";
                *group = DescribedConsumerGroup::default()
                    .with_group_id(group.group_id.clone())
                    .with_error_code(TOPIC_REFUSED)
                    .with_error_message(Some(StrBytes::from_static_str(message)));
            }
        }
    }

    fn join(answer: &mut ConsumerGroupDescribeResponse, refused: ConsumerGroupDescribeResponse) {
        answer.groups.extend(refused.groups);
    }
}

impl Guarded for ListGroupsRequest {
    type Answer = ListGroupsResponse;

    fn admit(&mut self, _rights: &Rights, _version: i16) -> Admission {
        Admission::Whole
    }

    fn review(answer: &mut ListGroupsResponse, rights: &Rights, _version: i16) {
        if !rights.may_cluster(Describe) {
            answer.groups.retain(|group| rights.may_group(Describe, &group.group_id));
        }
    }
}

impl Guarded for DeleteGroupsRequest {
    type Answer = DeleteGroupsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.groups_names, |id| !rights.may_group(Delete, id));
        let group = |id: GroupId| DeletableGroupResult::default().with_group_id(id).with_error_code(GROUP_REFUSED);
        Admission::but_for(refused, |refused| {
            DeleteGroupsResponse::default().with_results(refused.into_iter().map(group).collect())
        })
    }

    fn join(answer: &mut DeleteGroupsResponse, refused: DeleteGroupsResponse) {
        answer.results.extend(refused.results);
    }
}

/// The topic in a request or response about offsets, which has a name, or an id as text. An unknown id has no name.
fn named<'a>(rights: &Rights<'a>, has_ids: bool, name: &'a str) -> Option<&'a str> {
    match id_of(name).filter(|_| has_ids) {
        Some(id) => rights.topic_name(name, id.0),
        None => Some(name),
    }
}

impl Guarded for OffsetCommitRequest {
    type Answer = OffsetCommitResponse;

    fn admit(&mut self, rights: &Rights, version: i16) -> Admission {
        let answer = |topics: Vec<kafka_protocol::messages::offset_commit_request::OffsetCommitRequestTopic>, error| {
            let partition =
                |index| OffsetCommitResponsePartition::default().with_partition_index(index).with_error_code(error);
            let topics = topics.into_iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|asked| partition(asked.partition_index)).collect();
                OffsetCommitResponseTopic::default().with_name(topic.name).with_partitions(partitions)
            });
            OffsetCommitResponse::default().with_topics(topics.collect())
        };
        if !rights.may_group(Read, &self.group_id) {
            return Admission::Refused(answer(std::mem::take(&mut self.topics), GROUP_REFUSED).into());
        }
        let refused = take_out(&mut self.topics, |topic| {
            named(rights, version >= IDS_FROM, &topic.name).is_some_and(|name| !rights.may_topic(Read, name))
        });
        match self.topics.is_empty() {
            // Without a request to the coordinator (`handleOffsetCommitRequest`).
            true => Admission::Refused(answer(refused, TOPIC_REFUSED).into()),
            false => Admission::but_for(refused, |refused| answer(refused, TOPIC_REFUSED)),
        }
    }

    fn join(answer: &mut OffsetCommitResponse, refused: OffsetCommitResponse) {
        answer.topics.extend(refused.topics);
    }
}

impl Guarded for OffsetFetchRequest {
    type Answer = OffsetFetchResponse;

    fn admit(&mut self, rights: &Rights, version: i16) -> Admission {
        if version < 8 {
            return admit_one(self, rights, version);
        }
        let mut answers = Vec::new();
        self.groups.retain_mut(|group| {
            let answer = OffsetFetchResponseGroup::default().with_group_id(group.group_id.clone());
            if !rights.may_group(Describe, &group.group_id) {
                answers.push(answer.with_error_code(GROUP_REFUSED));
                return false;
            }
            let refused = refused_topics(rights, version >= IDS_FROM, group);
            if !refused.is_empty() {
                answers.push(answer.with_topics(refused));
            }
            true
        });
        Admission::but_for(answers, |answers| OffsetFetchResponse::default().with_groups(answers))
    }

    /// For a request for all topics: returns only those that the client may describe.
    fn review(answer: &mut OffsetFetchResponse, rights: &Rights, version: i16) {
        answer.topics.retain(|topic| rights.may_topic(Describe, &topic.name));
        for group in &mut answer.groups {
            // An unknown id gets an error, which reveals nothing.
            let may = |name: &str| {
                named(rights, version >= IDS_FROM, name).is_none_or(|name| rights.may_topic(Describe, name))
            };
            group.topics.retain(|topic| may(&topic.name));
        }
    }

    fn join(answer: &mut OffsetFetchResponse, refused: OffsetFetchResponse) {
        answer.topics.extend(refused.topics);
        for group in refused.groups {
            match answer.groups.iter_mut().find(|known| known.group_id == group.group_id) {
                // A group with an error has no topics.
                Some(known) if known.error_code == 0 => known.topics.extend(group.topics),
                Some(_) => {}
                None => answer.groups.push(group),
            }
        }
    }
}

fn refused_topics(
    rights: &Rights,
    has_ids: bool,
    group: &mut OffsetFetchRequestGroup,
) -> Vec<OffsetFetchResponseTopics> {
    let Some(topics) = &mut group.topics else { return Vec::new() };
    let refused = take_out(topics, |topic| {
        named(rights, has_ids, &topic.name).is_some_and(|name| !rights.may_topic(Describe, name))
    });
    let partition = |index: &i32| {
        OffsetFetchResponsePartitions::default()
            .with_partition_index(*index)
            .with_committed_offset(-1)
            .with_error_code(TOPIC_REFUSED)
    };
    let topic = |topic: OffsetFetchRequestTopics| {
        let partitions = topic.partition_indexes.iter().map(partition).collect();
        OffsetFetchResponseTopics::default().with_name(topic.name).with_partitions(partitions)
    };
    refused.into_iter().map(topic).collect()
}

/// Versions before 8 request one group. Before version 2 only partitions have errors.
fn admit_one(request: &mut OffsetFetchRequest, rights: &Rights, version: i16) -> Admission {
    let topic = |name: TopicName, numbers: &[i32], error| {
        let partition = |index: &i32| {
            OffsetFetchResponsePartition::default()
                .with_partition_index(*index)
                .with_committed_offset(-1)
                .with_error_code(error)
        };
        OffsetFetchResponseTopic::default().with_name(name).with_partitions(numbers.iter().map(partition).collect())
    };
    if !rights.may_group(Describe, &request.group_id) {
        let response = OffsetFetchResponse::default();
        let response = match version < 2 {
            true => {
                let topics = request.topics.take().unwrap_or_default().into_iter();
                let topics = topics.map(|asked| topic(asked.name, &asked.partition_indexes, GROUP_REFUSED));
                response.with_topics(topics.collect())
            }
            false => response.with_error_code(GROUP_REFUSED),
        };
        return Admission::Refused(response.into());
    }
    let Some(topics) = &mut request.topics else { return Admission::Whole };
    let refused = take_out(topics, |topic| !rights.may_topic(Describe, &topic.name));
    Admission::but_for(refused, |refused| {
        let topics = refused.into_iter().map(|asked| topic(asked.name, &asked.partition_indexes, TOPIC_REFUSED));
        OffsetFetchResponse::default().with_topics(topics.collect())
    })
}

impl Guarded for OffsetDeleteRequest {
    type Answer = OffsetDeleteResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        if !rights.may_group(Delete, &self.group_id) {
            return Admission::Refused(OffsetDeleteResponse::default().with_error_code(GROUP_REFUSED).into());
        }
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Read, &topic.name));
        Admission::but_for(refused, |refused| {
            let partition = |index| {
                OffsetDeleteResponsePartition::default().with_partition_index(index).with_error_code(TOPIC_REFUSED)
            };
            let topics = refused.into_iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|asked| partition(asked.partition_index)).collect();
                OffsetDeleteResponseTopic::default().with_name(topic.name).with_partitions(partitions)
            });
            OffsetDeleteResponse::default().with_topics(topics.collect())
        })
    }

    fn join(answer: &mut OffsetDeleteResponse, refused: OffsetDeleteResponse) {
        if answer.error_code == 0 {
            answer.topics.extend(refused.topics);
        }
    }
}
