//! The elections of partition leaders: those that the metadata has not confirmed yet, the unclean
//! ones, and their counts.
//!
//! Not here: the leader of a partition (`partition`).

use super::ObservedPartitions;
use super::failover_counts::{count_election, count_isr_change};
use kafkarium_engine::observe::{PartitionElectionReason, ReplicaRole, ReplicaStateReport};
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_view::UncleanElection;
use kafkarium_view::cluster_api::FailoverCounts;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// How long an unclean election without a known loss is reported, in milliseconds.
const UNCLEAN_WITHOUT_LOSS_MS: u64 = 30_000;
/// How long an unclean election that has lost records is reported, in milliseconds.
const UNCLEAN_LOSS_MS: u64 = 120_000;
/// How many unclean elections are kept.
const UNCLEAN_ELECTIONS_MAX: usize = 64;

/// The election of a replica that was neither in sync nor eligible.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct ObservedUncleanElection {
    at_ms: u64,
    leader: BrokerId,
    /// The last known leader has returned, which is only a problem if it lacks records.
    is_last_leader: bool,
    /// The high watermark before it.
    committed: i64,
    /// The lowest log end that the new leader has reported.
    log_end: Option<i64>,
}

/// What the events of the controller have reported about elections.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedElections {
    /// Partitions with an event that is newer than the metadata, and since when.
    uncommitted: BTreeMap<PartitionId, u64>,
    unclean: BTreeMap<PartitionId, ObservedUncleanElection>,
    counts: FailoverCounts,
    /// The host has not checked the logs for lost records since the last election.
    pub(crate) has_unaudited: bool,
}

impl ObservedElections {
    /// From the fields of a recording.
    pub(crate) fn restore(
        unclean: BTreeMap<PartitionId, ObservedUncleanElection>,
        has_unaudited: bool,
    ) -> ObservedElections {
        ObservedElections { unclean, has_unaudited, ..ObservedElections::default() }
    }

    /// A copy without the uncommitted elections, which only later metadata can confirm.
    pub(crate) fn clone_for_recording(&self) -> ObservedElections {
        ObservedElections {
            uncommitted: BTreeMap::new(),
            unclean: self.unclean.clone(),
            counts: self.counts,
            has_unaudited: self.has_unaudited,
        }
    }

    /// The partitions with an event that is newer than the metadata, each with the time of its
    /// arrival.
    pub(crate) fn uncommitted(&self) -> &BTreeMap<PartitionId, u64> {
        &self.uncommitted
    }

    pub(crate) fn unclean(&self) -> &BTreeMap<PartitionId, ObservedUncleanElection> {
        &self.unclean
    }

    pub(crate) fn counts(&self) -> FailoverCounts {
        self.counts
    }

    pub(crate) fn count_election(&mut self, reason: PartitionElectionReason) {
        count_election(&mut self.counts, reason);
        self.has_unaudited = true;
    }

    /// Corrects the counts for an election that has looked clean.
    pub(crate) fn recount_as_unclean(&mut self) {
        self.counts.clean_elections = self.counts.clean_elections.saturating_sub(1);
        self.counts.unclean_elections += 1;
    }

    /// Records that the winner of an election lacks these committed offsets.
    pub(crate) fn record_loss(
        &mut self,
        id: PartitionId,
        leader: BrokerId,
        lost: Range<i64>,
        at_ms: u64,
    ) {
        self.record_unclean(id, leader, PartitionElectionReason::Unclean, lost.end, at_ms);
        if let Some(election) = self.unclean.get_mut(&id) {
            election.log_end = Some(lost.start);
        }
    }

    pub(crate) fn count_isr_change(
        &mut self,
        before: Option<&[BrokerId]>,
        after: &[BrokerId],
        shrunk: bool,
    ) {
        count_isr_change(&mut self.counts, before, after, shrunk);
    }

    pub(crate) fn record_uncommitted(&mut self, id: PartitionId, at_ms: u64) {
        self.uncommitted.insert(id, at_ms);
    }

    /// Records the first election in a new topic. Its first partition stands for all.
    pub(crate) fn record_uncommitted_topic(&mut self, topic: TopicId, at_ms: u64) {
        self.uncommitted.entry(PartitionId::new(topic, 0)).or_insert(at_ms);
    }

    /// The election was committed, or taken back.
    pub(crate) fn forget_uncommitted(&mut self, id: PartitionId) {
        self.uncommitted.remove(&id);
    }

    /// Records an unclean election. `committed` is the high watermark before it.
    pub(crate) fn record_unclean(
        &mut self,
        id: PartitionId,
        leader: BrokerId,
        reason: PartitionElectionReason,
        committed: i64,
        at_ms: u64,
    ) {
        self.unclean.retain(|_, known| at_ms < known.at_ms + UNCLEAN_LOSS_MS);

        let is_last_leader = reason == PartitionElectionReason::LastKnownLeader;
        let is_harmless = is_last_leader && committed <= 0;
        if self.unclean.len() < UNCLEAN_ELECTIONS_MAX && !is_harmless {
            self.unclean.insert(
                id,
                ObservedUncleanElection { at_ms, leader, is_last_leader, committed, log_end: None },
            );
        }
    }

    /// Notes what the winner of an unclean election has in its log.
    pub(crate) fn measure_unclean(&mut self, broker: BrokerId, replica: &ReplicaStateReport) {
        if let Some(election) = self.unclean.get_mut(&replica.partition)
            && election.leader == broker
            && replica.role == ReplicaRole::Leader
        {
            // The first report of an attached cluster can have the offsets of the former leader.
            election.log_end =
                Some(election.log_end.map_or(replica.log_end, |end| end.min(replica.log_end)));
        }
    }

    /// The recent unclean election that matters most: one with a loss first, then one in a user's
    /// topic, then the newest.
    pub(crate) fn worst_unclean(
        &self,
        partitions: &ObservedPartitions,
        now_ms: u64,
    ) -> Option<UncleanElection> {
        let recent = self.unclean.iter().filter_map(|(id, known)| {
            let lost_offsets =
                known.log_end.map_or(0, |end| (known.committed - end).max(0).unsigned_abs());
            let shown_ms = match lost_offsets {
                0 if known.is_last_leader => 0,
                0 => UNCLEAN_WITHOUT_LOSS_MS,
                _ => UNCLEAN_LOSS_MS,
            };
            if now_ms >= known.at_ms + shown_ms {
                return None;
            }

            let name = partitions.get(*id)?.name.clone();
            Some(UncleanElection { name, leader: known.leader, at_ms: known.at_ms, lost_offsets })
        });

        recent.max_by_key(|election| {
            (election.lost_offsets > 0, !election.name.is_internal(), election.at_ms)
        })
    }
}
