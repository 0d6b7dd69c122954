//! Background consumers: one that reads the records of loads for the ledger, and group members.
//!
//! Invariants: a record counts as processed when a member returns it. A member with a rate limit
//! neither reads nor commits more.
//!
//! Not here: the runtime: `tasks/` over TCP, or the clients of a simulated cluster.

use crate::any_consumer::AnyConsumer;
use crate::ledger::Ledger;
use crate::ledger::position_tracker::LedgerConsumerPositionTracker;
use crate::{ClockSpeed, RecordPacer};
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_client::metadata::INTERACTIVE_MAX_AGE_MS;
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput, ConsumerErrorKind};
use kafkarium_command::values::RecordRate;
use kafkarium_command::{AcknowledgeTypeArg, BackgroundConsumerSpec};
use std::fmt::Arguments;
use std::time::Duration;

/// How long a broker may hold a response, in milliseconds.
const MAX_WAIT_MS: u32 = 500;
/// How often a slow member checks what it may process.
const TICK: Duration = Duration::from_millis(100);

/// Reads some topics for the ledger.
#[derive(Debug, Clone)]
pub struct LedgerConsumer {
    /// What it reads.
    pub topics: Vec<String>,
    /// Its `client.id`.
    pub client_id: String,
    consumer: Consumer,
    positions: LedgerConsumerPositionTracker,
}

impl LedgerConsumer {
    /// A reader of partitions of topics (of all if none is named), from some place on. See
    /// [`ConsumerOptions::fetch_interval_ms`].
    pub fn new(
        topics: Vec<String>,
        partitions: Vec<i32>,
        start: StartOffset,
        client_id: String,
        fetch_interval_ms: u64,
    ) -> LedgerConsumer {
        let options = ConsumerOptions {
            follows: true,
            start,
            partitions,
            max_wait_ms: MAX_WAIT_MS,
            fetch_interval_ms,
            metadata_max_age_ms: INTERACTIVE_MAX_AGE_MS,
            ..ConsumerOptions::default()
        };
        let reader = Consumer::new(&topics, options);
        LedgerConsumer {
            topics,
            client_id,
            consumer: reader,
            positions: LedgerConsumerPositionTracker::default(),
        }
    }

    /// Reports its records and positions to the ledger, and errors to `log`.
    pub fn report_records(
        &mut self,
        now_ms: u64,
        ledger: &mut Ledger,
        log: &mut dyn FnMut(Arguments),
    ) {
        let records = self.consumer.take_records();
        self.positions.on_records(ledger, &records);
        for (partition, next, high_watermark) in self.consumer.positions() {
            self.positions.update_position(ledger, partition, next, high_watermark);
        }

        for error in self.consumer.take_errors() {
            log(format_args!("got {error}"));
            if error.kind == ConsumerErrorKind::CorruptBatch {
                ledger.mark_unreliable(now_ms);
            }
        }
    }

    /// Whether it has a position in every partition that it knows.
    pub fn has_all_positions(&self) -> bool {
        self.positions.has_at_least_positions(self.consumer.positions().count())
    }
}

impl Client for LedgerConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.consumer.poll(now_ms)
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.consumer.on_result(now_ms, call, result);
    }
}

/// A background member of a group, whose processing rate can be limited.
#[derive(Debug, Clone)]
pub struct RateLimitedConsumer {
    /// What `consume stop` calls it.
    pub name: String,
    pub group: String,
    /// The command that has started it; `None` for a member of the demo workload.
    pub command: Option<BackgroundConsumerSpec>,
    consumer: AnyConsumer,
    /// The rate that it was started with, and returns to after a fault.
    pub initial_rate: Option<RecordRate>,
    /// How fast it processes records, if it is slow.
    rate_limit: Option<(RecordRate, RecordPacer)>,
    is_leaving: bool,
    last_polled_at: Instant,
    process_at: Instant,
    /// How many records it has processed.
    pub processed_count: u64,
}

impl RateLimitedConsumer {
    /// A member that is about to join.
    pub fn new(
        name: &str,
        group: &str,
        consumer: AnyConsumer,
        now: Instant,
    ) -> RateLimitedConsumer {
        RateLimitedConsumer {
            name: name.to_owned(),
            group: group.to_owned(),
            command: None,
            consumer,
            is_leaving: false,
            initial_rate: None,
            rate_limit: None,
            last_polled_at: now,
            process_at: now,
            processed_count: 0,
        }
    }

    /// The member for a `consume --name` command.
    pub fn from_command(
        join: &BackgroundConsumerSpec,
        consumer: AnyConsumer,
        now: Instant,
    ) -> RateLimitedConsumer {
        let group = join.consume.membership.group.clone().unwrap_or_default();
        let mut reader = RateLimitedConsumer::new(&join.name, &group, consumer, now);
        reader.command = Some(join.clone());
        reader.initial_rate = join.rate;
        reader.set_rate(join.rate, now);
        reader
    }

    /// Limits how many records it processes from now on; `None`: no limit.
    pub fn set_rate(&mut self, rate: Option<RecordRate>, now: Instant) {
        self.rate_limit = rate.map(|rate| (rate, RecordPacer::new(rate.interval())));
        let per_s = |rate: RecordRate| {
            (1_000 / rate.interval().as_millis().max(1)).try_into().unwrap_or(u32::MAX)
        };
        self.consumer.set_rate(rate.map(per_s));
        self.last_polled_at = now;
        self.process_at = now;
    }

    /// How it acknowledges records from now on. False if it is in no share group.
    pub fn set_acknowledgement(&mut self, acknowledgement: AcknowledgeTypeArg) -> bool {
        self.consumer.set_acknowledgement(acknowledgement)
    }

    /// Whether it is a member of a share group.
    pub fn is_share_member(&self) -> bool {
        matches!(self.consumer, AnyConsumer::Share(_))
    }

    /// Commits what it has processed and leaves its group.
    pub fn leave(&mut self, now: Instant) {
        self.is_leaving = true;
        self.consumer.leave(now.as_millis());
    }

    /// The generation of its group that it is in, if it is in one.
    pub fn generation(&self) -> Option<i32> {
        self.consumer.generation()
    }

    /// Whether it is not leaving its group.
    pub fn is_running(&self) -> bool {
        !self.is_leaving
    }

    /// Whether it has left.
    pub fn is_done(&self) -> bool {
        self.consumer.has_left()
    }

    /// When it has to be polled next.
    pub fn next_poll_at(&self) -> Option<Instant> {
        self.rate_limit.is_some().then_some(self.process_at)
    }

    /// Processes the records that are due; `log` gets the events of its group.
    pub fn process_due_records(
        &mut self,
        now: Instant,
        ledger: &mut Ledger,
        log: &mut dyn FnMut(Arguments),
    ) {
        let limit = match &mut self.rate_limit {
            None => usize::MAX,
            Some((rate, pacer)) => {
                let due = pacer
                    .take_due_count(now.duration_since(self.last_polled_at), ClockSpeed::default());
                let tick = TICK.min(rate.interval());
                self.process_at = now
                    + pacer.next_delay(tick, ClockSpeed::default()).max(Duration::from_millis(1));
                usize::try_from(due).unwrap_or(usize::MAX)
            }
        };
        self.last_polled_at = now;

        for event in self.consumer.take_group_events() {
            log(format_args!("{}: {event}", self.name));
        }
        for error in self.consumer.take_errors() {
            log(format_args!("{} got {error}", self.name));
        }

        if limit > 0 {
            let records = self.consumer.take_records(limit);
            for run in records.chunk_by(|one, next| one.partition == next.partition) {
                let positions = run.iter().map(|read| (read.leader_epoch, read.record.offset));
                ledger.processed.on_processed(&self.group, &run[0].partition, positions);
            }
            if let Some(offsets) = &mut ledger.offsets {
                for read in &records {
                    offsets.on_read(&self.group, &read.partition, read.record.offset, false);
                }
            }

            self.processed_count += records.len() as u64;
            self.consumer.mark_processed();
        }
    }
}

impl Client for RateLimitedConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.consumer.poll(now_ms)
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.consumer.on_result(now_ms, call, result);
    }
}
