//! A lesson in the console: the text so far, and whether it waits for the reader.
//!
//! Not here: the parts of a lesson (`kafkarium_lessons`), and the player.

use crate::ClusterView;
use crate::lesson_model::{
    Lesson, LessonFocus, LessonSceneElement, LessonScreenshot, LessonScriptAction,
    LessonScriptLine, ShownLessonPart,
};
use std::sync::Arc;

/// A lesson at one moment.
#[derive(Debug, Clone, PartialEq)]
pub struct LessonView {
    pub lesson: Arc<Lesson>,
    /// The index of the current scene in the lesson.
    pub scene: usize,
    /// The pages shown so far, in order. If the last one is a question, it is not answered yet.
    pub pages: Arc<[LessonPage]>,
    /// What it waits for, or whether it runs.
    pub state: LessonState,
    /// How many parts were shown, and how many there are.
    pub progress: (usize, usize),
    /// How many questions were answered at the first try, and how many were asked and answered.
    pub score: (u32, u32),
    /// The part of the console to look at.
    pub focus: LessonFocus,
    /// Whether the reader can go back.
    pub can_go_back: bool,
    /// Whether the reader views another time, or tries something out: the lesson continues later
    /// where it was left.
    pub is_away: bool,
    /// Whether the reader may change the lesson's cluster at a stop.
    pub allows_experiments: bool,
    /// The moment of cluster time at which it waits for its reader; `None` while time passes.
    pub stopped_at_ms: Option<u64>,
    /// The learner's progress, if the lesson is an incident.
    pub incident: Option<IncidentPhase>,
}

/// How far the learner of an incident is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IncidentPhase {
    /// The broker, partition, group or client that shows the cause has to be named.
    Locating,
    /// The cause has to be named.
    Diagnosing,
    /// The cause is named, and the repair has to pass its checks.
    Repairing,
    /// The cause is no secret any more.
    Solved,
    /// The timeline replays the time from the fault to the symptom.
    Replaying,
    Replayed,
}

impl IncidentPhase {
    /// Whether the console hides faults and diagnoses.
    pub fn conceals_cause(self) -> bool {
        self < IncidentPhase::Solved
    }
}

impl ClusterView {
    /// Whether a lesson waits for an answer, which no picture may give away.
    pub fn awaits_prediction(&self) -> bool {
        self.lesson.as_ref().is_some_and(|lesson| lesson.awaits_prediction())
    }
}

impl LessonView {
    /// Whether the reader has to predict what the picture shows next.
    pub fn awaits_prediction(&self) -> bool {
        self.state == LessonState::Asking && self.incident.is_none() && !self.is_away
    }

    /// Whether a question is open, or still to come.
    pub fn has_unanswered_question(&self) -> bool {
        let parts = self.lesson.scenes.iter().skip(self.scene).flat_map(|scene| &scene.parts);
        let questions = parts.filter(|part| matches!(part, LessonSceneElement::Question(_)));
        questions.count() > self.pages.iter().filter(|page| page.is_revealed).count()
    }

    /// Whether the learner acts on the cluster or looks at its past, and so needs the console
    /// around the page.
    pub fn is_hands_on(&self) -> bool {
        self.allows_experiments || self.is_away || self.incident.is_some()
    }

    /// The line of the lesson that runs now.
    pub fn running_line(&self) -> Option<&LessonScriptLine> {
        let LessonState::Running(text) = &self.state else { return None };

        let played = self
            .pages
            .iter()
            .filter(|page| matches!(page.part, ShownLessonPart::Command { .. }))
            .count();
        let blocks =
            self.lesson.scenes.get(self.scene)?.parts.iter().filter_map(|part| match part {
                LessonSceneElement::Commands(block) => Some(block),
                _ => None,
            });
        blocks.flat_map(|block| &block.lines).nth(played).filter(|line| line.text == *text)
    }

    /// The slide that is taken now.
    pub fn running_screenshot(&self) -> Option<&LessonScreenshot> {
        match &self.running_line()?.action {
            LessonScriptAction::Screenshot(screenshot) => Some(screenshot),
            _ => None,
        }
    }

    /// Whether it is an incident whose replay runs or has ended.
    pub fn is_in_replay(&self) -> bool {
        self.incident >= Some(IncidentPhase::Replaying)
    }

    /// Whether it is an incident that is not solved yet.
    pub fn conceals_cause(&self) -> bool {
        self.incident.is_some_and(IncidentPhase::conceals_cause)
    }

    /// Whether it waits for its reader, and the reader has not left it for another time.
    pub fn is_waiting(&self) -> bool {
        !self.is_away
            && !self.conceals_cause()
            && matches!(self.state, LessonState::Waiting | LessonState::Asking)
    }
}

/// A part of the lesson that was shown, with the reader's answer if it is a question.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LessonPage {
    pub part: ShownLessonPart,
    /// Of a question: the reader's choice; `None` before it is answered, and if it was skipped.
    pub chosen: Option<usize>,
    /// Of a question: whether the right answer was shown.
    pub is_revealed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonState {
    /// It waits for the reader to continue.
    Waiting,
    /// It waits for an answer.
    Asking,
    /// The cluster runs until this line is true.
    Running(String),
    Finished,
    /// The cluster differs from what the lesson expects: expected and actual state, in a few lines.
    Broken(String),
}

/// An action of the reader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonReaderAction {
    /// Open the lesson of this name.
    Open(Arc<str>),
    /// Continue with the next step, or answer the question.
    Next,
    /// Go back to the previous stop.
    Back,
    /// Repeat the last step.
    Replay,
    /// Restart the lesson.
    Restart,
    /// Change the lesson's cluster at a stop, or end that.
    TryOut,
    /// Show the next hint of an incident.
    Hint,
    /// Point at a subject of an incident's evidence, by its index.
    PointAt(usize),
    /// Continue with the causes of an incident, without its evidence.
    SkipEvidence,
    /// Leave the lesson.
    Leave,
    /// Choose an answer, by its index.
    Choose(usize),
}
