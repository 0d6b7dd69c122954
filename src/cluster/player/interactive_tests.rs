//! Tests lessons as a reader plays them.

use super::build_interactive_sim;
use kafkarium_command::parse_line;
use kafkarium_lessons::lessons;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_view::{ConsoleBackend, LessonReaderAction, LessonState, ViewRequest, ViewTimeMode};
use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

fn sim() -> InteractiveSim {
    let lesson =
        lessons().iter().find(|lesson| lesson.name == "leader-failover").expect("it ships");
    build_interactive_sim(Arc::clone(lesson))
}

fn execute_line(sim: &mut InteractiveSim, line: &str) -> bool {
    sim.execute(parse_line(line).expect("a command")).is_success()
}

/// Lets real time pass until the reader is waited for.
fn run_until_paused(sim: &mut InteractiveSim) -> Duration {
    let step = Duration::from_millis(10);
    let mut watched = Duration::ZERO;
    while !sim.is_paused() {
        sim.advance(step);
        watched += step;
        assert!(watched < Duration::from_mins(1), "nobody watches for so long");
    }
    watched
}

fn fingerprint(sim: &InteractiveSim) -> (u64, u64) {
    (sim.timeline().step_count(), sim.timeline().world().trace.hash())
}

#[test]
fn time_passes_only_while_a_step_runs() {
    let mut sim = sim();
    let before = fingerprint(&sim);
    sim.advance(Duration::from_secs(1));
    assert_eq!(fingerprint(&sim), before);
    sim.handle_lesson_action(&LessonReaderAction::Next);
    let view = sim.view(&ViewRequest::default());
    assert_matches!(view.clock, ViewTimeMode::Live { .. });
    let lesson = view.lesson.clone().expect("a lesson");
    assert!(matches!(lesson.state, LessonState::Running(_)) && lesson.stopped_at_ms.is_none());
    run_until_paused(&mut sim);
    let view = sim.view(&ViewRequest::default());
    let lesson = view.lesson.clone().expect("a lesson");
    assert!(lesson.is_waiting() && lesson.stopped_at_ms == Some(view.at_ms));
    assert_eq!(view.clock, ViewTimeMode::Paused { stale_ms: None });
}

#[test]
fn after_time_travel_the_lesson_resumes_where_it_stopped() {
    let mut sim = sim();
    sim.handle_lesson_action(&LessonReaderAction::Next);
    run_until_paused(&mut sim);
    let there = fingerprint(&sim);
    assert!(execute_line(&mut sim, "rewind 100ms") && execute_line(&mut sim, "run 3s"));
    assert_ne!(fingerprint(&sim), there);
    assert!(sim.view(&ViewRequest::default()).lesson.clone().expect("a lesson").is_away);
    assert!(!execute_line(&mut sim, "kill 1"), "the world is the lesson's");
    sim.handle_lesson_action(&LessonReaderAction::Next);
    assert_eq!(fingerprint(&sim), there);
    assert!(
        sim.view(&ViewRequest::default()).lesson.clone().expect("a lesson").is_waiting(),
        "it waits as before"
    );
}

#[test]
fn the_readers_changes_are_discarded_when_the_lesson_continues() {
    let mut sim = sim();
    sim.handle_lesson_action(&LessonReaderAction::Next);
    run_until_paused(&mut sim);
    let there = fingerprint(&sim);
    sim.handle_lesson_action(&LessonReaderAction::TryOut);
    assert!(execute_line(&mut sim, "kill 1,2,3"));
    sim.advance(Duration::from_secs(1));
    assert_ne!(fingerprint(&sim), there);
    sim.handle_lesson_action(&LessonReaderAction::Next);
    assert_eq!(fingerprint(&sim), there);
    for _ in 0..40 {
        sim.handle_lesson_action(&LessonReaderAction::Next);
        run_until_paused(&mut sim);
    }
    assert_eq!(
        sim.view(&ViewRequest::default()).lesson.clone().expect("a lesson").state,
        LessonState::Finished
    );
}

#[test]
fn a_script_without_text_plays_without_a_key() {
    let script =
        crate::parse_lesson("script.md", "```kafkarium\nrun 1s\nkill 1\n```\n").expect("a script");
    let mut sim = build_interactive_sim(Arc::new(script));
    run_until_paused(&mut sim);
    assert_eq!(sim.lesson_view().expect("a lesson").state, LessonState::Finished);
}

#[test]
#[ignore = "slow"]
fn no_step_takes_long_to_watch() {
    // Those with the longest waits.
    let long = ["retention-overtakes", "compaction", "slow-not-dead", "rolling-restart"];
    for lesson in lessons().iter().filter(|lesson| long.contains(&lesson.name.as_str())) {
        let mut sim = build_interactive_sim(Arc::clone(lesson));
        for _ in 0..60 {
            sim.handle_lesson_action(&LessonReaderAction::Next);
            let watched = run_until_paused(&mut sim);
            assert!(watched < Duration::from_secs(20), "{}: {watched:?}", lesson.name);
        }
        let state = sim.view(&ViewRequest::default()).lesson.clone().expect("a lesson").state;
        assert_eq!(state, LessonState::Finished, "{}", lesson.name);
    }
}
