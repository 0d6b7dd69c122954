//! Tests consumer groups (KIP-848): joining, reconciliation, fencing, static members, regular
//! expressions, timeouts, and responses.

use super::{Cluster, GROUP, TOPIC, to_str_bytes};
use crate::group::consumer::image::ConsumerGroupState;
use crate::group::snapshot::GroupSnapshot;
use kafka_protocol::messages as m;
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;
use std::collections::{BTreeMap, BTreeSet};

/// A client's partitions by topic.
pub(super) type OwnedPartitions = BTreeMap<TopicId, BTreeSet<i32>>;

/// A client with the consumer protocol. It revokes partitions at once, and reports that with its
/// next heartbeat.
#[derive(Debug, Clone)]
pub(super) struct TestConsumer {
    pub(super) id: String,
    pub(super) epoch: i32,
    pub(super) owned: OwnedPartitions,
    pub(super) instance: Option<String>,
    pub(super) topics: Vec<String>,
    pub(super) regex: Option<String>,
}

impl TestConsumer {
    pub(super) fn new(id: &str) -> TestConsumer {
        let topics = vec![TOPIC.to_owned()];
        TestConsumer {
            id: id.to_owned(),
            epoch: 0,
            owned: OwnedPartitions::new(),
            instance: None,
            topics,
            regex: None,
        }
    }

    pub(super) fn request(&self) -> m::ConsumerGroupHeartbeatRequest {
        let owned = self.owned.iter().map(|(topic, partitions)| {
            TopicPartitions::default()
                .with_topic_id(topic.0)
                .with_partitions(partitions.iter().copied().collect())
        });
        let topics = self.topics.iter().map(|topic| m::TopicName(to_str_bytes(topic))).collect();
        m::ConsumerGroupHeartbeatRequest::default()
            .with_group_id(super::group())
            .with_member_id(to_str_bytes(&self.id))
            .with_member_epoch(self.epoch)
            .with_instance_id(self.instance.as_deref().map(to_str_bytes))
            .with_rebalance_timeout_ms(10_000)
            .with_subscribed_topic_names(Some(topics))
            .with_subscribed_topic_regex(self.regex.as_deref().map(to_str_bytes))
            .with_topic_partitions(Some(owned.collect()))
    }

    pub(super) fn on_response(
        &mut self,
        response: &m::ConsumerGroupHeartbeatResponse,
    ) -> ErrorCode {
        let error = ErrorCode::from_code(response.error_code);
        if !error.is_none() {
            return error;
        }
        assert!(response.member_epoch >= self.epoch, "epochs of a member only rise");
        self.epoch = response.member_epoch;
        if let Some(assignment) = &response.assignment {
            let topics = assignment.topic_partitions.iter();
            self.owned = topics
                .map(|topic| (TopicId(topic.topic_id), topic.partitions.iter().copied().collect()))
                .collect();
        }
        ErrorCode::None
    }

    pub(super) fn heartbeat(&mut self, cluster: &mut Cluster) -> ErrorCode {
        let response = cluster.consumer_heartbeat(self.request());
        self.on_response(&response)
    }

    pub(super) fn leave(&mut self, cluster: &mut Cluster, epoch: i32) -> ErrorCode {
        let response = cluster.consumer_heartbeat(self.request().with_member_epoch(epoch));
        assert!(response.error_code != 0 || response.member_epoch == epoch);
        ErrorCode::from_code(response.error_code)
    }

    pub(super) fn partitions(&self) -> Vec<i32> {
        self.owned.values().flatten().copied().collect()
    }
}

impl Cluster {
    pub(super) fn consumer_heartbeat(
        &mut self,
        request: m::ConsumerGroupHeartbeatRequest,
    ) -> m::ConsumerGroupHeartbeatResponse {
        call!(self, ConsumerGroupHeartbeat, 1, request)
    }

    pub(super) fn consumer_describe(
        &mut self,
    ) -> m::consumer_group_describe_response::DescribedGroup {
        let describe =
            m::ConsumerGroupDescribeRequest::default().with_group_ids(vec![super::group()]);
        call!(self, ConsumerGroupDescribe, 1, describe).groups.remove(0)
    }

    fn consumer_state(&mut self) -> String {
        self.consumer_describe().group_state.to_string()
    }

    pub(super) fn create_topic(&mut self, name: &str, partitions: i32) {
        let created = m::create_topics_request::CreatableTopic::default()
            .with_name(m::TopicName(to_str_bytes(name)))
            .with_num_partitions(partitions)
            .with_replication_factor(1);
        let create =
            m::CreateTopicsRequest::default().with_topics(vec![created]).with_timeout_ms(1_000);
        self.request(7, Request::CreateTopics(create));
    }
}

/// All members send heartbeats until nothing changes.
pub(super) fn settle(cluster: &mut Cluster, consumers: &mut [&mut TestConsumer]) {
    for _ in 0..20 {
        let before: Vec<(i32, OwnedPartitions)> =
            consumers.iter().map(|consumer| (consumer.epoch, consumer.owned.clone())).collect();
        for consumer in consumers.iter_mut() {
            assert_eq!(consumer.heartbeat(cluster), ErrorCode::None, "{}", consumer.id);
        }
        let after: Vec<(i32, OwnedPartitions)> =
            consumers.iter().map(|consumer| (consumer.epoch, consumer.owned.clone())).collect();
        if before == after {
            return;
        }
    }
    panic!("the group does not settle");
}

#[test]
fn the_second_member_waits_for_partitions_that_the_first_revokes() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((a.epoch, a.partitions()), (1, vec![0, 1]));
    assert_eq!(cluster.consumer_state(), "Stable");
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((b.epoch, b.partitions()), (2, vec![]));
    assert_eq!(cluster.consumer_state(), "Reconciling");
    // The first member gets its new assignment, and keeps its epoch until it has revoked
    // partitions.
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((a.epoch, a.partitions()), (1, vec![0]));
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(b.partitions(), Vec::<i32>::new(), "it is not given back yet");
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((a.epoch, a.partitions()), (2, vec![0]));
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((b.epoch, b.partitions()), (2, vec![1]));
    assert_eq!(cluster.consumer_state(), "Stable");
    let reply = cluster.consumer_describe();
    assert_eq!(
        (reply.group_epoch, reply.assignment_epoch, reply.assignor_name.as_str()),
        (2, 2, "uniform")
    );
    assert_eq!(reply.members.len(), 2);
    assert_eq!(reply.members[0].assignment, reply.members[0].target_assignment);
    assert_eq!(reply.members[0].assignment.topic_partitions[0].topic_name.as_str(), TOPIC);
    assert_eq!(reply.members[0].member_type, 1);
    let snapshot = cluster
        .broker()
        .group_coordinators()
        .snapshot(cluster.broker().metadata_image(), &cluster.config)
        .remove(0);
    assert_eq!(
        (consumer_state(&snapshot), snapshot.generation, snapshot.members.len()),
        (Some(ConsumerGroupState::Stable), 2, 2)
    );
    assert_eq!(
        (&snapshot.members[0].owns, snapshot.rebalances.len()),
        (&vec![(TOPIC.to_owned(), 0)], 2)
    );
    // Nothing has changed: a heartbeat without all fields gets no assignment.
    let quiet = a
        .request()
        .with_rebalance_timeout_ms(-1)
        .with_subscribed_topic_names(None)
        .with_topic_partitions(None);
    let response = cluster.consumer_heartbeat(quiet);
    assert_eq!((response.error_code, response.member_epoch, response.assignment), (0, 2, None));
    assert!(response.heartbeat_interval_ms > 0);
    cluster.assert_replay_equals_live();
}

/// A client may report that it owns nothing, because it does not know the name of its new topic yet
/// (the Java client does that).
#[test]
fn a_partition_that_a_member_does_not_own_yet_is_not_revoked() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    a.heartbeat(&mut cluster);
    b.heartbeat(&mut cluster);
    assert_eq!((a.partitions(), b.partitions()), (vec![0, 1], vec![]));
    let acknowledge = |a: &TestConsumer, owned: Option<Vec<TopicPartitions>>| {
        let request = a.request().with_rebalance_timeout_ms(-1).with_subscribed_topic_names(None);
        request.with_topic_partitions(owned)
    };
    let response = cluster.consumer_heartbeat(acknowledge(&a, Some(Vec::new())));
    assert_eq!((response.error_code, response.member_epoch, &response.assignment), (0, 1, &None));
    b.heartbeat(&mut cluster);
    assert_eq!(b.partitions(), Vec::<i32>::new(), "the first may take it up at any moment");
    // Now it gets the new assignment, and its later reports count.
    let response = cluster.consumer_heartbeat(acknowledge(&a, None));
    assert_eq!(a.on_response(&response), ErrorCode::None);
    assert_eq!((a.epoch, a.partitions().len()), (1, 1));
    b.heartbeat(&mut cluster);
    assert_eq!(b.partitions(), Vec::<i32>::new(), "it has not acknowledged its assignment");
    let owned = a.request().topic_partitions;
    let response = cluster.consumer_heartbeat(acknowledge(&a, owned));
    assert_eq!((a.on_response(&response), a.epoch), (ErrorCode::None, 2));
    b.heartbeat(&mut cluster);
    assert_eq!((b.epoch, b.partitions().len()), (2, 1));
}

/// A client that missed a response never owns the partition; it must not block other members.
#[test]
fn a_partition_that_is_reported_as_not_owned_twice_is_revoked() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    a.heartbeat(&mut cluster);
    b.heartbeat(&mut cluster);
    a.owned.clear();
    let request = a.request().with_rebalance_timeout_ms(-1).with_subscribed_topic_names(None);
    assert_eq!(cluster.consumer_heartbeat(request.clone()).member_epoch, 1);
    assert_eq!(cluster.consumer_heartbeat(request).member_epoch, 2);
    b.heartbeat(&mut cluster);
    assert_eq!((b.epoch, b.partitions().len()), (2, 1));
}

#[test]
fn invalid_heartbeats_are_rejected() {
    let mut cluster = Cluster::new();
    let mut error_for = |change: &dyn Fn(&mut m::ConsumerGroupHeartbeatRequest)| {
        let mut request = TestConsumer::new("a").request();
        change(&mut request);
        ErrorCode::from_code(cluster.consumer_heartbeat(request).error_code)
    };
    let invalid = ErrorCode::InvalidRequest;
    assert_eq!(error_for(&|request| request.group_id = m::GroupId(to_str_bytes(" "))), invalid);
    assert_eq!(error_for(&|request| request.member_id = to_str_bytes("")), invalid);
    assert_eq!(error_for(&|request| request.instance_id = Some(to_str_bytes(""))), invalid);
    assert_eq!(error_for(&|request| request.rack_id = Some(to_str_bytes(""))), invalid);
    assert_eq!(error_for(&|request| request.rebalance_timeout_ms = -1), invalid);
    assert_eq!(error_for(&|request| request.topic_partitions = None), invalid);
    assert_eq!(error_for(&|request| request.subscribed_topic_names = None), invalid);
    assert_eq!(error_for(&|request| request.member_epoch = -3), invalid);
    assert_eq!(error_for(&|request| request.member_epoch = -2), invalid);
    assert_eq!(
        error_for(&|request| request.server_assignor = Some(to_str_bytes("x"))),
        ErrorCode::UnsupportedAssignor
    );
    let expression = error_for(&|request| request.subscribed_topic_regex = Some(to_str_bytes("(")));
    assert_eq!(expression, ErrorCode::InvalidRegularExpression);
    assert_eq!(error_for(&|request| request.member_epoch = 1), ErrorCode::GroupIdNotFound);
    assert_eq!(error_for(&|request| request.member_epoch = -1), ErrorCode::GroupIdNotFound);
    assert!(
        cluster.shards().all(|shard| shard.appended_image().group(GROUP).is_none()),
        "nothing came of it"
    );
    let mut first = TestConsumer::new("").request();
    first.subscribed_topic_regex = None;
    let old = call!(cluster, ConsumerGroupHeartbeat, 0, first);
    assert_eq!(old.error_code, 0);
    assert!(old.member_id.is_some_and(|id| !id.is_empty()), "version 0 is given an id");
}

#[test]
fn a_member_with_another_epoch_is_fenced_unless_its_response_was_lost() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    settle(&mut cluster, &mut [&mut a, &mut b]);
    let before = a.clone();
    assert_eq!(b.leave(&mut cluster, -1), ErrorCode::None);
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((before.epoch, a.epoch), (2, 3));
    // The response with the new epoch was lost: the member may send the old one again.
    let mut lost = before.clone();
    assert_eq!(lost.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((lost.epoch, lost.partitions()), (3, vec![0, 1]));
    let mut greedy = before.clone();
    greedy.owned.values_mut().for_each(|partitions| partitions.extend([9]));
    assert_eq!(greedy.heartbeat(&mut cluster), ErrorCode::FencedMemberEpoch);
    let mut older = TestConsumer { epoch: 1, ..before.clone() };
    assert_eq!(older.heartbeat(&mut cluster), ErrorCode::FencedMemberEpoch);
    let mut newer = TestConsumer { epoch: 4, ..before };
    assert_eq!(newer.heartbeat(&mut cluster), ErrorCode::FencedMemberEpoch);
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::UnknownMemberId, "it has left");
    // A fenced member rejoins under the same id.
    a.epoch = 0;
    a.owned.clear();
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((a.epoch, a.partitions()), (3, vec![0, 1]));
}

#[test]
fn a_member_that_reconnects_gets_its_assignment_again() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
    let unchanged = a
        .request()
        .with_rebalance_timeout_ms(-1)
        .with_subscribed_topic_names(None)
        .with_topic_partitions(None);
    let lost = cluster
        .consumer_heartbeat(unchanged.clone())
        .assignment
        .expect("it has to revoke a partition");
    cluster.connection.0 += 1;
    assert_eq!(cluster.consumer_heartbeat(unchanged.clone()).assignment, Some(lost));
    assert_eq!(cluster.consumer_heartbeat(unchanged).assignment, None, "only once");
}

#[test]
fn members_that_time_out_or_do_not_revoke_are_removed() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    settle(&mut cluster, &mut [&mut a, &mut b]);
    cluster.advance(9_000);
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    cluster.advance(2_000);
    assert_eq!(
        b.heartbeat(&mut cluster),
        ErrorCode::UnknownMemberId,
        "it was silent for ten seconds"
    );
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(a.partitions(), [0, 1]);
    // The other member returns; the first one sends heartbeats but does not revoke.
    let mut b = TestConsumer::new("b");
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
    for _ in 0..3 {
        cluster.advance(3_000);
        let stubborn = cluster.consumer_heartbeat(a.request());
        assert_eq!(stubborn.error_code, 0);
        assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
        assert!(b.partitions().is_empty());
    }
    cluster.advance(4_000);
    assert_eq!(
        a.heartbeat(&mut cluster),
        ErrorCode::UnknownMemberId,
        "ten seconds to give back have passed"
    );
    settle(&mut cluster, &mut [&mut b]);
    assert_eq!(b.partitions(), [0, 1]);
}

#[test]
fn each_revocation_restarts_the_rebalance_timeout() {
    let mut cluster = Cluster::new();
    cluster.create_topic("more", 4);
    let new_consumer = |id: &str| {
        let mut consumer = TestConsumer::new(id);
        consumer.topics.push("more".to_owned());
        consumer
    };
    let mut a = new_consumer("a");
    let mut b = new_consumer("b");
    assert_eq!(
        (a.heartbeat(&mut cluster), b.heartbeat(&mut cluster)),
        (ErrorCode::None, ErrorCode::None)
    );
    let mut others = vec![b];
    for id in ["c", "d"] {
        // It processes the records of a partition to revoke for most of its ten seconds, while
        // another member joins.
        let before = a.owned.clone();
        assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
        let kept = std::mem::replace(&mut a.owned, before);
        assert!(kept != a.owned, "something is to be given back");
        let mut next = new_consumer(id);
        assert_eq!(next.heartbeat(&mut cluster), ErrorCode::None);
        others.push(next);
        for _ in 0..2 {
            cluster.advance(4_000);
            assert_eq!(cluster.consumer_heartbeat(a.request()).error_code, 0, "{id}");
            for other in &mut others {
                assert_eq!(other.heartbeat(&mut cluster), ErrorCode::None);
            }
        }
        a.owned = kept;
    }
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
}

#[test]
fn assignments_follow_created_and_deleted_topics_and_partitions() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    a.topics.push("later".to_owned());
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!((a.epoch, a.owned.len()), (1, 1));
    cluster.create_topic("later", 3);
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!((a.epoch, a.owned.len(), a.partitions().len()), (2, 2, 5));
    let grow = m::create_partitions_request::CreatePartitionsTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_count(4)
        .with_assignments(None);
    cluster.request(
        3,
        Request::CreatePartitions(m::CreatePartitionsRequest::default().with_topics(vec![grow])),
    );
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!((a.epoch, a.partitions().len()), (3, 7));
    let delete = m::DeleteTopicsRequest::default()
        .with_topic_names(vec![m::TopicName(to_str_bytes("later"))]);
    cluster.request(5, Request::DeleteTopics(delete));
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!((a.epoch, a.owned.len(), a.partitions().len()), (4, 1, 4));
    cluster.assert_replay_equals_live();
}

#[test]
fn a_regex_is_resolved_and_follows_the_topics() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    a.topics.clear();
    a.regex = Some("order.*".to_owned());
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!(a.partitions(), [0, 1]);
    cluster.create_topic("orders-eu", 1);
    cluster.create_topic("bills", 1);
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!((a.owned.len(), a.partitions().len()), (2, 3));
    assert_eq!(
        cluster.consumer_describe().members[0].subscribed_topic_regex.as_deref(),
        Some("order.*")
    );
    a.regex = Some(String::new());
    a.topics.push("bills".to_owned());
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!(a.partitions(), [0]);
    let cluster = cluster.assert_replay_equals_live();
    let image =
        cluster.shards().find_map(|shard| shard.appended_image().group(GROUP)).expect("the group");
    assert_eq!(image.consumer.resolved_regexes().count(), 0, "no member uses it any more");
}

#[test]
fn a_static_member_keeps_its_assignment_after_it_leaves() {
    let mut cluster = Cluster::new();
    let with_instance =
        |id: &str| TestConsumer { instance: Some("desk".to_owned()), ..TestConsumer::new(id) };
    let mut a = with_instance("a");
    let mut b = TestConsumer::new("b");
    settle(&mut cluster, &mut [&mut a, &mut b]);
    let had = a.partitions();
    let mut thief = with_instance("thief");
    assert_eq!(thief.heartbeat(&mut cluster), ErrorCode::UnreleasedInstanceId);
    assert_eq!(a.leave(&mut cluster, -2), ErrorCode::None);
    settle(&mut cluster, &mut [&mut b]);
    assert_eq!(b.partitions().len(), 1, "no other member gets its partitions");
    let mut back = with_instance("a2");
    assert_eq!(back.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((back.epoch, back.partitions()), (b.epoch, had));
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::FencedInstanceId);
    assert_eq!(b.leave(&mut cluster, -2), ErrorCode::InvalidRequest, "it is not a static member");
    // It is away for longer than its session timeout.
    assert_eq!(back.leave(&mut cluster, -2), ErrorCode::None);
    for _ in 0..2 {
        cluster.advance(6_000);
        assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
    }
    settle(&mut cluster, &mut [&mut b]);
    assert_eq!(b.partitions(), [0, 1]);
    cluster.assert_replay_equals_live();
}

#[test]
fn an_administrator_removes_members() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    let mut desk = TestConsumer { instance: Some("desk".to_owned()), ..TestConsumer::new("c") };
    settle(&mut cluster, &mut [&mut a, &mut b, &mut desk]);
    assert_eq!(desk.leave(&mut cluster, -2), ErrorCode::None);
    let named = |id: &str, instance: Option<&str>| {
        MemberIdentity::default()
            .with_member_id(to_str_bytes(id))
            .with_group_instance_id(instance.map(to_str_bytes))
    };
    let members =
        vec![named("a", None), named("", Some("desk")), named("z", None), named("b", Some("desk"))];
    let leave = m::LeaveGroupRequest::default().with_group_id(super::group()).with_members(members);
    let response = call!(cluster, LeaveGroup, 5, leave);
    let errors: Vec<ErrorCode> =
        response.members.iter().map(|response| ErrorCode::from_code(response.error_code)).collect();
    let unknown = ErrorCode::UnknownMemberId;
    assert_eq!(errors, [ErrorCode::None, ErrorCode::None, unknown, ErrorCode::FencedInstanceId]);
    settle(&mut cluster, &mut [&mut b]);
    assert_eq!((b.partitions(), a.heartbeat(&mut cluster)), (vec![0, 1], unknown));
    cluster.assert_replay_equals_live();
}

#[test]
fn no_response_is_sent_before_its_records_are_committed() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    cluster.set_disk_slow(true);
    let first = cluster.send(1, Request::ConsumerGroupHeartbeat(a.request()));
    // The client repeats the request: nothing changes, but its response has to wait for the commit
    // too.
    let again = cluster.send(1, Request::ConsumerGroupHeartbeat(a.request()));
    assert!(!cluster.responses.contains_key(&first) && !cluster.responses.contains_key(&again));
    assert_eq!(cluster.consumer_describe().error_code, ErrorCode::GroupIdNotFound.code());
    cluster.set_disk_slow(false);
    cluster.run_until_idle();
    for token in [first, again] {
        let Some(Response::ConsumerGroupHeartbeat(response)) = cluster.responses.remove(&token)
        else {
            panic!("an answer")
        };
        assert_eq!(a.on_response(&response), ErrorCode::None);
        assert_eq!((a.epoch, a.partitions()), (1, vec![0, 1]));
        a.epoch = 0;
    }
}

#[test]
fn a_new_coordinator_loads_all_members_and_starts_their_sessions() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::None);
    let mut cluster = cluster.restart();
    settle(&mut cluster, &mut [&mut a, &mut b]);
    assert_eq!((a.partitions(), b.partitions()), (vec![0], vec![1]));
    cluster.advance(11_000);
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::UnknownMemberId);
    assert_eq!(cluster.consumer_state(), "Empty");
}

/// The error for a member that commits an offset of a partition.
fn commit(cluster: &mut Cluster, version: i16, member: &str, epoch: i32, number: i32) -> ErrorCode {
    let partition = m::offset_commit_request::OffsetCommitRequestPartition::default()
        .with_partition_index(number)
        .with_committed_offset(7);
    let topic = m::offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![partition]);
    let commit = m::OffsetCommitRequest::default()
        .with_group_id(super::group())
        .with_member_id(to_str_bytes(member))
        .with_generation_id_or_member_epoch(epoch)
        .with_topics(vec![topic]);
    let response = call!(cluster, OffsetCommit, version, commit);
    ErrorCode::from_code(response.topics[0].partitions[0].error_code)
}

#[test]
fn a_member_with_a_stale_epoch_commits_for_partitions_owned_since_then() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    settle(&mut cluster, &mut [&mut a]);
    assert_eq!((a.epoch, a.partitions()), (1, vec![0, 1]));
    settle(&mut cluster, &mut [&mut a, &mut b]);
    assert_eq!((a.epoch, a.partitions(), b.partitions()), (2, vec![0], vec![1]));
    assert_eq!(commit(&mut cluster, 9, "a", 1, 0), ErrorCode::None, "it has had it since epoch 1");
    assert_eq!(
        commit(&mut cluster, 9, "a", 0, 0),
        ErrorCode::StaleMemberEpoch,
        "not since epoch 0"
    );
    assert_eq!(
        commit(&mut cluster, 9, "a", 3, 0),
        ErrorCode::StaleMemberEpoch,
        "there is no such epoch yet"
    );
    assert_eq!(
        commit(&mut cluster, 9, "a", 1, 1),
        ErrorCode::StaleMemberEpoch,
        "it has given it back"
    );
    assert_eq!(
        commit(&mut cluster, 9, "b", 1, 1),
        ErrorCode::StaleMemberEpoch,
        "it was given it in epoch 2"
    );
    // A new coordinator has the same state.
    let mut cluster = cluster.restart();
    assert_eq!(commit(&mut cluster, 9, "a", 1, 0), ErrorCode::None);
    assert_eq!(commit(&mut cluster, 9, "b", 1, 1), ErrorCode::StaleMemberEpoch);
}

fn consumer_state(snapshot: &GroupSnapshot) -> Option<ConsumerGroupState> {
    snapshot.consumer.as_ref().map(|consumer| consumer.state)
}

#[test]
fn a_rebalance_is_shown_with_the_state_that_it_leads_to() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    settle(&mut cluster, &mut [&mut a]);
    let snapshot = |cluster: &Cluster| {
        let snapshot = cluster
            .broker()
            .group_coordinators()
            .snapshot(cluster.broker().metadata_image(), &cluster.config)
            .remove(0);
        (consumer_state(&snapshot), snapshot.rebalances.len())
    };
    assert_eq!(snapshot(&cluster), (Some(ConsumerGroupState::Stable), 1));
    cluster.set_disk_slow(true);
    cluster.send(1, Request::ConsumerGroupHeartbeat(TestConsumer::new("b").request()));
    assert_eq!(
        snapshot(&cluster),
        (Some(ConsumerGroupState::Stable), 1),
        "it is decided, and committed nowhere"
    );
    cluster.set_disk_slow(false);
    cluster.run_until_idle();
    assert_eq!(snapshot(&cluster), (Some(ConsumerGroupState::Reconciling), 2));
}

#[test]
fn offsets_are_for_members_with_their_epochs() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    settle(&mut cluster, &mut [&mut a]);
    let mut commit =
        |version: i16, member: &str, epoch: i32| commit(&mut cluster, version, member, epoch, 0);
    assert_eq!(commit(9, "a", 1), ErrorCode::None);
    assert_eq!(commit(9, "a", 0), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(8, "a", 1), ErrorCode::UnsupportedVersion);
    assert_eq!(commit(9, "x", 1), ErrorCode::UnknownMemberId);
    assert_eq!(
        commit(9, "", -1),
        ErrorCode::UnknownMemberId,
        "an administrator has to wait until it is empty"
    );
    let mut fetch = |member: Option<&str>, epoch: i32| {
        let group = m::offset_fetch_request::OffsetFetchRequestGroup::default()
            .with_group_id(super::group())
            .with_member_id(member.map(to_str_bytes))
            .with_member_epoch(epoch)
            .with_topics(None);
        let fetch = m::OffsetFetchRequest::default().with_groups(vec![group]);
        let mut response = call!(cluster, OffsetFetch, 9, fetch);
        let group = response.groups.remove(0);
        (ErrorCode::from_code(group.error_code), group.topics.len())
    };
    assert_eq!(fetch(None, -1), (ErrorCode::None, 1));
    assert_eq!(fetch(Some("a"), 1), (ErrorCode::None, 1));
    assert_eq!(fetch(Some("a"), 0), (ErrorCode::StaleMemberEpoch, 0));
    assert_eq!(fetch(Some("x"), 1), (ErrorCode::UnknownMemberId, 0));
}

#[test]
fn a_consumer_group_is_listed_described_and_deleted_by_its_type() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    settle(&mut cluster, &mut [&mut a]);
    let mut list = |types: &[&str], states: &[&str]| {
        let list = m::ListGroupsRequest::default()
            .with_types_filter(types.iter().map(|kind| to_str_bytes(kind)).collect())
            .with_states_filter(states.iter().map(|state| to_str_bytes(state)).collect());
        let response = call!(cluster, ListGroups, 5, list);
        response
            .groups
            .iter()
            .map(|group| (group.group_type.to_string(), group.group_state.to_string()))
            .collect()
    };
    let all: Vec<(String, String)> = list(&[], &[]);
    assert_eq!(all, [("consumer".to_owned(), "Stable".to_owned())]);
    assert_eq!(list(&["Consumer"], &["stable"]), all);
    assert_eq!(list(&["classic"], &[]), []);
    assert_eq!(list(&[], &["Empty"]), []);
    let describe = m::DescribeGroupsRequest::default().with_groups(vec![super::group()]);
    let reply = call!(cluster, DescribeGroups, 6, describe);
    assert_eq!(reply.groups[0].error_code, ErrorCode::GroupIdNotFound.code());
    assert_eq!(
        reply.groups[0].error_message.as_deref(),
        Some("Group billing is not a classic group.")
    );
    let mut delete = || {
        let delete = m::DeleteGroupsRequest::default().with_groups_names(vec![super::group()]);
        let response = call!(cluster, DeleteGroups, 2, delete);
        ErrorCode::from_code(response.results[0].error_code)
    };
    assert_eq!(delete(), ErrorCode::NonEmptyGroup);
    assert_eq!(a.leave(&mut cluster, -1), ErrorCode::None);
    let mut delete = || {
        let delete = m::DeleteGroupsRequest::default().with_groups_names(vec![super::group()]);
        let response = call!(cluster, DeleteGroups, 2, delete);
        ErrorCode::from_code(response.results[0].error_code)
    };
    assert_eq!(delete(), ErrorCode::None);
    assert_eq!(delete(), ErrorCode::GroupIdNotFound);
    let cluster = cluster.assert_replay_equals_live();
    assert!(cluster.shards().all(|shard| shard.appended_image().group(GROUP).is_none()));
}

#[test]
fn a_groups_own_timeouts_apply_from_the_next_heartbeat_on() {
    let mut cluster = Cluster::new();
    let mut a = TestConsumer::new("a");
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    let interval_ms = |cluster: &mut Cluster, a: &TestConsumer| {
        cluster.consumer_heartbeat(a.request()).heartbeat_interval_ms
    };
    assert_eq!(interval_ms(&mut cluster, &a), 500, "the brokers'");
    let configs =
        [("consumer.heartbeat.interval.ms", "300"), ("consumer.session.timeout.ms", "2000")];
    let configs = configs.map(|(name, value)| {
        m::incremental_alter_configs_request::AlterableConfig::default()
            .with_name(to_str_bytes(name))
            .with_value(Some(to_str_bytes(value)))
    });
    let resource = m::incremental_alter_configs_request::AlterConfigsResource::default()
        .with_resource_type(32)
        .with_resource_name(to_str_bytes(GROUP))
        .with_configs(configs.to_vec());
    let request = m::IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response = call!(cluster, IncrementalAlterConfigs, 1, request);
    assert_eq!(response.responses[0].error_code, 0, "{:?}", response.responses[0].error_message);

    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(interval_ms(&mut cluster, &a), 300);
    cluster.advance(1_900);
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None, "within its session");
    cluster.advance(2_100);
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::UnknownMemberId, "after it");

    let request = m::ListConfigResourcesRequest::default().with_resource_types(vec![32]);
    let response = call!(cluster, ListConfigResources, 1, request);
    let names: Vec<&str> =
        response.config_resources.iter().map(|one| one.resource_name.as_str()).collect();
    assert_eq!(names, [GROUP]);
}

#[test]
fn a_full_group_rejects_new_members() {
    let mut cluster = Cluster::with_config(|config| config.group_consumer_max_size = 1);
    let mut a = TestConsumer::new("a");
    let mut b = TestConsumer::new("b");
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(b.heartbeat(&mut cluster), ErrorCode::GroupMaxSizeReached);
    a.epoch = 0;
    a.owned.clear();
    assert_eq!(a.heartbeat(&mut cluster), ErrorCode::None, "a member may join again");
}

#[test]
fn a_static_member_returns_to_a_full_group() {
    let mut cluster = Cluster::with_config(|config| config.group_consumer_max_size = 1);
    let static_member = |id: &str, instance: &str| TestConsumer {
        instance: Some(instance.to_owned()),
        ..TestConsumer::new(id)
    };
    let mut first = static_member("first", "desk");
    settle(&mut cluster, &mut [&mut first]);
    let mut second = static_member("second", "desk");
    assert_eq!(second.heartbeat(&mut cluster), ErrorCode::UnreleasedInstanceId);

    assert_eq!(first.leave(&mut cluster, -2), ErrorCode::None);
    let mut other = static_member("other", "counter");
    assert_eq!(other.heartbeat(&mut cluster), ErrorCode::GroupMaxSizeReached);
    assert_eq!(second.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(second.partitions(), [0, 1]);

    // The instance can also return with the classic protocol.
    assert_eq!(second.leave(&mut cluster, -2), ErrorCode::None);
    for (instance, error) in
        [("counter", ErrorCode::GroupMaxSizeReached), ("desk", ErrorCode::None)]
    {
        let token =
            cluster.join(5, "", |join| join.group_instance_id = Some(to_str_bytes(instance)));
        assert_eq!(cluster.join_response(token).error_code, error.code(), "{instance}");
    }
}
