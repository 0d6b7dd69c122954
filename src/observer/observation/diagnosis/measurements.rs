//! `broker metrics`: the measurements of disks and links that a diagnosis judges, without the judgement.

use super::super::Observer;
use kafkarium_command::Reply;
use kafkarium_engine::io_metrics::BrokerIoMetrics;
use kafkarium_protocol::ids::BrokerId;
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;

/// The last measurements of a running broker. All times are milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct BrokerMeasurements {
    broker: BrokerId,
    /// How long its last write took, or a longer one that is in progress.
    write_ms: Option<u64>,
    /// The time since the last Produce or Fetch of a client.
    client_request_age_ms: Option<u64>,
    /// The last message from each other broker.
    received: BTreeMap<BrokerId, LastReceivedMessage>,
}

/// The last message that has arrived from one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
struct LastReceivedMessage {
    /// The time since it arrived.
    age_ms: u64,
    /// How many messages of that broker have not arrived.
    missing: u64,
}

impl Observer {
    /// The measurements of every broker that reports some.
    pub(super) fn broker_measurements(&self) -> Vec<BrokerMeasurements> {
        let age = |at_ms: u64| self.time.at_ms.saturating_sub(at_ms);
        let measure = |(broker, metrics): (BrokerId, &BrokerIoMetrics)| {
            let last_write_ms = metrics.last_write_ms.map(|(started_ms, ended_ms)| ended_ms.saturating_sub(started_ms));
            let received = metrics.received.iter().filter(|(from, _)| **from != broker);
            BrokerMeasurements {
                broker,
                write_ms: last_write_ms.max(metrics.oldest_pending_write_ms.map(age)),
                client_request_age_ms: metrics.last_data_request_ms.map(age),
                received: received
                    .map(|(from, last)| {
                        (*from, LastReceivedMessage { age_ms: age(last.arrived_at_ms), missing: last.missing })
                    })
                    .collect(),
            }
        };
        self.io.broker_metrics().map(measure).collect()
    }
}

/// The reply of `broker metrics`.
pub(super) fn measurements_reply(brokers: &[BrokerMeasurements]) -> Reply {
    let time = |ms: u64| if ms < 1_000 { format!("{ms} ms") } else { format!("{} s", ms / 1_000) };
    let row = |[broker, write, client, peers]: [&str; 4]| format!("{broker:<6}  {write:<10}  {client:<11}  {peers}");
    let mut lines = vec![row(["BROKER", "DISK WRITE", "LAST CLIENT", "LAST MESSAGE FROM BROKER"])];
    for one in brokers {
        let write = one.write_ms.map_or_else(|| "–".to_owned(), time);
        let client = one.client_request_age_ms.map_or_else(|| "–".to_owned(), |ms| format!("{} ago", time(ms)));
        let peers: Vec<String> =
            one.received.iter().map(|(from, last)| format!("{from}: {} ago", time(last.age_ms))).collect();
        lines.push(row([&one.broker.to_string(), &write, &client, &peers.join(", ")]));
    }
    Reply::success_with_data(lines.join("\n"), json!(brokers))
}
