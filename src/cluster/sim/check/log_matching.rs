//! LogMatching: two replicas that have a batch of the same leader epoch at the same offset have the
//! same batches up to there (Raft, figure 3). Each replica compacts at its own time;
//! CompactionKeepsLast checks the remaining records. A replica that fetches lost records again is
//! not checked until it has them.

use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::world::disk::SimDiskPartitionLog;
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::data_loss;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::cmp::Ordering;
use std::collections::BTreeSet;

/// One rise in so many of a high watermark compares the logs' ends. Each new leader compares whole
/// logs.
const COMPARE_ONE_IN: u64 = 64;
/// How many batches are compared at the logs' ends.
const COMPARED_BATCHES: usize = 16;

/// Checks that two replicas with the same batch at an offset have the same batches before it.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogMatchingChecker {
    advances: u64,
}

impl LogMatchingChecker {
    pub(super) fn check(
        &mut self,
        history: &CommittedBatchHistory,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        for event in &outcome.events {
            match event.kind {
                EventKind::BecameLeader { partition, .. } => {
                    compare_replicas(history, world, partition, usize::MAX)?
                }
                EventKind::HighWatermark { partition, .. } => {
                    self.advances += 1;
                    if self.advances.is_multiple_of(COMPARE_ONE_IN) {
                        compare_replicas(history, world, partition, COMPARED_BATCHES)?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// All logs of all replicas.
pub(super) fn check_all(
    history: &CommittedBatchHistory,
    world: &World,
) -> Result<(), InvariantViolation> {
    let partitions: BTreeSet<PartitionId> = world
        .nodes
        .values()
        .flat_map(|node| node.disk.log_summaries())
        .map(|log| log.partition)
        .collect();
    partitions
        .into_iter()
        .try_for_each(|partition| compare_replicas(history, world, partition, usize::MAX))
}

/// Compares each pair of a partition's logs backwards from their last common batch, for at most
/// `last` batches.
fn compare_replicas(
    history: &CommittedBatchHistory,
    world: &World,
    partition: PartitionId,
    last: usize,
) -> Result<(), InvariantViolation> {
    if history.was_compacted(partition) || history.has_lost_damaged_batches(partition) {
        return Ok(());
    }

    let note = data_loss::loss_key(partition);
    let intact = world.nodes.iter().filter(|(_, node)| node.disk.meta_value(&note).is_none());
    let logs: Vec<(BrokerId, &SimDiskPartitionLog)> =
        intact.filter_map(|(id, node)| Some((*id, node.disk.partition_log(partition)?))).collect();

    for (index, (a, log_a)) in logs.iter().enumerate() {
        for (b, log_b) in &logs[index + 1..] {
            let Some((at_a, at_b)) = last_common_batch(log_a, log_b) else { continue };

            // Before it both logs have to be equal, as far as both reach.
            let before =
                log_a.batches.range(0..at_a + 1).rev().zip(log_b.batches.range(0..at_b + 1).rev());
            for (ours, theirs) in
                before.take(last).map(|(ours, theirs)| (&ours.header, &theirs.header))
            {
                let key =
                    |header: &BatchHeader| (header.base_offset, header.leader_epoch, header.crc);
                if key(ours) != key(theirs) {
                    let what = format!(
                        "{partition}: brokers {a} and {b} agree at {}, and before it have offset \
                         {} of epoch {} and offset {} of epoch {}",
                        log_a.batches[at_a].header.base_offset,
                        ours.base_offset,
                        ours.leader_epoch,
                        theirs.base_offset,
                        theirs.leader_epoch
                    );
                    return Err(InvariantViolation::new("LogMatching", what));
                }
            }
        }
    }
    Ok(())
}

/// The last place where both logs have a batch of the same epoch and offset.
fn last_common_batch(a: &SimDiskPartitionLog, b: &SimDiskPartitionLog) -> Option<(usize, usize)> {
    let mut at_a = a.batches.len().checked_sub(1)?;
    let mut at_b = b.batches.len().checked_sub(1)?;
    loop {
        let ours = &a.batches[at_a].header;
        let theirs = &b.batches[at_b].header;
        match ours.base_offset.cmp(&theirs.base_offset) {
            Ordering::Equal if ours.leader_epoch == theirs.leader_epoch => {
                return Some((at_a, at_b));
            }
            Ordering::Equal => {
                at_a = at_a.checked_sub(1)?;
                at_b = at_b.checked_sub(1)?;
            }
            Ordering::Greater => at_a = at_a.checked_sub(1)?,
            Ordering::Less => at_b = at_b.checked_sub(1)?,
        }
    }
}
