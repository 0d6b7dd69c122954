//! Tests joining, rebalances, session timeouts, static members, fencing.

use super::{Cluster, to_str_bytes};
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::error::ErrorCode;
use std::assert_matches;

fn error_code(response: &m::JoinGroupResponse) -> ErrorCode {
    ErrorCode::from_code(response.error_code)
}

fn with_instance_id(name: &'static str) -> impl Fn(&mut m::JoinGroupRequest) {
    move |join| join.group_instance_id = Some(to_str_bytes(name))
}

fn leave(cluster: &mut Cluster, version: i16, member: &str) -> m::LeaveGroupResponse {
    let mut leave = m::LeaveGroupRequest::default().with_group_id(super::group());
    if version >= 3 {
        leave.members = vec![MemberIdentity::default().with_member_id(to_str_bytes(member))];
    } else {
        leave.member_id = to_str_bytes(member);
    }
    call!(cluster, LeaveGroup, version, leave)
}

#[test]
fn every_version_joins_and_new_ones_are_given_an_id_first() {
    for version in 0..=9 {
        let mut cluster = Cluster::new();
        let token = cluster.join(version, "", |_| {});
        cluster.advance(10);
        let mut joined = cluster.join_response(token);
        if version >= 4 {
            assert_eq!(error_code(&joined), ErrorCode::MemberIdRequired, "version {version}");
            let token = cluster.join(version, &joined.member_id, |_| {});
            cluster.advance(10);
            joined = cluster.join_response(token);
        }
        assert_eq!(
            (error_code(&joined), joined.generation_id),
            (ErrorCode::None, 1),
            "version {version}"
        );
        assert!(joined.member_id.starts_with("client-"));
        assert_eq!(joined.protocol_name.as_deref(), Some("range"));
        let sync_version = version.min(5);
        let token =
            cluster.sync(sync_version, &joined.member_id, 1, &[(&joined.member_id, b"all")]);
        assert_eq!(
            cluster.sync_response(token),
            (ErrorCode::None, Bytes::from_static(b"all")),
            "version {version}"
        );
        assert_eq!(cluster.heartbeat(&joined.member_id, 1), ErrorCode::None);
        let left = leave(&mut cluster, version.min(5), &joined.member_id);
        assert_eq!(left.error_code, 0);
        assert_eq!(cluster.describe().group_state.as_str(), "Empty");
        assert_eq!(
            leave(&mut cluster, 2, &joined.member_id).error_code,
            ErrorCode::UnknownMemberId.code()
        );
    }
}

#[test]
fn invalid_requests_are_rejected() {
    let mut cluster = Cluster::new();
    let mut error_for = |member: &str, more: &dyn Fn(&mut m::JoinGroupRequest)| {
        let token = cluster.join(3, member, more);
        error_code(&cluster.join_response(token))
    };
    assert_eq!(
        error_for("", &|join| join.group_id = m::GroupId(to_str_bytes(""))),
        ErrorCode::InvalidGroupId
    );
    assert_eq!(
        error_for("", &|join| join.session_timeout_ms = 999),
        ErrorCode::InvalidSessionTimeout
    );
    assert_eq!(
        error_for("", &|join| join.session_timeout_ms = -1),
        ErrorCode::InvalidSessionTimeout
    );
    assert_eq!(error_for("nobody", &|_| {}), ErrorCode::UnknownMemberId);
    assert_eq!(error_for("", &|join| join.protocols.clear()), ErrorCode::InconsistentGroupProtocol);
    let (a, _) = cluster.join_two_members();
    let mut error_for = |member: &str, more: &dyn Fn(&mut m::JoinGroupRequest)| {
        let token = cluster.join(3, member, more);
        error_code(&cluster.join_response(token))
    };
    assert_eq!(
        error_for("", &|join| join.protocol_type = to_str_bytes("connect")),
        ErrorCode::InconsistentGroupProtocol
    );
    let other = |join: &mut m::JoinGroupRequest| {
        join.protocols.truncate(1);
        join.protocols[0].name = to_str_bytes("sticky");
    };
    assert_eq!(error_for("", &other), ErrorCode::InconsistentGroupProtocol);
    assert_eq!(cluster.heartbeat(&a, 2), ErrorCode::IllegalGeneration);
    assert_eq!(cluster.heartbeat("nobody", 1), ErrorCode::UnknownMemberId);
    let token = cluster.sync(0, &a, 0, &[]);
    assert_eq!(cluster.sync_response(token).0, ErrorCode::IllegalGeneration);
}

/// A member's names have to fit into the group's records.
#[test]
fn a_name_that_is_too_long_for_a_record_is_rejected() {
    let mut cluster = Cluster::new();
    let mut join = |length: usize| {
        let token = cluster
            .join(5, "", |join| join.group_instance_id = Some(to_str_bytes(&"i".repeat(length))));
        cluster.advance(10);
        error_code(&cluster.join_response(token))
    };
    assert_eq!(join(32_731), ErrorCode::InvalidRequest);
    assert_eq!(join(32_730), ErrorCode::None);
}

#[test]
fn a_group_is_no_larger_than_allowed() {
    let mut cluster = Cluster::with_config(|config| config.group_max_size = 2);
    let (a, _) = cluster.join_two_members();
    let token = cluster.join(3, "", |_| {});
    assert_eq!(error_code(&cluster.join_response(token)), ErrorCode::GroupMaxSizeReached);
    assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::None);
}

#[test]
fn a_new_group_waits_for_more_members_and_longer_while_they_come() {
    let mut cluster = Cluster::with_config(|config| config.group_initial_rebalance_delay_ms = 500);
    let first = cluster.join(3, "", |_| {});
    cluster.advance(400);
    let second = cluster.join(3, "", |_| {});
    cluster.advance(400);
    assert!(cluster.responses.is_empty(), "the delay restarted");
    cluster.advance(300);
    let first = cluster.join_response(first);
    let second = cluster.join_response(second);
    assert_eq!((first.generation_id, second.generation_id, first.members.len()), (1, 1, 2));
}

#[test]
fn a_member_that_joins_or_leaves_starts_a_rebalance() {
    let mut cluster = Cluster::new();
    let (a, b) = cluster.join_two_members();
    let third = cluster.join(3, "", |_| {});
    let described = cluster.describe();
    assert_eq!(described.group_state.as_str(), "PreparingRebalance");
    let member =
        described.members.iter().find(|member| *member.member_id == *a).expect("the first member");
    assert_eq!((&*member.member_assignment, member.member_metadata.len()), (&b"first"[..], 0));
    assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::RebalanceInProgress);
    let a_joins = cluster.join(3, &a, |_| {});
    assert!(cluster.responses.is_empty(), "b has not joined yet");
    let b_joins = cluster.join(3, &b, |_| {});
    let third = cluster.join_response(third);
    let a_joined = cluster.join_response(a_joins);
    assert_eq!((a_joined.generation_id, a_joined.members.len(), third.members.len()), (2, 3, 0));
    assert_eq!(cluster.join_response(b_joins).leader, a_joined.leader);
    assert_eq!(cluster.describe().group_state.as_str(), "CompletingRebalance");
    // A member leaves before the leader has sent the assignment: members that wait for it have to
    // rejoin.
    let b_syncs = cluster.sync(0, &b, 2, &[]);
    assert_eq!(leave(&mut cluster, 5, &third.member_id).members[0].error_code, 0);
    assert_eq!(cluster.sync_response(b_syncs).0, ErrorCode::RebalanceInProgress);
    let a_joins = cluster.join(3, &a, |_| {});
    let b_joins = cluster.join(3, &b, |_| {});
    assert_eq!(
        (
            cluster.join_response(a_joins).generation_id,
            cluster.join_response(b_joins).generation_id
        ),
        (3, 3)
    );
}

#[test]
fn members_that_time_out_or_do_not_rejoin_in_time_are_removed() {
    let mut cluster = Cluster::new();
    let (a, b) = cluster.join_two_members();
    for _ in 0..3 {
        cluster.advance(1_400);
        let state = cluster.heartbeat(&a, 1);
        assert_matches!(state, ErrorCode::None | ErrorCode::RebalanceInProgress);
    }
    assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::RebalanceInProgress);
    assert_eq!(cluster.heartbeat(&b, 1), ErrorCode::UnknownMemberId);
    let alone = cluster.join(3, &a, |_| {});
    assert_eq!(cluster.join_response(alone).generation_id, 2);
    // Another member joins. This time the first one sends heartbeats, but does not rejoin.
    let next = cluster.join(3, "", |_| {});
    for _ in 0..11 {
        cluster.advance(1_000);
        cluster.heartbeat(&a, 2);
    }
    let next = cluster.join_response(next);
    assert_eq!((next.generation_id, next.members.len()), (3, 1));
    assert_eq!(cluster.heartbeat(&a, 3), ErrorCode::UnknownMemberId);
}

#[test]
fn a_static_member_with_a_rebalance_timeout_of_zero_blocks_no_other() {
    let mut cluster = Cluster::new();
    let first = cluster.join(5, "", |_| {});
    let second = cluster.join(5, "", |join| {
        with_instance_id("i")(join);
        join.rebalance_timeout_ms = 0;
    });
    let first = cluster.join_response(first);
    assert_eq!(error_code(&first), ErrorCode::MemberIdRequired);
    let a = cluster.join(5, &first.member_id, |_| {});
    cluster.advance(10);
    let a = cluster.join_response(a);
    let i = cluster.join_response(second);
    assert_eq!((a.generation_id, i.generation_id), (1, 1));
    let leader = if a.members.is_empty() { &i.member_id } else { &a.member_id };
    cluster.sync(3, leader, 1, &[]);
    leave(&mut cluster, 5, &a.member_id);
    // Longer than the last member's session, so it is removed too.
    cluster.advance(6_000);
    assert_eq!(cluster.heartbeat(&i.member_id, 1), ErrorCode::UnknownMemberId);
}

#[test]
fn a_member_that_joins_and_never_syncs_is_removed() {
    let mut cluster = Cluster::new();
    let first = cluster.join(3, "", |_| {});
    let second = cluster.join(3, "", |_| {});
    cluster.advance(10);
    let a = cluster.join_response(first).member_id;
    let b = cluster.join_response(second).member_id;
    let b_syncs = cluster.sync(0, &b, 1, &[]);
    for _ in 0..10 {
        cluster.advance(1_001);
        cluster.heartbeat(&a, 1);
    }
    assert_eq!(cluster.sync_response(b_syncs).0, ErrorCode::RebalanceInProgress);
    assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::UnknownMemberId);
}

#[test]
fn an_assignment_is_returned_only_when_it_is_committed() {
    let mut cluster = Cluster::new();
    let token = cluster.join(3, "", |_| {});
    cluster.advance(10);
    let member = cluster.join_response(token).member_id;
    cluster.set_disk_slow(true);
    let syncs = cluster.sync(0, &member, 1, &[(&member, b"all")]);
    cluster.advance(1_000);
    assert!(cluster.responses.is_empty());
    assert_eq!(cluster.describe().group_state.as_str(), "CompletingRebalance");
    cluster.set_disk_slow(false);
    cluster.run_until_idle();
    assert_eq!(cluster.sync_response(syncs), (ErrorCode::None, Bytes::from_static(b"all")));
    // A member that takes too long causes a rebalance.
    let again = cluster.join(3, &member, |_| {});
    let generation = cluster.join_response(again).generation_id;
    cluster.set_disk_slow(true);
    let syncs = cluster.sync(0, &member, generation, &[(&member, b"more")]);
    cluster.advance(5_100);
    assert_eq!(cluster.sync_response(syncs).0, ErrorCode::CoordinatorNotAvailable);
    cluster.set_disk_slow(false);
    cluster.run_until_idle();
    assert_eq!(cluster.heartbeat(&member, generation), ErrorCode::RebalanceInProgress);
}

#[test]
fn a_static_member_rejoins_without_a_rebalance_and_its_old_id_is_fenced() {
    for version in [5, 9] {
        let mut cluster = Cluster::new();
        let token = cluster.join(version, "", with_instance_id("i"));
        cluster.advance(10);
        let old = cluster.join_response(token);
        assert!(old.member_id.starts_with("i-"), "a static member needs no id first");
        let syncs = cluster.sync(3, &old.member_id, 1, &[(&old.member_id, b"all")]);
        cluster.sync_response(syncs);
        let token = cluster.join(version, "", with_instance_id("i"));
        let new = cluster.join_response(token);
        assert_eq!((error_code(&new), new.generation_id), (ErrorCode::None, 1));
        assert_ne!(new.member_id, old.member_id);
        if version >= 9 {
            assert!(new.skip_assignment && new.leader == new.member_id && new.members.len() == 1);
        } else {
            assert!(
                new.leader == old.member_id && new.members.is_empty(),
                "or it would assign again"
            );
        }
        let syncs = cluster.sync(3, &new.member_id, 1, &[]);
        assert_eq!(cluster.sync_response(syncs), (ErrorCode::None, Bytes::from_static(b"all")));
        let beat = m::HeartbeatRequest::default()
            .with_group_id(super::group())
            .with_member_id(old.member_id)
            .with_generation_id(1)
            .with_group_instance_id(Some(to_str_bytes("i")));
        let fenced = call!(cluster, Heartbeat, 4, beat);
        assert_eq!(fenced.error_code, ErrorCode::FencedInstanceId.code());
        let cluster = cluster.assert_replay_equals_live();
        assert_eq!(cluster.shards().flat_map(|shard| shard.visible_classic_groups()).count(), 1);
    }
}

#[test]
fn the_next_coordinator_continues_the_last_generation() {
    let mut cluster = Cluster::new();
    let (a, b) = cluster.join_two_members();
    let snapshot = &cluster
        .broker()
        .group_coordinators()
        .snapshot(cluster.broker().metadata_image(), &cluster.config)[0];
    assert_eq!(
        (snapshot.members.len(), snapshot.generation, snapshot.leader.as_deref()),
        (2, 1, Some(&*a))
    );
    assert!(snapshot.rebalances[0].cause.ends_with("joined"), "{:?}", snapshot.rebalances);
    let mut cluster = cluster.assert_replay_equals_live();
    assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::None);
    let described = cluster.describe();
    assert_eq!((described.group_state.as_str(), described.members.len()), ("Stable", 2));
    assert_eq!(described.protocol_data.as_str(), "range");
    for _ in 0..4 {
        cluster.advance(1_000);
        cluster.heartbeat(&a, 1);
    }
    assert_eq!(
        cluster.heartbeat(&b, 1),
        ErrorCode::UnknownMemberId,
        "it has to show itself there too"
    );
    assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::RebalanceInProgress);
}

#[test]
fn coordinators_share_what_a_step_may_load_and_continue_without_a_pause() {
    let mut cluster = Cluster::with_config(|config| {
        config.offsets_topic_num_partitions = 6;
        config.offset_metadata_max_bytes = 1_000_000;
    });
    // The groups "0" to "5" are in different partitions. Only the last has a short log.
    for (group, size) in (0..).zip([200_000, 200_000, 200_000, 200_000, 200_000, 10]) {
        let partition = m::offset_commit_request::OffsetCommitRequestPartition::default()
            .with_committed_metadata(Some(to_str_bytes(&"m".repeat(size))));
        let topic = m::offset_commit_request::OffsetCommitRequestTopic::default()
            .with_name(m::TopicName(to_str_bytes(super::TOPIC)))
            .with_partitions(vec![partition]);
        let commit = m::OffsetCommitRequest::default()
            .with_group_id(m::GroupId(to_str_bytes(&format!("{group}"))))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        cluster.request(8, Request::OffsetCommit(commit));
    }

    cluster.kill(1);
    cluster.start(1);
    let step = |cluster: &mut Cluster| assert!(cluster.run_next(cluster.now.plus_millis(60_000)));
    let active = |cluster: &Cluster| cluster.shards().map(|shard| shard.is_active()).collect();
    while cluster.shards().next().is_none() {
        step(&mut cluster);
    }
    let at_first: Vec<bool> = active(&cluster);
    assert_eq!(at_first, [true, false, false, false, false, true]);

    let began_at = cluster.now;
    while active(&cluster) != [true; 6] {
        step(&mut cluster);
    }
    assert_eq!(cluster.now, began_at);
}

#[test]
fn a_loading_coordinator_accepts_heartbeats() {
    let mut cluster = Cluster::with_config(|config| config.offset_metadata_max_bytes = 1_000_000);
    let (a, _) = cluster.join_two_members();
    for _ in 0..6 {
        let partition = m::offset_commit_request::OffsetCommitRequestPartition::default()
            .with_committed_metadata(Some(to_str_bytes(&"m".repeat(900_000))));
        let topic = m::offset_commit_request::OffsetCommitRequestTopic::default()
            .with_name(m::TopicName(to_str_bytes(super::TOPIC)))
            .with_partitions(vec![partition]);
        let commit = m::OffsetCommitRequest::default()
            .with_group_id(super::group())
            .with_member_id(to_str_bytes(&a))
            .with_generation_id_or_member_epoch(1)
            .with_topics(vec![topic]);
        cluster.request(8, Request::OffsetCommit(commit));
    }
    cluster.kill(1);
    cluster.start(1);
    for _ in 0..1_000 {
        if cluster.shards().any(|shard| !shard.is_active()) {
            assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::None);
            assert!(cluster.shards().any(|shard| !shard.is_active()), "it still loads");
            cluster.advance(1_000);
            assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::None);
            return;
        }
        assert!(
            cluster.run_next(cluster.now.plus_millis(60_000)),
            "a broker always waits for something"
        );
    }
    panic!("nothing to load");
}

#[test]
fn a_static_member_that_starts_again_while_all_join_stays() {
    let mut cluster = Cluster::new();
    let (a, _) = cluster.join_two_members();
    cluster.join(5, "", with_instance_id("i"));
    let again = cluster.join(5, "", with_instance_id("i"));
    // Longer than its session timeout, but shorter than the others' rebalance timeout.
    for _ in 0..4 {
        cluster.advance(1_000);
        assert_eq!(cluster.heartbeat(&a, 1), ErrorCode::RebalanceInProgress);
    }
    assert!(!cluster.responses.contains_key(&again), "it waits for the others");
    let a_joins = cluster.join(5, &a, |_| {});
    cluster.advance(10_000);
    assert_eq!(error_code(&cluster.join_response(again)), ErrorCode::None);
    assert_eq!(cluster.join_response(a_joins).generation_id, 2);
}

#[test]
fn leaving_an_unknown_group_returns_an_error_for_each_member() {
    let mut cluster = Cluster::new();
    let response = leave(&mut cluster, 5, "m");
    assert_eq!(
        (response.error_code, response.members[0].error_code),
        (0, ErrorCode::UnknownMemberId.code())
    );
    assert_eq!(leave(&mut cluster, 2, "m").error_code, ErrorCode::UnknownMemberId.code());
}

#[test]
fn a_sync_has_to_name_the_protocol_from_version_5_on() {
    let mut cluster = Cluster::new();
    let (a, _) = cluster.join_two_members();
    let sync = m::SyncGroupRequest::default()
        .with_group_id(super::group())
        .with_member_id(to_str_bytes(&a))
        .with_generation_id(1);
    for (version, expected) in [(4, ErrorCode::None), (5, ErrorCode::InconsistentGroupProtocol)] {
        let token = cluster.send(version, Request::SyncGroup(sync.clone()));
        assert_eq!(cluster.sync_response(token).0, expected, "version {version}");
    }
}
