//! Replica lag always has its number, a long name takes no column, and numbers sort.

use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_base::time::Instant;
use kafkarium_command::Reply;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::msg::Msg;
use kafkarium_view::ClusterView;
use serde_json::json;

const LONG_NAME: &str = "scoring-KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog";

fn console_of(brokers: u8) -> SimulatedConsole {
    SimulatedConsole::on(
        InteractiveSim::new(SimRun::interactive(7, i32::from(brokers)), 7),
        dark(),
        80,
        24,
    )
}

/// The last letters of the names that start with `prefix`, in the order of their first rows.
fn order_of(console: &SimulatedConsole, prefix: &str) -> String {
    let screen = console.text();
    let rows = screen.lines().skip(3);
    rows.filter_map(|row| row.split_once(prefix)?.1.chars().next()).take(3).collect()
}

#[test]
fn every_dead_replica_has_its_lag_beside_long_names() {
    for (brokers, dead_count) in [(3, 1), (5, 1), (9, 1), (9, 4)] {
        let mut console = console_of(brokers);
        for topic in ["jobs", LONG_NAME, &format!("{LONG_NAME}-2")] {
            console.execute(&format!("topic create {topic} --partitions 1 --replicas {brokers}"));
        }
        (0..dead_count).for_each(|index| console.execute(&format!("stop {}", brokers - index)));
        console.advance(4_000);
        console.execute("produce jobs --count 437");
        console.advance(2_000);

        for (columns, rows) in [(80, 24), (120, 35)] {
            console.send(Msg::Resize(columns, rows));
            console.refresh();
            let screen = console.text();
            let row = screen.lines().find(|row| row.starts_with('▍')).expect("a selection");
            assert_eq!(row.matches("437 │").count(), usize::from(dead_count), "{screen}");
            assert!(row.matches('│').count() > usize::from(brokers), "{screen}");

            // Other magnitudes have other widths.
            for (lag, texts) in
                [(9_999, ["9.9k", "9,999"]), (12_345, ["12.3k"; 2]), (98_765_432, ["98.7M"; 2])]
            {
                let mut view = ClusterView::clone(&console.model.view);
                let replicas = view.rows.rows.iter_mut().flat_map(|row| &mut row.replicas);
                replicas
                    .filter(|replica| replica.behind > 0)
                    .for_each(|replica| replica.behind = lag);
                console.send(Msg::View(view.into()));

                let screen = console.text();
                assert!(texts.iter().any(|text| screen.contains(&format!("{text} │"))), "{screen}");
            }
        }
    }
}

#[test]
fn one_long_name_leaves_the_other_columns_their_place() {
    let mut console = console_of(3);
    for name in ["jobs", LONG_NAME] {
        console.execute(&format!("topic create {name} --partitions 1"));
        console.execute(&format!("group reset {name} jobs --to earliest --execute"));
        console.advance(1_000);

        for (tab, texts) in [
            ("1", ["◆ leader", "lag 0"]),
            ("4", ["MEMBERS", "LAST 60 S"]),
            ("5", ["RECORDS/S", "SIZE"]),
        ] {
            console.keys(tab);
            assert_shows(&console.text(), &texts);
        }
    }
}

#[test]
fn the_worst_come_first_by_lag_and_numeric_columns_sort() {
    let mut console = console_of(5);
    console.send(Msg::Resize(120, 35));
    for (name, min_isr) in [("a", 2), ("b", 1), ("c", 3)] {
        console.execute(&format!("topic create topic-{name} --partitions 1 --replicas 5 --config min.insync.replicas={min_isr}"));
    }
    console.execute("stop 5");
    for (name, records, offset) in [("a", 40, 0), ("b", 90, 10), ("c", 60, 40)] {
        console.execute(&format!("produce topic-{name} --count {records}"));
        console.advance(1_000);
        console.execute(&format!("group reset group-{name} topic-{name} --to {offset} --execute"));
    }
    console.advance(3_000);

    console.keys("s");
    assert_eq!(order_of(&console, "topic-"), "bca", "{}", console.text());
    assert_eq!(order_of(&console, "group-"), "bac", "{}", console.text());

    console.execute("topic replicate topic-a 3");
    console.execute("consume topic-c --group group-d --name reader");
    console.advance(5_000);
    console.keys("5ss");
    for (heading, order) in
        [("MIN ISR", "cab"), ("REPLICAS", "bca"), ("LAG", "bac"), ("RECORDS", "bca")]
    {
        console.keys("s");
        assert_shows(&console.text(), &[&format!("{heading} ↓")]);
        assert_eq!(order_of(&console, "topic-"), order, "{}", console.text());
    }

    console.keys("4sss");
    assert_shows(&console.text(), &["MEMBERS ↓"]);
    assert_eq!(order_of(&console, "group-"), "dab", "{}", console.text());
}

/// Clicks the last place on the screen that has a text.
fn click_on(console: &mut SimulatedConsole, text: &str) {
    click_without_refresh(console, text);
    console.refresh();
}

/// The same, but the console keeps a view that the test has changed.
fn click_without_refresh(console: &mut SimulatedConsole, text: &str) {
    let screen = console.text();
    let places = (0..)
        .zip(screen.lines())
        .filter_map(|(y, row)| Some((row.split_once(text)?.0.chars().count() as u16, y)));
    let (column, row) = places.last().unwrap_or_else(|| panic!("no {text} in\n{screen}"));

    let kind = MouseEventKind::Down(MouseButton::Left);
    console.send(Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE }));
}

/// The rows below the one with a heading.
fn rows_below(console: &SimulatedConsole, heading: &str) -> Vec<String> {
    let screen = console.text();
    assert_shows(&screen, &[heading]);
    screen.lines().skip_while(|row| !row.contains(heading)).skip(1).map(str::to_owned).collect()
}

#[test]
fn the_first_screen_sorts_all_groups_and_not_only_those_in_view() {
    let mut console = console_of(3);
    console.execute("topic create jobs --partitions 1");
    console.execute("produce jobs --count 120");
    console.advance(1_000);
    for number in 0..30 {
        let offset = (number + 10) % 30;
        console.execute(&format!("group reset group-{number:02} jobs --to {offset} --execute"));
    }
    console.advance(3_000);
    console.press(KeyCode::BackTab);

    for (keys, heading, first) in [
        ("ss", "by lag ↓", "▍group-20"),
        ("I", "by lag ↑", "▍group-19"),
        ("ss", "by state ↑", "▍group-20"),
        ("sI", "by name ↓", "▍group-29"),
    ] {
        console.keys(keys);
        assert_shows(&rows_below(&console, heading)[0], &[first]);
    }

    console.execute("consume jobs --group group-07 --name reader");
    console.advance(5_000);
    console.keys("ss");
    click_on(&mut console, "s sort");
    assert_shows(&rows_below(&console, "by members ↓")[0], &["group-07"]);
}

#[test]
fn clients_pipelines_and_tables_without_a_selection_sort_by_their_numbers() {
    let mut console = console_of(3);
    console.execute("topic create jobs --partitions 1");
    for (name, rate) in [("a", 9), ("b", 100), ("c", 30)] {
        console.execute(&format!("produce jobs --rate {rate}/s --name load-{name}"));
    }
    console.advance(6_000);
    let loads_below = |console: &SimulatedConsole, heading| -> String {
        let rows = rows_below(console, heading);
        // The details at the left of the traffic name the loads too.
        rows.iter().filter_map(|row| row.rsplit_once("load-")?.1.chars().next()).take(3).collect()
    };

    console.keys("8ss");
    assert_eq!(loads_below(&console, "RECORDS/S ↓"), "bca");
    console.keys("j");
    assert!(rows_below(&console, "RECORDS/S ↓")[1].starts_with('▍'), "{}", console.text());
    console.press(KeyCode::Esc);
    assert_shows(&console.text(), &["  ≡ jobs"]);

    console.send(Msg::Resize(160, 45));
    console.type_line("/jobs");
    click_on(&mut console, "RECORDS/S");
    assert_eq!(loads_below(&console, "RECORDS/S ↓"), "bca");
    console.keys("I");
    assert_eq!(loads_below(&console, "RECORDS/S ↑"), "acb");

    console.keys("1");
    console.press(KeyCode::BackTab);
    console.keys("s");
    assert_eq!(loads_below(&console, "by rate ↓"), "bca");

    console.keys("2ss");
    let sequences = |console: &SimulatedConsole, heading| -> Vec<u64> {
        let rows = rows_below(console, heading);
        let numbers = rows.iter().filter_map(|row| Some(row.split_once("– idempotent")?.0));
        numbers.filter_map(|row| row.split_whitespace().nth_back(1)?.parse().ok()).collect()
    };
    let descending = sequences(&console, "SEQUENCE ↓");
    console.keys("I");
    let ascending = sequences(&console, "SEQUENCE ↑");
    assert!(ascending.len() == 3 && ascending.is_sorted(), "{}", console.text());
    assert!(ascending.iter().rev().eq(&descending));
}

#[test]
fn the_list_of_pipelines_sums_the_rates_of_a_producer_of_several_topics() {
    let mut console = console_of(3);
    console.execute("demo");
    console.advance(8_000);
    console.keys("8ss");

    let rows = rows_below(&console, "RECORDS/S ↓");
    let rate = rows[0].split_whitespace().find_map(|word| word.parse::<u32>().ok());
    assert!(rows[0].contains("demo") && matches!(rate, Some(160..=240)), "{}", console.text());
}

#[test]
fn log_directories_sort_by_each_column_in_both_directions() {
    let mut console = console_of(3);
    console.send(Msg::Resize(120, 35));
    console.execute("topic create jobs --partitions 1");
    console.advance(2_000);
    console.keys("b");
    console.advance(500);
    assert_shows(&console.text(), &["LOG DIRECTORY"]);

    // Each column has its own order, and as texts the sizes would have another.
    let log_dirs = json!([
        { "path": "/disk-b", "replicas": 100, "bytes": 900, "usable_bytes": 3 << 20 },
        { "path": "/disk-a", "replicas": 9, "bytes": 2 << 20, "usable_bytes": 800 << 10 },
        { "path": "/disk-c", "replicas": 30, "bytes": 50 << 10, "usable_bytes": 1 << 30 },
    ]);
    let reply = Reply::success_with_data("", json!({ "log_dirs": log_dirs }));
    console.send(Msg::QueryReply("broker describe 1".to_owned(), reply));
    assert_eq!(order_of(&console, "/disk-"), "bac", "{}", console.text());

    for (heading, orders) in [
        ("REPLICAS", ["bca", "acb"]),
        ("FREE", ["cba", "abc"]),
        ("SIZE", ["acb", "bca"]),
        ("LOG DIRECTORY", ["abc", "cba"]),
    ] {
        for order in orders {
            click_without_refresh(&mut console, heading);
            assert_eq!(order_of(&console, "/disk-"), order, "{heading}\n{}", console.text());
        }
    }
}

#[test]
fn the_delivered_records_of_a_share_group_sort_by_each_column_in_both_directions() {
    let mut console = console_of(3);
    console.send(Msg::Resize(160, 50));
    console.execute("topic create jobs --partitions 1");
    console.execute("consume jobs --group crew --protocol share --name reader");
    console.execute("produce jobs --rate 5/s");
    console.advance(8_000);
    console.keys("4");

    // As texts, these offsets and times would have another order.
    let mut view = ClusterView::clone(&console.model.view);
    let now_ms = view.at_ms;
    let range = |member: &str, first, state, deliveries, lock_ms: u64| ShareRecordRange {
        first,
        last: first,
        state,
        deliveries,
        member: Some(member.into()),
        until: Some(Instant::from_millis(now_ms + lock_ms)),
    };
    let group = view.groups.as_mut().and_then(|groups| groups.detail.as_mut()).expect("a group");
    group.shared[0].ranges = vec![
        range("worker-b", 9, ShareRecordState::Archived, 5, 900),
        range("worker-a", 80, ShareRecordState::Available, 1, 3_000),
        range("worker-c", 1_200, ShareRecordState::Acquired, 2, 20_000),
    ];
    console.send(Msg::View(view.into()));
    assert_eq!(order_of(&console, "worker-"), "bac", "{}", console.text());

    for (heading, orders) in [
        ("TRIES", ["bca", "acb"]),
        ("OFFSETS", ["bac", "cab"]),
        ("STATE", ["cba", "abc"]),
        ("LOCK", ["cab", "bac"]),
        // The space tells it from the heading of the rebalances below.
        ("MEMBER ", ["abc", "cba"]),
    ] {
        for order in orders {
            click_without_refresh(&mut console, heading);
            assert_eq!(order_of(&console, "worker-"), order, "{heading}\n{}", console.text());
        }
    }
}
