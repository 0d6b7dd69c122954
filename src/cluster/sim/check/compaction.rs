//! CompactionKeepsLast: in a compacted partition the last committed record of every key stays, and
//! each remaining record has the offset, key and value that were committed (KIP-58, `LogCleaner`).
//! Checked when a replica has compacted its log, and at the end.
//!
//! Expired tombstones and records of aborted transactions can be missing. A follower that lags can
//! lack a record whose replacement it does not have yet either, so its keys are not checked. A
//! former leader can have uncommitted records beyond the compacted part, so only the part before
//! them is checked.

use crate::check::InvariantViolation;
use crate::world::chunked_list::ChunkedList;
use crate::world::{SimStepOutcome, World};
use bytes::Bytes;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::records;
use std::collections::BTreeMap;

const RULE: &str = "CompactionKeepsLast";

/// A key and a value.
type KeyValue = (Option<Bytes>, Option<Bytes>);

/// A committed record.
#[derive(Debug, Clone)]
struct CompactionCheckRecord {
    offset: i64,
    content: KeyValue,
    is_transactional: bool,
}

/// The committed records of a partition.
#[derive(Debug, Clone, Default)]
struct CompactionCheckRecords {
    end: i64,
    /// In the order of their offsets.
    records: ChunkedList<CompactionCheckRecord>,
    /// How far any replica is compacted.
    cleaned_end: i64,
    /// Before this offset, only the records that have to remain are known.
    complete_from: i64,
}

/// Checks that compaction keeps the last committed record of every key.
#[derive(Debug, Clone, Default)]
pub(crate) struct CompactionChecker {
    partitions: BTreeMap<PartitionId, CompactionCheckRecords>,
}

impl CompactionChecker {
    pub(super) fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        let Some(id) = outcome.stepped else { return Ok(()) };
        for event in &outcome.events {
            match event.kind {
                EventKind::HighWatermark { partition, offset, .. } => {
                    self.record_committed(world, partition, id, offset)
                }
                EventKind::LogCleaned { partition, end, .. } => {
                    self.check_replica(world, id, partition, end)?;
                    if let Some(contents) = self.partitions.get_mut(&partition) {
                        contents.cleaned_end = contents.cleaned_end.max(end);
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// All replicas of all compacted partitions.
    pub(super) fn check_final(&self, world: &World) -> Result<(), InvariantViolation> {
        for partition in self.partitions.keys() {
            for id in world.nodes.keys() {
                self.check_replica(world, *id, *partition, i64::MAX)?;
            }
        }
        Ok(())
    }

    /// Forgets the records that compaction or retention has removed from any replica.
    pub(super) fn forget_deleted(&mut self, world: &World) {
        self.partitions.retain(|partition, contents| {
            let logs = world.nodes.values().filter_map(|node| node.disk.partition_log(*partition));
            let Some(start) = logs.map(|log| log.start_offset).max() else { return false };
            contents.forget_deleted(start);
            true
        });
    }

    /// Adds what a leader's high watermark has just passed.
    fn record_committed(
        &mut self,
        world: &World,
        partition: PartitionId,
        leader: BrokerId,
        high_watermark: i64,
    ) {
        // The leader can have failed in this step: any broker's metadata will do, and its disk is
        // still there.
        let mut brokers = world.nodes.values().filter_map(|node| node.broker.as_ref());
        if !brokers.any(|broker| is_compacted(broker.metadata_image(), partition)) {
            return;
        }
        let Some(log) = world.nodes[&leader].disk.partition_log(partition) else { return };

        let contents = self.partitions.entry(partition).or_default();
        for batch in log.batches_from(contents.end) {
            if batch.header.next_offset() > high_watermark {
                return;
            }
            let known_end = std::mem::replace(&mut contents.end, batch.header.next_offset());
            if batch.header.is_control() {
                continue;
            }

            let is_transactional = batch.header.is_transactional();
            let new = records::decode(batch)
                .unwrap_or_default()
                .into_iter()
                .filter(|record| record.offset >= known_end);
            contents.records.extend(new.map(|record| CompactionCheckRecord {
                offset: record.offset,
                content: (record.key, record.value),
                is_transactional,
            }));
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
                let what = format!("offset {}: {error}", batch.header.base_offset);
                build_violation(partition, id, &what)
            })?;
            found.extend(
                decoded.into_iter().map(|record| (record.offset, (record.key, record.value))),
            );
        }

        let wrong_record = found
            .range(..contents.end)
            .find(|(offset, pair)| contents.contradicts(**offset, pair))
            .map(|(at, _)| *at);
        // A former leader can also have a transaction's marker where a record was committed.
        let wrong_markers = log
            .batches
            .iter()
            .filter(|batch| batch.header.is_control())
            .map(|batch| batch.header.base_offset)
            .filter(|offset| contents.record_at(*offset).is_some());
        let diverges_at = wrong_markers.chain(wrong_record).min();
        if let Some(offset) = diverges_at
            && offset < clean_end
        {
            let what = format!("what is at {offset} was not committed there");
            return Err(build_violation(partition, id, &what));
        }

        // A follower that lags can lack both a record and its replacement.
        if diverges_at.is_none() && log.end_offset < contents.end {
            return Ok(());
        }

        let checked_end = diverges_at.unwrap_or(contents.end);
        for (key, offset) in contents.last_offsets_by_key(log.start_offset, checked_end) {
            if !found.contains_key(&offset) {
                let key = String::from_utf8_lossy(key);
                let what = format!("the last record of {key}, committed at {offset}, is gone");
                return Err(build_violation(partition, id, &what));
            }
        }
        Ok(())
    }
}

impl CompactionCheckRecords {
    /// The index of the first record at or after an offset.
    fn index_of(&self, offset: i64) -> usize {
        self.records.partition_point(|record| record.offset < offset)
    }

    fn record_at(&self, offset: i64) -> Option<&CompactionCheckRecord> {
        self.records.get(self.index_of(offset)).filter(|record| record.offset == offset)
    }

    /// Whether something else was committed at an offset, as far as that is still known.
    fn contradicts(&self, offset: i64, content: &KeyValue) -> bool {
        self.record_at(offset)
            .map_or(offset >= self.complete_from, |record| record.content != *content)
    }

    /// The offset of each key's last record within a range, if it has to remain.
    fn last_offsets_by_key(&self, from: i64, to: i64) -> BTreeMap<&Bytes, i64> {
        let mut last = BTreeMap::new();
        for record in self.records.range(self.index_of(from)..self.index_of(to)) {
            let (Some(key), value) = &record.content else { continue };
            match value {
                Some(_) if !record.is_transactional => last.insert(key, record.offset),
                _ => last.remove(key),
            };
        }
        last
    }

    /// Forgets the records before a log start offset, and those of the compacted part that need not
    /// remain.
    fn forget_deleted(&mut self, start_offset: i64) {
        self.records.remove_prefix(self.index_of(start_offset));

        if self.cleaned_end > self.complete_from {
            let last = self.last_offsets_by_key(start_offset, self.cleaned_end);
            let remains = |record: &&CompactionCheckRecord| {
                let (key, _) = &record.content;
                record.offset >= self.cleaned_end
                    || key.as_ref().is_some_and(|key| last.get(key) == Some(&record.offset))
            };
            self.records = self.records.iter().filter(remains).cloned().collect();
        }

        self.complete_from = self.complete_from.max(self.cleaned_end).max(start_offset);
    }
}

fn is_compacted(image: &MetadataImage, partition: PartitionId) -> bool {
    let Some(topic) = image.topics.get(&partition.topic) else { return false };
    let configs = image.configs.get(&ConfigResource::Topic(topic.name.clone()));
    configs
        .and_then(|configs| configs.get("cleanup.policy"))
        .is_some_and(|policy| policy.contains("compact"))
}

fn build_violation(partition: PartitionId, id: BrokerId, what: &str) -> InvariantViolation {
    InvariantViolation::new(RULE, format!("{partition} on broker {id}: {what}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content(key: &'static str, value: Option<&'static str>) -> KeyValue {
        (Some(Bytes::from(key)), value.map(Bytes::from))
    }

    #[test]
    fn of_the_compacted_part_only_the_last_record_of_each_key_is_kept_and_still_required() {
        let written =
            [("a", Some("1")), ("b", Some("1")), ("c", Some("1")), ("b", Some("2")), ("c", None)];
        let records = (0..).zip(written.into_iter().chain([("b", Some("3"))])).map(
            |(offset, (key, value))| CompactionCheckRecord {
                offset,
                content: content(key, value),
                is_transactional: false,
            },
        );
        let mut contents = CompactionCheckRecords {
            end: 6,
            records: records.collect(),
            cleaned_end: 5,
            complete_from: 0,
        };
        let before = contents.clone();
        contents.forget_deleted(0);
        assert_eq!(
            contents.records.iter().map(|record| record.offset).collect::<Vec<_>>(),
            [0, 3, 5]
        );
        assert_eq!(contents.last_offsets_by_key(0, 6), before.last_offsets_by_key(0, 6));
        assert!(
            !contents.contradicts(1, &content("b", Some("1"))),
            "another replica compacts later"
        );
        assert!(contents.contradicts(3, &content("b", Some("1"))));
        contents.forget_deleted(4);
        assert_eq!(contents.records.len(), 1);
    }
}
