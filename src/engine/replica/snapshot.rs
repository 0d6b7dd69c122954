//! The state of the replicas for snapshots.

use super::ReplicaManager;
use super::partition::ReplicaRoleState;
use crate::io::{Ctx, LogReader};
use crate::log::PartitionLog;
use crate::observe::{
    BrokerSnapshotScope, LeaderLogCleanupProgress, PartitionOffsetRange, ReplicaLogOutline,
    ReplicaRole, ReplicaStateReport,
};
use kafkarium_base::log_summary::{BatchSummary, ProducerStateDetail};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::cmp::Reverse;
use std::ops::ControlFlow;

/// The most batches in a report about a log.
const DETAIL_BATCHES_MAX: usize = 400;
/// The most bytes that it scans, so that it costs no more than a fetch.
const DETAIL_BYTES_MAX: usize = 16 << 20;
/// The most leader epochs in it, and in the report of a replica.
const DETAIL_EPOCHS_MAX: usize = 64;
const DETAIL_PRODUCERS_MAX: usize = 64;

/// The newest leader epochs of a log with their first offsets, the oldest first.
fn newest_epochs(log: &PartitionLog) -> Vec<(i32, i64)> {
    let omitted = log.epochs().count().saturating_sub(DETAIL_EPOCHS_MAX);
    log.epochs().skip(omitted).collect()
}

impl ReplicaManager {
    /// The state of all replicas within a scope.
    pub fn snapshot(&self, scope: &BrokerSnapshotScope) -> Vec<ReplicaStateReport> {
        match &scope.partitions {
            None => self.partitions.keys().filter_map(|id| self.replica_snapshot(*id)).collect(),
            Some(requested) => {
                requested.iter().filter_map(|id| self.replica_snapshot(*id)).collect()
            }
        }
    }

    /// The first replica whose high watermark is beyond its log end, which is a bug. Unlike a
    /// snapshot of all replicas, the search copies nothing.
    pub fn find_high_watermark_beyond_log(&self) -> Option<ReplicaStateReport> {
        let mut replicas = self.partitions.iter();
        let (id, _) =
            replicas.find(|(_, replica)| replica.high_watermark > replica.log.end_offset())?;
        self.replica_snapshot(*id)
    }

    /// The replicas that this broker waits for before it advances a high watermark; `None` unless
    /// it leads the partition in this epoch.
    pub fn maximal_isr(&self, id: PartitionId, leader_epoch: i32) -> Option<Vec<BrokerId>> {
        let replica = self.partitions.get(&id)?;
        let leader = replica.as_leader()?;
        (replica.leader_epoch == leader_epoch).then(|| leader.maximal_isr())
    }

    /// The content of one log. Only headers are read; a log that cannot be read shows no batches.
    pub(crate) fn log_outline(
        &self,
        range: PartitionOffsetRange,
        read: &dyn LogReader,
    ) -> Option<ReplicaLogOutline> {
        let replica = self.partitions.get(&range.partition)?;
        let log = &replica.log;

        let mut batches = Vec::new();
        let mut bytes = 0;
        let from = range.from.max(log.start_offset());
        let visited = read.scan_headers(log.id(), from, &mut |header| {
            if header.base_offset >= range.to {
                return ControlFlow::Break(());
            }
            bytes += header.batch_size();
            batches.push(BatchSummary::from_header(header));
            if batches.len() >= DETAIL_BATCHES_MAX || bytes >= DETAIL_BYTES_MAX {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        if visited.is_err() {
            // The next fetch finds the error, and handles it.
            batches.clear();
        }

        // Producers with an open transaction come first, and then those that wrote last, so the
        // limit drops the others.
        let mut producers: Vec<ProducerStateDetail> = log.producer_details().collect();
        let producer_count = producers.len();
        producers.sort_by_key(|producer| {
            (producer.summary.transaction_start_offset().is_none(), Reverse(producer.last_offset))
        });
        producers.truncate(DETAIL_PRODUCERS_MAX);

        Some(ReplicaLogOutline {
            partition: range.partition,
            last_stable_offset: log.last_stable_offset(replica.high_watermark),
            from: range.from,
            batches,
            epochs: newest_epochs(log),
            producers,
            producer_count,
        })
    }

    /// The offset below which retention or compaction may have removed records of a partition, if
    /// this broker leads it.
    pub(crate) fn leader_cleanup_progress(
        &self,
        id: PartitionId,
    ) -> Option<LeaderLogCleanupProgress> {
        let replica = self.partitions.get(&id)?;
        replica.as_leader()?;
        let log = &replica.log;
        let clean_end = if replica.config.cleanup_compact {
            log.end_offset()
        } else {
            log.first_dirty_offset()
        };
        Some(LeaderLogCleanupProgress {
            log: log.id(),
            leader_epoch: replica.leader_epoch,
            clean_end,
        })
    }

    /// The state of one replica. A follower without a leader is reported as idle.
    fn replica_snapshot(&self, id: PartitionId) -> Option<ReplicaStateReport> {
        let replica = self.partitions.get(&id)?;
        let role = match (&replica.role, replica.leader) {
            (ReplicaRoleState::Leader(_), _) => ReplicaRole::Leader,
            (ReplicaRoleState::Follower, Some(_)) => ReplicaRole::Follower,
            (ReplicaRoleState::Follower, None) | (ReplicaRoleState::Idle, _) => ReplicaRole::Idle,
        };

        let leader = replica.as_leader();
        let followers = leader.into_iter().flat_map(|leader| &leader.followers);
        let last_caught_up = followers
            .filter(|(_, progress)| progress.offset < Some(replica.log.end_offset()))
            .filter_map(|(broker, progress)| Some((*broker, progress.caught_up_at?)));

        Some(ReplicaStateReport {
            partition: id,
            log: replica.log.id(),
            role,
            leader_epoch: replica.leader_epoch,
            log_start: replica.log.start_offset(),
            log_end: replica.log.end_offset(),
            persisted_end: replica.log.persisted_end(),
            high_watermark: replica.high_watermark,
            last_stable_offset: replica.log.last_stable_offset(replica.high_watermark),
            blocking_producer_id: replica.log.blocking_producer_id(replica.high_watermark),
            transactional_end: Some(replica.log.transactional_end()),
            size_bytes: replica.log.size_bytes(),
            epochs: newest_epochs(&replica.log),
            isr: leader.map(|leader| leader.isr.clone()).unwrap_or_default(),
            maximal_isr: leader.map(|leader| leader.maximal_isr()).unwrap_or_default(),
            stalled_since: leader.and_then(|leader| leader.stalled_since),
            last_caught_up: last_caught_up.collect(),
        })
    }

    /// Moves a leader's log start, and notifies its followers and readers.
    pub(crate) fn advance_log_start(&mut self, cx: &mut Ctx, id: PartitionId, offset: i64) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        if replica.log.advance_start_offset(cx, offset) {
            self.on_log_start_moved(cx, id);
        }
    }

    /// A log start has moved: tracks the write, and notifies readers and the other replicas.
    pub(super) fn on_log_start_moved(&mut self, cx: &Ctx, id: PartitionId) {
        self.track_unpersisted_write(cx, id);
        self.notify_watchers(id);
        self.notify_log_start(cx, id);
    }
}
