//! The thread that reads and writes `_schemas` as a Kafka client.
//!
//! Invariant: it ends when its value is dropped, whatever the state of the cluster is.

use super::super::Json;
use super::error::{RegistryError, registry_error};
use super::{
    REQUEST_BYTES_MAX, SCHEMAS_TOPIC, SchemasTopicKey, SchemasTopicRecord,
    SharedSchemaRegistryState,
};
use bytes::Bytes;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{CreateTopicsRequest, MetadataRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_admin::Transport;
use kafkarium_client::DestinationBroker;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_client::producer::{DeliveryError, Producer, ProducerOptions, ProducerRecord};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{LATEST_TIMESTAMP, OffsetQuery, list_offsets_request};
use std::collections::VecDeque;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc as channel};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::mpsc;

/// Our `client.id`.
pub(super) const CLIENT_ID: &str = "kafkarium-schemas";
/// How long one step may wait.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause before the topic is created again.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// The delivery timeout of a record, in milliseconds: shorter than that of the caller.
const DELIVERY_TIMEOUT_MS: u64 = 12_000;

/// Records to be written together.
pub(super) struct SchemaTopicWrite {
    pub(super) entries: Vec<SchemasTopicRecord>,
    /// Gets the offset of the last one, or why they may not be written.
    pub(super) done: channel::Sender<Result<i64, RegistryError>>,
}

/// The thread that writes to `_schemas` and reads it back.
pub(super) struct SchemasTopicThread {
    /// Dropped to end the thread.
    requests: Option<mpsc::UnboundedSender<SchemaTopicWrite>>,
    is_stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl SchemasTopicThread {
    /// Starts the thread. It retries until the topic exists and its leader is ready, and then reads
    /// and writes it.
    pub(super) fn start(
        config: ConnectionConfig,
        replicas: i16,
        shared: Arc<SharedSchemaRegistryState>,
    ) -> io::Result<SchemasTopicThread> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (requests, receiver) = mpsc::unbounded_channel();
        let is_stopped = Arc::new(AtomicBool::new(false));

        let ending = Arc::clone(&is_stopped);
        let thread = std::thread::Builder::new().name("schemas".to_owned()).spawn(move || {
            while !ending.load(Ordering::Acquire) {
                match ensure_topic(&config, replicas).and_then(|()| check_high_watermark(&config)) {
                    Ok(()) => {
                        runtime.block_on(run_topic_client(&config, &shared, receiver));
                        return;
                    }
                    Err(reason) => shared.replayed.lock().error = Some(reason),
                }
                std::thread::park_timeout(RETRY_BACKOFF);
            }
        })?;
        Ok(SchemasTopicThread { requests: Some(requests), is_stopped, thread: Some(thread) })
    }

    pub(super) fn submit(&self, request: SchemaTopicWrite) {
        // If the thread has ended, `done` is dropped.
        let _ = self.requests.as_ref().expect("there until it is dropped").send(request);
    }
}

impl Drop for SchemasTopicThread {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Release);
        drop(self.requests.take());
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            let _ = thread.join();
        }
    }
}

/// Creates the topic if it does not exist.
fn ensure_topic(config: &ConnectionConfig, replicas: i16) -> Result<(), String> {
    let mut transport =
        TcpTransport::from_config(config.clone()).map_err(|error| error.to_string())?;

    let config = |name, value: String| {
        CreatableTopicConfig::default()
            .with_name(StrBytes::from_static_str(name))
            .with_value(Some(value.into()))
    };
    let configs = vec![
        config("cleanup.policy", "compact".to_owned()),
        config("max.message.bytes", REQUEST_BYTES_MAX.to_string()),
    ];
    let topic = CreatableTopic::default()
        .with_name(TopicName(StrBytes::from_static_str(SCHEMAS_TOPIC)))
        .with_num_partitions(1)
        .with_replication_factor(replicas)
        .with_configs(configs);

    let request = CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(5_000);
    let Response::CreateTopics(response) =
        transport.send(DestinationBroker::Any, Request::CreateTopics(request))?
    else {
        return Err("the answer to CreateTopics is of another kind".to_owned());
    };
    match response.topics.first().map(|topic| ErrorCode::from_code(topic.error_code)) {
        Some(ErrorCode::None | ErrorCode::TopicAlreadyExists) => Ok(()),
        error => Err(format!(
            "{SCHEMAS_TOPIC} cannot be made: {}",
            error.unwrap_or(ErrorCode::UnknownServerError)
        )),
    }
}

/// Checks that the leader has every acknowledged record below its high watermark. After a restart
/// that takes a moment, in which a consumer would reach the end too early, and in which the leader
/// lists no latest offset (KIP-207).
fn check_high_watermark(config: &ConnectionConfig) -> Result<(), String> {
    let mut transport =
        TcpTransport::from_config(config.clone()).map_err(|error| error.to_string())?;
    let name = || TopicName(StrBytes::from_static_str(SCHEMAS_TOPIC));

    let request = MetadataRequest::default()
        .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(name()))]));
    let Response::Metadata(metadata) =
        transport.send(DestinationBroker::Any, Request::Metadata(request))?
    else {
        return Err("the response to Metadata has an unexpected type".to_owned());
    };
    let partition = metadata
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .find(|it| it.partition_index == 0);
    let leader = partition
        .map(|it| it.leader_id.0)
        .filter(|leader| *leader >= 0)
        .ok_or("it has no leader")?;

    let request = list_offsets_request([OffsetQuery::new(SCHEMAS_TOPIC, 0, LATEST_TIMESTAMP)]);
    let Response::ListOffsets(offsets) = transport
        .send(DestinationBroker::Broker(BrokerId(leader)), Request::ListOffsets(request))?
    else {
        return Err("the answer to ListOffsets is of another kind".to_owned());
    };
    let partition = offsets.topics.iter().flat_map(|topic| &topic.partitions).next();
    match partition.map(|it| ErrorCode::from_code(it.error_code)) {
        Some(ErrorCode::None) => Ok(()),
        error => {
            Err(format!("its leader reports {}", error.unwrap_or(ErrorCode::UnknownServerError)))
        }
    }
}

pub(super) fn fetch_cluster_id(config: &ConnectionConfig) -> Result<String, String> {
    let mut transport =
        TcpTransport::from_config(config.clone()).map_err(|error| error.to_string())?;
    let nothing = MetadataRequest::default().with_topics(Some(Vec::new()));
    match transport.send(DestinationBroker::Any, Request::Metadata(nothing))? {
        Response::Metadata(response) => {
            Ok(response.cluster_id.map(|id| id.to_string()).unwrap_or_default())
        }
        _ => Err("the response to Metadata has an unexpected type".to_owned()),
    }
}

/// A write request whose records are in flight.
struct PendingRegistryWrite {
    request: SchemaTopicWrite,
    /// The records that are not acknowledged yet.
    unacked: Vec<u64>,
    last_offset: i64,
    failure: Option<RegistryError>,
}

/// Reads and writes until all senders of write requests are dropped.
async fn run_topic_client(
    config: &ConnectionConfig,
    shared: &SharedSchemaRegistryState,
    mut requests: mpsc::UnboundedReceiver<SchemaTopicWrite>,
) {
    let consumer_options =
        ConsumerOptions { start: StartOffset::Earliest, ..ConsumerOptions::default() };
    let mut reader = TcpClientDriver::from_config(
        Consumer::new(&[SCHEMAS_TOPIC.to_owned()], consumer_options),
        config.clone(),
    );

    let producer_options = ProducerOptions {
        delivery_timeout_ms: DELIVERY_TIMEOUT_MS,
        creates_topics: false,
        ..ProducerOptions::default()
    };
    let mut writer = TcpClientDriver::from_config(Producer::new(producer_options), config.clone());

    let mut in_flight: VecDeque<PendingRegistryWrite> = VecDeque::new();
    loop {
        tokio::select! {
            request = requests.recv() => match request {
                Some(request) => in_flight.push_back(start_write(request, &mut writer)),
                None => return,
            },
            () = writer.step(POLL_TIMEOUT), if !in_flight.is_empty() => {
                for delivery in writer.client.take_delivery_reports() {
                    let outcome = delivery.outcome.map_err(write_error);
                    on_delivery(&mut in_flight, delivery.record, outcome);
                }
            }
            () = reader.step(POLL_TIMEOUT) => apply_records(&mut reader, shared),
        }
    }
}

fn start_write(
    request: SchemaTopicWrite,
    writer: &mut TcpClientDriver<Producer>,
) -> PendingRegistryWrite {
    let now_ms = writer.now_ms();
    let record = |entry: &SchemasTopicRecord| ProducerRecord {
        topic: SCHEMAS_TOPIC.to_owned(),
        partition: Some(0),
        key: Some(Bytes::from(entry.key.serialize())),
        value: entry.value.as_ref().map(|value| Bytes::from(value.to_string())),
        headers: Vec::new(),
        timestamp_ms: wall_ms(),
    };

    let unacked =
        request.entries.iter().map(|entry| writer.client.send(now_ms, record(entry))).collect();
    PendingRegistryWrite { request, unacked, last_offset: -1, failure: None }
}

fn write_error(error: DeliveryError) -> RegistryError {
    match error.code() {
        // The topic is older than its setting, or another program has created it.
        Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => registry_error(
            42209,
            format!(
                "The schema is too large: it exceeds the limit `max.message.bytes` of the topic \
                 {SCHEMAS_TOPIC}"
            ),
        ),
        _ => registry_error(50001, format!("{SCHEMAS_TOPIC} was not written: {error}")),
    }
}

/// Notes the result of a record, and answers its request once all its records have a result.
fn on_delivery(
    in_flight: &mut VecDeque<PendingRegistryWrite>,
    record: u64,
    outcome: Result<i64, RegistryError>,
) {
    let Some(index) = in_flight.iter().position(|writing| writing.unacked.contains(&record)) else {
        return;
    };

    let writing = &mut in_flight[index];
    writing.unacked.retain(|left| *left != record);
    match outcome {
        Ok(offset) => writing.last_offset = writing.last_offset.max(offset),
        Err(reason) => writing.failure = Some(reason),
    }

    if writing.unacked.is_empty()
        && let Some(PendingRegistryWrite { request, last_offset, failure, .. }) =
            in_flight.remove(index)
    {
        // The caller may have stopped waiting.
        let _ = request.done.send(failure.map_or(Ok(last_offset), Err));
    }
}

/// Applies new records to the shared state, and wakes the requests that wait for it.
fn apply_records(reader: &mut TcpClientDriver<Consumer>, shared: &SharedSchemaRegistryState) {
    let records = reader.client.take_records();
    let error = reader.client.take_errors().into_iter().next().map(|error| error.message);
    let error = error.or_else(|| reader.last_connection_failure().map(str::to_owned));

    let mut replayed = shared.replayed.lock();
    for record in records {
        let record = record.record;
        replayed.next_offset = record.offset + 1;
        let Some(key) = record.key.as_deref().and_then(SchemasTopicKey::parse) else { continue };
        let value =
            record.value.as_deref().map(|value| std::str::from_utf8(value).map(Json::parse));
        match value {
            None => Arc::make_mut(&mut replayed.state).apply(key, None),
            Some(Ok(Ok(value))) => Arc::make_mut(&mut replayed.state).apply(key, Some(&value)),
            // No registry wrote this record.
            Some(_) => {}
        }
    }

    replayed.error = error;
    replayed.is_caught_up |= reader.client.is_at_end();
    drop(replayed);
    shared.changed.notify_all();
}
