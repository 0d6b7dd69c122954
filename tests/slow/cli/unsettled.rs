//! Admin commands beside a dead broker, a move in progress or a missing right: they change only
//! what was asked for, and say which part they have done.

use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, assert_contains, free_ports, kafkarium_command};
use kafkarium_command::split_words;
use serde_json::{Value, json};

/// Runs a command line in the folder of a server.
fn run_plain(server: &ServerProcess, line: &str) -> Ended {
    kafkarium_command(server.folder()).args(split_words(line).expect("words")).run_to_end()
}

/// The same on its brokers, as on any cluster.
fn run(server: &ServerProcess, line: &str) -> Ended {
    run_plain(server, &format!("{line} -b {}", server.bootstrap()))
}

#[track_caller]
fn output_of(server: &ServerProcess, line: &str) -> String {
    run(server, line).assert_success().stdout
}

/// The JSON and the error of a command that has failed.
#[track_caller]
fn partial_result(ended: Ended) -> (Value, String) {
    assert!(!ended.is_success(), "{ended:?}");
    (serde_json::from_str(&ended.stdout).expect("the part that was done"), ended.stderr)
}

#[test]
fn commands_beside_a_dead_broker_keep_its_replicas_and_report_their_part() {
    let server = ServerProcess::start_on(4, &["--set=min.insync.replicas=1"], |_| ());
    server.ctl("topic create orders --assignment 4:1,2:3");
    server.ctl("reassign start orders-1 --to 3,2");
    server.ctl("stop 4");
    server.ctl("wait isr orders-0 = 1");

    let (data, error) = partial_result(run(&server, "elect preferred orders-0 orders-1 -o json"));
    assert_eq!(data, json!({"elected": ["orders-1"], "unchanged": 0, "refused": ["orders-0"]}));
    assert_contains(&error, "the leader of orders-1 has changed, but not that of orders-0");
    server.ctl("wait leader orders-1 = 3");

    output_of(&server, "drain 1");
    server.ctl("wait replicas orders-0 = 2,4");

    // This move waits for the dead broker.
    server.ctl("topic create small --assignment 1:2");
    output_of(&server, "reassign start small-0 --to 4,2");
    server.ctl("wait replicas small-0 != 1,2");
    let listed: Value =
        serde_json::from_str(&output_of(&server, "topics list small -o json")).expect("JSON");
    assert_eq!(listed[0]["replicas"], 2, "{listed}");
    let address = server.bootstrap();
    let copy = format!("copy {address} {address} --topics small --rename small=copy");
    run_plain(&server, &copy).assert_success();
    assert_contains(&output_of(&server, "topics list copy -o json"), r#""replicas":2"#);

    let text = output_of(&server, "topics replicate small 3");
    assert_contains(&text, "small-0 is left alone, because it already moves elsewhere.");
    assert_contains(&output_of(&server, "reassign list"), "adding 4 · removing 1");
}

#[test]
fn a_reset_without_one_right_names_the_topics_in_which_the_group_has_moved() {
    let server = ServerProcess::start_on(1, &[&format!("--secure={}", free_ports(1))], |_| ());
    for topic in ["audit", "orders"] {
        output_of(&server, &format!("topics create {topic} --partitions 1"));
        output_of(&server, &format!("produce {topic} --count 20"));
        output_of(&server, &format!("group reset billing {topic} --to 5 --execute"));
    }
    output_of(&server, "acls add reader Read topic orders --deny");

    let reset = "group reset billing --all-topics --to +3 --execute -o json \
                 --command-config data/secure/reader/client.properties";
    let (data, error) = partial_result(run_plain(&server, reset));
    let moved = json!([{"topic": "audit", "partition": 0, "before": 5, "after": 8}]);
    assert_eq!((&data["partitions"], &data["refused"]), (&moved, &json!(["orders-0"])));
    assert_contains(&error, "billing has moved in audit-0, but not in orders-0");
    assert_contains(&error, "the right Read on the topic orders");
    assert_contains(&output_of(&server, "group export billing"), "audit,0,8\norders,0,5");

    let error = run(&server, "quotas set --user '' producer_byte_rate=7").stderr;
    assert_contains(&error, "'*' sets the default");
    output_of(&server, "quotas set --user '*' producer_byte_rate=77777");
    assert_contains(&output_of(&server, "quotas list"), "77777");
}
