//! The values of a few records, for the scene. The observer knows no contents, so they come from
//! the simulated disks.

use crate::world::World;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::records;
use kafkarium_view::{
    PartitionDetailView, SCENE_DIFFERING_VALUES_MAX, SCENE_VALUES_MAX, SceneTopicView,
};

/// A longer value does not fit beside its record, in bytes.
const VALUE_BYTES_MAX: usize = 12;

/// The first offset whose value is of interest: the start of a short log, or else the first of a
/// few records that not every replica has.
fn first_offset_with_value(partition: &PartitionDetailView) -> Option<i64> {
    let replicas = || partition.replicas.iter();
    let end = replicas().filter_map(|replica| replica.log_end).max()?;
    let start = replicas().map(|replica| replica.log_start).min()?;
    let shared_end =
        replicas().filter_map(|replica| replica.diverges_at.or(replica.log_end)).min()?;

    if end - start <= SCENE_VALUES_MAX {
        return Some(start);
    }
    (end - shared_end <= SCENE_DIFFERING_VALUES_MAX).then_some(shared_end)
}

/// Adds the values that are short texts.
pub(super) fn add_scene_values(topic: &mut SceneTopicView, world: &World) {
    for (partition, _) in &topic.partitions {
        let id = PartitionId::new(topic.id, partition.name.partition);
        let Some(first) = first_offset_with_value(partition) else { continue };

        for replica in &partition.replicas {
            let log = world.nodes.get(&replica.broker).and_then(|node| node.disk.partition_log(id));
            let batches = log.iter().flat_map(|log| log.batches_from(first.max(replica.log_start)));
            let data =
                batches.take(SCENE_VALUES_MAX as usize).filter(|batch| !batch.header.is_control());
            for record in data.flat_map(|batch| records::decode(batch).unwrap_or_default()) {
                let value = record.value.as_deref().filter(|value| value.len() <= VALUE_BYTES_MAX);
                if let Some(Ok(text)) = value.map(str::from_utf8) {
                    topic.values.insert(
                        (partition.name.partition, replica.broker, record.offset),
                        text.to_owned(),
                    );
                }
            }
        }
    }
}
