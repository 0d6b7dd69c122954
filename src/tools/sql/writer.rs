//! Writes the rows that a statement inserts into a topic as records, in transactions.
//!
//! Invariants: a transaction commits only complete records. If a statement fails, uncommitted
//! records are not written. The amount of waiting data is bounded.

use bytes::Bytes;
use kafkarium_client::metadata::{TopicPartition, partition_for_key};
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{
    TransactionOutcome, TransactionRecordsAndOffsets, TransactionalProducer,
};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_tasks::transfer::{
    CopyOrResendOutcome, detailed_outcome_after_abort, find_largest_record, new_transfer_producer,
};
use kafkarium_text::{OrderedJsonFields, decode_hex};
use kafkarium_workload::any_consumer::new_member_id;
use rusqlite::types::ValueRef;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Bytes of a transaction for one partition, which gets one batch of it (`max.message.bytes`), and
/// for all of them.
const PARTITION_BYTES: usize = 512 << 10;
const TRANSACTION_BYTES: usize = 8 << 20;
/// Records that wait for the writer.
const WAITING_MAX: usize = 1_000;
/// How often an aborted transaction is retried.
const ATTEMPTS_MAX: u32 = 10;
/// The pause before that.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(250);

/// A header's value as [`decoding`](super::decoding) writes it; other JSON unchanged.
fn parse_header_value(value: &RawValue) -> Option<Bytes> {
    let hex = || match serde_json::from_str::<OrderedJsonFields<'_>>(value.get()).ok()?.0.as_slice()
    {
        [(name, digits)] if name == "hex" => {
            decode_hex(&serde_json::from_str::<String>(digits.get()).ok()?)
        }
        _ => None,
    };

    match value.get() {
        "null" => None,
        text if text.starts_with('"') => serde_json::from_str::<String>(text).ok().map(Bytes::from),
        other => Some(hex().unwrap_or_else(|| Bytes::copy_from_slice(other.as_bytes()))),
    }
}

fn cell_to_bytes(cell: ValueRef<'_>) -> Option<Bytes> {
    match cell {
        ValueRef::Null => None,
        ValueRef::Integer(number) => Some(Bytes::from(number.to_string())),
        ValueRef::Real(number) => Some(Bytes::from(format!("{number:?}"))),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => Some(Bytes::copy_from_slice(bytes)),
    }
}

fn cell_to_integer(name: &str, cell: ValueRef<'_>) -> Result<Option<i64>, String> {
    match cell {
        ValueRef::Null => Ok(None),
        ValueRef::Integer(number) => Ok(Some(number)),
        _ => Err(format!("the column {name} takes a whole number")),
    }
}

/// The record for a row. The cluster assigns its offset, and its topic is the one that it is
/// written to.
///
/// # Errors
/// Which column has an invalid value.
pub(super) fn row_to_record(topic: &str, cells: &[ValueRef<'_>]) -> Result<ProducerRecord, String> {
    let [partition, _, timestamp, key, value, headers, ..] = cells else {
        return Err("a record has seven columns".to_owned());
    };

    let partition = cell_to_integer("partition", *partition)?;
    let headers = match cell_to_bytes(*headers) {
        None => Vec::new(),
        Some(text) => {
            let OrderedJsonFields(fields) = serde_json::from_slice(&text).map_err(|_| {
                "the column headers takes a JSON object: json_object('name', 'value')".to_owned()
            })?;
            fields.into_iter().map(|(name, value)| (name, parse_header_value(value))).collect()
        }
    };

    Ok(ProducerRecord {
        topic: topic.to_owned(),
        partition: partition
            .map(|number| {
                i32::try_from(number).map_err(|_| format!("{topic} has no partition {number}"))
            })
            .transpose()?,
        key: cell_to_bytes(*key),
        value: cell_to_bytes(*value),
        headers,
        timestamp_ms: cell_to_integer("timestamp", *timestamp)?.unwrap_or_else(wall_ms),
    })
}

/// Whether a row has a timestamp of its own.
pub(super) fn has_timestamp(cells: &[ValueRef<'_>]) -> bool {
    matches!(cells, [_, _, ValueRef::Integer(_), ..])
}

/// Sets a record's partition, by its key or in turn.
///
/// # Errors
/// If it names a partition that does not exist.
pub(super) fn assign_partition(
    record: &mut ProducerRecord,
    partitions: i32,
    sequence: u64,
) -> Result<(), String> {
    if let Some(partition) = record.partition
        && !(0..partitions).contains(&partition)
    {
        return Err(format!(
            "{} has {partitions} partitions, and no {partition}: leave the column partition out, \
             and the key decides",
            record.topic
        ));
    }

    let count = u64::try_from(partitions.max(1)).expect("a positive count");
    record.partition = Some(match (record.partition, &record.key) {
        (Some(partition), _) => partition,
        (None, Some(key)) => partition_for_key(key, partitions),
        (None, None) => i32::try_from(sequence % count).expect("below the count"),
    });
    Ok(())
}

/// Records that become one transaction.
#[derive(Debug, Default)]
pub(super) struct InsertTransactionBuffer {
    records: Vec<ProducerRecord>,
    bytes: BTreeMap<TopicPartition, usize>,
}

impl InsertTransactionBuffer {
    /// Adds a record. If it does not fit, the records before it are returned as a transaction.
    pub(crate) fn push(&mut self, record: ProducerRecord) -> Option<Vec<ProducerRecord>> {
        let at = TopicPartition::new(&record.topic, record.partition.unwrap_or(0));
        let size = record.estimated_size();
        let before = self.bytes.get(&at).copied().unwrap_or(0);
        let is_full = before + size > PARTITION_BYTES
            || self.bytes.values().sum::<usize>() + size > TRANSACTION_BYTES;
        let full = if is_full && !self.records.is_empty() { Some(self.take()) } else { None };

        *self.bytes.entry(at).or_default() += size;
        self.records.push(record);
        full
    }

    /// Takes all records.
    pub(crate) fn take(&mut self) -> Vec<ProducerRecord> {
        self.bytes.clear();
        std::mem::take(&mut self.records)
    }
}

/// A message to the writer.
enum InsertWriterMessage {
    Write(ProducerRecord),
    /// There are no more records.
    Finish,
}

/// Writes while a query runs. Dropped without [`finish`](InsertWriter::finish) it commits no more.
#[derive(Debug)]
pub(super) struct InsertWriter {
    commands: mpsc::Sender<InsertWriterMessage>,
    task: JoinHandle<Result<u64, String>>,
}

impl InsertWriter {
    /// A writer to a cluster.
    pub(crate) fn open(runtime: &Handle, config: ConnectionConfig) -> InsertWriter {
        let (commands, waiting) = mpsc::channel(WAITING_MAX);
        InsertWriter { commands, task: runtime.spawn(run_writer(config, waiting)) }
    }

    /// Queues a record; false if it can write no more, as [`finish`](InsertWriter::finish) reports.
    pub(crate) fn enqueue(&self, record: ProducerRecord) -> bool {
        self.commands.blocking_send(InsertWriterMessage::Write(record)).is_ok()
    }

    /// Waits until everything is committed; how many records that were.
    ///
    /// # Errors
    /// Why not all of them are, and how many.
    pub(crate) fn finish(self, runtime: &Handle) -> Result<u64, String> {
        // If it has ended, the result has the reason.
        let _ = self.commands.blocking_send(InsertWriterMessage::Finish);
        self.abandon(runtime)
    }

    /// The same, but it drops the records that fill no transaction yet.
    ///
    /// # Errors
    /// Why not all of the others are committed, and how many.
    pub(crate) fn abandon(self, runtime: &Handle) -> Result<u64, String> {
        drop(self.commands);
        runtime.block_on(self.task).unwrap_or_else(|error| Err(error.to_string()))
    }
}

/// Writes the queued records in transactions, and returns how many are committed. If the channel
/// closes without `Finish`, the buffered records are dropped.
async fn run_writer(
    config: ConnectionConfig,
    mut commands: mpsc::Receiver<InsertWriterMessage>,
) -> Result<u64, String> {
    let mut driver = TcpClientDriver::from_config(
        new_transfer_producer(&format!("kafkarium-sql-{}", new_member_id())),
        config,
    );
    let mut buffer = InsertTransactionBuffer::default();
    let mut written = 0_u64;

    while let Some(command) = commands.recv().await {
        let (records, is_last) = match command {
            InsertWriterMessage::Write(record) => (buffer.push(record).unwrap_or_default(), false),
            InsertWriterMessage::Finish => (buffer.take(), true),
        };

        if !records.is_empty() {
            let count = records.len() as u64;
            write_transaction(&mut driver, records)
                .await
                .map_err(|reason| format!("{reason}; {written} records were written"))?;
            written += count;
        }
        if is_last {
            break;
        }
    }
    Ok(written)
}

/// Writes records in one transaction, with retries.
async fn write_transaction(
    driver: &mut TcpClientDriver<TransactionalProducer>,
    records: Vec<ProducerRecord>,
) -> Result<(), String> {
    let mut attempts = 0;
    loop {
        let started_at = Instant::now();
        driver.client.begin(TransactionRecordsAndOffsets {
            records: records.clone(),
            offsets: None,
            commits: true,
        });
        let outcome = loop {
            driver.step(POLL_TIMEOUT).await;
            if let Some(outcome) = driver.client.take_outcome() {
                break outcome;
            }
            if let Some(error) = driver.other_cluster_error() {
                return Err(error.to_string());
            }
        };

        match outcome {
            TransactionOutcome::Committed(_) => return Ok(()),
            TransactionOutcome::Unknown(error) => {
                return Err(format!(
                    "{error}: the last {} records may or may not be written",
                    records.len()
                ));
            }
            TransactionOutcome::Aborted => {
                match detailed_outcome_after_abort(
                    driver.client.last_abort_reason(),
                    started_at.elapsed(),
                    &find_largest_record(&records),
                ) {
                    CopyOrResendOutcome::Aborted(_) if attempts < ATTEMPTS_MAX => attempts += 1,
                    CopyOrResendOutcome::Aborted(reason) | CopyOrResendOutcome::Failed(reason) => {
                        return Err(reason);
                    }
                    _ => {
                        return Err(
                            "another producer or an operator ended the transaction".to_owned()
                        );
                    }
                }
            }
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(cells: [ValueRef<'_>; 7]) -> Result<ProducerRecord, String> {
        row_to_record("orders", &cells)
    }

    const NULL: ValueRef<'_> = ValueRef::Null;

    #[test]
    fn a_row_is_a_record() {
        let text = |text: &'static str| ValueRef::Text(text.as_bytes());
        let number = ValueRef::Integer;
        let headers = text(r#"{"b":"1","a":null,"b":{"hex":"ff"},"n":7}"#);
        let record =
            row([number(2), number(99), number(5), text("k"), number(12), headers, text("other")]);
        let record = record.expect("a record");
        assert_eq!(
            (record.topic.as_str(), record.partition, record.timestamp_ms),
            ("orders", Some(2), 5)
        );
        assert_eq!(
            (record.key.as_deref(), record.value.as_deref()),
            (Some(&b"k"[..]), Some(&b"12"[..]))
        );
        let headers: Vec<(&str, Option<&[u8]>)> =
            record.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect();
        assert_eq!(
            headers,
            [
                ("b", Some(&b"1"[..])),
                ("a", None),
                ("b", Some(&b"\xff"[..])),
                ("n", Some(&b"7"[..]))
            ]
        );
        let refused = row([NULL, NULL, text("now"), NULL, NULL, NULL, NULL]).expect_err("no time");
        assert_eq!(refused, "the column timestamp takes a whole number");
        assert!(row([NULL, NULL, NULL, NULL, NULL, text("x"), NULL]).is_err());
    }

    #[test]
    fn the_key_or_the_column_selects_the_partition() {
        let placed = |key: Option<&'static str>, partition, sequence| {
            let mut record = ProducerRecord {
                key: key.map(Bytes::from),
                partition,
                ..ProducerRecord::default()
            };
            assign_partition(&mut record, 3, sequence).map(|()| record.partition)
        };
        assert_eq!(placed(None, None, 4), Ok(Some(1)));
        assert_eq!(placed(Some("abc"), None, 4), Ok(Some(partition_for_key(b"abc", 3))));
        assert_eq!(placed(Some("abc"), Some(0), 4), Ok(Some(0)));
        assert!(placed(None, Some(3), 0).is_err());
    }

    #[test]
    fn a_transaction_is_limited_to_one_batch_per_partition() {
        let mut buffer = InsertTransactionBuffer::default();
        let record = |partition| ProducerRecord {
            topic: "t".to_owned(),
            partition: Some(partition),
            value: Some(Bytes::from(vec![b'v'; 300 << 10])),
            ..ProducerRecord::default()
        };
        assert_eq!(buffer.push(record(0)), None);
        assert_eq!(buffer.push(record(1)), None);
        assert_eq!(buffer.push(record(0)).map(|full| full.len()), Some(2));
        assert_eq!(buffer.take().len(), 1);
    }
}
