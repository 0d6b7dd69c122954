//! The Partition screen on a scripted cluster: by key and by mouse.

use crate::support::console::fake::Scenario;
use crate::support::console::{dark, partition_console};
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;

#[test]
fn a_partition_on_a_small_and_a_large_terminal() {
    insta::assert_snapshot!(
        "partition_80x24",
        partition_console(Scenario::CatchingUp, dark(), 80, 24).snapshot()
    );
    insta::assert_snapshot!(
        "partition_160x45",
        partition_console(Scenario::CatchingUp, dark(), 160, 45).snapshot()
    );
}

#[test]
fn keys_go_to_other_partitions_replicas_and_offsets_and_back() {
    let mut console = partition_console(Scenario::Failover, dark(), 160, 45);
    console.keys("l");
    assert!(console.text().contains("‹ orders-1 ›"), "{}", console.text());
    console.keys("h");
    assert!(console.text().contains("‹ orders-0 ›"));
    console.keys("jj");
    assert_eq!(console.model.cluster.broker.map(|broker| broker.0), Some(1));
    assert!(console.text().contains("kill 1"), "what a kill would do stands in the hint row");
    let follows = console.model.partition.from;
    console.press(KeyCode::PageUp);
    assert!(console.model.partition.from < follows);
    console.keys("G");
    assert_eq!(console.model.partition.from, follows);
    console.keys("z");
    assert!(console.text().contains("1 record = 4 cells"), "{}", console.text());
    console.keys("zz");
    assert_eq!(console.model.partition.per_cell, 2);
    assert!(console.text().contains("1 cell = 2 records"));
    console.keys("o");
    assert!(console.text().contains("xray orders-0 --offset"), "{}", console.text());
    console.send(Msg::Paste("12,604".into()));
    console.press(KeyCode::Enter);
    assert_eq!(console.model.partition.from, 12_604);
    console.press(KeyCode::Esc);
    assert_eq!(console.model.screen, Screen::Cluster);
    assert!(console.cluster.submitted.is_empty(), "{:?}", console.cluster.submitted);
}

#[test]
fn a_truncation_is_shown_again_frame_by_frame() {
    let mut console = partition_console(Scenario::CatchingUp, dark(), 160, 45);
    console.send(Msg::Tick(10_000));
    console.keys("t");
    let mut steps = Vec::new();
    for step in 0..5 {
        console.send(Msg::Tick(10_000 + step * 1_500));
        steps.push(console.model.partition.current_replay_step(console.model.now_ms));
    }
    assert_eq!(steps, [Some(1), Some(2), Some(3), Some(4), None]);
    console.send(Msg::Tick(10_100));
    assert!(console.text().contains("14 extra "), "{}", console.text());
}

#[test]
fn the_mouse_selects_replicas_scrolls_and_zooms() {
    let mut console = partition_console(Scenario::Failover, dark(), 160, 45);
    let from = console.model.partition.from;
    let mouse =
        |kind, x, y, modifiers| Msg::Mouse(MouseEvent { kind, column: x, row: y, modifiers });
    console.send(mouse(MouseEventKind::ScrollUp, 60, 12, KeyModifiers::NONE));
    assert!(console.model.partition.from < from);
    console.send(mouse(MouseEventKind::ScrollDown, 60, 12, KeyModifiers::CONTROL));
    assert_eq!(console.model.partition.per_cell, 2);
    let row =
        console.text().lines().position(|line| line.contains("● broker 1")).expect("a row") as u16;
    console.send(mouse(MouseEventKind::Down(MouseButton::Left), 60, row, KeyModifiers::NONE));
    assert_eq!(console.model.cluster.broker.map(|broker| broker.0), Some(1));
}
