//! Tests lessons as a reader plays them.

use super::{LessonPlayer, initial_timeline, interactive_sim};
use crate::sim::interactive::InteractiveSim;
use kafkarium_command::parse_line;
use kafkarium_lessons::{BUILTIN_LESSONS, lessons, parse_builtin};
use kafkarium_observer::view::{ClockMode, ConsoleBackend, LessonAction, LessonState, ViewRequest};
use std::sync::Arc;
use std::time::Duration;

fn stage() -> InteractiveSim {
    let lesson = lessons().iter().find(|lesson| lesson.name == "leader-failover").expect("it ships");
    interactive_sim(Arc::clone(lesson))
}

fn execute_line(stage: &mut InteractiveSim, line: &str) -> bool {
    stage.execute(parse_line(line).expect("a command")).is_done()
}

/// Lets real time pass until the reader is waited for.
fn run_until_paused(stage: &mut InteractiveSim) -> Duration {
    let piece = Duration::from_millis(10);
    let mut watched = Duration::ZERO;
    while !stage.is_paused() {
        stage.advance(piece);
        watched += piece;
        assert!(watched < Duration::from_secs(60), "nobody watches for so long");
    }
    watched
}

fn fingerprint(stage: &InteractiveSim) -> (u64, u64) {
    (stage.timeline().steps(), stage.timeline().world().trace.hash())
}

#[test]
fn time_stands_still_while_it_waits_and_passes_while_it_does_something() {
    let mut stage = stage();
    let before = fingerprint(&stage);
    stage.advance(Duration::from_secs(1));
    assert_eq!(fingerprint(&stage), before);
    stage.handle_lesson_action(&LessonAction::Next);
    let view = stage.view(&ViewRequest::default());
    assert!(matches!(view.clock, ClockMode::Live { .. }));
    let lesson = view.lesson.clone().expect("a lesson");
    assert!(matches!(lesson.state, LessonState::Running(_)) && lesson.stopped_at_ms.is_none());
    run_until_paused(&mut stage);
    let view = stage.view(&ViewRequest::default());
    let lesson = view.lesson.clone().expect("a lesson");
    assert!(lesson.is_waiting() && lesson.stopped_at_ms == Some(view.at_ms));
    assert_eq!(view.clock, ClockMode::Paused { stale_ms: None });
}

#[test]
fn after_time_travel_the_lesson_resumes_where_it_stopped() {
    let mut stage = stage();
    stage.handle_lesson_action(&LessonAction::Next);
    run_until_paused(&mut stage);
    let there = fingerprint(&stage);
    assert!(execute_line(&mut stage, "rewind 100ms") && execute_line(&mut stage, "run 3s"));
    assert_ne!(fingerprint(&stage), there);
    assert!(stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").is_away);
    assert!(!execute_line(&mut stage, "kill 1"), "the world is the lesson's");
    stage.handle_lesson_action(&LessonAction::Next);
    assert_eq!(fingerprint(&stage), there);
    assert!(stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").is_waiting(), "it waits as before");
}

#[test]
fn the_readers_changes_are_discarded_when_the_lesson_continues() {
    let mut stage = stage();
    stage.handle_lesson_action(&LessonAction::Next);
    run_until_paused(&mut stage);
    let there = fingerprint(&stage);
    stage.handle_lesson_action(&LessonAction::TryOut);
    assert!(execute_line(&mut stage, "kill 1,2,3"));
    stage.advance(Duration::from_secs(1));
    assert_ne!(fingerprint(&stage), there);
    stage.handle_lesson_action(&LessonAction::Next);
    assert_eq!(fingerprint(&stage), there);
    for _ in 0..40 {
        stage.handle_lesson_action(&LessonAction::Next);
        run_until_paused(&mut stage);
    }
    assert_eq!(stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").state, LessonState::Finished);
}

#[test]
fn no_step_takes_long_to_watch() {
    // Those with the longest waits.
    let long = ["retention-overtakes", "compaction", "slow-not-dead", "rolling-restart"];
    for lesson in lessons().iter().filter(|lesson| long.contains(&lesson.name.as_str())) {
        let mut stage = interactive_sim(Arc::clone(lesson));
        for _ in 0..60 {
            stage.handle_lesson_action(&LessonAction::Next);
            let watched = run_until_paused(&mut stage);
            assert!(watched < Duration::from_secs(20), "{}: {watched:?}", lesson.name);
        }
        let state = stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").state;
        assert_eq!(state, LessonState::Finished, "{}", lesson.name);
    }
}

#[test]
fn every_lesson_passes_in_the_simulator() {
    // In parallel: one loop would end long after the other tests.
    std::thread::scope(|scope| {
        for (name, _) in BUILTIN_LESSONS {
            scope.spawn(move || {
                let lesson = parse_builtin(name).expect("it ships");
                let mut host = initial_timeline(&lesson);
                let mut player = LessonPlayer::new(Arc::new(lesson));
                while let Some(step) = player.play_next(&mut host) {
                    step.unwrap_or_else(|mismatch| panic!("{mismatch}"));
                }
            });
        }
    });
}
