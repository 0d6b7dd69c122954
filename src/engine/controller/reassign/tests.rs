//! Reassignments, completed and cancelled.

use crate::controller::harness::{ControllerHarness, broker_ids};
use crate::observe::EventKind;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId as WireBrokerId, ListPartitionReassignmentsRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

fn reassign(
    cluster: &mut ControllerHarness,
    topic: &str,
    partition: i32,
    to: Option<&[i32]>,
    may_change: bool,
) -> ErrorCode {
    let replicas = to.map(|to| to.iter().map(|id| WireBrokerId(*id)).collect());
    let requested =
        ReassignablePartition::default().with_partition_index(partition).with_replicas(replicas);
    let topic = ReassignableTopic::default()
        .with_name(StrBytes::from_string(topic.to_owned()).into())
        .with_partitions(vec![requested]);
    let request = AlterPartitionReassignmentsRequest::default()
        .with_allow_replication_factor_change(may_change)
        .with_topics(vec![topic]);
    match cluster.send_admin_request(ApiKey::AlterPartitionReassignments, &request) {
        Response::AlterPartitionReassignments(response) => {
            ErrorCode::from_code(response.responses[0].partitions[0].error_code)
        }
        other => panic!("AlterPartitionReassignments is answered, not {other:?}"),
    }
}

fn ongoing(cluster: &mut ControllerHarness) -> usize {
    let request = ListPartitionReassignmentsRequest::default().with_topics(None);
    match cluster.send_admin_request(ApiKey::ListPartitionReassignments, &request) {
        Response::ListPartitionReassignments(response) => response.topics.len(),
        other => panic!("ListPartitionReassignments is answered, not {other:?}"),
    }
}

fn cluster() -> (ControllerHarness, PartitionId) {
    let mut cluster = ControllerHarness::with_brokers(4);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    (cluster, partition)
}

#[test]
fn replicas_are_added_first_and_removed_when_all_targets_are_in_sync() {
    let (mut cluster, partition) = cluster();
    assert_eq!(reassign(&mut cluster, "orders", 0, Some(&[4, 2, 3]), true), ErrorCode::None);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (&state.replicas, &state.isr),
        (&broker_ids(&[4, 2, 3, 1]), &broker_ids(&[1, 2, 3]))
    );
    assert_eq!((&state.adding, &state.removing), (&broker_ids(&[4]), &broker_ids(&[1])));
    assert_eq!(ongoing(&mut cluster), 1);
    let result = cluster.request_isr_change(partition, &[1, 2, 3, 4]);
    assert_eq!(result.error, ErrorCode::NewLeaderElected, "the leader that asked was taken away");
    let done = EventKind::ReassignmentDone { partition, replicas: broker_ids(&[4, 2, 3]) };
    assert!(cluster.last_decision.events.contains(&done));
    let state = cluster.partition_state(partition);
    assert_eq!((&state.replicas, state.leader), (&broker_ids(&[4, 2, 3]), Some(BrokerId(4))));
    assert_eq!(ongoing(&mut cluster), 0);
}

#[test]
fn another_order_of_the_same_replicas_is_done_at_once() {
    let (mut cluster, partition) = cluster();
    assert_eq!(reassign(&mut cluster, "orders", 0, Some(&[3, 2, 1]), true), ErrorCode::None);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (&state.replicas, state.leader, state.leader_epoch),
        (&broker_ids(&[3, 2, 1]), Some(BrokerId(1)), 0)
    );
    assert_eq!(ongoing(&mut cluster), 0);
}

#[test]
fn fewer_replicas_are_there_at_once_when_the_rest_is_in_sync() {
    let (mut cluster, partition) = cluster();
    assert_eq!(reassign(&mut cluster, "orders", 0, Some(&[1]), true), ErrorCode::None);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (&state.replicas, &state.isr, &state.elr),
        (&broker_ids(&[1]), &broker_ids(&[1]), &vec![])
    );
    assert_eq!(state.leader_epoch, 1, "replicas went: what they fetch is fenced");
}

#[test]
fn cancelling_a_reassignment_removes_the_added_replicas() {
    let (mut cluster, partition) = cluster();
    assert_eq!(
        reassign(&mut cluster, "orders", 0, None, true),
        ErrorCode::NoReassignmentInProgress
    );
    reassign(&mut cluster, "orders", 0, Some(&[4, 2, 3]), true);
    assert_eq!(reassign(&mut cluster, "orders", 0, None, true), ErrorCode::None);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (&state.replicas, &state.isr, state.leader),
        (&broker_ids(&[2, 3, 1]), &broker_ids(&[1, 2, 3]), Some(BrokerId(1)))
    );
    assert!(!state.is_reassigning());
}

#[test]
fn a_reassignment_cannot_be_cancelled_while_no_original_replica_is_in_sync() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1]]);
    reassign(&mut cluster, "orders", 0, Some(&[2, 3]), true);
    cluster.request_isr_change(partition, &[1, 2]);
    cluster.expire_broker_session(1);
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(2)));
    assert_eq!(
        reassign(&mut cluster, "orders", 0, None, true),
        ErrorCode::InvalidReplicaAssignment
    );
    // Broker 1 returns uncleanly, so the partition needs its last leader.
    cluster.expire_broker_session(2);
    cluster.start_broker(1, -1);
    assert_eq!(cluster.partition_state(partition).last_known_elr, broker_ids(&[2]));
    assert_eq!(
        reassign(&mut cluster, "orders", 0, None, true),
        ErrorCode::InvalidReplicaAssignment
    );
    cluster.start_broker(2, -1);
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(2)));
}

#[test]
fn a_second_reassignment_replaces_the_first() {
    let mut cluster = ControllerHarness::with_brokers(5);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    reassign(&mut cluster, "orders", 0, Some(&[4, 2, 3]), true);
    assert_eq!(reassign(&mut cluster, "orders", 0, Some(&[5, 2, 3]), true), ErrorCode::None);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (&state.replicas, &state.adding),
        (&broker_ids(&[5, 2, 3, 1, 4]), &broker_ids(&[5]))
    );
    assert_eq!(state.removing, broker_ids(&[1, 4]));
    assert_eq!(reassign(&mut cluster, "orders", 0, Some(&[1, 2, 3]), true), ErrorCode::None);
    assert_eq!(
        cluster.partition_state(partition).replicas,
        broker_ids(&[1, 2, 3]),
        "back to where it was: done at once"
    );
}

#[test]
fn impossible_targets_have_kafkas_errors() {
    let (mut cluster, _) = cluster();
    let mut error =
        |topic: &str, number, to: &[i32], may| reassign(&mut cluster, topic, number, Some(to), may);
    assert_eq!(error("nothing", 0, &[1], true), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(error("orders", 7, &[1], true), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(error("orders", 0, &[], true), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(error("orders", 0, &[1, 1], true), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(error("orders", 0, &[1, 9], true), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(error("orders", 0, &[1, 2], false), ErrorCode::InvalidReplicationFactor, "KIP-860");
}
