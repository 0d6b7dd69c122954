//! `kafkarium up` in a terminal, with brokers on real ports: the first minute of a user, by keys.
//!
//! Every step waits for text on the screen; nothing sleeps.

use crate::support::console::demo::{
    isr_of, leader_of, up_command, wait_for_leader, wait_until_healthy,
};
use crate::support::kafkarium_command;
use crate::support::terminal::PtyTerminal;

#[test]
fn a_leader_dies_by_key_and_another_takes_over() {
    let home = tempfile::tempdir().expect("a folder");
    let mut terminal = PtyTerminal::start(up_command(home.path(), &["--ephemeral"]), 160, 45);
    wait_until_healthy(&mut terminal);
    assert!(!terminal.is_cooked(), "the console reads single keys");
    let victim = wait_for_leader(&mut terminal, "orders-0");

    terminal.keys(if victim == 1 { "lh" } else { &"ll"[..victim - 1] });
    terminal.wait_for_text(&format!("K to kill {victim}  ▲"));
    terminal.keys("K");
    terminal.wait_for_text(" DEAD ");
    terminal.wait_until("another leader", |terminal| {
        leader_of(terminal, "orders-0").is_some_and(|leader| leader != victim)
            && isr_of(terminal, "orders-0").as_deref() == Some("2/3")
    });
    terminal.wait_for_text("0 lost   0 duplicated");

    terminal.keys("R");
    terminal.wait_until("the broker to be back in sync", |terminal| {
        let text = terminal.text();
        text.contains("HEALTHY")
            && text.contains("✓ in sync after")
            && isr_of(terminal, "orders-0").as_deref() == Some("3/3")
    });

    terminal.resize(80, 24);
    terminal.wait_until("the picture at 80 × 24", |terminal| {
        let row = |text| terminal.row_with(text).map(|(number, _)| number);
        row("1 Cluster") == Some(1) && row("? help") == Some(23) && row(" orders ").is_some()
    });

    terminal.keys(" ");
    terminal.wait_for_text("No client gets a response");
    terminal.keys(" ");
    terminal.wait_for_text("HEALTHY");

    terminal.keys("q");
    terminal.wait_for_text("Quit");
    terminal.keys("\x03");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
}

#[test]
fn the_console_shows_a_warning_of_the_start() {
    let home = tempfile::tempdir().expect("a folder");
    let mut terminal = PtyTerminal::start(
        up_command(home.path(), &["--ephemeral", "--empty", "--set=num.io.threads=8"]),
        80,
        24,
    );
    terminal
        .wait_until("the warning", |terminal| terminal.text().contains("The start has a warning"));
}

#[test]
fn a_dumb_terminal_gets_lines() {
    let home = tempfile::tempdir().expect("a folder");
    let mut command = kafkarium_command(home.path());
    command.args(["up", "--sim"]);
    let mut terminal = PtyTerminal::start_as("dumb", command, 100, 30);
    terminal.wait_for_text("Broker 3");
    assert!(terminal.is_cooked() && !terminal.screen.screen().alternate_screen());
}
