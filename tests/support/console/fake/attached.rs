//! The scripted cluster as a remote one.

use kafkarium_view::{
    AttachedClusterStatus, BrokerState, ClusterHostView, ClusterView, DeleteCommandPreview,
    HostCapabilities, UnavailableClusterData,
};

/// The same picture without data that clients cannot get.
pub(crate) fn as_attached(mut view: ClusterView, attached: &AttachedClusterStatus) -> ClusterView {
    for card in &mut view.brokers {
        card.bytes_in_per_s = None;
        card.bytes_out_per_s = None;
        card.next_wake = None;
        card.faults.clear();
        card.out_history.clear();
        card.rack = Some(["eu-1a", "eu-1b", "eu-1c"][card.id.0 as usize % 3].to_owned());
        if card.state == BrokerState::Killed {
            card.state = BrokerState::Silent { reason: "connection refused".to_owned() };
            card.cause = "connection refused".to_owned();
        }
    }
    view.totals.bytes_in_per_s = None;
    view.totals.bytes_out_per_s = None;
    view.ledger = None;
    view.faults = Vec::new();
    for event in &mut view.timeline.events {
        event.text =
            event.text.replace("kill −9 broker 2", "broker 2 does not answer: connection refused");
        event.since_ms = Some(event.at_ms.saturating_sub(1_000));
    }
    if let Some(death) = &mut view.health.last_outage {
        death.state = BrokerState::Silent { reason: "connection refused".to_owned() };
    }
    view.host = ClusterHostView {
        name: "prod-eu".to_owned(),
        bootstrap_servers: "kafka-1.prod-eu:9092".to_owned(),
        can: HostCapabilities { pause: true, refresh: true, ..HostCapabilities::default() },
        attached: Some(attached.clone()),
        ..ClusterHostView::default()
    };
    view
}

/// The effect of a line.
pub(crate) fn preview(line: &str) -> Option<DeleteCommandPreview> {
    let name = line.strip_prefix("topic delete ")?;
    Some(DeleteCommandPreview {
        name: name.to_owned(),
        effect: String::new(),
        users: vec![
            "billing reads it: 2 members, lag 12".to_owned(),
            "somebody writes to it: 88 records a second".to_owned(),
        ],
        request: format!("DeleteTopics {name}"),
        to: "any broker, which passes it on to the controller, 1".to_owned(),
        same_as: format!(
            "kafka-topics.sh --bootstrap-server kafka-1.prod-eu:9092 --delete --topic {name}"
        ),
    })
}

/// A cluster that hides its sizes.
pub(crate) fn missing_sizes() -> UnavailableClusterData {
    UnavailableClusterData {
        kind: kafkarium_view::AttachedClusterDataKind::Sizes,
        reason: "CLUSTER_AUTHORIZATION_FAILED".to_owned(),
        remedy: "Describe on the cluster shows them".to_owned(),
    }
}
