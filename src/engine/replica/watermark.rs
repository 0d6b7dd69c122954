//! Advances the high watermark, and completes the requests that waited for it. Also handles new
//! records in a leader's log.
//!
//! Invariant: the high watermark never decreases here. Only a truncation below it lowers it
//! (`follower.rs`).

use super::partition::ReplicaRoleState;
use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::io::Ctx;
use crate::observe::EventKind;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;

impl ReplicaManager {
    /// Computes a leader's high watermark again: after a follower's position, a persisted write, a
    /// change of the ISR, or time.
    pub(crate) fn raise_high_watermark(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };

        let context = Self::isr_context(env, &replica.config, cx.now);
        let persisted = replica.log.persisted_end();
        let end = replica.log.end_offset();
        let target = leader.compute_high_watermark(persisted, end, &context);
        let Some(high_watermark) =
            target.filter(|high_watermark| *high_watermark > replica.high_watermark)
        else {
            return;
        };

        replica.high_watermark = high_watermark;
        leader.stalled_since = (high_watermark < end).then_some(cx.now);

        // Followers get it with their next response, or at once if consumers read from them.
        for (follower, progress) in &leader.followers {
            let Some(session) = self.follower_sessions.get_mut(follower) else { continue };
            session.mark_high_watermark_changed(id);
            if progress.needs_high_watermark(cx.now, high_watermark) && session.mark_urgent(id) {
                self.touched_followers.insert(*follower);
            }
        }

        if replica.is_internal {
            self.coordinator_changes.insert(id);
        }
        let leader_epoch = replica.leader_epoch;
        cx.emit(EventKind::HighWatermark { partition: id, leader_epoch, offset: high_watermark });

        self.on_high_watermark_moved(cx.now, id);
        self.notify_watchers(id);
        self.complete_replicated_waits(cx, env, id);
    }

    /// Answers the requests whose write is now on every in-sync replica, and checks that enough of
    /// these are left (`acks=all`).
    pub(crate) fn complete_replicated_waits(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        // Completing a request needs all of the manager, so each round looks the replica up again.
        loop {
            let Some(replica) = self.partitions.get_mut(&id) else { return };
            let high_watermark = replica.high_watermark;
            let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };

            let due = leader
                .waits_replicated
                .first()
                .copied()
                .filter(|wait| wait.offset <= high_watermark);
            let Some(wait) = due else { return };
            leader.waits_replicated.pop_first();

            // The ISR may have shrunk since the append.
            let is_enough = leader.maximal_isr().len() >= leader.min_isr(&replica.config);
            let error =
                if is_enough { ErrorCode::None } else { ErrorCode::NotEnoughReplicasAfterAppend };
            self.complete_partition_wait(cx, env, id, wait, error);
        }
    }

    /// Answers the requests that wait only for the leader's own disk (`acks=1`).
    pub(crate) fn complete_persisted_waits(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        loop {
            let Some(replica) = self.partitions.get_mut(&id) else { return };
            let persisted = replica.log.persisted_end();
            let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };

            let due =
                leader.waits_persisted.first().copied().filter(|wait| wait.offset <= persisted);
            let Some(wait) = due else { return };
            leader.waits_persisted.pop_first();
            self.complete_partition_wait(cx, env, id, wait, ErrorCode::None);
        }
    }

    /// Answers the requests that wait for deletions on all in-sync replicas (DeleteRecords).
    pub(crate) fn complete_deletion_waits(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        loop {
            let Some(replica) = self.partitions.get_mut(&id) else { return };
            let own_start = replica.log.start_offset();
            let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };
            if leader.waits_deleted.is_empty() {
                return;
            }

            let low_watermark = leader.low_watermark(own_start);
            let due =
                leader.waits_deleted.first().copied().filter(|wait| wait.offset <= low_watermark);
            let Some(wait) = due else { return };
            leader.waits_deleted.pop_first();

            self.purgatory.set_response_low_watermark(wait, low_watermark);
            self.complete_partition_wait(cx, env, id, wait, ErrorCode::None);
        }
    }

    /// A leader's log has grown from `old_end`: waiting followers get the records.
    pub(super) fn on_leader_appended(
        &mut self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        old_end: i64,
    ) {
        self.track_unpersisted_write(cx, id);
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };

        leader.stalled_since.get_or_insert(cx.now);
        for (follower, progress) in &mut leader.followers {
            let session = self.follower_sessions.get_mut(follower);
            progress.update_caught_up_time(
                old_end,
                session.as_ref().map(|session| session.last_fetch_at),
            );
            let Some(session) = session else { continue };
            if cx.has_mutant(Mutant::FetchSessionLostUpdate) && !session.has_parked_fetch() {
                continue;
            }

            let should_respond = session.mark_records_ready(id);
            if should_respond {
                self.touched_followers.insert(*follower);
            }
        }

        self.schedule_lag_check(cx, env, id);
    }

    /// Sets the timer for the next check of a partition's followers, unless it is set early enough.
    pub(crate) fn schedule_lag_check(
        &mut self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let end = replica.log.end_offset();
        let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };

        let context = Self::isr_context(env, &replica.config, cx.now);
        let Some(at) = leader.next_lag_check(end, &context) else { return };
        if leader.lag_check_at.is_none_or(|scheduled| at < scheduled) {
            leader.lag_check_at = Some(at);
            self.timers.set(at, ReplicaManagerTimer::Lag(id));
        }
    }
}
