//! What was done on a stage, saved as a demo.

use crate::support::console::lesson::LessonConsole;
use crate::support::console::simulated::refresh_view;
use kafkarium_command::parse_line;
use kafkarium_player::fill_in_outputs;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::model::Model;
use kafkarium_tui::terminal::saving::save_lesson;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::LessonState;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

#[test]
fn a_saved_lesson_is_overwritten_only_with_force() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut stage = InteractiveSim::new(SimRun::interactive(5, 3), 5);
    let file = directory.path().join("lost-leader.md");
    let refused = save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", false)
        .expect_err("nothing was done");
    assert!(refused.contains("nothing was broken") && !file.exists(), "{refused}");
    for line in ["topic create orders --partitions 1 --replicas 3", "kill leader of orders-0"] {
        assert!(stage.execute(parse_line(line).expect("a command")).is_success());
    }
    let message = save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", false)
        .expect("it is written");
    assert!(message.contains("--check passes"), "{message}");
    let text = std::fs::read_to_string(&file).expect("a file");
    kafkarium_lessons::parse_lesson("lost-leader.md", &text)
        .unwrap_or_else(|error| panic!("{error}"));
    let refused = save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", false)
        .expect_err("it is there");
    assert!(refused.contains("--force"), "{refused}");
    assert!(stage.execute(parse_line("disk slow 1 100ms").expect("a command")).is_success());
    save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", true)
        .expect("it was told to");
    assert!(std::fs::read_to_string(&file).expect("a file").contains("disk slow 1 100ms"));
}

/// Commands whose effect does not depend on their time. `N` stands for a broker.
const FAULTS: [&str; 11] = [
    "kill N",
    "stop N",
    "start N",
    "suspend N",
    "resume N",
    "heal",
    "start killed",
    "link cut N clients",
    "link heal N clients",
    "disk slow N 20ms",
    "disk heal N",
];

/// Which brokers are dead, and the number of faults.
fn fault_state(model: &Model) -> String {
    let states = Vec::from_iter(model.view.brokers.iter().map(|broker| broker.state.is_dead()));
    format!("{states:?} {:?}", model.view.faults.len())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_saved_lesson_ends_in_the_state_of_its_commands(steps in vec((select(&FAULTS[..]), 1..=3), 1..7)) {
        let folder = tempfile::tempdir().expect("a folder");
        let mut sim = InteractiveSim::new(SimRun::interactive(5, 3), 5);
        for (command, broker) in [("kill N", 2)].into_iter().chain(steps) {
            // A refused command must not be saved.
            sim.execute(parse_line(&command.replace('N', &broker.to_string())).expect("a command"));
        }
        save_lesson(&sim, fill_in_outputs, folder.path(), "saved", false).expect("it is written");
        let text = std::fs::read_to_string(folder.path().join("saved.md")).expect("a file");
        let lesson = kafkarium_lessons::parse_lesson("saved.md", &text).expect("a lesson");
        let mut reader = LessonConsole::with_lesson(lesson.into(), ThemeName::Dark, 80, 24);
        reader.advance_until(|state| *state == LessonState::Finished);
        let replayed = fault_state(&reader.model);
        refresh_view(&mut reader.model, &mut sim);
        prop_assert_eq!(replayed, fault_state(&reader.model), "{}", text);
    }
}
