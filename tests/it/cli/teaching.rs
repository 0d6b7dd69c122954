//! Incidents as lines and for a class, and handouts.

use crate::child_process::ChildProcess;
use crate::support::{free_ports, kafkarium_command};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

/// Runs the program with this input. Returns its exit code, and its output and errors.
fn run(home: &Path, args: &[&str], input: &str) -> (Option<i32>, String) {
    let file = home.join("input");
    std::fs::write(&file, input).expect("a file");
    let stdin = std::fs::File::open(file).expect("the file");
    let output = kafkarium_command(home).args(args).current_dir(home).stdin(stdin).output().expect("it runs");
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).expect("text"))
}

#[test]
fn an_incident_is_solved_with_lines_of_text() {
    let home = tempfile::tempdir().expect("a folder");
    let play = |input| run(home.path(), &["play", "nothing-can-change", "--plain", "--seed", "3"], input);
    let (code, text) = play("hint\ncheck\na\nb\nc\nd\ncheck\nstart killed\ncheck\n");
    assert_eq!(code, Some(0), "{text}");
    let expected = [
        "(seed 3)",
        "Hint 1 of 2",
        "Name the cause first",
        "Not repaired yet",
        "Remember:",
        "Why can no controller be elected?",
    ];
    assert!(expected.map(|part| text.find(part).unwrap_or_else(|| panic!("{part}:\n{text}"))).is_sorted(), "{text}");
    let (code, text) = play("heal\n");
    assert!(
        code == Some(1) && text.contains("an operator has no such command") && text.contains("not solved"),
        "{text}"
    );
    assert_eq!(run(home.path(), &["play", "leader-failover", "--seed", "3"], "").0, Some(2));
}

#[test]
fn a_served_incident_shows_its_symptom_to_an_attached_class() {
    let (home, port) = (tempfile::tempdir().expect("a folder"), free_ports(3).to_string());
    let args = ["serve", "--incident", "checkout-times-out", "--seed", "1", "--end-with-stdin", "--port", &port];
    let mut command = kafkarium_command(home.path());
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut server = ChildProcess::spawn(&mut command);
    let mut notices = BufReader::new(server.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
    let text = notices.by_ref().take_while(|line| !line.contains("ready at")).collect::<Vec<_>>().join("\n");
    assert!(text.contains("Checkout gets timeouts") && text.contains("handout checkout-times-out --seed 1"), "{text}");
    let servers = text.split("-b ").nth(1).and_then(|rest| rest.split('`').next()).expect("the addresses");
    let (_, status) = run(home.path(), &["status", "-b", servers], "");
    assert!(status.contains("1 without a leader"), "{status}");
    drop(server.stdin.take());
    assert!(server.wait_exit().success());
}

#[test]
fn a_handout_has_pictures_keeps_text_as_text_and_has_the_answers_last() {
    let home = tempfile::tempdir().expect("a folder");
    let own = "---\ntitle: a <script> & b\n---\n```kafkarium\nproduce t --value <img>\nconsume t\n```\n";
    std::fs::write(home.path().join("own.md"), own).expect("a file");
    let (code, page) = run(home.path(), &["handout", "what-kafka-is-for", "own.md", "a-long-night", "--seed", "2"], "");
    assert_eq!(code, Some(0), "{page}");
    let (body, answers) = page.split_once("<h1>Answers</h1>").expect("the answers");
    assert!(
        body.matches("<figure><svg").count() >= 6
            && body.contains("Question 2.")
            && body.contains("a-long-night --seed 2")
    );
    assert!(body.contains("a &lt;script&gt; &amp; b") && !page.contains("<script") && !page.contains("<img"));
    for secret in ["Right: Another broker has it", "disk heal", "What happened"] {
        assert!(answers.contains(secret) && !body.contains(secret), "{secret}");
    }
}
