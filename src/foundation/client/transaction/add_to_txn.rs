//! Version 1 of transactions (KIP-98): the client adds partitions and groups to a transaction
//! before it writes to them. Brokers before Kafka 4 require this; newer ones accept it.
//!
//! Not here: the producer epoch, which such brokers do not raise by themselves (their producers
//! request it after each transaction).

use super::{TransactionalProducer, TransactionalProducerRequestKind};
use crate::metadata::to_topic_name;
use crate::{ClientStateMachineOutput, DestinationBroker};
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, GroupId, ProducerId,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ProducerIdAndEpoch};
use std::collections::BTreeMap;

impl TransactionalProducer {
    /// Makes the producer compatible with brokers before Kafka 4.
    #[must_use]
    pub fn with_transactions_v1(mut self) -> TransactionalProducer {
        self.adds_partitions = true;
        self
    }

    /// Whether a request of this type has to wait, because one is in flight or was postponed.
    fn defer_if_blocked(
        &self,
        kind: &TransactionalProducerRequestKind,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
    ) -> bool {
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
        }
        now_ms < self.not_before_ms || self.has_in_flight(kind)
    }

    /// Adds partitions to the transaction.
    pub(super) fn add_partitions_to_txn(
        &mut self,
        now_ms: u64,
        coordinator: BrokerId,
        producer: ProducerIdAndEpoch,
        output: &mut ClientStateMachineOutput,
    ) {
        if self.defer_if_blocked(&TransactionalProducerRequestKind::AddPartitions, now_ms, output) {
            return;
        }

        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for partition in self.active.iter().flat_map(|active| active.parts.keys()) {
            topics.entry(&partition.topic).or_default().push(partition.partition);
        }

        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.transactional_id())
            .with_v3_and_below_producer_id(ProducerId(producer.id))
            .with_v3_and_below_producer_epoch(producer.epoch)
            .with_v3_and_below_topics(
                topics
                    .into_iter()
                    .map(|(name, numbers)| {
                        AddPartitionsToTxnTopic::default()
                            .with_name(to_topic_name(name))
                            .with_partitions(numbers)
                    })
                    .collect(),
            );
        let request = Request::AddPartitionsToTxn(request);
        self.send_request(
            output,
            DestinationBroker::Broker(coordinator),
            request,
            TransactionalProducerRequestKind::AddPartitions,
        );
    }

    /// Adds a group to the transaction.
    pub(super) fn add_offsets_to_txn(
        &mut self,
        now_ms: u64,
        coordinator: BrokerId,
        producer: ProducerIdAndEpoch,
        output: &mut ClientStateMachineOutput,
    ) {
        if self.defer_if_blocked(&TransactionalProducerRequestKind::AddOffsets, now_ms, output) {
            return;
        }

        let offsets = self.active.as_ref().and_then(|active| active.transaction.offsets.as_ref());
        let group =
            offsets.map(|offsets| offsets.group.clone()).expect("the transaction has offsets");
        let request = AddOffsetsToTxnRequest::default()
            .with_transactional_id(self.transactional_id())
            .with_producer_id(ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_group_id(GroupId(StrBytes::from_string(group)));
        self.send_request(
            output,
            DestinationBroker::Broker(coordinator),
            Request::AddOffsetsToTxn(request),
            TransactionalProducerRequestKind::AddOffsets,
        );
    }

    pub(super) fn on_add_partitions_response(&mut self, now_ms: u64, response: &Response) {
        let Response::AddPartitionsToTxn(response) = response else { return };
        let topics = response
            .results_by_topic_v3_and_below
            .iter()
            .flat_map(|topic| &topic.results_by_partition);
        let codes = topics.map(|result| ErrorCode::from_code(result.partition_error_code));
        // The others failed only because of one invalid partition.
        let worst = codes
            .filter(|error| !error.is_none())
            .min_by_key(|error| *error == ErrorCode::OperationNotAttempted);
        self.on_add_to_txn_result(now_ms, worst, |active| active.are_partitions_added = true);
    }

    pub(super) fn on_add_offsets_response(&mut self, now_ms: u64, response: &Response) {
        let Response::AddOffsetsToTxn(response) = response else { return };
        let error =
            Some(ErrorCode::from_code(response.error_code)).filter(|error| !error.is_none());
        self.on_add_to_txn_result(now_ms, error, |active| active.is_group_added = true);
    }

    fn on_add_to_txn_result(
        &mut self,
        now_ms: u64,
        error: Option<ErrorCode>,
        done: impl FnOnce(&mut super::ProducerTransactionProgress),
    ) {
        match error {
            None => {
                if let Some(active) = &mut self.active {
                    done(active);
                }
            }
            Some(error) if self.on_coordinator_error(now_ms, error) => {}
            Some(error) => self.fail_transaction(error),
        }
    }
}
