//! Converts the subscriptions and assignments of classic members, which use topic names, to those
//! of consumer groups, which use topic ids.

use crate::controller::image::MetadataImage;
use crate::group::consumer::record::PartitionSet;
use bytes::Bytes;
use kafkarium_protocol::consumer_protocol::{decode_assignment, encode_assignment};

/// Converts partitions with topic names to topic ids. Omits unknown topics.
pub(crate) fn to_topic_ids(named: &[(String, i32)], metadata: &MetadataImage) -> PartitionSet {
    let mut partitions = PartitionSet::new();
    for (topic, number) in named {
        if let Some(id) = metadata.topic_ids.get(topic) {
            partitions.entry(*id).or_default().insert(*number);
        }
    }
    partitions
}

/// The partitions of an assignment; none if it cannot be read.
pub(crate) fn read_assignment(bytes: &Bytes, metadata: &MetadataImage) -> PartitionSet {
    to_topic_ids(&decode_assignment(bytes.clone()).unwrap_or_default(), metadata)
}

/// Writes partitions as an assignment.
pub(crate) fn write_assignment(partitions: &PartitionSet, metadata: &MetadataImage) -> Bytes {
    let mut named = Vec::new();
    for (topic, numbers) in partitions {
        let Some(topic) = metadata.topics.get(topic) else { continue };
        named.extend(numbers.iter().map(|number| (topic.name.clone(), *number)));
    }
    encode_assignment(&named)
}
