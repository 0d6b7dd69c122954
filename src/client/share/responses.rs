//! Handles the responses of a share group's leaders: acquired records, and the results of
//! acknowledgements.

use super::{
    AcquiredOffsetRange, RETRY_BACKOFF_MS, ShareAckOutcome, ShareConsumer,
    ShareConsumerRequestKind, ShareConsumerSession,
};
use crate::ConsumerError;
use crate::consumer::ConsumerRecord;
use crate::metadata::TopicPartition;
use kafka_protocol::messages::ShareFetchResponse;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::records;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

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
        let ShareConsumerRequestKind::Session { broker, session: number, acks, requested_ms, ends } =
            pending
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
                    let count_before = self.unacknowledged.len();
                    self.collect_acquired_records(now_ms, broker, number, requested_ms, &response);
                    let is_empty = self.unacknowledged.len() == count_before;
                    if let Some(session) = self.sessions.get_mut(&broker) {
                        session.empty_responses =
                            if is_empty { session.empty_responses + 1 } else { 0 };
                    }
                }
                (ErrorCode::from_code(response.error_code), codes)
            }
            Some(_) => (ErrorCode::UnknownServerError, BTreeMap::new()),
        };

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
    /// acknowledged. A range whose records are missing is reported as an error.
    fn collect_acquired_records(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        session: u64,
        requested_ms: u64,
        response: &ShareFetchResponse,
    ) {
        // Clocks differ: the member certainly holds the records for nine tenths of the lock's
        // duration.
        let lock_ms = u64::try_from(response.acquisition_lock_timeout_ms).unwrap_or(0);
        let locked_until_ms = requested_ms + lock_ms * 9 / 10;

        for topic in &response.responses {
            let Some(name) = self.metadata.topic_name_by_id(topic.topic_id).map(str::to_owned)
            else {
                continue;
            };
            for fetched in &topic.partitions {
                let partition = TopicPartition::new(&name, fetched.partition_index);
                if fetched.error_code != 0 {
                    self.metadata_at_ms.get_or_insert(now_ms + RETRY_BACKOFF_MS);
                    if let Some(session) = self.sessions.get_mut(&broker) {
                        session.not_before_ms = now_ms + RETRY_BACKOFF_MS;
                    }
                }

                let batches = fetched
                    .records
                    .clone()
                    .and_then(|records| Batch::parse_all(&records).ok())
                    .unwrap_or_default();
                for acquired in &fetched.acquired_records {
                    let first = acquired.first_offset;
                    let last = acquired.last_offset;
                    let is_there = |offset: i64| {
                        batches.iter().any(|batch| {
                            (batch.header.base_offset..batch.header.next_offset()).contains(&offset)
                        })
                    };
                    if first > last || !is_there(first) || !is_there(last) {
                        self.errors.push(ConsumerError::other(format!(
                            "{first} to {last} of {partition} without the records"
                        )));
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
