//! EpochCacheMatchesLog: the leader epochs of a replica are those of its batches, in rising order,
//! and at most one more at the end of the log without records; a leader's last one is its own
//! (KIP-101, KAFKA-7415, KAFKA-10706). Checked when a segment changes and after a truncation. If
//! compaction or damage has removed the first records of an epoch, it starts where the previous one
//! ends.

use super::list_or_none;
use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeMap;

const RULE: &str = "EpochCacheMatchesLog";

pub(super) fn check(
    history: &CommittedBatchHistory,
    world: &World,
    outcome: &SimStepOutcome,
) -> Result<(), InvariantViolation> {
    let Some(id) = outcome.stepped else { return Ok(()) };

    // One step can apply several epochs, and the log is seen after the last one.
    let mut last_epochs = BTreeMap::new();
    for event in &outcome.events {
        if let EventKind::BecameLeader { partition, leader_epoch, .. } = event.kind {
            last_epochs.insert(partition, leader_epoch);
        }
    }

    for event in &outcome.events {
        match event.kind {
            EventKind::BecameLeader { partition, leader_epoch, .. } => {
                let is_last = last_epochs[&partition] == leader_epoch;
                check_replica(history, world, id, partition, is_last.then_some(leader_epoch))?;
            }
            EventKind::BecameFollower { partition, .. }
            | EventKind::Truncated { partition, .. } => {
                check_replica(history, world, id, partition, None)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// All replicas of all brokers.
pub(super) fn check_all(
    history: &CommittedBatchHistory,
    world: &World,
) -> Result<(), InvariantViolation> {
    for (id, node) in &world.nodes {
        let Some(broker) = &node.broker else { continue };
        for (partition, _, _) in broker.metadata_image().partitions() {
            check_replica(history, world, *id, partition, None)?;
        }
    }
    Ok(())
}

/// Compares a replica's leader epoch cache with the epochs of its batches. `leads_in` is the epoch
/// in which it has just become the leader, which has to be the last one in the cache.
fn check_replica(
    history: &CommittedBatchHistory,
    world: &World,
    id: BrokerId,
    partition: PartitionId,
    leads_in: Option<i32>,
) -> Result<(), InvariantViolation> {
    let node = &world.nodes[&id];
    let Some(replica) =
        node.broker.as_ref().and_then(|broker| broker.replica_manager().partition_log(partition))
    else {
        return Ok(());
    };
    let Some(log) = node.disk.partition_log(partition) else { return Ok(()) };
    let cached_epoch_at = |offset: i64| {
        replica.epochs().take_while(|(_, start)| *start <= offset).last().map(|(epoch, _)| epoch)
    };

    // Both lists have the epochs that begin after the log start offset, with their first offsets.
    let cached: Vec<(i32, i64)> =
        replica.epochs().filter(|(_, start)| *start > log.start_offset).collect();
    let mut written: Vec<(i32, i64)> = Vec::new();
    let mut last = cached_epoch_at(log.start_offset);
    for batch in log.batches.iter() {
        let header = &batch.header;
        if last != Some(header.leader_epoch) {
            written.push((header.leader_epoch, header.base_offset));
            last = Some(header.leader_epoch);
        }
    }

    let with_records = match cached.split_last() {
        Some(((_, start), earlier)) if *start == log.end_offset => earlier,
        _ => &cached[..],
    };
    let is_compacted = history.was_compacted(partition)
        || history.has_lost_damaged_batches(partition)
        || log.batches.iter().any(|batch| batch.header.record_count == 0);
    let is_consistent = if is_compacted {
        // Each batch lies in its epoch's range, also if records are missing.
        written.iter().all(|&(epoch, start)| cached_epoch_at(start) == Some(epoch))
    } else {
        with_records == written
    };
    if !is_consistent {
        let [cached, written] = [&cached, &written].map(|epochs| {
            list_or_none(epochs.iter().map(|(epoch, start)| format!("{epoch} from offset {start}")))
        });
        let what = format!(
            "{partition} on broker {id}: the epochs are {cached}, but the log has {written}"
        );
        return Err(InvariantViolation::new(RULE, what));
    }

    let last = replica.last_epoch();
    if let Some(epoch) = leads_in
        && last != Some(epoch)
    {
        let last = list_or_none(last);
        let what = format!(
            "{partition}: broker {id} leads in epoch {epoch}, but its log's last epoch is {last}"
        );
        return Err(InvariantViolation::new(RULE, what));
    }
    Ok(())
}
