//! The first jobs of a new user, on the real program in a terminal, with only the keys that the
//! screen shows at that moment, and those that select and open a row.

use crate::support::console::demo::up_command;
use crate::support::terminal::PtyTerminal;

/// Presses a key once the screen shows a hint with it.
fn press(terminal: &mut PtyTerminal, key: &str, hint: &str) {
    assert!(hint.split(' ').any(|word| word == key), "{hint} does not show {key}");
    terminal.wait_for_text(hint);
    terminal.keys(match key {
        "↵" => "\r",
        "Esc" => "\x1b",
        "Tab" => "\t",
        key => key,
    });
}

/// Waits for a row with all of these texts.
fn wait_for_row(terminal: &mut PtyTerminal, texts: &[&str]) -> String {
    let find = |terminal: &PtyTerminal| {
        terminal
            .text()
            .lines()
            .find(|row| texts.iter().all(|text| row.contains(text)))
            .map(str::to_owned)
    };
    terminal.wait_until(&format!("a row with {texts:?}"), |terminal| find(terminal).is_some());
    find(terminal).expect("it was waited for")
}

/// The first word of the selected row.
fn selected_name(terminal: &PtyTerminal) -> Option<String> {
    let (_, row) = terminal.row_with("▍")?;
    row.split([' ', '▍']).find(|word| word.starts_with(char::is_alphabetic)).map(str::to_owned)
}

/// Moves down to a row of the first screen.
fn select_row(terminal: &mut PtyTerminal, name: &str) {
    terminal.wait_for_text("h l broker");
    while let before = selected_name(terminal)
        && before.as_deref() != Some(name)
    {
        terminal.keys("j");
        terminal.wait_until("the next row", |terminal| {
            selected_name(terminal).is_some_and(|now| Some(now) != before)
        });
    }
}

/// The broker in whose column a row has a text.
fn broker_with(row: &str, text: &str) -> usize {
    row.split('│').position(|cell| cell.contains(text)).expect("a cell has it")
}

fn write_and_read_a_new_topic(terminal: &mut PtyTerminal) {
    press(terminal, "n", "n new topic");
    terminal.keys("notes");
    press(terminal, "↵", "↵ create");
    wait_for_row(terminal, &["▍", "notes-0"]);
    press(terminal, "p", "p produce");
    terminal.keys("hello");
    press(terminal, "↵", "↵ send");
    wait_for_row(terminal, &["✓", "notes-"]);
    press(terminal, "Esc", "Esc cancel");
    press(terminal, "c", "c consume");
    press(terminal, "↵", "↵ read");
    wait_for_row(terminal, &["▍", "hello"]);
    // The first press may only dismiss the message about the record.
    while !terminal.text().contains("n new topic") {
        let before = terminal.text().contains("Sent 1 record");
        press(terminal, "Esc", "Esc back");
        terminal.wait_until("a step back", |terminal| {
            terminal.text().contains("n new topic")
                || terminal.text().contains("Sent 1 record") != before
        });
    }
}

fn kill_and_start_a_leader(terminal: &mut PtyTerminal) {
    let leader = broker_with(&wait_for_row(terminal, &["orders-0", "3/3", "◆ leader"]), "leader");
    for broker in 2..=leader {
        press(terminal, "l", "h l broker");
        terminal.wait_for_text(&format!("[● broker {broker}]"));
    }
    press(terminal, "K", &format!("K to kill {leader}"));
    let row = wait_for_row(terminal, &["orders-0", "2/3", "leader, new", "✕ ▆"]);
    assert_eq!(
        (broker_with(&row, "✕ ▆"), broker_with(&row, "leader") == leader),
        (leader, false),
        "{row}"
    );
    press(terminal, "R", "R start");
    wait_for_row(terminal, &["orders-0", "3/3"]);
    wait_for_row(terminal, &[&format!("Broker {leader}:"), "✓ killed", "✓ in sync after"]);
}

fn let_a_lag_grow_and_recover(terminal: &mut PtyTerminal) {
    wait_until_the_group_keeps_up(terminal);
    select_row(terminal, "orders-app");
    terminal.keys("\r");
    press(terminal, "Tab", "Tab pane");
    press(terminal, "p", "p pause");
    press(terminal, "p", "p to pause");
    terminal.wait_for_text("1 fault");
    terminal.keys("j");
    press(terminal, "p", "p pause");
    press(terminal, "p", "p to pause");
    terminal.wait_for_text("2 faults");
    press(terminal, "1", "1 Cluster");
    wait_for_row(terminal, &["LAG GROWS", "orders-app"]);
    wait_for_row(terminal, &["orders-app", "grows: "]);
    press(terminal, "u", "u undo");
    wait_until_the_group_keeps_up(terminal);
    terminal.wait_for_text("HEALTHY");
}

fn wait_until_the_group_keeps_up(terminal: &mut PtyTerminal) {
    terminal.wait_until("the group keeps up", |terminal| {
        let text = terminal.text();
        let trends = ["grows", "lags", "catches up", "no commits"];
        let row = text.lines().find(|row| row.contains("orders-app ") && row.contains(" lag "));
        row.is_some_and(|row| !trends.iter().any(|trend| row.contains(trend)))
    });
}

fn play_first_jobs(columns: u16, rows: u16) {
    let home = tempfile::tempdir().expect("a folder");
    let terminal =
        &mut PtyTerminal::start(up_command(home.path(), &["--ephemeral"]), columns, rows);
    wait_for_row(terminal, &["HEALTHY", "14 partitions"]);
    terminal.wait_for_text("Producers and consumer groups");
    write_and_read_a_new_topic(terminal);
    select_row(terminal, "orders");
    if terminal.text().contains("▸ orders") {
        terminal.keys("\r");
    }
    wait_for_row(terminal, &["orders-5", "◆ leader"]);
    kill_and_start_a_leader(terminal);
    let_a_lag_grow_and_recover(terminal);
}

#[test]
fn the_screen_shows_the_keys_of_each_job_at_80x24() {
    play_first_jobs(80, 24);
}

#[test]
fn the_screen_shows_the_keys_of_each_job_at_120x35() {
    play_first_jobs(120, 35);
}
