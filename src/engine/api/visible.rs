//! The brokers and partitions in client responses (`KRaftMetadataCache`): only unfenced brokers,
//! and only leaders that are among them.
//!
//! Without an authorizer every client has all rights.

use crate::controller::image::{BrokerImage, MetadataImage, TopicImage};
use crate::controller::record::PartitionState;
use kafka_protocol::messages::BrokerId as WireBrokerId;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use uuid::Uuid;

/// The first version of OffsetCommit and OffsetFetch with topic ids in place of names (KIP-848).
pub(crate) const TOPIC_IDS_FROM: i16 = 10;

/// The value if the operations were not requested.
pub(crate) const OPERATIONS_OMITTED: i32 = i32::MIN;

/// Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs.
pub(crate) const TOPIC_OPERATIONS: i32 =
    1 << 3 | 1 << 4 | 1 << 5 | 1 << 6 | 1 << 7 | 1 << 8 | 1 << 10 | 1 << 11;

/// Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite.
pub(crate) const CLUSTER_OPERATIONS: i32 =
    1 << 5 | 1 << 7 | 1 << 8 | 1 << 9 | 1 << 10 | 1 << 11 | 1 << 12;

/// Read, Delete, Describe, DescribeConfigs, AlterConfigs.
pub(crate) const GROUP_OPERATIONS: i32 = 1 << 3 | 1 << 6 | 1 << 8 | 1 << 10 | 1 << 11;

/// The operations on a described group, if they are requested and the group has no error.
pub(crate) fn group_authorized_operations(is_requested: bool, error_code: i16) -> i32 {
    if is_requested && error_code == 0 { GROUP_OPERATIONS } else { OPERATIONS_OMITTED }
}

/// The topic in a request for offsets, by its name or its id, as the version has it.
///
/// # Errors
/// `UNKNOWN_TOPIC_OR_PARTITION` or `UNKNOWN_TOPIC_ID`.
pub(crate) fn resolve_offsets_topic<'a>(
    image: &'a MetadataImage,
    version: i16,
    name: &str,
    id: Uuid,
) -> Result<&'a TopicImage, ErrorCode> {
    let (found, error) = if version >= TOPIC_IDS_FROM {
        (image.topics.get(&TopicId(id)), ErrorCode::UnknownTopicId)
    } else {
        (image.topic_by_name(name), ErrorCode::UnknownTopicOrPartition)
    };
    found.map(|topic| &**topic).ok_or(error)
}

/// The brokers that clients can see.
pub(crate) fn visible_brokers(
    image: &MetadataImage,
) -> impl Iterator<Item = (BrokerId, &BrokerImage)> {
    image.brokers.iter().filter(|(_, broker)| !broker.fenced).map(|(id, broker)| (*id, broker))
}

/// Whether clients can see a broker.
pub(crate) fn is_broker_visible(image: &MetadataImage, broker: BrokerId) -> bool {
    image.brokers.get(&broker).is_some_and(|broker| !broker.fenced)
}

/// The leader, if clients can reach it.
pub(crate) fn visible_leader(
    image: &MetadataImage,
    partition: &PartitionState,
) -> Result<BrokerId, ErrorCode> {
    partition
        .leader
        .filter(|leader| is_broker_visible(image, *leader))
        .ok_or(ErrorCode::LeaderNotAvailable)
}

/// The replicas on brokers that clients cannot see.
pub(crate) fn offline_replicas(
    image: &MetadataImage,
    partition: &PartitionState,
) -> Vec<WireBrokerId> {
    partition
        .replicas
        .iter()
        .filter(|replica| !is_broker_visible(image, **replica))
        .map(|replica| (*replica).into())
        .collect()
}

/// Broker ids in the form of the protocol.
pub(crate) fn to_wire_ids(brokers: &[BrokerId]) -> Vec<WireBrokerId> {
    brokers.iter().map(|broker| (*broker).into()).collect()
}
