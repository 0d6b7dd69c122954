//! Counts the errors that a cluster's clients receive, by client, resource and code, and measures
//! slow links to clients.
//!
//! Invariants: a response without an error allocates nothing. The log has at most `SERIES_MAX`
//! series, with short names.
//!
//! Not here: which errors are a problem (`observation/diagnosis`).

use crate::client_identity::ConnectionIdentity;
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_faults::{CLIENTS, Link};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::response_errors::{
    connection_error, for_each_failed_topic, group_error, transaction_error,
};
use kafkarium_view::{
    CONSOLE_CLIENT_ID, ClientError, ClientErrorKey, ClientErrorKind, ClientErrorResource,
    UNNAMED_CLIENT,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The reason of a handshake that a client ends because of an expired certificate.
pub const CERTIFICATE_EXPIRED: &str = "it found this broker's certificate expired";
/// A series ends after this long without an error, in milliseconds. Clients reconnect within 10 s.
pub(crate) const SERIES_GAP_MS: u64 = 20_000;
/// A burst ends after this long without an error, in milliseconds. Clients retry within a second,
/// and some add a fifth to that.
const BURST_GAP_MS: u64 = 1_300;
/// How many bursts of a series are kept.
pub(crate) const BURSTS_MAX: usize = 3;
/// Beyond this many series, the one that was silent longest is dropped.
const SERIES_MAX: usize = 64;
/// How many topics of one response are counted.
const TOPICS_MAX: usize = 16;
/// The longest name of a topic. Clients can send longer names and ids.
const NAME_CHARS_MAX: usize = 249;
/// A link to clients is slow if a frame takes this long, in milliseconds.
const SLOW_MS: u64 = 100;
/// How long a link counts as slow after such a frame was sent, in milliseconds.
const SLOW_RETENTION_MS: u64 = 3_000;
/// The next frame follows an arrival within this time, in milliseconds: a fetch waits half a second
/// for records.
const NEXT_FRAME_MS: u64 = 600;

/// The last slow frame between a broker and its clients. All times are milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SlowClientLink {
    pub(crate) transit_ms: u64,
    pub(crate) since_ms: u64,
    pub(crate) until_ms: u64,
    /// The direction of the slow frames, if the other one has had none lately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) only: Option<FrameDirection>,
    /// The frame went to the broker.
    #[serde(skip)]
    is_request: bool,
    /// Until when the other direction counts as slow.
    #[serde(skip)]
    opposite_until_ms: u64,
}

/// A direction of the link between a broker and its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FrameDirection {
    ToBroker,
    ToClients,
}

/// The recent errors of a cluster's clients. Copies share them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientErrorLog {
    #[serde(with = "crate::once")]
    pub(crate) series: Arc<Vec<ClientError>>,
    pub(crate) slow_links: BTreeMap<BrokerId, SlowClientLink>,
    /// When the oldest frame was sent that waits on a link, in milliseconds.
    #[serde(skip)]
    undelivered: BTreeMap<Link, u64>,
}

/// An error in a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseError {
    key: ClientErrorKey,
    partition: Option<i32>,
}

impl ResponseError {
    /// Kafka's error code, if a response had one.
    pub(crate) fn code(&self) -> Option<i16> {
        if let ClientErrorKind::Response(code) = self.key.kind { Some(code) } else { None }
    }
}

impl ClientErrorLog {
    /// The recent errors, one entry for each client, kind and resource.
    pub fn series(&self) -> &[ClientError] {
        &self.series
    }

    /// Counts an error in its series.
    pub fn record(&mut self, ResponseError { key, partition }: ResponseError, now: Instant) {
        let series = Arc::make_mut(&mut self.series);
        let now_ms = now.as_millis();
        series.retain(|error| now_ms < error.last_ms + SERIES_GAP_MS);

        // The series are ordered by their last error, so this one moves to the end.
        let known =
            series.iter().position(|error| error.key == key).map(|index| series.remove(index));
        let mut error = known.unwrap_or(ClientError {
            key,
            partition,
            count: 0,
            first_ms: now_ms,
            last_ms: now_ms,
            later_bursts_ms: Vec::new(),
            earlier_count: 0,
            has_recovered: false,
        });

        if now_ms >= error.last_ms + BURST_GAP_MS {
            if error.later_bursts_ms.len() == BURSTS_MAX {
                error.later_bursts_ms.remove(0);
            }
            error.later_bursts_ms.push(now_ms);
            error.earlier_count = error.count;
        }
        error.partition = partition;
        error.count += 1;
        error.first_ms = error.first_ms.min(now_ms);
        error.last_ms = now_ms;

        if series.len() == SERIES_MAX {
            series.remove(0);
        }
        series.push(error);
    }

    /// Counts a failed TLS handshake. `reason` is a clause about the client.
    pub fn record_failed_handshake(
        &mut self,
        client: &str,
        broker: BrokerId,
        reason: &str,
        now: Instant,
    ) {
        let kind = ClientErrorKind::TlsHandshake(to_name(reason));
        let resource = ClientErrorResource::Broker(broker);
        self.record(
            ResponseError {
                key: ClientErrorKey { client: to_name(client), kind, resource },
                partition: None,
            },
            now,
        );
    }

    /// Counts a request in a version that is not served. Returns whether it begins a series.
    pub fn record_unsupported_version(
        &mut self,
        client: &str,
        api: ApiKey,
        version: i16,
        now: Instant,
    ) -> bool {
        let request = format!("{} version {version}", api.name());
        let key = ClientErrorKey {
            client: to_name(client),
            kind: ClientErrorKind::UnsupportedVersion,
            resource: ClientErrorResource::Request(request.into()),
        };
        self.record(ResponseError { key, partition: None }, now);
        self.series.last().is_some_and(|newest| newest.count == 1)
    }

    /// Measures a frame between a broker and a client.
    pub fn record_transit(&mut self, (from, to): Link, sent_at: Instant, arrives_at: Instant) {
        let sent_ms = sent_at.as_millis();
        let arrives_ms = arrives_at.as_millis();
        let is_request = from == CLIENTS;
        let broker = if is_request { to } else { from };

        if arrives_ms >= sent_ms + SLOW_MS {
            self.slow_links.retain(|_, link| sent_ms < link.until_ms);
            let known = self.slow_links.get(&broker);
            let since_ms = known.map_or(sent_ms, |link| link.since_ms);
            let opposite_until_ms = match known {
                Some(link) if link.is_request == is_request => link.opposite_until_ms,
                Some(link) => link.until_ms,
                None => 0,
            };
            let direction =
                if is_request { FrameDirection::ToBroker } else { FrameDirection::ToClients };
            let only = (sent_ms >= opposite_until_ms).then_some(direction);

            let transit_ms = arrives_ms - sent_ms;
            let until_ms = (sent_ms + SLOW_RETENTION_MS).max(arrives_ms + NEXT_FRAME_MS);
            let link = SlowClientLink {
                transit_ms,
                since_ms,
                until_ms,
                only,
                is_request,
                opposite_until_ms,
            };
            self.slow_links.insert(broker, link);
        } else if let Some(link) = self.slow_links.get_mut(&broker)
            && link.is_request == is_request
        {
            // Other connections are fast again, although the slow frame may still be in transit.
            link.until_ms = link.until_ms.min(sent_ms + SLOW_RETENTION_MS);
        }
    }

    /// A frame between a broker and a client cannot be delivered now.
    pub fn record_undelivered(&mut self, link: Link, now: Instant) {
        self.undelivered.entry(link).or_insert(now.as_millis());
    }

    /// The frames that waited on a link are delivered.
    pub fn record_delivered(&mut self, link: Link) {
        self.undelivered.remove(&link);
    }

    pub(crate) fn undelivered_since_ms(&self, broker: BrokerId) -> Option<u64> {
        [(CLIENTS, broker), (broker, CLIENTS)]
            .iter()
            .filter_map(|link| self.undelivered.get(link))
            .min()
            .copied()
    }

    /// Its approximate size in memory, without what it shares with another.
    pub(crate) fn unshared_bytes(&self, other: &ClientErrorLog) -> usize {
        if Arc::ptr_eq(&self.series, &other.series) {
            0
        } else {
            self.series.capacity() * size_of::<ClientError>()
        }
    }
}

/// A client's text for sentences: short, and without control characters.
fn to_name(text: &str) -> Arc<str> {
    let printable = text.chars().map(|character| {
        if character.is_control() { char::REPLACEMENT_CHARACTER } else { character }
    });
    printable.take(NAME_CHARS_MAX).collect::<String>().into()
}

/// The errors in a broker's response to a producer or consumer: the first one of each topic.
pub(crate) fn response_errors(
    client: &ConnectionIdentity,
    broker: BrokerId,
    response: &Response,
    image: &MetadataImage,
) -> Vec<ResponseError> {
    if *client.client_id == *CONSOLE_CLIENT_ID {
        return Vec::new();
    }

    let error = |code, resource, partition| {
        let client =
            to_name(if client.client_id.is_empty() { UNNAMED_CLIENT } else { &client.client_id });
        ResponseError {
            key: ClientErrorKey { client, kind: ClientErrorKind::Response(code), resource },
            partition,
        }
    };

    let mut errors = Vec::new();
    for_each_failed_topic(response, |name, id, partition, code| {
        if errors.len() < TOPICS_MAX {
            // A deleted topic has only its id.
            let resource = match image.topics.get(&id).map_or(name, |topic| &topic.name) {
                "" => ClientErrorResource::Broker(broker),
                name => ClientErrorResource::Topic(to_name(name)),
            };
            errors.push(error(code, resource, partition));
        }
    });

    // A response names neither the group nor the transaction, so they come from the client's
    // identity.
    let named = |name: &str, resource: fn(Arc<str>) -> ClientErrorResource| match name {
        "" => ClientErrorResource::Broker(broker),
        name => resource(to_name(name)),
    };
    if let Some(code) = group_error(response).or_else(|| unstable_offset_error(response)) {
        errors.push(error(code, named(&client.group, ClientErrorResource::Group), None));
    } else if let Some(code) = transaction_error(response) {
        errors.push(error(
            code,
            named(&client.transactional_id, ClientErrorResource::Transaction),
            None,
        ));
    } else if let Some(code) = connection_error(response) {
        errors.push(error(code, ClientErrorResource::Broker(broker), None));
    }
    errors
}

/// UNSTABLE_OFFSET_COMMIT, if an open transaction keeps a consumer from getting one of its offsets
/// (KIP-447).
fn unstable_offset_error(response: &Response) -> Option<i16> {
    let Response::OffsetFetch(body) = response else { return None };
    let topics = body.groups.iter().flat_map(|group| &group.topics);
    let codes = topics.flat_map(|topic| &topic.partitions).map(|one| one.error_code);

    // Before version 8, a response is about one group.
    let of_one_group = body.topics.iter().flat_map(|topic| &topic.partitions);
    codes
        .chain(of_one_group.map(|one| one.error_code))
        .find(|code| *code == ErrorCode::UnstableOffsetCommit.code())
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::HeartbeatResponse;

    fn heartbeat_errors(client: &str, error: ErrorCode) -> Vec<ResponseError> {
        let client = ConnectionIdentity {
            client_id: client.into(),
            group: "billing".into(),
            ..Default::default()
        };
        let response =
            Response::Heartbeat(HeartbeatResponse::default().with_error_code(error.code()));
        response_errors(&client, BrokerId(1), &response, &MetadataImage::default())
    }

    #[test]
    fn equal_errors_are_one_series_until_a_gap() {
        assert_eq!(heartbeat_errors("ann", ErrorCode::RebalanceInProgress), []);
        let mut log = ClientErrorLog::default();
        for (at_ms, expected) in [(5, (1, 5)), (900, (2, 5)), (30_000, (1, 30_000))] {
            log.record(
                heartbeat_errors("ann", ErrorCode::UnknownMemberId).remove(0),
                Instant::from_millis(at_ms),
            );
            assert_eq!(
                log.series.iter().map(|one| (one.count, one.first_ms)).collect::<Vec<_>>(),
                [expected]
            );
        }
        assert_eq!(log.series[0].location(), "group billing");
    }

    #[test]
    fn a_series_keeps_only_its_last_bursts() {
        let mut log = ClientErrorLog::default();
        for at_ms in (0..20).flat_map(|burst| [burst * 5_000, burst * 5_000 + 100]) {
            let error = heartbeat_errors("ann", ErrorCode::UnknownMemberId).remove(0);
            log.record(error, Instant::from_millis(at_ms));
        }
        assert_eq!(log.series[0].later_bursts_ms, [85_000, 90_000, 95_000]);
        assert_eq!((log.series[0].earlier_count, log.series[0].count), (38, 40));
    }

    #[test]
    fn the_errors_of_the_console_are_not_counted_but_those_of_commands_are() {
        let count = |client| heartbeat_errors(client, ErrorCode::UnknownMemberId).len();
        assert_eq!([CONSOLE_CLIENT_ID, "kafkarium"].map(count), [0, 1]);
    }

    #[test]
    fn many_clients_with_long_ids_take_bounded_memory() {
        let mut log = ClientErrorLog::default();
        for number in 0..1_000 {
            let client = format!("{number}\u{1b}{}", "x".repeat(30_000));
            log.record(
                heartbeat_errors(&client, ErrorCode::UnknownMemberId).remove(0),
                Instant::ZERO,
            );
        }
        let newest = &log.series[SERIES_MAX - 1].key.client;
        assert_eq!((log.series.len(), newest.chars().count()), (SERIES_MAX, NAME_CHARS_MAX));
        assert!(newest.starts_with("999\u{fffd}x"), "{newest}");
    }
}
