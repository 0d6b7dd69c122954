//! [`IncidentInput`]: what a learner does in an incident. A link has these inputs, so a reload of
//! the page keeps the progress.
//!
//! Invariant: the same inputs at the same moments lead to the same cluster, answers and hints.

use super::InteractiveSim;
use crate::run::timeline::SimMoment;
use kafkarium_command::Command;
use kafkarium_view::LessonReaderAction;
use std::fmt;
use std::time::Duration;

/// The most inputs that are kept. A link has room for fewer.
const INPUTS_MAX: usize = 2_000;
/// The actions without an index, by their names in a link.
const ACTIONS: [(&str, LessonReaderAction); 4] = [
    ("next", LessonReaderAction::Next),
    ("restart", LessonReaderAction::Restart),
    ("hint", LessonReaderAction::Hint),
    ("skip", LessonReaderAction::SkipEvidence),
];

/// One input of an incident that is not solved yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IncidentInput {
    Action(LessonReaderAction),
    Command(Box<Command>),
    /// A timer in real time has run out, such as that before a check of the repair.
    Timer,
}

impl IncidentInput {
    /// Parses the name of an input that is not a command.
    pub(super) fn from_name(text: &str) -> Option<IncidentInput> {
        let action = match text.split_once(' ') {
            Some(("choose", index)) => LessonReaderAction::Choose(index.parse().ok()?),
            Some(("point", index)) => LessonReaderAction::PointAt(index.parse().ok()?),
            _ if text == "timer" => return Some(IncidentInput::Timer),
            _ => ACTIONS.into_iter().find(|(name, _)| *name == text)?.1,
        };
        Some(IncidentInput::Action(action))
    }

    /// Whether it can change the incident or its cluster.
    fn has_effect(&self) -> bool {
        match self {
            IncidentInput::Action(
                LessonReaderAction::Choose(_) | LessonReaderAction::PointAt(_),
            ) => true,
            IncidentInput::Action(action) => ACTIONS.iter().any(|(_, named)| named == action),
            IncidentInput::Command(command) => {
                !(command.is_query()
                    || command.is_for_sim_viewer()
                    || matches!(**command, Command::Console(_)))
            }
            IncidentInput::Timer => true,
        }
    }
}

impl fmt::Display for IncidentInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            IncidentInput::Action(LessonReaderAction::Choose(index)) => write!(f, "choose {index}"),
            IncidentInput::Action(LessonReaderAction::PointAt(index)) => write!(f, "point {index}"),
            IncidentInput::Action(action) => f.write_str(
                ACTIONS.iter().find(|(_, named)| named == action).map_or("", |(name, _)| name),
            ),
            IncidentInput::Command(command) => write!(f, ":{command}"),
            IncidentInput::Timer => f.write_str("timer"),
        }
    }
}

impl InteractiveSim {
    /// What the learner has done in the open incident, up to its solution.
    pub fn incident_inputs(&self) -> &[(SimMoment, IncidentInput)] {
        &self.incident_inputs
    }

    /// Repeats an input at the present moment.
    pub fn apply_incident_input(&mut self, input: &IncidentInput) {
        match input {
            IncidentInput::Action(action) => self.handle_lesson_action(action),
            // A command that fails has also failed in the original run.
            IncidentInput::Command(command) => _ = self.execute(Command::clone(command)),
            IncidentInput::Timer => self.advance_lesson_timer(Duration::MAX),
        }
    }

    /// Replaces the last input, a `wait` that is ended early, by the one that repeats it.
    pub(super) fn replace_incident_wait(&mut self, shorter: Command) {
        if self.conceals_cause()
            && let Some((_, IncidentInput::Command(last))) = self.incident_inputs.last_mut()
            && matches!(**last, Command::Wait { .. })
        {
            **last = shorter;
        }
    }

    /// Keeps an input that is about to be applied.
    pub(super) fn record_incident_input(&mut self, input: impl FnOnce() -> IncidentInput) {
        if self.conceals_cause() && self.incident_inputs.len() < INPUTS_MAX {
            let input = input();
            if input.has_effect() {
                self.incident_inputs.push((self.timeline.moment(), input));
            }
        }
    }
}
