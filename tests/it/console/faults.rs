//! The Faults screen on a scripted cluster: a dead broker, a link cut one way, one that is slow
//! both ways, and none.

use crate::support::console::assert_shows;
use crate::support::console::simulated::SimConsoles;
use crate::support::console::{FakeConsole, dark, faults_console, patch_view};
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::msg::{Cmd, Msg};

#[test]
fn faults_on_a_small_and_a_large_terminal() {
    insta::assert_snapshot!("faults_80x24", faults_console(dark(), 80, 24, "lll").snapshot());
    insta::assert_snapshot!("faults_160x45", faults_console(dark(), 160, 45, "lll").snapshot());
}

#[test]
fn a_one_way_cut_is_shown_in_that_direction_only() {
    let text = faults_console(dark(), 160, 45, "").text();
    let row = |name: &str| {
        let row = text
            .lines()
            .find(|line| line.starts_with(&format!(" {name} ")))
            .expect("every sender has a row");
        row.chars().take(100).collect::<String>()
    };
    assert!(row("broker 1").contains("cut"), "{text}");
    assert!(!row("broker 5").contains("cut"), "the way back works\n{text}");
}

/// The cells in the first row of a sender.
fn cells_of<'a>(screen: &'a str, sender: &str) -> Vec<&'a str> {
    let row = screen.lines().find(|row| row.trim_start().starts_with(sender) && row.contains('│'));
    let row = row.unwrap_or_else(|| panic!("{sender} has no row\n{screen}"));
    row.split('│').skip(1).map(|cell| cell.trim_matches([' ', '▍'])).collect()
}

#[test]
fn a_cell_has_the_fault_of_its_link_or_else_its_traffic() {
    let mut console = faults_console(dark(), 80, 24, "");
    let expected = |rate| ["", "✕ down", rate, rate, "✕ cut", rate];
    assert_eq!(cells_of(&console.text(), "broker 1"), expected("48 kB/s"));

    console.keys("h");
    assert_eq!(cells_of(&console.text(), "broker 1"), expected("48 kB/s"), "no link is selected");

    patch_view(&mut console, |view| view.link_traffic.counted.clear());
    assert_eq!(cells_of(&console.text(), "broker 1"), expected("0 B/s"));

    patch_view(&mut console, |view| view.link_traffic.is_complete = false);
    assert_eq!(cells_of(&console.text(), "broker 1"), expected("–"));
}

/// The style of the first place where a text stands.
fn style_of(console: &FakeConsole, text: &str) -> ratatui::style::Style {
    let screen = console.text();
    let mut rows = screen.lines().zip(0..);
    let found = rows.find_map(|(row, y)| Some((row.split_once(text)?.0, y)));
    let (before, y) = found.unwrap_or_else(|| panic!("{text} is missing\n{screen}"));
    let x = u16::try_from(before.chars().count()).expect("a column");
    console.buffer()[(x, y)].style()
}

#[test]
fn the_controls_of_a_dead_link_are_dim() {
    for (columns, rows, control) in
        [(80, 24, "deliver"), (160, 45, "deliver"), (160, 45, "no limit")]
    {
        let mut console = faults_console(dark(), columns, rows, "");
        let dim = style_of(&console, "hold");
        assert_shows(&console.text(), &["Link 1 → 2", "2 is down."]);
        assert_eq!(style_of(&console, control), dim, "{control}");

        console.keys("l");
        assert_ne!(style_of(&console, control), dim, "{control}");
    }
}

#[test]
fn a_dedicated_controller_has_its_name_and_no_link_to_clients() {
    let mut sim = SimConsoles::with_controllers(3, 1);
    sim.keys("7jjj");
    let screens = sim.screens();
    assert_shows(
        &screens,
        &["│ ctrl 101", "│ controller 101", "Link controller 101 → 2", "Controller 101 ─"],
    );
    assert!(!screens.to_lowercase().contains("broker 101"), "{screens}");
    assert_eq!(cells_of(&screens, "controller 101")[3..], ["", ""]);

    let replication = &cells_of(&screens, "broker 1")[1..3];
    assert!(replication.iter().all(|cell| cell.ends_with(" kB/s")), "{screens}");
}

#[test]
fn the_title_counts_the_ends_that_do_not_fit() {
    assert_shows(&faults_console(dark(), 60, 24, "").text(), &["→ 1 more"]);
    assert_shows(&faults_console(dark(), 60, 24, "llll").text(), &["← 1 more", "│▍48 kB/s"]);
}

#[test]
fn keys_of_links_run_lines_of_the_language() {
    let submitted_after = |keys: &str| {
        let mut console = faults_console(dark(), 120, 36, keys);
        console.keys("c");
        assert!(console.cluster.submitted.is_empty(), "the first press shows the effect");
        console.keys("c");
        console.cluster.submitted
    };
    assert!(submitted_after("").contains(&"link cut 1 to 2".to_owned()));
    assert!(submitted_after("Gk").contains(&"link cut 5 to 2".to_owned()));
    assert!(submitted_after("G").contains(&"link cut clients to 2".to_owned()));
    assert!(
        !submitted_after("h").iter().any(|line| line.starts_with("link cut")),
        "nobody has a link to itself"
    );
    let mut console = faults_console(dark(), 120, 36, "");
    console.keys("X");
    assert!(
        console.cluster.submitted.contains(&"link cut 1 2".to_owned()),
        "{:?}",
        console.cluster.submitted
    );
    console.keys("x");
    assert!(console.text().contains("kept until released"), "{}", console.text());
    console.press(KeyCode::Esc);
    assert!(!console.terminal_cmds.contains(&Cmd::Quit));
}

#[test]
fn a_link_is_set_by_a_form_that_sends_what_was_changed_only() {
    let typed = |keys: &str, typed: &[(usize, &str)]| {
        let mut console = faults_console(dark(), 120, 36, keys);
        console.press(KeyCode::Enter);
        let mut at = 1;
        for (index, text) in typed {
            for _ in at..*index {
                console.press(KeyCode::Tab);
            }
            at = *index;
            console.keys(text);
        }
        let shown = console.text();
        console.cluster.submitted.clear();
        console.press(KeyCode::Enter);
        (std::mem::take(&mut console.cluster.submitted), shown)
    };
    let (lines, shown) = typed("l", &[(2, "120ms"), (3, "40ms"), (4, "5"), (5, "2"), (6, "64KiB")]);
    let set =
        ["link delay 1 to 3 120ms --jitter 40ms", "link lose 1 to 3 5%", "link reorder 1 to 3 2%"];
    assert_eq!(lines[..3], set);
    assert_eq!(lines[3..], ["link throttle 1 to 3 64KiB/s"]);
    assert!(shown.contains("one of 20") && shown.contains(":link delay 1 to 3 120ms"), "{shown}");
    assert_eq!(typed("l", &[]).0, Vec::<String>::new(), "nothing was changed");
    assert_eq!(typed("l", &[(1, "h")]).0, ["link hold 1 to 3"]);
    assert_eq!(
        typed("lll", &[(1, "d")]).0,
        ["link heal 1 to 5"],
        "a cut ends with the link's healing"
    );
    let (lines, shown) = typed("l", &[(2, "12 parsecs")]);
    assert!(lines.is_empty() && shown.contains("12 parsecs") && shown.contains('✕'), "{shown}");
    let (_, shown) = typed("l", &[(2, "31s")]);
    assert!(shown.contains("followers leave the ISR"), "{shown}");
}

#[test]
fn disks_and_clocks_are_set_by_forms_and_a_full_disk_is_previewed() {
    let mut console = faults_console(dark(), 120, 36, "");
    let mut submit = |keys: &str, enter: bool| {
        console.cluster.submitted.clear();
        console.keys(keys);
        if enter {
            console.press(KeyCode::Enter);
        }
        std::mem::take(&mut console.cluster.submitted)
    };
    assert_eq!(submit("W", true), ["disk slow 1 200ms"]);
    assert_eq!(submit("T", true), ["clock skew 1 +5s"]);
    assert_eq!(submit("C", true), ["disk corrupt 1"]);
    assert_eq!(submit("F", false), ["disk full 1"], "nothing severe is known of it");
}

/// A key has the same meaning in the list of actions and outside it.
#[test]
fn one_letter_has_one_meaning() {
    for (key, line) in [('W', "disk slow 1 200ms"), ('T', "clock skew 1 +5s"), ('F', "disk full 1")]
    {
        let mut console = faults_console(dark(), 160, 45, "");
        console.press(KeyCode::Tab);
        console.keys("x");
        console.cluster.submitted.clear();
        console.keys(&key.to_string());
        assert_eq!(console.cluster.submitted, [line], "{key}");
    }
}

#[test]
fn one_fault_of_the_list_is_undone_alone() {
    let mut console = faults_console(dark(), 160, 45, "");
    console.press(KeyCode::BackTab);
    console.cluster.submitted.clear();
    console.keys("jj");
    assert_shows(&console.text(), &["▍≈ link 3 ⇄ 4 +120ms", "3 of 4"]);
    // The first opens the menu, the second shows the effect of its first line, the third runs it.
    console.press(KeyCode::Enter);
    console.press(KeyCode::Enter);
    assert!(
        console.cluster.submitted.is_empty()
            && console.text().contains("again to run: link heal 3 4"),
        "{}",
        console.text()
    );
    console.press(KeyCode::Enter);
    assert_eq!(console.cluster.submitted, ["link heal 3 4"]);
}

#[test]
fn the_mouse_selects_a_link_edits_it_and_scrolls_the_list() {
    let mut console = faults_console(dark(), 160, 45, "");
    let find = |console: &FakeConsole, needle: &str| {
        let text = console.text();
        let y = text.lines().position(|line| line.contains(needle)).expect("it is there");
        let line = text.lines().nth(y).expect("a line");
        let x = line[..line.find(needle).expect("there")].chars().count();
        (u16::try_from(x).expect("a column"), u16::try_from(y).expect("a row"))
    };
    let mouse = |console: &mut FakeConsole, kind, (column, row)| {
        console.send(Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE }));
    };
    let cut = find(&console, "✕ cut");
    mouse(&mut console, MouseEventKind::Down(MouseButton::Left), cut);
    assert!(console.text().contains("Link 1 → 5"), "{}", console.text());
    mouse(&mut console, MouseEventKind::Down(MouseButton::Left), cut);
    assert!(console.text().contains("applies to"), "a double click edits\n{}", console.text());
    console.press(KeyCode::Esc);
    let fault = find(&console, "link 1 → 5 cut");
    mouse(&mut console, MouseEventKind::ScrollDown, fault);
    console.cluster.submitted.clear();
    for _ in ["opens the menu", "says what it does", "does it"] {
        console.press(KeyCode::Enter);
    }
    assert_eq!(console.cluster.submitted, ["link heal 1 to 5"], "the wheel chose the second one");
    mouse(&mut console, MouseEventKind::Down(MouseButton::Right), fault);
    assert!(console.text().contains("undo this one"), "{}", console.text());
}

#[test]
fn a_name_is_asked_for_and_judged_before_it_is_saved() {
    let mut console = faults_console(dark(), 120, 36, "");
    console.press(KeyCode::BackTab);
    console.keys("xs");
    for _ in 0..6 {
        console.press(KeyCode::Backspace);
    }
    console.keys("a/b");
    console.press(KeyCode::Enter);
    assert_shows(&console.text(), &["letters, digits, . _ - only"]);
    assert!(
        console.terminal_cmds.iter().all(|cmd| !matches!(cmd, Cmd::SaveLesson { .. })),
        "{:?}",
        console.terminal_cmds
    );
    console.press(KeyCode::Backspace);
    console.press(KeyCode::Backspace);
    console.press(KeyCode::Tab);
    console.keys("w");
    console.press(KeyCode::Enter);
    assert!(
        console.terminal_cmds.contains(&Cmd::SaveLesson { name: "a".into(), overwrite: true }),
        "{:?}",
        console.terminal_cmds
    );
}
