//! AlterPartition, check by check, in Kafka's order.

use crate::controller::BrokerToControllerRequest;
use crate::controller::harness::{ControllerHarness, broker_ids};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_protocol::peer::{AlterPartitionItem, AlterPartitionRequest, PeerResponse};
use uuid::Uuid;

/// Three brokers, a topic, and a valid request of its leader (1).
fn cluster() -> (ControllerHarness, AlterPartitionItem) {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    let new_isr = [1, 2].map(|id| (BrokerId(id), cluster.broker_epoch_of(id))).to_vec();
    let item = AlterPartitionItem {
        partition,
        leader_epoch: 0,
        partition_epoch: 0,
        new_isr,
        is_recovering: false,
    };
    (cluster, item)
}

#[test]
fn an_isr_change_returns_the_new_partition_epoch() {
    let (mut cluster, item) = cluster();
    let result = cluster.alter_partition(1, item.clone());
    assert_eq!(result.error, ErrorCode::None);
    assert_eq!(
        (result.isr, result.partition_epoch, result.leader_epoch),
        (broker_ids(&[1, 2]), 1, 0)
    );
    let back = cluster.request_isr_change(item.partition, &[1, 2, 3]);
    assert_eq!((back.error, back.partition_epoch), (ErrorCode::None, 2));
}

#[test]
fn requesting_the_current_isr_succeeds_without_a_record() {
    let (mut cluster, item) = cluster();
    let result = cluster.request_isr_change(item.partition, &[1, 2, 3]);
    assert_eq!((result.error, result.partition_epoch), (ErrorCode::None, 0));
    assert!(cluster.last_decision.records.is_empty());
}

#[test]
fn unknown_topics_and_partitions_have_different_errors() {
    let (mut cluster, item) = cluster();
    let topic = PartitionId::new(TopicId(Uuid::from_u128(404)), 0);
    let result =
        cluster.alter_partition(1, AlterPartitionItem { partition: topic, ..item.clone() });
    assert_eq!(result.error, ErrorCode::UnknownTopicId);
    let partition = PartitionId::new(item.partition.topic, 9);
    let result = cluster.alter_partition(1, AlterPartitionItem { partition, ..item });
    assert_eq!(result.error, ErrorCode::UnknownTopicOrPartition);
}

#[test]
fn every_check_has_its_error_and_the_first_that_fails_counts() {
    let (mut cluster, item) = cluster();
    // Raise both epochs, so that there are older and newer ones.
    cluster.request_isr_change(item.partition, &[1, 2]);
    cluster.request_isr_change(item.partition, &[1, 2, 3]);
    let good = AlterPartitionItem { partition_epoch: 2, ..item };
    let isr = |members: &[i32], cluster: &ControllerHarness| -> Vec<(BrokerId, i64)> {
        members.iter().map(|id| (BrokerId(*id), cluster.broker_epoch_of(*id))).collect()
    };
    let cases = [
        // A broker with a newer epoch has to find another controller, even if it is not the leader.
        (2, AlterPartitionItem { leader_epoch: 1, ..good.clone() }, ErrorCode::NotController),
        (2, AlterPartitionItem { partition_epoch: 3, ..good.clone() }, ErrorCode::NotController),
        (2, AlterPartitionItem { leader_epoch: -1, ..good.clone() }, ErrorCode::FencedLeaderEpoch),
        (2, AlterPartitionItem { partition_epoch: 1, ..good.clone() }, ErrorCode::InvalidRequest),
        (
            1,
            AlterPartitionItem { partition_epoch: 1, new_isr: vec![], ..good.clone() },
            ErrorCode::InvalidUpdateVersion,
        ),
        (1, AlterPartitionItem { new_isr: vec![], ..good.clone() }, ErrorCode::InvalidRequest),
        (
            1,
            AlterPartitionItem { new_isr: isr(&[1, 9], &cluster), ..good.clone() },
            ErrorCode::InvalidRequest,
        ),
        (
            1,
            AlterPartitionItem { new_isr: isr(&[1, 2, 2], &cluster), ..good.clone() },
            ErrorCode::InvalidRequest,
        ),
        (
            1,
            AlterPartitionItem { new_isr: isr(&[2, 3], &cluster), ..good.clone() },
            ErrorCode::InvalidRequest,
        ),
        (1, AlterPartitionItem { is_recovering: true, ..good.clone() }, ErrorCode::InvalidRequest),
        (
            1,
            AlterPartitionItem {
                is_recovering: true,
                new_isr: isr(&[1], &cluster),
                ..good.clone()
            },
            ErrorCode::InvalidRequest,
        ),
    ];
    for (from, item, error) in cases {
        assert_eq!(cluster.alter_partition(from, item.clone()).error, error, "{item:?}");
        assert!(cluster.last_decision.records.is_empty());
    }
    assert_eq!(cluster.alter_partition(1, good).error, ErrorCode::None);
}

#[test]
fn replicas_that_are_fenced_stopping_or_of_another_incarnation_are_ineligible() {
    let (mut cluster, item) = cluster();
    cluster.request_isr_change(item.partition, &[1]);
    let stale = AlterPartitionItem {
        partition_epoch: 1,
        new_isr: vec![
            (BrokerId(1), cluster.broker_epoch_of(1)),
            (BrokerId(2), cluster.broker_epoch_of(2) - 1),
        ],
        ..item.clone()
    };
    assert_eq!(cluster.alter_partition(1, stale).error, ErrorCode::IneligibleReplica, "KIP-903");
    let unknown = AlterPartitionItem {
        partition_epoch: 1,
        new_isr: vec![(BrokerId(1), -1), (BrokerId(2), -1)],
        ..item.clone()
    };
    assert_eq!(
        cluster.alter_partition(1, unknown).error,
        ErrorCode::None,
        "epochs the leader does not know"
    );
    let partition_of_3 = cluster.create_topic("payments", &[&[3, 1]]);
    let applied = cluster.end_offset() - 1;
    cluster.send_heartbeat(3, applied, false, true);
    assert!(cluster.image().brokers[&BrokerId(3)].in_controlled_shutdown);
    assert_eq!(
        cluster.request_isr_change(item.partition, &[1, 2, 3]).error,
        ErrorCode::IneligibleReplica,
        "stopping"
    );
    assert_eq!(cluster.partition_state(partition_of_3).leader, Some(BrokerId(1)));
    cluster.expire_broker_session(2);
    assert_eq!(
        cluster.request_isr_change(item.partition, &[1, 2]).error,
        ErrorCode::IneligibleReplica,
        "fenced"
    );
}

#[test]
fn an_old_broker_epoch_fails_the_entire_request() {
    let (mut cluster, item) = cluster();
    let request =
        AlterPartitionRequest { broker: BrokerId(1), broker_epoch: 0, partitions: vec![item] };
    let PeerResponse::AlterPartition(response) =
        cluster.send_broker_request(&BrokerToControllerRequest::AlterPartition(request))
    else {
        panic!("AlterPartition is answered");
    };
    assert_eq!((response.error, response.partitions.len()), (ErrorCode::StaleBrokerEpoch, 0));
}

#[test]
fn one_request_may_change_a_partition_twice_only_if_the_second_knows_of_the_first() {
    let (mut cluster, item) = cluster();
    let partitions = vec![item.clone(), item.clone()];
    let request = AlterPartitionRequest {
        broker: BrokerId(1),
        broker_epoch: cluster.broker_epoch_of(1),
        partitions,
    };
    let PeerResponse::AlterPartition(response) =
        cluster.send_broker_request(&BrokerToControllerRequest::AlterPartition(request))
    else {
        panic!("AlterPartition is answered");
    };
    let errors: Vec<ErrorCode> = response.partitions.iter().map(|result| result.error).collect();
    assert_eq!(errors, [ErrorCode::None, ErrorCode::InvalidUpdateVersion]);
}

#[test]
fn a_recovering_leader_stays_alone_until_it_reports_recovery() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    for id in [1, 2, 3] {
        cluster.start_broker(id, -1);
    }
    assert!(cluster.partition_state(partition).is_recovering);
    assert_eq!(cluster.request_isr_change(partition, &[1]).error, ErrorCode::None);
    assert!(!cluster.partition_state(partition).is_recovering);
}
