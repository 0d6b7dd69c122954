//! Each example of the grammar has the same outcome however its demo is played, or the demo is
//! refused before its first line.

use crate::hosts::examples;
use crate::support::cli::{home, run};
use crate::support::{has_full_sweeps, on_all_cores, sample};
use kafkarium_player::{
    LessonPlayer, build_forward_only_sim, build_interactive_sim, initial_timeline, parse_lesson,
    simulator_refusal,
};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_view::lesson_model::{Lesson, ShownLessonPart};
use kafkarium_view::{LessonReaderAction, LessonState};
use std::sync::Arc;

/// Creates what the examples name.
const SETUP: &str = "```kafkarium\ntopic create orders --assignment 1:2:3,2:3:1,3:1:2\n\
                     produce orders --count 3\nconsume orders --group billing --max 3\n";

/// The output of the last line, or the report of its failure.
type Outcome = Result<String, String>;

fn demo_source(example: &str) -> String {
    format!("{SETUP}{example}\n```\n")
}

/// `None` if it is refused before its first line.
fn simulated_demo(source: &str) -> Option<Arc<Lesson>> {
    let lesson = parse_lesson("a.md", source).ok()?;
    simulator_refusal(&lesson).is_none().then(|| Arc::new(lesson))
}

fn output_of(part: &ShownLessonPart) -> String {
    match part {
        ShownLessonPart::Command { output, .. } => output.clone(),
        _ => String::new(),
    }
}

/// As `--check`, `--plain` and `--update` play it.
fn play_as_lines(lesson: &Arc<Lesson>) -> Outcome {
    let mut host = initial_timeline(lesson);
    let mut player = LessonPlayer::new(Arc::clone(lesson));
    let mut output = String::new();
    while let Some(step) = player.play_next(&mut host) {
        output = output_of(&step.map_err(|mismatch| mismatch.to_string())?);
    }
    Ok(output)
}

/// As the console and the recorder play it.
fn play_as_pages(mut sim: InteractiveSim) -> Outcome {
    for _ in 0..100 {
        let view = sim.lesson_view().expect("a lesson");
        match view.state {
            LessonState::Finished => {
                return Ok(output_of(&view.pages.last().expect("a page").part));
            }
            LessonState::Broken(reason) => return Err(reason),
            _ => sim.handle_lesson_action(&LessonReaderAction::Next),
        }
    }
    panic!("the demo does not end");
}

#[test]
fn each_example_has_the_same_outcome_in_all_simulated_ways() {
    on_all_cores(&examples(has_full_sweeps()), |example| {
        let Some(lesson) = simulated_demo(&demo_source(example)) else { return };
        let checked = play_as_lines(&lesson);
        assert_eq!(play_as_pages(build_interactive_sim(Arc::clone(&lesson))), checked, "{example}");
        assert_eq!(play_as_pages(build_forward_only_sim(lesson)), checked, "{example}");

        let hidden = format!("{SETUP}```\n<!-- kafkarium\n{example}\n-->\n");
        if let Some(lesson) = simulated_demo(&hidden) {
            let outcome = play_as_lines(&lesson);
            assert_eq!(outcome.is_ok(), checked.is_ok(), "hidden {example}: {outcome:?}");
        }

        // No way of playing takes such a command, so it has to be refused at the start.
        let is_for_console = checked.is_err_and(|reason| reason.contains("only in the console"));
        assert!(!is_for_console, "{example}");
    });
}

#[test]
fn each_example_has_the_same_outcome_on_real_brokers_or_a_warning() {
    let mut lines = sample(examples(false), 12);
    lines.push("xray orders-0".to_owned());

    for example in lines {
        let source = demo_source(&example);
        let Some(lesson) = simulated_demo(&source) else { continue };

        let home = home();
        let file = home.path().join("a.md");
        std::fs::write(&file, source).expect("a file");
        let args = ["play", "--check", "--live", "--timing=tolerant", &file.to_string_lossy()];
        let live = run(home.path(), &args);

        let simulated = play_as_lines(&lesson);
        let is_same = (live.code == Some(0)) == simulated.is_ok();
        let has_warning = live.stderr.contains("only the simulator has");
        assert!(is_same || has_warning, "{example}: {simulated:?}\n{live:?}");
    }
}

#[test]
fn a_line_that_needs_real_brokers_is_refused_before_a_simulated_demo_starts() {
    let home = home();
    let file = home.path().join("a.md").to_string_lossy().into_owned();
    std::fs::write(&file, demo_source("speed 0.5")).expect("a file");

    for way in [&["play", "--plain"][..], &["play", "--check"], &["handout"]] {
        let ended = run(home.path(), &[way, &[&file]].concat());
        assert_eq!(ended.stdout, "", "{ended:?}");
        assert!(ended.stderr.contains("a.md:5: `speed 0.5` needs --live"), "{ended:?}");
    }
}
