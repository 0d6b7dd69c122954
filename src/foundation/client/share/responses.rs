//! Handles the responses of a share group's leaders: acquired records, and the results of
//! acknowledgements.

use super::renewal::is_renewal;
use super::{
    AcquiredOffsetRange, RETRY_BACKOFF_MS, ShareAckOutcome, ShareConsumer,
    ShareConsumerRequestKind, ShareConsumerSession,
};
use crate::consumer::ConsumerRecord;
use crate::metadata::TopicPartition;
use crate::{ConsumerError, ReadApi, retries_read};
use kafka_protocol::messages::ShareFetchResponse;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::parse_complete_batches;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::records;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// A leader has held a response if it arrives after this share of the fetch's waiting time.
const HELD_PERCENT_MIN: u64 = 90;
/// So many early responses in a row cause no pause, whatever their reason is.
const EARLY_RESPONSES_MAX: u64 = 8;

/// What a response to a ShareFetch shows of its leader's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShareFetchOutcome {
    /// The member has acquired some.
    Records,
    /// Nothing, because the fetch has failed or was throttled.
    Unknown,
    /// None was ready for a fetch that did not let the leader wait.
    NoneReady,
    /// The leader has answered without records before its time was over. Kafka does that if all
    /// that it has acquired belongs to aborted transactions
    /// (`SharePartition.maybeFilterAbortedTransactionalAcquiredRecords`), and for as long as the
    /// group is beyond the last stable offset (`DelayedShareFetch.isMinBytesSatisfied`).
    Early,
    /// The leader has waited in vain.
    Empty,
}

impl ShareConsumer {
    /// Handles the response to a ShareFetch or ShareAcknowledge: delivers its records, completes
    /// its acknowledgements, and advances the session. After an error or without a response, a new
    /// session replaces one that was meant to continue.
    pub(super) fn on_session_response(
        &mut self,
        now_ms: u64,
        pending: ShareConsumerRequestKind,
        response: Option<Response>,
    ) {
        let ShareConsumerRequestKind::Session {
            broker,
            session: number,
            acks,
            requested_ms,
            max_wait_ms,
            ends,
        } = pending
        else {
            return;
        };

        let wait_ms = response.as_ref().map_or(0, Response::throttled_ms);
        let (error, codes) = match response {
            None => (ErrorCode::NetworkException, BTreeMap::new()),
            Some(Response::ShareAcknowledge(response)) => {
                let topics = response.responses.iter();
                let codes = topics.flat_map(|topic| {
                    topic
                        .partitions
                        .iter()
                        .map(|range| ((topic.topic_id, range.partition_index), range.error_code))
                });
                (ErrorCode::from_code(response.error_code), codes.collect::<BTreeMap<_, _>>())
            }
            Some(Response::ShareFetch(response)) => {
                let topics = response.responses.iter();
                let codes = topics.flat_map(|topic| {
                    topic.partitions.iter().map(|range| {
                        ((topic.topic_id, range.partition_index), range.acknowledge_error_code)
                    })
                });
                let codes = codes.collect::<BTreeMap<_, _>>();
                if response.error_code == 0 {
                    self.collect_acquired_records(now_ms, broker, number, requested_ms, &response);
                }
                let outcome = self.classify_fetch(&response, max_wait_ms, now_ms - requested_ms);
                self.count_empty_response(now_ms, broker, outcome);
                if let Some(turns) = &mut self.turns {
                    turns.on_response(broker, outcome);
                }
                self.find_refusal(&response);
                (ErrorCode::from_code(response.error_code), codes)
            }
            Some(_) => (ErrorCode::UnknownServerError, BTreeMap::new()),
        };

        if is_renewal(&acks) {
            let mut confirmed = acks.clone();
            confirmed.retain(|(range, _)| {
                error.is_none()
                    && codes.get(&(range.topic_id, range.partition.partition)) == Some(&0)
            });
            self.on_renewal_response(now_ms, broker, requested_ms, &confirmed);
        }
        self.complete_acks(now_ms, acks, |range| {
            let codes = codes
                .get(&(range.topic_id, range.partition.partition))
                .map(|code| ErrorCode::from_code(*code));
            match (error, codes) {
                (ErrorCode::None, Some(ErrorCode::None)) => ShareAckOutcome::Stored,
                // Any other error may come after it was written.
                (
                    ErrorCode::None,
                    Some(ErrorCode::InvalidRecordState | ErrorCode::InvalidRequest),
                ) => ShareAckOutcome::Invalid,
                (ErrorCode::None | ErrorCode::NetworkException, _) => ShareAckOutcome::Unknown,
                _ => ShareAckOutcome::Invalid,
            }
        });

        if error.is_none() && !ends {
            if let Some(session) = self.sessions.get_mut(&broker) {
                session.is_in_flight = false;
                session.not_before_ms = session.not_before_ms.max(now_ms + wait_ms);
                session.epoch = session.epoch.checked_add(1).unwrap_or(1);
            }
            return;
        }

        self.end_session(now_ms, broker);
        if !ends {
            self.metadata_at_ms.get_or_insert(now_ms + RETRY_BACKOFF_MS);
            let next_session = ShareConsumerSession {
                not_before_ms: now_ms + RETRY_BACKOFF_MS,
                ..self.new_session()
            };
            self.sessions.insert(broker, next_session);
        }
    }

    /// The outcome of a fetch with this waiting time, whose response has come after `took_ms`.
    fn classify_fetch(
        &self,
        response: &ShareFetchResponse,
        max_wait_ms: u32,
        took_ms: u64,
    ) -> ShareFetchOutcome {
        let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let has_records = partitions.clone().any(|one| !one.acquired_records.is_empty());
        let has_error = response.error_code != 0 || partitions.any(|one| one.error_code != 0);
        let was_held = took_ms >= u64::from(max_wait_ms) * HELD_PERCENT_MIN / 100;

        if has_records {
            ShareFetchOutcome::Records
        } else if has_error || response.throttle_time_ms != 0 {
            ShareFetchOutcome::Unknown
        } else if max_wait_ms == 0 && self.turns.is_some() {
            ShareFetchOutcome::NoneReady
        } else if self.confirms_end && !was_held {
            ShareFetchOutcome::Early
        } else {
            ShareFetchOutcome::Empty
        }
    }

    /// Counts a response as empty if it shows that the leader has no records for the member. An
    /// early one does so once aborted records no longer explain it, and the member then waits in
    /// place of the leader.
    fn count_empty_response(&mut self, now_ms: u64, broker: BrokerId, outcome: ShareFetchOutcome) {
        let skippable = self.skippable_offset_count(broker);
        let Some(session) = self.sessions.get_mut(&broker) else { return };
        let may_skip = session.early_responses < EARLY_RESPONSES_MAX + skippable.unwrap_or(0);

        match outcome {
            ShareFetchOutcome::Records | ShareFetchOutcome::Unknown => {
                session.empty_responses = 0;
                session.early_responses = 0;
                self.backlog.forget_lag();
            }
            ShareFetchOutcome::NoneReady => {}
            ShareFetchOutcome::Empty => {
                session.empty_responses = session.empty_responses.saturating_add(1);
                session.early_responses = 0;
            }
            ShareFetchOutcome::Early if may_skip => {
                session.empty_responses = 0;
                session.early_responses += 1;
                self.skipping_responses += 1;
            }
            ShareFetchOutcome::Early => {
                if skippable.is_some() {
                    session.empty_responses = session.empty_responses.saturating_add(1);
                }
                session.not_before_ms = now_ms + u64::from(self.options.max_wait_ms);
                self.backlog.paused_leaders.insert(broker);
            }
        }
    }

    /// Keeps the first error of a response or of its partitions that a retry cannot solve.
    fn find_refusal(&mut self, response: &ShareFetchResponse) {
        let is_final =
            |error: ErrorCode| !error.is_none() && !retries_read(ReadApi::ShareFetch, error);

        let error = ErrorCode::from_code(response.error_code);
        if is_final(error) {
            self.refusal.get_or_insert(ConsumerError::from_code(&self.options.group, error));
        }
        for topic in &response.responses {
            let name = self.metadata.topic_name_by_id(topic.topic_id).unwrap_or("partition");
            for fetched in &topic.partitions {
                let error = ErrorCode::from_code(fetched.error_code);
                if is_final(error) {
                    let partition = TopicPartition::new(name, fetched.partition_index);
                    self.refusal.get_or_insert(ConsumerError::from_code(partition, error));
                }
            }
        }
    }

    /// Records that a leader delivers again, since it has a new epoch: the member no longer has
    /// them from before.
    fn drop_redelivered(&mut self, now_ms: u64, redelivered: &AcquiredOffsetRange) {
        let (remaining, cut) = std::mem::take(&mut self.unacknowledged)
            .into_iter()
            .partition(|range| is_disjoint(range, redelivered));
        self.unacknowledged = remaining;
        self.unacknowledged
            .extend(cut.into_iter().flat_map(|range| without_redelivered(range, redelivered)));

        let (remaining, invalidated) = std::mem::take(&mut self.pending_acks)
            .into_iter()
            .partition(|(range, _)| is_disjoint(range, redelivered));
        self.pending_acks = remaining;
        self.complete_acks(now_ms, invalidated, |_| ShareAckOutcome::Invalid);
    }

    /// Delivers the offset ranges that a ShareFetch has acquired, and keeps them until they are
    /// acknowledged. A range may begin, end or lie wholly in a gap of the log.
    fn collect_acquired_records(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        session: u64,
        requested_ms: u64,
        response: &ShareFetchResponse,
    ) {
        if let Ok(lock_ms @ 1..) = u64::try_from(response.acquisition_lock_timeout_ms) {
            self.lock_ms = lock_ms;
        }
        let locked_until_ms = self.lock_end_ms(requested_ms);

        for topic in &response.responses {
            let Some(name) = self.metadata.topic_name_by_id(topic.topic_id).map(str::to_owned)
            else {
                continue;
            };
            for fetched in &topic.partitions {
                let partition = TopicPartition::new(&name, fetched.partition_index);
                if fetched.error_code != 0 {
                    self.metadata_at_ms.get_or_insert(now_ms + RETRY_BACKOFF_MS);
                }
                if let Some(session) = self.sessions.get_mut(&broker) {
                    if fetched.error_code == 0 {
                        session.served.insert(partition.clone());
                    } else {
                        session.served.remove(&partition);
                        session.not_before_ms = now_ms + RETRY_BACKOFF_MS;
                    }
                }

                let bytes = fetched.records.clone().unwrap_or_default();
                let (batches, _) = parse_complete_batches(&bytes);
                let has_unread_bytes = batches.iter().map(Batch::size).sum::<usize>() < bytes.len();
                for acquired in &fetched.acquired_records {
                    let first = acquired.first_offset;
                    let last = acquired.last_offset;
                    if self.lacks_records(first..=last, &batches, has_unread_bytes) {
                        // The range is not acknowledged, so the leader delivers it again.
                        self.errors.push(ConsumerError::other(format!(
                            "{first} to {last} of {partition} without the records"
                        )));
                        continue;
                    }
                    if self.options.keeps_records {
                        self.store_records(&partition, first..=last, &batches);
                    }

                    let range = AcquiredOffsetRange {
                        partition: partition.clone(),
                        topic_id: topic.topic_id,
                        first,
                        last,
                        delivery_count: acquired.delivery_count,
                        broker,
                        session,
                        requested_ms,
                        locked_until_ms,
                    };
                    self.drop_redelivered(now_ms, &range);
                    self.unacknowledged.push(range.clone());
                    self.delivered.push(range);
                }
            }
        }
    }

    /// Whether a response should have more of an acquired range than its complete `batches`. After
    /// them it may have bytes of a batch that is cut short or invalid.
    fn lacks_records(
        &self,
        acquired: RangeInclusive<i64>,
        batches: &[Batch],
        has_unread_bytes: bool,
    ) -> bool {
        let is_in_batch = |offset: &i64| {
            batches.iter().any(|batch| {
                (batch.header.base_offset..batch.header.next_offset()).contains(offset)
            })
        };
        let ends_after_batches =
            batches.last().is_none_or(|batch| batch.header.next_offset() <= *acquired.end());

        if acquired.is_empty() {
            true
        } else if self.options.refuses_gaps {
            !is_in_batch(acquired.start()) || !is_in_batch(acquired.end())
        } else {
            has_unread_bytes && ends_after_batches
        }
    }

    /// Keeps the content of acquired records. It replaces any earlier content of these offsets.
    fn store_records(
        &mut self,
        partition: &TopicPartition,
        acquired: RangeInclusive<i64>,
        batches: &[Batch],
    ) {
        self.records
            .retain(|one| one.partition != *partition || !acquired.contains(&one.record.offset));
        for batch in batches {
            let base = batch.header.base_offset;
            let leader_epoch = batch.header.leader_epoch;
            if batch.header.is_control()
                || base > *acquired.end()
                || batch.header.next_offset() <= *acquired.start()
            {
                continue;
            }

            match records::decode(batch) {
                Ok(decoded) => {
                    let assigned =
                        decoded.into_iter().filter(|record| acquired.contains(&record.offset));
                    self.records.extend(assigned.map(|record| ConsumerRecord {
                        partition: partition.clone(),
                        record,
                        leader_epoch,
                    }));
                }
                Err(error) => {
                    self.errors.push(ConsumerError::corrupt_batch(partition, base, error))
                }
            }
        }
    }
}

fn is_disjoint(range: &AcquiredOffsetRange, redelivered: &AcquiredOffsetRange) -> bool {
    range.partition != redelivered.partition
        || range.topic_id != redelivered.topic_id
        || range.last < redelivered.first
        || redelivered.last < range.first
}

/// The parts of a range before and after the redelivered records.
fn without_redelivered(
    range: AcquiredOffsetRange,
    redelivered: &AcquiredOffsetRange,
) -> impl Iterator<Item = AcquiredOffsetRange> + use<> {
    let before = (range.first < redelivered.first)
        .then(|| AcquiredOffsetRange { last: redelivered.first - 1, ..range.clone() });
    let after = (redelivered.last < range.last)
        .then(|| AcquiredOffsetRange { first: redelivered.last + 1, ..range });
    [before, after].into_iter().flatten()
}
