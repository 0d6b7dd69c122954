//! The state of one transactional id, and the rules for changes of it (Kafka's
//! `TransactionMetadata` and `TransactionCoordinator`; KIP-98, KIP-360, KIP-588, KIP-890). There
//! are only decisions here: each takes the present state and returns the next one, or the error.
//! The shard executes them.
//!
//! Invariants: the epoch of a producer id never decreases. When its epochs are used up, a new
//! producer id starts at 0. A transaction ends once, with the first decision. With transaction
//! version 2, every end of a transaction raises the producer epoch.

use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::ProducerIdAndEpoch;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Means: no producer id.
pub(crate) const NO_PRODUCER: i64 = -1;
pub(crate) const NO_EPOCH: i16 = -1;
/// From this transaction version on, each end raises the producer epoch
/// (`TransactionVersion.supportsEpochBump`).
pub(crate) const EPOCH_BUMP_VERSION: i16 = 2;

/// A topic's name and a partition of it.
pub type TopicPartition = (Arc<str>, i32);

/// The state of a transactional id (`TransactionState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum TransactionStatus {
    /// There is no transaction in this epoch yet.
    Empty,
    /// A transaction is open.
    Ongoing,
    /// The transaction will commit; its markers are being written.
    PrepareCommit,
    /// The transaction will abort; its markers are being written.
    PrepareAbort,
    /// The transaction has committed.
    CompleteCommit,
    CompleteAbort,
}

impl TransactionStatus {
    const ALL: &[TransactionStatus] = <TransactionStatus as strum::VariantArray>::VARIANTS;

    /// Kafka's number in records.
    pub fn code(self) -> i8 {
        self as i8
    }

    pub fn from_code(number: i8) -> Option<TransactionStatus> {
        TransactionStatus::ALL.iter().copied().find(|status| status.code() == number)
    }

    /// Kafka's name in ListTransactions.
    pub fn name(self) -> &'static str {
        match self {
            TransactionStatus::Empty => "Empty",
            TransactionStatus::Ongoing => "Ongoing",
            TransactionStatus::PrepareCommit => "PrepareCommit",
            TransactionStatus::PrepareAbort => "PrepareAbort",
            TransactionStatus::CompleteCommit => "CompleteCommit",
            TransactionStatus::CompleteAbort => "CompleteAbort",
        }
    }

    pub fn from_name(name: &str) -> Option<TransactionStatus> {
        TransactionStatus::ALL.iter().copied().find(|status| status.name() == name)
    }

    /// Whether markers are being written.
    pub fn is_prepared(self) -> bool {
        matches!(self, TransactionStatus::PrepareCommit | TransactionStatus::PrepareAbort)
    }
}

/// The state of one transactional id: its producer, and its current or last transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionMetadata {
    pub producer_id: i64,
    /// The previous producer id; −1 if there is none.
    pub previous_producer_id: i64,
    /// The next producer id, when the transaction is complete: the epochs of the current one are
    /// used up.
    pub next_producer_id: i64,
    /// The producer's epoch; −1 before the first.
    pub producer_epoch: i16,
    /// The epoch before the last bump by a client, so that it may repeat the request (KIP-360). Not
    /// written.
    pub last_producer_epoch: i16,
    /// The transaction timeout, in milliseconds.
    pub timeout_ms: i32,
    /// Its state.
    pub status: TransactionStatus,
    /// The partitions of the transaction.
    pub partitions: BTreeSet<TopicPartition>,
    /// When the transaction started, in milliseconds of wall time; −1 if there was none.
    pub started_at_ms: i64,
    /// When the state last changed.
    pub updated_at_ms: i64,
    /// The client's transaction version.
    pub client_version: i16,
}

/// The fields of an InitProducerId request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InitProducerParams {
    /// The transaction timeout.
    pub timeout_ms: i32,
    /// The client's current producer id and epoch, if it has them (KIP-360).
    pub expected: Option<(i64, i16)>,
}

/// The result of an InitProducerId.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InitProducerOutcome {
    /// The producer is ready when this state is committed.
    Ready(TransactionMetadata),
    /// The open transaction is aborted first; the client has to retry.
    AbortFirst(TransactionMetadata),
}

/// The fields of an EndTxn request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndTxnParams {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Whether to commit; otherwise abort.
    pub commits: bool,
    /// The client's transaction version.
    pub client_version: i16,
}

/// The result of an EndTxn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EndTxnOutcome {
    /// The transaction has already ended in this way.
    AlreadyEnded,
    /// The transaction ends when this state is committed.
    Prepare(TransactionMetadata),
}

/// Takes a new producer id, if one is available.
pub type ProducerIdSource<'a> = &'a mut dyn FnMut() -> Option<i64>;

/// Epochs end one below the maximum, which is reserved for fencing
/// (`TransactionMetadata.isEpochExhausted`).
fn is_epoch_exhausted(epoch: i16) -> bool {
    epoch >= i16::MAX - 1
}

/// If none is available, a block is being requested (`RPCProducerIdManager`).
fn allocate_producer_id(next_id: ProducerIdSource) -> Result<i64, ErrorCode> {
    next_id().ok_or(ErrorCode::CoordinatorLoadInProgress)
}

impl TransactionMetadata {
    /// The state of a new transactional id.
    pub fn new(producer_id: i64, timeout_ms: i32, now_ms: i64) -> TransactionMetadata {
        TransactionMetadata {
            producer_id,
            previous_producer_id: NO_PRODUCER,
            next_producer_id: NO_PRODUCER,
            producer_epoch: NO_EPOCH,
            last_producer_epoch: NO_EPOCH,
            timeout_ms,
            status: TransactionStatus::Empty,
            partitions: BTreeSet::new(),
            started_at_ms: -1,
            updated_at_ms: now_ms,
            client_version: 0,
        }
    }

    /// The producer id and epoch that the client uses next.
    pub(crate) fn next_id_and_epoch(&self) -> (i64, i16) {
        match self.next_producer_id {
            NO_PRODUCER => (self.producer_id, self.producer_epoch),
            next => (next, 0),
        }
    }

    /// Initializes a producer, also again after an error.
    ///
    /// # Errors
    /// `PRODUCER_FENCED`, `CONCURRENT_TRANSACTIONS` while a transaction ends,
    /// `COORDINATOR_LOAD_IN_PROGRESS` while no producer id is available.
    pub(crate) fn init_producer(
        &self,
        init: InitProducerParams,
        now_ms: i64,
        next_id: ProducerIdSource,
    ) -> Result<InitProducerOutcome, ErrorCode> {
        match self.status {
            // Applies to every producer, because the client may already have its next producer id.
            TransactionStatus::PrepareAbort | TransactionStatus::PrepareCommit => {
                Err(ErrorCode::ConcurrentTransactions)
            }
            _ if !init.expected.is_none_or(|expected| self.is_same_producer(expected)) => {
                Err(ErrorCode::ProducerFenced)
            }
            TransactionStatus::Ongoing => {
                self.prepare_fencing_abort(now_ms, next_id).map(InitProducerOutcome::AbortFirst)
            }
            TransactionStatus::Empty
            | TransactionStatus::CompleteAbort
            | TransactionStatus::CompleteCommit => {
                let expects_current_epoch =
                    init.expected.is_none_or(|(_, epoch)| epoch == self.producer_epoch);
                let ready = TransactionMetadata {
                    timeout_ms: init.timeout_ms,
                    status: TransactionStatus::Empty,
                    partitions: BTreeSet::new(),
                    started_at_ms: -1,
                    updated_at_ms: now_ms,
                    next_producer_id: NO_PRODUCER,
                    ..self.clone()
                };

                // A producer whose epoch cannot rise any further gets a new id.
                if is_epoch_exhausted(self.producer_epoch) && expects_current_epoch {
                    return Ok(InitProducerOutcome::Ready(TransactionMetadata {
                        producer_id: allocate_producer_id(next_id)?,
                        previous_producer_id: self.producer_id,
                        producer_epoch: 0,
                        last_producer_epoch: if init.expected.is_some() {
                            self.producer_epoch
                        } else {
                            NO_EPOCH
                        },
                        ..ready
                    }));
                }

                let (producer_epoch, last_producer_epoch) = self.next_epoch(init.expected)?;
                Ok(InitProducerOutcome::Ready(TransactionMetadata {
                    producer_epoch,
                    last_producer_epoch,
                    ..ready
                }))
            }
        }
    }

    /// Whether a client's producer id and epoch can be those of this transactional id.
    fn is_same_producer(&self, (id, epoch): (i64, i16)) -> bool {
        self.producer_epoch == NO_EPOCH
            || id == self.producer_id
            || (id == self.previous_producer_id && is_epoch_exhausted(epoch))
    }

    /// The next epoch and the last one after an InitProducerId
    /// (`TransactionMetadata.prepareIncrementProducerEpoch`).
    fn next_epoch(&self, expected: Option<(i64, i16)>) -> Result<(i16, i16), ErrorCode> {
        let bumped = self.producer_epoch.saturating_add(1);
        match expected {
            None => Ok((bumped, NO_EPOCH)),
            Some((_, epoch)) if self.producer_epoch == NO_EPOCH || epoch == self.producer_epoch => {
                Ok((bumped, self.producer_epoch))
            }
            // The client repeats a request whose response was lost.
            Some((_, epoch)) if epoch == self.last_producer_epoch => {
                Ok((self.producer_epoch, epoch))
            }
            Some(_) => Err(ErrorCode::ProducerFenced),
        }
    }

    /// Aborts the open transaction, in an epoch that its client does not have.
    ///
    /// # Errors
    /// `COORDINATOR_LOAD_IN_PROGRESS` while a producer id is needed and none is available.
    pub(crate) fn prepare_fencing_abort(
        &self,
        now_ms: i64,
        next_id: ProducerIdSource,
    ) -> Result<TransactionMetadata, ErrorCode> {
        self.prepare_end(false, EPOCH_BUMP_VERSION, now_ms, next_id)
    }

    /// The state after a successor has started, or else after a timeout, from which the producer
    /// can recover (KIP-588).
    ///
    /// # Errors
    /// `CONCURRENT_TRANSACTIONS` while a transaction ends, `COORDINATOR_LOAD_IN_PROGRESS` while no
    /// producer id is available.
    pub(crate) fn fence(
        &self,
        has_successor: bool,
        now_ms: i64,
        next_id: ProducerIdSource,
    ) -> Result<TransactionMetadata, ErrorCode> {
        self.check_not_prepared()?;
        let mut state = self.clone();
        let is_open = self.status == TransactionStatus::Ongoing;
        if !has_successor {
            state.started_at_ms = if is_open { self.started_at_ms } else { now_ms };
            return state.prepare_fencing_abort(now_ms, next_id);
        }

        // A successor takes one epoch for the abort and one for itself. After only one, old
        // requests count as retries.
        state.producer_epoch += i16::from(is_open && !is_epoch_exhausted(self.producer_epoch));
        let init = InitProducerParams { timeout_ms: self.timeout_ms, expected: None };
        let (InitProducerOutcome::Ready(next) | InitProducerOutcome::AbortFirst(next)) =
            state.init_producer(init, now_ms, next_id)?;
        Ok(next)
    }

    /// Checks that producer id and epoch are the current ones of this transactional id.
    fn check_producer(&self, producer_id: i64, producer_epoch: i16) -> Result<(), ErrorCode> {
        if self.producer_id != producer_id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if self.producer_epoch != producer_epoch {
            return Err(ErrorCode::ProducerFenced);
        }
        self.check_not_prepared()
    }

    /// With version 2 a client gets its next epoch, or even its next id, when the end is decided.
    /// The old ones are valid until the markers are written. So this check comes first
    /// (KAFKA-18464, KAFKA-18660).
    fn check_not_prepared(&self) -> Result<(), ErrorCode> {
        if self.status.is_prepared() { Err(ErrorCode::ConcurrentTransactions) } else { Ok(()) }
    }

    /// Adds partitions to the transaction, which starts with the first; `None` if it has them
    /// already.
    ///
    /// # Errors
    /// `INVALID_PRODUCER_ID_MAPPING`, `PRODUCER_FENCED` or `CONCURRENT_TRANSACTIONS`.
    pub(crate) fn add_partitions(
        &self,
        producer: ProducerIdAndEpoch,
        partitions: &BTreeSet<TopicPartition>,
        client_version: i16,
        now_ms: i64,
    ) -> Result<Option<TransactionMetadata>, ErrorCode> {
        self.check_not_prepared()?;
        self.check_producer(producer.id, producer.epoch)?;
        let is_open = self.status == TransactionStatus::Ongoing;
        if is_open && partitions.is_subset(&self.partitions) {
            return Ok(None);
        }

        let mut all = if is_open { self.partitions.clone() } else { BTreeSet::new() };
        all.extend(partitions.iter().cloned());
        Ok(Some(TransactionMetadata {
            status: TransactionStatus::Ongoing,
            partitions: all,
            started_at_ms: if is_open { self.started_at_ms } else { now_ms },
            updated_at_ms: now_ms,
            client_version,
            ..self.clone()
        }))
    }

    /// Checks that a partition is in the open transaction, else `TRANSACTION_ABORTABLE`.
    ///
    /// # Errors
    /// As [`TransactionMetadata::add_partitions`].
    pub(crate) fn verify_partition(
        &self,
        producer: ProducerIdAndEpoch,
        partition: &TopicPartition,
    ) -> Result<(), ErrorCode> {
        self.check_producer(producer.id, producer.epoch)?;
        if self.partitions.contains(partition) {
            Ok(())
        } else {
            Err(ErrorCode::TransactionAbortable)
        }
    }

    /// Ends the client's transaction. With version 2 the request can be repeated, and an abort is
    /// valid without a transaction.
    ///
    /// # Errors
    /// `INVALID_PRODUCER_ID_MAPPING`, `PRODUCER_FENCED`, `CONCURRENT_TRANSACTIONS`,
    /// `INVALID_TXN_STATE`, or `COORDINATOR_LOAD_IN_PROGRESS` while no producer id is available.
    pub(crate) fn end_txn(
        &self,
        end: EndTxnParams,
        now_ms: i64,
        next_id: ProducerIdSource,
    ) -> Result<EndTxnOutcome, ErrorCode> {
        if end.client_version >= EPOCH_BUMP_VERSION {
            self.end_txn_v2(end, now_ms, next_id)
        } else {
            self.end_txn_v1(end, now_ms)
        }
    }

    fn end_txn_v1(&self, end: EndTxnParams, now_ms: i64) -> Result<EndTxnOutcome, ErrorCode> {
        if self.producer_id != end.producer_id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if self.producer_epoch != end.producer_epoch {
            return Err(ErrorCode::ProducerFenced);
        }
        match (self.status, end.commits) {
            (TransactionStatus::Ongoing, commits) => self
                .prepare_end(commits, end.client_version, now_ms, &mut || None)
                .map(EndTxnOutcome::Prepare),
            (TransactionStatus::CompleteCommit, true)
            | (TransactionStatus::CompleteAbort, false) => Ok(EndTxnOutcome::AlreadyEnded),
            (TransactionStatus::PrepareCommit, true) | (TransactionStatus::PrepareAbort, false) => {
                Err(ErrorCode::ConcurrentTransactions)
            }
            _ => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// Decides an EndTxn of transaction version 2 (KIP-890). Each end raises the epoch, so a retry
    /// has the previous epoch, or the previous producer id after an overflow.
    fn end_txn_v2(
        &self,
        end: EndTxnParams,
        now_ms: i64,
        next_id: ProducerIdSource,
    ) -> Result<EndTxnOutcome, ErrorCode> {
        use TransactionStatus::{CompleteAbort, CompleteCommit, Empty, Ongoing};
        self.check_not_prepared()?;

        let is_overflow_retry = self.previous_producer_id == end.producer_id
            && end.producer_epoch == i16::MAX - 1
            && self.producer_epoch == 0;
        let is_bump_retry = i32::from(self.producer_epoch) == i32::from(end.producer_epoch) + 1;
        let is_retry = is_overflow_retry || is_bump_retry;
        let is_current = self.producer_epoch == end.producer_epoch;
        if self.producer_id != end.producer_id && !is_overflow_retry {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        let has_ended = matches!(self.status, CompleteCommit | CompleteAbort);
        if !(is_current || (has_ended && is_retry)) {
            return Err(ErrorCode::ProducerFenced);
        }

        match (self.status, end.commits) {
            (Ongoing, commits) => self
                .prepare_end(commits, end.client_version, now_ms, next_id)
                .map(EndTxnOutcome::Prepare),
            (CompleteCommit, true) | (CompleteAbort, false) if is_retry => {
                Ok(EndTxnOutcome::AlreadyEnded)
            }
            (CompleteCommit, false) if is_retry => Err(ErrorCode::InvalidTxnState),
            // Only the coordinator can have aborted it, after its timeout (KAFKA-20785). Its client
            // can initialize again.
            (CompleteAbort, true) if is_retry => Err(ErrorCode::ProducerFenced),
            // There is no transaction: the abort raises the epoch, so that late requests cannot
            // join the next one.
            (CompleteCommit | CompleteAbort | Empty, false) => {
                let prepared = self.prepare_end(false, end.client_version, now_ms, next_id)?;
                Ok(EndTxnOutcome::Prepare(TransactionMetadata {
                    started_at_ms: now_ms,
                    ..prepared
                }))
            }
            _ => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// The state in which the markers are written (`TransactionMetadata.prepareAbortOrCommit`).
    fn prepare_end(
        &self,
        commits: bool,
        client_version: i16,
        now_ms: i64,
        next_id: ProducerIdSource,
    ) -> Result<TransactionMetadata, ErrorCode> {
        let bumps = client_version >= EPOCH_BUMP_VERSION;
        let status = if commits {
            TransactionStatus::PrepareCommit
        } else {
            TransactionStatus::PrepareAbort
        };
        let is_rotated = bumps && is_epoch_exhausted(self.producer_epoch);

        Ok(TransactionMetadata {
            status,
            next_producer_id: if is_rotated { allocate_producer_id(next_id)? } else { NO_PRODUCER },
            producer_epoch: if bumps {
                self.producer_epoch.saturating_add(1)
            } else {
                self.producer_epoch
            },
            last_producer_epoch: if bumps { self.producer_epoch } else { self.last_producer_epoch },
            updated_at_ms: now_ms,
            client_version,
            ..self.clone()
        })
    }

    /// Completes the transaction when all markers are written.
    ///
    /// # Panics
    /// If the transaction is not prepared.
    pub fn complete(&self, now_ms: i64) -> TransactionMetadata {
        let status = match self.status {
            TransactionStatus::PrepareCommit => TransactionStatus::CompleteCommit,
            TransactionStatus::PrepareAbort => TransactionStatus::CompleteAbort,
            other => panic!("a transaction in {} has no markers", other.name()),
        };

        let (producer_id, producer_epoch) = self.next_id_and_epoch();
        let is_rotated = producer_id != self.producer_id;
        TransactionMetadata {
            producer_id,
            producer_epoch,
            previous_producer_id: if is_rotated {
                self.producer_id
            } else {
                self.previous_producer_id
            },
            next_producer_id: NO_PRODUCER,
            status,
            partitions: BTreeSet::new(),
            updated_at_ms: now_ms,
            ..self.clone()
        }
    }

    /// Whether its transaction has exceeded its timeout, after this time in milliseconds.
    pub fn is_timed_out(&self, open_ms: i64) -> bool {
        self.status == TransactionStatus::Ongoing && i64::from(self.timeout_ms) < open_ms
    }

    /// Whether it has been unused long enough to be removed (`transactional.id.expiration.ms`).
    pub fn is_expired(&self, now_ms: i64, expiration_ms: i64) -> bool {
        use TransactionStatus::{CompleteAbort, CompleteCommit, Empty};
        matches!(self.status, Empty | CompleteCommit | CompleteAbort)
            && now_ms.saturating_sub(self.updated_at_ms) >= expiration_ms
    }
}

#[cfg(test)]
mod tests;
