//! The HTTP API under many clients, after a loss, and of attached and simulated clusters.

use crate::support::http::{BackgroundProcess, get_json, http_request, metric, post_command, send};
use crate::support::{ServerProcess, eventually, tolerant_flags};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::net::TcpStream;

#[test]
fn a_thousand_clients_stream_events_from_any_position() {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }).expect("more files");
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    let url = server.http();
    let next = |reader: &mut BufReader<TcpStream>, name: &str| {
        let mut id = String::new();
        for line in reader.lines().map(|line| line.expect("it goes on")) {
            if let Some(event_id) = line.strip_prefix("id: ") {
                id = event_id.to_owned();
            }
            let event = line
                .strip_prefix("data: ")
                .map(|data| serde_json::from_str::<Value>(data).expect("JSON"));
            if let Some(event) = event.filter(|event| event["event"] == name) {
                return (id, event);
            }
        }
        panic!("no {name} came")
    };
    let mut readers: Vec<_> = (0..1_000).map(|_| send(&url, "GET /events", &[], "")).collect();
    for reader in &mut readers {
        let mut line = String::new();
        while !line.starts_with("retry") {
            line.clear();
            assert_ne!(reader.read_line(&mut line).expect("answered"), 0, "it was not let in");
        }
    }
    server.ctl("topic create orders --partitions 1 --replicas 3");
    let (id, event) = next(&mut readers[0], "topic_created");
    assert_eq!(event["topic"], json!("orders"));
    assert!(
        readers
            .iter_mut()
            .skip(1)
            .all(|reader| next(reader, "topic_created") == (id.clone(), event.clone()))
    );
    drop(readers);
    let from_the_beginning = next(&mut send(&url, "GET /events?from_ms=0", &[], ""), "host").1;
    assert_eq!(from_the_beginning["fact"], json!("broker_starting"));
    server.ctl("topic delete orders");
    let (_, event) =
        next(&mut send(&url, "GET /events", &[("last-event-id", &id)], ""), "topic_deleted");
    assert_eq!(event["topic"], json!("orders"));
    assert_eq!(http_request(&url, "GET /events?after=7", &[], "").0, 400);
}

#[test]
fn what_was_acknowledged_and_can_no_longer_be_read_is_lost() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    let url = server.http();
    let counts = |topic: &str| {
        let body = get_json(&url, &format!("/ledger?topic={topic}"));
        ["acked", "lost", "unchecked"].map(|count| body[count].as_u64().expect("a number"))
    };
    // Records are unchecked until their leader has learned of its election, and answers in time.
    let checked_counts = |topic: &str| {
        eventually("a complete check", || {
            Some(counts(topic)).filter(|[.., unchecked]| *unchecked == 0)
        })
    };
    for (topic, replicas) in [("safe", 3), ("thin", 1)] {
        server.ctl(&format!("topic create {topic} --partitions 1 --replicas {replicas}"));
        server.ctl(&format!("produce {topic} --count 50"));
        assert_eq!(checked_counts(topic), [50, 0, 0]);
    }
    server.ctl("kill leader of safe-0");
    server.ctl("start killed");
    server.ctl("wait isr safe-0 = 1,2,3 --within 60s");
    assert_eq!(checked_counts("safe"), [50, 0, 0], "another leader has them");
    // There is no other replica, and a user accepts the loss.
    server.ctl("wipe leader of thin-0");
    assert_eq!(counts("thin"), [50, 0, 50], "nobody knows while nobody leads");
    server.ctl("start killed");
    server.ctl("elect unclean thin-0");
    server.ctl("wait leader thin-0 != none --within 60s");
    assert_eq!(checked_counts("thin"), [50, 50, 0]);
    assert_eq!(
        get_json(&url, "/ledger?topic=thin")["topics"][0]["losses"][0]["last_offset"],
        json!(49)
    );
    server.ctl("topic delete thin");
    assert_eq!(counts("thin"), [0, 0, 0], "nobody misses what he has deleted");
}

#[test]
fn an_attached_cluster_has_metrics_too() {
    let server = ServerProcess::start(&["--ephemeral"]);
    server.ctl("topic create orders --partitions 2 --replicas 3");
    server.ctl("produce orders --count 30 --partition 1");
    server.ctl("consume orders --group billing --max 30");
    server.ctl("produce orders --count 5 --partition 1");
    let attached =
        BackgroundProcess::start(&["attach", "-b", &server.bootstrap(), "--plain", "--http", "0"]);
    let url = attached.url();
    let labels = r#"{consumergroup="billing",partition="1",topic="orders"}"#;
    eventually("its lag is known", || {
        metric(&url, &format!("kafka_consumergroup_lag{labels}")).filter(|lag| *lag == 5.0)
    });
    assert_eq!(metric(&url, &format!("kafka_consumergroup_current_offset{labels}")), Some(30.0));
    eventually("its lag in seconds is known", || {
        metric(&url, &format!("kafka_consumergroup_lag_seconds{labels}"))
    });
    let oldest_offset = eventually("the log start offsets are known", || {
        metric(&url, r#"kafka_topic_partition_oldest_offset{partition="1",topic="orders"}"#)
    });
    assert_eq!(oldest_offset, 0.0);
    eventually("sizes are known", || {
        metric(&url, r#"kafka_log_log_size{broker="1",partition="1",topic="orders"}"#)
            .filter(|bytes| *bytes > 0.0)
    });
    assert_eq!(
        metric(&url, r#"kafka_server_brokertopicmetrics_messagesin_total{broker="1"}"#),
        None,
        "nobody outside knows"
    );
    let refused = post_command(&url, "topic delete orders");
    assert_eq!(
        (&refused["ok"], &refused["exit_code"]),
        (&json!(false), &json!(3)),
        "it is read-only: {refused}"
    );
    server.ctl("kill 2");
    eventually("a broker is missing", || {
        metric(&url, "kafka_brokers").filter(|brokers| *brokers == 2.0)
    });
    for counter in
        ["server_replicamanager_isrshrinks", "controller_controllerstats_cleanleaderelections"]
    {
        eventually(counter, || {
            metric(&url, &format!("kafka_{counter}_total")).filter(|count| *count > 0.0)
        });
    }
    server.ctl("start 2");
    eventually("it rejoins", || {
        metric(&url, "kafka_server_replicamanager_isrexpands_total").filter(|count| *count > 0.0)
    });
    assert_eq!(
        metric(&url, "kafka_controller_controllerstats_uncleanleaderelections_total"),
        Some(0.0)
    );
}

#[test]
fn the_console_and_lessons_serve_http_too() {
    let timeouts: Vec<String> = tolerant_flags().collect();
    let mut args = vec!["up", "--ephemeral", "--plain", "--port", "0", "--http", "0"];
    args.extend(timeouts.iter().map(String::as_str));
    let up = BackgroundProcess::start(&args);
    let url = up.url();
    eventually("the demo load writes", || {
        metric(&url, "kafka_server_brokertopicmetrics_messagesin_total{broker=\"1\"}")
            .filter(|in_| *in_ > 0.0)
    });
    eventually("its ledger counts", || {
        get_json(&url, "/ledger")["own"]["acked"].as_u64().filter(|acked| *acked > 0)
    });
    let simulated =
        BackgroundProcess::start(&["up", "--sim", "--seed", "7", "--plain", "--http", "0"]);
    assert_eq!(post_command(&simulated.url(), "kill 2")["ok"], json!(true));
    assert_eq!(get_json(&simulated.url(), "/brokers")[1]["state"], json!("Killed"));
}
