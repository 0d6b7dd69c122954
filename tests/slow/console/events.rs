//! The list of all events.

use super::clients::row_of;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;

/// A console whose timeline no longer has a failover and a changed setting.
fn console_after_failover() -> SimulatedConsole {
    let stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
    let mut console = SimulatedConsole::on(stage, dark(), 80, 24);
    console.execute("topic create pay --assignment 2:1:3,2:3:1");
    console.advance(1_000);
    console.execute("config alter topic pay --set retention.ms=3600000");
    console.execute("kill 2");
    console.advance(5_000);
    console.execute("start 2");
    console.advance(90_000);
    console
}

fn selected_row(console: &SimulatedConsole) -> String {
    let screen = console.text();
    let row = screen.lines().find(|row| row.starts_with('▍'));
    row.unwrap_or_else(|| panic!("no row is selected:\n{screen}")).to_owned()
}

#[test]
fn an_old_event_is_found_explained_and_visited() {
    let mut console = console_after_failover();
    assert_shows(&console.text(), &["A all", "no notable events"]);

    console.keys("A");
    let expected = [
        "TIME",
        "KIND",
        "topic pay: retention.ms default → 3600000",
        "2 partitions of pay accepted no writes",
    ];
    assert_shows(&console.text(), &expected);

    console.type_line("/KILL broker");
    assert_shows(&selected_row(&console), &["✕ down", "kill −9 broker 2 (ended after 4.9 s)"]);
    assert!(!console.text().contains("retention.ms"), "{}", console.text());

    console.keys("w");
    let effects = ["Broker 2 was killed", "2 partitions have new leaders", "That ended after "];
    assert_shows(&console.text(), &effects);

    console.press(KeyCode::Esc);
    console.press(KeyCode::Enter);
    assert!(console.model.view.is_past() && console.model.view.at_ms < 2_000);
    assert_shows(&console.text(), &["IN SYNC", "kill −9 broker 2"]);
}

#[test]
fn the_selection_stays_with_its_event_in_a_list_that_grows() {
    let mut console = console_after_failover();
    for number in 0..40 {
        console.execute(&format!("config alter topic pay --set segment.ms={}", 100_000 + number));
        console.advance(200);
    }

    console.type_line(":events");
    assert_shows(&selected_row(&console), &["→ 100039"]);
    console.execute("config alter topic pay --set segment.ms=200000");
    console.advance(200);
    assert_shows(&selected_row(&console), &["→ 200000"]);

    console.keys(&"j".repeat(30));
    console.execute("config alter topic pay --set segment.ms=300000");
    console.advance(200);
    assert_shows(&selected_row(&console), &["→ 100010"]);

    console.keys("G");
    assert_shows(&selected_row(&console), &["broker 1 starts"]);
}

#[test]
fn a_click_on_the_title_opens_the_list_and_escape_returns_to_the_screen() {
    let mut console = console_after_failover();
    console.keys("5");
    let row = u16::try_from(row_of(&console.text(), "Timeline").0).expect("a row");
    let kind = MouseEventKind::Down(MouseButton::Left);
    console.send(Msg::Mouse(MouseEvent { kind, column: 3, row, modifiers: KeyModifiers::NONE }));
    console.refresh();
    assert_shows(&console.text(), &["Events", "KIND"]);

    console.type_line("/nothing-like-it");
    console.press(KeyCode::Enter);
    console.press(KeyCode::Esc);
    assert_shows(&console.text(), &["kill −9 broker 2"]);
    console.press(KeyCode::Esc);
    assert_eq!(console.model.screen, Screen::Topics);
}
