//! The work that Kafka's periodic checks would do on a broker now. This broker sets its timers on
//! demand instead, and the simulator compares the two (`check/nothing_overdue.rs`).
//!
//! Invariant: the search visits all replicas and the coordinators of groups and transactions. It
//! uses none of the timers and schedules that select the broker's own work. It changes nothing, and
//! no broker calls it.

use crate::broker::Broker;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::fmt;

/// What a periodic check would do in a partition. The fields make it differ from the work that is
/// left after some progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DueWorkKind {
    /// A follower lags, and has to leave the ISR.
    IsrShrink { follower: BrokerId },
    /// A throttle holds back a follower's records, although it no longer applies.
    ThrottleEnd { follower: BrokerId },
    /// The first segment has to be deleted.
    Retention { log_start: i64 },
    /// The next append has to close the active segment.
    Roll { base_offset: i64 },
    /// The log has to be compacted.
    Compaction { first_dirty: i64 },
    /// A producer has been idle for `producer.id.expiration.ms`.
    ProducerExpiry { producer_id: i64 },
    /// A transaction has timed out, or its transactional id has expired.
    TransactionExpiry { producer_id: i64 },
    /// Offsets or empty groups have expired.
    OffsetExpiry,
}

impl fmt::Display for DueWorkKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DueWorkKind::IsrShrink { follower } => {
                write!(f, "the removal of broker {follower} from the ISR")
            }
            DueWorkKind::ThrottleEnd { follower } => {
                write!(f, "the end of the throttle for broker {follower}")
            }
            DueWorkKind::Retention { log_start } => {
                write!(f, "the deletion of the segment with offset {log_start}")
            }
            DueWorkKind::Roll { base_offset } => {
                write!(f, "the roll of the segment at offset {base_offset}")
            }
            DueWorkKind::Compaction { first_dirty } => {
                write!(f, "the compaction from offset {first_dirty} on")
            }
            DueWorkKind::ProducerExpiry { producer_id } => {
                write!(f, "the expiry of producer {producer_id}")
            }
            DueWorkKind::TransactionExpiry { producer_id } => {
                write!(f, "the timeout or expiry of transactional producer {producer_id}")
            }
            DueWorkKind::OffsetExpiry => f.write_str("the expiry of offsets"),
        }
    }
}

/// When Kafka would have done a piece of work at the latest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DueWorkLimit {
    /// After the interval of its check, in milliseconds.
    Interval(u64),
    /// Before the log grows beyond this end offset.
    LogEnd(i64),
}

/// A piece of work that is due in a replica, or in the coordinator of its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DueWork {
    pub partition: PartitionId,
    /// The leader epoch of the replica. A new leader or coordinator starts its intervals again.
    pub leader_epoch: i32,
    pub kind: DueWorkKind,
    pub limit: DueWorkLimit,
}

impl Broker {
    /// All work that is due and possible at these times of its clocks.
    pub fn find_due_work(&self, now: Instant, wall: WallTime) -> Vec<DueWork> {
        let config = &self.config.cluster;
        let mut found = self.replicas.find_due_work(&self.image, &self.config, now, wall);

        // A coordinator cannot write while its partition has too few replicas in sync.
        let mut add = |partition: PartitionId, kind: DueWorkKind, interval_ms: u64| {
            if let Some(replica) = self.replicas.leader_replica(partition)
                && let Some(leader) = replica.as_leader()
                && !leader.is_under_min_isr(&replica.config)
            {
                let limit = DueWorkLimit::Interval(interval_ms);
                found.push(DueWork { partition, leader_epoch: replica.leader_epoch, kind, limit });
            }
        };

        for shard in self.txns.shards().filter(|shard| shard.is_active()) {
            for producer_id in shard.overdue_producer_ids(wall, config) {
                let kind = DueWorkKind::TransactionExpiry { producer_id };
                add(shard.partition_id(), kind, config.transaction_sweep_interval_ms);
            }
        }
        for shard in self.groups.shards().filter(|shard| shard.is_active()) {
            if !shard.expired_tombstones(wall, config).is_empty() {
                let interval_ms = config.offsets_retention_check_interval_ms;
                add(shard.id(), DueWorkKind::OffsetExpiry, interval_ms);
            }
        }
        found
    }
}
