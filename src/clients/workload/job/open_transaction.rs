//! A producer that writes in a transaction and never ends it.
//!
//! Invariant: the transaction stays open until its coordinator or a client aborts it.

use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::{
    BatchDeliveryReport, DeliveryError, OutgoingRecord, fits_in_request,
};
use kafkarium_client::transaction::{TransactionalProducer, TxnProducerOptions};
use kafkarium_command::limits::{RECORD_OVERHEAD_BYTES, TRANSACTION_BYTES};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records::BatchBuilder;
use std::collections::BTreeMap;
use std::time::Duration;

/// A record after its number.
type NumberedRecord = (u64, OutgoingRecord);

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
    /// The records without a result.
    records: BTreeMap<TopicPartition, Vec<NumberedRecord>>,
    bytes: u64,
    /// `None` until the transaction begins.
    deadline_ms: Option<u64>,
    /// No request can hold one of its batches, so the transaction has not begun.
    is_too_large: bool,
}

impl OpenTxnProducer {
    /// A producer of a transactional id that has begun nothing.
    pub(super) fn new(transactional_id: &str, timeout: Option<Duration>) -> OpenTxnProducer {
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
            records: BTreeMap::new(),
            bytes: 0,
            deadline_ms: None,
            is_too_large: false,
        }
    }

    /// Adds a record to the transaction. Without a partition it goes to partition 0.
    ///
    /// # Errors
    /// If the transaction becomes too large.
    pub(super) fn add(
        &mut self,
        topic: &str,
        number: u64,
        record: OutgoingRecord,
    ) -> Result<(), String> {
        let bytes = record.estimated_size() as u64;
        self.bytes += bytes.max(RECORD_OVERHEAD_BYTES);
        TRANSACTION_BYTES.check(self.bytes)?;

        let partition = TopicPartition::new(topic, record.partition.unwrap_or(0));
        self.records.entry(partition).or_default().push((number, record));
        Ok(())
    }

    /// Begins the transaction, if it has records.
    pub(super) fn begin(&mut self, deadline_ms: u64) {
        if self.records.is_empty() {
            return;
        }
        let batches = Vec::from_iter(self.records.iter().map(|(partition, records)| {
            (partition.clone(), Vec::from_iter(records.chunks(BATCH_RECORDS_MAX).map(build_batch)))
        }));

        self.is_too_large = !batches.iter().flat_map(|(_, batches)| batches).all(fits_in_request);
        if !self.is_too_large {
            self.producer.begin_with_batches(batches.into_iter().collect());
        }
        self.deadline_ms = Some(deadline_ms);
    }

    /// Whether it has sent records that have no result.
    pub(super) fn is_waiting(&self) -> bool {
        self.deadline_ms.is_some() && !self.records.is_empty()
    }

    /// The results of all records, once all are written or the transaction has failed.
    pub(super) fn take_reports(&mut self, now_ms: u64) -> Vec<BatchDeliveryReport> {
        let result = if self.is_too_large {
            Err(DeliveryError::Rejected(ErrorCode::MessageTooLarge))
        } else if let Some(offsets) = self.producer.written_base_offsets() {
            Ok(offsets)
        } else if self.producer.take_outcome().is_some() {
            let reason = self.producer.last_abort_reason();
            Err(reason.map_or(DeliveryError::TimedOut(None), DeliveryError::Rejected))
        } else if self.deadline_ms.is_some_and(|deadline_ms| now_ms >= deadline_ms) {
            Err(DeliveryError::TimedOut(None))
        } else {
            return Vec::new();
        };

        let mut reports = Vec::new();
        for (partition, records) in std::mem::take(&mut self.records) {
            for (index, batch) in records.chunks(BATCH_RECORDS_MAX).enumerate() {
                let outcome = match &result {
                    Ok(offsets) => {
                        let base = offsets.get(&partition).and_then(|bases| bases.get(index));
                        Ok(base.copied().unwrap_or(-1))
                    }
                    Err(error) => Err(error.clone()),
                };
                reports.push(BatchDeliveryReport {
                    records: batch.iter().map(|(number, _)| *number).collect(),
                    payload_bytes: batch.iter().map(|(_, record)| record.payload_bytes()).sum(),
                    partition: Some(partition.clone()),
                    crc: None,
                    may_be_written: outcome.is_err() && !self.is_too_large,
                    outcome,
                });
            }
        }
        reports
    }
}

fn build_batch(records: &[NumberedRecord]) -> Batch {
    let mut builder = BatchBuilder::new().with_producer(0, 0, 0).mark_transactional();
    for (_, record) in records {
        builder.push(
            record.timestamp_ms,
            record.key.as_deref(),
            record.value.as_deref(),
            &record.headers,
        );
    }
    builder.build().expect("an uncompressed batch")
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::limits::RECORD_SIZE;

    #[test]
    fn a_record_that_no_request_can_hold_fails_before_the_transaction_begins() {
        let value = vec![0; usize::try_from(RECORD_SIZE.max).expect("it fits")];
        let record = OutgoingRecord { value: Some(value.into()), ..OutgoingRecord::default() };
        let mut producer = OpenTxnProducer::new("payments", None);
        producer.add("orders", 1, record).expect("a transaction may be as large");
        producer.begin(30_000);

        let [report] = &producer.take_reports(0)[..] else { panic!("one batch") };
        assert_eq!(report.outcome, Err(DeliveryError::Rejected(ErrorCode::MessageTooLarge)));
        assert!(!report.may_be_written && !producer.is_waiting());
    }
}
