//! Validates and appends batches to a log (Kafka's `LogValidator`, `UnifiedLog.append`).
//!
//! Invariants: an append succeeds or fails completely. Bodies are not copied, unless their records
//! are renumbered. The records of clients are checked in place (`validation/mod.rs`). Those of
//! coordinators and the quorum are trusted, and only transaction markers are decoded. A batch that
//! repeats one of the last five of an idempotent producer gets the offsets of the first one, and
//! writes nothing.
//!
//! Deviation from Kafka: batches keep the producer's compression.
//! `docs/contributing/conformance.md` has the other differences.

use crate::io::{Ctx, StorageOp};
use crate::log::partition_log::{BatchFingerprint, PartitionLog};
use crate::log::producer_state::{EndTxnMarker, PartlyAppliedTxnMarker, ProducerStateError};
use crate::mutate::Mutate;
use crate::observe::{EventKind, FailoverDifference};
use kafkarium_base::config::{TimestampType, TopicConfig};
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;

mod validation;

/// The result of a leader's append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogAppendInfo {
    /// The offset of the first record.
    pub first_offset: i64,
    /// The offset of the last record.
    pub last_offset: i64,
    /// The append time of the records, in milliseconds, if the topic uses LogAppendTime.
    pub log_append_time_ms: Option<i64>,
    /// Whether the log already had the records. They may not be replicated yet, so acks=all still
    /// waits.
    pub is_duplicate: bool,
}

/// An invalid record (KIP-467).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidRecordError {
    /// Its index in the batch, from 0.
    pub batch_index: i32,
    /// The reason.
    pub message: String,
}

/// Why an append is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct AppendError {
    /// The error code for the client.
    pub code: ErrorCode,
    /// The error message.
    pub message: String,
    /// The invalid records, if they are known.
    pub record_errors: Vec<InvalidRecordError>,
}

impl AppendError {
    fn new(code: ErrorCode, message: impl Into<String>) -> AppendError {
        AppendError { code, message: message.into(), record_errors: Vec::new() }
    }
}

impl From<ProducerStateError> for AppendError {
    fn from(error: ProducerStateError) -> AppendError {
        AppendError::new(error.code, error.message)
    }
}

impl PartitionLog {
    /// Appends as the leader of an epoch: assigns offsets, sets the epoch (and the time, with
    /// LogAppendTime), and emits [`EventKind::Appended`]. With `from_client` the rules for clients
    /// apply, otherwise those for coordinators and the quorum.
    ///
    /// # Errors
    /// If a batch breaks a rule; then nothing is written.
    ///
    /// # Panics
    /// If the log has a later epoch.
    pub fn append_as_leader(
        &mut self,
        cx: &mut Ctx<'_>,
        mut batches: Vec<Batch>,
        leader_epoch: i32,
        config: &TopicConfig,
        from_client: bool,
    ) -> Result<LogAppendInfo, AppendError> {
        assert!(
            self.last_epoch().is_none_or(|last| last <= leader_epoch),
            "an append in epoch {leader_epoch} after {:?}",
            self.last_epoch()
        );

        self.check_batch_count(&batches, from_client)?;
        for batch in &mut batches {
            self.validate_batch(cx, batch, config, from_client)?;
        }

        let uses_append_time = config.message_timestamp_type == TimestampType::LogAppendTime;
        let checks_sequence = from_client;
        let checks_sequence =
            cx.mutate(Mutant::SequenceNotCheckedAfterFailover, checks_sequence, || {
                checks_sequence && !self.is_producer_new_in_epoch(&batches[0].header)
            });

        // A duplicate is looked for first, because its sequence numbers would be out of order.
        if checks_sequence && let Some(original) = self.producers.find_duplicate(&batches[0].header)
        {
            // Kafka's snapshots of producers have only the last batch of each.
            if self.producers.has_batch_in(
                batches[0].header.producer_id,
                original.last_offset + 1..self.recovered_end,
            ) {
                let difference = FailoverDifference::OlderBatchRecognized;
                cx.emit(EventKind::KafkaDiffers { partition: self.partition, difference });
            }
            return Ok(LogAppendInfo {
                first_offset: original.first_offset(),
                last_offset: original.last_offset,
                log_append_time_ms: uses_append_time.then_some(original.timestamp),
                is_duplicate: true,
            });
        }

        let checked = self.check_producers(&batches, checks_sequence);
        let checked = if from_client {
            cx.mutate(Mutant::FencedEpochAccepted, checked, || Ok(()))
        } else {
            checked
        };
        checked?;

        self.configure(config);
        let first_offset = self.end_offset;
        for batch in batches {
            let batch =
                if uses_append_time { batch.with_log_append_time(cx.wall.0) } else { batch };
            let batch = batch.with_offset_and_epoch(self.end_offset, leader_epoch);
            let header = batch.header;
            self.write_batch(cx, batch);
            cx.emit(EventKind::Appended {
                partition: self.partition,
                leader_epoch,
                first: header.base_offset,
                last: header.last_offset(),
                producer_id: header.producer_id,
                producer_epoch: header.producer_epoch,
                base_sequence: header.base_sequence,
                crc: header.crc,
            });
        }
        self.track_pending_write(cx);

        let log_append_time_ms = uses_append_time.then_some(cx.wall.0);
        Ok(LogAppendInfo {
            first_offset,
            last_offset: self.end_offset - 1,
            log_append_time_ms,
            is_duplicate: false,
        })
    }

    /// Appends batches from the leader with their own offsets and epochs. Offsets have to rise.
    /// Gaps are valid, because the leader's log may have them.
    ///
    /// # Errors
    /// `CorruptMessage` for a wrong CRC or falling epochs, `OffsetOutOfRange` for batches that
    /// start before the log end offset. Then nothing is written.
    pub(crate) fn append_as_follower(
        &mut self,
        cx: &mut Ctx<'_>,
        batches: &[Batch],
    ) -> Result<(), AppendError> {
        let Some(first) = batches.first() else { return Ok(()) };

        // The leader's log may start within a batch (DeleteRecords). A replica that starts there
        // gets all of it.
        let starts_within = self.start_offset == self.end_offset
            && first.header.base_offset < self.end_offset
            && first.header.next_offset() > self.end_offset;

        // All batches are checked before the first is written.
        let mut end_offset = if starts_within { first.header.base_offset } else { self.end_offset };
        let has_records = self.start_offset < self.end_offset;
        let mut epoch = if has_records { self.epochs.epoch_at(self.end_offset - 1) } else { None };
        for batch in batches {
            let header = &batch.header;
            if header.base_offset < end_offset {
                let message = format!(
                    "a batch at offset {} for a log that ends at {end_offset}",
                    header.base_offset
                );
                return Err(AppendError::new(ErrorCode::OffsetOutOfRange, message));
            }
            if header.leader_epoch < 0 || epoch.is_some_and(|epoch| header.leader_epoch < epoch) {
                let message = format!(
                    "a batch of epoch {} after one of epoch {epoch:?}",
                    header.leader_epoch
                );
                return Err(AppendError::new(ErrorCode::CorruptMessage, message));
            }
            require_valid_crc(batch.crc_is_valid())?;
            end_offset = header.next_offset();
            epoch = Some(header.leader_epoch);
        }

        // The empty log restarts at the base of the first batch, and gets its own start offset back
        // afterwards.
        let start_offset = self.start_offset;
        if starts_within {
            self.clear(cx, first.header.base_offset);
        }
        for batch in batches {
            self.write_batch(cx, batch.clone());
        }
        self.track_pending_write(cx);
        if starts_within {
            self.set_start_offset(cx, start_offset);
        }
        Ok(())
    }

    /// Checks a batch apart from its producer's state. A client's batch may be corrected. The first
    /// rule that it breaks decides the error code.
    fn validate_batch(
        &self,
        cx: &Ctx<'_>,
        batch: &mut Batch,
        config: &TopicConfig,
        from_client: bool,
    ) -> Result<(), AppendError> {
        if from_client {
            validation::check_base_offset(&batch.header)?;
        }
        self.check_batch_size(batch, config)?;
        require_valid_crc(batch.check_and_cache_crc())?;
        validation::check_layout(&batch.header)?;

        if from_client {
            validation::validate_and_correct_batch(batch, cx.wall, config)?;
            // Renumbered records were compressed again, so their size has changed.
            self.check_batch_size(batch, config)?;
        }
        Ok(())
    }

    /// Whether a producer has not written in the current leader epoch yet.
    fn is_producer_new_in_epoch(&self, header: &BatchHeader) -> bool {
        let last = self.producers.last_offset_of(header.producer_id);
        last.is_none_or(|offset| self.epochs.epoch_at(offset) != self.last_epoch())
    }

    /// An append has at least one batch, and that of a client exactly one.
    fn check_batch_count(&self, batches: &[Batch], from_client: bool) -> Result<(), AppendError> {
        match batches.len() {
            0 => Err(AppendError::new(ErrorCode::InvalidRecord, "there is no record batch")),
            1 => Ok(()),
            _ if from_client => Err(AppendError::new(
                ErrorCode::InvalidRecord,
                "a partition takes exactly one record batch a request",
            )),
            _ => Ok(()),
        }
    }

    /// Enforces `max.message.bytes`, except in the metadata log.
    fn check_batch_size(&self, batch: &Batch, config: &TopicConfig) -> Result<(), AppendError> {
        let limit = usize::try_from(config.max_message_bytes).unwrap_or(usize::MAX);
        if batch.size() <= limit || self.partition == PartitionId::METADATA {
            return Ok(());
        }
        let message =
            format!("the batch has {} bytes, and max.message.bytes is {limit}", batch.size());
        Err(AppendError::new(ErrorCode::MessageTooLarge, message))
    }

    /// Checks batches against the state of their producers: epochs, transactions, and sequence
    /// numbers of clients.
    fn check_producers(&self, batches: &[Batch], from_client: bool) -> Result<(), AppendError> {
        for batch in batches.iter().filter(|batch| batch.header.has_producer_id()) {
            if EndTxnMarker::is_marker_batch(&batch.header) {
                let marker = EndTxnMarker::from_batch(batch).ok_or_else(|| {
                    AppendError::new(ErrorCode::InvalidRecord, "the control record is not a marker")
                })?;
                self.producers.check_marker(&batch.header, marker)?;
            }
            self.producers.check_batch(&batch.header, from_client)?;

            // After the check of the producer's epoch, because a lower one is fenced.
            if batch.header.producer_epoch < 0 {
                return Err(AppendError::new(
                    ErrorCode::InvalidRecord,
                    "an idempotent producer's batch needs an epoch",
                ));
            }
        }
        Ok(())
    }

    /// Writes a batch at the end of the log.
    fn write_batch(&mut self, cx: &mut Ctx<'_>, batch: Batch) {
        let header = batch.header;
        let wall_ms = cx.wall.0;
        let wall_ms = cx.mutate(Mutant::NoRollWithoutTimestamps, wall_ms, || 0);
        if self.segments.needs_roll(&header, wall_ms) {
            self.segments.roll(self.end_offset);
            // If all records of the closed segment are deleted, it must not decide when retention
            // is due for the new one.
            self.segments.truncate_from_start(self.start_offset);
            self.write_checkpoint(cx);
        }

        // Not at the batch's own offset: compaction may have removed the epoch's first records from
        // the leader's log. Records that another replica wrote there in an earlier epoch must not
        // count as committed.
        let is_new = self.epochs.assign(header.leader_epoch, self.end_offset);
        self.write_epochs(cx, is_new);

        let marker = EndTxnMarker::from_batch(&batch);
        let append = StorageOp::Append { log: self.id, batch };
        // Leaders and followers count offsets, as `UnifiedLog.append` does for `flush.messages`.
        self.unflushed_messages += header.next_offset().abs_diff(self.end_offset);
        if self.unflushed_messages >= self.flush_messages {
            self.unflushed_messages = 0;
            cx.write_synced(append);
        } else {
            self.write_storage_op(cx, append);
        }

        let unresolved = self.apply_batch_header(&header, cx.wall.0);
        if let (Some(unresolved), Some(marker)) = (unresolved, marker) {
            self.producers.apply_marker_content(unresolved, marker);
        }

        self.checkpoint_if_due(cx);
    }

    /// Updates the log's state for a batch at its end. A marker's content has to be resolved later.
    pub(super) fn apply_batch_header(
        &mut self,
        header: &BatchHeader,
        wall_ms: i64,
    ) -> Option<PartlyAppliedTxnMarker> {
        self.segments.append(header, wall_ms);
        self.time_index.append(header);
        self.bytes_since_checkpoint +=
            u64::try_from(header.batch_size()).expect("a batch's size fits 64 bits");
        self.last_batch = Some(BatchFingerprint::from_header(header));
        self.end_offset = header.next_offset();
        if header.is_transactional() {
            self.transactional_end = self.end_offset;
        }
        self.producers.apply_header(header)
    }
}

fn require_valid_crc(valid: bool) -> Result<(), AppendError> {
    if valid {
        Ok(())
    } else {
        Err(AppendError::new(ErrorCode::CorruptMessage, "the batch's CRC is wrong"))
    }
}

#[cfg(test)]
mod tests;
