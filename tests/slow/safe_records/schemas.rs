//! Records with schemas: conditions on them, text among them, and a registry that fails.

use super::{Shell, assert_refused};
use crate::support::child_process::ChildProcess;
use crate::support::http::http_request;
use crate::support::runner::RunToEnd;
use crate::support::{assert_contains, eventually};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Stdio;

const BERN: &str = "--where 'value.city = Bern'";
const FOLLOW: &str = "sql --follow --group job \"insert into bern (value) select value->>'id' from \
                      orders where value->>'city' = 'Bern'\"";

/// A cluster with three orders in Protobuf, two of them from Bern, and the option for its registry.
fn shop() -> (Shell, String) {
    let shell = Shell::start(&["--schema-registry=127.0.0.1:0"]);
    let registry = format!("--schema-registry {}", shell.0.http());
    shell.create_topics(&["orders", "bern"]);
    shell.write(
        "order.proto",
        "syntax = 'proto3'; message Order { int32 id = 1; string city = 2; }",
    );
    shell.output(&format!("schemas register orders-value order.proto {registry}"));

    shell.write("orders.csv", "key,id,city\na,1,Bern\nb,2,Rome\nc,3,Bern\n");
    shell.output(&format!(
        "produce orders --schema orders-value --format csv --file orders.csv {registry}"
    ));
    (shell, registry)
}

/// Starts a proxy of a shell's registry, which answers its first requests with a status and without
/// a body. Returns the option for it.
fn failing_registry(shell: &Shell, status: u16, failures: usize) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let option = format!("--schema-registry http://{}", listener.local_addr().expect("bound"));
    let registry = shell.0.http();

    std::thread::spawn(move || {
        for (number, mut stream) in listener.incoming().flatten().enumerate() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            let (status, body) = match head.first() {
                Some(line) if number >= failures => {
                    http_request(&registry, line.trim_end_matches(" HTTP/1.1"), &[], "")
                }
                _ => (status, String::new()),
            };
            let head = format!("HTTP/1.1 {status} -\r\ncontent-length: {}", body.len());
            drop(write!(stream, "{head}\r\nconnection: close\r\n\r\n{body}"));
        }
    });
    option
}

#[test]
fn no_command_passes_a_record_while_the_registry_fails() {
    let (shell, registry) = shop();
    let group = "consume orders --group billing".to_owned();
    let share = "consume orders --group workers --protocol share".to_owned();
    let copy = format!("copy SELF SELF --topics orders --rename orders=copied {BERN}");
    let resend = format!("resend orders --to resent {BERN}");
    shell.create_topics(&["resent"]);
    shell.0.ctl("config alter group workers --set share.auto.offset.reset=earliest");

    // Each of them waits for the registry, so they run side by side.
    std::thread::scope(|scope| {
        for (line, status) in [
            (FOLLOW, 503),
            ("sql \"select count(*) from orders where value->>'city' = 'Bern'\"", 401),
            ("sql 'select b.value from orders a join orders b on b.offset = a.offset + 1'", 500),
            (&format!("consume orders {BERN}"), 429),
            (&group, 403),
            (&share, 503),
            (&copy, 404),
            (&resend, 500),
            ("produce bern --value text", 404),
        ] {
            let line = format!("{line} {}", failing_registry(&shell, status, usize::MAX));
            let shell = &shell;
            scope.spawn(move || shell.refusal(&line, &[&format!("refuses ({status})")]));
        }
    });
    assert_eq!(["bern", "copied", "resent"].map(|topic| shell.count(topic)), [0; 3]);

    for line in [group, share] {
        assert_eq!(
            shell.output(&format!("{line} {registry}")).matches("city").count(),
            3,
            "{line}"
        );
    }
    for (line, topic) in [(copy, "copied"), (resend, "resent")] {
        shell.output(&format!("{line} {registry}"));
        assert_eq!(
            shell.output(&format!("consume {topic} --with key {registry}")),
            "a\t{\"id\":1,\"city\":\"Bern\"}\nc\t{\"id\":3,\"city\":\"Bern\"}\n"
        );
    }
    let _query =
        ChildProcess::spawn(shell.command(&format!("{FOLLOW} {registry}")).stderr(Stdio::null()));
    eventually("the results", || (shell.values("bern") == ["1", "3"]).then_some(()));
}

#[test]
fn a_short_failure_of_the_registry_and_one_that_does_not_matter_fail_no_command() {
    let (shell, registry) = shop();
    let brief = failing_registry(&shell, 429, 3);
    assert_eq!(shell.output(&format!("consume orders {BERN} {brief}")).lines().count(), 2);

    let down = failing_registry(&shell, 503, usize::MAX);
    assert_eq!(shell.output(&format!("consume orders {down}")).matches("refuses (503)").count(), 3);
    assert_eq!(
        shell.output(&format!("sql -o csv 'select count(*) n from orders' {down}")),
        "n\n3\n"
    );
    shell.output(&format!(
        "copy SELF SELF --topics orders --rename orders=one --where 'key = b' {down}"
    ));
    assert_eq!(shell.count("one"), 1);

    // An unknown id, and bytes that do not fit, are the record's own faults.
    let invalid = "{\"value_hex\":\"0000000063\"}\n{\"value_hex\":\"000000000100ff\"}";
    shell.pipe(invalid, &format!("produce orders --format json {registry}")).assert_success();
    assert_eq!(shell.output(&format!("consume orders --group g {registry}")).lines().count(), 5);
    let count = "select count(*) n from orders where value->>'city' = 'Bern'";
    assert_eq!(shell.output(&format!("sql -o csv \"{count}\" {registry}")), "n\n2\n");
}

#[test]
fn a_copy_without_the_schema_of_its_condition_warns_and_can_be_repeated() {
    let (shell, _) = shop();
    let copy = format!("copy SELF SELF --topics orders --rename orders=bern {BERN}");
    let warning = shell.command(&copy).run_to_end().assert_success().stderr;
    assert_contains(&warning, "value.city, which none of the records has");

    shell.follow_advice(&warning);
    shell.output(&format!("{copy} --schema-file order.proto"));
    assert_eq!(shell.count("bern"), 2);
}

#[test]
fn produce_refuses_text_for_a_topic_with_a_subject() {
    let (shell, registry) = shop();
    let produce = |options: &str| format!("produce orders {options} {registry}");
    let dump = shell.output(&format!("consume orders -o json {registry}"));
    shell.write("dump", &format!("{{\"key\":\"gone\",\"value\":null}}\n{dump}"));

    let remedies = ["--schema orders-value", "--schema-registry none"];
    for options in ["--format json --file dump", "--format csv --file orders.csv", "--value {}"] {
        shell.refusal(&produce(options), &remedies);
    }
    // The header stays in a dump whose values are decoded.
    let with_header = |value| {
        format!(
            r#"{{"value":"{value}","headers":[["__value_schema_id",{{"hex":"000000000100"}}]]}}"#
        )
    };
    assert_refused(shell.pipe(&with_header("{}"), &produce("--format json")), &remedies);
    assert_contains(&shell.0.try_ctl("produce orders --value {}").expect_err("text"), "--escapes");
    assert_eq!(shell.count("orders"), 3);

    shell.write("exact", &shell.output("consume orders -o json"));
    shell.write("bytes", &format!("{}\n{{\"value_hex\":\"0807\"}}", with_header(r"\b\t")));
    for options in [
        "--format json --file exact",
        "--format json --file bytes",
        "--key a --tombstone",
        r"--escapes --value '\x08\x07'",
        "--schema-file order.proto --value {}",
        "--schema orders-value --format json --file dump",
    ] {
        shell.output(&produce(options));
    }
    shell.output("produce orders --value text --schema-registry none");
    shell.0.ctl("produce orders --value text --escapes");
    assert_eq!(shell.count("orders"), 17);
    shell.output(&format!("produce bern --value text {registry}"));
}
