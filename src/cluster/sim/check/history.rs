//! The committed records as clients can know them: each batch from the moment when a leader's high
//! watermark passed it. All other rules about records are checked against this history.
//!
//! If a user's command exceeds Kafka's contract, an unclean election or an election of the last
//! known leader restarts the partition's history: missing records are then losses in the ledger,
//! not a broken rule. The same holds if faults that were each allowed exceed the contract together:
//! unclean stops of as many replicas as the minimum ISR can empty ISR and ELR (KIP-966), and Kafka
//! then elects the last known leader (`PartitionChangeBuilder`). The history also restarts when a
//! leader removes records that a user has damaged, because no other replica is left.

use crate::check::InvariantViolation;
use crate::world::chunked_list::ChunkedList;
use crate::world::disk::SimDiskPartitionLog;
use crate::world::{SimBroker, SimStepOutcome, World};
use kafkarium_engine::controller::configs::min_insync_replicas;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{EventKind, PartitionElectionReason};
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A committed batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SimCommittedBatch {
    /// Its header: the checksum covers the records.
    pub header: BatchHeader,
    /// The epoch of the leader whose high watermark passed it first.
    pub committed_in: i32,
}

impl SimCommittedBatch {
    /// Whether a batch on a disk is this one.
    pub(crate) fn matches(&self, header: &BatchHeader) -> bool {
        self.header.crc == header.crc
            && self.header.base_offset == header.base_offset
            && self.header.leader_epoch == header.leader_epoch
    }
}

/// Batches that have just been committed.
#[derive(Debug, Clone)]
pub(crate) struct SimNewlyCommittedBatches {
    pub partition: PartitionId,
    pub leader: BrokerId,
    /// Index of the first in the partition's history.
    pub from: usize,
}

/// The committed batches by partition: the reference for all rules about records. The run of a seed
/// keeps them all.
#[derive(Debug, Clone, Default)]
pub(crate) struct CommittedBatchHistory {
    partitions: BTreeMap<PartitionId, ChunkedList<SimCommittedBatch>>,
    /// The highest high watermark of each partition.
    ends: BTreeMap<PartitionId, i64>,
    /// Offsets that retention or a topic's deletion removed in the step that committed them: their
    /// batches are unknown.
    skipped: Vec<(PartitionId, Range<i64>)>,
    empty: ChunkedList<SimCommittedBatch>,
    /// All topics that ever had a name and committed records.
    topics: BTreeMap<String, BTreeSet<TopicId>>,
    /// The leader epoch in which a partition's history restarted.
    reset_epochs: BTreeMap<PartitionId, i32>,
    /// Partitions that some replica has compacted.
    compacted: BTreeSet<PartitionId>,
    /// Partitions whose leader has continued without records that a user has damaged.
    damaged: BTreeSet<PartitionId>,
    /// The end of each partition's latest compaction, until its batches are forgotten.
    cleaned_ends: BTreeMap<PartitionId, i64>,
    /// The replicas that have started after an unclean stop since their partition's last commit.
    unclean: BTreeMap<PartitionId, BTreeSet<BrokerId>>,
}

impl CommittedBatchHistory {
    /// A partition's committed batches, in order.
    pub(crate) fn batches(&self, partition: PartitionId) -> &ChunkedList<SimCommittedBatch> {
        self.partitions.get(&partition).unwrap_or(&self.empty)
    }

    /// The offset after a partition's last committed record.
    pub(crate) fn end_offset(&self, partition: PartitionId) -> i64 {
        self.ends.get(&partition).copied().unwrap_or(0)
    }

    /// All partitions with committed records.
    pub(crate) fn partitions(
        &self,
    ) -> impl Iterator<Item = (&PartitionId, &ChunkedList<SimCommittedBatch>)> {
        self.partitions.iter()
    }

    /// The ids of topics with committed records that have or had a name.
    pub(crate) fn topic_ids_by_name(&self, name: &str) -> impl Iterator<Item = TopicId> {
        self.topics.get(name).into_iter().flatten().copied()
    }

    /// A topic's names; none if nothing was committed in it.
    pub(crate) fn names_of_topic(&self, topic: TopicId) -> impl Iterator<Item = &str> {
        self.topics
            .iter()
            .filter(move |(_, ids)| ids.contains(&topic))
            .map(|(name, _)| name.as_str())
    }

    /// The batch at an offset.
    pub(crate) fn batch_at(
        &self,
        partition: PartitionId,
        base_offset: i64,
    ) -> Option<&SimCommittedBatch> {
        let batches = self.batches(partition);
        let index = batches.partition_point(|batch| batch.header.base_offset < base_offset);
        batches.get(index).filter(|batch| batch.header.base_offset == base_offset)
    }

    /// Whether an offset of a topic with this name was committed and removed in one step.
    pub(crate) fn was_committed_and_removed(
        &self,
        name: &str,
        partition: i32,
        offset: i64,
    ) -> bool {
        // A topic without other committed batches has no known name.
        let is_named = |topic| self.names_of_topic(topic).next().is_none_or(|known| known == name);
        self.skipped.iter().any(|(id, offsets)| {
            id.partition == partition && offsets.contains(&offset) && is_named(id.topic)
        })
    }

    /// Whether a replica has compacted a partition. Its batches then differ from the committed
    /// ones, and CompactionKeepsLast checks them.
    pub(crate) fn was_compacted(&self, partition: PartitionId) -> bool {
        self.compacted.contains(&partition)
    }

    /// Whether a leader has removed damaged batches from a partition. It still knows their
    /// producers and epochs, and other replicas may still have them.
    pub(crate) fn has_lost_damaged_batches(&self, partition: PartitionId) -> bool {
        self.damaged.contains(&partition)
    }

    /// Whether a log has a committed batch, or had it before compaction or damage.
    pub(crate) fn is_in_log(
        &self,
        partition: PartitionId,
        log: Option<&SimDiskPartitionLog>,
        batch: &SimCommittedBatch,
    ) -> bool {
        let Some(log) = log else { return false };
        let found = log.batches.get(log.batch_index(batch.header.base_offset));
        let may_differ =
            || self.was_compacted(partition) || self.has_lost_damaged_batches(partition);
        let is_past = || may_differ() && log.end_offset >= batch.header.next_offset();
        found.is_some_and(|found| batch.matches(&found.header)) || is_past()
    }

    /// Whether any partition's history restarted: records acknowledged before can be missing.
    pub(crate) fn was_reset(&self) -> bool {
        !self.reset_epochs.is_empty()
    }

    /// Forgets the batches that any replica has deleted, and the partitions that no broker has any
    /// more. It does not wait for the replica that has deleted least, because a broker may stay
    /// down.
    pub(super) fn forget_deleted(&mut self, world: &World, image: &MetadataImage) {
        let logs = |id: PartitionId| {
            world.nodes.values().filter_map(move |node| node.disk.partition_log(id))
        };
        let exists =
            |id: &PartitionId| image.partition(*id).is_some() || logs(*id).next().is_some();
        self.partitions.retain(|id, _| exists(id));
        self.ends.retain(|id, _| exists(id));
        self.unclean.retain(|id, _| exists(id));
        self.compacted.retain(exists);
        self.damaged.retain(exists);
        self.skipped.clear();

        let known: BTreeSet<TopicId> = self.partitions.keys().map(|id| id.topic).collect();
        self.topics.retain(|_, ids| {
            ids.retain(|id| known.contains(id));
            !ids.is_empty()
        });

        for (id, batches) in &mut self.partitions {
            // Compaction has replaced the batches before the end of its pass, and
            // CompactionKeepsLast checks those.
            let cleaned_end = self.cleaned_ends.get(id).copied();
            let start = logs(*id).map(|log| log.start_offset).chain(cleaned_end).max().unwrap_or(0);
            let deleted = batches.partition_point(|batch| batch.header.next_offset() <= start);
            // The next commit continues after the last batch.
            batches.remove_prefix(deleted.min(batches.len().saturating_sub(1)));
        }
        self.cleaned_ends.clear();
    }

    /// Notes unclean starts, and restarts the history of each partition whose new leader may lack
    /// committed records without breaking Kafka's contract.
    fn reset_after_data_loss(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
        stepped: BrokerId,
    ) {
        for event in &outcome.events {
            if matches!(event.kind, EventKind::Started { was_clean: false }) {
                let disk = &world.nodes[&stepped].disk;
                for partition in
                    self.ends.keys().filter(|partition| disk.partition_log(**partition).is_some())
                {
                    self.unclean.entry(*partition).or_default().insert(stepped);
                }
            }

            if let EventKind::LeadsWithLoss { partition, .. } = event.kind
                && world.may_lose_records
            {
                // An only replica stays the leader when it finds more damage, without an election.
                self.partitions.remove(&partition);
                self.ends.remove(&partition);
                self.reset_epochs.entry(partition).or_default();
                self.damaged.insert(partition);
            }

            let EventKind::LeaderElected { partition, leader, leader_epoch, reason } = event.kind
            else {
                continue;
            };
            let is_beyond_contract = match reason {
                PartitionElectionReason::Unclean => world.may_lose_records,
                PartitionElectionReason::LastKnownLeader => {
                    world.may_lose_records
                        || leader.is_some_and(|leader| {
                            self.exceeds_power_loss_tolerance(world, stepped, partition, leader)
                        })
                }
                _ => false,
            };
            if is_beyond_contract {
                self.partitions.remove(&partition);
                self.ends.remove(&partition);
                self.reset_epochs.insert(partition, leader_epoch);
            }
        }
    }

    /// Whether a new leader has lost committed records with its power, and as many replicas as the
    /// minimum ISR, at least two, have stopped uncleanly beside a complete one that has not. A
    /// fault cannot know that this one is about to be fenced. If all have stopped uncleanly, the
    /// controller has to avoid a damaged one.
    fn exceeds_power_loss_tolerance(
        &self,
        world: &World,
        controller: BrokerId,
        id: PartitionId,
        leader: BrokerId,
    ) -> bool {
        let node = &world.nodes[&leader];
        let controller = &world.nodes[&controller];
        let has_lost = node.power_losses > 0
            && node.disk.partition_log(id).is_some_and(|log| log.end_offset < self.end_offset(id));

        let Some(image) = controller.broker.as_ref().map(|broker| broker.metadata_image()) else {
            return false;
        };
        let (Some(topic), Some(state)) = (image.topics.get(&id.topic), image.partition(id)) else {
            return false;
        };
        let needed = state.effective_min_isr(min_insync_replicas(
            image,
            &controller.config.cluster,
            &topic.name,
        ));

        let Some(unclean) = self.unclean.get(&id) else { return false };
        let is_complete = |node: &SimBroker| {
            node.disk.partition_log(id).is_some_and(|log| log.end_offset >= self.end_offset(id))
        };
        let mut others = state.replicas.iter().filter(|replica| !unclean.contains(replica));
        has_lost
            && unclean.contains(&leader)
            && unclean.len() >= needed.max(2)
            && others.any(|replica| world.nodes.get(replica).is_some_and(is_complete))
    }

    /// Adds the batches that leaders' high watermarks passed.
    pub(super) fn update(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<Vec<SimNewlyCommittedBatches>, InvariantViolation> {
        let mut new_commits = Vec::new();
        let Some(leader) = outcome.stepped else { return Ok(new_commits) };
        self.reset_after_data_loss(world, outcome, leader);
        if let Some(node) = world.nodes.get(&leader) {
            self.compacted.extend(node.disk.compacted_partitions());
        }

        for event in &outcome.events {
            if let EventKind::LogCleaned { partition, end, .. } = event.kind {
                self.cleaned_ends.insert(partition, end);
            }

            let EventKind::HighWatermark { partition, leader_epoch, offset } = event.kind else {
                continue;
            };
            // A former leader may not know yet that it was replaced.
            if self.reset_epochs.get(&partition).is_some_and(|epoch| leader_epoch < *epoch) {
                continue;
            }

            let log = world.nodes[&leader].disk.partition_log(partition);
            let end = self.ends.entry(partition).or_default();
            if offset > *end {
                let removed = *end..log.map_or(offset, |log| log.start_offset.min(offset));
                if !removed.is_empty() {
                    self.skipped.push((partition, removed));
                }
                *end = offset;
                self.unclean.remove(&partition);
            }

            let Some(log) = log else { continue };
            let known = self.partitions.entry(partition).or_default();
            let from = known.len();
            let end = known.last().map_or(log.start_offset, |batch| batch.header.next_offset());
            for batch in log.batches_from(end) {
                if batch.header.next_offset() > offset {
                    break;
                }
                known.push(SimCommittedBatch { header: batch.header, committed_in: leader_epoch });
            }

            if known.len() > from {
                if from == 0 {
                    self.topics.entry(log.topic.clone()).or_default().insert(partition.topic);
                }
                new_commits.push(SimNewlyCommittedBatches { partition, leader, from });
            }
        }
        Ok(new_commits)
    }
}
