//! A `wait` or a `chaos` that runs in slices, so that its caller can show its progress and end it.
//!
//! Invariants: the cluster passes through the same states as in one call. A command that is ended
//! early enters the history with a shorter duration, with which it repeats the same run. Between
//! two slices the timeline is inside the command, and must not be changed.
//!
//! Not here: `run`, which is no command of the history (`interactive`).

use super::{SimTimeline, execute};
use crate::world::PredicateWatch;
use kafkarium_base::panics::catch_expected;
use kafkarium_base::time::Instant;
use kafkarium_cluster::execute::{ChaosRun, ExecutedCommand};
use kafkarium_command::{ClusterPredicate, Command, Reply};
use std::ops::ControlFlow;
use std::time::Duration;

/// A command of the history that has begun, and has not ended.
pub(crate) struct SlicedCommand {
    /// Its index in the history.
    entry: usize,
    started_at: Instant,
    /// Its `--within` or its `--for`.
    duration: Duration,
    work: SlicedWork,
}

enum SlicedWork {
    Wait { predicate: ClusterPredicate, watch: PredicateWatch },
    Chaos { seed: Option<u64>, run: ChaosRun },
}

impl SlicedCommand {
    /// Lets it end in its next slices: a `wait` in the millisecond of `now`, and a `chaos` without
    /// a further fault.
    pub(crate) fn shorten(&mut self, now: Instant) {
        self.duration = match &mut self.work {
            SlicedWork::Wait { .. } => {
                let waited_ms = (now.0 - self.started_at.0).div_ceil(1_000_000);
                self.duration.min(Duration::from_millis(waited_ms))
            }
            SlicedWork::Chaos { run, .. } => run.shorten(),
        };
    }

    /// The command with the duration that it has now.
    pub(crate) fn to_command(&self) -> Command {
        match &self.work {
            SlicedWork::Wait { predicate, .. } => {
                Command::Wait { predicate: predicate.clone(), within: self.duration }
            }
            SlicedWork::Chaos { seed, .. } => Command::Chaos { seed: *seed, lasts: self.duration },
        }
    }
}

impl SimTimeline {
    /// Begins a `wait` or a `chaos`, for [`SimTimeline::continue_command`]. Any other command, and
    /// one that is refused, runs to its end and has its reply.
    pub(crate) fn begin_command(&mut self, command: Command) -> ControlFlow<Reply, SlicedCommand> {
        let (duration, work) = match &command {
            _ if command.check_simulated_time().is_err() => {
                return ControlFlow::Break(self.execute(command));
            }
            Command::Wait { predicate, within }
                if predicate.never_holds_reason(|who| self.resolve_brokers(who)).is_none() =>
            {
                let watch = PredicateWatch::new(predicate);
                (*within, SlicedWork::Wait { predicate: predicate.clone(), watch })
            }
            Command::Chaos { seed, lasts } => {
                (*lasts, SlicedWork::Chaos { seed: *seed, run: ChaosRun::new(self, *seed, *lasts) })
            }
            _ => return ControlFlow::Break(self.execute(command)),
        };

        let started_at = self.now();
        self.add_command(command.clone());
        let entry = self.enter_command(started_at, &command);
        ControlFlow::Continue(SlicedCommand { entry, started_at, duration, work })
    }

    /// Runs one slice: up to `events_max` events of a `wait`, or one fault of a `chaos`. Returns
    /// the reply if the command has ended.
    pub(crate) fn continue_command(
        &mut self,
        command: &mut SlicedCommand,
        events_max: u32,
    ) -> Option<Reply> {
        match catch_expected(|| self.run_slice(command, events_max)) {
            Ok(reply) => {
                let executed = ExecutedCommand { reply: reply?, opposite: None };
                Some(self.leave_command(command.entry, command.to_command(), executed))
            }
            Err(panic) => Some(self.roll_back_command(command.entry, &*panic)),
        }
    }

    fn run_slice(&mut self, command: &mut SlicedCommand, events_max: u32) -> Option<Reply> {
        match &mut command.work {
            SlicedWork::Wait { predicate, watch } => {
                let timeout_ms = u64::try_from(command.duration.as_millis()).unwrap_or(u64::MAX);
                let end = command.started_at.plus_millis(timeout_ms);
                if !(0..events_max).any(|_| self.is_wait_over(watch, end)) {
                    return None;
                }

                // The command itself has the verdict, and the words for it.
                let rest = Command::Wait { predicate: predicate.clone(), within: Duration::ZERO };
                Some(execute::execute(self, &rest).reply)
            }
            SlicedWork::Chaos { run, .. } => {
                run.next_fault(self).unwrap_or_else(|error| Some(error.into()))
            }
        }
    }

    /// Whether a `wait` ends now. If not, this processes the next event.
    fn is_wait_over(&mut self, watch: &mut PredicateWatch, end: Instant) -> bool {
        if watch.ends_wait(self.world()) {
            return true;
        }
        if self.next_event_at().is_none_or(|at| at > end) {
            self.skip_idle_time(end);
            return true;
        }
        self.advance().is_none()
    }
}
