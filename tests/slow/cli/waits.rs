//! A command that waits says for what, and a timeout names the last error.

use crate::support::child_process::ChildProcess;
use crate::support::metadata::wait_for_leaders;
use crate::support::runner::RunToEnd;
use crate::support::{ServerProcess, eventually, kafkarium_command, timeout_error_with};
use std::fs::{self, File};
use std::process::Stdio;

#[test]
fn commands_name_the_partition_without_a_leader() {
    let server = ServerProcess::start(&["--durability=memory", "--controllers=1"]);
    for line in ["topic create orders --assignment 1,3", "kill 3"] {
        server.ctl(line);
    }
    // Until its session ends, the brokers name the dead leader.
    let running = [1, 2].map(|broker| format!("127.0.0.1:{}", server.port(broker))).join(",");
    wait_for_leaders(&running, "orders", |leaders| leaders[1].is_none());
    let cases = [
        (&["consume", "orders"][..], "Waiting: orders-1 has no leader"),
        (&["sql", "select value from orders"], "orders-1"),
        (&["wait", "alive = 3", "--within=60s"], "Waiting: `wait alive = 3"),
    ];
    let started = cases.map(|(args, expected)| {
        let errors = server.folder().join(args[0]);
        let mut command = kafkarium_command(server.folder());
        command.env("KAFKARIUM_DATA", "data").args(args).stdout(Stdio::null());
        (
            ChildProcess::spawn(command.stderr(File::create(&errors).expect("a file"))),
            errors,
            expected,
        )
    });
    for (mut process, errors, expected) in started {
        let text = eventually(expected, || {
            let has_ended = process.exit_status().is_some();
            fs::read_to_string(&errors).ok().filter(|text| has_ended || text.contains(expected))
        });
        assert!(text.contains(expected), "{text}");
    }

    let error = timeout_error_with("(orders-1 has no leader", |timeout| {
        server.try_ctl(&format!("produce orders --partition=1 --within={timeout}"))
    });
    assert!(error.contains("s (orders-1 has no leader"), "the cause follows the timeout: {error}");

    timeout_error_with("(last error: orders-1 has no leader", |timeout| {
        let mut command = kafkarium_command(server.folder());
        command.env("KAFKARIUM_DATA", "data");
        command.args([
            "produce",
            "orders",
            "--partition=1",
            "--count=99000000",
            "--within",
            timeout,
        ]);
        let ended = command.run_to_end();
        if ended.is_success() { Ok(ended.stderr) } else { Err(ended.stderr) }
    });
}
