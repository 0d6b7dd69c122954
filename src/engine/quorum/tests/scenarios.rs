//! Tests the guarantees of a quorum, one scenario each.

use super::world::{World, id};
use crate::observe::{EventKind, QuorumRole};
use crate::quorum::VoterChangeError;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use kafkarium_protocol::peer::{
    BeginQuorumEpochRequest, FetchSnapshotRequest, PeerRequest, PeerResponse, QuorumFetchRequest,
    SnapshotId, VoteRequest,
};
use std::assert_matches;
use uuid::Uuid;

const SECOND: u64 = 1_000;

fn world_with_leader(voters: i32, observers: i32) -> (World, BrokerId) {
    let mut world = World::started(3, voters, observers);
    world.run_until(SECOND, "a leader is elected", |world| world.leader().is_some());
    let leader = world.leader().expect("it was just there");
    (world, leader)
}

fn other_brokers(world: &World, leader: BrokerId) -> Vec<BrokerId> {
    world.ids().into_iter().filter(|id| *id != leader).collect()
}

fn write_and_commit(world: &mut World, leader: BrokerId) {
    assert!(world.write(leader), "{leader} leads");
    let end = world.quorum(leader).log_end();
    world
        .run_until(SECOND, "it is committed", |world| world.quorum(leader).high_watermark() >= end);
}

fn has_event(world: &World, id: BrokerId, predicate: impl Fn(&EventKind) -> bool) -> bool {
    world.events(id).any(predicate)
}

#[test]
fn a_single_voter_leads_without_waiting_for_a_timeout() {
    let mut world = World::started(1, 1, 0);
    world.run_until(20, "it leads", |world| world.leader() == Some(id(1)));
    world.advance(5 * SECOND);
    assert_eq!(world.quorum(id(1)).epoch(), 1);
    world.kill(id(1));
    world.start(id(1));
    world.run_until(20, "it leads again, in an epoch of its own", |world| {
        world.leader() == Some(id(1))
    });
    assert_eq!(world.quorum(id(1)).epoch(), 2);
}

#[test]
fn three_fresh_brokers_have_a_leader_before_an_election_timeout_has_passed() {
    let mut world = World::started(1, 3, 0);
    world.run_until(100, "a leader is elected", |world| world.leader() == Some(id(1)));
    assert_eq!(world.quorum(id(1)).epoch(), 1);
    let end = world.quorum(id(1)).log_end();
    assert_eq!(world.quorum(id(1)).voters().len(), 3);
    world.run_until(100, "all have it", |world| {
        world.ids().iter().all(|id| world.quorum(*id).high_watermark() == end)
    });
}

#[test]
fn an_idle_quorum_holds_no_election_and_sends_few_messages() {
    let (mut world, leader) = world_with_leader(3, 1);
    world.advance(SECOND);
    let epoch = world.quorum(leader).epoch();
    let steps = world.steps;
    world.advance(10 * SECOND);
    assert_eq!((world.leader(), world.quorum(leader).epoch()), (Some(leader), epoch));
    assert!(
        world.steps - steps < 1_200,
        "{} steps in ten idle seconds with three fetchers",
        world.steps - steps
    );
}

#[test]
fn a_flapping_link_does_not_depose_the_leader() {
    let (mut world, leader) = world_with_leader(3, 0);
    let epoch = world.quorum(leader).epoch();
    let flapping = other_brokers(&world, leader)[0];
    for _ in 0..10 {
        world.isolate(flapping);
        world.advance(900);
        world.heal();
        world.advance(200);
        write_and_commit(&mut world, leader);
    }
    assert!(has_event(&world, flapping, |e| matches!(
        e,
        EventKind::QuorumRole { to: QuorumRole::Prospective, .. }
    )));
    assert_eq!((world.leader(), world.quorum(flapping).epoch()), (Some(leader), epoch));
}

#[test]
fn a_link_cut_in_one_direction_does_not_depose_the_leader() {
    for cuts_inbound in [true, false] {
        let (mut world, leader) = world_with_leader(3, 0);
        let epoch = world.quorum(leader).epoch();
        let victim = other_brokers(&world, leader)[0];
        world.cut_links.insert(if cuts_inbound { (leader, victim) } else { (victim, leader) });
        world.advance(5 * SECOND);
        assert_eq!((world.leader(), world.quorum(leader).epoch()), (Some(leader), epoch));
        world.heal();
        world.run_until(SECOND, "it follows again", |world| {
            world.quorum(victim).leader() == Some(leader)
        });
    }
}

#[test]
fn a_leader_cut_off_resigns_and_the_others_elect_another() {
    let (mut world, old) = world_with_leader(3, 0);
    world.isolate(old);
    world.run_until(500, "it resigns", |world| world.role(old) == QuorumRole::Resigned);
    world.run_until(SECOND, "another leads", |world| {
        world.leader().is_some_and(|leader| leader != old)
    });
    let new = world.leader().expect("it was just there");
    write_and_commit(&mut world, new);
    world.heal();
    world.run_until(SECOND, "the old one follows", |world| world.quorum(old).leader() == Some(new));
    assert_eq!(world.leader(), Some(new));
}

#[test]
fn a_leader_whose_process_ends_is_replaced_soon_after_the_fetch_timeout() {
    let (mut world, old) = world_with_leader(3, 0);
    world.advance(SECOND);
    world.kill(old);
    world.run_until(600, "another leads", |world| {
        world.leader().is_some_and(|leader| leader != old)
    });
}

#[test]
fn observers_find_the_next_leader_while_the_last_one_is_unreachable() {
    let (mut world, old) = world_with_leader(3, 12);
    world.advance(SECOND);
    world.kill(old);
    world.run_until(600, "another leads", |world| {
        world.leader().is_some_and(|leader| leader != old)
    });
    let new = world.leader();
    // One request to the dead voter may be pending, for the request timeout of 300 ms. The next
    // goes to another, well within the session that the new controller grants.
    world.run_until(400, "all know it", |world| {
        other_brokers(world, old).iter().all(|id| world.quorum(*id).leader() == new)
    });
}

#[test]
fn a_leader_that_stops_hands_over_at_once() {
    let (mut world, old) = world_with_leader(3, 0);
    write_and_commit(&mut world, old);
    world.advance(200);
    world.step(old, |process, cx| process.quorum.resign_for_shutdown(cx, &mut process.rpc));
    world.run_until(100, "another leads", |world| {
        world.leader().is_some_and(|leader| leader != old)
    });
    world.advance(5 * SECOND);
    assert!(world.leader() != Some(old), "a stopping broker is no candidate again");
    assert!(world.quorum(old).leader().is_some(), "it continues to follow");
}

#[test]
fn a_split_vote_resolves() {
    for seed in 0..20 {
        let mut world = World::new(seed, 3, 0);
        let latency = world.latency();
        latency.delay_us = 1;
        latency.persist_us = 1;
        for broker in [id(2), id(3)] {
            world.start(broker);
        }
        for broker in [id(2), id(3)] {
            world.step(broker, |process, cx| process.quorum.become_candidate(cx, "told to"));
        }
        world.run_until(20, "both lose", |world| {
            [id(2), id(3)].iter().all(|broker| {
                let snapshot = world.quorum(*broker).status();
                snapshot.role == QuorumRole::Candidate
                    && snapshot.voted_for == Some(*broker)
                    && snapshot.epoch == 1
            })
        });
        world.run_until(3 * SECOND, "one of them leads", |world| world.leader().is_some());
        let leader = world.leader().expect("it was just there");
        assert!(world.quorum(leader).epoch() > 1);
    }
}

fn vote_request(candidate: i32, voter_directory: Option<DirectoryId>, epoch: i32) -> PeerRequest {
    PeerRequest::Vote(VoteRequest {
        epoch,
        candidate: id(candidate),
        candidate_directory: DirectoryId(Uuid::from_u128(7)),
        voter_directory,
        last_epoch: 9,
        last_epoch_end_offset: 99,
        pre_vote: false,
    })
}

#[test]
fn a_vote_is_synced_before_its_response_and_survives_a_crash() {
    let mut world = World::new(1, 3, 0);
    world.start(id(2));
    world.advance(20);
    assert_eq!(
        world.request_as_peer(id(2), id(1), vote_request(1, None, 5)),
        None,
        "no response before the vote is synced"
    );
    world.power_loss_of_all_unsynced(id(2));
    world.start(id(2));
    assert_eq!(world.quorum(id(2)).epoch(), 0, "what was not synced was not promised");
    world.advance(20);
    assert_eq!(world.request_as_peer(id(2), id(1), vote_request(1, None, 5)), None);
    world.advance(20);
    world.power_loss_of_all_unsynced(id(2));
    world.start(id(2));
    world.advance(20);
    let Some(PeerResponse::Vote(refused)) =
        world.request_as_peer(id(2), id(3), vote_request(3, None, 5))
    else {
        panic!("a response")
    };
    assert!(!refused.vote_granted && refused.epoch == 5);
    let Some(PeerResponse::Vote(again)) =
        world.request_as_peer(id(2), id(1), vote_request(1, None, 5))
    else {
        panic!("a response")
    };
    assert!(again.vote_granted, "the same candidate may repeat its request");
}

#[test]
fn a_minority_cannot_commit_and_its_records_are_truncated() {
    let (mut world, old) = world_with_leader(3, 0);
    write_and_commit(&mut world, old);
    world.isolate(old);
    assert!(world.write(old));
    let end = world.quorum(old).log_end();
    let committed = world.quorum(old).high_watermark();
    world.run_until(2 * SECOND, "another leads", |world| {
        world.leader().is_some_and(|leader| leader != old)
    });
    let new = world.leader().expect("it was just there");
    write_and_commit(&mut world, new);
    assert_eq!(world.quorum(old).high_watermark(), committed);
    world.heal();
    write_and_commit(&mut world, new);
    world.run_until(SECOND, "the old one has what the new one has", |world| {
        world.quorum(old).high_watermark() == world.quorum(new).log_end()
    });
    assert!(has_event(
        &world,
        old,
        |e| matches!(e, EventKind::Truncated { from, to, .. } if *from == end && *to == end - 1)
    ));
    world.check_log_matching();
}

#[test]
fn records_of_earlier_epochs_are_committed_only_with_one_of_the_leaders_own() {
    let mut world = World::new(3, 3, 0);
    world.fixture.fetch_max_bytes = 1;
    world.start_all();
    world.run_until(SECOND, "a leader is elected", |world| world.leader().is_some());
    let leader = world.leader().expect("it was just there");
    for other in other_brokers(&world, leader) {
        world.kill(other);
    }
    assert!(world.write(leader));
    let end = world.quorum(leader).log_end();
    world.run_until(SECOND, "it resigns", |world| world.role(leader) == QuorumRole::Resigned);
    world.node(leader).events.clear();
    world.start_all();
    world.step(leader, |process, cx| process.quorum.become_candidate(cx, "told to"));
    world.run_until(SECOND, "it leads again", |world| world.leader() == Some(leader));
    // A response holds one batch, so that a majority had the old record before it had the one that
    // starts the epoch.
    assert!(world.quorum(leader).high_watermark() > end);
    assert!(!has_event(
        &world,
        leader,
        |e| matches!(e, EventKind::MetadataCommitted { offset, .. } if *offset <= end)
    ));
}

#[test]
fn an_observer_far_behind_fetches_the_snapshot() {
    let (mut world, leader) = world_with_leader(3, 1);
    let observer = id(4);
    world.run_until(SECOND, "it follows", |world| world.role(observer) == QuorumRole::Observer);
    world.kill(observer);
    for broker in [id(1), id(2), id(3)] {
        world.process_mut(broker).quorum.settings.snapshot_bytes = 1_000;
    }
    for _ in 0..40 {
        write_and_commit(&mut world, leader);
    }
    let snapshot = world.quorum(leader).status();
    assert!(snapshot.log_start > 20, "the log starts at a snapshot");
    assert_eq!(
        world.store(leader).batches(kafkarium_protocol::ids::LogId::METADATA)[0].header.base_offset,
        snapshot.log_start
    );
    assert!(world.quorum(leader).snapshots.len() == 2, "one older snapshot stays");
    world.start(observer);
    world.run_until(SECOND, "it has caught up", |world| {
        world.quorum(observer).high_watermark() >= snapshot.log_end
    });
    assert!(has_event(&world, observer, |e| matches!(e, EventKind::SnapshotLoaded { .. })));
    assert_eq!(world.process(observer).image, world.process(leader).image);
    world.power_loss_of_all_unsynced(leader);
    world.start(leader);
    world.run_until(2 * SECOND, "a leader is elected", |world| world.leader().is_some());
    world.advance(SECOND);
    let image = |id| &world.process(id).image;
    assert_eq!(
        image(leader),
        image(observer),
        "a snapshot and the log behind it give the same image after a crash"
    );
}

/// It loads a snapshot, which may take longer than a leader may be without a majority.
#[test]
fn a_voter_that_cannot_use_the_log_yet_counts_as_alive() {
    let mut world = World::new(5, 3, 0);
    world.start_all();
    world.run_until(SECOND, "a leader is elected", |world| world.leader().is_some());
    let leader = world.leader().expect("it was just there");
    let voters = other_brokers(&world, leader);
    for voter in &voters {
        world.kill(*voter);
    }
    let request = QuorumFetchRequest {
        epoch: world.quorum(leader).epoch(),
        replica: voters[0],
        directory: world.nodes[&voters[0]].directory,
        fetch_offset: 900,
        last_fetched_epoch: 0,
        high_watermark: 0,
        max_wait_ms: 10,
        is_in_doubt: false,
    };
    for _ in 0..20 {
        world.request_as_peer(leader, voters[0], PeerRequest::QuorumFetch(request.clone()));
        world.advance(100);
        assert_eq!(world.role(leader), QuorumRole::Leader);
    }
    world.run_until(2 * SECOND, "now it is silent", |world| {
        world.role(leader) == QuorumRole::Resigned
    });
}

#[test]
fn a_wiped_voter_is_readmitted_when_it_has_caught_up() {
    let (mut world, leader) = world_with_leader(3, 0);
    let wiped = other_brokers(&world, leader)[0];
    let bystander = other_brokers(&world, leader)[1];
    write_and_commit(&mut world, leader);
    world.kill(wiped);
    world.wipe(wiped);
    let directory = world.nodes[&wiped].directory;
    world.start(wiped);
    assert!(!world.quorum(wiped).is_voter());
    let described = world.quorum(leader).describe(world.now).expect("it leads");
    assert_eq!((described.voters.len(), described.observers.len()), (3, 0));
    world.run_until(SECOND, "it votes again", |world| world.quorum(wiped).is_voter());
    assert_eq!(world.quorum(leader).voters()[&wiped], directory);
    assert_eq!(world.role(wiped), QuorumRole::Follower);
    let change = |event: &EventKind| match event {
        EventKind::VotersChanged { voters } => Some(voters.len()),
        _ => None,
    };
    let changes: Vec<usize> = world.events(leader).filter_map(change).collect();
    assert!(
        changes.ends_with(&[2, 3]),
        "the old disk goes first, then the new one comes: {changes:?}"
    );
    write_and_commit(&mut world, leader);
    // From here on it votes: it can commit with the leader, and elect another.
    world.kill(bystander);
    write_and_commit(&mut world, leader);
    world.start(bystander);
    world.advance(500);
    world.kill(leader);
    world.run_until(SECOND, "the others elect", |world| world.leader().is_some());
}

#[test]
fn a_wiped_voter_is_not_readmitted_without_a_majority_of_intact_ones() {
    let (mut world, leader) = world_with_leader(3, 0);
    let wiped = other_brokers(&world, leader)[0];
    let stopped = other_brokers(&world, leader)[1];
    write_and_commit(&mut world, leader);
    let old = world.quorum(leader).voters()[&wiped];
    world.kill(stopped);
    world.advance(SECOND);
    world.kill(wiped);
    world.wipe(wiped);
    world.start(wiped);
    world.advance(3 * SECOND);
    assert_eq!(world.leader(), None, "one intact voter of three is no majority");
    assert_eq!(world.quorum(leader).voters()[&wiped], old);
    world.start(stopped);
    world.run_until(3 * SECOND, "two intact voters readmit the third", |world| {
        world.quorum(wiped).is_voter()
    });
}

#[test]
fn the_voters_change_only_by_a_leader_that_knows_what_is_committed() {
    let (mut world, leader) = world_with_leader(3, 1);
    world.run_until(SECOND, "the observer follows", |world| {
        world.role(id(4)) == QuorumRole::Observer
    });
    world.advance(300);
    let new = DirectoryId(Uuid::from_u128(77));
    let mut change = |broker, voter, directory| {
        world.step(broker, |process, cx| {
            process.quorum.replace_voter_directory(cx, voter, directory)
        })
    };
    let follower = if leader == id(1) { id(2) } else { id(1) };
    assert_eq!(change(follower, id(3), new), Err(VoterChangeError::NotLeader));
    assert_eq!(change(leader, id(9), new), Err(VoterChangeError::NoSuchVoter));
    assert_eq!(change(leader, id(3), new), Err(VoterChangeError::NotCaughtUp));
    let current = world.quorum(leader).voters()[&id(3)];
    let same = world
        .step(leader, |process, cx| process.quorum.replace_voter_directory(cx, id(3), current));
    assert_eq!(same, Err(VoterChangeError::NoChange));
    let described = world.quorum(leader).describe(world.now).expect("it leads");
    assert_eq!(described.observers.iter().map(|o| o.broker).collect::<Vec<_>>(), [id(4)]);
    let end = world.quorum(leader).log_end();
    assert!(
        described
            .voters
            .iter()
            .chain(&described.observers)
            .all(|r| r.log_end_offset == end && r.last_caught_up.is_some())
    );
}

#[test]
fn a_stopped_voter_is_removed_and_added_again_after_its_restart() {
    let (mut world, leader) = world_with_leader(3, 0);
    write_and_commit(&mut world, leader);
    let stopped = other_brokers(&world, leader)[0];
    let left = other_brokers(&world, leader)[1];
    let directory = world.quorum(leader).voters()[&stopped];
    let remove = |world: &mut World, voter, directory| {
        world.step(leader, |process, cx| process.quorum.remove_voter(cx, voter, directory))
    };
    let other = DirectoryId(Uuid::from_u128(77));
    assert_eq!(remove(&mut world, stopped, other), Err(VoterChangeError::NoSuchVoter));
    let own = world.quorum(leader).voters()[&leader];
    assert_eq!(remove(&mut world, leader, own), Err(VoterChangeError::IsLeader));
    world.kill(stopped);
    let offset =
        remove(&mut world, stopped, directory).expect("two of three voters can commit the change");
    assert_eq!(remove(&mut world, stopped, directory), Err(VoterChangeError::NotCommitted));
    world.run_until(SECOND, "it is committed", |world| {
        world.quorum(leader).high_watermark() > offset
    });
    assert_eq!(world.quorum(left).voters().len(), 2);
    let add = world.step(leader, |process, cx| process.quorum.add_voter(cx, stopped, directory));
    assert_eq!(add, Err(VoterChangeError::NotCaughtUp));
    world.start(stopped);
    world.run_until(3 * SECOND, "it votes again", |world| world.quorum(stopped).is_voter());
    let add = world.step(leader, |process, cx| process.quorum.add_voter(cx, left, directory));
    assert_matches!(add, Err(VoterChangeError::NoChange | VoterChangeError::NotCommitted));
}

#[test]
fn no_voter_is_removed_if_the_others_could_not_commit_it() {
    let (mut world, leader) = world_with_leader(3, 0);
    write_and_commit(&mut world, leader);
    let stopped = other_brokers(&world, leader)[0];
    let left = other_brokers(&world, leader)[1];
    let directory = world.quorum(leader).voters()[&left];
    world.kill(stopped);
    let still_leads = |world: &World| world.quorum(leader).is_leader();
    for _ in 0..20 {
        world.advance(100);
        assert!(still_leads(&world), "two of three are a majority");
    }
    let removed =
        world.step(leader, |process, cx| process.quorum.remove_voter(cx, left, directory));
    assert_eq!(removed, Err(VoterChangeError::NoIntactMajority));
}

#[test]
fn requests_of_other_epochs_or_to_the_wrong_broker_get_kafkas_errors() {
    let (mut world, leader) = world_with_leader(3, 0);
    let follower = other_brokers(&world, leader)[0];
    world.advance(300);
    let epoch = world.quorum(leader).epoch();
    let mut fetch_error = |to, epoch| {
        let request = QuorumFetchRequest {
            epoch,
            replica: id(3),
            directory: DirectoryId(Uuid::from_u128(1)),
            fetch_offset: 0,
            last_fetched_epoch: 0,
            high_watermark: 0,
            max_wait_ms: 0,
            is_in_doubt: false,
        };
        match world.request_as_peer(to, id(3), PeerRequest::QuorumFetch(request)) {
            Some(PeerResponse::QuorumFetch(response)) => (response.error, response.leader),
            other => panic!("a response to a Fetch: {other:?}"),
        }
    };
    assert_eq!(fetch_error(leader, epoch - 1), (ErrorCode::FencedLeaderEpoch, Some(leader)));
    assert_eq!(fetch_error(leader, epoch + 1), (ErrorCode::UnknownLeaderEpoch, Some(leader)));
    assert_eq!(fetch_error(follower, epoch), (ErrorCode::NotLeaderOrFollower, Some(leader)));
    assert_eq!(fetch_error(leader, epoch), (ErrorCode::None, Some(leader)));
    let mut vote_error = |candidate: i32, directory, epoch| match world.request_as_peer(
        follower,
        id(candidate),
        vote_request(candidate, directory, epoch),
    ) {
        Some(PeerResponse::Vote(response)) => response.error,
        other => panic!("a response to a Vote: {other:?}"),
    };
    assert_eq!(vote_error(3, None, epoch - 1), ErrorCode::FencedLeaderEpoch);
    assert_eq!(vote_error(9, None, epoch + 1), ErrorCode::InconsistentVoterSet);
    assert_eq!(
        vote_error(3, Some(DirectoryId(Uuid::nil())), epoch + 1),
        ErrorCode::InvalidVoterKey
    );
    assert_eq!(vote_error(3, None, epoch), ErrorCode::None);
    let begin = PeerRequest::BeginQuorumEpoch(BeginQuorumEpochRequest { epoch: epoch - 1, leader });
    let reply = world.request_as_peer(follower, leader, begin);
    assert_matches!(
        reply,
        Some(PeerResponse::BeginQuorumEpoch(r)) if r.error == ErrorCode::FencedLeaderEpoch
    );
    let snapshot = SnapshotId { end_offset: 1, epoch };
    let request =
        FetchSnapshotRequest { epoch, replica: follower, snapshot, position: 0, max_bytes: 9 };
    let reply = world.request_as_peer(leader, follower, PeerRequest::FetchSnapshot(request));
    assert_matches!(
        reply,
        Some(PeerResponse::FetchSnapshot(r)) if r.error == ErrorCode::SnapshotNotFound
    );
    assert_eq!(world.quorum(follower).epoch(), epoch, "none of these requests changed a role");
}

#[test]
fn a_follower_with_an_active_leader_rejects_pre_votes() {
    let (mut world, leader) = world_with_leader(3, 0);
    world.advance(300);
    let follower = other_brokers(&world, leader)[0];
    let requester = other_brokers(&world, leader)[1];
    let epoch = world.quorum(leader).epoch();
    let request = VoteRequest {
        epoch,
        candidate: requester,
        candidate_directory: world.nodes[&requester].directory,
        voter_directory: None,
        last_epoch: epoch,
        last_epoch_end_offset: i64::MAX,
        pre_vote: true,
    };
    for voter in [follower, leader] {
        let response = world.request_as_peer(voter, requester, PeerRequest::Vote(request.clone()));
        assert_matches!(
            response,
            Some(PeerResponse::Vote(r)) if !r.vote_granted && r.leader == Some(leader)
        );
    }
    world.kill(leader);
    world.run_until(SECOND, "it misses its leader", |world| {
        world.role(follower) == QuorumRole::Prospective
    });
    let response = world.request_as_peer(follower, requester, PeerRequest::Vote(request));
    assert_matches!(response, Some(PeerResponse::Vote(r)) if r.vote_granted);
}
