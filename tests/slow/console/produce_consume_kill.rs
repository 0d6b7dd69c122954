//! Loads, members, failovers, records and brokers, by keys alone.

use crate::support::console::demo::up_command;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use crate::support::terminal::PtyTerminal;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::KeyCode;

/// The first screen of a cluster with one topic.
fn console_with_topic(columns: u16, rows: u16) -> SimulatedConsole {
    let mut console = SimulatedConsole::on(
        InteractiveSim::new(SimRun::interactive(3, 3), 3),
        dark(),
        columns,
        rows,
    );
    console.execute("topic create shop --partitions 3 --replicas 3");
    console.advance(1_000);
    console
}

fn row_with(console: &SimulatedConsole, text: &str) -> String {
    let screen = console.text();
    screen
        .lines()
        .find(|row| row.contains(text))
        .unwrap_or_else(|| panic!("no {text} in\n{screen}"))
        .to_owned()
}

/// Moves the selection of the first screen to a row.
fn select(console: &mut SimulatedConsole, text: &str) {
    console.keys("g");
    for _ in 0..20 {
        if row_with(console, text).starts_with('▍') {
            return;
        }
        console.keys("j");
    }
    panic!("{text} cannot be selected:\n{}", console.text());
}

fn record_count(console: &mut SimulatedConsole) -> u64 {
    console.keys("5");
    let topics = console.model.view.topics.as_ref().expect("the list of topics");
    let count = topics.rows[0].records.expect("all offsets are known");
    console.keys("1");
    count
}

#[test]
fn a_load_and_the_members_of_a_group_are_started_suspended_and_stopped() {
    let mut console = console_with_topic(80, 24);
    console.keys("p");
    for key in [KeyCode::Tab, KeyCode::Tab, KeyCode::Right, KeyCode::Right, KeyCode::Enter] {
        console.press(key);
    }
    console.keys("c");
    for key in [KeyCode::Tab, KeyCode::Right, KeyCode::Enter] {
        console.press(key);
    }
    console.advance(6_000);
    assert!(record_count(&mut console) > 100);
    assert_eq!(row_with(&console, "shop-readers  ").split_whitespace().nth(1), Some("2"));

    select(&mut console, "writes shop");
    console.keys("S");
    console.advance(1_000);
    let when_suspended = record_count(&mut console);
    console.advance(2_000);
    assert_eq!(record_count(&mut console), when_suspended);
    console.keys("u");
    console.advance(2_000);
    assert!(record_count(&mut console) > when_suspended);

    select(&mut console, "shop-readers-2");
    console.keys("Q");
    console.advance(6_000);
    assert_eq!(row_with(&console, "shop-readers  ").split_whitespace().nth(1), Some("1"));

    select(&mut console, "writes shop");
    console.keys("Q");
    console.advance(1_000);
    let when_stopped = record_count(&mut console);
    console.advance(2_000);
    assert_eq!(record_count(&mut console), when_stopped);
}

#[test]
fn undo_starts_a_killed_broker_although_a_load_was_started_later() {
    let mut console = console_with_topic(120, 36);
    console.keys("K");
    console.execute("produce shop --rate 20/s");
    console.advance(3_000);
    assert_shows(&console.text(), &["1 fault  u undo"]);

    console.keys("u");
    console.advance(3_000);
    assert_shows(&console.text(), &["[● broker 1]", "writes shop"]);
}

#[test]
fn a_failover_is_followed_step_by_step_while_records_scroll() {
    let mut console = console_with_topic(80, 24);
    console.execute("produce shop --rate 20/s");
    console.keys("c");
    console.press(KeyCode::Enter);
    console.keys("lK");
    console.advance(5_000);
    assert_shows(
        &row_with(&console, "Broker 2:"),
        &["✓ killed", "✓ fenced", "✓ 1 new leader", "○ started"],
    );

    let newest = row_with(&console, "▍");
    console.keys("R");
    console.advance(60_000);
    assert_shows(&row_with(&console, "Broker 2:"), &["✓ in sync after", "records copied"]);
    assert_ne!(row_with(&console, "▍"), newest);
}

#[test]
fn groups_open_with_the_worst_and_stay_in_order_and_b_shows_the_next_record() {
    let mut console = console_with_topic(120, 36);
    console.execute("topic create other --partitions 1");
    console.execute("produce shop --partition 1 --count 9");
    console.execute("group reset a-small other --to earliest --execute");
    console.execute("group reset z-large shop-1 --to 4 --execute");
    console.advance(3_000);
    let names = |console: &SimulatedConsole| {
        let groups = console.model.view.groups.as_ref().expect("the list of groups");
        Vec::from_iter(groups.rows.iter().map(|row| (row.name.to_string(), row.lag.current())))
    };

    console.keys("4");
    console.execute("produce other --count 50");
    console.advance(3_000);
    assert_eq!(
        names(&console),
        [("z-large".to_owned(), Some(5)), ("a-small".to_owned(), Some(50))]
    );

    console.keys("b");
    console.advance(500);
    assert_shows(&console.text(), &["from offset 4", "shop-1 @ 4"]);
}

#[test]
fn a_broker_has_a_page() {
    let mut console = console_with_topic(120, 36);
    console.keys("lb");
    console.advance(500);
    assert_shows(
        &console.text(),
        &["Broker 2 ", "rack none", "leads 1 of", "LOG DIRECTORY", "▍shop ", "SETTING"],
    );
}

#[test]
fn the_viewer_notices_that_its_topic_is_deleted() {
    let mut console = console_with_topic(120, 36);
    console.execute("produce shop --count 3 --value old");
    console.keys("5b");
    console.advance(1_000);
    console.execute("topic delete shop");
    console.advance(3_000);
    assert_shows(&console.text(), &["the topic was deleted"]);

    console.execute("topic create shop --partitions 1");
    console.execute("produce shop --count 1 --value new");
    console.advance(3_000);
    assert!(
        row_with(&console, "▍").contains("new") && !console.text().contains(" old"),
        "{}",
        console.text()
    );
}

#[test]
fn a_broker_starts_in_a_paused_or_rewound_simulation_which_stays_paused() {
    for clock_key in [" ", "["] {
        let mut console = console_with_topic(120, 36);
        console.keys("K");
        console.advance(3_000);

        console.keys(clock_key);
        console.keys("R");
        assert_shows(&console.text(), &["[● broker 1]", "PAUSED"]);
    }
}

#[test]
fn deleted_records_leave_the_list() {
    let mut console = console_with_topic(120, 36);
    console.execute("produce shop --partition 0 --count 3 --value first");
    console.execute("produce shop --partition 0 --count 2 --value second");
    console.keys("5bG");
    assert_shows(&console.text(), &["shop-0 @ 0"]);

    console.execute("topic delete-records shop-0 --before 3");
    console.advance(500);
    assert_shows(&console.text(), &["shop-0 @ 3"]);

    console.execute("topic empty shop");
    console.advance(500);
    assert_shows(&console.text(), &["No record from here on yet"]);

    console.execute("produce shop --count 1 --value third");
    console.advance(500);
    assert_shows(&row_with(&console, "▍"), &["third"]);
}

#[test]
fn the_list_opens_at_the_record_that_was_just_sent() {
    // The larger number is more than the list keeps in memory.
    for later_records in [1, 3_000] {
        let mut console = console_with_topic(80, 24);
        console.execute("produce shop --rate 50/s");
        console.type_line("phello");
        console.press(KeyCode::Esc);
        console.execute(&format!("produce shop --count {later_records}"));

        console.type_line("c");
        (0..4).for_each(|_| console.advance(500));
        assert_shows(&row_with(&console, "▍"), &["hello"]);

        console.model.toasts.clear();
        console.press(KeyCode::Esc);
        assert!(console.model.records.is_none(), "{}", console.text());
    }
}

#[test]
fn suggestions_are_directly_below_their_field() {
    let mut console = console_with_topic(80, 24);
    console.execute("topic create warehouse");
    console.advance(500);
    console.keys("c");

    let text = console.text();
    let mut from_field = text.lines().skip_while(|row| !row.contains("▍topic"));
    assert!(from_field.nth(1).is_some_and(|row| row.contains("warehouse")), "{text}");
}

#[test]
fn the_records_that_match_are_saved_and_no_file_is_overwritten() {
    let home = tempfile::tempdir().expect("a folder");
    let file = home.path().join("found.jsonl");
    let mut terminal =
        PtyTerminal::start(up_command(home.path(), &["--ephemeral", "--empty"]), 160, 45);
    terminal.wait_for_text("READY");
    terminal.keys(":topic create shop --partitions 3\r");
    terminal.wait_for_text("shop-2");
    terminal.keys(":produce shop --count 3000\r");
    terminal.wait_until("the records", |terminal| terminal.text().matches(" 1,000 ").count() == 3);

    terminal.keys("5");
    terminal.wait_for_text("b records");
    terminal.keys("b");
    terminal.wait_for_text("OFFSET");
    terminal.keys("/offset < 2\r");
    terminal.wait_for_text("6 match");
    terminal.keys(&format!("s{}\r", file.display()));
    terminal.wait_for_text("Saved 6 records");

    let saved = std::fs::read_to_string(&file).expect("the file");
    let position = |line: &str| {
        let record: serde_json::Value = serde_json::from_str(line).expect("an object on each line");
        format!("{}@{}", record["partition"], record["offset"])
    };
    let mut positions = Vec::from_iter(saved.lines().map(position));
    positions.sort();
    assert_eq!(positions, ["0@0", "0@1", "1@0", "1@1", "2@0", "2@1"]);

    terminal.keys(&format!("s{}\r", file.display()));
    terminal.wait_for_text("exists");
    assert_eq!(std::fs::read_to_string(&file).expect("the file"), saved);
}
