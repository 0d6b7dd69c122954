//! A producer that writes a few records of one key at a time, without waiting for acknowledgements.

use super::SimClientId;
use bytes::Bytes;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::{
    CountsAsSent, DeliveryError, DeliveryReport, Producer, ProducerOptions, ProducerRecord,
};
use kafkarium_command::Acks;
use kafkarium_observer::rules::InvariantViolation;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_workload::ledger::{Ledger, LedgerTag, TAG_HEADER, WorkloadId};
use std::collections::BTreeMap;

/// A client repeats an unanswered request after this time, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 1_500;
/// The most records in flight: further ones are skipped.
const IN_FLIGHT_MAX: usize = 400;
const KEYS: u64 = 24;
/// The most records written at once.
const BURST_MAX: u64 = 5;

/// What to write, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimProducerConfig {
    pub topic: String,
    pub partitions: i32,
    /// Whose acknowledgement it waits for; only `acks=all` guarantees anything.
    pub acks: Acks,
    /// Time between two writes, in milliseconds.
    pub interval_ms: u64,
    /// After this long a record is given up, in milliseconds.
    pub delivery_timeout_ms: u64,
    /// Wait before a retry, in milliseconds.
    pub retry_backoff_ms: u64,
    /// When it starts to write.
    pub from: Instant,
    /// After this time, in milliseconds, a producer with another id replaces it, as after a clean
    /// restart of a process.
    pub renewed_every_ms: Option<u64>,
    /// Whether the ledger tracks the records: not if they are deleted later.
    pub is_tracked: bool,
    /// Some are tombstones.
    pub is_compacted: bool,
    /// No new records from then on: it only finishes those in flight.
    pub until: Instant,
}

impl SimProducerConfig {
    /// A load without an end, with Kafka's default delivery timeout.
    pub fn new(topic: &str, partitions: i32, interval_ms: u64) -> SimProducerConfig {
        SimProducerConfig {
            topic: topic.to_owned(),
            partitions,
            acks: Acks::All,
            interval_ms,
            delivery_timeout_ms: 120_000,
            retry_backoff_ms: ProducerOptions::default().retry_backoff_ms,
            from: Instant::ZERO,
            renewed_every_ms: None,
            is_tracked: true,
            is_compacted: false,
            until: Instant(u64::MAX / 2),
        }
    }
}

/// An acknowledged batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SimAckedBatch {
    /// Which partition of the client's topic.
    pub partition: i32,
    /// Its first offset.
    pub base_offset: i64,
    /// How many records it has.
    pub count: i32,
    /// The checksum, which identifies the batch.
    pub crc: u32,
}

/// A simulated producer that writes keyed records at a steady rate.
#[derive(Debug, Clone)]
pub struct SimProducer {
    pub(super) client: Producer,
    pub(super) load: SimProducerConfig,
    id: WorkloadId,
    /// The ledger does not know its load yet.
    is_new: bool,
    rng: Prng,
    next_at: Instant,
    renews_at: Option<Instant>,
    number: u64,
    /// Our record number for each of the client's.
    in_flight: BTreeMap<u64, u64>,
    /// All batches acknowledged with `acks=all`.
    pub acked: Vec<SimAckedBatch>,
    /// The offset and the checksum of each batch that was acknowledged with `acks=1`.
    pub(crate) acked_by_leader: Vec<(i64, u32)>,
    pub(super) violation: Option<InvariantViolation>,
}

impl SimProducer {
    /// A client that has written nothing; its load is added to the ledger.
    pub fn new(
        client: SimClientId,
        load: SimProducerConfig,
        rng: Prng,
        ledger: &mut Ledger,
    ) -> SimProducer {
        let mut producer = SimProducer {
            client: Producer::new(producer_options(&load)),
            id: WorkloadId(u64::from(client.0)),
            is_new: true,
            rng,
            next_at: load.from,
            renews_at: None,
            number: 0,
            in_flight: BTreeMap::new(),
            acked: Vec::new(),
            acked_by_leader: Vec::new(),
            violation: None,
            load,
        };

        producer.schedule_restart(producer.load.from);
        producer.register_in_ledger(ledger);
        producer
    }

    fn register_in_ledger(&mut self, ledger: &mut Ledger) {
        if std::mem::take(&mut self.is_new) && self.load.acks == Acks::All && self.load.is_tracked {
            ledger.start_workload(self.id, self.load.acks);
        }
    }

    fn schedule_restart(&mut self, now: Instant) {
        self.renews_at = self.load.renewed_every_ms.map(|after_ms| now.plus_millis(after_ms));
    }

    /// What it writes.
    pub fn config(&self) -> &SimProducerConfig {
        &self.load
    }

    /// Whether it still writes new records.
    pub(crate) fn is_producing(&self, now: Instant) -> bool {
        now < self.load.until
    }

    /// Records without a result yet.
    pub fn pending_count(&self) -> usize {
        self.client.pending_count()
    }

    pub(super) fn is_done(&self, now: Instant) -> bool {
        !self.is_producing(now) && self.pending_count() == 0
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        (self.next_at < self.load.until).then_some(self.next_at)
    }

    /// Writes the records that are due, after a restart if that is due too. `has_in_flight`: one of
    /// its requests waits for a response.
    pub(super) fn feed_client(&mut self, now: Instant, wall: WallTime, has_in_flight: bool) {
        if !self.is_producing(now) || now < self.next_at {
            return;
        }
        self.next_at = now.plus_millis(self.load.interval_ms);

        if self.renews_at.is_some_and(|at| at <= now) {
            if self.pending_count() > 0 || has_in_flight {
                // It first finishes what is in flight: the next producer would mistake a late
                // response for one to its own request.
                return;
            }
            self.restart(now);
        }

        if self.in_flight.len() < IN_FLIGHT_MAX {
            self.send_burst(now, wall);
        }
    }

    /// Replaces the producer with a new one, which the ledger tracks as another load.
    fn restart(&mut self, now: Instant) {
        self.client = Producer::new(producer_options(&self.load));
        // Records that the previous producer gave up can still arrive: two producers have no
        // order. The lower half of the id stays that of the client.
        self.id = WorkloadId(self.id.0 + (1 << 32));
        self.is_new = true;
        self.in_flight.clear();
        self.schedule_restart(now);
    }

    /// Sends a few records with one random key.
    fn send_burst(&mut self, now: Instant, wall: WallTime) {
        let key = self.rng.next_below(KEYS);
        let partitions = u64::try_from(self.load.partitions).expect("a few partitions");
        // Keys alone do not reach all partitions of a small topic evenly.
        let partition = if self.rng.chance(1, 3) {
            Some(i32::try_from(self.rng.next_below(partitions)).expect("a few partitions"))
        } else {
            None
        };

        for _ in 0..self.rng.next_between(1, BURST_MAX) {
            self.number += 1;
            let is_tombstone = self.load.is_compacted && self.rng.chance(1, 8);
            let tag = LedgerTag { load: self.id, number: self.number }.to_string();
            let record = ProducerRecord {
                topic: self.load.topic.clone(),
                partition,
                key: Some(Bytes::from(format!("key-{key}"))),
                value: (!is_tombstone).then(|| {
                    Bytes::from(format!("{}/{}", self.id.0 & u64::from(u32::MAX), self.number))
                }),
                headers: vec![(TAG_HEADER.to_owned(), Some(Bytes::from(tag)))],
                timestamp_ms: wall.0,
            };
            let sent = self.client.send(now.as_millis(), record);
            self.in_flight.insert(sent, self.number);
        }
    }

    /// Takes the delivery reports, and keeps the acknowledgements for the ledger and the rules.
    pub(super) fn collect_results(
        &mut self,
        ledger: &mut Ledger,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        self.register_in_ledger(ledger);

        for delivery in self.client.take_delivery_reports() {
            let Some(number) = self.in_flight.remove(&delivery.record) else { continue };
            let Some(partition) = &delivery.partition else { continue };
            match &delivery.outcome {
                Ok(offset) if self.load.acks == Acks::All && *offset >= 0 => {
                    if self.load.is_tracked {
                        ledger.on_acked(LedgerTag { load: self.id, number }, partition, *offset);
                    }
                    self.record_ack(partition, *offset, delivery.crc, trace);
                }
                Ok(offset) => {
                    // The records of a batch have the same checksum, and only the first is kept.
                    if self.load.acks == Acks::Leader
                        && let Some(crc) = delivery.crc
                        && self.acked_by_leader.last().is_none_or(|(_, last)| *last != crc)
                    {
                        self.acked_by_leader.push((*offset, crc));
                    }
                }
                Err(error) => {
                    trace(format_args!("gives up record {number} for {partition}: {error}"));
                    self.on_delivery_error(&delivery, error);
                }
            }
        }
    }

    /// Adds an acknowledged record: those of a batch come one after another.
    fn record_ack(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
        crc: Option<u32>,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        let Some(crc) = crc else { return };
        if let Some(last) = self.acked.last_mut()
            && last.partition == partition.partition
            && last.crc == crc
            && last.base_offset + i64::from(last.count) == offset
        {
            last.count += 1;
            return;
        }

        trace(format_args!("acked {partition} at {offset}"));
        self.acked.push(SimAckedBatch {
            partition: partition.partition,
            base_offset: offset,
            count: 1,
            crc,
        });
    }

    fn on_delivery_error(&mut self, delivery: &DeliveryReport, error: &DeliveryError) {
        let is_a_bug = matches!(
            error,
            DeliveryError::Rejected(
                ErrorCode::OutOfOrderSequenceNumber
                    | ErrorCode::UnknownProducerId
                    | ErrorCode::InvalidProducerEpoch
            )
        );
        if is_a_bug {
            let what = format!(
                "an idempotent producer that repeats faithfully got {error} for its record {}",
                delivery.record
            );
            let violation = InvariantViolation::new(super::CLIENT_ERROR_RULE, what);
            self.violation.get_or_insert(violation);
        }
    }
}

fn producer_options(load: &SimProducerConfig) -> ProducerOptions {
    ProducerOptions {
        acks: match load.acks {
            Acks::All => -1,
            Acks::Leader => 1,
            Acks::None => 0,
        },
        delivery_timeout_ms: load.delivery_timeout_ms,
        request_timeout_ms: REQUEST_TIMEOUT_MS,
        retry_backoff_ms: load.retry_backoff_ms,
        creates_topics: false,
        counts_as_sent: CountsAsSent::Immediately,
        ..ProducerOptions::default()
    }
}
