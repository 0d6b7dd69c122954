//! Tests crashes of leaders and coordinators: stored acknowledgements stay valid.

use super::{GROUP, TOPIC, TestShareMember};
use crate::share::{SHARE_TOPIC, ShareCoordinators, SharePartitionKey};
use crate::txn::tests::world::{FAKE_PEER, World};
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// The broker that stores the state of a share partition.
fn state_coordinator(world: &World, number: i32) -> i32 {
    let key = SharePartitionKey::new(&Arc::from(GROUP), world.partition(TOPIC, number));
    ShareCoordinators::coordinator_of(world.image(), &key.coordinator_key())
        .expect("a coordinator")
        .0
}

/// A member accepts one record of three and releases another; then a broker crashes.
fn assert_survives_crash(victim: impl Fn(&World) -> i32) {
    let mut world = World::with_shares(3);
    let mut a = TestShareMember::new("a");
    a.join(&mut world);
    world.produce_records(0, 3);
    assert_eq!(a.fetch(&mut world, 0, &[]).1, [(0, 2, 1)]);
    assert_eq!(a.fetch(&mut world, 0, &[(1, 1, 1), (2, 2, 2)]), (ErrorCode::None, vec![(2, 2, 2)]));
    let victim = victim(&world);
    world.kill(victim);
    world.advance(3_000);
    world.start(victim);
    world.advance(3_000);
    let mut b = TestShareMember::new("b");
    let mut acquired = Vec::new();
    for _ in 0..20 {
        acquired.extend(b.fetch(&mut world, 0, &[]).1);
        if acquired.len() == 2 {
            break;
        }
        world.advance(500);
    }
    acquired.sort_unstable();
    // A new leader does not know the deliveries that were in progress.
    let is_same_leader = acquired.first().is_some_and(|(_, _, count)| *count == 2);
    let last = if is_same_leader { 3 } else { 2 };
    assert_eq!(acquired, [(0, 0, last - 1), (2, 2, last)]);
    assert_eq!(b.fetch(&mut world, 0, &[(0, 0, 1), (2, 2, 1)]), (ErrorCode::None, vec![]));
    assert_eq!(
        world.stored_state(0).map(|stored| (stored.start_offset, stored.batches.len())),
        Some((3, 0))
    );
}

#[test]
fn accepted_records_survive_a_crash_of_the_leader() {
    assert_survives_crash(|world| world.leader(TOPIC, 0));
}

#[test]
fn accepted_records_survive_a_crash_of_the_share_coordinator() {
    assert_survives_crash(|world| state_coordinator(world, 0));
}

#[test]
fn the_state_is_on_several_brokers() {
    let mut world = World::with_shares(3);
    TestShareMember::new("a").join(&mut world);
    let topic = world.image().topic_by_name(SHARE_TOPIC).expect("the topic");
    assert!(topic.partitions.values().all(|partition| partition.replicas.len() == 3));
}

#[test]
fn a_leader_that_has_a_successor_cannot_write() {
    use kafkarium_protocol::peer::{PeerRequest, PeerResponse};
    use kafkarium_protocol::share_state::{ShareStateOperation, ShareStateRequest};
    let mut world = World::with_shares(3);
    let mut a = TestShareMember::new("a");
    a.join(&mut world);
    world.produce_records(0, 1);
    a.fetch(&mut world, 0, &[]);
    let (state_epoch, known) = world
        .stored_state(0)
        .map(|stored| (stored.state_epoch, stored.leader_epoch))
        .expect("kept");
    let to = state_coordinator(&world, 0);
    let partition = world.partition(TOPIC, 0);
    let mut operation = |operation| {
        let request = ShareStateRequest { group: Arc::from(GROUP), partition, op: operation };
        match world
            .request_as_peer(to, FAKE_PEER, PeerRequest::ShareState(request))
            .expect("a response")
        {
            PeerResponse::ShareState(response) => response.error,
            other => panic!("{other:?}"),
        }
    };
    let write = |state_epoch, leader_epoch| ShareStateOperation::Write {
        number: None,
        state_epoch,
        leader_epoch,
        start_offset: 1,
        complete_count: 0,
        batches: Vec::new(),
    };
    assert_eq!(operation(ShareStateOperation::Read { leader_epoch: known + 1 }), ErrorCode::None);
    assert_eq!(operation(write(state_epoch, known)), ErrorCode::FencedLeaderEpoch);
    assert_eq!(operation(write(state_epoch - 1, known + 1)), ErrorCode::FencedStateEpoch);
    // The leader gets the error that another broker leads, so the records have to be fetched again.
    assert_eq!(a.fetch(&mut world, 0, &[(0, 0, 1)]).0, ErrorCode::NotLeaderOrFollower);
}

/// A coordinator with old metadata would take the state of a new topic for that of a deleted one.
#[test]
fn a_state_begins_when_its_coordinator_knows_the_topic() {
    use kafkarium_protocol::ids::{PartitionId, TopicId};
    use kafkarium_protocol::peer::{PeerRequest, PeerResponse};
    use kafkarium_protocol::share_state::{
        NO_START_OFFSET, ShareStateOperation, ShareStateRequest,
    };
    let mut world = World::with_shares(1);
    TestShareMember::new("a").join(&mut world);
    let mut operation = |partition| {
        let operation =
            ShareStateOperation::Initialize { state_epoch: 1_000, start_offset: NO_START_OFFSET };
        let request = ShareStateRequest { group: Arc::from(GROUP), partition, op: operation };
        match world
            .request_as_peer(1, FAKE_PEER, PeerRequest::ShareState(request))
            .expect("a response")
        {
            PeerResponse::ShareState(response) => response.error,
            other => panic!("{other:?}"),
        }
    };
    let unknown = PartitionId::new(TopicId(uuid::Uuid::from_u128(7)), 0);
    assert_eq!(operation(unknown), ErrorCode::UnknownTopicOrPartition);
}
