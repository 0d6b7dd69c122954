//! Tests that deleted topics and groups leave nothing in the observer.

use super::*;
use crate::client_counters::{
    ConnectionIdentity, ConnectionTopicTraffic, ConnectionTrafficReport, TopicTrafficDirection,
};
use crate::observation::disk_loss::ObservedDiskRecordLoss;
use kafkarium_protocol::ids::ConnectionId;

/// The report of a client that has read a topic in a group.
fn traffic(topic: TopicId, group: &str) -> ConnectionTrafficReport {
    let identity = ConnectionIdentity {
        client_id: "shop".into(),
        group: group.into(),
        ..ConnectionIdentity::default()
    };
    ConnectionTrafficReport {
        connection: ConnectionId(1),
        identity: Arc::new(identity),
        flows: [((topic, TopicTrafficDirection::Reads), ConnectionTopicTraffic::default())].into(),
        pause_ms: 0,
        throttle_ms: 0,
        measured: None,
        first_fetches: Vec::new(),
        read_replicas: Vec::new(),
        writes: None,
        awaits_process: false,
    }
}

#[test]
fn a_deleted_topic_is_in_no_collection() {
    let mut host = FakeHost::new(1);
    let topic = TopicId(Uuid::from_u128(0xDEAD));
    let partition = PartitionId::new(topic, 0);
    host.add_topic("temporary", 0xDEAD, 1);
    host.report_snapshots();
    let led = observe::EventKind::BecameLeader {
        partition,
        leader_epoch: 0,
        log_end: 0,
        high_watermark: 0,
    };
    let event = host.event(broker_id(1), None, led);
    let loss = ObservedDiskRecordLoss {
        at_ms: host.now_ms,
        event,
        from: 0,
        until: None,
        is_certain: true,
        is_permanent: true,
    };
    host.observer.brokers.disk_losses_mut().record(partition, loss);
    host.advance(100);
    host.report_snapshots();
    host.observer.apply_client_counts(&[traffic(topic, "billing")], |_| None);
    // The debug output has every field, also those that are added later.
    let mentions =
        |host: &FakeHost| format!("{:?}", host.observer).matches(&format!("{topic:?}")).count();
    assert!(mentions(&host) > 0);
    host.image.topics.remove(&topic);
    host.image.topic_ids.remove("temporary");
    host.image.end_offset += 1;
    host.advance(100);
    host.report_snapshots();
    assert_eq!(mentions(&host), 0);
}

#[test]
fn a_client_id_that_stays_does_not_collect_deleted_groups() {
    let mut host = FakeHost::new(1);
    for number in 0..1_000 {
        host.observer
            .apply_client_counts(&[traffic(orders(0).topic, &format!("group-{number}"))], |_| None);
        let (_, client) = host.observer.clients.traffic().clients().next().expect("one client");
        assert!((1..=65).contains(&client.groups.len()), "{}", client.groups.len());
    }
}
