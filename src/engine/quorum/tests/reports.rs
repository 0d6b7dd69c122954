//! Tests the reports about the quorum: refused votes with their reasons, timers, requests and the
//! newest records.

use super::world::{World, id};
use crate::controller::record::MetadataRecord;
use crate::observe::{QuorumNodeStatus, QuorumRole};
use crate::quorum::{PendingQuorumRequestKind, VoteRejection};
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use kafkarium_protocol::peer::{PeerRequest, VoteRequest};
use std::assert_matches;
use uuid::Uuid;

fn snapshot(world: &World, broker: BrokerId) -> QuorumNodeStatus {
    world.quorum(broker).status()
}

fn world_with_leader() -> (World, BrokerId, Vec<BrokerId>) {
    let mut world = World::started(3, 3, 0);
    world.run_until(1_000, "a leader is elected", |world| world.leader().is_some());
    world.advance(300);
    let leader = world.leader().expect("it was just there");
    let others = world.ids().into_iter().filter(|id| *id != leader).collect();
    (world, leader, others)
}

#[test]
fn a_voter_reports_why_it_rejects_a_vote() {
    let (mut world, leader, others) = world_with_leader();
    let voter = others[0];
    let requester = others[1];
    let epoch = world.quorum(leader).epoch();
    let log_end = world.quorum(voter).log_end();
    let base = VoteRequest {
        epoch,
        candidate: requester,
        candidate_directory: world.nodes[&requester].directory,
        voter_directory: None,
        last_epoch: epoch,
        last_epoch_end_offset: log_end,
        pre_vote: true,
    };
    let mut reason = |from: BrokerId, request: VoteRequest| {
        world.request_as_peer(voter, from, PeerRequest::Vote(request));
        snapshot(&world, voter).vote_decisions.last().expect("a vote was requested").rejection
    };
    assert_eq!(reason(requester, base.clone()), Some(VoteRejection::HasLeader(leader)));
    let other_disk = Some(DirectoryId(Uuid::from_u128(99)));
    assert_eq!(
        reason(requester, VoteRequest { voter_directory: other_disk, ..base.clone() }),
        Some(VoteRejection::OtherDirectory)
    );
    let non_voter = VoteRequest { candidate: id(77), ..base.clone() };
    assert_eq!(reason(id(77), non_voter), Some(VoteRejection::NotAVoter));
    let real_vote = VoteRequest { pre_vote: false, epoch: epoch + 1, ..base };
    let short = VoteRequest { last_epoch_end_offset: log_end - 1, ..real_vote.clone() };
    let behind = VoteRejection::LogBehind { theirs: (epoch, log_end - 1), ours: (epoch, log_end) };
    assert_eq!(reason(requester, short), Some(behind));
    assert_eq!(
        reason(requester, real_vote.clone()),
        None,
        "the first whose log is long enough has the vote"
    );
    let second = VoteRequest { candidate: leader, ..real_vote.clone() };
    assert_eq!(reason(leader, second), Some(VoteRejection::VotedFor(requester)));
    let late = VoteRequest { epoch: epoch - 1, ..real_vote };
    assert_eq!(reason(requester, late), Some(VoteRejection::StaleEpoch { epoch: epoch + 1 }));
}

#[test]
fn every_role_reports_its_timer_and_requests() {
    let (mut world, leader, others) = world_with_leader();
    assert_eq!(
        snapshot(&world, leader).timer.expect("others may fall silent").reason,
        "a majority is silent"
    );
    let report = snapshot(&world, others[0]);
    assert_eq!(report.timer.expect("it may miss its leader").reason, "fetch timeout");
    assert_eq!(
        report.requests,
        [(leader, PendingQuorumRequestKind::Fetch { offset: report.log_end })]
    );
    world.kill(leader);
    world.kill(others[1]);
    let is_prospective = |world: &World| world.role(others[0]) == QuorumRole::Prospective;
    world.run_until(1_000, "it stands", is_prospective);
    let report = snapshot(&world, others[0]);
    assert_eq!(report.votes_granted, [others[0]]);
    let is_pre_vote = |(_, request): &(BrokerId, PendingQuorumRequestKind)| {
        matches!(request, PendingQuorumRequestKind::Vote { is_pre_vote: true, .. })
    };
    assert_eq!(report.requests.iter().filter(|request| is_pre_vote(request)).count(), 2);
    assert_eq!(report.timer.expect("it gives up at some time").reason, "election timeout");
}

#[test]
fn a_leader_reports_appended_records_and_others_committed_ones() {
    let (mut world, leader, others) = world_with_leader();
    let first =
        snapshot(&world, leader).recent_records.first().cloned().expect("it wrote that it leads");
    assert_matches!(*first.record, MetadataRecord::LeaderChange { .. });
    world.isolate(leader);
    assert!(world.write(leader));
    let last = |world: &World, id| {
        snapshot(world, id).recent_records.last().map(|record| (record.offset, record.epoch))
    };
    let end = world.quorum(leader).log_end();
    let epoch = world.quorum(leader).epoch();
    assert_eq!(last(&world, leader), Some((end - 1, epoch)), "committed or not");
    world.run_until(2_000, "another leads", |world| {
        world.leader().is_some_and(|other| other != leader)
    });
    let new = world.leader().expect("it was just there");
    world.heal();
    let is_committed =
        |world: &World| world.quorum(leader).high_watermark() == world.quorum(new).log_end();
    world.run_until(1_000, "the old one follows", is_committed);
    assert_eq!(
        snapshot(&world, leader).recent_records,
        snapshot(&world, new).recent_records,
        "what it had to cut is forgotten"
    );
    assert!(others.contains(&new));
    let report = snapshot(&world, new);
    assert_eq!(
        report.epochs.last(),
        Some(&(report.epoch, end - 1)),
        "the new epoch begins where the old leader's tail did"
    );
}
