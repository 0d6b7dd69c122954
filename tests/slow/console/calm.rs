//! The screens stay readable with several faults: the legend, the events, the scene, and texts
//! without room.

use crate::support::console::fake::Scenario;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{FakeConsole, dark, patch_view};
use crate::support::sample;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::scene::{Scene, SceneOptions, SceneShape, SceneSymbol};
use kafkarium_view::{
    BrokerId, ConsoleBackend, LedgerView, LostRecords, PartitionName, ViewRequest,
};
use ratatui::layout::Rect;
use std::collections::BTreeSet;

/// A console on three simulated brokers, two seconds after some commands.
fn console_after(lines: &[&str], columns: u16, rows: u16) -> SimulatedConsole {
    let mut console = SimulatedConsole::on(
        InteractiveSim::new(SimRun::interactive(7, 3), 7),
        dark(),
        columns,
        rows,
    );
    lines.iter().for_each(|line| console.execute(line));
    console.advance(2_000);
    console
}

#[test]
fn the_demo_opens_with_orders_which_stays_open_while_other_topics_are_worse() {
    let mut console = console_after(&["demo"], 80, 24);
    assert!(console.text().contains("▍   orders-0"), "{}", console.text());

    console.execute("topic create a --assignment 1,1,1");
    console.execute("kill 1");
    console.advance(3_000);
    assert!(
        console.text().contains("orders-0") && console.text().contains("▾ orders"),
        "{}",
        console.text()
    );

    // No row moves when the selection leaves it.
    console.keys("kk");
    assert!(console.text().contains("▾ orders"), "{}", console.text());
}

#[test]
fn the_free_rows_of_a_large_terminal_show_the_scene_and_keep_the_headline() {
    let console = console_after(&["demo"], 160, 45);
    let text = console.text();
    assert!(
        text.contains("Scene of orders-0")
            && text.contains("1 of 6 partitions shown")
            && text.contains('■'),
        "{text}"
    );
    assert!(text.contains("HEALTHY  14 partitions"), "{text}");
    assert!(console.model.view_request().wire.is_none(), "it needs no capture of messages");
}

#[test]
fn the_legend_has_exactly_the_symbols_of_the_screen() {
    let mut console = console_after(
        &["topic create t --assignment 1:2:3,2:3:1", "produce t --rate 20/s"],
        200,
        36,
    );
    for line in ["run 1s", "disk slow 3 200ms", "link cut 1 2,3", "suspend 2", "kill 3", "heal"] {
        console.execute(line);
        console.advance(2_000);
        let text = console.text();
        let body = console.model.layout().expect("large enough").body;
        let rows: Vec<&str> = text.lines().skip(body.y.into()).take(body.height.into()).collect();
        let clients = rows.iter().position(|row| row.starts_with(" Producers")).expect("a list");
        let (above, legend) = rows[..clients].split_at(clients - 2);
        let symbols = |text: &str| {
            BTreeSet::from_iter(text.chars().filter(|one| "◆★☆●○✕◎▲◌‖⊘≈▽▾▸".contains(*one)))
        };
        assert_eq!(symbols(&legend.concat()), symbols(&above.concat()), "after {line}:\n{text}");
    }
}

#[test]
fn several_faults_of_a_broker_and_of_a_command_are_all_named() {
    for (columns, rows) in [(80, 24), (160, 45)] {
        let mut console =
            console_after(&["topic create t --assignment 1:2:3", "link cut 1 2,3"], columns, rows);
        assert!(console.text().contains("✕ cut from 2, 3"), "{}", console.text());
        console.execute("link lose 2 3 50%");
        console.advance(50);
        assert!(
            !console.text().replace("loses 50 %", "").contains("loses 5"),
            "{}",
            console.text()
        );

        console.execute("kill 2 3");
        console.advance(50);
        let expected = "kill −9 broker 2; kill −9 broker 3";
        assert!(console.text().contains(expected), "{}", console.text());
    }
}

#[test]
fn a_click_on_an_event_selects_it_and_goes_to_its_time() {
    let mut console = console_after(
        &["topic create t --assignment 1:2:3", "run 2s", "disk slow 2 10ms"],
        160,
        45,
    );
    let event = console.model.view.timeline.events.last().expect("the fault").clone();
    let rows = console.text();
    let row = rows.lines().position(|row| row.ends_with(&event.text)).expect("its line") as u16;
    let kind = MouseEventKind::Down(MouseButton::Left);
    console.send(Msg::Mouse(MouseEvent { kind, column: 20, row, modifiers: KeyModifiers::NONE }));
    console.refresh();
    assert_eq!(
        (console.model.cluster.event, console.model.view.at_ms),
        (Some(event.id), event.at_ms + 1)
    );
}

#[test]
fn the_ledger_shows_the_losses_of_other_programs() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 80, 24);
    patch_view(&mut console, |view| {
        let name = PartitionName::new("orders", 0);
        view.health.lost = Some(LostRecords {
            earlier: 0,
            count: kafkarium_view::Measured::Current(214),
            name,
            by_topic: Vec::new(),
            first_offset: 0,
            last_offset: 213,
            partitions: Vec::new(),
            rule: String::new(),
            is_recent: true,
        });
        view.ledger =
            Some(LedgerView { acked: 2_695, readable: 2_695, lost: 214, ..LedgerView::default() });
    });
    let row = |console: &FakeConsole| console.text().lines().nth(3).expect("the row").to_owned();
    assert!(row(&console).contains("214 lost (all producers)"), "{}", row(&console));
    patch_view(&mut console, |view| view.ledger = None);
    assert_eq!(row(&console), " ✕ 214 acknowledged records lost");
}

#[test]
fn records_that_only_the_leader_has_have_a_cell_of_their_own_at_every_scale() {
    for rate in [15, 170] {
        let load = format!("produce t --rate {rate}/s --acks 1");
        let mut console = console_after(&["topic create t --assignment 2:3:1", &load], 80, 24);
        console.execute("link cut 2 1,3");
        console.advance(100);

        let options = SceneOptions {
            partition: PartitionName::new("t", 0),
            layers: Vec::new(),
            selected_broker: None,
            reduced_motion: true,
        };
        let mut request = ViewRequest::default();
        options.add_to_request(&mut request);
        let view = console.stage.view(&request);
        for width in 40..132 {
            let scene = Scene::new(&view, &options, Rect::new(0, 0, width, 14));
            let count = |broker: i32, wanted: SceneSymbol| {
                let is_wanted = |shape: &&SceneShape| {
                    let SceneShape::Symbol { symbol, log: Some(log), .. } = shape else {
                        return false;
                    };
                    *symbol == wanted && log.broker == BrokerId(broker)
                };
                scene.shapes.iter().filter(is_wanted).count()
            };
            let context = format!("{rate}/s in {width} columns");
            assert!(
                count(2, SceneSymbol::Uncommitted) > count(1, SceneSymbol::Uncommitted),
                "{context}"
            );
            assert_eq!(
                count(2, SceneSymbol::Committed),
                count(1, SceneSymbol::Committed),
                "{context}"
            );
        }
    }
}

/// Each two neighbouring words of a screen. A word has its punctuation within it, such as the comma
/// of a number, but not at its end.
fn word_pairs(text: &str) -> BTreeSet<(String, String)> {
    let trim =
        |word: &str| word.trim_matches(|one: char| !one.is_alphanumeric() && one != '…').to_owned();
    let phrases =
        text.lines().flat_map(|row| row.split("  ")).flat_map(|phrase| phrase.split(['│', '╎']));
    let words = phrases
        .map(|phrase| Vec::from_iter(phrase.split(' ').map(trim).filter(|word| !word.is_empty())));
    words
        .flat_map(|words| {
            Vec::from_iter(words.array_windows().map(|[a, b]| (a.clone(), b.clone())))
        })
        .collect()
}

/// A word is cut if a very wide terminal never has it after the same word, but has a longer one
/// that starts with it.
#[test]
fn no_screen_cuts_a_word_or_a_number() {
    let mut cuts = BTreeSet::new();
    for scenario in [Scenario::Failover, Scenario::NoController, Scenario::CatchingUp] {
        for &screen in Screen::ALL {
            let text_at = |columns: u16, rows: u16| {
                let mut console = FakeConsole::dark(scenario, columns, rows);
                console.cluster.link_faults = true;
                console.keys(screen.tab_key());
                // The second group has no coordinator, which needs a long sentence.
                (0..2)
                    .filter(|_| screen == Screen::Groups)
                    .for_each(|_| console.press(KeyCode::Down));
                console.text()
            };
            let whole = word_pairs(&text_at(400, 70));

            for columns in sample(60..=160_u16, 12) {
                let text = text_at(columns, if columns < 100 { 24 } else { 40 });
                // The header has a shorter clock on a narrow terminal.
                for (before, word) in word_pairs(text.split_once('\n').expect("a header").1) {
                    let start = word.trim_end_matches('…');
                    let continues = |(other_before, other): &(String, String)| {
                        let rest = other
                            .strip_prefix(start)
                            .filter(|_| *other_before == before && !start.is_empty());
                        rest.is_some_and(|rest| {
                            rest.trim_start_matches([',', '.']).starts_with(char::is_alphanumeric)
                        })
                    };
                    let is_cut = !whole.contains(&(before.clone(), start.to_owned()))
                        && whole.iter().any(continues);
                    // A single letter is a key.
                    let is_key = start.len() == 1
                        && start == word
                        && !start.starts_with(|one: char| one.is_ascii_digit());
                    if is_cut && !is_key {
                        cuts.insert(format!(
                            "“{before} {word}” on {} at {columns} columns",
                            screen.name()
                        ));
                    }
                }
            }
        }
    }
    assert!(cuts.is_empty(), "{cuts:#?}");
}
