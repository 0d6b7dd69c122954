//! One partition in detail: the log of every replica on one axis of offsets, and where the logs
//! differ.
//!
//! Invariants: there is one partition at a time, with the batches of a bounded range of offsets.
//! Unknown values are `None` or empty. A broker that is down keeps its last report.
//!
//! Not here: the display, and records.

use super::{BrokerId, InSyncCount, LastCaughtUp, PartitionName, Rate, ReplicaSyncStatus};
use kafkarium_base::log_summary::{BatchSummary, ProducerStateDetail};
use std::sync::Arc;

/// The part of a partition's logs that the console requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionDetailRequest {
    pub partition: PartitionName,
    /// The first offset in view.
    pub from: i64,
    /// The offset after the last in view.
    pub to: i64,
}

/// The logs of a partition in detail.
#[derive(Debug, Clone, PartialEq)]
pub struct PartitionDetailView {
    pub name: PartitionName,
    /// The cluster is attached: leader epochs and batches are known only to its brokers.
    pub is_attached: bool,
    /// The partition before it by name.
    pub previous: Option<PartitionName>,
    /// The partition after it by name.
    pub next: Option<PartitionName>,
    /// The leader in the metadata, whether it answers or not.
    pub leader: Option<BrokerId>,
    pub leader_epoch: i32,
    /// The in-sync replicas, in Kafka's order.
    pub isr: Vec<BrokerId>,
    /// The eligible leader replicas (KIP-966).
    pub elr: Vec<BrokerId>,
    /// `min.insync.replicas` of its topic; 0: not known, because the cluster does not return its
    /// settings.
    pub min_isr: u32,
    pub high_watermark: Option<i64>,
    /// Records a second by which it grows.
    pub records_per_s: Option<Rate>,
    /// Since when it does not move although it should.
    pub stalled_since_ms: Option<u64>,
    pub writes: PartitionWriteState,
    /// The end for consumers with read_committed.
    pub last_stable_offset: Option<i64>,
    /// Why it does not move, in a few words.
    pub reason: String,
    /// Every replica in the order of the assignment: the first is the preferred leader.
    pub replicas: Vec<ReplicaLogView>,
    /// Producers the leader knows: those with an open transaction, then those that wrote last.
    pub producers: Vec<ProducerDetailView>,
    /// How many there are; `None`: no leader has reported it.
    pub producer_count: Option<usize>,
    /// The next, present or last truncation.
    pub truncation: Option<TruncationView>,
    /// Consumers that read it from a follower, by name.
    pub follower_readers: Vec<FollowerFetchConsumer>,
}

/// What happens to a write with `acks=all`. The findings on a partition come from the same state,
/// so screens only word it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartitionWriteState {
    /// The metadata names no leader, or one that does not answer.
    NoLeader,
    /// The ISR is smaller than `min.insync.replicas`.
    NotEnoughReplicas,
    /// The leader's disk has no space for records.
    DiskFull,
    /// The high watermark does not move. `waits_for` has not stored the next record.
    Stalled { waits_for: Option<BrokerId> },
    /// The cluster does not return `min.insync.replicas`.
    Unknown,
    /// The leader answers, has enough in-sync replicas, and does not stall. Clients may still not
    /// reach it.
    Accepted,
}

/// A consumer that reads a partition from a follower in its own rack (KIP-392).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FollowerFetchConsumer {
    /// Its client id.
    pub client: Arc<str>,
    /// Its address, as coordinators write it.
    pub host: Arc<str>,
    /// The follower's broker.
    pub broker: BrokerId,
    /// The rack of both.
    pub rack: Option<String>,
}

impl PartitionDetailView {
    pub fn in_sync(&self) -> InSyncCount {
        InSyncCount::of(self.replicas.iter().map(|replica| (replica.role, replica.in_isr)))
    }

    /// The leader's replica.
    pub fn leader_replica(&self) -> Option<&ReplicaLogView> {
        self.replicas.iter().find(|replica| Some(replica.broker) == self.leader)
    }

    /// The log end offset of the leader, or the highest of any replica.
    pub fn log_end(&self) -> Option<i64> {
        let leader_replica = self.leader_replica().and_then(|replica| replica.log_end);
        leader_replica.or_else(|| self.replicas.iter().filter_map(|replica| replica.log_end).max())
    }
}

/// The log of a replica in detail.
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaLogView {
    pub broker: BrokerId,
    pub role: ReplicaSyncStatus,
    /// Its leader epoch; `None` while it has reported nothing.
    pub leader_epoch: Option<i32>,
    /// Its first offset.
    pub log_start: i64,
    /// Its log end offset.
    pub log_end: Option<i64>,
    /// Some leader has committed its records below this offset. After an election, that can be
    /// above the high watermark.
    pub committed_end: i64,
    /// Whether it is in the ISR.
    pub in_isr: bool,
    /// Records of the leader it does not have.
    pub behind: u64,
    /// `None` at the leader's log end, and while it only waits for its next fetch.
    pub last_caught_up: Option<LastCaughtUp>,
    /// The offset at which its log diverges from the leader's: its records from here on will be
    /// truncated.
    pub diverges_at: Option<i64>,
    /// The batches in view; `None` while they have not been read.
    pub batches: Option<Arc<[BatchSummary]>>,
    /// The offset from which on `batches` is complete.
    pub batches_from: i64,
    /// Its leader epochs with their start offsets, in order.
    pub epochs: Arc<[(i32, i64)]>,
}

impl ReplicaLogView {
    /// The leader epoch in which an offset was written.
    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        epoch_at(&self.epochs, offset)
    }

    /// The ranges that compaction has emptied, as far as batches are in view: the first offset of
    /// each and the one after its last.
    pub fn compacted_ranges(&self) -> Vec<(i64, i64)> {
        let mut next = self.batches_from.max(self.log_start);
        let mut gaps = Vec::new();
        // The last batch of a producer is kept without its records.
        for head in
            self.batches.iter().flat_map(|batches| batches.iter()).filter(|head| head.records > 0)
        {
            if head.base_offset > next {
                gaps.push((next, head.base_offset));
            }
            next = next.max(head.last_offset + 1);
        }
        gaps
    }
}

/// The leader epoch in which an offset was written, by a list of epochs and their start offsets.
pub fn epoch_at(epochs: &[(i32, i64)], offset: i64) -> Option<i32> {
    let after = epochs.partition_point(|(_, start)| *start <= offset);
    Some(epochs[after.checked_sub(1)?].0)
}

/// A producer of the partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerDetailView {
    /// Its state in the leader's log.
    pub state: ProducerStateDetail,
    /// Its transactional id, if its coordinator reports one.
    pub transactional_id: Option<Arc<str>>,
}

/// The progress of a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TruncationStage {
    /// A replica has records that the leader does not have, and does not know it yet.
    Diverged,
    /// It asks the new leader where their logs diverge.
    FindingDivergence,
    /// It has truncated its log.
    Truncated,
    /// It fetches what it lacks, or is in sync again.
    Rejoining,
}

/// A replica whose log diverges from the leader's, and the progress of its truncation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TruncationView {
    pub broker: BrokerId,
    /// The leader that it follows.
    pub leader: Option<BrokerId>,
    /// Its log end offset before the truncation.
    pub from: i64,
    /// The offset where the logs diverge: its log end offset after the truncation.
    pub to: i64,
    /// The leader epoch of the truncated records, if it was seen.
    pub epoch: Option<i32>,
    /// The leader epoch that the leader began there.
    pub leader_epoch: i32,
    pub stage: TruncationStage,
    /// When it was truncated.
    pub at_ms: Option<u64>,
    /// Whether it is in sync again.
    pub is_over: bool,
}

impl TruncationView {
    /// How many offsets are truncated.
    pub fn record_count(&self) -> u64 {
        u64::try_from(self.from - self.to).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compacted_ranges_are_known_where_batches_are_in_view() {
        let head = |base_offset, last_offset, records| BatchSummary {
            base_offset,
            last_offset,
            leader_epoch: 0,
            records,
            size_bytes: 70,
            producer_id: 1,
            base_sequence: 0,
            is_transactional: false,
            is_control: false,
        };
        // 0 to 2 and 5 to 9 are compacted. The batch of 8 and 9 is kept because it is the last of
        // its producer.
        let batches = [head(3, 4, 2), head(8, 9, 0), head(10, 10, 1)];
        let mut replica = ReplicaLogView {
            broker: BrokerId(1),
            role: ReplicaSyncStatus::Leader,
            leader_epoch: Some(0),
            log_start: 0,
            log_end: Some(11),
            committed_end: 11,
            in_isr: true,
            behind: 0,
            last_caught_up: None,
            diverges_at: None,
            batches: Some(Arc::from(batches)),
            batches_from: 0,
            epochs: Arc::from([(0, 0)]),
        };
        assert_eq!(replica.compacted_ranges(), [(0, 3), (5, 10)]);
        replica.batches_from = 4;
        assert_eq!(replica.compacted_ranges(), [(5, 10)], "batches before 4 were not read");
        replica.batches = None;
        assert!(replica.compacted_ranges().is_empty());
    }
}
