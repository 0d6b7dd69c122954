//! An incident on any host: starts it, checks a repair, and tests the incident itself.
//!
//! Invariant: on a simulated cluster, checks run on a copy, so they change nothing for the learner.
//!
//! Not here: the learner's progress (`sim_incident`).

use super::host::LessonHost;
use super::play::{LessonMismatch, LessonPlayer};
use kafkarium_command::{Command, ElectCommand};
use kafkarium_view::lesson_model::{Incident, Lesson, LessonCommandBlock, LessonScriptAction};
use std::sync::Arc;
use std::time::Duration;

/// How long the test of an incident lets a simulated cluster run before a repair, as a learner does who looks around.
const INVESTIGATION_TIME: Duration = Duration::from_secs(20);

/// Why a learner must not run a command before the incident is solved; `None`: an operator has such a command.
pub(super) fn refusal_in_incident(command: &Command) -> Option<&'static str> {
    match command {
        Command::Heal | Command::Undo { .. } => {
            Some("an operator has no such command: repair the broker, disk, link or client itself")
        }
        Command::Status { why: true } => Some("in an incident, the cause is yours to find"),
        Command::Rewind { .. } | Command::Branch | Command::Step { .. } => {
            Some("an operator cannot go back in time: g on screen 9 starts the incident again")
        }
        Command::Chaos { .. } | Command::Plant { .. } | Command::Demo | Command::Elect(ElectCommand::Align) => {
            Some("an operator has no such command")
        }
        _ => None,
    }
}

/// A requirement that a repair does not meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnmetRepairRequirement {
    pub requirement: String,
    /// The commands of its check, up to the one that has failed.
    pub commands: String,
    /// What the cluster shows instead.
    pub observed: String,
}

/// Plays the blocks of an incident.
#[derive(Debug, Clone)]
pub struct IncidentPlayer {
    lesson: Arc<Lesson>,
}

impl IncidentPlayer {
    /// `None` if the lesson is no incident.
    pub fn new(lesson: &Arc<Lesson>) -> Option<IncidentPlayer> {
        lesson.incident.is_some().then(|| IncidentPlayer { lesson: Arc::clone(lesson) })
    }

    pub(super) fn lesson(&self) -> &Arc<Lesson> {
        &self.lesson
    }

    pub(super) fn incident(&self) -> &Incident {
        self.lesson.incident.as_ref().expect("`new` has checked it")
    }

    fn play_block(&self, block: &LessonCommandBlock, host: &mut dyn LessonHost) -> Result<(), LessonMismatch> {
        LessonPlayer::new(Arc::clone(&self.lesson)).play_block(block, host)
    }

    /// Builds the cluster, injects the fault, and waits for the symptom. Returns the host's time of the injection.
    ///
    /// # Errors
    /// If the cluster contradicts a line.
    pub fn start(&self, host: &mut dyn LessonHost) -> Result<Duration, LessonMismatch> {
        self.play_block(&self.incident().setup, host)?;
        let injected_at = host.elapsed();
        self.play_block(&self.incident().cause, host).map(|()| injected_at)
    }

    /// The first requirement that the cluster does not meet.
    pub(crate) fn unmet_requirement(&self, host: &mut dyn LessonHost) -> Option<UnmetRepairRequirement> {
        let mut copy = host.fork();
        let host = copy.as_mut().map_or(host, |copy| copy);
        self.incident().checks.iter().find_map(|check| {
            let mismatch = self.play_block(&check.commands, host).err()?;
            let played = check.commands.lines.iter().filter(|line| line.number <= mismatch.line);
            let commands = played.map(|line| line.text.as_str()).collect::<Vec<_>>().join("; ");
            Some(UnmetRepairRequirement { requirement: check.requirement.clone(), commands, observed: mismatch.actual })
        })
    }

    /// Tests the incident: its solution passes. On a simulated cluster, doing nothing and each wrong repair fail too.
    ///
    /// # Errors
    /// The first of these that is not so.
    pub fn verify(&self, host: &mut dyn LessonHost) -> Result<(), LessonMismatch> {
        let incident = self.incident();
        self.start(host)?;
        if host.is_deterministic() {
            host.advance_time(INVESTIGATION_TIME);
        }
        for wrong in [&LessonCommandBlock::default()].into_iter().chain(&incident.wrong_repairs) {
            let Some(mut copy) = host.fork() else { break };
            self.repair(wrong, &mut copy)?;
            if self.unmet_requirement(&mut copy).is_none() {
                let (block, what) =
                    if wrong.lines.is_empty() { (&incident.cause, "doing nothing") } else { (wrong, "this repair") };
                return Err(self.mismatch(block, format!("{what} fails a check"), "every check passes".to_owned()));
            }
        }
        self.repair(&incident.solution, host)?;
        self.unmet_requirement(host)
            .map_or(Ok(()), |unmet| Err(self.mismatch(&incident.solution, unmet.requirement, unmet.observed)))
    }

    /// Plays a repair, which may only have commands that a learner has.
    fn repair(&self, block: &LessonCommandBlock, host: &mut dyn LessonHost) -> Result<(), LessonMismatch> {
        let refusal = block.lines.iter().find_map(|line| match &line.action {
            LessonScriptAction::Command(command) => Some((line, refusal_in_incident(command)?)),
            _ => None,
        });
        match refusal {
            Some((line, reason)) => Err(self.mismatch(block, line.text.clone(), reason.to_owned())),
            None => self.play_block(block, host),
        }
    }

    fn mismatch(&self, block: &LessonCommandBlock, expected: String, actual: String) -> LessonMismatch {
        let line = block.lines.first().map_or(1, |line| line.number);
        LessonMismatch { file: self.lesson.file.clone(), line, expected, actual, seed: Some(self.lesson.seed) }
    }
}
