//! A client without a group membership that commits and deletes offsets of a group at random:
//! directly, or in transactions that commit or abort. No particular result is expected, but the
//! coordinator's state has to match its log in any order of these requests.

use super::RANDOM_COMMITS_GROUP;
use crate::clients::pair::merge_outputs;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::{GroupId, OffsetCommitRequest, OffsetDeleteRequest};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_client::member::OffsetAndEpoch;
use kafkarium_client::metadata::{TopicPartition, to_topic_name};
use kafkarium_client::transaction::{
    TransactionRecordsAndOffsets, TransactionalProducer, TxnGroupOffsets, TxnProducerOptions,
};
use kafkarium_client::{
    Client, ClientRequestResult, ClientStateMachineOutput, DestinationBroker, OutgoingClientRequest,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{GROUP_KEY, find_coordinator_request};
use std::collections::BTreeMap;

/// A client repeats an unanswered request after this time, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 1_500;
/// After this long an open transaction is aborted, in milliseconds.
const TRANSACTION_TIMEOUT_MS: i32 = 3_000;
/// Wait before a retry, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 50;
/// The longest pause between two commits, in milliseconds.
const PAUSE_MS_MAX: u64 = 40;
/// The largest offset.
const OFFSET_MAX: u64 = 1_000;

/// Single commits and deletions, without transactions.
#[derive(Debug, Clone, Default)]
struct SimNonTransactionalCommitter {
    coordinator: Option<BrokerId>,
    pending: Option<Request>,
    /// The call in flight, and whether it is FindCoordinator.
    call: Option<(u64, bool)>,
    last_call: u64,
    not_before_ms: u64,
    addresses: Vec<(BrokerId, String, u16)>,
}

impl SimNonTransactionalCommitter {
    /// Sends the pending request, or FindCoordinator if the coordinator is unknown. One call is in
    /// flight at a time.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };
        let Some(pending) = &self.pending else { return output };
        if self.call.is_some() {
            return output;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return output;
        }

        let (to, request) = match self.coordinator {
            Some(coordinator) => (DestinationBroker::Broker(coordinator), pending.clone()),
            None => {
                let request = find_coordinator_request(GROUP_KEY, RANDOM_COMMITS_GROUP);
                (DestinationBroker::Any, Request::FindCoordinator(request))
            }
        };

        self.last_call += 1;
        self.call = Some((self.last_call, self.coordinator.is_none()));
        output.requests.push(OutgoingClientRequest {
            id: self.last_call,
            to,
            request,
            timeout_ms: REQUEST_TIMEOUT_MS,
            expects_response: true,
        });
        output
    }

    /// Ends the call in flight. The pending request is repeated only if it has got no response.
    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some((_, finds_coordinator)) = self.call.take_if(|(sent, _)| *sent == call) else {
            return;
        };
        self.not_before_ms = now_ms + RETRY_BACKOFF_MS;

        match result {
            ClientRequestResult::Response(response) => match *response {
                Response::FindCoordinator(found) if finds_coordinator => {
                    let found = found.coordinators.into_iter().find(|found| found.error_code == 0);
                    if let Some(found) = found {
                        let broker = BrokerId(found.node_id.0);
                        self.addresses.push((
                            broker,
                            found.host.to_string(),
                            u16::try_from(found.port).unwrap_or(0),
                        ));
                        self.coordinator = Some(broker);
                        self.not_before_ms = now_ms;
                    }
                }
                // Done or refused: the next one may go elsewhere.
                Response::OffsetCommit(done) => {
                    let mut parts = done.topics.iter().flat_map(|topic| &topic.partitions);
                    self.finish_request(parts.all(|part| part.error_code == 0));
                }
                Response::OffsetDelete(done) => self.finish_request(done.error_code == 0),
                _ => self.finish_request(false),
            },
            ClientRequestResult::Failed(_) => self.coordinator = None,
        }
    }

    fn finish_request(&mut self, succeeded: bool) {
        self.pending = None;
        if !succeeded {
            self.coordinator = None;
        }
    }
}

/// A simulated client that commits and deletes a group's offsets at random, with and without
/// transactions.
#[derive(Debug, Clone)]
pub struct RandomOffsetCommitter {
    topic: String,
    partitions: i32,
    rng: Prng,
    committer: SimNonTransactionalCommitter,
    producer: TransactionalProducer,
    next_at: Instant,
    pub(super) until: Instant,
}

impl RandomOffsetCommitter {
    /// A client that has committed nothing; the topic has so many partitions.
    pub fn new(
        topic: &str,
        partitions: i32,
        (from, until): (Instant, Instant),
        rng: Prng,
    ) -> RandomOffsetCommitter {
        let options = TxnProducerOptions {
            transactional_id: RANDOM_COMMITS_GROUP.to_owned(),
            transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            retry_backoff_ms: RETRY_BACKOFF_MS,
        };
        RandomOffsetCommitter {
            topic: topic.to_owned(),
            partitions,
            rng,
            committer: SimNonTransactionalCommitter::default(),
            producer: TransactionalProducer::new(options),
            next_at: from,
            until,
        }
    }

    pub(super) fn is_done(&self, now: Instant) -> bool {
        now >= self.until && self.committer.pending.is_none() && !self.producer.has_transaction()
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        (self.next_at < self.until).then_some(self.next_at)
    }

    /// If it is time, draws an offset, and may commit it in a transaction, directly, or both. A
    /// direct request deletes the offset at times.
    pub(super) fn feed_client(&mut self, now: Instant) {
        _ = self.producer.take_outcome();
        if now < self.next_at || now >= self.until {
            return;
        }
        self.next_at = now.plus_millis(self.rng.next_between(1, PAUSE_MS_MAX));

        let partitions = u64::try_from(self.partitions).expect("a few partitions");
        let partition = i32::try_from(self.rng.next_below(partitions)).expect("a few partitions");
        let offset = i64::try_from(self.rng.next_below(OFFSET_MAX)).expect("a small offset");

        if !self.producer.has_transaction() && self.rng.chance(1, 2) {
            let position = OffsetAndEpoch { offset, leader_epoch: -1 };
            let offsets = TxnGroupOffsets {
                group: RANDOM_COMMITS_GROUP.to_owned(),
                member_id: String::new(),
                instance_id: None,
                generation: -1,
                positions: BTreeMap::from([(
                    TopicPartition::new(&self.topic, partition),
                    position,
                )]),
            };
            let commits = self.rng.chance(2, 3);
            self.producer.begin(TransactionRecordsAndOffsets {
                records: Vec::new(),
                offsets: Some(offsets),
                commits,
            });
        }

        if self.committer.pending.is_none() && self.rng.chance(1, 2) {
            let deletes = self.rng.chance(1, 6);
            let request = if deletes {
                self.build_offset_delete(partition)
            } else {
                self.build_offset_commit(partition, offset)
            };
            self.committer.pending = Some(request);
        }
    }

    fn build_offset_commit(&self, partition: i32, offset: i64) -> Request {
        let part = OffsetCommitRequestPartition::default()
            .with_partition_index(partition)
            .with_committed_offset(offset)
            .with_committed_metadata(Some(StrBytes::from_static_str("")));
        let topic = OffsetCommitRequestTopic::default()
            .with_name(to_topic_name(&self.topic))
            .with_partitions(vec![part]);
        Request::OffsetCommit(
            OffsetCommitRequest::default()
                .with_group_id(GroupId(StrBytes::from_static_str(RANDOM_COMMITS_GROUP)))
                .with_generation_id_or_member_epoch(-1)
                .with_topics(vec![topic]),
        )
    }

    fn build_offset_delete(&self, partition: i32) -> Request {
        let part = OffsetDeleteRequestPartition::default().with_partition_index(partition);
        let topic = OffsetDeleteRequestTopic::default()
            .with_name(to_topic_name(&self.topic))
            .with_partitions(vec![part]);
        Request::OffsetDelete(
            OffsetDeleteRequest::default()
                .with_group_id(GroupId(StrBytes::from_static_str(RANDOM_COMMITS_GROUP)))
                .with_topics(vec![topic]),
        )
    }
}

impl Client for RandomOffsetCommitter {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        merge_outputs(self.producer.poll(now_ms), self.committer.poll(now_ms))
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if call.is_multiple_of(2) {
            self.producer.on_result(now_ms, call / 2, result);
        } else {
            self.committer.on_result(now_ms, call / 2, result);
        }
    }
}
