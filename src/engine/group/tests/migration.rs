//! Tests groups that change their protocol while members work, and classic members in a consumer
//! group.

use super::consumers::{TestConsumer, settle};
use super::{Cluster, TOPIC, to_str_bytes};
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafkarium_base::config::GroupMigrationPolicy;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::consumer_protocol::{
    ConsumerSubscription, decode_assignment, encode_assignment, encode_subscription,
};
use kafkarium_protocol::error::ErrorCode;

/// An assignment of the topic's partitions.
fn assignment(partitions: &[i32]) -> Bytes {
    encode_assignment(&partitions.iter().map(|number| (TOPIC.to_owned(), *number)).collect())
}

fn partitions(assignment: &Bytes) -> Vec<i32> {
    let owned = decode_assignment(assignment.clone()).expect("an assignment");
    owned.into_iter().map(|(_, number)| number).collect()
}

/// A classic group whose only member has all partitions: the member's id and generation.
fn create_classic_group(cluster: &mut Cluster) -> (String, i32) {
    let token = cluster.join(3, "", |_| {});
    cluster.advance(10);
    let joined = cluster.join_response(token);
    let all: &'static [u8] = Vec::leak(assignment(&[0, 1]).to_vec());
    let token =
        cluster.sync(3, &joined.member_id, joined.generation_id, &[(&joined.member_id, all)]);
    assert_eq!(cluster.sync_response(token).0, ErrorCode::None);
    (joined.member_id.to_string(), joined.generation_id)
}

/// A classic member rejoins and gets its assignment: its generation and partitions.
fn rejoin(cluster: &mut Cluster, member: &str) -> (i32, Vec<i32>) {
    let token = cluster.join(5, member, |_| {});
    let joined = cluster.join_response(token);
    assert_eq!((joined.error_code, joined.members.len()), (0, 0), "only the coordinator assigns");
    assert_eq!(joined.protocol_name.as_deref(), Some("range"));
    let token = cluster.sync(3, member, joined.generation_id, &[]);
    let (error, assignment) = cluster.sync_response(token);
    assert_eq!(error, ErrorCode::None);
    (joined.generation_id, partitions(&assignment))
}

fn leave(cluster: &mut Cluster, member: &str) -> ErrorCode {
    let members = vec![MemberIdentity::default().with_member_id(to_str_bytes(member))];
    let leave = m::LeaveGroupRequest::default().with_group_id(super::group()).with_members(members);
    ErrorCode::from_code(call!(cluster, LeaveGroup, 5, leave).members[0].error_code)
}

#[test]
fn a_classic_group_is_upgraded_and_downgraded_while_it_works() {
    let mut cluster = Cluster::new();
    let (old, generation) = create_classic_group(&mut cluster);
    let mut new = TestConsumer::new("new");
    assert_eq!(new.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((new.epoch, new.partitions()), (generation + 1, vec![]));
    let response = cluster.consumer_describe();
    assert_eq!((response.error_code, response.members.len()), (0, 2));
    assert_eq!(
        response.members.iter().map(|member| member.member_type).collect::<Vec<_>>(),
        [0, 1]
    );
    // The classic member has to rejoin, and gives up its partitions before that.
    assert_eq!(cluster.heartbeat(&old, generation), ErrorCode::RebalanceInProgress);
    let (generation, has) = rejoin(&mut cluster, &old);
    assert_eq!((generation, has.len()), (new.epoch, 1));
    assert_eq!(cluster.heartbeat(&old, generation), ErrorCode::None);
    settle(&mut cluster, &mut [&mut new]);
    assert_eq!(new.partitions().len(), 1);
    assert_ne!(new.partitions(), has);
    let mut cluster = cluster.assert_replay_equals_live();
    // The last member with the consumer protocol leaves.
    assert_eq!(new.leave(&mut cluster, -1), ErrorCode::None);
    assert_eq!(cluster.consumer_describe().error_code, ErrorCode::GroupIdNotFound.code());
    assert_eq!(cluster.describe().group_state.as_str(), "PreparingRebalance");
    assert_eq!(cluster.heartbeat(&old, generation), ErrorCode::RebalanceInProgress);
    let token = cluster.join(5, &old, |_| {});
    let joined = cluster.join_response(token);
    assert_eq!((joined.error_code, joined.generation_id), (0, generation + 1));
    assert_eq!(joined.leader.as_str(), old, "it assigns again");
    let token = cluster.sync(3, &old, joined.generation_id, &[(&old, b"all")]);
    assert_eq!(cluster.sync_response(token), (ErrorCode::None, Bytes::from_static(b"all")));
    cluster.assert_replay_equals_live();
}

#[test]
fn a_group_is_listed_with_its_former_protocol_until_the_change_is_committed() {
    let listed_types = |cluster: &mut Cluster| -> Vec<String> {
        let response = call!(cluster, ListGroups, 5, m::ListGroupsRequest::default());
        response.groups.iter().map(|group| group.group_type.to_string()).collect()
    };
    let mut cluster = Cluster::new();
    create_classic_group(&mut cluster);
    let new = TestConsumer::new("new");

    for (epoch, before, after) in [(0, "classic", "consumer"), (-1, "consumer", "classic")] {
        cluster.set_disk_slow(true);
        cluster.send(1, Request::ConsumerGroupHeartbeat(new.request().with_member_epoch(epoch)));
        assert_eq!(listed_types(&mut cluster), [before]);
        assert_eq!(cluster.describe().members.len(), usize::from(before == "classic"));

        cluster.set_disk_slow(false);
        cluster.run_until_idle();
        assert_eq!(listed_types(&mut cluster), [after]);
    }
}

/// A rebalance that is interrupted clears the members' assignments, but a cooperative member
/// continues to read.
#[test]
fn what_a_cooperative_member_owns_is_not_free_when_its_group_is_upgraded_amid_a_rebalance() {
    let mut cluster = Cluster::new();
    let (old, _) = create_classic_group(&mut cluster);
    let second = cluster.join(3, "", |_| {});
    let owned = ConsumerSubscription {
        topics: vec![TOPIC.to_owned()],
        owned: [0, 1].map(|number| (TOPIC.to_owned(), number)).to_vec(),
        generation: 1,
    };
    let token =
        cluster.join(5, &old, |join| join.protocols[0].metadata = encode_subscription(&owned));
    assert_eq!(cluster.join_response(token).error_code, 0);
    let second = cluster.join_response(second).member_id.to_string();
    assert_eq!(leave(&mut cluster, &second), ErrorCode::None);
    let mut new = TestConsumer::new("new");
    assert_eq!(new.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(new.partitions(), Vec::<i32>::new(), "all of it is read still");
    assert_eq!(rejoin(&mut cluster, &old).1.len(), 1);
    settle(&mut cluster, &mut [&mut new]);
    assert_eq!(new.partitions().len(), 1);
    cluster.assert_replay_equals_live();
}

#[test]
fn a_group_with_a_custom_assignor_is_not_upgraded() {
    let mut cluster = Cluster::new();
    let token = cluster.join(3, "", |join| join.protocols[0].name = to_str_bytes("shard-aware"));
    cluster.advance(10);
    let joined = cluster.join_response(token);
    let plain = assignment(&[0, 1]);
    let custom: &'static [u8] = Vec::leak([&plain[..plain.len() - 4], &[0, 0, 0, 1, 7]].concat());
    let token =
        cluster.sync(3, &joined.member_id, joined.generation_id, &[(&joined.member_id, custom)]);
    assert_eq!(cluster.sync_response(token).0, ErrorCode::None);
    assert_eq!(TestConsumer::new("new").heartbeat(&mut cluster), ErrorCode::GroupIdNotFound);
    assert_eq!(cluster.heartbeat(&joined.member_id, joined.generation_id), ErrorCode::None);
}

#[test]
fn the_migration_policy_limits_upgrades_and_downgrades() {
    for policy in [GroupMigrationPolicy::Disabled, GroupMigrationPolicy::Downgrade] {
        let mut cluster =
            Cluster::with_config(|config| config.group_consumer_migration_policy = policy);
        let (old, generation) = create_classic_group(&mut cluster);
        assert_eq!(TestConsumer::new("new").heartbeat(&mut cluster), ErrorCode::GroupIdNotFound);
        assert_eq!(cluster.heartbeat(&old, generation), ErrorCode::None);
    }
    let mut cluster = Cluster::with_config(|config| {
        config.group_consumer_migration_policy = GroupMigrationPolicy::Disabled
    });
    assert_eq!(TestConsumer::new("new").heartbeat(&mut cluster), ErrorCode::None);
    // The policy only limits changes of a group's protocol
    // (`GroupMetadataManager.classicGroupJoinToConsumerGroup`).
    let token = cluster.join(3, "", |_| {});
    assert_eq!(cluster.join_response(token).error_code, ErrorCode::None.code());
    let mut cluster = Cluster::with_config(|config| {
        config.group_consumer_migration_policy = GroupMigrationPolicy::Upgrade
    });
    let (old, generation) = create_classic_group(&mut cluster);
    let mut new = TestConsumer::new("new");
    assert_eq!(new.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(new.leave(&mut cluster, -1), ErrorCode::None);
    assert_eq!(cluster.consumer_describe().error_code, 0, "it stays a consumer group");
    assert_eq!(cluster.heartbeat(&old, generation), ErrorCode::RebalanceInProgress);
    assert_eq!(rejoin(&mut cluster, &old).1, [0, 1]);
}

#[test]
fn an_empty_group_of_either_type_is_replaced_and_keeps_its_offsets() {
    let mut cluster = Cluster::new();
    let (old, _) = create_classic_group(&mut cluster);
    assert_eq!(leave(&mut cluster, &old), ErrorCode::None);
    let mut new = TestConsumer::new("new");
    assert_eq!(new.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!((new.epoch, new.partitions()), (1, vec![0, 1]));
    let mut cluster = cluster.assert_replay_equals_live();
    assert_eq!(new.leave(&mut cluster, -1), ErrorCode::None);
    let (old, generation) = create_classic_group(&mut cluster);
    assert_eq!((generation, cluster.heartbeat(&old, 1)), (1, ErrorCode::None));
    assert_eq!(cluster.consumer_describe().error_code, ErrorCode::GroupIdNotFound.code());
    cluster.assert_replay_equals_live();
}

#[test]
fn classic_members_of_a_consumer_group_are_checked_as_members() {
    let mut cluster = Cluster::new();
    let mut new = TestConsumer::new("new");
    assert_eq!(new.heartbeat(&mut cluster), ErrorCode::None);
    // It gets a member id first.
    let token = cluster.join(5, "", |_| {});
    let response = cluster.join_response(token);
    assert_eq!(response.error_code, ErrorCode::MemberIdRequired.code());
    let id = response.member_id.to_string();
    let (generation, has) = rejoin(&mut cluster, &id);
    assert_eq!((generation, has), (2, vec![]));
    assert_eq!(
        cluster.heartbeat(&id, generation),
        ErrorCode::None,
        "it waits for what the other has"
    );
    settle(&mut cluster, &mut [&mut new]);
    assert_eq!(
        cluster.heartbeat(&id, generation),
        ErrorCode::RebalanceInProgress,
        "now it is free"
    );
    assert_eq!(rejoin(&mut cluster, &id).1.len(), 1);
    assert_eq!(cluster.heartbeat(&id, generation - 1), ErrorCode::IllegalGeneration);
    assert_eq!(
        cluster.heartbeat("new", new.epoch),
        ErrorCode::UnknownMemberId,
        "it speaks the other protocol"
    );
    let token = cluster.join(5, "x", |join| join.protocol_type = to_str_bytes("connect"));
    assert_eq!(
        cluster.join_response(token).error_code,
        ErrorCode::InconsistentGroupProtocol.code()
    );
    // It should have rejoined, and did not.
    let mut third = TestConsumer::new("third");
    assert_eq!(third.heartbeat(&mut cluster), ErrorCode::None);
    assert_eq!(cluster.heartbeat(&id, generation), ErrorCode::RebalanceInProgress);
    for _ in 0..6 {
        cluster.advance(2_000);
        new.heartbeat(&mut cluster);
        third.heartbeat(&mut cluster);
        cluster.heartbeat(&id, generation);
    }
    assert_eq!(cluster.heartbeat(&id, generation), ErrorCode::UnknownMemberId);
    settle(&mut cluster, &mut [&mut new, &mut third]);
    assert_eq!(new.partitions().len() + third.partitions().len(), 2);
}

#[test]
fn a_static_member_that_rejoins_with_the_classic_protocol_downgrades_the_group() {
    let mut cluster = Cluster::new();
    let mut new = TestConsumer { instance: Some("desk".to_owned()), ..TestConsumer::new("new") };
    assert_eq!(new.heartbeat(&mut cluster), ErrorCode::None);
    let token = cluster.join(5, "", |join| join.group_instance_id = Some(to_str_bytes("desk")));
    let joined = cluster.join_response(token);
    assert_eq!(joined.error_code, 0);
    assert_eq!(cluster.consumer_describe().error_code, ErrorCode::GroupIdNotFound.code());
    assert_eq!(new.heartbeat(&mut cluster), ErrorCode::GroupIdNotFound, "it is a classic group");
    // The member now computes the assignment, so it has to rejoin.
    let token = cluster.sync(3, &joined.member_id, joined.generation_id, &[]);
    assert_eq!(cluster.sync_response(token).0, ErrorCode::RebalanceInProgress);
    let again = cluster
        .join(5, &joined.member_id, |join| join.group_instance_id = Some(to_str_bytes("desk")));
    cluster.advance(10);
    let again = cluster.join_response(again);
    assert_eq!((again.error_code, again.leader == joined.member_id), (0, true));
}
