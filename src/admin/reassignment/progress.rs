//! `reassign list`: the moves in progress, the copied data, and the remaining time.
//!
//! Invariants: the progress of a replica is the size of its log as its broker reports it
//! (DescribeLogDirs). The remaining time is measured, never assumed.
//!
//! Not here: moving partitions.

use super::super::{
    AdminError, Transport, format_broker_ids, format_counted_noun, partitions, topics,
};
use super::throttle;
use kafka_protocol::messages::DescribeLogDirsRequest;
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafkarium_base::format::{format_bytes, format_duration};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::to_topic_name;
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

    let mut found = BTreeMap::new();
    for (broker, topics) in of_broker {
        let topics = topics.into_iter().map(|(name, numbers)| {
            DescribableLogDirTopic::default()
                .with_topic(to_topic_name(name))
                .with_partitions(numbers)
        });
        let request = DescribeLogDirsRequest::default().with_topics(Some(topics.collect()));
        let result =
            transport.send(DestinationBroker::Broker(broker), Request::DescribeLogDirs(request));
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
    replicas: String,
    fields: Value,
    adding: Vec<BrokerId>,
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
    let mut all = Vec::new();
    for topic in &partitions::list_reassignments(transport)? {
        for part in &topic.partitions {
            let partition =
                PartitionArg { topic: topic.name.0.to_string(), partition: part.partition_index };
            let list = |ids: &[kafka_protocol::messages::BrokerId]| {
                ids.iter().map(|id| id.0).collect::<Vec<_>>()
            };
            let adding = format_broker_ids(&part.adding_replicas);
            let removing = format_broker_ids(&part.removing_replicas);
            all.push(OngoingReassignment {
                replicas: format!(
                    "replicas {} · adding {adding} · removing {removing}",
                    format_broker_ids(&part.replicas)
                ),
                fields: json!({
                    "partition": partition.to_string(),
                    "replicas": list(&part.replicas),
                    "adding": list(&part.adding_replicas),
                    "removing": list(&part.removing_replicas),
                }),
                adding: part.adding_replicas.iter().map(|id| BrokerId(id.0)).collect(),
                leader: None,
                partition,
            });
        }
    }

    let names: BTreeSet<String> = all.iter().map(|moving| moving.partition.topic.clone()).collect();
    if !names.is_empty() {
        let leaders = topics::fetch_leaders(&names.into_iter().collect::<Vec<_>>(), transport)?;
        all.iter_mut().for_each(|moving| moving.leader = leaders.get(&moving.partition).copied());
    }
    Ok(all)
}

/// Lists the moves in progress.
pub(crate) fn list_ongoing_reassignments(
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let mut all = fetch_ongoing_reassignments(transport)?;
    if all.is_empty() {
        // Without the right to read settings, the moves are still listed.
        let left = throttle::fetch(transport).unwrap_or_default();
        // With `--batch`, nothing moves for a moment between two batches.
        if !left.is_empty() && transport.wait_before_retry(BATCH_GAP) {
            all = fetch_ongoing_reassignments(transport)?;
        }
        if all.is_empty() {
            let mut text = "no reassignment in progress".to_owned();
            if !left.is_empty() {
                text = format!("{text}; {}", left.describe());
            }
            return Ok(Reply::success_with_data(text, json!([])));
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
    let now = if total(&before).1 > 0 && transport.wait_before_retry(MEASUREMENT_WINDOW) {
        fetch_replica_sizes(&replicas, transport)
    } else {
        before.clone()
    };
    let (was, _) = total(&before);
    let (copied, total_bytes) = total(&now);
    let left = total_bytes.saturating_sub(copied);
    let rate = copied.saturating_sub(was);
    let left_ms = (rate > 0).then(|| left.saturating_mul(1_000) / rate);

    let mut lines = Vec::new();
    let mut data = Vec::new();
    let running = throttle::fetch_running_brokers(transport)?;
    for moving in &all {
        let known = moving.copied_and_total_bytes(&now);
        let shown = known.map(|(copied, total_bytes)| {
            format!(" · {} of {} copied", format_bytes(copied), format_bytes(total_bytes))
        });
        let waits = match moving.adding.iter().find(|broker| !running.contains(broker)) {
            _ if moving.leader.is_none() => " · waits for a leader".to_owned(),
            Some(absent) => format!(" · waits for broker {absent}, which does not run"),
            None => String::new(),
        };
        lines.push(format!(
            "{} · {}{}{waits}",
            moving.partition,
            moving.replicas,
            shown.unwrap_or_default()
        ));
        let mut fields = moving.fields.clone();
        fields["bytes"] = json!(known.map(|(_, total_bytes)| total_bytes));
        fields["bytes_left"] = json!(known.map(|(copied, total_bytes)| total_bytes - copied));
        data.push(fields);
    }

    if total_bytes > 0 {
        let estimate = left_ms.map(|left_ms| {
            format!(
                " · {}/s · about {} left",
                format_bytes(rate),
                format_duration(left_ms.div_ceil(1_000).max(1) * 1_000)
            )
        });
        let moving = format_counted_noun(all.len(), "partition");
        let estimate = estimate.unwrap_or_default();
        lines.push(format!(
            "{moving} · {} of {} to copy{estimate}",
            format_bytes(left),
            format_bytes(total_bytes)
        ));
    }
    Ok(Reply::success_with_data(lines.join("\n"), Value::Array(data)))
}
