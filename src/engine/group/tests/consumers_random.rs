//! Tests random histories of a consumer group: members of both protocols join, leave, time out and
//! lose responses, topics grow, and the coordinator dies. After every step no partition has two
//! members with valid epochs, and the log matches the coordinator's state.

use super::consumers::{OwnedPartitions, TestConsumer};
use super::{Cluster, GROUP, TOPIC, to_str_bytes};
use crate::group::consumer::image::ConsumerGroupImage;
use crate::testing::sweep_size;
use kafka_protocol::messages as m;
use kafkarium_base::config::GroupMigrationPolicy;
use kafkarium_base::prng::Prng;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::consumer_protocol::decode_assignment;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;
use std::collections::{BTreeMap, BTreeSet};

fn image(cluster: &Cluster) -> Option<ConsumerGroupImage> {
    cluster
        .shards()
        .find_map(|shard| shard.appended_image().group(GROUP))
        .map(|group| group.consumer.clone())
}

/// Checks the coordinator's state against the partitions of clients with valid epochs.
fn check_invariants(cluster: &Cluster, consumers: &[TestConsumer], eager: &EagerConsumer) {
    let Some(image) = image(cluster) else { return };
    let mut held: BTreeMap<(TopicId, i32), &str> = BTreeMap::new();
    for (id, _) in image.members() {
        let current = image.current_assignment(id);
        for (topic, numbers) in current.assigned.iter().chain(&current.pending_revocation) {
            for number in numbers {
                assert_eq!(held.insert((*topic, *number), id), None, "two members have {number}");
            }
        }
        assert!(current.epoch <= image.target_epoch() && image.target_epoch() <= image.epoch());
    }
    let mut used: BTreeMap<(TopicId, i32), &str> = BTreeMap::new();
    if !eager.id.is_empty() && image.member_epoch(&eager.id) == eager.generation {
        let topic = cluster.broker().metadata_image().topic_ids[TOPIC];
        used.extend(eager.owned.iter().map(|number| ((topic, *number), &*eager.id)));
    }
    // A member's epoch is valid if its next heartbeat would be accepted.
    let is_valid = |consumer: &&TestConsumer| {
        consumer.epoch > 0 && image.member_epoch(&consumer.id) == consumer.epoch
    };
    for consumer in consumers.iter().filter(is_valid) {
        for (topic, numbers) in &consumer.owned {
            for number in numbers {
                assert_eq!(
                    used.insert((*topic, *number), &consumer.id),
                    None,
                    "two clients use {number}"
                );
            }
        }
    }
}

/// An eager client of the classic protocol: it gives up all partitions before it joins.
#[derive(Debug, Clone, Default)]
struct EagerConsumer {
    id: String,
    generation: i32,
    owned: Vec<i32>,
}

impl EagerConsumer {
    fn rejoin(&mut self, cluster: &mut Cluster) {
        self.owned.clear();
        let token = cluster.join(3, &self.id, |_| {});
        let joined = cluster.join_response(token);
        if joined.error_code != 0 {
            self.id.clear();
            return;
        }
        self.id = joined.member_id.to_string();
        self.generation = joined.generation_id;
        let token = cluster.sync(3, &self.id, self.generation, &[]);
        let (error, assignment) = cluster.sync_response(token);
        if error.is_none() {
            let assigned = decode_assignment(assignment).expect("an assignment");
            self.owned = assigned.into_iter().map(|(_, number)| number).collect();
        }
    }

    fn poll(&mut self, cluster: &mut Cluster) {
        if self.id.is_empty() {
            self.rejoin(cluster);
            return;
        }
        match cluster.heartbeat(&self.id, self.generation) {
            ErrorCode::None => {}
            ErrorCode::RebalanceInProgress => self.rejoin(cluster),
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration => {
                self.id.clear();
                self.owned.clear();
            }
            other => panic!("{other}"),
        }
    }
}

struct RandomGroupHistory {
    rng: Prng,
    cluster: Cluster,
    consumers: Vec<TestConsumer>,
    eager: EagerConsumer,
    partitions: i32,
    last_id: u32,
}

impl RandomGroupHistory {
    fn random_index(&mut self) -> usize {
        usize::try_from(self.rng.next_below(u64::try_from(self.consumers.len()).expect("few")))
            .expect("few")
    }

    fn add_consumer(&mut self) {
        self.last_id += 1;
        let mut consumer = TestConsumer::new(&format!("m{}", self.last_id));
        if self.rng.next_below(3) == 0 {
            consumer.instance = Some(format!("i{}", self.rng.next_below(2)));
        }
        if self.rng.next_below(3) == 0 {
            consumer.topics.clear();
            consumer.regex = Some("o.*".to_owned());
        }
        self.consumers.push(consumer);
    }

    /// Sends a heartbeat. A fenced or unknown member rejoins, as clients do.
    fn heartbeat(&mut self, index: usize, gets_response: bool) {
        let request = self.consumers[index].request();
        let response = self.cluster.consumer_heartbeat(request);
        if !gets_response {
            return;
        }
        // Some members still process records of partitions to revoke, and continue to report these.
        let is_slow = self.rng.next_below(3) == 0;
        let consumer = &mut self.consumers[index];
        let before = consumer.owned.clone();
        match consumer.on_response(&response) {
            ErrorCode::None if is_slow => {
                for (topic, numbers) in before {
                    consumer.owned.entry(topic).or_default().extend(numbers);
                }
            }
            ErrorCode::None => {}
            ErrorCode::FencedMemberEpoch
            | ErrorCode::UnknownMemberId
            | ErrorCode::GroupIdNotFound => {
                consumer.epoch = 0;
                consumer.owned = OwnedPartitions::new();
            }
            ErrorCode::UnreleasedInstanceId | ErrorCode::FencedInstanceId => {
                self.consumers.remove(index);
            }
            other => panic!("{other}"),
        }
    }

    fn step(mut self) -> RandomGroupHistory {
        if self.consumers.is_empty() {
            self.add_consumer();
        }
        let index = self.random_index();
        // Without members of the consumer protocol it would be a classic group.
        let is_mixed = image(&self.cluster).is_some_and(|image| image.member_count() > 0);
        match self.rng.next_below(24) {
            0..=10 => self.heartbeat(index, true),
            11 => self.heartbeat(index, false),
            12 | 13 if self.consumers.len() < 5 => self.add_consumer(),
            14 => {
                let mut consumer = self.consumers.remove(index);
                let is_static = consumer.instance.is_some() && self.rng.next_below(2) == 0;
                consumer.leave(&mut self.cluster, if is_static { -2 } else { -1 });
            }
            15 => {
                self.consumers.remove(index);
            }
            16 => self.cluster.advance(1_000 + 1_000 * self.rng.next_below(4)),
            17 if self.partitions < 8 => {
                self.partitions += 1;
                let grow = m::create_partitions_request::CreatePartitionsTopic::default()
                    .with_name(m::TopicName(to_str_bytes(TOPIC)))
                    .with_count(self.partitions)
                    .with_assignments(None);
                let grow = m::CreatePartitionsRequest::default().with_topics(vec![grow]);
                self.cluster.request(3, Request::CreatePartitions(grow));
            }
            18 => self.cluster = self.cluster.assert_replay_equals_live(),
            20..=22 if is_mixed => self.eager.poll(&mut self.cluster),
            23 => self.eager = EagerConsumer::default(),
            _ => self.heartbeat(index, true),
        }
        check_invariants(&self.cluster, &self.consumers, &self.eager);
        self
    }
}

#[test]
#[ignore = "slow"]
fn no_partition_has_two_members_and_replay_equals_live() {
    for seed in 0..u64::from(sweep_size(24)) {
        let rng = Prng::new(seed);
        let cluster = Cluster::with_config(|config| {
            config.group_consumer_migration_policy = GroupMigrationPolicy::Upgrade
        });
        let consumers = Vec::new();
        let eager = EagerConsumer::default();
        let mut run =
            RandomGroupHistory { rng, cluster, consumers, eager, partitions: 2, last_id: 0 };
        for _ in 0..120 {
            run = run.step();
        }
        // In the end nothing changes any more, and every partition has an owner.
        run.cluster.advance(11_000);
        run.eager = EagerConsumer::default();
        run.consumers = vec![TestConsumer::new("last-1"), TestConsumer::new("last-2")];
        for _ in 0..30 {
            for index in 0..2 {
                run.heartbeat(index, true);
                check_invariants(&run.cluster, &run.consumers, &run.eager);
            }
        }
        let all: BTreeSet<i32> = run.consumers.iter().flat_map(TestConsumer::partitions).collect();
        assert_eq!(all, (0..run.partitions).collect(), "seed {seed}");
    }
}
