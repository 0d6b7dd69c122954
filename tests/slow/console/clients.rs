//! The lower half of the first screen: the list of clients, their charts, and the timeline.

use crate::support::console::fake::Scenario;
use crate::support::console::simulated::{SimConsoles, SimulatedConsole};
use crate::support::console::{FakeConsole, assert_shows, dark, patch_view};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::msg::Msg;
use kafkarium_view::{
    BrokerState, ClientErrorResource, OWN_CLIENT_ID, ProducerSummary, Rate, SubmittedCommandId,
    UNNAMED_CLIENT,
};
use std::assert_matches;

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
pub(super) fn row_of(screen: &str, word: &str) -> (usize, String) {
    let starts = |row: &str| row.trim_start_matches([' ', '▍', '┃']).starts_with(word);
    let found = screen.lines().enumerate().find(|(_, row)| starts(row));
    let (number, row) = found.unwrap_or_else(|| panic!("no row of {word}:\n{screen}"));
    (number, row.to_owned())
}

/// The bars of a row, each with its column.
pub(super) fn bars(screen: &str, name: &str) -> Vec<(char, usize)> {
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
    assert!(events.take_while(|row| !row.contains("✓ killed")).count() >= 2, "{screen}");

    for (columns, rows) in [(80, 24), (120, 35), (160, 45)] {
        console.send(Msg::Resize(columns, rows));
        console.refresh();
        let screen = console.text();
        let bars = bars(&screen, "shop");
        assert!(bars.len() < usize::from(columns) / 6, "the time before the start is blank");

        // The load has also needed a moment to start.
        let (lowest, column) = *bars[2..].iter().min().expect("a chart");
        let axis = Vec::from_iter(row_of(&screen, "Timeline").1.chars());
        assert!(lowest <= '▃' && axis[column - 1..=column].contains(&'✕'), "{screen}");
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
    assert_shows(&row_of(&screen, "shop").1, &["▲ NOT_ENOUGH_REPLICAS", " 0/s"]);
    assert_shows(&row_of(&screen, "billing").1, &["▲ OFFSET_METADATA_TOO"]);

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
    assert_shows(&row_of(&console.text(), "Producers").1, &["+2 more"]);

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
            application: "shop".into(),
            client_ids: vec!["shop".into()],
            topics: vec!["orders".into()],
            records_per_s: Rate::per_second(40),
        });
    });
    let screen = console.text();
    assert_shows(&row_of(&screen, "shop").1, &["▲ NOT_LEADER_OR_FOLLOWER", "40/s"]);
    assert!(!row_of(&screen, "Producers").1.contains('▲'), "{screen}");

    // A topic that refuses all of its records is not among its topics.
    patch_view(&mut console, |view| view.client_activity.producers[0].topics[0] = "audit".into());
    let screen = console.text();
    assert_shows(&row_of(&screen, "shop").1, &["▲ NOT_LEADER_OR_FOLLOWER", "40/s"]);
    assert_eq!(screen.matches("NOT_LEADER_OR_FOLLOWER").count(), 1, "{screen}");

    patch_view(&mut console, |view| {
        view.client_activity.producers[0].application = "".into();
        view.client_activity.producers[0].client_ids = vec!["".into()];
        view.health.client_errors[0].key.client = UNNAMED_CLIENT.into();
    });
    assert_shows(&row_of(&console.text(), "(no name)").1, &["▲ NOT_LEADER_OR_FOLLOW"]);
}

#[test]
fn an_error_that_clients_retry_leaves_its_row_once_they_succeed_and_w_keeps_it() {
    let mut console = busy_console();
    console.execute("topic create quiet --partitions 1");
    console.execute("consume quiet --group idle --name bob");
    console.advance(3_000);
    console.execute("fail Produce NOT_LEADER_OR_FOLLOWER --for 1s");
    console.execute("fail Fetch NOT_LEADER_OR_FOLLOWER --topic quiet --for 1s");
    console.advance(1_000);
    for name in ["shop", "idle"] {
        assert_shows(&row_of(&console.text(), name).1, &["▲ NOT_LEADER"]);
    }

    console.advance(3_000);
    assert!(!console.text().contains("▲ NOT_LEADER"), "{}", console.text());
    console.press(KeyCode::BackTab);
    console.keys("w");
    assert_shows(&format!("{:?}", console.model.view.explanation), &["got NOT_LEADER_OR_FOLLOWER"]);
}

#[test]
fn j_reaches_every_group() {
    let mut console = busy_console();
    let names = Vec::from_iter((10..50).map(|number| format!("group-{number}")));
    for name in &names {
        console.execute(&format!("group reset {name} jobs --to latest --execute"));
    }
    console.advance(1_000);

    console.press(KeyCode::BackTab);
    let mut screens = String::new();
    for _ in 0..names.len() + 3 {
        console.keys("j");
        screens += &console.text();
    }
    assert_eq!(names.iter().find(|name| !screens.contains(&format!("▍{name} "))), None);
}

#[test]
fn a_long_name_takes_no_row_from_the_selection_or_the_worst_group() {
    let name = "com.example.prod.eu-west-1.billing.invoice-projector.blue";
    let mut console = busy_console();
    console.execute("topic create wide --partitions 30");
    console.execute(&format!("group reset {name} jobs --to earliest --execute"));
    console.type_line("/wide");
    console.advance(25_000);

    console.press(KeyCode::BackTab);
    assert_shows(&console.text(), &["▍shop", ".blue  "]);
    console.keys("j");
    assert_shows(&console.text(), &["▍c", name]);
}

#[test]
fn the_timeline_gets_the_free_rows_and_a_click_finds_its_first_event() {
    let mut console = busy_console();
    console.send(Msg::Resize(120, 38));
    console.execute("kill leader of jobs-0");
    console.advance(3_000);

    let screen = console.text();
    let row = |word| row_of(&screen, word).0;
    assert_eq!(row("Producers") - row("jobs-0"), 3, "only the legend is between them:\n{screen}");
    assert_shows(&screen, &["topic jobs created", "the controller fenced", "ISR of", "new leader"]);

    let row = row("Timeline") as u16 + 1;
    let kind = MouseEventKind::Down(MouseButton::Left);
    console.send(Msg::Mouse(MouseEvent { kind, column: 20, row, modifiers: KeyModifiers::NONE }));
    assert!(console.model.cluster.event.is_some());
}

#[test]
fn the_topics_of_one_request_are_one_event() {
    let mut console = busy_console();
    console.execute("demo");
    console.advance(500);
    console.execute("topic create later");
    console.advance(1_000);

    let texts = console.model.view.timeline.events.iter().map(|event| &event.text);
    let created = Vec::from_iter(texts.filter(|text| text.contains(" created")));
    assert!(created.iter().any(|text| *text == "3 topics created"), "{created:?}");
    assert!(created.iter().any(|text| text.starts_with("topic later created")), "{created:?}");
}

#[test]
fn the_ledger_names_the_loads_and_calls_no_deleted_record_readable() {
    let mut console = busy_console();
    assert_shows(&console.text(), &["to built-in producers", " readable", "0 lost"]);

    console.execute("config alter topic jobs --set retention.ms=2000 --set segment.ms=1000");
    console.advance(10_000);
    let screen = console.text();
    assert!(screen.contains("to built-in producers") && !screen.contains("readable"), "{screen}");
    assert!(console.model.view.ledger.is_some_and(|ledger| ledger.readable > 1_500));
}

#[test]
fn a_concealed_view_lists_the_loads_as_producers() {
    let mut console = busy_console();
    let mut view = (*console.model.view).clone();
    view.conceal_causes(None);
    console.send(Msg::View(view.into()));

    let screen = console.text();
    assert_shows(&row_of(&screen, "shop").1, &["writes jobs", "/s", "▆"]);
    assert!(console.model.view.own_clients.is_empty());
}

#[test]
fn a_dedicated_controller_has_its_name_among_the_faults() {
    let mut sim = SimConsoles::with_controllers(3, 3);
    sim.execute("kill 102");
    sim.execute("suspend 103");
    sim.execute("kill 1");
    sim.refresh();

    let texts = Vec::from_iter(sim.consoles[0].view.faults.iter().map(|fault| &*fault.text));
    assert_eq!(texts, ["broker 1 killed", "controller 103 suspended", "controller 102 killed"]);
}

#[test]
fn the_header_begins_with_the_port_of_a_running_broker() {
    for columns in 60..=200 {
        let mut console = FakeConsole::dark(Scenario::Failover, columns, 30);
        patch_view(&mut console, |view| view.brokers[0].state = BrokerState::Killed);

        let screen = console.text();
        let header = screen.lines().next().expect("a header");
        let first_port = header.find(":909").map(|at| &header[at..at + 5]);
        assert_matches!(first_port, None | Some(":9094"), "{header}");
    }
}

#[test]
fn the_form_shows_a_write_that_waits_and_does_not_send_it_again() {
    let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
    console.select("orders", 0);
    console.keys("phello");
    console.press(KeyCode::Enter);
    let input = console.cluster.produced[0].clone();
    assert!(!console.text().contains("is waiting"), "the reply has ended the wait");

    let id = SubmittedCommandId(u64::MAX);
    console.send(Msg::WriteStarted(id, Box::new(input.clone())));
    console.press(KeyCode::Enter);
    patch_view(&mut console, |view| {
        view.at_ms += 6_000;
        let error = &mut view.health.client_errors[0];
        error.key.client = OWN_CLIENT_ID.into();
        error.key.resource = ClientErrorResource::Topic(input.topic.as_str().into());
        error.last_ms = view.at_ms;
    });
    assert_shows(
        &console.text(),
        &["The write is waiting for 6 s.", "▲ NOT_LEADER_OR_FOLLOWER on"],
    );
    assert_eq!(console.cluster.produced.len(), 1);

    console.keys("another");
    console.press(KeyCode::Enter);
    assert_eq!(console.cluster.produced.len(), 2);
}
