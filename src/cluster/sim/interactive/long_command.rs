//! The commands that can take hours of virtual time: `run`, `wait` and `chaos`. They run in slices,
//! between which a host shows their progress and can end them.
//!
//! Invariants: the cluster passes through the same states as in one call, and a command gets
//! exactly one reply. After a command that was ended early, time is paused.
//!
//! Not here: how a `wait` and a `chaos` enter the history (`timeline`).

use super::{BreakpointWatcher, InteractiveSim, ROUND_EVENTS_MAX};
use crate::run::timeline::SlicedCommand;
use crate::world::PredicateWatch;
use kafkarium_base::time::Instant;
use kafkarium_command::{ClusterPredicate, Command, Reply, RunCommandDuration};
use kafkarium_view::{SimProgress, SubmittedCommandId};
use std::ops::ControlFlow;
use std::time::Duration;

/// A key runs this long. The `Space` after it is meant to start the clock, and not to end that.
const RUN_OF_KEY: Duration = Duration::from_secs(1);
/// The most virtual time that `run until` takes.
pub(super) const RUN_UNTIL_MAX: Duration = Duration::from_mins(1);

/// Whether a user can end a command before its time is up.
pub(crate) fn can_be_ended(command: &Command) -> bool {
    match command {
        Command::Run { far: RunCommandDuration::For(time) } => *time > RUN_OF_KEY,
        Command::Run { far: RunCommandDuration::Until(_) }
        | Command::Wait { .. }
        | Command::Chaos { .. } => true,
        _ => false,
    }
}

/// A command that has begun, and has not ended.
pub(super) enum LongCommand {
    Run { end: Instant, breakpoints: BreakpointWatcher },
    RunUntil { end: Instant, predicate: ClusterPredicate, watch: PredicateWatch },
    OfHistory(SlicedCommand),
}

/// A line of the console whose slices [`InteractiveSim::advance`] runs.
pub(super) struct PendingLine {
    id: SubmittedCommandId,
    line: String,
    command: LongCommand,
    can_be_ended: bool,
    should_end: bool,
    /// The real time that it has taken.
    elapsed: Duration,
}

impl InteractiveSim {
    /// Executes a command as [`InteractiveSim::execute`] does. One that [`can_be_ended`] ends early
    /// when `should_end` returns true.
    pub(crate) fn execute_unless(
        &mut self,
        command: Command,
        should_end: &dyn Fn() -> bool,
    ) -> Reply {
        let mut command = match self.begin(command) {
            ControlFlow::Break(reply) => return reply,
            ControlFlow::Continue(command) => command,
        };
        loop {
            if let Some(reply) = self.run_slice(&mut command) {
                return reply;
            }
            if should_end() {
                return self.end_early(command);
            }
        }
    }

    /// Begins the command of a line, and runs its first slice. Its reply follows when it has ended.
    pub(super) fn begin_line(&mut self, id: SubmittedCommandId, line: &str, command: Command) {
        let can_be_ended = can_be_ended(&command);
        match self.begin(command) {
            ControlFlow::Break(reply) => self.push_reply(id, line, reply.into_console_outcome()),
            ControlFlow::Continue(command) => self.continue_line(PendingLine {
                id,
                line: line.to_owned(),
                command,
                can_be_ended,
                should_end: false,
                elapsed: Duration::ZERO,
            }),
        }
    }

    /// Runs a slice of the pending line, `real` after the last one. Returns whether there was one.
    pub(super) fn advance_pending_line(&mut self, real: Duration) -> bool {
        let Some(pending) = self.pending_line.take() else { return false };
        self.continue_line(PendingLine { elapsed: pending.elapsed + real, ..pending });
        true
    }

    fn continue_line(&mut self, mut pending: PendingLine) {
        let reply = if pending.should_end {
            self.end_early(pending.command)
        } else if let Some(reply) = self.run_slice(&mut pending.command) {
            reply
        } else {
            self.pending_line = Some(pending);
            return;
        };
        self.push_reply(pending.id, &pending.line, reply.into_console_outcome());
    }

    /// How far the pending line is; `None` without one.
    pub fn progress(&self) -> Option<SimProgress> {
        let pending = self.pending_line.as_ref()?;
        Some(SimProgress {
            at_ms: self.timeline.now().as_millis(),
            elapsed: pending.elapsed,
            is_command: true,
            can_be_ended: pending.can_be_ended,
        })
    }

    /// Lets the pending line end in place of its next slice, if it can be ended.
    pub(super) fn end_pending_line(&mut self) {
        if let Some(pending) = &mut self.pending_line {
            pending.should_end = pending.can_be_ended;
        }
    }

    pub(super) fn begin_run_for(&self, time: Duration) -> LongCommand {
        let breakpoints = BreakpointWatcher::new(&self.breakpoints, self.timeline.world());
        LongCommand::Run { end: self.timeline.now() + time, breakpoints }
    }

    pub(super) fn begin_run_until(
        &mut self,
        predicate: ClusterPredicate,
    ) -> ControlFlow<Reply, LongCommand> {
        if let Some(reason) = predicate.never_holds_reason(|who| self.timeline.resolve_brokers(who))
        {
            return ControlFlow::Break(Reply::failed(reason));
        }

        let mut watch = PredicateWatch::new(&predicate);
        if watch.ends_wait(self.timeline.world()) {
            return ControlFlow::Break(self.finish_run_until(&predicate));
        }
        let end = self.timeline.now() + RUN_UNTIL_MAX;
        ControlFlow::Continue(LongCommand::RunUntil { end, predicate, watch })
    }

    /// Runs one slice. Returns the reply if the command has ended.
    fn run_slice(&mut self, command: &mut LongCommand) -> Option<Reply> {
        let mut events = 0;
        let mut is_slice_over = || {
            events += 1;
            events >= ROUND_EVENTS_MAX
        };

        match command {
            LongCommand::Run { end, breakpoints } => {
                let has_stopped = self
                    .timeline
                    .run_until(*end, |world, _| breakpoints.poll_hit(world) || is_slice_over());
                if let Some((api, route)) = &breakpoints.hit {
                    let now = self.pause_at_current_time();
                    return Some(Reply::success(format!("Stopped at {api}: {route}. {now}.")));
                }
                if has_stopped {
                    return None;
                }

                self.timeline.run_to_time(*end);
                Some(Reply::success(format!("{}.", self.pause_at_current_time())))
            }
            LongCommand::RunUntil { end, predicate, watch } => {
                let mut holds = false;
                let has_stopped = self.timeline.run_until(*end, |world, _| {
                    holds = watch.ends_wait(world);
                    holds || is_slice_over()
                });
                (holds || !has_stopped).then(|| self.finish_run_until(predicate))
            }
            LongCommand::OfHistory(command) => {
                let reply = self.timeline.continue_command(command, ROUND_EVENTS_MAX)?;
                self.sync_target_time();
                Some(reply)
            }
        }
    }

    fn finish_run_until(&mut self, predicate: &ClusterPredicate) -> Reply {
        let result = self.timeline.world().check_predicate(predicate);
        let seen = result.observed;
        let now = self.pause_at_current_time();
        if result.holds {
            return Reply::success(format!("{seen}. {now}."));
        }
        Reply::timed_out(format!("{predicate} is still false: {seen} ({now})"))
    }

    /// Ends a command where it is, and pauses. The reply says so.
    fn end_early(&mut self, command: LongCommand) -> Reply {
        let mut reply = match command {
            LongCommand::Run { .. } => Reply::success(""),
            LongCommand::RunUntil { predicate, .. } => self.finish_run_until(&predicate),
            LongCommand::OfHistory(mut command) => {
                command.shorten(self.timeline.now());
                self.replace_incident_wait(command.to_command());
                loop {
                    let reply = self.timeline.continue_command(&mut command, ROUND_EVENTS_MAX);
                    if let Some(reply) = reply {
                        break reply;
                    }
                }
            }
        };

        self.is_paused_by_user = true;
        let now = self.pause_at_current_time();
        match &mut reply {
            Reply::Done { text, .. } if text.is_empty() => *text = format!("Ended early at {now}."),
            Reply::Done { text, .. } => *text = format!("Ended early at {now}.\n{text}"),
            Reply::Failed { reason, .. } => *reason = format!("ended early at {now}: {reason}"),
        }
        reply.notice_if(true)
    }
}
