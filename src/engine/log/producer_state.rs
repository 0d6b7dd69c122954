//! The state of idempotent producers in a log (KIP-98; Kafka's `ProducerStateManager`,
//! `ProducerStateEntry`, `ProducerAppendInfo`): the last five batches of each, so that a repeated
//! batch is stored once, and its open transaction.
//!
//! Invariants: the state depends only on the batches that were appended, and on expiry. So replicas
//! that have appended the same batches have the same state. It outlasts deleted batches, so a
//! replica that has never had them can know fewer producers. A producer with an open transaction
//! never expires.
//!
//! Not here: whether a producer may write (`txn/`), and the records in batches, except those of
//! markers.

use crate::log::transactions::{AbortedTransaction, TransactionIndex, put_count, read_count};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafkarium_base::log_summary::{DescribedProducerState, ProducerStateDetail};
use kafkarium_base::time::WallTime;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records;
use std::collections::BTreeMap;

/// The number of remembered batches per producer (`ProducerStateEntry.NUM_BATCHES_TO_RETAIN`),
/// which is the maximum in flight.
const BATCHES_TO_RETAIN: usize = 5;
const ENCODED_BATCH_BYTES: usize = 24;
const ENCODED_ENTRY_BYTES: usize = 34;
/// The types of control records that end a transaction (`ControlRecordType`).
const ABORT_MARKER: i16 = 0;
const COMMIT_MARKER: i16 = 1;

/// A remembered batch of a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ProducerBatchMetadata {
    pub(super) last_sequence: i32,
    pub(super) last_offset: i64,
    pub(super) offset_delta: i32,
    pub(super) timestamp: i64,
}

impl ProducerBatchMetadata {
    /// The sequence number of its first record; numbers wrap from the maximum to zero.
    fn first_sequence(&self) -> i32 {
        let first = i64::from(self.last_sequence) - i64::from(self.offset_delta);
        let wrapped = if first < 0 { first + i64::from(i32::MAX) + 1 } else { first };
        i32::try_from(wrapped).unwrap_or(-1)
    }

    /// The offset of its first record.
    pub(super) fn first_offset(&self) -> i64 {
        self.last_offset - i64::from(self.offset_delta)
    }
}

/// What a log remembers of one producer.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ProducerStateEntry {
    epoch: i16,
    /// Its last batches in this epoch, oldest first.
    batches: Vec<ProducerBatchMetadata>,
    last_timestamp: i64,
    coordinator_epoch: i32,
    /// The offset of the first record of its open transaction.
    transaction_first_offset: Option<i64>,
}

impl ProducerStateEntry {
    fn new(epoch: i16) -> ProducerStateEntry {
        ProducerStateEntry {
            epoch,
            batches: Vec::new(),
            last_timestamp: -1,
            coordinator_epoch: -1,
            transaction_first_offset: None,
        }
    }

    /// Sets the producer's epoch. Sequence numbers start again in a new one, so the batches are
    /// forgotten.
    fn update_epoch(&mut self, epoch: i16) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }

    /// Whether it has been idle for `producer.id.expiration.ms`, and has no open transaction.
    fn is_expired(&self, wall: WallTime, expiration_ms: u64) -> bool {
        let idle_since_ms = wall.0.saturating_sub_unsigned(expiration_ms);
        self.transaction_first_offset.is_none() && self.last_timestamp <= idle_since_ms
    }

    /// The sequence number of its last record; −1 if it has none in this epoch.
    fn last_sequence(&self) -> i32 {
        self.batches.last().map_or(-1, |batch| batch.last_sequence)
    }

    /// Whether a batch may start with this sequence number; numbers wrap from the maximum to zero.
    fn is_next_sequence(&self, sequence: i32) -> bool {
        let last = self.last_sequence();
        i64::from(sequence) == i64::from(last) + 1 || (sequence == 0 && last == i32::MAX)
    }
}

/// Why a producer's batch is rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ProducerStateError {
    pub(super) code: ErrorCode,
    pub(super) message: String,
}

/// The content of a transaction marker (`EndTransactionMarker`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EndTxnMarker {
    is_commit: bool,
    coordinator_epoch: i32,
}

impl EndTxnMarker {
    /// Whether a batch contains a transaction marker.
    pub(super) fn is_marker_batch(header: &BatchHeader) -> bool {
        header.is_control() && header.is_transactional() && header.has_producer_id()
    }

    /// The transaction marker in a batch; `None` if there is no known one.
    pub(super) fn from_batch(batch: &Batch) -> Option<EndTxnMarker> {
        if !EndTxnMarker::is_marker_batch(&batch.header) {
            return None;
        }

        let record = records::decode(batch).ok()?.into_iter().next()?;
        let mut key = record.key?;
        let mut value = record.value?;

        let _key_version = key.try_get_i16().ok()?;
        let is_commit = match key.try_get_i16().ok()? {
            ABORT_MARKER => false,
            COMMIT_MARKER => true,
            _ => return None,
        };

        let _value_version = value.try_get_i16().ok()?;
        Some(EndTxnMarker { is_commit, coordinator_epoch: value.try_get_i32().ok()? })
    }
}

/// Whether a batch's transaction marker commits; `None` if there is none.
pub fn is_commit_marker(batch: &Batch) -> Option<bool> {
    EndTxnMarker::from_batch(batch).map(|marker| marker.is_commit)
}

/// A marker of which only the header was applied; [`ProducerStateManager::apply_marker_content`]
/// adds its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PartlyAppliedTxnMarker {
    pub(super) offset: i64,
    producer_id: i64,
    /// The transaction that it ends; `None` if none was open.
    transaction: Option<EndedTransaction>,
}

/// What is needed of a transaction if its marker turns out to abort it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct EndedTransaction {
    first_offset: i64,
    /// The last stable offset after its end.
    last_stable_offset: i64,
}

/// The producers of a log and their transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ProducerStateManager {
    // Boxed, because a map's node allocates eleven entries at once, and most logs have one or two
    // producers.
    producers: BTreeMap<i64, Box<ProducerStateEntry>>,
    pub(super) transactions: TransactionIndex,
}

impl ProducerStateManager {
    pub(super) fn is_empty(&self) -> bool {
        self.producers.is_empty() && self.transactions.is_empty()
    }

    /// Whether a transaction is known, or a producer that has ended one.
    pub(super) fn remembers_transactions(&self) -> bool {
        !self.transactions.is_empty()
            || self.producers.values().any(|producer| producer.coordinator_epoch >= 0)
    }

    /// Whether any producer is remembered.
    pub(super) fn has_producers(&self) -> bool {
        !self.producers.is_empty()
    }

    /// Whether a producer has a remembered batch that ends in a range of offsets.
    pub(super) fn has_batch_in(&self, producer_id: i64, offsets: std::ops::Range<i64>) -> bool {
        let mut batches =
            self.producers.get(&producer_id).into_iter().flat_map(|producer| &producer.batches);
        batches.any(|batch| offsets.contains(&batch.last_offset))
    }

    /// The batch that this one repeats, if it is one of the last five: same epoch, same first and
    /// last sequence number.
    pub(super) fn find_duplicate(&self, header: &BatchHeader) -> Option<ProducerBatchMetadata> {
        let producer = self.producers.get(&header.producer_id)?;
        if producer.epoch != header.producer_epoch {
            return None;
        }

        let first = header.base_sequence;
        let last = header.last_sequence();
        producer
            .batches
            .iter()
            .find(|batch| batch.last_sequence == last && batch.first_sequence() == first)
            .copied()
    }

    /// The offset of a producer's last record.
    pub(super) fn last_offset_of(&self, producer_id: i64) -> Option<i64> {
        self.producers.get(&producer_id)?.batches.last().map(|batch| batch.last_offset)
    }

    /// Whether compaction has to keep a batch for the state of its producer: it has the last
    /// sequence number, or, if there is none, the last marker of the current epoch
    /// (`Cleaner.isBatchLastRecordOfProducer`). Uncommitted batches can be truncated, and the state
    /// is then rebuilt from the log. So only committed batches replace earlier ones. (Kafka reads a
    /// snapshot of the state instead.)
    pub(super) fn is_last_batch_of_producer(&self, header: &BatchHeader, committed: i64) -> bool {
        if !header.has_producer_id() {
            return false;
        }
        let Some(producer) = self.producers.get(&header.producer_id) else { return false };
        if producer.batches.is_empty() {
            return header.is_control() && header.producer_epoch == producer.epoch;
        }

        match producer.batches.iter().rev().find(|batch| batch.last_offset < committed) {
            Some(last) => last.last_offset == header.last_offset(),
            // All remembered batches can be truncated.
            None => !header.is_control(),
        }
    }

    /// Whether a producer has an open transaction in an epoch.
    pub(super) fn has_open_transaction(&self, producer_id: i64, epoch: i16) -> bool {
        let found = self.producers.get(&producer_id).filter(|producer| producer.epoch == epoch);
        found.is_some_and(|producer| producer.transaction_first_offset.is_some())
    }

    /// Checks a producer's batch. Sequence numbers are checked for clients only
    /// (`AppendOrigin.CLIENT`).
    pub(super) fn check_batch(
        &self,
        header: &BatchHeader,
        from_client: bool,
    ) -> Result<(), ProducerStateError> {
        let reject = |code, message: String| Err(ProducerStateError { code, message });
        // An unknown producer may start with any sequence number: its state may have expired.
        let Some(producer) = self.producers.get(&header.producer_id) else { return Ok(()) };
        let id = header.producer_id;
        let epoch = header.producer_epoch;

        if epoch < producer.epoch {
            let message = format!(
                "producer {id} writes in epoch {epoch}, and is in epoch {} already",
                producer.epoch
            );
            return reject(ErrorCode::InvalidProducerEpoch, message);
        }
        if producer.transaction_first_offset.is_some() && !header.is_transactional() {
            let message = format!("producer {id} has a transaction open and writes outside of it");
            return reject(ErrorCode::InvalidTxnState, message);
        }

        if !from_client || header.is_control() {
            return Ok(());
        }
        let sequence = header.base_sequence;
        if epoch > producer.epoch {
            if sequence != 0 {
                let message = format!(
                    "producer {id} begins epoch {epoch} with sequence number {sequence} and not 0"
                );
                return reject(ErrorCode::OutOfOrderSequenceNumber, message);
            }
        } else if !producer.is_next_sequence(sequence) {
            let last = producer.last_sequence();
            let message = format!("producer {id} sends sequence number {sequence} after {last}");
            return reject(ErrorCode::OutOfOrderSequenceNumber, message);
        }
        Ok(())
    }

    /// Checks that a coordinator may write a marker, because it was not replaced.
    pub(super) fn check_marker(
        &self,
        header: &BatchHeader,
        marker: EndTxnMarker,
    ) -> Result<(), ProducerStateError> {
        match self.producers.get(&header.producer_id) {
            Some(producer) if marker.coordinator_epoch < producer.coordinator_epoch => {
                Err(ProducerStateError {
                    code: ErrorCode::TransactionCoordinatorFenced,
                    message: format!(
                        "a coordinator of epoch {} writes after one of epoch {}",
                        marker.coordinator_epoch, producer.coordinator_epoch
                    ),
                })
            }
            _ => Ok(()),
        }
    }

    /// Adds an appended batch. A marker has to be resolved afterwards.
    pub(super) fn apply_header(&mut self, header: &BatchHeader) -> Option<PartlyAppliedTxnMarker> {
        if !header.has_producer_id() {
            return None;
        }

        let id = header.producer_id;
        let producer = self
            .producers
            .entry(id)
            .or_insert_with(|| Box::new(ProducerStateEntry::new(header.producer_epoch)));
        producer.update_epoch(header.producer_epoch);
        producer.last_timestamp = header.max_timestamp;

        if header.is_control() {
            if !header.is_transactional() {
                return None;
            }
            let offset = header.last_offset();
            let transaction = producer.transaction_first_offset.take().map(|first_offset| {
                let last_stable_offset =
                    self.transactions.end_transaction(id, first_offset, offset);
                EndedTransaction { first_offset, last_stable_offset }
            });
            return Some(PartlyAppliedTxnMarker { offset, producer_id: id, transaction });
        }

        if producer.batches.len() == BATCHES_TO_RETAIN {
            producer.batches.remove(0);
        }
        producer.batches.push(ProducerBatchMetadata {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        });

        // An empty batch after compaction belongs to a transaction that has ended.
        let begins = header.is_transactional() && header.record_count > 0;
        if begins && producer.transaction_first_offset.is_none() {
            producer.transaction_first_offset = Some(header.base_offset);
            self.transactions.begin_transaction(id, header.base_offset);
        }
        None
    }

    /// Adds the content of a marker whose header was applied. Markers have to come in the order of
    /// their offsets.
    pub(super) fn apply_marker_content(
        &mut self,
        unresolved: PartlyAppliedTxnMarker,
        marker: EndTxnMarker,
    ) {
        if let Some(producer) = self.producers.get_mut(&unresolved.producer_id) {
            producer.coordinator_epoch = producer.coordinator_epoch.max(marker.coordinator_epoch);
        }

        if let Some(EndedTransaction { first_offset, last_stable_offset }) = unresolved.transaction
            && !marker.is_commit
        {
            self.transactions.add_aborted(AbortedTransaction {
                producer_id: unresolved.producer_id,
                first_offset,
                last_offset: unresolved.offset,
                last_stable_offset,
            });
        }
    }

    /// All producers, in order of id.
    pub(super) fn describe_producers(&self) -> impl Iterator<Item = DescribedProducerState> + '_ {
        self.producers.iter().map(|(&producer_id, producer)| DescribedProducerState {
            producer_id,
            producer_epoch: producer.epoch,
            last_sequence: producer.last_sequence(),
            last_timestamp: producer.last_timestamp,
            coordinator_epoch: producer.coordinator_epoch,
            transaction_start_offset: producer.transaction_first_offset.unwrap_or(-1),
        })
    }

    /// All producers with their last offsets, by id.
    pub(super) fn producer_details(&self) -> impl Iterator<Item = ProducerStateDetail> + '_ {
        self.describe_producers().zip(self.producers.values()).map(|(summary, producer)| {
            ProducerStateDetail {
                summary,
                last_offset: producer.batches.last().map(|batch| batch.last_offset),
            }
        })
    }

    /// Removes the producers that have expired, unless they have a record at `kept_from` or later.
    /// Returns whether it has removed one.
    pub(super) fn expire(&mut self, wall: WallTime, expiration_ms: u64, kept_from: i64) -> bool {
        let count_before = self.producers.len();
        self.producers.retain(|_, producer| {
            !producer.is_expired(wall, expiration_ms)
                || producer.batches.last().is_some_and(|batch| batch.last_offset >= kept_from)
        });
        self.producers.len() < count_before
    }

    /// The id of the first producer that has expired.
    pub(super) fn first_expired(&self, wall: WallTime, expiration_ms: u64) -> Option<i64> {
        let mut producers = self.producers.iter();
        producers.find(|(_, producer)| producer.is_expired(wall, expiration_ms)).map(|(id, _)| *id)
    }

    /// Appends the stored form, for a checkpoint.
    pub(super) fn encode(&self, to: &mut BytesMut) {
        put_count(to, self.producers.len());
        for (&id, producer) in &self.producers {
            to.put_i64(id);
            to.put_i16(producer.epoch);
            to.put_i64(producer.last_timestamp);
            to.put_i32(producer.coordinator_epoch);
            to.put_i64(producer.transaction_first_offset.unwrap_or(-1));
            put_count(to, producer.batches.len());
            for batch in &producer.batches {
                to.put_i32(batch.last_sequence);
                to.put_i64(batch.last_offset);
                to.put_i32(batch.offset_delta);
                to.put_i64(batch.timestamp);
            }
        }
        self.transactions.encode(to);
    }

    /// Reads [`ProducerStateManager::encode`]; `None` if the bytes are invalid.
    pub(super) fn decode(from: &mut Bytes) -> Option<ProducerStateManager> {
        let mut producers = BTreeMap::new();
        let mut open = Vec::new();
        for _ in 0..read_count(from, ENCODED_ENTRY_BYTES)? {
            // The count was checked without the batches of the producers before this one.
            if from.len() < ENCODED_ENTRY_BYTES {
                return None;
            }
            let id = from.get_i64();
            let mut producer = ProducerStateEntry::new(from.get_i16());
            producer.last_timestamp = from.get_i64();
            producer.coordinator_epoch = from.get_i32();
            producer.transaction_first_offset = Some(from.get_i64()).filter(|&first| first >= 0);

            for _ in 0..read_count(from, ENCODED_BATCH_BYTES)? {
                producer.batches.push(ProducerBatchMetadata {
                    last_sequence: from.get_i32(),
                    last_offset: from.get_i64(),
                    offset_delta: from.get_i32(),
                    timestamp: from.get_i64(),
                });
            }

            open.extend(producer.transaction_first_offset.map(|first| (id, first)));
            producers.insert(id, Box::new(producer));
        }

        // The index does not store its open transactions.
        let mut transactions = TransactionIndex::decode(from)?;
        for (id, first) in open {
            transactions.begin_transaction(id, first);
        }
        Some(ProducerStateManager { producers, transactions })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::records::BatchBuilder;

    /// A batch of producer 7.
    fn header(epoch: i16, base_sequence: i32, records: i32, base_offset: i64) -> BatchHeader {
        let batch = BatchBuilder::new()
            .with_producer(7, epoch, base_sequence)
            .with_keyless_record(100, b"v")
            .build()
            .expect("a batch");
        BatchHeader {
            base_offset,
            last_offset_delta: records - 1,
            record_count: records,
            ..batch.header
        }
    }

    fn code(state: &ProducerStateManager, header: &BatchHeader) -> ErrorCode {
        state.check_batch(header, true).map_or_else(|error| error.code, |()| ErrorCode::None)
    }

    #[test]
    fn the_last_five_batches_are_recognised_exactly() {
        let mut state = ProducerStateManager::default();
        for i in 0..6 {
            let next = header(0, i * 2, 2, i64::from(i) * 10);
            assert_eq!(code(&state, &next), ErrorCode::None);
            assert_eq!(state.find_duplicate(&next), None);
            state.apply_header(&next);
        }
        assert_eq!(
            state.find_duplicate(&header(0, 2, 2, 0)).map(|batch| batch.first_offset()),
            Some(10)
        );
        assert_eq!(
            state.find_duplicate(&header(0, 10, 2, 0)).map(|batch| batch.last_offset),
            Some(51)
        );
        assert_eq!(
            state.find_duplicate(&header(0, 0, 2, 0)),
            None,
            "the sixth from the end is forgotten"
        );
        assert_eq!(
            state.find_duplicate(&header(0, 10, 1, 0)),
            None,
            "part of a batch is no duplicate"
        );
        assert_eq!(state.find_duplicate(&header(1, 10, 2, 0)), None, "another epoch");
        assert_eq!(code(&state, &header(0, 0, 2, 0)), ErrorCode::OutOfOrderSequenceNumber);
    }

    #[test]
    fn gaps_old_epochs_and_new_epochs_that_do_not_begin_at_zero_are_refused() {
        let mut state = ProducerStateManager::default();
        assert_eq!(
            code(&state, &header(3, 44, 1, 0)),
            ErrorCode::None,
            "unknown producers begin anywhere"
        );
        state.apply_header(&header(3, 44, 1, 0));
        assert_eq!(code(&state, &header(3, 46, 1, 1)), ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(code(&state, &header(3, 45, 1, 1)), ErrorCode::None);
        assert_eq!(code(&state, &header(2, 45, 1, 1)), ErrorCode::InvalidProducerEpoch);
        assert_eq!(code(&state, &header(4, 45, 1, 1)), ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(code(&state, &header(4, 0, 1, 1)), ErrorCode::None);
        state
            .check_batch(&header(3, 99, 1, 1), false)
            .expect("coordinators have no sequence numbers");
    }

    #[test]
    fn sequence_numbers_wrap_to_zero() {
        let mut state = ProducerStateManager::default();
        state.apply_header(&header(0, i32::MAX - 1, 2, 0));
        assert_eq!(code(&state, &header(0, 0, 1, 2)), ErrorCode::None);
        assert_eq!(code(&state, &header(0, 1, 1, 2)), ErrorCode::OutOfOrderSequenceNumber);
        let mut state = ProducerStateManager::default();
        let across = header(0, i32::MAX, 3, 0);
        state.apply_header(&across);
        assert_eq!(
            state.describe_producers().next().map(|producer| producer.last_sequence),
            Some(1)
        );
        assert_eq!(state.find_duplicate(&across).map(|batch| batch.first_offset()), Some(0));
        assert_eq!(code(&state, &header(0, 2, 1, 3)), ErrorCode::None);
    }

    #[test]
    fn a_marker_ends_the_transaction_and_bumps_the_epoch() {
        let mut state = ProducerStateManager::default();
        let data = BatchHeader { attributes: 0x10, ..header(0, 0, 2, 10) };
        state.apply_header(&data);
        assert_eq!(state.transactions.first_unstable_offset(100), Some(10));
        assert_eq!(code(&state, &header(0, 2, 1, 12)), ErrorCode::InvalidTxnState);
        state.expire(WallTime(i64::MAX), 0, i64::MAX);
        assert!(!state.is_empty(), "an open transaction keeps its producer");
        let marker = BatchHeader { attributes: 0x30, base_sequence: -1, ..header(1, 0, 1, 12) };
        let unresolved = state.apply_header(&marker).expect("a marker");
        let abort_marker = |coordinator_epoch| EndTxnMarker { is_commit: false, coordinator_epoch };
        state.apply_marker_content(unresolved, abort_marker(4));
        assert_eq!(state.transactions.first_unstable_offset(13), None);
        assert_eq!(state.transactions.aborted_between(0, 20).len(), 1);
        assert_eq!(
            code(&state, &header(1, 0, 1, 13)),
            ErrorCode::None,
            "the new epoch begins at zero"
        );
        assert_eq!(code(&state, &header(1, 2, 1, 13)), ErrorCode::OutOfOrderSequenceNumber);
        let fenced =
            state.check_marker(&marker, abort_marker(3)).expect_err("an older coordinator");
        assert_eq!(fenced.code, ErrorCode::TransactionCoordinatorFenced);
        state.expire(WallTime(1_100), 1_000, i64::MAX);
        assert_eq!(state.describe_producers().count(), 0);
    }

    #[test]
    fn markers_are_read_from_their_batch() {
        let marker = |kind: u8| {
            let mut builder =
                BatchBuilder::new().with_producer(7, 0, -1).mark_transactional().mark_control();
            builder.push(5, Some(&[0, 0, 0, kind]), Some(&[0, 0, 0, 0, 0, 9]), &[]);
            EndTxnMarker::from_batch(&builder.build().expect("a batch"))
        };
        assert_eq!(marker(0), Some(EndTxnMarker { is_commit: false, coordinator_epoch: 9 }));
        assert_eq!(marker(1), Some(EndTxnMarker { is_commit: true, coordinator_epoch: 9 }));
        assert_eq!(marker(2), None);
    }

    #[test]
    fn encoding_round_trips() {
        let mut state = ProducerStateManager::default();
        state.apply_header(&BatchHeader { attributes: 0x10, ..header(0, 0, 2, 10) });
        state.apply_header(&BatchHeader { producer_id: 9, ..header(0, 5, 1, 12) });
        let mut bytes = BytesMut::new();
        state.encode(&mut bytes);
        let bytes = bytes.freeze();
        assert_eq!(ProducerStateManager::decode(&mut bytes.clone()), Some(state));
        for cut in 0..bytes.len() {
            assert_eq!(ProducerStateManager::decode(&mut bytes.slice(..cut)), None, "cut at {cut}");
        }
    }
}
