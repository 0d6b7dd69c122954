//! Appends to the partitions that this broker leads: records of clients, and of its own
//! coordinators (Kafka's `ReplicaManager.appendRecords` and `Partition.appendRecordsToLeader`).
//!
//! Invariants: only a leader appends, and with acks=all or [`BelowMinIsr::Refuse`] only if enough
//! replicas are in sync. The first batch of a client's transaction needs the confirmation of its
//! coordinator, unless verification is disabled (`verification.rs`). The log validates batches
//! (`log/append/validation/mod.rs`).

use super::verification::{self, VerificationGuard, to_produce_error};
use super::{NO_LEADER_EPOCH, ReplicaManager, ReplicaManagerContext, RequiredReplicaRole};
use crate::io::Ctx;
use crate::log::{AppendError, InvalidRecordError};
use crate::observe::EventKind;
use bytes::Bytes;
use kafkarium_protocol::batch::{Batch, BatchError};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;

/// A producer waits for all in-sync replicas.
const ACKS_ALL: i16 = -1;
/// A producer waits for the leader.
pub(crate) const ACKS_LEADER: i16 = 1;
/// A producer gets no response.
pub(crate) const ACKS_NONE: i16 = 0;

/// The number of the zstd codec, which versions of Produce below 7 do not know.
const ZSTD: i16 = 4;
const ZSTD_MIN_VERSION: i16 = 7;
/// Older versions of Produce do not know `KAFKA_STORAGE_ERROR` (KIP-112).
const STORAGE_ERROR_MIN_VERSION: i16 = 4;

/// The fields of a Produce request for all its partitions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProduceRequestFields {
    /// −1 for all in-sync replicas, 1 for the leader, 0 for no response.
    pub acks: i16,
    /// The version of the request.
    pub version: i16,
    /// Without a transactional id no batch may be part of a transaction.
    pub has_transactional_id: bool,
}

/// A client's batch that was appended, now or before.
#[derive(Debug)]
pub(crate) struct ProduceAppendResult {
    pub first_offset: i64,
    pub next_offset: i64,
    /// −1 if the topic keeps the producers' timestamps.
    pub log_append_time_ms: i64,
    pub log_start: i64,
    /// An idempotent producer had sent it before.
    pub is_duplicate: bool,
}

/// What happens to a coordinator's write while the ISR is smaller than `min.insync.replicas`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BelowMinIsr {
    /// It is refused, like a write with `acks=all`.
    Refuse,
    /// It is appended and times out, and still takes effect when a replica returns. Kafka's
    /// coordinators of groups and share partitions write with `acks=1`, and watch the high
    /// watermark themselves (`CoordinatorPartitionWriter`).
    Append,
}

/// Why a client's batch was not appended.
#[derive(Debug)]
pub(crate) struct ProduceAppendError {
    pub code: ErrorCode,
    pub message: Option<String>,
    /// The records at fault, if the log names them.
    pub record_errors: Vec<InvalidRecordError>,
    /// The log start offset, if the response has it; else −1.
    pub log_start: i64,
}

impl ProduceAppendError {
    /// An error with only a code.
    pub(crate) fn from_code(code: ErrorCode) -> ProduceAppendError {
        ProduceAppendError { code, message: None, record_errors: Vec::new(), log_start: -1 }
    }

    /// The error of a log, with the log start offset, except for batches that it does not analyse
    /// (`ReplicaManager.appendToLocalLog`).
    fn from_log_error(error: impl Into<ProduceAppendError>, log_start: i64) -> ProduceAppendError {
        let produce_error = error.into();
        match produce_error.code {
            ErrorCode::MessageTooLarge
            | ErrorCode::CorruptMessage
            | ErrorCode::NotLeaderOrFollower => produce_error,
            _ => ProduceAppendError { log_start, ..produce_error },
        }
    }
}

impl From<ErrorCode> for ProduceAppendError {
    fn from(code: ErrorCode) -> ProduceAppendError {
        ProduceAppendError::from_code(code)
    }
}

impl From<BatchError> for ProduceAppendError {
    fn from(error: BatchError) -> ProduceAppendError {
        ProduceAppendError {
            message: Some(error.to_string()),
            ..ProduceAppendError::from_code(error.code())
        }
    }
}

impl From<AppendError> for ProduceAppendError {
    fn from(error: AppendError) -> ProduceAppendError {
        ProduceAppendError {
            message: Some(error.message),
            record_errors: error.record_errors,
            ..ProduceAppendError::from_code(error.code)
        }
    }
}

impl ReplicaManager {
    /// Appends a client's batch. `verification` is the result of its transaction's coordinator;
    /// `None` if it was not asked.
    ///
    /// # Errors
    /// Why this broker refuses it, as in Kafka's `ReplicaManager`.
    pub(crate) fn append_from_client(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        records: Option<&Bytes>,
        params: ProduceRequestFields,
        verification: Result<Option<VerificationGuard>, ErrorCode>,
    ) -> Result<ProduceAppendResult, ProduceAppendError> {
        let guard = verification
            .map_err(|error| self.on_verification_failed(cx, id, records, error, params.version))?;
        if !matches!(params.acks, ACKS_ALL | ACKS_NONE | ACKS_LEADER) {
            return Err(ProduceAppendError::from_code(ErrorCode::InvalidRequiredAcks));
        }

        if let Err(code) = self.check_leader_and_isr(cx, env, id, params.acks) {
            self.track_rejected_batch(cx, id, records, code);
            return Err(ProduceAppendError::from_code(code));
        }
        let replica = self.replica_mut(id).expect("just found");
        if replica.is_internal {
            let message = Some(format!("Cannot append to internal topic {}", replica.topic));
            return Err(ProduceAppendError {
                message,
                ..ProduceAppendError::from_code(ErrorCode::InvalidTopicException)
            });
        }
        if cx.log_reader().is_disk_full(replica.log.id()) {
            return Err(self.on_disk_full(cx, id, records, params.version));
        }

        let batch = parse_batch(records, params.version)?;
        let header = batch.header;
        if header.is_transactional() && !params.has_transactional_id {
            return Err(ProduceAppendError::from_code(
                ErrorCode::TransactionalIdAuthorizationFailed,
            ));
        }

        // A batch must not overtake one of its producer that was just refused
        // (`rejected_batches.rs`).
        if let Some(code) = self.rejected.earlier_error(cx.now, id, &header) {
            return Err(ProduceAppendError::from_code(code));
        }

        let written = self.append_to_leader_log(cx, env, id, batch, guard)?;
        self.rejected.on_accepted(id, &header);
        Ok(written)
    }

    /// Appends a client's batch to a log that this broker leads.
    fn append_to_leader_log(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        batch: Batch,
        guard: Option<VerificationGuard>,
    ) -> Result<ProduceAppendResult, ProduceAppendError> {
        let header = batch.header;
        let size = batch.size();
        let replica = self.replica_mut(id).expect("the leader was checked");
        let log_start = replica.log.start_offset();

        let is_in_transaction = header.is_transactional() && header.has_producer_id();
        if is_in_transaction && verification::is_enabled(env) {
            replica
                .check_verified(&header, guard)
                .map_err(|code| ProduceAppendError::from_log_error(code, log_start))?;
        }

        let old_end = replica.log.end_offset();
        let leader_epoch = replica.leader_epoch;
        let from_client = true;
        let appended = replica
            .log
            .append_as_leader(cx, vec![batch], leader_epoch, &replica.config, from_client)
            .map_err(|error| ProduceAppendError::from_log_error(error, log_start))?;

        if is_in_transaction {
            // The transaction is open in the log now, so its next batches need no guard.
            replica.end_verification(header.producer_id);
        }
        if !appended.is_duplicate {
            self.count_records_in(size, header.record_count);
            self.on_leader_appended(cx, env, id, old_end);
        }

        Ok(ProduceAppendResult {
            first_offset: appended.first_offset,
            next_offset: appended.last_offset + 1,
            log_append_time_ms: appended.log_append_time_ms.unwrap_or(-1),
            log_start,
            is_duplicate: appended.is_duplicate,
        })
    }

    /// Appends a coordinator's records, all or none. Returns the offset after the last one.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER` if this broker does not lead in that epoch, `NOT_ENOUGH_REPLICAS`
    /// if `below_min_isr` says so, or why the log refuses.
    pub(crate) fn append_as_coordinator(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        leader_epoch: i32,
        batches: Vec<Batch>,
        below_min_isr: BelowMinIsr,
    ) -> Result<i64, ErrorCode> {
        let found = self.replica_mut(id).filter(|replica| replica.leader_epoch == leader_epoch);
        let replica = found.ok_or(ErrorCode::NotLeaderOrFollower)?;
        let leader = replica.as_leader().ok_or(ErrorCode::NotLeaderOrFollower)?;
        if below_min_isr == BelowMinIsr::Refuse && leader.is_under_min_isr(&replica.config) {
            return Err(ErrorCode::NotEnoughReplicas);
        }

        let old_end = replica.log.end_offset();
        let from_client = false;
        let appended =
            replica.log.append_as_leader(cx, batches, leader_epoch, &replica.config, from_client);
        let end = appended.map_err(|error| error.code)?.last_offset + 1;
        self.on_leader_appended(cx, env, id, old_end);
        Ok(end)
    }

    /// The coordinator did not confirm a transaction's batch. If the error is temporary, the next
    /// batches are refused too: none may come first.
    fn on_verification_failed(
        &mut self,
        cx: &Ctx,
        id: PartitionId,
        records: Option<&Bytes>,
        error: ErrorCode,
        version: i16,
    ) -> ProduceAppendError {
        let code = to_produce_error(error, version);
        if matches!(code, ErrorCode::NotEnoughReplicas | ErrorCode::ConcurrentTransactions) {
            self.track_rejected_batch(cx, id, records, code);
        }
        ProduceAppendError::from_code(code)
    }

    /// Refuses a batch with the error of a log directory that Kafka has taken offline.
    fn on_disk_full(
        &mut self,
        cx: &Ctx,
        id: PartitionId,
        records: Option<&Bytes>,
        version: i16,
    ) -> ProduceAppendError {
        let code = if version >= STORAGE_ERROR_MIN_VERSION {
            ErrorCode::KafkaStorageError
        } else {
            ErrorCode::NotLeaderOrFollower
        };
        self.track_rejected_batch(cx, id, records, code);

        let message = Some(format!("The disk of broker {} is full", cx.broker));
        ProduceAppendError { message, ..ProduceAppendError::from_code(code) }
    }

    /// Whether this broker leads and, for acks=all, enough replicas are in sync.
    fn check_leader_and_isr(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        acks: i16,
    ) -> Result<(), ErrorCode> {
        let replica =
            self.find_serving_replica(env, id, NO_LEADER_EPOCH, RequiredReplicaRole::Leader)?;
        let leader = replica.as_leader().expect("the lookup returns only leaders");
        if acks == ACKS_ALL && leader.is_under_min_isr(&replica.config) {
            self.emit_not_enough_replicas(cx, id);
            return Err(ErrorCode::NotEnoughReplicas);
        }
        Ok(())
    }

    /// Remembers a batch that was refused with a retriable error, so that the next ones of its
    /// producer get it too.
    fn track_rejected_batch(
        &mut self,
        cx: &Ctx,
        id: PartitionId,
        records: Option<&Bytes>,
        code: ErrorCode,
    ) {
        if let Some(batch) = records.and_then(|records| Batch::parse_single(records).ok()) {
            self.rejected.record(cx.now, id, &batch.header, code);
        }
    }

    /// Reports too few in-sync replicas, once until there are enough again: a producer may retry a
    /// thousand times a second.
    fn emit_not_enough_replicas(&mut self, cx: &mut Ctx, id: PartitionId) {
        let leader =
            self.replica_mut(id).and_then(|replica| replica.as_leader_mut()).expect("just found");
        if !leader.reported_under_min_isr {
            leader.reported_under_min_isr = true;
            cx.emit(EventKind::NotEnoughReplicas { partition: id });
        }
    }
}

/// The batch for a partition, as far as the version of the request allows it
/// (`ProduceRequest.validateRecords`).
fn parse_batch(records: Option<&Bytes>, version: i16) -> Result<Batch, ProduceAppendError> {
    let batch = Batch::parse_single(records.ok_or(ErrorCode::InvalidRecord)?)?;
    if batch.header.compression_number() == ZSTD && version < ZSTD_MIN_VERSION {
        return Err(ProduceAppendError::from_code(ErrorCode::UnsupportedCompressionType));
    }
    Ok(batch)
}
