//! Finds out whether partitions have lost records that were written before the program started. The
//! audit knows no acknowledgement of those, so it cannot count them.
//!
//! Invariant: there is at most one entry for each partition that had records at the start.
//!
//! Not here: the records of this start (`mod.rs`).

use super::DiskLogs;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{EventKind, ReplicaStateReport};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::topic_names::is_internal;
use std::collections::{BTreeMap, BTreeSet};

/// What a partition had at the start, and what its leaders have had since.
#[derive(Debug, Clone, Copy, Default)]
struct EarlierLog {
    /// The offset below which its records are from an earlier start, and committed.
    end: i64,
    /// The lowest offset that a leader has lacked; `None` before the first election.
    lacked_from: Option<i64>,
}

/// The records that partitions had when the program started.
#[derive(Debug, Clone, Default)]
pub struct EarlierRecords {
    partitions: BTreeMap<PartitionId, EarlierLog>,
    /// The brokers that have read their disks since the program started.
    recovered: BTreeSet<BrokerId>,
}

impl EarlierRecords {
    /// Takes the replicas that a broker has found on its disk. Only its first start counts.
    pub fn on_recovered(
        &mut self,
        broker: BrokerId,
        replicas: impl FnOnce() -> Vec<ReplicaStateReport>,
    ) {
        if !self.recovered.insert(broker) {
            return;
        }

        for replica in replicas().iter().filter(|one| one.log_start < one.log_end) {
            let log = self.partitions.entry(replica.partition).or_default();
            log.end = log.end.max(replica.high_watermark);
        }
    }

    /// Whether [`EarlierRecords::on_event`] needs an event.
    pub fn is_concerned_by(event: &EventKind) -> bool {
        matches!(
            event,
            EventKind::BecameLeader { .. }
                | EventKind::LeadsWithLoss { .. }
                | EventKind::LogStartMoved { .. }
        )
    }

    /// Handles an event of any broker.
    pub fn on_event(&mut self, event: &EventKind) {
        match *event {
            EventKind::BecameLeader { partition, log_end: lacked, .. }
            | EventKind::LeadsWithLoss { partition, from: lacked, .. } => {
                let Some(log) = self.partitions.get_mut(&partition) else { return };
                // After a crash, the stored high watermarks are behind. The first leader commits
                // all that it has.
                if log.lacked_from.is_none() {
                    log.end = log.end.max(lacked);
                }
                log.lacked_from = Some(log.lacked_from.map_or(lacked, |from| from.min(lacked)));
            }
            // What retention has deleted can no longer be lost.
            EventKind::LogStartMoved { partition, to } => {
                let has_expired = |log: &EarlierLog| {
                    log.end <= to && log.lacked_from.is_some_and(|from| from >= log.end)
                };
                if self.partitions.get(&partition).is_some_and(has_expired) {
                    self.partitions.remove(&partition);
                }
            }
            _ => {}
        }
    }

    /// The users' topics of which a leader has lacked such records. Without a running leader, they
    /// are lost if no replica's disk has them. `read_disk` returns `None` if it cannot be read.
    pub fn topics_with_losses(
        &self,
        image: &MetadataImage,
        is_running: impl Fn(BrokerId) -> bool,
        mut read_disk: impl FnMut(BrokerId) -> Option<DiskLogs>,
    ) -> BTreeSet<String> {
        let mut disks = BTreeMap::new();
        let mut topics = BTreeSet::new();

        for (id, log) in &self.partitions {
            let Some(state) = image.partition(*id) else { continue };
            let topic = &image.topics[&id.topic].name;
            if is_internal(topic) || topics.contains(topic) {
                continue;
            }

            let disk_lacks_them = |broker: &BrokerId| {
                let disk = disks.entry(*broker).or_insert_with(|| read_disk(*broker));
                disk.as_ref().is_some_and(|disk| disk.end_offset(*id) < log.end)
            };
            if log.lacked_from.is_some_and(|from| from < log.end)
                || (!state.leader.is_some_and(&is_running)
                    && state.replicas.iter().all(disk_lacks_them))
            {
                topics.insert(topic.clone());
            }
        }
        topics
    }
}
