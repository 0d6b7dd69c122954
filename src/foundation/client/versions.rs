//! Chooses the version of a request, for the TCP driver and the simulator alike, and translates
//! requests and responses for it.
//!
//! Clients write their requests for newer brokers. Those take several groups or transactional ids
//! in one request (FindCoordinator from version 4 on, KIP-699; OffsetFetch from 8 on, KIP-709;
//! LeaveGroup from 3 on, KIP-345), and topic ids (DeleteTopics from 6 on, KIP-516). Kafka 2.7 and
//! Redpanda support only names. In turn, the response to a Fetch by topic id gets the name of its
//! topic back.
//!
//! Not here: requests about several groups, which older versions cannot express.

use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::leave_group_response::MemberResponse;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{
    DeleteTopicsRequest, FindCoordinatorRequest, GroupId, LeaveGroupRequest, OffsetFetchRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::requests::{EARLIEST_LOCAL_TIMESTAMP, EARLIEST_TIMESTAMP};
use std::collections::BTreeMap;

/// The first versions with several keys, and with several groups.
const BATCHED_COORDINATORS_VERSION: i16 = 4;
const BATCHED_GROUPS_VERSION: i16 = 8;
/// From here on OffsetFetch can ask for offsets that no open transaction will change (KIP-447).
const REQUIRE_STABLE_VERSION: i16 = 7;
/// From here on TxnOffsetCommit names the member of the group (KIP-447). Before, the broker checks
/// only the transactional id.
const MEMBER_ID_VERSION: i16 = 3;
/// From here on LeaveGroup names several members.
const BATCHED_LEAVE_VERSION: i16 = 3;
/// From here on DeleteTopics has a name or an id for each topic.
const TOPIC_IDS_VERSION: i16 = 6;
/// From here on ListOffsets returns the start of the local log (KIP-405). Before, Kafka has no
/// tiered storage, so that is the earliest offset.
const LOCAL_START_VERSION: i16 = 8;
/// From here on Fetch has topic ids instead of names (KIP-516).
const FETCH_BY_ID_VERSION: i16 = 13;

/// The newest version that can express a request. It has topic names, unless it has an id.
pub fn newest_version(request: &Request) -> i16 {
    let has_topic_id = match request {
        Request::Produce(produce) => produce.topic_data.iter().any(|one| !one.topic_id.is_nil()),
        Request::Fetch(fetch) => fetch.topics.iter().any(|one| !one.topic_id.is_nil()),
        _ => false,
    };

    match request.api() {
        ApiKey::Produce | ApiKey::Fetch if !has_topic_id => 12,
        ApiKey::OffsetCommit | ApiKey::OffsetFetch => 9,
        // Only brokers send version 4 and later ones.
        ApiKey::AddPartitionsToTxn => 3,
        api => api.max_version(),
    }
}

/// The newest version of a request that both sides support, if there is one. `supported` has the
/// broker's oldest and newest version of each API key.
pub fn negotiate_version(request: &Request, supported: &BTreeMap<i16, (i16, i16)>) -> Option<i16> {
    let api = request.api();
    let &(oldest, newest) = supported.get(&api.key())?;
    let version = newest.min(newest_version(request));
    (version >= oldest.max(api.min_version())).then_some(version)
}

/// The same request for an older version, and the name that its response does not repeat; `None`:
/// it can be sent unchanged.
pub fn downgrade_request(request: &Request, version: i16) -> Option<(Request, StrBytes)> {
    match request {
        Request::FindCoordinator(original) if version < BATCHED_COORDINATORS_VERSION => {
            let [key] = &original.coordinator_keys[..] else { return None };
            let request = FindCoordinatorRequest::default()
                .with_key(key.clone())
                .with_key_type(original.key_type);
            Some((Request::FindCoordinator(request), key.clone()))
        }
        Request::OffsetFetch(original) if version < BATCHED_GROUPS_VERSION => {
            let [group] = &original.groups[..] else { return None };
            let topics = group.topics.as_ref().map(|topics| {
                topics
                    .iter()
                    .map(|topic| {
                        OffsetFetchRequestTopic::default()
                            .with_name(topic.name.clone())
                            .with_partition_indexes(topic.partition_indexes.clone())
                    })
                    .collect()
            });

            let request = OffsetFetchRequest::default()
                .with_group_id(group.group_id.clone())
                .with_topics(topics);
            let request = request
                .with_require_stable(original.require_stable && version >= REQUIRE_STABLE_VERSION);
            Some((Request::OffsetFetch(request), group.group_id.0.clone()))
        }
        Request::TxnOffsetCommit(original)
            if version < MEMBER_ID_VERSION && original.generation_id_or_member_epoch >= 0 =>
        {
            let request = original
                .clone()
                .with_generation_id_or_member_epoch(-1)
                .with_member_id(StrBytes::default());
            Some((
                Request::TxnOffsetCommit(request.with_group_instance_id(None)),
                StrBytes::default(),
            ))
        }
        Request::LeaveGroup(original) if version < BATCHED_LEAVE_VERSION => {
            let [member] = &original.members[..] else { return None };
            let request = LeaveGroupRequest::default().with_group_id(original.group_id.clone());
            Some((
                Request::LeaveGroup(request.with_member_id(member.member_id.clone())),
                member.member_id.clone(),
            ))
        }
        Request::DeleteTopics(original) if version < TOPIC_IDS_VERSION => {
            let names = original
                .topics
                .iter()
                .map(|topic| topic.name.clone())
                .collect::<Option<Vec<_>>>()?;
            let request = DeleteTopicsRequest::default()
                .with_topic_names(names)
                .with_timeout_ms(original.timeout_ms);
            Some((Request::DeleteTopics(request), StrBytes::default()))
        }
        Request::ListOffsets(original) if version < LOCAL_START_VERSION => {
            let mut request = original.clone();
            for part in request.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                if part.timestamp == EARLIEST_LOCAL_TIMESTAMP {
                    part.timestamp = EARLIEST_TIMESTAMP;
                }
            }
            Some((Request::ListOffsets(request), StrBytes::default()))
        }
        Request::Fetch(original) if version >= FETCH_BY_ID_VERSION => {
            let [topic] = &original.topics[..] else { return None };
            Some((request.clone(), topic.topic.0.clone()))
        }
        _ => None,
    }
}

/// Converts the response to a request from [`downgrade_request`] to the form of newer versions.
/// `name` is the key, group, member or topic that the response does not repeat.
pub fn upgrade_response(response: Response, name: StrBytes) -> Response {
    match response {
        Response::FindCoordinator(mut found) => {
            let coordinator = Coordinator::default()
                .with_key(name)
                .with_node_id(found.node_id)
                .with_host(found.host.clone())
                .with_port(found.port)
                .with_error_code(found.error_code)
                .with_error_message(found.error_message.clone());
            found.coordinators = vec![coordinator];
            Response::FindCoordinator(found)
        }
        Response::OffsetFetch(mut body) => {
            let topics = body.topics.iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|partition| {
                    OffsetFetchResponsePartitions::default()
                        .with_partition_index(partition.partition_index)
                        .with_committed_offset(partition.committed_offset)
                        .with_committed_leader_epoch(partition.committed_leader_epoch)
                        .with_metadata(partition.metadata.clone())
                        .with_error_code(partition.error_code)
                });
                OffsetFetchResponseTopics::default()
                    .with_name(topic.name.clone())
                    .with_partitions(partitions.collect())
            });

            let group = OffsetFetchResponseGroup::default()
                .with_group_id(GroupId(name))
                .with_error_code(body.error_code);
            body.groups = vec![group.with_topics(topics.collect())];
            Response::OffsetFetch(body)
        }
        Response::LeaveGroup(mut left) => {
            let member =
                MemberResponse::default().with_member_id(name).with_error_code(left.error_code);
            left.members = vec![member];
            Response::LeaveGroup(left)
        }
        Response::Fetch(mut fetched) => {
            fetched.topics.iter_mut().for_each(|topic| topic.name = name.to_string());
            Response::Fetch(fetched)
        }
        response => response,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
    use kafka_protocol::messages::leave_group_request::MemberIdentity;
    use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
    use kafka_protocol::messages::{BrokerId, FindCoordinatorResponse, TopicName};
    use kafkarium_protocol::codec::{RequestHeader, encode_request};

    fn can_encode(api: ApiKey, version: i16, request: &Request) -> bool {
        let header =
            RequestHeader { api, version, correlation_id: 1, client_id: None, client_host: None };
        encode_request(&header, request).is_ok()
    }

    #[test]
    fn every_older_version_encodes_a_request_with_one_key() {
        let name = StrBytes::from_static_str("billing");
        let find = Request::FindCoordinator(
            FindCoordinatorRequest::default().with_coordinator_keys(vec![name.clone()]),
        );
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(name.clone()))
            .with_topics(Some(Vec::new()));
        let fetch =
            OffsetFetchRequest::default().with_groups(vec![group]).with_require_stable(true);
        let fetch = Request::OffsetFetch(fetch);
        let member =
            MemberIdentity::default().with_member_id(name.clone()).with_reason(Some(name.clone()));
        let leave = LeaveGroupRequest::default()
            .with_group_id(GroupId(name.clone()))
            .with_members(vec![member]);
        let topic = DeleteTopicState::default().with_name(Some(TopicName(name.clone())));
        let delete = DeleteTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(1_000);
        for (original, several, repeats) in [
            (find, BATCHED_COORDINATORS_VERSION, false),
            (fetch, BATCHED_GROUPS_VERSION, false),
            (Request::LeaveGroup(leave), BATCHED_LEAVE_VERSION, false),
            (Request::DeleteTopics(delete), TOPIC_IDS_VERSION, true),
        ] {
            let api = original.api();
            for version in api.min_version()..several {
                let (older, body) = downgrade_request(&original, version).expect("it is older");
                assert!(
                    !can_encode(api, version, &original) && can_encode(api, version, &older),
                    "{} {version}",
                    api.name()
                );
                assert_eq!(body.is_empty(), repeats, "whether the response repeats the name");
            }
            assert!(
                downgrade_request(&original, several).is_none()
                    && can_encode(api, several, &original)
            );
        }
    }

    #[test]
    fn a_fetch_has_a_version_with_topic_ids_only_if_it_has_an_id_and_the_broker_takes_one() {
        use kafka_protocol::messages::FetchRequest;
        use kafka_protocol::messages::fetch_request::FetchTopic;

        let version = |id: u128, range| {
            let topic = FetchTopic::default().with_topic_id(uuid::Uuid::from_u128(id));
            let request = Request::Fetch(FetchRequest::default().with_topics(vec![topic]));
            negotiate_version(&request, &BTreeMap::from([(ApiKey::Fetch.key(), range)]))
        };
        assert_eq!(version(0, (4, 17)), Some(12));
        assert_eq!(version(7, (4, 17)), Some(17));
        assert_eq!(version(7, (4, 11)), Some(11));
        assert_eq!(version(0, (13, 17)), None);
    }

    #[test]
    fn an_upgraded_response_has_the_requested_key() {
        let found = FindCoordinatorResponse::default().with_node_id(BrokerId(2)).with_port(9092);
        let Response::FindCoordinator(body) =
            upgrade_response(found.into(), StrBytes::from_static_str("billing"))
        else {
            panic!("another kind")
        };
        let coordinator = &body.coordinators[0];
        assert_eq!(
            (&*coordinator.key, coordinator.node_id, coordinator.port),
            ("billing", BrokerId(2), 9092)
        );
    }
}
