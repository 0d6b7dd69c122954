//! The steps that follow after a command has started to move partitions: starts the next moves when
//! others end, elects preferred leaders, and removes throttles when no partition moves.
//!
//! Invariants: the state can be derived from the cluster and the plan, so nothing is lost if this
//! process ends. A cancelled move does not start again, and if all moves in progress were
//! cancelled, no others start. The moves of others delay only the removal of throttles.
//!
//! Not here: threads and clocks, which the caller provides.

use super::super::partitions::{self, RejectedMoves, RunningMove, RunningMoves};
use super::super::runner::{NonBlockingAdminClient, ReplayableAdminOperation};
use super::super::{AdminError, Transport, topics};
use super::throttle::{self, AppliedReassignmentThrottles};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use kafkarium_command::PartitionArg;
use kafkarium_command::placement::{ReassignmentPlan, same_brokers};
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// Pause between two checks, in milliseconds.
const POLL_INTERVAL_MS: u64 = 1_000;
/// After a cancellation, the throttles are removed once this many checks have found no moves:
/// between two batches one check can find none.
const IDLE_POLLS_AFTER_CANCEL: u32 = 2;
/// This many checks in a row may fail.
const FAILURES_MAX: u32 = 60;
/// The timeout of one check, in milliseconds.
const POLL_TIMEOUT_MS: u64 = 20_000;

/// The state of a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PartitionMoveState {
    Pending,
    InProgress,
    /// It ended with other replicas, or the broker's metadata is not up to date yet.
    Unconfirmed,
    Done,
    Cancelled,
    /// Its topic was deleted.
    TopicDeleted,
    /// The cluster refuses it.
    Rejected,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReassignmentOutcome {
    /// Everything has moved.
    Done,
    /// A user has cancelled it.
    Cancelled,
    /// Why it cannot continue.
    Failed(String),
}

/// The progress of the moves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReassignmentProgress {
    /// Partitions with their new replicas.
    pub done: usize,
    /// Partitions that move now.
    pub moving: usize,
    /// All partitions, without those whose move was cancelled or whose topic was deleted.
    pub total: usize,
}

impl fmt::Display for ReassignmentProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReassignmentProgress { done, moving, total } = self;
        write!(f, "{done} of {total} moved")?;
        if *moving > 0 { write!(f, ", {moving} under way") } else { Ok(()) }
    }
}

/// Drives a reassignment plan: starts each batch of moves, elects preferred leaders and removes the
/// throttles at the end.
#[derive(Debug, Clone)]
pub struct ReassignmentStateMachine {
    plan: Arc<ReassignmentPlan>,
    states: Vec<PartitionMoveState>,
    /// How many checks in a row have found no moves after a cancellation.
    idle_polls: u32,
    has_other_moves: bool,
    failures: u32,
    /// The moves that the cluster refuses, and why.
    rejected: RejectedMoves,
    throttled: Option<AppliedReassignmentThrottles>,
    /// Whether it has removed throttles that an earlier move had left.
    removed_stale_throttles: bool,
    /// A sentence about the rates that it has found and may not remove.
    kept_rates: Option<String>,
    /// The partitions whose throttles it removes after a cancellation; none means all.
    cancelled: Vec<PartitionArg>,
    /// Whether its own moves have ended, and it still has to remove their throttles.
    awaits_cleanup: bool,
    /// The result of its own moves; `None` until they have ended.
    pub outcome: Option<ReassignmentOutcome>,
}

impl ReassignmentStateMachine {
    /// A reassigner that has not started any move.
    pub fn new(plan: &ReassignmentPlan) -> ReassignmentStateMachine {
        // If only leaders change, there is no copying to throttle.
        let plan = ReassignmentPlan {
            throttle: if plan.new_replica_count() > 0 { plan.throttle } else { None },
            ..plan.clone()
        };
        ReassignmentStateMachine {
            states: vec![PartitionMoveState::Pending; plan.moves.len()],
            plan: Arc::new(plan),
            idle_polls: 0,
            has_other_moves: false,
            failures: 0,
            rejected: RejectedMoves::new(),
            throttled: None,
            removed_stale_throttles: false,
            kept_rates: None,
            cancelled: Vec::new(),
            awaits_cleanup: false,
            outcome: None,
        }
    }

    /// A reassigner without moves, which removes the throttles of `cancelled` partitions. If there
    /// are none, it waits until all current moves have ended, and removes all throttles.
    pub fn new_cleanup_only(cancelled: &[PartitionArg]) -> ReassignmentStateMachine {
        ReassignmentStateMachine {
            cancelled: cancelled.to_vec(),
            ..ReassignmentStateMachine::new(&ReassignmentPlan::default())
        }
    }

    /// Whether it has nothing more to do.
    pub fn is_done(&self) -> bool {
        self.outcome.is_some() && !self.awaits_cleanup
    }

    pub fn progress(&self) -> ReassignmentProgress {
        let count = |states_wanted: &[PartitionMoveState]| {
            self.states.iter().filter(|state| states_wanted.contains(state)).count()
        };
        ReassignmentProgress {
            done: count(&[PartitionMoveState::Done]),
            moving: count(&[PartitionMoveState::InProgress, PartitionMoveState::Unconfirmed]),
            total: self.states.len()
                - count(&[PartitionMoveState::Cancelled, PartitionMoveState::TopicDeleted]),
        }
    }

    /// The refused moves, in a sentence.
    pub(crate) fn rejection_summary(&self) -> Option<String> {
        partitions::rejection_summary(&self.rejected)
    }

    /// The obstacles, a sentence each.
    pub(crate) fn obstacles(&self) -> &[String] {
        &self.plan.obstacles
    }

    /// Topics with a permanent throttle, which applies to these moves too.
    pub(crate) fn permanently_throttled_topics(&self) -> &[String] {
        self.throttled.as_ref().map_or(&[], |set| &set.permanent)
    }

    /// The sentence that says that `--throttle` has no effect, because of a permanent throttle.
    pub(crate) fn permanent_rates(&self) -> Option<String> {
        self.throttled.as_ref()?.permanent_rates.clone()
    }

    /// The partitions that the cluster has refused to move.
    pub(crate) fn rejected_moves(&self) -> &RejectedMoves {
        &self.rejected
    }

    /// What the user has to know about throttles if it is not polled again: those that stay, or
    /// that an earlier move had left.
    pub fn throttle_notice(&self) -> Option<String> {
        let Some(throttled) = &self.throttled else {
            if self.awaits_other_moves() {
                let notice = "other partitions are still moving: `reassign cancel` removes \
                              throttles once they have ended";
                return Some(notice.to_owned());
            }
            let removed = "an earlier move had left its throttles: they are removed";
            let removed = self.removed_stale_throttles.then(|| removed.to_owned());
            return self.kept_rates.clone().or(removed);
        };

        if self.awaits_cleanup {
            return Some(format!(
                "other partitions are still moving, so {}: `reassign cancel` removes them once \
                 those moves have ended",
                throttled.describe()?
            ));
        }
        let down = if self.outcome.is_some() { throttled.brokers.first()? } else { return None };
        Some(format!(
            "broker {down} is down and keeps its throttle: `reassign cancel` removes it later"
        ))
    }

    /// Whether it has set throttles.
    pub(crate) fn has_set_throttles(&self) -> bool {
        self.throttled.is_some()
    }

    /// Whether it only waits for moves of others.
    pub fn is_watch_only(&self) -> bool {
        self.states.is_empty()
    }

    /// Whether it only waits for the moves of others to end, before it removes all throttles.
    pub fn awaits_other_moves(&self) -> bool {
        self.outcome.is_none() && self.has_other_moves
    }

    /// Checks all moves, and takes the next step.
    pub fn poll(&self, transport: &mut dyn Transport) -> ReassignmentStateMachine {
        self.execute(transport)
    }

    /// Starts no further moves.
    pub fn cancel_unstarted_moves(&mut self) {
        for state in self.states.iter_mut().filter(|state| **state == PartitionMoveState::Pending) {
            *state = PartitionMoveState::Cancelled;
        }
    }

    fn partition_of_move(&self, index: usize) -> &PartitionArg {
        &self.plan.moves[index].current.partition
    }

    fn move_indexes_in_state(&self, wanted: PartitionMoveState) -> Vec<usize> {
        (0..self.states.len()).filter(|index| self.states[*index] == wanted).collect()
    }

    /// The indexes of the moves that have started, and have no result yet.
    fn started_moves(&self) -> Vec<usize> {
        use PartitionMoveState::{InProgress, Unconfirmed};
        let all = 0..self.states.len();
        all.filter(|index| matches!(self.states[*index], InProgress | Unconfirmed)).collect()
    }

    /// Checks all moves, and takes the next step.
    pub(super) fn try_poll(
        &self,
        transport: &mut dyn Transport,
    ) -> Result<ReassignmentStateMachine, AdminError> {
        let mut next = ReassignmentStateMachine { failures: 0, ..self.clone() };
        let running = partitions::fetch_running_moves(transport)?;
        next.record_ended_moves(&running, transport)?;

        // A move that is in progress already does not wait for a place in the batch.
        let (mut chosen, waiting): (Vec<usize>, Vec<usize>) = next
            .move_indexes_in_state(PartitionMoveState::Pending)
            .into_iter()
            .partition(|index| next.is_running_as_planned(*index, &running));
        let moving = next.progress().moving;
        let places = next.plan.batch_size.saturating_sub(moving + chosen.len());
        chosen.extend(waiting.into_iter().take(places));

        if !chosen.is_empty() {
            next.start_moves(&chosen, &running, transport)?;
        } else if moving == 0 {
            next.finish(&running, transport)?;
        }
        Ok(next)
    }

    /// Whether the partition of a move is moving to the planned replicas.
    fn is_running_as_planned(&self, index: usize, running: &RunningMoves) -> bool {
        let target = running.get(self.partition_of_move(index)).map(RunningMove::target);
        target.is_some_and(|target| target == self.plan.moves[index].to)
    }

    /// Records the result of each started move that is no longer `running`. If all of them were
    /// cancelled, so are those that have not started.
    fn record_ended_moves(
        &mut self,
        running: &RunningMoves,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let started = self.started_moves();
        let ended: Vec<usize> = started
            .iter()
            .copied()
            .filter(|index| !running.contains_key(self.partition_of_move(*index)))
            .collect();
        if ended.is_empty() {
            return Ok(());
        }

        let now = self.fetch_current_replicas(&ended, transport)?;
        for index in ended {
            let replicas = now.get(self.partition_of_move(index));
            // The metadata can lag behind the end of a move, so only the second check decides that
            // it was cancelled.
            self.states[index] = match self.states[index] {
                _ if replicas
                    .is_some_and(|replicas| same_brokers(replicas, &self.plan.moves[index].to)) =>
                {
                    PartitionMoveState::Done
                }
                PartitionMoveState::InProgress => PartitionMoveState::Unconfirmed,
                _ if replicas.is_none() => PartitionMoveState::TopicDeleted,
                _ => PartitionMoveState::Cancelled,
            };
        }

        if !started.is_empty()
            && started.iter().all(|index| self.states[*index] == PartitionMoveState::Cancelled)
        {
            self.cancel_unstarted_moves();
        }
        Ok(())
    }

    /// The current replicas of these partitions.
    fn fetch_current_replicas(
        &self,
        indexes: &[usize],
        transport: &mut dyn Transport,
    ) -> Result<BTreeMap<PartitionArg, Vec<BrokerId>>, AdminError> {
        let names: BTreeSet<&String> =
            indexes.iter().map(|index| &self.partition_of_move(*index).topic).collect();
        topics::fetch_replicas(&names.into_iter().cloned().collect::<Vec<_>>(), transport)
    }

    /// Sets the throttles, starts the moves at the `chosen` indexes of the plan, and records the
    /// state of each.
    fn start_moves(
        &mut self,
        chosen: &[usize],
        running: &RunningMoves,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let known = self.fetch_current_replicas(chosen, transport)?;
        let mut requested = Vec::new();
        for index in chosen.iter().copied() {
            let partition = self.partition_of_move(index).clone();
            self.states[index] = if !known.contains_key(&partition) {
                PartitionMoveState::TopicDeleted
            } else if self.is_running_as_planned(index, running) {
                PartitionMoveState::InProgress
            } else if running.contains_key(&partition) && !self.plan.may_redirect {
                let reason = format!("{partition} has begun to move elsewhere");
                self.rejected.insert(partition, reason);
                PartitionMoveState::Rejected
            } else {
                requested.push(index);
                PartitionMoveState::InProgress
            };
        }
        if chosen.iter().all(|index| self.states[*index] != PartitionMoveState::InProgress) {
            return Ok(());
        }

        let plan = Arc::clone(&self.plan);
        if let Some(rate) = plan.throttle {
            let started = self.started_moves().into_iter().map(|index| &plan.moves[index]);
            let before = self.throttled.as_ref();
            let started = Vec::from_iter(started);
            self.throttled = Some(throttle::set(rate, &started, running, before, transport)?);
        }
        if requested.is_empty() {
            return Ok(());
        }

        let moves = requested.iter().map(|index| &plan.moves[*index]);
        let moves = moves.map(|planned| (&planned.current.partition, Some(planned.to.as_slice())));
        let rejected =
            partitions::alter_reassignments(&Vec::from_iter(moves), &plan.cordoned, transport);
        if rejected.is_err()
            && running.is_empty()
            && let Some(throttled) = &mut self.throttled
        {
            // The throttles are for moves that did not start.
            let _ = throttled.revert(transport);
        }

        let rejected = rejected?;
        for index in requested {
            if rejected.contains_key(self.partition_of_move(index)) {
                self.states[index] = PartitionMoveState::Rejected;
            }
        }
        self.rejected.extend(rejected);
        Ok(())
    }

    /// Ends the reassignment after its last move: removes the throttles, elects the preferred
    /// leaders, and sets `outcome`. Rates apply to whole brokers, so the removal waits for a later
    /// poll while other moves are `running`.
    fn finish(
        &mut self,
        running: &RunningMoves,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        if self.is_watch_only() {
            return self.clean_up_after_cancel(running, transport);
        }

        if let Some(throttled) = &mut self.throttled {
            self.awaits_cleanup = !running.is_empty();
            if running.is_empty() {
                throttled.revert(transport)?;
            }
        }
        if self.outcome.is_some() {
            return Ok(());
        }

        // Kafka elects those that fail here later, when it checks for an imbalance.
        let done = self.move_indexes_in_state(PartitionMoveState::Done).into_iter();
        let done = Vec::from_iter(done.map(|index| self.partition_of_move(index).clone()));
        partitions::try_elect_preferred(&done, transport);

        let was_cancelled = self.states.contains(&PartitionMoveState::Cancelled);
        self.outcome = Some(match self.rejection_summary() {
            Some(rejection_summary) => ReassignmentOutcome::Failed(rejection_summary),
            None if was_cancelled => ReassignmentOutcome::Cancelled,
            None => ReassignmentOutcome::Done,
        });
        Ok(())
    }

    /// Removes the throttles of the cancelled partitions, or all of them once nothing is `running`.
    fn clean_up_after_cancel(
        &mut self,
        running: &RunningMoves,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let is_for_all = self.cancelled.is_empty();
        self.idle_polls = if running.is_empty() { self.idle_polls + 1 } else { 0 };
        self.has_other_moves = is_for_all && !running.is_empty();
        if self.has_other_moves {
            return Ok(());
        }

        let mut found = throttle::fetch(transport)?;
        if !is_for_all {
            // A partition that moves again needs its entries.
            let idle = self.cancelled.iter().filter(|named| !running.contains_key(named));
            found = found.restricted_to(&Vec::from_iter(idle.cloned()));
        }
        if !found.is_empty() && (1..=IDLE_POLLS_AFTER_CANCEL).contains(&self.idle_polls) {
            return Ok(());
        }

        found.remove(!is_for_all, transport)?;
        self.removed_stale_throttles = is_for_all && !found.is_empty();
        self.kept_rates = found.describe_permanent_rates();
        self.outcome = Some(ReassignmentOutcome::Done);
        Ok(())
    }
}

impl ReplayableAdminOperation for ReassignmentStateMachine {
    type Outcome = ReassignmentStateMachine;

    fn execute(&self, transport: &mut dyn Transport) -> ReassignmentStateMachine {
        self.try_poll(transport).unwrap_or_else(|error| self.failure_outcome(error))
    }

    /// A broker may be down for a while, so the next check usually tries again.
    fn failure_outcome(&self, error: AdminError) -> ReassignmentStateMachine {
        let failures = self.failures + 1;
        let outcome = if error.may_wait_for_zookeeper {
            Some(ReassignmentOutcome::Failed(format!(
                "{error}; the request is not repeated, because it may still wait for ZooKeeper. \
                 `reassign list` shows the moves and throttles that remain",
                error = error.reason
            )))
        } else if failures >= FAILURES_MAX || error.is_other_cluster() {
            Some(ReassignmentOutcome::Failed(error.reason))
        } else {
            None
        };

        let mut next = ReassignmentStateMachine { failures, ..self.clone() };
        if outcome.is_some() {
            next.awaits_cleanup = false;
            next.outcome = outcome;
        }
        next
    }
}

/// Runs a [`ReassignmentStateMachine`], one check after the other.
#[derive(Debug, Clone)]
pub struct ReassignmentRunner {
    /// The state.
    pub reassigner: ReassignmentStateMachine,
    runner: Option<NonBlockingAdminClient<ReassignmentStateMachine>>,
    next_poll_ms: u64,
    last_request_id: u64,
}

impl ReassignmentRunner {
    /// A runner that polls for the first time after a pause.
    pub fn new(reassigner: ReassignmentStateMachine, now_ms: u64) -> ReassignmentRunner {
        ReassignmentRunner {
            reassigner,
            runner: None,
            next_poll_ms: now_ms + POLL_INTERVAL_MS,
            last_request_id: 0,
        }
    }

    /// Whether it has ended.
    pub fn is_done(&self) -> bool {
        self.reassigner.is_done()
    }

    /// Starts no further moves.
    pub fn cancel_unstarted_moves(&mut self) {
        // The next check finds the results of the interrupted one again.
        self.last_request_id =
            self.runner.take().map_or(self.last_request_id, |runner| runner.next_request_id());
        self.reassigner.cancel_unstarted_moves();
    }

    /// The time of the next check, in milliseconds; `None` during a check.
    pub fn next_poll_ms(&self) -> Option<u64> {
        (self.runner.is_none() && !self.is_done()).then_some(self.next_poll_ms)
    }

    fn collect_poll_result(&mut self, now_ms: u64) {
        let Some(mut runner) = self.runner.take_if(|runner| runner.reply.is_some()) else { return };
        self.last_request_id = runner.next_request_id();
        self.reassigner = runner.reply.take().expect("just seen");
        self.next_poll_ms = now_ms + POLL_INTERVAL_MS;
    }
}

impl Client for ReassignmentRunner {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.collect_poll_result(now_ms);
        if self.is_done() {
            return ClientStateMachineOutput::default();
        }
        if self.runner.is_none() && now_ms >= self.next_poll_ms {
            self.runner = Some(NonBlockingAdminClient::new(
                self.reassigner.clone(),
                self.last_request_id,
                now_ms + POLL_TIMEOUT_MS,
            ));
        }

        let Some(runner) = &mut self.runner else {
            let mut output = ClientStateMachineOutput::default();
            output.wake_at(self.next_poll_ms);
            return output;
        };

        let mut output = runner.poll(now_ms);
        self.collect_poll_result(now_ms);
        if let Some(next_ms) = self.next_poll_ms() {
            output.wake_at(next_ms);
        }
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if let Some(runner) = &mut self.runner {
            runner.on_result(now_ms, call, result);
        }
    }
}
