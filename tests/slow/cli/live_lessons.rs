//! `play --live`: which lessons it refuses, its warnings, its disks and its page.

use crate::support::cli::{home, run};
use crate::support::runner::Ended;
use crate::support::terminal::PtyTerminal;
use crate::support::{assert_contains, free_ports, kafkarium_command};
use kafkarium::cli::exit::ExitStatus;

/// Plays a file on real brokers. It has the name of a built-in lesson that is refused.
fn play_file(source: &str) -> Ended {
    let home = home();
    let file = home.path().join("leader-epochs.md");
    std::fs::write(&file, source).expect("a file");
    run(home.path(), &["play", "--live", "--timing=tolerant", &file.to_string_lossy()])
}

#[test]
fn a_lesson_that_needs_the_simulator_is_refused_before_any_lesson_starts() {
    let ended = run(home().path(), &["play", "--live", "cannot-connect", "hot-key"]);
    assert_eq!((ended.exit_status(), ended.stdout.as_str()), (ExitStatus::Usage, ""), "{ended:?}");
    assert_contains(&ended.stderr, "exact offsets");
    assert_contains(&ended.stderr, "`kafkarium play hot-key`");
}

#[test]
fn a_file_is_played_with_a_warning_for_each_command_of_the_simulator() {
    let Ended { stdout: out, stderr: err, .. } =
        play_file("```kafkarium\nrun 1ms\ntopic create t\nplant none\nelect align\n```\n");
    assert_contains(&out, "t is created");
    assert_contains(&err, ".md:4: only the simulator has `plant none`");
    assert_eq!(err.matches("only the simulator has").count(), 2, "{err}");
}

#[test]
fn a_file_with_a_fault_plan_is_played_without_it() {
    let plan = "```plan\nseed 1\nbrokers 3\n0.100000 kill 1\n```\n";
    let ended = play_file(&format!("{plan}```kafkarium\ntopic create t\n```\n"));
    assert_eq!(ended.exit_status(), ExitStatus::Done, "{ended:?}");
    assert_contains(&ended.stdout, "t is created");
    assert_contains(&ended.stderr, "--live runs the commands without them");
}

#[test]
fn a_script_with_a_disk_fault_gets_disks() {
    let ended = play_file("```kafkarium\ndisk slow 2 20ms\nheal\n```\n");
    assert_eq!(ended.exit_status(), ExitStatus::Done, "{ended:?}");
}

#[test]
fn the_error_for_a_number_of_brokers_names_the_field() {
    let err = play_file("---\nbrokers: 5\n---\n```kafkarium\nkill 5\n```\n").stderr;
    assert_contains(&err, "write `needs: 5 brokers`");
}

#[test]
fn the_page_has_the_address_of_a_broker_that_answers_and_no_key_for_going_back() {
    let home = home();
    let file = home.path().join("talk.md");
    let source = "It dies.\n```kafkarium\nkill 1\nlink cut 2 clients\n```\nIt is dead.\n";
    std::fs::write(&file, source).expect("a file");

    let port = free_ports(3);
    let mut command = kafkarium_command(home.path());
    command.args(["play", "--live", "--present", "--timing=tolerant", "--port"]);
    command.arg(port.to_string()).arg(file);
    let mut terminal = PtyTerminal::start(command, 80, 24);
    terminal.wait_for_text(&format!("127.0.0.1:{port}"));
    terminal.wait_for_text("It dies.");

    terminal.keys("\r");
    terminal.wait_for_text("It is dead.");
    terminal.wait_for_text(&format!("127.0.0.1:{}", port + 2));
    assert!(!terminal.text().contains("← back"), "{}", terminal.text());
}

#[test]
fn escape_asks_before_it_ends_a_talk() {
    let home = home();
    let file = home.path().join("talk.md");
    std::fs::write(&file, "Before.\n```kafkarium\nrun 1ms\n```\nAfter.\n").expect("a file");

    let mut command = kafkarium_command(home.path());
    command.args(["play", "--live", "--timing=tolerant"]).arg(file);
    let mut terminal = PtyTerminal::start(command, 80, 24);
    terminal.wait_for_text("Before.");
    terminal.keys("\x1b");
    terminal.wait_for_text("The talk ends");

    terminal.keys("q");
    terminal.wait_for_text("What Kafka is for");
}
