//! The cost of a plan: the bytes to copy, the time with a throttle, and the partitions with fewer
//! in-sync replicas meanwhile. Every interface shows the same sentences.
//!
//! Not here: the plan itself (`placement`), and its execution (`admin::reassignment`).

use super::{ClusterReplicaPlacement, CurrentPartitionPlacement};
use crate::values::join_ids;
use crate::{PartitionArg, ReassignOptions};
use kafkarium_base::format::{capitalize, format_bytes};
use kafkarium_base::format::{format_counted_noun, format_duration};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The rate of an estimate without a throttle, in bytes per second: half the rate of a hard disk,
/// or of a network with one gigabit per second.
const DEFAULT_RATE: u64 = 50_000_000;
/// The most partitions that a sentence names.
const NAMES_MAX: usize = 3;
/// The size limit of a topic's list of throttled replicas: that of a string in Kafka's protocol.
pub const THROTTLED_REPLICAS_BYTES_MAX: usize = i16::MAX as usize;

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
        let original = self.current.original_replicas();
        self.to.iter().copied().filter(move |broker| !original.contains(broker))
    }

    /// The entries that throttle it in the lists of its topic: the present replicas as leaders, and
    /// the new ones as followers.
    pub fn throttled_replicas(&self) -> [Vec<String>; 2] {
        let entry = |broker| format!("{}:{broker}", self.current.partition.partition);
        [
            self.current.original_replicas().into_iter().map(entry).collect(),
            self.added_replicas().map(entry).collect(),
        ]
    }

    /// The broker from which it is copied.
    fn source_broker(&self) -> Option<BrokerId> {
        self.current.leader.or(self.current.replicas.first().copied())
    }
}

/// The moves of a reassignment, with their throttle and batch size.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReassignmentPlan {
    /// The moves, in their order. Those that are in progress already are only waited for.
    pub moves: Vec<PartitionMove>,
    /// The most that a broker may send and receive for them, in bytes per second.
    pub throttle: Option<u64>,
    /// The most moves at once.
    pub batch_size: usize,
    /// What prevents copying, a sentence each.
    pub obstacles: Vec<String>,
    /// Partitions whose preferred replica is elected at the start.
    pub elections: Vec<PartitionArg>,
    /// Partitions that are left alone, because their moves in progress have other targets.
    pub moving_elsewhere: Vec<PartitionArg>,
    /// Partitions that are left alone, because the rack of a broker that is down is unknown.
    pub on_dead_brokers: Vec<PartitionArg>,
    /// The brokers that get no new replica, because their log directories are all cordoned.
    pub cordoned: BTreeSet<BrokerId>,
    /// Whether its moves replace moves in progress that have other targets.
    pub may_redirect: bool,
    /// The rate of moves in progress that `throttle` replaces, in bytes per second.
    pub replaced_rate: Option<u64>,
}

/// `orders-0, orders-1`, `orders-0, orders-1, orders-2 and 4 more`.
pub fn format_partition_names(names: &[impl ToString]) -> String {
    let shown = Vec::from_iter(names.iter().take(NAMES_MAX).map(ToString::to_string)).join(", ");
    match names.len().saturating_sub(NAMES_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// `broker 2 is cordoned`, `brokers 2,3 are cordoned`.
pub fn describe_cordons(brokers: &BTreeSet<BrokerId>) -> String {
    match Vec::from_iter(brokers.iter().copied()).as_slice() {
        [broker] => format!("broker {broker} is cordoned"),
        brokers => format!("brokers {} are cordoned", join_ids(brokers)),
    }
}

impl ReassignmentPlan {
    /// The same plan with the options of a command.
    pub(super) fn with_options(self, options: &ReassignOptions) -> ReassignmentPlan {
        let requested = options
            .batch
            .map_or(usize::MAX, |batch_size| usize::try_from(batch_size).unwrap_or(usize::MAX));
        let throttle = options.throttle.map(|rate| rate.0.0);
        let limit = throttle.and_then(|_| self.throttled_batch_size_max());
        ReassignmentPlan {
            throttle,
            batch_size: requested.min(limit.unwrap_or(usize::MAX)),
            ..self
        }
    }

    /// The most moves at once whose entries fit into the lists of throttled replicas; `None` if all
    /// do.
    fn throttled_batch_size_max(&self) -> Option<usize> {
        let mut bytes_by_topic = BTreeMap::<&str, usize>::new();
        let mut widest = 1;
        for planned in &self.moves {
            let lists = planned.throttled_replicas().map(|entries| entries.join(",").len() + 1);
            let bytes = lists[0].max(lists[1]);
            *bytes_by_topic.entry(&planned.current.partition.topic).or_default() += bytes;
            widest = widest.max(bytes);
        }

        // The other half of a list is left to the moves of others.
        let is_too_long =
            bytes_by_topic.values().any(|bytes| *bytes > THROTTLED_REPLICAS_BYTES_MAX);
        is_too_long.then(|| (THROTTLED_REPLICAS_BYTES_MAX / 2 / widest).max(1))
    }

    /// The same plan with its obstacles: new replicas on brokers that are down, and partitions
    /// without a leader.
    pub(super) fn with_detected_obstacles(
        self,
        layout: &ClusterReplicaPlacement,
    ) -> ReassignmentPlan {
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

    /// The partitions that are left alone, the cordons and the rate that is replaced, a sentence
    /// each.
    pub fn notes(&self) -> Vec<String> {
        let left_alone = |names: &[PartitionArg], why_one: &str, why_several: &str| {
            let (verb, why) = match names.len() {
                0 => return None,
                1 => ("is", why_one),
                _ => ("are", why_several),
            };
            Some(format!("{} {verb} left alone, because {why}.", format_partition_names(names)))
        };
        let moving = left_alone(
            &self.moving_elsewhere,
            "it already moves elsewhere",
            "they already move elsewhere",
        );
        let dead = left_alone(
            &self.on_dead_brokers,
            "one of its brokers is down, and its rack is unknown",
            "each has a broker that is down, and whose rack is unknown",
        );
        let rate = self.replaced_rate.zip(self.throttle).map(|(old, new)| {
            format!(
                "A broker has one rate for all moves, so {}/s replaces the {}/s of the moves in \
                 progress.",
                format_bytes(new),
                format_bytes(old)
            )
        });
        let cordons = (!self.cordoned.is_empty()).then(|| {
            let gets = if self.cordoned.len() == 1 { "gets" } else { "get" };
            format!("{}, and {gets} no new replica.", capitalize(&describe_cordons(&self.cordoned)))
        });
        [moving, dead, cordons, rate].into_iter().flatten().collect()
    }

    /// The leaders that change without a move, in a sentence.
    pub fn describe_elections(&self) -> Option<String> {
        let moved = BTreeSet::from_iter(self.moves.iter().map(|one| &one.current.partition));
        let names = Vec::from_iter(self.elections.iter().filter(|name| !moved.contains(name)));
        (!names.is_empty()).then(|| {
            format!(
                "The preferred replica becomes the leader of {}.",
                format_partition_names(&names)
            )
        })
    }

    /// Whether it has left a partition alone.
    pub fn is_partial(&self) -> bool {
        !self.moving_elsewhere.is_empty() || !self.on_dead_brokers.is_empty()
    }

    /// The effects of the moves, a sentence each: size, duration, and partitions with fewer in-sync
    /// replicas.
    pub fn summary(&self) -> Vec<String> {
        let elections = self.describe_elections();
        if self.moves.is_empty() {
            let first = match elections {
                None if !self.is_partial() => "Nothing has to move.",
                _ => "No replica moves.",
            };
            return [first.to_owned()].into_iter().chain(elections).chain(self.notes()).collect();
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
        sentences
            .chain(elections)
            .chain(self.obstacles.iter().cloned())
            .chain(self.notes())
            .collect()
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
                "from": ids(&planned.current.original_replicas()),
                "to": ids(&planned.to),
                "bytes": planned.current.size_bytes,
            })
        });
        let short = self.under_replicated_partitions().into_iter().map(|(partition, in_sync, wanted)| {
            json!({"partition": partition.to_string(), "in_sync": in_sync, "replicas": wanted})
        });

        let mut data = json!({
            "moves": moves.collect::<Vec<_>>(),
            "bytes": self.bytes_to_copy(),
            "throttle": self.throttle,
            "takes_ms": self.estimated_duration_ms(self.throttle.unwrap_or(DEFAULT_RATE)),
            "short": short.collect::<Vec<_>>(),
            "reassignment": reassignment_json(&self.moves),
        });
        self.add_partitions_to_json(&mut data);
        data
    }

    /// Adds `elections` and `skipped` to a JSON object, if they have partitions.
    pub fn add_partitions_to_json(&self, data: &mut Value) {
        let skipped = [&self.moving_elsewhere[..], &self.on_dead_brokers].concat();
        for (key, names) in [("elections", &self.elections), ("skipped", &skipped)] {
            if !names.is_empty() {
                data[key] = names.iter().map(ToString::to_string).collect();
            }
        }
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
    let current = &planned.current;
    let from = join_ids(&current.original_replicas());
    let to = join_ids(&planned.to);
    let state = if !current.is_moving() {
        String::new()
    } else if current.replicas == planned.to {
        " · in progress".to_owned()
    } else {
        format!(" · replaces its move to {}", join_ids(&current.replicas))
    };
    format!("{} · replicas {from} → {to} · {size}{state}", current.partition)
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
