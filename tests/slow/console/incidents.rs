//! Incidents: each holds, the console conceals its cause, and a learner solves it with keys.

use crate::support::console::lesson::LessonConsole;
use crate::support::{assert_contains, on_all_cores, sample};
use kafkarium_command::ConsoleCommandOutcome;
use kafkarium_lessons::{incidents, reseed_incident};
use kafkarium_player::{IncidentPlayer, initial_timeline};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::lesson_model::{Lesson, ShownLessonPart};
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
        ConsoleCommandOutcome::Done { summary, output, .. } => Ok(summary + &output.join("\n")),
        ConsoleCommandOutcome::Failed { reason, .. }
        | ConsoleCommandOutcome::Incomplete { reason, .. } => Err(reason),
    }
}

/// Presses the letter of the answer with this text, and `↵`.
fn choose(learner: &mut LessonConsole, text: &str) {
    let page = learner
        .model
        .view
        .lesson
        .as_ref()
        .and_then(|view| view.pages.last().cloned())
        .expect("a page");
    let ShownLessonPart::Question(question) = page.part else {
        panic!("no question: {}", screen(learner))
    };
    let (letter, _) =
        ('a'..).zip(&question.choices).find(|(_, choice)| choice.text == text).expect(text);
    learner.press(KeyCode::Char(letter));
    learner.press(KeyCode::Enter);
}

/// Points at a right subject of the evidence, or at a wrong one.
fn point_at_evidence(learner: &mut LessonConsole, is_right: bool) {
    let incident = learner.model.view.lesson.as_ref().and_then(|view| view.lesson.incident.clone());
    let subjects = incident.and_then(|incident| incident.evidence).expect("evidence").subjects;
    let subject =
        subjects.iter().find(|subject| subject.is_right == is_right).expect("there is one");
    choose(learner, &format!("At a {}", subject.kind.name()));
    choose(learner, &subject.label);
}

/// Chooses the right cause, or a wrong one.
fn answer(learner: &mut LessonConsole, is_right: bool) {
    let lesson = Arc::clone(&learner.model.view.lesson.as_ref().expect("an incident").lesson);
    let choices = &lesson.incident.as_ref().expect("an incident").question.choices;
    let (letter, _) =
        ('a'..).zip(choices).find(|(_, choice)| choice.is_right == is_right).expect("there is one");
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
fn each_solution_passes_and_doing_nothing_each_wrong_repair_and_each_shortcut_fail() {
    on_all_cores(&sample(incidents(), 12), |lesson| {
        let incident = lesson.incident.as_ref().expect("an incident");
        assert!(
            !incident.wrong_repairs.is_empty()
                && incident.hints.len() >= 2
                && incident.repair_hints.len() >= 2
        );
        let mut checks =
            incident.symptom.iter().chain(&incident.constraints).chain(&incident.checks);
        assert!(
            checks.all(|check| !check.consequence.is_empty()) && incident.evidence.is_some(),
            "{}",
            lesson.name
        );
        let parts = ["**Diagnosis on Kafka:**", "**Repair on Kafka:**"];
        assert!(
            parts.iter().all(|part| lesson.source.contains(part))
                && !lesson.source.contains("expect faults")
        );
        let verified =
            IncidentPlayer::new(lesson).expect("an incident").verify(&mut initial_timeline(lesson));
        let refused = verified.unwrap_or_else(|mismatch| panic!("{mismatch}"));
        let mut expected = vec![
            "create the topic again",
            "stop a producer",
            "slow down a producer",
            "weaken acks",
        ];
        expected.extend(lesson.source.contains("--group").then_some("skip the backlog"));
        expected.extend((lesson.name != "reports-have-gaps").then_some("delete the records"));
        assert!(expected.iter().all(|name| refused.contains(name)), "{}: {refused:?}", lesson.name);
    });
}

#[test]
fn an_incident_whose_checks_prove_nothing_fails_its_test() {
    let incident = kafkarium_lessons::lesson("payments-are-slow").expect("it ships");
    let verify = |from: &str, to: &str| {
        let changed = Arc::new(
            kafkarium_lessons::parse_lesson("a.md", &incident.source.replace(from, to))
                .expect("valid"),
        );
        IncidentPlayer::new(&changed)
            .expect("an incident")
            .verify(&mut initial_timeline(&changed))
            .expect_err("it fails")
            .expected
    };
    assert_eq!(verify("--within 400ms", "--within 9s"), "doing nothing leaves the symptom");
    assert_eq!(verify("solution\ndisk heal {a}", "solution\nheal"), "heal");
}

#[test]
fn a_failed_check_describes_the_cluster_and_no_refusal() {
    let lesson = kafkarium_lessons::lesson("shipping-stutters").expect("it ships");
    let player = IncidentPlayer::new(&Arc::new(Lesson::clone(lesson))).expect("an incident");
    let mut host = initial_timeline(lesson);
    let baseline = player.start(&mut host).expect("it starts");

    let observed = player.check_repair(&baseline, &mut host).expect_err("no repair").observed;
    assert!(observed.contains("it happens that") && !observed.contains("refused"), "{observed}");
}

#[test]
fn a_learner_cannot_make_a_slow_disk_less_slow() {
    let mut learner = LessonConsole::new("payments-are-slow", ThemeName::Dark, 80, 24);
    let refusal = run(&mut learner, "disk slow 1,2,3 100ms").expect_err("it is refused");
    assert_contains(&refusal, "an operator has no such command");
}

#[test]
fn an_open_transaction_outlasts_any_learner() {
    let mut learner = LessonConsole::new("billing-stands-still", ThemeName::Dark, 80, 24);
    let listed = run(&mut learner, "transaction list").expect("it is listed");
    let id = listed.lines().last().and_then(|row| row.split(' ').next()).expect("a transaction");
    let described = run(&mut learner, &format!("transaction describe {id}")).expect("it exists");
    assert_contains(&described, "24 h");
}

#[test]
fn the_example_of_the_manual_holds() {
    let manual = include_str!("../../../docs/reference/incident-files.md");
    let source = manual
        .split("````")
        .nth(1)
        .and_then(|block| block.strip_prefix("markdown file=mine.md\n"))
        .expect("an example");
    let incident = Arc::new(kafkarium_lessons::parse_lesson("a.md", source).expect("valid"));
    let refused = IncidentPlayer::new(&incident)
        .expect("an incident")
        .verify(&mut initial_timeline(&incident));
    assert!(
        refused.as_ref().is_ok_and(|names| names.contains(&"create the topic again")),
        "{refused:?}"
    );
}

#[test]
fn seeds_vary_the_cause_and_its_letter() {
    for incident in incidents() {
        let varied = (0..20).map(|seed| {
            reseed_incident(incident, seed).expect("valid").incident.expect("an incident")
        });
        let (causes, letters): (BTreeSet<_>, BTreeSet<_>) = varied
            .map(|one| {
                let lines: Vec<String> = one
                    .setup
                    .lines
                    .iter()
                    .chain(&one.cause.lines)
                    .map(|line| line.text.clone())
                    .collect();
                (lines, one.question.choices.iter().position(|choice| choice.is_right))
            })
            .unzip();
        assert!(
            causes.len() >= 5 && letters.len() >= 3,
            "{}: {} causes, {letters:?}",
            incident.name,
            causes.len()
        );
    }
}

#[test]
fn the_errors_of_each_incident_have_a_diagnosis() {
    for incident in sample(incidents(), 5) {
        let learner = LessonConsole::new(&incident.name, ThemeName::Dark, 80, 24);
        let errors = &learner.model.view.health.client_errors;
        assert!(
            errors.iter().all(|error| error.key.kind.known_meaning().is_some()),
            "{}: {errors:?}",
            incident.name
        );
    }
}

#[test]
fn no_screen_and_no_command_shows_the_cause_before_it_is_solved() {
    for (name, secrets) in [
        ("payments-are-slow", ["disk takes", "500ms"]),
        ("the-import-is-slow", ["quota", "Quota"]),
        ("one-replica-is-missing", ["cut", "delivers nothing"]),
    ] {
        let mut learner = LessonConsole::new(name, ThemeName::Dark, 160, 45);
        for key in "1w2w4w5w8w".chars() {
            learner.press(KeyCode::Char(key));
            let text = screen(&mut learner).replace("X cut", "");
            assert!(
                !secrets.iter().chain(&["1 fault"]).any(|secret| text.contains(secret)),
                "{text}"
            );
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
        assert!(
            ["heal", "undo", "status --why", "rewind 5s"].iter().all(|line| run(
                &mut learner,
                line
            )
            .is_err())
        );
    }
}

#[test]
fn a_failed_check_omits_its_timeouts_and_keys_that_are_off_say_why() {
    let mut learner = LessonConsole::new("checkout-times-out", ThemeName::Dark, 160, 45);
    point_at_evidence(&mut learner, true);
    answer(&mut learner, true);
    check_repair(&mut learner);
    let text = screen(&mut learner);
    assert!(text.contains("“produce") && !text.contains("--within"), "{text}");

    learner.press(KeyCode::Char('1'));
    let dead = learner.model.view.brokers.iter().find(|card| card.state.is_dead());
    let dead = dead.expect("a dead broker").id;
    learner.model.cluster.broker = Some(dead);
    let start = format!("Type :start {dead}");
    for (key, reply) in [('R', &*start), ('[', "go back in time"), ('H', "repair with commands")] {
        learner.press(KeyCode::Char(key));
        assert!(screen(&mut learner).contains(reply), "{}", screen(&mut learner));
    }
}

#[test]
fn a_learner_loses_records_starts_again_solves_it_and_sees_the_replay() {
    let mut learner = LessonConsole::new("a-long-night", ThemeName::Dark, 80, 24);
    let incident = learner
        .model
        .view
        .lesson
        .as_ref()
        .and_then(|view| view.lesson.incident.clone())
        .expect("an incident");
    assert!(!screen(&mut learner).contains("filled up"), "the causes come after the evidence");
    point_at_evidence(&mut learner, false);
    assert!(
        screen(&mut learner).contains("Look again.")
            && phase(&learner) == Some(IncidentPhase::Locating)
    );
    point_at_evidence(&mut learner, true);
    answer(&mut learner, false);
    assert!(
        screen(&mut learner).contains("That is not the cause.")
            && phase(&learner) == Some(IncidentPhase::Diagnosing)
    );
    learner.press(KeyCode::Char('i'));
    assert!(
        screen(&mut learner).contains("Hint 1 of 2") && !screen(&mut learner).contains("Hint 2")
    );
    answer(&mut learner, true);
    for line in &incident.wrong_repairs[0].lines {
        run(&mut learner, &line.text).expect("an operator's command");
        let _ = run(&mut learner, "run");
    }
    check_repair(&mut learner);
    assert!(
        screen(&mut learner).contains("Customers have confirmations"),
        "{}",
        screen(&mut learner)
    );
    assert_contains(&screen(&mut learner), "g start again");
    learner.press(KeyCode::Char('g'));
    incident
        .solution
        .lines
        .iter()
        .for_each(|line| drop(run(&mut learner, &line.text).expect("an operator's command")));
    check_repair(&mut learner);
    let ending = screen(&mut learner).split_whitespace().collect::<Vec<_>>().join(" ");
    let parts = [
        "1 hint, 2 wrong answers, 1 failed check",
        "lost with a replica or topic, 0 removed from the start of a log, 0 skipped by a commit",
        "OfflinePartitionsCount",
    ];
    assert!(parts.iter().all(|part| ending.contains(part)), "{ending}");
    assert!(!ending.contains(": 0 lost with"), "{ending}");
    while phase(&learner) == Some(IncidentPhase::Solved) {
        learner.press(KeyCode::Enter);
    }
    assert!(learner.model.view.faults.is_empty(), "the replay begins before the fault");
    while phase(&learner) == Some(IncidentPhase::Replaying) {
        learner.stage.advance(Duration::from_millis(500));
        learner.refresh();
    }
    assert!(
        screen(&mut learner).contains("its disk failed")
            && screen(&mut learner).contains("Remember:"),
        "{}",
        screen(&mut learner)
    );
}

#[test]
fn a_screen_of_80_by_24_has_the_evidence_and_the_replay_explains_the_cause() {
    let cases = [
        ("new-pods-cannot-write", "1", "TLS", "certificate"),
        ("the-import-is-slow", "4\n", "throttled", "quota"),
        ("reports-have-gaps", "4", "empty", "etention"),
    ];
    on_all_cores(&cases, |(name, keys, evidence, cause)| {
        let mut learner = LessonConsole::new(name, ThemeName::Dark, 80, 24);
        keys.chars().for_each(|key| {
            learner.press(if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) })
        });
        assert!(screen(&mut learner).contains(evidence), "{}", screen(&mut learner));
        assert!(!screen(&mut learner).contains(cause), "{}", screen(&mut learner));
        learner.press(KeyCode::Char('9'));
        point_at_evidence(&mut learner, true);
        answer(&mut learner, true);
        let incident =
            learner.model.view.lesson.as_ref().and_then(|view| view.lesson.incident.clone());
        let solution = incident.expect("an incident").solution.lines;
        solution
            .iter()
            .for_each(|line| drop(run(&mut learner, &line.text).expect("an operator's command")));
        check_repair(&mut learner);
        while phase(&learner) != Some(IncidentPhase::Replayed) {
            assert!(phase(&learner) >= Some(IncidentPhase::Solved), "{}", screen(&mut learner));
            learner.press(KeyCode::Enter);
        }
        let explanation = format!("{:?}", learner.model.view.explanation);
        assert!(
            explanation.contains(cause) && !explanation.contains("paused"),
            "{name}: {explanation}"
        );
    });
}
