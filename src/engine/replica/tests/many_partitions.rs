//! Tests many partitions: idle ones cost nothing, and busy ones are handled in parts.

use super::*;

/// Three brokers with this many partitions, three replicas each, all in sync and idle.
fn idle_world(partitions: i32) -> World {
    let mut world = World::new(3);
    let replicas = |partition: i32| {
        let first = partition % 3;
        ids(&[first + 1, (first + 1) % 3 + 1, (first + 2) % 3 + 1])
    };
    let all = (0..partitions).map(|partition| {
        (partition, Arc::new(PartitionState::new(replicas(partition), replicas(partition))))
    });
    let topic = TopicImage { name: TOPIC_NAME.to_owned(), id: TOPIC, partitions: all.collect() };
    world.fixture.image.topics.insert(TOPIC, Arc::new(topic));
    world.fixture.image.topic_ids.insert(TOPIC_NAME.to_owned(), TOPIC);
    let partitions =
        (0..partitions).map(|partition| PartitionId { topic: TOPIC, partition }).collect();
    world.publish(MetadataDelta { partitions, ..MetadataDelta::default() });
    world.advance(120_000);
    world
}

/// How many replicas the brokers have accessed since the last call.
fn access_count(world: &World) -> usize {
    world.nodes.keys().map(|id| world.process(*id).replicas.take_access_count()).sum()
}

#[test]
fn idle_partitions_add_no_cost_to_a_write_or_to_timers() {
    let cost = |partitions| {
        let mut world = idle_world(partitions);
        access_count(&world);
        let token = world.produce(1, -1, &["a"]);
        world.run_until_idle();
        assert_eq!(error_code(world.produce_response(token)), Some(ErrorCode::None));
        let per_record = access_count(&world);
        world.advance(60_000);
        (per_record, access_count(&world))
    };
    let few = cost(3);
    assert!(few.0 > 0 && few.1 > 0, "{few:?}");
    assert_eq!(cost(600), few);
}

#[test]
fn a_step_applies_only_a_portion_of_the_metadata_changes() {
    let mut world = World::new(3);
    world.config.partitions_per_step = 10;
    world.fixture.image = idle_world(100).fixture.image;
    let partitions = (0..100).map(|partition| PartitionId { topic: TOPIC, partition }).collect();
    let before = world.process(1).replicas.applied_metadata_end(&world.fixture.image);
    world.publish(MetadataDelta { partitions, ..MetadataDelta::default() });
    let node = world.process(1);
    assert_eq!(node.replicas.replicas().count(), 3);
    assert_eq!(
        node.replicas.applied_metadata_end(&node.image),
        before,
        "it has not applied all of it"
    );
    world.advance(5_000);
    let node = world.process(1);
    assert_eq!(node.replicas.replicas().count(), 100);
    assert_eq!(node.replicas.applied_metadata_end(&node.image), node.image.end_offset);
    let follows = |id: &BrokerId| {
        world.process(*id).replicas.replicas().filter(|(_, replica)| !replica.is_leader()).count()
    };
    assert_eq!(world.nodes.keys().map(follows).sum::<usize>(), 200);
    let token = world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(
        error_code(world.produce_response(token)),
        Some(ErrorCode::None),
        "positions were sent in portions too"
    );
}

#[test]
fn after_a_clean_shutdown_recovery_scans_no_records() {
    let mut world = idle_world(6);
    for _ in 0..50 {
        world.produce(1, -1, &["a"]);
        world.run_until_idle();
    }
    let headers_read = |mut world: World| {
        world.kill(1);
        world.store(1).headers_read.take();
        world.start(1);
        assert_eq!((world.replica(1).log_end, world.replica(1).high_watermark), (50, 50));
        world.store(1).headers_read.get()
    };
    world.advance(2_000);
    assert!(headers_read(world.clone()) >= 50, "killed before it was written down");
    world.step(BrokerId(1), |replicas, cx, _, _| replicas.on_shutdown(cx));
    assert!(
        headers_read(world.clone()) <= 1,
        "the last batch proves that the checkpoint belongs to the log"
    );
    world.advance(40_000);
    assert!(headers_read(world) <= 1, "after a while a kill costs no more");
}

#[test]
fn followers_that_catch_up_while_a_proposal_waits_join_with_it() {
    let mut world = idle_world(60);
    world.config.partitions_per_step = 10;
    for broker in [2, 3] {
        world.kill(broker);
        world.set_fenced(broker, true);
    }
    let led: Vec<PartitionId> =
        (0..60).step_by(3).map(|partition| PartitionId { topic: TOPIC, partition }).collect();
    for id in &led {
        world.change_partition(*id, |state| state.isr = ids(&[1]));
    }
    let changes =
        |world: &World| led.iter().map(|id| world.state(*id).partition_epoch).sum::<i32>();
    let before = changes(&world);
    world.cut_links.insert((BrokerId(1), CONTROLLER));
    for broker in [2, 3] {
        world.start(broker);
    }
    world.advance(100);
    world.cut_links.clear();
    world.advance(5_000);
    assert!(led.iter().all(|id| world.state(*id).isr.len() == 3));
    let changes = changes(&world) - before;
    assert!(
        (20..=30).contains(&changes),
        "{changes} changes: only what was sent already takes two"
    );
}
