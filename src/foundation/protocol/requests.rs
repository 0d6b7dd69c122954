//! Builds the requests that many clients send, and names the codes in them for clients and brokers.

use crate::messages::to_str_bytes;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{
    BrokerId, DescribeConfigsRequest, FindCoordinatorRequest, ListOffsetsRequest, TopicName,
};
use std::collections::BTreeMap;

// The key types of FindCoordinator (Kafka's `CoordinatorType`).
pub const GROUP_KEY: i8 = 0;
pub const TRANSACTION_KEY: i8 = 1;
pub const SHARE_KEY: i8 = 2;

// The resource types in requests about configurations (Kafka's `ConfigResource.Type`).
pub const TOPIC_RESOURCE: i8 = 2;
pub const BROKER_RESOURCE: i8 = 4;
pub const BROKER_LOGGER_RESOURCE: i8 = 8;
pub const CLIENT_METRICS_RESOURCE: i8 = 16;
pub const GROUP_RESOURCE: i8 = 32;

/// The timestamp with which ListOffsets asks for the end of a log.
pub const LATEST_TIMESTAMP: i64 = -1;
/// The timestamp for the log start offset.
pub const EARLIEST_TIMESTAMP: i64 = -2;
/// The timestamp for the first offset on the broker's disk (KIP-405).
pub const EARLIEST_LOCAL_TIMESTAMP: i64 = -4;

/// The replica id of a consumer in ListOffsets. Only the leader answers it, and the log ends at the
/// high watermark.
pub const CONSUMER_REPLICA_ID: i32 = -1;
/// The replica id with which any replica answers, up to its log end offset.
pub const DEBUGGING_REPLICA_ID: i32 = -2;

/// The partitions that one request may create
/// (`ReplicationControlManager.MAX_PARTITIONS_PER_BATCH`).
pub const NEW_PARTITIONS_MAX: usize = 10_000;
/// Kafka's message for more. Its code, POLICY_VIOLATION, also has other causes.
pub const TOO_MANY_PARTITIONS_MESSAGE: &str = "Excessively large number of partitions per request.";

/// Asks for the coordinator of one key, in the form that has batches of keys (KIP-699). The
/// first such request also creates the topic of those coordinators.
pub fn find_coordinator_request(key_type: i8, key: &str) -> FindCoordinatorRequest {
    FindCoordinatorRequest::default()
        .with_key_type(key_type)
        .with_coordinator_keys(vec![to_str_bytes(key)])
}

/// What ListOffsets asks of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetQuery<'a> {
    pub topic: &'a str,
    pub partition: i32,
    /// Milliseconds since 1970, or a value such as [`LATEST_TIMESTAMP`].
    pub timestamp: i64,
    /// The leader epoch that the broker has to be in; −1: any.
    pub leader_epoch: i32,
}

impl<'a> OffsetQuery<'a> {
    /// A query that a leader of any epoch answers.
    pub fn new(topic: &'a str, partition: i32, timestamp: i64) -> OffsetQuery<'a> {
        OffsetQuery { topic, partition, timestamp, leader_epoch: -1 }
    }
}

/// Asks for offsets as a consumer with `read_uncommitted` does. The topics are sorted by name, and
/// their partitions keep their order.
pub fn list_offsets_request<'a>(
    queries: impl IntoIterator<Item = OffsetQuery<'a>>,
) -> ListOffsetsRequest {
    let mut by_topic: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for query in queries {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(query.partition)
            .with_current_leader_epoch(query.leader_epoch)
            .with_timestamp(query.timestamp);
        by_topic.entry(query.topic).or_default().push(partition);
    }

    let topics = by_topic.into_iter().map(|(name, partitions)| {
        let name = TopicName(to_str_bytes(name));
        ListOffsetsTopic::default().with_name(name).with_partitions(partitions)
    });
    ListOffsetsRequest::default()
        .with_replica_id(BrokerId(CONSUMER_REPLICA_ID))
        .with_topics(topics.collect())
}

/// Asks for the settings of resources of one type: those in `keys`, or all for `None`.
pub fn describe_configs_request(
    resource_type: i8,
    names: impl IntoIterator<Item = impl AsRef<str>>,
    keys: Option<&[&str]>,
) -> DescribeConfigsRequest {
    let keys = keys.map(|keys| keys.iter().copied().map(to_str_bytes).collect::<Vec<_>>());
    let resources = names.into_iter().map(|name| {
        DescribeConfigsResource::default()
            .with_resource_type(resource_type)
            .with_resource_name(to_str_bytes(name.as_ref()))
            .with_configuration_keys(keys.clone())
    });
    DescribeConfigsRequest::default().with_resources(resources.collect())
}
