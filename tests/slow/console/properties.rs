//! What holds for every list, form and key bar, on every screen and in every dialog, at several
//! sizes. The cluster has nine brokers, and either long names that differ only in their middle, or
//! names of many styles and lengths without a common prefix.

use crate::support::console::dark;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::sample;
use kafkarium_base::prng::Prng;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::draw::{draw_console, regions_of};
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::list::DrawnList;
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::regions::Target;
use kafkarium_tui::screenshot::to_text;
use kafkarium_tui::update::update;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::assert_matches;
use std::collections::BTreeSet;

/// The most common size is first, because a sample takes only that one.
const SIZES: [(u16, u16); 3] = [(80, 24), (60, 16), (160, 45)];

/// The keys that open each screen and pane from the first screen.
const SCREENS: [&str; 22] = [
    "", "v", "\t", "2", "3", "3\n", "4", "4\t", "4\t\t", "5", "5\t", "5b", "5b\n", "4b", "b", "6",
    "7", "7\t", "7\t\t", "8", "9", "0",
];
/// The keys that open each form.
const FORMS: [&str; 10] = ["n", "p", "c", "5e", "5br", "4R", "7\n", "7W", "7C", "7T"];
/// The keys that open the other dialogs, and the fields of screens.
const DIALOGS: [&str; 12] =
    ["?", ":", "w", "x", "X", "D", "4D", "4x", "5x", "5/", "5b/", ":topics\n"];

fn company() -> SimulatedConsole {
    let mut console =
        SimulatedConsole::on(InteractiveSim::new(SimRun::interactive(5, 9), 5), dark(), 80, 24);
    for team in ["billing", "shipping"] {
        for entity in
            ["customer", "customer-address", "invoice", "invoice-line", "payment", "refund"]
        {
            for event in ["created", "updated", "dead-letter"] {
                let topic = format!("com.example.prod.eu-west-1.{team}.{entity}.{event}.v1");
                console.execute(&format!("topic create {topic} --partitions 2 --replicas 3"));
                console.execute(&format!(
                    "produce {topic} --count 3 --key 山田 --value {{\"total\":1}}"
                ));
                console.execute(&format!(
                    "group reset com.example.prod.{team}.{entity}-{event}-projector.blue {topic} --to earliest --execute"
                ));
            }
        }
    }

    with_traffic(
        console,
        "com.example.prod.eu-west-1.billing.customer.created.v1",
        "com.example.prod.audit.blue",
    )
}

fn plant() -> SimulatedConsole {
    let mut console =
        SimulatedConsole::on(InteractiveSim::new(SimRun::interactive(5, 9), 5), dark(), 80, 24);
    let short = "2026-stocktake SAP_IDOC_MATMAS_IN SAP_IDOC_MATMAS_OUT WMS_PICK_CONFIRM _connect-status a \
                 erp-pg01.public.purchase_orders erp-pg01.public.purchase_order_lines telemetry \
                 test test2 work-orders work-orders.DLT";
    let mut topics = Vec::from_iter(short.split(' ').map(str::to_owned));
    for application in ["oee-calculator", "maintenance-scoring-v2"] {
        for end in ["03-changelog", "03-repartition", "11-changelog"] {
            topics.push(format!("{application}-KSTREAM-AGGREGATE-STATE-STORE-00000000{end}"));
        }
    }

    let mut rng = Prng::new(5);
    for (index, topic) in topics.iter().enumerate() {
        let group = match index % 4 {
            0 => format!("anonymous.{}", rng.uuid()),
            1 => format!("spark-kafka-source-{}--1804289383-driver-0", rng.uuid()),
            _ => format!("console-consumer-{}", rng.next_below(99_999)),
        };
        console.execute(&format!("topic create {topic} --partitions 2 --replicas 3"));
        console.execute(&format!("produce {topic} --count 3"));
        console.execute(&format!("group reset {group} {topic} --to earliest --execute"));
    }
    with_traffic(console, &topics[0], "WMS_PICK_WORKER")
}

/// Adds a load, two consumers and two faults.
fn with_traffic(mut console: SimulatedConsole, topic: &str, group: &str) -> SimulatedConsole {
    console.execute(&format!("produce {topic} --rate 10/s --name shop"));
    for member in 1..=2 {
        console.execute(&format!("consume {topic} --group {group} --name audit-{member}"));
    }
    console.execute("link delay 1 to 2 20ms");
    console.execute("link delay 1 to 3 20ms");
    console.advance(5_000);
    console
}

/// Replaces the console by a new one of a size, and presses keys in it.
fn open(console: &mut SimulatedConsole, (columns, rows): (u16, u16), keys: &str) {
    console.model =
        Model::new(dark(), console.model.commands.clone(), Rect::new(0, 0, columns, rows));
    console.refresh();
    for key in keys.chars() {
        console.press(match key {
            '\n' => KeyCode::Enter,
            '\t' => KeyCode::Tab,
            key => KeyCode::Char(key),
        });
    }
}

fn draw(model: &Model) -> Buffer {
    let mut buffer = Buffer::empty(model.area);
    draw_console(model, &model.view, &model.theme, model.area, &mut buffer);
    buffer
}

fn text_in(buffer: &Buffer, area: Rect) -> String {
    area.positions().map(|at| buffer[at].symbol()).collect::<String>().trim().to_owned()
}

/// The letters and digits of a text, which stay the same however it is broken into lines.
fn letters(text: &str) -> String {
    text.chars().filter(char::is_ascii_alphanumeric).collect()
}

fn lists(model: &Model) -> Vec<DrawnList> {
    let regions = regions_of(model);
    let list = |(_, target): &(Rect, Target)| {
        if let Target::List(list) = target { Some(list.clone()) } else { None }
    };
    regions.reachable().filter_map(list).collect()
}

/// The keys in the last row, each with its area. The area of an entry's first key is the whole
/// entry.
fn key_bar(model: &Model) -> Vec<(Rect, KeyEvent)> {
    let keys = regions_of(model).0.into_iter().filter(|(area, _)| area.y + 1 == model.area.height);
    keys.filter_map(
        |(area, target)| if let Target::Key(key) = target { Some((area, key)) } else { None },
    )
    .collect()
}

/// The name of the selected topic, partition or group.
fn selected_name(model: &Model) -> Option<String> {
    match model.screen {
        Screen::Cluster => {
            model.cluster.list.selected.as_ref().filter(|name| !name.is_internal()).map(|name| {
                if name.is_all_of_topic() { name.topic.to_string() } else { name.to_string() }
            })
        }
        Screen::Groups => model.groups.list.selected.as_deref().map(str::to_owned),
        _ => model.topics.list.selected.as_deref().map(str::to_owned),
    }
}

#[test]
fn different_items_never_look_the_same_and_the_selected_one_is_visible_with_its_whole_name() {
    check_names(company());
}

#[test]
fn names_without_a_common_prefix_stay_distinct_too() {
    check_names(plant());
}

fn check_names(mut console: SimulatedConsole) {
    for size in sample(SIZES, 3) {
        for keys in ["", "4", "5"] {
            open(&mut console, size, keys);
            for _ in 0..14 {
                let name = selected_name(&console.model).expect("a selection");
                let screen = console.text();
                assert!(
                    letters(&screen).contains(&letters(&name)) || name.len() + 2 > size.0.into(),
                    "{name}\n{screen}"
                );
                assert!(screen.contains('▍'), "{screen}");

                // The rows of these lists have the same numbers, so only their names distinguish
                // them.
                let names = screen.lines().filter_map(|row| {
                    row.split_whitespace().find(|word| word.contains('…') && word.len() > 12)
                });
                let names: Vec<&str> = names.collect();
                assert_eq!(BTreeSet::from_iter(&names).len(), names.len(), "{screen}");
                console.press(KeyCode::Down);
            }
        }

        // The fields of a message repeat, and so does the text of a command.
        for keys in SCREENS.iter().chain(&DIALOGS).filter(|keys| !keys.starts_with('3')) {
            open(&mut console, size, keys);
            for key in [KeyCode::PageDown, KeyCode::PageDown, KeyCode::Up] {
                let buffer = console.buffer();
                for list in lists(&console.model).iter().filter(|list| list.total > 0) {
                    let rows = list.rows.rows().take(list.total - list.first);
                    let rows: Vec<String> = rows.map(|row| text_in(&buffer, row)).collect();
                    assert_eq!(
                        BTreeSet::from_iter(&rows).len(),
                        rows.len(),
                        "{keys:?}\n{}",
                        to_text(&buffer)
                    );

                    let is_visible = (list.first..list.first + rows.len()).contains(&list.selected);
                    assert!(
                        is_visible || !list.is_focused,
                        "{keys:?} {list:?}\n{}",
                        to_text(&buffer)
                    );
                }
                console.press(key);
            }
        }
    }
}

#[test]
fn a_wider_terminal_never_shows_less_and_what_is_left_out_is_counted() {
    check_widths(company());
}

#[test]
fn names_without_a_common_prefix_grow_with_the_terminal_too() {
    check_widths(plant());
}

fn check_widths(mut console: SimulatedConsole) {
    for keys in SCREENS.iter().chain(&FORMS).chain(&DIALOGS) {
        open(&mut console, (60, 24), keys);
        console.press(KeyCode::Down);
        let mut earlier_keys = Vec::new();
        let mut earlier_name_cells = 0;
        for columns in sample((60..=240).step_by(18), 4) {
            console.send(Msg::Resize(columns, 24));
            let screen = console.text();

            // On a wide terminal the Partition screen has all its tables, and needs no key for
            // them.
            let mut bar: Vec<KeyCode> =
                key_bar(&console.model).into_iter().map(|(_, key)| key.code).collect();
            bar.retain(|key| *key != KeyCode::Tab || *keys != "2");
            assert!(
                earlier_keys.iter().all(|key| bar.contains(key)),
                "{keys:?} {earlier_keys:?}\n{screen}"
            );
            earlier_keys = bar;

            if ["", "4", "5"].contains(keys) {
                let selected_row =
                    screen.lines().find(|row| row.starts_with('▍')).expect("a selection");
                let name =
                    selected_row.split_whitespace().find(|word| word.len() > 8).expect("a name");
                let prefix =
                    screen.split_once("… is ").and_then(|(_, rest)| rest.split([')', ' ']).next());
                let name = name.strip_prefix('…').map_or(name.to_owned(), |rest| {
                    format!("{}{rest}", prefix.expect("a heading"))
                });
                assert!(
                    name.chars().count() >= earlier_name_cells,
                    "{keys:?} {earlier_name_cells}\n{screen}"
                );
                earlier_name_cells = name.chars().count();
            }

            for list in
                lists(&console.model).iter().filter(|list| list.total > list.rows.height.into())
            {
                let hidden = list.total - usize::from(list.rows.height);
                let is_counted = [format!("of {}", list.total), format!("{hidden} more")]
                    .iter()
                    .any(|it| screen.contains(it));
                // The first screen also counts the groups that the host has left out.
                let groups = console.model.view.group_summaries.iter();
                let omitted: usize = groups.map(|all| all.total - all.rows.len()).sum();
                assert!(
                    is_counted || screen.contains(&format!("+{} more", hidden + omitted)),
                    "{keys:?} {list:?}\n{screen}"
                );
            }
        }
    }
}

#[test]
fn moving_through_a_form_changes_no_value_and_it_runs_the_command_that_it_shows() {
    let mut console = company();
    for (size, keys) in sample(SIZES, 3).into_iter().flat_map(|size| FORMS.map(|keys| (size, keys)))
    {
        open(&mut console, size, keys);
        assert_matches!(
            console.model.overlays.last(),
            Some(Dialog::Form(_)),
            "{keys:?}\n{}",
            console.text()
        );
        if keys == "n" {
            console.keys("invoices");
        }

        let submit = |model: &Model| update(&mut model.clone(), Msg::Key(KeyCode::Enter.into()));
        let before = submit(&console.model);
        let screen = console.text();
        for (forward, back) in [(KeyCode::Down, KeyCode::Up), (KeyCode::Tab, KeyCode::BackTab)] {
            for key in [forward; 12].into_iter().chain([back; 12]) {
                console.send(Msg::Key(key.into()));
            }
            assert_eq!(submit(&console.model), before, "{keys:?}\n{screen}\n{}", console.text());
        }

        for cmd in before.iter().filter(|_| size.1 >= 24) {
            if let Cmd::Submit(line) = cmd {
                assert!(letters(&screen).contains(&letters(line)), "{line}\n{screen}");
            }
        }
    }
}

#[test]
fn each_key_of_the_key_bar_does_something_and_a_click_on_it_does_the_same() {
    let mut console = company();
    let effect = |model: &Model, msg: Msg| {
        let mut model = model.clone();
        let cmds = update(&mut model, msg);
        (cmds, model.view_request(), draw(&model))
    };

    for size in sample([(140, 24), (60, 16)], 2) {
        for keys in SCREENS.iter().chain(&FORMS).chain(&DIALOGS) {
            open(&mut console, size, keys);
            let model = &console.model;
            let nothing = (Vec::new(), model.view_request(), draw(model));
            let bar = key_bar(model);
            let has = |code| bar.iter().any(|(_, key)| key.code == code);
            assert!(
                has(KeyCode::Char('?')) && has(KeyCode::Char('q')) || has(KeyCode::Esc),
                "{}",
                console.text()
            );

            for (area, key) in &bar {
                let kind = MouseEventKind::Down(MouseButton::Left);
                let click =
                    MouseEvent { kind, column: area.x, row: area.y, modifiers: KeyModifiers::NONE };
                assert!(
                    effect(model, Msg::Mouse(click)) == effect(model, Msg::Key(*key)),
                    "{key:?}\n{}",
                    console.text()
                );

                // Of two keys for opposite directions, one has no effect at the end of a list.
                let mut of_entry = bar.iter().filter(|(other, _)| other.intersects(*area));
                let has_effect = of_entry.any(|(_, key)| effect(model, Msg::Key(*key)) != nothing);
                assert!(has_effect || area.width <= 4, "{key:?}\n{}", console.text());
            }
        }
    }
}
