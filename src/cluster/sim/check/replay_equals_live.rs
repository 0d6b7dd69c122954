//! ReplayEqualsLive: a broker's state in memory equals the state that its log produces. Producers
//! are rebuilt from the batches on the disk, and compared when a replica becomes the leader and
//! after a truncation. Metadata is applied from the first record on, and compared when the cluster
//! is idle (redpanda#31483).

use super::list_or_none;
use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::world::{SimBroker, SimStepOutcome, World};
use kafkarium_base::config::TopicConfig;
use kafkarium_base::log_summary::DescribedProducerState;
use kafkarium_engine::controller::image::{MetadataDelta, MetadataImage};
use kafkarium_engine::controller::record;
use kafkarium_engine::log::PartitionLog;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId};
use kafkarium_protocol::records;

const RULE: &str = "ReplayEqualsLive";

pub(super) fn check(
    history: &CommittedBatchHistory,
    world: &World,
    outcome: &SimStepOutcome,
) -> Result<(), InvariantViolation> {
    let Some(id) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        match event.kind {
            EventKind::BecameLeader { partition, .. } | EventKind::Truncated { partition, .. } => {
                check_producers(history, world, id, partition)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// All replicas of all brokers, and their metadata.
pub(super) fn check_all(
    history: &CommittedBatchHistory,
    world: &World,
) -> Result<(), InvariantViolation> {
    for (id, node) in &world.nodes {
        let Some(broker) = &node.broker else { continue };
        for (partition, _, _) in broker.metadata_image().partitions() {
            check_producers(history, world, *id, partition)?;
        }
        check_metadata(*id, node, broker.metadata_image())?;
    }
    Ok(())
}

/// Compares the producer states of a replica with those that a recovery of its log yields.
fn check_producers(
    history: &CommittedBatchHistory,
    world: &World,
    id: BrokerId,
    partition: PartitionId,
) -> Result<(), InvariantViolation> {
    let node = &world.nodes[&id];
    if node.disk.fault().is_some() {
        // Nothing can be read there.
        return Ok(());
    }
    if history.has_lost_damaged_batches(partition) {
        // The producers of those batches stay known, so that they can continue.
        return Ok(());
    }
    let Some(live) =
        node.broker.as_ref().and_then(|broker| broker.replica_manager().partition_log(partition))
    else {
        return Ok(());
    };
    let Some(info) = node.disk.log_summary(live.id()) else { return Ok(()) };

    let replayed = match PartitionLog::recover(&info, &node.disk, &TopicConfig::default()) {
        Ok(replayed) => replayed,
        // Damage that no reader has found yet.
        Err(error) if error.damaged.is_some() => return Ok(()),
        Err(error) => {
            return Err(InvariantViolation::new(RULE, format!("broker {id}: {error}")));
        }
    };

    // Compaction keeps the batch of a producer's last record, but can remove its latest timestamp,
    // as in Kafka. That only changes when the producer expires.
    let is_compacted = world.nodes.values().any(|node| node.disk.was_compacted(partition));
    let comparable = |producer: DescribedProducerState| {
        if is_compacted {
            DescribedProducerState { last_timestamp: 0, ..producer }
        } else {
            producer
        }
    };
    let live: Vec<DescribedProducerState> = live.producers().map(comparable).collect();
    let replayed: Vec<DescribedProducerState> = replayed.producers().map(comparable).collect();
    if live == replayed {
        return Ok(());
    }

    let [live, replayed] =
        [live, replayed].map(|all| list_or_none(all.iter().map(describe_producer)));
    let what =
        format!("{partition} on broker {id}: the producers are {live}, but the log has {replayed}");
    Err(InvariantViolation::new(RULE, what))
}

fn describe_producer(producer: &DescribedProducerState) -> String {
    format!(
        "{} (epoch {}, sequence {}, timestamp {}, coordinator epoch {}, transaction start {})",
        producer.producer_id,
        producer.producer_epoch,
        producer.last_sequence,
        producer.last_timestamp,
        producer.coordinator_epoch,
        list_or_none(producer.transaction_start_offset())
    )
}

/// Compares a broker's metadata with a replay of its metadata log. A log that begins with a
/// snapshot is not replayed, because its beginning is gone.
fn check_metadata(
    id: BrokerId,
    node: &SimBroker,
    live: &MetadataImage,
) -> Result<(), InvariantViolation> {
    let Some(log) = node.disk.log(LogId::METADATA).filter(|log| log.start_offset == 0) else {
        return Ok(());
    };
    let broken =
        |what: String| InvariantViolation::new(RULE, format!("metadata on broker {id}: {what}"));

    let mut image = MetadataImage::default();
    let mut delta = MetadataDelta::default();
    for batch in log.batches.iter().filter(|batch| batch.header.next_offset() <= live.end_offset) {
        let decoded = records::decode(batch).map_err(|error| broken(error.to_string()))?;
        for (offset, value) in (batch.header.base_offset..).zip(decoded) {
            let record = record::decode(value.value.as_deref().unwrap_or_default());
            let record = record.map_err(|error| broken(error.to_string()))?;
            image.apply(offset, batch.header.leader_epoch, &record, &mut delta);
        }
    }

    if image == *live {
        Ok(())
    } else {
        Err(broken(format!("what was applied up to {} is not what the log says", live.end_offset)))
    }
}
