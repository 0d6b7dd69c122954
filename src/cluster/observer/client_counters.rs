//! Counts what a broker's clients write and read, where the broker responds to them.
//!
//! Invariants: a request costs an addition or a lookup for each partition. A report costs only
//! what has changed since the last one. Memory is bounded by the open connections, the topics that
//! exist, and `CLOSED_MAX` connections that closed before a report, even if no report is ever
//! taken.
//!
//! Not here: the clients and their applications (`observation/clients`, `pipelines`).

use crate::client_errors::{ResponseError, response_errors};
pub use crate::client_identity::ConnectionIdentity;
use kafka_protocol::messages::{
    ApiVersionsRequest, FetchRequest, ProduceRequest, ProduceResponse, PushTelemetryRequest,
    ShareFetchResponse,
};
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::{RequestKey, RequestToken};
use kafkarium_engine::telemetry::client_software;
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::compression::Compression;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::{ClientFetchResponse, FetchReplyTopic};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId, TopicId};
use kafkarium_protocol::telemetry::ClientMetrics;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The maximum number of closed connections that are kept for the next report; the oldest are
/// dropped.
const CLOSED_MAX: usize = 1_024;
/// How often a consumer that receives no records is reported again, in milliseconds.
const IDLE_REPORT_MS: u64 = 15_000;

/// The maximum size of a client's metrics in bytes: brokers refuse more.
const METRICS_BYTES_MAX: usize = 1024 * 1024;

/// Whether records go into a topic or come out of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TopicTrafficDirection {
    /// Into it.
    Writes,
    /// Out of it.
    Reads,
}

/// The records that a connection wrote to a topic, or read from it, since the last report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ConnectionTopicTraffic {
    pub records: u64,
    /// Their bytes, as they are on the wire.
    pub bytes: u64,
    /// When the last of them passed, in the broker's time; `None`: there were none.
    pub at: Option<Instant>,
    /// The timestamp of the first record of the last transfer, in milliseconds since 1970 UTC.
    pub timestamp_ms: i64,
}

impl ConnectionTopicTraffic {
    fn add(&mut self, records: i32, bytes: usize, at: Instant, timestamp_ms: i64) {
        self.records += u64::try_from(records).unwrap_or(0);
        self.bytes += bytes as u64;
        self.at = Some(at);
        self.timestamp_ms = timestamp_ms;
    }
}

/// The replica that a consumer reads a partition from, by the response of the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadReplicaChange {
    pub partition: PartitionId,
    /// The leader epoch of that response.
    pub leader_epoch: i32,
    /// A follower in the consumer's rack; `None`: the leader again.
    pub follower: Option<BrokerId>,
}

/// The offset at which a connection has begun to fetch a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FirstFetch {
    pub partition: PartitionId,
    pub offset: i64,
    /// In the broker's time.
    pub at: Instant,
}

/// The changes of a connection since the last report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectionTrafficReport {
    pub connection: ConnectionId,
    /// The client at its other end.
    pub identity: Arc<ConnectionIdentity>,
    /// The records that passed since the last report, by topic.
    pub flows: BTreeMap<(TopicId, TopicTrafficDirection), ConnectionTopicTraffic>,
    /// The longest time between a response with records and the next fetch, in milliseconds.
    pub pause_ms: u64,
    /// The longest throttle time because the client has used up a quota, in milliseconds.
    pub throttle_ms: u64,
    /// The metrics that the client has pushed.
    pub measured: Option<ClientMetrics>,
    /// Partitions that it now reads from another replica.
    pub read_replicas: Vec<ReadReplicaChange>,
    /// Partitions that it has begun to fetch.
    pub first_fetches: Vec<FirstFetch>,
}

/// A batch that was sent and has no response yet.
#[derive(Debug, Clone)]
struct ObservedUnackedBatch {
    token: RequestToken,
    topic: TopicId,
    records: i32,
    bytes: usize,
    timestamp_ms: i64,
}

#[derive(Debug, Clone, Default)]
struct ConnectionTrafficCounters {
    identity: Arc<ConnectionIdentity>,
    /// In the order of their requests, and within a request in the order of its partitions.
    pending: VecDeque<ObservedUnackedBatch>,
    flows: BTreeMap<(TopicId, TopicTrafficDirection), ConnectionTopicTraffic>,
    /// The topics that it fetches.
    reads: BTreeSet<TopicId>,
    /// When it received records, until its next fetch.
    fetched_at: Option<Instant>,
    pause_ms: u64,
    throttle_ms: u64,
    measured: Option<ClientMetrics>,
    /// The partitions that it reads from followers.
    followers: BTreeMap<PartitionId, BrokerId>,
    /// Changes of these that were not reported yet.
    read_replicas: Vec<ReadReplicaChange>,
    /// The lowest offset that it has fetched in each partition.
    start_offsets: BTreeMap<PartitionId, i64>,
    /// Changes of these that were not reported yet.
    first_fetches: BTreeMap<PartitionId, FirstFetch>,
    reported_at: Instant,
    is_changed: bool,
}

/// Counts the records that each connection of a broker writes and reads.
#[derive(Debug, Clone, Default)]
pub struct ClientTrafficCounters {
    connections: BTreeMap<ConnectionId, ConnectionTrafficCounters>,
    /// The connections with something to report.
    changed: Vec<ConnectionId>,
    closed: VecDeque<ConnectionTrafficReport>,
}

impl ClientTrafficCounters {
    /// Handles a request.
    pub fn on_request(
        &mut self,
        RequestKey { connection, token }: RequestKey,
        header: &RequestHeader,
        request: &Request,
        image: &MetadataImage,
        now: Instant,
    ) {
        let counters = self
            .connections
            .entry(connection)
            .or_insert_with(|| ConnectionTrafficCounters::new(header, now));

        let has_changed = match request {
            Request::Produce(produce) => counters.on_produce(token, produce, image),
            Request::Fetch(fetch) => {
                let is_read_committed = Some(fetch.isolation_level != 0);
                if counters.identity.is_read_committed != is_read_committed {
                    Arc::make_mut(&mut counters.identity).is_read_committed = is_read_committed;
                }

                let has_new_start = counters.update_start_offsets(fetch, image, now);
                let topics = fetch.topics.iter().filter_map(|topic| {
                    resolve_topic_id(image, &topic.topic, TopicId(topic.topic_id))
                });
                counters.on_fetch(topics, now) || has_new_start
            }
            Request::ShareFetch(fetch) => {
                counters.on_fetch(fetch.topics.iter().map(|topic| TopicId(topic.topic_id)), now)
            }
            other => counters.update_identity(other),
        };

        counters.forget_deleted_topics(image);
        if has_changed {
            self.mark_changed(connection);
        }
    }

    /// Handles a response; `None`: the client wants none.
    pub fn on_response(
        &mut self,
        RequestKey { connection, token }: RequestKey,
        response: Option<&Response>,
        image: &MetadataImage,
        now: Instant,
    ) {
        let Some(counters) = self.connections.get_mut(&connection) else { return };
        let throttle_ms = response.map_or(0, Response::throttled_ms);
        counters.throttle_ms = counters.throttle_ms.max(throttle_ms);

        let has_transferred = match response {
            None => counters.on_produce_response(token, None, now),
            Some(Response::Produce(body)) => counters.on_produce_response(token, Some(body), now),
            Some(Response::Fetch(body)) => counters.on_fetch_response(body, image, now),
            Some(Response::ShareFetch(body)) => counters.on_share_fetch_response(body, now),
            Some(_) => false,
        };
        if has_transferred || throttle_ms > 0 {
            self.mark_changed(connection);
        }
    }

    /// The errors in a broker's response on a connection.
    pub fn errors_in(
        &self,
        connection: ConnectionId,
        broker: BrokerId,
        response: Option<&Response>,
        image: &MetadataImage,
    ) -> Vec<ResponseError> {
        let found = self.connections.get(&connection).zip(response);
        found.map_or_else(Vec::new, |(counters, response)| {
            response_errors(&counters.identity, broker, response, image)
        })
    }

    /// Handles the end of a connection.
    pub fn on_connection_closed(&mut self, connection: ConnectionId) {
        let Some(mut counters) = self.connections.remove(&connection) else { return };
        if counters.is_changed {
            // Without an observer no report empties the list.
            self.changed.retain(|changed| *changed != connection);
            if self.closed.len() >= CLOSED_MAX {
                self.closed.pop_front();
            }
            self.closed.push_back(counters.take_report(connection, Instant::ZERO));
        }
    }

    /// The changes since the last call.
    pub fn take_reports(&mut self, now: Instant) -> Vec<ConnectionTrafficReport> {
        let mut report: Vec<ConnectionTrafficReport> = std::mem::take(&mut self.closed).into();
        for connection in std::mem::take(&mut self.changed) {
            if let Some(counters) = self.connections.get_mut(&connection) {
                report.push(counters.take_report(connection, now));
            }
        }
        report
    }

    fn mark_changed(&mut self, connection: ConnectionId) {
        if let Some(counters) =
            self.connections.get_mut(&connection).filter(|counters| !counters.is_changed)
        {
            counters.is_changed = true;
            self.changed.push(connection);
        }
    }
}

impl ConnectionTrafficCounters {
    fn new(header: &RequestHeader, now: Instant) -> ConnectionTrafficCounters {
        let client_id = Arc::from(header.client_id.as_deref().unwrap_or_default());
        let identity = ConnectionIdentity {
            client_id,
            host: header.client_host,
            ..ConnectionIdentity::default()
        };
        ConnectionTrafficCounters {
            identity: Arc::new(identity),
            reported_at: now,
            ..ConnectionTrafficCounters::default()
        }
    }

    /// Reports what has changed, and starts counting from zero. The identity, the topics and the
    /// followers stay known.
    fn take_report(&mut self, connection: ConnectionId, now: Instant) -> ConnectionTrafficReport {
        self.is_changed = false;
        self.reported_at = now;

        ConnectionTrafficReport {
            connection,
            identity: Arc::clone(&self.identity),
            flows: std::mem::take(&mut self.flows),
            pause_ms: std::mem::take(&mut self.pause_ms),
            throttle_ms: std::mem::take(&mut self.throttle_ms),
            measured: self.measured.take(),
            read_replicas: std::mem::take(&mut self.read_replicas),
            first_fetches: std::mem::take(&mut self.first_fetches).into_values().collect(),
        }
    }

    /// Drops deleted topics, once it has entries for more topics than exist.
    fn forget_deleted_topics(&mut self, image: &MetadataImage) {
        // A topic has a flow in each direction.
        if self.reads.len().max(self.flows.len() / 2) > image.topics.len() {
            let exists = |topic: &TopicId| image.topics.contains_key(topic);
            self.reads.retain(exists);
            self.flows.retain(|(topic, _), _| exists(topic));
            self.followers.retain(|partition, _| exists(&partition.topic));
            self.start_offsets.retain(|partition, _| exists(&partition.topic));
            self.first_fetches.retain(|partition, _| exists(&partition.topic));
            self.read_replicas.retain(|change| exists(&change.partition.topic));
        }
    }

    /// Notes the partitions that it fetches for the first time, or from a lower offset than ever.
    /// Returns whether any are not reported yet.
    fn update_start_offsets(
        &mut self,
        fetch: &FetchRequest,
        image: &MetadataImage,
        at: Instant,
    ) -> bool {
        for topic in &fetch.topics {
            let Some(id) = resolve_topic_id(image, &topic.topic, TopicId(topic.topic_id)) else {
                continue;
            };
            for requested in &topic.partitions {
                let partition = PartitionId::new(id, requested.partition);
                let offset = requested.fetch_offset;
                let is_new = self.start_offsets.get(&partition).is_none_or(|start| offset < *start);
                if is_new && image.partition(partition).is_some() {
                    self.start_offsets.insert(partition, offset);
                    self.first_fetches.insert(partition, FirstFetch { partition, offset, at });
                }
            }
        }
        !self.first_fetches.is_empty()
    }

    /// Records that it fetches topics. Returns whether that is new, or was last reported long ago.
    fn on_fetch(&mut self, topics: impl Iterator<Item = TopicId>, now: Instant) -> bool {
        if let Some(fetched_at) = self.fetched_at.take() {
            let pause = now.duration_since(fetched_at).as_millis();
            self.pause_ms = self.pause_ms.max(u64::try_from(pause).unwrap_or(u64::MAX));
        }

        // A consumer that receives nothing would otherwise expire in the observer.
        let is_due = now >= self.reported_at.plus_millis(IDLE_REPORT_MS);
        let mut is_new = is_due;
        for id in topics {
            if self.reads.insert(id) || is_due {
                self.flows.entry((id, TopicTrafficDirection::Reads)).or_default();
                is_new = true;
            }
        }
        is_new
    }

    /// Updates the identity from a request. Returns whether there is something new to report.
    fn update_identity(&mut self, request: &Request) -> bool {
        let (group, transactional_id) = match request {
            Request::ApiVersions(body) => {
                // The software alone is no reason for a report: the client has not used a topic or
                // a group yet.
                self.set_software(body);
                return false;
            }
            Request::PushTelemetry(push) => return self.on_metrics(push),
            Request::JoinGroup(body) => (Some(&body.group_id), None),
            Request::SyncGroup(body) => (Some(&body.group_id), None),
            Request::Heartbeat(body) => (Some(&body.group_id), None),
            Request::ConsumerGroupHeartbeat(body) => (Some(&body.group_id), None),
            Request::ShareGroupHeartbeat(body) => (Some(&body.group_id), None),
            Request::OffsetCommit(body) => (Some(&body.group_id), None),
            Request::TxnOffsetCommit(body) => (Some(&body.group_id), Some(&body.transactional_id)),
            Request::AddOffsetsToTxn(body) => (Some(&body.group_id), Some(&body.transactional_id)),
            Request::InitProducerId(body) => (None, body.transactional_id.as_ref()),
            _ => return false,
        };

        let new_group = group.filter(|group| ***group != *self.identity.group);
        if let Some(group) = new_group {
            Arc::make_mut(&mut self.identity).group = Arc::from(&***group);
        }
        let is_new_id = transactional_id.is_some_and(|id| self.set_transactional_id(id));
        new_group.is_some() || is_new_id
    }

    fn set_software(&mut self, request: &ApiVersionsRequest) {
        let Some((name, version)) = client_software(request) else { return };
        let software = format!("{name} {version}");
        if *self.identity.software != *software {
            Arc::make_mut(&mut self.identity).software = Arc::from(software);
        }
    }

    /// Stores the metrics that the client has pushed. Returns whether any of them is one that we
    /// show.
    fn on_metrics(&mut self, push: &PushTelemetryRequest) -> bool {
        if push.metrics.len() > METRICS_BYTES_MAX {
            return false;
        }
        let Some(codec) = Compression::from_number(push.compression_type.into()) else {
            return false;
        };
        let Ok(metrics) = ClientMetrics::decode(codec, &push.metrics) else { return false };

        self.measured = Some(metrics.with_previous_means(self.measured));
        !metrics.is_empty()
    }

    /// Stores a transactional id. Returns whether it is new.
    fn set_transactional_id(&mut self, id: &str) -> bool {
        let is_new = *self.identity.transactional_id != *id;
        if is_new {
            Arc::make_mut(&mut self.identity).transactional_id = Arc::from(id);
        }
        is_new
    }

    /// Remembers the batches of a request until its response shows which were written. Returns
    /// whether the identity has changed.
    fn on_produce(
        &mut self,
        token: RequestToken,
        produce: &ProduceRequest,
        image: &MetadataImage,
    ) -> bool {
        for topic in &produce.topic_data {
            let id = resolve_topic_id(image, &topic.name, TopicId(topic.topic_id))
                .unwrap_or(TopicId::NONE);
            self.pending.extend(topic.partition_data.iter().map(|partition| {
                let records = partition.records.as_ref();
                let header = records
                    .and_then(|records| records.first_chunk::<HEADER_SIZE>())
                    .map(BatchHeader::parse);
                ObservedUnackedBatch {
                    token,
                    topic: id,
                    records: header.map_or(0, |header| header.record_count),
                    bytes: records.map_or(0, |records| records.len()),
                    timestamp_ms: header.map_or(0, |header| header.base_timestamp),
                }
            }));
        }

        produce.transactional_id.as_ref().is_some_and(|id| self.set_transactional_id(id))
    }

    /// Counts the batches of a request that were written. Without a response all count.
    fn on_produce_response(
        &mut self,
        token: RequestToken,
        response: Option<&ProduceResponse>,
        now: Instant,
    ) -> bool {
        // Tokens rise with the requests, so the batches of one request are adjacent.
        let from = self.pending.partition_point(|batch| batch.token < token);
        let to = self.pending.partition_point(|batch| batch.token <= token);

        // A response lists the partitions in the order of its request.
        let response = response
            .into_iter()
            .flat_map(|response| &response.responses)
            .flat_map(|topic| &topic.partition_responses);
        let mut codes = response.map(|partition| partition.error_code);
        let mut has_written = false;
        for batch in self.pending.drain(from..to) {
            if codes.next().is_none_or(|code| code == ErrorCode::None.code())
                && !batch.topic.is_none()
            {
                let flow =
                    self.flows.entry((batch.topic, TopicTrafficDirection::Writes)).or_default();
                flow.add(batch.records, batch.bytes, now, batch.timestamp_ms);
                has_written = true;
            }
        }
        has_written
    }

    /// Counts the records that a consumer has received. Returns whether there is something to
    /// report.
    fn on_fetch_response(
        &mut self,
        response: &ClientFetchResponse,
        image: &MetadataImage,
        now: Instant,
    ) -> bool {
        let mut has_read = false;
        let mut has_new_read_replica = false;
        for topic in &response.topics {
            has_new_read_replica |= self.update_read_replicas(topic, image);

            let mut batches =
                topic.partitions.iter().flat_map(|partition| &partition.records).peekable();
            let Some(timestamp_ms) = batches.peek().map(|batch| batch.header.base_timestamp) else {
                continue;
            };
            let Some(id) = resolve_topic_id(image, &topic.name, topic.id) else { continue };
            let flow = self.flows.entry((id, TopicTrafficDirection::Reads)).or_default();
            // Clients do not return transaction markers to the application.
            for batch in batches.filter(|batch| !batch.header.is_control()) {
                flow.add(batch.header.record_count, Batch::size(batch), now, timestamp_ms);
                has_read = true;
            }
        }

        if has_read {
            self.fetched_at = Some(now);
        }
        has_read || has_new_read_replica
    }

    /// Counts the records that a member of a share group has received, and returns whether there
    /// were any.
    fn on_share_fetch_response(&mut self, response: &ShareFetchResponse, now: Instant) -> bool {
        let mut has_read = false;
        for topic in &response.responses {
            for partition in &topic.partitions {
                // A response has whole batches, of which the member may have acquired only some
                // records.
                let acquired: i64 = partition
                    .acquired_records
                    .iter()
                    .map(|delivered| delivered.last_offset + 1 - delivered.first_offset)
                    .sum();
                let Some(records) = &partition.records else { continue };
                if acquired <= 0 {
                    continue;
                }

                let timestamp_ms = records
                    .first_chunk::<HEADER_SIZE>()
                    .map_or(0, |head| BatchHeader::parse(head).base_timestamp);
                let flow = self
                    .flows
                    .entry((TopicId(topic.topic_id), TopicTrafficDirection::Reads))
                    .or_default();
                flow.add(
                    i32::try_from(acquired).unwrap_or(i32::MAX),
                    records.len(),
                    now,
                    timestamp_ms,
                );
                has_read = true;
            }
        }

        if has_read {
            self.fetched_at = Some(now);
        }
        has_read
    }

    /// Stores which partitions it has to read from a follower, or from the leader again. Returns
    /// whether there are any.
    fn update_read_replicas(&mut self, topic: &FetchReplyTopic, image: &MetadataImage) -> bool {
        let known = self.read_replicas.len();
        for partition in &topic.partitions {
            let follower = partition.preferred_read_replica;

            // Only records from the leader prove that the client has left its follower.
            if follower.is_none() && (self.followers.is_empty() || partition.records.is_empty()) {
                continue;
            }

            let Some(topic) = resolve_topic_id(image, &topic.name, topic.id) else { continue };
            let id = PartitionId::new(topic, partition.partition);
            let before = match follower {
                Some(follower) => self.followers.insert(id, follower),
                None => self.followers.remove(&id),
            };

            if before != follower
                && let Some(state) = image.partition(id)
            {
                self.read_replicas.push(ReadReplicaChange {
                    partition: id,
                    leader_epoch: state.leader_epoch,
                    follower,
                });
            }
        }
        self.read_replicas.len() > known
    }
}

/// The id of the topic that a request names by id or by name.
fn resolve_topic_id(image: &MetadataImage, name: &str, id: TopicId) -> Option<TopicId> {
    if id.is_none() { image.topic_ids.get(name).copied() } else { Some(id) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use kafka_protocol::messages::fetch_request::FetchTopic;
    use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use kafka_protocol::messages::produce_response::{
        PartitionProduceResponse, TopicProduceResponse,
    };
    use kafka_protocol::messages::{HeartbeatRequest, TopicName};
    use kafka_protocol::protocol::StrBytes;
    use kafkarium_engine::controller::image::TopicImage;
    use kafkarium_engine::controller::record::PartitionState;
    use kafkarium_protocol::api::ApiKey;
    use kafkarium_protocol::fetch::FetchReplyPartition;
    use uuid::Uuid;

    const ORDERS: TopicId = TopicId(Uuid::from_u128(7));
    const CONNECTION: ConnectionId = ConnectionId(1);

    fn image() -> MetadataImage {
        let mut image = MetadataImage::default();
        image.topic_ids.insert("orders".to_owned(), ORDERS);
        let topic =
            TopicImage { name: "orders".to_owned(), id: ORDERS, partitions: BTreeMap::new() };
        image.topics.insert(ORDERS, Arc::new(topic));
        image
    }

    fn header(api: ApiKey) -> RequestHeader {
        RequestHeader {
            api,
            version: 9,
            correlation_id: 1,
            client_id: Some("shop".to_owned()),
            client_host: None,
        }
    }

    fn name() -> TopicName {
        TopicName(StrBytes::from_static_str("orders"))
    }

    fn batch(records: i32) -> Batch {
        let header = BatchHeader::parse(&[0; HEADER_SIZE]);
        let header = BatchHeader { record_count: records, base_timestamp: 5_000, ..header };
        Batch::from_parts(header, Bytes::from_static(b"0123456789"))
    }

    /// A request that writes this many records to each partition.
    fn produce(records: &[i32]) -> Request {
        let partition = |(index, records): (i32, &i32)| {
            PartitionProduceData::default()
                .with_index(index)
                .with_records(Some(batch(*records).to_bytes()))
        };
        let partitions = (0..).zip(records).map(partition).collect();
        let topic = TopicProduceData::default().with_name(name()).with_partition_data(partitions);
        Request::Produce(ProduceRequest::default().with_topic_data(vec![topic]))
    }

    fn produced(codes: &[i16]) -> Response {
        let partitions = codes
            .iter()
            .map(|code| PartitionProduceResponse::default().with_error_code(*code))
            .collect();
        let topic =
            TopicProduceResponse::default().with_name(name()).with_partition_responses(partitions);
        Response::Produce(ProduceResponse::default().with_responses(vec![topic]))
    }

    fn request_key(token: u64) -> RequestKey {
        RequestKey { connection: CONNECTION, token: RequestToken(token) }
    }

    fn at(ms: u64) -> Instant {
        Instant::from_millis(ms)
    }

    #[test]
    fn acknowledged_records_count_in_any_order_of_responses() {
        let mut client_counters = ClientTrafficCounters::default();
        let image = image();
        for (token, records) in [(1, [10, 20]), (2, [3, 4])] {
            client_counters.on_request(
                request_key(token),
                &header(ApiKey::Produce),
                &produce(&records),
                &image,
                at(1),
            );
        }
        assert!(client_counters.take_reports(at(2)).is_empty(), "nothing is written yet");
        client_counters.on_response(request_key(2), Some(&produced(&[0, 0])), &image, at(3));
        client_counters.on_response(request_key(1), Some(&produced(&[0, 6])), &image, at(4));
        let report = client_counters.take_reports(at(5));
        let flow = report[0].flows[&(ORDERS, TopicTrafficDirection::Writes)];
        assert_eq!(
            (report.len(), flow.records, flow.at, flow.timestamp_ms),
            (1, 17, Some(at(4)), 5_000)
        );
        assert_eq!(flow.bytes, 3 * batch(1).size() as u64);
        assert_eq!(&*report[0].identity.client_id, "shop");
        assert!(client_counters.take_reports(at(6)).is_empty(), "nothing is reported twice");
        client_counters.on_request(
            request_key(3),
            &header(ApiKey::Produce),
            &produce(&[5]),
            &image,
            at(7),
        );
        client_counters.on_response(request_key(3), None, &image, at(7));
        assert_eq!(
            client_counters.take_reports(at(8))[0].flows[&(ORDERS, TopicTrafficDirection::Writes)]
                .records,
            5,
            "acks=0"
        );
    }

    #[test]
    fn readers_are_known_before_there_is_anything_to_read() {
        let mut client_counters = ClientTrafficCounters::default();
        let image = image();
        let fetch = Request::Fetch(
            FetchRequest::default().with_topics(vec![FetchTopic::default().with_topic(name())]),
        );
        let send_fetch = |client_counters: &mut ClientTrafficCounters, ms| {
            client_counters.on_request(
                request_key(ms),
                &header(ApiKey::Fetch),
                &fetch,
                &image,
                at(ms),
            )
        };
        send_fetch(&mut client_counters, 1);
        assert_eq!(
            client_counters.take_reports(at(2))[0].flows[&(ORDERS, TopicTrafficDirection::Reads)],
            ConnectionTopicTraffic::default()
        );
        send_fetch(&mut client_counters, 3);
        assert!(client_counters.take_reports(at(4)).is_empty(), "that is known");
        send_fetch(&mut client_counters, 2 + IDLE_REPORT_MS);
        assert_eq!(
            client_counters.take_reports(at(3 + IDLE_REPORT_MS)).len(),
            1,
            "it is still there"
        );
        let partition = FetchReplyPartition {
            records: vec![batch(4), batch(6)],
            ..FetchReplyPartition::from_error(0, ErrorCode::None)
        };
        let topic = FetchReplyTopic {
            name: "orders".to_owned(),
            id: TopicId::NONE,
            partitions: vec![partition],
        };
        let reply = ClientFetchResponse {
            topics: vec![topic],
            ..ClientFetchResponse::from_error(ErrorCode::None)
        };
        client_counters.on_response(
            request_key(5),
            Some(&Response::Fetch(reply)),
            &image,
            at(20_000),
        );
        send_fetch(&mut client_counters, 26_000);
        let report = client_counters.take_reports(at(26_000));
        assert_eq!(
            (report[0].flows[&(ORDERS, TopicTrafficDirection::Reads)].records, report[0].pause_ms),
            (10, 6_000)
        );
    }

    #[test]
    fn a_change_of_the_read_replica_is_reported() {
        let mut client_counters = ClientTrafficCounters::default();
        let mut image = image();
        let state = PartitionState {
            replicas: vec![BrokerId(1), BrokerId(3)],
            isr: vec![BrokerId(1), BrokerId(3)],
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            adding: Vec::new(),
            removing: Vec::new(),
            leader: Some(BrokerId(1)),
            leader_epoch: 4,
            partition_epoch: 4,
            is_recovering: false,
            last_in_sync: Vec::new(),
            damaged: Vec::new(),
        };
        let partitions = [(0, Arc::new(state))].into_iter().collect();
        let topic = TopicImage { name: "orders".to_owned(), id: ORDERS, partitions };
        image.topics.insert(ORDERS, Arc::new(topic));
        let fetch = Request::Fetch(
            FetchRequest::default().with_topics(vec![FetchTopic::default().with_topic(name())]),
        );
        client_counters.on_request(request_key(1), &header(ApiKey::Fetch), &fetch, &image, at(1));
        let mut respond = |preferred_read_replica: Option<BrokerId>, records: Vec<Batch>| {
            let blank = FetchReplyPartition::from_error(0, ErrorCode::None);
            let partitions = vec![FetchReplyPartition { preferred_read_replica, records, ..blank }];
            let topic =
                FetchReplyTopic { name: "orders".to_owned(), id: TopicId::NONE, partitions };
            let reply = ClientFetchResponse {
                topics: vec![topic],
                ..ClientFetchResponse::from_error(ErrorCode::None)
            };
            client_counters.on_response(
                request_key(1),
                Some(&Response::Fetch(reply)),
                &image,
                at(2),
            );
            client_counters
                .take_reports(at(3))
                .into_iter()
                .flat_map(|report| report.read_replicas)
                .collect::<Vec<_>>()
        };
        let read_replica = |follower| ReadReplicaChange {
            partition: PartitionId::new(ORDERS, 0),
            leader_epoch: 4,
            follower,
        };
        assert_eq!(respond(None, vec![batch(1)]), [], "it reads from the leader, as all do");
        assert_eq!(respond(Some(BrokerId(3)), Vec::new()), [read_replica(Some(BrokerId(3)))]);
        assert_eq!(respond(Some(BrokerId(3)), Vec::new()), [], "that is known");
        assert_eq!(respond(None, vec![batch(1)]), [read_replica(None)]);
    }

    #[test]
    fn a_closed_connection_is_reported_once_more() {
        let mut client_counters = ClientTrafficCounters::default();
        let image = image();
        let beat =
            HeartbeatRequest::default().with_group_id(StrBytes::from_static_str("billing").into());
        let beat = Request::Heartbeat(beat);
        client_counters.on_request(
            request_key(1),
            &header(ApiKey::Heartbeat),
            &beat,
            &image,
            at(1),
        );
        client_counters.on_connection_closed(CONNECTION);
        let report = client_counters.take_reports(at(2));
        assert_eq!((report.len(), &*report[0].identity.group), (1, "billing"));
        client_counters.on_connection_closed(CONNECTION);
        assert!(client_counters.take_reports(at(3)).is_empty());
    }

    /// Fetches a topic that is deleted before the next request.
    fn fetch_temporary_topic(
        counters: &mut ClientTrafficCounters,
        connection: ConnectionId,
        number: u64,
    ) {
        let id = TopicId(Uuid::from_u128(u128::from(number) + 100));
        let mut image = image();
        image.topics.insert(
            id,
            Arc::new(TopicImage { name: "temporary".to_owned(), id, partitions: BTreeMap::new() }),
        );
        let fetch =
            FetchRequest::default().with_topics(vec![FetchTopic::default().with_topic_id(id.0)]);
        let request = RequestKey { connection, token: RequestToken(number) };
        counters.on_request(request, &header(ApiKey::Fetch), &Request::Fetch(fetch), &image, at(1));
    }

    #[test]
    fn without_reports_closed_connections_and_deleted_topics_do_not_accumulate() {
        let mut counters = ClientTrafficCounters::default();
        for number in 2..3_000 {
            fetch_temporary_topic(&mut counters, CONNECTION, number);
            fetch_temporary_topic(&mut counters, ConnectionId(number), number);
            counters.on_connection_closed(ConnectionId(number));
        }
        assert_eq!(
            (counters.connections.len(), counters.changed.len(), counters.closed.len()),
            (1, 1, CLOSED_MAX)
        );
        let open = &counters.connections[&CONNECTION];
        assert!(open.reads.len() <= 2 && open.flows.len() <= 2, "{open:?}");
    }
}
