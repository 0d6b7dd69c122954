//! A member with scripted coordinators: tests of both protocols, and of the classic one.

mod missed_generations;
mod reconciling;

use super::*;
use crate::{ClientRequestError, OutgoingClientRequest};
use kafka_protocol::messages as m;
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::join_group_response::JoinGroupResponseMember;
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafkarium_protocol::consumer_protocol::{
    ConsumerSubscription, decode_assignment, encode_assignment, encode_subscription,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::{BTreeMap, BTreeSet};

const GROUP: &str = "billing";
const ID: &str = "m-1";

fn topic(name: &str) -> m::TopicName {
    m::TopicName(to_str_bytes(name))
}

fn part(number: i32) -> TopicPartition {
    TopicPartition::new("orders", number)
}

fn parts(numbers: &[i32]) -> BTreeSet<TopicPartition> {
    numbers.iter().map(|number| part(*number)).collect()
}

fn position_at(offset: i64) -> OffsetAndEpoch {
    OffsetAndEpoch { offset, leader_epoch: -1 }
}

/// A member, its clock, and its requests in flight.
struct ScriptedMember {
    member: GroupMember,
    now_ms: u64,
    calls: Vec<OutgoingClientRequest>,
}

impl ScriptedMember {
    fn new(change: impl Fn(&mut GroupMemberClientOptions)) -> ScriptedMember {
        let mut options = GroupMemberClientOptions::new(GROUP, &["orders".to_owned()]);
        change(&mut options);
        ScriptedMember { member: GroupMember::new(options), now_ms: 0, calls: Vec::new() }
    }

    /// Lets it continue and collects its requests.
    fn poll(&mut self) {
        let output = self.member.poll(self.now_ms);
        self.calls.extend(output.requests);
    }

    fn wait(&mut self, pause_ms: u64) {
        self.now_ms += pause_ms;
        self.poll();
    }

    /// Takes the only request of a type that it has to have sent by now.
    fn take_request(
        &mut self,
        what: &str,
        matches: impl Fn(&Request) -> bool,
    ) -> OutgoingClientRequest {
        self.poll();
        let index = self.calls.iter().position(|call| matches(&call.request));
        let index = index.unwrap_or_else(|| panic!("{what} was not sent, but {:?}", self.calls));
        self.calls.remove(index)
    }

    fn respond(&mut self, call: &OutgoingClientRequest, response: Response) {
        self.member.on_result(
            self.now_ms,
            call.id,
            ClientRequestResult::Response(Box::new(response)),
        );
        self.poll();
    }

    fn fail(&mut self, call: &OutgoingClientRequest) {
        self.member.on_result(
            self.now_ms,
            call.id,
            ClientRequestResult::Failed(ClientRequestError::connection_failed("reset")),
        );
        self.poll();
    }

    fn has_request(&mut self, matches: impl Fn(&Request) -> bool) -> bool {
        self.poll();
        self.calls.iter().any(|call| matches(&call.request))
    }

    fn respond_find_coordinator(&mut self, broker: i32) {
        let call = self.take_request("the coordinator", |request| {
            matches!(request, Request::FindCoordinator(_))
        });
        let found = Coordinator::default()
            .with_key(to_str_bytes(GROUP))
            .with_node_id(m::BrokerId(broker))
            .with_host(to_str_bytes("localhost"))
            .with_port(9092);
        self.respond(
            &call,
            Response::FindCoordinator(
                m::FindCoordinatorResponse::default().with_coordinators(vec![found]),
            ),
        );
    }

    fn join_call(&mut self) -> (OutgoingClientRequest, m::JoinGroupRequest) {
        let call = self.take_request("to join", |request| matches!(request, Request::JoinGroup(_)));
        let Request::JoinGroup(join) = call.request.clone() else { unreachable!() };
        (call, join)
    }

    /// Joins a generation, as a follower, or as the leader of others.
    fn respond_join(
        &mut self,
        generation: i32,
        protocol: &str,
        others: &[(&str, &[i32])],
        leads: bool,
    ) -> m::JoinGroupRequest {
        let (call, join) = self.join_call();
        let own = JoinGroupResponseMember::default()
            .with_member_id(to_str_bytes(ID))
            .with_metadata(join.protocols[0].metadata.clone());
        let other = |(id, owned): &(&str, &[i32])| {
            let owned = owned.iter().map(|number| ("orders".to_owned(), *number)).collect();
            let subscription = ConsumerSubscription {
                topics: vec!["orders".to_owned()],
                owned,
                generation: generation - 1,
            };
            JoinGroupResponseMember::default()
                .with_member_id(to_str_bytes(id))
                .with_metadata(encode_subscription(&subscription))
        };
        let members = if leads {
            std::iter::once(own).chain(others.iter().map(other)).collect()
        } else {
            Vec::new()
        };
        let response = m::JoinGroupResponse::default()
            .with_generation_id(generation)
            .with_protocol_name(Some(to_str_bytes(protocol)))
            .with_leader(to_str_bytes(if leads { ID } else { "another" }))
            .with_member_id(to_str_bytes(ID))
            .with_members(members);
        self.respond(&call, Response::JoinGroup(response));
        join
    }

    fn join_error(&mut self, error: ErrorCode, member_id: &str) -> m::JoinGroupRequest {
        let (call, join) = self.join_call();
        let response = m::JoinGroupResponse::default()
            .with_error_code(error.code())
            .with_member_id(to_str_bytes(member_id));
        self.respond(&call, Response::JoinGroup(response));
        join
    }

    fn respond_sync(&mut self, assigned: &[i32]) -> m::SyncGroupRequest {
        let call = self.take_request("to sync", |request| matches!(request, Request::SyncGroup(_)));
        let assigned = assigned.iter().map(|number| ("orders".to_owned(), *number)).collect();
        let response =
            m::SyncGroupResponse::default().with_assignment(encode_assignment(&assigned));
        self.respond(&call, Response::SyncGroup(response));
        let Request::SyncGroup(sync) = call.request else { unreachable!() };
        sync
    }

    /// Responds with the same committed offset for all requested partitions; −1 means none.
    fn respond_offsets(&mut self, offset: i64) {
        let call =
            self.take_request("offsets", |request| matches!(request, Request::OffsetFetch(_)));
        let Request::OffsetFetch(fetch) = &call.request else { unreachable!() };
        let requested = fetch.groups[0].topics.as_ref().expect("topics").iter();
        let topics = requested.map(|topic| {
            let parts = topic.partition_indexes.iter().map(|number| {
                OffsetFetchResponsePartitions::default()
                    .with_partition_index(*number)
                    .with_committed_offset(offset)
            });
            OffsetFetchResponseTopics::default()
                .with_name(topic.name.clone())
                .with_partitions(parts.collect())
        });
        let group = OffsetFetchResponseGroup::default().with_topics(topics.collect());
        self.respond(
            &call,
            Response::OffsetFetch(m::OffsetFetchResponse::default().with_groups(vec![group])),
        );
    }

    fn respond_heartbeat(&mut self, error: ErrorCode) {
        let interval_ms = u64::from(self.member.options.heartbeat_interval_ms);
        self.wait(interval_ms);
        let call =
            self.take_request("a heartbeat", |request| matches!(request, Request::Heartbeat(_)));
        self.respond(
            &call,
            Response::Heartbeat(m::HeartbeatResponse::default().with_error_code(error.code())),
        );
    }

    /// The offsets in its commit, and the generation.
    fn respond_commit(&mut self, error: ErrorCode) -> (BTreeMap<i32, i64>, i32) {
        let call =
            self.take_request("a commit", |request| matches!(request, Request::OffsetCommit(_)));
        let Request::OffsetCommit(commit) = &call.request else { unreachable!() };
        let committed: BTreeMap<i32, i64> = commit.topics[0]
            .partitions
            .iter()
            .map(|part| (part.partition_index, part.committed_offset))
            .collect();
        let generation = commit.generation_id_or_member_epoch;
        let parts = committed.keys().map(|number| {
            OffsetCommitResponsePartition::default()
                .with_partition_index(*number)
                .with_error_code(error.code())
        });
        let committed_topic = OffsetCommitResponseTopic::default()
            .with_name(topic("orders"))
            .with_partitions(parts.collect());
        self.respond(
            &call,
            Response::OffsetCommit(
                m::OffsetCommitResponse::default().with_topics(vec![committed_topic]),
            ),
        );
        (committed, generation)
    }

    fn respond_metadata(&mut self, partitions: i32) {
        let call = self.take_request("metadata", |request| matches!(request, Request::Metadata(_)));
        let parts = (0..partitions)
            .map(|number| MetadataResponsePartition::default().with_partition_index(number));
        let mut topic_metadata = MetadataResponseTopic::default()
            .with_name(Some(topic("orders")))
            .with_partitions(parts.collect());
        if partitions == 0 {
            topic_metadata =
                topic_metadata.with_error_code(ErrorCode::UnknownTopicOrPartition.code());
        }
        self.respond(
            &call,
            Response::Metadata(m::MetadataResponse::default().with_topics(vec![topic_metadata])),
        );
    }

    /// Responds with the assignment of each member.
    fn respond_describe(&mut self, state: &str, assigned: &[&[i32]]) {
        let call =
            self.take_request("the group", |request| matches!(request, Request::DescribeGroups(_)));
        let member = |numbers: &&[i32]| {
            let assigned = numbers.iter().map(|number| ("orders".to_owned(), *number)).collect();
            DescribedGroupMember::default().with_member_assignment(encode_assignment(&assigned))
        };
        let group = DescribedGroup::default()
            .with_group_state(to_str_bytes(state))
            .with_members(assigned.iter().map(member).collect());
        self.respond(
            &call,
            Response::DescribeGroups(m::DescribeGroupsResponse::default().with_groups(vec![group])),
        );
    }

    fn events(&mut self) -> Vec<GroupMemberClientEvent> {
        self.member.take_events()
    }
}

/// A member of generation 1 that follows and owns these partitions, each committed at 10.
fn stable_follower(
    assigned: &[i32],
    change: impl Fn(&mut GroupMemberClientOptions),
) -> ScriptedMember {
    let mut script = ScriptedMember::new(change);
    script.respond_find_coordinator(2);
    let protocol = script.member.options.assignors[0].name();
    script.respond_join(1, protocol, &[], false);
    script.respond_sync(assigned);
    script.respond_offsets(10);
    script.events();
    script
}

fn cooperative(options: &mut GroupMemberClientOptions) {
    options.assignors = vec![ClientSideAssignor::CooperativeSticky];
}

#[test]
fn a_member_that_fails_at_one_offset_is_not_assigned_the_other_partitions() {
    let mut script = ScriptedMember::new(|_| {});
    script.respond_find_coordinator(2);
    script.respond_join(1, "range", &[], false);
    script.respond_sync(&[0, 1]);
    script.events();
    let call = script.take_request("offsets", |request| matches!(request, Request::OffsetFetch(_)));
    let allowed = OffsetFetchResponsePartitions::default();
    let denied = OffsetFetchResponsePartitions::default()
        .with_partition_index(1)
        .with_error_code(ErrorCode::TopicAuthorizationFailed.code());
    let orders = OffsetFetchResponseTopics::default()
        .with_name(topic("orders"))
        .with_partitions(vec![allowed, denied]);
    let group = OffsetFetchResponseGroup::default().with_topics(vec![orders]);
    let response = m::OffsetFetchResponse::default().with_groups(vec![group]);
    script.respond(&call, Response::OffsetFetch(response));
    assert_eq!(script.events(), [GroupMemberClientEvent::Lost(parts(&[0, 1]))]);
}

#[test]
fn a_member_gets_an_id_joins_syncs_and_fetches_its_offsets() {
    let mut script = ScriptedMember::new(|_| {});
    script.respond_find_coordinator(2);
    let first = script.join_error(ErrorCode::MemberIdRequired, ID);
    assert_eq!((first.member_id.as_str(), first.protocol_type.as_str()), ("", "consumer"));
    let names: Vec<&str> = first.protocols.iter().map(|protocol| protocol.name.as_str()).collect();
    assert_eq!(names, ["range", "roundrobin", "cooperative-sticky"]);
    let again = script.respond_join(1, "range", &[], false);
    assert_eq!(again.member_id.as_str(), ID);
    let sync = script.respond_sync(&[0, 1]);
    assert_eq!((sync.generation_id, sync.assignments.len()), (1, 0));
    script.respond_offsets(7);
    let placed = [0, 1].map(|number| (part(number), Some(position_at(7)))).into_iter().collect();
    assert_eq!(
        script.events(),
        [
            GroupMemberClientEvent::Joined { generation: 1, partitions: 2 },
            GroupMemberClientEvent::Assigned(placed)
        ]
    );
    assert_eq!(script.member.owned_partitions(), &parts(&[0, 1]));
}

#[test]
fn requests_to_the_coordinator_go_to_it_on_a_connection_of_their_own() {
    let mut script = ScriptedMember::new(|_| {});
    script.respond_find_coordinator(3);
    let (call, _) = script.join_call();
    assert_eq!(call.to, DestinationBroker::Coordinator(BrokerId(3)));
    assert!(call.timeout_ms > u64::from(script.member.options.rebalance_timeout_ms));
}

#[test]
fn the_leader_assigns_the_existing_partitions() {
    let mut script = ScriptedMember::new(|_| {});
    script.respond_find_coordinator(2);
    script.respond_join(1, "range", &[("m-2", &[])], true);
    script.respond_metadata(5);
    let sync = script.respond_sync(&[0, 1, 2]);
    let assigned: BTreeMap<&str, Vec<i32>> = sync
        .assignments
        .iter()
        .map(|assigned| {
            let read = decode_assignment(assigned.assignment.clone()).expect("an assignment");
            (assigned.member_id.as_str(), read.into_iter().map(|(_, number)| number).collect())
        })
        .collect();
    assert_eq!(assigned, BTreeMap::from([(ID, vec![0, 1, 2]), ("m-2", vec![3, 4])]));
    assert_eq!(sync.protocol_name.as_deref(), Some("range"));
}

#[test]
fn the_leader_joins_again_when_a_topic_grows_or_appears() {
    let mut script = ScriptedMember::new(|_| {});
    script.respond_find_coordinator(2);
    script.respond_join(1, "range", &[], true);
    script.respond_metadata(2);
    script.respond_sync(&[0, 1]);
    script.respond_offsets(-1);
    script.wait(script.member.options.metadata_max_age_ms);
    script.respond_metadata(2);
    assert!(
        !script.has_request(|request| matches!(request, Request::JoinGroup(_))),
        "nothing has changed"
    );
    script.wait(script.member.options.metadata_max_age_ms);
    script.respond_metadata(3);
    let join = script.respond_join(2, "range", &[], true);
    assert_eq!(join.reason.as_deref(), Some("topics have other partitions than before"));
}

#[test]
fn a_missing_topic_is_assigned_once_it_is_created() {
    let mut script = ScriptedMember::new(|_| {});
    script.respond_find_coordinator(2);
    script.respond_join(1, "range", &[], true);
    script.respond_metadata(0);
    script.respond_sync(&[]);
    script.wait(super::classic::MISSING_TOPIC_MS);
    script.respond_metadata(0);
    assert!(
        !script.has_request(|request| matches!(request, Request::JoinGroup(_))),
        "it is not there yet"
    );
    script.wait(super::classic::MISSING_TOPIC_MS);
    script.respond_metadata(2);
    let join = script.respond_join(2, "range", &[], true);
    assert_eq!(join.reason.as_deref(), Some("topics have other partitions than before"));
}

#[test]
fn an_eager_rebalance_commits_and_revokes_everything_before_rejoining() {
    let mut script = stable_follower(&[0, 1], |_| {});
    script.member.mark_processed(&part(0), position_at(25));
    script.respond_heartbeat(ErrorCode::RebalanceInProgress);
    assert_eq!(script.events(), [GroupMemberClientEvent::Revoked(parts(&[0, 1]))]);
    assert!(
        !script.has_request(|request| matches!(request, Request::JoinGroup(_))),
        "the commit comes first"
    );
    assert_eq!(script.respond_commit(ErrorCode::None), (BTreeMap::from([(0, 25)]), 1));
    script.respond_join(2, "range", &[], false);
    script.respond_sync(&[1]);
    assert_eq!(script.member.owned_partitions(), &parts(&[1]));
}

#[test]
fn a_cooperative_rebalance_keeps_partitions_and_rejoins_after_a_revocation() {
    let mut script = stable_follower(&[0, 1, 2], cooperative);
    script.respond_heartbeat(ErrorCode::RebalanceInProgress);
    let join = script.respond_join(2, "cooperative-sticky", &[], false);
    let owned = kafkarium_protocol::consumer_protocol::decode_subscription(
        join.protocols[0].metadata.clone(),
    );
    assert_eq!(
        owned.map(|subscription| (subscription.owned.len(), subscription.generation)),
        Some((3, 1))
    );
    assert_eq!(script.events(), [], "it keeps fetching meanwhile");
    script.member.mark_processed(&part(2), position_at(31));
    script.respond_sync(&[0, 1]);
    let events = script.events();
    assert_eq!(events[1..], [GroupMemberClientEvent::Revoked(parts(&[2]))]);
    assert_eq!(
        script.respond_commit(ErrorCode::None),
        (BTreeMap::from([(2, 31)]), 2),
        "in the new generation"
    );
    script.respond_join(3, "cooperative-sticky", &[], false);
    script.respond_sync(&[0, 1]);
    assert_eq!(script.events(), [GroupMemberClientEvent::Joined { generation: 3, partitions: 2 }]);
    assert!(
        !script.has_request(|request| matches!(request, Request::OffsetFetch(_))),
        "it knows where it is"
    );
}

#[test]
fn a_static_leader_that_rejoins_a_cooperative_group_reassigns_once() {
    let mut script = ScriptedMember::new(|options| {
        cooperative(options);
        options.instance_id = Some("till-1".to_owned());
    });
    script.respond_find_coordinator(2);
    let (call, _) = script.join_call();
    let response = m::JoinGroupResponse::default()
        .with_generation_id(3)
        .with_protocol_name(Some(to_str_bytes("cooperative-sticky")))
        .with_leader(to_str_bytes(ID))
        .with_member_id(to_str_bytes(ID))
        .with_skip_assignment(true);
    script.respond(&call, Response::JoinGroup(response));
    // No member has the partitions that it lost before its restart.
    script.respond_sync(&[0]);
    script.respond_join(4, "cooperative-sticky", &[("m-2", &[])], true);
    script.respond_metadata(2);
    script.respond_sync(&[0, 1]);
    assert_eq!(script.member.owned_partitions(), &parts(&[0, 1]));
    assert!(
        !script.has_request(|request| matches!(request, Request::JoinGroup(_))),
        "once is enough"
    );
}

#[test]
fn a_static_leader_that_comes_back_joins_again_only_if_a_topic_changed_meanwhile() {
    for (partitions, has_changed) in [(2, false), (3, true)] {
        let mut script =
            ScriptedMember::new(|options| options.instance_id = Some("till-1".to_owned()));
        script.respond_find_coordinator(2);
        let (call, join) = script.join_call();
        let own = JoinGroupResponseMember::default()
            .with_member_id(to_str_bytes(ID))
            .with_metadata(join.protocols[0].metadata.clone());
        let response = m::JoinGroupResponse::default()
            .with_generation_id(3)
            .with_protocol_name(Some(to_str_bytes("range")))
            .with_leader(to_str_bytes(ID))
            .with_member_id(to_str_bytes(ID))
            .with_members(vec![own])
            .with_skip_assignment(true);
        script.respond(&call, Response::JoinGroup(response));
        script.respond_sync(&[0]);
        script.respond_describe("PreparingRebalance", &[&[]]);
        script.wait(RETRY_BACKOFF_MS);
        script.respond_describe("Stable", &[&[0], &[1]]);
        script.respond_metadata(partitions);
        assert_eq!(
            script.has_request(|request| matches!(request, Request::JoinGroup(_))),
            has_changed,
            "{partitions}"
        );
    }
}

#[test]
fn a_member_rediscovers_a_dead_coordinator_and_keeps_its_generation() {
    let mut script = stable_follower(&[0], |_| {});
    script.wait(3_000);
    let call =
        script.take_request("a heartbeat", |request| matches!(request, Request::Heartbeat(_)));
    script.fail(&call);
    assert!(
        !script.has_request(|request| matches!(request, Request::FindCoordinator(_))),
        "not at once"
    );
    script.wait(RETRY_BACKOFF_MS);
    script.respond_find_coordinator(3);
    let call =
        script.take_request("a heartbeat", |request| matches!(request, Request::Heartbeat(_)));
    assert_eq!(call.to, DestinationBroker::Coordinator(BrokerId(3)));
    script.respond(&call, Response::Heartbeat(m::HeartbeatResponse::default()));
    assert_eq!((script.events(), script.member.owned_partitions()), (Vec::new(), &parts(&[0])));
}

#[test]
fn a_loading_coordinator_is_retried_and_a_moved_one_is_rediscovered() {
    let mut script = ScriptedMember::new(|_| {});
    script.respond_find_coordinator(2);
    script.join_error(ErrorCode::CoordinatorLoadInProgress, "");
    script.wait(RETRY_BACKOFF_MS);
    script.join_error(ErrorCode::NotCoordinator, "");
    script.wait(RETRY_BACKOFF_MS);
    script.respond_find_coordinator(1);
    let (call, _) = script.join_call();
    assert_eq!(call.to, DestinationBroker::Coordinator(BrokerId(1)));
}

#[test]
fn a_commit_that_meets_a_failover_is_repeated_until_it_is_taken() {
    let mut script = stable_follower(&[0], |_| {});
    script.member.mark_processed(&part(0), position_at(40));
    script.wait(5_000);
    script.respond_commit(ErrorCode::NotCoordinator);
    script.wait(RETRY_BACKOFF_MS);
    script.respond_find_coordinator(3);
    script.member.request_commit();
    assert_eq!(
        script.respond_commit(ErrorCode::CoordinatorLoadInProgress).0,
        BTreeMap::from([(0, 40)])
    );
    script.wait(RETRY_BACKOFF_MS);
    assert_eq!(script.respond_commit(ErrorCode::None).0, BTreeMap::from([(0, 40)]));
    assert!(script.member.has_committed_all());
    script.wait(5_000);
    assert!(
        !script.has_request(|request| matches!(request, Request::OffsetCommit(_))),
        "nothing new was processed"
    );
}

#[test]
fn a_member_that_was_forgotten_loses_everything_and_joins_under_a_new_id() {
    let mut script = stable_follower(&[0, 1], |_| {});
    script.member.mark_processed(&part(0), position_at(40));
    script.respond_heartbeat(ErrorCode::UnknownMemberId);
    assert_eq!(script.events(), [GroupMemberClientEvent::Lost(parts(&[0, 1]))]);
    script.wait(RETRY_BACKOFF_MS);
    assert!(
        !script.has_request(|request| matches!(request, Request::OffsetCommit(_))),
        "others may have committed more"
    );
    let (_, join) = script.join_call();
    assert_eq!(join.member_id.as_str(), "");
}

#[test]
fn a_member_of_an_old_generation_joins_under_its_old_id() {
    let mut script = stable_follower(&[0], cooperative);
    script.member.mark_processed(&part(0), position_at(40));
    script.member.request_commit();
    script.respond_commit(ErrorCode::IllegalGeneration);
    assert_eq!(script.events(), [GroupMemberClientEvent::Lost(parts(&[0]))]);
    script.wait(RETRY_BACKOFF_MS);
    let (_, join) = script.join_call();
    assert_eq!(join.member_id.as_str(), ID);
    let subscription = kafkarium_protocol::consumer_protocol::decode_subscription(
        join.protocols[0].metadata.clone(),
    );
    assert_eq!(
        subscription.map(|subscription| (subscription.owned.len(), subscription.generation)),
        Some((0, -1))
    );
}

#[test]
fn a_replaced_static_member_fails() {
    let mut script =
        stable_follower(&[0], |options| options.instance_id = Some("till-1".to_owned()));
    script.respond_heartbeat(ErrorCode::FencedInstanceId);
    assert_eq!(script.events(), [GroupMemberClientEvent::Lost(parts(&[0]))]);
    assert!(script.member.has_left_or_failed());
    assert_eq!(
        script.member.fatal_error().expect("a failure").message,
        "billing: FENCED_INSTANCE_ID"
    );
    script.wait(10_000);
    assert!(script.calls.is_empty(), "it sends no more requests: {:?}", script.calls);
}

#[test]
fn a_leaving_member_commits_and_then_sends_leave_group() {
    let mut script = stable_follower(&[0], |_| {});
    script.member.mark_processed(&part(0), position_at(12));
    script.member.leave(script.now_ms, 3_000);
    assert_eq!(script.respond_commit(ErrorCode::None).0, BTreeMap::from([(0, 12)]));
    let call = script.take_request("to leave", |request| matches!(request, Request::LeaveGroup(_)));
    let Request::LeaveGroup(leave) = &call.request else { unreachable!() };
    assert_eq!(leave.members[0].member_id.as_str(), ID);
    assert!(!script.member.has_left_or_failed());
    script.respond(&call, Response::LeaveGroup(m::LeaveGroupResponse::default()));
    assert!(script.member.has_left_or_failed());
    assert_eq!(
        (script.events(), script.member.fatal_error()),
        (vec![GroupMemberClientEvent::Revoked(parts(&[0]))], None)
    );
}

#[test]
fn a_static_member_sends_no_leave_group_and_leaving_times_out_without_a_coordinator() {
    let mut script =
        stable_follower(&[0], |options| options.instance_id = Some("till-1".to_owned()));
    script.member.leave(script.now_ms, 3_000);
    script.poll();
    assert!(script.member.has_left_or_failed());
    let mut script = stable_follower(&[0], |_| {});
    script.member.mark_processed(&part(0), position_at(12));
    script.member.leave(script.now_ms, 3_000);
    script.take_request("a commit", |request| matches!(request, Request::OffsetCommit(_)));
    script.wait(2_999);
    assert!(!script.member.has_left_or_failed());
    script.wait(1);
    assert!(script.member.has_left_or_failed());
}

#[test]
fn nothing_is_committed_without_auto_commit() {
    let mut script = stable_follower(&[0], |options| options.auto_commit_interval_ms = None);
    script.member.mark_processed(&part(0), position_at(12));
    script.wait(60_000);
    assert!(!script.has_request(|request| matches!(request, Request::OffsetCommit(_))));
    script.member.request_commit();
    assert_eq!(script.respond_commit(ErrorCode::None).0, BTreeMap::from([(0, 12)]));
    script.member.mark_processed(&part(0), position_at(13));
    script.wait(5_000);
    assert!(
        !script.has_request(|request| matches!(request, Request::OffsetCommit(_))),
        "one call sends one commit"
    );
}

#[test]
fn a_response_for_an_older_generation_changes_nothing() {
    let mut script = stable_follower(&[0], cooperative);
    script.wait(3_000);
    let late =
        script.take_request("a heartbeat", |request| matches!(request, Request::Heartbeat(_)));
    script.member.mark_processed(&part(0), position_at(12));
    script.member.request_commit();
    script.respond_commit(ErrorCode::RebalanceInProgress);
    script.respond_join(2, "cooperative-sticky", &[], false);
    script.respond_sync(&[0]);
    script.events();
    let forgotten =
        m::HeartbeatResponse::default().with_error_code(ErrorCode::IllegalGeneration.code());
    script.respond(&late, Response::Heartbeat(forgotten));
    assert_eq!((script.events(), script.member.owned_partitions()), (Vec::new(), &parts(&[0])));
}
