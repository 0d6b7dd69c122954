//! Tests voters whose epoch is not on the disk yet.

use super::world::{World, id};
use crate::quorum::DEFERRED_RESPONSES_MAX;
use kafkarium_protocol::peer::{
    BeginQuorumEpochRequest, EndQuorumEpochRequest, FetchSnapshotRequest, PeerRequest, SnapshotId,
};

const SECOND: u64 = 1_000;

/// Voter 1 leads epoch 1, and the last broker observes. Messages and disks have no delay.
fn world_with_observer(voters: i32) -> World {
    let mut world = World::new(1, voters, 1);
    world.latency = None;
    world.start_all();
    world.advance(SECOND);

    let observer = world.quorum(id(voters + 1));
    assert_eq!((observer.leader(), observer.epoch()), (Some(id(1)), 1));
    world
}

/// The only voter has restarted, and its disk does not complete the write of epoch 2.
fn world_with_unsynced_candidate() -> World {
    let mut world = world_with_observer(1);
    world.kill(1);
    world.slow_disks.insert(id(1));
    world.start(1);
    world
}

#[test]
fn an_observer_finds_a_voter_that_has_lost_its_unsynced_epoch() {
    let mut world = world_with_unsynced_candidate();
    world.advance(3 * SECOND);
    assert_eq!(world.quorum(id(2)).epoch(), 1);

    world.power_loss_of_all_unsynced(id(1));
    world.slow_disks.clear();
    world.start(1);
    world.run_until(SECOND, "the observer follows", |world| {
        world.quorum(id(2)).leader() == Some(id(1))
    });
}

#[test]
fn the_only_voter_waits_for_its_disk_without_another_election() {
    let mut world = world_with_unsynced_candidate();
    world.advance(3 * SECOND);
    world.step(id(1), |process, cx| process.quorum.on_wake(cx, &mut process.rpc));
    assert_eq!(world.quorum(id(1)).status().failed_elections, 0);

    world.slow_disks.clear();
    world.run_until_idle();
    assert_eq!((world.leader(), world.quorum(id(1)).epoch()), (Some(id(1)), 2));
}

#[test]
fn no_refusal_reveals_an_unsynced_epoch() {
    let mut world = world_with_observer(3);
    let begin =
        |epoch| PeerRequest::BeginQuorumEpoch(BeginQuorumEpochRequest { epoch, leader: id(2) });
    world.slow_disks.insert(id(1));
    assert!(world.request_as_peer(1, id(2), begin(5)).is_some());
    assert_eq!(world.quorum(id(4)).epoch(), 1, "its parked fetch still waits");

    let end = EndQuorumEpochRequest { epoch: 1, leader: id(2), preferred_candidates: Vec::new() };
    let snapshot = SnapshotId { end_offset: 1, epoch: 1 };
    let fetch =
        FetchSnapshotRequest { epoch: 1, replica: id(2), snapshot, position: 0, max_bytes: 1 };
    for request in [begin(1), PeerRequest::EndQuorumEpoch(end), PeerRequest::FetchSnapshot(fetch)] {
        assert_eq!(world.request_as_peer(1, id(2), request), None);
    }

    world.slow_disks.clear();
    world.run_until_idle();
    assert_eq!(world.quorum(id(4)).epoch(), 5);
}

#[test]
fn the_responses_that_wait_for_the_disk_are_limited() {
    let mut world = world_with_unsynced_candidate();
    world.advance(600 * SECOND);
    assert_eq!(world.quorum(id(1)).deferred.len(), DEFERRED_RESPONSES_MAX);
}
