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
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// About how many records it gets at once (`max.poll.records`).
const MAX_RECORDS: i32 = 500;
/// How many records a member asks for at first, if it adapts to its output.
const FIRST_RECORDS: i32 = 10;
/// Such a member asks for as many as its output takes in about this time, in milliseconds.
const HOLD_TARGET_MS: u64 = 500;
/// After this many responses in a row that have passed aborted records, a member asks for more
/// records than it wants.
const EXACT_SKIPS_MAX: u64 = 32;
/// A request without a response has failed after this long, in milliseconds (`request.timeout.ms`).
const REQUEST_TIMEOUT_MS: u64 = 30_000;

/// How many records a member asks for, by how long its output has taken for the last ones.
#[derive(Debug, Clone, Copy)]
struct AdaptiveRecordLimit {
    records: i32,
    /// Since when it holds records, in milliseconds.
    held_since_ms: Option<u64>,
}

impl AdaptiveRecordLimit {
    /// Notes whether the member holds records, and returns the limit of its next request.
    fn update(&mut self, now_ms: u64, has_records: bool) -> i32 {
        if has_records {
            self.held_since_ms.get_or_insert(now_ms);
        } else if let Some(since_ms) = self.held_since_ms.take() {
            // A pipe is fast until it is full, so the limit at most doubles.
            let took_ms = (now_ms - since_ms).max(HOLD_TARGET_MS / 2);
            let records = u64::from(self.records.unsigned_abs()) * HOLD_TARGET_MS / took_ms;
            self.records = i32::try_from(records).unwrap_or(MAX_RECORDS).clamp(1, MAX_RECORDS);
        }
        self.records
    }

    /// Doubles the limit after a response whose records the leader has left out. They count towards
    /// the limit, so a small one would need many requests for a long aborted transaction.
    fn double(&mut self) {
        self.records = (2 * self.records).min(MAX_RECORDS);
    }
}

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
    /// `None` unless it adapts to its output.
    record_limit: Option<AdaptiveRecordLimit>,
    /// How many more records its caller takes; `None` without a limit.
    wanted_count: Option<u64>,
    /// The responses that have passed aborted records since it last held one.
    consecutive_skips: u64,
    /// It has held a record for longer than its lock.
    has_expired_lock: bool,
    /// It fetches on while it holds the records that were taken.
    pub(crate) defers_acknowledgements: bool,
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
            refuses_gaps: false,
        };
        let consumer = ShareConsumer::new(options, 0);
        WorkloadShareConsumer {
            consumer,
            ack_type: AcknowledgeType::Accept,
            taken: Vec::new(),
            has_unconfirmed: false,
            end_offsets: BTreeMap::new(),
            record_limit: None,
            wanted_count: None,
            consecutive_skips: 0,
            has_expired_lock: false,
            defers_acknowledgements: false,
        }
    }

    /// Prepares it for an output that can block: it acquires only as many records as the output
    /// takes soon, and renews their locks while they wait.
    pub(crate) fn adapt_to_output(&mut self) {
        self.consumer.enable_lock_renewal();
        self.record_limit =
            Some(AdaptiveRecordLimit { records: FIRST_RECORDS, held_since_ms: None });
    }

    /// See [`ShareConsumer::enable_end_confirmation`].
    pub(crate) fn enable_end_confirmation(&mut self) {
        self.consumer.enable_end_confirmation();
    }

    /// See [`ShareConsumer::enable_lag_lookup`].
    pub(crate) fn enable_lag_lookup(&mut self) {
        self.consumer.enable_lag_lookup();
    }

    /// Sets how many more records its caller takes. It acquires no more than those, because a
    /// record that it releases has used up one of its deliveries.
    pub(crate) fn set_wanted_count(&mut self, count: u64) {
        self.consumer.enable_leader_turns();
        self.wanted_count = Some(count);
    }

    /// How many records before its end offsets the group has not processed, although the leaders
    /// have none for this member.
    pub(crate) fn remaining_lag(&self) -> u64 {
        self.consumer.remaining_lag(|partition| self.end_offsets.get(&partition.partition).copied())
    }

    /// Whether it has held a record for longer than its lock, so that the record comes again.
    pub(crate) fn has_expired_lock(&self) -> bool {
        self.has_expired_lock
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

    /// Whether it holds records that have to be processed before it fetches more.
    fn has_records(&self) -> bool {
        let is_deferred = |held: &AcquiredOffsetRange| {
            let covers_end = |taken: &AcquiredOffsetRange| {
                taken.partition == held.partition && (taken.first..=taken.last).contains(&held.last)
            };
            self.defers_acknowledgements && self.taken.iter().any(covers_end)
        };
        !self.consumer.unacknowledged_ranges().iter().all(is_deferred)
    }

    /// Whether it has processed all records that the leaders have for it.
    pub(crate) fn is_at_end(&self) -> bool {
        !self.has_records() && self.consumer.are_leaders_drained()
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

    /// The same, but it returns none only if no record is left: offsets can lack their records.
    pub(crate) fn take_next_records(&mut self, limit: usize) -> Vec<ConsumerRecord> {
        loop {
            let taken_before = self.taken.len();
            let records = self.take_records(limit);
            if !records.is_empty() || self.taken.len() == taken_before {
                return records;
            }
        }
    }

    /// Keeps the records that were taken from being acknowledged, so that they come again.
    pub(crate) fn forget_taken(&mut self) {
        self.taken.clear();
    }

    /// Acknowledges the last records that were taken.
    pub(crate) fn acknowledge_taken(&mut self) {
        for range in std::mem::take(&mut self.taken) {
            self.has_unconfirmed |= !self.consumer.acknowledge(&range, self.ack_type);
        }
        self.release_records_beyond_end();

        self.collect_ack_results();

        // The consumer also lists these ranges as unacknowledged, so this second list is only
        // emptied.
        self.consumer.take_acquired_ranges();
    }

    /// Notes whether an acknowledgement is not confirmed. A released record comes again either way.
    fn collect_ack_results(&mut self) {
        self.has_unconfirmed |= self.consumer.take_ack_results().iter().any(|settled| {
            settled.outcome != ShareAckOutcome::Stored
                && settled.ack_type != AcknowledgeType::Release
        });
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
        let mut errors = self.consumer.take_unexpected_errors();
        errors.extend(self.consumer.take_refusal());
        errors
    }

    /// Acknowledges the processed records, releases the others, and leaves its group.
    pub fn leave(&mut self) {
        self.consumer.leave();
    }
}

impl Client for WorkloadShareConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let held = self.consumer.unacknowledged_ranges();
        let has_records = self.has_records();
        if let Some(limit) = &mut self.record_limit {
            self.has_expired_lock |= held.iter().any(|range| now_ms >= range.locked_until_ms);
            self.consumer.set_max_records(limit.update(now_ms, has_records));
        }

        if let Some(mut wanted) = self.wanted_count {
            // Kafka passes only as many aborted records as a fetch asks for. The surplus behind a
            // long transaction is released once, because no later read passes that again.
            if self.consecutive_skips >= EXACT_SKIPS_MAX {
                wanted = wanted.max(self.consecutive_skips);
            }
            let most = self.record_limit.map_or(MAX_RECORDS, |limit| limit.records);
            self.consumer.set_max_records(i32::try_from(wanted).unwrap_or(most).min(most));
        }

        self.consumer.set_fetch_paused(has_records || self.wanted_count == Some(0));
        self.consumer.poll(now_ms)
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let skipping_before = self.consumer.skipping_response_count();
        self.consumer.on_result(now_ms, call, result);
        self.collect_ack_results();

        let Some(limit) = &mut self.record_limit else { return };
        if !self.consumer.unacknowledged_ranges().is_empty() {
            // The records of a fast output are gone before the next poll.
            limit.update(now_ms, true);
            self.consecutive_skips = 0;
        } else if self.consumer.skipping_response_count() > skipping_before {
            limit.double();
            self.consecutive_skips += 1;
        }
    }

    fn on_api_versions(&mut self, broker: BrokerId, versions: &BTreeMap<i16, (i16, i16)>) {
        self.consumer.on_api_versions(broker, versions);
    }
}
