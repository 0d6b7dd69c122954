//! Tests several log directories: the placement of logs, and moves between directories.

use super::*;
use crate::io::{LogReader, StorageOp};
use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use kafkarium_base::prng::Prng;
use kafkarium_protocol::ids::LogDirNumber;

/// A cluster whose brokers have several directories.
pub(super) fn world_with_dirs(brokers: i32, log_dirs: u8) -> World {
    let mut world = World::new(brokers);
    world.config.log_dirs = log_dirs;
    world
}

impl World {
    /// Moves a broker's replica.
    pub(super) fn move_to(&mut self, broker: i32, dir: u8) -> ErrorCode {
        let path = match dir {
            1 => format!("/kafkarium/broker-{broker}"),
            _ => format!("/kafkarium/broker-{broker}/log-dir-{dir}"),
        };
        let topic =
            AlterReplicaLogDirTopic::default().with_name(topic_name()).with_partitions(vec![0]);
        let dir = AlterReplicaLogDir::default()
            .with_path(StrBytes::from_string(path))
            .with_topics(vec![topic]);
        let request = m::AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
        let token = self.submit(broker, 2, Request::AlterReplicaLogDirs(request));
        let Some(Response::AlterReplicaLogDirs(response)) = self.responses.remove(&token) else {
            panic!("a response")
        };
        ErrorCode::from_code(response.results[0].partitions[0].error_code)
    }

    /// The directory of a broker's replica.
    pub(super) fn dir(&self, broker: i32) -> u8 {
        self.replica(broker).log.dir().0
    }

    /// What DescribeLogDirs returns of the partition: directory, size, lag, and whether it is a
    /// future log.
    fn describe_log_dirs(&mut self, broker: i32) -> Vec<(usize, i64, i64, bool)> {
        let token = self.submit(
            broker,
            4,
            Request::DescribeLogDirs(m::DescribeLogDirsRequest::default().with_topics(None)),
        );
        let Some(Response::DescribeLogDirs(response)) = self.responses.remove(&token) else {
            panic!("a response")
        };
        let dirs = response.results.iter().enumerate();
        let logs = dirs.flat_map(|(index, dir)| {
            dir.topics
                .iter()
                .flat_map(move |topic| topic.partitions.iter().map(move |log| (index + 1, log)))
        });
        logs.map(|(dir, log)| (dir, log.partition_size, log.offset_lag, log.is_future_key))
            .collect()
    }

    /// A power loss after which each directory has kept more or less of what was not safe.
    pub(super) fn lose_power_by_dir(&mut self, broker: i32, rng: &mut Prng) {
        let node = self.node(broker);
        let ops = node.harness.store.ops().to_vec();
        let ends = [(); LogDirNumber::MAX as usize].map(|()| {
            let least = node.persisted_ops as u64;
            let most = ops.len() as u64;
            usize::try_from(rng.next_between(least, most)).expect("a length")
        });
        let survives = |(at, op): &(usize, StorageOp)| {
            *at < op.dir().map_or(node.persisted_ops, |dir| ends[dir.index()])
        };
        let surviving: Vec<StorageOp> =
            ops.into_iter().enumerate().filter(survives).map(|(_, op)| op).collect();
        node.harness.store = MemoryStore::from_ops(&surviving);
        node.persisted_ops = surviving.len();
    }
}

#[test]
fn a_new_log_goes_to_the_directory_with_the_fewest() {
    let mut world = world_with_dirs(1, 3);
    for partition in 0..7 {
        world.create_partition(PartitionId::new(TOPIC, partition), &[1]);
    }
    world.run_until_idle();
    let logs = world.store(1).log_summaries();
    let in_dir = |dir| logs.iter().filter(|info| info.log.dir() == LogDirNumber(dir)).count();
    assert_eq!([in_dir(1), in_dir(2), in_dir(3)], [3, 2, 2]);
    let again = world.nodes[&BrokerId(1)]
        .harness
        .clone()
        .step(|cx| ReplicaManager::recover(cx, StoreDataLoss::default()));
    assert_eq!(
        again.expect("a readable store").dirs.dir_with_fewest_logs(3),
        LogDirNumber(2),
        "a restart counts them again"
    );
}

#[test]
fn a_replica_moves_during_writes_and_its_old_log_is_deleted() {
    let mut world = world_with_dirs(2, 2);
    world.create_partition(P0, &[1, 2]);
    world.config.replica_fetch_max_bytes = 1;
    for _ in 0..10 {
        world.produce(1, -1, &["a record"]);
        world.run_until_idle();
    }
    let before = world.log(1);
    let old = world.replica(1).log;
    assert_eq!((world.dir(1), world.move_to(1, 2)), (1, ErrorCode::None));
    world.advance(10);
    let size = i64::try_from(before[0].size()).expect("small");
    assert_eq!(
        world.describe_log_dirs(1),
        [(1, 10 * size, 0, false), (2, 3 * size, 7, true)],
        "the move is in progress"
    );
    world.produce(1, -1, &["another"]);
    world.advance(1_000);
    assert_eq!((world.dir(1), world.log(1).len(), &world.log(1)[..10]), (2, 11, &before[..]));
    assert_eq!(world.log(1), world.log(2), "the follower has the same");
    assert_eq!(world.describe_log_dirs(1).len(), 1);
    assert!(world.store(1).log_summaries().iter().all(|info| info.log != old));
    assert!(
        world
            .events(1)
            .any(|event| *event == EventKind::LogDirChanged { partition: P0, from: 1, to: 2 })
    );
    world.power_loss(1);
    world.start(1);
    assert_eq!((world.dir(1), world.log(1).len(), world.replica(1).high_watermark), (2, 11, 11));
}

#[test]
fn a_rate_limit_for_moves_applies_and_can_be_raised() {
    let mut world = world_with_dirs(1, 2);
    world.create_partition(P0, &[1]);
    world.config.replica_fetch_max_bytes = 1;
    for _ in 0..10 {
        world.produce(1, -1, &["a record"]);
        world.run_until_idle();
    }
    let limit = |world: &mut World, batches: usize| {
        let bytes = batches * world.log(1)[0].size();
        let of = ConfigResource::Broker(BrokerId(1));
        let name = "replica.alter.log.dirs.io.max.bytes.per.second";
        world
            .fixture
            .image
            .configs
            .entry(of.clone())
            .or_default()
            .insert(name.to_owned(), bytes.to_string());
        world.publish(MetadataDelta { configs: [of].into(), ..MetadataDelta::default() });
    };
    limit(&mut world, 1);
    world.move_to(1, 2);
    world.advance(4_500);
    assert_eq!(world.describe_log_dirs(1)[1].2, 5, "five of ten are copied, one a second");
    limit(&mut world, 1_000);
    world.advance(1_500);
    assert_eq!(world.dir(1), 2);
}

#[test]
fn a_restart_keeps_what_was_copied_and_is_still_the_same() {
    let mut world = world_with_dirs(2, 2);
    world.create_partition(P0, &[1, 2]);
    world.config.replica_fetch_max_bytes = 1;
    for _ in 0..10 {
        world.produce(1, -1, &["a record"]);
        world.run_until_idle();
    }
    world.move_to(1, 2);
    world.advance(18);
    assert_eq!(world.describe_log_dirs(1)[1].2, 4, "six of ten are copied");
    world.kill(1);
    world.start(1);
    let appended = |world: &World| {
        let ops = world.store(1).ops();
        ops.iter()
            .filter(
                |op| matches!(op, StorageOp::Append { log, .. } if log.dir() == LogDirNumber(2)),
            )
            .count()
    };
    assert_eq!(appended(&world), 6);
    world.advance(1_000);
    assert_eq!(
        (world.dir(1), world.log(1) == world.log(2), appended(&world)),
        (2, true, 10),
        "nothing is copied twice"
    );
}

#[test]
fn another_directory_replaces_the_move_and_the_present_one_ends_it() {
    let mut world = world_with_dirs(3, 3);
    world.create_partition(P0, &[1, 2]);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(
        (world.move_to(1, 2), world.move_to(1, 3), world.describe_log_dirs(1).len()),
        (ErrorCode::None, ErrorCode::None, 2)
    );
    assert_eq!(world.describe_log_dirs(1)[1].0, 3);
    assert_eq!((world.move_to(1, 1), world.describe_log_dirs(1).len()), (ErrorCode::None, 1));
    world.advance(1_000);
    assert_eq!((world.dir(1), world.store(1).log_summaries().len()), (1, 1));
    assert_eq!(world.move_to(1, 4), ErrorCode::LogDirNotFound);
    assert_eq!(world.move_to(3, 3), ErrorCode::ReplicaNotAvailable);
    world.change_partition(P0, |state| state.replicas = ids(&[1, 2, 3]));
    assert_eq!(world.dir(3), 3, "the directory was chosen before there was a replica");
}

#[test]
fn a_truncation_also_truncates_the_future_log() {
    let mut world = world_with_dirs(2, 2);
    world.create_partition(P0, &[1, 2]);
    world.config.replica_fetch_max_bytes = 1;
    world.set_config("min.insync.replicas", "1");
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    // Only broker 1 has the next records, and then leads no more.
    world.cut(1, 2);
    for value in ["b", "c", "d"] {
        world.produce(1, 1, &[value]);
        world.run_until_idle();
    }
    world.move_to(1, 2);
    world.advance(10);
    assert_eq!(world.describe_log_dirs(1)[1].2, 1, "three of four are copied");
    world.fixture.without_metadata.insert(BrokerId(1));
    world.elect(2, &[2]);
    world.produce(2, 1, &["other"]);
    world.run_until_idle();
    world.cut_links.clear();
    world.catch_up_metadata(1);
    world.advance(3_000);
    assert_eq!((world.dir(1), world.log(1) == world.log(2), world.log(1).len()), (2, true, 2));
}

#[test]
fn deleting_a_topic_deletes_its_future_logs() {
    let mut world = world_with_dirs(1, 2);
    world.create_partition(P0, &[1]);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    world.move_to(1, 2);
    let topic = world.fixture.image.topics.remove(&TOPIC).expect("the topic");
    world.fixture.image.topic_ids.clear();
    world.publish(MetadataDelta {
        removed_topics: [(TOPIC, topic)].into(),
        ..MetadataDelta::default()
    });
    world.advance(1_000);
    let store = world.store(1);
    assert_eq!((store.log_summaries().len(), store.meta_keys("log-dir/1").len()), (0, 0));
    assert!(
        store.meta_keys("log-dir/").iter().all(|key| key.contains("last-log")),
        "{:?}",
        store.meta_keys("log-dir/")
    );
}

/// Every moment of a move, with each directory losing its own part of the unsynced writes.
#[test]
fn a_power_loss_during_a_move_loses_no_persisted_record() {
    let mut dirs = [0; 2];
    for seed in 0..300 {
        let mut rng = Prng::new(seed);
        let mut world = world_with_dirs(1, 2);
        world.create_partition(P0, &[1]);
        world.config.replica_fetch_max_bytes = 1;
        for _ in 0..5 {
            world.produce(1, -1, &["safe"]);
            world.run_until_idle();
        }
        world.move_to(1, 2);
        let slow = rng.chance(1, 2);
        for _ in 0..rng.next_between(0, 12) {
            world.now = world.now.plus_millis(3);
            world.step(BrokerId(1), |replicas, cx, rpc, env| replicas.on_wake(cx, rpc, env));
            if !slow || rng.chance(1, 3) {
                world.persist(1);
            }
        }
        world.lose_power_by_dir(1, &mut rng);
        world.kill(1);
        world.start(1);
        assert_eq!(world.log(1).len(), 5, "seed {seed}");
        dirs[usize::from(world.dir(1)) - 1] += 1;
        world.advance(1_000);
        assert_eq!(
            (world.log(1).len(), world.store(1).log_summaries().len()),
            (5, 1),
            "seed {seed}"
        );
    }
    assert!(dirs.iter().all(|count| *count > 20), "before and after the move: {dirs:?}");
}

#[test]
fn a_deleted_topic_leaves_no_preferred_directory_and_no_unreadable_log() {
    let mut world = World::with_topic(2, &[1]);
    world.process_mut(1).replicas.cleaner.unreadable.insert(P0);
    world.process_mut(2).replicas.set_preferred_dir(P0, LogDirNumber(1));
    let topic = world.fixture.image.topics.remove(&TOPIC).expect("the topic");
    world.fixture.image.topic_ids.clear();
    world.publish(MetadataDelta {
        removed_topics: [(TOPIC, topic)].into(),
        ..MetadataDelta::default()
    });
    world.run_until_idle();
    assert!(world.process(1).replicas.cleaner.unreadable.is_empty());
    assert!(world.process(2).replicas.moves.preferred.is_empty());
}
