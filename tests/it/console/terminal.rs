//! The console's loop in a pseudo-terminal: the screen of a real terminal, and the restoration of
//! its state.
//!
//! Here the console runs in a process of its own: this test binary again, which a variable turns
//! into the console of a scripted cluster. [`super::end_to_end`] runs the program.

use crate::support::console::fake::{FakeCluster, Scenario};
use crate::support::terminal::PtyTerminal;
use kafkarium_tui::terminal::run::{ConsoleOptions, run_console};
use std::io::{Read, Write};
use std::process::Command;

/// Makes this binary the console. Its value is what the cluster does.
const CHILD_MODE_ENV: &str = "KAFKARIUM_TEST_CONSOLE";

/// What the child process does instead of the test.
fn run_child_console(what: &str) {
    if what == "panic" {
        let outcome = std::panic::catch_unwind(|| {
            // The screen is taken over and drawn; then an assertion of the console fails.
            kafkarium_tui::terminal::enter_raw_mode(true).expect("a terminal");
            panic!("the console failed");
        });
        println!("LEFT: panicked {}", outcome.is_err());
        return;
    }
    if what == "ask" {
        // The cursor is in the last row, as it is after a shell's prompt.
        kafkarium_tui::terminal::enter_raw_mode(false).expect("a terminal");
        print!("\x1b[36;1H");
        let probe = kafkarium_tui::terminal::probe_features(crate::support::TIMEOUT);
        print!("\x1b[3;1HIt said {:?}", probe.latency_ms.is_some());
        std::io::stdout().flush().expect("a terminal");
        let _ = std::io::stdin().read(&mut [0]);
        kafkarium_tui::terminal::restore();
        println!("LEFT: asked");
        return;
    }
    let reason = run_console(FakeCluster::new(Scenario::Failover), ConsoleOptions::default());
    println!("LEFT: {reason:?}");
}

/// A terminal in which this test binary is the console of a scripted cluster.
fn open_fake_console(what: &str, environment: &[(&str, &str)]) -> PtyTerminal {
    let mut command = Command::new(std::env::current_exe().expect("this binary"));
    command.args([
        "--exact",
        "console::terminal::the_terminal_is_given_back",
        "--nocapture",
        "--quiet",
    ]);
    command.env_clear().env(CHILD_MODE_ENV, what);
    for (name, value) in environment {
        command.env(name, value);
    }
    PtyTerminal::start(command, 120, 36)
}

#[test]
fn the_terminal_is_given_back() {
    if let Ok(what) = std::env::var(CHILD_MODE_ENV) {
        return run_child_console(&what);
    }
    let mut quits = open_fake_console("failover", &[]);
    quits.wait_for_text("Broker 2 died 2.4 s ago");
    assert!(quits.screen.screen().alternate_screen());
    quits.keys("l");
    quits.wait_for_text("R to start 2");
    quits.keys("l");
    quits.wait_for_text("Leaves 1 of 3 voters");
    quits.keys("K");
    quits.wait_for_text("kill 3: done");
    quits.keys("q");
    quits.wait_restored();
    assert!(quits.screen.screen().contents().contains("LEFT: Ok(Quit)"));

    for (signal, reason) in [
        (rustix::process::Signal::TERM, "Ok(Terminated)"),
        (rustix::process::Signal::HUP, "Ok(TerminalGone)"),
    ] {
        let mut signalled = open_fake_console("failover", &[]);
        signalled.wait_for_text("Broker 2 died 2.4 s ago");
        signalled.signal(signal);
        signalled.wait_restored();
        assert!(
            signalled.screen.screen().contents().contains(reason),
            "{}",
            signalled.screen.screen().contents()
        );
    }

    let mut panics = open_fake_console("panic", &[]);
    panics.wait_restored();
    let contents = panics.screen.screen().contents();
    assert!(contents.contains("the console failed"), "the message is readable: {contents}");
}

/// `NO_COLOR` takes the colours and nothing else: the selected row is still there, reversed.
#[test]
fn no_color_keeps_the_selection() {
    let mut terminal = open_fake_console("failover", &[("NO_COLOR", "1")]);
    terminal.wait_for_text("▍ ✕ clicks-1");
    terminal.wait_until("a whole frame", |terminal| {
        terminal.screen.screen().contents().contains("? help")
    });
    let screen = terminal.screen.screen();
    let row = (0..36)
        .find(|row| screen.contents_between(*row, 0, *row, 20).contains("clicks-1"))
        .expect("the row");
    let cell = screen.cell(row, 5).expect("a cell");
    assert!(cell.inverse(), "the selected row is not reversed");
    assert_eq!(cell.fgcolor(), vt100::Color::Default);
    let corner = screen.cell(0, 0).expect("a cell").contents();
    assert!(corner.trim().is_empty(), "what the terminal was asked with is still there: {corner}");
    terminal.keys("q");
    terminal.wait_restored();
}

/// The console measures the width of a glyph by printing it: no row of the first picture may
/// contain it.
#[test]
fn the_terminal_probe_leaves_nothing_on_the_screen() {
    let mut terminal = open_fake_console("ask", &[]);
    terminal.wait_for_text("It said true");
    assert_eq!(terminal.text().trim(), "It said true");
    terminal.keys("\r");
    terminal.wait_restored();
}

/// As keys, the paste would kill the selected broker, and the `q` of the response would quit.
#[test]
fn a_divided_paste_and_an_unknown_response_are_no_keys() {
    let mut terminal = open_fake_console("failover", &[]);
    terminal.wait_for_text("Broker 2 died 2.4 s ago");
    terminal.keys("\x1b]52;c;q\x07l\x1b");
    terminal.wait_for_text("R to start 2");
    terminal.keys("[200~lKKq\x1b[201~:typed");
    terminal.wait_for_text("typed");
    assert!(!terminal.text().contains("kill 3: done"), "{}", terminal.text());
}

#[test]
fn no_mouse_report_is_left_for_the_shell() {
    let mut terminal = open_fake_console("failover", &[]);
    terminal.wait_for_text("Broker 2 died 2.4 s ago");

    // The console reads only a part of them with the key. A restored terminal echoes the others.
    terminal.keys(&format!("q{}", "\x1b[<35;20;20M".repeat(1_000)));
    terminal.wait_exit();
    assert!(terminal.text().contains("LEFT: Ok(Quit)"), "{}", terminal.text());
    assert!(!terminal.text().contains("35;20"), "{}", terminal.text());
}
