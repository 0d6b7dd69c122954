//! The Groups screen on a scripted cluster: a group whose coordinator died, a stable one of KIP-848, one without members, and many.

use crate::support::console::fake::Scenario;
use crate::support::console::{FakeConsole, dark, style_grid, theme};
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::screens::groups::GroupsPane;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::{ColorDepth, Theme, ThemeName};
use kafkarium_view::{BrokerId, ExplanationSubject};

fn groups_console(scene: Scenario, theme: Theme, columns: u16, rows: u16, keys: &str) -> FakeConsole {
    let mut console = FakeConsole::new(scene, theme, columns, rows);
    console.keys("4");
    console.refresh();
    console.keys(keys);
    console.refresh();
    console
}

macro_rules! assert_screen {
    ($name:expr, $console:expr) => {
        let buffer = $console.buffer();
        insta::assert_snapshot!($name, format!("{}\n{}", screenshot::to_text(&buffer), style_grid(&buffer)));
    };
}

#[test]
fn groups_at_every_breakpoint_and_theme() {
    assert_screen!("groups_80x24", groups_console(Scenario::Failover, dark(), 80, 24, ""));
    assert_screen!("groups_120x36", groups_console(Scenario::Failover, dark(), 120, 36, ""));
    assert_screen!("groups_160x45", groups_console(Scenario::Failover, dark(), 160, 45, ""));
    assert_screen!("groups_200x60", groups_console(Scenario::Failover, dark(), 200, 60, "j"));
    assert_screen!("groups_light", groups_console(Scenario::Failover, theme(ThemeName::Light), 120, 36, "jjj"));
    assert_screen!(
        "groups_high_contrast",
        groups_console(Scenario::Failover, theme(ThemeName::HighContrast), 120, 36, "")
    );
    assert_screen!(
        "groups_16_colours",
        groups_console(Scenario::Failover, dark().with_color_depth(ColorDepth::Ansi16), 120, 36, "jj")
    );
    let ascii = Theme { ascii: true, ..theme(ThemeName::Mono) };
    assert_screen!("groups_no_colour_ascii", groups_console(Scenario::Failover, ascii, 80, 24, ""));
    assert_screen!("groups_nobody", groups_console(Scenario::Starting, dark(), 80, 24, ""));
}

#[test]
fn share_groups_streams_groups_and_racks_at_every_breakpoint() {
    for (name, columns, rows) in [("80x24", 80, 24), ("120x36", 120, 36), ("160x45", 160, 45)] {
        assert_screen!(format!("groups_near_{name}"), groups_console(Scenario::GroupKinds, dark(), columns, rows, ""));
        assert_screen!(
            format!("groups_share_{name}"),
            groups_console(Scenario::GroupKinds, dark(), columns, rows, "j")
        );
        assert_screen!(
            format!("groups_streams_{name}"),
            groups_console(Scenario::GroupKinds, dark(), columns, rows, "jj")
        );
    }
}

#[test]
fn no_size_is_too_odd_for_groups() {
    for (columns, rows) in [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)] {
        for keys in ["", "j", "jj", "jjj"] {
            let text = groups_console(Scenario::Failover, dark(), columns, rows, keys).text();
            assert!(text.contains("GROUP"), "{columns}x{rows}\n{text}");
            let text = groups_console(Scenario::GroupKinds, dark(), columns, rows, keys).text();
            assert!(text.contains("GROUP"), "{columns}x{rows}\n{text}");
        }
    }
}

#[test]
fn the_selection_goes_through_more_groups_than_fit_and_keeps_its_name() {
    let mut console = groups_console(Scenario::Large, dark(), 120, 36, "G");
    console.refresh();
    assert_eq!(console.model.groups.list.selected.as_deref(), Some("team-499"));
    assert!(console.text().contains("team-499"));
    console.keys("g");
    console.refresh();
    assert_eq!(console.model.groups.list.selected.as_deref(), Some("billing"));
}

#[test]
fn keys_of_the_screen_submit_commands() {
    let mut console = groups_console(Scenario::Failover, dark(), 120, 36, "j");
    console.keys("x");
    assert!(console.cluster.submitted.contains(&"group describe email".to_owned()), "{:?}", console.cluster.submitted);
    let mut console = groups_console(Scenario::Failover, dark(), 120, 36, "j");
    console.keys("R");
    assert!(console.text().contains("group reset email"), "{}", console.text());
    console.press(KeyCode::Esc);
    console.press(KeyCode::Esc);
    assert!(console.text().contains("IN SYNC"), "Esc leads back to the Cluster screen\n{}", console.text());
    assert!(!console.terminal_cmds.contains(&Cmd::Quit));
}

#[test]
fn w_explains_the_selected_group_unless_that_hides_an_alarm() {
    let explained = |scenario, keys| {
        let mut console = groups_console(scenario, dark(), 120, 36, keys);
        console.keys("w");
        console.model.view_request().explain
    };
    assert_eq!(explained(Scenario::Healthy, ""), Some(ExplanationSubject::Group("billing".into())));
    assert_eq!(explained(Scenario::Failover, ""), Some(ExplanationSubject::Broker(BrokerId(2))));
    assert_eq!(explained(Scenario::Failover, "jj"), Some(ExplanationSubject::Group("fraud-check".into())));
}

#[test]
fn a_member_in_detail_at_every_breakpoint() {
    for (name, columns, rows) in [("80x24", 80, 24), ("120x36", 120, 36), ("160x45", 160, 45)] {
        let mut console = groups_console(Scenario::Failover, dark(), columns, rows, "");
        console.press(KeyCode::Enter);
        console.keys("G");
        console.refresh();
        assert_screen!(format!("groups_member_{name}"), console);
    }
}

#[test]
fn tab_goes_round_and_esc_goes_back_step_by_step() {
    let mut console = groups_console(Scenario::Failover, dark(), 120, 36, "");
    let mut panes = Vec::new();
    for _ in 0..3 {
        console.press(KeyCode::Tab);
        panes.push(console.model.groups.pane);
    }
    assert_eq!(panes, [GroupsPane::Members, GroupsPane::Partitions, GroupsPane::List]);
    console.press(KeyCode::Enter);
    assert!(console.model.groups.is_member_open && console.text().contains("/10.0.0.17"), "{}", console.text());
    console.press(KeyCode::Esc);
    assert_eq!((console.model.groups.is_member_open, console.model.groups.pane), (false, GroupsPane::Members));
    console.press(KeyCode::Esc);
    assert_eq!((console.model.groups.pane, console.model.screen), (GroupsPane::List, Screen::Groups));
    console.press(KeyCode::Esc);
    assert_eq!(console.model.screen, Screen::Cluster);
}

#[test]
fn a_partition_that_a_group_reads_opens_where_the_group_is() {
    let mut console = groups_console(Scenario::Failover, dark(), 120, 36, "");
    console.press(KeyCode::BackTab);
    console.keys("j");
    let chosen = console.model.groups.partitions.selected.clone();
    assert_eq!(chosen.as_ref().map(ToString::to_string).as_deref(), Some("orders-4"), "the second furthest behind");
    console.press(KeyCode::Enter);
    assert_eq!((console.model.screen, console.model.cluster.list.selected.clone()), (Screen::Partition, chosen));
}

#[test]
fn filter_and_order_are_asked_of_the_cluster_and_only_what_is_in_view_is_told() {
    let mut console = groups_console(Scenario::Large, dark(), 120, 36, "/team-49");
    console.refresh();
    let view = console.model.view.groups.clone().expect("groups are shown");
    assert_eq!((view.total, view.known), (10, 504));
    assert_screen!("groups_filter_is_typed", console);
    console.press(KeyCode::Enter);
    console.keys("s");
    console.refresh();
    let view = console.model.view.groups.clone().expect("groups are shown");
    assert_eq!(&*view.rows[0].name, "team-499", "furthest behind");
    assert!(console.text().contains("/team-49 10 of 504"), "{}", console.text());
    console.press(KeyCode::Esc);
    console.keys("/nobody-has-this-name");
    console.refresh();
    assert!(console.text().contains("None of 504 groups matches: Esc shows all."), "{}", console.text());
    console.press(KeyCode::Esc);
    console.refresh();
    assert_eq!(console.model.view.groups.as_ref().map(|groups_console| groups_console.total), Some(504));
}

#[test]
fn a_click_selects_what_it_hits() {
    let mut console = groups_console(Scenario::Failover, dark(), 160, 45, "");
    let at = |console: &FakeConsole, word: &str, after: usize| {
        let text = console.text();
        let mut lines = text.lines().enumerate().filter_map(|(y, line)| {
            let x = line.find(word)?;
            Some((u16::try_from(line[..x].chars().count()).expect("a column"), u16::try_from(y).expect("a row")))
        });
        lines.nth(after).expect("it is on the screen")
    };
    let press = MouseEventKind::Down(MouseButton::Left);
    let mouse = |kind, (column, row)| Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE });
    let cell = at(&console, "email", 0);
    console.send(mouse(press, cell));
    console.refresh();
    assert_eq!(console.model.groups.list.selected.as_deref(), Some("email"));
    let cell = at(&console, "billing-8", 0);
    console.send(mouse(press, cell));
    assert_eq!(console.model.groups.members.selected.as_deref(), Some("billing-8-0f3a8b7c"));
    console.send(mouse(MouseEventKind::ScrollDown, cell));
    assert_eq!(console.model.groups.members.selected.as_deref(), Some("billing-9-0f3a9b7c"));
    let cell = at(&console, "11,402", 0);
    console.send(mouse(press, cell));
    assert_eq!(console.model.groups.partitions.selected.as_ref().map(ToString::to_string).as_deref(), Some("orders-4"));
    assert_eq!(console.model.groups.pane, GroupsPane::Partitions);
}
