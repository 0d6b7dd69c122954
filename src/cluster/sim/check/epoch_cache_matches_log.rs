//! EpochCacheMatchesLog: the leader epochs of a replica are those of its batches, in rising order,
//! and at most one more at the end of the log without records; a leader's last one is its own
//! (KIP-101, KAFKA-7415, KAFKA-10706). Checked when a segment changes and after a truncation. If
//! compaction or damage has removed the first records of an epoch, it starts where the previous one
//! ends.

use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

const RULE: &str = "EpochCacheMatchesLog";

pub(super) fn check(
    history: &CommittedBatchHistory,
    world: &World,
    outcome: &SimStepOutcome,
) -> Result<(), InvariantViolation> {
    let Some(id) = outcome.stepped else { return Ok(()) };
    for (at, event) in outcome.events.iter().enumerate() {
        match event.kind {
            EventKind::BecameLeader { partition, leader_epoch, .. } => {
                // One step can apply several epochs, and the log is seen after the last one.
                let is_later = |kind: &EventKind| matches!(kind, EventKind::BecameLeader { partition: of, .. } if *of == partition);
                let is_last = !outcome.events[at + 1..].iter().any(|later| is_later(&later.kind));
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
        let partitions: Vec<PartitionId> =
            broker.metadata_image().partitions().map(|(partition, _, _)| partition).collect();
        partitions
            .into_iter()
            .try_for_each(|partition| check_replica(history, world, *id, partition, None))?;
    }
    Ok(())
}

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
    let cached: Vec<(i32, i64)> =
        replica.epochs().filter(|(_, start)| *start > log.start_offset).collect();
    let mut written: Vec<(i32, i64)> = Vec::new();
    let mut last = replica
        .epochs()
        .take_while(|(_, start)| *start <= log.start_offset)
        .last()
        .map(|(epoch, _)| epoch);
    for batch in log.batches.iter() {
        let header = &batch.header;
        if last != Some(header.leader_epoch) {
            written.push((header.leader_epoch, header.base_offset));
            last = Some(header.leader_epoch);
        }
    }
    let without_records = cached.last().filter(|(_, start)| *start == log.end_offset);
    let with_records = &cached[..cached.len() - usize::from(without_records.is_some())];
    let is_compacted = history.was_compacted(partition)
        || log.batches.iter().any(|batch| batch.header.record_count == 0);
    // Each batch lies in its epoch's range, also if records are missing.
    let strays = |&(epoch, start): &(i32, i64)| {
        replica.epochs().take_while(|(_, from)| *from <= start).last().map(|(epoch, _)| epoch)
            != Some(epoch)
    };
    if (is_compacted && written.iter().any(strays)) || (!is_compacted && with_records != written) {
        let what = format!(
            "{partition} on broker {id}: the epochs are {cached:?}, the log has {written:?}"
        );
        return Err(InvariantViolation { rule: RULE, what });
    }
    if leads_in.is_some_and(|epoch| replica.last_epoch() != Some(epoch)) {
        let epoch = leads_in.unwrap_or(-1);
        let last = replica.last_epoch();
        let what = format!(
            "{partition}: broker {id} leads in epoch {epoch}, its log knows of {last:?} only"
        );
        return Err(InvariantViolation { rule: RULE, what });
    }
    Ok(())
}
