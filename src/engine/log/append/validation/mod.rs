//! The requirements for a client's batch, so that every consumer can read acknowledged records
//! (Kafka's `LogValidator`).
//!
//! Invariants: each record is checked once, in place. The largest timestamp and the timestamp type
//! in the header are corrected, and readable records with wrong offsets are renumbered; nothing
//! else changes. With `compressed.records.validation.enable=false`, records in compressed batches
//! are trusted, except in compacted topics.
//!
//! `docs/contributing/conformance.md` has each check with its error code, and the differences from
//! Kafka.

use super::{AppendError, InvalidRecordError};
use kafkarium_base::config::{TimestampType, TopicConfig};
use kafkarium_base::time::WallTime;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records::{self, Compression, ValidatedRecordSummary};
use std::ops::ControlFlow;

/// The maximum number of records with their own error, because a small request can have millions.
const RECORD_ERRORS_MAX: usize = 1_000;

/// The first check, before size and CRC.
pub(super) fn check_base_offset(header: &BatchHeader) -> Result<(), AppendError> {
    match header.base_offset {
        0 => Ok(()),
        _ => invalid_record("the base offset of a client's batch has to be 0"),
    }
}

/// The rules for all batches: as many records as offsets, at least one, and an existing codec.
pub(super) fn check_layout(header: &BatchHeader) -> Result<(), AppendError> {
    if Compression::from_number(header.compression_number()).is_none() {
        return Err(to_append_error(records::BatchBodyError::UnknownCompression(
            header.compression_number(),
        )));
    }
    if header.record_count < 1
        || i64::from(header.record_count) != i64::from(header.last_offset_delta) + 1
    {
        let message = format!(
            "{} records and a last offset delta of {}",
            header.record_count, header.last_offset_delta
        );
        return Err(AppendError::new(ErrorCode::InvalidRecord, message));
    }
    Ok(())
}

/// Checks a client's batch with a valid CRC and layout, and corrects timestamps and offsets.
///
/// # Errors
/// If the batch breaks a rule.
pub(super) fn validate_and_correct_batch(
    batch: &mut Batch,
    wall: WallTime,
    config: &TopicConfig,
) -> Result<(), AppendError> {
    let header = batch.header;
    check_header(&header, config)?;

    let is_compressed = header.compression_number() != Compression::None.number();
    // A compacted topic needs a key in each record, so its records are always read.
    let trusts_records =
        is_compressed && !config.validates_compressed_records && !config.cleanup_compact;
    let max_timestamp = if trusts_records {
        check_header_timestamps(&header, wall, config)?;
        header.max_timestamp
    } else {
        let summary = validate_records(batch, wall, config)?;
        if !summary.has_sequential_offsets {
            *batch = records::renumber_offsets(batch).map_err(to_append_error)?;
        }
        summary.max_timestamp
    };

    // With LogAppendTime the leader replaces the timestamps.
    if config.message_timestamp_type == TimestampType::CreateTime {
        *batch = batch.clone().with_create_time(max_timestamp);
    }
    Ok(())
}

/// The rules for the header of a client's batch.
fn check_header(header: &BatchHeader, config: &TopicConfig) -> Result<(), AppendError> {
    if header.is_control() {
        return invalid_record("clients may not write control records");
    }
    if header.has_producer_id() && header.base_sequence < 0 {
        return invalid_record("an idempotent producer's batch needs a sequence number");
    }
    if header.is_transactional() && !header.has_producer_id() {
        return invalid_record("a transactional batch needs a producer id");
    }

    // Kafka accepts this timestamp type if the header has a timestamp and the topic uses
    // CreateTime.
    let uses_create_time =
        config.message_timestamp_type == TimestampType::CreateTime && header.max_timestamp != -1;
    if header.is_log_append_time() && !uses_create_time {
        let message = "a producer may not set the timestamp type to LogAppendTime";
        return Err(AppendError::new(ErrorCode::InvalidTimestamp, message));
    }
    Ok(())
}

/// The result of a check of all records.
struct ValidatedBatchInfo {
    /// Their largest timestamp, in milliseconds; −1 if none has one.
    max_timestamp: i64,
    /// Whether their offsets count up from 0.
    has_sequential_offsets: bool,
}

/// Checks each record of a batch. The error lists the invalid ones, and its code is
/// `INVALID_TIMESTAMP` if any of them has that.
fn validate_records(
    batch: &Batch,
    wall: WallTime,
    config: &TopicConfig,
) -> Result<ValidatedBatchInfo, AppendError> {
    let mut summary = ValidatedBatchInfo { max_timestamp: -1, has_sequential_offsets: true };
    let mut index = 0;
    let mut errors = Vec::new();
    let mut code = ErrorCode::InvalidRecord;

    records::scan_records(batch, |record| {
        summary.has_sequential_offsets &= record.offset_delta == index;
        summary.max_timestamp = summary.max_timestamp.max(record.timestamp);
        if let Err((error, message)) = check_record(&record, wall, config) {
            if error == ErrorCode::InvalidTimestamp {
                code = error;
            }
            errors.push(InvalidRecordError { batch_index: index, message });
        }
        index += 1;
        if errors.len() < RECORD_ERRORS_MAX {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    })
    .map_err(to_append_error)?;

    match errors.first() {
        None => Ok(summary),
        Some(first) => {
            Err(AppendError { code, message: first.message.clone(), record_errors: errors })
        }
    }
}

/// Checks the key and the timestamp of a record. The error has a code and its message.
fn check_record(
    record: &ValidatedRecordSummary,
    wall: WallTime,
    config: &TopicConfig,
) -> Result<(), (ErrorCode, String)> {
    if config.cleanup_compact && !record.has_key {
        return Err((
            ErrorCode::InvalidRecord,
            "a compacted topic cannot take a record without a key".to_owned(),
        ));
    }
    check_timestamp(record.timestamp, wall, config)
        .map_err(|message| (ErrorCode::InvalidTimestamp, message))
}

/// Checks that a timestamp is close enough to the broker's time, if the topic keeps it; −1 means no
/// timestamp.
fn check_timestamp(timestamp: i64, wall: WallTime, config: &TopicConfig) -> Result<(), String> {
    if timestamp == -1 || config.message_timestamp_type == TimestampType::LogAppendTime {
        return Ok(());
    }
    let to_signed = |limit_ms: u64| i64::try_from(limit_ms).unwrap_or(i64::MAX);
    let is_too_old = wall.0.saturating_sub(timestamp) > to_signed(config.timestamp_before_max_ms);
    let is_too_new = timestamp.saturating_sub(wall.0) > to_signed(config.timestamp_after_max_ms);
    if is_too_old || is_too_new {
        return Err(format!(
            "the timestamp {timestamp} is too far from the broker's time {}",
            wall.0
        ));
    }
    Ok(())
}

/// Checks the header's timestamps when the records are not checked.
fn check_header_timestamps(
    header: &BatchHeader,
    wall: WallTime,
    config: &TopicConfig,
) -> Result<(), AppendError> {
    [header.base_timestamp, header.max_timestamp]
        .into_iter()
        .try_for_each(|timestamp| check_timestamp(timestamp, wall, config))
        .map_err(|message| AppendError::new(ErrorCode::InvalidTimestamp, message))
}

fn invalid_record<T>(message: &str) -> Result<T, AppendError> {
    Err(AppendError::new(ErrorCode::InvalidRecord, message))
}

/// The error for records that cannot be read. If a batch decompresses to too much, the code makes
/// clients split it.
fn to_append_error(error: records::BatchBodyError) -> AppendError {
    let code = match error {
        records::BatchBodyError::TooLarge(_) => ErrorCode::MessageTooLarge,
        records::BatchBodyError::UnknownCompression(_) => ErrorCode::UnsupportedCompressionType,
        _ => ErrorCode::InvalidRecord,
    };
    AppendError::new(code, error.to_string())
}

#[cfg(test)]
mod tests;
