//! Elections on request and by timer.

use crate::controller::harness::{ControllerHarness, broker_ids};
use crate::observe::{EventKind, PartitionElectionReason};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{ElectLeadersRequest, IncrementalAlterConfigsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

fn elect(cluster: &mut ControllerHarness, kind: i8, topic: &str, number: i32) -> ErrorCode {
    let topic = TopicName(StrBytes::from_string(topic.to_owned()));
    let partitions = TopicPartitions::default().with_topic(topic).with_partitions(vec![number]);
    let request = ElectLeadersRequest::default()
        .with_election_type(kind)
        .with_topic_partitions(Some(vec![partitions]));
    match cluster.send_admin_request(ApiKey::ElectLeaders, &request) {
        Response::ElectLeaders(response) if response.error_code == 0 => ErrorCode::from_code(
            response.replica_election_results[0].partition_result[0].error_code,
        ),
        Response::ElectLeaders(response) => ErrorCode::from_code(response.error_code),
        other => panic!("ElectLeaders is answered, not {other:?}"),
    }
}

/// Three brokers; 1 was away and is in sync again, but 2 leads.
fn with_moved_leader() -> (ControllerHarness, PartitionId) {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    let epoch = cluster.broker_epoch_of(1);
    cluster.expire_broker_session(1);
    cluster.start_broker(1, epoch);
    assert_eq!(cluster.request_isr_change(partition, &[1, 2, 3]).error, ErrorCode::None);
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(2)));
    (cluster, partition)
}

#[test]
fn the_preferred_leader_is_put_back_on_demand_and_only_if_needed() {
    let (mut cluster, partition) = with_moved_leader();
    assert_eq!(elect(&mut cluster, PREFERRED, "orders", 0), ErrorCode::None);
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(1)));
    assert_eq!(elect(&mut cluster, PREFERRED, "orders", 0), ErrorCode::ElectionNotNeeded);
    assert_eq!(elect(&mut cluster, UNCLEAN, "orders", 0), ErrorCode::ElectionNotNeeded);
}

#[test]
fn a_preferred_leader_that_is_not_in_sync_is_not_available() {
    let mut cluster = ControllerHarness::with_brokers(3);
    cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.expire_broker_session(1);
    assert_eq!(elect(&mut cluster, PREFERRED, "orders", 0), ErrorCode::PreferredLeaderNotAvailable);
}

#[test]
fn unknown_partitions_and_kinds_of_election_are_refused() {
    let (mut cluster, _) = with_moved_leader();
    assert_eq!(elect(&mut cluster, PREFERRED, "nothing", 0), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(elect(&mut cluster, PREFERRED, "orders", 5), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(elect(&mut cluster, 7, "orders", 0), ErrorCode::InvalidRequest);
    for version in 0..=2 {
        let request =
            ElectLeadersRequest::default().with_election_type(7).with_topic_partitions(None);
        let header = RequestHeader {
            api: ApiKey::ElectLeaders,
            version,
            correlation_id: 1,
            client_id: None,
            client_host: None,
        };
        let Response::ElectLeaders(response) = cluster.send_admin_with_header(&header, &request)
        else {
            panic!("another API")
        };
        assert_eq!(
            response.error_code,
            if version == 0 { 0 } else { ErrorCode::InvalidRequest.code() }
        );
    }
}

#[test]
fn an_election_for_all_partitions_omits_those_that_need_none() {
    let (mut cluster, partition) = with_moved_leader();
    cluster.create_topic("payments", &[&[2, 3]]);
    let request = ElectLeadersRequest::default().with_topic_partitions(None);
    let Response::ElectLeaders(response) =
        cluster.send_admin_request(ApiKey::ElectLeaders, &request)
    else {
        panic!("ElectLeaders is answered");
    };
    let count: usize =
        response.replica_election_results.iter().map(|topic| topic.partition_result.len()).sum();
    assert_eq!(count, 1);
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(1)));
}

#[test]
fn preferred_leaders_come_back_by_themselves_after_the_interval() {
    let (mut cluster, partition) = with_moved_leader();
    for _ in 0..=cluster.config.leader_imbalance_check_interval_ms / 500 {
        for id in 1..=3 {
            cluster.send_healthy_heartbeat(id);
        }
        cluster.advance_time(500);
    }
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(1)));
}

/// All brokers are lost. Only 3 returns, not eligible.
fn leaderless_cluster() -> (ControllerHarness, PartitionId) {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.request_isr_change(partition, &[1, 2]);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    assert_eq!(cluster.partition_state(partition).elr, broker_ids(&[1, 2]));
    cluster.start_broker(3, -1);
    assert_eq!(cluster.partition_state(partition).leader, None);
    (cluster, partition)
}

#[test]
fn a_requested_unclean_election_picks_an_active_replica() {
    let (mut cluster, partition) = leaderless_cluster();
    assert_eq!(elect(&mut cluster, UNCLEAN, "orders", 0), ErrorCode::None);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (state.leader, &state.isr, state.is_recovering),
        (Some(BrokerId(3)), &broker_ids(&[3]), true)
    );
    assert!(state.elr.is_empty());
    let has_event = cluster.last_decision.events.iter().any(|event| {
        matches!(event, EventKind::LeaderElected { reason: PartitionElectionReason::Unclean, .. })
    });
    assert!(has_event);
}

#[test]
fn without_an_active_replica_an_unclean_election_fails() {
    let mut cluster = ControllerHarness::with_brokers(2);
    cluster.create_topic("orders", &[&[1]]);
    cluster.expire_broker_session(1);
    assert_eq!(elect(&mut cluster, UNCLEAN, "orders", 0), ErrorCode::EligibleLeadersNotAvailable);
}

#[test]
fn enabling_unclean_elections_triggers_one() {
    let (mut cluster, partition) = leaderless_cluster();
    let config = AlterableConfig::default()
        .with_name(StrBytes::from_static_str("unclean.leader.election.enable"))
        .with_value(Some(StrBytes::from_static_str("true")));
    let resource = AlterConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(StrBytes::from_static_str("orders"))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    cluster.send_admin_request(ApiKey::IncrementalAlterConfigs, &request);
    assert!(cluster.controller.next_wake().is_some_and(|wake| wake.at <= cluster.now));
    cluster.tick();
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(3)));
    assert!(cluster.controller.next_wake().is_some_and(|wake| wake.at > cluster.now));
}
