//! Quotas on sockets, and the metrics that a real client pushes.

use super::{read_correlation_id, send_api_versions};
use crate::support::live::{execute_ok, produce, reply_data, start};
use crate::support::{TIMEOUT, eventually, start_live_cluster};
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_live::LiveCluster;
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use serde_json::Value;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

/// Sends ApiVersions 1, whose response ends with the throttle time, as the client `greedy`.
fn send_as_greedy(stream: &mut TcpStream) {
    stream.write_all(b"\0\0\0\x10\0\x12\0\x01\0\0\0\x07\0\x06greedy").expect("written");
}

/// Reads the response to [`send_as_greedy`], and returns its throttle time in milliseconds.
fn read_throttle_time_ms(stream: &mut TcpStream) -> u32 {
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("a response");
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response).expect("a whole response");
    u32::from_be_bytes(*response.last_chunk().expect("a throttle time"))
}

/// Starts a cluster, and returns a connection to it that has just been throttled for one window of
/// the quota.
fn start_with_throttled_connection(folder: &Path, window_s: u32) -> (LiveCluster, TcpStream) {
    let settings =
        vec![format!("quota.window.size.seconds={window_s}").parse().expect("KEY=VALUE")];
    let cluster = start_live_cluster(
        folder,
        ClusterOptions { brokers: 1, settings, ..ClusterOptions::default() },
    );
    // Any request exceeds this quota by far, and a throttle for request time lasts at most one
    // window.
    execute_ok(&cluster, "quota set request_percentage=0.000000001 --client greedy");

    let mut stream = TcpStream::connect(cluster.bootstrap_servers()).expect("connected");
    let throttle_time_ms = eventually("a throttle time", || {
        send_as_greedy(&mut stream);
        Some(read_throttle_time_ms(&mut stream)).filter(|time_ms| *time_ms > 0)
    });
    assert_eq!(throttle_time_ms, window_s * 1_000);
    (cluster, stream)
}

/// The broker does not read its requests, while it answers later ones of another client.
#[test]
fn a_client_that_ignores_the_throttle_time_is_delayed_anyway() {
    let folder = tempfile::tempdir().expect("a folder");
    let (cluster, mut throttled) = start_with_throttled_connection(folder.path(), 3_600);
    send_as_greedy(&mut throttled);

    let mut other = TcpStream::connect(cluster.bootstrap_servers()).expect("connected");
    for correlation_id in 0..100 {
        send_api_versions(&mut other, correlation_id);
        assert_eq!(read_correlation_id(&mut other, TIMEOUT), Some(correlation_id));
    }

    throttled.set_nonblocking(true).expect("set");
    assert_eq!(throttled.read(&mut [0]).map_err(|error| error.kind()), Err(ErrorKind::WouldBlock));
}

#[test]
fn a_delayed_request_is_answered_after_the_throttle_time() {
    let folder = tempfile::tempdir().expect("a folder");
    let (_cluster, mut throttled) = start_with_throttled_connection(folder.path(), 1);
    send_as_greedy(&mut throttled);
    assert_eq!(read_throttle_time_ms(&mut throttled), 1_000, "it still exceeds its quota");
}

#[test]
fn an_address_that_opens_too_many_connections_is_held() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    let address = cluster.bootstrap_servers().split(',').next().expect("a broker").to_owned();
    execute_ok(&cluster, "quota set connection_creation_rate=2 --ip 127.0.0.1");
    let is_served = || {
        let mut stream = TcpStream::connect(&address).expect("the system accepts it");
        stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0xFF, 0xFF]).expect("written");
        stream.set_read_timeout(Some(TIMEOUT)).expect("set");
        stream.read(&mut [0; 4]).is_ok_and(|read| read > 0)
    };
    // Two a second, of eleven seconds at once.
    eventually("one is closed", || (!is_served()).then_some(()));
}

#[test]
fn a_real_client_pushes_what_it_measures() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    execute_ok(&cluster, "config alter client-metrics kafkarium --set interval.ms=300");
    produce(&cluster, "orders", 50);
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap_servers())
        .set("client.id", "reports")
        .set("group.id", "reports")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .create()
        .expect("a consumer");
    consumer.subscribe(&["orders"]).expect("subscribed");
    let mut newest = None;
    eventually("it says how long its commits take", || {
        newest = consumer.poll(Duration::from_millis(20)).and_then(Result::ok).or(newest.take());
        // The client may measure nothing before its first subscription to metrics: it keeps
        // committing.
        if let Some(message) = &newest {
            consumer.commit_message(message, CommitMode::Async).expect("committed");
        }
        let pipelines = reply_data(&cluster, "pipelines");
        let is_it = |one: &&Value| one["name"] == "reports";
        pipelines["applications"].as_array()?.iter().find(is_it)?["measured"]["commit_latency_us"]
            .as_u64()
            .filter(|latency| *latency > 0)
    });
}
