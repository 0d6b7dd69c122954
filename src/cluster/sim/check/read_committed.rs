//! ReadCommitted: a consumer with read_committed gets every record of a committed transaction once
//! and in order, and none of an aborted or open one (KIP-98). The markers below the high watermark
//! determine what is committed.
//!
//! TransfersBalance: of a committed transfer both sides are read, of an aborted one none, and of
//! one with an unknown end both or none, so the sum of all accounts never changes.

use super::list_or_none;
use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::clients::{SimClient, SimClientId, SimClientRole, SimConsumer, SimTxnTestRecord};
use crate::world::World;
use kafkarium_client::transaction::TransactionOutcome;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::records;
use std::collections::BTreeMap;

const RULE: &str = "ReadCommitted";
const SUM_RULE: &str = "TransfersBalance";

/// A partition's transactions.
#[derive(Debug, Clone, Default)]
struct ReadCommittedCheckerPartition {
    /// How many batches were checked.
    checked_batches: usize,
    /// The batches of each open transaction.
    open: BTreeMap<i64, Vec<(i64, i64)>>,
    /// First and last offset of each visible batch.
    visible: BTreeMap<i64, i64>,
}

/// How far a reader was checked.
#[derive(Debug, Clone, Default)]
struct ReadCommittedCheckProgress {
    records: usize,
    next: BTreeMap<i32, i64>,
}

/// Checks that a `read_committed` consumer gets exactly the records of committed transactions.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReadCommittedChecker {
    partitions: BTreeMap<PartitionId, ReadCommittedCheckerPartition>,
    readers: BTreeMap<SimClientId, ReadCommittedCheckProgress>,
}

impl ReadCommittedChecker {
    /// Compares the offsets that a consumer has read since the last call with the visible ones
    /// between its old and new positions.
    pub(super) fn check(
        &mut self,
        history: &CommittedBatchHistory,
        world: &World,
        client: &SimClient,
    ) -> Result<(), InvariantViolation> {
        let SimClientRole::Consumer(consumer) = &client.role else { return Ok(()) };
        let Some(topic) = consumer.read_committed_topic() else { return Ok(()) };

        let checked = self.readers.entry(client.id()).or_default();
        let is_same = |(partition, next): (i32, i64)| {
            checked.next.get(&partition).copied().unwrap_or(0) == next
        };
        if consumer.checked_records.len() == checked.records && consumer.positions().all(is_same) {
            return Ok(());
        }

        let Some(topic) = topic_id(world, topic) else { return Ok(()) };
        for (partition, next) in consumer.positions() {
            let id = PartitionId::new(topic, partition);
            let decided = self.partitions.entry(id).or_default();
            decided.update(history, world, id);

            let from = checked.next.insert(partition, next).unwrap_or(0);
            let read: Vec<i64> = consumer.checked_records[checked.records..]
                .iter()
                .filter(|(at, _, _)| *at == partition)
                .map(|(_, offset, _)| *offset)
                .collect();
            let expected: Vec<i64> = decided.visible_between(from, next).collect();
            if read != expected {
                let [read, expected] = [read, expected].map(list_or_none);
                let what = format!(
                    "{id} from {from} to {next}: the offsets read are {read}, but the committed \
                     ones are {expected}"
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }

        checked.records = consumer.checked_records.len();
        Ok(())
    }
}

impl ReadCommittedCheckerPartition {
    fn update(&mut self, history: &CommittedBatchHistory, world: &World, partition: PartitionId) {
        let batches = history.batches(partition);
        for committed in batches.iter_from(self.checked_batches) {
            let header = &committed.header;
            let first = header.base_offset;
            let last = header.last_offset();
            if !header.is_transactional() {
                self.visible.insert(first, last);
            } else if !header.is_control() {
                self.open.entry(header.producer_id).or_default().push((first, last));
            } else if let Some(ended) = self.open.remove(&header.producer_id)
                && is_commit_marker(world, partition, header)
            {
                self.visible.extend(ended);
            }
        }
        self.checked_batches = batches.len();
    }

    fn visible_between(&self, from: i64, to: i64) -> impl Iterator<Item = i64> {
        self.visible.range(from..to.max(from)).flat_map(|(first, last)| *first..=*last)
    }
}

/// Whether a marker commits: the kind in its key (`ControlRecordType`).
fn is_commit_marker(world: &World, partition: PartitionId, marker: &BatchHeader) -> bool {
    let stored = world.nodes.values().find_map(|node| {
        let log = node.disk.partition_log(partition)?;
        let batch: &Batch = log.batches.get(log.batch_index(marker.base_offset))?;
        (batch.header.crc == marker.crc).then_some(batch)
    });
    let key = stored.and_then(|batch| records::decode(batch).ok()?.first()?.key.clone());

    // The key has a version and a type, of two bytes each. Type 1 is a commit.
    key.is_some_and(|key| key.get(3) == Some(&1))
}

/// After healing, when every reader has read to the end.
pub(super) fn check_final(world: &World) -> Result<(), InvariantViolation> {
    let readers = world.clients.values().filter_map(|client| match &client.role {
        SimClientRole::Consumer(consumer) if consumer.read_committed_topic().is_some() => {
            Some(consumer)
        }
        _ => None,
    });
    for consumer in readers {
        check_transfers(world, consumer)?;
    }
    Ok(())
}

/// Checks that a consumer has read both sides of each transfer or none, as its outcome demands.
fn check_transfers(world: &World, consumer: &SimConsumer) -> Result<(), InvariantViolation> {
    let mut read: BTreeMap<(SimClientId, usize), Vec<i64>> = BTreeMap::new();
    for (_, _, piece) in &consumer.checked_records {
        let SimTxnTestRecord::Transfer(leg) = piece else { continue };
        read.entry((leg.client, leg.number)).or_default().push(leg.amount);
    }

    for (id, client) in &world.clients {
        let SimClientRole::TransferProducer(transferring) = &client.role else { continue };
        if consumer.read_committed_topic() != Some(&transferring.config.topic) {
            continue;
        }

        for (number, outcome) in transferring.outcomes.iter().enumerate() {
            let legs = read.remove(&(*id, number)).unwrap_or_default();
            let is_complete = legs.len() == 2 && legs.iter().sum::<i64>() == 0;
            let is_right = match outcome {
                Some(TransactionOutcome::Committed(_)) => is_complete,
                Some(TransactionOutcome::Aborted) => legs.is_empty(),
                Some(TransactionOutcome::Unknown(_)) | None => is_complete || legs.is_empty(),
            };
            if !is_right {
                let outcome = match outcome {
                    Some(TransactionOutcome::Committed(_)) => "was committed",
                    Some(TransactionOutcome::Aborted) => "was aborted",
                    Some(TransactionOutcome::Unknown(_)) | None => "has an unknown outcome",
                };
                let what = format!(
                    "transfer {number} of client {} {outcome}, but the amounts read are {}",
                    id.0,
                    list_or_none(legs)
                );
                return Err(InvariantViolation::new(SUM_RULE, what));
            }
        }
    }
    Ok(())
}

fn topic_id(world: &World, name: &str) -> Option<TopicId> {
    world
        .nodes
        .values()
        .filter_map(|node| node.broker.as_ref()?.metadata_image().topic_ids.get(name).copied())
        .next()
}
