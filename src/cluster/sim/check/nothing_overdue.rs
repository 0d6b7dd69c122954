//! NothingOverdue: Kafka's periodic checks, if they ran eagerly, would find nothing that has been
//! due for longer than their interval. Kafka sweeps all partitions and coordinators regularly
//! (`ReplicaManager.maybeShrinkIsr`, `LogManager.cleanupLogs`, `LogCleaner`, and the expiry of
//! producers, transactions and offsets). Our brokers set timers on demand instead, and this rule
//! finds work for which none was set.
//!
//! Not here: the checks themselves (`engine/due_work.rs`).

use super::InvariantViolation;
use crate::world::{SimProcessState, World};
use kafkarium_base::time::Instant;
use kafkarium_engine::due_work::{DueWork, DueWorkKind, DueWorkLimit};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeMap;

/// The rule's name.
pub(crate) const RULE: &str = "NothingOverdue";

/// How long the work itself may take after its interval, in milliseconds.
const WORK_MS_MAX: u64 = 300;

/// One piece of work of one process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct DueWorkKey {
    broker: BrokerId,
    incarnation: u32,
    /// Work that a jump of the wall clock has made due, or not due, starts again.
    skew_ms: i64,
    partition: PartitionId,
    leader_epoch: i32,
    kind: DueWorkKind,
}

/// When a piece of work was first found, and its limit then.
#[derive(Debug, Clone, Copy)]
struct FirstFound {
    at: Instant,
    limit: DueWorkLimit,
}

impl FirstFound {
    /// Whether the work is still due under the same check. A changed setting can replace the
    /// interval, and the new one counts from that change.
    fn has_same_check(&self, limit: DueWorkLimit) -> bool {
        matches!(limit, DueWorkLimit::LogEnd(_)) || self.limit == limit
    }
}

/// Remembers since when each piece of work has been due.
#[derive(Debug, Clone, Default)]
pub(crate) struct OverdueWorkChecker {
    due: BTreeMap<DueWorkKey, FirstFound>,
}

impl OverdueWorkChecker {
    /// Searches all running brokers. The caller repeats this several times a second.
    ///
    /// # Errors
    /// If the same work was found in every search for longer than its limit.
    pub(crate) fn check(&mut self, world: &World) -> Result<(), InvariantViolation> {
        let before = std::mem::take(&mut self.due);
        let running = world.nodes.iter().filter(|(_, node)| node.power == SimProcessState::On);

        for (&broker, node) in running {
            for DueWork { partition, leader_epoch, kind, limit } in node.find_due_work(world.now) {
                let key = DueWorkKey {
                    broker,
                    incarnation: node.incarnation,
                    skew_ms: node.skew_ms,
                    partition,
                    leader_epoch,
                    kind,
                };
                let earlier = before.get(&key).filter(|first| first.has_same_check(limit));
                let first = earlier.copied().unwrap_or(FirstFound { at: world.now, limit });

                let is_overdue = match (first.limit, limit) {
                    (DueWorkLimit::LogEnd(then), DueWorkLimit::LogEnd(now)) => now > then,
                    (_, DueWorkLimit::Interval(interval_ms)) => {
                        first.at.plus_millis(interval_ms).plus_millis(WORK_MS_MAX) < world.now
                    }
                    (DueWorkLimit::Interval(_), DueWorkLimit::LogEnd(_)) => false,
                };
                if is_overdue {
                    return Err(violation(world, &key, first.at));
                }
                self.due.insert(key, first);
            }
        }
        Ok(())
    }
}

fn violation(world: &World, key: &DueWorkKey, since: Instant) -> InvariantViolation {
    let DueWorkKey { broker, partition, kind, .. } = key;
    let name = match world.nodes[broker].disk.partition_log(*partition) {
        Some(log) => format!("{}-{}", log.topic, partition.partition),
        None => partition.to_string(),
    };
    InvariantViolation::new(RULE, format!("{name} on broker {broker}: {kind} is due since {since}"))
}
