//! The `:` prompt: it shows the command that `↵` runs, and its errors name a line that works.

use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;

fn empty_console() -> SimulatedConsole {
    let stage = InteractiveSim::new(SimRun::interactive(11, 3), 11);
    let mut console = SimulatedConsole::on(stage, dark(), 160, 45);
    console.advance(1_000);
    console
}

#[test]
fn a_line_in_another_form_shows_the_command_that_runs() {
    let mut console = empty_console();
    for (typed, shown) in [
        ("create topic returns", ["topic create returns", "topic create NEW-TOPIC"]),
        ("topics ls", ["topic list", "List"]),
        ("configs alter brokers --set ssl.key.password=hunter2", ["config alter brokers", "•••"]),
    ] {
        console.keys(&format!(":{typed}"));
        let screen = console.text();
        assert_shows(&screen, &shown);
        assert!(!screen.contains("no such command") && !screen.contains("hunter2"), "{screen}");
        console.press(KeyCode::Esc);
    }

    console.type_line(":create topic returns");
    console.execute("topic describe returns");
}

#[test]
fn a_long_line_with_emoji_shows_the_text_before_the_cursor() {
    let mut console = empty_console();
    console.keys(":");
    // One has more cells than its characters together, and the other has fewer.
    for emoji in ["⚠\u{fe0f}", "👨\u{200d}👩\u{200d}👧"] {
        console.send(Msg::Paste(format!("{} {} end", emoji.repeat(100), "x".repeat(100))));
        assert_shows(&console.text(), &[&format!("{} end", "x".repeat(100))]);
    }
}

#[test]
fn an_error_names_the_line_that_is_meant() {
    let mut console = empty_console();
    console.execute("produce orders --rate 5/s --name shop");
    console.execute("consume orders --group billing --name reader");
    console.execute("suspend 2");
    console.advance(500);

    for (typed, meant) in [
        ("produce orders hello", "after --value"),
        ("stop shop", "`produce stop shop`"),
        ("kill reader ", "`consume kill reader`"),
        ("kill nobody", "`nobody` is not a broker"),
        ("isolate 1", "`link cut 1 nodes`"),
        ("rolling-restart", "`restart`"),
        ("start 2", "`resume 2`"),
    ] {
        console.type_line(&format!(":{typed}"));
        assert_shows(&console.text(), &[meant]);
        console.press(KeyCode::Esc);
    }
}
