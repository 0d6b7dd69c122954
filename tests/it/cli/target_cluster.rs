//! With two clusters, a command changes only the one that was meant.

use crate::support::child_process::OutputInTime;
use crate::support::{ServerProcess, free_ports, kafkarium_command};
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
        "topic delete orders",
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
    assert_eq!(local.ctl("consume orders"), "orders-0@0 local");
}
