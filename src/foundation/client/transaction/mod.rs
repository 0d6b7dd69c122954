//! A transactional producer with one transaction at a time. It finds its coordinator, gets a
//! producer id and epoch, writes the records, commits the offsets of a group, and ends the
//! transaction. It repeats each step until that succeeds or can no longer succeed (KIP-98, KIP-447,
//! KIP-890).
//!
//! Invariants: a transaction is reported as committed only after the coordinator has confirmed it,
//! and as aborted only if it cannot have been committed. The sequence numbers of each partition
//! start at 0 in each transaction, because each has a new producer epoch. Offsets are sent last; if
//! the group has removed the member before they are accepted, the transaction is aborted.
//!
//! Brokers before Kafka 4 need the partitions of a transaction in advance:
//! [`TransactionalProducer::with_transactions_v1`] sends them (`add_to_txn`). Existing batches are
//! written without re-encoding (`batches`). `input` has the rule for rebalances during a
//! transaction.

mod add_to_txn;
mod batches;
mod input;

pub use input::TransactionInput;

use crate::member::OffsetAndEpoch;
use crate::metadata::{ClientMetadataCache, TopicPartition, to_topic_name};
use crate::producer::{ProducerRecord, is_retriable};
use crate::{
    Client, ClientRequestResult, ClientStateMachineOutput, DestinationBroker, InFlightRequests,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    EndTxnRequest, FindCoordinatorResponse, GroupId, InitProducerIdRequest, ProduceRequest,
    ProducerId, TransactionalId, TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ProducerIdAndEpoch};
use kafkarium_protocol::records::BatchBuilder;
use kafkarium_protocol::requests::{GROUP_KEY, TRANSACTION_KEY, find_coordinator_request};
use std::collections::BTreeMap;

/// The number of batches per partition in which a leader recognises repetitions
/// (`max.in.flight.requests.per.connection` of an idempotent producer).
const IN_FLIGHT_MAX: usize = 5;

/// The options of a transactional producer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TxnProducerOptions {
    /// Its transactional id (`transactional.id`): a new producer with the same id fences the
    /// previous one.
    pub transactional_id: String,
    /// How long a transaction may be open before the coordinator aborts it, in milliseconds
    /// (`transaction.timeout.ms`).
    pub transaction_timeout_ms: i32,
    /// How long to wait for a response, in milliseconds (`request.timeout.ms`).
    pub request_timeout_ms: u64,
    /// The pause before a retry, in milliseconds (`retry.backoff.ms`).
    pub retry_backoff_ms: u64,
}

/// The content of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionRecordsAndOffsets {
    /// The records, each with its partition.
    pub records: Vec<ProducerRecord>,
    /// The committed offsets of a group.
    pub offsets: Option<TxnGroupOffsets>,
    /// Whether it commits; otherwise it aborts.
    pub commits: bool,
}

/// Committed offsets of a group, from a member of it, or from a client without a membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TxnGroupOffsets {
    pub group: String,
    /// The member's id; empty for none.
    pub member_id: String,
    /// Its `group.instance.id`, if it is a static one.
    pub instance_id: Option<String>,
    /// Its generation, or epoch; −1 for none.
    pub generation: i32,
    /// The next offset of each partition.
    pub positions: BTreeMap<TopicPartition, OffsetAndEpoch>,
}

/// How a transaction ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransactionOutcome {
    /// The coordinator has confirmed the commit: the partitions, each with its first offset.
    Committed(Vec<(TopicPartition, i64)>),
    /// It was aborted, or will be.
    Aborted,
    /// The result of the transaction is unknown, with the last error.
    Unknown(ErrorCode),
}

/// A partition's part of a transaction: batches that are sent in order.
#[derive(Debug, Clone)]
struct TxnPartitionBatches {
    batches: Vec<Batch>,
    not_before_ms: u64,
    /// The number of batches in flight; at most one unless there are many to write.
    in_flight: usize,
    /// A batch was not written. Responses for later ones are ignored, and all are sent again from
    /// the failed one on.
    is_recovering: bool,
    /// The first offset of each batch that was written.
    base_offsets: Vec<i64>,
}

impl TxnPartitionBatches {
    fn new(batches: Vec<Batch>) -> TxnPartitionBatches {
        TxnPartitionBatches {
            batches,
            not_before_ms: 0,
            in_flight: 0,
            is_recovering: false,
            base_offsets: Vec::new(),
        }
    }

    /// Whether every batch was written.
    fn is_written(&self) -> bool {
        self.base_offsets.len() == self.batches.len()
    }

    /// The batches that can be sent now, in order.
    fn sendable_batches(&mut self) -> &[Batch] {
        self.is_recovering &= self.in_flight > 0;
        let sent = self.base_offsets.len() + self.in_flight;
        let capacity = if self.is_recovering { 0 } else { IN_FLIGHT_MAX - self.in_flight };
        &self.batches[sent..(sent + capacity).min(self.batches.len())]
    }
}

#[derive(Debug, Clone)]
struct ProducerTransactionProgress {
    transaction: TransactionRecordsAndOffsets,
    /// Batches that are written instead of records.
    raw_batches: BTreeMap<TopicPartition, Vec<Batch>>,
    parts: BTreeMap<TopicPartition, TxnPartitionBatches>,
    /// The metadata of committed offsets, by partition.
    commit_metadata: BTreeMap<TopicPartition, String>,
    /// The caller provides the group's offsets after everything is written.
    awaits_offsets: bool,
    are_partitions_added: bool,
    is_group_added: bool,
    are_offsets_committed: bool,
    /// The group has removed the member, so accepted offsets no longer prove its membership.
    was_member_removed: bool,
    is_ending: bool,
}

impl ProducerTransactionProgress {
    fn new(transaction: TransactionRecordsAndOffsets) -> ProducerTransactionProgress {
        ProducerTransactionProgress {
            are_offsets_committed: transaction.offsets.is_none(),
            transaction,
            raw_batches: BTreeMap::new(),
            parts: BTreeMap::new(),
            commit_metadata: BTreeMap::new(),
            awaits_offsets: false,
            are_partitions_added: false,
            is_group_added: false,
            was_member_removed: false,
            is_ending: false,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum TransactionalProducerRequestKind {
    Metadata,
    Coordinator,
    ProducerId,
    AddPartitions,
    Produce(TopicPartition),
    GroupCoordinator,
    AddOffsets,
    Offsets,
    End,
}

/// A producer that writes records and a group's offsets in transactions, one transaction at a time.
#[derive(Debug, Clone)]
pub struct TransactionalProducer {
    options: TxnProducerOptions,
    metadata: ClientMetadataCache,
    topics: Vec<String>,
    coordinator: Option<BrokerId>,
    /// The coordinator of the group in the transaction.
    group_coordinator: Option<BrokerId>,
    producer: Option<ProducerIdAndEpoch>,
    active: Option<ProducerTransactionProgress>,
    calls: InFlightRequests<TransactionalProducerRequestKind>,
    needs_metadata: bool,
    metadata_not_before_ms: u64,
    not_before_ms: u64,
    outcome: Option<TransactionOutcome>,
    /// Partitions and groups have to be added to a transaction first.
    adds_partitions: bool,
    /// The reason why the last transaction was aborted.
    abort_reason: Option<ErrorCode>,
    /// A response that no correct cluster returns.
    unexpected_error: Option<ErrorCode>,
    addresses: Vec<(BrokerId, String, u16)>,
}

impl TransactionalProducer {
    /// A producer that has not started.
    pub fn new(options: TxnProducerOptions) -> TransactionalProducer {
        TransactionalProducer {
            options,
            metadata: ClientMetadataCache::default(),
            topics: Vec::new(),
            coordinator: None,
            group_coordinator: None,
            producer: None,
            active: None,
            calls: InFlightRequests::starting_after_id(0),
            needs_metadata: true,
            metadata_not_before_ms: 0,
            not_before_ms: 0,
            outcome: None,
            adds_partitions: false,
            abort_reason: None,
            unexpected_error: None,
            addresses: Vec::new(),
        }
    }

    /// Starts a transaction.
    ///
    /// # Panics
    /// If another transaction has not ended, or a record has no partition.
    pub fn begin(&mut self, transaction: TransactionRecordsAndOffsets) {
        assert!(self.active.is_none() && self.outcome.is_none(), "one transaction at a time");
        for record in &transaction.records {
            assert!(record.partition.is_some(), "a record of a transaction names its partition");
            self.track_topic(&record.topic);
        }
        self.active = Some(ProducerTransactionProgress::new(transaction));
    }

    /// Sets the metadata for the committed offset of each of these partitions in the current
    /// transaction.
    ///
    /// # Panics
    /// If there is no transaction.
    pub fn set_commit_metadata(&mut self, commit_metadata: BTreeMap<TopicPartition, String>) {
        self.active.as_mut().expect("a transaction is in progress").commit_metadata =
            commit_metadata;
    }

    /// Notes that the group has removed the member of the current transaction. The transaction then
    /// aborts, unless its offsets were accepted before.
    ///
    /// The coordinator alone does not ensure that. It compares only the member id and the
    /// generation, and the member can return with both: the generations of an empty group start
    /// again when it changes its protocol.
    pub fn on_member_removed(&mut self) {
        if let Some(active) = &mut self.active {
            active.was_member_removed = true;
        }
    }

    fn track_topic(&mut self, topic: &str) {
        if !self.topics.iter().any(|known| known == topic) {
            self.topics.push(topic.to_owned());
            self.needs_metadata = true;
        }
    }

    /// Whether a transaction is in progress, or its outcome was not taken yet.
    pub fn has_transaction(&self) -> bool {
        self.active.is_some() || self.outcome.is_some()
    }

    /// The outcome of the transaction, when it has ended.
    pub fn take_outcome(&mut self) -> Option<TransactionOutcome> {
        self.outcome.take()
    }

    /// The reason why the last transaction was aborted, as Kafka's error.
    pub fn last_abort_reason(&self) -> Option<ErrorCode> {
        self.abort_reason
    }

    /// An error that a correct producer never gets from a correct cluster.
    pub fn last_unexpected_error(&self) -> Option<ErrorCode> {
        self.unexpected_error
    }

    fn send_request(
        &mut self,
        output: &mut ClientStateMachineOutput,
        to: DestinationBroker,
        request: Request,
        pending: TransactionalProducerRequestKind,
    ) {
        self.calls.send(output, to, request, self.options.request_timeout_ms, Some(pending));
    }

    fn has_in_flight(&self, kind: &TransactionalProducerRequestKind) -> bool {
        self.calls.any(|pending| pending == kind)
    }

    fn transactional_id(&self) -> TransactionalId {
        TransactionalId(StrBytes::from_string(self.options.transactional_id.clone()))
    }

    /// Finds the coordinator and gets a producer id. Returns both when they are known.
    fn ensure_initialized(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
    ) -> Option<(BrokerId, ProducerIdAndEpoch)> {
        if let (Some(coordinator), Some(producer)) = (self.coordinator, self.producer) {
            return Some((coordinator, producer));
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return None;
        }

        match self.coordinator {
            None if !self.has_in_flight(&TransactionalProducerRequestKind::Coordinator) => {
                let request = find_coordinator_request(TRANSACTION_KEY, &self.transactional_id());
                self.send_request(
                    output,
                    DestinationBroker::Any,
                    Request::FindCoordinator(request),
                    TransactionalProducerRequestKind::Coordinator,
                );
            }
            Some(coordinator)
                if !self.has_in_flight(&TransactionalProducerRequestKind::ProducerId) =>
            {
                let request = InitProducerIdRequest::default()
                    .with_transactional_id(Some(self.transactional_id()))
                    .with_transaction_timeout_ms(self.options.transaction_timeout_ms)
                    .with_producer_id(ProducerId(-1))
                    .with_producer_epoch(-1);
                self.send_request(
                    output,
                    DestinationBroker::Broker(coordinator),
                    Request::InitProducerId(request),
                    TransactionalProducerRequestKind::ProducerId,
                );
            }
            _ => {}
        }
        None
    }

    /// Sends the next requests of the active transaction.
    fn advance_transaction(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let Some((coordinator, producer)) = self.ensure_initialized(now_ms, output) else { return };
        let active = self.active.as_mut().expect("a transaction is active");
        if active.parts.is_empty() {
            active.parts = build_batches(&active.transaction.records, producer);
            active
                .parts
                .extend(batches::with_producer_and_sequences(&active.raw_batches, producer));
        }

        // The steps follow each other: the batches, the group's offsets, and the end.
        let is_written = active.parts.values().all(|part| part.is_written());
        if !is_written && !active.is_ending {
            if self.adds_partitions && !active.are_partitions_added {
                self.add_partitions_to_txn(now_ms, coordinator, producer, output);
                return;
            }
            self.send_batches(now_ms, output);
            return;
        }
        if active.awaits_offsets && !active.is_ending {
            return;
        }

        if !active.are_offsets_committed && !active.is_ending {
            if self.adds_partitions && !active.is_group_added {
                self.add_offsets_to_txn(now_ms, coordinator, producer, output);
                return;
            }
            self.send_offsets(now_ms, producer, output);
            return;
        }

        active.is_ending = true;
        let commits = active.transaction.commits;
        if self.has_in_flight(&TransactionalProducerRequestKind::End) {
            return;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return;
        }

        let request = EndTxnRequest::default()
            .with_transactional_id(self.transactional_id())
            .with_producer_id(ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_committed(commits);
        self.send_request(
            output,
            DestinationBroker::Broker(coordinator),
            Request::EndTxn(request),
            TransactionalProducerRequestKind::End,
        );
    }

    /// Sends each batch that is ready to its partition's leader, in a request of its own.
    fn send_batches(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let active = self.active.as_mut().expect("a transaction is active");
        let mut ready = Vec::new();
        for (partition, part) in &mut active.parts {
            if part.sendable_batches().is_empty() {
                continue;
            }
            if now_ms < part.not_before_ms {
                output.wake_at(part.not_before_ms);
                continue;
            }
            match self.metadata.leader(partition) {
                Some(leader) => {
                    let before = ready.len();
                    ready.extend(
                        part.sendable_batches()
                            .iter()
                            .map(|batch| (leader, partition.clone(), batch.to_bytes())),
                    );
                    part.in_flight += ready.len() - before;
                }
                None => self.needs_metadata = true,
            }
        }

        for (leader, partition, bytes) in ready {
            let part = PartitionProduceData::default()
                .with_index(partition.partition)
                .with_records(Some(bytes));
            let topic = TopicProduceData::default()
                .with_name(to_topic_name(&partition.topic))
                .with_partition_data(vec![part]);
            let request = ProduceRequest::default()
                .with_transactional_id(Some(self.transactional_id()))
                .with_acks(-1)
                .with_timeout_ms(i32::try_from(self.options.request_timeout_ms).unwrap_or(i32::MAX))
                .with_topic_data(vec![topic]);
            self.send_request(
                output,
                DestinationBroker::Broker(leader),
                Request::Produce(request),
                TransactionalProducerRequestKind::Produce(partition),
            );
        }
    }

    /// Finds the group's coordinator, and sends it the offsets.
    fn send_offsets(
        &mut self,
        now_ms: u64,
        producer: ProducerIdAndEpoch,
        output: &mut ClientStateMachineOutput,
    ) {
        if self.has_in_flight(&TransactionalProducerRequestKind::Offsets)
            || self.has_in_flight(&TransactionalProducerRequestKind::GroupCoordinator)
        {
            return;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return;
        }

        let active = self.active.as_ref().expect("a transaction is active");
        let offsets = active.transaction.offsets.as_ref().expect("the transaction has offsets");
        let text = |text: &str| StrBytes::from_string(text.to_owned());
        let Some(coordinator) = self.group_coordinator else {
            let request = find_coordinator_request(GROUP_KEY, &offsets.group);
            self.send_request(
                output,
                DestinationBroker::Any,
                Request::FindCoordinator(request),
                TransactionalProducerRequestKind::GroupCoordinator,
            );
            return;
        };

        let mut topics: BTreeMap<&str, Vec<TxnOffsetCommitRequestPartition>> = BTreeMap::new();
        for (partition, position) in &offsets.positions {
            let metadata = active.commit_metadata.get(partition).map_or("", String::as_str);
            let part = TxnOffsetCommitRequestPartition::default()
                .with_partition_index(partition.partition)
                .with_committed_offset(position.offset)
                .with_committed_leader_epoch(position.leader_epoch)
                .with_committed_metadata(Some(text(metadata)));
            topics.entry(&partition.topic).or_default().push(part);
        }

        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.transactional_id())
            .with_group_id(GroupId(text(&offsets.group)))
            .with_producer_id(ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_generation_id_or_member_epoch(offsets.generation)
            .with_member_id(text(&offsets.member_id))
            .with_group_instance_id(offsets.instance_id.as_deref().map(text))
            .with_topics(
                topics
                    .into_iter()
                    .map(|(name, partitions)| {
                        TxnOffsetCommitRequestTopic::default()
                            .with_name(to_topic_name(name))
                            .with_partitions(partitions)
                    })
                    .collect(),
            );
        self.send_request(
            output,
            DestinationBroker::Broker(coordinator),
            Request::TxnOffsetCommit(request),
            TransactionalProducerRequestKind::Offsets,
        );
    }

    /// Handles TxnOffsetCommit by its first error: the request is repeated, or the transaction is
    /// aborted or fails.
    fn on_offset_commit_response(&mut self, now_ms: u64, response: &Response) {
        let Response::TxnOffsetCommit(response) = response else { return };
        let codes =
            response.topics.iter().flat_map(|topic| &topic.partitions).map(|part| part.error_code);
        let first_error = codes.map(ErrorCode::from_code).find(|error| *error != ErrorCode::None);
        let Some(active) = &mut self.active else { return };

        match first_error {
            None if !active.was_member_removed => active.are_offsets_committed = true,
            Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) => {
                self.group_coordinator = None;
                self.back_off(now_ms);
            }
            // The member was removed from the group, or the transaction cannot continue: it is
            // aborted.
            None
            | Some(
                ErrorCode::IllegalGeneration
                | ErrorCode::UnknownMemberId
                | ErrorCode::StaleMemberEpoch
                | ErrorCode::FencedMemberEpoch
                | ErrorCode::FencedInstanceId
                | ErrorCode::RebalanceInProgress
                | ErrorCode::TransactionAbortable,
            ) => {
                active.transaction.commits = false;
                active.is_ending = true;
            }
            Some(ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorLoadInProgress) => {
                self.back_off(now_ms)
            }
            Some(error) if is_retriable(error) => self.back_off(now_ms),
            Some(error) => self.fail_transaction(error),
        }
    }

    fn finish_with_outcome(&mut self, outcome: TransactionOutcome) {
        self.active = None;
        // Requests in flight belong to a transaction that has ended.
        self.calls.pending.retain(|_, pending| {
            matches!(
                pending,
                TransactionalProducerRequestKind::Metadata
                    | TransactionalProducerRequestKind::Coordinator
                    | TransactionalProducerRequestKind::ProducerId
            )
        });
        self.outcome = Some(outcome);
    }

    /// The coordinator has ended this transaction: a new epoch aborts an open one.
    fn fail_transaction(&mut self, error: ErrorCode) {
        let Some(active) = &self.active else { return };
        let may_be_committed = active.is_ending && active.transaction.commits;
        self.abort_reason = Some(error);
        self.producer = None;
        self.finish_with_outcome(if may_be_committed {
            TransactionOutcome::Unknown(error)
        } else {
            TransactionOutcome::Aborted
        });
    }

    fn back_off(&mut self, now_ms: u64) {
        self.not_before_ms = now_ms + self.options.retry_backoff_ms;
    }

    /// Handles a coordinator's error. Returns true if a retry can succeed.
    fn on_coordinator_error(&mut self, now_ms: u64, error: ErrorCode) -> bool {
        self.back_off(now_ms);
        match error {
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => {
                self.coordinator = None;
                true
            }
            ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorLoadInProgress => true,
            error => is_retriable(error),
        }
    }

    fn on_produce_response(
        &mut self,
        now_ms: u64,
        partition: &TopicPartition,
        response: &Response,
    ) {
        let Response::Produce(response) = response else { return };
        let found = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let Some(result) = found else {
            self.schedule_write_retry(now_ms, partition);
            return;
        };
        let Some(part) = self.active.as_mut().and_then(|active| active.parts.get_mut(partition))
        else {
            return;
        };

        let error = ErrorCode::from_code(result.error_code);
        let is_written = matches!(error, ErrorCode::None | ErrorCode::DuplicateSequenceNumber);
        if part.is_recovering && (is_written || error == ErrorCode::OutOfOrderSequenceNumber) {
            part.in_flight -= 1;
        } else if is_written {
            part.in_flight -= 1;
            part.base_offsets.push(result.base_offset);
        } else {
            self.on_produce_error(now_ms, partition, error, result);
        }
    }

    fn on_produce_error(
        &mut self,
        now_ms: u64,
        partition: &TopicPartition,
        error: ErrorCode,
        result: &PartitionProduceResponse,
    ) {
        if is_retriable(error)
            || matches!(
                error,
                ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorLoadInProgress
            )
        {
            let leader = result.current_leader.leader_id.0;
            let epoch = result.current_leader.leader_epoch;
            let is_hinted =
                leader >= 0 && self.metadata.apply_leader_hint(partition, BrokerId(leader), epoch);
            self.needs_metadata |= !is_hinted;
            self.schedule_write_retry(now_ms, partition);
            return;
        }

        if matches!(error, ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId) {
            self.unexpected_error.get_or_insert(error);
        }
        self.fail_transaction(error);
    }

    fn schedule_write_retry(&mut self, now_ms: u64, partition: &TopicPartition) {
        let not_before_ms = now_ms + self.options.retry_backoff_ms;
        if let Some(part) = self.active.as_mut().and_then(|active| active.parts.get_mut(partition))
        {
            part.in_flight -= 1;
            part.is_recovering = true;
            part.not_before_ms = not_before_ms;
        }
    }

    /// The coordinator in the response, if there is one.
    fn extract_coordinator(&mut self, response: &FindCoordinatorResponse) -> Option<BrokerId> {
        let found = response.coordinators.first().filter(|found| found.error_code == 0)?;
        let broker = BrokerId(found.node_id.0);
        self.addresses.push((
            broker,
            found.host.to_string(),
            u16::try_from(found.port).unwrap_or(0),
        ));
        Some(broker)
    }

    /// Reports the outcome of the transaction that the coordinator has ended, and adopts the
    /// producer id and epoch of its response.
    fn on_transaction_ended(&mut self, producer_id: i64, producer_epoch: i16) {
        let Some(active) = &self.active else { return };
        let outcome = if active.transaction.commits {
            let offsets = active.parts.iter().map(|(partition, part)| {
                let first = part.base_offsets.first().expect("it was written before it ended");
                (partition.clone(), *first)
            });
            TransactionOutcome::Committed(offsets.collect())
        } else {
            TransactionOutcome::Aborted
        };

        // The response of version 1 has no new epoch: the producer requests one.
        self.producer = (producer_id >= 0)
            .then_some(ProducerIdAndEpoch { id: producer_id, epoch: producer_epoch });
        self.finish_with_outcome(outcome);
    }

    /// Handles a response according to the request that was `pending`.
    fn on_response(
        &mut self,
        now_ms: u64,
        pending: TransactionalProducerRequestKind,
        response: Response,
    ) {
        match (pending, response) {
            (TransactionalProducerRequestKind::Metadata, response) => {
                self.addresses.extend(self.metadata.update(&response));
                self.metadata_not_before_ms = now_ms + self.options.retry_backoff_ms;
            }
            (
                TransactionalProducerRequestKind::Coordinator,
                Response::FindCoordinator(response),
            ) => {
                self.back_off(now_ms);
                if let Some(broker) = self.extract_coordinator(&response) {
                    self.coordinator = Some(broker);
                    self.not_before_ms = now_ms;
                }
            }
            (TransactionalProducerRequestKind::ProducerId, Response::InitProducerId(given)) => {
                match ErrorCode::from_code(given.error_code) {
                    ErrorCode::None => {
                        self.producer = Some(ProducerIdAndEpoch {
                            id: given.producer_id.0,
                            epoch: given.producer_epoch,
                        })
                    }
                    error => {
                        self.on_coordinator_error(now_ms, error);
                    }
                }
            }

            (TransactionalProducerRequestKind::Produce(partition), response) => {
                self.on_produce_response(now_ms, &partition, &response)
            }

            (
                TransactionalProducerRequestKind::GroupCoordinator,
                Response::FindCoordinator(response),
            ) => {
                self.back_off(now_ms);
                if let Some(broker) = self.extract_coordinator(&response) {
                    self.group_coordinator = Some(broker);
                    self.not_before_ms = now_ms;
                }
            }
            (TransactionalProducerRequestKind::AddPartitions, response) => {
                self.on_add_partitions_response(now_ms, &response)
            }
            (TransactionalProducerRequestKind::AddOffsets, response) => {
                self.on_add_offsets_response(now_ms, &response)
            }
            (TransactionalProducerRequestKind::Offsets, response) => {
                self.on_offset_commit_response(now_ms, &response)
            }

            (TransactionalProducerRequestKind::End, Response::EndTxn(response)) => {
                match ErrorCode::from_code(response.error_code) {
                    ErrorCode::None => {
                        self.on_transaction_ended(response.producer_id.0, response.producer_epoch);
                    }
                    error => {
                        if !self.on_coordinator_error(now_ms, error) {
                            self.fail_transaction(error);
                        }
                    }
                }
            }
            // A response of another type counts as a failure.
            (pending, _) => self.on_request_failure(now_ms, pending),
        }
    }

    /// Schedules the retry of a request without a response. Its coordinator or leader may have
    /// changed, and is looked up again.
    fn on_request_failure(&mut self, now_ms: u64, pending: TransactionalProducerRequestKind) {
        match pending {
            TransactionalProducerRequestKind::Metadata => {
                self.needs_metadata = true;
                self.metadata_not_before_ms = now_ms + self.options.retry_backoff_ms;
            }
            TransactionalProducerRequestKind::Coordinator
            | TransactionalProducerRequestKind::GroupCoordinator => self.back_off(now_ms),
            TransactionalProducerRequestKind::Offsets => {
                self.group_coordinator = None;
                self.back_off(now_ms);
            }
            TransactionalProducerRequestKind::ProducerId
            | TransactionalProducerRequestKind::AddPartitions
            | TransactionalProducerRequestKind::AddOffsets
            | TransactionalProducerRequestKind::End => {
                self.coordinator = None;
                self.back_off(now_ms);
            }
            TransactionalProducerRequestKind::Produce(partition) => {
                self.needs_metadata = true;
                self.schedule_write_retry(now_ms, &partition);
            }
        }
    }
}

impl Client for TransactionalProducer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };
        if self.active.is_some() {
            self.advance_transaction(now_ms, &mut output);
        }

        if self.needs_metadata
            && !self.topics.is_empty()
            && !self.has_in_flight(&TransactionalProducerRequestKind::Metadata)
        {
            if now_ms >= self.metadata_not_before_ms {
                self.needs_metadata = false;
                let request = ClientMetadataCache::build_request(Some(&self.topics), false);
                self.send_request(
                    &mut output,
                    DestinationBroker::Any,
                    request,
                    TransactionalProducerRequestKind::Metadata,
                );
            } else {
                output.wake_at(self.metadata_not_before_ms);
            }
        }
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(pending) = self.calls.pending.remove(&call) else { return };
        match result {
            ClientRequestResult::Response(response) => self.on_response(now_ms, pending, *response),
            ClientRequestResult::Failed(_) => self.on_request_failure(now_ms, pending),
        }
    }
}

/// One batch for each partition, each the first of the producer epoch there.
fn build_batches(
    records: &[ProducerRecord],
    ProducerIdAndEpoch { id, epoch }: ProducerIdAndEpoch,
) -> BTreeMap<TopicPartition, TxnPartitionBatches> {
    let mut builders: BTreeMap<TopicPartition, BatchBuilder> = BTreeMap::new();
    for record in records {
        let partition =
            TopicPartition::new(&record.topic, record.partition.expect("a partition is named"));
        let builder = builders.entry(partition).or_insert_with(|| {
            BatchBuilder::new().with_producer(id, epoch, 0).mark_transactional()
        });
        builder.push(
            record.timestamp_ms,
            record.key.as_deref(),
            record.value.as_deref(),
            &record.headers,
        );
    }

    let part = |(partition, builder): (TopicPartition, BatchBuilder)| {
        (partition, TxnPartitionBatches::new(vec![builder.build().expect("an uncompressed batch")]))
    };
    builders.into_iter().map(part).collect()
}
