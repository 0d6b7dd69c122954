//! Finds a reassignment that cannot end, because more is written than its throttle lets pass.
//!
//! Invariant: the verdict compares the writes with the configured rate. A throttled follower
//! fetches in bursts, so its lag alone would make the verdict come and go.

use super::super::partition::ObservedPartition;
use super::Diagnoser;
use crate::client_counters::TopicTrafficDirection;
use kafkarium_base::config::ThrottledReplicas;
use kafkarium_engine::controller::configs::topic_config_for_broker;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use kafkarium_view::{BlockedMove, MoveObstacle, Rate};
use std::collections::BTreeMap;

/// A broker has one throttle for all that it receives, and one for all that it sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ThrottleSide {
    Follower(BrokerId),
    Leader(BrokerId),
}

/// What producers write to a topic in a second.
#[derive(Debug, Clone, Copy, Default)]
struct TopicWrites {
    records: Rate,
    bytes: u64,
}

impl TopicWrites {
    /// The bytes of a partition, by its share of the records.
    fn bytes_of(self, partition: &ObservedPartition) -> u64 {
        let share = partition.counted.records_per_s.min(self.records).thousandths();
        self.bytes.saturating_mul(share).checked_div(self.records.thousandths()).unwrap_or(0)
    }
}

/// The new replicas that share a throttle. The rates are in bytes per second.
struct ThrottleLoad<'a> {
    /// The partition and the broker of the first of them.
    partition: &'a ObservedPartition,
    broker: BrokerId,
    throttle: u64,
    written: u64,
}

/// The rate of a throttle, if it applies to a partition.
fn rate_for(throttle: Option<&ThrottledReplicas>, partition: i32) -> Option<u64> {
    let ThrottledReplicas { partitions, rate } = throttle?;
    partitions.as_ref().is_none_or(|listed| listed.contains(&partition)).then_some(*rate)
}

impl Diagnoser<'_> {
    /// A new replica whose throttle is below the writes to the partitions that share it.
    pub(in crate::observation) fn move_behind_throttle(&self) -> Option<BlockedMove> {
        let topics = self.topic_writes();
        let mut configs = BTreeMap::new();
        let mut loads: BTreeMap<ThrottleSide, ThrottleLoad<'_>> = BTreeMap::new();

        for partition in self.partitions.iter().filter(|one| !one.state.adding.is_empty()) {
            let Some(leader) = partition.counted.leader else { continue };
            let written = topics.get(&partition.id.topic).map_or(0, |all| all.bytes_of(partition));
            if written == 0 {
                continue;
            }

            let state = &partition.state;
            for &broker in state.adding.iter().filter(|id| !state.isr.contains(id)) {
                for side in [ThrottleSide::Follower(broker), ThrottleSide::Leader(leader)] {
                    let throttle = configs
                        .entry((side, partition.id.topic))
                        .or_insert_with(|| self.throttle_of(side, &partition.name.topic));
                    if let Some(throttle) = rate_for(throttle.as_ref(), partition.id.partition) {
                        let first = ThrottleLoad { partition, broker, throttle, written: 0 };
                        loads.entry(side).or_insert(first).written += written;
                    }
                }
            }
        }

        let ThrottleLoad { partition, broker, throttle, written } =
            loads.into_values().find(|load| load.written > load.throttle)?;
        let obstacle = MoveObstacle::Throttled { throttle, written };
        Some(BlockedMove { name: partition.name.clone(), broker, obstacle })
    }

    fn throttle_of(&self, side: ThrottleSide, topic: &str) -> Option<ThrottledReplicas> {
        let config = |id| topic_config_for_broker(self.image, &self.setup.cluster, id, topic);
        match side {
            ThrottleSide::Follower(broker) => config(broker).follower_throttle,
            ThrottleSide::Leader(broker) => config(broker).leader_throttle,
        }
    }

    fn topic_writes(&self) -> BTreeMap<TopicId, TopicWrites> {
        let mut topics: BTreeMap<TopicId, TopicWrites> = BTreeMap::new();
        let streams = self.traffic.clients().flat_map(|(_, client)| &client.streams);
        for ((topic, direction), stream) in streams {
            if *direction == TopicTrafficDirection::Writes {
                let writes = topics.entry(*topic).or_default();
                writes.records += stream.records_per_s();
                writes.bytes += stream.bytes_per_s();
            }
        }
        topics
    }
}
