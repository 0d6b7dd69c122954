//! Tests replicas that have lost records, one rule at a time.

use super::*;
use crate::controller::record::DamagedReplica;
use crate::data_loss::LostLogRange;
use crate::io::{LogReader, LogStore};
use std::collections::BTreeMap;

/// Three batches of one record, and the second of a broker's replica is damaged.
fn world_with_damage(brokers: &[i32], broker: i32) -> World {
    let mut world = World::with_topic(3, brokers);
    for value in ["a", "b", "c"] {
        world.produce(brokers[0], -1, &[value]);
        world.run_until_idle();
    }
    let log = world.replica(broker).log;
    world.store_mut(broker).damaged = Some((log, 1..2));
    world
}

fn stored_loss(world: &World, broker: i32) -> Option<LostLogRange> {
    StoreDataLoss::read(world.store(broker)).partitions.remove(&P0)
}

/// The controller knows of the damage: another replica leads, or the same one if there is no other.
fn apply_controller_decision(world: &mut World, broker: i32, leader: i32, isr: &[i32]) {
    let unreported = world.process(broker).replicas.damages.unreported_losses();
    let end_offset = *unreported.get(&P0).expect("the damage has to be reported to the controller");
    world.change_partition(P0, |state| {
        state.damaged = vec![DamagedReplica { broker: BrokerId(broker), end_offset }];
        state.leader_epoch += i32::from(state.leader == Some(BrokerId(leader)));
        state.leader = Some(BrokerId(leader));
        state.isr = ids(isr);
    });
}

fn has_failed(world: &World, broker: i32) -> bool {
    world.events(broker).any(|event| matches!(event, EventKind::StorageFailed { .. }))
}

#[test]
fn a_damaged_replica_leaves_the_isr_until_it_has_fetched_the_batch_again() {
    let mut world = world_with_damage(&[1, 2, 3], 1);
    assert_eq!(world.fetch_one(1, 0).records.len(), 1, "what comes before it is given");
    assert_eq!(world.fetch_one(1, 1).error, ErrorCode::KafkaStorageError);
    assert_eq!(
        (world.replica(1).log_end, has_failed(&world, 1)),
        (3, false),
        "it keeps what it has, in the ISR as it is"
    );
    assert_eq!(stored_loss(&world, 1).map(|loss| (loss.from, loss.until)), Some((1, Some(2))));
    apply_controller_decision(&mut world, 1, 2, &[2, 3]);
    assert_eq!(world.replica(1).log_end, 1, "it is truncated at the damage");
    world.run_until_idle();
    assert_eq!(
        (world.isr(), stored_loss(&world, 1), world.log(1) == world.log(2)),
        ([1, 2, 3].into(), None, true)
    );
    assert!(world.events(1).any(|event| *event == EventKind::LogRepaired { partition: P0 }));
    assert!(world.process(1).replicas.damages.unreported_losses().is_empty());
}

#[test]
fn a_follower_that_finds_damage_keeps_its_log_until_it_is_out_of_the_isr() {
    let mut world = world_with_damage(&[1, 2, 3], 3);
    world.fetch_one(3, 1);
    world.advance(50);
    assert_eq!(world.replica(3).log_end, 3);
    apply_controller_decision(&mut world, 3, 1, &[1, 2]);
    assert_eq!(world.replica(3).log_end, 1);
    world.run_until_idle();
    assert_eq!((world.replica(3).log_end, world.isr()), (3, [1, 2, 3].into()));
}

#[test]
fn the_only_replica_continues_to_lead_without_the_damaged_range() {
    for (range, readable) in [(1..2, vec![0, 2]), (2..3, vec![0, 1])] {
        let mut world = world_with_damage(&[1], 1);
        let log = world.replica(1).log;
        world.store_mut(1).damaged = Some((log, range.clone()));
        assert_eq!(world.fetch_one(1, range.start).error, ErrorCode::KafkaStorageError);
        apply_controller_decision(&mut world, 1, 1, &[1]);
        let lost = EventKind::LeadsWithLoss {
            partition: P0,
            from: range.start,
            until: Some(range.end),
            is_certain: true,
        };
        assert!(world.events(1).any(|event| *event == lost));
        let left = world.fetch_one(1, 0).records;
        let left = left
            .iter()
            .filter(|batch| batch.header.record_count > 0)
            .map(|batch| batch.header.base_offset);
        assert_eq!((left.collect::<Vec<_>>(), stored_loss(&world, 1)), (readable, None));
        world.produce(1, -1, &["d"]);
        world.run_until_idle();
        assert_eq!(world.replica(1).log_end, 4, "no offset is given twice");
    }
}

#[test]
fn a_partly_unreadable_log_is_marked_and_does_not_stop_the_broker() {
    let mut world = world_with_damage(&[1, 2, 3], 2);
    world.kill(2);
    let store = world.store_mut(2);
    store.are_headers_damaged = true;
    world.start(2);
    assert_eq!(stored_loss(&world, 2).map(|loss| loss.from), Some(1));
    assert_eq!(
        world.process(2).replicas.damages.all_losses().partitions,
        BTreeMap::from([(P0, 1)])
    );
    assert!(!has_failed(&world, 2));
    assert_eq!(
        world.fetch_one(2, 1).error,
        ErrorCode::KafkaStorageError,
        "a reader would skip what is missing"
    );
}

#[test]
fn a_lost_store_marks_each_replica_except_those_of_deleted_topics() {
    let mut world = world_with_damage(&[1, 2, 3], 2);
    world.kill(2);
    let deleted = PartitionId::new(TopicId(uuid::Uuid::from_u128(99)), 0);
    let loss =
        LostLogRange { from: 4, until: None, is_certain: false, reason: "a bad byte".to_owned() };
    let losses = StoreDataLoss {
        everything: Some("no table".to_owned()),
        partitions: [(deleted, loss)].into(),
        values: None,
    };
    let mut store = MemoryStore::new();
    losses.to_ops().into_iter().for_each(|op| store.write(op));
    *world.store_mut(2) = store;
    world.change_partition(P0, |state| {
        state.damaged = vec![DamagedReplica { broker: BrokerId(2), end_offset: -1 }]
    });
    world.start(2);
    let store = world.store(2);
    let losses = StoreDataLoss::read(store);
    assert_eq!(
        (losses.everything, losses.partitions.keys().copied().collect::<Vec<_>>()),
        (None, vec![P0])
    );
    assert_eq!(store.meta_keys("lost/").len(), 1);
}
