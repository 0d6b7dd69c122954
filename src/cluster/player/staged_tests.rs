//! Tests lessons as a reader plays them.

use super::{Player, SimHost, staged};
use crate::cluster::hosts::sim::stage::Stage;
use crate::common::language::parse_line;
use crate::common::lessons::{SHIPPED, lessons, shipped};
use crate::common::picture::view::{ClockMode, ClusterPort, LessonState, Turn, ViewRequest};
use std::sync::Arc;
use std::time::Duration;

fn stage() -> Stage {
    let demo = lessons().iter().find(|demo| demo.name == "leader-failover").expect("it ships");
    staged(Arc::clone(demo))
}

fn say(stage: &mut Stage, line: &str) -> bool {
    stage.execute(parse_line(line).expect("a command")).is_done()
}

/// Lets real time pass until the reader is waited for.
fn watch(stage: &mut Stage) -> Duration {
    let piece = Duration::from_millis(10);
    let mut watched = Duration::ZERO;
    while !stage.is_paused() {
        stage.pass(piece);
        watched += piece;
        assert!(watched < Duration::from_secs(60), "nobody watches for so long");
    }
    watched
}

fn facts(stage: &Stage) -> (u64, u64) {
    (stage.timeline().steps(), stage.timeline().world().trace.hash())
}

#[test]
fn time_stands_still_while_it_waits_and_passes_while_it_does_something() {
    let mut stage = stage();
    let before = facts(&stage);
    stage.pass(Duration::from_secs(1));
    assert_eq!(facts(&stage), before);
    stage.take_turn(&Turn::Next);
    let view = stage.view(&ViewRequest::default());
    assert!(matches!(view.clock, ClockMode::Live { .. }));
    let lesson = view.lesson.clone().expect("a lesson");
    assert!(matches!(lesson.state, LessonState::Runs(_)) && lesson.stopped_at_ms.is_none());
    watch(&mut stage);
    let view = stage.view(&ViewRequest::default());
    let lesson = view.lesson.clone().expect("a lesson");
    assert!(lesson.waits() && lesson.stopped_at_ms == Some(view.at_ms));
    assert_eq!(view.clock, ClockMode::Paused { stale_ms: None });
}

#[test]
fn whoever_looks_around_comes_back_to_where_the_lesson_was() {
    let mut stage = stage();
    stage.take_turn(&Turn::Next);
    watch(&mut stage);
    let there = facts(&stage);
    assert!(say(&mut stage, "rewind 100ms") && say(&mut stage, "run 3s"));
    assert_ne!(facts(&stage), there);
    assert!(stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").is_away);
    assert!(!say(&mut stage, "kill 1"), "the world is the lesson's");
    stage.take_turn(&Turn::Next);
    assert_eq!(facts(&stage), there);
    assert!(stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").waits(), "it waits as before");
}

#[test]
fn what_is_tried_out_is_forgotten_when_the_lesson_goes_on() {
    let mut stage = stage();
    stage.take_turn(&Turn::Next);
    watch(&mut stage);
    let there = facts(&stage);
    stage.take_turn(&Turn::TryOut);
    assert!(say(&mut stage, "kill 1,2,3"));
    stage.pass(Duration::from_secs(1));
    assert_ne!(facts(&stage), there);
    stage.take_turn(&Turn::Next);
    assert_eq!(facts(&stage), there);
    for _ in 0..40 {
        stage.take_turn(&Turn::Next);
        watch(&mut stage);
    }
    assert_eq!(stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").state, LessonState::Over);
}

#[test]
fn nobody_is_kept_waiting_for_long() {
    // Those with the longest waits.
    let long = ["retention-overtakes", "compaction", "slow-not-dead", "rolling-restart"];
    for demo in lessons().iter().filter(|demo| long.contains(&demo.name.as_str())) {
        let mut stage = staged(Arc::clone(demo));
        for _ in 0..60 {
            stage.take_turn(&Turn::Next);
            let watched = watch(&mut stage);
            assert!(watched < Duration::from_secs(20), "{}: {watched:?}", demo.name);
        }
        let state = stage.view(&ViewRequest::default()).lesson.clone().expect("a lesson").state;
        assert_eq!(state, LessonState::Over, "{}", demo.name);
    }
}

#[test]
fn what_every_demo_says_is_so_in_the_simulator() {
    // In parallel: one loop would end long after the other tests.
    std::thread::scope(|scope| {
        for (name, _) in SHIPPED {
            scope.spawn(move || {
                let demo = shipped(name).expect("it ships");
                let mut host = SimHost::of(&demo);
                let mut player = Player::new(Arc::new(demo));
                while let Some(beat) = player.next(&mut host) {
                    beat.unwrap_or_else(|mismatch| panic!("{mismatch}"));
                }
            });
        }
    });
}
