//! The Topics screen on a simulated cluster: topics with settings, a broker that died, and the
//! forms that change them.

use crate::support::console::assert_shows;
use crate::support::console::dark;
use crate::support::console::simulated::SimulatedConsole;
use kafkarium_tui::headline::sentence::HeadlineSeverity;
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::msg::Msg;
use kafkarium_tui::theme::Theme;
use kafkarium_view::PartitionSeverity;

/// The broker that leads `orders-0` is dead for three seconds.
fn after_leader_kill(theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
    let mut world = SimulatedConsole::new(theme, columns, rows);
    world.execute("kill leader of orders-0");
    world.advance(3_000);
    world.model.toasts.clear();
    world
}

#[test]
fn topics_on_a_small_and_a_large_terminal() {
    let world = after_leader_kill(dark(), 80, 24);
    insta::assert_snapshot!("topics_80x24", world.snapshot());
    insta::assert_snapshot!("topics_160x45", world.reopen(dark(), 160, 45).snapshot());
}

#[test]
fn forms_of_topics_judge_and_preview() {
    let mut world = after_leader_kill(dark(), 160, 45);
    world.keys("n");
    world.keys("orders.eu");
    for keys in ["", "", "", "", "90m", "segment.bytes=ten"] {
        world.press(KeyCode::Tab);
        world.keys(keys);
    }
    assert_shows(&world.text(), &["1 h 30 m", "✕ ", "segment.bytes"]);

    let mut world = SimulatedConsole::new(dark(), 80, 24);
    world.keys("jje9");
    assert_shows(&world.text(), &["--partitions 9"]);
}

#[test]
fn a_setting_whose_field_is_emptied_is_the_clusters_again() {
    let mut world = SimulatedConsole::new(dark(), 120, 36);
    let own = |world: &SimulatedConsole| {
        let topics = world.model.view.topics.as_ref().expect("topics");
        topics.detail.as_ref().map(|detail| (detail.row.name.to_string(), detail.row.changed))
    };
    // The second one has no retention of its own to give back.
    for (name, before, after) in [("orders", 2, 1), ("customers", 1, 1)] {
        world.keys("g/");
        world.type_line(name);
        assert_eq!(own(&world), Some((name.to_owned(), before)));
        world.keys("e");
        (0..3).for_each(|_| world.press(KeyCode::Tab));
        (0..12).for_each(|_| world.press(KeyCode::Backspace));
        world.press(KeyCode::Enter);
        // The cluster's retention is not shorter, so there is no question.
        world.advance(1_000);
        assert!(world.model.overlays.is_empty(), "{}", world.text());
        // A reply that has changed nothing has no check mark.
        let level = if before == after { HeadlineSeverity::Notice } else { HeadlineSeverity::Good };
        assert!(
            world.model.toasts.iter().all(|toast| toast.level == level),
            "{:?}",
            world.model.toasts
        );
        assert_eq!(own(&world), Some((name.to_owned(), after)));
        world.press(KeyCode::Esc);
    }
}

#[test]
fn no_size_is_too_odd_for_topics() {
    let mut world = SimulatedConsole::new(dark(), 60, 16);
    for (columns, rows) in [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)]
    {
        world = world.reopen(dark(), columns, rows);
        for keys in ["", "i", "j", "G"] {
            world.keys(keys);
            assert!(world.text().contains("PARTITIONS"), "{columns}x{rows}\n{}", world.text());
        }
        world.press(KeyCode::Tab);
        world.keys("G");
        world.keys("e");
        assert!(world.text().contains("Alter"), "{columns}x{rows}\n{}", world.text());
    }
}

#[test]
fn the_worst_topic_is_on_top_and_counts_are_the_metadatas() {
    let world = after_leader_kill(dark(), 120, 36);
    let topics = world.model.view.topics.as_ref().expect("topics");
    let orders = topics.rows.iter().find(|row| &*row.name == "orders").expect("orders");
    assert_eq!((orders.partitions, orders.replicas, orders.min_isr, orders.changed), (6, 3, 2, 2));
    assert_eq!(orders.under_replicated, 6, "every partition has a copy on each of three brokers");
    assert!(
        orders.bytes > Some(0)
            && orders.records_per_s.rounded() > 30
            && !orders.rate_history.is_empty(),
        "{orders:?}"
    );
    assert!(topics.rows.is_sorted_by_key(|row| row.severity));
    assert_ne!(topics.rows[0].severity, PartitionSeverity::Healthy);
    assert_eq!(topics.own.partitions, topics.rows.iter().map(|row| row.partitions).sum::<u32>());
    assert_eq!(
        topics.rows.iter().find(|row| &*row.name == "customers").expect("it").cleanup,
        "compact"
    );
}

#[test]
fn keys_of_the_screen_open_partitions_and_dialogs() {
    let mut world = SimulatedConsole::new(dark(), 120, 36);
    world.keys("/cust");
    assert_eq!(world.model.view.topics.as_ref().map(|topics| topics.total), Some(1));
    world.press(KeyCode::Enter);
    world.press(KeyCode::Enter);
    let text = world.text();
    assert!(
        text.contains("customers-2") && !text.contains("orders-0"),
        "its partitions on the Cluster screen\n{text}"
    );
    world.keys("5D");
    assert!(world.text().contains("Delete topic customers?"), "{}", world.text());
    world.press(KeyCode::Esc);
    world.press(KeyCode::Esc);
    assert!(world.text().contains("orders"), "Esc first ends the filter\n{}", world.text());
    world.keys("p");
    assert!(world.text().contains("Produce"), "{}", world.text());
}

/// Keys come faster than pictures: what is done is done to the topic that was selected, not to the
/// one that is still shown.
#[test]
fn keys_act_on_what_they_selected() {
    let typed = |keys: &str| {
        let mut world = SimulatedConsole::new(dark(), 120, 36);
        for key in keys.chars() {
            world.send(Msg::Key(KeyEvent::new(KeyCode::Char(key), KeyModifiers::NONE)));
        }
        world.refresh();
        world
    };
    let world = typed("jb");
    assert_eq!(world.model.records.as_ref().map(|messages| &*messages.topic), Some("clicks"));
    assert!(typed("jjD").text().contains("Delete topic customers?"));
    let text = typed("jje").text();
    assert!(text.contains("Alter customers"), "{text}");
}
