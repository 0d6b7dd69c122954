//! A cluster with orders, and `kafkarium sql` on it.

use super::runner::{Ended, RunToEnd};
use super::{ServerProcess, kafkarium_command};
use serde_json::json;

/// Runs `kafkarium sql` on the server.
pub fn sql_command(server: &ServerProcess, args: &[&str]) -> Ended {
    kafkarium_command(server.folder())
        .args(["sql", "-b", &server.bootstrap()])
        .args(args)
        .run_to_end()
}

/// Writes lines as `produce` takes them.
pub fn produce(server: &ServerProcess, topic: &str, lines: &[String]) {
    let mut command = kafkarium_command(server.folder());
    command.args(["produce", topic, "--format", "json", "-b", &server.bootstrap()]);
    let output = command.run_with_input(lines.join("\n"));
    assert!(output.is_success(), "{output:?}");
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
