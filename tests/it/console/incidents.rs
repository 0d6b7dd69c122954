//! Incidents: each holds, the console conceals its cause, and a learner solves it with keys.

use super::learn::LessonConsole;
use crate::support::on_all_cores;
use kafkarium_command::ConsoleCommandOutcome;
use kafkarium_lessons::{incidents, reseed_incident};
use kafkarium_player::{IncidentPlayer, initial_timeline};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::{ConsoleBackend, IncidentPhase};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

fn screen(learner: &mut LessonConsole) -> String {
    screenshot::to_text(&learner.buffer())
}

fn phase(learner: &LessonConsole) -> Option<IncidentPhase> {
    learner.model.view.lesson.as_ref()?.incident
}

/// Runs a command, and returns its output or its error.
fn run(learner: &mut LessonConsole, line: &str) -> Result<String, String> {
    learner.stage.submit_command(line);
    match learner.stage.take_replies().pop().expect("a reply").outcome {
        ConsoleCommandOutcome::Done { summary, output } => Ok(summary + &output.join("\n")),
        ConsoleCommandOutcome::Failed { reason, .. } => Err(reason),
    }
}

/// Chooses the right cause, or a wrong one.
fn answer(learner: &mut LessonConsole, is_right: bool) {
    let lesson = Arc::clone(&learner.model.view.lesson.as_ref().expect("an incident").lesson);
    let choices = &lesson.incident.as_ref().expect("an incident").question.choices;
    let (letter, _) = ('a'..).zip(choices).find(|(_, choice)| choice.is_right == is_right).expect("there is one");
    learner.press(KeyCode::Char(letter));
    learner.press(KeyCode::Enter);
}

/// Has the repair checked. An impatient second `↵` changes nothing.
fn check_repair(learner: &mut LessonConsole) {
    learner.press(KeyCode::Enter);
    assert!(screen(learner).contains("Checking the repair"), "{}", screen(learner));
    while learner.stage.has_lesson_timer() {
        learner.press(KeyCode::Enter);
        learner.stage.advance(Duration::from_millis(100));
    }
    learner.refresh();
}

#[test]
fn each_solution_passes_and_doing_nothing_and_each_wrong_repair_fail() {
    on_all_cores(incidents(), |incident| {
        assert!(
            incident.incident.as_ref().is_some_and(|one| !one.wrong_repairs.is_empty()
                && one.hints.len() >= 2
                && one.repair_hints.len() >= 2)
        );
        let verified = IncidentPlayer::new(incident).expect("an incident").verify(&mut initial_timeline(incident));
        verified.unwrap_or_else(|mismatch| panic!("{mismatch}"));
    });
}

#[test]
fn an_incident_whose_checks_prove_nothing_fails_its_test() {
    let incident = kafkarium_lessons::lesson("payments-are-slow").expect("it ships");
    let verify = |from: &str, to: &str| {
        let changed =
            Arc::new(kafkarium_lessons::parse_lesson("a.md", &incident.source.replace(from, to)).expect("valid"));
        IncidentPlayer::new(&changed)
            .expect("an incident")
            .verify(&mut initial_timeline(&changed))
            .expect_err("it fails")
            .expected
    };
    assert_eq!(verify("expect faults = 0\n", ""), "doing nothing fails a check");
    assert_eq!(verify("solution\ndisk heal {a}", "solution\nheal"), "heal");
}

#[test]
fn the_example_of_the_manual_holds() {
    let manual = include_str!("../../../docs/incidents.md");
    let source = manual.split("````").nth(1).and_then(|block| block.strip_prefix("markdown\n")).expect("an example");
    let incident = Arc::new(kafkarium_lessons::parse_lesson("a.md", source).expect("valid"));
    assert_eq!(IncidentPlayer::new(&incident).expect("an incident").verify(&mut initial_timeline(&incident)), Ok(()));
}

#[test]
fn seeds_vary_the_cause_and_its_letter() {
    for incident in incidents() {
        let varied = (0..20).map(|seed| reseed_incident(incident, seed).expect("valid").incident.expect("an incident"));
        let (causes, letters): (BTreeSet<_>, BTreeSet<_>) = varied
            .map(|one| {
                let lines: Vec<String> =
                    one.setup.lines.iter().chain(&one.cause.lines).map(|line| line.text.clone()).collect();
                (lines, one.question.choices.iter().position(|choice| choice.is_right))
            })
            .unzip();
        assert!(causes.len() >= 5 && letters.len() >= 3, "{}: {} causes, {letters:?}", incident.name, causes.len());
    }
}

#[test]
fn the_errors_of_each_incident_have_a_diagnosis() {
    for incident in incidents() {
        let learner = LessonConsole::new(&incident.name, ThemeName::Dark, 80, 24);
        let errors = &learner.model.view.health.client_errors;
        assert!(errors.iter().all(|error| error.key.kind.known_meaning().is_some()), "{}: {errors:?}", incident.name);
    }
}

#[test]
fn no_screen_and_no_command_shows_the_cause_before_it_is_solved() {
    for (name, secrets) in
        [("payments-are-slow", ["disk takes", "500ms"]), ("one-replica-is-missing", ["cut", "delivers nothing"])]
    {
        let mut learner = LessonConsole::new(name, ThemeName::Dark, 160, 45);
        for key in "1w2w4w5w8w".chars() {
            learner.press(KeyCode::Char(key));
            let text = screen(&mut learner).replace("X cut", "");
            assert!(!secrets.iter().chain(&["1 fault"]).any(|secret| text.contains(secret)), "{text}");
            if key == 'w' {
                learner.press(KeyCode::Esc);
            }
        }
        learner.press(KeyCode::Char('7'));
        assert!(screen(&mut learner).contains("The faults are hidden"));
        assert!(
            !run(&mut learner, "status").expect("a status").contains("fault")
                && learner.stage.command_history().is_err()
        );
        assert!(["heal", "undo", "status --why", "rewind 5s"].iter().all(|line| run(&mut learner, line).is_err()));
    }
}

#[test]
fn a_learner_loses_records_starts_again_solves_it_and_sees_the_replay() {
    let mut learner = LessonConsole::new("a-long-night", ThemeName::Dark, 80, 24);
    let incident =
        learner.model.view.lesson.as_ref().and_then(|view| view.lesson.incident.clone()).expect("an incident");
    answer(&mut learner, false);
    assert!(
        screen(&mut learner).contains("That is not the cause.") && phase(&learner) == Some(IncidentPhase::Diagnosing)
    );
    learner.press(KeyCode::Char('i'));
    assert!(screen(&mut learner).contains("Hint 1 of 2") && !screen(&mut learner).contains("Hint 2"));
    answer(&mut learner, true);
    for line in &incident.wrong_repairs[0].lines {
        run(&mut learner, &line.text).expect("an operator's command");
        let _ = run(&mut learner, "run");
    }
    check_repair(&mut learner);
    assert!(screen(&mut learner).contains("No acknowledged record is lost."), "{}", screen(&mut learner));
    learner.press(KeyCode::Char('g'));
    incident.solution.lines.iter().for_each(|line| drop(run(&mut learner, &line.text).expect("an operator's command")));
    check_repair(&mut learner);
    assert!(screen(&mut learner).contains("Remember: before an unclean election"), "{}", screen(&mut learner));
    learner.press(KeyCode::Enter);
    assert!(learner.model.view.faults.is_empty(), "the replay begins before the fault");
    while phase(&learner) == Some(IncidentPhase::Replaying) {
        learner.stage.advance(Duration::from_millis(500));
        learner.refresh();
    }
    assert!(
        screen(&mut learner).contains("its disk failed") && screen(&mut learner).contains("Remember:"),
        "{}",
        screen(&mut learner)
    );
}
