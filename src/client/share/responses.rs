//! Handles the responses of a share group's leaders: acquired records, and the results of acknowledgements.

use super::{AckOutcome, AcquiredRange, PendingRequest, RETRY_BACKOFF_MS, ShareConsumer, ShareSessionState};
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
    /// Handles a leader's response, or its absence.
    pub(super) fn on_session_response(&mut self, now_ms: u64, pending: PendingRequest, response: Option<Response>) {
        let PendingRequest::Session { broker, session: number, acks, requested_ms, ends } = pending else {
            return;
        };
        let wait_ms = response.as_ref().map_or(0, Response::throttled_ms);
        let (error, codes) = match response {
            None => (ErrorCode::NetworkException, BTreeMap::new()),
            Some(Response::ShareAcknowledge(response)) => {
                let topics = response.responses.iter();
                let codes = topics.flat_map(|topic| {
                    topic.partitions.iter().map(|of| ((topic.topic_id, of.partition_index), of.error_code))
                });
                (ErrorCode::from_code(response.error_code), codes.collect::<BTreeMap<_, _>>())
            }
            Some(Response::ShareFetch(response)) => {
                let topics = response.responses.iter();
                let codes = topics.flat_map(|topic| {
                    topic.partitions.iter().map(|of| ((topic.topic_id, of.partition_index), of.acknowledge_error_code))
                });
                let codes = codes.collect::<BTreeMap<_, _>>();
                if response.error_code == 0 {
                    let had = self.unacknowledged.len();
                    self.collect_acquired(now_ms, broker, number, requested_ms, &response);
                    let is_empty = self.unacknowledged.len() == had;
                    if let Some(session) = self.sessions.get_mut(&broker) {
                        session.empty_responses = if is_empty { session.empty_responses + 1 } else { 0 };
                    }
                }
                (ErrorCode::from_code(response.error_code), codes)
            }
            Some(_) => (ErrorCode::UnknownServerError, BTreeMap::new()),
        };
        self.complete_acks(now_ms, acks, |of| {
            let codes = codes.get(&(of.topic, of.partition.partition)).map(|code| ErrorCode::from_code(*code));
            match (error, codes) {
                (ErrorCode::None, Some(ErrorCode::None)) => AckOutcome::Stored,
                // Any other error may come after it was written.
                (ErrorCode::None, Some(ErrorCode::InvalidRecordState)) => AckOutcome::Invalid,
                (ErrorCode::None | ErrorCode::NetworkException, _) => AckOutcome::Unknown,
                _ => AckOutcome::Invalid,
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
            let again = ShareSessionState { not_before_ms: now_ms + RETRY_BACKOFF_MS, ..self.next_session() };
            self.sessions.insert(broker, again);
        }
    }

    /// Records that a leader delivers again, since it has a new epoch: the member no longer has them from before.
    fn drop_redelivered(&mut self, now_ms: u64, again: &AcquiredRange) {
        let is_other = |of: &AcquiredRange| {
            of.partition != again.partition || of.topic != again.topic || of.last < again.first || again.last < of.first
        };
        let rest = |of: AcquiredRange| {
            let before = (of.first < again.first).then(|| AcquiredRange { last: again.first - 1, ..of.clone() });
            let after = (again.last < of.last).then(|| AcquiredRange { first: again.last + 1, ..of });
            [before, after].into_iter().flatten()
        };
        let (remaining, cut) = std::mem::take(&mut self.unacknowledged).into_iter().partition(is_other);
        self.unacknowledged = remaining;
        self.unacknowledged.extend(cut.into_iter().flat_map(rest));
        let (remaining, void) = std::mem::take(&mut self.pending_acks).into_iter().partition(|(of, _)| is_other(of));
        self.pending_acks = remaining;
        self.complete_acks(now_ms, void, |_| AckOutcome::Invalid);
    }

    fn collect_acquired(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        session: u64,
        requested_ms: u64,
        response: &ShareFetchResponse,
    ) {
        // Clocks differ: the member certainly holds the records for nine tenths of the lock's duration.
        let lock_ms = u64::try_from(response.acquisition_lock_timeout_ms).unwrap_or(0);
        let until_ms = requested_ms + lock_ms * 9 / 10;
        for topic in &response.responses {
            let Some(name) = self.metadata.name_of(topic.topic_id).map(str::to_owned) else { continue };
            for of in &topic.partitions {
                let partition = TopicPartition::new(&name, of.partition_index);
                if of.error_code != 0 {
                    self.metadata_at_ms.get_or_insert(now_ms + RETRY_BACKOFF_MS);
                    if let Some(session) = self.sessions.get_mut(&broker) {
                        session.not_before_ms = now_ms + RETRY_BACKOFF_MS;
                    }
                }
                let batches =
                    of.records.clone().and_then(|records| Batch::parse_all(&records).ok()).unwrap_or_default();
                for given in &of.acquired_records {
                    let (first, last) = (given.first_offset, given.last_offset);
                    let is_there = |offset: i64| {
                        let mut headers = batches.iter().map(|batch| &batch.header);
                        headers.any(|header| (header.base_offset..header.next_offset()).contains(&offset))
                    };
                    if first > last || !is_there(first) || !is_there(last) {
                        self.errors.push(ConsumerError::other(format!(
                            "{first} to {last} of {partition} without the records"
                        )));
                    }
                    if self.options.keeps_records {
                        self.store_records(&partition, first..=last, &batches);
                    }
                    let (partition, delivery_count) = (partition.clone(), given.delivery_count);
                    let topic = topic.topic_id;
                    let of = AcquiredRange {
                        partition,
                        topic,
                        first,
                        last,
                        delivery_count,
                        broker,
                        session,
                        requested_ms,
                        until_ms,
                    };
                    self.drop_redelivered(now_ms, &of);
                    self.unacknowledged.push(of.clone());
                    self.delivered.push(of);
                }
            }
        }
    }

    /// Keeps the content of acquired records. It replaces any earlier content of these offsets.
    fn store_records(&mut self, partition: &TopicPartition, given: RangeInclusive<i64>, batches: &[Batch]) {
        self.records.retain(|one| one.partition != *partition || !given.contains(&one.record.offset));
        for batch in batches {
            let (base, leader_epoch) = (batch.header.base_offset, batch.header.leader_epoch);
            if batch.header.is_control() || base > *given.end() || batch.header.next_offset() <= *given.start() {
                continue;
            }
            match records::decode(batch) {
                Ok(decoded) => {
                    let assigned = decoded.into_iter().filter(|record| given.contains(&record.offset));
                    let known = |record| ConsumerRecord { partition: partition.clone(), record, leader_epoch };
                    self.records.extend(assigned.map(known));
                }
                Err(error) => self.errors.push(ConsumerError::corrupt_batch(&partition, base, error)),
            }
        }
    }
}
