//! A consumer that reads topics from some offset on, and reports the records to the ledger.
//!
//! When the producers have ended, it reads until the ledger has seen every acknowledged record.

use super::{BankTransferLeg, ClientContext, SimProcessedRecordId};
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_workload::ledger::position_tracker::LedgerConsumerPositionTracker;

/// The longest wait of a fetch, in milliseconds.
const FETCH_MAX_WAIT_MS: u32 = 500;
/// A client repeats an unanswered request after this time, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 2_000;
/// A consumer that reads from a follower asks the leader again after this time, in milliseconds:
/// only the leader knows the log end.
const FOLLOWER_METADATA_AGE_MS: u64 = 3_000;
/// This long after the last write, in milliseconds, a leader's responses cover all written records.
const SETTLING_MS: u64 = 100;

/// What to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimConsumerConfig {
    /// The topics, all of their partitions.
    pub topics: Vec<String>,
    /// Where to start.
    pub start: StartOffset,
    pub begins_at: Instant,
    /// How long to read at least.
    pub until: Instant,
    /// Whether it reports to the ledger: only one reader does, which reads everything.
    pub is_tracked: bool,
    /// Whether it uses read_committed, and keeps records that a rule checks.
    pub read_committed: bool,
    /// The rack whose replicas it reads from.
    pub rack: Option<String>,
}

/// A committed record that a rule checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimTxnTestRecord {
    /// One side of a transfer.
    Transfer(BankTransferLeg),
    /// The result of another record.
    Processed(SimProcessedRecordId),
}

impl SimTxnTestRecord {
    fn decode(value: &[u8]) -> Option<SimTxnTestRecord> {
        match BankTransferLeg::decode(value) {
            Some(leg) => Some(SimTxnTestRecord::Transfer(leg)),
            None => SimProcessedRecordId::decode(value).map(SimTxnTestRecord::Processed),
        }
    }
}

/// A simulated consumer without a group that reports what it reads to the ledger.
#[derive(Debug, Clone)]
pub struct SimConsumer {
    pub(super) client: Consumer,
    follower: Option<LedgerConsumerPositionTracker>,
    pub(super) begins_at: Instant,
    pub(super) until: Instant,
    pub(super) is_done: bool,
    /// Since when no client writes.
    quiet_since: Option<Instant>,
    pub(super) violation: Option<String>,
    /// How many records it has read.
    pub records: u64,
    /// The records that it read with read_committed, with partition and offset.
    pub checked_records: Vec<(i32, i64, SimTxnTestRecord)>,
    committed_topic: Option<String>,
}

impl SimConsumer {
    /// A client that has read nothing.
    pub fn new(config: SimConsumerConfig) -> SimConsumer {
        let defaults = ConsumerOptions::default();
        let options = ConsumerOptions {
            start: config.start,
            max_wait_ms: FETCH_MAX_WAIT_MS,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            read_committed: config.read_committed,
            metadata_max_age_ms: if config.rack.is_some() {
                FOLLOWER_METADATA_AGE_MS
            } else {
                defaults.metadata_max_age_ms
            },
            rack: config.rack,
            // As `consume` does, so that it fetches by topic id. The ledger judges the gaps.
            reports_gaps: true,
            awaits_metadata_after_failure: true,
            ..defaults
        };

        SimConsumer {
            client: Consumer::new(&config.topics, options),
            follower: config.is_tracked.then(LedgerConsumerPositionTracker::default),
            begins_at: config.begins_at,
            until: config.until,
            is_done: false,
            quiet_since: None,
            violation: None,
            records: 0,
            checked_records: Vec::new(),
            committed_topic: if config.read_committed {
                config.topics.into_iter().next()
            } else {
                None
            },
        }
    }

    /// The topic whose committed records it reads, if it does that.
    pub(crate) fn read_committed_topic(&self) -> Option<&str> {
        self.committed_topic.as_deref()
    }

    /// Each partition with the next offset to be read.
    pub fn positions(&self) -> impl Iterator<Item = (i32, i64)> {
        self.client
            .positions()
            .filter_map(|(partition, next, _)| Some((partition.partition, next?)))
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        (!self.is_done).then_some(self.begins_at)
    }

    /// Passes the new records to the ledger and to the rules. Any error is a violation.
    pub(super) fn collect_results(
        &mut self,
        cx: &mut ClientContext,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        let records = self.client.take_records();
        self.records += records.len() as u64;
        if let Some(first) = records.first() {
            trace(format_args!(
                "reads {} from {} at {}",
                records.len(),
                first.partition,
                first.record.offset
            ));
        }

        if let Some(follower) = &mut self.follower {
            follower.on_records(cx.ledger, &records);
            for (partition, next, high_watermark) in self.client.positions() {
                follower.update_position(cx.ledger, partition, next, high_watermark);
            }
        }

        if self.committed_topic.is_some() {
            let checked_records = records.iter().filter_map(|read| {
                let checked = SimTxnTestRecord::decode(read.record.value.as_deref()?)?;
                Some((read.partition.partition, read.record.offset, checked))
            });
            self.checked_records.extend(checked_records);
        }

        if let Some(error) = self.client.take_errors().pop() {
            trace(format_args!("got {error}"));
            self.violation.get_or_insert(format!("a reader got {error}"));
        }

        self.update_is_done(cx);
    }

    /// It is done when its time is over, no client writes, and it has read all that was written.
    fn update_is_done(&mut self, cx: &ClientContext) {
        if cx.now < self.until || !cx.is_quiet {
            self.quiet_since = None;
            return;
        }
        let since = *self.quiet_since.get_or_insert(cx.now);

        let counts = cx.ledger.counts();
        let has_all = counts.acked <= counts.readable + counts.lost;
        // A transaction's markers are written after the response to EndTxn.
        let is_settled = self.committed_topic.is_none()
            || self.client.is_transaction_free_since(since.plus_millis(SETTLING_MS).as_millis());
        self.is_done = has_all && is_settled && self.client.is_at_end();
    }
}
