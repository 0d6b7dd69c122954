//! A member of a share group that reads for `consume`: it processes records one after the other,
//! and acknowledges each.
//!
//! Invariants: it requests more records only after it has processed those that it has, as Kafka's
//! consumer does. A new kind of acknowledgement applies to the records that follow.
//!
//! Deliberately not here: the protocol (`client/share`), and how fast it processes (`consumers`).

use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_client::share::{
    AcknowledgeType, AcquiredOffsetRange, ShareAckOutcome, ShareConsumer, ShareConsumerOptions,
};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError};
use kafkarium_command::AcknowledgeTypeArg;
use std::collections::BTreeMap;

/// About how many records it gets at once (`max.poll.records`).
const MAX_RECORDS: i32 = 500;
/// A request without a response has failed after this long, in milliseconds (`request.timeout.ms`).
const REQUEST_TIMEOUT_MS: u64 = 30_000;

/// A member of a share group that processes records in order and acknowledges each.
#[derive(Debug, Clone)]
pub struct WorkloadShareConsumer {
    consumer: ShareConsumer,
    ack_type: AcknowledgeType,
    /// The records that it has acquired and not acknowledged.
    taken: Vec<AcquiredOffsetRange>,
    /// Some acknowledgement was not confirmed.
    has_unconfirmed: bool,
    /// The first offset that it does not process, for each partition that has one.
    end_offsets: BTreeMap<i32, i64>,
}

impl WorkloadShareConsumer {
    /// Creates a member that reads one topic.
    pub fn new(
        topic: &str,
        group: &str,
        member_id: String,
        max_wait_ms: u32,
    ) -> WorkloadShareConsumer {
        let options = ShareConsumerOptions {
            group: group.to_owned(),
            member_id,
            topics: vec![topic.to_owned()],
            max_wait_ms,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            max_records: MAX_RECORDS,
            keeps_records: true,
        };
        let consumer = ShareConsumer::new(options, 0);
        WorkloadShareConsumer {
            consumer,
            ack_type: AcknowledgeType::Accept,
            taken: Vec::new(),
            has_unconfirmed: false,
            end_offsets: BTreeMap::new(),
        }
    }

    /// Sets how it acknowledges records from now on.
    pub fn set_acknowledgement(&mut self, acknowledgement: AcknowledgeTypeArg) {
        self.ack_type = match acknowledgement {
            AcknowledgeTypeArg::Accept => AcknowledgeType::Accept,
            AcknowledgeTypeArg::Release => AcknowledgeType::Release,
            AcknowledgeTypeArg::Reject => AcknowledgeType::Reject,
        };
    }

    /// Sets how many records it processes per second, and requests at once; `None`: no limit.
    pub fn set_rate(&mut self, records_per_s: Option<u32>) {
        let most = records_per_s.and_then(|records| i32::try_from(records).ok());
        self.consumer.set_max_records(most.unwrap_or(MAX_RECORDS).clamp(1, MAX_RECORDS));
    }

    /// Ends the read of a partition before this offset, unless it has an end.
    pub(crate) fn set_end_offset(&mut self, partition: i32, offset: i64) {
        self.end_offsets.entry(partition).or_insert(offset);
    }

    fn end_offset_of(&self, range: &AcquiredOffsetRange) -> i64 {
        self.end_offsets.get(&range.partition.partition).copied().unwrap_or(i64::MAX)
    }

    /// Takes at most `limit` records, the oldest first.
    pub fn take_records(&mut self, limit: usize) -> Vec<ConsumerRecord> {
        let mut records = Vec::new();
        let mut held: Vec<AcquiredOffsetRange> = self.consumer.unacknowledged_ranges().to_vec();
        held.sort_by(|left, right| {
            (left.requested_ms, &left.partition, left.first).cmp(&(
                right.requested_ms,
                &right.partition,
                right.first,
            ))
        });

        for range in held {
            // A range stays unacknowledged after it is taken.
            let taken = self.taken.iter().filter(|taken| {
                taken.partition == range.partition
                    && (range.first..=range.last).contains(&taken.last)
            });
            let first = taken.map(|taken| taken.last + 1).max().unwrap_or(range.first);
            let last = range.last.min(self.end_offset_of(&range) - 1);
            if first > last {
                continue;
            }

            let left = i64::try_from(limit - records.len()).unwrap_or(i64::MAX);
            if left == 0 {
                break;
            }

            let last = last.min(first.saturating_add(left - 1));
            let part = AcquiredOffsetRange { first, last, ..range };
            records.extend(self.consumer.take_records(&part));
            self.taken.push(part);
        }
        records
    }

    /// Acknowledges the last records that were taken.
    pub(crate) fn acknowledge_taken(&mut self) {
        for range in std::mem::take(&mut self.taken) {
            self.consumer.acknowledge(&range, self.ack_type);
        }
        self.release_records_beyond_end();

        let is_unconfirmed = |outcome: ShareAckOutcome| outcome != ShareAckOutcome::Stored;
        self.has_unconfirmed |=
            self.consumer.take_ack_results().iter().any(|settled| is_unconfirmed(settled.outcome));

        // The consumer also lists these ranges as unacknowledged, so this second list is only
        // emptied.
        self.consumer.take_acquired_ranges();
    }

    /// A share fetch has no upper bound, so the last one of a partition acquires later records too.
    /// Finishing a partition can close its session, and so waits until no others are held.
    fn release_records_beyond_end(&mut self) {
        let held = self.consumer.unacknowledged_ranges();
        if held.iter().any(|range| range.first < self.end_offset_of(range)) {
            return;
        }

        while let Some(surplus) = self.consumer.unacknowledged_ranges().first().cloned() {
            self.consumer.finish_partition(&surplus);
        }
    }

    /// Whether every acknowledgement was confirmed.
    pub(crate) fn all_acks_confirmed(&self) -> bool {
        !self.has_unconfirmed
    }

    /// The underlying share consumer.
    pub fn consumer(&self) -> &ShareConsumer {
        &self.consumer
    }

    /// Permanent errors since the last call.
    pub fn take_errors(&mut self) -> Vec<ConsumerError> {
        self.consumer.take_unexpected_errors()
    }

    /// Acknowledges the processed records, releases the others, and leaves its group.
    pub fn leave(&mut self) {
        self.consumer.leave();
    }
}

impl Client for WorkloadShareConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let has_records = !self.consumer.unacknowledged_ranges().is_empty();
        self.consumer.set_fetch_paused(has_records);
        self.consumer.poll(now_ms)
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.consumer.on_result(now_ms, call, result);
    }
}
