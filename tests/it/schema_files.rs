//! Records without a registry: the built program with `--schema-file`.

use crate::support::runner::{RunToEnd, input_file};
use crate::support::{ServerProcess, free_ports, kafkarium_command, tolerant_flags};
use std::path::Path;

const SHOP: &str = r#"syntax = "proto3"; package shop; import "city.proto";
    message Order { int64 id = 1; City city = 2; } message OrderKey { string id = 1; }"#;
const CITY: &str = r#"syntax = "proto3"; package shop; message City { string zip = 1; }"#;
const TOTAL: &str = r#"{"type":"record","name":"Total","fields":[{"name":"zip","type":"string"},{"name":"sum","type":"double"}]}"#;
const ORDERS: [&str; 2] =
    ["--schema-file=orders=shop.proto:Order", "--key-schema-file=orders=key.avsc"];
const ORDER: &str = r#"{"id":7,"city":{"zip":"8001"}}"#;

fn write_schema_files(folder: &Path) {
    for (name, text) in [
        ("shop.proto", SHOP),
        ("city.proto", CITY),
        ("total.avsc", TOTAL),
        ("key.avsc", r#""long""#),
    ] {
        std::fs::write(folder.join(name), text).expect("written");
    }
}

#[test]
fn commands_write_and_read_records_with_schema_files() {
    let server = ServerProcess::start_on(1, &["--ephemeral"], write_schema_files);
    let try_run = |args: &[&str], files: &[&str], input: &str| {
        let mut command = kafkarium_command(server.folder());
        command.args(args).args(files).args(["-b", &server.bootstrap()]);
        command.stdin(input_file(server.folder(), input)).run_to_end()
    };
    let run = |args: &[&str], files: &[&str], input: &str| {
        try_run(args, files, input).assert_success().stdout
    };
    server.ctl("topic create orders --partitions 1");
    server.ctl("topic create totals --partitions 1");
    run(&["produce", "orders", "--key=3"], &ORDERS, ORDER);
    assert_eq!(
        run(
            &["sql", "--output=csv", "select hex(key) || ' ' || hex(value) x from orders"],
            &[],
            ""
        ),
        "x\n06 080712060A0438303031\n"
    );
    assert_eq!(
        run(&["consume", "orders", "--with=key", "--where=value.id = 7"], &ORDERS, ""),
        format!("3\t{ORDER}\n")
    );
    assert!(run(&["attach"], &ORDERS, "consume orders\n").contains(ORDER));

    let both = [ORDERS[0], "--schema-file=tot*=total.avsc"];
    run(&["produce", "totals", "--format=csv"], &both, "zip;sum\n3000;1.200\n3001;12,5\n");
    let insert = "insert into totals (value) select json_object('zip', value->>'$.city.zip', 'sum', value->>'id') from orders";
    run(&["sql", insert], &both, "");
    let expected = [
        r#"{"zip":"3000","sum":1200.0}"#,
        r#"{"zip":"3001","sum":12.5}"#,
        r#"{"zip":"8001","sum":7.0}"#,
    ];
    assert_eq!(run(&["consume", "totals"], &both, "").lines().collect::<Vec<_>>(), expected);
    let join = "select t.value->>'sum' x from orders o join totals t on t.value->>'zip' = o.value->>'$.city.zip'";
    assert_eq!(run(&["sql", "--output=csv", join], &both, ""), "x\n7.0\n");
    assert!(
        run(&["consume", "orders"], &["--schema-file=total.avsc"], "").starts_with("(total.avsc: ")
    );

    for (args, files, code, cause) in [
        (
            &["produce", "orders", r#"--value={"no":1}"#][..],
            &ORDERS[..],
            1,
            "shop.Order has no field no",
        ),
        (
            &["sql", "insert into totals (value) values ('{}')"],
            &both,
            1,
            "totals: the value does not fit its schema",
        ),
        (
            &["produce", "totals"],
            &ORDERS,
            2,
            "the schema file for values is for orders, and not for totals",
        ),
        (&["consume", "orders"], &["--schema-file=shop.proto"], 2, "shop.Order, shop.OrderKey"),
        (
            &["consume", "orders"],
            &["--schema-file=key.avsc", "--schema-file=total.avsc"],
            2,
            "two schema files",
        ),
        (&["sql", "select 1"], &["--schema-file=none.avsc"], 66, "none.avsc: "),
    ] {
        let ended = try_run(args, files, "");
        assert!(ended.code == Some(code) && ended.stderr.contains(cause), "{cause}: {ended:?}");
    }
}

#[test]
fn the_console_of_a_hosted_cluster_encodes_and_decodes() {
    let folder = tempfile::tempdir().expect("a folder");
    write_schema_files(folder.path());
    let mut command = kafkarium_command(folder.path());
    command
        .args(["up", "--ephemeral", "--empty", "--brokers=1", &format!("--port={}", free_ports(1))])
        .args(ORDERS);
    command.args(tolerant_flags());
    let script = r#"topic create orders --partitions 1
        produce orders --key 3 --value '{"city":{"zip":"80%n"}}'
        produce orders --escapes --value '\x08\x09'
        consume orders
        "#;
    command.stdin(input_file(folder.path(), script));
    let output = command.run_to_end().assert_success().stdout;
    assert!(
        output.contains(r#"{"id":0,"city":{"zip":"801"}}"#) && output.contains(r#"{"id":9}"#),
        "{output}"
    );
}
