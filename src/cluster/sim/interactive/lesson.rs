//! The simulated cluster of a lesson: what advances its time, and what the reader may do meanwhile.
//!
//! Invariants: the cluster is paused while the lesson waits, unless the reader goes to another time
//! or injects faults. Then the lesson's state is kept, and it continues from there.
//!
//! Not here: the text of a lesson (`lessons`).

use super::{IncidentInput, InteractiveSim, NORMAL_SPEED, SimOrigin};
use crate::run::timeline::SimTimeline;
use kafkarium_base::time::Instant;
use kafkarium_cluster::execute::read_status;
use kafkarium_command::{Command, Reply, RunCommandDuration};
use kafkarium_view::{LessonReaderAction, LessonView};
use std::time::Duration;

/// A lesson in an interactive simulation. It stops before each action and at each question; no time
/// passes while it waits.
pub trait SimLessonDriver: Send {
    /// Whether time has to be paused.
    fn should_pause(&self) -> bool;
    /// Whether its reader is at another time, or tries something: the lesson's own state is kept.
    fn is_suspended(&self) -> bool;
    /// Whether its reader may change the cluster now.
    fn allows_changes(&self) -> bool;
    /// Whether views and replies have to hide faults and diagnoses.
    fn conceals_cause(&self) -> bool {
        false
    }
    /// The number of the present stop, from 1.
    fn page(&self) -> usize {
        1
    }
    /// Why its reader must not run a command now, even if changes are allowed.
    fn refusal(&self, _command: &Command) -> Option<&'static str> {
        None
    }
    /// Keeps the present state for the lesson, before its reader goes to another time or changes
    /// something.
    fn save_state_and_suspend(&mut self, timeline: &SimTimeline);
    /// Handles an action of the reader. What the reader tried is discarded when the lesson
    /// continues or goes back.
    fn handle_action(&mut self, action: &LessonReaderAction, timeline: &mut SimTimeline);
    /// Reports real time, also while the cluster is paused. True if the lesson has changed.
    fn on_real_time(&mut self, _real: Duration, _timeline: &mut SimTimeline) -> bool {
        false
    }
    /// The real time that it still waits for, if it does.
    fn timer(&self) -> Option<Duration> {
        None
    }
    /// How fast time should pass now, in thousandths of real time.
    fn speed_permille(&self, now: Instant) -> u32;
    /// Advances time up to a moment, as far as the lesson allows.
    fn advance_to(&mut self, due: Instant, timeline: &mut SimTimeline);
    fn view(&self, now: Instant) -> LessonView;
}

/// The virtual time after which a round of a lesson can end early.
const SLICE: Duration = Duration::from_millis(50);
/// The reply to a change that is not allowed now.
const LESSON_LOCKED_ERROR: &str = "this cluster belongs to the lesson: `t` on its screen (9) lets \
                                   you change it, until the lesson continues";

impl InteractiveSim {
    /// Begins a lesson in a run that is at its beginning. This takes the virtual time up to the
    /// lesson's first stop.
    pub fn open_lesson(&mut self, open: impl FnOnce(&mut SimTimeline) -> Box<dyn SimLessonDriver>) {
        let lesson = open(&mut self.timeline);
        // An incident runs from its start, and from then on its learner controls the clock. A
        // script without text before its first line is already running too.
        self.is_paused = lesson.should_pause();
        self.lesson = Some(lesson);
        self.follow_lesson();
    }

    /// Whether an incident is open that is not solved yet.
    pub(super) fn conceals_cause(&self) -> bool {
        self.lesson.as_ref().is_some_and(|lesson| lesson.conceals_cause())
    }

    /// Whether a lesson is open that refuses its reader's changes now.
    pub(super) fn is_locked_by_lesson(&self) -> bool {
        self.lesson.as_ref().is_some_and(|lesson| !lesson.allows_changes())
    }

    /// Runs a query. An incident's `status` does not count the faults.
    pub(super) fn execute_query(&self, query: Command) -> Reply {
        if let Some(reason) = self.lesson.as_ref().and_then(|lesson| lesson.refusal(&query)) {
            return Reply::failed(reason);
        }

        let mut copy = self.timeline.copy_for_query();
        let Command::Status(options) = query else { return copy.execute(query) };
        let mut status = match read_status(&mut copy, options) {
            Ok(status) => status,
            Err(error) => return error.into(),
        };

        status.http_url.clone_from(&self.http_url);
        if self.conceals_cause() {
            status.conceal_causes();
        }
        status.into()
    }

    /// Handles an action of the lesson's reader.
    pub fn handle_lesson_action(&mut self, action: &LessonReaderAction) {
        self.record_incident_input(|| IncidentInput::Action(action.clone()));
        let Some(lesson) = &mut self.lesson else { return };
        lesson.handle_action(action, &mut self.timeline);
        self.is_paused_by_user &= *action == LessonReaderAction::TryOut;
        self.follow_lesson();
    }

    /// Reports real time to the lesson.
    pub(super) fn advance_lesson_timer(&mut self, real: Duration) {
        if self.lesson.as_ref().and_then(|lesson| lesson.timer()).is_some_and(|left| left <= real) {
            self.record_incident_input(|| IncidentInput::Timer);
        }

        if let Some(lesson) = &mut self.lesson
            && lesson.on_real_time(real, &mut self.timeline)
        {
            self.follow_lesson();
        }
    }

    /// Whether the lesson needs calls of `advance`, even if the cluster is paused.
    pub fn has_lesson_timer(&self) -> bool {
        self.lesson.as_ref().is_some_and(|lesson| lesson.timer().is_some())
    }

    /// Sets the clock as the lesson needs it after a change.
    fn follow_lesson(&mut self) {
        if let Some(lesson) = self.lesson.as_ref().filter(|lesson| !lesson.is_suspended()) {
            self.is_paused = lesson.should_pause() || self.is_paused_by_user;
        }
        self.target_time = self.timeline.now();
        self.last_view = None;
    }

    /// The lesson as it is shown.
    pub fn lesson_view(&self) -> Option<LessonView> {
        self.lesson.as_ref().map(|lesson| lesson.view(self.timeline.now()))
    }

    /// The page of the open lesson, from 1.
    pub fn lesson_page(&self) -> Option<usize> {
        self.lesson.as_ref().map(|lesson| lesson.page())
    }

    /// The lesson and its page, unless it is a user's incident or has a plan.
    pub(super) fn lesson_origin(&self) -> Option<SimOrigin> {
        let page = self.lesson_page()?;
        let lesson = self.lesson_view()?.lesson;
        let name = lesson.name.clone();
        let text = (!kafkarium_lessons::is_builtin(&lesson)).then(|| lesson.source.clone());
        match lesson.incident {
            Some(_) if text.is_none() => Some(SimOrigin::Incident { name, seed: lesson.seed }),
            None if lesson.plan.is_none() => Some(SimOrigin::Lesson { name, text, page }),
            _ => None,
        }
    }

    /// How fast time passes, in thousandths of real time.
    pub(super) fn effective_speed_permille(&self) -> u32 {
        match self.lesson.as_ref().filter(|lesson| !lesson.is_suspended()) {
            Some(lesson) => {
                let permille = u64::from(lesson.speed_permille(self.timeline.now()))
                    * u64::from(self.speed_permille);
                u32::try_from((permille / u64::from(NORMAL_SPEED)).max(1)).unwrap_or(u32::MAX)
            }
            None => self.speed_permille,
        }
    }

    /// Advances time as far as the lesson allows. Returns whether `should_end` has ended the round
    /// early; `None` without a lesson.
    pub(super) fn advance_lesson(
        &mut self,
        real: Duration,
        should_end: &dyn Fn() -> bool,
    ) -> Option<bool> {
        let passed = self.virtual_time_in(real);
        let lesson = self.lesson.as_mut().filter(|lesson| !lesson.is_suspended())?;
        self.target_time = self.target_time.max(self.timeline.now()) + passed;

        // The playback of a command moves the timeline only from one of its states to the next.
        let mut reached = self.timeline.now();
        loop {
            reached = (reached + SLICE).min(self.target_time);
            lesson.advance_to(reached, &mut self.timeline);

            if lesson.should_pause() {
                self.pause_at_current_time();
                self.last_view = None;
                return Some(false);
            }
            if reached == self.target_time {
                return Some(false);
            }
            if should_end() {
                self.limit_backlog(reached);
                return Some(true);
            }
        }
    }

    /// Checks whether a command is allowed during a lesson, and leaves the lesson if the command
    /// requires it.
    pub(super) fn admit_command_during_lesson(&mut self, command: &Command) -> Result<(), Reply> {
        let Some(lesson) = &mut self.lesson else { return Ok(()) };
        if lesson.conceals_cause() {
            return match lesson.refusal(command) {
                Some(reason) => Err(Reply::failed(reason)),
                None => Ok(()),
            };
        }

        let is_clock = matches!(
            command,
            Command::Pause | Command::Speed { .. } | Command::Break { .. } | Command::Url { .. }
        );
        let resumes = matches!(command, Command::Run { far: RunCommandDuration::Unlimited });
        if is_clock || command.is_query() || (resumes && !lesson.should_pause()) {
            return Ok(());
        }

        let is_time_travel = matches!(
            command,
            Command::Run { .. } | Command::Step { .. } | Command::Rewind { .. } | Command::Branch
        );
        if !is_time_travel && !lesson.allows_changes() {
            return Err(Reply::failed(LESSON_LOCKED_ERROR));
        }

        lesson.save_state_and_suspend(&self.timeline);
        if !is_time_travel && !self.is_paused_by_user {
            // Time runs, so that the reader sees the effect.
            self.is_paused = false;
            self.target_time = self.timeline.now();
        }
        Ok(())
    }
}
