//! Tests voters whose disks have lost data.

use super::world::{World, id};
use crate::data_loss::{LostLogRange, StoreDataLoss};
use crate::io::{LogStore, StorageOp};
use crate::observe::EventKind;
use crate::quorum::{STATE_KEY, VoteRejection, VoterChangeError};
use crate::testing::MemoryStore;
use bytes::Bytes;
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId};
use kafkarium_protocol::peer::{PeerRequest, VoteRequest};

const SECOND: u64 = 1_000;

fn world_with_leader(voters: i32) -> (World, BrokerId) {
    let mut world = World::started(3, voters, 0);
    world.run_until(SECOND, "a leader is elected", |world| world.leader().is_some());
    let leader = world.leader().expect("it was just there");
    for _ in 0..5 {
        assert!(world.write(leader));
        world.advance(50);
    }
    (world, leader)
}

/// Changes a store as if its journal was damaged: the log ends earlier, with a loss marker.
fn damage_log(world: &mut World, broker: BrokerId, left: i64) {
    let store = world.store_mut(broker);
    store.write(StorageOp::Truncate { log: LogId::METADATA, end_offset: left });
    store.write(StorageOp::DeleteMeta { key: STATE_KEY.to_owned() });
    let loss =
        LostLogRange { from: left, until: None, is_certain: true, reason: "a bad byte".to_owned() };
    let partitions = [(PartitionId::METADATA, loss)].into();
    let losses =
        StoreDataLoss { partitions, values: Some("a bad byte".to_owned()), everything: None };
    losses.to_ops().into_iter().for_each(|op| store.write(op));
}

fn losses(world: &World, broker: BrokerId) -> StoreDataLoss {
    StoreDataLoss::read(world.store(broker))
}

fn kill_all(world: &mut World) {
    world.ids().into_iter().for_each(|broker| world.kill(broker));
}

#[test]
fn after_all_were_killed_the_damaged_last_leader_catches_up_before_it_votes() {
    let (mut world, leader) = world_with_leader(3);
    let end = world.quorum(leader).log_end();
    kill_all(&mut world);
    damage_log(&mut world, leader, 2);
    world.start_all();
    assert!(world.quorum(leader).is_recovering());
    world.run_until(3 * SECOND, "another leads", |world| world.leader().is_some());
    assert_ne!(world.leader(), Some(leader));
    world.run_until(SECOND, "it has caught up", |world| !world.quorum(leader).is_recovering());
    assert!(world.quorum(leader).log_end() >= end && losses(&world, leader).is_empty());
}

#[test]
fn a_recovering_voter_waits_for_all_other_voters() {
    let (mut world, leader) = world_with_leader(3);
    kill_all(&mut world);
    damage_log(&mut world, leader, 2);
    let other = world.ids().into_iter().find(|broker| *broker != leader).expect("there are three");
    world.start(leader);
    world.start(other);
    world.advance(60 * SECOND);
    assert_eq!(world.leader(), None, "an absent voter may have committed records");
    world.start_all();
    world.run_until(3 * SECOND, "a leader is elected", |world| world.leader().is_some());
    assert_ne!(world.leader(), Some(leader));
}

/// The last records are on the disks of the leader and of one other voter, which then loses them;
/// the third never had them. All were killed.
fn world_with_lost_records() -> (World, [BrokerId; 3]) {
    let (mut world, leader) = world_with_leader(3);
    let others: Vec<BrokerId> =
        world.ids().into_iter().filter(|broker| *broker != leader).collect();
    let damaged = others[0];
    let lagging = others[1];
    world.isolate(lagging);
    let end = world.quorum(leader).log_end();
    for _ in 0..3 {
        assert!(world.write(leader));
    }
    world.run_until(SECOND, "they are committed", |world| {
        world.quorum(leader).high_watermark() > end
    });
    kill_all(&mut world);
    world.heal();
    damage_log(&mut world, damaged, end);
    (world, [leader, damaged, lagging])
}

#[test]
fn a_recovering_voter_elects_no_candidate_that_is_behind_another_voter() {
    let (mut world, [leader, damaged, lagging]) = world_with_lost_records();
    // No intact voter can win without it, and it receives requests of both.
    world.cut_links.extend([(leader, lagging), (damaged, leader)]);
    world.start_all();
    world.advance(60 * SECOND);
    assert_eq!(
        world.leader(),
        None,
        "the voter with all records does not learn that it is elected"
    );
    assert!(world.quorum(damaged).is_recovering());
    world.heal();
    world.run_until(10 * SECOND, "a leader is elected", |world| world.leader().is_some());
    assert_eq!(world.leader(), Some(leader));
    world.run_until(SECOND, "it has caught up", |world| !world.quorum(damaged).is_recovering());
}

#[test]
fn a_recovering_voter_does_not_vote_in_an_epoch_that_another_has_reached() {
    let (mut world, [leader, damaged, lagging]) = world_with_lost_records();
    world.start(damaged);
    let vote = |world: &World, candidate: BrokerId, epoch: i32, end: i64| {
        PeerRequest::Vote(VoteRequest {
            epoch,
            candidate,
            candidate_directory: world.nodes[&candidate].directory,
            voter_directory: None,
            last_epoch: 1,
            last_epoch_end_offset: end,
            pre_vote: false,
        })
    };
    let epoch = world.quorum(damaged).epoch() + 5;
    let rejection = |world: &mut World, candidate, epoch, end| {
        let request = vote(world, candidate, epoch, end);
        world.request_as_peer(damaged, candidate, request);
        world
            .quorum(damaged)
            .status()
            .vote_decisions
            .last()
            .expect("a vote was requested")
            .rejection
    };
    assert_eq!(
        rejection(&mut world, leader, epoch, 100),
        Some(VoteRejection::Recovering),
        "no voter was a candidate yet"
    );
    assert_eq!(rejection(&mut world, lagging, epoch, 90), Some(VoteRejection::Recovering));
    world.advance(10 * SECOND);
    assert_eq!(
        rejection(&mut world, leader, epoch, 100),
        Some(VoteRejection::Recovering),
        "it may have voted in that epoch"
    );
    assert_eq!(
        rejection(&mut world, lagging, epoch + 1, 90),
        Some(VoteRejection::Recovering),
        "another is further"
    );
    assert_eq!(rejection(&mut world, leader, epoch + 1, 100), None);
}

#[test]
fn when_most_voters_are_damaged_the_intact_one_leads_in_the_end() {
    let (mut world, leader) = world_with_leader(3);
    kill_all(&mut world);
    for broker in world.ids().into_iter().filter(|broker| *broker != leader) {
        damage_log(&mut world, broker, 2);
    }
    world.start_all();
    world.run_until(60 * SECOND, "somebody leads", |world| world.leader().is_some());
    assert_eq!(world.leader(), Some(leader));
    let all_are_repaired =
        |world: &World| world.ids().iter().all(|broker| losses(world, *broker).is_empty());
    world.run_until(SECOND, "all have caught up", all_are_repaired);
}

/// The last leader, the intact voter and the one with the longest log are the same or different
/// ones.
#[test]
fn recovering_voters_and_one_intact_voter_elect_the_longest_log() {
    let roles = (1..=3).flat_map(|intact| (1..=3).map(move |longest| (3, id(intact), id(longest))));
    for (voters, intact, longest) in roles.chain([(5, id(3), id(2))]) {
        let (mut world, _) = world_with_leader(voters);
        kill_all(&mut world);
        let end = world.nodes[&longest].synced_end;
        for (broker, node) in world.nodes.iter_mut() {
            if *broker != longest {
                node.harness
                    .store
                    .write(StorageOp::Truncate { log: LogId::METADATA, end_offset: end - 1 });
            }
            if *broker != intact {
                // The stored election stays, with its leader.
                let losses = StoreDataLoss {
                    values: Some("a short file".to_owned()),
                    ..StoreDataLoss::default()
                };
                losses.to_ops().into_iter().for_each(|op| node.harness.store.write(op));
            }
        }
        world.start_all();
        let what = format!("{intact} is intact, and {longest} leads");
        world.run_until(20 * SECOND, &what, |world| world.leader() == Some(longest));
    }
}

#[test]
fn recovery_ends_only_when_its_end_is_synced() {
    let (mut world, leader) = world_with_leader(3);
    kill_all(&mut world);
    damage_log(&mut world, leader, 2);
    world.start_all();
    world.run_until(5 * SECOND, "it has caught up", |world| !world.quorum(leader).is_recovering());
    world.power_loss_of_all_unsynced(leader);
    world.start(leader);
    assert!(!world.quorum(leader).is_recovering());
}

#[test]
fn a_single_damaged_voter_leads_at_once_and_reports_the_loss() {
    let mut world = World::started(1, 1, 0);
    world.run_until(20, "it leads", |world| world.leader() == Some(id(1)));
    world.kill(id(1));
    // The checks must not expect its log.
    world.fixture.committed.clear();
    world.node(id(1)).events.clear();
    damage_log(&mut world, id(1), 0);
    world.start(id(1));
    let is_reported =
        world.events(id(1)).any(|event| matches!(event, EventKind::LeadsWithLoss { .. }));
    world.run_until(20, "it leads again", |world| world.quorum(id(1)).is_leader());
    let is_reported = is_reported
        || world.events(id(1)).any(|event| matches!(event, EventKind::LeadsWithLoss { .. }));
    assert!(is_reported && losses(&world, id(1)).is_empty());
}

#[test]
fn votes_and_snapshots_that_cannot_be_decoded_are_fetched_again() {
    let (mut world, leader) = world_with_leader(3);
    kill_all(&mut world);
    let store: &mut MemoryStore = world.store_mut(leader);
    store.write(StorageOp::PutMeta { key: STATE_KEY.to_owned(), value: Bytes::from_static(b"{") });
    world.start_all();
    assert!(world.quorum(leader).is_recovering() && losses(&world, leader).values.is_some());
    world.run_until(3 * SECOND, "it has caught up", |world| !world.quorum(leader).is_recovering());
    assert!(losses(&world, leader).is_empty());
}

/// The leader has just lost its link to the intact voter, and the damaged one fetches from it.
fn world_whose_leader_reaches_only_a_damaged_voter() -> (World, [BrokerId; 3]) {
    let (mut world, leader) = world_with_leader(3);
    let others = world.quorum(leader).other_voters();
    let damaged = others[0];
    let intact = others[1];

    world.kill(damaged);
    damage_log(&mut world, damaged, 2);
    world.cut(leader, intact);
    world.start(damaged);
    world.run_until(SECOND, "it fetches", |world| world.quorum(damaged).log_end() > 2);
    (world, [leader, damaged, intact])
}

#[test]
fn a_leader_whose_majority_needs_a_recovering_voter_resigns() {
    let (mut world, [leader, damaged, _]) = world_whose_leader_reaches_only_a_damaged_voter();
    world.run_until(SECOND, "it resigns", |world| !world.quorum(leader).is_leader());

    // Only a voter without a leader votes again, so the quorum continues despite the cut link.
    world.run_until(20 * SECOND, "a leader commits", |world| world.leader().is_some());
    world.run_until(SECOND, "it has caught up", |world| losses(world, damaged).is_empty());
}

#[test]
fn a_voter_counts_for_the_majority_again_after_its_recovery() {
    let (mut world, [leader, damaged, intact]) = world_whose_leader_reaches_only_a_damaged_voter();
    let epoch = world.quorum(leader).epoch();
    world.heal();
    world.run_until(SECOND, "it has caught up", |world| !world.quorum(damaged).is_recovering());

    world.kill(intact);
    world.advance(3 * SECOND);
    assert_eq!((world.leader(), world.quorum(leader).epoch()), (Some(leader), epoch));
}

#[test]
fn a_voter_is_not_removed_if_the_remaining_majority_needs_a_recovering_one() {
    let (mut world, [leader, _, intact]) = world_whose_leader_reaches_only_a_damaged_voter();
    let directory = world.nodes[&intact].directory;
    let removed =
        world.step(leader, |process, cx| process.quorum.remove_voter(cx, intact, directory));
    assert_eq!(removed, Err(VoterChangeError::NoIntactMajority));
}
