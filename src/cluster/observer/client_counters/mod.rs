//! Counts what a broker's clients write and read, where the broker responds to them.
//!
//! Invariants: a request costs an addition or a lookup for each partition. A report costs only
//! what has changed since the last one. Memory is bounded by the open connections and the topics
//! that exist, even if no report is ever taken.
//!
//! Not here: the clients and their applications (`accounts`, `pipelines`).

use crate::client_errors::{ResponseError, response_errors};
pub use crate::client_identity::ConnectionIdentity;
use kafka_protocol::messages::{
    ApiVersionsRequest, DeleteRecordsResponse, FetchRequest, ProduceRequest, ProduceResponse,
    PushTelemetryRequest, ShareFetchResponse,
};
use kafkarium_base::time::Instant;
use kafkarium_command::Acks;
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
use kafkarium_view::DEMO_RETENTION_CLIENT_ID;
use kafkarium_view::accounts::{ErrorTotal, WriteTotals};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// A timestamp that is further ahead of the host's clock is in the future, in milliseconds. The
/// clocks of other machines differ a little.
const CLOCK_SKEW_MAX_MS: i64 = 1_000;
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

/// What a connection adds to the account of its producer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConnectionWrites {
    /// The latency of a batch is the time from its first timestamp to its acknowledgement.
    pub totals: WriteTotals,
    /// The partitions that it has sent its first batch to.
    pub new_partitions: Vec<PartitionId>,
    pub has_future_timestamps: bool,
}

/// The circumstances of a response.
#[derive(Clone, Copy)]
pub struct ResponseContext<'a> {
    pub broker: BrokerId,
    pub image: &'a MetadataImage,
    pub now: Instant,
    /// The host's wall clock without any skew, in milliseconds since 1970 UTC.
    pub wall_ms: i64,
    /// The partitions whose batch was acknowledged before, in a response that the client missed.
    pub repeated: &'a [PartitionId],
}

/// A client has deleted the first records of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordDeletion {
    pub partition: PartitionId,
    pub topic: Arc<str>,
    /// The new log start offset.
    pub log_start: i64,
    pub at: Instant,
}

/// The partitions in which a request has deleted records.
fn find_deletions(
    response: &DeleteRecordsResponse,
    cx: ResponseContext<'_>,
) -> Vec<RecordDeletion> {
    let mut deletions = Vec::new();
    for topic in &response.topics {
        let Some(id) = cx.image.topic_ids.get(topic.name.as_str()) else { continue };
        let name: Arc<str> = topic.name.as_str().into();

        let results = topic.partitions.iter().filter(|one| one.error_code == 0);
        deletions.extend(results.map(|result| RecordDeletion {
            partition: PartitionId::new(*id, result.partition_index),
            topic: Arc::clone(&name),
            log_start: result.low_watermark,
            at: cx.now,
        }));
    }
    deletions
}

/// What a host has to do after a response.
#[derive(Debug, Default)]
pub struct CountedResponse {
    /// The errors in it.
    pub errors: Vec<ResponseError>,
    /// It is the first of its connection that concerns a producer's account.
    pub is_first_write: bool,
    /// What it confirms as deleted, for the observer.
    pub deletions: Vec<RecordDeletion>,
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
    pub writes: Option<Box<ConnectionWrites>>,
    /// The host has yet to search for the connection's process.
    pub awaits_process: bool,
}

impl ConnectionTrafficReport {
    /// A report in which nothing has happened.
    pub fn new(
        connection: ConnectionId,
        identity: Arc<ConnectionIdentity>,
    ) -> ConnectionTrafficReport {
        ConnectionTrafficReport {
            connection,
            identity,
            flows: BTreeMap::new(),
            pause_ms: 0,
            throttle_ms: 0,
            measured: None,
            read_replicas: Vec::new(),
            first_fetches: Vec::new(),
            writes: None,
            awaits_process: false,
        }
    }
}

/// A batch that was sent and has no response yet.
#[derive(Debug, Clone)]
struct ObservedUnackedBatch {
    token: RequestToken,
    partition: PartitionId,
    records: i32,
    bytes: usize,
    timestamp_ms: i64,
    acks: Acks,
}

impl ConnectionWrites {
    /// Counts a batch that was written. `is_repeated`: it was counted before, but its producer has
    /// waited until now.
    fn add_batch(&mut self, batch: &ObservedUnackedBatch, is_repeated: bool, wall_ms: i64) {
        let records = u64::try_from(batch.records).unwrap_or(0);
        if batch.acks == Acks::None {
            self.totals.sent_without_acks += records;
            return;
        }

        if !is_repeated {
            self.totals.acked += records;
        }
        let age_ms = wall_ms.saturating_sub(batch.timestamp_ms);
        self.has_future_timestamps |= age_ms < -CLOCK_SKEW_MAX_MS;
        self.totals.latency.add(u64::try_from(age_ms).unwrap_or(0), records, wall_ms);
    }
}

#[derive(Debug, Clone, Default)]
struct ConnectionTrafficCounters {
    identity: Arc<ConnectionIdentity>,
    /// In the order of their requests, and within a request in the order of its partitions.
    pending: VecDeque<ObservedUnackedBatch>,
    flows: BTreeMap<(TopicId, TopicTrafficDirection), ConnectionTopicTraffic>,
    /// What is not reported yet of its writes.
    writes: Option<Box<ConnectionWrites>>,
    /// The partitions that it has sent batches to.
    written_partitions: BTreeSet<PartitionId>,
    /// With more of them than this, deleted ones are dropped.
    prune_above: usize,
    /// A response has concerned its producer's account.
    has_account: bool,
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
}

/// Counts the records that each connection of a broker writes and reads.
#[derive(Debug, Clone, Default)]
pub struct ClientTrafficCounters {
    connections: BTreeMap<ConnectionId, ConnectionTrafficCounters>,
    /// The connections with something to report.
    changed: BTreeSet<ConnectionId>,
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
            self.changed.insert(connection);
        }
    }

    /// Handles a response that is sent; `None`: the client wants none.
    pub fn on_response(
        &mut self,
        RequestKey { connection, token }: RequestKey,
        response: Option<&Response>,
        cx: ResponseContext<'_>,
    ) -> CountedResponse {
        // The commands on a simulated cluster have no counters.
        let counters = self.connections.get_mut(&connection);
        let client_id = counters.as_ref().map(|counters| &*counters.identity.client_id);
        let deletions = match response {
            Some(Response::DeleteRecords(body)) if client_id != Some(DEMO_RETENTION_CLIENT_ID) => {
                find_deletions(body, cx)
            }
            _ => Vec::new(),
        };
        let Some(counters) = counters else {
            return CountedResponse { deletions, ..CountedResponse::default() };
        };

        let throttle_ms = response.map_or(0, Response::throttled_ms);
        counters.throttle_ms = counters.throttle_ms.max(throttle_ms);

        let has_transferred = match response {
            None => counters.on_produce_response(token, None, cx),
            Some(Response::Produce(body)) => counters.on_produce_response(token, Some(body), cx),
            Some(Response::Fetch(body)) => counters.on_fetch_response(body, cx.image, cx.now),
            Some(Response::ShareFetch(body)) => counters.on_share_fetch_response(body, cx.now),
            Some(_) => false,
        };

        let mut errors = Vec::new();
        if let Some(response) = response {
            errors = response_errors(&counters.identity, cx.broker, response, cx.image);
            if counters.is_for_producer(response) {
                counters.add_errors(&errors, cx.wall_ms);
            }
        }

        let has_writes = counters.writes.is_some();
        let is_first_write = has_writes && !std::mem::replace(&mut counters.has_account, true);
        if has_transferred || has_writes || throttle_ms > 0 {
            self.changed.insert(connection);
        }
        CountedResponse { errors, is_first_write, deletions }
    }

    /// Handles the end of a connection. Returns its last changes, which the host has to keep.
    #[must_use]
    pub fn on_connection_closed(
        &mut self,
        connection: ConnectionId,
    ) -> Option<ConnectionTrafficReport> {
        let report = self.take_report(connection, Instant::ZERO);
        self.connections.remove(&connection);
        report
    }

    /// The changes of one connection since its last report, if there are any.
    pub fn take_report(
        &mut self,
        connection: ConnectionId,
        now: Instant,
    ) -> Option<ConnectionTrafficReport> {
        self.changed.take(&connection)?;
        Some(self.connections.get_mut(&connection)?.take_report(connection, now))
    }

    /// The changes of all open connections since their last reports.
    pub fn take_reports(&mut self, now: Instant) -> Vec<ConnectionTrafficReport> {
        let changed = std::mem::take(&mut self.changed);
        let take = |id| Some(self.connections.get_mut(&id)?.take_report(id, now));
        changed.into_iter().filter_map(take).collect()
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
            writes: self.writes.take(),
            awaits_process: false,
        }
    }

    /// Whether a response goes to a producer, and not to a consumer with the same client id.
    fn is_for_producer(&self, response: &Response) -> bool {
        match response {
            Response::Produce(_)
            | Response::InitProducerId(_)
            | Response::AddPartitionsToTxn(_)
            | Response::AddOffsetsToTxn(_)
            | Response::TxnOffsetCommit(_)
            | Response::EndTxn(_) => true,
            Response::Metadata(_) => self.has_account,
            _ => false,
        }
    }

    fn add_errors(&mut self, errors: &[ResponseError], wall_ms: i64) {
        for code in errors.iter().filter_map(ResponseError::code) {
            let error = ErrorTotal { count: 1, last_wall_ms: wall_ms };
            self.writes.get_or_insert_default().totals.add_errors(code, error);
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

        if self.written_partitions.len() > self.prune_above {
            let exists = |id: &PartitionId| image.partition(*id).is_some();
            self.written_partitions.retain(exists);
            self.prune_above = 2 * self.written_partitions.len();
            if let Some(writes) = &mut self.writes {
                writes.new_partitions.retain(exists);
            }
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
    /// whether there is something new to report.
    fn on_produce(
        &mut self,
        token: RequestToken,
        produce: &ProduceRequest,
        image: &MetadataImage,
    ) -> bool {
        let acks = match produce.acks {
            0 => Acks::None,
            1 => Acks::Leader,
            _ => Acks::All,
        };
        let writes = self.writes.get_or_insert_default();
        writes.totals.acks.insert(acks);

        let mut has_new_partition = false;
        for topic in &produce.topic_data {
            let topic_id = resolve_topic_id(image, &topic.name, TopicId(topic.topic_id))
                .unwrap_or(TopicId::NONE);
            for data in &topic.partition_data {
                let partition = PartitionId::new(topic_id, data.index);
                if self.written_partitions.insert(partition) && !topic_id.is_none() {
                    writes.new_partitions.push(partition);
                    has_new_partition = true;
                }

                let records = data.records.as_ref();
                let header = records
                    .and_then(|records| records.first_chunk::<HEADER_SIZE>())
                    .map(BatchHeader::parse);
                if let Some(header) = &header {
                    writes.totals.is_idempotent |= header.has_producer_id();
                    writes.totals.is_transactional |= header.is_transactional();
                }
                self.pending.push_back(ObservedUnackedBatch {
                    token,
                    partition,
                    records: header.map_or(0, |header| header.record_count),
                    bytes: records.map_or(0, |records| records.len()),
                    timestamp_ms: header.map_or(0, |header| header.base_timestamp),
                    acks,
                });
            }
        }

        let id = produce.transactional_id.as_ref();
        id.is_some_and(|id| self.set_transactional_id(id)) || has_new_partition
    }

    /// Counts the batches of a request that were written. Without a response all count.
    fn on_produce_response(
        &mut self,
        token: RequestToken,
        response: Option<&ProduceResponse>,
        cx: ResponseContext<'_>,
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
            let topic = batch.partition.topic;
            if codes.next().is_none_or(|code| code == ErrorCode::None.code()) && !topic.is_none() {
                let flow = self.flows.entry((topic, TopicTrafficDirection::Writes)).or_default();
                flow.add(batch.records, batch.bytes, cx.now, batch.timestamp_ms);

                let is_repeated = cx.repeated.contains(&batch.partition);
                self.writes.get_or_insert_default().add_batch(&batch, is_repeated, cx.wall_ms);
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
mod tests;
