//! The console on a company's cluster: six brokers in three racks, and topics with long names.

use crate::support::console::assert_shows;
use crate::support::console::simulated::SimulatedConsole;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_view::BrokerId;

const SIZES: [(u16, u16); 3] = [(80, 24), (120, 36), (160, 45)];

/// A console without colours on a new cluster, after these commands.
fn console_on(run: SimRun, lines: &[&str], (columns, rows): (u16, u16)) -> SimulatedConsole {
    let stage = InteractiveSim::new(run, 1);
    let mut console = SimulatedConsole::on(stage, Theme::new(ThemeName::Mono), columns, rows);
    lines.iter().for_each(|line| console.execute(line));
    console.advance(1_000);
    console
}

/// Brokers 1 and 4 are in the first rack, and only the audit topic has too few replicas for that.
fn company() -> SimulatedConsole {
    let racks = "eu-1a,eu-1b,eu-1c".parse().expect("racks");
    let lines = [
        "topic create acme.audit.events.v1 --assignment 2:1,5:4 --config min.insync.replicas=2",
        "topic create acme.commerce.orders.created.v1 --partitions 12 --replicas 3",
        "topic create acme.commerce.orders.validated.v1 --partitions 12 --replicas 3",
        "topic create acme.payments.authorizations.completed.v2 --partitions 6 --replicas 3",
    ];
    console_on(SimRun::interactive_in_racks(1, 6, &racks, 1), &lines, SIZES[0])
}

fn resize(console: &mut SimulatedConsole, (columns, rows): (u16, u16)) {
    console.send(Msg::Resize(columns, rows));
    console.refresh();
}

/// The first row of the screen that has a text.
fn row_with(console: &SimulatedConsole, text: &str) -> String {
    let screen = console.text();
    let row = screen.lines().find(|row| row.contains(text));
    row.unwrap_or_else(|| panic!("{text} is missing:\n{screen}")).to_owned()
}

#[test]
fn brokers_stand_in_their_racks_and_the_keys_follow_the_columns() {
    let mut console = company();
    for size in SIZES {
        resize(&mut console, size);
        let racks = row_with(&console, "eu-1a");
        let positions = ["eu-1a", "eu-1b", "eu-1c"].map(|name| racks.find(name));
        assert!(positions.is_sorted(), "{racks}");
    }

    let mut visited = Vec::new();
    for _ in 0..6 {
        visited.extend(console.model.cluster.broker);
        console.keys("l");
    }
    assert_eq!(visited, [1, 4, 2, 5, 3, 6].map(BrokerId));
}

#[test]
fn the_screen_names_the_rack_that_is_down_and_the_topic_that_refuses_writes() {
    let mut console = company();
    console.execute("kill 1");
    console.advance(3_000);
    assert!(!console.text().to_lowercase().contains("eu-1a down"), "{}", console.text());
    assert!(!console.text().contains("eu-1a is down"), "broker 4 runs:\n{}", console.text());

    console.execute("kill 4");
    console.advance(3_000);
    for size in SIZES {
        resize(&mut console, size);
        assert_shows(&console.text(), &["RACK eu-1a DOWN", "✕ ", "rack eu-1a is down: kill"]);
        assert!(row_with(&console, "▾ ").contains("audit.events.v1 ⊘"), "{}", console.text());
        assert!(!row_with(&console, "validated").contains('⊘'), "{}", console.text());

        console.keys("w");
        assert_shows(&console.text(), &["Rack eu-1a is down."]);
        console.press(KeyCode::Esc);
    }

    resize(&mut console, SIZES[0]);
    console.keys("G");
    console.press(KeyCode::Enter);
    assert_shows(&row_with(&console, "  … "), &["⊘ acme.audit.events.v1"]);

    console.execute("start rack eu-1a");
    console.advance(5_000);
    assert!(
        !console.text().contains("DOWN") && !console.text().contains(" ⊘ "),
        "{}",
        console.text()
    );
}

#[test]
fn only_what_refuses_writes_is_marked_also_while_no_record_waits() {
    let lines = [
        "topic create bad --assignment 1:3 --config min.insync.replicas=2",
        "topic create fit --assignment 1:3 --config min.insync.replicas=1",
        "topic create large --partitions 40 --replicas 3 --config min.insync.replicas=3",
    ];
    let mut console = console_on(SimRun::interactive(1, 3), &lines, SIZES[1]);
    assert!(!console.text().contains('⊘'), "{}", console.text());

    console.execute("kill 3");
    console.advance(3_000);
    assert_shows(&row_with(&console, "⊘ bad-0"), &["refuses acks=all"]);
    assert_shows(&row_with(&console, "▸ large"), &["large ⊘", "refuses acks=all"]);
    assert!(!row_with(&console, " fit-0  ").contains('⊘'), "{}", console.text());
}

#[test]
fn expanding_and_sorting_change_neither_the_prefix_nor_the_columns() {
    let mut console = company();
    let long = "order-enricher-KSTREAM-AGGREGATE-STATE-STORE-0000000002-changelog";
    console.execute(&format!("topic create {long} --partitions 60 --replicas 3"));
    console.advance(500);

    let prefix_and_columns = |console: &SimulatedConsole| {
        let row = row_with(console, "IN SYNC");
        let (_, rest) = row.split_once("… is ").unwrap_or_else(|| panic!("{}", console.text()));
        let prefix = rest.split([' ', ')']).next().map(str::to_owned);
        let columns = row.chars().enumerate().filter(|(_, character)| *character == '│');
        (prefix, Vec::from_iter(columns.map(|(column, _)| column)))
    };
    let before = prefix_and_columns(&console);
    assert_eq!(before.0.as_deref(), Some("acme."));

    console.keys("G");
    console.press(KeyCode::Enter);
    console.keys("k");
    assert_shows(&row_with(&console, "▾ o"), &["order"]);
    assert_shows(&console.text(), &["   -1 "]);
    for keys in ["", "G", "s", "s", "s", "s"] {
        console.keys(keys);
        assert_eq!(prefix_and_columns(&console), before, "{}", console.text());
    }
}

#[test]
fn rows_below_the_table_neither_collapse_nor_expand_a_topic() {
    let lines = Vec::from_iter((1..=7).map(|n| format!("topic create t{n} --partitions {n}")));
    let lines = Vec::from_iter(lines.iter().map(String::as_str));
    let mut console = console_on(SimRun::interactive(1, 3), &lines, SIZES[0]);
    let expanded = |console: &mut SimulatedConsole| {
        let of_size = |rows| {
            resize(console, (120, rows));
            let topics = console.model.view.rows.rows.iter().filter_map(|row| row.summary.as_ref());
            Vec::from_iter(topics.map(|topic| topic.is_expanded))
        };
        Vec::from_iter((20..50).map(of_size))
    };
    let before = expanded(&mut console);

    let text = "It did not work, for a reason that takes several rows. ".repeat(9);
    console.send(Msg::Notice { is_ok: false, text });
    assert_eq!(expanded(&mut console), before, "a message");
    console.keys(":");
    assert_eq!(expanded(&mut console), before, "without the effect of K");
    console.press(KeyCode::Esc);

    for number in 1..=8 {
        console.execute(&format!("produce t1 --rate 1/s --name writer-{number}"));
    }
    console.advance(1_000);
    assert_eq!(expanded(&mut console), before, "more clients");
}

#[test]
fn a_replica_has_a_lag_in_time_only_while_it_lacks_records() {
    let lines = [
        "topic create busy --assignment 1:2:3",
        "topic create idle --assignment 1:2:3",
        "topic create moved --assignment 3:1:2",
        "produce idle --count 5",
        "produce busy --rate 20/s",
        "produce moved --rate 20/s",
    ];
    let mut console = console_on(SimRun::interactive(1, 3), &lines, SIZES[2]);
    assert!(
        console
            .model
            .view
            .rows
            .rows
            .iter()
            .flat_map(|row| &row.replicas)
            .all(|replica| replica.last_caught_up.is_none())
    );

    console.execute("kill 3");
    console.advance(12_500);
    let last_cell = |console: &SimulatedConsole, name: &str| {
        let row = row_with(console, &format!("  {name}-0  "));
        row.split('│').nth(3).expect("the column of broker 3").trim().to_owned()
    };
    assert!(last_cell(&console, "busy").ends_with("  12 s"), "{}", console.text());
    assert!(last_cell(&console, "moved").contains("≥ 1"), "it never followed:\n{}", console.text());
    assert_eq!(last_cell(&console, "idle"), "✕ dead");

    console.keys("llb");
    assert_shows(&console.text(), &["2 replicas, last caught up 12 s ago in busy-0"]);
    console.press(KeyCode::Esc);
    console.keys("gj2");
    for size in SIZES {
        resize(&mut console, size);
        assert!(
            [", 12 s", ", 12s"].iter().any(|time| console.text().contains(time)),
            "{}",
            console.text()
        );
    }

    console.execute("start 3");
    console.advance(3_000);
    assert!(!console.text().contains("caught up"), "{}", console.text());
}

#[test]
fn the_row_of_a_failover_leaves_a_minute_after_the_repair_or_at_the_next_fault() {
    let lines = ["topic create orders --partitions 1 --replicas 3"];
    let mut console = console_on(SimRun::interactive(1, 3), &lines, SIZES[1]);
    let has_row = |console: &SimulatedConsole| console.text().contains("Broker 2:  ✓ killed");
    let run = |console: &mut SimulatedConsole, lines: &[&str]| {
        lines.iter().for_each(|line| console.execute(line));
        console.advance(500);
    };

    run(&mut console, &["kill 2", "run 70s"]);
    assert!(has_row(&console), "it is not repaired:\n{}", console.text());
    run(&mut console, &["start 2", "run 55s"]);
    assert!(has_row(&console), "{}", console.text());
    run(&mut console, &["run 8s"]);
    assert!(!has_row(&console), "{}", console.text());

    run(&mut console, &["kill 2", "run 3s", "start 2", "run 4s"]);
    assert!(has_row(&console), "{}", console.text());
    run(&mut console, &["link delay 1 3 5ms", "run 1s", "heal"]);
    assert!(!has_row(&console), "it does not return after the fault:\n{}", console.text());
}

#[test]
fn pipelines_are_a_graph_only_if_every_name_fits_whole() {
    let topic = "acme.commerce.orders.validated.v1.DLT";
    let lines = [
        &format!("topic create {topic} --partitions 12")[..],
        &format!("produce {topic} --rate 20/s --name checkout"),
        &format!("consume {topic} --group billing"),
    ];
    let mut console = console_on(SimRun::interactive(1, 3), &lines, SIZES[2]);
    console.advance(3_000);
    console.keys("8");
    assert_shows(&row_with(&console, &format!(" {topic} ")), &["checkout", "billing"]);
    assert_shows(&console.text(), &["╭", "12 partitions"]);

    resize(&mut console, SIZES[1]);
    assert!(!console.text().contains('╭') && console.text().contains(topic), "{}", console.text());
}
