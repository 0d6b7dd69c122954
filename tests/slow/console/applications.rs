//! The page of an application, and what the first screen and the scene show of a producer.

use super::clients::{bars, row_of};
use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;

/// A console with the loads `fast` and `safe`, and two members of the group `billing`.
fn shop_console(columns: u16, rows: u16) -> SimulatedConsole {
    let stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
    let mut console = SimulatedConsole::on(stage, dark(), columns, rows);
    console.execute("topic create pay --assignment 1:2:3,2:3:1 --config min.insync.replicas=2");
    console.execute("produce pay --rate 50/s --acks 1 --name fast");
    console.execute("produce pay --rate 50/s --name safe");
    console.execute("consume pay --group billing --name ann");
    console.execute("consume pay --group billing --name bob");
    console.advance(10_000);
    console
}

/// Selects the row of a client on the first screen.
fn select(console: &mut SimulatedConsole, name: &str) {
    console.press(KeyCode::BackTab);
    for _ in 0..8 {
        if row_of(&console.text(), name).1.starts_with('▍') {
            return;
        }
        console.keys("j");
    }
    panic!("{name} cannot be selected:\n{}", console.text());
}

#[test]
fn the_peak_of_a_producers_latency_stands_below_the_fault() {
    let mut console = shop_console(80, 24);
    console.execute("suspend 1");
    console.advance(1_500);
    console.execute("resume 1");
    console.advance(8_000);
    select(&mut console, "safe");
    console.press(KeyCode::Enter);

    for (columns, rows) in [(80, 24), (160, 45)] {
        console.send(Msg::Resize(columns, rows));
        console.refresh();
        let screen = console.text();
        let facts = ["Application safe", "with acks=all, idempotent", "waited for more than 1 s"];
        assert_shows(&screen, &facts);
        assert_shows(&row_of(&screen, "lost").1, &["no record"]);

        let (peak, column) = *bars(&screen, "latency, up to 1.").iter().max().expect("a chart");
        let axis = Vec::from_iter(row_of(&screen, "−60 s").1.chars());
        assert!(peak == '▇' && axis[column - 4..=column].contains(&'✕'), "{screen}");
    }

    console.keys("w");
    assert_shows(&console.text(), &["What has become of the writes of safe?", "safe: "]);
    console.press(KeyCode::Esc);
    console.keys("x");
    assert_shows(&console.text(), &["Load safe", "suspend"]);
}

#[test]
fn a_member_opens_the_lags_and_rebalances_of_its_group() {
    let mut console = shop_console(120, 40);
    select(&mut console, "bob");
    console.press(KeyCode::Enter);

    let screen = console.text();
    assert_shows(&screen, &["Application billing", "Reads as group billing", "; it took "]);
    assert_shows(&row_of(&screen, "lag by topic").1, &["pay: ", " in 2 partitions"]);
    assert_shows(&row_of(&screen, "lag by member").1, &["ann: ", " in 1 partition"]);
    assert_shows(&row_of(&screen, "highest lag").1, &[" records ("]);

    console.press(KeyCode::Enter);
    assert_eq!(console.model.screen, Screen::Groups);
    console.keys("1");
    assert_shows(&console.text(), &["Producers and consumer groups"]);
}

#[test]
fn a_loss_stands_in_the_row_of_its_producer_and_on_its_page() {
    let mut console = shop_console(120, 40);
    console.execute("link cut 1 2,3");
    console.advance(500);
    console.execute("kill 1");
    console.advance(12_000);

    let lost = console.model.view.ledger.expect("loads run").lost;
    let screen = console.text();
    assert_shows(&row_of(&screen, "fast").1, &[&format!("✕ {lost} records lost")]);
    assert!(lost > 0 && !row_of(&screen, "safe").1.contains("lost"), "{screen}");

    console.keys("8");
    console.type_line("/fast");
    console.press(KeyCode::Enter);
    let screen = console.text();
    assert_shows(&screen, &["Application fast", &format!("{lost} in pay-0, offsets ")]);
    console.keys("8");
    assert_shows(&console.text(), &["Traffic of fast"]);
}
