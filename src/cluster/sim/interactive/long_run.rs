//! A `run` that takes minutes of virtual time. It advances in rounds, so that the console shows its
//! progress and `pause` ends it.
//!
//! Invariant: the cluster passes through the same states as in one call, and the command gets
//! exactly one reply.

use super::{InteractiveSim, ROUND_EVENTS_MAX};
use kafkarium_base::time::Instant;
use kafkarium_command::{Command, Reply, RunCommandDuration};
use kafkarium_view::SubmittedCommandId;
use std::time::Duration;

/// A shorter `run` returns at once.
const LONG_RUN_MIN: Duration = Duration::from_secs(60);

/// A `run` that has not reached its end.
pub(super) struct LongRun {
    id: SubmittedCommandId,
    line: String,
    end: Instant,
}

impl InteractiveSim {
    /// Begins the command if it is a long `run` that nothing else can stop. Returns whether it is.
    pub(super) fn begin_long_run(
        &mut self,
        id: SubmittedCommandId,
        line: &str,
        command: &Command,
    ) -> bool {
        let Command::Run { far: RunCommandDuration::For(time) } = command else { return false };
        let is_plain =
            self.lesson.is_none() && self.breakpoints.is_empty() && self.long_run.is_none();
        if !self.shows_long_runs
            || !is_plain
            || *time < LONG_RUN_MIN
            || command.check_simulated_time().is_err()
        {
            return false;
        }

        self.long_run =
            Some(LongRun { id, line: line.to_owned(), end: self.timeline.now() + *time });
        self.is_paused = false;
        true
    }

    /// Advances the long run by one round. Returns whether it continues.
    pub(super) fn advance_long_run(&mut self, should_end: &dyn Fn() -> bool) -> bool {
        let Some(run) = self.long_run.take() else { return false };

        if !self.is_paused {
            let mut events = 0;
            let is_behind = self.timeline.run_until(run.end, |_, _| {
                events += 1;
                events >= ROUND_EVENTS_MAX || should_end()
            });
            if is_behind {
                self.long_run = Some(run);
                return true;
            }
            self.timeline.run_to_time(run.end.max(self.timeline.now()));
        }

        let reply = Reply::success(format!("{}.", self.pause_at_current_time()));
        self.push_reply(run.id, &run.line, reply.into_console_outcome());
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::SimRun;
    use kafkarium_view::ConsoleBackend;

    #[test]
    fn a_long_run_advances_in_rounds_until_its_end_or_a_pause() {
        let mut sim = InteractiveSim::new_paused(SimRun::interactive(1, 3), 1);
        sim.shows_long_runs = true;

        let end = sim.timeline().now().plus_millis(60_000);
        sim.submit_command("run 1m");
        assert!(sim.advance(Duration::ZERO) && sim.take_replies().is_empty());
        while sim.advance(Duration::ZERO) {}
        assert_eq!(
            (sim.timeline().now(), sim.take_replies().len(), sim.is_paused()),
            (end, 1, true)
        );

        sim.submit_command("run 10h");
        sim.advance(Duration::ZERO);
        sim.submit_command("pause");
        assert!(!sim.advance(Duration::ZERO));
        assert_eq!((sim.take_replies().len(), sim.is_paused()), (2, true));
    }
}
