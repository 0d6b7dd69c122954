//! A client that transfers amounts between accounts: each transaction writes to two partitions, so
//! the sum of all committed amounts never changes. It aborts some transfers on purpose.

use super::SimClientId;
use bytes::Bytes;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{
    TransactionOutcome, TransactionRecordsAndOffsets, TransactionalProducer, TxnProducerOptions,
};

/// A client repeats an unanswered request after this time, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 1_500;
/// Wait before a retry, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 50;
/// The largest amount of a transfer.
const AMOUNT_MAX: u64 = 100;
/// One in so many transfers is aborted on purpose.
const ABORTS_ONE_IN: u64 = 5;

/// What to transfer, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BankTransferConfig {
    /// The topic of the accounts.
    pub topic: String,
    /// How many partitions it has; at least two.
    pub partitions: i32,
    /// Two producers with the same one fence each other.
    pub transactional_id: String,
    /// After this long an open transaction is aborted, in milliseconds.
    pub transaction_timeout_ms: i32,
    /// From the end of one transfer to the next, in milliseconds.
    pub interval_ms: u64,
    /// When the first begins.
    pub from: Instant,
    /// No transfer begins from then on.
    pub until: Instant,
}

/// One side of a transfer, as it is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BankTransferLeg {
    /// The client that transfers.
    pub client: SimClientId,
    /// Its number among that client's, from 0.
    pub number: usize,
    /// Negative on one side.
    pub amount: i64,
}

impl BankTransferLeg {
    fn encode(self) -> Bytes {
        Bytes::from(format!("transfer {} {} {}", self.client.0, self.number, self.amount))
    }

    /// Reads what was written; `None` for anything else.
    pub fn decode(value: &[u8]) -> Option<BankTransferLeg> {
        let mut fields = std::str::from_utf8(value).ok()?.strip_prefix("transfer ")?.split(' ');
        let mut field = || fields.next();
        let client = SimClientId(field()?.parse().ok()?);
        Some(BankTransferLeg {
            client,
            number: field()?.parse().ok()?,
            amount: field()?.parse().ok()?,
        })
    }
}

/// A simulated transactional producer that transfers amounts between two partitions.
#[derive(Debug, Clone)]
pub struct BankTransferProducer {
    pub(super) producer: TransactionalProducer,
    pub config: BankTransferConfig,
    client: SimClientId,
    rng: Prng,
    next_at: Instant,
    /// How each transfer ended, in order; the last one may be in progress.
    pub outcomes: Vec<Option<TransactionOutcome>>,
}

impl BankTransferProducer {
    /// A client that has transferred nothing.
    pub fn new(client: SimClientId, config: BankTransferConfig, rng: Prng) -> BankTransferProducer {
        let options = TxnProducerOptions {
            transactional_id: config.transactional_id.clone(),
            transaction_timeout_ms: config.transaction_timeout_ms,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            retry_backoff_ms: RETRY_BACKOFF_MS,
        };
        let next_at = config.from;
        let producer = TransactionalProducer::new(options);
        BankTransferProducer { producer, config, client, rng, next_at, outcomes: Vec::new() }
    }

    pub(super) fn is_producing(&self, now: Instant) -> bool {
        now < self.config.until
    }

    pub(super) fn is_done(&self, now: Instant) -> bool {
        !self.is_producing(now) && !self.producer.has_transaction()
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        (!self.producer.has_transaction() && self.next_at < self.config.until)
            .then_some(self.next_at)
    }

    pub(super) fn violation(&self) -> Option<String> {
        let error = self.producer.last_unexpected_error()?;
        Some(format!("a transactional producer that does everything right got {error}"))
    }

    /// Begins the next transfer between two different partitions, if it is due.
    pub(super) fn feed_client(&mut self, now: Instant, wall: WallTime) {
        if self.producer.has_transaction() || !self.is_producing(now) || now < self.next_at {
            return;
        }

        let partitions = u64::try_from(self.config.partitions).expect("a few partitions");
        let from = self.rng.next_below(partitions);
        let to = (from + self.rng.next_between(1, partitions - 1)) % partitions;
        let amount = i64::try_from(self.rng.next_between(1, AMOUNT_MAX)).expect("a small amount");

        let number = self.outcomes.len();
        let record = |partition: u64, amount: i64| ProducerRecord {
            topic: self.config.topic.clone(),
            partition: Some(i32::try_from(partition).expect("a few partitions")),
            value: Some(BankTransferLeg { client: self.client, number, amount }.encode()),
            timestamp_ms: wall.0,
            ..ProducerRecord::default()
        };
        let records = vec![record(from, -amount), record(to, amount)];

        let commits = !self.rng.chance(1, ABORTS_ONE_IN);
        self.producer.begin(TransactionRecordsAndOffsets { records, offsets: None, commits });
        self.outcomes.push(None);
    }

    pub(super) fn collect_results(
        &mut self,
        now: Instant,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        let Some(outcome) = self.producer.take_outcome() else { return };
        self.next_at = now.plus_millis(self.config.interval_ms);

        let number = self.outcomes.len() - 1;
        match &outcome {
            TransactionOutcome::Committed(offsets) => {
                let offsets: Vec<String> = offsets
                    .iter()
                    .map(|(at, offset): &(TopicPartition, i64)| format!("{at} at {offset}"))
                    .collect();
                trace(format_args!("transfer {number} committed: {}", offsets.join(", ")));
            }
            TransactionOutcome::Aborted => trace(format_args!("transfer {number} aborted")),
            TransactionOutcome::Unknown(error) => {
                trace(format_args!("transfer {number} may be committed: {error}"))
            }
        }
        self.outcomes[number] = Some(outcome);
    }
}
