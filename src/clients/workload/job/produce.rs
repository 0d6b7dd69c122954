//! The job that writes the records of a source to a topic.
//!
//! Invariants: the records in memory are bounded in number and in bytes, however fast the source
//! is. Results are counted for whole batches, so the job allocates nothing for a record.
//!
//! Not here: batches, retries and idempotence (`client::producer`).

use super::open_transaction::OpenTxnProducer;
use super::send_window::SendWindow;
use super::{
    CHECK_INTERVAL_MS, FailedDelivery, JobFailure, JobOutcome, NextRecord, RecordSource, to_millis,
};
use crate::{COMMAND_TIMEOUT, producer_options};
use kafkarium_base::time::Instant;
use kafkarium_client::producer::{
    BatchDeliveryReport, DeliveryError, OutgoingRecord, Producer, ProducerOptions,
};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use kafkarium_command::{Entrance, ProduceRecordsCommandArgs};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most records in flight.
const IN_FLIGHT_MAX: u64 = 20_000;
/// How long records in flight may take after an interrupt or a missing partition, in milliseconds.
const DRAIN_TIMEOUT_MS: u64 = 800;

/// How a [`ProduceJob`] writes.
#[derive(Debug, Clone)]
pub struct ProduceJobOptions {
    topic: String,
    pub producer: ProducerOptions,
    /// The time from one record to the next; `None`: as fast as possible.
    interval: Option<Duration>,
    /// The time for the whole job.
    timeout: Option<Duration>,
    continues_after_failure: bool,
    /// The transactional id of a transaction that is left open.
    open_transaction: Option<String>,
    transaction_timeout: Option<Duration>,
}

impl ProduceJobOptions {
    /// The options for an idempotent producer that ends at its first failure.
    pub fn new(topic: &str) -> ProduceJobOptions {
        let delivery_timeout_ms = to_millis(COMMAND_TIMEOUT);
        ProduceJobOptions {
            topic: topic.to_owned(),
            producer: ProducerOptions { delivery_timeout_ms, ..ProducerOptions::default() },
            interval: None,
            timeout: None,
            continues_after_failure: false,
            open_transaction: None,
            transaction_timeout: None,
        }
    }

    /// The options of a command, with the defaults of its entrance.
    pub fn from_command(
        produce: &ProduceRecordsCommandArgs,
        entrance: Entrance,
    ) -> ProduceJobOptions {
        let is_per_record = entrance.defaults().fails_records_one_by_one;
        let timeout = if is_per_record { None } else { produce.within };
        let delivery_timeout_ms = to_millis(match produce.within {
            Some(within) if is_per_record => within,
            // No record expires before the whole job does.
            Some(within) if within > COMMAND_TIMEOUT => within + COMMAND_TIMEOUT,
            _ => COMMAND_TIMEOUT,
        });

        ProduceJobOptions {
            topic: produce.topic.clone(),
            producer: ProducerOptions { delivery_timeout_ms, ..producer_options(&produce.records) },
            interval: produce.records.rate.map(|rate| rate.interval()),
            timeout,
            continues_after_failure: is_per_record,
            open_transaction: produce.open_transaction.clone(),
            transaction_timeout: produce.transaction_timeout,
        }
    }
}

/// How far a [`ProduceJob`] has got.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProduceProgress {
    /// The records that it has taken from its source.
    pub taken: u64,
    /// Whether those are all.
    pub is_source_finished: bool,
    /// The acknowledged records; with `acks=0`, those that are written to a socket.
    pub written: u64,
    /// The bytes of their keys and values.
    pub written_bytes: u64,
    pub failed: u64,
    /// The failed records that may be in the log all the same.
    pub unconfirmed: u64,
    pub(super) partitions: BTreeMap<i32, WrittenPartition>,
}

impl ProduceProgress {
    /// The records without a result.
    pub fn pending(&self) -> u64 {
        self.taken - self.written - self.failed
    }
}

/// What a job has written to one partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct WrittenPartition {
    pub(super) records: u64,
    /// `None` if the broker has returned no offset.
    pub(super) last_offset: Option<i64>,
}

#[derive(Debug, Clone)]
enum JobProducer {
    Plain(Box<Producer>),
    OpenTransaction(Box<OpenTxnProducer>),
}

/// Writes the records of a source to a topic.
///
/// Its driver repeats three steps until there is an [`outcome`](ProduceJob::outcome): it calls
/// [`send_records`](ProduceJob::send_records), runs the job as a [`Client`], and calls
/// [`collect_reports`](ProduceJob::collect_reports).
#[derive(Debug, Clone)]
pub struct ProduceJob<S> {
    pub source: S,
    /// Whether its host knows that the topic did not exist before. The reply reports that.
    pub is_new_topic: bool,
    /// The last error code with a broker's message, up to the first failure.
    broker_message: Option<(i16, String)>,
    options: ProduceJobOptions,
    producer: JobProducer,
    window: SendWindow,
    progress: ProduceProgress,
    started_at: Instant,
    /// When the rate allows the next record.
    next_record_at: Instant,
    first_failure: Option<FailedDelivery>,
    failed_partitions: BTreeSet<i32>,
    /// Why it takes no more records. This becomes the outcome, unless a record fails.
    ending: Option<JobOutcome>,
    /// When it stops waiting for the records in flight.
    drain_until: Option<Instant>,
    outcome: Option<JobOutcome>,
}

impl<S: RecordSource> ProduceJob<S> {
    /// A job that has written nothing. `now` is the time on its driver's clock.
    pub fn new(options: ProduceJobOptions, source: S, now: Instant) -> ProduceJob<S> {
        let producer = match &options.open_transaction {
            Some(id) => JobProducer::OpenTransaction(Box::new(OpenTxnProducer::new(
                id,
                options.transaction_timeout,
            ))),
            None => JobProducer::Plain(Box::new(Producer::new(options.producer.clone()))),
        };
        let window = if options.producer.waits_for_socket() {
            SendWindow::without_acknowledgements()
        } else {
            SendWindow::default()
        };

        ProduceJob {
            source,
            options,
            producer,
            window,
            progress: ProduceProgress::default(),
            started_at: now,
            next_record_at: now,
            is_new_topic: false,
            broker_message: None,
            first_failure: None,
            failed_partitions: BTreeSet::new(),
            ending: None,
            drain_until: None,
            outcome: None,
        }
    }

    pub fn topic(&self) -> &str {
        &self.options.topic
    }

    pub fn progress(&self) -> &ProduceProgress {
        &self.progress
    }

    /// How it has ended; `None` while it runs.
    pub fn outcome(&self) -> Option<&JobOutcome> {
        self.outcome.as_ref()
    }

    /// Whether brokers respond to its records. If not, the driver has to flush its connections.
    pub fn expects_acknowledgements(&self) -> bool {
        self.options.producer.acks != 0
    }

    /// The last error of a broker for the records that wait.
    pub fn last_error(&self) -> Option<ErrorCode> {
        let JobProducer::Plain(producer) = &self.producer else { return None };
        producer.last_error()
    }

    /// How long the oldest record has waited for its result.
    pub fn longest_wait(&self, now: Instant) -> Duration {
        let sent_at = self.window.oldest_sent_at_ms().map_or(now, Instant::from_millis);
        now.duration_since(sent_at)
    }

    /// Takes as many records from the source as its limits and its rate allow. `wall_ms` is the
    /// time in milliseconds since 1970.
    pub fn send_records(&mut self, now: Instant, wall_ms: i64) {
        self.advance_window(now);
        while self.ending.is_none() {
            let next = if self.source.total() == Some(self.progress.taken) {
                Ok(NextRecord::End)
            } else if self.has_capacity() && now >= self.next_record_at {
                self.source.next_record(wall_ms)
            } else {
                return;
            };

            match next {
                Ok(NextRecord::Ready(record)) => self.send(now, record),
                Ok(NextRecord::Pending) => {
                    // A pause of the input does not allow a burst afterwards.
                    self.next_record_at = now;
                    return;
                }
                Ok(NextRecord::End) => self.on_source_finished(now),
                Err(reason) => self.ending = Some(JobFailure::External(reason).into()),
            }
        }
    }

    fn has_capacity(&self) -> bool {
        match self.producer {
            JobProducer::Plain(_) => {
                self.progress.pending() < IN_FLIGHT_MAX && self.window.has_capacity()
            }
            // It has a limit of its own, because it needs all records before it sends one.
            JobProducer::OpenTransaction(_) => true,
        }
    }

    fn advance_window(&mut self, now: Instant) {
        if let JobProducer::Plain(producer) = &self.producer {
            self.window.advance(now.as_millis(), producer.oldest_pending_record());
        }
    }

    fn send(&mut self, now: Instant, record: OutgoingRecord) {
        self.progress.taken += 1;
        if let Some(interval) = self.options.interval {
            self.next_record_at = self.next_record_at + interval;
        }

        let topic = &self.options.topic;
        match &mut self.producer {
            JobProducer::Plain(producer) => {
                let bytes = record.estimated_size();
                let now_ms = now.as_millis();
                let number = producer.send_to(now_ms, topic, record);
                self.window.on_sent(now_ms, number, bytes);
            }
            JobProducer::OpenTransaction(producer) => {
                if let Err(reason) = producer.add(topic, self.progress.taken, record) {
                    self.ending = Some(JobFailure::External(reason).into());
                }
            }
        }
    }

    fn on_source_finished(&mut self, now: Instant) {
        self.progress.is_source_finished = true;
        self.ending = Some(JobOutcome::Complete);
        if let JobProducer::OpenTransaction(producer) = &mut self.producer {
            producer.begin(now.as_millis() + self.options.producer.delivery_timeout_ms);
        }
    }

    /// Takes no more records, and gives those in flight a short time. That is a success only if
    /// they are acknowledged, and the source is finished or endless.
    pub fn interrupt(&mut self, now: Instant) {
        let ending = if self.source.is_endless() {
            JobOutcome::AtLimit
        } else {
            JobFailure::Interrupted.into()
        };
        self.ending.get_or_insert(ending);
        self.drain_until.get_or_insert(now.plus_millis(DRAIN_TIMEOUT_MS));
    }

    /// What a broker has added to the error of the first record that failed.
    pub fn broker_message(&self) -> Option<&str> {
        let (code, message) = self.broker_message.as_ref()?;
        (self.first_failure.as_ref()?.error.code()?.code() == *code).then_some(message)
    }

    /// Ends it at once as incomplete, unless it has ended.
    pub fn abort(&mut self, cause: JobFailure) {
        let mut partitions = self.failed_partitions.clone();
        if let JobProducer::Plain(producer) = &self.producer {
            partitions.extend(producer.pending_partitions().map(|pending| pending.partition));
        }

        let outcome = JobOutcome::Incomplete { partitions: Vec::from_iter(partitions), cause };
        self.ending = Some(self.outcome.get_or_insert(outcome).clone());
    }

    /// Counts the results of records since the last call, returns them, and ends the job if it is
    /// done.
    pub fn collect_reports(&mut self, now: Instant) -> Vec<BatchDeliveryReport> {
        let was_full = !self.has_capacity();
        let reports = match &mut self.producer {
            JobProducer::Plain(producer) => producer.take_batch_reports(),
            JobProducer::OpenTransaction(producer) => producer.take_reports(now.as_millis()),
        };
        reports.iter().for_each(|report| self.count(report));
        self.advance_window(now);

        if let Some(failure) = self.first_failure.clone().map(JobFailure::Delivery) {
            let has_timeout = reports
                .iter()
                .any(|report| matches!(report.outcome, Err(DeliveryError::TimedOut(_))));
            if !self.options.continues_after_failure {
                self.end_after_failure(now, failure);
            } else if has_timeout && was_full && self.options.interval.is_none() {
                // Each further window of the input would take another timeout. A steady load
                // outlasts an outage.
                self.ending.get_or_insert(failure.into());
            }
        }

        if self.outcome.is_none() {
            self.end_if_done(now);
        }
        reports
    }

    /// Ends it at its first failure. A missing partition is found before any record is sent, so the
    /// valid records that were taken with it get a short time.
    fn end_after_failure(&mut self, now: Instant, failure: JobFailure) {
        let error = self.first_failure.as_ref().map(|failed| &failed.error);
        if matches!(error, Some(DeliveryError::NoSuchPartition(..))) && self.progress.pending() > 0
        {
            self.ending = Some(failure.into());
            self.drain_until.get_or_insert(now.plus_millis(DRAIN_TIMEOUT_MS));
        } else {
            self.abort(failure);
        }
    }

    /// Adds the result of a batch to the progress, and remembers the first failure.
    fn count(&mut self, report: &BatchDeliveryReport) {
        let records = report.records.len() as u64;
        let partition = report.partition.as_ref().map(|partition| partition.partition);
        match &report.outcome {
            Ok(base_offset) => {
                self.progress.written += records;
                self.progress.written_bytes += report.payload_bytes as u64;

                let Some(partition) = partition else { return };
                let written = self.progress.partitions.entry(partition).or_default();
                written.records += records;
                if *base_offset >= 0 {
                    let last_offset = base_offset.saturating_add_unsigned(records - 1);
                    written.last_offset = written.last_offset.max(Some(last_offset));
                }
            }
            Err(error) => {
                self.progress.failed += records;
                if report.may_be_written {
                    self.progress.unconfirmed += records;
                }
                if !matches!(error, DeliveryError::NoSuchPartition(..)) {
                    self.failed_partitions.extend(partition);
                }
                self.first_failure.get_or_insert_with(|| FailedDelivery {
                    record: report.records[0],
                    partition,
                    payload_bytes: report.payload_bytes,
                    error: error.clone(),
                });
            }
        }
    }

    fn is_waiting_for_results(&self) -> bool {
        match &self.producer {
            JobProducer::Plain(producer) => producer.pending_count() > 0,
            JobProducer::OpenTransaction(producer) => producer.is_waiting(),
        }
    }

    /// Sets the outcome once the job takes no more records and has stopped waiting for results, or
    /// at its timeout.
    fn end_if_done(&mut self, now: Instant) {
        let is_drained =
            !self.is_waiting_for_results() || self.drain_until.is_some_and(|until| now >= until);
        if is_drained && let Some(ending) = self.ending.clone() {
            match (ending, self.first_failure.clone()) {
                (JobOutcome::Incomplete { cause, .. }, _) => self.abort(cause),
                _ if self.progress.pending() > 0 => self.abort(JobFailure::Interrupted),
                (_, Some(failure)) => self.abort(JobFailure::Delivery(failure)),
                (success, None) => self.outcome = Some(success),
            }
        } else if let Some(timeout) = self.options.timeout
            && now >= self.started_at + timeout
        {
            self.abort(JobFailure::TimedOut(timeout));
        }
    }

    fn client(&mut self) -> &mut dyn Client {
        match &mut self.producer {
            JobProducer::Plain(producer) => &mut **producer,
            JobProducer::OpenTransaction(open) => &mut open.producer,
        }
    }
}

impl<S: RecordSource> Client for ProduceJob<S> {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = self.client().poll(now_ms);

        let is_done = self.ending.is_some() && !self.is_waiting_for_results();
        output.wake_at(now_ms + if is_done { 1 } else { CHECK_INTERVAL_MS });
        let deadline = self.options.timeout.map(|timeout| self.started_at + timeout);
        for at in deadline.into_iter().chain([self.next_record_at]) {
            if at > Instant::from_millis(now_ms) {
                output.wake_at(at.as_millis().max(now_ms + 1));
            }
        }
        output
    }

    fn on_disconnect(&mut self, broker: BrokerId) {
        self.client().on_disconnect(broker);
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if let ClientRequestResult::Response(response) = &result
            && let Response::Produce(response) = &**response
            && self.first_failure.is_none()
        {
            for part in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
                let of_record = part
                    .record_errors
                    .iter()
                    .find_map(|error| error.batch_index_error_message.as_ref());
                if let Some(message) = of_record.or(part.error_message.as_ref()) {
                    self.broker_message = Some((part.error_code, message.to_string()));
                }
            }
        }

        self.client().on_result(now_ms, call, result);
    }
}
