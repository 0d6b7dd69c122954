//! The simulator's rules, each in its own file, checked after every event. A planted bug proves
//! that a rule works. Rules that need only what brokers report are in `observer/rules`, and also
//! apply to live clusters.

pub(crate) mod cluster_settles;
mod commit_in_own_epoch;
mod committed_metadata;
mod committed_offset_never_regresses;
mod compaction;
pub(crate) mod consistent_read;
mod coordinators_replay;
mod deleted_as_requested;
mod election_safety;
mod epoch_cache_matches_log;
mod exactly_once;
mod high_watermark_monotonic;
mod history;
mod idempotent_append;
mod leader_candidate_completeness;
mod leader_completeness;
mod leader_in_isr;
mod ledger_balances;
pub(crate) mod liveness;
mod log_matching;
mod metadata_leader_completeness;
mod metadata_prefix;
mod no_committed_record_lost;
mod no_disruptive_candidate;
pub(crate) mod no_hanging_transaction;
pub(crate) mod nothing_overdue;
mod nothing_without_acl;
mod one_owner_per_partition;
mod read_committed;
mod replay_equals_live;
mod replication_quorum_superset;
pub(crate) mod share_groups;
mod strong_isr;
pub(crate) mod user_actions_succeed;
mod valid_isr_and_elr;

use crate::clients::SimClient;
use crate::world::{SimStepOutcome, World};
use committed_metadata::MetadataChange;
use history::SimNewlyCommittedBatches;
use kafkarium_observer::rules::list_or_none;

pub(crate) use history::{CommittedBatchHistory, SimCommittedBatch};
pub(crate) use kafkarium_observer::rules::InvariantViolation;

/// All rules with their state.
#[derive(Debug, Clone, Default)]
pub struct SimInvariantCheckers {
    /// A user gives commands, or an idle seed does, and may delete anything.
    pub is_interactive: bool,
    history: CommittedBatchHistory,
    metadata: committed_metadata::NewestAppliedMetadata,
    election_safety: election_safety::QuorumElectionChecker,
    metadata_prefix: metadata_prefix::MetadataPrefixChecker,
    high_watermark: high_watermark_monotonic::SimHighWatermarkChecker,
    strong_isr: strong_isr::StrongIsrChecker,
    idempotent_append: idempotent_append::IdempotenceChecker,
    log_matching: log_matching::LogMatchingChecker,
    compaction: compaction::CompactionChecker,
    no_committed_record_lost: no_committed_record_lost::RecordLossChecker,
    read_committed: read_committed::ReadCommittedChecker,
    coordinators: coordinators_replay::CoordinatorReplayChecker,
    exactly_once: exactly_once::ExactlyOnceChecker,
    committed_offset: committed_offset_never_regresses::OffsetCommitRegressionChecker,
    share_groups: share_groups::ShareGroupChecker,
    no_disruptive_candidate: no_disruptive_candidate::PreVoteChecker,
    valid_isr_and_elr: valid_isr_and_elr::IsrElrChecker,
}

impl SimInvariantCheckers {
    /// Checks every rule after an event: the quorum, the metadata, the logs, and then the clients.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        self.check_quorum(world, outcome)?;

        let new_commits = self.history.update(world, outcome)?;
        let change = self.metadata.update(world, outcome);
        self.valid_isr_and_elr.record_unclean_starts(world, outcome);
        if let Some(change) = &change {
            leader_in_isr::check_partitions(&self.metadata, change)?;
            self.valid_isr_and_elr.check(world, &self.metadata, change, outcome.stepped)?;
        }
        replication_quorum_superset::check(&self.metadata, world, outcome, change.as_ref())?;

        self.check_records(world, outcome, &new_commits, change.as_ref())?;
        epoch_cache_matches_log::check(&self.history, world, outcome)?;
        replay_equals_live::check(&self.history, world, outcome)?;
        self.log_matching.check(&self.history, world, outcome)?;

        if self.history.was_reset() {
            // Clients still know records that are lost now.
            return Ok(());
        }

        if !self.is_interactive {
            deleted_as_requested::check(&self.history, world, outcome)?;
        }
        self.compaction.check(world, outcome)?;
        self.coordinators.check(world, outcome)?;
        self.committed_offset.check(&self.history, world, &new_commits)?;
        self.share_groups.track_leaders(world, outcome);

        match outcome.client.and_then(|id| world.clients.get(&id)) {
            Some(client) => self.check_client(world, client),
            None => Ok(()),
        }
    }

    /// What a client received and believes: only its own steps change it.
    fn check_client(
        &mut self,
        world: &World,
        client: &SimClient,
    ) -> Result<(), InvariantViolation> {
        self.no_committed_record_lost.check(&self.history, client)?;
        one_owner_per_partition::check(world, client)?;
        self.committed_offset.check_member(client)?;
        self.exactly_once.check(client)?;
        self.share_groups.check_member(world, client)?;
        self.read_committed.check(&self.history, world, client)?;
        ledger_balances::check(world)
    }

    fn check_quorum(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        self.election_safety.check(world, outcome)?;
        self.no_disruptive_candidate.check(world, outcome)?;
        commit_in_own_epoch::check(world, outcome)?;
        metadata_leader_completeness::check(&self.metadata_prefix, world, outcome)?;
        self.metadata_prefix.check(world, outcome)
    }

    fn check_records(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
        new_commits: &[SimNewlyCommittedBatches],
        change: Option<&MetadataChange>,
    ) -> Result<(), InvariantViolation> {
        let history = &self.history;
        let metadata = &self.metadata;
        self.high_watermark.check(world, outcome)?;
        self.idempotent_append.check(history, world, new_commits)?;
        leader_completeness::check(history, world, outcome)?;
        self.strong_isr.check(metadata, history, world, outcome, new_commits)?;
        leader_candidate_completeness::check(
            metadata,
            history,
            &self.strong_isr,
            world,
            outcome,
            new_commits,
            change,
        )
    }

    /// Checks the rules about the end of a run, when the cluster has healed and is idle.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub(crate) fn check_final(&mut self, world: &World) -> Result<(), InvariantViolation> {
        log_matching::check_all(&self.history, world)?;
        epoch_cache_matches_log::check_all(&self.history, world)?;
        nothing_without_acl::check_final(world)?;
        replay_equals_live::check_all(&self.history, world)?;
        coordinators_replay::check_all(world)?;

        if self.history.was_reset() {
            return Ok(());
        }

        if !self.is_interactive {
            deleted_as_requested::check_final(&self.history, world)?;
        }
        self.compaction.check_final(world)?;
        no_committed_record_lost::check_final(&self.history, world)?;
        self.committed_offset.check_final()?;
        self.exactly_once.check_final(&self.history, world)?;
        self.share_groups.check_final(&self.history)?;
        read_committed::check_final(world)?;
        ledger_balances::check_final(world)
    }

    /// Forgets what the brokers have deleted. Only for a run without the clients of a seed and
    /// without [`SimInvariantCheckers::check_final`], which need the whole history.
    pub(crate) fn forget_deleted(&mut self, world: &World) {
        self.history.forget_deleted(world, self.metadata.image());
        self.idempotent_append.forget_deleted(&self.history);
        self.compaction.forget_deleted(world);
        self.strong_isr.forget_deleted(&self.metadata);
        self.metadata_prefix.forget_deleted(world);
        self.election_safety.forget_old_votes();
    }

    /// What was committed.
    pub(crate) fn committed_history(&self) -> &CommittedBatchHistory {
        &self.history
    }
}
