//! A complete lesson played by keys in a pseudo-terminal.

use crate::support::kafkarium_command;
use crate::support::terminal::PtyTerminal;

/// The program, a complete lesson by keys.
#[test]
fn a_whole_lesson_by_keys_in_a_terminal() {
    let home = tempfile::tempdir().expect("a folder");
    let mut command = kafkarium_command(home.path());
    command.args(["play", "leader-failover"]);
    let mut terminal = PtyTerminal::start(command, 160, 45);
    terminal.wait_for_text("Every partition has one leader");
    terminal.wait_for_text("↵ continue");
    terminal.keys("\r");
    terminal.wait_for_text("All three replicas are");
    terminal.keys("\r");
    terminal.wait_for_text("From which brokers");
    // A wrong guess first; then back, and the right one.
    terminal.keys("c\r");
    terminal.wait_for_text("0 of 1 right");
    terminal.keys("\x1b[D");
    terminal.wait_until("the question again", |terminal| !terminal.text().contains("0 of 1 right"));
    terminal.keys("b\r");
    terminal.wait_for_text("1 of 1 right");
    // Look around, go back in time, and return to where the lesson was.
    terminal.keys("1");
    terminal.wait_for_text("IN SYNC");
    terminal.keys("[");
    terminal.wait_for_text("REWOUND");
    terminal.keys("9");
    terminal.wait_for_text("You are elsewhere.");
    terminal.keys("\r");
    terminal.wait_for_text("1 of 1 right");
    for _ in 0..40 {
        if terminal.text().contains("The end") {
            break;
        }
        let before = terminal.text();
        terminal.keys("\r");
        // While a step runs, the picture changes without a key. The keys would get ahead of the
        // screen, and one too many opens the next lesson.
        terminal.wait_until("the next stop of the lesson", |terminal| {
            let text = terminal.text();
            text != before && !text.contains("↵ hurry")
        });
    }
    terminal.wait_for_text("The end");
    terminal.keys("q");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
}

#[test]
fn sigterm_ends_a_series_of_lessons() {
    let home = tempfile::tempdir().expect("a folder");
    let mut command = kafkarium_command(home.path());
    command.args(["play", "leader-failover", "price-of-acks"]);
    let mut terminal = PtyTerminal::start(command, 160, 45);
    terminal.wait_for_text("↵ continue");

    terminal.signal(rustix::process::Signal::TERM);
    assert_eq!(terminal.wait_exit(), 0);
}
