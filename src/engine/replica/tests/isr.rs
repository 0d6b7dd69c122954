//! Tests changes of the ISR, and the requests to the controller.

use super::{CONTROLLER, P0, World, batch, error_code, ids};
use crate::controller::image::MetadataDelta;
use crate::observe::EventKind;
use crate::testing::MemoryStore;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;

#[test]
fn a_replica_outside_the_isr_that_keeps_up_is_waited_for_until_its_lag_time_is_over() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.set_config("min.insync.replicas", "1");
    world.fixture.isr_error = Some(ErrorCode::IneligibleReplica);
    world.change_partition(P0, |state| state.isr = ids(&[1]));
    world.slow_disks.extend(ids(&[2, 3]));
    let token = world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(world.produce_response(token), None);
    world.advance(world.config.replica_lag_time_max_ms + 200);
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
}

#[test]
fn an_isr_that_shrinks_below_the_minimum_lets_a_write_wait_until_it_times_out() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.slow_disks.extend(ids(&[2, 3]));
    let token = world.produce_batch(1, -1, 10_000, &batch(&["b"]));
    world.run_until_idle();
    world.change_partition(P0, |state| state.isr = ids(&[1]));
    world.advance(9_000);
    assert_eq!((world.produce_response(token), world.replica(1).high_watermark), (None, 0));
    world.advance(2_000);
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::RequestTimedOut));
}

#[test]
fn a_follower_that_lags_leaves_the_isr_after_the_lag_time_and_comes_back_when_it_has_caught_up() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.cut(1, 3);
    let token = world.produce(1, -1, &["a"]);
    world.advance(world.config.replica_lag_time_max_ms - 200);
    assert_eq!((world.isr().len(), world.produce_response(token)), (3, None));
    world.advance(400);
    assert_eq!(world.isr(), [1, 2].into());
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
    world.cut_links.clear();
    world.advance(2 * world.config.replica_lag_time_max_ms);
    assert_eq!(world.isr(), [1, 2, 3].into());
    assert_eq!(world.log(3), world.log(1));
}

#[test]
fn an_idle_follower_does_not_lag_however_long_nothing_is_written() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.advance(20 * world.config.replica_lag_time_max_ms);
    world.produce(1, -1, &["b"]);
    world.advance(world.config.replica_lag_time_max_ms / 2);
    assert_eq!(world.isr().len(), 3);
    assert!(world.events(1).all(|kind| !matches!(kind, EventKind::IsrChanged { .. })));
}

#[test]
fn a_follower_with_a_slow_disk_leaves_the_isr() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.slow_disks.insert(BrokerId(2));
    world.produce(1, -1, &["a"]);
    world.advance(2 * world.config.replica_lag_time_max_ms);
    assert_eq!(world.isr(), [1, 3].into());
    world.slow_disks.clear();
    world.advance(200);
    assert_eq!(world.isr(), [1, 2, 3].into());
}

#[test]
fn a_proposed_replica_counts_before_the_controllers_response() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
    world.cut_links.insert((BrokerId(1), CONTROLLER));
    world.advance(200);
    assert_eq!(
        (world.replica(1).isr, world.replica(1).maximal_isr),
        (ids(&[1, 2]), ids(&[1, 2, 3]))
    );
    world.slow_disks.insert(BrokerId(3));
    world.produce(1, -1, &["a"]);
    world.advance(2 * world.config.replica_lag_time_max_ms);
    assert_eq!(world.replica(1).high_watermark, 0, "the proposal may have been a yes");
    world.slow_disks.clear();
    world.run_until_idle();
    assert_eq!(world.replica(1).high_watermark, 1);
    world.cut_links.clear();
    world.advance(3 * world.config.peer_request_timeout_ms);
    assert_eq!((world.isr().len(), world.replica(1).isr.len()), (3, 3));
}

#[test]
fn a_decision_whose_response_is_lost_is_applied_from_the_metadata() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
    world.fixture.without_metadata.insert(BrokerId(1));
    world.cut_links.insert((CONTROLLER, BrokerId(1)));
    world.advance(300);
    assert_eq!((world.isr().len(), world.replica(1).isr), (3, ids(&[1, 2])));
    world.cut_links.clear();
    world.advance(3 * world.config.peer_request_timeout_ms);
    assert_eq!(
        world.replica(1).isr,
        ids(&[1, 2]),
        "asking again is refused: the partition epoch is an old one"
    );
    assert_eq!(world.replica(1).maximal_isr.len(), 3);
    world.catch_up_metadata(1);
    world.advance(300);
    assert_eq!(world.replica(1).isr.len(), 3);
}

#[test]
fn a_proposal_with_an_ineligible_replica_is_dropped_and_retried_later() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.fixture.isr_error = Some(ErrorCode::IneligibleReplica);
    world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
    world.run_until_idle();
    assert_eq!(world.replica(1).maximal_isr, ids(&[1, 2]));
    world.fixture.isr_error = None;
    world.advance(2 * world.config.replica_fetch_backoff_ms);
    assert_eq!(world.isr().len(), 3);
}

#[test]
fn a_fenced_replica_does_not_join_until_it_is_unfenced() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.set_fenced(3, true);
    world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
    world.advance(500);
    assert_eq!((world.isr().len(), world.replica(1).maximal_isr.len()), (2, 2));
    world.set_fenced(3, false);
    world.advance(500);
    assert_eq!(world.isr().len(), 3, "its position was sent long ago and still counts");
}

#[test]
fn a_replica_with_a_stale_broker_epoch_is_rejected_and_does_not_join() {
    let mut world = World::with_topic(2, &[1, 2]);
    world.change_partition(P0, |state| state.isr = ids(&[1]));
    world.fixture.without_metadata.insert(BrokerId(2));
    world.cut_links.insert((BrokerId(2), BrokerId(1)));
    world.fixture.image.brokers.get_mut(&BrokerId(2)).expect("registered").broker_epoch += 1_000;
    world.publish(MetadataDelta { brokers: [BrokerId(2)].into(), ..MetadataDelta::default() });
    world.cut_links.clear();
    world.advance(1_000);
    assert_eq!(world.isr(), [1].into());
    assert_eq!(world.replica(1).maximal_isr, ids(&[1]));
    world.produce(1, 1, &["a"]);
    world.advance(1_000);
    assert_eq!(world.replica(2).log_end, 0, "it gets no records until it has its new broker epoch");
}

#[test]
fn a_proposal_is_invalid_after_the_follower_has_restarted() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    world.fixture.isr_error = Some(ErrorCode::NotController);
    world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
    world.run_until_idle();
    assert_eq!(world.replica(1).maximal_isr, ids(&[1, 2, 3]), "3 has all records");
    world.power_loss(3);
    *world.store_mut(3) = MemoryStore::default();
    world.start(3);
    world.slow_disks.insert(BrokerId(3));
    world.fixture.isr_error = None;
    world.advance(3 * world.config.replica_fetch_backoff_ms);
    assert_eq!(world.isr(), [1, 2].into(), "its disk is new and has none of them yet");
    world.slow_disks.clear();
    world.advance(2 * world.config.replica_lag_time_max_ms);
    assert_eq!((world.isr().len(), world.log(3)), (3, world.log(1)));
}

#[test]
fn a_follower_that_was_cut_off_while_the_partition_was_idle_leaves_the_isr_after_the_next_write() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    world.cut(1, 3);
    world.advance(3 * world.config.replica_lag_time_max_ms);
    assert_eq!(world.isr().len(), 3, "it has all records");

    let token = world.produce(1, -1, &["b"]);
    world.advance(world.config.replica_lag_time_max_ms / 2);
    assert_eq!(world.isr(), [1, 2].into());
    assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
}

#[test]
fn an_unfenced_follower_joins_the_isr_only_when_it_fetches() {
    // It is cut off from its leader before it is fenced, or long before it is unfenced.
    for is_cut_first in [true, false] {
        let mut world = World::with_topic(3, &[1, 2, 3]);
        let lag_time_ms = world.config.replica_lag_time_max_ms;
        world.produce(1, -1, &["a"]);
        world.run_until_idle();

        if is_cut_first {
            world.cut(1, 3);
            world.advance(10);
        }
        world.set_fenced(3, true);
        world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
        if !is_cut_first {
            world.advance(lag_time_ms);
            world.cut(1, 3);
            world.advance(2 * lag_time_ms);
        }

        world.set_fenced(3, false);
        world.advance(2 * lag_time_ms);
        assert_eq!(world.isr(), [1, 2].into(), "{is_cut_first}");

        world.cut_links.clear();
        world.advance(2 * lag_time_ms);
        assert_eq!(world.isr(), [1, 2, 3].into(), "{is_cut_first}");
    }
}

#[test]
fn a_follower_that_keeps_fetching_joins_the_isr_as_soon_as_it_is_unfenced() {
    // Without a pause, its next fetch has no position, because the partition is idle.
    for fenced_ms in [0, 5_000] {
        let mut world = World::with_topic(3, &[1, 2, 3]);
        world.advance(10);
        world.set_fenced(3, true);
        world.change_partition(P0, |state| state.isr = ids(&[1, 2]));
        world.advance(fenced_ms);

        world.set_fenced(3, false);
        world.run_until_idle();
        assert_eq!(world.isr().contains(&3), fenced_ms > 0);
        world.advance(world.config.replica_fetch_wait_max_ms);
        assert_eq!(world.isr(), [1, 2, 3].into());
    }
}

#[test]
fn a_follower_joins_the_isr_only_without_records_that_the_leader_cannot_compare() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.isolate(BrokerId(3));
    world.elect(1, &[1, 2]);
    world.produce(1, 1, &["committed"]);
    world.run_until_idle();
    world.elect(3, &[1, 2, 3]);
    world.produce(3, 1, &["never committed"]);
    world.run_until_idle();

    // Both logs end at offset 1, and the leader deletes the record in which they differ.
    world.elect(1, &[1, 2]);
    world.step(BrokerId(1), |replicas, cx, rpc, env| {
        replicas.advance_log_start(cx, P0, 1);
        replicas.on_wake(cx, rpc, env);
    });
    world.run_until_idle();
    assert_eq!((world.replica(1).log_start, world.log(3).len()), (1, 1));

    // Its fetches arrive, but the responses with the log start do not.
    world.cut_links = [(BrokerId(1), BrokerId(3))].into();
    world.advance(30_000);
    assert_eq!((world.isr(), world.log(3).len()), ([1, 2].into(), 1));

    world.heal();
    world.advance(30_000);
    assert_eq!((world.isr(), world.log(3).len()), ([1, 2, 3].into(), 0));
}
