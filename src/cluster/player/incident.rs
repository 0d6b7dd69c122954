//! An incident on any host: starts it, checks a repair, and tests the incident itself.
//!
//! Invariant: on a simulated cluster, checks run on a copy, so they change nothing for the learner.
//! On real brokers their faults and clients are ended afterwards.
//!
//! Not here: the standard checks (`harm`), and the learner's progress (`incident_progress`).

use super::harm::{self, RecordHarm};
use super::host::LessonHost;
use super::play::{LessonMismatch, LessonPlayer};
use super::shortcuts::{Shortcut, shortcuts};
use kafkarium_command::{
    Command, DiskFaultCommand, ElectCommand, ProduceOrStopCommand, StatusOptions, parse_line,
};
use kafkarium_view::FaultId;
use kafkarium_view::incident_model::StandardCheck;
use kafkarium_view::lesson_model::LessonScriptLine;
use kafkarium_view::lesson_model::{
    Incident, IncidentRepairRequirement, Lesson, LessonCommandBlock, LessonScriptAction,
};
use kafkarium_workload::inventory::ClusterInventory;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long the test of an incident lets a simulated cluster run before a repair, as a learner does
/// who looks around.
const INVESTIGATION_TIME: Duration = Duration::from_secs(20);
/// How long it runs after the solution, and after each line of a shortcut.
const REACTION_TIME: Duration = Duration::from_secs(2);

/// Why a learner must not run a command before the incident is solved; `None`: an operator has such
/// a command.
pub(super) fn refusal_in_incident(command: &Command) -> Option<&'static str> {
    match command {
        Command::Heal | Command::Undo { .. } => {
            Some("an operator has no such command: repair the broker, disk, link or client itself")
        }
        Command::Status(StatusOptions { why: true, .. }) => {
            Some("in an incident, the cause is yours to find")
        }
        Command::Rewind { .. } | Command::Branch | Command::Step { .. } => {
            Some("an operator cannot go back in time, but you can start the incident again")
        }
        // It would replace a slow disk of the incident with one that is just fast enough.
        Command::Disk(DiskFaultCommand::Slow { .. }) => {
            Some("an operator has no such command: a disk can only be replaced")
        }
        Command::Chaos { .. }
        | Command::Plant { .. }
        | Command::Demo
        | Command::Elect(ElectCommand::Align) => Some("an operator has no such command"),
        _ => None,
    }
}

/// A command of a check as its learner reads it, without the time that the check allows for it.
fn command_for_learner(line: &LessonScriptLine) -> Option<String> {
    if let LessonScriptAction::Command(command) = &line.action
        && let Command::Produce(ProduceOrStopCommand::Records(mut produce)) = (**command).clone()
        && produce.within.is_some()
    {
        produce.within = None;
        return Some(Command::Produce(ProduceOrStopCommand::Records(produce)).to_string());
    }
    line.typed_command().map(str::to_owned)
}

/// What the cluster does if a line with a condition fails, in a clause; `None` for other lines.
fn describe_failed_condition(line: &LessonScriptLine) -> Option<String> {
    let LessonScriptAction::Command(command) = &line.action else { return None };
    let (opening, predicate) = match (&**command, line.must_fail) {
        (Command::Expect { predicate } | Command::Wait { predicate, .. }, false) => {
            ("it is not true that", predicate)
        }
        (Command::Expect { predicate }, true) => ("it is true that", predicate),
        (Command::Wait { predicate, .. }, true) => ("it happens that", predicate),
        _ => return None,
    };
    Some(format!("{opening} {}", predicate.to_sentence()))
}

/// Executes the lines of a shortcut, each with time for the cluster to react. Returns false at the
/// first one that the cluster refuses.
fn take_shortcut(lines: &[String], host: &mut dyn LessonHost) -> bool {
    for line in lines {
        let is_done = match parse_line(line) {
            Ok(command) => host.execute(command).is_success(),
            Err(_) => false,
        };
        host.advance_time(REACTION_TIME);
        if !is_done {
            return false;
        }
    }
    true
}

/// A requirement that a repair does not meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnmetRepairRequirement {
    pub requirement: String,
    /// What the business notices; may be empty.
    pub consequence: String,
    /// What the cluster shows instead, in a clause.
    pub observed: String,
    /// No further command can meet it.
    pub is_final: bool,
}

impl UnmetRepairRequirement {
    fn of_block(
        check: &IncidentRepairRequirement,
        observed: String,
        is_final: bool,
    ) -> UnmetRepairRequirement {
        let requirement = check.requirement.clone();
        let consequence = check.consequence.clone();
        UnmetRepairRequirement { requirement, consequence, observed, is_final }
    }

    fn of_standard_check(check: StandardCheck, observed: String) -> UnmetRepairRequirement {
        UnmetRepairRequirement {
            requirement: check.requirement().to_owned(),
            consequence: harm::consequence(check).to_owned(),
            observed,
            is_final: matches!(check, StandardCheck::Records | StandardCheck::Retention),
        }
    }
}

/// The cluster as the learner has got it.
#[derive(Debug, Clone, Default)]
pub struct IncidentBaseline {
    /// The host's time before the first fault.
    pub(super) injected_at: Duration,
    inventory: ClusterInventory,
    /// The faults of each constraint.
    constraint_faults: Vec<BTreeSet<FaultId>>,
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

    fn play_block(
        &self,
        block: &LessonCommandBlock,
        host: &mut dyn LessonHost,
    ) -> Result<(), LessonMismatch> {
        LessonPlayer::new(Arc::clone(&self.lesson)).play_block(block, host)
    }

    /// Builds the cluster, injects the faults, and waits for the symptom.
    ///
    /// # Errors
    /// If the cluster contradicts a line.
    pub fn start(&self, host: &mut dyn LessonHost) -> Result<IncidentBaseline, LessonMismatch> {
        // Begins to note the offsets of records.
        host.inventory();
        self.play_block(&self.incident().setup, host)?;
        let injected_at = host.elapsed();

        // A repair has to leave the faults of a constraint, so their ids are noted.
        let mut constraint_faults = Vec::new();
        for constraint in &self.incident().constraints {
            let before = host.inventory().faults;
            self.play_block(&constraint.commands, host)?;
            constraint_faults.push(&host.inventory().faults - &before);
        }

        self.play_block(&self.incident().cause, host)?;
        Ok(IncidentBaseline { injected_at, inventory: host.inventory(), constraint_faults })
    }

    /// The harm to records so far.
    pub(super) fn record_harm(
        &self,
        baseline: &IncidentBaseline,
        host: &mut dyn LessonHost,
    ) -> RecordHarm {
        RecordHarm::between(
            &baseline.inventory,
            &host.inventory(),
            &self.incident().standard_checks,
        )
    }

    /// Checks a repair.
    ///
    /// # Errors
    /// The first requirement that the cluster does not meet.
    pub fn check_repair(
        &self,
        baseline: &IncidentBaseline,
        host: &mut dyn LessonHost,
    ) -> Result<(), UnmetRepairRequirement> {
        let mut undo = Vec::new();
        if let Some(mut copy) = host.fork(self.lesson()) {
            return self.run_checks(baseline, &mut copy, &mut undo);
        }

        let result = self.run_checks(baseline, host, &mut undo);
        for command in undo.into_iter().rev() {
            // The command fails if the check has ended that fault or client itself.
            host.execute(command);
        }
        result
    }

    /// Runs the checks in their order, up to the first that fails: the constraints, the harm so
    /// far, the symptom, the throughput, and the incident's own. `undo` gets the commands that end
    /// the faults and clients of those checks.
    fn run_checks(
        &self,
        baseline: &IncidentBaseline,
        host: &mut dyn LessonHost,
        undo: &mut Vec<Command>,
    ) -> Result<(), UnmetRepairRequirement> {
        let incident = self.incident();
        let before = &baseline.inventory;
        let now = host.inventory();

        let mut constraints = incident.constraints.iter().zip(&baseline.constraint_faults);
        if let Some((ended, _)) = constraints.find(|(_, lasting)| !lasting.is_subset(&now.faults)) {
            return Err(UnmetRepairRequirement::of_block(
                ended,
                "a command has ended that".to_owned(),
                true,
            ));
        }

        let standard = |check, observed: Option<String>| match observed {
            Some(observed) if incident.standard_checks.contains(&check) => {
                Err(UnmetRepairRequirement::of_standard_check(check, observed))
            }
            _ => Ok(()),
        };
        let check_inventory = |now: &ClusterInventory| {
            let harm = RecordHarm::between(before, now, &incident.standard_checks);
            harm.findings().try_for_each(|(check, found)| standard(check, Some(found)))?;
            standard(StandardCheck::Applications, harm::missing_applications(before, now))?;
            standard(StandardCheck::Replicas, harm::missing_replicas(before, now))
        };

        check_inventory(&now)?;
        incident.symptom.iter().try_for_each(|symptom| self.run_check(symptom, host, undo))?;
        if incident.standard_checks.contains(&StandardCheck::Applications) {
            standard(StandardCheck::Applications, harm::missing_throughput(before, host))?;
        }

        // A loss shows only when the partition can be read again, and a move takes its time.
        check_inventory(&host.inventory())?;
        incident.checks.iter().try_for_each(|check| self.run_check(check, host, undo))?;

        // Last, because a check of the incident explains such a setting better.
        standard(StandardCheck::Settings, harm::weakened_setting(before, &now, incident))
    }

    /// Runs a block, and adds the commands that undo its lines to `undo`.
    fn run_check(
        &self,
        check: &IncidentRepairRequirement,
        host: &mut dyn LessonHost,
        undo: &mut Vec<Command>,
    ) -> Result<(), UnmetRepairRequirement> {
        let mismatch = self.play_block(&check.commands, host).err();

        let last_line = mismatch.as_ref().map_or(usize::MAX, |mismatch| mismatch.line);
        let played = || check.commands.lines.iter().filter(|line| line.number <= last_line);
        undo.extend(played().filter_map(|line| match &line.action {
            LessonScriptAction::Command(command) => command.undo_command(),
            _ => None,
        }));
        let Some(mismatch) = mismatch else { return Ok(()) };

        // A learner reads a condition in words, after the commands that led to it.
        let finding = played().next_back().and_then(describe_failed_condition);
        let commands = Vec::from_iter(played().filter_map(command_for_learner)).join("; ");
        let observed = match (finding, commands.is_empty()) {
            (Some(finding), true) => finding,
            (Some(finding), false) => format!("after “{commands}”, {finding}"),
            (None, true) => mismatch.actual,
            (None, false) => format!("“{commands}” gives: {}", mismatch.actual),
        };
        Err(UnmetRepairRequirement::of_block(check, observed, false))
    }

    /// Tests the incident: its symptom shows, and its solution passes. On a simulated cluster the
    /// other solutions pass too, and doing nothing, each wrong repair and each destructive shortcut
    /// fail. Returns the names of those shortcuts.
    ///
    /// # Errors
    /// The first of these that is not so.
    pub fn verify(&self, host: &mut dyn LessonHost) -> Result<Vec<&'static str>, LessonMismatch> {
        let incident = self.incident();
        let baseline = self.start(host)?;
        if host.is_deterministic() {
            host.advance_time(INVESTIGATION_TIME);
        }

        if host.is_deterministic() || incident.symptom.is_some() {
            self.verify_symptom(&baseline, host)?;
        }

        for wrong in &incident.wrong_repairs {
            let Some(mut copy) = host.fork(self.lesson()) else { break };
            self.repair(wrong, &mut copy)?;
            if self.check_repair(&baseline, &mut copy).is_ok() {
                return Err(self.mismatch(
                    wrong,
                    "this repair fails a check".to_owned(),
                    "every check passes".to_owned(),
                ));
            }
        }

        let passes = |solution, host: &mut dyn LessonHost| {
            self.repair(solution, host)?;
            self.check_repair(&baseline, host)
                .map_err(|unmet| self.mismatch(solution, unmet.requirement, unmet.observed))
        };
        for other in &incident.other_solutions {
            if let Some(mut copy) = host.fork(self.lesson()) {
                passes(other, &mut copy)?;
            }
        }
        passes(&incident.solution, host)?;

        self.try_shortcuts(&baseline, host)
    }

    /// Tests that a check fails without a repair: that of the symptom, if the incident has one.
    fn verify_symptom(
        &self,
        baseline: &IncidentBaseline,
        host: &mut dyn LessonHost,
    ) -> Result<(), LessonMismatch> {
        let incident = self.incident();
        let actual = match (self.check_repair(baseline, host), &incident.symptom) {
            (Ok(()), _) => "every check passes".to_owned(),
            (Err(unmet), Some(symptom)) if unmet.requirement != symptom.requirement => {
                format!("another one fails: {}", unmet.requirement)
            }
            (Err(_), _) => return Ok(()),
        };
        Err(self.mismatch(&incident.cause, "doing nothing leaves the symptom".to_owned(), actual))
    }

    /// Takes each shortcut on a copy of the repaired cluster, where only a check for harm can
    /// refuse it.
    fn try_shortcuts(
        &self,
        baseline: &IncidentBaseline,
        host: &mut dyn LessonHost,
    ) -> Result<Vec<&'static str>, LessonMismatch> {
        let incident = self.incident();
        let mut refused = Vec::new();
        let Some(mut repaired) = host.fork(self.lesson()) else { return Ok(refused) };
        repaired.advance_time(REACTION_TIME);

        for Shortcut { name, check, lines } in shortcuts(&repaired.inventory()) {
            let mut copy = repaired.clone_with_observer();
            if !incident.standard_checks.contains(&check) || !take_shortcut(&lines, &mut copy) {
                continue;
            }

            // The incident itself, or one of its solutions, may have such a setting.
            if check == StandardCheck::Settings
                && harm::weakened_setting(&baseline.inventory, &copy.inventory(), incident)
                    .is_none()
            {
                continue;
            }

            if self.run_checks(baseline, &mut copy, &mut Vec::new()).is_ok() {
                let expected = format!("the shortcut “{name}” fails a check: {}", lines.join("; "));
                return Err(self.mismatch(
                    &incident.solution,
                    expected,
                    "every check passes".to_owned(),
                ));
            }
            refused.push(name);
        }
        Ok(refused)
    }

    /// Plays a repair, which may only have commands that a learner has.
    fn repair(
        &self,
        block: &LessonCommandBlock,
        host: &mut dyn LessonHost,
    ) -> Result<(), LessonMismatch> {
        let refusal = block.lines.iter().find_map(|line| match &line.action {
            LessonScriptAction::Command(command) => Some((line, refusal_in_incident(command)?)),
            _ => None,
        });
        match refusal {
            Some((line, reason)) => Err(self.mismatch(block, line.text.clone(), reason.to_owned())),
            None => self.play_block(block, host),
        }
    }

    fn mismatch(
        &self,
        block: &LessonCommandBlock,
        expected: String,
        actual: String,
    ) -> LessonMismatch {
        let line = block.lines.first().map_or(1, |line| line.number);
        LessonMismatch {
            file: self.lesson.file.clone(),
            line,
            expected,
            actual,
            seed: Some(self.lesson.seed),
            headline: None,
        }
    }
}
