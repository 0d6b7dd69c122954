//! `broker metrics`: the measurements of disks and links that a diagnosis judges, without the
//! judgement.

use super::Diagnoser;
use crate::client_errors::SERIES_GAP_MS;
use kafkarium_command::Reply;
use kafkarium_engine::io_metrics::BrokerIoMetrics;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{ClientErrorKind, ClientErrorResource};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;

/// A link is idle if its last message is this old, in milliseconds, and no later one was sent.
const IDLE_MS: u64 = 1_000;

/// The last measurements of a running broker. All times are milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct BrokerIoTimings {
    broker: BrokerId,
    /// How long its last write took, or a longer one that is in progress.
    write_ms: Option<u64>,
    /// The time since the last Produce or Fetch of a client.
    client_request_age_ms: Option<u64>,
    /// How many TLS handshakes with clients have failed recently.
    failed_handshakes: u64,
    /// The last message from each other broker.
    received: BTreeMap<BrokerId, LastPeerMessageAge>,
}

/// The last message that has arrived from one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
struct LastPeerMessageAge {
    /// The time since it arrived.
    age_ms: u64,
    /// How many messages of that broker have not arrived.
    missing: u64,
    /// Whether that broker has sent a later message.
    is_outdated: bool,
}

impl Diagnoser<'_> {
    /// The measurements of every broker that reports some.
    pub(super) fn broker_measurements(&self) -> Vec<BrokerIoTimings> {
        let age = |at_ms: u64| self.time.at_ms.saturating_sub(at_ms);
        let senders: BTreeMap<BrokerId, &BrokerIoMetrics> = self.io.broker_metrics().collect();

        let measure = |(broker, metrics): (BrokerId, &BrokerIoMetrics)| {
            let last_write_ms = metrics
                .last_write_ms
                .map(|(started_ms, ended_ms)| ended_ms.saturating_sub(started_ms));
            let received =
                metrics.received.iter().filter(|(from, _)| **from != broker).map(|(from, last)| {
                    let sent = senders.get(from).and_then(|sender| sender.sent.get(&broker));
                    let is_outdated =
                        sent.is_some_and(|sent| sent.sent_at_ms > last.newest.sent_at_ms);
                    (
                        *from,
                        LastPeerMessageAge {
                            age_ms: age(last.arrived_at_ms),
                            missing: last.missing,
                            is_outdated,
                        },
                    )
                });

            let handshakes = self.client_errors.series.iter().filter(|error| {
                matches!(error.key.kind, ClientErrorKind::TlsHandshake(_))
                    && error.key.resource == ClientErrorResource::Broker(broker)
                    && age(error.last_ms) < SERIES_GAP_MS
            });

            BrokerIoTimings {
                broker,
                failed_handshakes: handshakes.map(|error| error.count).sum(),
                write_ms: last_write_ms.max(metrics.oldest_pending_write_ms.map(age)),
                client_request_age_ms: metrics.last_data_request_ms.map(age),
                received: received.collect(),
            }
        };
        self.io.broker_metrics().map(measure).collect()
    }
}

/// The reply of `broker metrics`.
pub(super) fn measurements_reply(brokers: &[BrokerIoTimings]) -> Reply {
    let format_time = |ms: Option<u64>| match ms {
        None => "–".to_owned(),
        Some(ms @ ..1_000) => format!("{ms} ms"),
        Some(ms) => format!("{} s", ms / 1_000),
    };
    let format_row = |first: [String; 3], peers: Vec<String>| {
        first
            .iter()
            .chain(&peers)
            .map(|cell| format!("{cell:<7}"))
            .collect::<Vec<_>>()
            .join(" ")
            .trim_end()
            .to_owned()
    };

    let headings = brokers.iter().map(|from| format!("FROM {}", from.broker)).collect();
    let mut lines = vec![format_row(["BROKER", "DISK", "CLIENTS"].map(str::to_owned), headings)];
    for one in brokers {
        let last_message = |from: &BrokerIoTimings| match one.received.get(&from.broker) {
            Some(last) if last.age_ms >= IDLE_MS && !last.is_outdated => "idle".to_owned(),
            last => format_time(last.map(|last| last.age_ms)),
        };
        let own = [
            one.broker.to_string(),
            format_time(one.write_ms),
            format_time(one.client_request_age_ms),
        ];
        lines.push(format_row(own, brokers.iter().map(last_message).collect()));
    }
    lines.push("DISK: how long a write takes. Others: the time since the last message.".to_owned());

    let failing = brokers.iter().filter(|one| one.failed_handshakes > 0);
    lines.extend(failing.map(|one| {
        format!("Failed TLS handshakes on broker {}: {}.", one.broker, one.failed_handshakes)
    }));
    Reply::success_with_data(lines.join("\n"), json!(brokers))
}
