//! Files, arguments and pipes of typical users, through the complete program: a broker stores
//! exactly the input.

use crate::support::ServerProcess;
use crate::support::cli::{home, kafkarium, run};
use crate::support::runner::{Ended, RunToEnd};
use kafkarium::cli::exit::ExitStatus;
use std::path::Path;

/// Runs the program with this input in a pipe. No signal may end it.
fn run_with_stdin(home: &Path, args: &[&str], input: &[u8]) -> Ended {
    kafkarium(home).args(args).run_with_input(input).assert_exited()
}

/// A text as editors save it.
fn encodings(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let windows = text.replace('\n', "\r\n");
    let marked = |text: &str| format!("\u{FEFF}{text}");
    vec![
        ("plain", text.as_bytes().to_vec()),
        ("a byte-order mark", marked(text).into_bytes()),
        ("Windows line ends", windows.clone().into_bytes()),
        ("PowerShell", marked(&windows).encode_utf16().flat_map(u16::to_le_bytes).collect()),
        (
            "UTF-16, high byte first",
            marked(text).encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ),
        ("no last line end", text.trim_end_matches('\n').as_bytes().to_vec()),
    ]
}

/// A cluster, and the words that read and write its topic.
struct TopicFixture {
    home: tempfile::TempDir,
    server: ServerProcess,
}

impl TopicFixture {
    fn new() -> TopicFixture {
        let topic =
            TopicFixture { home: home(), server: ServerProcess::start(&["--durability=memory"]) };
        topic.server.ctl("topic create t --partitions 1 --config retention.ms=-1");
        topic
    }

    fn produce(&self, options: &[&str], input: &[u8]) -> Ended {
        let bootstrap = self.server.bootstrap();
        run_with_stdin(
            self.home.path(),
            &[&["produce", "t", "-b", &bootstrap], options].concat(),
            input,
        )
    }

    /// The last records, a line each: key, headers and value, separated by bars.
    fn last_records(&self, records: usize) -> String {
        let bootstrap = self.server.bootstrap();
        let from = format!("-{records}");
        let args = [
            "consume",
            "t",
            "-b",
            &bootstrap,
            "--from",
            &from,
            "--with",
            "key,headers",
            "--separator",
            "|",
        ];
        run(self.home.path(), &args).stdout
    }
}

#[test]
fn records_are_the_same_in_every_file_encoding() {
    let topic = TopicFixture::new();
    let json = "{\"key\":\"zoë\",\"value\":{\"price\": 1.10,\"id\":12345678901234567890123}}\n\n  \n{\"value\":[1e2]}\n";
    let csv = "key;id;price\nzoë;007;1.10\n;8;\n";
    for (options, text, stored) in [
        (
            &["--format=json"][..],
            json,
            "zoë||{\"price\": 1.10,\"id\":12345678901234567890123}\n||[1e2]\n",
        ),
        (&["--key-separator=\\t"], "zoë\ta b\nk\t\n", "zoë||a b\nk||\n"),
        (
            &["--format=csv"],
            csv,
            "zoë||{\"id\":\"007\",\"price\":1.10}\n||{\"id\":8,\"price\":null}\n",
        ),
    ] {
        for (name, bytes) in encodings(text) {
            let ended = topic.produce(options, &bytes);
            assert_eq!(
                (ended.exit_status(), topic.last_records(2).as_str()),
                (ExitStatus::Done, stored),
                "{options:?}, {name}: {ended:?}"
            );
        }
    }
    let ended = topic.produce(&["--format=csv"], b"key,value,age\n");
    assert!(
        ended.exit_status() == ExitStatus::Failed
            && ended.stderr.contains("line 1, column 2: `value` is all of a record's value"),
        "{ended:?}"
    );
    let ended = topic.produce(&["--format=json"], b"{\"value\":1}\n{\"value\":caf\xE9}\n");
    assert!(
        ended.exit_status() == ExitStatus::Failed
            && ended.stderr.contains("line 2: it is not UTF-8 text"),
        "{ended:?}"
    );
    let ended = topic.produce(&["--separator=;"], b"a\n");
    assert!(
        ended.exit_status() == ExitStatus::Usage
            && ended.stderr.contains("--separator is only for CSV"),
        "{ended:?}"
    );
}

#[test]
fn a_delayed_acknowledgement_is_reported_with_its_reason() {
    let topic = TopicFixture::new();
    topic.server.ctl("topic alter t --config min.insync.replicas=3");
    topic.server.ctl("kill 3");
    topic.server.ctl("wait isr t-0 = 1,2 --within 60s");
    let ended = topic.produce(&["--timeout=5s"], b"1\n2\n");
    let reason =
        "Not acknowledged for 3 s (NOT_ENOUGH_REPLICAS). Retrying for up to 5s (--within).\n";
    assert!(
        ended.exit_status() == ExitStatus::Failed
            && ended.stderr.starts_with(reason)
            && ended.stderr.matches("for 3 s").count() == 1,
        "{ended:?}"
    );
}

#[test]
fn a_missing_file_creates_no_topic() {
    let topic = TopicFixture::new();
    let bootstrap = topic.server.bootstrap();
    let ended = run_with_stdin(
        topic.home.path(),
        &["produce", "new", "-b", &bootstrap, "--file", "none.txt"],
        b"",
    );
    assert_eq!(
        (ended.exit_status(), ended.stderr.contains("none.txt: No such file")),
        (ExitStatus::NoInput, true),
        "{ended:?}"
    );
    let topics =
        run_with_stdin(topic.home.path(), &["topics", "list", "-b", &bootstrap], b"").stdout;
    assert!(topics.contains("\nt ") && !topics.contains("new"), "{topics}");
}

#[test]
fn keys_are_numbered_and_values_can_be_missing() {
    let topic = TopicFixture::new();
    assert_eq!(topic.produce(&["--key", "k%n"], b"a\n\nb\n").exit_status(), ExitStatus::Done);
    assert_eq!(topic.last_records(3), "k0||a\nk1||\nk2||b\n");
    assert_eq!(
        topic.produce(&["--key-separator=,", "--null=NULL"], b"k0,NULL\nk1,\n").exit_status(),
        ExitStatus::Done
    );
    assert_eq!(topic.produce(&["--key=k2", "--tombstone"], b"").exit_status(), ExitStatus::Done);
    let bootstrap = topic.server.bootstrap();
    let args = ["consume", "t", "-b", &bootstrap, "--from", "-3", "--output", "json"];
    let output = run(topic.home.path(), &args).stdout;
    let values: Vec<serde_json::Value> = output
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON")["value"].take())
        .collect();
    assert_eq!(values, [serde_json::Value::Null, serde_json::json!(""), serde_json::Value::Null]);
}

#[test]
fn times_parse_in_every_zone_and_bootstrap_servers_in_every_form() {
    let topic = TopicFixture::new();
    // An hour apart, from 2020-11-01T00:00Z on.
    let hour = |hour: i64| {
        format!("{{\"value\":\"{hour}\",\"timestamp\":{}}}\n", 1_604_188_800_000 + hour * 3_600_000)
    };
    let lines: String = (0..12).map(hour).collect();
    assert_eq!(topic.produce(&["--format=json"], lines.as_bytes()).exit_status(), ExitStatus::Done);
    let port = topic.server.port(1);
    let servers =
        format!("PLAINTEXT://127.0.0.1:{port},PLAINTEXT://localhost:{}", topic.server.port(2));
    for (at, right) in [
        ("2020-11-01T02:00:00Z", "2"),
        ("2020-11-01T07:30:00.000+05:30", "2"),
        ("2020-10-31T21:00:00-05:00", "2"),
        ("2020-11-01 04:00:00 +0200", "2"),
        ("2020-11-01T04:00:00.123456+02:00", "3"),
        ("2020-11-01 02:00", "2"),
        ("2020-11-01", "0"),
    ] {
        let ended =
            run(topic.home.path(), &["group", "reset", "g", "t", "--to", at, "-b", &servers]);
        let offset = ended
            .stdout
            .lines()
            .find_map(|line| line.strip_prefix("t-0"))
            .and_then(|rest| rest.split_whitespace().nth(1));
        assert_eq!(
            (ended.exit_status(), offset),
            (ExitStatus::Done, Some(right)),
            "{at}: {ended:?}"
        );
        let read =
            run(topic.home.path(), &["consume", "t", "--from", at, "--max", "1", "-b", &servers])
                .stdout;
        assert_eq!(read.trim(), right, "{at}");
    }
}

#[test]
fn lessons_plans_and_piped_commands_are_read_in_every_encoding() {
    let home = home();
    let lesson = "---\ntitle: T\nteaches: t\nneeds: 3 brokers\nseed: 1\n---\nText.\n\n```kafkarium\ntopic create a --partitions 1\n\
                produce a --value x\nproduce a --value y\nconsume a\n----\n?\n```\n";
    let file = home.path().join("d.md");
    for (name, bytes) in encodings(lesson) {
        std::fs::write(&file, &bytes).expect("written");
        let ended = run(home.path(), &["play", "--check", "d.md"]);
        assert!(
            ended.exit_status() == ExitStatus::Failed && !ended.stdout.contains("1 hold"),
            "{name}: {ended:?}"
        );
        let ended = run(home.path(), &["play", "--update", "d.md"]);
        assert_eq!(ended.exit_status(), ExitStatus::Done, "{name}: {ended:?}");
        let ended = run(home.path(), &["play", "--check", "d.md"]);
        assert_eq!(ended.exit_status(), ExitStatus::Done, "{name}: {ended:?}");
        // The file is now UTF-8, and still has its line ends.
        let after = std::fs::read_to_string(&file).expect("UTF-8");
        let start = if bytes.contains(&b'\r') { "---\r\ntitle: T\r\n" } else { "---\ntitle: T\n" };
        assert!(after.starts_with(start), "{name}: {after:?}");
    }
    let plan = "seed 1\nbrokers 3\nseconds 1\n1.000000 kill 2\n";
    let mut hashes = Vec::new();
    for (name, bytes) in encodings(plan) {
        std::fs::write(home.path().join("plan"), bytes).expect("written");
        let ended = run(home.path(), &["sim", "--plan", "plan"]);
        assert_eq!(ended.exit_status(), ExitStatus::Done, "{name}: {ended:?}");
        hashes.extend(ended.stdout.split_whitespace().nth(3).map(str::to_owned));
    }
    assert!(hashes.len() == 6 && hashes.iter().all(|hash| *hash == hashes[0]), "{hashes:?}");
    for (name, bytes) in encodings("expect alive = 3\nexpect alive != 4\n") {
        let ended = run_with_stdin(
            home.path(),
            &["up", "--sim", "--seed", "3", "--empty", "--plain"],
            &bytes,
        );
        assert_eq!(ended.exit_status(), ExitStatus::Done, "{name}: {ended:?}");
    }
}
