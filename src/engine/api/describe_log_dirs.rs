//! DescribeLogDirs (key 35, versions 1 to 5): the sizes of this broker's logs, by log directory,
//! with those that move (KIP-113, KIP-827). The names of the directories are constants, because the
//! engine uses no files. The live host adds the sizes of the disk.

use crate::api::{ReplicaManagerRequest, RequestContext};
pub use crate::config::log_dir_path;
use crate::io::Ctx;
use crate::replica::partition::Replica;
use crate::replica::{ReplicaManager, ReplicaManagerContext};
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafka_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::{LogDirNumber, PartitionId};
use std::collections::{BTreeMap, BTreeSet};

const UNKNOWN_SIZE: i64 = -1;

/// This broker's log directory with a name.
pub(crate) fn find_log_dir(env: &ReplicaManagerContext, path: &str) -> Option<LogDirNumber> {
    LogDirNumber::first_n(env.config.log_dirs).find(|dir| log_dir_path(env.broker, *dir) == path)
}

/// The logs of a directory, by topic.
type LogsByTopic = BTreeMap<String, Vec<DescribeLogDirsPartition>>;

fn requested_partitions(topic: &DescribableLogDirTopic) -> impl Iterator<Item = (&str, i32)> {
    topic.partitions.iter().map(|number| (topic.topic.as_str(), *number))
}

/// A replica's current log and its future one, each with its directory
/// (`ReplicaManager.describeLogDirs`).
fn describe_logs(
    replicas: &ReplicaManager,
    id: PartitionId,
    replica: &Replica,
) -> impl Iterator<Item = (LogDirNumber, DescribeLogDirsPartition)> {
    let end = replica.log.end_offset();
    let current = describe_log(id, replica.log.size_bytes(), replica.high_watermark - end);
    let future = replicas.moves.future_log(id).map(|future| {
        let described = describe_log(id, future.size_bytes, end - future.end_offset());
        (future.log.dir(), described.with_is_future_key(true))
    });
    std::iter::once((replica.log.id().dir(), current)).chain(future)
}

fn describe_log(id: PartitionId, size: u64, lag: i64) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition::default()
        .with_partition_index(id.partition)
        .with_partition_size(i64::try_from(size).unwrap_or(i64::MAX))
        .with_offset_lag(lag.max(0))
}

/// Responds with the requested logs, or all.
impl ReplicaManagerRequest for DescribeLogDirsRequest {
    /// Lists this broker's logs of the requested partitions, by log directory and topic.
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        &RequestContext { token, .. }: &RequestContext,
        request: &Self,
    ) {
        let requested: Option<BTreeSet<(&str, i32)>> = request
            .topics
            .as_ref()
            .map(|topics| topics.iter().flat_map(requested_partitions).collect());
        let is_requested = |topic: &str, id: PartitionId| {
            requested.as_ref().is_none_or(|requested| requested.contains(&(topic, id.partition)))
        };

        let mut dirs: BTreeMap<LogDirNumber, LogsByTopic> =
            LogDirNumber::first_n(env.config.log_dirs)
                .map(|dir| (dir, LogsByTopic::new()))
                .collect();
        for (id, replica) in
            replicas.replicas().filter(|(id, replica)| is_requested(&replica.topic, *id))
        {
            for (dir, log) in describe_logs(replicas, id, replica) {
                dirs.entry(dir)
                    .or_default()
                    .entry(replica.topic.to_string())
                    .or_default()
                    .push(log);
            }
        }

        let results = dirs.into_iter().map(|(dir, topics)| {
            let topics = topics.into_iter().map(|(name, partitions)| {
                DescribeLogDirsTopic::default()
                    .with_name(TopicName(StrBytes::from_string(name)))
                    .with_partitions(partitions)
            });
            DescribeLogDirsResult::default()
                .with_log_dir(StrBytes::from_string(log_dir_path(env.broker, dir)))
                .with_topics(topics.collect())
                .with_total_bytes(UNKNOWN_SIZE)
                .with_usable_bytes(UNKNOWN_SIZE)
        });
        let response = DescribeLogDirsResponse::default().with_results(results.collect());
        cx.respond(token, Response::DescribeLogDirs(response));
    }
}
