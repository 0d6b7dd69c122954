//! Writes the input records to the service's topics, or passes them to its input command.
//!
//! Invariant: after the run without faults, at least every second record of a partition has a value
//! with outputs.

use super::{CheckRun, TICK, new_producer};
use crate::options::{CheckError, InputSource};
use crate::process::ShellJob;
use crate::record::{Delivery, InputKind};
use crate::traffic::{Commit, OWN_CLIENT_PREFIX};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{
    TransactionRecordsAndOffsets, TransactionalProducer, TxnProducerOptions,
};
use kafkarium_net::{TcpClientDriver, wall_ms};

/// Neither UTF-8, JSON, Avro nor Protobuf, and no prefix of a schema registry.
const MALFORMED_VALUE: &[u8] = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff{\"";

/// A running input command.
pub(super) struct SendJob {
    index: usize,
    started_ms: u64,
    job: ShellJob,
}

impl CheckRun<'_> {
    /// Adds a record to the ledger. Values are used in turn; `needs_output` takes one that has
    /// outputs.
    fn add_record(
        &mut self,
        source: &TopicPartition,
        kind: InputKind,
        needs_output: bool,
    ) -> usize {
        let topic = &*source.topic;
        let records = &self.ledger.records;
        let count = self.options.input.of_topic(topic).count();

        let template = match &self.ledger.specification {
            None => {
                records
                    .iter()
                    .filter(|it| *it.source.topic == *topic && it.delivery != Delivery::Refused)
                    .count()
                    % count
            }
            Some(known) => {
                let (productive, filtered): (Vec<_>, Vec<_>) =
                    (0..count).partition(|it| known.has_outputs(topic, *it));
                let turn = records.iter().filter(|record| record.source == *source).count();
                let templates = if needs_output || filtered.is_empty() || turn % 2 == 0 {
                    productive
                } else {
                    filtered
                };
                templates[(turn / 2 + source.partition.unsigned_abs() as usize) % templates.len()]
            }
        };

        self.ledger.add(self.scenario, source.clone(), template, kind)
    }

    fn producer_record(&self, index: usize) -> Result<ProducerRecord, CheckError> {
        let record = &self.ledger.records[index];
        let value = match record.kind {
            InputKind::Malformed => MALFORMED_VALUE.to_vec(),
            _ => self
                .options
                .input
                .of_topic(&record.source.topic)
                .value(record.template, &record.key)
                .map_err(CheckError::Input)?,
        };

        Ok(ProducerRecord {
            topic: record.source.topic.to_string(),
            partition: Some(record.source.partition),
            key: Some(record.key.clone().into()),
            value: Some(value.into()),
            headers: self.options.input.headers(&record.key),
            timestamp_ms: wall_ms(),
        })
    }

    /// Sends a record of the ledger, also for a second time.
    pub(crate) fn send(&mut self, index: usize) -> Result<(), CheckError> {
        let record = self.producer_record(index)?;
        if let InputSource::Command(line) = &self.options.source {
            let value = record.value.unwrap_or_default();
            let text = String::from_utf8_lossy(&value).into_owned();
            let command = self.shell_command(
                line,
                &[("{key}", self.ledger.records[index].key.clone()), ("{value}", text)],
            );
            let job = ShellJob::spawn(command, &self.command_errors, value.into())?;
            self.send_jobs.push(SendJob { index, started_ms: self.now_ms(), job });
        } else {
            let now_ms = self.producer.now_ms();
            self.in_flight.insert(self.producer.client.send(now_ms, record), index);
        }
        Ok(())
    }

    /// Writes one record to a partition, and returns its index.
    pub(crate) fn feed_one(
        &mut self,
        source: &TopicPartition,
        kind: InputKind,
        needs_output: bool,
    ) -> Result<usize, CheckError> {
        let index = self.add_record(source, kind, needs_output);
        self.send(index)?;
        Ok(index)
    }

    /// Writes one record to each partition, and returns their indexes.
    pub(crate) fn feed(
        &mut self,
        kind: InputKind,
        needs_output: bool,
    ) -> Result<Vec<usize>, CheckError> {
        self.sources
            .clone()
            .iter()
            .map(|source| self.feed_one(source, kind, needs_output))
            .collect()
    }

    /// Writes one record to each partition in a transaction, and aborts it.
    pub(crate) fn feed_aborted(&mut self) -> Result<(), CheckError> {
        let mut records = Vec::new();
        for source in self.sources.clone() {
            let index = self.add_record(&source, InputKind::Aborted, true);
            records.push(self.producer_record(index)?);
        }

        let id = format!("{OWN_CLIENT_PREFIX}-check");
        let mut producer = TransactionalProducer::new(TxnProducerOptions {
            transactional_id: id.clone(),
            transaction_timeout_ms: 60_000,
            request_timeout_ms: 5_000,
            retry_backoff_ms: 50,
        });
        producer.begin(TransactionRecordsAndOffsets { records, offsets: None, commits: false });

        let mut driver = TcpClientDriver::new(producer, &self.cluster.bootstrap_servers(), &id);
        let has_ended = self.wait(self.stuck_ms(), |run| {
            run.runtime.block_on(driver.step(TICK));
            driver.client.take_outcome().is_some()
        })?;
        if !has_ended {
            return Err(CheckError::Cluster {
                line: "abort".to_owned(),
                reason: "timeout".to_owned(),
            });
        }
        Ok(())
    }

    /// Starts another producer, which learns the present partitions. No record may be in flight.
    pub(crate) fn restart_producer(&mut self) {
        self.producer = new_producer(self.cluster);
    }

    /// Whether a record is on its way to the service.
    pub(crate) fn is_sending(&self) -> bool {
        !self.in_flight.is_empty() || !self.send_jobs.is_empty()
    }

    /// Notes the acknowledgements of records, and the results of input commands.
    pub(super) fn collect_deliveries(&mut self, now_ms: u64) -> Result<(), CheckError> {
        for report in self.producer.client.take_delivery_reports() {
            let index = self.in_flight.remove(&report.record).expect("a record that was sent");
            let record = &mut self.ledger.records[index];
            match report.outcome {
                Ok(offset) => record.delivery = Delivery::Written(offset),
                Err(error) => {
                    record.delivery = Delivery::Refused;
                    return Err(CheckError::Cluster {
                        line: "produce".to_owned(),
                        reason: error.to_string(),
                    });
                }
            }
        }

        if self.send_jobs.is_empty() {
            return Ok(());
        }

        // Only the commands that still run within their timeout stay in the list.
        let timeout_ms = self.stuck_ms();
        let writes_before = self.traffic().writes.len();
        self.send_jobs.retain_mut(|SendJob { index, started_ms, job }| {
            let delivery = &mut self.ledger.records[*index].delivery;
            match job.exit_status() {
                Some(status) if status.success() => {
                    *delivery =
                        Delivery::Accepted(Commit { at_ms: now_ms, offset: 0, writes_before })
                }
                None if now_ms < *started_ms + timeout_ms => return true,
                // A repeated record may have been accepted before.
                _ if *delivery == Delivery::InFlight => *delivery = Delivery::Refused,
                _ => {}
            }
            false
        });
        Ok(())
    }
}
