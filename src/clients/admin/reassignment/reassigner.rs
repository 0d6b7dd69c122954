//! The steps that follow after a command has started to move partitions: starts the next moves when
//! others end, elects preferred leaders, and removes throttles when no partition moves.
//!
//! Invariants: the state can be derived from the cluster and the plan, so nothing is lost if this
//! process ends. A cancelled move does not start again, and if all moves in progress were
//! cancelled, no others start.
//!
//! Not here: threads and clocks, which the caller provides.

use super::super::partitions::{self, RejectedMoves};
use super::super::runner::{NonBlockingAdminClient, ReplayableAdminOperation};
use super::super::{AdminError, Transport, topics};
use super::throttle::{self, AppliedReassignmentThrottles, ThrottledMove};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use kafkarium_command::PartitionArg;
use kafkarium_command::placement::ReassignmentPlan;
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
    /// How many checks have to find no moves before throttles are removed; `None`: they are not its
    /// own.
    idle_polls_required: Option<u32>,
    idle_polls: u32,
    has_other_moves: bool,
    failures: u32,
    /// The moves that the cluster refuses, and why.
    rejected: RejectedMoves,
    throttled: Option<AppliedReassignmentThrottles>,
    /// Whether it has removed throttles that an earlier move had left.
    removed_stale_throttles: bool,
    /// The result; `None`: it has more to do.
    pub outcome: Option<ReassignmentOutcome>,
}

/// Whether two lists hold the same brokers.
fn same_brokers(one: &[BrokerId], other: &[BrokerId]) -> bool {
    one.len() == other.len() && one.iter().all(|broker| other.contains(broker))
}

impl ReassignmentStateMachine {
    /// A reassigner that has not started any move.
    pub fn new(plan: &ReassignmentPlan) -> ReassignmentStateMachine {
        // If only leaders change, there is no copying to throttle.
        let plan = ReassignmentPlan {
            throttle: if plan.new_replica_count() > 0 { plan.throttle } else { None },
            ..plan.clone()
        };
        let idle_polls_required = plan.throttle.map(|_| 0);
        ReassignmentStateMachine {
            states: vec![PartitionMoveState::Pending; plan.moves.len()],
            plan: Arc::new(plan),
            idle_polls_required,
            idle_polls: 0,
            has_other_moves: false,
            failures: 0,
            rejected: RejectedMoves::new(),
            throttled: None,
            removed_stale_throttles: false,
            outcome: None,
        }
    }

    /// A reassigner without moves: it waits until all current moves have ended, and removes the
    /// throttles.
    pub fn new_cleanup_only() -> ReassignmentStateMachine {
        let nothing = ReassignmentPlan {
            moves: Vec::new(),
            throttle: None,
            batch_size: 1,
            obstacles: Vec::new(),
        };
        ReassignmentStateMachine {
            idle_polls_required: Some(IDLE_POLLS_AFTER_CANCEL),
            ..ReassignmentStateMachine::new(&nothing)
        }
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

    /// Brokers that were down when throttles were removed, and still have one.
    pub fn still_throttled_brokers(&self) -> &[BrokerId] {
        match (&self.throttled, &self.outcome) {
            (Some(throttles), Some(_)) => &throttles.brokers,
            _ => &[],
        }
    }

    /// Whether it has set throttles.
    pub(crate) fn has_set_throttles(&self) -> bool {
        self.throttled.is_some()
    }

    /// Whether it has removed throttles that an earlier move had left.
    pub fn has_removed_stale_throttles(&self) -> bool {
        self.removed_stale_throttles
    }

    /// Whether it only waits for moves of others.
    pub fn is_watch_only(&self) -> bool {
        self.states.is_empty()
    }

    /// Whether the last check found moves of others.
    pub fn has_other_moves(&self) -> bool {
        self.has_other_moves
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

    /// Checks all moves, and takes the next step.
    pub(super) fn try_poll(
        &self,
        transport: &mut dyn Transport,
    ) -> Result<ReassignmentStateMachine, AdminError> {
        let mut next = ReassignmentStateMachine { failures: 0, ..self.clone() };
        let in_progress = partitions::fetch_moving_partitions(transport)?;
        next.record_ended_moves(&in_progress, transport)?;

        let moving = next.progress().moving;
        let chosen: Vec<usize> = next
            .move_indexes_in_state(PartitionMoveState::Pending)
            .into_iter()
            .take(next.plan.batch_size.saturating_sub(moving))
            .collect();
        if !chosen.is_empty() {
            next.start_moves(&chosen, moving == 0 && in_progress.is_empty(), transport)?;
        } else if moving == 0 {
            next.finish(!in_progress.is_empty(), transport)?;
        }
        Ok(next)
    }

    /// Records the result of each started move that is no longer `in_progress`. If all of them were
    /// cancelled, so are those that have not started.
    fn record_ended_moves(
        &mut self,
        in_progress: &BTreeSet<PartitionArg>,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let started: Vec<usize> = (0..self.states.len())
            .filter(|index| {
                matches!(
                    self.states[*index],
                    PartitionMoveState::InProgress | PartitionMoveState::Unconfirmed
                )
            })
            .collect();
        let ended: Vec<usize> = started
            .iter()
            .copied()
            .filter(|index| !in_progress.contains(self.partition_of_move(*index)))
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
    /// state of each. `is_only_move` says that nothing else moves.
    fn start_moves(
        &mut self,
        chosen: &[usize],
        is_only_move: bool,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let known = self.fetch_current_replicas(chosen, transport)?;
        let (chosen, deleted): (Vec<usize>, Vec<usize>) =
            chosen.iter().partition(|index| known.contains_key(self.partition_of_move(**index)));
        deleted.iter().for_each(|index| self.states[*index] = PartitionMoveState::TopicDeleted);
        if chosen.is_empty() {
            return Ok(());
        }

        if let Some(rate) = self.plan.throttle {
            let is_throttled = |state: &PartitionMoveState| {
                matches!(
                    state,
                    PartitionMoveState::Pending
                        | PartitionMoveState::InProgress
                        | PartitionMoveState::Unconfirmed
                )
            };
            let moving =
                self.plan.moves.iter().zip(&self.states).filter(|(_, state)| is_throttled(state));
            let throttled = moving.map(|(planned, _)| ThrottledMove {
                partition: &planned.current.partition,
                from: &planned.current.replicas,
                to: &planned.to,
            });
            let throttled = throttled.collect::<Vec<_>>();
            self.throttled = Some(throttle::set(
                rate,
                &throttled,
                is_only_move,
                self.throttled.as_ref(),
                transport,
            )?);
        }

        let moves: Vec<_> = chosen
            .iter()
            .map(|index| {
                (self.partition_of_move(*index), Some(self.plan.moves[*index].to.as_slice()))
            })
            .collect();
        let rejected = partitions::alter_reassignments(&moves, transport);
        if rejected.is_err()
            && is_only_move
            && let Some(throttled) = &mut self.throttled
        {
            // The throttles are for moves that did not start.
            let _ = throttled.revert(transport);
        }

        let rejected = rejected?;
        for index in chosen {
            let is_refused = rejected.contains_key(self.partition_of_move(index));
            self.states[index] = if is_refused {
                PartitionMoveState::Rejected
            } else {
                PartitionMoveState::InProgress
            };
        }
        self.rejected.extend(rejected);
        Ok(())
    }

    /// Ends the reassignment after its last move: removes the throttles, elects the preferred
    /// leaders, and sets `outcome`. Throttles apply to whole brokers, so their removal waits for a
    /// later poll while the moves of others continue.
    fn finish(
        &mut self,
        has_other_moves: bool,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        self.has_other_moves = has_other_moves;
        if let Some(idle_polls_required) = self.idle_polls_required {
            self.idle_polls = if has_other_moves { 0 } else { self.idle_polls + 1 };
            if has_other_moves {
                return Ok(());
            }

            if let Some(throttled) = &mut self.throttled {
                throttled.revert(transport)?;
            } else if self.is_watch_only() {
                let found = throttle::fetch(transport)?;
                if !found.is_empty() && self.idle_polls <= idle_polls_required {
                    return Ok(());
                }
                throttle::remove(&found, transport)?;
                self.removed_stale_throttles = !found.is_empty();
            }
        }

        let done: Vec<PartitionArg> = self
            .move_indexes_in_state(PartitionMoveState::Done)
            .into_iter()
            .map(|index| self.partition_of_move(index).clone())
            .collect();
        if !done.is_empty() {
            // Kafka elects the others later, when it checks for an imbalance.
            let _ = partitions::elect_leaders(&done, partitions::PREFERRED, transport);
        }

        let was_cancelled = self.states.contains(&PartitionMoveState::Cancelled);
        self.outcome = Some(match self.rejection_summary() {
            Some(rejection_summary) => ReassignmentOutcome::Failed(rejection_summary),
            None if was_cancelled => ReassignmentOutcome::Cancelled,
            None => ReassignmentOutcome::Done,
        });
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
        ReassignmentStateMachine { failures, outcome, ..self.clone() }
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
        self.reassigner.outcome.is_some()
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
