//! A background producer with a constant rate, which reports each record to the ledger.
//!
//! Invariants: no record is sent while too many are unacknowledged (`in_flight_limit`). Every
//! record has its tag. A load that is stopped waits a moment for acknowledgements, so that its
//! ledger is complete.
//!
//! Not here: the records (`source`), the ledger (`ledger`), and the runtime: `tasks/load.rs` over
//! TCP, or the clients of a simulated cluster.

use crate::ledger::{Ledger, LedgerTag, TAG_HEADER, WorkloadId};
use crate::{ClockSpeed, LoadRecordSource, RecordPacer, in_flight_limit, producer_options};
use bytes::Bytes;
use kafkarium_base::time::Instant;
use kafkarium_client::metadata::INTERACTIVE_MAX_AGE_MS;
use kafkarium_client::producer::{CountsAsSent, Producer, ProducerOptions};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use kafkarium_command::limits::RECORD_OVERHEAD_BYTES;
use kafkarium_command::values::RecordRate;
use kafkarium_command::{Acks, LoadControlAction, ProduceRecordsCommandArgs};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::accounts::{LoadAccount, WaitingRecords, WriteTotals};
use std::collections::BTreeMap;
use std::fmt::Arguments;
use std::time::Duration;

/// A record that no broker acknowledges is given up after this long, in milliseconds.
const DELIVERY_TIMEOUT_MS: u64 = 30_000;
/// A topic that is gone is tried again after this long, in milliseconds.
const MISSING_TOPIC_RETRY_MS: u64 = 10_000;
/// After this long a load begins although its reader has no position yet, in milliseconds.
const READER_TIMEOUT_MS: u64 = 5_000;
/// How often it checks whether its reader has one, in milliseconds.
const CHECK_INTERVAL_MS: u64 = 10;
/// How long a stopped load waits for acknowledgements, in milliseconds.
const DRAIN_TIMEOUT_MS: u64 = 3_000;

/// Whether a background producer runs, and the counts of its records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BackgroundProducerStatus {
    pub is_running: bool,
    pub is_paused: bool,
    /// Records sent.
    pub sent: u64,
    /// Of those, acknowledged.
    pub acked: u64,
    /// Of those, given up, or abandoned at its end.
    pub failed: u64,
    /// Records that were due and not sent, because too many were in flight.
    pub skipped: u64,
}

/// A record without a result.
#[derive(Debug, Clone)]
struct SentRecord {
    /// Its number in the load.
    number: u64,
    topic: String,
    sent_at: Instant,
}

/// A background producer with a constant rate, which reports each record to the ledger.
#[derive(Debug, Clone)]
pub struct LoadProducer {
    /// What `produce stop` calls it.
    pub name: String,
    /// Its `client.id`.
    pub client_id: String,
    producer: Producer,
    source: LoadRecordSource,
    id: WorkloadId,
    rate: RecordRate,
    pacer: RecordPacer,
    /// Records of this much time go in one batch: fewer requests, without a visible delay.
    tick: Duration,
    /// In how many partitions its reader needs a position.
    needed_positions: usize,
    start_deadline: Instant,
    last_polled_at: Instant,
    next_send_at: Instant,
    /// No more records from here on.
    stopped_at: Option<Instant>,
    is_killed: bool,
    last_number: u64,
    /// By the producer's record numbers, which rise with time.
    in_flight: BTreeMap<u64, SentRecord>,
    is_idempotent: bool,
    /// The wall clock at time 0, in milliseconds since 1970 UTC.
    start_wall_ms: i64,
    /// Topics that are gone, and when they are tried again.
    missing_topics: BTreeMap<String, Instant>,
    /// How it is doing.
    pub status: BackgroundProducerStatus,
}

impl LoadProducer {
    /// A new load, which waits until its reader has a position in `needed_positions` partitions.
    /// The ledger already knows the load.
    pub fn new(
        name: &str,
        source: LoadRecordSource,
        needed_positions: usize,
        id: WorkloadId,
        tick: Duration,
        now: Instant,
    ) -> LoadProducer {
        let is_demo = matches!(source, LoadRecordSource::Demo(_));
        let options = ProducerOptions {
            delivery_timeout_ms: DELIVERY_TIMEOUT_MS,
            metadata_max_age_ms: INTERACTIVE_MAX_AGE_MS,
            creates_topics: !is_demo,
            pins_topic_ids: is_demo,
            ..source.command().map(|produce| producer_options(&produce.records)).unwrap_or_default()
        };

        LoadProducer {
            name: name.to_owned(),
            client_id: format!("kafkarium-{name}"),
            is_idempotent: options.is_idempotent && source.acks() == Acks::All,
            start_wall_ms: 0,
            producer: Producer::new(options),
            rate: source.rate(),
            pacer: RecordPacer::new(source.rate().interval()),
            source,
            id,
            tick,
            needed_positions,
            start_deadline: now.plus_millis(READER_TIMEOUT_MS),
            last_polled_at: now,
            next_send_at: now,
            stopped_at: None,
            is_killed: false,
            last_number: 0,
            in_flight: BTreeMap::new(),
            missing_topics: BTreeMap::new(),
            status: BackgroundProducerStatus {
                is_running: true,
                ..BackgroundProducerStatus::default()
            },
        }
    }

    /// Replaces the records that it has not sent yet.
    pub fn set_source(&mut self, source: LoadRecordSource) {
        self.source = source;
    }

    /// Sends no more records, and waits for the others.
    pub fn stop(&mut self, now: Instant) {
        self.stopped_at.get_or_insert(now);
        self.status.is_running = false;
    }

    /// Applies the action of a command. A kill takes effect when it is stopped.
    pub fn control(&mut self, action: LoadControlAction) {
        match action {
            LoadControlAction::Pause => self.status.is_paused = true,
            LoadControlAction::Resume => self.status.is_paused = false,
            LoadControlAction::Kill => self.is_killed = true,
            LoadControlAction::SetRate(rate) => self.set_rate(rate),
        }
    }

    fn set_rate(&mut self, rate: RecordRate) {
        if rate == self.rate {
            return;
        }

        self.rate = rate;
        self.pacer = RecordPacer::new(rate.interval());
        if let LoadRecordSource::Command(produce) = &mut self.source {
            produce.records.rate = Some(rate);
        }
    }

    /// The rate that it tries to keep.
    pub fn rate(&self) -> RecordRate {
        self.rate
    }

    /// Whether it writes to a topic and to no other.
    pub fn writes_only_to(&self, topic: &str) -> bool {
        self.source.topics().iter().all(|own| own == topic)
    }

    /// Whether all records that it has sent are done, or it has waited long enough.
    pub fn is_done(&self, now: Instant) -> bool {
        self.stopped_at.is_some_and(|stopped_at| {
            self.is_killed
                || self.producer.pending_count() == 0
                || now >= stopped_at.plus_millis(DRAIN_TIMEOUT_MS)
        })
    }

    /// When it has to be polled next.
    pub fn next_poll_at(&self) -> Instant {
        self.stopped_at
            .map_or(self.next_send_at, |stopped_at| stopped_at.plus_millis(DRAIN_TIMEOUT_MS))
    }

    /// Sends the records that are due. `positions`: in how many partitions its reader has a
    /// position.
    pub fn send_due_records(
        &mut self,
        now: Instant,
        wall_ms: i64,
        speed: ClockSpeed,
        positions: usize,
    ) {
        self.start_wall_ms = wall_ms.saturating_sub_unsigned(now.as_millis());
        if self.stopped_at.is_some() || now < self.next_send_at {
            return;
        }

        let elapsed = now.duration_since(self.last_polled_at);
        self.last_polled_at = now;
        if self.status.is_paused {
            self.next_send_at = now + self.tick;
            return;
        }

        // The first record waits for the ledger's reader, which has to see every record.
        if self.last_number == 0 && now < self.start_deadline && positions < self.needed_positions {
            self.next_send_at = now.plus_millis(CHECK_INTERVAL_MS);
            return;
        }

        self.missing_topics.retain(|_, retry_at| *retry_at > now);
        let due = self.pacer.take_due_count(elapsed, speed);
        self.next_send_at = now + self.pacer.next_delay(self.tick, speed);
        let due =
            due.min(self.source.record_limit().map_or(u64::MAX, |count| count - self.last_number));
        let last_due = self.last_number + due;

        let limit = in_flight_limit(self.record_bytes());
        while self.last_number < last_due && (self.producer.pending_count() as u64) < limit {
            self.last_number += 1;
            if !self.send_next_record(now, wall_ms) && self.source.command().is_some() {
                // Its only topic is gone, so the other records would be made in vain too.
                break;
            }
        }
        // They are only counted, since a high rate makes millions due at once.
        self.status.skipped += last_due - self.last_number;
        self.last_number = last_due;

        if self.source.record_limit() == Some(self.last_number) {
            self.stop(now);
        }
    }

    /// The command that has started it, with its present rate; `None` for the demo workload.
    pub fn command(&self) -> Option<&ProduceRecordsCommandArgs> {
        self.source.command()
    }

    /// What it writes to.
    pub fn topics(&self) -> Vec<String> {
        self.source.topics()
    }

    /// An estimate of the bytes of one record.
    pub fn record_bytes(&self) -> u64 {
        self.source.command().map_or(RECORD_OVERHEAD_BYTES, ProduceRecordsCommandArgs::record_bytes)
    }

    /// Returns whether it has sent the record.
    fn send_next_record(&mut self, now: Instant, wall_ms: i64) -> bool {
        let Some(mut record) = self.source.generate_record(self.last_number, wall_ms) else {
            return false;
        };
        if self.missing_topics.contains_key(&record.topic) {
            self.status.skipped += 1;
            return false;
        }

        let tag = LedgerTag { load: self.id, number: self.last_number };
        record.headers.push((TAG_HEADER.to_owned(), Some(Bytes::from(tag.to_string()))));
        let topic = record.topic.clone();
        let sent = self.producer.send(now.as_millis(), record);
        // The producer counts what it was given; the tag counts what was due. They differ by what
        // was skipped.
        self.in_flight.insert(sent, SentRecord { number: self.last_number, topic, sent_at: now });
        self.status.sent += 1;
        true
    }

    /// Reports the results of records to the ledger, and failed records to `log`. Once the load is
    /// done, the records without a result count as failed.
    pub fn report_deliveries(
        &mut self,
        now: Instant,
        ledger: &mut Ledger,
        log: &mut dyn FnMut(Arguments),
    ) {
        let mut sent_times = Vec::new();
        for delivery in self.producer.take_delivery_reports() {
            let Some(record) = self.in_flight.remove(&delivery.record) else { continue };
            let SentRecord { number, topic, sent_at } = record;
            sent_times.push(sent_at);
            match (&delivery.partition, &delivery.outcome) {
                (Some(partition), Ok(offset)) => {
                    self.status.acked += 1;
                    ledger.on_acked(LedgerTag { load: self.id, number }, partition, *offset);
                }
                (partition, outcome) => {
                    self.status.failed += 1;
                    if partition.is_none() {
                        self.missing_topics.insert(topic, now.plus_millis(MISSING_TOPIC_RETRY_MS));
                    }
                    if let Err(error) = outcome {
                        log(format_args!("gives up record {number}: {error}"));
                    }
                }
            }
        }

        if self.is_done(now) {
            let abandoned = std::mem::take(&mut self.in_flight);
            self.status.failed += abandoned.len() as u64;
            sent_times.extend(abandoned.values().map(|record| record.sent_at));
        }
        self.update_account(now, &sent_times, ledger);
    }

    /// Brings its account up to date. `sent_times` are those of the records that have just got
    /// their result.
    fn update_account(&self, now: Instant, sent_times: &[Instant], ledger: &mut Ledger) {
        let acks = self.source.acks();
        let open = || LoadAccount {
            totals: WriteTotals {
                acks: [acks].into(),
                is_idempotent: self.is_idempotent,
                ..WriteTotals::default()
            },
            topics: self.topics().into_iter().collect(),
            ..LoadAccount::default()
        };
        let Some(account) = ledger.account_mut(self.id, &self.name, open) else { return };

        account.failed = self.status.failed + self.status.skipped;
        if acks == Acks::None {
            account.totals.sent_without_acks = self.status.acked;
        } else {
            account.totals.acked = self.status.acked;
            for together in sent_times.chunk_by(|one, next| one == next) {
                let latency_ms = now.as_millis().saturating_sub(together[0].as_millis());
                account.totals.latency.add(latency_ms, together.len() as u64, self.wall_ms(now));
            }
        }

        account.waiting = self.in_flight.first_key_value().map(|(_, oldest)| WaitingRecords {
            records: self.in_flight.len() as u64,
            since_wall_ms: self.wall_ms(oldest.sent_at),
        });
    }

    fn wall_ms(&self, at: Instant) -> i64 {
        self.start_wall_ms.saturating_add_unsigned(at.as_millis())
    }

    /// The same load for a driver that takes records with `acks=0` in another way.
    pub fn with_counts_as_sent(mut self, counts_as_sent: CountsAsSent) -> LoadProducer {
        self.producer.set_counts_as_sent(counts_as_sent);
        self
    }
}

impl Client for LoadProducer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.producer.poll(now_ms)
    }

    fn on_disconnect(&mut self, broker: BrokerId) {
        self.producer.on_disconnect(broker);
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.producer.on_result(now_ms, call, result);
    }
}
