//! CompactionKeepsLast: in a compacted partition the last committed record of every key stays, and each remaining
//! record has the offset, key and value that were committed (KIP-58, `LogCleaner`). Checked when a replica has
//! compacted its log, and at the end.
//!
//! Expired tombstones and records of aborted transactions can be missing. A follower that lags can lack a record whose
//! replacement it does not have yet either, so its keys are not checked. A former leader can have uncommitted records
//! beyond the compacted part, so only the part before them is checked.

use crate::sim::check::InvariantViolation;
use crate::sim::world::{SimStepOutcome, World};
use bytes::Bytes;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::records;
use std::collections::{BTreeMap, BTreeSet};

const RULE: &str = "CompactionKeepsLast";

/// A key and a value.
type KeyValue = (Option<Bytes>, Option<Bytes>);

/// The committed records of a partition.
#[derive(Debug, Clone, Default)]
struct CompactionCheckRecords {
    end: i64,
    records: BTreeMap<i64, KeyValue>,
    /// Those of transactions.
    transactional: BTreeSet<i64>,
}

/// Checks that compaction keeps the last committed record of every key.
#[derive(Debug, Clone, Default)]
pub struct CompactionChecker {
    partitions: BTreeMap<PartitionId, CompactionCheckRecords>,
}

impl CompactionChecker {
    pub(super) fn check(&mut self, world: &World, outcome: &SimStepOutcome) -> Result<(), InvariantViolation> {
        let Some(id) = outcome.stepped else { return Ok(()) };
        for event in &outcome.events {
            match event.kind {
                EventKind::HighWatermark { partition, offset, .. } => {
                    self.record_committed(world, partition, id, offset)
                }
                EventKind::LogCleaned { partition, end, .. } => self.check_replica(world, id, partition, end)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// All replicas of all compacted partitions.
    pub(super) fn check_final(&self, world: &World) -> Result<(), InvariantViolation> {
        for partition in self.partitions.keys() {
            world.nodes.keys().try_for_each(|id| self.check_replica(world, *id, *partition, i64::MAX))?;
        }
        Ok(())
    }

    /// Adds what a leader's high watermark has just passed.
    fn record_committed(&mut self, world: &World, partition: PartitionId, leader: BrokerId, high_watermark: i64) {
        // The leader can have failed in this step: any broker's metadata will do, and its disk is still there.
        let mut brokers = world.nodes.values().filter_map(|node| node.broker.as_ref());
        let is_compacted = brokers.any(|broker| is_compacted(broker.metadata_image(), partition));
        let (Some(log), true) = (world.nodes[&leader].disk.partition_log(partition), is_compacted) else { return };
        let contents = self.partitions.entry(partition).or_default();
        for batch in log.batches_from(contents.end) {
            if batch.header.next_offset() > high_watermark {
                return;
            }
            contents.end = batch.header.next_offset();
            if batch.header.is_control() {
                continue;
            }
            for record in records::decode(batch).unwrap_or_default() {
                if batch.header.is_transactional() {
                    contents.transactional.insert(record.offset);
                }
                contents.records.insert(record.offset, (record.key, record.value));
            }
        }
    }

    /// Checks a replica that is compacted up to `clean_end`.
    fn check_replica(
        &self,
        world: &World,
        id: BrokerId,
        partition: PartitionId,
        clean_end: i64,
    ) -> Result<(), InvariantViolation> {
        let Some(contents) = self.partitions.get(&partition) else { return Ok(()) };
        let Some(log) = world.nodes[&id].disk.partition_log(partition) else { return Ok(()) };
        let mut found: BTreeMap<i64, KeyValue> = BTreeMap::new();
        for batch in log.batches.iter().filter(|batch| !batch.header.is_control()) {
            let decoded = records::decode(batch).map_err(|error| {
                build_violation(partition, id, &format!("offset {}: {error}", batch.header.base_offset))
            })?;
            found.extend(decoded.into_iter().map(|record| (record.offset, (record.key, record.value))));
        }
        let mut committed = found.range(..contents.end);
        let other = committed.find(|(offset, pair)| contents.records.get(offset) != Some(*pair)).map(|(at, _)| *at);
        // A former leader can also have a transaction's marker where a record was committed.
        let markers =
            log.batches.iter().filter(|batch| batch.header.is_control()).map(|batch| batch.header.base_offset);
        let other = markers.filter(|offset| contents.records.contains_key(offset)).chain(other).min();
        if let Some(offset) = other.filter(|offset| *offset < clean_end) {
            return Err(build_violation(partition, id, &format!("what is at {offset} was not committed there")));
        }
        if other.is_none() && log.end_offset < contents.end {
            return Ok(());
        }
        let required = contents.last_offsets_by_key(log.start_offset, other.unwrap_or(contents.end));
        match required.into_iter().find(|(_, offset)| !found.contains_key(offset)) {
            Some((key, offset)) => {
                let key = String::from_utf8_lossy(key);
                Err(build_violation(
                    partition,
                    id,
                    &format!("the last record of {key}, committed at {offset}, is gone"),
                ))
            }
            None => Ok(()),
        }
    }
}

impl CompactionCheckRecords {
    /// The offset of each key's last record within a range, if it has to remain.
    fn last_offsets_by_key(&self, from: i64, to: i64) -> BTreeMap<&Bytes, i64> {
        let mut last = BTreeMap::new();
        for (offset, (key, value)) in self.records.range(from..to.max(from)) {
            let Some(key) = key else { continue };
            match value {
                Some(_) if !self.transactional.contains(offset) => last.insert(key, *offset),
                _ => last.remove(key),
            };
        }
        last
    }
}

fn is_compacted(image: &MetadataImage, partition: PartitionId) -> bool {
    let Some(topic) = image.topics.get(&partition.topic) else { return false };
    let configs = image.configs.get(&ConfigResource::Topic(topic.name.clone()));
    configs.and_then(|configs| configs.get("cleanup.policy")).is_some_and(|policy| policy.contains("compact"))
}

fn build_violation(partition: PartitionId, id: BrokerId, what: &str) -> InvariantViolation {
    InvariantViolation { rule: RULE, what: format!("{partition} on broker {id}: {what}") }
}
