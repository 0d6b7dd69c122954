//! `reassign list`: the moves in progress, the copied data, and the remaining time.
//!
//! Invariants: the progress of a replica is the size of its log as its broker reports it
//! (DescribeLogDirs). The remaining time follows from how fast the gap between the leaders and the
//! new replicas shrinks, and there is none while it does not.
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

/// The growth of new replicas is measured for at most this many seconds.
const MEASURED_SECONDS_MAX: u64 = 5;

/// After this long, a reassigner has started its next batch.
const BATCH_GAP: Duration = Duration::from_millis(2_500);

/// Replicas: a broker and a partition.
type ReplicaIds = BTreeSet<(BrokerId, PartitionArg)>;

/// The sizes of replicas, in bytes.
type ReplicaSizes = BTreeMap<(BrokerId, PartitionArg), u64>;

/// The size of replicas on their brokers, in bytes. Those that no broker reports are left out.
pub(super) fn fetch_replica_sizes(
    replicas: &ReplicaIds,
    transport: &mut dyn Transport,
) -> ReplicaSizes {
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
    fn copied_and_total_bytes(&self, sizes: &ReplicaSizes) -> Option<(u64, u64)> {
        let total_bytes = self.size_on(self.leader?, sizes)?;
        let copied = self.adding.iter().filter_map(|broker| self.size_on(*broker, sizes));
        let copied: u64 = copied.map(|size| size.min(total_bytes)).sum();
        Some((copied, total_bytes.saturating_mul(self.adding.len() as u64)))
    }

    fn size_on(&self, broker: BrokerId, sizes: &ReplicaSizes) -> Option<u64> {
        sizes.get(&(broker, self.partition.clone())).copied()
    }
}

/// How the new replicas on one broker have fared between two measurements. The rates are in bytes
/// per second.
#[derive(Debug, Clone, Copy, Default)]
struct CopyProgress {
    /// What they lack at the second one.
    gap_bytes: u64,
    copied_per_s: u64,
    /// The growth of their leaders' logs.
    written_per_s: u64,
    /// The limit for what the broker receives.
    throttle: Option<u64>,
}

impl CopyProgress {
    /// The progress of each broker with new replicas, from two measurements that are `seconds`
    /// apart.
    fn measure(
        moves: &[OngoingReassignment],
        [before, now]: [&ReplicaSizes; 2],
        seconds: u64,
        throttles: &throttle::ConfiguredReplicationThrottles,
    ) -> BTreeMap<BrokerId, CopyProgress> {
        let mut brokers: BTreeMap<BrokerId, CopyProgress> = BTreeMap::new();
        for moving in moves {
            let Some(leader) = moving.leader else { continue };
            let Some(full_bytes) = moving.size_on(leader, now) else { continue };
            let growth = |broker| {
                let sizes = moving.size_on(broker, now).zip(moving.size_on(broker, before));
                sizes.map_or(0, |(now, before)| now.saturating_sub(before) / seconds)
            };

            for &broker in &moving.adding {
                let progress = brokers.entry(broker).or_default();
                let copied_bytes = moving.size_on(broker, now).unwrap_or(0);
                progress.gap_bytes += full_bytes.saturating_sub(copied_bytes);
                progress.copied_per_s += growth(broker);
                progress.written_per_s += growth(leader);
            }
        }

        for (broker, progress) in &mut brokers {
            let received = moves.iter().filter(|moving| moving.adding.contains(broker));
            let topics = received.map(|moving| &moving.partition.topic);
            progress.throttle = throttles.follower_rate(*broker, topics);

            // A throttled broker fetches in bursts, so one measurement can exceed its rate.
            progress.copied_per_s =
                progress.copied_per_s.min(progress.throttle.unwrap_or(u64::MAX));
        }
        brokers
    }

    /// Whether it has copied nothing, under a throttle that lets it catch up.
    fn is_paused(&self) -> bool {
        self.gap_bytes > 0
            && self.copied_per_s == 0
            && self.throttle.is_some_and(|rate| rate > self.written_per_s)
    }

    /// The time until the gap is closed, in milliseconds; `None` if it does not shrink.
    fn left_ms(&self) -> Option<u64> {
        // A replica that has caught up lacks only the newest writes.
        if self.gap_bytes <= self.written_per_s.min(self.copied_per_s) {
            return Some(0);
        }
        let gained_per_s = self.copied_per_s.saturating_sub(self.written_per_s);
        self.gap_bytes.saturating_mul(1_000).checked_div(gained_per_s)
    }

    /// Why the gap on a broker does not shrink; `None` if it does, or if nothing is written.
    fn describe_lag(&self, broker: BrokerId) -> Option<String> {
        if self.left_ms().is_some() || self.written_per_s == 0 {
            return None;
        }

        let written = format!("{}/s are written", format_bytes(self.written_per_s));
        let rates = format!("{written}, and {}/s are copied", format_bytes(self.copied_per_s));
        Some(match self.throttle {
            Some(rate) if rate <= self.written_per_s => format!(
                "broker {broker} cannot catch up: its throttle is {}/s, and {written}",
                format_bytes(rate)
            ),
            Some(rate) => format!(
                "the gap on broker {broker} has not shrunk: {rates} under a throttle of {}/s",
                format_bytes(rate)
            ),
            None => format!("the gap on broker {broker} has not shrunk: {rates}"),
        })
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
    /// The sizes of the leaders and the new replicas.
    sizes: ReplicaSizes,
    running: Vec<BrokerId>,
    total_bytes: u64,
    left_bytes: u64,
    progress: BTreeMap<BrokerId, CopyProgress>,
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

    let before = fetch_replica_sizes(&replicas, transport);
    let mut now = before.clone();
    let mut progress = BTreeMap::new();
    let mut throttles = None;
    let running = throttle::fetch_running_brokers(transport)?;

    // The rates are the difference between two measurements. A throttled broker pauses between its
    // fetches, so the second one is repeated until each has fetched.
    for seconds in 1..=MEASURED_SECONDS_MAX {
        if total(&before).1 == 0 || !transport.wait_before_retry(Duration::from_secs(1)) {
            break;
        }
        now = fetch_replica_sizes(&replicas, transport);
        let throttles =
            throttles.get_or_insert_with(|| throttle::fetch(transport).unwrap_or_default());
        progress = CopyProgress::measure(&all, [&before, &now], seconds, throttles);
        if !progress.iter().any(|(broker, one)| running.contains(broker) && one.is_paused()) {
            break;
        }
    }
    let (copied, total_bytes) = total(&now);

    Ok(ReassignmentList {
        moves: all,
        sizes: now,
        running,
        total_bytes,
        left_bytes: total_bytes.saturating_sub(copied),
        progress,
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

    /// The rate and the time that the slowest broker needs, or why a broker does not gain.
    fn estimate(&self) -> Option<String> {
        if let Some(lag) = self.progress.iter().find_map(|(id, one)| one.describe_lag(*id)) {
            return Some(lag);
        }

        let copied_per_s: u64 = self.progress.values().map(|one| one.copied_per_s).sum();
        if copied_per_s == 0 {
            return None;
        }

        let rate = format_bytes(copied_per_s);
        let times: Option<Vec<u64>> = self.progress.values().map(CopyProgress::left_ms).collect();
        Some(match times.into_iter().flatten().max() {
            Some(left_ms) => {
                let left = format_duration(left_ms.div_ceil(1_000).max(1) * 1_000);
                format!("{rate}/s · about {left} left")
            }
            None => format!("{rate}/s"),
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

        let estimate = self.estimate().map(|text| format!(" · {text}")).unwrap_or_default();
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
