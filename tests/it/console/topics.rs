//! The Topics screen: a form changes a topic of a simulated cluster, and the selection moves
//! through many topics.

use crate::support::console::fake::Scenario;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{FakeConsole, dark};
use kafkarium_tui::input::KeyCode;

#[test]
fn a_topic_is_altered_by_the_form_and_the_screen_shows_it() {
    let mut world = SimulatedConsole::new(dark(), 120, 36);
    world.keys("gjj");
    let name = world.model.topics.list.selected.clone().expect("a topic is selected");
    assert_eq!(&*name, "customers");
    world.press(KeyCode::Char('e'));
    world.press(KeyCode::Backspace);
    world.keys("5");
    world.press(KeyCode::Enter);
    assert!(world.text().contains("partitions cannot be removed"), "{}", world.text());
    world.keys("D");
    world.advance(1_000);
    let detail = world
        .model
        .view
        .topics
        .as_ref()
        .and_then(|topics| topics.detail.as_ref())
        .expect("a topic");
    assert_eq!((&detail.row.name, detail.row.partitions), (&name, 5));
    // A setting, from its row.
    world.press(KeyCode::Tab);
    world.keys("G");
    world.press(KeyCode::Char('e'));
    assert!(world.text().contains("clean.leader.election.enable=false"), "{}", world.text());
}

#[test]
fn the_selection_goes_through_more_topics_than_fit_and_keeps_its_name() {
    let mut console = FakeConsole::new(Scenario::Large, dark(), 120, 36);
    console.keys("5G");
    console.refresh();
    assert_eq!(console.model.topics.list.selected.as_deref(), Some("team-499"));
    assert!(console.text().contains("team-499"));
    console.keys("gj");
    assert_eq!(console.model.topics.list.selected.as_deref(), Some("team-001"));
}
