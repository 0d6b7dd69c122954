//! Transactions and producers as coordinators and leaders describe them (KIP-664).

use super::PolledClusterState;
use kafka_protocol::messages::describe_producers_response::ProducerState;
use kafka_protocol::messages::{DescribeTransactionsResponse, ListTransactionsResponse};
use kafkarium_base::log_summary::{DescribedProducerState, ProducerStateDetail};
use kafkarium_engine::txn::metadata::{TransactionMetadata, TransactionStatus};
use kafkarium_engine::txn::snapshot::TransactionalIdSnapshot;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::AttachedClusterDataKind;
use std::collections::BTreeMap;
use std::sync::Arc;

/// No response says which partition of `__transaction_state` stores a transactional id.
const UNKNOWN_PARTITION: i32 = -1;

/// Kafka's names of the states (`TransactionState`).
fn parse_transaction_state(name: &str) -> TransactionStatus {
    match name {
        "Ongoing" => TransactionStatus::Ongoing,
        "PrepareCommit" => TransactionStatus::PrepareCommit,
        "PrepareAbort" | "PrepareEpochFence" => TransactionStatus::PrepareAbort,
        "CompleteCommit" => TransactionStatus::CompleteCommit,
        "CompleteAbort" => TransactionStatus::CompleteAbort,
        _ => TransactionStatus::Empty,
    }
}

/// A producer of a partition.
pub(super) fn to_producer_detail(reported: &ProducerState) -> ProducerStateDetail {
    ProducerStateDetail {
        summary: DescribedProducerState {
            producer_id: reported.producer_id.0,
            producer_epoch: i16::try_from(reported.producer_epoch).unwrap_or(i16::MAX),
            last_sequence: reported.last_sequence,
            last_timestamp: reported.last_timestamp,
            coordinator_epoch: reported.coordinator_epoch,
            transaction_start_offset: reported.current_txn_start_offset,
        },
        last_offset: None,
    }
}

impl PolledClusterState {
    /// Stores the transactional ids that a broker coordinates.
    pub(crate) fn on_list_transactions(
        &mut self,
        broker: BrokerId,
        response: &ListTransactionsResponse,
    ) {
        if !self.check_success(
            AttachedClusterDataKind::Transactions,
            response.error_code,
            "Describe on the transactional ids shows them",
        ) {
            return;
        }
        self.mark_data_available(AttachedClusterDataKind::Transactions);
        self.updated_brokers.insert(broker);

        // The list has only producer ids and states, so the details of a known id are kept.
        let mut known = self.transactions.remove(&broker).unwrap_or_default();
        let mut reported = BTreeMap::new();
        for state in &response.transaction_states {
            let id: Arc<str> = Arc::from(state.transactional_id.as_str());
            let status = parse_transaction_state(state.transaction_state.as_str());
            let mut one = known.remove(&id).unwrap_or_else(|| TransactionalIdSnapshot {
                id: Arc::clone(&id),
                partition: UNKNOWN_PARTITION,
                state: TransactionMetadata {
                    producer_id: state.producer_id.0,
                    previous_producer_id: -1,
                    next_producer_id: -1,
                    producer_epoch: -1,
                    last_producer_epoch: -1,
                    timeout_ms: 0,
                    status,
                    partitions: Default::default(),
                    started_at_ms: -1,
                    updated_at_ms: -1,
                    client_version: 0,
                },
            });

            // The start that was described belongs to the previous transaction.
            if status != one.state.status && status == TransactionStatus::Ongoing {
                one.state.started_at_ms = -1;
            }
            one.state.status = status;
            one.state.producer_id = state.producer_id.0;
            reported.insert(id, one);
        }
        self.transactions.insert(broker, reported);
    }

    /// Adds the details of transactions to the ids that the broker has listed.
    pub(crate) fn on_describe_transactions(
        &mut self,
        broker: BrokerId,
        response: &DescribeTransactionsResponse,
    ) {
        for reported in &response.transaction_states {
            if !self.check_success(
                AttachedClusterDataKind::Transactions,
                reported.error_code,
                "Describe on the transactional ids shows them",
            ) {
                continue;
            }
            let id = reported.transactional_id.as_str();
            let Some(known) =
                self.transactions.get_mut(&broker).and_then(|known| known.get_mut(id))
            else {
                continue;
            };

            let state = &mut known.state;
            state.status = parse_transaction_state(reported.transaction_state.as_str());
            state.producer_id = reported.producer_id.0;
            state.producer_epoch = reported.producer_epoch;
            state.timeout_ms = reported.transaction_timeout_ms;
            state.started_at_ms = reported.transaction_start_time_ms;

            state.partitions.clear();
            for topic in &reported.topics {
                let name: Arc<str> = Arc::from(topic.topic.0.as_str());
                state
                    .partitions
                    .extend(topic.partitions.iter().map(|number| (Arc::clone(&name), *number)));
            }
            self.updated_brokers.insert(broker);
        }
    }
}
