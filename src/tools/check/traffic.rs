//! Records what the service sends and gets, and applies the current scenario's rule to each of its
//! requests.
//!
//! Invariant: the brokers' threads do no more here than to copy references; records are decoded
//! later.

use crate::client::ClientLibrary;
use bytes::Bytes;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_engine::injection::{
    InjectedError, coordinated_transaction, group_and_member, resolve_topic_name,
};
use kafkarium_engine::io::RequestToken;
use kafkarium_engine::telemetry::client_software;
use kafkarium_live::{InterceptedRequest, RequestAction, RequestInterceptor};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::messages::ProduceResponse;
use kafkarium_protocol::records::{self, Record};
use kafkarium_protocol::requests::LATEST_TIMESTAMP;
use kafkarium_protocol::topic_names::validate_name;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use uuid::Uuid;

/// The client ids of the check's own clients start with this.
pub(crate) const OWN_CLIENT_PREFIX: &str = "kafkarium";
/// The most bytes of the service's batches that are kept; further writes are recorded without their
/// records.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The most topics that the check creates because the service asks for them.
const CREATED_TOPICS_MAX: usize = 100;

const INSTANCE_ID: &str = "group.instance.id";
const TRANSACTIONAL_ID: &str = "transactional.id";

/// The role of a request in a scenario.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// A Produce to output topics, with the number of records for each of their partitions.
    Output {
        partitions: Vec<(TopicPartition, usize)>,
        acks: i16,
        is_transactional: bool,
    },
    /// AddPartitionsToTxn, AddOffsetsToTxn or TxnOffsetCommit.
    AddToTransaction,
    EndTransaction,
    Commit,
    Heartbeat,
    /// A new member joins.
    Join,
    /// A new member or producer has the id of an earlier one, which it would fence: the setting,
    /// and its value.
    ReusesId(&'static str, String),
    /// A Fetch that names an input topic.
    FetchInput,
    Other,
}

/// A request of the service, as a rule sees it.
#[derive(Debug, Clone)]
pub(crate) struct ServiceRequest {
    pub kind: RequestKind,
    pub at_ms: u64,
    pub broker: BrokerId,
    pub connection: ConnectionId,
}

/// What a rule does with a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Action {
    Execute,
    Hold,
    /// This topic gets an error.
    Fail(ErrorCode, String),
    /// It is executed, and its connection closes in place of the response.
    LoseResponse,
}

pub(crate) type Rule = Box<dyn FnMut(&ServiceRequest) -> Action + Send>;

/// What the service knows of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteOutcome {
    /// No broker has executed it.
    Held,
    /// A broker has executed it, and the service has no response.
    Unanswered,
    /// With acks=0: it was sent.
    Acknowledged,
    Failed(ErrorCode),
}

/// A batch that the service has sent to a partition.
#[derive(Debug, Clone)]
pub(crate) struct WriteAttempt {
    /// Its position in [`Traffic::writes`].
    pub index: usize,
    pub at_ms: u64,
    pub broker: BrokerId,
    pub connection: ConnectionId,
    pub topic: String,
    pub partition: i32,
    pub acks: i16,
    pub is_idempotent: bool,
    pub is_transactional: bool,
    pub batch: Option<Batch>,
    pub outcome: WriteOutcome,
}

impl WriteAttempt {
    /// The number of its records; 1 if its batch was not kept.
    pub(crate) fn record_count(&self) -> usize {
        self.batch.as_ref().map_or(1, |batch| batch.header.record_count.unsigned_abs() as usize)
    }

    /// Its records; none if its batch was not kept.
    pub(crate) fn decode(&self) -> Vec<Record> {
        self.batch.as_ref().and_then(|batch| records::decode(batch).ok()).unwrap_or_default()
    }
}

/// Whether a framework keeps its own state in a topic.
pub(crate) fn is_internal_topic(name: &str) -> bool {
    let is_of_streams = ["-changelog", "-repartition"].iter().any(|suffix| name.ends_with(suffix));
    let is_of_quix = ["changelog__", "repartition__"].iter().any(|prefix| name.starts_with(prefix));
    is_of_streams || is_of_quix || name.starts_with('_') || name.ends_with("-__assignor-__leader")
}

/// Whether the name of a topic is usual for dead letters.
pub(crate) fn is_dead_letter_name(topic: &str) -> bool {
    const WORDS: [&str; 12] = [
        "dead",
        "error",
        "errors",
        "failed",
        "failures",
        "invalid",
        "parked",
        "parking",
        "poison",
        "quarantine",
        "rejected",
        "rejects",
    ];

    let topic = topic.to_lowercase();
    topic.split(['-', '.', '_']).any(|word| {
        WORDS.contains(&word)
            || word.contains("deadletter")
            || word.ends_with("dlq")
            || word.ends_with("dlt")
    })
}

/// An offset that a coordinator has accepted, or was accepting when the service ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Commit {
    /// When the request arrived.
    pub at_ms: u64,
    pub offset: i64,
    /// How many writes had arrived by then.
    pub writes_before: usize,
}

impl Commit {
    /// Whether a write arrived first. Their times do not show this, since both can be in one
    /// millisecond.
    pub(crate) fn follows(&self, write: &WriteAttempt) -> bool {
        write.index < self.writes_before
    }
}

/// The last request of a member, or of a transactional producer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LastRequest {
    pub at_ms: u64,
    pub connection: ConnectionId,
}

/// What a response completes.
enum PendingRequest {
    /// The attempts with these indexes, each with the id of its topic.
    Produce {
        attempts: Vec<(usize, Uuid)>,
        loses_response: bool,
    },
    Commit(Vec<(TopicPartition, Commit)>),
    /// The offsets that the transaction commits.
    EndTransaction {
        id: String,
        offsets: Vec<(TopicPartition, Commit)>,
    },
}

/// Everything that is known of the service's requests.
#[derive(Default)]
pub(crate) struct Traffic {
    pub input_topics: BTreeSet<String>,
    pub output_topics: BTreeSet<String>,
    /// The topics for retries whose writes have got a fault.
    pub faulted_retry_topics: BTreeSet<String>,
    /// The partitions without a commit whose end it has requested since its last fetch.
    requested_ends: BTreeSet<TopicPartition>,
    /// It has begun to read such a partition after its first record, as with
    /// `auto.offset.reset=latest`.
    pub has_reset_to_latest: bool,
    /// Whether a request for the metadata of a missing topic waits until the check has created it.
    pub creates_topics: bool,
    /// Those topics, each with whether the check has tried to create it.
    pub wanted_topics: BTreeMap<String, bool>,
    rule: Option<Rule>,
    /// The first request that the rule did not let pass.
    pub trigger: Option<ServiceRequest>,
    pending: BTreeMap<RequestToken, PendingRequest>,
    held: BTreeSet<RequestToken>,
    /// When each EndTxn arrived that was held and never executed, in milliseconds.
    pub held_transaction_ends: BTreeMap<RequestToken, u64>,
    batch_bytes: usize,
    /// The first group that it has joined.
    pub group: Option<String>,
    /// The client id of its first request.
    pub client_id: Option<String>,
    pub library: Option<ClientLibrary>,
    pub connections: BTreeSet<ConnectionId>,
    /// When connections were closed, in milliseconds.
    pub closed: BTreeMap<ConnectionId, u64>,
    /// The connections of processes that have ended: their requests are lost.
    abandoned: BTreeSet<ConnectionId>,
    /// The partitions that it has fetched, by topic.
    pub fetched: BTreeMap<String, BTreeSet<i32>>,
    /// The connections that have fetched the input.
    pub input_readers: BTreeSet<ConnectionId>,
    pub writes: Vec<WriteAttempt>,
    pub commits: BTreeMap<TopicPartition, Vec<Commit>>,
    /// It has committed offsets outside a transaction, or has tried to.
    pub has_plain_commits: bool,
    /// It acknowledges records in a share group, and so has no offsets.
    pub is_share_consumer: bool,
    /// The members, by group and member id.
    pub members: BTreeMap<(String, String), LastRequest>,
    /// When members asked to join, in milliseconds.
    pub joins: Vec<u64>,
    /// When members left their group, in milliseconds. A consumer does that in `close`.
    pub leaves: Vec<u64>,
    /// The ids that fence an earlier user of them, each with its setting.
    pub fencing_ids: BTreeSet<(&'static str, String)>,
    /// The last request of each transactional id.
    pub transactional_ids: BTreeMap<String, LastRequest>,
    /// The transactional ids of processes that have ended.
    pub orphaned_ids: BTreeSet<String>,
    transaction_offsets: BTreeMap<String, Vec<(TopicPartition, i64)>>,
}

impl Traffic {
    /// Sets the rule for the next requests, and forgets the trigger.
    pub(crate) fn set_rule(&mut self, rule: Option<Rule>) {
        self.rule = rule;
        self.trigger = None;
    }

    /// Loses the requests that are still in flight on all connections so far. A commit that a
    /// coordinator has begun takes effect without its response.
    pub(crate) fn abandon_connections(&mut self) {
        self.abandoned.extend(&self.connections);
        let offsets = self.pending.values_mut().flat_map(|pending| match pending {
            PendingRequest::Commit(offsets) | PendingRequest::EndTransaction { offsets, .. } => {
                std::mem::take(offsets)
            }
            PendingRequest::Produce { .. } => Vec::new(),
        });
        let offsets = offsets.collect();
        self.record_commits(offsets);
    }

    /// Whether the process of a connection has closed it, or has ended.
    pub(crate) fn is_closed(&self, connection: ConnectionId) -> bool {
        self.closed.contains_key(&connection) || self.abandoned.contains(&connection)
    }

    pub(crate) fn uses_transactions(&self) -> bool {
        !self.transactional_ids.is_empty()
    }

    /// The first commit that has passed a record.
    pub(crate) fn commit_past(&self, partition: &TopicPartition, offset: i64) -> Option<Commit> {
        self.commits.get(partition)?.iter().find(|commit| commit.offset > offset).copied()
    }

    pub(crate) fn output_writes(&self) -> impl DoubleEndedIterator<Item = &WriteAttempt> {
        self.writes.iter().filter(|write| self.output_topics.contains(&write.topic))
    }

    /// Notes the missing topics that a request names. Returns whether it has to wait for one of
    /// them.
    fn wants_topics(&mut self, intercepted: &InterceptedRequest) -> bool {
        let names: Vec<&str> = match intercepted.request {
            _ if !self.creates_topics => return false,
            Request::Metadata(request) => request
                .topics
                .iter()
                .flatten()
                .filter_map(|topic| Some(topic.name.as_ref()?.as_str()))
                .collect(),
            Request::ConsumerGroupHeartbeat(request) => {
                request.subscribed_topic_names.iter().flatten().map(|name| name.as_str()).collect()
            }
            _ => return false,
        };

        let mut waits = false;
        for name in
            names.into_iter().filter(|name| !is_internal_topic(name) && validate_name(name).is_ok())
        {
            if !intercepted.image.topic_ids.contains_key(name)
                && self.wanted_topics.len() < CREATED_TOPICS_MAX
            {
                let is_tried = *self.wanted_topics.entry(name.to_owned()).or_default();
                waits |= !is_tried;
            }
        }
        waits
    }

    /// The role of a request for the rule. The writes of a Produce have to be recorded before.
    fn classify(&self, intercepted: &InterceptedRequest) -> RequestKind {
        let reused = |setting, id: Option<&str>| {
            let (_, id) = self.fencing_ids.get(&(setting, id?.to_owned()))?;
            Some(RequestKind::ReusesId(setting, id.clone()))
        };
        let join = |instance| reused(INSTANCE_ID, instance).unwrap_or(RequestKind::Join);

        match intercepted.request {
            Request::Produce(produce) => {
                let Some(PendingRequest::Produce { attempts, .. }) =
                    self.pending.get(&intercepted.token)
                else {
                    return RequestKind::Other;
                };

                let writes = attempts.iter().map(|(index, _)| &self.writes[*index]);
                let is_transactional = writes.clone().any(|write| write.is_transactional);
                let partitions: Vec<_> = writes
                    .filter(|write| self.output_topics.contains(&write.topic))
                    .map(|write| {
                        (TopicPartition::new(&write.topic, write.partition), write.record_count())
                    })
                    .collect();

                let acks = produce.acks;

                if partitions.is_empty() {
                    RequestKind::Other
                } else {
                    RequestKind::Output { partitions, acks, is_transactional }
                }
            }
            Request::AddPartitionsToTxn(_)
            | Request::AddOffsetsToTxn(_)
            | Request::TxnOffsetCommit(_) => RequestKind::AddToTransaction,
            Request::EndTxn(_) => RequestKind::EndTransaction,
            Request::OffsetCommit(_) | Request::ShareAcknowledge(_) => RequestKind::Commit,
            Request::JoinGroup(request) if request.member_id.is_empty() => {
                join(request.group_instance_id.as_deref())
            }
            Request::ConsumerGroupHeartbeat(request) if request.member_epoch == 0 => {
                join(request.instance_id.as_deref())
            }
            Request::ShareGroupHeartbeat(request) if request.member_epoch == 0 => RequestKind::Join,
            Request::StreamsGroupHeartbeat(request) if request.member_epoch == 0 => {
                RequestKind::Join
            }
            Request::Heartbeat(_)
            | Request::ConsumerGroupHeartbeat(_)
            | Request::ShareGroupHeartbeat(_)
            | Request::StreamsGroupHeartbeat(_) => RequestKind::Heartbeat,
            Request::InitProducerId(request) if request.producer_id.0 < 0 => {
                reused(TRANSACTIONAL_ID, request.transactional_id.as_ref().map(|id| id.as_str()))
                    .unwrap_or(RequestKind::Other)
            }
            _ if fetched_partitions(intercepted)
                .iter()
                .any(|(topic, _)| self.input_topics.contains(*topic)) =>
            {
                RequestKind::FetchInput
            }
            _ => RequestKind::Other,
        }
    }

    /// Records the batches of a Produce request when it is first seen.
    fn record_writes(&mut self, intercepted: &InterceptedRequest) {
        let Request::Produce(produce) = intercepted.request else { return };
        let mut attempts = Vec::new();
        for topic in &produce.topic_data {
            let name = resolve_topic_name(intercepted.image, &topic.name, topic.topic_id);
            let id = intercepted.image.topic_ids.get(name).map_or(topic.topic_id, |id| id.0);
            for data in &topic.partition_data {
                attempts.push((self.writes.len(), id));
                let batch =
                    data.records.as_ref().and_then(|records| Batch::parse_single(records).ok());
                self.batch_bytes += data.records.as_ref().map_or(0, Bytes::len);

                self.writes.push(WriteAttempt {
                    index: self.writes.len(),
                    at_ms: intercepted.at_ms,
                    broker: intercepted.broker,
                    connection: intercepted.connection,
                    topic: name.to_owned(),
                    partition: data.index,
                    acks: produce.acks,
                    is_idempotent: batch
                        .as_ref()
                        .is_some_and(|batch| batch.header.has_producer_id()),
                    is_transactional: batch
                        .as_ref()
                        .is_some_and(|batch| batch.header.is_transactional()),
                    batch: if self.batch_bytes <= BATCH_BYTES_MAX { batch } else { None },
                    outcome: WriteOutcome::Held,
                });
            }
        }

        self.pending
            .insert(intercepted.token, PendingRequest::Produce { attempts, loses_response: false });
    }

    /// Records a request that a broker executes.
    fn record_execution(
        &mut self,
        intercepted: &InterceptedRequest,
        kind: &RequestKind,
        action: &Action,
    ) {
        let InterceptedRequest { at_ms, connection, token, request, .. } = *intercepted;
        let last = LastRequest { at_ms, connection };

        if let Some((group, member)) =
            group_and_member(request).filter(|(_, member)| !member.is_empty())
        {
            self.group.get_or_insert_with(|| group.to_owned());
            self.members.insert((group.to_owned(), member.to_owned()), last);
        }
        if *kind == RequestKind::Join || matches!(request, Request::JoinGroup(_)) {
            self.joins.push(at_ms);
        }
        if matches!(request, Request::LeaveGroup(_))
            || matches!(request, Request::ConsumerGroupHeartbeat(heartbeat) if heartbeat.member_epoch < 0)
        {
            self.leaves.push(at_ms);
        }

        if *kind == RequestKind::FetchInput {
            self.input_readers.insert(connection);
        }
        for (topic, partition) in fetched_partitions(intercepted) {
            self.fetched.entry(topic.to_owned()).or_default().insert(partition);
        }

        if let Some(PendingRequest::Produce { attempts, loses_response }) =
            self.pending.get_mut(&token)
        {
            *loses_response = *action == Action::LoseResponse;
            for (index, _) in attempts {
                self.writes[*index].outcome = WriteOutcome::Unanswered;
            }
        }

        self.held_transaction_ends.remove(&token);
        if let Some(id) = transactional_id(request) {
            self.transactional_ids.insert(id.to_owned(), last);
            self.orphaned_ids.remove(id);
            self.fencing_ids.insert((TRANSACTIONAL_ID, id.to_owned()));
        }

        self.record_reset(intercepted);
        self.record_ids_and_offsets(intercepted);
    }

    /// Detects a reset to the latest offset: the service asks for the end of an input partition
    /// without a commit, and then fetches past its first record.
    fn record_reset(&mut self, intercepted: &InterceptedRequest) {
        match intercepted.request {
            Request::ListOffsets(request) => {
                for topic in &request.topics {
                    let ends = topic
                        .partitions
                        .iter()
                        .filter(|it| it.timestamp == LATEST_TIMESTAMP)
                        .map(|it| TopicPartition::new(&topic.name, it.partition_index));
                    self.requested_ends.extend(ends.filter(|it| {
                        self.input_topics.contains(&*it.topic) && !self.commits.contains_key(it)
                    }));
                }
            }
            Request::Fetch(request) if !self.requested_ends.is_empty() => {
                for topic in &request.topics {
                    let name = resolve_topic_name(intercepted.image, &topic.topic, topic.topic_id);
                    for it in &topic.partitions {
                        let has_requested_end =
                            self.requested_ends.remove(&TopicPartition::new(name, it.partition));
                        self.has_reset_to_latest |= has_requested_end && it.fetch_offset > 0;
                    }
                }
            }
            _ => {}
        }
    }

    /// Whether the service reads a topic itself, so that a record in it is still in progress.
    pub(crate) fn is_step(&self, topic: &str) -> bool {
        self.fetched.contains_key(topic) && !is_internal_topic(topic) && !is_dead_letter_name(topic)
    }

    /// The steps that it has written to.
    pub(crate) fn written_steps(&self) -> BTreeSet<String> {
        let written: BTreeSet<&String> = self.writes.iter().map(|write| &write.topic).collect();
        written.into_iter().filter(|topic| self.is_step(topic)).cloned().collect()
    }

    /// Records the ids of static members, and the offsets that a request commits. Those stay
    /// pending until the response to the commit, or to the end of their transaction.
    fn record_ids_and_offsets(&mut self, intercepted: &InterceptedRequest) {
        let partition = |name: &str, id, index| {
            TopicPartition::new(resolve_topic_name(intercepted.image, name, id), index)
        };
        let writes_before = self.writes.len();
        let to_commit = |(partition, offset)| {
            (partition, Commit { at_ms: intercepted.at_ms, offset, writes_before })
        };

        match intercepted.request {
            Request::OffsetCommit(request) => {
                let partitions = request
                    .topics
                    .iter()
                    .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
                let offsets = partitions.map(|(topic, it)| {
                    (
                        partition(&topic.name, topic.topic_id, it.partition_index),
                        it.committed_offset,
                    )
                });
                self.pending.insert(
                    intercepted.token,
                    PendingRequest::Commit(offsets.map(to_commit).collect()),
                );
            }
            Request::TxnOffsetCommit(request) => {
                let partitions = request
                    .topics
                    .iter()
                    .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
                let offsets = partitions.map(|(topic, it)| {
                    (
                        partition(&topic.name, topic.topic_id, it.partition_index),
                        it.committed_offset,
                    )
                });
                self.transaction_offsets
                    .entry(request.transactional_id.to_string())
                    .or_default()
                    .extend(offsets);
            }
            Request::EndTxn(request) => {
                let id = request.transactional_id.to_string();
                let offsets = match self.transaction_offsets.get(&id) {
                    Some(offsets) if request.committed => {
                        offsets.iter().cloned().map(to_commit).collect()
                    }
                    _ => Vec::new(),
                };
                self.pending
                    .insert(intercepted.token, PendingRequest::EndTransaction { id, offsets });
            }
            Request::InitProducerId(request) => {
                if let Some(id) = &request.transactional_id {
                    self.transaction_offsets.remove(id.as_str());
                }
            }
            Request::JoinGroup(request) => {
                self.fencing_ids.extend(
                    request.group_instance_id.as_ref().map(|id| (INSTANCE_ID, id.to_string())),
                );
            }
            Request::ConsumerGroupHeartbeat(request) => {
                self.fencing_ids
                    .extend(request.instance_id.as_ref().map(|id| (INSTANCE_ID, id.to_string())));
            }
            _ => {}
        }
    }

    fn detect_library(&mut self, intercepted: &InterceptedRequest) {
        let detected = match intercepted.request {
            Request::ApiVersions(request) => {
                client_software(request).and_then(|(name, _)| ClientLibrary::from_software(name))
            }
            Request::JoinGroup(request) => {
                request.protocols.iter().find_map(|it| ClientLibrary::from_assignor(&it.name))
            }
            Request::StreamsGroupHeartbeat(_) => Some(ClientLibrary::Streams),
            _ => None,
        };

        let by_id = intercepted.header.client_id.as_deref().and_then(ClientLibrary::from_client_id);
        // Kafka Streams also reports the Java client.
        self.library = self.library.max(detected).max(by_id);
    }

    fn record_produce_response(
        &mut self,
        attempts: &[(usize, Uuid)],
        response: Option<&ProduceResponse>,
    ) {
        for (index, id) in attempts {
            let write = &mut self.writes[*index];
            // Newer responses have no names of topics.
            let topics = response.iter().flat_map(|response| &response.responses);
            let of_topic = topics.filter(|topic| {
                topic.name.as_str() == write.topic || (!id.is_nil() && topic.topic_id == *id)
            });
            let result = of_topic
                .flat_map(|topic| &topic.partition_responses)
                .find(|it| it.index == write.partition);

            write.outcome = match result.map(|result| ErrorCode::from_code(result.error_code)) {
                None | Some(ErrorCode::None) => WriteOutcome::Acknowledged,
                Some(error) => WriteOutcome::Failed(error),
            };
        }
    }

    fn record_commits(&mut self, offsets: Vec<(TopicPartition, Commit)>) {
        for (partition, commit) in offsets {
            let commits = self.commits.entry(partition).or_default();
            // Only the first commit past a record counts.
            if commits.last().is_none_or(|last| last.offset < commit.offset) {
                commits.push(commit);
            }
        }
    }
}

/// The transactional id of a request that is part of a transaction. Some clients, such as brod,
/// send an empty id with every Produce, so there the flag of a batch decides.
fn transactional_id(request: &Request) -> Option<&str> {
    let is_transactional = |records: &Bytes| {
        Batch::parse_single(records).is_ok_and(|batch| batch.header.is_transactional())
    };

    match request {
        Request::Produce(request) => {
            let id = request.transactional_id.as_ref()?;
            let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
            partitions
                .filter_map(|data| data.records.as_ref())
                .any(is_transactional)
                .then_some(id.as_str())
        }
        Request::InitProducerId(request) => {
            Some(request.transactional_id.as_ref()?.as_str()).filter(|id| !id.is_empty())
        }
        Request::TxnOffsetCommit(request) => Some(&request.transactional_id),
        other => coordinated_transaction(other),
    }
}

/// The topic and number of each partition in a Fetch or ShareFetch; none for other requests.
fn fetched_partitions<'a>(intercepted: &InterceptedRequest<'a>) -> Vec<(&'a str, i32)> {
    let image = intercepted.image;
    let mut found = Vec::new();
    match intercepted.request {
        Request::Fetch(fetch) => {
            for topic in &fetch.topics {
                let name = resolve_topic_name(image, &topic.topic, topic.topic_id);
                found.extend(topic.partitions.iter().map(|partition| (name, partition.partition)));
            }
        }
        Request::ShareFetch(fetch) => {
            for topic in &fetch.topics {
                let name = resolve_topic_name(image, "", topic.topic_id);
                found.extend(
                    topic.partitions.iter().map(|partition| (name, partition.partition_index)),
                );
            }
        }
        _ => {}
    }
    found
}

/// The [`Traffic`] that the brokers and the check share.
#[derive(Default)]
pub(crate) struct SharedTraffic(Mutex<Traffic>);

impl SharedTraffic {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Traffic> {
        self.0.lock()
    }
}

impl RequestInterceptor for SharedTraffic {
    /// Records a request of the service, and applies the rule to it. A held request comes here
    /// again for each retry.
    fn on_request(&self, intercepted: &InterceptedRequest) -> RequestAction {
        let InterceptedRequest { at_ms, broker, connection, token, header, .. } = *intercepted;
        if header.client_id.as_deref().is_some_and(|id| id.starts_with(OWN_CLIENT_PREFIX)) {
            return RequestAction::Execute;
        }

        let traffic = &mut *self.lock();
        let was_held = traffic.held.remove(&token);
        if !was_held {
            traffic.connections.insert(connection);
            if traffic.client_id.is_none() {
                traffic.client_id.clone_from(&header.client_id);
            }
            traffic.is_share_consumer |= matches!(intercepted.request, Request::ShareFetch(_));
            traffic.detect_library(intercepted);
            traffic.record_writes(intercepted);
        }
        if traffic.abandoned.contains(&connection) || (was_held && traffic.is_closed(connection)) {
            return RequestAction::Discard;
        }

        let request =
            ServiceRequest { kind: traffic.classify(intercepted), at_ms, broker, connection };
        traffic.has_plain_commits |= request.kind == RequestKind::Commit;
        if traffic.wants_topics(intercepted) {
            traffic.held.insert(token);
            return RequestAction::Hold;
        }

        let action = traffic.rule.as_mut().map_or(Action::Execute, |rule| rule(&request));
        if action != Action::Execute {
            traffic.trigger.get_or_insert_with(|| request.clone());
        }
        if action == Action::Hold {
            traffic.held.insert(token);
            if request.kind == RequestKind::EndTransaction {
                traffic.held_transaction_ends.entry(token).or_insert(at_ms);
            }
            return RequestAction::Hold;
        }

        traffic.record_execution(intercepted, &request.kind, &action);
        match action {
            Action::Fail(error, topic) => {
                RequestAction::Fail(InjectedError { error, topic: Some(topic) })
            }
            _ => RequestAction::Execute,
        }
    }

    /// Completes the write or commit that a response belongs to. Returns false if the response is
    /// to be lost.
    fn on_response(&self, _at_ms: u64, token: RequestToken, response: Option<&Response>) -> bool {
        let mut traffic = self.lock();
        match (traffic.pending.remove(&token), response) {
            (Some(PendingRequest::Produce { loses_response: true, .. }), _) => return false,
            (Some(PendingRequest::Produce { attempts, .. }), None) => {
                traffic.record_produce_response(&attempts, None)
            }
            (Some(PendingRequest::Produce { attempts, .. }), Some(Response::Produce(response))) => {
                traffic.record_produce_response(&attempts, Some(response));
            }
            (Some(PendingRequest::Commit(offsets)), Some(Response::OffsetCommit(response)))
                if response
                    .topics
                    .iter()
                    .flat_map(|topic| &topic.partitions)
                    .all(|it| it.error_code == 0) =>
            {
                traffic.record_commits(offsets);
            }
            (
                Some(PendingRequest::EndTransaction { id, offsets }),
                Some(Response::EndTxn(response)),
            ) if response.error_code == 0 => {
                traffic.transaction_offsets.remove(&id);
                traffic.record_commits(offsets);
            }
            _ => {}
        }
        true
    }

    fn on_connection_closed(&self, at_ms: u64, connection: ConnectionId) {
        self.lock().closed.insert(connection, at_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::api::ApiKey;
    use kafkarium_protocol::codec::RequestHeader;
    use kafkarium_protocol::messages::offset_commit_request::{
        OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    };
    use kafkarium_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use kafkarium_protocol::messages::{OffsetCommitRequest, ProduceRequest};

    fn send(traffic: &SharedTraffic, token: u64, api: ApiKey, request: &Request) {
        traffic.on_request(&InterceptedRequest {
            at_ms: 7,
            broker: BrokerId(1),
            connection: ConnectionId(1),
            token: RequestToken(token),
            header: &RequestHeader {
                api,
                version: 9,
                correlation_id: 1,
                client_id: None,
                client_host: None,
            },
            request,
            image: &Default::default(),
        });
    }

    #[test]
    fn a_transactional_id_without_a_transactional_batch_is_no_transaction() {
        let batch =
            records::BatchBuilder::new().with_keyless_record(0, b"v").build().expect("a batch");
        let data = PartitionProduceData::default().with_records(Some(batch.to_bytes()));
        let write = ProduceRequest::default()
            .with_transactional_id(Some(Default::default()))
            .with_topic_data(vec![TopicProduceData::default().with_partition_data(vec![data])]);

        let shared = SharedTraffic::default();
        send(&shared, 1, ApiKey::Produce, &Request::Produce(write));
        let traffic = shared.lock();
        assert!(!traffic.writes[0].is_transactional && !traffic.uses_transactions());
    }

    #[test]
    fn a_commit_in_flight_at_a_kill_counts_and_keeps_its_order_among_writes_of_the_same_millisecond()
     {
        let topic =
            TopicProduceData::default().with_partition_data(vec![PartitionProduceData::default()]);
        let write = Request::Produce(ProduceRequest::default().with_topic_data(vec![topic]));
        let offset = OffsetCommitRequestPartition::default().with_committed_offset(1);
        let topic = OffsetCommitRequestTopic::default().with_partitions(vec![offset]);
        let commit = Request::OffsetCommit(OffsetCommitRequest::default().with_topics(vec![topic]));
        let shared = SharedTraffic::default();
        send(&shared, 1, ApiKey::Produce, &write);
        send(&shared, 2, ApiKey::OffsetCommit, &commit);
        send(&shared, 3, ApiKey::Produce, &write);
        let mut traffic = shared.lock();
        let partition = TopicPartition::new("", 0);
        assert_eq!(traffic.commit_past(&partition, 0), None);
        traffic.abandon_connections();
        let commit = traffic.commit_past(&partition, 0).expect("a commit");
        assert_eq!(
            traffic.writes.iter().map(|write| commit.follows(write)).collect::<Vec<_>>(),
            [true, false]
        );
    }
}
