//! Changes of the ISR: the leader asks the controller (AlterPartition, KIP-497). A broker has one
//! request in flight, with all pending changes (Kafka's `AlterPartitionManager`), and a partition
//! has one change in flight.
//!
//! Invariants: a replica counts as in sync from the moment when it is proposed, and until its
//! removal is decided. A proposal that was sent stays until the controller's response or newer
//! metadata replaces it, because a lost response may have been a success.

use super::leader::ProposedIsrMember;
use super::partition::ReplicaRoleState;
use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::rpc::{PeerRequestResult, RpcPurpose, RpcTracker};
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::peer::{
    AlterPartitionItem, AlterPartitionRequest, AlterPartitionResponse, AlterPartitionResult,
    PeerRequest, PeerResponse,
};
use std::collections::{BTreeMap, BTreeSet};

/// The planted bugs with which a follower joins the ISR without a recent fetch. For the first, that
/// is the bug. The check would hide the others.
const MUTANTS_WITHOUT_FETCH_CHECK: [Mutant; 4] = [
    Mutant::JoinWithoutFetch,
    Mutant::FencedReplicaJoinsIsr,
    Mutant::JoinBelowEpochStart,
    Mutant::StaleBrokerEpochJoinsIsr,
];

/// The ISR changes that wait to be sent to the controller, or for its response.
#[derive(Debug, Clone, Default)]
pub(crate) struct AlterPartitionManager {
    /// Partitions with a proposal that has to be sent (again).
    queue: BTreeSet<PartitionId>,
    /// Partitions in the pending request, with the partition epoch that was sent: a response
    /// applies only to that state.
    sent: BTreeMap<PartitionId, i32>,
    in_flight: InFlightAlterPartition,
    is_backing_off: bool,
}

/// The pending request.
#[derive(Debug, Clone, Default, PartialEq)]
enum InFlightAlterPartition {
    #[default]
    None,
    /// To another broker, by its correlation id.
    Remote(u64),
    /// To this broker itself, not picked up yet.
    Local(AlterPartitionRequest),
    /// This broker itself is deciding.
    LocalTaken,
}

impl AlterPartitionManager {
    /// The pause after an error is over.
    pub(crate) fn end_backoff(&mut self) {
        self.is_backing_off = false;
    }

    /// Another controller decides: it gets all changes again.
    pub(crate) fn on_controller_changed(&mut self) {
        self.in_flight = InFlightAlterPartition::None;
        self.queue.extend(std::mem::take(&mut self.sent).into_keys());
        self.is_backing_off = false;
    }
}

impl ReplicaManager {
    /// The request for this broker's own controller, once. Its response goes to
    /// [`ReplicaManager::on_local_isr_response`].
    pub(crate) fn take_local_alter_partition(&mut self) -> Option<AlterPartitionRequest> {
        match std::mem::take(&mut self.isr_changes.in_flight) {
            InFlightAlterPartition::Local(request) => {
                self.isr_changes.in_flight = InFlightAlterPartition::LocalTaken;
                Some(request)
            }
            other => {
                self.isr_changes.in_flight = other;
                None
            }
        }
    }

    /// The decision of this broker's own controller; `None` if it is no longer the controller.
    pub(crate) fn on_local_isr_response(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        response: Option<PeerResponse>,
    ) {
        self.begin_step(cx, env);
        if self.isr_changes.in_flight == InFlightAlterPartition::LocalTaken {
            self.handle_isr_response(cx, env, response);
        }
        self.finish_step(cx, rpc, env);
    }

    /// The response of the controller on another broker, or its failure.
    pub(crate) fn on_alter_partition_result(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        result: PeerRequestResult,
    ) {
        self.begin_step(cx, env);
        if self.isr_changes.in_flight == InFlightAlterPartition::Remote(result.request.id) {
            self.handle_isr_response(cx, env, result.outcome.ok());
        }
        self.finish_step(cx, rpc, env);
    }

    /// Ends the request in flight with the controller's response, or `None` if it failed.
    fn handle_isr_response(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        response: Option<PeerResponse>,
    ) {
        self.isr_changes.in_flight = InFlightAlterPartition::None;
        let mut unhandled = std::mem::take(&mut self.isr_changes.sent);

        if let Some(PeerResponse::AlterPartition(AlterPartitionResponse {
            error: ErrorCode::None,
            partitions,
        })) = response
        {
            for item in partitions {
                if let Some(sent_epoch) = unhandled.remove(&item.partition) {
                    self.handle_partition_isr_result(cx, env, &item, sent_epoch);
                }
            }
        }

        // Without a result the controller may have decided or not, so the proposal stays and is
        // sent again.
        if !unhandled.is_empty() {
            self.isr_changes.queue.extend(unhandled.into_keys());
            self.back_off_isr_changes(cx, env);
        }
    }

    /// The result for one partition (`Partition.handleAlterPartitionUpdate` and
    /// `handleAlterPartitionError`).
    fn handle_partition_isr_result(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        response: &AlterPartitionResult,
        sent_epoch: i32,
    ) {
        let id = response.partition;
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        if replica.partition_epoch != sent_epoch {
            // Newer metadata has replaced the proposal.
            return;
        }

        let is_current_epoch =
            replica.leader_epoch == response.leader_epoch && response.partition_epoch >= sent_epoch;
        let Some(leader) = replica.as_leader_mut() else { return };
        match response.error {
            ErrorCode::None if is_current_epoch => {
                self.apply_isr(cx, env, id, response.partition_epoch, &response.isr, &response.elr);
            }
            ErrorCode::IneligibleReplica | ErrorCode::OperationNotAttempted => {
                // The proposal has certainly failed, so the high watermark no longer waits for the
                // replicas that were to join.
                leader.pending_isr = None;
                self.timers
                    .set(cx.now.plus_millis(env.fetch_backoff_ms()), ReplicaManagerTimer::Isr(id));
                self.raise_high_watermark(cx, env, id);
            }
            // Fenced, outdated, unknown: newer metadata will arrive. It is safe to ask again: the
            // epochs in the request limit it to one state of the partition.
            _ => {
                self.isr_changes.queue.insert(id);
                self.back_off_isr_changes(cx, env);
            }
        }
    }

    /// Adopts an ISR that the controller decided in this leader epoch, with the ELR of the same
    /// partition epoch, from its response or the metadata, whichever comes first.
    pub(super) fn apply_isr(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        partition_epoch: i32,
        isr: &[BrokerId],
        elr: &[BrokerId],
    ) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };
        assert!(partition_epoch >= replica.partition_epoch, "partition epochs do not go backwards");

        replica.partition_epoch = partition_epoch;
        leader.set_isr(isr, cx.now);
        leader.has_eligible_replicas = !elr.is_empty();
        if cx.has_mutant(Mutant::ProgressWiped) {
            let replicas: Vec<BrokerId> =
                std::mem::take(&mut leader.followers).into_keys().collect();
            leader.set_replicas(env.broker, &replicas, cx.now);
        }
        // Once enough replicas are in sync, the next shortage is reported again.
        leader.reported_under_min_isr &= leader.is_under_min_isr(&replica.config);
        self.isr_changes.queue.remove(&id);

        self.release_unthrottled_followers(id);
        self.raise_high_watermark(cx, env, id);
        self.complete_deletion_waits(cx, env, id);
        self.maybe_change_isr(cx, env, id);
    }

    /// Looks for members to add or to remove.
    pub(super) fn maybe_change_isr(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        self.maybe_expand_isr(cx, env, id);
        self.maybe_shrink_isr(cx, env, id);
        self.schedule_lag_check(cx, env, id);
    }

    /// Proposes replicas that have caught up and still fetch (`Partition.maybeExpandIsr`). While
    /// the proposal waits to be sent, others that catch up join it: brokers that start together
    /// cost one change per partition.
    pub(super) fn maybe_expand_isr(
        &mut self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let log = replica.log.start_offset()..replica.log.end_offset();
        let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };

        let may_propose = leader
            .pending_isr
            .as_ref()
            .is_none_or(|pending| pending.is_expansion && !pending.is_sent);
        let is_isr_complete = leader.isr.len() > leader.followers.len();
        if !may_propose || is_isr_complete {
            return;
        }

        let context = Self::isr_context(env, &replica.config, cx.now);
        let mut joining = leader.replicas_to_add(replica.high_watermark, log, &context);

        // A follower's position may be old, so it also has to be fetching now.
        joining.retain(|follower| {
            let progress = &leader.followers[follower];
            let session = self.follower_sessions.get_mut(follower);
            let is_fetching = session.as_ref().is_some_and(|session| {
                progress.has_fetched_lately(session.last_fetch_at, &context)
            });
            let is_fetching = MUTANTS_WITHOUT_FETCH_CHECK
                .into_iter()
                .fold(is_fetching, |right, mutant| cx.mutate(mutant, right, || true));

            if !is_fetching && let Some(session) = session {
                session.check_isr_at_next_fetch(id);
            }
            is_fetching
        });
        if joining.is_empty() {
            return;
        }

        let isr = leader.isr.iter().copied().chain(joining).collect();
        leader.propose_isr(isr);
        self.isr_changes.queue.insert(id);

        if cx.has_mutant(Mutant::JoinNotWaitedFor)
            && let Some(pending) = &mut leader.pending_isr
        {
            pending.is_expansion = false;
        }
    }

    /// Proposes to remove members that have not kept up (`Partition.maybeShrinkIsr`).
    pub(super) fn maybe_shrink_isr(
        &mut self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let end = replica.log.end_offset();
        let ReplicaRoleState::Leader(leader) = &mut replica.role else { return };

        if leader.pending_isr.is_some() {
            return;
        }
        let context = Self::isr_context(env, &replica.config, cx.now);
        let lagging = leader.out_of_sync_replicas(end, &context);
        if lagging.is_empty() {
            return;
        }

        let isr = leader.isr.iter().copied().filter(|broker| !lagging.contains(broker)).collect();
        leader.propose_isr(isr);
        self.isr_changes.queue.insert(id);

        if cx.has_mutant(Mutant::ShrinkBeforeController) {
            leader.isr.retain(|broker| !lagging.contains(broker));
        }
    }

    /// A follower's lag time may have run out.
    pub(super) fn on_lag_timer(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        let Some(leader) = self.partitions.get_mut(&id).and_then(|replica| replica.as_leader_mut())
        else {
            return;
        };
        // A timer of an earlier term as the leader does not count.
        if leader.lag_check_at.is_none_or(|at| at > cx.now) {
            return;
        }
        leader.lag_check_at = None;

        self.maybe_shrink_isr(cx, env, id);
        // A replica outside the ISR that was waited for may have fallen behind.
        self.raise_high_watermark(cx, env, id);
        self.schedule_lag_check(cx, env, id);
    }

    /// Sends no proposal for `replica.fetch.backoff.ms`. A pause that has begun is not extended.
    fn back_off_isr_changes(&mut self, cx: &Ctx, env: &ReplicaManagerContext) {
        if !self.isr_changes.is_backing_off {
            self.isr_changes.is_backing_off = true;
            self.timers.set(
                cx.now.plus_millis(env.fetch_backoff_ms()),
                ReplicaManagerTimer::AlterPartition,
            );
        }
    }

    /// Sends a portion of the waiting proposals, if no request is pending.
    pub(super) fn send_isr_changes(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
    ) {
        let changes = &self.isr_changes;
        if changes.queue.is_empty()
            || changes.in_flight != InFlightAlterPartition::None
            || changes.is_backing_off
        {
            return;
        }
        let (Some(controller), Some(broker_epoch)) = (env.controller, env.broker_epoch) else {
            return;
        };

        let mut items = Vec::with_capacity(changes.queue.len().min(env.config.partitions_per_step));
        while items.len() < env.config.partitions_per_step
            && let Some(id) = self.isr_changes.queue.pop_first()
        {
            if let Some(item) = self.build_isr_proposal(env, id, broker_epoch) {
                self.isr_changes.sent.insert(id, item.partition_epoch);
                items.push(item);
            }
        }
        if items.is_empty() {
            return;
        }

        let request = AlterPartitionRequest { broker: env.broker, broker_epoch, partitions: items };
        self.isr_changes.in_flight = if controller == env.broker {
            InFlightAlterPartition::Local(request)
        } else {
            let purpose = RpcPurpose::AlterPartition;
            let timeout_ms = env.config.peer_request_timeout_ms;
            let request = PeerRequest::AlterPartition(request);
            InFlightAlterPartition::Remote(
                rpc.send_request(cx, controller, purpose, request, timeout_ms),
            )
        };
    }

    /// A proposal, which counts as sent from now on: each member with the broker epoch it had
    /// fetched under when it was proposed, −1 if it had not fetched yet (KIP-903).
    fn build_isr_proposal(
        &mut self,
        env: &ReplicaManagerContext,
        id: PartitionId,
        broker_epoch: i64,
    ) -> Option<AlterPartitionItem> {
        let replica = self.partitions.get_mut(&id)?;
        let leader_epoch = replica.leader_epoch;
        let partition_epoch = replica.partition_epoch;
        let pending = replica.as_leader_mut()?.pending_isr.as_mut()?;
        pending.is_sent = true;

        let with_epoch = |member: &ProposedIsrMember| {
            let epoch = if member.broker == env.broker {
                broker_epoch
            } else {
                member.broker_epoch.unwrap_or(-1)
            };
            (member.broker, epoch)
        };
        Some(AlterPartitionItem {
            partition: id,
            leader_epoch,
            partition_epoch,
            new_isr: pending.isr.iter().map(with_epoch).collect(),
            is_recovering: false,
        })
    }
}
