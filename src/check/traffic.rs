//! Records what the service sends and gets, and applies the current scenario's rule to each of its requests.
//!
//! Invariant: the brokers' threads do no more here than to copy references; records are decoded later.

use crate::remedy::ClientLibrary;
use bytes::Bytes;
use kafkarium_engine::injection::{InjectedError, coordinated_transaction, group_and_member, resolve_topic_name};
use kafkarium_engine::io::RequestToken;
use kafkarium_engine::telemetry::client_software;
use kafkarium_live::{InterceptedRequest, RequestAction, RequestInterceptor};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::messages::ProduceResponse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use uuid::Uuid;

/// The client ids of the check's own clients start with this.
pub(crate) const OWN_CLIENT_PREFIX: &str = "kafkarium";
/// The most bytes of the service's batches that are kept; further writes are recorded without their records.
const BATCH_BYTES_MAX: usize = 256 << 20;

const INSTANCE_ID: &str = "group.instance.id";
const TRANSACTIONAL_ID: &str = "transactional.id";

/// The role of a request in a scenario.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// A Produce to the output topic, with its first partition.
    Output {
        partition: i32,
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
    /// A new member or producer has the id of an earlier one, which it would fence: the setting, and its value.
    ReusesId(&'static str, String),
    /// A Fetch that names the input topic.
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
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Execute,
    Hold,
    /// The output topic gets an error.
    Fail(ErrorCode),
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

/// An offset of the input topic that a coordinator has accepted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Commit {
    pub at_ms: u64,
    pub partition: i32,
    pub offset: i64,
    /// How many writes had arrived by then.
    writes_before: usize,
}

impl Commit {
    /// Whether a write arrived first. Their times do not show this, since both can be in one millisecond.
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
    /// The attempts with these indexes, in the order of the request.
    Produce {
        attempts: Vec<usize>,
        loses_response: bool,
    },
    Commit(Vec<(i32, i64)>),
    /// The offsets that the transaction commits.
    EndTransaction {
        id: String,
        offsets: Vec<(i32, i64)>,
    },
}

/// Everything that is known of the service's requests.
#[derive(Default)]
pub(crate) struct Traffic {
    reads: Option<String>,
    output_topic: Option<String>,
    rule: Option<Rule>,
    /// The first request that the rule did not let pass.
    pub trigger: Option<ServiceRequest>,
    pending: BTreeMap<RequestToken, PendingRequest>,
    held: BTreeSet<RequestToken>,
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
    pub commits: Vec<Commit>,
    /// It has committed offsets outside a transaction, or has tried to.
    pub has_plain_commits: bool,
    /// It acknowledges records in a share group, and so has no offsets.
    pub is_share_consumer: bool,
    /// The members, by group and member id.
    pub members: BTreeMap<(String, String), LastRequest>,
    /// When members asked to join, in milliseconds.
    pub joins: Vec<u64>,
    /// The ids that fence an earlier user of them, each with its setting.
    pub fencing_ids: BTreeSet<(&'static str, String)>,
    /// The last request of each transactional id.
    pub transactional_ids: BTreeMap<String, LastRequest>,
    /// The transactional ids of processes that have ended.
    pub orphaned_ids: BTreeSet<String>,
    transaction_offsets: BTreeMap<String, Vec<(i32, i64)>>,
}

impl Traffic {
    /// Sets the rule for the next requests, and forgets the trigger.
    pub(crate) fn set_rule(&mut self, rule: Option<Rule>) {
        (self.rule, self.trigger) = (rule, None);
    }

    /// Loses the requests that are still in flight on all connections so far.
    pub(crate) fn abandon_connections(&mut self) {
        self.abandoned.extend(&self.connections);
    }

    /// Whether the process of a connection has closed it, or has ended.
    pub(crate) fn is_closed(&self, connection: ConnectionId) -> bool {
        self.closed.contains_key(&connection) || self.abandoned.contains(&connection)
    }

    pub(crate) fn uses_transactions(&self) -> bool {
        !self.transactional_ids.is_empty()
    }

    /// The first commit that has passed a record.
    pub(crate) fn commit_past(&self, partition: i32, offset: Option<i64>) -> Option<&Commit> {
        let offset = offset?;
        self.commits.iter().find(|commit| commit.partition == partition && commit.offset > offset)
    }

    fn classify(&self, intercepted: &InterceptedRequest) -> RequestKind {
        let image = intercepted.image;
        let reused = |setting, id: Option<&str>| {
            let known = self.fencing_ids.get(&(setting, id?.to_owned()))?;
            Some(RequestKind::ReusesId(setting, known.1.clone()))
        };
        let join = |instance| reused(INSTANCE_ID, instance).unwrap_or(RequestKind::Join);
        match intercepted.request {
            Request::Produce(produce) => {
                let is_output = |name, id| self.output_topic.as_deref() == Some(resolve_topic_name(image, name, id));
                let topic = produce.topic_data.iter().find(|topic| is_output(&topic.name, topic.topic_id));
                let (acks, is_transactional) = (produce.acks, produce.transactional_id.is_some());
                let first = topic.and_then(|topic| topic.partition_data.first());
                first.map_or(RequestKind::Other, |it| RequestKind::Output {
                    partition: it.index,
                    acks,
                    is_transactional,
                })
            }
            Request::AddPartitionsToTxn(_) | Request::AddOffsetsToTxn(_) | Request::TxnOffsetCommit(_) => {
                RequestKind::AddToTransaction
            }
            Request::EndTxn(_) => RequestKind::EndTransaction,
            Request::OffsetCommit(_) | Request::ShareAcknowledge(_) => RequestKind::Commit,
            Request::JoinGroup(request) if request.member_id.is_empty() => join(request.group_instance_id.as_deref()),
            Request::ConsumerGroupHeartbeat(request) if request.member_epoch == 0 => {
                join(request.instance_id.as_deref())
            }
            Request::ShareGroupHeartbeat(request) if request.member_epoch == 0 => RequestKind::Join,
            Request::StreamsGroupHeartbeat(request) if request.member_epoch == 0 => RequestKind::Join,
            Request::Heartbeat(_)
            | Request::ConsumerGroupHeartbeat(_)
            | Request::ShareGroupHeartbeat(_)
            | Request::StreamsGroupHeartbeat(_) => RequestKind::Heartbeat,
            Request::InitProducerId(request) if request.producer_id.0 < 0 => {
                reused(TRANSACTIONAL_ID, request.transactional_id.as_ref().map(|id| id.as_str()))
                    .unwrap_or(RequestKind::Other)
            }
            _ if fetched_partitions(intercepted).iter().any(|(topic, _)| Some(*topic) == self.reads.as_deref()) => {
                RequestKind::FetchInput
            }
            _ => RequestKind::Other,
        }
    }

    /// Records the batches of a Produce request when it is first seen.
    fn record_writes(&mut self, intercepted: &InterceptedRequest) {
        let Request::Produce(produce) = intercepted.request else { return };
        let first = self.writes.len();
        for topic in &produce.topic_data {
            for data in &topic.partition_data {
                let batch = data.records.as_ref().and_then(|records| Batch::parse_single(records).ok());
                self.batch_bytes += data.records.as_ref().map_or(0, Bytes::len);
                self.writes.push(WriteAttempt {
                    index: self.writes.len(),
                    at_ms: intercepted.at_ms,
                    broker: intercepted.broker,
                    connection: intercepted.connection,
                    topic: resolve_topic_name(intercepted.image, &topic.name, topic.topic_id).to_owned(),
                    partition: data.index,
                    acks: produce.acks,
                    is_idempotent: batch.as_ref().is_some_and(|batch| batch.header.has_producer_id()),
                    is_transactional: produce.transactional_id.is_some(),
                    batch: batch.filter(|_| self.batch_bytes <= BATCH_BYTES_MAX),
                    outcome: WriteOutcome::Held,
                });
            }
        }
        let attempts = (first..self.writes.len()).collect();
        self.pending.insert(intercepted.token, PendingRequest::Produce { attempts, loses_response: false });
    }

    /// Records a request that a broker executes.
    fn record_execution(&mut self, intercepted: &InterceptedRequest, kind: &RequestKind, action: Action) {
        let InterceptedRequest { at_ms, connection, token, request, .. } = *intercepted;
        let last = LastRequest { at_ms, connection };
        if let Some((group, member)) = group_and_member(request).filter(|(_, member)| !member.is_empty()) {
            self.group.get_or_insert_with(|| group.to_owned());
            self.members.insert((group.to_owned(), member.to_owned()), last);
        }
        if *kind == RequestKind::Join || matches!(request, Request::JoinGroup(_)) {
            self.joins.push(at_ms);
        }
        if *kind == RequestKind::FetchInput {
            self.input_readers.insert(connection);
        }
        for (topic, partition) in fetched_partitions(intercepted) {
            self.fetched.entry(topic.to_owned()).or_default().insert(partition);
        }
        if let Some(PendingRequest::Produce { attempts, loses_response }) = self.pending.get_mut(&token) {
            *loses_response = action == Action::LoseResponse;
            attempts.iter().for_each(|index| self.writes[*index].outcome = WriteOutcome::Unanswered);
        }
        if let Some(id) = transactional_id(request) {
            self.transactional_ids.insert(id.to_owned(), last);
            self.orphaned_ids.remove(id);
            self.fencing_ids.insert((TRANSACTIONAL_ID, id.to_owned()));
        }
        self.record_ids_and_offsets(intercepted);
    }

    fn record_ids_and_offsets(&mut self, intercepted: &InterceptedRequest) {
        let is_input =
            |name: &str| self.reads.as_deref() == Some(resolve_topic_name(intercepted.image, name, Uuid::nil()));
        match intercepted.request {
            Request::OffsetCommit(request) => {
                let partitions = request.topics.iter().filter(|it| is_input(&it.name)).flat_map(|it| &it.partitions);
                let offsets = partitions.map(|it| (it.partition_index, it.committed_offset)).collect();
                self.pending.insert(intercepted.token, PendingRequest::Commit(offsets));
            }
            Request::TxnOffsetCommit(request) => {
                let partitions = request.topics.iter().filter(|it| is_input(&it.name)).flat_map(|it| &it.partitions);
                let offsets: Vec<_> = partitions.map(|it| (it.partition_index, it.committed_offset)).collect();
                self.transaction_offsets.entry(request.transactional_id.to_string()).or_default().extend(offsets);
            }
            Request::EndTxn(request) => {
                let id = request.transactional_id.to_string();
                let offsets =
                    self.transaction_offsets.get(&id).filter(|_| request.committed).cloned().unwrap_or_default();
                self.pending.insert(intercepted.token, PendingRequest::EndTransaction { id, offsets });
            }
            Request::InitProducerId(request) => {
                if let Some(id) = &request.transactional_id {
                    self.transaction_offsets.remove(id.as_str());
                }
            }
            Request::JoinGroup(request) => {
                self.fencing_ids.extend(request.group_instance_id.as_ref().map(|id| (INSTANCE_ID, id.to_string())));
            }
            Request::ConsumerGroupHeartbeat(request) => {
                self.fencing_ids.extend(request.instance_id.as_ref().map(|id| (INSTANCE_ID, id.to_string())));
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
            _ => intercepted.header.client_id.as_deref().and_then(ClientLibrary::from_client_id),
        };
        // Kafka Streams also reports the Java client.
        self.library = self.library.max(detected);
    }

    fn record_produce_response(&mut self, attempts: &[usize], response: Option<&ProduceResponse>) {
        let topics = response.into_iter().flat_map(|response| &response.responses);
        let results: Vec<_> = topics.flat_map(|topic| &topic.partition_responses).collect();
        let mut errors = results.iter().filter(|result| result.error_code != ErrorCode::None.code()).peekable();
        if errors.peek().is_none() {
            return attempts.iter().for_each(|index| self.writes[*index].outcome = WriteOutcome::Acknowledged);
        }
        // Newer responses have no names of topics. An error of a partition counts for that partition of each topic.
        let errors: BTreeMap<i32, i16> = errors.map(|result| (result.index, result.error_code)).collect();
        for index in attempts {
            let error = errors.get(&self.writes[*index].partition).map(|code| ErrorCode::from_code(*code));
            self.writes[*index].outcome = error.map_or(WriteOutcome::Acknowledged, WriteOutcome::Failed);
        }
    }

    fn record_commits(&mut self, at_ms: u64, offsets: Vec<(i32, i64)>) {
        let writes_before = self.writes.len();
        let commit = |(partition, offset)| Commit { at_ms, partition, offset, writes_before };
        self.commits.extend(offsets.into_iter().map(commit));
    }
}

fn transactional_id(request: &Request) -> Option<&str> {
    match request {
        Request::Produce(request) => Some(request.transactional_id.as_ref()?),
        Request::InitProducerId(request) => Some(request.transactional_id.as_ref()?),
        Request::TxnOffsetCommit(request) => Some(&request.transactional_id),
        other => coordinated_transaction(other),
    }
}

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
                found.extend(topic.partitions.iter().map(|partition| (name, partition.partition_index)));
            }
        }
        _ => {}
    }
    found
}

/// The [`Traffic`] that the brokers and the check share.
pub(crate) struct SharedTraffic(Mutex<Traffic>);

impl SharedTraffic {
    pub(crate) fn new(reads: Option<&str>, writes: Option<&str>) -> SharedTraffic {
        let (reads, output_topic) = (reads.map(str::to_owned), writes.map(str::to_owned));
        SharedTraffic(Mutex::new(Traffic { reads, output_topic, ..Traffic::default() }))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Traffic> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RequestInterceptor for SharedTraffic {
    fn on_request(&self, intercepted: &InterceptedRequest) -> RequestAction {
        let InterceptedRequest { at_ms, broker, connection, token, header, .. } = *intercepted;
        if header.client_id.as_deref().is_some_and(|id| id.starts_with(OWN_CLIENT_PREFIX)) {
            return RequestAction::Execute;
        }
        let traffic = &mut *self.lock();
        let was_held = traffic.held.remove(&token);
        if !was_held {
            traffic.connections.insert(connection);
            traffic.client_id = traffic.client_id.take().or_else(|| header.client_id.clone());
            traffic.is_share_consumer |= matches!(intercepted.request, Request::ShareFetch(_));
            traffic.detect_library(intercepted);
            traffic.record_writes(intercepted);
        }
        if traffic.abandoned.contains(&connection) || was_held && traffic.is_closed(connection) {
            return RequestAction::Discard;
        }
        let request = ServiceRequest { kind: traffic.classify(intercepted), at_ms, broker, connection };
        traffic.has_plain_commits |= request.kind == RequestKind::Commit;
        let action = traffic.rule.as_mut().map_or(Action::Execute, |rule| rule(&request));
        if action != Action::Execute {
            traffic.trigger.get_or_insert_with(|| request.clone());
        }
        if action == Action::Hold {
            traffic.held.insert(token);
            return RequestAction::Hold;
        }
        traffic.record_execution(intercepted, &request.kind, action);
        match action {
            Action::Fail(error) => RequestAction::Fail(InjectedError { error, topic: traffic.output_topic.clone() }),
            _ => RequestAction::Execute,
        }
    }

    fn on_response(&self, at_ms: u64, token: RequestToken, response: Option<&Response>) -> bool {
        let mut traffic = self.lock();
        match (traffic.pending.remove(&token), response) {
            (Some(PendingRequest::Produce { loses_response: true, .. }), _) => return false,
            (Some(PendingRequest::Produce { attempts, .. }), None) => traffic.record_produce_response(&attempts, None),
            (Some(PendingRequest::Produce { attempts, .. }), Some(Response::Produce(response))) => {
                traffic.record_produce_response(&attempts, Some(response));
            }
            (Some(PendingRequest::Commit(offsets)), Some(Response::OffsetCommit(response)))
                if response.topics.iter().flat_map(|topic| &topic.partitions).all(|it| it.error_code == 0) =>
            {
                traffic.record_commits(at_ms, offsets);
            }
            (Some(PendingRequest::EndTransaction { id, offsets }), Some(Response::EndTxn(response)))
                if response.error_code == 0 =>
            {
                traffic.transaction_offsets.remove(&id);
                traffic.record_commits(at_ms, offsets);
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
    use kafkarium_protocol::messages::ProduceRequest;
    use kafkarium_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};

    #[test]
    fn a_commit_keeps_its_order_among_writes_of_the_same_millisecond() {
        let topic = TopicProduceData::default().with_partition_data(vec![PartitionProduceData::default()]);
        let (api, version) = (ApiKey::Produce, 9);
        let write = InterceptedRequest {
            at_ms: 7,
            broker: BrokerId(1),
            connection: ConnectionId(1),
            token: RequestToken(1),
            header: &RequestHeader { api, version, correlation_id: 1, client_id: None, client_host: None },
            request: &Request::Produce(ProduceRequest::default().with_topic_data(vec![topic])),
            image: &Default::default(),
        };
        let mut traffic = Traffic::default();
        traffic.record_writes(&write);
        traffic.record_commits(write.at_ms, vec![(0, 1)]);
        traffic.record_writes(&write);
        let follows: Vec<_> = traffic.writes.iter().map(|write| traffic.commits[0].follows(write)).collect();
        assert_eq!(follows, [true, false]);
    }
}
