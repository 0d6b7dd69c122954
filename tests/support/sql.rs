//! A cluster with orders, and `kafkarium sql` on it.

use super::child_process::{OutputInTime, run_with_input};
use super::{ServerProcess, kafkarium_command};
use serde_json::json;

/// The output and messages of the program for a query.
pub fn sql_command(server: &ServerProcess, args: &[&str]) -> (String, String) {
    let mut command = kafkarium_command(server.folder());
    let output = command
        .args(["sql", "-b", &server.bootstrap()])
        .args(args)
        .output_in_time()
        .expect("it starts");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr))
}

/// Writes lines as `produce` takes them.
pub fn produce(server: &ServerProcess, topic: &str, lines: &[String]) {
    let mut command = kafkarium_command(server.folder());
    command.args(["produce", topic, "--format", "json", "-b", &server.bootstrap()]);
    let output = run_with_input(&mut command, lines.join("\n"));
    assert!(output.status.success(), "{output:?}");
}

/// A cluster with 100 orders in JSON and a record that is none.
pub fn server_with_orders() -> ServerProcess {
    let server = ServerProcess::start(&[]);
    for line in [
        "topic create orders --partitions 3 --replicas 3",
        "topic create big-orders --partitions 2 --replicas 3",
    ] {
        server.ctl(line);
    }
    let order = |number: i64| {
        let city = ["Berlin", "Rome", "Bern"][usize::try_from(number % 3).expect("small")];
        json!({"key": format!("c{}", number % 5), "value": {"city": city, "total": number}, "headers": {"n": number.to_string()}})
    };
    let mut lines: Vec<String> = (0..100).map(|number| order(number).to_string()).collect();
    lines.push(json!({"value": "no JSON"}).to_string());
    produce(&server, "orders", &lines);
    server
}
