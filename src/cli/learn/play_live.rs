//! What `play --live` decides before a lesson starts: whether real brokers can play it, and whether
//! they need disks.
//!
//! Invariant: only a built-in lesson is refused. A file gets a warning at most.
//!
//! Not here: the cluster and the console (`play`).

use crate::cli::exit::{CliError, CliResult};
use kafkarium_command::{Command, ElectCommand};
use kafkarium_config::options::Durability;
use kafkarium_live::simulator_only_reason;
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction, LessonScriptLine};

const EXACT_OFFSETS: &str =
    "it compares the exact offsets of a running producer, which differ in every run in real time";

/// The built-in lessons that fail on real brokers, each with the cause.
const SIMULATED_ONLY: &[(&str, &str)] = &[
    ("at-most-at-least", EXACT_OFFSETS),
    ("consumer-dies", EXACT_OFFSETS),
    ("hot-key", EXACT_OFFSETS),
    ("leader-epochs", "it plants a bug in the brokers, which only the simulator can do"),
    (
        "noisy-neighbour",
        "it compares exact rates and delays, which differ in every run in real time",
    ),
    ("one-to-four-consumers", EXACT_OFFSETS),
    (
        "open-transaction",
        "it compares a producer id and a coordinator, which real brokers choose differently",
    ),
    (
        "power-cut",
        "it has to cut the power before the disks sync, which real brokers do every second",
    ),
    ("retention-overtakes", EXACT_OFFSETS),
    ("slow-not-dead", EXACT_OFFSETS),
    ("split-vote", "it sets the election timers of the voters, which only the simulator can do"),
    (
        "the-group-that-died",
        "it needs two groups with the same coordinator, which real brokers choose at random",
    ),
    ("ways-to-share", EXACT_OFFSETS),
];

/// The built-in lessons that hold on real brokers only if no reader stops between their pages.
const NEEDS_STOPPED_CLOCK: &[&str] = &["follow-one-record"];

/// Checks a lesson's name or file as the command line has it. `has_reader`: the lesson waits for
/// keys or answers.
///
/// # Errors
/// If it is the name of a built-in lesson that would fail halfway.
pub(super) fn check_playable(name: &str, has_reader: bool) -> CliResult {
    let reason = match SIMULATED_ONLY.iter().find(|(lesson, _)| *lesson == name) {
        Some((_, reason)) => *reason,
        None if has_reader && NEEDS_STOPPED_CLOCK.contains(&name) => {
            "it needs a clock that stands still while you read"
        }
        None => return Ok(()),
    };
    Err(CliError::usage(format!(
        "{name} cannot be played with --live: {reason}. `kafkarium play {name}` plays it on a \
         simulated cluster"
    )))
}

fn needs_simulator(line: &LessonScriptLine) -> bool {
    match &line.action {
        LessonScriptAction::Command(command) if !line.must_fail => {
            simulator_only_reason(command).is_some()
                || matches!(**command, Command::Elect(ElectCommand::Align))
        }
        LessonScriptAction::ExpectBroken(_) => true,
        _ => false,
    }
}

/// A warning for a fault plan, and for each line that only the simulator can run.
pub(super) fn script_warnings(lesson: &Lesson) -> Vec<String> {
    let file = &lesson.file;
    let mut warnings = Vec::new();
    if lesson.plan.is_some() {
        warnings.push(format!(
            "{file}: only the simulator has the faults and clients of a `plan` block, so --live \
             runs the commands without them"
        ));
    }

    let lines = lesson.command_lines().filter(|line| needs_simulator(line));
    warnings.extend(lines.map(|LessonScriptLine { number, text, .. }| {
        format!("{file}:{number}: only the simulator has `{text}`, so it fails with --live")
    }));
    warnings
}

/// How the brokers keep their records. Faults of disks need a journal, in a temporary folder.
pub(super) fn required_durability(lesson: &Lesson) -> Durability {
    let has_disk_fault = lesson.command_lines().any(|line| {
        let LessonScriptAction::Command(command) = &line.action else { return false };
        matches!(**command, Command::Disk(_) | Command::Powerloss { .. } | Command::Chaos { .. })
    });
    if has_disk_fault || lesson.incident.is_some() {
        Durability::Process
    } else {
        Durability::Memory
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_lessons::{lesson, lessons};

    #[test]
    fn a_refused_lesson_exists_and_is_not_marked_as_live() {
        for name in SIMULATED_ONLY.iter().map(|(name, _)| name).chain(NEEDS_STOPPED_CLOCK) {
            assert!(!lesson(name).expect(name).is_live, "{name}");
        }
    }

    #[test]
    fn every_lesson_with_a_command_of_the_simulator_is_refused() {
        for lesson in lessons().iter().filter(|lesson| !script_warnings(lesson).is_empty()) {
            assert!(check_playable(&lesson.name, false).is_err(), "{}", lesson.name);
        }
    }

    #[test]
    fn a_lesson_that_needs_a_stopped_clock_is_refused_only_for_a_reader() {
        assert!(check_playable("follow-one-record", true).is_err());
        assert!(check_playable("follow-one-record", false).is_ok());
    }
}
