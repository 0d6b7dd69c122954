//! CommittedOffsetNeverRegresses: a group's committed offsets never decrease, as no client resets
//! them (commands may, in groups of their own). This holds for the log of `__consumer_offsets`,
//! where an offset in a transaction counts from its commit marker on, and for responses: a member
//! that is assigned a partition gets at least the offset that was acknowledged to the previous
//! owners.

use crate::check::history::SimNewlyCommittedBatches;
use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::clients::{READERS_GROUP, SimClient, SimClientId, SimMemberCommittedOffset};
use crate::world::World;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_engine::group::record::GroupRecord;
use kafkarium_engine::log::is_commit_marker;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::records;
use std::collections::BTreeMap;

const RULE: &str = "CommittedOffsetNeverRegresses";

/// Group and partition.
type GroupPartition = (String, TopicPartition);

/// An offset, and the place of its record in the log.
type OffsetCommitRecord = (i64, i64);

/// Checks that the committed offsets of a group never decrease.
#[derive(Debug, Clone, Default)]
pub(crate) struct OffsetCommitRegressionChecker {
    /// The log's state.
    committed: BTreeMap<GroupPartition, OffsetCommitRecord>,
    /// By producer id: what counts once its transaction commits.
    pending: BTreeMap<i64, BTreeMap<GroupPartition, OffsetCommitRecord>>,
    /// How many of each member's offsets were checked.
    checked: BTreeMap<SimClientId, usize>,
    /// The largest offset that was acknowledged, and the generation in which it was.
    acknowledged: BTreeMap<GroupPartition, (i32, i64)>,
}

impl OffsetCommitRegressionChecker {
    pub(super) fn check(
        &mut self,
        history: &CommittedBatchHistory,
        world: &World,
        new_commits: &[SimNewlyCommittedBatches],
    ) -> Result<(), InvariantViolation> {
        for SimNewlyCommittedBatches { partition, leader, from } in new_commits {
            let Some(log) = world.nodes[leader]
                .disk
                .partition_log(*partition)
                .filter(|log| log.topic == OFFSETS_TOPIC)
            else {
                continue;
            };
            for committed in history.batches(*partition).iter_from(*from) {
                let batch = &log.batches[log.batch_index(committed.header.base_offset)];
                self.apply_batch(batch)?;
            }
        }
        Ok(())
    }

    fn apply_batch(&mut self, batch: &Batch) -> Result<(), InvariantViolation> {
        let producer = batch.header.producer_id;
        if batch.header.is_control() {
            let ended = self.pending.remove(&producer).unwrap_or_default();
            for (key, (offset, at)) in
                ended.into_iter().filter(|_| is_commit_marker(batch) == Some(true))
            {
                // A later commit outside the transaction stays.
                if self.committed.get(&key).is_none_or(|(_, before)| *before < at) {
                    self.record_commit(key, (offset, at))?;
                }
            }
            return Ok(());
        }
        for (at, record) in
            (batch.header.base_offset..).zip(records::decode(batch).unwrap_or_default())
        {
            let Some(key) = record.key else { continue };
            let Ok(Some(GroupRecord::Offset { group, topic, partition, value })) =
                GroupRecord::decode(&key, record.value.as_deref())
            else {
                continue;
            };
            let key = (group.to_string(), TopicPartition::new(&topic, partition));
            match value {
                Some(value) if batch.header.is_transactional() => {
                    self.pending.entry(producer).or_default().insert(key, (value.offset, at));
                }
                Some(value) => self.record_commit(key, (value.offset, at))?,
                None if key.0 != READERS_GROUP => _ = self.committed.remove(&key),
                None => {
                    let what = format!(
                        "{} is forgotten for {} at {at}, and no client asked for it",
                        key.1, key.0
                    );
                    return Err(InvariantViolation { rule: RULE, what });
                }
            }
        }
        Ok(())
    }

    fn record_commit(
        &mut self,
        key: GroupPartition,
        logged: OffsetCommitRecord,
    ) -> Result<(), InvariantViolation> {
        match self.committed.insert(key.clone(), logged) {
            Some((before, _)) if before > logged.0 && key.0 == READERS_GROUP => {
                let what = format!(
                    "{} of {} goes from {before} back to {} at {}",
                    key.1, key.0, logged.0, logged.1
                );
                Err(InvariantViolation { rule: RULE, what })
            }
            _ => Ok(()),
        }
    }

    /// Checks the offsets that a member got since then.
    pub(super) fn check_member(&mut self, client: &SimClient) -> Result<(), InvariantViolation> {
        let Some(membership) = client.as_group_member() else { return Ok(()) };
        let checked = self.checked.entry(client.id()).or_default();
        for SimMemberCommittedOffset { partition, generation, offset, is_fetched } in
            &membership.known_offsets[*checked..]
        {
            let key = (membership.config.group.clone(), partition.clone());
            let acknowledged = self.acknowledged.entry(key).or_insert((-1, -1));
            let received = offset.unwrap_or(-1);
            if *is_fetched
                && !membership.config.is_mixed
                && *generation >= acknowledged.0
                && received < acknowledged.1
            {
                let what = format!(
                    "client {} has to continue in {partition} at {offset:?} in generation \
                     {generation}: {} was acknowledged in {}",
                    client.id().0,
                    acknowledged.1,
                    acknowledged.0
                );
                return Err(InvariantViolation { rule: RULE, what });
            }
            if received > acknowledged.1 {
                *acknowledged = (*generation, received);
            }
        }
        *checked = membership.known_offsets.len();
        Ok(())
    }

    /// After healing: the log has at least the acknowledged offsets.
    pub(super) fn check_final(&self) -> Result<(), InvariantViolation> {
        for (key, (_, acknowledged)) in &self.acknowledged {
            let committed = self.committed.get(key).map_or(-1, |(offset, _)| *offset);
            if committed < *acknowledged {
                let what = format!(
                    "{} of {}: {acknowledged} was acknowledged, the log says {committed}",
                    key.1, key.0
                );
                return Err(InvariantViolation { rule: RULE, what });
            }
        }
        Ok(())
    }
}
