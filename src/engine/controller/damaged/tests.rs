//! The leader after damage, for every order in which brokers return.

use super::*;
use crate::controller::harness::{ControllerHarness, broker_ids, directory_id};
use crate::testing::sweep_size;
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::prng::Prng;
use kafkarium_protocol::api::ApiKey;
use std::collections::BTreeMap;

const ORDERS: [[i32; 3]; 6] = [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]];

fn damage(id: PartitionId, end_offset: i64) -> DamagedReplicas {
    DamagedReplicas { partitions: BTreeMap::from([(id, end_offset)]), everything: false }
}

/// The topic's `min.insync.replicas`, and whether all killed brokers are fenced before the first
/// one returns.
const CASES: [(&str, bool); 4] = [("1", false), ("1", true), ("2", false), ("2", true)];

/// Three brokers that were killed together, and a topic on them whose leader is the first, with its
/// own `min.insync.replicas`.
fn killed_cluster(
    (min_insync_replicas, are_fenced): (&str, bool),
) -> (ControllerHarness, PartitionId) {
    let (mut cluster, id) = cluster(min_insync_replicas);
    if are_fenced {
        cluster.advance_time(cluster.config.broker_session_timeout_ms);
    }
    (cluster, id)
}

/// A topic on three brokers whose leader is the first, with its own `min.insync.replicas`.
fn cluster(min_insync_replicas: &str) -> (ControllerHarness, PartitionId) {
    let mut cluster = ControllerHarness::with_brokers(3);
    let id = cluster.create_topic("orders", &[&[1, 2, 3]]);
    let text = |text: &str| StrBytes::from_string(text.to_owned());
    let config = AlterableConfig::default()
        .with_name(text("min.insync.replicas"))
        .with_value(Some(text(min_insync_replicas)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(text("orders"))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    cluster.send_admin_request(ApiKey::IncrementalAlterConfigs, &request);
    assert_eq!(cluster.partition_state(id).isr, broker_ids(&[1, 2, 3]));
    (cluster, id)
}

/// Brokers that were killed together return one after the other, some with damage.
fn restart_brokers(
    cluster: &mut ControllerHarness,
    id: PartitionId,
    order: &[i32],
    damaged: &[(i32, i64)],
) {
    for broker in order {
        let found = damaged.iter().find(|(damaged, _)| damaged == broker);
        let damage =
            found.map_or_else(DamagedReplicas::default, |(_, end_offset)| damage(id, *end_offset));
        cluster.expire_sessions();
        assert!(
            cluster
                .register_with_damage(*broker, directory_id(*broker), -1, damage)
                .error
                .is_none()
        );
        assert!(!cluster.send_healthy_heartbeat(*broker).is_fenced);
    }
}

#[test]
fn an_intact_replica_leads_in_every_order_of_registration() {
    for case in CASES {
        for order in ORDERS {
            for damaged in 1..=3 {
                let (mut cluster, id) = killed_cluster(case);
                restart_brokers(&mut cluster, id, &order, &[(damaged, 7)]);
                let state = cluster.partition_state(id);
                let leader = state.leader.unwrap_or_else(|| {
                    panic!("{order:?} without {damaged}, {case:?}: nobody leads")
                });
                assert_ne!(leader, BrokerId(damaged), "{order:?}, {case:?}");
                assert!(
                    state.is_replica_damaged(BrokerId(damaged))
                        && !state.isr.contains(&BrokerId(damaged))
                );
                assert_eq!(&cluster.replayed_image(), cluster.image());
            }
        }
    }
}

#[test]
fn with_one_complete_copy_left_that_one_leads_in_every_order() {
    for case in CASES {
        for order in ORDERS {
            for intact in 1..=3 {
                let (mut cluster, id) = killed_cluster(case);
                let damaged: Vec<(i32, i64)> =
                    (1..=3).filter(|broker| *broker != intact).map(|id| (id, 900)).collect();
                restart_brokers(&mut cluster, id, &order, &damaged);
                assert_eq!(
                    cluster.partition_state(id).leader,
                    Some(BrokerId(intact)),
                    "{order:?}, {case:?}"
                );
            }
        }
    }
}

#[test]
fn if_all_replicas_are_damaged_the_longest_leads_and_stays_marked() {
    for (order, are_fenced) in ORDERS.into_iter().flat_map(|order| [(order, false), (order, true)])
    {
        let (mut cluster, id) = killed_cluster(("2", are_fenced));
        restart_brokers(&mut cluster, id, &order, &[(1, 5), (2, 90), (3, -1)]);
        // The order of registration does not matter.
        let state = cluster.partition_state(id).clone();
        assert!(state.leader == Some(BrokerId(2)), "{order:?}: {state:?}");
        assert!(state.is_replica_damaged(BrokerId(2)), "it stays marked as damaged");
        assert_eq!(cluster.request_isr_change(id, &[2, 1]).isr, broker_ids(&[2, 1]));
        assert_eq!(
            cluster.partition_state(id).damaged,
            [DamagedReplica { broker: BrokerId(3), end_offset: -1 }]
        );
    }
}

#[test]
fn the_only_replica_leads_even_without_records() {
    for end_offset in [12, -1] {
        let mut cluster = ControllerHarness::with_brokers(1);
        let id = cluster.create_topic("orders", &[&[1]]);
        restart_brokers(&mut cluster, id, &[1], &[(1, end_offset)]);
        let state = cluster.partition_state(id);
        assert_eq!(
            (state.leader, state.is_replica_damaged(BrokerId(1))),
            (Some(BrokerId(1)), true)
        );
    }
}

#[test]
fn a_damaged_replica_leaves_the_isr_and_restarts_in_a_new_leader_epoch() {
    let (mut cluster, id) = cluster("2");
    cluster.report_damage(3, BTreeMap::from([(id, 40)]));
    let state = cluster.partition_state(id).clone();
    assert_eq!(
        (state.leader, state.leader_epoch, &state.isr),
        (Some(BrokerId(1)), 1, &broker_ids(&[1, 2]))
    );
    let end = cluster.end_offset();
    cluster.report_damage(3, BTreeMap::from([(id, 40)]));
    assert_eq!(cluster.end_offset(), end, "a repeated report changes nothing");
    cluster.request_isr_change(id, &[1, 2, 3]);
    assert!(cluster.partition_state(id).damaged.is_empty());
    cluster.report_damage(1, BTreeMap::from([(id, 40)]));
    assert_eq!(cluster.partition_state(id).leader, Some(BrokerId(2)), "another leads");
}

#[test]
fn after_a_clean_stop_only_damaged_replicas_leave_the_elr() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let damaged = cluster.create_topic("orders", &[&[3, 2, 1]]);
    let intact = cluster.create_topic("payments", &[&[3, 2, 1]]);
    let epoch = cluster.broker_epoch_of(3);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    assert_eq!(cluster.partition_state(intact).elr, broker_ids(&[2, 3]));
    cluster.register_with_damage(3, directory_id(3), epoch, damage(damaged, 4));
    assert!(!cluster.send_healthy_heartbeat(3).is_fenced);
    assert_eq!(cluster.partition_state(intact).leader, Some(BrokerId(3)));
    assert_eq!(
        (cluster.partition_state(damaged).leader, &cluster.partition_state(damaged).elr),
        (None, &broker_ids(&[2]))
    );
}

#[test]
fn a_replica_that_left_a_working_isr_is_not_complete() {
    let (mut cluster, id) = cluster("1");
    cluster.expire_broker_session(1);
    cluster.start_broker(1, -1);
    cluster.expire_broker_session(1);
    cluster.expire_broker_session(3);
    assert_eq!(
        (cluster.partition_state(id).isr.clone(), cluster.partition_state(id).last_in_sync.clone()),
        (broker_ids(&[2]), vec![])
    );
    cluster.report_damage(2, BTreeMap::from([(id, 40)]));
    let state = cluster.partition_state(id);
    assert_eq!(
        (state.leader, state.is_replica_damaged(BrokerId(2))),
        (Some(BrokerId(2)), true),
        "the others lack all since"
    );
}

#[test]
fn an_election_does_not_wait_for_an_unregistered_broker() {
    let (mut cluster, id) = killed_cluster(("2", true));
    restart_brokers(&mut cluster, id, &[1, 3], &[(1, 5), (3, 7)]);
    assert_eq!(cluster.partition_state(id).leader, None, "2 has everything");
    let request =
        kafka_protocol::messages::UnregisterBrokerRequest::default().with_broker_id(2.into());
    cluster.send_admin_request(ApiKey::UnregisterBroker, &request);
    assert_eq!(cluster.partition_state(id).leader, Some(BrokerId(3)));
}

#[test]
fn topics_that_the_metadata_has_lost_are_restored_from_their_logs() {
    let mut cluster = ControllerHarness::with_brokers(1);
    cluster.create_topic("orders", &[&[1]]);
    let id = |topic| PartitionId::new(TopicId(uuid::Uuid::from_u128(topic)), 0);
    let found = |topic, name: &str| OrphanLog {
        partition: id(topic),
        topic: name.to_owned(),
        leader_epoch: 6,
    };
    let logs = [found(70, "payments"), found(71, "orders"), found(72, "payments")];
    cluster.recreate_orphan_topics(1, &logs);
    let state = cluster.partition_state(id(70));
    assert_eq!((state.leader, state.leader_epoch), (None, 7));
    assert!(cluster.image().partition(id(71)).is_none(), "its name is taken");
    assert!(cluster.image().partition(id(72)).is_none(), "one topic has a name");
    let epoch = cluster.broker_epoch_of(1);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    cluster.start_broker(1, epoch);
    assert_eq!(cluster.partition_state(id(70)).leader, Some(BrokerId(1)));
}

#[test]
fn a_restored_topic_has_no_gaps_between_its_partitions() {
    let mut cluster = ControllerHarness::with_brokers(1);
    let topic = TopicId(uuid::Uuid::from_u128(70));
    let logs = [0, 2].map(|number| OrphanLog {
        partition: PartitionId::new(topic, number),
        topic: "payments".to_owned(),
        leader_epoch: 6,
    });
    cluster.recreate_orphan_topics(1, &logs);
    let partitions = &cluster.image().topics[&topic].partitions;
    let epochs: Vec<(i32, i32)> =
        partitions.iter().map(|(number, state)| (*number, state.leader_epoch)).collect();
    assert_eq!(epochs, [(0, 7), (1, 0), (2, 7)]);
}

/// Runs a cluster until all brokers are killed. Returns what happened, for messages.
fn run_random_history(
    cluster: &mut ControllerHarness,
    id: PartitionId,
    rng: &mut Prng,
) -> Vec<String> {
    let mut history = Vec::new();
    for _ in 0..rng.next_between(0, 6) {
        let broker = i32::try_from(rng.next_between(1, 3)).expect("one of three");
        let is_fenced = cluster.image().brokers[&BrokerId(broker)].fenced;
        match (rng.next_between(0, 3), cluster.partition_state(id).leader) {
            (0, _) if !is_fenced => {
                cluster.expire_broker_session(broker);
                history.push(format!("lose {broker}"));
            }
            (1, _) if is_fenced => {
                let epoch = if rng.chance(1, 2) { cluster.broker_epoch_of(broker) } else { -1 };
                cluster.start_broker(broker, epoch);
                history.push(format!("start {broker} {epoch}"));
            }
            (2 | 3, Some(leader)) => {
                let alive = |id: &i32| !cluster.image().brokers[&BrokerId(*id)].fenced;
                let isr: Vec<i32> = (1..=3)
                    .filter(|id| *id == leader.0 || (alive(id) && rng.chance(1, 2)))
                    .collect();
                cluster.request_isr_change(id, &isr);
                history.push(format!("isr {isr:?}"));
            }
            _ => {}
        }
    }
    history.push(format!("{:?}", cluster.partition_state(id)));
    history
}

#[test]
#[ignore = "slow"]
fn there_is_a_leader_after_all_restart_with_any_damage_on_one_broker() {
    for seed in 0..u64::from(sweep_size(4_000)) {
        let mut rng = Prng::new(seed);
        let case = CASES[usize::try_from(seed).expect("small") % CASES.len()];
        let (mut cluster, id) = cluster(case.0);
        let mut history = run_random_history(&mut cluster, id, &mut rng);
        if case.1 {
            cluster.advance_time(cluster.config.broker_session_timeout_ms);
        }
        let order = ORDERS[usize::try_from(rng.next_between(0, 5)).expect("small")];
        let damaged = (
            i32::try_from(rng.next_between(1, 3)).expect("small"),
            if rng.chance(1, 2) { -1 } else { 7 },
        );
        history.push(format!(
            "{case:?}: all killed, back in the order {order:?}, damaged: {damaged:?}"
        ));
        restart_brokers(&mut cluster, id, &order, &[damaged]);
        let state = cluster.partition_state(id);
        assert!(state.leader.is_some(), "seed {seed}: {history:#?}\n{state:?}");
    }
}
