//! The values of short logs, for the scene. The observer knows no contents, so they come from the
//! simulated disks.

use crate::world::World;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::records;
use kafkarium_view::{SCENE_VALUES_MAX, SceneTopicView};

/// A longer value does not fit beside its record, in bytes.
const VALUE_BYTES_MAX: usize = 12;

/// Adds the values that are short texts, of each log with few records.
pub(super) fn add_scene_values(topic: &mut SceneTopicView, world: &World) {
    for (partition, _) in &topic.partitions {
        let id = PartitionId::new(topic.id, partition.name.partition);
        let replicas = partition.replicas.iter();
        for replica in replicas
            .filter(|one| one.log_end.is_some_and(|end| end - one.log_start <= SCENE_VALUES_MAX))
        {
            let log = world.nodes.get(&replica.broker).and_then(|node| node.disk.partition_log(id));
            let batches = log.iter().flat_map(|log| log.batches_from(replica.log_start));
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
