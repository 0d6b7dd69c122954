//! Tests cooperative members whose group may have rebalanced without them.

use super::*;

const PROTOCOL: &str = "cooperative-sticky";

/// A member of generation 1 that joins again, and meanwhile has processed records of partition 1.
fn rejoining_member(instance_id: Option<&str>) -> ScriptedMember {
    let mut script = stable_follower(&[0, 1], |options| {
        cooperative(options);
        options.instance_id = instance_id.map(str::to_owned);
    });
    script.respond_heartbeat(ErrorCode::RebalanceInProgress);
    script.member.mark_processed(&part(1), position_at(25));
    script
}

/// Lets it join generation 2, whose SyncGroup fails.
fn join_without_assignment(script: &mut ScriptedMember, error: ErrorCode) {
    script.respond_join(2, PROTOCOL, &[], false);
    let call = script.take_request("to sync", |request| matches!(request, Request::SyncGroup(_)));
    let response = m::SyncGroupResponse::default().with_error_code(error.code());
    script.respond(&call, Response::SyncGroup(response));
    script.wait(RETRY_BACKOFF_MS);
}

#[test]
fn a_static_member_that_missed_a_generation_continues_at_the_committed_offset() {
    let mut script = rejoining_member(Some("one"));
    script.respond_join(3, PROTOCOL, &[], false);
    assert_eq!(script.events(), [GroupMemberClientEvent::Lost(parts(&[0, 1]))]);

    script.respond_join(4, PROTOCOL, &[], false);
    script.respond_sync(&[1]);
    script.respond_offsets(90);
    let assigned = GroupMemberClientEvent::Assigned([(part(1), Some(position_at(90)))].into());
    assert_eq!(script.events().last(), Some(&assigned));
    assert!(script.member.has_committed_all(), "offset 25 is never committed");
}

#[test]
fn a_generation_without_an_assignment_does_not_count_at_the_next_coordinator() {
    let mut script = rejoining_member(Some("one"));
    join_without_assignment(&mut script, ErrorCode::NotCoordinator);
    script.respond_find_coordinator(3);
    script.respond_join(3, PROTOCOL, &[], false);
    assert_eq!(script.events(), [GroupMemberClientEvent::Lost(parts(&[0, 1]))]);
}

#[test]
fn a_static_member_that_joined_every_generation_keeps_its_partitions() {
    let mut script = rejoining_member(Some("one"));
    join_without_assignment(&mut script, ErrorCode::RebalanceInProgress);
    script.respond_join(3, PROTOCOL, &[], false);
    script.respond_sync(&[0]);
    assert_eq!(script.respond_commit(ErrorCode::None), ([(1, 25)].into(), 3));
}

#[test]
fn a_dynamic_member_that_is_still_known_keeps_its_partitions() {
    let mut script = rejoining_member(None);
    script.respond_join(3, PROTOCOL, &[], false);
    assert_eq!(script.member.owned_partitions(), &parts(&[0, 1]));
}

#[test]
fn the_epochs_of_a_group_without_a_leader_may_jump() {
    let mut script = rejoining_member(Some("one"));
    let (call, _) = script.join_call();
    let response = m::JoinGroupResponse::default()
        .with_generation_id(7)
        .with_protocol_name(Some(to_str_bytes(PROTOCOL)))
        .with_member_id(to_str_bytes(ID));
    script.respond(&call, Response::JoinGroup(response));
    assert_eq!(script.member.owned_partitions(), &parts(&[0, 1]));
}
