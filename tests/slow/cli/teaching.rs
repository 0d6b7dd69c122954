//! Incidents on real brokers, for a class that attaches to them.

use crate::support::child_process::ChildProcess;
use crate::support::cli::run_with_stdin;
use crate::support::{eventually, free_ports, kafkarium_command, tolerant_flags};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;

#[test]
fn a_served_incident_shows_its_symptom_to_an_attached_class() {
    let home = tempfile::tempdir().expect("a folder");
    let port = free_ports(3).to_string();
    let args = [
        "serve",
        "--incident",
        "checkout-times-out",
        "--seed",
        "1",
        "--end-with-stdin",
        "--port",
        &port,
    ];
    let mut command = kafkarium_command(home.path());
    command
        .args(args)
        .args(tolerant_flags())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let mut server = ChildProcess::spawn(&mut command);
    let mut notices =
        BufReader::new(server.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
    let text = notices
        .by_ref()
        .take_while(|line| !line.contains("ready at"))
        .collect::<Vec<_>>()
        .join("\n");
    assert!(
        text.contains("Checkout gets timeouts")
            && text.contains("handout checkout-times-out --seed 1"),
        "{text}"
    );
    let servers =
        text.split("-b ").nth(1).and_then(|rest| rest.split('`').next()).expect("the addresses");
    // The outage fails the check at once. The metadata keeps the leader until it is fenced.
    eventually("a partition without a leader", || {
        let status = run_with_stdin(home.path(), &["status", "-b", servers], "");
        assert_eq!(status.code, Some(1), "{status:?}");
        status.stdout.contains("1 without a leader").then_some(())
    });
    let page = run_with_stdin(home.path(), &["attach", "-b", servers], "hint\n").printed();
    assert!(
        page.contains("Checkout writes to the topic") && page.contains("Hint 1 of 2"),
        "{page}"
    );
    drop(server.stdin.take());
    assert!(server.wait_exit().success());
}

/// A console in plain mode, which a test types into.
struct PlainConsole {
    process: ChildProcess,
    output: PathBuf,
}

impl PlainConsole {
    fn open(home: &Path, name: &str, args: &[&str]) -> PlainConsole {
        let output = home.join(name);
        let mut command = kafkarium_command(home);
        let file = std::fs::File::create(&output).expect("a file");
        command
            .args(args)
            .stdin(Stdio::piped())
            .stderr(file.try_clone().expect("a file"))
            .stdout(file);
        PlainConsole { process: ChildProcess::spawn(&mut command), output }
    }

    /// Types lines, and returns all output once it has a text.
    fn type_until(&mut self, lines: &str, expected: &str) -> String {
        self.process.stdin.as_ref().expect("a pipe").write_all(lines.as_bytes()).expect("it reads");
        let output = || std::fs::read_to_string(&self.output).expect("a file");
        eventually(expected, || Some(output()).filter(|text| text.contains(expected)))
    }
}

#[test]
fn a_class_of_two_finds_the_cause_and_sees_the_ending_when_the_teacher_has_repaired_it() {
    let home = tempfile::tempdir().expect("a folder");
    let port = free_ports(5);
    let args =
        ["up", "--incident", "writes-are-refused", "--seed", "1", "--port", &port.to_string()];
    let flags: Vec<String> = tolerant_flags().collect();
    let args: Vec<&str> = args.into_iter().chain(flags.iter().map(String::as_str)).collect();
    let mut teacher = PlainConsole::open(home.path(), "teacher", &args);
    let page = teacher.type_until("", "Where is the cause?");
    let topic = ["orders", "payments", "bookings", "carts"]
        .into_iter()
        .find(|name| page.contains(&format!("{name}-0")));
    let topic = topic.expect("a topic");
    let servers = format!("127.0.0.1:{port}");
    let mut students = ["ann", "ben"].map(|name| {
        PlainConsole::open(home.path(), name, &["attach", "-b", &servers, "--operate"])
    });
    for student in &mut students {
        student.type_until("", "Where is the cause?");
        student.type_until("broker metrics\n", "DISK: how long a write takes");
        student.type_until("status --why\n", "the cause is yours to find");
        student.type_until("topic create mine\n", "only the teacher changes it");
        let page = student.type_until(&format!("why\npartition {topic}-0\n"), "You have found it:");
        assert!(!page.contains("not hosted") && !page.contains("min.insync"), "{page}");
    }
    students[0].type_until("hint\na\nb\nc\nd\n", "Now propose a repair.");
    let repair = format!("config alter topic {topic} --set min.insync.replicas");
    teacher.type_until(
        &format!("a\nb\nc\nd\n{repair}=1\ncheck\n"),
        "One more failure can lose confirmed orders.",
    );
    teacher.type_until(&format!("{repair}=2\ncheck\n"), "1 failed check");
    students[0].type_until("", "Your result: 1 hint");
    students[1].type_until("", "Repair on Kafka:");
}
