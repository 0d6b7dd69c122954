//! The lower half of the first screen: the list of clients, their charts, and the timeline.

use crate::support::console::fake::Scenario;
use crate::support::console::simulated::{SimConsoles, SimulatedConsole};
use crate::support::console::{FakeConsole, assert_shows, dark, patch_view};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;
use kafkarium_view::{ProducerSummary, Rate, UNNAMED_CLIENT};

/// A console with the load `shop` and the group `billing`, which have run for ten seconds.
fn busy_console() -> SimulatedConsole {
    let stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
    let mut console = SimulatedConsole::on(stage, dark(), 80, 24);
    console.execute("topic create jobs --partitions 1 --replicas 3");
    console.execute("produce jobs --rate 100/s --name shop");
    console.execute("consume jobs --group billing --name ann");
    console.advance(10_000);
    console
}

/// The number and the text of the row that starts with a word.
fn row_of(screen: &str, word: &str) -> (usize, String) {
    let starts = |row: &str| row.trim_start_matches([' ', '▍', '┃']).starts_with(word);
    let found = screen.lines().enumerate().find(|(_, row)| starts(row));
    let (number, row) = found.unwrap_or_else(|| panic!("no row of {word}:\n{screen}"));
    (number, row.to_owned())
}

/// The bars of a row, each with its column.
fn bars(screen: &str, name: &str) -> Vec<(char, usize)> {
    row_of(screen, name).1.chars().zip(0..).filter(|(bar, _)| ('▁'..='▇').contains(bar)).collect()
}

#[test]
fn the_dip_of_the_writes_stands_above_the_kill_and_no_row_moves() {
    let mut console = busy_console();
    let before = console.text();
    console.execute("kill leader of jobs-0");
    console.advance(5_000);

    let screen = console.text();
    for name in ["shop", "billing", "Timeline"] {
        assert_eq!(row_of(&screen, name).0, row_of(&before, name).0, "{before}\n{screen}");
    }
    assert_shows(&screen, &["  kill −9 broker "]);
    let events = screen.lines().skip(row_of(&screen, "Timeline").0 + 1);
    assert_eq!(events.take_while(|row| !row.contains("✓ killed")).count(), 2, "{screen}");

    for (columns, rows) in [(80, 24), (120, 35), (160, 45)] {
        console.send(Msg::Resize(columns, rows));
        console.refresh();
        let screen = console.text();
        let bars = bars(&screen, "shop");
        assert!(bars.len() < usize::from(columns) / 6, "the time before the start is blank");

        // The load has also needed a moment to start.
        let (lowest, column) = *bars[2..].iter().min().expect("a chart");
        let axis = Vec::from_iter(row_of(&screen, "Timeline").1.chars());
        assert!(lowest <= '▃' && axis[column - 1..=column].contains(&'┴'), "{screen}");
    }
}

#[test]
fn the_chart_of_a_group_rises_with_its_lag_and_is_rewound_with_the_cluster() {
    let mut console = busy_console();
    let before = bars(&console.text(), "billing");
    let at_ms = console.model.view.at_ms;
    assert!(before.len() > 2 && before.iter().all(|(bar, _)| *bar < '▇'), "{}", console.text());

    console.execute("consume stop ann");
    console.advance(12_000);
    let rising = bars(&console.text(), "billing").split_off(before.len());
    assert!(rising.is_sorted() && rising[0].0 < rising[5].0, "{}", console.text());

    console.execute(&format!("rewind --to {at_ms}ms"));
    console.refresh();
    assert_eq!(bars(&console.text(), "billing"), before);
}

#[test]
fn an_error_stands_in_the_row_of_its_client_and_w_lists_all_errors() {
    let mut console = busy_console();
    let number = row_of(&console.text(), "shop").0;
    console.execute("fail Produce NOT_ENOUGH_REPLICAS --for 1m");
    console.execute("fail OffsetCommit OFFSET_METADATA_TOO_LARGE --for 1m");
    console.advance(3_000);

    let screen = console.text();
    assert_eq!(row_of(&screen, "shop").0, number);
    assert_shows(&row_of(&screen, "shop").1, &["▲ NOT_ENOUGH_REPLICAS on jobs-0", " 0/s"]);
    assert_shows(&row_of(&screen, "billing").1, &["▲ OFFSET_METADATA_TOO_LARGE"]);

    console.press(KeyCode::BackTab);
    console.keys("w");
    let explanation = format!("{:?}", console.model.view.explanation);
    assert_shows(&explanation, &["got NOT_ENOUGH_REPLICAS", "got OFFSET_METADATA_TOO_LARGE"]);
}

#[test]
fn the_selection_reaches_the_rows_without_room_and_the_worst_group_stays() {
    let mut console = busy_console();
    console.execute("topic create wide --partitions 30");
    console.execute("produce wide --rate 1/s --name trickle");
    console.type_line("/wide");
    console.advance(1_000);
    assert_shows(&row_of(&console.text(), "Producers").1, &["2 of 4"]);

    console.press(KeyCode::BackTab);
    for selected in ["▍shop", "▍trickle", "▍billing", "▍  ann"] {
        assert_shows(&console.text(), &[selected, "billing  "]);
        console.keys("j");
    }
    assert_shows(&row_of(&console.text(), "ann").1, &["1 partition"]);
}

#[test]
fn a_stopped_load_does_not_return_as_another_producer() {
    let mut sim = SimConsoles::new(3);
    sim.execute("produce stop");
    sim.advance(3_000);
    assert!(!sim.screens().contains("writes orders"), "{}", sim.screens());
}

#[test]
fn an_error_is_in_the_title_until_its_client_has_a_row() {
    let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
    assert_shows(&row_of(&console.text(), "Clients").1, &["▲ shop: NOT_LEADER_OR_FOLLOWER"]);

    patch_view(&mut console, |view| {
        view.client_activity.producers.push(ProducerSummary {
            client_id: "shop".into(),
            topics: vec!["orders".into()],
            records_per_s: Rate::per_second(40),
        });
    });
    let screen = console.text();
    assert_shows(&row_of(&screen, "shop").1, &["▲ NOT_LEADER_OR_FOLLOWER on orders-0", "40/s"]);
    assert!(!row_of(&screen, "Producers").1.contains('▲'), "{screen}");

    patch_view(&mut console, |view| {
        view.client_activity.producers[0].client_id = "".into();
        view.health.client_errors[0].key.client = UNNAMED_CLIENT.into();
    });
    assert_shows(&row_of(&console.text(), "(no name)").1, &["▲ NOT_LEADER_OR_FOLLOWER"]);
}
