//! A run that can be stepped, rewound and branched. It stores checkpoints, at first one for each
//! virtual second, and the commands between them.
//!
//! Invariants: the same commands at the same steps give the same state, so a run that was rewound
//! and continued returns to its earlier state. A command in the past discards everything after it
//! and starts a new branch.
//!
//! If an assertion of the engine fails, this history ends just before that step, with an intact
//! state.
//!
//! Not here: which checkpoints are kept (`checkpoints`), and the speed. The caller decides how much
//! virtual time passes.

mod checkpoints;
pub(crate) mod execute;
mod intermediate;
mod sliced_command;

pub use checkpoints::SimSavepoint;
pub(crate) use sliced_command::SlicedCommand;

use crate::check::InvariantViolation;
use crate::run::observer_feed::SimObserver;
use crate::run::{self, SimPhase, SimRun};
use crate::world::{NodeCounts, SimStepOutcome, World};
use checkpoints::SimCheckpoint;
use kafkarium_base::panics::catch_expected;
use kafkarium_base::time::Instant;
use kafkarium_cluster::execute::{AwaitedMetadata, ExecutedCommand};
use kafkarium_command::{
    BrokerCommand, BrokerSelector, Command, ConsoleCommand, Reply, resolve_selector,
};
use kafkarium_faults::UndoStack;
use kafkarium_observer::messages::MessageCaptureRing;
use kafkarium_observer::observation::{ClusterDiagnosisReport, Observer};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::{ClusterReport, ClusterReportScope};
use kafkarium_view::command_history::{ClusterCommandHistory, CommandHistoryEntry};
use kafkarium_view::{
    BrokerState, NetworkMessageRow, NetworkMessagesRequest, ViewRequest, ViewTimeMode,
};
use std::any::Any;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The steps between two calls of [`SimTimeline::on_progress`].
const PROGRESS_STEPS: u64 = 32;
/// A forecast counts its messages after every so many steps, because that builds a view.
const PREDICTION_CHECK_STEPS: usize = 32;

/// A rule that was broken, and when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimedViolation {
    /// The step after which it was found.
    pub step: u64,
    pub at: Instant,
    /// The violated invariant.
    pub violation: InvariantViolation,
}

impl fmt::Display for TimedViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = self.at.as_millis();
        write!(f, "{} (T {}.{:03} s, step {})", self.violation, ms / 1_000, ms % 1_000, self.step)
    }
}

/// A point of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SimMoment {
    pub at: Instant,
    /// The number of steps by then; `None`: all events of that instant have happened.
    pub step: Option<u64>,
}

/// A command that was given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutedSimCommand {
    /// The step at which it was given.
    pub step: u64,
    pub at: Instant,
    pub command: Command,
    /// When it ended, and whether it succeeded: it can take virtual time, and can be refused.
    pub outcome: Option<(Instant, bool)>,
    /// The step at which it ended.
    pub end_step: u64,
    /// The command that an `undo` has run.
    opposite: Option<Command>,
}

/// A simulation with its checkpoints and commands, which can be stepped, rewound and branched.
#[derive(Debug, Clone)]
pub struct SimTimeline {
    run: SimRun,
    steps: u64,
    commands: Vec<ExecutedSimCommand>,
    next_command: usize,
    /// Oldest first. Copies of the timeline share them.
    checkpoints: Vec<Arc<SimCheckpoint>>,
    /// How many brokers the run began with.
    initial_counts: NodeCounts,
    is_in_command: bool,
    branch: u32,
    latest_time: Instant,
    /// The number of steps by then.
    latest_step: u64,
    violation: Option<TimedViolation>,
    /// The step before an assertion of the engine fails, and the violation.
    failed_assertion: Option<(u64, InvariantViolation)>,
    /// The observer's view; `None` without an observer.
    observer: Option<Box<SimObserver>>,
    /// The observer as it was when the run last left its latest moment. It knows the later events.
    latest_observer: Option<Arc<SimObserver>>,
    undo: UndoStack,
    awaited: Option<AwaitedMetadata>,
    /// Copies of the states that a command passes through, while a caller collects them.
    intermediate: Option<intermediate::IntermediateStates>,
    /// Gets the virtual time every few steps, so that a host can show the progress of a long
    /// command.
    pub on_progress: fn(Instant),
}

impl SimTimeline {
    /// A timeline at its beginning.
    pub fn new(run: SimRun) -> SimTimeline {
        SimTimeline {
            latest_time: run.world.now,
            latest_step: 0,
            initial_counts: run.world.node_counts(),
            run,
            steps: 0,
            commands: Vec::new(),
            next_command: 0,
            checkpoints: Vec::new(),
            is_in_command: false,
            branch: 0,
            violation: None,
            failed_assertion: None,
            observer: None,
            latest_observer: None,
            undo: UndoStack::default(),
            awaited: None,
            intermediate: None,
            on_progress: |_| {},
        }
    }

    /// A copy of this moment that cannot go back, and has no observer.
    pub fn clone_without_history(&self) -> SimTimeline {
        SimTimeline {
            undo: self.undo.clone(),
            awaited: self.awaited.clone(),
            on_progress: self.on_progress,
            ..SimTimeline::new(self.run.clone())
        }
    }

    /// A copy of this moment that cannot go back, with a copy of the observer.
    pub fn clone_with_observer(&self) -> SimTimeline {
        SimTimeline { observer: self.observer.clone(), ..self.clone_without_history() }
    }

    /// A timeline at its beginning, with an observer.
    pub fn with_observer(mut run: SimRun) -> SimTimeline {
        let observer = Some(Box::new(SimObserver::new(&mut run.world)));
        SimTimeline { observer, ..SimTimeline::new(run) }
    }

    /// The next messages if nothing intervenes, found in a copy of the run: as many as requested,
    /// or those of the next `max_steps` steps.
    pub(crate) fn predict_messages(
        &self,
        request: &NetworkMessagesRequest,
        messages: usize,
        max_steps: usize,
    ) -> Vec<NetworkMessageRow> {
        let mut run = self.run.clone();
        let Some(first) = run.world.wire.as_ref().map(MessageCaptureRing::next_id) else {
            return Vec::new();
        };
        let new_messages = |run: &SimRun| {
            let shown = run
                .world
                .wire
                .as_ref()
                .map(|ring| ring.messages_view(request, true).messages)
                .unwrap_or_default();
            shown.into_iter().filter(|message| message.id >= first).collect::<Vec<_>>()
        };

        for step in 1..=max_steps {
            // What fails an assertion is never sent.
            if !matches!(catch_expected(|| run.step()), Ok(Ok(Some(_)))) {
                break;
            }
            let shown = if step.is_multiple_of(PREDICTION_CHECK_STEPS) {
                new_messages(&run)
            } else {
                Vec::new()
            };
            if shown.len() >= messages {
                return shown.into_iter().take(messages).collect();
            }
        }
        new_messages(&run).into_iter().take(messages).collect()
    }

    /// The observer, updated to this moment. `request` selects the logs to look into.
    ///
    /// # Panics
    /// Without an observer.
    pub fn refresh_observer(
        &mut self,
        clock: ViewTimeMode,
        request: &ViewRequest,
    ) -> &mut Observer {
        let feed = self.observer.as_mut().expect("the timeline has an observer");
        // A restored checkpoint has its own selection.
        feed.observer.select_partition(request.partition_detail.as_ref());
        feed.refresh_for_view(&self.run.world, clock);
        &mut feed.observer
    }

    /// The current state of the cluster. This does not affect views.
    ///
    /// # Panics
    /// Without an observer.
    pub fn cluster_report(&self, clock: ViewTimeMode, scope: &ClusterReportScope) -> ClusterReport {
        let mut feed = self.observer.clone().expect("the timeline has an observer");
        feed.refresh_for_view(&self.run.world, clock);
        feed.observer.cluster_report(scope)
    }

    /// The causes of the present problems; `None` without an observer. This does not affect views.
    pub fn diagnosis_report(&self) -> Option<ClusterDiagnosisReport> {
        let mut feed = self.observer.clone()?;
        feed.refresh_for_view(&self.run.world, ViewTimeMode::default());
        Some(feed.observer.diagnosis_report())
    }

    /// The observer with its last view.
    ///
    /// # Panics
    /// Without an observer.
    pub fn observer(&self) -> &Observer {
        &self.observer.as_ref().expect("the timeline has an observer").observer
    }

    /// How a broker has ended, if there is an observer.
    pub(crate) fn exit_state(&self, id: BrokerId) -> Option<BrokerState> {
        self.observer
            .as_ref()?
            .observer
            .broker_cards(1)
            .into_iter()
            .find(|card| card.id == id)
            .map(|card| card.state)
    }

    /// The simulated cluster at this moment.
    pub fn world(&self) -> &World {
        &self.run.world
    }

    /// The virtual time.
    pub fn now(&self) -> Instant {
        self.run.world.now
    }

    /// The run's phase. Just before an assertion that fails it is over.
    pub fn phase(&self) -> SimPhase {
        if self.is_at_failed_assertion() { SimPhase::Done } else { self.run.phase() }
    }

    /// Whether it is the run of a seed, with clients and faults of its own.
    pub(crate) fn has_seeded_plan(&self) -> bool {
        self.run.phase() != SimPhase::Interactive
    }

    fn is_at_failed_assertion(&self) -> bool {
        self.failed_assertion.as_ref().is_some_and(|(steps, _)| *steps == self.steps)
    }

    /// The brokers that a selector means now.
    ///
    /// # Errors
    /// If there is no such broker.
    pub fn resolve_brokers(&self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        execute::resolve_brokers(self.world(), selector)
    }

    /// The number of steps up to now.
    pub fn step_count(&self) -> u64 {
        self.steps
    }

    /// How often a command in the past started a new branch.
    pub fn branch_count(&self) -> u32 {
        self.branch
    }

    /// The latest moment of this branch.
    pub(crate) fn latest_time(&self) -> Instant {
        self.latest_time
    }

    fn update_latest_position(&mut self) {
        self.latest_time = self.latest_time.max(self.now());
        self.latest_step = self.latest_step.max(self.steps);
    }

    /// Returns to the latest moment: repeats the steps from the last checkpoint up to then, and no
    /// others of the same moment.
    pub(crate) fn go_to_latest(&mut self) {
        let end = self.latest_time;
        let step = self.latest_step;
        self.skip_to_checkpoint(end);
        self.advance_to_step(step);
        while self.replay_commands(Some(end)).is_some() {}
        if self.phase() == SimPhase::Interactive {
            self.run.world.advance_to(end.max(self.now()));
        }
    }

    /// Restores the newest checkpoint between the present and a later moment, if there is one.
    fn skip_to_checkpoint(&mut self, end: Instant) {
        let is_reached = |checkpoint: &SimCheckpoint| checkpoint.now() <= end;
        let newest = self.checkpoints.iter().rfind(|checkpoint| is_reached(checkpoint));
        if newest.is_some_and(|checkpoint| checkpoint.steps > self.steps) {
            self.restore_newest_checkpoint(is_reached);
        }
    }

    /// Whether the present is before the latest moment of this branch.
    pub fn is_in_the_past(&self) -> bool {
        self.now() < self.latest_time
    }

    /// The id and the time, in milliseconds, of the next event in the console's timeline. `None`
    /// unless there is one between now and the latest moment.
    pub(crate) fn next_observed_event(&self) -> Option<(u64, u64)> {
        if !self.is_in_the_past() {
            return None;
        }

        // The run of a seed stops only at its steps, so it can remain in the millisecond of an
        // event that it has passed.
        let from = if self.has_seeded_plan() { self.next_event_at()? } else { self.now() };
        let event = self.latest_observer.as_ref()?.observer.first_event_from(from.as_millis());
        event.filter(|(_, at_ms)| *at_ms < self.latest_time.as_millis())
    }

    /// The first rule that was broken on this branch.
    pub fn first_violation(&self) -> Option<&TimedViolation> {
        self.violation.as_ref()
    }

    /// The commands of this branch that changed something or may have.
    pub fn commands(&self) -> &[ExecutedSimCommand] {
        &self.commands
    }

    /// The present point of the run.
    pub fn moment(&self) -> SimMoment {
        SimMoment { at: self.now(), step: Some(self.steps) }
    }

    /// The commands up to now, also those that have failed, each with the moment at which it was
    /// given.
    pub(crate) fn executed_commands(&self) -> impl Iterator<Item = (SimMoment, &Command)> {
        let executed = self.commands.iter().take(self.next_command);
        executed.map(|entry| (SimMoment { at: entry.at, step: Some(entry.step) }, &entry.command))
    }

    /// The commands up to now, for a lesson.
    pub fn command_history(&self, seed: u64) -> ClusterCommandHistory {
        let so_far = |moment: Instant| Duration::from_millis(moment.as_millis());
        let entries = self.commands.iter().take(self.next_command).filter_map(|entry| {
            let (until, _) = entry.outcome.filter(|(_, is_done)| *is_done)?;
            Some(CommandHistoryEntry {
                started_at: so_far(entry.at),
                ended_at: so_far(until),
                command: entry.opposite.as_ref().unwrap_or(&entry.command).clone(),
            })
        });

        ClusterCommandHistory {
            brokers: u8::try_from(self.initial_counts.brokers).unwrap_or(u8::MAX),
            dedicated_controllers: self.initial_counts.dedicated_controllers,
            setup: self.run.setup.as_ref().clone(),
            seed: Some(seed),
            entries: entries.collect(),
            topics: self.observer().topic_create_commands(),
            now: so_far(self.now()),
        }
    }

    /// Processes the next event, with the commands given at this point; `None` at the end.
    pub fn step(&mut self) -> Option<SimStepOutcome> {
        self.replay_commands(None);
        self.advance()
    }

    /// Steps until `should_stop` returns true, or until a moment. Returns whether it did.
    pub fn run_until(
        &mut self,
        end: Instant,
        mut should_stop: impl FnMut(&World, &SimStepOutcome) -> bool,
    ) -> bool {
        self.run_while(end, |timeline, outcome| !should_stop(&timeline.run.world, outcome))
    }

    /// Steps while `should_continue` returns true, up to a moment. Returns whether it stopped
    /// before.
    fn run_while(
        &mut self,
        end: Instant,
        mut should_continue: impl FnMut(&SimTimeline, &SimStepOutcome) -> bool,
    ) -> bool {
        loop {
            if self.replay_commands(Some(end)).is_some() {
                continue;
            }
            if self.next_event_at().is_none_or(|at| at > end) {
                return false;
            }
            let Some(outcome) = self.step() else { return false };
            if !should_continue(self, &outcome) {
                return true;
            }
        }
    }

    /// Advances time to a moment, but not beyond the first broken rule.
    pub fn run_until_violation(&mut self, end: Instant) {
        let was_broken = self.violation.is_some();
        if !self.run_while(end, |timeline, _| timeline.violation.is_some() == was_broken) {
            self.run_to_time(end);
        }
    }

    /// Advances time to a moment, with all events that are due by then.
    pub fn run_to_time(&mut self, end: Instant) {
        self.run_until(end, |_, _| false);
        self.skip_idle_time(end);
    }

    /// Advances time to a moment before which no event is due. The phases of a seed's run decide
    /// their own time.
    fn skip_idle_time(&mut self, end: Instant) {
        if self.phase() == SimPhase::Interactive {
            self.run.world.advance_to(end.max(self.now()));
            self.update_latest_position();
        }
    }

    /// Processes up to `steps_max` events on the way to a moment. Returns whether it is reached, or
    /// the run has ended before it.
    pub fn run_towards(&mut self, moment: SimMoment, steps_max: u32) -> bool {
        for _ in 0..steps_max {
            let is_before = |at| {
                at < moment.at
                    || (at == moment.at && moment.step.is_none_or(|step| self.steps < step))
            };
            if !self.next_event_at().is_some_and(is_before) {
                if self.phase() == SimPhase::Interactive {
                    self.run.world.advance_to(moment.at);
                    self.update_latest_position();
                }
                return true;
            }
            if self.step().is_none() {
                return true;
            }
        }
        false
    }

    /// When the next event happens.
    pub(crate) fn next_event_at(&self) -> Option<Instant> {
        if self.phase() == SimPhase::Done {
            return None;
        }
        self.run.world.next_event_at()
    }

    /// Goes to a moment in the past, or forward again. A command that took virtual time is never
    /// split: a moment within it leads to its start. A moment before [`SimTimeline::rewind_limit`]
    /// leads to that limit.
    pub fn go_to_time(&mut self, at: Instant) {
        if at >= self.now() {
            self.skip_to_checkpoint(at);
            self.run_to_time(at);
            return;
        }
        if !self.restore_newest_checkpoint(|checkpoint| checkpoint.now() <= at) {
            return;
        }

        // The command that spans the moment and the later ones are set aside, so that they are not
        // repeated on the way.
        let later = self.split_off_commands(|entry| {
            entry.at <= at && entry.outcome.is_some_and(|(end, _)| at < end)
        });
        self.run_to_time(later.first().map_or(at, |entry| entry.at));
        self.commands.extend(later);
    }

    /// Goes to the state after so many steps, or to the start of the command that this step belongs
    /// to.
    pub(crate) fn go_to_step(&mut self, step: u64) {
        if step >= self.steps {
            self.advance_to_step(step);
            return;
        }
        if !self.restore_newest_checkpoint(|checkpoint| checkpoint.steps <= step) {
            return;
        }

        let later = self.split_off_commands(|entry| entry.step <= step && step < entry.end_step);
        self.advance_to_step(later.first().map_or(step, |entry| entry.step));
        self.commands.extend(later);
    }

    /// Removes and returns the first command that fits and all later ones.
    fn split_off_commands(
        &mut self,
        matches: impl Fn(&ExecutedSimCommand) -> bool,
    ) -> Vec<ExecutedSimCommand> {
        let index = self.commands.iter().position(matches).unwrap_or(self.commands.len());
        self.commands.split_off(index)
    }

    /// Continues to a step, or beyond it if a command takes more steps.
    fn advance_to_step(&mut self, step: u64) {
        while self.steps < step {
            let has_replayed = self.replay_commands(None).is_some();
            if !has_replayed && self.advance().is_none() {
                break;
            }
        }
    }

    /// A copy of the run on which a query changes neither time nor history. The copy has the
    /// observer, which knows how a broker has ended.
    pub(crate) fn copy_for_query(&self) -> SimTimeline {
        SimTimeline {
            observer: self.observer.clone(),
            awaited: self.awaited.clone(),
            ..SimTimeline::new(self.run.clone().into_interactive())
        }
    }

    /// Executes a command now. In the past it starts a new branch and discards what came after. A
    /// query changes nothing, and is not part of the history.
    pub fn execute(&mut self, command: Command) -> Reply {
        let is_read_only = matches!(
            command,
            Command::Status(_)
                | Command::Pipelines { .. }
                | Command::Expect { .. }
                | Command::Broker(BrokerCommand::List | BrokerCommand::Metrics)
                | Command::Console(ConsoleCommand::Xray { .. })
        );
        if is_read_only {
            return execute::execute(self, &command).reply;
        }

        // The history keeps the ids of the brokers. Those that depend on an election are resolved
        // when the command runs.
        let resolved = resolve_selector(command.clone(), |selector| self.resolve_brokers(selector));
        let command = match resolved {
            Ok(command) => command,
            Err(_) if execute::awaits_election(self.world(), &command) => command,
            Err(reason) => return Reply::failed(reason),
        };

        self.add_command(command);
        self.replay_commands(None).expect("a command was just given")
    }

    /// Adds a command to the history at this moment, as the next one to execute.
    fn add_command(&mut self, command: Command) {
        self.checkpoint_if_due();
        self.start_branch();
        self.commands.push(ExecutedSimCommand {
            step: self.steps,
            at: self.now(),
            command,
            outcome: None,
            opposite: None,
            end_step: self.steps,
        });
    }

    /// Discards what came after this moment, and starts a new branch. Returns false if nothing did.
    pub(crate) fn start_branch(&mut self) -> bool {
        let has_failed_assertion = self.failed_assertion.take().is_some();
        let discards = self.is_in_the_past()
            || self.next_command < self.commands.len()
            || has_failed_assertion;

        self.commands.truncate(self.next_command);
        self.discard_later_checkpoints();
        let steps = self.steps;
        let now = self.now();
        if discards {
            self.branch += 1;
            self.latest_time = now;
            self.latest_step = steps;
            self.violation.take_if(|broken| broken.step > steps);
        }
        discards
    }

    /// Processes the next event without replaying commands, so a command that waits can call it. A
    /// broken rule is recorded, and the run continues. Returns `None` at the end of the run, and at
    /// a failed assertion of the engine.
    pub fn advance(&mut self) -> Option<SimStepOutcome> {
        if self.is_at_failed_assertion()
            && let Some((_, violation)) = &self.failed_assertion
        {
            self.record_violation(self.steps + 1, violation.clone());
            return None;
        }

        self.checkpoint_if_due();
        let outcome = match catch_expected(|| self.run.step()) {
            Ok(outcome) => outcome,
            Err(panic) => {
                self.failed_assertion = Some((self.steps, run::panic_violation(&*panic)));
                // Repeats the steps up to here, and notes the assertion.
                self.restore_last_checkpoint();
                while self.step().is_some() {}
                return None;
            }
        };

        if !matches!(outcome, Ok(None)) {
            self.steps += 1;
        }
        if self.steps.is_multiple_of(PROGRESS_STEPS) {
            (self.on_progress)(self.now());
        }
        self.update_latest_position();

        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(violation) => {
                self.record_violation(self.steps, violation);
                Some(SimStepOutcome::default())
            }
        };
        self.update_observer();
        self.keep_intermediate_state();
        outcome
    }

    fn update_observer(&mut self) {
        if let Some(feed) = &mut self.observer {
            feed.process_new_events(&mut self.run.world);
        }
    }

    /// Removes a command that has failed an assertion of the engine, and restores the state before
    /// it.
    fn roll_back_command(&mut self, entry: usize, panic: &(dyn Any + Send)) -> Reply {
        let ExecutedSimCommand { step, at, .. } = self.commands[entry];
        self.commands.truncate(entry);
        self.restore_last_checkpoint();
        self.is_in_command = false;
        self.advance_to_step(step);
        self.replay_commands(None);
        self.run.world.advance_to(at.max(self.now()));

        let violation = run::panic_violation(panic);
        let reason = violation.to_string();
        self.record_violation(self.steps, violation);
        Reply::failed(reason)
    }

    /// The run, for a command to change it.
    pub fn run_mut(&mut self) -> &mut SimRun {
        &mut self.run
    }

    /// Executes the commands that were given at this point, up to a moment, and notes their
    /// outcomes in the history. Returns the reply of the last one; `None` if no command was due.
    fn replay_commands(&mut self, until: Option<Instant>) -> Option<Reply> {
        let mut reply = None;
        while let Some(ExecutedSimCommand { step, at, command, .. }) =
            self.commands.get(self.next_command).cloned()
            && step <= self.steps
            && until.is_none_or(|until| at <= until)
        {
            let entry = self.enter_command(at, &command);
            let pinned = execute::resolve_command_brokers(self, &command);
            let (command, executed) = match pinned {
                Ok(pinned) => match catch_expected(|| execute::execute(self, &pinned)) {
                    Ok(done) => (pinned, done),
                    Err(panic) => return Some(self.roll_back_command(entry, &*panic)),
                },
                Err(reason) => {
                    (command, ExecutedCommand { reply: Reply::failed(reason), opposite: None })
                }
            };
            reply = Some(self.leave_command(entry, command, executed));
        }
        reply
    }

    /// Begins the next command of the history, which was given at `at`. Returns its index.
    fn enter_command(&mut self, at: Instant, command: &Command) -> usize {
        let entry = self.next_command;
        self.next_command += 1;

        // Time had passed between the last step and the command.
        self.run.world.advance_to(at.max(self.now()));
        let now = self.now();
        self.run.world.trace.add_line(now, format_args!("command {command}"));

        self.is_in_command = true;
        self.run.checkers.is_interactive = true;
        entry
    }

    /// Notes in the history what a command has turned out to be, and how it has ended.
    fn leave_command(
        &mut self,
        entry: usize,
        command: Command,
        executed: ExecutedCommand,
    ) -> Reply {
        let outcome = Some((self.now(), executed.reply.is_success()));
        if let Some(entry) = self.commands.get_mut(entry) {
            entry.outcome = outcome;
            entry.command = command;
            entry.end_step = self.steps;
            entry.opposite = executed.opposite;
        }

        self.is_in_command = false;
        self.update_observer();
        executed.reply
    }

    fn record_violation(&mut self, step: u64, violation: InvariantViolation) {
        if let Some(feed) = &mut self.observer {
            feed.on_violation(&violation);
        }
        let broken = TimedViolation { step, at: self.now(), violation };
        self.violation.get_or_insert(broken);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::SimOptions;
    use kafkarium_command::parse_line;
    use std::cell::Cell;

    fn at(ms: u64) -> Instant {
        Instant::from_millis(ms)
    }

    fn execute_line(timeline: &mut SimTimeline, line: &str) -> Reply {
        timeline.execute(parse_line(line).expect("a command"))
    }

    #[test]
    #[ignore = "slow"]
    fn a_rewound_run_comes_to_the_same_state_again() {
        let mut timeline = SimTimeline::new(SimRun::new(SimOptions::for_seed(5), None));
        timeline.go_to_time(at(4_000));
        let steps = timeline.step_count();
        let hash = timeline.world().trace.hash();
        timeline.go_to_time(at(9_000));
        timeline.go_to_time(at(4_000));
        assert_eq!((timeline.step_count(), timeline.world().trace.hash()), (steps, hash));
        timeline.go_to_step(steps - 1);
        assert!(timeline.is_in_the_past());
        timeline.step();
        assert_eq!((timeline.step_count(), timeline.world().trace.hash()), (steps, hash));
        timeline.go_to_time(at(9_000));
        assert!(!timeline.is_in_the_past());
        assert_eq!((timeline.branch_count(), timeline.first_violation()), (0, None));
    }

    #[test]
    fn going_forward_repeats_only_the_steps_after_the_last_checkpoint() {
        thread_local! {
            static EARLIEST: Cell<Option<Instant>> = const { Cell::new(None) };
        }
        let state = |timeline: &SimTimeline| {
            (timeline.now(), timeline.step_count(), timeline.world().trace.hash())
        };

        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        timeline.run_to_time(at(2_000));
        assert!(execute_line(&mut timeline, "kill 3").is_success());
        timeline.run_to_time(at(6_500));
        let middle = state(&timeline);
        timeline.run_to_time(at(9_500));
        assert!(execute_line(&mut timeline, "start 3").is_success());
        let latest = state(&timeline);
        timeline.on_progress = |now| EARLIEST.set(EARLIEST.get().or(Some(now)));

        timeline.go_to_time(at(1_000));
        EARLIEST.set(None);
        timeline.go_to_time(middle.0);
        assert_eq!(state(&timeline), middle);
        assert!(EARLIEST.take().is_none_or(|earliest| earliest > at(5_000)));

        timeline.go_to_latest();
        assert_eq!((state(&timeline), timeline.is_in_the_past()), (latest, false));
        assert!(EARLIEST.take().is_none_or(|earliest| earliest > at(8_000)));
    }

    #[test]
    fn a_command_that_fails_an_assertion_leaves_the_world_as_it_was() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        timeline.run_to_time(at(1_500));
        assert!(execute_line(&mut timeline, "kill 3").is_success());
        timeline.run_to_time(at(2_700));
        let before = (timeline.step_count(), timeline.now(), timeline.world().trace.hash());
        let command = parse_line("start 3").expect("a command");
        let step = timeline.steps;
        let at = timeline.now();
        timeline.commands.push(ExecutedSimCommand {
            step,
            at,
            command,
            outcome: None,
            end_step: step,
            opposite: None,
        });
        timeline.next_command += 1;
        // What a panic may leave behind.
        timeline.run.world.nodes.clear();
        assert!(!timeline.roll_back_command(1, &"a broker has an end").is_success());
        assert_eq!((timeline.step_count(), timeline.now(), timeline.world().trace.hash()), before);
        assert_eq!(
            timeline.first_violation().expect("it is noted").violation.rule,
            run::ASSERTION_RULE
        );
        assert!(execute_line(&mut timeline, "start 3").is_success());
    }

    #[test]
    fn rewinding_into_a_command_goes_to_its_start() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        timeline.run_to_time(at(2_000));
        let entry = timeline.step_count();
        assert!(!execute_line(&mut timeline, "wait alive = 9 --within 3s").is_success());
        let end = timeline.now();
        assert!(end > at(4_900), "{end}");
        let done = (timeline.step_count(), timeline.world().trace.hash());
        for go_back in [
            |timeline: &mut SimTimeline| timeline.go_to_time(at(4_000)),
            |timeline: &mut SimTimeline| timeline.go_to_step(timeline.step_count() - 1),
        ] {
            go_back(&mut timeline);
            assert_eq!(
                (timeline.step_count(), timeline.now() <= at(2_000), timeline.commands().len()),
                (entry, true, 1)
            );
            timeline.go_to_time(at(1_500));
            assert_eq!(timeline.now(), at(1_500));
            timeline.go_to_time(end);
            assert_eq!((timeline.step_count(), timeline.world().trace.hash()), done);
        }
        timeline.go_to_time(at(3_000));
        assert!(
            timeline
                .copy_for_query()
                .execute(parse_line("topic list").expect("a question"))
                .is_success()
        );
        assert!(
            timeline.is_in_the_past() && timeline.branch_count() == 0,
            "a question changes nothing"
        );
    }

    #[test]
    fn a_command_in_the_past_begins_a_branch_and_is_repeated_with_it() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        timeline.run_to_time(at(2_000));
        assert!(
            execute_line(&mut timeline, "topic create orders --partitions 2 --replicas 3")
                .is_success()
        );
        timeline.run_to_time(at(6_000));
        assert!(execute_line(&mut timeline, "expect leader orders-0 != none").is_success());
        timeline.go_to_time(at(1_500));
        assert!(!execute_line(&mut timeline, "expect leader orders-0 != none").is_success());
        assert_eq!((timeline.branch_count(), timeline.commands().len()), (0, 1));
        assert!(execute_line(&mut timeline, "kill 3").is_success());
        assert_eq!((timeline.branch_count(), timeline.commands().len()), (1, 1));
        timeline.run_to_time(at(6_000));
        assert!(!execute_line(&mut timeline, "expect leader orders-0 != none").is_success());
        assert!(execute_line(&mut timeline, "kill 2").is_success());
        timeline.run_to_time(at(7_000));
        assert!(execute_line(&mut timeline, "expect alive = 1").is_success());
        let hash = timeline.world().trace.hash();
        timeline.go_to_time(at(5_000));
        timeline.run_to_time(at(7_000));
        assert_eq!(timeline.world().trace.hash(), hash);
    }
}
