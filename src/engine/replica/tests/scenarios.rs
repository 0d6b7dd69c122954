//! Tests leaders, followers, ISR, high watermark and Produce, one rule at a time.

use super::*;
use crate::io::{LogStore, StorageOp};
use crate::observe::{ReplicaRole, TruncationReason};
use crate::replica::checkpoint::HighWatermarkCheckpoint;
use crate::replica::leader;

#[test]
fn a_produce_with_acks_all_waits_until_every_in_sync_replica_has_persisted_it() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.slow_disks.insert(BrokerId(3));
    let token = world.produce(1, -1, &["a", "b"]);
    world.run_until_idle();
    assert_eq!(world.produce_response(token), None, "broker 3 has the records, but not safely");
    assert_eq!(
        (world.replica(3).log_end, world.replica(3).persisted_end, world.replica(1).high_watermark),
        (2, 0, 0)
    );
    world.slow_disks.clear();
    world.run_until_idle();
    let result = world.produce_response(token).expect("a response");
    assert_eq!((result.error_code, result.base_offset), (0, 0));
    assert_eq!(world.replica(1).high_watermark, 2);
    assert_eq!(world.log(1), world.log(3));
}

#[test]
fn the_leaders_own_disk_counts_for_the_high_watermark_too() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.slow_disks.insert(BrokerId(1));
    let token = world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!((world.replica(2).persisted_end, world.replica(3).persisted_end), (1, 1));
    assert_eq!((world.produce_response(token), world.replica(1).high_watermark), (None, 0));
    world.slow_disks.clear();
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
}

#[test]
fn acks_1_waits_for_the_own_disk_only_and_acks_0_for_nothing() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.cut(1, 2);
    world.cut(1, 3);
    let one = world.produce(1, 1, &["a"]);
    let none = world.produce(1, 0, &["b"]);
    assert_eq!(world.produce_response(one), None);
    assert!(world.done_without_response.contains(&none));
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(one)), Some(ErrorCode::None));
    assert_eq!((world.replica(1).log_end, world.replica(1).high_watermark), (2, 0));
}

#[test]
fn followers_learn_the_high_watermark_a_round_later_and_never_beyond_their_own_end() {
    let mut world = World::with_topic(2, &[1, 2]);
    world.set_config("min.insync.replicas", "1");
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!((world.replica(1).high_watermark, world.replica(2).high_watermark), (1, 0));
    world.advance(world.config.replica_fetch_wait_max_ms + 1);
    assert_eq!(world.replica(2).high_watermark, 1);
}

#[test]
fn too_few_in_sync_replicas_refuse_a_write_and_freeze_the_high_watermark() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.set_fenced(2, true);
    world.set_fenced(3, true);
    world.change_partition(P0, |state| state.isr = ids(&[1]));
    world.cut(1, 2);
    world.cut(1, 3);
    world.run_until_idle();
    let all = world.produce(1, -1, &["a"]);
    world.produce(1, -1, &["a"]);
    let one = world.produce(1, 1, &["b"]);
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(all)), Some(ErrorCode::NotEnoughReplicas));
    assert_eq!(error_code(world.produce_response(one)), Some(ErrorCode::None));
    assert_eq!((world.replica(1).persisted_end, world.replica(1).high_watermark), (1, 0));
    let events =
        world.events(1).filter(|kind| matches!(kind, EventKind::NotEnoughReplicas { .. })).count();
    assert_eq!(events, 1, "the retries of a producer cause one event");
    world.set_config("min.insync.replicas", "1");
    assert_eq!(world.replica(1).high_watermark, 1, "the new minimum lets it advance");
}

#[test]
fn a_new_leader_uses_the_min_isr_that_came_with_its_election() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.set_config("min.insync.replicas", "1");
    world.slow_disks.insert(BrokerId(3));
    world.produce(1, 1, &["a"]);
    world.run_until_idle();
    assert_eq!((world.replica(2).persisted_end, world.replica(2).high_watermark), (1, 0));
    world.elect_with_min_isr(2, &[2], "2");
    assert_eq!(world.replica(2).high_watermark, 0, "it has alone what two have to have");
}

#[test]
fn a_deposed_leader_commits_nothing_with_the_new_min_isr() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.set_fenced(2, true);
    world.set_fenced(3, true);
    world.change_partition(P0, |state| state.isr = ids(&[1]));
    world.cut(1, 2);
    world.cut(1, 3);
    world.produce(1, 1, &["a"]);
    world.run_until_idle();
    assert_eq!((world.replica(1).persisted_end, world.replica(1).high_watermark), (1, 0));
    world.elect_with_min_isr(2, &[2], "1");
    assert!(!world.events(1).any(|kind| matches!(kind, EventKind::HighWatermark { .. })));
}

#[test]
fn what_a_producer_sent_behind_a_refused_batch_is_not_out_of_order() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    let numbered = |sequence| {
        let batch = BatchBuilder::new()
            .with_producer(7, 0, sequence)
            .with_keyless_record(100, b"v")
            .build();
        batch.expect("a batch")
    };
    world.produce_batch(1, -1, 30_000, &numbered(0));
    world.run_until_idle();
    world.change_partition(P0, |state| state.isr = ids(&[1]));
    let first = world.produce_batch(1, -1, 30_000, &numbered(1));
    assert_eq!(error_code(world.produce_response(first)), Some(ErrorCode::NotEnoughReplicas));
    world.change_partition(P0, |state| state.isr = ids(&[1, 2, 3]));
    let second = world.produce_batch(1, -1, 30_000, &numbered(2));
    assert_eq!(
        error_code(world.produce_response(second)),
        Some(ErrorCode::NotEnoughReplicas),
        "it would be out of order"
    );
    let again = [
        world.produce_batch(1, -1, 30_000, &numbered(1)),
        world.produce_batch(1, -1, 30_000, &numbered(2)),
    ];
    world.run_until_idle();
    assert_eq!(
        again.map(|token| error_code(world.produce_response(token))),
        [Some(ErrorCode::None); 2]
    );
}

#[test]
fn a_full_disk_refuses_batches_in_order_and_serves_reads() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    let produce = |world: &mut World, sequence| {
        let batch = BatchBuilder::new()
            .with_producer(7, 0, sequence)
            .with_keyless_record(100, b"v")
            .build();
        let token = world.produce_batch(1, -1, 30_000, &batch.expect("a batch"));
        world.run_until_idle();
        error_code(world.produce_response(token))
    };
    assert_eq!(produce(&mut world, 0), Some(ErrorCode::None));
    world.store_mut(1).is_disk_full = true;
    assert_eq!(produce(&mut world, 1), Some(ErrorCode::KafkaStorageError));
    assert_eq!(world.fetch_one(1, 0).records.len(), 1);
    world.store_mut(1).is_disk_full = false;
    assert_eq!(
        produce(&mut world, 2),
        Some(ErrorCode::KafkaStorageError),
        "it would be out of order"
    );
    assert_eq!([1, 2].map(|sequence| produce(&mut world, sequence)), [Some(ErrorCode::None); 2]);
}

#[test]
fn a_new_leader_keeps_what_it_has_beyond_its_high_watermark() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    let token = world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
    assert_eq!(world.replica(2).high_watermark, 0, "it has not received it yet");
    world.kill(1);
    world.elect(2, &[2, 3]);
    assert_eq!((world.replica(2).log_end, world.replica(2).role), (1, ReplicaRole::Leader));
    assert_eq!(
        world.replica(2).high_watermark,
        1,
        "the followers' positions bring it back at once"
    );
    assert!(world.events(3).all(|kind| !matches!(kind, EventKind::Truncated { .. })));
}

#[test]
fn a_follower_truncates_records_that_the_new_leader_lacks() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.advance(300);
    world.cut(1, 2);
    world.cut(1, 3);
    let lost = world.produce(1, -1, &["only on 1", "and not acknowledged"]);
    world.run_until_idle();
    world.fixture.without_metadata.insert(BrokerId(1));
    world.elect(2, &[2, 3]);
    let token = world.produce(2, -1, &["b"]);
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
    world.cut_links.clear();
    world.catch_up_metadata(1);
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(lost)), Some(ErrorCode::NotLeaderOrFollower));
    let cut = EventKind::Truncated {
        partition: P0,
        from: 3,
        to: 1,
        reason: TruncationReason::DivergingEpoch,
    };
    assert!(world.events(1).any(|kind| *kind == cut));
    world.advance(2_000);
    assert_eq!((world.log(1), world.isr().len()), (world.log(2), 3));
}

#[test]
fn a_fast_double_failover_leaves_no_replica_with_another_history() {
    // Two successive leaders wrote a record each at the same offset, and a third replica has
    // neither (KIP-279).
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.set_config("min.insync.replicas", "1");
    for (a, b) in [(1, 2), (1, 3), (2, 3)] {
        world.cut(a, b);
    }
    world.produce(1, 1, &["first leader's"]);
    world.run_until_idle();
    world.elect(2, &[2]);
    world.produce(2, 1, &["second leader's"]);
    world.run_until_idle();
    world.elect(1, &[1]);
    world.cut_links.clear();
    world.advance(3_000);
    assert_eq!((world.log(2), world.log(3)), (world.log(1), world.log(1)));
    assert_eq!(world.isr().len(), 3);
    assert_eq!(world.log(1)[0].header.leader_epoch, 0);
}

#[test]
fn leadership_without_a_single_write_still_leaves_its_epoch_in_the_log() {
    let mut world = World::with_topic(2, &[1, 2]);
    world.set_config("min.insync.replicas", "1");
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    world.elect(2, &[1, 2]);
    let end = world
        .process(2)
        .replicas
        .partitions
        .get(&P0)
        .expect("a replica")
        .log
        .end_offset_for_epoch(1);
    assert_eq!((end.epoch, end.end_offset), (1, 1));
    world.elect(1, &[1, 2]);
    world.produce(1, -1, &["b"]);
    world.advance(500);
    assert_eq!(world.log(1), world.log(2));
}

#[test]
fn a_produce_that_loses_its_leader_gets_the_new_leader_and_its_address() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.slow_disks.insert(BrokerId(3));
    let token = world.produce(1, -1, &["a"]);
    world.run_until_idle();
    world.elect(2, &[1, 2, 3]);
    let Some(Response::Produce(response)) = world.responses.remove(&token) else {
        panic!("a response")
    };
    let result = &response.responses[0].partition_responses[0];
    assert_eq!(ErrorCode::from_code(result.error_code), ErrorCode::NotLeaderOrFollower);
    assert_eq!((result.current_leader.leader_id.0, result.current_leader.leader_epoch), (2, 1));
    assert_eq!(response.node_endpoints[0].host.as_str(), "host-2");
    let token = world.produce(1, -1, &["b"]);
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::NotLeaderOrFollower));
}

#[test]
fn parked_requests_continue_to_wait_when_the_leader_is_reelected() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.slow_disks.insert(BrokerId(3));
    let token = world.produce(1, -1, &["a"]);
    world.run_until_idle();
    world.change_partition(P0, |state| state.leader_epoch += 1);
    world.run_until_idle();
    assert_eq!(world.produce_response(token), None);
    world.slow_disks.clear();
    world.advance(500);
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
}

#[test]
fn a_duplicate_batch_gets_its_first_offset_and_waits_for_replication() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    let producer = |sequence| {
        BatchBuilder::new()
            .with_producer(7, 0, sequence)
            .with_keyless_record(NOW_MS, b"v")
            .build()
            .expect("a batch")
    };
    let first = world.produce_batch(1, -1, 30_000, &producer(0));
    world.run_until_idle();
    assert_eq!(world.produce_response(first).map(|result| result.base_offset), Some(0));
    world.slow_disks.insert(BrokerId(2));
    world.produce_batch(1, -1, 30_000, &producer(1));
    let again = world.produce_batch(1, -1, 30_000, &producer(1));
    let old = world.produce_batch(1, -1, 30_000, &producer(0));
    world.run_until_idle();
    assert_eq!(world.produce_response(again), None);
    assert_eq!(
        world.produce_response(old).map(|result| result.base_offset),
        Some(0),
        "replicated long ago"
    );
    world.slow_disks.clear();
    world.run_until_idle();
    assert_eq!(world.produce_response(again).map(|result| result.base_offset), Some(1));
    assert_eq!(world.replica(1).log_end, 2);
}

#[test]
fn a_produce_that_waits_too_long_times_out_and_a_closed_connection_forgets_it() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.cut(1, 2);
    let token = world.produce_batch(1, -1, 100, &batch(&["a"]));
    world.advance(150);
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::RequestTimedOut));
    let token = world.produce(1, -1, &["b"]);
    let node = world.process_mut(1);
    assert_eq!(node.replicas.parked_request_count(), 1);
    node.replicas.on_connection_closed(ConnectionId(1));
    assert_eq!(node.replicas.parked_request_count(), 0);
    world.cut_links.clear();
    world.advance(3_000);
    assert_eq!(world.produce_response(token), None);
    assert_eq!(world.replica(1).high_watermark, 2);
}

#[test]
fn invalid_produce_requests_are_rejected_with_kafkas_codes() {
    let mut world = World::with_topic(1, &[1]);
    let token = world.produce(1, 7, &["a"]);
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::InvalidRequiredAcks));
    let mut produce_error = |version, topic: TopicProduceData| {
        let request = m::ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(1_000)
            .with_topic_data(vec![topic]);
        let token = world.submit(1, version, Request::Produce(request));
        error_code(world.produce_response(token)).expect("an immediate response")
    };
    let data = |records: Option<bytes::Bytes>| {
        vec![PartitionProduceData::default().with_index(0).with_records(records)]
    };
    let good = batch(&["a"]).to_bytes();
    let by_name = |records| {
        TopicProduceData::default().with_name(topic_name()).with_partition_data(data(records))
    };
    assert_eq!(produce_error(9, by_name(None)), ErrorCode::InvalidRecord);
    assert_eq!(produce_error(9, by_name(Some(good.slice(..30)))), ErrorCode::InvalidRecord);
    assert_eq!(
        produce_error(9, by_name(Some([good.clone(), good.clone()].concat().into()))),
        ErrorCode::InvalidRecord
    );
    let unknown = TopicProduceData::default()
        .with_topic_id(uuid::Uuid::from_u128(9))
        .with_partition_data(data(None));
    assert_eq!(produce_error(13, unknown), ErrorCode::UnknownTopicId);
    let missing = m::TopicName(StrBytes::from_static_str("missing"));
    let topic = TopicProduceData::default().with_name(missing).with_partition_data(data(None));
    assert_eq!(produce_error(9, topic), ErrorCode::UnknownTopicOrPartition);
}

#[test]
fn metadata_from_before_the_registration_makes_no_leader_and_deletes_no_log() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.advance(300);
    let QuorumProcess { broker_epoch, image, .. } = world.process(1).clone();
    world.kill(1);
    world.elect(2, &[2, 3]);
    world.recover(BrokerId(1), broker_epoch + 5_000, image);
    // The image from before the broker's death still names it as the leader, and one without the
    // topic gives it no replica.
    let token = world.produce(1, -1, &["b"]);
    world.process_mut(1).image = Arc::default();
    let delta = MetadataDelta { is_snapshot: true, ..MetadataDelta::default() };
    world.step(BrokerId(1), |replicas, cx, rpc, env| {
        replicas.apply_metadata(cx, rpc, env, &delta);
    });
    assert!(world.has_replica(1));
    assert_eq!(world.replica(1).role, ReplicaRole::Idle);
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::NotLeaderOrFollower));
}

#[test]
fn deleting_a_topic_deletes_its_logs_and_fails_parked_requests() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.slow_disks.insert(BrokerId(2));
    let token = world.produce(1, -1, &["a"]);
    let topic = world.fixture.image.topics.remove(&TOPIC).expect("the topic");
    world.fixture.image.topic_ids.clear();
    world.publish(MetadataDelta {
        removed_topics: [(TOPIC, topic)].into(),
        ..MetadataDelta::default()
    });
    world.slow_disks.clear();
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::NotLeaderOrFollower));
    for broker in 1..=3 {
        assert!(!world.has_replica(broker));
        assert!(
            world
                .store(broker)
                .ops()
                .iter()
                .any(|op| { matches!(op, crate::io::StorageOp::DeleteLog { .. }) })
        );
    }
    world.advance(3_000);
}

/// Its journal may still have the deletion of the old log, which would apply to a new one with that
/// id.
#[test]
fn the_id_of_a_deleted_log_is_not_reused() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    let used_ids = world.process(1).replicas.dirs.last_log_number();
    let topic = world.fixture.image.topics.remove(&TOPIC).expect("the topic");
    world.fixture.image.topic_ids.clear();
    world.publish(MetadataDelta {
        removed_topics: [(TOPIC, topic)].into(),
        ..MetadataDelta::default()
    });
    world.run_until_idle();
    assert!(!world.has_replica(1));
    let after = world.nodes[&BrokerId(1)]
        .harness
        .clone()
        .step(|cx| ReplicaManager::recover(cx, StoreDataLoss::default()));
    assert_eq!(
        (used_ids > 0, after.expect("a readable store").dirs.last_log_number()),
        (true, used_ids)
    );
}

#[test]
fn a_reassignment_moves_the_records_and_deletes_the_old_replica() {
    let mut world = World::with_topic(3, &[1, 2]);
    world.set_config("min.insync.replicas", "1");
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    world.change_partition(P0, |state| state.replicas = ids(&[1, 2, 3]));
    world.advance(500);
    assert_eq!(world.isr(), [1, 2, 3].into());
    world.change_partition(P0, |state| {
        state.replicas = ids(&[3, 2]);
        state.isr = ids(&[3, 2]);
        state.leader = Some(BrokerId(3));
    });
    world.advance(500);
    assert!(!world.has_replica(1));
    let token = world.produce(3, -1, &["b"]);
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
    assert_eq!(world.log(3), world.log(2));
}

#[test]
fn a_reassignment_that_an_isr_change_completes_leaves_the_leader_with_the_new_replicas() {
    let mut world = World::with_topic(3, &[1, 2]);
    world.set_config("min.insync.replicas", "1");
    world.change_partition(P0, |state| {
        state.replicas = ids(&[1, 3, 2]);
        state.adding = ids(&[3]);
        state.removing = ids(&[2]);
    });
    world.advance(500);
    assert_eq!((world.isr(), world.has_replica(2)), ([1, 3].into(), false));
    let node = world.process(1);
    let leader =
        node.replicas.partitions.get(&P0).expect("a replica").as_leader().expect("the leader");
    assert_eq!(leader.followers.keys().copied().collect::<Vec<_>>(), ids(&[3]));
}

#[test]
fn a_fetch_response_of_an_earlier_leader_epoch_is_ignored() {
    let mut world = World::with_topic(2, &[1, 2]);
    world.set_config("min.insync.replicas", "1");
    world.advance(50);
    world.produce(1, 1, &["a"]);
    world.fixture.without_metadata.insert(BrokerId(1));
    world.change_partition(P0, |state| state.leader_epoch += 1);
    assert!(world.deliver_next(), "the response with the record");
    assert_eq!(world.replica(2).log_end, 0);
    world.catch_up_metadata(1);
    world.run_until_idle();
    assert_eq!(world.replica(2).log_end, 1);
}

#[test]
fn a_restarted_broker_recovers_its_checkpointed_high_watermark() {
    let mut world = World::with_topic(1, &[1]);
    world.produce(1, -1, &["a", "b", "c"]);
    world.advance(1_500);
    world.power_loss(1);
    let store = world.store(1);
    assert_eq!(HighWatermarkCheckpoint::recover(store).high_watermarks(), [3]);
    world.start(1);
    assert_eq!(world.replica(1).high_watermark, 3);
}

#[test]
fn recovery_lowers_a_stored_high_watermark_beyond_the_log_end() {
    let mut world = World::with_topic(1, &[1]);
    world.produce(1, -1, &["a", "b", "c"]);
    world.advance(1_500);
    let log = world.replica(1).log;
    world.kill(1);

    // A power loss has kept a truncation, but not the lower high watermark that follows it.
    world.store_mut(1).write(StorageOp::Truncate { log, end_offset: 0 });
    assert_eq!(HighWatermarkCheckpoint::recover(world.store(1)).high_watermarks(), [3]);

    world.start(1);
    assert_eq!(HighWatermarkCheckpoint::recover(world.store(1)).high_watermarks(), [0]);
}

#[test]
fn a_lost_fetch_or_response_costs_less_than_the_lag_time() {
    for lost in [(BrokerId(2), BrokerId(1)), (BrokerId(1), BrokerId(2))] {
        let mut world = World::with_topic(2, &[1, 2]);
        world.set_config("min.insync.replicas", "1");
        world.advance(50);
        world.cut_links.insert(lost);
        world.advance(100);
        world.cut_links.clear();
        let token = world.produce(1, -1, &["a"]);
        world.advance(700);
        assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
        assert_eq!(world.isr().len(), 2);
    }
}

#[test]
fn a_leader_that_restarts_has_no_sessions_and_its_followers_begin_new_ones() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.advance(300);
    world.kill(1);
    world.elect(2, &[2, 3]);
    world.start(1);
    world.advance(1_000);
    world.elect(1, &[1, 2, 3]);
    let token = world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
}

#[test]
fn a_replica_far_behind_begins_where_the_leader_begins() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.cut(1, 3);
    world.produce(1, -1, &["a", "b"]);
    world.produce(1, -1, &["c", "d"]);
    world.advance(3_000);
    assert_eq!(world.isr(), [1, 2].into());
    // Within a batch: all of the batch is fetched, and its first record is hidden.
    world.step(BrokerId(1), |replicas, cx, _, _| replicas.advance_log_start(cx, P0, 3));
    world.cut_links.clear();
    world.advance(3_000);
    assert_eq!((world.replica(3).log_start, world.replica(3).log_end), (3, 4));
    assert_eq!((world.log(3), world.isr().len()), (world.log(1), 3));
}

#[test]
fn a_replica_whose_next_records_were_deleted_resets_its_log() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.advance(1_000);
    world.step(BrokerId(1), |replicas, cx, rpc, env| {
        replicas.advance_log_start(cx, P0, 1);
        replicas.on_wake(cx, rpc, env);
    });
    // The response to broker 3, which only has the log start, is delayed.
    let (late, others): (Vec<_>, Vec<_>) =
        std::mem::take(&mut world.messages).into_iter().partition(|(_, to, _)| *to == BrokerId(3));
    assert_eq!(late.len(), 1);
    world.messages.extend(others);
    world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
    world.produce(1, -1, &["b"]);
    world.run_until_idle();
    world.step(BrokerId(1), |replicas, cx, _, _| replicas.advance_log_start(cx, P0, 2));
    world.run_until_idle();
    assert_eq!((world.replica(1).log_start, world.replica(3).log_end), (2, 1));
    world.messages.extend(late);
    world.advance(3_000);
    assert_eq!(
        (world.replica(3).log_start, world.replica(3).log_end, world.isr().len()),
        (2, 2, 3)
    );
}

#[test]
fn a_replica_ahead_of_its_unclean_leader_truncates_its_log() {
    let mut world = World::with_topic(2, &[1, 2]);
    world.set_config("min.insync.replicas", "1");
    world.cut(1, 2);
    world.change_partition(P0, |state| state.isr = ids(&[1]));
    world.produce(1, -1, &["a", "b", "c"]);
    world.advance(1_500);
    assert_eq!(world.replica(1).high_watermark, 3);
    world.elect(2, &[2]);
    world.cut_links.clear();
    world.advance(2_000);
    assert_eq!((world.replica(1).log_end, world.replica(1).high_watermark), (0, 0));
    let store = world.store(1);
    assert_eq!(
        HighWatermarkCheckpoint::recover(store).high_watermarks(),
        [0],
        "a crash must not bring 3 back"
    );
    world.produce(2, -1, &["x"]);
    world.advance(500);
    assert_eq!((world.log(1), world.isr().len()), (world.log(2), 2));
}

#[test]
fn a_full_store_stops_the_fetchers_until_it_has_capacity() {
    let mut world = World::with_topic(2, &[1, 2]);
    world.store_mut(2).full = true;
    world.set_config("min.insync.replicas", "1");
    world.produce(1, 1, &["a"]);
    world.run_until_idle();
    world.produce(1, 1, &["b"]);
    world.advance(300);
    assert_eq!(world.replica(2).log_end, 1, "the fetch in flight has arrived");
    world.store_mut(2).full = false;
    world.step(BrokerId(2), |replicas, cx, rpc, env| replicas.on_store_writable(cx, rpc, env));
    world.run_until_idle();
    assert_eq!(world.replica(2).log_end, 2);
}

#[test]
fn an_idle_fetch_names_no_partitions() {
    let mut world = World::with_topic(2, &[1, 2]);
    for partition in 1..50 {
        world.create_partition(PartitionId::new(TOPIC, partition), &[1, 2]);
    }
    world.advance(500);
    let mut named = 0;
    for _ in 0..5 {
        world.now = world.now.plus_millis(world.config.replica_fetch_wait_max_ms);
        for id in ids(&[1, 2]) {
            world.step(id, |replicas, cx, rpc, env| replicas.on_wake(cx, rpc, env));
        }
        for (_, _, message) in &world.messages {
            named += match &message.body {
                PeerMessageBody::Request(PeerRequest::ReplicaFetch(fetch)) => {
                    fetch.partitions.len()
                }
                PeerMessageBody::Response(PeerResponse::ReplicaFetch(result)) => {
                    result.partitions.len()
                }
                _ => 0,
            };
        }
        world.run_until_idle();
    }
    assert_eq!(named, 0);
}

#[test]
fn a_new_partition_does_not_wait_for_the_fetch_that_waits() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.advance(50);
    world.create_partition(PartitionId::new(TOPIC, 1), &[1, 2, 3]);
    world.run_until_idle();
    let data =
        PartitionProduceData::default().with_index(1).with_records(Some(batch(&["a"]).to_bytes()));
    let topic = TopicProduceData::default().with_name(topic_name()).with_partition_data(vec![data]);
    let request = m::ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(1_000)
        .with_topic_data(vec![topic]);
    let token = world.submit(1, 9, Request::Produce(request));
    world.run_until_idle();
    assert_eq!(
        error_code(world.produce_response(token)),
        Some(ErrorCode::None),
        "no time has passed"
    );
}

#[test]
fn a_leader_that_applies_its_election_last_uses_earlier_fetch_positions() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.advance(300);
    world.fixture.without_metadata.insert(BrokerId(2));
    world.elect(2, &[1, 2, 3]);
    assert_eq!(world.replica(2).role, ReplicaRole::Follower);
    world.catch_up_metadata(2);
    let token = world.produce(2, -1, &["b"]);
    world.run_until_idle();
    assert_eq!(
        error_code(world.produce_response(token)),
        Some(ErrorCode::None),
        "no time has passed"
    );
}

#[test]
fn many_partitions_are_led_with_one_request_for_their_isr() {
    let mut world = World::with_topic(2, &[1, 2]);
    for partition in 1..20 {
        world.create_partition(PartitionId::new(TOPIC, partition), &[1, 2]);
    }
    world.run_until_idle();
    let all: Vec<PartitionId> =
        (0..20).map(|partition| PartitionId::new(TOPIC, partition)).collect();
    let topic = Arc::make_mut(world.fixture.image.topics.get_mut(&TOPIC).expect("the topic"));
    for state in topic.partitions.values_mut().map(Arc::make_mut) {
        state.isr = ids(&[1]);
        state.partition_epoch += 1;
    }
    world.publish(MetadataDelta {
        partitions: all.into_iter().collect(),
        ..MetadataDelta::default()
    });
    let request_sizes: Vec<usize> = world
        .messages
        .iter()
        .filter_map(|(_, _, message)| match &message.body {
            PeerMessageBody::Request(PeerRequest::AlterPartition(request)) => {
                Some(request.partitions.len())
            }
            _ => None,
        })
        .collect();
    assert_eq!(request_sizes, [20]);
    world.run_until_idle();
    assert_eq!(
        world.process(1).replicas.replicas().filter(|(_, replica)| replica.is_leader()).count(),
        20
    );
}

#[test]
fn a_follower_at_a_gap_that_the_log_ends_in_gets_what_is_written_behind_it() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.cut(1, 3);
    world.cut(2, 3);
    world.produce(1, 1, &["a"]);
    world.produce(1, 1, &["b"]);
    world.run_until_idle();
    world.cut(1, 2);
    world.produce(1, 1, &["c"]);
    world.run_until_idle();
    let log = world.replica(1).log;
    let compacted = StorageOp::Rewrite { log, first_offset: 1, end_offset: 2, batches: Vec::new() };
    world.store_mut(1).write(compacted);
    world.cut_links.retain(|(a, b)| a.0 == 3 || b.0 == 3);
    world.elect(2, &[2]);
    world.advance(500);
    assert_eq!((world.replica(1).log_end, world.log(1).len()), (2, 1), "its log ends in a gap");
    world.elect(1, &[1, 2]);
    world.cut_links.clear();
    world.advance(500);
    world.produce(1, 1, &["d"]);
    world.advance(500);
    assert_eq!((world.log(3), world.isr().len()), (world.log(1), 3));
}

#[test]
fn a_follower_that_kept_up_is_caught_up_at_the_time_of_its_last_fetch() {
    let at = Instant::from_millis;
    let mut progress = leader::FollowerProgress::default();
    progress.update_fetch_state(at(100), 5, 0, 1, 5);
    assert!(
        progress.is_caught_up(5, at(90_000), 1_000),
        "a follower with all records does not lag"
    );
    progress.is_active_in_session = true;
    progress.update_caught_up_time(5, Some(at(2_000)));
    assert!(progress.is_caught_up(6, at(2_900), 1_000));
    assert!(!progress.is_caught_up(6, at(3_100), 1_000));
    progress.update_fetch_state(at(3_000), 6, 0, 1, 9);
    progress.update_fetch_state(at(3_500), 9, 0, 1, 12);
    assert!(
        progress.is_caught_up(12, at(4_000), 1_000),
        "at 3000 it had not all, at 3500 all that there had been at 3000"
    );
    assert!(!progress.is_caught_up(12, at(4_001), 1_000));
}
