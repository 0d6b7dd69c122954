//! Tests requests for the offsets of a share group, and changes of them while it has no members.

use super::{GROUP, GROUP_KEY_TYPE, TOPIC, TestShareMember};
use crate::txn::tests::world::World;
use kafka_protocol::messages as m;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;

impl World {
    /// Start offset and lag of each partition of which there is a state.
    fn offsets(&mut self) -> Vec<(i32, i64, i64)> {
        let group = m::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(m::GroupId(to_str_bytes(GROUP)))
            .with_topics(None);
        let request = m::DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
        let coordinator = self.coordinator_for(GROUP_KEY_TYPE, GROUP);
        let response = call!(self => coordinator, DescribeShareGroupOffsets, 1, request);
        assert_eq!(response.groups[0].error_code, 0);
        let partitions = response.groups[0].topics.iter().flat_map(|topic| &topic.partitions);
        let of = |one: &m::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponsePartition| {
            assert_eq!(one.error_code, 0);
            (one.partition_index, one.start_offset, one.lag)
        };
        partitions.map(of).collect()
    }

    fn begin_set_offset(&mut self, number: i32, offset: i64) -> u64 {
        let partition =
            m::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestPartition::default()
                .with_partition_index(number)
                .with_start_offset(offset);
        let topic =
            m::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic::default()
                .with_topic_name(m::TopicName(to_str_bytes(TOPIC)))
                .with_partitions(vec![partition]);
        let request = m::AlterShareGroupOffsetsRequest::default()
            .with_group_id(m::GroupId(to_str_bytes(GROUP)))
            .with_topics(vec![topic]);
        let coordinator = self.coordinator_for(GROUP_KEY_TYPE, GROUP);
        self.send_to(coordinator, 0, Request::AlterShareGroupOffsets(request))
    }

    fn set_offset(&mut self, number: i32, offset: i64) -> ErrorCode {
        let token = self.begin_set_offset(number, offset);
        let Response::AlterShareGroupOffsets(response) = self.wait_for_response(token) else {
            panic!("another API")
        };
        let error = response
            .responses
            .first()
            .map_or(response.error_code, |topic| topic.partitions[0].error_code);
        ErrorCode::from_code(error)
    }
}

/// Leaves the group, and ends its session.
fn leave(world: &mut World, mut member: TestShareMember) {
    member.epoch = -1;
    assert_eq!(member.heartbeat(world), ErrorCode::None);
    for broker in world.alive() {
        let last = m::ShareAcknowledgeRequest::default()
            .with_group_id(Some(m::GroupId(to_str_bytes(GROUP))))
            .with_member_id(Some(to_str_bytes(&member.id)))
            .with_share_session_epoch(-1);
        world.request(broker, 1, Request::ShareAcknowledge(last));
    }
}

/// Administrators can set a group's start offsets before its first member joins.
#[test]
fn offsets_are_set_of_a_group_that_does_not_exist_yet() {
    let mut world = World::with_shares(3);
    world.produce_records(0, 4);
    assert_eq!(world.offsets(), [], "no error");
    assert_eq!(world.set_offset(9, 2), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(world.set_offset(0, 2), ErrorCode::None);
    assert_eq!(world.offsets(), [(0, 2, 2)], "the lag is known at once");
    let mut a = TestShareMember::new("a");
    a.join(&mut world);
    assert_eq!(a.fetch(&mut world, 0, &[]).1, [(2, 3, 1)]);
}

#[test]
fn the_lag_is_known_where_the_coordinator_has_no_replica() {
    let mut world = World::with_shares(5);
    let coordinator = world.coordinator_for(GROUP_KEY_TYPE, GROUP);
    let others = (1..=5).filter(|id| *id != coordinator).take(3).map(m::BrokerId).collect();
    let moved = m::alter_partition_reassignments_request::ReassignablePartition::default()
        .with_replicas(Some(others));
    let topic = m::alter_partition_reassignments_request::ReassignableTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![moved]);
    let request = m::AlterPartitionReassignmentsRequest::default().with_topics(vec![topic]);
    call!(world => 1, AlterPartitionReassignments, 0, request);
    world.advance(3_000);
    let replicas = &world.image().partition(world.partition(TOPIC, 0)).expect("it exists").replicas;
    assert!(replicas.iter().all(|broker| broker.0 != coordinator), "{replicas:?}");
    world.produce_records(0, 4);
    assert_eq!(world.set_offset(0, 1), ErrorCode::None);
    assert_eq!(world.offsets(), [(0, 1, 3)]);
}

#[test]
fn offsets_are_described_set_and_deleted() {
    let mut world = World::with_shares(3);
    let mut a = TestShareMember::new("a");
    a.join(&mut world);
    assert_eq!(world.offsets(), [(0, -1, -1), (1, -1, -1)]);
    world.produce_records(0, 4);
    assert_eq!(a.fetch(&mut world, 0, &[]).1, [(0, 3, 1)]);
    a.fetch(&mut world, 0, &[(0, 0, 1), (2, 2, 1)]);
    assert_eq!(world.offsets(), [(0, 1, 2), (1, -1, -1)]);
    assert_eq!(world.set_offset(0, 0), ErrorCode::NonEmptyGroup);
    leave(&mut world, a);
    assert_eq!(world.set_offset(0, 2), ErrorCode::None);
    assert_eq!(world.set_offset(9, 2), ErrorCode::UnknownTopicOrPartition);
    let mut b = TestShareMember::new("b");
    b.join(&mut world);
    assert_eq!(b.fetch(&mut world, 0, &[]).1, [(2, 3, 1)]);
    leave(&mut world, b);
    let topic =
        m::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic::default()
            .with_topic_name(m::TopicName(to_str_bytes(TOPIC)));
    let request = m::DeleteShareGroupOffsetsRequest::default()
        .with_group_id(m::GroupId(to_str_bytes(GROUP)))
        .with_topics(vec![topic]);
    let coordinator = world.coordinator_for(GROUP_KEY_TYPE, GROUP);
    let response = call!(world => coordinator, DeleteShareGroupOffsets, 0, request);
    assert_eq!((response.error_code, response.responses[0].error_code), (0, 0));
    assert_eq!(world.offsets(), []);
    let mut c = TestShareMember::new("c");
    c.join(&mut world);
    assert_eq!(c.fetch(&mut world, 0, &[]).1, [(0, 3, 1)], "from the beginning");
}

/// A coordinator that was replaced does not know it, so it may not change states that are in use.
#[test]
fn a_coordinator_that_cannot_commit_changes_no_state() {
    let mut world = World::with_shares(3);
    let mut a = TestShareMember::new("a");
    a.join(&mut world);
    world.produce_records(0, 4);
    a.fetch(&mut world, 0, &[]);
    a.fetch(&mut world, 0, &[(0, 2, 1)]);
    leave(&mut world, a);
    assert_eq!(world.stored_state(0).map(|stored| stored.start_offset), Some(3));
    let coordinator = world.coordinator_for(GROUP_KEY_TYPE, GROUP);
    let others: Vec<i32> = world.alive().into_iter().filter(|id| *id != coordinator).collect();
    others.iter().for_each(|id| world.kill(*id));
    let token = world.begin_set_offset(0, 0);
    let deletion = world.begin_delete_group();
    world.advance(6_000);
    let Response::AlterShareGroupOffsets(response) = world.wait_for_response(token) else {
        panic!("another API")
    };
    assert_ne!(response.responses[0].partitions[0].error_code, 0);
    let Response::DeleteGroups(response) = world.wait_for_response(deletion) else {
        panic!("another API")
    };
    assert_ne!(response.results[0].error_code, 0);
    others.iter().for_each(|id| world.start(*id));
    world.advance(10_000);
    assert_eq!(world.stored_state(0).map(|stored| stored.start_offset), Some(3));
}
