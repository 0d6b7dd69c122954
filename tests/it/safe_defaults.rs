//! Under default settings, a command harms no file of the user, revives no login, and does not
//! succeed with a wrong result.

use crate::support::http::{BackgroundProcess, http_request, post_command};
use crate::support::runner::{Ended, RunToEnd};
use crate::support::secure::run_with_config;
use crate::support::{ServerProcess, assert_contains, eventually, free_ports, kafkarium_command};
use kafkarium_command::split_words;
use std::fs;

fn one_broker(flags: &[&str]) -> ServerProcess {
    ServerProcess::start_on(1, flags, |_| ())
}

/// Runs a command line on the brokers of a server, in its folder.
fn run(server: &ServerProcess, line: &str, input: &str) -> Ended {
    let mut command = kafkarium_command(server.folder());
    command.args(split_words(line).expect("words")).args(["-b", &server.bootstrap()]);
    command.run_with_input(input)
}

#[track_caller]
fn output_of(server: &ServerProcess, line: &str) -> String {
    run(server, line, "").assert_success().stdout
}

#[track_caller]
fn error_of(server: &ServerProcess, line: &str) -> String {
    run(server, line, "").into_result().expect_err(line)
}

fn write(server: &ServerProcess, name: &str, text: &str) {
    fs::write(server.folder().join(name), text).expect("written");
}

/// The values in a topic, also those of aborted transactions.
fn values(server: &ServerProcess, topic: &str) -> String {
    output_of(server, &format!("consume {topic}"))
}

#[test]
fn a_reset_deletes_all_that_a_cluster_has_written_and_nothing_else() {
    let flags = [&format!("--secure={}", free_ports(1)), "--init=init"];
    let mut server = ServerProcess::start_on(1, &flags, |folder| {
        fs::write(folder.join("init"), "topics create orders").expect("written");
    });
    server.kill_process();
    write(&server, "data/notes.md", "years of work");

    let reset = ["data", "reset", "--yes", "--data=data"];
    kafkarium_command(server.folder()).args(reset).run_to_end().assert_success();
    let entries = fs::read_dir(server.folder().join("data")).expect("a folder").flatten();
    let mut left = Vec::from_iter(entries.map(|entry| entry.file_name()));
    left.sort_unstable();
    assert_eq!(left, ["kafkarium.json", "kafkarium.json.copy", "lock", "notes.md"]);
}

#[test]
fn recordings_and_screenshots_replace_only_files_of_their_kind() {
    let home = tempfile::tempdir().expect("a folder");
    let lesson = "My talk.\n\n```kafkarium\ntopic create orders\n```\n";
    for name in ["talk.md", "old.cast", "old.txt"] {
        fs::write(home.path().join(name), lesson).expect("written");
    }
    std::os::unix::fs::symlink("talk.md", home.path().join("link.cast")).expect("linked");

    let prompt = "up --sim --empty --plain";
    for (line, input, is_allowed) in [
        ("play talk.md --record talk.md", "", false),
        ("play talk.md --record link.cast", "", false),
        (prompt, "record talk.md\n", false),
        (prompt, "screenshot talk.md\n", false),
        (prompt, "record old.cast\nscreenshot old.txt\nrecord new.json\nrecord off\n", true),
    ] {
        let ended = kafkarium_command(home.path()).args(line.split(' ')).run_with_input(input);
        let is_refused = ended.printed().contains("the file exists");
        assert_eq!((ended.is_success(), !is_refused), (is_allowed, is_allowed), "{ended:?}");
    }
    let is_kept = |name| fs::read_to_string(home.path().join(name)).expect("there") == lesson;
    assert_eq!(["talk.md", "old.cast", "old.txt"].map(is_kept), [true, false, false]);
}

#[test]
fn a_start_heals_login_faults_and_undoes_no_change_of_a_user() {
    let port = free_ports(1);
    let mut server = one_broker(&[&format!("--secure={port}"), "--set=user_ann=first"]);
    let logs_in = |server: &ServerProcess, user: &str, password: &str| {
        ["SCRAM-SHA-256", "SCRAM-SHA-512"].map(|mechanism| {
            let settings = format!(
                "bootstrap.servers=localhost:{port}\nsecurity.protocol=SASL_SSL\n\
                 ssl.ca.location=data/secure/ca.pem\nsasl.mechanism={mechanism}\n\
                 sasl.username={user}\nsasl.password={password}\n"
            );
            write(server, "login", &settings);
            run_with_config(server.folder(), "login".as_ref(), &["topics", "list"], "").is_success()
        })
    };
    let restart_with = |server: &mut ServerProcess, admin: &str| {
        server.kill_process();
        let passwords = format!(r#"{{"admin": "{admin}", "app": "first", "reader": "first"}}"#);
        write(server, "data/secure/passwords.json", &passwords);
        server.start_process();
    };
    restart_with(&mut server, "first");

    output_of(&server, "users remove ann");
    run(&server, "users add app", "second").assert_success();
    server.ctl("user lock reader");
    restart_with(&mut server, "second");

    assert!(!output_of(&server, "users list").contains("ann"));
    assert_eq!(logs_in(&server, "app", "first"), [false; 2]);
    for (user, password) in [("app", "second"), ("reader", "first"), ("admin", "second")] {
        assert_eq!(logs_in(&server, user, password), [true; 2], "{user}");
    }

    run(&server, "users add app --mechanism SCRAM-SHA-256", "third").assert_success();
    eventually("the change", || (logs_in(&server, "app", "third") == [true, false]).then_some(()));
}

#[test]
fn attach_runs_commands_with_its_private_access_only_for_clients_with_the_token() {
    let server = one_broker(&[&format!("--secure={}", free_ports(1))]);
    let settings = server.folder().join("data/secure/app/client.properties");
    let login = format!("--command-config={}", settings.display());
    let plain = format!("-b{}", server.bootstrap());
    let attach = |flags: &[&str]| {
        BackgroundProcess::start(&[&["attach", "--plain", "--http=0"], flags].concat())
    };
    let post = |attached: &BackgroundProcess| {
        let headers = [("content-type", "application/json"), ("authorization", "Bearer secret")];
        http_request(&attached.url(), "POST /command", &headers, r#"{"line": "topic list"}"#)
    };

    for flags in [&[login.as_str()][..], &[&plain, "--operate", "--node-command=true {verb} {id}"]]
    {
        let attached = attach(flags);
        let (status, body) = post(&attached);
        assert!(status == 403 && body.contains("KAFKARIUM_HTTP_TOKEN"), "{status} {body}");
        assert_eq!(http_request(&attached.url(), "GET /status", &[], "").0, 200);
    }
    assert_eq!(post(&attach(&[&login, "--http-token=secret"])).0, 200);
    let anonymous = attach(&[&plain]);
    assert_eq!(post_command(&anonymous.url(), "topic list")["ok"], true);
}

#[test]
fn sql_reads_the_topic_and_writes_nothing_that_is_to_be_taken_back() {
    let server = one_broker(&[]);
    server.ctl("topic create orders --partitions 1");
    run(&server, "produce orders --key-separator :", "1:a\n2:b\n3:c\n").assert_success();
    write(&server, "orders", "id\n1\n");
    write(&server, "people.csv", "id\n1\n2\nA3\n");
    for (tables, count) in [
        ("orders", 3),
        ("'./orders'", 1),
        ("orders o join 'people.csv' p on p.id = o.key", 2),
        ("'people.csv' p cross join orders o on o.key = p.id", 2),
        ("orders where key in (select id from 'people.csv')", 2),
    ] {
        let line = format!("sql -o csv \"select count(*) n from {tables}\"");
        assert_eq!(output_of(&server, &line), format!("n\n{count}\n"), "{tables}");
    }

    let insert = "insert or rollback into orders (value) values ('rollback')";
    for text in
        [format!("begin; {insert}; ROLLBACK"), format!("savepoint s; {insert};; rollback to s")]
    {
        assert_contains(&error_of(&server, &format!("sql \"{text}\"")), "a rollback follows");
    }
    output_of(&server, &format!("sql \"begin; rollback; begin; {insert}; commit\""));
    assert_eq!(values(&server, "orders"), "a\nb\nc\nrollback\n");

    let into_file = "insert into 'people.csv' values (4)";
    assert_contains(&error_of(&server, &format!("sql \"{into_file}\"")), "are not saved");
    output_of(&server, &format!("sql \"{into_file}; select * from 'people.csv'\""));
}

#[test]
fn sql_writes_nothing_if_it_has_text_for_a_topic_with_a_schema() {
    let server = one_broker(&["--schema-registry=127.0.0.1:0"]);
    // Without `--http`, the second line of the ready file is the registry.
    let registry = format!("--schema-registry {}", server.http());
    write(&server, "order.proto", "syntax = \"proto3\"; message Order { int32 total = 1; }");
    for topic in ["orders", "copies"] {
        server.ctl(&format!("topic create {topic} --partitions 1"));
        output_of(&server, &format!("schemas register {topic}-value order.proto {registry}"));
    }
    run(&server, &format!("produce orders --schema orders-value {registry}"), r#"{"total":3}"#)
        .assert_success();

    // The blobs fill several transactions before the text comes.
    let blobs = "select randomblob(400000) from json_each('[1,2,3,4]')";
    for rows in ["select value from orders".to_owned(), format!("{blobs} union all select '{{}}'")]
    {
        let line = format!("sql \"insert into copies (value) {rows}\" {registry}");
        assert_contains(&error_of(&server, &line), "the registered schema copies-value");
    }
    assert_eq!(values(&server, "copies"), "");

    output_of(&server, "sql 'insert into copies select * from orders' --schema-registry none");
    output_of(
        &server,
        &format!(
            "sql \"insert into copies values (0, 0, null, 'k', null, null, null)\" {registry}"
        ),
    );
    let copied = format!("sql -o csv \"select key, value->>'total' total from copies\" {registry}");
    assert_eq!(output_of(&server, &copied), "key,total\n,3\nk,\n");
}

#[test]
fn resend_needs_yes_where_an_offset_may_have_expired() {
    let server = one_broker(&["--set=offsets.retention.minutes=60"]);
    server.ctl("topic create orders --partitions 1");
    server.ctl("topic create dead --partitions 2");
    let write_letter = |value: &str, partition: i32, age_hours: i64| {
        let timestamp = kafkarium_net::wall_ms() - age_hours * 3_600_000;
        let record =
            serde_json::json!({"value": value, "partition": partition, "timestamp": timestamp});
        run(&server, "produce dead --format json", &record.to_string()).assert_success();
    };
    write_letter("new", 0, 0);
    write_letter("newer", 1, 0);
    write_letter("old", 1, 2);

    let resend = "resend dead --to orders";
    assert_contains(&error_of(&server, resend), "no offset in dead-1");
    assert_contains(
        &run(&server, &format!("{resend} --dry-run"), "").assert_success().stderr,
        "--yes",
    );
    assert_eq!(values(&server, "orders"), "");

    output_of(&server, &format!("{resend} --yes"));
    write_letter("late", 1, 2);
    output_of(&server, resend);
    assert_eq!(values(&server, "orders").lines().count(), 4);
}

#[test]
fn a_line_of_init_that_fails_has_written_nothing() {
    let home = tempfile::tempdir().expect("a folder");
    let start = |line: &str, input: &str| {
        let create = "topics create orders --partitions 1 --set cleanup.policy=compact";
        fs::write(home.path().join("init"), format!("{create}\n{line}\n")).expect("written");
        let up =
            "up --plain --empty --brokers 1 --port 0 --timing tolerant --data data --init init";
        kafkarium_command(home.path()).args(up.split(' ')).run_with_input(input)
    };
    let produce = |second: &str| {
        format!(
            "produce orders --format json <<END\n{{\"key\": 1, \"value\": \"tea\"}}\n{second}\nEND"
        )
    };

    let insert = "insert into orders (key, value) values (3, 'tea')";
    for (line, reason) in [
        (produce(r#"{"key": 2, "partition": 1}"#), "record 2: "),
        (produce(r#"{"key": 2"#), "line 2: the JSON is invalid"),
        (produce(r#"{"value": 2}"#), "is compacted"),
        (produce(r#"{"key": 2, "timestamp": "2999-01-01T00:00:00Z"}"#), "after.max.ms"),
        (format!("sql \"{insert}; insert into oders (key) values (1)\""), "no topic oders"),
    ] {
        let ended = start(&line, "");
        assert!(!ended.is_success() && ended.printed().contains(reason), "{line}: {ended:?}");
    }

    let corrected = format!("{}\nsql \"{insert}\"", produce(r#"{"key": 2, "value": "tea"}"#));
    let ended = start(&corrected, "consume orders\n").assert_success();
    assert_eq!(ended.stdout.matches("tea").count(), 3, "{ended:?}");
}
