//! The cost of a plan: the bytes to copy, the time with a throttle, and the partitions with fewer
//! in-sync replicas meanwhile. Every interface shows the same sentences.
//!
//! Not here: the plan itself (`placement`), and its execution (`admin::reassignment`).

use super::{ClusterReplicaPlacement, CurrentPartitionPlacement};
use crate::values::join_ids;
use crate::{PartitionArg, ReassignOptions};
use kafkarium_base::format::format_bytes;
use kafkarium_base::format::{format_counted_noun, format_duration};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The rate of an estimate without a throttle, in bytes per second: half the rate of a hard disk,
/// or of a network with one gigabit per second.
const DEFAULT_RATE: u64 = 50_000_000;
/// The most partitions that a sentence names.
const NAMES_MAX: usize = 3;

/// A change of a partition's replicas or leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionMove {
    /// Its present state.
    pub current: CurrentPartitionPlacement,
    /// Its new replicas, the preferred leader first.
    pub to: Vec<BrokerId>,
}

impl PartitionMove {
    /// The brokers that get a new replica.
    pub fn added_replicas(&self) -> impl Iterator<Item = BrokerId> + '_ {
        self.to.iter().copied().filter(|broker| !self.current.replicas.contains(broker))
    }

    /// The broker from which it is copied.
    fn source_broker(&self) -> Option<BrokerId> {
        self.current.leader.or(self.current.replicas.first().copied())
    }
}

/// The moves of a reassignment, with their throttle and batch size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReassignmentPlan {
    /// The moves, in their order.
    pub moves: Vec<PartitionMove>,
    /// The most that a broker may send and receive for them, in bytes per second.
    pub throttle: Option<u64>,
    /// The most moves at once.
    pub batch_size: usize,
    /// What prevents copying, a sentence each.
    pub obstacles: Vec<String>,
}

/// `orders-0, orders-1`, `orders-0, orders-1, orders-2 and 4 more`.
fn format_partition_names(names: &[String]) -> String {
    match names.len().checked_sub(NAMES_MAX) {
        None | Some(0) => names.join(", "),
        Some(more) => format!("{} and {more} more", names[..NAMES_MAX].join(", ")),
    }
}

impl ReassignmentPlan {
    /// A plan with the options of a command.
    pub fn new(moves: Vec<PartitionMove>, options: &ReassignOptions) -> ReassignmentPlan {
        let batch_size = options
            .batch
            .map_or(usize::MAX, |batch_size| usize::try_from(batch_size).unwrap_or(usize::MAX));
        ReassignmentPlan {
            moves,
            throttle: options.throttle.map(|rate| rate.0.0),
            batch_size,
            obstacles: Vec::new(),
        }
    }

    /// The same plan with its obstacles: new replicas on brokers that are down, and partitions
    /// without a leader.
    pub fn with_detected_obstacles(self, layout: &ClusterReplicaPlacement) -> ReassignmentPlan {
        let mut absent = BTreeMap::<BrokerId, usize>::new();
        for broker in self
            .moves
            .iter()
            .flat_map(PartitionMove::added_replicas)
            .filter(|broker| !layout.brokers.contains_key(broker))
        {
            *absent.entry(broker).or_default() += 1;
        }

        let mut obstacles = Vec::new();
        for (broker, copies) in absent {
            let wait = if copies == 1 {
                "1 replica waits".to_owned()
            } else {
                format!("{copies} replicas wait")
            };
            obstacles.push(format!("Broker {broker} does not run: {wait} for it."));
        }

        let leaderless: Vec<String> = self
            .moves
            .iter()
            .filter(|planned| {
                planned.current.leader.is_none() && planned.added_replicas().next().is_some()
            })
            .map(|planned| planned.current.partition.to_string())
            .collect();
        if !leaderless.is_empty() {
            let names = format_partition_names(&leaderless);
            let have = if leaderless.len() == 1 { "has" } else { "have" };
            obstacles
                .push(format!("{names} {have} no leader: nothing is copied until there is one."));
        }

        ReassignmentPlan { obstacles, ..self }
    }

    /// The number of new replicas.
    pub fn new_replica_count(&self) -> usize {
        self.moves.iter().map(|planned| planned.added_replicas().count()).sum()
    }

    /// The bytes to copy; `None` if a size is unknown.
    pub fn bytes_to_copy(&self) -> Option<u64> {
        let of_one = |planned: &PartitionMove| match planned.added_replicas().count() {
            0 => Some(0),
            copies => planned.current.size_bytes.map(|size| size.saturating_mul(copies as u64)),
        };
        self.moves.iter().map(of_one).sum()
    }

    /// The duration if no broker sends or receives more than `rate` bytes per second, in
    /// milliseconds. `None` if a size is unknown.
    pub(crate) fn estimated_duration_ms(&self, rate: u64) -> Option<u64> {
        self.bytes_to_copy()?;

        let batch = self.batch_size.clamp(1, self.moves.len().max(1));
        let total: u64 = self.moves.chunks(batch).map(busiest_broker_bytes).sum();
        Some(total.saturating_mul(1_000) / rate.max(1))
    }

    /// Partitions with too few in-sync replicas until the new ones have caught up: the present
    /// number, and the wanted one.
    pub(crate) fn under_replicated_partitions(&self) -> Vec<(&PartitionArg, usize, usize)> {
        self.moves
            .iter()
            .map(|planned| {
                (&planned.current.partition, planned.current.in_sync.len(), planned.to.len())
            })
            .filter(|(_, in_sync, wanted)| in_sync < wanted)
            .collect()
    }

    /// The number of moves and the bytes to copy, in a sentence.
    fn describe_size(&self) -> String {
        let all = self.moves.len();
        let partitions = format_counted_noun(all, "partition");
        let verb = if all == 1 { "moves" } else { "move" };

        match (self.new_replica_count(), self.bytes_to_copy()) {
            (0, _) => format!(
                "{partitions} {verb} without copying data: only leaders or surplus replicas \
                 change."
            ),
            (copies, Some(size)) => {
                format!(
                    "{partitions} {verb}: {}, {} to copy.",
                    format_counted_noun(copies, "new replica"),
                    format_bytes(size)
                )
            }
            (copies, None) => {
                let known = |planned: &PartitionMove| {
                    planned.current.size_bytes.unwrap_or(0)
                        * planned.added_replicas().count() as u64
                };
                let size = match self.moves.iter().map(known).sum() {
                    0 => "whose size is not known".to_owned(),
                    size => format!("{} to copy, and more of unknown size", format_bytes(size)),
                };
                format!(
                    "{partitions} {verb}: {}, {size}.",
                    format_counted_noun(copies, "new replica")
                )
            }
        }
    }

    /// The duration, in a sentence.
    fn describe_duration(&self) -> Option<String> {
        if self.new_replica_count() == 0 {
            return None;
        }
        let rate = self.throttle.unwrap_or(DEFAULT_RATE);
        let duration = self.estimated_duration_ms(rate)?;

        // An estimate is not exact to the millisecond.
        let duration = format_duration(duration.div_ceil(1_000).max(1) * 1_000);
        let shown = format!("{}/s", format_bytes(rate));
        let at_once = match self.batch_size {
            batch if batch < self.moves.len() => format!(", {batch} at once"),
            _ => String::new(),
        };

        Some(match self.throttle {
            Some(_) => format!("At {shown} per broker this takes about {duration}{at_once}."),
            None => {
                format!("No throttle. At {shown} per broker this takes about {duration}{at_once}.")
            }
        })
    }

    /// The effects of the moves, a sentence each: size, duration, and partitions with fewer in-sync
    /// replicas.
    pub fn summary(&self) -> Vec<String> {
        if self.moves.is_empty() {
            return vec!["Nothing has to move.".to_owned()];
        }

        let short = self.under_replicated_partitions();
        let names: Vec<String> = short
            .iter()
            .map(|(partition, in_sync, wanted)| format!("{partition} ({in_sync} of {wanted})"))
            .collect();
        let meanwhile = match names.as_slice() {
            [] => "The old replicas stay until the new ones are in sync.".to_owned(),
            names => {
                format!(
                    "Until then these partitions have fewer in-sync replicas: {}.",
                    format_partition_names(names)
                )
            }
        };

        let sentences = [Some(self.describe_size()), self.describe_duration(), Some(meanwhile)]
            .into_iter()
            .flatten();
        sentences.chain(self.obstacles.iter().cloned()).collect()
    }

    /// The output of `--dry-run`: sentences, then a line per partition.
    pub fn to_text(&self) -> String {
        let mut lines = self.summary();
        lines.extend(self.moves.iter().map(describe_move));
        if !self.moves.is_empty() {
            let options = format_kafka_reassign_flags(self.throttle);
            lines.push(format!(
                "Same as kafka-reassign-partitions.sh --bootstrap-server SERVER {options} \
                 (--output json has the FILE)"
            ));
        }
        lines.join("\n")
    }

    /// The same as JSON. `reassignment` is a file for Kafka's own tool.
    pub fn to_json(&self) -> Value {
        let ids = |ids: &[BrokerId]| ids.iter().map(|id| id.0).collect::<Vec<_>>();
        let moves = self.moves.iter().map(|planned| {
            json!({
                "partition": planned.current.partition.to_string(),
                "from": ids(&planned.current.replicas),
                "to": ids(&planned.to),
                "bytes": planned.current.size_bytes,
            })
        });
        let short = self.under_replicated_partitions().into_iter().map(|(partition, in_sync, wanted)| {
            json!({"partition": partition.to_string(), "in_sync": in_sync, "replicas": wanted})
        });

        json!({
            "moves": moves.collect::<Vec<_>>(),
            "bytes": self.bytes_to_copy(),
            "throttle": self.throttle,
            "takes_ms": self.estimated_duration_ms(self.throttle.unwrap_or(DEFAULT_RATE)),
            "short": short.collect::<Vec<_>>(),
            "reassignment": reassignment_json(&self.moves),
        })
    }
}

/// The most bytes that one broker sends or receives for moves that run at the same time.
fn busiest_broker_bytes(moves: &[PartitionMove]) -> u64 {
    let mut sent = BTreeMap::<BrokerId, u64>::new();
    let mut taken = BTreeMap::<BrokerId, u64>::new();
    for planned in moves {
        let size = planned.current.size_bytes.unwrap_or(0);
        for broker in planned.added_replicas() {
            if let Some(source) = planned.source_broker() {
                *sent.entry(source).or_default() += size;
            }
            *taken.entry(broker).or_default() += size;
        }
    }
    sent.into_values().chain(taken.into_values()).max().unwrap_or(0)
}

/// A move as a line of `--dry-run`: the partition, its old and new replicas, and the bytes to copy.
fn describe_move(planned: &PartitionMove) -> String {
    let size = match (planned.added_replicas().count(), planned.current.size_bytes) {
        (0, _) => "nothing to copy".to_owned(),
        (_, None) => "size unknown".to_owned(),
        (1, Some(size)) => format_bytes(size),
        (copies, Some(size)) => format!("{copies} × {}", format_bytes(size)),
    };
    let from = join_ids(&planned.current.replicas);
    let to = join_ids(&planned.to);
    format!("{} · replicas {from} → {to} · {size}", planned.current.partition)
}

/// Moves as a file for `kafka-reassign-partitions.sh`.
fn reassignment_json(moves: &[PartitionMove]) -> Value {
    let partitions = moves.iter().map(|planned| {
        let PartitionArg { topic, partition } = &planned.current.partition;
        let replicas: Vec<i32> = planned.to.iter().map(|id| id.0).collect();
        json!({"topic": topic, "partition": partition, "replicas": replicas})
    });
    json!({"version": 1, "partitions": partitions.collect::<Vec<_>>()})
}

/// The options with which `kafka-reassign-partitions.sh` does the same.
pub fn format_kafka_reassign_flags(throttle: Option<u64>) -> String {
    let throttle = throttle.map(|rate| format!(" --throttle {rate}")).unwrap_or_default();
    format!("--execute --reassignment-json-file FILE{throttle}")
}
