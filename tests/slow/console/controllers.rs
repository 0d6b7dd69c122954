//! Dedicated controllers on the screens, and the failovers in which Kafka differs.

use crate::support::console::assert_shows;
use crate::support::console::simulated::SimConsoles;

fn explanation_after(dedicated_controllers: u8, lines: &str) -> String {
    let mut sim = SimConsoles::with_controllers(3, dedicated_controllers);
    for line in lines.split("; ") {
        sim.execute(line);
        sim.advance(1_000);
    }
    sim.keys("w");
    sim.explanation()
}

#[test]
fn controllers_have_one_row_and_one_box() {
    let mut sim = SimConsoles::with_controllers(3, 3);
    sim.execute("kill 1 2 103");
    sim.advance(4_000);
    sim.keys("llll");
    insta::assert_snapshot!("controllers_row", sim.screens());
    sim.keys("v");
    assert_shows(&sim.screens(), &["controllers", "103"]);
}

#[test]
fn the_wire_screen_does_not_call_a_controller_a_broker() {
    let mut sim = SimConsoles::with_controllers(3, 1);
    sim.keys("3");
    sim.execute("topic create jobs --partitions 1");
    sim.advance(100);

    let screens = sim.screens();
    assert_shows(&screens, &["● broker 1", "101 ★"]);
    assert!(!screens.contains("broker 101"), "{screens}");
}

#[test]
fn only_combined_nodes_without_a_majority_get_the_advice() {
    for (controllers, line, has_advice) in
        [(0, "kill 1 2", true), (0, "kill 1", false), (3, "kill 101 102", false)]
    {
        let text = explanation_after(controllers, line);
        assert_eq!(
            text.contains("kafkarium up --sim --dedicated-controllers 3"),
            has_advice,
            "{text}"
        );
    }
}

#[test]
fn a_step_that_does_harm_on_kafka_is_named() {
    for (lines, expected) in [
        ("config alter topic t --set min.insync.replicas=1", "Kafka would leave t-0 offline"),
        ("wipe 2; start 2", "Kafka would elect the empty broker 2 for t-0"),
    ] {
        let text = explanation_after(
            1,
            &format!("topic create t --assignment 1:2; stop 1; stop 2; {lines}"),
        );
        assert!(text.contains(expected), "{text}");
    }
}
