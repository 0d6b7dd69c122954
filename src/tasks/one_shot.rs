//! Runs a single write or read over TCP.

use kafkarium_base::time::Instant;
use kafkarium_client::consumer::{ConsumerOptions, ConsumerRecord};
use kafkarium_client::producer::{DeliveryError, ProducerRecord};
use kafkarium_command::{Acks, ConsumeOptions, DisplayRecord};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_schemas::{KeyOrValue, TopicSchemas};
use kafkarium_workload::any_consumer::{AnyConsumer, new_member_id};
use kafkarium_workload::one_shot::{
    OneShotConsumer, OneShotError, OneShotProduceSpec, OneShotProducer, ProduceSummary,
    copy_record_bytes, to_display_record, to_start_offset,
};
use std::sync::Arc;
use std::time::Duration;

/// The name of our clients for brokers.
pub(super) const CLIENT_ID: &str = "kafkarium";
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(250);

/// Writes records and waits for each one's end. The schema files of `schemas` encode their `parts`.
/// `on_error` gets the last error of a broker while records wait.
///
/// # Errors
/// Why the first one that failed did.
pub(super) async fn produce_once(
    config: ConnectionConfig,
    job: OneShotProduceSpec,
    schemas: Option<Arc<TopicSchemas>>,
    parts: Vec<KeyOrValue>,
    mut on_error: impl FnMut(&str),
) -> Result<ProduceSummary, OneShotError> {
    let is_acks_none = job.acks == Acks::None;
    let mut driver = TcpClientDriver::from_config(OneShotProducer::new(job), config);
    let encode = |record| encode_record(record, schemas.as_deref(), &parts);

    loop {
        let now_ms = driver.now_ms();
        driver.client.queue_encoded_records(now_ms, wall_ms(), encode)?;
        driver.step(POLL_TIMEOUT).await;
        driver.last_error().inspect(|error| on_error(error));

        driver.client.collect_deliveries().map_err(|error| {
            // A timeout without a broker's error names the last error of a connection.
            let reason = match (&error, driver.last_error()) {
                (DeliveryError::TimedOut(None), Some(cause)) => format!("{error} ({cause})"),
                _ => error.to_string(),
            };
            OneShotError { reason, code: error.code() }
        })?;

        if let Some(written) = driver.client.summary().cloned() {
            if is_acks_none {
                driver.flush_and_close().await;
            }
            return Ok(written);
        }
    }
}

/// Encodes these parts of a record with the schema files of its topic.
fn encode_record(
    mut record: ProducerRecord,
    schemas: Option<&TopicSchemas>,
    parts: &[KeyOrValue],
) -> Result<ProducerRecord, OneShotError> {
    let Some(schemas) = schemas else { return Ok(record) };
    for (part, bytes) in
        [(KeyOrValue::Key, &mut record.key), (KeyOrValue::Value, &mut record.value)]
    {
        if parts.contains(&part) {
            schemas
                .encode_in_place(&record.topic, part, bytes)
                .map_err(OneShotError::without_code)?;
        }
    }
    Ok(record)
}

/// Reads the records that a command selects.
///
/// # Errors
/// A permanent error, or that nothing could be read in time.
pub(super) async fn consume_until_done(
    config: ConnectionConfig,
    consume: ConsumeOptions,
    schemas: Option<Arc<TopicSchemas>>,
) -> Result<Vec<DisplayRecord>, OneShotError> {
    let options = ConsumerOptions {
        start: to_start_offset(consume.from, wall_ms()),
        partitions: consume.partition.clone(),
        read_committed: consume.read_committed,
        rack: consume.rack.clone(),
        ..ConsumerOptions::default()
    };
    let config = config.with_current_broker_first(&consume.topic).await;
    let filter_schemas = if consume.condition.is_some() { schemas.as_ref() } else { None };
    let reader = AnyConsumer::new(&consume, options, new_member_id);
    let mut driver = TcpClientDriver::from_config(
        OneShotConsumer::new(reader, consume, Instant::ZERO, wall_ms()),
        config,
    );

    while !driver.client.is_done() {
        let now = Instant::from_millis(driver.now_ms());
        driver.step(driver.client.next_poll_at().duration_since(now).min(POLL_TIMEOUT)).await;
        let failure = driver.last_error().map(str::to_owned);
        let now = Instant::from_millis(driver.now_ms());
        while let Some(fetched) = driver.client.take_fetched(now) {
            let texts = decode_records(fetched.clone(), filter_schemas).await;
            for (record, text) in fetched.into_iter().zip(texts) {
                driver.client.keep_if_matching(record, |_| text);
            }
        }
        driver.client.update_outcome(now, failure.as_deref());
    }

    let outcome = driver.client.outcome().expect("a reader that is done");
    let records = outcome.map(<[ConsumerRecord]>::to_vec).map_err(OneShotError::clone)?;
    Ok(decode_records(records, schemas.as_ref()).await)
}

/// A record as the console shows it, with key and value decoded by their schemas. Decoding may send
/// a request to a registry.
pub fn to_decoded_record(read: &ConsumerRecord, schemas: Option<&TopicSchemas>) -> DisplayRecord {
    let mut decoded = read.clone();
    if !schemas.is_some_and(|schemas| schemas.decode_in_place(&mut decoded)) {
        return to_display_record(read);
    }
    DisplayRecord {
        original: Some(Box::new(copy_record_bytes(read))),
        ..to_display_record(&decoded)
    }
}

/// Records as the console shows them, with keys and values decoded by their schemas.
pub(super) async fn decode_records(
    records: Vec<ConsumerRecord>,
    schemas: Option<&Arc<TopicSchemas>>,
) -> Vec<DisplayRecord> {
    let Some(schemas) = schemas.cloned() else {
        return records.iter().map(to_display_record).collect();
    };
    let translate = move |record: ConsumerRecord| to_decoded_record(&record, Some(&schemas));
    // Decoding may send a request to a registry, which would block other tasks here.
    let all =
        tokio::task::spawn_blocking(move || records.into_iter().map(translate).collect()).await;
    all.unwrap_or_default()
}
