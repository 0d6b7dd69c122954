//! A lesson on a simulated cluster: it pauses before each step and at each question, and the reader
//! can go back.
//!
//! Invariants: no time passes while it waits. The states are exactly those of `play --check`, at
//! any speed and after any faults of the reader. Going back restores the cluster, its view and the
//! text.
//!
//! Not here: live clusters, which cannot go back (`live_lesson.rs`).

use super::host::initial_sim_run;
use super::incident::IncidentPlayer;
use super::progress::LessonSession;
use super::sim_incident::SimIncidentSession;
use kafkarium_base::time::Instant;
use kafkarium_command::{ClusterPredicate, Command};
use kafkarium_sim::interactive::{InteractiveSim, SimLessonDriver};
use kafkarium_sim::run::SimPhase;
use kafkarium_sim::run::timeline::{SimSavepoint, SimTimeline};
use kafkarium_sim::world::PredicateWatch;
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction};
use kafkarium_view::{LessonReaderAction, LessonState, LessonView};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// A line runs at its own speed for this much virtual time, in milliseconds; after that, ever
/// faster.
const SPEEDUP_AFTER_MS: u64 = 2_500;
/// The fastest that a line passes, in thousandths of real time.
const SPEED_MAX_PERMILLE: u64 = 64_000;

/// A command that would take less real time than this at the lesson's pace appears at once.
const PLAYBACK_MIN: Duration = Duration::from_secs(1);
/// The real time between two states of a command that is played back.
const PLAYBACK_INTERVAL: Duration = Duration::from_millis(125);

/// A command that has run, and that the reader now sees at the lesson's pace.
#[derive(Debug, Clone)]
struct CommandPlayback {
    /// The states that are still to come. The last one is that at the command's end.
    states: VecDeque<SimTimeline>,
    /// The lesson after the command.
    progress: LessonSession,
}

/// A point where the lesson waited for its reader.
#[derive(Debug)]
struct LessonRewindPoint {
    cluster: SimSavepoint,
    progress: LessonSession,
}

/// What a running line waits for.
#[derive(Debug, Clone)]
enum LessonWait {
    Time(Instant),
    /// That something becomes true, at most until then.
    Predicate(Box<ClusterPredicate>, Instant),
    /// That the reader has seen a command to its end.
    Playback(Box<CommandPlayback>),
    /// That the caller has taken a screenshot, and continues.
    Screenshot,
}

impl LessonWait {
    /// When it ends at the latest; `None` if time does not end it.
    fn end(&self) -> Option<Instant> {
        match self {
            LessonWait::Time(end) | LessonWait::Predicate(_, end) => Some(*end),
            LessonWait::Playback(playback) => playback.states.back().map(SimTimeline::now),
            LessonWait::Screenshot => None,
        }
    }
}

/// An interactive lesson on a simulated cluster, with checkpoints that the reader can go back to.
pub struct SimLesson {
    progress: LessonSession,
    pending: Option<LessonWait>,
    /// When the running line began.
    line_started_at: Instant,
    checkpoints: Vec<LessonRewindPoint>,
    /// Whether its reader can go back, which takes a copy of the cluster for each stop.
    keeps_checkpoints: bool,
    /// Whether a line `screenshot` runs until the caller continues.
    awaits_screenshots: bool,
    /// The cluster as the lesson left it, while its reader is at another time or tries something
    /// out.
    saved_timeline: Option<Box<SimTimeline>>,
    /// Whether its reader may change the cluster at a stop.
    allows_changes: bool,
}

/// Creates an interactive simulation that plays a lesson or an incident.
pub fn build_interactive_sim(lesson: Arc<Lesson>) -> InteractiveSim {
    let mut sim = sim_before_lesson(&lesson);
    begin_lesson(&mut sim, lesson);
    sim
}

/// The cluster of a lesson or an incident before its first line.
pub(crate) fn sim_before_lesson(lesson: &Lesson) -> InteractiveSim {
    InteractiveSim::new_paused(initial_sim_run(lesson), lesson.seed)
}

/// Plays a lesson up to its first stop, or an incident up to its symptoms, which takes longer.
pub(crate) fn begin_lesson(sim: &mut InteractiveSim, lesson: Arc<Lesson>) {
    sim.open_lesson(|timeline| match IncidentPlayer::new(&lesson) {
        Some(player) => Box::new(SimIncidentSession::open(player, timeline)),
        None => Box::new(SimLesson::open(lesson, timeline)),
    });
}

/// Creates an interactive simulation that plays a lesson, not an incident, and cannot return to
/// earlier stops. A line `screenshot` runs until the caller continues.
pub fn build_forward_only_sim(lesson: Arc<Lesson>) -> InteractiveSim {
    let mut sim = sim_before_lesson(&lesson);
    sim.open_lesson(|timeline| {
        Box::new(
            SimLesson {
                keeps_checkpoints: false,
                awaits_screenshots: true,
                ..SimLesson::new(lesson, timeline)
            }
            .start(timeline),
        )
    });
    sim
}

impl SimLesson {
    /// A lesson at its beginning; it runs up to its first stop at once.
    pub fn open(definition: Arc<Lesson>, timeline: &mut SimTimeline) -> SimLesson {
        SimLesson::new(definition, timeline).start(timeline)
    }

    fn new(definition: Arc<Lesson>, timeline: &SimTimeline) -> SimLesson {
        SimLesson {
            progress: LessonSession::new(definition),
            pending: None,
            line_started_at: timeline.now(),
            checkpoints: Vec::new(),
            keeps_checkpoints: true,
            awaits_screenshots: false,
            saved_timeline: None,
            allows_changes: false,
        }
    }

    fn start(mut self, timeline: &mut SimTimeline) -> SimLesson {
        if self.progress.show_text_until_stop(timeline) {
            self.play_until_stop(timeline);
        }
        self
    }

    fn save_checkpoint(&mut self, timeline: &SimTimeline) {
        if self.keeps_checkpoints {
            self.checkpoints.push(LessonRewindPoint {
                cluster: timeline.savepoint(),
                progress: self.progress.clone(),
            });
        }
    }

    fn restore_checkpoint(&mut self, timeline: &mut SimTimeline) {
        if let Some(stop) = self.checkpoints.pop() {
            timeline.roll_back_to(stop.cluster);
            self.progress = stop.progress;
            self.pending = None;
        }
    }

    /// Repeats the last step that did something.
    fn replay_last_step(&mut self, timeline: &mut SimTimeline) {
        let Some(last) = self
            .checkpoints
            .iter()
            .rposition(|stop| *stop.progress.state() == LessonState::Waiting)
        else {
            return;
        };

        self.checkpoints.truncate(last + 1);
        self.restore_checkpoint(timeline);
        self.handle_action(&LessonReaderAction::Next, timeline);
    }

    /// Completes the running line at once, for a reader who skips it.
    fn finish_line(&mut self, timeline: &mut SimTimeline) {
        if let Some(LessonWait::Screenshot) = self.pending {
            self.pending = Some(LessonWait::Time(timeline.now()));
            self.advance_to(timeline.now(), timeline);
            return;
        }

        while let Some(end) = self.pending.as_ref().and_then(LessonWait::end) {
            self.advance_to(end, timeline);
        }
    }

    /// The virtual time that passes in a real time at the lesson's pace.
    fn virtual_time_in(&self, real: Duration) -> Duration {
        real * self.progress.pace_permille() / 1_000
    }

    /// Executes the line that was begun. If that takes long enough to be watched, it returns to the
    /// start of the line, and returns the playback.
    fn play_line_at_pace(&mut self, timeline: &mut SimTimeline) -> Option<CommandPlayback> {
        let started_at = timeline.now();
        let interval = self.virtual_time_in(PLAYBACK_INTERVAL);
        let mut progress = self.progress.clone();
        let mut states = VecDeque::from(
            timeline.with_intermediate_states(interval, |timeline| progress.play_line(timeline)),
        );

        let is_watched =
            timeline.now().duration_since(started_at) >= self.virtual_time_in(PLAYBACK_MIN);
        if is_watched && let Some(first) = states.pop_front() {
            states.push_back(std::mem::replace(timeline, first));
            return Some(CommandPlayback { states, progress });
        }

        self.progress = progress;
        None
    }

    /// Executes the next lines and shows the text after them, up to the next stop or until time has
    /// to pass.
    fn play_until_stop(&mut self, timeline: &mut SimTimeline) {
        loop {
            if !self.run_lines(timeline) || !self.progress.show_text_until_stop(timeline) {
                return;
            }
        }
    }

    /// Executes the lines before the next text. False if time has to pass for one, or the cluster
    /// contradicts it.
    fn run_lines(&mut self, timeline: &mut SimTimeline) -> bool {
        while let Some(line) = self.progress.begin_line() {
            self.pending = match &line.action {
                LessonScriptAction::Advance(time) => Some(LessonWait::Time(timeline.now() + *time)),
                LessonScriptAction::Command(command) if !line.must_fail => match &**command {
                    // Only the command itself knows when a wait ends that reads the logs.
                    Command::Wait { predicate, within }
                        if predicate.metric_counted_in_logs().is_none()
                            && predicate
                                .never_holds_reason(|selector| timeline.resolve_brokers(selector))
                                .is_none() =>
                    {
                        Some(LessonWait::Predicate(
                            Box::new(predicate.clone()),
                            timeline.now() + *within,
                        ))
                    }
                    _ => None,
                },
                LessonScriptAction::Screenshot(_) => {
                    self.awaits_screenshots.then_some(LessonWait::Screenshot)
                }
                LessonScriptAction::Command(_)
                | LessonScriptAction::LessonFocus(_)
                | LessonScriptAction::ExpectBroken(_)
                | LessonScriptAction::Pace(_) => None,
            };

            self.line_started_at = timeline.now();
            if self.pending.is_none() {
                self.pending = self
                    .play_line_at_pace(timeline)
                    .map(|playback| LessonWait::Playback(Box::new(playback)));
            }
            if self.pending.is_some() || !self.progress.is_line_running() {
                return false;
            }
        }
        true
    }
}

impl SimLessonDriver for SimLesson {
    fn should_pause(&self) -> bool {
        self.pending.is_none()
    }

    fn page(&self) -> usize {
        self.checkpoints.len() + 1
    }

    fn is_suspended(&self) -> bool {
        self.saved_timeline.is_some()
    }

    fn allows_changes(&self) -> bool {
        self.allows_changes && self.should_pause()
    }

    fn save_state_and_suspend(&mut self, timeline: &SimTimeline) {
        self.saved_timeline.get_or_insert_with(|| Box::new(timeline.clone()));
    }

    /// Handles a key of the reader. If the reader has left the lesson's moment, the cluster first
    /// returns to it.
    fn handle_action(&mut self, action: &LessonReaderAction, timeline: &mut SimTimeline) {
        if *action == LessonReaderAction::TryOut {
            self.allows_changes = !self.allows_changes;
            return;
        }

        if let Some(left) = self.saved_timeline.take() {
            *timeline = *left;
            // A reader who comes back first sees where the lesson was.
            if !matches!(action, LessonReaderAction::Choose(_)) {
                return;
            }
        }

        match action {
            LessonReaderAction::Choose(choice) => self.progress.choose_answer(*choice),
            LessonReaderAction::Next => match self.progress.state() {
                LessonState::Asking => {
                    self.save_checkpoint(timeline);
                    self.progress.reveal_answer();
                }
                LessonState::Waiting => {
                    self.save_checkpoint(timeline);
                    self.progress.mark_all_read();
                    self.play_until_stop(timeline);
                }
                LessonState::Running(_) => self.finish_line(timeline),
                LessonState::Finished | LessonState::Broken(_) => {}
            },
            LessonReaderAction::Back => self.restore_checkpoint(timeline),
            LessonReaderAction::Restart => {
                self.checkpoints.truncate(1);
                self.restore_checkpoint(timeline);
            }
            LessonReaderAction::Replay => self.replay_last_step(timeline),
            LessonReaderAction::TryOut
            | LessonReaderAction::Hint
            | LessonReaderAction::PointAt(_)
            | LessonReaderAction::SkipEvidence
            | LessonReaderAction::Open(_)
            | LessonReaderAction::Leave => {}
        }
    }

    fn speed_permille(&self, now: Instant) -> u32 {
        let so_far_ms = now.duration_since(self.line_started_at).as_millis();
        let speedup = u64::try_from(so_far_ms)
            .unwrap_or(u64::MAX)
            .saturating_sub(SPEEDUP_AFTER_MS)
            .saturating_add(1_000);
        let permille =
            speedup.min(SPEED_MAX_PERMILLE) * u64::from(self.progress.pace_permille()) / 1_000;
        u32::try_from(permille.max(1)).unwrap_or(u32::MAX)
    }

    /// Lets time pass until `due`. Whenever the running line ends before that, the lesson continues
    /// with the next one, up to its next stop.
    fn advance_to(&mut self, due: Instant, timeline: &mut SimTimeline) {
        while let Some(pending) = &mut self.pending {
            let is_over = match pending {
                LessonWait::Screenshot => return,
                LessonWait::Playback(playback) => {
                    let due_count = playback.states.partition_point(|state| state.now() <= due);
                    if let Some(state) = playback.states.drain(..due_count).next_back() {
                        *timeline = state;
                    }
                    if !playback.states.is_empty() {
                        return;
                    }
                    true
                }
                LessonWait::Time(moment) => {
                    let was_broken = timeline.first_violation().is_some();
                    timeline.run_until_violation((*moment).min(due));
                    // A seed's run ends, or breaks a rule, before its time is up.
                    due >= *moment
                        || timeline.phase() == SimPhase::Done
                        || timeline.first_violation().is_some() != was_broken
                }
                LessonWait::Predicate(predicate, until) => {
                    let mut watch = PredicateWatch::new(predicate);
                    let holds = watch.holds(timeline.world())
                        || timeline.run_until((*until).min(due), |world, _| watch.holds(world));
                    // When time is up, the command itself reports what is wrong.
                    holds || due >= *until
                }
            };

            if !is_over {
                // Time passes also while nothing happens.
                timeline.run_to_time(due.max(timeline.now()));
                return;
            }

            match self.pending.take() {
                Some(LessonWait::Time(_)) => self.progress.mark_line_played(timeline),
                Some(LessonWait::Playback(playback)) => self.progress = playback.progress,
                _ => self.progress.play_line(timeline),
            }
            if self.progress.is_line_running() {
                self.play_until_stop(timeline);
            }
        }
    }

    fn view(&self, now: Instant) -> LessonView {
        let stopped_at = self.saved_timeline.as_ref().map_or(now, |left| left.now());
        LessonView {
            can_go_back: !self.checkpoints.is_empty(),
            is_away: self.is_suspended(),
            allows_experiments: self.allows_changes,
            stopped_at_ms: self.should_pause().then(|| stopped_at.as_millis()),
            ..self.progress.view()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LessonHost, LessonPlayer, initial_timeline};
    use kafkarium_lessons::parse_builtin;
    use kafkarium_view::lesson_model::LessonFocus;
    use std::assert_matches;

    fn open(name: &str) -> (SimLesson, SimTimeline) {
        let definition = parse_builtin(name).expect("it ships");
        let mut timeline = SimTimeline::with_observer(initial_sim_run(&definition));
        let lesson = SimLesson::open(Arc::new(definition), &mut timeline);
        (lesson, timeline)
    }

    /// Lets time pass in small pieces until the reader is waited for.
    fn run(lesson: &mut SimLesson, timeline: &mut SimTimeline) {
        let mut due = timeline.now();
        while !lesson.should_pause() {
            due = due.max(timeline.now()) + Duration::from_millis(7);
            lesson.advance_to(due, timeline);
        }
    }

    fn play_to_end(lesson: &mut SimLesson, timeline: &mut SimTimeline) -> usize {
        let mut stops = 0;
        while !matches!(
            lesson.view(timeline.now()).state,
            LessonState::Finished | LessonState::Broken(_)
        ) {
            lesson.handle_action(&LessonReaderAction::Choose(1), timeline);
            lesson.handle_action(&LessonReaderAction::Next, timeline);
            run(lesson, timeline);
            stops += 1;
            assert!(stops < 100, "it never ends");
        }
        stops
    }

    #[test]
    fn an_interactive_lesson_ends_in_the_same_state_as_a_checked_one() {
        let (mut lesson, mut timeline) = open("leader-failover");
        play_to_end(&mut lesson, &mut timeline);
        let view = lesson.view(timeline.now());
        assert_eq!((view.state, view.score, view.scene), (LessonState::Finished, (1, 2), 8));
        let definition = parse_builtin("leader-failover").expect("it ships");
        let mut host = initial_timeline(&definition);
        let mut player = LessonPlayer::new(Arc::new(definition));
        while player.play_next(&mut host).is_some() {}
        assert_eq!(host.elapsed(), Duration::from_millis(timeline.now().as_millis()));
        assert_eq!(host.step_count(), timeline.step_count());
    }

    #[test]
    fn a_lesson_pauses_before_each_step_and_before_revealing_an_answer() {
        let (mut lesson, mut timeline) = open("leader-failover");
        assert_eq!(lesson.view(timeline.now()).state, LessonState::Waiting);
        let before = timeline.now();
        lesson.advance_to(before + Duration::from_secs(5), &mut timeline);
        assert_eq!(timeline.now(), before, "no time passes while it waits");
        lesson.handle_action(&LessonReaderAction::Next, &mut timeline);
        assert_matches!(
            lesson.view(timeline.now()).state,
            LessonState::Running(line) if line.starts_with("wait isr")
        );
        run(&mut lesson, &mut timeline);
        assert_eq!(
            lesson.view(timeline.now()).state,
            LessonState::Waiting,
            "what a step ends with is read first"
        );
        lesson.handle_action(&LessonReaderAction::Next, &mut timeline);
        assert_eq!(lesson.view(timeline.now()).state, LessonState::Asking);
        assert_matches!(
            lesson.view(timeline.now()).focus,
            LessonFocus::Scene(topic, _) if &*topic == "orders"
        );
        lesson.handle_action(&LessonReaderAction::Choose(0), &mut timeline);
        lesson.handle_action(&LessonReaderAction::Next, &mut timeline);
        let view = lesson.view(timeline.now());
        let page = view.pages.last().expect("a page");
        assert_eq!(
            (view.state, view.score, page.is_revealed),
            (LessonState::Waiting, (0, 1), true)
        );
    }

    #[test]
    fn a_command_that_takes_time_is_seen_on_its_way_and_ends_as_a_checked_one() {
        let source = "Restart.\n\n```kafkarium\ntopic create t --assignment 1:2:3\npace 0.1\nrestart 1 2 3\n```\n";
        let definition =
            Arc::new(kafkarium_lessons::parse_lesson("a.md", source).expect("a lesson"));
        let mut timeline = SimTimeline::with_observer(initial_sim_run(&definition));
        let mut lesson = SimLesson::open(Arc::clone(&definition), &mut timeline);
        lesson.handle_action(&LessonReaderAction::Next, &mut timeline);

        let mut due = timeline.now();
        let mut seen_isrs = std::collections::BTreeSet::new();
        while !lesson.should_pause() {
            due = due.max(timeline.now()) + Duration::from_millis(5);
            lesson.advance_to(due, &mut timeline);
            let result = "isr t-0 = none"
                .parse::<ClusterPredicate>()
                .expect("a condition")
                .evaluate_on(timeline.world());
            seen_isrs.insert(result.observed);
        }
        assert!(seen_isrs.len() > 3, "{seen_isrs:?}");

        let mut host = initial_timeline(&definition);
        let mut player = LessonPlayer::new(definition);
        while player.play_next(&mut host).is_some() {}
        assert_eq!(host.world().trace.hash(), timeline.world().trace.hash());
    }

    #[test]
    fn a_forward_only_lesson_keeps_no_stop() {
        let mut sim =
            build_forward_only_sim(Arc::new(parse_builtin("leader-failover").expect("it ships")));
        (0..4).for_each(|_| sim.handle_lesson_action(&LessonReaderAction::Next));
        let view = sim.lesson_view().expect("a lesson");
        assert!(view.progress.0 > 4 && !view.can_go_back, "{:?}", view.progress);
    }

    #[test]
    fn going_back_restores_text_and_cluster_and_replaying_gives_the_same_result() {
        let (mut lesson, mut timeline) = open("leader-failover");
        let first = (lesson.view(timeline.now()), timeline.now());
        let stops = play_to_end(&mut lesson, &mut timeline);
        let end = (lesson.view(timeline.now()), timeline.now(), timeline.world().trace.hash());
        for _ in 0..stops {
            lesson.handle_action(&LessonReaderAction::Back, &mut timeline);
        }
        assert_eq!((lesson.view(timeline.now()), timeline.now()), first);
        lesson.handle_action(&LessonReaderAction::Back, &mut timeline);
        play_to_end(&mut lesson, &mut timeline);
        assert_eq!(
            (lesson.view(timeline.now()), timeline.now(), timeline.world().trace.hash()),
            end
        );
        lesson.handle_action(&LessonReaderAction::Restart, &mut timeline);
        assert_eq!((lesson.view(timeline.now()), timeline.now()), first);
    }
}
