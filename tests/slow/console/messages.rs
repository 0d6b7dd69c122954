//! The messages screen on a simulated cluster: conditions, offsets, times, following; records that
//! are sent, and resent.

use crate::support::console::assert_shows;
use crate::support::console::dark;
use crate::support::console::simulated::SimulatedConsole;
use kafkarium_command::{ProduceFormInput, RawRecordFields};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::screens::records::RecordsStart;
use kafkarium_tui::theme::Theme;

/// The records of `customers`, twelve of them written by hand, one a tombstone.
fn records_console(theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
    let mut world = SimulatedConsole::new(theme, columns, rows);
    for id in 0..12 {
        let value = format!(
            "{{\"id\":{},\"total\":{}.40,\"items\":[{{\"sku\":\"KB-{id}\",\"qty\":{}}}],\"status\":\"{}\"}}",
            88_200 + id,
            40 * id,
            id % 3 + 1,
            if id % 2 == 0 { "paid" } else { "open" }
        );
        world.produce(&ProduceFormInput {
            topic: "customers".into(),
            record: RawRecordFields {
                key: Some(
                    format!("{}-{}", if id % 4 == 0 { "us" } else { "eu" }, 4_400 + id).into(),
                ),
                value: (id != 5).then_some(value.into()),
                headers: vec![("source".into(), Some("web".into()))],
            },
            count: 1,
            ..ProduceFormInput::default()
        });
    }
    world.advance(1_000);
    world.model.toasts.clear();
    open_records(world)
}

/// The same records at the same moment on another console.
fn reopen(world: SimulatedConsole, theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
    open_records(world.reopen(theme, columns, rows))
}

fn open_records(mut world: SimulatedConsole) -> SimulatedConsole {
    world.keys("/cust");
    world.press(KeyCode::Enter);
    world.keys("b");
    world
}

fn listed_offsets(world: &SimulatedConsole) -> Vec<(i32, i64)> {
    let messages = world.model.records.as_ref().expect("the screen is open");
    messages.iter_in_list_order().map(|(_, record)| (record.partition, record.offset)).collect()
}

#[test]
fn records_are_listed_filtered_and_sent_again() {
    let world = records_console(dark(), 80, 24);
    insta::assert_snapshot!("messages_80x24", world.snapshot());

    let mut world = reopen(world, dark(), 160, 45);
    world.keys("/key ~ eu and value.total >");
    assert_shows(&world.text(), &["where key ~ eu and value.total", "✕ "]);
    world.type_line(" 100");
    world.keys("j");
    assert_shows(&world.text(), &["match of", "oldest first", "2 of "]);
    world.keys("r");
    assert_shows(&world.text(), &["Produce", "customers", "oldest first"]);
}

#[test]
fn no_size_is_too_odd_for_messages() {
    let mut world = records_console(dark(), 60, 16);
    for (columns, rows) in [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)]
    {
        world = reopen(world, dark(), columns, rows);
        for keys in ["", "G", "v"] {
            world.keys(keys);
            assert!(world.text().contains("OFFSET"), "{columns}x{rows}\n{}", world.text());
        }
        world.press(KeyCode::Tab);
        world.keys("jjjG");
        world.keys("/key = (");
        world.press(KeyCode::Esc);
        world.keys("o");
        assert!(world.text().contains("offset"), "{columns}x{rows}\n{}", world.text());
    }
}

#[test]
fn records_are_read_by_condition_offset_time_and_partition() {
    let mut world = records_console(dark(), 120, 36);
    assert_eq!(listed_offsets(&world).len(), 12);
    let newest_first = |all: &[(i32, i64)], partition| {
        let of: Vec<i64> = all
            .iter()
            .filter(|(number, _)| *number == partition)
            .map(|(_, offset)| *offset)
            .collect();
        of.is_sorted_by(|left, right| left > right)
    };
    assert!((0..3).all(|partition| newest_first(&listed_offsets(&world), partition)));
    for (condition, count) in [
        ("key ~ us-", 3),
        ("value.total > 100 and value.status = paid", 4),
        ("value = null", 1),
        ("value.items[0].sku = KB-7", 1),
        ("header.source = web", 12),
        ("partition < 0", 0),
        ("time > -1h", 12),
        ("KB-1", 3),
    ] {
        world.keys("/");
        for _ in 0..80 {
            world.press(KeyCode::Backspace);
        }
        world.type_line(condition);
        assert_eq!(listed_offsets(&world).len(), count, "{condition}\n{}", world.text());
        let messages = world.model.records.as_ref().expect("it is open");
        assert_eq!((messages.read, messages.matched), (12, count as u64), "{condition}");
    }
    // An invalid condition is not sent, and can be corrected.
    world.keys("/");
    world.type_line(" nonsense = 1");
    assert!(
        world.model.records.as_ref().is_some_and(|messages| messages.prompt.is_some()),
        "{}",
        world.text()
    );
    world.press(KeyCode::Esc);
    world.keys("/");
    for _ in 0..80 {
        world.press(KeyCode::Backspace);
    }
    world.press(KeyCode::Enter);
    let all = listed_offsets(&world);
    let (partition, last) = all[0];
    world.keys("o");
    world.type_line(&format!("{partition}:{}", last - 1));
    assert_eq!(
        listed_offsets(&world),
        [(partition, last - 1), (partition, last)],
        "the oldest first"
    );
    world.keys("o");
    world.type_line("start");
    assert_eq!(listed_offsets(&world), all.iter().rev().copied().collect::<Vec<_>>());
    for time in ["1h", "T 0s", "T 6.000s"] {
        world.keys("t");
        world.type_line(time);
        assert_eq!(listed_offsets(&world).len(), 12, "{time}\n{}", world.text());
    }
    world.keys("t");
    world.type_line("1ms");
    assert_eq!(listed_offsets(&world).len(), 0, "all were a second ago");
    world.keys("f");
    assert_eq!(listed_offsets(&world), all);
    assert!(
        world
            .model
            .records
            .as_ref()
            .is_some_and(|messages| messages.query.start == RecordsStart::Newest)
    );
}

#[test]
fn a_record_is_sent_and_sent_again_on_the_same_screen() {
    let mut world = records_console(dark(), 160, 45);
    let before = listed_offsets(&world).len();
    world.keys("p");
    assert!(
        world.text().contains("PART") && world.text().contains("Produce"),
        "both are seen\n{}",
        world.text()
    );
    world.press(KeyCode::Down);
    world.keys("eu-9");
    world.press(KeyCode::Up);
    world.keys("{\"total\":1");
    assert!(world.text().contains("not valid JSON yet"), "{}", world.text());
    world.keys("}");
    world.press(KeyCode::Enter);
    world.press(KeyCode::Esc);
    world.advance(500);
    assert_eq!(listed_offsets(&world).len(), before + 1);
    let newest = |world: &SimulatedConsole| {
        world.model.records.as_ref().and_then(|messages| messages.selected_record().cloned())
    };
    let sent = newest(&world).expect("it came");
    assert_eq!((sent.key.as_deref(), sent.value.as_deref()), (Some("eu-9"), Some("{\"total\":1}")));
    world.keys("r");
    world.press(KeyCode::Enter);
    assert!(world.model.overlays.is_empty(), "it is sent: the next keys are the list's");
    world.advance(500);
    let resent = newest(&world).expect("it came");
    assert_eq!((resent.partition, resent.offset), (sent.partition, sent.offset + 1));
    assert_eq!((resent.key, resent.value, resent.headers), (sent.key, sent.value, sent.headers));
    world.keys("y");
    assert_eq!(world.terminal_cmds.pop(), Some(Cmd::Copy("{\"total\":1}".into())));
}

#[test]
fn rewinding_drops_records_that_were_written_later() {
    let mut world = records_console(dark(), 120, 36);
    assert_eq!(listed_offsets(&world).len(), 12);
    world.execute("rewind 5s");
    world.refresh();
    assert_eq!(listed_offsets(&world).len(), 0, "{}", world.text());
    world.execute("rewind --end");
    world.refresh();
    assert_eq!(listed_offsets(&world).len(), 12);
    world.press(KeyCode::Esc);
    assert!(world.model.records.is_none() && world.text().contains("REPLICAS"), "{}", world.text());
}

#[test]
fn end_returns_from_the_past_of_a_world_before_it_follows() {
    let mut world = records_console(dark(), 120, 36);
    world.execute("rewind 5s");
    world.refresh();
    assert!(world.model.view.is_past());
    world.press(KeyCode::End);
    assert!(!world.model.view.is_past(), "{}", world.text());
    assert_eq!(listed_offsets(&world).len(), 12);
}

#[test]
fn deep_json_is_indented_only_to_a_limit_and_loses_nothing() {
    let mut world = records_console(dark(), 120, 36);
    let value = format!("{}-1.5e3{}", "[".repeat(3_000), "]".repeat(3_000));
    let record = RawRecordFields {
        key: Some("deep".into()),
        value: Some(value.clone().into()),
        headers: Vec::new(),
    };
    let topic = "customers".to_owned();
    world.produce(&ProduceFormInput { topic, record, count: 1, ..ProduceFormInput::default() });
    world.advance(500);

    let value_lines = |world: &SimulatedConsole| -> Vec<String> {
        let lines = &world.model.records.as_ref().expect("it is open").detail.lines[1..];
        lines.iter().map(|line| line.iter().map(|(_, text)| text.as_str()).collect()).collect()
    };
    assert_eq!(value_lines(&world)[..2], ["[", "  ["], "the start is formatted as JSON");

    world.press(KeyCode::Enter);
    let lines = value_lines(&world);
    assert!(lines.len() < 120, "{} lines", lines.len());
    assert_eq!(lines.concat().replace(' ', ""), value);
}

/// With new line breaks in every picture, 300 KB took a third of a core at rest.
#[test]
fn a_value_is_wrapped_once_and_not_for_every_frame() {
    let mut world = records_console(dark(), 120, 36);
    let value = format!("a long text {}", "and so on ".repeat(30_000));
    let topic = "customers".to_owned();
    let key = Some("long".into());
    let record = RawRecordFields { key, value: Some(value.into()), headers: Vec::new() };
    world.produce(&ProduceFormInput { topic, record, count: 1, ..ProduceFormInput::default() });
    world.advance(500);
    let lines = |world: &SimulatedConsole| {
        world.model.records.as_ref().expect("it is open").detail.lines.clone()
    };
    let begin = |world: &SimulatedConsole| {
        world.model.records.as_ref().expect("it is open").detail.lines.as_ptr()
    };
    assert!(lines(&world).len() < 100 && world.text().contains("↵ shows all"), "{}", world.text());
    world.press(KeyCode::Tab);
    assert!(
        lines(&world).len() > 2_000 && world.text().contains("a long text and so on"),
        "{}",
        world.text()
    );
    let before = begin(&world);
    world.advance(500);
    assert_eq!(begin(&world), before);
    let broken = lines(&world).len();
    world.send(Msg::Resize(80, 24));
    assert!(lines(&world).len() > broken, "narrower lines are more");
    world.press(KeyCode::Tab);
    world.keys("j");
    assert!(lines(&world).len() < 20 && world.text().contains("\"id\": 88211"), "{}", world.text());
}

#[test]
fn the_tab_leads_to_the_topics_and_a_selected_record_stays_selected() {
    let mut world = records_console(dark(), 120, 36);
    world.keys("1");
    assert!(
        !world.text().contains("OFFSET") || world.text().contains("PARTITION"),
        "{}",
        world.text()
    );
    world.keys("5");
    assert!(world.model.records.is_none(), "{}", world.text());

    // The topic is still selected.
    world.keys("b");
    world.advance(1_000);
    assert!(world.text().contains("customers-"), "{}", world.text());
    world.keys("jj");
    let selected = world.model.records.as_ref().and_then(|messages| messages.list.selected);
    world.advance(500);
    assert!(selected.is_some());
    assert_eq!(world.model.records.as_ref().and_then(|messages| messages.list.selected), selected);
}

#[test]
fn a_dead_letter_goes_back_to_where_it_came_from() {
    let mut world = records_console(dark(), 120, 36);
    world.keys("b");
    assert!(world.text().contains("no header with its original topic"), "{}", world.text());
    assert!(world.model.overlays.is_empty());
    let headers = [
        ("source", "web"),
        ("kafka_dlt-original-topic", "orders"),
        ("kafka_dlt-original-partition", "\0\0\0\u{2}"),
    ];
    world.produce(&ProduceFormInput {
        topic: "customers".into(),
        record: RawRecordFields {
            key: Some("eu-1".into()),
            value: Some("not yet".into()),
            headers: headers.map(|(name, value)| (name.to_owned(), Some(value.into()))).to_vec(),
        },
        count: 1,
        ..ProduceFormInput::default()
    });
    world.advance(1_000);
    world.keys("b");
    let text = world.text();
    assert!(
        text.contains("not yet") && text.contains("source=web") && !text.contains("kafka_dlt"),
        "{text}"
    );
    let shows = |label: &str, value: &str| {
        text.lines().any(|line| line.contains(label) && line.contains(value))
    };
    assert!(shows("topic", "orders") && shows("partition", "2"), "{text}");
}
