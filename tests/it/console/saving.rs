//! What was done on a stage, saved as a demo.

use kafkarium_command::parse_line;
use kafkarium_player::fill_in_outputs;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::terminal::saving::save_lesson;

#[test]
fn a_saved_lesson_is_overwritten_only_with_force() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut stage = InteractiveSim::new(SimRun::interactive(5, 3), 5);
    let file = directory.path().join("lost-leader.md");
    let refused =
        save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", false).expect_err("nothing was done");
    assert!(refused.contains("nothing was broken") && !file.exists(), "{refused}");
    for line in ["topic create orders --partitions 1 --replicas 3", "kill leader of orders-0"] {
        assert!(stage.execute(parse_line(line).expect("a command")).is_success());
    }
    let message = save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", false).expect("it is written");
    assert!(message.contains("--check passes"), "{message}");
    let text = std::fs::read_to_string(&file).expect("a file");
    kafkarium_lessons::parse_lesson("lost-leader.md", &text).unwrap_or_else(|error| panic!("{error}"));
    let refused =
        save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", false).expect_err("it is there");
    assert!(refused.contains("--force"), "{refused}");
    assert!(stage.execute(parse_line("disk slow 1 100ms").expect("a command")).is_success());
    save_lesson(&stage, fill_in_outputs, directory.path(), "lost-leader", true).expect("it was told to");
    assert!(std::fs::read_to_string(&file).expect("a file").contains("disk slow 1 100ms"));
}
