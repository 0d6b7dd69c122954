//! The life cycle of brokers.

use crate::controller::BrokerToControllerRequest;
use crate::controller::brokers::check_broker_epoch;
use crate::controller::harness::{ControllerHarness, broker_ids, directory_id};
use crate::controller::image::MetadataImage;
use crate::controller::record::MetadataRecord;
use crate::observe::{EventKind, PartitionElectionReason};
use kafka_protocol::messages::UnregisterBrokerRequest;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use kafkarium_protocol::peer::{
    BrokerHeartbeatRequest, DamagedReplicas, PeerResponse, RegisterBrokerRequest,
};
use std::assert_matches;
use std::collections::BTreeMap;
use uuid::Uuid;

#[test]
fn a_registration_is_fenced_and_its_epoch_is_its_records_offset() {
    let mut cluster = ControllerHarness::new(3);
    let response = cluster.register_broker(1, -1);
    assert_eq!(response.broker_epoch, cluster.end_offset() - 1);
    assert_matches!(cluster.log.last(), Some(MetadataRecord::RegisterBroker { .. }));
    assert!(cluster.image().brokers[&BrokerId(1)].fenced);
}

#[test]
fn a_broker_is_unfenced_once_it_has_applied_its_own_registration() {
    let mut cluster = ControllerHarness::new(3);
    let epoch = cluster.register_broker(1, -1).broker_epoch;
    let early = cluster.send_heartbeat(1, epoch - 1, false, false);
    assert!(early.is_fenced && !early.is_caught_up);
    assert!(cluster.last_decision.records.is_empty() && cluster.last_decision.responds_at_once);
    let caught_up = cluster.send_heartbeat(1, epoch, false, false);
    assert!(!caught_up.is_fenced && caught_up.is_caught_up);
    assert!(
        !cluster.last_decision.responds_at_once,
        "being unfenced is promised only when it is committed"
    );
    assert!(
        cluster.last_decision.events.contains(&EventKind::BrokerUnfenced { broker: BrokerId(1) })
    );
}

#[test]
fn a_broker_that_wants_to_stay_fenced_stays_so() {
    let mut cluster = ControllerHarness::new(3);
    cluster.register_broker(1, -1);
    let applied = cluster.end_offset();
    assert!(cluster.send_heartbeat(1, applied, true, false).is_fenced);
}

#[test]
fn a_repeated_registration_of_the_same_incarnation_changes_nothing() {
    let mut cluster = ControllerHarness::new(3);
    let request = RegisterBrokerRequest {
        broker: BrokerId(1),
        incarnation: Uuid::from_u128(77),
        directory: directory_id(1),
        host: "localhost".to_owned(),
        port: 9_092,
        rack: None,
        previous_broker_epoch: -1,
        is_controller: true,
        damage: DamagedReplicas::default(),
    };
    let first = cluster.send_broker_request(&BrokerToControllerRequest::Register(request.clone()));
    let end = cluster.end_offset();
    assert_eq!(cluster.send_broker_request(&BrokerToControllerRequest::Register(request)), first);
    assert_eq!(cluster.end_offset(), end);
}

#[test]
fn another_incarnation_is_a_duplicate_until_the_session_expires() {
    let mut cluster = ControllerHarness::with_brokers(1);
    assert_eq!(cluster.register_broker(1, -1).error, ErrorCode::DuplicateBrokerRegistration);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    assert_eq!(cluster.register_broker(1, -1).error, ErrorCode::None);
}

#[test]
fn restarted_brokers_are_fenced_together_before_their_sessions_expire() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    let epochs = [1, 2, 3].map(|id| cluster.broker_epoch_of(id));
    assert_eq!(cluster.register_broker(1, epochs[0]).error, ErrorCode::DuplicateBrokerRegistration);
    cluster.advance_time(10);
    assert_eq!(cluster.register_broker(2, epochs[1]).error, ErrorCode::DuplicateBrokerRegistration);
    let other_disk = DirectoryId(Uuid::from_u128(99));
    assert_eq!(
        cluster.register_with_directory(3, other_disk, -1).error,
        ErrorCode::DuplicateBrokerRegistration
    );
    let before = cluster.partition_state(partition).partition_epoch;
    cluster.advance_time(40);
    let is_fenced = [1, 2, 3].map(|id| cluster.image().brokers[&BrokerId(id)].fenced);
    assert_eq!(is_fenced, [true, true, false], "another disk proves nothing");
    let state = cluster.partition_state(partition);
    assert_eq!(
        (&state.isr, state.partition_epoch),
        (&broker_ids(&[3]), before + 1),
        "one change for both"
    );
    assert_eq!(cluster.register_broker(1, epochs[0]).error, ErrorCode::None);
}

#[test]
fn if_all_brokers_restart_they_are_fenced_at_once_with_one_change_per_partition() {
    for was_clean in [true, false] {
        let mut cluster = ControllerHarness::with_brokers(3);
        let partition = cluster.create_topic("orders", &[&[2, 1, 3]]);
        let epochs = [1, 2, 3].map(|id| if was_clean { cluster.broker_epoch_of(id) } else { -1 });
        for id in [1, 2, 3] {
            assert!(!cluster.image().brokers[&BrokerId(id)].fenced);
            assert_eq!(
                cluster.register_broker(id, epochs[id as usize - 1]).error,
                ErrorCode::DuplicateBrokerRegistration
            );
        }
        assert!(
            cluster.image().brokers.values().all(|broker| broker.fenced),
            "it waits for no other broker"
        );
        let state = cluster.partition_state(partition).clone();
        let eligible = if was_clean { broker_ids(&[1, 2]) } else { Vec::new() };
        assert_eq!(
            (state.leader, &state.isr, &state.elr, state.partition_epoch),
            (None, &Vec::new(), &eligible, 1)
        );
        for id in [1, 2, 3] {
            assert_eq!(cluster.register_broker(id, epochs[id as usize - 1]).error, ErrorCode::None);
        }
        assert_eq!(cluster.partition_state(partition), &state);
        assert!(!cluster.send_healthy_heartbeat(2).is_fenced);
        assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(2)), "it led last");
    }
}

#[test]
fn changes_of_many_partitions_are_spread_over_steps() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let replicas: Vec<&[i32]> = vec![&[1, 2, 3]; 10];
    let partition = cluster.create_topic("orders", &replicas);
    cluster.config.partitions_per_step = 3;
    let has_1 = |cluster: &ControllerHarness| {
        let image = cluster.image();
        image.partitions().filter(|(_, _, state)| state.isr.contains(&BrokerId(1))).count()
    };
    let epoch = cluster.broker_epoch_of(1);
    cluster.expire_broker_session(1);
    assert_eq!((cluster.last_decision.records.len(), has_1(&cluster)), (3, 7));
    assert!(!cluster.image().brokers[&BrokerId(1)].fenced, "it is in ISRs still");
    assert!(cluster.send_healthy_heartbeat(1).is_fenced, "the response says that it is fenced");
    assert_eq!(cluster.register_broker(1, epoch).error, ErrorCode::OperationNotAttempted);
    assert_eq!(
        cluster.request_isr_change(partition, &[1, 2, 3]).error,
        ErrorCode::IneligibleReplica
    );
    for _ in 0..3 {
        let wake = cluster.controller.next_wake().expect("there is more to decide");
        cluster.now = wake.at;
        cluster.tick();
        assert!(cluster.last_decision.records.len() <= 3);
    }
    assert_eq!(has_1(&cluster), 0);
    assert!(cluster.image().brokers[&BrokerId(1)].fenced);
    assert_eq!(cluster.register_broker(1, epoch).error, ErrorCode::None);
    assert_eq!(&cluster.replayed_image(), cluster.image());
}

#[test]
fn a_new_controller_finishes_the_sweep_of_the_previous_one() {
    let mut cluster = ControllerHarness::with_brokers(1);
    let partition = cluster.create_topic("orders", &[&[1], &[1], &[1]]);
    cluster.config.partitions_per_step = 1;
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    assert_eq!(cluster.partition_state(partition).leader, None);
    assert!(!cluster.image().brokers[&BrokerId(1)].fenced, "there was more to decide");
    cluster.replace_controller();
    assert!(!cluster.send_healthy_heartbeat(1).is_fenced, "it was there all the time");
    for _ in 0..3 {
        cluster.advance_time(1);
    }
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(1)));
}

#[test]
fn a_log_directory_belongs_to_one_broker() {
    let mut cluster = ControllerHarness::with_brokers(1);
    assert_eq!(
        cluster.register_with_directory(2, directory_id(1), -1).error,
        ErrorCode::InvalidRegistration
    );
}

#[test]
fn a_silent_broker_is_fenced_after_its_session_and_its_partitions_move() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.expire_broker_session(1);
    let state = cluster.partition_state(partition);
    assert_eq!((state.leader, &state.isr), (Some(BrokerId(2)), &broker_ids(&[2, 3])));
    assert_eq!((state.leader_epoch, state.partition_epoch), (1, 1));
    assert!(cluster.image().brokers[&BrokerId(1)].fenced);
    let wake = cluster.controller.next_wake().expect("others can time out");
    assert!(wake.at > cluster.now);
}

#[test]
fn brokers_that_time_out_together_leave_one_after_the_other() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    let state = cluster.partition_state(partition);
    assert_eq!((state.leader, state.isr.len()), (None, 0));
    assert_eq!(state.elr, broker_ids(&[1, 2]), "3 left an ISR that was still large enough");
    assert_eq!(
        state.last_known_elr,
        broker_ids(&[1]),
        "the last leader has at least the records of the others"
    );
    assert_eq!(&cluster.replayed_image(), cluster.image());
}

#[test]
fn a_broker_stays_in_the_elr_after_a_clean_restart() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    let epoch = cluster.broker_epoch_of(2);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    cluster.start_broker(2, epoch);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (state.leader, &state.isr, &state.elr),
        (Some(BrokerId(2)), &broker_ids(&[2]), &broker_ids(&[1]))
    );
    let elected = cluster.last_decision.events.iter().any(|event| {
        matches!(
            event,
            EventKind::LeaderElected { reason: PartitionElectionReason::EligibleLeaderReplica, .. }
        )
    });
    assert!(elected);
}

#[test]
fn a_broker_leaves_isr_and_elr_after_an_unclean_restart() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    cluster.start_broker(2, -1);
    assert_eq!(cluster.partition_state(partition).elr, broker_ids(&[1]));
    assert_eq!(
        cluster.partition_state(partition).leader,
        None,
        "it may lack what was acknowledged"
    );
}

#[test]
fn with_every_replica_unclean_the_last_known_leader_is_elected() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    cluster.start_broker(3, -1);
    cluster.start_broker(2, -1);
    assert_eq!(cluster.partition_state(partition).leader, None);
    cluster.start_broker(1, -1);
    let state = cluster.partition_state(partition);
    assert_eq!(
        (state.leader, &state.isr, state.is_recovering),
        (Some(BrokerId(1)), &broker_ids(&[1]), true)
    );
}

#[test]
fn a_last_known_leader_with_a_new_disk_is_not_elected() {
    let mut cluster = ControllerHarness::with_brokers(1);
    let partition = cluster.create_topic("orders", &[&[1]]);
    let epoch = cluster.broker_epoch_of(1);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    assert_eq!(cluster.partition_state(partition).elr, broker_ids(&[1]));
    let other_disk = DirectoryId(Uuid::from_u128(99));
    assert_eq!(cluster.register_with_directory(1, other_disk, epoch).error, ErrorCode::None);
    assert!(!cluster.send_healthy_heartbeat(1).is_fenced);
    let state = cluster.partition_state(partition);
    assert_eq!((state.leader, &state.elr, &state.last_known_elr), (None, &vec![], &vec![]));
}

/// Starts a broker with an empty disk.
fn start_with_new_disk(cluster: &mut ControllerHarness, id: i32) {
    let disk = directory_id(100 + id);
    assert_eq!(cluster.register_with_directory(id, disk, -1).error, ErrorCode::None);
    assert!(!cluster.send_healthy_heartbeat(id).is_fenced);
}

fn unregister(cluster: &mut ControllerHarness, id: i32) {
    let request = UnregisterBrokerRequest::default().with_broker_id(id.into());
    cluster.send_admin_request(ApiKey::UnregisterBroker, &request);
    assert!(!cluster.image().brokers.contains_key(&BrokerId(id)));
}

#[test]
fn a_replica_that_restarts_and_then_gets_a_new_disk_is_not_elected() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    cluster.start_broker(3, -1);
    cluster.start_broker(2, -1);
    cluster.expire_broker_session(2);
    assert_eq!(cluster.partition_state(partition).last_in_sync, broker_ids(&[3, 2]));

    start_with_new_disk(&mut cluster, 2);
    start_with_new_disk(&mut cluster, 1);
    assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(3)));
}

#[test]
fn an_unregistered_last_leader_is_elected_only_with_the_same_disk() {
    for (has_new_disk, leader) in [(false, 1), (true, 2)] {
        let mut cluster = ControllerHarness::with_brokers(2);
        let partition = cluster.create_topic("orders", &[&[1, 2]]);
        cluster.advance_time(cluster.config.broker_session_timeout_ms);
        unregister(&mut cluster, 1);
        cluster.start_broker(2, -1);
        assert_eq!(cluster.partition_state(partition).leader, None);

        let snapshot = cluster.image().to_snapshot_bytes();
        let restored = MetadataImage::from_snapshot_bytes(&snapshot).expect("just written");
        assert_eq!(&restored, cluster.image());
        cluster.replace_controller();

        if has_new_disk {
            start_with_new_disk(&mut cluster, 1);
        } else {
            cluster.start_broker(1, -1);
        }
        assert_eq!(cluster.partition_state(partition).leader, Some(BrokerId(leader)));
        assert!(cluster.image().unregistered_directories.is_empty());
    }
}

#[test]
fn only_the_directories_of_unregistered_brokers_with_replicas_are_remembered() {
    let mut cluster = ControllerHarness::with_brokers(4);
    cluster.create_topic("orders", &[&[1, 2]]);
    let snapshot = cluster.image().to_snapshot_bytes();
    let text = String::from_utf8_lossy(&snapshot);
    assert!(!text.contains("unregistered"), "it is a snapshot as earlier versions wrote it");
    assert!(MetadataImage::from_snapshot_bytes(&snapshot).is_ok());

    for id in [2, 3, 4] {
        unregister(&mut cluster, id);
    }
    let remembered = Vec::from_iter(cluster.image().unregistered_directories.clone());
    assert_eq!(remembered, [(BrokerId(2), directory_id(2))]);
}

#[test]
fn requests_under_an_old_broker_epoch_are_stale() {
    let mut cluster = ControllerHarness::with_brokers(2);
    let old = cluster.broker_epoch_of(1);
    cluster.expire_broker_session(1);
    cluster.start_broker(1, old);
    let request = BrokerHeartbeatRequest {
        broker: BrokerId(1),
        broker_epoch: old,
        current_metadata_offset: cluster.end_offset(),
        want_fence: false,
        want_shut_down: false,
        damaged: BTreeMap::new(),
    };
    let PeerResponse::BrokerHeartbeat(response) =
        cluster.send_broker_request(&BrokerToControllerRequest::Heartbeat(request))
    else {
        panic!("a heartbeat is answered");
    };
    assert_eq!(response.error, ErrorCode::StaleBrokerEpoch);
    let unknown = check_broker_epoch(cluster.image(), BrokerId(9), 1);
    assert_eq!(unknown.err(), Some(ErrorCode::StaleBrokerEpoch));
}

#[test]
fn controlled_shutdown_ends_when_the_other_brokers_have_applied_the_handover() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    let before = cluster.end_offset() - 1;
    let first = cluster.send_heartbeat(1, before, false, true);
    assert!(!first.should_shut_down && !first.is_fenced);
    let state = cluster.partition_state(partition);
    assert_eq!((state.leader, &state.isr), (Some(BrokerId(2)), &broker_ids(&[2, 3])));
    assert!(cluster.image().brokers[&BrokerId(1)].in_controlled_shutdown);
    let must_pass = cluster.end_offset() - 1;
    assert!(
        !cluster.send_heartbeat(1, before, false, true).should_shut_down,
        "no broker has applied it yet"
    );
    cluster.send_heartbeat(2, must_pass, false, false);
    assert!(!cluster.send_heartbeat(1, before, false, true).should_shut_down, "3 has not");
    cluster.send_heartbeat(3, must_pass, false, false);
    let done = cluster.send_heartbeat(1, before, false, true);
    assert!(done.should_shut_down && done.is_fenced);
    assert!(cluster.image().brokers[&BrokerId(1)].fenced);
    // A repeated request gets the same response, without a record.
    let end = cluster.end_offset();
    assert!(cluster.send_heartbeat(1, before, false, true).should_shut_down);
    assert_eq!(cluster.end_offset(), end);
}

#[test]
fn a_broker_that_leads_nothing_may_stop_at_once() {
    let mut cluster = ControllerHarness::with_brokers(2);
    let applied = cluster.end_offset() - 1;
    assert!(cluster.send_heartbeat(2, applied, false, true).should_shut_down);
}

#[test]
fn the_last_broker_of_all_can_stop_too() {
    let mut cluster = ControllerHarness::with_brokers(1);
    let partition = cluster.create_topic("orders", &[&[1]]);
    let applied = cluster.end_offset() - 1;
    cluster.send_heartbeat(1, applied, false, true);
    assert!(cluster.send_heartbeat(1, applied, false, true).should_shut_down);
    let epoch = cluster.broker_epoch_of(1);
    cluster.start_broker(1, epoch);
    assert_eq!(
        cluster.partition_state(partition).leader,
        Some(BrokerId(1)),
        "it stopped cleanly and is eligible"
    );
}

#[test]
fn an_unregistered_broker_leaves_every_isr_and_elr() {
    let mut cluster = ControllerHarness::with_brokers(3);
    let partition = cluster.create_topic("orders", &[&[1, 2, 3]]);
    let unregister = |id| {
        let id = kafka_protocol::messages::BrokerId(id);
        UnregisterBrokerRequest::default().with_broker_id(id)
    };
    let Response::UnregisterBroker(response) =
        cluster.send_admin_request(ApiKey::UnregisterBroker, &unregister(1))
    else {
        panic!("UnregisterBroker is answered");
    };
    assert_eq!(response.error_code, 0);
    assert_eq!(cluster.partition_state(partition).isr, broker_ids(&[2, 3]));
    assert!(!cluster.image().brokers.contains_key(&BrokerId(1)));
    let Response::UnregisterBroker(response) =
        cluster.send_admin_request(ApiKey::UnregisterBroker, &unregister(1))
    else {
        panic!("UnregisterBroker is answered");
    };
    assert_eq!(response.error_code, ErrorCode::BrokerIdNotRegistered.code());
    assert_eq!(&cluster.replayed_image(), cluster.image());
}

#[test]
fn blocks_of_producer_ids_do_not_overlap_and_need_a_current_broker() {
    use kafkarium_protocol::peer::AllocateProducerIdsRequest;
    let mut cluster = ControllerHarness::with_brokers(1);
    let epoch = cluster.broker_epoch_of(1);
    let mut allocate = |broker_epoch| {
        let request = AllocateProducerIdsRequest { broker: BrokerId(1), broker_epoch };
        match cluster.send_broker_request(&BrokerToControllerRequest::AllocateProducerIds(request))
        {
            PeerResponse::AllocateProducerIds(response) => response,
            other => panic!("AllocateProducerIds is answered, not {other:?}"),
        }
    };
    assert_eq!(allocate(-5).error, ErrorCode::StaleBrokerEpoch);
    let first = allocate(epoch);
    let second = allocate(epoch);
    assert_eq!((first.first, first.length), (0, 1_000));
    assert_eq!(second.first, 1_000);
}
