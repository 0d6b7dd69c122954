//! A cluster over HTTP: what programs, browsers and Prometheus get, from the built program.
//!
//! `tests/clients/run prometheus` has a real Prometheus read the same and evaluate the alert rules.

use crate::support::http::{Headers, JSON, get_json, http_request, metric, post_command, send};
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, kafkarium_command};
use kafkarium_http::OPENAPI_JSON;
use kafkarium_http::metrics::METRICS;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, Read};
use std::path::Path;

#[test]
fn commands_state_and_metrics_are_served() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    let url = server.http();
    let made = post_command(&url, "topic create orders --partitions 2 --replicas 3");
    assert_eq!((&made["ok"], &made["exit_code"]), (&json!(true), &json!(0)), "{made}");
    let wrong = post_command(&url, "kil 2");
    assert_eq!(
        (&wrong["ok"], &wrong["exit_code"], &wrong["text"]),
        (&json!(false), &json!(2), &json!("no such command `kil`: did you mean `kill`?"))
    );
    server.ctl("produce orders --count 10 --partition 0");
    let partitions = get_json(&url, "/partitions?topic=orders");
    let first = &partitions[0];
    assert_eq!(
        (&first["topic"], &first["high_watermark"], &first["log_start"]),
        (&json!("orders"), &json!(10), &json!(0))
    );
    assert_eq!(
        (partitions.as_array().map(Vec::len), first["replicas"].as_array().map(Vec::len)),
        (Some(2), Some(3))
    );
    assert_eq!(get_json(&url, "/topics")[0]["records"], json!(10));
    let status = get_json(&url, "/status");
    assert_eq!((&status["partitions"]["leaderless"], &status["http"]), (&json!(0), &json!(url)));
    assert!(server.ctl("status").contains(&format!("HTTP: {url}")));
    assert_eq!(http_request(&url, "GET /readyz", &[], "").0, 200);
    let leader = first["leader"].as_i64().expect("somebody leads");
    assert_eq!(metric(&url, "kafka_brokers"), Some(3.0));
    assert_eq!(
        metric(&url, r#"kafka_topic_partition_current_offset{partition="0",topic="orders"}"#),
        Some(10.0)
    );
    assert_eq!(
        metric(
            &url,
            &format!(r#"kafka_server_brokertopicmetrics_messagesin_total{{broker="{leader}"}}"#)
        ),
        Some(10.0)
    );
    let produce =
        |name: &str| metric(&url, &format!(r#"{name}{{broker="{leader}",request="Produce"}}"#));
    let counts = ["requests_total", "totaltimems_count"]
        .map(|name| produce(&format!("kafka_network_requestmetrics_{name}")));
    assert!(counts[0] >= Some(1.0) && counts[0] == counts[1], "{counts:?}");
    assert!(
        metric(
            &url,
            &format!(
                r#"kafka_network_requestmetrics_requests_total{{broker="{leader}",request="Produce"}}"#
            )
        ) >= Some(1.0)
    );
    // The next request sees the change.
    assert_eq!(post_command(&url, &format!("kill {leader}"))["ok"], json!(true));
    assert_eq!(
        get_json(&url, "/brokers")[usize::try_from(leader).expect("small") - 1]["state"],
        json!("Killed")
    );
    assert_eq!(metric(&url, "kafka_brokers"), Some(2.0));
    assert_eq!(
        metric(&url, &format!(r#"kafka_server_replicamanager_leadercount{{broker="{leader}"}}"#)),
        None
    );
}

#[test]
fn only_the_described_paths_are_served() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    let url = server.http();
    let body = get_json(&url, "/openapi.json");
    assert_eq!(body, serde_json::from_str::<Value>(&OPENAPI_JSON).expect("JSON"));
    let paths = body["paths"].as_object().expect("paths");
    assert!(paths.len() >= 11, "{:?}", paths.keys());
    server.ctl("topic create orders");
    for (path, methods) in paths {
        let request = match path.as_str() {
            "/produce" => r#"{"topic":"orders","records":[]}"#,
            "/consume" => r#"{"topic":"orders"}"#,
            _ => r#"{"line":"status"}"#,
        };
        for method in methods.as_object().expect("methods").keys() {
            let mut head = String::new();
            let line = format!("{} {path}", method.to_uppercase());
            send(&url, &line, &[JSON], request).read_line(&mut head).expect("answered");
            assert!(head.starts_with("HTTP/1.1 200"), "{line}: {head}");
        }
    }
    assert_eq!(http_request(&url, "GET /nothing", &[], "").0, 404);
    assert_eq!(http_request(&url, "GET /command", &[], "").0, 405);
    let (status, reason) = http_request(&url, "GET /partitions?tpoic=orders", &[], "");
    assert!(
        status == 400 && reason.contains("{\"error\":") && reason.contains("tpoic"),
        "a mistake is said, not ignored: {reason}"
    );
    assert!(http_request(&url, "GET /", &[], "").1.contains("GET /metrics"));
}

/// Checks that the response to each request has a status, and a part in its head or body.
pub fn assert_responses(url: &str, headers: Headers, cases: &[(&str, u16, &str)]) {
    for (line, status, part) in cases {
        let mut response = String::new();
        send(url, line, headers, "").read_to_string(&mut response).expect("text");
        assert!(
            response.starts_with(&format!("HTTP/1.1 {status} ")) && response.contains(part),
            "{line}: {response}"
        );
        assert!(
            !line.starts_with("HEAD") || response.ends_with("\r\n\r\n"),
            "{line} has a body: {response}"
        );
        assert_eq!(response.contains("\r\nallow: "), *status == 405, "{line}: {response}");
    }
}

#[test]
fn a_request_goes_to_the_route_of_its_path_and_method() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    let cases = [
        ("HEAD /healthz", 200, "content-length: 3\r\n"),
        ("HEAD /events", 200, "content-type: text/event-stream\r\n"),
        ("HEAD /events", 200, "cache-control: no-store\r\n"),
        ("GET /status/", 404, "x-content-type-options: nosniff\r\n"),
        ("GET /Status", 404, r#"{"error":"there is no such page: /openapi.json lists all"}"#),
        ("HEAD /command", 405, "allow: POST\r\n"),
        ("GET /command", 405, r#"{"error":"this page has only POST"}"#),
        ("POST /status", 405, "allow: GET,HEAD\r\n"),
        ("POST /readyz", 405, r#"{"error":"this page has only GET,HEAD"}"#),
        ("GET /groups?group=a&group=b", 400, "the parameter `group` is there twice"),
        (
            "GET /events?from=1",
            400,
            "there is no parameter `from`: this page has `from_ms`, `after`",
        ),
        ("GET /events?from_ms=x", 400, "from_ms=x is not a number"),
    ];
    assert_responses(&server.http(), &[], &cases);
    let cases = [
        ("GET /nothing", 403, "cross-site"),
        ("PUT /status", 403, "cross-site"),
        ("GET /healthz", 200, "ok"),
    ];
    assert_responses(&server.http(), &[("origin", "https://example.org")], &cases);
}

#[test]
fn a_page_in_a_browser_sends_no_command() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    let url = server.http();
    let body = r#"{"line":"kill 2"}"#;
    let post = |headers: Headers, body: &str| http_request(&url, "POST /command", headers, body).0;
    assert_eq!(post(&[JSON, ("origin", "https://example.org")], body), 403, "another site");
    assert_eq!(
        post(&[JSON, ("host", "rebound.example.org")], body),
        403,
        "a name that was made to lead here"
    );
    for kind in
        ["text/plain", "application/x-www-form-urlencoded", "multipart/form-data; boundary=x"]
    {
        assert_eq!(post(&[("content-type", kind)], body), 415, "{kind}: what a form can send");
    }
    assert_eq!(
        (post(&[], body), post(&[JSON], "{"), post(&[JSON], r#"{"line":"status","x":1}"#)),
        (415, 400, 400)
    );
    assert_eq!(post(&[JSON], &format!(r#"{{"line":"{}"}}"#, "x".repeat(2 << 20))), 413);
    assert_eq!(get_json(&url, "/brokers")[1]["state"], json!("Running"), "nobody died of all this");
}

#[test]
fn an_unusable_address_is_reported_before_anything_starts() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("its address").port().to_string();
    let home = tempfile::tempdir().expect("a temporary folder");
    let refused = |args: &[&str]| kafkarium_command(home.path()).args(args).run_to_end();
    for verb in [
        &["serve", "--ephemeral", "--port=0"][..],
        &["attach", "-b", "127.0.0.1:1", "--plain"],
        &["play", "--live", "leader-failover"],
    ] {
        let Ended { code, stderr, .. } = refused(&[verb, &["--http", &port]].concat());
        assert!(
            code == Some(69) && stderr.contains("--http 127.0.0.1:0"),
            "{verb:?}: {code:?} {stderr}"
        );
    }
    let Ended { code, stderr, .. } =
        refused(&["serve", "--ephemeral", "--port=0", "--http", "0.0.0.0:0"]);
    assert!(code == Some(2) && stderr.contains("--http-token"), "{code:?} {stderr}");
    let Ended { code, stderr, .. } = refused(&["play", "leader-failover", "--http", "0"]);
    assert!(code == Some(2) && stderr.contains("--live"), "{code:?} {stderr}");
}

#[test]
fn with_a_token_requests_without_it_are_rejected() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "0", "--http-token", "hunter2"]);
    let url = server.http();
    assert_eq!(
        (
            http_request(&url, "GET /metrics", &[], "").0,
            http_request(&url, "GET /readyz", &[], "").0
        ),
        (401, 200)
    );
    let token = ("authorization", "Bearer hunter2");
    assert_eq!(
        http_request(&url, "GET /metrics", &[token, ("host", "lab.example.org")], "").0,
        200
    );
    assert!(!(server.events() + &server.stderr()).contains("hunter2"));
}

/// Words of a text that are names of metrics.
fn metric_names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.filter(|word| word.starts_with("kafka_") && *word != "kafka_exporter").collect()
}

#[test]
fn dashboards_and_alerts_name_only_existing_metrics() {
    let known: BTreeSet<&str> = METRICS.iter().map(|metric| metric.name).collect();
    for file in ["contrib/grafana/kafka.json", "contrib/prometheus/alerts.yml"] {
        let text =
            fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).expect(file);
        let metric_names = metric_names(&text);
        assert!(metric_names.len() > 5, "{file}: {metric_names:?}");
        let unknown: Vec<_> = metric_names.difference(&known).collect();
        assert!(unknown.is_empty(), "{file} names what there is not: {unknown:?}");
    }
}
