//! A beginner's traffic in the console: slow loads, members of groups, and a topic with a schema.

use crate::support::attached::{attach, execute_ok};
use crate::support::console::demo::up_command;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use crate::support::runner::RunToEnd;
use crate::support::terminal::PtyTerminal;
use crate::support::{eventually, free_ports, kafkarium_command};
use kafkarium_attached::AttachedBackend;
use kafkarium_config::options::Durability;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::driver::{ConsoleModelDriver, render_screenshot};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;
use std::time::Duration;

fn console_after(lines: &[&str]) -> SimulatedConsole {
    let sim = InteractiveSim::new(SimRun::interactive(3, 3), 3);
    let mut console = SimulatedConsole::on(sim, dark(), 120, 35);
    console.execute("topic create readings --assignment 1:2:3,2:3:1,3:1:2");
    lines.iter().for_each(|line| console.execute(line));
    console.advance(2_000);
    console
}

#[test]
fn a_load_that_is_slowed_down_shows_its_rate_in_every_frame() {
    let mut console = console_after(&["produce readings --rate 2/s --key %n --name sensor"]);
    console.keys("jjjjjj");
    assert_shows(&console.text(), &["e rate"]);
    console.keys("e");
    console.type_line("0.2");

    console.advance(27_000);
    for _ in 0..8 {
        console.advance(900);
        assert_shows(&console.text(), &["0.2 records/s in", "0.2/s"]);
    }
}

#[test]
fn keys_empty_a_topic_and_elect_the_preferred_leaders() {
    let mut console = console_after(&["produce readings --count 5 --partition 1", "kill 2"]);
    console.execute("start 2");
    console.advance(15_000);
    assert_shows(&console.text(), &["M elect preferred"]);
    console.keys("M");
    console.execute("wait leader readings-1 = 2 --within 2s");

    console.keys("5E");
    assert_shows(&console.text(), &["Empty topic readings?"]);
    console.execute("expect log-start readings-1 = 0");
    console.keys("D");
    console.execute("wait log-start readings-1 = 5 --within 5s");
}

#[test]
fn an_attached_console_leaves_out_the_activity_of_members() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = crate::support::live::start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 2");
    execute_ok(&cluster, "consume orders --group billing --name packer");

    let attached = attach(&cluster, false);
    let mut backend = AttachedBackend::new(&attached);
    let mut driver = ConsoleModelDriver::new(&backend, dark(), 120, 35);
    driver.on_input(&mut backend, Msg::Key(KeyCode::Char('4').into()), Duration::ZERO);
    let screen = eventually("the member", || {
        driver.refresh_view(&mut backend);
        Some(render_screenshot(&driver.model, "screen.txt")).filter(|text| text.contains("packer"))
    });
    assert!(!screen.contains("joined") && !screen.contains("ACTIVITY"), "{screen}");
}

#[test]
fn the_form_encodes_with_the_schema_of_the_registry_and_the_viewer_marks_plain_text() {
    let home = tempfile::tempdir().expect("a folder");
    let port = free_ports(1).to_string();
    let options = ["--ephemeral", "--empty", "--brokers=1", "--schema-registry", &port];
    let mut terminal = PtyTerminal::start(up_command(home.path(), &options), 120, 35);
    terminal.wait_for_text("n new topic");
    terminal.keys(":produce parts --partition 0 --value plain\r");
    terminal.wait_for_text("parts-0");

    let schema = home.path().join("part.avsc");
    let text = r#"{"type":"record","name":"Part","fields":[{"name":"size","type":"int"}]}"#;
    std::fs::write(&schema, text).expect("written");
    let registered = kafkarium_command(home.path())
        .args(["schemas", "register", "parts-value"])
        .arg(schema)
        .arg(format!("--schema-registry=http://127.0.0.1:{port}"))
        .run_to_end();
    assert!(registered.is_success(), "{registered:?}");

    terminal.keys("5/parts\rb");
    terminal.wait_for_text("not Avro plain");
    terminal.keys("p");
    terminal.wait_for_text("Avro (parts-value, version 1)");
    // Only a record that was encoded loses the blank.
    terminal.keys("{\"size\": 2}\r");
    terminal.wait_for_text(r#"{"size":2}"#);
}
