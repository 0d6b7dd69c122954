//! A simulated cluster that is shown in the console: it advances virtual time, runs commands, and
//! returns views.
//!
//! Invariants: virtual time advances only when [`InteractiveSim::advance`] reports that real time
//! has passed, multiplied by the speed, and never while paused. A view is of one moment. A command
//! takes the virtual time that it needs at once, and a change does so in a pause too; then the
//! cluster waits until real time has caught up, for at most two seconds. The same calls return the
//! same views.
//!
//! Not here: threads and real clocks (`backend`), the slices of long commands (`long_command`), and
//! the effects of commands (`execute`).

mod incident_input;
mod lesson;
mod long_command;
#[cfg(test)]
mod memory_tests;
mod run_link;
mod scene_values;
#[cfg(test)]
mod tests;

pub use incident_input::IncidentInput;
pub use lesson::SimLessonDriver;
#[cfg(not(target_family = "wasm"))]
pub(crate) use long_command::can_be_ended;
pub use run_link::{RunLink, RunLinkError, SimOrigin};

use crate::run::timeline::execute::resolve_brokers;
use crate::run::timeline::execute::tail::SimTailReader;
use crate::run::timeline::{SimMoment, SimTimeline};
use crate::run::{SimPhase, SimRun};
use crate::world::World;
use kafkarium_base::time::Instant;
use kafkarium_command::limits::{SIMULATED_BYTES, SIMULATED_TIME};
use kafkarium_command::values::ApiNameArg;
use kafkarium_command::{
    Command, CommandDoc, ConsoleCommandOutcome, LineCompletion, ProduceFormInput,
    ProduceOrStopCommand, ProduceRecordsCommandArgs, Reply, RunCommandDuration, command_docs,
    parse_line, resolve_selector,
};
use kafkarium_observer::messages::MessageCaptureRing;
use kafkarium_observer::observation::Observer;
use kafkarium_view::cluster_api::{ClusterReport, ClusterReportScope, EventPage};
use kafkarium_view::command_history::ClusterCommandHistory;
use kafkarium_view::{
    ClusterView, ConsoleBackend, ConsoleCommandReply, ConsoleReader, LessonReaderAction,
    NetworkMessageRow, NetworkMessagesRequest, PredictedCommandEffect, SimProgress, SimulationInfo,
    SubmittedCommandId, TailId, TailUpdate, TopicSummary, TopicTailRequest, ViewChangeLevel,
    ViewRequest, ViewTimeMode,
};
use kafkarium_workload::job::sent_record_of;
use long_command::{LongCommand, PendingLine, RUN_UNTIL_MAX};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// The most events in one round: a few milliseconds of work.
const ROUND_EVENTS_MAX: u32 = 2_000;
/// The most real time that a round which has ended early leaves to the next ones.
const BACKLOG_MAX: Duration = Duration::from_millis(200);
/// The longest pause after a command, until real time has caught up, in milliseconds.
const AHEAD_MAX_MS: u64 = 2_000;
/// The speed of real time, in thousandths.
const NORMAL_SPEED: u32 = 1_000;
/// The slowest and the fastest, in thousandths of real time.
const SPEED_RANGE: std::ops::RangeInclusive<u32> = 10..=1_000_000;
/// A view updates rates and offsets after this virtual time, in milliseconds.
const VIEW_REFRESH_MS: u64 = 50;
/// How many of the next messages are shown, or those of how many steps.
const PREDICTED_MESSAGES: usize = 6;
const PREDICTED_STEPS: usize = 320;
/// The id of a reply that answers no submitted command. Those count from 1.
const UNSOLICITED_REPLY: SubmittedCommandId = SubmittedCommandId(0);

/// A simulation that a user drives: it advances virtual time with real time, executes commands and
/// returns views.
pub struct InteractiveSim {
    timeline: SimTimeline,
    seed: u64,
    is_paused: bool,
    /// Whether the user has asked for the pause, as opposed to a lesson that waits for its reader.
    is_paused_by_user: bool,
    speed_permille: u32,
    /// Up to when virtual time may advance now.
    target_time: Instant,
    last_view: Option<ViewedMoment>,
    commands: Vec<CommandDoc>,
    last_id: u64,
    replies: Vec<ConsoleCommandReply>,
    query_reply: Option<(String, Reply)>,
    has_reported_end: bool,
    /// How many of the loads that a full cluster has stopped were reported.
    reported_stopped_loads: u32,
    tails: BTreeMap<TailId, SimTailReader>,
    /// The last forecast of messages, with its key.
    prediction: Option<(PredictionCacheKey, Vec<NetworkMessageRow>)>,
    /// APIs at whose messages time is paused.
    breakpoints: BTreeSet<&'static str>,
    /// The lesson of this cluster.
    lesson: Option<Box<dyn SimLessonDriver>>,
    /// What the learner has done in its incident.
    incident_inputs: Vec<(SimMoment, IncidentInput)>,
    /// The address of the HTTP API.
    http_url: Option<String>,
    /// What the run started from; `None` if a link cannot name it.
    origin: Option<SimOrigin>,
    /// Whether a submitted `run`, `wait` or `chaos` returns after its first slice, for a host that
    /// has no thread for it. [`InteractiveSim::advance`] then runs the others.
    pub defers_long_commands: bool,
    pending_line: Option<PendingLine>,
    /// Called before each command. A host in which a panic aborts keeps the command for its report.
    pub before_command: fn(&InteractiveSim, &Command),
}

/// Finds messages at which time is paused.
struct BreakpointWatcher {
    breakpoints: BTreeSet<&'static str>,
    next: u64,
    /// The message's API, sender and receiver.
    hit: Option<(&'static str, String)>,
}

impl BreakpointWatcher {
    fn new(breakpoints: &BTreeSet<&'static str>, world: &World) -> BreakpointWatcher {
        BreakpointWatcher {
            breakpoints: breakpoints.clone(),
            next: world.wire.as_ref().map_or(0, MessageCaptureRing::next_id),
            hit: None,
        }
    }

    /// Whether a message with a breakpoint was sent since the last call.
    fn poll_hit(&mut self, world: &World) -> bool {
        let Some(ring) = &world.wire else { return false };
        if self.breakpoints.is_empty() {
            return false;
        }

        let new = std::mem::replace(&mut self.next, ring.next_id())..ring.next_id();
        self.hit = new
            .filter_map(|id| ring.api_and_route(id))
            .find(|(api, _)| self.breakpoints.contains(api));
        self.hit.is_some()
    }
}

/// The moment of a view, which decides whether the next one would differ.
#[derive(Clone, Copy)]
struct ViewedMoment {
    steps: u64,
    at: Instant,
    clock: ViewTimeMode,
    branch: u32,
}

/// All that a forecast of messages depends on.
#[derive(PartialEq)]
struct PredictionCacheKey {
    steps: u64,
    at: Instant,
    branch: u32,
    command_count: usize,
    includes_routine: bool,
    filter: String,
}

impl InteractiveSim {
    /// A run to watch from its beginning, at real time.
    pub fn new(run: SimRun, seed: u64) -> InteractiveSim {
        let timeline = SimTimeline::with_observer(run);
        InteractiveSim {
            target_time: timeline.now(),
            timeline,
            seed,
            is_paused: false,
            is_paused_by_user: false,
            speed_permille: NORMAL_SPEED,
            last_view: None,
            commands: command_docs(),
            last_id: 0,
            replies: Vec::new(),
            query_reply: None,
            has_reported_end: false,
            reported_stopped_loads: 0,
            tails: BTreeMap::new(),
            prediction: None,
            breakpoints: BTreeSet::new(),
            lesson: None,
            incident_inputs: Vec::new(),
            http_url: None,
            origin: None,
            defers_long_commands: false,
            pending_line: None,
            before_command: |_, _| {},
        }
    }

    /// A run to watch that is paused at its beginning.
    pub fn new_paused(run: SimRun, seed: u64) -> InteractiveSim {
        InteractiveSim { is_paused: true, ..InteractiveSim::new(run, seed) }
    }

    /// Names the start of the run, so that it has a link.
    #[must_use]
    pub fn with_origin(self, origin: SimOrigin) -> InteractiveSim {
        InteractiveSim { origin: Some(origin), ..self }
    }

    /// The link to the present moment.
    ///
    /// # Errors
    /// [`RunLinkError::NoOrigin`].
    pub fn run_link(&self) -> Result<RunLink, RunLinkError> {
        let origin = if self.lesson.is_some() { self.lesson_origin() } else { self.origin.clone() };
        Ok(RunLink::of(origin.ok_or(RunLinkError::NoOrigin)?, &self.timeline))
    }

    pub fn timeline_mut(&mut self) -> &mut SimTimeline {
        &mut self.timeline
    }

    /// Goes to the first broken rule of this branch, running it to its end to find it. False if
    /// every rule holds.
    pub(crate) fn go_to_violation(&mut self) -> bool {
        if self.timeline.first_violation().is_none() {
            // In a copy, so that nothing changes if no rule is broken.
            let mut ahead = self.timeline.clone();
            while ahead.first_violation().is_none() && ahead.step().is_some() {}
            if ahead.first_violation().is_none() {
                return false;
            }
            self.timeline = ahead;
        }

        let Some(step) = self.timeline.first_violation().map(|violation| violation.step) else {
            return false;
        };
        self.timeline.go_to_step(step);
        self.is_paused = true;
        self.target_time = self.timeline.now();
        true
    }

    /// The same, and reports which rule it is.
    pub fn seek_and_report_violation(&mut self) -> bool {
        let is_broken = self.go_to_violation();
        if is_broken && let Some(violation) = self.timeline.first_violation() {
            let reason = violation.violation.to_string();
            let hint = "`rewind 1s` goes to before it".to_owned();
            self.push_reply(
                UNSOLICITED_REPLY,
                "rewind --violation",
                ConsoleCommandOutcome::Failed { reason, hint },
            );
        }
        is_broken
    }

    /// Whether its time is paused.
    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// The run, its past and its commands.
    pub fn timeline(&self) -> &SimTimeline {
        &self.timeline
    }

    /// Advances virtual time by real time multiplied by the speed. True if more is due than one
    /// round handles.
    pub fn advance(&mut self, real: Duration) -> bool {
        self.advance_unless(real, &|| false)
    }

    /// The same, but the round ends early when `should_end` returns true.
    pub(crate) fn advance_unless(&mut self, real: Duration, should_end: &dyn Fn() -> bool) -> bool {
        if self.advance_pending_line(real) {
            return self.pending_line.is_some();
        }

        self.report_stopped_loads();
        self.advance_lesson_timer(real);
        if self.is_paused {
            return false;
        }
        if let Some(is_behind) = self.advance_lesson(real, should_end) {
            return is_behind;
        }

        self.target_time = self.target_time + self.virtual_time_in(real);
        let mut events = 0;
        let due = self.target_time;
        let mut breakpoints = BreakpointWatcher::new(&self.breakpoints, self.timeline.world());
        let is_behind = self.timeline.run_until(due, |world, _| {
            events += 1;
            breakpoints.poll_hit(world) || events >= ROUND_EVENTS_MAX || should_end()
        });

        if let Some((api, route)) = breakpoints.hit {
            self.pause_at_current_time();
            let outcome = ConsoleCommandOutcome::done(format!("Stopped at {api}: {route}"));
            self.push_reply(UNSOLICITED_REPLY, &format!("break {api}"), outcome);
            return false;
        }

        if events >= ROUND_EVENTS_MAX {
            // This machine is too slow for the speed: the remaining time is dropped.
            self.target_time = self.timeline.now();
        } else if is_behind {
            self.limit_backlog(self.timeline.now());
        } else if self.timeline.phase() == SimPhase::Interactive {
            self.timeline.run_to_time(due.max(self.timeline.now()));
        }
        self.pause_if_finished();
        is_behind
    }

    /// The virtual time that passes in a real time, at the present speed.
    fn virtual_time_in(&self, real: Duration) -> Duration {
        let nanoseconds = real.as_nanos() * u128::from(self.effective_speed_permille())
            / u128::from(NORMAL_SPEED);
        Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX / 4))
    }

    /// Drops the time that is due beyond [`BACKLOG_MAX`], after a round has ended at `reached`.
    fn limit_backlog(&mut self, reached: Instant) {
        self.target_time = self.target_time.min(reached + self.virtual_time_in(BACKLOG_MAX));
    }

    /// Real time until the next event at this speed; `None` if there is none.
    pub fn time_to_next_event(&self) -> Option<Duration> {
        if self.is_paused {
            return None;
        }
        let left = self.timeline.next_event_at()?.duration_since(self.target_time);
        let nanoseconds = left.as_nanos() * u128::from(NORMAL_SPEED)
            / u128::from(self.effective_speed_permille());
        Some(Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX)))
    }

    /// Executes a command, unless a lesson forbids it. Commands about time are handled here,
    /// queries run on a copy, and all others go to the timeline.
    pub fn execute(&mut self, command: Command) -> Reply {
        self.execute_unless(command, &|| false)
    }

    /// Executes a command, or only begins it if it runs in slices.
    fn begin(&mut self, command: Command) -> ControlFlow<Reply, LongCommand> {
        let command = command.redacted();
        if let Err(error) = self.admit_command_during_lesson(&command) {
            return ControlFlow::Break(error);
        }

        (self.before_command)(self, &command);
        if !self.is_refused_by_pause(&command) {
            self.record_incident_input(|| IncidentInput::Command(Box::new(command.clone())));
        }

        ControlFlow::Break(match command {
            Command::Url { page } => {
                match self.run_link().and_then(|link| link.to_checked_string()) {
                    Ok(link) => Reply::success(format!("{page}#{link}")),
                    Err(error) => Reply::failed(error.to_string()),
                }
            }
            Command::Pause => self.set_paused(true),
            Command::Run { far: RunCommandDuration::Unlimited } => self.set_paused(false),
            Command::Run { far: RunCommandDuration::For(time) } => {
                return ControlFlow::Continue(self.begin_run_for(time));
            }
            Command::Run { far: RunCommandDuration::Until(predicate) } => {
                return self.begin_run_until(predicate);
            }
            Command::Step { count, message: Some(filter), .. } => {
                self.step_messages(count, &filter)
            }
            Command::Step { count, back, .. } => self.step(count, back),
            Command::Break { api, off } => self.set_or_clear_breakpoint(api, off),
            Command::Rewind { violation: true, .. } => self.rewind_to_violation(),
            Command::Rewind { by, to, violation: false, end } => self.rewind(by, to, end),
            Command::Branch => self.start_branch(),
            Command::Speed { speed } if SPEED_RANGE.contains(&speed.permille) => {
                self.speed_permille = speed.permille;
                Reply::success(format!("Time runs ×{speed}."))
            }
            Command::Speed { .. } => {
                Reply::failed("a simulated world runs 0.01 to 1000 times as fast as real time")
            }
            command if command.is_query() => self.execute_query(command),
            command if self.is_refused_by_pause(&command) => {
                Reply::failed("paused: `run` continues")
            }
            command => {
                let begun = self.timeline.begin_command(command);
                self.sync_target_time();
                return begun.map_continue(LongCommand::OfHistory);
            }
        })
    }

    /// Whether a command needs time that it does not get. A change moves a paused clock as far as
    /// it needs, unless the run is over. A command that only waits or reads must not move it.
    fn is_refused_by_pause(&self, command: &Command) -> bool {
        let may_move_clock = !command.is_read_only() && self.timeline.phase() != SimPhase::Done;
        self.is_paused && command.needs_running_clock() && !may_move_clock
    }

    fn set_paused(&mut self, is_paused: bool) -> Reply {
        self.is_paused_by_user = is_paused;
        if self.is_paused == is_paused {
            return Reply::failed(if is_paused { "paused already" } else { "time runs already" });
        }
        if !is_paused && self.timeline.phase() == SimPhase::Done {
            return Reply::failed("the run is over: go back in it, or give a command in its past");
        }

        self.is_paused = is_paused;
        self.target_time = self.timeline.now();
        Reply::success(if is_paused { "Time is paused." } else { "Time runs." })
    }

    /// Pauses time at the requested moment. Returns the moment as text.
    pub fn pause_at_current_time(&mut self) -> String {
        self.is_paused = true;
        self.target_time = self.timeline.now();
        let now = self.timeline.now().as_millis();
        format!("T {}.{:03} s, step {}", now / 1_000, now % 1_000, self.timeline.step_count())
    }

    /// Goes so many events forward or back, and pauses. Fails if it cannot move at all.
    fn step(&mut self, count: u64, back: bool) -> Reply {
        let before = self.timeline.step_count();
        if back {
            let step = before.saturating_sub(count);
            if let Some(limit) = self.timeline.rewind_limit()
                && Some(step) < limit.step
            {
                return Reply::failed(describe_rewind_limit(limit));
            }
            self.timeline.go_to_step(step);
        } else {
            for _ in 0..count {
                if self.timeline.step().is_none() {
                    break;
                }
            }
        }

        let now = self.pause_at_current_time();
        if self.timeline.step_count() == before {
            return Reply::failed(if back {
                "this is the beginning"
            } else {
                "this is the end of the run"
            });
        }
        Reply::success(format!("{now}."))
    }

    /// Continues until so many messages that match a filter have arrived.
    fn step_messages(&mut self, count: u64, filter: &str) -> Reply {
        let end = self.timeline.now() + RUN_UNTIL_MAX;
        for _ in 0..count {
            let arrivals = |world: &World| {
                world.wire.as_ref().map(MessageCaptureRing::arrival_count_and_last_id)
            };
            let mut last = arrivals(self.timeline.world());
            let is_reached = self.timeline.run_until(end, |world, _| {
                let arrived = arrivals(world);
                let is_new = std::mem::replace(&mut last, arrived) != arrived;
                is_new
                    && world.wire.as_ref().is_some_and(|ring| {
                        ring.matches_filter(ring.arrival_count_and_last_id().1, filter)
                    })
            });

            if !is_reached {
                let now = self.pause_at_current_time();
                return Reply::failed(format!("no such message has arrived ({now})"));
            }
        }
        Reply::success(format!("{}.", self.pause_at_current_time()))
    }

    fn set_or_clear_breakpoint(&mut self, api: Option<ApiNameArg>, off: bool) -> Reply {
        match (api, off) {
            (Some(ApiNameArg(api)), false) => {
                self.breakpoints.insert(api);
                Reply::success(format!("Time pauses at each {api}."))
            }
            (Some(ApiNameArg(api)), true) if self.breakpoints.remove(api) => {
                Reply::success(format!("{api} passes."))
            }
            (Some(ApiNameArg(api)), true) => Reply::failed(format!("time does not pause at {api}")),
            (None, _) => {
                self.breakpoints.clear();
                Reply::success("Every message passes.")
            }
        }
    }

    /// Goes to the first broken rule, which can also lie ahead in the run of a seed.
    fn rewind_to_violation(&mut self) -> Reply {
        if self.timeline.phase() == SimPhase::Interactive
            && self.timeline.first_violation().is_none()
        {
            return Reply::failed("every rule holds so far, and this world has no end to run to");
        }
        if let Some(broken) = self.timeline.first_violation()
            && let Some(limit) = self.timeline.rewind_limit()
            && Some(broken.step) < limit.step
        {
            return Reply::failed(format!("{broken}; {}", describe_rewind_limit(limit)));
        }

        if !self.go_to_violation() {
            return Reply::failed("every rule holds to the end of the run");
        }
        let broken = self.timeline.first_violation().expect("it was found").violation.to_string();
        Reply::success(format!("{broken}. {}.", self.pause_at_current_time()))
    }

    /// Goes back `by` a duration, `to` a time since the start, or to the `end` of what has
    /// happened, and pauses there.
    fn rewind(&mut self, by: Option<Duration>, to: Option<Duration>, end: bool) -> Reply {
        let now = self.timeline.now();
        let moment = match (by, to) {
            (Some(by), _) => {
                Instant(now.0.saturating_sub(u64::try_from(by.as_nanos()).unwrap_or(u64::MAX)))
            }
            (None, Some(to)) => Instant::ZERO + to,
            (None, None) => self.timeline.latest_time(),
        };

        let beyond_latest = moment.duration_since(moment.min(self.timeline.latest_time()));
        if let Err(refusal) = SIMULATED_TIME.check_duration(beyond_latest) {
            return Reply::failed(refusal);
        }
        if end && !self.timeline.is_in_the_past() {
            return Reply::failed("this is the latest moment already");
        }
        if !end
            && let Some(limit) = self.timeline.rewind_limit()
            && moment < limit.at
        {
            return Reply::failed(describe_rewind_limit(limit));
        }

        if end {
            self.timeline.go_to_latest();
        } else {
            self.timeline.go_to_time(moment);
        }
        Reply::success(format!("{}.", self.pause_at_current_time()))
    }

    fn start_branch(&mut self) -> Reply {
        if !self.timeline.start_branch() {
            return Reply::failed(
                "nothing has come after this moment: a branch begins in the past (`rewind 5s`)",
            );
        }
        Reply::success(format!(
            "Branch {} begins here. {}.",
            self.timeline.branch_count() + 1,
            self.pause_at_current_time()
        ))
    }

    /// Real time catches up with a command's virtual time, within [`AHEAD_MAX_MS`].
    fn sync_target_time(&mut self) {
        let now = self.timeline.now();
        let earliest = Instant::from_millis(now.as_millis().saturating_sub(AHEAD_MAX_MS));
        self.target_time = if self.is_paused { now } else { self.target_time.max(earliest) };
    }

    fn report_stopped_loads(&mut self) {
        let stopped = self.timeline.world().loads_stopped_when_full;
        if std::mem::replace(&mut self.reported_stopped_loads, stopped) < stopped {
            let reason = format!("a load has stopped: {}", SIMULATED_BYTES.refusal());
            let hint = "delete a topic, or lower its retention".to_owned();
            self.push_reply(
                UNSOLICITED_REPLY,
                "produce",
                ConsoleCommandOutcome::Failed { reason, hint },
            );
        }
    }

    fn pause_if_finished(&mut self) {
        if self.timeline.phase() != SimPhase::Done {
            self.has_reported_end = false;
        } else if !self.has_reported_end {
            self.has_reported_end = true;
            self.is_paused = true;

            let summary = match self.timeline.first_violation() {
                None => "The run is over: every rule held.".to_owned(),
                Some(violation) => {
                    format!("The run is over. {} was broken.", violation.violation.rule)
                }
            };
            let outcome = ConsoleCommandOutcome::done(summary);
            self.push_reply(UNSOLICITED_REPLY, "end of the run", outcome);
        }
    }

    fn clock_mode(&self) -> ViewTimeMode {
        match (self.is_paused, self.timeline.is_in_the_past()) {
            (false, _) => ViewTimeMode::Live { speed_permille: self.effective_speed_permille() },
            (true, true) => {
                let behind = self.timeline.latest_time().duration_since(self.timeline.now());
                ViewTimeMode::Rewound {
                    behind_ms: u64::try_from(behind.as_millis()).unwrap_or(u64::MAX),
                }
            }
            (true, false) => ViewTimeMode::Paused { stale_ms: None },
        }
    }

    /// The next messages, computed once for each moment and filter.
    fn predict_messages(&mut self, request: &NetworkMessagesRequest) -> Vec<NetworkMessageRow> {
        let timeline = &self.timeline;
        let key = PredictionCacheKey {
            steps: timeline.step_count(),
            at: timeline.now(),
            branch: timeline.branch_count(),
            command_count: timeline.commands().len(),
            includes_routine: request.routine,
            filter: request.filter.clone(),
        };

        match &self.prediction {
            Some((known, messages)) if *known == key => messages.clone(),
            _ => {
                let messages =
                    timeline.predict_messages(request, PREDICTED_MESSAGES, PREDICTED_STEPS);
                self.prediction = Some((key, messages.clone()));
                messages
            }
        }
    }

    pub(crate) fn next_command_id(&mut self) -> SubmittedCommandId {
        self.last_id += 1;
        SubmittedCommandId(self.last_id)
    }

    fn push_reply(&mut self, id: SubmittedCommandId, line: &str, outcome: ConsoleCommandOutcome) {
        self.replies.push(ConsoleCommandReply::new(id, line.to_owned(), outcome));
    }

    pub(crate) fn push_failure(&mut self, id: SubmittedCommandId, line: &str, reason: &str) {
        let reason = reason.to_owned();
        self.push_reply(id, line, ConsoleCommandOutcome::Failed { reason, hint: String::new() });
    }

    /// Replies to a line with a failure, without running it.
    pub fn reject_command(&mut self, line: &str, reason: &str) -> SubmittedCommandId {
        let id = self.next_command_id();
        self.push_failure(id, line, reason);
        id
    }

    /// Runs a line of the console, and adds its reply. A long command ends early when `should_end`
    /// returns true.
    pub(crate) fn run_submitted_line(
        &mut self,
        id: SubmittedCommandId,
        line: &str,
        should_end: &dyn Fn() -> bool,
    ) {
        match parse_line(line) {
            Ok(command) if self.defers_long_commands => self.begin_line(id, line, command),
            Ok(command) => {
                let outcome = self.execute_unless(command, should_end).into_console_outcome();
                self.push_reply(id, line, outcome);
            }
            Err(error) => self.push_failure(id, line, &error.to_string()),
        }
    }

    /// Sends the records of a form, and adds the reply.
    pub(crate) fn run_produce_form(&mut self, id: SubmittedCommandId, draft: &ProduceFormInput) {
        let command = Command::Produce(ProduceOrStopCommand::Records(
            ProduceRecordsCommandArgs::from_form(draft),
        ));
        let line = command.to_string();

        let reply = self.execute(command);
        let sent_record = sent_record_of(&reply);
        let outcome = reply.into_console_outcome();
        self.replies.push(ConsoleCommandReply { id, line, outcome, sent_record });
    }

    fn observer(&self) -> &Observer {
        self.timeline.observer()
    }

    /// Sets the address of the HTTP API.
    pub fn set_http_url(&mut self, url: &str) {
        self.http_url = Some(url.to_owned());
        self.last_view = None;
    }

    /// The current state of the cluster.
    pub fn cluster_report(&self, scope: &ClusterReportScope) -> ClusterReport {
        self.timeline.cluster_report(self.clock_mode(), scope)
    }

    /// Whether a produce with `acks=all` would succeed.
    ///
    /// # Errors
    /// The reason, as sentences.
    pub fn check_ready(&self) -> Result<(), String> {
        let findings =
            self.timeline.diagnosis_report().map(|report| report.findings).unwrap_or_default();
        kafkarium_view::assessment::check_readiness(&findings)
    }

    /// The events after one, by its number.
    pub fn events_after(&self, after: u64) -> EventPage {
        self.observer().events_after(after)
    }
}

/// Why a run cannot go back further, with the command that goes back as far as possible.
fn describe_rewind_limit(limit: SimMoment) -> String {
    // Rounded up, so that the command is not refused too.
    let seconds = limit.at.0.div_ceil(1_000_000_000);
    format!(
        "this run goes back only to T {seconds} s, to limit its memory: `rewind --to {seconds}s`"
    )
}

impl ConsoleBackend for InteractiveSim {
    fn try_hold(&mut self) -> Result<(), SimProgress> {
        self.progress().map_or(Ok(()), Err)
    }

    fn end_command(&mut self) {
        self.end_pending_line();
    }

    /// The observer's view, with what only the simulator knows: messages, values of records, the
    /// state of the run, and the lesson.
    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        let clock = self.clock_mode();
        self.last_view = Some(ViewedMoment {
            steps: self.timeline.step_count(),
            at: self.timeline.now(),
            clock,
            branch: self.timeline.branch_count(),
        });
        let mut view = self.timeline.refresh_observer(clock, request).view(request);

        if let Some(request) = &request.wire {
            let ring = self.timeline.world().wire.as_ref();
            view.wire = ring.map(|ring| ring.messages_view(request, self.is_paused));
            if let Some(wire) = &mut view.wire {
                if self.is_paused {
                    wire.following = self.predict_messages(request);
                }
                wire.at_us = self.timeline.now().0 / 1_000;
                wire.breaks = self.breakpoints.iter().copied().collect();
            }
        }

        if view.link.is_some()
            && let Some(ring) = &self.timeline.world().wire
        {
            view.link_traffic = ring.link_traffic(self.timeline.now());
        }
        if let Some(topic) = &mut view.scene {
            scene_values::add_scene_values(topic, self.timeline.world());
        }

        view.host.world = Some(SimulationInfo {
            seed: self.seed,
            branch: self.timeline.branch_count() + 1,
            steps: self.timeline.step_count(),
            is_past: self.timeline.is_in_the_past(),
            next_event: self.timeline.next_observed_event(),
            is_locked_by_lesson: self.is_locked_by_lesson(),
        });
        if self.is_locked_by_lesson() {
            view.host.can.faults = false;
            view.host.can.demo = false;
        }
        view.host.speed_permille = Some(self.speed_permille);
        view.host.http.clone_from(&self.http_url);
        view.lesson = self.lesson_view();

        if self.conceals_cause() {
            view.conceal_causes(request.explain.as_ref());
        }
        Arc::new(view)
    }

    fn command_history(&self) -> Result<ClusterCommandHistory, String> {
        if self.conceals_cause() {
            return Err(
                "the commands so far include the cause: solve the incident first".to_owned()
            );
        }
        if self.timeline.has_seeded_plan() {
            let seed = self.seed;
            return Err(format!(
                "this world's faults are its plan's: `kafkarium sim --seed {seed} --emit-lesson \
                 FILE`"
            ));
        }
        Ok(self.timeline.command_history(self.seed))
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        let Some(ViewedMoment { steps, at, clock, branch }) = self.last_view else {
            return ViewChangeLevel::State;
        };
        let is_same_mode =
            std::mem::discriminant(&clock) == std::mem::discriminant(&self.clock_mode());
        if !is_same_mode || branch != self.timeline.branch_count() || self.timeline.now() < at {
            return ViewChangeLevel::State;
        }

        if self.is_paused {
            return if steps == self.timeline.step_count() {
                ViewChangeLevel::Nothing
            } else {
                ViewChangeLevel::State
            };
        }
        match self.observer().change_since_last_view() {
            ViewChangeLevel::Progress if self.timeline.now() < at.plus_millis(VIEW_REFRESH_MS) => {
                ViewChangeLevel::Nothing
            }
            change => change,
        }
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        let id = self.next_command_id();
        self.run_submitted_line(id, line, &|| false);
        id
    }

    fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        std::mem::take(&mut self.replies)
    }

    fn predict_effect(&self, line: &str) -> Option<PredictedCommandEffect> {
        let command = parse_line(line).ok()?;
        let reveals_faults =
            matches!(command, Command::Start { .. } | Command::Restart { .. } | Command::Heal);
        if reveals_faults && self.conceals_cause() {
            return None;
        }
        self.observer().predict_effect(&command)
    }

    fn inverse_command(&self, line: &str) -> Option<String> {
        let pinned = resolve_selector(parse_line(line).ok()?, |selector| {
            resolve_brokers(self.timeline.world(), selector)
        })
        .ok()?;
        pinned.undo_command().map(|undo| undo.to_string())
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        kafkarium_command::complete(line, self.observer())
    }

    fn command_docs(&self) -> &[CommandDoc] {
        &self.commands
    }

    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.observer().topic_summaries(containing, limit)
    }

    fn apply_lesson_action(&mut self, action: LessonReaderAction) {
        self.handle_lesson_action(&action);
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        let id = self.next_command_id();
        self.run_produce_form(id, draft);
        id
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        self
    }
}

impl ConsoleReader for InteractiveSim {
    fn open_tail_reader(&mut self, request: &TopicTailRequest) -> TailId {
        self.last_id += 1;
        let id = TailId(self.last_id);
        self.tails.insert(id, SimTailReader::new(request));
        id
    }

    fn poll_tail(&mut self, tail: TailId, limit: usize) -> TailUpdate {
        let world = self.timeline.world();
        self.tails.get_mut(&tail).map(|tail| tail.poll(world, limit)).unwrap_or_default()
    }

    fn close_tail(&mut self, tail: TailId) {
        self.tails.remove(&tail);
    }

    /// A query is independent of a lesson, and does not wait for it.
    fn submit_read_only(&mut self, line: &str) {
        let reply = match parse_line(line) {
            Ok(command) if command.is_query() => self.execute_query(command),
            Ok(command) => Reply::failed(format!("`{command}` is not a query")),
            Err(error) => Reply::failed(error.to_string()),
        };
        self.query_reply = Some((line.to_owned(), reply));
    }

    fn poll_read_only_reply(&mut self) -> Option<(String, Reply)> {
        self.query_reply.take()
    }
}
