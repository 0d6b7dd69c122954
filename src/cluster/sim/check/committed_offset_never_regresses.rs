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

/// A record of `__consumer_offsets` that commits an offset.
#[derive(Debug, Clone, Copy)]
struct OffsetCommitRecord {
    /// The group's offset.
    offset: i64,
    /// The offset of the record itself.
    at: i64,
}

/// An offset that a member knows to be committed, and the generation in which it learned that.
#[derive(Debug, Clone, Copy)]
struct AcknowledgedOffset {
    generation: i32,
    offset: i64,
}

/// Checks that the committed offsets of a group never decrease.
#[derive(Debug, Clone, Default)]
pub(crate) struct OffsetCommitRegressionChecker {
    /// The log's state.
    committed: BTreeMap<GroupPartition, OffsetCommitRecord>,
    /// By producer id: what counts once its transaction commits.
    pending: BTreeMap<i64, BTreeMap<GroupPartition, OffsetCommitRecord>>,
    /// How many of each member's offsets were checked.
    checked: BTreeMap<SimClientId, usize>,
    /// The largest offset that was acknowledged.
    acknowledged: BTreeMap<GroupPartition, AcknowledgedOffset>,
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

    /// Replays a committed batch of `__consumer_offsets`. Offsets in a transaction wait for its
    /// marker.
    fn apply_batch(&mut self, batch: &Batch) -> Result<(), InvariantViolation> {
        let producer = batch.header.producer_id;
        if batch.header.is_control() {
            let ended = self.pending.remove(&producer).unwrap_or_default();
            if is_commit_marker(batch) == Some(true) {
                for (key, logged) in ended {
                    // A later commit outside the transaction stays.
                    if self.committed.get(&key).is_none_or(|before| before.at < logged.at) {
                        self.record_commit(key, logged)?;
                    }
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
            match value.map(|value| OffsetCommitRecord { offset: value.offset, at }) {
                Some(logged) if batch.header.is_transactional() => {
                    self.pending.entry(producer).or_default().insert(key, logged);
                }
                Some(logged) => self.record_commit(key, logged)?,
                None if *group != *READERS_GROUP => {
                    self.committed.remove(&key);
                }
                None => {
                    let (group, partition) = key;
                    let what = format!(
                        "{partition} is forgotten for {group} at {at}, and no client asked for it"
                    );
                    return Err(InvariantViolation::new(RULE, what));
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
        let (group, partition) = &key;
        match self.committed.insert(key.clone(), logged) {
            Some(before) if before.offset > logged.offset && group == READERS_GROUP => {
                let what = format!(
                    "{partition} of {group} goes from {} back to {} at {}",
                    before.offset, logged.offset, logged.at
                );
                Err(InvariantViolation::new(RULE, what))
            }
            _ => Ok(()),
        }
    }

    /// Checks the offsets that a member has learned since the last call: none that it has fetched
    /// is below one that was acknowledged in the same or an earlier generation.
    pub(super) fn check_member(&mut self, client: &SimClient) -> Result<(), InvariantViolation> {
        let Some(membership) = client.as_group_member() else { return Ok(()) };
        let checked = self.checked.entry(client.id()).or_default();

        for SimMemberCommittedOffset { partition, generation, offset, is_fetched } in
            &membership.known_offsets[*checked..]
        {
            let key = (membership.config.group.clone(), partition.clone());
            let none = AcknowledgedOffset { generation: -1, offset: -1 };
            let acknowledged = self.acknowledged.entry(key).or_insert(none);
            let received = offset.unwrap_or(-1);

            if *is_fetched
                && !membership.config.is_mixed
                && *generation >= acknowledged.generation
                && received < acknowledged.offset
            {
                let what = format!(
                    "client {} has to continue in {partition} at {received} in generation \
                     {generation}: {} was acknowledged in {}",
                    client.id().0,
                    acknowledged.offset,
                    acknowledged.generation
                );
                return Err(InvariantViolation::new(RULE, what));
            }

            if received > acknowledged.offset {
                *acknowledged = AcknowledgedOffset { generation: *generation, offset: received };
            }
        }

        *checked = membership.known_offsets.len();
        Ok(())
    }

    /// After healing: the log has at least the acknowledged offsets.
    pub(super) fn check_final(&self) -> Result<(), InvariantViolation> {
        for (key, AcknowledgedOffset { offset: acknowledged, .. }) in &self.acknowledged {
            let committed = self.committed.get(key).map_or(-1, |logged| logged.offset);
            if committed < *acknowledged {
                let (group, partition) = key;
                let what = format!(
                    "{partition} of {group}: {acknowledged} was acknowledged, the log says \
                     {committed}"
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }
        Ok(())
    }
}
