//! Writes a list of records, and reads or waits for records that match: `produce` and `consume` of
//! the test kits.
//!
//! Invariants: a read returns every matching record up to the end of every partition, or an error.
//! Only a wait that has its count at its timeout returns less. Records of aborted and open
//! transactions are left out.
//!
//! Not here: the commands `produce` and `consume` (`one_shot`).

use super::WorkloadTasks;
use super::one_shot::{CLIENT_ID, decode_records};
use bytes::Bytes;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_client::metadata::INTERACTIVE_MAX_AGE_MS;
use kafkarium_client::producer::{DeliveryError, Producer, ProducerOptions, ProducerRecord};
use kafkarium_command::DisplayRecord;
use kafkarium_command::record_filter::parse_record_filter;
use kafkarium_command::time::LocalTimeZone;
use kafkarium_command::values::format_duration_arg;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::topic_names;
use kafkarium_schemas::TopicSchemas;
use kafkarium_view::record_access::RecordAccessError::{self, Refused, TimedOut};
use kafkarium_view::record_access::{RecordPosition, RecordQuery, RecordToProduce};
use kafkarium_workload::COMMAND_TIMEOUT;
use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::time::Instant;

/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(50);
/// `fetch.max.wait.ms`: the end of an empty partition is known after this time.
const FETCH_MAX_WAIT_MS: u32 = 20;
/// The most records of one write, and of one result.
const RECORDS_MAX: usize = 100_000;
/// The most bytes of keys, values and headers in one result.
const RESULT_BYTES_MAX: usize = 64 << 20;
/// The longest timeout of a read.
const TIMEOUT_MAX: Duration = Duration::from_secs(3_600);
/// A read has this long to reach the end once, also with a shorter timeout.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(5);

impl WorkloadTasks {
    /// Writes records with `acks=all`, and returns their positions in the same order. Blocks until
    /// all are acknowledged.
    ///
    /// # Errors
    /// Why the first record failed. Others may be written.
    pub fn produce_records(
        &self,
        topic: &str,
        records: Vec<RecordToProduce>,
    ) -> Result<Vec<RecordPosition>, RecordAccessError> {
        topic_names::validate_name(topic).map_err(Refused)?;
        if records.len() > RECORDS_MAX {
            return Err(Refused(format!(
                "{} records are too many: write up to {RECORDS_MAX} at a time",
                records.len()
            )));
        }
        self.run_to_end(produce(self.connection_config(CLIENT_ID), topic.to_owned(), records))
    }

    /// Reads the records that a query selects, ordered by partition and offset. Blocks until it has
    /// them.
    ///
    /// # Errors
    /// If the query is invalid, the result is too large, or the time is over.
    pub fn consume_records(
        &self,
        query: RecordQuery,
    ) -> Result<Vec<DisplayRecord>, RecordAccessError> {
        if query.count > RECORDS_MAX || query.timeout > TIMEOUT_MAX {
            let longest = format_duration_arg(TIMEOUT_MAX);
            return Err(Refused(format!(
                "a read waits for up to {RECORDS_MAX} records, for up to {longest}"
            )));
        }
        let mut records =
            self.run_to_end(consume(self.connection_config(CLIENT_ID), query, self.schemas()))?;
        records.sort_by_key(|record| (record.partition, record.offset));
        Ok(records)
    }

    fn run_to_end<T: Send + 'static>(
        &self,
        task: impl Future<Output = Result<T, RecordAccessError>> + Send + 'static,
    ) -> Result<T, RecordAccessError> {
        let (done, outcome) = mpsc::channel();
        self.runtime.spawn(async move {
            // The caller may be gone.
            let _ = done.send(task.await);
        });
        outcome.recv().unwrap_or_else(|_| Err(Refused("the cluster has stopped".to_owned())))
    }
}

async fn produce(
    config: ConnectionConfig,
    topic: String,
    records: Vec<RecordToProduce>,
) -> Result<Vec<RecordPosition>, RecordAccessError> {
    let delivery_timeout_ms = u64::try_from(COMMAND_TIMEOUT.as_millis()).expect("seconds");
    let options = ProducerOptions { delivery_timeout_ms, ..ProducerOptions::default() };
    let mut driver = TcpClientDriver::from_config(Producer::new(options), config);

    let count = records.len();
    let now_ms = driver.now_ms();
    for RecordToProduce { fields, partition, timestamp_ms } in records {
        let record = ProducerRecord {
            topic: topic.clone(),
            partition,
            key: fields.key.map(Bytes::from),
            value: fields.value.map(Bytes::from),
            headers: fields
                .headers
                .into_iter()
                .map(|(name, value)| (name, value.map(Bytes::from)))
                .collect(),
            timestamp_ms: timestamp_ms.unwrap_or_else(wall_ms),
        };
        driver.client.send(now_ms, record);
    }

    let mut positions = BTreeMap::new();
    while positions.len() < count {
        driver.step(POLL_TIMEOUT).await;
        for report in driver.client.take_delivery_reports() {
            let offset = report.outcome.map_err(|error| {
                let reason = format!("record {} of {count} for {topic}: {error}", report.record);
                if matches!(error, DeliveryError::TimedOut(_)) {
                    TimedOut(reason)
                } else {
                    Refused(reason)
                }
            })?;
            let partition = report.partition.expect("a written record has a partition").partition;
            positions.insert(report.record, RecordPosition { partition, offset });
        }
    }
    Ok(positions.into_values().collect())
}

async fn consume(
    config: ConnectionConfig,
    query: RecordQuery,
    schemas: Option<Arc<TopicSchemas>>,
) -> Result<Vec<DisplayRecord>, RecordAccessError> {
    let RecordQuery { topic, condition, count, timeout } = &query;
    let filter = parse_record_filter(condition, wall_ms(), &LocalTimeZone::UTC)
        .map_err(|reason| Refused(format!("`{condition}`: {reason}")))?;
    let options = ConsumerOptions {
        start: StartOffset::Earliest,
        read_committed: true,
        max_wait_ms: FETCH_MAX_WAIT_MS,
        metadata_max_age_ms: INTERACTIVE_MAX_AGE_MS,
        ..ConsumerOptions::default()
    };
    let config = config.with_current_broker_first(topic).await;
    let mut driver =
        TcpClientDriver::from_config(Consumer::new(std::slice::from_ref(topic), options), config);

    let started_at = Instant::now();
    let mut matching = Vec::new();
    let mut read = 0;
    let mut bytes = 0;
    let mut has_reached_end = false;
    loop {
        driver.step(POLL_TIMEOUT).await;
        if let Some(error) = driver.client.take_errors().into_iter().next() {
            return Err(Refused(error.message));
        }

        let fetched = decode_records(driver.client.take_records(), schemas.as_ref()).await;
        read += fetched.len();
        for record in fetched.into_iter().filter(|record| filter.matches(record)) {
            bytes += text_bytes(&record);
            matching.push(record);
        }
        if matching.len() > RECORDS_MAX || bytes > RESULT_BYTES_MAX {
            let limit = format!("{RECORDS_MAX} records or {} MiB", RESULT_BYTES_MAX >> 20);
            return Err(Refused(format!(
                "more than {limit} of {topic} match: select fewer with a condition"
            )));
        }

        has_reached_end |= driver.client.is_at_end();
        let limit = if has_reached_end { *timeout } else { FIRST_READ_TIMEOUT.max(*timeout) };
        let is_late = started_at.elapsed() >= limit;
        if matching.len() >= *count && (driver.client.is_at_end() || (is_late && *count > 0)) {
            return Ok(matching);
        }
        if is_late {
            return Err(TimedOut(describe_timeout(&query, &driver.client, matching.len(), read)));
        }
    }
}

fn text_bytes(record: &DisplayRecord) -> usize {
    let headers = record.headers.iter().flat_map(|(name, value)| [name, value]);
    record.key.iter().chain(&record.value).chain(headers).map(String::len).sum()
}

/// How far a read has come: how many records match, and how many there are or why that is unknown.
fn describe_timeout(
    query: &RecordQuery,
    consumer: &Consumer,
    matching: usize,
    read: usize,
) -> String {
    let RecordQuery { topic, condition, count, timeout } = query;
    let unread =
        consumer.positions().find(|(_, next, end)| *end < 0 || next.is_none_or(|next| next < *end));
    let state = match unread {
        Some((partition, ..)) => {
            format!("the end of {partition} is not reached; does it have a leader?")
        }
        None if consumer.is_at_end() => format!("{topic} has {read} in all"),
        None => "no broker answers".to_owned(),
    };

    let after = format_duration_arg(*timeout);
    match (count, condition.is_empty()) {
        (0, _) => format!("{topic} is not read after {after}: {state}"),
        (_, true) => format!("{matching} of {count} records are there after {after}: {state}"),
        (_, false) => {
            format!("{matching} of {count} records match `{condition}` after {after}: {state}")
        }
    }
}
