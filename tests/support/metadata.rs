//! Waits until brokers have applied a change of the metadata.
//!
//! A command returns when the controller has committed its change, and `wait` decides by the newest
//! metadata of any node. As in Kafka, the other brokers apply the change later.

use super::eventually;
use kafkarium_admin::queries;
use kafkarium_admin::topic_copy::describe_cluster;
use kafkarium_command::ConfigResourceArg;
use kafkarium_net::tcp_transport::TcpTransport;

/// Waits until a condition holds on each broker in `servers`, which is `HOST:PORT,…`.
#[track_caller]
fn wait_on_each_broker(servers: &str, what: &str, holds: impl Fn(&mut TcpTransport) -> bool) {
    for address in servers.split(',') {
        eventually(&format!("{what} at {address}"), || {
            // A transport changes to another broker after a failure, so each attempt has its own.
            let mut transport = TcpTransport::new(address, "test").expect("a runtime");
            holds(&mut transport).then_some(())
        });
    }
}

/// Waits until each of a cluster's brokers lists all of them.
#[track_caller]
pub fn wait_for_all_brokers(servers: &str) {
    let count = servers.split(',').count();
    wait_on_each_broker(servers, "all brokers", |transport| {
        describe_cluster(transport).is_ok_and(|cluster| cluster.broker_count == count)
    });
}

/// Waits until each of these brokers has a topic, with a leader for every partition.
#[track_caller]
pub fn wait_for_topic(servers: &str, topic: &str) {
    wait_for_leaders(servers, topic, |leaders| leaders.iter().all(Option::is_some));
}

/// Waits until each of these brokers has a topic with the expected leaders, in the order of the
/// partitions.
#[track_caller]
pub fn wait_for_leaders(servers: &str, topic: &str, are_expected: impl Fn(&[Option<i32>]) -> bool) {
    wait_on_each_broker(servers, &format!("the leaders of {topic}"), |transport| {
        let Ok(cluster) = describe_cluster(transport) else { return false };
        let Some(found) = cluster.topics.get(topic) else { return false };
        are_expected(&Vec::from_iter(found.leaders.values().copied()))
    });
}

/// Waits until none of these brokers has a topic.
#[track_caller]
pub fn wait_for_topic_deletion(servers: &str, topic: &str) {
    wait_on_each_broker(servers, &format!("the deletion of {topic}"), |transport| {
        describe_cluster(transport).is_ok_and(|cluster| !cluster.topics.contains_key(topic))
    });
}

/// Waits until a setting of a topic has this value on each of these brokers.
#[track_caller]
pub fn wait_for_topic_setting(servers: &str, topic: &str, name: &str, value: &str) {
    let resource = ConfigResourceArg::Topic(topic.to_owned());
    wait_on_each_broker(servers, &format!("{name}={value}"), |transport| {
        let settings = queries::settings(&resource, transport).unwrap_or_default();
        settings.iter().any(|found| found.name == name && found.value.as_deref() == Some(value))
    });
}
