//! Rules of requests about share groups and their records (KIP-932).

use super::{Admission, Guarded, Rights, take_out};
use crate::engine::access::acl::Operation::{ClusterAction, Delete, Describe, Read};
use crate::engine::access::acl::ResourceType;
use crate::engine::api::share_group_state::{StateRequest, refused};
use crate::engine::api::visible::GROUP_OPERATIONS;
use crate::engine::api::visible::OPERATIONS_NOT_ASKED;
use crate::protocol::error::ErrorCode;
use crate::protocol::share_state::NO_START;
use kafka_protocol::messages as m;
use kafka_protocol::messages::{GroupId, TopicName};
use kafka_protocol::protocol::StrBytes;

const GROUP_REFUSED: i16 = ErrorCode::GroupAuthorizationFailed as i16;
const TOPIC_REFUSED: i16 = ErrorCode::TopicAuthorizationFailed as i16;

impl Guarded for m::ShareGroupHeartbeatRequest {
    type Answer = m::ShareGroupHeartbeatResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refusal = |error| move || m::ShareGroupHeartbeatResponse::default().with_error_code(error);
        if !rights.may_group(Read, &self.group_id) {
            return Admission::only_if(false, refusal(GROUP_REFUSED));
        }
        let mut topics = self.subscribed_topic_names.iter().flatten();
        Admission::only_if(topics.all(|topic| rights.may_topic(Describe, topic)), refusal(TOPIC_REFUSED))
    }
}

impl Guarded for m::ShareGroupDescribeRequest {
    type Answer = m::ShareGroupDescribeResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.group_ids, |id| !rights.may_group(Describe, id));
        let group = |id: GroupId| {
            m::share_group_describe_response::DescribedGroup::default().with_group_id(id).with_error_code(GROUP_REFUSED)
        };
        Admission::but_for(refused, |refused| {
            m::ShareGroupDescribeResponse::default().with_groups(refused.into_iter().map(group).collect())
        })
    }

    /// A group is hidden if the client may not describe one of its topics (`handleShareGroupDescribe`).
    fn review(answer: &mut m::ShareGroupDescribeResponse, rights: &Rights, _version: i16) {
        for group in &mut answer.groups {
            if group.authorized_operations != OPERATIONS_NOT_ASKED {
                group.authorized_operations = rights.operations(GROUP_OPERATIONS, ResourceType::Group, &group.group_id);
            }
            let mut topics = group.members.iter().flat_map(|member| {
                let assigned = member.assignment.topic_partitions.iter().map(|topic| &topic.topic_name);
                member.subscribed_topic_names.iter().chain(assigned)
            });
            if topics.any(|topic| !rights.may_topic(Describe, topic)) {
                let message = "The group has described topic(s) that the client is not authorized to describe.";
                *group = m::share_group_describe_response::DescribedGroup::default()
                    .with_group_id(group.group_id.clone())
                    .with_error_code(TOPIC_REFUSED)
                    .with_error_message(Some(StrBytes::from_static_str(message)));
            }
        }
    }

    fn join(answer: &mut m::ShareGroupDescribeResponse, refused: m::ShareGroupDescribeResponse) {
        answer.groups.extend(refused.groups);
    }
}

/// Requests of a share session. It names its partitions only once, so the leader checks each when it is used.
macro_rules! of_sessions {
    ($($request:ident => $response:ident;)*) => {
        $(impl Guarded for m::$request {
            type Answer = m::$response;

            fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
                let may = self.group_id.as_ref().is_none_or(|group| rights.may_group(Read, group));
                Admission::only_if(may, || m::$response::default().with_error_code(GROUP_REFUSED))
            }
        })*
    };
}
of_sessions! {
    ShareFetchRequest => ShareFetchResponse;
    ShareAcknowledgeRequest => ShareAcknowledgeResponse;
}

/// Requests of brokers.
macro_rules! of_brokers {
    ($($request:ident => $response:ident;)*) => {
        $(impl Guarded for m::$request {
            type Answer = m::$response;

            fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
                let may = rights.may_cluster(ClusterAction);
                Admission::only_if(may, || refused(Self::API, self.asks(), ErrorCode::ClusterAuthorizationFailed))
            }
        })*
    };
}
of_brokers! {
    InitializeShareGroupStateRequest => InitializeShareGroupStateResponse;
    ReadShareGroupStateRequest => ReadShareGroupStateResponse;
    WriteShareGroupStateRequest => WriteShareGroupStateResponse;
    DeleteShareGroupStateRequest => DeleteShareGroupStateResponse;
    ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse;
}

impl Guarded for m::DescribeShareGroupOffsetsRequest {
    type Answer = m::DescribeShareGroupOffsetsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        use m::describe_share_group_offsets_response as response;
        let partition = |index: &i32| {
            response::DescribeShareGroupOffsetsResponsePartition::default()
                .with_partition_index(*index)
                .with_start_offset(NO_START)
                .with_error_code(TOPIC_REFUSED)
        };
        let mut answers = Vec::new();
        self.groups.retain_mut(|group| {
            let answer =
                response::DescribeShareGroupOffsetsResponseGroup::default().with_group_id(group.group_id.clone());
            if !rights.may_group(Describe, &group.group_id) {
                answers.push(answer.with_error_code(GROUP_REFUSED));
                return false;
            }
            let Some(topics) = &mut group.topics else { return true };
            let refused = take_out(topics, |topic| !rights.may_topic(Describe, &topic.topic_name));
            if !refused.is_empty() {
                let topics = refused.into_iter().map(|topic| {
                    response::DescribeShareGroupOffsetsResponseTopic::default()
                        .with_partitions(topic.partitions.iter().map(partition).collect())
                        .with_topic_name(topic.topic_name)
                });
                answers.push(answer.with_topics(topics.collect()));
            }
            true
        });
        Admission::but_for(answers, |answers| m::DescribeShareGroupOffsetsResponse::default().with_groups(answers))
    }

    /// For a request for all topics: returns only those that the client may describe.
    fn review(answer: &mut m::DescribeShareGroupOffsetsResponse, rights: &Rights, _version: i16) {
        for group in &mut answer.groups {
            group.topics.retain(|topic| rights.may_topic(Describe, &topic.topic_name));
        }
    }

    fn join(answer: &mut m::DescribeShareGroupOffsetsResponse, refused: m::DescribeShareGroupOffsetsResponse) {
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

impl Guarded for m::AlterShareGroupOffsetsRequest {
    type Answer = m::AlterShareGroupOffsetsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        use m::alter_share_group_offsets_response as told;
        if !rights.may_group(Read, &self.group_id) {
            let refused = m::AlterShareGroupOffsetsResponse::default().with_error_code(GROUP_REFUSED);
            return Admission::Refused(refused.into());
        }
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Read, &topic.topic_name));
        Admission::but_for(refused, |refused| {
            let topic = |topic: m::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic| {
                let partition = |index| {
                    told::AlterShareGroupOffsetsResponsePartition::default()
                        .with_partition_index(index)
                        .with_error_code(TOPIC_REFUSED)
                };
                let partitions = topic.partitions.iter().map(|asked| partition(asked.partition_index)).collect();
                told::AlterShareGroupOffsetsResponseTopic::default()
                    .with_topic_name(topic.topic_name)
                    .with_partitions(partitions)
            };
            m::AlterShareGroupOffsetsResponse::default().with_responses(refused.into_iter().map(topic).collect())
        })
    }

    fn join(answer: &mut m::AlterShareGroupOffsetsResponse, refused: m::AlterShareGroupOffsetsResponse) {
        answer.responses.extend(refused.responses);
    }
}

impl Guarded for m::DeleteShareGroupOffsetsRequest {
    type Answer = m::DeleteShareGroupOffsetsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        use m::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as Topic;
        if !rights.may_group(Delete, &self.group_id) {
            let refused = m::DeleteShareGroupOffsetsResponse::default().with_error_code(GROUP_REFUSED);
            return Admission::Refused(refused.into());
        }
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Read, &topic.topic_name));
        Admission::but_for(refused, |refused| {
            let topic = |name: TopicName| Topic::default().with_topic_name(name).with_error_code(TOPIC_REFUSED);
            let topics = refused.into_iter().map(|asked| topic(asked.topic_name)).collect();
            m::DeleteShareGroupOffsetsResponse::default().with_responses(topics)
        })
    }

    fn join(answer: &mut m::DeleteShareGroupOffsetsResponse, refused: m::DeleteShareGroupOffsetsResponse) {
        answer.responses.extend(refused.responses);
    }
}
