//! The Groups screen on a scripted cluster: a group whose coordinator died, a stable one of
//! KIP-848, one without members, and many.

use crate::support::console::assert_shows;
use crate::support::console::fake::Scenario;
use crate::support::console::{FakeConsole, dark};
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::screens::groups::GroupsPane;
use kafkarium_tui::theme::Theme;
use kafkarium_view::{BrokerId, ExplanationSubject};

fn groups_console(
    scene: Scenario,
    theme: Theme,
    columns: u16,
    rows: u16,
    keys: &str,
) -> FakeConsole {
    let mut console = FakeConsole::new(scene, theme, columns, rows);
    console.keys("4");
    console.refresh();
    console.keys(keys);
    console.refresh();
    console
}

#[test]
fn groups_on_a_small_and_a_large_terminal() {
    insta::assert_snapshot!(
        "groups_80x24",
        groups_console(Scenario::Failover, dark(), 80, 24, "").snapshot()
    );
    insta::assert_snapshot!(
        "groups_160x45",
        groups_console(Scenario::Failover, dark(), 160, 45, "").snapshot()
    );
    assert_shows(
        &groups_console(Scenario::Starting, dark(), 80, 24, "").text(),
        &["No consumer group yet."],
    );
}

#[test]
fn each_kind_of_group_shows_its_own_state() {
    let text = |keys| groups_console(Scenario::GroupKinds, dark(), 120, 36, keys).text();
    assert_shows(&text(""), &["consumer protocol", "Reconciling", "billing-7"]);
    assert_shows(&text("j"), &["share group", "◌ acquired", "Delivered records of pictures-0"]);
    assert_shows(&text("jj"), &["Streams protocol", "Tasks", "□ standby"]);
}

#[test]
fn no_size_is_too_odd_for_groups() {
    for (columns, rows) in [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)]
    {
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
    console.press(KeyCode::Enter);
    assert!(
        console.cluster.submitted.contains(&"group describe email".to_owned()),
        "{:?}",
        console.cluster.submitted
    );
    let mut console = groups_console(Scenario::Failover, dark(), 120, 36, "j");
    console.keys("R");
    assert!(console.text().contains("group reset email"), "{}", console.text());
    console.press(KeyCode::Esc);
    console.press(KeyCode::Esc);
    assert!(
        console.text().contains("IN SYNC"),
        "Esc leads back to the Cluster screen\n{}",
        console.text()
    );
    assert!(!console.terminal_cmds.contains(&Cmd::Quit));
}

#[test]
fn the_consumer_of_another_program_gets_no_offer_to_pause_it() {
    let mut console = groups_console(Scenario::Healthy, dark(), 160, 45, "");
    console.press(KeyCode::Enter);
    assert!(!console.text().contains("p pause"), "{}", console.text());

    console.keys("pp");
    assert_shows(&console.text(), &["Only consumers that kafkarium has started"]);
    console.keys("x");
    assert_shows(&console.text(), &["Group billing"]);
    assert!(!console.text().contains("consume pause"), "{}", console.text());
    assert_eq!(console.cluster.submitted, [""; 0]);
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
    assert_eq!(
        explained(Scenario::Failover, "jj"),
        Some(ExplanationSubject::Group("fraud-check".into()))
    );
}

#[test]
fn a_member_in_detail_at_every_size() {
    for (columns, rows) in [(80, 24), (120, 36), (160, 45)] {
        let mut console = groups_console(Scenario::Failover, dark(), columns, rows, "");
        console.press(KeyCode::Enter);
        console.keys("G");
        assert_shows(&console.text(), &["billing-9-0f3a9b7c", "/10.0.0.17", "silent for 3.1 s"]);
    }
}

#[test]
fn tab_goes_round_and_esc_goes_back_step_by_step() {
    let mut console = groups_console(Scenario::Failover, dark(), 120, 36, "");
    let mut panes = Vec::new();
    for _ in 0..4 {
        console.press(KeyCode::Tab);
        panes.push(console.model.groups.pane);
    }
    assert_eq!(
        panes,
        [GroupsPane::Members, GroupsPane::Partitions, GroupsPane::Transactions, GroupsPane::List]
    );
    console.press(KeyCode::Enter);
    assert!(
        console.model.groups.is_member_open && console.text().contains("/10.0.0.17"),
        "{}",
        console.text()
    );
    console.press(KeyCode::Esc);
    assert_eq!(
        (console.model.groups.is_member_open, console.model.groups.pane),
        (false, GroupsPane::Members)
    );
    console.press(KeyCode::Esc);
    assert_eq!(
        (console.model.groups.pane, console.model.screen),
        (GroupsPane::List, Screen::Groups)
    );
    console.press(KeyCode::Esc);
    assert_eq!(console.model.screen, Screen::Cluster);
}

#[test]
fn a_partition_that_a_group_reads_opens_where_the_group_is() {
    let mut console = groups_console(Scenario::Failover, dark(), 120, 36, "");
    console.press(KeyCode::Tab);
    console.press(KeyCode::Tab);
    console.keys("j");
    let chosen = console.model.groups.partitions.selected.clone();
    assert_eq!(
        chosen.as_ref().map(ToString::to_string).as_deref(),
        Some("orders-4"),
        "the second furthest behind"
    );
    console.press(KeyCode::Enter);
    assert_eq!(
        (console.model.screen, console.model.cluster.list.selected.clone()),
        (Screen::Partition, chosen)
    );
}

#[test]
fn filter_and_order_are_asked_of_the_cluster_and_only_what_is_in_view_is_told() {
    let mut console = groups_console(Scenario::Large, dark(), 120, 36, "/team-49");
    console.refresh();
    let view = console.model.view.groups.clone().expect("groups are shown");
    assert_eq!((view.total, view.known), (10, 504));
    console.press(KeyCode::Enter);
    console.keys("ss");
    console.refresh();
    let view = console.model.view.groups.clone().expect("groups are shown");
    assert_eq!(&*view.rows[0].name, "team-499", "furthest behind");
    assert!(
        console.text().contains("/team-49") && console.text().contains(" of 10"),
        "{}",
        console.text()
    );
    console.press(KeyCode::Esc);
    console.keys("/nobody-has-this-name");
    console.refresh();
    assert!(console.text().contains("Nothing matches: Esc shows all."), "{}", console.text());
    console.press(KeyCode::Esc);
    console.refresh();
    assert_eq!(
        console.model.view.groups.as_ref().map(|groups_console| groups_console.total),
        Some(504)
    );
}

#[test]
fn a_click_selects_what_it_hits() {
    let mut console = groups_console(Scenario::Failover, dark(), 160, 45, "");
    let at = |console: &FakeConsole, word: &str, after: usize| {
        let text = console.text();
        let mut lines = text.lines().enumerate().filter_map(|(y, line)| {
            let x = line.find(word)?;
            Some((
                u16::try_from(line[..x].chars().count()).expect("a column"),
                u16::try_from(y).expect("a row"),
            ))
        });
        lines.nth(after).expect("it is on the screen")
    };
    let press = MouseEventKind::Down(MouseButton::Left);
    let mouse = |kind, (column, row)| {
        Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE })
    };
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
    assert_eq!(
        console.model.groups.partitions.selected.as_ref().map(ToString::to_string).as_deref(),
        Some("orders-4")
    );
    assert_eq!(console.model.groups.pane, GroupsPane::Partitions);
}
