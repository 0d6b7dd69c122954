//! An incident on a simulated cluster: the learner names the cause, repairs it, and then sees a
//! replay.
//!
//! Invariants: until it is solved, time runs as in any simulated cluster and the cause is
//! concealed. It is solved only if the cause is named and every check passes.
//!
//! Not here: the blocks and checks of an incident (`incident`), and its questions and pages
//! (`incident_progress`).

use super::incident::{IncidentBaseline, IncidentPlayer, refusal_in_incident};
use super::incident_progress::{IncidentProgress, IncidentRole};
use kafkarium_base::time::Instant;
use kafkarium_command::Command;
use kafkarium_sim::interactive::SimLessonDriver;
use kafkarium_sim::run::SimPhase;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sim::world::{SimProcessState, World};
use kafkarium_view::{IncidentPhase, LessonReaderAction, LessonState, LessonView};
use std::time::Duration;

/// The replay begins this long before the fault.
const REPLAY_LEAD: Duration = Duration::from_secs(1);
/// The longest real time that the replay takes, in milliseconds.
const REPLAY_MAX_MS: u128 = 8_000;
/// A check blocks the console for up to seconds. It starts after this real time, so that a frame
/// announces it.
const CHECK_DELAY: Duration = Duration::from_millis(250);
/// For this real time after a check, `↵` does nothing: it was pressed during the check.
const KEY_DELAY: Duration = Duration::from_millis(700);

/// How long a solved incident runs on at most, for its replicas to catch up.
const CATCH_UP_MAX: Duration = Duration::from_mins(1);
/// The virtual time between two looks at them. The observer knows of a change after this time.
const CATCH_UP_STEP: Duration = Duration::from_secs(1);

/// The real time around a check of the repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RepairCheckTimer {
    Idle,
    /// The check starts after this time.
    Before(Duration),
    /// `↵` works again after this time.
    After(Duration),
}

/// An incident on a simulated cluster.
pub(super) struct SimIncidentSession {
    progress: IncidentProgress,
    /// The cluster as the learner got it.
    start: Box<SimTimeline>,
    baseline: IncidentBaseline,
    /// Why the incident could not start.
    failure: Option<String>,
    check_timer: RepairCheckTimer,
    /// Whether the learner controls the clock of the solved incident.
    is_exploring: bool,
}

impl SimIncidentSession {
    /// Runs the incident until its symptom shows.
    pub(super) fn open(player: IncidentPlayer, timeline: &mut SimTimeline) -> SimIncidentSession {
        let started = player.start(timeline);
        SimIncidentSession {
            progress: IncidentProgress::new(player, IncidentRole::Learner),
            start: Box::new(timeline.clone()),
            failure: started.as_ref().err().map(ToString::to_string),
            baseline: started.unwrap_or_default(),
            check_timer: RepairCheckTimer::Idle,
            is_exploring: false,
        }
    }

    fn replay_from(&self) -> Instant {
        Instant::ZERO + self.baseline.injected_at.saturating_sub(REPLAY_LEAD)
    }

    fn start_replay(&mut self, timeline: &mut SimTimeline) {
        timeline.clone_from(&self.start);
        timeline.go_to_time(self.replay_from());
        self.progress.phase = IncidentPhase::Replaying;
        self.is_exploring = false;
    }
}

/// Runs the cluster until the replicas of all running brokers are in sync. The check has waited for
/// that only on its copy, and the clock of a solved incident stands still.
fn let_replicas_catch_up(timeline: &mut SimTimeline) {
    let end = timeline.now() + CATCH_UP_MAX;
    loop {
        let is_last = is_in_sync(timeline.world()) || timeline.now() >= end;
        timeline.run_to_time(timeline.now() + CATCH_UP_STEP);
        if is_last || timeline.phase() == SimPhase::Done {
            return;
        }
    }
}

fn is_in_sync(world: &World) -> bool {
    let is_running = |id| world.nodes.get(id).is_some_and(|node| node.power == SimProcessState::On);
    let mut partitions = world.newest_image().into_iter().flat_map(|image| image.partitions());
    partitions.all(|(_, _, state)| {
        state.replicas.iter().all(|id| state.isr.contains(id) || !is_running(id))
    })
}

impl SimLessonDriver for SimIncidentSession {
    fn should_pause(&self) -> bool {
        matches!(self.progress.phase, IncidentPhase::Solved | IncidentPhase::Replayed)
    }

    fn is_suspended(&self) -> bool {
        self.progress.phase.conceals_cause() || self.is_exploring
    }

    fn allows_changes(&self) -> bool {
        self.progress.phase != IncidentPhase::Replaying
    }

    fn conceals_cause(&self) -> bool {
        self.progress.phase.conceals_cause()
    }

    fn refusal(&self, command: &Command) -> Option<&'static str> {
        if self.conceals_cause() { refusal_in_incident(command) } else { None }
    }

    fn save_state_and_suspend(&mut self, _timeline: &SimTimeline) {
        self.is_exploring = !self.progress.phase.conceals_cause();
        if self.progress.phase == IncidentPhase::Replaying {
            self.progress.phase = IncidentPhase::Replayed;
        }
    }

    fn handle_action(&mut self, action: &LessonReaderAction, timeline: &mut SimTimeline) {
        use IncidentPhase::{Diagnosing, Locating, Repairing, Replayed, Replaying, Solved};
        use LessonReaderAction::{Next, Replay, Restart};

        match (action, self.progress.phase) {
            _ if self.failure.is_some() => {}
            (Restart, Locating | Diagnosing | Repairing) => {
                self.progress.restart(self.progress.player.record_harm(&self.baseline, timeline));
                timeline.clone_from(&self.start);
            }
            (Next, _) if self.check_timer != RepairCheckTimer::Idle => {}
            (Next, Repairing) => {
                self.check_timer = RepairCheckTimer::Before(CHECK_DELAY);
                self.progress.begin_check();
            }
            (Next, Solved) | (Replay, Solved | Replaying | Replayed) => self.start_replay(timeline),
            (Next, Replaying) => self.advance_to(self.start.now(), timeline),
            _ => self.progress.handle_action(action),
        }
    }

    fn on_real_time(&mut self, real: Duration, timeline: &mut SimTimeline) -> bool {
        self.check_timer = match self.check_timer {
            RepairCheckTimer::Before(left) if left > real => {
                RepairCheckTimer::Before(left.saturating_sub(real))
            }
            RepairCheckTimer::Before(_) => {
                self.progress
                    .end_check(self.progress.player.check_repair(&self.baseline, timeline));
                if self.progress.phase == IncidentPhase::Solved {
                    let_replicas_catch_up(timeline);
                }
                self.check_timer = RepairCheckTimer::After(KEY_DELAY);
                return true;
            }
            RepairCheckTimer::After(left) if left > real => {
                RepairCheckTimer::After(left.saturating_sub(real))
            }
            RepairCheckTimer::After(_) | RepairCheckTimer::Idle => RepairCheckTimer::Idle,
        };
        false
    }

    fn timer(&self) -> Option<Duration> {
        match self.check_timer {
            RepairCheckTimer::Before(left) | RepairCheckTimer::After(left) => Some(left),
            RepairCheckTimer::Idle => None,
        }
    }

    fn speed_permille(&self, _now: Instant) -> u32 {
        let replay_ms = self.start.now().duration_since(self.replay_from()).as_millis();
        u32::try_from(replay_ms.max(REPLAY_MAX_MS) * 1_000 / REPLAY_MAX_MS).unwrap_or(u32::MAX)
    }

    fn advance_to(&mut self, due: Instant, timeline: &mut SimTimeline) {
        if self.progress.phase == IncidentPhase::Replaying {
            timeline.run_to_time(due.min(self.start.now()));
            if due >= self.start.now() {
                self.progress.phase = IncidentPhase::Replayed;
            }
        }
    }

    fn view(&self, now: Instant) -> LessonView {
        let view = self.progress.view();
        LessonView {
            state: self.failure.clone().map_or(view.state, LessonState::Broken),
            stopped_at_ms: (self.should_pause() && !self.is_exploring).then(|| now.as_millis()),
            ..view
        }
    }
}
