//! The requests for a view. All of them only read, and none needs more than `Describe`.
//!
//! Not here: when they are sent (`poller`), and their responses (`remote_state`).

use kafka_protocol::messages as m;
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafka_protocol::messages::describe_producers_request::TopicRequest as ProducersOfTopic;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::messages::StreamsGroupDescribeRequest;
use kafkarium_protocol::requests::{
    BROKER_RESOURCE, LATEST_TIMESTAMP, OffsetQuery, TOPIC_RESOURCE, describe_configs_request,
    list_offsets_request,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The metadata log's topic.
const METADATA_TOPIC: &str = "__cluster_metadata";
/// How long a broker may take over a list of moves, in milliseconds.
const TIMEOUT_MS: i32 = 5_000;
/// The most partitions in a response to DescribeTopicPartitions (Kafka's default).
const PARTITIONS_MAX: i32 = 2_000;

/// Partitions by the names of their topics.
pub(super) type PartitionsByTopic<'a> = BTreeMap<&'a str, Vec<i32>>;

fn str_bytes(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn to_group_id(group: &str) -> m::GroupId {
    m::GroupId(str_bytes(group))
}

pub(super) fn build_list_offsets(
    partitions: PartitionsByTopic<'_>,
    replica: i32,
    timestamp: i64,
) -> Request {
    let queries = offset_queries(partitions, timestamp);
    Request::ListOffsets(list_offsets_request(queries).with_replica_id(m::BrokerId(replica)))
}

/// The ends of these partitions for a consumer with `read_committed`.
pub(super) fn build_list_last_stable_offsets(partitions: PartitionsByTopic<'_>) -> Request {
    const READ_COMMITTED: i8 = 1;

    let request = list_offsets_request(offset_queries(partitions, LATEST_TIMESTAMP));
    Request::ListOffsets(request.with_isolation_level(READ_COMMITTED))
}

fn offset_queries(
    partitions: PartitionsByTopic<'_>,
    timestamp: i64,
) -> impl Iterator<Item = OffsetQuery<'_>> {
    partitions.into_iter().flat_map(move |(topic, numbers)| {
        numbers.into_iter().map(move |number| OffsetQuery::new(topic, number, timestamp))
    })
}

/// The sizes of these logs, or of all; with none of them, the disks alone.
pub(super) fn build_describe_log_dirs(partitions: Option<PartitionsByTopic<'_>>) -> Request {
    let topic = |(name, numbers)| {
        DescribableLogDirTopic::default().with_topic(to_topic_name(name)).with_partitions(numbers)
    };
    let topics = partitions.map(|partitions| partitions.into_iter().map(topic).collect());
    Request::DescribeLogDirs(m::DescribeLogDirsRequest::default().with_topics(topics))
}

pub(super) fn build_describe_quorum() -> Request {
    let partitions = vec![PartitionData::default().with_partition_index(0)];
    let topic = TopicData::default()
        .with_topic_name(to_topic_name(METADATA_TOPIC))
        .with_partitions(partitions);
    Request::DescribeQuorum(m::DescribeQuorumRequest::default().with_topics(vec![topic]))
}

/// The eligible leader replicas of topics (KIP-966), from the partition at which the last response
/// has ended.
pub(super) fn build_describe_topic_partitions(
    topics: &[String],
    cursor: Option<Cursor>,
) -> Request {
    // A cursor has to name one of the topics.
    let cursor =
        cursor.filter(|cursor| topics.iter().any(|name| name == cursor.topic_name.0.as_str()));
    let topics =
        topics.iter().map(|name| TopicRequest::default().with_name(to_topic_name(name))).collect();

    let request =
        m::DescribeTopicPartitionsRequest::default().with_topics(topics).with_cursor(cursor);
    Request::DescribeTopicPartitions(request.with_response_partition_limit(PARTITIONS_MAX))
}

/// All brokers with their addresses, including the fenced ones that metadata omits (KIP-1073).
pub(super) fn build_describe_cluster() -> Request {
    Request::DescribeCluster(m::DescribeClusterRequest::default().with_include_fenced_brokers(true))
}

pub(super) fn build_list_reassignments() -> Request {
    let request = m::ListPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(None);
    Request::ListPartitionReassignments(request)
}

pub(super) fn build_list_groups() -> Request {
    Request::ListGroups(m::ListGroupsRequest::default())
}

pub(super) fn build_describe_groups(names: &[Arc<str>]) -> Request {
    let groups = names.iter().map(|name| to_group_id(name)).collect();
    Request::DescribeGroups(m::DescribeGroupsRequest::default().with_groups(groups))
}

pub(super) fn build_consumer_group_describe(names: &[Arc<str>]) -> Request {
    let groups = names.iter().map(|name| to_group_id(name)).collect();
    Request::ConsumerGroupDescribe(
        m::ConsumerGroupDescribeRequest::default().with_group_ids(groups),
    )
}

pub(super) fn build_share_group_describe(names: &[Arc<str>]) -> Request {
    let groups = names.iter().map(|name| to_group_id(name)).collect();
    Request::ShareGroupDescribe(m::ShareGroupDescribeRequest::default().with_group_ids(groups))
}

pub(super) fn build_streams_group_describe(names: &[Arc<str>]) -> Request {
    let group_ids = names.iter().map(|name| to_group_id(name)).collect();
    Request::StreamsGroupDescribe(StreamsGroupDescribeRequest::default().with_group_ids(group_ids))
}

pub(super) fn build_describe_share_offsets(names: &[Arc<str>]) -> Request {
    let group = |name: &Arc<str>| {
        DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(to_group_id(name))
            .with_topics(None)
    };
    let groups = names.iter().map(group).collect();
    Request::DescribeShareGroupOffsets(
        m::DescribeShareGroupOffsetsRequest::default().with_groups(groups),
    )
}

pub(super) fn build_offset_fetch(names: &[Arc<str>]) -> Request {
    let group = |name: &Arc<str>| {
        OffsetFetchRequestGroup::default()
            .with_group_id(to_group_id(name))
            .with_member_epoch(-1)
            .with_topics(None)
    };
    Request::OffsetFetch(
        m::OffsetFetchRequest::default().with_groups(names.iter().map(group).collect()),
    )
}

/// The same of one group, as clusters before 3.0 understand it.
pub(super) fn build_single_offset_fetch(name: &str) -> Request {
    Request::OffsetFetch(
        m::OffsetFetchRequest::default().with_group_id(to_group_id(name)).with_topics(None),
    )
}

pub(super) fn build_list_transactions() -> Request {
    Request::ListTransactions(m::ListTransactionsRequest::default())
}

pub(super) fn build_describe_transactions(ids: &[Arc<str>]) -> Request {
    let ids = ids.iter().map(|id| m::TransactionalId(str_bytes(id))).collect();
    Request::DescribeTransactions(
        m::DescribeTransactionsRequest::default().with_transactional_ids(ids),
    )
}

pub(super) fn build_describe_producers(topic: &str, partition: i32) -> Request {
    let topic = ProducersOfTopic::default()
        .with_name(to_topic_name(topic))
        .with_partition_indexes(vec![partition]);
    Request::DescribeProducers(m::DescribeProducersRequest::default().with_topics(vec![topic]))
}

pub(super) fn build_describe_topic_configs(topics: &[String]) -> Request {
    Request::DescribeConfigs(describe_configs_request(TOPIC_RESOURCE, topics, None))
}

pub(super) fn build_describe_broker_configs(broker: BrokerId) -> Request {
    Request::DescribeConfigs(describe_configs_request(BROKER_RESOURCE, [broker.to_string()], None))
}
