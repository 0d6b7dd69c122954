//! `topic describe` after a `wait`.
//!
//! `wait` reads the newest metadata of the cluster, and `topic describe` asks a broker, which
//! applies a change a moment later.
//!
//! Invariant: a description that agrees with the `wait` takes the same requests and the same time
//! as one without a `wait`.

use super::{CommandResult, HostClients, HostQueries, HostTime};
use kafkarium_admin::{PartitionDescription, TopicDescription, describe_topic};
use kafkarium_base::time::Instant;
use kafkarium_command::predicate::PartitionMetric;
use kafkarium_command::{ClusterPredicate, PartitionArg, Reply};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_view::cluster_api::ClusterReportScope;
use std::sync::Arc;
use std::time::Duration;

/// How long after a `wait` the brokers may take to catch up with it, in milliseconds.
const CATCH_UP_MS: u64 = 3_000;
/// The pause before a description is requested again, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 25;

/// What the last `wait` for leaders, replicas or an epoch has seen.
#[derive(Debug, Clone)]
pub struct AwaitedMetadata {
    image: Arc<MetadataImage>,
    /// The partition of a `wait leader` that has found the leader dead, which the metadata shows
    /// only after the controller has fenced it.
    leaderless: Option<PartitionArg>,
    /// The `wait` has counted partitions. It says nothing of one that has changed since.
    is_of_count: bool,
    /// From then on, `topic describe` takes what it gets.
    expires_at: Instant,
}

/// Keeps the present metadata if the condition that has just become true is about it.
pub(super) fn note_awaited(host: &mut (impl HostQueries + HostTime), predicate: &ClusterPredicate) {
    let leaderless = match predicate {
        ClusterPredicate::WithSelector { inner, .. } => return note_awaited(host, inner),
        ClusterPredicate::Leader { partition, .. } => {
            has_no_live_leader(host, partition).then(|| partition.clone())
        }
        ClusterPredicate::ReplicaList { .. }
        | ClusterPredicate::PartitionMetric { metric: PartitionMetric::LeaderEpoch, .. } => None,
        _ if predicate.partition_problem().is_some() => None,
        _ => return,
    };
    let Some(image) = host.metadata_image() else { return };

    let now = host.cluster_time();
    let is_of_count = matches!(predicate, ClusterPredicate::ClusterMetric { .. });
    let expires_at = now.plus_millis(CATCH_UP_MS);
    let mut awaited = AwaitedMetadata { image, leaderless, is_of_count, expires_at };
    host.with_awaited_metadata(|kept| {
        // What an earlier `wait` has seen of a single partition still holds.
        if is_of_count && let Some(earlier) = kept.take().filter(|kept| now < kept.expires_at) {
            awaited.leaderless = earlier.leaderless;
            awaited.is_of_count = earlier.is_of_count;
        }
        *kept = Some(awaited);
    });
}

/// Executes `topic describe`, again while its result is behind a recent `wait`.
pub(super) fn execute_describe(
    host: &mut (impl HostClients + HostQueries + HostTime),
    name: &str,
) -> CommandResult {
    let awaited = host.with_awaited_metadata(|kept| kept.clone());

    // The number of attempts is limited too, because a live clock can be slow or paused.
    let mut retries_left = CATCH_UP_MS / RETRY_BACKOFF_MS;
    loop {
        let result = describe_topic(name, &mut *host.new_transport()?);
        let is_behind = awaited.as_ref().is_some_and(|awaited| {
            host.cluster_time() < awaited.expires_at && awaited.is_ahead_of(&result, name, host)
        });

        let backoff = Duration::from_millis(RETRY_BACKOFF_MS);
        if !is_behind || retries_left == 0 || !host.new_transport()?.wait_before_retry(backoff) {
            return Ok(result.map_or_else(|failure| failure, Reply::from));
        }
        retries_left -= 1;
    }
}

impl AwaitedMetadata {
    /// Whether a broker has described the topic or partition `name` from older metadata, or a new
    /// leader has not taken over yet.
    fn is_ahead_of(
        &self,
        result: &Result<TopicDescription, Reply>,
        name: &str,
        host: &mut impl HostQueries,
    ) -> bool {
        let Some(present) = host.metadata_image() else { return false };
        let description = match result {
            Ok(description) => description,
            Err(failure) => {
                let is_unknown = matches!(
                    failure,
                    Reply::Failed { error_code: Some(ErrorCode::UnknownTopicOrPartition), .. }
                );
                return is_unknown && has_name(&self.image, name) && has_name(&present, name);
            }
        };

        let topic = &description.topic;
        let Some(seen) = self.image.topic_by_name(&topic.name) else { return false };
        if present.topic_ids.get(&topic.name) != Some(&seen.id) {
            // The topic was deleted after the `wait`.
            return false;
        }
        let lacks_partitions =
            description.is_whole_topic && description.partitions.len() < seen.partitions.len();
        if TopicId(topic.id) != seen.id || lacks_partitions {
            return true;
        }

        description.partitions.iter().any(|described| {
            let id = PartitionId::new(seen.id, described.number);
            let partition = PartitionArg { topic: topic.name.clone(), partition: described.number };
            let names_dead_leader = self.leaderless.as_ref() == Some(&partition)
                && described.leader.is_some()
                && has_no_live_leader(host, &partition);

            match (self.image.partition(id), present.partition(id)) {
                (Some(seen), Some(present)) => {
                    let is_taking_over = described.is_leader_unready
                        && (!self.is_of_count
                            || (seen == present && !has_no_live_leader(host, &partition)));
                    is_older(described, seen, present) || is_taking_over || names_dead_leader
                }
                _ => false,
            }
        })
    }
}

/// Whether a description is older than the state that `wait` has `seen`. Replicas change within a
/// leader epoch, so a description with other ones is older unless they are the `present` ones.
fn is_older(
    described: &PartitionDescription,
    seen: &PartitionState,
    present: &PartitionState,
) -> bool {
    let is_same_set = |one: &[BrokerId], other: &[BrokerId]| {
        one.len() == other.len() && one.iter().all(|id| other.contains(id))
    };
    let has_replicas_of = |state: &PartitionState| {
        described.replicas == state.replicas && is_same_set(&described.isr, &state.isr)
    };

    described.leader_epoch < seen.leader_epoch
        || (described.leader_epoch == seen.leader_epoch
            && !has_replicas_of(seen)
            && !has_replicas_of(present))
}

/// Whether the metadata has a topic or a partition of this name.
fn has_name(image: &MetadataImage, name: &str) -> bool {
    let has_partition = |PartitionArg { topic, partition }| {
        let id = image.topic_ids.get(&topic).map(|id| PartitionId::new(*id, partition));
        id.is_some_and(|id| image.partition(id).is_some())
    };
    image.topic_by_name(name).is_some() || name.parse().is_ok_and(has_partition)
}

fn has_no_live_leader(host: &mut impl HostQueries, partition: &PartitionArg) -> bool {
    host.query_state(&ClusterReportScope::BROKERS, |cluster| cluster.leader(partition))
        == Some(None)
}
