//! A command changes only what was meant, also with two clusters, and warns where that is in doubt.

use crate::support::child_process::{OutputInTime, run_with_input};
use crate::support::{
    ServerProcess, assert_contains, client_command, free_ports, kafkarium_command,
};
use std::process::Command;

/// Whether the command succeeds, and its standard error.
fn run(command: &mut Command, line: &str) -> (bool, String) {
    let output = command.args(line.split(' ')).output_in_time().expect("it starts");
    (output.status.success(), String::from_utf8(output.stderr).expect("UTF-8"))
}

#[test]
fn a_variable_names_the_cluster_of_every_command_and_an_option_overrides_it() {
    let [own, named] = [(); 2].map(|()| ServerProcess::start_on(1, &[], |_| ()));
    own.ctl("topic create orders");
    let data = named.folder().join("data");
    for (variable, path, line) in [
        ("KAFKARIUM_DATA", data.clone(), "topic delete orders".to_owned()),
        ("KAFKARIUM_SOCKET", named.folder().join("control"), "topic delete orders".to_owned()),
        (
            "KAFKARIUM_SOCKET",
            own.folder().join("control"),
            format!("topic delete orders --data {}", data.display()),
        ),
    ] {
        named.ctl("topic create orders");
        let result = run(kafkarium_command(own.folder()).env(variable, path), &line);
        assert_eq!(
            result,
            (true, format!("Cluster: localhost:{}\n", named.port(1))),
            "{variable} {line}"
        );
        assert!(!named.ctl("topic list").contains("orders"));
    }
    let (is_done, message) =
        run(kafkarium_command(own.folder()).env("KAFKARIUM_DATA", "typo"), "topic delete orders");
    assert!(!is_done && message.contains("no kafkarium runs on typo"), "{message}");
    assert!(own.ctl("topic list").contains("orders"));
}

#[test]
fn an_advertised_address_in_another_cluster_is_refused() {
    let local = ServerProcess::start_on(1, &[], |_| ());
    local.ctl("produce orders --value local");
    let port = free_ports(2);
    let tunnel = format!("127.0.0.1:{}", port + 1);
    let flags = [
        &format!("--set=listeners=PLAINTEXT://127.0.0.1:{port},TUNNEL://{tunnel}"),
        &format!(
            "--set=advertised.listeners=PLAINTEXT://127.0.0.1:{port},TUNNEL://{}",
            local.bootstrap()
        ),
        "--set=listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TUNNEL:PLAINTEXT",
    ];
    let remote = ServerProcess::start_with(port, 1, &flags, |_| ());
    remote.ctl("produce orders --value remote");
    for line in [
        "topic empty orders",
        "produce orders --value x",
        "consume orders",
        "consume orders --group g",
    ] {
        let (is_done, message) =
            run(&mut kafkarium_command(remote.folder()), &format!("{line} -b {tunnel}"));
        assert!(
            !is_done && message.contains(&tunnel) && message.contains(&local.bootstrap()),
            "{line}: {message}"
        );
    }

    // The bootstrap server itself passes this request on to its controller.
    run(&mut kafkarium_command(remote.folder()), &format!("topic delete orders -b {tunnel}"));
    assert!(!remote.ctl("topic list").contains("orders"));
    assert_eq!(local.ctl("consume orders"), "orders-0@0 local");
}

#[test]
fn a_tip_proposes_no_deletion_by_a_guess() {
    for (line, deletion) in [
        ("topic trim-prefix orders", "'rm'"),
        ("topic delete-config orders", "'delete'"),
        ("topic select orders", "delete"),
        ("group remove-members billing", "'rm'"),
        ("data restore", "reset"),
        ("pipe 2", "wipe"),
        ("ctl topic select orders", "did you mean"),
    ] {
        let (is_done, message) = run(&mut client_command(), line);
        assert!(!is_done && !message.contains(deletion), "{line}: {message}");
    }

    for line in ["topic delte orders", "topci delete orders", "ctl topic drop orders"] {
        assert_contains(&run(&mut client_command(), line).1, "topic delete`");
    }
}

#[test]
fn deleting_an_internal_topic_warns_of_its_effect() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    for option in ["--socket=control".to_owned(), format!("-b{}", server.bootstrap())] {
        for (topic, is_internal) in [("__consumer_offsets", true), ("__mine", false)] {
            server.ctl(&format!("topic create {topic} --partitions 1"));
            let line = format!("topic delete {topic} {option}");
            let (is_done, message) = run(&mut kafkarium_command(server.folder()), &line);
            assert!(is_done, "{line}: {message}");
            assert_eq!(message.contains("offsets of all groups"), is_internal, "{line}: {message}");
        }
    }
}

#[test]
fn produce_reports_when_standard_input_decides_its_records() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("topic create t --partitions 1");
    let program = || kafkarium_command(server.folder());

    for (options, input, expected) in [
        ("--socket control", "a\n", Some("come from standard input. To prevent that")),
        ("--data data", "", Some("warning: standard input is empty")),
        ("--socket control --file -", "a\n", None),
        ("--socket control --count 1", "", None),
    ] {
        let output =
            run_with_input(program().args(["produce", "t"]).args(options.split(' ')), input);
        let message = String::from_utf8(output.stderr).expect("UTF-8");
        match expected {
            Some(text) => assert_contains(&message, text),
            None => assert!(!message.contains("standard input"), "{options}: {message}"),
        }
    }
    assert_eq!(run(&mut program(), "produce t --socket control"), (true, String::new()));
}

#[test]
fn the_status_of_an_unreachable_cluster_is_not_ok() {
    let line = format!("ctl -b 127.0.0.1:{} status -o json", free_ports(1));
    let output = client_command().args(line.split(' ')).output_in_time().expect("it starts");
    assert_eq!(output.status.code(), Some(68));
    assert_contains(&String::from_utf8_lossy(&output.stdout), r#""ok":false"#);
}
