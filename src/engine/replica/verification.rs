//! A leader's state of transactions that are about to start in its partition, between the request
//! to their coordinator and the first record (KIP-890; Kafka's `VerificationGuard` and
//! `VerificationStateEntry`).
//!
//! Invariant: with `transaction.partition.verification.enable`, the first record of a transaction
//! is accepted only with the guard that was created before the request to its coordinator. A marker
//! in between ends the guard, so no record can follow the marker of its own transaction.
//!
//! Guards are not stored: a leader that dies has sent no response yet.

use super::partition::{Replica, VerificationStateEntry};
use super::{
    NO_LEADER_EPOCH, ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, resolve_topic_id,
};
use crate::controller::configs::broker_config_value;
use crate::txn::metadata::TopicPartition;
use kafka_protocol::messages::{ProduceRequest, TopicName};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, ProducerIdAndEpoch, TopicId};
use std::collections::BTreeMap;
use std::sync::Arc;

const ENABLE_CONFIG: &str = "transaction.partition.verification.enable";
/// Older versions of Produce do not know `TRANSACTION_ABORTABLE`.
const TRANSACTION_ABORTABLE_MIN_VERSION: i16 = 11;
/// From this version on Produce adds partitions to the transaction.
pub(crate) const PRODUCE_TXN_V2_VERSION: i16 = 12;

/// Identifies one verification. The first record of a transaction is accepted only with the guard
/// that was created before the request to its coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct VerificationGuard {
    number: u64,
    leader_epoch: i32,
    /// The client uses transaction version 2.
    adds_partitions: bool,
}

/// The coordinators' results for partitions, with the guards from before the requests.
pub(crate) type TxnVerificationResults =
    BTreeMap<PartitionId, Result<VerificationGuard, ErrorCode>>;

/// Whether leaders verify (`transaction.partition.verification.enable`).
pub(crate) fn is_enabled(env: &ReplicaManagerContext) -> bool {
    let setting = broker_config_value(env.image, env.config, env.broker, ENABLE_CONFIG);
    setting.is_none_or(|value| !value.trim().eq_ignore_ascii_case("false"))
}

impl Replica {
    /// Starts to verify a producer. Returns the guard with which it may write afterwards.
    pub(crate) fn begin_verification(
        &mut self,
        producer_id: i64,
        epoch: i16,
        adds_partitions: bool,
    ) -> VerificationGuard {
        let open = self.guards.open.get(&producer_id);
        if open.is_some_and(|open| open.epoch > epoch) {
            // A fenced producer does not replace the guard of the current one
            // (`VerificationStateEntry`): its own is invalid.
            self.guards.last += 1;
            return VerificationGuard {
                number: self.guards.last,
                leader_epoch: self.leader_epoch,
                adds_partitions,
            };
        }

        // Concurrent requests of one producer share a guard, so the second does not invalidate the
        // first.
        let known = open.filter(|open| open.epoch == epoch);
        let number = known.map_or(self.guards.last + 1, |open| open.number);
        self.guards.last = self.guards.last.max(number);
        self.guards.open.insert(
            producer_id,
            VerificationStateEntry { epoch, number, round: self.guards.round },
        );
        VerificationGuard { number, leader_epoch: self.leader_epoch, adds_partitions }
    }

    /// Whether a producer's batch of a transaction may be written.
    ///
    /// # Errors
    /// `INVALID_TXN_STATE` if it was not verified, `NOT_LEADER_OR_FOLLOWER` if the leader epoch has
    /// changed since then, `OUT_OF_ORDER_SEQUENCE_NUMBER` for a client of version 2 that is new
    /// here and does not start with 0.
    pub(crate) fn check_verified(
        &self,
        header: &BatchHeader,
        guard: Option<VerificationGuard>,
    ) -> Result<(), ErrorCode> {
        let producer_id = header.producer_id;
        let epoch = header.producer_epoch;
        if self.log.has_open_transaction(producer_id, epoch) || self.log.is_duplicate_batch(header)
        {
            return Ok(());
        }

        let guard = guard.ok_or(ErrorCode::InvalidTxnState)?;
        if guard.leader_epoch != self.leader_epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if !self.guards.has_guard(producer_id, epoch, guard.number) {
            return Err(ErrorCode::InvalidTxnState);
        }

        if guard.adds_partitions && header.base_sequence > 0 && !self.log.has_producer(producer_id)
        {
            return Err(ErrorCode::OutOfOrderSequenceNumber);
        }
        Ok(())
    }

    /// The producer has started its transaction, or a marker has arrived: removes its guard.
    pub(crate) fn end_verification(&mut self, producer_id: i64) {
        self.guards.open.remove(&producer_id);
    }
}

impl ReplicaManager {
    /// Whether a producer's offsets may be written to a partition of the offsets topic; they start
    /// its transaction there if none is open.
    ///
    /// # Errors
    /// As [`Replica::check_verified`].
    pub(crate) fn check_offsets_verified(
        &mut self,
        id: PartitionId,
        producer: ProducerIdAndEpoch,
        guard: Option<VerificationGuard>,
    ) -> Result<(), ErrorCode> {
        let ProducerIdAndEpoch { id: producer_id, epoch } = producer;
        let replica = self.replica_mut(id).ok_or(ErrorCode::NotCoordinator)?;
        if replica.log.has_open_transaction(producer_id, epoch) {
            return Ok(());
        }

        let guard = guard.ok_or(ErrorCode::InvalidTxnState)?;
        if guard.leader_epoch != replica.leader_epoch {
            return Err(ErrorCode::NotCoordinator);
        }
        if !replica.guards.has_guard(producer_id, epoch, guard.number) {
            return Err(ErrorCode::InvalidTxnState);
        }
        Ok(())
    }

    /// The request to a coordinator that a Produce needs first, if any.
    pub(crate) fn begin_produce_verification(
        &mut self,
        env: &ReplicaManagerContext,
        version: i16,
        request: &ProduceRequest,
    ) -> Option<TxnVerificationRequest> {
        let transactional_id = request.transactional_id.as_ref()?;
        let adds_partitions = version >= PRODUCE_TXN_V2_VERSION;
        // Requests that add partitions always need it.
        if !adds_partitions && !is_enabled(env) {
            return None;
        }

        let mut producer = None;
        let mut partitions = Vec::new();
        let mut refused = Vec::new();
        for topic in &request.topic_data {
            let topic_id = resolve_topic_id(env.image, &topic.name, topic.topic_id);
            for data in &topic.partition_data {
                let partition =
                    PartitionId::new(topic_id.unwrap_or(TopicId(topic.topic_id)), data.index);
                let Some(header) = first_producer_header(data.records.as_ref()) else { continue };
                if !header.is_transactional() {
                    continue;
                }

                let found = topic_id.and_then(|_| {
                    self.find_serving_replica(
                        env,
                        partition,
                        NO_LEADER_EPOCH,
                        RequiredReplicaRole::Leader,
                    )
                });
                if let Err(error) = found {
                    // This broker may become the leader before the response, but has not verified
                    // this partition.
                    refused.push((topic.name.clone(), partition, error));
                    continue;
                }

                let replica = self.replica_mut(partition).expect("just found");
                if replica.log.has_open_transaction(header.producer_id, header.producer_epoch) {
                    continue;
                }
                let batch_producer =
                    ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch };
                if *producer.get_or_insert(batch_producer) != batch_producer {
                    // A second producer in one request is refused at its append.
                    continue;
                }

                let guard = replica.begin_verification(
                    header.producer_id,
                    header.producer_epoch,
                    adds_partitions,
                );
                partitions.push(((Arc::clone(&replica.topic), data.index), partition, guard));
                self.mark_for_maintenance(partition);
            }
        }

        let producer = producer?;
        if partitions.is_empty() {
            return None;
        }
        Some(TxnVerificationRequest {
            id: Arc::from(transactional_id.as_str()),
            producer,
            adds_partitions,
            partitions,
            refused,
        })
    }

    /// Renews the guards before a request is repeated, as in Kafka
    /// (`ReplicaManager.handleProduceAppend`): while the coordinator was busy, the marker of the
    /// previous transaction may have ended them. Only the next response counts, so the new guards
    /// are as safe as the old ones.
    pub(crate) fn renew_verification_guards(&mut self, request: &mut TxnVerificationRequest) {
        let ProducerIdAndEpoch { id: producer_id, epoch } = request.producer;
        for (_, id, guard) in &mut request.partitions {
            if let Some(replica) = self.replica_mut(*id).filter(|replica| replica.is_leader()) {
                *guard = replica.begin_verification(producer_id, epoch, request.adds_partitions);
                self.mark_for_maintenance(*id);
            }
        }
    }

    /// The request to a coordinator for one partition of the offsets topic, which the group
    /// coordinator writes to.
    pub(crate) fn begin_offsets_verification(
        &mut self,
        env: &ReplicaManagerContext,
        id: PartitionId,
        transactional_id: &str,
        producer: ProducerIdAndEpoch,
        adds_partitions: bool,
    ) -> Option<TxnVerificationRequest> {
        if (!adds_partitions && !is_enabled(env))
            || self
                .find_serving_replica(env, id, NO_LEADER_EPOCH, RequiredReplicaRole::Leader)
                .is_err()
        {
            return None;
        }

        let replica = self.replica_mut(id).expect("just found");
        let ProducerIdAndEpoch { id: producer_id, epoch } = producer;
        if replica.log.has_open_transaction(producer_id, epoch) {
            return None;
        }

        let guard = replica.begin_verification(producer_id, epoch, adds_partitions);
        let partitions = vec![((Arc::clone(&replica.topic), id.partition), id, guard)];
        self.mark_for_maintenance(id);
        Some(TxnVerificationRequest {
            id: Arc::from(transactional_id),
            producer,
            adds_partitions,
            partitions,
            refused: Vec::new(),
        })
    }
}

/// The header of a partition's batch, if it is valid and has a producer id.
fn first_producer_header(records: Option<&bytes::Bytes>) -> Option<BatchHeader> {
    Batch::parse_single(records?)
        .ok()
        .map(|batch| batch.header)
        .filter(BatchHeader::has_producer_id)
}

/// The error for a producer that was not verified (`ReplicaManager.handleProduceAppend`).
pub(super) fn to_produce_error(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < TRANSACTION_ABORTABLE_MIN_VERSION => {
            ErrorCode::InvalidTxnState
        }
        ErrorCode::ConcurrentTransactions if version >= PRODUCE_TXN_V2_VERSION => error,
        // These are temporary, and the producer gets an error of Produce that it retries.
        ErrorCode::ConcurrentTransactions
        | ErrorCode::NetworkException
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::NotEnoughReplicas,
        error => error,
    }
}

/// The verification that a request needs before it is handled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TxnVerificationRequest {
    /// The transactional id.
    pub id: Arc<str>,
    /// Producer and epoch.
    pub producer: ProducerIdAndEpoch,
    /// Whether to add the partitions to the transaction; otherwise only verifies them.
    pub adds_partitions: bool,
    /// The partitions, with their guards.
    pub partitions: Vec<(TopicPartition, PartitionId, VerificationGuard)>,
    /// Partitions that the verification omits, because this broker found an error for them.
    pub refused: Vec<(TopicName, PartitionId, ErrorCode)>,
}
