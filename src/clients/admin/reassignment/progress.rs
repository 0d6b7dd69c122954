//! `reassign list`: the moves in progress, the copied data, and the remaining time.
//!
//! Invariants: the progress of a replica is the size of its log as its broker reports it
//! (DescribeLogDirs). The remaining time is measured, never assumed.
//!
//! Not here: moving partitions.

use super::super::partitions::{self, RunningMove};
use super::super::{AdminError, Transport, format_counted_noun, topics};
use super::throttle;
use kafka_protocol::messages::DescribeLogDirsRequest;
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafkarium_base::format::{format_bytes, format_duration};
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::values::join_ids_or_none;
use kafkarium_command::{PartitionArg, Reply};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long the growth of new replicas is measured.
const MEASUREMENT_WINDOW: Duration = Duration::from_secs(1);

/// After this long, a reassigner has started its next batch.
const BATCH_GAP: Duration = Duration::from_millis(2_500);

/// Replicas: a broker and a partition.
type ReplicaIds = BTreeSet<(BrokerId, PartitionArg)>;

/// The size of replicas on their brokers, in bytes. Those that no broker reports are left out.
pub(super) fn fetch_replica_sizes(
    replicas: &ReplicaIds,
    transport: &mut dyn Transport,
) -> BTreeMap<(BrokerId, PartitionArg), u64> {
    let mut of_broker: BTreeMap<BrokerId, BTreeMap<&str, Vec<i32>>> = BTreeMap::new();
    for (broker, partition) in replicas {
        of_broker
            .entry(*broker)
            .or_default()
            .entry(&partition.topic)
            .or_default()
            .push(partition.partition);
    }

    let mut requests = Vec::new();
    for (broker, topics) in of_broker {
        let topics = topics.into_iter().map(|(name, numbers)| {
            DescribableLogDirTopic::default()
                .with_topic(to_topic_name(name))
                .with_partitions(numbers)
        });
        let request = DescribeLogDirsRequest::default().with_topics(Some(topics.collect()));
        requests.push((broker, Request::DescribeLogDirs(request)));
    }

    let mut found = BTreeMap::new();
    for (broker, result) in transport.send_all(requests, |_| false) {
        let Ok(Response::DescribeLogDirs(response)) = result else { continue };
        for topic in response.results.iter().flat_map(|dir| &dir.topics) {
            for log in topic.partitions.iter().filter(|log| !log.is_future_key) {
                let partition = PartitionArg {
                    topic: topic.name.0.to_string(),
                    partition: log.partition_index,
                };
                found.extend(
                    u64::try_from(log.partition_size).ok().map(|size| ((broker, partition), size)),
                );
            }
        }
    }
    found
}

/// A partition that moves.
struct OngoingReassignment {
    partition: PartitionArg,
    replicas: Vec<BrokerId>,
    adding: Vec<BrokerId>,
    removing: Vec<BrokerId>,
    leader: Option<BrokerId>,
}

impl OngoingReassignment {
    /// The bytes in its new replicas, now and at the end; `None` if that is unknown.
    fn copied_and_total_bytes(
        &self,
        sizes: &BTreeMap<(BrokerId, PartitionArg), u64>,
    ) -> Option<(u64, u64)> {
        let size = |broker: BrokerId| sizes.get(&(broker, self.partition.clone())).copied();
        let total_bytes = size(self.leader?)?;
        let copied: u64 =
            self.adding.iter().map(|broker| size(*broker).unwrap_or(0).min(total_bytes)).sum();
        Some((copied, total_bytes.saturating_mul(self.adding.len() as u64)))
    }
}

fn fetch_ongoing_reassignments(
    transport: &mut dyn Transport,
) -> Result<Vec<OngoingReassignment>, AdminError> {
    let to_ongoing = |(partition, RunningMove { replicas, adding, removing })| {
        OngoingReassignment { partition, replicas, adding, removing, leader: None }
    };
    let mut all =
        Vec::from_iter(partitions::fetch_running_moves(transport)?.into_iter().map(to_ongoing));

    let names: BTreeSet<String> = all.iter().map(|moving| moving.partition.topic.clone()).collect();
    if !names.is_empty() {
        let leaders = topics::fetch_leaders(&names.into_iter().collect::<Vec<_>>(), transport)?;
        all.iter_mut().for_each(|moving| moving.leader = leaders.get(&moving.partition).copied());
    }
    Ok(all)
}

/// The result of `reassign list`.
#[derive(Default)]
pub(crate) struct ReassignmentList {
    moves: Vec<OngoingReassignment>,
    /// The throttles that are set although nothing moves.
    stale_throttles: throttle::ConfiguredReplicationThrottles,
    /// The sizes of the leaders and the new replicas, in bytes.
    sizes: BTreeMap<(BrokerId, PartitionArg), u64>,
    running: Vec<BrokerId>,
    total_bytes: u64,
    left_bytes: u64,
    bytes_per_s: u64,
}

/// Lists the moves in progress.
pub(crate) fn list_ongoing_reassignments(
    transport: &mut dyn Transport,
) -> Result<ReassignmentList, AdminError> {
    let mut all = fetch_ongoing_reassignments(transport)?;
    if all.is_empty() {
        // Without the right to read settings, the moves are still listed.
        let left = throttle::fetch(transport).unwrap_or_default();
        // With `--batch`, nothing moves for a moment between two batches.
        if !left.is_empty() && transport.wait_before_retry(BATCH_GAP) {
            all = fetch_ongoing_reassignments(transport)?;
        }
        if all.is_empty() {
            return Ok(ReassignmentList { stale_throttles: left, ..ReassignmentList::default() });
        }
    }

    let replicas = all.iter().flat_map(|moving| {
        moving
            .adding
            .iter()
            .copied()
            .chain(moving.leader)
            .map(|broker| (broker, moving.partition.clone()))
    });
    let replicas: ReplicaIds = replicas.collect();
    let total = |sizes: &BTreeMap<_, _>| {
        let copied = all.iter().filter_map(|moving| moving.copied_and_total_bytes(sizes));
        copied.fold((0, 0), |(done, of), (copied, total_bytes)| (done + copied, of + total_bytes))
    };

    // The rate is the difference between two measurements.
    let before = fetch_replica_sizes(&replicas, transport);
    let now = if total(&before).1 > 0 && transport.wait_before_retry(MEASUREMENT_WINDOW) {
        fetch_replica_sizes(&replicas, transport)
    } else {
        before.clone()
    };
    let (copied_before, _) = total(&before);
    let (copied, total_bytes) = total(&now);

    Ok(ReassignmentList {
        moves: all,
        sizes: now,
        running: Vec::from_iter(throttle::fetch_running_brokers(transport)?),
        total_bytes,
        left_bytes: total_bytes.saturating_sub(copied),
        bytes_per_s: copied.saturating_sub(copied_before),
        ..ReassignmentList::default()
    })
}

impl ReassignmentList {
    fn move_to_text(&self, moving: &OngoingReassignment) -> String {
        let copied = match moving.copied_and_total_bytes(&self.sizes) {
            Some((copied, total)) => {
                format!(" · {} of {} copied", format_bytes(copied), format_bytes(total))
            }
            None => String::new(),
        };
        let waits = match moving.adding.iter().find(|broker| !self.running.contains(broker)) {
            _ if moving.leader.is_none() => " · waits for a leader".to_owned(),
            Some(absent) => format!(" · waits for broker {absent}, which does not run"),
            None => String::new(),
        };
        format!(
            "{} · replicas {} · adding {} · removing {}{copied}{waits}",
            moving.partition,
            join_ids_or_none(&moving.replicas),
            join_ids_or_none(&moving.adding),
            join_ids_or_none(&moving.removing)
        )
    }

    fn move_to_json(&self, moving: &OngoingReassignment) -> Value {
        let known = moving.copied_and_total_bytes(&self.sizes);
        json!({
            "partition": moving.partition.to_string(),
            "replicas": moving.replicas,
            "adding": moving.adding,
            "removing": moving.removing,
            "bytes": known.map(|(_, total)| total),
            "bytes_left": known.map(|(copied, total)| total - copied),
        })
    }

    /// The line below the moves; `None` if their sizes are unknown.
    fn summary(&self) -> Option<String> {
        if !self.stale_throttles.is_empty() {
            return Some(format!(
                "no reassignment in progress; {}",
                self.stale_throttles.describe()
            ));
        }
        if self.total_bytes == 0 {
            return self.moves.is_empty().then(|| "no reassignment in progress".to_owned());
        }

        let estimate = match self.left_bytes.saturating_mul(1_000).checked_div(self.bytes_per_s) {
            Some(left_ms) => format!(
                " · {}/s · about {} left",
                format_bytes(self.bytes_per_s),
                format_duration(left_ms.div_ceil(1_000).max(1) * 1_000)
            ),
            None => String::new(),
        };
        Some(format!(
            "{} · {} of {} to copy{estimate}",
            format_counted_noun(self.moves.len(), "partition"),
            format_bytes(self.left_bytes),
            format_bytes(self.total_bytes)
        ))
    }
}

impl From<ReassignmentList> for Reply {
    fn from(list: ReassignmentList) -> Reply {
        let lines = list.moves.iter().map(|moving| list.move_to_text(moving)).chain(list.summary());
        let data = list.moves.iter().map(|moving| list.move_to_json(moving)).collect();
        let text = Vec::from_iter(lines).join("\n");
        match list.stale_throttles.describe_permanent_rates() {
            Some(rates) => {
                let detailed = format!("{text}\n{rates}");
                Reply::success_with_data(text, data).with_detailed_text(detailed)
            }
            None => Reply::success_with_data(text, data),
        }
    }
}
