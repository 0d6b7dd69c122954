//! A producer that writes in a transaction and never ends it.
//!
//! Invariant: the transaction stays open until its coordinator or a client aborts it.

use super::COMMAND_TIMEOUT;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::{DeliveryError, ProducerRecord};
use kafkarium_client::transaction::{TransactionalProducer, TxnProducerOptions};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::records::BatchBuilder;
use std::collections::BTreeMap;
use std::time::Duration;

/// Of each partition: how many records were written, and the last one's offset.
type WrittenPerPartition = BTreeMap<TopicPartition, (u64, i64)>;

/// By default the coordinator aborts the transaction after this time, in milliseconds
/// (`transaction.timeout.ms` of Kafka's producer).
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;
/// How long a request may take, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 1_500;
/// Wait before a repetition, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 100;
const BATCH_RECORDS_MAX: usize = 500;

/// A producer that writes records in a transaction and leaves it open.
#[derive(Debug, Clone)]
pub(super) struct OpenTxnProducer {
    pub(super) producer: TransactionalProducer,
    /// How many records go to each partition.
    counts: BTreeMap<TopicPartition, u64>,
    deadline_ms: u64,
    is_timed_out: bool,
}

impl OpenTxnProducer {
    /// A producer of a transactional id that has begun nothing.
    pub(crate) fn new(transactional_id: &str, timeout: Option<Duration>) -> OpenTxnProducer {
        let to_ms = |timeout: Duration| i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);
        let options = TxnProducerOptions {
            transactional_id: transactional_id.to_owned(),
            transaction_timeout_ms: timeout.map_or(TRANSACTION_TIMEOUT_MS, to_ms),
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            retry_backoff_ms: RETRY_BACKOFF_MS,
        };
        let producer = TransactionalProducer::new(options);
        OpenTxnProducer {
            producer,
            counts: BTreeMap::new(),
            deadline_ms: u64::MAX,
            is_timed_out: false,
        }
    }

    /// Begins its transaction. Records without a partition go to partition 0.
    pub(crate) fn begin(&mut self, now_ms: u64, records: impl Iterator<Item = ProducerRecord>) {
        let mut parts: BTreeMap<TopicPartition, Vec<ProducerRecord>> = BTreeMap::new();
        for record in records {
            parts
                .entry(TopicPartition::new(&record.topic, record.partition.unwrap_or(0)))
                .or_default()
                .push(record);
        }
        self.counts = parts
            .iter()
            .map(|(partition, records)| (partition.clone(), records.len() as u64))
            .collect();
        let batches = |records: Vec<ProducerRecord>| {
            records.chunks(BATCH_RECORDS_MAX).map(build_batch).collect()
        };
        self.producer.begin_with_batches(
            parts.into_iter().map(|(partition, records)| (partition, batches(records))).collect(),
        );
        self.deadline_ms =
            now_ms.saturating_add(u64::try_from(COMMAND_TIMEOUT.as_millis()).unwrap_or(u64::MAX));
    }

    /// Checks its timeout.
    pub(crate) fn check_timeout(&mut self, now_ms: u64) {
        self.is_timed_out = now_ms >= self.deadline_ms;
    }

    /// How many records each partition has of it, and the last one's offset, once all are written.
    ///
    /// # Errors
    /// Why they will not be.
    pub(crate) fn written_counts(&mut self) -> Result<Option<WrittenPerPartition>, DeliveryError> {
        if let Some(offsets) = self.producer.written_base_offsets() {
            let entry = |(partition, bases): (TopicPartition, Vec<i64>)| {
                let count = self.counts.get(&partition).copied().unwrap_or(0);
                let in_last = (count.max(1) - 1) % BATCH_RECORDS_MAX as u64;
                let last =
                    bases.last().map_or(-1, |base| base + i64::try_from(in_last).unwrap_or(0));
                (partition, (count, last))
            };
            return Ok(Some(offsets.into_iter().map(entry).collect()));
        }
        if self.producer.take_outcome().is_some() {
            return Err(self
                .producer
                .last_abort_reason()
                .map_or(DeliveryError::TimedOut(None), DeliveryError::Rejected));
        }
        if self.is_timed_out { Err(DeliveryError::TimedOut(None)) } else { Ok(None) }
    }
}

fn build_batch(records: &[ProducerRecord]) -> Batch {
    let mut builder = BatchBuilder::new().with_producer(0, 0, 0).mark_transactional();
    for record in records {
        builder.push(
            record.timestamp_ms,
            record.key.as_deref(),
            record.value.as_deref(),
            &record.headers,
        );
    }
    builder.build().expect("an uncompressed batch")
}
