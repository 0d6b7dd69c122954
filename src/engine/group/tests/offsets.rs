//! Tests committed offsets: checks, responses, deletion, and restarts.

use super::{Cluster, GROUP, TOPIC, group, to_str_bytes};
use kafka_protocol::messages as m;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use kafkarium_base::groups::lag;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;

#[test]
fn lag_is_never_below_zero() {
    assert_eq!(
        (lag(3, 10), lag(10, 10), lag(12, 10), lag(0, i64::MAX)),
        (7, 0, 0, i64::MAX.unsigned_abs())
    );
}

fn commit(topic: &str, offset: i64, member: &str, generation: i32) -> m::OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default()
        .with_committed_offset(offset)
        .with_committed_metadata(Some(to_str_bytes("note")));
    let topic = OffsetCommitRequestTopic::default()
        .with_name(m::TopicName(to_str_bytes(topic)))
        .with_partitions(vec![partition]);
    m::OffsetCommitRequest::default()
        .with_group_id(group())
        .with_member_id(to_str_bytes(member))
        .with_generation_id_or_member_epoch(generation)
        .with_topics(vec![topic])
}

fn commit_error(response: Option<Response>) -> ErrorCode {
    match response {
        Some(Response::OffsetCommit(response)) => {
            ErrorCode::from_code(response.topics[0].partitions[0].error_code)
        }
        other => panic!("{other:?}"),
    }
}

impl Cluster {
    fn commit(&mut self, version: i16, offset: i64, member: &str, generation: i32) -> ErrorCode {
        let token =
            self.send(version, Request::OffsetCommit(commit(TOPIC, offset, member, generation)));
        commit_error(self.responses.remove(&token))
    }

    /// The committed offset of partition 0, requested by name.
    fn fetch_offset(&mut self) -> i64 {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_indexes(vec![0]);
        let fetch =
            m::OffsetFetchRequest::default().with_group_id(group()).with_topics(Some(vec![topic]));
        call!(self, OffsetFetch, 1, fetch).topics[0].partitions[0].committed_offset
    }

    fn delete_group(&mut self) -> ErrorCode {
        let delete = m::DeleteGroupsRequest::default().with_groups_names(vec![group()]);
        ErrorCode::from_code(call!(self, DeleteGroups, 2, delete).results[0].error_code)
    }

    fn delete_offset(&mut self) -> (ErrorCode, Option<ErrorCode>) {
        let partition = m::offset_delete_request::OffsetDeleteRequestPartition::default();
        let topic = m::offset_delete_request::OffsetDeleteRequestTopic::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partitions(vec![partition]);
        let delete =
            m::OffsetDeleteRequest::default().with_group_id(group()).with_topics(vec![topic]);
        match self.request(0, Request::OffsetDelete(delete)) {
            Response::OffsetDelete(response) => {
                let of_partition =
                    response.topics.first().map(|topic| topic.partitions[0].error_code);
                (ErrorCode::from_code(response.error_code), of_partition.map(ErrorCode::from_code))
            }
            other => panic!("{other:?}"),
        }
    }

    fn list_groups(&mut self) -> Vec<(String, String)> {
        match self.request(5, Request::ListGroups(m::ListGroupsRequest::default())) {
            Response::ListGroups(response) => {
                let one = |group: &m::list_groups_response::ListedGroup| {
                    (group.group_id.to_string(), group.group_state.to_string())
                };
                response.groups.iter().map(one).collect()
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn every_version_commits_and_fetches() {
    let mut cluster = Cluster::new();
    for version in 2..=9 {
        assert_eq!(
            cluster.commit(version, i64::from(version), "", -1),
            ErrorCode::None,
            "version {version}"
        );
        assert_eq!(cluster.fetch_offset(), i64::from(version));
    }
    for version in 1..=7 {
        let mut fetch = m::OffsetFetchRequest::default().with_group_id(group());
        if version == 1 {
            let name = m::TopicName(to_str_bytes(TOPIC));
            fetch.topics = Some(vec![
                OffsetFetchRequestTopic::default().with_name(name).with_partition_indexes(vec![0]),
            ]);
        } else {
            fetch.topics = None;
        }
        let response = call!(cluster, OffsetFetch, version, fetch);
        let partition = &response.topics[0].partitions[0];
        assert_eq!((partition.committed_offset, partition.metadata.as_deref()), (9, Some("note")));
    }
    for version in 8..=9 {
        let topic = OffsetFetchRequestTopics::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_indexes(vec![0, 1]);
        let some = OffsetFetchRequestGroup::default()
            .with_group_id(group())
            .with_topics(Some(vec![topic]));
        let all = OffsetFetchRequestGroup::default()
            .with_group_id(m::GroupId(to_str_bytes("nobody")))
            .with_topics(None);
        let fetch = m::OffsetFetchRequest::default().with_groups(vec![some, all]);
        let response = call!(cluster, OffsetFetch, version, fetch);
        let offsets: Vec<i64> = response.groups[0].topics[0]
            .partitions
            .iter()
            .map(|partition| partition.committed_offset)
            .collect();
        assert_eq!((offsets, response.groups[1].topics.len()), (vec![9, -1], 0));
    }
    assert_eq!(cluster.list_groups(), [(GROUP.to_owned(), "Empty".to_owned())]);
    cluster.assert_replay_equals_live();
}

#[test]
fn only_members_of_the_current_generation_can_commit() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.commit(8, 1, "m", 0), ErrorCode::IllegalGeneration);
    assert_eq!(cluster.commit(9, 1, "m", 0), ErrorCode::GroupIdNotFound);
    let (a, b) = cluster.join_two_members();
    assert_eq!(cluster.commit(8, 1, "", -1), ErrorCode::UnknownMemberId);
    assert_eq!(cluster.commit(8, 1, &a, 0), ErrorCode::IllegalGeneration);
    assert_eq!(cluster.commit(8, 1, "m", 1), ErrorCode::UnknownMemberId);
    assert_eq!(cluster.commit(8, 5, &a, 1), ErrorCode::None);
    // During a rebalance a member can still commit the offsets of partitions that it revokes.
    let third = cluster.join(3, "", |_| {});
    assert_eq!(cluster.commit(8, 6, &a, 1), ErrorCode::None);
    let a_joins = cluster.join(3, &a, |_| {});
    let b_joins = cluster.join(3, &b, |_| {});
    for token in [third, a_joins, b_joins] {
        assert_eq!(cluster.join_response(token).generation_id, 2);
    }
    assert_eq!(cluster.commit(8, 7, &a, 1), ErrorCode::IllegalGeneration);
    assert_eq!(cluster.commit(8, 7, &a, 2), ErrorCode::RebalanceInProgress);
    assert_eq!(cluster.fetch_offset(), 6);
    for member in ["m", &b] {
        let unknown = cluster.send(8, Request::OffsetCommit(commit("nowhere", 1, member, 2)));
        let error = commit_error(cluster.responses.remove(&unknown));
        assert_eq!(
            error,
            ErrorCode::UnknownTopicOrPartition,
            "no other member or generation would help"
        );
    }
}

#[test]
fn an_unreplicated_commit_is_neither_acknowledged_nor_fetched() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.commit(8, 1, "", -1), ErrorCode::None);
    cluster.set_disk_slow(true);
    let token = cluster.send(8, Request::OffsetCommit(commit(TOPIC, 2, "", -1)));
    cluster.advance(1_000);
    assert!(cluster.responses.is_empty());
    assert_eq!(cluster.fetch_offset(), 1);
    cluster.advance(5_000);
    assert_eq!(commit_error(cluster.responses.remove(&token)), ErrorCode::CoordinatorNotAvailable);
    cluster.set_disk_slow(false);
    cluster.run_until_idle();
    assert_eq!(cluster.fetch_offset(), 2, "late is not never");
    cluster.assert_replay_equals_live();
}

#[test]
fn a_heartbeat_fails_while_an_earlier_commit_is_unreplicated() {
    let mut cluster = Cluster::new();
    let (member, _) = cluster.join_two_members();
    cluster.set_disk_slow(true);
    assert_eq!(cluster.heartbeat(&member, 1), ErrorCode::None, "nothing is uncommitted yet");

    cluster.send(8, Request::OffsetCommit(commit(TOPIC, 2, &member, 1)));
    let heartbeat = m::HeartbeatRequest::default()
        .with_group_id(group())
        .with_member_id(to_str_bytes(&member))
        .with_generation_id(1);
    let token = cluster.send(4, Request::Heartbeat(heartbeat));
    cluster.advance(1_000);
    assert!(cluster.responses.is_empty());

    cluster.advance(5_000);
    let Some(Response::Heartbeat(response)) = cluster.responses.remove(&token) else {
        panic!("no response")
    };
    assert_eq!(response.error_code, ErrorCode::CoordinatorNotAvailable.code());
}

#[test]
fn metadata_has_a_limit_and_topics_must_exist() {
    let mut cluster = Cluster::with_config(|config| config.offset_metadata_max_bytes = 3);
    assert_eq!(cluster.commit(8, 1, "", -1), ErrorCode::OffsetMetadataTooLarge);
    let mut cluster = Cluster::new();
    let token = cluster.send(8, Request::OffsetCommit(commit("nowhere", 1, "", -1)));
    assert_eq!(commit_error(cluster.responses.remove(&token)), ErrorCode::UnknownTopicOrPartition);
}

#[test]
fn groups_and_offsets_can_be_deleted_only_when_unused() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.delete_group(), ErrorCode::GroupIdNotFound);
    assert_eq!(cluster.delete_offset(), (ErrorCode::GroupIdNotFound, None));
    let (a, b) = cluster.join_two_members();
    assert_eq!(cluster.commit(8, 5, &a, 1), ErrorCode::None);
    assert_eq!(cluster.delete_group(), ErrorCode::NonEmptyGroup);
    assert_eq!(cluster.delete_offset(), (ErrorCode::None, Some(ErrorCode::GroupSubscribedToTopic)));
    for member in [a, b] {
        let leave = m::LeaveGroupRequest::default()
            .with_group_id(group())
            .with_member_id(to_str_bytes(&member));
        cluster.request(0, Request::LeaveGroup(leave));
        let rejoin = cluster.list_groups();
        assert_eq!(rejoin.len(), 1);
        cluster.advance(15_000);
    }
    assert_eq!(cluster.delete_offset(), (ErrorCode::None, Some(ErrorCode::None)));
    assert_eq!(cluster.fetch_offset(), -1);
    assert_eq!(cluster.commit(8, 7, "", -1), ErrorCode::None);
    assert_eq!(cluster.delete_group(), ErrorCode::None);
    assert_eq!((cluster.fetch_offset(), cluster.list_groups().len()), (-1, 0));
    let cluster = cluster.assert_replay_equals_live();
    assert!(cluster.shards().all(|shard| shard.committed_image().groups().next().is_none()));
}

#[test]
fn offsets_of_an_empty_group_expire_with_the_group() {
    let mut cluster = Cluster::with_config(|config| {
        config.offsets_retention_minutes = 10;
        config.offsets_retention_check_interval_ms = 60_000;
    });
    assert_eq!(cluster.commit(8, 5, "", -1), ErrorCode::None);
    cluster.advance(9 * 60_000);
    assert_eq!(cluster.fetch_offset(), 5);
    cluster.advance(3 * 60_000);
    assert_eq!((cluster.fetch_offset(), cluster.list_groups().len()), (-1, 0));
    // Its own expiry overrides that of the brokers.
    let request = commit(TOPIC, 6, "", -1).with_retention_time_ms(120_000);
    let token = cluster.send(2, Request::OffsetCommit(request));
    assert_eq!(commit_error(cluster.responses.remove(&token)), ErrorCode::None);
    cluster.advance(60_000);
    assert_eq!(cluster.fetch_offset(), 6);
    cluster.advance(3 * 60_000);
    assert_eq!(cluster.fetch_offset(), -1);
    cluster.assert_replay_equals_live();
}

#[test]
fn offsets_of_a_deleted_topic_are_deleted() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.commit(8, 5, "", -1), ErrorCode::None);
    let delete =
        m::DeleteTopicsRequest::default().with_topic_names(vec![m::TopicName(to_str_bytes(TOPIC))]);
    cluster.request(5, Request::DeleteTopics(delete));
    cluster.advance(100);
    assert_eq!(cluster.fetch_offset(), -1);
    cluster.assert_replay_equals_live();
}

#[test]
fn a_stalled_coordinator_returns_no_offsets_until_its_metadata_is_current() {
    let mut cluster = Cluster::new();
    cluster.request(2, Request::OffsetCommit(commit(TOPIC, 7, "", -1)));
    assert_eq!(cluster.fetch_offset(), 7);
    let config = &cluster.config;
    cluster.now = cluster
        .now
        .plus_millis(config.broker_session_timeout_ms - config.broker_heartbeat_interval_ms);
    let topics = vec![
        OffsetFetchRequestTopic::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_indexes(vec![0]),
    ];
    let fetch = m::OffsetFetchRequest::default().with_group_id(group()).with_topics(Some(topics));
    let response = call!(cluster, OffsetFetch, 2, fetch);
    assert_eq!(response.error_code, ErrorCode::CoordinatorLoadInProgress.code());
    cluster.advance(100);
    assert_eq!(cluster.fetch_offset(), 7);
}

#[test]
fn a_group_with_an_empty_id_has_offsets_and_no_members() {
    let mut cluster = Cluster::new();
    let nameless = m::GroupId(to_str_bytes(""));
    let found = call!(
        cluster,
        FindCoordinator,
        6,
        m::FindCoordinatorRequest::default().with_coordinator_keys(vec![to_str_bytes("")])
    );
    assert_eq!((found.coordinators[0].error_code, found.coordinators[0].node_id.0), (0, 1));
    let commit = commit(TOPIC, 5, "", -1).with_group_id(nameless.clone());
    let response = call!(cluster, OffsetCommit, 8, commit);
    assert_eq!(response.topics[0].partitions[0].error_code, 0);
    let describe = m::DescribeGroupsRequest::default().with_groups(vec![nameless.clone()]);
    let reply = call!(cluster, DescribeGroups, 5, describe);
    assert_eq!((reply.groups[0].error_code, &*reply.groups[0].group_state), (0, "Empty"));
    let delete = m::DeleteGroupsRequest::default().with_groups_names(vec![nameless]);
    let reply = call!(cluster, DeleteGroups, 2, delete);
    assert_eq!(reply.results[0].error_code, 0);
}

#[test]
fn from_version_10_on_a_topic_is_identified_by_its_id() {
    let mut cluster = Cluster::new();
    let ours = cluster.broker().metadata_image().topic_ids[TOPIC];
    let other = TopicId(uuid::Uuid::from_u128(99));
    let mut commit_error = |id: TopicId, number: i32| {
        let mut commit = commit("", 7, "", -1);
        commit.topics[0].topic_id = id.0;
        commit.topics[0].partitions[0].partition_index = number;
        let response = call!(cluster, OffsetCommit, 10, commit);
        assert_eq!(response.topics[0].topic_id, id.0);
        ErrorCode::from_code(response.topics[0].partitions[0].error_code)
    };
    assert_eq!(commit_error(ours, 0), ErrorCode::None);
    assert_eq!(commit_error(ours, 99), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(
        commit_error(other, 0),
        ErrorCode::UnknownTopicId,
        "a later topic of the same name has another id"
    );
    let mut fetched = |requested: Option<Vec<TopicId>>| {
        let topic = |id: TopicId| {
            OffsetFetchRequestTopics::default().with_topic_id(id.0).with_partition_indexes(vec![0])
        };
        let requested = requested.map(|ids| ids.into_iter().map(topic).collect());
        let group =
            OffsetFetchRequestGroup::default().with_group_id(group()).with_topics(requested);
        let fetch = m::OffsetFetchRequest::default().with_groups(vec![group]);
        let mut response = call!(cluster, OffsetFetch, 10, fetch);
        let topics = response.groups.remove(0).topics.into_iter();
        let results = topics.map(|topic| {
            let one = &topic.partitions[0];
            (TopicId(topic.topic_id), one.committed_offset, ErrorCode::from_code(one.error_code))
        });
        results.collect::<Vec<_>>()
    };
    assert_eq!(fetched(None), [(ours, 7, ErrorCode::None)]);
    let results = [(ours, 7, ErrorCode::None), (other, -1, ErrorCode::UnknownTopicId)];
    assert_eq!(fetched(Some(vec![other, ours])), results);
}

#[test]
fn a_group_that_is_named_twice_is_deleted_and_reported_once() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.commit(8, 1, "", -1), ErrorCode::None);
    let delete = m::DeleteGroupsRequest::default().with_groups_names(vec![group(), group()]);
    let response = call!(cluster, DeleteGroups, 2, delete);
    assert_eq!(response.results.iter().map(|result| result.error_code).collect::<Vec<_>>(), [0]);
}

#[test]
fn offsets_of_partitions_that_do_not_exist_are_not_deleted() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.commit(8, 1, "", -1), ErrorCode::None);
    let partition = |number| {
        m::offset_delete_request::OffsetDeleteRequestPartition::default()
            .with_partition_index(number)
    };
    let topic = m::offset_delete_request::OffsetDeleteRequestTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![partition(0), partition(9)]);
    let delete = m::OffsetDeleteRequest::default().with_group_id(group()).with_topics(vec![topic]);
    let response = call!(cluster, OffsetDelete, 0, delete);
    let errors =
        response.topics[0].partitions.iter().map(|one| ErrorCode::from_code(one.error_code));
    assert_eq!(errors.collect::<Vec<_>>(), [ErrorCode::None, ErrorCode::UnknownTopicOrPartition]);
}
