//! Runs the jobs that write and read records over TCP, and adds schemas to their sources and sinks.
//!
//! Not here: when a job ends, and its reply (`workload`).

use super::filtering::to_filtered_record;
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_client::producer::BatchDeliveryReport;
use kafkarium_command::record_filter::RecordFilter;
use kafkarium_command::{DisplayRecord, Entrance, ProduceRecordsCommandArgs, Reply};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_schemas::{KeyOrValue, PlainTextGuard, TextRefusal, TopicSchemas};
use kafkarium_workload::any_consumer::new_member_id;
use kafkarium_workload::job::{
    CollectorLimit, ConsumeJob, ConsumeJobOptions, GeneratedRecords, JobFailure, JobOutcome,
    NextRecord, ProduceJob, ProduceJobOptions, RecordCollector, RecordSink, RecordSource,
    RecordTemplate,
};
use kafkarium_workload::{copy_record_bytes, to_display_record};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// The name of our clients for brokers.
pub(super) const CLIENT_ID: &str = "kafkarium";
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(100);

/// A job that writes, with its connections.
pub type ProduceDriver<S> = TcpClientDriver<ProduceJob<S>>;
/// A job that reads, with its connections.
pub type ConsumeDriver<K> = TcpClientDriver<ConsumeJob<K>>;

/// Advances a job that writes: sends its records, and waits for the cluster or for `wake`. Returns
/// the new results of records.
pub async fn step_produce<S: RecordSource>(
    driver: &mut ProduceDriver<S>,
    wake: impl Future<Output = ()>,
) -> Vec<BatchDeliveryReport> {
    let now = Instant::from_millis(driver.now_ms());
    driver.client.send_records(now, wall_ms());
    tokio::select! {
        biased;
        () = wake => {}
        () = driver.step(POLL_TIMEOUT) => {}
    }

    let now = Instant::from_millis(driver.now_ms());
    let reports = driver.client.collect_reports(now);
    if let Some(error) = driver.other_cluster_error().map(ToString::to_string) {
        driver.client.abort(JobFailure::External(error));
    }
    if driver.client.outcome().is_some() && !driver.client.expects_acknowledgements() {
        driver.flush_and_close().await;
    }
    reports
}

/// Creates a job that reads. It begins at a broker with current metadata.
pub async fn connect_consume<K: RecordSink>(
    config: ConnectionConfig,
    options: ConsumeJobOptions,
    sink: K,
) -> ConsumeDriver<K> {
    let config = config.with_current_broker_first(&options.topic).await;
    TcpClientDriver::from_config(
        ConsumeJob::new(options, sink, new_member_id, Instant::ZERO),
        config,
    )
}

/// Waits for the cluster, and returns the time for [`ConsumeJob::deliver_records`]. The future is
/// cancel-safe.
pub async fn step_consume<K: RecordSink>(driver: &mut ConsumeDriver<K>) -> Instant {
    let now = Instant::from_millis(driver.now_ms());
    driver.step(driver.client.next_poll_at().duration_since(now)).await;

    let now = Instant::from_millis(driver.now_ms());
    if let Some(error) = driver.other_cluster_error().map(ToString::to_string) {
        driver.client.abort(now, JobFailure::External(error));
    }
    now
}

/// Generated records, which the schema files of their topic encode.
struct EncodedRecords {
    records: GeneratedRecords,
    topic: String,
    schemas: Option<Arc<TopicSchemas>>,
}

impl RecordSource for EncodedRecords {
    fn next_record(&mut self, wall_ms: i64) -> Result<NextRecord, String> {
        let mut next = self.records.next_record(wall_ms)?;
        if let (NextRecord::Ready(record), Some(schemas)) = (&mut next, &self.schemas) {
            schemas.encode_in_place(&self.topic, KeyOrValue::Key, &mut record.key)?;
            schemas.encode_in_place(&self.topic, KeyOrValue::Value, &mut record.value)?;
        }
        Ok(next)
    }

    fn total(&self) -> Option<u64> {
        self.records.total()
    }
}

/// Fails if the records of a command are text for a topic with a registered schema.
async fn check_generated_text(
    produce: &ProduceRecordsCommandArgs,
    schemas: Option<&Arc<TopicSchemas>>,
) -> Result<(), String> {
    let Some(schemas) = schemas else { return Ok(()) };
    let guard = PlainTextGuard::new(Arc::clone(schemas));
    let topic = produce.topic.clone();
    // The others differ only in their numbers.
    let first = RecordTemplate::new(produce, Entrance::Language).generate(0, 0);

    // A request to the registry would block other tasks here.
    let checked = tokio::task::spawn_blocking(move || {
        guard.check(&topic, KeyOrValue::Value, first.value.as_deref(), &first.headers)?;
        guard.check(&topic, KeyOrValue::Key, first.key.as_deref(), &first.headers)
    });
    checked.await.map_err(|error| error.to_string())?.map_err(|refusal| {
        format!(
            "{}. Those options are for a shell; here, --escapes writes it as it is",
            explain_refused_text(&refusal)
        )
    })
}

/// The error of `produce` for text that it refuses, with the options that help.
pub fn explain_refused_text(refusal: &TextRefusal) -> String {
    let unchecked = "`--schema-registry none` writes it as it is";
    match refusal {
        TextRefusal::HasSchema { part, subject, .. } => {
            let option = if *part == KeyOrValue::Key { "--key-schema" } else { "--schema" };
            format!("{refusal}: `{option} {subject}` encodes it, and {unchecked}")
        }
        TextRefusal::Unknown { .. } => format!("{refusal}: {unchecked}"),
    }
}

/// Writes the records of a command. The schema files of `schemas` encode them, and its registry
/// refuses text for a topic with a subject.
pub(super) async fn produce_generated(
    config: ConnectionConfig,
    produce: ProduceRecordsCommandArgs,
    schemas: Option<Arc<TopicSchemas>>,
    is_new_topic: bool,
) -> Reply {
    if let Err(reason) = check_generated_text(&produce, schemas.as_ref()).await {
        return Reply::failed(reason);
    }

    let options = ProduceJobOptions::from_command(&produce, Entrance::Language);
    let records = GeneratedRecords::new(&produce, Entrance::Language);
    let source = EncodedRecords { records, topic: produce.topic, schemas };

    let mut driver =
        TcpClientDriver::from_config(ProduceJob::new(options, source, Instant::ZERO), config);
    driver.client.is_new_topic = is_new_topic;
    while driver.client.outcome().is_none() {
        step_produce(&mut driver, std::future::pending()).await;
    }
    driver.client.to_reply(driver.last_error())
}

/// A sink that decodes records with their schemas, and keeps them.
pub(super) struct DecodingCollector {
    collector: RecordCollector,
    schemas: Option<Arc<TopicSchemas>>,
}

impl RecordSink for DecodingCollector {
    fn write(&mut self, record: &ConsumerRecord) -> ControlFlow<JobOutcome> {
        self.collector.push(record, to_decoded_record(record, self.schemas.as_deref()));
        ControlFlow::Continue(())
    }

    fn decode(
        &self,
        read: &ConsumerRecord,
        filter: &RecordFilter,
    ) -> Result<DisplayRecord, String> {
        to_filtered_record(read, filter, self.schemas.as_deref()).map_err(|error| error.to_string())
    }

    fn require_schemas(&self, read: &ConsumerRecord) -> Result<(), String> {
        let Some(schemas) = &self.schemas else { return Ok(()) };
        schemas.require_schemas(read, &KeyOrValue::BOTH).map_err(|error| error.to_string())
    }

    fn is_full(&self) -> bool {
        self.collector.is_full()
    }

    fn discard(&mut self, is_discarded: &dyn Fn(i32) -> bool) -> u64 {
        self.collector.discard(is_discarded)
    }
}

/// A read that has ended.
pub(super) struct CollectedRecords {
    pub(super) records: Vec<DisplayRecord>,
    pub(super) driver: ConsumeDriver<DecodingCollector>,
}

/// Runs a job that reads into memory to its end. `None` if the runtime shuts down.
pub(super) async fn collect_records(
    config: ConnectionConfig,
    options: ConsumeJobOptions,
    limit: CollectorLimit,
    schemas: Option<Arc<TopicSchemas>>,
) -> Option<CollectedRecords> {
    let has_schemas = schemas.is_some();
    let sink = DecodingCollector { collector: RecordCollector::new(limit), schemas };
    let mut driver = connect_consume(config, options, sink).await;

    while !driver.client.is_done() {
        let now = step_consume(&mut driver).await;
        let deliver = move || {
            driver.client.deliver_records(now);
            driver
        };
        // Decoding may send a request to a registry, which would block other tasks here.
        driver =
            if has_schemas { tokio::task::spawn_blocking(deliver).await.ok()? } else { deliver() };
    }

    let records = std::mem::take(&mut driver.client.sink.collector.records);
    Some(CollectedRecords { records, driver })
}

/// A record as the console shows it, with key and value decoded by their schemas. Decoding may send
/// a request to a registry.
pub(super) fn to_decoded_record(
    read: &ConsumerRecord,
    schemas: Option<&TopicSchemas>,
) -> DisplayRecord {
    let mut decoded = read.clone();
    if !schemas.is_some_and(|schemas| schemas.decode_in_place(&mut decoded)) {
        return to_display_record(read);
    }
    DisplayRecord {
        original: Some(Box::new(copy_record_bytes(read))),
        ..to_display_record(&decoded)
    }
}
