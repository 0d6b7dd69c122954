//! An incident on a simulated cluster: the learner names the cause, repairs it, and then sees a replay.
//!
//! Invariants: until it is solved, time runs as in any simulated cluster and the cause is concealed. It is solved only
//! if the cause is named and every check passes.
//!
//! Not here: the blocks and checks of an incident (`incident`).

use super::incident::{IncidentPlayer, UnmetRepairRequirement, refusal_in_incident};
use kafkarium_command::Command;
use kafkarium_engine::time::Instant;
use kafkarium_sim::interactive::SimLessonDriver;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_view::lesson_model::{LessonFocus, LessonScriptAction, LessonTextSpan, Paragraph, ShownLessonPart};
use kafkarium_view::{IncidentPhase, LessonPage, LessonReaderAction, LessonState, LessonView};
use std::sync::Arc;
use std::time::Duration;

/// The replay begins this long before the fault.
const REPLAY_LEAD: Duration = Duration::from_secs(1);
/// The longest real time that the replay takes, in milliseconds.
const REPLAY_MAX_MS: u128 = 8_000;
/// A check blocks the console for up to seconds. It starts after this real time, so that a frame announces it.
const CHECK_DELAY: Duration = Duration::from_millis(250);
/// For this real time after a check, `↵` does nothing: it was pressed during the check.
const KEY_DELAY: Duration = Duration::from_millis(700);

/// The real time around a check of the repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RepairCheckTimer {
    Idle,
    /// The check starts after this time.
    Before(Duration),
    /// `↵` works again after this time.
    After(Duration),
}

/// A learner's progress in an incident on a simulated cluster.
pub(super) struct SimIncidentSession {
    player: IncidentPlayer,
    phase: IncidentPhase,
    /// The cluster as the learner got it.
    start: Box<SimTimeline>,
    replay_from: Instant,
    /// Why the incident could not start.
    failure: Option<String>,
    chosen: Option<usize>,
    wrong_answers: u32,
    /// How many hints of this phase are shown.
    hints_shown: usize,
    check_timer: RepairCheckTimer,
    /// The response to the learner's last answer, check or restart.
    feedback: Option<Paragraph>,
    /// Whether the learner controls the clock of the solved incident.
    is_exploring: bool,
}

impl SimIncidentSession {
    /// Runs the incident until its symptom shows.
    pub(super) fn open(player: IncidentPlayer, timeline: &mut SimTimeline) -> SimIncidentSession {
        let started = player.start(timeline);
        SimIncidentSession {
            player,
            phase: IncidentPhase::Diagnosing,
            start: Box::new(timeline.clone()),
            replay_from: Instant::ZERO + started.as_ref().map_or(Duration::ZERO, |at| at.saturating_sub(REPLAY_LEAD)),
            failure: started.err().map(|mismatch| mismatch.to_string()),
            chosen: None,
            wrong_answers: 0,
            hints_shown: 0,
            check_timer: RepairCheckTimer::Idle,
            feedback: None,
            is_exploring: false,
        }
    }

    /// The hints of the present phase.
    fn hints(&self) -> &[Paragraph] {
        let incident = self.player.incident();
        if self.phase == IncidentPhase::Diagnosing { &incident.hints } else { &incident.repair_hints }
    }

    fn check_answer(&mut self) {
        let choice = self.chosen.and_then(|chosen| self.player.incident().question.choices.get(chosen));
        self.feedback = match choice {
            None => Some(Paragraph::labelled("Choose a cause first:", "press its letter.")),
            Some(choice) if choice.is_right => {
                (self.phase, self.hints_shown) = (IncidentPhase::Repairing, 0);
                None
            }
            Some(choice) => {
                self.wrong_answers += 1;
                Some(Paragraph::labelled("That is not the cause.", &choice.explanation))
            }
        };
    }

    fn check_repair(&mut self, timeline: &mut SimTimeline) {
        match self.player.unmet_requirement(timeline) {
            None => self.phase = IncidentPhase::Solved,
            Some(unmet) => {
                let UnmetRepairRequirement { requirement, commands, observed } = unmet;
                let text = format!(
                    "This has to hold: {requirement} On a copy of the cluster, the check ran “{commands}”: {observed}."
                );
                self.feedback = Some(Paragraph::labelled("Not repaired yet.", &text));
            }
        }
    }

    fn start_replay(&mut self, timeline: &mut SimTimeline) {
        timeline.clone_from(&self.start);
        timeline.go_to_time(self.replay_from);
        (self.phase, self.is_exploring) = (IncidentPhase::Replaying, false);
    }

    /// The symptom, the cause once it is named, hints, feedback, and the open question.
    fn investigation_parts(&self) -> Vec<ShownLessonPart> {
        let incident = self.player.incident();
        let mut texts: Vec<Paragraph> = self.player.lesson().scenes[0].paragraphs().cloned().collect();
        let right = incident.question.choices.iter().find(|choice| choice.is_right);
        if let Some(right) = right.filter(|_| self.phase == IncidentPhase::Repairing) {
            texts.push(Paragraph::labelled(format!("Right: {}.", right.text), &right.explanation));
            texts.push(Paragraph::labelled(
                "Now repair it",
                "with commands, which begin with : in the console. Then check the repair.",
            ));
        } else if self.hints_shown == 0 && self.feedback.is_none() {
            texts.push(Paragraph::labelled(
                "Investigate first:",
                "the cluster runs, and takes commands such as status and broker metrics.",
            ));
        }
        for (number, hint) in (1..).zip(&self.hints()[..self.hints_shown]) {
            let label = LessonTextSpan::Strong(format!("Hint {number} of {}:", self.hints().len()));
            texts.push(Paragraph { spans: [label].into_iter().chain(hint.spans.clone()).collect(), ..hint.clone() });
        }
        let question =
            (self.phase == IncidentPhase::Diagnosing).then(|| ShownLessonPart::Question(incident.question.clone()));
        texts.into_iter().chain(self.feedback.clone()).map(ShownLessonPart::Text).chain(question).collect()
    }

    /// The part of the console that the incident's `cause` names for the replay.
    fn replay_focus(&self) -> Option<LessonFocus> {
        self.player.incident().cause.lines.iter().find_map(|line| match &line.action {
            LessonScriptAction::LessonFocus(focus) => Some(focus.clone()),
            _ => None,
        })
    }
}

impl SimLessonDriver for SimIncidentSession {
    fn should_pause(&self) -> bool {
        matches!(self.phase, IncidentPhase::Solved | IncidentPhase::Replayed)
    }

    fn is_suspended(&self) -> bool {
        self.phase.conceals_cause() || self.is_exploring
    }

    fn allows_changes(&self) -> bool {
        self.phase != IncidentPhase::Replaying
    }

    fn conceals_cause(&self) -> bool {
        self.phase.conceals_cause()
    }

    fn refusal(&self, command: &Command) -> Option<&'static str> {
        refusal_in_incident(command).filter(|_| self.phase.conceals_cause())
    }

    fn save_state_and_suspend(&mut self, _timeline: &SimTimeline) {
        self.is_exploring = !self.phase.conceals_cause();
        if self.phase == IncidentPhase::Replaying {
            self.phase = IncidentPhase::Replayed;
        }
    }

    fn handle_action(&mut self, action: &LessonReaderAction, timeline: &mut SimTimeline) {
        use IncidentPhase::{Diagnosing, Repairing, Replayed, Replaying, Solved};
        use LessonReaderAction::{Choose, Hint, Next, Replay, Restart};
        match (action, self.phase) {
            _ if self.failure.is_some() => {}
            (Choose(choice), Diagnosing) if *choice < self.player.incident().question.choices.len() => {
                self.chosen = Some(*choice)
            }
            (Hint, Diagnosing | Repairing) => {
                (self.hints_shown, self.feedback) = (self.hints().len().min(self.hints_shown + 1), None);
            }
            (Restart, Diagnosing | Repairing) => {
                timeline.clone_from(&self.start);
                self.feedback =
                    Some(Paragraph::labelled("The incident starts again.", "Your commands are taken back."));
            }
            (Next, Diagnosing) => self.check_answer(),
            (Next, _) if matches!(self.check_timer, RepairCheckTimer::After(_)) => {}
            (Next, Repairing) if self.check_timer == RepairCheckTimer::Idle => {
                self.check_timer = RepairCheckTimer::Before(CHECK_DELAY);
                self.feedback = Some(Paragraph::labelled(
                    "Checking the repair",
                    "on a copy of the cluster. This can take some seconds.",
                ));
            }
            (Next, Solved) | (Replay, Solved | Replaying | Replayed) => self.start_replay(timeline),
            (Next, Replaying) => self.advance_to(self.start.now(), timeline),
            _ => {}
        }
    }

    fn on_real_time(&mut self, real: Duration, timeline: &mut SimTimeline) -> bool {
        self.check_timer = match self.check_timer {
            RepairCheckTimer::Before(left) if left > real => RepairCheckTimer::Before(left.saturating_sub(real)),
            RepairCheckTimer::Before(_) => {
                self.check_repair(timeline);
                self.check_timer = RepairCheckTimer::After(KEY_DELAY);
                return true;
            }
            RepairCheckTimer::After(left) if left > real => RepairCheckTimer::After(left.saturating_sub(real)),
            RepairCheckTimer::After(_) | RepairCheckTimer::Idle => RepairCheckTimer::Idle,
        };
        false
    }

    fn has_timer(&self) -> bool {
        self.check_timer != RepairCheckTimer::Idle
    }

    fn speed_permille(&self, _now: Instant) -> u32 {
        let replay_ms = self.start.now().duration_since(self.replay_from).as_millis();
        u32::try_from(replay_ms.max(REPLAY_MAX_MS) * 1_000 / REPLAY_MAX_MS).unwrap_or(u32::MAX)
    }

    fn advance_to(&mut self, due: Instant, timeline: &mut SimTimeline) {
        if self.phase == IncidentPhase::Replaying {
            timeline.run_to_time(due.min(self.start.now()));
            if due >= self.start.now() {
                self.phase = IncidentPhase::Replayed;
            }
        }
    }

    fn view(&self, now: Instant) -> LessonView {
        let (lesson, is_concealed) = (self.player.lesson(), self.phase.conceals_cause());
        let explanation =
            || lesson.scenes[1..].iter().flat_map(|scene| scene.paragraphs().cloned().map(ShownLessonPart::Text));
        let parts = match self.phase {
            IncidentPhase::Diagnosing | IncidentPhase::Repairing => self.investigation_parts(),
            IncidentPhase::Solved => explanation().collect(),
            // The console shows `w` instead, and at the end the sentence to remember.
            IncidentPhase::Replaying => Vec::new(),
            IncidentPhase::Replayed => explanation().last().into_iter().collect(),
        };
        let state = match (&self.failure, self.phase) {
            (Some(reason), _) => LessonState::Broken(reason.clone()),
            (None, IncidentPhase::Diagnosing) => LessonState::Asking,
            (None, IncidentPhase::Repairing | IncidentPhase::Solved) => LessonState::Waiting,
            (None, IncidentPhase::Replaying) => LessonState::Running("replay".to_owned()),
            (None, IncidentPhase::Replayed) => LessonState::Finished,
        };
        LessonView {
            lesson: Arc::clone(lesson),
            scene: usize::from(!is_concealed),
            pages: parts.into_iter().map(|part| LessonPage { part, chosen: self.chosen, is_revealed: false }).collect(),
            state,
            progress: (self.phase as usize, IncidentPhase::Replayed as usize),
            score: if is_concealed { (0, 0) } else { (u32::from(self.wrong_answers == 0), 1) },
            focus: self.replay_focus().filter(|_| !is_concealed).unwrap_or(LessonFocus::Cluster),
            can_go_back: false,
            is_away: false,
            allows_experiments: true,
            stopped_at_ms: (self.should_pause() && !self.is_exploring).then(|| now.as_millis()),
            incident: Some(self.phase),
        }
    }
}
