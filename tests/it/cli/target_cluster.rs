//! A command changes only what was meant, also with two clusters, and warns where that is in doubt.

use crate::support::runner::RunToEnd;
use crate::support::{
    ServerProcess, assert_contains, client_command, free_ports, kafkarium_command,
};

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
        let result =
            kafkarium_command(own.folder()).env(variable, path).args(line.split(' ')).run_to_end();
        assert_eq!(
            (result.is_success(), result.stderr),
            (true, format!("Cluster: localhost:{}\n", named.port(1))),
            "{variable} {line}"
        );
        assert!(!named.ctl("topic list").contains("orders"));
    }
    let ended = kafkarium_command(own.folder())
        .env("KAFKARIUM_DATA", "typo")
        .args("topic delete orders".split(' '))
        .run_to_end();
    assert!(!ended.is_success() && ended.stderr.contains("no kafkarium runs on typo"), "{ended:?}");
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
        let ended = kafkarium_command(remote.folder())
            .args(format!("{line} -b {tunnel}").split(' '))
            .run_to_end();
        assert!(
            !ended.is_success()
                && ended.stderr.contains(&tunnel)
                && ended.stderr.contains(&local.bootstrap()),
            "{line}: {ended:?}"
        );
    }

    // The bootstrap server itself passes this request on to its controller.
    kafkarium_command(remote.folder())
        .args(format!("topic delete orders -b {tunnel}").split(' '))
        .run_to_end();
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
        let ended = client_command().args(line.split(' ')).run_to_end();
        assert!(!ended.is_success() && !ended.stderr.contains(deletion), "{line}: {ended:?}");
    }

    for line in ["topic delte orders", "topci delete orders", "ctl topic drop orders"] {
        assert_contains(
            &client_command().args(line.split(' ')).run_to_end().stderr,
            "topic delete`",
        );
    }
}

#[test]
fn deleting_an_internal_topic_warns_of_its_effect() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    for option in ["--socket=control".to_owned(), format!("-b{}", server.bootstrap())] {
        for (topic, is_internal) in [("__consumer_offsets", true), ("__mine", false)] {
            server.ctl(&format!("topic create {topic} --partitions 1"));
            let line = format!("topic delete {topic} {option}");
            let ended = kafkarium_command(server.folder()).args(line.split(' ')).run_to_end();
            assert!(ended.is_success(), "{line}: {ended:?}");
            assert_eq!(
                ended.stderr.contains("offsets of all groups"),
                is_internal,
                "{line}: {ended:?}"
            );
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
        ("--data data", "", Some("come from standard input. To prevent that")),
        ("--socket control --file -", "a\n", None),
        ("--socket control --count 1", "", None),
    ] {
        let output =
            program().args(["produce", "t"]).args(options.split(' ')).run_with_input(input);
        let message = output.stderr;
        match expected {
            Some(text) => assert_contains(&message, text),
            None => assert!(!message.contains("standard input"), "{options}: {message}"),
        }
    }
    let ended = program().args("produce t --socket control".split(' ')).run_to_end();
    assert_eq!((ended.is_success(), ended.stderr), (true, String::new()));
}

#[test]
fn the_status_of_an_unreachable_cluster_is_not_ok() {
    let line = format!("ctl -b 127.0.0.1:{} status -o json", free_ports(1));
    let output = client_command().args(line.split(' ')).run_to_end();
    assert_eq!(output.code, Some(68));
    assert_contains(&output.stdout, r#""ok":false"#);
}
